/*
 * usage: read_nodes DIRECTORY
 *
 * Prints a JSON object for each file and directory below DIRECTORY, with the fields of
 * `chubby ls --json` and the contents in hexadecimal. Running the tool for each node would double
 * the test's processor time. Names must not need escaping.
 */
#include <inttypes.h>
#include <stdio.h>

#include "want.h"

static void print_node(struct chubby *cell, const char *path, const struct chubby_stat *s)
{
	struct chubby_contents contents = {0};

	if (s->kind == CHUBBY_FILE)
		WANT_OK(chubby_read(cell, path, &contents, NULL, &error));
	printf("{\"path\": \"%s\", \"kind\": \"%s\", \"ephemeral\": %s, \"instance\": %" PRIu64
	       ", \"contents_generation\": %" PRIu64 ", \"lock_generation\": %" PRIu64
	       ", \"acl_generation\": %" PRIu64 ", \"checksum\": \"%016" PRIx64
	       "\", \"size_bytes\": %" PRIu32 ", \"created_unix_ms\": %" PRId64
	       ", \"modified_unix_ms\": %" PRId64 ", \"contents\": \"",
	       path, s->kind == CHUBBY_FILE ? "file" : "directory", s->ephemeral ? "true" : "false",
	       s->instance, s->contents_generation, s->lock_generation, s->acl_generation,
	       s->checksum, s->size_bytes, s->created_unix_ms, s->modified_unix_ms);
	for (size_t i = 0; i < contents.size_bytes; i++)
		printf("%02x", ((const unsigned char *)contents.data)[i]);
	puts("\"}");
	chubby_contents_free(&contents);
}

static void print_below(struct chubby *cell, const char *directory)
{
	struct chubby_handle *handle;
	struct chubby_dir dir;

	WANT_OK(chubby_open(cell, directory, CHUBBY_READ, NULL, 0, &handle, NULL, &error));
	WANT_OK(chubby_read_dir(handle, &dir, &error));
	chubby_close(handle);
	for (size_t i = 0; i < dir.count; i++) {
		const struct chubby_dir_entry *entry = &dir.entries[i];
		char path[1024];

		snprintf(path, sizeof(path), "%s/%s", directory, entry->name);
		if (entry->stat.kind != CHUBBY_ZNODE)
			print_node(cell, path, &entry->stat);
		if (entry->stat.kind == CHUBBY_DIR)
			print_below(cell, path);
	}
	chubby_dir_free(&dir);
}

int main(int argc, char **argv)
{
	struct chubby *cell;

	WANT(argc == 2);
	WANT_OK(chubby_connect(NULL, &cell, &error));
	print_below(cell, argv[1]);
	chubby_disconnect(cell);
	return 0;
}
