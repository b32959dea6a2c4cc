/* The history of a small replica: sessions, files of all sizes, and locks that change hands. */
#include "flip_truth.h"

#include "base/check.h"
#include "paxos/value.h"
#include "codec/codec.h"

#include <stdio.h>
#include <string.h>

#define WRITES_PER_ROUND 9
#define STATE_MAX_BYTES ((size_t)64 << 20)
#define FILES 12
#define CONTENTS_MAX_BYTES 9000

struct store_identity flip_identity(void)
{
	struct store_identity identity = {
		.cell_id_high = 0x1122334455667788,
		.cell_id_low = 0x99aabbccddeeff00,
		.cell_name = "local",
		.handle_key = {7, 8, 9},
		.created_unix_ms = 1700000000000,
		.self = {2},
		.incarnation = {21, 2},
		.member_count = 5,
	};

	for (uint32_t i = 0; i < identity.member_count; i++) {
		struct store_member *m = &identity.members[i];

		m->replica = (struct replica_id){i + 1};
		m->incarnation = (struct incarnation){21, i + 1};
		snprintf(m->address, sizeof(m->address), "127.0.0.1:%u", 7000 + i);
		snprintf(m->peer_address, sizeof(m->peer_address), "127.0.0.1:%u", 7100 + i);
	}
	return identity;
}

/* ---- promises and ballots ------------------------------------------------------------------- */

static uint64_t round_of(uint64_t write)
{
	return 1 + write / WRITES_PER_ROUND;
}

static struct ballot ballot_of(uint64_t round)
{
	return (struct ballot){round, {1 + (uint32_t)(round % 5)}, {21, 1 + round % 5}};
}

bool flip_begins_round(uint64_t write)
{
	return write == 1 || round_of(write) != round_of(write - 1);
}

struct ballot flip_ballot(uint64_t slot, uint64_t write)
{
	return ballot_of(round_of(slot < write ? slot + 1 : slot));
}

struct paxos_durable flip_durable(uint64_t write)
{
	return (struct paxos_durable){
		.promised = ballot_of(round_of(write)),
		.longest_lease_ns = 400000000 + (int64_t)round_of(write),
		.chosen = {write - 1},
		.seen_count = 1,
		.seen = {{.replica = {1},
			  .incarnation = {21, 1},
			  .promised = ballot_of(round_of(write)),
			  .accepted = ballot_of(round_of(write)),
			  .from = {1},
			  .through = {write}}},
	};
}

/* ---- commands ------------------------------------------------------------------------------- */

/* The history is made by applying it to a cell of its own. */
struct history {
	struct cell *cell;
	struct session_id sessions[2];
	struct value_builder value;
	struct buffer command;
};

static struct result put(struct history *h, struct entry *e)
{
	struct outcome outcome;
	enum error error;
	bool fits;

	e->wall_unix_ms = 1800000000000;
	buffer_clear(&h->command);
	error = codec_encode_entry(e, &h->command);
	CHECK(error == ERROR_OK);
	fits = value_builder_add(&h->value, buffer_view(&h->command));
	CHECK(fits);
	cell_apply(h->cell, e, &outcome);
	CHECK(outcome.result.error == ERROR_OK);
	return outcome.result;
}

static void begin_sessions(struct history *h)
{
	for (int i = 0; i < 2; i++) {
		struct entry e = {.kind = ENTRY_SESSION_CREATE};

		e.session_create.principal = bytes_of_text("one");
		e.session_create.host = bytes_of_text("host.example");
		e.session_create.lease_ns = 12000000000;
		h->sessions[i] = put(h, &e).session;
	}
}

