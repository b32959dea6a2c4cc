#include "driver/forks.h"

#include <pthread.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/check.h"
#include "base/os/names.h"
#include "base/os/thread.h"
#include "driver/cache.h"
#include "support/callback_threads.h"
#include "driver/library_thread.h"
#include "support/session_file.h"
#include "support/tls_choice.h"
#include "transport/descriptors.h"
#include "transport/openssl.h"

static pthread_once_t watched = PTHREAD_ONCE_INIT;
/* Lies in a page that the kernel fills with zeros in every child, also in one of a bare clone().
 * NULL: this kernel cannot do that. */
static _Atomic(pid_t) *known_pid;

/* Resets the library in a child. Its only thread is the one that forked, so everything that
 * other threads held, or were changing, is made again. */
static void child_begins(void)
{
	if (known_pid != NULL)
		atomic_store(known_pid, 0); /* emulators accept the advice, and ignore it */
	descriptors_forked();
	openssl_forked();
	tls_choice_forked();
	names_forked();
	thread_forked();
	callback_threads_forked();
	library_thread_forked();
	cache_exit_forked();
	session_files_forked();
}

static void begin(void)
{
	names_fork_begin();
	openssl_fork_begin();
	descriptors_fork_begin();
}

static void end(void)
{
	descriptors_fork_end();
	openssl_fork_end();
	names_fork_end();
}

static void known_pid_map(void)
{
	void *page = mmap(NULL, sizeof(*known_pid), PROT_READ | PROT_WRITE,
			  MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	if (page == MAP_FAILED)
		return;
	if (madvise(page, sizeof(*known_pid), MADV_WIPEONFORK) == 0)
		known_pid = page;
	else
		munmap(page, sizeof(*known_pid));
}

pid_t forks_own_pid(void)
{
	if (known_pid == NULL)
		return getpid();
	if (atomic_load(known_pid) == 0)
		atomic_store(known_pid, getpid());
	return atomic_load(known_pid);
}

static void watch(void)
{
	known_pid_map();
	CHECK(pthread_atfork(begin, end, child_begins) == 0);
}

void forks_watch(void)
{
	pthread_once(&watched, watch);
}
