#include "support/destination.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/formats/ini.h"
#include "support/server_list.h"
#include "support/tls_choice.h"

static bool is_given(const char *text)
{
	return text != NULL && text[0] != '\0';
}

/* Opening a FIFO or a device could block forever. */
static bool is_readable_file(const char *path)
{
	struct stat status;

	return stat(path, &status) == 0 && S_ISREG(status.st_mode) && eaccess(path, R_OK) == 0;
}

/* Fills in what earlier sources have left open. A file that cannot be read is skipped. An invalid
 * file ends the search, because the next file may name a different cell than the user meant. */
static void file_add(struct destination *d, const char *path, struct settings_file *f)
{
	if (d->file_error != NULL || !is_readable_file(path))
		return;
	d->file_error = settings_file_read(path, f);
	if (!is_given(d->servers))
		d->servers = f->servers;
	if (!is_given(d->cell))
		d->cell = f->cell;
	if (d->tls_of_file == NULL)
		d->tls_of_file = f->tls;
	/* A name from an earlier file than the servers chooses among several cells, and says
	 * nothing about these servers. */
	if (d->servers != NULL && !is_given(d->usual.name))
		d->usual = (struct default_cell){true, f->cell};
}

/* Takes the variables from the configuration, or else from the process. Returns the path of the
 * user's chubby.conf, which the caller frees, or NULL. */
static char *variables_read(struct destination *d)
{
	const char *directory = nullptr, *table = nullptr;
	char *rest, *value;

	if (d->config->environment == nullptr) {
		d->usual = default_cell_of_environment();
		d->table = cell_files_of_environment();
		return ini_user_file(SETTINGS_USER_FILE);
	}
	rest = d->variables = mem_strdup(d->config->environment);
	while ((value = strsep(&rest, "\n")) != nullptr) {
		const char *name = strsep(&value, "=");

		if (!is_given(value))
			continue;
		if (strcmp(name, "CHUBBY_SERVERS") == 0)
			d->servers_variable = value;
		else if (strcmp(name, "CHUBBY_CELL") == 0)
			d->usual.name = value;
		else if (strcmp(name, "CHUBBY_TLS") == 0)
			d->tls_variable = value;
		else if (strcmp(name, "CHUBBY_CELLS") == 0)
			table = value;
		else if (strcmp(name, "XDG_CONFIG_HOME") == 0)
			directory = value;
	}
	d->usual.has_servers = d->servers_variable != nullptr;
	d->table = cell_files_of(table, directory);
	return directory != nullptr ? mem_format("%s/%s", directory, SETTINGS_USER_FILE) : nullptr;
}

void destination_init(struct destination *d, const struct chubby_config *config)
{
	char *own;

	*d = (struct destination){.config = config, .servers = config->servers};
	own = variables_read(d);
	d->cell = config->cell != NULL ? config->cell : d->usual.name;
	if (!is_given(d->servers) && !d->usual.has_servers && !is_given(d->cell) &&
	    !is_given(d->usual.name)) {
		if (own != NULL)
			file_add(d, own, &d->files[0]);
		file_add(d, SETTINGS_SYSTEM_FILE, &d->files[1]);
	}
	free(own);
	if (d->variables != nullptr && !is_given(d->servers))
		d->servers = d->servers_variable != nullptr ? d->servers_variable : DEFAULT_SERVERS;
	if (!is_given(d->cell))
		d->cell = "local";
}

void destination_release(struct destination *d)
{
	free(d->file_error);
	free(d->variables);
	cell_files_release(&d->table);
	settings_file_release(&d->files[0]);
	settings_file_release(&d->files[1]);
}

enum chubby_code destination_route(const struct destination *d, const char *name,
				   struct cell_route *ret_route, struct chubby_error *ret_error)
{
	struct cell_route route = {0};
	enum chubby_code code = CHUBBY_OK;

	if (!cell_route_pinned(&route) && !is_given(d->config->servers))
		code = cell_route_find_in(&d->table, name, d->usual, &route, ret_error);
	route.tls_is_overridden |= d->config->tls != NULL;
	if (code == CHUBBY_OK)
		*ret_route = route;
	return code;
}

char *destination_tls(const struct destination *d, const struct cell_route *route)
{
	const char *wanted = route->tls_is_overridden ? d->config->tls : route->entry.tls;

	if (wanted == NULL)
		wanted = d->tls_variable;
	if (wanted == NULL && (d->variables != NULL || !tls_is_chosen()))
		wanted = d->tls_of_file;
	return wanted == NULL && d->variables != NULL ? NULL : tls_choice(wanted);
}
