#include "roster.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

/* Sessions that lose the cell together expire within one default lease, which this exceeds. */
#define WINDOW_NS (15 * NS_PER_S)
/* After a restore, a watcher may reconnect this much earlier than the last members. */
#define SETTLE_NS (3 * NS_PER_S)

struct roster_member *roster_list_add(struct roster_list *l, const char *name, const char *value)
{
	l->items = mem_realloc_array(l->items, l->count + 1, sizeof(*l->items));
	l->items[l->count] = (struct roster_member){.name = mem_strdup(name),
						    .value = mem_strdup(value)};
	return &l->items[l->count++];
}

static void list_forget(struct roster_list *l, int64_t before_ns)
{
	size_t left = 0;

	for (size_t i = 0; i < l->count; i++) {
		if (l->items[i].vanished_ns >= before_ns) {
			l->items[left++] = l->items[i];
		} else {
			free(l->items[i].name);
			free(l->items[i].value);
		}
	}
	l->count = left;
}

static void list_replace(struct roster_list *l, struct roster_list next)
{
	list_forget(l, TIME_NEVER);
	free(l->items);
	*l = next;
}

static int by_name(const void *a, const void *b)
{
	return strcmp(((const struct roster_member *)a)->name,
		      ((const struct roster_member *)b)->name);
}

static void vanished_note(struct roster *r, const struct roster_list *next, int64_t now_ns)
{
	for (size_t i = 0; i < r->exact.count; i++) {
		struct roster_member *m = &r->exact.items[i];

		if (next->count > 0 &&
		    bsearch(m, next->items, next->count, sizeof(*m), by_name) != NULL)
			continue;
		m = roster_list_add(&r->vanished, m->name, m->value);
		m->vanished_ns = now_ns;
		m->count_before = r->exact.count;
	}
	/* A replaced member stays in `vanished`, because it may record the peak. */
	for (size_t i = 0; i < r->vanished.count; i++) {
		struct roster_member *m = &r->vanished.items[i];

		for (size_t k = 0; k < next->count && !m->is_replaced; k++)
			m->is_replaced = by_name(m, &next->items[k]) == 0 ||
					 strcmp(m->value, next->items[k].value) == 0;
	}
}

static void keeping_decide(struct roster *r, int64_t now_ns)
{
	if (r->peak == 0) {
		list_forget(&r->vanished, now_ns - WINDOW_NS);
		for (size_t i = 0; i < r->vanished.count; i++) {
			const size_t count = r->vanished.items[i].count_before;

			if (count > 2 * r->exact.count && count > r->peak)
				r->peak = count;
		}
		r->until_ns = now_ns + r->keep_ns;
	} else if (r->exact.count >= r->peak || now_ns >= r->until_ns) {
		list_forget(&r->vanished, TIME_NEVER);
		r->peak = 0;
	}
}

bool roster_update(struct roster *r, const struct roster_list *exact, int64_t now_ns)
{
	const bool was_keeping = r->peak > 0;
	struct roster_list shown = {0};
	bool has_changed;

	if (exact != NULL) {
		if (r->keep_ns > 0)
			vanished_note(r, exact, now_ns);
		list_replace(&r->exact, *exact);
	}
	keeping_decide(r, now_ns);
	for (size_t i = 0; i < r->exact.count; i++)
		roster_list_add(&shown, r->exact.items[i].name, r->exact.items[i].value);
	for (size_t i = 0; r->peak > 0 && i < r->vanished.count; i++) {
		const struct roster_member *m = &r->vanished.items[i];

		if (!m->is_replaced)
			roster_list_add(&shown, m->name, m->value);
	}
	if (shown.count > 1)
		qsort(shown.items, shown.count, sizeof(*shown.items), by_name);
	has_changed = shown.count != r->shown.count;
	for (size_t i = 0; i < shown.count && !has_changed; i++)
		has_changed = by_name(&shown.items[i], &r->shown.items[i]) != 0 ||
			      strcmp(shown.items[i].value, r->shown.items[i].value) != 0;
	if (r->keep_ns > 0 && !was_keeping && shown.count + 1 < r->shown.count &&
	    4 * shown.count < 3 * r->shown.count)
		r->settled_ns = now_ns + SETTLE_NS;
	list_replace(&r->shown, shown);
	return has_changed;
}

void roster_release(struct roster *r)
{
	list_replace(&r->exact, (struct roster_list){0});
	list_replace(&r->shown, (struct roster_list){0});
	list_replace(&r->vanished, (struct roster_list){0});
}
