/* `chubbyd import-zookeeper`: its options. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/formats/saved_text.h"
#include "base/os/complain.h"
#include "base/units.h"
#include "base/utf8.h"
#include "commands/commands.h"
#include "tls/tls.h"
#include "zookeeper/import/import.h"
#include "zookeeper/import/progress.h"
#include "wire/path.h"

#define TIMEOUT_DEFAULT_NS (30 * NS_PER_S)
#define TIMEOUT_MAX_MS (INT64_C(3600) * 1000)

static const char help_text[] =
	"usage: chubbyd import-zookeeper [options] HOST:PORT[,HOST:PORT...][/PATH]\n"
	"       chubbyd import-zookeeper [options] --remove-remains\n"
	"\n"
	"Copies the persistent nodes of a running ZooKeeper ensemble into a cell, with their\n"
	"ACLs, versions, timestamps and sequence counters. Container and TTL nodes become\n"
	"ordinary nodes. Stop all ZooKeeper clients first. The destination root must be empty,\n"
	"and its gateways reject clients during the import. A failure or Ctrl-C rolls the\n"
	"import back. With /PATH, only that subtree is copied, to the same path, and only its\n"
	"clients must be stopped.\n"
	"\n"
	"  --zookeeper-root PATH  destination for ZooKeeper's / (default: /ls/local/zookeeper)\n"
	"  --digest-file FILE     credentials for the source, one USER:PASSWORD per line\n"
	"  --sasl-file FILE       SASL DIGEST-MD5 user for the source, as NAME = PASSWORD\n"
	"  --source-ca FILE       connect to the source with TLS, trusting these certificates\n"
	"  --source-cert FILE     client certificate for the source (PEM)\n"
	"  --source-key FILE      private key of that certificate (PEM)\n"
	"  --dry-run              check that the source can be imported, without writing\n"
	"  --remove-remains       remove an unfinished import, then exit\n"
	"  --timeout TIME         maximum wait for the source or the cell (default: 30s)\n"
	"  --json                 print the result as JSON\n"
	"  --quiet                do not show progress\n" CELL_LINK_HELP "\n"
	"Exit status: 0 success; 1 the source exceeds a limit or the root is not empty; 64\n"
	"usage error; 69 no response; 75 the source changed or another import is running; 77\n"
	"permission denied. See chubbyd-import-zookeeper(8) for details.\n";

enum { ROOT = 256, DIGESTS, DRY_RUN, REMOVE, TIMEOUT, JSON, QUIET, SERVERS, CELL, TLS };
enum { SASL = TLS + 1, SOURCE_CA, SOURCE_CERT, SOURCE_KEY };

static const struct option options[] = {
	{"zookeeper-root", required_argument, NULL, ROOT},
	{"digest-file", required_argument, NULL, DIGESTS},
	{"sasl-file", required_argument, NULL, SASL},
	{"source-ca", required_argument, NULL, SOURCE_CA},
	{"source-cert", required_argument, NULL, SOURCE_CERT},
	{"source-key", required_argument, NULL, SOURCE_KEY},
	{"dry-run", no_argument, NULL, DRY_RUN},
	{"remove-remains", no_argument, NULL, REMOVE},
	{"timeout", required_argument, NULL, TIMEOUT},
	{"json", no_argument, NULL, JSON},
	{"quiet", no_argument, NULL, QUIET},
	{"servers", required_argument, NULL, SERVERS},
	{"cell", required_argument, NULL, CELL},
	{"tls", required_argument, NULL, TLS},
	{"help", no_argument, NULL, 'h'},
	{NULL, 0, NULL, 0},
};

struct arguments {
	struct import_settings settings;
	const char *digest_file, *sasl_file;
	struct tls_client_files tls;
	struct sasl_users users;
	bool json, help;
	uint8_t saved[SOURCE_SECRETS_MAX_BYTES + 1];
	char *secrets; /* the digest file in UTF-8 */
};

/* These functions return NULL, or a sentence that the caller frees. */

