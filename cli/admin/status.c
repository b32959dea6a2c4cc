/* chubby status: asks every server of the list about itself, all at the same time, so that a
 * stopped one costs no more than its own silence; then the replicas that the answers name. */
#include "admin.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "admin/cell_init.h"
#include "base/clock.h"
#include "status_capacity.h"

/* Timeout of a server, well below the two seconds in which a person wants to know. */
#define SERVER_TIMEOUT_MS 1500
/* Longest wait for a master. Elections take about half a second. */
#define ELECTION_PATIENCE_NS (2 * NS_PER_S)
/* Longest wait for a replica that just came up:
 * it hears from its master within a heartbeat or two. */
#define FOLLOW_PATIENCE_NS (NS_PER_S / 2)
/* Time for which a master may still count a replica that has just failed. */
#define HEARD_NS NS_PER_S
#define ASK_AGAIN_MS 50

/* One replica, by its own answer if there is one. */
struct row {
	const struct wire_replica_status *status;
	bool answered;
	bool shut;                /* it is there, and wants a certificate */
	bool foreign;             /* another cell's replica answers at its address */
	uint64_t epoch;           /* as it knows it */
	struct replica_id master; /* likewise; 0: none */
};

struct view {
	uint32_t asked_count;
	struct asked asked[ASKED_MAX];
	uint32_t row_count;
	struct row rows[MEMBERS_MAX];
	const struct asked *known;  /* the answer that tells the members; NULL: none */
	const struct asked *master; /* NULL: no replica says that it is the master */
	const struct row *master_row;
	const struct wire_stall *stall; /* NULL: none is reported */
	uint32_t voting, answering;
	uint32_t shut;   /* further voting replicas, which are there and want a certificate */
	uint32_t hidden; /* further voting replicas, which are silent here but heard in the cell */
	struct quorum_verdict verdict; /* counts if there is a master */
	bool settled; /* every replica that takes part follows the master, and hears the rest */
};

/* ---- putting it together -------------------------------------------------------------------- */

/* Older replicas report only the configured lease, which they never extend. */
static int64_t current_lease_ms(const struct reply *r)
{
	return time_later(r->status.current_lease_ns, r->status.lease_ns) / NS_PER_MS;
}

static struct row *row_of(struct view *v, struct replica_id id)
{
	for (uint32_t i = 0; i < v->row_count; i++) {
		if (replica_equal(v->rows[i].status->id, id))
			return &v->rows[i];
	}
	return NULL;
}

static void add_words_of(struct view *v, const struct asked *a, bool own_only)
{
	for (uint32_t i = 0; i < a->reply.status.replica_count; i++) {
		const struct wire_replica_status *s = &a->reply.status.replicas[i];
		bool own = replica_equal(s->id, a->reply.status.replica);
		struct row *row = row_of(v, s->id);

		if (own_only != own || (row != NULL && (row->answered || !own)))
			continue;
		if (row == NULL) {
			if (v->row_count == MEMBERS_MAX)
				continue;
			row = &v->rows[v->row_count++];
		}
		*row = (struct row){.status = s,
				    .answered = own,
				    .epoch = a->reply.epoch.n,
				    .master = a->reply.status.master};
	}
}

static int row_compare(const void *a, const void *b)
{
	uint32_t x = ((const struct row *)a)->status->id.n,
		 y = ((const struct row *)b)->status->id.n;

	return (x > y) - (x < y);
}

static bool wants_certificate(const struct asked *a)
{
	return !a->answered && a->error.code == CHUBBY_UNAUTHENTICATED;
}

/* Notes why a replica that did not answer is missing, by the connection to its address. */
static void mark_silent(struct view *v, struct row *row)
{
	for (uint32_t i = 0; i < v->asked_count && !row->answered; i++) {
		const struct asked *a = &v->asked[i];

		if (!bytes_equal(bytes_of_text(a->address), row->status->address))
			continue;
		row->shut = row->shut || wants_certificate(a);
		row->foreign = row->foreign || a->foreign;
	}
}

