/*
 * Records the steps of masters, and the entries that the cell applies. An entry counts when the
 * first replica applies it. What it did to locks and claims is found by comparing the state with
 * that before the entry, so a change cannot escape by omitting its effect.
 *
 * Modes, lock-delays, times to live and the reasons for which sessions end come from the clients'
 * requests. If they came from the state, a bug that stores a wrong one would hide itself.
 *
 * ZooKeeper's sessions and locks are not recorded, nor is the restored cell that follows some runs.
 * Profiles without the master layer, such as `bare`, have no requests and cannot be recorded.
 */
#include "recorder.h"

#include "master/master_internal.h"
#include "sim.h"
#include "world/restored.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define KNOWN_MAX 1024
#define U "%" PRIu64
#define D "%" PRId64

struct known_hold {
	uint64_t instance, path, session;
	struct grant grant;
	bool of_claim;
};

struct known_delay {
	uint64_t instance, path;
	struct revision began;
	bool is_marked;
};

/* A request for which a master has proposed an entry. */
struct known_request {
	uint64_t epoch, origin;
	enum message_kind kind;
	bool is_shared, skips_delay;
	int64_t delay_ns, life_ns;
	uint64_t ends;                    /* the session that it asks to end */
	uint64_t session, handle, number; /* set when it has acquired a lock, or begun to wait */
};

static const struct world *world;
static bool is_over;
static uint64_t revision, epoch;
static struct known_hold holds[KNOWN_MAX];
static struct known_delay delays[KNOWN_MAX];
static uint64_t claims[KNOWN_MAX], claim_ids[KNOWN_MAX];
static struct known_request *requests;
static uint32_t hold_count, delay_count, claim_count, request_count, request_capacity;

void __wrap_sim_trace(struct world *w, const char *format, ...);
__typeof__(sim_origin_make) __real_sim_origin_make, __wrap_sim_origin_make;
void __real_cache_answer(struct master *m, const struct moment *at, struct lease *l,
			 struct reply *r);
void __wrap_cache_answer(struct master *m, const struct moment *at, struct lease *l,
			 struct reply *r);
void __real_claim_applied(struct master *m, const struct moment *at, const struct open_call *c,
			  const struct result *r);
void __wrap_claim_applied(struct master *m, const struct moment *at, const struct open_call *c,
			  const struct result *r);
struct open_call *__real_call_pend(struct master *m, const struct inbound *in, uint64_t origin);
struct open_call *__wrap_call_pend(struct master *m, const struct inbound *in, uint64_t origin);
uint64_t __real_propose(struct master *m, const struct moment *at, struct entry *e);
uint64_t __wrap_propose(struct master *m, const struct moment *at, struct entry *e);
void __real_cell_apply(struct cell *c, const struct entry *e, struct outcome *o);
void __wrap_cell_apply(struct cell *c, const struct entry *e, struct outcome *o);

/* The simulator calls this before anything happens, which gives the recorder its clock. */
void __wrap_sim_trace(struct world *w, const char *format, ...)
{
	(void)format;
	is_over |= world != NULL && w != world;
	world = w;
}

/* A restore applies entries to a copy of the state, before the restored cell's world exists. */
bool __wrap_sim_origin_make(struct world *w, struct sim_origin *origin)
{
	is_over = true;
	return __real_sim_origin_make(w, origin);
}

void step_record(const char *format, ...)
{
	va_list arguments;

	if (is_over)
		return;
	CHECK(world != NULL);
	printf("@ " D " ", world->now_ns / 1000);
	va_start(arguments, format);
	vprintf(format, arguments);
	va_end(arguments);
	putchar('\n');
}

/* ---- requests ------------------------------------------------------------------------------- */

struct open_call *__wrap_call_pend(struct master *m, const struct inbound *in, uint64_t origin)
{
	const struct request *r = in->r;
	const struct wire_acquire *a = r->kind == MESSAGE_OPEN ? &r->open.acquire : &r->acquire;
	struct known_request q = {.epoch = m->epoch.n, .origin = origin, .kind = r->kind};

