/* Rows about the requests of operators. Each role is checked by the most costly ACLs. */
#include "rows.h"

#include "meter.h"

static void operate(struct host *h, struct request r)
{
	r.principal = operator_name();
	host_send(h, 0, r);
}

static void begin(struct host *h)
{
	add_costly_acls(h);
	host_serve(h);
	host_measure(h);
}

/* Reads all pages of a ranking and of a recursive history. Returns their number of rows. */
static uint64_t search_cell(struct host *h, struct bytes principal)
{
	const struct bytes root = bytes_of_text("/ls/local");
	struct request top = {.kind = MESSAGE_LIST_LOCKS,
			      .principal = principal,
			      .list_locks = {.path = root, .summary = true}};
	struct request past = {.kind = MESSAGE_HISTORY,
			       .principal = principal,
			       .history = {.path = root, .recursive = true}};
	uint64_t rows = 0;

	do {
		host_send(h, 0, top);
		CHECK(h->reply.error == ERROR_OK);
		rows += h->reply.list_locks.summary_count;
		top.list_locks.cursor = h->reply.list_locks.next_cursor;
	} while (top.list_locks.cursor.size > 0);
	do {
		host_send(h, 0, past);
		CHECK(h->reply.error == ERROR_OK);
		rows += h->reply.history.count;
		past.history.cursor = h->reply.history.next_cursor;
	} while (past.history.cursor.size > 0);
	return rows;
}

/* A client without a role lists locks that it may not see. Some share their ACLs. */
static void list_hidden_locks(struct host *h, uint32_t count, bool share_acls)
{
	const struct session_id s = new_session(h);
	struct request r = {.kind = MESSAGE_LIST_LOCKS,
			    .list_locks.path = bytes_of_text("/ls/local")};

	add_costly_acls(h);
	if (share_acls)
		protect(h, cell_node(h->cell, new_file(h, PATH_LONG))->parent, false);
	for (uint64_t i = 1; i <= count; i++) {
		const uint64_t lock = new_file(h, PATH_LONG);

		if (!share_acls)
			protect(h, lock, false);
		acquire(h, s, lock, i, LOCK_EXCLUSIVE);
	}
	host_serve(h);
	host_measure(h);
	do {
		host_send(h, 0, r);
		CHECK(h->reply.error == ERROR_OK && h->reply.list_locks.count == 0);
		r.list_locks.after = h->reply.list_locks.next;
	} while (r.list_locks.after != 0);
	CHECK(search_cell(h, client_name()) == 0);
}

static void hidden_locks_listed(struct host *h)
{
	list_hidden_locks(h, sized(h, MASTER_HANDLES_PER_SESSION_MAX), true);
}

static void hidden_locks_with_own_acls_listed(struct host *h)
{
	list_hidden_locks(h, sized(h, 1000), false);
}

/* Each lock has more waiters than a list shows, and each of them runs within other sessions. */
static void crowded_locks_listed(struct host *h)
{
	struct session_id waiters[70];

	for (int i = 0; i < 70; i++)
		waiters[i] = new_nested_session(h);
	for (uint64_t handle = 1; handle <= sized(h, 4096); handle++) {
		const uint64_t lock = new_file(h, PATH_DEEP);

		for (int i = 0; i < (handle <= 20 ? 70 : 1); i++)
			acquire(h, waiters[i], lock, handle, LOCK_EXCLUSIVE);
	}
	begin(h);
	operate(h, (struct request){.kind = MESSAGE_LIST_LOCKS,
				    .list_locks.path =
					    path_of(h, cell_locked_after(h->cell, 0)->parent)});
	CHECK(h->reply.list_locks.count > 0);
}

static void sessions_listed(struct host *h)
{
	new_sessions(h, sized(h, MASTER_SESSIONS_MAX));
	begin(h);
	operate(h, (struct request){.kind = MESSAGE_LIST_SESSIONS});
	CHECK(h->reply.list_sessions.count > 0);
}