/* Takes the verdict on the quorum, and notes whether asking again may change it. */
static void judge_quorum(struct view *v)
{
	const struct status_quorum q = status_quorum(v->asked, v->asked_count, v->known);

	v->verdict = q.verdict;
	v->settled = !q.verdict.links_matter;
	for (uint32_t i = 0; i < q.view.count; i++) {
		const struct quorum_replica *r = &q.view.replicas[i];
		const struct row *row = row_of(v, r->id);

		if (!r->voting || r->passive || row == NULL)
			continue;
		if ((q.hidden & ~q.wants_certificate & 1u << i) != 0)
			v->hidden++;
		if (r->lacks_master && !row->status->partitioned)
			v->settled = false;
	}
}

/* Puts the answers together. What each replica says about itself comes first. About silent ones the
 * master counts, or else the replica that knows most. */
static void merge(struct view *v)
{
	const struct asked *known = status_members(v->asked, v->asked_count);

	v->known = known;
	v->stall = status_stall(v->asked, v->asked_count, known);
	for (uint32_t i = 0; i < v->asked_count; i++) {
		if (v->asked[i].answered && !v->asked[i].removed)
			add_words_of(v, &v->asked[i], true);
	}
	if (known != NULL)
		add_words_of(v, known, false);
	v->master = known != NULL && status_leads(known) ? known : NULL;
	qsort(v->rows, v->row_count, sizeof(v->rows[0]), row_compare);
	for (uint32_t i = 0; i < v->row_count; i++) {
		mark_silent(v, &v->rows[i]);
		v->shut += v->rows[i].shut && v->rows[i].status->voting ? 1 : 0;
		v->voting += status_counts(v->rows[i].status) ? 1 : 0;
		v->answering += v->rows[i].answered && v->rows[i].status->voting ? 1 : 0;
	}
	if (v->row_count == 0)
		v->voting = v->asked_count;
	if (v->master != NULL)
		v->master_row = row_of(v, v->master->reply.status.replica);
	if (known != NULL)
		judge_quorum(v);
}

static const char *state_name(const struct row *row)
{
	/* For a replica that wants a certificate the master's word counts. */
	if (!row->answered && !row->shut)
		return "unreachable";
	switch (row->status->state) {
	case WIRE_REPLICA_STARTING:
		return "starting";
	case WIRE_REPLICA_FOLLOWER:
		return "follower";
	case WIRE_REPLICA_CANDIDATE:
		return "candidate";
	case WIRE_REPLICA_MASTER:
		return "master";
	case WIRE_REPLICA_LOST:
		return "lost";
	case WIRE_REPLICA_FAILED:
		return "failed";
	default:
		return "unknown";
	}
}

static const char *cell_name(const struct cli *c, const struct view *v, char *text, size_t size)
{
	for (uint32_t i = 0; i < v->asked_count; i++) {
		struct bytes name = v->asked[i].reply.status.cell;

		if (!v->asked[i].answered)
			continue;
		snprintf(text, size, "%.*s", (int)name.size, (const char *)name.data);
		return text;
	}
	return cell_in_paths(&c->settings);
}

static void hex_format(struct bytes b, char *text, size_t size)
{
	text[0] = '\0';
	for (size_t i = 0; i < b.size && i * 2 + 2 < size; i++)
		snprintf(text + i * 2, 3, "%02x", b.data[i]);
}

/* Returns the id of the cell that the replicas name; empty if none of them does. */
static struct bytes cell_id(const struct view *v)
{
	for (uint32_t i = 0; i < v->asked_count; i++) {
		if (v->asked[i].answered && v->asked[i].reply.cell_id.size > 0)
			return v->asked[i].reply.cell_id;
	}
	return BYTES_NONE;
}

static const char certificate_wanted[] = "wants a certificate";

/* Returns an answer that names a master; NULL: there is none. The master itself may be silent. */
static const struct reply *heard_of(const struct view *v)
{
	for (uint32_t i = 0; i < v->asked_count; i++) {
		if (v->asked[i].answered && !v->asked[i].removed &&
		    v->asked[i].reply.status.master.n != 0)
			return &v->asked[i].reply;
	}
	return NULL;
}

