/* Rows about sessions, their streams, and the beginning of a mastership. */
#include "rows.h"

#include <string.h>

static void ask_for_master(struct host *h)
{
	host_start(h);
	host_measure(h);
	for (uint32_t i = sized(h, MASTER_HELD_MAX); i > 0; i--)
		host_send(h, 0,
			  (struct request){.kind = MESSAGE_FIND_MASTER,
					   .find_master.wait_ns = MASTER_FIND_HOLD_MAX_NS});
	host_weigh(h);
}

/* As many questions as may wait for a master get their answer at once. */
static void questions_answered(struct host *h)
{
	ask_for_master(h);
	host_serve(h);
	CHECK(h->tally.answers[ERROR_OK] == sized(h, MASTER_HELD_MAX));
}

/* The time of all of them is over at once. */
static void questions_time_out(struct host *h)
{
	ask_for_master(h);
	h->at.now_ns += MASTER_FIND_HOLD_MAX_NS;
	host_serve(h);
	CHECK(h->tally.answers[ERROR_OK] + h->tally.answers[ERROR_UNAVAILABLE] ==
	      sized(h, MASTER_HELD_MAX));
}

/* A new master finds a full cell, whose locks are in their lock-delay. */
static void takeover(struct host *h)
{
	for (uint32_t i = sized(h, 20); i > 0; i--) {
		const struct session_id s = new_session(h);

		for (uint64_t k = 1; k <= sized(h, 200000) / sized(h, 20); k++)
			acquire(h, s, new_file(h, PATH_LONG), k, LOCK_EXCLUSIVE);
		host_put(h, (struct entry){.kind = ENTRY_SESSION_END,
					   .session = s,
					   .session_end = {SESSION_END_REVOKED}});
	}
	new_sessions(h, sized(h, MASTER_SESSIONS_MAX));
	host_start(h);
	host_measure(h);
	host_serve(h);
	host_pass(h, 2 * NS_PER_S);
	CHECK(cell_used_lock_count(h->cell) < sized(h, 200000));
}

/* A burst of sessions with the longest texts, within others, fills a cell. */
static void sessions_created(struct host *h)
{
	const uint32_t count = sized(h, MASTER_NEW_SESSIONS_OF_ONE_BURST);
	struct request r = {.kind = MESSAGE_CREATE_SESSION,
			    .create_session = {.host = filler(WIRE_TEXT_MAX_BYTES),
					       .command = filler(WIRE_TEXT_MAX_BYTES)}};

	host_serve(h);
	r.create_session.within = new_nested_session(h);
	new_sessions(h, sized(h, MASTER_SESSIONS_MAX) - count - CELL_WITHIN_MAX - 1);
	host_measure(h);
	for (uint64_t stream = 1; stream <= count; stream++)
		host_send(h, stream, r);
	host_settle(h);
	CHECK(h->tally.answers[ERROR_OK] == count);
}

static void name_lost_locks(struct host *h, struct session_id s, uint64_t stream)
{
	static struct wire_held held[WIRE_HELD_MAX];

	for (uint32_t i = 0; i < WIRE_HELD_MAX; i++)
		held[i] = (struct wire_held){.instance = 1, .handle_number = i + 1, .revision = 1};
	host_send(h, stream,
		  (struct request){.kind = MESSAGE_KEEP_ALIVE,
				   .session = s,
				   .keep_alive = {.held_count = WIRE_HELD_MAX, .held = held}});
}

/* Sessions without a stream name the most locks, and hold none of them. */
static void lost_locks_named(struct host *h)
{
	const uint32_t count = sized(h, 300);
	const struct session_id *sessions = new_sessions(h, count);

	host_serve(h);
	host_measure(h);
	for (uint32_t i = 0; i < count; i++)
		name_lost_locks(h, sessions[i], 0);
	CHECK(h->tally.answers[ERROR_OK] == count && h->tally.events >= count);
}

