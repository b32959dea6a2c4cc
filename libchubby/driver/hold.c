/*
 * Keeps what handles hold, while several threads make calls. session/hold.h decides, and the mutex
 * of each handle guards its state.
 *
 * A call is noted in one step with its posting, and its answer on the library thread. So requests
 * and answers are noted in the order of the session, whatever the threads of the application do
 * meanwhile.
 *
 * A grant that the cell took away is noted beside the hold, which says what the application
 * believes. So its release still returns LOCK_LOST. Its sequencer stays as well: with NULL in its
 * place, chubby_set_sequencer() would end the condition that protects the next holder.
 *
 * Locks: the inbox_mutex before the cell's users_mutex, and that before that of a handle.
 */
#include "driver/call.h"

#include <stdlib.h>
#include <utlist.h>

#include "base/check.h"
#include "driver/self_deadlock.h"
#include "wire/sequencer.h"

/* Called with the users_mutex. */
static struct chubby_handle *handle_of(const struct chubby *cell, struct bytes token)
{
	struct chubby_handle *h;

	HASH_FIND(hh, cell->handles, token.data, token.size, h);
	return h;
}

/* Shows the state of the hold to other threads. A loss is reported once, and only while the
 * application believes in that grant: the news may come before the thread that finishes the
 * acquire, or while the handle's own release or delete is under way. A delete by another handle
 * ends the hold when it is asked, and is reported all the same. Called with the handle's mutex. */
static void hold_publish(struct chubby_handle *h)
{
	const bool taken_away = h->grant != 0 && h->grant == h->lost_grant;

	atomic_store(&h->taken_away, taken_away);
	if (h->hold.held && !atomic_load(&h->cell->expired))
		atomic_store(&h->shows_fence_name, true); /* A release may have been refused. */
	atomic_store(&h->held, h->hold.held);
	if (!taken_away || h->loss == NULL || (!h->hold.held && h->threatened_grant != h->grant))
		return;
	callback_threads_lock();
	if (event_queue_offer(h, h->loss))
		h->loss = NULL;
	callback_threads_unlock();
}

/* ---- whose holds an operation ends ---------------------------------------------------------- */

/* The handle or node that a RELEASE or a DELETE names, to be compared with each handle. */
struct ended {
	const struct chubby_handle *handle;
	uint64_t instance; /* 0: none */
	struct bytes path; /* inside the cell, which may be named or "local" */
};

/* Called with the users_mutex. */
static struct ended ended_by(const struct chubby *cell, const struct wire_multi_op *op)
{
	struct ended e = {0};
	const char *why = NULL;
	struct bytes of;

	if (op->kind != WIRE_MULTI_RELEASE && op->kind != WIRE_MULTI_DELETE)
		return e;
	if (op->handle.size == 0) {
		(void)!path_parse(op->path, &of, &e.path, &why);
		return e;
	}
	e.handle = handle_of(cell, op->handle);
	if (e.handle != NULL && op->kind == WIRE_MULTI_DELETE)
		e.instance = e.handle->instance;
	return e;
}

static bool is_ended(const struct chubby_handle *h, const struct ended *e)
{
	return h == e->handle || (e->instance != 0 && e->instance == h->instance) ||
	       (e->path.size > 0 && bytes_equal(e->path, h->inner));
}

bool handle_hold_ends_with(const struct chubby_handle *h, const struct wire_multi_op *op)
{
	struct ended e = ended_by(h->cell, op);

	return is_ended(h, &e);
}

/* ---- a call is asked ------------------------------------------------------------------------ */

static struct hold_mark mark_of(struct chubby_handle *h, bool may_end)
{
	struct hold_mark mark;

	pthread_mutex_lock(&h->mutex);
	mark = may_end ? hold_leave(&h->hold) : hold_look(&h->hold);
	hold_publish(h);
	pthread_mutex_unlock(&h->mutex);
	return mark;
}

