/*
 * chubby backup: fetches the state of one replica, piece by piece, into a file.
 *
 * The replica that is asked must hold all that the master had applied a moment before, so that what
 * this user wrote is in the backup. Followers are asked first, since the master has enough to do.
 * If one fails in the middle, the next begins anew: the files of two replicas differ.
 * Standard output cannot be rewound, so there the command fails instead.
 */
#include "admin.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "common/atomic_file.h"

#define ASK_MS 1500
/* Longest wait for a piece: a replica copies its state before it sends the first one. */
#define SILENCE_MS 60000
/* Pause between tries when a connection is cut,
 * and time after which another replica begins anew. */
#define CUT_PAUSE_NS (200 * NS_PER_MS)
#define CUT_PATIENCE_NS (4 * NS_PER_S)
#define PIECE_ARENA_BYTES ((size_t)2 << 20)
#define SHOW_EVERY_NS (100 * NS_PER_MS)
#define BAR_COLUMNS 30
/* Digits at the end of the file, before the end of the line. */
#define DIGEST_DIGITS 16u

static struct {
	bool force;
} options;

static const struct option_row option_rows[] = {
	OPTION_FLAG(options.force, "force", "overwrite FILE if it exists"),
	{0},
};

struct backup {
	const struct cli *cli;
	struct atomic_file file;
	bool streams;    /* `file` is standard output, and can only be appended to */
	uint64_t wanted; /* the revision that the backup must hold */
	uint32_t count;
	struct asked asked[ASKED_MAX];

	/* About the replica that is asked. */
	struct asked *from;
	uint64_t id, revision, total_bytes, done_bytes;
	char digest[DIGEST_DIGITS + 1];

	int64_t began_ns, shown_ns;
	bool shows;  /* progress, on a terminal */
	bool denied; /* the other replicas would refuse too */
};

/* ---- progress ------------------------------------------------------------------------------- */

static void show_progress(struct backup *b)
{
	char bar[BAR_COLUMNS + 1], size[32];
	size_t filled = (size_t)(b->done_bytes * BAR_COLUMNS / b->total_bytes);

	if (!b->shows || (b->shown_ns != 0 && clock_now_ns() < b->shown_ns + SHOW_EVERY_NS))
		return;
	memset(bar, '-', BAR_COLUMNS);
	memset(bar, '#', filled);
	bar[BAR_COLUMNS] = '\0';
	size_format(b->total_bytes, size, sizeof(size));
	fprintf(stderr, "\r[%s] %3d%% of %s", bar, (int)(b->done_bytes * 100 / b->total_bytes),
		size);
	b->shown_ns = clock_now_ns();
}

static void show_waiting(struct backup *b)
{
	if (!b->shows)
		return;
	fprintf(stderr, "\rreplica %" PRIu32 " copies its state", b->from->reply.status.replica.n);
	b->shown_ns = 1; /* the bar may follow at once */
}

/* Removes the progress line, before anything else is printed. */
static void hide_progress(struct backup *b)
{
	if (b->shown_ns != 0)
		fputs("\r\033[K", stderr);
	b->shown_ns = 0;
}

/* ---- one replica ---------------------------------------------------------------------------- */

/* The result of asking a replica. */
enum fetched { FETCHED, FETCHED_NOTHING, FETCHED_UNWRITABLE };

static const struct wire_replica_status *own_row(const struct asked *a)
{
	const struct reply *r = &a->reply;

	for (uint32_t i = 0; a->answered && i < r->status.replica_count; i++) {
		if (replica_equal(r->status.replicas[i].id, r->status.replica))
			return &r->status.replicas[i];
	}
	return NULL;
}

static bool take(struct backup *b, const struct reply *r)
{
	bool first = b->id == 0;

	if (r->backup.data_checksum != bytes_hash(r->backup.data) || r->backup.data.size == 0 ||
	    r->backup.id == 0 || (!first && r->backup.id != b->id) ||
	    (!first && r->backup.total_bytes != b->total_bytes) ||
	    r->backup.data.size > r->backup.total_bytes - b->done_bytes)
		return false;
	b->id = r->backup.id;
	b->revision = r->revision;
	b->total_bytes = r->backup.total_bytes;
	return true;
}

/* Takes the digest from the last piece, which has all of it. */
static void take_digest(struct backup *b, struct bytes piece)
{
	if (piece.size > DIGEST_DIGITS)
		memcpy(b->digest, piece.data + piece.size - DIGEST_DIGITS - 1, DIGEST_DIGITS);
}

static int64_t silence_ns(const struct cli *c)
{
	int64_t ms = c->settings.timeout_ms;

	return (ms > 0 ? ms : SILENCE_MS) * NS_PER_MS;
}

/* Fetches the next piece. A connection that broke is made anew, after a moment if something on the
 * way is just restarting. */
