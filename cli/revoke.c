/* chubby revoke: takes a lock away from its holders. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/time.h"
#include "lock_list.h"

#define REPLY_ARENA_BYTES ((size_t)1 << 20)

static void print_holder(const char *path, const struct wire_lock_party *p)
{
	say("%s is held by pid %" PRIu32 " on %.*s: %.*s (session %" PRIu64 ")", path, p->pid,
	    (int)p->host.size, p->host.size > 0 ? (const char *)p->host.data : "",
	    (int)p->command.size, p->command.size > 0 ? (const char *)p->command.data : "",
	    p->session.n);
}

/* Revokes the grants of a session, or with 0 all of them, and adds their number to `*revoked`.
 * Returns 0, or an exit code. */
static int revoke_of(const struct cli *c, struct chubby_operator *o, struct session_id session,
		     uint32_t *revoked)
{
	const struct request ask = {.kind = MESSAGE_REVOKE_LOCK,
				    .revoke_lock = {.path = bytes_of_text(c->arguments[0]),
						    .session = session,
						    .reason = bytes_of_text(
							    c->reason != NULL ? c->reason : "")}};
	struct chubby_error e;
	struct arena arena;
	struct reply r;
	int status = 0;

	arena_init(&arena, REPLY_ARENA_BYTES);
	if (operator_call(o, &ask, false, timeout_ms(c) * NS_PER_MS, &arena, &r, &e) == ERROR_OK) {
		*revoked += r.revoke_lock.revoked;
	} else if (e.code == CHUBBY_NOT_FOUND) {
		say("%s: %s", c->arguments[0], e.message);
		status = error_exit_code(ERROR_NOT_FOUND);
	} else {
		status = failure(&e);
	}
	arena_release(&arena);
	return status;
}

/* Shows the holders, and asks. The lock may change hands while the person thinks, so only those
 * that were shown lose it. */
static int revoke_shown(const struct cli *c, struct chubby_operator *o,
			const struct wire_lock_status *lock, uint32_t *revoked)
{
	int status = 0;

	for (uint32_t i = 0; i < lock->holder_count; i++)
		print_holder(c->arguments[0], &lock->holders[i]);
	if (!is_confirmed("Its work may be stopped in the middle. Revoke the lock?"))
		return EXIT_NOBODY;
	for (uint32_t i = 0; i < lock->holder_count && status == 0; i++)
		status = revoke_of(c, o, lock->holders[i].session, revoked);
	if (status == 0 && *revoked == 0) {
		say("%s: that holder has given the lock back meanwhile; nothing was changed",
		    c->arguments[0]);
		return EXIT_NOBODY;
	}
	return status;
}

static int revoke_asking(const struct cli *c, struct chubby_operator *o, uint32_t *revoked)
{
	struct whole_lock lock;
	struct arena arena;
	int status;

	lock_arena_init(&arena);
	status = lock_fetch(c, o, bytes_of_text(c->arguments[0]), &arena, &lock);
	if (status == 0 && lock.status.holder_count > 0)
		status = revoke_shown(c, o, &lock.status, revoked);
	arena_release(&arena);
	return status;
}

static int report(const struct cli *c, uint32_t revoked)
{
	const char *path = c->arguments[0];
	int status = 0;

	if (c->json)
		status = print_json(json_pack("{s:o, s:I}", "path",
					      json_of_bytes(bytes_of_text(path)), "revoked",
					      (json_int_t)revoked));
	else if (revoked == 0)
		say("%s: nobody holds this lock", path);
	else
		say("%s: revoked; the next one gets it after the lock-delay (`chubby who %s`)",
		    path, path);
	if (revoked == 0)
		hint_at_locks_below(c, false);
	return revoked == 0 ? EXIT_NOBODY : status;
}

int command_revoke(const struct cli *c)
{
	struct chubby_operator *o;
	uint32_t revoked = 0;
	int status;

	if (c->reason != NULL && strlen(c->reason) > WIRE_NAME_MAX_BYTES) {
		say("--reason: want at most %d bytes", WIRE_NAME_MAX_BYTES);
		return EXIT_USAGE;
	}
	if (!c->yes && !can_ask("revoke"))
		return EXIT_USAGE;
	status = operator_connect(c, &o);
	if (status != 0)
		return status;
	status = c->yes ? revoke_of(c, o, (struct session_id){0}, &revoked)
			: revoke_asking(c, o, &revoked);
	operator_close(o);
	return status != 0 ? status : report(c, revoked);
}
