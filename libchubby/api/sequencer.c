/*
 * Checks sequencers, and sets them on handles (Chubby section 2.4).
 */
#include "api/api.h"

#include <string.h>

#include "base/check.h"
#include "wire/path.h"
#include "wire/sequencer.h"

_Static_assert(CHUBBY_SEQUENCER_MAX_BYTES == WIRE_SEQUENCER_MAX_BYTES, "the protocol's limit");

static enum chubby_code check_prepare(const char *sequencer, struct client_request *ret_request,
				      struct chubby_error *ret_error)
{
	struct client_request ask = {.request.kind = MESSAGE_CHECK_SEQUENCER,
				     .verb = "check sequencer"};
	const char *why = NULL;
	struct bytes cell, inner;
	struct sequencer parsed;

	/* The cell would answer INVALID_ARGUMENT, but the caller only wants to know whether to
	 * refuse. */
	if (sequencer == NULL || sequencer_parse(bytes_of_text(sequencer), &parsed) != ERROR_OK ||
	    path_parse(parsed.path, &cell, &inner, &why) != ERROR_OK)
		return error_report(ret_error, CHUBBY_SEQUENCER_INVALID,
				    "check sequencer: this is no sequencer: give the whole text "
				    "that chubby_sequencer() gave");
	ask.request.check_sequencer.sequencer = bytes_of_text(sequencer);
	*ret_request = ask;
	return CHUBBY_OK;
}

/* Explains why the sequencer is not valid. If the cell is called "local" its real name is not
 * known here; the path of the sequencer has the name of its own cell. */
static enum chubby_code sequencer_refused(const struct chubby *cell, struct bytes path,
					  struct chubby_error *ret_error)
{
	bool is_local = strcmp(cell->cell, "local") == 0;
	struct bytes of, inner;
	const char *why = NULL;

	if (!is_local && path_parse(path, &of, &inner, &why) == ERROR_OK &&
	    !bytes_equal(of, bytes_of_text(cell->cell)))
		return error_report(ret_error, CHUBBY_SEQUENCER_INVALID,
				    "check sequencer: it is of cell %.*s, and this is cell %.64s: "
				    "ask that one",
				    (int)of.size, (const char *)of.data, cell->cell);
	return error_report(ret_error, CHUBBY_SEQUENCER_INVALID,
			    "check sequencer: its grant of %.*s is over: its holder released or "
			    "lost the lock%s",
			    path.size < 200 ? (int)path.size : 200, (const char *)path.data,
			    is_local ? "; or it is of another cell than this" : "");
}

enum chubby_code chubby_check_sequencer_start(struct chubby *cell, const char *sequencer,
					      chubby_done_callback *done, void *context,
					      struct chubby_call **ret_call,
					      struct chubby_error *ret_error)
{
	struct client_request ask;
	enum chubby_code code = check_prepare(sequencer, &ask, ret_error);

	if (code != CHUBBY_OK)
		return code;
	return client_call_start_in(cell, &ask, form_callback(done, context, ret_call), ret_error);
}

enum chubby_code chubby_check_sequencer_finish(struct chubby_call *call, uint64_t *ret_token,
					       struct chubby_error *ret_error)
{
	const struct reply *r = &call->reply;
	enum chubby_code code;

	if (!client_call_finish_begin(call, MESSAGE_CHECK_SEQUENCER, &code, ret_error))
		return code;
	if (code == CHUBBY_OK && !r->check_sequencer.valid)
		code = sequencer_refused(call->cell, r->check_sequencer.path, ret_error);
	else if (code == CHUBBY_OK && ret_token != NULL)
		*ret_token = r->check_sequencer.fencing_token;
	client_call_finish_end(call);
	return code;
}

enum chubby_code chubby_check_sequencer(struct chubby *cell, const char *sequencer,
					uint64_t *ret_token, struct chubby_error *ret_error)
{
	struct client_request ask;
	enum chubby_code code = check_prepare(sequencer, &ask, ret_error);
	struct chubby_call call;

	if (code != CHUBBY_OK)
		return code;
	code = client_call_start_in(cell, &ask, form_blocking(&call), ret_error);
	return code == CHUBBY_OK ? chubby_check_sequencer_finish(&call, ret_token, ret_error)
				 : code;
}

enum chubby_code chubby_set_sequencer(struct chubby_handle *h, const char *sequencer,
				      struct chubby_error *ret_error)
{
	enum chubby_code code = handle_check(h, ret_error);
	struct sequencer parsed;
	char *guard = NULL, *former;

	if (code == CHUBBY_OK)
		code = client_enter(h->cell, ret_error);
	if (code != CHUBBY_OK)
		return code;
	if (sequencer != NULL && sequencer_parse(bytes_of_text(sequencer), &parsed) != ERROR_OK) {
		code = error_report(ret_error, CHUBBY_SEQUENCER_INVALID,
				    "set sequencer %.100s: this is no sequencer", h->path);
	} else {
		if (sequencer != NULL)
			guard = mem_strdup(sequencer);
		pthread_mutex_lock(&h->mutex);
		former = h->guard;
		h->guard = guard;
		atomic_store(&h->has_guard, guard != NULL);
		pthread_mutex_unlock(&h->mutex);
		free(former);
	}
	client_leave(h->cell);
	return code;
}
