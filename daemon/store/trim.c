/*
 * Trimming deletes rows from the log that the state has overtaken, a bounded number in each
 * transaction.
 *
 * For replicas that are behind, `keep_slots` slots or `keep_bytes` of values stay, whichever is
 * less, and no more than the budget allows. Slots that all members have are deleted sooner. Nothing
 * above the state is deleted, however large it is.
 */
#include "store_internal.h"

/* Weight by which the log may exceed its budget before it is trimmed. */
#define SLACK_BYTES ((uint64_t)32 << 10)

uint64_t log_weight(const struct log_tail *tail)
{
	return tail->value_bytes + tail->count * BUDGET_ROW_BYTES;
}

void store_set_replicated(struct store *s, struct slot slot)
{
	struct store_shared *sh = &s->shared;

	pthread_mutex_lock(&sh->mutex);
	if (sh->log_sleeps && slot.n > sh->replicated.n &&
	    sh->replicated.n <= sh->counters.trimmed.n)
		pthread_cond_signal(&sh->log_wake); /* trimming has waited for this */
	sh->replicated = slot;
	pthread_mutex_unlock(&sh->mutex);
}

/* Returns the weight of the log above which that slot is deleted. */
static uint64_t weight_limit(const struct log_db *log, struct slot slot)
{
	if (slot.n <= log->replicated.n && STORE_KEEP_REPLICATED_BYTES < log->budget.keep_bytes)
		return STORE_KEEP_REPLICATED_BYTES;
	return log->budget.keep_bytes;
}

/* Returns the slot up to which rows may go by their number alone. */
static struct slot limit_by_slots(const struct store *s, struct slot state_slot)
{
	const struct log_tail *tail = &s->log.tail;
	uint64_t keep = s->options.keep_slots;
	uint64_t limit = tail->newest.n > keep ? tail->newest.n - keep : 0;

	/* After the install of a snapshot, paxos says what may go. */
	if (limit > state_slot.n)
		limit = state_slot.n;
	if (limit < s->log.durable.trimmed.n)
		limit = s->log.durable.trimmed.n;
	return (struct slot){limit};
}

/* Tells whether to trim. It waits until some rows may go,
 * so that not every commit deletes a row. */
bool trim_due(const struct store *s, struct slot state_slot)
{
	const struct log_tail *tail = &s->log.tail;
	uint64_t handful = s->options.keep_slots / 8 < STORE_TRIM_ROWS / 2
				   ? s->options.keep_slots / 8
				   : STORE_TRIM_ROWS / 2;

	if (limit_by_slots(s, state_slot).n > tail->trimmed.n + handful)
		return true;
	return (tail->value_bytes > s->options.keep_bytes ||
		log_weight(tail) > weight_limit(&s->log, slot_next(tail->trimmed)) + SLACK_BYTES) &&
	       state_slot.n > tail->trimmed.n;
}

/* Rows that the scan found and that may go. */
struct trim_scan {
	struct slot last;
	uint64_t count, value_bytes, sum;
	bool exhausted; /* no further row up to the limit */
};

static int scan(struct store *s, struct slot by_slots, struct slot limit, struct trim_scan *found)
{
	const struct log_tail *tail = &s->log.tail;
	sqlite3_stmt *rows = s->log.trim_scan;
	int rc = sqlite3_bind_int64(rows, 1, (int64_t)tail->trimmed.n);

	if (rc == SQLITE_OK)
		rc = sqlite3_bind_int64(rows, 2, (int64_t)limit.n);
	if (rc == SQLITE_OK)
		rc = sqlite3_bind_int64(rows, 3, STORE_TRIM_ROWS);
	if (rc != SQLITE_OK)
		return rc;
	while ((rc = sqlite3_step(rows)) == SQLITE_ROW) {
		struct slot slot = {(uint64_t)sqlite3_column_int64(rows, 0)};
		const struct log_tail rest = {.count = tail->count - found->count,
					      .value_bytes = tail->value_bytes -
							     found->value_bytes};
		bool heavy = rest.value_bytes > s->options.keep_bytes ||
			     log_weight(&rest) > weight_limit(&s->log, slot_next(found->last));

		if ((slot.n > by_slots.n && !heavy) || found->value_bytes > STORE_TRIM_BYTES)
			break;
		found->last = slot;
		found->sum += (uint64_t)sqlite3_column_int64(rows, 1);
		found->value_bytes += (uint64_t)sqlite3_column_int64(rows, 2);
		found->count++;
	}
	found->exhausted = rc == SQLITE_DONE && found->count < STORE_TRIM_ROWS;
	sqlite3_reset(rows);
	return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* Trims some rows. Called inside a transaction, before its rows are written:
 * `tail` is still the stored one. */
int trim_some(struct store *s, struct slot state_slot, struct log_tail *tail)
{
	struct slot by_slots = limit_by_slots(s, state_slot);
	struct slot limit = {by_slots.n > state_slot.n ? by_slots.n : state_slot.n};
	struct trim_scan found = {.last = s->log.tail.trimmed};
	int rc = scan(s, by_slots, limit, &found);

	/* Every row up to the limit goes: holes count as trimmed with what is around them. */
	if (found.exhausted)
		found.last = limit;
	if (rc == SQLITE_OK)
		rc = sqlite3_bind_int64(s->log.trim, 1, (int64_t)tail->trimmed.n);
	if (rc == SQLITE_OK)
		rc = sqlite3_bind_int64(s->log.trim, 2, (int64_t)found.last.n);
	if (rc == SQLITE_OK)
		rc = db_run(s->log.trim);
	tail->trimmed = found.last;
	tail->count -= found.count;
	tail->value_bytes -= found.value_bytes;
	tail->sum -= found.sum;
	/* After a snapshot's install the log may be empty and begin above what it held. */
	if (tail->newest.n < tail->trimmed.n)
		tail->newest = tail->trimmed;
	return rc;
}
