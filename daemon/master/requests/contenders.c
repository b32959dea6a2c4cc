/*
 * Lists the holders and waiters of a lock in pages: the holders in the order of their grants,
 * then the queue. A page ends with a mark that names its last party. The next page begins behind
 * that place, also if the party has left by then.
 */
#include "master/requests/activity.h"
#include "master/access/handle.h"

#include <endian.h>

#define PAGE_MAX 256u

struct mark {
	uint64_t revision; /* of a grant, or a ticket */
	uint32_t index;    /* of a grant */
	uint32_t in_queue;
};

_Static_assert(sizeof(struct mark) == WIRE_CONTENDERS_MARK_BYTES, "a mark has no gaps");

static struct bytes mark_write(struct master *m, uint64_t revision, uint32_t index, bool in_queue)
{
	const struct mark mark = {htole64(revision), htole32(index), htole32(in_queue)};

	return output_copy(m, (struct bytes){(const uint8_t *)&mark, sizeof(mark)});
}

static bool is_behind(const struct lock *lock, uint32_t position, const struct mark *mark)
{
	struct grant grant;

	if (position >= lock->holder_count)
		return mark->in_queue == 0 ||
		       lock_waiter_at(lock, position - lock->holder_count)->ticket.n >
			       mark->revision;
	grant = lock_holder_at(lock, position)->grant;
	return mark->in_queue == 0 &&
	       (grant.revision.n != mark->revision ? grant.revision.n > mark->revision
						   : grant.index > mark->index);
}

/* Returns the position of the first party behind the mark, among holders and waiters together. */
static uint32_t position_behind(const struct lock *lock, struct bytes after)
{
	uint32_t low = 0, high = lock->holder_count + lock->waiter_count;
	struct mark mark;

	if (after.size == 0)
		return 0;
	memcpy(&mark, after.data, sizeof(mark));
	mark.revision = le64toh(mark.revision);
	mark.index = le32toh(mark.index);
	while (low < high) {
		uint32_t middle = low + (high - low) / 2;

		if (is_behind(lock, middle, &mark))
			high = middle;
		else
			low = middle + 1;
	}
	return low;
}

static struct wire_lock_party party_of(const struct master *m, struct session_id session,
				       struct handle_id handle, enum lock_mode mode)
{
	const struct session *s = cell_session(m->cell, session);

	CHECK(s != NULL);
	return (struct wire_lock_party){
		.session = session,
		.handle = handle,
		.mode = wire_mode(mode),
		.principal = s->principal,
		.host = s->host,
		.pid = s->pid,
		.command = command_for_display(s->command),
		.claim = s->claim != NULL,
		.claim_left_ns = s->claim != NULL ? claim_left_ns(m, s) : 0,
	};
}

static void add_sessions_around(struct master *m, struct wire_lock_party *p)
{
	uint64_t around[CELL_WITHIN_MAX];

	_Static_assert(CELL_WITHIN_MAX <= WIRE_WITHIN_MAX, "an answer can name them all");
	p->within_count = cell_sessions_around(m->cell, p->session, around);
	if (p->within_count > 0)
		p->within = memcpy(output_alloc(m, sizeof(around)), around,
				   p->within_count * sizeof(around[0]));
}

struct wire_lock_party lock_party_at(struct master *m, const struct lock *lock, uint32_t position)
{
	struct wire_lock_party p;

	if (position < lock->holder_count) {
		const struct lock_holder *h = lock_holder_at(lock, position);

		p = party_of(m, h->session, h->handle, lock->mode);
		p.owner = h->owner;
		p.since_unix_ms = h->since_unix_ms;
		p.fencing_token = lock->period.n;
	} else {
		const struct lock_waiter *w = lock_waiter_at(lock, position - lock->holder_count);

		p = party_of(m, w->session, w->handle, w->mode);
		p.owner = w->owner;
		p.since_unix_ms = w->since_unix_ms;
		p.ticket = w->ticket.n;
		p.probe = cell_waiter_is_passive(m->cell, lock, w);
		add_sessions_around(m, &p);
	}
	return p;
}

