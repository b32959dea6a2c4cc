/*
 * head: finds and parses the head of an HTTP/1 request, that is, its request line and headers
 * (RFC 9112). The API has no request bodies, so the only other input is the last chunk with which
 * some clients and proxies encode an empty body.
 */
#ifndef CHUBBY_GATEWAY_HTTP_HEAD_H
#define CHUBBY_GATEWAY_HTTP_HEAD_H

#include "base/bytes.h"

/* The limits of a head. Fields are headers, cookies and parameters. */
#define HTTP_HEAD_MAX_BYTES 8000
#define HTTP_FIELDS_MAX 100

enum http_head_result {
	HTTP_HEAD_PARTIAL,
	HTTP_HEAD_COMPLETE,
	HTTP_HEAD_MALFORMED,
	HTTP_HEAD_LONG_URL,
	HTTP_HEAD_TOO_LARGE,
	HTTP_HEAD_HAS_BODY,
};

/* The progress of http_head_scan(). Zero it for each request. */
struct http_head_scan {
	size_t size_bytes, line_bytes;
	uint32_t lines, fields;
};

/* Looks for the empty line that ends a head or a last chunk, and checks the limits. `input` may
 * grow between calls. A complete head has `scan->size_bytes`. */
enum http_head_result http_head_scan(struct http_head_scan *scan, struct bytes input);

/* Tells whether the connection stays open after the response. */
enum http_persistence {
	HTTP_CLOSE,
	HTTP_PERSIST,    /* Keep it open, which is the default of HTTP/1.1. */
	HTTP_KEEP_ALIVE, /* Keep it open, and say so in the response to an HTTP/1.0 client. */
};

/* The parts of a head that the API uses. The texts point into the parsed text. */
struct http_head {
	const char *method, *url;
	/* An absent header is NULL. Of a repeated header, the first value counts. */
	const char *authorization, *host, *origin, *fetch_site;
	enum http_persistence persistence;
	bool is_chunked; /* A last chunk follows. */
	bool expects_continue;
};

/* These take the bytes that http_head_scan() has found complete, as a text that they modify. They
 * return COMPLETE, MALFORMED or HAS_BODY. */
enum http_head_result http_head_parse(char *text, struct http_head *ret_head);
enum http_head_result http_last_chunk_parse(char *text);

#endif
