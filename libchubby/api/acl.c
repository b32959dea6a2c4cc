/*
 * Reads and sets the names of a node's ACLs, which say who may use the node.
 */
#include "api/api.h"

#include <string.h>

#include "api/acl_listing.h"

static void name_copy(char to[CHUBBY_ACL_NAME_MAX_BYTES + 1], struct bytes from)
{
	size_t size = from.size < CHUBBY_ACL_NAME_MAX_BYTES ? from.size : CHUBBY_ACL_NAME_MAX_BYTES;

	if (size > 0)
		memcpy(to, from.data, size);
	to[size] = '\0';
}

static const struct client_request ask_get_acl = {
	.request.kind = MESSAGE_GET_STAT,
	.verb = "get ACL",
};

enum chubby_code chubby_get_acl_start(struct chubby_handle *h, chubby_done_callback *done,
				      void *context, struct chubby_call **ret_call,
				      struct chubby_error *ret_error)
{
	return client_call_start_on(h, &ask_get_acl, form_callback(done, context, ret_call),
				    ret_error);
}

enum chubby_code chubby_get_acl_finish(struct chubby_call *call, struct chubby_acl *ret_acl,
				       uint64_t *ret_generation, struct chubby_error *ret_error)
{
	const struct wire_stat *s = &call->reply.get_contents_and_stat.stat;
	enum chubby_code code;

	if (!client_call_finish_begin(call, MESSAGE_GET_STAT, &code, ret_error))
		return code;
	if (code == CHUBBY_OK) {
		name_copy(ret_acl->read, s->acl[0]);
		name_copy(ret_acl->write, s->acl[1]);
		name_copy(ret_acl->change, s->acl[2]);
		if (ret_generation != NULL)
			*ret_generation = s->acl_generation;
	}
	client_call_finish_end(call);
	return code;
}

enum chubby_code chubby_get_acl(struct chubby_handle *h, struct chubby_acl *ret_acl,
				uint64_t *ret_generation, struct chubby_error *ret_error)
{
	struct chubby_call call;
	enum chubby_code code = client_call_start_on(h, &ask_get_acl, form_blocking(&call),
						     ret_error);

	if (code != CHUBBY_OK)
		return code;
	return chubby_get_acl_finish(&call, ret_acl, ret_generation, ret_error);
}

static enum chubby_code set_acl_prepare(const struct chubby_handle *h, const struct chubby_acl *acl,
					uint64_t expected_generation,
					struct client_request *ret_request,
					struct chubby_error *ret_error)
{
	enum chubby_code code = handle_check(h, ret_error);
	const char *const names[] = {acl->read, acl->write, acl->change};
	struct client_request ask = {.request.kind = MESSAGE_SET_ACL, .verb = "set ACL"};

	if (code != CHUBBY_OK)
		return code;
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		size_t size = strnlen(names[i], sizeof(acl->read));

		if (size == sizeof(acl->read))
			return error_report(ret_error, CHUBBY_TOO_LARGE,
					    "set ACL %.100s: a name is longer than 255 bytes",
					    h->path);
		ask.request.set_acl.acl[i] = (struct bytes){(const uint8_t *)names[i], size};
	}
	ask.request.set_acl.expected_generation = expected_generation;
	*ret_request = ask;
	return CHUBBY_OK;
}

enum chubby_code chubby_set_acl_start(struct chubby_handle *h, const struct chubby_acl *acl,
				      uint64_t expected_generation, chubby_done_callback *done,
				      void *context, struct chubby_call **ret_call,
				      struct chubby_error *ret_error)
{
	struct client_request ask;
	enum chubby_code code = set_acl_prepare(h, acl, expected_generation, &ask, ret_error);

	if (code != CHUBBY_OK)
		return code;
	return client_call_start_on(h, &ask, form_callback(done, context, ret_call), ret_error);
}

enum chubby_code chubby_set_acl_finish(struct chubby_call *call, uint64_t *ret_generation,
				       struct chubby_error *ret_error)
{
	enum chubby_code code;

	if (!client_call_finish_begin(call, MESSAGE_SET_ACL, &code, ret_error))
		return code;
	if (code == CHUBBY_OK && ret_generation != NULL)
		*ret_generation = call->reply.generation;
	client_call_finish_end(call);
	return code;
}

enum chubby_code chubby_set_acl(struct chubby_handle *h, const struct chubby_acl *acl,
				uint64_t expected_generation, uint64_t *ret_generation,
				struct chubby_error *ret_error)
{
	struct client_request ask;
	enum chubby_code code = set_acl_prepare(h, acl, expected_generation, &ask, ret_error);
	struct chubby_call call;

	if (code == CHUBBY_OK)
		code = client_call_start_on(h, &ask, form_blocking(&call), ret_error);
	return code == CHUBBY_OK ? chubby_set_acl_finish(&call, ret_generation, ret_error) : code;
}

enum chubby_code operator_list_acls(struct chubby_handle *h, struct dir_cursor *at,
				    acl_listing_callback *each, void *context,
				    struct chubby_error *ret_error)
{
	struct client_request ask = {.request.kind = MESSAGE_READ_DIR, .verb = "list"};
	struct chubby_call call;
	enum chubby_code code;

	ask.request.read_dir.after = bytes_of_text(at->after);
	ask.request.read_dir.limit = WIRE_READ_DIR_LIMIT;
	code = client_call_start_on(h, &ask, form_blocking(&call), ret_error);
	if (code != CHUBBY_OK ||
	    !client_call_finish_begin(&call, MESSAGE_READ_DIR, &code, ret_error))
		return code;
	for (uint32_t i = 0; code == CHUBBY_OK && i < call.reply.read_dir.count; i++) {
		const struct wire_dir_entry *child = &call.reply.read_dir.entries[i];
		struct chubby_acl acl;

		name_copy(acl.read, child->stat.acl[0]);
		name_copy(acl.write, child->stat.acl[1]);
		name_copy(acl.change, child->stat.acl[2]);
		name_copy(at->after, child->name);
		each(context, child, &acl);
	}
	if (code == CHUBBY_OK)
		at->is_over = !call.reply.read_dir.more || call.reply.read_dir.count == 0;
	client_call_finish_end(&call);
	return code;
}
