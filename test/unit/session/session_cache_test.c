/* Tests what the session core tells its driver about copies, and in which order. */
#include "session_fixture.h"

#define TERM (2 * NS_PER_S)

static uint64_t read_for_copy(struct client *c, void *context)
{
	struct request r = {.kind = MESSAGE_READ, .cache = true};
	struct session_request q = {.request = &r, .deadline_ns = TIME_NEVER, .context = context};
	uint64_t id;

	r.read.path = bytes_of_text("/ls/local/a");
	id = session_call(c->s, c->now, &q);
	look(c);
	return id;
}

static void answer_cachable(struct client *c, struct connected *l, uint64_t id)
{
	const struct reply r = {.kind = MESSAGE_READ, .cachable = true};

	message(c, l->link, id, &r);
	if (sent(c, MESSAGE_KEEP_ALIVE) != NULL)
		l->keepalive = sent(c, MESSAGE_KEEP_ALIVE)->call_id;
}

/* Answers the KeepAlive with a cache lease, and with the invalidation of that number, if any. */
static void answer_lease(struct client *c, struct connected *l, int64_t held_ns, uint64_t number,
			 uint64_t epoch)
{
	struct wire_invalidation v = {.number = number, .path = bytes_of_text("/ls/local/a")};
	struct reply r = {.kind = MESSAGE_KEEP_ALIVE, .epoch = {epoch}};

	r.keep_alive.held_ns = held_ns;
	r.keep_alive.left_ns = LEASE;
	r.keep_alive.cache_ns = TERM;
	r.keep_alive.invalidation_count = number != 0;
	r.keep_alive.invalidations = &v;
	message(c, l->link, l->keepalive, &r);
	l->keepalive = sent(c, MESSAGE_KEEP_ALIVE)->call_id;
}

static struct connected warm(struct client *c)
{
	struct connected l;
	int context;

	begin(c);
	l = client_connect(c);
	answer_cachable(c, &l, read_for_copy(c, &context));
	assert_true(done(c, &context)->reply.cachable);
	assert_true(sent(c, MESSAGE_KEEP_ALIVE)->request.keep_alive.reads_cache);
	answer_lease(c, &l, 0, 0, 3);
	return l;
}

static void the_lease_counts_from_the_question(void **state)
{
	struct client c;
	struct connected l = warm(&c);
	int64_t sent_ns = c.now;

	at(&c, 1500 * MS);
	answer_lease(&c, &l, 1000 * MS, 0, 3);
	assert_in_range(find(&c, SESSION_CACHE_LEASE)->until_ns, sent_ns + 2900 * MS,
			sent_ns + 3000 * MS - 1);
	end(&c);
}

static void copies_go_before_the_lease_and_the_acknowledgement(void **state)
{
	struct client c;
	struct connected l = warm(&c);
	const struct request *ack;

	at(&c, 100 * MS);
	answer_lease(&c, &l, 100 * MS, 7, 3);
	assert_int_equal(c.got[0].kind, SESSION_CACHE_DROP);
	assert_int_equal(c.got[1].kind, SESSION_CACHE_LEASE);
	ack = &sent(&c, MESSAGE_KEEP_ALIVE)->request;
	assert_int_equal(ack->keep_alive.acked_invalidation_count, 1);
	assert_int_equal(ack->keep_alive.acked_invalidations[0], 7);
	answer_lease(&c, &l, 0, 7, 3);
	assert_null(find(&c, SESSION_CACHE_DROP));
	end(&c);
}

/* The mistake that caches are known for. */
static void an_answer_that_an_invalidation_overtook_is_not_kept(void **state)
{
	struct client c;
	struct connected l = warm(&c);
	int context;
	uint64_t id = read_for_copy(&c, &context);

	answer_lease(&c, &l, 0, 1, 3);
	answer_cachable(&c, &l, id);
	assert_false(done(&c, &context)->reply.cachable);
	end(&c);
}

