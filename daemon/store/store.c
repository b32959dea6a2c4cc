/* The life of a store: recovery, the calls of the replica's thread, start and close. */
#include "store_internal.h"

#include "base/clock.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

/* Size limit for the rows of one state write. The host saves when some megabytes are dirty; the row
 * of a lock with as many waiters and holders as there may be is below 80 MiB. */
#define SAVE_MAX_BYTES ((size_t)1 << 30)
/* Limits for the copying of rows on the replica's thread: in one call, and for one save in all. */
#define GATHER_AT_ONCE_NS (4 * NS_PER_MS)
#define GATHER_MOST_NS (2 * NS_PER_S)
#define GATHER_MOST_BYTES ((size_t)256 << 20)
#define ROWS_BETWEEN_LOOKS 64

bool store_is_untouched(const struct store *s)
{
	return s->untouched;
}

const struct store_identity *store_identity(const struct store *s)
{
	return &s->identity;
}

void store_note_damage(struct store *s, const char *file, const char *found)
{
	if (s->damage.file == NULL)
		s->damage = (struct store_damage){file, mem_strdup(found), NULL};
}

const struct store_damage *store_damage(const struct store *s)
{
	return s->damage.file != NULL ? &s->damage : NULL;
}

/* ---- recovery ------------------------------------------------------------------------------- */

static enum error read_tail(struct store *s, struct paxos_recovered *r, char **ret_trouble)
{
	/* Read the newest chosen slot too, if the log itself knows it as chosen. */
	bool whole = r->durable.chosen.n > r->durable.trimmed.n &&
		     r->durable.chosen.n == s->log.durable.chosen.n;
	struct slot from = whole ? r->durable.chosen : slot_next(r->durable.chosen);
	struct store_slots slots;
	enum error e;

	if (from.n > s->log.tail.newest.n)
		return ERROR_OK;
	e = store_read_log(s, from, s->log.tail.newest, SIZE_MAX, &slots);
	if (e != ERROR_OK) {
		*ret_trouble = mem_format("log.db: the accepted slots from %llu on cannot be read",
					  (unsigned long long)from.n);
		return e;
	}
	r->tail_count = slots.count;
	r->tail = slots.entries;
	return ERROR_OK;
}

enum error store_recover(struct store *s, struct paxos_recovered *ret_recovered, char **ret_trouble)
{
	struct paxos_recovered r = {
		.durable = s->log.durable,
		.memory = s->memory,
		.applied = s->state.mark.slot,
		.newest = s->log.tail.newest,
	};
	enum error e = ERROR_OK;

	CHECK(!s->started);
	/* The stored watermark is behind; what the state holds was chosen. */
	if (s->memory != PAXOS_MEMORY_LOST && s->state_trouble == NULL &&
	    r.durable.chosen.n < r.applied.n)
		r.durable.chosen = r.applied;
	if (s->memory != PAXOS_MEMORY_LOST)
		e = read_tail(s, &r, ret_trouble);
	if (e != ERROR_OK)
		return e;
	*ret_trouble = s->memory_trouble != NULL ? mem_strdup(s->memory_trouble) : NULL;
	*ret_recovered = r;
	return ERROR_OK;
}

/* ---- the replica's thread ------------------------------------------------------------------- */

static struct queued_write *copy_write(const struct paxos_write *w)
{
	struct queued_write *q = mem_alloc(sizeof(*q) + w->accepted_count * sizeof(q->accepted[0]));

	*q = (struct queued_write){
		.number = w->number,
		.promise_changed = w->promise_changed,
		.unsure = w->unsure,
		.durable = w->durable,
		.accepted_count = w->accepted_count,
	};
	for (uint32_t i = 0; i < w->accepted_count; i++) {
		q->accepted[i] = w->accepted[i];
		value_ref(q->accepted[i].value);
	}
	return q;
}

