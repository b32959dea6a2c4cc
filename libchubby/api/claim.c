/*
 * Claims (docs/claims.md): locks with a time to live. session/claim.c repeats a waiting call.
 */
#include "api/claim.h"

#include <inttypes.h>
#include <stdio.h>

#include "api/api.h"
#include "api/owner.h"
#include "base/check.h"
#include "base/clock.h"
#include "wire/path.h"
#include "wire/sequencer.h"

/* The time that the master's last answer may take after the end of the wait. */
#define LAST_ANSWER_NS NS_PER_S

_Static_assert(CHUBBY_CLAIM_ID_MAX_BYTES == WIRE_CLAIM_ID_MAX_BYTES, "the protocol's limit");
_Static_assert(CHUBBY_CLAIM_LIFE_MIN_MS == WIRE_CLAIM_LIFE_MIN_NS / NS_PER_MS, "likewise");
_Static_assert(CHUBBY_CLAIM_LIFE_MAX_MS == WIRE_CLAIM_LIFE_MAX_NS / NS_PER_MS, "likewise");

/* ---- the result ----------------------------------------------------------------------------- */

struct chubby_claim {
	char *id, *sequencer, *fence_name; /* owned */
	uint64_t token;
	int64_t until_ns;
	bool was_held;
};

enum chubby_code claim_of_reply(const struct wire_claim *asked, const struct reply *r,
				int64_t until_ns, struct chubby_claim **ret_claim,
				struct chubby_error *ret_error)
{
	const struct wire_grant *grant = &r->claim.grant;
	struct bytes cell, inner, unused;
	struct sequencer parsed;
	const char *why;

	/* The sequencer has the cell's real name, but it lacks the path of a deleted node. */
	if (sequencer_parse(grant->sequencer, &parsed) != ERROR_OK ||
	    path_parse(parsed.path, &cell, &unused, &why) != ERROR_OK ||
	    path_parse(asked->path, &unused, &inner, &why) != ERROR_OK)
		return error_report(ret_error, CHUBBY_MALFORMED,
				    "the master's reply contains no valid grant");
	*ret_claim = mem_alloc(sizeof(**ret_claim));
	**ret_claim = (struct chubby_claim){
		.id = bytes_to_text(asked->id),
		.sequencer = bytes_to_text(grant->sequencer),
		.fence_name = mem_format("/ls/%.*s%.*s", (int)cell.size, (const char *)cell.data,
					 inner.size > 1 ? (int)inner.size : 0,
					 (const char *)inner.data),
		.token = grant->fencing_token,
		.until_ns = until_ns,
		.was_held = r->kind == MESSAGE_CLAIM && r->claim.already_held,
	};
	return CHUBBY_OK;
}

const char *chubby_claim_id(const struct chubby_claim *claim)
{
	return claim->id;
}

uint64_t chubby_claim_token(const struct chubby_claim *claim)
{
	return claim->token;
}

const char *chubby_claim_sequencer(const struct chubby_claim *claim)
{
	return claim->sequencer;
}

const char *chubby_claim_fence_name(const struct chubby_claim *claim)
{
	return claim->fence_name;
}

int64_t chubby_claim_left_ms(const struct chubby_claim *claim)
{
	return time_later(claim->until_ns - clock_now_ns(), 0) / NS_PER_MS;
}

bool chubby_claim_was_held(const struct chubby_claim *claim)
{
	return claim->was_held;
}

void chubby_claim_free(struct chubby_claim *claim)
{
	if (claim == NULL)
		return;
	free(claim->id);
	free(claim->sequencer);
	free(claim->fence_name);
	free(claim);
}

/* ---- the steps of all three calls ----------------------------------------------------------- */

enum chubby_code claim_name_check(const char *verb, const char *path, const char *id,
				  struct chubby_error *ret_error)
{
	const struct bytes text = bytes_of_text(id != NULL ? id : "");
	const enum chubby_code code = path_argument_check(verb, path, ret_error);

	if (code != CHUBBY_OK)
		return code;
	if (text.size == 0)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "%s %.100s: the id is empty: give each claim a unique id, such "
				    "as a UUID",
				    verb, path);
	if (text.size > CHUBBY_CLAIM_ID_MAX_BYTES || !text_valid(text))
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "%s %.100s: the id must be UTF-8 text of at most %d bytes",
				    verb, path, CHUBBY_CLAIM_ID_MAX_BYTES);
	return CHUBBY_OK;
}

