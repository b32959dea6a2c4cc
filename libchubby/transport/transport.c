/*
 * The queue of events, and the users of the transport.
 */
#include "transport/transport_internal.h"

#include <errno.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>
#include <utlist.h>

#include "base/clock.h"
#include "transport/descriptors.h"

#define POSTS_IN_A_ROW 8
/* Longest wait for further calls that can travel in the same message: at most a fiftieth of an
 * operation that writes to the log. */
#define GATHER_NS (20 * NS_PER_US)
#define TIMER_SLACK_NS 1000

/* ---- what epoll watches --------------------------------------------------------------------- */

static void source_control(struct transport *t, int what, struct source *s, uint32_t events)
{
	struct epoll_event e = {.events = events, .data.ptr = s};

	CHECK(epoll_ctl(t->epoll, what, s->fd, &e) == 0);
}

void source_add(struct transport *t, struct source *s, int fd, uint32_t events)
{
	s->fd = fd;
	source_control(t, EPOLL_CTL_ADD, s, events);
}

void source_change(struct transport *t, struct source *s, uint32_t events)
{
	source_control(t, EPOLL_CTL_MOD, s, events);
}

void source_remove(struct transport *t, struct source *s, bool keep_open)
{
	if (s->fd < 0)
		return;
	source_control(t, EPOLL_CTL_DEL, s, 0);
	if (!keep_open)
		descriptor_close(s->fd);
	s->fd = -1;
	t->removed++;
	/* Events of this source that were reported but not handled do not count. */
	for (uint32_t i = t->event_next; i < t->event_count; i++) {
		if (t->events[i].data.ptr == s)
			t->events[i].data.ptr = NULL;
	}
}

/* ---- life ----------------------------------------------------------------------------------- */

static void descriptors_release(struct transport *t)
{
	const int all[] = {t->alarm.fd, t->post.fd, t->epoll};

	for (int i = 0; i < 3; i++) {
		if (all[i] >= 0)
			descriptor_close(all[i]);
	}
}

struct transport *transport_new(void)
{
	struct transport *t = mem_zalloc(sizeof(*t));

	descriptor_open_begin();
	t->epoll = epoll_create1(EPOLL_CLOEXEC);
	descriptor_open_end(t->epoll);
	descriptor_open_begin();
	t->post = (struct source){SOURCE_POST, eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK), NULL};
	descriptor_open_end(t->post.fd);
	descriptor_open_begin();
	/* This clock goes on while the machine is suspended, as leases do. */
	t->alarm = (struct source){SOURCE_ALARM,
				   timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK),
				   NULL};
	descriptor_open_end(t->alarm.fd);
	t->alarm_ns = TIME_NEVER;
	buffer_init(&t->plain, 2 * SEND_BYTES);
	pthread_mutex_init(&t->turn, NULL);
	if (t->epoll < 0 || t->post.fd < 0 || t->alarm.fd < 0) {
		descriptors_release(t);
		pthread_mutex_destroy(&t->turn);
		free(t);
		return NULL;
	}
	/* Both are edge-triggered, so that they need not be read. */
	source_control(t, EPOLL_CTL_ADD, &t->post, EPOLLIN | EPOLLET);
	source_control(t, EPOLL_CTL_ADD, &t->alarm, EPOLLIN | EPOLLET);
	return t;
}

void transport_free(struct transport *t)
{
	if (t == NULL)
		return;
	CHECK(t->unfolding == NULL && t->breaking == NULL && t->answered == NULL);
	while (t->pools != NULL)
		connection_free(t->pools->connections);
	descriptors_release(t);
	timers_release(&t->timers);
	buffer_release(&t->plain);
	pthread_mutex_destroy(&t->turn);
	free(t);
}

void transport_watch(struct transport *t, int fd)
{
	CHECK(t->foreign.kind != SOURCE_FOREIGN);
	t->foreign.kind = SOURCE_FOREIGN;
	source_add(t, &t->foreign, fd, EPOLLIN);
}

void transport_settle(void)
{
	(void)prctl(PR_SET_TIMERSLACK, TIMER_SLACK_NS, 0, 0, 0);
}

void transport_enter(struct transport *t)
{
	pthread_mutex_lock(&t->turn);
}

void transport_leave(struct transport *t)
{
	pthread_mutex_unlock(&t->turn);
}

