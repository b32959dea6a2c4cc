#include "net/accept/descriptors.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/table.h"
#include "support/limit_report.h"
#include "support/log.h"
#include "support/log_limit.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utlist.h>

#define RESERVE_BASE 64u
#define RESERVE_MAX 1024u
#define MARGIN_MAX 1024u
/* A connection is not closed before its client has had time to send the next request. */
#define IDLE_GRACE_NS (250 * NS_PER_MS)
/* Nor is it closed before a refusal has been sent. */
#define REFUSED_GRACE_NS (50 * NS_PER_MS)
#define CLOSE_AT_ONCE 4
/* Sockets that are checked for each new one, which bounds the share of closed ones in the table. */
#define CHECKS_PER_ADD 2
/* A check of all sockets is followed by a pause of this many times its duration. */
#define CHECK_PAUSE_FACTOR 10
/* A new master keeps room for the existing sessions for one default lease. */
#define EXPECT_FOR_NS (12 * NS_PER_S)
#define NOTICE_FOR_NS (60 * NS_PER_S)

enum socket_state { SOCKET_IDLE, SOCKET_REFUSED, SOCKET_ACTIVE, SOCKET_CLOSING, SOCKET_STATES };

struct client_socket {
	int number;
	ino_t inode;
	uint64_t serial;
	uint32_t cost, holds;
	enum socket_state state;
	int64_t since_ns;
	struct client_socket *prev, *next; /* in d->lists[state] */
	UT_hash_handle hh;                 /* in d->sockets, by number */
};

struct descriptors {
	uint32_t each;
	pthread_mutex_t lock;                       /* guards the rest */
	struct client_socket *sockets;              /* owned; some may be closed */
	struct client_socket *lists[SOCKET_STATES]; /* oldest first */
	struct client_socket *unchecked;            /* the next to check; NULL: the first */
	uint32_t used, active;                      /* in descriptors */
	uint32_t pending[ACCEPTOR_KINDS];
	uint64_t serial;
	int64_t check_all_ns;

	uint64_t expected, returned; /* inherited sessions, and holds that are not of newcomers */
	int64_t expected_until_ns;

	uint64_t closed, refused;
	uint32_t reached_limit; /* the limit of open files at `reached_ns`; 0: never reached */
	int64_t reached_ns;
	struct log_pause log_pause;
};

/* ---- the shares ----------------------------------------------------------------------------- */

static uint32_t smaller(uint32_t a, uint32_t b)
{
	return a < b ? a : b;
}

uint32_t descriptors_limit(void)
{
	struct rlimit files;

	CHECK(getrlimit(RLIMIT_NOFILE, &files) == 0);
	return files.rlim_cur < INT32_MAX ? (uint32_t)files.rlim_cur : INT32_MAX;
}

static uint32_t client_share(uint32_t limit)
{
	return limit - smaller(limit / 2, smaller(RESERVE_BASE + limit / 32, RESERVE_MAX));
}

static uint32_t active_share(uint32_t limit)
{
	const uint32_t share = client_share(limit);

	return share - smaller(share / 8, MARGIN_MAX);
}

static char *describe_limit(const struct descriptors *d, uint32_t limit)
{
	return mem_format("its limit of %u open files allows %u active client connections, so it "
			  "closes idle connections and refuses further clients: raise LimitNOFILE, "
			  "or `ulimit -n`",
			  limit, active_share(limit) / d->each);
}

static void note_limit_reached(struct descriptors *d)
{
	d->reached_limit = descriptors_limit();
	d->reached_ns = clock_now_ns();
}

/* ---- the table ------------------------------------------------------------------------------ */

static struct client_socket *find(const struct descriptors *d, int number)
{
	struct client_socket *s;

	HASH_FIND(hh, d->sockets, &number, sizeof(number), s);
	return s;
}

static void list_leave(struct descriptors *d, struct client_socket *s)
{
	DL_DELETE(d->lists[s->state], s);
	if (s->state == SOCKET_ACTIVE)
		d->active -= s->cost;
}

static void list_enter(struct descriptors *d, struct client_socket *s, enum socket_state state)
{
	s->state = state;
	DL_APPEND(d->lists[state], s);
	if (state == SOCKET_ACTIVE)
		d->active += s->cost;
	else
		s->since_ns = clock_now_ns();
}

static void set_state(struct descriptors *d, struct client_socket *s, enum socket_state state)
{
	list_leave(d, s);
	list_enter(d, s, state);
}

/* NULL is allowed. */
static void forget(struct descriptors *d, struct client_socket *s)
{
	if (s == NULL)
		return;
	CHECK(d->sockets != NULL);
	if (d->unchecked == s)
		d->unchecked = s->hh.next;
	list_leave(d, s);
	d->used -= s->cost;
	HASH_DEL(d->sockets, s);
	free(s);
}