/* Returns an answer that names a master which wants a certificate before it speaks for itself;
 * NULL: there is none. */
static const struct reply *heard_of_shut(const struct view *v)
{
	const struct reply *heard = v->master == NULL ? heard_of(v) : NULL;

	for (uint32_t i = 0; heard != NULL && i < v->row_count; i++) {
		if (v->rows[i].shut && replica_equal(v->rows[i].status->id, heard->status.master))
			return heard;
	}
	return NULL;
}

/* Returns "hung" or "slow"; NULL: the disk needs no warning. */
static const char *disk_warning(const struct wire_replica_status *s)
{
	return s->disk_hung ? "hung" : s->disk_write_ns >= WIRE_DISK_SLOW_NS ? "slow" : NULL;
}

/* Tells whether the stall says more than that too few replicas answer. */
static bool stall_is_shown(const struct view *v)
{
	return v->stall != NULL && (v->master != NULL || v->stall->cause != WIRE_STALL_NO_QUORUM ||
				    v->answering >= v->voting / 2 + 1);
}

/* ---- JSON ----------------------------------------------------------------------------------- */

static json_t *json_of_row(const struct row *row)
{
	const struct wire_replica_status *s = row->status;
	json_t *j = json_pack("{s:i, s:o, s:s, s:b, s:I, s:I}", "id", (int)s->id.n, "address",
			      json_of_bytes(s->address), "state", state_name(row), "voting",
			      s->voting, "revision", (json_int_t)s->revision, "chosen",
			      (json_int_t)s->chosen_slot);
	char digest[64];

	hex_format(s->digest, digest, sizeof(digest));
	if (digest[0] != '\0')
		json_object_set_new(j, "digest", json_string(digest));
	if (row->shut)
		json_object_set_new(j, "trouble", json_string(certificate_wanted));
	else if (row->foreign)
		json_object_set_new(j, "trouble", json_string(status_foreign));
	else if (s->trouble.size > 0)
		json_object_set_new(j, "trouble", json_of_bytes(s->trouble));
	if (s->version.size > 0)
		json_object_set_new(j, "version", json_of_bytes(s->version));
	if (disk_warning(s) != NULL) {
		json_object_set_new(j, "disk", json_string(disk_warning(s)));
		json_object_set_new(j, "disk_write_ms", json_integer(s->disk_write_ns / NS_PER_MS));
	}
	if (s->behind_ns > 0)
		json_object_set_new(j, "behind_ms", json_integer(s->behind_ns / NS_PER_MS));
	if (status_is_partitioned(s))
		json_object_set_new(j, "partitioned", json_true());
	status_resources_json(j, &s->resources);
	return j;
}

static json_t *json_of_stall(const struct wire_stall *s)
{
	if (s == NULL)
		return json_null();
	return json_pack("{s:s, s:o, s:I, s:o}", "cause", wire_stall_name(s->cause), "replica",
			 s->suspect.n != 0 ? json_integer(s->suspect.n) : json_null(), "lasted_ms",
			 (json_int_t)(s->lasted_ns / NS_PER_MS), "message",
			 json_of_bytes(s->message));
}

/* Shows a server when none answered, so that it is not known which replica it is. */
static json_t *json_of_silent(const struct asked *a)
{
	return json_pack("{s:n, s:o, s:s, s:n, s:n, s:o}", "id", "address",
			 json_of_bytes(bytes_of_text(a->address)), "state", "unreachable", "voting",
			 "revision", "trouble", json_of_bytes(bytes_of_text(a->error.message)));
}

/* Lists removed replicas apart from the others, since they count for nothing. */
static json_t *json_of_removed(const struct view *v)
{
	json_t *list = json_array();

	for (uint32_t i = 0; i < v->asked_count; i++) {
		const struct asked *a = &v->asked[i];

		if (status_tells_removed(v->asked, i))
			json_array_append_new(list,
					      json_pack("{s:i, s:o}", "id",
							(int)a->reply.status.replica.n, "address",
							json_of_bytes(bytes_of_text(a->address))));
	}
	return list;
}

