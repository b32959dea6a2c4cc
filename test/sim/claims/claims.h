/*
 * Jobs that use claims, and the checks of the guarantees that claims give them.
 *
 * A job claims a lock, may extend it, and then releases or abandons it. Each step runs in the
 * session core of a random app, and may time out or be cancelled. Its connections stall, so that
 * requests arrive after their repetitions, and copies of its requests arrive again much later. In a
 * *proxied* run some of those copies have no stamp. In other runs, a job may use its id again after
 * the release. Jobs contend with each other and with session locks. They have different principals
 * or realms, and sometimes the same id.
 *
 * Invariants
 *   C1  Unless it is released or revoked, a claim lasts for its life from the sending of the
 *       request, and for the remaining time in the answer. Both are measured in true time.
 *   C2  A repeated request gets the same grant. No request shortens a collected claim, ends the
 *       claim of another job, or extends a hold with another token.
 *   C3  A waiting claim, or a grant without a caller, ends after ten seconds. While the cell is
 *       healthy, every claim expires on time, and a waiting job collects its grant promptly.
 *   C4  Idle claims cost one log entry per second, and none after the last claim has ended.
 *   C5  In data format 8, when a grant expires uncollected, the abandoned claims behind it are
 *       skipped, but not those whose callers have returned since.
 *   C6  A released claim stays released until its job claims again, unless the run is proxied. A
 *       request that continues a wait is marked as such, and never creates a claim.
 *   C7  While the cell is healthy, a waiting job is not passed over, and the lock does not wait
 *       long for a job that has stopped waiting. A collected grant is never taken back.
 *   C8  A waiting call joins the queue again only if its position may have expired, or if its node
 *       was deleted and the master has seen no release or revocation before it answered.
 *
 * The promptness in C3, C5 and C7 is checked only with --bounds.
 *
 * The checks of ordinary locks also cover claims: FIFO order, tokens, history, events and caches.
 */
#ifndef CHUBBY_TEST_SIM_CLAIMS_H
#define CHUBBY_TEST_SIM_CLAIMS_H

#include "cell/claims/claims.h"
#include "full.h"

#define CLAIM_JOBS 6
#define CLAIM_PRINCIPALS 2 /* A job runs in the apps whose index has the parity of its own. */
#define CLAIM_COPIES 16
#define CLAIM_RELEASES 32
/* The simulator gives this process id to requests that continue a wait, to find their entries. */
#define CLAIM_CONTINUES_PID 4000000000u

/* Identifies a claim. The job determines the principal and the realm. */
struct claim_name {
	uint32_t job, run; /* The id is the number of the run. */
	char id[12], path[APP_PATH_BYTES];
};

static inline bool claim_is_proxied(const struct claim_name *name)
{
	return name->run % 2 == 0;
}

/* Another process may release such a claim at any time. */
static inline bool claim_is_supervised(const struct claim_name *name)
{
	return name->run % 4 == 0;
}

/* One claim in the log, from its creation to its end. */
struct claim_record {
	struct claim_name name;
	struct session_id session;
	uint64_t instance;
	struct grant grant; /* zero while it waits */
	uint64_t token;
	bool is_collected, was_revoked;
	bool node_is_deleted; /* No request can name it, and a later batch ends it. */
	int64_t deadline_ms;
	int64_t promised_ns; /* the true time until which its job relies on it */
	int64_t due_ns;      /* the value of `healthy_ns` by which it must have expired */
	int64_t created_ns, granted_ns, ended_ns;
	bool has_paused; /* Its job has come back with another call. */
	struct claim_record *next;
};

struct claim_job {
	struct claim_name name;
	enum message_kind step; /* the current or next call; 0: the next run begins */
	bool is_shared;
	bool id_is_private; /* The session core releases the claim if the call fails. */
	uint64_t token;
	int64_t next_ns, done_ns;
	/* The remaining fields describe the open call. */
	struct sim_app *app; /* NULL: there is none */
	uint32_t app_life;
	uint64_t call;
	int64_t sent_ns, life_ns, wait_ns;
	uint64_t place; /* of its latest request */
	bool was_ended; /* A release or revocation has followed its latest successful request. */
	bool may_join;  /* The answer to its latest request may tell of a deletion. */
};

