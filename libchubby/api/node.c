/*
 * Calls on nodes: open, close, contents, metadata, listings (Chubby section 2.6).
 */
#include "api/api.h"

#include <stdio.h>

#include "base/check.h"
#include "base/clock.h"
#include "api/tool.h"
#include "wire/path.h"

#define CONTENTS_MAX_BYTES ((size_t)256 << 10)
/* Closing goes on in the background after that. */
#define CLOSE_WAIT_NS (2 * NS_PER_S)

/* ---- open and close ------------------------------------------------------------------------- */

static enum chubby_code open_check(const char *path, int flags, const void *initial,
				   size_t initial_bytes, struct chubby_error *ret_error)
{
	const int known = CHUBBY_READ | CHUBBY_WRITE | CHUBBY_CHANGE_ACL | CHUBBY_CREATE |
			  CHUBBY_EXCLUSIVE | CHUBBY_DIRECTORY | CHUBBY_EPHEMERAL;
	enum chubby_code code = path_argument_check("open", path, ret_error);

	if (code != CHUBBY_OK)
		return code;
	if ((flags & ~known) != 0 ||
	    (flags & (CHUBBY_READ | CHUBBY_WRITE | CHUBBY_CHANGE_ACL)) == 0)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "open %s: flags need CHUBBY_READ, CHUBBY_WRITE or "
				    "CHUBBY_CHANGE_ACL",
				    path);
	if ((flags & (CHUBBY_EPHEMERAL | CHUBBY_EXCLUSIVE)) != 0 && (flags & CHUBBY_CREATE) == 0)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "open %s: CHUBBY_EPHEMERAL and CHUBBY_EXCLUSIVE need "
				    "CHUBBY_CREATE as well",
				    path);
	if (initial_bytes > CONTENTS_MAX_BYTES)
		return error_report(ret_error, CHUBBY_TOO_LARGE,
				    "open %s: contents are limited to 256 KiB", path);
	if (initial == NULL && initial_bytes > 0)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "open %s: initial is NULL, and initial_bytes is not 0", path);
	return CHUBBY_OK;
}

static enum chubby_code open_prepare(const char *path, int flags, const void *initial,
				     size_t initial_bytes, struct client_request *ret_request,
				     struct chubby_error *ret_error)
{
	enum chubby_code code = open_check(path, flags, initial, initial_bytes, ret_error);
	struct request *r = &ret_request->request;

	if (code != CHUBBY_OK)
		return code;
	ret_request->path = path;
	r->kind = MESSAGE_OPEN;
	r->open.path = bytes_of_text(path);
	r->open.read = (flags & CHUBBY_READ) != 0;
	r->open.write = (flags & CHUBBY_WRITE) != 0;
	r->open.change_acl = (flags & CHUBBY_CHANGE_ACL) != 0;
	if (flags & CHUBBY_CREATE)
		r->open.create = flags & CHUBBY_EXCLUSIVE ? WIRE_CREATE_MUST : WIRE_CREATE_MAY;
	/* Without a kind an existing node of any kind will do, and a new one is a file. */
	if (flags & CHUBBY_DIRECTORY)
		r->open.kind = WIRE_NODE_DIRECTORY;
	r->open.ephemeral = (flags & CHUBBY_EPHEMERAL) != 0;
	r->open.contents = (struct bytes){initial, initial_bytes};
	return CHUBBY_OK;
}

enum chubby_code chubby_open_start(struct chubby *cell, const char *path, int flags,
				   const void *initial, size_t initial_bytes,
				   chubby_done_callback *done, void *context,
				   struct chubby_call **ret_call, struct chubby_error *ret_error)
{
	struct client_request ask = {.verb = "open"};
	enum chubby_code code = open_prepare(path, flags, initial, initial_bytes, &ask, ret_error);

	if (code != CHUBBY_OK)
		return code;
	return client_call_start_in(cell, &ask, form_callback(done, context, ret_call), ret_error);
}

