/* Rows about znodes and guests, as a gateway asks for them. */
#include "rows.h"

#include "znode/packed_ops.h"
#include "wire/path.h"

#include <stdio.h>
#include <string.h>

#define ROOT "/z"
#define STREAM 1
#define NAME_DIGITS 10
/* With longer paths a Change has no room for all its operations. */
#define DIRECTORY_BYTES ((size_t)ZNODE_ROOM_MAX_BYTES / ZNODE_OPS_MAX - 36 - 1 - NAME_DIGITS)

struct gateway {
	struct host *h;
	struct session_id session;
	uint64_t root;
};

static const uint8_t password[GUEST_PASSWORD_BYTES] = {1};
static struct znode_op ops[ZNODE_LARGE_OPS_MAX];

/* ---- states, beside the log ------------------------------------------------------------------ */

/* The replica serves, since only its epoch takes visits and changes. */
static struct gateway new_gateway(struct host *h)
{
	const struct entry root = {.kind = ENTRY_NODE_CREATE,
				   .node_create = {bytes_of_text(ROOT), NODE_ZNODE}};

	host_serve(h);
	return (struct gateway){h, new_session(h), host_put(h, root).instance};
}

static struct session_id new_guest(const struct gateway *g)
{
	const struct bytes text = filler(CELL_TEXT_MAX_BYTES);

	return host_put(g->h, (struct entry){.kind = ENTRY_VISIT,
					     .guard_epoch = engine_epoch(g->h->engine),
					     .visit = {g->root,
						       {password, sizeof(password)},
						       10 * NS_PER_S,
						       client_name(),
						       text,
						       text}})
		.session;
}

static const struct guest *state_of(const struct gateway *g, struct session_id guest)
{
	return cell_session(g->h->cell, guest)->guest;
}

static void put(const struct gateway *g, struct session_id guest, struct znode_op op)
{
	const struct guest *state = state_of(g, guest);

	host_put(g->h, (struct entry){.kind = ENTRY_CHANGE,
				      .session = guest,
				      .guard_epoch = engine_epoch(g->h->engine),
				      .change = {g->root, state->visit, state->ordinal + 1,
						 .count = 1, .ops = &op}});
}

static struct znode_op op_on(enum znode_op_kind kind, const char *path)
{
	return (struct znode_op){.kind = kind,
				 .version = ZNODE_ANY_VERSION,
				 .path = bytes_of_text(path)};
}

/* Makes the longest path that leaves room for two more names, and has the most names itself. */
static const char *deep_directory(const struct gateway *g, struct session_id guest)
{
	static char path[DIRECTORY_BYTES + 1];
	const size_t depth = PATH_DEPTH_MAX - 3, room = DIRECTORY_BYTES - 1 - NAME_DIGITS;

	for (size_t i = 0; i < depth; i++) {
		const size_t from = i * room / depth;

		path[from] = '/';
		memset(path + from + 1, 'd', (i + 1) * room / depth - from - 1);
		put(g, guest, op_on(ZNODE_CREATE, path));
	}
	return path;
}

/* Returns a list of rights or identities with as many entries as fit. Only the last one is in both
 * kinds of lists. Each number gives another list. */
static struct bytes full_list(bool of_identities, uint32_t number)
{
	uint8_t *list = mem_alloc(ZNODE_RIGHTS_MAX_BYTES);
	size_t size = 0;

	for (uint32_t i = 0; size + 3 + 3 <= ZNODE_RIGHTS_MAX_BYTES; i++, size += 3) {
		list[size] = ZNODE_MAY_ALL;
		list[size + 1] = 1;
		list[size + 2] = (uint8_t)((of_identities ? 128 : 1) + (i == 0   ? number / 127
									: i == 1 ? number
										 : i) %
									       127);
	}
	memcpy(list + size, (const uint8_t[]){ZNODE_MAY_ALL, 1, 0}, 3);
	return (struct bytes){list, size + 3};
}

/* Lets a guest join the lock of a node, with the longest owner. */
static void join_lock(const struct gateway *g, struct session_id guest, const char *lock)
{
	char *path = mem_format("%s/", lock);
	struct znode_op op = op_on(ZNODE_CREATE, path);

	op.numbered = op.ephemeral = true;
	op.mode = LOCK_EXCLUSIVE;
	op.contents = filler(CELL_TEXT_MAX_BYTES);
	put(g, guest, op);
	free(path);
}