	if (r->kind == MESSAGE_OPEN || r->kind == MESSAGE_ACQUIRE) {
		q.is_shared = a->mode == WIRE_LOCK_SHARED;
		q.delay_ns = a->lock_delay_ns < 0 ? CELL_LOCK_DELAY_DEFAULT_NS : a->lock_delay_ns;
	}
	if (r->kind == MESSAGE_CLAIM || r->kind == MESSAGE_EXTEND)
		q.life_ns = r->claim.life_ns;
	if (r->kind == MESSAGE_CLAIM)
		q.is_shared = r->claim.mode == WIRE_LOCK_SHARED;
	if (r->kind == MESSAGE_END_SESSION)
		q.ends = r->session.n;
	if (r->kind == MESSAGE_END_SESSION_OF)
		q.ends = r->end_session_of.session.n;
	if (r->kind == MESSAGE_REPORT_DEATH) {
		q.ends = r->report_death.session.n;
		q.skips_delay = r->report_death.skip_lock_delay;
	}
	GROW(requests, request_count, request_capacity);
	requests[request_count++] = q;
	return __real_call_pend(m, in, origin);
}

/* Returns NULL if no client has asked for the entry. */
static struct known_request *request_of(const struct entry *e)
{
	for (uint32_t i = request_count; i-- > 0;) {
		struct known_request *q = &requests[i];

		if (q->epoch == e->origin_epoch.n && q->origin == e->origin_number)
			return q;
	}
	return NULL;
}

static void acquisition_note(const struct entry *e, struct session_id session,
			     struct handle_id handle)
{
	struct known_request *q = request_of(e);

	CHECK(q != NULL);
	/* A repeated request only gets the stored result. */
	for (uint32_t i = 0; e->number != 0 && i < request_count; i++)
		if (requests[i].session == session.n && requests[i].number == e->number)
			return;
	q->session = session.n;
	q->handle = handle.n;
	q->number = e->number;
}

/* Returns the request behind a hold that the entry has granted, or NULL for a Multi. */
static const struct known_request *request_of_hold(const struct entry *e,
						   const struct lock_holder *h)
{
	if (e->kind == ENTRY_MULTI && e->session.n == h->session.n)
		return NULL;
	for (uint32_t i = request_count; i-- > 0;)
		if (requests[i].session == h->session.n && requests[i].handle == h->handle.n)
			return &requests[i];
	return NULL;
}

static int64_t requested_life_ms(const struct entry *e)
{
	const struct known_request *q = request_of(e);

	CHECK(q != NULL);
	return (q->life_ns + NS_PER_MS - 1) / NS_PER_MS;
}

/* ---- masters -------------------------------------------------------------------------------- */

/* keepalive_answer() calls this for exactly those KeepAlives that it answers. */
void __wrap_cache_answer(struct master *m, const struct moment *at, struct lease *l,
			 struct reply *r)
{
	step_record("renew s=" U " t=" D " e=" U, l->session, r->keep_alive.left_ns / 1000,
		    m->epoch.n);
	__real_cache_answer(m, at, l, r);
}

static void reading_record(const struct master *m)
{
	step_record("read_clock r=" D, master_claim_clock_ms(m) * 1000);
}

void __wrap_claim_applied(struct master *m, const struct moment *at, const struct open_call *c,
			  const struct result *r)
{
	const uint32_t before = m->out.reply_count;

	__real_claim_applied(m, at, c, r);
	/* Without the master's lease, the reply is not sent. */
	if (r->error != ERROR_OK || m->out.reply_count == before ||
	    at->now_ns >= at->lease_until_ns)
		return;
	reading_record(m);
	step_record("answer_claim h=" U " t=" D " e=" U, r->session.n,
		    m->out.replies[before].reply.claim.left_ns / 1000, m->epoch.n);
}

