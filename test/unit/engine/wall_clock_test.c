/* One wrong wall clock, also the master's, leaves no wrong time in the state. */
#include "simulated_cell.h"

#include "engine/clock/wall_clock.h"

#define HOUR_MS INT64_C(3600000)
#define YEAR_MS (HOUR_MS * 24 * 365)
#define RIGHT_MS INT64_C(1800000000000)

static void only_a_majority_overrules_the_own_clock(void **state)
{
	static const struct {
		uint32_t count;
		int64_t peers[4], own, want; /* seconds ahead */
	} rows[] = {
		{0, {0}, 900, 900},          {1, {0}, 900, 900},
		{2, {0, 1}, 900, 1},         {2, {0, 1}, -900, 0},
		{2, {0, 1}, 61, 61},         {2, {0, 1}, -60, -60},
		{2, {900, 1}, 0, 0},         {2, {-900, 900}, 0, 0},
		{3, {900, 900, 0}, 0, 0},    {4, {900, 0, 900, 0}, 0, 0},
		{4, {2, 900, 0, 1}, 900, 2}, {4, {2, -900, 0, 1}, -900, 0},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		int64_t offsets_ms[4];
		struct wall_clock w;

		/* The peers told their times an hour ago. */
		for (uint32_t k = 0; k < rows[i].count; k++)
			offsets_ms[k] = wall_clock_offset_ms(NS_PER_S,
							     RIGHT_MS - HOUR_MS +
								     rows[i].peers[k] * 1000);
		wall_clock_set(&w, offsets_ms, rows[i].count);
		assert_int_equal(wall_clock_read(&w, NS_PER_S + HOUR_MS * NS_PER_MS,
						 RIGHT_MS + rows[i].own * 1000),
				 RIGHT_MS + rows[i].want * 1000);
	}
}

/* Has the master apply an entry, and checks the time that the state has from it. */
static void assert_right_time(struct simulated_cell *c, uint32_t m)
{
	const struct cell_meta *meta = cell_meta(engine_cell(c->replicas[m].engine));
	const uint64_t before = meta->revision.n;

	assert_true(meta->wall_unix_ms < RIGHT_MS + HOUR_MS);
	ask(c, m, before, &(struct request){.kind = MESSAGE_CREATE_SESSION});
	run(c, 100 * NS_PER_MS);
	assert_true(meta->revision.n > before);
	assert_in_range(meta->wall_unix_ms, RIGHT_MS, RIGHT_MS + HOUR_MS);
}

static void set_clock(struct replica *r, int64_t unix_ms)
{
	r->host->wall_offset_ms += unix_ms - now(r).wall_unix_ms;
}

static void a_master_far_ahead_takes_the_time_of_the_others(void **state)
{
	struct simulated_cell *c = mem_zalloc(sizeof(*c));
	uint32_t old, m;

	(void)state;
	make(c, 3);
	for (uint32_t i = 0; i < 3; i++)
		set_clock(&c->replicas[i], RIGHT_MS);
	run(c, 3 * NS_PER_S);
	old = master_of(c);
	set_clock(&c->replicas[old], RIGHT_MS + YEAR_MS);
	assert_right_time(c, old);
	set_clock(&c->replicas[old], RIGHT_MS);
	run(c, NS_PER_S);

	/* What the failed master has told still counts, for whichever replica follows it. */
	cut(c, old);
	for (m = old; m == old; run(c, NS_PER_MS)) {
		assert_true(c->world->now_ns < 10 * NS_PER_S);
		for (uint32_t i = 0; i < 3; i++)
			m = i != old && sim_host_serves(c->replicas[i].host) ? i : m;
	}
	set_clock(&c->replicas[m], RIGHT_MS + YEAR_MS);
	run(c, NS_PER_S);
	assert_right_time(c, m);
	release(c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_majority_overrules_the_own_clock),
		cmocka_unit_test(a_master_far_ahead_takes_the_time_of_the_others),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
