/*
 * Calls about the members, and changes that the master makes by itself: a learner that has caught
 * up gets a vote, then the member that it replaces is removed.
 *
 * Each of these is one change in the log. A call is answered when its change is complete: then the
 * next change may follow, and a removed replica may be switched off. A request may be repeated: if
 * its change was made already, the answer is success.
 */
#include "engine_internal.h"

#include <stdio.h>
#include <string.h>

#define CHECK_EVERY_NS (100 * NS_PER_MS)

void members_init(struct engine *e)
{
	member_list_init(&e->member_list, e->config.member_count, e->config.members);
	buffer_init(&e->member_call.members, CELL_MEMBERS_MAX_BYTES);
	e->member_call.check_at_ns = TIME_NEVER;
	engine_peers_update(e);
}

void members_release(struct engine *e)
{
	member_list_release(&e->member_list);
	buffer_release(&e->member_call.members);
}

const struct engine_member *engine_members(const struct engine *e, uint32_t *ret_count)
{
	*ret_count = e->member_list.count;
	return e->member_list.members;
}

bool engine_read_members(struct bytes told,
			 void (*each)(void *context, const struct engine_member *m), void *context)
{
	struct engine_member nobody = {.replica = {1}, .address = "", .peer_address = ""};
	struct member_list list;
	bool sound;

	member_list_init(&list, 1, &nobody);
	sound = member_list_load(&list, told);
	for (uint32_t i = 0; sound && i < list.count; i++)
		each(context, &list.members[i]);
	member_list_release(&list);
	return sound;
}

void members_loaded(struct engine *e)
{
	struct bytes kept = cell_meta(e->cell)->members;

	e->members_unknown = kept.size > 0 && !member_list_load(&e->member_list, kept);
	engine_peers_update(e);
	e->peers_changed = true; /* the state may be of a later format */
}

bool members_self_removed(const struct engine *e)
{
	const struct paxos_history *h = &e->member_list.history;
	struct incarnation own = engine_incarnation(e);

	return membership_member(&h->now, e->config.self, own) == NULL &&
	       membership_member(&h->next, e->config.self, own) == NULL;
}

static void tell_members(struct engine *e)
{
	const struct paxos_membership *now = &e->member_list.history.now;
	char text[256] = "";
	size_t size = 0;

	for (uint32_t i = 0; i < now->count && size < sizeof(text) - 24; i++)
		size += (size_t)snprintf(text + size, sizeof(text) - size, "%s%u%s",
					 i > 0 ? ", " : "", now->members[i].replica.n,
					 now->members[i].voting ? "" : " (no vote)");
	engine_note(e, ENGINE_INFO, "the members are replicas %s", text);
	if (members_self_removed(e))
		engine_note(e, ENGINE_ERROR, "this replica takes no part: %s",
			    paxos_trouble(e->paxos));
}

void members_applied(struct engine *e, struct slot slot, const struct value *value)
{
	struct master_server servers[MEMBERS_MAX];
	bool pending = e->member_list.history.next.count > 0;
	uint32_t format = codec_change_format(value);
	struct buffer kept;

	/* A state that was made anew has the latest members, so its list may know this change. */
	if (format != 0) {
		cell_raise_format(e->cell, format);
		e->peers_changed = true;
	}
	if (!member_list_applied(&e->member_list, slot, value))
		return;
	buffer_init(&kept, CELL_MEMBERS_MAX_BYTES);
	member_list_save(&e->member_list, &kept);
	cell_set_members(e->cell, buffer_view(&kept));
	buffer_release(&kept);
	engine_peers_update(e);
	e->peers_changed = true;
	if (e->master != NULL)
		master_set_servers(e->master, servers, engine_servers(e, servers));
	if (e->paxos != NULL && pending)
		tell_members(e);
	e->member_call.check_at_ns = 0;
}

/* ---- answers -------------------------------------------------------------------------------- */

void members_reply(struct engine *e, struct call_id call, const struct reply *r)
{
	struct member_call *w = &e->member_call;

	CHECK(!w->answered);
	w->answered = true;
	w->answer_to = call;
	w->reply = *r;
}

bool members_answer(struct engine *e)
{
	struct member_call *w = &e->member_call;

	if (!w->answered)
		return false;
	w->answered = false;
	if (e->answer_capacity == 0) {
		e->answer_capacity = 16;
		e->answers = mem_realloc_array(e->answers, e->answer_capacity, sizeof(*e->answers));
	}
	e->answers[0] = (struct engine_answer){w->answer_to, &w->reply};
	e->out.answer_count = 1;
	e->out.answers = e->answers;
	return true;
}

static void answer_not_master(struct engine *e, int64_t now_ns, struct call_id call,
			      enum message_kind kind)
{
	struct replica_id leader = paxos_leader(e->paxos, now_ns);
	const struct engine_member *m = member_list_find(&e->member_list, leader);
	struct reply r = {.kind = kind, .error = ERROR_NOT_MASTER};

