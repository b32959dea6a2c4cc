/*
 * Opens a directory: everything there is examined before anything is written.
 *
 *   log.db's WAL damaged, log.db not ours or damaged,
 *   a row or tail that does not fit, promise file ahead,
 *   missing or unreadable                                    memory LOST; nothing is written
 *   an install recorded, or a snapshot ready                 installed before anything else
 *   log.db's WAL ends doubtfully, or did and nobody vetted   memory DOUBTFUL
 *   state above the log's end or watermark, a copy,
 *   a power cut where the disk is distrusted, or
 *   such a start before that nobody vetted since             memory UNSURE
 *   state.db damaged, or below the trim point                store_load() rebuilds it, or says so
 *   a newer schema, no identity anywhere, mixed-up files     the open fails
 */
#include "store_internal.h"
#include "store/wipe.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/clock.h"

enum error store_lock(const char *directory, int *ret_fd, char **ret_trouble)
{
	char *path = store_path(directory, STORE_FILE_LOCK);
	int fd = open(path, O_CREAT | O_RDWR | O_CLOEXEC, 0600);
	enum error e = ERROR_OK;

	if (fd < 0) {
		char *why = store_explain_errno(directory, errno);

		*ret_trouble = mem_format("cannot open %s: %s", path, why);
		free(why);
		e = ERROR_STORAGE_IO;
	} else if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
		e = errno == EWOULDBLOCK ? ERROR_BUSY : ERROR_STORAGE_IO;
		*ret_trouble = e == ERROR_BUSY
				       ? mem_format("another daemon uses %s", directory)
				       : mem_format("cannot lock %s: %s", path, strerror(errno));
		close(fd);
	} else {
		*ret_fd = fd;
	}
	free(path);
	return e;
}

/* Marks the memory as lost. The first reason stands; `trouble` is taken over. */
static void memory_mark_lost(struct store *s, const char *file, char *trouble)
{
	store_note_damage(s, file, trouble);
	if (s->memory == PAXOS_MEMORY_LOST) {
		free(trouble);
		return;
	}
	free(s->memory_trouble);
	s->memory_trouble = trouble;
	s->memory = PAXOS_MEMORY_LOST;
}

static void memory_mark_doubtful(struct store *s, char *trouble)
{
	if (s->memory != PAXOS_MEMORY_WHOLE) {
		free(trouble);
		return;
	}
	s->memory_trouble = trouble;
	s->memory = PAXOS_MEMORY_DOUBTFUL;
}

/* Notes that more than the last write may be missing. */
static void memory_mark_unsure(struct store *s, char *trouble)
{
	if (s->memory == PAXOS_MEMORY_LOST || s->memory == PAXOS_MEMORY_UNSURE) {
		free(trouble);
		return;
	}
	free(s->memory_trouble);
	s->memory_trouble = trouble;
	s->memory = PAXOS_MEMORY_UNSURE;
}

static void state_mark_damaged(struct store *s, const char *file, char *trouble)
{
	store_note_damage(s, file, trouble);
	if (s->state_trouble != NULL) {
		free(trouble);
		return;
	}
	s->state_trouble = trouble;
}

/* Records damage of what was read, which costs the memory or the state.
 * Any other trouble ends the open. */
static enum error damage_record(struct store *s, const char *file, enum error e, char *trouble,
				char **ret_trouble)
{
	if (e == ERROR_STORAGE_CORRUPT) {
		(strcmp(file, STORE_FILE_LOG) == 0 ? memory_mark_lost
						   : state_mark_damaged)(s, file, trouble);
		return ERROR_OK;
	}
	*ret_trouble = trouble;
	return e;
}

/* Walks through a write-ahead log. One that SQLite may open is also written again, so that it is on
 * the disk as it was read. */
