#include "store/successor.h"

#include <string.h>

#include "base/check.h"
#include "base/time.h"
#include "store/store.h"

/* Largest difference that is allowed between the clocks of two machines. */
#define CLOCKS_APART_MS INT64_C(60000)
/*
 * A backup counts as two seconds old at least. The clocks may hide a minute of what the cell did
 * after it, but what a cell really does in a minute fits into the numbers of two seconds. More than
 * that would do harm: a cell that is restored from the backup of a restored cell would run ahead of
 * the clock, and a later restore of an older backup would begin below it.
 */
#define AGE_LEAST_MS 2000
/* Keeps the products below in 64 bits, until the year 2248. */
#define TIME_MAX_MS (INT64_C(1) << 43)

struct start {
	struct revision revision;
	struct epoch epoch;
};

static uint64_t larger(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

static uint64_t numbers_of(int64_t ms, uint64_t per_s)
{
	return (uint64_t)ms * per_s / 1000;
}

/*
 * Finds the numbers with which the new cell goes on. Returns NULL, or a sentence on why it cannot,
 * which the caller frees. A cell that was restored before counts from its own beginning on, which
 * another machine's clock told.
 */
static char *find_start(const struct cell_meta *m, uint64_t above, int64_t now_unix_ms,
			struct start *ret_start)
{
	int64_t then_unix_ms = m->wall_unix_ms > 0 ? m->wall_unix_ms : 0;
	int64_t age_ms = now_unix_ms - then_unix_ms;
	uint64_t from;

	if (now_unix_ms < 0 || now_unix_ms > TIME_MAX_MS)
		return mem_strdup("the clock of this machine is wrong: set it right");
	if (age_ms < -CLOCKS_APART_MS && above == 0)
		return mem_format("the clock of this machine is %lld seconds behind the former "
				  "cell's last command. It decides where the fencing tokens go "
				  "on: set it right, or say --above",
				  -(long long)age_ms / 1000);
	if (age_ms < AGE_LEAST_MS)
		age_ms = AGE_LEAST_MS;
	from = larger(m->revision.n + numbers_of(age_ms, CELL_REVISIONS_PER_S),
		      numbers_of(now_unix_ms, CELL_REVISIONS_PER_S));
	from = larger(from, above);
	if (from > CELL_REVISION_START_MAX)
		return mem_format("fencing tokens cannot begin above %llu, since they end at 2^53",
				  (unsigned long long)from);
	ret_start->revision.n = from;
	ret_start->epoch.n = m->epoch.n + numbers_of(age_ms, CELL_EPOCHS_PER_S);
	return NULL;
}

char *successor_check(const struct cell *c, int64_t created_unix_ms, uint64_t above)
{
	struct start start;

	return find_start(cell_meta(c), above, created_unix_ms, &start);
}

/* The cell does not remember earlier lock-delays, so the default counts too. */
static int64_t longest_delay_ns(const struct cell *c)
{
	int64_t longest_ns = CELL_LOCK_DELAY_DEFAULT_NS;

	for (const struct node *n = cell_locked_after(c, 0); n != NULL;
	     n = cell_locked_after(c, n->instance)) {
		const struct lock *l = n->lock;

		longest_ns = time_later(longest_ns, l->delay_ns);
		for (uint32_t i = 0; i < l->holder_count; i++)
			longest_ns = time_later(longest_ns, lock_holder_at(l, i)->lock_delay_ns);
		for (uint32_t i = 0; i < l->waiter_count; i++)
			longest_ns = time_later(longest_ns, lock_waiter_at(l, i)->lock_delay_ns);
	}
	return longest_ns;
}

/* The cell's longest lease includes stretched leases, but not those of ZooKeeper sessions. */
static int64_t longest_lease_ns(const struct cell *c)
{
	int64_t longest_ns = cell_meta(c)->longest_lease_ns;

	for (const struct session *s = cell_session_after(c, (struct session_id){0}); s != NULL;
	     s = cell_session_after(c, s->id))
		longest_ns = time_later(longest_ns, s->lease_ns);
	return longest_ns;
}

static long long seconds_up(int64_t ns)
{
	return (ns + NS_PER_S - 1) / NS_PER_S;
}

char *successor_wait_warning(const struct cell *c, int64_t lock_wait_ms)
{
	const int64_t lease_ns = longest_lease_ns(c), delay_ns = longest_delay_ns(c);

	if (lease_ns == 0 || lease_ns + delay_ns <= lock_wait_ms * NS_PER_MS)
		return NULL;
	return mem_format("the wait of %g s does not cover the old cell's leases of up to %lld s%s "
			  "and lock-delays of up to %lld s, so a lock can have two holders. Unless "
			  "all its clients have stopped, erase the restored data directories, and "
			  "restore again with --lock-wait %llds",
			  (double)lock_wait_ms / 1000, seconds_up(lease_ns),
			  lease_ns == CELL_SESSION_LEASE_MAX_NS ? " (stretched under load)" : "",
			  seconds_up(delay_ns), seconds_up(lease_ns) + seconds_up(delay_ns));
}

char *successor_begin(struct cell *c, const struct store_identity *identity, uint64_t above,
		      int64_t lock_wait_ms)
{
	struct cell_genesis genesis = {
		.cell_id_high = identity->cell_id_high,
		.cell_id_low = identity->cell_id_low,
		.name = bytes_of_text(identity->cell_name),
		.wall_unix_ms = identity->created_unix_ms,
		.format = identity->format,
	};
	struct start start = {0};
	char *trouble = find_start(cell_meta(c), above, identity->created_unix_ms, &start);

	if (trouble != NULL)
		return trouble;
	memcpy(genesis.handle_key, identity->handle_key, sizeof(genesis.handle_key));
	cell_become_successor(c, &genesis, start.revision, start.epoch);
	cell_restore_wait_begin(c, lock_wait_ms);
	return NULL;
}
