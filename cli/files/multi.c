/*
 * chubby multi: conditions and changes in one instant.
 */
#include "multi_words.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "files.h"

#define TEXT_MAX_BYTES ((size_t)4 << 20)

static int plan_from_input(struct multi_plan *p, uint8_t **ret_text)
{
	uint8_t *saved;
	size_t size;
	int status = input_read(TEXT_MAX_BYTES, &saved, &size);

	if (status != 0)
		return status;
	status = multi_plan_read(p, (struct bytes){saved, size}, ret_text);
	free(saved);
	return status;
}

/* Reads contents of "-" from standard input; only one can be. */
static int input_fill_in(struct multi_plan *p, uint8_t **ret_data)
{
	struct chubby_op *from_input = NULL;

	for (size_t i = 0; i < p->count; i++) {
		struct chubby_op *op = &p->ops[i];

		if (op->size_bytes != 1 || memcmp(op->data, "-", 1) != 0)
			continue;
		if (from_input != NULL) {
			say("multi: only one of the contents can be standard input (\"-\")");
			return EXIT_USAGE;
		}
		from_input = op;
	}
	if (from_input == NULL)
		return 0;
	if (input_read(CONTENTS_MAX_BYTES, ret_data, &from_input->size_bytes) != 0)
		return 1;
	from_input->data = *ret_data;
	return 0;
}

static int plan_from_arguments(const struct cli *c, struct multi_plan *p, uint8_t **ret_data)
{
	size_t count = (size_t)c->argument_count;
	struct bytes *words = mem_zalloc(count * sizeof(*words));
	int status;

	for (size_t i = 0; i < count; i++)
		words[i] = bytes_of_text(c->arguments[i]);
	status = multi_plan_add(p, words, count, 0);
	free(words);
	return status != 0 ? status : input_fill_in(p, ret_data);
}

static const char *reason_of(const struct chubby_op *op, enum chubby_code code)
{
	if (code == CHUBBY_INVALID_PATH && op->kind == CHUBBY_OP_CREATE_NUMBERED &&
	    op->path[strlen(op->path) - 1] == '/')
		return "invalid path: a name must begin after the slash, such as \"job-\"";
	if (code == CHUBBY_WRONG_KIND)
		return "only ZooKeeper's clients change znodes";
	return code == CHUBBY_GUARD_FAILED ? "does not hold" : chubby_code_text(code);
}

/* Says which guard or operation it was, by its number or line, and that nothing was done. */
static int refused(const struct cli *c, const struct multi_plan *p, size_t failed,
		   const struct chubby_error *e)
{
	char text[400], where[40];

	if (c->json) {
		json_t *j = json_pack("{s:b, s:s}", "done", 0, "code", chubby_code_name(e->code));

		if (failed < p->count)
			json_object_set_new(j, "failed", json_integer((json_int_t)failed + 1));
		(void)print_json(j);
	}
	if (failed >= p->count || e->code == CHUBBY_UNIMPLEMENTED)
		return failure(e);
	multi_op_format(&p->ops[failed], text, sizeof(text));
	if (p->lines[failed] > 0)
		snprintf(where, sizeof(where), "line %u", p->lines[failed]);
	else
		snprintf(where, sizeof(where), "number %zu of %zu", failed + 1, p->count);
	say("multi: nothing was done: %s, %s: %s", where, text,
	    reason_of(&p->ops[failed], e->code));
	return error_exit_code((enum error)e->code);
}

