#include "line.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/utf8.h"

/* Represents a space at which the line must not break. Sanitized text cannot contain it. */
#define FIXED_SPACE '\1'

static struct {
	FILE *stream; /* reused for every line */
	char *text;
	size_t size_bytes;
} line;

bool line_is_for_terminal(void)
{
	static int is_terminal = -1;

	if (is_terminal < 0)
		is_terminal = isatty(STDOUT_FILENO);
	return is_terminal != 0;
}

static FILE *line_stream(void)
{
	if (line.stream == NULL)
		line.stream = open_memstream(&line.text, &line.size_bytes);
	CHECK(line.stream != NULL);
	return line.stream;
}

void line_add(const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	vfprintf(line_stream(), format, arguments);
	va_end(arguments);
}

void line_add_text(struct bytes text)
{
	fprint_bytes(line_stream(), text);
}

void line_add_path(struct bytes path)
{
	char *text = bytes_to_text(path);
	const size_t size = utf8_make_printable(text, path.size);

	for (size_t i = 0; i < size; i++)
		if (text[i] == ' ')
			text[i] = FIXED_SPACE;
	fwrite(text, 1, size, line_stream());
	free(text);
}

void line_add_age(int64_t age_ms)
{
	char age[32];

	age_format(age_ms, age, sizeof(age));
	line_add("%s", age);
}

/* Returns how many bytes to print in `room` columns. Only an unbreakable word exceeds them. */
static size_t break_find(const char *text, size_t room)
{
	size_t at = strspn(text, " "), columns = at, word_end = 0, clause_end = 0;
	bool is_quoted = false;

	for (; text[at] != '\0' && (columns <= room || word_end == 0); at++) {
		if (text[at] == '`')
			is_quoted = strncmp(text + at, "`chubby ", strlen("`chubby ")) == 0;
		if (text[at] == ' ' && !is_quoted && text[at - 1] != ' ') {
			word_end = at;
			if (columns > room / 3 && strchr(",;", text[at - 1]) != NULL)
				clause_end = at;
		}
		columns += ((uint8_t)text[at] & 0xC0) != 0x80 ? 1 : 0;
	}
	if (columns <= room || word_end == 0)
		return at;
	return clause_end != 0 ? clause_end : word_end;
}

static void line_print(FILE *f, bool wraps, size_t indent)
{
	const size_t width = wraps ? terminal_columns(fileno(f)) : SIZE_MAX;
	size_t margin = 0;

	fputc('\0', line_stream());
	CHECK(fflush(line.stream) == 0);
	for (char *rest = line.text; *rest != '\0'; margin = indent < width ? indent : 0) {
		const size_t size = wraps ? break_find(rest, width - margin) : strlen(rest);
		const size_t columns = text_columns((struct bytes){(const uint8_t *)rest, size});

		if (margin + columns > width)
			margin = columns < width ? width - columns : 0;
		for (size_t i = 0; i < size; i++)
			if (rest[i] == FIXED_SPACE)
				rest[i] = ' ';
		fprintf(f, "%*s%.*s\n", (int)margin, "", (int)size, rest);
		rest += size + strspn(rest + size, " ");
	}
	rewind(line.stream);
}

void line_end(size_t indent)
{
	line_print(stdout, line_is_for_terminal(), indent);
}

void line_say(const char *format, ...)
{
	static const char prefix[] = "chubby: ";
	va_list arguments;
	char *text;
	int size;

	va_start(arguments, format);
	size = vasprintf(&text, format, arguments);
	va_end(arguments);
	CHECK(size >= 0);
	(void)fflush(stdout);
	line_add("%s", prefix);
	line_add_text(bytes_of_text(text));
	line_print(stderr, isatty(STDERR_FILENO) != 0, strlen(prefix));
	free(text);
}