static void proposal_record(const struct master *m, const struct entry *e)
{
	if (e->kind == ENTRY_SESSION_END && e->session_end.reason == SESSION_END_EXPIRED)
		step_record("propose_expiry s=" U, e->session.n);
	if (e->kind == ENTRY_SESSION_UNMARK)
		step_record("propose_unmark s=" U, e->session.n);
	for (uint32_t i = 0; e->kind == ENTRY_SESSION_MARK && i < e->session_mark.count; i++)
		step_record("propose_mark s=" U " t=" D, e->session_mark.marks[i].session.n,
			    e->session_mark.marks[i].left_ns / 1000);
	if (entry_is_of_claims(e))
		reading_record(m);
	for (const struct known_delay *d = delays; d < delays + delay_count; d++) {
		if (e->kind == ENTRY_CLAIM_CLOCK && !d->is_marked &&
		    d->began.n <= e->claim.delays_through.n)
			step_record("propose_delay_mark k=" U " r=" D, d->path,
				    e->claim.clock_ms * 1000);
		if (e->kind == ENTRY_LOCK_DELAY_END && d->instance == e->lock_delay_end.instance &&
		    d->began.n == e->lock_delay_end.began.n)
			step_record("propose_delay_end k=" U, d->path);
	}
}

/* A former master's proposals are void. They are not recorded, so applying one is forbidden. */
uint64_t __wrap_propose(struct master *m, const struct moment *at, struct entry *e)
{
	struct known_request *q = request_of(e);

	/* If the log had no room for a client's entry, it is proposed again with a new number. */
	if (q != NULL) {
		q->origin = __real_propose(m, at, e);
		return q->origin;
	}
	if (m->epoch.n == epoch)
		proposal_record(m, e);
	return __real_propose(m, at, e);
}

/* ---- sessions ------------------------------------------------------------------------------- */

static const char *end_name(const struct entry *e, const struct effect *f)
{
	const struct known_request *q = request_of(e);

	if (q == NULL || q->ends != f->session.n)
		return f->reason == SESSION_END_IDLE ? "end_idle" : "apply_expiry";
	if (q->kind == MESSAGE_REPORT_DEATH)
		return q->skips_delay ? "report_death m=0" : "report_death m=1";
	return q->kind == MESSAGE_END_SESSION ? "close" : "end_by_operator";
}

static void sessions_record(const struct cell *c, const struct entry *e, const struct outcome *o)
{
	for (const struct effect *f = o->effects; f < o->effects + o->effect_count; f++) {
		const struct session *s = cell_session(c, f->session);

		if (f->kind == EFFECT_EPOCH) {
			epoch = cell_meta(c)->epoch.n;
			step_record("fail_over e=" U, epoch);
		}
		if (f->kind == EFFECT_SESSION_CREATED && s != NULL && s->claim == NULL &&
		    s->guest == NULL)
			step_record("create_session s=" U " t=" D, s->id.n, s->lease_ns / 1000);
		if (f->kind == EFFECT_SESSION_ENDING || f->kind == EFFECT_SESSION_ENDED)
			step_record("%s s=" U, end_name(e, f), f->session.n);
	}
	if (o->result.error != ERROR_OK)
		return;
	if (e->kind == ENTRY_SESSION_UNMARK)
		step_record("apply_unmark s=" U, e->session.n);
	for (uint32_t i = 0; e->kind == ENTRY_SESSION_MARK && i < e->session_mark.count; i++)
		step_record("apply_mark s=" U " t=" D, e->session_mark.marks[i].session.n,
			    e->session_mark.marks[i].left_ns / 1000);
}

/* ---- claims --------------------------------------------------------------------------------- */

/* Returns the claim that the entry has created, repeated or extended, or NULL. */
static const struct session *claim_renewed(const struct cell *c, const struct entry *e,
					   const struct result *r)
{
	return (e->kind == ENTRY_CLAIM || e->kind == ENTRY_EXTEND) && r->error == ERROR_OK
		       ? cell_session(c, r->session)
		       : NULL;
}

