/*
 * The two clocks, for the rim only: no pure library may reference these.
 */
#ifndef CHUBBY_BASE_CLOCK_H
#define CHUBBY_BASE_CLOCK_H

#include <pthread.h>
#include <stdint.h>

/* Returns nanoseconds of the hardware's counter, with the time that the machine was suspended.
 * Nothing that sets or slews the system's clocks, such as NTP, changes them. They never go back.
 * Thread-safe. */
int64_t clock_now_ns(void);

/* Returns how long to wait now, before looking at the clock again; 0: `until_ns` has come. A
 * long wait is made in steps, since the system's timers use a clock that may be slewed, by a
 * tenth at most. */
int64_t clock_step_ns(int64_t until_ns, int64_t now_ns);
/* Does the same for a timerfd on CLOCK_BOOTTIME, which also expires when the time passed in a
 * suspension. It expires for the next step, or at once if `until_ns` has come. */
void clock_timer_set(int timer, int64_t until_ns, int64_t now_ns);

/* The wall clock in milliseconds since 1970, for display only. Thread-safe. */
int64_t clock_wall_unix_ms(void);

/* Fills `ret_data` from the kernel's random source; stops the process if there is none. */
void clock_random_bytes(void *ret_data, uint32_t size_bytes);
/* Initializes a condition whose timed waits count on CLOCK_MONOTONIC. */
void clock_condition_init(pthread_cond_t *condition);

#endif
