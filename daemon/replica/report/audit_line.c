/* Formats what a client did as a line of JSON. */
#include "replica/report/audit.h"

#include <inttypes.h>

#include "base/formats/json.h"
#include "base/units.h"

static bool add_field(struct buffer *b, const char *name, struct bytes text)
{
	return text.size == 0 || (json_add(b, ",\"%s\":", name) && json_text(b, text));
}

bool audit_line(const struct master_audit_record *d, struct replica_id replica,
		int64_t wall_unix_ms, struct buffer *ret_line)
{
	char time[UTC_TEXT_BYTES];

	utc_format(wall_unix_ms, UTC_ISO_MS, time, sizeof(time));
	return json_add(ret_line, "{\"time\":\"%s\"", time) &&
	       json_add(ret_line, ",\"replica\":%u", replica.n) &&
	       add_field(ret_line, "principal",
			 d->principal.size > 0 ? d->principal : bytes_of_text("anonymous")) &&
	       add_field(ret_line, "from", d->from) &&
	       (d->session.n == 0 || json_add(ret_line, ",\"session\":%" PRIu64, d->session.n)) &&
	       add_field(ret_line, "action", bytes_of_text(d->action)) &&
	       add_field(ret_line, "path", d->path) && add_field(ret_line, "detail", d->detail) &&
	       (d->revision == 0 || json_add(ret_line, ",\"revision\":%" PRIu64, d->revision)) &&
	       json_add(ret_line, ",\"result\":\"%s\"", error_name(d->error)) &&
	       add_field(ret_line, "why", d->why) && buffer_append(ret_line, bytes_of_text("}\n"));
}
