#include "config/config.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/units.h"
#include "base/address.h"
#include "base/check.h"
#include "base/formats/ini.h"
#include "wire/message.h"
#include "wire/path.h"

#define CONFIG_TIME_MAX_MS (INT64_C(86400000) * 366)

void config_init(struct config *c)
{
	*c = (struct config){
		.lease_ms = CONFIG_LEASE_DEFAULT_MS,
		.heartbeat_ms = CONFIG_HEARTBEAT_DEFAULT_MS,
		.drift_ppm = DRIFT_PPM_DEFAULT,
		.backup_every_s = CONFIG_BACKUP_EVERY_DEFAULT_S,
		.backup_keep = CONFIG_BACKUP_KEEP_DEFAULT,
		.audit_keep = CONFIG_AUDIT_KEEP_DEFAULT,
		.log_level = LOG_LEVEL_INFO,
		.slow_ms = CONFIG_SLOW_DEFAULT_MS,
	};
}

void config_release(struct config *c)
{
	free(c->file);
	free(c->data);
	free(c->listen);
	free(c->listen_peer);
	free(c->listen_web);
	free(c->advertise);
	free(c->backup_directory);
	free(c->advertise_peer);
	free(c->join);
	free(c->new_cell);
	free(c->listen_unix);
	free(c->tls);
	free(c->tls_peer);
	free(c->audit_log);
	*c = (struct config){0};
}

void config_blank_addresses(const struct config *c, const char **ret_clients,
			    const char **ret_peers, const char **ret_web)
{
	const bool anywhere = c->tls != NULL || c->insecure_plaintext_beyond_loopback;
	const char *clients = anywhere ? "0.0.0.0:7401" : "127.0.0.1:7401";
	const char *peers = anywhere ? "0.0.0.0:7501" : "127.0.0.1:7501";

	*ret_clients = c->listen != NULL ? c->listen : clients;
	*ret_peers = c->listen_peer != NULL ? c->listen_peer : peers;
	*ret_web = c->listen_web != NULL ? c->listen_web : "127.0.0.1:7601";
}

/* Reads a time of whole seconds, at least one. */
static bool parse_time(const char *text, int64_t *ret_s)
{
	int64_t ms;

	if (!duration_parse_within(text, CONFIG_TIME_MAX_MS, &ms) || ms == 0 || ms % 1000 != 0)
		return false;
	*ret_s = ms / 1000;
	return true;
}

static bool parse_flag(const char *text, bool *ret_flag)
{
	static const char *const words[] = {"no", "yes", "false", "true", "off", "on", "0", "1"};

	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
		if (strcasecmp(text, words[i]) == 0) {
			*ret_flag = i % 2 == 1;
			return true;
		}
	}
	return false;
}

/* Returns NULL, or why clients cannot be told this address. */
static const char *reachable_trouble(const char *text)
{
	struct address a;
	const char *wrong = address_parse(bytes_of_text(text), &a);

	if (strpbrk(text, ", ") != NULL)
		return "this is to be one address, at which all others reach this replica";
	if (wrong != NULL)
		return wrong;
	if (strlen(text) >= WIRE_ADDRESS_MAX_BYTES)
		return "it is longer than 255 bytes";
	return address_call_trouble(&a);
}

static const char *listen_trouble(const char *text)
{
	struct address a;

	/* Other programs accept several addresses, so somebody may write them here. */
	if (strpbrk(text, ", ") != NULL)
		return "this is to be one address; a replica that listens at 0.0.0.0 or [::] is "
		       "reached at all addresses of its machine";
	return address_parse(bytes_of_text(text), &a);
}

static const char *cell_name_trouble(const char *text)
{
	return path_cell_name_valid(bytes_of_text(text))
		       ? NULL
		       : "the name of a cell has 1 to 63 of a-z, 0-9, '-', '.' and '_'";
}

static const char *unix_trouble(const char *text)
{
	return text[0] == '/' ? NULL : "it is no absolute path";
}

/* Checks the address of the web pages; "" means that there are none. */
static const char *web_trouble(const char *text)
{
	return text[0] == '\0' ? NULL : listen_trouble(text);
}

/* ---- the table ------------------------------------------------------------------------------ */

enum kind { KIND_TEXT, KIND_NUMBER, KIND_TIME, KIND_FLAG, KIND_WORD };

static const char *const kind_names[] = {
	[KIND_TEXT] = "text",
	[KIND_NUMBER] = "number",
	[KIND_TIME] = "time such as 30m, 6h or 1d",
	[KIND_FLAG] = "yes or no",
};

