/*
 * The lock layer (docs/design.md, 4 and 5), in Promela. Read state.h, sessions.h, locks.h, claims.h
 * and masters.h in this order.
 *
 * The layer assumes what ../log checks: there is one agreed order of entries, and at most one
 * serving master, which has applied every entry of its predecessors. An entry that a master
 * proposes is applied at any later time, or never.
 *
 * Each action is a condition, can_NAME, and an effect, NAME. search.pml tries every order of the
 * actions, and trace.pml checks that a run of the real code takes only steps that they allow. An
 * invariant is asserted by the actions that could break it. MISTAKE(...) is always false, except
 * when a check plants that mistake.
 *
 * In one tick of real time, a perfect clock advances by EXACT, and any clock by SLOW to FAST. The
 * drift bound is therefore (FAST - EXACT) / EXACT. A duration counts down on the clock that its
 * comment names. "History" marks variables that only the invariants read.
 */
#include "../common/spec.h"

#define NONE (-1)
#define SHARED 1
#define EXCLUSIVE 2

/* A recorded run has rounded times. In a search, ROUNDING is 0. */
#define is_over(duration) ((duration) <= ROUNDING)
#define count_down(duration, by) duration = larger(duration - (by), 0)

typedef Session {
	/* Replicated */
	bool is_live;
	bool has_failed;     /* its end starts lock-delays */
	TIME ttl;
	TIME mark = NONE;    /* the lease that was left when the master found the client silent */
	byte hold_count;

	/* In the master's memory */
	TIME master_lease;   /* session clock: the time until the master may expire the session */
	bool is_marked;

	/* Entries that the present master has proposed */
	bool is_expiring, is_unmarking;
	TIME proposed_mark = NONE;
	bool was_expiring;   /* by a former master; set only by a mistake */

	/* In the client */
	TIME client_lease;   /* client's clock: the longest that it may still trust its locks */

	bool is_excepted     /* history: it was closed, reported dead, or ended by an operator */
}

/* One acquisition of a lock, by a session or by the claim that has the same index. */
typedef Hold {
	byte mode;           /* 0: not held */
	short of_lock, of_session = NONE;
	TIME delay           /* the lock-delay that the holder has asked for */
}

typedef Lock {
	/* Replicated */
	byte mode;           /* 0: free */
	byte holder_count;
	TOKEN token;
	TIME delay;          /* the length of the lock-delay that is in force, or 0 */
	byte delay_after;    /* the mode of the hold that caused it */
	TIME began = NONE;   /* a reading of the claim clock at which it had begun */

	/* In the master's memory */
	TIME delay_left;     /* session clock */

	/* Entries that the present master has proposed */
	bool is_delay_ending;
	TIME proposed_began = NONE;

	/* History, which survives the deletion of the node */
	TOKEN fence;         /* the largest token so far */
	/* fastest clock: the rest of the lock-delay after a lost exclusive or shared hold */
	TIME owed_to_writer, owed_to_reader
}

typedef Claim {
	/* Replicated */
	bool is_live;
	bool is_collected;   /* an entry has returned its grant to the caller */
	TIME deadline;       /* a reading of the claim clock */

	TIME promised        /* history, real time: how long the caller may rely on the lock */
}

Session session[ROOM_FOR(SESSIONS)];
Hold hold[ROOM_FOR(HOLDS)];
Claim claim[ROOM_FOR(HOLDS)];
Lock lock[ROOM_FOR(LOCKS)];
TOKEN revision;          /* replicated */
TIME logged_clock;       /* replicated: the highest reading of the claim clock in the log */
TIME claim_clock;        /* in the master's memory */
TIME former_clock;       /* a former master's claim clock; set only by a mistake */

/* Every action calls its session s, its hold or claim h, and its lock k. */
#define S session[s]
#define H hold[h]
#define C claim[h]
#define K lock[k]
hidden short i;
