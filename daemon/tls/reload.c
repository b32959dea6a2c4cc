/*
 * Reads the certificates of both ports again every few seconds, on a thread of its own, since a
 * file system may hang. What has changed and fits together is used from then on; until then
 * everything stays as it was.
 *
 * A secret of Kubernetes changes by one symbolic link, but others copy file after file. So files
 * that do not fit together are written to the log only when they stay so.
 */
#include "tls/ports.h"

#include "base/check.h"
#include "base/clock.h"
#include "support/log.h"
#include "tls/certificates/verify.h"

#include <string.h>
#include <time.h>

#define READ_EVERY_S 2

/* One port. It belongs to the thread. */
struct reload_port {
	const char *purpose;
	char *directory;          /* owned */
	struct credentials *now;  /* owned; in use */
	char *trouble;            /* owned; of the last reading */
	char *canary_notice;      /* owned; of the last reading */
	bool logged;              /* the trouble was written to the log */
	enum credentials_age age; /* at the last reading */
};

struct reload {
	pthread_mutex_t lock; /* guards the next four */
	pthread_cond_t wake;
	struct tls_ports *target; /* NULL: the thread ends, and frees this */
	void (*changed)(void *context);
	void *context;
	int port_count; /* a gateway has no peers */
	struct reload_port ports[2];
};

/* ---- the thread ----------------------------------------------------------------------------- */

/* Warns once for each age. */
static void warn_of_end(struct reload_port *p)
{
	int64_t now_s = clock_wall_unix_ms() / 1000;
	enum credentials_age age = credentials_age(p->now, now_s);
	char *notice;

	if (age > p->age) {
		notice = credentials_age_notice(p->now, now_s, p->purpose);
		log_warning("net: %s", notice);
		free(notice);
	}
	p->age = age;
}

/* Returns new credentials; NULL: nothing has changed, or what is there cannot be used. */
static struct credentials *read_again(struct reload_port *p, const struct credentials *other_port,
				      char **ret_trouble)
{
	struct credentials *c = NULL;
	int64_t now_s = clock_wall_unix_ms() / 1000;
	char *common, *trouble = NULL;

	if (credentials_are_current(p->now) ||
	    credentials_load_as(p->directory, p->now->is_server_only, &c, ret_trouble) != ERROR_OK)
		return NULL;
	if (credentials_equal(c, p->now)) {
		credentials_unref(c);
		return NULL;
	}
	trouble = credentials_own_trouble(c, p->purpose[0] == 'p');
	common = other_port != NULL ? credentials_common_authority(c, other_port) : NULL;
	if (trouble != NULL)
		*ret_trouble = mem_format("%s/tls.crt: %s", p->directory, trouble);
	else if (common != NULL)
		*ret_trouble =
			mem_format("%s/ca.crt: clients and peers would share the authority \"%s\"",
				   p->directory, common);
	else if (c->expires_unix_s <= now_s && p->now->expires_unix_s > now_s)
		*ret_trouble = mem_format("%s/tls.crt: the new certificate has expired already",
					  p->directory);
	free(trouble);
	free(common);
	if (*ret_trouble == NULL)
		return c;
	credentials_unref(c);
	return NULL;
}

/* Writes a trouble to the log that two readings in a row have found. Takes it. */
static void log_trouble(struct reload_port *p, char *trouble)
{
	bool again = trouble != NULL && p->trouble != NULL && strcmp(trouble, p->trouble) == 0;

	if (again && !p->logged)
		log_warning("net: the certificates for %s were changed and cannot be used, so the "
			    "earlier ones stay in use: %s",
			    p->purpose, trouble);
	p->logged = again;
	free(p->trouble);
	p->trouble = trouble;
}

static void log_change(const struct reload_port *p, bool is_replica)
{
	char when[TIME_TEXT_BYTES], *notice;

	text_of_time(p->now->expires_unix_s, when);
	log_info("net: the certificates for %s in %s were replaced; the new one is valid until %s",
		 p->purpose, p->directory, when);
	notice = is_replica ? credentials_client_notice(p->now) : NULL;
	if (notice != NULL)
		log_warning("net: %s", notice);
	free(notice);
}

static void reload_free(struct reload *r)
{
	for (int port = 0; port < 2; port++) {
		free(r->ports[port].directory);
		free(r->ports[port].trouble);
		free(r->ports[port].canary_notice);
		credentials_unref(r->ports[port].now);
	}
	pthread_mutex_destroy(&r->lock);
	pthread_cond_destroy(&r->wake);
	free(r);
}

