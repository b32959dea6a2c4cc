/* Asks admin/replicas/quorum.h whether replicas may stop, using status replies, which older
 * versions send too. A voter counts only if it answers for itself, since hearsay may be stale. */
#include <string.h>
#include <time.h>

#include "admin.h"
#include "base/clock.h"
#include "wire/renewal.h"

#define SERVER_TIMEOUT_NS (1500 * NS_PER_MS)
#define AGAIN_NS (250 * NS_PER_MS)
/* Under load a follower never has the latest slot, so it gets this long to reach a given one. */
#define CATCH_UP_NS (2 * NS_PER_S)
#define PROGRESS_EVERY_NS (30 * NS_PER_S)
#define REASON_BYTES 768

struct question {
	const struct replica_id *replicas;
	uint32_t count;
	bool waits, needs_standbys;
	uint64_t goal_slot;
	int64_t settle_until_ns; /* clients get at most this long to connect */
	int64_t goal_ns;         /* when the goal was set; 0: never */
	struct asked asked[ASKED_MAX];
	uint32_t asked_count;
	const struct asked *master;
};

struct verdict {
	enum error error; /* OK: yes; BUSY: no; otherwise the question cannot be answered */
	uint32_t remaining, lagging, quorum;
	int64_t standby_wait_ns; /* 0: the answer does not depend on standby connections */
	char reason[REASON_BYTES];
};

static bool is_named(const struct question *q, struct replica_id id)
{
	for (uint32_t i = 0; i < q->count; i++) {
		if (replica_equal(q->replicas[i], id))
			return true;
	}
	return false;
}

/* Explains that the tool cannot ask one of the replicas in `set`, and returns whether that is so.
 * Waiting does not bring a certificate, so that error is final. */
static bool blame_tool(const struct question *q, const struct status_quorum *s, uint32_t set,
		       struct verdict *v)
{
	const uint32_t refusing = set & s->wants_certificate;
	const uint32_t blamed = refusing != 0 ? refusing : set & s->hidden;
	const struct wire_replica_status *r;

	if (blamed == 0)
		return false;
	r = &q->master->reply.status.replicas[__builtin_ctz(blamed)];
	if (refusing != 0) {
		v->error = ERROR_UNAUTHENTICATED;
		(void)snprintf(v->reason, sizeof(v->reason),
			       "replica %u requires a certificate: %s", r->id.n,
			       status_certificate_advice);
	} else if (status_distrust(q->asked, q->asked_count, r->address) != NULL) {
		(void)snprintf(v->reason, sizeof(v->reason), "replica %u cannot be asked: %s",
			       r->id.n, status_distrust(q->asked, q->asked_count, r->address));
	} else {
		(void)snprintf(
			v->reason, sizeof(v->reason),
			"%sreplica %u is unreachable from this machine at %.*s, although "
			"replica %u hears it: check the route, or list an address that works "
			"in --servers",
			status_leads(q->master) ? "" : "no master answers: ", r->id.n,
			(int)r->address.size, (const char *)r->address.data,
			q->master->reply.status.replica.n);
	}
	return true;
}

static void judge_quorum(const struct question *q, struct verdict *v)
{
	struct status_quorum s = status_quorum(q->asked, q->asked_count, q->master);
	const uint32_t voters = quorum_voters(&s.view);
	struct quorum_verdict judged;
	uint32_t leaving = 0;

	for (uint32_t i = 0; i < s.view.count; i++) {
		struct quorum_replica *r = &s.view.replicas[i];
		const struct asked *a = status_answer_of(q->asked, q->asked_count, r->id);

		r->behind |= a != NULL && status_own_word(a)->chosen_slot < q->goal_slot;
		if (is_named(q, r->id))
			leaving |= 1u << i;
		else if (r->voting && quorum_defect_of(&s.view, r->id) == QUORUM_BEHIND)
			v->lagging++;
	}
	judged = quorum_judge(&s.view, voters, leaving | s.hidden);
	v->error = judged.holds ? ERROR_OK : ERROR_BUSY;
	v->remaining = judged.healthy;
	v->quorum = judged.quorum;
	if (!judged.holds && quorum_judge(&s.view, voters, leaving).holds &&
	    blame_tool(q, &s, voters & ~leaving, v))
		return;
	(void)snprintf(v->reason, sizeof(v->reason),
		       "%u healthy voter%s would remain, and the quorum is %u%s%s", v->remaining,
		       v->remaining == 1 ? "" : "s", v->quorum,
		       judged.reason[0] != '\0' ? "; " : "", judged.reason);
}