static enum fetched fetch_piece(struct backup *b, struct chubby_error *ret_error)
{
	const struct timespec pause = {.tv_nsec = CUT_PAUSE_NS};
	int64_t until_ns = clock_now_ns() + time_earlier(silence_ns(b->cli), CUT_PATIENCE_NS);
	struct request r = {.kind = MESSAGE_BACKUP};
	enum fetched result = FETCHED_NOTHING;
	struct reply reply;
	struct arena arena;
	enum error e = ERROR_UNAVAILABLE;

	r.backup.id = b->id;
	r.backup.offset = b->done_bytes;
	r.backup.revision = b->wanted;
	arena_init(&arena, PIECE_ARENA_BYTES);
	for (int tries = 0; e == ERROR_UNAVAILABLE && (tries < 2 || clock_now_ns() < until_ns);
	     tries++) {
		if (tries > 1)
			nanosleep(&pause, NULL);
		e = operator_call_server(b->from->o, b->from->server, &r, silence_ns(b->cli),
					 &arena, &reply, ret_error);
	}
	if (e == ERROR_OK && !take(b, &reply)) {
		snprintf(ret_error->message, sizeof(ret_error->message), "a piece arrived damaged");
	} else if (e == ERROR_OK) {
		result = atomic_file_add(&b->file, reply.backup.data) ? FETCHED
								      : FETCHED_UNWRITABLE;
		b->done_bytes += reply.backup.data.size;
		take_digest(b, reply.backup.data);
	}
	arena_release(&arena);
	return result;
}

static enum fetched fetch_from(struct backup *b, struct asked *from)
{
	struct chubby_error error = {0};
	enum fetched result;

	b->from = from;
	b->id = b->done_bytes = b->total_bytes = 0;
	if (!b->streams && !atomic_file_empty(&b->file))
		return FETCHED_UNWRITABLE;
	show_waiting(b);
	do {
		result = fetch_piece(b, &error);
		if (result == FETCHED)
			show_progress(b);
	} while (result == FETCHED && b->done_bytes < b->total_bytes);
	hide_progress(b);
	if (result == FETCHED_NOTHING)
		say("replica %" PRIu32 " at %s: %s", from->reply.status.replica.n, from->address,
		    error.code == CHUBBY_UNIMPLEMENTED
			    ? "it runs an older version, which makes no backups"
			    : error.message);
	b->denied = error.code == CHUBBY_PERMISSION_DENIED;
	return result;
}

/* ---- which replica -------------------------------------------------------------------------- */

/* Ranks the replicas: the larger the better; 0: it has no state to give. */
static uint64_t rank(const struct asked *a)
{
	const struct wire_replica_status *own = own_row(a);

	if (own == NULL || own->revision == 0)
		return 0;
	switch (own->state) {
	case WIRE_REPLICA_FOLLOWER:
	case WIRE_REPLICA_CANDIDATE:
		return 2 + own->revision;
	case WIRE_REPLICA_MASTER:
		return 2;
	case WIRE_REPLICA_STARTING: /* it waits for others, which may never come */
		return 1;
	default:
		return 0;
	}
}

/* Returns the master's revision. It covers every answer that a client has had, since a master
 * applies before it answers. */
static uint64_t master_revision(const struct backup *b)
{
	uint64_t newest = 0;

	for (uint32_t i = 0; i < b->count; i++) {
		const struct wire_replica_status *own = own_row(&b->asked[i]);

		if (own != NULL && own->state == WIRE_REPLICA_MASTER && own->revision > newest)
			newest = own->revision;
	}
	return newest;
}

static bool has_streamed(const struct backup *b)
{
	return b->streams && b->done_bytes > 0;
}

static enum fetched fetch(struct backup *b)
{
	enum fetched result = FETCHED_NOTHING;
	bool done[ASKED_MAX] = {false};

	while (result == FETCHED_NOTHING && !b->denied && !has_streamed(b)) {
		uint32_t best = b->count;

		for (uint32_t i = 0; i < b->count; i++) {
			if (!done[i] && rank(&b->asked[i]) > 0 &&
			    (best == b->count || rank(&b->asked[i]) > rank(&b->asked[best])))
				best = i;
		}
		if (best == b->count)
			break;
		done[best] = true;
		result = fetch_from(b, &b->asked[best]);
	}
	return result;
}

/* ---- the command ---------------------------------------------------------------------------- */

