#include "replica/backup/backups_internal.h"

#include "base/clock.h"

/* Time in which a replica must catch up. If it cannot, another one should make the backup. */
#define BEHIND_NS (5 * NS_PER_S)
/* A scheduled backup waits longer, because one is often due when a replica returns. */
#define SCHEDULED_BEHIND_NS (30 * NS_PER_S)
/* Pause after a scheduled backup that failed; shorter if they are made more often. */
#define AGAIN_S 600
/* Time after which the log says that the directory is slow, or hangs. */
#define SLOW_NS (600 * NS_PER_S)

/* ---- answers -------------------------------------------------------------------------------- */

/* Sets when the next backup is due. The last one was made, or tried, `age_s` ago. */
static void set_due(struct backups *b, int64_t age_s, bool failed)
{
	int64_t every_s = b->replica->config->backup_every_s;

	if (failed && every_s > AGAIN_S)
		every_s = AGAIN_S;
	if (age_s < 0 || age_s > every_s)
		age_s = every_s;
	b->due_ns = clock_now_ns() + (every_s - age_s) * NS_PER_S;
}

static void refuse(struct replica *r, struct net_call call, enum error e, const char *why)
{
	struct reply reply = {
		.kind = MESSAGE_BACKUP,
		.error = e,
		.message = why != NULL ? bytes_of_text(why) : BYTES_NONE,
	};

	if (call.n != 0) {
		net_reply(r->net, call, &reply);
		return;
	}
	r->backups->figures.failures++;
	r->backups->figures.failures_now++;
	log_error("no backup was made: %s", why != NULL ? why : error_text(e));
	set_due(r->backups, 0, true);
}

/* Returns whether a backup is on its way to the directory, as far as is known. Two at once would
 * overwrite each other's unfinished file. */
static bool is_on_its_way(const struct backups *b)
{
	const struct backup_copy *e = b->copy;

	return e != NULL && e->backup != NULL && !e->is_slow && b->directory.path != NULL &&
	       strcmp(e->path, b->directory.path) == 0;
}

void backups_answer(struct replica *r, struct backup_piece piece, enum error error,
		    const char *trouble, struct bytes data)
{
	struct reply reply = {.kind = MESSAGE_BACKUP, .revision = piece.revision.n};

	if (error != ERROR_OK) {
		refuse(r, piece.call, error, trouble);
	} else if (piece.call.n == 0 &&
		   (r->backups->directory.path == NULL || is_on_its_way(r->backups))) {
		store_backup_free(piece.backup); /* nobody needs it any more */
	} else if (piece.call.n == 0) {
		backup_copy_unref(r->backups->copy);
		r->backups->copy = backup_copy_begin(&r->backups->directory, piece.backup);
	} else {
		reply.backup.id = piece.id;
		reply.backup.total_bytes = piece.total_bytes;
		reply.backup.data = data;
		reply.backup.data_checksum = bytes_hash(data);
		net_reply(r->net, piece.call, &reply);
	}
}

/* ---- the directory -------------------------------------------------------------------------- */

static void copy_done(struct backups *b, const struct backup_copy *e)
{
	b->figures.good_unix_ms = store_backup_about(e->backup)->taken_unix_ms;
	b->figures.good_bytes = store_backup_bytes(e->backup);
	b->figures.failures_now = 0;
	log_info("backup of revision %llu (%llu bytes) in %s",
		 (unsigned long long)store_backup_about(e->backup)->revision.n,
		 (unsigned long long)b->figures.good_bytes, e->text);
	set_due(b, 0, false);
}

/* Takes over what was found at the start:
 * a restart neither makes one more backup nor delays the next. */
static void look_done(struct backups *b, const struct backup_copy *e)
{
	b->figures.good_unix_ms = e->newest_unix_ms;
	b->figures.good_bytes = e->newest_bytes;
	set_due(b, (clock_wall_unix_ms() - e->newest_unix_ms) / 1000, false);
}

static void look_for_copy(struct replica *r)
{
	struct backups *b = r->backups;
	struct backup_copy *e = b->copy;
	bool slow;

	if (!atomic_load(&e->done)) {
		slow = clock_now_ns() > e->began_ns + SLOW_NS;
		if (slow && !e->is_slow)
			log_warning("the backup directory %s is slow, or does not answer",
				    b->directory.path);
		e->is_slow = slow;
		return;
	}
	if (e->error != ERROR_OK)
		refuse(r, (struct net_call){0}, e->error, e->text);
	else if (e->backup != NULL)
		copy_done(b, e);
	else
		look_done(b, e);
	backup_copy_unref(e);
	b->copy = NULL;
}

/* ---- questions ------------------------------------------------------------------------------ */

static void give(struct replica *r, const struct backup_job *job)
{
	struct backups *b = r->backups;
	bool given;

	pthread_mutex_lock(&b->mutex);
	given = b->job_count < BACKUPS_JOBS_MAX;
	if (given)
		b->jobs[b->job_count++] = *job;
	pthread_cond_signal(&b->condition);
	pthread_mutex_unlock(&b->mutex);
	if (!given)
		refuse(r, job->call, ERROR_RESOURCE_EXHAUSTED,
		       "this replica has too many calls for backups");
}

static void begin(struct replica *r, struct net_call call, uint64_t revision)
{
	const int64_t taken_unix_ms = clock_wall_unix_ms();
	const int64_t now_ns = clock_now_ns();
	struct backups *b = r->backups;

	if (b->waiting_count == BACKUPS_WAITING_MAX) {
		refuse(r, call, ERROR_RESOURCE_EXHAUSTED,
		       "this replica has too many calls for backups");
		return;
	}
	b->waiting[b->waiting_count++] = (struct backup_waiting){
		.call = call,
		.revision = revision,
		.taken_unix_ms = taken_unix_ms,
		.began_ns = now_ns,
		.until_ns = now_ns + (call.n == 0 ? SCHEDULED_BEHIND_NS : BEHIND_NS),
	};
}

