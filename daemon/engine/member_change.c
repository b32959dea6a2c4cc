/*
 * Changes of the members that operators and new replicas ask for, and reasons to refuse them.
 *
 *   chubby member add ──► ADD: a learner whose incarnation is a token that the operator got
 *   chubbyd join ───────► JOIN: the token becomes the incarnation of the new disk, so it works once
 *   chubbyd run ────────► JOIN: the same with the incarnation of a disk that is damaged; or without
 *                         one, where the disk is blank: see may_readmit()
 */
#include "engine_internal.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* Time for which a member must be silent before its disk can be taken for gone. */
#define SILENT_NS (10 * NS_PER_S)
/* Time in which a replica is admitted again by itself only once: after a second loss the disk is
 * not the problem. */
#define READMIT_EVERY_NS (3600 * NS_PER_S)

enum error member_refuse(struct engine *e, enum error error, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(e->member_call.why, sizeof(e->member_call.why), format, arguments);
	va_end(arguments);
	return error;
}

static bool has_first_format(const struct engine *e)
{
	return e->config.first_format && e->member_list.now == NULL && e->member_list.next == NULL;
}

uint32_t engine_format(const struct engine *e)
{
	uint32_t format = e->cell != NULL ? cell_meta(e->cell)->format : 0;

	if (format != 0)
		return format;
	return has_first_format(e) ? 0 : ENGINE_FORMAT_MEMBERS;
}

struct engine_member *plan_find(struct member_plan *plan, struct replica_id replica)
{
	for (uint32_t i = 0; i < plan->count; i++) {
		if (replica_equal(plan->members[i].replica, replica))
			return &plan->members[i];
	}
	return NULL;
}

void plan_remove(struct member_plan *plan, const struct engine_member *m)
{
	size_t at = (size_t)(m - plan->members);

	/* The number of the removed member may soon belong to another one. */
	for (uint32_t i = 0; i < plan->count; i++) {
		if (replica_equal(plan->members[i].replaces, m->replica))
			plan->members[i].replaces.n = 0;
	}
	plan->count--;
	memmove(&plan->members[at], &plan->members[at + 1],
		(plan->count - at) * sizeof(plan->members[0]));
}

struct incarnation incarnation_of_bytes(struct bytes b)
{
	struct incarnation i = {0};

	CHECK(b.size == WIRE_INCARNATION_BYTES);
	for (int k = 0; k < 8; k++) {
		i.high = i.high << 8 | b.data[k];
		i.low = i.low << 8 | b.data[8 + k];
	}
	return i;
}

/* Returns how long ago this master heard the member. After more than SILENT_NS its disk may be
 * taken for gone. */
static int64_t silent_ns(const struct engine *e, int64_t now_ns, struct replica_id replica)
{
	int64_t heard_ns = e->started_ns;

	for (uint32_t i = 0; i < e->peer_count; i++) {
		if (replica_equal(e->peers[i].replica, replica) && e->peers[i].heard_ns > heard_ns)
			heard_ns = e->peers[i].heard_ns;
	}
	return replica_equal(replica, e->config.self) ? 0 : now_ns - heard_ns;
}

static void set_address(const char **to, char kept[WIRE_ADDRESS_MAX_BYTES + 1], struct bytes from)
{
	CHECK(from.size <= WIRE_ADDRESS_MAX_BYTES);
	if (from.size == 0)
		return;
	memcpy(kept, from.data, from.size);
	kept[from.size] = '\0';
	*to = kept;
}

static bool is_one_of(const char *address, const struct engine_member *m)
{
	return strcmp(address, m->address) == 0 || strcmp(address, m->peer_address) == 0;
}

/* Returns another member that has one of this member's addresses, or NULL. */
static const struct engine_member *same_address(const struct member_plan *plan,
						const struct engine_member *m)
{
	for (uint32_t i = 0; i < plan->count; i++) {
		const struct engine_member *other = &plan->members[i];

		if (other != m && !replica_equal(other->replica, m->replica) &&
		    (is_one_of(m->address, other) || is_one_of(m->peer_address, other)))
			return other;
	}
	return NULL;
}

/* ---- what operators ask --------------------------------------------------------------------- */

static struct replica_id free_id(struct member_plan *plan)
{
	struct replica_id id = {1};

