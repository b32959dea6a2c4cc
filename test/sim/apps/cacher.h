/*
 * Cachers: apps that, beside their other calls, keep copies as libchubby must, read them with
 * several threads, and change the nodes below /k in every way.
 *
 * Vocabulary
 *   target   a path that cachers read
 *   aspect   what a read tells of a target: its metadata, its contents, or the names in it
 *   value    a hash of one aspect; 0: there is no such node
 *   thread   makes one call at a time. A read takes two steps, and anything may happen between them
 *
 * Invariants (cache_check.c): while an app's cache lease runs by its own clock, its session lives
 * and each of its copies is what the canon has now; a read returns a value that was current at some
 * moment between its call and its answer, so none is older than an event before it.
 *
 * Invariants (cache_waits.c): no cache lease is longer than the term; a change waits only for cache
 * leases that were given before it arrived, and for those of former masters; locks, and new names
 * in directories that nobody caches, wait only behind changes of their own session.
 */
#ifndef CHUBBY_TEST_SIM_CACHER_H
#define CHUBBY_TEST_SIM_CACHER_H

#include "full.h"

#define CACHER_CELL "/ls/sim"
#define CACHER_THREADS 5
/* The number of the unary call by which the operator ends a session. */
#define QUESTION_OF_EVICTION (UINT64_MAX - 1)

/* Cachers change the targets before CACHED_OWN; other apps change the rest. */
enum cached_target {
	CACHED_TOP,
	CACHED_A,
	CACHED_B,
	CACHED_INNER,
	CACHED_INNER_FILE,
	CACHED_EPHEMERAL,
	CACHED_OWN,
	CACHED_TARGETS = CACHED_OWN + 6,
};

struct cached_name {
	const char *path; /* inside the cell */
	bool is_directory;
	bool is_ephemeral;
};
extern const struct cached_name sim_cached[CACHED_TARGETS];

enum cached_aspect { ASPECT_METADATA, ASPECT_CONTENTS, ASPECT_NAMES, ASPECTS };

struct sim_copy {
	bool present;
	uint64_t value, instance;
};

struct cacher_read {
	uint32_t target;
	enum cached_aspect aspect;
	bool by_handle;
	uint32_t page;   /* names in one answer; 0: all */
	int64_t slow_ns; /* between the two steps */
};

struct cacher_thread {
	bool busy;
	bool is_sent;
	bool is_untold;          /* the story of a scenario leaves it out */
	struct cacher_read read; /* of other calls only the target */
	uint64_t instance;       /* of the handle by which it reads; 0: it reads by path */
	uint64_t head, floor;    /* when the call began */
	/* The first step of the read found these values. */
	bool is_leased;
	struct sim_copy copy;
	/* A listing so far. */
	uint64_t names, drops;
	uint32_t pages;
	bool may_keep;
	struct request request; /* points into the fields below */
	struct wire_multi_op ops[APP_MULTI_MAX];
	char paths[APP_MULTI_MAX][APP_PATH_BYTES];
	uint8_t token[WIRE_HANDLE_MAX_BYTES];
	uint64_t contents;
};

struct cacher_handle {
	enum app_handle_state state;
	bool may_change, is_dead;
	uint64_t number, instance;
	uint8_t token[WIRE_HANDLE_MAX_BYTES];
	size_t token_size;
};

struct sim_cacher {
	int64_t until_ns; /* end of the cache lease, by the app's clock */
	struct sim_copy copies[CACHED_TARGETS][ASPECTS];
	uint64_t drops;
	bool was_used; /* since the session core was told */
	uint64_t hits, misses;
	struct cacher_thread threads[CACHER_THREADS];
	struct cacher_handle handles[CACHED_TARGETS];
	uint32_t favourite; /* the target of most of its reads */
};

/* The `number` of EVENT_CACHER_ACT; a lower one is the thread that takes its second step. */
enum { CACHER_ACT_DRAWN = CACHER_THREADS, CACHER_ACT_STEADY, CACHER_ACT_PAGES };

/* ---- cacher.c ------------------------------------------------------------------------------- */

