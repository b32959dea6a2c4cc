#include "election.h"

#include <stdlib.h>

#include "base/check.h"

bool election_lacks_address(struct chubby *cell, const char *path)
{
	char *file = mem_format("%s/" ELECTION_ADDRESS_NAME, path);
	struct chubby_handle *directory = NULL, *address = NULL;
	struct chubby_stat s;
	const bool lacks = chubby_open(cell, path, CHUBBY_READ, NULL, 0, &directory, NULL, NULL) ==
				   CHUBBY_OK &&
			   chubby_stat(directory, &s, NULL) == CHUBBY_OK && s.kind == CHUBBY_DIR &&
			   s.lock_mode == CHUBBY_EXCLUSIVE_MODE && s.lock_holders > 0 &&
			   chubby_open(cell, file, CHUBBY_READ, NULL, 0, &address, NULL, NULL) ==
				   CHUBBY_NOT_FOUND;

	chubby_close_start(address);
	chubby_close_start(directory);
	free(file);
	return lacks;
}
