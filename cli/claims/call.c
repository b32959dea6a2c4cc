/* Sends the requests of claim, extend and release, and reports their results. */
#include "claims.h"

#include <string.h>
#include <time.h>

#include "api/claim.h"
#include "base/clock.h"
#include "support/error_report.h"

#define REPLY_ARENA_BYTES ((size_t)1 << 20)
#define RETRY_PAUSE_NS (100 * NS_PER_MS)

/* Detects `--id $UNSET --try`, but accepts a random base64url id that begins with two dashes. */
static bool looks_like_option(const char *id)
{
	return strncmp(id, "--", 2) == 0 &&
	       strspn(id, "-abcdefghijklmnopqrstuvwxyz") == strcspn(id, "=");
}

int claim_call_run(struct claim_call *call, const char *id, int64_t life_ms,
		   int (*run)(struct claim_call *call))
{
	const char *name = call->cli->command->name, *path = call->cli->arguments[0];
	int status;

	if (id == NULL || id[0] == '\0') {
		say("--id is %s: give the claim's unique id, such as a UUID or a pipeline's run "
		    "and attempt",
		    id == NULL ? "required" : "empty (is a variable unset?)");
		return EXIT_USAGE;
	}
	if (looks_like_option(id)) {
		say("--id is followed by an option (is a variable unset?): give the claim's id");
		return EXIT_USAGE;
	}
	if (life_ms == 0 && call->request.kind != MESSAGE_UNCLAIM) {
		say("--for is required: give the time to live, such as --for 30m");
		return EXIT_USAGE;
	}
	if (claim_name_check(name, path, id, &call->error) != CHUBBY_OK)
		return failure(&call->error);
	call->request.claim.path = bytes_of_text(path);
	call->request.claim.id = bytes_of_text(id);
	call->request.claim.life_ns = life_ms * NS_PER_MS;
	call->request.claim.stamp.present = true;
	status = operator_connect(call->cli, &call->master);
	if (status != 0)
		return status;
	arena_init(&call->arena, REPLY_ARENA_BYTES);
	status = run(call);
	arena_release(&call->arena);
	operator_close(call->master);
	return status;
}

int64_t claim_call_deadline(const struct claim_call *call)
{
	return clock_now_ns() + cell_options(call->cli).connect_ms * NS_PER_MS;
}

static bool is_temporary(const struct claim_call *call, enum error e)
{
	/* A limit may refuse a new claim, but it must not hide an earlier attempt or fail a
	 * release. */
	if (e == ERROR_RESOURCE_EXHAUSTED)
		return call->was_repeated || call->request.kind != MESSAGE_CLAIM;
	return e == ERROR_UNAVAILABLE || e == ERROR_EPOCH_CHANGED;
}

enum error claim_call_send(struct claim_call *call, int64_t deadline_ns)
{
	for (;;) {
		enum error e;

		arena_release(&call->arena);
		arena_init(&call->arena, REPLY_ARENA_BYTES);
		call->reply = (struct reply){0};
		/* Even a process that was suspended beyond its deadline makes one attempt. */
		e = operator_call(call->master, &call->request, false,
				  time_later(deadline_ns - clock_now_ns(), RETRY_PAUSE_NS),
				  &call->arena, &call->reply, &call->error);
		call->was_repeated = call->was_sent || operator_call_was_repeated(call->master);
		if (e != ERROR_OK && call->reply.stamp.present) {
			const bool is_first = call->request.claim.stamp.epoch.n == 0;

			/* The master wants proof that the request is not late, so it had no
			 * effect. */
			call->request.claim.stamp = call->reply.stamp;
			call->was_sent = call->was_repeated;
			if (is_first || clock_now_ns() < deadline_ns)
				continue;
		}
		call->was_sent = true;
		if (!is_temporary(call, e) || clock_now_ns() >= deadline_ns)
			return e;
		nanosleep(&(struct timespec){.tv_nsec = RETRY_PAUSE_NS}, NULL);
	}
}

enum error claim_call_send_first(struct claim_call *call, int64_t deadline_ns)
{
	const enum error e = operator_find_master(call->master, deadline_ns - clock_now_ns(),
						  &call->error);

	if (e != ERROR_OK && (e != ERROR_UNAVAILABLE || clock_now_ns() >= deadline_ns))
		return e;
	return claim_call_send(call, deadline_ns);
}

int claim_call_failure(const struct claim_call *call)
{
	const char *path = call->cli->arguments[0];
	const char *why = call->error.message;
	struct chubby_error e;

	if (call->error.code == CHUBBY_UNIMPLEMENTED)
		why = CLAIMS_UNSUPPORTED;
	else if (call->error.code == CHUBBY_NOT_FOUND) /* More exact advice is added below. */
		why = "the lock's directory does not exist";
	error_report(&e, call->error.code, "%s %.100s: %s", call->cli->command->name, path, why);
	return call->request.kind == MESSAGE_CLAIM ? failure_without_parents(&e, path)
						   : failure_at(&e, path, CHUBBY_CREATE);
}

enum chubby_code claim_call_grant(struct claim_call *call, struct chubby_claim **ret_claim)
{
	struct reply *r = &call->reply;
	const int64_t until_ns = lease_end(operator_call_sent_ns(call->master),
					   r->claim.held_ns + r->claim.left_ns, DRIFT_PPM_DEFAULT);

	r->claim.already_held = r->claim.already_held && !call->was_repeated;
	return claim_of_reply(&call->request.claim, r, until_ns, ret_claim, &call->error);
}

int claim_call_print(const struct claim_call *call, const struct chubby_claim *claim)
{
	json_t *j = json_pack("{s:o, s:I, s:o, s:o, s:I}", "path",
			      json_of_bytes(call->request.claim.path), "token",
			      (json_int_t)chubby_claim_token(claim), "sequencer",
			      json_of_bytes(bytes_of_text(chubby_claim_sequencer(claim))),
			      "fence_name",
			      json_of_bytes(bytes_of_text(chubby_claim_fence_name(claim))),
			      "left_ms", (json_int_t)chubby_claim_left_ms(claim));

	if (call->request.kind == MESSAGE_CLAIM)
		json_object_set_new(j, "already_held", json_boolean(chubby_claim_was_held(claim)));
	return print_json(j);
}
