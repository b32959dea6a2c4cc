/*
 * Certificates: which are accepted, as whose, and the sentence for each one that is refused.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/clock.h"
#include "support/log_limit.h"
#include "pki.h"
#include "tls/certificates/verify.h"

#define BOTH "serverAuth,clientAuth"

struct world {
	char directory[64];
	struct pki authority, other, own;
	struct credentials *credentials;
	int64_t now_s;
};

static struct credentials *load(const char *directory)
{
	char *trouble = NULL;
	struct credentials *t = NULL;

	if (credentials_load(directory, &t, &trouble) != ERROR_OK)
		fail_msg("credentials_load: %s", trouble);
	return t;
}

static int setup(void **state)
{
	struct world *w = mem_zalloc(sizeof(*w));

	snprintf(w->directory, sizeof(w->directory), "/tmp/chubby-trust-XXXXXX");
	assert_non_null(mkdtemp(w->directory));
	w->authority = pki_make(NULL, (struct pki_wish){.common_name = "good"});
	w->other = pki_make(NULL, (struct pki_wish){.common_name = "other"});
	w->own = pki_make(&w->authority, (struct pki_wish){.common_name = "own",
							   .names = "URI:spiffe://cell/replica/1",
							   .usage = BOTH});
	pki_directory(w->directory, &w->own, NULL, &w->authority);
	w->credentials = load(w->directory);
	w->now_s = clock_wall_unix_ms() / 1000;
	*state = w;
	return 0;
}

static int teardown(void **state)
{
	struct world *w = *state;

	credentials_unref(w->credentials);
	pki_release(&w->authority);
	pki_release(&w->other);
	pki_release(&w->own);
	pki_remove(w->directory);
	free(w);
	return 0;
}

static void expect_words(const char *text, const char *const words[])
{
	for (int i = 0; words[i] != NULL; i++) {
		if (text == NULL || strstr(text, words[i]) == NULL)
			fail_msg("\"%s\" does not say \"%s\"", text, words[i]);
	}
}

#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* ---- clients -------------------------------------------------------------------------------- */

/* Shows a certificate that `by` made as wished; it is accepted as `principal`, or refused with
 * those words. */
static void judge(struct world *w, const struct pki *by, struct pki_wish wish, int64_t now_s,
		  const char *principal, const char *const words[])
{
	struct pki p = pki_make(by, wish);
	char *pem = pki_pem(p.certificate);
	struct client_verdict v;

	verify_client(w->credentials, &(struct certificate_chain){bytes_of_text(pem), BYTES_NONE},
		      now_s, &v);
	if (principal != NULL) {
		if (v.principal == NULL)
			fail_msg("refused: %s", v.refusal);
		assert_string_equal(v.principal, principal);
		assert_null(v.refusal);
		assert_true(v.until_unix_s > now_s);
	} else {
		assert_null(v.principal);
		expect_words(v.refusal, words);
	}
	client_verdict_release(&v);
	free(pem);
	pki_release(&p);
}

static struct pki_wish client(const char *names)
{
	return (struct pki_wish){.common_name = "c", .names = names, .usage = "clientAuth"};
}

/* The first URI is the principal, else the first DNS name. */
static void test_principals(void **state)
{
	struct world *w = *state;

	judge(w, &w->authority, client("URI:spiffe://cell/client/anna"), w->now_s,
	      "spiffe://cell/client/anna", NULL);
	judge(w, &w->authority, client("DNS:a.example,URI:urn:x,URI:urn:y,DNS:b.example"), w->now_s,
	      "urn:x", NULL);
	judge(w, &w->authority, client("IP:127.0.0.1,DNS:a.example,DNS:b.example"), w->now_s,
	      "dns:a.example", NULL);
}

