/* Follows each claim through the log, and checks the invariants C1 to C8 of claims.h. */
#include "claims/claims.h"

#include <inttypes.h>
#include <string.h>

/* The claim clock is slowed by 1 %, and the master's own clock may be 1 % slow. */
#define LONGEST_MS_NS (NS_PER_MS * 1021 / 1000)
#define EXPIRY_SLACK_NS (500 * NS_PER_MS)
#define BATCH_NS (200 * NS_PER_MS)
/* A failover loses the time since the last committed reading. */
#define FAILOVER_LOSS_NS (1200 * NS_PER_MS)
#define RESTART_NS (500 * NS_PER_MS)
#define COLLECT_NS (2 * NS_PER_S)
/* The master expects a caller for two seconds after it has offered the grant. */
#define PASS_OVER_NS (3 * NS_PER_S)
#define TICK_INTERVAL_MS 1000
/* The master holds a call for five seconds, so a waiter with this little time left has none. */
#define ABANDONED_LEFT_MS 4500
/* A single skip may be lost, for example because the log refuses it. */
#define SKIPS_MISSED_MAX 1

static void violated(struct world *w, const struct claim_name *n, const char *rule)
{
	sim_fail(w, "%s (job %u, id %s, %s)", rule, n->job, n->id, n->path);
}

static void exceeded(struct world *w, const struct claim_name *n, const char *rule)
{
	if (w->options->bounds)
		violated(w, n, rule);
}

static bool names_equal(const struct claim_name *a, const struct claim_name *b)
{
	return a->job == b->job && strcmp(a->id, b->id) == 0 && strcmp(a->path, b->path) == 0;
}

static struct claim_record *live_find(const struct world *w, const struct claim_name *name)
{
	struct claim_record *r = w->claims->live;

	while (r != NULL && (r->node_is_deleted || !names_equal(&r->name, name)))
		r = r->next;
	return r;
}

/* ---- answers -------------------------------------------------------------------------------- */

static void promise_check(struct world *w, const struct claim_record *r)
{
	if (r->ended_ns < r->promised_ns && !r->was_revoked)
		sim_fail(w, "C1: a claim ends %" PRId64 " us early (job %u, id %s, %s)",
			 (r->promised_ns - r->ended_ns) / NS_PER_US, r->name.job, r->name.id,
			 r->name.path);
}

static struct claim_record *grant_find(struct claim_record *r, const struct wire_grant *g)
{
	while (r != NULL && (r->grant.revision.n != g->revision || r->grant.index != g->index))
		r = r->next;
	return r;
}

void claim_promise(struct world *w, const struct claim_job *j, const struct wire_grant *g,
		   int64_t until_ns)
{
	struct claim_record *r = grant_find(w->claims->live, g);

	if (r == NULL)
		r = grant_find(w->claims->ended, g);
	if (r == NULL || !g->present || !names_equal(&r->name, &j->name) ||
	    r->token != g->fencing_token) {
		violated(w, &j->name, "C2: a job is told of a grant that is not its own");
		return;
	}
	if (j->token != 0 && j->token != r->token)
		violated(w, &j->name, "C2: an extension succeeds for a hold that is over");
	r->promised_ns = time_later(r->promised_ns, until_ns);
	promise_check(w, r);
	w->claims->tally.promises++;
}

void claim_waive(struct world *w, const struct claim_job *j)
{
	struct claim_record *r = live_find(w, &j->name);

	if (r != NULL)
		r->promised_ns = 0;
}

void claim_released(struct world *w, const struct claim_job *j)
{
	if (!claim_is_proxied(&j->name))
		w->claims->released[w->claims->release_count++ % CLAIM_RELEASES] = j->name;
}

void claim_wanted(struct world *w, const struct claim_job *j)
{
	struct claim_record *r = live_find(w, &j->name);

	if (r != NULL)
		r->has_paused = true;
	for (uint32_t i = 0; i < CLAIM_RELEASES; i++) {
		if (names_equal(&w->claims->released[i], &j->name))
			w->claims->released[i] = (struct claim_name){0};
	}
}

void claim_asked(struct world *w, struct claim_job *j, uint64_t place)
{
	if (place == 0 && j->place > (uint64_t)w->claims->clock_ms && !j->may_join)
		violated(w, &j->name, "C8: a released or revoked claim joins the queue again");
	j->place = place;
	j->may_join = false;
}

/* Follows the requests about the claim of a job. */
static void fate_follow(struct claim_job *j, const struct entry *e, const struct result *result)
{
	if (result->error == ERROR_OK)
		j->was_ended = e->kind == ENTRY_UNCLAIM;
	if (result->error == ERROR_HANDLE_STALE && e->claim.pid == CLAIM_CONTINUES_PID)
		j->may_join = !j->was_ended;
}

