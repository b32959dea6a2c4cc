#include "tls/ports.h"

#include "base/check.h"

#include <openssl/crypto.h>
#include <openssl/ssl.h>

void tls_keep_until_exit(void)
{
	(void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
}

const char *tls_openssl_version(void)
{
	return OpenSSL_version(OPENSSL_FULL_VERSION_STRING);
}

bool tls_system_wants_newest(void)
{
	SSL_CTX *c = SSL_CTX_new(TLS_server_method());
	bool wants = c != NULL && SSL_CTX_get_min_proto_version(c) >= TLS1_3_VERSION;

	SSL_CTX_free(c);
	return wants;
}

/* ---- reading them --------------------------------------------------------------------------- */

static enum error open_port(struct tls_ports *p, enum tls_port port, const char *directory,
			    char **ret_trouble)
{
	struct credentials *c = NULL;
	char *trouble;
	enum error e;

	if (directory == NULL)
		return ERROR_OK;
	e = credentials_load_as(directory, p->is_server_only, &c, ret_trouble);
	if (e != ERROR_OK)
		return e;
	p->ports[port].newest = c;
	p->ports[port].directory = mem_strdup(directory);
	trouble = credentials_own_trouble(c, port == TLS_PEERS);
	if (trouble == NULL)
		return ERROR_OK;
	*ret_trouble = mem_format("%s: %s", directory, trouble);
	free(trouble);
	return ERROR_INVALID_ARGUMENT;
}

static enum error check_authorities(const struct tls_ports *p, char **ret_trouble)
{
	const struct credentials *clients = p->ports[TLS_CLIENTS].newest;
	const struct credentials *peers = p->ports[TLS_PEERS].newest;
	char *common = clients != NULL && peers != NULL
			       ? credentials_common_authority(clients, peers)
			       : NULL;

	if (common == NULL)
		return ERROR_OK;
	*ret_trouble = mem_format(
		"%s/ca.crt and %s/ca.crt share the authority \"%s\": any client could impersonate "
		"a replica. Give each port an authority of its own: see docs/security.md",
		clients->directory, peers->directory, common);
	free(common);
	return ERROR_INVALID_ARGUMENT;
}

static enum error ports_open(const char *clients, const char *peers, bool is_server_only,
			     struct tls_ports **ret_ports, char **ret_trouble)
{
	struct tls_ports *p = mem_zalloc(sizeof(*p));
	enum error e;

	p->is_server_only = is_server_only;
	CHECK(pthread_mutex_init(&p->health.lock, NULL) == 0);
	for (int port = 0; port < 2; port++)
		CHECK(pthread_mutex_init(&p->ports[port].lock, NULL) == 0);
	e = open_port(p, TLS_CLIENTS, clients, ret_trouble);
	if (e == ERROR_OK)
		e = open_port(p, TLS_PEERS, peers, ret_trouble);
	if (e == ERROR_OK)
		e = check_authorities(p, ret_trouble);
	if (e != ERROR_OK) {
		tls_ports_free(p);
		return e;
	}
	*ret_ports = p;
	return ERROR_OK;
}

enum error tls_ports_open(const char *clients, const char *peers, struct tls_ports **ret_ports,
			  char **ret_trouble)
{
	return ports_open(clients, peers, false, ret_ports, ret_trouble);
}

enum error tls_ports_open_server_only(const char *clients, struct tls_ports **ret_ports,
				      char **ret_trouble)
{
	return ports_open(clients, NULL, true, ret_ports, ret_trouble);
}

void tls_ports_free(struct tls_ports *p)
{
	if (p == NULL)
		return;
	tls_ports_unwatch(p);
	for (int port = 0; port < 2; port++) {
		free(p->ports[port].directory);
		free(p->ports[port].canary_notice);
		credentials_unref(p->ports[port].newest);
		pthread_mutex_destroy(&p->ports[port].lock);
		free(p->health.addresses[port]);
	}
	pthread_mutex_destroy(&p->health.lock);
	free(p);
}

const char *tls_port_directory(const struct tls_ports *p, enum tls_port port)
{
	return p->ports[port].directory;
}

struct credentials *tls_port_credentials(struct tls_ports *p, enum tls_port port)
{
	struct credentials *newest = NULL;

	if (p->ports[port].directory == NULL)
		return NULL;
	pthread_mutex_lock(&p->ports[port].lock);
	newest = credentials_ref(p->ports[port].newest);
	pthread_mutex_unlock(&p->ports[port].lock);
	return newest;
}

void tls_port_replace(struct tls_ports *p, enum tls_port port, struct credentials *newest)
{
	struct credentials *before;

	pthread_mutex_lock(&p->ports[port].lock);
	before = p->ports[port].newest;
	p->ports[port].newest = newest;
	pthread_mutex_unlock(&p->ports[port].lock);
	credentials_unref(before);
}

/* ---- the canary ----------------------------------------------------------------------------- */

void tls_port_set_canary_notice(struct tls_ports *p, enum tls_port port, const char *notice)
{
	pthread_mutex_lock(&p->ports[port].lock);
	free(p->ports[port].canary_notice);
	p->ports[port].canary_notice = notice != NULL ? mem_strdup(notice) : NULL;
	pthread_mutex_unlock(&p->ports[port].lock);
}

char *tls_ports_canary_notice(struct tls_ports *p)
{
	char *notice = NULL;

	for (int port = 0; port < 2 && notice == NULL; port++) {
		pthread_mutex_lock(&p->ports[port].lock);
		if (p->ports[port].canary_notice != NULL)
			notice = mem_strdup(p->ports[port].canary_notice);
		pthread_mutex_unlock(&p->ports[port].lock);
	}
	return notice;
}
