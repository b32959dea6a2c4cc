/* Whether a cell counts as committing, and which cause and replica are named if it does not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "engine/health/diagnosis.h"

struct scene {
	struct diagnosis_facts f;
	struct diagnosis_memory memory;
	struct diagnosis d;
};

static enum wire_stall_cause after(struct scene *s, int seconds)
{
	for (int i = 0; i < 2 * seconds; i++) {
		s->f.now_ns += NS_PER_S / 2;
		for (uint32_t k = 0; k < s->f.voter_count; k++)
			s->f.voters[k].silent_ns += s->f.voters[k].participates ? 0 : NS_PER_S / 2;
		diagnose(&s->memory, &s->f, &s->d);
	}
	return s->d.cause;
}

static struct scene healthy(void)
{
	struct scene s = {.f = {.lease_ns = 400 * NS_PER_MS, .has_master = true, .voter_count = 3}};

	for (uint32_t i = 0; i < 3; i++)
		s.f.voters[i] = (struct diagnosis_voter){.replica = {i + 1}, .participates = true};
	assert_int_equal(after(&s, 60), WIRE_STALL_NONE);
	return s;
}

static void propose(struct scene *s, uint32_t replica, uint64_t size_bytes)
{
	struct diagnosis_voter *v = &s->f.voters[replica - 1];

	v->chosen = s->f.chosen;
	v->health.waited_ns = DIAGNOSIS_WAIT_TOLD_NS;
	v->health.waiting_bytes = size_bytes;
}

/* Property: a stuck slot is reported through all elections, until the cell commits. */
static void elections_do_not_hide_a_stall(void **state)
{
	struct scene s = healthy();

	(void)state;
	propose(&s, 2, 20000);
	assert_int_equal(after(&s, 1), WIRE_STALL_NONE);
	assert_int_equal(after(&s, 2), WIRE_STALL_LARGE_MESSAGES);
	assert_int_equal(s.d.suspect.n, 2);
	s.f.voters[1].health.waited_ns = 0; /* the next master has not told of the slot yet */
	assert_int_equal(after(&s, 1), WIRE_STALL_LARGE_MESSAGES);
	for (uint32_t i = 0; i < 20; i++) {
		s.f.has_master = !s.f.has_master;
		propose(&s, i % 3 + 1, 20000);
		assert_int_equal(after(&s, 1), WIRE_STALL_LARGE_MESSAGES);
	}
	assert_true(s.d.lasted_ns >= 22 * NS_PER_S);
	s.f.chosen++; /* the former masters have not heard of it */
	assert_int_equal(after(&s, 1), WIRE_STALL_NONE);
	propose(&s, 3, 20000);
	s.f.voters[2].health.congested = true;
	assert_int_equal(after(&s, 1), WIRE_STALL_LINK_SATURATED);
	assert_int_equal(s.d.suspect.n, 3);
}

/* Property: masters that commit only their election are reported, until one of them lasts. */
static void series_of_failed_masters(void **state)
{
	struct scene s = healthy();

	(void)state;
	for (uint32_t i = 0; i < 10; i++) {
		s.f.voters[i % 3].health = (struct codec_health){.failed_ago_ns = 1,
								 .waiting_bytes = 20000};
		s.f.epoch.n++;
		s.f.chosen++;
		assert_int_equal(after(&s, 1),
				 i == 0 ? WIRE_STALL_NONE : WIRE_STALL_LARGE_MESSAGES);
	}
	assert_int_equal(after(&s, 2), WIRE_STALL_NONE);
}

/* Property: the report covers the second stalled master, and masters whose epoch never arrives. */
static void no_gap_between_stalled_masters(void **state)
{
	const struct codec_health failed = {.failed_ago_ns = 1, .waiting_bytes = 20000};
	struct scene s = healthy();

	(void)state;
	s.f.voters[0].health = failed;
	propose(&s, 2, 20000);
	assert_int_equal(after(&s, 1), WIRE_STALL_LARGE_MESSAGES);
	s.f.voters[1].health = failed;
	for (uint32_t i = 0; i < 10; i++) {
		s.f.leader.n = i % 3 + 1;
		assert_int_equal(after(&s, 1), WIRE_STALL_LARGE_MESSAGES);
	}
	assert_int_equal(after(&s, 2), WIRE_STALL_NONE);
}

/* Property: slow disks get their time for each commit and for an election, but not for ever. */
static void slow_is_not_stalled(void **state)
{
	struct scene s = healthy();

	(void)state;
	s.f.voters[1].health.disk_ns = s.f.voters[2].health.disk_ns = 2 * NS_PER_S;
	for (int i = 0; i < 10; i++, s.f.chosen++) {
		propose(&s, 1, 20000);
		assert_int_equal(after(&s, 6), WIRE_STALL_NONE);
	}
	s.f.has_master = false;
	assert_int_equal(after(&s, 2 + 12 * 2), WIRE_STALL_NONE);
	assert_int_equal(after(&s, 5), WIRE_STALL_DISK_SLOW);
	assert_int_equal(s.d.suspect.n, 2);
}

/* Property: a hung disk stops even an idle cell, but only if every quorum needs it. */
static void hung_disk_of_the_quorum(void **state)
{
	struct scene s = healthy();

	(void)state;
	s.f.voters[2].health.disk_hung = true;
	assert_int_equal(after(&s, 60), WIRE_STALL_NONE);
	s.f.voters[0].participates = false;
	assert_int_equal(after(&s, 1), WIRE_STALL_DISK_HUNG);
	assert_int_equal(s.d.suspect.n, 3);
}

/* Property: dead replicas are not mistaken for lost messages, nor distance for dead replicas. */
static void causes_without_a_master(void **state)
{
	struct scene s = healthy();

	(void)state;
	propose(&s, 1, 20000);
	s.f.has_master = s.f.voters[1].participates = s.f.voters[2].participates = false;
	assert_int_equal(after(&s, 5), WIRE_STALL_NO_QUORUM);
	assert_int_equal(s.d.suspect.n, 0);
	s.f.chosen++;
	assert_int_equal(after(&s, 5), WIRE_STALL_NO_QUORUM);
	s.f.voters[2].participates = true;
	assert_int_equal(after(&s, 1), WIRE_STALL_NO_QUORUM);
	assert_int_equal(after(&s, 5), WIRE_STALL_UNKNOWN);
	s.f.voters[2].health.too_far = true;
	assert_int_equal(after(&s, 1), WIRE_STALL_DISTANCE);
	assert_int_equal(s.d.suspect.n, 3);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(elections_do_not_hide_a_stall),
		cmocka_unit_test(series_of_failed_masters),
		cmocka_unit_test(no_gap_between_stalled_masters),
		cmocka_unit_test(slow_is_not_stalled),
		cmocka_unit_test(hung_disk_of_the_quorum),
		cmocka_unit_test(causes_without_a_master),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