static int show_json(const struct cli *c, const struct view *v)
{
	json_t *replicas = json_array(), *master = json_null();
	const struct reply *r = v->master != NULL ? &v->master->reply : NULL;
	char name[128], id[2 * WIRE_CELL_ID_BYTES + 1];
	json_t *j;

	for (uint32_t i = 0; i < v->row_count; i++)
		json_array_append_new(replicas, json_of_row(&v->rows[i]));
	for (uint32_t i = 0; v->row_count == 0 && i < v->asked_count; i++)
		json_array_append_new(replicas, json_of_silent(&v->asked[i]));
	if (r != NULL)
		master = json_pack("{s:i, s:o, s:I, s:I}", "id", (int)r->status.replica.n,
				   "address",
				   json_of_bytes(v->master_row != NULL
							 ? v->master_row->status->address
							 : r->status.master_address),
				   "epoch", (json_int_t)r->epoch.n, "lease_ms",
				   (json_int_t)current_lease_ms(r));
	j = json_pack("{s:o, s:o, s:i, s:i, s:i, s:o, s:o, s:I, s:I}", "cell",
		      json_of_bytes(bytes_of_text(cell_name(c, v, name, sizeof(name)))), "master",
		      master, "tolerates", r != NULL ? (int)v->verdict.tolerates : 0, "answering",
		      (int)v->answering, "needed", (int)(v->voting / 2 + 1), "replicas", replicas,
		      "removed", json_of_removed(v), "nodes",
		      (json_int_t)(r != NULL ? r->status.node_count : 0), "sessions",
		      (json_int_t)(r != NULL ? r->status.session_count : 0));
	json_object_set_new(j, "znodes",
			    json_integer(r != NULL ? (json_int_t)r->status.znode_count : 0));
	json_object_set_new(j, "guests",
			    json_integer(r != NULL ? (json_int_t)r->status.guest_count : 0));
	json_object_set_new(j, "claims",
			    json_integer(r != NULL ? (json_int_t)r->status.claim_count : 0));
	json_object_set_new(j, "restore_wait_ms",
			    json_integer(r != NULL ? r->status.restore_wait_ns / NS_PER_MS : 0));
	json_object_set_new(j, "gateways", json_integer(r != NULL ? r->status.gateway_count : 0));
	json_object_set_new(j, "committing", json_boolean(r != NULL && v->stall == NULL));
	json_object_set_new(j, "stall", json_of_stall(v->stall));
	status_usage_json(j, r);
	hex_format(cell_id(v), id, sizeof(id));
	if (id[0] != '\0')
		json_object_set_new(j, "cell_id", json_string(id));
	return print_json(j);
}

/* ---- text ----------------------------------------------------------------------------------- */

static const struct column columns[] = {
	{"id", 2, true, 0},      {"address", 22, false, 1}, {"state", 11, false, 0},
	{"voting", 6, false, 0}, {"revision", 10, true, 0}, {"chosen", 10, true, 0},
	{"digest", 0, false, 1},
};

static void print_row(FILE *f, const struct row *row)
{
	const struct wire_replica_status *s = row->status;
	char digest[64];

	hex_format(s->digest, digest, sizeof(digest));
	fprintf(f, "%" PRIu32 "\t", s->id.n);
	fprint_bytes(f, s->address);
	fprintf(f, "\t%s\t%s\t%" PRIu64 "\t%" PRIu64 "\t%.8s", state_name(row),
		s->voting ? "yes" : "no", s->revision, s->chosen_slot,
		digest[0] != '\0' ? digest : "-");
	if (row->shut) {
		fprintf(f, "  requires a certificate");
	} else if (row->foreign) {
		fprintf(f, "  %s", status_foreign);
	} else if (s->trouble.size > 0) {
		fprintf(f, "  ");
		fprint_bytes(f, s->trouble);
	}
	fprintf(f, "\n");
}

static void print_removed(FILE *f, const struct asked *a)
{
	fprintf(f, "%" PRIu32 "\t", a->reply.status.replica.n);
	fprint_bytes(f, bytes_of_text(a->address));
	fprintf(f, "\tremoved\tno\t-\t-\t-         was removed, but is still running: stop it\n");
}