/* Returns whether a follower names a master that the tool cannot ask, and explains that. */
static bool master_is_hidden(const struct question *q, struct verdict *v)
{
	struct status_quorum s;

	if (q->master == NULL)
		return false;
	s = status_quorum(q->asked, q->asked_count, q->master);
	return blame_tool(q, &s, quorum_set_of(&s.view, s.view.master), v);
}

/* Turns a yes into a no until each voter that would remain has run for as long as the holders take
 * to open their standby connections. */
static void await_standbys(const struct question *q, struct verdict *v)
{
	const struct reply *r = &q->master->reply;
	const int64_t settle_ns = renewal_settle_ns(
		renewal_return_within_ns(r->status.session_count - r->status.guest_count));

	if (v->error != ERROR_OK || !q->needs_standbys)
		return;
	for (uint32_t i = 0; i < r->status.replica_count; i++) {
		const struct wire_replica_status *s = &r->status.replicas[i];
		const struct asked *a = status_answer_of(q->asked, q->asked_count, s->id);

		if (a == NULL || !status_counts(s) || is_named(q, s->id) ||
		    settle_ns - a->reply.status.uptime_ns <= v->standby_wait_ns)
			continue;
		v->error = ERROR_BUSY;
		v->standby_wait_ns = settle_ns - a->reply.status.uptime_ns;
		(void)snprintf(v->reason, sizeof(v->reason),
			       "clients need another %lld s to open their standby connections to "
			       "replica %u%s",
			       (long long)((v->standby_wait_ns + NS_PER_S - 1) / NS_PER_S), s->id.n,
			       q->waits ? "" : "; use --wait");
	}
}

/* Turns a yes into a no while clients are connecting to a voter that would remain, or to the
 * master. */
static void await_clients(const struct question *q, struct verdict *v)
{
	const struct reply *r = &q->master->reply;

	if (v->error != ERROR_OK || (!q->needs_standbys && clock_now_ns() >= q->settle_until_ns))
		return;
	for (uint32_t i = 0; i < r->status.replica_count; i++) {
		const struct wire_replica_status *s = &r->status.replicas[i];

		if (!s->settling || !status_counts(s) ||
		    (is_named(q, s->id) && !replica_equal(s->id, r->status.master)))
			continue;
		v->error = ERROR_BUSY;
		(void)snprintf(v->reason, sizeof(v->reason),
			       "clients are still connecting to replica %u, which can take up to a "
			       "minute%s",
			       s->id.n, q->waits ? "" : "; use --wait");
	}
}

/* Open connections outlive a bad renewal, but a restarted replica needs new ones. */
static void check_certificates(const struct question *q, struct verdict *v)
{
	char *fault = v->error == ERROR_OK ? status_peer_fault(q->asked, q->asked_count) : NULL;

	if (fault == NULL)
		return;
	v->error = ERROR_BUSY;
	(void)snprintf(v->reason, sizeof(v->reason), "the replicas could not reconnect: %s", fault);
	free(fault);
}

/* Returns a named replica that is not a member, or 0. */
static uint32_t find_stranger(const struct question *q)
{
	const struct reply *r = &q->master->reply;

	for (uint32_t i = 0; i < q->count; i++) {
		bool is_member = false;

		for (uint32_t k = 0; k < r->status.replica_count; k++)
			is_member |= replica_equal(r->status.replicas[k].id, q->replicas[i]);
		if (!is_member)
			return q->replicas[i].n;
	}
	return 0;
}

static void judge_members(struct question *q, struct verdict *v)
{
	const uint32_t stranger = find_stranger(q);

	if (stranger != 0) {
		v->error = ERROR_NOT_FOUND;
		(void)snprintf(v->reason, sizeof(v->reason),
			       "there is no replica %u: see `chubby member list`", stranger);
		return;
	}
	if (q->goal_ns == 0) {
		q->goal_slot = status_own_word(q->master)->chosen_slot;
		q->goal_ns = clock_now_ns();
	}
	judge_quorum(q, v);
	check_certificates(q, v);
	await_standbys(q, v);
	await_clients(q, v);
}

