/*
 * calls: serves one HTTP request with calls to the cell. The session core repeats them after a
 * failover.
 *
 * The core also repeats a waiting Claim by itself, and after a pause of the gateway it may collect
 * the grant before the server has seen that the client hung up. A waiting PUT therefore asks for a
 * short life only, and claims the full one if its client is still there after the grant. A
 * cancelled job then blocks others for seconds, not for its whole time to live. If a stall outlasts
 * the short life, the second Claim acquires the lock again or rejoins the queue.
 */
#ifndef CHUBBY_GATEWAY_HTTP_CALLS_H
#define CHUBBY_GATEWAY_HTTP_CALLS_H

#include "gateway/http/parents.h"
#include "gateway/http/request.h"
#include "gateway/http/response.h"
#include "session/session.h"

enum http_step {
	HTTP_STEP_FIRST,
	HTTP_STEP_WAIT,
	HTTP_STEP_COLLECT,
	HTTP_STEP_LEAVE, /* The client has hung up during its wait. */
};

struct http_call {
	struct http_request request; /* its texts are borrowed */
	enum http_step step;
	bool may_wait;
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
/* Takes the result of a step. Returns false if another step must follow. */
bool http_call_finish(struct http_call *c, const struct reply *r,
		      struct http_response *ret_response);

#endif
