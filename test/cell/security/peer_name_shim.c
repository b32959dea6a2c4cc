/*
 * Simulates a gRPC that names connections in a new way (LD_PRELOAD). With PEER_NAME_AFTER=N, the
 * first N names are still the usual ones.
 */
#include <dlfcn.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#define SHIM __attribute__((visibility("default")))

SHIM char *grpc_call_get_peer(void *call);

SHIM char *grpc_call_get_peer(void *call)
{
	static atomic_long calls;
	const char *after = getenv("PEER_NAME_AFTER");
	void *found = dlsym(RTLD_NEXT, "grpc_call_get_peer");
	char *(*usual)(void *);

	if (after == NULL || atomic_fetch_add(&calls, 1) >= strtol(after, NULL, 10))
		return strdup("unix:");
	memcpy(&usual, &found, sizeof(usual));
	return usual(call);
}
