/* Rows about nodes: reads, changes, and those who cache or watch them. */
#include "rows.h"

#include "master/access/access.h"

#include <string.h>

static uint64_t directory_of(const struct host *h, uint64_t instance)
{
	return cell_node(h->cell, instance)->parent;
}

/* A slot of new files of the greatest depth is made in a directory with costly ACLs. */
static void deep_files_created(struct host *h)
{
	struct request r = {.kind = MESSAGE_OPEN,
			    .session = new_session(h),
			    .open = {.read = true,
				     .write = true,
				     .change_acl = true,
				     .create = WIRE_CREATE_MUST}};
	const uint32_t count = sized(h, 10 * SLOT_ENTRIES);
	struct bytes paths[10 * SLOT_ENTRIES];

	add_costly_acls(h);
	protect(h, directory_of(h, new_file(h, PATH_DEEP)), true);
	for (uint32_t i = 0; i < count; i++)
		paths[i] = full_path(new_path(h, PATH_DEEP));
	host_serve(h);
	host_measure(h);
	for (uint32_t i = 0; i < count; i++) {
		r.open.path = paths[i];
		r.open.handle_number.n++;
		host_send(h, 1, r);
	}
	host_settle(h);
	CHECK(h->tally.answers[ERROR_OK] == count);
}

/* Handles are opened and closed at the front of the most keepers of a node. */
static void keepers_come_and_go(struct host *h)
{
	const struct session_id s = new_session(h);
	const uint64_t node = new_ephemeral(h, s);
	struct request r = {.kind = MESSAGE_OPEN,
			    .session = s,
			    .open = {path_of(h, node), .read = true}};

	add_keepers(h, node, sized(h, CELL_HOLDERS_MAX - SLOT_ENTRIES - 1));
	host_serve(h);
	host_measure(h);
	for (r.open.handle_number.n = 2; r.open.handle_number.n < SLOT_ENTRIES + 2;
	     r.open.handle_number.n++)
		host_send(h, 1, r);
	host_settle(h);
	for (uint64_t i = 2; i < SLOT_ENTRIES + 2; i++)
		host_send(h, 1,
			  (struct request){.kind = MESSAGE_CLOSE,
					   .session = s,
					   .handle = handle_for(h, s, node, i)});
	host_settle(h);
	CHECK(h->tally.answers[ERROR_OK] == (uint64_t)2 * SLOT_ENTRIES);
}

/* A principal opens all handles that it may have. */
static void handles_opened(struct host *h)
{
	const uint32_t count = sized(h, MASTER_HANDLES_OF_ONE_MAX / 10);
	const struct session_id *sessions = new_sessions(h, 10);
	struct request r = {.kind = MESSAGE_OPEN,
			    .open = {path_of(h, new_file(h, PATH_LONG)), .read = true,
				     .event_mask = 1u << WIRE_EVENT_CONTENTS_MODIFIED}};

	host_serve(h);
	for (uint64_t i = 0; i < 10; i++)
		host_send(h, i + 1,
			  (struct request){.kind = MESSAGE_KEEP_ALIVE, .session = sessions[i]});
	host_measure(h);
	for (uint64_t i = 0; i < count; i++) {
		r.session = sessions[i % 10];
		r.open.handle_number.n = i + 1;
		host_send(h, i % 10 + 1, r);
	}
	CHECK(h->tally.answers[ERROR_OK] == count);
}

/* The largest file is read at the greatest depth, and with the first check of costly ACLs. */
static void largest_file_read(struct host *h)
{
	const uint64_t file = new_file(h, PATH_DEEP);
	struct request r = {.session = new_session(h), .cache = true};

	add_costly_acls(h);
	protect(h, file, true);
	host_put(h,
		 (struct entry){.kind = ENTRY_NODE_WRITE,
				.node_write = {file, .contents = filler(
							     sized(h, CELL_CONTENTS_MAX_BYTES))}});
	host_serve(h);
	r.epoch = engine_epoch(h->engine);
	r.handle = handle_for(h, r.session, file, 1);
	r.read.path = path_of(h, file);
	host_measure(h);
	r.kind = MESSAGE_GET_CONTENTS_AND_STAT;
	host_send(h, 1, r);
	r.kind = MESSAGE_GET_STAT;
	host_send(h, 1, r);
	r.kind = MESSAGE_READ;
	host_send(h, 1, r);
	CHECK(h->tally.answers[ERROR_OK] == 3 && h->reply.cachable);
}

