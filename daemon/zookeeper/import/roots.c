/* Finds the roots of znodes in which the clients of gateways will look for their data. */
#include "zookeeper/import/import.h"

#include "base/check.h"
#include "wire/path.h"

#define REPLY_MAX_BYTES ((size_t)16 << 20)

struct bytes path_in_cell(struct bytes path)
{
	struct bytes cell, inner;
	const char *trouble;

	return path_parse(path, &cell, &inner, &trouble) == ERROR_OK && inner.size > 1 ? inner
										       : BYTES_NONE;
}

enum error served_roots_find(struct cell_link *link, const char *wanted,
			     struct served_roots *ret_roots, char **ret_trouble)
{
	struct served_roots found = {0};
	struct arena arena;
	struct reply r;
	enum error e;

	arena_init(&arena, REPLY_MAX_BYTES);
	e = cell_link_ask(link, &(struct request){.kind = MESSAGE_STATUS}, &arena, &r, ret_trouble);
	for (uint32_t i = 0; e == ERROR_OK && i < r.status.root_count; i++)
		found.has_gateways |= r.status.roots[i].gateway_count > 0;
	for (uint32_t i = 0; e == ERROR_OK && i < r.status.root_count; i++) {
		const struct bytes path = r.status.roots[i].path;

		if (found.has_gateways && r.status.roots[i].gateway_count == 0)
			continue;
		found.includes_wanted |= bytes_equal(path, path_in_cell(bytes_of_text(wanted)));
		if (found.count++ == 0)
			found.first = mem_format("/ls/local%.*s", (int)path.size,
						 (const char *)path.data);
	}
	arena_release(&arena);
	if (e == ERROR_OK)
		*ret_roots = found;
	return e;
}
