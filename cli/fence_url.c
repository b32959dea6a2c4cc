/* Takes the URL of a database apart. */
#include "fence.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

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

static const char *authority_read(struct fence_url *u, char *host)
{
	char *at = strrchr(host, '@'), *port;
	uint64_t number;

	if (at != NULL) {
		char *user = host;

		host = cut(user, at);
		u->password = decoded(cut(user, strchr(user, ':')));
		u->user = decoded(user);
	}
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
		return "its port is no number from 1 to 65535";
	u->host = decoded(host);
	u->port = port;
	return NULL;
}

static const char *parameters_read(struct fence_url *u, char *rest)
{
	while (*rest != '\0') {
		char *name = rest, *equals;
		struct fence_parameter p;

		rest = cut(name, strchr(name, '&'));
		equals = strchr(name, '=');
		if (equals == NULL)
			return "each parameter is written as NAME=VALUE";
		p.value = decoded(cut(name, equals));
		p.name = decoded(name);
		if (strcmp(p.name, "password") == 0)
			u->password = p.value;
		else if (u->parameter_count == FENCE_URL_PARAMETERS_MAX)
			return "it has too many parameters";
		else
			u->parameters[u->parameter_count++] = p;
	}
	return NULL;
}

const char *fence_url_init(struct fence_url *u, const char *rest)
{
	const char *trouble;
	char *query;

	*u = (struct fence_url){.text = mem_strdup(rest),
				.user = "",
				.password = "",
				.host = "",
				.port = "",
				.database = ""};
	if (!escapes_are_valid(rest))
		return "\"%\" needs two hexadecimal digits, and is itself written as %25";
	/* Otherwise the second half of a password with "/" would pass for a database's name. */
	if (strchr(rest + strcspn(rest, "/?"), '@') != NULL)
		return "in a password \"/\" is %2F and \"?\" is %3F; behind the host \"@\" is %40";
	query = cut(u->text, strchr(u->text, '?'));
	u->database = decoded(cut(u->text, strchr(u->text, '/')));
	trouble = authority_read(u, u->text);
	return trouble != NULL ? trouble : parameters_read(u, query);
}

void fence_url_release(struct fence_url *u)
{
	free(u->text);
	u->text = NULL;
}
