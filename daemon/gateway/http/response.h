/* response: the status codes and JSON bodies of the HTTP API. */
#ifndef CHUBBY_GATEWAY_HTTP_RESPONSE_H
#define CHUBBY_GATEWAY_HTTP_RESPONSE_H

#include "wire/message.h"

#define HTTP_BODY_MAX_BYTES ((size_t)96 << 10)

/* The owner releases `body`. The functions below initialize all fields. */
struct http_response {
	unsigned status;
	struct buffer body;
};

/* The holders or the waiters of a lock. Only the first ones are kept as JSON. */
struct http_contenders {
	uint64_t count;
	struct buffer json;
};

struct http_response http_response_error(unsigned status, enum error e, const char *message);
/* Chooses the status code from the error. */
struct http_response http_response_refusal(enum error e, struct bytes message);
/* `already_held` is NULL for an extension. */
struct http_response http_response_grant(const struct reply *r, const bool *already_held);
struct http_response http_response_release(bool released);
struct http_response http_response_lock(const struct http_contenders *holders,
					const struct http_contenders *waiters);
/* The list must be zeroed at first, and its owner releases `json`. */
void http_contenders_add(struct http_contenders *list, const struct wire_lock_party *p);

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

enum http_outcome http_outcome_of(unsigned status);
const char *http_outcome_name(enum http_outcome outcome);

#endif