	if (m != NULL && !replica_equal(leader, e->config.self))
		r.master_address = engine_address(e, m);
	members_reply(e, call, &r);
}

static void answer_refusal(struct engine *e, struct call_id call, enum message_kind kind,
			   enum error error)
{
	struct reply r = {
		.kind = kind,
		.error = error,
		.message = bytes_of_text(e->member_call.why),
	};

	members_reply(e, call, &r);
}

static void answer_done(struct engine *e)
{
	struct member_call *w = &e->member_call;
	const struct engine_member *m = member_list_find(&e->member_list, w->replica);
	const struct cell_meta *meta = cell_meta(e->cell);
	struct reply r = {.kind = w->kind, .revision = meta->revision.n};

	if (w->kind == MESSAGE_CHANGE_MEMBER) {
		r.change_member.replica = w->replica;
	} else if (m == NULL || !incarnation_equal(m->incarnation, w->incarnation)) {
		/* The next change already names another member there. */
		r.error = ERROR_CANCELLED;
	} else {
		buffer_clear(&w->members);
		member_list_save(&e->member_list, &w->members);
		r.join.cell = meta->name;
		r.join.cell_id_high = meta->cell_id_high;
		r.join.cell_id_low = meta->cell_id_low;
		r.join.handle_key = (struct bytes){meta->handle_key, sizeof(meta->handle_key)};
		/* The new replica begins with the same cell that the others began with. */
		r.join.created_unix_ms = cell_node_at(e->cell, bytes_of_text("/"))->created_unix_ms;
		r.join.replica = m->replica;
		r.join.address = bytes_of_text(m->address);
		r.join.peer_address = bytes_of_text(m->peer_address);
		r.join.members = buffer_view(&w->members);
	}
	members_reply(e, w->call, &r);
	w->call.n = 0;
}

/* Answers a call whose change is complete. But a master that lost its lease has dropped what it had
 * not proposed yet. */
static void answer_complete(struct engine *e)
{
	struct member_call *w = &e->member_call;

	if (e->member_list.history.now.slot.n > w->before.n) {
		answer_done(e);
		return;
	}
	answer_refusal(e, w->call, w->kind,
		       member_refuse(e, ERROR_CANCELLED,
				     "nothing was changed, since the master lost its lease "
				     "meanwhile: ask again"));
	w->call.n = 0;
}

/* ---- changes -------------------------------------------------------------------------------- */

bool members_are_settled(const struct engine *e)
{
	return e->member_list.history.next.count == 0 &&
	       e->member_list.history.now.slot.n == paxos_history(e->paxos)->now.slot.n &&
	       paxos_change_complete(e->paxos);
}

static enum error propose(struct engine *e, int64_t now_ns, const struct member_plan *plan)
{
	static const uint8_t format = ENGINE_FORMAT;
	struct paxos_membership members = {0};
	struct buffer about;
	const char *why = NULL;
	enum error error;

	buffer_init(&about, HISTORY_ABOUT_MAX_BYTES);
	if (!member_list_encode(plan->members, plan->count, &members, &about) ||
	    (plan->raises_format && !buffer_append(&about, (struct bytes){&format, 1})))
		error = member_refuse(e, ERROR_INVALID_ARGUMENT, "an address is HOST:PORT");
	else
		error = quorum_view_check_change(e, now_ns, &members);
	if (error == ERROR_OK)
		error = paxos_change(e->paxos, now_ns, &members, buffer_view(&about), &why);
	buffer_release(&about);
	if (why != NULL)
		return member_refuse(e, error, "%s", why);
	return error;
}

/* Copies the members as they are; BUSY while they are about to change. */
static enum error plan_begin(struct engine *e, struct member_plan *plan)
{
	if (!members_are_settled(e))
		return member_refuse(e, ERROR_BUSY, "another change of the members is under way");
	plan->count = e->member_list.count;
	plan->raises_format = false;
	memcpy(plan->members, e->member_list.members, sizeof(plan->members));
	return ERROR_OK;
}

/* ---- requests ------------------------------------------------------------------------------- */

static enum error request_change(struct engine *e, int64_t now_ns, const struct request *r,
				 struct replica_id *ret_who)
{
	struct member_plan plan;
	enum error error;

	if (e->member_call.call.n != 0)
		return member_refuse(e, ERROR_BUSY, "another change of the members is under way");
	error = plan_begin(e, &plan);
	if (error == ERROR_OK)
		error = member_plan_change(e, now_ns, r, &plan, ret_who);
	if (error == ERROR_OK)
		error = propose(e, now_ns, &plan);
	if (error == ERROR_OK && r->kind == MESSAGE_JOIN && r->join.token.size == 0) {
		struct engine_peer *p = engine_peer(e, *ret_who);

		/* The first disk of a new member does not replace a lost one. */
		if (p->heard_ns != 0 || member_list_find(&e->member_list, *ret_who)->voting)
			p->readmitted_ns = now_ns;
	}
	/* A new member does not inherit the disk losses of a former member with its id. */
	if (error == ERROR_OK && member_list_find(&e->member_list, *ret_who) == NULL &&
	    engine_peer(e, *ret_who) != NULL)
		engine_peer(e, *ret_who)->readmitted_ns = 0;
	return error;
}

