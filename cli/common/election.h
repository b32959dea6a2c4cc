/* Describes an election's nodes for `rm`, `leader` and `doctor`: docs/recipes/node-layouts.md. */
#ifndef CHUBBY_CLI_ELECTION_H
#define CHUBBY_CLI_ELECTION_H

#include "chubby.h"

/* The ephemeral file in the election's directory that contains the leader's address. */
#define ELECTION_ADDRESS_NAME "leader"

/* Returns whether the path is a directory whose lock is held exclusively, but which lacks that
 * file. Any failure counts as false. */
bool election_lacks_address(struct chubby *cell, const char *path);

#endif
