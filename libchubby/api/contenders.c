/*
 * Names on locks: the text that an acquire carries, and the list of those who hold a lock or wait
 * for it.
 */
#include "api/api.h"

#include "base/check.h"
#include "api/owner.h"

_Static_assert(CHUBBY_OWNER_MAX_BYTES == WIRE_OWNER_MAX_BYTES, "the limits of owners differ");

enum chubby_code owner_check(const char *owner, struct chubby_error *ret_error)
{
	const struct bytes text = bytes_of_text(owner != NULL ? owner : "");

	if (text.size > CHUBBY_OWNER_MAX_BYTES)
		return error_report(ret_error, CHUBBY_TOO_LARGE,
				    "the owner of a lock may have %d bytes, not %zu",
				    CHUBBY_OWNER_MAX_BYTES, text.size);
	if (!text_valid(text))
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "the owner of a lock must be a text in UTF-8");
	return CHUBBY_OK;
}

enum chubby_code chubby_set_owner(struct chubby_handle *h, const char *owner,
				  struct chubby_error *ret_error)
{
	enum chubby_code code = handle_check(h, ret_error);

	if (code == CHUBBY_OK)
		code = owner_check(owner, ret_error);
	if (code == CHUBBY_OK)
		code = client_enter(h->cell, ret_error);
	if (code != CHUBBY_OK)
		return code;
	atomic_store(&h->is_as_new, false);
	pthread_mutex_lock(&h->mutex);
	free(h->owner);
	h->owner = owner != NULL && owner[0] != '\0' ? mem_strdup(owner) : NULL;
	pthread_mutex_unlock(&h->mutex);
	client_leave(h->cell);
	return CHUBBY_OK;
}

static const struct client_request ask_contenders = {.request.kind = MESSAGE_CONTENDERS,
						     .verb = "list the contenders of"};

enum chubby_code chubby_contenders_start(struct chubby_handle *h, chubby_done_callback *done,
					 void *context, struct chubby_call **ret_call,
					 struct chubby_error *ret_error)
{
	return client_call_start_on(h, &ask_contenders, form_callback(done, context, ret_call),
				    ret_error);
}

enum chubby_code chubby_contenders_finish(struct chubby_call *call,
					  struct chubby_contenders *ret_contenders,
					  struct chubby_error *ret_error)
{
	enum chubby_code code;

	if (!client_call_finish_begin(call, MESSAGE_CONTENDERS, &code, ret_error))
		return code;
	if (code == CHUBBY_OK) {
		*ret_contenders = call->contenders;
		call->contenders = (struct chubby_contenders){0};
	}
	client_call_finish_end(call);
	return code;
}

enum chubby_code chubby_contenders(struct chubby_handle *h,
				   struct chubby_contenders *ret_contenders,
				   struct chubby_error *ret_error)
{
	struct chubby_call call;
	enum chubby_code code = client_call_start_on(h, &ask_contenders, form_blocking(&call),
						     ret_error);

	return code == CHUBBY_OK ? chubby_contenders_finish(&call, ret_contenders, ret_error)
				 : code;
}
