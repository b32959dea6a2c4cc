#include "master/referrals.h"

/* Time for which a replica reports a referral: two rounds of gossip. */
#define REPORTED_NS (1 * NS_PER_S)
/* Time for which referrals must fail. It is well above REPORTED_NS, so one is never enough. */
#define FAILING_NS (3 * NS_PER_S)
/* Round trips of a client's connection with TLS, and of the report. */
#define ARRIVAL_ROUND_TRIPS 4
/* Longest pause between two referrals of a series. Clients back off for several seconds. */
#define PAUSE_MAX_NS (15 * NS_PER_S)
/* This is longer than the period of an hourly job. */
#define MOVES_KEPT_NS (7200 * NS_PER_S)
/* Allowance for the delay of gossip and for clock drift, so that echoes do not prolong a count. */
#define GOSSIP_DELAY_NS (10 * NS_PER_S)
/* With this count a master stays for more than a year. */
#define MOVES_MAX 12u
/* A handover after which no session came counts for this many more. */
#define USELESS_MOVE_PENALTY 2u

static uint32_t moves_of(const struct referrals *r, int64_t now_ns)
{
	return now_ns < r->moves_until_ns ? r->moves : 0;
}

struct referral_news referrals_tell(const struct referrals *r, int64_t now_ns)
{
	const uint32_t moves = moves_of(r, now_ns);

	return (struct referral_news){
		.referred = r->made_ns != 0 && now_ns - r->made_ns<REPORTED_NS, .moves = moves,
								   .moves_left_ns = moves> 0
				    ? r->moves_until_ns - now_ns
				    : 0,
	};
}

/* Raises the count and its lifetime to at least these values. */
static void moves_raise(struct referrals *r, int64_t now_ns, uint32_t moves, int64_t left_ns)
{
	r->moves = moves_of(r, now_ns);
	if (r->moves < moves)
		r->moves = moves < MOVES_MAX ? moves : MOVES_MAX;
	if (r->moves_until_ns < now_ns + left_ns)
		r->moves_until_ns = now_ns + left_ns;
}

void referrals_merge(struct referrals *r, int64_t now_ns, const struct referral_news *news)
{
	const int64_t left_ns = time_earlier(news->moves_left_ns, MOVES_KEPT_NS);

	if (left_ns > GOSSIP_DELAY_NS)
		moves_raise(r, now_ns, news->moves, left_ns - GOSSIP_DELAY_NS);
}

bool referrals_fail(struct referrals *r, int64_t now_ns, int64_t round_trip_ns)
{
	/* The report may be about a client that has already arrived. */
	if (now_ns - r->arrived_ns <= REPORTED_NS + round_trip_ns)
		return false;
	if (r->first_ns <= r->arrived_ns || now_ns - r->latest_ns > PAUSE_MAX_NS)
		r->first_ns = now_ns;
	r->latest_ns = now_ns;
	if (now_ns - r->first_ns < FAILING_NS + ARRIVAL_ROUND_TRIPS * round_trip_ns)
		return false;
	moves_raise(r, now_ns, 0, MOVES_KEPT_NS);
	return true;
}

int64_t referrals_stay_ns(const struct referrals *r, int64_t now_ns, bool had_sessions)
{
	const uint32_t moves = moves_of(r, now_ns);

	if (moves == 0)
		return NEW_MASTER_STAYS_NS;
	return NEW_MASTER_STAYS_NS << 2 * (moves - 1 + (had_sessions ? 0 : USELESS_MOVE_PENALTY));
}

void referrals_moved(struct referrals *r, int64_t now_ns)
{
	moves_raise(r, now_ns, moves_of(r, now_ns) + 1, MOVES_KEPT_NS);
}