/* Completes the request, and enters the library if it is valid. */
static enum chubby_code request_enter(struct chubby *cell, struct client_request *ask,
				      const char *id, int64_t life_ms,
				      struct chubby_error *ret_error)
{
	const enum chubby_code code = claim_name_check(ask->verb, ask->path, id, ret_error);

	if (code != CHUBBY_OK)
		return code;
	if (ask->request.kind != MESSAGE_UNCLAIM &&
	    (life_ms < CHUBBY_CLAIM_LIFE_MIN_MS || life_ms > CHUBBY_CLAIM_LIFE_MAX_MS))
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "%s %.100s: the time to live must be 1 second to 7 days, not "
				    "%" PRId64 " ms",
				    ask->verb, ask->path, life_ms);
	ask->request.claim.path = bytes_of_text(ask->path);
	ask->request.claim.id = bytes_of_text(id);
	ask->request.claim.life_ns = life_ms * NS_PER_MS;
	return client_enter(cell, ret_error);
}

static enum chubby_code grant_finish(struct chubby_call *call, enum message_kind kind,
				     struct chubby_claim **ret_claim,
				     struct chubby_error *ret_error)
{
	enum chubby_code code;

	if (!client_call_finish_begin(call, kind, &code, ret_error))
		return code;
	if (code == CHUBBY_OK && !call->reply.claim.grant.present)
		code = error_report_refusal(ret_error, call->what, ERROR_DEADLINE_EXCEEDED,
					    bytes_of_text("the lock was not granted in time"),
					    false);
	else if (code == CHUBBY_OK && ret_claim != NULL)
		code = claim_of_reply(&call->request.claim, &call->reply,
				      call->answered_ns + call->reply.claim.left_ns, ret_claim,
				      ret_error);
	client_call_finish_end(call);
	return code;
}

/* ---- claim ---------------------------------------------------------------------------------- */

struct wanted_claim {
	const char *path, *id, *owner;
	int64_t life_ms;
	int flags;
	const struct chubby_acquire_options *options;
	char random_id[33]; /* a blocking call borrows it */
};

static void id_generate(struct wanted_claim *w)
{
	uint64_t bits[2];

	clock_random_bytes(bits, sizeof(bits));
	snprintf(w->random_id, sizeof(w->random_id), "%016" PRIx64 "%016" PRIx64, bits[0], bits[1]);
	w->id = w->random_id;
}

static enum chubby_code claim_start(struct chubby *cell, struct wanted_claim *w,
				    struct call_form form, struct chubby_error *ret_error)
{
	const struct chubby_acquire_options o = w->options != NULL
							? *w->options
							: chubby_acquire_options_default();
	struct client_request ask = {
		.request = {.kind = MESSAGE_CLAIM,
			    .claim = {.mode = wire_mode_asked(o.mode),
				      .try_only = o.wait_ms < 0,
				      .ephemeral = w->flags == CHUBBY_EPHEMERAL,
				      .owner = bytes_of_text(w->owner != NULL ? w->owner : "")}},
		.verb = "claim",
		.path = w->path,
		.lock.claim_id_is_private = w->id == NULL,
	};
	enum chubby_code code = acquire_options_check(&o, ret_error);

	if (w->flags != 0 && w->flags != CHUBBY_EPHEMERAL)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "flags is %d: want CHUBBY_EPHEMERAL, or 0", w->flags);
	if (w->id == NULL)
		id_generate(w);
	if (code == CHUBBY_OK)
		code = owner_check(w->owner, ret_error);
	if (code == CHUBBY_OK)
		code = request_enter(cell, &ask, w->id, w->life_ms, ret_error);
	if (code != CHUBBY_OK)
		return code;
	ask.deadline_ns = client_try_deadline(cell);
	if (o.wait_ms == 0) {
		ask.request.claim.wait_ns = ask.deadline_ns = TIME_NEVER;
	} else if (o.wait_ms > 0) {
		const int64_t wait_ns = o.wait_ms * NS_PER_MS;

		ask.request.claim.wait_ns = wait_ns;
		ask.deadline_ns = time_later(ask.deadline_ns,
					     clock_now_ns() + wait_ns + LAST_ANSWER_NS);
	}
	return client_call_start(cell, &ask, form, ret_error);
}

enum chubby_code chubby_claim_start(struct chubby *cell, const char *path, const char *id,
				    int64_t life_ms, const char *owner, int flags,
				    const struct chubby_acquire_options *options,
				    chubby_done_callback *done, void *context,
				    struct chubby_call **ret_call, struct chubby_error *ret_error)
{
	struct wanted_claim w = {path, id, owner, life_ms, flags, options, ""};

	return claim_start(cell, &w, form_callback(done, context, ret_call), ret_error);
}

