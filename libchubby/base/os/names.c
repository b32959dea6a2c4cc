#include "base/os/names.h"

#include <arpa/inet.h>
#include <errno.h>
#include <net/if.h>
#include <netdb.h>
#include <pthread.h>
#include <resolv.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <utlist.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/os/service.h"
#include "base/os/thread.h"
#include "base/time.h"

#define SERVICE_FIRST_S 1
#define SERVICE_AGAIN_S 3
/* A short first attempt passes over a dead name server, or a lost packet, quickly. */
#define HOST_FIRST_S 1
/* As a timeout, this keeps the settings of /etc/resolv.conf. */
#define SYSTEM_TIMEOUT 0

#define REFRESH_NS (30 * NS_PER_S)
/* The first pause between the background lookups of a host that has no address yet. */
#define RETRY_FIRST_NS (1 * NS_PER_S)

/* A lookup. Its caller and its thread both own it, and the last one frees it. */
struct lookup {
	struct address address;
	int timeout_s;
	bool is_patient; /* if no DNS server answers in time, it asks again with SYSTEM_TIMEOUT */
	bool is_waiting_long; /* it does so now; guarded by memory_mutex */
	uint64_t number;      /* a lookup that begins later has a higher one */
	struct lookup *next;  /* in `running` */
	struct names_found found;
	struct service_found *service; /* owned; NULL unless address.host names SRV records */
	pthread_mutex_t mutex;         /* guards what follows */
	void (*done)(void *context);
	void *context;
	bool over; /* `found` does not change any more */
	int owners;
};

/* Longest wait of a fork for threads in the resolver. The system's resolver has locks, which
 * fork() copies as they are: a child that was made while a thread held one could never look up a
 * name. So a fork waits for these threads, but not while they wait for a DNS server, since they
 * hold no lock then. */
#define FORK_TIMEOUT_NS (50 * NS_PER_MS)

static pthread_mutex_t resolver_mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t resolver_left = PTHREAD_COND_INITIALIZER;
static int resolving; /* threads; guarded by the mutex, as are the next two */
/* How often a thread has entered the resolver, in all and before the latest wait of a fork. A
 * background lookup that hangs thus delays one fork, and not each. */
static uint64_t entries, entries_awaited;

/* ---- what was found last -------------------------------------------------------------------- */

/* Most hosts in the table. The one that has been unused for the longest time makes room. */
#define HOSTS_MAX 256
/* Most names of SRV records. The oldest one makes room. */
#define SERVICES_MAX 64

struct host {
	struct address address;
	struct names_found found; /* with a count of 0, if the host was never found */
	uint64_t found_by;        /* the number of that lookup */
	uint64_t owner;           /* see names_owner() */
	uint64_t used;            /* the value of `sequence` at its latest use */
	int64_t refreshed_ns;     /* when names_refresh() was last due */
	int64_t retry_ns;         /* the pause after that while it has no address; 0: never due */
};

static pthread_mutex_t memory_mutex = PTHREAD_MUTEX_INITIALIZER; /* guards the next five */
static struct host hosts[HOSTS_MAX];
static uint32_t host_count;
static struct lookup *running; /* borrowed from their threads */
static uint32_t running_count;
static uint64_t sequence;

static struct host *host_find(const struct address *a)
{
	for (struct host *h = hosts; h < hosts + host_count; h++) {
		if (address_equal(&h->address, a)) {
			h->used = ++sequence;
			return h;
		}
	}
	return NULL;
}

static struct host *host_find_or_add(const struct address *a)
{
	struct host *h = host_find(a);

	if (h != NULL)
		return h;
	h = hosts;
	for (uint32_t i = 1; i < host_count; i++) {
		if (hosts[i].used < h->used)
			h = &hosts[i];
	}
	if (host_count < HOSTS_MAX)
		h = &hosts[host_count++];
	*h = (struct host){.address = *a, .used = ++sequence};
	return h;
}

