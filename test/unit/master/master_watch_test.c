/*
 * Watches: each change is told once, in order, before any answer that shows it; across failovers
 * nothing is missed without a word; holders hear that they lost their lock.
 */
#include "master_fixture.h"

#include "master/master_internal.h"

#define STREAM 1u

static struct request watch_of(struct session_id s, struct bytes handle, uint64_t after)
{
	struct request r = {.kind = MESSAGE_WATCH, .session = s, .handle = handle};

	r.watch.after = after;
	return r;
}

static void set(struct world *w, struct session_id s, struct bytes handle)
{
	struct request r = {.kind = MESSAGE_SET_CONTENTS, .session = s, .handle = handle};

	r.set_contents.contents = bytes_of_text("new");
	assert_int_equal(world_call(w, 2, &r)->error, ERROR_OK);
}

static uint32_t pushes(const struct world *w, uint64_t stream)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < w->answer_count; i++)
		count += w->answers[i].stream.n == stream &&
			 w->answers[i].reply.kind == MESSAGE_WATCH;
	return count;
}

/* A world with a session that watches /ls/local/a, and another one that can write there. */
struct scene {
	struct world w;
	struct session_id reader, writer;
	struct bytes watched, written;
};

static void scene_begin(struct scene *s)
{
	struct request watch;

	world_new(&s->w);
	world_begin(&s->w);
	s->reader = world_session(&s->w, STREAM);
	s->writer = world_session(&s->w, 2);
	s->watched = world_open(&s->w, s->reader, "/ls/local/a", 1);
	s->written = world_open(&s->w, s->writer, "/ls/local/a", 2);
	watch = watch_of(s->reader, s->watched, 0);
	assert_int_equal(world_call(&s->w, STREAM, &watch)->error, ERROR_OK);
}

static void each_change_is_told(void **state)
{
	struct scene s;

	(void)state;
	scene_begin(&s);
	for (uint32_t i = 1; i <= 3; i++) {
		const struct reply *push;

		set(&s.w, s.writer, s.written);
		assert_int_equal(pushes(&s.w, STREAM), i);
		push = &world_push(&s.w, STREAM, MESSAGE_WATCH)->reply;
		assert_int_equal(push->watch.event_count, 1);
		assert_int_equal(push->revision, cell_meta(s.w.cell)->revision.n);
	}
	world_free(&s.w);
}

/* A handle that is closed hears nothing, and neither does one whose session has another stream. */
static void a_watch_ends(void **state)
{
	struct request close = {.kind = MESSAGE_CLOSE};
	struct scene s;

	(void)state;
	scene_begin(&s);
	world_keep_alive(&s.w, 7, s.reader);
	assert_int_equal(world_push(&s.w, STREAM, MESSAGE_WATCH)->reply.error, ERROR_UNAVAILABLE);
	s.w.answer_count = 0;
	set(&s.w, s.writer, s.written);
	assert_int_equal(pushes(&s.w, STREAM) + pushes(&s.w, 7), 0);
	close.session = s.reader;
	close.handle = s.watched;
	assert_int_equal(world_call(&s.w, 7, &close)->error, ERROR_OK);
	assert_null(s.w.master->watches.paths);
	world_free(&s.w);
}

/* A new master goes on where the client was, since it has seen the changes too. */
static void a_new_master_goes_on(void **state)
{
	struct request watch;
	const struct reply *r;
	uint64_t known;
	struct scene s;

	(void)state;
	scene_begin(&s);
	known = cell_meta(s.w.cell)->revision.n;
	set(&s.w, s.writer, s.written);
	set(&s.w, s.writer, s.written);
	world_fail_over(&s.w);
	watch = watch_of(s.reader, s.watched, known);
	r = world_call(&s.w, 8, &watch);
	assert_int_equal(r->error, ERROR_OK);
	assert_int_equal(r->watch.event_count, 1); /* one stands for both */
	assert_false(r->watch.more);
	set(&s.w, s.writer, s.written);
	assert_int_equal(pushes(&s.w, 8), 1);
	world_free(&s.w);
}

