/*
 * Passes the output of each layer on, one step at a time, in the order that their headers demand.
 * Each call into the master ends its step. So the clock, which is read again for the next step, is
 * later than everything that an answer was made of.
 */
#include "engine_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "wire/path.h"

/* Most slots that may be left for the next turn; a replica that catches up has many. */
#define CHOSEN_LEFT_MAX 16384u

_Static_assert(CELL_BATCH_MAX <= PAXOS_SLOT_WEIGHT, "a slot has room for 128 small entries");

void engine_output_init(struct engine *e)
{
	for (uint32_t kind = 0; kind < MESSAGE_KIND_END; kind++)
		e->not_master_replies[kind] = (struct reply){.kind = (enum message_kind)kind,
							     .error = ERROR_NOT_MASTER};
	arena_init(&e->entry_arena, ENTRY_ARENA_MAX_BYTES);
	buffer_init(&e->entry_bytes, VALUE_MAX_BYTES);
}

static void notes_forget(struct engine *e)
{
	for (uint32_t i = 0; i < e->note_count; i++)
		free(e->notes[i].text);
	e->note_count = 0;
}

static void refusals_forget(struct engine *e)
{
	for (uint32_t i = 0; i < e->refusal_count; i++)
		free(e->refusals[i].reason);
	e->refusal_count = 0;
}

void engine_output_release(struct engine *e)
{
	struct chosen_queue *q = &e->chosen;

	while (q->next < q->count)
		value_unref(q->slots[q->next++].value);
	value_unref(q->done);
	free(q->slots);
	notes_forget(e);
	free(e->notes);
	free(e->answers);
	refusals_forget(e);
	free(e->refusals);
	arena_release(&e->entry_arena);
	buffer_release(&e->entry_bytes);
}

/* ---- the master's output -------------------------------------------------------------------- */

static bool lease_runs(const struct engine *e, int64_t now_ns)
{
	return now_ns < paxos_lease_until(e->paxos);
}

bool engine_serves(const struct engine *e, int64_t now_ns)
{
	return e->epoch.n != 0 && paxos_role(e->paxos) == PAXOS_MASTER && lease_runs(e, now_ns);
}

/* Returns the reply, or NOT_MASTER if the lease that the reply needs has run out by `now_ns`: the
 * state was read, or a session's lease extended, before that time. */
static const struct reply *reply_now(const struct engine *e, const struct master_reply *r,
				     int64_t now_ns)
{
	return r->needs_lease && !lease_runs(e, now_ns) ? &e->not_master_replies[r->reply.kind]
							: &r->reply;
}

enum error engine_propose(struct engine *e, struct engine_time at, const struct entry *entry)
{
	enum error error;

	buffer_clear(&e->entry_bytes);
	error = codec_encode_entry(entry, &e->entry_bytes);
	if (error != ERROR_OK)
		return error;
	if (e->master == NULL)
		return paxos_propose(e->paxos, at.now_ns, buffer_view(&e->entry_bytes));
	/* A replica of an earlier release would skip the entry, and diverge. */
	if (e->cell != NULL && !cell_format_has_type(e->cell, entry)) {
		engine_note(e, ENGINE_ERROR,
			    "refused to propose entry type %d, which needs a newer data format",
			    (int)entry->kind);
		return ERROR_UNIMPLEMENTED;
	}
	return paxos_propose_hinted(e->paxos, at.now_ns, buffer_view(&e->entry_bytes),
				    (struct paxos_hints){.may_wait = master_can_wait(e->master,
										     entry),
							 .weight = entry->weight});
}

static void refusal_keep(struct engine *e, const struct entry *entry, enum error error)
{
	struct refusal r = {.entry = *entry, .error = error};

	if (entry->kind == ENTRY_REVOKE && entry->revoke.reason.size > 0) {
		r.reason = mem_dup(entry->revoke.reason.data, entry->revoke.reason.size);
		r.entry.revoke.reason.data = r.reason;
	}
	GROW(e->refusals, e->refusal_count, e->refusal_capacity);
	e->refusals[e->refusal_count++] = r;
}

