/*
 * `chubbyd dev --tls`: makes an authority in the cell's directory, and certificates for its
 * replicas and for the user who tries it out.
 * What is there already is kept; it lasts as long as the authority.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/os/complain.h"
#include "config/config.h"
#include "commands/dev_internal.h"
#include "admin/pki/pki.h"

#define HOSTS "localhost,127.0.0.1,::1"

/* Returns the absolute path of a file below DIR/tls. The caller frees it. */
static char *path_of(const struct dev *d, const char *inner)
{
	char *directory = realpath(d->data, NULL);
	char *path = mem_format("%s/tls/%s", directory != NULL ? directory : d->data, inner);

	free(directory);
	return path;
}

char *dev_tls_env(const struct dev *d)
{
	char *path = path_of(d, "administrator");
	char *line = d->tls ? mem_format("export CHUBBY_TLS='%s'\n", path)
			    : mem_strdup("export CHUBBY_TLS=\n");

	free(path);
	return line;
}

char *dev_http_env(const struct dev *d)
{
	char *secrets, *lines;

	if (d->http.port == 0)
		return mem_strdup("");
	if (!d->tls)
		return mem_format("export CHUBBY_HTTP='http://127.0.0.1:%d'\n", d->http.port);
	/* Other users may be able to read DIR/env, so it only refers to the secret. */
	secrets = path_of(d, "http/secrets");
	lines = mem_format("export CHUBBY_HTTP='https://127.0.0.1:%d'\n"
			   "export CHUBBY_HTTP_SECRET=\"$(sed -n 's/^dev .* //p' '%s')\"\n",
			   d->http.port, secrets);
	free(secrets);
	return lines;
}

char *dev_tls_option(const struct dev *d, uint32_t replica, const char *name, const char *port)
{
	char *inner = replica != 0 ? mem_format("%u/%s", replica, port) : mem_strdup(port);
	char *path = path_of(d, inner);
	char *option = mem_format("--%s=%s", name, path);

	free(inner);
	free(path);
	return option;
}

static bool is_there(const struct dev *d, const char *inner)
{
	char *path = path_of(d, inner);
	bool there = access(path, F_OK) == 0;

	free(path);
	return there;
}

static bool good(enum error e, char **trouble)
{
	if (e == ERROR_OK)
		return true;
	complain("chubbyd dev", "%s", *trouble);
	free(*trouble);
	return false;
}

static bool issue(const struct dev *d, const char *authority, const char *inner,
		  const struct pki_subject *wish)
{
	char *out = path_of(d, inner), *trouble = NULL;
	struct pki_made made;
	bool issued = is_there(d, inner) ||
		      good(pki_issue(authority, wish, out, &made, &trouble), &trouble);

	free(out);
	return issued;
}

/* The gateway has the administrator's certificate, so its HTTP clients must authenticate too. */
static bool http_secret_create(const struct dev *d)
{
	char *directory = path_of(d, "http"), *line;
	uint64_t secret[2];
	bool written;

	clock_random_bytes(secret, sizeof(secret));
	line = mem_format("dev /ls/local %016" PRIx64 "%016" PRIx64 "\n", secret[0], secret[1]);
	(void)mkdir(directory, 0700); /* The write reports a failure. */
	written = dev_write_file(directory, "secrets", line);
	free(line);
	free(directory);
	return written;
}

bool dev_tls_open(struct dev *d)
{
	struct pki_subject wish = {
		.kind = PKI_ADMINISTRATOR,
		.name = "dev",
		.days = PKI_AUTHORITY_DAYS_DEFAULT,
	};
	char *authority, *trouble = NULL, number[16];
	struct pki_made made;
	bool made_all;

	d->tls = d->tls || is_there(d, "authority");
	if (!d->tls)
		return true;
	authority = path_of(d, "authority");
	made_all = is_there(d, "authority") ||
		   good(pki_init(authority, d->cell, 0, &made, &trouble), &trouble);
	made_all = made_all && issue(d, authority, "administrator", &wish);
	wish.kind = PKI_REPLICA;
	wish.name = number;
	wish.hosts = HOSTS;
	for (uint32_t i = 0; i < d->count && made_all; i++) {
		snprintf(number, sizeof(number), "%u", i + 1);
		made_all = issue(d, authority, number, &wish);
	}
	free(authority);
	if (made_all && d->http.port != 0 && !is_there(d, "http/secrets"))
		return http_secret_create(d);
	return made_all;
}
