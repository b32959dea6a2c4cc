/* What all unit tests may use beside cmocka. */
#ifndef CHUBBY_TEST_UNIT_CASES_H
#define CHUBBY_TEST_UNIT_CASES_H

#include <stdbool.h>

/* Whether time bounds are enforced, as in the release gate and the soak tests. */
bool cases_are_timed(void);

/* For a bound on a measured time, which a busy machine breaks. */
#define assert_in_time(condition) assert_true(!cases_are_timed() || (condition))

#endif
