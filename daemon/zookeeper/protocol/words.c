/* The four-letter words, in the forms that ZooKeeper's tools and health checks parse. */
#include "zookeeper/protocol/zookeeper_internal.h"

#include <inttypes.h>
#include <string.h>

#include "znode/guest_dump.h"

/* Tools want a date behind the version. This is that of the protocol, ZooKeeper 3.8.0. */
#define VERSION "3.8.0-chubby, built on 02/25/2022 08:49 UTC"
/* `stat` lists no more clients than this, so that a health check stays cheap. */
#define LISTED_MAX 1000
#define NOT_SERVING "This ZooKeeper instance is not currently serving requests\n"

__attribute__((format(printf, 2, 3))) static void say(struct zk_writer *w, const char *format, ...)
{
	va_list arguments;
	char *text;

	va_start(arguments, format);
	text = mem_vformat(format, arguments);
	va_end(arguments);
	zk_write_bytes(w, bytes_of_text(text));
	free(text);
}

static void say_bytes(struct zk_writer *w, const char *name, struct bytes value)
{
	zk_write_bytes(w, bytes_of_text(name));
	zk_write_bytes(w, value);
	zk_write_bytes(w, bytes_of_text("\n"));
}

static double average_ms(const struct zookeeper_figures *f)
{
	return f->answered > 0 ? (double)f->latency_sum_ns / (double)f->answered / NS_PER_MS : 0;
}

/* The gateway with the oldest session is called the leader. That role has no other meaning. */
static const char *mode_of(const struct zookeeper *z)
{
	if (z->config.reports_standalone || z->ensemble.gateway_count <= 1)
		return "standalone";
	return z->ensemble.gateway_rank == 0 ? "leader" : "follower";
}

/* Older masters only count the znodes of all roots together. */
static uint64_t node_count(const struct zookeeper *z)
{
	return z->ensemble.root_nodes != 0 ? z->ensemble.root_nodes : z->znode_count;
}

static void connections_say(struct zk_writer *w, const struct zookeeper *z)
{
	for (struct zk_link *l = z->lists[ZK_ALL]; l != NULL; l = l->next) {
		const struct zookeeper_client *c = l->client;

		say(w, " /%s:%u[%d](queued=%" PRIu32 ",recved=%" PRIu64 ",sent=%" PRIu64,
		    c->address, c->port, zookeeper_client_wants_bytes(c), c->request_count,
		    c->frames_received, c->frames_sent);
		if (c->guest.guest != 0)
			say(w, ",sid=0x%" PRIx64 ",to=%" PRId64, c->guest.guest,
			    c->timeout_ns / NS_PER_MS);
		say(w, ")\n");
	}
	say(w, "\n");
}

static void watches_say(struct zk_writer *w, const struct zookeeper *z)
{
	uint32_t watchers = 0;

	for (struct zk_link *l = z->lists[ZK_ALL]; l != NULL; l = l->next)
		watchers += l->client->watch_count > 0;
	say(w, "%" PRIu32 " connections watching %" PRIu32 " paths\nTotal watches:%" PRIu64 "\n",
	    watchers, zk_watched_path_count(z), z->figures->watches);
}

static void ensemble_say(struct zk_writer *w, const struct zookeeper *z)
{
	const struct wire_ensemble *e = &z->ensemble;

	if (e->root_nodes == 0)
		return;
	say(w, "zk_ephemerals_count\t%" PRIu32 "\n", e->ephemeral_count);
	say(w, "zk_approximate_data_size\t%" PRIu64 "\n", e->root_bytes);
	say(w, "zk_global_sessions\t%" PRIu32 "\n", e->guest_count);
	if (strcmp(mode_of(z), "standalone") != 0)
		say(w, "zk_quorum_size\t%" PRIu32 "\n", e->gateway_count);
	if (strcmp(mode_of(z), "leader") != 0)
		return;
	say(w, "zk_followers\t%" PRIu32 "\n", e->gateway_count - 1);
	say(w, "zk_learners\t%" PRIu32 "\n", e->gateway_count - 1);
	say(w, "zk_synced_followers\t%" PRIu32 "\nzk_pending_syncs\t0\n", e->gateway_count - 1);
}

static void process_say(struct zk_writer *w, const struct zookeeper *z)
{
	struct zookeeper_process p;

	if (z->config.process == NULL)
		return;
	p = z->config.process();
	say(w, "zk_uptime\t%" PRId64 "\n", (z->now_ns - z->config.started_ns) / NS_PER_MS);
	say(w, "zk_open_file_descriptor_count\t%" PRIu64 "\n", p.open_files);
	say(w, "zk_max_file_descriptor_count\t%" PRIu64 "\n", p.open_files_max);
}

