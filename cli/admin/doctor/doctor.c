/* chubby doctor: judges what the replicas say about themselves and about each other. Each finding
 * says what is wrong, and what to do about it. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/timex.h>

#include "base/address.h"
#include "admin/cell_init.h"
#include "base/check.h"
#include "base/os/place.h"
#include "base/time.h"
#include "base/version.h"
#include "doctor.h"
#include "admin/admin.h"
#include "admin/status_capacity.h"
#include "support/session_file.h"

#define SERVER_TIMEOUT_MS 1500
#define LOOKUP_PATIENCE_S 2
/* Error of a clock from which on the times that people read are wrong. */
#define CLOCK_APART_MS 1000
/* Duration of a write to the log, which keeps every change waiting.
 * Half a lease endangers the master. */
#define WRITE_SLOW_US 50000
#define WRITE_BAD_US 200000
/* Parts of a lease: a master whose loop takes a whole lease for a turn loses it, so a turn of a
 * quarter is slow, and one of a half is bad. */
#define TURN_SLOW_PARTS 4
#define TURN_BAD_PARTS 2
/* Room that is left on a disk: a snapshot needs it for a second copy of the state. */
#define DISK_LITTLE_BYTES (UINT64_C(1) << 30)
#define DISK_NONE_BYTES (UINT64_C(128) << 20)
#define FILES_FEW 4096
#define QUOTAS_ARENA_BYTES ((size_t)8 << 20)
#define DAY_S INT64_C(86400)

enum verdict { VERDICT_OK, VERDICT_NOTE, VERDICT_WRONG };
static const char *const verdict_names[] = {"ok", "note", "wrong"};

struct findings {
	bool json;
	json_t *list; /* owned */
	enum verdict worst;
	bool told; /* something was found in the part at hand */
};

/* Adds a finding. `advice` may be NULL. Names in the text come from other machines, so only what is
 * printable is shown. */
__attribute__((format(printf, 5, 6))) static void find(struct findings *f, enum verdict verdict,
						       const char *what, const char *advice,
						       const char *format, ...)
{
	va_list arguments;
	char *text;

	va_start(arguments, format);
	text = mem_vformat(format, arguments);
	va_end(arguments);
	f->told = true;
	if (verdict > f->worst)
		f->worst = verdict;
	if (f->json) {
		json_t *j = json_pack("{s:s, s:s, s:o}", "verdict", verdict_names[verdict], "about",
				      what, "finding", json_of_bytes(bytes_of_text(text)));

		if (advice != NULL)
			json_object_set_new(j, "advice", json_of_bytes(bytes_of_text(advice)));
		json_array_append_new(f->list, j);
	} else {
		printf("%-5s  %-12s  ", verdict == VERDICT_WRONG ? "WRONG" : verdict_names[verdict],
		       what);
		print_bytes(bytes_of_text(text));
		if (advice != NULL) {
			printf("\n%21s-> ", "");
			print_bytes(bytes_of_text(advice));
		}
		printf("\n");
	}
	free(text);
}

/* Ends a part. If nothing was found in it, `sentence` says that all is well; it may be NULL. */
static void end_part(struct findings *f, const char *what, const char *sentence)
{
	if (!f->told && sentence != NULL)
		find(f, VERDICT_OK, what, NULL, "%s", sentence);
	f->told = false;
}

struct diagnosis {
	int64_t timeout_ns; /* of each request */
	uint32_t count;
	struct asked asked[ASKED_MAX];
	const struct asked *known; /* the answer that tells the members; NULL: no replica answers */
	/* Replicas with a vote, and how many of them do not answer, take part,
	 * lost their memory. */
	uint32_t voters, silent, there, lost;
	struct status_quorum quorum;
};

/* ---- redundancy ----------------------------------------------------------------------------- */

/* Returns the answer of a replica; NULL: it does not answer, or was removed. */
static const struct asked *answer_of(const struct diagnosis *p, struct replica_id id)
{
	return status_answer_of(p->asked, p->count, id);
}

static uint32_t majority_of(const struct diagnosis *p)
{
	return p->quorum.verdict.quorum;
}

/* The counts only select the advice. The verdict says whether the quorum is healthy. */
static void count_voters(struct diagnosis *p)
{
	p->quorum = status_quorum(p->asked, p->count, p->known);
	for (uint32_t i = 0; i < p->quorum.view.count; i++) {
		const struct quorum_replica *r = &p->quorum.view.replicas[i];
		const struct asked *a = answer_of(p, r->id);

		if (!r->voting)
			continue;
		p->voters++;
		p->silent += a == NULL;
		p->there += !r->unreachable && !r->passive;
		p->lost += a != NULL && status_own_word(a)->state == WIRE_REPLICA_LOST;
	}
}

static bool is_foreign(const struct diagnosis *p, struct bytes address)
{
	for (uint32_t i = 0; i < p->count; i++) {
		if (p->asked[i].foreign && bytes_equal(bytes_of_text(p->asked[i].address), address))
			return true;
	}
	return false;
}

/* Tells whether a replica is silent here, although another one follows it as the master. */
static bool is_unreachable_master(const struct diagnosis *p, struct replica_id id)
{
	if (id.n == 0 || status_leads(p->known) || answer_of(p, id) != NULL)
		return false;
	for (uint32_t i = 0; i < p->count; i++) {
		if (p->asked[i].answered && !p->asked[i].removed &&
		    replica_equal(p->asked[i].reply.status.master, id))
			return true;
	}
	return false;
}

/* Reports a master that only the replicas reach, and returns whether there is one. */
static bool look_at_unreachable_master(const struct diagnosis *p, struct findings *f)
{
	const struct reply *known = &p->known->reply;

	for (uint32_t i = 0; i < known->status.replica_count; i++) {
		const struct wire_replica_status *s = &known->status.replicas[i];

		if (!is_unreachable_master(p, s->id))
			continue;
		if ((p->quorum.wants_certificate >> i & 1) != 0 ||
		    status_distrust(p->asked, p->count, s->address) != NULL)
			return true; /* look_at_members() has reported that */
		find(f, VERDICT_WRONG, "master",
		     "check firewalls and routes from this machine to that address; if the master "
		     "has just failed, run this command again",
		     "replica %" PRIu32 " is the master, but cannot be reached from here at %.*s",
		     s->id.n, (int)s->address.size, (const char *)s->address.data);
		return true;
	}
	return false;
}

