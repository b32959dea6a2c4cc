/* Every kind of fault costs the quorum one voter, and uniform slowness costs none. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/time.h"
#include "admin/replicas/quorum.h"

#define R(id) (1u << ((id)-1))

/* Replica 1 is the master. */
static struct quorum_view healthy_cell(uint32_t count)
{
	struct quorum_view view = {.master = {1}, .count = count};

	for (uint32_t i = 0; i < count; i++)
		view.replicas[i] = (struct quorum_replica){.id = {i + 1},
							   .voting = true,
							   .disk_ns = NS_PER_MS};
	return view;
}

static void test_one_faulty_voter(void **state)
{
	static const struct {
		struct quorum_replica facts;
		const char *reason;
	} rows[] = {
		{{.unreachable = true}, "replica 2 is unreachable"},
		{{.passive = true}, "replica 2 does not participate"},
		{{.disk_hung = true}, "replica 2 has a hung disk"},
		{{.disk_ns = 2 * NS_PER_S}, "replica 2 has a slow disk"},
		{{.disk_ns = INT64_MAX}, "replica 2 has a slow disk"},
		{{.lacks_master = true}, "replica 2 does not hear from a master"},
		{{.behind = true}, "replica 2 is catching up"},
		{{.stopping = true}, "replica 2 is stopping"},
	};

	(void)state;
	for (uint32_t count = 3; count <= MEMBERS_MAX; count += 2) {
		for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
			struct quorum_view view = healthy_cell(count);
			const uint32_t all = quorum_voters(&view);
			struct quorum_verdict v = quorum_judge(&view, all, 0);

			assert_int_equal(v.tolerates, count / 2);
			view.replicas[1] = rows[i].facts;
			view.replicas[1].id.n = 2;
			view.replicas[1].voting = true;
			v = quorum_judge(&view, all, 0);
			assert_true(v.holds && !v.links_matter);
			assert_int_equal(v.tolerates, count / 2 - 1);
			assert_string_equal(v.reason, rows[i].reason);
			assert_int_equal(quorum_judge(&view, all, R(1)).holds, count > 3);
			assert_int_equal(quorum_judge(&view, all & ~R(1), 0).holds, count > 3);
			assert_true(quorum_judge(&view, all, R(2)).holds);
			assert_true(quorum_judge(&view, all & ~R(2), 0).holds);
		}
	}
}

static void test_broken_links(void **state)
{
	struct quorum_view view = healthy_cell(3);
	struct quorum_verdict v;

	(void)state;
	/* One direction is enough to break a link. */
	view.replicas[2].unheard = R(2);
	v = quorum_judge(&view, quorum_voters(&view), 0);
	assert_true(v.holds && v.links_matter && v.tolerates == 0);
	assert_string_equal(v.reason, "replica 2 and replica 3 do not reach each other");
	assert_false(quorum_judge(&view, quorum_voters(&view), R(1)).holds);
	assert_false(quorum_judge(&view, R(2) | R(3), 0).holds);
	assert_true(quorum_judge(&view, R(1) | R(3), 0).holds);

	view = healthy_cell(5);
	view.replicas[2].unheard = R(2);
	assert_int_equal(quorum_judge(&view, quorum_voters(&view), 0).tolerates, 1);
	/* The master needs only its own links, but an election needs those of the others. */
	assert_true(quorum_judge(&view, quorum_voters(&view), R(4) | R(5)).holds);
	assert_false(quorum_judge(&view, quorum_voters(&view), R(1) | R(5)).holds);
}

static void test_slowness_is_relative(void **state)
{
	struct quorum_view view = healthy_cell(3);

	(void)state;
	view.replicas[1].disk_ns = NS_PER_S;
	assert_int_equal(quorum_judge(&view, quorum_voters(&view), 0).tolerates, 1);
	/* The quorum already needs a slow disk, as after the restart of one replica of a slow
	 * cell. */
	view.replicas[1].disk_ns = view.replicas[2].disk_ns = 3 * NS_PER_S;
	assert_int_equal(quorum_judge(&view, quorum_voters(&view), 0).tolerates, 1);
	view.replicas[0].disk_ns = 2 * NS_PER_S;
	assert_int_equal(quorum_judge(&view, quorum_voters(&view), 0).tolerates, 1);
}

static void test_learners_and_strangers(void **state)
{
	struct quorum_view view = healthy_cell(2);

	(void)state;
	view.replicas[1].voting = false;
	assert_false(quorum_judge(&view, quorum_voters(&view), R(1)).holds);
	assert_true(quorum_judge(&view, R(1) | R(2), 0).holds);
	view.replicas[1].disk_ns = 2 * NS_PER_S;
	assert_false(quorum_judge(&view, R(1) | R(2), 0).holds);
	assert_int_equal(quorum_defect_of(&view, (struct replica_id){7}), QUORUM_UNREACHABLE);
	assert_false(quorum_judge(&view, 0, 0).holds);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_one_faulty_voter),
		cmocka_unit_test(test_broken_links),
		cmocka_unit_test(test_slowness_is_relative),
		cmocka_unit_test(test_learners_and_strangers),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
