/* Checks whether a replica would start: looks at each thing that a start needs, and reports all
 * that is wrong at once. */
#include "commands/run_check.h"

#include <errno.h>
#include <libgen.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/address.h"
#include "base/check.h"
#include "base/os/place.h"
#include "base/utf8.h"
#include "replica/common/clock_watch.h"
#include "blank/volume.h"
#include "commands/access_timeout.h"
#include "commands/sandbox.h"
#include "commands/service_user.h"
#include "net/net.h"
#include "replica/address_check.h"
#include "store/store.h"

/* Timeout of a name's lookup. A silent DNS server counts as one that does not know the name. */
#define LOOKUP_PATIENCE_S 5
/* The directory that deploy/chubbyd.service names. */
#define RUNTIME_DIRECTORY "/run/chubby"

/* NOTE: the replica would start, but somebody should know. */
enum finding { FINDING_OK, FINDING_NOTE, FINDING_WRONG };

struct check {
	const struct config *config;
	struct store_identity identity; /* all zero: it cannot be read */
	const struct store_member *own; /* NULL: it cannot be read */
	int user;                       /* the process that runs on the directory; 0: none */
	char *service_user; /* owned; the check is for this user; NULL: for the caller */
	bool is_blank;
	bool wrong;
};

__attribute__((format(printf, 4, 5))) static void tell(struct check *k, enum finding finding,
						       const char *what, const char *format, ...)
{
	static const char *const words[] = {"ok", "note", "WRONG"};
	va_list arguments;
	char *text;
	size_t size;

	va_start(arguments, format);
	text = mem_vformat(format, arguments);
	va_end(arguments);
	size = utf8_make_printable(text, strlen(text));
	printf("%-5s  %-13s  %.*s\n", words[finding], what, (int)size, text);
	free(text);
	k->wrong |= finding == FINDING_WRONG;
}

/* ---- who runs it ---------------------------------------------------------------------------- */

static void look_at_user(struct check *k)
{
	const struct config *c = k->config;
	struct stat s;

	if (k->service_user != NULL)
		tell(k, FINDING_OK, "user", "judged for %s, who owns %s", k->service_user, c->data);
	else if (geteuid() == 0 && c->file != NULL && getpwnam(SERVICE_USER) != NULL &&
		 stat(c->data, &s) == 0)
		tell(k, FINDING_NOTE, "user",
		     "%s belongs to root. The service, which runs as " SERVICE_USER
		     ", could not use it: for that, type chown -R " SERVICE_USER ": %s",
		     c->data, c->data);
	if (c->file != NULL && access(c->file, R_OK) != 0)
		tell(k, FINDING_WRONG, "settings", "%s cannot be read: %s", c->file,
		     strerror(errno));
}

/* Checks the places of the service, which runs in a sandbox.
 * A replica that root starts does not. */
static void look_at_sandbox(struct check *k)
{
	const struct config *c = k->config;
	const char *const places[] = {c->data, c->audit_log, c->backup_directory};

	for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
		char *trouble = k->service_user != NULL && places[i] != NULL
					? sandbox_trouble(places[i])
					: NULL;

		if (trouble != NULL)
			tell(k, FINDING_NOTE, "sandbox", "%s", trouble);
		free(trouble);
	}
}

/* ---- the data directory --------------------------------------------------------------------- */

static void look_at_store(struct check *k)
{
	const char *data = k->config->data;
	enum error e = store_read_identity(data, &k->identity);

	if (e == ERROR_STORAGE_VERSION) {
		tell(k, FINDING_WRONG, "data",
		     "a newer version wrote %s: install that version, or a later one", data);
		return;
	}
	if (e != ERROR_OK) {
		char *why = store_explain_errno(data, EACCES);

		if (strcmp(why, strerror(EACCES)) != 0)
			tell(k, FINDING_WRONG, "data", "%s: %s", data, why);
		else
			tell(k, FINDING_WRONG, "data",
			     "neither log.db nor state.db in %s says whose they are: see "
			     "docs/damage.md",
			     data);
		free(why);
		return;
	}
	for (uint32_t i = 0; i < k->identity.member_count; i++) {
		if (replica_equal(k->identity.members[i].replica, k->identity.self))
			k->own = &k->identity.members[i];
	}
	tell(k, FINDING_OK, "data", "%s holds replica %u of cell %s, in format %u%s", data,
	     k->identity.self.n, k->identity.cell_name,
	     k->identity.format == 0 ? 1 : k->identity.format, k->user != 0 ? "; it runs now" : "");
}

/* Says what a start without a store would do, if --join is set. */
static void look_at_volume(struct check *k)
{
	const char *data = k->config->data;
	char *place = NULL;

	if (volume_check(data, VOLUME_FSTAB, &place) == VOLUME_MISSING)
		tell(k, FINDING_NOTE, "data",
		     "%s holds no replica: it would wait for the volume that " VOLUME_FSTAB
		     " mounts at %s",
		     data, place);
	else
		tell(k, FINDING_NOTE, "data",
		     "%s holds no replica: it would ask %s to be admitted again", data,
		     k->config->join);
	free(place);
}

