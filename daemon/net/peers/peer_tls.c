#include "net/peers/peer_tls.h"

#include "base/address.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/os/names.h"

#include <grpc/support/string_util.h>
#include <pthread.h>
#include <string.h>

/* An address at which gRPC listens with certificates. */
struct served_address {
	struct peer_tls *tls;
	struct credentials *served; /* owned; what gRPC was given last */
};

struct peer_tls {
	struct tls_ports *ports;
	struct credentials
		*credentials; /* owned; in use by the replica's thread. NULL: plaintext */
	pthread_mutex_t lock; /* guards `served` of the next */
	struct served_address addresses[NAMES_PLACES_MAX];
	uint32_t address_count;
};

/* gRPC offers TLS 1.2 whatever the system wants. But it takes the ciphers for that version, and for
 * no newer one, from its environment: a cipher that wants a secret which nobody has leaves it with
 * none. */
void peer_tls_obey_system(void)
{
	if (tls_system_wants_newest())
		CHECK(setenv("GRPC_SSL_CIPHER_SUITES", "PSK-AES256-GCM-SHA384", 1) == 0);
}

struct peer_tls *peer_tls_new(struct tls_ports *ports)
{
	struct peer_tls *t = mem_zalloc(sizeof(*t));

	t->ports = ports;
	t->credentials = tls_port_credentials(ports, TLS_PEERS);
	CHECK(pthread_mutex_init(&t->lock, NULL) == 0);
	return t;
}

void peer_tls_free(struct peer_tls *t)
{
	if (t == NULL)
		return;
	while (t->address_count > 0)
		credentials_unref(t->addresses[--t->address_count].served);
	credentials_unref(t->credentials);
	pthread_mutex_destroy(&t->lock);
	free(t);
}

bool peer_tls_is_on(const struct peer_tls *t)
{
	return t->credentials != NULL;
}

bool peer_tls_renew(struct peer_tls *t)
{
	struct credentials *before = t->credentials;
	bool others;

	if (before == NULL)
		return false;
	t->credentials = tls_port_credentials(t->ports, TLS_PEERS);
	others = strcmp(credentials_authorities(before), credentials_authorities(t->credentials)) !=
		 0;
	credentials_unref(before);
	return others;
}

/* ---- as a server ---------------------------------------------------------------------------- */

/* gRPC calls this at first, and before each handshake, on any thread. */
static grpc_ssl_certificate_config_reload_status fetch_certificates(
	void *context, grpc_ssl_server_certificate_config **ret_config)
{
	struct served_address *a = context;
	struct credentials *newest = tls_port_credentials(a->tls->ports, TLS_PEERS);
	grpc_ssl_certificate_config_reload_status status =
		GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_UNCHANGED;

	pthread_mutex_lock(&a->tls->lock);
	if (a->served != newest) {
		const grpc_ssl_pem_key_cert_pair own = {credentials_key(newest),
							credentials_certificates(newest)};
		struct credentials *before = a->served;

		a->served = newest;
		newest = before;
		*ret_config = grpc_ssl_server_certificate_config_create(credentials_authorities(
										a->served),
									&own, 1);
		status = GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_NEW;
	}
	pthread_mutex_unlock(&a->tls->lock);
	credentials_unref(newest);
	return status;
}

grpc_server_credentials *peer_tls_server(struct peer_tls *t)
{
	struct served_address *a;

	if (!peer_tls_is_on(t))
		return grpc_insecure_server_credentials_create();
	CHECK(t->address_count < NAMES_PLACES_MAX);
	a = &t->addresses[t->address_count++];
	a->tls = t;
	/* gRPC does not verify them, so that a refusal is an answer with a reason. */
	return grpc_ssl_server_credentials_create_with_options(
		grpc_ssl_server_credentials_create_options_using_config_fetcher(
			GRPC_SSL_REQUEST_CLIENT_CERTIFICATE_BUT_DONT_VERIFY, fetch_certificates,
			a));
}

/* ---- as a client of a peer ------------------------------------------------------------------ */

/* Verifies the server of one attempt, while the handshake ends, on any thread. */
struct dial {
	grpc_tls_certificate_verifier_external verifier;
	struct credentials *credentials; /* owned */
	struct replica_id replica;
	char host[ADDRESS_HOST_MAX_BYTES];
};

