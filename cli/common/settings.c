#include "cli.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/formats/ini.h"
#include "support/settings_file.h"

/* Notes the cell that a source has named, once its servers are read. A name from an earlier source
 * than the servers is meant to choose among several cells, and says nothing about them. */
static void servers_named(struct settings *s, const char *cell)
{
	if (s->servers != NULL && s->servers_cell[0] == '\0' && cell != NULL)
		snprintf(s->servers_cell, sizeof(s->servers_cell), "%s", cell);
}

/* Moves a text into an open setting, where it lives as long as the program. */
static void text_take(const char **setting, char **text)
{
	if (*setting == NULL) {
		*setting = *text;
		*text = NULL;
	}
}

bool settings_read_file(struct settings *s, const char *path)
{
	struct settings_file f;
	char *error = settings_file_read(path, &f);

	if (error != NULL) {
		say("%s", error);
		free(error);
		return false;
	}
	text_take(&s->servers, &f.servers);
	servers_named(s, f.cell);
	text_take(&s->cell, &f.cell);
	text_take(&s->tls, &f.tls);
	if (s->timeout_ms < 0)
		s->timeout_ms = f.timeout_ms;
	settings_file_release(&f);
	return true;
}

int settings_complete(struct settings *s)
{
	const char *servers = secure_getenv("CHUBBY_SERVERS"), *cell = secure_getenv("CHUBBY_CELL");
	const char *tls = secure_getenv("CHUBBY_TLS");
	const char *timeout = secure_getenv("CHUBBY_TIMEOUT");
	bool is_read;
	char *own;

	s->servers_are_option = s->servers != NULL;
	s->tls_is_option = s->tls != NULL;
	if (s->servers == NULL && servers != NULL && servers[0] != '\0')
		s->servers = servers;
	if (s->cell == NULL && cell != NULL && cell[0] != '\0')
		s->cell = cell;
	servers_named(s, cell);
	if (s->tls == NULL && tls != NULL && tls[0] != '\0')
		s->tls = tls;
	if (s->timeout_ms < 0 && timeout != NULL && timeout[0] != '\0' &&
	    !duration_parse(timeout, &s->timeout_ms)) {
		say("CHUBBY_TIMEOUT=%s: %s", timeout, settings_timeout_error(timeout));
		return EXIT_USAGE;
	}
	own = ini_user_file(SETTINGS_USER_FILE);
	is_read = (own == NULL || settings_read_file(s, own)) &&
		  settings_read_file(s, SETTINGS_SYSTEM_FILE);
	free(own);
	return is_read ? 0 : EXIT_USAGE;
}