/* A claim in the form that the checks of ordinary locks understand. */
struct claim_acquire {
	struct entry entry;
	struct outcome outcome;
};

struct sim_claim_tally {
	uint64_t promises, expired, uncollected, failovers, copies, absences;
	int64_t simulated_ns;
};

struct sim_claims {
	struct rng rng;
	struct claim_job jobs[CLAIM_JOBS];
	uint32_t last_run;
	struct sim_packet *copies[CLAIM_COPIES];    /* owned; requests that will arrive again */
	struct claim_record *live, *ended;          /* owned; the newest first */
	struct claim_name released[CLAIM_RELEASES]; /* the latest releases that jobs were told of */
	uint32_t release_count;
	int64_t stalled_until_ns;            /* Requests of some app are delayed until then. */
	int64_t cut_off_ns[SIM_CLIENTS_MAX]; /* when each app last lost its connection */
	struct session_id created;           /* the claim that the latest entry created */
	/* The time for which the claim clock must have run, as of `probed_ns`. */
	int64_t healthy_ns, probed_ns;
	int64_t clock_ms;      /* the claim clock in the canon */
	int64_t tick_ms;       /* the reading in the latest entry that only advanced the clock */
	int64_t mark_ms;       /* likewise for the entries that mark lock-delays */
	uint32_t empty_ticks;  /* such entries since the last claim ended */
	bool passes_over;      /* The cell has CELL_FORMAT_ABSENCE. */
	uint32_t skips_missed; /* occasions to skip an abandoned claim since the latest skip */
	struct sim_claim_tally tally;
};

/* ---- claims.c ------------------------------------------------------------------------------- */

void sim_claims_begin(struct world *w);
void sim_claims_release(struct world *w);
/* Lets the jobs act, and checks that claims expire. */
void sim_claims_probe(struct world *w);
/* Gives a request about a claim the principal of its job. */
void sim_claims_request(uint32_t app, struct request *r);
/* Takes every request that an app sends. */
void sim_claims_sent(struct world *w, const struct sim_app *a, const struct request *r);
/* Presents a new claim, or a refused try, as an ENTRY_ACQUIRE. Returns false for other entries. */
bool sim_claim_as_acquire(const struct world *w, const struct entry *e, const struct outcome *o,
			  struct claim_acquire *ret_acquire);
/* Hashes everything about claims that a restore must keep. */
uint64_t sim_claims_fingerprint(const struct cell *c);
void sim_claims_gather(const struct world *w, struct sim_claim_tally *t);
void sim_claims_print(const struct sim_claim_tally *t);

struct bytes claim_realm(uint32_t job);
struct claim_name claim_name_of(const struct claim_change *change);
/* Keeps a copy of the request, which will arrive at a random later time. */
void claim_send_later(struct world *w, uint32_t job, struct request r);
void claim_send_now(struct world *w, uint32_t job, struct request r);

/* ---- jobs.c --------------------------------------------------------------------------------- */

void claim_job_act(struct world *w, struct claim_job *j);
/* Takes the result of a call; false: the call is not a job's. */
bool sim_claims_done(struct world *w, struct sim_app *a, void *context, const struct reply *r);

/* ---- checks.c ------------------------------------------------------------------------------- */

/* Called after the canon has grown by one command at this cell. */
void sim_claims_applied(struct world *w, const struct cell *c, const struct entry *e,
			const struct outcome *o);
void claims_check_progress(struct world *w);
/* Notes that the job relies on the grant until that true time. */
void claim_promise(struct world *w, const struct claim_job *j, const struct wire_grant *g,
		   int64_t until_ns);
/* Note that the job was told of its release, and that it asks for the lock. */
void claim_released(struct world *w, const struct claim_job *j);
void claim_wanted(struct world *w, const struct claim_job *j);
/* Takes a Claim request of the job's open call. */
void claim_asked(struct world *w, struct claim_job *j, uint64_t place);
/* Notes that the job no longer relies on its claim. */
void claim_waive(struct world *w, const struct claim_job *j);

#endif