static void a_new_epoch_is_named_after_the_cache_is_given_up(void **state)
{
	struct client c;
	struct connected l = warm(&c);

	answer_lease(&c, &l, 0, 9, 3);
	l = fail_over(&c, l, "d:4", 4);
	assert_int_equal(sent(&c, MESSAGE_KEEP_ALIVE)->request.epoch.n, 3);
	kept_alive(&c, &l, 0, LEASE, 4);
	assert_true(c.got[0].kind == SESSION_CACHE_LEASE && c.got[0].until_ns == 0);
	assert_true(c.got[1].kind == SESSION_CACHE_DROP && c.got[1].path.size == 0);
	assert_int_equal(sent(&c, MESSAGE_KEEP_ALIVE)->request.epoch.n, 4);
	assert_int_equal(sent(&c, MESSAGE_KEEP_ALIVE)->request.keep_alive.acked_invalidation_count,
			 0);
	end(&c);
}

static void a_new_stream_keeps_the_copies(void **state)
{
	struct client c;
	struct connected l = warm(&c);

	l = fail_over(&c, l, "d:4", 3);
	kept_alive(&c, &l, 0, LEASE, 3);
	assert_null(find(&c, SESSION_CACHE_DROP));
	end(&c);
}

static void leases_are_asked_for_only_while_the_cache_is_read(void **state)
{
	struct client c;
	struct connected l = warm(&c);

	at(&c, SESSION_CACHE_WANTED_NS);
	session_cache_used(c.s, c.now, 5, 1);
	answer_lease(&c, &l, 0, 0, 3);
	assert_true(sent(&c, MESSAGE_KEEP_ALIVE)->request.keep_alive.reads_cache);
	assert_int_equal(sent(&c, MESSAGE_KEEP_ALIVE)->request.keep_alive.cache_hits, 5);
	at(&c, SESSION_CACHE_WANTED_NS);
	answer_lease(&c, &l, 0, 0, 3);
	assert_false(sent(&c, MESSAGE_KEEP_ALIVE)->request.keep_alive.reads_cache);
	end(&c);
}

static void the_cache_is_closed_before_the_session(void **state)
{
	struct client c;

	(void)warm(&c);
	session_close(c.s, c.now, c.now + NS_PER_S);
	look(&c);
	assert_true(c.got[0].kind == SESSION_CACHE_LEASE && c.got[0].until_ns == 0);
	assert_non_null(sent(&c, MESSAGE_END_SESSION));
	end(&c);
}

static void the_cache_is_closed_before_the_master_hears_of_its_end(void **state)
{
	struct client c;
	struct connected l = warm(&c);
	int context;

	assert_true(session_cache_is_out(c.s));
	session_cache_end(c.s, c.now);
	look(&c);
	assert_int_equal(find(&c, SESSION_CACHE_LEASE)->until_ns, 0);
	assert_true(find(&c, SESSION_CACHE_DROP) < sent(&c, MESSAGE_KEEP_ALIVE));
	assert_true(sent(&c, MESSAGE_KEEP_ALIVE)->request.keep_alive.cache_ended);
	l.keepalive = sent(&c, MESSAGE_KEEP_ALIVE)->call_id;
	assert_true(session_cache_is_out(c.s));
	/* An older master knows nothing of the end. */
	answer_lease(&c, &l, 0, 0, 3);
	assert_null(find(&c, SESSION_CACHE_LEASE));
	assert_false(session_cache_is_out(c.s));
	answer_cachable(&c, &l, read_for_copy(&c, &context));
	assert_false(done(&c, &context)->reply.cachable);
	end(&c);
}

static void the_end_of_the_cache_waits_for_no_new_link(void **state)
{
	struct client c;
	struct connected l = warm(&c);

	session_link_lost(c.s, c.now, l.link, NULL);
	session_cache_end(c.s, c.now);
	assert_false(session_cache_is_out(c.s));
	end(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_lease_counts_from_the_question),
		cmocka_unit_test(copies_go_before_the_lease_and_the_acknowledgement),
		cmocka_unit_test(an_answer_that_an_invalidation_overtook_is_not_kept),
		cmocka_unit_test(a_new_epoch_is_named_after_the_cache_is_given_up),
		cmocka_unit_test(a_new_stream_keeps_the_copies),
		cmocka_unit_test(leases_are_asked_for_only_while_the_cache_is_read),
		cmocka_unit_test(the_cache_is_closed_before_the_session),
		cmocka_unit_test(the_cache_is_closed_before_the_master_hears_of_its_end),
		cmocka_unit_test(the_end_of_the_cache_waits_for_no_new_link),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