/* Prints the voters that do not answer, or else what the first replica complains of. */
static void print_cause(const struct view *v)
{
	uint32_t silent = 0;

	for (uint32_t i = 0; i < v->row_count; i++) {
		if (v->rows[i].answered || !status_counts(v->rows[i].status))
			continue;
		printf("%s%" PRIu32, silent++ == 0 ? "; no answer from replica " : ", ",
		       v->rows[i].status->id.n);
	}
	for (uint32_t i = 0; i < v->row_count && silent == 0; i++) {
		if (!v->rows[i].answered || v->rows[i].status->trouble.size == 0)
			continue;
		printf("; replica %" PRIu32 ": ", v->rows[i].status->id.n);
		print_bytes(v->rows[i].status->trouble);
		return;
	}
}

static void print_stall(const struct wire_stall *s)
{
	printf("not committing for %" PRId64 " s: ", (s->lasted_ns + NS_PER_S / 2) / NS_PER_S);
	print_bytes(s->message);
}

static void print_warnings(const struct view *v)
{
	const enum fullness fullness = v->master != NULL ? status_fullness(&v->master->reply)
							 : FULLNESS_LOW;
	uint32_t count = 0;

	if (fullness != FULLNESS_LOW) {
		printf("; warning: the cell is %s",
		       fullness == FULLNESS_FULL ? "full" : "nearly full");
		count++;
	}
	for (uint32_t i = 0; i < v->row_count; i++) {
		const struct wire_replica_status *s = v->rows[i].status;

		if (disk_warning(s) != NULL)
			printf("%s%s disk at replica %" PRIu32 " (%" PRId64 " ms)",
			       count++ == 0 ? "; warning: " : ", ", disk_warning(s), s->id.n,
			       s->disk_write_ns / NS_PER_MS);
		if (v->master != NULL && status_is_partitioned(s))
			printf("%sreplica %" PRIu32 " is partitioned",
			       count++ == 0 ? "; warning: " : ", ", s->id.n);
		if (v->master != NULL && status_is_behind(s))
			printf("%sreplica %" PRIu32 " has been behind for %" PRId64
			       " s (check its MTU, bandwidth and disk)",
			       count++ == 0 ? "; warning: " : ", ", s->id.n,
			       s->behind_ns / NS_PER_S);
	}
	if (v->master != NULL && v->verdict.links_matter)
		printf("%s%s", count == 0 ? "; warning: " : ", ", v->verdict.reason);
}

static void print_count(const char *separator, uint64_t count, const char *noun)
{
	printf("%s%" PRIu64 " %s%s", separator, count, noun, count == 1 ? "" : "s");
}

static void print_counts(const struct reply *r)
{
	printf("master %" PRIu32 ", epoch %" PRIu64, r->status.replica.n, r->epoch.n);
	if (r->status.current_lease_ns > r->status.lease_ns)
		printf(", lease extended to %" PRId64 " ms because replicas respond slowly",
		       current_lease_ms(r));
	if (r->status.usage_bytes > 0) {
		char *usage = status_usage_text(r);

		printf("; %s", usage);
		free(usage);
	}
	print_count("; ", r->status.node_count, "node");
	print_count(", ", r->status.session_count, "session");
	if (r->status.znode_count > 0) {
		print_count(", including ", r->status.znode_count, "znode");
		print_count(" and ", r->status.guest_count, "guest");
	}
	if (r->status.claim_count > 0)
		print_count("; ", r->status.claim_count, "claim");
	if (r->status.restore_wait_ns > 0)
		printf("; restored: grants no locks for another %.1f s",
		       (double)r->status.restore_wait_ns / NS_PER_S);
}

/* Tells whether the replicas have a quorum that this machine does not reach. */
static bool quorum_is_hidden(const struct view *v)
{
	const uint32_t needed = v->voting / 2 + 1, reached = v->answering + v->shut;

	return heard_of(v) != NULL && reached < needed && reached + v->hidden >= needed;
}

