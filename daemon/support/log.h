/*
 * Writes the log: one line for each event, on standard error.
 *
 * The pure layers do not log; they return notes. Thread-safe. Levels: error (something was lost or
 * refused), warning (the program goes on in another way), info (for operators), debug.
 */
#ifndef CHUBBY_BASE_LOG_H
#define CHUBBY_BASE_LOG_H

#include <stdbool.h>

enum log_level { LOG_LEVEL_ERROR, LOG_LEVEL_WARNING, LOG_LEVEL_INFO, LOG_LEVEL_DEBUG };

enum log_form {
	LOG_FORM_PLAIN,   /* LEVEL message: the default */
	LOG_FORM_TEXT,    /* 2026-12-23T01:26:52.123Z LEVEL message */
	LOG_FORM_JOURNAL, /* <N>message: the journal adds the time, and keeps the level as N */
	LOG_FORM_JSON,    /* {"time":"…","level":"info","message":"…"} */
};

/* Call this once, before threads exist. `prefix` (may be NULL) is borrowed for ever. */
void log_configure(enum log_level most_verbose, const char *prefix);
/* Changes the level, at any time. */
void log_level_set(enum log_level most_verbose);
void log_form_set(enum log_form form);
/* Whether standard error leads to systemd's journal, as JOURNAL_STREAM says. */
bool log_goes_to_journal(void);

__attribute__((format(printf, 2, 3))) void log_write(enum log_level level, const char *format, ...);

#define log_error(...) log_write(LOG_LEVEL_ERROR, __VA_ARGS__)
#define log_warning(...) log_write(LOG_LEVEL_WARNING, __VA_ARGS__)
#define log_info(...) log_write(LOG_LEVEL_INFO, __VA_ARGS__)
#define log_debug(...) log_write(LOG_LEVEL_DEBUG, __VA_ARGS__)

#endif
