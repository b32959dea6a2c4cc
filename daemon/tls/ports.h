/* ports: the credentials of both ports. health.c finds what is wrong with them for others. */
#ifndef CHUBBY_TLS_PORTS_H
#define CHUBBY_TLS_PORTS_H

#include "tls/certificates/credentials.h"

#include <pthread.h>

struct tls_ports {
	struct {
		char *directory;            /* owned; NULL: the port speaks plaintext */
		pthread_mutex_t lock;       /* guards the next two */
		struct credentials *newest; /* owned */
		char *canary_notice;        /* owned; NULL: canary.crt is absent or valid */
	} ports[2];                         /* by enum tls_port */
	struct port_health {
		pthread_mutex_t lock; /* guards the rest */
		struct replica_id self;
		char *addresses[2]; /* owned; those that others dial; NULL: not known */
		/* the issuer of the latest certificate for clients with a chain to ca.crt */
		unsigned long trusted_issuer;
		char fault[2][TLS_NOTICE_BYTES], shared_root[TLS_NOTICE_BYTES];
	} health;
	struct reload *reload; /* owned by its thread; NULL: the directories are not read again */
	bool is_server_only;   /* as in struct credentials */
};

/* Opens a port whose clients show no certificates, so its directory needs no ca.crt. */
MUST_USE enum error tls_ports_open_server_only(const char *clients, struct tls_ports **ret_ports,
					       char **ret_trouble);
/* Takes the credentials, for everything that begins from now on. Any thread. */
void tls_port_replace(struct tls_ports *p, enum tls_port port, struct credentials *newest);
/* Checks the credentials in use again, and logs new findings. `unusable` says for each port why the
 * files in its directory are not in use, or is NULL. Any thread. */
void tls_ports_assess(struct tls_ports *p, const char *const unusable[2], bool have_changed);
/* Stores a copy of the notice, which may be NULL. Any thread. */
void tls_port_set_canary_notice(struct tls_ports *p, enum tls_port port, const char *notice);

#endif
