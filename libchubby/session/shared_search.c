#include "session/shared_search.h"

#include "session/search.h"

#include <stdio.h>
#include <string.h>

/* A master that has answered within this time is probably still there. */
#define FRESH_NS (1 * NS_PER_S)
#define CHECK_MIN_NS (20 * NS_PER_MS)
/* A session with a caller checks this many times as often. */
#define CALLER_CHECKS 8
/* The members wake up in this many groups during one pause, and each group sends one message. */
#define GROUPS 8

static void search_release(struct session *s)
{
	if (s->shared != NULL && s->shared->searcher == s)
		s->shared->searcher = NULL;
}

void session_share_search(struct session *s, struct shared_search *search)
{
	search_release(s);
	if (s->shared != NULL)
		s->shared->members--;
	s->shared = search;
	if (search != NULL && ++search->members == 2)
		search->phase_ns = rng_between(&s->rng, 0, NS_PER_S);
}

/* A session on a UNIX socket has another identity than the others. */
static bool is_member(const struct session *s)
{
	return s->shared != NULL && s->shared->members > 1 && crowd_is_there(s) && s->id.n != 0 &&
	       s->cell_id.known && !s->by_socket;
}

void shared_search_heard(struct session *s)
{
	struct shared_search *g = s->shared;

	search_release(s);
	if (!is_member(s))
		return;
	snprintf(g->master, sizeof(g->master), "%s", s->servers[s->link_server].address);
	memcpy(g->cell_id, s->cell_id.bytes, sizeof(g->cell_id));
	g->epoch = s->epoch;
	g->heard_ns = s->now_ns;
}

void shared_search_abandon(struct session *s)
{
	if (is_member(s))
		s->shared->abandoned_ns = s->now_ns;
}

int64_t shared_search_align(const struct session *s, int64_t at_ns)
{
	const int64_t step_ns = crowd_least_pause_ns(s) / (is_member(s) && !crowd_is_calm(s)
								   ? GROUPS * CALLER_CHECKS
								   : GROUPS);

	if (!is_member(s) || step_ns <= 0)
		return at_ns;
	return time_later(at_ns - (at_ns + s->shared->phase_ns) % step_ns, s->now_ns);
}

/* Whether a master has answered a member since this session last had reason to doubt it. */
static bool master_is_known(const struct session *s)
{
	const struct shared_search *g = s->shared;

	return g->heard_ns > s->doubted_ns && s->now_ns - g->heard_ns < FRESH_NS &&
	       g->epoch.n >= s->epoch.n &&
	       memcmp(g->cell_id, s->cell_id.bytes, sizeof(g->cell_id)) == 0;
}

/* Whether the searcher would be too slow for this session. */
static bool is_more_urgent(const struct session *s, const struct session *searcher)
{
	const int64_t left_ns = s->lease_end_ns - s->now_ns;
	const int64_t others_ns = searcher->lease_end_ns - s->now_ns;

	if (crowd_is_calm(s) != crowd_is_calm(searcher))
		return crowd_is_calm(searcher);
	return left_ns > 0 && (others_ns <= 0 || left_ns < others_ns / 2);
}

/* After a refusal, each session searches for itself, so that each can report the cause. */
static bool has_other_searcher(const struct session *s)
{
	const struct session *other = s->shared->searcher;

	return other != NULL && other != s && s->shared->abandoned_ns < s->doubted_ns &&
	       is_member(other) && session_is_searching(other) && other->refusal[0] == '\0' &&
	       !(other->closing && other->close_at_ns == TIME_NEVER) &&
	       memcmp(other->cell_id.bytes, s->cell_id.bytes, sizeof(s->cell_id.bytes)) == 0 &&
	       !is_more_urgent(s, other);
}

/* Moves all planned questions, the first of which is due at `first_ns`, to the next check. */
static void check_later(struct session *s, int64_t first_ns)
{
	const bool is_calm = crowd_is_calm(s);
	const int64_t pause_ns = time_later(crowd_least_pause_ns(s) / (is_calm ? 1 : CALLER_CHECKS),
					    CHECK_MIN_NS);

	s->return_at_ns = shared_search_align(s, s->now_ns + rng_between(&s->rng, pause_ns / 4,
									 pause_ns));
	s->rests_calmly = is_calm;
	for (uint32_t i = 0; i < s->server_count; i++) {
		if (s->servers[i].ask_at_ns != TIME_NEVER)
			s->servers[i].ask_at_ns += s->return_at_ns - first_ns;
	}
}

bool shared_search_replaces_questions(struct session *s)
{
	int64_t first_ns = TIME_NEVER;
	uint32_t master;

	if (!is_member(s))
		return false;
	for (uint32_t i = 0; i < s->server_count; i++) {
		if (s->servers[i].question == 0)
			first_ns = time_earlier(first_ns, s->servers[i].ask_at_ns);
	}
	if (s->now_ns < first_ns)
		return false;
	if (master_is_known(s) && server_learn(s, bytes_of_text(s->shared->master), &master)) {
		s->doubted_ns = s->now_ns;
		if (find_is_linked(s, master))
			check_later(s, first_ns);
		else
			link_open(s, master);
		return true;
	}
	if (has_other_searcher(s)) {
		check_later(s, first_ns);
		return true;
	}
	s->shared->searcher = s;
	return false;
}
