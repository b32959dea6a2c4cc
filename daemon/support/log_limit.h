/*
 * log_limit: which of many similar lines are written to the log. Whoever reaches a port can cause
 * such lines as often as it likes, and so can another replica.
 *
 * A line is written once, and again after a pause. Pure: time is given.
 */
#ifndef CHUBBY_BASE_LOG_LIMIT_H
#define CHUBBY_BASE_LOG_LIMIT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/time.h"

#define LOG_PAUSE_FIRST_NS (60 * NS_PER_S)
#define LOG_PAUSE_MAX_NS (3600 * NS_PER_S)

/* When one line was written last. Zeroed storage: never. */
struct log_pause {
	int64_t written_ns;
	int64_t pause_ns; /* before the same line is written again */
};

/* Notes that the line is written now. `same`: as last time, so the pause doubles. */
void log_pause_begin(struct log_pause *p, bool same, int64_t now_ns);
bool log_pause_is_over(const struct log_pause *p, int64_t now_ns);

#define LOG_LIMIT_REMEMBERED 64
/* New lines that may be written in a row, and the time after which there may be one more. */
#define LOG_LIMIT_NEW_MAX 10
#define LOG_LIMIT_NEW_EVERY_NS (10 * NS_PER_S)

/* The lines of one source. Zeroed storage is a good beginning. */
struct log_limit {
	struct log_limit_line {
		uint64_t hash; /* 0: none */
		struct log_pause pause;
	} lines[LOG_LIMIT_REMEMBERED];
	int64_t full_ns; /* when LOG_LIMIT_NEW_MAX new lines are allowed again */
};

/* Whether a line that anybody can cause is to be written now. The pauses grow from a minute to an
 * hour, and few new lines are written in a row. */
bool log_limit_allows(struct log_limit *l, const char *line, int64_t now_ns);

/* Whether a note of the engine is to be written now. A note that ends with "; ignored" is about a
 * message of another replica: it is written once a minute. All other notes are always written. */
bool log_limit_allows_note(struct log_limit *l, const char *note, int64_t now_ns);

#endif
