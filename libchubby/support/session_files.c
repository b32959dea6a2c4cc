/*
 * Creates and removes the session files of the process in FIFO order, on one thread that exists
 * only while there is work. A hung disk therefore blocks one thread, and no lease renewal (F3).
 */
#include "support/session_file.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>
#include <utlist.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/os/thread.h"

/* With this many unfinished tasks, new sessions do not get a file. */
#define TASKS_MAX 65536

struct task {
	struct queued_file *file;
	struct task *prev, *next;
};

/* The removal task frees this. */
struct queued_file {
	struct session_files *owner; /* guarded by the mutex; NULL: the session is over */
	char *directory, *name;      /* owned */
	int64_t until_ns;
	struct session_file file;
	struct task creation, removal;
};

static _Atomic enum session_files_mode the_mode;
static struct queue {
	pthread_mutex_t mutex;
	pthread_cond_t progress; /* initialized with the first task */
	struct task *tasks;
	uint64_t added, finished;
	bool has_thread;
} queue = {.mutex = PTHREAD_MUTEX_INITIALIZER};

/* The caller holds the mutex, which is released while the disk is in use. */
static void task_run(const struct task *t)
{
	struct queued_file *q = t->file;
	const bool removes = t == &q->removal;

	pthread_mutex_unlock(&queue.mutex);
	if (removes)
		session_file_remove(&q->file);
	else if (clock_now_ns() < q->until_ns)
		(void)session_file_create(q->directory, q->name,
					  atomic_load(&the_mode) == SESSION_FILES_INHERITED,
					  q->until_ns, &q->file);
	pthread_mutex_lock(&queue.mutex);
	if (removes) {
		free(q->directory);
		free(q->name);
		free(q);
	} else if (q->owner != NULL) {
		q->owner->wake(q->owner->context);
	}
}

static void *tasks_run(void *unused)
{
	struct task *t;

	(void)unused;
	pthread_mutex_lock(&queue.mutex);
	while ((t = queue.tasks) != NULL) {
		DL_DELETE(queue.tasks, t);
		task_run(t);
		queue.finished++;
		pthread_cond_broadcast(&queue.progress);
	}
	queue.has_thread = false;
	pthread_mutex_unlock(&queue.mutex);
	return NULL;
}

/* If no thread can be started, nobody waits for the task, and it runs before the next one. */
static void task_add(struct session_files *s, struct task *t)
{
	if (queue.added == 0)
		clock_condition_init(&queue.progress);
	t->file = s->current;
	DL_APPEND(queue.tasks, t);
	queue.has_thread = queue.has_thread || thread_begin(tasks_run, NULL, NULL);
	s->ticket = ++queue.added;
	s->until_ns = queue.has_thread ? clock_now_ns() + SESSION_FILE_WAIT_NS : 0;
}

void session_files_set_mode(enum session_files_mode mode)
{
	atomic_store(&the_mode, mode);
}

void session_files_init(struct session_files *s, void (*wake)(void *context), void *context)
{
	const char *directory = secure_getenv(SESSION_DIR_VARIABLE);

	*s = (struct session_files){.wake = wake, .context = context};
	if (directory != NULL && directory[0] != '\0' &&
	    atomic_load(&the_mode) != SESSION_FILES_OFF) {
		s->directory = mem_strdup(directory);
		clock_random_bytes(&s->nonce, sizeof(s->nonce));
		s->nonce |= 1;
	}
}

void session_files_release(struct session_files *s)
{
	CHECK(s->current == NULL);
	free(s->directory);
}

void session_files_replace(struct session_files *s, const char *name)
{
	pthread_mutex_lock(&queue.mutex);
	if (s->current != NULL) {
		s->current->owner = NULL;
		task_add(s, &s->current->removal);
		s->current = NULL;
	}
	if (name != NULL && queue.added - queue.finished < TASKS_MAX) {
		s->current = mem_alloc(sizeof(*s->current));
		*s->current = (struct queued_file){.owner = s,
						   .directory = mem_strdup(s->directory),
						   .name = mem_strdup(name)};
		task_add(s, &s->current->creation);
		s->current->until_ns = s->until_ns;
	}
	pthread_mutex_unlock(&queue.mutex);
}

static int64_t due_ns(const struct session_files *s)
{
	return queue.finished < s->ticket ? s->until_ns : 0;
}

int64_t session_files_due_ns(const struct session_files *s)
{
	int64_t at_ns;

	pthread_mutex_lock(&queue.mutex);
	at_ns = due_ns(s);
	pthread_mutex_unlock(&queue.mutex);
	return at_ns;
}

void session_files_await(const struct session_files *s)
{
	int64_t step_ns;

	if (s->directory == NULL)
		return;
	pthread_mutex_lock(&queue.mutex);
	while ((step_ns = clock_step_ns(due_ns(s), clock_now_ns())) > 0) {
		struct timespec until;

		clock_gettime(CLOCK_MONOTONIC, &until);
		step_ns += until.tv_nsec;
		until.tv_sec += (time_t)(step_ns / NS_PER_S);
		until.tv_nsec = (long)(step_ns % NS_PER_S);
		(void)pthread_cond_timedwait(&queue.progress, &queue.mutex, &until);
	}
	pthread_mutex_unlock(&queue.mutex);
}

void session_files_forked(void)
{
	queue = (struct queue){0};
	pthread_mutex_init(&queue.mutex, NULL);
}
