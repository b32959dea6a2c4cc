/* The HTTP gateway's parsers: URLs, request heads, the secrets file and Authorization headers. */
#include "fuzz.h"

#include <string.h>

#include "gateway/http/head.h"
#include "gateway/http/request.h"
#include "gateway/http/secrets.h"
#include "wire/path.h"

static void check_request(const struct http_request *r)
{
	char directory[] = "/ls/prod/a";
	const size_t size = strlen(directory);
	const struct wire_claim *c = &r->claim;
	char *path = http_bearer_confine(&(struct http_bearer){.directory = directory}, c->path);

	CHECK(text_valid(c->path) && text_valid(c->id) && text_valid(c->owner));
	CHECK((c->id.size == 0) == (r->method == HTTP_GET) && c->id.size <= 128);
	CHECK(c->wait_ns >= 0 && c->wait_ns <= HTTP_WAIT_MAX_NS);
	CHECK((c->life_ns >= NS_PER_S) == (r->method == HTTP_PUT || r->method == HTTP_PATCH));
	if (path != NULL) {
		CHECK(strncmp(path, directory, size) == 0 && strstr(path, "/../") == NULL);
		CHECK(path[size] == '/' || path[size] == '\0');
	}
	free(path);
}

static void check_url(struct bytes input, enum http_method method)
{
	char *url = bytes_to_text(input), *trouble = NULL;
	struct http_request r;

	if (http_request_parse(method, url, &r, &trouble) == ERROR_OK)
		check_request(&r);
	else
		CHECK(trouble != NULL);
	free(trouble);
	free(url);
}

/* A value is part of one line, and has no blanks at its ends. */
static void check_value(const char *value)
{
	const size_t size = value != NULL ? strlen(value) : 0;

	if (size == 0)
		return;
	CHECK(strpbrk(value, "\r\n") == NULL);
	CHECK(strchr(" \t", value[0]) == NULL && strchr(" \t", value[size - 1]) == NULL);
}

/* Parses a complete head with one more header, which precedes the empty line. */
static enum http_head_result parse_with(struct bytes head, const char *header)
{
	const size_t size = head.size - (head.data[head.size - 2] == '\r' ? 2 : 1);
	char *text = mem_format("%.*s%s\r\n\r\n", (int)size, (const char *)head.data, header);
	const enum http_head_result result = http_head_parse(text, &(struct http_head){0});

	free(text);
	return result;
}

static void check_parsers(struct bytes scanned)
{
	char *text = bytes_to_text(scanned), *chunk = bytes_to_text(scanned);
	struct http_head h;
	const enum http_head_result result = http_head_parse(text, &h);

	CHECK(strlen(chunk) == scanned.size);
	if (result == HTTP_HEAD_COMPLETE) {
		const char *const values[] = {h.url, h.authorization, h.host, h.origin,
					      h.fetch_site};

		CHECK(h.method[0] != '\0' && h.url[0] != '\0');
		for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++)
			check_value(values[i]);
	}
	/* An unknown header changes nothing, and no other header can hide a body. */
	CHECK(parse_with(scanned, "X: y") == result);
	CHECK(parse_with(scanned, "content-length: 1") ==
	      (result == HTTP_HEAD_MALFORMED ? result : HTTP_HEAD_HAS_BODY));
	if (http_last_chunk_parse(chunk) == HTTP_HEAD_COMPLETE)
		CHECK(chunk[0] == '0' && strtoull(chunk, NULL, 16) == 0);
	free(chunk);
	free(text);
}

/* The result must not depend on how the bytes arrive. */
static void check_head(struct bytes input)
{
	struct http_head_scan whole = {0}, pieces = {0};
	enum http_head_result result = HTTP_HEAD_PARTIAL;

	for (size_t n = 1; n <= input.size && result == HTTP_HEAD_PARTIAL; n++)
		result = http_head_scan(&pieces, (struct bytes){input.data, n});
	CHECK(http_head_scan(&whole, input) == result && whole.size_bytes == pieces.size_bytes);
	if (result == HTTP_HEAD_COMPLETE)
		check_parsers((struct bytes){input.data, whole.size_bytes});
}

static void check_secrets(struct bytes input)
{
	struct http_secrets *secrets = NULL;
	char *trouble = http_secrets_parse(input, &secrets), *text = bytes_to_text(input);
	char *header = mem_format("Bearer %s", text);

	CHECK((trouble == NULL) == (secrets != NULL));
	CHECK(secrets == NULL || http_secrets_find(secrets, header) == NULL);
	for (size_t i = 0; secrets != NULL && i < secrets->count; i++) {
		const struct http_bearer *b = &secrets->bearers[i];
		char *path = http_bearer_confine(b, bytes_of_text(b->directory));

		CHECK(path != NULL && strcmp(path, b->directory) == 0);
		free(path);
	}
	http_secrets_free(secrets);
	free(trouble);
	free(header);
	free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct bytes input = {data, size};

	for (enum http_method m = HTTP_GET; m < HTTP_METHOD_COUNT; m++)
		check_url(input, m);
	check_head(input);
	check_secrets(input);
	return 0;
}
