/*
 * Watches at their limits: however many events there are, a message and an answer take a bounded
 * amount, and nothing is missed without a word. Events tell nothing that an ACL hides. A client
 * without a stream hears of every lock that it lost.
 */
#include "master_fixture.h"

#include "master/master_internal.h"

#define STREAM 1u
#define BIT(kind) (UINT32_C(1) << (kind))

static const char admin[] = "spiffe://local/administrator/root";
static const char user[] = "spiffe://local/client/user";

struct scene {
	struct world w;
	struct session_id session;
	uint64_t handles;
};

struct token {
	uint8_t data[WIRE_HANDLE_MAX_BYTES];
	struct bytes handle;
};

static uint64_t revision(const struct scene *s)
{
	return cell_meta(s->w.cell)->revision.n;
}

/* Makes a call of the administrator's session. The answers before it are forgotten. */
static struct reply *ask(struct scene *s, uint64_t stream, struct request r)
{
	s->w.answer_count = 0;
	r.session = r.kind == MESSAGE_REVOKE_LOCK ? (struct session_id){0} : s->session;
	r.principal = bytes_of_text(admin);
	return world_call(&s->w, stream, &r);
}

static void scene_begin(struct scene *s, bool open)
{
	*s = (struct scene){0};
	world_new_with(&s->w, (struct master_access){.open = open, .own_uid = 12345}, 0);
	world_begin(&s->w);
	s->session =
		ask(s, 0, (struct request){.kind = MESSAGE_CREATE_SESSION})->create_session.session;
}

static struct request open_of(struct scene *s, const char *path)
{
	struct request r = {.kind = MESSAGE_OPEN};

	r.open.path = bytes_of_text(path);
	r.open.handle_number.n = ++s->handles;
	r.open.read = r.open.write = r.open.change_acl = true;
	r.open.create = WIRE_CREATE_MAY;
	return r;
}

static void open_with(struct scene *s, struct request r, struct token *ret_token)
{
	const struct reply *opened = ask(s, 0, r);

	assert_int_equal(opened->error, ERROR_OK);
	memcpy(ret_token->data, opened->open.handle.data, opened->open.handle.size);
	ret_token->handle = (struct bytes){ret_token->data, opened->open.handle.size};
}

/* Does the same operation so many times, by one entry. */
static void change(struct scene *s, enum multi_kind kind, const char *path, uint32_t times)
{
	struct wire_multi_op ops[MULTI_OPS_MAX];
	struct request r = {.kind = MESSAGE_MULTI, .multi = {.count = times, .ops = ops}};

	for (uint32_t i = 0; i < times; i++)
		ops[i] = (struct wire_multi_op){.kind = kind,
						.path = bytes_of_text(path),
						.node_kind = WIRE_NODE_FILE};
	assert_int_equal(ask(s, 0, r)->error, ERROR_OK);
}

static struct request follow(const char *path, uint64_t after)
{
	struct request r = {.kind = MESSAGE_WATCH, .principal = bytes_of_text(user)};

	r.watch.path = bytes_of_text(path);
	r.watch.after = after;
	return r;
}

/* Applies a write without a tick and without a session that would be told first. */
static void write_aside(struct scene *s, const char *inner)
{
	struct entry e = {.kind = ENTRY_NODE_WRITE};
	struct outcome o;

	e.node_write.instance = cell_node_at(s->w.cell, bytes_of_text(inner))->instance;
	cell_apply(s->w.cell, &e, &o);
	assert_int_equal(o.result.error, ERROR_OK);
	master_applied(s->w.master, &s->w.at, &e, &o);
	world_collect(&s->w);
}

/* The watches of a queued place may all leave, and another one may come. */
static void a_watch_of_a_queued_place_is_told(void **state)
{
	struct request watch = follow("/ls/local/a", 0);
	struct call_id first, second;
	struct scene s;

	(void)state;
	scene_begin(&s, true);
	change(&s, MULTI_CREATE, "/ls/local/a", 1);
	first = world_send(&s.w, 0, &watch);
	s.w.master->watches.notified_now = MASTER_BATCH; /* nobody is told before the next tick */
	write_aside(&s, "/a");
	master_call_gone(s.w.master, first);
	second = world_send(&s.w, 0, &watch);
	write_aside(&s, "/a");
	assert_null(world_answer(&s.w, second));
	world_pass(&s.w, NS_PER_MS);
	assert_non_null(world_answer(&s.w, second));
	assert_int_equal(world_answer(&s.w, second)->event.revision, revision(&s));
	world_free(&s.w);
}

