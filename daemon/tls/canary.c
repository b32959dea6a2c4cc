/*
 * Checks the optional file canary.crt, a short-lived client certificate that the operator renews
 * frequently. The canary reveals a replaced or broken issuer before other certificates are renewed.
 */
#include "tls/certificates/verify.h"

#include "base/check.h"

#include <errno.h>
#include <unistd.h>

static bool has_canary(const struct credentials *c)
{
	char *path = mem_format("%s/canary.crt", c->directory);
	bool exists = access(path, F_OK) == 0 || errno != ENOENT;

	free(path);
	return exists;
}

char *verify_canary(const struct credentials *c, int64_t now_unix_s, const char *purpose)
{
	struct client_verdict v = {0};
	char *text, *notice = NULL;

	if (!has_canary(c))
		return NULL;
	text = credentials_read_certificates(c->directory, "canary.crt", &v.refusal);
	if (text != NULL) {
		struct certificate_chain chain = {bytes_of_text(text), bytes_of_text(text)};

		/* A new canary is not yet valid if the issuer's clock is ahead. */
		verify_client(c, &chain, TLS_ANY_TIME, &v);
	}
	if (v.refusal != NULL)
		notice = mem_format("the CA for %s may have been replaced: canary.crt is rejected "
				    "(see ChubbyIssuerBroken in docs/alerts.md): %s",
				    purpose, v.refusal);
	else if (v.until_unix_s <= now_unix_s)
		notice = mem_format(
			"the issuer for %s has stopped renewing certificates: canary.crt "
			"has expired (see ChubbyIssuerBroken in docs/alerts.md)",
			purpose);
	client_verdict_release(&v);
	free(text);
	return notice;
}