/* Draws the limits and the terms of the masters of this run, and how many apps cache. */
void sim_cache_limits_draw(struct world *w);
/* Begins a life of the app; some lives cache. */
void sim_cacher_begin(struct world *w, struct sim_app *a);
void sim_cacher_event(struct world *w, struct sim_app *a, const struct sim_event *e);
void sim_cacher_later(struct world *w, struct sim_app *a, uint64_t act, int64_t wait_ns);
/* Takes the result of a call; false: the call is not the cacher's. */
bool sim_cacher_done(struct world *w, struct sim_app *a, void *context, const struct reply *r);
/* Returns a thread for a call about the target; NULL: all are busy. */
struct cacher_thread *sim_cacher_thread(struct world *w, struct sim_app *a, uint32_t target);
/* Begins the thread's request, by the handle of its target or by its path. */
struct request *sim_cacher_request(struct sim_app *a, struct cacher_thread *t,
				   enum message_kind kind);
void sim_cacher_send(struct world *w, struct sim_app *a, struct cacher_thread *t);

/* A cacher does these things; scenarios ask for the same. */
void sim_cacher_open(struct world *w, struct sim_app *a, struct cacher_thread *t, bool may_change);
/* Sets contents or ACL, deletes, or closes, by the handle of the thread's target. */
void sim_cacher_change(struct world *w, struct sim_app *a, struct cacher_thread *t,
		       enum message_kind kind);
/* Adds an operation to the thread's multi. */
void sim_cacher_op(struct cacher_thread *t, uint32_t kind, uint32_t target);
/* Gives the cache up, as libchubby does at an exit. The app's threads go on. */
void sim_cacher_end(struct world *w, struct sim_app *a);
/* Makes the operator end the app's session. */
void sim_cacher_evict(struct world *w, struct sim_app *a);

/* ---- cache_copies.c: the driver ------------------------------------------------------------- */

/* Carries out SESSION_CACHE_DROP and SESSION_CACHE_LEASE. */
void sim_copies_told(struct world *w, struct sim_app *a, const struct session_action *action);
/* Tells the session core that the cache was used; called before it gets a message. */
void sim_copies_report(struct world *w, struct sim_app *a);
/* Take the first and the second step of a read. */
void sim_copies_read(struct world *w, struct sim_app *a, struct cacher_thread *t,
		     const struct cacher_read *read);
void sim_copies_read_on(struct world *w, struct sim_app *a, struct cacher_thread *t);
/* Takes the answer to a read or an open. A listing that goes on leaves its thread busy. */
void sim_copies_answered(struct world *w, struct sim_app *a, struct cacher_thread *t,
			 const struct reply *r);
/* Asks for the next pages of listings. */
void sim_copies_pages_ask(struct world *w, struct sim_app *a);

/* ---- cache_check.c -------------------------------------------------------------------------- */

struct sim_versions *sim_versions_new(void);
void sim_versions_free(struct sim_versions *k);
/* Return values. That of a listing begins as 1, and takes one name after the other. */
uint64_t sim_value_of_stat(const struct wire_stat *stat);
uint64_t sim_value_of_contents(const struct wire_stat *stat, struct bytes contents);
uint64_t sim_value_with_name(uint64_t value, struct bytes name, uint64_t instance);
bool sim_cached_exists(const struct world *w, uint32_t target);
/* Notes and checks a command; called after the canon has grown by it at this cell. */
void sim_cache_applied(struct world *w, const struct cell *c, const struct entry *e,
		       const struct outcome *o);
/* Checks what a thread of the app could read from the cache at this instant. */
void sim_check_copies(struct world *w, const struct sim_app *a);
/* Checks the result of a read: it was current at the revision `since`, or later. */
void sim_check_value(struct world *w, const struct sim_app *a, const struct cacher_read *read,
		     uint64_t value, uint64_t since);

/* ---- cache_waits.c -------------------------------------------------------------------------- */

#define WAITS_OF_APP 16

/* Records what one process has given to clients and taken from them, on its own clock. */
struct sim_waits {
	int64_t leases_until_ns, former_until_ns;
	struct {
		int64_t due_ns;         /* of its latest request */
		int64_t change_true_ns; /* when its latest request that may wait arrived */
		struct sim_wait {
			uint64_t session, number;
			int64_t arrived_true_ns, due_ns;
		} requests[WAITS_OF_APP]; /* by their numbers */
	} apps[SIM_CLIENTS_MAX];
};

void sim_waits_request(struct host *h, struct sim_waits *k, uint32_t app, const struct request *r);
void sim_waits_output(struct host *h, struct sim_waits *k, const struct engine_output *out);

#endif
