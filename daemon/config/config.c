#include "config/config.h"

#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/address.h"
#include "base/check.h"
#include "config/directory_list.h"
#include "config/setting_table.h"
#include "wire/message.h"
#include "wire/path.h"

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
		.client_expiry_warning_s = CONFIG_CLIENT_EXPIRY_WARNING_DEFAULT_S,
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
	free(c->wait_alert_directories);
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

static const char *directories_trouble(const char *text)
{
	struct directory_list list;

	return directory_list_parse(text, &list);
}

/* ---- the table ------------------------------------------------------------------------------ */

static const char *const pages_words[] = {"all", "metrics", "local", NULL};

#define SETTINGS_OF struct config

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
	FLAG("tls-web", tls_web),
	FLAG("tls-refuse-in-handshake", tls_refuse_in_handshake),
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
	WORD("log-level", log_level, .live = true, .words = setting_log_levels),
	WORD("log-format", log_format, .live = true, .words = setting_log_formats),
	NUMBER("slow-ms", slow_ms, .live = true),
	TEXT("wait-alert-directories", wait_alert_directories, .live = true, .list = true,
	     .check = directories_trouble),
	FLAG("web-principals", web_principals, .live = true),
	TIME("client-expiry-warning", client_expiry_warning_s, .live = true, .allows_zero = true),
	TIME("stop-wait", stop_wait_s, .live = true, .allows_zero = true),
	FLAG("stop-wait-standbys", stop_wait_standbys, .live = true),
	FLAG("insecure-plaintext-beyond-loopback", insecure_plaintext_beyond_loopback),
	FLAG("plaintext-web-beyond-loopback", plaintext_web_beyond_loopback),
	WORD("web-pages", web_pages, .words = pages_words),
	FLAG("core-files", core_files),
	FLAG("die-with-parent", die_with_parent),
};
/* clang-format on */
SETTING_TABLE(table, "chubbyd", settings);

enum error config_set(struct config *c, const char *name, const char *value, char **ret_trouble)
{
	char *trouble = setting_table_set(&table, c, &c->given, name, value);

	if (trouble == NULL)
		return ERROR_OK;
	*ret_trouble = trouble;
	return ERROR_INVALID_ARGUMENT;
}

char *config_take(struct config *c, struct config *fresh, bool live)
{
	return setting_table_take(&table, c, fresh, live);
}

enum error config_read_file(struct config *c, const char *path, char **ret_trouble)
{
	char *trouble;

	free(c->file);
	c->file = mem_strdup(path);
	c->given = 0;
	trouble = setting_table_read(&table, c, &c->given, path);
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

static enum error check_tls(const struct config *c, char **ret_trouble)
{
	if ((c->tls == NULL) != (c->tls_peer == NULL)) {
		*ret_trouble = mem_format(
			"--%s is set and --%s is not: encrypt both ports or neither, since whoever "
			"reaches the one in plaintext may do anything. See docs/security.md",
			c->tls != NULL ? "tls" : "tls-peer", c->tls != NULL ? "tls-peer" : "tls");
		return ERROR_INVALID_ARGUMENT;
	}
	if (c->tls_refuse_in_handshake && c->tls == NULL) {
		*ret_trouble = mem_strdup("tls-refuse-in-handshake has no effect without TLS: set "
					  "tls and tls-peer too. See docs/security.md");
		return ERROR_INVALID_ARGUMENT;
	}
	if (c->tls_web && c->tls == NULL) {
		*ret_trouble = mem_strdup("tls-web uses the client port's certificate: set tls and "
					  "tls-peer too. See docs/web-tls.md");
		return ERROR_INVALID_ARGUMENT;
	}
	return ERROR_OK;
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
	if (check_tls(c, ret_trouble) != ERROR_OK)
		return ERROR_INVALID_ARGUMENT;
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
	config_log_set(c->log_level, c->log_format);
}

void config_log_set(uint32_t level, uint32_t format)
{
	log_level_set((enum log_level)level);
	if (format == CONFIG_LOG_JSON)
		log_form_set(LOG_FORM_JSON);
	else if (format == CONFIG_LOG_AUTO && log_goes_to_journal())
		log_form_set(LOG_FORM_JOURNAL);
	else
		log_form_set(LOG_FORM_TEXT);
}

bool config_omits_socket(const struct config *c)
{
	return c->listen_unix != NULL && strcmp(c->listen_unix, "/run/chubby/socket") == 0 &&
	       access("/run/chubby", W_OK) != 0 && errno == EROFS;
}
