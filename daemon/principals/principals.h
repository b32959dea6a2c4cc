/*
 * principals: what one replica has seen of each authenticated client, for `chubby doctor`, the
 * status page and the metrics. The table has a fixed size, and is neither stored nor replicated.
 *
 *   table.c   records connections and requests, and evicts rows
 *   report.c  selects the rows that an operator should see
 *
 * Any thread may call these functions. Clients without a principal get no row.
 */
#ifndef CHUBBY_PRINCIPALS_PRINCIPALS_H
#define CHUBBY_PRINCIPALS_PRINCIPALS_H

#include "base/bytes.h"

#define PRINCIPALS_ROWS_MAX 2048
#define PRINCIPALS_MAX_BYTES ((size_t)1280 << 10)
#define PRINCIPAL_NAME_BYTES 264
#define PRINCIPAL_HOST_BYTES 64

struct principals;

struct principals *principals_new(int64_t now_unix_s);
void principals_free(struct principals *t); /* NULL is allowed */
/* Sets the time for the other functions, so that a request does not have to read a clock. */
void principals_tick(struct principals *t, int64_t now_unix_s);

struct principal_validity {
	int64_t until_unix_s;
	int64_t life_s; /* of a certificate that an issuer may renew automatically; else 0 */
};

/* Records a new connection with an accepted certificate. */
void principals_connect(struct principals *t, struct bytes name, struct bytes host,
			struct principal_validity validity);
/* A census lists all open connections, and thereby removes the closed ones. */
void principals_census_add(struct principals *t, struct bytes name, struct bytes host,
			   struct principal_validity validity);
void principals_census_end(struct principals *t);

enum principal_outcome {
	PRINCIPAL_SERVED,  /* includes results such as "busy" and "not found" */
	PRINCIPAL_REFUSED, /* by an ACL, a quota or a limit */
	PRINCIPAL_NEUTRAL, /* does not show whether the client can work, such as a KeepAlive */
};
void principals_count(struct principals *t, struct bytes name, enum principal_outcome outcome);

struct principal_certificate {
	int64_t until_unix_s; /* 0: there is none */
	int64_t life_s;
	char host[PRINCIPAL_HOST_BYTES];
};

struct principal_summary {
	char name[PRINCIPAL_NAME_BYTES];
	/* The first to expire among the open connections, or else the one presented last. */
	struct principal_certificate certificate;
	int64_t seen_unix_s;
	uint64_t requests, refusals;
	uint64_t recent_requests; /* in this minute and the previous one */
	uint32_t sessions;        /* the caller fills this in, since the master counts them */
	bool is_expiring, is_refused;
};

struct principals_query {
	int64_t warning_s; /* a certificate with less time left is expiring */
	/* Only the master reports refused principals and disconnected clients. Another replica may
	 * never see the requests that follow a repair, or a renewed certificate. */
	bool is_master;
	uint32_t refused_max, expiring_max, busiest_max;
};

struct principals_report {
	uint32_t tracked, refused, expiring; /* in the whole table */
	uint64_t evictions;
	struct principal_summary first_connected; /* whose certificate expires first; or zeros */
	uint32_t count;
	struct principal_summary rows[]; /* refused, expiring, then busiest; no name is repeated */
};
/* The caller frees the result. */
struct principals_report *principals_report(struct principals *t, const struct principals_query *q);

#endif
