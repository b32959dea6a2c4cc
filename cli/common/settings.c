#include "cli.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/formats/ini.h"

#define SYSTEM_FILE "/etc/chubby/chubby.conf"

struct file {
	struct settings *settings;
	char *servers; /* of this file so far; NULL if others came first */
	char cell[64];
};

static const char *timeout_trouble(const char *text)
{
	const char *cause = duration_cause(text);

	return cause != NULL ? cause : "want a time such as 5s or 250ms";
}

/* Notes the cell that a source has named, once its servers are read. A name from an earlier source
 * than the servers is meant to choose among several cells, and says nothing about them. */
static void servers_named(struct settings *s, const char *cell)
{
	if (s->servers != NULL && s->servers_cell[0] == '\0' && cell != NULL)
		snprintf(s->servers_cell, sizeof(s->servers_cell), "%s", cell);
}

/* Adds servers: each line may name one more, as other programs want it.
 * The texts live as long as the program. */
static void servers_taken(struct file *f, const char *more)
{
	struct settings *s = f->settings;
	char *list;

	if (more[0] == '\0' || s->servers != f->servers)
		return;
	list = f->servers != NULL ? mem_format("%s,%s", f->servers, more) : mem_strdup(more);
	free(f->servers);
	s->servers = f->servers = list;
}

static char *setting_taken(void *context, const struct ini_setting *given)
{
	struct file *f = context;
	struct settings *s = f->settings;

	/* An empty value counts as not given, as in the environment. */
	if (strcmp(given->name, "servers") == 0) {
		servers_taken(f, given->value);
	} else if (strcmp(given->name, "cell") == 0) {
		if (s->cell == NULL && given->value[0] != '\0')
			s->cell = mem_strdup(given->value);
		if (f->cell[0] == '\0')
			snprintf(f->cell, sizeof(f->cell), "%s", given->value);
	} else if (strcmp(given->name, "tls") == 0) {
		if (s->tls == NULL && given->value[0] != '\0')
			s->tls = mem_strdup(given->value);
	} else if (strcmp(given->name, "timeout") == 0) {
		int64_t ms = -1;

		if (given->value[0] != '\0' && !duration_parse(given->value, &ms))
			return mem_format("timeout = %.60s: %s", given->value,
					  timeout_trouble(given->value));
		if (s->timeout_ms < 0)
			s->timeout_ms = ms;
	} else {
		return mem_format("there is no setting \"%.60s\"; known are servers, cell, tls "
				  "and timeout",
				  given->name);
	}
	return NULL;
}

static bool reading_over(char *trouble)
{
	if (trouble == NULL)
		return true;
	say("%s", trouble);
	free(trouble);
	return false;
}

bool settings_read_file(struct settings *s, const char *path)
{
	struct file f = {.settings = s};
	char *trouble;

	/* A file also counts as missing if this user may not look into its directory,
	 * as after `sudo -u`. */
	if (access(path, F_OK) != 0)
		return true;
	trouble = ini_read_file(path, "chubby", setting_taken, &f);
	servers_named(s, f.cell);
	return reading_over(trouble);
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
		say("CHUBBY_TIMEOUT=%s: %s", timeout, timeout_trouble(timeout));
		return EXIT_USAGE;
	}
	own = ini_user_file("chubby.conf");
	is_read = (own == NULL || settings_read_file(s, own)) && settings_read_file(s, SYSTEM_FILE);
	free(own);
	return is_read ? 0 : EXIT_USAGE;
}
