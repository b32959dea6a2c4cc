#include "ini.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/address.h"
#include "base/check.h"
#include "base/utf8.h"
#include "saved_text.h"

struct reader {
	ini_taker *take;
	void *context;
	const char *section;
	unsigned section_line;
	const char *only; /* NULL: all sections are the caller's */
	/* The last setting waits here for lines that continue its value. */
	struct ini_setting setting; /* name NULL: none */
	unsigned setting_line;
	char *value_end;
	bool goes_on;
	bool is_address_list;
};

/* ---- blanks --------------------------------------------------------------------------------- */

static char *skip_blanks(char *text)
{
	for (size_t size; (size = utf8_blank_at(text)) > 0;)
		text += size;
	return text;
}

/* Removes the blanks at the end of the text, and returns the new end. */
static char *cut_blanks(char *text, char *end)
{
	for (size_t size; (size = utf8_blank_before(text, end)) > 0;)
		end -= size;
	*end = '\0';
	return end;
}

/* Returns the beginning of the comment, or the end of the text. The text must begin behind a
 * blank, or a "=". */
static char *comment_of(char *text)
{
	bool behind_blank = true;

	for (char *at = text; *at != '\0';) {
		size_t blank = utf8_blank_at(at);

		if (behind_blank && (*at == '#' || *at == ';'))
			return at;
		behind_blank = blank > 0;
		at += blank > 0 ? blank : 1;
	}
	return text + strlen(text);
}

static bool is_comment(const char *text)
{
	return *text == '\0' || *text == '#' || *text == ';';
}

static void lower(char *text)
{
	for (; *text != '\0'; text++) {
		if (*text >= 'A' && *text <= 'Z')
			*text = (char)(*text - 'A' + 'a');
	}
}

/* Brings a name into one form: letter case does not count, and "lease_ms" is "lease-ms". */
static void fold(char *name)
{
	lower(name);
	while ((name = strchr(name, '_')) != NULL)
		*name = '-';
}

char *ini_value(char *text)
{
	text = skip_blanks(text);
	cut_blanks(text, text + strlen(text));
	return text;
}

char *ini_name(char *text)
{
	text = ini_value(text);
	fold(text);
	return text;
}

/* ---- lists of addresses --------------------------------------------------------------------- */

/* A time of day, such as "10:30", does not count as host:port. */
static bool is_address(const char *text, size_t size)
{
	const struct bytes word = {(const uint8_t *)text, size};
	struct address a;

	if (strncmp(text, "unix:/", strlen("unix:/")) == 0)
		return true;
	return address_parse(word, &a) == NULL && a.host[strspn(a.host, "0123456789")] != '\0';
}

static size_t separator_at(const char *text)
{
	return *text == ',' || *text == ';' ? 1 : utf8_blank_at(text);
}

static bool has_only_addresses(const char *text, const char *end)
{
	bool has_one = false;

	while (text < end) {
		size_t size = 0;

		while (text + size < end && separator_at(text + size) == 0)
			size++;
		if (size > 0 && !is_address(text, size))
			return false;
		has_one = has_one || size > 0;
		text += size > 0 ? size : separator_at(text);
	}
	return has_one;
}

/* Returns where an unquoted value ends. In "a:1 ; b:2", the semicolon separates two servers. */
static char *value_end_of(const struct reader *r, char *text)
{
	char *end = comment_of(text);

	while (r->is_address_list && end > text && *end == ';' &&
	       has_only_addresses(end + 1, comment_of(end + 1)))
		end = comment_of(end + 1);
	return end;
}

/* ---- lines ---------------------------------------------------------------------------------- */

/* Finds the "]" of a line that begins a section; "[::1]:7401" does not begin one. */
static char *section_end(char *text)
{
	char *end = *text == '[' ? strchr(text, ']') : NULL;

	return end != NULL && (end[1] == '\0' || utf8_blank_at(end + 1) > 0) ? end : NULL;
}

/* Whether a line begins a new setting. Addresses have colons too, but no blank behind them. The
 * text between quotation marks and in a comment does not count. */
static bool looks_like_setting(char *text)
{
	size_t size = (size_t)(comment_of(text) - text);
	const char *colon = memchr(text, ':', size);

	if (*text == '"' || *text == '\'')
		return false;
	return section_end(text) != NULL || memchr(text, '=', size) != NULL ||
	       (colon != NULL && utf8_blank_at(colon + 1) > 0);
}

/* Hands over the setting that waited, since its value is whole. */
static char *setting_finish(struct reader *r)
{
	struct ini_setting s = r->setting;

	r->setting = (struct ini_setting){0};
	return s.name != NULL ? r->take(r->context, &s) : NULL;
}

/* Takes the text between quotation marks, unchanged. */
static char *quoted_value(struct reader *r, char *text)
{
	char *end = strchr(text + 1, *text);

	if (end == NULL)
		return mem_format("the quotation mark %c is not closed", *text);
	if (!is_comment(skip_blanks(end + 1)))
		return mem_format("quotation marks enclose the whole value or nothing of it");
	*end = '\0';
	r->setting.value = text + 1;
	r->goes_on = false;
	return NULL;
}

static bool typographic_quote(const char *text)
{
	static const char *const quotes[] = {"\u201c", "\u201d", "\u201e", "\u2018",
					     "\u2019", "\u201a", "\u00ab", "\u00bb"};

	for (size_t i = 0; i < sizeof(quotes) / sizeof(quotes[0]); i++) {
		if (strncmp(text, quotes[i], strlen(quotes[i])) == 0)
			return true;
	}
	return false;
}