static void look_at_members(const struct diagnosis *p, struct findings *f)
{
	const struct reply *known = &p->known->reply;

	for (uint32_t i = 0; i < known->status.replica_count; i++) {
		const struct wire_replica_status *s = &known->status.replicas[i];
		const char *distrust = status_distrust(p->asked, p->count, s->address);

		/* Without a majority the cell cannot change its members. */
		if (distrust != NULL && answer_of(p, s->id) == NULL)
			find(f, VERDICT_WRONG, "certificates",
			     "repair tls.crt in that replica's `tls` directory, which it loads "
			     "without a restart, or add its CA to the clients' ca.crt",
			     "replica %" PRIu32 " runs, but this process rejects it: %s%s%.*s",
			     s->id.n, distrust, s->trouble.size > 0 ? "; it reports: " : "",
			     (int)s->trouble.size,
			     s->trouble.size > 0 ? (const char *)s->trouble.data : "");
		else if (is_foreign(p, s->address))
			find(f, VERDICT_WRONG, "replicas",
			     "stop it, and start the replica of this cell there, with its own data "
			     "directory",
			     "replica %" PRIu32 " at %.*s does not answer: %s", s->id.n,
			     (int)s->address.size, (const char *)s->address.data, status_foreign);
		else if ((p->quorum.wants_certificate >> i & 1) != 0)
			find(f, VERDICT_WRONG, "this process", status_certificate_advice,
			     "replica %" PRIu32
			     " at %.*s requires a certificate, and was not checked",
			     s->id.n, (int)s->address.size, (const char *)s->address.data);
		else if ((p->quorum.hidden >> i & 1) != 0)
			find(f, VERDICT_WRONG, "replicas",
			     "check the route from this machine, or list an address that works in "
			     "--servers; if the replica has just failed, run this command again",
			     "replica %" PRIu32
			     " at %.*s does not answer here, although replica %" PRIu32
			     " can reach it%s%.*s",
			     s->id.n, (int)s->address.size, (const char *)s->address.data,
			     known->status.replica.n, s->trouble.size > 0 ? "; it reports: " : "",
			     (int)s->trouble.size,
			     s->trouble.size > 0 ? (const char *)s->trouble.data : "");
		else if (answer_of(p, s->id) == NULL)
			find(f, VERDICT_WRONG, "replicas",
			     p->there >= majority_of(p)
				     ? "start it, or check that it is reachable; if it is "
				       "permanently lost, replace it: on Kubernetes, see \"Replace "
				       "a lost node\" in docs/kubernetes/restore.md; elsewhere, "
				       "run chubby cell resize"
				     : "start it, or check that it is reachable",
			     "replica %" PRIu32 " at %.*s does not answer", s->id.n,
			     (int)s->address.size, (const char *)s->address.data);
	}
}

/* Reports removed replicas that still run. They count for nothing: all may be well besides. */
static void look_at_removed(const struct diagnosis *p, struct findings *f)
{
	for (uint32_t i = 0; i < p->count; i++) {
		if (status_tells_removed(p->asked, i))
			find(f, VERDICT_NOTE, "replicas", "stop it",
			     "replica %" PRIu32
			     " at %s was removed from the cell, but is still running",
			     p->asked[i].reply.status.replica.n, p->asked[i].address);
	}
	f->told = false;
}

/* Returns what to do if there is no master, or soon will be none. */
static const char *advice_for_majority(const struct diagnosis *p)
{
	if (status_too_far(p->asked, p->count) != NULL)
		return "set a longer lease: see the finding `distance`";
	if (p->there >= majority_of(p) && status_stall(p->asked, p->count, p->known) != NULL)
		return "see the finding `progress`";
	if (p->there >= majority_of(p))
		return "an election takes half a second, so run this command again; if there is "
		       "still no master, check "
		       "the network between the replicas";
	if (p->voters - p->lost < majority_of(p))
		return "keep copies of all data directories; then create a new cell from an "
		       "intact replica or from a backup: see \"Rebuild the cell from a surviving "
		       "replica\" in docs/backup.md";
	if (p->silent > 0)
		return "start the replicas that do not answer; if their disks are permanently "
		       "lost, see \"Recover from a lost quorum\" in docs/backup.md";
	return "fix the problems that the replicas report below";
}

static void look_at_replicas(const struct diagnosis *p, struct findings *f)
{
	const struct quorum_verdict *v = &p->quorum.verdict;
	const char *separator = v->reason[0] != '\0' ? "; " : "";
	const bool is_degraded = v->tolerates < p->voters - v->quorum || !v->holds;
	const char *missing = !is_degraded      ? "add a replica with `chubby member add`"
			      : p->silent > 0   ? "bring the missing replicas back"
			      : v->links_matter ? "repair the network between the peer ports"
						: "fix the problems that the replicas report below";

	look_at_members(p, f);
	/* If most voters are missing, the master has more likely just failed with them. */
	if (p->there >= majority_of(p) && look_at_unreachable_master(p, f)) {
		end_part(f, "master", NULL);
		return;
	}
	if (!status_leads(p->known) || p->there < majority_of(p))
		find(f, VERDICT_WRONG, "master", advice_for_majority(p),
		     "%s: %" PRIu32 " of %" PRIu32 " voting replicas are participating, %" PRIu32
		     " needed",
		     status_leads(p->known) ? "the cell is in danger" : "there is no master",
		     p->there, p->voters, majority_of(p));
	else if (v->tolerates == 0 && p->voters > 1)
		find(f, VERDICT_WRONG, "redundancy", missing,
		     "the cell cannot tolerate another failure: %" PRIu32 " of %" PRIu32
		     " replicas are healthy%s%s",
		     v->healthy, p->voters, separator, v->reason);
	else if (is_degraded)
		find(f, VERDICT_NOTE, "redundancy", missing,
		     "%" PRIu32 " of %" PRIu32
		     " voting replicas are healthy, and the cell tolerates %" PRIu32
		     " more failure%s%s%s",
		     v->healthy, p->voters, v->tolerates, v->tolerates == 1 ? "" : "s", separator,
		     v->reason);
	if (p->voters == 1)
		find(f, VERDICT_NOTE, "redundancy", "add two replicas with `chubby member add`",
		     "there is only one replica: the cell stops when it fails");
	else if (p->voters % 2 == 0)
		find(f, VERDICT_NOTE, "redundancy",
		     "use an odd number of replicas: run `chubby member add` or `chubby member "
		     "remove`",
		     "%" PRIu32 " voting replicas tolerate no more failures than %" PRIu32,
		     p->voters, p->voters - 1);
	end_part(f, "redundancy", "all replicas answer, and there is a master");
}

