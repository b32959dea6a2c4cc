/* chubby fence: finds the function for the verb. */
#include "fence.h"

#include <string.h>

int command_fence(const struct cli *c)
{
	const char *verb = c->arguments[0];

	if (strcmp(verb, "read") == 0)
		return fence_read(c);
	if (strcmp(verb, "write") == 0)
		return fence_write(c);
	if (strcmp(verb, "install") != 0 && strcmp(verb, "show") != 0) {
		/* The word is not quoted: it may be a URL with a password. */
		say("fence wants install, show, read or write first (chubby help fence)");
		return EXIT_USAGE;
	}
	if (c->token != NULL || c->lock != NULL) {
		say("--token and --lock are for the verbs read and write (chubby help fence)");
		return EXIT_USAGE;
	}
	return strcmp(verb, "install") == 0 ? fence_install(c) : fence_show(c);
}
