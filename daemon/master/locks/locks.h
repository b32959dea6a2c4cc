/* locks: the times of locks, which are not in the log. requests/locks.c handles the calls. */
#ifndef CHUBBY_MASTER_LOCKS_H
#define CHUBBY_MASTER_LOCKS_H

#include "master/calls/calls.h"

/* A wait in a lock's queue that has a time limit. */
struct lock_wait {
	struct {
		uint64_t instance, ticket;
	} key;
	struct session_id session;
	struct handle_id handle;
	struct timer timer; /* on the host's clock */
	UT_hash_handle hh;
};

/* Every replica counts these waits, not only the master. */
struct lock_waits {
	struct lock_wait *by_key; /* owned */
	struct timers timers;
};

struct lock_delay {
	int64_t due_ns, delay_ns;
	uint64_t instance;
	struct revision began;
};

/* Number of times that are remembered at which delays began: enough for the longest delay. */
#define LOCK_BEGINNINGS_MAX 8192u

struct lock_delays {
	struct lock_delay *heap; /* owned; the delay that is over next comes first */
	uint32_t count, capacity;
	/* Owned; delays that are over, while no client asks for the lock. */
	struct lock_delay *background;
	uint32_t background_count, background_capacity;
	int64_t background_ns; /* when some of them may be ended */
	uint32_t ending;       /* ends that the log has not decided yet */
	struct lock_beginning {
		struct revision revision;
		int64_t at_ns;
	} * beginnings; /* owned ring; NULL: there was none */
	uint64_t beginning_count;
	struct revision newest; /* at which a delay began */
};

/* ---- waits.c: the longest wait of an acquire */
/* Begins to count the waits in a state that was loaded. */
void lock_waits_load(struct master *m);
/* Begins to count a wait that the entry began, and drops those that it ended. Called on every
 * replica. */
void lock_waits_applied(struct master *m, const struct moment *at, const struct entry *e,
			const struct outcome *o);
/* Proposes the end of waits whose time is over. */
void lock_waits_end(struct master *m, const struct moment *at);
/* Returns when lock_waits_end() must be called, on the host's clock. */
int64_t lock_waits_next(const struct lock_waits *waits, const struct moment *at);
void lock_waits_free(struct lock_waits *waits);
const char *lock_waits_invariants(const struct master *m);

/* ---- delays.c: lock-delays after failed sessions */
/* Records a delay that began, now or before this mastership. */
void lock_delay_watch(struct master *m, uint64_t instance, int64_t delay_ns, struct revision began);
/* Returns how long the lock-delay still lasts, at most; 0: there is none. */
int64_t lock_delay_left_ns(const struct master *m, const struct node *n);
/* Ends a delay that is over, since a client asks for the lock of the node, which may be NULL. */
void lock_delay_end_if_over(struct master *m, const struct moment *at, const struct node *n);
void lock_delay_has_waiter(struct master *m, const struct node *n);
/* Proposes the end of delays that are over. */
void lock_delays_end(struct master *m, const struct moment *at);
/* Notes that the log decided one of these ends. */
void lock_delay_end_applied(struct lock_delays *d);
/* Returns when lock_delays_end() must be called, on the session clock. */
int64_t lock_delays_next(const struct lock_delays *d);
void lock_delays_stop(struct lock_delays *d);

/* ---- restore_wait.c: a restored cell grants no locks for a while */
/* Returns the explanation for a client; NULL: the cell does not wait. */
const char *restore_wait_explain(struct master *m);
/* Returns whether an ENTRY_CHANGE must be sent again later. ZooKeeper's clients build their locks
 * from ephemeral nodes, and the cell cannot tell those from other ephemeral nodes. */
bool restore_wait_delays_change(const struct master *m, const struct guest *g,
				const struct entry *e);

#endif
