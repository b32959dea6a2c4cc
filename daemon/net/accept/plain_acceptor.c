/*
 * Accepts the connections of clients that speak plain text, and gives them to gRPC.
 *
 * A listener of gRPC's own would accept all connections that wait, one after the other, on the
 * replica's thread. When thousands of clients come at once, as after the end of a master, the
 * replicas would not hear each other meanwhile, and elect one master after the other.
 *
 * So a thread of its own accepts them, and gives gRPC a few at a time: the next one when the first
 * call of another has arrived. A client that hung up while it waited costs nothing more. While the
 * replica has no time for clients, hardly any connection gets to gRPC.
 */
#include "net/accept/accept.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/os/place.h"
#include "base/os/tcp.h"
#include "base/time.h"
#include "net/accept/connections.h"
#include "support/limit_report.h"

/* The most connections that gRPC has, and whose first call is awaited. */
#define OPENING_MAX 32
/* While the replica has no time for clients, the acceptor gives gRPC one connection in each such
 * pause, so that an operator still gets in. */
#define BUSY_EVERY_NS (20 * NS_PER_MS)
/* A client that sends nothing for so long does not keep the others waiting. */
#define OPENING_TIMEOUT_NS (50 * NS_PER_MS)
/* The most connections that wait here, which is no more than a quarter of all descriptors either;
 * further ones wait in the kernel. */
#define WAITING_MAX 16384u
/* If more connections wait, the newest one is served next: the clients of the oldest ones are about
 * to give up, and would come again. */
#define WAITING_IN_ORDER_MAX 256u
#define SWEEP_EVERY_NS (500 * NS_PER_MS)
/* Time between two looks whether the replica has time again. */
#define BUSY_POLL_MS 5
/* The pause when there are no descriptors for a new connection. */
#define PAUSE_MS 5
/* The most connections that are watched until their client has sent something. */
#define YOUNG_MAX 8192u
#define DESCRIPTORS_MAX (1 << 20)
/* The size of the beginning of HTTP/2, with the header of the frame behind it. */
#define HELLO_BYTES (24 + 9)
#define UNACKNOWLEDGED_MS 10000

/* A connection that gRPC owns. Its descriptor may be that of another one by now. */
struct young {
	int fd;
	ino_t socket;
	int64_t since_ns;
};

struct plain_acceptor {
	struct connections *connections;
	struct descriptors *budget;
	grpc_server *server;
	struct pollfd polled[NAMES_PLACES_MAX + 2]; /* the listeners, `stop`, `local_listener` */
	uint32_t listener_count;
	int stop;
	struct local *local; /* owned; NULL: no UNIX socket */
	int local_listener;  /* -1 likewise, which poll() skips */
	pthread_t thread;
	bool started;
	atomic_bool *opening; /* owned; by descriptor: its first call is awaited */
	int descriptors;      /* so many have an entry there */
	atomic_int opening_count;
	atomic_llong waits_ns; /* since when `count` was never 0; 0: it is */

	/* The rest belongs to the thread. */
	int *waiting; /* owned; a ring */
	uint32_t capacity, first, count;
	int64_t sweep_ns;
	struct spare_time spare;
	struct young *young; /* owned; a ring of YOUNG_MAX, oldest first */
	uint32_t young_first, young_count;
	uint32_t young_opening; /* of these, the newest ones that are still counted as opening */
};

/* ---- which connections are opening ---------------------------------------------------------- */

static void opening_begin(struct plain_acceptor *a, int fd)
{
	if (fd < a->descriptors && !atomic_exchange(&a->opening[fd], true))
		atomic_fetch_add(&a->opening_count, 1);
}

static void opening_end(struct plain_acceptor *a, int fd)
{
	if (fd < a->descriptors && atomic_load(&a->opening[fd]) &&
	    atomic_exchange(&a->opening[fd], false))
		atomic_fetch_sub(&a->opening_count, 1);
}

