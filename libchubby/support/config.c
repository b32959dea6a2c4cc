#include "support/config.h"

#include <string.h>

#include "base/check.h"
#include "base/formats/ini.h"
#include "support/error_report.h"
#include "support/server_list.h"
#include "base/units.h"
#include "error_report.h"
#include "server_list.h"
#include "wire/path.h"

#define LEASE_MIN_MS 1000
#define LEASE_MAX_MS 60000
#define CACHE_DEFAULT_BYTES ((size_t)16 << 20)
#define CACHE_MAX_BYTES ((size_t)1 << 30)

/* ---- options -------------------------------------------------------------------------------- */

struct chubby_options chubby_options_default(void)
{
	return (struct chubby_options){0};
}

struct chubby_config config_of_options(const struct chubby_options *options)
{
	const struct chubby_options o = options != NULL ? *options : chubby_options_default();

	return (struct chubby_config){
		.servers = o.servers,
		.cell = o.cell,
		.command = o.command,
		.lease_ms = o.lease_ms,
		.grace_ms = o.grace_ms,
		.connect_ms = o.connect_ms,
		.call_ms = o.call_ms,
	};
}

enum chubby_code config_check_times(const struct chubby_config *config,
				    struct chubby_error *ret_error)
{
	const int64_t waits_ms[] = {config->grace_ms, config->connect_ms, config->call_ms};
	const int64_t lease_ms = config->lease_ms;

	if (lease_ms != 0 && (lease_ms < LEASE_MIN_MS || lease_ms > LEASE_MAX_MS))
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "lease_ms is %lld: want 1000 to 60000, or 0",
				    (long long)lease_ms);
	for (size_t i = 0; i < sizeof(waits_ms) / sizeof(waits_ms[0]); i++) {
		if (waits_ms[i] < 0 || waits_ms[i] > DURATION_MAX_MS)
			return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
					    "grace_ms, connect_ms and call_ms must be 0 or more");
	}
	return CHUBBY_OK;
}

enum chubby_code config_check_cell(const char *name, struct chubby_error *ret_error)
{
	if (path_cell_name_valid(bytes_of_text(name)))
		return CHUBBY_OK;
	return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
			    "\"%s\" is no name of a cell: want a-z, 0-9, '-', '.', '_'", name);
}

/* `name` says where the text is from. */
static enum chubby_code cache_bytes_parse(const char *name, const char *text, size_t *ret_bytes,
					  struct chubby_error *ret_error)
{
	uint64_t bytes;

	if (size_parse(text, CACHE_MAX_BYTES, &bytes)) {
		*ret_bytes = (size_t)bytes;
		return CHUBBY_OK;
	}
	return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
			    "%s = %.60s: want a size from 0 to 1GiB, such as 65536 or 16MiB", name,
			    text);
}

enum chubby_code config_cache_bytes(const struct chubby_config *config, size_t *ret_bytes,
				    struct chubby_error *ret_error)
{
	const char *text = config->cache_bytes != NULL ? config->cache_bytes
						       : secure_getenv("CHUBBY_CACHE_BYTES");

	if (text != NULL && text[0] != '\0')
		return cache_bytes_parse("CHUBBY_CACHE_BYTES", text, ret_bytes, ret_error);
	*ret_bytes = CACHE_DEFAULT_BYTES;
	return CHUBBY_OK;
}

/* ---- settings ------------------------------------------------------------------------------- */

typedef enum chubby_code text_check(const char *text, struct chubby_error *ret_error);

static enum chubby_code servers_check(const char *text, struct chubby_error *ret_error)
{
	struct server_list list;

	if (server_list_parse(text, &list, ret_error) != ERROR_OK)
		return CHUBBY_INVALID_ARGUMENT;
	server_list_release(&list);
	return CHUBBY_OK;
}

static enum chubby_code cache_bytes_check(const char *text, struct chubby_error *ret_error)
{
	size_t size_bytes;

	return cache_bytes_parse("cache-bytes", text, &size_bytes, ret_error);
}

static enum chubby_code deadlocks_check(const char *text, struct chubby_error *ret_error)
{
	if (strcmp(text, "wait") == 0 || strcmp(text, "refuse") == 0)
		return CHUBBY_OK;
	return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
			    "deadlocks = %.60s: want wait or refuse", text);
}

/* One setting of a configuration: a text, or a time that one or two members have. */
struct setting {
	const char *name;
	const char **text;
	text_check *check; /* NULL: any text will do */
	int64_t *ms, *also_ms;
};

