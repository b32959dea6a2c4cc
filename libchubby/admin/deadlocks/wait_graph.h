/*
 * Finds cycles of sessions that wait for each other. The rules are those by which the cell refuses
 * an acquire (daemon/cell/circles.c). A session waits for another one in two cases:
 *
 *   - It awaits a lock, the other one holds that lock or is ahead in its queue, and at least one of
 *     the two modes is exclusive.
 *   - The other one is within it.
 *
 * A probe is no party at all. A session that holds the lock itself, or is further ahead in the
 * queue, waits for no one there. This file does no I/O, and needs linear time and memory.
 *
 * The threads of a busy server form such cycles all the time, and leave them again. A cycle is
 * therefore a deadlock only if it persists: none of its holds and waits has begun, and none of its
 * locks has been granted, for WAIT_GRAPH_PERSIST_MS. The caller marks the parties that are younger.
 */
#ifndef CHUBBY_ADMIN_WAIT_GRAPH_H
#define CHUBBY_ADMIN_WAIT_GRAPH_H

#include "wire/message.h"

#define GRAPH_NONE UINT32_MAX
#define WAIT_GRAPH_PERSIST_MS 1500

/* A holder or a waiter. */
struct graph_party {
	const struct wire_lock_status *lock; /* borrowed, as the next one; NULL without a listing */
	const struct wire_lock_party *who;
	int64_t since_unix_ms; /* the search raises it to that of the lock's latest grant */
	bool is_first;         /* of its lock */
	bool is_exclusive, is_probe;
	bool holds;
	bool is_doubted; /* it has not persisted; the search extends this to the whole lock */

	/* The graph sets the rest. */
	uint32_t session;         /* an index of the graph's sessions */
	uint32_t lock_number;     /* counted from 1 */
	uint32_t next_of_session; /* an index of its parties, or GRAPH_NONE */
	bool takes_turns;         /* its session holds the lock, or is further ahead */
	bool in_cycle;
};

struct graph_session {
	uint64_t id;
	uint32_t first_party; /* GRAPH_NONE: it is only known to be around another session */
	uint32_t outer;       /* the session that it is within, or GRAPH_NONE */
	bool in_cycle;
	bool outer_in_cycle; /* a cycle leads from the outer session to this one */
};

/* A session of a cycle, and how it waits for the next one. */
struct graph_link {
	uint32_t session;
	/* Its waiter, and the party of the next session that is in the way. Both are GRAPH_NONE if
	 * the next session is within this one. */
	uint32_t waiter, blocker;
};

struct graph_cycle {
	struct graph_link *links; /* owned; the last session waits for the first */
	uint32_t length;
	int64_t since_unix_ms; /* of its latest party */
};

/* All arrays are owned. Zeroed storage is an empty graph. */
struct wait_graph {
	struct graph_party *parties; /* lock by lock: the holders, then the queue */
	struct graph_session *sessions;
	struct graph_cycle *cycles, *own_cycles;
	uint32_t party_count, session_count, cycle_count, own_cycle_count;

	/* For wait_graph_add(). */
	struct known_session *known;
	uint32_t party_room, session_room, lock_count;
};

/* Adds the next party, lock by lock: the holders, then the queue. `within` has the sessions around
 * its session, the nearest one first. */
void wait_graph_add(struct wait_graph *g, struct graph_party party, struct session_id session,
		    const uint64_t *within, uint32_t within_count);
/* Frees what only wait_graph_add() needs. No party may be added afterwards. */
void wait_graph_seal(struct wait_graph *g);
/* Makes the graph of these locks, which it borrows, without its cycles. */
void wait_graph_init(struct wait_graph *g, const struct wire_lock_status *locks, size_t count);
void wait_graph_release(struct wait_graph *g);
/* Returns how long after `now_unix_ms` all parties that remain will have persisted. */
int64_t wait_graph_persist_in_ms(const struct wait_graph *g, int64_t now_unix_ms);
/* Keeps the parties out of cycles that an earlier listing did not have in the same way. A listing
 * is no snapshot, but what two listings agree on was all there at the moment between them. */
void wait_graph_confirm(struct wait_graph *g, const struct wait_graph *earlier);
/* Finds one cycle in each group of sessions that all wait for each other. It is a shortest one
 * through its first session, which is a holder where that is possible. Call it once. */
void wait_graph_find_cycles(struct wait_graph *g);
/* Finds the sessions that both hold and await at least two locks, whose threads may therefore be
 * deadlocked. Each link of such a cycle is one of those locks. A cycle with one link is a lock that
 * the session holds and awaits in shared mode. Call it once, after the above. */
void wait_graph_find_own_cycles(struct wait_graph *g);

#endif