static uint32_t events_after(struct scene *s, uint64_t after)
{
	struct request watch = follow("/ls/local/a", after);
	struct call_id call;

	watch.watch.wait_ns = NS_PER_MS;
	call = world_send(&s->w, 0, &watch);
	world_pass(&s->w, 2 * NS_PER_MS);
	return world_answer(&s->w, call)->reply.watch.event_count;
}

/* A revision that an epoch has skipped is one of the past that the cell has forgotten. */
static void a_skipped_revision_is_lost(void **state)
{
	struct entry epoch = {.kind = ENTRY_EPOCH, .epoch.master = {1}};
	uint64_t before = 0, first;
	struct outcome o;
	struct scene s;

	(void)state;
	scene_begin(&s, true);
	change(&s, MULTI_CREATE, "/ls/local/a", 1);
	first = revision(&s);
	for (uint32_t i = 1; i <= CHANGES_GAPS_MAX + 1; i++) {
		before = revision(&s);
		epoch.epoch.clock_unix_ms += 1000;
		master_end(s.w.master, &s.w.at);
		cell_apply(s.w.cell, &epoch, &o);
		master_applied(s.w.master, &s.w.at, &epoch, &o);
		master_begin(s.w.master, &s.w.at);
		world_take(&s.w);
		s.w.answer_count = 0;
		assert_int_equal(events_after(&s, before), 0);
		assert_int_equal(events_after(&s, before + 1), 1);
		assert_int_equal(events_after(&s, first + 1), 1);
	}
	world_free(&s.w);
}

/* Changes elsewhere are no reason for EVENT_LOST, however many there are while a call is held. */
static void a_quiet_path_loses_nothing(void **state)
{
	struct request watch = follow("/ls/local/quiet", 0);
	struct call_id call;
	struct scene s;

	(void)state;
	scene_begin(&s, true);
	change(&s, MULTI_CREATE, "/ls/local/a", 1);
	watch.watch.wait_ns = NS_PER_S;
	call = world_send(&s.w, 0, &watch);
	for (uint32_t i = 0; i <= MASTER_CHANGES_MAX / MULTI_OPS_MAX; i++)
		change(&s, MULTI_WRITE, "/ls/local/a", MULTI_OPS_MAX);
	world_pass(&s.w, 2 * NS_PER_S);
	assert_int_equal(world_answer(&s.w, call)->reply.watch.event_count, 0);
	assert_int_equal(world_answer(&s.w, call)->reply.revision, revision(&s));
	world_free(&s.w);
}

/* A session that looked at each of these changes would need more than one portion for them, and
 * would have to say that the first one has arrived. */
static void changes_elsewhere_cost_a_watcher_nothing(void **state)
{
	struct request watch = {.kind = MESSAGE_WATCH};
	const struct reply *push;
	uint64_t newest;
	struct token t;
	struct scene s;

	(void)state;
	scene_begin(&s, true);
	change(&s, MULTI_CREATE, "/ls/local/b", 1);
	open_with(&s, open_of(&s, "/ls/local/a"), &t);
	watch.handle = t.handle;
	assert_int_equal(ask(&s, STREAM, watch)->error, ERROR_OK);
	s.w.master->watches.notified_now = MASTER_BATCH; /* nobody is told before the next tick */
	write_aside(&s, "/a");
	for (uint32_t i = 0; i < MASTER_CHANGES_MAX / 2; i++)
		write_aside(&s, "/b");
	newest = revision(&s);
	world_pass(&s.w, NS_PER_MS);
	push = &world_push(&s.w, STREAM, MESSAGE_WATCH)->reply;
	assert_false(push->watch.more);
	assert_int_equal(push->revision, newest);
	world_free(&s.w);
}

/* One entry has 640,000 events for this session. It gets some, and EVENT_LOST for each handle. */
static void the_events_before_an_answer_have_a_limit(void **state)
{
	struct request watch = {.kind = MESSAGE_WATCH, .watch = {.below = true}};
	uint32_t events = 0;
	struct token root;
	struct scene s;

	(void)state;
	scene_begin(&s, true);
	change(&s, MULTI_CREATE, "/ls/local/a", 1);
	for (uint32_t i = 0; i < MASTER_HANDLES_PER_SESSION_MAX; i++) {
		struct request open = open_of(&s, "/ls/local");

		open.open.create = WIRE_CREATE_NEVER;
		open_with(&s, open, &root);
		watch.handle = root.handle;
		assert_int_equal(ask(&s, STREAM, watch)->error, ERROR_OK);
	}
	change(&s, MULTI_WRITE, "/ls/local/a", MULTI_OPS_MAX);
	for (uint32_t i = 0; i < s.w.answer_count; i++) {
		const struct reply *r = &s.w.answers[i].reply;

		if (r->kind != MESSAGE_WATCH)
			continue;
		events += r->watch.event_count;
		assert_true(r->watch.event_count <= WIRE_EVENTS_MAX);
		/* Only the last push may say that the entry is told. */
		assert_true((r->revision == revision(&s)) == (i == s.w.answer_count - 1));
	}
	assert_int_equal(world_push(&s.w, STREAM, MESSAGE_WATCH)->event.kind, WIRE_EVENT_LOST);
	assert_in_range(events, MASTER_HANDLES_PER_SESSION_MAX, 4 * MASTER_HANDLES_PER_SESSION_MAX);
	world_free(&s.w);
}

