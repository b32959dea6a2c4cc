/* The command-line options that say how to reach a source. The import and the export share them. */
#ifndef CHUBBY_IMPORT_SOURCE_OPTIONS_H
#define CHUBBY_IMPORT_SOURCE_OPTIONS_H

#include <getopt.h>

#include "zookeeper/import/source.h"

enum {
	SOURCE_OPTION_DIGESTS = 256,
	SOURCE_OPTION_SASL,
	SOURCE_OPTION_CA,
	SOURCE_OPTION_CERT,
	SOURCE_OPTION_KEY,
	SOURCE_OPTION_TIMEOUT,
	SOURCE_OPTION_END, /* a command numbers its own options from here */
};

/* clang-format off */
#define SOURCE_OPTIONS \
	{"digest-file", required_argument, NULL, SOURCE_OPTION_DIGESTS}, \
	{"sasl-file", required_argument, NULL, SOURCE_OPTION_SASL}, \
	{"source-ca", required_argument, NULL, SOURCE_OPTION_CA}, \
	{"source-cert", required_argument, NULL, SOURCE_OPTION_CERT}, \
	{"source-key", required_argument, NULL, SOURCE_OPTION_KEY}, \
	{"timeout", required_argument, NULL, SOURCE_OPTION_TIMEOUT}
/* clang-format on */

#define SOURCE_CREDENTIALS_HELP                                                                    \
	"  --digest-file FILE     credentials for the source, one USER:PASSWORD per line\n"        \
	"  --sasl-file FILE       SASL DIGEST-MD5 user for the source, as NAME = PASSWORD\n"       \
	"  --source-ca FILE       connect to the source with TLS, trusting these certificates\n"   \
	"  --source-cert FILE     client certificate for the source (PEM)\n"                       \
	"  --source-key FILE      private key of that certificate (PEM)\n"

struct source_options {
	struct source source; /* the result, without its callback; it points into this struct */
	const char *digest_file, *sasl_file;
	struct tls_client_files tls;
	struct sasl_users users;
	uint8_t saved[SOURCE_SECRETS_MAX_BYTES + 1];
	char *secrets; /* the digest file in UTF-8 */
};

void source_options_init(struct source_options *a);
void source_options_release(struct source_options *a);

/* These two borrow their texts, and return NULL or a message that the caller frees. The first
 * ignores other options. The second takes the list of servers, and reads the credentials. */
char *source_option_take(struct source_options *a, int option, const char *value);
char *source_options_finish(struct source_options *a, const char *servers);

#endif