/* Answers can overtake each other. That of an earlier lookup may be from before a move. */
static void remember(const struct lookup *l, const struct names_found *f)
{
	struct host *h;

	if (f->count == 0)
		return;
	pthread_mutex_lock(&memory_mutex);
	h = host_find_or_add(&l->address);
	if (l->number > h->found_by) {
		h->found = *f;
		h->found_by = l->number;
	}
	pthread_mutex_unlock(&memory_mutex);
}

bool names_remembered(const struct address *a, struct names_found *ret_found)
{
	const struct host *h;
	bool is_known;

	pthread_mutex_lock(&memory_mutex);
	h = host_find(a);
	is_known = h != NULL && h->found.count > 0;
	if (is_known)
		*ret_found = h->found;
	pthread_mutex_unlock(&memory_mutex);
	return is_known;
}

void names_owner_set(const struct address *a, uint64_t owner)
{
	pthread_mutex_lock(&memory_mutex);
	host_find_or_add(a)->owner = owner;
	pthread_mutex_unlock(&memory_mutex);
}

uint64_t names_owner(const struct address *a)
{
	const struct host *h;
	uint64_t owner;

	pthread_mutex_lock(&memory_mutex);
	h = host_find(a);
	owner = h != NULL ? h->owner : 0;
	pthread_mutex_unlock(&memory_mutex);
	return owner;
}

/* Gives the result of a lookup the latest addresses of its host, and keeps its error. */
static void recall(const struct address *a, struct names_found *f)
{
	struct names_found last;

	if (!names_remembered(a, &last))
		return;
	f->count = last.count;
	memcpy(f->places, last.places, sizeof(f->places));
}

/* The caller holds the mutex. */
static bool is_running(const struct address *a, bool only_long)
{
	for (const struct lookup *l = running; l != NULL; l = l->next) {
		if ((l->is_waiting_long || !only_long) && address_equal(&l->address, a))
			return true;
	}
	return false;
}

static struct {
	char *name, *servers; /* owned; NULL: the entry is unused */
} services[SERVICES_MAX];     /* guarded by memory_mutex, as is the next */
static uint32_t services_next;

static uint32_t service_index(const char *name)
{
	for (uint32_t i = 0; i < SERVICES_MAX; i++) {
		if (services[i].name != NULL && strcmp(services[i].name, name) == 0)
			return i;
	}
	return SERVICES_MAX;
}

static void service_remember(const char *name, const char *servers)
{
	uint32_t i;

	pthread_mutex_lock(&memory_mutex);
	i = service_index(name);
	if (i == SERVICES_MAX)
		i = services_next++ % SERVICES_MAX;
	free(services[i].name);
	free(services[i].servers);
	services[i].name = mem_strdup(name);
	services[i].servers = mem_strdup(servers);
	pthread_mutex_unlock(&memory_mutex);
}

bool service_remembered(const char *name, struct service_found *ret_found)
{
	uint32_t i;

	pthread_mutex_lock(&memory_mutex);
	i = service_index(name);
	if (i < SERVICES_MAX) {
		ret_found->result = SERVICE_FOUND;
		snprintf(ret_found->servers, sizeof(ret_found->servers), "%s", services[i].servers);
	}
	pthread_mutex_unlock(&memory_mutex);
	return i < SERVICES_MAX;
}

/* ---- looking up ----------------------------------------------------------------------------- */

static void found_take(struct names_found *f, const struct addrinfo *list)
{
	for (const struct addrinfo *i = list; i != NULL && f->count < NAMES_PLACES_MAX;
	     i = i->ai_next) {
		struct names_place *p = &f->places[f->count];

		if (i->ai_addrlen > sizeof(p->address))
			continue;
		memcpy(&p->address, i->ai_addr, i->ai_addrlen);
		p->size = i->ai_addrlen;
		f->count++;
	}
}