struct transport_user *transport_user_new(struct transport *t, void *owner, bool own_connection)
{
	struct transport_user *u = mem_zalloc(sizeof(*u));

	u->transport = t;
	u->owner = owner;
	u->pool = own_connection ? NULL : pool_join(t, NULL);
	return u;
}

void transport_user_secure(struct transport_user *u, const char *directory)
{
	struct pool *former = u->pool;

	if (former != NULL)
		u->pool = pool_join(u->transport, directory);
	pool_leave(u->transport, former);
	free(u->tls);
	u->tls = directory != NULL ? mem_strdup(directory) : NULL;
}

void transport_user_pace(struct transport_user *u, struct reconnect_pace pace)
{
	u->pace = pace;
}

void transport_user_end(struct transport_user *u)
{
	if (u == NULL)
		return;
	lanes_forget(u);
	questions_forget(u);
	while (u->connections != NULL)
		connection_free(u->connections);
	pool_leave(u->transport, u->pool);
	free(u->tls);
	free(u);
}

/* ---- posts ---------------------------------------------------------------------------------- */

static void wake(struct transport *t)
{
	const uint64_t one = 1;

	while (write(t->post.fd, &one, sizeof(one)) < 0 && errno == EINTR)
		continue;
}

void transport_post(struct transport *t)
{
	atomic_store(&t->posted, true);
}

void transport_wake(struct transport *t)
{
	if (atomic_load(&t->posted) && atomic_exchange(&t->waits, false))
		wake(t);
}

void transport_stir(struct transport *t)
{
	atomic_store(&t->stirred, true);
	wake(t);
}

void transport_named(void *transport)
{
	struct transport *t = transport;

	if (!atomic_exchange(&t->named, true) && atomic_load(&t->waits))
		wake(t);
}

/* ---- time ----------------------------------------------------------------------------------- */

/* Sets the alarm, by which alone waits end. It may ring too early: for the first step of a long
 * wait, or for a deadline that does not count any more. To set it again for each call would cost
 * more. */
static void alarm_set(struct transport *t, int64_t at_ns, int64_t now_ns)
{
	if (at_ns >= t->alarm_ns)
		return;
	clock_timer_set(t->alarm.fd, at_ns, now_ns);
	t->alarm_ns = at_ns;
}

static void timers_ring(struct transport *t, int64_t now_ns)
{
	struct timer *timer;

	while ((timer = timers_expire(&t->timers, now_ns)) != NULL) {
		if (timer->kind == TIMER_QUESTION)
			question_tick(timer->owner);
		else if (timer->kind == TIMER_DIAL)
			connection_dial_on(timer->owner, now_ns);
		else
			connection_tick(timer->owner, now_ns);
	}
}

/* ---- events --------------------------------------------------------------------------------- */

/* Looks at all lookups, since one of them has its answer. */
static void names_look(struct transport *t)
{
	int64_t now_ns = clock_now_ns();
	struct connection *c, *next;

	DL_FOREACH_SAFE2(t->dialling, c, next, next_dialling)
	{
		if (c->dial->lookup != NULL)
			connection_dial_on(c, now_ns);
	}
}

static void source_event(struct transport *t, struct source *s, uint32_t events)
{
	switch (s->kind) {
	case SOURCE_POST: /* it has done its work: transport_next() is awake */
	case SOURCE_FOREIGN:
		return;
	case SOURCE_ALARM:
		t->alarm_ns = TIME_NEVER;
		t->rang = true;
		return;
	case SOURCE_ATTEMPT:
		connection_dial_on(s->connection, clock_now_ns());
		return;
	case SOURCE_CONNECTION:
		connection_event(s->connection, events);
		return;
	}
}

/* Looks for events, and waits for them if there is nothing else to do. Another thread may have
 * the turn meanwhile. The sources that it removes may be among the events. Then no event counts,
 * and epoll reports them again. */
