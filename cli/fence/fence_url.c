/* Takes the URL of a database apart. */
#include "fence.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/check.h"

/* Ends the text at `at`, and returns what follows. Without `at` it returns the text's empty end. */
static char *cut(char *text, char *at)
{
	if (at == NULL)
		return text + strlen(text);
	*at = '\0';
	return at + 1;
}

static bool escapes_are_valid(const char *text)
{
	for (const char *at = strchr(text, '%'); at != NULL; at = strchr(at + 1, '%')) {
		if (!isxdigit((unsigned char)at[1]) || !isxdigit((unsigned char)at[2]) ||
		    (at[1] == '0' && at[2] == '0'))
			return false;
	}
	return true;
}

/* Decodes in place; the escapes are valid. */
static const char *decoded(char *text)
{
	char *to = text;

	if (strchr(text, '%') == NULL)
		return text;
	for (const char *from = text; *from != '\0'; from++) {
		if (*from == '%') {
			const char digits[] = {from[1], from[2], '\0'};

			*to++ = (char)strtoul(digits, NULL, 16);
			from += 2;
		} else {
			*to++ = *from;
		}
	}
	*to = '\0';
	return text;
}

void fence_url_decode(char *text)
{
	if (escapes_are_valid(text))
		decoded(text);
}

static void list_add(char **list, const char *item)
{
	char *longer = *list != NULL ? mem_format("%s,%s", *list, item) : mem_strdup(item);

	free(*list);
	*list = longer;
}

/* Adds HOST[:PORT] to the lists. */
static const char *host_read(struct fence_url *u, char *host)
{
	uint64_t number;
	char *port;

	if (host[0] == '[') {
		char *end = strchr(host, ']');

		if (end == NULL || (end[1] != '\0' && end[1] != ':'))
			return "an IPv6 address is written as [ADDRESS] or [ADDRESS]:PORT";
		port = cut(host, end);
		port += *port == ':' ? 1 : 0;
		host++;
	} else {
		port = cut(host, strchr(host, ':'));
	}
	if (*port != '\0' && (!number_parse(port, &number) || number < 1 || number > UINT16_MAX))
		return "its port is not a number from 1 to 65535";
	list_add(&u->host, decoded(host));
	list_add(&u->port, port);
	return NULL;
}

static const char *authority_read(struct fence_url *u, char *hosts)
{
	char *at = strrchr(hosts, '@'), *host;
	const char *trouble = NULL;

	if (at != NULL) {
		char *user = hosts;

		hosts = cut(user, at);
		u->has_one_word = strchr(user, ':') == NULL;
		u->password = decoded(cut(user, strchr(user, ':')));
		u->user = decoded(user);
	}
	if (*hosts == '\0')
		return NULL;
	while (trouble == NULL && (host = strsep(&hosts, ",")) != NULL)
		trouble = host_read(u, host);
	return trouble;
}

static bool is_either(const char *name, const char *one, const char *other)
{
	return strcasecmp(name, one) == 0 || strcasecmp(name, other) == 0;
}

static bool is_password(const char *name)
{
	return is_either(name, "password", "passwd") || is_either(name, "pwd", "pass");
}

/* Tells whether the encoded value names an existing file if each "+" stands for `plus`. */
static bool names_file(const char *value, char plus)
{
	char *path = mem_strdup(value);
	bool exists;

	for (char *at = strchr(path, '+'); at != NULL; at = strchr(at + 1, '+'))
		*at = plus;
	exists = access(decoded(path), F_OK) == 0;
	free(path);
	return exists;
}

/* SQLAlchemy and JDBC write a space as "+", but libpq reads "+" literally. A URL that names no
 * driver may come from either, so there "+" is a space only where it could not work otherwise. */