static void claims_record(const struct cell *c, const struct entry *e, const struct result *r)
{
	const struct session *renewed = claim_renewed(c, e, r);
	bool is_new = renewed != NULL;

	for (uint32_t i = claim_count; i-- > 0;) {
		const bool is_released = e->kind == ENTRY_REVOKE ||
					 (e->kind == ENTRY_SESSION_END &&
					  e->session.n == claims[i]) ||
					 (e->kind == ENTRY_UNCLAIM && r->session.n == claims[i] &&
					  bytes_hash(e->claim.id) == claim_ids[i]);

		is_new &= r->session.n != claims[i];
		if (cell_session(c, (struct session_id){claims[i]}) != NULL)
			continue;
		step_record("%s h=" U, is_released ? "release_claim" : "expire_claim", claims[i]);
		claims[i] = claims[--claim_count];
		claim_ids[i] = claim_ids[claim_count];
	}
	if (!is_new)
		return;
	acquisition_note(e, r->session, CLAIM_HANDLE);
	CHECK(claim_count < KNOWN_MAX);
	claim_ids[claim_count] = bytes_hash(e->claim.id);
	claims[claim_count++] = r->session.n;
	step_record("create_claim h=" U " r=" D, r->session.n, e->claim.clock_ms * 1000);
}

/* ---- locks ---------------------------------------------------------------------------------- */

static const struct lock *lock_at(const struct cell *c, uint64_t instance)
{
	const struct node *n = cell_node(c, instance);

	return n != NULL ? n->lock : NULL;
}

/* A claim keeps its name through several grants. The result lasts until the next call. */
static const char *hold_words(const struct known_hold *h)
{
	static char text[128];

	if (h->of_claim)
		snprintf(text, sizeof(text), "h=" U " k=" U, h->session, h->path);
	else
		snprintf(text, sizeof(text), "h=" U ".%u k=" U, h->grant.revision.n, h->grant.index,
			 h->path);
	return text;
}

/* Only these entries give up a hold. A cancellation, for example, must not. */
static bool may_release(const struct entry *e)
{
	return e->kind == ENTRY_RELEASE || e->kind == ENTRY_CLOSE || e->kind == ENTRY_MULTI ||
	       e->kind == ENTRY_NODE_DELETE;
}

static void hold_ends_record(const struct cell *c, const struct entry *e)
{
	for (uint32_t i = hold_count; i-- > 0;) {
		const struct known_hold *h = &holds[i];
		const struct session *s = cell_session(c, (struct session_id){h->session});

		if (cell_grant_session(c, h->instance, h->grant).n != 0)
			continue;
		if (s == NULL || (s->ended && e->kind != ENTRY_REVOKE))
			step_record("take_back %s s=" U, hold_words(h),
				    h->of_claim ? 0 : h->session);
		else if (h->of_claim)
			step_record("recall_grant %s", hold_words(h));
		else if (e->kind == ENTRY_REVOKE &&
			 e->revoke.grant.revision.n == h->grant.revision.n &&
			 e->revoke.grant.index == h->grant.index)
			step_record("revoke %s s=" U, hold_words(h), h->session);
		else if (may_release(e))
			step_record("release %s s=" U, hold_words(h), e->session.n);
		else
			step_record("take_back %s s=" U, hold_words(h), h->session);
		holds[i] = holds[--hold_count];
	}
}

static void delays_record(const struct cell *c, const struct entry *e)
{
	for (uint32_t i = delay_count; i-- > 0;) {
		struct known_delay *d = &delays[i];
		const struct lock *l = lock_at(c, d->instance);

		if (l != NULL && l->delay_began.n == d->began.n) {
			if (!d->is_marked &&
			    d->began.n <= cell_delays_marked(cell_meta(c)).through.n) {
				d->is_marked = true;
				step_record("apply_delay_mark k=" U, d->path);
			}
			continue;
		}
		if (e->kind == ENTRY_LOCK_DELAY_END)
			step_record("apply_delay_end k=" U, d->path);
		*d = delays[--delay_count];
	}
}

