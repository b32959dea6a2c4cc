/* Rows about locks. */
#include "rows.h"

#include "wire/sequencer.h"

static void send_by_handle(struct host *h, enum message_kind kind, struct session_id s,
			   uint64_t lock, uint64_t number)
{
	host_send(h, 0,
		  (struct request){.kind = kind,
				   .session = s,
				   .handle = handle_for(h, s, lock, number)});
}

/* Lets every session hear its pushes, each on a stream of its own. */
static void connect_all(struct host *h)
{
	for (const struct session *s = NULL;
	     (s = cell_session_after(h->cell, s != NULL ? s->id : (struct session_id){0})) != NULL;)
		host_send(h, s->id.n,
			  (struct request){.kind = MESSAGE_KEEP_ALIVE,
					   .session = s->id,
					   .keep_alive.immediate = true});
	host_settle(h);
}

static void send_open_lock(struct host *h, struct session_id s, struct bytes path, uint64_t number,
			   struct wire_acquire how)
{
	host_send(h, 1,
		  (struct request){.kind = MESSAGE_OPEN,
				   .session = s,
				   .number = number,
				   .lowest_unanswered = number,
				   .open = {path,
					    {number},
					    .write = true,
					    .create = WIRE_CREATE_MAY,
					    .ephemeral = true,
					    .acquires = true,
					    .acquire = how}});
}

/* A slot of acquires is refused for a deadlock, which each finds after the longest search: the
 * waiters of the caller's lock run within as many other sessions as the search may follow. */
static void search_deadlocks(struct host *h, bool by_open)
{
	const struct session_id caller = new_session(h), other = new_session(h);
	const uint64_t popular = new_file(h, PATH_LONG), busy = new_file(h, PATH_LONG);
	struct request r = {.kind = MESSAGE_ACQUIRE,
			    .session = caller,
			    .acquire = {WIRE_LOCK_EXCLUSIVE, .refuse_deadlock = true}};
	const struct bytes path = path_of(h, busy);
	struct session_id last = {0};

	acquire(h, caller, popular, 1, LOCK_EXCLUSIVE);
	for (uint32_t i = sized(h, CIRCLE_STEPS_MAX / 2 - 8); i > 0; i--) {
		last = i % (CELL_WITHIN_MAX / 2) == 1 ? new_nested_session(h) : new_session(h);
		acquire(h, last, popular, 1, LOCK_EXCLUSIVE);
	}
	for (int i = 0; i < CELL_WITHIN_MAX; i++)
		last = cell_session(h->cell, last)->within;
	acquire(h, last, busy, 1, LOCK_EXCLUSIVE);
	acquire(h, other, busy, 1, LOCK_EXCLUSIVE);
	host_serve(h);
	host_measure(h);
	for (uint64_t i = 0; i < SLOT_ENTRIES; i++) {
		r.handle = handle_for(h, caller, busy, 2 + i);
		if (by_open)
			send_open_lock(h, caller, path, 2 + i, r.acquire);
		else
			host_send(h, 1, r);
	}
	host_settle(h);
	CHECK(h->tally.answers[ERROR_DEADLOCK] == SLOT_ENTRIES);
}

static void deadlocks_searched(struct host *h)
{
	search_deadlocks(h, false);
}

static void deadlocks_searched_by_opens(struct host *h)
{
	search_deadlocks(h, true);
}

/* A slot of Opens creates and locks nodes on deep paths, and a slot of Closes deletes them. */
static void ephemeral_locks_taken(struct host *h)
{
	const struct wire_acquire how = {WIRE_LOCK_EXCLUSIVE,
					 .owner = filler(WIRE_OWNER_MAX_BYTES)};
	const struct session_id s = new_session(h);
	struct bytes paths[SLOT_ENTRIES];

	for (uint32_t i = 0; i < SLOT_ENTRIES; i++)
		paths[i] = new_path(h, PATH_DEEP);
	host_serve(h);
	host_measure(h);
	for (uint32_t i = 0; i < SLOT_ENTRIES; i++)
		send_open_lock(h, s, full_path(paths[i]), i + 1, how);
	host_settle(h);
	CHECK(cell_session(h->cell, s)->lock_count == SLOT_ENTRIES);
	for (uint32_t i = 0; i < SLOT_ENTRIES; i++)
		send_by_handle(h, MESSAGE_CLOSE, s, cell_node_at(h->cell, paths[i])->instance,
			       i + 1);
	host_settle(h);
	CHECK(cell_node_at(h->cell, paths[0]) == NULL && h->tally.entries[ENTRY_NODE_REAP] == 0);
}