static void add_waiters(const struct gateway *g, const char *lock, uint32_t count)
{
	struct session_id guest = {0};

	for (uint32_t i = 0; i < count; i++) {
		if (i % GUEST_EPHEMERALS_MAX == 0)
			guest = new_guest(g);
		join_lock(g, guest, lock);
	}
}

/* ---- requests -------------------------------------------------------------------------------- */

static void ask(const struct gateway *g, struct request r)
{
	r.session = g->session;
	r.handle = handle_for(g->h, g->session, g->root, 1);
	host_send(g->h, STREAM, r);
}

/* The gateway's feed gets every change from here on, and all is measured. */
static void measure_with_feed(const struct gateway *g)
{
	ask(g, (struct request){.kind = MESSAGE_WATCH, .watch.below = true});
	CHECK(g->h->reply.error == ERROR_OK);
	host_measure(g->h);
}

/* Sends a Change with the most identities. So many others of the guest are `under_way`. */
static void send_change(const struct gateway *g, struct session_id guest, uint32_t under_way,
			const struct znode_op *first, uint32_t count)
{
	const struct guest *state = state_of(g, guest);
	const struct bytes identities = full_list(true, 0);

	ask(g, (struct request){.kind = MESSAGE_CHANGE,
				.change = {{guest.n, state->visit},
					   state->ordinal + under_way + 1,
					   identities,
					   count,
					   first}});
	free((void *)(uintptr_t)identities.data);
}

/* Applies so many Changes, each with the first `count` of `ops`. */
static void change(const struct gateway *g, struct session_id guest, uint32_t count, uint32_t times)
{
	for (uint32_t i = 0; i < times; i++)
		send_change(g, guest, i, ops, count);
	host_settle(g->h);
}

/* ---- guests ---------------------------------------------------------------------------------- */

/* A burst of guests with the longest texts fills a quota, and the last one moves as often. */
static void guests_visit(struct host *h)
{
	const struct gateway g = new_gateway(h);
	const uint32_t count = sized(h, MASTER_PENDING_OF_ONE_MAX);
	struct request r = {.kind = MESSAGE_VISIT,
			    .visit = {.password = {password, sizeof(password)},
				      .lease_ns = CELL_GUEST_LEASE_MAX_NS,
				      .host = filler(WIRE_TEXT_MAX_BYTES),
				      .command = filler(WIRE_TEXT_MAX_BYTES)}};

	for (uint32_t i = sized(h, MASTER_GUESTS_OF_ONE_MAX) - count; i > 0; i--)
		new_guest(&g);
	host_measure(h);
	for (int round = 0; round < 2; round++) {
		for (uint32_t i = 0; i < count; i++)
			ask(&g, r);
		host_settle(h);
		r.visit.guest = h->reply.visit.guest;
	}
	CHECK(h->tally.answers[ERROR_OK] == 2 * (uint64_t)count && r.visit.guest != 0);
}

/* The most guests are renewed in one call, in a cell that has ten times as many. */
static void guests_renewed(struct host *h)
{
	const struct gateway g = new_gateway(h);
	const uint32_t count = sized(h, GUESTS_RENEWED_MAX);
	static struct wire_guest renewed[GUESTS_RENEWED_MAX];

	for (uint32_t i = 0; i < 10 * count; i++) {
		const struct session_id guest = new_guest(&g);

		renewed[i / 10] = (struct wire_guest){.guest = guest.n,
						      .visit = state_of(&g, guest)->visit};
	}
	renewed[0].visit++;
	host_pass(h, NS_PER_S);
	host_measure(h);
	ask(&g, (struct request){.kind = MESSAGE_RENEW, .renew = {count, renewed}});
	CHECK(h->reply.error == ERROR_OK && h->reply.renew.count == 1);
	host_settle(h);
}

