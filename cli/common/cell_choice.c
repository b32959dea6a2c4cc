/* Chooses the cell that a command speaks with, by its paths and the table of cells. */
#include "cli.h"

#include <errno.h>
#include <semaphore.h>
#include <string.h>
#include <time.h>

#include "base/check.h"
#include "base/os/names.h"
#include "support/cell_route.h"
#include "support/error_report.h"
#include "wire/sequencer.h"

/* The settings borrow its texts for the life of the program. */
static struct cell_route chosen;

/* A cell, and where it is found. */
struct choice {
	char name[PATH_CELL_MAX_BYTES + 1];
	struct cell_route route;
};

static struct default_cell default_cell_of(const struct settings *s)
{
	return (struct default_cell){s->servers != NULL, s->servers_cell};
}

/* `path` may be NULL. A malformed one is refused later, with its cause. */
static enum chubby_code choice_of(const struct settings *s, const char *path, struct choice *ret,
				  struct chubby_error *ret_error)
{
	struct bytes cell = BYTES_NONE;

	if (path != NULL && strncmp(path, "/ls/", 4) == 0)
		cell = (struct bytes){(const uint8_t *)path + 4, strcspn(path + 4, "/")};
	if (!path_cell_name_valid(cell) || bytes_equal(cell, bytes_of_text("local")))
		cell = bytes_of_text(cell_in_paths(s));
	snprintf(ret->name, sizeof(ret->name), "%.*s", (int)cell.size, (const char *)cell.data);
	return cell_route_find(ret->name, default_cell_of(s), &ret->route, ret_error);
}

/* Two names for the default servers are left to the cell, which knows its own. */
static enum chubby_code same_cell_check(const struct cli *c, const struct choice *first,
					const char *path, struct chubby_error *ret_error)
{
	struct choice other;
	enum chubby_code code = choice_of(&c->settings, path, &other, ret_error);

	if (code != CHUBBY_OK)
		return code;
	if ((first->route.is_listed || other.route.is_listed) &&
	    strcmp(first->name, other.name) != 0)
		code = error_report(
			ret_error, CHUBBY_WRONG_CELL,
			"%s: the paths are of two cells, %s and %s: run one command for "
			"each cell",
			c->command->name, first->name, other.name);
	cell_route_release(&other.route);
	return code;
}

static void lookup_done(void *is_done)
{
	sem_post(is_done);
}

enum chubby_code cell_servers_look_up(struct cell_route *r, int64_t wait_ms,
				      struct chubby_error *ret_error)
{
	static const struct service_found unanswered = {.result = SERVICE_UNANSWERED};
	const struct service_found *found;
	enum chubby_code code;
	struct timespec until;
	struct lookup *l;
	sem_t is_done;

	clock_gettime(CLOCK_REALTIME, &until);
	until.tv_nsec += wait_ms % 1000 * NS_PER_MS;
	until.tv_sec += wait_ms / 1000 + until.tv_nsec / NS_PER_S;
	until.tv_nsec %= NS_PER_S;
	sem_init(&is_done, 0, 0);
	l = lookup_service_begin(r->service, lookup_done, &is_done);
	while ((found = lookup_service_look(l)) == NULL &&
	       (sem_timedwait(&is_done, &until) == 0 || errno == EINTR))
		continue;
	found = found != NULL ? found : &unanswered;
	code = cell_service_check(r->service, found, ret_error);
	if (code == CHUBBY_OK)
		r->entry.servers = mem_strdup(found->servers);
	lookup_end(l);
	sem_destroy(&is_done);
	return code;
}

static enum chubby_code route_take(struct cli *c, struct chubby_error *ret_error)
{
	const int64_t wait_ms = cell_options(c).connect_ms;
	const enum chubby_code code = chosen.service != NULL
					      ? cell_servers_look_up(&chosen, wait_ms, ret_error)
					      : CHUBBY_OK;
	struct settings *s = &c->settings;

	if (code != CHUBBY_OK)
		return code;
	s->cell = chosen.entry.name;
	s->servers = chosen.entry.servers;
	if (chosen.entry.tls != NULL && !s->tls_is_option) {
		s->tls = chosen.entry.tls;
		chubby_use_tls(s->tls);
	}
	chosen.tls_is_overridden = s->tls_is_option;
	cell_route_pin(&chosen);
	return CHUBBY_OK;
}

/* The path leads to the default servers. If --cell names another cell, they must not be asked
 * under its name. */
static enum chubby_code default_take(struct settings *s, const char *name,
				     struct chubby_error *ret_error)
{
	struct choice named;
	const enum chubby_code code = choice_of(s, NULL, &named, ret_error);

	if (code != CHUBBY_OK)
		return code;
	if (named.route.is_listed) {
		snprintf(chosen.entry.name, sizeof(chosen.entry.name), "%s", name);
		s->cell = chosen.entry.name;
	}
	cell_route_release(&named.route);
	return CHUBBY_OK;
}

enum chubby_code cell_choose(struct cli *c, const char *const paths[], size_t count,
			     struct chubby_error *ret_error)
{
	enum chubby_code code;
	struct choice first;

	if (c->settings.servers_are_option)
		return CHUBBY_OK;
	code = choice_of(&c->settings, count > 0 ? paths[0] : NULL, &first, ret_error);
	if (code != CHUBBY_OK)
		return code;
	chosen = first.route;
	for (size_t i = 1; i < count && code == CHUBBY_OK; i++)
		code = same_cell_check(c, &first, paths[i], ret_error);
	if (code != CHUBBY_OK)
		return code;
	return chosen.is_listed ? route_take(c, ret_error)
				: default_take(&c->settings, first.name, ret_error);
}

/* Returns the path that an argument is or contains; NULL: none. */
static const char *path_in(const struct cli *c, int i)
{
	const enum argument_kind kind = c->command->completes[i < 2 ? i : 2];
	const char *word = c->arguments[i];
	struct sequencer s;

	if (kind == ARGUMENT_SEQUENCER && sequencer_parse(bytes_of_text(word), &s) == ERROR_OK)
		return (const char *)s.path.data;
	return kind == ARGUMENT_PATH && strncmp(word, "/ls/", 4) == 0 ? word : NULL;
}

int cell_choose_by_arguments(struct cli *c)
{
	/* A "--" before the arguments that a command needs only ends the options. */
	const bool has_command = c->separated && c->before_separator >= c->command->least;
	const int own = has_command ? c->before_separator : c->argument_count;
	const char **paths = mem_zalloc((size_t)(own + 1) * sizeof(*paths));
	struct chubby_error e;
	size_t count = 0;
	int status;

	for (int i = 0; i < own; i++) {
		paths[count] = path_in(c, i);
		count += paths[count] != NULL ? 1 : 0;
	}
	status = cell_choose(c, paths, count, &e) == CHUBBY_OK ? 0 : failure(&e);
	free(paths);
	return status;
}
