/* Judges, at the end of a run, what apps were told and the canon knows. */
#include "checks/app_history.h"

/* In some seeds the beginning is also searched, without using the revisions. */
#define SEARCH_EVERY 8
#define SEARCH_ANSWERED 12
#define SEARCH_OPEN_MAX 6
#define SEARCH_BUDGET 200000

/* Returns whether an answer tells of the operation already; adds the place within the revision,
 * which answers do not tell. */
static bool is_told(struct sim_history *k, const struct lin_op *t)
{
	for (uint32_t i = 0; i < k->told.count; i++) {
		struct lin_op *op = &k->told.ops[i];

		if (op->revision != t->revision || op->object != t->object || op->outcome != LIN_OK)
			continue;
		if (op->verb == LIN_CAS ? t->verb != LIN_WRITE
					: op->verb != t->verb || op->who != t->who)
			continue;
		op->place = t->place;
		return true;
	}
	return false;
}

static bool changes_nothing(const struct lin_op *op)
{
	return op->outcome == LIN_NO || op->verb == LIN_READ || op->verb == LIN_CHECK;
}

/* Returns when the last of the first few answers was given; LIN_NEVER if there are not so many. */
static int64_t beginning_ends(const struct lin_history *h, uint32_t object)
{
	uint32_t answered = 0;

	for (uint32_t i = 0; i < h->count; i++) {
		answered += h->ops[i].object == object && h->ops[i].answered_ns != LIN_NEVER;
		if (answered == SEARCH_ANSWERED)
			return h->ops[i].answered_ns;
	}
	return LIN_NEVER;
}

/* Returns the lowest revision of the operations that surely came after this instant. */
static uint64_t later_from(const struct lin_history *h, uint32_t object, int64_t end_ns)
{
	uint64_t from = UINT64_MAX;

	for (uint32_t i = 0; i < h->count; i++) {
		const struct lin_op *op = &h->ops[i];

		if (op->object == object && op->asked_ns > end_ns && op->revision != 0 &&
		    op->revision < from)
			from = op->revision;
	}
	return from;
}

static void search_beginning(struct world *w, uint32_t object)
{
	const struct lin_history *h = &w->apps->history->told;
	int64_t end_ns = beginning_ends(h, object);
	uint64_t from = later_from(h, object, end_ns);
	struct lin_history beginning = {0};
	struct lin_report report;
	uint32_t open = 0;

	for (uint32_t i = 0; i < h->count; i++) {
		struct lin_op op = h->ops[i];

		if (op.object != object || op.asked_ns > end_ns || op.revision > from)
			continue;
		if (op.answered_ns > end_ns && op.outcome == LIN_OK && !changes_nothing(&op))
			op.outcome = LIN_UNKNOWN;
		if (op.answered_ns > end_ns)
			op.answered_ns = LIN_NEVER;
		/* Leaves out a call without an answer that changes nothing, unless it waits in the
		 * queue. */
		if (op.answered_ns == LIN_NEVER && changes_nothing(&op) && !op.waits)
			continue;
		open += op.outcome == LIN_UNKNOWN;
		lin_add(&beginning, &op);
	}
	if (end_ns != LIN_NEVER && open <= SEARCH_OPEN_MAX) {
		w->apps->searched++;
		if (lin_search(&beginning, object, SEARCH_BUDGET, &report) == LIN_WRONG)
			sim_fail(w, "linearizability of the beginning of %c%u: %s",
				 sim_node_letter(object), sim_node_index(object), report.why);
	}
	lin_release(&beginning);
}

void sim_history_judge(struct world *w)
{
	struct sim_history *k = w->apps->history;
	struct lin_report report;

	/* test/lin assumes a cell that begins empty, and in which a free lock can be had. */
	if (w->options->origin != NULL)
		return;
	sim_history_queues_end(w);
	for (uint32_t i = 0; i < k->canon.count; i++)
		if (!is_told(k, &k->canon.ops[i]))
			lin_add(&k->told, &k->canon.ops[i]);
	for (uint32_t object = 0; object < HISTORY_OBJECTS; object++)
		if (lin_witness(&k->told, object, LIN_BUDGET, &report) != LIN_FINE)
			sim_fail(w, "linearizability of %c%u: %s", sim_node_letter(object),
				 sim_node_index(object), report.why);
	for (uint32_t object = 0; w->seed % SEARCH_EVERY == 0 && object < HISTORY_OBJECTS; object++)
		search_beginning(w, object);
	w->apps->judged = k->told.count;
}