/* The session has the most waits, and the most calls of a principal wait for them. */
static void waiting_session_ended(struct host *h)
{
	const uint32_t handles = sized(h, MASTER_HANDLES_PER_SESSION_MAX);
	const uint32_t calls = sized(h, MASTER_HELD_OF_ONE_MAX);
	const struct session_id s = new_session(h);
	const uint64_t lock = new_file(h, PATH_LONG);

	CHECK(handles > 0);
	add_parties(h, lock, sized(h, CELL_WAITERS_MAX) - handles, LOCK_EXCLUSIVE);
	for (uint64_t i = 1; i <= handles; i++)
		acquire(h, s, lock, i, LOCK_EXCLUSIVE);
	add_costly_acls(h);
	host_serve(h);
	for (uint32_t i = 0; i < calls; i++)
		host_send(h, 0,
			  (struct request){.kind = MESSAGE_WAIT,
					   .session = s,
					   .handle = handle_for(h, s, lock, 1 + i % handles)});
	host_measure(h);
	operate(h, (struct request){.kind = MESSAGE_END_SESSION_OF, .end_session_of = {s}});
	host_settle(h);
	CHECK(h->tally.answers[ERROR_SESSION_EXPIRED] == calls && cell_session(h->cell, s) == NULL);
}

static void most_holders_revoked(struct host *h)
{
	const uint64_t lock = new_file(h, PATH_LONG);

	add_parties(h, lock, sized(h, CELL_HOLDERS_MAX), LOCK_SHARED);
	begin(h);
	operate(h, (struct request){.kind = MESSAGE_REVOKE_LOCK,
				    .revoke_lock = {path_of(h, lock), .reason = filler(256)}});
	host_settle(h);
	CHECK(h->reply.revoke_lock.revoked == sized(h, CELL_HOLDERS_MAX));
	CHECK(cell_lock_totals(h->cell).held == 0);
}

/* `chubbyd restore` serves nobody meanwhile, so only its whole work counts. */
static void most_holders_restored(struct host *h)
{
	const uint64_t node = new_ephemeral(h, new_session(h));
	uint64_t began;

	add_keepers(h, node, sized(h, CELL_HOLDERS_MAX - 1));
	add_parties(h, node, sized(h, CELL_HOLDERS_MAX), LOCK_SHARED);
	add_parties(h, node, sized(h, CELL_WAITERS_MAX), LOCK_EXCLUSIVE);
	host_measure(h);
	began = meter_read();
	cell_become_successor(h->cell, &(struct cell_genesis){.name = bytes_of_text("local")},
			      (struct revision){0}, (struct epoch){0});
	h->figures.total = meter_read() - began;
	CHECK(cell_session_count(h->cell) == 0);
}

/* Many operators prune different locks at once. */
static void unused_locks_pruned(struct host *h)
{
	const struct session_id s = new_session(h);
	uint64_t first[SLOT_ENTRIES];

	for (uint32_t i = 0; i < SLOT_ENTRIES * PRUNE_NODES_MAX; i++) {
		const uint64_t lock = new_file(h, PATH_DEEP);

		if (i % PRUNE_NODES_MAX == 0)
			first[i / PRUNE_NODES_MAX] = lock;
		acquire(h, s, lock, 1, LOCK_EXCLUSIVE);
		host_put(h, (struct entry){.kind = ENTRY_RELEASE,
					   .session = s,
					   .release = {lock, {1}}});
	}
	begin(h);
	for (uint32_t i = 0; i < SLOT_ENTRIES; i++)
		operate(h, (struct request){.kind = MESSAGE_PRUNE,
					    .prune = {.path = bytes_of_text("/ls/local"),
						      .after = first[i] - 1,
						      .ignore_older_sessions = true}});
	host_settle(h);
	for (uint32_t i = 0; i < SLOT_ENTRIES; i++)
		CHECK(cell_node(h->cell, first[i]) == NULL);
}