/* Proposes the master's entries, and gives out its answers. */
static bool master_take(struct engine *e, struct engine_time at)
{
	const struct master_output *out;

	if (e->master == NULL)
		return false;
	out = master_output(e->master);
	if (out->reply_count + out->push_count + out->proposal_count + out->audit_record_count == 0)
		return false;
	if (e->answer_capacity < out->reply_count) {
		e->answer_capacity = out->reply_count * 2;
		e->answers = mem_realloc_array(e->answers, e->answer_capacity, sizeof(*e->answers));
	}
	for (uint32_t i = 0; i < out->reply_count; i++)
		e->answers[i] = (struct engine_answer){out->replies[i].call,
						       reply_now(e, &out->replies[i], at.now_ns)};
	for (uint32_t i = 0; i < out->proposal_count; i++) {
		enum error error = engine_propose(e, at, &out->proposals[i]);

		if (error != ERROR_OK)
			refusal_keep(e, &out->proposals[i], error);
	}
	e->out.answer_count = out->reply_count;
	e->out.answers = e->answers;
	e->out.push_count = out->push_count;
	e->out.pushes = out->pushes;
	e->out.audit_record_count = out->audit_record_count;
	e->out.audit_records = out->audit_records;
	e->out.proposal_count = out->proposal_count;
	e->out.proposals = out->proposals;
	e->master_given = true;
	return true;
}

/* ---- applying ------------------------------------------------------------------------------- */

static void epoch_applied(struct engine *e, struct engine_time at, const struct entry *entry)
{
	struct moment moment = engine_moment(e, at);

	(void)epoch_clock_read(e, at);
	if (!replica_equal(entry->epoch.master, e->config.self))
		members_other_master(e, at.now_ns);
	if (paxos_role(e->paxos) != PAXOS_MASTER || e->resigned ||
	    !ballot_equal(entry->epoch.ballot, paxos_ballot(e->paxos)))
		return;
	e->epoch = cell_meta(e->cell)->epoch;
	e->told_leader = e->config.self;
	e->member_call.check_at_ns = at.now_ns;
	if (e->master != NULL)
		master_begin(e->master, &moment);
	if (e->master != NULL && master_restore_wait_ns(e->master) > 0)
		engine_note(e, ENGINE_WARNING,
			    "the cell was restored, and grants no locks for another %lld s",
			    (long long)((master_restore_wait_ns(e->master) + NS_PER_S - 1) /
					NS_PER_S));
}

/* Checks a digest in the log. It is that of the master's state then, which may be the wrong one.
 * But among replicas of older versions, which do not tell their digests, the master's counts. */
static void digest_check(struct engine *e, const struct outcome *outcome)
{
	for (uint32_t i = 0; i < outcome->effect_count; i++) {
		if (outcome->effects[i].kind != EFFECT_DIGEST_DIFFERS || e->diverged)
			continue;
		e->diverged = !consistency_is_known(e);
		engine_note(e, ENGINE_ERROR,
			    "the state of this replica differs from the log's digest at revision "
			    "%llu: %s",
			    (unsigned long long)outcome->effects[i].revision.n,
			    e->diverged ? "it stops serving; keep its directory for inspection"
					: "a majority of the replicas agrees on a state");
	}
}

/* Moves the bookmark to the slot that is being applied, before the master answers from it. */
static void bookmark_advance(struct engine *e, const struct entry *entry)
{
	const struct paxos_accepted *a = &e->chosen.slots[e->chosen.next];

	if (entry->kind == ENTRY_EPOCH &&
	    lineage_mark_at(cell_meta(e->cell)->lineage, a->slot).slot.n != a->slot.n)
		consistency_mark(e, a->slot, a->value);
	if (e->bookmark.slot.n != 0)
		e->bookmark.slot = a->slot;
	if (e->master != NULL)
		master_set_bookmark(e->master, e->bookmark);
}