static void acquire(struct scene *s, const struct token *t, enum wire_lock_mode mode)
{
	struct request r = {.kind = MESSAGE_ACQUIRE, .handle = t->handle};

	r.acquire.mode = mode;
	assert_int_equal(ask(s, 0, r)->error, ERROR_OK);
}

/* A lock that goes to many shared holders at once is one change. And the master still notes it
 * between two calls of the only client that watches locks. */
static void a_lock_is_acquired_once(void **state)
{
	struct request watch = follow("/ls/local/l", 0);
	struct token holder, waiter;
	const struct reply *r;
	struct scene s;

	(void)state;
	scene_begin(&s, true);
	open_with(&s, open_of(&s, "/ls/local/l"), &holder);
	acquire(&s, &holder, WIRE_LOCK_EXCLUSIVE);
	for (uint32_t i = 0; i < 3; i++) {
		open_with(&s, open_of(&s, "/ls/local/l"), &waiter);
		acquire(&s, &waiter, WIRE_LOCK_SHARED);
	}
	watch.watch.below = true;
	watch.watch.event_mask = BIT(WIRE_EVENT_LOCK_ACQUIRED);
	master_call_gone(s.w.master, world_send(&s.w, 0, &watch));
	watch.watch.after = revision(&s);
	r = ask(&s, 0, (struct request){.kind = MESSAGE_RELEASE, .handle = holder.handle});
	assert_int_equal(r->error, ERROR_OK);
	assert_int_equal(world_call(&s.w, 0, &watch)->watch.event_count, 1);
	assert_int_equal(s.w.answers[s.w.answer_count - 1].event.kind, WIRE_EVENT_LOCK_ACQUIRED);
	world_free(&s.w);
}

/* No KeepAlive is held while two locks are revoked. The next one is answered at once with both. */
static void lost_locks_wait_for_a_keepalive(void **state)
{
	static const char *const paths[] = {"/ls/local/l", "/ls/local/m"};
	struct request revoke = {.kind = MESSAGE_REVOKE_LOCK};
	struct request keep = {.kind = MESSAGE_KEEP_ALIVE};
	struct token t;
	struct scene s;

	(void)state;
	scene_begin(&s, true);
	keep.keep_alive.immediate = true;
	assert_int_equal(ask(&s, 0, keep)->keep_alive.event_count, 0);
	revoke.revoke_lock.reason = bytes_of_text("maintenance");
	for (uint32_t i = 0; i < 2; i++) {
		open_with(&s, open_of(&s, paths[i]), &t);
		acquire(&s, &t, WIRE_LOCK_EXCLUSIVE);
		revoke.revoke_lock.path = bytes_of_text(paths[i]);
		assert_int_equal(ask(&s, 0, revoke)->revoke_lock.revoked, 1);
	}
	keep.keep_alive.immediate = false;
	assert_int_equal(ask(&s, 0, keep)->keep_alive.event_count, 2);
	assert_non_null(strstr(s.w.answers[0].message, "revoked it: maintenance"));
	keep.keep_alive.immediate = true;
	assert_int_equal(ask(&s, 0, keep)->keep_alive.event_count, 0);
	world_free(&s.w);
}

/* A deposed master has not seen the grants of its successor, and must not report them as lost. */
static void a_newer_grant_is_not_lost(void **state)
{
	struct request keep = {.kind = MESSAGE_KEEP_ALIVE};
	struct wire_held held = {.handle_number = 1};
	struct token t;
	struct scene s;

	(void)state;
	scene_begin(&s, true);
	open_with(&s, open_of(&s, "/ls/local/l"), &t);
	held.instance = s.w.answers[0].reply.open.stat.instance;
	keep.keep_alive.immediate = true;
	keep.keep_alive.held = &held;
	keep.keep_alive.held_count = 1;
	held.revision = revision(&s) + 1;
	assert_int_equal(ask(&s, 0, keep)->keep_alive.event_count, 0);
	held.revision = revision(&s);
	assert_int_equal(ask(&s, 0, keep)->keep_alive.event_count, 1);
	world_free(&s.w);
}

static void secret_directory(struct scene *s, struct token *ret_token)
{
	struct request open = open_of(s, "/ls/local/d");

	open.open.kind = WIRE_NODE_DIRECTORY;
	open.open.acl[0] = bytes_of_text("administer");
	open_with(s, open, ret_token);
}

