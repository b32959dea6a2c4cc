#include "web/lookups.h"

#include <string.h>

#include "base/check.h"

const struct lookup *lookups_ask(struct lookups *l, struct bytes path, int64_t now_ns)
{
	struct lookup *unused = NULL;

	CHECK(path.size > 0 && path.size <= LOOKUP_PATH_MAX_BYTES);
	for (struct lookup *row = l->rows; row < l->rows + LOOKUPS_MAX; row++) {
		if (row->state == LOOKUP_ANSWERED && now_ns - row->at_ns >= LOOKUP_KEPT_NS) {
			buffer_release(&row->text);
			row->state = LOOKUP_FREE;
		}
		if (row->state == LOOKUP_FREE)
			unused = row;
		else if (bytes_equal(path, (struct bytes){row->path, row->path_size}))
			return row;
	}
	if (unused != NULL) {
		*unused = (struct lookup){.state = LOOKUP_ASKED,
					  .path_size = path.size,
					  .at_ns = now_ns};
		memcpy(unused->path, path.data, path.size);
	}
	return unused;
}

struct lookup *lookups_next(struct lookups *l)
{
	struct lookup *oldest = NULL;

	for (struct lookup *row = l->rows; row < l->rows + LOOKUPS_MAX; row++) {
		if (row->state == LOOKUP_ASKED && (oldest == NULL || row->at_ns < oldest->at_ns))
			oldest = row;
	}
	return oldest;
}

void lookup_answer(struct lookup *row, bool good, struct buffer text, int64_t now_ns)
{
	row->state = LOOKUP_ANSWERED;
	row->good = good;
	row->text = text;
	row->at_ns = now_ns;
}

void lookups_release(struct lookups *l)
{
	for (size_t i = 0; i < LOOKUPS_MAX; i++)
		buffer_release(&l->rows[i].text);
}
