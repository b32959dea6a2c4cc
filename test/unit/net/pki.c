/* See pki.h. */
#include "pki.h"

static void pki_extend(X509 *x, int nid, const char *value)
{
	X509_EXTENSION *e = X509V3_EXT_conf_nid(NULL, NULL, nid, value);

	CHECK(e != NULL);
	CHECK(X509_add_ext(x, e, -1) == 1);
	X509_EXTENSION_free(e);
}

struct pki pki_make(const struct pki *by, struct pki_wish wish)
{
	static long serial;
	struct pki p = {wish.rsa_bits != 0 ? EVP_RSA_gen(wish.rsa_bits) : EVP_EC_gen("P-256"),
			X509_new()};
	int64_t now_s = clock_wall_unix_ms() / 1000;
	X509_NAME *name = X509_NAME_new();

	CHECK(p.key != NULL && p.certificate != NULL);
	CHECK(X509_set_version(p.certificate, 2) == 1);
	CHECK(ASN1_INTEGER_set(X509_get_serialNumber(p.certificate), ++serial) == 1);
	CHECK(X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8,
					 (const unsigned char *)wish.common_name, -1, -1, 0) == 1);
	CHECK(X509_set_subject_name(p.certificate, name) == 1);
	CHECK(X509_set_issuer_name(p.certificate,
				   by != NULL ? X509_get_subject_name(by->certificate) : name) ==
	      1);
	X509_NAME_free(name);
	CHECK(ASN1_TIME_set(X509_getm_notBefore(p.certificate),
			    wish.from_unix_s != 0 ? wish.from_unix_s : now_s - PKI_DAY_S) != NULL);
	CHECK(ASN1_TIME_set(X509_getm_notAfter(p.certificate),
			    wish.until_unix_s != 0 ? wish.until_unix_s : now_s + 365 * PKI_DAY_S) !=
	      NULL);
	CHECK(X509_set_pubkey(p.certificate, p.key) == 1);
	if (wish.usage == NULL)
		pki_extend(p.certificate, NID_basic_constraints, "critical,CA:TRUE");
	else
		pki_extend(p.certificate, NID_ext_key_usage, wish.usage);
	if (wish.names != NULL)
		pki_extend(p.certificate, NID_subject_alt_name, wish.names);
	CHECK(X509_sign(p.certificate, by != NULL ? by->key : p.key, EVP_sha256()) > 0);
	return p;
}

void pki_release(struct pki *p)
{
	EVP_PKEY_free(p->key);
	X509_free(p->certificate);
	*p = (struct pki){0};
}

char *pki_pem(const X509 *certificate)
{
	BIO *out = BIO_new(BIO_s_mem());
	char *data, *text;
	long size;

	CHECK(out != NULL && PEM_write_bio_X509(out, certificate) == 1);
	size = BIO_get_mem_data(out, &data);
	text = mem_format("%.*s", (int)size, data);
	BIO_free(out);
	return text;
}

void pki_write(const char *directory, const char *name, const char *text)
{
	char *path = mem_format("%s/%s", directory, name), *new = mem_format("%s.new", path);
	FILE *f = fopen(new, "we");

	CHECK(f != NULL && fputs(text, f) >= 0 && fclose(f) == 0 && rename(new, path) == 0);
	free(path);
	free(new);
}

void pki_write_key(const char *directory, const struct pki *own)
{
	BIO *out = BIO_new(BIO_s_mem());
	char *data, *text;
	long size;

	CHECK(out != NULL &&
	      PEM_write_bio_PrivateKey(out, own->key, NULL, NULL, 0, NULL, NULL) == 1);
	size = BIO_get_mem_data(out, &data);
	text = mem_format("%.*s", (int)size, data);
	pki_write(directory, "tls.key", text);
	free(text);
	BIO_free(out);
}

void pki_directory(const char *directory, const struct pki *own, const struct pki *above,
		   const struct pki *believed)
{
	char *certificate = pki_pem(own->certificate);
	char *next = above != NULL ? pki_pem(above->certificate) : mem_strdup("");
	char *chain = mem_format("%s%s", certificate, next);
	char *authority = pki_pem(believed->certificate);

	CHECK(mkdir(directory, 0700) == 0 || errno == EEXIST);
	pki_write_key(directory, own);
	pki_write(directory, "tls.crt", chain);
	pki_write(directory, "ca.crt", authority);
	free(certificate);
	free(next);
	free(chain);
	free(authority);
}

void pki_remove(const char *directory)
{
	static const char *const names[] = {"tls.crt", "tls.key", "ca.crt"};

	for (int i = 0; i < 3; i++) {
		char *path = mem_format("%s/%s", directory, names[i]);

		(void)unlink(path);
		free(path);
	}
	(void)rmdir(directory);
}
