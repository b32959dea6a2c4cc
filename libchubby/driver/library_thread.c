#include "driver/driver.h"

#include <errno.h>
#include <pthread.h>
#include <string.h>
#include <unistd.h>
#include <utlist.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/os/thread.h"
#include "driver/searches.h"

/* Most lists of servers for which the thread remembers their cell. Few programs have more. */
#define AGREED_MAX 8u

struct agreed {
	uint64_t servers; /* a hash of the list; 0: none */
	uint8_t cell_id[WIRE_CELL_ID_BYTES];
};

struct library_thread {
	pid_t pid; /* of the process that started it */
	pthread_t thread;
	struct transport *transport;
	struct timers timers; /* only the thread with the turn uses these four */
	struct search_entry *searches;
	struct agreed agreed[AGREED_MAX];
	uint32_t agreed_next;
	atomic_bool stop;
	atomic_uint calls_sent;     /* calls of all sessions without an answer */
	atomic_uint calls_answered; /* calls answered since the last post */
	pthread_mutex_t mutex;      /* guards what follows */
	struct chubby *ready;
	uint32_t visitors; /* threads on their way to the end of library_thread_serve() */
	pthread_cond_t visitors_gone;
	struct library_thread *older; /* of an inherited one: what that process had inherited */
};

/* The library thread of this process, and the sessions that it serves. */
static pthread_mutex_t the_mutex = PTHREAD_MUTEX_INITIALIZER;
static struct library_thread *the_thread;
static struct chubby *the_members;
/* The process that started it, readable without the mutex; 0: there is none. */
static _Atomic pid_t the_owner;
/* The library threads of the processes from which this one was forked. They are kept, so that
 * tools that look for leaks find them. Their threads were changing them, so that nothing in them
 * can be freed. */
static struct library_thread *inherited;

/* Whether this thread has the turn. Then it will serve what it posts. */
static _Thread_local bool serving;

/* With this many calls under way, several threads are making calls. Then the library thread
 * serves them, so that their messages travel together. */
#define VISIT_BELOW 2

/* Call this after a session has handled something. */
static void member_served(struct library_thread *t, struct chubby *cell)
{
	uint32_t sent = session_calls_sent(cell->session);

	if (sent != cell->member.calls_sent)
		atomic_fetch_add(&t->calls_sent, sent - cell->member.calls_sent);
	if (sent < cell->member.calls_sent)
		atomic_fetch_add(&t->calls_answered, cell->member.calls_sent - sent);
	cell->member.calls_sent = sent;
	cache_exit_note(cell);
	if (session_driver_is_over(cell)) {
		timers_cancel(&t->timers, &cell->member.timer);
		session_driver_end(cell);
		pthread_mutex_lock(&t->mutex);
		if (cell->member.ready)
			DL_DELETE2(t->ready, cell, member.previous_ready, member.next_ready);
		pthread_mutex_unlock(&t->mutex);
		searches_leave(&t->searches, cell);
		transport_user_end(cell->member.user);
		sem_post(&cell->member.left); /* from here on the session may be gone */
		return;
	}
	timers_set(&t->timers, &cell->member.timer, session_driver_next_tick(cell));
}

static uint64_t servers_hash(const struct chubby *cell)
{
	uint64_t hash = 1;

	for (uint32_t i = 0; i < cell->servers.count; i++)
		hash = hash * 31 + bytes_hash(bytes_of_text(cell->servers.addresses[i]));
	return hash != 0 ? hash : 1;
}

static struct agreed *agreed_find(struct library_thread *t, uint64_t servers)
{
	for (uint32_t i = 0; i < AGREED_MAX; i++) {
		if (t->agreed[i].servers == servers)
			return &t->agreed[i];
	}
	return NULL;
}

void library_thread_agreed(struct chubby *cell, const uint8_t cell_id[WIRE_CELL_ID_BYTES])
{
	struct library_thread *t = cell->member.thread;
	uint64_t servers = servers_hash(cell);
	struct agreed *a = agreed_find(t, servers);

	if (a == NULL)
		a = &t->agreed[t->agreed_next++ % AGREED_MAX];
	a->servers = servers;
	memcpy(a->cell_id, cell_id, sizeof(a->cell_id));
}

