#include "admin/pki/pki.h"

#include <openssl/crypto.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/units.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/formats/pem.h"
#include "admin/pki/certificate.h"
#include "admin/pki/atomic_directory.h"
#include "admin/pki/subject.h"
#include "wire/path.h"

#define URI_START "spiffe://"
#define COMMON_NAME_BYTES 65

/* The key is replaced first: a program that reads the files meanwhile sees that they do not
 * match. */
static const char *const identity_files[] = {"tls.key", "tls.crt", "ca.crt"};
enum { KEY_FILE, CERTIFICATE_FILE, TRUST_FILE, IDENTITY_FILES };

struct authority {
	struct certificate c;
	char *pem; /* owned; its whole file, which the holders of its certificates trust */
	char cell[PKI_CELL_BYTES];
};

static enum error refuse(char *sentence, char **ret_trouble)
{
	*ret_trouble = sentence;
	return ERROR_INVALID_ARGUMENT;
}

/* ---- authorities ----------------------------------------------------------------------------- */

static void authority_release(struct authority *a)
{
	certificate_release(&a->c);
	free(a->pem);
}

/* Takes the name of the cell from "spiffe://CELL". */
static bool authority_cell(struct authority *a)
{
	char uri[PKI_URI_BYTES];
	const char *cell = uri + strlen(URI_START);

	if (!certificate_uri(&a->c, uri, sizeof(uri)) ||
	    strncmp(uri, URI_START, strlen(URI_START)) != 0 ||
	    !path_cell_name_valid(bytes_of_text(cell)))
		return false;
	memcpy(a->cell, cell, strlen(cell) + 1);
	return true;
}

static enum error authority_read_key(struct authority *a, const char *directory, const char *name,
				     char **ret_trouble)
{
	struct buffer pem;
	struct stat st;
	bool good;
	enum error e = atomic_directory_read(directory, name, &pem, &st, ret_trouble);

	if (e != ERROR_OK)
		return e;
	good = certificate_read_key(&a->c, buffer_view(&pem));
	OPENSSL_cleanse(pem.data, pem.size);
	buffer_release(&pem);
	return good ? ERROR_OK
		    : refuse(certificate_trouble(name, "this is not the key of the certificate "
						       "beside it"),
			     ret_trouble);
}

/* `whose`: "clients" or "peers". */
static enum error authority_open(struct authority *a, const char *directory, const char *whose,
				 char **ret_trouble)
{
	char certificate[32], key[32];
	struct buffer file;
	struct stat st;
	enum error e;

	snprintf(certificate, sizeof(certificate), "%s-ca.crt", whose);
	snprintf(key, sizeof(key), "%s-ca.key", whose);
	*a = (struct authority){.cell = ""};
	e = atomic_directory_read(directory, certificate, &file, &st, ret_trouble);
	if (e != ERROR_OK)
		return e;
	a->pem = pem_separate(buffer_view(&file));
	buffer_release(&file);
	if (!certificate_read(bytes_of_text(a->pem), &a->c))
		e = refuse(certificate_trouble(certificate, "this is no certificate in PEM"),
			   ret_trouble);
	else if (!authority_cell(a))
		e = refuse(mem_format("%s/%s was not made by `chubby pki init`", directory,
				      certificate),
			   ret_trouble);
	else if (certificate_expired(&a->c))
		e = refuse(mem_format("%s/%s has expired: make a new authority in another "
				      "directory",
				      directory, certificate),
			   ret_trouble);
	else
		e = authority_read_key(a, directory, key, ret_trouble);
	if (e != ERROR_OK)
		authority_release(a);
	return e;
}

/* OK, unless OpenSSL could not write it. */
static enum error written(const BIO *b, const char *name, char **ret_trouble)
{
	if (b != NULL)
		return ERROR_OK;
	*ret_trouble = certificate_trouble(name, "cannot write it");
	return ERROR_INTERNAL;
}

