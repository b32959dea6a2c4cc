/* Proposes the derived capacity, an operator's override, and directory quotas. */
#include "master/master_internal.h"

#include <inttypes.h>
#include <stdio.h>

/* Free disk space changes all the time. Only a change by this fraction is worth a log entry. */
#define HYSTERESIS_DIVISOR 16
#define PROPOSALS_APART_NS NS_PER_S

static bool capacity_is_outdated(const struct master *m)
{
	const struct cell_meta *meta = cell_meta(m->cell);
	const uint64_t wanted = m->capacity.bytes, stored = meta->space.derived_bytes;

	return wanted != 0 && meta->format >= CELL_FORMAT_SPACE &&
	       (wanted > stored ? wanted - stored : stored - wanted) > stored / HYSTERESIS_DIVISOR;
}

void master_set_capacity(struct master *m, uint64_t bytes)
{
	struct derived_capacity *d = &m->capacity;

	if (bytes != 0 && bytes < CELL_CAPACITY_MIN_BYTES)
		bytes = CELL_CAPACITY_MIN_BYTES;
	d->bytes = bytes < CELL_SPACE_MAX ? bytes : CELL_SPACE_MAX;
	if (m->serving && capacity_is_outdated(m))
		timers_set(&m->timers, &d->timer,
			   d->not_before_ns > m->session_now_ns ? d->not_before_ns
								: m->session_now_ns);
}

void capacity_propose(struct master *m, const struct moment *at)
{
	struct entry e = {.kind = ENTRY_CAPACITY,
			  .guard_epoch = m->epoch,
			  .capacity.bytes = m->capacity.bytes};

	if (!capacity_is_outdated(m) || m->session_now_ns < m->capacity.not_before_ns)
		return;
	m->capacity.not_before_ns = m->session_now_ns + PROPOSALS_APART_NS;
	propose(m, at, &e);
}

/* `trouble` says what is wrong with the request; NULL: nothing. The entry is bound to the epoch,
 * so that it cannot overwrite a limit that was set through a later master. */
static void limit_propose(struct master *m, struct inbound *in, struct entry *e,
			  const char *trouble)
{
	e->guard_epoch = m->epoch;
	if (cell_meta(m->cell)->format < CELL_FORMAT_SPACE)
		reply_error(
			m, in->call, in->r->kind, ERROR_UNIMPLEMENTED,
			"this cell has a capacity and quotas only after `chubby upgrade finish`");
	else if (trouble != NULL)
		reply_error(m, in->call, in->r->kind, ERROR_INVALID_ARGUMENT, trouble);
	else
		propose_for(m, in, e);
}

void set_capacity_request(struct master *m, struct inbound *in)
{
	struct entry e = {.kind = ENTRY_CAPACITY,
			  .capacity = {.bytes = in->r->set_capacity.bytes, .is_override = true}};

	limit_propose(m, in, &e,
		      capacity_is_sound(e.capacity.bytes) ? NULL
							  : "a capacity is from 1 MiB to 1 PiB");
}

void set_quota_request(struct master *m, struct inbound *in)
{
	const struct request *r = in->r;
	struct entry e = {.kind = ENTRY_QUOTA,
			  .quota = {.has_bytes = r->set_quota.has_bytes,
				    .has_nodes = r->set_quota.has_nodes,
				    .limit = {r->set_quota.bytes, r->set_quota.nodes}}};
	const bool is_sound = r->set_quota.bytes <= CELL_SPACE_MAX &&
			      r->set_quota.nodes <= CELL_SPACE_MAX;

	if (path_resolve(m, in, r->set_quota.path, &e.quota.path))
		limit_propose(m, in, &e,
			      is_sound ? NULL : "a quota is at most 2^50 bytes or nodes");
}

void set_quota_applied(struct master *m, const struct moment *at, const struct open_call *c,
		       const struct result *r)
{
	struct reply out = plain_reply(m, c, r);

	if (r->error == ERROR_TOO_LARGE)
		out.message = bytes_of_text("a cell has at most 1,024 quotas, whose paths total at "
					    "most 64 KiB: remove another quota first");
	if (r->error == ERROR_NOT_FOUND)
		out.message = bytes_of_text("create the directory before you set its quota");
	reply_with(m, c->call, false, &out);
}

void set_capacity_detail(const struct request *r, char text[AUDIT_DETAIL_BYTES])
{
	snprintf(text, AUDIT_DETAIL_BYTES, "bytes=%" PRIu64, r->set_capacity.bytes);
}

void set_quota_detail(const struct request *r, char text[AUDIT_DETAIL_BYTES])
{
	char bytes[24] = "unchanged", nodes[24] = "unchanged";

	if (r->set_quota.has_bytes)
		snprintf(bytes, sizeof(bytes), "%" PRIu64, r->set_quota.bytes);
	if (r->set_quota.has_nodes)
		snprintf(nodes, sizeof(nodes), "%" PRIu64, r->set_quota.nodes);
	snprintf(text, AUDIT_DETAIL_BYTES, "bytes=%s nodes=%s", bytes, nodes);
}
