#include "replica/backup/backups_internal.h"

static void drop(struct backup_made *m)
{
	store_backup_free(m->backup);
	*m = (struct backup_made){0};
}

static void drop_unused(struct backups *b)
{
	int64_t now_ns = clock_now_ns();

	for (uint32_t i = 0; i < BACKUPS_MADE_MAX; i++) {
		if (b->made[i].backup != NULL && now_ns - b->made[i].used_ns > BACKUPS_UNUSED_NS)
			drop(&b->made[i]);
	}
}

/* Returns a free entry, or that of a backup that was read to its end;
 * NULL if all are being read. */
static struct backup_made *free_entry(struct backups *b)
{
	struct backup_made *found = NULL;

	drop_unused(b); /* also if the thread never rests */
	for (uint32_t i = 0; i < BACKUPS_MADE_MAX; i++) {
		if (b->made[i].backup == NULL)
			return &b->made[i];
		if (b->made[i].read)
			found = &b->made[i];
	}
	return found;
}

/* A backup that was read to its end is kept only in case its last piece is requested again, so it
 * gives way when the disk is short of space. */
static void copy_state(struct backups *b, const struct backup_job *job, struct posted_event *p,
		       struct store_backup **ret_backup)
{
	p->error = store_backup_make(b->replica->store, job->taken_unix_ms, ret_backup, &p->text);
	for (uint32_t i = 0; i < BACKUPS_MADE_MAX && p->error == ERROR_STORAGE_FULL; i++) {
		if (!b->made[i].read)
			continue;
		drop(&b->made[i]);
		free(p->text);
		p->text = NULL;
		p->error = store_backup_make(b->replica->store, job->taken_unix_ms, ret_backup,
					     &p->text);
	}
}

static struct backup_made *make(struct backups *b, const struct backup_job *job,
				struct posted_event *p)
{
	struct backup_made *m = free_entry(b);

	if (m == NULL) {
		p->text = mem_format("%d backups of this replica are being fetched already",
				     BACKUPS_MADE_MAX);
		p->error = ERROR_RESOURCE_EXHAUSTED;
		return NULL;
	}
	drop(m);
	copy_state(b, job, p, &m->backup);
	if (p->error != ERROR_OK)
		return NULL;
	while (m->id == 0)
		clock_random_bytes(&m->id, sizeof(m->id));
	return m;
}

static struct backup_made *find(struct backups *b, uint64_t id, struct posted_event *p)
{
	for (uint32_t i = 0; i < BACKUPS_MADE_MAX; i++) {
		if (b->made[i].backup != NULL && b->made[i].id == id)
			return &b->made[i];
	}
	p->error = ERROR_NOT_FOUND;
	p->text = mem_strdup("this replica does not have that backup any more: begin a new one");
	return NULL;
}

static void serve(struct backups *b, const struct backup_job *job, struct posted_event *p)
{
	struct backup_made *m = job->id == 0 ? make(b, job, p) : find(b, job->id, p);

	if (m == NULL)
		return;
	p->error = store_backup_read(m->backup, job->offset, WIRE_BACKUP_PIECE_BYTES, &p->data);
	p->piece.id = m->id;
	p->piece.total_bytes = store_backup_bytes(m->backup);
	p->piece.revision = store_backup_about(m->backup)->revision;
	m->read = job->offset + p->data.size == p->piece.total_bytes;
	m->used_ns = clock_now_ns();
}

static void do_job(struct backups *b, const struct backup_job *job)
{
	struct posted_event p = {.kind = POST_BACKUP_READ, .piece = {.call = job->call}};

	buffer_init(&p.data, WIRE_BACKUP_PIECE_BYTES);
	if (job->call.n == 0)
		copy_state(b, job, &p, &p.piece.backup);
	else
		serve(b, job, &p);
	replica_post(b->replica, p);
}

/* Waits for a job, with the mutex held. False: the thread is to stop. */
static bool wait_for_job(struct backups *b, struct backup_job *ret_job)
{
	struct timespec until;

	while (!b->stop && b->job_count == 0) {
		clock_gettime(CLOCK_MONOTONIC, &until);
		until.tv_sec += BACKUPS_UNUSED_NS / NS_PER_S / 6;
		if (pthread_cond_timedwait(&b->condition, &b->mutex, &until) == 0)
			continue;
		/* The disk takes its time to delete a large file, and the loop needs the mutex. */
		pthread_mutex_unlock(&b->mutex);
		drop_unused(b);
		pthread_mutex_lock(&b->mutex);
	}
	if (b->stop)
		return false;
	*ret_job = b->jobs[0];
	b->job_count--;
	memmove(b->jobs, b->jobs + 1, b->job_count * sizeof(b->jobs[0]));
	return true;
}

void *backup_thread_main(void *backups)
{
	struct backups *b = backups;
	struct backup_job job;

	pthread_setname_np(pthread_self(), "backup");
	pthread_mutex_lock(&b->mutex);
	while (wait_for_job(b, &job)) {
		pthread_mutex_unlock(&b->mutex);
		do_job(b, &job);
		pthread_mutex_lock(&b->mutex);
	}
	pthread_mutex_unlock(&b->mutex);
	for (uint32_t i = 0; i < BACKUPS_MADE_MAX; i++)
		drop(&b->made[i]);
	return NULL;
}
