#include "zookeeper/protocol/zookeeper_internal.h"

struct zookeeper *zookeeper_new(const struct zookeeper_config *config, struct session *s)
{
	struct zookeeper *z = mem_zalloc(sizeof(*z));

	z->config = *config;
	if (config->timeout_min_ns == 0)
		z->config.timeout_min_ns = ZOOKEEPER_TIMEOUT_MIN_NS;
	if (config->timeout_max_ns == 0)
		z->config.timeout_max_ns = ZOOKEEPER_TIMEOUT_MAX_NS;
	if (config->watches_max == 0)
		z->config.watches_max = ZOOKEEPER_WATCHES_MAX;
	if (config->frame_max_bytes == 0)
		z->config.frame_max_bytes = ZOOKEEPER_FRAME_MAX_BYTES;
	if (config->batch_writers == 0)
		z->config.batch_writers = ZOOKEEPER_BATCH_WRITERS;
	if (config->buffered_max_bytes == 0)
		z->config.buffered_max_bytes = ZOOKEEPER_BUFFERED_MAX_BYTES;
	z->figures = config->figures;
	z->session = s;
	z->presence.gives_up_ns = TIME_NEVER;
	z->root.step_ns = z->renewal.at_ns = ZK_LONG_AGO_NS;
	buffer_init(&z->rights, ZNODE_RIGHTS_MAX_BYTES);
	zk_root_stop(z, ZOOKEEPER_STARTING, ERROR_OK, "the gateway waits for the cell");
	return z;
}

void zookeeper_free(struct zookeeper *z)
{
	if (z == NULL)
		return;
	while (z->lists[ZK_ALL] != NULL)
		zookeeper_client_free(zk_list_first(z, ZK_ALL));
	zk_orphans_free(z);
	zk_turns_release(&z->turns);
	zk_snapshots_release(&z->snapshots);
	zk_admissions_expire(z, TIME_NEVER);
	timers_release(&z->abandoned);
	timers_release(&z->timers);
	buffer_release(&z->rights);
	free(z);
}

uint64_t zk_call(struct zookeeper *z, struct request *r, void *context)
{
	const struct session_request call = {r, TIME_NEVER, .handle_number = z->root.handle_number,
					     .context = context};

	r->handle = (struct bytes){z->root.handle, z->root.handle_bytes};
	return session_call(z->session, z->now_ns, &call);
}

static void call_done(struct zookeeper *z, void *context, const struct reply *r)
{
	/* A master that answers is reachable, even if other calls are overdue. */
	if (r->error == ERROR_OK)
		z->presence.gives_up_ns = TIME_NEVER;
	/* No answer overtakes the events up to its revision, so clients have been told of all. */
	if (r->error == ERROR_OK && r->revision > z->zxid && r->kind != MESSAGE_OPEN &&
	    r->kind != MESSAGE_WATCH)
		z->zxid = r->revision;
	if (context == &z->root)
		zk_root_answered(z, r);
	else if (context == &z->renewal)
		zk_renewal_answered(z, r);
	else if (context == &z->dump_item)
		zk_dump_answered(z, r);
	else if (!zk_snapshot_answered(z, context, r))
		zk_request_answered(z, context, r);
}

static void action_take(struct zookeeper *z, const struct session_action *a)
{
	if (a->kind == SESSION_CONNECT) {
		z->root.link_count = 0;
		z->renewal.is_owed = z->renewal.checks_all = true;
	}
	switch (a->kind) {
	case SESSION_ASK:
	case SESSION_CONNECT:
	case SESSION_DISCONNECT:
	case SESSION_RACE:
	case SESSION_SEND:
		z->config.carry_out(z->config.context, a);
		break;
	case SESSION_DONE:
		call_done(z, a->context, &a->reply);
		break;
	case SESSION_EVENTS:
		if (a->reply.watch.event_count == 0)
			zk_root_told(z, &a->event, a->reason);
		else
			zk_root_fed(z, &a->reply);
		break;
	case SESSION_VISITS_OVER:
		zk_presence_revoke(z, &a->reply);
		z->renewal.is_owed |= a->reply.renew.count == 0; /* a gateway has joined */
		break;
	case SESSION_NEWS:
	case SESSION_STANDBY:
	case SESSION_CACHE_DROP:
	case SESSION_CACHE_LEASE:
		break;
	}
}

