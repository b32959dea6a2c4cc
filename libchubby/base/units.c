#include "units.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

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

bool duration_parse_within(const char *text, int64_t max_ms, int64_t *ret_ms)
{
	static const struct {
		const char *unit;
		int64_t ms;
	} units[] = {{"", 1000},   {"s", 1000},    {"ms", 1},
		     {"m", 60000}, {"h", 3600000}, {"d", 86400000}};
	uint64_t number = 0;
	const size_t digits = number_scan(bytes_of_text(text), (uint64_t)max_ms, &number);
	int64_t whole = (int64_t)number, part = 0, part_of = 1;

	if (digits == 0)
		return false;
	text += digits;
	if (*text == '.') {
		for (text++; is_digit(*text); text++) {
			if (part_of >= 1000000)
				continue;
			part = part * 10 + (*text - '0');
			part_of *= 10;
		}
	}
	for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
		if (strcmp(text, units[i].unit) == 0 && whole <= max_ms / units[i].ms) {
			*ret_ms = whole * units[i].ms +
				  (part * units[i].ms + part_of / 2) / part_of;
			return true;
		}
	}
	return false;
}

bool duration_parse(const char *text, int64_t *ret_ms)
{
	return duration_parse_within(text, DURATION_MAX_MS, ret_ms);
}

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
	else
		snprintf(text, size_bytes, "%.1f MiB", (double)bytes / (1 << 20));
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
