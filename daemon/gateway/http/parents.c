#include "gateway/http/parents.h"

#include "base/check.h"

#define MULTI_OP_CREATE 6u /* chubby.v1.MultiOp.Kind */
/* This ends the race with a client that keeps deleting the directories. */
#define ATTEMPTS_MAX (4 * HTTP_PARENTS_MAX)

void http_parents_release(struct http_parents *p)
{
	free(p->ops);
}

struct request http_parents_request(const struct http_parents *p)
{
	return (struct request){.kind = MESSAGE_MULTI, .multi = {p->count, p->ops}};
}

static struct bytes parent_of(struct bytes path)
{
	do
		path.size--;
	while (path.data[path.size] != '/');
	return path;
}

/* Prepares a Multi that creates the lowest `count` parents of the path. */
static void ops_prepare(struct http_parents *p, struct bytes path, uint32_t count)
{
	if (p->ops == NULL)
		p->ops = mem_alloc(HTTP_PARENTS_MAX * sizeof(*p->ops));
	p->count = count;
	while (count > 0) {
		path = parent_of(path);
		p->ops[--count] = (struct wire_multi_op){
			.kind = MULTI_OP_CREATE,
			.path = path,
			.node_kind = WIRE_NODE_DIRECTORY,
		};
	}
}

static struct http_response refusal_of(enum error e, struct bytes cause)
{
	struct http_response response;
	char *text;

	if (cause.size == 0)
		cause = bytes_of_text(error_text(e));
	text = mem_format("cannot create the lock's parent directories: %.*s", (int)cause.size,
			  (const char *)cause.data);
	response = http_response_refusal(e, bytes_of_text(text));
	free(text);
	return response;
}

/* Plans the next attempt, or refuses it and returns false. */
static bool attempt_plan(struct http_parents *p, const struct http_request *request, uint32_t count,
			 struct http_response *ret_response)
{
	enum error e = ERROR_NOT_FOUND;
	const char *cause;

	if (request->base_depth + count >= http_path_depth(request->claim.path)) {
		cause = "the secret's directory does not exist; ask an operator to create it with "
			"`chubby mkdir -p`";
	} else if (count > HTTP_PARENTS_MAX) {
		cause = "more than 16 are missing; use fewer slashes in the path, or create them "
			"with `chubby mkdir -p`";
	} else if (++p->attempts > ATTEMPTS_MAX) {
		e = ERROR_UNAVAILABLE;
		cause = "another client keeps deleting them";
	} else {
		ops_prepare(p, request->claim.path, count);
		return true;
	}
	*ret_response = refusal_of(e, bytes_of_text(cause));
	return false;
}

bool http_parents_finish(struct http_parents *p, const struct http_request *request,
			 const struct reply *r, struct http_response *ret_response)
{
	uint32_t missing;

	if (r->error == ERROR_OK) {
		missing = 0;
	} else if (r->error == ERROR_NOT_FOUND) {
		missing = p->count + 1;
	} else if (r->error == ERROR_EXISTS) {
		/* Another request has created at least the topmost directory. */
		missing = p->count > 0 ? p->count - 1 : 0;
	} else {
		*ret_response = refusal_of(r->error, r->message);
		return true;
	}
	p->count = 0;
	return missing > 0 && !attempt_plan(p, request, missing, ret_response);
}