static enum error walk(struct store *s, const char *wal, enum wal_verdict *ret_verdict,
		       char **ret_sentence, char **ret_trouble)
{
	char *path = store_path(s->directory, wal);
	char *trouble = NULL;
	enum error e = wal_walk(path, ret_verdict, &trouble);

	if (e == ERROR_OK && *ret_verdict != WAL_DAMAGED) {
		e = wal_rewrite(path, ret_trouble);
		if (e != ERROR_OK) {
			free(path);
			free(trouble);
			return e;
		}
	}
	free(path);
	*(e == ERROR_OK ? ret_sentence : ret_trouble) = trouble;
	return e;
}

/* Opens log.db with SQLite, after the walk found its write-ahead log fit. */
static enum error open_log(struct store *s, char **ret_trouble)
{
	struct store_identity inside;
	enum error e = db_open(s->directory, STORE_FILE_LOG, false, &s->log.db, ret_trouble);
	int rc;

	if (e == ERROR_OK)
		e = db_check_version(s->log.db, STORE_FILE_LOG, STORE_APPLICATION_LOG, ret_trouble);
	if (e == ERROR_OK)
		e = db_check_writable(s->log.db, STORE_FILE_LOG, ret_trouble);
	if (e == ERROR_OK)
		e = meta_get_identity(s->log.db, STORE_FILE_LOG, &inside, ret_trouble);
	if (e == ERROR_OK) {
		s->identity = inside;
		s->identified = true;
		rc = log_prepare(&s->log);
		if (rc != SQLITE_OK)
			e = db_error(rc, STORE_FILE_LOG, ret_trouble);
	}
	if (e == ERROR_OK)
		e = log_verify(s, ret_trouble);
	if (e == ERROR_OK && s->checks_pages)
		e = db_check_pages(s->log.db, STORE_FILE_LOG, ret_trouble);
	return e;
}

static enum error examine_log(struct store *s, char **ret_trouble)
{
	enum wal_verdict verdict;
	char *found = NULL, *trouble = NULL;
	enum error e;

	if (!store_exists(s->directory, STORE_FILE_LOG)) {
		memory_mark_lost(s, STORE_FILE_LOG,
				 mem_format("log.db is gone from %s", s->directory));
		return ERROR_OK;
	}
	e = walk(s, STORE_FILE_LOG "-wal", &verdict, &found, ret_trouble);
	if (e != ERROR_OK)
		return e;
	/* SQLite would cut a damaged log off at the first bad frame, so it must not open it. */
	if (verdict == WAL_DAMAGED) {
		memory_mark_lost(s, STORE_FILE_LOG "-wal", found);
		return ERROR_OK;
	}
	e = open_log(s, &trouble);
	if (e != ERROR_OK) {
		free(found);
		return damage_record(s, STORE_FILE_LOG, e, trouble, ret_trouble);
	}
	if (verdict == WAL_DOUBTFUL)
		memory_mark_doubtful(s, found);
	if (s->log.unsure)
		memory_mark_unsure(
			s, mem_format("an earlier start found that the disk may have gone back, "
				      "and the others have not yet sent what it lacks"));
	else if (s->log.doubt)
		memory_mark_doubtful(
			s,
			mem_format(
				"an earlier start found the end of the write-ahead log doubtful, "
				"and no majority has confirmed this replica's Paxos state since"));
	return ERROR_OK;
}

static enum error examine_last_run(struct store *s, char **ret_trouble)
{
	char *why = NULL, *trouble = NULL;
	enum error e = last_run_check(s, &why, &trouble);

	if (why != NULL)
		memory_mark_unsure(s, why);
	return e == ERROR_OK ? ERROR_OK : damage_record(s, STORE_FILE_LOG, e, trouble, ret_trouble);
}

enum error state_open(struct store *s, char **ret_trouble)
{
	struct store_identity inside;
	enum error e = db_open(s->directory, STORE_FILE_STATE, false, &s->state.db, ret_trouble);
	int rc;

