/* The commands for those who run a cell: its health, members, backups and certificates. */
#ifndef CHUBBY_CLI_ADMIN_H
#define CHUBBY_CLI_ADMIN_H

#include <pthread.h>

#include "common/cli.h"
#include "admin/replicas/quorum.h"

extern const struct command command_status, command_doctor, command_cell, command_member,
	command_handover, command_upgrade, command_backup, command_pki, command_bench;

/* ---- status_ask.c: asks all servers about themselves at once -------------------------------- */

/* Servers that were given, and those that the answers name besides. */
#define ASKED_MAX (32u + MEMBERS_MAX)

/* One server, and what it answered. */
struct asked {
	struct chubby_operator *o;       /* the caller's, or its own if an answer named it */
	struct chubby_operator *o_owned; /* NULL, or `o` */
	uint32_t server;                 /* its position in `o` */
	char *address;                   /* owned */
	int64_t timeout_ns;
	pthread_t thread;
	bool threaded;
	bool answered;
	bool removed;                         /* it answers, but no longer belongs to the cell */
	bool foreign;                         /* it answered, but for another cell of that name */
	int64_t began_unix_ms, ended_unix_ms; /* by the clock of this machine */
	struct reply reply;                   /* points into `arena` */
	struct arena arena;                   /* owned */
	/* UNAVAILABLE: the message says in which way it was silent; UNAUTHENTICATED:
	 * it wants a certificate. */
	struct chubby_error error;
};

/* Asks the servers of the list, then the replicas that the answers name and that have not answered
 * yet. Returns how many entries of `asked` are filled;
 * the caller releases them, before it closes `o`. */
uint32_t status_ask(const struct cli *c, struct chubby_operator *o, int64_t timeout_ns,
		    struct asked asked[ASKED_MAX]);
/* Returns the longest round trip between two replicas that the answers name; 0: none. */
int64_t status_round_trip_ns(const struct asked asked[], uint32_t count);
/* Returns the answer that asks for the longest lease, since the replicas are too far apart for the
 * present one; NULL: none does. */
const struct asked *status_too_far(const struct asked asked[], uint32_t count);
void status_release(struct asked asked[], uint32_t count);

/* ---- status_members.c ----------------------------------------------------------------------- */

/* Tells whether the replica counts as a voter. One that lost its memory has no vote, but still
 * counts: that is why a majority may be missing. */
bool status_counts(const struct wire_replica_status *s);
bool status_takes_part(const struct wire_replica_status *s);
/* Returns what an answer says about the replica that gave it; NULL:
 * it knows that it was removed. */
const struct wire_replica_status *status_own_word(const struct asked *a);
bool status_leads(const struct asked *a);
/* Returns the answer that counts on who belongs to the cell: the master's, or else that with the
 * newest history; NULL: no server answered. Marks replicas that were removed and still run. Also
 * marks servers of another cell with the same name, which count as silent. */
const struct asked *status_members(struct asked asked[], uint32_t count);
/* Returns a server of another cell if nobody can say which of the two is meant, since both have a
 * master, or `known` has none; NULL: there is none. Call it after status_members(). */
const struct asked *status_two_cells(const struct asked asked[], uint32_t count,
				     const struct asked *known);
/* Parts of messages: what a server of another cell does, and how to mend two cells of one name. */
extern const char status_foreign[], status_make_once[];
/* Tells whether this replica was removed, and was not reported before:
 * it may have been asked at two addresses. */
bool status_tells_removed(const struct asked asked[], uint32_t i);

/* ---- status_quorum.c ------------------------------------------------------------------------ */

/* The members of a cell, as the answers describe them. The sets are those of
 * admin/replicas/quorum.h. */
struct status_quorum {
	struct quorum_view view; /* in the order of the list in `known` */
	/* These did not answer the tool, although `known` hears them. The view has its report. */
	uint32_t hidden;
	uint32_t wants_certificate;    /* these refused the tool, because it has no certificate */
	struct quorum_verdict verdict; /* on the current voters */
};

/* `known` is the result of status_members(). */
struct status_quorum status_quorum(const struct asked asked[], uint32_t count,
				   const struct asked *known);
/* Describes the members by one replica's status alone. */
struct quorum_view status_view_of(const struct reply *r);
/* Returns the answer of a replica; NULL: it does not answer, or was removed. */
const struct asked *status_answer_of(const struct asked asked[], uint32_t count,
				     struct replica_id id);
extern const char status_certificate_advice[];

/* ---- status_certificates.c ------------------------------------------------------------------ */

/* These return why the peer certificate of `a`, or of any replica, would fail on a new connection.
 * NULL: it would not. The caller frees the message. */
char *status_peer_fault_of(const struct asked asked[], uint32_t count, const struct asked *a);
char *status_peer_fault(const struct asked asked[], uint32_t count);
/* Returns why this process rejected the certificate of the server at that address, or NULL. */
const char *status_distrust(const struct asked asked[], uint32_t count, struct bytes address);

/* ---- can_stop.c ----------------------------------------------------------------------------- */

/* Prints the answer for `count` replicas, and returns the exit code. */
int can_stop(const struct cli *c, struct chubby_operator *o, const struct replica_id replicas[],
	     uint32_t count, bool waits, bool needs_standbys);

/* ---- status_stall.c ------------------------------------------------------------------------- */

/* Returns why the cell is not committing: the master's report, or else the most specific one.
 * NULL: there is no such report. `known` is the result of status_members(). */
const struct wire_stall *status_stall(const struct asked asked[], uint32_t count,
				      const struct asked *known);
const char *status_stall_advice(enum wire_stall_cause cause);
/* These tell whether a participating voter needs that warning, in a cell that has a master. */
bool status_is_partitioned(const struct wire_replica_status *s);
bool status_is_behind(const struct wire_replica_status *s);

/* ---- status_versions.c ---------------------------------------------------------------------- */

/* Both point to the same replica if the versions differ at most in the patch number, and are NULL
 * if no replica reported a version. */
struct version_range {
	const struct wire_replica_status *oldest, *newest;
};

/* Finds the members with the oldest and the newest version. Call it after status_members(). */
struct version_range status_versions(const struct asked asked[], uint32_t count);
/* Ignores the patch number. */
bool status_is_older_than_tool(const struct wire_replica_status *s);

/* ---- bench_show.c --------------------------------------------------------------------------- */

/* Durations of many calls, all of them. At the maximum a client stops measuring. */
struct samples {
	uint32_t *us; /* owned */
	size_t count, capacity;
};
#define SAMPLES_MAX ((size_t)4 << 20)

/* Returns false, and adds nothing, when it is full. */
bool samples_add(struct samples *s, int64_t ns);
void samples_release(struct samples *s);

/* Returns the smallest of the sorted samples that is not less than `percent` of them;
 * 0 if there is none. */
uint32_t samples_percentile(const struct samples *s, double percent);
void samples_sort(struct samples *s);
/* Adds all of `from`, and releases it. */
void samples_move(struct samples *s, struct samples *from);

/* One line of the result: many calls of one kind. */
struct measure {
	const char *name;  /* in JSON */
	const char *title; /* for a person */
	const char *unit;  /* what is counted */
	uint64_t clients;
	uint64_t count;
	int64_t elapsed_ns;
	struct samples first, second; /* sorted */
	const char *first_name, *second_name;
};

#define MEASURES_MAX 5

int bench_show(const struct cli *c, const char *cell, uint64_t seconds, uint64_t clients,
	       const struct measure m[], size_t count);

#endif
