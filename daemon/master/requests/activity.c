/* See activity.h. */
#include "master/requests/activity.h"

#include "master/lines/by_session.h"
#include "wire/renewal.h"

struct viewer viewer_of(const struct master *m, struct bytes principal)
{
	struct viewer v = {.check = {.principal = principal}, .sees_all = may_look(m, principal)};

	v.rights_until = rights_work(m) + RIGHTS_WORK_MAX;
	return v;
}

bool viewer_step(const struct master *m, struct viewer *v)
{
	return v->steps++ < ACTIVITY_STEPS_MAX && rights_work(m) < v->rights_until;
}

bool viewer_sees_lock(struct master *m, struct viewer *v, const struct node *n)
{
	return !n->deleted && (v->sees_all || may_see_lock(m, &v->check, n));
}

static bool sees_session(const struct master *m, const struct viewer *v, struct session_id id)
{
	return v->sees_all || session_is_callers(m, id, v->check.principal);
}

const struct node *viewer_line(struct master *m, struct viewer *v, const struct line_waiter *w)
{
	const struct line_view line = line_view_of(w);
	const struct node *n = cell_node_at(m->cell, line.path);

	/* Contenders shows only the beginning of a long line. */
	if (line.waiter_count > LINE_SHOWN_MAX && !sees_session(m, v, w->call->session))
		return NULL;
	return n != NULL && viewer_sees_lock(m, v, n) ? n : NULL;
}

int64_t lease_overdue_ns(const struct master *m, const struct lease *l)
{
	const int64_t used_ns = l->lease_ns - (l->deadline_ns - m->session_now_ns);
	/* Most clients send the next KeepAlive at once. Others poll every third of their lease. */
	const int64_t late_ns = m->session_now_ns - l->heard_ns -
				(l->polls ? l->granted_ns / 3 : 0);

	/* A ZooKeeper client gives up on its server after two thirds of its session timeout. */
	if (l->is_guest)
		return time_later(used_ns - l->lease_ns / 3 * 2, 0);
	if (l->keepalive != NULL)
		return 0;
	/* The session stopped renewing its lease under an earlier master, which recorded only the
	 * remaining time of the lease. */
	if (l->marked && !l->created_here && !l->has_returned)
		return time_later(time_later(late_ns, MASTER_SILENT_NS),
				  used_ns - renewal_interval_ns(l->lease_ns, true));
	return late_ns >= MASTER_SILENT_NS ? late_ns : 0;
}

void party_add_lease(struct master *m, const struct viewer *v, const struct node *n,
		     struct wire_lock_party *p)
{
	const bool holds = p->fencing_token != 0;
	const struct lease *l;

	if (p->claim) {
		p->expires_in_ns = holds ? time_later(p->claim_left_ns, NS_PER_MS) : 0;
		return;
	}
	if (!sees_session(m, v, p->session))
		return;
	l = lease_find(m, p->session);
	CHECK(l != NULL);
	p->overdue_ns = lease_overdue_ns(m, l);
	p->expires_in_ns = time_later(lease_ends_at(l) - m->session_now_ns, NS_PER_MS);
	if (holds)
		p->lock_delay_ns =
			cell_holder(m->cell, n->instance, p->session, p->handle)->lock_delay_ns;
}

static bool is_blocked(const struct cell *c, const struct session_lock *at)
{
	const struct lock *l;

	if (at->holds)
		return false;
	l = at->node->lock;
	return !cell_waiter_is_passive(c, l,
				       lock_waiter_at(l,
						      session_lock_position(at) - l->holder_count));
}

static const struct node *awaited_lock(struct master *m, struct viewer *v, struct session_id id,
				       const struct node *except)
{
	if (cell_lock_totals(m->cell).waiters == 0)
		return NULL;
	for (struct session_lock at = session_lock_from(m->cell, id, 0, (struct handle_id){0});
	     at.node != NULL && viewer_step(m, v); at = session_lock_next(&at)) {
		if (at.node != except && is_blocked(m->cell, &at) &&
		    viewer_sees_lock(m, v, at.node))
			return at.node;
	}
	return NULL;
}

static const struct node *awaited_line(struct master *m, struct viewer *v, struct session_id id)
{
	const struct node *n = NULL;

	for (struct line_waiter *w = line_waiter_first(&m->lines, id);
	     w != NULL && n == NULL && viewer_step(m, v); w = line_waiter_next(w))
		n = viewer_line(m, v, w);
	return n;
}

const struct node *holder_awaited(struct master *m, struct viewer *v, const struct node *n,
				  struct session_id session)
{
	const struct session *holder = cell_session(m->cell, session);
	const struct node *found = NULL;

	for (const struct session *s = holder; s != NULL && found == NULL && viewer_step(m, v);
	     s = session_nested_after(holder, s)) {
		/* Threads of the holder's session that queue for the same lock do not block it. */
		found = awaited_lock(m, v, s->id, s == holder ? n : NULL);
		/* Contenders does not show in which sessions a line's waiter is nested. */
		if (found == NULL && (s == holder || sees_session(m, v, s->id)))
			found = awaited_line(m, v, s->id);
	}
	return found;
}

void holder_add_awaited(struct master *m, struct viewer *v, const struct node *n,
			struct wire_lock_party *p)
{
	const struct node *found = holder_awaited(m, v, n, p->session);

	if (found != NULL)
		p->awaited_path = output_path(m, output_alias(m, found->path, found->instance));
}

uint32_t session_count_locks(struct master *m, struct wire_session_status *status)
{
	struct session_lock at = {0};
	uint32_t steps = 0;

	if (status->lock_count > 0 && cell_lock_totals(m->cell).waiters > 0)
		at = session_lock_from(m->cell, status->session, 0, (struct handle_id){0});
	for (; at.node != NULL; at = session_lock_next(&at), steps++)
		status->awaited_count += !at.holds;
	status->held_count = status->lock_count - status->awaited_count;
	for (struct line_waiter *w = line_waiter_first(&m->lines, status->session);
	     w != NULL && status->awaited_count < ACTIVITY_STEPS_MAX;
	     w = line_waiter_next(w), steps++)
		status->awaited_count++;
	return steps;
}
