/*
 * The log thread makes one transaction and one sync for all writes that gathered during the last
 * one.
 *
 *   take the queue -> rows, small state, tail -> COMMIT (synced) -> promise file (synced)
 *   -> report -> values back -> checkpoint what is left, if the WAL was copied meanwhile
 *
 * The state thread copies the write-ahead log into the database, on a connection of its own, beside
 * the commits. The log thread copies what was committed meanwhile, after a report. That is little,
 * and lets the next commit restart the WAL, which otherwise would grow for ever under steady load.
 *
 * If the log or its WAL outgrows the budget all the same, commits wait until there is room again.
 */
#include "store_internal.h"
#include "store/wipe.h"

#include "base/clock.h"

#include <unistd.h>

struct log_work {
	struct queued_write *batch;
	struct slot chosen; /* a state waits until the log says that it is chosen */
	struct slot trim_limit;
	bool trim;
	bool vetted;
	bool leave;
	struct buffer members; /* to be stored; empty: they are stored */
	uint32_t format;       /* to which the schema version rises; 0: it stays */
};

/* Returns the slot up to which the log may be trimmed. Call it under the mutex. */
static struct slot trim_limit(const struct store_shared *sh)
{
	return sh->held && sh->hold.n < sh->state_slot.n ? sh->hold : sh->state_slot;
}

/* Tells whether a state waits only for the log's watermark. Call it under the mutex. */
static bool watermark_due(const struct store_shared *sh)
{
	return sh->save != NULL && sh->persisted >= sh->save->after_write &&
	       sh->kept.n < sh->save->mark.slot.n;
}

/* Tells whether writes must wait for a trim, or for the save that allows one. They never wait for
 * anything that depends on them. Call it under the mutex. */
static bool writes_wait(const struct store *s)
{
	const struct store_shared *sh = &s->shared;

	return log_weight(&s->log.tail) > s->log.budget.most_bytes && !sh->closing &&
	       (trim_due(s, trim_limit(sh)) || save_ready(sh));
}

/* Takes over the latest budget. A snapshot can be repeated, so its hold on the log ends before the
 * disk fills up. Call it under the mutex. */
static void apply_budget(struct store *s)
{
	struct store_shared *sh = &s->shared;

	s->log.budget = sh->budget;
	s->log.replicated = sh->replicated;
	if (log_weight(&s->log.tail) > sh->budget.most_bytes && s->log.tail.trimmed.n >= sh->hold.n)
		sh->held = false;
}

static bool log_idle(const struct store *s)
{
	const struct store_shared *sh = &s->shared;

	return (sh->queue == NULL || writes_wait(s)) && !sh->closing && !sh->failed &&
	       !trim_due(s, trim_limit(sh)) && !watermark_due(sh) && !s->log.vacuums;
}

static struct log_work take_work(struct store *s)
{
	struct store_shared *sh = &s->shared;
	struct log_work work = {0};

	pthread_mutex_lock(&sh->mutex);
	for (apply_budget(s); log_idle(s); apply_budget(s)) {
		sh->log_sleeps = true;
		pthread_cond_wait(&sh->log_wake, &sh->mutex);
		sh->log_sleeps = false;
	}
	work.leave = sh->failed || (sh->closing && sh->queue == NULL && !watermark_due(sh));
	if (!work.leave) {
		if (watermark_due(sh))
			work.chosen = sh->save->mark.slot;
		if (!writes_wait(s)) {
			sh->batch = work.batch = sh->queue;
			sh->queue = NULL;
			sh->queue_end = &sh->queue;
		}
		work.trim_limit = trim_limit(sh);
		work.trim = trim_due(s, work.trim_limit);
		work.vetted = sh->vetted;
		work.format = sh->format_new ? sh->format : 0;
		sh->format_new = false;
		if (sh->members_new) {
			buffer_init(&work.members, CELL_MEMBERS_MAX_BYTES);
			CHECK(buffer_append(&work.members, buffer_view(&sh->members)));
			sh->members_new = false;
		}
	}
	pthread_mutex_unlock(&sh->mutex);
	return work;
}

/* The result of one transaction. */
struct log_batch {
	uint32_t writes;
	int64_t took_ns;
	uint64_t rows, value_bytes;
	bool promise_changed, unsure;
	struct paxos_durable durable;
	struct log_tail tail;
};

