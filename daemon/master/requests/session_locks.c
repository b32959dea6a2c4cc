/*
 * Lists what one session holds and awaits: first its locks, then its semaphores and queues. Each
 * entry has one party.
 *
 * A cursor must not reveal that the session uses a hidden lock. For a caller without the role LOOK,
 * the search therefore visits all locks that were ever taken, as other lists do.
 */
#include "master/lines/by_session.h"
#include "master/requests/activity.h"

#include <endian.h>

#define PAGE_MAX 256u
#define LOCKS_VISITED_MAX 4096u

_Static_assert(PAGE_MAX *(512 + WIRE_PATH_MAX_BYTES + 4ul * CELL_TEXT_MAX_BYTES) <=
		       WIRE_MESSAGE_MAX_BYTES,
	       "a page is bounded by its count");

/* Names the next instance and handle or, with `in_lines`, the id and call of the last waiter. */
struct cursor {
	uint64_t in_lines, major, minor;
};

struct page {
	struct session_id session;
	struct bytes inner;
	struct viewer viewer;
	struct cursor cursor;
	uint32_t limit, count;
	struct wire_lock_status *locks;
};

static void page_add(struct master *m, struct page *p, struct wire_lock_status status,
		     const struct wire_lock_party *party, bool holds)
{
	status.holders = status.waiters = memcpy(output_alloc(m, sizeof(*party)), party,
						 sizeof(*party));
	status.holder_count = holds;
	status.shown_waiter_count = !holds;
	p->locks[p->count++] = status;
}

/* This function and the next two return false if another page must follow. */
static bool add_parties(struct master *m, struct page *p, const struct node *n)
{
	const struct handle_id from = {p->cursor.minor};

	for (struct session_lock at = session_lock_from(m->cell, p->session, n->instance, from);
	     at.node == n; at = session_lock_next(&at)) {
		struct wire_lock_party party;

		p->cursor.minor = at.handle.n;
		if (p->count == p->limit)
			return false;
		party = lock_party_at(m, n->lock, session_lock_position(&at));
		party_add_lease(m, &p->viewer, n, &party);
		page_add(m, p, lock_head(m, n), &party, at.holds);
	}
	return true;
}

static bool add_locks(struct master *m, struct page *p)
{
	while (p->viewer.steps < LOCKS_VISITED_MAX && viewer_step(m, &p->viewer)) {
		const uint64_t from = p->cursor.major;
		const struct node *n;

		if (p->viewer.sees_all)
			n = session_lock_from(m->cell, p->session, from, (struct handle_id){0})
				    .node;
		else
			n = cell_locked_after(m->cell, from > 0 ? from - 1 : 0);
		if (n == NULL) {
			p->cursor = (struct cursor){.in_lines = 1};
			return true;
		}
		if (n->instance != from)
			p->cursor = (struct cursor){.major = n->instance};
		if (lock_list_covers(n->path, p->inner) && viewer_sees_lock(m, &p->viewer, n) &&
		    !add_parties(m, p, n))
			return false;
		p->cursor = (struct cursor){.major = n->instance + 1};
	}
	return false;
}

static bool add_lines(struct master *m, const struct inbound *in, struct page *p)
{
	struct line_waiter *w = line_waiter_after(&m->lines, p->session, p->cursor.major,
						  (struct call_id){p->cursor.minor});

	if (cell_session(m->cell, p->session) == NULL)
		return true;
	p->viewer = viewer_of(m, in->r->principal);
	for (; w != NULL && viewer_step(m, &p->viewer); w = line_waiter_next(w)) {
		const struct line_view line = line_view_of(w);
		const struct node *n = lock_list_covers(line.path, p->inner)
					       ? viewer_line(m, &p->viewer, w)
					       : NULL;

		if (n != NULL && p->count == p->limit)
			return false;
		if (n != NULL) {
			const struct wire_lock_party party = line_party(m, in->at, w);
			const struct wire_lock_status status = {
				.path = output_path(m, n->path),
				.kind = line.kind == LINE_OF_SLOTS ? WIRE_KIND_SEMAPHORE
								   : WIRE_KIND_QUEUE,
				.instance = n->instance,
				.waiter_count = line.waiter_count,
			};

			page_add(m, p, status, &party, false);
		}
		if (n != NULL || p->viewer.sees_all)
			p->cursor = (struct cursor){1, w->key.id,
						    w->key.id == 0 ? w->call->call.n : 0};
	}
	/* The cursor cannot name a hidden wait, so a whole page of them ends the list. */
	return w == NULL || (p->count == 0 && !p->viewer.sees_all);
}

/* Converts between the host's byte order and that of the wire, in either direction. */
static struct cursor cursor_convert(struct cursor c)
{
	return (struct cursor){htole64(c.in_lines), htole64(c.major), htole64(c.minor)};
}

void list_session_locks(struct master *m, struct inbound *in, struct bytes inner)
{
	const struct bytes cursor = in->r->list_locks.cursor;
	const uint32_t limit = in->r->list_locks.limit;
	struct reply out = {.kind = MESSAGE_LIST_LOCKS};
	struct page p = {
		.session = in->r->list_locks.session,
		.inner = inner,
		.viewer = viewer_of(m, in->r->principal),
		.limit = limit == 0 || limit > PAGE_MAX ? PAGE_MAX : limit,
	};

	if (cursor.size == sizeof(p.cursor)) {
		memcpy(&p.cursor, cursor.data, cursor.size);
		p.cursor = cursor_convert(p.cursor);
	} else if (cursor.size != 0) {
		reply_error(m, in->call, in->r->kind, ERROR_INVALID_ARGUMENT,
			    "invalid cursor: pass the next_cursor of the previous page");
		return;
	}
	p.locks = output_alloc(m, p.limit * sizeof(*p.locks));
	if ((p.cursor.in_lines == 0 && !add_locks(m, &p)) || !add_lines(m, in, &p)) {
		const struct cursor next = cursor_convert(p.cursor);

		out.list_locks.next_cursor = output_copy(m, (struct bytes){(const uint8_t *)&next,
									   sizeof(next)});
	}
	out.list_locks.count = p.count;
	out.list_locks.locks = p.locks;
	lock_list_reply(m, in, &out);
}