static void spaces_decode(enum fence_url_style style, const char *name, char *value)
{
	bool all;

	if (strchr(value, '+') == NULL || strstr(value, "%20") != NULL || is_password(name) ||
	    is_either(name, "user", "username") || names_file(value, '+'))
		return;
	all = style != FENCE_URL_PLAIN || names_file(value, ' ');
	for (char *at = strchr(value, '+'); at != NULL; at = strchr(at + 1, '+')) {
		const bool separates = at[1] == '-' ||
				       (at >= value + 2 && strncmp(at - 2, "-c", 2) == 0);

		if (all || (separates && strcmp(name, "options") == 0))
			*at = ' ';
	}
}

static const char *parameters_read(struct fence_url *u, char *rest)
{
	/* SQLAlchemy writes several hosts as ?host=HOST:PORT&host=HOST:PORT. */
	const bool has_hosts = u->style == FENCE_URL_DRIVER && u->host == NULL;
	const char *trouble = NULL;

	while (trouble == NULL && *rest != '\0') {
		char *name = rest, *value;

		rest = cut(name, strchr(name, '&'));
		if (strchr(name, '=') == NULL)
			return "each parameter is written as NAME=VALUE";
		value = cut(name, strchr(name, '='));
		decoded(name);
		spaces_decode(u->style, name, value);
		decoded(value);
		if (is_password(name))
			u->password = value;
		else if (is_either(name, "user", "username"))
			u->user = value[0] != '\0' ? value : u->user;
		else if (has_hosts && strcmp(name, "host") == 0 && strpbrk(value, "/,%") == NULL)
			trouble = host_read(u, value);
		else if (u->parameter_count == FENCE_URL_PARAMETERS_MAX)
			trouble = "it has more than 64 parameters";
		else
			u->parameters[u->parameter_count++] = (struct fence_parameter){name, value};
	}
	return trouble;
}

static bool has_password(const char *part)
{
	return strcasestr(part, "password=") != NULL || strcasestr(part, "pwd=") != NULL;
}

/* Behind a wrong separator, a password would become a part of the client's arguments. */
static bool password_is_misplaced(const struct fence_url *u)
{
	bool found = has_password(u->user) || has_password(u->host) || has_password(u->database);

	for (size_t i = 0; i < u->parameter_count; i++)
		found = found || has_password(u->parameters[i].value);
	return found;
}

const char *fence_url_init(struct fence_url *u, const char *rest, enum fence_url_style style)
{
	const char *trouble, *stray = strchr(rest + strcspn(rest, "/?"), '@');
	char *query;

	*u = (struct fence_url){.style = style,
				.text = mem_strdup(rest),
				.user = "",
				.password = "",
				.database = ""};
	if (!escapes_are_valid(rest))
		return "\"%\" needs two hexadecimal digits, and is itself written as %25";
	/* Otherwise the second half of a password with "/" would pass for a database's name. JDBC
	 * has its user and password among the parameters. */
	if (stray != NULL && (style != FENCE_URL_JDBC || stray < rest + strcspn(rest, "?")))
		return "in a password \"/\" is %2F and \"?\" is %3F; behind the host \"@\" is %40";
	query = cut(u->text, strchr(u->text, '?'));
	u->database = decoded(cut(u->text, strchr(u->text, '/')));
	trouble = authority_read(u, u->text);
	if (trouble == NULL)
		trouble = parameters_read(u, query);
	if (u->host == NULL) {
		u->host = mem_strdup("");
		u->port = mem_strdup("");
	}
	/* If no host has a port, the client chooses it as usual. */
	if (u->port[strspn(u->port, ",")] == '\0')
		u->port[0] = '\0';
	if (trouble == NULL && password_is_misplaced(u))
		trouble = "\"?\" comes before the first parameter, and \"&\" before each other one";
	return trouble;
}

const char *fence_url_parameter(const struct fence_url *u, const char *name)
{
	for (size_t i = u->parameter_count; i > 0; i--) {
		if (strcmp(u->parameters[i - 1].name, name) == 0)
			return u->parameters[i - 1].value;
	}
	return NULL;
}

void fence_url_release(struct fence_url *u)
{
	free(u->text);
	free(u->host);
	free(u->port);
	*u = (struct fence_url){0};
}