/* They do so on streams, to a master that is elected, but does not serve yet. */
static void lost_locks_named_early(struct host *h)
{
	const uint32_t count = sized(h, 300);
	const struct session_id *sessions = new_sessions(h, count);

	host_elect(h);
	host_measure(h);
	for (uint32_t i = 0; i < count; i++)
		name_lost_locks(h, sessions[i], i + 1);
	CHECK(h->tally.answers[ERROR_OK] == 0);
	host_serve(h);
	CHECK(h->tally.answers[ERROR_OK] + h->tally.answers[ERROR_NOT_MASTER] == count);
	CHECK(h->tally.events == h->tally.answers[ERROR_OK] * WIRE_HELD_MAX && h->tally.events > 0);
}

/* All sessions of a full cell are silent, and some come back. */
static void sessions_marked(struct host *h)
{
	const uint32_t count = sized(h, MASTER_SESSIONS_MAX);
	const struct session_id *sessions;

	host_serve(h);
	sessions = new_sessions(h, count);
	host_measure(h);
	host_pass(h, MASTER_MARK_EVERY_NS + NS_PER_S);
	CHECK(cell_session(h->cell, sessions[count - 1])->mark_left_ns >= 0);
	for (uint32_t i = 0; i < count / 10; i++)
		host_send(h, 0,
			  (struct request){.kind = MESSAGE_KEEP_ALIVE, .session = sessions[i]});
	host_settle(h);
	CHECK(h->tally.answers[ERROR_OK] == count / 10);
}

/* So many sessions are there that their leases are stretched. */
static void leases_raised(struct host *h)
{
	const struct session_id s = new_sessions(h, MASTER_STRETCH_SESSIONS + 100)[0];

	host_serve(h);
	host_measure(h);
	host_send(h, 0, (struct request){.kind = MESSAGE_KEEP_ALIVE, .session = s});
	host_settle(h);
}

/* All sessions of a full cell wait until the log allows cache leases. */
static void cache_leases_allowed(struct host *h)
{
	const uint32_t count = sized(h, MASTER_SESSIONS_MAX);
	const struct session_id *sessions;

	host_serve(h);
	sessions = new_sessions(h, count);
	for (uint32_t i = 0; i < count; i++) {
		if (i >= SLOT_ENTRIES)
			host_put(h, (struct entry){.kind = ENTRY_SESSION_CACHES,
						   .session = sessions[i]});
		host_send(h, 0,
			  (struct request){.kind = MESSAGE_KEEP_ALIVE,
					   .session = sessions[i],
					   .keep_alive.immediate = true});
		ask_for_cache(h, sessions[i]);
	}
	host_measure(h);
	host_settle(h);
	CHECK(h->tally.answers[ERROR_OK] == count && h->reply.keep_alive.cache_ns > 0);
}

/* All sessions of a full cell expire together. */
static void sessions_expire(struct host *h)
{
	host_serve(h);
	new_sessions(h, sized(h, MASTER_SESSIONS_MAX));
	host_pass(h, MASTER_LEASE_ASKED_MAX_NS - NS_PER_S);
	host_measure(h);
	for (int i = 0; i < 60 && cell_session_count(h->cell) > 0; i++)
		host_pass(h, NS_PER_S);
	CHECK(cell_session_count(h->cell) == 0);
}

static void end_all(struct host *h, const struct session_id *sessions, uint32_t count)
{
	host_measure(h);
	for (uint32_t i = 0; i < count; i++)
		host_send(h, 0,
			  (struct request){.kind = MESSAGE_END_SESSION, .session = sessions[i]});
	host_settle(h);
	for (uint32_t i = 0; i < count; i++)
		CHECK(cell_session(h->cell, sessions[i]) == NULL);
	CHECK(h->tally.answers[ERROR_OK] >= count);
}

/* Sessions with the most locks are closed together. Each lock has a waiter, and the history is
 * full. */
static void sessions_with_locks_closed(struct host *h)
{
	const uint32_t count = 10, locks = sized(h, MASTER_HANDLES_PER_SESSION_MAX);
	const struct session_id *sessions = new_sessions(h, 2 * count);

	for (uint32_t i = 0; i < count * locks; i++) {
		const uint64_t lock = new_file(h, PATH_LONG);

		acquire(h, sessions[i / locks], lock, i + 1, LOCK_EXCLUSIVE);
		acquire(h, sessions[count + i / locks], lock, i + 1, LOCK_EXCLUSIVE);
	}
	host_put(h, (struct entry){.kind = ENTRY_HISTORY_LIMITS,
				   .history_limits.limits.size_bytes = HISTORY_SIZE_MIN_BYTES});
	host_serve(h);
	for (uint32_t i = count; i < 2 * count; i++)
		host_send(h, i,
			  (struct request){.kind = MESSAGE_KEEP_ALIVE, .session = sessions[i]});
	end_all(h, sessions, count);
	CHECK(h->tally.pushes == (uint64_t)count * locks);
}

