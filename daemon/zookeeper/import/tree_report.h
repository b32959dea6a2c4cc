/* Reports what was read from a source, and which of its nodes were refused. */
#ifndef CHUBBY_IMPORT_TREE_REPORT_H
#define CHUBBY_IMPORT_TREE_REPORT_H

#include "zookeeper/import/tree.h"

#define TREE_JSON_MAX_BYTES ((size_t)16 << 20) /* is more than the kept refusals can need */

/* Prints the refusals, and the number of ephemeral nodes, to standard error. */
void tree_complain(const struct tree *t, const char *program);
/* Appends members to a JSON object that has some already. False: the buffer is full. */
bool tree_json(const struct tree *t, struct buffer *b);

#endif