/* A guest ends that has the most nodes. They are deep, and wait in the middle of a full queue. */
static void guest_with_waits_ends(struct host *h)
{
	const struct gateway g = new_gateway(h);
	const struct session_id guest = new_guest(&g);
	const char *lock = deep_directory(&g, guest);
	const uint32_t others = sized(h, CELL_WAITERS_MAX - GUEST_EPHEMERALS_MAX) / 2;

	add_waiters(&g, lock, others);
	for (uint32_t i = sized(h, GUEST_EPHEMERALS_MAX); i > 0; i--)
		join_lock(&g, guest, lock);
	add_waiters(&g, lock, others);
	measure_with_feed(&g);
	ops[0] = op_on(ZNODE_END_GUEST, "");
	change(&g, guest, 1, 1);
	CHECK(cell_session(h->cell, guest) == NULL &&
	      cell_lock_totals(h->cell).waiters == 2 * others - 1);
}

/* All guests of a principal wait for one lock, and expire together. */
static void guests_expire(struct host *h)
{
	const struct gateway g = new_gateway(h);
	const char *lock = deep_directory(&g, new_guest(&g));

	for (uint32_t i = sized(h, MASTER_GUESTS_OF_ONE_MAX); i > 0; i--)
		join_lock(&g, new_guest(&g), lock);
	measure_with_feed(&g);
	for (int i = 0; i < 60 && cell_guest_count(h->cell) > 0; i++)
		host_pass(h, NS_PER_S);
	CHECK(cell_guest_count(h->cell) == 0 && cell_used_lock_count(h->cell) == 0);
}

/* ---- changes --------------------------------------------------------------------------------- */

/* Makes deep nodes with full rights of their own, and an operation that writes each. */
static void plan_writes(const struct gateway *g, struct session_id guest, uint32_t count)
{
	const char *directory = deep_directory(g, guest);

	for (uint32_t i = 0; i < count; i++) {
		ops[i] = op_on(ZNODE_CREATE, mem_format("%s/%0*u", directory, NAME_DIGITS, i));
		ops[i].rights = full_list(false, i);
		put(g, guest, ops[i]);
		ops[i].kind = ZNODE_WRITE;
		ops[i].rights = BYTES_NONE;
	}
}

/* The most operations compare full rights with full identities. First the last one is refused. */
static void change_checks_rights(struct host *h)
{
	const struct gateway g = new_gateway(h);
	const struct session_id guest = new_guest(&g);
	const uint32_t count = sized(h, ZNODE_OPS_MAX);

	plan_writes(&g, guest, count);
	measure_with_feed(&g);
	ops[count - 1].version = 1;
	change(&g, guest, count, 1);
	CHECK(h->reply.znodes.refusal == ERROR_GENERATION_MISMATCH &&
	      h->reply.znodes.failed_op == count - 1);
	ops[count - 1].version = 0;
	change(&g, guest, count, 1);
	CHECK(h->tally.answers[ERROR_OK] == 2 && h->tally.events > 0);
}

/* Changes with one such operation and a short path are small, so many of them fit into a slot. */
static void changes_check_rights(struct host *h)
{
	const struct gateway g = new_gateway(h);
	const struct session_id guest = new_guest(&g);
	const uint32_t times = sized(h, 10 * SLOT_ENTRIES);

	ops[0] = op_on(ZNODE_CREATE, "/n");
	ops[0].rights = full_list(false, 0);
	put(&g, guest, ops[0]);
	ops[0].kind = ZNODE_WRITE;
	measure_with_feed(&g);
	change(&g, guest, 1, times);
	CHECK(znode_at(cell_node(h->cell, g.root), ops[0].path)->znode->writes == times);
}

/* Each operation of several Changes makes a node, with rights of its own that fill the request. */
static void changes_create_nodes(struct host *h)
{
	const struct gateway g = new_gateway(h);
	const struct session_id guest = new_guest(&g);
	const uint32_t times = sized(h, 10), count = sized(h, 10 * ZNODE_OPS_MAX) / times;

	for (uint32_t i = 0; i < count; i++) {
		ops[i] = op_on(ZNODE_CREATE, "/");
		ops[i].numbered = true;
		ops[i].rights = full_list(false, i);
		ops[i].rights.size = DIRECTORY_BYTES / 3 * 3;
	}
	measure_with_feed(&g);
	change(&g, guest, count, times);
	CHECK(cell_znode_count(h->cell) == 1 + (uint64_t)count * times);
}

/* Nodes are deleted from the middle of a full queue: the most in one Change, and then one in each
 * Change of a slot. */
