/* request: parses and validates the requests of the HTTP API. */
#ifndef CHUBBY_GATEWAY_HTTP_REQUEST_H
#define CHUBBY_GATEWAY_HTTP_REQUEST_H

#include "base/time.h"
#include "wire/message.h"

#define HTTP_WAIT_MAX_NS (60 * NS_PER_S)
/* Limits of a request's head, that is its request line and headers. Fields are headers, cookies and
 * parameters. */
#define HTTP_HEAD_MAX_BYTES 8000
#define HTTP_FIELDS_MAX 100

enum http_method { HTTP_GET, HTTP_PUT, HTTP_PATCH, HTTP_DELETE, HTTP_METHOD_COUNT };

struct http_request {
	enum http_method method;
	struct wire_claim claim;
};

/* Parses the part of a URL that follows /v1/claims. It decodes `url` in place, exactly once, and
 * the request points into it. The caller frees *ret_trouble. */
MUST_USE enum error http_request_parse(enum http_method method, char *url,
				       struct http_request *ret_request, char **ret_trouble);

enum http_head {
	HTTP_HEAD_PARTIAL,
	HTTP_HEAD_COMPLETE,
	HTTP_HEAD_MALFORMED,
	HTTP_HEAD_LONG_URL,
	HTTP_HEAD_TOO_LARGE,
};

/* The progress of http_head_scan(). Zero it for each request. */
struct http_head_scan {
	size_t size_bytes, line_bytes;
	uint32_t lines, fields;
};

/* Looks for the empty line that ends a head, and checks the limits. `input` may grow between calls.
 * A complete head has `scan->size_bytes`. */
enum http_head http_head_scan(struct http_head_scan *scan, struct bytes input);

#endif
