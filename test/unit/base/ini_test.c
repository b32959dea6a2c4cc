/*
 * Files of settings: however a person or an editor writes them, they say the same; what cannot be
 * understood is refused with its line.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/formats/ini.h"

#define SEEN_MAX_BYTES 4096

/* Gathers "[section]name=value|" of all settings; "bad" is refused. */
static char *gather(void *context, const struct ini_setting *s)
{
	char *seen = context;
	size_t used = strlen(seen);

	if (strcmp(s->name, "bad") == 0)
		return mem_format("refused: %s", s->value);
	snprintf(seen + used, SEEN_MAX_BYTES - used, "[%s]%s=%s|", s->section, s->name, s->value);
	return NULL;
}

struct row {
	const char *text, *want;
	size_t size; /* 0: up to the NUL */
};

static void read_row(const struct row *row)
{
	char seen[SEEN_MAX_BYTES] = "";
	size_t size = row->size != 0 ? row->size : strlen(row->text);
	/* Exactly the bytes that are promised: a sanitizer sees whoever goes beyond. */
	uint8_t *copy = mem_dup(row->text, size);
	char *trouble = ini_read_text("file", (struct bytes){copy, size}, NULL, gather, seen);

	if (strcmp(trouble != NULL ? trouble : seen, row->want) != 0)
		fail_msg("%s\ngives %s%s\nnot   %s", row->text, seen,
			 trouble != NULL ? trouble : "", row->want);
	free(trouble);
	free(copy);
}