/* Notes the handle's own release or delete, after its mark was taken. */
static void fence_name_hide(struct chubby_handle *h)
{
	if (h != NULL)
		atomic_store(&h->shows_fence_name, false);
}

static const struct held_row *row_of(const struct chubby_call *c, uint64_t handle_number)
{
	for (uint32_t i = 0; i < c->held_count; i++) {
		if (c->held_rows[i].handle_number == handle_number)
			return &c->held_rows[i];
	}
	return NULL;
}

/* Notes a handle, but each only once. So operations that may end a hold must be noted before the
 * others. */
static void row_add(struct chubby_call *c, struct chubby_handle *h, bool may_end)
{
	struct held_row *row;

	if (h == NULL || row_of(c, h->number) != NULL)
		return;
	c->held_rows = mem_realloc_array(c->held_rows, c->held_count + 1, sizeof(*row));
	row = &c->held_rows[c->held_count++];
	row->handle_number = h->number;
	memcpy(row->token, h->token, h->token_size);
	row->token_size = h->token_size;
	row->mark = mark_of(h, may_end);
}

/* Notes that a call which is not the handle's own may delete its node. */
static void grant_threatened(struct chubby_call *c, struct chubby_handle *h)
{
	pthread_mutex_lock(&h->mutex);
	if (h->hold.held) {
		h->threatened_grant = h->grant;
		c->deletes_held_lock |= h->taker != self_deadlock_thread();
	}
	pthread_mutex_unlock(&h->mutex);
}

static void deletion_noted(struct chubby *cell, struct chubby_call *c,
			   const struct wire_multi_op *op)
{
	struct ended e = ended_by(cell, op);

	if (!c->is_deletion)
		DL_APPEND2(cell->deletions, c, previous_deletion, next_deletion);
	c->is_deletion = true;
	for (struct chubby_handle *h = cell->handles; h != NULL; h = h->hh.next) {
		if (!is_ended(h, &e))
			continue;
		if (h != e.handle)
			grant_threatened(c, h);
		row_add(c, h, true);
		if (h == e.handle)
			fence_name_hide(h);
	}
}

static void several_noted(struct chubby *cell, struct chubby_call *c)
{
	const struct wire_multi_op *ops = c->request.multi.ops;
	const uint32_t count = c->request.multi.count;

	for (uint32_t i = 0; i < count; i++) {
		if (ops[i].kind == WIRE_MULTI_RELEASE) {
			struct chubby_handle *h = handle_of(cell, ops[i].handle);

			row_add(c, h, true);
			fence_name_hide(h);
		} else if (ops[i].kind == WIRE_MULTI_DELETE) {
			deletion_noted(cell, c, &ops[i]);
		}
	}
	for (uint32_t i = 0; i < count; i++) {
		if (ops[i].kind == WIRE_MULTI_ACQUIRE)
			row_add(c, handle_of(cell, ops[i].handle), false);
	}
}

void holds_asked(struct chubby *cell, struct chubby_call *c)
{
	const struct wire_multi_op whole = {.kind = WIRE_MULTI_DELETE, .handle = c->request.handle};
	const enum message_kind kind = c->request.kind;
	struct chubby_handle *h;

	if (kind != MESSAGE_ACQUIRE && kind != MESSAGE_RELEASE && kind != MESSAGE_DELETE &&
	    kind != MESSAGE_MULTI && kind != MESSAGE_CLOSE)
		return;
	if (kind == MESSAGE_DELETE && c->request.delete_node.handle_if_unused.size > 0)
		return; /* This kind of delete never ends a hold. */
	pthread_mutex_lock(&cell->users_mutex);
	if (kind == MESSAGE_DELETE) {
		deletion_noted(cell, c, &whole);
	} else if (kind == MESSAGE_MULTI) {
		several_noted(cell, c);
	} else {
		h = handle_of(cell, c->request.handle);
		if (h != NULL && kind != MESSAGE_ACQUIRE)
			c->request.report = handle_report(h);
		c->notes_held = h != NULL && kind != MESSAGE_CLOSE;
		if (c->notes_held)
			c->held = mark_of(h, kind == MESSAGE_RELEASE);
		if (kind == MESSAGE_RELEASE)
			fence_name_hide(h);
	}
	pthread_mutex_unlock(&cell->users_mutex);
}