static enum error authority_add(struct atomic_directory *w, const char *cell, const char *whose,
				int days, struct pki_made *ret_made, char **ret_trouble)
{
	GENERAL_NAMES *names = GENERAL_NAMES_new();
	char name[COMMON_NAME_BYTES], certificate[32], key[32], now[24];
	struct certificate_plan plan = {CERTIFICATE_SIGNS, cell, name, names, days};
	struct certificate c;
	BIO *b;
	enum error e;

	utc_format(clock_wall_unix_ms(), UTC_SECONDS, now, sizeof(now));
	/* A cell may have several authorities over time, and has one for each port. */
	snprintf(name, sizeof(name), "%s of %.30s (%s)", whose, cell, now);
	snprintf(certificate, sizeof(certificate), "%s-ca.crt", whose);
	snprintf(key, sizeof(key), "%s-ca.key", whose);
	snprintf(ret_made->uri, sizeof(ret_made->uri), URI_START "%s", cell);
	CHECK(names != NULL && names_add_uri(names, ret_made->uri));
	if (!certificate_make(&plan, NULL, &c)) {
		GENERAL_NAMES_free(names);
		*ret_trouble = certificate_trouble(certificate, "cannot make it");
		return ERROR_INTERNAL;
	}
	GENERAL_NAMES_free(names);
	b = certificate_write_key(&c);
	e = written(b, certificate, ret_trouble);
	if (e == ERROR_OK)
		e = atomic_directory_add(w, key, certificate_bytes(b), 0600, NULL, ret_trouble);
	BIO_free(b);
	b = certificate_write(&c);
	if (e == ERROR_OK)
		e = written(b, certificate, ret_trouble);
	if (e == ERROR_OK)
		e = atomic_directory_add(w, certificate, certificate_bytes(b), 0644, NULL,
					 ret_trouble);
	BIO_free(b);
	ret_made->until_unix_ms = certificate_until_unix_ms(&c);
	certificate_release(&c);
	return e;
}

static enum error check_days(int *days, int otherwise, char **ret_trouble)
{
	if (*days == 0)
		*days = otherwise;
	return *days >= 1 && *days <= PKI_DAYS_MAX
		       ? ERROR_OK
		       : refuse(mem_format("a certificate lasts 1 to %d days", PKI_DAYS_MAX),
				ret_trouble);
}

enum error pki_init(const char *directory, const char *cell, int days, struct pki_made *ret_made,
		    char **ret_trouble)
{
	struct pki_made made;
	struct atomic_directory w;
	enum error e = check_days(&days, PKI_AUTHORITY_DAYS_DEFAULT, ret_trouble);

	if (e != ERROR_OK)
		return e;
	if (!path_cell_name_valid(bytes_of_text(cell)))
		return refuse(mem_strdup("the cell's name is not 1 to 63 of a-z, 0-9, '-', '.', "
					 "'_'"),
			      ret_trouble);
	snprintf(made.cell, sizeof(made.cell), "%s", cell);
	e = atomic_directory_begin(&w, directory, ret_trouble);
	if (e == ERROR_OK)
		e = authority_add(&w, cell, "clients", days, &made, ret_trouble);
	if (e == ERROR_OK)
		e = authority_add(&w, cell, "peers", days, &made, ret_trouble);
	if (e == ERROR_OK)
		e = atomic_directory_finish(&w, ret_trouble);
	atomic_directory_release(&w);
	if (e == ERROR_OK)
		*ret_made = made;
	return e;
}

/* ---- identities ------------------------------------------------------------------------------ */

/* Adds an identity to the directory `inner` ("" or "client-port/") of the new directory. `like`:
 * the files that it replaces. */
static enum error identity_add(struct atomic_directory *w, const char *inner,
			       const struct authority *by, const struct certificate_plan *plan,
			       const struct stat *like, struct pki_made *ret_made,
			       char **ret_trouble)
{
	static const mode_t modes[] = {[KEY_FILE] = 0600,
				       [CERTIFICATE_FILE] = 0644,
				       [TRUST_FILE] = 0644};
	struct bytes data[IDENTITY_FILES];
	struct certificate c;
	BIO *key, *own;
	enum error e;

	if (!certificate_make(plan, &by->c, &c)) {
		*ret_trouble = certificate_trouble(plan->name, "cannot make its certificate");
		return ERROR_INTERNAL;
	}
	key = certificate_write_key(&c);
	own = certificate_write(&c);
	e = written(key, plan->name, ret_trouble);
	if (e == ERROR_OK)
		e = written(own, plan->name, ret_trouble);
	data[KEY_FILE] = certificate_bytes(key);
	data[CERTIFICATE_FILE] = certificate_bytes(own);
	data[TRUST_FILE] = bytes_of_text(by->pem);
	for (int i = 0; i < IDENTITY_FILES && e == ERROR_OK; i++) {
		char name[64];

		snprintf(name, sizeof(name), "%s%s", inner, identity_files[i]);
		e = atomic_directory_add(w, name, data[i], modes[i], like != NULL ? &like[i] : NULL,
					 ret_trouble);
	}
	BIO_free(key);
	BIO_free(own);
	ret_made->until_unix_ms = certificate_until_unix_ms(&c);
	certificate_release(&c);
	return e;
}

