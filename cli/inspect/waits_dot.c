/* Writes the waits for Graphviz: sessions point to the locks that they await, and locks to their
 * holders. Names of vertices are numbers, so the texts of users stand only in labels. */
#include <inttypes.h>

#include "base/utf8.h"
#include "waits.h"

/* Prints a text between quotation marks. Graphviz reads escapes and entities of HTML there. */
static void print_label(struct bytes b)
{
	char *text = bytes_to_text(b);
	const size_t size = utf8_make_printable(text, b.size);

	for (size_t i = 0; i < size; i++) {
		if (text[i] == '"' || text[i] == '\\')
			putchar('\\');
		putchar(text[i]);
		if (text[i] == '&')
			printf("amp;");
	}
	free(text);
}

static void print_end(bool in_cycle)
{
	printf("%s];\n", in_cycle ? ", color=red, fontcolor=red, penwidth=2" : "");
}

static void print_session(const struct wait_graph *g, const struct graph_session *s)
{
	printf("  s%" PRIu64 " [label=\"session %" PRIu64, s->id, s->id);
	if (s->first_party != GRAPH_NONE) {
		const struct wire_lock_party *p = g->parties[s->first_party].who;

		printf("\\n");
		if (p->pid != 0)
			printf("pid %" PRIu32 " at ", p->pid);
		print_label(p->host);
		printf("\\n");
		print_label(p->command);
	}
	printf("\"");
	print_end(s->in_cycle);
	if (s->outer == GRAPH_NONE)
		return;
	printf("  s%" PRIu64 " -> s%" PRIu64 " [label=\"runs\"", g->sessions[s->outer].id, s->id);
	print_end(s->outer_in_cycle);
}

static void print_edge(const struct graph_party *p)
{
	const uint64_t session = p->who->session.n, lock = p->lock->instance;

	if (p->holds)
		printf("  l%" PRIu64 " -> s%" PRIu64 " [label=\"held", lock, session);
	else
		printf("  s%" PRIu64 " -> l%" PRIu64 " [style=%s, label=\"%s, position %td",
		       session, lock, p->who->probe || p->takes_turns ? "dotted" : "dashed",
		       p->who->probe ? "probes" : "waits", p->who - p->lock->waiters + 1);
	printf(", %s%s", mode_name(p->who->mode), p->who->owner.size > 0 ? "\\n" : "");
	print_label(p->who->owner);
	printf("\"");
	print_end(p->in_cycle);
}

void print_dot(const struct waits *w)
{
	printf("digraph waits {\n");
	for (size_t i = 0; i < w->lock_count; i++) {
		printf("  l%" PRIu64 " [shape=box, label=\"", w->locks[i].instance);
		print_label(w->locks[i].path);
		printf("\"];\n");
	}
	for (uint32_t i = 0; i < w->graph.session_count; i++)
		print_session(&w->graph, &w->graph.sessions[i]);
	for (uint32_t i = 0; i < w->graph.party_count; i++)
		print_edge(&w->graph.parties[i]);
	printf("}\n");
}