static int put_batch(struct store *s, const struct log_work *work, struct log_batch *b)
{
	int rc = SQLITE_OK;

	if (work->members.size > 0)
		rc = meta_put(s->log.put_meta, &s->identity, META_MEMBERS,
			      buffer_view(&work->members));
	/* A replica that got a snapshot has not seen the change that raised the format. */
	if (rc == SQLITE_OK && work->format != 0)
		rc = db_raise_format(s->log.db, work->format);
	if (rc == SQLITE_OK && work->trim)
		rc = trim_some(s, work->trim_limit, &b->tail);
	for (const struct queued_write *q = work->batch; q != NULL && rc == SQLITE_OK;
	     q = q->next) {
		CHECK(!ballot_less(q->durable.promised, b->durable.promised));
		for (uint32_t i = 0; i < q->accepted_count && rc == SQLITE_OK; i++) {
			rc = log_put_row(s, &q->accepted[i], &b->tail);
			b->value_bytes += value_bytes(q->accepted[i].value).size;
		}
		b->durable = q->durable;
		b->promise_changed |= q->promise_changed;
		b->unsure |= q->unsure;
		b->rows += q->accepted_count;
		b->writes++;
	}
	/* Paxos hears of trimming later than it happens; what the state held was chosen. */
	if (b->durable.trimmed.n < b->tail.trimmed.n)
		b->durable.trimmed = b->tail.trimmed;
	if (b->durable.chosen.n < b->tail.trimmed.n)
		b->durable.chosen = b->tail.trimmed;
	if (b->durable.chosen.n < work->chosen.n)
		b->durable.chosen = work->chosen;
	/* The watermark never falls: below a saved state, it would look like a rolled-back log. */
	if (b->durable.chosen.n < s->log.durable.chosen.n)
		b->durable.chosen = s->log.durable.chosen;
	return rc == SQLITE_OK ? log_put_meta(s, &b->durable, &b->tail) : rc;
}

/* Ends the doubt when a majority has vetted the memory. A promise ends it too, since a replica
 * promises nothing before it was vetted. */
static int end_doubt(struct store *s, bool vetted)
{
	int rc;

	if (!s->log.doubt || !vetted)
		return SQLITE_OK;
	rc = db_exec(s->log.db, "DELETE FROM meta WHERE key = '" LOG_DOUBT_KEY "'");
	s->log.doubt = rc != SQLITE_OK;
	return rc;
}

static int begin_doubt(struct store *s)
{
	int rc = meta_put(s->log.put_meta, &s->identity, LOG_DOUBT_KEY, bytes_of_text(LOG_UNSURE));

	s->log.doubt = s->log.unsure = rc == SQLITE_OK;
	return rc;
}

/* A vacuum step shares the sync of a commit. It is smaller if writes wait for that commit, and it
 * does not move rows that are about to be trimmed. */
static int vacuum_log(struct store *s, const struct log_work *work)
{
	const bool is_small = work->batch != NULL ||
			      s->log.budget.log_wal_frames < 2 * STORE_VACUUM_PAGES;

	if (!s->log.vacuums || (work->trim && work->batch == NULL))
		return SQLITE_OK;
	return vacuum_step(s->log.db, is_small ? (STORE_VACUUM_PAGES + 7) / 8 : STORE_VACUUM_PAGES);
}

static enum error commit_batch(struct store *s, const struct log_work *work, struct log_batch *b,
			       char **ret_trouble)
{
	const struct promise_record *file = &s->promise.newest;
	int rc;

	/* A promise file that is ahead of log.db proves a rollback, so it is lowered first. */
	if (b->durable.longest_lease_ns < file->longest_lease_ns) {
		const enum error e = promise_write(&s->promise, file->promised,
						   b->durable.longest_lease_ns, ret_trouble);

		if (e != ERROR_OK)
			return e;
	}
	rc = db_run(s->log.begin);
	if (rc == SQLITE_OK)
		rc = put_batch(s, work, b);
	if (rc == SQLITE_OK)
		rc = vacuum_log(s, work);
	if (rc == SQLITE_OK)
		rc = b->unsure ? begin_doubt(s) : end_doubt(s, work->vetted || b->promise_changed);
	if (rc == SQLITE_OK)
		rc = db_run(s->log.commit);
	if (rc != SQLITE_OK)
		return db_error(rc, STORE_FILE_LOG, ret_trouble);
	s->log.durable = b->durable;
	s->log.tail = b->tail;
	if (!b->promise_changed && ballot_equal(file->promised, b->durable.promised) &&
	    file->longest_lease_ns == b->durable.longest_lease_ns)
		return ERROR_OK;
	b->promise_changed = true;
	return promise_write(&s->promise, b->durable.promised, b->durable.longest_lease_ns,
			     ret_trouble);
}

