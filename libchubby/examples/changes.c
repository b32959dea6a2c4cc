/*
 * Lists what has changed below a directory since a revision. The last line is the revision for the
 * next run.
 *
 *   changes /ls/local/services [REVISION]
 */
#include <chubby.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static void show(const struct chubby_event *event)
{
	if (event->kind == CHUBBY_EVENT_CHILD_ADDED)
		printf("added %s\n", event->name);
	else if (event->kind == CHUBBY_EVENT_CHILD_MODIFIED)
		printf("modified %s\n", event->name);
	else if (event->kind == CHUBBY_EVENT_CHILD_REMOVED)
		printf("removed %s\n", event->name);
	else if (event->kind == CHUBBY_EVENT_LOST)
		printf("changes may be missing: read the directory again\n");
}

int main(int argc, char **argv)
{
	const char *path = argc > 1 ? argv[1] : "/ls/local";
	uint64_t after = argc > 2 ? strtoull(argv[2], NULL, 10) : 0;
	struct chubby_changes changes;
	struct chubby_error error;
	struct chubby *cell;
	size_t count = 1;

	if (chubby_connect(NULL, &cell, &error) != CHUBBY_OK) {
		fprintf(stderr, "changes: %s\n", error.message);
		return 1;
	}
	while (count > 0 && chubby_changes(cell, path, CHUBBY_WATCH_BELOW, after, 0, &changes,
					   &error) == CHUBBY_OK) {
		for (size_t i = 0; i < changes.count; i++)
			show(changes.events[i]);
		count = changes.count;
		after = changes.revision;
		chubby_changes_free(&changes);
	}
	if (count == 0)
		printf("%" PRIu64 "\n", after);
	else
		fprintf(stderr, "changes: %s\n", error.message);
	chubby_disconnect(cell);
	return count == 0 ? 0 : 1;
}