/* A certificate makes nobody a user of the machine, and no name breaks a line of an ACL. */
static void test_false_names(void **state)
{
	struct world *w = *state;
	char longer[400] = "URI:";

	memset(longer + 4, 'x', 300);
	judge(w, &w->authority, client("URI:uid:0"), w->now_s, NULL, WORDS("another kind"));
	judge(w, &w->authority, client("URI:UID:0"), w->now_s, NULL, WORDS("another kind"));
	judge(w, &w->authority, client("URI:dns:a.example"), w->now_s, NULL, WORDS("another kind"));
	judge(w, &w->authority, client("URI:a b"), w->now_s, NULL, WORDS("unusual characters"));
	judge(w, &w->authority, client("URI:a\nb"), w->now_s, NULL, WORDS("unusual characters"));
	judge(w, &w->authority, client("URI:@look"), w->now_s, NULL, WORDS("unusual characters"));
	judge(w, &w->authority, client("URI:spiffe://cell/*"), w->now_s, NULL,
	      WORDS("unusual characters"));
	judge(w, &w->authority, client(longer), w->now_s, NULL, WORDS("too long"));
	judge(w, &w->authority, client("IP:127.0.0.1"), w->now_s, NULL,
	      WORDS("\"CN = c\"", "neither a URI name nor a DNS name"));
}

static void test_refusals(void **state)
{
	struct world *w = *state;
	struct pki_wish wish = client("URI:urn:x");
	struct pki_wish server = {.common_name = "s", .names = "URI:urn:s", .usage = "serverAuth"};
	struct client_verdict v;

	verify_client(w->credentials, &(struct certificate_chain){BYTES_NONE, BYTES_NONE}, w->now_s,
		      &v);
	expect_words(v.refusal, WORDS("no certificate"));
	client_verdict_release(&v);
	verify_client(w->credentials,
		      &(struct certificate_chain){bytes_of_text("-----BEGIN CERTIFICATE-----\n"),
						  BYTES_NONE},
		      w->now_s, &v);
	expect_words(v.refusal, WORDS("cannot be parsed"));
	client_verdict_release(&v);

	judge(w, &w->other, wish, w->now_s, NULL, WORDS("urn:x", "\"CN = other\"", "ca.crt"));
	judge(w, NULL, wish, w->now_s, NULL, WORDS("urn:x", "\"CN = c\"", "ca.crt"));
	judge(w, &w->authority, server, w->now_s, NULL, WORDS("urn:s", "not valid for a client"));
	judge(w, &w->authority, wish, w->now_s + 366 * PKI_DAY_S, NULL,
	      WORDS("urn:x", "expired on 20", "UTC"));
	judge(w, &w->authority, wish, w->now_s - 2 * PKI_DAY_S, NULL, WORDS("not valid before"));
}

/* An authority with the name of a good one, and one that is no authority. */
static void test_forged(void **state)
{
	struct world *w = *state;
	struct pki twin = pki_make(NULL, (struct pki_wish){.common_name = "good"});

	judge(w, &twin, client("URI:urn:x"), w->now_s, NULL, WORDS("urn:x", "ca.crt"));
	judge(w, &w->own, client("URI:urn:x"), w->now_s, NULL, WORDS("urn:x"));
	pki_release(&twin);
}

/* What leads to the authority may come along, and an authority that has one above it is believed
 * by itself. */
static void test_chain(void **state)
{
	struct world *w = *state;
	struct pki middle = pki_make(&w->authority, (struct pki_wish){.common_name = "middle"});
	struct pki p = pki_make(&middle, client("URI:urn:x"));
	char *pem = pki_pem(p.certificate), *above = pki_pem(middle.certificate);
	struct certificate_chain alone = {bytes_of_text(pem), BYTES_NONE};
	struct certificate_chain whole = {bytes_of_text(pem), bytes_of_text(above)};
	struct client_verdict v;
	struct credentials *t;

	verify_client(w->credentials, &alone, w->now_s, &v);
	expect_words(v.refusal, WORDS("urn:x", "\"CN = middle\""));
	client_verdict_release(&v);
	verify_client(w->credentials, &whole, w->now_s, &v);
	assert_string_equal(v.principal, "urn:x");
	client_verdict_release(&v);

	pki_directory(w->directory, &w->own, NULL, &middle);
	t = load(w->directory);
	verify_client(t, &alone, w->now_s, &v);
	assert_string_equal(v.principal, "urn:x");
	client_verdict_release(&v);
	credentials_unref(t);
	free(pem);
	free(above);
	pki_release(&p);
	pki_release(&middle);
}