	while (plan_find(plan, id) != NULL)
		id.n++;
	return id;
}

/* Gives the same replica another disk: it begins as a learner, and the old disk is no member any
 * more. */
static enum error add_again(struct engine *e, int64_t now_ns, struct engine_member *m,
			    const struct request *r)
{
	if (silent_ns(e, now_ns, m->replica) < SILENT_NS)
		return member_refuse(
			e, ERROR_BUSY,
			"replica %u is a member, and spoke within the last 10 seconds: stop it "
			"before its disk is replaced",
			m->replica.n);
	m->incarnation = incarnation_of_bytes(r->change_member.token);
	m->voting = false;
	m->stays_learner = r->change_member.stays_learner;
	return ERROR_OK;
}

static enum error add(struct engine *e, int64_t now_ns, struct member_plan *plan,
		      const struct request *r, struct replica_id *ret_who)
{
	struct replica_id id = r->change_member.replica, old = r->change_member.replaces;
	struct engine_member *m;

	if (r->change_member.token.size != WIRE_INCARNATION_BYTES)
		return member_refuse(e, ERROR_INVALID_ARGUMENT, "the token has 16 bytes");
	for (uint32_t i = 0; i < plan->count; i++) {
		*ret_who = plan->members[i].replica;
		if (incarnation_equal(plan->members[i].incarnation,
				      incarnation_of_bytes(r->change_member.token)))
			return ERROR_EXISTS;
	}
	if (id.n == 0)
		id = free_id(plan);
	*ret_who = id;
	if (id.n > REPLICA_ID_MAX)
		return member_refuse(e, ERROR_INVALID_ARGUMENT,
				     "the number of a replica is 1 to 255");
	m = plan_find(plan, id);
	if (old.n != 0 && plan_find(plan, old) == NULL)
		return member_refuse(e, ERROR_NOT_FOUND, "there is no replica %u to be replaced",
				     old.n);
	if (m == NULL) {
		if (plan->count == MEMBERS_MAX)
			return member_refuse(e, ERROR_GUARD_FAILED,
					     "a cell has at most %d members: remove one first",
					     MEMBERS_MAX);
		if (r->change_member.address.size == 0 || r->change_member.peer_address.size == 0)
			return member_refuse(
				e, ERROR_INVALID_ARGUMENT,
				"a new member needs an address for clients and one for the "
				"other replicas");
		m = &plan->members[plan->count++];
		*m = (struct engine_member){
			.replica = id,
			.incarnation = incarnation_of_bytes(r->change_member.token),
			.stays_learner = r->change_member.stays_learner,
			.replaces = old,
		};
	} else {
		enum error error = add_again(e, now_ns, m, r);

		if (error != ERROR_OK)
			return error;
	}
	set_address(&m->address, plan->address, r->change_member.address);
	set_address(&m->peer_address, plan->peer_address, r->change_member.peer_address);
	return ERROR_OK;
}

static enum error refuse_unknown(struct engine *e, struct replica_id replica)
{
	return member_refuse(e, ERROR_NOT_FOUND, "there is no replica %u", replica.n);
}

static bool left_just_now(const struct engine *e, struct replica_id replica)
{
	const struct paxos_membership *before = &e->member_list.history.before;

	for (uint32_t i = 0; i < before->count; i++) {
		if (replica_equal(before->members[i].replica, replica))
			return true;
	}
	return false;
}

static bool is_at_other_address(const struct engine_member *m, struct bytes expected)
{
	return expected.size > 0 && !bytes_equal(expected, bytes_of_text(m->peer_address));
}

/* Checks that all replicas can read the newest format of the log: older versions cannot. A replica
 * that is away may come back as an older version, unless an operator says that it is `gone` for
 * ever. */
static enum error upgrade_possible(struct engine *e, int64_t now_ns, struct replica_id gone)
{
	struct engine_peer *named = engine_peer(e, gone);

