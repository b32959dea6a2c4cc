#include "base/os/names.h"

#include <arpa/inet.h>
#include <errno.h>
#include <net/if.h>
#include <netdb.h>
#include <pthread.h>
#include <resolv.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/check.h"
#include "base/os/service.h"
#include "base/os/thread.h"
#include "base/time.h"

#define SERVICE_FIRST_S 1
#define SERVICE_AGAIN_S 3

/* A lookup. Its caller and its thread both own it, and the last one frees it. */
struct lookup {
	struct address address;
	int timeout_s;
	struct names_found found;
	struct service_found *service; /* owned; NULL unless address.host names SRV records */
	pthread_mutex_t mutex;         /* guards what follows */
	void (*done)(void *context);
	void *context;
	bool over; /* `found` does not change any more */
	int owners;
};

static atomic_int lookups_running;

/* Longest wait of a fork for threads in the resolver. The system's resolver has locks, which
 * fork() copies as they are: a child that was made while a thread held one could never look up a
 * name. So a fork waits for these threads, but not while they wait for a DNS server, since they
 * hold no lock then. */
#define FORK_TIMEOUT_NS (50 * NS_PER_MS)

static pthread_mutex_t resolver_mutex = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t resolver_left = PTHREAD_COND_INITIALIZER;
static int resolving; /* threads; guarded by the mutex */

/* ---- what was found last -------------------------------------------------------------------- */

/* More servers than any cell has. If all entries are in use, the oldest one is replaced. */
#define REMEMBERED_MAX 64

static pthread_mutex_t memory_mutex = PTHREAD_MUTEX_INITIALIZER;
static struct {
	struct address address;
	struct names_found found; /* with a count above 0 */
} memory[REMEMBERED_MAX];         /* guarded by the mutex, as is the next */
static uint32_t memory_next;

static uint32_t memory_place(const struct address *a)
{
	for (uint32_t i = 0; i < REMEMBERED_MAX; i++) {
		if (memory[i].found.count > 0 && strcmp(memory[i].address.host, a->host) == 0 &&
		    strcmp(memory[i].address.port, a->port) == 0)
			return i;
	}
	return REMEMBERED_MAX;
}

static void remember(const struct address *a, const struct names_found *f)
{
	uint32_t i;

	pthread_mutex_lock(&memory_mutex);
	i = memory_place(a);
	if (i == REMEMBERED_MAX)
		i = memory_next++ % REMEMBERED_MAX;
	memory[i].address = *a;
	memory[i].found = *f;
	pthread_mutex_unlock(&memory_mutex);
}

bool names_remembered(const struct address *a, struct names_found *ret_found)
{
	uint32_t i;

	pthread_mutex_lock(&memory_mutex);
	i = memory_place(a);
	if (i < REMEMBERED_MAX)
		*ret_found = memory[i].found;
	pthread_mutex_unlock(&memory_mutex);
	return i < REMEMBERED_MAX;
}

static struct {
	char *name, *servers; /* owned; NULL: the entry is unused */
} services[REMEMBERED_MAX];   /* guarded by memory_mutex, as is the next */
static uint32_t services_next;

static uint32_t service_index(const char *name)
{
	for (uint32_t i = 0; i < REMEMBERED_MAX; i++) {
		if (services[i].name != NULL && strcmp(services[i].name, name) == 0)
			return i;
	}
	return REMEMBERED_MAX;
}

static void service_remember(const char *name, const char *servers)
{
	uint32_t i;

	pthread_mutex_lock(&memory_mutex);
	i = service_index(name);
	if (i == REMEMBERED_MAX)
		i = services_next++ % REMEMBERED_MAX;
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
	if (i < REMEMBERED_MAX) {
		ret_found->result = SERVICE_FOUND;
		snprintf(ret_found->servers, sizeof(ret_found->servers), "%s", services[i].servers);
	}
	pthread_mutex_unlock(&memory_mutex);
	return i < REMEMBERED_MAX;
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

static void find(const struct address *a, struct names_found *f)
{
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
	_res.retrans = timeout_s;
	_res.retry = 1;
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
	pthread_mutex_unlock(&resolver_mutex);
	ready = resolver_open(l->timeout_s);
	if (l->service != NULL)
		service_ask(l->address.host, l->service);
	else
		find(&l->address, f);
	/* If the process had no free descriptor, res_ninit() failed, and the socket in `_res` is
	 * number 0. */
	if (ready)
		resolver_close();
	pthread_mutex_lock(&resolver_mutex);
	resolving--;
	pthread_cond_signal(&resolver_left);
	pthread_mutex_unlock(&resolver_mutex);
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
	if (l->service != NULL && l->service->result == SERVICE_FOUND)
		service_remember(l->address.host, l->service->servers);
	if (f.count > 0) {
		remember(&l->address, &f);
	} else {
		struct names_found last;

		if (names_remembered(&l->address, &last)) {
			memcpy(last.trouble, f.trouble, sizeof(last.trouble));
			last.unanswered = f.unanswered;
			f = last;
		}
	}
	atomic_fetch_sub(&lookups_running, 1);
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
	if (atomic_fetch_add(&lookups_running, 1) < NAMES_LOOKUPS_MAX) {
		if (thread_begin(lookup_main, l, NULL))
			return l;
		l->found.lacks_thread = true;
	}
	atomic_fetch_sub(&lookups_running, 1);
	l->owners = 1;
	l->over = true;
	snprintf(l->found.trouble, sizeof(l->found.trouble),
		 "its name cannot be resolved: the system gives no thread for it");
	return l;
}

struct lookup *lookup_begin(const struct address *a, int timeout_s, void (*done)(void *context),
			    void *context)
{
	struct lookup *l = lookup_new(timeout_s);

	l->address = *a;
	if (!address_is_number(a))
		return lookup_start(l, done, context);
	find_number(a, &l->found);
	l->over = true;
	return l;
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

	clock_gettime(CLOCK_REALTIME, &until);
	until.tv_nsec += FORK_TIMEOUT_NS;
	until.tv_sec += until.tv_nsec / NS_PER_S;
	until.tv_nsec %= NS_PER_S;
	pthread_mutex_lock(&resolver_mutex);
	while (resolving > 0 &&
	       pthread_cond_timedwait(&resolver_left, &resolver_mutex, &until) != ETIMEDOUT)
		continue;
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
	atomic_store(&lookups_running, 0);
	/* Another thread may have been writing there when the process forked. */
	pthread_mutex_init(&memory_mutex, NULL);
	memset(memory, 0, sizeof(memory));
	memset(services, 0, sizeof(services));
}
