/*
 * export: writes the persistent nodes of a gateway as a data directory for ZooKeeper. It reads them
 * as the import reads a ZooKeeper (import/tree.h), so the snapshot is the state at one moment.
 *
 *   command         the options of `chubbyd export-zookeeper`, its steps, and its result
 *   data_directory  creates DIR/version-2, either completely or not at all
 *   snapshot        the format of ZooKeeper's snapshot files
 */
#ifndef CHUBBY_EXPORT_EXPORT_H
#define CHUBBY_EXPORT_EXPORT_H

#include <stdio.h>

#include "zookeeper/import/tree.h"

/* Writes a tree that has no refusals. The caller checks the stream for errors. */
void zk_snapshot_write(struct tree *t, FILE *to);

/* These two return NULL, or a message that the caller frees. The first creates the directory if
 * it is missing, and checks that it has no ZooKeeper data. */
char *data_directory_prepare(const char *directory);
char *data_directory_write(const char *directory, struct tree *t, char **ret_snapshot_path);

#endif
