/* Keeps the numbered nodes of the canon, and checks against them what their makers are told. */
#include "apps/watcher.h"

#include <string.h>

struct sim_numbered {
	struct numbered_mark mark;
	uint64_t number;
};

struct sim_numbers {
	struct sim_numbered *nodes; /* owned; in the order of their making */
	uint64_t count;
};

struct sim_numbers *sim_numbers_new(void)
{
	return mem_zalloc(sizeof(struct sim_numbers));
}

void sim_numbers_free(struct sim_numbers *k)
{
	free(k->nodes);
	free(k);
}

/* Returns the number of the node that was made with this mark; 0: none was. */
static uint64_t number_of(const struct sim_numbers *k, const struct numbered_mark *mark)
{
	for (uint64_t i = 0; i < k->count; i++) {
		if (memcmp(&k->nodes[i].mark, mark, sizeof(*mark)) == 0)
			return k->nodes[i].number;
	}
	return 0;
}

void sim_numbers_created(struct world *w, const struct node *n)
{
	const size_t prefix = strlen(WATCHER_NUMBERED);
	struct sim_numbers *k = w->apps->numbers;
	struct sim_numbered made = {0};

	if (n == NULL || n->path.size != prefix + CELL_NUMBER_DIGITS ||
	    memcmp(n->path.data, WATCHER_NUMBERED, prefix) != 0)
		return;
	CHECK(n->contents.size == sizeof(made.mark));
	memcpy(&made.mark, n->contents.data, sizeof(made.mark));
	for (size_t i = prefix; i < n->path.size; i++)
		made.number = made.number * 10 + (uint64_t)(n->path.data[i] - '0');
	if (number_of(k, &made.mark) != 0)
		sim_fail(w, "numbers: a create of a%u takes effect twice", made.mark.app);
	if (k->count > 0 && made.number <= k->nodes[k->count - 1].number)
		sim_fail(w, "numbers: %llu is given after %llu", (unsigned long long)made.number,
			 (unsigned long long)k->nodes[k->count - 1].number);
	k->nodes = mem_realloc_array(k->nodes, k->count + 1, sizeof(*k->nodes));
	k->nodes[k->count++] = made;
}

void sim_check_numbers(struct world *w, struct sim_app *a, const struct watcher_slot *s,
		       const struct reply *r)
{
	uint64_t told = r->error == ERROR_OK ? r->multi.first_number : 0;

	for (uint32_t i = 0; i < s->request.multi.count; i++) {
		uint64_t made;

		if (!wire_multi_is_numbered(s->ops[i].kind))
			continue;
		made = number_of(w->apps->numbers, &s->marks[i]);
		if (r->error != ERROR_OK) {
			if (r->has_failed_op && made != 0)
				sim_fail(w, "numbers: a multi of a%u is refused, and made a node",
					 a->index);
			continue;
		}
		if (made == 0 || made != told++)
			sim_fail(w, "numbers: a%u made the node %llu, and is told %llu", a->index,
				 (unsigned long long)made, (unsigned long long)told - 1);
		if (wire_multi_is_ephemeral(s->ops[i].kind)) {
			a->watcher->kept = made;
			a->watcher->kept_at = r->revision;
		}
	}
}

void sim_check_kept(struct world *w, const struct sim_app *a, const struct cell *c)
{
	uint8_t text[CELL_NUMBERED_PATH_BYTES];
	const struct sim_watcher *k = a->watcher;

	if (k == NULL || k->kept == 0 || cell_meta(c)->revision.n < k->kept_at)
		return;
	if (cell_node_at(c, numbered_path(bytes_of_text(WATCHER_NUMBERED), k->kept, text)) == NULL)
		sim_fail(w, "numbers: a%u believes in its session, and its node %llu is gone",
			 a->index, (unsigned long long)k->kept);
}