/* A slot of Opens joins the longest queue, each at the front of the most keepers. */
static void ephemeral_queue_joined(struct host *h)
{
	const struct session_id s = new_session(h);
	const uint64_t lock = new_ephemeral(h, new_session(h));
	const struct bytes path = path_of(h, lock);

	add_keepers(h, lock, sized(h, CELL_HOLDERS_MAX - 2 * SLOT_ENTRIES));
	add_parties(h, lock, sized(h, CELL_WAITERS_MAX - SLOT_ENTRIES), LOCK_EXCLUSIVE);
	host_serve(h);
	host_measure(h);
	for (uint32_t i = 1; i <= SLOT_ENTRIES; i++)
		send_open_lock(h, s, path, i, (struct wire_acquire){.mode = WIRE_LOCK_EXCLUSIVE});
	host_settle(h);
	CHECK(cell_session(h->cell, s)->lock_count == SLOT_ENTRIES);
}

/* All changes that a principal may have under way fill the queue of a lock. */
static void queue_filled(struct host *h)
{
	const uint32_t count = sized(h, MASTER_PENDING_OF_ONE_MAX);
	const uint64_t lock = new_file(h, PATH_LONG);
	struct request r = {.kind = MESSAGE_ACQUIRE,
			    .session = new_session(h),
			    .acquire = {WIRE_LOCK_EXCLUSIVE, .wait_ns = 3600 * NS_PER_S,
					.owner = filler(WIRE_OWNER_MAX_BYTES)}};

	add_parties(h, lock, sized(h, CELL_WAITERS_MAX) - count, LOCK_EXCLUSIVE);
	host_serve(h);
	host_measure(h);
	for (uint64_t i = 1; i <= count; i++) {
		r.handle = handle_for(h, r.session, lock, i);
		host_send(h, 1, r);
	}
	host_settle(h);
	CHECK(h->tally.answers[ERROR_OK] == count);
}

/* Returns the holder of a lock behind which the most shared waiters stand. */
static struct session_id readers_wait(struct host *h, uint64_t lock)
{
	const struct session_id holder = new_session(h);

	acquire(h, holder, lock, 1, LOCK_EXCLUSIVE);
	add_parties(h, lock, sized(h, CELL_WAITERS_MAX), LOCK_SHARED);
	host_serve(h);
	connect_all(h);
	return holder;
}

static void readers_granted_by_release(struct host *h)
{
	const uint64_t lock = new_file(h, PATH_LONG);
	const struct session_id holder = readers_wait(h, lock);

	host_measure(h);
	send_by_handle(h, MESSAGE_RELEASE, holder, lock, 1);
	host_settle(h);
	CHECK(h->tally.pushes == sized(h, CELL_WAITERS_MAX));
}

static void readers_granted_after_delay(struct host *h)
{
	const uint64_t lock = new_file(h, PATH_LONG);

	host_put(h, (struct entry){.kind = ENTRY_SESSION_END,
				   .session = readers_wait(h, lock),
				   .session_end = {SESSION_END_REVOKED}});
	host_measure(h);
	host_pass(h, 2 * NS_PER_S);
	CHECK(h->tally.pushes == sized(h, CELL_WAITERS_MAX));
}

/* Returns a session with that many handles in the middle of a full array of holders or waiters. */
static struct session_id in_the_middle(struct host *h, uint64_t lock, enum lock_mode mode,
				       uint32_t count)
{
	const uint32_t half = sized(h, CELL_HOLDERS_MAX - count) / 2;
	const struct session_id s = new_session(h);

	add_parties(h, lock, half, mode);
	for (uint64_t i = 1; i <= count; i++)
		acquire(h, s, lock, i, mode);
	add_parties(h, lock, half, mode);
	host_serve(h);
	host_measure(h);
	return s;
}

static void leave_the_middle(struct host *h, enum message_kind kind, enum lock_mode mode)
{
	const uint64_t lock = new_file(h, PATH_LONG);
	const struct session_id s = in_the_middle(h, lock, mode, SLOT_ENTRIES);

	for (uint64_t i = 1; i <= SLOT_ENTRIES; i++)
		send_by_handle(h, kind, s, lock, i);
	host_settle(h);
	CHECK(cell_session(h->cell, s)->lock_count == 0);
}