/* The news among the actions says why, such as that no server answers. */
static void session_over(struct zookeeper *z, const struct session_action *actions, uint32_t count)
{
	struct bytes why = bytes_of_text(error_text(ERROR_SESSION_EXPIRED));

	for (uint32_t i = 0; i < count; i++) {
		if (actions[i].kind == SESSION_NEWS && actions[i].reply.message.size > 0)
			why = actions[i].reply.message;
	}
	zk_root_stop(z, ZOOKEEPER_ENDED, ERROR_SESSION_EXPIRED,
		     "the gateway has no session in the cell: %.*s", (int)why.size,
		     (const char *)why.data);
}

/* Returns whether there were any. Nothing here calls the session core, which would move them. */
static bool actions_take(struct zookeeper *z)
{
	const enum session_state state = session_state(z->session);
	uint32_t count;
	const struct session_action *actions = session_actions(z->session, &count);

	if (state == SESSION_EXPIRED || state == SESSION_CLOSED)
		session_over(z, actions, count);
	for (uint32_t i = 0; i < count; i++)
		action_take(z, &actions[i]);
	session_actions_done(z->session);
	return count > 0;
}

void zookeeper_run(struct zookeeper *z, int64_t now_ns)
{
	struct timer *timer;

	z->now_ns = now_ns;
	(void)actions_take(z);
	if (now_ns >= session_next_tick(z->session))
		session_tick(z->session, now_ns);
	while ((timer = timers_expire(&z->timers, now_ns)) != NULL)
		zk_client_due(timer->owner);
	zk_admissions_expire(z, now_ns);
	do {
		zk_presence_run(z);
		zk_root_run(z);
		zk_renewal_run(z);
		zk_requests_run(z);
		zk_snapshots_run(z);
		zk_dump_run(z);
	} while (actions_take(z));
	zk_clients_fit(z);
}

int64_t zookeeper_next_tick(const struct zookeeper *z)
{
	int64_t at_ns = time_earlier(timers_next(&z->timers), zk_renewal_next_tick(z));

	at_ns = time_earlier(at_ns, zk_batch_next_tick(z));
	at_ns = time_earlier(at_ns, zk_memory_next_tick(z));
	at_ns = time_earlier(at_ns, zk_presence_next_tick(&z->presence));
	if (z->lists[ZK_AWAKE] != NULL || z->has_new_orphans)
		return z->now_ns;
	at_ns = time_earlier(at_ns, time_earlier(z->root.step_ns, session_next_tick(z->session)));
	return at_ns > z->now_ns ? at_ns : z->now_ns;
}

enum zookeeper_state zookeeper_state(const struct zookeeper *z)
{
	return z->state;
}

enum error zookeeper_trouble(const struct zookeeper *z, const char **ret_text)
{
	*ret_text = z->root.trouble_text;
	return z->root.trouble;
}

const char *zookeeper_end_name(enum zookeeper_end end)
{
	static const char *const names[ZOOKEEPER_END_COUNT] = {
		[ZOOKEEPER_END_NONE] = "none",           [ZOOKEEPER_END_CLOSED] = "closed",
		[ZOOKEEPER_END_GONE] = "gone",           [ZOOKEEPER_END_EXPIRED] = "expired",
		[ZOOKEEPER_END_SILENT] = "silent",       [ZOOKEEPER_END_MOVED] = "moved",
		[ZOOKEEPER_END_AHEAD] = "ahead",         [ZOOKEEPER_END_MALFORMED] = "malformed",
		[ZOOKEEPER_END_UNREAD] = "unread",       [ZOOKEEPER_END_WATCHES] = "watches",
		[ZOOKEEPER_END_AUTH] = "auth",           [ZOOKEEPER_END_FAILED] = "failed",
		[ZOOKEEPER_END_NOT_READY] = "not_ready", [ZOOKEEPER_END_SESSIONS] = "sessions",
	};

	return names[end];
}
