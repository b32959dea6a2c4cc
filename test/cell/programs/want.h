/* Test programs check properties with these, and ask their test to act. */
#ifndef CHUBBY_TEST_WANT_H
#define CHUBBY_TEST_WANT_H

#include "chubby.h"

/* These end the program with status 1 if the property does not hold. The functions of the library
 * get `&error`. */
#define WANT(condition) want(__FILE__, __LINE__, condition, #condition)
#define WANT_CODE(code, wanted) want_code(__FILE__, __LINE__, code, wanted)
#define WANT_OK(code) WANT_CODE(code, CHUBBY_OK)

extern _Thread_local struct chubby_error error;

void want(const char *file, int line, bool holds, const char *what);
void want_code(const char *file, int line, enum chubby_code code, enum chubby_code wanted);
/* Lets the test do something (lib/events.py), and waits until it is done. */
void ask(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