/* Older replicas do not report a stall, so silence proves nothing. */
static void look_at_progress(const struct diagnosis *p, struct findings *f)
{
	const struct wire_stall *s = status_stall(p->asked, p->count, p->known);

	/* Replicas that are down have been reported, with better advice. */
	if (s != NULL && (s->cause != WIRE_STALL_NO_QUORUM || p->there >= majority_of(p)))
		find(f, VERDICT_WRONG, "progress", status_stall_advice(s->cause),
		     "the cell is not committing (for %.0f s): %.*s",
		     (double)s->lasted_ns / NS_PER_S, (int)s->message.size,
		     (const char *)s->message.data);
	end_part(f, "progress", NULL);
}

/* ---- what each tells ------------------------------------------------------------------------ */

static void look_at_clock(const struct diagnosis *p, const struct asked *a, struct findings *f)
{
	int64_t now_ms = a->reply.status.now_unix_ms, apart_ms = 0;

	if (now_ms == 0)
		return;
	if (now_ms < a->began_unix_ms)
		apart_ms = now_ms - a->began_unix_ms;
	else if (now_ms > a->ended_unix_ms)
		apart_ms = now_ms - a->ended_unix_ms;
	if (llabs(apart_ms) >= CLOCK_APART_MS)
		find(f, VERDICT_WRONG, "clocks",
		     "synchronize the clocks of both machines with chrony or systemd-timesyncd",
		     "the clock of replica %" PRIu32 " is %.1f s %s that of this machine",
		     a->reply.status.replica.n, (double)llabs(apart_ms) / 1000,
		     apart_ms > 0 ? "ahead of" : "behind");
}

static void look_at_tokens(const struct diagnosis *p, struct findings *f)
{
	uint64_t revision;
	const int64_t ahead_s = doctor_tokens_ahead_s(&p->known->reply, p->known->ended_unix_ms,
						      &revision);

	if (ahead_s > 0)
		find(f, VERDICT_NOTE, "tokens", doctor_tokens_advice,
		     "fencing tokens have reached %" PRIu64 ", which is %" PRId64
		     " s ahead of the time on this machine",
		     revision, ahead_s);
	end_part(f, "tokens", NULL);
}

static void look_at_disk(const struct diagnosis *p, const struct asked *a, struct findings *f)
{
	const uint32_t id = a->reply.status.replica.n, write_us = a->reply.status.write_us;
	const uint64_t left = a->reply.status.disk_free_bytes;
	const bool full = a->reply.status.disk_bytes > 0 && left < DISK_NONE_BYTES;
	const struct wire_replica_status *s = status_own_word(a);
	const char *advice = "move the data to a dedicated disk, preferably an SSD";

	/* A disk that waits for room is not slow. */
	if (s != NULL && s->disk_hung)
		find(f, VERDICT_WRONG, "disks", status_stall_advice(WIRE_STALL_DISK_HUNG),
		     "the disk of replica %" PRIu32 " hangs: a write has waited for %" PRId64 " s",
		     id, s->disk_write_ns / NS_PER_S);
	else if (s != NULL && s->disk_write_ns >= WIRE_DISK_SLOW_NS && write_us < WRITE_BAD_US &&
		 !full)
		find(f, VERDICT_NOTE, "disks", advice,
		     "the disk of replica %" PRIu32 " is slow: a test write took %" PRId64 " ms",
		     id, s->disk_write_ns / NS_PER_MS);
	else if (write_us >= WRITE_SLOW_US && !full)
		find(f, write_us >= WRITE_BAD_US ? VERDICT_WRONG : VERDICT_NOTE, "disks", advice,
		     "a write to the log of replica %" PRIu32 " took %" PRIu32
		     " ms in the last minute",
		     id, write_us / 1000);
	if (a->reply.status.disk_bytes > 0 && left < DISK_LITTLE_BYTES)
		find(f, full ? VERDICT_WRONG : VERDICT_NOTE, "disks",
		     "free space on that volume: a replica with a full disk cannot participate",
		     "replica %" PRIu32 " has %" PRIu64 " MiB free on its data volume", id,
		     left >> 20);
}

static void look_at_replication(const struct diagnosis *p, const struct asked *a,
				struct findings *f)
{
	const struct wire_replica_status *s = status_own_word(a);

	if (s == NULL || !status_leads(p->known))
		return;
	if (status_is_partitioned(s))
		find(f, VERDICT_WRONG, "replication",
		     "repair the network between the peer ports of these two replicas",
		     "replica %" PRIu32 " is partitioned from the master, replica %" PRIu32,
		     s->id.n, p->known->reply.status.replica.n);
	else if (status_is_behind(s))
		find(f, VERDICT_WRONG, "replication",
		     "check the path MTU to it with `tracepath`, the bandwidth of its link, "
		     "and its disk with `iostat -x 1`",
		     "replica %" PRIu32 " has been behind for %" PRId64 " s", s->id.n,
		     s->behind_ns / NS_PER_S);
}