bool claim_was_answered(const struct chubby_call *call)
{
	return call->error == ERROR_OK;
}

enum chubby_code chubby_claim_finish(struct chubby_call *call, struct chubby_claim **ret_claim,
				     struct chubby_error *ret_error)
{
	return grant_finish(call, MESSAGE_CLAIM, ret_claim, ret_error);
}

enum chubby_code chubby_claim(struct chubby *cell, const char *path, const char *id,
			      int64_t life_ms, const char *owner, int flags,
			      const struct chubby_acquire_options *options,
			      struct chubby_claim **ret_claim, struct chubby_error *ret_error)
{
	struct wanted_claim w = {path, id, owner, life_ms, flags, options, ""};
	struct chubby_call call;
	const enum chubby_code code = claim_start(cell, &w, form_blocking(&call), ret_error);

	return code == CHUBBY_OK ? chubby_claim_finish(&call, ret_claim, ret_error) : code;
}

/* ---- extend --------------------------------------------------------------------------------- */

static enum chubby_code extend_start(struct chubby *cell, const char *path, const char *id,
				     int64_t life_ms, uint64_t token, struct call_form form,
				     struct chubby_error *ret_error)
{
	struct client_request ask = {
		.request = {.kind = MESSAGE_EXTEND, .claim.fencing_token = token},
		.verb = "extend",
		.path = path,
	};
	const enum chubby_code code = request_enter(cell, &ask, id, life_ms, ret_error);

	return code == CHUBBY_OK ? client_call_start(cell, &ask, form, ret_error) : code;
}

enum chubby_code chubby_claim_extend_start(struct chubby *cell, const char *path, const char *id,
					   int64_t life_ms, uint64_t token,
					   chubby_done_callback *done, void *context,
					   struct chubby_call **ret_call,
					   struct chubby_error *ret_error)
{
	return extend_start(cell, path, id, life_ms, token, form_callback(done, context, ret_call),
			    ret_error);
}

enum chubby_code chubby_claim_extend_finish(struct chubby_call *call,
					    struct chubby_claim **ret_claim,
					    struct chubby_error *ret_error)
{
	return grant_finish(call, MESSAGE_EXTEND, ret_claim, ret_error);
}

enum chubby_code chubby_claim_extend(struct chubby *cell, const char *path, const char *id,
				     int64_t life_ms, uint64_t token,
				     struct chubby_claim **ret_claim,
				     struct chubby_error *ret_error)
{
	struct chubby_call call;
	const enum chubby_code code = extend_start(cell, path, id, life_ms, token,
						   form_blocking(&call), ret_error);

	return code == CHUBBY_OK ? chubby_claim_extend_finish(&call, ret_claim, ret_error) : code;
}

/* ---- release -------------------------------------------------------------------------------- */

static enum chubby_code release_start(struct chubby *cell, const char *path, const char *id,
				      struct call_form form, struct chubby_error *ret_error)
{
	struct client_request ask = {
		.request.kind = MESSAGE_UNCLAIM,
		.verb = "release",
		.path = path,
	};
	const enum chubby_code code = request_enter(cell, &ask, id, 0, ret_error);

	if (code != CHUBBY_OK)
		return code;
	if (form.here != NULL || form.ret_call != NULL)
		return client_call_start(cell, &ask, form, ret_error);
	client_claim_give_back(cell, &ask.request.claim);
	client_leave(cell);
	return CHUBBY_OK;
}

enum chubby_code chubby_claim_release_start(struct chubby *cell, const char *path, const char *id,
					    chubby_done_callback *done, void *context,
					    struct chubby_call **ret_call,
					    struct chubby_error *ret_error)
{
	return release_start(cell, path, id, form_callback(done, context, ret_call), ret_error);
}

enum chubby_code chubby_claim_release_finish(struct chubby_call *call, bool *ret_released,
					     struct chubby_error *ret_error)
{
	enum chubby_code code;

	if (!client_call_finish_begin(call, MESSAGE_UNCLAIM, &code, ret_error))
		return code;
	if (code == CHUBBY_OK && ret_released != NULL)
		*ret_released = call->reply.unclaim.released;
	client_call_finish_end(call);
	return code;
}

enum chubby_code chubby_claim_release(struct chubby *cell, const char *path, const char *id,
				      bool *ret_released, struct chubby_error *ret_error)
{
	struct chubby_call call;
	const enum chubby_code code = release_start(cell, path, id, form_blocking(&call),
						    ret_error);

	return code == CHUBBY_OK ? chubby_claim_release_finish(&call, ret_released, ret_error)
				 : code;
}