/* Sessions keep copies of long paths that do not exist, until the master notes no more. */
static void absences_cached(struct host *h)
{
	const uint32_t count = sized(h, 100000);
	const struct session_id *sessions = new_sessions(h, 20);
	struct bytes *paths = mem_realloc_array(NULL, count, sizeof(*paths));

	for (uint32_t i = 0; i < count; i++)
		paths[i] = full_path(new_path(h, PATH_LONG));
	host_serve(h);
	read_into_cache(h, sessions[0], paths[0]);
	host_settle(h);
	host_measure(h);
	for (uint32_t i = 0; i < count; i++) {
		read_into_cache(h, sessions[i % 20], paths[i]);
		CHECK(i > 0 || h->reply.cachable);
	}
	CHECK(h->tally.answers[ERROR_NOT_FOUND] == count);
}

/* Each child of a directory has costly ACLs of its own, none of which has the client. */
static void directory_listed(struct host *h)
{
	struct request r = {.kind = MESSAGE_READ_DIR, .session = new_session(h)};
	uint64_t child = 0;

	add_costly_acls(h);
	for (uint32_t i = sized(h, WIRE_READ_DIR_LIMIT); i > 0; i--) {
		child = new_file(h, PATH_LONG);
		protect(h, child, false);
	}
	host_serve(h);
	r.handle = handle_for(h, r.session, directory_of(h, child), 1);
	host_measure(h);
	host_send(h, 1, r);
	CHECK(h->reply.error == ERROR_OK && h->reply.read_dir.count > 0);
}

static void write_file(struct host *h, struct session_id s, uint64_t stream, uint64_t file,
		       size_t size)
{
	host_send(h, stream,
		  (struct request){.kind = MESSAGE_SET_CONTENTS,
				   .session = s,
				   .handle = handle_for(h, s, file, 1),
				   .set_contents.contents = filler(size)});
}

/* The largest writes fill the queue of the log. */
static void largest_writes(struct host *h)
{
	const uint64_t file = new_file(h, PATH_DEEP);
	const struct session_id s = new_session(h);

	host_serve(h);
	host_measure(h);
	for (uint32_t i = sized(h, 2 * PAXOS_QUEUE_MAX_BYTES / CELL_CONTENTS_MAX_BYTES); i > 0; i--)
		write_file(h, s, 1, file, CELL_CONTENTS_MAX_BYTES);
	host_settle(h);
	CHECK(h->tally.answers[ERROR_OK] > 0);
}

/* So many entries pass that the replicas compare their states, which are large. */
static void digests_compared(struct host *h)
{
	const uint64_t file = new_file(h, PATH_LONG);
	const struct session_id s = new_sessions(h, sized(h, MASTER_SESSIONS_MAX))[0];

	host_serve(h);
	while ((cell_meta(h->cell)->revision.n + 1) % MASTER_DIGEST_EVERY != 0)
		host_put(h, (struct entry){.kind = ENTRY_NODE_WRITE, .node_write = {file}});
	host_measure(h);
	write_file(h, s, 1, file, 1);
	host_settle(h);
}

/* Every session of a full cell has a copy of a file. The file is written, and its ACL set, on which
 * every copy depends. */
static void cached_file_changed(struct host *h)
{
	const uint32_t count = sized(h, MASTER_SESSIONS_MAX);
	const uint64_t file = new_file(h, PATH_LONG);
	const struct bytes path = path_of(h, file);
	const struct session_id *sessions;

	host_serve(h);
	sessions = new_sessions(h, count);
	for (int round = 0; round < 2; round++) {
		for (uint32_t i = 0; i < count; i++)
			ask_for_cache(h, sessions[i]);
		host_settle(h);
	}
	CHECK(h->reply.keep_alive.cache_ns > 0);
	for (uint32_t i = 0; i < count; i++) {
		read_into_cache(h, sessions[i], path);
		CHECK(h->reply.cachable);
	}
	host_measure(h);
	write_file(h, sessions[0], 0, file, 1);
	host_send(h, 0,
		  (struct request){.kind = MESSAGE_SET_ACL,
				   .session = sessions[1],
				   .handle = handle_for(h, sessions[1], file, 1)});
	host_pass(h, NS_PER_MS);
	CHECK(h->tally.entries[ENTRY_NODE_WRITE] == 0);
	host_pass(h, MASTER_CACHE_LEASE_NS + PAXOS_BUSY_DELAY_NS);
	CHECK(h->tally.entries[ENTRY_NODE_WRITE] == 1);
}

