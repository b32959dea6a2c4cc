/*
 * Session streams: which calls came by a stream, so that they go when it closes, and which sessions
 * get their pushes there. A unary call has no stream.
 *
 * A client that loses its connection goes on with another one, while messages that it sent on the
 * first may still be on their way. These must not be carried out any more. The client has undone
 * since what they may have got it, and would not know that it holds a lock, or that it released
 * one.
 */
#include "master/master_internal.h"

/* Sessions and watches that leave closed streams in one go. */
#define UNBOUND_AT_ONCE 4096u

void stream_used(struct master *m, struct stream_id stream)
{
	struct stream *s = stream.n != 0 ? stream_find(&m->streams, stream) : NULL;

	if (s != NULL)
		s->used_ns = m->session_now_ns;
}

int64_t lease_called_ns(const struct streams *streams, const struct lease *l)
{
	const struct stream *s = l->stream.n != 0 ? stream_find(streams, l->stream) : NULL;

	return s != NULL && s->used_ns > l->called_ns ? s->used_ns : l->called_ns;
}

/* ---- streams that a session has left -------------------------------------------------------- */

static struct stream_left *left_find(const struct stream *s, uint64_t session)
{
	struct stream_left *left;

	HASH_FIND(hh, s->left, &session, sizeof(session), left);
	return left;
}

static void left_note(struct master *m, struct stream *s, uint64_t session)
{
	struct session_left *of;
	struct stream_left *left;

	if (left_find(s, session) != NULL)
		return;
	HASH_FIND(hh, m->streams.left, &session, sizeof(session), of);
	if (of == NULL) {
		of = mem_zalloc(sizeof(*of));
		of->session = session;
		HASH_ADD(hh, m->streams.left, session, sizeof(of->session), of);
	}
	left = mem_zalloc(sizeof(*left));
	left->session = session;
	left->stream = s;
	DL_APPEND2(of->all, left, previous, next);
	HASH_ADD(hh, s->left, session, sizeof(left->session), left);
}

static void left_remove(struct streams *streams, struct stream_left *left)
{
	struct session_left *of;

	HASH_FIND(hh, streams->left, &left->session, sizeof(left->session), of);
	CHECK(of != NULL);
	HASH_DEL(left->stream->left, left);
	DL_DELETE2(of->all, left, previous, next);
	if (of->all == NULL) {
		HASH_DEL(streams->left, of);
		free(of);
	}
	free(left);
}

static void left_forget(struct streams *streams, struct stream *s)
{
	while (s->left != NULL)
		left_remove(streams, s->left);
}

void streams_session_ended(struct master *m, struct session_id session)
{
	struct session_left *of;

	/* The last stream frees the record as well. */
	for (;;) {
		struct stream *s;

		HASH_FIND(hh, m->streams.left, &session.n, sizeof(session.n), of);
		if (of == NULL)
			return;
		s = of->all->stream;
		left_remove(&m->streams, of->all);
		stream_drop_unused(m, s);
	}
}

/* ---- where a session hears its pushes ------------------------------------------------------- */

void lease_bind_stream(struct master *m, struct lease *l, struct stream_id stream)
{
	struct stream *s;

	if (l->stream.n == stream.n)
		return;
	if (l->stream.n != 0) {
		s = stream_find(&m->streams, l->stream);
		CHECK(s != NULL);
		/* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): it is in there */
		DL_DELETE2(s->leases, l, prev_bound, next_bound);
		if (l->called_ns < s->used_ns)
			l->called_ns = s->used_ns;
		if (stream.n != 0)
			left_note(m, s, l->session);
		/* From now on pushes go to a stream that the client does not read, or to none. */
		l->got_all_pushes = false;
		watches_leave_stream(m, l, stream.n != 0);
		stream_drop_unused(m, s);
	}
	l->stream = stream;
	if (stream.n == 0)
		return;
	s = stream_ensure(&m->streams, stream);
	DL_APPEND2(s->leases, l, prev_bound, next_bound);
}

void streams_clear(struct streams *streams)
{
	struct stream *s, *next;

	HASH_ITER(hh, streams->by_id, s, next) {
		CHECK(s->leases == NULL && s->calls == NULL);
		HASH_DEL(streams->by_id, s);
		left_forget(streams, s);
		free(s);
	}
}

bool stream_is_left(struct streams *streams, struct stream_id stream, struct session_id session)
{
	const struct stream *s = stream.n != 0 ? stream_find(streams, stream) : NULL;

	return s != NULL && left_find(s, session.n) != NULL;
}

/* ---- streams that are closed ---------------------------------------------------------------- */

uint32_t closed_stream_clear_some(struct master *m, struct stream *s)
{
	uint32_t work = 1;

	for (; s->leases != NULL && work < UNBOUND_AT_ONCE; work++) {
		work += s->leases->watch_count;
		lease_bind_stream(m, s->leases, (struct stream_id){0});
	}
	for (; s->left != NULL && work < UNBOUND_AT_ONCE; work++)
		left_remove(&m->streams, s->left);
	if (s->leases != NULL || s->left != NULL)
		return work;
	/* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): it does not know the list's form */
	DL_DELETE2(m->streams.closed, s, prev_closed, next_closed);
	s->is_closed = false;
	stream_drop_unused(m, s);
	return work;
}

void closed_streams_continue(struct master *m)
{
	for (uint32_t work = 0; m->streams.closed != NULL && work < UNBOUND_AT_ONCE;)
		work += closed_stream_clear_some(m, m->streams.closed);
}
