/*
 * gRPC locks with the mutexes of Abseil. Debian builds that with its deadlock detector, which keeps
 * all mutexes that were ever locked together in one graph, behind one lock for all threads. With
 * some thousand connections that come at once it takes most of the time of the thread that accepts
 * them.
 */
#include "net/compat/compat.h"

#include <dlfcn.h>
#include <stdio.h>
#include <string.h>

/* Debian's packages put a number of their own into the name: "debian3" in release 12. */
#define PACKAGES_MAX 99

/* Calls what in C++ is absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore). */
void abseil_detect_no_deadlocks(void)
{
	for (int i = 1; i <= PACKAGES_MAX; i++) {
		char inside[16], symbol[96];
		int length = snprintf(inside, sizeof(inside), "debian%d", i);
		void *found;
		void (*set_mode)(int);

		snprintf(symbol, sizeof(symbol),
			 "_ZN4absl%d%s29SetMutexDeadlockDetectionModeENS0_15OnDeadlockCycleE",
			 length, inside);
		found = dlsym(RTLD_DEFAULT, symbol);
		if (found == NULL)
			continue;
		memcpy(&set_mode, &found, sizeof(set_mode));
		set_mode(0);
		return;
	}
}