enum chubby_code chubby_open_finish(struct chubby_call *call, struct chubby_handle **ret_handle,
				    bool *ret_created, struct chubby_error *ret_error)
{
	const struct reply *r = &call->reply;
	enum chubby_code code;

	if (!client_call_finish_begin(call, MESSAGE_OPEN, &code, ret_error))
		return code;
	if (code == CHUBBY_OK && r->open.handle.size > WIRE_HANDLE_MAX_BYTES) {
		code = error_report(ret_error, CHUBBY_MALFORMED, "%s: the handle is too long",
				    call->what);
	} else if (code == CHUBBY_OK) {
		*ret_handle = handle_new(call->cell, &call->request, r);
		if (ret_created != NULL)
			*ret_created = r->open.created;
	}
	client_call_finish_end(call);
	return code;
}

/* `ask` has the deadline, and says whether a copy may be kept. */
static enum chubby_code open_ask(struct chubby *cell, struct client_request *ask, const char *path,
				 int flags, struct bytes initial, struct chubby_handle **ret_handle,
				 bool *ret_created, struct chubby_error *ret_error)
{
	enum chubby_code code = open_prepare(path, flags, initial.data, initial.size, ask,
					     ret_error);
	struct chubby_call call;

	if (code == CHUBBY_OK)
		code = client_call_start_in(cell, ask, form_blocking(&call), ret_error);
	if (code != CHUBBY_OK)
		return code;
	return chubby_open_finish(&call, ret_handle, ret_created, ret_error);
}

enum chubby_code handle_open(struct chubby *cell, const char *path, int flags, const void *initial,
			     size_t initial_bytes, int64_t deadline_ns,
			     struct chubby_handle **ret_handle, bool *ret_created,
			     struct chubby_error *ret_error)
{
	struct client_request ask = {.deadline_ns = deadline_ns};

	return open_ask(cell, &ask, path, flags, (struct bytes){initial, initial_bytes}, ret_handle,
			ret_created, ret_error);
}

enum chubby_code handle_open_to_read(struct chubby *cell, const char *path, bool may_keep,
				     struct chubby_handle **ret_handle,
				     struct chubby_error *ret_error)
{
	struct client_request ask = {.may_keep = may_keep};

	return open_ask(cell, &ask, path, CHUBBY_READ, BYTES_NONE, ret_handle, NULL, ret_error);
}

enum chubby_code chubby_open(struct chubby *cell, const char *path, int flags, const void *initial,
			     size_t initial_bytes, struct chubby_handle **ret_handle,
			     bool *ret_created, struct chubby_error *ret_error)
{
	struct cache_read read = {MESSAGE_OPEN, cell, path, .ret_handle = ret_handle};
	enum chubby_code code;

	if (flags != CHUBBY_READ || initial_bytes > 0)
		return handle_open(cell, path, flags, initial, initial_bytes, 0, ret_handle,
				   ret_created, ret_error);
	if (!cache_answers(&read, &code, ret_error)) {
		code = handle_open_to_read(cell, path, true, ret_handle, ret_error);
		cache_read_end(&read);
	}
	if (code == CHUBBY_OK && ret_created != NULL)
		*ret_created = false;
	return code;
}

void handle_close(struct chubby_handle *h, int64_t deadline_ns)
{
	struct client_request ask = {.request.kind = MESSAGE_CLOSE};
	struct chubby_call call;
	enum chubby_code code;
	struct chubby *cell;

	if (h == NULL || client_enter(h->cell, NULL) != CHUBBY_OK)
		return;
	cell = h->cell;
	if (spare_handle_keep(h)) {
		client_leave(cell);
		return;
	}
	ask.request.handle = (struct bytes){h->token, h->token_size};
	ask.deadline_ns = deadline_ns != 0 ? deadline_ns : clock_now_ns() + CLOSE_WAIT_NS;
	/* Not with client_call_start_on(): a poisoned handle is closed as well, whatever its
	 * sequencer. */
	CHECK(client_call_start(h->cell, &ask, form_blocking(&call), NULL) == CHUBBY_OK);
	CHECK(client_call_finish_begin(&call, MESSAGE_CLOSE, &code, NULL));
	handle_unlink_free(h);
	client_call_finish_end(&call);
}