/* Returns the values of the batch in one array, for the replica's thread;
 * NULL if there are none. */
static struct value **gather_values(const struct queued_write *batch, uint64_t rows)
{
	struct value **values;
	uint64_t n = 0;

	if (rows == 0)
		return NULL;
	values = mem_realloc_array(NULL, rows, sizeof(*values));
	for (const struct queued_write *q = batch; q != NULL; q = q->next)
		for (uint32_t i = 0; i < q->accepted_count; i++)
			values[n++] = q->accepted[i].value;
	CHECK(n == rows);
	return values;
}

/* Marks the batch as done and returns the number up to which all is durable. */
static uint64_t finish_batch(struct store *s, const struct log_work *work,
			     const struct log_batch *b)
{
	struct store_shared *sh = &s->shared;
	uint64_t number = 0;

	for (const struct queued_write *q = work->batch; q != NULL; q = q->next)
		number = q->number;
	pthread_mutex_lock(&sh->mutex);
	sh->batch = NULL;
	if (number != 0)
		sh->persisted = number;
	sh->synced = b->tail.newest;
	sh->kept = b->durable.chosen;
	sh->counters.log_commits++;
	histogram_add(&sh->counters.log_sync, b->took_ns);
	sh->counters.log_rows += b->rows;
	sh->counters.log_bytes += b->value_bytes;
	sh->counters.promise_syncs += b->promise_changed;
	sh->counters.trimmed = b->tail.trimmed;
	if (sh->save != NULL && sh->state_sleeps)
		pthread_cond_signal(&sh->state_wake);
	pthread_mutex_unlock(&sh->mutex);
	return number;
}

static void report(struct store *s, const struct log_work *work, const struct log_batch *b,
		   struct slot trimmed_before)
{
	const struct store_callbacks *to = &s->callbacks;
	struct value **values = gather_values(work->batch, b->rows);
	struct queued_write *q = work->batch;
	uint64_t number = finish_batch(s, work, b);

	/* The report of the writes wakes the replica, which then finds the values too. */
	if (values != NULL)
		to->values_done(to->context, values, (uint32_t)b->rows);
	if (number != 0)
		to->log_persisted(to->context, number, b->writes);
	if (b->tail.trimmed.n > trimmed_before.n)
		to->trimmed(to->context, b->tail.trimmed);
	while (q != NULL) {
		struct queued_write *next = q->next;

		free(q);
		q = next;
	}
}

static int count_frames(void *context, sqlite3 *db, const char *name, int frames)
{
	struct store *s = context;

	(void)db;
	(void)name;
	s->log.wal_frames = frames;
	s->log.wal_commits++;
	return SQLITE_OK;
}

int store_checkpoint(sqlite3 *db)
{
	int rc = sqlite3_wal_checkpoint_v2(db, NULL, SQLITE_CHECKPOINT_PASSIVE, NULL, NULL);

	/* If another connection is in the way, the next checkpoint copies what is left. */
	return rc == SQLITE_BUSY || rc == SQLITE_LOCKED ? SQLITE_OK : rc;
}

/* Keeps the state thread from copying the WAL. Returns false if the store has failed. */
static bool take_over_checkpoint(struct store_shared *sh)
{
	bool taken;

	pthread_mutex_lock(&sh->mutex);
	while (sh->checkpoint == CHECKPOINT_COPYING && !sh->failed)
		pthread_cond_wait(&sh->log_wake, &sh->mutex);
	taken = !sh->failed;
	sh->checkpoint = CHECKPOINT_IDLE;
	pthread_mutex_unlock(&sh->mutex);
	return taken;
}

static int checkpoint_now(struct store *s, bool waits_for_readers)
{
	int rc;

	if (!take_over_checkpoint(&s->shared))
		return SQLITE_OK;
	s->log.wal_frames = 0;
	rc = waits_for_readers ? wal_restart(s->log.db) : store_checkpoint(s->log.db);
	(void)store_update_budget(s);
	return rc;
}

