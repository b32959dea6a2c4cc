/* chubby ls: lists a directory. */
#include "files.h"

#include <inttypes.h>
#include <unistd.h>

static struct {
	bool long_format;
} options;

static const struct option_row option_rows[] = {
	OPTION_FLAG(options.long_format, "long",
		    "also show kind, size, generation, lock state and time", .letter = 'l'),
	{0},
};

/* Prints a name. Programs get it as it is. On a terminal, characters that turn the direction of
 * writing are left out: what stands behind them would look like another name. */
static void print_name(const char *name)
{
	if (isatty(STDOUT_FILENO))
		print_bytes(bytes_of_text(name));
	else
		fputs(name, stdout);
}

static void print_entry_long(const struct chubby_dir_entry *e)
{
	char modified[32];

	time_format(e->stat.modified_unix_ms, modified, sizeof(modified));
	printf("%-9s %8" PRIu32 "  gen %-6" PRIu64 " %-9s %s  ", kind_name(&e->stat),
	       looks_like_directory(&e->stat) ? e->stat.child_count : e->stat.size_bytes,
	       e->stat.contents_generation, mode_name((enum wire_lock_mode)e->stat.lock_mode),
	       modified);
}

static void entries_show(const struct cli *c, const struct chubby_dir *page, struct json_list *list)
{
	for (size_t i = 0; i < page->count; i++) {
		const struct chubby_dir_entry *e = &page->entries[i];

		if (c->json) {
			json_t *j = json_of_stat(&e->stat);

			json_object_set_new(j, "name", json_of_bytes(bytes_of_text(e->name)));
			json_list_add(list, j);
			continue;
		}
		if (options.long_format)
			print_entry_long(e);
		print_name(e->name);
		puts(looks_like_directory(&e->stat) ? "/" : "");
	}
}

static int list_refused(const struct chubby_error *e)
{
	if (e->code != CHUBBY_NOT_DIRECTORY)
		return node_refused(e);
	say("%s (`chubby cat` and `chubby stat` show files)", e->message);
	return error_exit_code((enum error)e->code);
}

static int list(const struct cli *c, struct chubby_handle *h, const void *context)
{
	struct json_list entries = {.name = "entries"};
	struct dir_cursor at = {.after = ""};
	int status = 0;

	while (status == 0 && !at.is_over) {
		const bool is_first = at.after[0] == '\0';
		struct chubby_error e;
		struct chubby_dir page;

		if (operator_read_dir_page(h, &at, &page, &e) != CHUBBY_OK)
			return is_first ? list_refused(&e) : failure(&e);
		if (c->json && is_first)
			json_list_begin(&entries, json_pack("{s:s}", "path", chubby_path(h)));
		entries_show(c, &page, &entries);
		chubby_dir_free(&page);
		status = output_status();
	}
	return c->json && status == 0 ? json_list_end(&entries) : status;
}

static int ls_main(const struct cli *c)
{
	char root[128];

	if (c->argument_count > 0)
		return with_handle(c, c->arguments[0], CHUBBY_READ, NULL, list);
	snprintf(root, sizeof(root), "/ls/%s", cell_in_paths(&c->settings));
	return with_handle(c, root, CHUBBY_READ, NULL, list);
}

const struct command command_ls = {
	.name = "ls",
	.group = "Nodes",
	.synopsis = "[PATH]",
	.summary = "list a directory",
	.details = "PATH defaults to the cell's root. A trailing \"/\" marks directories, and\n"
		   "ZooKeeper nodes that have children.\n",
	.options = option_rows,
	.allows_slash = true,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = ls_main,
};
