/*
 * Listings include ACL names, so only directories and open nodes need requests of their own. A pool
 * of threads overlaps their round trips in one session. A directory is protected before it is
 * listed, so a concurrently created node either appears in the listing or inherits the new ACLs.
 */
#include "acl_walk.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "api/acl_listing.h"
#include "base/check.h"
#include "base/clock.h"
#include "cli.h"

#define THREADS_MAX 128
#define SET_ATTEMPTS 5
#define PROGRESS_NS (5 * NS_PER_S)

struct job {
	struct job *next;
	char *path, *inherited[3]; /* owned */
	bool is_directory, is_open;
};

struct walk {
	struct chubby *cell;
	struct acl_walk_options options;
	int64_t started_ns;
	pthread_mutex_t mutex; /* guards the members below */
	pthread_cond_t changed;
	struct job *first, *last; /* owned; at most one job for each node of the cell */
	size_t unfinished, thread_count;
	pthread_t threads[THREADS_MAX];
	int64_t progress_ns;
	bool is_stopped;
	struct acl_walk_result result;
};

struct visit {
	struct walk *walk;
	struct job *job;
	struct chubby_acl acl; /* of the node, completed with the inherited names */
};

bool is_cell_root(const char *path)
{
	return same_node(bytes_of_text(path), bytes_of_text("/ls/local"));
}

/* Fills in the missing names, and returns whether that changed any. */
static bool inherit(struct chubby_acl *acl, char *const inherited[3])
{
	char *const names[] = {acl->read, acl->write, acl->change};
	bool is_changed = false;

	for (int i = 0; i < 3; i++) {
		if (names[i][0] != '\0' || inherited[i][0] == '\0')
			continue;
		memcpy(names[i], inherited[i], strlen(inherited[i]) + 1);
		is_changed = true;
	}
	return is_changed;
}

static struct job *job_new(char *path, const struct chubby_acl *parent, bool is_directory)
{
	struct job *j = mem_zalloc(sizeof(*j));

	j->path = path;
	j->inherited[0] = mem_strdup(parent->read);
	j->inherited[1] = mem_strdup(parent->write);
	j->inherited[2] = mem_strdup(parent->change);
	j->is_directory = is_directory;
	return j;
}

/* ---- with the mutex held -------------------------------------------------------------------- */

static void job_finish(struct job *j, struct acl_walk_result *r)
{
	r->open += j->is_open;
	for (int i = 0; j->is_open && j->path != NULL && i < ACL_WALK_EXAMPLES; i++) {
		char *displaced = r->examples[i];

		if (displaced == NULL || strcmp(j->path, displaced) < 0) {
			r->examples[i] = j->path;
			j->path = displaced;
		}
	}
	for (int i = 0; i < 3; i++)
		free(j->inherited[i]);
	free(j->path);
	free(j);
}

static void *walk_work(void *context);

static void walk_enqueue(struct walk *w, struct job *j)
{
	*(w->first == NULL ? &w->first : &w->last->next) = j;
	w->last = j;
	w->unfinished++;
	/* The calling thread works too, so the walk completes even if no thread can start. */
	if (w->unfinished > w->thread_count + 1 && w->thread_count < THREADS_MAX &&
	    pthread_create(&w->threads[w->thread_count], NULL, walk_work, w) == 0)
		w->thread_count++;
	pthread_cond_signal(&w->changed);
}

/* ---- without the mutex ---------------------------------------------------------------------- */

static bool walk_continues(struct walk *w)
{
	const int64_t elapsed_ns = clock_now_ns() - w->started_ns;
	const struct acl_walk_options *o = &w->options;
	bool continues;

	pthread_mutex_lock(&w->mutex);
	continues = !w->is_stopped && (o->max_ns < 0 || elapsed_ns < o->max_ns) &&
		    (o->max_nodes < 0 || w->result.listed < (uint64_t)o->max_nodes);
	w->result.is_incomplete |= !continues;
	if (o->shows_progress && elapsed_ns - w->progress_ns >= PROGRESS_NS) {
		w->progress_ns = elapsed_ns;
		say("%" PRIu64 " nodes listed and %" PRIu64 " protected so far", w->result.listed,
		    w->result.changed);
	}
	pthread_mutex_unlock(&w->mutex);
	return continues;
}

static void visit_failed(const struct visit *v, const struct chubby_error *e, bool hides_nodes)
{
	struct walk *w = v->walk;
	/* Any other error would recur for every node, possibly after a timeout each. */
	const bool stops = e->code != CHUBBY_PERMISSION_DENIED && e->code != CHUBBY_STORAGE_FULL &&
			   e->code != CHUBBY_GENERATION_MISMATCH &&
			   e->code != CHUBBY_INVALID_ARGUMENT;

	if (e->code == CHUBBY_NOT_FOUND || e->code == CHUBBY_HANDLE_STALE ||
	    e->code == CHUBBY_NOT_DIRECTORY) {
		v->job->is_open = false; /* the node was deleted */
		return;
	}
	pthread_mutex_lock(&w->mutex);
	if (w->result.error.code == CHUBBY_OK || (stops && !w->is_stopped))
		w->result.error = *e;
	w->is_stopped |= stops;
	w->result.is_incomplete |= hides_nodes;
	pthread_mutex_unlock(&w->mutex);
}