static void free_writes(struct queued_write *q)
{
	while (q != NULL) {
		struct queued_write *next = q->next;

		for (uint32_t i = 0; i < q->accepted_count; i++)
			value_unref(q->accepted[i].value);
		free(q);
		q = next;
	}
}

void store_write(struct store *s, const struct paxos_write *w)
{
	struct store_shared *sh = &s->shared;
	struct queued_write *q;
	bool dropped, wakes;

	if (s->memory == PAXOS_MEMORY_LOST)
		return; /* a lost memory stays as it is, and nothing is ever reported */
	CHECK(s->started);
	q = copy_write(w);
	for (uint32_t i = 0; i < w->accepted_count; i++)
		s->unsaved_bytes += value_bytes(w->accepted[i].value).size + BUDGET_ROW_BYTES;
	pthread_mutex_lock(&sh->mutex);
	CHECK(w->number > sh->submitted);
	dropped = sh->failed;
	if (!dropped) {
		sh->submitted = w->number;
		*sh->queue_end = q;
		sh->queue_end = &q->next;
	}
	wakes = !dropped && sh->log_sleeps;
	pthread_mutex_unlock(&sh->mutex);
	/* A thread that is woken under the mutex would sleep again to wait for it. */
	if (wakes)
		pthread_cond_signal(&sh->log_wake);
	if (dropped)
		free_writes(q);
}

/* Tells whether a state write may begin. If so, nobody else begins one before the caller does. */
static bool save_possible(struct store *s)
{
	struct store_shared *sh = &s->shared;
	bool possible;

	if (!s->started || s->memory == PAXOS_MEMORY_LOST)
		return false;
	pthread_mutex_lock(&sh->mutex);
	/* While a save is under way the connection is the state thread's. */
	possible = sh->save == NULL && !sh->failed && !sh->closing && s->state.db != NULL;
	pthread_mutex_unlock(&sh->mutex);
	return possible;
}

/* Begins a save with what changed since the last one, or with all rows if the file is damaged. */
static struct state_save *gather_begin(struct store *s, struct cell *c)
{
	struct store_shared *sh = &s->shared;
	struct state_save *save = mem_zalloc(sizeof(*save));
	struct row changed;

	save->began_ns = clock_now_ns();
	pthread_mutex_lock(&sh->mutex);
	save->why = sh->state_damage;
	sh->state_damage = NULL;
	pthread_mutex_unlock(&sh->mutex);
	buffer_init(&save->rows, save->why != NULL ? SIZE_MAX : SAVE_MAX_BYTES);
	while (save->why != NULL && cell_dirty_next(c, &changed))
		; /* these come with all the others */
	return save;
}

/* Finds the next row. If a row changes after it was gathered, it comes again,
 * and the later one counts. */
static bool next_row(struct cell *c, struct state_save *save, struct row *ret_row)
{
	if (save->why != NULL && !save->all_walked) {
		if (cell_row_after(c, &save->walked, ret_row)) {
			save->walked = (struct row){.kind = ret_row->kind, .key = ret_row->key};
			return true;
		}
		save->all_walked = true;
	}
	return cell_dirty_next(c, ret_row);
}

/* Returns false if there are more rows. */
static bool gather_some(struct cell *c, struct state_save *save, int64_t until_ns)
{
	struct row row;

	while (next_row(c, save, &row)) {
		state_encode_row(&save->rows, &row);
		if (++save->row_count % ROWS_BETWEEN_LOOKS == 0 && clock_now_ns() >= until_ns)
			return false;
	}
	return true;
}

void store_keep_members(struct store *s, const struct cell *c)
{
	struct store_shared *sh = &s->shared;
	struct bytes members = cell_meta(c)->members;

	pthread_mutex_lock(&sh->mutex);
	if (!bytes_equal(buffer_view(&sh->members), members)) {
		buffer_clear(&sh->members);
		CHECK(buffer_append(&sh->members, members));
		sh->members_new = true;
	}
	if (sh->format < cell_meta(c)->format) {
		sh->format = cell_meta(c)->format;
		sh->format_new = true;
	}
	pthread_mutex_unlock(&sh->mutex);
}