/* Names the program that the entry is about to evict, while the cell still has its session. */
static const char *evicted_name(struct engine *e, const struct entry *entry)
{
	const struct session *s = NULL;
	struct bytes command, host;
	char pid[24] = "";

	if (entry->kind == ENTRY_REVOKE)
		s = cell_session(e->cell, cell_grant_session(e->cell, entry->revoke.instance,
							     entry->revoke.grant));
	else if ((entry->kind == ENTRY_SESSION_END &&
		  entry->session_end.reason != SESSION_END_CLOSED) ||
		 (entry->report & REPORT_LOST) != 0)
		s = cell_session(e->cell, entry->session);
	if (s == NULL)
		return NULL;
	command = text_shown(command_for_display(s->command), 128);
	host = text_shown(s->host, 96);
	if (command.size == 0)
		command = bytes_of_text("an unnamed client");
	if (host.size == 0)
		host = bytes_of_text("unknown host");
	if (s->pid != 0)
		snprintf(pid, sizeof(pid), " pid %" PRIu32, s->pid);
	snprintf(e->evicted, sizeof(e->evicted), "%.*s (%.*s%s)", (int)command.size,
		 (const char *)command.data, (int)host.size, (const char *)host.data, pid);
	return e->evicted;
}

static void command_apply(struct engine *e, struct engine_time at, struct bytes command)
{
	struct entry *entry = &e->entry;
	struct outcome *outcome = &e->outcome;
	struct moment moment;

	if (e->stateless)
		return; /* the state that will come has it, or the next start replays it */
	if (codec_decode_entry(command, &e->entry_arena, entry) != ERROR_OK) {
		/* The command is in the log, so every replica must skip it in the same way. */
		*entry = (struct entry){.kind = ENTRY_KIND_END};
		engine_note(e, ENGINE_ERROR,
			    "a command of the log cannot be decoded; it has no effect");
	}
	e->out.applied.evicted = evicted_name(e, entry);
	cell_apply(e->cell, entry, outcome);
	bookmark_advance(e, entry);
	e->out.applied.entry = entry;
	e->out.applied.outcome = outcome;
	if (e->paxos == NULL)
		return;
	digest_check(e, outcome);
	if (entry->kind == ENTRY_EPOCH)
		epoch_applied(e, at, entry);
	moment = engine_moment(e, at);
	if (e->master != NULL)
		master_applied(e->master, &moment, entry, outcome);
}

/* Applies the next chosen command; a slot without commands counts as one. */
static bool chosen_apply(struct engine *e, struct engine_time at)
{
	struct chosen_queue *q = &e->chosen;
	const struct paxos_accepted *a = &q->slots[q->next];
	struct bytes command;

	if (q->next == q->count)
		return false;
	e->out.applied = (struct engine_applied){.slot = a->slot,
						 .value = a->value,
						 .first = q->cursor == 0};
	if (value_next(a->value, &q->cursor, &command)) {
		command_apply(e, at, command);
		if (q->cursor < value_bytes(a->value).size)
			return true;
	}
	e->applied = a->slot;
	e->moved = true;
	if (e->master != NULL && e->epoch.n != 0 && value_bytes(a->value).size > PAXOS_BULK_BYTES)
		master_set_log_window(e->master, paxos_window_bytes(e->paxos));
	members_applied(e, a->slot, a->value);
	consistency_applied(e, a->value);
	q->cursor = 0;
	q->done = a->value;
	q->next++;
	return true;
}

/* Returns the newest slot that is applied, or waits for it. */
static struct slot chosen_newest(const struct engine *e)
{
	const struct chosen_queue *q = &e->chosen;

	return q->next < q->count ? q->slots[q->count - 1].slot : e->applied;
}

static void chosen_add(struct engine *e, struct slot slot, struct value *value)
{
	struct chosen_queue *q = &e->chosen;

	CHECK(slot.n == chosen_newest(e).n + 1);
	if (q->next == q->count)
		q->next = q->count = 0;
	GROW(q->slots, q->count, q->capacity);
	q->slots[q->count++] = (struct paxos_accepted){.slot = slot, .value = value_ref(value)};
}