static const char *const level_words[] = {"error", "warning", "info", "debug", NULL};
static const char *const format_words[] = {"auto", "text", "json", NULL};
static const char *const pages_words[] = {"all", "metrics", NULL};

struct setting {
	const char *name;
	enum kind kind;
	bool live; /* a running replica applies it */
	bool list; /* a list that may stand in several lines, with a part of it in each */
	size_t offset;
	const char *(*check)(const char *text); /* of a text; NULL: none */
	const char *const *words;               /* of an enum, from 0 on */
};

#define TEXT(name, member, ...)                                                                    \
	{                                                                                          \
		name, KIND_TEXT, .offset = offsetof(struct config, member), __VA_ARGS__            \
	}
#define NUMBER(name, member, ...)                                                                  \
	{                                                                                          \
		name, KIND_NUMBER, .offset = offsetof(struct config, member), __VA_ARGS__          \
	}
#define TIME(name, member, ...)                                                                    \
	{                                                                                          \
		name, KIND_TIME, .offset = offsetof(struct config, member), __VA_ARGS__            \
	}
#define FLAG(name, member)                                                                         \
	{                                                                                          \
		name, KIND_FLAG, .offset = offsetof(struct config, member)                         \
	}
#define WORD(name, member, ...)                                                                    \
	{                                                                                          \
		name, KIND_WORD, .offset = offsetof(struct config, member), __VA_ARGS__            \
	}

/* clang-format off */
static const struct setting settings[] = {
	TEXT("data", data),
	TEXT("listen", listen, .check = listen_trouble),
	TEXT("listen-peer", listen_peer, .check = listen_trouble),
	TEXT("listen-unix", listen_unix, .check = unix_trouble),
	TEXT("listen-web", listen_web, .check = web_trouble),
	TEXT("advertise", advertise, .check = reachable_trouble),
	TEXT("advertise-peer", advertise_peer, .check = reachable_trouble),
	TEXT("join", join, .list = true),
	TEXT("new-cell", new_cell, .check = cell_name_trouble),
	TEXT("tls", tls),
	TEXT("tls-peer", tls_peer),
	NUMBER("lease-ms", lease_ms),
	NUMBER("heartbeat-ms", heartbeat_ms),
	NUMBER("drift-ppm", drift_ppm),
	NUMBER("keep-slots", keep_slots),
	FLAG("trust-last-write", trust_last_write),
	FLAG("distrust-disk", distrust_disk),
	TEXT("backup-directory", backup_directory, .live = true),
	TIME("backup-every", backup_every_s, .live = true),
	NUMBER("backup-keep", backup_keep, .live = true),
	TEXT("audit-log", audit_log, .live = true),
	NUMBER("audit-keep", audit_keep, .live = true),
	WORD("log-level", log_level, .live = true, .words = level_words),
	WORD("log-format", log_format, .live = true, .words = format_words),
	NUMBER("slow-ms", slow_ms, .live = true),
	FLAG("insecure-plaintext-beyond-loopback", insecure_plaintext_beyond_loopback),
	FLAG("plaintext-web-beyond-loopback", plaintext_web_beyond_loopback),
	WORD("web-pages", web_pages, .words = pages_words),
	FLAG("core-files", core_files),
	FLAG("die-with-parent", die_with_parent),
};
/* clang-format on */
#define SETTINGS (sizeof(settings) / sizeof(settings[0]))
_Static_assert(SETTINGS <= 64, "each has a bit in `given`");

static void *member_of(const struct config *c, const struct setting *s)
{
	return (char *)(uintptr_t)c + s->offset;
}

static bool parse_word(const char *text, const char *const *words, uint32_t *ret_word)
{
	for (uint32_t i = 0; words[i] != NULL; i++) {
		if (strcasecmp(text, words[i]) == 0) {
			*ret_word = i;
			return true;
		}
	}
	return false;
}

static bool parse(const struct setting *s, const char *value, void *member)
{
	switch (s->kind) {
	case KIND_TEXT:
		free(*(char **)member);
		*(char **)member = mem_strdup(value);
		return true;
	case KIND_NUMBER:
		return integer_parse(value, 0, INT64_MAX, member);
	case KIND_TIME:
		return parse_time(value, member);
	case KIND_FLAG:
		return parse_flag(value, member);
	case KIND_WORD:
		return parse_word(value, s->words, member);
	}
	return false;
}

static char *words_trouble(const struct setting *s, const char *value)
{
	char *text = mem_strdup(s->words[0]);

	for (int i = 1; s->words[i] != NULL; i++) {
		char *longer = mem_format("%s%s%s", text, s->words[i + 1] != NULL ? ", " : " or ",
					  s->words[i]);

		free(text);
		text = longer;
	}
	char *sentence = mem_format("%s is %s, not \"%s\"", s->name, text, value);

	free(text);
	return sentence;
}

