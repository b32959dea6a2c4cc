#include "gateway/http/response.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "base/check.h"
#include "base/formats/json.h"
#include "base/time.h"
#include "wire/path.h"
#include "wire/sequencer.h"

#define LISTED_MAX 100
#define LIST_MAX_BYTES ((size_t)32 << 10)

static struct http_response response_new(enum http_status status)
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

struct http_response http_response_error(enum http_status status, enum error e, const char *message)
{
	struct http_response r = response_new(status);

	CHECK(json_add(&r.body, "{\"error\":\"%s\"", error_name(e)));
	text_add(&r.body, "message", bytes_of_text(message));
	CHECK(json_add(&r.body, "}\n"));
	return r;
}

static const struct refusal {
	enum error error;
	enum http_status status;
	const char *advice;
} refusals[] = {
	{ERROR_INVALID_ARGUMENT, HTTP_BAD_REQUEST, ""},
	{ERROR_INVALID_PATH, HTTP_BAD_REQUEST,
	 "; use a URL such as /v1/claims/ls/local/deploy, and hash keys that are long or "
	 "contain slashes"},
	{ERROR_WRONG_CELL, HTTP_BAD_REQUEST, "; /ls/local names the cell of this gateway"},
	{ERROR_TOO_LARGE, HTTP_BAD_REQUEST, ""},
	{ERROR_PERMISSION_DENIED, HTTP_FORBIDDEN, ""},
	{ERROR_NOT_FOUND, HTTP_NOT_FOUND, ""},
	{ERROR_BUSY, HTTP_CONFLICT, "; retry later, or wait in the queue with wait=50s"},
	{ERROR_ALREADY_HELD, HTTP_CONFLICT, ""},
	{ERROR_CANCELLED, HTTP_CONFLICT, ""},
	{ERROR_DEADLOCK, HTTP_CONFLICT, ""},
	{ERROR_EXISTS, HTTP_CONFLICT, ""},
	{ERROR_HANDLE_STALE, HTTP_CONFLICT, ""},
	{ERROR_IS_DIRECTORY, HTTP_CONFLICT, ""},
	{ERROR_LOCK_HELD, HTTP_CONFLICT, ""},
	{ERROR_NOT_DIRECTORY, HTTP_CONFLICT,
	 "; a parent in this path is a file, such as another lock: choose a different path"},
	{ERROR_WRONG_KIND, HTTP_CONFLICT, ""},
	{ERROR_LOCK_LOST, HTTP_GONE, "; stop the work that the lock protects"},
	{ERROR_RESOURCE_EXHAUSTED, HTTP_TOO_MANY_REQUESTS, ""},
	{ERROR_STORAGE_FULL, HTTP_TOO_MANY_REQUESTS, ""},
	{ERROR_UNIMPLEMENTED, HTTP_NOT_IMPLEMENTED, ""},
	/* The last row stands for all other errors. */
	{ERROR_UNAVAILABLE, HTTP_SERVICE_UNAVAILABLE, "; send the same request again"},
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
	struct http_response out = response_new(HTTP_OK);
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
	struct http_response r = response_new(HTTP_OK);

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
	struct http_response r = response_new(HTTP_OK);
	struct buffer *b = &r.body;

	CHECK(json_add(b, "{\"holders\":[") && buffer_append(b, buffer_view(&holders->json)));
	CHECK(json_add(b, "],\"waiters\":[") && buffer_append(b, buffer_view(&waiters->json)));
	CHECK(json_add(b, "],\"holder_count\":%" PRIu64 ",\"waiter_count\":%" PRIu64 "}\n",
		       holders->count, waiters->count));
	return r;
}

/* ---- headers -------------------------------------------------------------------------------- */

static const char *reason_of(enum http_status status)
{
	switch (status) {
	case HTTP_OK:
		return "OK";
	case HTTP_BAD_REQUEST:
		return "Bad Request";
	case HTTP_UNAUTHORIZED:
		return "Unauthorized";
	case HTTP_FORBIDDEN:
		return "Forbidden";
	case HTTP_NOT_FOUND:
		return "Not Found";
	case HTTP_METHOD_NOT_ALLOWED:
		return "Method Not Allowed";
	case HTTP_REQUEST_TIMEOUT:
		return "Request Timeout";
	case HTTP_CONFLICT:
		return "Conflict";
	case HTTP_GONE:
		return "Gone";
	case HTTP_CONTENT_TOO_LARGE:
		return "Content Too Large";
	case HTTP_URI_TOO_LONG:
		return "URI Too Long";
	case HTTP_TOO_MANY_REQUESTS:
		return "Too Many Requests";
	case HTTP_HEADERS_TOO_LARGE:
		return "Request Header Fields Too Large";
	case HTTP_NOT_IMPLEMENTED:
		return "Not Implemented";
	case HTTP_SERVICE_UNAVAILABLE:
		return "Service Unavailable";
	case HTTP_NO_STATUS:
		break;
	}
	return "";
}

static const char *advice_header_of(enum http_status status)
{
	if (status == HTTP_UNAUTHORIZED)
		return "WWW-Authenticate: Bearer\r\n";
	if (status == HTTP_TOO_MANY_REQUESTS || status == HTTP_SERVICE_UNAVAILABLE)
		return "Retry-After: 1\r\n";
	return "";
}

char *http_response_head(const struct http_response *r, enum http_persistence persistence,
			 int64_t now_unix_ms)
{
	static const char *const connection_headers[] = {
		[HTTP_CLOSE] = "Connection: close\r\n",
		[HTTP_PERSIST] = "",
		[HTTP_KEEP_ALIVE] = "Connection: Keep-Alive\r\n",
	};
	const time_t now = (time_t)(now_unix_ms / 1000);
	char date[64] = "", allow[64] = "";
	struct tm utc;

	/* The daemon keeps the C locale, so the names of days and months are English. */
	if (gmtime_r(&now, &utc) != NULL)
		CHECK(strftime(date, sizeof(date), "Date: %a, %d %b %Y %T GMT\r\n", &utc) > 0);
	if (r->allowed_methods != NULL)
		snprintf(allow, sizeof(allow), "Allow: %s\r\n", r->allowed_methods);
	return mem_format("HTTP/1.1 %d %s\r\n%s%s"
			  "Content-Type: application/json\r\n"
			  "Cache-Control: no-store\r\n"
			  "X-Content-Type-Options: nosniff\r\n"
			  "%s%sContent-Length: %zu\r\n\r\n",
			  (int)r->status, reason_of(r->status), date,
			  connection_headers[persistence], allow, advice_header_of(r->status),
			  r->body.size);
}

/* ---- metrics -------------------------------------------------------------------------------- */

enum http_outcome http_outcome_of(enum http_status status)
{
	switch (status) {
	case HTTP_OK:
		return HTTP_OUTCOME_OK;
	case HTTP_CONFLICT:
		return HTTP_OUTCOME_BUSY;
	case HTTP_GONE:
		return HTTP_OUTCOME_LOST;
	case HTTP_UNAUTHORIZED:
	case HTTP_FORBIDDEN:
		return HTTP_OUTCOME_DENIED;
	case HTTP_TOO_MANY_REQUESTS:
		return HTTP_OUTCOME_LIMIT;
	default:
		return status < HTTP_NOT_IMPLEMENTED ? HTTP_OUTCOME_INVALID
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