void engine_replay(struct engine *e, struct slot slot, struct value *value)
{
	CHECK(e->paxos == NULL);
	chosen_add(e, slot, value);
}

/* ---- paxos ---------------------------------------------------------------------------------- */

/* Passes the output of paxos on. The host sends and writes; chosen slots and changes of mastership
 * wait for the steps after this one. */
static bool paxos_take(struct engine *e, struct engine_time at)
{
	const struct paxos_output *out = paxos_output(e->paxos);

	if (out->note != NULL)
		engine_note(e, ENGINE_INFO, "%s", out->note);
	for (uint32_t i = 0; i < out->serve_count; i++)
		engine_serve_log(e, &out->serve_log[i]);
	if (out->snapshot_from.n != 0)
		snapshot_wanted(e, at.now_ns, out->snapshot_from);
	for (uint32_t i = 0; i < out->chosen_count; i++)
		chosen_add(e, out->chosen[i].slot, out->chosen[i].value);
	e->out.message_count = out->message_count;
	e->out.messages = out->messages;
	e->out.write_count = out->write_count;
	e->out.writes = out->writes;
	e->out.elected = out->elected;
	e->out.deposed = out->deposed;
	/* A mastership that was won earlier may still wait until all chosen slots are applied. */
	e->elected = out->elected || (e->elected && !out->deposed);
	e->deposed = e->deposed || out->deposed;
	return out->message_count + out->write_count + out->chosen_count > 0 || out->elected ||
	       out->deposed;
}

static void mastership_lost(struct engine *e, struct engine_time at)
{
	struct moment moment = engine_moment(e, at);

	e->deposed = false;
	e->epoch.n = 0;
	if (e->master != NULL)
		master_end(e->master, &moment);
}

/* Proposes the entry that begins the epoch. A new master serves when it has applied that entry, and
 * so all before it. */
static void mastership_won(struct engine *e, struct engine_time at)
{
	struct entry entry = {
		.kind = ENTRY_EPOCH,
		.wall_unix_ms = wall_clock_read(&e->wall_clock, at.now_ns, at.wall_unix_ms),
		.epoch = {.master = e->config.self, .ballot = paxos_ballot(e->paxos)},
	};

	entry.epoch.clock_unix_ms = epoch_clock_unix_ms(e, epoch_clock_read(e, at));
	/* After a rollback the ballot repeats, and the time may. The slot's mark must differ. */
	entry.origin_number = e->nonce;
	e->elected = false;
	if (e->resigned || paxos_role(e->paxos) != PAXOS_MASTER)
		return;
	if (engine_propose(e, at, &entry) != ERROR_OK)
		engine_note(e, ENGINE_WARNING, "the epoch entry could not be proposed");
}

static bool leader_update(struct engine *e, struct engine_time at)
{
	struct moment moment = engine_moment(e, at);
	struct replica_id leader = paxos_leader(e->paxos, at.now_ns);
	int64_t heard_ns = paxos_leader_heard(e->paxos);
	bool same = replica_equal(leader, e->told_leader);

	if (same && heard_ns == e->told_heard_ns)
		return false;
	e->told_leader = leader;
	e->told_heard_ns = heard_ns;
	if (e->master == NULL)
		return !same;
	master_set_leader(e->master, &moment, leader);
	return !same || master_output(e->master)->reply_count > 0;
}

/* Notes that this replica is vetted: a doubtful end of the log is settled, since a majority misses
 * nothing. */
static void vetted_update(struct engine *e)
{
	enum paxos_role role = paxos_role(e->paxos);

	if (e->vetted || role == PAXOS_UNVETTED || role == PAXOS_LOST)
		return;
	e->vetted = e->vetted_news = true;
}

/* ---- one step ------------------------------------------------------------------------------- */

