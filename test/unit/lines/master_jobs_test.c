/* The master offers the job that has been due for longest, and reports the litter of a queue. */
#include "lines_world.h"

/* A job with a number below its instance counts as restored, so most numbers here are large. */
#define BATCH_NAME(b) "batch-0000000000000000000" #b
#define JOB_NAME(b, n) BATCH_NAME(b) "/job-0000000000000000" #n
#define BATCH(b) QUEUE "/" BATCH_NAME(b)
#define JOB(b, n) QUEUE "/" JOB_NAME(b, n)

static void put(struct world *w, const char *path, const char *contents)
{
	make_node(w, path, contents);
	pass_ms(w, 0);
	pass_ms(w, 1);
}

static int64_t next_job(struct world *w)
{
	return offered(join(w, QUEUE));
}

static void jobs_are_offered_in_order_and_once(void **state)
{
	struct world *w = *state;
	const struct waiter *waiter;
	struct session_id worker;

	put(w, JOB(1, 1001), "");
	put(w, JOB(1, 1002), "");
	put(w, BATCH(2), NULL);
	put(w, JOB(2, 1004), "");
	worker = hold(w, JOB(1, 1002));
	assert_int_equal(next_job(w), 1001);
	waiter = join(w, QUEUE);
	assert_int_equal(offered(waiter), 1004);
	assert_int_equal(waiter->offer.batch, 2);
	waiter = join(w, QUEUE);
	assert_int_equal(offered(waiter), HELD);
	leave(w, worker);
	assert_int_equal(offered(waiter), 1002);
	/* This job arrives late, in a batch that the scan has passed. */
	put(w, JOB(2, 1006), "");
	put(w, JOB(1, 1005), "");
	assert_int_equal(next_job(w), 1005);
	assert_int_equal(next_job(w), 1006);
}

static void a_job_waits_for_its_backoff(void **state)
{
	struct world *w = *state;
	const struct waiter *waiter;

	put(w, QUEUE "/retries", "0 100");
	put(w, JOB(1, 1001), "");
	put(w, JOB(1, 1001) ".failed-2", "");
	waiter = join(w, QUEUE);
	assert_int_equal(offered(try_once(w, QUEUE)), 0);
	pass_ms(w, 96);
	assert_int_equal(offered(waiter), HELD);
	assert_true(master_next_tick(w->master, &w->at) <= w->at.now_ns + MS);
	pass_ms(w, 1);
	assert_int_equal(offered(waiter), 1001);
	assert_int_equal(waiter->offer.failed_try, 2);
}

static void a_deferred_job_is_ordered_by_its_due_time(void **state)
{
	struct world *w = *state;

	put(w, QUEUE "/retries", "0 100");
	put(w, JOB(1, 1001), "");
	put(w, JOB(1, 1001) ".failed-1", "");
	put(w, JOB(1, 1002), "");
	pass_ms(w, 100);
	put(w, JOB(1, 1003), "");
	assert_int_equal(next_job(w), 1002);
	assert_int_equal(next_job(w), 1001);
	assert_int_equal(next_job(w), 1003);
}

static void only_a_second_return_costs_a_job_its_place(void **state)
{
	struct world *w = *state;
	const struct waiter *waiter;

	put(w, JOB(1, 1001), "");
	put(w, JOB(1, 1002), "");
	put(w, JOB(1, 1003), "");
	put(w, JOB(1, 1001) ".tries", "0 2");
	put(w, JOB(1, 1002) ".tries", "0 1");
	waiter = join(w, QUEUE);
	assert_int_equal(offered(waiter), 1002);
	assert_true(waiter->offer.has_tries);
	assert_int_equal(next_job(w), 1003);
	assert_int_equal(next_job(w), 1001);
}

static void a_restored_job_goes_behind_the_others(void **state)
{
	struct world *w = *state;

	put(w, JOB(1, 1001), "");
	put(w, JOB(1, 0001), "");
	put(w, JOB(1, 1002), "");
	assert_int_equal(next_job(w), 1001);
	assert_int_equal(next_job(w), 1);
	assert_int_equal(next_job(w), 1002);
}

static void a_changed_policy_applies_at_once(void **state)
{
	struct world *w = *state;
	const struct waiter *waiter;

	put(w, QUEUE "/retries", "0 60000");
	put(w, JOB(1, 1001), "");
	put(w, JOB(1, 1001) ".failed-1", "");
	waiter = join(w, QUEUE);
	assert_int_equal(offered(waiter), HELD);
	put(w, QUEUE "/retries", "0 0");
	assert_int_equal(offered(waiter), 1001);
	/* The new index does not offer a job whose offer is still open. */
	put(w, QUEUE "/retries", "0 1");
	assert_int_equal(next_job(w), HELD);
}

static void litter_is_reported_once(void **state)
{
	struct world *w = *state;

	put(w, BATCH(2), NULL);
	put(w, BATCH(3), NULL);
	put(w, JOB(2, 1001) ".tries", "1");
	assert_string_equal(try_once(w, QUEUE)->litter,
			    JOB_NAME(2, 1001) ".tries " BATCH_NAME(1) " ");
	assert_string_equal(try_once(w, QUEUE)->litter, "");
	remove_node(w, BATCH(1));
	remove_node(w, JOB(2, 1001) ".tries");
	assert_string_equal(try_once(w, QUEUE)->litter, BATCH_NAME(2) " ");
}

static void a_batch_with_its_own_acl_is_not_shown(void **state)
{
	struct world *w = *state;

	put(w, JOB(1, 1001), "");
	make_node(w, "/ls/local/acl/few", ADMINISTRATOR);
	set_acl(w, BATCH(1), "few", "few", "");
	assert_int_equal(join(w, QUEUE)->error, ERROR_PERMISSION_DENIED);
	set_acl(w, BATCH(1), "", "", "");
	assert_int_equal(next_job(w), 1001);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		LINES_TEST(jobs_are_offered_in_order_and_once),
		LINES_TEST(a_job_waits_for_its_backoff),
		LINES_TEST(a_deferred_job_is_ordered_by_its_due_time),
		LINES_TEST(only_a_second_return_costs_a_job_its_place),
		LINES_TEST(a_restored_job_goes_behind_the_others),
		LINES_TEST(a_changed_policy_applies_at_once),
		LINES_TEST(litter_is_reported_once),
		LINES_TEST(a_batch_with_its_own_acl_is_not_shown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