/* Waits until it is time to read again. False: the thread is to end. */
static bool wait_for_next(struct reload *r)
{
	struct timespec until;
	bool goes_on;

	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec += READ_EVERY_S;
	pthread_mutex_lock(&r->lock);
	while (r->target != NULL && pthread_cond_timedwait(&r->wake, &r->lock, &until) == 0)
		;
	goes_on = r->target != NULL;
	pthread_mutex_unlock(&r->lock);
	return goes_on;
}

static void check_canary(struct reload *r, enum tls_port port)
{
	struct reload_port *p = &r->ports[port];
	char *notice = verify_canary(p->now, clock_wall_unix_ms() / 1000, p->purpose);

	if (notice != NULL && (p->canary_notice == NULL || strcmp(notice, p->canary_notice) != 0))
		log_warning("net: %s", notice);
	free(p->canary_notice);
	p->canary_notice = notice;
	pthread_mutex_lock(&r->lock);
	if (r->target != NULL)
		tls_port_set_canary_notice(r->target, port, notice);
	pthread_mutex_unlock(&r->lock);
}

static void warn_of_new_authority(const struct reload_port *p, const struct credentials *next)
{
	char *common = credentials_common_authority(p->now, next);

	if (common == NULL)
		log_warning(
			"net: %s/ca.crt shares no CA with its previous version, so %s with older "
			"certificates are now rejected; to rotate a CA, see docs/security.md",
			p->directory, p->purpose);
	free(common);
}

static void use(struct reload *r, enum tls_port port, struct credentials *c)
{
	if (!c->is_server_only)
		warn_of_new_authority(&r->ports[port], c);
	credentials_unref(r->ports[port].now);
	r->ports[port].now = c;
	pthread_mutex_lock(&r->lock);
	if (r->target != NULL) {
		tls_port_replace(r->target, port, credentials_ref(c));
		if (r->changed != NULL)
			r->changed(r->context);
	}
	pthread_mutex_unlock(&r->lock);
	log_change(&r->ports[port], r->port_count == 2);
}

/* This reads no file, so it may hold the lock that keeps the target alive. */
static void assess(struct reload *r, bool have_changed)
{
	const char *unusable[2];

	for (int port = 0; port < 2; port++)
		unusable[port] = r->ports[port].logged ? r->ports[port].trouble : NULL;
	pthread_mutex_lock(&r->lock);
	if (r->target != NULL)
		tls_ports_assess(r->target, unusable, have_changed);
	pthread_mutex_unlock(&r->lock);
}

static void *reload_main(void *argument)
{
	struct reload *r = argument;
	bool have_changed = true;

	do {
		for (int port = 0; port < r->port_count; port++) {
			struct reload_port *p = &r->ports[port];
			char *trouble = NULL;
			struct credentials *c = read_again(p, r->ports[1 - port].now, &trouble);

			log_trouble(p, trouble);
			if (c != NULL)
				use(r, port, c);
			have_changed = have_changed || c != NULL;
			warn_of_end(p);
			if (!p->now->is_server_only)
				check_canary(r, port);
		}
		assess(r, have_changed);
		have_changed = false;
	} while (wait_for_next(r));
	reload_free(r);
	return NULL;
}

/* ---- from other threads --------------------------------------------------------------------- */

void tls_ports_watch(struct tls_ports *p, void (*changed)(void *context), void *context)
{
	static const char *const purposes[2] = {[TLS_CLIENTS] = "clients", [TLS_PEERS] = "peers"};
	pthread_attr_t detached;
	pthread_t thread;
	struct reload *r;

	if (p->ports[TLS_CLIENTS].directory == NULL)
		return;
	r = mem_zalloc(sizeof(*r));
	r->port_count = p->ports[TLS_PEERS].directory != NULL ? 2 : 1;
	for (int port = 0; port < r->port_count; port++) {
		r->ports[port].purpose = purposes[port];
		r->ports[port].directory = mem_strdup(p->ports[port].directory);
		r->ports[port].now = tls_port_credentials(p, port);
	}
	r->target = p;
	r->changed = changed;
	r->context = context;
	CHECK(pthread_mutex_init(&r->lock, NULL) == 0);
	clock_condition_init(&r->wake);
	CHECK(pthread_attr_init(&detached) == 0);
	CHECK(pthread_attr_setdetachstate(&detached, PTHREAD_CREATE_DETACHED) == 0);
	CHECK(pthread_create(&thread, &detached, reload_main, r) == 0);
	pthread_attr_destroy(&detached);
	p->reload = r;
}

void tls_ports_unwatch(struct tls_ports *p)
{
	struct reload *r = p->reload;

	if (r == NULL)
		return;
	p->reload = NULL;
	/* The thread may be held by a file system, so nobody waits for it. */
	pthread_mutex_lock(&r->lock);
	r->target = NULL;
	pthread_cond_signal(&r->wake);
	pthread_mutex_unlock(&r->lock);
}
