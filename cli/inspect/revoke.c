/* chubby revoke: takes a lock away from its holders. */
#include <inttypes.h>
#include <string.h>

#include "base/time.h"
#include "inspect.h"

#define REPLY_ARENA_BYTES ((size_t)1 << 20)

static struct {
	bool yes;
	const char *reason;
} options = {.reason = ""};

static const struct option_row option_rows[] = {
	OPTION_FLAG(options.yes, "yes", "do not ask for confirmation"),
	OPTION_TEXT(options.reason, "reason", "TEXT", "explanation to send to the holder"),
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
	if (error == ERROR_OK) {
		v->revoked += r.revoke_lock.revoked;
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

static bool is_agreed(const struct cli *c, const struct wire_lock_status *lock)
{
	if (options.yes || lock->holder_count == 0)
		return true;
	for (uint32_t i = 0; i < lock->holder_count; i++)
		print_holder(c->arguments[0], &lock->holders[i]);
	return is_confirmed("This may interrupt the holder's work. Revoke the lock?");
}

/* Returns the time until the last holder would have expired, or -1 unless all are claims. */
static int64_t claims_left_ms(const struct wire_lock_status *lock)
{
	int64_t left_ms = -1;

	for (uint32_t i = 0; i < lock->holder_count; i++) {
		if (!lock->holders[i].claim)
			return -1;
		left_ms = time_later(left_ms, lock->holders[i].claim_left_ns / NS_PER_MS);
	}
	return left_ms;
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

static int report(const struct revocation *v)
{
	const struct cli *c = v->cli;
	const char *path = c->arguments[0];
	const uint32_t holders = v->seen.status.holder_count;
	const uint32_t revoked = v->was_repeated ? holders : v->revoked;
	const int64_t left_ms = claims_left_ms(&v->seen.status);
	char left[32];
	int status = 0;

	age_format(left_ms, left, sizeof(left));
	if (c->json)
		status = print_json(json_pack("{s:o, s:I}", "path",
					      json_of_bytes(bytes_of_text(path)), "revoked",
					      (json_int_t)revoked));
	else if (revoked == 0 && holders > 0)
		say("%s: that holder has released the lock meanwhile; nothing was changed", path);
	else if (revoked == 0)
		say("%s: nobody holds this lock", path);
	else if (left_ms >= 0)
		say("%s: revoked a claim with %s left; its holder is not notified, and the lock is "
		    "available immediately",
		    path, left);
	else
		say_revoked(path, &v->seen);
	if (holders == 0)
		hint_at_locks_below(c, false);
	return revoked == 0 ? EXIT_NOBODY : status;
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
	if (status == 0)
		status = is_agreed(c, &v.seen.status) ? revoke_seen(&v) : EXIT_NOBODY;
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
	.details = "Shows the holders and asks for confirmation. Each holder is notified\n"
		   "immediately, and `chubby lock` stops its command. The lock becomes\n"
		   "available after the lock-delay, which lets the holder's in-flight\n"
		   "requests finish. The exit status is 1 if the lock is not held or you\n"
		   "decline. A claim has no lock-delay, and its holder is not notified.\n",
	.options = option_rows,
	.least = 1,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = revoke_main,
};