/* The path was free when the call began. The directory that is there now may not be read. */
static void a_held_call_loses_its_right(void **state)
{
	struct request watch = follow("/ls/local/d", 0);
	struct call_id call;
	struct token t;
	struct scene s;

	(void)state;
	scene_begin(&s, false);
	call = world_send(&s.w, 0, &watch);
	assert_null(world_answer(&s.w, call));
	secret_directory(&s, &t);
	assert_int_equal(world_answer(&s.w, call)->reply.error, ERROR_PERMISSION_DENIED);
	world_free(&s.w);
}

/* Names in a directory stay hidden when the directory is gone, and its ACL with it. Many hidden
 * changes are looked through in portions. */
static void hidden_names_are_not_told(void **state)
{
	struct request watch;
	const struct reply *r;
	struct token t;
	struct scene s;

	(void)state;
	scene_begin(&s, false);
	secret_directory(&s, &t);
	watch = follow("/ls/local", revision(&s));
	watch.watch.below = true;
	watch.watch.event_mask = BIT(WIRE_EVENT_CHILD_ADDED) | BIT(WIRE_EVENT_CHILD_MODIFIED);
	change(&s, MULTI_CREATE, "/ls/local/d/secret", 1);
	for (uint32_t i = 0; i < 40; i++)
		change(&s, MULTI_WRITE, "/ls/local/d/secret", MULTI_OPS_MAX);
	r = world_call(&s.w, 0, &watch);
	assert_int_equal(r->watch.event_count, 0);
	assert_true(r->watch.more);
	assert_in_range(r->revision, watch.watch.after + 1, revision(&s) - 1);
	change(&s, MULTI_DELETE, "/ls/local/d/secret", 1);
	change(&s, MULTI_DELETE, "/ls/local/d", 1);
	assert_int_equal(world_call(&s.w, 0, &watch)->watch.event_count, 1);
	assert_int_equal(s.w.answers[s.w.answer_count - 1].event.kind, WIRE_EVENT_LOST);
	world_free(&s.w);
}

/* A path in a directory that is gone gets the same answer, whether a node was there or not. */
static void a_guessed_name_tells_nothing(void **state)
{
	static const char *const guesses[] = {"/ls/local/d/secret", "/ls/local/d/other",
					      "/ls/local/d/secret/x", "/ls/local/d/other/x"};
	struct request watch;
	uint64_t before;
	struct token t;
	struct scene s;

	(void)state;
	scene_begin(&s, false);
	secret_directory(&s, &t);
	before = revision(&s);
	change(&s, MULTI_CREATE, "/ls/local/d/secret", 1);
	change(&s, MULTI_DELETE, "/ls/local/d/secret", 1);
	change(&s, MULTI_DELETE, "/ls/local/d", 1);
	for (size_t i = 0; i < sizeof(guesses) / sizeof(guesses[0]); i++) {
		watch = follow(guesses[i], before);
		assert_int_equal(world_call(&s.w, 0, &watch)->watch.event_count, 1);
		assert_int_equal(s.w.answers[s.w.answer_count - 1].event.kind, WIRE_EVENT_LOST);
	}
	/* A directory that never was there hides nothing, so the call waits. */
	watch = follow("/ls/local/e/secret", before);
	assert_null(world_answer(&s.w, world_send(&s.w, 0, &watch)));
	world_free(&s.w);
}

static void events_need_the_right_to_read(void **state)
{
	struct request open;
	struct scene s;

	(void)state;
	scene_begin(&s, true);
	open = open_of(&s, "/ls/local/a");
	open.open.read = false;
	open.open.event_mask = BIT(WIRE_EVENT_CONTENTS_MODIFIED);
	assert_int_equal(ask(&s, STREAM, open)->error, ERROR_INVALID_ARGUMENT);
	world_free(&s.w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_watch_of_a_queued_place_is_told),
		cmocka_unit_test(a_skipped_revision_is_lost),
		cmocka_unit_test(a_quiet_path_loses_nothing),
		cmocka_unit_test(the_events_before_an_answer_have_a_limit),
		cmocka_unit_test(changes_elsewhere_cost_a_watcher_nothing),
		cmocka_unit_test(a_lock_is_acquired_once),
		cmocka_unit_test(lost_locks_wait_for_a_keepalive),
		cmocka_unit_test(a_newer_grant_is_not_lost),
		cmocka_unit_test(a_held_call_loses_its_right),
		cmocka_unit_test(hidden_names_are_not_told),
		cmocka_unit_test(a_guessed_name_tells_nothing),
		cmocka_unit_test(events_need_the_right_to_read),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