static void changes_leave_queue(struct host *h)
{
	const struct gateway g = new_gateway(h);
	const struct session_id guest = new_guest(&g);
	const uint32_t waiters = sized(h, CELL_WAITERS_MAX);
	const uint32_t count = waiters / 8 < ZNODE_OPS_MAX ? waiters / 8 : ZNODE_OPS_MAX;

	put(&g, guest, op_on(ZNODE_CREATE, "/lock"));
	add_waiters(&g, "/lock", 1 + waiters);
	for (uint32_t i = 0; i < count; i++)
		ops[i] = op_on(ZNODE_DELETE, mem_format("/lock/%010u", waiters / 2 + i));
	measure_with_feed(&g);
	change(&g, guest, count, 1);
	for (uint32_t i = 0; i < SLOT_ENTRIES; i++) {
		ops[i] = op_on(ZNODE_DELETE, mem_format("/lock/%010u", waiters / 2 - 1 - i));
		send_change(&g, guest, i, &ops[i], 1);
	}
	host_settle(h);
	CHECK(cell_lock_totals(h->cell).waiters == waiters - count - SLOT_ENTRIES);
}

/* The largest writes fill the queue of the log. */
static void largest_changes(struct host *h)
{
	const struct gateway g = new_gateway(h);
	const struct session_id guest = new_guest(&g);

	ops[0] = op_on(ZNODE_WRITE, "/");
	ops[0].contents = filler(ZNODE_CONTENTS_MAX_BYTES);
	measure_with_feed(&g);
	change(&g, guest, 1, sized(h, 2 * PAXOS_QUEUE_MAX_BYTES / ZNODE_CONTENTS_MAX_BYTES));
	CHECK(cell_node(h->cell, g.root)->contents.size == ZNODE_CONTENTS_MAX_BYTES);
}

/* Applies the first `count` of `ops` as one Change in parts. */
static void change_in_parts(const struct gateway *g, struct session_id guest, uint32_t count)
{
	static uint8_t data[ZNODE_PACKED_MAX_BYTES];
	const struct bytes packed = {data, packed_ops_bytes(ops, count)};
	const struct guest *state = state_of(g, guest);
	struct request r = {.kind = MESSAGE_CHANGE};

	CHECK(packed.size <= sizeof(data));
	packed_ops_write(ops, count, data);
	r.change.guest = (struct wire_guest){.guest = guest.n, .visit = state->visit};
	r.change.identities = full_list(true, 0);
	for (size_t at = 0; at < packed.size; at += ZNODE_PART_MAX_BYTES) {
		r.change.ordinal = state->ordinal + 1;
		r.change.part = packed_ops_part(packed, at, ZNODE_PART_MAX_BYTES);
		ask(g, r);
		host_settle(g->h);
	}
}

/* Creates a directory with full rights, so deep that the paths of the most operations fill the
 * largest frame. */
static const char *directory_of_largest_multi(const struct gateway *g, struct session_id guest)
{
	static char path[ZNODE_LARGE_CONTENTS_MAX_BYTES / ZNODE_LARGE_OPS_MAX - 2L * NAME_DIGITS];

	for (size_t i = 0; i + 2 < sizeof(path); i += 2) {
		memcpy(path + i, "/d", 3);
		ops[0] = op_on(ZNODE_CREATE, path);
		ops[0].rights = full_list(false, 0);
		change_in_parts(g, guest, 1);
	}
	return path;
}

/* The largest multi is undone at its last operation. Then it creates, writes and deletes nodes. */
static void largest_multi(struct host *h)
{
	const struct gateway g = new_gateway(h);
	const struct session_id guest = new_guest(&g);
	const char *directory = directory_of_largest_multi(&g, guest);
	const uint32_t count = sized(h, ZNODE_LARGE_OPS_MAX);

	for (uint32_t i = 0; i < count; i++) {
		ops[i] = op_on(ZNODE_CREATE, mem_format("%s/%0*u", directory, NAME_DIGITS, i));
		ops[i].ephemeral = true;
	}
	measure_with_feed(&g);
	ops[count - 1].kind = ZNODE_CHECK;
	change_in_parts(&g, guest, count);
	CHECK(h->reply.znodes.refusal == ERROR_NOT_FOUND && h->reply.znodes.failed_op == count - 1);
	for (enum znode_op_kind kind = ZNODE_CREATE; kind <= ZNODE_DELETE; kind++) {
		for (uint32_t i = 0; i < count; i++)
			ops[i].kind = kind;
		change_in_parts(&g, guest, count);
		CHECK(state_of(&g, guest)->ephemeral_count == (kind == ZNODE_DELETE ? 0 : count));
	}
}