void plain_acceptor_heard(struct plain_acceptor *a, int fd)
{
	if (fd >= 0)
		opening_end(a, fd);
}

/* ---- connections whose client sends nothing ------------------------------------------------- */

static struct young *young_at(const struct plain_acceptor *a, uint32_t position)
{
	return &a->young[(a->young_first + position) % YOUNG_MAX];
}

static bool is_silent(int fd)
{
	struct tcp_info info = {.tcpi_state = 0};
	socklen_t size = sizeof(info);

	return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
	       info.tcpi_bytes_received < HELLO_BYTES;
}

/* Cuts off a client that has sent nothing. Looks at a copy of the descriptor, which nobody else can
 * close. */
static void cut_off_if_silent(const struct young *y)
{
	int fd = fcntl(y->fd, F_DUPFD_CLOEXEC, 0);
	struct stat now;

	if (fd < 0)
		return;
	if (fstat(fd, &now) == 0 && S_ISSOCK(now.st_mode) && now.st_ino == y->socket &&
	    is_silent(fd))
		(void)shutdown(fd, SHUT_RDWR); /* gRPC closes its end */
	close(fd);
}

static void young_forget(struct plain_acceptor *a)
{
	cut_off_if_silent(young_at(a, 0));
	if (a->young_opening == a->young_count) {
		opening_end(a, young_at(a, 0)->fd);
		a->young_opening--;
	}
	a->young_first++;
	a->young_count--;
}

static void young_add(struct plain_acceptor *a, int fd, int64_t now_ns)
{
	struct stat own;

	if (fstat(fd, &own) != 0)
		return;
	if (a->young_count == YOUNG_MAX)
		young_forget(a);
	*young_at(a, a->young_count++) = (struct young){fd, own.st_ino, now_ns};
	a->young_opening++;
	opening_begin(a, fd);
}

static void young_sweep(struct plain_acceptor *a, int64_t now_ns)
{
	while (a->young_opening > 0) {
		struct young *y = young_at(a, a->young_count - a->young_opening);

		if (now_ns - y->since_ns < OPENING_TIMEOUT_NS)
			break;
		opening_end(a, y->fd);
		a->young_opening--;
	}
	while (a->young_count > 0 && now_ns - young_at(a, 0)->since_ns >= PLAIN_ACCEPTOR_SILENT_NS)
		young_forget(a);
}

/* ---- connections that wait ------------------------------------------------------------------ */

/* A client sends its first request without waiting, so the end may be behind unread bytes. */
static bool has_hung_up(int fd)
{
	struct pollfd p = {.fd = fd, .events = POLLRDHUP};

	return poll(&p, 1, 0) == 1;
}

static void waiting_add(struct plain_acceptor *a, int fd)
{
	CHECK(a->count < a->capacity);
	a->waiting[(a->first + a->count++) % a->capacity] = fd;
}

static int waiting_take(struct plain_acceptor *a)
{
	CHECK(a->count > 0);
	a->count--;
	if (a->count >= WAITING_IN_ORDER_MAX)
		return a->waiting[(a->first + a->count) % a->capacity];
	a->first = (a->first + 1) % a->capacity;
	return a->waiting[(a->first + a->capacity - 1) % a->capacity];
}

/* Clients that gave up behind many others use descriptors that those need. */
static void waiting_sweep(struct plain_acceptor *a, int64_t now_ns)
{
	uint32_t count = a->count;

	if (now_ns < a->sweep_ns || count < WAITING_IN_ORDER_MAX)
		return;
	a->sweep_ns = now_ns + SWEEP_EVERY_NS;
	a->count = 0;
	for (uint32_t i = 0; i < count; i++) {
		int fd = a->waiting[(a->first + i) % a->capacity];

		if (has_hung_up(fd))
			close(fd);
		else
			waiting_add(a, fd);
	}
}

