#include "moment_words.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "base/utf8.h"

#define DIGITS "0123456789"
#define CAPITALS "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define LETTERS "abcdefghijklmnopqrstuvwxyz" CAPITALS
#define COUNT(list) ((int)(sizeof(list) / sizeof((list)[0])))

#define UNKNOWN_WORD                                                                               \
	"a word is not understood: write 'yesterday 03:12', '7 days ago', or a date in English"
#define SHORT_YEAR "a date needs a year of four digits, as in 2026-11-21"

static const char *const months[] = {"january",   "february", "march",    "april",
				     "may",       "june",     "july",     "august",
				     "september", "october",  "november", "december"};
static const char *const weekdays[] = {"sunday",   "monday", "tuesday", "wednesday",
				       "thursday", "friday", "saturday"};

struct reading {
	const char *rest;
	struct moment_words words;
	bool has_number_offset, has_half_day;
	const char *cause;
};

static bool refuse(struct reading *r, const char *cause)
{
	r->cause = cause;
	return false;
}

/* Each part may be written once. */
static bool set(int *part, int value)
{
	if (*part != NOT_WRITTEN)
		return false;
	*part = value;
	return true;
}

static bool skip(struct reading *r, const char *letters)
{
	if (r->rest[0] == '\0' || strchr(letters, r->rest[0]) == NULL)
		return false;
	r->rest++;
	return true;
}

/* Skips this word if it is next, and whole. */
static bool word_skip(struct reading *r, const char *word)
{
	const size_t size = strlen(word);

	if (strncasecmp(r->rest, word, size) != 0 || isalpha((unsigned char)r->rest[size]) != 0)
		return false;
	r->rest += size;
	return true;
}

/* Skips what stands between the parts, and around them in a log. */
static void gaps_skip(struct reading *r)
{
	for (size_t size = 1; size > 0; r->rest += size)
		size = strspn(r->rest, ",[]\"\r\n") > 0 ? 1 : utf8_blank_at(r->rest);
}

static bool digits_read(struct reading *r, size_t count, int most, int *part)
{
	int number = 0;

	if (strspn(r->rest, DIGITS) < count)
		return false;
	while (count-- > 0)
		number = number * 10 + (*r->rest++ - '0');
	return number <= most && set(part, number);
}

/* Reads a number of one digit or two. */
static bool small_read(struct reading *r, int most, int *part)
{
	const size_t count = strspn(r->rest, DIGITS);

	return count >= 1 && count <= 2 && digits_read(r, count, most, part);
}

/* Reads one of the names, or at least three letters of it. Returns its position, or -1. */
static int name_read(struct reading *r, const char *const names[], int count)
{
	const size_t size = strspn(r->rest, LETTERS);

	for (int i = 0; i < count && size >= 3; i++) {
		if (strncasecmp(r->rest, names[i], size) == 0) {
			r->rest += size;
			(void)skip(r, ".");
			return i;
		}
	}
	return -1;
}

/* ---- the clock and its zone ----------------------------------------------------------------- */

/* The cell knows nothing finer than milliseconds. */
const char *moment_fraction_read(const char *text, struct moment_words *w)
{
	w->length_ms = 1000;
	if ((text[0] != '.' && text[0] != ',') || strspn(text + 1, DIGITS) == 0)
		return text;
	for (text++; isdigit((unsigned char)*text) != 0; text++) {
		w->ms += w->length_ms / 10 * (*text - '0');
		w->length_ms = w->length_ms > 1 ? w->length_ms / 10 : 1;
	}
	return text;
}

/* Reads "3:12", "03:12:45.250", or without colons "0312" and "031245". */
static bool clock_read(struct reading *r, bool has_colons)
{
	struct moment_words *w = &r->words;

	w->length_ms = 60000;
	if (!(has_colons ? small_read(r, 23, &w->hour) && skip(r, ":")
			 : digits_read(r, 2, 23, &w->hour)) ||
	    !digits_read(r, 2, 59, &w->minute))
		return false;
	if (has_colons ? skip(r, ":") : strspn(r->rest, DIGITS) > 0) {
		if (!digits_read(r, 2, 59, &w->second))
			return false;
		r->rest = moment_fraction_read(r->rest, w);
	}
	return strspn(r->rest, DIGITS) == 0;
}

