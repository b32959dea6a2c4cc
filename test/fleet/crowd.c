/*
 * crowd COUNT: creates so many sessions, and exits without ending them. They make the cell large
 * for a minute, without connections or CPU time.
 */
#include <chubby.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int main(int argc, char **argv)
{
	struct chubby_options options = chubby_options_default();
	struct chubby_error error;
	struct chubby *cell;

	if (argc != 2)
		return 64;
	chubby_share_connections(true);
	options.lease_ms = 60000;
	for (long left = strtol(argv[1], NULL, 10); left > 0; left--) {
		if (chubby_connect(&options, &cell, &error) != CHUBBY_OK) {
			fprintf(stderr, "crowd: %s\n", error.message);
			_exit(1);
		}
	}
	_exit(0);
}
