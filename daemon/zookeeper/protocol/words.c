/* The four-letter words, in the forms that ZooKeeper's tools and health checks parse. */
#include "zookeeper/protocol/zookeeper_internal.h"

#include <inttypes.h>
#include <string.h>

/* Tools want a date behind the version. This is that of the protocol, ZooKeeper 3.8.0. */
#define VERSION "3.8.0-chubby, built on 02/25/2022 08:49 UTC"
/* `stat` lists no more clients than this, so that a health check stays cheap. */
#define LISTED_MAX 1000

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
	say(w, "Zxid: 0x%" PRIx64 "\nMode: standalone\nNode count: %" PRIu64 "\n", z->zxid,
	    z->znode_count);
}

static void monitor_say(struct zk_writer *w, const struct zookeeper *z)
{
	const struct zookeeper_figures *f = z->figures;

	say(w, "zk_version\t" VERSION "\nzk_server_state\tstandalone\n");
	say(w, "zk_min_latency\t0\nzk_avg_latency\t%.4f\n", average_ms(f));
	say(w, "zk_max_latency\t%" PRIu64 "\n", f->latency_max_ns / NS_PER_MS);
	say(w, "zk_packets_received\t%" PRIu64 "\n", f->frames_received);
	say(w, "zk_packets_sent\t%" PRIu64 "\n", f->frames_sent);
	say(w, "zk_num_alive_connections\t%" PRIu64 "\n", f->connections);
	say(w, "zk_outstanding_requests\t%" PRIu64 "\n", f->open_requests);
	say(w, "zk_znode_count\t%" PRIu64 "\nzk_watch_count\t%" PRIu64 "\n", z->znode_count,
	    f->watches);
}

static void settings_say(struct zk_writer *w, const struct zookeeper_config *config)
{
	say(w, "clientPort=%u\n", config->port);
	say(w, "tickTime=%" PRId64 "\n", config->timeout_min_ns / 2 / NS_PER_MS);
	say(w, "minSessionTimeout=%" PRId64 "\n", config->timeout_min_ns / NS_PER_MS);
	say(w, "maxSessionTimeout=%" PRId64 "\nserverId=0\n", config->timeout_max_ns / NS_PER_MS);
}

static void word_say(struct zk_writer *w, const struct zookeeper *z, const char *word)
{
	const bool serves = z->state == ZOOKEEPER_SERVING &&
			    session_state(z->session) == SESSION_SAFE;

	if (strcmp(word, "ruok") == 0) {
		say(w, "imok");
	} else if (strcmp(word, "isro") == 0) {
		say(w, serves ? "rw" : "null");
	} else if (strcmp(word, "envi") == 0) {
		say(w, "Environment:\nzookeeper.version=" VERSION "\n");
		say_bytes(w, "host.name=", z->config.host);
		say_bytes(w, "chubby.version=", z->config.version);
	} else if (strstr("srvr stat mntr conf", word) == NULL) {
		say(w, "%s is not executed because it is not in the whitelist.\n", word);
	} else if (!serves) {
		say(w, "This ZooKeeper instance is not currently serving requests\n");
	} else if (strcmp(word, "mntr") == 0) {
		monitor_say(w, z);
	} else if (strcmp(word, "conf") == 0) {
		settings_say(w, &z->config);
	} else {
		server_say(w, z, strcmp(word, "stat") == 0);
	}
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
	c->z->renewal.is_owed |= c->z->now_ns > c->z->renewal.at_ns + ZK_SLACK_NS;
	word_say(&(struct zk_writer){&c->out, false}, c->z, word);
	zk_client_end(c, ZOOKEEPER_END_CLOSED, BYTES_NONE);
	return true;
}
