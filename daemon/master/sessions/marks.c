/*
 * Lease marks: the remaining lease time of silent sessions is in the log, so that repeated
 * failovers do not keep the sessions of dead clients alive (master.h, with the bound). etcd calls
 * this a lease checkpoint.
 *
 * From the moment that a mark is proposed the session is not extended: a new master may find the
 * mark, and would end the session before the client believes that its lease is over. If the client
 * comes back, its KeepAlive is held until UNMARK is applied. MARK and UNMARK name the epoch, so
 * what a former master proposed late is void.
 *
 * Only sessions without a held KeepAlive can be marked. They are in a list, so that a cell whose
 * clients are well pays nothing.
 */
#include "master/master_internal.h"

#define MARKS_PER_ENTRY 4096
/* Pause between two entries of one round, in which other messages are handled. */
#define ENTRIES_APART_NS (2 * NS_PER_MS)

void silent_add(struct sessions *sessions, struct lease *l)
{
	CHECK(!l->silent);
	DL_APPEND(sessions->silent, l);
	l->silent = true;
	sessions->silent_count++;
}

void silent_remove(struct sessions *sessions, struct lease *l)
{
	if (l->silent)
		DL_DELETE(sessions->silent, l);
	sessions->silent_count -= l->silent;
	l->silent = false;
}

/* A client may leave no KeepAlive here, and ask for immediate answers instead. While it is
 * connected and does so every third of its lease, it is on time. */
static int64_t silent_after_ns(const struct lease *l)
{
	return l->polls && l->stream.n != 0 ? time_later(MASTER_SILENT_NS, l->granted_ns / 3)
					    : MASTER_SILENT_NS;
}

/* Returns whether the session gets a mark now. A marked one gets a new mark each time, as its lease
 * runs on. */
static bool mark_is_due(const struct master *m, const struct lease *l)
{
	if (l->expiry_proposed || l->unmark_proposed || lease_ends_at(l) <= m->session_now_ns)
		return false;
	return l->marked ||
	       (m->session_now_ns - l->heard_ns >= silent_after_ns(l) && !backlog_excuses(m, l));
}

static void marks_propose(struct master *m, const struct moment *at,
			  const struct session_mark *marks, uint32_t count)
{
	struct entry e = {
		.kind = ENTRY_SESSION_MARK,
		.guard_epoch = m->epoch,
		.session_mark = {.count = count, .marks = marks},
	};

	if (count > 0)
		propose(m, at, &e);
}

/* A round looks at each silent session, and moves it to the end of the list. */
bool marks_write(struct master *m, const struct moment *at)
{
	struct session_mark *marks = NULL;
	uint32_t count = 0;

	if (m->sessions.marks_left == 0) {
		m->sessions.marks_left = m->sessions.silent_count;
		m->sessions.marks_round_ns = m->session_now_ns;
	}
	if (m->sessions.marks_left > m->sessions.silent_count)
		m->sessions.marks_left = m->sessions.silent_count;
	for (uint32_t i = 0; i < visits_at_once(m, MARKS_PER_ENTRY) && m->sessions.marks_left > 0;
	     i++, m->sessions.marks_left--) {
		struct lease *l = m->sessions.silent;

		silent_remove(&m->sessions, l);
		silent_add(&m->sessions, l);
		if (!mark_is_due(m, l))
			continue;
		if (count == 0)
			marks = output_alloc(m, MARKS_PER_ENTRY * sizeof(*marks));
		l->marked = true;
		marks[count++] = (struct session_mark){
			.session = {l->session},
			.left_ns = lease_ends_at(l) - m->session_now_ns,
		};
	}
	marks_propose(m, at, marks, count);
	timers_set(&m->timers, &m->sessions.mark,
		   m->sessions.marks_left > 0 ? m->session_now_ns + ENTRIES_APART_NS
					      : m->sessions.marks_round_ns + MASTER_MARK_EVERY_NS);
	return m->sessions.marks_left == 0;
}

/* Proposes to remove the mark, since the client is there again. No further mark is proposed until
 * this is applied, so that it takes effect after all marks. */
void unmark_propose(struct master *m, const struct moment *at, struct lease *l)
{
	struct entry e = {
		.kind = ENTRY_SESSION_UNMARK,
		.session = {l->session},
		.guard_epoch = m->epoch,
	};

	CHECK(l->marked && !l->expiry_proposed);
	if (l->unmark_proposed)
		return;
	l->unmark_proposed = true;
	propose(m, at, &e);
}

void unmark_applied(struct master *m, const struct moment *at, const struct entry *e,
		    const struct result *r)
{
	struct lease *l = lease_find(m, e->session);

	if (l == NULL || r->error != ERROR_OK)
		return;
	CHECK(l->unmark_proposed);
	l->marked = false;
	l->unmark_proposed = false;
	if (l->expiry_proposed)
		return; /* ended by an operator, or by its client */
	if (l->keepalive != NULL)
		keepalive_answer(m, at, l);
	else
		lease_extend(m, at, l); /* the client did come */
}
