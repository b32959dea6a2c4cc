/* Validates Claim, Extend and Unclaim requests, checks their rights, and proposes their entries. */
#include "master/master_internal.h"

#include <inttypes.h>
#include <stdio.h>

#include "master/access/handle.h"
#include "wire/path.h"

/* New claims leave half of a client's pending calls to the claims that it already has. */
#define PENDING_NEW_MAX (MASTER_PENDING_OF_ONE_MAX / 2)

_Static_assert(WIRE_CLAIM_ID_MAX_BYTES == CLAIM_ID_MAX_BYTES, "ids have one limit");
_Static_assert(WIRE_CLAIM_REALM_MAX_BYTES == CLAIM_REALM_MAX_BYTES, "realms have one limit");
_Static_assert(WIRE_CLAIM_LIFE_MAX_NS / NS_PER_MS == CLAIM_LIFE_MAX_MS, "lives have one limit");

/* A request while it becomes an entry. */
struct draft {
	struct entry entry;
	const struct node *node;     /* NULL: it does not exist */
	const struct session *claim; /* NULL: it does not exist */
};

static bool request_is_valid(struct master *m, const struct inbound *in)
{
	const struct request *r = in->r;

	if (cell_meta(m->cell)->format < CELL_FORMAT_CLAIMS)
		reply_error(m, in->call, r->kind, ERROR_UNIMPLEMENTED,
			    "this cell supports claims only after `chubby upgrade finish`");
	else if (r->claim.id.size == 0)
		reply_error(m, in->call, r->kind, ERROR_INVALID_ARGUMENT,
			    "the claim's id is empty: use a unique id, such as a UUID");
	else if (r->kind != MESSAGE_UNCLAIM && (r->claim.life_ns < WIRE_CLAIM_LIFE_MIN_NS ||
						r->claim.life_ns > WIRE_CLAIM_LIFE_MAX_NS))
		reply_error(m, in->call, r->kind, ERROR_INVALID_ARGUMENT,
			    "a claim's time to live must be between 1 second and 7 days");
	else
		return true;
	return false;
}

static bool stamp_admits(struct master *m, const struct inbound *in, const struct draft *d)
{
	const struct claim_change *c = &d->entry.claim;
	const struct wire_stamp stamp = in->r->claim.stamp;
	int64_t limit_ns = TIME_NEVER;

	if (claim_stamp_is_current(&m->claims.stamps, c, in->stream, stamp))
		return true;
	if (d->entry.kind == ENTRY_EXTEND &&
	    claim_stamp_trails_extensions(&m->claims.stamps, c, stamp))
		return true;
	/* The request may be a late copy, for which the claim must not expire. */
	if (d->claim != NULL)
		limit_ns = (d->claim->claim->deadline_ms - c->clock_ms) * NS_PER_MS / 2;
	claim_renewals_pause(&m->claims.stamps, d->entry.kind, c, stamp, limit_ns);
	return false;
}

/* Answers the call if it must give way to a request that renewals have overtaken. */
static bool renewal_yields(struct master *m, const struct inbound *in, const struct draft *d)
{
	if (!claim_renewals_are_paused(&m->claims.stamps, d->entry.kind, &d->entry.claim))
		return false;
	claim_reply_retry(m, in->call, in->r->kind,
			  "another request about this claim goes first; send the request again");
	return true;
}

/* Fills in the fields that the three entries share. On failure it answers the call. */
static bool draft_begin(struct master *m, struct inbound *in, enum entry_kind kind, struct draft *d)
{
	const struct request *r = in->r;
	struct claim_change *c = &d->entry.claim;
	struct bytes path;
	const char *why = NULL;

	stream_used(m, in->stream);
	claim_stamps_advance(&m->claims.stamps, in->at->now_ns);
	if (!request_is_valid(m, in) || !path_resolve(m, in, r->claim.path, &path))
		return false;
	d->entry = (struct entry){.kind = kind, .guard_epoch = m->epoch};
	*c = (struct claim_change){
		.clock_ms = master_claim_clock_ms(m),
		.path = path,
		/* Without certificates, a caller has a name on the UNIX socket but not over TCP,
		 * and must find its claim by either route. */
		.principal = principal_stored(m->config.access.open ? BYTES_NONE : r->principal),
		.realm = r->claim.realm,
		.id = r->claim.id,
	};
	if (kind != ENTRY_UNCLAIM)
		c->life_ms = (r->claim.life_ns + NS_PER_MS - 1) / NS_PER_MS;
	d->node = cell_node_at(m->cell, path);
	d->claim = d->node != NULL
			   ? cell_claim(m->cell, d->node->instance, c->principal, c->realm, c->id)
			   : NULL;
	/* A principal that has lost its right may still release its own claim. */
	if ((kind != ENTRY_UNCLAIM || d->claim == NULL) &&
	    !path_allowed(m, r->principal, path, HANDLE_WRITE, &why))
		reply_error(m, in->call, r->kind, ERROR_PERMISSION_DENIED, why);
	else if (!stamp_admits(m, in, d))
		claim_reply_stale(m, in->call, r->kind);
	else
		return true;
	return false;
}

