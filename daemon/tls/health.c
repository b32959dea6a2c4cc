/*
 * Finds out whether others would accept this replica's certificates. Open connections outlive a bad
 * renewal, so without this check the cell would look healthy until the next network outage.
 *
 * Peers are assumed to trust the CAs in this replica's own ca.crt. Clients may trust others, such
 * as public ones. A missing chain therefore counts for them only if an earlier certificate had one,
 * and not after a move to another issuer whose intermediate CA is in tls.crt.
 */
#include "tls/ports.h"

#include "base/address.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/utf8.h"
#include "support/log.h"
#include "tls/certificates/chain.h"
#include "tls/certificates/verify.h"

#include <stdio.h>
#include <string.h>

static const char *const purposes[2] = {[TLS_CLIENTS] = "clients", [TLS_PEERS] = "peers"};

static int64_t now_unix_s(void)
{
	return clock_wall_unix_ms() / 1000;
}

/* Each of the next functions returns NULL, or a message that the caller frees. The credentials and
 * the addresses may be NULL. */

static const char *advice_on(const struct credentials *c)
{
	return chain_is_trusted(c) ? "replace tls.crt there"
				   : "if an intermediate CA issued it, append that CA to tls.crt";
}

static char *clients_notice(const struct credentials *c, const char *clients_at, bool was_trusted)
{
	char *refusal = NULL, *notice, when[TIME_TEXT_BYTES];
	struct address a;

	if (c == NULL)
		return NULL;
	if (clients_at != NULL && address_parse(bytes_of_text(clients_at), &a) == NULL &&
	    !verify_own_host(c, a.host))
		return mem_format("clients are sent to %s and will refuse this replica: its "
				  "certificate in %s does not name %s; replace tls.crt there",
				  clients_at, c->directory, a.host);
	if (was_trusted) {
		refusal = verify_own_as_server(c, now_unix_s());
	} else if (unix_s_of(X509_get0_notBefore(c->own)) > now_unix_s()) {
		text_of_time(unix_s_of(X509_get0_notBefore(c->own)), when);
		refusal = mem_format("it is not valid before %s; check the clocks", when);
	}
	if (refusal == NULL)
		return NULL;
	notice = mem_format("clients will refuse this server by its certificate in %s: %s; %s",
			    c->directory, refusal, advice_on(c));
	free(refusal);
	return notice;
}

static char *peers_notice(const struct credentials *c, struct replica_id self, const char *peers_at)
{
	char *refusal, *notice;
	struct address a;

	if (c == NULL || peers_at == NULL || address_parse(bytes_of_text(peers_at), &a) != NULL)
		return NULL;
	refusal = verify_own_as_peer(c, now_unix_s(), self, a.host);
	if (refusal == NULL)
		return NULL;
	notice = mem_format("other replicas will refuse this one by its certificate in %s: %s; %s",
			    c->directory, refusal, advice_on(c));
	free(refusal);
	return notice;
}

static char *shared_root_notice(struct credentials *const c[2])
{
	return c[TLS_CLIENTS] != NULL && c[TLS_PEERS] != NULL
		       ? chain_shared_root_notice(c[TLS_CLIENTS], c[TLS_PEERS])
		       : NULL;
}

static enum credentials_age age_of(const struct credentials *c)
{
	return c != NULL ? credentials_age(c, now_unix_s()) : CREDENTIALS_FRESH;
}

static enum tls_port older_port(struct credentials *const c[2])
{
	return age_of(c[TLS_PEERS]) > age_of(c[TLS_CLIENTS]) ? TLS_PEERS : TLS_CLIENTS;
}

static char *age_notice(struct credentials *const c[2])
{
	const enum tls_port port = older_port(c);

	return c[port] != NULL ? credentials_age_notice(c[port], now_unix_s(), purposes[port])
			       : NULL;
}

/* ---- questions ------------------------------------------------------------------------------ */

static void both_take(struct tls_ports *p, struct credentials *ret_c[2])
{
	ret_c[TLS_CLIENTS] = tls_port_credentials(p, TLS_CLIENTS);
	ret_c[TLS_PEERS] = tls_port_credentials(p, TLS_PEERS);
}

static void both_release(struct credentials *c[2])
{
	credentials_unref(c[TLS_CLIENTS]);
	credentials_unref(c[TLS_PEERS]);
}

char *tls_ports_age_notice(struct tls_ports *p)
{
	struct credentials *c[2];
	char *notice;

	both_take(p, c);
	notice = age_notice(c);
	both_release(c);
	return notice;
}

struct replica_id tls_ports_own_replica(struct tls_ports *p)
{
	struct credentials *peers = tls_port_credentials(p, TLS_PEERS);
	const struct replica_id own = peers != NULL ? verify_own_replica(peers)
						    : (struct replica_id){0};

	credentials_unref(peers);
	return own;
}

char *tls_ports_peer_notice(struct tls_ports *p, struct replica_id self, const char *peers_at)
{
	struct credentials *peers = tls_port_credentials(p, TLS_PEERS);
	char *notice = peers_notice(peers, self, peers_at);

	credentials_unref(peers);
	return notice;
}

char *tls_ports_notice(struct tls_ports *p, struct replica_id self, const char *clients_at,
		       const char *peers_at)
{
	struct credentials *c[2];
	char *notice;

	both_take(p, c);
	notice = clients_notice(c[TLS_CLIENTS], clients_at, false);
	if (notice == NULL)
		notice = peers_notice(c[TLS_PEERS], self, peers_at);
	if (notice == NULL)
		notice = shared_root_notice(c);
	if (notice == NULL)
		notice = age_notice(c);
	if (notice == NULL && c[TLS_CLIENTS] != NULL)
		notice = credentials_client_notice(c[TLS_CLIENTS]);
	both_release(c);
	return notice;
}

