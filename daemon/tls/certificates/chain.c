#include "tls/certificates/chain.h"

#include "base/check.h"
#include "base/clock.h"

#include <openssl/err.h>
#include <stdio.h>
#include <string.h>

#define DAY_S ((int64_t)24 * 3600)

/* Each age begins so long before the end, or when this part of the whole life is left. */
static const struct {
	int64_t before_s, part;
} ages[] = {[CREDENTIALS_OLD] = {30 * DAY_S, 4},
	    [CREDENTIALS_LAST_DAYS] = {7 * DAY_S, 12},
	    [CREDENTIALS_EXPIRED] = {0, 1}};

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

/* A renewed CA has the name and the key of its predecessor, and may stand beside it. */
static const X509 *renewed(const X509 *one, const STACK_OF(X509) * others)
{
	for (int i = 0; i < sk_X509_num(others); i++) {
		const X509 *other = sk_X509_value(others, i);

		if (X509_subject_name_cmp(one, other) == 0 &&
		    EVP_PKEY_eq(X509_get0_pubkey(one), X509_get0_pubkey(other)) == 1 &&
		    unix_s_of(X509_get0_notAfter(other)) > unix_s_of(X509_get0_notAfter(one)))
			one = other;
	}
	return one;
}

static void stages_add(struct credentials *c, const X509 *one, bool is_own)
{
	const int64_t end_unix_s = unix_s_of(X509_get0_notAfter(one));
	const int64_t life_s = end_unix_s - unix_s_of(X509_get0_notBefore(one));
	char name[NAME_TEXT_BYTES];

	text_of_name(X509_get_subject_name(one), name);
	for (int age = CREDENTIALS_OLD; age <= CREDENTIALS_EXPIRED; age++) {
		struct credentials_stage *s = &c->stages[age];
		const int64_t before_s = time_earlier(ages[age].before_s,
						      time_later(life_s, 0) / ages[age].part);

		if (!is_own && end_unix_s - before_s >= s->begins_unix_s)
			continue;
		*s = (struct credentials_stage){end_unix_s - before_s, end_unix_s, "tls.crt"};
		if (!is_own)
			snprintf(s->what, sizeof(s->what), "its CA \"%s\" in %s", name,
				 contains(c->authority_stack, one) ? "ca.crt" : "tls.crt");
	}
}

void chain_find_expiry(struct credentials *c)
{
	STACK_OF(X509) *verified = chain_at(c->store, c->own, c->own_chain,
					    clock_wall_unix_ms() / 1000);
	const STACK_OF(X509) * chain;

	if (verified == NULL)
		verified = chain_at(c->store, c->own, c->own_chain, TLS_ANY_TIME);
	chain = verified != NULL ? verified : c->own_chain;
	stages_add(c, c->own, true);
	for (int i = 1; i < sk_X509_num(chain); i++) {
		const X509 *one = sk_X509_value(chain, i);

		/* Only ca.crt can renew a CA that is trusted there. */
		if (!contains(c->authority_stack, one))
			one = renewed(one, c->own_chain);
		stages_add(c, renewed(one, c->authority_stack), false);
	}
	c->expires_unix_s = c->stages[CREDENTIALS_EXPIRED].expires_unix_s;
	sk_X509_pop_free(verified, X509_free);
	ERR_clear_error();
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
