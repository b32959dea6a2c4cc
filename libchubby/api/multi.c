/*
 * Carries out several operations at once (docs/design.md, 4). What can be checked without the cell
 * is checked here. The master checks the rest, and returns the number of the wrong operation.
 */
#include "api/api.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "wire/path.h"

/* Largest contents together. With paths and handles they fit into a message of
 * WIRE_MESSAGE_MAX_BYTES, and into an entry of the log. */
#define CONTENTS_SUM_MAX_BYTES (3 * WIRE_CONTENTS_MAX_BYTES)

_Static_assert(CHUBBY_MULTI_MAX_OPS == WIRE_MULTI_MAX, "the protocol's limit");
_Static_assert(CHUBBY_OP_ACQUIRE == WIRE_MULTI_ACQUIRE, "the protocol's number");

/* The members that an operation uses. */
enum takes {
	TAKES_PATH = 1,
	TAKES_HANDLE = 2,
	TAKES_NUMBER = 4,
	TAKES_DATA = 8,
	TAKES_NODE_KIND = 16,
	TAKES_MODE = 32,
	NEEDS_NUMBER = 64,
	TAKES_NEW_NODE = TAKES_PATH | TAKES_DATA | TAKES_NODE_KIND,
};

static const struct kind_row {
	const char *name;
	int takes;
} kinds[] = {
	[CHUBBY_GUARD_EXISTS] = {"GUARD_EXISTS", TAKES_PATH | TAKES_HANDLE},
	[CHUBBY_GUARD_ABSENT] = {"GUARD_ABSENT", TAKES_PATH},
	[CHUBBY_GUARD_GENERATION] = {"GUARD_GENERATION", TAKES_PATH | TAKES_HANDLE | TAKES_NUMBER},
	[CHUBBY_GUARD_HOLDER] = {"GUARD_HOLDER", TAKES_PATH | TAKES_HANDLE | TAKES_NUMBER},
	[CHUBBY_GUARD_TOKEN] = {"GUARD_TOKEN",
				TAKES_PATH | TAKES_HANDLE | TAKES_NUMBER | NEEDS_NUMBER},
	[CHUBBY_OP_CREATE] = {"OP_CREATE", TAKES_NEW_NODE},
	/* Here the number is the generation of the contents, as in chubby_set(). */
	[CHUBBY_OP_WRITE] = {"OP_WRITE", TAKES_PATH | TAKES_HANDLE | TAKES_NUMBER | TAKES_DATA},
	[CHUBBY_OP_DELETE] = {"OP_DELETE", TAKES_PATH | TAKES_HANDLE | TAKES_NUMBER},
	[CHUBBY_OP_ACQUIRE] = {"OP_ACQUIRE", TAKES_HANDLE | TAKES_MODE},
	[CHUBBY_OP_RELEASE] = {"OP_RELEASE", TAKES_HANDLE},
	[CHUBBY_OP_CREATE_NUMBERED] = {"OP_CREATE_NUMBERED", TAKES_NEW_NODE},
	[CHUBBY_OP_CREATE_EPHEMERAL] = {"OP_CREATE_EPHEMERAL", TAKES_NEW_NODE},
	[CHUBBY_OP_CREATE_EPHEMERAL_NUMBERED] = {"OP_CREATE_EPHEMERAL_NUMBERED", TAKES_NEW_NODE},
};

static bool is_guard(enum chubby_op_kind kind)
{
	return kind >= CHUBBY_GUARD_EXISTS && kind <= CHUBBY_GUARD_TOKEN;
}

/* ---- judging -------------------------------------------------------------------------------- */

/* The operation that is being checked. */
struct judging {
	struct chubby *cell;
	const struct chubby_op *op;
	size_t at;
	struct chubby_error *error; /* may be NULL */
};

static enum chubby_code refuse(const struct judging *j, enum chubby_code code, const char *why)
{
	return error_report(j->error, code, "multi: operation %zu, counted from 0: %s", j->at, why);
}

