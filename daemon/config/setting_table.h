/*
 * setting_table: settings that flags and an INI file give by the same names. A table has a row for
 * each member of a struct, the *values*. Each function returns NULL, or a sentence that the caller
 * frees.
 */
#ifndef CHUBBY_SETTING_TABLE_H
#define CHUBBY_SETTING_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The members are an owned char *, an int64_t, an int64_t of seconds, a bool, and a uint32_t. */
enum setting_kind { KIND_TEXT, KIND_NUMBER, KIND_TIME, KIND_FLAG, KIND_WORD };

struct setting {
	const char *name;
	enum setting_kind kind;
	bool live;        /* a running process applies it */
	bool list;        /* a list that may stand in several lines, with a part of it in each */
	bool allows_zero; /* a time that may be 0 */
	size_t offset;
	const char *(*check)(const char *text); /* of a text; NULL: none */
	const char *const *words;               /* of an enum, from 0 on */
};

/* Rows for the members of SETTINGS_OF, which the file with the table defines. */
#define SETTING(kind, name, member, ...)                                                           \
	{                                                                                          \
		name, kind, .offset = offsetof(SETTINGS_OF, member), __VA_ARGS__                   \
	}
#define TEXT(name, member, ...) SETTING(KIND_TEXT, name, member, __VA_ARGS__)
#define NUMBER(name, member, ...) SETTING(KIND_NUMBER, name, member, __VA_ARGS__)
#define TIME(name, member, ...) SETTING(KIND_TIME, name, member, __VA_ARGS__)
#define FLAG(name, member, ...) SETTING(KIND_FLAG, name, member, __VA_ARGS__)
#define WORD(name, member, ...) SETTING(KIND_WORD, name, member, __VA_ARGS__)

struct setting_table {
	const char *section; /* of the file */
	const struct setting *rows;
	size_t count;
};

#define SETTING_TABLE(name, section, rows)                                                         \
	_Static_assert(sizeof(rows) / sizeof((rows)[0]) <= 64, "each has a bit in `given`");       \
	static const struct setting_table name = {section, rows, sizeof(rows) / sizeof((rows)[0])}

/* The words of enum log_level, and of enum config_log_format. */
extern const char *const setting_log_levels[], *const setting_log_formats[];

/* Sets one value. `given` has a bit for each row that was set: then the new value replaces the old
 * one or, in a list, is added to it. */
char *setting_table_set(const struct setting_table *t, void *values, uint64_t *given,
			const char *name, const char *value);
/* Reads the settings of the table's section; base/formats/ini.h has their form. */
char *setting_table_read(const struct setting_table *t, void *values, uint64_t *given,
			 const char *path);
/* Returns the names of the settings that differ, either the live ones or the others. Live ones are
 * exchanged between the two. */
char *setting_table_take(const struct setting_table *t, void *values, void *fresh, bool live);

#endif
