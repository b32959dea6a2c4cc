/*
 * What a session may have in the cell without knowing it: it is looked for on the next link, and
 * what belongs to another call of the same handle is left alone.
 */
#include "session_fixture.h"

#define HANDLE 9u

static struct connected back(struct client *c, struct connected l)
{
	l = fail_over(c, l, "d:4", 4);
	kept_alive(c, &l, 0, LEASE, 4);
	return l;
}

static struct wire_grant grant_at(uint64_t revision)
{
	struct wire_grant g = a_grant();

	g.revision = revision;
	return g;
}

/* An acquire of the handle that is granted at once. */
static void holds(struct client *c, struct connected l, uint64_t revision)
{
	struct reply granted = {.kind = MESSAGE_ACQUIRE};
	int acquire;

	granted.acquire.grant = grant_at(revision);
	call(c, MESSAGE_ACQUIRE, TIME_NEVER, &acquire);
	message(c, l.link, sent(c, MESSAGE_ACQUIRE)->call_id, &granted);
	assert_int_equal(done(c, &acquire)->reply.error, ERROR_OK);
}

/* A multi that acquires by the handle, and is cancelled. */
static void multi_cancelled(struct client *c)
{
	const uint32_t handle = HANDLE;
	const struct wire_multi_op op = {
		.kind = WIRE_MULTI_ACQUIRE,
		.handle = {(const uint8_t *)&handle, sizeof(handle)},
	};
	int multi;
	uint64_t id = call_multi(c, &op, 1, &multi);

	assert_non_null(sent(c, MESSAGE_MULTI));
	session_cancel(c->s, c->now, id);
	look(c);
	assert_int_equal(done(c, &multi)->reply.error, ERROR_CANCELLED);
}

/* Its answer is lost, and it may have got the lock: the cell is asked what the handle holds. What a
 * caller knew before is not by the multi, nor what another call is told meanwhile. */
static void lock_of_a_lost_multi(void **state)
{
	static const struct {
		uint64_t before, meanwhile, found;
		bool given_back;
	} rows[] = {{0, 0, 7, true}, {7, 0, 7, false}, {7, 0, 8, true}, {0, 7, 7, false}};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct reply found = {.kind = MESSAGE_CANCEL}, granted = {.kind = MESSAGE_ACQUIRE};
		uint64_t seek, acquire = 0;
		struct client c;
		struct connected l;
		int a;

		begin(&c);
		l = client_connect(&c);
		opened(&c, l.link);
		if (rows[i].before != 0)
			holds(&c, l, rows[i].before);
		if (rows[i].meanwhile != 0) /* it is under way too, and comes first */
			call(&c, MESSAGE_ACQUIRE, TIME_NEVER, &a);
		multi_cancelled(&c);
		l = back(&c, l);
		assert_null(sent(&c, MESSAGE_MULTI));
		seek = sent(&c, MESSAGE_CANCEL)->call_id;
		if (rows[i].meanwhile != 0) {
			acquire = sent(&c, MESSAGE_ACQUIRE)->call_id;
			granted.acquire.grant = grant_at(rows[i].meanwhile);
			message(&c, l.link, acquire, &granted);
			assert_int_equal(done(&c, &a)->reply.error, ERROR_OK);
		}
		found.wait.grant = grant_at(rows[i].found);
		message(&c, l.link, seek, &found);
		assert_true((sent(&c, MESSAGE_RELEASE) != NULL) == rows[i].given_back);
		if (rows[i].given_back)
			assert_true(bytes_equal(sent(&c, MESSAGE_RELEASE)->request.guard_sequencer,
						a_grant().sequencer));
		end(&c);
	}
}

/* An acquire waits, and its grant was not heard of. Then the handle releases the lock, which ends
 * the wait: what it holds later is not by this acquire, whoever asks for it. */
static void release_ends_a_wait(void **state)
{
	struct reply ticket = {.kind = MESSAGE_ACQUIRE}, late = {.kind = MESSAGE_CANCEL};
	struct client c;
	struct connected l;
	int acquire, release;

	(void)state;
	ticket.acquire.ticket = 5;
	late.wait.grant = grant_at(8);
	for (int cancelled = 0; cancelled <= 1; cancelled++) {
		uint64_t release_id, cancel_id = 0;

		begin(&c);
		l = client_connect(&c);
		opened(&c, l.link);
		call(&c, MESSAGE_ACQUIRE, cancelled ? c.now + 100 * MS : TIME_NEVER, &acquire);
		message(&c, l.link, sent(&c, MESSAGE_ACQUIRE)->call_id, &ticket);
		call(&c, MESSAGE_RELEASE, TIME_NEVER, &release);
		release_id = sent(&c, MESSAGE_RELEASE)->call_id;
		if (cancelled) {
			at(&c, 100 * MS);
			cancel_id = sent(&c, MESSAGE_CANCEL)->call_id;
		}
		refuse(&c, l.link, release_id, MESSAGE_RELEASE, ERROR_OK);
		assert_int_equal(done(&c, &release)->reply.error, ERROR_OK);
		assert_int_equal(done(&c, &acquire)->reply.acquire.grant.fencing_token, 0);
		if (cancelled) {
			message(&c, l.link, cancel_id, &late);
			assert_null(sent(&c, MESSAGE_RELEASE));
		}
		end(&c);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(lock_of_a_lost_multi),
		cmocka_unit_test(release_ends_a_wait),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