static void look_at_loop(const struct diagnosis *p, const struct asked *a, struct findings *f)
{
	const int64_t lease_ms = a->reply.status.lease_ns / NS_PER_MS;
	const int64_t turn_ms = a->reply.status.turn_us / 1000;

	if (lease_ms > 0 && turn_ms >= lease_ms / TURN_SLOW_PARTS)
		find(f, turn_ms >= lease_ms / TURN_BAD_PARTS ? VERDICT_WRONG : VERDICT_NOTE, "load",
		     "use top to find what keeps that machine busy; if the load must stay, set a "
		     "longer lease-ms on all replicas: see ChubbyBusyMachine in docs/alerts.md",
		     "replica %" PRIu32 " was late by %" PRId64
		     " ms or more in handling peer messages during the last minute; a master "
		     "that is late by %" PRId64 " ms is replaced",
		     a->reply.status.replica.n, turn_ms,
		     time_later(lease_ms, a->reply.status.current_lease_ns / NS_PER_MS));
}

static void look_at_files(const struct diagnosis *p, const struct asked *a, struct findings *f)
{
	const uint32_t id = a->reply.status.replica.n, used = a->reply.status.open_files,
		       most = a->reply.status.open_files_max;

	if (most > 0 && used > most / 10 * 8)
		find(f, VERDICT_WRONG, "open files", "raise LimitNOFILE, or `ulimit -n`",
		     "replica %" PRIu32 " uses about %" PRIu32 " of its %" PRIu32
		     " file descriptors",
		     id, used, most);
	else if (most > 0 && most < FILES_FEW)
		find(f, VERDICT_NOTE, "open files",
		     "raise LimitNOFILE, or `ulimit -n`: each client needs one file descriptor, or "
		     "three with TLS",
		     "replica %" PRIu32 " may open %" PRIu32 " files", id, most);
}

static void look_at_chains(const struct diagnosis *p, const struct asked *a, struct findings *f)
{
	const struct wire_certificates *c = &a->reply.status.certificates;
	const struct bytes faults[] = {c->client_fault, c->shared_root};
	char *peer_fault = status_peer_fault_of(p->asked, p->count, a);

	if (peer_fault != NULL)
		find(f, VERDICT_WRONG, "certificates",
		     "repair the files before any replica restarts: they are loaded automatically",
		     "%s", peer_fault);
	free(peer_fault);
	for (size_t i = 0; i < sizeof(faults) / sizeof(faults[0]); i++) {
		if (faults[i].size > 0)
			find(f, VERDICT_WRONG, "certificates",
			     "repair the files: the replica loads them without a restart",
			     "replica %" PRIu32 ": %.*s", a->reply.status.replica.n,
			     (int)faults[i].size, (const char *)faults[i].data);
	}
}

static void look_at_certificate(const struct diagnosis *p, const struct asked *a,
				struct findings *f)
{
	const struct wire_certificates *c = &a->reply.status.certificates;
	int64_t until_s = a->reply.status.certificate_until_unix_s;
	int64_t left_s = until_s - a->ended_unix_ms / 1000;
	char text[32];

	look_at_chains(p, a, f);
	if (until_s == 0 || (c->are_judged ? !c->are_old : left_s > 30 * DAY_S))
		return;
	time_format(until_s * 1000, text, sizeof(text));
	find(f, (c->are_judged ? c->are_due : left_s < 7 * DAY_S) ? VERDICT_WRONG : VERDICT_NOTE,
	     "certificates", "replace them: the replica loads the new ones without a restart",
	     "a certificate of replica %" PRIu32 " %s %s", a->reply.status.replica.n,
	     left_s < 0 ? "expired" : "expires", text);
}

static void report_finding(void *findings, const char *about, const char *advice, char *text)
{
	find(findings, advice != NULL ? VERDICT_NOTE : VERDICT_OK, about, advice, "%s", text);
	free(text);
}

/* This is only a note, because the client may already have its next certificate. */
static void look_at_clients(const struct diagnosis *p, struct findings *f)
{
	bool is_due = false;
	char *text = doctor_expiring_client(p->asked, p->count, &is_due);

	if (text != NULL)
		find(f, is_due ? VERDICT_NOTE : VERDICT_OK, "clients",
		     is_due ? doctor_clients_advice : NULL, "%s", text);
	free(text);
	doctor_principals(p->asked, p->count, report_finding, f);
	end_part(f, "clients", NULL);
}

/* This is only a note: a firewall may guard the port, and programs may read the page. */
static void look_at_web(const struct diagnosis *p, const struct asked *a, struct findings *f)
{
	if (a->reply.status.status_page_open && a->reply.status.certificate_until_unix_s != 0)
		find(f, VERDICT_NOTE, "status page",
		     "unless a firewall guards that port, set tls-web = yes, or "
		     "web-pages = metrics or local, and restart it",
		     "replica %" PRIu32
		     " shows all locks and their holders at its web port, also to other machines "
		     "without a certificate",
		     a->reply.status.replica.n);
}

static void look_at_links(const struct diagnosis *p, const struct asked *a, struct findings *f)
{
	for (uint32_t i = 0; i < a->reply.status.replica_count; i++) {
		const struct wire_replica_status *s = &a->reply.status.replicas[i];

		/* A replica that answers nobody was reported already. */
		if (s->link_trouble.size > 0 && answer_of(p, s->id) != NULL)
			find(f, VERDICT_WRONG, "network",
			     "check DNS, firewalls and certificates between these two replicas",
			     "replica %" PRIu32 " cannot reach replica %" PRIu32 " at %.*s: %.*s",
			     a->reply.status.replica.n, s->id.n, (int)s->peer_address.size,
			     (const char *)s->peer_address.data, (int)s->link_trouble.size,
			     (const char *)s->link_trouble.data);
	}
}

/* Returns what a replica says that reaches this one elsewhere than the cell expects;
 * NULL: none does. */
static const struct wire_replica_status *strayed(const struct diagnosis *p, struct replica_id id)
{
	for (uint32_t i = 0; i < p->count; i++) {
		const struct reply *r = &p->asked[i].reply;

		for (uint32_t k = 0; p->asked[i].answered && k < r->status.replica_count; k++) {
			const struct wire_replica_status *s = &r->status.replicas[k];

			if (replica_equal(s->id, id) && s->reached_at.size > 0)
				return s;
		}
	}
	return NULL;
}