static void show_text(const struct cli *c, const struct view *v)
{
	struct table table;
	char name[128];

	if (heard_of_shut(v) != NULL) {
		const struct reply *r = heard_of_shut(v);

		printf("cell %s: master %" PRIu32 ", epoch %" PRIu64
		       "; it requires a client certificate to report more\n",
		       cell_name(c, v, name, sizeof(name)), r->status.master.n, r->epoch.n);
	} else if (v->master != NULL && v->stall != NULL) {
		printf("cell %s: ", cell_name(c, v, name, sizeof(name)));
		print_stall(v->stall);
		printf("; ");
		print_counts(&v->master->reply);
	} else if (quorum_is_hidden(v)) {
		printf("cell %s: only %" PRIu32 " of %" PRIu32
		       " replicas can be reached from here, "
		       "but replica %" PRIu32 " can reach a quorum",
		       cell_name(c, v, name, sizeof(name)), v->answering, v->voting,
		       v->known->reply.status.replica.n);
	} else if (v->master != NULL && v->answering + v->shut < v->voting / 2 + 1) {
		/* This master's lease ends in a moment. */
		printf("cell %s: in danger: %" PRIu32 " of %" PRIu32 " replicas answer, %" PRIu32
		       " needed; ",
		       cell_name(c, v, name, sizeof(name)), v->answering, v->voting,
		       v->voting / 2 + 1);
		print_counts(&v->master->reply);
	} else if (v->master != NULL) {
		printf("cell %s: available, tolerates %" PRIu32 " more failure%s; ",
		       cell_name(c, v, name, sizeof(name)), v->verdict.tolerates,
		       v->verdict.tolerates == 1 ? "" : "s");
		print_counts(&v->master->reply);
	} else if (v->row_count == 0) {
		printf("cell %s: no answer from any of %" PRIu32 " servers",
		       cell_name(c, v, name, sizeof(name)), v->asked_count);
	} else {
		printf("cell %s: no master: %" PRIu32 " of %" PRIu32 " replicas answer, %" PRIu32
		       " needed",
		       cell_name(c, v, name, sizeof(name)), v->answering, v->voting,
		       v->voting / 2 + 1);
	}
	print_cause(v);
	if (!stall_is_shown(v)) {
		print_warnings(v);
	} else if (v->master == NULL) {
		printf("; ");
		print_stall(v->stall);
	}
	printf("\n");
	table_begin(&table, columns, sizeof(columns) / sizeof(columns[0]));
	for (uint32_t i = 0; i < v->row_count; i++)
		print_row(table.rows, &v->rows[i]);
	for (uint32_t i = 0; i < v->asked_count; i++) {
		if (status_tells_removed(v->asked, i))
			print_removed(table.rows, &v->asked[i]);
	}
	for (uint32_t i = 0; v->row_count == 0 && i < v->asked_count; i++) {
		fputs("?\t", table.rows);
		fprint_bytes(table.rows, bytes_of_text(v->asked[i].address));
		fputs("\tunreachable: ", table.rows);
		fprint_bytes(table.rows, bytes_of_text(v->asked[i].error.message));
		fputc('\n', table.rows);
	}
	table_end(&table);
}

static void view_release(struct view *v)
{
	status_release(v->asked, v->asked_count);
	*v = (struct view){0};
}

static int64_t server_timeout_ms(const struct cli *c)
{
	return c->settings.timeout_ms > 0 ? c->settings.timeout_ms : SERVER_TIMEOUT_MS;
}

/* Asks until the answers fit together. A majority without a master is electing one, which is worth
 * a moment's wait. So is a replica that came up and has not heard the master yet, and one that is
 * silent although the master heard it: it may have failed just now. Without a majority there is
 * nothing to wait for. The view is filled in place, since it points into itself. */