/* Returns whether nothing has delayed requests or their answers for a while. */
static bool is_undisturbed(struct world *w)
{
	const int64_t bound_ns = sim_stretched(w, COLLECT_NS);

	return w->gray == NULL && w->limits.pending == 0 && w->limits.held == 0 &&
	       w->limits.sessions == 0 && sim_serving(w) != NULL &&
	       w->now_ns - w->elected_ns >= 3 * bound_ns &&
	       w->now_ns - w->claims->stalled_until_ns >= 2 * bound_ns;
}

/* Returns the job if it has an open Claim call for this record. */
static const struct claim_job *waiting_job(const struct world *w, const struct claim_record *r)
{
	const struct claim_job *j = &w->claims->jobs[r->name.job];

	return j->app != NULL && j->step == MESSAGE_CLAIM && names_equal(&j->name, &r->name) ? j
											     : NULL;
}

/* ---- the log -------------------------------------------------------------------------------- */

static struct claim_record *record_new(struct world *w, const struct entry *e,
				       const struct claim_name *name, struct session_id session)
{
	struct sim_claims *k = w->claims;
	struct claim_record *r = mem_alloc(sizeof(*r));

	if (e->claim.pid == CLAIM_CONTINUES_PID)
		violated(w, name, "C6: a request that continues a wait creates a claim");
	for (uint32_t i = 0; i < CLAIM_RELEASES; i++) {
		if (names_equal(&k->released[i], name))
			violated(w, name, "C6: a released claim returns");
	}
	*r = (struct claim_record){.name = *name,
				   .session = session,
				   .created_ns = w->now_ns,
				   .ended_ns = TIME_NEVER,
				   .next = k->live};
	k->live = r;
	k->created = session;
	k->empty_ticks = 0;
	return r;
}

static void renewed(struct world *w, struct claim_record *r, const struct entry *e,
		    const struct result *result)
{
	const bool holds = result->grant.revision.n != 0;
	const int64_t life_ms = holds ? e->claim.life_ms : CLAIM_WAIT_MS;
	const int64_t deadline_ms = (int64_t)result->generation;

	if (r->session.n != result->session.n || (r->token != 0 && r->token != result->token.n))
		violated(w, &r->name, "C2: a repeated request gets another grant");
	if (holds && !r->is_collected)
		r->deadline_ms = r->due_ns = 0;
	if (deadline_ms < r->deadline_ms)
		violated(w, &r->name, "C2: a request shortens a claim");
	if (deadline_ms > r->deadline_ms && deadline_ms > e->claim.clock_ms + life_ms)
		violated(w, &r->name, "C3: a claim gets more time than it is due");
	r->instance = result->instance;
	r->is_collected = holds;
	r->deadline_ms = deadline_ms;
	r->due_ns = time_later(r->due_ns, w->claims->healthy_ns + life_ms * LONGEST_MS_NS);
}

static void request_applied(struct world *w, const struct entry *e, const struct result *result)
{
	const struct claim_name name = claim_name_of(&e->claim);
	struct claim_record *r = live_find(w, &name);
	const bool holds = r != NULL && r->token != 0;

	sim_trace(w, "job %u, id %s, %s: reading %" PRId64 ", deadline %" PRIu64 ", token %" PRIu64,
		  name.job, name.id, name.path, e->claim.clock_ms, result->generation,
		  result->token.n);
	if (names_equal(&w->claims->jobs[name.job].name, &name))
		fate_follow(&w->claims->jobs[name.job], e, result);
	if (e->kind == ENTRY_UNCLAIM) {
		if (result->session.n != (r != NULL ? r->session.n : 0))
			violated(w, &name, "C2: a release does not end exactly its own claim");
	} else if (result->error != ERROR_OK) {
		if (holds && (e->kind == ENTRY_CLAIM ? result->error == ERROR_BUSY
						     : e->claim.token.n == r->token))
			violated(w, &name, "C2: the holder's own request is refused");
	} else if (!holds && e->kind == ENTRY_EXTEND) {
		violated(w, &name, "C2: an extension succeeds without a hold");
	} else {
		renewed(w, r != NULL ? r : record_new(w, e, &name, result->session), e, result);
	}
}

static bool has_lock_delays(const struct cell *c)
{
	const struct node *n = cell_locked_after(c, 0);

	while (n != NULL && n->lock->delay_ns == 0)
		n = cell_locked_after(c, n->instance);
	return n != NULL;
}