/* Reports replicas that moved. Only a master can change the addresses of members. */
static void look_at_moves(const struct diagnosis *p, struct findings *f)
{
	const struct reply *known = &p->known->reply;

	for (uint32_t i = 0; status_leads(p->known) && i < known->status.replica_count; i++) {
		const struct asked *a = answer_of(p, known->status.replicas[i].id);
		const struct wire_replica_status *s = strayed(p, known->status.replicas[i].id);
		char *advice;

		if (a == NULL || s == NULL)
			continue;
		advice = mem_format("if the move is permanent, run: chubby member address %" PRIu32
				    " %s %.*s",
				    s->id.n, a->address, (int)s->reached_at.size,
				    (const char *)s->reached_at.data);
		find(f, VERDICT_NOTE, "addresses", advice,
		     "the other replicas reach replica %" PRIu32
		     " at %.*s, while the cell expects it at %.*s",
		     s->id.n, (int)s->reached_at.size, (const char *)s->reached_at.data,
		     (int)s->peer_address.size, (const char *)s->peer_address.data);
		free(advice);
	}
	end_part(f, "addresses", "the replicas are where the cell expects them");
}

static void look_at_distance(const struct diagnosis *p, struct findings *f)
{
	const struct asked *a = status_too_far(p->asked, p->count);
	const double longest_ms = (double)status_round_trip_ns(p->asked, p->count) / NS_PER_MS;
	const int digits = longest_ms < 10 ? 1 : 0;
	char *advice;

	if (a == NULL && longest_ms > 0)
		find(f, VERDICT_OK, "distance", NULL,
		     "round trips between the replicas take up to %.*f ms", digits, longest_ms);
	if (a != NULL) {
		advice = mem_format("set lease-ms = %" PRId64
				    " on all replicas, and restart one after "
				    "the other: see \"Replicas far apart\" in docs/sizing.md",
				    a->reply.status.lease_needed_ns / NS_PER_MS);
		find(f, VERDICT_WRONG, "distance", advice,
		     "round trips between the replicas take up to %.*f ms: with lease-ms = %" PRId64
		     ", replica %" PRIu32 " depends on an extended lease to stay master",
		     digits, longest_ms, a->reply.status.lease_ns / NS_PER_MS,
		     a->reply.status.replica.n);
		free(advice);
	}
	f->told = false;
}

/* The trouble may be a shortened copy of what look_at_chains() reports. */
static bool repeats(struct bytes trouble, struct bytes fault)
{
	return trouble.size <= fault.size && memcmp(trouble.data, fault.data, trouble.size) == 0;
}

static void look_at_trouble(const struct diagnosis *p, const struct asked *a, struct findings *f)
{
	const struct wire_replica_status *s = status_own_word(a);

	if (s != NULL && s->trouble.size > 0 &&
	    (repeats(s->trouble, a->reply.status.certificates.peer_fault) ||
	     repeats(s->trouble, a->reply.status.certificates.client_fault)))
		f->told = true;
	else if (s != NULL && s->trouble.size > 0 && a->reply.status.lease_needed_ns == 0)
		find(f, VERDICT_WRONG, "trouble", doctor_advice(s, p->there >= majority_of(p)),
		     "replica %" PRIu32 ": %.*s", s->id.n, (int)s->trouble.size,
		     (const char *)s->trouble.data);
	else if (a->reply.status.damage_set_aside > 0)
		find(f, VERDICT_NOTE, "damage",
		     "inspect the files, then remove them; replace the disk if it happens again",
		     "replica %" PRIu32 " set damaged files aside, in %" PRIu32 " directories",
		     a->reply.status.replica.n, a->reply.status.damage_set_aside);
}

/* Returns whether all replicas that answer say so. Older ones do not report their schedule. */
static bool lacks_backup_schedule(const struct diagnosis *p)
{
	for (uint32_t i = 0; i < p->count; i++) {
		const struct asked *a = &p->asked[i];

		if (a->answered && !a->removed && !a->reply.status.no_backup_schedule)
			return false;
	}
	return true;
}

static void look_at_backups(const struct diagnosis *p, const struct asked *a, struct findings *f)
{
	if (!f->told && lacks_backup_schedule(p))
		find(f, VERDICT_NOTE, "backups",
		     "unless you run `chubby backup` regularly, set backup-directory (in the Helm "
		     "chart, backups.enabled): see docs/backup.md",
		     "no scheduled backups are configured%s",
		     p->silent > 0 ? " on the replicas that answer" : "");
	if (a->reply.status.backup_failures > 0)
		find(f, VERDICT_WRONG, "backups",
		     "run `chubby backup FILE` now, then fix the cause that the replica's log "
		     "reports",
		     "replica %" PRIu32
		     " failed to create a scheduled backup (failures since the last success: "
		     "%" PRIu32 ")",
		     a->reply.status.replica.n, a->reply.status.backup_failures);
}

static void look_at_version(const struct diagnosis *p, const struct asked *a, struct findings *f)
{
	const struct wire_replica_status *s = status_own_word(a);

	if (s != NULL && !bytes_equal(s->version, bytes_of_text(PROJECT_VERSION)))
		find(f, VERDICT_NOTE, "versions",
		     "upgrade all replicas, then run `chubby upgrade finish`",
		     "replica %" PRIu32 " runs version %.*s, and this program is %s", s->id.n,
		     (int)s->version.size, (const char *)s->version.data, PROJECT_VERSION);
}

/* ---- capacity ------------------------------------------------------------------------------- */

static void look_at_usage(const struct diagnosis *p, struct findings *f)
{
	const struct reply *r = &p->known->reply;
	const char *origin = r->status.capacity_overridden ? "; an operator set the capacity" : "";
	const char *advice =
		"find what uses the space with `chubby du` and delete it, or raise the capacity: "
		"see ChubbyCellNearlyFull in docs/alerts.md";
	char *usage;

	/* Older replicas do not report their usage. */
	if (!status_leads(p->known) || r->status.usage_bytes == 0)
		return;
	usage = status_usage_text(r);
	if (r->status.capacity_bytes == 0)
		find(f, VERDICT_NOTE, "capacity",
		     "upgrade all replicas, then run `chubby upgrade finish`",
		     "%s, and no capacity limits the cell's growth yet", usage);
	else if (status_fullness(r) == FULLNESS_FULL)
		find(f, VERDICT_WRONG, "capacity", advice,
		     "the cell is full and refuses new data: %s%s", usage, origin);
	else if (status_fullness(r) == FULLNESS_HIGH)
		find(f, VERDICT_NOTE, "capacity", advice, "the cell is nearly full: %s%s", usage,
		     origin);
	else
		find(f, VERDICT_OK, "capacity", NULL, "%s%s", usage, origin);
	free(usage);
	end_part(f, "capacity", NULL);
}

