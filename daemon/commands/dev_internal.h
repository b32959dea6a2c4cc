/*
 * What the files of `chubbyd dev` share.
 *
 *   dev.c        options, and the supervisor of the replicas' processes
 *   dev_cell.c   the directory of a cell: made once, found again later
 *   dev_ports.c  ports that no other program has
 *   dev_tls.c    certificates
 */
#ifndef CHUBBY_DEV_INTERNAL_H
#define CHUBBY_DEV_INTERNAL_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/ids.h"

#define DEV_PORT_DEFAULT 7400
#define DEV_ZOOKEEPER_PORT_DEFAULT 2181
#define DEV_HTTP_PORT_DEFAULT 7480

struct child {
	uint32_t id;            /* of a replica; 0: the gateway */
	char *name, *directory; /* owned; the directory has its log and its pid */
	pid_t pid;              /* 0: not running */
	int64_t start_at_ns;    /* when not running */
	int64_t started_ns;
	bool ran;       /* it once lived for longer than EARLY_NS, or a signal ended it */
	int early_ends; /* before that */
};

/* A port of the gateway. */
struct dev_listener {
	bool requested; /* by an option of this start */
	int port;       /* 0: not given; after dev_cell_open(): disabled */
};

struct dev {
	const char *data;
	char *cell;     /* owned; NULL: not given */
	int base_port;  /* 0: not given */
	bool any_ports; /* a new cell takes ports that are free */
	bool tls;       /* given now, or at an earlier start */
	bool publishes; /* all ports except the peer ports listen on every IPv4 address */
	uint32_t count; /* 0: not given */
	struct dev_listener zookeeper, http;
	struct child children[MEMBERS_MAX + 1];
	uint32_t child_count;
	char **extra; /* options for each replica */
	int extra_count;
	bool stopping;
	bool hopeless; /* a replica failed again and again before it ever ran */
};

/* Finds the cell in its directory or makes it there, and takes its ports. Options that were not
 * given are as they were when the cell was made, or the default. False after a message. */
bool dev_cell_open(struct dev *d);
/* Removes DIR/env, when the cell does not run: its addresses could lead to another cell. */
void dev_cell_gone(const struct dev *d);
/* Returns the replicas' addresses for clients, as a list. The caller frees it. */
char *dev_servers(const struct dev *d);
/* Writes a small file completely or not at all; false after a message. */
bool dev_write_file(const char *directory, const char *name, const char *text);
/* Makes the certificates that are missing, if the cell speaks TLS. False after a message. */
bool dev_tls_open(struct dev *d);
/* Return a line for DIR/env about the certificates, and an option that names the directory `port`
 * of a replica, or with 0 one that belongs to none. The caller frees both. */
char *dev_tls_env(const struct dev *d);
char *dev_tls_option(const struct dev *d, uint32_t replica, const char *name, const char *port);
/* Returns the lines for DIR/env about the HTTP API. The caller frees them. */
char *dev_http_env(const struct dev *d);
/* Returns the path of this program, as it was at the start: after a rebuild the link in /proc would
 * name a file that is gone. */
char *dev_program(void);

#endif