bool tls_ports_health(struct tls_ports *p, struct tls_health *ret_health)
{
	struct credentials *c[2];

	if (p->ports[TLS_CLIENTS].directory == NULL || p->ports[TLS_PEERS].directory == NULL)
		return false;
	both_take(p, c);
	ret_health->age = age_of(c[older_port(c)]);
	for (int port = 0; port < 2; port++)
		ret_health->expiry[port] = (struct tls_expiry){c[port]->expires_unix_s -
								       now_unix_s(),
							       credentials_warning_s(c[port])};
	ret_health->peer_trust = c[TLS_PEERS]->trust;
	both_release(c);
	pthread_mutex_lock(&p->health.lock);
	memcpy(ret_health->fault, p->health.fault, sizeof(p->health.fault));
	memcpy(ret_health->shared_root, p->health.shared_root, sizeof(p->health.shared_root));
	pthread_mutex_unlock(&p->health.lock);
	return true;
}

/* ---- assessments ---------------------------------------------------------------------------- */

/* Stores the notice, which it frees. Logs it if it is new. */
static void notice_keep(struct port_health *h, char kept[TLS_NOTICE_BYTES], char *notice, bool logs)
{
	char shown[TLS_NOTICE_BYTES] = "";
	bool is_new;

	snprintf(shown, sizeof(shown), "%s", notice != NULL ? notice : "");
	shown[utf8_make_printable(shown, strlen(shown))] = '\0';
	pthread_mutex_lock(&h->lock);
	is_new = strcmp(shown, kept) != 0;
	memcpy(kept, shown, sizeof(shown));
	pthread_mutex_unlock(&h->lock);
	if (is_new && logs && notice != NULL)
		log_warning("net: %s", notice);
	free(notice);
}

static char *copy_of(const char *text)
{
	return text != NULL ? mem_strdup(text) : NULL;
}

void tls_ports_assess(struct tls_ports *p, const char *const unusable[2], bool have_changed)
{
	struct port_health *h = &p->health;
	struct credentials *c[2];
	struct port_health known;
	unsigned long issuer = 0;
	bool is_trusted = false, needs_chain;

	both_take(p, c);
	if (c[TLS_CLIENTS] != NULL) {
		issuer = X509_issuer_name_hash(c[TLS_CLIENTS]->own);
		is_trusted = have_changed && chain_is_trusted(c[TLS_CLIENTS]);
	}
	/* The lock is not held during the verifications, because the event loop takes it too. */
	pthread_mutex_lock(&h->lock);
	known.trusted_issuer = h->trusted_issuer = is_trusted ? issuer : h->trusted_issuer;
	known.self = h->self;
	for (int port = 0; port < 2; port++)
		known.addresses[port] = copy_of(h->addresses[port]);
	pthread_mutex_unlock(&h->lock);
	needs_chain = known.trusted_issuer != 0 && c[TLS_CLIENTS] != NULL &&
		      (issuer == known.trusted_issuer ||
		       sk_X509_num(c[TLS_CLIENTS]->own_chain) == 1);
	for (int port = 0; port < 2; port++) {
		char *notice = port == TLS_PEERS
				       ? peers_notice(c[port], known.self, known.addresses[port])
				       : clients_notice(c[port], known.addresses[port],
							needs_chain);
		const bool logs = notice != NULL; /* reload.c has logged unusable files */

		if (notice == NULL && unusable[port] != NULL)
			notice = mem_format("the new certificates for %s cannot be used, and the "
					    "earlier ones last only until a restart: %s",
					    purposes[port], unusable[port]);
		notice_keep(h, h->fault[port], notice, logs);
		free(known.addresses[port]);
	}
	if (have_changed)
		notice_keep(h, h->shared_root, shared_root_notice(c), true);
	both_release(c);
}

void tls_ports_addresses_set(struct tls_ports *p, const char *clients_at, const char *peers_at)
{
	pthread_mutex_lock(&p->health.lock);
	free(p->health.addresses[TLS_CLIENTS]);
	free(p->health.addresses[TLS_PEERS]);
	p->health.addresses[TLS_CLIENTS] = copy_of(clients_at);
	p->health.addresses[TLS_PEERS] = copy_of(peers_at);
	pthread_mutex_unlock(&p->health.lock);
}

void tls_ports_review(struct tls_ports *p, struct replica_id self, struct bytes cell,
		      const char *clients_at, const char *peers_at)
{
	struct credentials *c[2];
	char *notices[2] = {0};

	pthread_mutex_lock(&p->health.lock);
	p->health.self = self;
	pthread_mutex_unlock(&p->health.lock);
	tls_ports_addresses_set(p, clients_at, peers_at);
	both_take(p, c);
	if (c[TLS_CLIENTS] != NULL && c[TLS_PEERS] != NULL)
		notices[0] = credentials_pki_mistake(c[TLS_CLIENTS], c[TLS_PEERS], cell);
	if (c[TLS_CLIENTS] != NULL)
		notices[1] = credentials_client_notice(c[TLS_CLIENTS]);
	both_release(c);
	for (size_t i = 0; i < 2; i++) {
		if (notices[i] != NULL)
			log_warning("net: %s", notices[i]);
		free(notices[i]);
	}
	tls_ports_assess(p, (const char *const[2]){0}, true);
}