/* ---- peers ---------------------------------------------------------------------------------- */

static void judge_peer(struct world *w, const char *names, const char *usage, bool serves,
		       uint32_t replica, const char *host, const char *const words[])
{
	struct pki p = pki_make(&w->authority, (struct pki_wish){.common_name = "p",
								 .names = names,
								 .usage = usage});
	char *pem = pki_pem(p.certificate);
	char *refusal = tls_verify_peer(w->credentials,
					&(struct certificate_chain){bytes_of_text(pem), BYTES_NONE},
					w->now_s, (struct replica_id){replica}, host, serves);

	if (words != NULL)
		expect_words(refusal, words);
	else if (refusal != NULL)
		fail_msg("refused: %s", refusal);
	free(refusal);
	free(pem);
	pki_release(&p);
}

/* A certificate names the replica, else the host where it is expected. */
static void test_peers(void **state)
{
	static const char two[] = "URI:spiffe://cell/replica/2,DNS:b.example";
	struct world *w = *state;

	judge_peer(w, two, BOTH, true, 2, "b.example", NULL);
	judge_peer(w, two, BOTH, false, 2, "elsewhere.example", NULL);
	judge_peer(w, two, BOTH, true, 3, "b.example",
		   WORDS("spiffe://cell/replica/2", "not of replica 3"));
	judge_peer(w, "URI:spiffe://cell/replica/02x", BOTH, true, 2, "h", WORDS("neither"));
	judge_peer(w, "URI:spiffe://cell2/replica/2", BOTH, true, 2, "h", WORDS("another cell"));
	judge_peer(w, "DNS:b.example", BOTH, true, 2, "b.example", NULL);
	judge_peer(w, "DNS:b.example", BOTH, true, 2, "c.example",
		   WORDS("neither replica 2 nor its host c.example"));
	judge_peer(w, "IP:10.0.0.2", BOTH, true, 2, "10.0.0.2", NULL);
	judge_peer(w, "IP:10.0.0.2", BOTH, true, 2, "10.0.0.3", WORDS("neither"));
	judge_peer(w, "DNS:b.example", BOTH, false, 0, "", NULL);
	judge_peer(w, two, "clientAuth", true, 2, "h", WORDS("not valid for a server"));
	judge_peer(w, two, "serverAuth", false, 2, "h", WORDS("not valid for a client"));
}

/* ---- directories ---------------------------------------------------------------------------- */

static void expect_unfit(const char *directory, const char *const words[])
{
	char *trouble = NULL;
	struct credentials *t = NULL;

	assert_int_equal(credentials_load(directory, &t, &trouble), ERROR_INVALID_ARGUMENT);
	expect_words(trouble, words);
	free(trouble);
}

static void test_unfit_directories(void **state)
{
	struct world *w = *state;

	expect_unfit("/nowhere", WORDS("/nowhere/tls.crt", "No such file"));
	pki_write_key(w->directory, &w->other);
	expect_unfit(w->directory, WORDS(w->directory, "tls.key does not belong"));
	pki_write(w->directory, "tls.key", "hello");
	expect_unfit(w->directory, WORDS("tls.key holds no private key"));
	pki_write_key(w->directory, &w->own);
	pki_write(w->directory, "ca.crt", "");
	expect_unfit(w->directory, WORDS("ca.crt holds no certificate"));
	pki_write(w->directory, "tls.crt", "-----BEGIN CERTIFICATE-----\nAAAA\n");
	expect_unfit(w->directory, WORDS("tls.crt holds no certificate"));
}

