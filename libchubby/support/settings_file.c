#include "support/settings_file.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/formats/ini.h"
#include "base/units.h"

const char *settings_timeout_error(const char *text)
{
	const char *cause = duration_cause(text);

	return cause != NULL ? cause : "expected a time such as 5s or 250ms";
}

/* Each line may name one more server, as the files of other programs do. */
static void servers_append(char **servers, const char *more)
{
	char *list;

	if (more[0] == '\0')
		return;
	list = *servers != NULL ? mem_format("%s,%s", *servers, more) : mem_strdup(more);
	free(*servers);
	*servers = list;
}

/* The first value wins. An empty value counts as not given, as in the environment. */
static void text_set_once(char **text, const char *value)
{
	if (*text == NULL && value[0] != '\0')
		*text = mem_strdup(value);
}

static char *timeout_set_once(int64_t *timeout_ms, const char *value)
{
	int64_t ms = -1;

	if (value[0] != '\0' && !duration_parse(value, &ms))
		return mem_format("timeout = %.60s: %s", value, settings_timeout_error(value));
	if (*timeout_ms < 0)
		*timeout_ms = ms;
	return NULL;
}

static char *setting_take(void *context, const struct ini_setting *given)
{
	struct settings_file *f = context;

	if (strcmp(given->name, "servers") == 0)
		servers_append(&f->servers, given->value);
	else if (strcmp(given->name, "cell") == 0)
		text_set_once(&f->cell, given->value);
	else if (strcmp(given->name, "tls") == 0)
		text_set_once(&f->tls, given->value);
	else if (strcmp(given->name, "timeout") == 0)
		return timeout_set_once(&f->timeout_ms, given->value);
	else
		return mem_format("there is no setting \"%.60s\"; known are servers, cell, tls "
				  "and timeout",
				  given->name);
	return NULL;
}

char *settings_file_read(const char *path, struct settings_file *ret_file)
{
	char *error;

	*ret_file = (struct settings_file){.timeout_ms = -1};
	/* A file also counts as missing if this user may not search its directory, as after
	 * `sudo -u`. */
	if (access(path, F_OK) != 0)
		return NULL;
	error = ini_read_file(path, "chubby", setting_take, ret_file);
	if (error != NULL)
		settings_file_release(ret_file);
	return error;
}

void settings_file_release(struct settings_file *f)
{
	free(f->servers);
	free(f->cell);
	free(f->tls);
	*f = (struct settings_file){.timeout_ms = -1};
}