static const char *name_trouble(const struct chubby_op *op, int takes)
{
	if (op->path != NULL && op->handle != NULL)
		return "name the node by its path or by a handle, not by both";
	if (op->path == NULL && op->handle == NULL)
		return takes & TAKES_PATH ? "it names no node: give its path"
					  : "acquiring and releasing a lock needs a handle";
	if (op->path != NULL && !(takes & TAKES_PATH))
		return "acquiring and releasing a lock needs a handle, not a path";
	if (op->handle != NULL && !(takes & TAKES_HANDLE))
		return "name a node that does not exist yet by a path, not by a handle";
	return NULL;
}

/* Refuses members that are set and not used: the caller meant something by them. */
static const char *field_trouble(const struct chubby_op *op, int takes)
{
	if (op->number != 0 && !(takes & TAKES_NUMBER))
		return "this kind takes no number: leave it 0";
	if (op->number == 0 && takes & NEEDS_NUMBER)
		return "no lock has token 0: give chubby_token() of the holder";
	if (op->kind == CHUBBY_GUARD_HOLDER && op->number == 0 && op->handle == NULL)
		return "say which session holds the lock, or give a handle";
	if (op->size_bytes != 0 && !(takes & TAKES_DATA))
		return "this kind takes no data: leave size_bytes 0";
	if (op->size_bytes != 0 && op->data == NULL)
		return "data is NULL, and size_bytes is not 0";
	if (op->node_kind != 0 && !(takes & TAKES_NODE_KIND))
		return "this kind takes no node_kind: leave it 0";
	if (op->node_kind != 0 && op->node_kind != CHUBBY_FILE && op->node_kind != CHUBBY_DIR)
		return "node_kind is neither CHUBBY_FILE nor CHUBBY_DIR";
	if (op->node_kind == CHUBBY_DIR && op->size_bytes != 0)
		return "a directory has no contents: leave size_bytes 0";
	if (op->mode != CHUBBY_FREE && !(takes & TAKES_MODE))
		return "this kind takes no mode: leave it 0";
	if (op->mode != CHUBBY_FREE && op->mode != CHUBBY_SHARED &&
	    op->mode != CHUBBY_EXCLUSIVE_MODE)
		return "mode is neither CHUBBY_SHARED nor CHUBBY_EXCLUSIVE_MODE";
	return NULL;
}

static enum chubby_code node_check(const struct judging *j)
{
	struct bytes cell, inner;
	const char *why = NULL;

	if (j->op->path != NULL &&
	    path_parse(bytes_of_text(j->op->path), &cell, &inner, &why) != ERROR_OK)
		return refuse(j, CHUBBY_INVALID_PATH, why);
	if (j->op->handle == NULL)
		return CHUBBY_OK;
	if (j->op->handle->cell != j->cell)
		return refuse(j, CHUBBY_INVALID_ARGUMENT,
			      "the handle belongs to another connection");
	if (atomic_load(&j->op->handle->poisoned))
		return refuse(j, CHUBBY_CANCELLED, "the handle was poisoned");
	return CHUBBY_OK;
}

static enum chubby_code op_check(const struct judging *j, bool operations_began, size_t sum_bytes)
{
	const struct chubby_op *op = j->op;
	const char *why;

	if (op->kind < CHUBBY_GUARD_EXISTS || op->kind > CHUBBY_OP_CREATE_EPHEMERAL_NUMBERED)
		return refuse(j, CHUBBY_INVALID_ARGUMENT, "there is no such kind");
	if (is_guard(op->kind) && operations_began)
		return refuse(j, CHUBBY_INVALID_ARGUMENT,
			      "guards come before operations: move it up");
	why = name_trouble(op, kinds[op->kind].takes);
	if (why == NULL)
		why = field_trouble(op, kinds[op->kind].takes);
	if (why != NULL)
		return refuse(j, CHUBBY_INVALID_ARGUMENT, why);
	if (op->size_bytes > WIRE_CONTENTS_MAX_BYTES)
		return refuse(j, CHUBBY_TOO_LARGE, "contents are limited to 256 KiB");
	if (sum_bytes + op->size_bytes > CONTENTS_SUM_MAX_BYTES)
		return refuse(j, CHUBBY_TOO_LARGE,
			      "all contents together are limited to 768 KiB: use several calls");
	return node_check(j);
}

