/* The master reports what a session is doing, in pages, and only to callers that may know it. */
#include "lock_scene.h"

#define OTHER "spiffe://local/client/other"
#define SECOND "/ls/local/second"
#define QUEUE "/ls/local/queue"

static struct world *world_with_nodes(void)
{
	struct world *w = scene_new();

	make_node(w, SECOND, "");
	make_node(w, QUEUE, NULL);
	make_node(w, "/ls/local/acl/user", USER "\n");
	return w;
}

static void hide(struct world *w, const char *path)
{
	world_collect(w);
	set_acl(w, path, "user", "user", "user");
}

static struct wire_lock_party holder(struct world *w, const char *principal)
{
	struct request r = {.kind = MESSAGE_LIST_LOCKS,
			    .list_locks = {.path = bytes_of_text(PATH), .one = true}};
	const struct reply *a = peek(w, principal, &r);

	assert_int_equal(a->list_locks.inspection_version, 1);
	assert_int_equal(a->list_locks.locks[0].holder_count, 1);
	return a->list_locks.locks[0].holders[0];
}

static bool awaits(struct world *w, const char *principal, const char *path)
{
	return bytes_equal(holder(w, principal).awaited_path, bytes_of_text(path));
}

static void offer(struct world *w, const struct client *c, uint64_t id, bool withdraws)
{
	struct request r = {
		.kind = MESSAGE_OFFER,
		.session = c->session,
		.principal = bytes_of_text(c->principal),
		.offer = {.path = bytes_of_text(QUEUE),
			  .waiter = id,
			  .withdraws = withdraws,
			  .wait_ns = 20 * NS_PER_S},
	};

	world_send(w, 0, &r);
}

static struct client nested_in(struct world *w, const struct client *outer)
{
	struct request r = {.kind = MESSAGE_CREATE_SESSION,
			    .create_session.within = outer->session};

	return (struct client){USER, ask(w, USER, &r)->create_session.session, 0};
}

static void end(struct world *w, const struct client *c)
{
	ask(w, c->principal, &(struct request){.kind = MESSAGE_END_SESSION, .session = c->session});
}

static const struct reply *status_of(struct world *w, struct session_id id)
{
	struct request r = {.kind = MESSAGE_LIST_SESSIONS, .list_sessions.session = id};

	return peek(w, ADMINISTRATOR, &r);
}

/* Expects a letter for each entry (hold, wait or queue), and a comma between pages. */
static void expect_list(struct world *w, const char *principal, const char *path,
			struct session_id id, uint32_t limit, const char *expected)
{
	uint8_t cursor[WIRE_CURSOR_MAX_BYTES];
	struct request r = {.kind = MESSAGE_LIST_LOCKS,
			    .list_locks = {.path = bytes_of_text(path),
					   .session = id,
					   .limit = limit}};

	for (;;) {
		const struct reply *a = peek(w, principal, &r);
		const struct bytes next = a->list_locks.next_cursor;

		assert_int_equal(a->error, ERROR_OK);
		for (uint32_t i = 0; i < a->list_locks.count; i++) {
			const struct wire_lock_status *l = &a->list_locks.locks[i];

			assert_int_equal(l->holder_count + l->shown_waiter_count, 1);
			assert_int_equal((l->holder_count > 0 ? l->holders : l->waiters)->session.n,
					 id.n);
			assert_int_equal(l->kind == WIRE_KIND_QUEUE ? 'q' : "wh"[l->holder_count],
					 *expected++);
		}
		assert_int_equal(next.size > 0 ? ',' : '\0', *expected++);
		if (next.size == 0)
			return;
		r.list_locks.cursor = (struct bytes){memcpy(cursor, next.data, next.size),
						     next.size};
	}
}

static void a_silent_holder_is_overdue(void **state)
{
	struct world *w = world_with_nodes();
	struct client c = client_new(w, USER);
	struct request r = {.kind = MESSAGE_ACQUIRE,
			    .session = c.session,
			    .acquire = {.mode = WIRE_LOCK_EXCLUSIVE,
					.lock_delay_ns = 7 * NS_PER_S}};
	struct wire_lock_party p;

	r.handle =
		open_as(w, USER, c.session, PATH, 1, HANDLE_WRITE, WIRE_CREATE_NEVER)->open.handle;
	ask(w, USER, &r);
	assert_int_equal(holder(w, USER).overdue_ns, 0);
	world_pass(w, 5 * NS_PER_S);
	p = holder(w, ADMINISTRATOR);
	assert_int_equal(p.overdue_ns, 5 * NS_PER_S);
	assert_int_equal(p.expires_in_ns, MASTER_LEASE_DEFAULT_NS - 5 * NS_PER_S);
	assert_int_equal(p.lock_delay_ns, 7 * NS_PER_S);
	p = holder(w, OTHER);
	assert_true(p.overdue_ns == 0 && p.expires_in_ns == 0 && p.lock_delay_ns == 0);

	world_collect(w);
	world_fail_over(w);
	assert_true(holder(w, USER).overdue_ns > 0);
	ask(w, USER, &(struct request){.kind = MESSAGE_KEEP_ALIVE, .session = c.session});
	assert_int_equal(holder(w, USER).overdue_ns, 0);
	scene_free(w);
}

