/*
 * An Open that also acquires the node's lock, so that a lock on a new name costs one request and
 * one log entry. test/model/open_lock.c checks the rules:
 *
 *   - The request goes through the log even if its node exists. Its number then deduplicates it.
 *   - The entry locks only a node whose ACL the master has checked: the one that it has seen, or
 *     one with the ACL of a new node. It merely opens any other node.
 *   - No refusal is final while an earlier copy of the request may still get the lock.
 *
 * The acquire is an optimization that a cell may ignore, as earlier releases do. The client then
 * finds neither a grant nor a ticket in the reply, and sends an Acquire.
 */
#ifndef CHUBBY_MASTER_OPEN_LOCK_H
#define CHUBBY_MASTER_OPEN_LOCK_H

#include "master/requests/acquisition.h"

/* Returns whether the request is an Open whose acquire this master carries out. */
bool open_acquires(const struct master *m, const struct request *r);
/* Adds the acquire to the NODE_CREATE, and proposes it. NULL: the call has been answered. */
struct open_call *open_lock_propose(struct master *m, struct inbound *in, struct entry *e,
				    uint32_t uses);
/* Returns whether an earlier copy of such an Open may be on its way into the log. */
bool open_lock_is_undecided(const struct master *m, const struct inbound *in);
/* Returns the message for an acquire that the cell has refused, or NULL. */
const char *open_lock_refusal(struct master *m, const struct open_call *c, const struct result *r);
/* Adds the grant or the ticket to the reply. */
void open_lock_describe(struct master *m, const struct moment *at, const struct open_call *c,
			const struct result *r, struct reply *reply);

#endif
