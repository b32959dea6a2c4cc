/*
 * An explicit-state model of `chubby cell init`, which makes a cell of blank replicas
 * (libchubby/admin/cell_init.h and daemon/blank/blank.h have the rule).
 *
 * Two administrators run the command, which may be interrupted and repeated at any time. Each
 * request that was sent may arrive at any later time, and more than once. A late answer equals a
 * slow command. Replicas crash between their durable steps, and lose their disk or their store.
 *
 * Safety: an incarnation is reserved for at most one plan; a store is created only for a plan whose
 * incarnations were all reserved, and never for a member that has run before; a command that finds
 * a member draws no plan. Progress, while nothing is lost: from every state, one more run of each
 * command finishes a cell; and with equal lists no command refuses.
 *
 * With restore=1, each plan has its own backup, which any replica of the plan may receive at any
 * time. A store is then created only from the backup of its plan.
 *
 * usage: init [NAME=NUMBER...], names as in the table `options`. Exit status 1: a violation.
 * The administrators are interchangeable, so their numbers may swap within a trace.
 */
#include "search.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

enum { REPLICAS_MAX = 4, PLANS_MAX = 4, ADMINS = 2 };

static int replicas = 3, size = 3; /* the two lists are any two sets of `size` replicas */
static int plans = 2, losses = 0, restore = 0;
/* The rule, and what goes wrong without one of its parts. */
static int ordered = 1; /* 0: the second administrator reserves in another order */
static int adopts = 1;  /* 0: a command always draws a plan of its own */
static int all = 1;     /* 0: MAKE follows each reservation at once */
static int member = 1;  /* 0: a command that finds a member makes a cell of the others */
static int again = 1;   /* 0: a command that finds a member and a blank replica refuses at once */
static int named = 1;   /* 0: a replica accepts a plan that names another incarnation */
static int forever = 1; /* 0: a later plan replaces a reservation */
static int durable = 1; /* 0: a crash forgets the reservation */
static int matches = 1; /* 0: MAKE needs a reservation, but not one for its plan */
static int same = 1;    /* 0: any running cell lets a reserved replica create its store */
static int creates = 1; /* 0: the file is deleted before the store is created */
static int deletes = 1; /* 0: the file stays beside the store */
static int cleans = 1;  /* 0: a start that finds both leaves the file */
static int staged = 1;  /* 0: a replica is reserved without the plan's backup */
static int keeps = 1;   /* 0: a reserved replica stages another backup */

static const struct search_option options[] = {
	{"replicas", &replicas, REPLICAS_MAX},
	{"size", &size, REPLICAS_MAX},
	{"plans", &plans, PLANS_MAX},
	{"losses", &losses, 4},
	{"ordered", &ordered, 1},
	{"adopts", &adopts, 1},
	{"all", &all, 1},
	{"member", &member, 1},
	{"again", &again, 1},
	{"named", &named, 1},
	{"forever", &forever, 1},
	{"durable", &durable, 1},
	{"matches", &matches, 1},
	{"same", &same, 1},
	{"creates", &creates, 1},
	{"deletes", &deletes, 1},
	{"cleans", &cleans, 1},
	{"restore", &restore, 1},
	{"staged", &staged, 1},
	{"keeps", &keeps, 1},
	{0},
};

/* Plans count from 1, and a cell is named by its plan; 0: none. Sets of replicas are bits. */
struct replica {
	uint8_t incarnation; /* in the file; 0: there is no file */
	uint8_t plan;        /* in the file */
	uint8_t backup;      /* the plan whose backup is staged */
	uint8_t store;
	uint8_t running;
	uint8_t restarted; /* it has started with both the file and a store */
	uint8_t promised;  /* for the check: the plan that this incarnation was reserved for */
};

struct plan {
	uint8_t incarnation[REPLICAS_MAX]; /* 0: no member */
	uint8_t reserve_sent, make_sent;
	uint8_t reserved, ran; /* for the check */
};

/* Blank: no plan. Reserved: both. A member: no incarnation. */
struct answer {
	uint8_t incarnation, plan;
};

enum phase { IDLE, ASKING, RESERVING };

struct admin {
	uint8_t list, phase, plan;
	uint8_t waiting;    /* the replicas whose answer it needs in this phase */
	uint8_t saw_member; /* in an earlier round */
	struct answer answers[REPLICAS_MAX];
};

