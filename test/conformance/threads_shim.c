/*
 * A container's thread limit, for a program into which this is preloaded (LD_PRELOAD).
 *
 * No thread can be started while the file THREADS_SHIM_FILE exists. RLIMIT_NPROC cannot replace
 * this shim, because it does not apply to root.
 */
#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int pthread_create(pthread_t *restrict ret_thread, const pthread_attr_t *restrict attributes,
		   void *(*run)(void *), void *restrict context)
{
	int (*create)(pthread_t *, const pthread_attr_t *, void *(*)(void *), void *);
	const char *path = getenv("THREADS_SHIM_FILE");

	if (path != NULL && access(path, F_OK) == 0)
		return EAGAIN;
	*(void **)&create = dlsym(RTLD_NEXT, "pthread_create");
	return create(ret_thread, attributes, run, context);
}
