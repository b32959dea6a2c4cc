/*
 * An errand is a read, a write or a follower of a client. Its own thread runs the blocking steps of
 * recipes/, and the client's thread cancels them.
 *
 * All functions need the client's mutex. Those that wait release it meanwhile.
 */
#ifndef CHUBBY_HOLDS_ERRAND_H
#define CHUBBY_HOLDS_ERRAND_H

#include "holds/holds.h"
#include "recipes/recipe.h"

struct errand {
	struct recipe recipe; /* Its connection is that of the present attempt. */
	atomic_bool is_cancelled;
	struct errand **list, *prev, *next;
};

typedef enum chubby_code errand_step(void *context, struct attempt *a);

/* `list` belongs to the client, or to the hold that guards a write. */
void errand_begin(struct errand *e, struct errand **list, const char *kind, const char *path);
void errand_end(struct errand *e);
/* Ends the waits of all errands, or of those that were cancelled. */
void errands_cancel(struct errand *list, bool all);

/* Returns until when a call with this `wait_ms` waits for a master. */
int64_t errand_deadline(int64_t wait_ms);
void errand_attempt_begin(struct errand *e, struct hold_connection *k, int64_t until_ns,
			  struct attempt *ret_attempt);
/* Repeats the step through outages and expired sessions, until it has a result, the errand is
 * cancelled, or it is `until_ns`. The step runs without the mutex. `ret_error` must not be NULL. */
enum chubby_code errand_run(struct errand *e, struct chubby_client *c, int64_t until_ns,
			    errand_step *step, void *context, struct chubby_error *ret_error);
/* Returns OK after the pause, or CANCELLED. */
enum chubby_code errand_pause(struct errand *e, struct chubby_client *c, int64_t pause_ns);

#endif
