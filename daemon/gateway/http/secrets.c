#include "gateway/http/secrets.h"

#include <sodium.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "base/formats/saved_text.h"
#include "base/utf8.h"
#include "wire/message.h"
#include "wire/path.h"

#define SECRET_MIN_BYTES 16
#define SECRET_MAX_BYTES 256
#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define SCHEME "Bearer "

static void hash_set(struct http_bearer *b, const char *secret, size_t size)
{
	CHECK(crypto_hash_sha256(b->hash, (const uint8_t *)secret, size) == 0);
}

static int hash_compare(const void *a, const void *b)
{
	const struct http_bearer *x = a, *y = b;

	return memcmp(x->hash, y->hash, sizeof(x->hash));
}

/* ---- parsing -------------------------------------------------------------------------------- */

/* Cuts the next word from a line. Returns NULL at the end of the line, or at a comment. */
static char *word_next(char **line)
{
	char *word = *line, *end;

	while (utf8_blank_at(word) > 0)
		word += utf8_blank_at(word);
	if (*word == '\0' || *word == '#')
		return NULL;
	for (end = word; *end != '\0' && utf8_blank_at(end) == 0; end++)
		continue;
	*line = end + utf8_blank_at(end);
	*end = '\0';
	return word;
}

static bool consists_of(const char *word, const char *characters, size_t min, size_t max)
{
	const size_t size = strspn(word, characters);

	return word[size] == '\0' && size >= min && size <= max;
}

static const char *line_parse(struct http_secrets *s, char *line, size_t number)
{
	const char *name = word_next(&line);
	char *directory = word_next(&line);
	const char *secret = word_next(&line), *trouble = NULL;
	struct bytes cell, inner;

	if (name == NULL)
		return NULL;
	if (directory == NULL || secret == NULL || word_next(&line) != NULL)
		return "expected three words: NAME DIRECTORY SECRET";
	if (!consists_of(name, ALPHANUMERIC "._@-", 1, WIRE_CLAIM_REALM_MAX_BYTES))
		return "the name must be at most 64 letters, digits and characters of ._@-";
	if (directory[strlen(directory) - 1] == '/')
		directory[strlen(directory) - 1] = '\0';
	if (path_parse(bytes_of_text(directory), &cell, &inner, &trouble) != ERROR_OK)
		return trouble;
	if (!consists_of(secret, ALPHANUMERIC "._~+/=-", SECRET_MIN_BYTES, SECRET_MAX_BYTES))
		return "the secret must be 16 to 256 letters, digits and characters of ._~+/=-, "
		       "without quotes; create one with `openssl rand -hex 32`";
	GROW(s->bearers, s->count, s->capacity);
	s->bearers[s->count] = (struct http_bearer){.name = mem_strdup(name),
						    .directory = mem_strdup(directory),
						    .line = number};
	hash_set(&s->bearers[s->count++], secret, strlen(secret));
	return NULL;
}

static char *lines_parse(struct http_secrets *s, char *text)
{
	for (size_t number = 1; *text != '\0'; number++) {
		char *line = text, *end = text + strcspn(text, "\r\n");
		const char *trouble;

		text = end + (strncmp(end, "\r\n", 2) == 0 ? 2 : *end != '\0');
		*end = '\0';
		trouble = line_parse(s, line, number);
		if (trouble != NULL)
			return mem_format("line %zu: %s", number, trouble);
	}
	if (s->count > 0)
		qsort(s->bearers, s->count, sizeof(*s->bearers), hash_compare);
	for (size_t i = 1; i < s->count; i++) {
		if (hash_compare(&s->bearers[i - 1], &s->bearers[i]) == 0)
			return mem_format(
				"lines %zu and %zu have the same secret: give each its own",
				s->bearers[i - 1].line, s->bearers[i].line);
	}
	return NULL;
}

char *http_secrets_parse(struct bytes text, struct http_secrets **ret_secrets)
{
	struct http_secrets *s;
	char *copy, *trouble;
	bool is_damaged = false;
	size_t size;

	if (text.size > HTTP_SECRETS_MAX_BYTES)
		return mem_strdup("the file is larger than 1 MiB");
	s = mem_zalloc(sizeof(*s));
	copy = saved_text_decode(text, &size, &is_damaged);
	if (is_damaged || strlen(copy) != size)
		trouble = mem_strdup("the file is not text: save it as UTF-8");
	else
		trouble = lines_parse(s, copy);
	sodium_memzero(copy, size);
	free(copy);
	if (trouble != NULL)
		http_secrets_free(s);
	else
		*ret_secrets = s;
	return trouble;
}

void http_secrets_free(struct http_secrets *s)
{
	if (s == NULL)
		return;
	for (size_t i = 0; i < s->count; i++) {
		free(s->bearers[i].name);
		free(s->bearers[i].directory);
	}
	free(s->bearers);
	free(s);
}

/* ---- authorization -------------------------------------------------------------------------- */

const struct http_bearer *http_secrets_find(const struct http_secrets *s, const char *header)
{
	struct http_bearer key;
	size_t size;

	if (s->count == 0 || header == NULL || strncasecmp(header, SCHEME, strlen(SCHEME)) != 0)
		return NULL;
	header += strlen(SCHEME);
	header += strspn(header, " ");
	size = strlen(header);
	while (size > 0 && (header[size - 1] == ' ' || header[size - 1] == '\t'))
		size--;
	hash_set(&key, header, size);
	return bsearch(&key, s->bearers, s->count, sizeof(key), hash_compare);
}

static bool is_within(struct bytes path, struct bytes directory)
{
	if (directory.size == 1 || bytes_equal(path, directory))
		return true;
	return path.size > directory.size && path.data[directory.size] == '/' &&
	       memcmp(path.data, directory.data, directory.size) == 0;
}

char *http_bearer_confine(const struct http_bearer *b, struct bytes path)
{
	const struct bytes local = bytes_of_text("local");
	struct bytes own_cell, directory, cell, inner;
	const char *trouble;

	CHECK(path_parse(bytes_of_text(b->directory), &own_cell, &directory, &trouble) == ERROR_OK);
	if (path_parse(path, &cell, &inner, &trouble) != ERROR_OK || !is_within(inner, directory))
		return NULL;
	/* The master checks the cell's name, so a secret for another cell cannot use /ls/local. */
	if (bytes_equal(cell, local))
		cell = own_cell;
	else if (!bytes_equal(own_cell, local) && !bytes_equal(own_cell, cell))
		return NULL;
	return mem_format("/ls/%.*s%.*s", (int)cell.size, (const char *)cell.data,
			  inner.size > 1 ? (int)inner.size : 0, (const char *)inner.data);
}
