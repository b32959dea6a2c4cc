/*
 * meters: what a replica counts of its own work, and its latest events, for metrics and the status
 * page. The replica's thread passes on everything that the engine puts out. Meters add to numbers,
 * and keep no list that grows.
 */
#ifndef CHUBBY_REPLICA_METERS_H
#define CHUBBY_REPLICA_METERS_H

#include "support/histogram.h"
#include "engine/engine.h"
#include "web/web.h"

/* Proposals that can be timed at once; further ones are not timed. A power of two. */
#define METERS_PROPOSALS 1024

struct meters {
	struct web_times times; /* its log_sync belongs to the store */
	uint64_t entries, grants, elections;
	uint64_t sessions_expired, sessions_died, claims_expired, locks_lost;
	uint64_t refusals[WEB_REASONS_MAX];
	uint64_t event_count; /* ever; the newest are in `events`, which is a ring */
	struct web_event events[WEB_EVENTS_MAX];
	struct meters_proposal {
		uint64_t number;
		int64_t at_ns;
	} proposals[METERS_PROPOSALS];
	struct replica_id master; /* as last reported */
};

void meters_init(struct meters *m);
/* Begins to count, after the log was replayed:
 * its entries are shown as events, and do not count. */
void meters_begin(struct meters *m, const char *version);
/* Counts what the engine put out, before or after it is done. */
void meters_output(struct meters *m, const struct engine *e, const struct engine_output *out);
/* Counts an answer that the replica gave without the engine. */
void meters_answered(struct meters *m, enum error error);
/* Counts a turn of the loop, without the time in which it waited. */
void meters_turn(struct meters *m, int64_t took_ns);
/* Notes which replica this one takes for the master; 0: none. */
void meters_master(struct meters *m, struct replica_id master);
__attribute__((format(printf, 4, 5))) void meters_event(struct meters *m, const char *kind,
							int64_t unix_ms, const char *format, ...);

#endif
