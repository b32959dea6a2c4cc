/*
 * Names on locks: the text that an acquire carries, and the list of those who hold a lock or wait
 * for it.
 */
#include "driver/call.h"

#include <string.h>

#include "base/check.h"
#include "api/owner.h"

/* A lock has at most this many holders and waiters. A list that changes all the time ends here. */
#define CONTENDERS_MAX ((size_t)200000)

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

void owner_add(struct chubby_call *call, struct chubby_handle *h)
{
	pthread_mutex_lock(&h->mutex);
	if (h->owner != NULL) {
		arena_init(&call->arguments, CALL_ARGUMENTS_MAX_BYTES);
		CHECK(arena_copy(&call->arguments, bytes_of_text(h->owner),
				 &call->request.acquire.owner));
	}
	pthread_mutex_unlock(&h->mutex);
}

static const char *text_put(char **at, struct bytes text)
{
	char *copy = *at;

	if (text.size > 0)
		memcpy(copy, text.data, text.size);
	*at += text.size + 1;
	return copy;
}

/* Makes a contender with its texts in one block. */
static struct chubby_contender *contender_new(const struct wire_lock_party *p)
{
	struct chubby_contender *c = mem_zalloc(sizeof(*c) + p->owner.size + p->principal.size +
						p->host.size + p->command.size + 4);
	char *at = (char *)(c + 1);

	c->owner = text_put(&at, p->owner);
	c->principal = text_put(&at, p->principal);
	c->host = text_put(&at, p->host);
	c->command = text_put(&at, p->command);
	c->session = p->session.n;
	c->token = p->fencing_token;
	c->since_unix_ms = p->since_unix_ms;
	c->pid = p->pid;
	c->mode = (enum chubby_mode)p->mode;
	return c;
}

bool contenders_take(struct chubby_call *call)
{
	const struct reply *r = &call->reply;
	struct chubby_contenders *list = &call->contenders;
	const struct bytes next = r->contenders.next;

	list->items = mem_realloc_array(list->items, list->count + r->contenders.count,
					sizeof(struct chubby_contender *));
	for (uint32_t i = 0; i < r->contenders.count; i++)
		list->items[list->count++] = contender_new(&r->contenders.parties[i]);
	if (next.size == 0 || r->contenders.count == 0 || list->count >= CONTENDERS_MAX)
		return false;
	arena_release(&call->arguments);
	arena_init(&call->arguments, CALL_ARGUMENTS_MAX_BYTES);
	CHECK(arena_copy(&call->arguments, next, &call->request.contenders.after));
	return true;
}

static const struct client_request ask_contenders = {.request.kind = MESSAGE_CONTENDERS,
						     .verb = "list the contenders of"};

enum chubby_code chubby_contenders_start(struct chubby_handle *h, chubby_done_callback *done,
					 void *context, struct chubby_call **ret_call,
					 struct chubby_error *ret_error)
{
	return client_call_start_on(h, &ask_contenders, form_telling(done, context, ret_call),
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

void chubby_contenders_free(struct chubby_contenders *contenders)
{
	for (size_t i = 0; i < contenders->count; i++)
		free(contenders->items[i]);
	free(contenders->items);
	*contenders = (struct chubby_contenders){0};
}
