/* What all unit tests may use beside cmocka. */
#ifndef CHUBBY_TEST_UNIT_CASES_H
#define CHUBBY_TEST_UNIT_CASES_H

#include <stdbool.h>

/* States a bound on a measured time, which only CHUBBY_TEST_TIMED=1 enforces. The case continues,
 * and the test fails by time, so that test/run repeats it once. */
#define assert_in_time(condition) cases_check_time(condition, #condition)
void cases_check_time(bool holds, const char *condition);

#endif