static void look_at_quota(struct findings *f, struct bytes path, const char *kind, uint64_t used,
			  uint64_t limit)
{
	const double percent = limit != 0 ? 100 * (double)used / (double)limit : 0;

	if (percent >= WIRE_CAPACITY_WARNING_PERCENT)
		find(f, VERDICT_NOTE, "quotas",
		     "delete nodes, or raise the limit with `chubby quota`",
		     "%.*s uses %.0f%% of its %s quota", (int)path.size, (const char *)path.data,
		     percent, kind);
}

/* A full directory is only a note, because the cell is healthy. If the master does not answer,
 * this check reports nothing, and the other checks give the cause. */
static void look_at_quotas(const struct diagnosis *p, struct findings *f)
{
	const struct request question = {.kind = MESSAGE_USAGE};
	struct chubby_error e;
	struct arena arena;
	struct reply r;

	if (!status_leads(p->known) || p->known->reply.status.capacity_bytes == 0)
		return;
	arena_init(&arena, QUOTAS_ARENA_BYTES);
	if (operator_call(p->known->o, &question, false, p->timeout_ns, &arena, &r, &e) ==
	    ERROR_OK) {
		for (uint32_t i = 0; i < r.usage.count; i++) {
			const struct wire_usage *u = &r.usage.entries[i];

			look_at_quota(f, u->path, "size", u->bytes, u->quota_bytes);
			look_at_quota(f, u->path, "node", u->nodes, u->quota_nodes);
		}
	}
	arena_release(&arena);
	end_part(f, "quotas", NULL);
}

/* Reports a replica that the capacity does not protect. The margins of its own estimate cover a
 * shortfall of up to a fifth. */
static void look_at_resources(const struct diagnosis *p, const struct asked *a, struct findings *f)
{
	const struct wire_replica_status *s = status_own_word(a);
	const uint64_t own_bytes = s != NULL ? wire_resources_capacity(&s->resources) : 0;
	const uint64_t cell_bytes = p->known->reply.status.capacity_bytes;
	const bool is_exceeded = p->known->reply.status.usage_bytes > own_bytes;
	char *resources;

	if (own_bytes == 0 ||
	    (cell_bytes != 0 ? own_bytes >= cell_bytes - cell_bytes / 5 : !is_exceeded))
		return;
	resources = status_resources_text(&s->resources);
	find(f, is_exceeded ? VERDICT_WRONG : VERDICT_NOTE, "capacity",
	     "give it more resources, or lower the cell's capacity: see docs/sizing.md",
	     "replica %" PRIu32 " has only %s; %s", s->id.n, resources,
	     is_exceeded ? "the cell already holds more" : "it may fail before the cell is full");
	free(resources);
}

static void look_at_restore(const struct diagnosis *p, struct findings *f)
{
	const int64_t left_ns = p->known->reply.status.restore_wait_ns;

	if (left_ns > 0)
		find(f, VERDICT_NOTE, "restore",
		     "wait, so that the old cell's lock holders have time to stop",
		     "the cell was restored, and grants no locks for another %.0f s",
		     (double)left_ns / NS_PER_S);
	end_part(f, "restore", NULL);
}

/* Without certificates, no ACL can tell clients apart. An open root is a choice, and not a
 * fault. */
/* Returns whether the caller is an administrator of a cell with TLS. */
static bool look_at_access(const struct diagnosis *p, struct findings *f)
{
	bool is_administrator = false;
	const enum root_access access =
		status_leads(p->known) && p->known->reply.status.certificate_until_unix_s != 0
			? doctor_root_access(p->known->o, p->timeout_ns, &is_administrator)
			: ROOT_UNKNOWN;
	char *open = NULL, *unchecked = NULL;

	if (access == ROOT_OPEN)
		find(f, VERDICT_NOTE, "access", doctor_root_advice,
		     "the root directory has no write or change ACL, so every client can create "
		     "nodes there that are open to all others");
	/* Anybody else would be refused at each private directory, which raises an alert. */
	if (is_administrator)
		doctor_open_nodes(p->known->address, p->known->reply.status.cell, p->timeout_ns,
				  &open, &unchecked);
	else if (access != ROOT_UNKNOWN)
		find(f, VERDICT_NOTE, "access", "run `chubby doctor` as an administrator",
		     "not all nodes were checked for missing ACLs: that requires the role "
		     "administer");
	if (open != NULL)
		find(f, VERDICT_NOTE, "access", doctor_open_nodes_advice, "%s", open);
	if (unchecked != NULL)
		find(f, VERDICT_NOTE, "access", doctor_unchecked_nodes_advice, "%s", unchecked);
	free(open);
	free(unchecked);
	end_part(f, "access", access == ROOT_CLOSED ? "the root directory has ACLs" : NULL);
	return is_administrator;
}

static void look_at_nodes(const struct diagnosis *p, struct findings *f)
{
	const bool may_read_all = look_at_access(p, f) ||
				  p->known->reply.status.certificate_until_unix_s == 0;

	if (may_read_all && status_leads(p->known))
		doctor_elections(p->known, p->timeout_ns, report_finding, f);
	end_part(f, "elections", NULL);
}

/* ---- gateways ------------------------------------------------------------------------------- */

