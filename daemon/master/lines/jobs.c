/*
 * Finds the job of a queue that has been due for longest.
 *
 * A scan passes over the batches once, and only as far as the first free job that keeps its place:
 * every job behind that one was created later. The index has the free jobs that the scan has
 * passed, and the cell's effects keep it current. No effect reports that a free lock was taken, so
 * a job is checked once more before it is offered.
 */
#include "master/lines/line.h"

#include <inttypes.h>
#include <stdio.h>

#define JOB_FORMAT BATCH_PREFIX "%020" PRIu64 "/" JOB_PREFIX "%020" PRIu64
#define RECORDS_MAX 4     /* a job has two */
#define BATCHES_READ 2048 /* a queue has at most 1,024 */
#define FREED_AT_ONCE 4096
#define JOB_STEPS 4

enum job_heap {
	HEAP_IN_PLACE, /* ordered by number */
	HEAP_DEFERRED, /* ordered by due time */
	HEAP_ORPHANED, /* the job is gone, but has left records */
	HEAPS,
};

struct indexed_job {
	struct job_id id; /* key */
	struct job_schedule schedule;
	struct timer place; /* its kind is the heap */
	UT_hash_handle hh;
};

struct job_index {
	struct indexed_job *jobs; /* owned */
	struct timers heaps[HEAPS];
	/* The scan has passed this name in this batch. */
	char batch[CELL_NAME_MAX_BYTES + 1], name[CELL_NAME_MAX_BYTES + 1];
	bool may_have_empty_batch;
	struct job_index *next;
};

/* A job as the cell has it. */
struct stored_job {
	const struct node *node; /* NULL: it is gone */
	const struct node *records[RECORDS_MAX];
	uint32_t record_count;
	struct tries tries;
	struct job_schedule schedule;
};

static struct stored_job job_read(const struct cell *cell, const struct line *l, struct job_id id)
{
	char text[LINE_PATH_BYTES], name[JOB_NAME_BYTES + 1];
	const struct bytes path = path_below(text, l->path, JOB_FORMAT, id.batch, id.number);
	const struct node *batch = cell_node_at(cell, path_directory(path)), *n;
	struct retries retries = {.pause_ms = RETRIES_PAUSE_DEFAULT};
	struct stored_job job = {.node = cell_node_at(cell, path)};
	struct bytes after = BYTES_NONE;

	snprintf(name, sizeof(name), JOB_PREFIX "%020" PRIu64, id.number);
	for (int i = 0;
	     i < RECORDS_MAX && (n = child_with_prefix(cell, batch, name, after)) != NULL; i++) {
		after = node_name(n);
		if (!tries_note_record(&job.tries, after, n->contents.size, n->modified_unix_ms))
			continue;
		job.records[job.record_count++] = n;
		if (job.tries.has_file) /* it sorts last */
			tries_note_contents(&job.tries, n->contents);
	}
	if (job.node == NULL || job.node->kind != NODE_FILE) {
		job.node = NULL;
		return job;
	}
	/* The worker reports an invalid policy when it needs it. */
	n = cell_node_at(cell, path_below(text, l->path, RETRIES_NAME));
	if (n != NULL)
		(void)retries_parse(n->contents, &retries);
	job.schedule = job_schedule(id.number, job.node->instance, job.node->created_unix_ms,
				    &job.tries, &retries);
	return job;
}

bool job_is_free(const struct cell *cell, const struct line *l, struct job_id id,
		 int64_t now_unix_ms)
{
	const struct stored_job job = job_read(cell, l, id);

	return job.node != NULL && !node_is_locked(job.node) &&
	       job_backoff_left_ms(&job.schedule, now_unix_ms) == 0;
}

/* ---- the index ------------------------------------------------------------------------------ */

struct job_index *job_index_new(void)
{
	struct job_index *x = mem_zalloc(sizeof(*x));

	x->may_have_empty_batch = true;
	return x;
}

void job_index_retire(struct lines *all, struct job_index *x)
{
	if (x != NULL)
		LL_PREPEND(all->retired, x);
}

