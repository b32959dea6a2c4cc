#include "tls/certificates/chain.h"

#include "base/check.h"

#include <openssl/err.h>
#include <stdio.h>
#include <string.h>

/* A renewed CA can stand beside its predecessors, and then extends the chain's life. */
#define RENEWALS_MAX 4

/* Returns the chain that is valid at that time, or NULL. The caller frees it. */
static STACK_OF(X509) *
	chain_at(X509_STORE *store, X509 *certificate, STACK_OF(X509) * others, int64_t unix_s)
{
	X509_STORE_CTX *context = store != NULL ? X509_STORE_CTX_new() : NULL;
	STACK_OF(X509) *chain = NULL;

	if (context != NULL && X509_STORE_CTX_init(context, store, certificate, others) == 1) {
		X509_STORE_CTX_set_flags(context, X509_V_FLAG_PARTIAL_CHAIN);
		if (unix_s == TLS_ANY_TIME)
			X509_STORE_CTX_set_flags(context, X509_V_FLAG_NO_CHECK_TIME);
		else
			X509_STORE_CTX_set_time(context, 0, (time_t)unix_s);
		if (X509_verify_cert(context) == 1)
			chain = X509_STORE_CTX_get1_chain(context);
	}
	X509_STORE_CTX_free(context);
	ERR_clear_error();
	return chain;
}

static bool contains(const STACK_OF(X509) * all, const X509 *one)
{
	for (int i = 0; i < sk_X509_num(all); i++) {
		if (X509_cmp(sk_X509_value(all, i), one) == 0)
			return true;
	}
	return false;
}

static void note_expiry(struct credentials *c, const STACK_OF(X509) * chain)
{
	const X509 *first;
	char name[NAME_TEXT_BYTES];
	int i = 0;

	c->expires_unix_s = first_end_unix_s(chain);
	do
		first = sk_X509_value(chain, i++);
	while (unix_s_of(X509_get0_notAfter(first)) != c->expires_unix_s);
	c->begins_unix_s = unix_s_of(X509_get0_notBefore(first));
	text_of_name(X509_get_subject_name(first), name);
	if (i == 1)
		snprintf(c->expiring, sizeof(c->expiring), "tls.crt");
	else
		snprintf(c->expiring, sizeof(c->expiring), "its CA \"%s\" in %s", name,
			 contains(c->authority_stack, first) ? "ca.crt" : "tls.crt");
}

void chain_find_expiry(struct credentials *c)
{
	const int64_t own_end_unix_s = unix_s_of(X509_get0_notAfter(c->own));
	int64_t unix_s = TLS_ANY_TIME;

	note_expiry(c, c->own_chain);
	for (int i = 0; i <= RENEWALS_MAX && unix_s <= own_end_unix_s; i++) {
		STACK_OF(X509) *chain = chain_at(c->store, c->own, c->own_chain, unix_s);

		if (chain == NULL)
			return;
		note_expiry(c, chain);
		sk_X509_pop_free(chain, X509_free);
		unix_s = c->expires_unix_s + 1;
	}
}

static bool leads_to(X509_STORE *store, X509 *certificate, STACK_OF(X509) * others)
{
	STACK_OF(X509) *chain = chain_at(store, certificate, others, TLS_ANY_TIME);
	const bool leads = chain != NULL;

	sk_X509_pop_free(chain, X509_free);
	return leads;
}

bool chain_is_trusted(const struct credentials *c)
{
	return leads_to(c->store, c->own, c->own_chain);
}

char *chain_shared_root_notice(const struct credentials *clients, const struct credentials *peers)
{
	STACK_OF(X509) *known = sk_X509_dup(clients->authority_stack);
	char name[NAME_TEXT_BYTES] = "";

	if (known == NULL ||
	    X509_add_certs(known, clients->own_chain, X509_ADD_FLAG_DEFAULT) != 1 ||
	    X509_add_certs(known, peers->own_chain, X509_ADD_FLAG_DEFAULT) != 1)
		ERR_clear_error(); /* Fewer intermediate CAs are known then. */
	for (int i = 0; i < sk_X509_num(clients->authority_stack) && name[0] == '\0'; i++) {
		X509 *authority = sk_X509_value(clients->authority_stack, i);

		if (leads_to(peers->store, authority, known))
			text_of_name(X509_get_subject_name(authority), name);
	}
	sk_X509_free(known);
	if (name[0] == '\0')
		return NULL;
	return mem_format(
		"%s/ca.crt also trusts the clients' CA \"%s\" through a common root, so a "
		"client could impersonate a replica: put only the CA that issues peer "
		"certificates in that file (see docs/security.md)",
		peers->directory, name);
}

/* ---- the trust, for comparisons between replicas -------------------------------------------- */

/* A list that is too long becomes empty, which means that it is not known. */
static void id_add(struct tls_authority_ids *list, bool *is_full, const X509_NAME *name,
		   const ASN1_OCTET_STRING *key_id)
{
	uint64_t id = X509_NAME_hash_ex(name, NULL, NULL, NULL);

	if (key_id != NULL)
		id ^= bytes_hash((struct bytes){ASN1_STRING_get0_data(key_id),
						(size_t)ASN1_STRING_length(key_id)});
	*is_full = *is_full || list->size == sizeof(list->bytes);
	for (size_t i = 0; i < sizeof(id) && !*is_full; i++)
		list->bytes[list->size++] = (uint8_t)(id >> 8 * i);
	if (*is_full)
		list->size = 0;
}

void chain_describe_trust(struct credentials *c)
{
	bool is_full = false;

	for (int i = 0; i < sk_X509_num(c->own_chain); i++) {
		X509 *one = sk_X509_value(c->own_chain, i);

		id_add(&c->trust.issuers, &is_full, X509_get_issuer_name(one),
		       X509_get0_authority_key_id(one));
		id_add(&c->trust.issuers, &is_full, X509_get_subject_name(one),
		       X509_get0_subject_key_id(one));
	}
	is_full = false;
	for (int i = 0; i < sk_X509_num(c->authority_stack); i++) {
		X509 *one = sk_X509_value(c->authority_stack, i);

		/* A certificate need not name the key of its issuer. */
		id_add(&c->trust.authorities, &is_full, X509_get_subject_name(one), NULL);
		id_add(&c->trust.authorities, &is_full, X509_get_subject_name(one),
		       X509_get0_subject_key_id(one));
	}
	ERR_clear_error();
}
