/* chubby key-name: turns a key into the name of a node. */
#include <string.h>

#include "locks.h"

static int key_name_main(const struct cli *c)
{
	char name[CHUBBY_NAME_MAX_BYTES + 1];

	chubby_key_name(c->arguments[0], strlen(c->arguments[0]), name);
	if (c->json)
		return print_json(json_pack("{s:s}", "name", name));
	puts(name);
	return fflush(stdout) != 0 ? output_failed() : 0;
}

const struct command command_key_name = {
	.name = "key-name",
	.group = "Locks",
	.synopsis = "KEY",
	.summary = "turn any key, such as a URL, into a lock name",
	.details =
		"Different keys get different names, and all client libraries compute the\n"
		"same name. Put \"--\" before a key that may begin with \"-\":\n"
		"\n"
		"  chubby lock --ephemeral \"/ls/local/urls/$(chubby key-name -- \"$url\")\" …\n",
	.no_cell_choice = true,
	.least = 1,
	.most = 1,
	.run = key_name_main,
};