static bool caller_has_room(struct master *m, const struct inbound *in, const struct quota *q,
			    const struct draft *d)
{
	const bool is_new = d->entry.kind == ENTRY_CLAIM && d->claim == NULL;

	if (!admission_is_idle(&q->admission, &m->calls) &&
	    (quota_is_reached(q, QUOTA_PENDING) ||
	     (is_new && q->used[QUOTA_PENDING] >= PENDING_NEW_MAX))) {
		m->limited[QUOTA_PENDING]++;
		hit_by_client(&m->limit_hits, HIT_CHANGES,
			      is_new ? PENDING_NEW_MAX : MASTER_PENDING_OF_ONE_MAX, q);
		return false;
	}
	if (!admission_has_room(&q->admission, &m->calls, m->config.limits.pending, false)) {
		hit_by_client(&m->limit_hits, HIT_CELL_CHANGES, m->config.limits.pending, q);
		return false;
	}
	if (changes_are_full(m) && change_may_wait(m, in, &d->entry)) {
		hit_by_client(&m->limit_hits, HIT_QUEUED_CHANGES, 0, q);
		return false;
	}
	return true;
}

/* An earlier copy of the request may be in the log, so overload is never a final answer. */
static void draft_propose(struct master *m, struct inbound *in, struct draft *d)
{
	const struct wire_claim *asked = &in->r->claim;
	struct quota *q = quota_of_caller(m, in);
	struct open_call *c;

	if (!caller_has_room(m, in, q, d)) {
		claim_reply_retry(m, in->call, in->r->kind,
				  "too many operations are under way; send the request again");
		return;
	}
	if (d->entry.kind == ENTRY_CLAIM)
		lock_delay_end_if_over(m, in->at, d->node);
	if (d->entry.kind == ENTRY_CLAIM && d->claim != NULL)
		claim_caller_returns(m, claim_waiter_find(&m->claims.waiters, d->claim->id));
	if (d->entry.kind != ENTRY_EXTEND || asked->fencing_token != WIRE_CLAIM_LEAVE_TOKEN)
		claim_stamps_note(&m->claims.stamps, d->entry.kind, &d->entry.claim, in->stream);
	q->admission.latest_origin = propose(m, in->at, &d->entry);
	c = call_pend(m, in, q->admission.latest_origin);
	quota_call(c, q, QUOTA_PENDING);
	c->may_repeat = true;
	c->instance = d->node != NULL ? d->node->instance : 0;
	c->claim.held_until_ns = m->session_now_ns +
				 time_earlier(asked->wait_ns, WIRE_CLAIM_WAIT_MAX_NS);
	c->claim.life_ms = d->entry.claim.life_ms;
	c->claim.place = asked->place;
	c->claim.key = claim_stamp_key(&d->entry.claim);
	c->claim.stamp = claim_stamp_now(&m->claims.stamps);
	c->claim.is_last = asked->wait_ns > 0 && asked->wait_ns < WIRE_CLAIM_WAIT_MAX_NS;
	c->claim.is_stamped = asked->stamp.present;
}

/* Decides whether the entry may create its file. Such an entry waits for clients that have cached
 * the directory, so an existing file is recreated only if its deletion is under way. Returns false
 * if it has answered the call. */
