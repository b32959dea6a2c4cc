#include "meter.h"

#include "base/check.h"
#include "base/time.h"

#include <fcntl.h>
#include <limits.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#ifdef LIMITS_CALLGRIND
#include <valgrind/callgrind.h>
#else
#define CALLGRIND_START_INSTRUMENTATION CHECK_UNREACHABLE("built without callgrind.h")
#define VALGRIND_MONITOR_COMMAND(command) 0
#endif

static int callgrind_log = -1;

void meter_begin(void)
{
	const char *prefix = getenv("LIMITS_LOG");
	char path[PATH_MAX];

	if (prefix == NULL)
		return;
	snprintf(path, sizeof(path), "%s.%d", prefix, (int)getpid());
	callgrind_log = open(path, O_RDONLY | O_CLOEXEC);
	CHECK(callgrind_log >= 0 && unlink(path) == 0);
	CALLGRIND_START_INSTRUMENTATION;
}

/* Callgrind has no request that returns its count, but it writes it into its log. */
static uint64_t instructions(void)
{
	static const char label[] = "events-1: ";
	char text[8192];
	const char *found;
	ssize_t size;

	(void)VALGRIND_MONITOR_COMMAND("status internal");
	size = read(callgrind_log, text, sizeof(text) - 1);
	CHECK(size > 0 && (size_t)size < sizeof(text) - 1);
	text[size] = '\0';
	found = strstr(text, label);
	CHECK(found != NULL);
	return strtoull(found + strlen(label), NULL, 10);
}

uint64_t meter_read(void)
{
	struct timespec t;

	if (callgrind_log >= 0)
		return instructions();
	CHECK(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t) == 0);
	return (uint64_t)(t.tv_sec * NS_PER_S + t.tv_nsec);
}

int64_t meter_memory(void)
{
	const struct mallinfo2 info = mallinfo2();

	return (int64_t)(info.uordblks + info.hblkhd);
}