struct state {
	struct replica r[REPLICAS_MAX];
	struct plan p[PLANS_MAX + ADMINS + 1]; /* the check of progress draws further plans */
	struct admin a[ADMINS];
	uint8_t plans, losses;
};

/* The first violation in the step that is being made. */
static const char *wrong;

static void require(bool holds, const char *otherwise)
{
	if (!holds && wrong == NULL)
		wrong = otherwise;
}

static void visit(const struct state *s, const char *what, int who, int which)
{
	if (s->plans <= plans) {
		search_visit(s, which < 0 ? "%d %s" : "%d %s %d", who, what, which);
		if (wrong != NULL)
			search_violation(wrong);
	}
	wrong = NULL;
}

static uint8_t bit(int r)
{
	return (uint8_t)(1 << r);
}

static uint8_t members(const struct plan *p)
{
	uint8_t set = 0;

	for (int r = 0; r < replicas; r++)
		set |= p->incarnation[r] != 0 ? bit(r) : 0;
	return set;
}

static void normalize(void *state)
{
	struct state *s = state;

	if (ordered && memcmp(&s->a[0], &s->a[1], sizeof(s->a[0])) > 0) {
		struct admin first = s->a[0];

		s->a[0] = s->a[1];
		s->a[1] = first;
	}
}

/* A replica answers nothing between the creation of its store and its start. */
static bool answers(const struct replica *r)
{
	return r->store == 0 || r->running;
}

static void stage(struct state *s, int i, uint8_t p)
{
	struct replica *r = &s->r[i];

	if (restore && r->store == 0 && r->incarnation == s->p[p].incarnation[i] &&
	    (r->plan == 0 || r->plan == p || !keeps))
		r->backup = p;
}

static void reserve(struct state *s, int i, uint8_t p)
{
	struct replica *r = &s->r[i];

	if (r->store != 0 || (r->plan != 0 && forever) || (restore && r->backup != p && staged) ||
	    (r->incarnation != s->p[p].incarnation[i] && named))
		return;
	require(r->promised == 0 || r->promised == p, "an incarnation is reserved for two plans");
	r->plan = r->promised = p;
	if (r->incarnation == s->p[p].incarnation[i])
		s->p[p].reserved |= bit(i);
}

static void make(struct state *s, int i, uint8_t p)
{
	struct replica *r = &s->r[i];

	if (r->store != 0 || r->plan == 0 || (r->plan != p && matches))
		return;
	require(s->p[r->plan].reserved == members(&s->p[r->plan]),
		"a store is created for a plan that was not reserved by all");
	require(!(s->p[r->plan].ran & bit(i)), "a member that has run gets an empty store");
	require(!restore || r->backup == r->plan, "a store is created without the plan's backup");
	r->store = r->plan;
}

/* The steps that follow the creation of the store. */
static void proceed(struct state *s, int i)
{
	struct replica *r = &s->r[i];

	if (r->incarnation != 0 && deletes && (cleans || !r->restarted)) {
		*r = (struct replica){.store = r->store};
		return;
	}
	r->running = true;
	s->p[r->store].ran |= bit(i);
}

static void start(struct state *s, int i)
{
	while (!answers(&s->r[i]))
		proceed(s, i);
}

/* The replica that gets the next RESERVE. */
static int next_to_reserve(const struct state *s, int who)
{
	const struct admin *a = &s->a[who];
	const uint8_t *incarnation = s->p[a->plan].incarnation;
	int next = -1;

	for (int r = 0; r < replicas; r++) {
		if ((a->waiting & bit(r)) &&
		    (next < 0 || incarnation[r] < incarnation[next] || (!ordered && who == 1)))
			next = r;
	}
	return next;
}

static void enter(struct state *s, int who, enum phase phase, uint8_t plan)
{
	struct admin *a = &s->a[who];

	*a = (struct admin){.list = a->list, .phase = (uint8_t)phase, .plan = plan};
	if (phase != IDLE)
		a->waiting = phase == ASKING ? a->list : members(&s->p[plan]);
	if (phase == RESERVING)
		s->p[plan].reserve_sent |= bit(next_to_reserve(s, who));
}

static void refuse(struct state *s, int who)
{
	require(s->losses != 0 || s->a[0].list != s->a[1].list,
		"a command refuses although nothing is wrong");
	enter(s, who, IDLE, 0);
}

