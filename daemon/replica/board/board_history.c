#include "replica/board/board_history.h"

#include <inttypes.h>

#include "base/check.h"
#include "base/formats/json.h"
#include "replica/board/board_json.h"
#include "wire/path.h"

/* Size from which on no hold is begun. The maximum has room for the longest lock and one hold. */
#define TEXT_ENOUGH_BYTES ((size_t)48 << 10)
#define TEXT_MAX_BYTES ((size_t)1 << 20)

static bool add_hold(struct buffer *b, const struct past_hold *h)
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
	       board_add_owner(b, h->owner) && json_add(b, "}");
}

static bool add_holds(struct buffer *b, const struct cell *cell, struct bytes path,
		      uint64_t instance)
{
	const struct history_query q = {.path = path,
					.before = UINT64_MAX,
					.ended_before = {UINT64_MAX},
					.instance = instance,
					.until_unix_ms = INT64_MAX};
	struct past_hold holds[BOARD_HOLDS_MAX + 1];
	const uint32_t found = cell_history_find(cell, &q, BOARD_HOLDS_MAX + 1, holds);
	bool fits = json_add(b, ",\"holds\":[");
	uint32_t i;

	for (i = 0; fits && i < found && i < BOARD_HOLDS_MAX && b->size < TEXT_ENOUGH_BYTES; i++)
		fits = json_add(b, i > 0 ? "," : "") && add_hold(b, &holds[i]);
	return fits && json_add(b, "],\"more\":%s", i < found ? "true" : "false");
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
	if (reveal == BOARD_REVEAL_ALL)
		CHECK(add_holds(b, cell, path, 0));
	else if (reveal == BOARD_REVEAL_PUBLIC && n != NULL && node_acl(n)[ACL_READ].size == 0)
		CHECK(add_holds(b, cell, path, n->instance));
	else
		CHECK(json_add(b, ",\"holds\":null"));
	CHECK(json_add(b, "}\n"));
	return true;
}
