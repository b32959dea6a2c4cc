#include "zookeeper/import/source_options.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/formats/saved_text.h"
#include "base/time.h"
#include "base/units.h"
#include "base/utf8.h"

#define TIMEOUT_DEFAULT_NS (30 * NS_PER_S)
#define TIMEOUT_MAX_MS (INT64_C(3600) * 1000)

void source_options_init(struct source_options *a)
{
	memset(a, 0, sizeof(*a));
	a->source.timeout_ns = TIMEOUT_DEFAULT_NS;
}

void source_options_release(struct source_options *a)
{
	free(a->secrets);
	sasl_users_release(&a->users);
	tls_client_free(a->source.tls);
}

char *source_option_take(struct source_options *a, int option, const char *value)
{
	int64_t ms;

	switch (option) {
	case SOURCE_OPTION_DIGESTS:
		a->digest_file = value;
		return NULL;
	case SOURCE_OPTION_SASL:
		a->sasl_file = value;
		return NULL;
	case SOURCE_OPTION_CA:
		a->tls.authorities = value;
		return NULL;
	case SOURCE_OPTION_CERT:
		a->tls.certificate = value;
		return NULL;
	case SOURCE_OPTION_KEY:
		a->tls.key = value;
		return NULL;
	case SOURCE_OPTION_TIMEOUT:
		if (!duration_parse(value, &ms) || ms < 1000 || ms > TIMEOUT_MAX_MS)
			return mem_strdup("--timeout is a time from 1s to 1h");
		a->source.timeout_ns = ms * NS_PER_MS;
		return NULL;
	default:
		return NULL;
	}
}

/* The contents are valid until the next call. */
static char *file_read(struct source_options *a, const char *path, struct bytes *ret_contents)
{
	FILE *f = fopen(path, "re");
	int error = f == NULL ? errno : 0;
	size_t size = 0;

	if (f != NULL) {
		size = fread(a->saved, 1, sizeof(a->saved), f);
		error = ferror(f) ? errno : 0;
		fclose(f);
	}
	if (error != 0)
		return mem_format("cannot read %s: %s", path, strerror(error));
	if (size > SOURCE_SECRETS_MAX_BYTES)
		return mem_format("%s has more than 64 KiB", path);
	*ret_contents = (struct bytes){a->saved, size};
	return NULL;
}

static char *sasl_user_read(struct source_options *a)
{
	struct bytes all = BYTES_NONE;
	char *trouble = file_read(a, a->sasl_file, &all), *why;

	if (trouble != NULL)
		return trouble;
	if (!tls_has_md5())
		return mem_strdup("--sasl-file needs MD5, which OpenSSL's configuration forbids");
	why = sasl_users_parse(all, &a->users);
	if (why != NULL || a->users.count != 1)
		trouble = mem_format("%s must have one line NAME = PASSWORD: %s", a->sasl_file,
				     why != NULL ? why : "only one user can log in");
	free(why);
	a->source.sasl = a->users.sorted;
	return trouble;
}

static char *secrets_read(struct source_options *a)
{
	struct bytes all = BYTES_NONE, secret;
	char *trouble = file_read(a, a->digest_file, &all);
	bool has_one = false;

	if (trouble != NULL)
		return trouble;
	a->secrets = saved_text_decode(all, &all.size, NULL);
	all.data = (const uint8_t *)a->secrets;
	a->source.secrets = all;
	while (source_secret_next(&all, &secret)) {
		has_one = memchr(secret.data, ':', secret.size) != NULL;
		if (!has_one)
			break;
		if (utf8_blank_before((const char *)secret.data,
				      (const char *)secret.data + secret.size) > 0)
			fprintf(stderr,
				"warning: a line of %s ends with whitespace, which counts "
				"as part of the password\n",
				a->digest_file);
	}
	return has_one ? NULL : mem_format("%s must have lines of USER:PASSWORD", a->digest_file);
}

static char *credentials_read(struct source_options *a)
{
	char *trouble = NULL;

	if ((a->tls.certificate == NULL) != (a->tls.key == NULL) ||
	    (a->tls.key != NULL && a->tls.authorities == NULL))
		return mem_strdup(
			"a client certificate needs --source-cert, --source-key and --source-ca");
	if (a->tls.authorities != NULL)
		trouble = tls_client_new(&a->tls, &a->source.tls);
	if (trouble == NULL && a->sasl_file != NULL)
		trouble = sasl_user_read(a);
	return trouble == NULL && a->digest_file != NULL ? secrets_read(a) : trouble;
}

char *source_options_finish(struct source_options *a, const char *servers)
{
	const char *trouble = source_servers_parse(&a->source, servers);

	return trouble != NULL ? mem_format("\"%s\": %s", servers, trouble) : credentials_read(a);
}