/* Drops the output that was given out. Returns true if the master may have an answer to it. */
static bool output_begin(struct engine *e, struct engine_time at)
{
	struct moment moment;
	bool refused = e->refusal_count > 0;

	if (!e->given)
		return false;
	e->given = false;
	memset(&e->out, 0, sizeof(e->out));
	value_unref(e->chosen.done);
	e->chosen.done = NULL;
	notes_forget(e);
	e->peer_message_count = e->job_count = 0;
	e->vetted_news = e->save = e->status_changed = e->peers_changed = false;
	if (!e->master_given)
		return false;
	e->master_given = false;
	master_output_done(e->master);
	moment = engine_moment(e, at);
	for (uint32_t i = 0; i < e->refusal_count; i++)
		master_proposal_refused(e->master, &moment, &e->refusals[i].entry,
					e->refusals[i].error);
	refusals_forget(e);
	return refused;
}

/* Returns whether notes, peer messages, jobs or the like have gathered since the last output: they
 * go with this one. */
static bool has_gathered_output(const struct engine *e)
{
	return e->note_count + e->peer_message_count + e->job_count > 0 || e->vetted_news ||
	       e->save || e->status_changed || e->peers_changed;
}

static const struct engine_output *output_give(struct engine *e)
{
	e->out.note_count = e->note_count;
	e->out.notes = e->notes;
	e->out.peer_message_count = e->peer_message_count;
	e->out.peer_messages = e->peer_messages;
	e->out.job_count = e->job_count;
	e->out.jobs = e->jobs;
	e->out.vetted = e->vetted_news;
	e->out.save = e->save;
	e->out.status_changed = e->status_changed;
	e->out.peers_changed = e->peers_changed;
	e->given = true;
	return &e->out;
}

const struct engine_output *engine_answers(struct engine *e, struct engine_time at)
{
	if (output_begin(e, at) || master_take(e, at) || members_answer(e) ||
	    transfer_answers(&e->transfer, &e->out) || has_gathered_output(e))
		return output_give(e);
	return NULL;
}

/* Does one step. Applying may propose, and proposing may choose (in a cell of one), so this is
 * repeated until nothing moves. */
static bool step(struct engine *e, struct engine_time at)
{
	if (e->paxos == NULL)
		return chosen_apply(e, at);
	if (e->deposed) {
		mastership_lost(e, at);
		return true;
	}
	if (e->paused) {
		e->paused = false;
		if (paxos_take(e, at))
			return true;
	}
	if (chosen_apply(e, at))
		return true;
	if (e->elected) {
		mastership_won(e, at);
		return true;
	}
	if (e->resign_now) {
		e->resign_now = false;
		paxos_resign(e->paxos, at.now_ns);
	}
	if (e->yields_to.n != 0) {
		paxos_yield(e->paxos, at.now_ns, e->yields_to);
		e->yields_to.n = 0;
	}
	if (e->transfer.yield_now) {
		e->transfer.yield_now = false;
		paxos_transfer(e->paxos, at.now_ns, e->transfer.successor);
	}
	if (paxos_take(e, at) || leader_update(e, at))
		return true;
	vetted_update(e);
	return has_gathered_output(e);
}

const struct engine_output *engine_output(struct engine *e, struct engine_time at)
{
	const struct engine_output *out = engine_answers(e, at);

	if (out != NULL)
		return out;
	arena_release(&e->entry_arena);
	return step(e, at) ? output_give(e) : NULL;
}

/* Returns whether the master has output that was not given out yet. */
static bool master_has_output(const struct engine *e)
{
	const struct master_output *out = e->master != NULL ? master_output(e->master) : NULL;

	return out != NULL &&
	       out->reply_count + out->push_count + out->proposal_count + out->audit_record_count >
		       0;
}

bool engine_pause(struct engine *e, struct engine_time at)
{
	const struct chosen_queue *q = &e->chosen;
	uint32_t left = q->count - q->next;

	/* Each turn applies something. A replica that applies more slowly than the others choose
	 * keeps no more slots than these. */
	if (q->cursor != 0 || left > CHOSEN_LEFT_MAX || (left > 0 && !e->moved))
		return false;
	/* The next events must not add to output that was given out already, and is dropped with
	 * it. */
	if (output_begin(e, at) || master_has_output(e))
		return false;
	e->moved = false;
	e->paused = true;
	return true;
}
