/*
 * Names on locks: who sees the holders and waiters of a lock, their pages, and their owners.
 */
#include "access_world.h"

#include <stdio.h>
#include <stdlib.h>

#define PATH "/ls/local/l"
#define USER "spiffe://local/client/user"
#define PAGE 256
#define PARTIES 300

struct token {
	uint8_t data[WIRE_HANDLE_MAX_BYTES];
	size_t size;
};

/* One session with many handles. The owner that a handle brings is its index. */
struct scene {
	struct world w;
	struct session_id session;
	uint64_t number;
	struct token handles[PARTIES];
};

struct page {
	enum error error;
	uint32_t count;
	int owners[PAGE]; /* -1: it has none */
	uint8_t mark[WIRE_CONTENDERS_MARK_BYTES];
	struct bytes next;
};

static struct scene *scene_new(void)
{
	struct scene *s = mem_zalloc(sizeof(*s));

	access_world(&s->w);
	make_node(&s->w, PATH, "");
	s->session = session_of(&s->w, USER);
	return s;
}

static void scene_free(struct scene *s)
{
	assert_null(cell_invariants(s->w.cell));
	world_free(&s->w);
	free(s);
}

static void handle_open(struct scene *s, int index, uint32_t uses)
{
	const struct reply *a = open_as(&s->w, USER, s->session, PATH, (uint64_t)index + 1, uses,
					WIRE_CREATE_NEVER);

	assert_int_equal(a->error, ERROR_OK);
	memcpy(s->handles[index].data, a->open.handle.data, a->open.handle.size);
	s->handles[index].size = a->open.handle.size;
}

static struct request request_on(struct scene *s, enum message_kind kind, int index)
{
	const uint64_t number = kind == MESSAGE_CONTENDERS ? 0 : ++s->number;

	return (struct request){
		.kind = kind,
		.session = s->session,
		.principal = bytes_of_text(USER),
		.handle = {s->handles[index].data, s->handles[index].size},
		.number = number,
		.lowest_unanswered = number,
	};
}

static void contend(struct scene *s, int index, enum wire_lock_mode mode)
{
	struct request r;
	char owner[16];

	handle_open(s, index, HANDLE_WRITE);
	snprintf(owner, sizeof(owner), "%d", index);
	r = request_on(s, MESSAGE_ACQUIRE, index);
	r.acquire.mode = mode;
	r.acquire.owner = bytes_of_text(owner);
	world_send(&s->w, 0, &r);
}

static void leave(struct scene *s, int index)
{
	struct request r = request_on(s, MESSAGE_CLOSE, index);

	assert_int_equal(ask(&s->w, USER, &r)->error, ERROR_OK);
}

static void owners_add(struct page *p, const struct wire_lock_party *parties, uint32_t count)
{
	assert_true(p->count + count <= PAGE);
	for (uint32_t i = 0; i < count; i++) {
		char *text = bytes_to_text(parties[i].owner);

		p->owners[p->count++] = text[0] == '\0' ? -1 : (int)strtol(text, NULL, 10);
		free(text);
	}
}

/* The fixture does not keep the parties, so this reads the master's output itself. */
static void page_read(struct scene *s, enum message_kind kind, struct bytes after, struct page *p)
{
	struct request r = request_on(s, MESSAGE_CONTENDERS, 0);
	struct bytes next = BYTES_NONE;
	const struct reply *a;

	r.contenders.after = after;
	if (kind == MESSAGE_LIST_LOCKS)
		r = (struct request){
			.kind = kind,
			.principal = r.principal,
			.list_locks = {.path = bytes_of_text(PATH),
				       .one = true,
				       .after_parties = after},
		};
	master_request(s->w.master, &s->w.at, (struct call_id){s->w.next_call++},
		       (struct stream_id){0}, &r);
	assert_int_equal(master_output(s->w.master)->reply_count, 1);
	a = &master_output(s->w.master)->replies[0].reply;
	*p = (struct page){.error = a->error};
	if (a->error == ERROR_OK && kind == MESSAGE_CONTENDERS) {
		owners_add(p, a->contenders.parties, a->contenders.count);
		next = a->contenders.next;
	} else if (a->error == ERROR_OK) {
		const struct wire_lock_status *l = a->list_locks.locks;

		assert_int_equal(a->list_locks.count, 1);
		owners_add(p, l->holders, l->holder_count);
		owners_add(p, l->waiters, l->shown_waiter_count);
		next = l->next_parties;
	}
	if (next.size > 0)
		memcpy(p->mark, next.data, next.size);
	p->next = (struct bytes){p->mark, next.size};
	world_take(&s->w);
}