static void tick_applied(struct world *w, const struct cell *c, const struct entry *e)
{
	struct sim_claims *k = w->claims;
	int64_t *last_ms = e->claim.delays_through.n != 0 ? &k->mark_ms : &k->tick_ms;

	if (e->claim.expire_count > 0 || e->claim.absent_count > 0)
		return;
	if (*last_ms != 0 && e->claim.clock_ms - *last_ms < TICK_INTERVAL_MS)
		sim_fail(w, "C4: the claim clock is logged twice within %" PRId64 " ms",
			 e->claim.clock_ms - *last_ms);
	*last_ms = e->claim.clock_ms;
	if (has_lock_delays(c)) {
		k->empty_ticks = 0;
		return;
	}
	/* One entry may be on its way when the last claim or lock-delay ends. */
	if (k->live == NULL && ++k->empty_ticks > 1)
		sim_fail(w, "C4: the claim clock is logged although there are no claims");
}

static void ended(struct world *w, struct claim_record *r, const struct entry *e)
{
	struct sim_claims *k = w->claims;

	sim_trace(w, "job %u, id %s, %s: ended", r->name.job, r->name.id, r->name.path);
	r->ended_ns = w->now_ns;
	r->was_revoked = e->kind == ENTRY_REVOKE ||
			 (e->kind == ENTRY_UNCLAIM && claim_is_supervised(&r->name));
	r->next = k->ended;
	k->ended = r;
	promise_check(w, r);
	if (e->kind != ENTRY_CLAIM_CLOCK)
		return;
	/* Behind a grant that nobody collected, the master also ends other abandoned claims. */
	if (e->claim.clock_ms < r->deadline_ms && (r->is_collected || e->claim.instance == 0))
		violated(w, &r->name, "C1: a claim expires before its deadline");
	if (e->claim.instance != 0 && r->deadline_ms > e->claim.clock_ms + CLAIM_WAIT_MS)
		violated(w, &r->name, "C5: a claim is skipped although its caller has returned");
	/* With tiny batches, each further overdue claim needs a commit of its own. */
	for (struct claim_record *later = k->live; later != NULL; later = later->next) {
		if (w->batch_max != 0 && later->deadline_ms <= e->claim.clock_ms)
			later->due_ns += sim_stretched(w, BATCH_NS);
	}
	k->tally.expired += r->is_collected;
	k->tally.uncollected += r->token != 0 && !r->is_collected;
}

/* Finds grants and ends by reading the state, whereas the master relies on effects. */
static void state_compare(struct world *w, const struct cell *c, const struct entry *e)
{
	uint64_t count = 0;

	for (struct claim_record **link = &w->claims->live; *link != NULL;) {
		struct claim_record *r = *link;
		const struct session *s = cell_session(c, r->session);
		const struct lock_holder *h;
		const struct node *n;

		if (s == NULL) {
			struct claim_job *j = &w->claims->jobs[r->name.job];
			const bool is_deleted = r->node_is_deleted ||
						(e->kind != ENTRY_UNCLAIM &&
						 cell_node(c, r->instance) == NULL);

			if (names_equal(&j->name, &r->name)) {
				j->may_join = j->may_join || is_deleted;
				j->was_ended = j->was_ended || !is_deleted;
			}
			*link = r->next;
			ended(w, r, e);
			continue;
		}
		n = cell_node(c, s->claim->instance);
		r->node_is_deleted = n == NULL;
		h = n != NULL ? cell_holder(c, n->instance, s->id, CLAIM_HANDLE) : NULL;
		if (h == NULL && !r->is_collected && e->kind == ENTRY_CLAIM_CLOCK &&
		    e->claim.absent_count > 0) {
			r->grant = (struct grant){0};
			r->token = 0;
		}
		if (r->token != 0 && (h == NULL || n->lock->period.n != r->token))
			violated(w, &r->name, "C1: a claim has lost its hold");
		if (s->claim->deadline_ms != r->deadline_ms)
			violated(w, &r->name, "C2: a deadline changes without a request");
		if (h != NULL && r->token == 0) {
			r->granted_ns = w->now_ns;
			r->grant = h->grant;
			r->token = n->lock->period.n;
		}
		link = &r->next;
		count++;
	}
	if (count != cell_claim_count(c))
		sim_fail(w, "C2: the cell has %" PRIu64 " claims, not %" PRIu64,
			 cell_claim_count(c), count);
}

static void absence_check(struct world *w, const struct entry *e)
{
	const int64_t bound_ns = sim_stretched(w, COLLECT_NS);

	for (const struct claim_record *r = w->claims->live; r != NULL; r = r->next) {
		const struct claim_job *j = waiting_job(w, r);

		if (j == NULL || claim_is_proxied(&r->name) || !is_undisturbed(w) ||
		    w->now_ns < time_later(j->sent_ns, w->claims->cut_off_ns[j->app->index]) +
					bound_ns ||
		    w->now_ns > j->sent_ns + j->wait_ns - bound_ns)
			continue;
		for (uint32_t i = 0; i < e->claim.absent_count; i++) {
			if (e->claim.absent[i] == r->session.n)
				exceeded(w, &r->name, "C7: a waiting job is passed over");
		}
	}
	w->claims->tally.absences += e->claim.absent_count;
}

