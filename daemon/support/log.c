#include "log.h"

#include <errno.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/utf8.h"
#include "base/units.h"

/* Longer messages are cut. */
#define LOG_MESSAGE_BYTES 2048
/* In JSON a quotation mark takes two bytes. */
#define LOG_LINE_BYTES (2 * LOG_MESSAGE_BYTES + 128)

/* The settings of the log. */
static atomic_int most_verbose_level = LOG_LEVEL_INFO;
static atomic_int line_form = LOG_FORM_PLAIN;
static const char *line_prefix;

static const struct {
	const char *name, *lower;
	int journal; /* as syslog(3) numbers it */
} levels[] = {
	[LOG_LEVEL_ERROR] = {"ERROR", "error", 3},
	[LOG_LEVEL_WARNING] = {"WARNING", "warning", 4},
	[LOG_LEVEL_INFO] = {"INFO", "info", 6},
	[LOG_LEVEL_DEBUG] = {"DEBUG", "debug", 7},
};

void log_configure(enum log_level most_verbose, const char *prefix)
{
	most_verbose_level = (int)most_verbose;
	line_prefix = prefix;
}

void log_level_set(enum log_level most_verbose)
{
	most_verbose_level = (int)most_verbose;
}

void log_form_set(enum log_form form)
{
	line_form = (int)form;
}

bool log_goes_to_journal(void)
{
	const char *stream = secure_getenv("JOURNAL_STREAM");
	char own[64];
	struct stat s;

	if (stream == NULL || fstat(STDERR_FILENO, &s) != 0)
		return false;
	/* The variable also exists after a redirection, and then names another file. */
	snprintf(own, sizeof(own), "%llu:%llu", (unsigned long long)s.st_dev,
		 (unsigned long long)s.st_ino);
	return strcmp(stream, own) == 0;
}

static size_t add_head(char *line, size_t room, enum log_form form, enum log_level level)
{
	char time[40];

	switch (form) {
	case LOG_FORM_JOURNAL:
		return (size_t)snprintf(line, room, "<%d>", levels[level].journal);
	case LOG_FORM_TEXT:
		utc_format(clock_wall_unix_ms(), UTC_ISO_MS, time, sizeof(time));
		return (size_t)snprintf(line, room, "%s %s ", time, levels[level].name);
	case LOG_FORM_JSON:
		utc_format(clock_wall_unix_ms(), UTC_ISO_MS, time, sizeof(time));
		return (size_t)snprintf(line, room,
					"{\"time\":\"%s\",\"level\":\"%s\",\"message\":\"", time,
					levels[level].lower);
	case LOG_FORM_PLAIN:
		break;
	}
	return (size_t)snprintf(line, room, "%s ", levels[level].name);
}

/* The message is printable, so that only these two characters could end the string. */
static size_t add_json(char *line, const char *message, size_t size)
{
	size_t used = 0;

	for (size_t i = 0; i < size; i++) {
		if (message[i] == '"' || message[i] == '\\')
			line[used++] = '\\';
		line[used++] = message[i];
	}
	line[used++] = '"';
	line[used++] = '}';
	return used;
}

__attribute__((format(printf, 2, 0))) static size_t format_message(char message[LOG_MESSAGE_BYTES],
								   const char *format,
								   va_list arguments)
{
	int n = snprintf(message, LOG_MESSAGE_BYTES, "%s%s", line_prefix != NULL ? line_prefix : "",
			 line_prefix != NULL ? ": " : "");
	size_t head = n < 0 ? 0 : (size_t)n < LOG_MESSAGE_BYTES ? (size_t)n : LOG_MESSAGE_BYTES - 1;
	size_t size;

	n = vsnprintf(message + head, LOG_MESSAGE_BYTES - head, format, arguments);
	size = head + (n < 0 ? 0 : (size_t)n);
	if (size >= LOG_MESSAGE_BYTES) {
		size = LOG_MESSAGE_BYTES - 1;
		memcpy(message + size - 3, "...", 4);
	}
	/* Names and messages from outside may contain anything. An entry of the log must stay
	 * one line. */
	return utf8_make_printable(message, size);
}

void log_write(enum log_level level, const char *format, ...)
{
	const enum log_form form = (enum log_form)line_form;
	char message[LOG_MESSAGE_BYTES], line[LOG_LINE_BYTES];
	int saved_errno = errno;
	size_t size, used;
	va_list arguments;

	if ((int)level > most_verbose_level)
		return;
	va_start(arguments, format);
	size = format_message(message, format, arguments); /* %m needs the caller's errno */
	va_end(arguments);

	used = add_head(line, sizeof(line), form, level);
	if (form == LOG_FORM_JSON) {
		used += add_json(line + used, message, size);
	} else {
		memcpy(line + used, message, size);
		used += size;
	}
	line[used++] = '\n';

	/* One write, so that lines of several threads do not mix. If the log cannot be written,
	 * the program has no other place to report that. */
	while (write(STDERR_FILENO, line, used) < 0 && errno == EINTR)
		;
	errno = saved_errno;
}
