/*
 * A model of the master's lease when its length changes (daemon/paxos/lease.c).
 *
 * One follower completes the master's quorum. The master asks for the shortest lease, one time
 * unit, and optionally for a longer one, and changes that wish at will. The follower runs either
 * the current release or release 0.5, which ignores the wish. Its disk finishes writes at arbitrary
 * times. It may restart at any moment, as either release, and may lose a write that it had
 * reported as durable. Messages are delayed and lost.
 *
 * Properties
 *   - While the master counts on its lease, the follower is bound to it.
 *   - Once the shortest lease is stored, the follower answers without waiting for its disk.
 *
 * Setting an option to 0 leaves out one part of the rule:
 *   stored   a longer lease is granted only when the stored restart wait covers it
 *   expired  the restart wait is lowered only after the longer grants have expired
 *   inherits that includes the grants from before the last restart
 *   forgets  a pending lower restart wait limits new grants at once
 *   echoes   the master counts the length that the answer states, not the one that it asked for
 *   renews   the follower keeps granting the shorter lease while the longer one is being stored
 *   vetted   after a restart, the follower also waits for as long as the master's restart wait
 */
#include "search.h"

#include <stdbool.h>
#include <stdint.h>

#define SHORTEST 1
#define LONGEST 4

static int stored = 1, expired = 1, inherits = 1, forgets = 1, echoes = 1, renews = 1, vetted = 1;

static const struct search_option options[] = {
	{"stored", &stored, 1},   {"expired", &expired, 1}, {"inherits", &inherits, 1},
	{"forgets", &forgets, 1}, {"echoes", &echoes, 1},   {"renews", &renews, 1},
	{"vetted", &vetted, 1},   {NULL, NULL, 0},
};

/* All times are remaining times. */
struct state {
	/* The master: its wish, its lease, its grant to itself, and its own restart wait. */
	int8_t wanted, leased, own_grant, own_wait;
	/* The one message under way. `length` is 0 if there is none. */
	int8_t length, age, is_answer;
	/* The follower. */
	int8_t is_old, grant, restart_bar;
	int8_t has_lost;        /* a write, and may still be bound by what that write covered */
	int8_t wait, grantable; /* the restart wait in memory, and what it may grant */
	int8_t writing, on_disk, on_disk_before;
};

static int8_t larger(int a, int b)
{
	return (int8_t)(a > b ? a : b);
}

static int8_t smaller(int a, int b)
{
	return (int8_t)(a < b ? a : b);
}

static void visit(const struct state *s, const char *step)
{
	search_visit(s, "%s: leased %d, grant %d, bar %d, stored %d", step, s->leased, s->grant,
		     s->restart_bar, s->on_disk);
	if (s->leased > larger(s->grant, s->restart_bar))
		search_violation("the master counts on a follower that is free");
}

static void pass_time(struct state s)
{
	s.leased = larger(s.leased - 1, 0);
	s.own_grant = larger(s.own_grant - 1, 0);
	s.grant = larger(s.grant - 1, 0);
	s.restart_bar = larger(s.restart_bar - 1, 0);
	s.has_lost = s.has_lost && s.restart_bar > 0;
	if (s.length != 0)
		s.age = smaller(s.age + 1, LONGEST);
	visit(&s, "time passes");
}

static void master_sends(struct state s)
{
	if (s.wanted > s.own_wait || s.own_grant <= s.wanted)
		s.own_wait = s.wanted;
	s.own_grant = larger(s.own_grant, s.wanted);
	s.length = s.wanted;
	s.age = 0;
	s.is_answer = false;
	visit(&s, "the master sends a heartbeat");
}

static void follow_wish(struct state *s, int wanted)
{
	const int8_t bound = larger(s->grant, inherits ? s->restart_bar : 0);

	if (wanted > s->wait || (wanted < s->wait && (bound <= wanted || !expired)))
		s->wait = (int8_t)wanted;
	if (forgets)
		s->grantable = smaller(s->grantable, s->wait);
}

static void follower_answers(struct state s)
{
	int granted = SHORTEST;

	if (!s.is_old) {
		follow_wish(&s, s.length);
		granted = stored ? smaller(s.length, s.grantable) : s.length;
	}
	if (!renews && granted < s.length && !s.is_old) {
		s.is_answer = 2;
		search_visit(&s, "the follower waits for its disk");
		search_violation("a renewal waits for a disk");
		return;
	}
	s.grant = larger(s.grant, granted);
	if (echoes)
		s.length = (int8_t)granted;
	s.is_answer = true;
	visit(&s, "the follower answers");
}

static void master_counts(struct state s)
{
	s.leased = larger(s.leased, s.length - s.age);
	s.length = s.age = s.is_answer = 0;
	visit(&s, "the master counts the answer");
}

static void disk_works(struct state s)
{
	if (s.writing != 0) {
		s.on_disk_before = s.on_disk;
		s.on_disk = s.writing;
		s.writing = 0;
	} else {
		s.writing = s.wait;
	}
	if (s.writing == 0 && s.on_disk == s.wait)
		s.grantable = s.wait;
	visit(&s, "the disk begins or finishes a write");
}

/* The master is often unreachable when its lease matters, so only a lost write relies on it. */
static void follower_restarts(struct state s, bool as_old, bool loses_write)
{
	if (loses_write)
		s.on_disk = s.on_disk_before;
	s.on_disk_before = s.on_disk;
	s.is_old = (int8_t)as_old;
	s.wait = s.grantable = s.restart_bar = s.on_disk;
	s.grant = s.writing = 0;
	s.has_lost = s.has_lost || loses_write;
	if (s.has_lost && vetted)
		s.restart_bar = larger(s.restart_bar, s.own_wait);
	visit(&s, loses_write ? "the follower loses a write" : "the follower restarts");
}

static void begin(void)
{
	const struct state s = {.wanted = SHORTEST,
				.own_wait = SHORTEST,
				.wait = SHORTEST,
				.grantable = SHORTEST,
				.on_disk = SHORTEST,
				.on_disk_before = SHORTEST};

	visit(&s, "the shortest lease is stored");
}

static void expand(const void *state)
{
	const struct state *now = state;
	struct state s = *now;

	if (now->wanted == 0) {
		begin();
		return;
	}
	pass_time(s);
	master_sends(s);
	disk_works(s);
	if (s.length != 0 && s.is_answer)
		master_counts(s);
	if (s.length != 0 && !s.is_answer)
		follower_answers(s);
	follower_restarts(s, false, false);
	follower_restarts(s, false, true);
	/* Release 0.5 does not ask its peers, so it must not inherit a lost write. */
	if (!s.has_lost)
		follower_restarts(s, true, false);
	for (s.wanted = SHORTEST; s.wanted <= LONGEST; s.wanted = (int8_t)(2 * s.wanted))
		visit(&s, "the master chooses a length");
}

static void normalize(void *state)
{
	(void)state;
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
