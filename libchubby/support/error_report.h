/*
 * Reports errors to callers of chubby.h.
 */
#ifndef CHUBBY_ERROR_REPORT_H
#define CHUBBY_ERROR_REPORT_H

#include "chubby.h"

/* Fills in `ret_error` (may be NULL) and returns the code. */
__attribute__((format(printf, 3, 4))) enum chubby_code error_report(struct chubby_error *ret_error,
								    enum chubby_code code,
								    const char *format, ...);

#endif
