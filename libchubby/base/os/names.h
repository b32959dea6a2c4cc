/*
 * names: looks up hosts with the system's resolver, so that /etc/hosts, DNS and every other source
 * in /etc/nsswitch.conf count as they do for every other program. The static tool has only those
 * two.
 *
 * A lookup may take seconds when a DNS server is silent. So each runs on a thread of its own, which
 * ends with it. An address in digits needs no thread: lookup_begin() returns with the result.
 *
 * A lookup belongs to one thread, which calls these functions. Only `done` is called on another
 * thread.
 *
 * The addresses of a host are remembered for the life of the process. When no DNS server answers
 * any more, the host is most likely still there. Only an answer with addresses replaces them, even
 * if its lookup has been ended. docs/design.md states the clients' rule under "Host names".
 */
#ifndef CHUBBY_BASE_NAMES_H
#define CHUBBY_BASE_NAMES_H

#include <stdint.h>
#include <sys/socket.h>

#include "base/address.h"

/* Most addresses of one name; further ones are not tried. */
#define NAMES_PLACES_MAX 8
/* Most lookups at one time in this process. Further ones fail, and may be tried again. */
#define NAMES_LOOKUPS_MAX 64
#define NAMES_TROUBLE_BYTES 96

struct names_place {
	struct sockaddr_storage address; /* with the port */
	socklen_t size;
};

/* The addresses of a host. If `trouble` is set, they are the ones that were found last, if any. */
struct names_found {
	char trouble[NAMES_TROUBLE_BYTES]; /* why no address was found now; empty: some were */
	bool unanswered;                   /* an answer from DNS did not arrive in time */
	bool is_denied;                    /* the resolver says that the name does not exist */
	bool lacks_thread;                 /* the system gave none for the lookup */
	int system_error;                  /* errno after a lookup that has failed */
	int64_t found_ns;                  /* when the lookup ended */
	uint32_t count;
	struct names_place places[NAMES_PLACES_MAX]; /* in the order in which to try them */
};

struct lookup;

/* Begins to look up the host. A DNS server is asked once, and has `timeout_s` (1 or more) for
 * each answer. `done` is called on another thread when the result is there, unless lookup_look()
 * returns it at once; it must not block, and must not call any function of this file. */
struct lookup *lookup_begin(const struct address *a, int timeout_s, void (*done)(void *context),
			    void *context);
/* Does the same with a timeout of a second, and then asks again with the system's timeouts. */
struct lookup *lookup_patient_begin(const struct address *a, void (*done)(void *context),
				    void *context);
/* Returns the result, valid until lookup_end(); NULL: there is none yet. */
const struct names_found *lookup_look(struct lookup *l);
/* Do the same for the SRV records of a name (service.h). A DNS server that is silent for a second
 * is asked again, and then has three. */
struct service_found;
struct lookup *lookup_service_begin(const char *name, void (*done)(void *context), void *context);
const struct service_found *lookup_service_look(struct lookup *l);
/* Returns the last answer that named servers for these SRV records. False: there was none. */
bool service_remembered(const char *name, struct service_found *ret_found);
/* Ends the lookup. After this, `done` is not called any more. NULL is allowed. */
void lookup_end(struct lookup *l);

/* Returns the addresses that were found last, for callers that do not want to wait for a slow
 * answer. False: the host was never found. Any thread may call this. */
bool names_remembered(const struct address *a, struct names_found *ret_found);
/* The caller may remember with a host who answers there, as any number. 0: that is not known. */
void names_owner_set(const struct address *a, uint64_t owner);
uint64_t names_owner(const struct address *a);
/* Keeps the remembered addresses of a host name fresh: begins a lookup in the background if one is
 * due. Returns when to call this again. All callers in the process share one schedule, but for this
 * call the interval is at least `least_pause_ns`. A name without an address is retried sooner, with
 * a backoff that doubles up to the interval. */
int64_t names_refresh(const struct address *a, int64_t now_ns, int64_t least_pause_ns);

/* Call these around a fork(): before it, and after it in the parent. */
void names_fork_begin(void);
void names_fork_end(void);
/* Call this in the child of a fork(), which has no lookup threads. The owners of the lookups
 * forget them. */
void names_forked(void);

#endif
