/* engine: replicas that are far apart, and the clocks of their machines. */
#include "simulated_cell.h"

#include "engine/clock/clock_trust.h"
#include "engine/distance.h"

#define YEAR_MS (INT64_C(365) * 86400 * 1000)

static const struct request create = {.kind = MESSAGE_CREATE_SESSION};

static struct simulated_cell *distant_cell(int64_t distance_ms)
{
	struct simulated_cell *c = mem_zalloc(sizeof(*c));

	c->distance_ns = distance_ms * NS_PER_MS;
	make(c, 3);
	run(c, 8 * NS_PER_S);
	return c;
}

static struct reply *status_of(const struct replica *r, struct engine_status *ret_status)
{
	engine_status(r->engine, now(r), &(struct request){.kind = MESSAGE_STATUS}, ret_status);
	return &ret_status->reply;
}

/* Property: within the limit of the lease a cell serves, and knows its round trips. */
static void round_trips_are_measured(void **state)
{
	struct simulated_cell *c = distant_cell(80);
	const uint32_t m = master_of(c);
	struct engine_status s;

	assert_int_equal(status_of(&c->replicas[m], &s)->status.lease_needed_ns, 0);
	for (uint32_t i = 0; i < 3; i++) {
		assert_null(engine_notice(c->replicas[i].engine));
		if (i != m)
			assert_in_range(s.replicas[i].round_trip_us, 160000, 165000);
	}
	release(c);
}

/* Property: beyond it every replica names the round trip and the lease, with or without a master,
 * and writes that to its log once. */
static void a_short_lease_is_named(void **state)
{
	for (int64_t distance_ms = 125; distance_ms <= 300; distance_ms += 175) {
		struct simulated_cell *c = distant_cell(distance_ms);
		struct engine_status s;

		for (uint32_t i = 0; i < 3; i++) {
			const char *logged = strstr(c->replicas[i].notes, "the round trip to");

			assert_non_null(logged);
			assert_null(strstr(logged + 1, "the round trip to"));
			assert_non_null(
				strstr(engine_notice(c->replicas[i].engine), "set lease-ms"));
			assert_int_equal(status_of(&c->replicas[i], &s)->status.lease_needed_ns,
					 8 * distance_ms * NS_PER_MS);
		}
		release(c);
	}
}

/* Property: a replica that was stopped reads old gossip, and does not take that for a distance. */
static void a_pause_is_no_distance(void **state)
{
	struct simulated_cell *c = distant_cell(0);

	for (int64_t pause_ms = 3000; pause_ms < 3500; pause_ms += 100) {
		for (uint32_t i = 0; i < 3; i++)
			c->replicas[i].notes[0] = '\0';
		c->replicas[0].host->state = HOST_PAUSED;
		run(c, pause_ms * NS_PER_MS);
		sim_host_resume(c->replicas[0].host);
		run(c, 4 * NS_PER_S);
		for (uint32_t i = 0; i < 3; i++)
			assert_null(strstr(c->replicas[i].notes, "round trip"));
	}
	release(c);
}

/* Property: a command does not wait for the round trips of those before it. */
static void commands_do_not_queue_behind_a_round_trip(void **state)
{
	struct simulated_cell *c = distant_cell(80);
	const uint32_t m = master_of(c);

	for (uint64_t call = 1; call <= 6; call++) {
		ask(c, m, call, &create);
		run(c, 15 * NS_PER_MS);
	}
	run(c, 160 * NS_PER_MS);
	assert_int_equal(c->replicas[m].said_count, 6);
	release(c);
}