/* `where` is empty, or names the root. */
static void look_at_service(struct findings *f, uint32_t gateways, uint64_t clients,
			    const char *where)
{
	const char *plural = clients == 1 ? "" : "s";

	if (clients == 0)
		find(f, VERDICT_OK, "gateways", NULL, "%" PRIu32 " %s no client%s", gateways,
		     gateways == 1 ? "gateway serves" : "gateways serve", where);
	else if (gateways == 0)
		find(f, VERDICT_WRONG, "gateways",
		     "start the gateways before the sessions expire; if the master has just "
		     "changed, run this command again",
		     "no gateway serves the %" PRIu64 " client%s of ZooKeeper%s", clients, plural,
		     where);
	else if (gateways == 1)
		find(f, VERDICT_NOTE, "gateways",
		     "run three on different machines, and give the clients all addresses",
		     "1 gateway serves %" PRIu64 " client%s%s: if it fails, their sessions expire",
		     clients, plural, where);
	else
		find(f, VERDICT_OK, "gateways", NULL,
		     "%" PRIu32 " gateways serve %" PRIu64 " client%s%s", gateways, clients, plural,
		     where);
}

static void tell_open_root(struct findings *f, const char *path)
{
	static const char plain[] =
		"/._-0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
	/* Users choose the path, and an administrator will paste this command into a shell. */
	char *advice = mem_format("list the gateways' principals in the ACL file gateway, then run "
				  "`chubby acl set %s --read gateway --write gateway --change "
				  "administer`: see docs/zookeeper-security.md",
				  path[strspn(path, plain)] == '\0' ? path : "PATH");

	find(f, VERDICT_NOTE, "znode access", advice,
	     "%s is open: every client certificate of the cell can bypass the ACLs of its znodes",
	     path);
	free(advice);
}

static void look_at_root(struct findings *f, const struct reply *known,
			 const struct wire_znode_root *root)
{
	char *cell = bytes_to_text(known->status.cell), *inner = bytes_to_text(root->path);
	char *path = mem_format("/ls/%s%s", cell, inner), *where = mem_format(" in %s", path);

	look_at_service(f, root->gateway_count, root->guest_count,
			known->status.root_count > 1 ? where : "");
	if (root->is_open && known->status.certificate_until_unix_s != 0)
		tell_open_root(f, path);
	free(where);
	free(path);
	free(inner);
	free(cell);
}

/* Only a master knows the gateways. A cell without znodes has no use for them. */
static void look_at_gateways(const struct diagnosis *p, struct findings *f)
{
	const struct reply *known = &p->known->reply;

	if (!status_leads(p->known) || known->status.znode_count == 0)
		return;
	/* The master is older, or the caller may not see the roots. */
	if (known->status.root_count == 0)
		look_at_service(f, known->status.gateway_count, known->status.guest_count, "");
	for (uint32_t i = 0; i < known->status.root_count; i++)
		look_at_root(f, known, &known->status.roots[i]);
	if (known->status.root_count == WIRE_ZNODE_ROOTS_MAX)
		find(f, VERDICT_NOTE, "gateways", "remove unused roots with `chubby rm -r`",
		     "only the oldest %d roots were checked", WIRE_ZNODE_ROOTS_MAX);
	f->told = false;
}

/* ---- names and this machine ----------------------------------------------------------------- */

static void look_at_names(const struct diagnosis *p, struct findings *f)
{
	for (uint32_t i = 0; i < p->count; i++) {
		struct names_found found;
		struct address a;

		if (address_parse(bytes_of_text(p->asked[i].address), &a) != NULL)
			continue; /* a UNIX socket */
		places_find(&a, LOOKUP_PATIENCE_S, &found);
		if (found.trouble[0] != '\0')
			find(f, VERDICT_WRONG, "names",
			     "check DNS or /etc/hosts, on this machine and on all clients",
			     "%s: %s", a.host, found.trouble);
	}
	end_part(f, "names", "all addresses resolve on this machine");
}

static void look_at_session_files(struct findings *f)
{
	char *directory = getenv(SESSION_DIR_VARIABLE), *problem;

	if (directory == NULL || directory[0] == '\0')
		return;
	problem = doctor_session_files_problem(directory);
	if (problem != NULL)
		find(f, VERDICT_WRONG, "session dir", doctor_session_files_advice, "%s: %s",
		     directory, problem);
	end_part(f, "session dir", "session files and file leases work for this user");
	free(problem);
}

static void look_at_this_machine(struct findings *f)
{
	struct timex t = {0};

	if (adjtimex(&t) == TIME_ERROR || (t.status & STA_UNSYNC) != 0)
		find(f, VERDICT_NOTE, "this clock", "start chrony or systemd-timesyncd",
		     "the clock of this machine is not synchronized");
	end_part(f, "this clock", "this machine's clock is synchronized");
	look_at_session_files(f);
}

/* ---- the round ------------------------------------------------------------------------------ */

static void look_at_each(const struct diagnosis *p, struct findings *f)
{
	static const struct {
		void (*look)(const struct diagnosis *p, const struct asked *a, struct findings *f);
		const char *what, *well;
	} parts[] = {
		{look_at_resources, "capacity", NULL},
		{look_at_trouble, "trouble", "no replica reports a problem"},
		{look_at_links, "network", "the replicas reach each other"},
		{look_at_replication, "replication", NULL},
		{look_at_clock, "clocks", "the replicas' clocks agree with this machine's"},
		{look_at_disk, "disks", "all disks are fast enough and have free space"},
		{look_at_loop, "load", "the replicas handle each other's messages in time"},
		{look_at_files, "open files", "the open-file limits are high enough"},
		{look_at_certificate, "certificates", "no replica's certificate expires soon"},
		/* Older replicas do not report an open page, so silence proves nothing. */
		{look_at_web, "status page", NULL},
		{look_at_backups, "backups", "no scheduled backup failed"},
		{look_at_version, "versions", "all replicas run the same version as this program"},
	};

	for (size_t k = 0; k < sizeof(parts) / sizeof(parts[0]); k++) {
		for (uint32_t i = 0; i < p->count; i++) {
			/* A replica that was asked at two addresses is looked at once. */
			if (p->asked[i].answered &&
			    answer_of(p, p->asked[i].reply.status.replica) == &p->asked[i])
				parts[k].look(p, &p->asked[i], f);
		}
		end_part(f, parts[k].what, parts[k].well);
	}
}