static enum chubby_code ops_check(struct chubby *cell, const struct chubby_op *ops, size_t count,
				  size_t *ret_failed_op, struct chubby_error *ret_error)
{
	bool operations_began = false;
	size_t sum_bytes = 0;

	*ret_failed_op = CHUBBY_MULTI_NO_OP;
	if (ops == NULL || count == 0 || count > CHUBBY_MULTI_MAX_OPS)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "multi: want 1 to %d guards and operations, not %zu",
				    CHUBBY_MULTI_MAX_OPS, ops == NULL ? 0 : count);
	for (size_t i = 0; i < count; i++) {
		struct judging j = {.cell = cell, .op = &ops[i], .at = i, .error = ret_error};
		enum chubby_code code = op_check(&j, operations_began, sum_bytes);

		if (code != CHUBBY_OK) {
			*ret_failed_op = i;
			return code;
		}
		operations_began = operations_began || !is_guard(ops[i].kind);
		sum_bytes += ops[i].size_bytes;
	}
	return CHUBBY_OK;
}

/* Finds the sequencer that the handles have set. A request can bring only one. */
static enum chubby_code guard_find(const struct chubby_op *ops, size_t count, char **ret_guard,
				   size_t *ret_failed_op, struct chubby_error *ret_error)
{
	char *guard = NULL;

	for (size_t i = 0; i < count; i++) {
		char *own = ops[i].handle != NULL ? handle_guard(ops[i].handle) : NULL;
		bool differs = own != NULL && guard != NULL && strcmp(own, guard) != 0;

		if (guard == NULL)
			guard = own;
		else
			free(own);
		if (differs) {
			free(guard);
			*ret_failed_op = i;
			return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
					    "multi: operation %zu, counted from 0: its handle has "
					    "another sequencer set than one before; use a "
					    "GUARD_TOKEN for each lock instead",
					    i);
		}
	}
	*ret_guard = guard;
	return CHUBBY_OK;
}

/* ---- asking --------------------------------------------------------------------------------- */

static struct bytes copied(struct arena *arena, const void *data, size_t size_bytes)
{
	struct bytes copy = BYTES_NONE;

	CHECK(arena_copy(arena, (struct bytes){data, size_bytes}, &copy));
	return copy;
}

static void op_copy(struct arena *arena, const struct chubby_op *op, struct wire_multi_op *ret_op)
{
	*ret_op = (struct wire_multi_op){
		.kind = (uint32_t)op->kind,
		.number = op->number,
		.node_kind = op->node_kind == CHUBBY_DIR ? WIRE_NODE_DIRECTORY
							 : WIRE_NODE_UNSPECIFIED,
		.mode = op->kind == CHUBBY_OP_ACQUIRE ? wire_mode_asked(op->mode) : WIRE_LOCK_FREE,
	};
	if (op->path != NULL)
		ret_op->path = copied(arena, op->path, strlen(op->path));
	if (op->size_bytes > 0)
		ret_op->contents = copied(arena, op->data, op->size_bytes);
	if (op->handle != NULL) {
		ret_op->handle = copied(arena, op->handle->token, op->handle->token_size);
		atomic_store(&op->handle->is_as_new, false);
	}
}

/* Checks the operations and copies them. On failure there is nothing to free. */
static enum chubby_code multi_prepare(struct chubby *cell, const struct chubby_op *ops,
				      size_t count, struct client_request *ret_request,
				      size_t *ret_failed_op, struct chubby_error *ret_error)
{
	enum chubby_code code = ops_check(cell, ops, count, ret_failed_op, ret_error);
	struct client_request ask = {.request.kind = MESSAGE_MULTI, .verb = "multi"};
	struct wire_multi_op *copies;

	if (code == CHUBBY_OK)
		code = guard_find(ops, count, &ask.guard, ret_failed_op, ret_error);
	if (code != CHUBBY_OK)
		return code;
	arena_init(&ask.arguments, CALL_ARGUMENTS_MAX_BYTES);
	copies = arena_alloc(&ask.arguments, count * sizeof(*copies));
	ask.handles = arena_alloc(&ask.arguments, count * sizeof(struct chubby_handle *));
	CHECK(copies != NULL && ask.handles != NULL);
	for (size_t i = 0; i < count; i++) {
		op_copy(&ask.arguments, &ops[i], &copies[i]);
		ask.handles[i] = ops[i].handle;
	}
	ask.request.multi.count = (uint32_t)count;
	ask.request.multi.ops = copies;
	*ret_request = ask;
	return CHUBBY_OK;
}

