/* chubby revoke: takes a lock away from its holders. */
#include <inttypes.h>
#include <string.h>

#include "base/time.h"
#include "inspect.h"
#include "overlap.h"

#define REPLY_ARENA_BYTES ((size_t)1 << 20)

static struct {
	bool yes;
	const char *reason;
	uint64_t token; /* 0: any holder */
} options = {.reason = ""};

static const struct option_row option_rows[] = {
	OPTION_FLAG(options.yes, "yes", "do not ask for confirmation"),
	OPTION_TEXT(options.reason, "reason", "TEXT", "explanation to send to the holder"),
	OPTION_NUMBER(options.token, "token", 1, INT64_MAX,
		      "revoke only if the fencing token is N"),
	{0},
};

static void print_holder(const char *path, const struct wire_lock_party *p)
{
	char who[64] = "a client", left[32];

	age_format(p->claim_left_ns / NS_PER_MS, left, sizeof(left));
	if (p->claim)
		snprintf(who, sizeof(who), "a claim with %s left, made", left);
	else if (p->pid != 0)
		snprintf(who, sizeof(who), "pid %" PRIu32, p->pid);
	say("%s is held by %s on %.*s: %.*s (session %" PRIu64 ")", path, who, (int)p->host.size,
	    p->host.size > 0 ? (const char *)p->host.data : "", (int)p->command.size,
	    p->command.size > 0 ? (const char *)p->command.data : "", p->session.n);
}

/* One command. The lock may change hands while a person thinks, and between two attempts of a
 * request. So the tool looks at the lock first, and only the grants that it saw are revoked. */
struct revocation {
	const struct cli *cli;
	struct chubby_operator *master;
	struct whole_lock seen;
	struct overlap overlap;
	uint32_t revoked;
	bool was_repeated; /* an attempt whose answer was lost may have revoked more */
};

/* The lock of a znode only shows whose ephemeral node is the first, so it goes with that node. */
static int explain_znode(const struct revocation *v)
{
	const char *path = v->cli->arguments[0];

	say("%s: this lock belongs to ZooKeeper clients, and cannot be revoked", path);
	for (uint32_t i = 0; i < v->seen.status.holder_count; i++)
		say("`chubby session end %" PRIu64
		    "` takes it from that holder, with all its other "
		    "locks and ephemeral nodes",
		    v->seen.status.holders[i].session.n);
	return error_exit_code(ERROR_WRONG_KIND);
}

/* Revokes the grants of a session, or with 0 of all sessions. Returns 0, or an exit code. */
static int revoke_of(struct revocation *v, struct session_id session)
{
	const struct cli *c = v->cli;
	const struct request ask = {.kind = MESSAGE_REVOKE_LOCK,
				    .revoke_lock = {.path = bytes_of_text(c->arguments[0]),
						    .session = session,
						    .reason = bytes_of_text(options.reason),
						    .granted_until = v->seen.revision}};
	struct chubby_error e;
	struct arena arena;
	struct reply r;
	enum error error;

	arena_init(&arena, REPLY_ARENA_BYTES);
	error = operator_call(v->master, &ask, false, timeout_ms(c) * NS_PER_MS, &arena, &r, &e);
	arena_release(&arena);
	v->was_repeated = v->was_repeated || operator_call_was_repeated(v->master);
	if (v->was_repeated)
		overlap_answered(&v->overlap, 0);
	if (error == ERROR_OK) {
		v->revoked += r.revoke_lock.revoked;
		if (r.revoke_lock.revoked > 0)
			overlap_answered(&v->overlap, r.revoke_lock.lease_left_ns);
		return 0;
	}
	if (error == ERROR_WRONG_KIND)
		return explain_znode(v);
	if (error != ERROR_NOT_FOUND && error != ERROR_HANDLE_STALE)
		return failure(&e);
	/* The node was deleted since it was seen, and its holders are gone with it. */
	if (v->seen.status.holder_count > 0)
		return 0;
	say("%s: %s", c->arguments[0], e.message);
	return error_exit_code(ERROR_NOT_FOUND);
}

/* Revokes the grants that were seen. A master of an earlier version ignores `granted_until`, so the
 * requests also name the sessions, unless --yes would need many of them. */
static int revoke_seen(struct revocation *v)
{
	const struct wire_lock_status *lock = &v->seen.status;
	int status = 0;

	if (options.yes && lock->holder_count != 1)
		return revoke_of(v, (struct session_id){0});
	for (uint32_t i = 0; i < lock->holder_count && status == 0; i++)
		status = revoke_of(v, lock->holders[i].session);
	return status;
}

/* A claim may have been extended while the person was thinking. A master of an earlier version
 * does not report that in its reply. */
static int claims_refresh(struct revocation *v, struct arena *arena)
{
	struct whole_lock now;
	const int status = lock_fetch(v->cli, v->master, bytes_of_text(v->cli->arguments[0]), arena,
				      &now);

	for (uint32_t i = 0; status == 0 && i < now.status.holder_count; i++) {
		if (now.status.holders[i].claim)
			overlap_add_holder(&v->overlap, &now.status.holders[i]);
	}
	return status;
}