/* A call that watches a path is held until there is a node. */
static void a_path_needs_no_node(void **state)
{
	struct request watch = {.kind = MESSAGE_WATCH};
	struct call_id call;
	struct scene s;

	(void)state;
	scene_begin(&s);
	watch.watch.path = bytes_of_text("/ls/local/later");
	call = world_send(&s.w, 0, &watch);
	assert_null(world_answer(&s.w, call));
	set(&s.w, s.writer, s.written);
	assert_null(world_answer(&s.w, call));
	(void)world_open(&s.w, s.writer, "/ls/local/later", 3);
	assert_non_null(world_answer(&s.w, call));
	assert_int_equal(world_answer(&s.w, call)->reply.watch.event_count, 1);
	assert_null(s.w.master->calls.by_id);
	world_free(&s.w);
}

/* More watchers than one portion: the others are told in the next ticks, or before they get an
 * answer. */
static void many_are_told_in_portions(void **state)
{
	enum { MANY = MASTER_BATCH + 20 };
	struct session_id last = {0};
	uint8_t handle[WIRE_HANDLE_MAX_BYTES];
	struct request stat = {.kind = MESSAGE_GET_STAT};
	struct scene s;

	(void)state;
	scene_begin(&s);
	for (uint32_t i = 0; i < MANY; i++) {
		struct request watch;
		struct bytes opened;

		s.w.answer_count = 0;
		last = world_session(&s.w, 100 + i);
		opened = world_open(&s.w, last, "/ls/local/a", 9);
		memcpy(handle, opened.data, opened.size);
		stat.handle = (struct bytes){handle, opened.size};
		watch = watch_of(last, stat.handle, 0);
		assert_int_equal(world_call(&s.w, 100 + i, &watch)->error, ERROR_OK);
	}
	s.w.answer_count = 0;
	set(&s.w, s.writer, s.written);
	assert_false(watches_are_idle(&s.w.master->watches));
	assert_int_equal(pushes(&s.w, 100 + MANY - 1), 0);
	stat.session = last;
	assert_int_equal(world_call(&s.w, 100 + MANY - 1, &stat)->error, ERROR_OK);
	assert_int_equal(pushes(&s.w, 100 + MANY - 1), 1);
	for (int i = 0; i < 3; i++)
		world_pass(&s.w, NS_PER_MS);
	assert_true(watches_are_idle(&s.w.master->watches));
	assert_int_equal(pushes(&s.w, 100 + MANY - 1), 1);
	assert_int_equal(pushes(&s.w, 100 + MANY - 2), 1);
	world_free(&s.w);
}

/* The holder hears who revoked its lock, also if it was away: then it names what it holds. */
static void holders_are_told(void **state)
{
	struct request revoke = {.kind = MESSAGE_REVOKE_LOCK};
	struct request keep = {.kind = MESSAGE_KEEP_ALIVE};
	struct wire_held held = {.handle_number = 1};
	const struct reply *push;
	struct scene s;

	(void)state;
	scene_begin(&s);
	(void)world_acquire(&s.w, STREAM, s.reader, s.watched, 1);
	held.instance = cell_node_at(s.w.cell, bytes_of_text("/a"))->instance;
	held.revision = cell_meta(s.w.cell)->revision.n;
	revoke.revoke_lock.path = bytes_of_text("/ls/local/a");
	revoke.revoke_lock.reason = bytes_of_text("maintenance");
	assert_int_equal(world_call(&s.w, 0, &revoke)->revoke_lock.revoked, 1);
	push = &world_push(&s.w, STREAM, MESSAGE_WATCH)->reply;
	assert_int_equal(push->watch.event_count, 1);
	s.w.answer_count = 0;
	keep.session = s.reader;
	keep.keep_alive.immediate = true;
	keep.keep_alive.held = &held;
	keep.keep_alive.held_count = 1;
	assert_int_equal(world_call(&s.w, 9, &keep)->error, ERROR_OK);
	assert_int_equal(pushes(&s.w, 9), 1);
	world_free(&s.w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_change_is_told),       cmocka_unit_test(a_watch_ends),
		cmocka_unit_test(a_new_master_goes_on),      cmocka_unit_test(a_path_needs_no_node),
		cmocka_unit_test(many_are_told_in_portions), cmocka_unit_test(holders_are_told),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