/* Returns NULL, or why this setting cannot have this value. */
static char *value_trouble(const struct setting *s, const char *value, void *member)
{
	const char *wrong;

	if (s->check != NULL)
		wrong = s->check(value);
	else /* comes from a script whose variable is not set; files would go to "/" */
		wrong = s->kind == KIND_TEXT && value[0] == '\0'
				? "it names nothing; leave it out to do without"
				: NULL;
	if (wrong != NULL)
		return mem_format("%s: \"%s\": %s", s->name, value, wrong);
	if (parse(s, value, member))
		return NULL;
	if (s->kind == KIND_WORD)
		return words_trouble(s, value);
	if (s->kind == KIND_TIME && duration_cause(value) != NULL)
		return mem_format("%s: \"%s\": %s", s->name, value, duration_cause(value));
	return mem_format("%s: \"%s\" is no %s", s->name, value, kind_names[s->kind]);
}

/* Adds to a list: other programs want a line for each server, so here all such lines count. */
static char *list_trouble(const struct setting *s, const char *more, char **member)
{
	char *list = mem_format("%s,%s", *member, more);
	char *trouble = value_trouble(s, more[0] != '\0' ? list : more, member);

	free(list);
	return trouble;
}

enum error config_set(struct config *c, const char *name, const char *value, char **ret_trouble)
{
	for (size_t i = 0; i < SETTINGS; i++) {
		const struct setting *s = &settings[i];
		bool again = (c->given & UINT64_C(1) << i) != 0;
		char *trouble;

		if (strcmp(name, s->name) != 0)
			continue;
		trouble = again && s->list ? list_trouble(s, value, member_of(c, s))
					   : value_trouble(s, value, member_of(c, s));
		c->given |= UINT64_C(1) << i;
		if (trouble == NULL)
			return ERROR_OK;
		*ret_trouble = trouble;
		return ERROR_INVALID_ARGUMENT;
	}
	*ret_trouble = mem_format("there is no setting \"%s\"", name);
	return ERROR_INVALID_ARGUMENT;
}

static bool is_same(const struct setting *s, const void *a, const void *b)
{
	const char *x, *y;

	switch (s->kind) {
	case KIND_TEXT:
		x = *(char *const *)a, y = *(char *const *)b;
		return x == y || (x != NULL && y != NULL && strcmp(x, y) == 0);
	case KIND_FLAG:
		return *(const bool *)a == *(const bool *)b;
	case KIND_WORD:
		return *(const uint32_t *)a == *(const uint32_t *)b;
	case KIND_NUMBER:
	case KIND_TIME:
		break;
	}
	return *(const int64_t *)a == *(const int64_t *)b;
}

/* Exchanges the two members, so that each text is still owned once. */
static void swap(const struct setting *s, void *a, void *b)
{
	static const size_t sizes[] = {sizeof(char *), sizeof(int64_t), sizeof(int64_t),
				       sizeof(bool), sizeof(uint32_t)};
	char kept[sizeof(int64_t)];

	memcpy(kept, a, sizes[s->kind]);
	memcpy(a, b, sizes[s->kind]);
	memcpy(b, kept, sizes[s->kind]);
}

char *config_take(struct config *c, struct config *fresh, bool live)
{
	char *names = NULL;

	for (size_t i = 0; i < SETTINGS; i++) {
		const struct setting *s = &settings[i];
		char *longer;

		if (s->live != live || is_same(s, member_of(c, s), member_of(fresh, s)))
			continue;
		if (live)
			swap(s, member_of(c, s), member_of(fresh, s));
		longer = mem_format("%s%s%s", names != NULL ? names : "", names != NULL ? ", " : "",
				    s->name);
		free(names);
		names = longer;
	}
	return names;
}

/* ---- the file ------------------------------------------------------------------------------- */

/* Warns of a setting that stands in several lines, since only the last one counts. */
static void tell_repeated(const struct config *c, const char *name)
{
	for (size_t i = 0; i < SETTINGS; i++) {
		if (strcmp(name, settings[i].name) == 0 && !settings[i].list &&
		    (c->given & UINT64_C(1) << i) != 0)
			log_warning("%s appears more than once in the settings: its last line "
				    "counts",
				    name);
	}
}

