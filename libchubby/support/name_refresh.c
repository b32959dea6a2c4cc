#include "support/name_refresh.h"

#include "base/address.h"
#include "base/os/names.h"

/* A job that ends within this time makes no lookups in the background. */
#define NAMES_AFTER_NS (1 * NS_PER_S)

void name_refresh_step(struct name_refresh *r, int64_t now_ns, const char *const *servers,
		       uint32_t count)
{
	int64_t due_ns = TIME_NEVER;

	if (r->first_ns == 0)
		r->first_ns = now_ns + NAMES_AFTER_NS;
	for (uint32_t i = 0; i < count; i++) {
		const struct bytes text = bytes_of_text(servers[i]);
		struct address a;

		if (address_unix_path(text) != NULL || address_parse(text, &a) != NULL ||
		    address_is_number(&a))
			continue;
		due_ns = time_earlier(due_ns, now_ns < r->first_ns ? r->first_ns
								   : names_refresh(&a, now_ns));
	}
	r->due_ns = due_ns;
	if (due_ns == TIME_NEVER)
		r->first_ns = 0;
}
