#include "cli.h"

#include <poll.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/check.h"
#include "base/os/complain.h"
#include "base/formats/json.h"
#include "base/utf8.h"

#define COLUMNS_DEFAULT 80
#define COLUMNS_MIN 40 /* leaves room for text after a prefix or an indent */

static bool drops;

void say_without_waiting(void)
{
	drops = true;
}

/* Tells whether a message can be written without waiting. A full pipe, or a terminal that was
 * stopped with Ctrl-S, would hold this process up. */
static bool error_output_takes(void)
{
	struct pollfd p = {.fd = STDERR_FILENO, .events = POLLOUT};

	return poll(&p, 1, 0) == 1 && (p.revents & POLLOUT) != 0;
}

void say(const char *format, ...)
{
	va_list arguments;

	if (drops && !error_output_takes())
		return;
	va_start(arguments, format);
	vcomplain("chubby", format, arguments);
	va_end(arguments);
}

static const char *hint_of(enum chubby_code code)
{
	switch (code) {
	case CHUBBY_BUSY:
	case CHUBBY_LOCK_HELD:
	case CHUBBY_DEADLINE_EXCEEDED:
		return "`chubby locks` shows who holds it";
	case CHUBBY_UNAVAILABLE:
	case CHUBBY_OUTCOME_UNKNOWN:
		return "`chubby status` shows which replicas answer";
	case CHUBBY_NOT_EMPTY:
		return "remove what is in it first";
	case CHUBBY_GENERATION_MISMATCH:
		return "`chubby stat` shows the current generation";
	case CHUBBY_IS_DIRECTORY:
		return "`chubby ls` lists directories";
	case CHUBBY_WRONG_CELL:
		return "paths begin with /ls/CELL; --cell names the cell; see chubby-cells(5)";
	default:
		return NULL;
	}
}

int failure(const struct chubby_error *e)
{
	const char *hint = hint_of(e->code);

	if (hint != NULL)
		say("%s (%s)", e->message, hint);
	else
		say("%s", e->message);
	return error_exit_code((enum error)e->code);
}

int failure_at(const struct chubby_error *e, const char *path, int flags)
{
	const char *slash = strrchr(path, '/');

	/* If a new node is not found, its directory is missing. The root is always there. */
	if (e->code != CHUBBY_NOT_FOUND || (flags & CHUBBY_CREATE) == 0 || slash == NULL)
		return failure(e);
	say("%s (create the directory with `chubby mkdir -p %.*s`)", e->message,
	    (int)(slash - path), path);
	return error_exit_code((enum error)e->code);
}

bool looks_like_directory(const struct chubby_stat *s)
{
	return s->kind == CHUBBY_DIR || s->child_count > 0;
}

int output_failed(void)
{
	struct pollfd p = {.fd = STDOUT_FILENO, .events = POLLOUT};

	if (poll(&p, 1, 0) != 1 || (p.revents & POLLERR) == 0)
		say("standard output: cannot write");
	return 1;
}

/* Prints JSON. jansson writes only those characters as numbers that JSON demands; this does it for
 * all that are hidden, which stand in strings only. */
static void print_hiding(const char *text)
{
	size_t size = strlen(text), printed = 0, step;

	for (size_t at = 0; at < size; at += step) {
		uint32_t point = 0;

		step = utf8_read((const uint8_t *)text + at, size - at, &point);
		CHECK(step > 0);
		if (point < 0x7f || !json_hides(point))
			continue;
		fwrite(text + printed, 1, at - printed, stdout);
		printf("\\u%04x", (unsigned)point);
		printed = at + step;
	}
	fwrite(text + printed, 1, size - printed, stdout);
}

/* Takes the reference; the caller frees the text. */
static char *json_dumped(json_t *value, size_t form)
{
	char *text;

	CHECK(value != NULL);
	text = json_dumps(value, form | JSON_ENCODE_ANY | JSON_REAL_PRECISION(6));
	json_decref(value);
	CHECK(text != NULL);
	return text;
}

int output_status(void)
{
	return ferror(stdout) != 0 ? output_failed() : 0;
}

static int json_end(void)
{
	putchar('\n');
	(void)fflush(stdout);
	return output_status();
}

static int print_json_as(json_t *value, size_t form)
{
	char *text = json_dumped(value, form);

	print_hiding(text);
	free(text);
	return json_end();
}

void json_list_begin(struct json_list *l, json_t *head)
{
	char *text = json_dumped(head, JSON_INDENT(2));

	*strrchr(text, '\n') = '\0'; /* the object stays open */
	print_hiding(text);
	free(text);
	printf(",\n  \"%s\": [", l->name);
	l->has_begun = true;
}

void json_list_add(struct json_list *l, json_t *element)
{
	char *text = json_dumped(element, JSON_INDENT(2)), *rest = text;

	if (l->has_elements)
		putchar(',');
	while (rest != NULL) {
		fputs("\n    ", stdout);
		print_hiding(strsep(&rest, "\n"));
	}
	free(text);
	l->has_elements = true;
}

