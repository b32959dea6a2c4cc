/*
 * config: the settings of a daemon, from flags and an INI file; checked before anything starts.
 *
 * Flags win over the file. Unsafe combinations of timings are refused with the reason: they would
 * make the leases wrong, and a wrong answer is worse than none.
 */
#ifndef CHUBBY_CONFIG_H
#define CHUBBY_CONFIG_H

#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"
#include "support/log.h"
#include "base/time.h"

#define CONFIG_LEASE_DEFAULT_MS 400
#define CONFIG_HEARTBEAT_DEFAULT_MS 100
#define CONFIG_BACKUP_EVERY_DEFAULT_S 86400
#define CONFIG_BACKUP_KEEP_DEFAULT 7
#define CONFIG_BACKUP_KEEP_MAX 100000
#define CONFIG_AUDIT_KEEP_DEFAULT 5
#define CONFIG_AUDIT_KEEP_MAX 10000
#define CONFIG_SLOW_DEFAULT_MS 500
#define CONFIG_CLIENT_EXPIRY_WARNING_DEFAULT_S (INT64_C(14) * 86400)
#define CONFIG_LEASE_MIN_MS 100
#define CONFIG_LEASE_MAX_MS 10000

/* Variable in the environment of a process that restarted after a storage error: then other
 * replicas should lead. */
#define CONFIG_STAND_BACK_VARIABLE "CHUBBYD_STAND_BACK"

/* Variable that is set after the replica gave up its state:
 * the time on the host's clock, in nanoseconds. */
#define CONFIG_STATE_ANEW_VARIABLE "CHUBBYD_STATE_ANEW"

/* Variable that says how many replicas share this machine's memory and disk. */
#define CONFIG_SHARED_BY_VARIABLE "CHUBBYD_SHARED_BY"

/* AUTO: as the journal wants it if standard error leads there, otherwise text. */
enum config_log_format { CONFIG_LOG_AUTO, CONFIG_LOG_TEXT, CONFIG_LOG_JSON };

/* METRICS: the web port serves only the metrics and the health checks.
 * LOCAL: it also serves the status page, but only over loopback. */
enum config_web_pages { CONFIG_WEB_ALL, CONFIG_WEB_METRICS, CONFIG_WEB_LOCAL };

struct config {
	char *file;        /* owned; the file of the settings; NULL: there were only flags */
	char *data;        /* owned; the data directory */
	char *listen;      /* owned; NULL: the address in the identity */
	char *listen_peer; /* owned; likewise */
	char *listen_web;  /* owned; likewise */
	char *listen_unix; /* owned; the path of a socket for clients of this machine; NULL: none */
	char *advertise;   /* owned; where clients reach it; NULL: at the address in the identity */
	char *advertise_peer; /* owned; where the others reach it; NULL: at listen_peer */
	char *join;           /* owned; "host:port,…": what a replica without a store asks */
	char *new_cell; /* owned; without a store it waits to join this cell; NULL: it does not */
	char *tls;      /* owned; a directory of certificates, for clients; NULL: plaintext */
	char *tls_peer; /* owned; likewise, for the other replicas */
	int64_t lease_ms;
	int64_t heartbeat_ms;
	int64_t drift_ppm;
	int64_t keep_slots;     /* 0: the store's default */
	char *backup_directory; /* owned; NULL: no scheduled backups */
	int64_t backup_every_s;
	int64_t backup_keep;
	char *audit_log; /* owned; a file that says who did what; NULL: none */
	int64_t audit_keep;
	int64_t stop_wait_s;     /* how long SIGTERM may wait for the quorum; 0: it does not wait */
	bool stop_wait_standbys; /* SIGTERM also waits for all standby connections */
	bool trust_last_write;   /* a torn last write counts as never acknowledged */
	bool distrust_disk;      /* a power cut may cost what the disk reported as durable */
	bool tls_refuse_in_handshake;            /* for clients without an accepted certificate */
	bool insecure_plaintext_beyond_loopback; /* for all ports */
	bool plaintext_web_beyond_loopback;      /* for the web pages alone */
	bool tls_web;         /* the web port uses TLS, and requires the role "look" */
	bool core_files;      /* allowed although there are keys */
	bool die_with_parent; /* chubbyd dev: end when the supervisor does */
	int follows; /* for a check: the process that ends before this replica starts; 0: none */
	bool stand_back;       /* this start follows a storage error: let others lead */
	int64_t state_anew_ns; /* when the replica gave up its state last; 0: never */
	uint32_t log_level;    /* enum log_level */
	uint32_t log_format;   /* enum config_log_format */
	uint32_t web_pages;    /* enum config_web_pages */
	uint64_t given;  /* settings that were set since this was 0, by their rows in config.c */
	int argc;        /* the command line, to be read again on SIGHUP */
	char **argv;     /* borrowed */
	int64_t slow_ms; /* changes that take longer are logged; 0: none */
	/* Client certificates that expire within this time are reported; 0: none are. */
	int64_t client_expiry_warning_s;
	bool web_principals;          /* a web port without authentication names them too */
	char *wait_alert_directories; /* owned; see directory_list.h; NULL: none */
};

void config_init(struct config *c);
void config_release(struct config *c);

/* Sets one value by the name that flag and file share ("lease-ms"). If `given` has the setting
 * already, the new value replaces the old one or, in a list, is added to it. Set `given` to 0
 * before the flags. INVALID_ARGUMENT with a sentence that the caller frees. */
MUST_USE enum error config_set(struct config *c, const char *name, const char *value,
			       char **ret_trouble);
/* Reads the settings under [chubbyd]; base/formats/ini.h has their form. INVALID_ARGUMENT
 * with a sentence that names the file and the line. */
MUST_USE enum error config_read_file(struct config *c, const char *path, char **ret_trouble);
/* Returns where a blank replica listens, which has no addresses in its directory yet. */
void config_blank_addresses(const struct config *c, const char **ret_clients,
			    const char **ret_peers, const char **ret_web);
/* Returns whether `listen-unix` has the value of the packaged settings, and that socket would be on
 * a read-only file system. Those settings must also work in a container with a read-only root. */
bool config_omits_socket(const struct config *c);
/* Checks all settings together. */
MUST_USE enum error config_check(const struct config *c, char **ret_trouble);

/* Returns the names of the settings that differ, either those that a running replica applies
 * (`live`) or the others; NULL: none. Those that it applies are exchanged between the two. The
 * caller frees it. */
char *config_take(struct config *c, struct config *fresh, bool live);
/* Makes the log use the level and format that are set. */
void config_apply_log(const struct config *c);
/* Does the same for an enum log_level and an enum config_log_format. */
void config_log_set(uint32_t level, uint32_t format);

#endif