/* One identity in OUT, or the second one of a replica's two. */
static enum error issue_one(struct atomic_directory *w, const char *inner, const char *authority,
			    const char *whose, const struct pki_subject *subject, int days,
			    struct pki_made *ret_made, char **ret_trouble)
{
	char name[COMMON_NAME_BYTES];
	struct certificate_plan plan = {
		.use = subject->kind == PKI_REPLICA ? CERTIFICATE_SERVES_AND_DIALS
						    : CERTIFICATE_DIALS,
		.name = name,
		.days = days,
	};
	GENERAL_NAMES *names = NULL;
	struct authority a;
	enum error e = authority_open(&a, authority, whose, ret_trouble);

	if (e != ERROR_OK)
		return e;
	plan.cell = a.cell;
	snprintf(name, sizeof(name), "%s%s", subject->kind == PKI_REPLICA ? "replica " : "",
		 subject->name);
	snprintf(ret_made->cell, sizeof(ret_made->cell), "%s", a.cell);
	e = subject_names(subject, a.cell, ret_made->uri, &names, ret_trouble);
	plan.names = names;
	if (e == ERROR_OK)
		e = identity_add(w, inner, &a, &plan, NULL, ret_made, ret_trouble);
	GENERAL_NAMES_free(names);
	authority_release(&a);
	return e;
}

static enum error issue_replica(struct atomic_directory *w, const char *authority,
				const struct pki_subject *subject, int days,
				struct pki_made *ret_made, char **ret_trouble)
{
	enum error e = atomic_directory_add_directory(w, "client-port", ret_trouble);

	if (e == ERROR_OK)
		e = atomic_directory_add_directory(w, "peer-port", ret_trouble);
	if (e == ERROR_OK)
		e = issue_one(w, "client-port/", authority, "clients", subject, days, ret_made,
			      ret_trouble);
	if (e == ERROR_OK)
		e = issue_one(w, "peer-port/", authority, "peers", subject, days, ret_made,
			      ret_trouble);
	return e;
}

enum error pki_issue(const char *authority, const struct pki_subject *subject, const char *out,
		     struct pki_made *ret_made, char **ret_trouble)
{
	int days = subject->days;
	struct pki_made made;
	struct atomic_directory w;
	enum error e = check_days(&days, PKI_DAYS_DEFAULT, ret_trouble);

	if (e != ERROR_OK)
		return e;
	e = atomic_directory_begin(&w, out, ret_trouble);
	if (e == ERROR_OK)
		e = subject->kind == PKI_REPLICA
			    ? issue_replica(&w, authority, subject, days, &made, ret_trouble)
			    : issue_one(&w, "", authority, "clients", subject, days, &made,
					ret_trouble);
	if (e == ERROR_OK)
		e = atomic_directory_finish(&w, ret_trouble);
	atomic_directory_release(&w);
	if (e == ERROR_OK)
		*ret_made = made;
	return e;
}

/* ---- renewal --------------------------------------------------------------------------------- */

/* Opens the one of the two authorities that signed it. */
static enum error authority_of(struct authority *a, const char *directory, const char *out,
			       const struct certificate *c, char **ret_trouble)
{
	static const char *const whose[] = {"clients", "peers"};

	for (int i = 0; i < 2; i++) {
		enum error e = authority_open(a, directory, whose[i], ret_trouble);

		if (e != ERROR_OK)
			return e;
		if (certificate_signed_by(c, &a->c))
			return ERROR_OK;
		authority_release(a);
	}
	return refuse(mem_format("the authorities in %s did not issue %s/tls.crt: `chubby pki "
				 "issue` makes a new one",
				 directory, out),
		      ret_trouble);
}

