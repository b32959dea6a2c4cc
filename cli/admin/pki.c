/* chubby pki: makes certificates for cells that have no authority of their own, and says what to do
 * with them. It reads and writes files only; pki/pki.h makes them. */
#include "admin.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "admin/pki/pki.h"

static struct {
	const char *authority, *out; /* directories; NULL: not given */
	uint64_t days;               /* 0: not given */
} options;

static const struct option_row option_rows[] = {
	OPTION_TEXT(options.authority, "pki", "DIR",
		    "directory of the certificate authorities (CAs)"),
	OPTION_TEXT(options.out, "out", "OUT", "directory to create for the certificates"),
	OPTION_NUMBER(options.days, "days", 1, 36500,
		      "validity in days (default: 90, or 3650 for init)"),
	{0},
};

static int usage(const char *message)
{
	say("%s (chubby help pki)", message);
	return EXIT_USAGE;
}

static int refused(enum error e, char *trouble)
{
	say("%s%s", trouble,
	    e == ERROR_EXISTS ? " (`chubby pki renew` gives an identity a new certificate; "
				"authorities are made once)"
			      : "");
	free(trouble);
	return error_exit_code(e);
}

/* Returns the absolute path as a shell reads it back, since it goes into settings and scripts. The
 * caller frees it. */