	if (gone.n != 0 && (named == NULL || named->connected))
		return member_refuse(e, ERROR_INVALID_ARGUMENT, "replica %u is %s", gone.n,
				     named == NULL ? "none of the others"
						   : "not gone: it is connected");
	if (named != NULL)
		named->gone = true;
	for (uint32_t i = 0; i < e->peer_count; i++) {
		const struct engine_peer *p = &e->peers[i];

		if (member_list_find(&e->member_list, p->replica) == NULL)
			continue;
		if (p->connected && !p->told)
			return member_refuse(e, ERROR_BUSY,
					     "replica %u has not said yet which version it has",
					     p->replica.n);
		if (p->gone)
			continue;
		if (!p->connected || now_ns - p->heard_ns > SILENT_NS)
			return member_refuse(
				e, ERROR_GUARD_FAILED,
				"replica %u does not answer, so its version is not known: "
				"start it, and say `chubby upgrade finish` again; or, "
				"if it is gone for ever, `chubby upgrade finish %u`",
				p->replica.n, p->replica.n);
		if (p->gossip.format < ENGINE_FORMAT)
			return member_refuse(
				e, ERROR_GUARD_FAILED,
				"replica %u still runs an older version (%s): upgrade it, "
				"and say `chubby upgrade finish` again",
				p->replica.n, p->version);
	}
	return ERROR_OK;
}

/* Changes the plan as an operator asks. EXISTS: the members are already as the request wants
 * them. */
static enum error change(struct engine *e, int64_t now_ns, struct member_plan *plan,
			 const struct request *r, struct replica_id *ret_who)
{
	struct engine_member *m = plan_find(plan, r->change_member.replica);

	*ret_who = r->change_member.replica;
	switch (r->change_member.change) {
	case WIRE_MEMBER_ADD:
		return add(e, now_ns, plan, r, ret_who);
	case WIRE_MEMBER_PROMOTE:
		if (m == NULL)
			return refuse_unknown(e, *ret_who);
		if (m->voting)
			return ERROR_EXISTS;
		m->voting = true;
		m->stays_learner = false;
		return ERROR_OK;
	case WIRE_MEMBER_REMOVE:
		if (m == NULL && left_just_now(e, *ret_who))
			return ERROR_EXISTS;
		if (m == NULL)
			return refuse_unknown(e, *ret_who);
		if (is_at_other_address(m, r->change_member.peer_address))
			return member_refuse(
				e, ERROR_GUARD_FAILED,
				"replica %u is at %s now: it has moved, or a new member "
				"has got its number; see `chubby member list`",
				m->replica.n, m->peer_address);
		plan_remove(plan, m);
		if (plan->count == 0)
			return member_refuse(e, ERROR_GUARD_FAILED,
					     "this is the last member of the cell");
		return ERROR_OK;
	case WIRE_MEMBER_ADDRESS:
		if (m == NULL)
			return refuse_unknown(e, *ret_who);
		if (bytes_equal(r->change_member.address, bytes_of_text(m->address)) &&
		    bytes_equal(r->change_member.peer_address, bytes_of_text(m->peer_address)))
			return ERROR_EXISTS;
		set_address(&m->address, plan->address, r->change_member.address);
		set_address(&m->peer_address, plan->peer_address, r->change_member.peer_address);
		return ERROR_OK;
	case WIRE_MEMBER_FINISH_UPGRADE:
		ret_who->n = 0;
		plan->raises_format = cell_meta(e->cell)->format < ENGINE_FORMAT;
		if (plan->raises_format)
			return upgrade_possible(e, now_ns, r->change_member.replica);
		return r->change_member.replica.n == 0 || m != NULL
			       ? ERROR_EXISTS
			       : refuse_unknown(e, r->change_member.replica);
	case WIRE_MEMBER_UNSPECIFIED:
		break;
	}
	return member_refuse(e, ERROR_INVALID_ARGUMENT, "the request does not say which change");
}

/* ---- what a new disk asks ------------------------------------------------------------------- */

/*
 * Returns OK if a blank disk may take a member's place without an operator. The member at this
 * address must have been silent for a while, and this may not happen again and again: two machines
 * with one name would replace each other for ever. Whether the others are a majority is checked by
 * paxos.
 */
static enum error may_readmit(struct engine *e, int64_t now_ns, const struct engine_member *m)
{
	struct engine_peer *p = engine_peer(e, m->replica);

