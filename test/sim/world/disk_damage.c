/*
 * Damaged disks: flipped bits, sectors that cannot be read, no space left.
 *
 * The decisions about damage are in daemon/store, behind its reads and writes; this file does what
 * its contract says (store.h and store_damage_test.c), for a disk of rows:
 *   - every row of log and state has a checksum, and so has each slot of the promise file
 *   - a start checks all of them: memory is LOST with a bad row, a bad record of the log (a frame
 *     of its write-ahead log included), a bad state, or with no good slot of the promise file; if
 *     one of the two slots is bad, it is written again
 *   - a start that cannot read counts memory as LOST for that life; the next one may read again
 *   - a piece of the log that is read for a peer is not sent if a row of it is bad
 *   - a snapshot whose rows are bad is not installed
 *   - what is written again, or trimmed, is whole
 *   - a write without space is a failed write: the process takes no part until it has read the disk
 *     again, which it does when there is space again
 * A running process is not told of a bit that flips: it goes on with what it has in memory.
 */
#include "world/disk_damage.h"

#include "members/members.h"

#define UNREADABLE_MAX_NS (5 * NS_PER_S)
#define FULL_MAX_NS (6 * NS_PER_S)

static bool log_is_bad(const struct sim_disk *d)
{
	for (uint64_t n = d->trimmed.n + 1; n <= d->newest.n; n++)
		if (d->log[n].damaged)
			return true;
	return d->log_bad;
}

bool sim_state_is_damaged(const struct sim_state *s)
{
	for (uint32_t i = 0; i < s->count; i++)
		if (s->rows[i].damaged)
			return true;
	return false;
}

bool sim_disk_is_damaged(const struct sim_disk *d)
{
	return log_is_bad(d) || sim_state_is_damaged(&d->state) ||
	       (d->promise_bad[0] && d->promise_bad[1]);
}

bool sim_damage_found(struct host *h)
{
	struct sim_disk *d = &h->disk;

	h->unread = h->world->now_ns < d->unreadable_until_ns;
	if (sim_disk_is_damaged(d)) {
		sim_trace(h->world, "r%u finds its disk damaged", h->id.n);
		h->rolled_back = true;
		return true;
	}
	if (!h->unread)
		d->promise_bad[0] = d->promise_bad[1] = false;
	return h->unread;
}

bool sim_damage_read_fails(const struct host *h, struct slot from, struct slot through)
{
	const struct sim_disk *d = &h->disk;

	if (h->world->now_ns < d->unreadable_until_ns)
		return true;
	for (uint64_t n = from.n; n <= through.n && n <= d->newest.n; n++)
		if (d->log[n].damaged)
			return h->world->options->mutant != MUTANT_SERVES_DAMAGE;
	return false;
}

struct value *sim_damage_value(const struct host *h, uint64_t slot)
{
	const struct sim_disk *d = &h->disk;

	/* Returns another value in place of a damaged one: only a mutant gets that far. */
	if (d->log[slot].damaged && slot > 1 && d->log[slot - 1].value != NULL)
		return d->log[slot - 1].value;
	return d->log[slot].value;
}

/* ---- what goes wrong ------------------------------------------------------------------------ */

static bool is_bad(const struct host *h)
{
	return h->rolled_back || h->unread || h->disk.doubtful ||
	       h->world->now_ns < h->disk.unreadable_until_ns || sim_disk_is_damaged(&h->disk);
}

/* Returns how many more memories of these members, without that of `but`, may be bad before the
 * others are no majority any more; below 0: too many are. `leave` good ones may be about to lose
 * their votes. That number includes one replacement, but several may be under way. */
static int32_t room_of(const struct world *w, const struct paxos_membership *m,
		       const struct host *but, int32_t leave)
{
	int32_t bad = 0, votes = 0, replaced = 0;

	for (uint32_t i = 0; i < m->count; i++) {
		const struct host *h = &w->hosts[m->members[i].replica.n - 1];

		/* A learner may get its vote just before its disk is missed. */
		if (!m->members[i].voting && h != but)
			continue;
		votes++;
		bad += h != but && (!sim_member_is_there(w, &m->members[i]) || is_bad(h));
		replaced += sim_member_replaces_one(w, &m->members[i], m);
	}
	if (replaced > 1)
		leave += replaced - 1;
	return (votes - leave - 1) / 2 - bad;
}

static int32_t room(const struct world *w, const struct host *but, int32_t leave)
{
	const struct paxos_membership *lists[2];
	uint32_t count = sim_members_now(w, lists);
	int32_t least = MEMBERS_MAX;

	for (uint32_t i = 0; i < count; i++) {
		int32_t each = room_of(w, lists[i], but, leave);

		least = each < least ? each : least;
	}
	return least;
}

bool sim_damage_at_limit(const struct world *w, const struct host *but)
{
	return room(w, but, w->changes ? 1 : 0) <= 0;
}

bool sim_damage_may_leave(const struct world *w, const struct host *h)
{
	return room(w, h, 2) >= 0;
}

static struct host *some_host(struct world *w)
{
	struct host *h = &w->hosts[rng_below(&w->fault_rng, w->host_count)];

	return h->spare || sim_damage_at_limit(w, h) ? NULL : h;
}

void sim_damage_flip_bit(struct world *w)
{
	struct host *h = some_host(w);
	uint64_t draw = rng_below(&w->fault_rng, 8), at;
	struct sim_disk *d;

	if (h == NULL)
		return;
	d = &h->disk;
	if (draw < 3 && d->newest.n > d->trimmed.n) {
		at = d->trimmed.n + 1 + rng_below(&w->fault_rng, d->newest.n - d->trimmed.n);
		d->log[at].damaged = d->log[at].value != NULL;
		sim_trace(w, "r%u: a bit of slot %llu flips", h->id.n, (unsigned long long)at);
	} else if (draw < 5 && d->state.count > 0) {
		at = rng_below(&w->fault_rng, d->state.count);
		d->state.rows[at].damaged = true;
		sim_trace(w, "r%u: a bit of its state flips", h->id.n);
	} else if (draw < 7) {
		d->promise_bad[draw & 1] = true;
		sim_trace(w, "r%u: a bit of its promise file flips", h->id.n);
	} else {
		d->log_bad = true;
		sim_trace(w, "r%u: a bit of its write-ahead log flips", h->id.n);
	}
}

void sim_damage_unreadable(struct world *w)
{
	struct host *h = some_host(w);

	if (h == NULL)
		return;
	h->disk.unreadable_until_ns = w->now_ns +
				      rng_between(&w->fault_rng, NS_PER_MS, UNREADABLE_MAX_NS);
	sim_trace(w, "r%u: its disk cannot be read", h->id.n);
}

void sim_damage_disk_full(struct world *w, struct host *h)
{
	if (h == NULL || h->storage_failed)
		return;
	sim_host_storage_failed(h);
	sim_push(w, &(struct sim_event){.at_ns = w->now_ns +
						 rng_between(&w->fault_rng, NS_PER_MS, FULL_MAX_NS),
					.kind = EVENT_STOP,
					.target = h->index,
					.process = h->process});
}