/* `above` stands behind it in tls.crt. */
static void expect_unusable(struct world *w, struct pki_wish wish, const struct pki *above,
			    bool both, const char *const words[])
{
	struct pki own = pki_make(above != NULL ? above : &w->authority, wish);
	struct credentials *t;
	char *trouble;

	pki_directory(w->directory, &own, above, &w->authority);
	t = load(w->directory);
	trouble = credentials_own_trouble(t, both);
	if (words != NULL)
		expect_words(trouble, words);
	else if (trouble != NULL)
		fail_msg("refused: %s", trouble);
	free(trouble);
	credentials_unref(t);
	pki_release(&own);
}

/* What OpenSSL would not show to anybody is told before it is used, with the remedy. */
static void test_unusable_certificates(void **state)
{
	struct pki_wish good = {.common_name = "own", .names = "DNS:a", .usage = BOTH};
	struct pki_wish weak = good, server = good;
	struct world *w = *state;
	struct pki above = pki_make(&w->authority,
				    (struct pki_wish){.common_name = "weak", .rsa_bits = 1024});

	weak.rsa_bits = 1024;
	server.usage = "serverAuth";
	expect_unusable(w, good, NULL, true, NULL);
	expect_unusable(w, weak, NULL, false, WORDS("key too small", "2048 bits"));
	expect_unusable(w, good, &above, false, WORDS("key too small", "2048 bits"));
	expect_unusable(w, server, NULL, false, NULL);
	expect_unusable(w, server, NULL, true, WORDS("not valid for a client"));
	good.usage = "clientAuth";
	expect_unusable(w, good, NULL, false, WORDS("not valid for a server"));
	pki_release(&above);
}

/* A replica that lost its disk is a client of the others. */
static void test_server_alone(void **state)
{
	struct world *w = *state;
	struct pki own = pki_make(&w->authority, (struct pki_wish){.common_name = "own",
								   .names = "DNS:a",
								   .usage = "serverAuth"});
	struct credentials *t;
	char *notice;

	assert_null(credentials_client_notice(w->credentials));
	pki_directory(w->directory, &own, NULL, &w->authority);
	t = load(w->directory);
	notice = credentials_client_notice(t);
	expect_words(notice, WORDS(w->directory, "valid only for a server", "clientAuth"));
	free(notice);
	credentials_unref(t);
	pki_release(&own);
}

/* Joined by `cat`, where the first file does not end its last line. */
static void test_glued_authorities(void **state)
{
	struct world *w = *state;
	char *first = pki_pem(w->other.certificate), *second = pki_pem(w->authority.certificate);
	char *both = mem_format("%.*s%s", (int)strlen(first) - 1, first, second);

	pki_write(w->directory, "ca.crt", both);
	credentials_unref(w->credentials);
	w->credentials = load(w->directory);
	judge(w, &w->other, client("URI:urn:x"), w->now_s, "urn:x", NULL);
	judge(w, &w->authority, client("URI:urn:x"), w->now_s, "urn:x", NULL);
	free(first);
	free(second);
	free(both);
}

static void test_common_authority(void **state)
{
	struct world *w = *state;
	struct credentials *t = load(w->directory);
	char *common = credentials_common_authority(w->credentials, t);

	assert_true(credentials_equal(w->credentials, t));
	assert_string_equal(common, "CN = good");
	free(common);
	credentials_unref(t);
	pki_directory(w->directory, &w->own, NULL, &w->other);
	t = load(w->directory);
	assert_false(credentials_equal(w->credentials, t));
	assert_null(credentials_common_authority(w->credentials, t));
	credentials_unref(t);
}

