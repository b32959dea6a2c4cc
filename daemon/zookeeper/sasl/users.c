/* Reads the gateway's SASL users from lines `NAME = PASSWORD`, or from a JAAS file. */
#include "zookeeper/sasl/sasl.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/formats/saved_text.h"

#define BLANKS " \t\r\n"
#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define NO_BREAK_SPACE "\xc2\xa0"
#define USER_PREFIX "user_"
#define USER_PREFIX_BYTES (sizeof(USER_PREFIX) - 1)

struct parser {
	char *at; /* in a copy of the text that ends with a NUL */
	struct sasl_users users;
};

static struct bytes bytes_between(const char *start, const char *end)
{
	return (struct bytes){(const uint8_t *)start, (size_t)(end - start)};
}

static const char *user_add(struct sasl_users *users, struct bytes name, struct bytes password)
{
	if (name.size == 0 || name.size > SASL_NAME_MAX_BYTES)
		return "a user name has 1 to 250 bytes";
	if (memmem(name.data, name.size, NO_BREAK_SPACE, strlen(NO_BREAK_SPACE)) != NULL)
		return "the user name contains a non-breaking space: remove it";
	if (password.size == 0 || password.size > SASL_PASSWORD_MAX_BYTES)
		return "a password has 1 to 1,024 bytes";
	GROW(users->sorted, users->count, users->capacity);
	users->sorted[users->count++] = (struct sasl_user){bytes_to_text(name),
							   bytes_to_text(password)};
	return NULL;
}

/* ---- lines ---------------------------------------------------------------------------------- */

static struct bytes trimmed(const char *start, const char *end)
{
	while (start < end && strchr(BLANKS, *start) != NULL)
		start++;
	while (start < end && strchr(BLANKS, end[-1]) != NULL)
		end--;
	return bytes_between(start, end);
}

static const char *lines_read(struct parser *p)
{
	for (p->at += strspn(p->at, BLANKS); *p->at != '\0'; p->at += strspn(p->at, BLANKS)) {
		const char *start = p->at, *equals = start + strcspn(start, "=\r\n"), *trouble;

		p->at += strcspn(p->at, "\r\n");
		if (*start == '#')
			continue;
		if (*equals != '=')
			return "expected NAME = PASSWORD";
		trouble = user_add(&p->users, trimmed(start, equals), trimmed(equals + 1, p->at));
		if (trouble != NULL)
			return trouble;
	}
	return NULL;
}

/* ---- JAAS: SECTION { MODULE FLAG KEY=VALUE ...; ... }; ... ----------------------------------- */

static void comments_skip(struct parser *p)
{
	for (;;) {
		char *end;

		p->at += strspn(p->at, BLANKS);
		end = strncmp(p->at, "/*", 2) == 0 ? strstr(p->at + 2, "*/") : NULL;
		if (end != NULL)
			p->at = end + 2;
		else if (strncmp(p->at, "//", 2) == 0)
			p->at += strcspn(p->at, "\r\n");
		else
			return;
	}
}

static bool sign_take(struct parser *p, char sign)
{
	comments_skip(p);
	if (*p->at != sign)
		return false;
	p->at++;
	return true;
}

static bool word_take(struct parser *p, struct bytes *ret_word)
{
	const char *start;

	comments_skip(p);
	start = p->at;
	p->at += strcspn(p->at, BLANKS "{};=\"/#");
	*ret_word = bytes_between(start, p->at);
	return ret_word->size > 0;
}

/* Takes a word or a quoted text, whose escapes are removed in place. `ret_is_literal` is false if
 * Java would substitute a system property or a control character. */
static bool text_take(struct parser *p, struct bytes *ret_text, bool *ret_is_literal)
{
	char *start, *to;

	*ret_is_literal = true;
	if (!sign_take(p, '"'))
		return word_take(p, ret_text);
	for (start = to = p->at; *p->at != '"'; *to++ = *p->at++) {
		const bool is_escaped = *p->at == '\\';

		p->at += is_escaped;
		if (*p->at == '\0' || *p->at == '\n')
			return false;
		if (strncmp(p->at, "${", 2) == 0 ||
		    (is_escaped && strchr("abfnrtv01234567", *p->at) != NULL))
			*ret_is_literal = false;
	}
	p->at++;
	*ret_text = bytes_between(start, to);
	return true;
}

