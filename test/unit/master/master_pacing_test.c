/* Large writes wait for room in the log, in their order, and other sessions pass them. */
#include "master/proposals/pacing.h"
#include "master_fixture.h"

#define WRITERS 4u
#define WRITES 40u
#define IN_THE_LOG (PACING_UNDECIDED_MAX_BYTES / CELL_CONTENTS_MAX_BYTES)

struct scene {
	struct world w;
	struct session_id sessions[WRITERS];
	struct bytes files[WRITERS];
};

static void scene_begin(struct scene *s)
{
	world_new(&s->w);
	world_begin(&s->w);
	for (uint32_t i = 0; i < WRITERS; i++) {
		s->sessions[i] = world_session(&s->w, i + 1);
		s->files[i] = world_open(&s->w, s->sessions[i], "/ls/local/file", 1);
	}
	s->w.hold = true;
}

static struct call_id set(struct scene *s, uint32_t writer, uint64_t number, size_t size_bytes)
{
	static const uint8_t zeros[CELL_CONTENTS_MAX_BYTES];
	struct request r = {.kind = MESSAGE_SET_CONTENTS,
			    .session = s->sessions[writer],
			    .handle = s->files[writer],
			    .number = number,
			    .after = number - 1,
			    .lowest_unanswered = 1,
			    .set_contents.contents = {zeros, size_bytes}};

	return world_send(&s->w, writer + 1, &r);
}

static void commit_all(struct scene *s)
{
	while (s->w.log_count > 0) {
		assert_in_range(s->w.log_count, 1, IN_THE_LOG + 1);
		(void)world_apply_next(&s->w);
		world_pass(&s->w, NS_PER_MS);
	}
}

static uint64_t revision_of(struct scene *s, struct call_id call)
{
	assert_int_equal(world_answer(&s->w, call)->reply.error, ERROR_OK);
	return world_answer(&s->w, call)->reply.revision;
}

static void only_other_sessions_pass_a_burst(void **state)
{
	struct call_id burst[WRITES], own, other;
	struct scene s;

	scene_begin(&s);
	for (uint32_t i = 0; i < WRITES; i++)
		burst[i] = set(&s, 0, i + 1, CELL_CONTENTS_MAX_BYTES);
	own = set(&s, 0, WRITES + 1, 1);
	other = set(&s, 1, 1, 8000);
	commit_all(&s);
	assert_true(revision_of(&s, other) < revision_of(&s, burst[IN_THE_LOG]));
	for (uint32_t i = 1; i < WRITES; i++)
		assert_true(revision_of(&s, burst[i - 1]) < revision_of(&s, burst[i]));
	assert_true(revision_of(&s, own) > revision_of(&s, burst[WRITES - 1]));
	world_free(&s.w);
}

static void only_large_writes_are_refused_beyond_the_limit(void **state)
{
	const uint32_t room = IN_THE_LOG + PACING_WAITING_MAX_BYTES / CELL_CONTENTS_MAX_BYTES;
	struct call_id last = {0}, refused, small;
	struct scene s;

	scene_begin(&s);
	for (uint32_t i = 0; i < room; i++)
		last = set(&s, i % 3, i / 3 + 1, CELL_CONTENTS_MAX_BYTES);
	refused = set(&s, room % 3, room / 3 + 1, CELL_CONTENTS_MAX_BYTES);
	assert_int_equal(world_answer(&s.w, refused)->reply.error, ERROR_RESOURCE_EXHAUSTED);
	small = set(&s, 3, 1, 1);
	commit_all(&s);
	assert_true(revision_of(&s, small) < revision_of(&s, last));
	world_free(&s.w);
}

static void a_flood_neither_refuses_nor_delays_another_writer(void **state)
{
	struct call_id flood[IN_THE_LOG + PACING_WAITING_MAX_BYTES / CELL_CONTENTS_MAX_BYTES];
	struct call_id first, second;
	struct scene s;

	scene_begin(&s);
	for (uint32_t i = 0; i < sizeof(flood) / sizeof(flood[0]); i++)
		flood[i] = set(&s, i % 3, i / 3 + 1, CELL_CONTENTS_MAX_BYTES);
	first = set(&s, 3, 1, 100000);
	second = set(&s, 3, 2, 100000);
	commit_all(&s);
	assert_true(revision_of(&s, first) < revision_of(&s, flood[IN_THE_LOG + 6]));
	assert_int_equal(world_answer(&s.w, second)->reply.error, ERROR_RESOURCE_EXHAUSTED);
	world_free(&s.w);
}

static void large_writes_keep_to_the_rate(void **state)
{
	struct call_id last = {0};
	struct scene s;
	uint32_t committed = 0;

	scene_begin(&s);
	master_set_log_rate(s.w.master, 10 * CELL_CONTENTS_MAX_BYTES);
	for (uint32_t i = 0; i < 20; i++)
		last = set(&s, 0, i + 1, CELL_CONTENTS_MAX_BYTES);
	for (uint32_t ms = 0; ms < 950; ms++) {
		for (; s.w.log_count > 0; committed++)
			(void)world_apply_next(&s.w);
		world_pass(&s.w, NS_PER_MS);
	}
	assert_in_range(committed, 10, 12);

	const struct call_id small = set(&s, 1, 1, 100);

	assert_int_equal(s.w.log_count, 1);
	for (uint32_t ms = 0; ms < 1100; ms++) {
		commit_all(&s);
		world_pass(&s.w, NS_PER_MS);
	}
	assert_true(revision_of(&s, small) < revision_of(&s, last));
	world_free(&s.w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_other_sessions_pass_a_burst),
		cmocka_unit_test(only_large_writes_are_refused_beyond_the_limit),
		cmocka_unit_test(a_flood_neither_refuses_nor_delays_another_writer),
		cmocka_unit_test(large_writes_keep_to_the_rate),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