/* Reads an address in digits, without getaddrinfo(): see resolver_mutex. */
static void find_number(const struct address *a, struct names_found *f)
{
	struct names_place *p = &f->places[0];
	struct sockaddr_in *v4 = (void *)&p->address;
	struct sockaddr_in6 *v6 = (void *)&p->address;
	in_port_t port = htons((uint16_t)strtoul(a->port, NULL, 10));
	size_t digits = strcspn(a->host, "%");
	char host[INET6_ADDRSTRLEN] = "";

	if (digits < sizeof(host))
		memcpy(host, a->host, digits);
	f->count = 1;
	if (inet_pton(AF_INET, a->host, &v4->sin_addr) == 1) {
		v4->sin_family = AF_INET;
		v4->sin_port = port;
		p->size = sizeof(*v4);
		return;
	}
	if (inet_pton(AF_INET6, host, &v6->sin6_addr) == 1) {
		v6->sin6_family = AF_INET6;
		v6->sin6_port = port;
		p->size = sizeof(*v6);
		if (a->host[digits] == '\0')
			return;
		v6->sin6_scope_id = if_nametoindex(&a->host[digits + 1]);
		if (v6->sin6_scope_id == 0)
			v6->sin6_scope_id = (uint32_t)strtoul(&a->host[digits + 1], NULL, 10);
		if (v6->sin6_scope_id != 0)
			return;
	}
	f->count = 0;
	snprintf(f->trouble, sizeof(f->trouble), "it is no IPv6 address, or names no interface");
}

/* After a timeout in one domain of the search list, glibc still asks for the bare name, and reports
 * only that denial. The duration is the only sign of the timeout, which glibc rounds down. */
static bool may_have_timed_out(int64_t began_ns, int timeout_s)
{
	return timeout_s != SYSTEM_TIMEOUT &&
	       clock_now_ns() - began_ns >= timeout_s * NS_PER_S / 10 * 9;
}

static void find(const struct address *a, int timeout_s, struct names_found *f)
{
	const int64_t began_ns = clock_now_ns();
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
	struct addrinfo *list = NULL;
	int code;

	errno = 0;
	code = getaddrinfo(a->host, a->port, &hints, &list);
	if (code == 0) {
		found_take(f, list);
		freeaddrinfo(list);
		return;
	}
	/* If it cannot open its files, the resolver may say that the name is not known. */
	f->system_error = code == EAI_MEMORY ? ENOMEM : errno;
	f->is_denied = code != EAI_SYSTEM && code != EAI_AGAIN;
	if (code != EAI_SYSTEM && may_have_timed_out(began_ns, timeout_s))
		code = EAI_AGAIN;
	f->unanswered = code == EAI_AGAIN;
	snprintf(f->trouble, sizeof(f->trouble), "its name cannot be resolved: %s",
		 code == EAI_SYSTEM ? strerror(errno) : gai_strerror(code));
}

static void lookup_leave(struct lookup *l)
{
	bool last;

	pthread_mutex_lock(&l->mutex);
	last = --l->owners == 0;
	pthread_mutex_unlock(&l->mutex);
	if (!last)
		return;
	pthread_mutex_destroy(&l->mutex);
	free(l->service);
	free(l);
}

#ifdef __GLIBC__
/* For this thread alone, a silent DNS server costs `timeout_s`, not ten seconds. */
static bool resolver_open(int timeout_s)
{
	if (res_ninit(&_res) != 0)
		return false;
	if (timeout_s != SYSTEM_TIMEOUT) {
		_res.retrans = timeout_s;
		_res.retry = 1;
	}
	return true;
}

static void resolver_close(void)
{
	res_nclose(&_res);
}
#else
/* The resolver of musl keeps no state, and takes its timeout only from /etc/resolv.conf. */
static bool resolver_open(int timeout_s)
{
	return true;
}

static void resolver_close(void)
{
}
#endif

#if defined(CHUBBY_STATIC) && defined(__GLIBC__)
#include <nss.h>

/* These two sources are part of glibc. For any other one in /etc/nsswitch.conf it would load a
 * library of the host, which was made for another glibc. */
__attribute__((constructor)) static void sources_choose(void)
{
	(void)__nss_configure_lookup("hosts", "files dns");
}
#endif

