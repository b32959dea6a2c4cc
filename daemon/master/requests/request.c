/* What the handlers share: names, repeated requests, proposals and their results. */
#include "master/master_internal.h"
#include "master/calls/storage_full.h"

#include <inttypes.h>
#include <stdio.h>

#include "wire/path.h"

/* Longest asked name that is shown in an error: no cell has a longer one. */
#define WRONG_CELL_SHOWN_BYTES 64u

const char only_gateways[] = "only ZooKeeper's clients change and lock znodes, through a gateway";

/* ---- names ---------------------------------------------------------------------------------- */

/* Returns "this is cell a, not b", or NULL if the name cannot be shown. For one reply. */
static const char *wrong_cell(struct master *m, struct bytes asked)
{
	const size_t size = 256;
	struct bytes own = cell_meta(m->cell)->name;
	char *text = output_alloc(m, size);

	if (asked.size > WRONG_CELL_SHOWN_BYTES || !text_valid(asked))
		return NULL;
	snprintf(text, size, "this is cell %.*s, not %.*s: correct the name, or ask its servers",
		 (int)own.size, (const char *)own.data, (int)asked.size, (const char *)asked.data);
	return text;
}

/* Returns the same for a request to another cell of the same name. */
static const char *other_cell(struct master *m)
{
	const size_t size = 256;
	struct bytes own = cell_meta(m->cell)->name;
	char *text = output_alloc(m, size);

	snprintf(text, size,
		 "this replica is of another cell that is also called %.*s: it was "
		 "recreated, or made twice",
		 (int)own.size, (const char *)own.data);
	return text;
}

bool cell_matches(struct master *m, struct inbound *in)
{
	struct reply refusal = {.kind = in->r->kind, .error = ERROR_WRONG_CELL};
	struct bytes name = in->r->cell, id = in->r->cell_id;
	const char *why;

	if (name.size > 0 && !bytes_equal(name, cell_meta(m->cell)->name))
		why = wrong_cell(m, name);
	else if (id.size > 0 && !bytes_equal(id, output_cell_id(m)))
		why = other_cell(m);
	else
		return true;
	refusal.cell_id = output_cell_id(m);
	if (why != NULL)
		refusal.message = bytes_of_text(why);
	reply_with(m, in->call, false, &refusal);
	return false;
}

/* "local" is the nearby cell, whatever its name (Chubby section 2.3). */
static bool is_own_cell(const struct master *m, struct bytes name)
{
	return bytes_equal(name, bytes_of_text("local")) ||
	       bytes_equal(name, cell_meta(m->cell)->name);
}

enum error path_inside(const struct master *m, struct bytes full, struct bytes *ret_inner,
		       const char **ret_why)
{
	struct bytes cell, inner;

	if (path_parse(full, &cell, &inner, ret_why) != ERROR_OK)
		return ERROR_INVALID_PATH;
	if (!is_own_cell(m, cell))
		return ERROR_WRONG_CELL;
	*ret_inner = inner;
	return ERROR_OK;
}

bool path_resolve(struct master *m, struct inbound *in, struct bytes full, struct bytes *ret_inner)
{
	const char *why = NULL;
	enum error e = path_inside(m, full, ret_inner, &why);
	struct bytes cell, inner;

	if (e == ERROR_WRONG_CELL && path_parse(full, &cell, &inner, &why) == ERROR_OK)
		why = wrong_cell(m, cell);
	if (e != ERROR_OK)
		reply_error(m, in->call, in->r->kind, e, why);
	else
		in->path = *ret_inner;
	return e == ERROR_OK;
}

bool path_resolve_shown(struct master *m, struct inbound *in, struct bytes full,
			struct bytes *ret_inner)
{
	struct bytes cell, inner;
	const struct node *n;

	if (!path_split_long(full, &cell, &inner) || !is_own_cell(m, cell) ||
	    cell_node_nearest(m->cell, inner)->znode == NULL)
		return path_resolve(m, in, full, ret_inner);
	n = cell_node_shown_at(m->cell, inner);
	in->path = *ret_inner = n != NULL ? n->path : inner;
	return true;
}

/* ---- numbered requests ---------------------------------------------------------------------- */

/*
 * A number that was answered before gets its answer again, whatever has happened since; nothing is
 * proposed. Numbers outside the window are refused before they cost a log write.
 */
bool request_repeated(struct master *m, struct inbound *in)
{
	struct open_call repeat = {
		.call = in->call,
		.kind = in->r->kind,
		.method = in->method,
		.session = in->r->session,
	};
	struct result r;
	enum error e;

	if (in->r->number == 0)
		return false;
	e = cell_stored_result(m->cell, in->r->session, in->r->number, in->r->lowest_unanswered,
			       in->method->entry, &r);
	if (e == ERROR_NOT_FOUND)
		return false;
	if (e != ERROR_OK) {
		reply_error(m, in->call, in->r->kind, e,
			    e == ERROR_INVALID_ARGUMENT
				    ? "this number was used for another kind of request"
				    : NULL);
		return true;
	}
	if (in->method->repeat == NULL || in->method->repeat(m, in, &repeat))
		reply_to_result(m, in->at, &repeat, &r);
	return true;
}

