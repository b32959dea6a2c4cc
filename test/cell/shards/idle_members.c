/* idle_members DIRECTORY N: keeps N files of members there, until standard input ends. */
#include <chubby.h>
#include <stdio.h>
#include <stdlib.h>

#include "want.h"

int main(int argc, char **argv)
{
	struct chubby_op ops[CHUBBY_MULTI_MAX_OPS];
	struct chubby *cell;
	char path[256];

	WANT(argc == 3);
	WANT(chubby_connect(NULL, &cell, NULL) == CHUBBY_OK);
	snprintf(path, sizeof(path), "%s/idle-", argv[1]);
	for (size_t i = 0; i < CHUBBY_MULTI_MAX_OPS; i++)
		ops[i] = (struct chubby_op){.kind = CHUBBY_OP_CREATE_EPHEMERAL_NUMBERED,
					    .path = path};
	for (size_t left = strtoul(argv[2], NULL, 10), count; left > 0; left -= count) {
		count = left < CHUBBY_MULTI_MAX_OPS ? left : CHUBBY_MULTI_MAX_OPS;
		WANT(chubby_multi(cell, ops, count, NULL, NULL, NULL) == CHUBBY_OK);
	}
	puts("made");
	fflush(stdout);
	while (getchar() != EOF)
		continue;
	chubby_disconnect(cell);
	return 0;
}
