/* Measures work: in instructions under callgrind, and otherwise in nanoseconds of processor
 * time. */
#ifndef CHUBBY_TEST_LIMITS_METER_H
#define CHUBBY_TEST_LIMITS_METER_H

#include <stdint.h>

/* Callgrind runs the program faster until this is called. Its log must be the file that
 * LIMITS_LOG names. */
void meter_begin(void);
uint64_t meter_read(void);
/* Returns the bytes that the program has allocated, and not freed. */
int64_t meter_memory(void);

#endif