/* Prints the paths of the numbered nodes that were made. */
static int done(const struct cli *c, const struct multi_plan *p, const uint64_t numbers[],
		uint64_t revision)
{
	json_t *made = c->json ? json_array() : NULL;

	for (size_t i = 0; i < p->count; i++) {
		char *path;

		if (p->ops[i].kind != CHUBBY_OP_CREATE_NUMBERED)
			continue;
		path = mem_format("%s%0*" PRIu64, p->ops[i].path, CHUBBY_NUMBER_DIGITS, numbers[i]);
		if (c->json) {
			json_array_append_new(made, json_of_bytes(bytes_of_text(path)));
		} else {
			print_bytes(bytes_of_text(path));
			putchar('\n');
		}
		free(path);
	}
	if (!c->json)
		return 0;
	return print_json(json_pack("{s:b, s:I, s:o}", "done", 1, "revision", (json_int_t)revision,
				    "numbered", made));
}

static int plan_run(const struct cli *c, const struct multi_plan *p)
{
	size_t failed = CHUBBY_MULTI_NO_OP;
	struct chubby_error e;
	uint64_t revision = 0, numbers[CHUBBY_MULTI_MAX_OPS];
	const char *paths[CHUBBY_MULTI_MAX_OPS];
	struct cli in_cell = *c;
	struct chubby *cell;
	int status;

	for (size_t i = 0; i < p->count; i++)
		paths[i] = p->ops[i].path;
	if (cell_choose(&in_cell, paths, p->count, &e) != CHUBBY_OK)
		return refused(c, p, failed, &e);
	status = cell_connect(&in_cell, &cell);
	if (status != 0)
		return status;
	if (chubby_multi_numbered(cell, p->ops, p->count, numbers, &revision, &failed, &e) !=
	    CHUBBY_OK)
		status = refused(c, p, failed, &e);
	else
		status = done(c, p, numbers, revision);
	chubby_disconnect(cell);
	return status;
}

static int multi_main(const struct cli *c)
{
	struct multi_plan *p = mem_zalloc(sizeof(*p));
	uint8_t *input = NULL;
	int status;

	if (c->argument_count == 1 && strcmp(c->arguments[0], "-") == 0)
		status = plan_from_input(p, &input);
	else
		status = plan_from_arguments(c, p, &input);
	if (status == 0 && p->count == 0) {
		say("multi: neither guard nor operation was given (chubby help multi)");
		status = EXIT_USAGE;
	}
	if (status == 0)
		status = plan_run(c, p);
	free(input);
	free(p);
	return status;
}

const struct command command_multi = {
	.name = "multi",
	.group = "Nodes",
	.synopsis = "GUARD… [--] OPERATION… | -",
	.summary = "run an atomic transaction",
	.details = "Guards (conditions that must all be true)\n"
		   "  exists PATH            the node exists\n"
		   "  absent PATH            the node does not exist\n"
		   "  generation PATH N      its contents generation is N (`chubby stat`)\n"
		   "  holder PATH SESSION    SESSION holds the lock\n"
		   "  token PATH N           the lock is held with fencing token N\n"
		   "Operations\n"
		   "  create PATH CONTENTS   create a file\n"
		   "  create-numbered PREFIX CONTENTS\n"
		   "                         create a file named PREFIX plus an increasing\n"
		   "                         sequence number, and print its path\n"
		   "  mkdir PATH             create a directory\n"
		   "  write PATH CONTENTS    overwrite an existing file\n"
		   "  delete PATH            delete a file or an empty directory\n"
		   "\n"
		   "Specify up to 64 items, guards first. On the command line, CONTENTS of\n"
		   "\"-\" is read from standard input. `chubby multi -` reads the items\n"
		   "themselves from standard input, one per line, ignoring lines that start\n"
		   "with #. There, single quotes are literal, and double quotes allow the\n"
		   "escapes \\n \\t \\\" \\\\ \\xHH.\n"
		   "\n"
		   "If an item fails, it is reported and nothing changes. The exit status is\n"
		   "1 for a failed guard or a conflict, and 2 for a missing node.\n",
	.grammar = OPTIONS_FIRST,
	.least = 1,
	.most = -1,
	.completes = {ARGUMENT_MULTI, ARGUMENT_MULTI, ARGUMENT_MULTI},
	.no_cell_choice = true,
	.run = multi_main,
};
