/*
 * Prints the steps of the specification while the simulator runs. The recorder is linked in with
 * --wrap, so neither the product nor the simulator changes.
 */
#ifndef CHUBBY_TEST_SPEC_LOCKS_RECORDER_H
#define CHUBBY_TEST_SPEC_LOCKS_RECORDER_H

#include <inttypes.h>

/* Prints the time and a step: its action, and then words of the form NAME=VALUE. See `steps`. */
void step_record(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
