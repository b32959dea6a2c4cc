/* The HTTP gateway's parsers: URLs, request heads, the secrets file and Authorization headers. */
#include "fuzz.h"

#include <string.h>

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

/* The result must not depend on how the bytes arrive. */
static void check_head(struct bytes input)
{
	struct http_head_scan whole = {0}, pieces = {0};
	enum http_head result = HTTP_HEAD_PARTIAL;

	for (size_t n = 1; n <= input.size && result == HTTP_HEAD_PARTIAL; n++)
		result = http_head_scan(&pieces, (struct bytes){input.data, n});
	CHECK(http_head_scan(&whole, input) == result && whole.size_bytes == pieces.size_bytes);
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