/* ---- proposals and their results ------------------------------------------------------------ */

/* Returns the guest of a Change that may have to wait before it is proposed, or NULL. */
static struct lease *paced_guest(struct master *m, const struct entry *e)
{
	struct lease *guest = e->kind == ENTRY_CHANGE ? lease_find(m, e->session) : NULL;

	return guest != NULL && guest_change_is_paced(m, guest, e) ? guest : NULL;
}

struct open_call *propose_for(struct master *m, struct inbound *in, struct entry *e)
{
	bool always = e->kind == ENTRY_RELEASE || e->kind == ENTRY_CANCEL ||
		      e->kind == ENTRY_CLOSE || e->kind == ENTRY_SESSION_END ||
		      change_ends_guest(e);
	/* The end of a session need not wait for its changes: the cell refuses them after it. The
	 * entries of a guest have an order of their own. */
	struct lease *session = e->kind != ENTRY_SESSION_END && e->session.n != 0 &&
						!in->method->is_of_gateways
					? in->lease
					: NULL;
	struct lease *guest = paced_guest(m, e);
	struct admission *caller = admission_of(m, in, e);
	const bool is_full = !admission_has_room(caller, &m->calls, m->config.limits.pending,
						 in->method->is_of_gateways) ||
			     (guest != NULL &&
			      !pacing_admits_guest(&m->cache.pacing, guest->cache.waiting > 0));

	if (!always && is_full)
		hit_by_request(&m->limit_hits, HIT_CELL_CHANGES, m->config.limits.pending, in->r);
	/* A gateway disconnects the client of a call that fails, and its return would cost another
	 * entry. Its session core sends this call again instead. */
	if (!always && in->method->is_of_gateways &&
	    (is_full || quota_is_reached(in->lease->quota, QUOTA_PENDING))) {
		m->limited[QUOTA_PENDING] += !is_full;
		if (!is_full)
			hit_by_request(&m->limit_hits, HIT_CHANGES, MASTER_PENDING_OF_ONE_MAX,
				       in->r);
		reply_error(m, in->call, in->r->kind, ERROR_UNAVAILABLE,
			    "too many operations are under way; send the request again");
		return NULL;
	}
	if (!always && is_full) {
		reply_error(m, in->call, in->r->kind, ERROR_RESOURCE_EXHAUSTED,
			    "too many operations are under way; try again");
		return NULL;
	}
	if (!always && (!quota_allows(m, in, QUOTA_PENDING) ||
			(!in->method->is_of_gateways && !change_has_room(m, in, e))))
		return NULL;
	/* A close has asked before it closed its handle. */
	if (always && e->kind != ENTRY_CLOSE && !quota_allows_giving_back(m, in))
		return NULL;
	if ((e->kind == ENTRY_RELEASE || e->kind == ENTRY_CANCEL) && !release_has_room(m, in, e))
		return NULL;
	e->guard_grant = in->guard;
	/* A replica of an earlier release would skip an entry with an unknown field. */
	if (cell_meta(m->cell)->format >= CELL_FORMAT_REPORTS)
		e->report = hold_report_pack(in->r->report);
	if (session != NULL && cell_meta(m->cell)->format >= CELL_FORMAT_ORDER)
		order_chain(&session->order, in->r, e);
	if (guest != NULL)
		session = guest;
	caller->latest_origin = propose_in_order(m, in->at, e, session);
	return call_pend(m, in, caller->latest_origin);
}

struct reply plain_reply(struct master *m, const struct open_call *c, const struct result *r)
{
	struct reply out = {
		.kind = c->kind,
		.error = r->error,
		.generation = r->generation,
		.revision = r->revision.n,
	};
	char text[64];

	if (r->error == ERROR_GENERATION_MISMATCH) {
		snprintf(text, sizeof(text), "it is %" PRIu64 " now", r->generation);
		out.message = output_copy(m, bytes_of_text(text));
	}
	if (r->error == ERROR_WRONG_KIND)
		out.message = bytes_of_text(only_gateways);
	return out;
}

void reply_to_result(struct master *m, const struct moment *at, const struct open_call *c,
		     const struct result *r)
{
	if (r->error == ERROR_RESOURCE_EXHAUSTED)
		hit_by_client(&m->limit_hits,
			      c->kind == MESSAGE_CLAIM ? HIT_CLAIMS : HIT_NODE_USERS, 0, c->quota);
	if (r->error == ERROR_STORAGE_FULL && c->kind != MESSAGE_CHANGE) {
		reply_storage_full(m, c, r);
	} else if (c->method->reply != NULL) {
		c->method->reply(m, at, c, r);
	} else {
		const struct reply out = plain_reply(m, c, r);

		reply_with(m, c->call, false, &out);
	}
}