bool members_admit(struct engine *e, struct engine_time at, struct call_id call,
		   const struct request *r)
{
	struct bytes name = cell_meta(e->cell)->name;
	struct reply refusal;

	/* A replica that is behind does not know the roles of all principals yet. */
	if (e->master != NULL && master_refuses(e->master, r, &refusal, e->member_call.why) &&
	    (engine_serves(e, at.now_ns) || refusal.error == ERROR_UNAUTHENTICATED)) {
		master_audit(e->master, r, refusal.error, refusal.message);
		members_reply(e, call, &refusal);
		return false;
	}
	if (!engine_serves(e, at.now_ns)) {
		answer_not_master(e, at.now_ns, call, r->kind);
		return false;
	}
	if (r->cell.size > 0 && !bytes_equal(r->cell, name)) {
		answer_refusal(e, call, r->kind,
			       member_refuse(e, ERROR_WRONG_CELL, "this is cell %.*s",
					     (int)name.size, (const char *)name.data));
		return false;
	}
	return true;
}

void members_request(struct engine *e, struct engine_time at, struct call_id call,
		     const struct request *r)
{
	struct member_call *w = &e->member_call;
	struct replica_id who = {0};
	enum error error;

	if (!members_admit(e, at, call, r))
		return;
	error = request_change(e, at.now_ns, r, &who);
	if (e->master != NULL && (error == ERROR_OK || error == ERROR_EXISTS))
		master_audit(e->master, r, ERROR_OK, BYTES_NONE);
	if (error != ERROR_OK && error != ERROR_EXISTS) {
		answer_refusal(e, call, r->kind, error);
		return;
	}
	w->call = call;
	w->kind = r->kind;
	w->replica = who;
	if (r->kind == MESSAGE_JOIN)
		w->incarnation = incarnation_of_bytes(r->join.incarnation);
	w->before = e->member_list.history.now.slot;
	if (error == ERROR_EXISTS)
		answer_done(e);
	w->check_at_ns = at.now_ns;
}

void members_call_gone(struct engine *e, struct call_id call)
{
	if (e->member_call.call.n == call.n)
		e->member_call.call.n = 0;
}

/* ---- what the master does by itself --------------------------------------------------------- */

/* Gives a vote to a learner that has caught up; then removes the member that it replaces. Returns
 * false if no member waits for that. */
static bool advance_members(struct engine *e, int64_t now_ns)
{
	bool waits = false;

	for (uint32_t i = 0; i < e->member_list.count; i++) {
		const struct engine_member *m = &e->member_list.members[i];
		const struct engine_member *old = member_list_find(&e->member_list, m->replaces);
		struct member_plan plan = {0};

		if ((m->voting || m->stays_learner) && (!m->voting || old == NULL))
			continue;
		waits = true;
		if (plan_begin(e, &plan) != ERROR_OK)
			continue;
		if (m->voting) {
			plan.members[i].replaces.n = 0;
			plan_remove(&plan, plan_find(&plan, old->replica));
		} else {
			plan.members[i].voting = true;
		}
		if (propose(e, now_ns, &plan) != ERROR_OK)
			continue;
		if (m->voting)
			engine_note(e, ENGINE_INFO, "replica %u replaces replica %u", m->replica.n,
				    old->replica.n);
		else
			engine_note(e, ENGINE_INFO, "replica %u has caught up: it gets a vote",
				    m->replica.n);
		return true;
	}
	return waits;
}

void members_other_master(struct engine *e, int64_t now_ns)
{
	struct member_call *w = &e->member_call;

	if (w->call.n == 0 || w->answered)
		return;
	answer_not_master(e, now_ns, w->call, w->kind);
	w->call.n = 0;
}

void members_tick(struct engine *e, struct engine_time at)
{
	struct member_call *w = &e->member_call;
	struct replica_id leader = paxos_leader(e->paxos, at.now_ns);
	bool waits = false;

	if (at.now_ns < w->check_at_ns || w->answered)
		return;
	if (engine_serves(e, at.now_ns)) {
		if (w->call.n != 0 && members_are_settled(e))
			answer_complete(e);
		waits = advance_members(e, at.now_ns);
	} else if (engine_epoch(e).n != 0) {
		waits = true; /* its lease ran out, perhaps for a moment */
	} else if (leader.n != 0 && !replica_equal(leader, e->config.self)) {
		members_other_master(e, at.now_ns);
	}
	w->check_at_ns = waits || w->call.n != 0 ? at.now_ns + CHECK_EVERY_NS : TIME_NEVER;
}

int64_t members_next_tick(const struct engine *e)
{
	return e->member_call.check_at_ns;
}
