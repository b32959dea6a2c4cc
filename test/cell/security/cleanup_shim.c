/*
 * Aborts a program in which OpenSSL frees its global state at exit. That cleanup races with the
 * threads of gRPC that are still ending, but the race is too rare for a test to wait for.
 * OpenSSL 4 has no such cleanup.
 */
#include <dlfcn.h>
#include <openssl/opensslv.h>
#include <stdlib.h>
#include <string.h>

__attribute__((constructor)) static void forbid_cleanup(void)
{
#if OPENSSL_VERSION_MAJOR < 4
	void *found = dlsym(RTLD_DEFAULT, "OPENSSL_atexit");
	int (*on_cleanup)(void (*handler)(void));

	memcpy(&on_cleanup, &found, sizeof(on_cleanup));
	if (on_cleanup == NULL || on_cleanup(abort) != 1)
		abort();
#endif
}
