#include "units.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "utf8.h"

static bool is_digit(char c)
{
	return c >= '0' && c <= '9';
}

size_t number_scan(struct bytes text, uint64_t max, uint64_t *ret_number)
{
	uint64_t n = 0;
	size_t digits = 0;

	for (; digits < text.size && is_digit((char)text.data[digits]); digits++) {
		if (__builtin_mul_overflow(n, 10, &n) ||
		    __builtin_add_overflow(n, text.data[digits] - '0', &n) || n > max)
			return 0;
	}
	if (digits > 0)
		*ret_number = n;
	return digits;
}

bool number_parse(const char *text, uint64_t *ret_number)
{
	return text[strspn(text, "0123456789")] == '\0' &&
	       number_scan(bytes_of_text(text), UINT64_MAX, ret_number) > 0;
}

bool integer_parse(const char *text, int64_t min, int64_t max, int64_t *ret_number)
{
	char *end;
	long long n;

	errno = 0;
	n = strtoll(text, &end, 10);
	if (errno != 0 || end == text || *end != '\0' || n < min || n > max)
		return false;
	*ret_number = n;
	return true;
}

/* ---- durations ------------------------------------------------------------------------------ */

#define NO_CAUSE ""

/* From the longest down, which is their order in a duration. Months and years have no length. */
static const struct unit {
	const char *names;
	int64_t ms;
} time_units[] = {
	{" y yr yrs year years mo month months ", 0},
	{" w wk wks week weeks ", 604800000},
	{" d day days ", 86400000},
	{" h hr hrs hour hours ", 3600000},
	{" m min mins minute minutes ", 60000},
	{" s sec secs second seconds ", 1000},
	{" ms msec millis millisecond milliseconds ", 1},
};

#define TIME_UNIT_COUNT (sizeof(time_units) / sizeof(time_units[0]))

/* A number and its unit. */
struct term {
	int64_t whole, part, part_of;
	char name[16]; /* in small letters, between two blanks */
	bool is_capital_m;
};

static const char *blanks_skip(const char *text)
{
	while (utf8_blank_at(text) > 0)
		text += utf8_blank_at(text);
	return text;
}

/* The program's locale must not matter. Returns NUL for what is no letter. */
static char small_letter(char c)
{
	if (c >= 'A' && c <= 'Z')
		return (char)(c - 'A' + 'a');
	return c >= 'a' && c <= 'z' ? c : '\0';
}

/* Returns the rest of the text, or NULL. */
static const char *term_read(const char *text, int64_t max_ms, bool is_iso, struct term *ret_term)
{
	uint64_t number = 0;
	const size_t digits = number_scan(bytes_of_text(text), (uint64_t)max_ms, &number);
	struct term t = {.whole = (int64_t)number, .part_of = 1, .name = " "};
	size_t size = 1;

	if (digits == 0 && (text[0] != '.' || !is_digit(text[1])))
		return NULL;
	text += digits;
	if (*text == '.') {
		for (text++; is_digit(*text); text++) {
			if (t.part_of >= 1000000)
				continue;
			t.part = t.part * 10 + (*text - '0');
			t.part_of *= 10;
		}
	}
	text = blanks_skip(text);
	t.is_capital_m = text[0] == 'M' && (is_iso || small_letter(text[1]) == '\0');
	while (small_letter(*text) != '\0' && size < (is_iso ? 2 : sizeof(t.name) - 2))
		t.name[size++] = small_letter(*text++);
	t.name[size] = ' ';
	*ret_term = t;
	return text;
}

/* Finds the unit of a term, which must be `*at` or a shorter one. Returns NULL, or the cause. */
static const char *unit_find(const struct term *t, const char *rest, bool has_clock, size_t *at)
{
	size_t i = 0;

	if (t->name[1] == ' ' && rest[0] == ',' && is_digit(rest[1]))
		return "a comma may mark decimals or thousands: write 1.5 or 1500";
	if (t->name[1] == ' ' && rest[0] == ':')
		return "a colon may follow hours or minutes: write 1h30m or 1m30s";
	if (t->name[1] == ' ')
		return rest[0] == '\0' || is_digit(rest[0])
			       ? "each number needs its unit, as in 1h30m"
			       : NO_CAUSE;
	if (t->is_capital_m && *at == 0 && !has_clock)
		return "M may mean months or minutes: write m for minutes, or days such as 30d";
	while (i < TIME_UNIT_COUNT && strstr(time_units[i].names, t->name) == NULL)
		i++;
	if (i == TIME_UNIT_COUNT)
		return NO_CAUSE;
	if (time_units[i].ms == 0)
		return "months and years differ in length: write days, such as 30d";
	if (i < *at)
		return "each unit may come once, the longest first, as in 1h30m";
	*at = i;
	return NULL;
}

/* Skips the comma and the "and" that may stand between two terms. */
static const char *joint_skip(const char *text)
{
	const char *next = blanks_skip(text + (text[0] == ',' ? 1 : 0));

	if (strncmp(next, "and ", 4) == 0)
		next = blanks_skip(next + 4);
	return next[0] != '\0' ? next : blanks_skip(text);
}

