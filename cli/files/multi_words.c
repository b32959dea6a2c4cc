#include "multi_words.h"

#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

#include "base/formats/saved_text.h"
#include "base/utf8.h"
#include "common/cli.h"

enum operand { OPERAND_NONE, OPERAND_NUMBER, OPERAND_CONTENTS };

struct kind_row {
	const char *name;
	enum chubby_op_kind kind;
	enum operand operand;
	enum chubby_kind node_kind;
	const char *help;
};

/* Guards first. */
static const struct kind_row kinds[] = {
	{"exists", CHUBBY_GUARD_EXISTS, OPERAND_NONE, 0, "PATH: there is such a node"},
	{"absent", CHUBBY_GUARD_ABSENT, OPERAND_NONE, 0, "PATH: there is none"},
	{"generation", CHUBBY_GUARD_GENERATION, OPERAND_NUMBER, 0, "PATH N: of its contents"},
	{"holder", CHUBBY_GUARD_HOLDER, OPERAND_NUMBER, 0, "PATH SESSION: it holds the lock"},
	{"token", CHUBBY_GUARD_TOKEN, OPERAND_NUMBER, 0, "PATH N: under which the lock is held"},
	{"create", CHUBBY_OP_CREATE, OPERAND_CONTENTS, CHUBBY_FILE, "PATH CONTENTS: a new file"},
	{"create-numbered", CHUBBY_OP_CREATE_NUMBERED, OPERAND_CONTENTS, CHUBBY_FILE,
	 "PREFIX CONTENTS: a new file whose name ends with a number"},
	{"mkdir", CHUBBY_OP_CREATE, OPERAND_NONE, CHUBBY_DIR, "PATH: a new directory"},
	{"write", CHUBBY_OP_WRITE, OPERAND_CONTENTS, 0, "PATH CONTENTS: of a file that is there"},
	{"delete", CHUBBY_OP_DELETE, OPERAND_NONE, 0, "PATH: a file, or an empty directory"},
};

#define KIND_COUNT (sizeof(kinds) / sizeof(kinds[0]))

const char *multi_kind_name(size_t i)
{
	return i < KIND_COUNT ? kinds[i].name : NULL;
}

const char *multi_kind_help(size_t i)
{
	return i < KIND_COUNT ? kinds[i].help : NULL;
}

static const struct kind_row *kind_find(const char *name)
{
	for (size_t i = 0; i < KIND_COUNT; i++) {
		if (strcmp(kinds[i].name, name) == 0)
			return &kinds[i];
	}
	return NULL;
}

static bool is_guard(const struct chubby_op *op)
{
	return op->kind < CHUBBY_OP_CREATE;
}

static size_t words_needed(const struct kind_row *k)
{
	return k->operand == OPERAND_NONE ? 2 : 3;
}

enum multi_wanted multi_word_wanted(char *const words[], size_t count)
{
	size_t i = 0;

	while (i < count) {
		const struct kind_row *k = kind_find(words[i]);

		if (k == NULL)
			i++; /* "--", or an unknown word, which has no arguments */
		else if (i + words_needed(k) > count)
			return i + 1 == count ? MULTI_WANTS_PATH : MULTI_WANTS_VALUE;
		else
			i += words_needed(k);
	}
	return MULTI_WANTS_KIND;
}

void multi_op_format(const struct chubby_op *op, char *text, size_t size_bytes)
{
	const char *name = "?";

	for (size_t i = 0; i < KIND_COUNT; i++) {
		if (kinds[i].kind == op->kind &&
		    (op->kind != CHUBBY_OP_CREATE || kinds[i].node_kind == op->node_kind))
			name = kinds[i].name;
	}
	if (is_guard(op) && op->kind != CHUBBY_GUARD_EXISTS && op->kind != CHUBBY_GUARD_ABSENT)
		snprintf(text, size_bytes, "%s %.300s %" PRIu64, name, op->path, op->number);
	else
		snprintf(text, size_bytes, "%s %.300s", name, op->path);
}

/* ---- words to operations -------------------------------------------------------------------- */

__attribute__((format(printf, 2, 3))) static int complain(unsigned line, const char *format, ...)
{
	char text[512];
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(text, sizeof(text), format, arguments);
	va_end(arguments);
	if (line > 0)
		say("multi: line %u: %s (chubby help multi)", line, text);
	else
		say("multi: %s (chubby help multi)", text);
	return EXIT_USAGE;
}

static bool is_text(struct bytes b)
{
	return memchr(b.data, '\0', b.size) == NULL;
}

