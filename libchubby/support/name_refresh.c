#include "support/name_refresh.h"

#include "base/address.h"
#include "base/clock.h"
#include "base/os/names.h"

/* A job that ends within this time makes no lookups in the background. */
#define NAMES_AFTER_NS (1 * NS_PER_S)
/* A cell's return time grows by a millisecond for each session. With this many return times between
 * two lookups, a fleet of any size looks a name up about seven times per second at most. */
#define PAUSE_FACTOR 150

/* Draws the factor at random, so that processes that started together do not stay in step. */
static int64_t least_pause_ns(struct name_refresh *r, int64_t return_within_ns)
{
	if (return_within_ns > 0 && r->factor == 0) {
		uint32_t random;

		clock_random_bytes(&random, sizeof(random));
		r->factor = PAUSE_FACTOR + random % PAUSE_FACTOR;
	}
	return r->factor * return_within_ns;
}

void name_refresh_step(struct name_refresh *r, int64_t now_ns, int64_t return_within_ns,
		       const char *const *servers, uint32_t count)
{
	const int64_t least_ns = least_pause_ns(r, return_within_ns);
	int64_t due_ns = TIME_NEVER;

	if (r->first_ns == 0)
		r->first_ns = now_ns + NAMES_AFTER_NS;
	for (uint32_t i = 0; i < count; i++) {
		const struct bytes text = bytes_of_text(servers[i]);
		struct address a;

		if (address_unix_path(text) != NULL || address_parse(text, &a) != NULL ||
		    address_is_number(&a))
			continue;
		if (now_ns < r->first_ns)
			due_ns = r->first_ns;
		else
			due_ns = time_earlier(due_ns, names_refresh(&a, now_ns, least_ns));
	}
	r->due_ns = due_ns;
	if (due_ns == TIME_NEVER)
		r->first_ns = 0;
}