/* All handles of a principal watch one file, and each of their sessions writes it. */
static void watchers_write(struct host *h)
{
	const uint32_t count = MASTER_HANDLES_OF_ONE_MAX / MASTER_HANDLES_PER_SESSION_MAX;
	const struct session_id *sessions = new_sessions(h, count);
	const uint64_t file = new_file(h, PATH_LONG);

	host_serve(h);
	for (uint32_t i = 0; i < count; i++)
		watch_by_handles(h, sessions[i], i + 1, file,
				 sized(h, MASTER_HANDLES_PER_SESSION_MAX));
	host_measure(h);
	for (uint32_t i = 0; i < count; i++)
		write_file(h, sessions[i], i + 1, file, 1);
	host_settle(h);
	CHECK(h->tally.answers[ERROR_OK] == count && h->tally.events > 0);
}

/* All calls that a principal may have held wait for the change of one file with costly ACLs. */
static void watching_calls_answered(struct host *h)
{
	const uint32_t count = sized(h, MASTER_HELD_OF_ONE_MAX);
	const uint64_t file = new_file(h, PATH_DEEP);
	const struct session_id s = new_session(h);
	const struct request r = {.kind = MESSAGE_WATCH, .watch.path = path_of(h, file)};

	add_costly_acls(h);
	protect(h, file, true);
	host_serve(h);
	host_measure(h);
	for (uint32_t i = 0; i < count; i++)
		host_send(h, 0, r);
	write_file(h, s, 0, file, 1);
	host_settle(h);
	CHECK(h->tally.events == count);
}

/* A feed goes back over changes in directories that costly ACLs hide, each another one. */
static void hidden_changes_fed(struct host *h)
{
	struct request r = {.kind = MESSAGE_WATCH,
			    .watch = {bytes_of_text("/ls/local"), .below = true}};
	uint64_t files[64];

	add_costly_acls(h);
	for (int i = 0; i < 64; i++) {
		const struct bytes directory = bytes_of_text(mem_format("/%d", i));
		struct entry e = {.kind = ENTRY_NODE_CREATE,
				  .node_create = {directory, NODE_DIRECTORY}};

		protect(h, host_put(h, e).instance, false);
		e.node_create.path = bytes_of_text(mem_format("/%d/file", i));
		e.node_create.kind = NODE_FILE;
		files[i] = host_put(h, e).instance;
	}
	host_serve(h);
	r.watch.after = cell_meta(h->cell)->revision.n;
	for (uint32_t i = 0; i < sized(h, MASTER_CHANGES_MAX); i++)
		host_put(h,
			 (struct entry){.kind = ENTRY_NODE_WRITE, .node_write = {files[i % 64]}});
	host_measure(h);
	host_send(h, 0, r);
	CHECK(h->reply.kind == MESSAGE_WATCH && h->reply.watch.more && h->tally.events == 0);
}

/* A node is deleted that has the most keepers and waiters, and the most holds of the deleter. */
static void crowded_node_deleted(struct host *h)
{
	const struct session_id s = new_session(h);
	const uint64_t node = new_ephemeral(h, s);

	for (uint64_t i = 1; i <= sized(h, MASTER_HANDLES_PER_SESSION_MAX); i++)
		acquire(h, s, node, i, LOCK_SHARED);
	add_parties(h, node, sized(h, CELL_WAITERS_MAX), LOCK_EXCLUSIVE);
	add_keepers(h, node, sized(h, CELL_HOLDERS_MAX - 1));
	host_serve(h);
	host_send(h, 1, (struct request){.kind = MESSAGE_KEEP_ALIVE, .session = s});
	host_measure(h);
	host_send(h, 1,
		  (struct request){.kind = MESSAGE_DELETE,
				   .session = s,
				   .handle = handle_for(h, s, node, 1)});
	host_settle(h);
	CHECK(cell_lock_totals(h->cell).waiters == 0 &&
	      h->tally.events == sized(h, MASTER_HANDLES_PER_SESSION_MAX));
}

static void send_multis(struct host *h, struct request r, uint32_t count)
{
	host_measure(h);
	for (uint32_t i = 0; i < count; i++)
		host_send(h, 1, r);
	host_settle(h);
	CHECK(h->tally.answers[ERROR_OK] == count);
}