/* Says what a blank replica would do, and takes the addresses at which it would listen. */
static void look_at_blank(struct check *k)
{
	struct store_member *own = &k->identity.members[0];
	const char *clients, *peers, *web;

	config_blank_addresses(k->config, &clients, &peers, &web);
	snprintf(own->address, sizeof(own->address), "%s", clients);
	snprintf(own->peer_address, sizeof(own->peer_address), "%s", peers);
	snprintf(own->web_address, sizeof(own->web_address), "%s", web);
	k->own = own;
	k->is_blank = true;
	tell(k, FINDING_NOTE, "data", "%s holds no replica: it would wait for `chubby cell init`",
	     k->config->data);
}

static void look_at_data(struct check *k)
{
	const char *data = k->config->data;
	struct stat s;

	if (stat(data, &s) != 0 &&
	    !(errno == ENOENT && (k->config->join != NULL || k->config->new_cell != NULL))) {
		tell(k, FINDING_WRONG, "data", "%s: %s", data, strerror(errno));
		return;
	}
	if (stat(data, &s) == 0 && access(data, R_OK | W_OK | X_OK) != 0) {
		char *why = store_explain_errno(data, errno);

		tell(k, FINDING_WRONG, "data", "user %u may not write to %s: %s",
		     (unsigned)geteuid(), data, why);
		free(why);
		return;
	}
	k->user = k->config->follows != 0 ? k->config->follows : store_using_process(data);
	if (store_is_there(data))
		look_at_store(k);
	else if (k->config->new_cell != NULL)
		look_at_blank(k);
	else if (k->config->join != NULL)
		look_at_volume(k);
	else
		tell(k, FINDING_WRONG, "data",
		     "%s holds no replica: set new-cell to wait for `chubby cell init`. "
		     "Or `chubbyd init` makes the directories of a new cell, "
		     "`chubby member add` prints the command for one that runs",
		     data);
}

static void look_at_clock(struct check *k)
{
	char *trouble = clock_start_trouble(k->identity.created_unix_ms);

	if (trouble != NULL)
		tell(k, FINDING_WRONG, "clock", "%s", trouble);
	else
		tell(k, FINDING_OK, "clock", "fit for leases");
	free(trouble);
}

/* ---- where it listens ----------------------------------------------------------------------- */

/* Binds an address, and lets it go: nobody can connect meanwhile. */
static int try_place(const struct names_place *p)
{
	int one = 1, code = 0;
	int fd = socket(p->address.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return errno;
	/* A server does the same, so connections that have just ended do not count. */
	if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)) != 0 ||
	    bind(fd, (const struct sockaddr *)&p->address, p->size) != 0)
		code = errno;
	close(fd);
	return code;
}

static void look_at_places(struct check *k, const char *what, const char *address,
			   const struct names_found *f, const char *missing)
{
	int code = 0, elsewhere = 0;

	for (uint32_t i = 0; i < f->count && code == 0; i++) {
		if (missing != NULL && !place_is_loopback(&f->places[i])) {
			tell(k, FINDING_WRONG, what,
			     "%s is beyond loopback, which needs %s: see docs/security.md", address,
			     missing);
			return;
		}
		code = try_place(&f->places[i]);
		if (code != 0 && place_is_elsewhere(code)) {
			elsewhere++;
			code = 0;
		}
	}
	if (code == EADDRINUSE && k->user != 0)
		tell(k, FINDING_OK, what,
		     "%s is in use, as it is while the replica runs (process %d)", address,
		     k->user);
	else if (code != 0)
		tell(k, FINDING_WRONG, what, "cannot listen on %s: %s%s", address, strerror(code),
		     code == EADDRINUSE ? "; stop the other process or choose another port" : "");
	else if (elsewhere == (int)f->count)
		tell(k, FINDING_WRONG, what, "this machine does not have the address %s", address);
	else
		tell(k, FINDING_OK, what, "%s is free", address);
}

/* `missing` names the settings that an address beyond loopback would need, or is NULL. */
static void look_at_address(struct check *k, const char *what, const char *set, const char *made,
			    const char *missing)
{
	const char *address = set != NULL ? set : made;
	struct names_found found;
	struct address a;

	if (address == NULL || address[0] == '\0')
		return;
	if (address_parse(bytes_of_text(address), &a) != NULL) {
		tell(k, FINDING_WRONG, what, "\"%s\" is no address", address);
		return;
	}
	places_find(&a, LOOKUP_PATIENCE_S, &found);
	if (found.count == 0)
		tell(k, FINDING_WRONG, what, "%s: %s", address, found.trouble);
	else
		look_at_places(k, what, address, &found, missing);
}