void backups_request(struct replica *r, struct net_call call, const struct request *request)
{
	if (request->cell.size > 0 &&
	    !bytes_equal(request->cell, bytes_of_text(r->identity->cell_name)))
		refuse(r, call, ERROR_WRONG_CELL, NULL);
	else if (request->backup.revision > REVISION_MAX)
		refuse(r, call, ERROR_INVALID_ARGUMENT, "no cell has such a large revision");
	else if (request->backup.id != 0)
		give(r, &(struct backup_job){.call = call,
					     .id = request->backup.id,
					     .offset = request->backup.offset});
	else
		begin(r, call, request->backup.revision);
}

/* ---- the loop ------------------------------------------------------------------------------- */

/* Returns whether this replica has applied what the backup must hold. A client names the revision.
 * A scheduled backup must hold every write that was acknowledged before its time. */
static bool is_applied(const struct replica *r, struct backup_waiting *w)
{
	if (w->call.n != 0)
		return cell_meta(engine_cell(r->engine))->revision.n >= w->revision;
	if (!w->has_horizon)
		w->has_horizon = engine_horizon(r->engine, w->began_ns, clock_now_ns(),
						&w->horizon);
	return w->has_horizon && engine_applied(r->engine).n >= w->horizon.n;
}

static const char *why_late(const struct backup_waiting *w)
{
	if (w->slot.n != 0)
		return "the disk of this replica is too slow";
	if (w->call.n == 0 && !w->has_horizon)
		return "there is no master, so this replica may be behind";
	return "this replica is behind the others";
}

/* Returns whether the call is dealt with; *ret_save: the state must be saved for it. */
static bool look(struct replica *r, struct backup_waiting *w, struct slot on_disk, bool *ret_save)
{
	if (!engine_memory_is_good(r->engine)) {
		refuse(r, w->call, ERROR_UNAVAILABLE, engine_trouble(r->engine));
		return true;
	}
	if (w->slot.n == 0 && is_applied(r, w))
		w->slot = engine_applied(r->engine);
	if (w->slot.n != 0 && on_disk.n >= w->slot.n) {
		give(r, &(struct backup_job){.call = w->call, .taken_unix_ms = w->taken_unix_ms});
		return true;
	}
	if (clock_now_ns() >= w->until_ns) {
		refuse(r, w->call, ERROR_UNAVAILABLE, why_late(w));
		return true;
	}
	*ret_save |= w->slot.n != 0;
	return false;
}

void backups_turn(struct replica *r)
{
	struct backups *b = r->backups;
	struct store_counters disk;
	uint32_t count = b->waiting_count;
	bool save = false;

	if (b->copy != NULL)
		look_for_copy(r);
	if (b->due_ns != TIME_NEVER && clock_now_ns() >= b->due_ns) {
		b->due_ns = TIME_NEVER;
		begin(r, (struct net_call){0}, 0);
		count = b->waiting_count;
	}
	if (count == 0)
		return;
	store_counters(r->store, &disk);
	b->waiting_count = 0;
	for (uint32_t i = 0; i < count; i++) {
		struct backup_waiting w = b->waiting[i];

		if (!look(r, &w, disk.state_slot, &save))
			b->waiting[b->waiting_count++] = w;
	}
	if (save)
		replica_save(r);
}

/* ---- life ----------------------------------------------------------------------------------- */

struct backup_figures backups_figures(const struct backups *b)
{
	return b->figures;
}

/* Takes over new settings. A copy for another directory is still completed,
 * but no longer counts. */
void backups_reconfigure(struct replica *r)
{
	struct backups *b = r->backups;

	b->directory.path = r->config->backup_directory;
	b->directory.keep = (uint32_t)r->config->backup_keep;
	b->figures.failures_now = 0;
	if (is_on_its_way(b))
		return;
	backup_copy_unref(b->copy);
	b->copy = NULL;
	b->due_ns = TIME_NEVER;
	if (b->directory.path != NULL)
		b->copy = backup_copy_begin(&b->directory, NULL);
}

struct backups *backups_start(struct replica *r)
{
	struct backups *b = mem_zalloc(sizeof(*b));

	b->replica = r;
	b->directory = (struct backup_directory){
		.path = r->config->backup_directory,
		.cell = r->identity->cell_name,
		.replica = r->identity->self,
		.cell_id_high = r->identity->cell_id_high,
		.cell_id_low = r->identity->cell_id_low,
		.keep = (uint32_t)r->config->backup_keep,
	};
	b->due_ns = TIME_NEVER;
	if (b->directory.path != NULL)
		b->copy = backup_copy_begin(&b->directory, NULL);
	CHECK(pthread_mutex_init(&b->mutex, NULL) == 0);
	clock_condition_init(&b->condition);
	CHECK(pthread_create(&b->thread, NULL, backup_thread_main, b) == 0);
	return b;
}

void backups_stop(struct backups *b)
{
	if (b == NULL)
		return;
	pthread_mutex_lock(&b->mutex);
	b->stop = true;
	pthread_cond_signal(&b->condition);
	pthread_mutex_unlock(&b->mutex);
	pthread_join(b->thread, NULL);
	backup_copy_unref(b->copy);
	pthread_cond_destroy(&b->condition);
	pthread_mutex_destroy(&b->mutex);
	free(b);
}