static int kind_unknown(const char *name, unsigned line)
{
	const char *names[KIND_COUNT], *found[SUGGESTIONS_MAX];
	char meant[160];

	for (const char *at = name; *at != '\0'; at++) {
		if ((unsigned char)*at >= 0x80 && utf8_blank_at(at) > 0)
			return complain(line,
					"\"%.100s\" has a no-break or invisible space, as "
					"pasted text may: type a plain one",
					name);
	}
	for (size_t i = 0; i < KIND_COUNT; i++)
		names[i] = kinds[i].name;
	suggestions_format(found, suggest(name, names, KIND_COUNT, found), "", meant,
			   sizeof(meant));
	return complain(line, "\"%.100s\" is neither a guard nor an operation%s", name, meant);
}

/* Reads one guard or operation from the front of the words; it takes words_needed() of them. */
static int op_read(const struct bytes words[], size_t count, unsigned line,
		   const struct kind_row *k, struct chubby_op *ret_op)
{
	struct chubby_op op = {.kind = k->kind, .node_kind = k->node_kind};

	if (count < 2 || (k->operand != OPERAND_NONE && count < 3))
		return complain(line, "%s wants %s", k->name, k->help);
	op.path = (const char *)words[1].data;
	if (!is_text(words[1]) || op.path[0] != '/')
		return complain(line, "%s: \"%.100s\" is no path: paths begin with /ls/", k->name,
				op.path);
	if (k->operand == OPERAND_NUMBER &&
	    (!is_text(words[2]) || !number_parse((const char *)words[2].data, &op.number)))
		return complain(line, "%s %.200s: \"%.100s\" is no number", k->name, op.path,
				(const char *)words[2].data);
	if (k->operand == OPERAND_CONTENTS) {
		op.data = words[2].data;
		op.size_bytes = words[2].size;
	}
	*ret_op = op;
	return 0;
}

int multi_plan_add(struct multi_plan *p, const struct bytes words[], size_t count, unsigned line)
{
	size_t i = 0;

	while (i < count) {
		const char *name = (const char *)words[i].data;
		const struct kind_row *k = kind_find(name);
		struct chubby_op *op = &p->ops[p->count];

		if (line == 0 && strcmp(name, "--") == 0) {
			i++;
			continue;
		}
		if (k == NULL || !is_text(words[i]))
			return kind_unknown(name, line);
		if (p->count == CHUBBY_MULTI_MAX_OPS)
			return complain(line, "more than %d guards and operations",
					CHUBBY_MULTI_MAX_OPS);
		if (op_read(&words[i], count - i, line, k, op) != 0)
			return EXIT_USAGE;
		if (is_guard(op) && p->count > 0 && !is_guard(op - 1))
			return complain(line, "%s is a guard: guards come before operations", name);
		p->lines[p->count++] = line;
		i += words_needed(k);
		if (line > 0 && i < count)
			return complain(line,
					"\"%.100s\" is one word too many: quote what has blanks",
					(const char *)words[i].data);
	}
	return 0;
}

/* ---- lines to words ------------------------------------------------------------------------- */

struct reading {
	const char *at, *end; /* what is left of the line */
	char *out;            /* where the next byte of a word goes; never ahead of `at` */
	const char *trouble;  /* NULL: none */
};

static int hex_digit(char c)
{
	const char *digits = "0123456789abcdef", *found;

	found = c != '\0' ? strchr(digits, c >= 'A' && c <= 'F' ? c - 'A' + 'a' : c) : NULL;
	return found != NULL ? (int)(found - digits) : -1;
}

/* Reads an escape, behind a backslash between double quotes. */
static void read_escape(struct reading *r)
{
	static const char from[] = "nrt\"\\", to[] = "\n\r\t\"\\";
	char c = r->at < r->end ? *r->at : '\0';
	const char *simple = c != '\0' ? strchr(from, c) : NULL;

	if (simple != NULL) {
		*r->out++ = to[simple - from];
		r->at++;
	} else if (c == 'x' && r->end - r->at >= 3 && hex_digit(r->at[1]) >= 0 &&
		   hex_digit(r->at[2]) >= 0) {
		*r->out++ = (char)(hex_digit(r->at[1]) * 16 + hex_digit(r->at[2]));
		r->at += 3;
	} else {
		r->trouble = "behind a backslash comes n, r, t, \", \\ or xHH";
	}
}

static void read_quoted(struct reading *r, char quote)
{
	while (r->trouble == NULL) {
		if (r->at == r->end) {
			r->trouble = "a quote is not closed";
		} else if (*r->at == quote) {
			r->at++;
			return;
		} else if (*r->at == '\\' && quote == '"') {
			r->at++;
			read_escape(r);
		} else {
			*r->out++ = *r->at++;
		}
	}
}

static bool is_blank(char c)
{
	return c == ' ' || c == '\t';
}