/* What `chubby pki` made is known by its names, and told if it is in the wrong place. */
static void test_pki_mistakes(void **state)
{
	static const struct {
		const char *clients, *clients_cell, *peers, *cell;
		const char *words;
	} rows[] = {
		{"clients of a, 2026", "URI:spiffe://a", "peers of a, 2026", "a", NULL},
		{"clients of a, 2026", "URI:spiffe://a", "peers of a, 2026", "b", "the cell a"},
		{"peers of a, 2026", "URI:spiffe://a", "clients of a, 2026", "a", "swapped"},
		{"Example", "URI:spiffe://a", "peers of a, 2026", "b", NULL},
		{"clients of a, 2026", "DNS:a", "peers of a, 2026", "b", NULL},
	};
	struct world *w = *state;

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct pki clients = pki_make(NULL,
					      (struct pki_wish){.common_name = rows[i].clients,
								.names = rows[i].clients_cell});
		struct pki peers = pki_make(NULL, (struct pki_wish){.common_name = rows[i].peers,
								    .names = "URI:spiffe://a"});
		struct credentials *c, *p;
		char *mistake;

		pki_directory(w->directory, &w->own, NULL, &clients);
		c = load(w->directory);
		pki_directory(w->directory, &w->own, NULL, &peers);
		p = load(w->directory);
		mistake = credentials_pki_mistake(c, p, bytes_of_text(rows[i].cell));
		if (rows[i].words != NULL)
			expect_words(mistake, WORDS(rows[i].words));
		else
			assert_null(mistake);
		free(mistake);
		credentials_unref(c);
		credentials_unref(p);
		pki_release(&clients);
		pki_release(&peers);
	}
}

/* ---- the log -------------------------------------------------------------------------------- */

/* The same line is written once, then seldom; of many different ones only some are written. */
static void test_log_limit(void **state)
{
	struct log_limit l = {0};
	int64_t now_ns = 1000 * NS_PER_S;
	int said = 0;

	for (int i = 0; i < 24 * 3600; i++, now_ns += NS_PER_S)
		said += log_limit_allows(&l, "same", now_ns);
	assert_in_range(said, 24, 32);
	said = 0;
	for (int i = 0; i < 1000; i++) {
		char text[16];

		snprintf(text, sizeof(text), "%d", i);
		said += log_limit_allows(&l, text, now_ns);
	}
	assert_int_equal(said, LOG_LIMIT_NEW_MAX);
	assert_true(log_limit_allows(&l, "later", now_ns + LOG_LIMIT_NEW_EVERY_NS));
}

static void test_handshake_reasons(void **state)
{
	assert_string_equal(tls_plain_reason("Handshake failed with fatal error SSL_ERROR_SSL: "
					     "error:0A00010B:SSL routines::wrong version number."),
			    "it does not speak TLS");
	assert_null(tls_plain_reason("something else"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_principals, setup, teardown),
		cmocka_unit_test_setup_teardown(test_false_names, setup, teardown),
		cmocka_unit_test_setup_teardown(test_refusals, setup, teardown),
		cmocka_unit_test_setup_teardown(test_forged, setup, teardown),
		cmocka_unit_test_setup_teardown(test_chain, setup, teardown),
		cmocka_unit_test_setup_teardown(test_peers, setup, teardown),
		cmocka_unit_test_setup_teardown(test_unfit_directories, setup, teardown),
		cmocka_unit_test_setup_teardown(test_unusable_certificates, setup, teardown),
		cmocka_unit_test_setup_teardown(test_server_alone, setup, teardown),
		cmocka_unit_test_setup_teardown(test_glued_authorities, setup, teardown),
		cmocka_unit_test_setup_teardown(test_common_authority, setup, teardown),
		cmocka_unit_test_setup_teardown(test_pki_mistakes, setup, teardown),
		cmocka_unit_test(test_log_limit),
		cmocka_unit_test(test_handshake_reasons),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