static char *shown_path(const char *path)
{
	char *whole = realpath(path, NULL), *quoted;
	const char *from = whole != NULL ? whole : path;
	size_t size = 0;

	if (strspn(from, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/._-+") ==
	    strlen(from)) {
		quoted = mem_strdup(from);
		free(whole);
		return quoted;
	}
	quoted = mem_alloc(strlen(from) * 4 + 3);
	quoted[size++] = '\'';
	for (const char *at = from; *at != '\0'; at++) {
		size_t n = *at == '\'' ? 4 : 1;

		memcpy(quoted + size, *at == '\'' ? "'\\''" : at, n);
		size += n;
	}
	quoted[size++] = '\'';
	quoted[size] = '\0';
	free(whole);
	return quoted;
}

static int print_made(const struct pki_made *m, const char *directory)
{
	return print_json(json_pack("{s:s, s:s, s:o, s:I}", "cell", m->cell, "principal", m->uri,
				    "directory", json_of_bytes(bytes_of_text(directory)),
				    "until_unix_ms", (json_int_t)m->until_unix_ms));
}

/* ---- init ------------------------------------------------------------------------------------ */

static int init(const struct cli *c)
{
	const char *directory = c->arguments[1];
	char *trouble, *shown, until[32];
	struct pki_made made;
	enum error e;

	if (c->argument_count != 2 || c->settings.cell == NULL)
		return usage("usage: chubby pki init DIR --cell NAME");
	if (options.authority != NULL || options.out != NULL)
		return usage("the authorities are made in DIR: --pki and --out are for `issue`");
	e = pki_init(directory, c->settings.cell, (int)options.days, &made, &trouble);
	if (e != ERROR_OK)
		return refused(e, trouble);
	if (c->json)
		return print_made(&made, directory);
	time_format(made.until_unix_ms, until, sizeof(until));
	shown = shown_path(directory);
	printf("The authorities of cell %s are in %s, good until %s.\n"
	       "Keep that directory safe, and away from the machines of the cell.\n\n"
	       "For each replica, with the names and addresses by which it is reached:\n"
	       "  chubby pki issue replica 1 HOST,HOST --pki %s --out replica-1\n"
	       "For each client, and for yourself:\n"
	       "  chubby pki issue client NAME --pki %s --out NAME\n"
	       "  chubby pki issue administrator NAME --pki %s --out NAME\n",
	       made.cell, shown, until, shown, shown, shown);
	free(shown);
	return 0;
}

/* ---- issue ----------------------------------------------------------------------------------- */

static void show_replica(const struct cli *c, const char *shown, const char *until)
{
	const char *number = c->arguments[2];

	printf("The certificates of replica %s are in %s, good until %s.\n"
	       "Bring that directory to its machine, readable by the daemon's user alone, and\n"
	       "start the daemon with\n"
	       "  chubbyd run --data DIR --tls %s/client-port --tls-peer %s/peer-port\n"
	       "or write into its configuration\n"
	       "  tls = %s/client-port\n"
	       "  tls-peer = %s/peer-port\n",
	       number, shown, until, shown, shown, shown, shown);
}

static void show_client(const struct pki_made *m, const char *shown, const char *until)
{
	printf("The certificate of %s is in %s, good until %s.\n"
	       "Its programs find the cell with\n"
	       "  export CHUBBY_TLS=%s\n",
	       m->uri, shown, until, shown);
}

static bool wish_read(const struct cli *c, struct pki_subject *ret_wish)
{
	static const char *const kinds[] = {
		[PKI_REPLICA] = "replica",
		[PKI_CLIENT] = "client",
		[PKI_ADMINISTRATOR] = "administrator",
	};

	for (int i = 0; i < 3; i++) {
		if (strcmp(c->arguments[1], kinds[i]) != 0 ||
		    c->argument_count != (i == PKI_REPLICA ? 4 : 3))
			continue;
		*ret_wish = (struct pki_subject){
			.kind = (enum pki_kind)i,
			.name = c->arguments[2],
			.hosts = i == PKI_REPLICA ? c->arguments[3] : NULL,
			.days = (int)options.days,
		};
		return true;
	}
	return false;
}

static int issue(const struct cli *c)
{
	char *trouble, *shown, until[32];
	struct pki_subject wish;
	struct pki_made made;
	enum error e;

	if (!wish_read(c, &wish))
		return usage(
			"usage: chubby pki issue replica N HOST[,HOST…], or issue client NAME, "
			"or issue administrator NAME");
	if (options.authority == NULL || options.out == NULL)
		return usage("say where the authorities are, and which directory to make: --pki "
			     "DIR --out OUT");
	e = pki_issue(options.authority, &wish, options.out, &made, &trouble);
	if (e != ERROR_OK)
		return refused(e, trouble);
	if (c->json)
		return print_made(&made, options.out);
	time_format(made.until_unix_ms, until, sizeof(until));
	shown = shown_path(options.out);
	if (wish.kind == PKI_REPLICA)
		show_replica(c, shown, until);
	else
		show_client(&made, shown, until);
	free(shown);
	return 0;
}

/* ---- renew ----------------------------------------------------------------------------------- */

static int renew(const struct cli *c)
{
	const char *out = c->arguments[1];
	char *trouble, until[32];
	struct pki_made made;
	enum error e;

	if (c->argument_count != 2 || options.authority == NULL || options.out != NULL)
		return usage("usage: chubby pki renew OUT --pki DIR");
	e = pki_renew(options.authority, out, (int)options.days, &made, &trouble);
	if (e != ERROR_OK)
		return refused(e, trouble);
	if (c->json)
		return print_made(&made, out);
	time_format(made.until_unix_ms, until, sizeof(until));
	printf("%s is good until %s.\n"
	       "Programs on this machine read it again by themselves. If it is used on another\n"
	       "machine, copy it there.\n",
	       made.uri, until);
	return 0;
}

static int pki_main(const struct cli *c)
{
	static const struct {
		const char *verb;
		int (*run)(const struct cli *c);
	} verbs[] = {{"init", init}, {"issue", issue}, {"renew", renew}};

	for (size_t i = 0; i < sizeof(verbs) / sizeof(verbs[0]); i++) {
		if (strcmp(c->arguments[0], verbs[i].verb) == 0)
			return verbs[i].run(c);
	}
	return usage("chubby pki init, issue or renew");
}

static const struct word kind_words[] = {
	{.name = "replica", .help = "for both ports of a replica"},
	{.name = "client", .help = "for whoever uses the cell"},
	{.name = "administrator", .help = "for whoever may do everything in it"},
	{0},
};

static const struct word verb_words[] = {
	{.name = "init", .help = "make the authorities of a cell"},
	{.name = "issue",
	 .help = "make certificates for a replica, client or administrator",
	 .next = kind_words},
	{.name = "renew", .help = "make new ones with the same names"},
	{0},
};

const struct command command_pki = {
	.name = "pki",
	.group = "Cell",
	.synopsis = "init | issue | renew …",
	.summary = "create and renew TLS certificates",
	.details = "  init DIR --cell NAME          create the client and peer CAs in DIR\n"
		   "  issue replica N HOST[,HOST…]  issue certificates for both ports of\n"
		   "                                replica N, valid for these hosts\n"
		   "  issue client NAME             issue a client certificate\n"
		   "  issue administrator NAME      issue a certificate with full access\n"
		   "  renew OUT                     replace the key and certificate in OUT\n"
		   "\n"
		   "By default, `renew` keeps a lifetime that is longer than 90 days.\n"
		   "`issue` and `renew` require --pki DIR. `issue` also requires --out OUT,\n"
		   "a new directory. No running cell is needed. Do not store DIR on the\n"
		   "cell's machines: anyone who can read it can impersonate any user.\n",
	.options = option_rows,
	.least = 2,
	.most = 4,
	.verbs = verb_words,
	.completes = {ARGUMENT_FREE, ARGUMENT_FILE},
	.no_cell_choice = true,
	.run = pki_main,
};
