#include "support/callback_threads.h"

#include <stdatomic.h>
#include <string.h>
#include <time.h>
#include <utlist.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/os/thread.h"

struct worker {
	pthread_t thread;
	int64_t since_ns; /* the time at which its callback began; 0: it runs none */
	bool held_up;     /* by that callback */
	bool stop;
	bool orphaned; /* no thread joins it */
	struct worker *next;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t called, delivered;

/* Guarded by the mutex. */
static struct {
	struct callback_threads_member *ready; /* they wait for a worker, oldest first */
	uint32_t members;
	struct worker *workers; /* owned */
	uint32_t resting;       /* idle workers, without those that were woken since */
	uint32_t calls;         /* number of workers that are to wake up */
	uint32_t quick;         /* busy workers whose callbacks are quick */
	int64_t relieved_ns; /* the time at which workers were last added for members that waited */
} threads;

/* The workers of the processes from which this one was forked. They are kept, so that tools that
 * look for leaks find them. */
static struct worker *inherited;

/* Number of members in threads.ready, which can be read without the mutex. */
static atomic_uint waiting;
/* Counts the forks between this process and the first one that had callbacks. */
static uint32_t forks;
/* Whether this thread calls callback_threads_watch(). */
static _Thread_local bool watches;
/* The worker of this thread; NULL: it is none. */
static _Thread_local struct worker *own;
/* Number of callbacks that this thread is in, one within the other. */
static _Thread_local uint32_t within;

__attribute__((constructor)) static void conditions_init(void)
{
	clock_condition_init(&called);
	clock_condition_init(&delivered);
}

void callback_threads_lock(void)
{
	pthread_mutex_lock(&mutex);
}

void callback_threads_unlock(void)
{
	pthread_mutex_unlock(&mutex);
}

void callback_threads_wait(void)
{
	pthread_cond_wait(&delivered, &mutex);
}

bool callback_threads_wait_on(pthread_cond_t *condition, const struct timespec *until)
{
	if (until == NULL)
		return pthread_cond_wait(condition, &mutex) == 0;
	return pthread_cond_timedwait(condition, &mutex, until) == 0;
}

void callback_threads_delivered(void)
{
	pthread_cond_broadcast(&delivered);
}

/* ---- members -------------------------------------------------------------------------------- */

static void ready_add(struct callback_threads_member *m)
{
	m->ready = true;
	m->since_ns = clock_now_ns();
	DL_APPEND2(threads.ready, m, previous, next);
	atomic_fetch_add(&waiting, 1);
}

static void ready_remove(struct callback_threads_member *m)
{
	m->ready = false;
	/* NOLINTNEXTLINE(clang-analyzer-core.NullDereference): what is ready is in the list */
	DL_DELETE2(threads.ready, m, previous, next);
	atomic_fetch_sub(&waiting, 1);
}

/* Ends a member that was removed while its callback ran. */
static void member_end(struct callback_threads_member *m)
{
	pthread_mutex_unlock(&mutex);
	if (m->over != NULL)
		m->over(m);
	pthread_mutex_lock(&mutex);
}

/* Runs one callback of the member. False: the callback forked, and this is the child. The member
 * and its further callbacks belong to the parent. */
static bool member_serve(struct worker *w, struct callback_threads_member *m)
{
	const uint32_t forks_before = forks;
	bool more;

	ready_remove(m);
	m->served = true;
	m->thread = pthread_self();
	w->since_ns = clock_now_ns();
	within++;
	more = m->deliver(m);
	if (forks != forks_before)
		return false;
	within--;
	w->since_ns = 0;
	if (w->held_up && !w->stop)
		threads.quick++;
	w->held_up = false;
	m->served = false;
	if (m->left)
		member_end(m);
	else if (more)
		ready_add(m);
	pthread_cond_broadcast(&delivered);
	return true;
}

/* ---- workers -------------------------------------------------------------------------------- */

/* Does the same as pthread_cond_wait(), but at most until `due_ns`. */
static void wait_until(pthread_cond_t *condition, int64_t due_ns)
{
	int64_t left_ns = due_ns - clock_now_ns();
	struct timespec until;

	if (due_ns == TIME_NEVER) {
		pthread_cond_wait(condition, &mutex);
		return;
	}
	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_nsec += left_ns > 0 ? (long)left_ns : 0; /* less than a second */
	until.tv_sec += until.tv_nsec / NS_PER_S;
	until.tv_nsec %= NS_PER_S;
	(void)pthread_cond_timedwait(condition, &mutex, &until);
}

/* Waits until the worker is needed. False: it was not needed for a while. */
static bool worker_rest(const struct worker *w)
{
	int64_t until_ns = clock_now_ns() + CALLBACK_THREAD_REST_NS;

	while (threads.calls == 0 && !w->stop && clock_now_ns() < until_ns)
		wait_until(&called, until_ns);
	return threads.calls > 0 || w->stop;
}

/* Ends a stopped worker. Called with the mutex, which it releases. The thread that stopped the
 * worker joins it, unless the worker is orphaned. */
static void worker_stopped(struct worker *w)
{
	bool orphaned = w->orphaned;

	pthread_mutex_unlock(&mutex);
	if (!orphaned)
		return;
	pthread_detach(pthread_self());
	free(w);
}

static void *worker_main(void *argument)
{
	struct worker *w = argument;

	own = w;
	pthread_mutex_lock(&mutex);
	while (worker_rest(w)) {
		if (!w->stop)
			threads.calls--;
		while (!w->stop && threads.ready != NULL) {
			if (member_serve(w, threads.ready))
				continue;
			pthread_mutex_unlock(&mutex);
			return NULL; /* the child ends now, unless it has begun other threads */
		}
		if (w->stop) {
			worker_stopped(w);
			return NULL;
		}
		threads.quick--;
		threads.resting++;
	}
	LL_DELETE(threads.workers, w);
	threads.resting--;
	pthread_mutex_unlock(&mutex);
	pthread_detach(pthread_self());
	free(w);
	return NULL;
}

/* Starts a worker. False: the system gives no further thread. */
static bool worker_start(void)
{
	struct worker *w = mem_zalloc(sizeof(*w));

	if (!thread_begin(worker_main, w, &w->thread)) {
		free(w);
		return false;
	}
	LL_PREPEND(threads.workers, w);
	threads.resting++;
	return true;
}

static void worker_call(void)
{
	if (threads.resting == 0 && !worker_start())
		return; /* the library thread tries again, or another worker serves the member */
	threads.resting--;
	threads.calls++;
	threads.quick++;
	pthread_cond_signal(&called);
}

/* ---- those who wait ------------------------------------------------------------------------- */

/* Wakes or starts one worker, and one more for each that is busy, since many callbacks may be
 * waiting for the cell. */
static void relieve(int64_t now_ns)
{
	uint32_t more = 1;
	struct worker *w;

	LL_FOREACH(threads.workers, w) {
		if (w->since_ns == 0)
			continue;
		more++;
		if (w->held_up || now_ns - w->since_ns < CALLBACK_DELAY_MAX_NS)
			continue;
		w->held_up = true;
		threads.quick--;
	}
	for (uint32_t i = 0; i < more && i < atomic_load(&waiting); i++)
		worker_call();
}

/* Adds workers if a member has waited for too long. Called with the mutex. Returns the time at
 * which to call this again. */
static int64_t ready_look(void)
{
	int64_t now_ns, since_ns;

	if (threads.ready == NULL)
		return TIME_NEVER;
	now_ns = clock_now_ns();
	since_ns = threads.ready->since_ns > threads.relieved_ns ? threads.ready->since_ns
								 : threads.relieved_ns;
	if (now_ns - since_ns < CALLBACK_DELAY_MAX_NS)
		return since_ns + CALLBACK_DELAY_MAX_NS;
	/* If workers were woken and have not begun, the processors are busy, and more workers
	 * would not help. */
	if (threads.calls == 0)
		relieve(now_ns);
	threads.relieved_ns = now_ns;
	return now_ns + CALLBACK_DELAY_MAX_NS;
}

int64_t callback_threads_watch(void)
{
	int64_t due_ns;

	watches = true;
	if (atomic_load(&waiting) == 0)
		return TIME_NEVER;
	pthread_mutex_lock(&mutex);
	due_ns = ready_look();
	pthread_mutex_unlock(&mutex);
	return due_ns;
}

/* ---- for sessions --------------------------------------------------------------------------- */

void callback_threads_add(struct callback_threads_member *m)
{
	/* The worker is then there when the first callback is due. If the system gives no thread
	 * now, it may do so later. */
	if (threads.workers == NULL && !m->leaving)
		(void)worker_start();
	if (m->joined || m->leaving)
		return;
	m->joined = true;
	threads.members++;
}

void callback_threads_ready(struct callback_threads_member *m)
{
	if (m->ready || m->served)
		return;
	ready_add(m);
	/* The library thread looks again later, and sees whether a worker serves the member.
	 * Other threads do not, so they wake one. */
	if (threads.quick == 0 || !watches)
		worker_call();
}

/* Stops all workers, since there are no members; the next member starts new ones. Returns the
 * workers that the caller must join: none, if the caller is in a callback, since it may be a
 * worker itself, or others may be as stuck as it is. */
static struct worker *workers_dismiss(void)
{
	struct worker *all = threads.workers, *w;

