/*
 * Distinguishes a slow commit from a lost master while CreateSession or EndSession is pending.
 * Both wait for the disks of a quorum, and there is no session for a KeepAlive. The client
 * therefore sends FindMaster on the same link, which a master answers without its disk, and keeps
 * waiting while the server confirms that it is the master.
 */
#include "session/search.h"

static bool is_creating(const struct session *s)
{
	return s->link_state == LINK_ATTACHING && s->id.n == 0;
}

int64_t probe_next_tick(const struct session *s)
{
	int64_t since_ns;

	if (s->probe.id != 0)
		return TIME_NEVER;
	if (is_creating(s))
		since_ns = s->link_began_ns;
	else if (s->end_call_id != 0 && s->close_at_ns < s->close_limit_ns)
		since_ns = s->end_sent_ns;
	else
		return TIME_NEVER;
	return (since_ns > s->probe.sent_ns ? since_ns : s->probe.sent_ns) + SESSION_PROBE_NS;
}

void probe_tick(struct session *s)
{
	if (s->now_ns < probe_next_tick(s))
		return;
	s->probe.id = ++s->last_id;
	s->probe.sent_ns = s->now_ns;
	link_send(s, s->probe.id,
		  &(struct request){.kind = MESSAGE_FIND_MASTER, .cell = s->config.cell});
}

void probe_answered(struct session *s, const struct reply *r)
{
	s->probe.id = 0;
	s->probe.confirmed = r->error == ERROR_OK && r->kind == MESSAGE_FIND_MASTER &&
			     r->find_master.self;
	if (!s->probe.confirmed)
		return;
	link_timed(s, s->probe.sent_ns);
	s->probe.wait_until_ns = s->now_ns + SESSION_ATTACH_PATIENCE_NS;
	if (s->closing && s->close_at_ns < s->probe.wait_until_ns)
		s->close_at_ns = time_earlier(s->probe.wait_until_ns, s->close_limit_ns);
}
