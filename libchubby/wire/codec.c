#include "wire/codec.h"

#include "base/check.h"
#include "wire/path.h"
#include "wire/tables.h"

/* Copies the input into the arena once, so that all its parts can be borrowed from there. */
static enum error decode(const struct fields *table, struct bytes b, struct arena *arena,
			 enum fields_mode mode, void *target, const char **ret_trouble)
{
	struct bytes copy;

	if (b.size > WIRE_MESSAGE_MAX_BYTES || !arena_copy(arena, b, &copy)) {
		*ret_trouble = "the message is too large";
		return ERROR_TOO_LARGE;
	}
	return fields_decode(table, copy, arena, mode, target, ret_trouble);
}

static enum error encode(const struct fields *table, const void *source, struct buffer *ret_bytes)
{
	size_t start = ret_bytes->size;
	enum error e = fields_encode(table, source, ret_bytes);

	if (e == ERROR_OK && ret_bytes->size - start > WIRE_MESSAGE_MAX_BYTES) {
		ret_bytes->size = start;
		return ERROR_TOO_LARGE;
	}
	return e;
}

static bool is_kind(enum message_kind kind)
{
	return kind > MESSAGE_NONE && kind < MESSAGE_KIND_END;
}

static bool is_push(enum message_kind kind)
{
	return kind == MESSAGE_WAIT_ENDED || kind == MESSAGE_SESSION_ENDED;
}

static bool has_envelope(enum message_kind kind)
{
	return kind >= MESSAGE_FIND_MASTER && kind <= MESSAGE_MULTI;
}

struct reply wire_error_reply(const struct reply *r)
{
	struct reply refusal = {
		.error = r->error,
		.message = r->message,
		.master_address = r->master_address,
		.epoch = r->epoch,
		.retry_after_ns = r->retry_after_ns,
		.generation = r->generation,
		.has_failed_op = r->has_failed_op,
		.failed_op = r->failed_op,
		.grpc_status = (uint32_t)error_grpc_status(r->error),
		.cell_id = r->cell_id,
		.cachable = r->cachable,
		.stamp = r->stamp,
	};

	refusal.message = text_shown(r->message, WIRE_TEXT_MAX_BYTES);
	if (refusal.message.size == 0)
		refusal.message = bytes_of_text(error_text(r->error));
	return refusal;
}

/* Replaces the code of a newer version by a known one, according to the call's gRPC status. This
 * table has only errors that mean the same for every call. */
void wire_error_settle(struct reply *r)
{
	static const enum error meant[] = {
		[3] = ERROR_INVALID_ARGUMENT,  [5] = ERROR_NOT_FOUND,
		[7] = ERROR_PERMISSION_DENIED, [8] = ERROR_RESOURCE_EXHAUSTED,
		[12] = ERROR_UNIMPLEMENTED,    [14] = ERROR_UNAVAILABLE,
		[16] = ERROR_UNAUTHENTICATED,
	};

	if (r->error == ERROR_INTERNAL && r->grpc_status < sizeof(meant) / sizeof(meant[0]) &&
	    meant[r->grpc_status] != ERROR_OK)
		r->error = meant[r->grpc_status];
}

/* ---- unary ---- */

enum error wire_encode_request(const struct request *r, struct buffer *ret_bytes)
{
	CHECK(is_kind(r->kind));
	return encode(&wire_requests[r->kind], r, ret_bytes);
}

bool wire_copy_request(struct request *r, struct arena *arena)
{
	CHECK(is_kind(r->kind));
	return fields_copy(&wire_requests[r->kind], r, arena);
}

enum error wire_decode_request(enum message_kind kind, struct bytes b, struct arena *arena,
			       struct request *ret_request, const char **ret_trouble)
{
	struct request r = {.kind = kind};
	enum error e;

	CHECK(is_kind(kind));
	e = decode(&wire_requests[kind], b, arena, FIELDS_LENIENT, &r, ret_trouble);
	if (e == ERROR_OK)
		*ret_request = r;
	return e;
}