/* Blanks, indentation, colons, quotation marks, comments and letter case change nothing. */
static void forms_of_a_line(void **state)
{
	static const struct row rows[] = {
		{"", "", 0},
		{"a = b", "[]a=b|", 0},
		{"a=b\n\n  \n", "[]a=b|", 0},
		{"a = 1\n  b = 2\n\tc = 3\n", "[]a=1|[]b=2|[]c=3|", 0},
		{"  [ S ] # x\n  a: b \t\n", "[s]a=b|", 0},
		{"Lease_MS = B", "[]lease-ms=B|", 0},
		{"a\u00a0=\u00a0b c\u00a0\u3000\n", "[]a=b c|", 0},
		{"a = http://x:1/;b#c ;d", "[]a=http://x:1/;b#c|", 0},
		{"a = b # c\n# a = d\n; a = e\n", "[]a=b|", 0},
		{"servers = a:1 ; b:2 ;[::1]:3, unix:/d", "[]servers=a:1 ; b:2 ;[::1]:3, unix:/d|",
		 0},
		{"Join = a:1 ; b:2,\n c:3 ; d:4 # e:5", "[]join=a:1 ; b:2, c:3 ; d:4|", 0},
		{"servers = a:1 ; b:2 ; in Berlin ; c:3", "[]servers=a:1 ; b:2|", 0},
		{"servers = a:1 ; b:2 is retired", "[]servers=a:1|", 0},
		{"servers = a:1 ; production\n ; b:2", "[]servers=a:1|", 0},
		{"servers = a:1 ; 10:30\nservers = b:2 ;", "[]servers=a:1|[]servers=b:2|", 0},
		{"listen = a:1 ; b:2\nservers = ; a:1", "[]listen=a:1|[]servers=|", 0},
		{"a = # c\nb = 1", "[]a=|[]b=1|", 0},
		{"a = \"b # ; ' c \" # d", "[]a=b # ; ' c |", 0},
		{"a = 'b \"c\"'\nb = d\"e\"\n", "[]a=b \"c\"|[]b=d\"e\"|", 0},
		{"a = 'b,'\n c = d", "[]a=b,|[]c=d|", 0},
		{"a = \xfc", "[]a=\xfc|", 0},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		read_row(&rows[i]);
}

/* A list may be wrapped; a setting that is indented never becomes a part of the one before. */
static void wrapped_lists(void **state)
{
	static const struct row rows[] = {
		{"a = x:1, # first\n  y:2 ,\n\n  z:3\nb = 1\n", "[]a=x:1, y:2 , z:3|[]b=1|", 0},
		{"a =\n\tx:1,\n\ty:2", "[]a=x:1, y:2|", 0},
		{"a = x:1, # rack = 1\n  y:2, # rack = 2\n  z:3 # at: home\n", "[]a=x:1, y:2, z:3|",
		 0},
		{"a =\n  \"b # = c\" # d\nb = 1", "[]a=b # = c|[]b=1|", 0},
		{"a =\n  'b", "file, line 2: the quotation mark ' is not closed", 0},
		{"a = x:1,\n  b = 2", "[]a=x:1,|[]b=2|", 0},
		{"a = x:1,\n  b: 2", "[]a=x:1,|[]b=2|", 0},
		{"a =\n  [s]\n  b = 2", "[]a=|[s]b=2|", 0},
		{"a = x\n  y", "file, line 2: \"y\" is not of the form key = value", 0},
		{"a = x,\ny", "file, line 2: \"y\" is not of the form key = value", 0},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		read_row(&rows[i]);
}

/* Marks, two bytes a character, and the line ends of every system. */
static void encodings(void **state)
{
	static const struct row rows[] = {
		{"\xef\xbb\xbf[s]\r\na = b\r\n", "[s]a=b|", 0},
		{"a = b\rc = d\r", "[]a=b|[]c=d|", 0},
		{"a = b\n\xef\xbb\xbf"
		 "c = d\r\n\x1a",
		 "[]a=b|[]c=d|", 0},
		{"\xff\xfe"
		 "a\0=\0\xfc\0\r\0\n\0c\0=\0\x3d\xd8\x00\xde\n\0",
		 "[]a=\u00fc|[]c=\U0001f600|", 22},
		{"\xfe\xff\0a\0=\0b\0\n", "[]a=b|", 10},
		{"a\0=\0b\0", "[]a=b|", 6},
		{"\0a\0=\0b", "[]a=b|", 6},
		{"a\0=\0\x3d\xd8", "[]a=\ufffd|", 6},
		{"a\0=\0b\0\n", "[]a=b|", 7},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		read_row(&rows[i]);
}

/* What cannot be understood is named with its line, and so is what the taker refuses. */
static void refusals(void **state)
{
	static const struct row rows[] = {
		{"\n a\n", "file, line 2: \"a\" is not of the form key = value", 0},
		{"= b\n", "file, line 1: \"= b\" is not of the form key = value", 0},
		{"a # = b\n", "file, line 1: \"a # = b\" is not of the form key = value", 0},
		{"a = 'b\n", "file, line 1: the quotation mark ' is not closed", 0},
		{"a = 'b', 'c'\n",
		 "file, line 1: quotation marks enclose the whole value or nothing of it", 0},
		{"a = \u201cb\u201d\n",
		 "file, line 1: the value begins with a typographic quotation mark: write \" "
		 "instead, or none",
		 0},
		{"[s\n", "file, line 1: a section is a line of the form [name]", 0},
		{"[s] a = b\n", "file, line 1: a section is a line of the form [name]", 0},
		{"[]\n", "", 0},
		{"a = b\r\rbad = c\n\n[s]\n", "file, line 3: refused: c", 0},
		{"bad = c", "file, line 1: refused: c", 0},
		{"a = b\nc = d\0e\n", "file, line 2: there is a NUL byte: this is no text", 14},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		read_row(&rows[i]);
}

/* A long list arrives whole; beyond the limits is a refusal, not a part. */
static void limits(void **state)
{
	char *text = mem_alloc(INI_FILE_MAX_BYTES + 2), seen[SEEN_MAX_BYTES] = "", *trouble;
	struct bytes all = {(const uint8_t *)text, INI_FILE_MAX_BYTES + 1};

	memset(text, 'x', INI_FILE_MAX_BYTES + 1);
	memcpy(text, "a=", 2);
	trouble = ini_read_text("file", (struct bytes){all.data, 3000}, NULL, gather, seen);
	assert_null(trouble);
	assert_int_equal(strlen(seen), 3003);
	trouble = ini_read_text("file", (struct bytes){all.data, INI_LINE_MAX_BYTES + 1}, NULL,
				gather, seen);
	assert_string_equal(trouble, "file, line 1: the line has more than 64 KiB");
	free(trouble);
	trouble = ini_read_text("file", all, NULL, gather, seen);
	assert_string_equal(trouble, "file has more than 1 MiB: it is no file of settings");
	free(trouble);
	free(text);
}

/* A file that is none is named with the system's reason. */
static void files(void **state)
{
	char seen[SEEN_MAX_BYTES] = "", *trouble = ini_read_file("/", NULL, gather, seen);

	assert_string_equal(trouble, "cannot read /: Is a directory");
	free(trouble);
	trouble = ini_read_file("/dev/zero", NULL, gather, seen);
	assert_string_equal(trouble, "/dev/zero has more than 1 MiB: it is no file of settings");
	free(trouble);
}

/* Of a file that several programs share, only what is ours has to be understood. */
static void sections_of_others(void **state)
{
	static const char text[] = "a = 1\n"
				   "[backup] nightly\n hosts = x\n  y\nnote = 'tis fine\n"
				   "cmd = \"rsync\" -a \"x y\"\nnonsense\n[\n"
				   "[Ours]\nservers = [::1]:1,\n  [::1]:2\nb = 2\n[other]\nc = 3\n";
	char seen[SEEN_MAX_BYTES] = "";

	(void)state;
	assert_null(ini_read_text("file", bytes_of_text(text), "ours", gather, seen));
	assert_string_equal(seen, "[]a=1|[ours]servers=[::1]:1, [::1]:2|[ours]b=2|");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(forms_of_a_line),
		cmocka_unit_test(wrapped_lists),
		cmocka_unit_test(encodings),
		cmocka_unit_test(refusals),
		cmocka_unit_test(limits),
		cmocka_unit_test(files),
		cmocka_unit_test(sections_of_others),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
