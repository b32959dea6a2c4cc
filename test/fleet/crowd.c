/*
 * crowd COUNT: creates so many sessions, prints "ready", and keeps them until it is killed. They
 * share one connection and have long leases, so they make the cell large at little cost.
 */
#include <chubby.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int main(int argc, char **argv)
{
	struct chubby_options options = chubby_options_default();
	struct chubby_error error;
	struct chubby_handle *handle;
	struct chubby *cell;

	if (argc != 2)
		return 64;
	chubby_share_connections(true);
	options.lease_ms = 60000;
	for (long left = strtol(argv[1], NULL, 10); left > 0; left--) {
		/* A session without a handle ends when it is idle. */
		if (chubby_connect(&options, &cell, &error) != CHUBBY_OK ||
		    chubby_open(cell, "/ls/local", CHUBBY_READ, NULL, 0, &handle, NULL, &error) !=
			    CHUBBY_OK) {
			fprintf(stderr, "crowd: %s\n", error.message);
			_exit(1);
		}
	}
	dprintf(STDOUT_FILENO, "ready\n");
	for (;;)
		pause();
}
