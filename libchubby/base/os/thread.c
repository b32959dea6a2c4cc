#include "base/os/thread.h"

#include <dirent.h>
#include <errno.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/check.h"

struct beginning {
	void *(*function)(void *argument);
	void *argument;
};

/* Number of running threads that began here. */
static atomic_uint running;
static _Thread_local bool is_own;

/* The processors that the program was started with; none: not known. They are noted early, since
 * the thread that begins another one may have bound itself to one of them. */
static cpu_set_t processors;

__attribute__((constructor)) static void processors_note(void)
{
	if (sched_getaffinity(0, sizeof(processors), &processors) != 0)
		CPU_ZERO(&processors);
}

static void thread_ends(void *unused)
{
	(void)unused;
	atomic_fetch_sub(&running, 1);
}

static void *thread_main(void *argument)
{
	struct beginning b = *(struct beginning *)argument;
	void *result;

	free(argument);
	is_own = true;
	(void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, NULL);
	/* A callback of the application may end this thread. */
	pthread_cleanup_push(thread_ends, NULL);
	result = b.function(b.argument);
	pthread_cleanup_pop(1);
	return result;
}

/* Whether the calling thread has bound itself to other processors than the program began with. */
static bool is_bound(cpu_set_t *own)
{
	return CPU_COUNT(&processors) > 0 && sched_getaffinity(0, sizeof(*own), own) == 0 &&
	       !CPU_EQUAL(own, &processors);
}

/* Sets the priority of an ordinary thread. Otherwise the new thread would inherit that of the
 * thread that begins it. */
static void make_ordinary(pthread_attr_t *a)
{
	const struct sched_param none = {.sched_priority = 0};
	/* The function of musl for this always fails. */
	int policy = (int)syscall(SYS_sched_getscheduler, 0) & ~SCHED_RESET_ON_FORK;

	if (policy == SCHED_FIFO || policy == SCHED_RR) {
		(void)pthread_attr_setinheritsched(a, PTHREAD_EXPLICIT_SCHED);
		(void)pthread_attr_setschedpolicy(a, SCHED_OTHER);
		(void)pthread_attr_setschedparam(a, &none);
	}
}

/* Creates a thread in which all signals are blocked; on the program's processors if `unbinds`. */
#if defined(__GLIBC__) && __GLIBC_MINOR__ >= 32
static int create(pthread_attr_t *a, bool unbinds, struct beginning *b, pthread_t *ret_thread)
{
	cpu_set_t own;
	sigset_t all;

	sigfillset(&all);
	(void)pthread_attr_setsigmask_np(a, &all);
	if (unbinds && is_bound(&own))
		(void)pthread_attr_setaffinity_np(a, sizeof(processors), &processors);
	return pthread_create(ret_thread, a, thread_main, b);
}
#else
/* That of glibc. The 128 KiB of musl may be too few for OpenSSL, or for a callback. */
#define STACK_BYTES ((size_t)8 << 20)

/* musl and older versions of glibc lack these attributes, so the new thread inherits its signal
 * mask and its processors from the calling thread. */
static int create(pthread_attr_t *a, bool unbinds, struct beginning *b, pthread_t *ret_thread)
{
	cpu_set_t own;
	const bool moved = unbinds && is_bound(&own) &&
			   sched_setaffinity(0, sizeof(processors), &processors) == 0;
	sigset_t all, before;
	int error;

	(void)pthread_attr_setstacksize(a, STACK_BYTES);
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	error = pthread_create(ret_thread, a, thread_main, b);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	if (moved)
		(void)sched_setaffinity(0, sizeof(own), &own);
	return error;
}
#endif

bool thread_begin(void *(*function)(void *argument), void *argument, pthread_t *ret_thread)
{
	const int kind = ret_thread != NULL ? PTHREAD_CREATE_JOINABLE : PTHREAD_CREATE_DETACHED;
	struct beginning *b = mem_alloc(sizeof(*b));
	pthread_attr_t wanted, plain;
	pthread_t thread;
	int error;

	*b = (struct beginning){function, argument};
	pthread_attr_init(&wanted);
	pthread_attr_init(&plain);
	(void)pthread_attr_setdetachstate(&wanted, kind);
	(void)pthread_attr_setdetachstate(&plain, kind);
	make_ordinary(&wanted);
	atomic_fetch_add(&running, 1);
	error = create(&wanted, true, b, &thread);
	/* These processors may not exist any more, or may be forbidden by now. */
	if (error == EINVAL || error == EPERM)
		error = create(&plain, false, b, &thread);
	pthread_attr_destroy(&wanted);
	pthread_attr_destroy(&plain);
	if (error != 0) {
		atomic_fetch_sub(&running, 1);
		free(b);
		return false;
	}
	if (ret_thread != NULL)
		*ret_thread = thread;
	return true;
}

bool thread_is_own(void)
{
	return is_own;
}

bool thread_is_alone(void)
{
	DIR *all = is_own ? NULL : opendir("/proc/self/task");
	uint32_t count = 0;
	const struct dirent *e;

	if (all == NULL)
		return false;
	while ((e = readdir(all)) != NULL)
		count += e->d_name[0] != '.' ? 1 : 0;
	closedir(all);
	return count <= 1 + atomic_load(&running);
}

void thread_forked(void)
{
	atomic_store(&running, is_own ? 1 : 0);
}
