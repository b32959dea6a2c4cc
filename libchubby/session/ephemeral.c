#include "session/ephemeral.h"

#include <string.h>

void ephemeral_begin(struct session *s, struct call *c, const struct session_request *r)
{
	struct ephemeral *e = mem_zalloc(sizeof(*e) + r->ephemeral_path.size);

	CHECK(c->request.kind == MESSAGE_ACQUIRE && c->request.handle.size == 0);
	e->handle_number = r->handle_number;
	e->keeps_node = r->keeps_node;
	e->may_read = r->may_read;
	e->path_size = r->ephemeral_path.size;
	memcpy(e->path, r->ephemeral_path.data, e->path_size);
	HASH_ADD(hh, s->ephemerals, handle_number, sizeof(e->handle_number), e);
	c->ephemeral = e;
}

bool ephemeral_is_opening(const struct call *c)
{
	return c->ephemeral != NULL && c->request.handle.size == 0;
}

void ephemeral_send_open(struct session *s, const struct call *c)
{
	struct request r = c->request;

	r.kind = MESSAGE_OPEN;
	memset(&r.open, 0, sizeof(r.open));
	r.open.path = (struct bytes){c->ephemeral->path, c->ephemeral->path_size};
	r.open.handle_number.n = c->handle_number;
	r.open.create = WIRE_CREATE_MAY;
	r.open.write = r.open.acquires = true;
	r.open.read = c->ephemeral->may_read;
	r.open.ephemeral = !c->ephemeral->keeps_node;
	r.open.acquire = c->request.acquire;
	link_send(s, c->id, &r);
}

void ephemeral_opened(struct session *s, struct call *c, const struct reply *r)
{
	const struct reply acquired = {.kind = MESSAGE_ACQUIRE,
				       .acquire = {r->open.grant, r->open.ticket}};
	const struct bytes handle = r->open.handle;

	if (r->kind != MESSAGE_OPEN || handle.size == 0 || handle.size > sizeof(c->handle_copy)) {
		call_fail(s, c, ERROR_MALFORMED, "the reply contains no valid handle");
		return;
	}
	memcpy(c->handle_copy, handle.data, handle.size);
	c->request.handle.size = handle.size;
	c->ephemeral->instance = r->open.stat.instance;
	c->ephemeral->owns_handle = true;
	if (c->abandoned)
		call_free(s, c);
	else if (r->open.grant.present || r->open.ticket != 0)
		acquire_answered(s, c, &acquired);
	else
		call_queue_as_new(s, c);
}

void ephemeral_granted(struct session *s, struct call *c, const struct wire_grant *grant)
{
	struct ephemeral *e = c->ephemeral;
	const struct reply r = {
		.kind = MESSAGE_OPEN,
		.open = {.handle = c->request.handle,
			 .stat.instance = e->instance,
			 .grant = *grant},
	};

	/* A request that was sent again gets its grant even if that was revoked since. */
	if (grant->fencing_token == 0 || (e->lost_grant != 0 && e->lost_grant == grant->revision)) {
		call_fail(s, c, ERROR_LOCK_LOST,
			  "it was revoked or deleted before the grant arrived: acquire it again");
		return;
	}
	if (c->caller_waits) {
		claim_told(s, c->request.handle, grant);
		e->owns_handle = false;
		s->handles++;
	}
	call_complete(s, c, &r);
}

void ephemeral_lost(struct session *s, const struct wire_event *loss)
{
	struct ephemeral *e;

	HASH_FIND(hh, s->ephemerals, &loss->handle_number, sizeof(e->handle_number), e);
	if (e != NULL)
		e->lost_grant = loss->grant;
}

void ephemeral_end(struct session *s, struct call *c)
{
	const bool session_lives = s->state == SESSION_SAFE || s->state == SESSION_JEOPARDY;

	HASH_DEL(s->ephemerals, c->ephemeral);
	if (c->ephemeral->owns_handle && session_lives && !s->closing)
		(void)call_follow_up(s, c->request.handle, 0, MESSAGE_CLOSE);
}