void chubby_close(struct chubby_handle *h)
{
	handle_close(h, 0);
}

void chubby_close_start(struct chubby_handle *h)
{
	struct chubby *cell;

	if (h == NULL || client_enter(h->cell, NULL) != CHUBBY_OK)
		return;
	cell = h->cell;
	handle_give_back(h);
	client_leave(cell);
}

/* ---- contents and metadata ------------------------------------------------------------------ */

static enum chubby_code contents_finish(struct chubby_call *call, enum message_kind kind,
					struct chubby_contents *ret_contents,
					struct chubby_stat *ret_stat,
					struct chubby_error *ret_error)
{
	enum chubby_code code;

	if (!client_call_finish_begin(call, kind, &code, ret_error))
		return code;
	if (code == CHUBBY_OK) {
		ret_contents->size_bytes = call->reply.get_contents_and_stat.contents.size;
		ret_contents->data = bytes_to_text(call->reply.get_contents_and_stat.contents);
		if (ret_stat != NULL)
			stat_from_wire(&call->reply.get_contents_and_stat.stat, ret_stat);
	}
	client_call_finish_end(call);
	return code;
}

static const struct client_request ask_get = {
	.request.kind = MESSAGE_GET_CONTENTS_AND_STAT,
	.verb = "get",
};

enum chubby_code chubby_get_start(struct chubby_handle *h, chubby_done_callback *done,
				  void *context, struct chubby_call **ret_call,
				  struct chubby_error *ret_error)
{
	return client_call_start_on(h, &ask_get, form_callback(done, context, ret_call), ret_error);
}

enum chubby_code chubby_get_finish(struct chubby_call *call, struct chubby_contents *ret_contents,
				   struct chubby_stat *ret_stat, struct chubby_error *ret_error)
{
	return contents_finish(call, MESSAGE_GET_CONTENTS_AND_STAT, ret_contents, ret_stat,
			       ret_error);
}

enum chubby_code read_prepare(const char *path, struct client_request *ret_request,
			      struct chubby_error *ret_error)
{
	enum chubby_code code = path_argument_check("read", path, ret_error);

	if (code != CHUBBY_OK)
		return code;
	*ret_request = (struct client_request){.request.kind = MESSAGE_READ,
					       .verb = "read",
					       .path = path};
	ret_request->request.read.path = bytes_of_text(path);
	return CHUBBY_OK;
}

enum chubby_code chubby_read_start(struct chubby *cell, const char *path,
				   chubby_done_callback *done, void *context,
				   struct chubby_call **ret_call, struct chubby_error *ret_error)
{
	struct client_request ask;
	enum chubby_code code = read_prepare(path, &ask, ret_error);

	if (code != CHUBBY_OK)
		return code;
	return client_call_start_in(cell, &ask, form_callback(done, context, ret_call), ret_error);
}

enum chubby_code chubby_read_finish(struct chubby_call *call, struct chubby_contents *ret_contents,
				    struct chubby_stat *ret_stat, struct chubby_error *ret_error)
{
	return contents_finish(call, MESSAGE_READ, ret_contents, ret_stat, ret_error);
}

static const struct client_request ask_stat = {.request.kind = MESSAGE_GET_STAT, .verb = "stat"};

enum chubby_code chubby_stat_start(struct chubby_handle *h, chubby_done_callback *done,
				   void *context, struct chubby_call **ret_call,
				   struct chubby_error *ret_error)
{
	return client_call_start_on(h, &ask_stat, form_callback(done, context, ret_call),
				    ret_error);
}