struct descriptors *descriptors_new(uint32_t each)
{
	struct descriptors *d = mem_zalloc(sizeof(*d));

	d->each = each;
	CHECK(pthread_mutex_init(&d->lock, NULL) == 0);
	return d;
}

void descriptors_free(struct descriptors *d)
{
	if (d == NULL)
		return;
	while (d->sockets != NULL)
		forget(d, d->sockets);
	pthread_mutex_destroy(&d->lock);
	free(d);
}

static bool is_socket(int fd, ino_t inode)
{
	struct stat now;

	return fstat(fd, &now) == 0 && S_ISSOCK(now.st_mode) && now.st_ino == inode;
}

/* Checks the next `count` sockets, and forgets the closed ones. It unlocks for each system call, so
 * that the replica's thread does not have to wait. */
static void forget_closed(struct descriptors *d, uint32_t count)
{
	for (; count > 0 && d->sockets != NULL; count--) {
		struct client_socket *s = d->unchecked != NULL ? d->unchecked : d->sockets;
		const struct client_socket seen = *s;
		bool is_open;

		d->unchecked = s->hh.next;
		pthread_mutex_unlock(&d->lock);
		is_open = seen.state == SOCKET_ACTIVE || is_socket(seen.number, seen.inode);
		pthread_mutex_lock(&d->lock);
		s = is_open ? NULL : find(d, seen.number);
		if (s != NULL && s->serial == seen.serial)
			forget(d, s);
	}
}

void descriptors_add(struct descriptors *d, int number, uint32_t cost)
{
	struct client_socket *s;
	struct stat own;

	if (fstat(number, &own) != 0)
		return;
	s = mem_alloc(sizeof(*s));
	*s = (struct client_socket){.number = number, .inode = own.st_ino, .cost = cost};
	pthread_mutex_lock(&d->lock);
	forget_closed(d, CHECKS_PER_ADD);
	forget(d, find(d, number));
	s->serial = ++d->serial;
	HASH_ADD(hh, d->sockets, number, sizeof(number), s);
	list_enter(d, s, SOCKET_IDLE);
	d->used += cost;
	pthread_mutex_unlock(&d->lock);
}

/* ---- room for connections ------------------------------------------------------------------- */

static bool connection_fits(const struct descriptors *d, uint32_t limit)
{
	return d->used + (d->pending[ACCEPTOR_PLAIN] + d->pending[ACCEPTOR_TLS] + 1) * d->each <=
	       client_share(limit);
}

bool descriptors_have_room(struct descriptors *d, enum acceptor_kind who, uint32_t pending)
{
	const uint32_t limit = descriptors_limit();
	const int64_t now_ns = clock_now_ns();
	struct client_socket *s, *next;
	bool fits;

	pthread_mutex_lock(&d->lock);
	d->pending[who] = pending;
	DL_FOREACH_SAFE(d->lists[SOCKET_CLOSING], s, next) {
		if (!is_socket(s->number, s->inode))
			forget(d, s);
	}
	if (!connection_fits(d, limit) && now_ns >= d->check_all_ns) {
		forget_closed(d, HASH_COUNT(d->sockets));
		d->check_all_ns = now_ns + time_earlier(NS_PER_S, (clock_now_ns() - now_ns) *
									  CHECK_PAUSE_FACTOR);
	}
	fits = connection_fits(d, limit);
	pthread_mutex_unlock(&d->lock);
	return fits;
}

static struct client_socket *next_to_close(const struct descriptors *d, int64_t now_ns)
{
	struct client_socket *refused = d->lists[SOCKET_REFUSED], *idle = d->lists[SOCKET_IDLE];

	if (refused != NULL && now_ns - refused->since_ns >= REFUSED_GRACE_NS)
		return refused;
	return idle != NULL && now_ns - idle->since_ns >= IDLE_GRACE_NS ? idle : NULL;
}

/* Makes gRPC close the socket. It works on a copy of the descriptor, because the number may be
 * reused at any time. */
static void shut_down(struct descriptors *d, struct client_socket *s)
{
	int copy;

	if (!is_socket(s->number, s->inode)) {
		forget(d, s);
		return;
	}
	copy = fcntl(s->number, F_DUPFD_CLOEXEC, 0);
	if (copy < 0)
		return;
	if (is_socket(copy, s->inode) && shutdown(copy, SHUT_RDWR) == 0)
		d->closed++;
	close(copy);
	set_state(d, s, SOCKET_CLOSING);
}