static void look(const struct cli *c, struct chubby_operator *o, struct view *v)
{
	int64_t began_ns = clock_now_ns();

	for (bool again = false;;) {
		int64_t patience_ns;

		v->asked_count = status_ask(c, o, server_timeout_ms(c) * NS_PER_MS, v->asked);
		merge(v);
		patience_ns = v->master == NULL ? ELECTION_PATIENCE_NS
			      : v->settled      ? 0
						: FOLLOW_PATIENCE_NS;
		if (v->answering < v->voting / 2 + 1)
			return;
		if (v->master != NULL && v->hidden > 0 && !again) {
			again = true;
			patience_ns = began_ns + HEARD_NS - clock_now_ns();
			poll(NULL, 0, patience_ns > 0 ? (int)(patience_ns / NS_PER_MS) + 1 : 0);
		} else if (clock_now_ns() - began_ns >= patience_ns) {
			return;
		} else {
			poll(NULL, 0, ASK_AGAIN_MS);
		}
		view_release(v);
	}
}

/* Returns the error of a server that answers as another cell's: then no replica is missing.
 * NULL: there is none. */
static const struct chubby_error *refusal_of(const struct view *v)
{
	const struct chubby_error *found = NULL;

	for (uint32_t i = 0; i < v->asked_count; i++) {
		if (v->asked[i].answered)
			return NULL;
		if (v->asked[i].error.code != CHUBBY_UNAVAILABLE)
			found = &v->asked[i].error;
	}
	return found;
}

/* Tells whether the servers belong to two cells, which make no common view. */
static bool is_mixed(const struct view *v)
{
	const struct asked *first = NULL, *other;

	for (uint32_t i = 0; i < v->asked_count; i++) {
		const struct asked *a = &v->asked[i];

		if (!a->answered)
			continue;
		if (first == NULL)
			first = a;
		if (bytes_equal(a->reply.status.cell, first->reply.status.cell))
			continue;
		say("the list has servers of two cells: %s of %.*s, %s of %.*s; name the servers "
		    "of only one cell in --servers",
		    first->address, (int)first->reply.status.cell.size,
		    (const char *)first->reply.status.cell.data, a->address,
		    (int)a->reply.status.cell.size, (const char *)a->reply.status.cell.data);
		return true;
	}
	other = first != NULL ? status_two_cells(v->asked, v->asked_count, v->known) : NULL;
	if (other == NULL)
		return false;
	say("%s and %s are servers of different cells, which are both called %.*s: %s",
	    v->known->address, other->address, (int)first->reply.status.cell.size,
	    (const char *)first->reply.status.cell.data, status_make_once);
	return true;
}

