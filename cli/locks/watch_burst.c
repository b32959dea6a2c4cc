/* chubby watch --debounce: gathers a burst of changes, and runs the command once for all. */
#include "locks.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"

/* A burst lasts at most so many quiet times. Otherwise changes that never pause would never be
 * applied. */
#define BURST_MAX_QUIET_TIMES 10

void burst_release(struct burst *b)
{
	free(b->last.path);
	free(b->file.data);
	*b = (struct burst){.quiet_ms = b->quiet_ms};
}

void burst_add(struct burst *b, const struct change *c, const struct chubby_contents *file)
{
	const int64_t now_ns = clock_now_ns();
	const bool is_again = b->count > 0 && strcmp(b->last.path, c->path) == 0;
	const uint64_t missed = c->missed + (is_again ? b->last.missed + 1 : 0);

	if (b->count++ == 0)
		b->first_ns = now_ns;
	b->last_ns = now_ns;
	free(b->last.path);
	free(b->file.data);
	b->last = (struct change){.path = mem_strdup(c->path),
				  .kind = c->kind,
				  .revision = c->revision,
				  .missed = missed};
	b->file = (struct chubby_contents){0};
	if (file != NULL)
		b->file = (struct chubby_contents){bytes_to_text((struct bytes){file->data,
										file->size_bytes}),
						   file->size_bytes};
}

int64_t burst_quiet_at_ns(const struct burst *b)
{
	return b->count > 0 ? b->last_ns + b->quiet_ms * NS_PER_MS : TIME_NEVER;
}

bool burst_is_overdue(const struct burst *b)
{
	return b->count > 0 &&
	       clock_now_ns() - b->first_ns >= BURST_MAX_QUIET_TIMES * b->quiet_ms * NS_PER_MS;
}

int burst_run(struct burst *b, struct holding *h, char *const command[])
{
	int status;

	run_set_number("CHUBBY_CHANGES", b->count);
	status = change_show(h, command, &b->last, b->file.data != NULL ? &b->file : NULL, 0);
	burst_release(b);
	return status;
}
