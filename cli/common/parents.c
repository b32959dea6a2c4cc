/* Implements --parents for the commands that create a lock's node. */
#include "cli.h"

#include <string.h>

#include "base/clock.h"
#include "recipes/recipe.h"

int parents_create(const struct cli *c, const char *path)
{
	struct chubby_options o = cell_options(c);
	struct chubby_error e;
	struct chubby *cell;
	struct recipe recipe;
	struct attempt a;
	int status;

	o.connect_ms = o.call_ms = time_later(o.connect_ms, TIMEOUT_TRY_MS);
	status = cell_connect_with(&o, &cell);
	if (status != 0)
		return status;
	recipe_init(&recipe, cell, "create the parents of", path);
	attempt_begin(&a, &recipe, o.call_ms);
	if (attempt_end(&a, step_parents(&a, path), &e) != CHUBBY_OK)
		status = failure(&e);
	recipe_release(&recipe);
	chubby_disconnect(cell);
	return status;
}

int failure_without_parents(const struct chubby_error *e, const char *path)
{
	const char *slash = strrchr(path, '/');

	if (e->code != CHUBBY_NOT_FOUND || slash == NULL)
		return failure(e);
	say("%s (add --parents, or create the directory with `chubby mkdir -p %.*s`)", e->message,
	    (int)(slash - path), path);
	return error_exit_code((enum error)e->code);
}
