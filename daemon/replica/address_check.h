/*
 * address_check: checks whether the other machines find a replica where its settings and its
 * directory say that it is.
 *
 * Debian's installer writes "127.0.1.1 lock1" into /etc/hosts of the machine lock1. A replica that
 * should be reached at lock1:7501 then listens only on 127.0.1.1, and the others do not find it.
 * And if somebody copies the settings of one machine to all of them,
 * all replicas give the address of one.
 */
#ifndef CHUBBY_REPLICA_ADDRESS_CHECK_H
#define CHUBBY_REPLICA_ADDRESS_CHECK_H

#include "config/config.h"
#include "store/store.h"

/* Returns NULL, or a message on what is wrong and what to do, which the caller frees. Waits for
 * the system's resolver. */
char *address_check(const struct config *c, const struct store_identity *id);

#endif