/* Each operation of the largest multi passes a different lock to its next waiter. The session of
 * those waiters then ends. */
static void largest_multi_releases_locks(struct host *h)
{
	const struct gateway g = new_gateway(h);
	const struct session_id guest = new_guest(&g), next = new_guest(&g);
	const uint32_t count = sized(h, ZNODE_LARGE_OPS_MAX);

	for (uint32_t i = 0; i < count; i++) {
		const char *lock = mem_format("/%u", i);

		put(&g, guest, op_on(ZNODE_CREATE, lock));
		join_lock(&g, guest, lock);
		join_lock(&g, next, lock);
		ops[i] = op_on(ZNODE_DELETE, mem_format("%s/0000000000", lock));
	}
	measure_with_feed(&g);
	change_in_parts(&g, guest, count);
	CHECK(cell_lock_totals(h->cell).waiters == 0);
	ops[0] = op_on(ZNODE_END_GUEST, "");
	change(&g, next, 1, 1);
	CHECK(cell_lock_totals(h->cell).held == 0);
}

/* Very many deep containers have lost their children when the master looks for such. */
static void containers_reaped(struct host *h)
{
	const struct gateway g = new_gateway(h);
	const struct session_id guest = new_guest(&g);
	const char *directory = deep_directory(&g, guest);
	const uint64_t before = cell_znode_count(h->cell);

	for (uint32_t i = sized(h, 100000); i > 0; i--) {
		char *path = mem_format("%s/%0*u/c", directory, NAME_DIGITS, i);
		struct znode_op container = op_on(ZNODE_CREATE, path);

		container.path.size -= strlen("/c");
		container.container = true;
		put(&g, guest, container);
		put(&g, guest, op_on(ZNODE_CREATE, path));
		put(&g, guest, op_on(ZNODE_DELETE, path));
		free(path);
	}
	measure_with_feed(&g);
	for (int i = 0; i < 180 && cell_znode_count(h->cell) > before; i++)
		host_pass(h, NS_PER_S);
	CHECK(cell_znode_count(h->cell) == before);
}

/* ---- reads ----------------------------------------------------------------------------------- */

static void look(const struct gateway *g, const struct wire_look_item *items, uint32_t count,
		 struct session_id guest)
{
	ask(g, (struct request){.kind = MESSAGE_LOOK,
				.look = {count, items, ZNODE_ROOM_MAX_BYTES, .guest = guest.n}});
}

/* Names of one character fill the room of a Look, which lists one node many times. */
static void tiny_names_listed(struct host *h)
{
	const struct gateway g = new_gateway(h);
	const struct session_id guest = new_guest(&g);
	const uint32_t count = sized(h, ZNODE_OPS_MAX);
	static struct wire_look_item items[ZNODE_OPS_MAX];
	size_t room = ZNODE_ROOM_MAX_BYTES / ZNODE_OPS_MAX - ZNODE_VIEW_BYTES;

	/* The characters from 0 to ~ run out, and then names have two. */
	for (uint32_t i = 0; room >= 3; i++) {
		const char path[] = {'/', (char)('0' + i % 79), (char)(i < 79 ? 0 : '0' + i / 79),
				     0};

		put(&g, guest, op_on(ZNODE_CREATE, path));
		room -= strlen(path);
	}
	for (uint32_t i = 0; i < count; i++)
		items[i] = (struct wire_look_item){bytes_of_text("/"), .names = true};
	host_measure(h);
	look(&g, items, count, guest);
	CHECK(h->reply.error == ERROR_OK && h->reply.znodes.count == count);
}

/* The most deep nodes are read, and as often the guest's nodes, for which there is no room. */
static void deep_znodes_read(struct host *h)
{
	const struct gateway g = new_gateway(h);
	const struct session_id guest = new_guest(&g);
	const uint32_t count = sized(h, ZNODE_OPS_MAX);
	const char *directory = deep_directory(&g, guest);
	static struct wire_look_item items[ZNODE_OPS_MAX];

	for (uint32_t i = 0; i < count; i++)
		join_lock(&g, guest, directory);
	for (uint32_t i = 0; i < count; i++)
		items[i] = (struct wire_look_item){bytes_of_text(
							   mem_format("%s/%010u", directory, i)),
						   .contents = true};
	host_measure(h);
	look(&g, items, count, guest);
	CHECK(h->reply.error == ERROR_OK);
	for (uint32_t i = 0; i < count; i++)
		items[i] = (struct wire_look_item){bytes_of_text("/"), .ephemerals = true};
	look(&g, items, count, guest);
	CHECK(h->reply.error == ERROR_TOO_LARGE);
}