static void text_replace(const char **text, const char *value)
{
	free((void *)(uintptr_t)*text);
	*text = value != NULL ? mem_strdup(value) : NULL;
}

/* An empty value takes the default. */
static enum chubby_code text_set(const struct setting *s, const char *value,
				 struct chubby_error *ret_error)
{
	enum chubby_code code = CHUBBY_OK;

	if (value[0] != '\0' && s->check != NULL)
		code = s->check(value, ret_error);
	if (code == CHUBBY_OK)
		text_replace(s->text, value[0] != '\0' ? value : NULL);
	return code;
}

static enum chubby_code time_set(const struct chubby_config *c, const struct setting *s,
				 const char *value, struct chubby_error *ret_error)
{
	const bool is_lease = s->ms == &c->lease_ms;
	const int64_t least_ms = is_lease ? LEASE_MIN_MS : 1;
	const int64_t most_ms = is_lease ? LEASE_MAX_MS : DURATION_MAX_MS;
	int64_t ms = 0;

	if (duration_cause(value) != NULL)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT, "%s = %.60s: %s", s->name,
				    value, duration_cause(value));
	if (value[0] != '\0' && (!duration_parse(value, &ms) || ms < least_ms || ms > most_ms))
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "%s = %.60s: expected a time %s, such as 5s%s", s->name, value,
				    is_lease ? "from 1s to 60s" : "from 1ms to 8760h",
				    is_lease ? "" : " or 250ms");
	*s->ms = ms;
	if (s->also_ms != NULL)
		*s->also_ms = ms;
	return CHUBBY_OK;
}

static enum chubby_code setting_set(struct chubby_config *c, const char *name, const char *value,
				    struct chubby_error *ret_error)
{
	const struct setting settings[] = {
		{"servers", .text = &c->servers, .check = servers_check},
		{"cell", .text = &c->cell, .check = config_check_cell},
		{"tls", .text = &c->tls},
		{"timeout", .ms = &c->connect_ms, .also_ms = &c->call_ms},
		{"connect", .ms = &c->connect_ms},
		{"call", .ms = &c->call_ms},
		{"lease", .ms = &c->lease_ms},
		{"grace", .ms = &c->grace_ms},
		{"command", .text = &c->command},
		{"cache-bytes", .text = &c->cache_bytes, .check = cache_bytes_check},
		{"deadlocks", .text = &c->deadlocks, .check = deadlocks_check},
		{"environment", .text = &c->environment},
	};

	for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
		const struct setting *s = &settings[i];

		if (strcmp(s->name, name) == 0)
			return s->text != NULL ? text_set(s, value, ret_error)
					       : time_set(c, s, value, ret_error);
	}
	return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
			    "there is no setting \"%.60s\"; known are servers, cell, tls, timeout, "
			    "connect, call, lease, grace, command, deadlocks, cache-bytes and "
			    "environment",
			    name);
}

struct chubby_config *chubby_config_new(void)
{
	return mem_zalloc(sizeof(struct chubby_config));
}

enum chubby_code chubby_config_set(struct chubby_config *c, const char *name, const char *value,
				   struct chubby_error *ret_error)
{
	char *name_copy, *value_copy;
	enum chubby_code code;

	if (c == NULL || name == NULL)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT, "%s",
				    c == NULL ? "the configuration is NULL: take the one that "
						"chubby_config_new() gave"
					      : "the name of the setting is NULL");
	name_copy = mem_strdup(name);
	value_copy = mem_strdup(value != NULL ? value : "");
	code = setting_set(c, ini_name(name_copy), ini_value(value_copy), ret_error);
	free(name_copy);
	free(value_copy);
	return code;
}

struct chubby_config *config_copy(const struct chubby_config *config)
{
	struct chubby_config *c = chubby_config_new();
	const char **texts[] = {&c->servers,     &c->cell,      &c->tls,        &c->command,
				&c->cache_bytes, &c->deadlocks, &c->environment};

	if (config != NULL)
		*c = *config;
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		*texts[i] = *texts[i] != NULL ? mem_strdup(*texts[i]) : NULL;
	return c;
}

void chubby_config_free(struct chubby_config *c)
{
	if (c == NULL)
		return;
	text_replace(&c->servers, NULL);
	text_replace(&c->cell, NULL);
	text_replace(&c->tls, NULL);
	text_replace(&c->command, NULL);
	text_replace(&c->cache_bytes, NULL);
	text_replace(&c->deadlocks, NULL);
	text_replace(&c->environment, NULL);
	free(c);
}