	if (p == NULL || silent_ns(e, now_ns, m->replica) < SILENT_NS)
		return member_refuse(
			e, ERROR_BUSY,
			"replica %u spoke within the last 10 seconds: its disk is not taken for "
			"lost yet",
			m->replica.n);
	if (p->readmitted_ns != 0 && now_ns - p->readmitted_ns < READMIT_EVERY_NS)
		return member_refuse(
			e, ERROR_GUARD_FAILED,
			"replica %u lost its disk within the last hour already; `chubby member "
			"replace %u` admits it again",
			m->replica.n, m->replica.n);
	return ERROR_OK;
}

/* Returns OK if a new disk may take the place of the member whose incarnation it shows. If that
 * member is a voter that works, the asking replica has a copy of its disk: a replica that lost its
 * memory says so to the master. */
static enum error may_replace_disk(struct engine *e, int64_t now_ns, const struct engine_member *m)
{
	const struct engine_peer *p = engine_peer(e, m->replica);

	if (!m->voting || silent_ns(e, now_ns, m->replica) >= SILENT_NS ||
	    (p != NULL && p->gossip.state == WIRE_REPLICA_LOST))
		return ERROR_OK;
	return member_refuse(e, ERROR_BUSY,
			     "replica %u works, or did within the last 10 seconds; is this a copy "
			     "of its disk?",
			     m->replica.n);
}

static enum error join(struct engine *e, int64_t now_ns, struct member_plan *plan,
		       const struct request *r, struct replica_id *ret_who)
{
	struct engine_member *m = NULL;
	struct incarnation life;
	enum error error;

	if (r->join.incarnation.size != WIRE_INCARNATION_BYTES ||
	    (r->join.token.size != 0 && r->join.token.size != WIRE_INCARNATION_BYTES))
		return member_refuse(e, ERROR_INVALID_ARGUMENT,
				     "token and incarnation have 16 bytes each");
	life = incarnation_of_bytes(r->join.incarnation);
	for (uint32_t i = 0; i < plan->count; i++) {
		struct engine_member *each = &plan->members[i];

		*ret_who = each->replica;
		if (incarnation_equal(each->incarnation, life))
			return ERROR_EXISTS;
		if (r->join.token.size > 0
			    ? incarnation_equal(each->incarnation,
						incarnation_of_bytes(r->join.token))
			    : bytes_equal(bytes_of_text(each->peer_address), r->join.peer_address))
			m = each;
	}
	if (m == NULL && r->join.token.size > 0)
		return member_refuse(
			e, ERROR_NOT_FOUND,
			"the token is not known, or was used already: `chubby member add` makes "
			"a new one");
	if (m == NULL)
		return member_refuse(
			e, ERROR_NOT_FOUND,
			"no member of this cell has the address %.*s: `chubby member add` admits "
			"new ones",
			(int)r->join.peer_address.size, (const char *)r->join.peer_address.data);
	*ret_who = m->replica;
	error = r->join.token.size > 0 ? may_replace_disk(e, now_ns, m) : may_readmit(e, now_ns, m);
	if (error != ERROR_OK)
		return error;
	m->incarnation = life;
	m->voting = false;
	set_address(&m->address, plan->address, r->join.address);
	set_address(&m->peer_address, plan->peer_address, r->join.peer_address);
	return ERROR_OK;
}

/* ---- all of that ---------------------------------------------------------------------------- */

enum error member_plan_change(struct engine *e, int64_t now_ns, const struct request *r,
			      struct member_plan *plan, struct replica_id *ret_who)
{
	const struct engine_member *twin, *m;
	enum error error = r->kind == MESSAGE_JOIN ? join(e, now_ns, plan, r, ret_who)
						   : change(e, now_ns, plan, r, ret_who);

	if (error != ERROR_OK)
		return error;
	if (has_first_format(e) &&
	    (r->kind == MESSAGE_JOIN || r->change_member.change != WIRE_MEMBER_FINISH_UPGRADE))
		return member_refuse(
			e, ERROR_GUARD_FAILED,
			"this cell can still go back to an older version, which knows no "
			"changes of members: say `chubby upgrade finish` first");
	m = plan_find(plan, *ret_who);
	twin = m != NULL ? same_address(plan, m) : NULL;
	if (twin != NULL)
		return member_refuse(e, ERROR_INVALID_ARGUMENT, "replica %u has this address",
				     twin->replica.n);
	return ERROR_OK;
}
