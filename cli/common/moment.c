#include "moment.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/check.h"
#include "base/formats/ini.h"
#include "cli.h"
#include "moment_words.h"

#define DIGITS "0123456789"
#define DAY_S 86400
#define SPAN_MAX_MS (24 * DURATION_MAX_MS)
#define UNIX_DIGITS_MAX 11
/* The digits of the Unix time of these decades, in seconds and in milliseconds. */
#define UNIX_S_DIGITS 10
#define UNIX_MS_DIGITS 13
/* Longest search for a date without a year: 29 February may be eight years ago. */
#define DAYS_BACK_MAX (8 * 366)

/* ---- dates and clocks ----------------------------------------------------------------------- */

/* mktime() and timegm() turn a time that does not exist into another one. */
static bool is_same_time(const struct tm *a, const struct tm *b)
{
	return a->tm_mon == b->tm_mon && a->tm_mday == b->tm_mday && a->tm_hour == b->tm_hour &&
	       a->tm_min == b->tm_min;
}

/* Returns the Unix time of a local time, or 0. An hour comes twice when summer time ends: then the
 * result is the last one that is not in the future. */
static int64_t local_unix_ms(const struct moment_words *w, const struct tm *written,
			     int64_t now_unix_ms, const char **ret_remark)
{
	int64_t past = 0, future = 0;
	bool exists = false;

	for (int is_summer = -1; is_summer <= 1; is_summer++) {
		struct tm tm = *written;
		int64_t unix_ms;

		tm.tm_isdst = is_summer;
		unix_ms = (int64_t)mktime(&tm) * 1000 + w->ms;
		exists = exists || is_same_time(&tm, written);
		if (!is_same_time(&tm, written) ||
		    (w->zone[0] != '\0' && strcmp(w->zone, tm.tm_zone) != 0))
			continue;
		if (unix_ms <= now_unix_ms && past != 0 && unix_ms != past)
			*ret_remark = "the clocks showed this time twice, and the later one is "
				      "taken; add the zone, such as +02:00, to choose";
		if (unix_ms > now_unix_ms)
			future = unix_ms;
		else if (unix_ms > past)
			past = unix_ms;
	}
	if (past == 0 && future == 0)
		*ret_remark = !exists ? "the clocks skipped this time when summer time began"
			      : w->zone[0] != '\0'
				      ? "the zone is not that of this machine at that time, and "
					"such names are ambiguous: write an offset, such as +01:00"
				      : NULL;
	return past != 0 ? past : future;
}

/* Returns the written clock on that day, or the whole day. It begins with 0 if there is none. */
static struct moment on_day(const struct moment_words *w, struct tm day, int64_t now_unix_ms,
			    const char **ret_remark)
{
	int64_t unix_ms, length_ms = w->length_ms > 0 ? w->length_ms : DAY_S * INT64_C(1000);

	*ret_remark = NULL;
	day.tm_hour = w->hour != NOT_WRITTEN ? w->hour : 0;
	day.tm_min = w->minute != NOT_WRITTEN ? w->minute : 0;
	day.tm_sec = w->second != NOT_WRITTEN ? w->second : 0;
	day.tm_isdst = -1;
	if (w->has_offset) {
		unix_ms = (timegm(&day) - w->east_s) * 1000 + w->ms;
	} else if (w->length_ms > 0) {
		unix_ms = local_unix_ms(w, &day, now_unix_ms, ret_remark);
	} else {
		/* A local day may have 23 or 25 hours, and may begin at one o'clock. */
		struct tm next = day;

		next.tm_mday++;
		unix_ms = (int64_t)mktime(&day) * 1000;
		length_ms = (int64_t)mktime(&next) * 1000 - unix_ms;
	}
	return (struct moment){unix_ms, unix_ms + length_ms - 1};
}

/* Returns the day so many days before today, in the written zone. */
static struct tm day_before(const struct moment_words *w, int days, int64_t now_unix_ms)
{
	const time_t now = (time_t)(now_unix_ms / 1000 + w->east_s);
	struct tm day = {0};

	(void)(w->has_offset ? gmtime_r(&now, &day) : localtime_r(&now, &day));
	day.tm_mday -= days;
	(void)timegm(&day);
	return day;
}

/* Finds the last day that fits what was written, and on which the written clock has come. */
static bool last_day_find(const struct moment_words *w, int64_t now_unix_ms, struct tm *ret_day,
			  const char **ret_remark)
{
	for (int days = 0; days <= DAYS_BACK_MAX; days++) {
		const struct tm day = day_before(w, days, now_unix_ms);
		const char *remark = NULL;
		int64_t unix_ms;

		if (w->day != NOT_WRITTEN ? day.tm_mday != w->day || day.tm_mon + 1 != w->month
					  : w->weekday != NOT_WRITTEN && day.tm_wday != w->weekday)
			continue;
		/* A name of a zone must not lead to a day on which this machine was in it. */
		unix_ms = on_day(w, day, now_unix_ms, &remark).first_unix_ms;
		if (unix_ms == 0 ? w->zone[0] != '\0' || w->day != NOT_WRITTEN ||
					   w->weekday != NOT_WRITTEN
				 : unix_ms <= now_unix_ms) {
			*ret_day = day;
			return true;
		}
	}
	*ret_remark = "there is no such day";
	return false;
}