static char *value_begin(struct reader *r, char *text)
{
	text = skip_blanks(text);
	if (*text == '"' || *text == '\'')
		return quoted_value(r, text);
	if (typographic_quote(text))
		return mem_format("the value begins with a typographic quotation mark: write \" "
				  "instead, or none");
	r->value_end = cut_blanks(text, value_end_of(r, text));
	r->setting.value = text;
	r->goes_on = r->value_end == text || r->value_end[-1] == ',';
	return NULL;
}

/* Appends a piece of a value to the one before, with a blank between them. There is room, since
 * a line ended there. */
static char *value_continue(struct reader *r, char *text)
{
	size_t size;

	if (r->value_end == r->setting.value)
		return value_begin(r, text);
	size = (size_t)(cut_blanks(text, value_end_of(r, text)) - text);
	*r->value_end++ = ' ';
	memmove(r->value_end, text, size + 1);
	r->value_end += size;
	r->goes_on = r->value_end[-1] == ',';
	return NULL;
}

static char *section_begin(struct reader *r, char *text)
{
	char *end = section_end(text);

	if (end == NULL || (r->only == NULL && !is_comment(skip_blanks(end + 1))))
		return mem_format("a section is a line of the form [name]");
	text = skip_blanks(text + 1);
	cut_blanks(text, end > text ? end : text);
	lower(text);
	r->section = text;
	r->section_line = r->setting_line;
	return NULL;
}

static bool is_for_others(const struct reader *r)
{
	return r->only != NULL && r->section[0] != '\0' && strcmp(r->section, r->only) != 0;
}

static char *line_take(struct reader *r, char *line, unsigned number)
{
	char *text = skip_blanks(line), *separator, *trouble;

	if (is_comment(text) || (is_for_others(r) && section_end(text) == NULL))
		return NULL;
	if (r->setting.name != NULL && r->goes_on && text > line && !looks_like_setting(text)) {
		trouble = value_continue(r, text);
		r->setting_line = trouble != NULL ? number : r->setting_line;
		return trouble;
	}
	trouble = setting_finish(r);
	if (trouble != NULL)
		return trouble;
	r->setting_line = number;
	if (*text == '[')
		return section_begin(r, text);
	separator = text + strcspn(text, "=:");
	if (separator == text || *separator == '\0' || comment_of(text) < separator)
		return mem_format("\"%.60s\" is not of the form key = value", text);
	cut_blanks(text, separator);
	fold(text);
	r->is_address_list = strcmp(text, "servers") == 0 || strcmp(text, "join") == 0;
	trouble = value_begin(r, separator + 1);
	if (trouble != NULL)
		return trouble;
	r->setting.section = r->section;
	r->setting.section_line = r->section_line;
	r->setting.name = text;
	return NULL;
}

static char *line_refuse(struct reader *r, unsigned number, const char *why)
{
	r->setting_line = number;
	return mem_format("%s", why);
}

/* Reads a text that it may change; `size` is without the NUL behind it. */
static char *lines_read(struct reader *r, char *text, size_t size)
{
	char *trouble = NULL, *end = text + size;
	unsigned number = 0;

	while (trouble == NULL && text < end) {
		size_t length = strcspn(text, "\r\n");
		char *next = text + length;

		number++;
		if (length > INI_LINE_MAX_BYTES)
			return line_refuse(r, number, "the line has more than 64 KiB");
		if (*next == '\0' && next < end)
			return line_refuse(r, number, "there is a NUL byte: this is no text");
		next += next[0] == '\r' && next[1] == '\n' ? 2 : 1;
		text[length] = '\0';
		trouble = line_take(r, text, number);
		text = next;
	}
	return trouble != NULL ? trouble : setting_finish(r);
}

/* ---- files ---------------------------------------------------------------------------------- */

char *ini_read_text(const char *name, struct bytes text, const char *section, ini_taker *take,
		    void *context)
{
	struct reader r = {.take = take, .context = context, .section = "", .only = section};
	char *copy, *trouble, *message;
	size_t size;

	if (text.size > INI_FILE_MAX_BYTES)
		return mem_format("%s has more than %zu MiB: it is no file of settings", name,
				  INI_FILE_MAX_BYTES >> 20);
	copy = saved_text_decode(text, &size, NULL);
	trouble = lines_read(&r, copy, size);
	free(copy);
	if (trouble == NULL)
		return NULL;
	message = mem_format("%s, line %u: %s", name, r.setting_line, trouble);
	free(trouble);
	return message;
}

char *ini_read_file(const char *path, const char *section, ini_taker *take, void *context)
{
	FILE *f = fopen(path, "re");
	uint8_t *data;
	char *trouble;
	size_t size;

	if (f == NULL)
		return mem_format("cannot read %s: %s", path, strerror(errno));
	/* One byte more than is allowed shows that the file is too large. */
	data = mem_alloc(INI_FILE_MAX_BYTES + 1);
	size = fread(data, 1, INI_FILE_MAX_BYTES + 1, f);
	if (ferror(f))
		trouble = mem_format("cannot read %s: %s", path, strerror(errno));
	else
		trouble = ini_read_text(path, (struct bytes){data, size}, section, take, context);
	free(data);
	fclose(f);
	return trouble;
}

char *ini_user_file(const char *name)
{
	const char *config = secure_getenv("XDG_CONFIG_HOME"), *home = secure_getenv("HOME");

	if (config != NULL && config[0] == '/')
		return mem_format("%s/%s", config, name);
	return home != NULL && home[0] == '/' ? mem_format("%s/.config/%s", home, name) : NULL;
}