static bool deletes_node_of(const struct request *r, const struct chubby_handle *h)
{
	const struct wire_multi_op whole = {.kind = WIRE_MULTI_DELETE, .handle = r->handle};

	if (r->kind == MESSAGE_DELETE)
		return handle_hold_ends_with(h, &whole);
	for (uint32_t i = 0; i < r->multi.count; i++) {
		if (handle_hold_ends_with(h, &r->multi.ops[i]))
			return true;
	}
	return false;
}

void deletions_apply(struct chubby_handle *h, uint64_t grant)
{
	pthread_mutex_lock(&h->cell->users_mutex);
	for (struct chubby_call *c = h->cell->deletions; c != NULL; c = c->next_deletion) {
		if (!deletes_node_of(&c->request, h))
			continue;
		pthread_mutex_lock(&h->mutex);
		h->threatened_grant = grant;
		pthread_mutex_unlock(&h->mutex);
		row_add(c, h, true);
	}
	pthread_mutex_unlock(&h->cell->users_mutex);
}

/* ---- and answered --------------------------------------------------------------------------- */

/* Called with the users_mutex. */
static void mark_answered(struct chubby *cell, const struct chubby_call *c, struct bytes token,
			  struct hold_mark *mark, bool was_sent)
{
	struct chubby_handle *h = handle_of(cell, token);
	enum hold_fate fate = HOLD_STANDS;

	if (h == NULL)
		return; /* the handle was closed meanwhile */
	if (was_sent && mark->may_end)
		fate = hold_fate(&c->request, token, c->error, c->failed_op);
	pthread_mutex_lock(&h->mutex);
	hold_answered(&h->hold, mark, fate);
	hold_publish(h);
	pthread_mutex_unlock(&h->mutex);
}

/* Notes a grant of which the application knows only when it has finished the call. Called with the
 * users_mutex. */
static void grant_answered(struct chubby *cell, struct bytes token, const struct wire_grant *g)
{
	struct chubby_handle *h = handle_of(cell, token);

	if (h != NULL && g->revision > h->answered_grant)
		h->answered_grant = g->revision;
}

static void grants_answered(struct chubby *cell, const struct chubby_call *c)
{
	const struct request *r = &c->request;
	uint32_t grants = 0;

	if (r->kind == MESSAGE_ACQUIRE)
		grant_answered(cell, r->handle, &c->reply.acquire.grant);
	for (uint32_t i = 0; r->kind == MESSAGE_MULTI && i < r->multi.count; i++) {
		if (r->multi.ops[i].kind == WIRE_MULTI_ACQUIRE &&
		    grants < c->reply.multi.grant_count)
			grant_answered(cell, r->multi.ops[i].handle,
				       &c->reply.multi.grants[grants++]);
	}
}

void holds_answered(struct chubby *cell, struct chubby_call *c, bool was_sent)
{
	if (!c->notes_held && c->request.kind != MESSAGE_DELETE && c->request.kind != MESSAGE_MULTI)
		return;
	pthread_mutex_lock(&cell->users_mutex);
	if (c->is_deletion)
		DL_DELETE2(cell->deletions, c, previous_deletion, next_deletion);
	if (c->error == ERROR_OK)
		grants_answered(cell, c);
	if (c->notes_held)
		mark_answered(cell, c, c->request.handle, &c->held, was_sent);
	for (uint32_t i = 0; i < c->held_count; i++) {
		struct held_row *row = &c->held_rows[i];

		mark_answered(cell, c, (struct bytes){row->token, row->token_size}, &row->mark,
			      was_sent);
	}
	pthread_mutex_unlock(&cell->users_mutex);
}

struct hold_mark holds_mark(const struct chubby_call *c, const struct chubby_handle *h)
{
	const struct held_row *row = row_of(c, h->number);

