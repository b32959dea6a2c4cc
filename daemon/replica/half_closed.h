/*
 * Finds clients of a former cell at the addresses of this one. There are some when a test
 * environment was deleted and made again within seconds. Most of them learn at once that their
 * server is gone. But a client that stands still, or is cut off, believes in its locks until its
 * lease ends, and the new cell would grant them to others.
 *
 * Such a client has a half-closed connection: the kernel of the server's machine keeps its half
 * until the client has closed the other one. A client that stops only after that is not found.
 */
#ifndef CHUBBY_HALF_CLOSED_H
#define CHUBBY_HALF_CLOSED_H

#include <stdint.h>
#include <stdio.h>

#include "base/address.h"

/* Returns how many connections to these addresses wait for the other end to close them. `table` has
 * the form of /proc/net/tcp or /proc/net/tcp6.
 * If the host is a name, or a wildcard, only the port counts. */
uint32_t half_closed_count(FILE *table, const struct address *addresses, uint32_t address_count);

#endif
