/* Watches the process that started this one: must this one end with it, and has it ended? */
#ifndef CHUBBY_CLI_PARENT_H
#define CHUBBY_CLI_PARENT_H

#include <stdbool.h>
#include <sys/types.h>

struct parent {
	pid_t pid; /* 0: none is watched */
	int fd;    /* a pidfd, readable when it has ended; -1: the kernel has none */
};

/* Tells whether this process looks as if it was started to outlive its parent: hangups are ignored
 * (nohup), it leads a session of its own (setsid, systemd), or the parent is gone already. */
bool parent_is_to_be_outlived(void);
void parent_watch(struct parent *p);
bool parent_is_gone(const struct parent *p);
void parent_forget(struct parent *p);

#endif
