/* Finds out who belongs to the cell, when several replicas answer. One that was removed hears
 * nothing any more, and still names the members that it knew last. */
#include "admin.h"

bool status_counts(const struct wire_replica_status *s)
{
	return s->voting || s->state == WIRE_REPLICA_LOST;
}

bool status_takes_part(const struct wire_replica_status *s)
{
	return s->state == WIRE_REPLICA_FOLLOWER || s->state == WIRE_REPLICA_CANDIDATE ||
	       s->state == WIRE_REPLICA_MASTER;
}

static const struct wire_replica_status *word_about(const struct asked *a, struct replica_id id)
{
	for (uint32_t i = 0; i < a->reply.status.replica_count; i++) {
		if (replica_equal(a->reply.status.replicas[i].id, id))
			return &a->reply.status.replicas[i];
	}
	return NULL;
}

const struct wire_replica_status *status_own_word(const struct asked *a)
{
	return word_about(a, a->reply.status.replica);
}

bool status_leads(const struct asked *a)
{
	return a->answered && a->reply.status.master.n != 0 &&
	       replica_equal(a->reply.status.master, a->reply.status.replica);
}

const char status_foreign[] =
	"the replica at this address belongs to another cell of the same name";
const char status_make_once[] =
	"run `chubbyd init` once, and give each machine one of the directories that it creates; if "
	"the cell was recreated, stop the replicas of the former one";

/* Tells whose answer counts more: a master's before others, then that of a replica that does not
 * know itself as removed, and among equals that with the newest history. */
static bool knows_better(const struct asked *a, const struct asked *b)
{
	const struct wire_replica_status *own = status_own_word(a), *other = status_own_word(b);

	if (status_leads(a) != status_leads(b))
		return status_leads(a);
	if (!status_leads(a) && (own != NULL) != (other != NULL))
		return own != NULL;
	if (!status_leads(a) && own != NULL && own->chosen_slot != other->chosen_slot)
		return own->chosen_slot > other->chosen_slot;
	return a->reply.epoch.n > b->reply.epoch.n;
}

/* Tells whether the two replicas belong to different cells.
 * Replicas of 0.2.1 and before send no id. */
static bool is_of_other_cell(const struct asked *a, const struct asked *known)
{
	struct bytes own = a->reply.cell_id, id = known->reply.cell_id;

	return own.size > 0 && id.size > 0 && !bytes_equal(own, id) &&
	       bytes_equal(a->reply.status.cell, known->reply.status.cell);
}

const struct asked *status_two_cells(const struct asked asked[], uint32_t count,
				     const struct asked *known)
{
	for (uint32_t i = 0; i < count; i++) {
		const struct reply *r = &asked[i].reply;

		if (asked[i].foreign &&
		    (!status_leads(known) || replica_equal(r->status.master, r->status.replica)))
			return &asked[i];
	}
	return NULL;
}

const struct asked *status_members(struct asked asked[], uint32_t count)
{
	const struct asked *known = NULL;

	for (uint32_t i = 0; i < count; i++) {
		if (asked[i].answered && (known == NULL || knows_better(&asked[i], known)))
			known = &asked[i];
	}
	for (uint32_t i = 0; i < count; i++) {
		struct asked *a = &asked[i];

		a->removed = false;
		if (known == NULL)
			continue;
		a->foreign |= a->answered && is_of_other_cell(a, known);
		if (a->foreign) {
			a->answered = false;
			a->error.code = CHUBBY_UNAVAILABLE;
			snprintf(a->error.message, sizeof(a->error.message), "%s", status_foreign);
		}
		/* A newer member may have its number by now. */
		a->removed = a->answered && (status_own_word(a) == NULL ||
					     word_about(known, a->reply.status.replica) == NULL);
	}
	return known;
}

bool status_tells_removed(const struct asked asked[], uint32_t i)
{
	for (uint32_t k = 0; k < i; k++) {
		if (asked[k].removed &&
		    replica_equal(asked[k].reply.status.replica, asked[i].reply.status.replica))
			return false;
	}
	return asked[i].removed;
}