/* Sessions with the most locks are reported dead many times at once, and other sessions wait. */
static void deaths_reported(struct host *h)
{
	const uint32_t count = 10, locks = sized(h, MASTER_HANDLES_PER_SESSION_MAX);
	const struct session_id *sessions = new_sessions(h, 2 * count);
	uint8_t id[WIRE_CELL_ID_BYTES];

	for (uint32_t i = 0; i < count * locks; i++) {
		const uint64_t lock = new_file(h, PATH_LONG);

		acquire(h, sessions[i / locks], lock, i + 1, LOCK_EXCLUSIVE);
		acquire(h, sessions[count + i / locks], lock, i + 1, LOCK_EXCLUSIVE);
	}
	master_cell_id(cell_meta(h->cell), id);
	host_serve(h);
	host_measure(h);
	for (uint32_t i = 0; i < SLOT_ENTRIES; i++)
		host_send(h, 0,
			  (struct request){.kind = MESSAGE_REPORT_DEATH,
					   .cell_id = {id, sizeof(id)},
					   .report_death = {sessions[i % count], i % 3 == 0, 0}});
	host_settle(h);
	CHECK(h->tally.answers[ERROR_OK] == SLOT_ENTRIES);
	for (uint32_t i = 0; i < count; i++)
		CHECK(cell_session(h->cell, sessions[i]) == NULL);
}

/* Sessions are closed that stand in the middle of the holders of several full locks. */
static void sessions_in_crowds_closed(struct host *h)
{
	const uint32_t half = sized(h, CELL_HOLDERS_MAX - SLOT_ENTRIES) / 2;
	const struct session_id *sessions = new_sessions(h, SLOT_ENTRIES);

	for (uint64_t handle = 1; handle <= 3; handle++) {
		const uint64_t lock = new_file(h, PATH_LONG);

		add_parties(h, lock, half, LOCK_SHARED);
		for (uint32_t i = 0; i < SLOT_ENTRIES; i++)
			acquire(h, sessions[i], lock, handle, LOCK_SHARED);
		add_parties(h, lock, half, LOCK_SHARED);
	}
	host_serve(h);
	end_all(h, sessions, SLOT_ENTRIES);
}

/* A session ends that has made very many ephemeral nodes by multis, for which there is no limit. */
static void session_with_nodes_closed(struct host *h)
{
	const struct session_id s = new_session(h);
	struct multi_op ops[MULTI_OPS_MAX];
	uint64_t before;

	ops[0] = (struct multi_op){MULTI_CREATE, new_path(h, PATH_LONG), .node_kind = NODE_FILE,
				   .numbered = true, .ephemeral = true};
	for (int i = 1; i < MULTI_OPS_MAX; i++)
		ops[i] = ops[0];
	before = cell_node_count(h->cell);
	for (uint32_t made = 0; made < sized(h, 200000); made += MULTI_OPS_MAX)
		host_put(h, (struct entry){.kind = ENTRY_MULTI,
					   .session = s,
					   .multi = {MULTI_OPS_MAX, ops}});
	host_serve(h);
	end_all(h, &s, 1);
	CHECK(cell_node_count(h->cell) == before);
}

/* Returns a slot of sessions, each with the most copies. */
static const struct session_id *caching_sessions(struct host *h)
{
	const struct session_id *sessions = new_sessions(h, SLOT_ENTRIES);

	host_serve(h);
	for (uint32_t i = 0; i < SLOT_ENTRIES; i++)
		ask_for_cache(h, sessions[i]);
	read_into_cache(h, sessions[0], bytes_of_text("/ls/local/absent"));
	host_settle(h);
	for (uint32_t copy = sized(h, MASTER_COPIES_OF_SESSION_MAX - 2); copy > 0; copy--) {
		const struct bytes path = bytes_of_text(mem_format("/ls/local/%u", copy));

		for (uint32_t i = 0; i < SLOT_ENTRIES; i++)
			read_into_cache(h, sessions[i], path);
		CHECK(h->reply.cachable);
	}
	return sessions;
}

