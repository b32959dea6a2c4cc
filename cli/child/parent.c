#include "parts.h"

#include <sys/syscall.h>
#include <unistd.h>

/* Tells whether the parent is gone. An orphan belongs to process 1, or to a process that collects
 * orphans, as systemd's for each user:
 * neither is in the session in which the orphan was started. */
static bool is_orphan(void)
{
	return getppid() <= 1 || (getsid(0) != getpid() && getsid(getppid()) != getsid(0));
}

bool parent_is_to_be_outlived(void)
{
	struct sigaction on_hangup;

	return getsid(0) == getpid() || is_orphan() ||
	       (sigaction(SIGHUP, NULL, &on_hangup) == 0 && on_hangup.sa_handler == SIG_IGN);
}

void parent_watch(struct parent *p)
{
	/* If the parent is gone already, no process has this number. */
	p->pid = getsid(0) != getpid() && getsid(getppid()) != getsid(0) ? -1 : getppid();
	p->fd = p->pid > 0 ? (int)syscall(SYS_pidfd_open, p->pid, 0) : -1;
}

bool parent_is_gone(const struct parent *p)
{
	return p->pid != 0 && getppid() != p->pid;
}

void parent_forget(struct parent *p)
{
	if (p->fd >= 0)
		close(p->fd);
	*p = (struct parent){.pid = 0, .fd = -1};
}