/* Gives a lock the longest history, with a page for each hold, and the most holders. */
static uint64_t longest_history(struct host *h)
{
	const struct session_id s = new_session(h);
	const uint64_t lock = new_file(h, PATH_LONG);

	host_put(h, (struct entry){.kind = ENTRY_HISTORY_LIMITS,
				   .history_limits = {
					   true, {HISTORY_HOLDS_MAX, 0, HISTORY_SIZE_MAX_BYTES}}});
	for (uint32_t i = sized(h, HISTORY_HOLDS_MAX); i > 0; i--) {
		acquire(h, s, lock, 1, LOCK_EXCLUSIVE);
		host_put(h, (struct entry){.kind = ENTRY_RELEASE,
					   .session = s,
					   .release = {lock, {1}}});
	}
	add_parties(h, lock, sized(h, CELL_HOLDERS_MAX), LOCK_SHARED);
	return lock;
}

/* One question has a full answer, and one passes all pages without a match. */
static void history_searched(struct host *h)
{
	struct request r = {.kind = MESSAGE_HISTORY,
			    .history.path = path_of(h, longest_history(h))};

	begin(h);
	host_send(h, 0, r);
	CHECK(h->reply.history.count == 512);
	r.history.until_unix_ms = 1;
	host_send(h, 0, r);
	CHECK(h->reply.error == ERROR_OK && h->reply.history.count == 0);
	CHECK(search_cell(h, operator_name()) > sized(h, HISTORY_HOLDS_MAX));
}

static void history_erased(struct host *h)
{
	longest_history(h);
	begin(h);
	for (uint32_t i = 0; i < SLOT_ENTRIES; i++)
		operate(h, (struct request){.kind = MESSAGE_SET_HISTORY_LIMITS,
					    .set_history_limits.has_holds = true});
	host_settle(h);
	CHECK(cell_history_totals(h->cell).holds == 0);
}

/* Every use and every role is refused, with its reason. */
static void access_checked(struct host *h)
{
	const uint64_t file = new_file(h, PATH_DEEP);

	add_costly_acls(h);
	protect(h, file, false);
	host_serve(h);
	host_measure(h);
	operate(h, (struct request){.kind = MESSAGE_CHECK_ACCESS,
				    .check_access = {path_of(h, file), client_name()}});
	CHECK(h->reply.error == ERROR_OK && !h->reply.check_access.verdicts[0].allowed);
}

/* Nothing but the check of the role makes these expensive. */
static void replica_asked(struct host *h)
{
	const struct request add = {
		.kind = MESSAGE_CHANGE_MEMBER,
		.change_member = {WIRE_MEMBER_ADD, .token = filler(WIRE_INCARNATION_BYTES),
				  .address = bytes_of_text("127.0.0.1:7402"),
				  .peer_address = bytes_of_text("127.0.0.1:7502"),
				  .stays_learner = true}};

	new_sessions(h, sized(h, MASTER_SESSIONS_MAX));
	begin(h);
	operate(h, (struct request){.kind = MESSAGE_STATUS});
	operate(h, (struct request){.kind = MESSAGE_BACKUP});
	operate(h, (struct request){.kind = MESSAGE_INIT_CELL});
	operate(h, (struct request){.kind = MESSAGE_TRANSFER_MASTER});
	CHECK(h->tally.answers[ERROR_OK] == 3 && h->reply.error == ERROR_GUARD_FAILED);
	operate(h, add);
	host_pass(h, NS_PER_S);
	operate(h, (struct request){.kind = MESSAGE_JOIN,
				    .join = {add.change_member.token,
					     {client_name().data, WIRE_INCARNATION_BYTES}}});
	host_pass(h, NS_PER_S);
	CHECK(h->tally.answers[ERROR_OK] == 5);
}