static void skip_check(struct world *w, const struct cell *c, const struct entry *e,
		       const struct result *result)
{
	struct sim_claims *k = w->claims;
	const struct session *next;
	int64_t left_ms;

	if (e->kind != ENTRY_CLAIM_CLOCK || k->passes_over)
		return;
	if (e->claim.instance != 0)
		k->skips_missed = 0;
	if (k->skips_missed > SKIPS_MISSED_MAX)
		sim_fail_bound(w, "C5: abandoned claims block a lock one after another");
	next = cell_claim_uncollected_at(c, cell_node(c, result->instance), 0);
	left_ms = next != NULL ? next->claim->deadline_ms - cell_meta(c)->claim_clock_ms : 0;
	k->skips_missed += left_ms > 0 && left_ms < ABANDONED_LEFT_MS;
}

void sim_claims_applied(struct world *w, const struct cell *c, const struct entry *e,
			const struct outcome *o)
{
	struct sim_claims *k = w->claims;

	if (k == NULL)
		return;
	k->created.n = 0;
	k->clock_ms = cell_meta(c)->claim_clock_ms;
	k->passes_over = cell_meta(c)->format >= CELL_FORMAT_ABSENCE;
	if (e->kind == ENTRY_EPOCH) {
		k->skips_missed = 0;
		k->tally.failovers += k->live != NULL;
		for (struct claim_record *r = k->live; r != NULL; r = r->next)
			r->due_ns += sim_stretched(w, FAILOVER_LOSS_NS);
	}
	if (entry_is_of_claims(e) && o->result.error != ERROR_EPOCH_CHANGED) {
		if (e->origin_epoch.n != cell_meta(c)->epoch.n)
			sim_fail(w, "C1: a former master's reading of the claim clock is applied");
		else if (e->kind == ENTRY_CLAIM_CLOCK)
			tick_applied(w, c, e);
		else
			request_applied(w, e, &o->result);
		if (e->kind == ENTRY_CLAIM_CLOCK)
			absence_check(w, e);
	}
	state_compare(w, c, e);
	skip_check(w, c, e, &o->result);
}

/* ---- promptness ----------------------------------------------------------------------------- */

/* Returns whether a job still waits for a lock that it got long ago, without a fault or a limit. */
static bool missed_its_grant(struct world *w, const struct claim_record *r)
{
	const struct claim_job *j = waiting_job(w, r);

	return r->token != 0 && !r->is_collected && j != NULL && is_undisturbed(w) &&
	       w->now_ns - time_later(r->granted_ns, j->sent_ns) > sim_stretched(w, COLLECT_NS);
}

/* Returns whether the lock waits for a job that has left, and that has never paused before. */
static bool blocks_its_lock(struct world *w, const struct claim_record *r)
{
	const struct claim_job *j = &w->claims->jobs[r->name.job];

	if (!w->claims->passes_over || r->token == 0 || r->is_collected || r->has_paused ||
	    claim_is_proxied(&r->name) || waiting_job(w, r) != NULL || !is_undisturbed(w))
		return false;
	return r->created_ns > time_later(w->elected_ns, w->claims->stalled_until_ns) &&
	       w->now_ns - time_later(r->granted_ns, j->done_ns) > sim_stretched(w, PASS_OVER_NS);
}

/* Followers restart to install a snapshot, and several may do so together. */
static bool quorum_is_restarting(const struct world *w)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < w->host_count; i++)
		count += w->now_ns - w->hosts[i].started_ns < sim_stretched(w, RESTART_NS);
	return count > w->options->replicas / 2;
}

void claims_check_progress(struct world *w)
{
	struct sim_claims *k = w->claims;

	/* During gray faults, a master may serve for a long time without being able to commit. */
	if (w->gray == NULL && sim_serving(w) != NULL && !quorum_is_restarting(w))
		k->healthy_ns += w->now_ns - k->probed_ns;
	k->probed_ns = w->now_ns;
	for (const struct claim_record *r = k->live; r != NULL; r = r->next) {
		if (k->healthy_ns > r->due_ns + sim_stretched(w, EXPIRY_SLACK_NS))
			exceeded(w, &r->name, "C3: a claim does not expire on time");
		if (missed_its_grant(w, r))
			exceeded(w, &r->name, "C3: a waiting job is not told of its grant");
		if (blocks_its_lock(w, r))
			exceeded(w, &r->name, "C7: the lock waits for a job that has left");
	}
}
