#include "gateway/settings.h"

#include <getopt.h>
#include <stdlib.h>
#include <string.h>

#include "base/address.h"
#include "base/check.h"
#include "base/os/complain.h"
#include "config/config.h"
#include "config/setting_table.h"
#include "wire/path.h"
#include "zookeeper/protocol/zookeeper.h"

#define CONNECTIONS_LIMIT 1000000
#define WATCHES_LIMIT 100000000
#define FRAME_LEAST_BYTES 1024 /* the limit of a connection's first frame */
#define BUFFERED_LEAST_MIB 64
#define BUFFERED_LIMIT_MIB (1 << 20)

static const char *address_trouble(const char *text)
{
	struct address a;

	return address_parse(bytes_of_text(text), &a);
}

static const char *listen_trouble(const char *text)
{
	return strcmp(text, "auto") == 0 ? NULL : address_trouble(text);
}

static const char *web_trouble(const char *text)
{
	return text[0] == '\0' ? NULL : address_trouble(text);
}

static const char *root_trouble(const char *text)
{
	const char *trouble = NULL;
	struct bytes cell, inner;

	if (path_parse(bytes_of_text(text), &cell, &inner, &trouble) != ERROR_OK)
		return trouble;
	return inner.size > 1 ? NULL : "it must be below the top, such as /ls/local/zookeeper";
}

static const char *acl_trouble(const char *text)
{
	if (strlen(text) <= WIRE_NAME_MAX_BYTES && strchr(text, '/') == NULL &&
	    text_valid(bytes_of_text(text)))
		return NULL;
	return "it is the name of a file in /ls/CELL/acl that lists principals, such as gateway";
}

static const char *words_trouble(const char *text)
{
	for (text += strspn(text, ", "); *text != '\0'; text += strspn(text, ", ")) {
		const size_t size = strcspn(text, ", ");
		const bool is_known = size == 4 &&
				      memmem(ZOOKEEPER_ALL_WORDS, sizeof(ZOOKEEPER_ALL_WORDS), text,
					     size) != NULL;

		if (!is_known && (size != 1 || *text != '*'))
			return "it is *, or some of " ZOOKEEPER_ALL_WORDS;
		text += size;
	}
	return NULL;
}

static const char *const certificate_words[] = {"required", "optional", NULL};

#define SETTINGS_OF struct gateway_settings

/* clang-format off */
static const struct setting settings[] = {
	TEXT("zookeeper", address, .check = listen_trouble),
	TEXT("zookeeper-root", root, .check = root_trouble),
	TEXT("root-acl", root_acl, .check = acl_trouble),
	TEXT("zookeeper-tls", zookeeper_tls),
	WORD("client-certificates", client_certificates, .words = certificate_words),
	TEXT("super-digest", super_digest),
	TEXT("sasl-users", sasl_users),
	TEXT("sasl-super-users", sasl_super_users, .list = true),
	TEXT("http", http, .check = listen_trouble),
	TEXT("http-tls", http_tls),
	TEXT("http-secrets", http_secrets),
	NUMBER("http-max-waiters", http_waiters_max, .live = true),
	TEXT("servers", servers, .list = true),
	TEXT("cell", cell),
	TEXT("tls", tls),
	TIME("min-session-timeout", timeout_min_s),
	TIME("max-session-timeout", timeout_max_s),
	NUMBER("max-connections", connections_max, .live = true),
	NUMBER("max-connections-per-address", address_connections_max, .live = true),
	NUMBER("max-watches", watches_max),
	NUMBER("max-frame-bytes", frame_max_bytes),
	NUMBER("max-buffered-mib", buffered_max_mib),
	FLAG("quota-errors", quota_errors),
	TEXT("four-letter-words", words, .list = true, .check = words_trouble),
	FLAG("report-standalone", report_standalone),
	TEXT("listen-web", listen_web, .check = web_trouble),
	FLAG("insecure-plaintext-beyond-loopback", insecure_plaintext_beyond_loopback),
	FLAG("plaintext-web-beyond-loopback", plaintext_web_beyond_loopback),
	FLAG("insecure-http-without-secrets", insecure_http_without_secrets),
	WORD("log-level", log_level, .live = true, .words = setting_log_levels),
	WORD("log-format", log_format, .live = true, .words = setting_log_formats),
	FLAG("core-files", core_files),
	FLAG("die-with-parent", die_with_parent),
};
/* clang-format on */
SETTING_TABLE(table, "gateway", settings);
#define ROWS (sizeof(settings) / sizeof(settings[0]))

