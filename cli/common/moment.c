#include "moment.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cli.h"

#define DIGITS "0123456789"
#define DAY_MS INT64_C(86400000)
#define SPAN_MAX_MS (24 * DURATION_MAX_MS)
#define UNIX_DIGITS_MAX 11
#define AGO " ago"

/* A time that is being read. */
struct reading {
	const char *rest;
	struct tm tm;
	int64_t ms;        /* within the second */
	int64_t length_ms; /* of the last digit */
};

static bool skip(struct reading *r, const char *letters)
{
	if (r->rest[0] == '\0' || strchr(letters, r->rest[0]) == NULL)
		return false;
	r->rest++;
	return true;
}

static bool digits_read(struct reading *r, size_t count, int most, int *ret_number)
{
	int number = 0;

	if (strspn(r->rest, DIGITS) < count)
		return false;
	while (count-- > 0)
		number = number * 10 + (*r->rest++ - '0');
	*ret_number = number;
	return number <= most;
}

/* Reads what may follow the seconds. The cell knows nothing finer than milliseconds. */
static bool fraction_read(struct reading *r)
{
	int digit;

	r->length_ms = 1000;
	if (!skip(r, ".,"))
		return true;
	while (digits_read(r, 1, 9, &digit)) {
		r->ms += r->length_ms / 10 * digit;
		r->length_ms = r->length_ms > 1 ? r->length_ms / 10 : 1;
	}
	return r->length_ms < 1000;
}

static bool clock_read(struct reading *r)
{
	r->length_ms = 60000;
	if (!digits_read(r, strspn(r->rest, DIGITS) == 1 ? 1 : 2, 23, &r->tm.tm_hour) ||
	    !skip(r, ":") || !digits_read(r, 2, 59, &r->tm.tm_min))
		return false;
	return !skip(r, ":") || (digits_read(r, 2, 59, &r->tm.tm_sec) && fraction_read(r));
}

static bool date_read(struct reading *r)
{
	if (!digits_read(r, 4, 9999, &r->tm.tm_year) || !skip(r, "-") ||
	    !digits_read(r, 2, 12, &r->tm.tm_mon) || !skip(r, "-") ||
	    !digits_read(r, 2, 31, &r->tm.tm_mday))
		return false;
	r->tm.tm_year -= 1900;
	r->tm.tm_mon--;
	r->length_ms = DAY_MS;
	return true;
}

/* Reads "Z", "+01", "+0100" or "+01:00", up to the end of the text. */
static bool zone_read(struct reading *r, int *ret_east_s)
{
	int sign, hours = 0, minutes = 0;

	(void)skip(r, " ");
	sign = r->rest[0] == '-' ? -1 : 1;
	if (!skip(r, "Zz")) {
		if (!skip(r, "+-") || !digits_read(r, 2, 23, &hours))
			return false;
		if ((skip(r, ":") || r->rest[0] != '\0') && !digits_read(r, 2, 59, &minutes))
			return false;
	}
	*ret_east_s = sign * (hours * 3600 + minutes * 60);
	return r->rest[0] == '\0';
}

/* mktime() and timegm() turn a time that does not exist into another one. */
static bool is_same_time(const struct tm *a, const struct tm *b)
{
	return a->tm_mon == b->tm_mon && a->tm_mday == b->tm_mday && a->tm_hour == b->tm_hour &&
	       a->tm_min == b->tm_min;
}

/* Returns the Unix time of a local time, or 0. An hour comes twice when summer time ends: then the
 * result is the last one that is not in the future. */
static int64_t local_unix_ms(const struct reading *r, int64_t now_unix_ms)
{
	int64_t past = 0, future = 0;

	for (int is_summer = -1; is_summer <= 1; is_summer++) {
		struct tm tm = r->tm;
		int64_t unix_ms;

		tm.tm_isdst = is_summer;
		unix_ms = (int64_t)mktime(&tm) * 1000 + r->ms;
		if (!is_same_time(&tm, &r->tm))
			continue;
		if (unix_ms > now_unix_ms)
			future = unix_ms;
		else if (unix_ms > past)
			past = unix_ms;
	}
	return past != 0 ? past : future;
}