void job_indexes_free_some(struct lines *all)
{
	for (uint32_t i = 0; i < FREED_AT_ONCE && all->retired != NULL; i++) {
		struct job_index *x = all->retired;
		struct indexed_job *job = x->jobs;

		if (job != NULL) {
			HASH_DEL(x->jobs, job);
			free(job);
			continue;
		}
		all->retired = x->next;
		for (int heap = 0; heap < HEAPS; heap++)
			free(x->heaps[heap].heap);
		free(x);
	}
}

void job_index_restart(struct lines *all, struct line *l)
{
	job_index_retire(all, l->jobs);
	l->jobs = job_index_new();
}

void job_index_note_batches(struct job_index *x)
{
	x->may_have_empty_batch = true;
}

static void index_remove(struct job_index *x, struct indexed_job *job)
{
	timers_cancel(&x->heaps[job->place.kind], &job->place);
	HASH_DEL(x->jobs, job);
	free(job);
}

static struct indexed_job *index_first(const struct job_index *x, enum job_heap heap)
{
	return x->heaps[heap].count > 0 ? x->heaps[heap].heap[1]->owner : NULL;
}

static bool is_scanned(const struct job_index *x, struct job_id id)
{
	char name[sizeof(BATCH_PREFIX) + JOB_DIGITS];
	int order;

	snprintf(name, sizeof(name), BATCH_PREFIX "%020" PRIu64, id.batch);
	order = strcmp(name, x->batch);
	snprintf(name, sizeof(name), JOB_PREFIX "%020" PRIu64, id.number);
	return order < 0 || (order == 0 && strcmp(name, x->name) <= 0);
}

void job_index_update(const struct cell *cell, struct line *l, struct job_id id)
{
	struct job_index *x = l->jobs;
	struct indexed_job *job;
	struct stored_job stored;

	if (!is_scanned(x, id))
		return;
	HASH_FIND(hh, x->jobs, &id, sizeof(id), job);
	if (job != NULL)
		index_remove(x, job);
	stored = job_read(cell, l, id);
	if (stored.node == NULL ? stored.record_count == 0
				: node_is_locked(stored.node) || offer_find(l, id) != NULL)
		return;
	job = mem_zalloc(sizeof(*job));
	job->id = id;
	job->schedule = stored.schedule;
	job->place.owner = job;
	job->place.kind = stored.node == NULL         ? HEAP_ORPHANED
			  : job->schedule.is_deferred ? HEAP_DEFERRED
						      : HEAP_IN_PLACE;
	HASH_ADD(hh, x->jobs, id, sizeof(job->id), job);
	timers_set(&x->heaps[job->place.kind], &job->place,
		   job->schedule.is_deferred ? job->schedule.due_ms : (int64_t)id.number);
}

/* ---- searching ------------------------------------------------------------------------------ */

static void name_copy(char to[CELL_NAME_MAX_BYTES + 1], const struct node *n)
{
	const struct bytes name = node_name(n);

	snprintf(to, CELL_NAME_MAX_BYTES + 1, "%.*s", (int)name.size, (const char *)name.data);
}

/* Moves the scan by one name. Returns false at the end of the queue. */
static bool scan_step(const struct cell *cell, struct line *l)
{
	struct job_index *x = l->jobs;
	struct job_id id = {.batch = batch_of_name(bytes_of_text(x->batch))};
	char text[LINE_PATH_BYTES];
	const struct node *n = NULL;

	if (id.batch != 0)
		n = child_with_prefix(cell,
				      cell_node_at(cell, path_below(text, l->path, "%s", x->batch)),
				      JOB_PREFIX, bytes_of_text(x->name));
	if (n != NULL) {
		const uint64_t previous = job_of_record(bytes_of_text(x->name));

		name_copy(x->name, n);
		id.number = job_of_record(node_name(n));
		if (id.number != 0 && id.number != previous)
			job_index_update(cell, l, id);
		return true;
	}
	n = child_with_prefix(cell, cell_node_at(cell, l->path), BATCH_PREFIX,
			      bytes_of_text(x->batch));
	if (n == NULL)
		return false;
	name_copy(x->batch, n);
	x->name[0] = '\0';
	return true;
}

