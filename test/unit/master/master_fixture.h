/*
 * A master over a real cell. What it proposes goes into a log of one place, in the bytes that a
 * replica would write, and is applied at once, or when the test says so. Answers are copied into a
 * list by call.
 */
#ifndef CHUBBY_TEST_MASTER_FIXTURE_H
#define CHUBBY_TEST_MASTER_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "codec/codec.h"
#include "master/master.h"

#define ANSWERS_MAX 256
#define LOG_MAX 2048
#define GRANTS_KEPT 4
#define SESSIONS_KEPT 2

struct answer {
	struct call_id call;
	struct stream_id stream; /* of a push */
	struct reply reply;
	uint8_t handle[WIRE_HANDLE_MAX_BYTES];
	uint8_t cell_id[WIRE_CELL_ID_BYTES];
	char sequencer[256];
	struct wire_grant grants[GRANTS_KEPT]; /* of a MULTI; their sequencers are gone */
	struct wire_session_status sessions[SESSIONS_KEPT];
	struct wire_lock_status lock; /* the first of LIST_LOCKS; its arrays are gone */
	struct wire_event event; /* the last one of the message; its texts are gone, but for: */
	char message[256];
	struct wire_invalidation invalidation; /* the last one of the message; its path is: */
	char invalid[64];
	char master[64]; /* its address: of FIND_MASTER, or of a refusal */
};

struct world {
	struct cell *cell;
	struct master *master;
	struct moment at;
	bool hold;      /* proposals wait in `log` */
	bool unchecked; /* steps do not check the invariants, which visit everything */
	uint32_t log_first, log_count;
	struct buffer log[LOG_MAX]; /* a ring: what is proposed and not applied */
	uint32_t answer_count;
	struct answer answers[ANSWERS_MAX];
	uint64_t next_call;
	uint64_t epoch_round;
	void (*on_deed)(void *context, const struct master_audit_record *d); /* may be NULL */
	void (*on_output)(void *context, const struct master_output *out);   /* may be NULL */
	void *context;
};

/* Takes the master's output: answers to the list, proposals to the log. */
void world_collect(struct world *w);
/* Applies the oldest entry of the log, and checks that cell_changed_paths() foresaw its effects. */
struct result world_apply_next(struct world *w);
/* Refuses the oldest entry of the log instead of applying it. */
void world_refuse_next(struct world *w, enum error error);
/* Loses the log, as a mastership does that ends before a majority has it. */
void world_lose_log(struct world *w);
void world_take(struct world *w);
void world_begin(struct world *w);
/* With a master that stretches leases beyond so many sessions; 0: beyond the usual number. */
void world_new_with(struct world *w, struct master_access access, uint32_t stretch_sessions);
void world_new_stretching(struct world *w, uint32_t stretch_sessions);
void world_new(struct world *w);
void world_free(struct world *w);
/* Moves time and fires what is due. */
void world_pass(struct world *w, int64_t ns);
struct call_id world_send(struct world *w, uint64_t stream, struct request *r);
/* The answer to a call, NULL while there is none; fails if there are two. */
struct answer *world_answer(struct world *w, struct call_id call);
/* The newest push of a kind on a stream, or NULL. */
struct answer *world_push(struct world *w, uint64_t stream, enum message_kind kind);
struct reply *world_call(struct world *w, uint64_t stream, struct request *r);
struct session_id world_session(struct world *w, uint64_t stream);
/* Opens (making it) and returns the handle's token. */
struct bytes world_open(struct world *w, struct session_id s, const char *path, uint64_t number);
struct call_id world_acquire(struct world *w, uint64_t stream, struct session_id s,
			     struct bytes handle, uint64_t number);
void world_fail_over(struct world *w);
struct call_id world_keep_alive(struct world *w, uint64_t stream, struct session_id s);

/* A client that is well: whenever its KeepAlive is answered it sends the next. */
struct world_client {
	struct session_id session;
	uint64_t stream;
	struct call_id held;
	uint32_t answers;
};

void world_client_act(struct world *w, struct world_client *c);
void world_pass_with(struct world *w, struct world_client *c, int64_t ns);

#endif