static void holders_leave_the_middle(struct host *h)
{
	leave_the_middle(h, MESSAGE_RELEASE, LOCK_SHARED);
}

static void waiters_leave_the_middle(struct host *h)
{
	leave_the_middle(h, MESSAGE_CANCEL, LOCK_EXCLUSIVE);
}

/* Multis release holds in the middle, fail at their last operation, and are undone. */
static void releases_undone(struct host *h)
{
	const uint64_t lock = new_file(h, PATH_DEEP);
	struct wire_multi_op ops[WIRE_MULTI_MAX];
	const struct request r = {.kind = MESSAGE_MULTI,
				  .session = in_the_middle(h, lock, LOCK_SHARED,
							   WIRE_MULTI_MAX - 1),
				  .multi = {WIRE_MULTI_MAX, ops}};

	for (uint64_t i = 0; i < WIRE_MULTI_MAX; i++)
		ops[i] = (struct wire_multi_op){WIRE_MULTI_RELEASE,
						.handle = handle_for(h, r.session, lock, i + 1)};
	for (int i = 0; i < 4; i++)
		host_send(h, 1, r);
	host_settle(h);
	CHECK(h->tally.answers[ERROR_NOT_HELD] == 4);
}

/* Each guard of a slot of multis asks for a holder whose other handles all wait. */
static void holders_guarded(struct host *h)
{
	const struct session_id s = new_session(h);
	const uint64_t lock = new_file(h, PATH_LONG);
	const uint32_t handles = sized(h, MASTER_HANDLES_PER_SESSION_MAX);
	struct wire_multi_op ops[WIRE_MULTI_MAX];
	const struct request r = {.kind = MESSAGE_MULTI,
				  .session = s,
				  .multi = {WIRE_MULTI_MAX, ops}};

	add_parties(h, lock, sized(h, CELL_HOLDERS_MAX - 1), LOCK_SHARED);
	acquire(h, s, lock, handles, LOCK_SHARED);
	for (uint64_t i = 1; i < handles; i++)
		acquire(h, s, lock, i, LOCK_EXCLUSIVE);
	for (int i = 0; i < WIRE_MULTI_MAX; i++)
		ops[i] = (struct wire_multi_op){MULTI_GUARD_HOLDER, path_of(h, lock),
						.number = s.n};
	host_serve(h);
	host_measure(h);
	for (int i = 0; i < 8; i++)
		host_send(h, 1, r);
	host_settle(h);
	CHECK(h->tally.answers[ERROR_OK] == 8);
}

/* All calls that a principal may have held wait with one ticket. */
static void waits_answered(struct host *h)
{
	const uint32_t count = sized(h, MASTER_HELD_OF_ONE_MAX);
	const struct session_id holder = new_session(h), waiter = new_session(h);
	const uint64_t lock = new_file(h, PATH_LONG);

	acquire(h, holder, lock, 1, LOCK_EXCLUSIVE);
	acquire(h, waiter, lock, 1, LOCK_EXCLUSIVE);
	host_serve(h);
	host_measure(h);
	for (uint32_t i = 0; i < count; i++)
		send_by_handle(h, MESSAGE_WAIT, waiter, lock, 1);
	send_by_handle(h, MESSAGE_RELEASE, holder, lock, 1);
	host_settle(h);
	CHECK(h->tally.answers[ERROR_OK] == count + 1);
}

/* A client that does not wait for answers gives one lock back again and again, and closes its
 * handle again and again. */
static void releases_repeated(struct host *h)
{
	const struct session_id s = new_session(h);
	const uint64_t lock = new_file(h, PATH_LONG);

	acquire(h, s, lock, 1, LOCK_EXCLUSIVE);
	acquire(h, s, lock, 2, LOCK_EXCLUSIVE);
	host_serve(h);
	host_measure(h);
	for (uint32_t i = sized(h, 100000); i > 0; i--) {
		send_by_handle(h, MESSAGE_RELEASE, s, lock, 1);
		send_by_handle(h, MESSAGE_CANCEL, s, lock, 1);
		send_by_handle(h, MESSAGE_CLOSE, s, lock, 2);
	}
	host_settle(h);
	CHECK(cell_session(h->cell, s)->lock_count == 0);
}