/* The old files: the certificate, and the owner and mode of each. */
static enum error identity_read(const char *out, struct certificate *ret_old,
				struct stat ret_stats[IDENTITY_FILES], char **ret_trouble)
{
	struct buffer pem = {NULL, 0, 0, 0};

	for (int i = 0; i < IDENTITY_FILES; i++) {
		struct buffer one;
		enum error e = atomic_directory_read(out, identity_files[i], &one, &ret_stats[i],
						     ret_trouble);

		if (e != ERROR_OK) {
			buffer_release(&pem);
			return e;
		}
		if (i == CERTIFICATE_FILE) {
			pem = one;
			continue;
		}
		OPENSSL_cleanse(one.data, one.size);
		buffer_release(&one);
	}
	if (!certificate_read(buffer_view(&pem), ret_old)) {
		buffer_release(&pem);
		return refuse(certificate_trouble(out, "its tls.crt is no certificate in PEM"),
			      ret_trouble);
	}
	buffer_release(&pem);
	return ERROR_OK;
}

/* Renews a certificate: everything stays except its key and its time. */
static enum error renew_as(const char *out, const struct authority *a,
			   const struct certificate *old, int days, const struct stat *like,
			   struct pki_made *ret_made, char **ret_trouble)
{
	GENERAL_NAMES *names = X509_get_ext_d2i(old->x509, NID_subject_alt_name, NULL, NULL);
	bool serves = (X509_get_extended_key_usage(old->x509) & XKU_SSL_SERVER) != 0;
	char name[COMMON_NAME_BYTES] = "";
	struct certificate_plan plan = {
		.use = serves ? CERTIFICATE_SERVES_AND_DIALS : CERTIFICATE_DIALS,
		.cell = a->cell,
		.name = name,
		.names = names,
		.days = days,
	};
	struct atomic_directory w;
	enum error e;

	snprintf(ret_made->cell, sizeof(ret_made->cell), "%s", a->cell);
	if (names == NULL || !certificate_uri(old, ret_made->uri, sizeof(ret_made->uri)) ||
	    !certificate_common_name(old, name, sizeof(name))) {
		GENERAL_NAMES_free(names);
		return refuse(mem_format("%s/tls.crt was not made by `chubby pki issue`", out),
			      ret_trouble);
	}
	e = atomic_directory_begin_anew(&w, out, ret_trouble);
	if (e == ERROR_OK)
		e = identity_add(&w, "", a, &plan, like, ret_made, ret_trouble);
	if (e == ERROR_OK)
		e = atomic_directory_finish_anew(&w, identity_files, IDENTITY_FILES, ret_trouble);
	atomic_directory_release(&w);
	GENERAL_NAMES_free(names);
	return e;
}

static int default_renewal_days(const struct certificate *old)
{
	const int days = certificate_days(old);

	if (days > PKI_DAYS_MAX)
		return PKI_DAYS_MAX;
	return days > PKI_DAYS_DEFAULT ? days : PKI_DAYS_DEFAULT;
}

static enum error renew_one(const char *authority, const char *out, int days,
			    struct pki_made *ret_made, char **ret_trouble)
{
	struct stat like[IDENTITY_FILES];
	struct certificate old;
	struct authority a;
	enum error e = identity_read(out, &old, like, ret_trouble);

	if (e != ERROR_OK)
		return e;
	e = check_days(&days, default_renewal_days(&old), ret_trouble);
	if (e == ERROR_OK)
		e = authority_of(&a, authority, out, &old, ret_trouble);
	if (e == ERROR_OK) {
		e = renew_as(out, &a, &old, days, like, ret_made, ret_trouble);
		authority_release(&a);
	}
	certificate_release(&old);
	return e;
}

enum error pki_renew(const char *authority, const char *out, int days, struct pki_made *ret_made,
		     char **ret_trouble)
{
	char *clients = mem_format("%s/client-port", out), *peers = mem_format("%s/peer-port", out);
	struct pki_made made;
	enum error e;

	if (access(clients, F_OK) == 0) {
		e = renew_one(authority, clients, days, &made, ret_trouble);
		if (e == ERROR_OK)
			e = renew_one(authority, peers, days, &made, ret_trouble);
	} else {
		e = renew_one(authority, out, days, &made, ret_trouble);
	}
	free(clients);
	free(peers);
	if (e == ERROR_OK)
		*ret_made = made;
	return e;
}
