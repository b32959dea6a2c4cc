/* Describes the replicas to admin/replicas/quorum.h, from their status replies. What a replica says
 * about itself is newer than what others say about it. */
#include "admin.h"

const char status_certificate_advice[] = "use --tls, or set CHUBBY_TLS";

const struct asked *status_answer_of(const struct asked asked[], uint32_t count,
				     struct replica_id id)
{
	for (uint32_t i = 0; i < count; i++) {
		if (asked[i].answered && !asked[i].removed &&
		    replica_equal(asked[i].reply.status.replica, id))
			return &asked[i];
	}
	return NULL;
}

static void describe(struct quorum_replica *r, const struct wire_replica_status *s)
{
	r->unreachable = s->state == WIRE_REPLICA_UNKNOWN;
	r->passive = !status_takes_part(s) || s->trouble_kind == WIRE_TROUBLE_STATE_DIFFERS;
	r->disk_hung = s->disk_hung;
	r->disk_ns = s->disk_write_ns;
	r->lacks_master = s->partitioned;
	r->behind = s->behind_ns > 0;
	r->stopping = s->stopping;
}

struct quorum_view status_view_of(const struct reply *r)
{
	struct quorum_view view = {.master = r->status.master};

	for (; view.count < r->status.replica_count && view.count < MEMBERS_MAX; view.count++) {
		const struct wire_replica_status *s = &r->status.replicas[view.count];

		view.replicas[view.count].id = s->id;
		view.replicas[view.count].voting = status_counts(s);
		describe(&view.replicas[view.count], s);
	}
	return view;
}

static uint32_t unheard_by(const struct quorum_view *view, const struct reply *r)
{
	uint32_t set = 0;

	for (uint32_t i = 0; i < r->status.replica_count; i++) {
		if (r->status.replicas[i].state == WIRE_REPLICA_UNKNOWN)
			set |= quorum_set_of(view, r->status.replicas[i].id);
	}
	return set;
}

static bool wants_certificate(const struct asked asked[], uint32_t count, struct bytes address)
{
	for (uint32_t i = 0; i < count; i++) {
		if (!asked[i].answered && asked[i].error.code == CHUBBY_UNAUTHENTICATED &&
		    bytes_equal(bytes_of_text(asked[i].address), address))
			return true;
	}
	return false;
}

struct status_quorum status_quorum(const struct asked asked[], uint32_t count,
				   const struct asked *known)
{
	const struct reply *list = &known->reply;
	struct status_quorum q = {.view = status_view_of(list)};

	for (uint32_t i = 0; i < q.view.count; i++) {
		struct quorum_replica *r = &q.view.replicas[i];
		const struct asked *a = status_answer_of(asked, count, r->id);

		if (a != NULL) {
			describe(r, status_own_word(a));
			r->lacks_master |= !replica_equal(a->reply.status.master, q.view.master);
			r->unheard = unheard_by(&q.view, &a->reply);
			continue;
		}
		if (r->unreachable)
			continue;
		q.hidden |= 1u << i;
		/* A proxy that closes the connection looks like a port that wants TLS. */
		if (list->status.certificate_until_unix_s != 0 &&
		    wants_certificate(asked, count, list->status.replicas[i].address))
			q.wants_certificate |= 1u << i;
	}
	q.verdict = quorum_judge(&q.view, quorum_voters(&q.view), 0);
	/* Only the replicas know about the links between hidden ones. */
	if ((q.hidden & quorum_voters(&q.view)) != 0 &&
	    q.verdict.tolerates > list->status.tolerates)
		q.verdict.tolerates = list->status.tolerates;
	return q;
}
