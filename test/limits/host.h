/*
 * A replica that is a cell by itself, and the loop that runs it: the engine from the bytes of a
 * request to the bytes of its answer. Its disk is done at the next turn, and its clock stands still
 * while it works. Clients have names, and everything is audited.
 *
 * The daemon can end a turn after each event and after each slot. So the longest turn that it
 * cannot shorten is the longest event, the longest tick and the longest slot together.
 */
#ifndef CHUBBY_TEST_LIMITS_HOST_H
#define CHUBBY_TEST_LIMITS_HOST_H

#include "base/check.h"
#include "engine/engine.h"

#define HOST_ERRORS 64

struct figures {
	uint64_t event, tick, slot; /* the longest ones */
	uint64_t total;
	int64_t kept_bytes; /* the most that the replica had beyond what it had before */
};

/* What has happened since host_measure(). */
struct tally {
	uint64_t requests[MESSAGE_KIND_END];
	uint64_t entries[ENTRY_KIND_END]; /* that were applied */
	uint64_t answers[HOST_ERRORS];    /* by their error */
	uint64_t pushes, events;
};

struct host {
	uint32_t divisor; /* of all sizes */
	struct engine *engine;
	struct cell *cell;
	struct engine_time at;
	bool is_measured;
	bool is_elected;
	bool has_to_save;
	uint64_t write; /* the last one that is not durable yet; 0: none */
	uint64_t calls;
	struct reply reply;                    /* the last answer, without its texts and arrays */
	uint8_t cursor[WIRE_CURSOR_MAX_BYTES]; /* keeps its `next_cursor` valid */
	struct buffer request_bytes, reply_bytes;
	int64_t memory_before;
	struct figures figures;
	struct tally tally;
};

/* Makes the replica with an empty cell. It does not run yet. */
void host_init(struct host *h, uint32_t divisor);
/* These start the replica, and run it until it is elected, or until it serves. */
void host_start(struct host *h);
void host_elect(struct host *h);
void host_serve(struct host *h);

/* Applies an entry beside the log, which builds a state quickly. The cell must accept it. */
struct result host_put(struct host *h, struct entry e);

/* Everything from here on counts. */
void host_measure(struct host *h);
/* Notes how much memory the replica has now. host_settle() does so before and after. */
void host_weigh(struct host *h);

/* These are events. No turn follows, so their entries wait in the log's queue, and fill the slots.
 * A request without a principal is the client's. */
void host_send(struct host *h, uint64_t stream, struct request r);
void host_close_stream(struct host *h, uint64_t stream);
void host_resign(struct host *h);

/* Runs turns until nothing is left to do now, or for that time. */
void host_settle(struct host *h);
void host_pass(struct host *h, int64_t ns);

/* Principals of the greatest length. */
struct bytes client_name(void);
struct bytes operator_name(void);

#endif
