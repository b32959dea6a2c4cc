#include "config/setting_table.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "base/formats/ini.h"
#include "base/units.h"
#include "support/log.h"

#define TIME_MAX_MS (INT64_C(86400000) * 366)

const char *const setting_log_levels[] = {"error", "warning", "info", "debug", NULL};
const char *const setting_log_formats[] = {"auto", "text", "json", NULL};

static const char *const kind_names[] = {
	[KIND_TEXT] = "text",
	[KIND_NUMBER] = "number",
	[KIND_TIME] = "time such as 30m, 6h or 1d",
	[KIND_FLAG] = "yes or no",
};

/* Reads a time of whole seconds. */
static bool parse_time(const char *text, bool allows_zero, int64_t *ret_s)
{
	int64_t ms;

	if (!duration_parse_within(text, TIME_MAX_MS, &ms) || (ms == 0 && !allows_zero) ||
	    ms % 1000 != 0)
		return false;
	*ret_s = ms / 1000;
	return true;
}

static bool parse_flag(const char *text, bool *ret_flag)
{
	static const char *const words[] = {"no", "yes", "false", "true", "off", "on", "0", "1"};

	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
		if (strcasecmp(text, words[i]) == 0) {
			*ret_flag = i % 2 == 1;
			return true;
		}
	}
	return false;
}

static void *member_of(void *values, const struct setting *s)
{
	return (char *)values + s->offset;
}

static bool parse_word(const char *text, const char *const *words, uint32_t *ret_word)
{
	for (uint32_t i = 0; words[i] != NULL; i++) {
		if (strcasecmp(text, words[i]) == 0) {
			*ret_word = i;
			return true;
		}
	}
	return false;
}

static bool parse(const struct setting *s, const char *value, void *member)
{
	switch (s->kind) {
	case KIND_TEXT:
		free(*(char **)member);
		*(char **)member = mem_strdup(value);
		return true;
	case KIND_NUMBER:
		return integer_parse(value, 0, INT64_MAX, member);
	case KIND_TIME:
		return parse_time(value, s->allows_zero, member);
	case KIND_FLAG:
		return parse_flag(value, member);
	case KIND_WORD:
		return parse_word(value, s->words, member);
	}
	return false;
}

static char *words_trouble(const struct setting *s, const char *value)
{
	char *text = mem_strdup(s->words[0]);

	for (int i = 1; s->words[i] != NULL; i++) {
		char *longer = mem_format("%s%s%s", text, s->words[i + 1] != NULL ? ", " : " or ",
					  s->words[i]);

		free(text);
		text = longer;
	}
	char *sentence = mem_format("%s is %s, not \"%s\"", s->name, text, value);

	free(text);
	return sentence;
}

/* Returns NULL, or why this setting cannot have this value. */
static char *value_trouble(const struct setting *s, const char *value, void *member)
{
	const char *wrong;

	if (s->check != NULL)
		wrong = s->check(value);
	else /* comes from a script whose variable is not set; files would go to "/" */
		wrong = s->kind == KIND_TEXT && value[0] == '\0'
				? "it names nothing; leave it out to do without"
				: NULL;
	if (wrong != NULL)
		return mem_format("%s: \"%s\": %s", s->name, value, wrong);
	if (parse(s, value, member))
		return NULL;
	if (s->kind == KIND_WORD)
		return words_trouble(s, value);
	if (s->kind == KIND_TIME && duration_cause(value) != NULL)
		return mem_format("%s: \"%s\": %s", s->name, value, duration_cause(value));
	return mem_format("%s: \"%s\" is no %s", s->name, value, kind_names[s->kind]);
}

/* Adds to a list: other programs want a line for each server, so here all such lines count. */
static char *list_trouble(const struct setting *s, const char *more, char **member)
{
	char *list = mem_format("%s,%s", *member, more);
	char *trouble = value_trouble(s, more[0] != '\0' ? list : more, member);

	free(list);
	return trouble;
}

char *setting_table_set(const struct setting_table *t, void *values, uint64_t *given,
			const char *name, const char *value)
{
	for (size_t i = 0; i < t->count; i++) {
		const struct setting *s = &t->rows[i];
		bool again = (*given & UINT64_C(1) << i) != 0;

		if (strcmp(name, s->name) != 0)
			continue;
		*given |= UINT64_C(1) << i;
		return again && s->list ? list_trouble(s, value, member_of(values, s))
					: value_trouble(s, value, member_of(values, s));
	}
	return mem_format("there is no setting \"%s\"", name);
}

static bool is_same(const struct setting *s, const void *a, const void *b)
{
	const char *x, *y;

	switch (s->kind) {
	case KIND_TEXT:
		x = *(char *const *)a, y = *(char *const *)b;
		return x == y || (x != NULL && y != NULL && strcmp(x, y) == 0);
	case KIND_FLAG:
		return *(const bool *)a == *(const bool *)b;
	case KIND_WORD:
		return *(const uint32_t *)a == *(const uint32_t *)b;
	case KIND_NUMBER:
	case KIND_TIME:
		break;
	}
	return *(const int64_t *)a == *(const int64_t *)b;
}

/* Exchanges the two members, so that each text is still owned once. */
static void swap(const struct setting *s, void *a, void *b)
{
	static const size_t sizes[] = {sizeof(char *), sizeof(int64_t), sizeof(int64_t),
				       sizeof(bool), sizeof(uint32_t)};
	char kept[sizeof(int64_t)];

	memcpy(kept, a, sizes[s->kind]);
	memcpy(a, b, sizes[s->kind]);
	memcpy(b, kept, sizes[s->kind]);
}

char *setting_table_take(const struct setting_table *t, void *values, void *fresh, bool live)
{
	char *names = NULL;

	for (size_t i = 0; i < t->count; i++) {
		const struct setting *s = &t->rows[i];
		char *longer;

		if (s->live != live || is_same(s, member_of(values, s), member_of(fresh, s)))
			continue;
		if (live)
			swap(s, member_of(values, s), member_of(fresh, s));
		longer = mem_format("%s%s%s", names != NULL ? names : "", names != NULL ? ", " : "",
				    s->name);
		free(names);
		names = longer;
	}
	return names;
}

/* ---- the file ------------------------------------------------------------------------------- */

struct reading {
	const struct setting_table *table;
	void *values;
	uint64_t *given;
};

/* Warns of a setting that stands in several lines, since only the last one counts. */
static void tell_repeated(const struct reading *r, const char *name)
{
	for (size_t i = 0; i < r->table->count; i++) {
		const struct setting *s = &r->table->rows[i];

		if (strcmp(name, s->name) == 0 && !s->list && (*r->given & UINT64_C(1) << i) != 0)
			log_warning("%s appears more than once in the settings: its last line "
				    "counts",
				    name);
	}
}

static char *setting_taken(void *context, const struct ini_setting *s)
{
	const struct reading *r = context;
	const char *section = r->table->section;

	if (s->section[0] == '\0')
		return mem_format("settings belong under a line [%s]", section);
	if (strcmp(s->section, section) != 0)
		return mem_format("settings belong under [%s], not [%.60s]", section, s->section);
	tell_repeated(r, s->name);
	return setting_table_set(r->table, r->values, r->given, s->name, s->value);
}

char *setting_table_read(const struct setting_table *t, void *values, uint64_t *given,
			 const char *path)
{
	return ini_read_file(path, NULL, setting_taken, &(struct reading){t, values, given});
}