	if (e == ERROR_OK)
		e = db_check_version(s->state.db, STORE_FILE_STATE, STORE_APPLICATION_STATE,
				     ret_trouble);
	if (e == ERROR_OK)
		e = db_check_writable(s->state.db, STORE_FILE_STATE, ret_trouble);
	if (e == ERROR_OK)
		e = meta_get_identity(s->state.db, STORE_FILE_STATE, &inside, ret_trouble);
	if (e == ERROR_OK && !identity_equal(&inside, &s->identity)) {
		*ret_trouble = mem_format("state.db belongs to another replica or incarnation than "
					  "log.db");
		e = ERROR_STORAGE_CORRUPT;
	}
	if (e == ERROR_OK)
		e = state_read_mark(s->state.db, STORE_FILE_STATE, &s->identity, &s->state.mark,
				    ret_trouble);
	if (e == ERROR_OK && s->checks_pages)
		e = db_check_pages(s->state.db, STORE_FILE_STATE, ret_trouble);
	if (e == ERROR_OK) {
		state_enable_checkpoints(&s->state);
		rc = state_prepare(&s->state);
		if (rc != SQLITE_OK)
			e = db_error(rc, STORE_FILE_STATE, ret_trouble);
	}
	return e;
}

static enum error examine_state(struct store *s, char **ret_trouble)
{
	enum wal_verdict verdict;
	char *found = NULL, *trouble = NULL;
	enum error e;

	if (!store_exists(s->directory, STORE_FILE_STATE)) {
		state_mark_damaged(s, STORE_FILE_STATE,
				   mem_format("state.db is gone from %s", s->directory));
		return ERROR_OK;
	}
	e = walk(s, STORE_FILE_STATE "-wal", &verdict, &found, ret_trouble);
	if (e != ERROR_OK)
		return e;
	if (verdict == WAL_DAMAGED) {
		state_mark_damaged(s, STORE_FILE_STATE "-wal", found);
		return ERROR_OK;
	}
	/* A torn last write makes the state only older: the log replays the rest. */
	free(found);
	e = state_open(s, &trouble);
	if (e != ERROR_OK)
		return damage_record(s, STORE_FILE_STATE, e, trouble, ret_trouble);
	return ERROR_OK;
}

/* Compares the promise file with log.db. */
static void compare_promise(struct store *s)
{
	enum promise_verdict verdict;
	char *trouble = NULL;

	if (s->memory == PAXOS_MEMORY_LOST)
		return;
	verdict = promise_compare(&s->promise, &s->identity, &s->log.durable, &trouble);
	if (verdict == PROMISE_LOST || verdict == PROMISE_AHEAD)
		memory_mark_lost(s, verdict == PROMISE_LOST ? STORE_FILE_PROMISE : STORE_FILE_LOG,
				 trouble);
}

static void compare_state(struct store *s)
{
	uint64_t state = s->state.mark.slot.n;

	if (s->memory == PAXOS_MEMORY_LOST || s->state_trouble != NULL)
		return;
	if (state > s->log.tail.newest.n)
		memory_mark_unsure(
			s, mem_format("log.db went back: state.db holds slot %llu, but the log "
				      "ends at slot %llu",
				      (unsigned long long)state,
				      (unsigned long long)s->log.tail.newest.n));
	else if (state < s->log.tail.trimmed.n)
		state_mark_damaged(
			s, STORE_FILE_STATE,
			mem_format("state.db went back: it holds slot %llu, but the log was "
				   "trimmed up to slot %llu",
				   (unsigned long long)state,
				   (unsigned long long)s->log.tail.trimmed.n));
}

/* Empties the write-ahead log durably. SQLite does not sync after it cuts the file off. After a
 * power cut an old part would stand behind newer frames, and look like damage. */
