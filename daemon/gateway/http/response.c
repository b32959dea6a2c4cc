#include "gateway/http/response.h"

#include <inttypes.h>
#include <microhttpd.h>

#include "base/check.h"
#include "base/formats/json.h"
#include "base/time.h"
#include "wire/path.h"
#include "wire/sequencer.h"

#define LISTED_MAX 100
#define LIST_MAX_BYTES ((size_t)32 << 10)

static struct http_response response_new(unsigned status)
{
	struct http_response r = {.status = status};

	buffer_init(&r.body, HTTP_BODY_MAX_BYTES);
	return r;
}

/* Every text is bounded, so that a body always fits into its buffer. */
static void text_add(struct buffer *b, const char *name, struct bytes text)
{
	CHECK(json_add(b, ",\"%s\":", name) && json_text(b, text_shown(text, WIRE_PATH_MAX_BYTES)));
}

static const char *boolean(bool value)
{
	return value ? "true" : "false";
}

static const char *mode_name(enum wire_lock_mode mode)
{
	return mode == WIRE_LOCK_SHARED ? "shared" : "exclusive";
}

/* ---- errors --------------------------------------------------------------------------------- */

struct http_response http_response_error(unsigned status, enum error e, const char *message)
{
	struct http_response r = response_new(status);

	CHECK(json_add(&r.body, "{\"error\":\"%s\"", error_name(e)));
	text_add(&r.body, "message", bytes_of_text(message));
	CHECK(json_add(&r.body, "}\n"));
	return r;
}

static const struct refusal {
	enum error error;
	unsigned status;
	const char *advice;
} refusals[] = {
	{ERROR_INVALID_ARGUMENT, MHD_HTTP_BAD_REQUEST, ""},
	{ERROR_INVALID_PATH, MHD_HTTP_BAD_REQUEST,
	 "; use a URL such as /v1/claims/ls/local/deploy"},
	{ERROR_WRONG_CELL, MHD_HTTP_BAD_REQUEST, "; /ls/local names the cell of this gateway"},
	{ERROR_TOO_LARGE, MHD_HTTP_BAD_REQUEST, ""},
	{ERROR_PERMISSION_DENIED, MHD_HTTP_FORBIDDEN, ""},
	{ERROR_NOT_FOUND, MHD_HTTP_NOT_FOUND, ""},
	{ERROR_BUSY, MHD_HTTP_CONFLICT, "; retry later, or wait in the queue with wait=50s"},
	{ERROR_ALREADY_HELD, MHD_HTTP_CONFLICT, ""},
	{ERROR_CANCELLED, MHD_HTTP_CONFLICT, ""},
	{ERROR_DEADLOCK, MHD_HTTP_CONFLICT, ""},
	{ERROR_EXISTS, MHD_HTTP_CONFLICT, ""},
	{ERROR_HANDLE_STALE, MHD_HTTP_CONFLICT, ""},
	{ERROR_IS_DIRECTORY, MHD_HTTP_CONFLICT, ""},
	{ERROR_LOCK_HELD, MHD_HTTP_CONFLICT, ""},
	{ERROR_NOT_DIRECTORY, MHD_HTTP_CONFLICT,
	 "; a parent in this path is a file, such as another lock: choose a different path"},
	{ERROR_WRONG_KIND, MHD_HTTP_CONFLICT, ""},
	{ERROR_LOCK_LOST, MHD_HTTP_GONE, "; stop the work that the lock protects"},
	{ERROR_RESOURCE_EXHAUSTED, MHD_HTTP_TOO_MANY_REQUESTS, ""},
	{ERROR_STORAGE_FULL, MHD_HTTP_TOO_MANY_REQUESTS, ""},
	{ERROR_UNIMPLEMENTED, MHD_HTTP_NOT_IMPLEMENTED, ""},
	/* The last row stands for all other errors. */
	{ERROR_UNAVAILABLE, MHD_HTTP_SERVICE_UNAVAILABLE, "; send the same request again"},
};

struct http_response http_response_refusal(enum error e, struct bytes message)
{
	const struct refusal *row = refusals;
	struct http_response r;
	char *text;

	while (row->error != e && row->error != ERROR_UNAVAILABLE)
		row++;
	if (message.size == 0)
		message = bytes_of_text(error_text(e));
	text = mem_format("%.*s%s", (int)message.size, (const char *)message.data, row->advice);
	r = http_response_error(row->status, row->error, text);
	free(text);
	return r;
}

/* ---- results -------------------------------------------------------------------------------- */