/* Both calls give the parties from `first` on, and no further page. */
static void expect_rest(struct scene *s, struct bytes after, int first, int count)
{
	for (int k = 0; k < 2; k++) {
		struct page p;

		page_read(s, k == 0 ? MESSAGE_CONTENDERS : MESSAGE_LIST_LOCKS, after, &p);
		assert_int_equal(p.error, ERROR_OK);
		assert_int_equal(p.count, count);
		assert_int_equal(p.next.size, 0);
		for (int i = 0; i < count; i++)
			assert_int_equal(p.owners[i], first + i);
	}
}

static void expect_error(struct scene *s, struct bytes after, enum error error)
{
	struct page p;

	page_read(s, MESSAGE_CONTENDERS, after, &p);
	assert_int_equal(p.error, error);
	page_read(s, MESSAGE_LIST_LOCKS, after, &p);
	assert_int_equal(p.error, error);
}

/* Property: the next page neither skips nor repeats, although the party of the mark has left. That
 * party is a waiter, the last holder, or a holder among others. */
static void a_mark_outlives_its_party(void **state)
{
	static const int holders[] = {2, PAGE, PAGE + 10};

	(void)state;
	for (size_t k = 0; k < sizeof(holders) / sizeof(holders[0]); k++) {
		struct scene *s = scene_new();
		struct page first;

		for (int i = 0; i < PARTIES; i++)
			contend(s, i, i < holders[k] ? WIRE_LOCK_SHARED : WIRE_LOCK_EXCLUSIVE);
		page_read(s, MESSAGE_CONTENDERS, BYTES_NONE, &first);
		assert_int_equal(first.count, PAGE);
		for (int i = 0; i < PAGE; i++)
			assert_int_equal(first.owners[i], i);
		expect_rest(s, first.next, PAGE, PARTIES - PAGE);
		leave(s, PAGE - 1);
		leave(s, 1);
		expect_rest(s, first.next, PAGE, PARTIES - PAGE);
		scene_free(s);
	}
}

/* Property: a mark of another size is refused, and any other one is only a place. */
static void a_bad_mark_does_no_harm(void **state)
{
	struct scene *s = scene_new();
	uint8_t mark[WIRE_CONTENDERS_MARK_BYTES] = {0};

	(void)state;
	contend(s, 0, WIRE_LOCK_EXCLUSIVE);
	contend(s, 1, WIRE_LOCK_EXCLUSIVE);
	for (size_t size = 1; size < sizeof(mark); size++)
		expect_error(s, (struct bytes){mark, size}, ERROR_INVALID_ARGUMENT);
	expect_rest(s, (struct bytes){mark, sizeof(mark)}, 0, 2);
	memset(mark, 0xff, sizeof(mark));
	expect_rest(s, (struct bytes){mark, sizeof(mark)}, 0, 0);
	scene_free(s);
}

/* Property: whoever may take a lock sees its queue, until that right is gone too. */
static void a_writer_sees_the_queue(void **state)
{
	struct scene *s = scene_new();

	(void)state;
	make_node(&s->w, "/ls/local/acl/users", USER "\n");
	set_acl(&s->w, PATH, "administer", "users", "administer");
	assert_int_equal(
		open_as(&s->w, USER, s->session, PATH, 9, HANDLE_READ, WIRE_CREATE_NEVER)->error,
		ERROR_PERMISSION_DENIED);
	contend(s, 0, WIRE_LOCK_EXCLUSIVE);
	contend(s, 1, WIRE_LOCK_EXCLUSIVE);
	expect_rest(s, BYTES_NONE, 0, 2);
	set_acl(&s->w, PATH, "administer", "administer", "administer");
	world_fail_over(&s->w); /* until then a handle keeps its rights */
	expect_error(s, BYTES_NONE, ERROR_PERMISSION_DENIED);
	scene_free(s);
}

/* Property: a release that a multi undoes keeps its owner, and a waiter keeps its own as holder. */
static void an_undone_release_keeps_the_owner(void **state)
{
	struct scene *s = scene_new();
	struct wire_multi_op ops[2] = {{.kind = MULTI_RELEASE}};
	struct request r;

	(void)state;
	contend(s, 0, WIRE_LOCK_EXCLUSIVE);
	contend(s, 1, WIRE_LOCK_EXCLUSIVE);
	ops[0].handle = (struct bytes){s->handles[0].data, s->handles[0].size};
	ops[1] = ops[0]; /* the second release fails */
	for (uint32_t count = 2; count > 0; count--) {
		r = request_on(s, MESSAGE_MULTI, 0);
		r.handle = BYTES_NONE;
		r.multi.ops = ops;
		r.multi.count = count;
		assert_int_equal(ask(&s->w, USER, &r)->error,
				 count == 2 ? ERROR_NOT_HELD : ERROR_OK);
		expect_rest(s, BYTES_NONE, 2 - (int)count, (int)count);
	}
	scene_free(s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_mark_outlives_its_party),
		cmocka_unit_test(a_bad_mark_does_no_harm),
		cmocka_unit_test(a_writer_sees_the_queue),
		cmocka_unit_test(an_undone_release_keeps_the_owner),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