static int checkpoint_log(struct store *s)
{
	struct store_shared *sh = &s->shared;
	bool finish = false;

	if (s->log.wal_frames >= s->log.budget.log_wal_frames)
		return checkpoint_now(s, true);
	pthread_mutex_lock(&sh->mutex);
	if (sh->checkpoint == CHECKPOINT_COPIED) {
		finish = true;
		sh->checkpoint = CHECKPOINT_IDLE;
	} else if (sh->checkpoint == CHECKPOINT_IDLE &&
		   s->log.wal_frames >= STORE_CHECKPOINT_FRAMES) {
		sh->checkpoint = CHECKPOINT_WANTED;
		if (sh->state_sleeps)
			pthread_cond_signal(&sh->state_wake);
	}
	pthread_mutex_unlock(&sh->mutex);
	if (!finish)
		return SQLITE_OK;
	s->log.wal_frames = 0; /* until the next commit tells */
	return store_checkpoint(s->log.db);
}

/* Begins or ends the vacuum. A few unused pages stay for the next writes. */
static int plan_vacuum(struct store *s)
{
	const bool was_due = s->log.vacuums;
	const int rc = vacuum_check(s->log.db, 4 * STORE_VACUUM_MIN_PAGES, &s->log.vacuums);

	return rc == SQLITE_OK && was_due && !s->log.vacuums ? checkpoint_now(s, false) : rc;
}

/* A WAL keeps its usual length, since overwriting a file is faster than extending it. */
static int limit_wal(struct log_db *log)
{
	int frames = STORE_CHECKPOINT_FRAMES / 2 * 3;

	if (frames > log->budget.log_wal_frames)
		frames = log->budget.log_wal_frames;
	if (frames == log->wal_retained)
		return SQLITE_OK;
	log->wal_retained = frames;
	return wal_retain(log->db, frames);
}

static enum error do_work(struct store *s, const struct log_work *work, char **ret_trouble)
{
	struct slot trimmed_before = s->log.tail.trimmed;
	struct log_batch b = {.durable = s->log.durable, .tail = s->log.tail};
	const uint64_t commits_before = s->log.wal_commits;
	int64_t began_ns = clock_now_ns();
	enum error e = commit_batch(s, work, &b, ret_trouble);
	int rc;

	if (e != ERROR_OK)
		return e;
	/* SQLite skips a commit that changes nothing, but Paxos tests the disk with such writes. */
	if (b.writes > 0 && !b.promise_changed && s->log.wal_commits == commits_before)
		store_sync_block(s->directory, &s->log.block_fd);
	b.took_ns = clock_now_ns() - began_ns;
	report(s, work, &b, trimmed_before);
	rc = checkpoint_log(s);
	if (rc == SQLITE_OK && work->trim)
		rc = wipe_end(s);
	/* The first commit also finds the pages that an earlier run or an install left unused. */
	if (rc == SQLITE_OK && (work->trim || s->log.vacuums || s->log.wal_retained == 0))
		rc = plan_vacuum(s);
	if (rc == SQLITE_OK)
		rc = limit_wal(&s->log);
	if (rc != SQLITE_OK)
		return db_error(rc, STORE_FILE_LOG, ret_trouble);
	return ERROR_OK;
}

void *log_thread_main(void *store)
{
	struct store *s = store;
	struct store_shared *sh = &s->shared;

	pthread_setname_np(pthread_self(), "store-log");
	sqlite3_wal_hook(s->log.db, count_frames, s);
	s->log.block_fd = -1;
	for (;;) {
		struct log_work work = take_work(s);
		char *trouble = NULL;
		enum error e;

		if (work.leave)
			break;
		e = do_work(s, &work, &trouble);
		buffer_release(&work.members);
		if (e != ERROR_OK)
			store_fail(s, e, trouble);
	}
	sqlite3_wal_hook(s->log.db, NULL, NULL);
	if (s->log.block_fd >= 0)
		close(s->log.block_fd);
	pthread_mutex_lock(&sh->mutex);
	sh->log_done = true;
	pthread_cond_signal(&sh->state_wake);
	pthread_mutex_unlock(&sh->mutex);
	return NULL;
}