struct http_response http_response_grant(const struct reply *r, const bool *already_held)
{
	const struct wire_grant *grant = &r->claim.grant;
	struct http_response out = response_new(MHD_HTTP_OK);
	struct sequencer sequencer;

	if (sequencer_parse(grant->sequencer, &sequencer) != ERROR_OK)
		return http_response_refusal(ERROR_MALFORMED, BYTES_NONE);
	CHECK(json_add(&out.body, "{\"token\":\"%" PRIu64 "\"", grant->fencing_token));
	text_add(&out.body, "sequencer", grant->sequencer);
	text_add(&out.body, "fence_name", sequencer.path);
	CHECK(json_add(&out.body, ",\"mode\":\"%s\",\"left_ms\":%" PRId64, mode_name(grant->mode),
		       time_later(r->claim.left_ns, 0) / NS_PER_MS));
	if (already_held != NULL)
		CHECK(json_add(&out.body, ",\"already_held\":%s", boolean(*already_held)));
	CHECK(json_add(&out.body, "}\n"));
	return out;
}

struct http_response http_response_release(bool released)
{
	struct http_response r = response_new(MHD_HTTP_OK);

	CHECK(json_add(&r.body, "{\"released\":%s}\n", boolean(released)));
	return r;
}

void http_contenders_add(struct http_contenders *list, const struct wire_lock_party *p)
{
	struct buffer *b = &list->json;

	if (list->count++ == 0)
		buffer_init(b, HTTP_BODY_MAX_BYTES);
	if (list->count > LISTED_MAX || b->size >= LIST_MAX_BYTES)
		return;
	CHECK(json_add(b, "%s{\"mode\":\"%s\"", b->size > 0 ? "," : "", mode_name(p->mode)));
	text_add(b, "owner", text_shown(p->owner, WIRE_OWNER_MAX_BYTES));
	text_add(b, "host", text_shown(p->host, WIRE_TEXT_MAX_BYTES));
	if (p->fencing_token != 0)
		CHECK(json_add(b, ",\"token\":\"%" PRIu64 "\"", p->fencing_token));
	if (p->claim)
		CHECK(json_add(b, ",\"left_ms\":%" PRId64, p->claim_left_ns / NS_PER_MS));
	CHECK(json_add(b, ",\"since_unix_ms\":%" PRId64 ",\"claim\":%s}", p->since_unix_ms,
		       boolean(p->claim)));
}

struct http_response http_response_lock(const struct http_contenders *holders,
					const struct http_contenders *waiters)
{
	struct http_response r = response_new(MHD_HTTP_OK);
	struct buffer *b = &r.body;

	CHECK(json_add(b, "{\"holders\":[") && buffer_append(b, buffer_view(&holders->json)));
	CHECK(json_add(b, "],\"waiters\":[") && buffer_append(b, buffer_view(&waiters->json)));
	CHECK(json_add(b, "],\"holder_count\":%" PRIu64 ",\"waiter_count\":%" PRIu64 "}\n",
		       holders->count, waiters->count));
	return r;
}

/* ---- metrics -------------------------------------------------------------------------------- */

enum http_outcome http_outcome_of(unsigned status)
{
	switch (status) {
	case MHD_HTTP_OK:
		return HTTP_OUTCOME_OK;
	case MHD_HTTP_CONFLICT:
		return HTTP_OUTCOME_BUSY;
	case MHD_HTTP_GONE:
		return HTTP_OUTCOME_LOST;
	case MHD_HTTP_UNAUTHORIZED:
	case MHD_HTTP_FORBIDDEN:
		return HTTP_OUTCOME_DENIED;
	case MHD_HTTP_TOO_MANY_REQUESTS:
		return HTTP_OUTCOME_LIMIT;
	default:
		return status < MHD_HTTP_INTERNAL_SERVER_ERROR ? HTTP_OUTCOME_INVALID
							       : HTTP_OUTCOME_UNAVAILABLE;
	}
}

const char *http_outcome_name(enum http_outcome outcome)
{
	static const char *const names[HTTP_OUTCOME_COUNT] = {
		[HTTP_OUTCOME_OK] = "ok",
		[HTTP_OUTCOME_BUSY] = "busy",
		[HTTP_OUTCOME_LOST] = "lost",
		[HTTP_OUTCOME_INVALID] = "invalid",
		[HTTP_OUTCOME_DENIED] = "denied",
		[HTTP_OUTCOME_LIMIT] = "limit",
		[HTTP_OUTCOME_UNAVAILABLE] = "unavailable",
	};

	return names[outcome];
}
