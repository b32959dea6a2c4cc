/*
 * import: copies the lasting nodes of a running ZooKeeper into a root of znodes.
 *
 *   command    the options of `chubbyd import-zookeeper`
 *   import     the order of the steps, and what follows a failure
 *   roots      which root the cell's gateways serve
 *   room       whether the nodes fit into the capacity and the quotas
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
	bool has_default_root; /* the import may choose another one */
	bool is_dry_run, only_removes, is_quiet;
};

enum import_outcome {
	IMPORT_DONE,
	IMPORT_FITS,    /* of a dry run */
	IMPORT_REMOVED, /* these two: of `only_removes` */
	IMPORT_NO_REMAINS,
	IMPORT_MISFIT, /* nodes of the source, its size, or its zxid */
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
	char *root;                  /* that the import has used; never NULL */
	char *root_note, *room_note; /* warnings that do not change the outcome */
	struct tree *tree;
	bool has_remains;   /* an unfinished import may keep the gateways from serving */
	char *undo_trouble; /* why this run could not remove what it has made */
};

/* The roots that gateways serve or, if no gateway runs, all roots. The caller frees the texts. */
struct served_roots {
	uint32_t count;
	char *first; /* NULL: there is none */
	bool has_gateways, includes_wanted;
};

/* The caller frees *ret_trouble of these two. */
MUST_USE enum error served_roots_find(struct cell_link *link, const char *wanted,
				      struct served_roots *ret_roots, char **ret_trouble);
/* STORAGE_FULL: the tree does not fit. Other errors: the cell did not tell. `acl_bytes` is the size
 * of the root's ACL names, and `replaces` says that the nodes now in the root will be deleted. */
MUST_USE enum error room_check(struct cell_link *link, const char *root, struct tree *t,
			       size_t acl_bytes, bool replaces, char **ret_trouble);
/* Returns the part of a valid path that follows /ls/CELL, or nothing for the cell's root. */
struct bytes path_in_cell(struct bytes path);

void import_run(const struct import_settings *s, struct import_result *ret_result);
/* Prints the result, and returns the exit code. */
int import_report(const struct import_result *r, bool json);

#endif
