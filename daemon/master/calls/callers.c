/* Finds the session and the stream of a call. sessions/ has their rules. */
#include "master/master_internal.h"

struct lease *lease_find(struct master *m, struct session_id id)
{
	const struct takeover *t = &m->takeover;
	const struct session *s;
	struct lease *l;

	HASH_FIND(hh, m->sessions.leases, &id.n, sizeof(id.n), l);
	if (l != NULL || t->phase != TAKEOVER_SESSIONS || id.n <= t->session.n ||
	    id.n > t->revision.n)
		return l;
	s = cell_session(m->cell, id);
	return s != NULL && s->claim == NULL ? lease_inherit(m, s) : NULL;
}

struct stream *stream_find(const struct streams *streams, struct stream_id id)
{
	struct stream *s;

	HASH_FIND(hh, streams->by_id, &id.n, sizeof(id.n), s);
	return s;
}

struct stream *stream_ensure(struct streams *streams, struct stream_id id)
{
	struct stream *s = stream_find(streams, id);

	CHECK(id.n != 0);
	if (s != NULL)
		return s;
	s = mem_zalloc(sizeof(*s));
	s->id = id.n;
	HASH_ADD(hh, streams->by_id, id, sizeof(s->id), s);
	return s;
}

void stream_drop_unused(struct master *m, struct stream *s)
{
	if (s->leases != NULL || s->calls != NULL || s->left != NULL || s->is_closed)
		return;
	HASH_DEL(m->streams.by_id, s);
	free(s);
}

void stream_add_call(struct streams *streams, struct open_call *c)
{
	if (c->stream.n != 0)
		DL_APPEND(stream_ensure(streams, c->stream)->calls, c);
}

void stream_remove_call(struct master *m, struct open_call *c)
{
	struct stream *s;

	if (c->stream.n == 0)
		return;
	s = stream_find(&m->streams, c->stream);
	CHECK(s != NULL);
	DL_DELETE(s->calls, c);
	c->stream.n = 0;
	stream_drop_unused(m, s);
}