/* Says why there is no master, and what to do about it; returns the exit status. */
static int no_master(const struct cli *c, const struct view *v)
{
	const struct asked *too_far = status_too_far(v->asked, v->asked_count);
	const struct reply *heard = too_far == NULL && v->stall == NULL ? heard_of(v) : NULL;
	uint32_t needed = v->voting / 2 + 1, lost = 0, blank = 0, distrusted = 0;

	for (uint32_t i = 0; i < v->asked_count; i++) {
		if (operator_shortage(v->asked[i].o, v->asked[i].server) != SHORTAGE_NONE)
			return failure(&v->asked[i].error);
		blank += !v->asked[i].answered &&
			 strstr(v->asked[i].error.message, CELL_INIT_WAITS) != NULL;
		distrusted += operator_certificate_failed(v->asked[i].o, v->asked[i].server);
	}
	if (heard_of_shut(v) != NULL) {
		say("replica %" PRIu32
		    ", the master, requires a certificate: use --tls, or set CHUBBY_TLS",
		    heard_of_shut(v)->status.master.n);
		return error_exit_code(ERROR_UNAUTHENTICATED);
	}
	for (uint32_t i = 0; i < v->row_count; i++)
		lost += v->rows[i].answered && v->rows[i].status->state == WIRE_REPLICA_LOST;
	if (heard != NULL &&
	    status_distrust(v->asked, v->asked_count, heard->status.master_address) != NULL)
		say("replica %" PRIu32 ", the master, cannot be queried: %s",
		    heard->status.master.n,
		    status_distrust(v->asked, v->asked_count, heard->status.master_address));
	else if (heard != NULL)
		say("no master answers: replica %" PRIu32 " follows replica %" PRIu32
		    ", which did not answer within %" PRId64 " ms; can %.*s be reached from here?",
		    heard->status.replica.n, heard->status.master.n, server_timeout_ms(c),
		    (int)heard->status.master_address.size,
		    (const char *)heard->status.master_address.data);
	else if (v->row_count == 0 && blank > 0)
		say("no cell answers, and %" PRIu32 " of %" PRIu32 " servers are blank: to create "
		    "or restore a cell, see `chubby cell --help`",
		    blank, v->asked_count);
	else if (v->row_count == 0 && distrusted > 0)
		say("the certificates of %" PRIu32 " of %" PRIu32
		    " servers cannot be verified: check that --tls has this cell's ca.crt, and "
		    "that --servers is right",
		    distrusted, v->asked_count);
	else if (v->row_count == 0)
		say("none of %" PRIu32 " servers answered within %" PRId64
		    " ms: is the cell running, and is --servers right? An overloaded cell needs a "
		    "longer --timeout",
		    v->asked_count, server_timeout_ms(c));
	else if (too_far != NULL)
		say("no master: the round trips between the replicas are too long for their lease: "
		    "set lease-ms = %" PRId64 " on all replicas",
		    too_far->reply.status.lease_needed_ns / NS_PER_MS);
	else if (stall_is_shown(v))
		say("no master, and the cell is not committing: %s",
		    status_stall_advice(v->stall->cause));
	else if (v->answering >= needed)
		say("no master: %" PRIu32 " of %" PRIu32 " replicas answer, %" PRIu32
		    " needed; an election is in progress",
		    v->answering, v->voting, needed);
	else if (lost > 0)
		say("no master: %" PRIu32 " of %" PRIu32 " replicas can participate, %" PRIu32
		    " needed; %" PRIu32
		    " lost their Paxos state: start the missing replicas, or see `chubbyd restore "
		    "--help` to create a new cell from a backup or an intact replica",
		    v->answering, v->voting, needed, lost);
	else
		say("no master: %" PRIu32 " of %" PRIu32 " replicas answered within %" PRId64
		    " ms, %" PRIu32
		    " needed: start the missing replicas; if their disks are gone, see "
		    "`chubbyd restore --help`",
		    v->answering, v->voting, server_timeout_ms(c), needed);
	return error_exit_code(ERROR_UNAVAILABLE);
}

/* Without a master, bad certificates are a likelier cause than the network. */
static int report_certificates(const struct view *v)
{
	char *fault = status_peer_fault(v->asked, v->asked_count);

	if (fault == NULL)
		return 0;
	say("%s: %s",
	    v->master == NULL ? "no master, and the replicas cannot reconnect"
			      : "the replicas could not reconnect after a restart",
	    fault);
	free(fault);
	/* If a majority does not even answer, that needs to be said too. */
	return v->master == NULL && v->answering > v->voting / 2
		       ? error_exit_code(ERROR_UNAVAILABLE)
		       : 0;
}

static int status_main(const struct cli *c)
{
	const struct chubby_error *refused;
	struct chubby_operator *o;
	struct chubby_error e;
	struct view v = {0};
	int status = 0;

	if (operator_open(c->settings.servers, c->settings.cell, &o, &e) != ERROR_OK)
		return failure(&e);
	look(c, o, &v);
	refused = refusal_of(&v);
	if (refused != NULL)
		status = failure(refused);
	else if (is_mixed(&v))
		status = EXIT_USAGE;
	else if (c->json)
		status = show_json(c, &v);
	else
		show_text(c, &v);
	if (status == 0)
		status = report_certificates(&v);
	if (status == 0 && v.master == NULL)
		status = no_master(c, &v);
	if (status == 0 && v.stall != NULL) {
		say("the cell is not committing: %s", status_stall_advice(v.stall->cause));
		status = error_exit_code(ERROR_UNAVAILABLE);
	}
	view_release(&v);
	operator_close(o);
	return status;
}

const struct command command_status = {
	.name = "status",
	.group = "Cell",
	.synopsis = "",
	.summary = "show the replicas, master and fault tolerance",
	.details = "Queries each configured server, then any other replicas they report.\n"
		   "Each has 1.5 seconds to respond, unless --timeout is set. The exit\n"
		   "status is 69 if there is no master or the cell is not committing writes.\n",
	.run = status_main,
};