enum chubby_code chubby_stat_finish(struct chubby_call *call, struct chubby_stat *ret_stat,
				    struct chubby_error *ret_error)
{
	enum chubby_code code;

	if (!client_call_finish_begin(call, MESSAGE_GET_STAT, &code, ret_error))
		return code;
	if (code == CHUBBY_OK)
		stat_from_wire(&call->reply.get_contents_and_stat.stat, ret_stat);
	client_call_finish_end(call);
	return code;
}

static enum chubby_code set_prepare(const struct chubby_handle *h, const void *data,
				    size_t size_bytes, uint64_t expected_generation,
				    struct client_request *ret_request,
				    struct chubby_error *ret_error)
{
	enum chubby_code code = handle_check(h, ret_error);

	if (code != CHUBBY_OK)
		return code;
	if (size_bytes > CONTENTS_MAX_BYTES)
		return error_report(ret_error, CHUBBY_TOO_LARGE,
				    "set %.100s: contents are limited to 256 KiB", h->path);
	if (data == NULL && size_bytes > 0)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "set %.100s: data is NULL, and size_bytes is not 0", h->path);
	*ret_request = (struct client_request){.request.kind = MESSAGE_SET_CONTENTS, .verb = "set"};
	ret_request->request.set_contents.contents = (struct bytes){data, size_bytes};
	ret_request->request.set_contents.expected_generation = expected_generation;
	return CHUBBY_OK;
}

enum chubby_code chubby_set_start(struct chubby_handle *h, const void *data, size_t size_bytes,
				  uint64_t expected_generation, chubby_done_callback *done,
				  void *context, struct chubby_call **ret_call,
				  struct chubby_error *ret_error)
{
	struct client_request ask;
	enum chubby_code code = set_prepare(h, data, size_bytes, expected_generation, &ask,
					    ret_error);

	if (code != CHUBBY_OK)
		return code;
	return client_call_start_on(h, &ask, form_callback(done, context, ret_call), ret_error);
}

enum chubby_code chubby_set_finish(struct chubby_call *call, uint64_t *ret_generation,
				   struct chubby_error *ret_error)
{
	enum chubby_code code;

	if (!client_call_finish_begin(call, MESSAGE_SET_CONTENTS, &code, ret_error))
		return code;
	if (code == CHUBBY_OK && ret_generation != NULL)
		*ret_generation = call->reply.generation;
	client_call_finish_end(call);
	return code;
}

enum chubby_code chubby_set(struct chubby_handle *h, const void *data, size_t size_bytes,
			    uint64_t expected_generation, uint64_t *ret_generation,
			    struct chubby_error *ret_error)
{
	struct client_request ask;
	enum chubby_code code = set_prepare(h, data, size_bytes, expected_generation, &ask,
					    ret_error);
	struct chubby_call call;

	if (code == CHUBBY_OK)
		code = client_call_start_on(h, &ask, form_blocking(&call), ret_error);
	return code == CHUBBY_OK ? chubby_set_finish(&call, ret_generation, ret_error) : code;
}

static const struct client_request ask_delete = {.request.kind = MESSAGE_DELETE, .verb = "delete"};

enum chubby_code chubby_delete_start(struct chubby_handle *h, chubby_done_callback *done,
				     void *context, struct chubby_call **ret_call,
				     struct chubby_error *ret_error)
{
	return client_call_start_on(h, &ask_delete, form_callback(done, context, ret_call),
				    ret_error);
}

enum chubby_code chubby_delete_finish(struct chubby_call *call, struct chubby_error *ret_error)
{
	return client_call_finish(call, MESSAGE_DELETE, ret_error);
}

enum chubby_code chubby_delete(struct chubby_handle *h, struct chubby_error *ret_error)
{
	struct chubby_call call;
	enum chubby_code code = client_call_start_on(h, &ask_delete, form_blocking(&call),
						     ret_error);

