/*
 * forks: lets a process fork while it is connected. Its child begins as if it had never used the
 * library: it closes its copies of the sockets, and may connect again. The connections of the
 * parent stay with the parent.
 */
#ifndef CHUBBY_FORKS_H
#define CHUBBY_FORKS_H

#include <sys/types.h>

/* From now on forked children begin in this way. */
void forks_watch(void);
/* Does the same as getpid(), mostly without a system call. forks_watch() was called before. */
pid_t forks_own_pid(void);

#endif