void descriptors_make_room(struct descriptors *d)
{
	const int64_t now_ns = clock_now_ns();
	struct client_socket *s;
	int closing = 0;

	pthread_mutex_lock(&d->lock);
	note_limit_reached(d);
	limit_count(HIT_OPEN_FILES); /* descriptors_notice() logs it */
	/* A socket that gRPC is slow to close must not hold up the others. */
	DL_FOREACH(d->lists[SOCKET_CLOSING], s)
		closing += now_ns - s->since_ns < IDLE_GRACE_NS;
	for (; closing < CLOSE_AT_ONCE && (s = next_to_close(d, now_ns)) != NULL; closing++)
		shut_down(d, s);
	pthread_mutex_unlock(&d->lock);
}

/* ---- room for newcomers --------------------------------------------------------------------- */

void descriptors_expect(struct descriptors *d, uint64_t sessions)
{
	pthread_mutex_lock(&d->lock);
	d->expected = sessions;
	d->expected_until_ns = clock_now_ns() + EXPECT_FOR_NS;
	pthread_mutex_unlock(&d->lock);
}

/* Returns the descriptors that a new master keeps for sessions that have not returned yet. */
static uint64_t kept_for_sessions(const struct descriptors *d, uint32_t limit)
{
	if (d->returned >= d->expected || clock_now_ns() >= d->expected_until_ns)
		return 0;
	/* The sessions exceed the limit but have few standbys, so they must share connections. */
	if (d->expected * d->each > client_share(limit) && d->used < client_share(limit) / 2)
		return 0;
	return (d->expected - d->returned) * d->each;
}

static bool newcomer_fits(const struct descriptors *d, const struct client_socket *s)
{
	const uint32_t limit = descriptors_limit();

	return kept_for_sessions(d, limit) + d->active + s->cost <= active_share(limit);
}

static bool admit(struct descriptors *d, struct client_socket *s, enum message_kind kind,
		  struct connection_hold *hold)
{
	const bool is_newcomer = kind == MESSAGE_CREATE_SESSION || kind == MESSAGE_CLAIM;

	if (kind == MESSAGE_FIND_MASTER) {
		if (s->state == SOCKET_IDLE)
			set_state(d, s, SOCKET_IDLE);
		return true;
	}
	if (is_newcomer && s->state != SOCKET_ACTIVE && !newcomer_fits(d, s)) {
		if (s->state == SOCKET_IDLE)
			set_state(d, s, SOCKET_REFUSED);
		d->refused++;
		note_limit_reached(d);
		return false;
	}
	if (s->holds++ == 0)
		set_state(d, s, SOCKET_ACTIVE);
	d->returned += !is_newcomer;
	*hold = (struct connection_hold){s->serial, s->number, is_newcomer};
	return true;
}

bool descriptors_admit(struct descriptors *d, int number, enum message_kind kind,
		       struct connection_hold *hold)
{
	struct client_socket *s;
	bool is_admitted;

	CHECK(hold->serial == 0);
	pthread_mutex_lock(&d->lock);
	s = find(d, number);
	is_admitted = s == NULL || admit(d, s, kind, hold);
	pthread_mutex_unlock(&d->lock);
	return is_admitted;
}

void descriptors_release(struct descriptors *d, struct connection_hold *hold)
{
	struct client_socket *s;

	if (hold->serial == 0)
		return;
	pthread_mutex_lock(&d->lock);
	d->returned -= !hold->is_newcomer;
	s = find(d, hold->number);
	if (s != NULL && s->serial == hold->serial && --s->holds == 0)
		set_state(d, s, SOCKET_IDLE);
	pthread_mutex_unlock(&d->lock);
	hold->serial = 0;
}

/* ---- reports -------------------------------------------------------------------------------- */

uint32_t descriptors_used(struct descriptors *d)
{
	uint32_t used;

	pthread_mutex_lock(&d->lock);
	used = d->used;
	pthread_mutex_unlock(&d->lock);
	return used;
}

void descriptors_count(struct descriptors *d, struct net_counters *counters)
{
	counters->active_connections_limit = active_share(descriptors_limit()) / d->each;
	pthread_mutex_lock(&d->lock);
	counters->active_connections = (d->active + d->each - 1) / d->each;
	counters->idle_closed = d->closed;
	counters->newcomers_refused = d->refused;
	pthread_mutex_unlock(&d->lock);
}

char *descriptors_notice(struct descriptors *d)
{
	const uint32_t limit = descriptors_limit();
	const int64_t now_ns = clock_now_ns();
	char *notice = NULL;

	pthread_mutex_lock(&d->lock);
	if (d->reached_limit == limit && now_ns - d->reached_ns < NOTICE_FOR_NS)
		notice = describe_limit(d, limit);
	if (notice != NULL && log_pause_is_over(&d->log_pause, now_ns)) {
		log_pause_begin(&d->log_pause, false, now_ns);
		log_warning("net: this replica is short of file descriptors: %s", notice);
	}
	pthread_mutex_unlock(&d->lock);
	return notice;
}
