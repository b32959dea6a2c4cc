/* chubby cat: prints a file's contents. */
#include "files.h"

static int show_contents(const struct cli *c, struct chubby_handle *h, const void *context)
{
	struct chubby_contents contents;
	struct chubby_error e;
	struct chubby_stat st;
	int status = 0;

	if (chubby_get(h, &contents, &st, &e) != CHUBBY_OK)
		return node_refused(&e);
	if (c->json) {
		json_t *j = json_of_stat(&st);

		json_object_set_new(j, "path", json_string(chubby_path(h)));
		json_set_exact(j, "contents", (struct bytes){contents.data, contents.size_bytes});
		status = print_json(j);
	} else if (fwrite(contents.data, 1, contents.size_bytes, stdout) != contents.size_bytes) {
		status = output_failed();
	}
	chubby_contents_free(&contents);
	return status;
}

static int cat_main(const struct cli *c)
{
	return with_handle(c, c->arguments[0], CHUBBY_READ, NULL, show_contents);
}

const struct command command_cat = {
	.name = "cat",
	.group = "Nodes",
	.synopsis = "PATH",
	.summary = "print a file's contents",
	.least = 1,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = cat_main,
};