/* Reads "am" or "pm" if it is next. Returns the hours that it adds, or -1. */
static int half_day_read(struct reading *r)
{
	if (word_skip(r, "am") || word_skip(r, "a.m."))
		return 0;
	return word_skip(r, "pm") || word_skip(r, "p.m.") ? 12 : -1;
}

static bool half_day_add(struct reading *r, int hours)
{
	if (r->has_half_day || r->words.hour < 1 || r->words.hour > 12)
		return refuse(r, "AM and PM need an hour from 1 to 12");
	r->has_half_day = true;
	r->words.hour = r->words.hour % 12 + hours;
	return true;
}

/* Reads "+01", "+0100" or "+01:00". */
static bool offset_read(struct reading *r)
{
	const int sign = *r->rest++ == '-' ? -1 : 1;
	int hours = NOT_WRITTEN, minutes = NOT_WRITTEN;

	if (sign < 0 && r->words.day == NOT_WRITTEN)
		return refuse(r, "this may be a range or a zone: write one time, or add the date");
	if (r->has_number_offset || !digits_read(r, 2, 23, &hours))
		return false;
	if (!skip(r, ":") && strspn(r->rest, DIGITS) == 0)
		minutes = 0;
	else if (!digits_read(r, 2, 59, &minutes))
		return false;
	r->has_number_offset = r->words.has_offset = true;
	r->words.east_s = (int64_t)sign * (hours * 3600 + minutes * 60);
	/* JavaScript explains the offset: "GMT+0100 (Central European Time)". */
	if (strncmp(r->rest, " (", 2) == 0 && strchr(r->rest, ')') != NULL)
		r->rest = strchr(r->rest, ')') + 1;
	return strspn(r->rest, DIGITS) == 0;
}

static bool zone_name_read(struct reading *r)
{
	const size_t size = strspn(r->rest, LETTERS);
	struct moment_words *w = &r->words;

	if (word_skip(r, "z") || word_skip(r, "utc") || word_skip(r, "gmt")) {
		w->has_offset = true;
		return w->east_s == 0 && w->zone[0] == '\0';
	}
	if (w->hour == NOT_WRITTEN || w->zone[0] != '\0' || size < 3 || size > 5 ||
	    strspn(r->rest, CAPITALS) != size || (w->has_offset && !r->has_number_offset))
		return refuse(r, UNKNOWN_WORD);
	memcpy(w->zone, r->rest, size);
	r->rest += size;
	return true;
}

/* ---- the date ------------------------------------------------------------------------------- */

/* Reads the clock that ISO 8601 and web servers join to a date. */
static bool joined_clock_read(struct reading *r)
{
	if (!skip(r, "Tt_:"))
		return true;
	return clock_read(r, r->rest[strspn(r->rest, DIGITS)] == ':');
}

/* Reads "2026-11-21", "2026/11/21", or without a separator "20261121". */
static bool year_first_read(struct reading *r, const char *separator)
{
	struct moment_words *w = &r->words;

	if (!digits_read(r, 4, 9999, &w->year))
		return false;
	if (separator == NULL)
		return digits_read(r, 2, 12, &w->month) && digits_read(r, 2, 31, &w->day) &&
		       joined_clock_read(r);
	return skip(r, separator) && small_read(r, 12, &w->month) && skip(r, separator) &&
	       small_read(r, 31, &w->day) && joined_clock_read(r);
}

/* Reads "21/Nov/2026", "21.11.2026" or "11/21/2026". With points the day is always first. */
static bool year_last_read(struct reading *r, const char *separator)
{
	int first = NOT_WRITTEN, second = NOT_WRITTEN;
	bool is_day_first = separator[0] == '.';

	if (!small_read(r, 31, &first) || !skip(r, separator))
		return false;
	if (!small_read(r, 31, &second)) {
		second = name_read(r, months, COUNT(months)) + 1;
		is_day_first = true;
	}
	if (!skip(r, separator) || strspn(r->rest, DIGITS) != 4)
		return refuse(r, SHORT_YEAR);
	if (!is_day_first && first <= 12 && second <= 12 && first != second)
		return refuse(r, "either number may be the month: write year-month-day");
	is_day_first = is_day_first || first > 12;
	return set(&r->words.day, is_day_first ? first : second) &&
	       set(&r->words.month, is_day_first ? second : first) &&
	       digits_read(r, 4, 9999, &r->words.year) && joined_clock_read(r);
}

