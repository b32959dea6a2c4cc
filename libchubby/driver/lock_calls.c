/*
 * Creates and frees the handles of chubby_lock_ephemeral() and chubby_unlock_start(). This happens
 * on the library thread, so that a handle exists whenever the cell may report the loss of its lock.
 */
#include "driver/call.h"

#include <stdio.h>

/* Turns the call into an ordinary acquire of the new handle. */
static void ephemeral_handle_create(struct chubby_call *call)
{
	const struct wire_grant grant = call->reply.open.grant;
	const struct request open = {.open = {.path = call->lock.ephemeral_path,
					      .handle_number = {call->handle_number},
					      .read = call->lock.may_read,
					      .write = true}};
	struct chubby_handle *h = handle_new(call->cell, &open, &call->reply);

	call->request.handle = (struct bytes){h->token, h->token_size};
	call->reply = (struct reply){.kind = MESSAGE_ACQUIRE, .acquire.grant = grant};
	holds_asked(call->cell, call);
	deletions_apply(h, grant.revision);
	pthread_mutex_lock(&call->cell->calls_mutex);
	call->handle = h;
	pthread_mutex_unlock(&call->cell->calls_mutex);
}

void lock_call_answered(struct chubby_call *call)
{
	struct chubby_handle *unlocked = call->lock.unlocked;

	if (call->lock.ephemeral_path.size > 0 && call->error == ERROR_OK)
		ephemeral_handle_create(call);
	if (unlocked == NULL)
		return;
	if (call->error == ERROR_OK && atomic_load(&unlocked->taken_away)) {
		call->error = ERROR_LOCK_LOST;
		snprintf(call->message, sizeof(call->message),
			 "an operator revoked it, or its node was deleted");
	}
	handle_drop(unlocked);
}

/* KeepAlives stop asking about the grant: the cell would report a completed release as a loss. */
void lock_call_close_sent(struct chubby *cell, struct bytes token)
{
	struct chubby_handle *h;

	pthread_mutex_lock(&cell->users_mutex);
	HASH_FIND(hh, cell->handles, token.data, token.size, h);
	if (h != NULL)
		h->answered_grant = 0;
	pthread_mutex_unlock(&cell->users_mutex);
}