static bool draft_plan_creation(struct master *m, const struct inbound *in, struct draft *d)
{
	struct claim_change *c = &d->entry.claim;
	const char *why = NULL;

	if (d->node != NULL) {
		const struct cached_path *p = cached_path_find(&m->cache, c->path);

		c->instance = d->node->instance;
		c->creates = d->claim == NULL && p != NULL && p->deletions > 0 &&
			     !access_is_acl_path(c->path) &&
			     creation_allowed(m, c->principal, c->path, NULL);
		return true;
	}
	if (!creation_allowed(m, c->principal, c->path, &why))
		reply_error(m, in->call, MESSAGE_CLAIM, ERROR_PERMISSION_DENIED, why);
	else if (access_is_acl_path(c->path))
		reply_error(m, in->call, MESSAGE_CLAIM, ERROR_INVALID_ARGUMENT,
			    "this path is reserved for ACLs: choose another path for the lock");
	else if (!parent_is_checked(m, c->path))
		reply_error(m, in->call, MESSAGE_CLAIM, ERROR_NOT_FOUND, claim_no_directory);
	else
		c->creates = true;
	return c->creates;
}

void claim_request(struct master *m, struct inbound *in)
{
	const struct wire_claim *asked = &in->r->claim;
	struct draft d;
	struct claim_change *c = &d.entry.claim;

	/* Without a plan, the entry cannot create a claim, even if a release precedes it. A
	 * request that continues a wait does not yield, because the lock would pass it over. */
	if (!draft_begin(m, in, ENTRY_CLAIM, &d) ||
	    (asked->place == 0 && (renewal_yields(m, in, &d) || !draft_plan_creation(m, in, &d))))
		return;
	c->mode = asked->mode == WIRE_LOCK_SHARED ? LOCK_SHARED : LOCK_EXCLUSIVE;
	c->try_only = asked->try_only;
	c->ephemeral = asked->ephemeral;
	c->principal_max = m->config.access.open ? 0 : CLAIMS_OF_ONE_MAX;
	c->owner = asked->owner;
	c->pid = asked->pid;
	c->host = text_shown(asked->host, CELL_TEXT_MAX_BYTES);
	/* The arguments of the command, which may include the id, are not stored. */
	c->command = text_shown(command_for_display(asked->command), CELL_TEXT_MAX_BYTES);
	draft_propose(m, in, &d);
}

/* Releases a claim whose grant did not reach its caller, unless another request about the claim has
 * been accepted since. The sender of that request may rely on the grant. */
static void grant_undo(struct master *m, const struct inbound *in, struct draft *d)
{
	if (!claim_stamp_is_latest(&m->claims.stamps, &d->entry.claim, in->r->claim.undoes))
		return;
	d->entry.kind = ENTRY_UNCLAIM;
	claim_stamps_note(&m->claims.stamps, ENTRY_UNCLAIM, &d->entry.claim, in->stream);
	propose(m, in->at, &d->entry);
}

void extend_request(struct master *m, struct inbound *in)
{
	struct draft d;

	if (!draft_begin(m, in, ENTRY_EXTEND, &d))
		return;
	if (in->r->claim.undoes.present) {
		grant_undo(m, in, &d);
		reply_error(m, in->call, MESSAGE_EXTEND, ERROR_LOCK_LOST, NULL);
		return;
	}
	if (renewal_yields(m, in, &d))
		return;
	d.entry.claim.token.n = in->r->claim.fencing_token;
	draft_propose(m, in, &d);
}

/* The entry is proposed even if the claim does not exist, because its Claim may be under way. */
void unclaim_request(struct master *m, struct inbound *in)
{
	struct draft d;
	struct claim_change *c = &d.entry.claim;

	if (!draft_begin(m, in, ENTRY_UNCLAIM, &d))
		return;
	changes_withdraw_claim(m, in->at, c);
	/* Cached readers must not delay a release. If there are any, the file is deleted later. */
	c->reaps = d.claim != NULL && d.node->ephemeral && d.node->kind == NODE_FILE;
	if (c->reaps && change_may_wait(m, in, &d.entry))
		c->reaps = false;
	draft_propose(m, in, &d);
}

/* The id is a secret, and stays out of the audit log. */
void claim_detail(const struct request *r, char text[AUDIT_DETAIL_BYTES])
{
	const char *mode = r->claim.mode == WIRE_LOCK_SHARED ? "shared, " : "exclusive, ";
	const struct bytes realm = r->claim.realm;
	size_t size = 0;

	text[0] = '\0';
	if (r->kind != MESSAGE_UNCLAIM)
		size = (size_t)snprintf(text, AUDIT_DETAIL_BYTES, "%sfor %" PRId64 " ms",
					r->kind == MESSAGE_CLAIM ? mode : "",
					r->claim.life_ns / NS_PER_MS);
	if (realm.size > 0)
		snprintf(text + size, AUDIT_DETAIL_BYTES - size, "%sas %.*s", size > 0 ? ", " : "",
			 (int)realm.size, (const char *)realm.data);
}
