/*
 * session: in a large cell, the sessions that share their connections share one search.
 */
#include "session_fixture.h"

#include "session/search.h"
#include "session/shared_search.h"

#define WITHIN (10 * NS_PER_S)

struct pair {
	struct shared_search search;
	struct client first, second;
};

static struct reply renewal(uint64_t epoch, int64_t within_ns)
{
	return (struct reply){.kind = MESSAGE_KEEP_ALIVE,
			      .epoch = {epoch},
			      .keep_alive = {.left_ns = LEASE, .return_within_ns = within_ns}};
}

static void join_and_lose(struct pair *p, struct client *c, int64_t within_ns)
{
	const struct reply r = renewal(3, within_ns);
	struct connected l;

	begin(c);
	l = client_connect(c);
	c->s->cell_id.known = true;
	session_share_search(c->s, &p->search);
	message(c, l.link, l.keepalive, &r);
	session_link_lost(c->s, c->now, l.link, NULL);
	look(c);
}

/* Returns whether the session takes such an action within `within_ns`. */
static bool acts(struct client *c, enum session_action_kind kind, int64_t within_ns)
{
	const int64_t end_ns = c->now + within_ns;

	while (count_of(c, kind) == 0 && session_next_tick(c->s) <= end_ns)
		at(c, time_later(session_next_tick(c->s) - c->now, 0));
	return count_of(c, kind) > 0;
}

/* Afterwards, the first session has a question pending, and the second has waited for it. */
static void pair_begin(struct pair *p)
{
	memset(p, 0, sizeof(*p));
	join_and_lose(p, &p->first, WITHIN);
	join_and_lose(p, &p->second, WITHIN);
	assert_true(acts(&p->first, SESSION_ASK, LEASE / 2));
	assert_false(acts(&p->second, SESSION_ASK, LEASE / 3 * 2));
	p->first.now = p->second.now;
}

static void pair_end(struct pair *p)
{
	end(&p->first);
	end(&p->second);
	assert_int_equal(p->search.members, 0);
	assert_null(p->search.searcher);
}

static void first_finds_master(struct pair *p)
{
	const struct reply r = renewal(4, WITHIN);
	const struct session_action *attach;

	answer_question(&p->first, find(&p->first, SESSION_ASK)->question, "b:2", 4);
	attach = sent(&p->first, MESSAGE_KEEP_ALIVE);
	p->first.now += 500 * MS;
	message(&p->first, attach->link, attach->call_id, &r);
}

static void links_without_a_question(void **state)
{
	struct pair p;

	pair_begin(&p);
	first_finds_master(&p);
	assert_true(acts(&p.second, SESSION_CONNECT, LEASE / 10));
	assert_int_equal(count_of(&p.second, SESSION_ASK), 0);
	assert_string_equal(session_server(p.second.s, find(&p.second, SESSION_CONNECT)->server),
			    "b:2");
	/* The other session's renewal does not extend this one's lease. */
	assert_true(session_lease_end(p.second.s) < session_lease_end(p.first.s));
	pair_end(&p);
}

/* Otherwise the sessions of a process that was paused would learn of their expiry one by one. */
static void links_although_the_searcher_has_expired(void **state)
{
	const struct session_action *attach;
	struct pair p;

	pair_begin(&p);
	answer_question(&p.first, find(&p.first, SESSION_ASK)->question, "b:2", 4);
	attach = sent(&p.first, MESSAGE_KEEP_ALIVE);
	p.first.now += 500 * MS;
	refuse(&p.first, attach->link, attach->call_id, MESSAGE_KEEP_ALIVE, ERROR_SESSION_EXPIRED);
	assert_true(acts(&p.second, SESSION_CONNECT, LEASE / 10));
	pair_end(&p);
}

static void searches_alone_if_the_cell_is_gone(void **state)
{
	struct pair p;

	pair_begin(&p);
	shared_search_abandon(p.first.s);
	assert_true(acts(&p.second, SESSION_ASK, LEASE / 10));
	pair_end(&p);
}

static void ignores_another_cell(void **state)
{
	struct pair p;

	pair_begin(&p);
	first_finds_master(&p);
	p.second.s->cell_id.bytes[0] ^= 1;
	assert_true(acts(&p.second, SESSION_ASK, LEASE / 10));
	assert_int_equal(count_of(&p.second, SESSION_CONNECT), 0);
	pair_end(&p);
}

static void takes_over_from_a_closed_session(void **state)
{
	struct pair p;

	pair_begin(&p);
	session_abandon(p.first.s, p.first.now);
	assert_true(acts(&p.second, SESSION_ASK, LEASE / 10));
	pair_end(&p);
}

static void a_caller_takes_over_at_once(void **state)
{
	struct pair p;

	pair_begin(&p);
	call(&p.second, MESSAGE_SET_CONTENTS, TIME_NEVER, &p);
	assert_true(acts(&p.second, SESSION_ASK, MS));
	pair_end(&p);
}

static void a_shorter_lease_takes_over(void **state)
{
	struct pair p;

	pair_begin(&p);
	p.first.s->lease_end_ns += 4 * LEASE;
	assert_true(acts(&p.second, SESSION_ASK, LEASE / 10));
	pair_end(&p);
}

static void a_small_cell_shares_nothing(void **state)
{
	struct pair p = {0};

	join_and_lose(&p, &p.first, 0);
	join_and_lose(&p, &p.second, 0);
	assert_int_equal(count_of(&p.first, SESSION_ASK), 2);
	assert_int_equal(count_of(&p.second, SESSION_ASK), 2);
	pair_end(&p);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(links_without_a_question),
		cmocka_unit_test(links_although_the_searcher_has_expired),
		cmocka_unit_test(searches_alone_if_the_cell_is_gone),
		cmocka_unit_test(ignores_another_cell),
		cmocka_unit_test(takes_over_from_a_closed_session),
		cmocka_unit_test(a_caller_takes_over_at_once),
		cmocka_unit_test(a_shorter_lease_takes_over),
		cmocka_unit_test(a_small_cell_shares_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
