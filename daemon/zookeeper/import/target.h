/*
 * The steps of an import in the cell. Each leaves a state from which a later run can go on.
 *
 * While the *marker* ZOOKEEPER_IMPORT_PATH exists, gateways serve nobody. Its ephemeral child, the
 * *lock*, belongs to the one import that runs. The marker is made empty. Only when the root has
 * then been found empty, the marker gets the root's Stat and rights as its contents. From then on
 * all nodes outside /zookeeper are the import's, and any run may delete them.
 *
 * Each change first writes the lock, at the version that it expects. So the change takes effect
 * once if it is repeated, and not at all after the guest has ended.
 */
#ifndef CHUBBY_IMPORT_TARGET_H
#define CHUBBY_IMPORT_TARGET_H

#include "zookeeper/import/channel.h"
#include "zookeeper/import/progress.h"
#include "zookeeper/import/tree.h"

struct target {
	struct channel *channel; /* these three are borrowed */
	struct progress *progress;
	const char *root;

	bool is_open;
	bool has_remains;  /* the marker was there when the import last looked */
	bool has_begun;    /* this run may have made the marker, or the lock */
	bool may_be_whole; /* the change that ends the import was sent */
	uint32_t lock_version;
	char *trouble; /* owned; says why the last function has failed */
};

/* Changes nothing. NOT_EMPTY: the root has nodes that no import has left there. */
MUST_USE enum error target_inspect(struct target *t);
/* Makes the root, the marker and the lock, and deletes what an earlier import has left. BUSY:
 * another import runs. NOT_EMPTY: as above. A signal gives CANCELLED here, and in the next one. */
MUST_USE enum error target_begin(struct target *t);
/* Makes all nodes but the first, which is "/". */
MUST_USE enum error target_write(struct target *t, const struct tree_node *const *nodes,
				 size_t count);
/* Makes "/" like `root`, and deletes the marker. */
MUST_USE enum error target_finish(struct target *t, const struct tree_node *root);
/* Removes what this import or an earlier one has made, and then the marker. It may follow a failure
 * of any function here. Without a marker it only sets *ret_found to false. */
MUST_USE enum error target_undo(struct target *t, bool *ret_found);

#endif