enum error wire_encode_reply(const struct reply *r, struct buffer *ret_bytes)
{
	/* A refused call has a status, and no message. */
	CHECK(is_kind(r->kind) && (r->error == ERROR_OK || is_push(r->kind)));
	return encode(&wire_replies[r->kind], r, ret_bytes);
}

enum error wire_decode_reply(enum message_kind kind, struct bytes b, struct arena *arena,
			     struct reply *ret_reply, const char **ret_trouble)
{
	struct reply r = {.kind = kind};
	enum error e;

	CHECK(is_kind(kind));
	e = decode(&wire_replies[kind], b, arena, FIELDS_NEWER, &r, ret_trouble);
	if (e == ERROR_OK)
		*ret_reply = r;
	return e;
}

/* ---- envelopes ---- */

enum error wire_encode_client_envelope(uint64_t call_id, const struct request *r,
				       struct buffer *ret_bytes)
{
	struct client_envelope envelope = {.request = *r, .call_id = call_id};

	if (!has_envelope(r->kind))
		return ERROR_UNIMPLEMENTED;
	return encode(&wire_client_envelope, &envelope, ret_bytes);
}

enum error wire_decode_client_envelope(struct bytes b, struct arena *arena, uint64_t *ret_call_id,
				       struct request *ret_request, const char **ret_trouble)
{
	struct client_envelope envelope = {.call_id = 0};
	enum error e = decode(&wire_client_envelope, b, arena, FIELDS_LENIENT, &envelope,
			      ret_trouble);

	*ret_call_id = envelope.call_id;
	if (e == ERROR_OK)
		*ret_request = envelope.request;
	return e;
}

enum error wire_encode_server_envelope(uint64_t call_id, const struct reply *r,
				       struct buffer *ret_bytes)
{
	struct server_envelope envelope = {.call_id = call_id};
	struct reply refusal;

	if (r->error == ERROR_OK) {
		envelope.reply = *r;
	} else {
		/* A push keeps its body beside its error. */
		envelope.reply = is_push(r->kind) ? *r : (struct reply){.error = r->error};
		refusal = wire_error_reply(r);
		envelope.reply.message = refusal.message;
		envelope.reply.master_address = refusal.master_address;
		envelope.reply.epoch = refusal.epoch;
		envelope.reply.retry_after_ns = refusal.retry_after_ns;
		envelope.reply.generation = refusal.generation;
		envelope.reply.has_failed_op = refusal.has_failed_op;
		envelope.reply.failed_op = refusal.failed_op;
		envelope.reply.grpc_status = refusal.grpc_status;
		envelope.reply.cell_id = refusal.cell_id;
		envelope.reply.cachable = refusal.cachable;
		envelope.reply.stamp = refusal.stamp;
		envelope.reply.bookmark = r->bookmark;
		envelope.refusal = is_push(r->kind) ? ERROR_OK : r->error;
	}
	if (envelope.refusal == ERROR_OK && !has_envelope(r->kind) && !is_push(r->kind))
		return ERROR_UNIMPLEMENTED;
	return encode(&wire_server_envelope, &envelope, ret_bytes);
}

enum error wire_decode_server_envelope(struct bytes b, struct arena *arena, uint64_t *ret_call_id,
				       struct reply *ret_reply, const char **ret_trouble)
{
	struct server_envelope envelope = {.call_id = 0};
	struct reply *r = &envelope.reply;
	enum error e = decode(&wire_server_envelope, b, arena, FIELDS_NEWER, &envelope,
			      ret_trouble);

	*ret_call_id = envelope.call_id;
	if (e != ERROR_OK)
		return e;
	wire_error_settle(r);
	if (r->error != ERROR_OK && r->kind != MESSAGE_NONE && !is_push(r->kind)) {
		*ret_trouble = "the envelope holds both a reply and an error";
		return ERROR_MALFORMED;
	}
	*ret_reply = *r;
	return ERROR_OK;
}
