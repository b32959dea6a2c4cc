/* settings: those of `chubbyd gateway`, from its flags and the file that they name. */
#ifndef CHUBBY_GATEWAY_SETTINGS_H
#define CHUBBY_GATEWAY_SETTINGS_H

#include <stdbool.h>
#include <stdint.h>

enum client_certificates { CERTIFICATES_REQUIRED, CERTIFICATES_OPTIONAL };

/* All texts are owned. Those without a default may be NULL. */
struct gateway_settings {
	char *http, *http_tls, *http_secrets;
	int64_t http_waiters_max;
	char *address; /* for ZooKeeper's clients; NULL: only HTTP is served */
	char *root, *root_acl;
	char *zookeeper_tls; /* a directory of certificates, for clients */
	uint32_t client_certificates;
	char *super_digest;
	char *sasl_users; /* a file */
	char *sasl_super_users;
	char *servers, *cell, *tls;
	int64_t timeout_min_s, timeout_max_s;
	int64_t connections_max, address_connections_max, watches_max, buffered_max_mib;
	int64_t frame_max_bytes;
	char *listen_web;
	char *words;
	bool quota_errors, report_standalone;
	bool insecure_plaintext_beyond_loopback, plaintext_web_beyond_loopback;
	bool insecure_http_without_secrets;
	bool core_files, die_with_parent;
	uint32_t log_level, log_format;

	bool help, check; /* flags that ask for something else than a running gateway */
	int argc;         /* the command line, to be read again on SIGHUP */
	char **argv;      /* borrowed */

	uint64_t memory_bytes; /* the memory limit of the process when it started */
};

/* Reads the file, then the flags, and checks all of them. Returns NULL, or a sentence that the
 * caller frees. Release the settings in either case. */
char *gateway_settings_read(int argc, char **argv, uint64_t memory_bytes,
			    struct gateway_settings *ret_settings);
void gateway_settings_release(struct gateway_settings *s);
/* Reads them again, takes those that a running gateway can change, and logs what it found. */
void gateway_settings_reload(struct gateway_settings *s);

#endif
