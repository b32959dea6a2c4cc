/*
 * What a handle may be believed to hold: never what the cell may have given to another, and always
 * what it surely holds.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "session/hold.h"

#define MULTI_WRITE_KIND 7u

static const uint8_t one_token[4] = {1}, two_token[4] = {2};
static const struct bytes one = {one_token, 4}, two = {two_token, 4};

/* An acquire that is asked, answered and believed. */
static void acquire(struct hold *h)
{
	struct hold_mark asked = hold_look(h);

	hold_answered(h, &asked, HOLD_STANDS);
	assert_true(hold_begin(h, asked));
}

/* From the moment that a release is asked nothing is believed; a refusal brings the belief back. */
static void belief_ends_when_asked(void **state)
{
	struct hold h = {0};
	struct hold_mark asked;

	(void)state;
	acquire(&h);
	assert_true(h.held);
	asked = hold_leave(&h);
	assert_false(h.held);
	assert_true(asked.held);
	hold_answered(&h, &asked, HOLD_STANDS);
	assert_true(h.held);
	asked = hold_leave(&h);
	hold_answered(&h, &asked, HOLD_OVER);
	assert_false(h.held);
}

/* What was not held does not come back. */
static void nothing_comes_of_nothing(void **state)
{
	struct hold h = {0};
	struct hold_mark asked = hold_leave(&h);

	(void)state;
	hold_answered(&h, &asked, HOLD_STANDS);
	assert_false(h.held);
	assert_false(hold_begin(&h, hold_look(&h))); /* nobody has answered it */
}

/* Of two requests that may have ended it each has to be refused, in whatever order. */
static void every_request_counts(void **state)
{
	(void)state;
	for (int second = HOLD_STANDS; second <= HOLD_UNSURE; second++) {
		struct hold h = {0};
		struct hold_mark one_asked, two_asked;

		acquire(&h);
		one_asked = hold_leave(&h);
		two_asked = hold_leave(&h);
		assert_false(two_asked.held);
		hold_answered(&h, &one_asked, HOLD_STANDS);
		assert_false(h.held);
		hold_answered(&h, &two_asked, (enum hold_fate)second);
		assert_true(h.held == (second == HOLD_STANDS));
	}
}

/* A release that is asked while an acquire waits ends the lock if it comes second, and nothing if
 * it comes first, as its answer tells. */
static void release_of_one_who_waits(void **state)
{
	static const struct {
		enum hold_fate fate;
		bool held;
	} rows[] = {{HOLD_STANDS, true},
		    {HOLD_MISSED, true},
		    {HOLD_OVER, false},
		    {HOLD_UNSURE, false}};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct hold h = {0};
		struct hold_mark waits = hold_look(&h), release = hold_leave(&h);

		hold_answered(&h, &release, rows[i].fate);
		hold_answered(&h, &waits, HOLD_STANDS);
		assert_true(hold_begin(&h, waits));
		assert_true(h.held == rows[i].held);
	}
}

/* A release that was refused for a moment, and is sent again, may come after the acquire behind it.
 * Then its answer does too. */
static void answers_come_in_order(void **state)
{
	struct hold h = {0};
	struct hold_mark release = hold_leave(&h), later = hold_look(&h);

	(void)state;
	hold_answered(&h, &later, HOLD_STANDS);
	assert_true(hold_begin(&h, later));
	assert_false(h.held);
	hold_answered(&h, &release, HOLD_OVER);
	assert_false(h.held);
	acquire(&h);
	assert_true(h.held);
}

/* A thread that is slow to look at its answer does not bring back what is over. */
static void younger_grants_stay(void **state)
{
	struct hold h = {0};
	struct hold_mark old = hold_look(&h), release;

	(void)state;
	hold_answered(&h, &old, HOLD_STANDS);
	release = hold_leave(&h);
	hold_answered(&h, &release, HOLD_OVER);
	assert_true(hold_begin(&h, old));
	assert_false(h.held);
	acquire(&h);
	assert_false(hold_begin(&h, old));
	assert_true(h.held);
}

static void answers_to_one(void **state)
{
	static const struct {
		enum message_kind kind;
		enum error error;
		enum hold_fate fate;
	} rows[] = {
		{MESSAGE_RELEASE, ERROR_OK, HOLD_OVER},
		{MESSAGE_RELEASE, ERROR_NOT_HELD, HOLD_MISSED},
		{MESSAGE_RELEASE, ERROR_HANDLE_STALE, HOLD_OVER},
		{MESSAGE_RELEASE, ERROR_SEQUENCER_INVALID, HOLD_STANDS},
		{MESSAGE_RELEASE, ERROR_UNAVAILABLE, HOLD_STANDS},
		{MESSAGE_RELEASE, ERROR_CANCELLED, HOLD_UNSURE},
		{MESSAGE_RELEASE, ERROR_OUTCOME_UNKNOWN, HOLD_UNSURE},
		{MESSAGE_RELEASE, ERROR_RESOURCE_EXHAUSTED, HOLD_UNSURE},
		{MESSAGE_DELETE, ERROR_OK, HOLD_OVER},
		{MESSAGE_DELETE, ERROR_LOCK_HELD, HOLD_STANDS},
		{MESSAGE_DELETE, ERROR_OUTCOME_UNKNOWN, HOLD_UNSURE},
		{MESSAGE_SET_CONTENTS, ERROR_OUTCOME_UNKNOWN, HOLD_STANDS},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct request r = {.kind = rows[i].kind, .handle = one};

		assert_int_equal(hold_fate(&r, one, rows[i].error, -1), rows[i].fate);
	}
}

