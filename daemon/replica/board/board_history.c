#include "replica/board/board_history.h"

#include <inttypes.h>

#include "base/check.h"
#include "base/formats/json.h"
#include "replica/board/board_json.h"
#include "replica/board/board_recipes.h"
#include "wire/path.h"

/* Size from which on no hold is begun. The maximum has room for the longest lock and one hold. */
#define TEXT_ENOUGH_BYTES ((size_t)48 << 10)
#define TEXT_MAX_BYTES ((size_t)1 << 20)

static bool add_number_or_null(struct buffer *b, const char *name, bool is_present, uint32_t n)
{
	return is_present ? json_add(b, ",\"%s\":%u", name, n) : json_add(b, ",\"%s\":null", name);
}

static bool add_report(struct buffer *b, struct hold_report r)
{
	return json_add(b, ",\"lost\":%s", r.lost ? "true" : "false") &&
	       add_number_or_null(b, "exit_status", r.has_exit_status, r.exit_status) &&
	       add_number_or_null(b, "signal", r.signal != 0, r.signal);
}

/* `path` is empty unless the hold is that of a slot or a shard. */
static bool add_hold(struct buffer *b, const struct past_hold *h, struct bytes path)
{
	/* The names of `chubby history --json`. */
	static const char *const ends[] = {
		[HOLD_RELEASED] = "released",
		[HOLD_SESSION_CLOSED] = "session_closed",
		[HOLD_SESSION_EXPIRED] = "session_expired",
		[HOLD_SESSION_ENDED] = "session_ended",
		[HOLD_REVOKED] = "revoked",
		[HOLD_NODE_DELETED] = "node_deleted",
		[HOLD_RESTORED] = "restored",
		[HOLD_TIMED_OUT] = "timed_out",
		[HOLD_DIED] = "died",
	};
	const bool known = h->end >= HOLD_RELEASED && h->end <= HOLD_DIED;

	return json_add(b,
			"{\"session\":%" PRIu64 ",\"token\":%" PRIu64 ",\"since\":%" PRId64
			",\"until\":%" PRId64 ",\"end\":\"%s\",\"pid\":%u,\"host\":",
			h->session.n, h->token.n, h->since_unix_ms, h->ended_unix_ms,
			known ? ends[h->end] : "unknown", h->pid) &&
	       json_text(b, h->host) && json_add(b, ",\"command\":") && json_text(b, h->command) &&
	       json_add(b, ",\"reason\":") && json_text(b, h->reason) &&
	       board_add_owner(b, h->owner) && add_report(b, hold_report_unpack(h->report)) &&
	       (path.size == 0 || (json_add(b, ",\"path\":") && json_text(b, path))) &&
	       json_add(b, "}");
}

/* The history of a lock, merged with those of its slots or shards. */
struct merge {
	const struct cell *cell;
	enum board_reveal reveal;
	struct bytes path;
	struct board_parts parts;
	/* The number of the next hold of each part, and then of the lock itself. 0: none. */
	uint64_t next[BOARD_PARTS_MAX + 1];
};

static struct bytes path_at(const struct merge *m, uint32_t i, char ret_text[BOARD_PART_PATH_BYTES])
{
	return i < m->parts.count ? board_part_path(&m->parts, i, ret_text) : m->path;
}

/* Returns the path's latest hold below that number, or zeros. Each slot has its own ACL. */
static struct past_hold hold_before(const struct merge *m, struct bytes path, uint64_t before)
{
	const struct node *n = cell_node_shown_at(m->cell, path);
	const struct history_query q = {
		.path = path,
		.before = before,
		.ended_before = {UINT64_MAX},
		.instance = m->reveal != BOARD_REVEAL_ALL && n != NULL ? n->instance : 0,
		.until_unix_ms = INT64_MAX,
	};
	struct past_hold hold;

	if (board_may_reveal(m->reveal, n) && cell_history_find(m->cell, &q, 1, &hold) == 1)
		return hold;
	return (struct past_hold){0};
}

static bool add_holds(struct buffer *b, struct merge *m)
{
	char text[BOARD_PART_PATH_BYTES];
	bool fits = json_add(b, ",\"holds\":[");
	uint32_t latest = 0;

	for (uint32_t i = 0; i <= m->parts.count; i++)
		m->next[i] = hold_before(m, path_at(m, i, text), UINT64_MAX).number;
	for (uint32_t shown = 0; fits; shown++) {
		struct past_hold hold;
		struct bytes path;

		for (uint32_t i = 0; i <= m->parts.count; i++)
			latest = m->next[i] > m->next[latest] ? i : latest;
		if (m->next[latest] == 0 || shown == BOARD_HOLDS_MAX ||
		    b->size >= TEXT_ENOUGH_BYTES)
			break;
		path = path_at(m, latest, text);
		hold = hold_before(m, path, m->next[latest] + 1);
		fits = json_add(b, shown > 0 ? "," : "") &&
		       add_hold(b, &hold, latest < m->parts.count ? path : BYTES_NONE);
		m->next[latest] = hold_before(m, path, hold.number).number;
	}
	return fits && json_add(b, "],\"more\":%s", m->next[latest] != 0 ? "true" : "false");
}

const char *board_inner_path(const struct cell *cell, struct bytes full_path,
			     struct bytes *ret_path)
{
	const char *trouble = "the path is in another cell";
	struct bytes name, path;

	if (path_parse(full_path, &name, &path, &trouble) != ERROR_OK ||
	    !(bytes_equal(name, cell_meta(cell)->name) ||
	      bytes_equal(name, bytes_of_text("local"))))
		return trouble;
	*ret_path = path;
	return NULL;
}

bool board_history(const struct cell *cell, struct bytes full_path, enum board_reveal reveal,
		   struct buffer *ret_text)
{
	struct bytes path = BYTES_NONE;
	const char *trouble = board_inner_path(cell, full_path, &path);
	struct buffer *b = ret_text;
	const struct node *n;

	buffer_init(b, TEXT_MAX_BYTES);
	if (trouble != NULL) {
		CHECK(board_add_refusal(b, trouble));
		return false;
	}
	n = cell_node_shown_at(cell, path);
	CHECK(json_add(b, "{\"lock\":"));
	CHECK(n != NULL && n->lock != NULL && lock_is_in_use(n->lock)
		      ? board_add_lock(b, cell, n, false)
		      : json_add(b, "null"));
	if (board_may_reveal(reveal, n))
		CHECK(add_holds(b, &(struct merge){.cell = cell,
						   .reveal = reveal,
						   .path = path,
						   .parts = board_parts_of(cell, n)}));
	else
		CHECK(json_add(b, ",\"holds\":null"));
	CHECK(json_add(b, "}\n"));
	return true;
}