/* Most contents are small, some fill pages. */
static void change_file(struct history *h, uint64_t slot)
{
	static uint8_t contents[CONTENTS_MAX_BYTES];
	size_t size = slot % 7 == 0 ? slot * 131 % CONTENTS_MAX_BYTES : slot * 37 % 400;
	struct entry e = {.kind = ENTRY_NODE_CREATE, .session = h->sessions[0]};
	const struct node *node;
	char path[32];

	snprintf(path, sizeof(path), "/file-%d", (int)(slot % FILES));
	memset(contents, 'a' + (int)(slot % 26), sizeof(contents));
	node = cell_node_at(h->cell, bytes_of_text(path));
	if (node == NULL) {
		e.node_create.path = bytes_of_text(path);
		e.node_create.kind = NODE_FILE;
		e.node_create.contents = (struct bytes){contents, size};
	} else if (slot % 5 == 0) {
		e.kind = ENTRY_NODE_DELETE;
		e.node_delete.instance = node->instance;
	} else {
		e.kind = ENTRY_NODE_WRITE;
		e.node_write.instance = node->instance;
		e.node_write.contents = (struct bytes){contents, size};
	}
	put(h, &e);
}

/* The lock of the root goes to and fro: one holds, the other waits. */
static void pass_lock(struct history *h, uint64_t slot)
{
	const struct node *root = cell_node_at(h->cell, bytes_of_text("/"));

	for (int i = 0; i < 2; i++) {
		struct entry e = {.session = h->sessions[i]};
		struct handle_id handle = {(uint64_t)i + 1};

		if (cell_holder(h->cell, root->instance, e.session, handle) != NULL) {
			e.kind = ENTRY_RELEASE;
			e.release.instance = root->instance;
			e.release.handle = handle;
		} else if (cell_waiter(h->cell, root->instance, e.session, handle) == NULL) {
			e.kind = ENTRY_ACQUIRE;
			e.acquire.instance = root->instance;
			e.acquire.handle = handle;
			e.acquire.mode = slot % 2 == 0 ? LOCK_EXCLUSIVE : LOCK_SHARED;
			e.acquire.lock_delay_ns = 1000000000;
		} else {
			continue;
		}
		put(h, &e);
	}
}

uint64_t flip_state_hash(const struct cell *c)
{
	struct row row = {0}, next;
	struct buffer all;
	uint64_t hash;

	buffer_init(&all, STATE_MAX_BYTES);
	while (cell_row_after(c, &row, &next)) {
		uint64_t head[2] = {next.kind, next.key};
		bool fits = buffer_append(&all, (struct bytes){(uint8_t *)head, sizeof(head)});
		enum error e = codec_encode_row(&next, &all);

		CHECK(fits && e == ERROR_OK);
		row = next;
	}
	hash = bytes_hash(buffer_view(&all));
	buffer_release(&all);
	return hash;
}

void flip_truth_init(struct flip_truth *t)
{
	struct store_identity identity = flip_identity();
	struct cell_genesis genesis = {
		.cell_id_high = identity.cell_id_high,
		.cell_id_low = identity.cell_id_low,
		.name = bytes_of_text(identity.cell_name),
		.wall_unix_ms = identity.created_unix_ms,
	};
	struct history h = {0};

	memcpy(genesis.handle_key, identity.handle_key, sizeof(genesis.handle_key));
	h.cell = cell_new(&genesis);
	value_builder_init(&h.value);
	buffer_init(&h.command, VALUE_MAX_BYTES);
	*t = (struct flip_truth){.states = {flip_state_hash(h.cell)}};
	for (uint64_t slot = 1; slot < FLIP_SLOTS_END; slot++) {
		if (slot == 1)
			begin_sessions(&h);
		change_file(&h, slot);
		if (slot % 3 == 0)
			pass_lock(&h, slot);
		t->values[slot] = value_builder_finish(&h.value);
		t->states[slot] = flip_state_hash(h.cell);
	}
	buffer_release(&h.command);
	value_builder_release(&h.value);
	cell_free(h.cell);
}

void flip_truth_release(struct flip_truth *t)
{
	for (uint64_t slot = 1; slot < FLIP_SLOTS_END; slot++)
		value_unref(t->values[slot]);
}