static void found_member(struct state *s, int who, uint8_t cell)
{
	struct admin *a = &s->a[who];
	bool complete = true;

	for (int r = 0; r < replicas; r++) {
		if (a->answers[r].plan == cell && a->answers[r].incarnation != 0)
			s->p[cell].make_sent |= bit(r);
		complete &= !(a->list & bit(r)) || a->answers[r].plan == cell;
	}
	if (complete) {
		enter(s, who, IDLE, 0);
	} else if (again && !a->saw_member) {
		/* The other answers may be older than that of the member. */
		enter(s, who, ASKING, 0);
		a->saw_member = true;
	} else {
		refuse(s, who);
	}
}

static void decide(struct state *s, int who)
{
	const struct admin *a = &s->a[who];
	struct plan drawn = {0};
	uint8_t cell = 0, plan = 0;
	bool agree = true;

	for (int r = 0; r < replicas; r++) {
		const struct answer *answer = &a->answers[r];

		drawn.incarnation[r] = answer->incarnation;
		if (answer->plan != 0 && answer->incarnation == 0) {
			cell = answer->plan;
		} else if (answer->plan != 0 && adopts) {
			agree &= plan == 0 || plan == answer->plan;
			plan = answer->plan;
		}
	}
	if (cell != 0 && (member || plan != 0 || members(&drawn) == 0)) {
		found_member(s, who, cell);
	} else if (plan == 0) {
		require(cell == 0, "a command that has found a member draws a plan");
		s->p[++s->plans] = drawn;
		enter(s, who, RESERVING, s->plans);
	} else if (agree && memcmp(drawn.incarnation, s->p[plan].incarnation, REPLICAS_MAX) == 0) {
		enter(s, who, RESERVING, plan);
	} else {
		refuse(s, who);
	}
}

static bool waits_for(const struct state *s, int who, int r)
{
	const struct admin *a = &s->a[who];

	return answers(&s->r[r]) && (a->waiting & bit(r)) &&
	       (a->phase == ASKING || r == next_to_reserve(s, who));
}

/* The command's request reaches a replica, and the command gets the answer. */
static void hear(struct state *s, int who, int i)
{
	struct admin *a = &s->a[who];
	const struct replica *r = &s->r[i];

	a->waiting &= (uint8_t)~bit(i);
	if (a->phase == ASKING) {
		a->answers[i] = r->running ? (struct answer){0, r->store}
					   : (struct answer){r->incarnation, r->plan};
		if (a->waiting == 0)
			decide(s, who);
		return;
	}
	struct plan *p = &s->p[a->plan];

	reserve(s, i, a->plan);
	if (r->running || r->plan != a->plan) {
		enter(s, who, ASKING, 0);
	} else if (a->waiting != 0) {
		p->make_sent |= all ? 0 : bit(i);
		p->reserve_sent |= bit(next_to_reserve(s, who));
	} else {
		/* The answers to MAKE decide nothing, so the command ends here. */
		p->make_sent = members(p);
		enter(s, who, IDLE, 0);
	}
}

/* Runs the command alone and without faults. Returns whether its list is one cell afterwards. */
static bool finishes(struct state *s, int who)
{
	uint8_t list = s->a[who].list, cell, made = 0;

	for (int r = 0; r < replicas; r++)
		start(s, r);
	for (int p = 1; p <= s->plans; p++)
		s->p[p].make_sent = 0;
	enter(s, who, ASKING, 0);
	for (int step = 0; step < 6 * replicas && s->a[who].phase != IDLE; step++) {
		if (s->plans > plans + who && s->a[who].phase == ASKING)
			break;
		for (int r = 0; s->a[who].phase == RESERVING && r < replicas; r++)
			stage(s, r, s->a[who].plan);
		if (waits_for(s, who, step % replicas))
			hear(s, who, step % replicas);
	}
	for (int r = 0; r < replicas; r++) {
		if (s->p[s->r[r].plan].make_sent & bit(r))
			make(s, r, s->r[r].plan);
	}
	cell = s->r[__builtin_ctz(list)].store;
	for (int r = 0; r < replicas; r++)
		made |= cell != 0 && s->r[r].store == cell ? bit(r) : 0;
	return made == list;
}

static void check_progress(const struct state *now)
{
	struct state s = *now;

	if (s.losses != 0 || s.a[0].phase != IDLE || s.a[1].phase != IDLE)
		return;
	bool finished = finishes(&s, 0) || finishes(&s, 1);

	wrong = NULL;
	require(finished, "no repeated command finishes a cell");
	visit(now, "repeats the command", 0, -1);
}