/* Returns whether another connection may be accepted. If not, it makes room for one that waits. */
static bool has_room(const struct plain_acceptor *a, int listener)
{
	if (descriptors_have_room(a->budget, ACCEPTOR_PLAIN, a->count))
		return true;
	if (poll(&(struct pollfd){.fd = listener, .events = POLLIN}, 1, 0) == 1)
		descriptors_make_room(a->budget);
	return false;
}

/* False: there are no descriptors. */
static bool accept_some(struct plain_acceptor *a, int listener)
{
	while (a->count < a->capacity) {
		int fd;

		if (!has_room(a, listener))
			return false;
		fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
		if (fd < 0 && (errno == EMFILE || errno == ENFILE)) {
			limit_report(HIT_OPEN_FILES, descriptors_limit(), "");
			return false;
		}
		if (fd >= 0)
			waiting_add(a, fd);
		else if (errno != EINTR && errno != ECONNABORTED)
			return errno == EAGAIN;
	}
	limit_report(HIT_ACCEPT_QUEUE, a->capacity, "");
	return true;
}

/* Takes one connection in each pass, so that a flood of them keeps no other client out. False as
 * above. */
static bool accept_local(struct plain_acceptor *a)
{
	int fd;

	if (!has_room(a, a->local_listener))
		return false;
	fd = accept4(a->local_listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
	if (fd < 0)
		return errno == EAGAIN || errno == EINTR || errno == ECONNABORTED;
	local_give(a->local, a->server, fd);
	return true;
}

/* ---- to gRPC -------------------------------------------------------------------------------- */

/* Anybody can be at that address: the client is anonymous. */
static struct client_identity *identity_of(int fd)
{
	struct names_place client = {.size = sizeof(client.address)};
	char address[PLACE_TEXT_BYTES] = "";

	if (getpeername(fd, (struct sockaddr *)&client.address, &client.size) == 0) {
		place_unmap(&client);
		place_format(&client, address);
	}
	return client_identity_new("", address, NULL, INT64_MAX);
}

static void give(struct plain_acceptor *a, int fd, int64_t now_ns)
{
	struct client_identity *client = identity_of(fd);

	tcp_configure(fd, UNACKNOWLEDGED_MS);
	young_add(a, fd, now_ns);
	connections_give_plain(a->connections, a->server, fd, client);
	client_identity_unref(client);
}

static bool gives(const struct plain_acceptor *a, int64_t now_ns)
{
	return a->count > 0 && atomic_load(&a->opening_count) < OPENING_MAX &&
	       spare_time_allows(&a->spare, now_ns);
}

static void give_some(struct plain_acceptor *a)
{
	int64_t now_ns = clock_now_ns();

	for (; gives(a, now_ns); now_ns = clock_now_ns()) {
		int fd = waiting_take(a);

		if (has_hung_up(fd)) {
			close(fd);
			continue;
		}
		spare_time_take(&a->spare, now_ns);
		give(a, fd, now_ns);
	}
}

static int timeout_ms(const struct plain_acceptor *a)
{
	if (a->count > 0)
		return spare_time_exists(&a->spare, clock_now_ns()) ? 1 : BUSY_POLL_MS;
	if (a->young_opening > 0)
		return (int)(OPENING_TIMEOUT_NS / NS_PER_MS);
	return a->young_count > 0 ? (int)(NS_PER_S / NS_PER_MS) : -1;
}

/* Waits for connections, and notices how late this thread is woken. */
static void await_events(struct plain_acceptor *a)
{
	int ms = timeout_ms(a);
	int64_t from_ns = clock_now_ns();

	if (poll(a->polled, a->listener_count + 2, ms) != 0 || ms < 0)
		return;
	spare_time_woken(&a->spare, clock_now_ns() - from_ns - ms * NS_PER_MS);
}

static void *plain_acceptor_main(void *context)
{
	struct plain_acceptor *a = context;
	struct pollfd *stop = &a->polled[a->listener_count], *local = stop + 1;

	pthread_setname_np(pthread_self(), "plain");
	*stop = (struct pollfd){.fd = a->stop, .events = POLLIN};
	*local = (struct pollfd){.fd = a->local_listener, .events = POLLIN};
	for (;;) {
		bool well = true;
		int64_t now_ns;

		for (uint32_t i = 0; i < a->listener_count; i++)
			a->polled[i].events = a->count < a->capacity ? POLLIN : 0;
		await_events(a);
		if (stop->revents != 0)
			return NULL;
		if ((local->revents & POLLIN) != 0)
			well = accept_local(a);
		for (uint32_t i = 0; i < a->listener_count; i++)
			if ((a->polled[i].revents & POLLIN) != 0)
				well = accept_some(a, a->polled[i].fd) && well;
		now_ns = clock_now_ns();
		young_sweep(a, now_ns);
		waiting_sweep(a, now_ns);
		give_some(a);
		if (a->count == 0)
			atomic_store(&a->waits_ns, 0);
		else if (atomic_load(&a->waits_ns) == 0)
			atomic_store(&a->waits_ns, now_ns);
		if (!well)
			(void)poll(stop, 1, PAUSE_MS);
	}
}

/* ---- from other threads --------------------------------------------------------------------- */

struct plain_acceptor *plain_acceptor_new(struct connections *connections,
					  struct descriptors *budget, const struct loop_load *load)
{
	struct plain_acceptor *a = mem_zalloc(sizeof(*a));
	struct rlimit files;

	CHECK(getrlimit(RLIMIT_NOFILE, &files) == 0);
	a->connections = connections;
	a->budget = budget;
	a->spare = (struct spare_time){.load = load, .every_ns = BUSY_EVERY_NS};
	a->local_listener = -1;
	a->descriptors = files.rlim_cur < DESCRIPTORS_MAX ? (int)files.rlim_cur : DESCRIPTORS_MAX;
	a->opening = mem_zalloc((size_t)a->descriptors * sizeof(a->opening[0]));
	a->capacity = (uint32_t)a->descriptors / 4 + 1;
	if (a->capacity > WAITING_MAX)
		a->capacity = WAITING_MAX;
	a->waiting = mem_zalloc(a->capacity * sizeof(a->waiting[0]));
	a->young = mem_zalloc(YOUNG_MAX * sizeof(a->young[0]));
	a->stop = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	CHECK(a->stop >= 0);
	return a;
}

int64_t plain_acceptor_waits_since(const struct plain_acceptor *a)
{
	return atomic_load(&a->waits_ns);
}

void plain_acceptor_listen(struct plain_acceptor *a, int fd)
{
	CHECK(!a->started && a->listener_count < NAMES_PLACES_MAX);
	a->polled[a->listener_count++] = (struct pollfd){.fd = fd, .events = POLLIN};
}

enum error plain_acceptor_listen_local(struct plain_acceptor *a, const char *path,
				       char **ret_trouble)
{
	CHECK(!a->started && a->local == NULL);
	return local_open(path, a->connections, &a->local, &a->local_listener, ret_trouble);
}

void plain_acceptor_start(struct plain_acceptor *a, grpc_server *server)
{
	a->server = server;
	a->started = true;
	CHECK(pthread_create(&a->thread, NULL, plain_acceptor_main, a) == 0);
}

void plain_acceptor_stop(struct plain_acceptor *a)
{
	const uint64_t one = 1;

	if (a->started) {
		CHECK(write(a->stop, &one, sizeof(one)) == sizeof(one));
		CHECK(pthread_join(a->thread, NULL) == 0);
		a->started = false;
	}
	if (a->local_listener >= 0)
		local_close(a->local);
	a->local_listener = -1;
	while (a->listener_count > 0)
		close(a->polled[--a->listener_count].fd);
	while (a->count > 0)
		close(waiting_take(a));
}

void plain_acceptor_free(struct plain_acceptor *a)
{
	if (a == NULL)
		return;
	plain_acceptor_stop(a);
	local_free(a->local);
	close(a->stop);
	free(a->opening);
	free(a->waiting);
	free(a->young);
	free(a);
}