static char *option_take(struct arguments *a, int option, char **argv)
{
	struct import_settings *s = &a->settings;
	int64_t ms;

	a->help |= option == 'h';
	a->json |= option == JSON;
	s->is_dry_run |= option == DRY_RUN;
	s->only_removes |= option == REMOVE;
	s->is_quiet |= option == QUIET;
	switch (option) {
	case ROOT:
		s->root = optarg;
		return NULL;
	case DIGESTS:
		a->digest_file = optarg;
		return NULL;
	case SASL:
		a->sasl_file = optarg;
		return NULL;
	case SOURCE_CA:
		a->tls.authorities = optarg;
		return NULL;
	case SOURCE_CERT:
		a->tls.certificate = optarg;
		return NULL;
	case SOURCE_KEY:
		a->tls.key = optarg;
		return NULL;
	case SERVERS:
		s->cell.servers = optarg;
		return NULL;
	case CELL:
		s->cell.cell = optarg;
		return NULL;
	case TLS:
		s->cell.tls = optarg;
		return NULL;
	case TIMEOUT:
		if (!duration_parse(optarg, &ms) || ms < 1000 || ms > TIMEOUT_MAX_MS)
			return mem_strdup("--timeout is a time from 1s to 1h");
		s->source.timeout_ns = ms * NS_PER_MS;
		return NULL;
	default:
		return option == '?' ? option_trouble(argv, options) : NULL;
	}
}

/* The contents are valid until the next call. */
static char *file_read(struct arguments *a, const char *path, struct bytes *ret_contents)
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

static char *sasl_user_read(struct arguments *a)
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
				     why != NULL ? why : "the import logs in as a single user");
	free(why);
	a->settings.source.sasl = a->users.sorted;
	return trouble;
}

static char *secrets_read(struct arguments *a)
{
	struct bytes all = BYTES_NONE, secret;
	char *trouble = file_read(a, a->digest_file, &all);
	bool has_one = false;

	if (trouble != NULL)
		return trouble;
	a->secrets = saved_text_decode(all, &all.size, NULL);
	all.data = (const uint8_t *)a->secrets;
	a->settings.source.secrets = all;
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

static char *credentials_read(struct arguments *a)
{
	char *trouble = NULL;

	if ((a->tls.certificate == NULL) != (a->tls.key == NULL) ||
	    (a->tls.key != NULL && a->tls.authorities == NULL))
		return mem_strdup(
			"a client certificate needs --source-cert, --source-key and --source-ca");
	if (a->tls.authorities != NULL)
		trouble = tls_client_new(&a->tls, &a->settings.source.tls);
	if (trouble == NULL && a->sasl_file != NULL)
		trouble = sasl_user_read(a);
	return trouble == NULL && a->digest_file != NULL ? secrets_read(a) : trouble;
}

static char *arguments_check(struct arguments *a, int count, char **words)
{
	struct import_settings *s = &a->settings;
	const char *trouble;
	struct bytes cell;

	if (path_parse(bytes_of_text(s->root), &cell, &s->inner_root, &trouble) != ERROR_OK)
		return mem_format("--zookeeper-root %s: %s", s->root, trouble);
	if (s->inner_root.size == 1)
		return mem_strdup("--zookeeper-root is a path below the cell's root");
	if (s->only_removes)
		return count == 0 && !s->is_dry_run
			       ? NULL
			       : mem_strdup("--remove-remains takes no source, and no --dry-run");
	if (count != 1)
		return mem_strdup("name the servers of one ZooKeeper, with commas between them");
	trouble = source_servers_parse(&s->source, words[0]);
	if (trouble != NULL)
		return mem_format("\"%s\": %s", words[0], trouble);
	return credentials_read(a);
}

static int run(struct arguments *a)
{
	struct import_result result;
	int code;

	/* A reader of the progress that has gone must not leave the import half done. */
	signal(SIGPIPE, SIG_IGN);
	a->settings.cell.command = IMPORT_PROGRAM;
	a->settings.cell.connect_ns = a->settings.source.timeout_ns;
	import_run(&a->settings, &result);
	code = import_report(&a->settings, &result, a->json);
	tree_free(result.tree);
	free(result.trouble);
	free(result.undo_trouble);
	/* A shell stops its script only if the signal has ended the command. */
	if (result.outcome == IMPORT_INTERRUPTED && progress_signal() != 0)
		raise(progress_signal());
	return code;
}

int command_import_zookeeper(int argc, char **argv)
{
	struct arguments *a = mem_zalloc(sizeof(*a));
	int option, code = EXIT_USAGE;
	char *trouble = NULL;

	a->settings.root = "/ls/local/zookeeper";
	a->settings.source.timeout_ns = TIMEOUT_DEFAULT_NS;
	opterr = 0;
	while (trouble == NULL && (option = getopt_long(argc, argv, "h", options, NULL)) != -1)
		trouble = option_take(a, option, argv);
	if (trouble == NULL && !a->help)
		trouble = arguments_check(a, argc - optind, argv + optind);
	if (a->help)
		code = fputs(help_text, stdout) < 0;
	else if (trouble != NULL)
		complain(IMPORT_PROGRAM, "%s; see --help", trouble);
	else
		code = run(a);
	free(trouble);
	free(a->secrets);
	sasl_users_release(&a->users);
	tls_client_free(a->settings.source.tls);
	free(a);
	return code;
}
