/* Reports on the certificates to the replica and operators, with the answers of the layer tls. */
#include "net/peers/peers.h"

#include "base/check.h"

enum error net_certificates_check(const struct net_config *config, const char *clients_at,
				  const char *peers_at, char **ret_notice, char **ret_trouble)
{
	struct tls_ports *ports;
	enum error e = tls_ports_open(config->tls, config->tls_peer, &ports, ret_trouble);

	if (e != ERROR_OK)
		return e;
	*ret_notice = tls_ports_notice(ports, config->self.replica, clients_at, peers_at);
	tls_ports_free(ports);
	return ERROR_OK;
}

void net_certificates_review(const struct net *n, struct bytes cell, const char *clients_at,
			     const char *peers_at)
{
	tls_ports_review(n->tls, n->peers->self.replica, cell, clients_at, peers_at);
}

void net_certificates_expect(const struct net *n, const char *clients_at, const char *peers_at)
{
	tls_ports_addresses_set(n->tls, clients_at, peers_at);
}

struct tls_ports *net_certificates(const struct net *n)
{
	return n->tls;
}

struct replica_id net_certified_replica(const struct net *n)
{
	return tls_ports_own_replica(n->tls);
}

char *net_certificate_misfit(const struct net *n, struct replica_id self, const char *peers_at)
{
	return tls_ports_peer_notice(n->tls, self, peers_at);
}

bool net_certificate_health(const struct net *n, struct tls_health *ret_health)
{
	return tls_ports_health(n->tls, ret_health);
}

char *net_certificate_notice(const struct net *n)
{
	char *notice = tls_ports_canary_notice(n->tls);
	struct tls_health h;

	if (notice != NULL || !tls_ports_health(n->tls, &h))
		return notice;
	for (int port = TLS_PEERS; port >= TLS_CLIENTS && h.age != CREDENTIALS_EXPIRED; port--) {
		if (h.fault[port][0] != '\0')
			return mem_strdup(h.fault[port]);
	}
	return tls_ports_age_notice(n->tls);
}

bool net_issuer_is_broken(const struct net *n)
{
	char *notice = tls_ports_canary_notice(n->tls);
	bool is_broken = notice != NULL;

	free(notice);
	return is_broken;
}