static void resolve(const struct lookup *l, struct names_found *f)
{
	bool ready;

	pthread_mutex_lock(&resolver_mutex);
	resolving++;
	entries++;
	pthread_mutex_unlock(&resolver_mutex);
	ready = resolver_open(l->timeout_s);
	if (l->service != NULL)
		service_ask(l->address.host, l->service);
	else
		find(&l->address, l->timeout_s, f);
	/* If the process had no free descriptor, res_ninit() failed, and the socket in `_res` is
	 * number 0. */
	if (ready)
		resolver_close();
	pthread_mutex_lock(&resolver_mutex);
	resolving--;
	pthread_cond_signal(&resolver_left);
	pthread_mutex_unlock(&resolver_mutex);
}

/* A slow DNS server gets its time even if the caller has left, so that the table learns the answer.
 * One such lookup for each host is enough, since each occupies a thread for many seconds. */
static bool patience_begin(struct lookup *l)
{
	bool is_wanted;

	pthread_mutex_lock(&l->mutex);
	is_wanted = l->done != NULL;
	pthread_mutex_unlock(&l->mutex);
	pthread_mutex_lock(&memory_mutex);
	if (is_wanted || !is_running(&l->address, true))
		l->is_waiting_long = true;
	pthread_mutex_unlock(&memory_mutex);
	return l->is_waiting_long;
}

/* False: too many lookups are running. */
static bool running_add(struct lookup *l)
{
	bool has_room;

	pthread_mutex_lock(&memory_mutex);
	has_room = running_count++ < NAMES_LOOKUPS_MAX;
	l->number = ++sequence;
	LL_PREPEND(running, l);
	pthread_mutex_unlock(&memory_mutex);
	return has_room;
}

static void running_remove(struct lookup *l)
{
	pthread_mutex_lock(&memory_mutex);
	running_count--;
	LL_DELETE(running, l);
	pthread_mutex_unlock(&memory_mutex);
}

static void *lookup_main(void *argument)
{
	struct lookup *l = argument;
	struct names_found f = {.count = 0};

	resolve(l, &f);
	if (l->service != NULL && l->service->result == SERVICE_UNANSWERED) {
		l->timeout_s = SERVICE_AGAIN_S;
		resolve(l, &f);
	}
	if (l->is_patient && f.unanswered && patience_begin(l)) {
		l->timeout_s = SYSTEM_TIMEOUT;
		f = (struct names_found){.count = 0};
		resolve(l, &f);
	}
	if (l->service != NULL && l->service->result == SERVICE_FOUND)
		service_remember(l->address.host, l->service->servers);
	f.found_ns = clock_now_ns();
	remember(l, &f);
	recall(&l->address, &f);
	running_remove(l);
	pthread_mutex_lock(&l->mutex);
	l->found = f;
	l->over = true;
	if (l->done != NULL)
		l->done(l->context);
	pthread_mutex_unlock(&l->mutex);
	lookup_leave(l);
	return NULL;
}

static struct lookup *lookup_new(int timeout_s)
{
	struct lookup *l = mem_zalloc(sizeof(*l));

	CHECK(timeout_s >= 1);
	l->timeout_s = timeout_s;
	l->owners = 1;
	pthread_mutex_init(&l->mutex, NULL);
	return l;
}

static struct lookup *lookup_start(struct lookup *l, void (*done)(void *context), void *context)
{
	l->done = done;
	l->context = context;
	l->owners = 2;
	if (running_add(l)) {
		if (thread_begin(lookup_main, l, NULL))
			return l;
		l->found.lacks_thread = true;
	}
	running_remove(l);
	recall(&l->address, &l->found);
	l->owners = 1;
	l->over = true;
	snprintf(l->found.trouble, sizeof(l->found.trouble),
		 "its name cannot be resolved: the system gives no thread for it");
	return l;
}