/* Returns NULL, or the cause of the refusal. */
static const char *duration_read(const char *text, int64_t max_ms, int64_t *ret_ms)
{
	const char *rest = blanks_skip(text), *cause;
	const bool is_iso = rest[0] == 'P';
	int64_t whole_ms = 0, part_ms = 0;
	bool has_clock = false;
	size_t at = 0;

	rest += is_iso ? 1 : 0;
	do {
		struct term t;
		int64_t unit_ms;

		if (is_iso && !has_clock && rest[0] == 'T') {
			has_clock = true;
			rest++;
		}
		rest = term_read(rest, max_ms, is_iso, &t);
		if (rest == NULL)
			return NO_CAUSE;
		if (t.name[1] == ' ' && at == 0 && !is_iso && rest[0] == '\0')
			memcpy(t.name, " s ", sizeof(" s "));
		cause = unit_find(&t, rest, has_clock, &at);
		if (cause != NULL)
			return cause;
		unit_ms = time_units[at++].ms;
		if (t.whole > (max_ms - whole_ms) / unit_ms)
			return NO_CAUSE;
		whole_ms += t.whole * unit_ms;
		part_ms += (t.part * unit_ms + t.part_of / 2) / t.part_of;
		rest = joint_skip(rest);
	} while (rest[0] != '\0');
	*ret_ms = whole_ms + part_ms;
	return NULL;
}

bool duration_parse_within(const char *text, int64_t max_ms, int64_t *ret_ms)
{
	return duration_read(text, max_ms, ret_ms) == NULL;
}

const char *duration_cause(const char *text)
{
	int64_t ms;
	const char *cause = duration_read(text, INT64_MAX / 2, &ms);

	return cause != NULL && cause[0] != '\0' ? cause : NULL;
}

bool duration_parse(const char *text, int64_t *ret_ms)
{
	return duration_parse_within(text, DURATION_MAX_MS, ret_ms);
}

/* ---- sizes, and writing --------------------------------------------------------------------- */

bool size_parse(const char *text, uint64_t max_bytes, uint64_t *ret_bytes)
{
	static const char *const units[] = {"", "", "K", "KiB", "M", "MiB", "G", "GiB"};
	uint64_t number = 0;
	const size_t digits = number_scan(bytes_of_text(text), max_bytes, &number);

	for (size_t i = 0; digits > 0 && i < sizeof(units) / sizeof(units[0]); i++) {
		const size_t shift = 10 * (i / 2);

		if (strcmp(text + digits, units[i]) == 0 && number <= max_bytes >> shift) {
			*ret_bytes = number << shift;
			return true;
		}
	}
	return false;
}

void age_format(int64_t ms, char *text, size_t size_bytes)
{
	long long s = ms > 0 ? (long long)(ms / 1000) : 0;

	if (s < 60)
		snprintf(text, size_bytes, "%llds", s);
	else if (s < 3600)
		snprintf(text, size_bytes, "%lldm%02llds", s / 60, s % 60);
	else if (s < 86400)
		snprintf(text, size_bytes, "%lldh%02lldm", s / 3600, s / 60 % 60);
	else
		snprintf(text, size_bytes, "%lldd%02lldh", s / 86400, s / 3600 % 24);
}

void size_format(uint64_t bytes, char *text, size_t size_bytes)
{
	if (bytes < 1024)
		snprintf(text, size_bytes, "%" PRIu64 " bytes", bytes);
	else if (bytes < 1 << 20)
		snprintf(text, size_bytes, "%.1f KiB", (double)bytes / 1024);
	else if (bytes <= 1 << 30)
		snprintf(text, size_bytes, "%.1f MiB", (double)bytes / (1 << 20));
	else
		snprintf(text, size_bytes, "%.1f GiB", (double)bytes / (1 << 30));
}

char *utc_format(int64_t unix_ms, enum utc_form form, char *text, size_t size_bytes)
{
	const time_t seconds = (time_t)(unix_ms / 1000);
	struct tm t;
	size_t size;

	if (gmtime_r(&seconds, &t) == NULL)
		size = 0;
	else if (form == UTC_FILE_NAME)
		size = strftime(text, size_bytes, "%Y%m%dT%H%M%SZ", &t);
	else if (form == UTC_SECONDS)
		size = strftime(text, size_bytes, "%Y-%m-%d %H:%M:%S", &t);
	else if (form == UTC_MINUTES)
		size = strftime(text, size_bytes, "%Y-%m-%d %H:%M UTC", &t);
	else
		size = strftime(text, size_bytes, "%Y-%m-%dT%H:%M:%SZ", &t);
	if (size == 0)
		snprintf(text, size_bytes, "-");
	else if (form == UTC_ISO_MS)
		snprintf(text + size - 1, size_bytes - size + 1, ".%03dZ", (int)(unix_ms % 1000));
	return text;
}