bool contenders_page(struct master *m, struct inbound *in, const struct lock *lock,
		     struct bytes after, struct contenders_page *ret_page)
{
	struct contenders_page page = {0};
	struct wire_lock_party *parties;
	uint32_t position, end;

	if (after.size != 0 && after.size != WIRE_CONTENDERS_MARK_BYTES) {
		reply_error(m, in->call, in->r->kind, ERROR_INVALID_ARGUMENT,
			    "invalid page mark: pass the one that the previous page returned");
		return false;
	}
	position = lock != NULL ? position_behind(lock, after) : 0;
	end = lock != NULL ? lock->holder_count + lock->waiter_count : 0;
	page.count = end - position < PAGE_MAX ? end - position : PAGE_MAX;
	page.parties = parties = output_alloc(m, page.count * sizeof(*parties));
	for (uint32_t i = 0; i < page.count; i++, position++) {
		parties[i] = lock_party_at(m, lock, position);
		page.holder_count += position < lock->holder_count;
	}
	if (position < end && position <= lock->holder_count)
		page.next = mark_write(m, lock_holder_at(lock, position - 1)->grant.revision.n,
				       lock_holder_at(lock, position - 1)->grant.index, false);
	else if (position < end)
		page.next = mark_write(m, parties[page.count - 1].ticket, 0, true);
	*ret_page = page;
	return true;
}

/* These two set in->node, which is NULL if the path has none. On failure they answer the call. */
static bool node_by_handle(struct master *m, struct inbound *in)
{
	if (!handle_resolve(m, in, 0))
		return false;
	if ((in->handle->uses & ~in->handle->denied & (HANDLE_READ | HANDLE_WRITE)) == 0) {
		reply_error(m, in->call, in->r->kind, ERROR_PERMISSION_DENIED,
			    "this handle may neither read the node nor take its lock");
		return false;
	}
	return true;
}

static bool node_by_path(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	const char *why = NULL;
	struct bytes inner;

	if (!path_resolve(m, in, r->contenders.path, &inner))
		return false;
	if (!path_allowed(m, r->principal, inner, HANDLE_WRITE, NULL) &&
	    !path_allowed(m, r->principal, inner, HANDLE_READ, &why)) {
		reply_error(m, in->call, r->kind, ERROR_PERMISSION_DENIED, why);
		return false;
	}
	in->node = cell_node_at(m->cell, inner);
	return true;
}

struct wire_lock_party line_party(struct master *m, const struct moment *at,
				  const struct line_waiter *w)
{
	struct wire_lock_party p = party_of(m, w->call->session, (struct handle_id){0},
					    LOCK_EXCLUSIVE);

	p.owner = output_copy(m, w->owner);
	p.since_unix_ms = line_waiter_since_unix_ms(m, at, w);
	return p;
}

/* The last page of a directory also has the first waiters for its slots or jobs. */
static void line_waiters_add(struct master *m, const struct inbound *in,
			     struct contenders_page *page)
{
	const struct line_waiter *waiters[LINE_SHOWN_MAX];
	const uint32_t count = line_waiters_list(m, in->node->path, waiters);
	struct wire_lock_party *parties;

	if (count == 0)
		return;
	parties = output_alloc(m, (page->count + count) * sizeof(*parties));
	page->parties = memcpy(parties, page->parties, page->count * sizeof(*parties));
	for (uint32_t i = 0; i < count; i++) {
		if (cell_session(m->cell, waiters[i]->call->session) != NULL)
			parties[page->count++] = line_party(m, in->at, waiters[i]);
	}
}

void contenders_request(struct master *m, struct inbound *in)
{
	struct reply out = {.kind = MESSAGE_CONTENDERS};
	struct contenders_page page;

	if (!(in->r->contenders.path.size > 0 ? node_by_path(m, in) : node_by_handle(m, in)))
		return;
	if (!contenders_page(m, in, in->node != NULL ? in->node->lock : NULL,
			     in->r->contenders.after, &page))
		return;
	if (in->node != NULL && page.next.size == 0)
		line_waiters_add(m, in, &page);
	out.contenders.count = page.count;
	out.contenders.parties = page.parties;
	out.contenders.next = page.next;
	out.revision = cell_meta(m->cell)->revision.n;
	reply_with(m, in->call, true, &out);
}