static struct lookup *host_start(struct lookup *l, const struct address *a,
				 void (*done)(void *context), void *context)
{
	l->address = *a;
	if (!address_is_number(a))
		return lookup_start(l, done, context);
	find_number(a, &l->found);
	l->over = true;
	return l;
}

struct lookup *lookup_begin(const struct address *a, int timeout_s, void (*done)(void *context),
			    void *context)
{
	return host_start(lookup_new(timeout_s), a, done, context);
}

struct lookup *lookup_patient_begin(const struct address *a, void (*done)(void *context),
				    void *context)
{
	struct lookup *l = lookup_new(HOST_FIRST_S);

	l->is_patient = true;
	return host_start(l, a, done, context);
}

static int64_t refresh_due_ns(const struct host *h, int64_t interval_ns)
{
	return h->refreshed_ns +
	       (h->found.count > 0 ? interval_ns : time_earlier(h->retry_ns, interval_ns));
}

int64_t names_refresh(const struct address *a, int64_t now_ns, int64_t least_pause_ns)
{
	const int64_t interval_ns = time_later(REFRESH_NS, least_pause_ns);
	bool begins = false;
	struct host *h;
	int64_t due_ns;

	pthread_mutex_lock(&memory_mutex);
	h = host_find_or_add(a);
	if (h->retry_ns == 0 || now_ns >= refresh_due_ns(h, interval_ns)) {
		h->refreshed_ns = now_ns;
		h->retry_ns = time_earlier(time_later(2 * h->retry_ns, RETRY_FIRST_NS),
					   interval_ns);
		begins = !is_running(a, false);
	}
	/* The caller's least pause may have become shorter by then. */
	due_ns = time_earlier(refresh_due_ns(h, interval_ns), now_ns + REFRESH_NS);
	pthread_mutex_unlock(&memory_mutex);
	if (begins)
		lookup_end(lookup_patient_begin(a, NULL, NULL));
	return due_ns;
}

struct lookup *lookup_service_begin(const char *name, void (*done)(void *context), void *context)
{
	struct lookup *l = lookup_new(SERVICE_FIRST_S);

	snprintf(l->address.host, sizeof(l->address.host), "%s", name);
	l->service = mem_zalloc(sizeof(*l->service));
	l->service->result = SERVICE_NO_THREAD; /* until one has run */
	return lookup_start(l, done, context);
}

const struct service_found *lookup_service_look(struct lookup *l)
{
	return lookup_look(l) != NULL ? l->service : NULL;
}

const struct names_found *lookup_look(struct lookup *l)
{
	bool over;

	pthread_mutex_lock(&l->mutex);
	over = l->over;
	pthread_mutex_unlock(&l->mutex);
	return over ? &l->found : NULL;
}

void lookup_end(struct lookup *l)
{
	if (l == NULL)
		return;
	pthread_mutex_lock(&l->mutex);
	l->done = NULL;
	pthread_mutex_unlock(&l->mutex);
	lookup_leave(l);
}

void names_fork_begin(void)
{
	struct timespec until;
	uint64_t before;

	clock_gettime(CLOCK_REALTIME, &until);
	until.tv_nsec += FORK_TIMEOUT_NS;
	until.tv_sec += until.tv_nsec / NS_PER_S;
	until.tv_nsec %= NS_PER_S;
	pthread_mutex_lock(&resolver_mutex);
	before = entries;
	while (resolving > 0 && entries > entries_awaited &&
	       pthread_cond_timedwait(&resolver_left, &resolver_mutex, &until) != ETIMEDOUT)
		continue;
	entries_awaited = before;
}

void names_fork_end(void)
{
	pthread_mutex_unlock(&resolver_mutex);
}

void names_forked(void)
{
	pthread_mutex_init(&resolver_mutex, NULL);
	pthread_cond_init(&resolver_left, NULL);
	resolving = 0;
	/* Another thread may have been writing there when the process forked. */
	pthread_mutex_init(&memory_mutex, NULL);
	running = NULL;
	host_count = running_count = 0;
	memset(services, 0, sizeof(services));
}