/* Such requests have a limit too, since each of them takes memory until it is decided. */
static void releases_refused(struct host *h)
{
	const struct session_id s = new_session(h);
	const uint64_t lock = new_file(h, PATH_LONG);

	acquire(h, s, lock, 1, LOCK_EXCLUSIVE);
	host_serve(h);
	for (uint32_t i = 0; i < 2 * MASTER_SESSIONS_OF_ONE_MAX; i++)
		send_by_handle(h, MESSAGE_RELEASE, s, lock, 1);
	CHECK(h->tally.answers[ERROR_RESOURCE_EXHAUSTED] == 0);
	host_measure(h);
	send_by_handle(h, MESSAGE_RELEASE, s, lock, 1);
	send_by_handle(h, MESSAGE_CANCEL, s, lock, 1);
	send_by_handle(h, MESSAGE_CLOSE, s, lock, 1);
	host_send(h, 0, (struct request){.kind = MESSAGE_END_SESSION, .session = s});
	CHECK(h->tally.answers[ERROR_RESOURCE_EXHAUSTED] == 4);
}

/* Each waiter of a page runs within other sessions. */
static void contenders_listed(struct host *h)
{
	const struct session_id s = new_session(h);
	const uint64_t lock = new_file(h, PATH_LONG);

	for (int i = 0; i < 256; i++)
		acquire(h, new_nested_session(h), lock, 1, LOCK_EXCLUSIVE);
	add_parties(h, lock, sized(h, CELL_WAITERS_MAX - 256), LOCK_EXCLUSIVE);
	host_serve(h);
	host_measure(h);
	send_by_handle(h, MESSAGE_CONTENDERS, s, lock, 1);
	CHECK(h->reply.contenders.count == 256);
}

/* The grant is one of the most, on a deep path whose costly ACLs refuse the caller. */
static void sequencer_checked(struct host *h)
{
	const uint64_t lock = new_file(h, PATH_DEEP);
	struct sequencer s = {.path = path_of(h, lock),
			      .mode = WIRE_LOCK_SHARED,
			      .instance = lock,
			      .lock_generation = 1};
	struct buffer text;

	add_costly_acls(h);
	protect(h, lock, false);
	add_parties(h, lock, sized(h, CELL_HOLDERS_MAX), LOCK_SHARED);
	s.revision = s.fencing_token = cell_node(h->cell, lock)->lock->period.n;
	buffer_init(&text, WIRE_SEQUENCER_MAX_BYTES);
	CHECK(sequencer_format(&s, &text) == ERROR_OK);
	host_serve(h);
	host_measure(h);
	host_send(h, 0,
		  (struct request){.kind = MESSAGE_CHECK_SEQUENCER,
				   .check_sequencer = {buffer_view(&text)}});
	CHECK(h->reply.error == ERROR_PERMISSION_DENIED);
}

const struct limit_row lock_rows[] = {
	ROW(deadlocks_searched, .methods = {MESSAGE_ACQUIRE}, .entries = {ENTRY_ACQUIRE}),
	ROW(deadlocks_searched_by_opens, .methods = {MESSAGE_OPEN}),
	ROW(ephemeral_locks_taken, .methods = {MESSAGE_OPEN, MESSAGE_CLOSE}, .kept_mib = 3),
	ROW(ephemeral_queue_joined, .methods = {MESSAGE_OPEN}, .kept_mib = 3),
	ROW(queue_filled, .methods = {MESSAGE_ACQUIRE}, .kept_mib = 30),
	ROW(readers_granted_by_release, .methods = {MESSAGE_RELEASE}, .entries = {ENTRY_RELEASE},
	    .kept_mib = 10),
	ROW(readers_granted_after_delay, .entries = {ENTRY_LOCK_DELAY_END}, .kept_mib = 10),
	ROW(holders_leave_the_middle, .methods = {MESSAGE_RELEASE}, .divisor = 1),
	ROW(waiters_leave_the_middle, .methods = {MESSAGE_CANCEL}, .entries = {ENTRY_CANCEL}),
	ROW(releases_undone, .methods = {MESSAGE_MULTI}),
	ROW(holders_guarded, .methods = {MESSAGE_MULTI}),
	ROW(waits_answered, .methods = {MESSAGE_WAIT}, .kept_mib = 50, .divisor = 50),
	ROW(releases_repeated, .methods = {MESSAGE_RELEASE, MESSAGE_CANCEL, MESSAGE_CLOSE},
	    .kept_mib = 160, .divisor = 100),
	ROW(releases_refused, .methods = {MESSAGE_RELEASE}),
	ROW(contenders_listed, .methods = {MESSAGE_CONTENDERS}),
	ROW(sequencer_checked, .methods = {MESSAGE_CHECK_SEQUENCER}),
	{0},
};
