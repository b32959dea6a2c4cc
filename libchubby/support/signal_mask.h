/*
 * signal_mask: finds which signals the application blocks.
 *
 * Signals belong to the application, and the library's threads block them all. But a program that a
 * callback starts inherits the mask of its thread, for ever: a service that starts with SIGTERM
 * blocked can only be killed. So callbacks run with the mask of the program's first thread, to
 * which the system prefers to deliver signals.
 */
#ifndef CHUBBY_SIGNAL_MASK_H
#define CHUBBY_SIGNAL_MASK_H

#include <signal.h>

/* Notes the mask of the calling thread, one of the application that connects. It counts if the
 * system does not tell the mask of the first thread. */
void signal_mask_note(void);
/* Gives the application's mask to the calling thread, if that is a thread of the library.
 * signal_mask_restore() needs the former mask. */
void signal_mask_adopt(sigset_t *ret_former);
void signal_mask_restore(const sigset_t *former);

#endif
