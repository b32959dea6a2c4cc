/*
 * Handles (Chubby section 2.3). The client keeps a sealed token; the master keeps which numbers of
 * this epoch are open. A number of this epoch that is not in the table is closed. One of an older
 * epoch is rebuilt once, on use.
 *
 * A rebuilt handle that was closed stays in the table, since its token could be rebuilt again. Of
 * the other closed ones the newest stay. So an open that comes late, by a connection that was given
 * up, is not taken for a new one.
 *
 * A client may have handles of several epochs, more than there is room for, and a request that
 * gives something back is never refused. So the oldest rebuilt ones make room; if a client still
 * uses one, it is rebuilt again.
 */
#include "master/master_internal.h"
#include "master/access/handle.h"

static int compare_by_node(const struct open_handle *a, const struct open_handle *b)
{
	if (a->instance != b->instance)
		return a->instance < b->instance ? -1 : 1;
	if (a->session != b->session)
		return a->session < b->session ? -1 : 1;
	if (a->number != b->number)
		return a->number < b->number ? -1 : 1;
	return a->epoch.n < b->epoch.n ? -1 : a->epoch.n > b->epoch.n;
}

RB_PROTOTYPE(handle_tree, open_handle, by_node, compare_by_node)
RB_GENERATE(handle_tree, open_handle, by_node, compare_by_node)

bool node_has_handle(struct handle_tree *open, uint64_t instance, const struct open_handle *except)
{
	struct open_handle key = {.instance = instance};
	struct open_handle *h = RB_NFIND(handle_tree, open, &key);

	if (h != NULL && h == except)
		h = RB_NEXT(handle_tree, open, h);
	return h != NULL && h->instance == instance;
}

struct open_handle *handle_find(struct lease *l, struct handle_id number)
{
	struct open_handle *h;

	HASH_FIND(hh, l->handles, &number.n, sizeof(number.n), h);
	return h;
}

static struct open_handle *handle_insert(struct master *m, struct lease *l,
					 const struct handle_token *t)
{
	struct open_handle *h = mem_zalloc(sizeof(*h));

	h->number = t->number.n;
	h->instance = t->instance;
	h->uses = t->uses;
	h->event_mask = t->event_mask;
	h->session = l->session;
	h->epoch = m->epoch;
	h->index = &m->sessions.open;
	CHECK(RB_INSERT(handle_tree, h->index, h) == NULL);
	HASH_ADD(hh, l->handles, number, sizeof(h->number), h);
	l->open_handles++;
	quota_count(l, QUOTA_HANDLES, 1);
	return h;
}

/* ---- forgetting ----------------------------------------------------------------------------- */

static void queue_add(struct handle_queue *q, struct open_handle *h)
{
	if (q->tail != NULL)
		q->tail->next_oldest = h;
	else
		q->head = h;
	q->tail = h;
	q->count++;
}

static void forget_oldest(struct lease *l, struct handle_queue *q)
{
	struct open_handle *h = q->head;

	CHECK(h != NULL);
	q->head = h->next_oldest;
	if (q->head == NULL)
		q->tail = NULL;
	q->count--;
	if (!h->closed) {
		RB_REMOVE(handle_tree, h->index, h);
		l->open_handles--;
		quota_count(l, QUOTA_HANDLES, -1);
	}
	HASH_DEL(l->handles, h);
	free(h);
}

/* Forgets the oldest rebuilt handle that has no watch: no client sees that a watch is gone. */
static void forget_rebuilt(struct master *m, struct lease *l)
{
	struct handle_queue *q = &l->rebuilt;

	for (uint32_t left = q->count - 1; left > 0 && q->head->watch != NULL; left--) {
		struct open_handle *h = q->head;

		q->head = h->next_oldest;
		h->next_oldest = NULL;
		q->tail->next_oldest = h;
		q->tail = h;
	}
	watch_end(m, q->head);
	forget_oldest(l, q);
}

void handle_close(struct lease *l, struct open_handle *h)
{
	CHECK(!h->closed && l->open_handles > 0);
	h->closed = true;
	RB_REMOVE(handle_tree, h->index, h);
	l->open_handles--;
	quota_count(l, QUOTA_HANDLES, -1);
	if (h->rebuilt)
		return;
	queue_add(&l->closed, h);
	if (l->closed.count > MASTER_CLOSED_REMEMBERED_MAX)
		forget_oldest(l, &l->closed);
}

static const char *uses_refused(uint32_t wanted)
{
	if (wanted & HANDLE_WRITE)
		return "the handle was not opened for writing";
	if (wanted & HANDLE_CHANGE_ACL)
		return "the handle was not opened for changing the ACL";
	return "the handle was not opened for reading";
}

void handle_check_rights(struct master *m, struct lease *l, struct open_handle *h)
{
	const struct node *n = cell_node(m->cell, h->instance);
	struct bytes principal;

	if (m->config.access.open || n == NULL)
		return;
	principal = cell_session(m->cell, (struct session_id){l->session})->principal;
	h->denied = rights_denied(m, principal, n->path, node_acl(n), h->uses, NULL);
}

