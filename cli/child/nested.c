#include "parts.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "common/cli.h"
#include "wire/sequencer.h"

/* Longest list of locks around each other.
 * No sensible script goes deeper; what is further out is forgotten. */
#define OUTER_MAX_BYTES ((size_t)16 << 10)
#define CHAIN_MAX 64

char *nested_outer(void)
{
	const char *inner = getenv("CHUBBY_SEQUENCER"), *outer = getenv(OUTER_VARIABLE);

	if (inner == NULL || inner[0] == '\0')
		return NULL;
	if (outer == NULL || outer[0] == '\0' || strlen(inner) + strlen(outer) > OUTER_MAX_BYTES)
		return mem_strdup(inner);
	return mem_format("%s\n%s", inner, outer);
}

/* Tells whether the lock of that sequencer and the one that is wanted exclude each other. */
static bool excludes(const char *sequencer, const char *path, bool shared)
{
	struct sequencer s;

	return sequencer_parse(bytes_of_text(sequencer), &s) == ERROR_OK &&
	       same_node(s.path, bytes_of_text(path)) && !(shared && s.mode == WIRE_LOCK_SHARED);
}

bool nested_next(const char *path, bool shared, size_t *from, struct nested *ret_nested)
{
	char *all = nested_outer(), *rest = all, *line;
	bool found = false;

	for (size_t depth = 0; !found && (line = strsep(&rest, "\n")) != NULL; depth++) {
		if (depth < *from || !excludes(line, path, shared))
			continue;
		*ret_nested = (struct nested){.sequencer = mem_strdup(line), .depth = depth};
		*from = depth + 1;
		found = true;
	}
	free(all);
	return found;
}

void nested_release(struct nested *n)
{
	free(n->sequencer);
	*n = (struct nested){0};
}

/* ---- who waits for whom --------------------------------------------------------------------- */

/* Returns how often the process was given a processor; 0 if the kernel does not say. */
static uint64_t turns_of(pid_t pid)
{
	char path[64];
	uint64_t turns = 0;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%ld/schedstat", (long)pid);
	f = fopen(path, "re");
	if (f == NULL)
		return 0;
	if (fscanf(f, "%*s %*s %" SCNu64, &turns) != 1)
		turns = 0;
	fclose(f);
	return turns;
}

/* Tells whether the process sleeps until a child ends. */
static bool is_waiting(pid_t pid)
{
	char path[64], where[32] = "";
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%ld/wchan", (long)pid);
	f = fopen(path, "re");
	if (f == NULL)
		return false;
	if (fgets(where, sizeof(where), f) == NULL)
		where[0] = '\0';
	fclose(f);
	return strcmp(where, "do_wait") == 0;
}

/* Tells whether the process has one child. `*ret_wraps`: it is a `chubby lock`, which waits for its
 * command in a way of its own. */
static bool has_one_child(const struct processes *all, pid_t pid, bool *ret_wraps)
{
	uint32_t children = 0;

	*ret_wraps = false;
	for (size_t i = 0; i < all->count; i++) {
		if (all->list[i].parent != pid)
			continue;
		if (strcmp(all->list[i].name, WITNESS_SHOWN) == 0)
			*ret_wraps = true;
		else
			children++;
	}
	return children == 1;
}

/* A process above this one, and how often it had run before anything else was looked at. */
struct link {
	pid_t pid;
	uint64_t turns;
};

static size_t chain_read(struct link chain[CHAIN_MAX])
{
	struct process p = {.parent = getppid()};
	size_t count = 0;

	while (count < CHAIN_MAX && p.parent > 0 && process_read(p.parent, &p))
		chain[count++] = (struct link){.pid = p.pid, .turns = turns_of(p.pid)};
	return count;
}

/*
 * Looks at the processes from this one up to the `chubby lock` in question. Each must have one
 * child, through which we are reached, and must sleep until that ends. A process that did not run
 * between two looks at it slept all the time.
 */
static bool chain_sleeps(const struct link *chain, size_t count, const struct processes *all,
			 size_t depth)
{
	for (size_t i = 0; i < count; i++) {
		const struct process *p = process_find(all, chain[i].pid);
		bool wraps;

		if (p == NULL || !has_one_child(all, p->pid, &wraps))
			return false;
		if (wraps && depth-- == 0)
			return true;
		if (!wraps && (p->threads != 1 || !is_waiting(p->pid) || chain[i].turns == 0 ||
			       turns_of(p->pid) != chain[i].turns))
			return false;
	}
	return false;
}

bool nested_waits_for_us(const struct nested *n)
{
	struct link chain[CHAIN_MAX];
	size_t count = chain_read(chain);
	struct processes all;
	bool sleeps;

	processes_read(&all);
	sleeps = chain_sleeps(chain, count, &all, n->depth);
	processes_release(&all);
	return sleeps;
}