/* Warns, and asks unless --yes was given. Returns 0 to continue, or an exit code. */
static int confirm(struct revocation *v, struct arena *arena)
{
	const struct wire_lock_status *lock = &v->seen.status;

	if (lock->holder_count == 0)
		return 0;
	for (uint32_t i = 0; i < lock->holder_count; i++) {
		if (!options.yes)
			print_holder(v->cli->arguments[0], &lock->holders[i]);
		overlap_add_holder(&v->overlap, &lock->holders[i]);
	}
	if (options.yes)
		return 0;
	overlap_say_before(&v->overlap);
	if (!is_confirmed("This may interrupt the holder's work. Revoke the lock?"))
		return EXIT_NOBODY;
	return v->overlap.has_claims ? claims_refresh(v, arena) : 0;
}

static void say_revoked(const char *path, const struct whole_lock *seen)
{
	int64_t delay_ms = seen->status.lock_delay_left_ns / NS_PER_MS;

	for (uint32_t i = 0; i < seen->status.holder_count; i++)
		delay_ms = time_later(delay_ms, seen->status.holders[i].lock_delay_ns / NS_PER_MS);
	if (!seen->has_details)
		say("%s: revoked; `chubby who %s` shows when the lock is available", path, path);
	else if (delay_ms > 0)
		say("%s: revoked; the lock is available after a lock-delay of %.1f s", path,
		    (double)delay_ms / 1000);
	else
		say("%s: revoked; the lock is available immediately", path);
}

static int print_report(const struct revocation *v, uint32_t revoked)
{
	json_t *j = json_pack("{s:o, s:I}", "path",
			      json_of_bytes(bytes_of_text(v->cli->arguments[0])), "revoked",
			      (json_int_t)revoked);

	if (revoked > 0)
		overlap_describe(&v->overlap, j);
	return print_json(j);
}

static int report(const struct revocation *v)
{
	const struct cli *c = v->cli;
	const char *path = c->arguments[0];
	const uint32_t holders = v->seen.status.holder_count;
	const uint32_t revoked = v->was_repeated ? holders : v->revoked;
	char left[32];
	int status = 0;

	age_format(v->overlap.claim_left_ms, left, sizeof(left));
	if (c->json)
		status = print_report(v, revoked);
	else if (revoked == 0 && holders > 0)
		say("%s: that holder has given up the lock meanwhile; nothing was changed", path);
	else if (revoked == 0)
		say("%s: nobody holds this lock", path);
	else if (!v->overlap.has_sessions)
		say("%s: revoked a claim with %s left; its holder is not notified, and the lock is "
		    "available immediately",
		    path, left);
	else
		say_revoked(path, &v->seen);
	if (revoked > 1 && !c->json)
		say("%s: all %" PRIu32 " holders of this shared lock have lost it", path, revoked);
	if (revoked > 0 && (options.yes || !c->json))
		overlap_say_after(&v->overlap, !options.yes);
	if (holders == 0)
		hint_at_locks_below(c, false);
	return revoked == 0 ? EXIT_NOBODY : status;
}

/* All holders of a shared lock have the same token. */
static bool has_other_token(const struct revocation *v)
{
	const struct wire_lock_status *lock = &v->seen.status;

	return options.token != 0 &&
	       (lock->holder_count == 0 || lock->holders[0].fencing_token != options.token);
}

static int refuse_other_token(const struct revocation *v)
{
	const char *path = v->cli->arguments[0];

	if (v->seen.status.holder_count == 0)
		say("%s: nobody holds this lock; nothing was changed", path);
	else
		say("%s: the lock is held with token %" PRIu64 ", not %" PRIu64
		    "; nothing was changed",
		    path, v->seen.status.holders[0].fencing_token, options.token);
	if (v->cli->json)
		(void)print_report(v, 0);
	if (v->seen.status.holder_count == 0)
		hint_at_locks_below(v->cli, false);
	return EXIT_NOBODY;
}

static int revoke_main(const struct cli *c)
{
	struct revocation v = {.cli = c};
	struct arena arena;
	int status;

	if (strlen(options.reason) > WIRE_NAME_MAX_BYTES) {
		say("--reason must be at most %d bytes long", WIRE_NAME_MAX_BYTES);
		return EXIT_USAGE;
	}
	if (!options.yes && !can_ask("revoke"))
		return EXIT_USAGE;
	status = operator_connect(c, &v.master);
	if (status != 0)
		return status;
	lock_arena_init(&arena);
	status = lock_fetch(c, v.master, bytes_of_text(c->arguments[0]), &arena, &v.seen);
	if (status == 0 && has_other_token(&v))
		status = refuse_other_token(&v);
	if (status == 0)
		status = confirm(&v, &arena);
	if (status == 0)
		status = revoke_seen(&v);
	operator_close(v.master);
	if (status == 0)
		status = report(&v);
	arena_release(&arena);
	return status;
}

const struct command command_revoke = {
	.name = "revoke",
	.group = "Locks",
	.synopsis = "PATH",
	.summary = "forcibly take a lock from its holders",
	.details = "Shows the holders and asks for confirmation. Each reachable holder is\n"
		   "notified immediately, and `chubby lock` stops its command. The lock becomes\n"
		   "available after the lock-delay. A claim has no lock-delay, and its holder\n"
		   "is not notified. All holders of a shared lock have the same token, and lose\n"
		   "the lock together; `chubby session end` removes only one.\n"
		   "\n"
		   "A holder that is not notified may run beside the next one. The command\n"
		   "prints until when. After the lock-delay, only a fence protects your data.\n"
		   "\n"
		   "The exit status is 1 if the lock is not held, if its token is not the one\n"
		   "given with --token, or if you decline.\n",
	.options = option_rows,
	.least = 1,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = revoke_main,
};
