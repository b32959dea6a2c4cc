/* cell: the history records what a holder reports, and nothing else depends on a report. */
#include "cell_fixture.h"

#include "cell/history_search.h"

#define FOUND_MAX 64

static const struct hold_report reports[] = {
	{0},
	{.lost = true},
	{.has_exit_status = true},
	{.has_exit_status = true, .exit_status = UINT32_MAX},
	{.lost = true, .signal = 15},
};
#define REPORT_COUNT (sizeof(reports) / sizeof(reports[0]))

static struct past_hold found[FOUND_MAX];

static uint32_t find(const struct cell *c, const char *path)
{
	const struct history_query q = {.path = bytes_of_text(path),
					.before = UINT64_MAX,
					.ended_before = {UINT64_MAX},
					.until_unix_ms = INT64_MAX};

	return cell_history_find(c, &q, FOUND_MAX, found);
}

static void hold_and_end(struct fixture *f, uint64_t lock, enum entry_kind kind, uint64_t report)
{
	struct entry e = {.kind = kind, .session = make_session(f), .report = report};

	assert_int_equal(try_acquire(f, e.session, lock, 1, LOCK_EXCLUSIVE).error, ERROR_OK);
	if (kind == ENTRY_SESSION_END) {
		e.session_end.reason = SESSION_END_CLOSED;
	} else if (kind == ENTRY_CLOSE) {
		e.keep.instance = lock;
		e.keep.handle.n = 1;
	} else {
		e.release.instance = lock;
		e.release.handle.n = 1;
	}
	assert_int_equal(apply(f, &e).error, ERROR_OK);
	assert_int_equal(count_effects(f, EFFECT_LOCK_DELAY_BEGAN), 0);
}

static void every_way_to_give_back_reports(void **state)
{
	static const enum entry_kind kinds[] = {ENTRY_RELEASE, ENTRY_CLOSE, ENTRY_SESSION_END};
	struct fixture *f = *state;
	uint64_t lock;

	cell_raise_format(f->cell, CELL_FORMAT);
	lock = make_file(f, "/l");
	for (uint32_t i = 0; i < 3 * REPORT_COUNT; i++) {
		const struct hold_report sent = reports[i / 3];
		struct hold_report got;
		struct cell *copy;

		hold_and_end(f, lock, kinds[i % 3], hold_report_pack(sent));
		copy = reload(f->cell);
		assert_int_equal(find(copy, "/l"), i + 1);
		got = hold_report_unpack(found[0].report);
		assert_true(got.lost == sent.lost && got.has_exit_status == sent.has_exit_status);
		assert_true(got.exit_status == sent.exit_status && got.signal == sent.signal);
		assert_int_equal(found[0].end, i % 3 == 2 ? HOLD_SESSION_CLOSED : HOLD_RELEASED);
		assert_true(hold_is_normal(&found[0]) == !sent.lost && !found[0].is_claim);
		cell_free(copy);
	}
}

static void a_cell_of_format_10_records_no_report(void **state)
{
	struct fixture *f = *state;
	uint64_t lock;

	cell_raise_format(f->cell, CELL_FORMAT_REPORTS - 1);
	lock = make_file(f, "/l");
	hold_and_end(f, lock, ENTRY_RELEASE, REPORT_LOST);
	hold_and_end(f, lock, ENTRY_SESSION_END, REPORT_LOST);
	assert_true(find(f->cell, "/l") == 2 && found[0].report == 0 && found[1].report == 0);
}

static void the_report_of_a_session_outlasts_its_first_batch(void **state)
{
	struct fixture *f = *state;
	struct entry e = {.kind = ENTRY_SESSION_END, .batch = 1, .report = REPORT_LOST};
	struct cell *copy;

	cell_raise_format(f->cell, CELL_FORMAT);
	e.session = make_session(f);
	e.session_end.reason = SESSION_END_CLOSED;
	acquire(f, e.session, make_file(f, "/a"), 1, LOCK_EXCLUSIVE);
	acquire(f, e.session, make_file(f, "/b"), 2, LOCK_EXCLUSIVE);
	apply(f, &e);
	assert_int_equal(find(f->cell, "/b"), 0);
	copy = reload(f->cell);
	assert_true(cell_session(copy, e.session)->end_report == REPORT_LOST);
	assert_true(digests_equal(cell_digest(copy), cell_digest(f->cell)));
	cell_free(copy);
	apply(f, &(struct entry){.kind = ENTRY_CONTINUE, .batch = 8});
	assert_true(find(f->cell, "/b") == 1 && found[0].report == REPORT_LOST);
}

static void count_hold(struct hold_search *s, const struct history_page *page,
		       const struct past_hold *hold)
{
	(*(uint32_t *)s->context)++;
}

static uint32_t search(const struct fixture *f, bool abnormal, bool failed)
{
	uint32_t count = 0;
	struct hold_search s = {.path = bytes_of_text("/l"),
				.until_unix_ms = INT64_MAX,
				.abnormal = abnormal,
				.failed = failed,
				.take_hold = count_hold,
				.context = &count};

	assert_int_equal(cell_search_holds(f->cell, &s, 0), 0);
	return count;
}

static void a_loss_is_retained_and_a_failed_command_is_not(void **state)
{
	struct fixture *f = *state;
	uint64_t lock;

	cell_raise_format(f->cell, CELL_FORMAT);
	lock = make_file(f, "/l");
	apply(f, &(struct entry){.kind = ENTRY_HISTORY_LIMITS, .history_limits = {true, {8}}});
	for (uint32_t i = 0; i < REPORT_COUNT; i++)
		hold_and_end(f, lock, ENTRY_RELEASE, hold_report_pack(reports[i]));
	assert_true(search(f, true, false) == 2 && search(f, false, true) == 2);
	assert_true(search(f, true, true) == 3 && search(f, false, false) == REPORT_COUNT);
	for (uint32_t i = 0; i < 2 * HISTORY_PAGE_HOLDS_MAX; i++)
		hold_and_end(f, lock, ENTRY_RELEASE, 0);
	assert_true(search(f, true, false) == 2 && search(f, true, true) == 2);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(every_way_to_give_back_reports),
		CASE(a_cell_of_format_10_records_no_report),
		CASE(the_report_of_a_session_outlasts_its_first_batch),
		CASE(a_loss_is_retained_and_a_failed_command_is_not),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