/* A snapshot read has the most items and the largest result, which includes a long listing. */
static void largest_snapshot_read(struct host *h)
{
	const struct gateway g = new_gateway(h);
	const struct session_id guest = new_guest(&g);
	const uint32_t count = sized(h, WIRE_SNAPSHOT_ITEMS_MAX);
	struct wire_look_item *items = mem_zalloc(count * sizeof(*items));
	struct request r = {.kind = MESSAGE_LOOK,
			    .look = {.room_bytes = ZNODE_ROOM_MAX_BYTES, .snapshot = 1}};
	struct znode_op op = op_on(ZNODE_CREATE, "/");
	uint32_t sent = 0;

	op.contents = filler(WIRE_SNAPSHOT_MAX_BYTES / WIRE_SNAPSHOT_ITEMS_MAX - ZNODE_VIEW_BYTES -
			     16);
	items[0] = (struct wire_look_item){op.path, .names = true};
	for (uint32_t i = 1; i < count; i++) {
		op.path = bytes_of_text(mem_format("/%010u", i * 2654435761u));
		put(&g, guest, op);
		items[i] = (struct wire_look_item){op.path, .contents = true};
	}
	host_measure(h);
	do {
		r.look.items = items + sent;
		r.look.more_items = count - sent > WIRE_SNAPSHOT_STEP_ITEMS;
		r.look.count = r.look.more_items ? WIRE_SNAPSHOT_STEP_ITEMS : count - sent;
		sent += r.look.count;
		ask(&g, r);
		r.look.step++;
		CHECK(h->reply.error == ERROR_OK && h->reply.znodes.page != WIRE_PAGE_LOST);
	} while (h->reply.znodes.page != WIRE_PAGE_LAST);
	free(items);
}

const struct limit_row znode_rows[] = {
	ROW(guests_visit, .methods = {MESSAGE_VISIT}, .entries = {ENTRY_VISIT}, .kept_mib = 30),
	ROW(guests_renewed, .methods = {MESSAGE_RENEW}, .divisor = 1),
	ROW(guest_with_waits_ends, .methods = {MESSAGE_CHANGE},
	    .entries = {ENTRY_CHANGE, ENTRY_CONTINUE}, .kept_mib = 20, .divisor = 20,
	    .is_indivisible = true),
	ROW(guests_expire, .entries = {ENTRY_SESSION_END}, .kept_mib = 20, .divisor = 50),
	ROW(change_checks_rights, .methods = {MESSAGE_CHANGE}, .kept_mib = 12, .divisor = 1),
	ROW(changes_check_rights, .methods = {MESSAGE_CHANGE}, .kept_mib = 8),
	ROW(changes_create_nodes, .methods = {MESSAGE_CHANGE}, .kept_mib = 40),
	ROW(changes_leave_queue, .methods = {MESSAGE_CHANGE}, .kept_mib = 2),
	ROW(largest_changes, .methods = {MESSAGE_CHANGE}, .kept_mib = 40),
	ROW(largest_multi, .methods = {MESSAGE_CHANGE}, .kept_mib = 40, .is_indivisible = true),
	ROW(largest_multi_releases_locks, .methods = {MESSAGE_CHANGE}, .kept_mib = 40,
	    .is_indivisible = true),
	ROW(containers_reaped, .entries = {ENTRY_NODE_REAP}, .kept_mib = 20, .divisor = 50),
	ROW(tiny_names_listed, .methods = {MESSAGE_LOOK}, .kept_mib = 4, .divisor = 1),
	ROW(deep_znodes_read, .methods = {MESSAGE_LOOK}, .kept_mib = 4, .divisor = 1),
	ROW(largest_snapshot_read, .methods = {MESSAGE_LOOK}, .kept_mib = 48,
	    .is_indivisible = true),
	{0},
};
