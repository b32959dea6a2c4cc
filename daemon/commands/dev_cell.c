/*
 * The directory of `chubbyd dev`. The options with which the cell was made are kept in it, since
 * the replicas' own records have the addresses. A later start with other options is refused: its
 * replicas would not find each other.
 */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/os/complain.h"
#include "support/log.h"
#include "base/time.h"
#include "commands/commands.h"
#include "config/config.h"
#include "commands/dev_internal.h"
#include "commands/dev_ports.h"
#include "commands/process.h"

#define COUNT_DEFAULT 5
#define CELL_DEFAULT "local"
/* Time that the replicas of a killed supervisor may take to end. */
#define PORTS_FREE_WITHIN_NS (2 * NS_PER_S)

char *dev_program(void)
{
	static char path[PATH_MAX];

	if (path[0] == '\0')
		CHECK(realpath(process_program(), path) != NULL);
	return path;
}

bool dev_write_file(const char *directory, const char *name, const char *text)
{
	char *temporary = mem_format("%s/.%s.new", directory, name);
	char *path = mem_format("%s/%s", directory, name);
	FILE *f = fopen(temporary, "we");
	bool good = f != NULL && fputs(text, f) >= 0;

	if (f != NULL && fclose(f) != 0)
		good = false;
	good = good && rename(temporary, path) == 0;
	if (!good)
		log_error("cannot write %s: %s", path, strerror(errno));
	free(temporary);
	free(path);
	return good;
}

/* Returns what PATH needs to find the tools:
 * the directory of chubbyd, and the one beside it in a build. */
static char *tools_path(void)
{
	char *self = dev_program();
	char *slash = strrchr(self, '/');
	char *path;

	*slash = '\0';
	path = mem_format("%s/../cli:%s", self, self);
	*slash = '/';
	return path;
}

char *dev_servers(const struct dev *d)
{
	char servers[MEMBERS_MAX * 32] = "";
	size_t used = 0;

	for (uint32_t i = 0; i < d->count; i++)
		used += (size_t)snprintf(servers + used, sizeof(servers) - used, "%s127.0.0.1:%d",
					 i == 0 ? "" : ",", d->base_port + (int)(i + 1));
	return mem_strdup(servers);
}

static bool write_env(const struct dev *d)
{
	char *servers = dev_servers(d), *tools = tools_path(), *tls = dev_tls_env(d);
	char zookeeper[64] = "";
	char *http = dev_http_env(d);
	char *text;
	bool good;

	if (d->zookeeper.port != 0)
		snprintf(zookeeper, sizeof(zookeeper), "export CHUBBY_ZOOKEEPER='127.0.0.1:%d'\n",
			 d->zookeeper.port);
	text = mem_format(
		"export CHUBBY_SERVERS='%s'\n"
		"export CHUBBY_CELL='%s'\n"
		"%s%s%s"
		"case \":$PATH:\" in *':%s:'*) ;; *) export PATH='%s':\"$PATH\" ;; esac\n",
		servers, d->cell, tls, zookeeper, http, tools, tools);
	good = dev_write_file(d->data, "env", text);
	free(text);
	free(servers);
	free(tools);
	free(tls);
	free(http);
	return good;
}

void dev_cell_gone(const struct dev *d)
{
	char *path = mem_format("%s/env", d->data);

	(void)unlink(path);
	free(path);
}

/* ---- what the cell was made with ------------------------------------------------------------ */

static bool same_as_made(const struct dev *d, const char *cell, unsigned count, int base)
{
	if ((d->cell == NULL || strcmp(cell, d->cell) == 0) &&
	    (d->count == 0 || count == d->count) && (d->base_port == 0 || base == d->base_port))
		return true;
	complain("chubbyd dev",
		 "%s was made with --cell %s --replicas %u --port %d; give the same options, or "
		 "another --data",
		 d->data, cell, count, base);
	return false;
}

/* Takes the options that were not given from the file.
 * False, after a message, if others were given. */
static bool recall(struct dev *d, bool made)
{
	char *path = mem_format("%s/dev.conf", d->data);
	FILE *f = fopen(path, "re");
	char cell[64] = "";
	unsigned count = 0;
	int base = 0, zookeeper_port = 0, http_port = 0;
	bool good = false;

	if (f != NULL) {
		good = fscanf(f, "cell %63s replicas %u port %d zookeeper %d http %d", cell, &count,
			      &base, &zookeeper_port, &http_port) >= 3 &&
		       count >= 1 && count <= MEMBERS_MAX;
		fclose(f);
	}
	free(path);
	if (!good) {
		if (made)
			complain("chubbyd dev", "%s was not made by chubbyd dev", d->data);
		return !made;
	}
	if (!same_as_made(d, cell, count, base))
		return false;
	free(d->cell);
	d->cell = mem_strdup(cell);
	d->count = count;
	d->base_port = base;
	if (d->zookeeper.port == 0)
		d->zookeeper.port = zookeeper_port;
	if (d->http.port == 0)
		d->http.port = http_port;
	return true;
}

