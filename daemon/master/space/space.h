/*
 * space: the master's part of the capacity and of directory quotas. The cell counts the usage and
 * refuses growth (cell/space/space.h).
 */
#ifndef CHUBBY_MASTER_SPACE_H
#define CHUBBY_MASTER_SPACE_H

#include "base/timers.h"
#include "master/methods.h"

/* The capacity that the engine has derived, on its way into the log. */
struct derived_capacity {
	uint64_t bytes;        /* 0: not known */
	int64_t not_before_ns; /* of the next proposal; on the session clock */
	struct timer timer;
};

/* ---- limits.c: changes the capacity and the quotas */
/* Proposes the derived capacity if it differs enough from the replicated one. */
void capacity_propose(struct master *m, const struct moment *at);
void set_capacity_request(struct master *m, struct inbound *in);
void set_quota_request(struct master *m, struct inbound *in);
void set_quota_applied(struct master *m, const struct moment *at, const struct open_call *c,
		       const struct result *r);
void set_capacity_detail(const struct request *r, char text[AUDIT_DETAIL_BYTES]);
void set_quota_detail(const struct request *r, char text[AUDIT_DETAIL_BYTES]);

/* ---- usage.c: reports where the space goes */
void usage_request(struct master *m, struct inbound *in);

#endif