static enum chubby_code multi_start(struct chubby *cell, const struct chubby_op *ops, size_t count,
				    struct call_form form, size_t *ret_failed_op,
				    struct chubby_error *ret_error)
{
	enum chubby_code code = client_enter(cell, ret_error);
	size_t failed_op = CHUBBY_MULTI_NO_OP;
	struct client_request ask;

	if (code == CHUBBY_OK) {
		code = multi_prepare(cell, ops, count, &ask, &failed_op, ret_error);
		if (code == CHUBBY_OK)
			return client_call_start(cell, &ask, form, ret_error);
		client_leave(cell);
	}
	if (ret_failed_op != NULL)
		*ret_failed_op = failed_op;
	return code;
}

enum chubby_code chubby_multi_start(struct chubby *cell, const struct chubby_op *ops, size_t count,
				    chubby_done_callback *done, void *context,
				    struct chubby_call **ret_call, struct chubby_error *ret_error)
{
	return multi_start(cell, ops, count, form_callback(done, context, ret_call), NULL,
			   ret_error);
}

/* ---- the answer ----------------------------------------------------------------------------- */

static uint32_t acquires_of(const struct request *r)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < r->multi.count; i++)
		count += r->multi.ops[i].kind == CHUBBY_OP_ACQUIRE ? 1 : 0;
	return count;
}

/* Whether a later operation gave up the lock that this one took. */
static bool given_up(const struct chubby_call *call, uint32_t at)
{
	const struct request *r = &call->request;
	const struct chubby_handle *h = call->handles[at];
	bool ended = false;

	pthread_mutex_lock(&h->cell->users_mutex);
	for (uint32_t i = at + 1; i < r->multi.count && !ended; i++)
		ended = handle_hold_ends_with(h, &r->multi.ops[i]);
	pthread_mutex_unlock(&h->cell->users_mutex);
	return ended;
}

/* A handle whose lock was lost again before the answer came holds nothing. */
static void grants_take(const struct chubby_call *call)
{
	const struct wire_grant *g = call->reply.multi.grants;

	for (uint32_t i = 0; i < call->request.multi.count; i++) {
		struct chubby_handle *h = call->handles[i];

		if (call->request.multi.ops[i].kind != CHUBBY_OP_ACQUIRE)
			continue;
		if (h != NULL && !given_up(call, i))
			(void)grant_keep(h, holds_mark(call, h), g);
		g++;
	}
}

static void numbers_take(const struct chubby_call *call, uint64_t ret_numbers[])
{
	uint64_t next = call->reply.multi.first_number;

	for (uint32_t i = 0; i < call->request.multi.count; i++)
		ret_numbers[i] = wire_multi_is_numbered(call->request.multi.ops[i].kind) ? next++
											 : 0;
}

/* Returns the first operation of a kind that versions up to 0.2.1 do not know, or -1. */
static int64_t first_new_kind(const struct request *r)
{
	for (uint32_t i = 0; i < r->multi.count; i++) {
		if (r->multi.ops[i].kind > WIRE_MULTI_RELEASE)
			return i;
	}
	return -1;
}

/* As with chubby_release(), an application that believed it held the lock learns that it had lost
 * it. */
static enum chubby_code refusal(const struct chubby_call *call, size_t failed_op,
				struct chubby_error *ret_error)
{
	const struct request *r = &call->request;
	struct chubby_handle *h;