static const char *module_read(struct parser *p, bool is_server)
{
	struct bytes module, flag, key, value;
	const char *trouble = NULL;
	bool is_literal;

	if (!word_take(p, &module) || !word_take(p, &flag))
		return "expected a JAAS login module and its flag, or }";
	while (trouble == NULL && !sign_take(p, ';')) {
		if (!text_take(p, &key, &is_literal) || !sign_take(p, '=') ||
		    !text_take(p, &value, &is_literal))
			return "expected a JAAS option KEY=\"VALUE\", or ;";
		if (!is_server || key.size < USER_PREFIX_BYTES ||
		    memcmp(key.data, USER_PREFIX, USER_PREFIX_BYTES) != 0)
			continue;
		if (!is_literal)
			return "write the password without ${...} and escaped control characters";
		key = (struct bytes){key.data + USER_PREFIX_BYTES, key.size - USER_PREFIX_BYTES};
		trouble = user_add(&p->users, key, value);
	}
	return trouble;
}

static const char *jaas_read(struct parser *p)
{
	for (comments_skip(p); *p->at != '\0'; comments_skip(p)) {
		struct bytes name;

		if (!word_take(p, &name) || !sign_take(p, '{'))
			return "expected the name of a JAAS section, and {";
		while (!sign_take(p, '}')) {
			const char *trouble = module_read(p, bytes_equal(name,
									 bytes_of_text("Server")));

			if (trouble != NULL)
				return trouble;
		}
		(void)sign_take(p, ';');
	}
	return NULL;
}

static bool is_jaas(struct parser p)
{
	struct bytes name;

	return word_take(&p, &name) && sign_take(&p, '{');
}

/* ---- the table ------------------------------------------------------------------------------ */

static int user_compare(const void *a, const void *b)
{
	return strcmp(((const struct sasl_user *)a)->name, ((const struct sasl_user *)b)->name);
}

static char *users_sort(struct sasl_users *users)
{
	if (users->count == 0)
		return mem_strdup("it has no users: write lines NAME = PASSWORD, or a JAAS section "
				  "Server with user_NAME=\"PASSWORD\"; Kerberos is not supported");
	qsort(users->sorted, users->count, sizeof(users->sorted[0]), user_compare);
	for (size_t i = 1; i < users->count; i++) {
		if (user_compare(&users->sorted[i - 1], &users->sorted[i]) == 0)
			return mem_format("the user %s is listed twice", users->sorted[i].name);
	}
	return NULL;
}

char *sasl_users_parse(struct bytes text, struct sasl_users *ret_users)
{
	struct parser p = {0};
	const char *syntax;
	char *copy, *trouble;
	size_t line = 1, size;
	bool is_damaged = false;

	if (text.size > SASL_USERS_MAX_BYTES)
		return mem_strdup("it must be text of at most 1 MiB");
	p.at = copy = saved_text_decode(text, &size, &is_damaged);
	if (is_damaged || strlen(copy) != size) {
		free(copy);
		return mem_strdup("it must be UTF-8 or UTF-16 text");
	}
	if (strncmp(copy, BYTE_ORDER_MARK, strlen(BYTE_ORDER_MARK)) == 0)
		p.at += strlen(BYTE_ORDER_MARK);
	syntax = is_jaas(p) ? jaas_read(&p) : lines_read(&p);
	for (const char *at = copy; at < p.at; at++)
		line += *at == '\n' || (*at == '\r' && at[1] != '\n');
	free(copy);
	trouble = syntax != NULL ? mem_format("line %zu: %s", line, syntax) : users_sort(&p.users);
	if (trouble != NULL)
		sasl_users_release(&p.users);
	else
		*ret_users = p.users;
	return trouble;
}

void sasl_users_release(struct sasl_users *users)
{
	for (size_t i = 0; i < users->count; i++) {
		free(users->sorted[i].name);
		free(users->sorted[i].password);
	}
	free(users->sorted);
	*users = (struct sasl_users){0};
}

static int name_compare(const void *name, const void *user)
{
	return bytes_compare(*(const struct bytes *)name,
			     bytes_of_text(((const struct sasl_user *)user)->name));
}

const struct sasl_user *sasl_users_find(const struct sasl_users *users, struct bytes name)
{
	if (users->count == 0)
		return NULL;
	return bsearch(&name, users->sorted, users->count, sizeof(users->sorted[0]), name_compare);
}
