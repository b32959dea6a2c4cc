/* disk_wait: a pause before a disk that is full or not there yet is tried again. It is for work
 * that must not fail: a start, or the new start that a master gives once. */
#ifndef CHUBBY_DISK_WAIT_H
#define CHUBBY_DISK_WAIT_H

#include <stdbool.h>

/* Waits some seconds. True: the process is to stop, by SIGTERM or SIGINT. If these signals are
 * not blocked, they end it at once. */
bool disk_wait(void);

#endif