static void look_at_addresses(struct check *k)
{
	const struct config *c = k->config;
	const char *tls = "--tls and --tls-peer";
	const char *web = "--tls-web or --plaintext-web-beyond-loopback";
	bool anywhere = c->insecure_plaintext_beyond_loopback;
	char *trouble = address_check(c, &k->identity);

	look_at_address(k, "clients", c->listen, k->own != NULL ? k->own->address : NULL,
			anywhere || c->tls != NULL ? NULL : tls);
	look_at_address(k, "peers", c->listen_peer, k->own != NULL ? k->own->peer_address : NULL,
			anywhere || c->tls_peer != NULL ? NULL : tls);
	look_at_address(k, "web pages", c->listen_web, k->own != NULL ? k->own->web_address : NULL,
			anywhere || c->tls_web || c->plaintext_web_beyond_loopback ? NULL : web);
	if (trouble != NULL)
		tell(k, FINDING_NOTE, "addresses", "%s", trouble);
	free(trouble);
}

static void look_at_certificates(struct check *k)
{
	const struct config *c = k->config;
	const char *clients_at = c->advertise != NULL ? c->advertise : c->listen;
	const char *peers_at = c->advertise_peer != NULL ? c->advertise_peer : c->listen_peer;
	const struct net_config net = {
		.self = {.replica = k->identity.self},
		.tls = c->tls,
		.tls_peer = c->tls_peer,
	};
	char *notice = NULL, *trouble = NULL;

	if (c->tls == NULL)
		return;
	if (k->own != NULL && clients_at == NULL)
		clients_at = k->own->address;
	if (k->own != NULL && peers_at == NULL)
		peers_at = k->own->peer_address;
	if (k->is_blank) { /* the administrator names its host */
		clients_at = c->advertise;
		peers_at = c->advertise_peer;
	}
	if (net_certificates_check(&net, clients_at, peers_at, &notice, &trouble) != ERROR_OK)
		tell(k, FINDING_WRONG, "certificates", "%s", trouble);
	else if (notice != NULL)
		tell(k, FINDING_NOTE, "certificates", "%s", notice);
	else
		tell(k, FINDING_OK, "certificates", "%s and %s fit together", c->tls, c->tls_peer);
	free(notice);
	free(trouble);
}

/* ---- what it writes besides ----------------------------------------------------------------- */

/* Returns why the file can neither be made, nor written if it is there, as errno; 0: it can. */
static int write_trouble(const char *path)
{
	char *copy = mem_strdup(path);
	int code = access_with_timeout(path, W_OK);

	if (code == ENOENT)
		code = access_with_timeout(dirname(copy), W_OK | X_OK);
	free(copy);
	return code;
}

/* Tells whether the path is in a directory that systemd makes when it starts the service. */
static bool comes_with_service(const char *path)
{
	return strncmp(path, RUNTIME_DIRECTORY "/", sizeof(RUNTIME_DIRECTORY)) == 0 &&
	       access(RUNTIME_DIRECTORY, F_OK) != 0 && access("/run/systemd/system", F_OK) == 0;
}

static void look_at_files(struct check *k)
{
	const struct config *c = k->config;
	int code = c->audit_log != NULL ? write_trouble(c->audit_log) : 0;

	if (code != 0)
		tell(k, FINDING_NOTE, "audit-log",
		     "there would be none, since %s cannot be written: %s", c->audit_log,
		     strerror(code));
	code = c->backup_directory != NULL ? access_with_timeout(c->backup_directory, W_OK | X_OK)
					   : 0;
	if (code != 0)
		tell(k, FINDING_NOTE, "backups",
		     "there would be none, since %s is not writable: %s", c->backup_directory,
		     strerror(code));
	code = c->listen_unix != NULL ? write_trouble(c->listen_unix) : 0;
	if (code != 0 && comes_with_service(c->listen_unix))
		tell(k, FINDING_NOTE, "listen-unix",
		     RUNTIME_DIRECTORY " is not there yet: systemd makes it for the service");
	else if (config_omits_socket(c))
		tell(k, FINDING_NOTE, "listen-unix",
		     "there would be no socket, since " RUNTIME_DIRECTORY " is read-only");
	else if (code != 0)
		tell(k, FINDING_WRONG, "listen-unix", "no socket can be made at %s: %s",
		     c->listen_unix, strerror(code));
}

int run_check(const struct config *c)
{
	struct check k = {.config = c};

	k.service_user = service_user_become(c->data);
	look_at_user(&k);
	look_at_sandbox(&k);
	look_at_data(&k);
	look_at_clock(&k);
	look_at_addresses(&k);
	look_at_certificates(&k);
	look_at_files(&k);
	free(k.service_user);
	printf("%s\n", k.wrong ? "it would not start" : "it would start");
	return fflush(stdout) == 0 && !k.wrong ? 0 : 1;
}