bool library_thread_recall(const struct chubby *cell, uint8_t ret_cell_id[WIRE_CELL_ID_BYTES])
{
	const struct agreed *a = agreed_find(cell->member.thread, servers_hash(cell));

	if (a != NULL)
		memcpy(ret_cell_id, a->cell_id, sizeof(a->cell_id));
	return a != NULL;
}

void library_thread_share_search(struct chubby *cell)
{
	const char *tls = cell_route_tls(&cell->refresh.route, cell->tls);

	if (!cell->own_connection)
		searches_join(&cell->member.thread->searches, cell,
			      servers_hash(cell) ^
				      bytes_hash(bytes_of_text(tls != NULL ? tls : "")));
}

/* Serves the sessions that are ready now. Sessions that become ready meanwhile wait for the next
 * post: otherwise an application that makes calls faster than they are begun could keep them
 * from being sent and answered. */
static void ready_serve(struct library_thread *t)
{
	const struct chubby *last;
	struct chubby *cell;

	pthread_mutex_lock(&t->mutex);
	last = t->ready != NULL ? t->ready->member.previous_ready : NULL;
	pthread_mutex_unlock(&t->mutex);
	if (last == NULL)
		return;
	do {
		pthread_mutex_lock(&t->mutex);
		cell = t->ready;
		CHECK(cell != NULL);
		DL_DELETE2(t->ready, cell, member.previous_ready, member.next_ready);
		cell->member.ready = false;
		pthread_mutex_unlock(&t->mutex);
		session_driver_posted(cell);
		member_served(t, cell);
	} while (cell != last);
}

static void timers_serve(struct library_thread *t)
{
	int64_t now_ns = clock_now_ns();
	struct timer *timer;

	while ((timer = timers_expire(&t->timers, now_ns)) != NULL) {
		session_driver_tick(timer->owner);
		member_served(t, timer->owner);
	}
}

static void exit_serve(struct library_thread *t)
{
	struct chubby *cell;

	while ((cell = cache_exit_next()) != NULL) {
		session_driver_cache_end(cell);
		member_served(t, cell);
	}
}

static void *library_thread_main(void *argument)
{
	struct library_thread *t = argument;

	serving = true;
	transport_settle();
	transport_enter(t->transport);
	while (!atomic_load(&t->stop)) {
		int64_t due_ns = time_earlier(timers_next(&t->timers), callback_threads_watch());
		struct transport_event ev;

		transport_next(t->transport, due_ns, &ev);
		if (ev.kind == TRANSPORT_POSTED) {
			atomic_store(&t->calls_answered, 0);
			ready_serve(t);
		} else if (ev.kind != TRANSPORT_TIMEOUT) {
			session_driver_event(ev.owner, &ev);
			member_served(t, ev.owner);
		}
		arena_release(&ev.arena);
		/* Answers that have arrived are handled before the timers, which would take them
		 * for missing. */
		if (transport_has_heard(t->transport))
			timers_serve(t);
		exit_serve(t);
	}
	transport_leave(t->transport);
	return NULL;
}

static void library_thread_free(struct library_thread *t)
{
	transport_free(t->transport);
	timers_release(&t->timers);
	pthread_mutex_destroy(&t->mutex);
	pthread_cond_destroy(&t->visitors_gone);
	free(t);
}

/* Starts the thread. NULL: the system gives no thread, or no descriptor. */
static struct library_thread *library_thread_start(void)
{
	struct library_thread *t = mem_zalloc(sizeof(*t));

	t->pid = getpid();
	t->transport = transport_new();
	pthread_mutex_init(&t->mutex, NULL);
	pthread_cond_init(&t->visitors_gone, NULL);
	if (t->transport != NULL && thread_begin(library_thread_main, t, &t->thread))
		return t;
	library_thread_free(t);
	return NULL;
}

static void library_thread_stop(struct library_thread *t)
{
	atomic_store(&t->stop, true);
	transport_stir(t->transport);
	CHECK(pthread_join(t->thread, NULL) == 0);
	/* The thread that posted last may still be in library_thread_serve(). */
	pthread_mutex_lock(&t->mutex);
	while (t->visitors > 0)
		pthread_cond_wait(&t->visitors_gone, &t->mutex);
	pthread_mutex_unlock(&t->mutex);
	library_thread_free(t);
}