static void events_look(struct transport *t, bool may_wait)
{
	uint64_t removed = t->removed;
	int64_t looked_ns;
	int count;

	atomic_store(&t->waits, true);
	transport_leave(t);
	may_wait = may_wait && !atomic_load(&t->posted) && !atomic_load(&t->named);
	/* A stop of the process ends the wait with EINTR, without what has arrived meanwhile. */
	do
		count = epoll_wait(t->epoll, t->events, EVENTS_AT_ONCE, may_wait ? -1 : 0);
	while (count < 0 && errno == EINTR);
	CHECK(count >= 0);
	looked_ns = clock_now_ns();
	transport_enter(t);
	if (looked_ns > t->looked_ns)
		t->looked_ns = looked_ns;
	atomic_store(&t->waits, false);
	t->event_next = 0;
	t->event_count = count > 0 ? (uint32_t)count : 0;
	if (t->removed == removed)
		return;
	t->event_count = 0;
	t->alarm_ns = TIME_NEVER; /* it may have been among them */
	t->rang = true;
}

/* Reports posts. What is posted while others are served is served with them, so that their
 * messages travel together. But after some posts in a row other events have their turn. */
static bool posts_take(struct transport *t, struct transport_event *ret)
{
	if (atomic_load(&t->named) && atomic_exchange(&t->named, false))
		names_look(t);
	if (t->posts_in_a_row == POSTS_IN_A_ROW || !atomic_load(&t->posted))
		return false;
	atomic_store(&t->posted, false);
	t->posts_in_a_row++;
	ret->kind = TRANSPORT_POSTED;
	return true;
}

/*
 * Waits a moment for further changes. Calls that were answered together are followed by others at
 * about the same time. If the first change waits, all of them travel in one message, and share a
 * write to the log. True: it waited, and there may be more to send.
 */
static bool gather(struct transport *t)
{
	const struct timespec moment = {.tv_nsec = GATHER_NS};

	if (!t->changes || t->posts_in_a_row == 0 || t->rested)
		return false;
	t->rested = true;
	(void)clock_nanosleep(CLOCK_MONOTONIC, 0, &moment, NULL);
	return true;
}

/* Whether there is something to do without waiting. */
static bool is_busy(const struct transport *t)
{
	return t->event_next < t->event_count || t->unfolding != NULL || t->breaking != NULL ||
	       t->answered != NULL || t->due != NULL;
}

bool transport_has_heard(const struct transport *t)
{
	return t->event_next == t->event_count && t->unfolding == NULL && t->breaking == NULL &&
	       t->answered == NULL;
}

void transport_next(struct transport *t, int64_t deadline_ns, struct transport_event *ret_event)
{
	memset(ret_event, 0, sizeof(*ret_event));
	arena_init(&ret_event->arena, TRANSPORT_ARENA_MAX_BYTES);
	for (;;) {
		int64_t now_ns;

		if (muxes_take(t, ret_event) || questions_take(t, ret_event) ||
		    posts_take(t, ret_event))
			return;
		if (t->event_next < t->event_count) {
			const struct epoll_event *e = &t->events[t->event_next++];

			if (e->data.ptr == &t->foreign) {
				ret_event->kind = TRANSPORT_READABLE;
				return;
			}
			if (e->data.ptr != NULL)
				source_event(t, e->data.ptr, e->events);
			continue;
		}
		if (gather(t))
			continue;
		connections_flush(t);
		t->posts_in_a_row = 0;
		t->changes = t->rested = false;
		now_ns = clock_now_ns();
		timers_ring(t, now_ns);
		if (is_busy(t))
			continue;
		/* Events that arrived before the deadline are reported before the deadline
		 * counts. */
		if (t->looked_ns >= deadline_ns || t->rang || atomic_exchange(&t->stirred, false)) {
			t->rang = false;
			ret_event->kind = TRANSPORT_TIMEOUT;
			return;
		}
		if (now_ns < deadline_ns)
			alarm_set(t, time_earlier(deadline_ns, timers_next(&t->timers)), now_ns);
		events_look(t, now_ns < deadline_ns);
	}
}

/* ---- visits --------------------------------------------------------------------------------- */

bool transport_visit(struct transport *t)
{
	while (atomic_load(&t->posted) && pthread_mutex_trylock(&t->turn) == 0) {
		if (atomic_exchange(&t->posted, false))
			return true;
		transport_leave(t);
	}
	return false;
}

void transport_visit_end(struct transport *t, int64_t deadline_ns)
{
	connections_flush(t);
	t->changes = false;
	if (is_busy(t))
		wake(t); /* transport_next() reports the events */
	else
		alarm_set(t, time_earlier(deadline_ns, timers_next(&t->timers)), clock_now_ns());
	transport_leave(t);
}
