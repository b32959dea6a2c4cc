/* A list of locks has each lock in use once, and free locks cost it no page. */
#include "lock_scene.h"

#include <stdio.h>

#define MANY 5000 /* more locks than the master looks at in one call */

/* Writes the last letter of each path in the list, which comes in pages of one lock. */
static void list(struct world *w, const char *path, bool awaited, char *letters)
{
	struct request r = {.kind = MESSAGE_LIST_LOCKS,
			    .list_locks = {.path = bytes_of_text(path),
					   .limit = 1,
					   .by_path = true,
					   .awaited = awaited}};
	uint8_t after[64];

	do {
		const struct reply *page = peek(w, ADMINISTRATOR, &r);
		const struct bytes next = page->list_locks.next_path;

		for (uint32_t i = 0; i < page->list_locks.count; i++) {
			const struct bytes name = page->list_locks.locks[i].path;

			*letters++ = (char)name.data[name.size - 1];
		}
		if (next.size > 0)
			memcpy(after, next.data, next.size);
		r.list_locks.after_path = (struct bytes){after, next.size};
	} while (r.list_locks.after_path.size > 0);
	*letters = '\0';
	world_collect(w);
}

static void the_index_lists_a_directory_and_nothing_beside_it(void **state)
{
	static const char *const paths[] = {"/ls/local/d",   "/ls/local/d/y", "/ls/local/d/x",
					    "/ls/local/d.b", "/ls/local/dz",  "/ls/local/a"};
	struct world *w = scene_new();
	struct client c = client_new(w, ADMINISTRATOR);
	char letters[8];

	hold_and_leave(w, PATH);
	for (size_t i = 0; i < sizeof(paths) / sizeof(paths[0]); i++) {
		make_node(w, paths[i], i == 0 ? NULL : "");
		take(w, &c, paths[i], false);
	}
	take(w, &c, paths[1], false);
	list(w, "", false, letters);
	assert_string_equal(letters, "adbxyz");
	list(w, paths[0], false, letters);
	assert_string_equal(letters, "dxy");
	list(w, paths[0], true, letters);
	assert_string_equal(letters, "y");
	list(w, PATH, false, letters);
	assert_string_equal(letters, "");
	scene_free(w);
}

/* Makes locks in a directory. A later one has a smaller name, so the two orders differ. */
static void make_locks(struct world *w, const char *directory, uint32_t count, bool held)
{
	struct entry e = {.kind = ENTRY_ACQUIRE,
			  .session = session_of(w, ADMINISTRATOR),
			  .acquire.mode = LOCK_EXCLUSIVE};
	struct outcome outcome;
	char path[64];

	make_node(w, directory, NULL);
	for (uint32_t i = 0; i < count; i++) {
		snprintf(path, sizeof(path), "%s/%05u", directory, count - i);
		open_as(w, ADMINISTRATOR, e.session, path, ++e.acquire.handle.n, HANDLE_WRITE,
			WIRE_CREATE_MUST);
		e.acquire.instance =
			cell_node_at(w->cell, bytes_of_text(path + strlen("/ls/local")))->instance;
		cell_apply(w->cell, &e, &outcome);
		assert_int_equal(outcome.result.error, ERROR_OK);
		if (held)
			continue;
		cell_apply(w->cell,
			   &(struct entry){.kind = ENTRY_RELEASE,
					   .session = e.session,
					   .release = {e.acquire.instance, e.acquire.handle}},
			   &outcome);
	}
}

/* Checks that a caller without the role LOOK gets so many locks. Returns the number of pages. */
static uint32_t pages_of_a_user(struct world *w, const char *path, uint32_t expected)
{
	struct request r = {.kind = MESSAGE_LIST_LOCKS,
			    .list_locks = {.path = bytes_of_text(path), .by_path = true}};
	uint32_t pages = 0, count = 0;
	uint64_t last = 0;

	do {
		const struct reply *page = peek(w, USER, &r);

		assert_int_equal(page->error, ERROR_OK);
		assert_int_equal(page->list_locks.next_path.size, 0);
		for (uint32_t i = 0; i < page->list_locks.count; i++, count++) {
			assert_true(page->list_locks.locks[i].instance > last);
			last = page->list_locks.locks[i].instance;
		}
		r.list_locks.after = page->list_locks.next;
		pages++;
	} while (r.list_locks.after != 0);
	world_collect(w);
	assert_int_equal(count, expected);
	return pages;
}

static void free_locks_cost_a_user_no_page(void **state)
{
	struct world *w = scene_new();

	make_locks(w, "/ls/local/some", 300, true);
	make_locks(w, "/ls/local/free", MANY, false);
	make_locks(w, "/ls/local/few", 10, true);
	assert_int_equal(pages_of_a_user(w, "/ls/local/few", 10), 1);
	assert_int_equal(pages_of_a_user(w, "/ls/local/free", 0), 1);
	assert_int_equal(pages_of_a_user(w, "/ls/local", 310), 2);
	scene_free(w);
}

static void a_user_gets_each_of_many_locks_once(void **state)
{
	struct world *w = scene_new();

	make_locks(w, "/ls/local/some", 300, true);
	make_locks(w, "/ls/local/many", MANY, true);
	make_locks(w, "/ls/local/few", 10, true);
	assert_int_equal(pages_of_a_user(w, "/ls/local/few", 10), 1);
	pages_of_a_user(w, "/ls/local/some", 300);
	pages_of_a_user(w, "/ls/local/many", MANY);
	scene_free(w);
}

static void a_user_gets_no_hidden_lock(void **state)
{
	struct world *w = scene_new();

	make_locks(w, "/ls/local/d", 3, true);
	make_node(w, "/ls/local/acl/few", ADMINISTRATOR);
	set_acl(w, "/ls/local/d/00002", "few", "few", "few");
	assert_int_equal(pages_of_a_user(w, "/ls/local/d", 2), 1);
	scene_free(w);
}

/* Whether another page follows does not tell whether a hidden lock is held. */
static void the_end_of_a_page_tells_nothing_of_a_hidden_lock(void **state)
{
	struct request r = {.kind = MESSAGE_LIST_LOCKS,
			    .list_locks = {.path = bytes_of_text("/ls/local/d"), .limit = 1}};
	struct world *w = scene_new();
	struct client c = client_new(w, ADMINISTRATOR);
	uint64_t while_free;

	make_locks(w, "/ls/local/d", 1, true);
	make_node(w, "/ls/local/acl/few", ADMINISTRATOR);
	make_node(w, "/ls/local/d/secret", "");
	set_acl(w, "/ls/local/d/secret", "few", "few", "few");
	hold_and_leave(w, "/ls/local/d/secret");
	while_free = peek(w, USER, &r)->list_locks.next;
	world_collect(w);
	assert_true(take(w, &c, "/ls/local/d/secret", false)->acquire.grant.present);
	assert_int_equal(peek(w, USER, &r)->list_locks.next, while_free);
	world_collect(w);
	scene_free(w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_index_lists_a_directory_and_nothing_beside_it),
		cmocka_unit_test(free_locks_cost_a_user_no_page),
		cmocka_unit_test(a_user_gets_each_of_many_locks_once),
		cmocka_unit_test(a_user_gets_no_hidden_lock),
		cmocka_unit_test(the_end_of_a_page_tells_nothing_of_a_hidden_lock),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
