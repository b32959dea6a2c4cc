/* chubby prune: removes the empty, unused lock files below a directory, one batch at a time. */
#include <inttypes.h>

#include "base/clock.h"
#include "files.h"

#define PROGRESS_EVERY_NS NS_PER_S
#define BATCH_ARENA_BYTES ((size_t)1 << 20)

static struct {
	bool dry_run, list, ignore_older_sessions, quiet;
} options;

static const struct option_row option_rows[] = {
	OPTION_FLAG(options.dry_run, "dry-run", "only count what would be removed", .letter = 'n'),
	OPTION_FLAG(options.list, "list", "like --dry-run, but print each path"),
	OPTION_FLAG(options.ignore_older_sessions, "ignore-older-sessions",
		    "ignore handles unused since the last failover"),
	OPTION_FLAG(options.quiet, "quiet", "do not report progress", .letter = 'q'),
	{0},
};

static const struct {
	const char *key, *text;
} reasons[PRUNE_VERDICTS] = {
	[PRUNE_IN_USE] = {"in_use", "held, awaited, in lock-delay or ephemeral"},
	[PRUNE_OPEN] = {"open", "open in a client"},
	[PRUNE_MAYBE_OPEN] = {"maybe_open", "possibly open since before the last failover"},
	[PRUNE_DATA] = {"data", "files with contents, ACL files, directories or znodes"},
	[PRUNE_RECIPE] = {"recipe", "part of a recipe"},
	[PRUNE_OWN_ACL] = {"own_acl", "ACL differs from the directory's"},
};

struct tally {
	uint64_t counts[PRUNE_VERDICTS], examined;
	struct session_id older_session;
};

static const char *verb(void)
{
	return options.dry_run ? "would remove" : "removed";
}

static int batch_take(const struct cli *c, const struct reply *r, struct tally *t)
{
	for (int i = 0; i < PRUNE_VERDICTS; i++) {
		t->counts[i] += r->prune.batch.counts[i];
		t->examined += r->prune.batch.counts[i];
	}
	if (r->prune.batch.older_session.n != 0)
		t->older_session = r->prune.batch.older_session;
	for (uint32_t i = 0; options.list && i < r->prune.count; i++) {
		const struct bytes path = r->prune.nodes[i].path;

		if (!c->json) {
			print_bytes(path);
			putchar('\n');
		} else if (print_json_line(json_pack("{s:o}", "path", json_of_bytes(path))) != 0) {
			return 1;
		}
	}
	return output_status();
}

static int refused(const struct cli *c, const struct chubby_error *e, const struct tally *t)
{
	if (e->code == CHUBBY_UNIMPLEMENTED) {
		say("this cell cannot prune yet: upgrade all replicas, then run "
		    "`chubby upgrade finish`");
		return error_exit_code(ERROR_UNIMPLEMENTED);
	}
	if (!options.dry_run && t->counts[PRUNE_REMOVED] > 0)
		say("%s: removed %" PRIu64 " nodes so far; run the command again to continue",
		    c->arguments[0], t->counts[PRUNE_REMOVED]);
	if (e->code == CHUBBY_NOT_FOUND || e->code == CHUBBY_NOT_DIRECTORY) {
		say("%s: %s", c->arguments[0], e->message);
		return error_exit_code((enum error)e->code);
	}
	return failure(e);
}

static int batches_run(const struct cli *c, struct chubby_operator *o, struct tally *t)
{
	struct request r = {.kind = MESSAGE_PRUNE,
			    .prune = {.path = bytes_of_text(c->arguments[0]),
				      .dry_run = options.dry_run,
				      .ignore_older_sessions = options.ignore_older_sessions}};
	int64_t reported_ns = clock_now_ns();
	int status;

	do {
		struct chubby_error e;
		struct arena arena;
		struct reply reply;
		const int64_t began_ns = clock_now_ns();

		if (!options.quiet && clock_now_ns() - reported_ns >= PROGRESS_EVERY_NS) {
			say("%s %" PRIu64 " of %" PRIu64 " lock nodes so far", verb(),
			    t->counts[PRUNE_REMOVED], t->examined);
			reported_ns = clock_now_ns();
		}
		arena_init(&arena, BATCH_ARENA_BYTES);
		if (operator_call(o, &r, false, timeout_ms(c) * NS_PER_MS, &arena, &reply, &e) ==
		    ERROR_OK) {
			if (!options.dry_run && operator_call_was_repeated(o) &&
			    clock_now_ns() - began_ns >= NS_PER_S)
				say("a slow request was repeated, so more nodes may be gone than "
				    "the counts show: check with --dry-run");
			status = batch_take(c, &reply, t);
			r.prune.after = reply.prune.batch.next;
			r.prune.until = reply.prune.batch.until;
		} else {
			status = refused(c, &e, t);
		}
		arena_release(&arena);
	} while (status == 0 && r.prune.after != 0);
	return status;
}

static int tally_show_json(const struct tally *t)
{
	json_t *kept = json_object();

	for (int i = PRUNE_IN_USE; i < PRUNE_VERDICTS; i++)
		json_object_set_new(kept, reasons[i].key, json_integer((json_int_t)t->counts[i]));
	return print_json(json_pack("{s:b, s:I, s:I, s:o}", "dry_run", options.dry_run, "examined",
				    (json_int_t)t->examined, "removed",
				    (json_int_t)t->counts[PRUNE_REMOVED], "kept", kept));
}

static int tally_show(const struct tally *t)
{
	printf("%s %" PRIu64 " of %" PRIu64 " lock nodes\n", verb(), t->counts[PRUNE_REMOVED],
	       t->examined);
	for (int i = PRUNE_IN_USE; i < PRUNE_VERDICTS; i++) {
		if (t->counts[i] > 0)
			printf("kept %" PRIu64 ": %s\n", t->counts[i], reasons[i].text);
	}
	return 0;
}

static int prune_main(const struct cli *c)
{
	struct chubby_operator *o;
	struct tally t = {0};
	int status = operator_connect(c, &o);

	if (status != 0)
		return status;
	options.dry_run = options.dry_run || options.list;
	status = batches_run(c, o, &t);
	operator_close(o);
	if (t.older_session.n != 0)
		say("the master does not know the open handles of sessions that began before "
		    "the last failover, such as %" PRIu64
		    ": restart those clients, or use --ignore-older-sessions",
		    t.older_session.n);
	if (status != 0 || options.list)
		return status;
	return c->json ? tally_show_json(&t) : tally_show(&t);
}

const struct command command_prune = {
	.name = "prune",
	.group = "Nodes",
	.synopsis = "DIR",
	.summary = "remove empty, unused lock files below a directory",
	.details = "A file is kept if it is held, awaited, in lock-delay or open, has contents\n"
		   "or its own ACL, belongs to a recipe, or was never locked. Directories are\n"
		   "kept. The command is safe to interrupt and to repeat.\n",
	.options = option_rows,
	.least = 1,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = prune_main,
};
