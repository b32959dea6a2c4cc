/* What all unit tests may use beside cmocka. */
#ifndef CHUBBY_TEST_UNIT_CASES_H
#define CHUBBY_TEST_UNIT_CASES_H

#include <stdbool.h>

/* Whether `test/run --nightly` runs the test. */
bool cases_nightly(void);

/* For a bound on a measured time, which a busy machine breaks: only the nightly run asserts it. */
#define assert_in_time(condition) assert_true(!cases_nightly() || (condition))

#endif