static void grant_record(const struct cell *c, const struct entry *e, const struct node *n,
			 const struct lock_holder *h)
{
	const struct known_hold known = {n->instance, bytes_hash(n->path), h->session.n, h->grant,
					 cell_session(c, h->session)->claim != NULL};

	for (const struct known_hold *k = holds; k < holds + hold_count; k++)
		if (k->grant.revision.n == h->grant.revision.n && k->grant.index == h->grant.index)
			return;
	CHECK(hold_count < KNOWN_MAX);
	holds[hold_count++] = known;

	const struct known_request *q = request_of_hold(e, h);

	CHECK(q != NULL || e->kind == ENTRY_MULTI);

	const bool is_shared = q != NULL ? q->is_shared : n->lock->mode == LOCK_SHARED;
	const int64_t delay_ns = q != NULL ? q->delay_ns : h->lock_delay_ns;

	step_record("grant_%s %s s=" U " t=" D " token=" U, is_shared ? "shared" : "exclusive",
		    hold_words(&known), known.of_claim ? 0 : h->session.n, delay_ns / 1000,
		    n->lock->period.n);
}

static void grants_record(const struct cell *c, const struct entry *e, uint64_t token_max)
{
	for (const struct node *n = cell_locked_after(c, 0); n != NULL;
	     n = cell_locked_after(c, n->instance)) {
		if (n->znode != NULL || n->lock->period.n > token_max)
			continue;
		for (uint32_t i = 0; i < n->lock->holder_count; i++)
			grant_record(c, e, n, lock_holder_at(n->lock, i));
	}
}

static void delays_note(const struct cell *c, uint64_t began_after)
{
	for (const struct node *n = cell_locked_after(c, 0); n != NULL;
	     n = cell_locked_after(c, n->instance)) {
		if (n->lock->delay_ns == 0 || n->lock->delay_began.n <= began_after)
			continue;
		CHECK(delay_count < KNOWN_MAX);
		delays[delay_count++] = (struct known_delay){n->instance, bytes_hash(n->path),
							     n->lock->delay_began, false};
	}
}

/* ---- entries -------------------------------------------------------------------------------- */

void __wrap_cell_apply(struct cell *c, const struct entry *e, struct outcome *o)
{
	const uint64_t before = cell_meta(c)->revision.n;
	const int64_t clock_ms = cell_meta(c)->claim_clock_ms;
	const struct session *renewed;

	__real_cell_apply(c, e, o);
	if (is_over || cell_meta(c)->revision.n <= revision)
		return;
	revision = cell_meta(c)->revision.n;
	if (cell_meta(c)->claim_clock_ms != clock_ms)
		step_record("log_clock r=" D, cell_meta(c)->claim_clock_ms * 1000);
	if (entry_acquisition(e) != NULL && o->result.error == ERROR_OK)
		acquisition_note(e, e->session, entry_acquisition(e)->handle);
	sessions_record(c, e, o);
	claims_record(c, e, &o->result);
	/* A grant with an old token has joined shared holders, before the last of them left. */
	grants_record(c, e, before);
	hold_ends_record(c, e);
	delays_record(c, e);
	delays_note(c, before);
	for (const struct effect *f = o->effects; f < o->effects + o->effect_count; f++)
		if (f->kind == EFFECT_NODE_DELETED)
			step_record("delete_node k=" U, bytes_hash(f->path));
	grants_record(c, e, UINT64_MAX);
	renewed = claim_renewed(c, e, &o->result);
	if (renewed != NULL)
		step_record("renew_claim h=" U " r=" D " t=" D " n=" D, renewed->id.n,
			    e->claim.clock_ms * 1000, requested_life_ms(e) * 1000,
			    renewed->claim->deadline_ms * 1000);
}
