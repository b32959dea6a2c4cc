/* The state thread writes the cell's rows once log.db has synced the slots that they come from, and
 * copies log.db's write-ahead log into the database while commits go on. Between saves it returns
 * the unused space of state.db to the system. */
#include "store_internal.h"

#include "base/clock.h"

/* Pause after a vacuum step, in addition to its duration: the log shares the disk. */
#define VACUUM_PAUSE_NS (10 * NS_PER_US * STORE_VACUUM_PAGES)
/* Pause while a snapshot, a backup or the scrub reads the WAL. */
#define READER_PAUSE_NS (100 * NS_PER_MS)

/* The progress of returning space. */
struct shrinking {
	int64_t at_ns; /* of the next step; TIME_NEVER: there is nothing to return */
	bool vacuums;
	bool has_moved; /* pages; the file shrinks only at a complete checkpoint */
	bool must_copy; /* the WAL, before the next step */
};

struct state_work {
	struct state_save *save;
	bool checkpoint;
	bool leave;
};

/* Tells whether the rows may be written. The state on the disk is never ahead of what the log on
 * the disk knows as chosen: after a lost write the log may hold another value there than the one
 * that was chosen. */
bool save_ready(const struct store_shared *sh)
{
	return sh->save != NULL && sh->persisted >= sh->save->after_write &&
	       sh->synced.n >= sh->save->mark.slot.n && sh->kept.n >= sh->save->mark.slot.n;
}

static void wait_until(struct store_shared *sh, int64_t until_ns)
{
	struct timespec until;
	int64_t ns;

	if (until_ns == TIME_NEVER) {
		pthread_cond_wait(&sh->state_wake, &sh->mutex);
		return;
	}
	clock_gettime(CLOCK_MONOTONIC, &until);
	ns = until.tv_nsec + time_later(until_ns - clock_now_ns(), 0);
	until.tv_sec += ns / NS_PER_S;
	until.tv_nsec = ns % NS_PER_S;
	(void)pthread_cond_timedwait(&sh->state_wake, &sh->mutex, &until);
}

static struct state_work take_work(struct store *s, int64_t until_ns)
{
	struct store_shared *sh = &s->shared;
	struct state_work work = {0};

	pthread_mutex_lock(&sh->mutex);
	while (!sh->failed && !save_ready(sh) && sh->checkpoint != CHECKPOINT_WANTED &&
	       !(sh->closing && sh->log_done) && clock_now_ns() < until_ns) {
		sh->state_sleeps = true;
		wait_until(sh, until_ns);
		sh->state_sleeps = false;
	}
	work.checkpoint = sh->checkpoint == CHECKPOINT_WANTED && !sh->closing;
	if (save_ready(sh))
		work.save = sh->save;
	work.leave = sh->failed || (work.save == NULL && sh->closing && sh->log_done);
	if (work.checkpoint)
		sh->checkpoint = CHECKPOINT_COPYING;
	if (sh->closing)
		sh->checkpoint = CHECKPOINT_IDLE;
	pthread_mutex_unlock(&sh->mutex);
	return work;
}

void state_save_free(struct state_save *save)
{
	if (save == NULL)
		return;
	buffer_release(&save->rows);
	free(save->why);
	free(save);
}

static enum error write_rows(struct store *s, const struct state_save *save, char **ret_trouble)
{
	int rc = SQLITE_OK;

	/* If the disk has no room for a second file,
	 * the new rows replace the old ones in the same file. */
	if (save->why != NULL && store_room_for(s->directory, save->rows.size))
		return state_replace(s, save, ret_trouble);
	rc = state_write(&s->state, &s->identity, save);
	return rc == SQLITE_OK ? ERROR_OK : db_error(rc, STORE_FILE_STATE, ret_trouble);
}

static enum error save(struct store *s, struct state_save *save, char **ret_trouble)
{
	struct store_shared *sh = &s->shared;
	struct slot slot = save->mark.slot;
	enum error e = write_rows(s, save, ret_trouble);

	if (e != ERROR_OK)
		return e;
	pthread_mutex_lock(&sh->mutex);
	sh->save = NULL;
	sh->state_slot = slot;
	sh->counters.state_commits++;
	sh->counters.state_rows += save->row_count;
	sh->counters.state_bytes += save->rows.size;
	sh->counters.state_slot = slot;
	if (sh->log_sleeps)
		pthread_cond_signal(&sh->log_wake); /* there may be something to trim */
	pthread_mutex_unlock(&sh->mutex);
	state_save_free(save);
	s->callbacks.state_persisted(s->callbacks.context, slot);
	return ERROR_OK;
}

static enum error checkpoint(struct store *s, char **ret_trouble)
{
	struct store_shared *sh = &s->shared;
	int rc = store_checkpoint(s->checkpointer);