/* Ends the gathering. When no row is dirty any more, the rows are those of one slot. */
static void gather_end(struct store *s, struct cell *c, struct slot slot)
{
	struct store_shared *sh = &s->shared;
	struct state_save *save = s->gathering;

	s->gathering = NULL;
	store_keep_members(s, c);
	save->mark = (struct state_mark){slot, cell_meta(c)->revision, cell_digest(c)};
	save->format = format_of_state(c);
	s->saved_bytes = save->rows.size;
	s->unsaved_bytes = 0;
	pthread_mutex_lock(&sh->mutex);
	/* The host starts the writes of a slot before it applies the slot,
	 * so all that matter are queued. */
	save->after_write = sh->submitted;
	sh->save = save;
	if (sh->state_sleeps)
		pthread_cond_signal(&sh->state_wake);
	if (sh->log_sleeps)
		pthread_cond_signal(&sh->log_wake); /* the watermark may have to be written */
	pthread_mutex_unlock(&sh->mutex);
}

static enum store_gathered gather(struct store *s, struct cell *c, struct slot slot,
				  int64_t until_ns)
{
	if (!save_possible(s))
		return GATHER_REFUSED;
	if (s->gathering == NULL)
		s->gathering = gather_begin(s, c);
	/* If the state changes faster than rows are gathered, take the rest in one go. */
	if (until_ns - s->gathering->began_ns >= GATHER_MOST_NS ||
	    s->gathering->rows.size >= GATHER_MOST_BYTES)
		until_ns = TIME_NEVER;
	if (!gather_some(c, s->gathering, until_ns))
		return GATHER_GOES_ON;
	gather_end(s, c, slot);
	return GATHER_DONE;
}

enum store_gathered store_gather_state(struct store *s, struct cell *c, struct slot slot)
{
	return gather(s, c, slot, clock_now_ns() + GATHER_AT_ONCE_NS);
}

bool store_save_state(struct store *s, struct cell *c, struct slot slot)
{
	return gather(s, c, slot, TIME_NEVER) == GATHER_DONE;
}

bool store_wants_save(struct store *s, struct slot applied)
{
	struct store_shared *sh = &s->shared;
	bool due;

	pthread_mutex_lock(&sh->mutex);
	due = s->unsaved_bytes >= sh->budget.save_bytes && applied.n > sh->state_slot.n;
	pthread_mutex_unlock(&sh->mutex);
	return due && save_possible(s);
}

size_t store_saved_bytes(const struct store *s)
{
	return s->saved_bytes;
}

void store_vetted(struct store *s)
{
	pthread_mutex_lock(&s->shared.mutex);
	s->shared.vetted = true;
	pthread_mutex_unlock(&s->shared.mutex);
}

void store_counters(struct store *s, struct store_counters *ret_counters)
{
	pthread_mutex_lock(&s->shared.mutex);
	*ret_counters = s->shared.counters;
	pthread_mutex_unlock(&s->shared.mutex);
}

/* ---- failure, start, close ------------------------------------------------------------------ */

void store_fail(struct store *s, enum error e, char *trouble)
{
	struct store_shared *sh = &s->shared;
	bool first;

	pthread_mutex_lock(&sh->mutex);
	first = !sh->failed;
	sh->failed = true;
	pthread_cond_signal(&sh->log_wake);
	pthread_cond_signal(&sh->state_wake);
	pthread_cond_signal(&sh->scrub_wake);
	pthread_mutex_unlock(&sh->mutex);
	if (e == ERROR_STORAGE_CORRUPT)
		page_check_request(s->directory);
	if (first)
		s->callbacks.failed(s->callbacks.context, e, trouble);
	free(trouble);
}