static bool remember(const struct dev *d)
{
	char gateway[48] = "";
	char *text;
	bool good;

	if (d->http.port != 0)
		snprintf(gateway, sizeof(gateway), " zookeeper %d http %d", d->zookeeper.port,
			 d->http.port);
	else if (d->zookeeper.port != 0)
		snprintf(gateway, sizeof(gateway), " zookeeper %d", d->zookeeper.port);
	text = mem_format("cell %s replicas %u port %d%s\n", d->cell, d->count, d->base_port,
			  gateway);
	good = dev_write_file(d->data, "dev.conf", text);
	free(text);
	return good;
}

/* ---- making it ------------------------------------------------------------------------------ */

static bool genesis(const struct dev *d)
{
	struct store_member members[MEMBERS_MAX] = {{.replica = {0}}};
	struct store_identity identity;
	char *trouble = NULL;

	for (uint32_t i = 0; i < d->count; i++) {
		struct store_member *m = &members[i];
		int port = d->base_port + (int)(i + 1);

		m->replica.n = i + 1;
		snprintf(m->address, sizeof(m->address), "127.0.0.1:%d", port);
		snprintf(m->peer_address, sizeof(m->peer_address), "127.0.0.1:%d",
			 port + PEER_PORT_OFFSET);
		snprintf(m->web_address, sizeof(m->web_address), "127.0.0.1:%d",
			 port + WEB_PORT_OFFSET);
	}
	init_identity(d->cell, d->count, members, &identity);
	if (init_directories(d->data, &identity, &trouble) != ERROR_OK) {
		complain("chubbyd dev", "%s", trouble);
		free(trouble);
		return false;
	}
	return remember(d);
}

/* Takes the ports. `made`: the cell is there already, for these ports. */
static bool take_ports(struct dev *d, bool made)
{
	int port;

	if (d->base_port == 0 && d->any_ports) {
		d->base_port = dev_ports_choose(d->count);
		if (d->base_port == 0)
			complain("chubbyd dev", "no ports are free; name them: --port BASE");
		return d->base_port != 0;
	}
	if (d->base_port == 0)
		d->base_port = DEV_PORT_DEFAULT;
	port = dev_ports_take(d->base_port, d->count, PORTS_FREE_WITHIN_NS);
	if (port == 0)
		return true;
	if (made)
		complain("chubbyd dev",
			 "port %d is taken, and the cell in %s was made for it: stop what listens "
			 "there, or make another cell with another --data and --port",
			 port, d->data);
	else
		complain("chubbyd dev",
			 "port %d is taken: choose others with --port BASE, or have free ones "
			 "chosen with --port auto",
			 port);
	return false;
}

/* Takes a port of the gateway, if it is enabled. Only dev.conf has it, so it may change. */
static bool take_gateway_port(struct dev_listener *l, const char *option, int usual, bool may_move)
{
	const int wanted = l->port != 0 ? l->port : usual;

	if (!l->requested && l->port == 0)
		return true;
	l->port = dev_port_take(wanted, may_move, PORTS_FREE_WITHIN_NS);
	if (l->port == 0)
		complain("chubbyd dev",
			 "port %d is taken: choose another for the gateway with --%s=PORT, "
			 "or have a free one chosen with --port auto",
			 wanted, option);
	return l->port != 0;
}

bool dev_cell_open(struct dev *d)
{
	char *first = mem_format("%s/1", d->data);
	bool made = access(first, F_OK) == 0;
	const bool zookeeper_may_move = d->any_ports && d->zookeeper.port == 0;
	const bool http_may_move = d->any_ports && d->http.port == 0;

	free(first);
	if (!recall(d, made))
		return false;
	if (d->cell == NULL)
		d->cell = mem_strdup(CELL_DEFAULT);
	if (d->count == 0)
		d->count = COUNT_DEFAULT;
	if (!take_ports(d, made) ||
	    !take_gateway_port(&d->zookeeper, "zookeeper", DEV_ZOOKEEPER_PORT_DEFAULT,
			       zookeeper_may_move) ||
	    !take_gateway_port(&d->http, "http", DEV_HTTP_PORT_DEFAULT, http_may_move)) {
		dev_cell_gone(d);
		return false;
	}
	if (made && (d->zookeeper.port != 0 || d->http.port != 0) && !remember(d))
		return false;
	return (made || genesis(d)) && dev_tls_open(d) && write_env(d);
}