	return row != NULL ? row->mark : (struct hold_mark){0};
}

/* Takes only the name of the cell from the sequencer. If a grant is repeated after its node was
 * deleted, its sequencer names the root, and that fence would accept the old token. */
static char *fence_name_new(const struct chubby_handle *h, struct bytes sequencer)
{
	struct bytes cell, inner;
	struct sequencer s;
	const char *why;

	if (sequencer_parse(sequencer, &s) != ERROR_OK ||
	    path_parse(s.path, &cell, &inner, &why) != ERROR_OK)
		return mem_strdup(h->path);
	return mem_format("/ls/%.*s%.*s", (int)cell.size, (const char *)cell.data,
			  h->inner.size > 1 ? (int)h->inner.size : 0, (const char *)h->inner.data);
}

bool grant_keep(struct chubby_handle *h, struct hold_mark asked, const struct wire_grant *g)
{
	if (g->fencing_token == 0)
		return false;
	pthread_mutex_lock(&h->mutex);
	if (hold_begin(&h->hold, asked)) {
		free(h->sequencer);
		h->sequencer = bytes_to_text(g->sequencer);
		if (h->fence_name == NULL)
			h->fence_name = fence_name_new(h, g->sequencer);
		h->fencing_token = g->fencing_token;
		if (h->grant != g->revision)
			atomic_store(&h->lapse, LAPSE_NONE);
		h->grant = g->revision;
		h->taker = self_deadlock_thread();
		atomic_store(&h->shows_fence_name, h->hold.held || h->threatened_grant == h->grant);
		hold_publish(h);
	}
	pthread_mutex_unlock(&h->mutex);
	return true;
}

/* ---- the cell takes a lock away ------------------------------------------------------------- */

void grant_lost(struct chubby_handle *h, uint64_t grant, struct queued_event *event)
{
	pthread_mutex_lock(&h->mutex);
	if (grant > h->lost_grant) {
		free(h->loss);
		h->loss = event;
		h->lost_grant = grant;
		hold_publish(h);
	} else {
		free(event);
	}
	pthread_mutex_unlock(&h->mutex);
}

void grant_loss_report(struct chubby_handle *h)
{
	pthread_mutex_lock(&h->mutex);
	hold_publish(h);
	pthread_mutex_unlock(&h->mutex);
}

/* Returns the grant in which the application believes, or may come to believe: when it finishes its
 * acquire, or when its delete is refused. 0: there is none. Called with the users_mutex. */
static uint64_t grant_believed(struct chubby_handle *h)
{
	uint64_t grant = 0;

	pthread_mutex_lock(&h->mutex);
	if (h->answered_grant > h->grant || h->hold.held || h->hold.undecided > 0)
		grant = h->answered_grant;
	if (grant <= h->lost_grant)
		grant = 0;
	pthread_mutex_unlock(&h->mutex);
	return grant;
}

/* Called with the users_mutex. */
static uint32_t held_list(const struct chubby *cell, struct wire_held *ret_held)
{
	uint32_t count = 0;

	for (struct chubby_handle *h = cell->handles; h != NULL && count < WIRE_HELD_MAX;
	     h = h->hh.next) {
		const uint64_t grant = grant_believed(h);

		if (grant != 0)
			ret_held[count++] = (struct wire_held){
				.instance = h->instance,
				.handle_number = h->number,
				.revision = grant,
			};
	}
	return count;
}

struct wire_held *holds_list(struct chubby *cell, uint32_t *ret_count)
{
	struct wire_held *held;
	uint32_t handles;

	pthread_mutex_lock(&cell->users_mutex);
	handles = HASH_COUNT(cell->handles);
	held = mem_alloc((handles < WIRE_HELD_MAX ? handles + 1 : WIRE_HELD_MAX) * sizeof(*held));
	*ret_count = held_list(cell, held);
	pthread_mutex_unlock(&cell->users_mutex);
	return held;
}