static void caching_sessions_closed(struct host *h)
{
	end_all(h, caching_sessions(h), SLOT_ENTRIES);
}

static void caches_given_up(struct host *h)
{
	const struct session_id *sessions = caching_sessions(h);

	host_measure(h);
	for (uint32_t i = 0; i < SLOT_ENTRIES; i++)
		host_send(h, 0,
			  (struct request){.kind = MESSAGE_KEEP_ALIVE,
					   .session = sessions[i],
					   .keep_alive.cache_ended = true});
	host_settle(h);
}

/* Returns sessions on that stream, or each on its own, with all handles of a principal watching. */
static const struct session_id *watching_sessions(struct host *h, uint64_t stream, uint32_t count)
{
	const uint64_t file = new_file(h, PATH_LONG);
	const struct session_id *sessions = new_sessions(h, count);

	host_serve(h);
	for (uint32_t i = 0; i < count; i++)
		watch_by_handles(h, sessions[i], stream != 0 ? stream : i + 1, file,
				 sized(h, MASTER_HANDLES_OF_ONE_MAX) / count);
	return sessions;
}

static void watching_sessions_closed(struct host *h)
{
	const uint32_t count = MASTER_HANDLES_OF_ONE_MAX / MASTER_HANDLES_PER_SESSION_MAX;

	end_all(h, watching_sessions(h, 0, count), count);
}

static void shared_stream_closed(struct host *h)
{
	watching_sessions(h, 1, MASTER_HANDLES_OF_ONE_MAX / MASTER_HANDLES_PER_SESSION_MAX);
	host_measure(h);
	host_close_stream(h, 1);
	host_settle(h);
	CHECK(master_invariants(engine_master(h->engine)) == NULL);
}

const struct limit_row session_rows[] = {
	ROW(questions_answered, .methods = {MESSAGE_FIND_MASTER}, .kept_mib = 400, .divisor = 100),
	ROW(questions_time_out, .methods = {MESSAGE_FIND_MASTER}, .kept_mib = 400, .divisor = 100),
	ROW(takeover, .entries = {ENTRY_EPOCH, ENTRY_LOCK_DELAY_END}, .kept_mib = 150,
	    .divisor = 20),
	ROW(sessions_created, .methods = {MESSAGE_CREATE_SESSION},
	    .entries = {ENTRY_SESSION_CREATE}, .kept_mib = 8),
	ROW(lost_locks_named, .methods = {MESSAGE_KEEP_ALIVE}, .kept_mib = 8),
	ROW(lost_locks_named_early, .methods = {MESSAGE_KEEP_ALIVE}, .kept_mib = 50, .divisor = 30),
	ROW(sessions_marked, .entries = {ENTRY_SESSION_MARK, ENTRY_SESSION_UNMARK}, .kept_mib = 20),
	ROW(leases_raised, .entries = {ENTRY_LEASE_RAISE}),
	ROW(cache_leases_allowed, .entries = {ENTRY_SESSION_CACHES, ENTRY_CACHE_TERMS}),
	ROW(sessions_expire, .entries = {ENTRY_SESSION_END}),
	ROW(sessions_with_locks_closed, .methods = {MESSAGE_END_SESSION},
	    .entries = {ENTRY_SESSION_END, ENTRY_CONTINUE}),
	ROW(deaths_reported, .methods = {MESSAGE_REPORT_DEATH}, .kept_mib = 20, .divisor = 20),
	ROW(sessions_in_crowds_closed, .methods = {MESSAGE_END_SESSION}),
	ROW(session_with_nodes_closed, .entries = {ENTRY_NODE_REAP}, .kept_mib = 20, .divisor = 5),
	ROW(caching_sessions_closed, .methods = {MESSAGE_END_SESSION}),
	ROW(caches_given_up, .entries = {ENTRY_SESSION_CACHE_END}),
	ROW(watching_sessions_closed, .methods = {MESSAGE_END_SESSION}),
	ROW(shared_stream_closed),
	{0},
};
