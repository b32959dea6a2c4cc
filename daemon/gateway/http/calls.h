/*
 * calls: serves one HTTP request with calls to the cell. The session core repeats them after a
 * failover.
 *
 * A waiting PUT is a series of steps, each of which is one Claim. The session core could repeat
 * them by itself, but after a pause of the gateway it would then collect a grant before the server
 * has seen that the client hung up. All steps after the first name the claim's place, so they
 * cannot undo a DELETE.
 */
#ifndef CHUBBY_GATEWAY_HTTP_CALLS_H
#define CHUBBY_GATEWAY_HTTP_CALLS_H

#include "gateway/http/parents.h"
#include "gateway/http/request.h"
#include "gateway/http/response.h"
#include "session/session.h"

struct http_call {
	struct http_request request; /* its texts are borrowed */
	bool may_wait;
	bool is_queued; /* The claim of this PUT is in the lock's queue. */
	int64_t wait_until_ns, deadline_ns;
	struct http_parents parents; /* used during the first step of a PUT */
	struct http_contenders holders, waiters;
	uint8_t page[WIRE_CONTENDERS_MARK_BYTES];
	size_t page_bytes;
};

/* Without `has_room` for another waiter, a PUT can still claim a free lock. */
void http_call_init(struct http_call *c, const struct http_request *r, bool has_room,
		    int64_t now_ns);
void http_call_release(struct http_call *c);
/* Begins the next step, and returns its name for session_cancel(). */
uint64_t http_call_send(const struct http_call *c, struct session *s, int64_t now_ns,
			void *context);
/* Takes a client's hang-up between two steps. */
void http_call_abandon(const struct http_call *c, struct session *s, int64_t now_ns);
/* Takes the result of a step. Returns false if another step must follow. */
bool http_call_finish(struct http_call *c, const struct reply *r, int64_t now_ns,
		      struct http_response *ret_response);

#endif