static void clients_say(struct zk_writer *w, const struct zookeeper *z)
{
	int count = 0;

	say(w, "Clients:\n");
	for (struct zk_link *l = z->lists[ZK_ALL]; l != NULL && count++ < LISTED_MAX; l = l->next) {
		const struct zookeeper_client *c = l->client;

		say(w, " /%s:%u[%d](queued=%" PRIu32 ",recved=%" PRIu64 ",sent=%" PRIu64 ")\n",
		    c->address, c->port, zookeeper_client_wants_bytes(c), c->request_count,
		    c->frames_received, c->frames_sent);
	}
	say(w, "\n");
}

static void server_say(struct zk_writer *w, const struct zookeeper *z, bool with_clients)
{
	const struct zookeeper_figures *f = z->figures;

	say(w, "Zookeeper version: " VERSION "\n");
	if (with_clients)
		clients_say(w, z);
	say(w, "Latency min/avg/max: 0/%.4f/%" PRIu64 "\n", average_ms(f),
	    f->latency_max_ns / NS_PER_MS);
	say(w, "Received: %" PRIu64 "\nSent: %" PRIu64 "\n", f->frames_received, f->frames_sent);
	say(w, "Connections: %" PRIu64 "\nOutstanding: %" PRIu64 "\n", f->connections,
	    f->open_requests);
	say(w, "Zxid: 0x%" PRIx64 "\nMode: %s\nNode count: %" PRIu64 "\n", z->zxid, mode_of(z),
	    node_count(z));
}

static void monitor_say(struct zk_writer *w, const struct zookeeper *z)
{
	const struct zookeeper_figures *f = z->figures;

	say(w, "zk_version\t" VERSION "\nzk_server_state\t%s\n", mode_of(z));
	say(w, "zk_min_latency\t0\nzk_avg_latency\t%.4f\n", average_ms(f));
	say(w, "zk_max_latency\t%" PRIu64 "\n", f->latency_max_ns / NS_PER_MS);
	say(w, "zk_packets_received\t%" PRIu64 "\n", f->frames_received);
	say(w, "zk_packets_sent\t%" PRIu64 "\n", f->frames_sent);
	say(w, "zk_num_alive_connections\t%" PRIu64 "\n", f->connections);
	say(w, "zk_outstanding_requests\t%" PRIu64 "\n", f->open_requests);
	say(w, "zk_znode_count\t%" PRIu64 "\nzk_watch_count\t%" PRIu64 "\n", node_count(z),
	    f->watches);
	ensemble_say(w, z);
	process_say(w, z);
}

static void settings_say(struct zk_writer *w, const struct zookeeper_config *config)
{
	say(w, "clientPort=%u\n", config->port);
	say(w, "tickTime=%" PRId64 "\n", config->timeout_min_ns / 2 / NS_PER_MS);
	say(w, "minSessionTimeout=%" PRId64 "\n", config->timeout_min_ns / NS_PER_MS);
	say(w, "maxSessionTimeout=%" PRId64 "\nserverId=0\n", config->timeout_max_ns / NS_PER_MS);
}

/* As in ZooKeeper, whose start script needs it, srvr is always allowed. */
static bool is_allowed(const struct zookeeper *z, const char *word)
{
	const char *list = z->config.words != NULL ? z->config.words : ZOOKEEPER_WORDS;

	return strstr(ZOOKEEPER_ALL_WORDS, word) != NULL &&
	       (strchr(list, '*') != NULL || strstr(list, word) != NULL ||
		strcmp(word, "srvr") == 0);
}

static void word_say(struct zk_writer *w, struct zookeeper_client *c, const char *word)
{
	const struct zookeeper *z = c->z;
	const bool serves = z->state == ZOOKEEPER_SERVING &&
			    session_state(z->session) == SESSION_SAFE;

	if (!is_allowed(z, word)) {
		say(w, "%s is not executed because it is not in the whitelist.\n", word);
	} else if (strcmp(word, "ruok") == 0) {
		say(w, "imok");
	} else if (strcmp(word, "isro") == 0) {
		say(w, serves ? "rw" : "null");
	} else if (strcmp(word, "envi") == 0) {
		say(w, "Environment:\nzookeeper.version=" VERSION "\n");
		say_bytes(w, "host.name=", z->config.host);
		say_bytes(w, "chubby.version=", z->config.version);
	} else if (!serves) {
		say(w, NOT_SERVING);
	} else if (strcmp(word, "mntr") == 0) {
		monitor_say(w, z);
	} else if (strcmp(word, "cons") == 0) {
		connections_say(w, z);
	} else if (strcmp(word, "wchs") == 0) {
		watches_say(w, z);
	} else if (strcmp(word, "dump") == 0) {
		zk_list_add(c, ZK_DUMPING);
	} else if (strcmp(word, "conf") == 0) {
		settings_say(w, &z->config);
	} else {
		server_say(w, z, strcmp(word, "stat") == 0);
	}
}