static bool day_find(const struct moment_words *w, int64_t now_unix_ms, struct tm *ret_day,
		     const char **ret_remark)
{
	struct tm day = {.tm_year = w->year - 1900, .tm_mon = w->month - 1, .tm_mday = w->day};

	if (w->days_ago != NOT_WRITTEN) {
		day = day_before(w, w->days_ago, now_unix_ms);
	} else if (w->year == NOT_WRITTEN) {
		if (!last_day_find(w, now_unix_ms, &day, ret_remark))
			return false;
	} else if (timegm(&day) == -1 || day.tm_mon + 1 != w->month || day.tm_mday != w->day) {
		*ret_remark = "there is no such day";
		return false;
	}
	if (w->weekday != NOT_WRITTEN && w->weekday != day.tm_wday) {
		*ret_remark = "that date is another day of the week";
		return false;
	}
	*ret_day = day;
	return true;
}

static struct moment calendar_read(const char *text, int64_t now_unix_ms, const char **ret_remark)
{
	struct moment_words w;
	struct tm day;

	if (!moment_words_read(text, &w, ret_remark) ||
	    !day_find(&w, now_unix_ms, &day, ret_remark))
		return (struct moment){0};
	return on_day(&w, day, now_unix_ms, ret_remark);
}

/* ---- numbers, and times that count back ----------------------------------------------------- */

/* Reads seconds since 1970, or milliseconds as JSON has them. Without "@" the count of the digits
 * must show that this is meant. */
static bool unix_read(const char *text, struct moment *ret_moment)
{
	const bool is_marked = text[0] == '@';
	const char *digits = text + (is_marked ? 1 : 0);
	const size_t count = strspn(digits, DIGITS);
	const int64_t number = strtoll(digits, NULL, 10);
	struct moment_words w = {0};

	if (count == UNIX_MS_DIGITS && digits[count] == '\0') {
		*ret_moment = (struct moment){number, number};
		return true;
	}
	if ((is_marked ? count == 0 || count > UNIX_DIGITS_MAX : count != UNIX_S_DIGITS) ||
	    *moment_fraction_read(digits + count, &w) != '\0')
		return false;
	*ret_moment = (struct moment){number * 1000 + w.ms, number * 1000 + w.ms + w.length_ms - 1};
	return true;
}

static bool is_bare_number(const char *text)
{
	while (*text != '\0' && isalpha((unsigned char)*text) == 0)
		text++;
	return *text == '\0';
}

bool span_parse(const char *text, int64_t *ret_ms)
{
	return !is_bare_number(text) && duration_parse_within(text, SPAN_MAX_MS, ret_ms);
}

const char *span_cause(const char *text)
{
	int64_t ms;

	if (is_bare_number(text) && duration_parse_within(text, SPAN_MAX_MS, &ms))
		return "a number needs a unit, such as h or d";
	return duration_cause(text);
}

static bool begins_with(const char *text, const char *word)
{
	return strncasecmp(text, word, strlen(word)) == 0;
}

/* Reads "2h", "2 hours ago", "an hour ago", "-2h" or "now-2h". It may change the text. */
static bool ago_read(char *text, int64_t *ret_ms, const char **ret_remark)
{
	const size_t size = strlen(text);

	if (strcasecmp(text, "now") == 0) {
		*ret_ms = 0;
		return true;
	}
	if (begins_with(text, "now-") || text[0] == '-')
		text = strchr(text, '-') + 1;
	else if (size > strlen("ago") && strcasecmp(text + size - strlen("ago"), "ago") == 0)
		text[size - strlen("ago")] = '\0';
	if (begins_with(text, "a ") || begins_with(text, "an ")) {
		text = strchr(text, ' ');
		*text = '1';
	}
	if (span_parse(text, ret_ms))
		return true;
	/* A text with a colon or a separator was meant to be a clock or a date. */
	if (strpbrk(text, ":/-") == NULL && span_cause(text) != NULL)
		*ret_remark = span_cause(text);
	return false;
}

bool moment_parse(const char *text, int64_t now_unix_ms, struct moment *ret_moment,
		  const char **ret_remark)
{
	char *copy = mem_strdup(text), *trimmed = ini_value(copy);
	struct moment m = {0};
	int64_t ms;

	tzset();
	*ret_remark = NULL;
	if (!unix_read(trimmed, &m))
		m = calendar_read(trimmed, now_unix_ms, ret_remark);
	if (m.first_unix_ms == 0 && ago_read(trimmed, &ms, ret_remark)) {
		m = (struct moment){now_unix_ms - ms, now_unix_ms - ms};
		*ret_remark = NULL;
	}
	free(copy);
	if (m.first_unix_ms <= 0)
		return false;
	*ret_moment = m;
	return true;
}

/* ---- writing -------------------------------------------------------------------------------- */

void moment_format(int64_t unix_ms, char text[MOMENT_TEXT_BYTES])
{
	const time_t t = (time_t)(unix_ms / 1000);
	char clock[24];
	struct tm tm;
	int east_min;

	tzset();
	if (unix_ms <= 0 || localtime_r(&t, &tm) == NULL ||
	    strftime(clock, sizeof(clock), "%Y-%m-%d %H:%M:%S", &tm) == 0) {
		snprintf(text, MOMENT_TEXT_BYTES, "-");
		return;
	}
	east_min = (int)(tm.tm_gmtoff / 60);
	snprintf(text, MOMENT_TEXT_BYTES, "%s.%03d%c%02d:%02d", clock, (int)(unix_ms % 1000),
		 east_min < 0 ? '-' : '+', abs(east_min) / 60, abs(east_min) % 60);
}

void span_format(int64_t ms, char text[MOMENT_TEXT_BYTES])
{
	if (ms < 1000)
		snprintf(text, MOMENT_TEXT_BYTES, "%dms", ms > 0 ? (int)ms : 0);
	else if (ms < 60000)
		snprintf(text, MOMENT_TEXT_BYTES, "%d.%03ds", (int)(ms / 1000), (int)(ms % 1000));
	else
		age_format(ms, text, MOMENT_TEXT_BYTES);
}