static void a_holder_shows_what_it_awaits(void **state)
{
	struct world *w = world_with_nodes();
	struct client c = client_new(w, USER), rival = client_new(w, USER);
	struct client idle = nested_in(w, &c), child = nested_in(w, &c);
	struct client grandchild = nested_in(w, &child);

	(void)nested_in(w, &idle);
	take(w, &c, PATH, false);
	take(w, &c, PATH, false);
	take(w, &rival, SECOND, false);
	assert_true(awaits(w, USER, ""));
	take(w, &grandchild, SECOND, false);
	assert_true(awaits(w, OTHER, SECOND));
	hide(w, SECOND);
	end(w, &idle);
	assert_true(awaits(w, OTHER, "") && awaits(w, USER, SECOND));
	end(w, &grandchild);
	offer(w, &child, 1, false);
	assert_true(awaits(w, OTHER, "") && awaits(w, USER, QUEUE));
	offer(w, &child, 1, true);
	assert_true(awaits(w, USER, ""));
	offer(w, &c, 1, false);
	assert_true(awaits(w, OTHER, QUEUE));
	hide(w, QUEUE);
	assert_true(awaits(w, OTHER, ""));
	scene_free(w);
}

static void a_session_is_listed_and_counted(void **state)
{
	struct world *w = world_with_nodes();
	struct client c = client_new(w, USER), rival = client_new(w, USER);
	const struct reply *a;

	take(w, &rival, SECOND, false);
	take(w, &c, PATH, false);
	take(w, &c, PATH, false);
	take(w, &c, SECOND, false);
	offer(w, &rival, 1, false);
	for (uint64_t i = 0; i < 4; i++)
		offer(w, &c, i / 2, false); /* two without an id, and one that is repeated */
	a = status_of(w, c.session);
	assert_true(a->list_sessions.count == 1 && a->list_sessions.next == 0);
	assert_int_equal(a->list_sessions.inspection_version, 1);
	assert_int_equal(a->list_sessions.sessions[0].lock_count, 3);
	assert_int_equal(a->list_sessions.sessions[0].held_count, 1);
	assert_int_equal(a->list_sessions.sessions[0].awaited_count, 5);

	expect_list(w, ADMINISTRATOR, "", c.session, 0, "hwwqqq");
	expect_list(w, ADMINISTRATOR, "", c.session, 1, "h,w,w,q,q,q");
	expect_list(w, ADMINISTRATOR, SECOND, c.session, 0, "w");
	expect_list(w, OTHER, "/ls/local", c.session, 2, "hw,wq,qq");
	hide(w, SECOND);
	hide(w, QUEUE);
	expect_list(w, OTHER, "/ls/local", c.session, 1, "h,w");

	end(w, &rival);
	expect_list(w, ADMINISTRATOR, "", rival.session, 0, "");
	assert_int_equal(status_of(w, rival.session)->list_sessions.count, 0);
	world_collect(w);
	world_fail_over(w);
	expect_list(w, ADMINISTRATOR, "", c.session, 0, "hwh");
	scene_free(w);
}

static void large_sessions_shorten_the_pages(void **state)
{
	struct world *w = world_with_nodes();
	struct request r = {.kind = MESSAGE_LIST_SESSIONS};
	struct client c = {0};
	const struct reply *a;

	w->unchecked = true;
	for (int i = 0; i < 3 * 6500; i++) {
		if (i % 6500 == 0)
			c = client_new(w, ADMINISTRATOR);
		w->answer_count = 0;
		assert_int_equal(take(w, &c, i % 2 == 0 ? PATH : SECOND, false)->error, ERROR_OK);
	}
	r.list_sessions.after = peek(w, ADMINISTRATOR, &r)->list_sessions.next;
	a = peek(w, ADMINISTRATOR, &r);
	assert_true(a->list_sessions.count == 1 && a->list_sessions.next == 0);
	assert_int_equal(a->list_sessions.sessions[0].awaited_count, 6500);
	scene_free(w);
}

static void invalid_requests_are_refused(void **state)
{
	struct world *w = world_with_nodes();
	struct request r = {.kind = MESSAGE_LIST_LOCKS, .list_locks.session = session_of(w, USER)};

	assert_int_equal(peek(w, OTHER, &r)->error, ERROR_PERMISSION_DENIED);
	r.list_locks.cursor = bytes_of_text("short");
	assert_int_equal(peek(w, ADMINISTRATOR, &r)->error, ERROR_INVALID_ARGUMENT);
	scene_free(w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_silent_holder_is_overdue),
		cmocka_unit_test(a_holder_shows_what_it_awaits),
		cmocka_unit_test(a_session_is_listed_and_counted),
		cmocka_unit_test(large_sessions_shorten_the_pages),
		cmocka_unit_test(invalid_requests_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