static void visit_child(void *context, const struct wire_dir_entry *child,
			const struct chubby_acl *acl)
{
	const struct visit *v = context;
	struct walk *w = v->walk;
	struct chubby_acl completed = *acl;
	struct job *j;

	if (bytes_equal(child->name, bytes_of_text("acl")) && is_cell_root(v->job->path))
		return;
	j = job_new(mem_format("%s/%.*s", v->job->path, (int)child->name.size,
			       (const char *)child->name.data),
		    &v->acl, child->stat.kind == WIRE_NODE_DIRECTORY && !child->stat.znode);
	j->is_open = inherit(&completed, j->inherited);
	pthread_mutex_lock(&w->mutex);
	w->result.listed++;
	w->result.different += strcmp(completed.read, v->acl.read) != 0 ||
			       strcmp(completed.write, v->acl.write) != 0 ||
			       strcmp(completed.change, v->acl.change) != 0;
	if ((j->is_open && w->options.protects) || (j->is_directory && child->stat.child_count > 0))
		walk_enqueue(w, j);
	else
		job_finish(j, &w->result);
	pthread_mutex_unlock(&w->mutex);
}

/* Returns whether it changed the node. The generation check preserves a concurrent change. */
static bool visit_protect(struct visit *v)
{
	struct chubby_handle *h = NULL;
	struct chubby_error e;
	uint64_t generation;
	bool is_set = false;
	enum chubby_code code = chubby_open(v->walk->cell, v->job->path,
					    CHUBBY_READ | CHUBBY_CHANGE_ACL, NULL, 0, &h, NULL, &e);

	for (int i = 0; h != NULL && i < SET_ATTEMPTS; i++) {
		code = chubby_get_acl(h, &v->acl, &generation, &e);
		if (code == CHUBBY_OK && inherit(&v->acl, v->job->inherited)) {
			code = chubby_set_acl(h, &v->acl, generation, NULL, &e);
			is_set = code == CHUBBY_OK;
		}
		if (code != CHUBBY_GENERATION_MISMATCH)
			break;
	}
	chubby_close_start(h);
	if (code == CHUBBY_OK)
		v->job->is_open = false;
	else
		visit_failed(v, &e, false);
	return is_set;
}

static void visit_list(struct visit *v)
{
	struct chubby_handle *h = NULL;
	struct dir_cursor at = {0};
	struct chubby_error e;
	enum chubby_code code = chubby_open(v->walk->cell, v->job->path, CHUBBY_READ, NULL, 0, &h,
					    NULL, &e);

	if (code == CHUBBY_OK)
		code = chubby_get_acl(h, &v->acl, NULL, &e);
	(void)inherit(&v->acl, v->job->inherited);
	while (code == CHUBBY_OK && !at.is_over && walk_continues(v->walk))
		code = operator_list_acls(h, &at, visit_child, v, &e);
	chubby_close_start(h);
	if (code != CHUBBY_OK)
		visit_failed(v, &e, true);
}

static void *walk_work(void *context)
{
	struct walk *w = context;

	pthread_mutex_lock(&w->mutex);
	while (w->unfinished > 0) {
		struct job *j = w->first;
		struct visit v = {.walk = w, .job = j};
		bool is_set;

		if (j == NULL) {
			pthread_cond_wait(&w->changed, &w->mutex);
			continue;
		}
		w->first = j->next;
		pthread_mutex_unlock(&w->mutex);
		is_set = j->is_open && w->options.protects && walk_continues(w) &&
			 visit_protect(&v);
		if (j->is_directory && walk_continues(w))
			visit_list(&v);
		pthread_mutex_lock(&w->mutex);
		w->result.changed += is_set;
		job_finish(j, &w->result);
		w->unfinished--;
	}
	pthread_cond_broadcast(&w->changed);
	pthread_mutex_unlock(&w->mutex);
	return NULL;
}

struct acl_walk_result acl_walk(struct chubby *cell, const char *path,
				struct acl_walk_options options)
{
	struct walk w = {.cell = cell,
			 .options = options,
			 .started_ns = clock_now_ns(),
			 .mutex = PTHREAD_MUTEX_INITIALIZER,
			 .changed = PTHREAD_COND_INITIALIZER};

	walk_enqueue(&w, job_new(mem_strdup(path), &(struct chubby_acl){0}, true));
	walk_work(&w);
	for (size_t i = 0; i < w.thread_count; i++)
		pthread_join(w.threads[i], NULL);
	pthread_cond_destroy(&w.changed);
	pthread_mutex_destroy(&w.mutex);
	return w.result;
}

void acl_walk_result_release(struct acl_walk_result *r)
{
	for (int i = 0; i < ACL_WALK_EXAMPLES; i++)
		free(r->examples[i]);
}