static enum hold_fate multi(const struct wire_multi_op *ops, uint32_t count, struct bytes handle,
			    enum error e, int64_t failed_op)
{
	struct request r = {.kind = MESSAGE_MULTI};

	r.multi.ops = ops;
	r.multi.count = count;
	return hold_fate(&r, handle, e, failed_op);
}

/* All or nothing: what is refused leaves every hold as it was, but for one that the refusal itself
 * says is not there. */
static void answers_to_several(void **state)
{
	const struct wire_multi_op ops[] = {
		{.kind = MULTI_WRITE_KIND},
		{.kind = WIRE_MULTI_RELEASE, .handle = one},
		{.kind = WIRE_MULTI_RELEASE, .handle = two},
	};

	assert_int_equal(multi(ops, 3, one, ERROR_OK, -1), HOLD_OVER);
	assert_int_equal(multi(ops, 3, one, ERROR_GENERATION_MISMATCH, 0), HOLD_STANDS);
	assert_int_equal(multi(ops, 3, one, ERROR_NOT_HELD, 1), HOLD_MISSED);
	assert_int_equal(multi(ops, 3, two, ERROR_NOT_HELD, 1), HOLD_STANDS);
	assert_int_equal(multi(ops, 3, one, ERROR_NOT_HELD, 2), HOLD_STANDS);
	assert_int_equal(multi(ops, 3, two, ERROR_HANDLE_STALE, 2), HOLD_OVER);
	assert_int_equal(multi(ops, 3, one, ERROR_CANCELLED, -1), HOLD_UNSURE);
	assert_int_equal(multi(ops, 3, one, ERROR_SEQUENCER_INVALID, -1), HOLD_STANDS);
	assert_int_equal(multi(ops, 3, one, ERROR_NOT_HELD, 3), HOLD_UNSURE);
}

/* Only the errors that are listed here prove that a request has left the hold alone. */
static void other_errors_end_the_belief(void **state)
{
	const struct wire_multi_op ops[] = {{.kind = WIRE_MULTI_RELEASE, .handle = one},
					    {.kind = WIRE_MULTI_DELETE, .handle = one}};
	const struct request release = {.kind = MESSAGE_RELEASE, .handle = one};
	const struct request deletion = {.kind = MESSAGE_DELETE, .handle = one};
#define ERROR_VALUE(name, ...) ERROR_##name,
	static const enum error errors[] = {ERROR_TABLE(ERROR_VALUE)};
#undef ERROR_VALUE

	for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++) {
		const enum error e = errors[i];
		const bool is_refusal = e == ERROR_INVALID_ARGUMENT || e == ERROR_TOO_LARGE ||
					e == ERROR_PERMISSION_DENIED || e == ERROR_UNAVAILABLE ||
					e == ERROR_SEQUENCER_INVALID;
		const bool keeps_node = is_refusal || e == ERROR_LOCK_HELD ||
					e == ERROR_NOT_EMPTY || e == ERROR_GENERATION_MISMATCH;

		assert_int_equal(hold_fate(&release, one, e, -1) == HOLD_STANDS, is_refusal);
		assert_int_equal(hold_fate(&deletion, one, e, -1) == HOLD_STANDS, keeps_node);
		assert_int_equal(multi(&ops[0], 1, one, e, -1) == HOLD_STANDS, is_refusal);
		assert_int_equal(multi(&ops[1], 1, one, e, -1) == HOLD_STANDS, is_refusal);
	}
}

/* Two releases of one handle: the second is refused because of the first, and both are undone. The
 * same behind an acquire, and behind a deletion. */
static void refusals_tell_of_the_multi(void **state)
{
	static const uint32_t before[] = {WIRE_MULTI_RELEASE, WIRE_MULTI_ACQUIRE,
					  WIRE_MULTI_DELETE};

	for (size_t i = 0; i < 3; i++) {
		const struct wire_multi_op ops[] = {
			{.kind = before[i], .handle = one},
			{.kind = WIRE_MULTI_RELEASE, .handle = one},
		};

		assert_int_equal(multi(ops, 2, one, ERROR_NOT_HELD, 1), HOLD_STANDS);
		assert_int_equal(multi(ops, 2, one, ERROR_HANDLE_STALE, 1), HOLD_STANDS);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(belief_ends_when_asked),
		cmocka_unit_test(nothing_comes_of_nothing),
		cmocka_unit_test(every_request_counts),
		cmocka_unit_test(release_of_one_who_waits),
		cmocka_unit_test(answers_come_in_order),
		cmocka_unit_test(younger_grants_stay),
		cmocka_unit_test(answers_to_one),
		cmocka_unit_test(answers_to_several),
		cmocka_unit_test(other_errors_end_the_belief),
		cmocka_unit_test(refusals_tell_of_the_multi),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
