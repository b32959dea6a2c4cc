/*
 * limits --list        prints the rows; fails if a method or a kind of entry has none
 * limits ROW DIVISOR   runs a row with its sizes divided, and prints its figures
 * limits --serve       reads lines "ROW DIVISOR", and runs each in a child process; prints the
 *                      child's output, and then "status" and its wait status
 *
 * test/limits/run judges the figures.
 */
#include "rows.h"

#include "base/check.h"
#include "wire/codec.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static const struct limit_row *const tables[] = {session_rows, node_rows,  lock_rows, operator_rows,
						 znode_rows,   claim_rows, line_rows};

/* Returns the row with that number, or NULL. */
static const struct limit_row *row_at(size_t number)
{
	for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++) {
		for (const struct limit_row *row = tables[i]; row->name != NULL; row++) {
			if (number-- == 0)
				return row;
		}
	}
	return NULL;
}

static int list(void)
{
	bool methods[MESSAGE_KIND_END] = {0}, entries[ENTRY_KIND_END] = {0};
	const struct limit_row *row;
	int missing = 0;

	for (size_t n = 0; (row = row_at(n)) != NULL; n++) {
		printf("%s %" PRIu32 " %" PRIu32 " %d\n", row->name,
		       row->kept_mib != 0 ? row->kept_mib : 1,
		       row->divisor != 0 ? row->divisor : 10, row->is_indivisible);
		for (int i = 0; i < ROW_KINDS; i++)
			methods[row->methods[i]] = entries[row->entries[i]] = true;
	}
	for (enum message_kind kind = 1; kind < MESSAGE_KIND_END; kind++) {
		if (!methods[kind] && wire_method_path(kind) != NULL)
			missing += fprintf(stderr, "the method %s has no row\n",
					   message_kind_name(kind));
	}
	for (int kind = 1; kind < ENTRY_KIND_END; kind++) {
		if (!entries[kind])
			missing += fprintf(stderr, "the kind of entry %d has no row\n", kind);
	}
	return missing > 0;
}

static int run(const struct limit_row *row, uint32_t divisor)
{
	static struct host h;
	const struct figures *f = &h.figures;

	host_init(&h, divisor);
	row->run(&h);
	host_weigh(&h);
	for (int i = 0; i < ROW_KINDS; i++) {
		CHECK(row->methods[i] == 0 || h.tally.requests[row->methods[i]] > 0);
		CHECK(row->entries[i] == 0 || h.tally.entries[row->entries[i]] > 0);
	}
	printf("%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRId64 "\n", f->event, f->tick,
	       f->slot, f->total, f->kept_bytes);
	return 0;
}

static int run_named(const char *name, const char *divisor_text)
{
	const uint32_t divisor = (uint32_t)strtoul(divisor_text, NULL, 10);
	const struct limit_row *row;

	for (size_t n = 0; divisor > 0 && (row = row_at(n)) != NULL; n++) {
		if (strcmp(row->name, name) == 0)
			return run(row, divisor);
	}
	fprintf(stderr, "name a row from `limits --list`, and a divisor of at least 1\n");
	return 64;
}

/* Starting Valgrind takes longer than most rows do, but a fork under Valgrind is cheap. */
static int serve(void)
{
	char name[64], divisor[16];

	setvbuf(stdout, NULL, _IOLBF, 0);
	while (scanf("%63s %15s", name, divisor) == 2) {
		const pid_t child = fork();
		int status;

		if (child == 0)
			_exit(run_named(name, divisor));
		CHECK(child > 0 && waitpid(child, &status, 0) == child);
		printf("\nstatus %d\n", status);
	}
	return 0;
}

int main(int argc, char **argv)
{
	mem_avoid_pauses(); /* as chubbyd does */
	if (argc == 2 && strcmp(argv[1], "--list") == 0)
		return list();
	if (argc == 2 && strcmp(argv[1], "--serve") == 0)
		return serve();
	if (argc == 3)
		return run_named(argv[1], argv[2]);
	fprintf(stderr, "usage: limits --list | limits --serve | limits ROW DIVISOR\n");
	return 64;
}