/* Starts a thread that gets no signals: the main thread handles them. */
static enum error start_thread(pthread_t *ret_thread, void *(*body)(void *), struct store *s,
			       char **ret_trouble)
{
	sigset_t all, before;
	int error;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	error = pthread_create(ret_thread, NULL, body, s);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	if (error == 0)
		return ERROR_OK;
	*ret_trouble = mem_format("cannot start a storage thread: %s", strerror(error));
	return ERROR_RESOURCE_EXHAUSTED;
}

static void stop_thread(struct store *s, pthread_t thread)
{
	struct store_shared *sh = &s->shared;

	pthread_mutex_lock(&sh->mutex);
	sh->closing = true;
	pthread_cond_signal(&sh->log_wake);
	pthread_cond_signal(&sh->state_wake);
	pthread_cond_signal(&sh->scrub_wake);
	pthread_mutex_unlock(&sh->mutex);
	pthread_join(thread, NULL);
}

enum error store_start(struct store *s, const struct store_callbacks *callbacks, char **ret_trouble)
{
	enum error e;

	CHECK(!s->started);
	s->callbacks = *callbacks;
	if (s->memory == PAXOS_MEMORY_LOST)
		return ERROR_OK;
	page_check_clear(s->directory);
	s->scrubs_state = s->state.db != NULL;
	s->log.budget = store_update_budget(s);
	s->unsaved_bytes = log_weight(&s->log.tail); /* at most */
	e = last_run_note_start(s, ret_trouble);
	if (e == ERROR_STORAGE_CORRUPT)
		page_check_request(s->directory);
	if (e != ERROR_OK)
		return e;
	e = db_open(s->directory, STORE_FILE_LOG, false, &s->checkpointer, ret_trouble);
	if (e == ERROR_OK)
		e = start_thread(&s->log_thread, log_thread_main, s, ret_trouble);
	if (e != ERROR_OK)
		return e;
	e = start_thread(&s->state_thread, state_thread_main, s, ret_trouble);
	if (e != ERROR_OK) {
		stop_thread(s, s->log_thread);
		return e;
	}
	e = start_thread(&s->scrub_thread, scrub_thread_main, s, ret_trouble);
	if (e != ERROR_OK) {
		stop_thread(s, s->log_thread);
		stop_thread(s, s->state_thread);
		return e;
	}
	s->started = true;
	return ERROR_OK;
}

static void free_store(struct store *s)
{
	free_writes(s->shared.batch);
	free_writes(s->shared.queue);
	state_save_free(s->shared.save);
	state_save_free(s->gathering);
	free(s->shared.state_damage);
	buffer_release(&s->shared.members);
	pthread_cond_destroy(&s->shared.log_wake);
	pthread_cond_destroy(&s->shared.state_wake);
	pthread_cond_destroy(&s->shared.scrub_wake);
	pthread_mutex_destroy(&s->shared.mutex);
	pthread_mutex_destroy(&s->reader.mutex);
	free(s->memory_trouble);
	free(s->state_trouble);
	free(s->damage.found);
	free(s->damage.moved_to);
	free(s->directory);
	free(s);
}

void store_close(struct store *s)
{
	bool tidy;

	if (s == NULL)
		return;
	if (s->started) {
		stop_thread(s, s->log_thread);
		stop_thread(s, s->state_thread);
		stop_thread(s, s->scrub_thread);
	}
	/* The last connection to close empties the WAL, unless the files must stay as they are. */
	tidy = s->memory != PAXOS_MEMORY_LOST && !s->shared.failed;
	if (tidy && s->started)
		last_run_note_end(s);
	sqlite3_finalize(s->reader.range);
	db_close(s->reader.db, false);
	db_close(s->checkpointer, false);
	log_finalize(&s->log);
	db_close(s->log.db, tidy);
	state_finalize(&s->state);
	db_close(s->state.db, tidy && s->state_trouble == NULL);
	promise_close(&s->promise);
	for (int i = 0; i < 2; i++)
		if (s->scrub_files[i].fd >= 0)
			close(s->scrub_files[i].fd);
	close(s->lock_fd);
	free_store(s);
}

const char *const store_sqlite_version = sqlite3_version;
