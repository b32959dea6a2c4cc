#include "gateway/http/head.h"

#include <string.h>
#include <strings.h>

#define BLANKS " \t"
#define DIGITS "0123456789"
/* The scan has refused every CR that does not precede an LF, so either one ends a line. */
#define LINE_ENDS "\r\n"
#define VERSION_PREFIX "HTTP/1."

/* A head, and the facts that matter only until all of its headers are known. */
struct parser {
	struct http_head head;
	bool is_http_1_0, asks_close, asks_keep_alive, has_length, has_body;
};

enum http_head_result http_head_scan(struct http_head_scan *scan, struct bytes input)
{
	while (scan->size_bytes < input.size) {
		const bool follows_cr = scan->size_bytes > 0 &&
					input.data[scan->size_bytes - 1] == '\r';
		const uint8_t c = input.data[scan->size_bytes++];

		if (scan->size_bytes > HTTP_HEAD_MAX_BYTES)
			return scan->lines == 0 ? HTTP_HEAD_LONG_URL : HTTP_HEAD_TOO_LARGE;
		if (c != '\n' && (follows_cr || (c < ' ' && c != '\r' && c != '\t')))
			return HTTP_HEAD_MALFORMED;
		/* Parsers disagree about folded headers, and about those without a name. */
		if (scan->line_bytes == 0 && (c == ' ' || c == '\t' || c == ':'))
			return HTTP_HEAD_MALFORMED;
		if (c == '\n' && scan->line_bytes == 0 && scan->lines > 0)
			return HTTP_HEAD_COMPLETE;
		scan->fields += c == '\n' || c == (scan->lines == 0 ? '&' : ';');
		if (scan->fields > HTTP_FIELDS_MAX)
			return HTTP_HEAD_TOO_LARGE;
		if (c == '\n') {
			scan->lines += scan->line_bytes > 0;
			scan->line_bytes = 0;
		} else if (c != '\r') {
			scan->line_bytes++;
		}
	}
	return HTTP_HEAD_PARTIAL;
}

/* Removes the blanks at both ends. */
static char *trim(char *text)
{
	size_t size = strlen(text);

	while (size > 0 && strchr(BLANKS, text[size - 1]) != NULL)
		text[--size] = '\0';
	return text + strspn(text, BLANKS);
}

/* The URL extends to the last space, because some clients do not encode the spaces in it. */
static bool request_line_read(struct parser *p, char *line)
{
	const size_t minor = strlen(VERSION_PREFIX);
	char *version;

	p->head.method = strsep(&line, " ");
	version = line != NULL ? strrchr(line, ' ') : NULL;
	if (version == NULL)
		return false;
	*version++ = '\0';
	p->head.url = trim(line);
	if (p->head.url[0] == '\0' || strlen(version) != minor + 1 ||
	    strncmp(version, VERSION_PREFIX, minor) != 0 || strchr(DIGITS, version[minor]) == NULL)
		return false;
	p->is_http_1_0 = version[minor] == '0';
	return true;
}

/* Ends the line after the header's name, and returns the value, or NULL if the line is invalid.
 * A proxy might read `Content-Length : 5` as announcing a body, so a name must have no blanks. */
static char *header_split(char *line)
{
	const char *name = strsep(&line, ":");

	return line != NULL && strpbrk(name, BLANKS) == NULL ? trim(line) : NULL;
}

static void connection_options_read(struct parser *p, char *list)
{
	while (list != NULL) {
		const char *option = trim(strsep(&list, ","));

		p->asks_close |= strcasecmp(option, "close") == 0;
		p->asks_keep_alive |= strcasecmp(option, "keep-alive") == 0;
	}
}

static const char **kept_value_of(struct http_head *h, const char *name)
{
	if (strcasecmp(name, "Authorization") == 0)
		return &h->authorization;
	if (strcasecmp(name, "Host") == 0)
		return &h->host;
	if (strcasecmp(name, "Origin") == 0)
		return &h->origin;
	return strcasecmp(name, "Sec-Fetch-Site") == 0 ? &h->fetch_site : NULL;
}

/* Every Content-Length and Transfer-Encoding counts, so that a repetition cannot hide a body. */
static bool header_read(struct parser *p, const char *name, char *value)
{
	const char **kept = kept_value_of(&p->head, name);

	if (kept != NULL && *kept == NULL) {
		*kept = value;
	} else if (strcasecmp(name, "Content-Length") == 0) {
		p->has_length = true;
		p->has_body |= value[strspn(value, "0")] != '\0';
		return value[0] != '\0' && value[strspn(value, DIGITS)] == '\0';
	} else if (strcasecmp(name, "Transfer-Encoding") == 0) {
		p->head.is_chunked = true;
		p->has_body |= strcasecmp(value, "chunked") != 0;
	} else if (strcasecmp(name, "Connection") == 0) {
		connection_options_read(p, value);
	} else if (strcasecmp(name, "Expect") == 0) {
		p->head.expects_continue |= !p->is_http_1_0 &&
					    strcasecmp(value, "100-continue") == 0;
	}
	return true;
}

static enum http_persistence persistence_of(const struct parser *p)
{
	/* A proxy may disagree about where such a request ends (RFC 9112, section 6.1). */
	const bool is_ambiguous = p->head.is_chunked && (p->has_length || p->is_http_1_0);

	if (p->asks_close || is_ambiguous)
		return HTTP_CLOSE;
	if (p->is_http_1_0)
		return p->asks_keep_alive ? HTTP_KEEP_ALIVE : HTTP_CLOSE;
	return HTTP_PERSIST;
}

enum http_head_result http_head_parse(char *text, struct http_head *ret_head)
{
	struct parser p = {0};
	char *rest, *line = strtok_r(text, LINE_ENDS, &rest);

	if (line == NULL || !request_line_read(&p, line))
		return HTTP_HEAD_MALFORMED;
	while ((line = strtok_r(NULL, LINE_ENDS, &rest)) != NULL) {
		char *value = header_split(line);

		if (value == NULL || !header_read(&p, line, value))
			return HTTP_HEAD_MALFORMED;
	}
	if (p.has_body)
		return HTTP_HEAD_HAS_BODY;
	p.head.persistence = persistence_of(&p);
	*ret_head = p.head;
	return HTTP_HEAD_COMPLETE;
}

/* The size may be followed by extensions and then by trailers, which are both ignored. */
enum http_head_result http_last_chunk_parse(char *text)
{
	const size_t digits = strspn(text, DIGITS "abcdefABCDEF");
	char *rest, *line;

	if (digits == 0 || strchr(";" LINE_ENDS, text[digits]) == NULL)
		return HTTP_HEAD_MALFORMED;
	if (strspn(text, "0") < digits)
		return HTTP_HEAD_HAS_BODY;
	(void)strtok_r(text, LINE_ENDS, &rest);
	while ((line = strtok_r(NULL, LINE_ENDS, &rest)) != NULL) {
		if (header_split(line) == NULL)
			return HTTP_HEAD_MALFORMED;
	}
	return HTTP_HEAD_COMPLETE;
}