static void admin_steps(const struct state *now, int who)
{
	struct state s = *now;
	bool idle = s.a[who].phase == IDLE;

	enter(&s, who, idle ? ASKING : IDLE, 0);
	visit(&s, idle ? "starts the command" : "is interrupted", who, -1);
	for (int r = 0; r < replicas; r++) {
		if (!waits_for(now, who, r))
			continue;
		s = *now;
		hear(&s, who, r);
		visit(&s, now->a[who].phase == ASKING ? "asks replica" : "reserves replica", who,
		      r);
	}
}

/* A running cell is at the addresses of `join`. */
static void finds_cell(const struct state *now, int i, uint8_t cell)
{
	struct state s = *now;

	if (s.r[i].store != 0)
		return;
	if (s.r[i].plan != 0)
		make(&s, i, same ? cell : s.r[i].plan);
	else if (s.p[cell].incarnation[i] != 0)
		s.r[i].store = cell; /* by readmission, which test/model/membership.md covers */
	visit(&s, "finds cell", i, cell);
}

static void replica_steps(const struct state *now, int i)
{
	struct state s;

	for (uint8_t p = 1; p <= now->plans; p++) {
		if (restore) {
			s = *now;
			stage(&s, i, p);
			visit(&s, "stages the backup of plan", i, p);
		}
		if (now->p[p].reserve_sent & bit(i)) {
			s = *now;
			reserve(&s, i, p);
			visit(&s, "gets RESERVE of plan", i, p);
		}
		if (now->p[p].make_sent & bit(i)) {
			s = *now;
			make(&s, i, p);
			visit(&s, "gets MAKE of plan", i, p);
		}
	}
	for (int other = 0; other < replicas; other++) {
		if (now->r[other].running)
			finds_cell(now, i, now->r[other].store);
	}
	if (!answers(&now->r[i])) {
		s = *now;
		proceed(&s, i);
		visit(&s, s.r[i].running ? "runs" : "deletes the file", i, -1);
	}
}

/* Only the order of incarnations matters. A new one is the lowest or the highest so far. */
static uint8_t new_incarnation(int draw, bool high)
{
	return (uint8_t)(high ? 200 + draw : 100 - draw);
}

static void replica_faults(const struct state *now, int i)
{
	struct state s = *now;
	struct replica *r = &s.r[i];

	r->running = false;
	r->restarted = !cleans && r->store != 0 && r->incarnation != 0;
	if (!durable)
		r->plan = 0;
	if (!creates && r->store != 0 && r->incarnation != 0)
		*r = (struct replica){.incarnation = new_incarnation(i, true)};
	visit(&s, "crashes", i, -1);
	if (now->losses == losses)
		return;
	for (int high = 0; high < 2; high++) {
		s = *now;
		*r = (struct replica){.incarnation = new_incarnation(++s.losses, high)};
		visit(&s, "loses its disk", i, -1);
	}
	/* Without the file, a lost store equals a lost disk. */
	if (now->r[i].store != 0 && now->r[i].incarnation != 0) {
		*r = now->r[i];
		r->store = r->running = r->restarted = 0;
		visit(&s, "loses its store", i, -1);
	}
}

static void choose_lists(const struct state *now)
{
	struct state s = *now;

	for (int r = 0; r < replicas; r++)
		s.r[r].incarnation = (uint8_t)(150 + r);
	for (s.a[0].list = 1; s.a[0].list < bit(replicas); s.a[0].list++) {
		for (s.a[1].list = s.a[0].list; s.a[1].list < bit(replicas); s.a[1].list++) {
			if (__builtin_popcount(s.a[0].list) == size &&
			    __builtin_popcount(s.a[1].list) == size)
				search_visit(&s, "the lists are %#x and %#x", s.a[0].list,
					     s.a[1].list);
		}
	}
}

static void expand(const void *state)
{
	const struct state *now = state;

	if (now->a[0].list == 0) {
		choose_lists(now);
		return;
	}
	check_progress(now);
	for (int who = 0; who < ADMINS; who++)
		admin_steps(now, who);
	for (int r = 0; r < replicas; r++) {
		replica_steps(now, r);
		replica_faults(now, r);
	}
}

int main(int argc, char **argv)
{
	const struct search_model model = {options, sizeof(struct state), expand, normalize};

	return search_main(&model, argc, argv);
}
