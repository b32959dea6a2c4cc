#include "net/peers/peer_tls.h"

#include "base/address.h"
#include "base/check.h"
#include "base/clock.h"
#include "net/peers/peer_provider.h"

#include <grpc/support/string_util.h>
#include <string.h>

struct peer_tls {
	struct tls_ports *ports;
	struct credentials
		*credentials; /* owned; in use by the replica's thread. NULL: plaintext */
	struct peer_provider provider;
	bool provider_is_stale; /* it does not have `credentials` yet */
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
	if (peer_tls_is_on(t))
		peer_provider_init(&t->provider, t->credentials,
				   tls_port_directory(ports, TLS_PEERS));
	return t;
}

void peer_tls_free(struct peer_tls *t)
{
	if (t == NULL)
		return;
	if (peer_tls_is_on(t))
		peer_provider_release(&t->provider);
	credentials_unref(t->credentials);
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
	if (t->credentials != before || t->provider_is_stale)
		t->provider_is_stale = !peer_provider_update(&t->provider, t->credentials);
	others = t->credentials != before && strcmp(credentials_authorities(before),
						    credentials_authorities(t->credentials)) != 0;
	credentials_unref(before);
	return others;
}

/* ---- verifiers, which gRPC calls on any thread while a handshake ends ----------------------- */

static struct bytes bytes_if_any(const char *text)
{
	return text != NULL ? bytes_of_text(text) : BYTES_NONE;
}

static struct certificate_chain shown_in(const grpc_tls_custom_verification_check_request *request)
{
	return (struct certificate_chain){
		.certificate = bytes_if_any(request->peer_info.peer_cert),
		.others = bytes_if_any(request->peer_info.peer_cert_full_chain),
	};
}

/* Reports the result to gRPC. Returns 1, which tells gRPC that the verification is complete. */
static int verdict(const char *refusal, grpc_status_code *ret_status, char **ret_details)
{
	*ret_status = refusal == NULL ? GRPC_STATUS_OK : GRPC_STATUS_UNAUTHENTICATED;
	if (refusal != NULL)
		*ret_details = gpr_strdup(refusal);
	return 1;
}

static void verifier_cancel(void *context, grpc_tls_custom_verification_check_request *request)
{
}

/* gRPC itself checks only that the other side owns the key of its certificate. */
static grpc_tls_credentials_options *options_new(const struct peer_tls *t,
						 grpc_tls_certificate_verifier_external *external)
{
	grpc_tls_credentials_options *options = grpc_tls_credentials_options_create();
	grpc_tls_certificate_verifier *verifier = grpc_tls_certificate_verifier_external_create(
		external);

	compat_provider_use(options, t->provider.grpc);
	grpc_tls_credentials_options_set_certificate_verifier(options, verifier);
	grpc_tls_certificate_verifier_release(verifier);
	return options;
}

/* ---- as a server ---------------------------------------------------------------------------- */

struct gate {
	grpc_tls_certificate_verifier_external verifier;
	struct tls_ports *ports;
};

/* Accepts any certificate from the peers' authorities. inbound.c later checks that it belongs to
 * the replica that the hello names. */
static int gate_verify(void *context, grpc_tls_custom_verification_check_request *request,
		       grpc_tls_on_custom_verification_check_done_cb later, void *later_context,
		       grpc_status_code *ret_status, char **ret_details)
{
	const struct gate *g = context;
	const struct certificate_chain shown = shown_in(request);
	struct credentials *newest = tls_port_credentials(g->ports, TLS_PEERS);
	char *refusal = tls_verify_peer(newest, &shown, clock_wall_unix_ms() / 1000,
					(struct replica_id){0}, "", false);
	const int decided = verdict(refusal, ret_status, ret_details);

	if (refusal != NULL)
		refused_handshakes_log(refusal);
	free(refusal);
	credentials_unref(newest);
	return decided;
}

grpc_server_credentials *peer_tls_server(const struct peer_tls *t)
{
	grpc_tls_credentials_options *options;
	struct gate *g;

	if (!peer_tls_is_on(t))
		return grpc_insecure_server_credentials_create();
	g = mem_zalloc(sizeof(*g));
	g->ports = t->ports;
	g->verifier = (grpc_tls_certificate_verifier_external){
		.user_data = g,
		.verify = gate_verify,
		.cancel = verifier_cancel,
		.destruct = free,
	};
	options = options_new(t, &g->verifier);
	/* A missing certificate is left to the verifier too, which can log the reason. */
	grpc_tls_credentials_options_set_cert_request_type(
		options, GRPC_SSL_REQUEST_CLIENT_CERTIFICATE_BUT_DONT_VERIFY);
	return grpc_tls_server_credentials_create(options);
}

/* ---- as a client of a peer ------------------------------------------------------------------ */

struct peer_dial {
	grpc_tls_certificate_verifier_external verifier;
	atomic_uint references;          /* of gRPC and of the link */
	struct credentials *credentials; /* owned */
	struct replica_id replica;
	char host[ADDRESS_HOST_MAX_BYTES];
	atomic_bool is_accepted; /* the peer's certificate was accepted */
	_Atomic(char *) refusal; /* owned; why the certificate was refused */
};

static int dial_verify(void *context, grpc_tls_custom_verification_check_request *request,
		       grpc_tls_on_custom_verification_check_done_cb later, void *later_context,
		       grpc_status_code *ret_status, char **ret_details)
{
	struct peer_dial *d = context;
	const struct certificate_chain shown = shown_in(request);
	char *refusal = tls_verify_peer(d->credentials, &shown, clock_wall_unix_ms() / 1000,
					d->replica, d->host, true);
	const int decided = verdict(refusal, ret_status, ret_details);
	char *none = NULL;

	if (refusal == NULL)
		atomic_store(&d->is_accepted, true);
	else if (!atomic_compare_exchange_strong(&d->refusal, &none, refusal))
		free(refusal);
	return decided;
}

const char *peer_dial_trouble(const struct peer_dial *d, bool was_cut_off)
{
	const char *refusal = d != NULL ? atomic_load(&d->refusal) : NULL;

	if (refusal != NULL || d == NULL || !was_cut_off || !atomic_load(&d->is_accepted))
		return refusal;
	return "it closed the connection at the end of the TLS handshake, so it probably refuses "
	       "this replica's certificate; its log has the reason";
}

void peer_dial_unref(struct peer_dial *d)
{
	if (d == NULL || atomic_fetch_sub(&d->references, 1) > 1)
		return;
	credentials_unref(d->credentials);
	free(atomic_load(&d->refusal));
	free(d);
}

static void dial_destruct(void *context)
{
	peer_dial_unref(context);
}

grpc_channel_credentials *peer_tls_channel(const struct peer_tls *t, struct replica_id replica,
					   const char *host, struct peer_dial **ret_dial)
{
	grpc_tls_credentials_options *options;
	struct peer_dial *d;

	*ret_dial = NULL;
	if (!peer_tls_is_on(t))
		return grpc_insecure_credentials_create();
	*ret_dial = d = mem_zalloc(sizeof(*d));
	atomic_init(&d->references, 2);
	d->credentials = credentials_ref(t->credentials);
	d->replica = replica;
	memcpy(d->host, host, strlen(host) + 1);
	d->verifier = (grpc_tls_certificate_verifier_external){
		.user_data = d,
		.verify = dial_verify,
		.cancel = verifier_cancel,
		.destruct = dial_destruct,
	};
	options = options_new(t, &d->verifier);
	grpc_tls_credentials_options_set_verify_server_cert(options, 0);
	grpc_tls_credentials_options_set_check_call_host(options, 0);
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