/* Reads the "3" of "3 pm", or a day. */
static bool lone_number_read(struct reading *r)
{
	int number = NOT_WRITTEN, hours;

	if (!small_read(r, 99, &number))
		return false;
	(void)(word_skip(r, "st") || word_skip(r, "nd") || word_skip(r, "rd") ||
	       word_skip(r, "th") || skip(r, "."));
	gaps_skip(r);
	hours = half_day_read(r);
	if (hours < 0)
		return set(&r->words.day, number) || refuse(r, SHORT_YEAR);
	r->words.length_ms = 3600000;
	return set(&r->words.hour, number) && half_day_add(r, hours);
}

/* ---- all parts ------------------------------------------------------------------------------ */

static bool number_part_read(struct reading *r)
{
	const size_t count = strspn(r->rest, DIGITS);
	const char behind[2] = {r->rest[count], '\0'};
	const bool is_date = behind[0] != '\0' && strchr("-/.", behind[0]) != NULL &&
			     isalnum((unsigned char)r->rest[count + 1]) != 0;

	if (behind[0] == ':')
		return clock_read(r, true);
	if (count == 8)
		return year_first_read(r, NULL);
	if (count == 4)
		return is_date ? year_first_read(r, behind)
			       : digits_read(r, 4, 9999, &r->words.year);
	return is_date ? year_last_read(r, behind) : lone_number_read(r);
}

static bool word_part_read(struct reading *r)
{
	struct moment_words *w = &r->words;
	int found;

	if (word_skip(r, "at"))
		return true;
	if (word_skip(r, "today"))
		return set(&w->days_ago, 0);
	if (word_skip(r, "yesterday"))
		return set(&w->days_ago, 1);
	if ((found = half_day_read(r)) >= 0)
		return half_day_add(r, found);
	if ((found = name_read(r, months, COUNT(months))) >= 0)
		return set(&w->month, found + 1);
	if ((found = name_read(r, weekdays, COUNT(weekdays))) >= 0)
		return set(&w->weekday, found);
	return zone_name_read(r);
}

static bool part_read(struct reading *r)
{
	if (isdigit((unsigned char)r->rest[0]) != 0)
		return number_part_read(r);
	if (isalpha((unsigned char)r->rest[0]) != 0)
		return word_part_read(r);
	return (r->rest[0] == '+' || r->rest[0] == '-') && r->words.hour != NOT_WRITTEN &&
	       offset_read(r);
}

static bool is_whole(const struct moment_words *w)
{
	if (w->year != NOT_WRITTEN || w->month != NOT_WRITTEN || w->day != NOT_WRITTEN)
		return w->month != NOT_WRITTEN && w->day != NOT_WRITTEN &&
		       w->days_ago == NOT_WRITTEN;
	return w->hour != NOT_WRITTEN || w->weekday != NOT_WRITTEN || w->days_ago != NOT_WRITTEN;
}

bool moment_words_read(const char *text, struct moment_words *ret_words, const char **ret_cause)
{
	struct reading r = {.rest = text,
			    .words = {.year = NOT_WRITTEN,
				      .month = NOT_WRITTEN,
				      .day = NOT_WRITTEN,
				      .weekday = NOT_WRITTEN,
				      .days_ago = NOT_WRITTEN,
				      .hour = NOT_WRITTEN,
				      .minute = NOT_WRITTEN,
				      .second = NOT_WRITTEN}};
	bool is_valid = true;

	for (gaps_skip(&r); is_valid && r.rest[0] != '\0'; gaps_skip(&r))
		is_valid = part_read(&r);
	if (r.cause != NULL)
		*ret_cause = r.cause;
	if (!is_valid || !is_whole(&r.words))
		return false;
	if (r.words.has_offset)
		r.words.zone[0] = '\0';
	*ret_words = r.words;
	return true;
}
