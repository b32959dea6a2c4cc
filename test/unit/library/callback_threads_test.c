/*
 * The threads of callbacks: one for all that are quick, and nobody waits for another's slow one.
 * The test is the library thread.
 */
#include "support/callback_threads.h"

#include <poll.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/clock.h"

#define MANY 100

struct session {
	struct callback_threads_member member;
	uint32_t owed, told; /* the threads' mutex */
	bool slow;
	sem_t inside, go_on, done;
	pthread_t thread; /* which told it last */
};

static bool tell(struct callback_threads_member *m)
{
	struct session *s = (struct session *)(void *)m; /* its first member */

	s->owed--;
	callback_threads_unlock();
	if (s->slow) {
		sem_post(&s->inside);
		sem_wait(&s->go_on);
	}
	callback_threads_lock();
	s->told++;
	s->thread = pthread_self();
	sem_post(&s->done);
	return s->owed > 0;
}

static void session_join(struct session *s, bool slow)
{
	*s = (struct session){.member.deliver = tell, .slow = slow};
	sem_init(&s->inside, 0, 0);
	sem_init(&s->go_on, 0, 0);
	sem_init(&s->done, 0, 0);
	callback_threads_lock();
	callback_threads_add(&s->member);
	callback_threads_unlock();
}

static void session_owe(struct session *s, uint32_t count)
{
	callback_threads_lock();
	s->owed += count;
	callback_threads_ready(&s->member);
	callback_threads_unlock();
}

static void session_leave(struct session *s)
{
	callback_threads_remove(&s->member);
	assert_int_equal(s->owed, 0);
	sem_destroy(&s->inside);
	sem_destroy(&s->go_on);
	sem_destroy(&s->done);
}

/* One is inside a slow callback, and stays there. */
static void hold_up(struct session *s)
{
	session_join(s, true);
	session_owe(s, 1);
	sem_wait(&s->inside);
}

static void let_go(struct session *s)
{
	sem_post(&s->go_on);
	sem_wait(&s->done);
}

static void quick_ones_share_a_thread(void **state)
{
	static struct session sessions[MANY];

	(void)state;
	(void)callback_threads_watch();
	for (uint32_t i = 0; i < MANY; i++)
		session_join(&sessions[i], false);
	for (uint32_t round = 0; round < 3; round++) {
		for (uint32_t i = 0; i < MANY; i++)
			session_owe(&sessions[i], 2);
		for (uint32_t i = 0; i < 2 * MANY; i++)
			sem_wait(&sessions[i / 2].done);
	}
	for (uint32_t i = 0; i < MANY; i++) {
		callback_threads_lock();
		assert_int_equal(sessions[i].told, 6);
		assert_true(pthread_equal(sessions[i].thread, sessions[0].thread));
		callback_threads_unlock();
	}
	for (uint32_t i = 0; i < MANY; i++)
		session_leave(&sessions[i]);
	assert_int_equal(callback_threads_watch(), TIME_NEVER);
}

/* As the library thread does. */
static void watch_until(sem_t *what)
{
	while (sem_trywait(what) != 0) {
		int64_t due_ns = callback_threads_watch(), now_ns = clock_now_ns();

		assert_true(due_ns == TIME_NEVER || due_ns <= now_ns + CALLBACK_DELAY_MAX_NS);
		poll(NULL, 0, 1);
	}
}

static void nobody_waits_behind_a_slow_one(void **state)
{
	struct session slow, quick;

	(void)state;
	(void)callback_threads_watch();
	hold_up(&slow);
	session_join(&quick, false);
	session_owe(&quick, 1);
	watch_until(&quick.done);
	/* From now on it is known that the first thread does not come: nobody has to look. */
	for (int i = 0; i < 20; i++) {
		session_owe(&quick, 1);
		sem_wait(&quick.done);
	}
	let_go(&slow);
	session_leave(&slow);
	session_leave(&quick);
}

/* All are told that the cell does not answer, and all ask it something at once. */
static void many_slow_ones_are_all_told(void **state)
{
	static struct session sessions[MANY];

	(void)state;
	(void)callback_threads_watch();
	for (uint32_t i = 0; i < MANY; i++) {
		session_join(&sessions[i], true);
		session_owe(&sessions[i], 1);
	}
	for (uint32_t i = 0; i < MANY; i++)
		watch_until(&sessions[i].inside);
	for (uint32_t i = 0; i < MANY; i++)
		let_go(&sessions[i]);
	for (uint32_t i = 0; i < MANY; i++)
		session_leave(&sessions[i]);
}

static void *owe_one(void *context)
{
	session_owe(context, 1);
	return NULL;
}

/* The library thread would not look: it may be asleep until the next KeepAlive. */
static void who_does_not_watch_gets_a_thread_at_once(void **state)
{
	struct session slow, quick;
	pthread_t application;

	(void)state;
	(void)callback_threads_watch();
	hold_up(&slow);
	session_join(&quick, false);
	assert_int_equal(pthread_create(&application, NULL, owe_one, &quick), 0);
	sem_wait(&quick.done);
	pthread_join(application, NULL);
	let_go(&slow);
	session_leave(&quick);
	session_leave(&slow);
}

static void *leave(void *context)
{
	session_leave(context);
	return NULL;
}

/* Nobody watches any more when the last sessions of a process go. */
static void who_leaves_is_told_all(void **state)
{
	struct session slow, others[3], leaves;

	(void)state;
	(void)callback_threads_watch();
	hold_up(&slow);
	for (int i = 0; i < 3; i++) {
		session_join(&others[i], true);
		session_owe(&others[i], 1);
	}
	session_join(&leaves, false);
	session_owe(&leaves, 50);
	session_leave(&leaves);
	assert_int_equal(leaves.told, 50);
	let_go(&slow);
	session_leave(&slow);
	for (int i = 0; i < 3; i++) {
		sem_post(&others[i].go_on);
		session_leave(&others[i]);
		assert_int_equal(others[i].told, 1);
	}
}

/* However much it is still owed. */
static void who_leaves_holds_nobody_up(void **state)
{
	struct session leaves, other;
	pthread_t application;

	(void)state;
	(void)callback_threads_watch();
	session_join(&leaves, true);
	session_join(&other, false);
	session_owe(&leaves, 3);
	sem_wait(&leaves.inside);
	assert_int_equal(pthread_create(&application, NULL, leave, &leaves), 0);
	session_owe(&other, 1);
	sem_post(&leaves.go_on);
	sem_wait(&other.done); /* before the second of the three has ended */
	sem_post(&leaves.go_on);
	sem_post(&leaves.go_on);
	pthread_join(application, NULL);
	assert_int_equal(leaves.told, 3);
	/* Who has left gets no thread any more. */
	callback_threads_lock();
	callback_threads_add(&leaves.member);
	callback_threads_unlock();
	assert_false(leaves.member.joined);
	session_leave(&other);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(quick_ones_share_a_thread),
		cmocka_unit_test(nobody_waits_behind_a_slow_one),
		cmocka_unit_test(many_slow_ones_are_all_told),
		cmocka_unit_test(who_does_not_watch_gets_a_thread_at_once),
		cmocka_unit_test(who_leaves_is_told_all),
		cmocka_unit_test(who_leaves_holds_nobody_up),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
