/*
 * units: reads and writes numbers, times and sizes, in the same forms for all programs.
 *
 * A parser returns false for any other text and for a value beyond its limit, and then leaves its
 * result untouched. The decimal point is a point, whatever the program's locale says.
 */
#ifndef CHUBBY_BASE_UNITS_H
#define CHUBBY_BASE_UNITS_H

#include "base/bytes.h"

/* A year: longer than any wait that makes sense, and far from overflow. */
#define DURATION_MAX_MS (INT64_C(1000) * 3600 * 24 * 365)

/* Reads the digits at the start of the text. Returns how many there are; 0: none, or too large a
 * number. */
size_t number_scan(struct bytes text, uint64_t max, uint64_t *ret_number);
/* Reads digits, with nothing around them. */
bool number_parse(const char *text, uint64_t *ret_number);
/* Also allows blanks and a sign before the digits, as chubbyd always has. */
bool integer_parse(const char *text, int64_t min, int64_t max, int64_t *ret_number);
/* Reads "250ms", "1.5m", "1d", "2w", "1h30m", "2 hours" or "PT30M". A bare number is seconds. The
 * limit is for the parts before the points; that of duration_parse() is DURATION_MAX_MS. */
bool duration_parse_within(const char *text, int64_t max_ms, int64_t *ret_ms);
bool duration_parse(const char *text, int64_t *ret_ms);
/* Returns why a duration is ambiguous, and what to write; NULL if it is none at all, or valid. */
const char *duration_cause(const char *text);
/* Reads "65536", "64K" or "64KiB", and so on with M and G. */
bool size_parse(const char *text, uint64_t max_bytes, uint64_t *ret_bytes);

/* Writes "59s", "1m05s", "2h30m" or "3d04h". */
void age_format(int64_t ms, char *text, size_t size_bytes);
/* Writes "512 bytes", "1.5 KiB" or "16.0 MiB". */
void size_format(uint64_t bytes, char *text, size_t size_bytes);

enum utc_form {
	UTC_ISO,       /* 2026-11-21T04:05:06Z */
	UTC_ISO_MS,    /* 2026-11-21T04:05:06.250Z */
	UTC_FILE_NAME, /* 20261121T040506Z */
	UTC_SECONDS,   /* 2026-11-21 04:05:06 */
	UTC_MINUTES,   /* 2026-11-21 04:05 UTC */
};

#define UTC_TEXT_BYTES 32

/* Writes the time, or "-" if it does not fit. Returns `text`. */
char *utc_format(int64_t unix_ms, enum utc_form form, char *text, size_t size_bytes);

#endif