	if (rc != SQLITE_OK)
		return db_error(rc, STORE_FILE_LOG, ret_trouble);
	pthread_mutex_lock(&sh->mutex);
	sh->checkpoint = CHECKPOINT_COPIED;
	pthread_cond_signal(&sh->log_wake);
	pthread_mutex_unlock(&sh->mutex);
	return ERROR_OK;
}

/* Overwriting deleted rows takes their size in the WAL. A volume that may not have that much room
 * must still allow deletions, so there a vacuum removes the freed pages from the file instead. */
static enum error before_save(struct store *s, struct shrinking *k, char **ret_trouble)
{
	const struct disk_usage u = disk_usage_measure(s->directory);
	const bool has_room = u.free_bytes > u.state_bytes + disk_usage_reserve_bytes(&u);
	const int rc = db_exec(s->state.db,
			       has_room ? "PRAGMA secure_delete=ON" : "PRAGMA secure_delete=FAST");

	k->vacuums |= !has_room;
	return rc == SQLITE_OK ? ERROR_OK : db_error(rc, STORE_FILE_STATE, ret_trouble);
}

/* Keeps the WAL within its budget, and finds out whether the save has left space to return. */
static enum error after_save(struct store *s, struct shrinking *k, char **ret_trouble)
{
	const int most = store_update_budget(s).state_wal_frames;
	const int usual = STORE_STATE_CHECKPOINT_FRAMES / 4 * 5;
	int rc = wal_retain(s->state.db, most < usual ? most : usual);

	if (rc == SQLITE_OK && s->state.wal_frames >= most)
		rc = wal_restart(s->state.db);
	if (rc == SQLITE_OK)
		rc = vacuum_check(s->state.db, STORE_VACUUM_MIN_PAGES, &k->vacuums);
	if (k->vacuums && k->at_ns == TIME_NEVER)
		k->at_ns = 0;
	return rc == SQLITE_OK ? ERROR_OK : db_error(rc, STORE_FILE_STATE, ret_trouble);
}

/* Copies the WAL without waiting. k->must_copy remains set if a reader is in the way. */
static int copy_state_wal(struct store *s, struct shrinking *k)
{
	int frames = 0, copied = 0;
	const int rc = sqlite3_wal_checkpoint_v2(s->state.db, NULL, SQLITE_CHECKPOINT_PASSIVE,
						 &frames, &copied);

	k->must_copy = rc != SQLITE_OK || copied < frames;
	return rc == SQLITE_BUSY || rc == SQLITE_LOCKED ? SQLITE_OK : rc;
}

/* Takes one step. No step adds to a long WAL that cannot be copied. */
static enum error shrink(struct store *s, struct shrinking *k, char **ret_trouble)
{
	const int64_t began_ns = clock_now_ns();
	const int room = store_update_budget(s).state_wal_frames / 2;
	int rc = vacuum_check(s->state.db, STORE_VACUUM_MIN_PAGES, &k->vacuums);

	if (rc == SQLITE_OK && k->vacuums && !k->must_copy) {
		rc = vacuum_step(s->state.db,
				 room < STORE_VACUUM_PAGES ? room : STORE_VACUUM_PAGES);
		k->has_moved = true;
		k->must_copy = s->state.wal_frames >= room ||
			       s->state.wal_frames >= STORE_STATE_CHECKPOINT_FRAMES;
	}
	if (rc == SQLITE_OK && (k->must_copy || (!k->vacuums && k->has_moved)))
		rc = copy_state_wal(s, k);
	if (rc != SQLITE_OK)
		return db_error(rc, STORE_FILE_STATE, ret_trouble);
	if (k->must_copy) {
		k->at_ns = clock_now_ns() + READER_PAUSE_NS;
	} else if (k->vacuums) {
		k->at_ns = 2 * clock_now_ns() - began_ns + VACUUM_PAUSE_NS;
	} else {
		*k = (struct shrinking){.at_ns = TIME_NEVER};
		(void)store_update_budget(s);
	}
	return ERROR_OK;
}

void *state_thread_main(void *store)
{
	struct store *s = store;
	struct shrinking shrinking = {
		.at_ns = s->state.db != NULL && s->state_trouble == NULL ? 0 : TIME_NEVER};
	enum error e = ERROR_OK;

	pthread_setname_np(pthread_self(), "store-state");
	for (;;) {
		struct state_work work = take_work(s, shrinking.at_ns);
		char *trouble = NULL;

		if (work.leave)
			break;
		if (work.checkpoint)
			e = checkpoint(s, &trouble);
		if (e == ERROR_OK && work.save != NULL) {
			e = before_save(s, &shrinking, &trouble);
			if (e == ERROR_OK)
				e = save(s, work.save, &trouble);
			if (e == ERROR_OK)
				e = after_save(s, &shrinking, &trouble);
		}
		if (e == ERROR_OK && clock_now_ns() >= shrinking.at_ns)
			e = shrink(s, &shrinking, &trouble);
		if (e != ERROR_OK)
			store_fail(s, e, trouble);
	}
	return NULL;
}