void gateway_settings_release(struct gateway_settings *s)
{
	char *const texts[] = {s->address, s->root, s->zookeeper_tls, s->super_digest,
			       s->servers, s->cell, s->tls,           s->listen_web};

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		free(texts[i]);
	free(s->http);
	free(s->http_tls);
	free(s->http_secrets);
	free(s->words);
	free(s->root_acl);
	free(s->sasl_users);
	free(s->sasl_super_users);
	*s = (struct gateway_settings){0};
}

/* ---- checks --------------------------------------------------------------------------------- */

/* The message does not quote the text, which may be the password itself. */
static char *digest_trouble(const char *text)
{
	const char *colon = text != NULL ? strchr(text, ':') : NULL;

	if (text == NULL || (colon != NULL && strlen(colon + 1) == ZOOKEEPER_DIGEST_BYTES &&
			     colon[ZOOKEEPER_DIGEST_BYTES] == '='))
		return NULL;
	return mem_strdup("super-digest is USER:HASH, with the HASH that this prints: printf %s "
			  "USER:PASSWORD | openssl sha1 -binary | base64");
}

static char *limits_trouble(const struct gateway_settings *s)
{
	const int64_t timeout_limit_s = ZOOKEEPER_TIMEOUT_LIMIT_NS / NS_PER_S;
	const struct {
		const char *name, *unit;
		int64_t value, least, most;
	} rows[] = {
		{"min-session-timeout", " seconds", s->timeout_min_s, 1, timeout_limit_s},
		{"max-session-timeout", " seconds", s->timeout_max_s, s->timeout_min_s,
		 timeout_limit_s},
		{"max-connections", "", s->connections_max, 1, CONNECTIONS_LIMIT},
		{"max-connections-per-address", "", s->address_connections_max, 1,
		 CONNECTIONS_LIMIT},
		{"http-max-waiters", "", s->http_waiters_max, 1, WIRE_CLAIMS_PER_STREAM_MAX},
		{"max-watches", "", s->watches_max, 1, WATCHES_LIMIT},
		{"max-frame-bytes", "", s->frame_max_bytes, FRAME_LEAST_BYTES,
		 ZOOKEEPER_FRAME_LIMIT_BYTES},
		{"max-buffered-mib", "", s->buffered_max_mib, BUFFERED_LEAST_MIB,
		 BUFFERED_LIMIT_MIB},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		if (rows[i].value < rows[i].least || rows[i].value > rows[i].most)
			return mem_format("%s is %lld to %lld%s, not %lld", rows[i].name,
					  (long long)rows[i].least, (long long)rows[i].most,
					  rows[i].unit, (long long)rows[i].value);
	}
	return NULL;
}

/* A root that names its cell chooses it, as a path does for `chubby`. */
static char *cell_choose(struct gateway_settings *s)
{
	const char *trouble = NULL;
	struct bytes cell, inner;

	CHECK(path_parse(bytes_of_text(s->root), &cell, &inner, &trouble) == ERROR_OK);
	if (bytes_equal(cell, bytes_of_text("local")))
		return NULL;
	if (s->cell == NULL || strcmp(s->cell, "local") == 0) {
		free(s->cell);
		s->cell = bytes_to_text(cell);
	}
	if (bytes_equal(cell, bytes_of_text(s->cell)))
		return NULL;
	return mem_format("zookeeper-root %s is not in the cell %s", s->root, s->cell);
}

/* ---- reading -------------------------------------------------------------------------------- */

