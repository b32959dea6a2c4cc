/* chubby du: shows how much space a directory and its subdirectories use. */
#include "space.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"

static struct {
	bool all, summarize;
	uint64_t top;
} options = {.top = 100};

static const struct option_row option_rows[] = {
	OPTION_FLAG(options.all, "all", "list files as well as directories", .letter = 'a'),
	OPTION_FLAG(options.summarize, "summarize", "show only the total", .letter = 's'),
	OPTION_NUMBER(options.top, "top", 1, 1000000, "list the N largest entries; default 100"),
	{0},
};

/* The largest entries so far. All paths are owned. */
struct ranking {
	struct wire_usage total;
	struct wire_usage *entries; /* has room for twice options.top */
	size_t count;
	uint64_t omitted, hidden;
};

/* As in du(1), the figures of a node include the node itself. */
static struct wire_usage entry_copy(struct wire_usage u)
{
	u.path.data = mem_dup(u.path.data, u.path.size);
	u.bytes += u.own_bytes;
	u.nodes += u.own_bytes != 0;
	return u;
}

static void entry_release(struct wire_usage *u)
{
	free((void *)(uintptr_t)u->path.data);
}

static int largest_first(const void *left, const void *right)
{
	const struct wire_usage *a = left, *b = right;

	if (a->bytes != b->bytes)
		return a->bytes > b->bytes ? -1 : 1;
	return bytes_compare(a->path, b->path);
}

static void ranking_trim(struct ranking *k, uint64_t kept)
{
	qsort(k->entries, k->count, sizeof(k->entries[0]), largest_first);
	for (; k->count > kept; k->omitted++)
		entry_release(&k->entries[--k->count]);
}

static void ranking_add(struct ranking *k, const struct reply *page)
{
	entry_release(&k->total);
	k->total = entry_copy(page->usage.node);
	k->hidden += page->usage.hidden;
	for (uint32_t i = 0; i < page->usage.count; i++) {
		if (k->count == 2 * options.top)
			ranking_trim(k, options.top);
		k->entries[k->count++] = entry_copy(page->usage.entries[i]);
	}
}

static int ranking_read(const struct cli *c, struct chubby_operator *o, const char *path,
			struct ranking *k)
{
	char after[WIRE_PATH_MAX_BYTES + 1] = "";
	int status;

	do {
		const struct request r = {.kind = MESSAGE_USAGE,
					  .usage = {.path = bytes_of_text(path),
						    .after = bytes_of_text(after),
						    .children = !options.summarize,
						    .files = options.all}};
		struct arena arena;
		struct reply page;

		status = space_ask(c, o, &r, &arena, &page);
		after[0] = '\0';
		if (status == 0)
			ranking_add(k, &page);
		if (status == 0 && page.usage.next.size > 0)
			snprintf(after, sizeof(after), "%.*s", (int)page.usage.next.size,
				 (const char *)page.usage.next.data);
		arena_release(&arena);
	} while (after[0] != '\0');
	ranking_trim(k, options.top);
	return status;
}

static int ranking_show_json(const struct ranking *k)
{
	struct json_list list = {.name = "entries"};
	json_t *head = json_of_usage(&k->total);

	json_object_set_new(head, "omitted", json_integer((json_int_t)k->omitted));
	json_object_set_new(head, "hidden", json_integer((json_int_t)k->hidden));
	json_list_begin(&list, head);
	for (size_t i = 0; i < k->count; i++)
		json_list_add(&list, json_of_usage(&k->entries[i]));
	return json_list_end(&list);
}

static int ranking_show(const struct ranking *k)
{
	struct table t;

	usage_table_begin(&t);
	usage_table_add(&t, &k->total);
	for (size_t i = 0; i < k->count; i++)
		usage_table_add(&t, &k->entries[i]);
	table_end(&t);
	if (k->omitted > 0)
		say("smaller entries not listed: %" PRIu64 " (use --top to list more)", k->omitted);
	if (k->hidden > 0)
		say("entries that you may not read: %" PRIu64 " (the total includes them)",
		    k->hidden);
	return output_status();
}

static int du_main(const struct cli *c)
{
	struct ranking k = {0};
	struct chubby_operator *o;
	char root[128];
	int status;

	if (c->argument_count > 0 && c->arguments[0][0] == '\0') {
		say("du: the path is empty");
		return EXIT_USAGE;
	}
	status = operator_connect(c, &o);
	if (status != 0)
		return status;
	snprintf(root, sizeof(root), "/ls/%s", cell_in_paths(&c->settings));
	k.entries = mem_realloc_array(NULL, 2 * options.top, sizeof(k.entries[0]));
	status = ranking_read(c, o, c->argument_count > 0 ? c->arguments[0] : root, &k);
	if (status == 0)
		status = c->json ? ranking_show_json(&k) : ranking_show(&k);
	ranking_trim(&k, 0);
	entry_release(&k.total);
	free(k.entries);
	operator_close(o);
	return status;
}

const struct command command_du = {
	.name = "du",
	.group = "Nodes",
	.synopsis = "[PATH]",
	.summary = "show space usage by directory",
	.details = "Shows the total for PATH, then its subdirectories, largest first. PATH\n"
		   "defaults to the cell's root. Sizes include a fixed charge for each node.\n",
	.options = option_rows,
	.allows_slash = true,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = du_main,
};
