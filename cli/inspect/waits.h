/* The waits in the cell: deadlocks.c asks for them, and waits_show.c shows them. */
#ifndef CHUBBY_CLI_WAITS_H
#define CHUBBY_CLI_WAITS_H

#include "inspect.h"
#include "common/cli.h"
#include "admin/deadlocks/wait_graph.h"

/* One listing of the locks that have waiters. It owns all that it points to. */
struct waits {
	struct arena arena;
	struct wire_lock_status *locks;
	size_t lock_count;
	struct wait_graph graph;
	int64_t now_unix_ms;
};

void print_circles(const struct waits *w);
json_t *json_of_circles(const struct waits *w);
void print_own_cycles(const struct waits *w);
json_t *json_of_own_cycles(const struct waits *w);
void print_graph(const struct waits *w);
void print_dot(const struct waits *w); /* waits_dot.c */

#endif