/* The first pass reads the file, and the second one takes all other flags. */
static char *flags_take(struct gateway_settings *s, const struct option *options, bool is_first)
{
	char *trouble = NULL;
	uint64_t given = 0;
	int which = 0, c;

	opterr = 0;
	optind = 1;
	while (trouble == NULL && (c = getopt_long(s->argc, s->argv, "h", options, &which)) != -1) {
		if (c == 'h')
			s->help = true;
		else if (c == 'c')
			s->check = true;
		else if (c == 'f' && is_first)
			trouble = setting_table_read(&table, s, &(uint64_t){0}, optarg);
		else if (c == '?')
			trouble = option_trouble(s->argv, options);
		else if (c == 0 && strcmp(options[which].name, "super-digest") == 0)
			trouble = mem_strdup(
				"super-digest belongs into the file of --config, since "
				"every user can see the flags");
		else if (c == 0 && !is_first)
			trouble = setting_table_set(&table, s, &given, options[which].name, optarg);
	}
	if (trouble == NULL && optind < s->argc)
		return mem_format("\"%s\" is not understood", s->argv[optind]);
	return trouble;
}

/* The rest of the memory is for connections, replies from the cell, and heap fragmentation. */
static int64_t buffered_default_mib(uint64_t memory_bytes)
{
	const int64_t most_mib = ZOOKEEPER_BUFFERED_MAX_BYTES >> 20;
	const int64_t share_mib = (int64_t)(memory_bytes >> 20) / 3;

	if (share_mib < BUFFERED_LEAST_MIB)
		return BUFFERED_LEAST_MIB;
	return share_mib < most_mib ? share_mib : most_mib;
}

char *gateway_settings_read(int argc, char **argv, uint64_t memory_bytes,
			    struct gateway_settings *ret_settings)
{
	struct option options[ROWS + 4] = {
		[ROWS] = {"config", required_argument, NULL, 'f'},
		{"check", no_argument, NULL, 'c'},
		{"help", no_argument, NULL, 'h'},
	};
	struct gateway_settings *s = ret_settings;
	char *trouble;

	*s = (struct gateway_settings){
		.http_waiters_max = WIRE_CLAIMS_PER_STREAM_MAX,
		.root = mem_strdup("/ls/local/zookeeper"),
		.timeout_min_s = ZOOKEEPER_TIMEOUT_MIN_NS / NS_PER_S,
		.timeout_max_s = ZOOKEEPER_TIMEOUT_MAX_NS / NS_PER_S,
		.connections_max = 50000,
		.address_connections_max = 15000,
		.watches_max = ZOOKEEPER_WATCHES_MAX,
		.frame_max_bytes = ZOOKEEPER_FRAME_MAX_BYTES,
		.buffered_max_mib = buffered_default_mib(memory_bytes),
		.memory_bytes = memory_bytes,
		.log_level = LOG_LEVEL_INFO,
		.argc = argc,
		.argv = argv,
	};
	for (size_t i = 0; i < ROWS; i++)
		options[i] = (struct option){settings[i].name, required_argument, NULL, 0};
	trouble = flags_take(s, options, true);
	if (trouble != NULL || s->help)
		return trouble;
	trouble = flags_take(s, options, false);
	if (s->address == NULL && s->http == NULL)
		s->address = mem_strdup("127.0.0.1:2181");
	if (trouble == NULL && s->http == NULL && (s->http_tls != NULL || s->http_secrets != NULL))
		trouble = mem_strdup("http-tls and http-secrets need http, the listen address");
	if (trouble == NULL)
		trouble = limits_trouble(s);
	if (trouble == NULL)
		trouble = digest_trouble(s->super_digest);
	if (trouble == NULL && s->sasl_super_users != NULL && s->sasl_users == NULL)
		trouble = mem_strdup(
			"sasl-super-users needs sasl-users, the file with their passwords");
	return trouble != NULL ? trouble : cell_choose(s);
}

void gateway_settings_reload(struct gateway_settings *s)
{
	struct gateway_settings fresh;
	char *trouble = gateway_settings_read(s->argc, s->argv, s->memory_bytes, &fresh);
	char *taken = NULL, *later = NULL;

	if (trouble != NULL) {
		log_error("the settings stay as they were: %s", trouble);
	} else {
		later = setting_table_take(&table, s, &fresh, false);
		taken = setting_table_take(&table, s, &fresh, true);
		config_log_set(s->log_level, s->log_format);
		log_info("read the settings again, and changed %s", taken != NULL ? taken : "none");
	}
	if (later != NULL)
		log_warning("these settings change only with a restart: %s", later);
	free(trouble);
	free(taken);
	free(later);
	gateway_settings_release(&fresh);
}