	LL_FOREACH(all, w) {
		w->stop = true;
		w->orphaned = within > 0;
	}
	threads.workers = NULL;
	threads.resting = threads.calls = threads.quick = 0;
	pthread_cond_broadcast(&called);
	return within > 0 ? NULL : all;
}

/* Whether the member's callback runs and there is no sense in waiting for its end. Called with
 * the mutex. */
static bool is_stuck(const struct callback_threads_member *m, int64_t until_ns)
{
	return m->served &&
	       (pthread_equal(m->thread, pthread_self()) || clock_now_ns() >= until_ns);
}

bool callback_threads_remove(struct callback_threads_member *m)
{
	int64_t until_ns = within > 0 ? clock_now_ns() + CALLBACK_WITHIN_NS : TIME_NEVER;
	struct worker *dismissed = NULL;
	bool left;

	pthread_mutex_lock(&mutex);
	m->leaving = true;
	/* When the last sessions end there is no library thread any more, so this thread adds
	 * workers itself. Within a callback it runs the remaining callbacks itself, since other
	 * workers may wait for the end of the program. */
	while ((m->ready || m->served) && !is_stuck(m, until_ns)) {
		struct worker self = {.since_ns = 0};

		if (!m->ready || (threads.workers != NULL && within == 0)) {
			wait_until(&delivered, time_earlier(ready_look(), until_ns));
		} else if (!member_serve(&self, m)) {
			pthread_mutex_unlock(&mutex);
			return true;
		}
	}
	left = m->left = m->served;
	if (m->joined && --threads.members == 0)
		dismissed = workers_dismiss();
	m->joined = false;
	pthread_mutex_unlock(&mutex);
	while (dismissed != NULL) {
		struct worker *w = dismissed;

		LL_DELETE(dismissed, w);
		CHECK(pthread_join(w->thread, NULL) == 0);
		free(w);
	}
	return !left;
}

void callback_threads_lost(struct callback_threads_member *m)
{
	struct worker *w = own;

	pthread_mutex_lock(&mutex);
	m->served = false;
	if (m->left)
		member_end(m);
	else
		ready_add(m); /* there may be more callbacks */
	if (w != NULL && !w->stop) {
		threads.quick -= w->held_up ? 0 : 1;
		LL_DELETE(threads.workers, w);
		w->orphaned = true;
	}
	if (threads.ready != NULL)
		worker_call();
	pthread_cond_broadcast(&delivered);
	if (w != NULL)
		worker_stopped(w);
	else
		pthread_mutex_unlock(&mutex);
}

bool callback_threads_is_within(void)
{
	return within > 0;
}

void callback_threads_forked(void)
{
	pthread_mutex_init(&mutex, NULL);
	conditions_init();
	LL_CONCAT(inherited, threads.workers);
	memset(&threads, 0, sizeof(threads));
	forks++;
	atomic_store(&waiting, 0);
	watches = false;
	own = NULL;
	within = 0;
}