bool handle_allows(const struct open_handle *h, uint32_t uses, const char **ret_why)
{
	if ((h->denied & uses) == 0)
		return true;
	*ret_why = "this permission was revoked after the handle was opened";
	return false;
}

enum error handle_lookup(struct master *m, struct lease *l, struct bytes token, uint32_t uses,
			 bool gives_back, struct open_handle **ret_handle, const char **ret_why)
{
	struct handle_token t;
	struct open_handle *h;

	if (handle_unseal(token, cell_meta(m->cell)->handle_key, &t) != ERROR_OK)
		return ERROR_HANDLE_INVALID;
	if (t.session.n != l->session || t.epoch.n > m->epoch.n) {
		*ret_why = "the handle belongs to another session or cell";
		return ERROR_HANDLE_INVALID;
	}
	h = handle_find(l, t.number);
	if (h == NULL && t.epoch.n < m->epoch.n) {
		if (!gives_back && l->open_handles >= MASTER_HANDLES_PER_SESSION_MAX) {
			hit_by_client(&m->limit_hits, HIT_SESSION_HANDLES,
				      MASTER_HANDLES_PER_SESSION_MAX, l->quota);
			return ERROR_RESOURCE_EXHAUSTED;
		}
		if (l->rebuilt.count >= MASTER_REBUILT_REMEMBERED_MAX)
			forget_rebuilt(m, l);
		h = handle_insert(m, l, &t);
		h->rebuilt = true;
		queue_add(&l->rebuilt, h);
		handle_check_rights(m, l, h);
	}
	if (h == NULL || h->closed || h->instance != t.instance)
		return ERROR_HANDLE_CLOSED;
	if ((h->uses & uses) != uses) {
		*ret_why = uses_refused(uses);
		return ERROR_PERMISSION_DENIED;
	}
	*ret_handle = h;
	return ERROR_OK;
}

bool handle_resolve(struct master *m, struct inbound *in, uint32_t uses)
{
	const char *why = NULL;
	bool gives_back = in->method->gives_back;
	enum error e = handle_lookup(m, in->lease, in->r->handle, uses, gives_back, &in->handle,
				     &why);

	/* A request that gives something back is never refused for that. */
	if (e == ERROR_OK && !gives_back && !handle_allows(in->handle, uses, &why))
		e = ERROR_PERMISSION_DENIED;
	if (e == ERROR_OK) {
		in->node = cell_node(m->cell, in->handle->instance);
		if (in->node == NULL)
			e = ERROR_HANDLE_STALE;
		else
			in->path = in->node->path;
	}
	if (e != ERROR_OK)
		reply_error(m, in->call, in->r->kind, e, why);
	return e == ERROR_OK;
}

bool handle_of_method(struct master *m, struct inbound *in)
{
	return handle_resolve(m, in, in->method->uses);
}

enum error handle_add(struct master *m, struct lease *l, struct handle_id number, uint64_t instance,
		      uint32_t uses, uint32_t event_mask, struct bytes *ret_token)
{
	struct handle_token t = {
		.session = {l->session},
		.instance = instance,
		.number = number,
		.epoch = m->epoch,
		.uses = uses,
		.event_mask = event_mask,
	};
	struct open_handle *h = handle_find(l, number);
	uint8_t *token;

	if (h == NULL) {
		if (l->open_handles >= MASTER_HANDLES_PER_SESSION_MAX) {
			hit_by_client(&m->limit_hits, HIT_SESSION_HANDLES,
				      MASTER_HANDLES_PER_SESSION_MAX, l->quota);
			return ERROR_RESOURCE_EXHAUSTED;
		}
		handle_insert(m, l, &t);
	} else if (!h->closed && h->uses == uses && cell_node(m->cell, h->instance) == NULL) {
		/* The open is repeated, and the node that the first answer named was deleted. */
		RB_REMOVE(handle_tree, h->index, h);
		h->instance = instance;
		CHECK(RB_INSERT(handle_tree, h->index, h) == NULL);
	} else if (h->closed || h->instance != instance || h->uses != uses) {
		return ERROR_INVALID_ARGUMENT; /* the number was used before */
	}
	token = output_alloc(m, HANDLE_TOKEN_BYTES);
	handle_seal(&t, cell_meta(m->cell)->handle_key, token);
	*ret_token = (struct bytes){token, HANDLE_TOKEN_BYTES};
	return ERROR_OK;
}

void handles_clear(struct lease *l)
{
	struct open_handle *h = l->handles, *next;

	HASH_CLEAR(hh, l->handles);
	for (; h != NULL; h = next) {
		next = h->hh.next;
		if (!h->closed)
			RB_REMOVE(handle_tree, h->index, h);
		free(h);
	}
	l->open_handles = 0;
	l->closed = l->rebuilt = (struct handle_queue){0};
}