static struct bytes bytes_if_any(const char *text)
{
	return text != NULL ? bytes_of_text(text) : BYTES_NONE;
}

static int dial_verify(void *context, grpc_tls_custom_verification_check_request *request,
		       grpc_tls_on_custom_verification_check_done_cb later, void *later_context,
		       grpc_status_code *ret_status, char **ret_details)
{
	const struct dial *d = context;
	const struct certificate_chain shown = {
		.certificate = bytes_if_any(request->peer_info.peer_cert),
		.others = bytes_if_any(request->peer_info.peer_cert_full_chain),
	};
	char *refusal = tls_verify_peer(d->credentials, &shown, clock_wall_unix_ms() / 1000,
					d->replica, d->host, true);

	*ret_status = refusal == NULL ? GRPC_STATUS_OK : GRPC_STATUS_UNAUTHENTICATED;
	if (refusal != NULL)
		*ret_details = gpr_strdup(refusal);
	free(refusal);
	return 1; /* done */
}

static void dial_cancel(void *context, grpc_tls_custom_verification_check_request *request)
{
}

static void dial_free(void *context)
{
	struct dial *d = context;

	credentials_unref(d->credentials);
	free(d);
}

grpc_channel_credentials *peer_tls_channel(const struct peer_tls *t, struct replica_id replica,
					   const char *host)
{
	const struct credentials *c = t->credentials;
	grpc_tls_credentials_options *options;
	grpc_tls_certificate_provider *provider;
	grpc_tls_certificate_verifier *verifier;
	grpc_tls_identity_pairs *own;
	struct dial *d;

	if (c == NULL)
		return grpc_insecure_credentials_create();
	d = mem_zalloc(sizeof(*d));
	d->credentials = credentials_ref(t->credentials);
	d->replica = replica;
	memcpy(d->host, host, strlen(host) + 1);
	d->verifier = (grpc_tls_certificate_verifier_external){
		.user_data = d,
		.verify = dial_verify,
		.cancel = dial_cancel,
		.destruct = dial_free,
	};
	own = grpc_tls_identity_pairs_create();
	grpc_tls_identity_pairs_add_pair(own, credentials_key(c), credentials_certificates(c));
	provider = grpc_tls_certificate_provider_static_data_create(credentials_authorities(c),
								    own);
	options = grpc_tls_credentials_options_create();
	grpc_tls_credentials_options_set_certificate_provider(options, provider);
	grpc_tls_credentials_options_watch_root_certs(options);
	grpc_tls_credentials_options_watch_identity_key_cert_pairs(options);
	/* dial_verify() does both, and can say why. */
	grpc_tls_credentials_options_set_verify_server_cert(options, 0);
	grpc_tls_credentials_options_set_check_call_host(options, 0);
	verifier = grpc_tls_certificate_verifier_external_create(&d->verifier);
	grpc_tls_credentials_options_set_certificate_verifier(options, verifier);
	grpc_tls_certificate_verifier_release(verifier);
	grpc_tls_certificate_provider_release(provider);
	return grpc_tls_credentials_create(options);
}

/* ---- the other end of a call ---------------------------------------------------------------- */

static struct bytes property(const grpc_auth_context *context, const char *name)
{
	grpc_auth_property_iterator i = grpc_auth_context_find_properties_by_name(context, name);
	const grpc_auth_property *p = grpc_auth_property_iterator_next(&i);

	return p != NULL ? (struct bytes){(const uint8_t *)p->value, p->value_length} : BYTES_NONE;
}

char *peer_tls_verify(const struct peer_tls *t, grpc_call *call, struct replica_id replica,
		      const char *host, bool serves, int64_t now_unix_s)
{
	grpc_auth_context *context;
	struct certificate_chain shown = {.certificate = BYTES_NONE};
	char *refusal;

	if (!peer_tls_is_on(t))
		return NULL;
	context = grpc_call_auth_context(call);
	if (context != NULL) {
		shown.certificate = property(context, GRPC_X509_PEM_CERT_PROPERTY_NAME);
		shown.others = property(context, GRPC_X509_PEM_CERT_CHAIN_PROPERTY_NAME);
	}
	refusal = tls_verify_peer(t->credentials, &shown, now_unix_s, replica, host, serves);
	if (context != NULL)
		grpc_auth_context_release(context);
	return refusal;
}