static const char *silence_advice(const struct asked *a)
{
	if (a->error.code == CHUBBY_UNAUTHENTICATED)
		return "set --tls or CHUBBY_TLS to a certificate of this cell, and renew an "
		       "expired one with `chubby pki renew`";
	if (operator_certificate_failed(a->o, a->server))
		return "check that --tls has this cell's ca.crt, and that the server's "
		       "certificate is valid for this address";
	/* A blank replica answers UNAVAILABLE, so only its message identifies it. */
	if (strstr(a->error.message, CELL_INIT_WAITS) != NULL)
		return "run `chubby cell init`, with --from-backup to restore a lost cell";
	return "is it running, and are --servers, --cell and --tls right?";
}

static void tell_silence(const struct diagnosis *p, struct findings *f)
{
	for (uint32_t i = 0; i < p->count; i++) {
		const struct asked *a = &p->asked[i];
		/* The message names a server already that wants a certificate. */
		bool named = a->error.code == CHUBBY_UNAUTHENTICATED;

		if (a->error.code == CHUBBY_PERMISSION_DENIED) {
			find(f, VERDICT_WRONG, "rights",
			     "ask an administrator to add your name to the ACL look: see "
			     "docs/access.md",
			     "%s", a->error.message);
			break; /* all would say the same */
		}
		find(f, VERDICT_WRONG, "replicas", silence_advice(a), "%s%s%s",
		     named ? "" : a->address, named ? "" : ": ", a->error.message);
	}
	f->told = false;
}

/* Reports servers of two cells. That is to be mended first: other complaints may come from it. */
static bool two_cells(const struct diagnosis *p, struct findings *f)
{
	const struct asked *other = p->known != NULL
					    ? status_two_cells(p->asked, p->count, p->known)
					    : NULL;

	if (other == NULL)
		return false;
	find(f, VERDICT_WRONG, "cell", status_make_once,
	     "%s and %s are servers of different cells, which are both called %.*s",
	     p->known->address, other->address, (int)other->reply.status.cell.size,
	     (const char *)other->reply.status.cell.data);
	f->told = false;
	return true;
}

/* Reports that this process lacks descriptors or the like: then nothing is known about replicas
 * that it could not ask. */
static bool lacks_descriptors(const struct diagnosis *p, struct findings *f)
{
	const char *cause = NULL;
	uint32_t unasked = 0;

	for (uint32_t i = 0; i < p->count; i++) {
		if (operator_shortage(p->asked[i].o, p->asked[i].server) == SHORTAGE_NONE)
			continue;
		cause = p->asked[i].error.message;
		unasked++;
	}
	if (unasked == 0)
		return false;
	find(f, VERDICT_WRONG, "this process", cause,
	     "it could not query %" PRIu32 " of %" PRIu32 " replicas", unasked, p->count);
	f->told = false;
	return true;
}

/* Asks again if a replica is silent here but heard in the cell, since it may have just failed. */
static void ask_replicas(const struct cli *c, struct chubby_operator *o, struct diagnosis *p)
{
	const struct asked *known;
	struct status_quorum q;

	p->count = status_ask(c, o, p->timeout_ns, p->asked);
	known = status_members(p->asked, p->count);
	if (known == NULL)
		return;
	q = status_quorum(p->asked, p->count, known);
	if ((q.hidden & ~q.wants_certificate) == 0)
		return;
	status_release(p->asked, p->count);
	p->count = status_ask(c, o, p->timeout_ns, p->asked);
}

static void examine(struct diagnosis *p, struct findings *f)
{
	if (lacks_descriptors(p, f)) {
		look_at_this_machine(f);
		return;
	}
	p->known = status_members(p->asked, p->count);
	if (two_cells(p, f)) {
		look_at_names(p, f);
		return;
	}
	if (p->known != NULL) {
		count_voters(p);
		look_at_replicas(p, f);
		look_at_progress(p, f);
		look_at_removed(p, f);
		look_at_moves(p, f);
		look_at_distance(p, f);
		look_at_usage(p, f);
		look_at_quotas(p, f);
		look_at_nodes(p, f);
		look_at_restore(p, f);
		look_at_each(p, f);
		look_at_clients(p, f);
		look_at_tokens(p, f);
		look_at_gateways(p, f);
	} else {
		tell_silence(p, f);
	}
	look_at_names(p, f);
	look_at_this_machine(f);
}

static int doctor_main(const struct cli *c)
{
	struct findings f = {.json = c->json, .list = c->json ? json_array() : NULL};
	int64_t patience_ms = c->settings.timeout_ms > 0 ? c->settings.timeout_ms
							 : SERVER_TIMEOUT_MS;
	struct diagnosis p = {.timeout_ns = patience_ms * NS_PER_MS};
	struct chubby_operator *o;
	struct chubby_error e;
	int status = 0;

	if (operator_open(c->settings.servers, c->settings.cell, &o, &e) != ERROR_OK) {
		json_decref(f.list);
		return failure(&e);
	}
	ask_replicas(c, o, &p);
	examine(&p, &f);
	if (f.json)
		status = print_json(json_pack("{s:s, s:o}", "verdict", verdict_names[f.worst],
					      "findings", f.list));
	if (status == 0 && p.known == NULL)
		status = error_exit_code(ERROR_UNAVAILABLE);
	else if (status == 0)
		status = f.worst == VERDICT_WRONG ? 1 : 0;
	status_release(p.asked, p.count);
	operator_close(o);
	return status;
}

const struct command command_doctor = {
	.name = "doctor",
	.group = "Cell",
	.synopsis = "",
	.summary = "diagnose problems and suggest fixes",
	.details = "Checks redundancy, capacity, versions, clocks, disks, open-file limits,\n"
		   "certificates, web ports, name resolution and file corruption on all\n"
		   "replicas. Also checks the gateways, the addresses of elections, this\n"
		   "machine's clock and $CHUBBY_SESSION_DIR. If the cell is not committing\n"
		   "writes, reports the likely replica and cause.\n"
		   "\n"
		   "Exit status: 0 if healthy, 1 if there is a problem, 69 if no replica\n"
		   "responds.\n",
	.run = doctor_main,
};
