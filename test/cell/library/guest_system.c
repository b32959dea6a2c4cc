/* What the system gives a program: signals, priorities, OpenSSL. */
#include "guest.h"

#include <dlfcn.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static sem_t told;

/* ---- a service that a callback starts ------------------------------------------------------- */

static void start(void *context, struct chubby_call *call)
{
	char program[] = "grep", word[] = "SigBlk", file[] = "/proc/self/status";
	char *const arguments[] = {program, word, file, NULL};
	int status = 1;
	pid_t pid;

	if (posix_spawnp(&pid, arguments[0], NULL, NULL, arguments, environ) == 0)
		waitpid(pid, &status, 0);
	*(int *)context = status;
	sem_post(&told);
}

/* The program comes to block a signal when it is connected already. */
int guest_starts(const char *how)
{
	struct chubby *cell = connected(NULL, NULL);
	struct chubby_call *call;
	struct chubby_error e;
	struct chubby_stat s;
	int status = 1;
	sigset_t mask;

	sem_init(&told, 0, 0);
	sigemptyset(&mask);
	sigaddset(&mask, SIGUSR1);
	pthread_sigmask(SIG_SETMASK, &mask, NULL);
	if (chubby_stat_start(opened(cell, "/ls/local/guest"), start, &status, &call, &e) !=
	    CHUBBY_OK)
		return complain("stat", &e);
	sem_wait(&told);
	if (chubby_stat_finish(call, &s, &e) != CHUBBY_OK)
		return complain("finish", &e);
	chubby_disconnect(cell);
	return status;
}

/* ---- a real-time thread --------------------------------------------------------------------- */

int guest_realtime(const char *how)
{
	const struct sched_param p = {.sched_priority = 10};
	struct chubby_lock *lock;
	cpu_set_t all, one;
	int64_t end;

	if (sched_getaffinity(0, sizeof(all), &all) != 0 || CPU_COUNT(&all) < 2)
		return 77;
	CPU_ZERO(&one);
	for (int i = 0; CPU_COUNT(&one) == 0; i++) {
		if (CPU_ISSET(i, &all))
			CPU_SET(i, &one);
	}
	if (sched_setaffinity(0, sizeof(one), &one) != 0 ||
	    sched_setscheduler(0, SCHED_FIFO, &p) != 0)
		return 77;
	lock = locked(connected(NULL, NULL), "/ls/local/guest");
	for (end = now_ms() + LEASE_MS + 500; now_ms() < end;)
		continue; /* works, and never gives way */
	return chubby_lock_is_held(lock) ? 0 : 1;
}

/* ---- OpenSSL -------------------------------------------------------------------------------- */

static void *reads(void *handle)
{
	struct chubby_stat s;

	for (;;) {
		if (chubby_stat(handle, &s, NULL) == CHUBBY_OK)
			sem_post(&told);
	}
	return NULL;
}

static struct chubby_handle *read_at_exit;

static void reads_at_exit(void)
{
	struct chubby_error e;
	struct chubby_stat s;

	if (chubby_stat(read_at_exit, &s, &e) != CHUBBY_OK)
		_Exit(complain("stat", &e));
}

/* The handler is older than any of the library's, so it runs after them. */
int guest_handler(const char *how)
{
	if (atexit(reads_at_exit) != 0)
		return 1;
	read_at_exit = opened(connected(NULL, NULL), "/ls/local/guest");
	return 0;
}

int guest_openssl(const char *how)
{
	void *library = dlopen("libcrypto.so.3", RTLD_NOW | RTLD_GLOBAL);
	int (*begin)(uint64_t, const void *) = NULL;
	void *function = library != NULL ? dlsym(library, "OPENSSL_init_crypto") : NULL;
	struct chubby_handle *h;
	pthread_t thread;

	if (function == NULL)
		return 77;
	memcpy(&begin, &function, sizeof(begin));
	if (begin(0, NULL) != 1) /* and asks for a cleanup at exit */
		return 77;
	sem_init(&told, 0, 0);
	h = opened(connected(NULL, NULL), "/ls/local/guest");
	if (pthread_create(&thread, NULL, reads, h) != 0)
		return 1;
	for (int i = 0; i < 100; i++)
		sem_wait(&told);
	return 0; /* in the middle of it */
}
