/* Times of the past as people write and read them: "03:12", "2026-11-21T04:05:06Z", "2h ago". */
#ifndef CHUBBY_CLI_MOMENT_H
#define CHUBBY_CLI_MOMENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MOMENT_WANTED                                                                              \
	"a time since 1970 such as 03:12, 'yesterday 03:12', 2026-11-21T04:05:06Z or 2h"
#define MOMENT_TEXT_BYTES 64

/* A time lasts as long as its last digit: "03:12" is a whole minute. Both ends belong to it. */
struct moment {
	int64_t first_unix_ms, last_unix_ms;
};

/* Reads a time. Without a zone it is local time, and without a date the last such time. The result
 * may be in the future. Returns false for a time that is ambiguous, or that the calendar or the
 * local zone skips. *ret_remark is then the cause, otherwise a warning; NULL: there is none. */
bool moment_parse(const char *text, int64_t now_unix_ms, struct moment *ret_moment,
		  const char **ret_remark);
/* Reads a length of time that has a unit. A bare number is refused, since it might mean days. */
bool span_parse(const char *text, int64_t *ret_ms);
/* Does for span_parse() what duration_cause() does. */
const char *span_cause(const char *text);
/* Writes the local time: "2026-11-21 04:05:06.250+01:00". moment_parse() can read that. */
void moment_format(int64_t unix_ms, char text[MOMENT_TEXT_BYTES]);
/* Writes "250ms", "1.500s", and from a minute on what age_format() writes. */
void span_format(int64_t ms, char text[MOMENT_TEXT_BYTES]);

#endif
