/* /status.json: the contents of the status page. */
#include "web/page.h"

#include <inttypes.h>

#include "base/clock.h"
#include "base/formats/json.h"
#include "base/time.h"

static bool add_field(struct buffer *b, const char *name, const char *text)
{
	return json_add(b, "\"%s\":", name) && json_text(b, bytes_of_text(text)) &&
	       json_add(b, ",");
}

static const char *json_bool(bool is)
{
	return is ? "true" : "false";
}

static bool add_members(const struct web_snapshot *s, struct buffer *b)
{
	bool fits = json_add(b, "\"replicas\":[");

	for (uint32_t i = 0; fits && i < s->member_count; i++) {
		const struct web_member *m = &s->members[i];

		fits = json_add(b, i > 0 ? ",{" : "{") && add_field(b, "address", m->address) &&
		       add_field(b, "state", m->state) && add_field(b, "version", m->version) &&
		       add_field(b, "trouble", m->trouble) &&
		       add_field(b, "disk",
				 m->disk_hung   ? "hung"
				 : m->disk_slow ? "slow"
						: "ok") &&
		       json_add(b, "\"disk_write_ms\":%" PRId64 ",",
				m->disk_write_ns / NS_PER_MS) &&
		       json_add(b,
				"\"id\":%u,\"voting\":%s,\"takes_part\":%s,\"revision\":%" PRIu64
				",\"lag\":%" PRIu64 ",\"silent_ms\":%" PRId64 "}",
				m->replica, json_bool(m->voting), json_bool(m->takes_part),
				m->revision, m->lag_slots,
				m->silent_ns < 0 ? -1 : m->silent_ns / NS_PER_MS);
	}
	return fits && json_add(b, "],");
}

static bool add_stall(const struct web_stall *s, struct buffer *b)
{
	if (s->cause == NULL)
		return json_add(b, "\"stall\":null,");
	return json_add(b, "\"stall\":{") && add_field(b, "cause", s->cause) &&
	       add_field(b, "message", s->message) &&
	       json_add(b, "\"replica\":%u,\"lasted_ms\":%" PRId64 "},", s->suspect,
			s->lasted_ns / NS_PER_MS);
}

static bool add_certificates(const struct web_snapshot *s, struct buffer *b)
{
	if (!s->encrypted)
		return json_add(b, "\"certificates\":null,");
	return json_add(b,
			"\"certificates\":{\"client_left_s\":%" PRId64 ",\"peer_left_s\":%" PRId64
			",\"client_warning_s\":%" PRId64 ",\"peer_warning_s\":%" PRId64 "},",
			s->certificates[TLS_CLIENTS].expiry.left_s,
			s->certificates[TLS_PEERS].expiry.left_s,
			s->certificates[TLS_CLIENTS].expiry.warning_s,
			s->certificates[TLS_PEERS].expiry.warning_s);
}

static bool add_backup(const struct web_snapshot *s, struct buffer *b)
{
	if (s->backup_every_s == 0)
		return json_add(b, "\"backup\":null,");
	return json_add(b,
			"\"backup\":{\"at\":%" PRId64 ",\"bytes\":%" PRIu64 ",\"every_s\":%" PRId64
			",\"failing\":%s},",
			s->backup_unix_ms, s->backup_bytes, s->backup_every_s,
			json_bool(s->backup_failing));
}

static bool add_principals(const struct web_principals *p, struct buffer *b)
{
	bool fits = json_add(b, "\"principals\":{\"tracked\":%u,\"refused\":%u,\"expiring\":%u,",
			     p->tracked, p->refused, p->expiring) &&
		    json_add(b, "\"rows\":[");

	for (uint32_t i = 0; fits && i < p->count; i++) {
		const struct principal_summary *s = &p->rows[i];

		fits = json_add(b, i > 0 ? ",{" : "{") && add_field(b, "name", s->name) &&
		       json_add(b, "\"seen\":%" PRId64 ",\"expires\":%" PRId64 ",",
				s->seen_unix_s * 1000, s->certificate.until_unix_s * 1000) &&
		       json_add(b, "\"requests\":%" PRIu64 ",\"recent_requests\":%" PRIu64 ",",
				s->requests, s->recent_requests) &&
		       json_add(b, "\"sessions\":%u,\"refusals\":%" PRIu64 ",", s->sessions,
				s->refusals) &&
		       json_add(b, "\"refused\":%s,\"expiring\":%s}", json_bool(s->is_refused),
				json_bool(s->is_expiring));
	}
	return fits && json_add(b, "]},");
}

/* Adds the events, the newest first. */
static bool add_events(const struct web_snapshot *s, struct buffer *b)
{
	uint64_t count = s->event_count < WEB_EVENTS_MAX ? s->event_count : WEB_EVENTS_MAX;
	bool fits = json_add(b, "\"events\":[");

	for (uint64_t i = 1; fits && i <= count; i++) {
		const struct web_event *e = &s->events[(s->event_count - i) % WEB_EVENTS_MAX];

		fits = json_add(b, i > 1 ? ",{" : "{") && add_field(b, "kind", e->kind) &&
		       add_field(b, "text", e->text) &&
		       json_add(b, "\"at\":%" PRId64 "}", e->unix_ms);
	}
	return fits && json_add(b, "],");
}

void page_status(const struct web_snapshot *s, const struct trends *trends, struct bytes board,
		 struct buffer *b)
{
	bool fits = json_add(b, "{") && add_field(b, "cell", s->cell) &&
		    add_field(b, "state", s->state) && add_field(b, "trouble", s->trouble) &&
		    add_field(b, "version", s->version) &&
		    json_add(b,
			     "\"replica\":%u,\"master\":%u,\"epoch\":%" PRIu64
			     ",\"revision\":%" PRIu64
			     ",\"healthy\":%s,\"tolerates\":%u,\"now\":%" PRId64
			     ",\"age_ms\":%" PRId64 ",",
			     s->replica, s->master, s->epoch, s->revision, json_bool(s->healthy),
			     s->tolerates, clock_wall_unix_ms(),
			     (clock_now_ns() - s->published_ns) / NS_PER_MS) &&
		    json_add(b,
			     "\"nodes\":%" PRIu64 ",\"session_count\":%" PRIu64
			     ",\"locks_held\":%" PRIu64 ",\"lock_waiters\":%" PRIu64 ",",
			     s->nodes, s->sessions, s->locks_held, s->lock_waiters) &&
		    json_add(b, "\"claim_count\":%" PRIu64 ",", s->claims) &&
		    json_add(b, "\"restore_wait_ms\":%" PRId64 ",", s->restore_wait_ms) &&
		    json_add(b, "\"znodes\":%" PRIu64 ",\"guests\":%" PRIu64 ",", s->znodes,
			     s->guests) &&
		    json_add(b, "\"usage_bytes\":%" PRIu64 ",\"capacity_bytes\":%" PRIu64 ",",
			     s->usage_bytes, s->capacity_bytes) &&
		    add_stall(&s->stall, b) && add_members(s, b) && add_events(s, b) &&
		    add_principals(&s->principals, b) && add_certificates(s, b) &&
		    add_backup(s, b) && json_add(b, "\"trends\":") &&
		    trends_add_json(trends, clock_now_ns(), b) && json_add(b, ",\"board\":") &&
		    buffer_append(b, board.size > 0 ? board : bytes_of_text("null")) &&
		    json_add(b, "}\n");

	if (!fits)
		buffer_clear(b);
}
