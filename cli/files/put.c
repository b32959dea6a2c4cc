/* chubby put: writes a file. */
#include "files.h"

#include <stdlib.h>
#include <string.h>

#include "child/child.h"

static struct {
	uint64_t generation; /* 0: not given */
} options;

static const struct option_row option_rows[] = {
	OPTION_NUMBER(options.generation, "generation", 1, UINT64_MAX,
		      "write only if the contents generation is N (compare-and-swap)"),
	{0},
};

struct value {
	const void *data;
	size_t size;
	bool is_guess; /* from standard input, since no argument names the value */
};

/* If the caller names a generation, that of a removed node is meant. No new node replaces it. */
static int refused(const struct chubby_error *e)
{
	return options.generation == 0 ? node_refused(e) : failure(e);
}

/* Keeps `chubby put PATH $value` from emptying a file when there is no such variable. Returns the
 * status, and the generation by which this was judged. */
static int check_nothing(const struct cli *c, struct chubby_handle *h, uint64_t *ret_generation)
{
	struct chubby_error e;
	struct chubby_stat s;

	if (chubby_stat(h, &s, &e) != CHUBBY_OK)
		return refused(&e);
	if (s.size_bytes > 0) {
		say("%s: there is no value, and nothing on standard input: the contents stay. To "
		    "empty the file write '' or \"-\" as the value",
		    c->arguments[0]);
		return EXIT_USAGE;
	}
	*ret_generation = s.contents_generation;
	return 0;
}

static int put_report(const struct cli *c, uint64_t generation)
{
	if (!c->json)
		return 0;
	return print_json(json_pack("{s:s, s:I}", "path", c->arguments[0], "contents_generation",
				    (json_int_t)generation));
}

static int put_value(const struct cli *c, struct chubby_handle *h, const void *context)
{
	const struct value *v = context;
	uint64_t expected = 0, generation;
	struct chubby_error e;
	int status = v->is_guess && v->size == 0 ? check_nothing(c, h, &expected) : 0;

	if (status != 0)
		return status;
	if (options.generation != 0)
		expected = options.generation;
	if (chubby_set(h, v->data, v->size, expected, &generation, &e) != CHUBBY_OK)
		return refused(&e);
	return put_report(c, generation);
}

/* Names the file in the message, instead of the transaction that the user never asked for. */
static int creation_failed(const char *path, const struct chubby_error *e)
{
	static const char verb[] = "multi: ";

	if (e->code != CHUBBY_STORAGE_FULL || strncmp(e->message, verb, strlen(verb)) != 0)
		return failure(e);
	say("%s: %s", path, e->message + strlen(verb));
	return error_exit_code(ERROR_STORAGE_FULL);
}

/* Makes a new file together with its contents, so that no watcher sees it empty. Returns
 * STATUS_REMOVED if the cell refuses: an open then finds the file of a faster client, or says what
 * is wrong. */
static int put_new(const struct cli *c, struct chubby *cell, const struct value *v)
{
	const struct chubby_op create = {.kind = CHUBBY_OP_CREATE,
					 .path = c->arguments[0],
					 .data = v->data,
					 .size_bytes = v->size};
	struct chubby_error e;
	uint64_t revision;

	if (chubby_multi(cell, &create, 1, &revision, NULL, &e) == CHUBBY_OK)
		return put_report(c, revision);
	if (e.code == CHUBBY_OUTCOME_UNKNOWN || e.code == CHUBBY_UNAVAILABLE ||
	    e.code == CHUBBY_DEADLINE_EXCEEDED || e.code == CHUBBY_STORAGE_FULL)
		return creation_failed(c->arguments[0], &e);
	return STATUS_REMOVED;
}

static int put_in(const struct cli *c, struct chubby *cell, int flags, const struct value *v)
{
	const char *path = c->arguments[0];
	struct chubby_handle *h;
	struct chubby_error e;
	int status;

	if (chubby_open(cell, path, flags & ~CHUBBY_CREATE, NULL, 0, &h, NULL, &e) == CHUBBY_OK)
		status = put_value(c, h, v);
	else if (e.code == CHUBBY_NOT_FOUND && (flags & CHUBBY_CREATE) != 0)
		status = put_new(c, cell, v);
	else
		status = failure(&e);
	return status == STATUS_REMOVED ? with_handle_in(c, cell, path, flags, v, put_value)
					: status;
}

static int put_main(const struct cli *c)
{
	bool is_guess = c->argument_count < 2,
	     from_input = is_guess || strcmp(c->arguments[1], "-") == 0;
	/* Only a file that is there can have a generation. */
	int flags = CHUBBY_WRITE | (options.generation == 0 ? CHUBBY_CREATE : 0), status;
	uint8_t *data = NULL;
	struct value v = {.is_guess = is_guess};
	struct chubby *cell;

	if (is_guess && stdin_belongs_to_caller()) {
		say("%s: there is no value, and standard input is a list that the shell is "
		    "reading. Write \"-\" to take the rest of it, or the variable between "
		    "quotation marks",
		    c->arguments[0]);
		return EXIT_USAGE;
	}
	if (from_input) {
		status = input_read(CONTENTS_MAX_BYTES, &data, &v.size);
		if (status != 0)
			return status;
		v.data = data;
	} else {
		v.data = c->arguments[1];
		v.size = strlen(c->arguments[1]);
	}
	/* Reading shows whether there is anything to lose. */
	if (is_guess && v.size == 0)
		flags |= CHUBBY_READ;
	status = cell_connect(c, &cell);
	if (status == 0) {
		status = put_in(c, cell, flags, &v);
		chubby_disconnect(cell);
	}
	free(data);
	return status;
}

const struct command command_put = {
	.name = "put",
	.group = "Nodes",
	.synopsis = "PATH [VALUE|-]",
	.summary = "create or overwrite a file",
	.details = "If VALUE is \"-\" or omitted, reads standard input (at most 256 KiB).\n"
		   "Quote shell variables: if VALUE is omitted and the input is empty, the\n"
		   "command fails and leaves the file unchanged. Put -- before a non-numeric\n"
		   "value that starts with \"-\": chubby put PATH -- -x\n",
	.options = option_rows,
	.least = 1,
	.most = 2,
	.completes = {ARGUMENT_PATH},
	.run = put_main,
};