/* A quoted part within a word is joined with the rest, as in a shell. In contents such as {"a":1}
 * that is not meant: there the quotes protect nothing, or the word begins like JSON. */
static bool quotes_are_contents(const char *word, const char *part, const char *end)
{
	if (word[0] == '{' || word[0] == '[')
		return true;
	for (; part < end; part++) {
		if (is_blank(*part) || (unsigned char)*part < ' ' || *part == '\'' ||
		    *part == '"' || *part == '\\')
			return false;
	}
	return true;
}

static void read_word(struct reading *r, bool is_contents)
{
	const char *word = r->out;
	bool follows_plain = false;

	while (r->at < r->end && !is_blank(*r->at) && r->trouble == NULL) {
		const char c = *r->at++, *part = r->out;
		const bool is_quote = c == '\'' || c == '"';

		if (is_quote)
			read_quoted(r, c);
		else
			*r->out++ = c;
		if (is_quote && is_contents && follows_plain && r->trouble == NULL &&
		    quotes_are_contents(word, part, r->out))
			r->trouble =
				"the contents would lose their quotation marks: quote them as a "
				"whole, as in '{\"a\":1}'";
		follows_plain = !is_quote;
	}
}

/* Reads one line, which ends in a NUL of its own, at `end`. */
static int line_read(struct multi_plan *p, char *line, char *end, unsigned number)
{
	struct reading r = {.at = line, .end = end, .out = line};
	struct bytes words[MULTI_LINE_WORDS_MAX];
	size_t count = 0;

	for (;;) {
		char *begin;
		bool last;

		while (r.at < r.end && is_blank(*r.at))
			r.at++;
		if (r.at == r.end || (count == 0 && *r.at == '#'))
			break;
		if (count == MULTI_LINE_WORDS_MAX)
			return complain(number, "too many words: quote what has blanks");
		begin = r.out;
		read_word(&r, count == 2);
		if (r.trouble != NULL)
			return complain(number, "%s", r.trouble);
		words[count++] = (struct bytes){(const uint8_t *)begin, (size_t)(r.out - begin)};
		/* The NUL takes the place of the blank that was read, or of the line's end. */
		last = r.at == r.end;
		r.at += last ? 0 : 1;
		*r.out++ = '\0';
		if (last)
			break;
	}
	return multi_plan_add(p, words, count, number);
}

/* Returns the end of the line: LF, or a CR outside of quotes. A quoted CR is part of its word, but
 * not in a text whose lines end with CR: there a stray quote would join two lines. */
static char *line_end_of(char *at, const char *end, bool has_cr_lines)
{
	const bool is_comment = *at == '#';
	char quote = '\0';

	for (; at < end && *at != '\n'; at++) {
		if (*at == '\r' && (quote == '\0' || is_comment || has_cr_lines))
			break;
		if (quote == '"' && *at == '\\' && (at[1] == '"' || at[1] == '\\'))
			at++;
		else if (quote == '\0' && (*at == '\'' || *at == '"'))
			quote = *at;
		else if (*at == quote)
			quote = '\0';
	}
	return at;
}

static int lines_read(struct multi_plan *p, char *at, char *end)
{
	bool has_cr_lines = at < end && end[-1] == '\r' &&
			    memchr(at, '\n', (size_t)(end - at)) == NULL;
	unsigned number = 0;
	int status = 0;

	while (at < end && status == 0) {
		char *line_end;
		bool is_cr_lf;

		/* Among these is a byte-order mark, which each of several joined files may have. */
		while (utf8_blank_at(at) > 0)
			at += utf8_blank_at(at);
		line_end = line_end_of(at, end, has_cr_lines);
		is_cr_lf = line_end[0] == '\r' && line_end[1] == '\n';
		has_cr_lines = has_cr_lines || (line_end[0] == '\r' && !is_cr_lf);
		*line_end = '\0';
		status = line_read(p, at, line_end, ++number);
		at = line_end + (is_cr_lf ? 2 : 1);
	}
	return status;
}

int multi_plan_read(struct multi_plan *p, struct bytes saved, uint8_t **ret_words)
{
	bool is_damaged;
	size_t size;
	char *text = saved_text_decode(saved, &size, &is_damaged);

	*ret_words = (uint8_t *)text;
	if (is_damaged)
		return complain(0, "the input is UTF-16 with an incomplete character: it is cut "
				   "off or damaged");
	if (saved.size >= 4 && (memcmp(saved.data, "\xff\xfe\0\0", 4) == 0 ||
				memcmp(saved.data, "\0\0\xfe\xff", 4) == 0))
		return complain(0, "the input is UTF-32: save it as UTF-8");
	return lines_read(p, text, text + size);
}