/* Each child has an ACL of its own, by which the client may not read it. */
static void hidden_usage_listed(struct host *h)
{
	struct request r = {.kind = MESSAGE_USAGE, .usage = {.children = true, .files = true}};
	uint64_t file = 0;

	add_costly_acls(h);
	for (uint32_t i = 0; i < SLOT_ENTRIES; i++) {
		file = new_file(h, PATH_LONG);
		protect(h, file, false);
	}
	r.usage.path = path_of(h, cell_node(h->cell, file)->parent);
	host_serve(h);
	host_measure(h);
	host_send(h, 0, r);
	CHECK(h->reply.error == ERROR_OK && h->reply.usage.count == 0 && h->reply.usage.hidden > 0);
}

/* Every directory of the deepest path gets a quota, as far as the table has room. */
static void nested_quotas_set(struct host *h)
{
	struct request r = {.kind = MESSAGE_SET_QUOTA,
			    .set_quota = {.has_nodes = true, .nodes = 1}};
	const struct node *n = cell_node(h->cell, new_file(h, PATH_DEEP));

	begin(h);
	for (; n->parent != 0; n = cell_node(h->cell, n->parent)) {
		r.set_quota.path = path_of(h, n->parent);
		operate(h, r);
	}
	host_settle(h);
	operate(h, (struct request){.kind = MESSAGE_USAGE});
	CHECK(h->reply.error == ERROR_OK && h->reply.usage.count >= 64);
}

/* The smallest capacity leaves little of the longest history. */
static void capacity_lowered(struct host *h)
{
	longest_history(h);
	begin(h);
	for (uint32_t i = 0; i < SLOT_ENTRIES; i++)
		operate(h, (struct request){.kind = MESSAGE_SET_CAPACITY,
					    .set_capacity.bytes = CELL_CAPACITY_MIN_BYTES});
	host_settle(h);
	CHECK(cell_space(h->cell).capacity_bytes == CELL_CAPACITY_MIN_BYTES);
}

const struct limit_row operator_rows[] = {
	ROW(hidden_locks_listed, .methods = {MESSAGE_LIST_LOCKS}, .divisor = 1),
	ROW(hidden_locks_with_own_acls_listed, .methods = {MESSAGE_LIST_LOCKS}),
	ROW(crowded_locks_listed, .methods = {MESSAGE_LIST_LOCKS}, .divisor = 1),
	ROW(sessions_listed, .methods = {MESSAGE_LIST_SESSIONS}),
	ROW(waiting_session_ended, .methods = {MESSAGE_END_SESSION_OF}),
	ROW(most_holders_revoked, .methods = {MESSAGE_REVOKE_LOCK}, .entries = {ENTRY_REVOKE},
	    .kept_mib = 30),
	ROW(unused_locks_pruned, .methods = {MESSAGE_PRUNE}, .entries = {ENTRY_PRUNE},
	    .kept_mib = 8),
	ROW(most_holders_restored, .kept_mib = 50),
	ROW(history_searched, .methods = {MESSAGE_HISTORY}),
	ROW(history_erased, .methods = {MESSAGE_SET_HISTORY_LIMITS},
	    .entries = {ENTRY_HISTORY_LIMITS}),
	ROW(hidden_usage_listed, .methods = {MESSAGE_USAGE}),
	ROW(nested_quotas_set, .methods = {MESSAGE_SET_QUOTA}, .entries = {ENTRY_QUOTA}),
	ROW(capacity_lowered, .methods = {MESSAGE_SET_CAPACITY}, .entries = {ENTRY_CAPACITY}),
	ROW(access_checked, .methods = {MESSAGE_CHECK_ACCESS}),
	ROW(replica_asked, .methods = {MESSAGE_STATUS, MESSAGE_BACKUP, MESSAGE_TRANSFER_MASTER,
				       MESSAGE_CHANGE_MEMBER, MESSAGE_JOIN, MESSAGE_INIT_CELL}),
	{0},
};