	/* An older master cannot even decode the request, so it names no operation. */
	if (call->error == ERROR_INVALID_ARGUMENT && failed_op == CHUBBY_MULTI_NO_OP &&
	    first_new_kind(r) >= 0)
		return error_report(ret_error, CHUBBY_UNIMPLEMENTED,
				    "multi: operation %lld, counted from 0: the master knows no "
				    "numbered or ephemeral nodes in a multi: upgrade all replicas, "
				    "then say `chubby upgrade finish`",
				    (long long)first_new_kind(r));
	if (call->error != ERROR_NOT_HELD || failed_op >= r->multi.count ||
	    r->multi.ops[failed_op].kind != CHUBBY_OP_RELEASE)
		return client_call_result(call, ret_error);
	h = call->handles[failed_op];
	if (h == NULL || !holds_mark(call, h).held ||
	    hold_fate(r, (struct bytes){h->token, h->token_size}, call->error, call->failed_op) !=
		    HOLD_MISSED)
		return client_call_result(call, ret_error);
	return error_report(ret_error, CHUBBY_LOCK_LOST,
			    "multi: operation %zu, counted from 0: the lock of %.100s was lost "
			    "before: an operator revoked it, or its node was deleted",
			    failed_op, h->path);
}

/* Takes the answer. Called with the calls_mutex, since handles may be closed meanwhile. */
static enum chubby_code answer_take(const struct chubby_call *call, uint64_t *ret_revision,
				    size_t *ret_failed_op, struct chubby_error *ret_error)
{
	size_t failed_op = CHUBBY_MULTI_NO_OP;

	if (call->error != ERROR_OK) {
		if (call->failed_op >= 0 && call->failed_op < (int64_t)call->request.multi.count)
			failed_op = (size_t)call->failed_op;
		if (ret_failed_op != NULL)
			*ret_failed_op = failed_op;
		return refusal(call, failed_op, ret_error);
	}
	if (call->reply.multi.grant_count != acquires_of(&call->request)) {
		if (ret_failed_op != NULL)
			*ret_failed_op = failed_op;
		return error_report(ret_error, CHUBBY_MALFORMED,
				    "multi: the answer does not have a grant for each lock");
	}
	grants_take(call);
	if (ret_revision != NULL)
		*ret_revision = call->reply.revision;
	return CHUBBY_OK;
}

enum chubby_code chubby_multi_numbered_finish(struct chubby_call *call, uint64_t ret_numbers[],
					      uint64_t *ret_revision, size_t *ret_failed_op,
					      struct chubby_error *ret_error)
{
	enum chubby_code code;

	if (!client_call_finish_begin(call, MESSAGE_MULTI, &code, ret_error))
		return code;
	pthread_mutex_lock(&call->cell->calls_mutex);
	code = answer_take(call, ret_revision, ret_failed_op, ret_error);
	pthread_mutex_unlock(&call->cell->calls_mutex);
	if (code == CHUBBY_OK && ret_numbers != NULL)
		numbers_take(call, ret_numbers);
	client_call_finish_end(call);
	return code;
}

enum chubby_code chubby_multi_finish(struct chubby_call *call, uint64_t *ret_revision,
				     size_t *ret_failed_op, struct chubby_error *ret_error)
{
	return chubby_multi_numbered_finish(call, NULL, ret_revision, ret_failed_op, ret_error);
}

enum chubby_code chubby_multi_numbered(struct chubby *cell, const struct chubby_op *ops,
				       size_t count, uint64_t ret_numbers[], uint64_t *ret_revision,
				       size_t *ret_failed_op, struct chubby_error *ret_error)
{
	struct chubby_call call;
	enum chubby_code code = multi_start(cell, ops, count, form_blocking(&call), ret_failed_op,
					    ret_error);

	if (code != CHUBBY_OK)
		return code;
	return chubby_multi_numbered_finish(&call, ret_numbers, ret_revision, ret_failed_op,
					    ret_error);
}

enum chubby_code chubby_multi(struct chubby *cell, const struct chubby_op *ops, size_t count,
			      uint64_t *ret_revision, size_t *ret_failed_op,
			      struct chubby_error *ret_error)
{
	return chubby_multi_numbered(cell, ops, count, NULL, ret_revision, ret_failed_op,
				     ret_error);
}
