/* Compares the versions that the replicas report for themselves. */
#include "admin.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/version.h"

/* Returns a number that orders MAJOR.MINOR; 0: the text is not a version. The patch number is left
 * out, because a patch release does not change the data format. */
static uint64_t series_of(struct bytes version)
{
	char text[32], *end;
	uint64_t major;

	if (version.size == 0)
		return 0;
	snprintf(text, sizeof(text), "%.*s", (int)version.size, (const char *)version.data);
	major = strtoull(text, &end, 10);
	if (end == text || *end != '.')
		return 0;
	return major << 32 | (uint32_t)strtoull(end + 1, NULL, 10);
}

/* The tool may reach only the old master, which still knows the versions of its live peers. */
static void note_newer_peers(const struct asked *a, struct version_range *range)
{
	for (uint32_t i = 0; i < a->reply.status.replica_count; i++) {
		const struct wire_replica_status *s = &a->reply.status.replicas[i];

		if (s->state != WIRE_REPLICA_UNKNOWN &&
		    series_of(s->version) > series_of(range->newest->version))
			range->newest = s;
	}
}

struct version_range status_versions(const struct asked asked[], uint32_t count)
{
	struct version_range range = {0};

	for (uint32_t i = 0; i < count; i++) {
		const struct asked *a = &asked[i];
		const struct wire_replica_status *s = a->answered && !a->removed
							      ? status_own_word(a)
							      : NULL;
		const uint64_t series = s != NULL ? series_of(s->version) : 0;

		if (series == 0)
			continue;
		if (range.oldest == NULL || series < series_of(range.oldest->version))
			range.oldest = s;
		if (range.newest == NULL || series > series_of(range.newest->version))
			range.newest = s;
		note_newer_peers(a, &range);
	}
	return range;
}

bool status_is_older_than_tool(const struct wire_replica_status *s)
{
	return series_of(s->version) < series_of(bytes_of_text(PROJECT_VERSION));
}