static void dump_say(struct zk_writer *w, struct bytes names)
{
	struct bytes name, session = BYTES_NONE;
	uint32_t sessions = 0, owners = 0;
	uint8_t previous = 0;

	for (struct bytes rest = names; zk_name_next(&rest, &name) && name.size > 0;) {
		sessions += name.data[0] == '0';
		owners += name.data[0] == '/' && previous == '0';
		previous = name.data[0];
	}
	say(w, "SessionTracker dump:\nGlobal Sessions(%" PRIu32 "):\n", sessions);
	for (struct bytes rest = names; zk_name_next(&rest, &name) && name.size > 0;) {
		if (name.data[0] == '0')
			say_bytes(w, "", name);
	}
	say(w, "ephemeral nodes dump:\nSessions with Ephemerals (%" PRIu32 "):\n", owners);
	while (zk_name_next(&names, &name) && name.size > 0) {
		if (name.data[0] == '0') {
			session = name;
			continue;
		}
		if (session.size > 0)
			say(w, "%.*s:\n", (int)session.size, (const char *)session.data);
		session = BYTES_NONE;
		say_bytes(w, "\t", name);
	}
}

/* As in ZooKeeper, each server names only its own connections. */
static void addresses_say(struct zk_writer *w, const struct zookeeper *z)
{
	say(w, "Connections dump:\n");
	for (struct zk_link *l = z->lists[ZK_ALL]; l != NULL; l = l->next) {
		const struct zookeeper_client *c = l->client;

		if (c->guest.guest != 0 && c->end == ZOOKEEPER_END_NONE)
			say(w, "\tip: /%s:%u sessionId: 0x%" PRIx64 "\n", c->address, c->port,
			    c->guest.guest);
	}
}

void zk_dump_run(struct zookeeper *z)
{
	if (z->lists[ZK_DUMPING] == NULL || z->is_dumping || z->state != ZOOKEEPER_SERVING)
		return;
	z->is_dumping = true;
	z->dump_item = (struct wire_look_item){.path = bytes_of_text("/"), .ephemerals = true};
	(void)zk_call(z,
		      &(struct request){.kind = MESSAGE_LOOK,
					.look = {.count = 1,
						 .items = &z->dump_item,
						 .guest = GUEST_DUMP_ALL,
						 .room_bytes = 2 * GUEST_DUMP_MAX_BYTES}},
		      &z->dump_item);
}

/* Each call answers one client, so that a crowd of them cannot stall the gateway. */
void zk_dump_answered(struct zookeeper *z, const struct reply *r)
{
	struct zookeeper_client *c = zk_list_first(z, ZK_DUMPING);
	struct zk_writer w;

	z->is_dumping = false;
	if (c == NULL)
		return;
	zk_list_remove(c, ZK_DUMPING);
	w = (struct zk_writer){&c->out, false};
	if (r->error != ERROR_OK || r->znodes.count != 1) {
		say(&w, NOT_SERVING);
	} else if (z->ensemble.root_nodes == 0) {
		say(&w, "dump is not executed because the master of the cell is too old.\n");
	} else {
		dump_say(&w, r->znodes.nodes[0].names);
		addresses_say(&w, z);
	}
	zk_client_end(c, ZOOKEEPER_END_CLOSED, BYTES_NONE);
}

void zookeeper_refresh(struct zookeeper *z)
{
	z->renewal.is_owed |= z->now_ns > z->renewal.at_ns + ZK_SLACK_NS;
}

bool zookeeper_client_has_word(const struct zookeeper_client *c)
{
	return c->has_word;
}

bool zk_word_answer(struct zookeeper_client *c, const uint8_t letters[4])
{
	char word[5] = {0};

	for (int i = 0; i < 4; i++) {
		if (letters[i] < 'a' || letters[i] > 'z')
			return false;
		word[i] = (char)letters[i];
	}
	/* Only a Renew tells the number of nodes, so the next word finds a newer one. */
	zookeeper_refresh(c->z);
	word_say(&(struct zk_writer){&c->out, false}, c, word);
	c->has_word = true;
	if (c->out.size > 0)
		zk_client_end(c, ZOOKEEPER_END_CLOSED, BYTES_NONE);
	return true;
}
