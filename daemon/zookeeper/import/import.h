/*
 * import: copies the lasting nodes of a running ZooKeeper into a root of znodes.
 *
 *   command    the options of `chubbyd import-zookeeper`
 *   import     the order of the steps, and what follows a failure
 *   report     the result, for people and as JSON
 *   tree       the nodes in memory, and whether they fit; source carries its requests
 *   target     the steps in the cell; channel carries their calls
 */
#ifndef CHUBBY_IMPORT_IMPORT_H
#define CHUBBY_IMPORT_IMPORT_H

#include "gateway/cell_link.h"
#include "zookeeper/import/source.h"

struct import_settings {
	struct cell_link_settings cell;
	struct source source; /* without its callback */
	const char *root;
	struct bytes inner_root; /* the same path inside the cell */
	bool is_dry_run, only_removes, is_quiet;
};

enum import_outcome {
	IMPORT_DONE,
	IMPORT_FITS,    /* of a dry run */
	IMPORT_REMOVED, /* these two: of `only_removes` */
	IMPORT_NO_REMAINS,
	IMPORT_MISFIT, /* nodes of the source, or its zxid */
	IMPORT_CHANGED,
	IMPORT_NOT_EMPTY,
	IMPORT_BUSY,
	IMPORT_INTERRUPTED,
	IMPORT_FAILED,
};

/* The caller frees the pointers, which may be NULL. */
struct import_result {
	enum import_outcome outcome;
	enum error error;
	char *trouble;
	struct tree *tree;
	bool has_remains;   /* an unfinished import may keep the gateways from serving */
	char *undo_trouble; /* why this run could not remove what it has made */
};

void import_run(const struct import_settings *s, struct import_result *ret_result);
/* Prints the result, and returns the exit code. */
int import_report(const struct import_settings *s, const struct import_result *r, bool json);

#endif