enum error library_thread_add(struct chubby *cell)
{
	struct library_thread_member *m = &cell->member;

	pthread_mutex_lock(&the_mutex);
	if (the_thread == NULL)
		the_thread = library_thread_start();
	if (the_thread != NULL)
		atomic_store(&the_owner, the_thread->pid);
	m->thread = the_thread;
	if (the_thread != NULL)
		DL_APPEND2(the_members, cell, member.previous, member.next);
	pthread_mutex_unlock(&the_mutex);
	if (m->thread == NULL)
		return ERROR_RESOURCE_EXHAUSTED;
	m->timer.owner = cell;
	sem_init(&m->left, 0, 0);
	library_thread_serve(library_thread_ready(cell)); /* this begins the session */
	return ERROR_OK;
}

void library_thread_remove(struct chubby *cell)
{
	while (sem_wait(&cell->member.left) != 0)
		CHECK(errno == EINTR);
	sem_destroy(&cell->member.left);
	pthread_mutex_lock(&the_mutex);
	DL_DELETE2(the_members, cell, member.previous, member.next);
	if (the_members == NULL) {
		atomic_store(&the_owner, 0);
		library_thread_stop(the_thread);
		the_thread = NULL;
	}
	pthread_mutex_unlock(&the_mutex);
}

void library_thread_each(void (*look)(struct chubby *cell, void *context), void *context)
{
	struct chubby *cell;

	pthread_mutex_lock(&the_mutex);
	DL_FOREACH2(the_members, cell, member.next)
	{
		look(cell, context);
	}
	pthread_mutex_unlock(&the_mutex);
}

bool library_thread_try_wake(void)
{
	if (pthread_mutex_trylock(&the_mutex) != 0)
		return false;
	if (the_thread != NULL)
		transport_stir(the_thread->transport);
	pthread_mutex_unlock(&the_mutex);
	return true;
}

void library_thread_forked(void)
{
	pthread_mutex_init(&the_mutex, NULL);
	if (the_thread != NULL) {
		the_thread->older = inherited;
		inherited = the_thread;
	}
	the_thread = NULL;
	the_members = NULL;
	atomic_store(&the_owner, 0);
}

bool library_thread_is_inherited(void)
{
	pid_t owner = atomic_load(&the_owner);

	return owner != 0 && owner != getpid();
}

struct transport *library_thread_transport(const struct chubby *cell)
{
	return cell->member.thread->transport;
}

struct library_thread *library_thread_ready(struct chubby *cell)
{
	struct library_thread *t = cell->member.thread;

	pthread_mutex_lock(&t->mutex);
	if (!cell->member.ready) {
		cell->member.ready = true;
		DL_APPEND2(t->ready, cell, member.previous_ready, member.next_ready);
	}
	t->visitors++;
	pthread_mutex_unlock(&t->mutex);
	transport_post(t->transport);
	return t;
}

static bool is_quiet(struct library_thread *t)
{
	return atomic_load(&t->calls_sent) < VISIT_BELOW &&
	       atomic_load(&t->calls_answered) < VISIT_BELOW;
}

static void visitor_leave(struct library_thread *t)
{
	pthread_mutex_lock(&t->mutex);
	t->visitors--;
	if (t->visitors == 0)
		pthread_cond_signal(&t->visitors_gone);
	pthread_mutex_unlock(&t->mutex);
}

void library_thread_serve(struct library_thread *t)
{
	while (!serving && is_quiet(t) && transport_visit(t->transport)) {
		atomic_store(&t->calls_answered, 0);
		serving = true;
		ready_serve(t);
		serving = false;
		transport_visit_end(t->transport, timers_next(&t->timers));
	}
	/* The library thread serves all that is posted by now. */
	if (!serving)
		transport_wake(t->transport);
	visitor_leave(t);
}

void library_thread_notify(struct chubby *cell)
{
	struct library_thread *t = library_thread_ready(cell);

	transport_wake(t->transport);
	visitor_leave(t);
}
