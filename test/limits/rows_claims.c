/* Rows about claims. */
#include "rows.h"

#include "cell/claims/claims.h"

#include <stdio.h>

#define LIFE_S 30

/* Returns an id of the greatest length, which is valid until the next call. */
static struct bytes id_of(uint32_t number)
{
	static char id[CLAIM_ID_MAX_BYTES + 1];

	snprintf(id, sizeof(id), "%0*u", CLAIM_ID_MAX_BYTES, (unsigned)number);
	return bytes_of_text(id);
}

static void put_claim(struct host *h, struct bytes path, uint32_t number, enum lock_mode mode,
		      int64_t life_ms)
{
	struct entry e = {.kind = ENTRY_CLAIM, .guard_epoch = cell_meta(h->cell)->epoch};

	e.claim = (struct claim_change){
		.path = path,
		.principal = client_name(),
		.id = id_of(number),
		.life_ms = life_ms,
		.mode = mode,
		.creates = true,
	};
	e.claim.host = e.claim.command = e.claim.owner = filler(CELL_TEXT_MAX_BYTES);
	host_put(h, e);
}

static void send_claim_call(struct host *h, enum message_kind kind, struct bytes path,
			    uint32_t number)
{
	struct request r = {.kind = kind};

	r.claim = (struct wire_claim){
		.path = path,
		.id = id_of(number),
		.life_ns = LIFE_S * NS_PER_S,
		.ephemeral = true,
		.wait_ns = WIRE_CLAIM_WAIT_MAX_NS,
	};
	r.claim.host = r.claim.command = r.claim.owner = filler(CELL_TEXT_MAX_BYTES);
	host_send(h, 1, r);
}

/* Each claim creates a deep node, and its release deletes the node. */
static void deep_nodes_claimed(struct host *h)
{
	static const enum message_kind kinds[] = {MESSAGE_CLAIM, MESSAGE_EXTEND, MESSAGE_UNCLAIM};
	const uint32_t count = sized(h, SLOT_ENTRIES);
	struct bytes paths[SLOT_ENTRIES];

	host_serve(h);
	for (uint32_t i = 0; i < count; i++)
		paths[i] = full_path(new_path(h, PATH_DEEP));
	host_measure(h);
	for (int k = 0; k < 3; k++) {
		for (uint32_t i = 0; i < count; i++)
			send_claim_call(h, kinds[k], paths[i], i);
		host_settle(h);
	}
	CHECK(h->tally.answers[ERROR_OK] == 3 * (uint64_t)count && cell_claim_count(h->cell) == 0);
}

/* One release grants the lock to all other claims. Then holders in the middle release it. */
static void crowd_of_claims_granted(struct host *h)
{
	const uint32_t count = sized(h, CLAIMS_MAX);
	struct bytes path;

	host_serve(h);
	path = new_path(h, PATH_LONG);
	for (uint32_t i = 0; i < count; i++)
		put_claim(h, path, i, i == 0 ? LOCK_EXCLUSIVE : LOCK_SHARED, CLAIM_LIFE_MAX_MS);
	path = full_path(path);
	host_measure(h);
	send_claim_call(h, MESSAGE_UNCLAIM, path, 0);
	host_settle(h);
	CHECK(cell_lock_totals(h->cell).waiters == 0);
	for (uint32_t i = 0; i < SLOT_ENTRIES; i++)
		send_claim_call(h, MESSAGE_UNCLAIM, path, count / 2 + i);
	host_settle(h);
	CHECK(cell_claim_count(h->cell) == count - h->tally.requests[MESSAGE_UNCLAIM]);
}

/* Returning claims are found behind a crowd of absent ones, and one after another fails to collect
 * its grant. */
static void crowd_of_claims_passed_over(struct host *h)
{
	const uint32_t count = sized(h, CLAIMS_MAX - 1);
	const struct lock *l;
	struct bytes path;

	host_serve(h);
	path = new_path(h, PATH_LONG);
	for (uint32_t i = 0; i < count; i++)
		put_claim(h, path, i, LOCK_EXCLUSIVE, CLAIM_LIFE_MAX_MS);
	l = cell_node_at(h->cell, path)->lock;
	for (uint32_t i = 0; i < l->waiter_count; i++) {
		const uint64_t claim = lock_waiter_at(l, i)->session.n;

		host_put(h, (struct entry){.kind = ENTRY_CLAIM_CLOCK,
					   .guard_epoch = cell_meta(h->cell)->epoch,
					   .claim = {.absent = &claim, .absent_count = 1}});
	}
	path = full_path(path);
	host_measure(h);
	send_claim_call(h, MESSAGE_UNCLAIM, path, 0);
	for (uint32_t i = 0; i <= SLOT_ENTRIES; i++)
		send_claim_call(h, MESSAGE_CLAIM, path, count - 1 - i);
	send_claim_call(h, MESSAGE_UNCLAIM, path, count - 1);
	host_settle(h);
	CHECK(l->holder_count == 1);
	for (int i = 0; i < 8; i++)
		host_pass(h, NS_PER_S);
	CHECK(l->holder_count == 0 && l->absent_count == count - 2);
}

/* All claims of a full cell expire together, each on a lock of its own. */
static void claims_expire(struct host *h)
{
	host_serve(h);
	for (uint32_t i = 0; i < sized(h, CLAIMS_MAX); i++)
		put_claim(h, new_path(h, PATH_LONG), i, LOCK_EXCLUSIVE, CLAIM_WAIT_MS);
	host_measure(h);
	for (int i = 0; i < 60 && cell_claim_count(h->cell) > 0; i++)
		host_pass(h, NS_PER_S);
	CHECK(cell_claim_count(h->cell) == 0);
}

/* The wait of a restored cell ends while all claims wait, each for a lock of its own. */
static void restore_wait_ends(struct host *h)
{
	const uint32_t count = sized(h, CLAIMS_MAX);

	host_serve(h);
	cell_restore_wait_begin(h->cell, NS_PER_S / NS_PER_MS);
	for (uint32_t i = 0; i < count; i++)
		put_claim(h, new_path(h, PATH_LONG), i, LOCK_EXCLUSIVE, CLAIM_LIFE_MAX_MS);
	CHECK(cell_lock_totals(h->cell).waiters == count);
	host_measure(h);
	for (int i = 0; i < 300 && cell_restore_wait_bars(h->cell, NULL); i++)
		host_pass(h, 10 * NS_PER_MS);
	host_settle(h);
	CHECK(!cell_restore_wait_bars(h->cell, NULL) && cell_lock_totals(h->cell).waiters == 0);
}

const struct limit_row claim_rows[] = {
	ROW(deep_nodes_claimed, .methods = {MESSAGE_CLAIM, MESSAGE_EXTEND, MESSAGE_UNCLAIM},
	    .entries = {ENTRY_CLAIM, ENTRY_EXTEND, ENTRY_UNCLAIM}, .kept_mib = 4, .divisor = 2),
	ROW(crowd_of_claims_granted, .methods = {MESSAGE_UNCLAIM}, .kept_mib = 20, .divisor = 30),
	ROW(crowd_of_claims_passed_over, .methods = {MESSAGE_CLAIM}, .kept_mib = 20, .divisor = 30),
	ROW(claims_expire, .entries = {ENTRY_CLAIM_CLOCK}, .kept_mib = 8, .divisor = 40),
	ROW(restore_wait_ends, .entries = {ENTRY_CLAIM_CLOCK}, .kept_mib = 20, .divisor = 40),
	{0},
};
