#include "replica/resources/memory_limit.h"

#include <malloc.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/sysinfo.h>

#include "base/check.h"
#include "base/units.h"

/* Address space for the code of the program and its libraries. */
#define CODE_BYTES (UINT64_C(64) << 20)
#define STACK_BYTES ((size_t)1 << 20)
/* One malloc arena is allowed for each such part of a resource limit, up to ARENAS_MAX. */
#define ARENA_EVERY_BYTES (UINT64_C(2) << 30)
#define ARENAS_MAX 16

static uint64_t smaller(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

/* ---- cgroups -------------------------------------------------------------------------------- */

/* Returns the number after `key` at the start of a line; UINT64_MAX for "max", or without one. */
static uint64_t read_limit(const char *directory, const char *name, const char *key)
{
	char *path = mem_format("%s/%s", directory, name), line[128];
	FILE *f = fopen(path, "re");
	uint64_t bytes = UINT64_MAX;

	free(path);
	if (f == NULL)
		return bytes;
	while (fgets(line, sizeof(line), f) != NULL) {
		if (strncmp(line, key, strlen(key)) == 0 &&
		    number_scan(bytes_of_text(line + strlen(key)), UINT64_MAX, &bytes) > 0)
			break;
	}
	fclose(f);
	return bytes;
}

static uint64_t limit_of_group(const char *directory, bool is_v2)
{
	/* Above memory.high the kernel throttles a process so much that it loses its leases. */
	if (is_v2)
		return smaller(read_limit(directory, "memory.max", ""),
			       read_limit(directory, "memory.high", ""));
	/* The second value includes ancestors that a container cannot see. */
	return smaller(read_limit(directory, "memory.limit_in_bytes", ""),
		       read_limit(directory, "memory.stat", "hierarchical_memory_limit "));
}

/* Walks from `group` up to the cgroup `root`, which is mounted at `mount_point`. */
static uint64_t limit_of_ancestry(const char *mount_point, const char *root, const char *group,
				  bool is_v2)
{
	const size_t root_size = strcmp(root, "/") == 0 ? 0 : strlen(root);
	uint64_t bytes = UINT64_MAX;
	char *directory, *slash;

	if (strncmp(group, root, root_size) != 0 ||
	    (group[root_size] != '/' && group[root_size] != '\0'))
		return bytes;
	directory = mem_format("%s%s/", mount_point, group + root_size);
	while ((slash = strrchr(directory + strlen(mount_point), '/')) != NULL) {
		*slash = '\0';
		bytes = smaller(bytes, limit_of_group(directory, is_v2));
	}
	free(directory);
	return bytes;
}

/* Searches a comma-separated list, and destroys it. */
static bool lists_memory(char *list)
{
	while (list != NULL) {
		if (strcmp(strsep(&list, ","), "memory") == 0)
			return true;
	}
	return false;
}

/* Decodes the octal escapes of mountinfo, such as \040, in place. */
static char *unescape(char *text)
{
	char *to = text;

	for (const char *at = text; *at != '\0'; at++) {
		if (at[0] == '\\' && strspn(at + 1, "01234567") >= 3) {
			*to++ = (char)((at[1] - '0') << 6 | (at[2] - '0') << 3 | (at[3] - '0'));
			at += 3;
		} else {
			*to++ = *at;
		}
	}
	*to = '\0';
	return text;
}

/* The line is "ID PARENT DEVICE ROOT MOUNT_POINT ... - TYPE SOURCE OPTIONS". */
static uint64_t limit_of_mount(char *line, const char *group, bool is_v2)
{
	char *tail = strstr(line, is_v2 ? " - cgroup2 " : " - cgroup "), *words[5];

	if (tail == NULL || (!is_v2 && !lists_memory(strrchr(tail, ' ') + 1)))
		return UINT64_MAX;
	*tail = '\0';
	for (size_t i = 0; i < 5; i++) {
		words[i] = strsep(&line, " ");
		if (words[i] == NULL)
			return UINT64_MAX;
	}
	return limit_of_ancestry(unescape(words[4]), unescape(words[3]), group, is_v2);
}

static bool next_line(FILE *f, char **line, size_t *capacity)
{
	if (getline(line, capacity, f) <= 0)
		return false;
	(*line)[strcspn(*line, "\n")] = '\0';
	return true;
}

static uint64_t limit_of_hierarchy(const char *mountinfo_path, const char *group, bool is_v2)
{
	FILE *f = fopen(mountinfo_path, "re");
	uint64_t bytes = UINT64_MAX;
	size_t capacity = 0;
	char *line = NULL;

	if (f == NULL)
		return bytes;
	while (next_line(f, &line, &capacity))
		bytes = smaller(bytes, limit_of_mount(line, group, is_v2));
	free(line);
	fclose(f);
	return bytes;
}

uint64_t memory_limit_of_cgroups(const char *cgroup_path, const char *mountinfo_path)
{
	FILE *f = fopen(cgroup_path, "re");
	uint64_t bytes = UINT64_MAX;
	size_t capacity = 0;
	char *line = NULL;

	if (f == NULL)
		return bytes;
	/* Each line is "ID:CONTROLLERS:GROUP". Version 2 has the ID 0. */
	while (next_line(f, &line, &capacity)) {
		char *group = line;
		const bool is_v2 = strcmp(strsep(&group, ":"), "0") == 0;
		char *controllers = strsep(&group, ":");

		if (group != NULL && (is_v2 || lists_memory(controllers)))
			bytes = smaller(bytes, limit_of_hierarchy(mountinfo_path, group, is_v2));
	}
	free(line);
	fclose(f);
	return bytes;
}

/* ---- the process ---------------------------------------------------------------------------- */

static uint64_t limit_of_process(void)
{
	/* A 32-bit process runs out of addresses, whatever the machine has. */
	uint64_t bytes = SIZE_MAX > UINT32_MAX ? UINT64_MAX : UINT64_C(2) << 30;
	struct rlimit limit;

	if (getrlimit(RLIMIT_DATA, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY)
		bytes = smaller(bytes, limit.rlim_cur);
	if (getrlimit(RLIMIT_AS, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY)
		bytes = smaller(bytes, limit.rlim_cur - smaller(CODE_BYTES, limit.rlim_cur / 2));
	return bytes;
}

uint64_t memory_limit(uint32_t sharers)
{
	uint64_t bytes = memory_limit_of_cgroups("/proc/self/cgroup", "/proc/self/mountinfo");
	struct sysinfo machine;

	/* The sandbox of the systemd service hides /proc/meminfo. */
	if (sysinfo(&machine) == 0)
		bytes = smaller(bytes, (uint64_t)machine.totalram * machine.mem_unit);
	return smaller(bytes / sharers, limit_of_process());
}

void memory_limit_prepare(void)
{
	const uint64_t bytes = limit_of_process();
	pthread_attr_t attributes;

	if (bytes == UINT64_MAX)
		return;
#ifdef M_ARENA_MAX
	mallopt(M_ARENA_MAX, (int)smaller(1 + bytes / ARENA_EVERY_BYTES, ARENAS_MAX));
#endif
	CHECK(pthread_attr_init(&attributes) == 0);
	if (pthread_attr_setstacksize(&attributes, STACK_BYTES) == 0)
		(void)pthread_setattr_default_np(&attributes);
	pthread_attr_destroy(&attributes);
}
