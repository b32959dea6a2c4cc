/*
 * viewers: the principals that recently connected to the web port, and whether each has the role
 * "look". Only the replica's loop may read the ACLs, so it reviews this table whenever it publishes
 * a snapshot. If the loop hangs, the last decisions remain, and monitoring still gets its metrics.
 *
 * Any thread may call these functions.
 */
#ifndef CHUBBY_WEB_VIEWERS_H
#define CHUBBY_WEB_VIEWERS_H

#include "web/web.h"

/* A new principal replaces the least recently used one. */
#define VIEWERS_MAX 256

enum viewer_access { VIEWER_UNDECIDED, VIEWER_DENIED, VIEWER_ALLOWED };

struct viewers;

struct viewers *viewers_new(void);
void viewers_free(struct viewers *v); /* NULL is allowed */
/* Returns the latest decision. A new principal is undecided until the next review. */
enum viewer_access viewers_access(struct viewers *v, const char *principal);
void viewers_review(struct viewers *v, web_role_check *may_look, void *context);

#endif
