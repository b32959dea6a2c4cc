/* response: the status codes, headers and JSON bodies of the HTTP API. */
#ifndef CHUBBY_GATEWAY_HTTP_RESPONSE_H
#define CHUBBY_GATEWAY_HTTP_RESPONSE_H

#include "gateway/http/head.h"
#include "wire/message.h"

#define HTTP_BODY_MAX_BYTES ((size_t)96 << 10)

enum http_status {
	HTTP_NO_STATUS = 0,
	HTTP_OK = 200,
	HTTP_BAD_REQUEST = 400,
	HTTP_UNAUTHORIZED = 401,
	HTTP_FORBIDDEN = 403,
	HTTP_NOT_FOUND = 404,
	HTTP_METHOD_NOT_ALLOWED = 405,
	HTTP_REQUEST_TIMEOUT = 408,
	HTTP_CONFLICT = 409,
	HTTP_GONE = 410,
	HTTP_CONTENT_TOO_LARGE = 413,
	HTTP_URI_TOO_LONG = 414,
	HTTP_TOO_MANY_REQUESTS = 429,
	HTTP_HEADERS_TOO_LARGE = 431,
	HTTP_NOT_IMPLEMENTED = 501,
	HTTP_SERVICE_UNAVAILABLE = 503,
};

/* The owner releases `body`. The functions below initialize all fields. */
struct http_response {
	enum http_status status;
	const char *allowed_methods; /* a constant for the Allow header, or NULL */
	struct buffer body;
};

/* The holders or the waiters of a lock. Only the first ones are kept as JSON. */
struct http_contenders {
	uint64_t count;
	struct buffer json;
};

struct http_response http_response_error(enum http_status status, enum error e,
					 const char *message);
/* Chooses the status code from the error. */
struct http_response http_response_refusal(enum error e, struct bytes message);
/* `already_held` is NULL for an extension. */
struct http_response http_response_grant(const struct reply *r, const bool *already_held);
struct http_response http_response_release(bool released);
struct http_response http_response_lock(const struct http_contenders *holders,
					const struct http_contenders *waiters);
/* The list must be zeroed at first, and its owner releases `json`. */
void http_contenders_add(struct http_contenders *list, const struct wire_lock_party *p);

/* Returns the status line and the headers, with the empty line. The caller frees the text. */
char *http_response_head(const struct http_response *r, enum http_persistence persistence,
			 int64_t now_unix_ms);

/* The groups in which the metrics count responses. */
enum http_outcome {
	HTTP_OUTCOME_OK,
	HTTP_OUTCOME_BUSY,
	HTTP_OUTCOME_LOST,
	HTTP_OUTCOME_INVALID,
	HTTP_OUTCOME_DENIED,
	HTTP_OUTCOME_LIMIT,
	HTTP_OUTCOME_UNAVAILABLE,
	HTTP_OUTCOME_COUNT,
};

enum http_outcome http_outcome_of(enum http_status status);
const char *http_outcome_name(enum http_outcome outcome);

#endif
