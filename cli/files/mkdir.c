/* chubby mkdir: makes a directory. */
#include "files.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

static struct {
	bool parents;
} options;

static const struct option_row option_rows[] = {
	OPTION_FLAG(options.parents, "parents",
		    "create missing parents; succeed if the directory exists", .letter = 'p'),
	{0},
};

static int made(const struct cli *c, struct chubby_handle *h, const void *context)
{
	return c->json ? print_json(json_pack("{s:s}", "path", chubby_path(h))) : 0;
}

/* Makes each directory from below the cell's root on. The library refuses what is no path. */
static int make_parents(const struct cli *c, struct chubby *cell, const char *path)
{
	char *part = mem_strdup(path);
	char *slash = strncmp(part, "/ls/", 4) == 0 ? strchr(part + 4, '/') : NULL;
	int status = 0;

	do {
		struct chubby_handle *h;
		struct chubby_error e;

		slash = slash != NULL ? strchr(slash + 1, '/') : NULL;
		if (slash != NULL)
			*slash = '\0';
		if (chubby_open(cell, part, CHUBBY_READ | CHUBBY_CREATE | CHUBBY_DIRECTORY, NULL, 0,
				&h, NULL, &e) != CHUBBY_OK)
			status = failure(&e);
		else if (slash == NULL)
			status = made(c, h, NULL);
		if (slash != NULL)
			*slash = '/';
	} while (slash != NULL && status == 0);
	free(part);
	return status;
}

static int mkdir_main(const struct cli *c)
{
	struct chubby *cell;
	int status;

	if (!options.parents)
		return with_handle(c, c->arguments[0],
				   CHUBBY_READ | CHUBBY_CREATE | CHUBBY_EXCLUSIVE |
					   CHUBBY_DIRECTORY,
				   NULL, made);
	status = cell_connect(c, &cell);
	if (status != 0)
		return status;
	status = make_parents(c, cell, c->arguments[0]);
	chubby_disconnect(cell);
	return status;
}

const struct command command_mkdir = {
	.name = "mkdir",
	.group = "Nodes",
	.synopsis = "PATH",
	.summary = "create a directory",
	.options = option_rows,
	.least = 1,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = mkdir_main,
};
