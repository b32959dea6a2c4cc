/* The parts of a written date and time. moment_words.c finds them, and moment.c gives them a place
 * in the calendar. */
#ifndef CHUBBY_CLI_MOMENT_WORDS_H
#define CHUBBY_CLI_MOMENT_WORDS_H

#include <stdbool.h>
#include <stdint.h>

#define NOT_WRITTEN (-1)

/* Each int may be NOT_WRITTEN. */
struct moment_words {
	int year, month, day; /* as people count them */
	int weekday;          /* 0: Sunday */
	int days_ago;         /* "today" or "yesterday" */
	int hour, minute, second;
	int64_t ms;        /* within the second */
	int64_t length_ms; /* of the last digit of the clock; 0: there is no clock */
	bool has_offset;
	int64_t east_s;
	char zone[8]; /* a name such as "CET", in capitals; empty: none, or the offset says more */
};

/* Reads the parts, in any order. On failure *ret_cause may be set to what is wrong. */
bool moment_words_read(const char *text, struct moment_words *ret_words, const char **ret_cause);
/* Reads what may follow whole seconds into `ms` and `length_ms`. Returns the rest of the text. */
const char *moment_fraction_read(const char *text, struct moment_words *w);

#endif
