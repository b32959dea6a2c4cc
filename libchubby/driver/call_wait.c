/*
 * Lets threads of the application wait for calls.
 */
#include "driver/call.h"

#include <errno.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "driver/self_deadlock.h"
#include "support/cancellation.h"
#include "base/units.h"
#include "self_deadlock.h"

int64_t client_try_deadline(const struct chubby *cell)
{
	return clock_now_ns() + (cell->call_ns < CLIENT_TRY_NS ? cell->call_ns : CLIENT_TRY_NS);
}

/* ---- calls that block ----------------------------------------------------------------------- */

static void answer_await(struct chubby_call *call)
{
	while (sem_wait(&call->answered) != 0)
		CHECK(errno == EINTR);
}

/* False: the answer takes longer. The wait is measured by the system's clock; if that is
 * set meanwhile, the wait is wrong by as much. */
static bool answer_await_for(struct chubby_call *call, int64_t wait_ns)
{
	struct timespec until;

	clock_gettime(CLOCK_REALTIME, &until);
	until.tv_sec += (time_t)(wait_ns / NS_PER_S);
	while (sem_timedwait(&call->answered, &until) != 0) {
		if (errno == ETIMEDOUT)
			return false;
		CHECK(errno == EINTR);
	}
	return true;
}

/* Cancels the call, and waits until the library thread is done with it. */
static void call_end(struct chubby_call *call)
{
	bool taken = session_driver_post(call->cell, &call->cancel_post);

	answer_await(call);
	if (taken)
		answer_await(call);
}

/* Runs when the thread is cancelled while it waits, and takes it out of the library. */
static void call_abandon(void *waiting)
{
	struct chubby_call *call = waiting;
	struct chubby *cell = call->cell;

	cancellation_forbid();
	call_end(call);
	client_call_dispose(call);
	sem_destroy(&call->answered);
	client_call_release(call);
	client_leave_all(cell);
}

/* Does the same as answer_await_for(); 0: without a limit. The thread may be cancelled. */
static bool grant_await(struct chubby_call *call, int64_t wait_ns)
{
	volatile bool answered = true;

	pthread_cleanup_push(call_abandon, call);
	cancellation_allow();
	if (wait_ns > 0)
		answered = answer_await_for(call, wait_ns);
	else
		answer_await(call);
	cancellation_forbid();
	pthread_cleanup_pop(0);
	return answered;
}

/* Another process may hold the lock for months; or this process holds it itself. */
static void acquire_await(struct chubby_call *call)
{
	const int64_t looks_ns[] = {SELF_DEADLOCK_FIRST_NS, SELF_DEADLOCK_SECOND_NS};
	const int64_t until_ns = call->lock.ephemeral_path.size > 0 ? call->lock.wait_until_ns
								    : call->deadline_ns;

	for (int i = 0; i < 2; i++) {
		if (grant_await(call, looks_ns[i]))
			return;
		if (until_ns != TIME_NEVER || !self_deadlock_check(call, i > 0))
			continue;
		call_end(call);
		if (call->error != ERROR_CANCELLED)
			return; /* the answer came just now */
		call->error = ERROR_ALREADY_HELD;
		snprintf(call->message, sizeof(call->message),
			 "this process holds the lock itself, and has no other thread that could "
			 "release it: release it first");
		call->says_all = true;
		return;
	}
	(void)grant_await(call, 0);
}

void client_call_wait_here(struct chubby_call *call)
{
	if (call->request.kind == MESSAGE_ACQUIRE)
		acquire_await(call);
	else if (call->request.kind == MESSAGE_CLAIM ||
		 (call->request.kind == MESSAGE_WATCH && call->handle == NULL))
		(void)grant_await(call, 0);
	else
		answer_await(call);
}

/* ---- calls that do not block ---------------------------------------------------------------- */

bool chubby_call_is_done(const struct chubby_call *call)
{
	return call->cell->pid == getpid() && atomic_load(&call->done);
}

struct timespec client_wait_until(int64_t wait_ms)
{
	struct timespec until = {0};

	if (wait_ms < 0)
		return until;
	clock_gettime(CLOCK_MONOTONIC, &until);
	if (wait_ms > DURATION_MAX_MS)
		wait_ms = DURATION_MAX_MS;
	until.tv_sec += (time_t)(wait_ms / 1000);
	until.tv_nsec += (long)(wait_ms % 1000 * NS_PER_MS);
	if (until.tv_nsec >= NS_PER_S) {
		until.tv_sec++;
		until.tv_nsec -= NS_PER_S;
	}
	return until;
}

bool client_call_wait_done(struct chubby_call *call, int64_t wait_ms)
{
	struct chubby *cell = call->cell;
	const struct timespec until = client_wait_until(wait_ms);
	int late = 0;

	pthread_mutex_lock(&cell->calls_mutex);
	while (!atomic_load(&call->done) && late == 0) {
		if (wait_ms < 0)
			pthread_cond_wait(&call->changed, &cell->calls_mutex);
		else
			late = pthread_cond_timedwait(&call->changed, &cell->calls_mutex, &until);
	}
	pthread_mutex_unlock(&cell->calls_mutex);
	return atomic_load(&call->done);
}

/* Runs when the thread is cancelled, which happens only while it waits with the calls_mutex. */
static void await_abandon(void *cell)
{
	struct chubby *c = cell;

	cancellation_forbid();
	pthread_mutex_unlock(&c->calls_mutex);
	client_leave_all(c);
}

bool chubby_call_wait(struct chubby_call *call, int64_t wait_ms)
{
	bool done;

	if (client_enter(call->cell, NULL) != CHUBBY_OK)
		return false;
	pthread_cleanup_push(await_abandon, call->cell);
	cancellation_allow();
	done = client_call_wait_done(call, wait_ms);
	cancellation_forbid();
	pthread_cleanup_pop(0);
	client_leave(call->cell);
	return done;
}