static enum error empty_wal(const struct store *s, sqlite3 *db, const char *file,
			    char **ret_trouble)
{
	int rc = sqlite3_wal_checkpoint_v2(db, NULL, SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
	char *wal;
	enum error e;

	if (rc != SQLITE_OK)
		return db_error(rc, file, ret_trouble);
	wal = mem_format("%s-wal", file);
	e = store_sync(s->directory, wal, ret_trouble);
	free(wal);
	return e;
}

/* On a full disk, emptying one WAL may make the room that is needed to copy the other. */
static enum error empty_wals(const struct store *s, char **ret_trouble)
{
	enum error e = empty_wal(s, s->log.db, STORE_FILE_LOG, ret_trouble);
	const bool was_full = e == ERROR_STORAGE_FULL;

	if (s->state_trouble != NULL || (e != ERROR_OK && !was_full))
		return e;
	if (was_full) {
		free(*ret_trouble);
		*ret_trouble = NULL;
	}
	e = empty_wal(s, s->state.db, STORE_FILE_STATE, ret_trouble);
	if (e == ERROR_OK && was_full)
		e = empty_wal(s, s->log.db, STORE_FILE_LOG, ret_trouble);
	return e;
}

/* Records a doubt before the WAL that caused it is written again, so that a crash right after
 * cannot make it forgotten. */
static enum error memory_record_doubt(struct store *s, char **ret_trouble)
{
	bool unsure = s->memory == PAXOS_MEMORY_UNSURE;
	int rc = SQLITE_OK;

	if (s->memory != PAXOS_MEMORY_WHOLE && (!s->log.doubt || unsure != s->log.unsure)) {
		rc = meta_put(s->log.put_meta, &s->identity, LOG_DOUBT_KEY,
			      bytes_of_text(unsure ? LOG_UNSURE : "yes"));
		s->log.doubt = rc == SQLITE_OK;
		s->log.unsure = unsure && rc == SQLITE_OK;
	}
	return rc == SQLITE_OK ? ERROR_OK : db_error(rc, STORE_FILE_LOG, ret_trouble);
}

static bool state_is_ahead(const struct store *s)
{
	return s->state_trouble == NULL && s->state.mark.slot.n > s->log.durable.chosen.n;
}

/* Compares the state with the log's watermark. A state is saved only when the log knows its slot as
 * chosen. If it is ahead all the same, the log has lost a write that was reported as durable.
 * Earlier versions did not wait for the log: then the log catches up. */
static enum error compare_watermark(struct store *s, char **ret_trouble)
{
	struct paxos_durable durable = s->log.durable;
	int rc;

	if (s->memory != PAXOS_MEMORY_WHOLE || !state_is_ahead(s))
		return ERROR_OK;
	if (state_is_kept(s->state.db, &s->identity, s->state.mark.slot)) {
		memory_mark_unsure(
			s, mem_format("log.db went back: state.db holds slot %llu, but the log "
				      "knows as chosen only what is up to slot %llu",
				      (unsigned long long)s->state.mark.slot.n,
				      (unsigned long long)durable.chosen.n));
		return ERROR_OK;
	}
	durable.chosen = s->state.mark.slot;
	rc = log_put_meta(s, &durable, &s->log.tail);
	if (rc != SQLITE_OK)
		return db_error(rc, STORE_FILE_LOG, ret_trouble);
	s->log.durable = durable;
	return ERROR_OK;
}

/* Trims a log that is behind the state up to the state:
 * the values there were perhaps never chosen. */
static enum error trim_below_state(struct store *s, char **ret_trouble)
{
	if (s->memory == PAXOS_MEMORY_WHOLE || !state_is_ahead(s))
		return ERROR_OK;
	s->install = s->state.mark;
	return install_finish(s, ret_trouble);
}

/* Makes the first writes after a start whose memory is not lost. Each start begins with an empty
 * WAL, since frames of an unfinished transaction behind later ones would look doubtful again. */
static enum error finish_open(struct store *s, char **ret_trouble)
{
	const struct paxos_durable *durable = &s->log.durable;
	char *unused = NULL;
	enum error e;

	/* Remove what interrupted transfers and backups left: the writes may need the room. */
	store_unlink(s->directory, STORE_FILE_PART);
	store_unlink(s->directory, STORE_FILE_IMAGE);
	store_unlink(s->directory, STORE_FILE_BACKUP);
	e = compare_watermark(s, ret_trouble);
	if (e == ERROR_OK)
		e = memory_record_doubt(s, ret_trouble);
	if (e == ERROR_OK)
		e = trim_below_state(s, ret_trouble);
	if (e != ERROR_OK)
		return e;
	wipe_log(s);
	if (s->state_trouble == NULL)
		wipe_state(s);
	e = empty_wals(s, ret_trouble);
	if (e != ERROR_OK)
		return e;
	if (promise_compare(&s->promise, &s->identity, durable, &unused) == PROMISE_BEHIND ||
	    s->promise.readable < 2)
		e = promise_write(&s->promise, durable->promised, durable->longest_lease_ns,
				  ret_trouble);
	return e;
}

static void close_state(struct store *s)
{
	state_finalize(&s->state);
	db_close(s->state.db, false);
	s->state = (struct state_db){0};
}

/* Examines a state that was just installed. The one before it is gone, and the log may be too short
 * to make this one again. So it is read a second time before it counts as damaged: once, a page may
 * fail to be read. */
static enum error examine_installed(struct store *s, char **ret_trouble)
{
	enum error e = examine_state(s, ret_trouble);

	if (e != ERROR_OK || s->state_trouble == NULL)
		return e;
	close_state(s);
	free(s->state_trouble);
	s->state_trouble = NULL;
	return examine_state(s, ret_trouble);
}

/* Replaces the state by a snapshot: see the steps in store_internal.h. */
static enum error install(struct store *s, char **ret_trouble)
{
	char *trouble = NULL;
	enum error e = memory_record_doubt(s, ret_trouble);

	if (e == ERROR_OK && !s->install_recorded)
		e = install_record(s, ret_trouble);
	if (e != ERROR_OK)
		return e;
	close_state(s);
	if (s->state_trouble != NULL)
		e = state_put_aside(s, ret_trouble);
	if (e != ERROR_OK)
		return e;
	free(s->state_trouble);
	s->state_trouble = NULL;
	e = install_swap(s, &trouble);
	if (e != ERROR_OK)
		return damage_record(s, STORE_FILE_STATE, e, trouble, ret_trouble);
	e = examine_installed(s, ret_trouble);
	if (e != ERROR_OK || s->state_trouble != NULL)
		return e;
	e = install_check(s, &trouble);
	if (e != ERROR_OK)
		return damage_record(s, STORE_FILE_STATE, e, trouble, ret_trouble);
	/* This step reads and writes the log alone, so a failure is not the new state's. */
	e = install_finish(s, &trouble);
	if (e != ERROR_OK)
		return damage_record(s, STORE_FILE_LOG, e, trouble, ret_trouble);
	compare_state(s);
	return ERROR_OK;
}

/* Examines the state as it is, or installs the snapshot that replaces it. */
static enum error examine_or_install(struct store *s, char **ret_trouble)
{
	enum error e;

	if (!s->installing || s->memory == PAXOS_MEMORY_LOST) {
		e = examine_state(s, ret_trouble);
		if (e != ERROR_OK)
			return e;
		/* Compare the old state with the log before a snapshot replaces it: it may prove
		 * that the log went back. */
		compare_state(s);
		if (s->memory == PAXOS_MEMORY_LOST)
			return ERROR_OK;
		e = install_find(s, ret_trouble);
		if (e != ERROR_OK || !s->installing)
			return e;
	}
	return install(s, ret_trouble);
}

static enum error examine(struct store *s, char **ret_trouble)
{
	char *trouble = NULL;
	enum error e = promise_open(&s->promise, s->directory, ret_trouble);

	if (e == ERROR_OK)
		e = identity_check_files(s->directory, &s->promise, ret_trouble);
	if (e == ERROR_OK)
		e = examine_log(s, ret_trouble);
	/* SQLite must not open log.db, or cannot read it, so look for the identity elsewhere. */
	if (e == ERROR_OK && !s->identified)
		e = identity_find(s->directory, &s->identity, ret_trouble);
	if (e != ERROR_OK)
		return e;
	compare_promise(s);
	if (s->memory != PAXOS_MEMORY_LOST)
		e = examine_last_run(s, ret_trouble);
	if (e == ERROR_OK && s->memory != PAXOS_MEMORY_LOST) {
		e = install_pending(s, &trouble);
		if (e != ERROR_OK)
			e = damage_record(s, STORE_FILE_LOG, e, trouble, ret_trouble);
	}
	if (e == ERROR_OK)
		e = examine_or_install(s, ret_trouble);
	if (e == ERROR_OK && s->memory != PAXOS_MEMORY_LOST)
		e = finish_open(s, ret_trouble);
	return e;
}

bool holds_store(const char *directory)
{
	if (store_exists(directory, STORE_FILE_LOG))
		return true;
	/* Without log.db, log.db.new tells an unfinished genesis from a log that was lost. */
	if (store_exists(directory, STORE_FILE_LOG STORE_NEW))
		return false;
	return store_exists(directory, STORE_FILE_STATE) ||
	       store_exists(directory, STORE_FILE_PROMISE);
}

static struct store *store_new(const char *directory, const struct store_options *options,
			       int lock_fd)
{
	struct store *s = mem_zalloc(sizeof(*s));

	s->directory = mem_strdup(directory);
	s->lock_fd = lock_fd;
	s->options = options != NULL ? *options : (struct store_options){0};
	if (s->options.keep_slots == 0)
		s->options.keep_slots = STORE_KEEP_SLOTS_DEFAULT;
	if (s->options.keep_bytes == 0)
		s->options.keep_bytes = STORE_KEEP_BYTES_DEFAULT;
	s->memory = PAXOS_MEMORY_WHOLE;
	s->checks_pages = store_exists(directory, STORE_FILE_SUSPECT);
	s->promise.fd = s->scrub_files[0].fd = s->scrub_files[1].fd = -1;
	pthread_mutex_init(&s->reader.mutex, NULL);
	pthread_mutex_init(&s->shared.mutex, NULL);
	buffer_init(&s->shared.members, CELL_MEMBERS_MAX_BYTES);
	pthread_cond_init(&s->shared.log_wake, NULL);
	clock_condition_init(&s->shared.state_wake);
	clock_condition_init(&s->shared.scrub_wake);
	s->shared.queue_end = &s->shared.queue;
	return s;
}

/* Checks that this user may enter the directory. If not, what is in it is unknown, and it must not
 * pass for empty. */
static enum error may_enter(const char *directory, char **ret_trouble)
{
	char *inside = store_path(directory, "."), *why;
	int code = access(inside, X_OK) != 0 ? errno : 0;

	free(inside);
	if (code != EACCES)
		return ERROR_OK;
	why = store_explain_errno(directory, code);
	*ret_trouble = mem_format("cannot open the directory: %s", why);
	free(why);
	return ERROR_STORAGE_IO;
}

enum error store_open(const char *directory, const struct store_options *options,
		      struct store **ret_store, char **ret_trouble)
{
	struct store *s;
	int lock_fd = -1;
	enum error e = may_enter(directory, ret_trouble);

	if (e != ERROR_OK)
		return e;
	if (!holds_store(directory)) {
		*ret_trouble = mem_format("%s holds no store", directory);
		return ERROR_NOT_FOUND;
	}
	e = store_lock(directory, &lock_fd, ret_trouble);
	if (e != ERROR_OK)
		return e;
	s = store_new(directory, options, lock_fd);
	e = examine(s, ret_trouble);
	if (e != ERROR_OK) {
		/* Examining failed, so closing must not write anything. */
		s->memory = PAXOS_MEMORY_LOST;
		store_close(s);
		return e;
	}
	s->shared.synced = s->log.tail.newest;
	s->shared.kept = s->log.durable.chosen;
	s->shared.state_slot = s->state.mark.slot;
	s->shared.counters.trimmed = s->log.tail.trimmed;
	s->shared.counters.log_sync.least_ns = 100 * NS_PER_US;
	s->shared.counters.state_slot = s->state.mark.slot;
	*ret_store = s;
	return ERROR_OK;
}