static struct indexed_job *due_first(const struct job_index *x, struct line_search *s)
{
	struct indexed_job *in_place = index_first(x, HEAP_IN_PLACE);
	struct indexed_job *deferred = index_first(x, HEAP_DEFERRED);

	s->again_in_ms = deferred != NULL ? job_backoff_left_ms(&deferred->schedule, s->now_unix_ms)
					  : 0;
	if (deferred == NULL || s->again_in_ms > 0)
		return in_place;
	if (in_place == NULL || deferred->schedule.due_ms < in_place->schedule.due_ms)
		return deferred;
	return deferred->schedule.due_ms == in_place->schedule.due_ms &&
			       deferred->id.number < in_place->id.number
		       ? deferred
		       : in_place;
}

bool jobs_find(const struct cell *cell, struct line *l, struct line_search *s,
	       struct job_id *ret_node)
{
	struct job_index *x = l->jobs;
	char text[LINE_PATH_BYTES];

	for (; s->steps_left > 0; s->steps_left -= JOB_STEPS) {
		struct indexed_job *job;

		if (index_first(x, HEAP_IN_PLACE) == NULL && scan_step(cell, l))
			continue;
		job = due_first(x, s);
		if (job == NULL)
			return false;
		*ret_node = job->id;
		index_remove(x, job);
		if (!node_is_locked(
			    cell_node_at(cell, path_below(text, l->path, JOB_FORMAT,
							  ret_node->batch, ret_node->number))))
			return true;
	}
	s->is_unfinished = true;
	return false;
}

/* ---- replies -------------------------------------------------------------------------------- */

static void litter_add(struct master *m, const struct line *l, const struct node *n,
		       struct bytes *litter, uint32_t *count)
{
	const size_t skipped = l->path.size + 1;

	litter[(*count)++] = output_copy(m, (struct bytes){n->path.data + skipped,
							   n->path.size - skipped});
}

/* The last batch stays, to keep the batch numbers growing. */
static void empty_batches_add(struct master *m, const struct line *l, struct bytes *litter,
			      uint32_t *count)
{
	const struct node *queue = cell_node_at(m->cell, l->path), *n, *previous = NULL;
	struct bytes after = BYTES_NONE;

	for (int i = 0; i < BATCHES_READ && *count < WIRE_LITTER_MAX &&
			(n = child_with_prefix(m->cell, queue, BATCH_PREFIX, after)) != NULL;
	     i++) {
		after = node_name(n);
		if (n->kind != NODE_DIRECTORY || batch_of_name(after) == 0)
			continue;
		if (previous != NULL && previous->child_count == 0)
			litter_add(m, l, previous, litter, count);
		previous = n;
	}
}

void jobs_describe(struct master *m, struct line *l, struct wire_offer *offer)
{
	struct bytes *litter = output_alloc(m, WIRE_LITTER_MAX * sizeof(*litter));
	struct job_index *x = l->jobs;
	struct indexed_job *orphan;
	struct stored_job job;

	if (offer->number != 0) {
		job = job_read(m->cell, l, (struct job_id){offer->batch, offer->number});
		offer->has_tries = job.tries.has_file;
		offer->failed_try = job.tries.has_failed ? job.tries.count : 0;
	}
	offer->litter = litter;
	while (offer->litter_count + RECORDS_MAX <= WIRE_LITTER_MAX &&
	       (orphan = index_first(x, HEAP_ORPHANED)) != NULL) {
		job = job_read(m->cell, l, orphan->id);
		index_remove(x, orphan);
		for (uint32_t i = 0; i < job.record_count; i++)
			litter_add(m, l, job.records[i], litter, &offer->litter_count);
	}
	if (x->may_have_empty_batch)
		empty_batches_add(m, l, litter, &offer->litter_count);
	x->may_have_empty_batch = false;
}