/* Prefers a refusal, such as that of a certificate, to silence. */
static const struct chubby_error *best_error(const struct question *q)
{
	for (uint32_t i = 0; i < q->asked_count; i++) {
		const struct chubby_error *e = &q->asked[i].error;

		if (e->code == CHUBBY_UNAUTHENTICATED || e->code == CHUBBY_PERMISSION_DENIED ||
		    e->code == CHUBBY_WRONG_CELL)
			return e;
	}
	return NULL;
}

static struct verdict judge(const struct cli *c, struct chubby_operator *o, struct question *q,
			    int64_t timeout_ns)
{
	struct verdict v = {.error = ERROR_UNAVAILABLE};
	const char *reason = NULL;

	q->asked_count = status_ask(c, o, timeout_ns, q->asked);
	q->master = status_members(q->asked, q->asked_count);
	if (q->master == NULL && best_error(q) != NULL) {
		v.error = (enum error)best_error(q)->code;
		reason = best_error(q)->message;
	} else if (q->master == NULL || !status_leads(q->master) || q->master->removed) {
		if (!master_is_hidden(q, &v))
			reason = "no master answers: see `chubby status`";
	} else if (status_two_cells(q->asked, q->asked_count, q->master) != NULL) {
		reason = "the servers belong to different cells: see `chubby status`";
	} else if (status_stall(q->asked, q->asked_count, q->master) != NULL) {
		reason = "the cell is not committing: see `chubby doctor`";
	} else {
		judge_members(q, &v);
	}
	if (reason != NULL)
		(void)snprintf(v.reason, sizeof(v.reason), "%.*s", REASON_BYTES - 1, reason);
	status_release(q->asked, q->asked_count);
	return v;
}

static bool may_change(const struct verdict *v)
{
	return v->error == ERROR_BUSY || v->error == ERROR_UNAVAILABLE;
}

static json_t *verdict_json(const struct question *q, const struct verdict *v)
{
	return json_pack("{s:b, s:s, s:i, s:i, s:o*}", "can_stop", v->error == ERROR_OK, "reason",
			 v->reason, "remaining", (int)v->remaining, "quorum", (int)v->quorum,
			 "standby_wait_ms",
			 q->needs_standbys ? json_integer(v->standby_wait_ns / NS_PER_MS) : NULL);
}

static int show(const struct cli *c, const struct question *q, const struct verdict *v)
{
	const bool is_safe = v->error == ERROR_OK;

	if (!is_safe && !may_change(v))
		say("%s", v->reason);
	else if (!c->json)
		printf("%s: %s\n", is_safe ? "yes" : "no", v->reason);
	else if (print_json(verdict_json(q, v)) != 0)
		return 1;
	return is_safe ? 0 : error_exit_code(v->error);
}

int can_stop(const struct cli *c, struct chubby_operator *o, const struct replica_id replicas[],
	     uint32_t count, bool waits, bool needs_standbys)
{
	const int64_t limit_ns = c->settings.timeout_ms * NS_PER_MS;
	const int64_t until_ns = limit_ns >= 0 ? clock_now_ns() + limit_ns : TIME_NEVER;
	const int64_t timeout_ns = !waits && limit_ns > 0 ? limit_ns : SERVER_TIMEOUT_NS;
	struct question q = {.replicas = replicas,
			     .count = count,
			     .waits = waits,
			     .needs_standbys = needs_standbys,
			     .settle_until_ns = clock_now_ns() + RENEWAL_SETTLE_MAX_NS};
	char said[REASON_BYTES] = "";
	int64_t progress_at_ns = 0;

	for (;;) {
		const struct verdict v = judge(c, o, &q, timeout_ns);
		const int64_t now_ns = clock_now_ns();
		const bool may_catch_up = v.lagging > 0 && v.remaining + v.lagging >= v.quorum &&
					  now_ns < q.goal_ns + CATCH_UP_NS;

		if (!may_change(&v) || (!may_catch_up && (!waits || now_ns >= until_ns)))
			return show(c, &q, &v);
		if (!may_catch_up) {
			const bool counts_down = v.standby_wait_ns > 0;

			if (counts_down ? now_ns >= progress_at_ns : strcmp(said, v.reason) != 0) {
				say("waiting: %s", v.reason);
				progress_at_ns = counts_down ? now_ns + PROGRESS_EVERY_NS : 0;
			}
			memcpy(said, v.reason, sizeof(said));
			q.goal_ns = 0;
		}
		nanosleep(&(struct timespec){.tv_nsec = AGAIN_NS}, NULL);
	}
}
