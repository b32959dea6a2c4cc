/* memory_limit: finds out how much memory this process may use. */
#ifndef CHUBBY_REPLICA_RESOURCES_MEMORY_LIMIT_H
#define CHUBBY_REPLICA_RESOURCES_MEMORY_LIMIT_H

#include <stdint.h>

/* Returns the smallest of physical memory, the cgroup limits, RLIMIT_DATA and RLIMIT_AS. The first
 * two are divided among `sharers` processes. Reads files, so the event loop must not call it. */
uint64_t memory_limit(uint32_t sharers);
/* Returns the smallest limit of a process's cgroups (v1 and v2) and their visible ancestors, or
 * UINT64_MAX. The arguments are the paths of its files `cgroup` and `mountinfo` in /proc. */
uint64_t memory_limit_of_cgroups(const char *cgroup_path, const char *mountinfo_path);
/* Resource limits count memory that is only reserved. If there is such a limit, this keeps thread
 * stacks and malloc arenas from using it up. Call it before the first thread starts. */
void memory_limit_prepare(void);

#endif
