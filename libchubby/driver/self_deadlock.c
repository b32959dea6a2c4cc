#include "driver/self_deadlock.h"

#include "driver/call.h"
#include "base/check.h"
#include "base/os/complain.h"
#include "base/os/thread.h"

struct search {
	uint64_t number; /* of the handle that waits for its lock */
	const struct chubby *cell;
	struct bytes path, inner;
	char *sequencer; /* owned; of the handle that holds the lock; NULL: none was found */
	bool by_this_thread;
	bool has_callbacks; /* callbacks are still to come */
};

uint64_t self_deadlock_thread(void)
{
	static atomic_uint_fast64_t last;
	static _Thread_local uint64_t own;

	if (own == 0)
		own = atomic_fetch_add(&last, 1) + 1;
	return own;
}

static void look_for_callbacks(struct chubby *cell, void *context)
{
	struct search *s = context;

	pthread_mutex_lock(&cell->calls_mutex);
	for (const struct chubby_call *call = cell->calls; call != NULL; call = call->next)
		s->has_callbacks = s->has_callbacks || call->function != NULL;
	pthread_mutex_unlock(&cell->calls_mutex);
}

/* Looks for a handle that holds the lock, and prefers one for which this thread took it. */
static void look_for_holder(struct chubby *cell, void *context)
{
	struct search *s = context;

	pthread_mutex_lock(&cell->users_mutex);
	for (struct chubby_handle *h = cell->handles; h != NULL && !s->by_this_thread;
	     h = h->hh.next) {
		if (!atomic_load(&h->held) || (cell == s->cell && h->number == s->number) ||
		    !bytes_equal(h->inner, s->inner))
			continue;
		pthread_mutex_lock(&h->mutex);
		s->by_this_thread = h->taker == self_deadlock_thread();
		if (s->sequencer == NULL || s->by_this_thread) {
			free(s->sequencer);
			s->sequencer = mem_strdup(h->sequencer);
		}
		pthread_mutex_unlock(&h->mutex);
	}
	pthread_mutex_unlock(&cell->users_mutex);
}

/* Asks the cell, since the lock may be one of another cell, or may be lost by now. */
static bool is_held(struct chubby *cell, const char *sequencer)
{
	const struct client_request ask = {
		.request = {.kind = MESSAGE_CHECK_SEQUENCER,
			    .check_sequencer.sequencer = bytes_of_text(sequencer)},
		.deadline_ns = client_try_deadline(cell),
	};
	struct chubby_call call;
	enum chubby_code code = client_call_start_in(cell, &ask, form_blocking(&call), NULL);
	bool held;

	if (code != CHUBBY_OK || !client_call_finish_begin(&call, ask.request.kind, &code, NULL))
		return false;
	held = code == CHUBBY_OK && call.reply.check_sequencer.valid;
	client_call_finish_end(&call);
	return held;
}

/* Whether only the waiting thread could release the lock. */
static bool is_alone(struct search *s)
{
	if (!thread_is_alone())
		return false;
	library_thread_each(look_for_callbacks, s);
	return !s->has_callbacks;
}

static void warn_once(const struct search *s)
{
	static atomic_bool warned;

	if (!atomic_exchange(&warned, true))
		complain("libchubby",
			 "a thread waits for the lock of %.*s, which it holds itself: the wait "
			 "ends only if another thread releases the lock",
			 (int)(s->path.size < 300 ? s->path.size : 300),
			 (const char *)s->path.data);
}

bool self_deadlock_check(const struct chubby_call *call, bool again)
{
	struct search s = {.number = call->handle_number,
			   .cell = call->cell,
			   .path = call->lock.ephemeral_path};
	bool for_ever = false;
	struct bytes cell_name;
	const char *why;

	if (s.path.size == 0)
		s.path = bytes_of_text(call->handle->path);
	CHECK(path_parse(s.path, &cell_name, &s.inner, &why) == ERROR_OK);
	library_thread_each(look_for_holder, &s);
	if (s.sequencer != NULL && is_held(call->cell, s.sequencer)) {
		for_ever = is_alone(&s);
		if (!for_ever && again && s.by_this_thread)
			warn_once(&s);
	}
	free(s.sequencer);
	return for_ever;
}
