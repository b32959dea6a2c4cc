/*
 * parents: creates the missing parent directories of a lock, after a Claim has failed without them.
 *
 * One Multi creates all of them, so no handle stays open, and a refusal leaves no directory behind.
 * The first attempt names only the lock's own directory, and each NOT_FOUND adds the one above.
 * Starting at the top would fail if an ACL denies writes above a directory that already exists.
 */
#ifndef CHUBBY_GATEWAY_HTTP_PARENTS_H
#define CHUBBY_GATEWAY_HTTP_PARENTS_H

#include "gateway/http/request.h"
#include "gateway/http/response.h"

/* The maximum number of directories that one request creates. */
#define HTTP_PARENTS_MAX 16

/* Zero this at first. */
struct http_parents {
	struct wire_multi_op *ops; /* owned; the topmost directory comes first */
	uint32_t count;            /* 0: no Multi is due or open */
	uint32_t attempts;
};

void http_parents_release(struct http_parents *p);
/* Returns the Multi that is due. It points into `p` and into the request's path. */
struct request http_parents_request(const struct http_parents *p);
/* Takes the result of the Multi, or else the NOT_FOUND of the Claim. Returns true if the request
 * has failed. Otherwise a Multi must follow if `count` is not 0, and the Claim if it is. */
bool http_parents_finish(struct http_parents *p, const struct http_request *request,
			 const struct reply *r, struct http_response *ret_response);

#endif