/* Property: a replica asks a distant peer for larger and larger pieces of a snapshot. */
static void pieces_of_a_snapshot_grow(void **state)
{
	struct simulated_cell *c = distant_cell(80);
	const uint32_t m = master_of(c), away = (m + 1) % 3;
	size_t largest_bytes = 0;

	for (uint64_t call = 1; largest_bytes <= CODEC_SNAPSHOT_CHUNK_BYTES; call++) {
		assert_in_range(call, 1, 5); /* the simulator may send a snapshot in one piece */
		cut(c, away);
		ask(c, m, call, &create);
		run(c, 6 * NS_PER_S);
		for (uint32_t i = 0; i < 3; i++) {
			struct host *h = c->replicas[i].host;

			sim_disk_trim(&h->disk, h->disk.state.slot);
			engine_trimmed(h->engine, h->disk.trimmed);
		}
		heal(c);
		run(c, 6 * NS_PER_S);
		assert_int_equal(c->world->snapshots, call);
		for (uint32_t i = 0; i < 3 * SAID_MAX; i++) {
			const struct engine_job *job = &c->replicas[i % 3].jobs[i / 3];

			if (job->kind == JOB_READ_SNAPSHOT && largest_bytes < job->size_bytes)
				largest_bytes = job->size_bytes;
		}
	}
	release(c);
}

/* Lets the other replicas elect a master, and returns by how many seconds of the clock that has
 * raised the revision. */
static uint64_t seconds_of_an_election(struct simulated_cell *c)
{
	const uint32_t m = master_of(c);
	const uint64_t before = cell_meta(engine_cell(c->replicas[m].engine))->revision.n;

	run(c, NS_PER_S);
	cut(c, m);
	run(c, 2 * NS_PER_S);
	heal(c);
	run(c, NS_PER_S);
	assert_int_not_equal(master_of(c), m);
	return (cell_meta(engine_cell(c->replicas[m].engine))->revision.n - before) >> 19;
}

/* Property: an election follows the right clocks, wherever the wrong one is. */
static void one_wrong_clock_decides_nothing(void **state)
{
	for (uint32_t trial = 0; trial < 6; trial++) {
		struct simulated_cell *c = distant_cell(0);
		const int64_t right_ms = now(&c->replicas[0]).wall_unix_ms + 86400000;

		for (uint32_t i = 0; i < 3; i++)
			c->replicas[i].host->wall_offset_ms += right_ms -
							       now(&c->replicas[i]).wall_unix_ms;
		run(c, CLOCK_DISTRUST_NS);
		(void)seconds_of_an_election(c);
		c->replicas[trial % 3].host->wall_offset_ms += trial < 3 ? 200 * YEAR_MS
									 : -50 * YEAR_MS;
		/* By then the replica trusts its wrong clock. */
		run(c, CLOCK_DISTRUST_NS);
		assert_in_range(seconds_of_an_election(c) - CLOCK_DISTRUST_NS / NS_PER_S, 2, 5);
		release(c);
	}
}

/* The peers still return the times of the clock that ran before the machine's restart. */
static void echo_of_a_former_clock_is_no_round_trip(void **state)
{
	const int64_t started_ns = 20 * NS_PER_S, now_ns = 21 * NS_PER_S;
	struct distance d = {0};

	(void)state;
	distance_heard(&d, started_ns, now_ns, &(struct codec_gossip){.echo_ns = 900 * NS_PER_S});
	assert_int_equal(distance_round_trip_ns(&d), 0);
	distance_heard(&d, started_ns, now_ns,
		       &(struct codec_gossip){.echo_ns = now_ns - 300 * NS_PER_MS});
	assert_int_equal(distance_round_trip_ns(&d), 300 * NS_PER_MS);
	distance_heard(&d, started_ns, now_ns,
		       &(struct codec_gossip){.echo_ns = now_ns + NS_PER_MS});
	assert_int_equal(distance_round_trip_ns(&d), 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(round_trips_are_measured),
		cmocka_unit_test(echo_of_a_former_clock_is_no_round_trip),
		cmocka_unit_test(a_short_lease_is_named),
		cmocka_unit_test(a_pause_is_no_distance),
		cmocka_unit_test(commands_do_not_queue_behind_a_round_trip),
		cmocka_unit_test(pieces_of_a_snapshot_grow),
		cmocka_unit_test(one_wrong_clock_decides_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
