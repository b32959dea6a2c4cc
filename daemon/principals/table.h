/* The table is set-associative: a name's hash selects a set of rows, which bounds the work of both
 * a lookup and an eviction. */
#ifndef CHUBBY_PRINCIPALS_TABLE_H
#define CHUBBY_PRINCIPALS_TABLE_H

#include "principals/principals.h"

#include <pthread.h>

#define SET_ROWS 16
#define SETS (PRINCIPALS_ROWS_MAX / SET_ROWS)

struct principal_row {
	int64_t seen_unix_s, refused_unix_s;
	uint64_t requests, refusals;
	int64_t minute; /* of the last request */
	uint32_t in_minute, in_previous_minute;
	uint32_t refusal_level; /* a leaky bucket, which served requests drain */
	struct principal_certificate latest, connected, census;
	char name[PRINCIPAL_NAME_BYTES];
};

struct principals {
	pthread_mutex_t mutex; /* guards everything */
	int64_t now_unix_s;
	uint64_t evictions, misses;
	uint8_t used[SETS];
	uint64_t hashes[SETS][SET_ROWS];
	struct principal_row rows[SETS][SET_ROWS];
};

const struct principal_certificate *principal_certificate(const struct principal_row *r);
bool principal_is_refused(const struct principal_row *r, int64_t now_unix_s);
int64_t principal_recent_requests(const struct principal_row *r, int64_t now_unix_s);

#endif