int json_list_end(const struct json_list *l)
{
	fputs(l->has_elements ? "\n  ]\n}" : "]\n}", stdout);
	return json_end();
}

int print_json(json_t *value)
{
	return print_json_as(value, JSON_INDENT(2));
}

int print_json_line(json_t *value)
{
	return print_json_as(value, JSON_COMPACT);
}

json_t *json_of_bytes(struct bytes b)
{
	json_t *j = json_stringn((const char *)b.data, b.size); /* NULL if it is no UTF-8 */
	char *text;
	size_t used = 0;

	if (j != NULL)
		return j;
	if (b.size == 0)
		return json_string("");
	/* Each byte beyond ASCII becomes the code point of the same number. */
	text = mem_alloc(b.size * 2);
	for (size_t i = 0; i < b.size; i++) {
		if (b.data[i] < 0x80) {
			text[used++] = (char)b.data[i];
		} else {
			text[used++] = (char)(0xC0 | (b.data[i] >> 6));
			text[used++] = (char)(0x80 | (b.data[i] & 0x3F));
		}
	}
	j = json_stringn(text, used);
	free(text);
	return j != NULL ? j : json_null();
}

static json_t *json_of_base64(struct bytes b)
{
	static const char digits[] =
		"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
	char *text = mem_alloc((b.size + 2) / 3 * 4 + 1);
	size_t used = 0;
	json_t *j;

	for (size_t at = 0; at < b.size; at += 3) {
		const size_t left = b.size - at;
		uint32_t group = 0;

		for (size_t i = 0; i < 3; i++)
			group = group << 8 | (i < left ? b.data[at + i] : 0u);
		for (size_t i = 0; i < 4; i++)
			text[used++] = i <= left ? digits[group >> (18 - 6 * i) & 63] : '=';
	}
	j = json_stringn(text, used);
	free(text);
	return j;
}

void json_set_exact(json_t *object, const char *name, struct bytes b)
{
	char *exact = mem_format("%s_base64", name);

	json_object_set_new(object, name, json_of_bytes(b));
	json_object_set_new(object, exact, json_of_base64(b));
	free(exact);
}

int input_read(size_t max_bytes, uint8_t **ret_data, size_t *ret_size)
{
	/* One byte more than is allowed is enough to notice, and leaves room for a NUL. */
	uint8_t *data = mem_alloc(max_bytes + 1);
	size_t size = fread(data, 1, max_bytes + 1, stdin);

	if (ferror(stdin)) {
		say("standard input: cannot read");
	} else if (size > max_bytes) {
		say("standard input: more than %zu KiB", max_bytes >> 10);
	} else {
		*ret_data = data;
		*ret_size = size;
		return 0;
	}
	free(data);
	return 1;
}

bool can_ask(const char *about)
{
	if (isatty(STDIN_FILENO) != 0)
		return true;
	say("%s: there is no terminal to ask for confirmation: use --yes if you are sure", about);
	return false;
}

bool is_confirmed(const char *question)
{
	char answer[16] = "";

	fprintf(stderr, "%s [y/N] ", question);
	if (fgets(answer, sizeof(answer), stdin) != NULL &&
	    (strcmp(answer, "y\n") == 0 || strcmp(answer, "yes\n") == 0 ||
	     strcmp(answer, "Y\n") == 0))
		return true;
	say("nothing was changed");
	return false;
}

void print_bytes(struct bytes b)
{
	fprint_bytes(stdout, b);
}

void fprint_bytes(FILE *f, struct bytes b)
{
	char *text = bytes_to_text(b);

	fwrite(text, 1, utf8_make_printable(text, b.size), f);
	free(text);
}

size_t text_columns(struct bytes b)
{
	size_t columns = 0;

	for (size_t i = 0; i < b.size; i++)
		columns += (b.data[i] & 0xC0) != 0x80 ? 1 : 0;
	return columns;
}

size_t terminal_columns(int fd)
{
	struct winsize screen = {0};

	if (ioctl(fd, TIOCGWINSZ, &screen) != 0 || screen.ws_col == 0)
		return COLUMNS_DEFAULT;
	return screen.ws_col > COLUMNS_MIN ? screen.ws_col : COLUMNS_MIN;
}

const char *mode_name(enum wire_lock_mode mode)
{
	switch (mode) {
	case WIRE_LOCK_SHARED:
		return "shared";
	case WIRE_LOCK_EXCLUSIVE:
		return "exclusive";
	case WIRE_LOCK_UNKNOWN: /* a later version has it */
		return "unknown";
	default:
		return "free";
	}
}

void time_format(int64_t unix_ms, char *text, size_t size_bytes)
{
	if (unix_ms > 0)
		utc_format(unix_ms, UTC_ISO, text, size_bytes);
	else
		snprintf(text, size_bytes, "-");
}
