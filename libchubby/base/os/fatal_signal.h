/* Termination by a signal, also for process 1 of a container, to which the kernel does not deliver
 * signals that have no handler. */
#ifndef CHUBBY_BASE_OS_FATAL_SIGNAL_H
#define CHUBBY_BASE_OS_FATAL_SIGNAL_H

/* Makes SIGHUP, SIGINT, SIGQUIT and SIGTERM terminate process 1 like any other process, unless they
 * are ignored. A program may still block them, or install its own handlers. */
void fatal_signals_init(void);
/* Dies by the signal, or exits with 128 + `number` in process 1. Safe in a signal handler. */
_Noreturn void fatal_signal_die(int number);
/* gRPC 1.51 uses some results of malloc() without checking them. This reports such a crash as lack
 * of memory and aborts, as mem_alloc() does. Other crashes and sanitizers are not affected. */
void fatal_signal_report_no_memory(void);

#endif