static int report(const struct backup *b)
{
	const struct reply *r = &b->from->reply;
	double seconds = (double)(clock_now_ns() - b->began_ns) / NS_PER_S;
	FILE *out = b->streams ? stderr : stdout;
	char size[32];

	if (b->cli->json)
		return print_json(json_pack("{s:o, s:o, s:I, s:I, s:o, s:I, s:f}", "file",
					    json_of_bytes(bytes_of_text(b->file.path)), "cell",
					    json_of_bytes(r->status.cell), "revision",
					    (json_int_t)b->revision, "bytes",
					    (json_int_t)b->total_bytes, "digest",
					    json_of_bytes(bytes_of_text(b->digest)), "replica",
					    (json_int_t)r->status.replica.n, "seconds", seconds));
	fprint_bytes(out, bytes_of_text(b->file.path));
	fprintf(out, ": cell ");
	fprint_bytes(out, r->status.cell);
	size_format(b->total_bytes, size, sizeof(size));
	fprintf(out, " at revision %" PRIu64 ", %s from replica %" PRIu32 ", digest ", b->revision,
		size, r->status.replica.n);
	fprint_bytes(out, bytes_of_text(b->digest));
	fputc('\n', out);
	return 0;
}

static uint32_t count_answers(const struct backup *b)
{
	uint32_t answers = 0;

	for (uint32_t i = 0; i < b->count; i++)
		answers += b->asked[i].answered;
	return answers;
}

static int nothing(const struct backup *b)
{
	if (has_streamed(b)) {
		say("the output is incomplete: discard it, and run the command again");
		return error_exit_code(b->denied ? ERROR_PERMISSION_DENIED : ERROR_UNAVAILABLE);
	}
	for (uint32_t i = 0; i < b->count; i++) {
		/* The server may belong to another cell, for example. */
		if (!b->asked[i].answered && b->asked[i].error.code != CHUBBY_UNAVAILABLE)
			return failure(&b->asked[i].error);
	}
	if (b->denied)
		return error_exit_code(ERROR_PERMISSION_DENIED);
	say("no replica gave its state (`chubby status` shows which answer)");
	return error_exit_code(ERROR_UNAVAILABLE);
}

static int backup(struct backup *b, struct chubby_operator *o)
{
	int64_t ask_ms = b->cli->settings.timeout_ms > 0 ? b->cli->settings.timeout_ms : ASK_MS;
	int status = 1;

	b->count = status_ask(b->cli, o, ask_ms * NS_PER_MS, b->asked);
	b->wanted = master_revision(b);
	if (b->wanted == 0 && count_answers(b) > 0)
		say("no master answers: the backup holds what one replica knows");
	switch (fetch(b)) {
	case FETCHED:
		status = b->streams || atomic_file_finish(&b->file) ? report(b) : 1;
		break;
	case FETCHED_NOTHING:
		status = nothing(b);
		break;
	case FETCHED_UNWRITABLE:
		break;
	}
	status_release(b->asked, b->count);
	return status;
}

static int backup_main(const struct cli *c)
{
	const char *terminal = getenv("TERM");
	struct backup b = {
		.cli = c,
		.file = {.path = "standard output", .fd = STDOUT_FILENO},
		.streams = strcmp(c->arguments[0], "-") == 0,
		.began_ns = clock_now_ns(),
		.shows = !c->json && isatty(STDERR_FILENO) && terminal != NULL &&
			 strcmp(terminal, "dumb") != 0,
	};
	struct chubby_operator *o;
	int status;

	if (b.streams && c->json) {
		say("--json and the backup cannot share standard output: name a file");
		return EXIT_USAGE;
	}
	if (b.streams && isatty(STDOUT_FILENO)) {
		say("a backup is not written to a terminal: redirect standard output, and run "
		    "`kubectl exec` or `ssh` without -t");
		return EXIT_USAGE;
	}
	if (!b.streams && !atomic_file_begin(&b.file, c->arguments[0], options.force))
		return 1;
	status = operator_connect(c, &o);
	if (status == 0) {
		status = backup(&b, o);
		operator_close(o);
	}
	if (!b.streams)
		atomic_file_release(&b.file);
	return status;
}

const struct command command_backup = {
	.name = "backup",
	.group = "Cell",
	.synopsis = "FILE",
	.summary = "back up all nodes, locks and sessions to a file",
	.details = "Any replica can supply the backup, even if there is no master. FILE\n"
		   "appears only when complete. It is readable only by its owner, because it\n"
		   "contains every file regardless of ACLs. --timeout limits how long a\n"
		   "replica may be unresponsive (default: 60s).\n"
		   "\n"
		   "If FILE is -, the backup goes to standard output. Discard the output\n"
		   "unless the exit status is 0.\n"
		   "\n"
		   "Use `chubbyd verify FILE` to check the backup and print its digest, and\n"
		   "`chubby cell init --from-backup FILE` or `chubbyd restore` to create a\n"
		   "new cell from it.\n",
	.options = option_rows,
	.least = 1,
	.most = 1,
	.completes = {ARGUMENT_FILE},
	.run = backup_main,
};