/* Returns when the clocks last showed this time, or 0. One day may skip it. */
static int64_t last_unix_ms(struct reading *r, int64_t now_unix_ms)
{
	const time_t now = (time_t)(now_unix_ms / 1000);

	for (int days = 0; days <= 2; days++) {
		int64_t unix_ms;
		struct tm day;

		if (localtime_r(&now, &day) == NULL)
			return 0;
		day.tm_mday -= days;
		(void)timegm(&day);
		r->tm.tm_year = day.tm_year;
		r->tm.tm_mon = day.tm_mon;
		r->tm.tm_mday = day.tm_mday;
		unix_ms = local_unix_ms(r, now_unix_ms);
		if (unix_ms != 0 && unix_ms <= now_unix_ms)
			return unix_ms;
	}
	return 0;
}

/* Reads a time of ISO 8601. Returns 0 if it is none. */
static int64_t dated_read(struct reading *r, int64_t now_unix_ms)
{
	struct tm tm;
	int64_t unix_s;
	int east_s;

	if (!date_read(r) || (r->rest[0] != '\0' && !(skip(r, "Tt ") && clock_read(r))))
		return 0;
	if (r->rest[0] == '\0')
		return local_unix_ms(r, now_unix_ms);
	tm = r->tm;
	unix_s = timegm(&tm);
	return is_same_time(&tm, &r->tm) && zone_read(r, &east_s) ? (unix_s - east_s) * 1000 + r->ms
								  : 0;
}

static int64_t unix_read(struct reading *r)
{
	const size_t count = strspn(r->rest, DIGITS);
	const int64_t unix_s = strtoll(r->rest, NULL, 10);

	r->rest += count;
	if (count == 0 || count > UNIX_DIGITS_MAX || !fraction_read(r) || r->rest[0] != '\0')
		return 0;
	return unix_s * 1000 + r->ms;
}

bool span_parse(const char *text, int64_t *ret_ms)
{
	return text[strspn(text, DIGITS ".")] != '\0' &&
	       duration_parse_within(text, SPAN_MAX_MS, ret_ms);
}

static int64_t ago_read(const char *text, int64_t now_unix_ms)
{
	const size_t size = strcspn(text, " ");
	char span[32];
	int64_t ms;

	if (size >= sizeof(span) || (text[size] != '\0' && strcmp(text + size, AGO) != 0))
		return 0;
	snprintf(span, sizeof(span), "%.*s", (int)size, text);
	return span_parse(span, &ms) ? now_unix_ms - ms : 0;
}

bool moment_parse(const char *text, int64_t now_unix_ms, struct moment *ret_moment)
{
	const char behind_digits = text[strspn(text, DIGITS)];
	struct reading r = {.rest = text, .length_ms = 1};
	int64_t unix_ms;

	tzset();
	if (skip(&r, "@"))
		unix_ms = unix_read(&r);
	else if (behind_digits == '-')
		unix_ms = dated_read(&r, now_unix_ms);
	else if (behind_digits == ':')
		unix_ms = clock_read(&r) && r.rest[0] == '\0' ? last_unix_ms(&r, now_unix_ms) : 0;
	else
		unix_ms = ago_read(text, now_unix_ms);
	if (unix_ms <= 0)
		return false;
	/* A local day may have 23 or 25 hours. */
	if (r.length_ms == DAY_MS) {
		r.tm.tm_mday++;
		r.tm.tm_isdst = -1;
		r.length_ms = (int64_t)mktime(&r.tm) * 1000 - unix_ms;
	}
	*ret_moment = (struct moment){unix_ms, unix_ms + r.length_ms - 1};
	return true;
}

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
