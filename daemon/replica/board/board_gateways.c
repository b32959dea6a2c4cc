#include "replica/board/board_gateways.h"

#include <inttypes.h>

#include "base/formats/json.h"
#include "replica/board/board_json.h"
#include "wire/message.h"

bool gateway_survey_search(struct gateway_survey *s, const struct cell *cell)
{
	const struct session *next = cell_session_after(cell, s->after);
	struct gateway_list *found = &s->this_round;

	if (next == NULL || cell_znode_count(cell) == 0) {
		*s = (struct gateway_survey){.searched_all = true, .last_round = *found};
		return true;
	}
	s->after = next->id;
	if (next->guest != NULL || !bytes_equal(next->command, bytes_of_text(WIRE_GATEWAY_COMMAND)))
		return false;
	if (found->count < BOARD_GATEWAYS_MAX)
		found->sessions[found->count] = next->id;
	found->count++;
	return false;
}

bool board_add_gateways(struct buffer *b, const struct cell *cell, const struct gateway_survey *s)
{
	const struct gateway_list *found = &s->last_round;
	bool fits = json_add(b, "{\"rows\":[");
	uint32_t written = 0;

	for (uint32_t i = 0; fits && i < found->count && i < BOARD_GATEWAYS_MAX; i++) {
		const struct session *gateway = cell_session(cell, found->sessions[i]);

		if (gateway == NULL || gateway->ended)
			continue;
		fits = json_add(b, written++ > 0 ? "," : "") &&
		       board_add_session(b, cell, gateway->id) &&
		       json_add(b, ",\"silent\":%s,\"since\":%" PRId64 "}",
				gateway->mark_left_ns >= 0 ? "true" : "false",
				gateway->created_unix_ms);
	}
	return fits &&
	       json_add(b, "],\"searching\":%s,\"more\":%s}", s->searched_all ? "false" : "true",
			found->count > BOARD_GATEWAYS_MAX ? "true" : "false");
}
