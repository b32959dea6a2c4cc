/* Shows one change of chubby watch: as a line, as JSON, or to a command. */
#include "locks.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "wire/path.h"

#define PREVIEW_MAX_BYTES 200

static const char *const words[] = {
	[CHANGE_PRESENT] = "present", [CHANGE_CREATED] = "created", [CHANGE_WRITTEN] = "written",
	[CHANGE_DELETED] = "deleted", [CHANGE_LOST] = "lost",
};

/* Prints contents that fit on a line, and the size of others. */
static void print_preview(const struct chubby_contents *c)
{
	const struct bytes b = {c->data, c->size_bytes};
	size_t size = b.size;

	while (size > 0 && b.data[size - 1] == '\n')
		size--;
	if (size <= PREVIEW_MAX_BYTES && text_valid(b) &&
	    (size == 0 || memchr(b.data, '\n', size) == NULL))
		print_bytes((struct bytes){b.data, size});
	else
		printf("(%zu bytes)", b.size);
}

static int print_line(const struct change *c, const struct chubby_contents *file)
{
	if (c->missed > 0 && c->kind != CHANGE_PRESENT) {
		printf("missed   ");
		print_bytes(bytes_of_text(c->path));
		printf("  %" PRIu64 " earlier change%s\n", c->missed, c->missed == 1 ? "" : "s");
	}
	printf("%-8s ", words[c->kind]);
	print_bytes(bytes_of_text(c->path));
	if (file != NULL) {
		printf("  ");
		print_preview(file);
	}
	putchar('\n');
	return fflush(stdout) != 0 ? output_failed() : 0;
}

static int print_object(const struct change *c, const struct chubby_contents *file,
			uint64_t generation)
{
	json_t *j = json_pack("{s:s, s:o, s:I, s:I}", "event", words[c->kind], "path",
			      json_of_bytes(bytes_of_text(c->path)), "revision",
			      (json_int_t)c->revision, "missed", (json_int_t)c->missed);

	if (file != NULL) {
		json_object_set_new(j, "generation", json_integer((json_int_t)generation));
		json_set_exact(j, "contents", (struct bytes){file->data, file->size_bytes});
	}
	return print_json_line(j);
}

static int run_command(struct holding *h, char *const command[], const struct change *c,
		       const struct chubby_contents *file)
{
	int status;

	CHECK(setenv("CHUBBY_EVENT", words[c->kind], 1) == 0);
	CHECK(setenv("CHUBBY_PATH", c->path, 1) == 0);
	run_set_number("CHUBBY_REVISION", c->revision);
	run_set_number("CHUBBY_MISSED", c->missed);
	h->command_ended = false;
	status = hold_for_command_fed(h, command,
				      file != NULL ? (struct bytes){file->data, file->size_bytes}
						   : BYTES_NONE);
	/* A signal that was meant for the command alone does not end the watch. */
	h->ended_by = h->asked_to_end;
	if (h->ended_by != 0)
		return 128 + h->ended_by;
	if (!h->command_ended || h->command.failed)
		return status;
	if (status != 0)
		say("%s: the command exited with status %d; the next change runs it again", c->path,
		    status);
	return 0;
}

int change_show(struct holding *h, char *const command[], const struct change *c,
		const struct chubby_contents *file, uint64_t generation)
{
	if (c->kind == CHANGE_LOST)
		say("%s: some changes were missed; what is there now follows", c->path);
	if (command[0] != NULL)
		return c->kind == CHANGE_LOST ? 0 : run_command(h, command, c, file);
	return h->cli->json ? print_object(c, file, generation) : print_line(c, file);
}
