/* A master with a semaphore and a queue, and clients that wait for its offers. */
#ifndef CHUBBY_TEST_LINES_WORLD_H
#define CHUBBY_TEST_LINES_WORLD_H

#include "lock_scene.h"
#include "master/lines/lines.h"

#define SEMAPHORE "/ls/local/s"
#define QUEUE "/ls/local/q"
#define MS NS_PER_MS
#define OFFER_MS (LINE_OFFER_DEFAULT_NS / MS)
#define HELD (-1)

/* An Offer call, and what it was told. */
struct waiter {
	struct session_id session;
	struct call_id call;
	uint64_t stream;
	bool is_answered;
	enum error error;
	struct wire_offer offer;
	char litter[512]; /* each path is followed by a space */
};

/* The fixture of each test. The semaphore has one slot, and the queue has the empty batch 1. */
int lines_setup(void **state);
int lines_teardown(void **state);
#define LINES_TEST(f) cmocka_unit_test_setup_teardown(f, lines_setup, lines_teardown)

/* Moves both clocks, and ticks until the master has nothing left to do. */
void pass_ms(struct world *w, int64_t ms);
/* Returns a request of a new session, which waits for 10 s. */
struct request offer_request_for(struct world *w, const char *path);
/* Sends the request on a stream of its own, and lets a millisecond pass. */
struct waiter *join_with(struct world *w, struct request r);
struct waiter *join(struct world *w, const char *path);
struct waiter *try_once(struct world *w, const char *path);
/* Returns the number that was offered, or HELD. The call must not have been refused. */
int64_t offered(const struct waiter *waiter);

/* Locks a node, which is created as a file if it is missing. */
struct session_id hold(struct world *w, const char *path);
void leave(struct world *w, struct session_id session);
void remove_node(struct world *w, const char *path);

#endif
