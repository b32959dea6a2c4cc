/*
 * Deletes files only if they are unused: Admin.Prune, and Delete with `handle_if_unused`.
 *
 * The cell checks locks, contents, ACLs and recipes when it applies the entry (cell/unused.c). Open
 * handles are not replicated, so these rules protect them (test/model/prune.c):
 *
 *   P1  A node is not chosen while it has an open handle, or its path has an undecided change.
 *   P2  While the deletion is undecided, an Open of the node is told to retry.
 *   P3  The entry spares a node that was locked after it was chosen. That covers an Open that also
 *       acquires: it changes no path, so P1 does not see it.
 *   P4  A node that is older than the mastership is not chosen while an older session lives, since
 *       that session may have a handle that this master has not seen.
 *   P5  The entry has no effect under another master.
 */
#ifndef CHUBBY_MASTER_PRUNE_H
#define CHUBBY_MASTER_PRUNE_H

#include "master/master_internal.h"

void prune_request(struct master *m, struct inbound *in);
void prune_applied(struct master *m, const struct moment *at, const struct open_call *c,
		   const struct result *r);
void delete_unused_request(struct master *m, struct inbound *in);
void delete_applied(struct master *m, const struct moment *at, const struct open_call *c,
		    const struct result *r);
/* Returns true, and tells the caller to retry, if such a deletion of the node is undecided. */
bool prune_defers(struct master *m, const struct inbound *in, const struct node *n);

#endif