/* Each operation of a slot of multis writes a deep file with ACLs of its own, under a feed. */
static void multis_write_deep_files(struct host *h)
{
	struct wire_multi_op ops[WIRE_MULTI_MAX];
	const struct request r = {.kind = MESSAGE_MULTI,
				  .session = new_session(h),
				  .multi = {WIRE_MULTI_MAX, ops}};

	add_costly_acls(h);
	for (int i = 0; i < WIRE_MULTI_MAX; i++) {
		const uint64_t file = new_file(h, PATH_DEEP);

		protect(h, file, true);
		ops[i] = (struct wire_multi_op){.kind = MULTI_WRITE, .path = path_of(h, file)};
	}
	host_serve(h);
	host_send(h, 0,
		  (struct request){.kind = MESSAGE_WATCH,
				   .watch = {bytes_of_text("/ls/local/acl"), .below = true}});
	send_multis(h, r, sized(h, 40));
}

/* Multis with short paths are small, so many of them fit into a slot. */
static void multis_create_nodes(struct host *h)
{
	struct wire_multi_op ops[WIRE_MULTI_MAX];
	const struct request r = {.kind = MESSAGE_MULTI,
				  .session = new_session(h),
				  .multi = {WIRE_MULTI_MAX, ops}};

	for (int i = 0; i < WIRE_MULTI_MAX; i++)
		ops[i] = (struct wire_multi_op){.kind = WIRE_MULTI_CREATE_EPHEMERAL_NUMBERED,
						.path = bytes_of_text("/ls/local/n")};
	host_serve(h);
	send_multis(h, r, sized(h, 10 * SLOT_ENTRIES));
}

/* Multis write as many of the largest ACLs as a request has room for. */
static void multis_write_acls(struct host *h)
{
	struct wire_multi_op ops[WIRE_MESSAGE_MAX_BYTES / ACCESS_FILE_MAX_BYTES - 1];
	const struct request r = {.kind = MESSAGE_MULTI,
				  .session = new_session(h),
				  .multi = {sizeof(ops) / sizeof(ops[0]), ops}};
	const struct bytes clients = bytes_of_text("clients"), contents = densest_acl();

	add_costly_acls(h);
	for (uint32_t i = 0; i < r.multi.count; i++) {
		const struct bytes path = bytes_of_text(mem_format("/acl/written-%u", i));

		host_put(h, (struct entry){.kind = ENTRY_NODE_CREATE,
					   .node_create = {path, NODE_FILE,
							   .acl = {clients, clients}}});
		ops[i] = (struct wire_multi_op){MULTI_WRITE, full_path(path), .contents = contents};
	}
	host_serve(h);
	send_multis(h, r, sized(h, 20));
}

const struct limit_row node_rows[] = {
	ROW(deep_files_created, .methods = {MESSAGE_OPEN}, .entries = {ENTRY_NODE_CREATE},
	    .kept_mib = 8),
	ROW(keepers_come_and_go, .methods = {MESSAGE_OPEN, MESSAGE_CLOSE},
	    .entries = {ENTRY_KEEP, ENTRY_CLOSE}, .kept_mib = 2),
	ROW(handles_opened, .methods = {MESSAGE_OPEN}, .kept_mib = 150, .divisor = 50),
	ROW(largest_file_read,
	    .methods = {MESSAGE_GET_CONTENTS_AND_STAT, MESSAGE_GET_STAT, MESSAGE_READ}),
	ROW(absences_cached, .methods = {MESSAGE_READ}, .kept_mib = 100, .divisor = 50),
	ROW(directory_listed, .methods = {MESSAGE_READ_DIR}, .divisor = 1),
	ROW(largest_writes, .methods = {MESSAGE_SET_CONTENTS}, .entries = {ENTRY_NODE_WRITE},
	    .kept_mib = 40, .divisor = 1),
	ROW(digests_compared, .entries = {ENTRY_DIGEST}),
	ROW(cached_file_changed, .methods = {MESSAGE_SET_CONTENTS, MESSAGE_SET_ACL},
	    .entries = {ENTRY_NODE_SET_ACL}),
	ROW(watchers_write, .methods = {MESSAGE_SET_CONTENTS}, .kept_mib = 2),
	ROW(watching_calls_answered, .methods = {MESSAGE_WATCH}, .kept_mib = 220, .divisor = 50),
	ROW(hidden_changes_fed, .methods = {MESSAGE_WATCH}, .divisor = 1),
	ROW(crowded_node_deleted, .methods = {MESSAGE_DELETE}, .entries = {ENTRY_NODE_DELETE},
	    .kept_mib = 20),
	ROW(multis_write_deep_files, .methods = {MESSAGE_MULTI}, .entries = {ENTRY_MULTI},
	    .kept_mib = 20),
	ROW(multis_create_nodes, .methods = {MESSAGE_MULTI}, .kept_mib = 60),
	ROW(multis_write_acls, .methods = {MESSAGE_MULTI}, .kept_mib = 30),
	{0},
};