	return code == CHUBBY_OK ? chubby_delete_finish(&call, ret_error) : code;
}

static const struct client_request ask_delete_unused = {
	.request.kind = MESSAGE_DELETE,
	.verb = "delete",
	.only_if_unused = true,
};

enum chubby_code chubby_delete_if_unused_start(struct chubby_handle *h, chubby_done_callback *done,
					       void *context, struct chubby_call **ret_call,
					       struct chubby_error *ret_error)
{
	return client_call_start_on(h, &ask_delete_unused, form_callback(done, context, ret_call),
				    ret_error);
}

enum chubby_code chubby_delete_if_unused_finish(struct chubby_call *call,
						struct chubby_error *ret_error)
{
	enum chubby_code code;

	if (!client_call_finish_begin(call, MESSAGE_DELETE, &code, ret_error))
		return code;
	if (code == CHUBBY_HANDLE_INVALID)
		code = error_report(ret_error, CHUBBY_UNIMPLEMENTED,
				    "%s: the cell is too old to check whether a node is unused, so "
				    "nothing was deleted; upgrade the cell",
				    call->what);
	client_call_finish_end(call);
	return code;
}

enum chubby_code chubby_delete_if_unused(struct chubby_handle *h, struct chubby_error *ret_error)
{
	struct chubby_call call;
	enum chubby_code code = client_call_start_on(h, &ask_delete_unused, form_blocking(&call),
						     ret_error);

	return code == CHUBBY_OK ? chubby_delete_if_unused_finish(&call, ret_error) : code;
}

/* ---- listings ------------------------------------------------------------------------------- */

static const struct client_request ask_list = {.request.kind = MESSAGE_READ_DIR, .verb = "list"};

enum chubby_code chubby_read_dir_start(struct chubby_handle *h, chubby_done_callback *done,
				       void *context, struct chubby_call **ret_call,
				       struct chubby_error *ret_error)
{
	return client_call_start_on(h, &ask_list, form_callback(done, context, ret_call),
				    ret_error);
}

enum chubby_code chubby_read_dir_finish(struct chubby_call *call, struct chubby_dir *ret_dir,
					struct chubby_error *ret_error)
{
	enum chubby_code code;

	if (!client_call_finish_begin(call, MESSAGE_READ_DIR, &code, ret_error))
		return code;
	if (code == CHUBBY_OK) {
		*ret_dir = call->dir;
		call->dir = (struct chubby_dir){0};
	}
	client_call_finish_end(call);
	return code;
}

enum chubby_code chubby_read_dir(struct chubby_handle *h, struct chubby_dir *ret_dir,
				 struct chubby_error *ret_error)
{
	struct chubby_call call;
	enum chubby_code code = client_call_start_on(h, &ask_list, form_blocking(&call), ret_error);

	return code == CHUBBY_OK ? chubby_read_dir_finish(&call, ret_dir, ret_error) : code;
}

enum chubby_code operator_read_dir_page(struct chubby_handle *h, struct dir_cursor *at,
					struct chubby_dir *ret_dir, struct chubby_error *ret_error)
{
	struct client_request ask = ask_list;
	struct chubby_call call;
	enum chubby_code code;

	ask.request.read_dir.after = bytes_of_text(at->after);
	ask.request.read_dir.limit = WIRE_READ_DIR_LIMIT;
	code = client_call_start_on(h, &ask, form_blocking(&call), ret_error);
	if (code == CHUBBY_OK)
		code = chubby_read_dir_finish(&call, ret_dir, ret_error);
	if (code != CHUBBY_OK)
		return code;
	at->is_over = !call.reply.read_dir.more || ret_dir->count == 0;
	if (ret_dir->count > 0)
		snprintf(at->after, sizeof(at->after), "%s",
			 ret_dir->entries[ret_dir->count - 1].name);
	return CHUBBY_OK;
}
