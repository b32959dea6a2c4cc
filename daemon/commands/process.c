#include "commands/process.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <sys/resource.h>

#include "support/log.h"

/* The same nice value as in deploy/chubbyd.service. */
#define PRIORITY (-10)

/* Takes as many descriptors as the system allows: each client needs one. */
static void raise_descriptor_limit(void)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < limit.rlim_max) {
		limit.rlim_cur = limit.rlim_max;
		if (setrlimit(RLIMIT_NOFILE, &limit) != 0)
			log_warning("cannot raise the limit of open files: %s", strerror(errno));
	}
}

/* Raises the priority: leases must be renewed in time, whatever else wants a processor here. A
 * priority that somebody chose stays, and the system refuses this to ordinary users. */
static void raise_priority(void)
{
	errno = 0;
	if (getpriority(PRIO_PROCESS, 0) == 0 && errno == 0)
		(void)setpriority(PRIO_PROCESS, 0, PRIORITY);
}

/* Forbids core files: they would hold keys, and outlive them. Besides, a debugger of the same user
 * cannot read a process that is not dumpable. LeakSanitizer works as such a debugger. */
static void forbid_core_files(void)
{
	const struct rlimit none = {0, 0};

	if (setrlimit(RLIMIT_CORE, &none) != 0)
		log_warning("cannot forbid core files: %s", strerror(errno));
#ifndef __SANITIZE_ADDRESS__
	prctl(PR_SET_DUMPABLE, 0);
#endif
}

void process_prepare(bool dies_with_parent, bool hides_memory)
{
	if (dies_with_parent)
		prctl(PR_SET_PDEATHSIG, SIGTERM);
	raise_descriptor_limit();
	raise_priority();
	if (hides_memory)
		forbid_core_files();
}

const char *process_program(void)
{
	/* The kernel reports no interpreter if it started the dynamic loader itself. */
	return getauxval(AT_BASE) == 0 ? program_invocation_name : "/proc/self/exe";
}