static char *setting_taken(void *context, const struct ini_setting *s)
{
	char *trouble = NULL;

	if (s->section[0] == '\0')
		return mem_format("settings belong under a line [chubbyd]");
	if (strcmp(s->section, "chubbyd") != 0)
		return mem_format("settings belong under [chubbyd], not [%.60s]", s->section);
	tell_repeated(context, s->name);
	return config_set(context, s->name, s->value, &trouble) == ERROR_OK ? NULL : trouble;
}

enum error config_read_file(struct config *c, const char *path, char **ret_trouble)
{
	char *trouble;

	free(c->file);
	c->file = mem_strdup(path);
	c->given = 0;
	trouble = ini_read_file(path, NULL, setting_taken, c);
	if (trouble == NULL)
		return ERROR_OK;
	*ret_trouble = trouble;
	return ERROR_INVALID_ARGUMENT;
}

/* Returns NULL, or the address at which two servers would listen.
 * Port 0 is another one each time. */
static const char *listens_twice(const struct config *c)
{
	const char *const at[] = {c->listen, c->listen_peer, c->listen_web};
	struct address a, b;

	for (int i = 0; i < 3; i++) {
		for (int k = i + 1; k < 3; k++) {
			if (at[i] != NULL && at[k] != NULL &&
			    address_parse(bytes_of_text(at[i]), &a) == NULL &&
			    address_parse(bytes_of_text(at[k]), &b) == NULL &&
			    address_equal(&a, &b) && strtoul(a.port, NULL, 10) != 0)
				return at[i];
		}
	}
	return NULL;
}

enum error config_check(const struct config *c, char **ret_trouble)
{
	if (c->data == NULL || c->data[0] == '\0') {
		*ret_trouble = mem_format("say where the data is: --data DIR");
		return ERROR_INVALID_ARGUMENT;
	}
	if (listens_twice(c) != NULL) {
		*ret_trouble = mem_format("listen, listen-peer and listen-web need a port "
					  "each, and two of them are %s",
					  listens_twice(c));
		return ERROR_INVALID_ARGUMENT;
	}
	if ((c->tls == NULL) != (c->tls_peer == NULL)) {
		*ret_trouble = mem_format(
			"--%s is set and --%s is not: encrypt both ports or neither, since whoever "
			"reaches the one in plaintext may do anything. See docs/security.md",
			c->tls != NULL ? "tls" : "tls-peer", c->tls != NULL ? "tls-peer" : "tls");
		return ERROR_INVALID_ARGUMENT;
	}
	if (c->lease_ms < CONFIG_LEASE_MIN_MS || c->lease_ms > CONFIG_LEASE_MAX_MS) {
		*ret_trouble = mem_format("lease-ms is %d to %d, not %lld", CONFIG_LEASE_MIN_MS,
					  CONFIG_LEASE_MAX_MS, (long long)c->lease_ms);
		return ERROR_INVALID_ARGUMENT;
	}
	if (c->heartbeat_ms < 10 || c->heartbeat_ms > c->lease_ms / 3) {
		*ret_trouble = mem_format(
			"heartbeat-ms is 10 to a third of lease-ms (%lld), not %lld: a lease must "
			"survive two lost heartbeats",
			(long long)(c->lease_ms / 3), (long long)c->heartbeat_ms);
		return ERROR_INVALID_ARGUMENT;
	}
	if (c->backup_keep < 1 || c->backup_keep > CONFIG_BACKUP_KEEP_MAX) {
		*ret_trouble = mem_format("backup-keep is 1 to %d, not %lld",
					  CONFIG_BACKUP_KEEP_MAX, (long long)c->backup_keep);
		return ERROR_INVALID_ARGUMENT;
	}
	if (c->audit_keep > CONFIG_AUDIT_KEEP_MAX) {
		*ret_trouble = mem_format("audit-keep is 0 to %d, not %lld", CONFIG_AUDIT_KEEP_MAX,
					  (long long)c->audit_keep);
		return ERROR_INVALID_ARGUMENT;
	}
	if (c->drift_ppm < 100 || c->drift_ppm > 200000) {
		*ret_trouble = mem_format(
			"drift-ppm, the bound of each clock's rate error, is 100 to 200000, not "
			"%lld",
			(long long)c->drift_ppm);
		return ERROR_INVALID_ARGUMENT;
	}
	return ERROR_OK;
}

void config_apply_log(const struct config *c)
{
	log_level_set((enum log_level)c->log_level);
	if (c->log_format == CONFIG_LOG_JSON)
		log_form_set(LOG_FORM_JSON);
	else if (c->log_format == CONFIG_LOG_AUTO && log_goes_to_journal())
		log_form_set(LOG_FORM_JOURNAL);
	else
		log_form_set(LOG_FORM_TEXT);
}
