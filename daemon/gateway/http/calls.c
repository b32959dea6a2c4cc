#include "gateway/http/calls.h"

#include <string.h>

/* A request gets 503 if no master has answered by the later of these two times. */
#define TIMEOUT_NS (10 * NS_PER_S)
#define TIMEOUT_AFTER_WAIT_NS (5 * NS_PER_S)
#define WAIT_MARGIN_DIVISOR 6
#define WAIT_MARGIN_MAX_NS (500 * NS_PER_MS)

/* Many clients hang up exactly when their wait is over. A grant that crossed the hang-up would stay
 * held for its whole TTL, so the wait ends early enough for the response to arrive. */
static int64_t wait_shortened(int64_t wait_ns)
{
	return wait_ns - time_earlier(wait_ns / WAIT_MARGIN_DIVISOR, WAIT_MARGIN_MAX_NS);
}

void http_call_init(struct http_call *c, const struct http_request *r, bool has_room,
		    int64_t now_ns)
{
	*c = (struct http_call){
		.request = *r,
		.may_wait = has_room && r->claim.wait_ns > 0,
		.wait_until_ns = now_ns + wait_shortened(r->claim.wait_ns),
	};
	c->deadline_ns = now_ns + TIMEOUT_NS;
	if (c->may_wait)
		c->deadline_ns = time_later(c->deadline_ns,
					    c->wait_until_ns + TIMEOUT_AFTER_WAIT_NS);
}

void http_call_release(struct http_call *c)
{
	http_parents_release(&c->parents);
	buffer_release(&c->holders.json);
	buffer_release(&c->waiters.json);
}

uint64_t http_call_send(const struct http_call *c, struct session *s, int64_t now_ns, void *context)
{
	struct request r = {.kind = MESSAGE_CLAIM, .claim = c->request.claim};

	r.claim.wait_ns = 0;
	if (c->parents.count > 0) {
		r = http_parents_request(&c->parents);
	} else if (c->request.method == HTTP_GET) {
		r = (struct request){.kind = MESSAGE_CONTENDERS};
		r.contenders.path = c->request.claim.path;
		r.contenders.after = (struct bytes){c->page, c->page_bytes};
	} else if (c->request.method == HTTP_DELETE) {
		r.kind = MESSAGE_UNCLAIM;
	} else if (c->request.method == HTTP_PATCH) {
		r.kind = MESSAGE_EXTEND;
	} else if (c->is_queued) {
		r.claim.wait_ns = time_later(c->wait_until_ns - now_ns, 1);
	} else {
		r.claim.try_only = !c->may_wait;
	}
	return session_call(s, now_ns,
			    &(struct session_request){.request = &r,
						      .deadline_ns = c->deadline_ns,
						      .context = context,
						      .claim_is_one_step = true});
}

void http_call_abandon(const struct http_call *c, struct session *s, int64_t now_ns)
{
	if (c->is_queued)
		session_claim_leave(s, now_ns, &c->request.claim);
}

static struct http_response refusal_of(const struct http_call *c, const struct reply *r)
{
	enum error e = r->error;
	const char *text;

	if (e == ERROR_BUSY && !c->may_wait && c->request.claim.wait_ns > 0) {
		e = ERROR_RESOURCE_EXHAUSTED;
		text = "the lock is busy, and this gateway has too many waiting requests: retry "
		       "later, or raise its --http-max-waiters and its limit of open files";
	} else if (e == ERROR_UNIMPLEMENTED || e == ERROR_HANDLE_INVALID) {
		/* An older master ignores the path of a Contenders call, and expects a handle. */
		e = ERROR_UNIMPLEMENTED;
		text = "the cell does not support claims yet: upgrade every replica, then run "
		       "`chubby upgrade finish`";
	} else {
		return http_response_refusal(e, r->message);
	}
	return http_response_refusal(e, bytes_of_text(text));
}

static bool page_finish(struct http_call *c, const struct reply *r,
			struct http_response *ret_response)
{
	const struct bytes next = r->contenders.next;

	for (uint32_t i = 0; i < r->contenders.count; i++) {
		const struct wire_lock_party *p = &r->contenders.parties[i];

		http_contenders_add(p->fencing_token != 0 ? &c->holders : &c->waiters, p);
	}
	if (next.size > 0 && next.size <= sizeof(c->page)) {
		memcpy(c->page, next.data, next.size);
		c->page_bytes = next.size;
		return false;
	}
	*ret_response = next.size == 0 ? http_response_lock(&c->holders, &c->waiters)
				       : http_response_refusal(ERROR_MALFORMED, BYTES_NONE);
	return true;
}

/* The place in the queue is left to expire (H2). */
static struct http_response still_busy(void)
{
	return http_response_error(
		HTTP_CONFLICT, ERROR_BUSY,
		"the lock is still busy: repeat the request now to keep your place in the queue");
}

static bool claim_finish(struct http_call *c, const struct reply *r, int64_t now_ns,
			 struct http_response *ret_response)
{
	const bool was_queued = c->is_queued;
	const bool already_held = !was_queued && r->claim.already_held;

	c->is_queued = !r->claim.grant.present;
	if (r->claim.place != 0)
		c->request.claim.place = r->claim.place;
	/* Even the shortest wait has a second step, which tells the master when the wait ends. */
	if (c->is_queued && (!was_queued || r->claim.is_next || now_ns < c->wait_until_ns))
		return false;
	*ret_response = c->is_queued ? still_busy() : http_response_grant(r, &already_held);
	return true;
}

static bool needs_parents(const struct http_call *c, const struct reply *r)
{
	return c->request.method == HTTP_PUT && !c->is_queued && r->error == ERROR_NOT_FOUND;
}

bool http_call_finish(struct http_call *c, const struct reply *r, int64_t now_ns,
		      struct http_response *ret_response)
{
	if (c->parents.count > 0 || needs_parents(c, r))
		return http_parents_finish(&c->parents, &c->request, r, ret_response);
	/* The lock's node was deleted during the wait, and the next step creates it again. */
	if (c->is_queued && r->error == ERROR_HANDLE_STALE) {
		c->is_queued = false;
		c->request.claim.place = 0;
		return false;
	}
	/* A DELETE may have ended the claim long ago, so only the client may join the queue
	 * again. */
	if (c->is_queued && r->error == ERROR_LOCK_LOST)
		*ret_response = still_busy();
	else if (r->error != ERROR_OK)
		*ret_response = refusal_of(c, r);
	else if (c->request.method == HTTP_GET)
		return page_finish(c, r, ret_response);
	else if (c->request.method == HTTP_PUT)
		return claim_finish(c, r, now_ns, ret_response);
	else if (c->request.method == HTTP_PATCH)
		*ret_response = http_response_grant(r, NULL);
	else
		*ret_response = http_response_release(r->unclaim.released);
	return true;
}
