/*
 * Connects to "host:port" or "unix:/path", and sends the first bytes of TLS.
 *
 * Attempts overlap. So a lost packet, or an address without an answer, costs a quarter of a second,
 * and a server that is a second away is still reached. The first attempt that succeeds counts.
 *
 * If a name has several addresses, one of them may belong to a replica that is stopped, or to
 * another program. The system accepts connections for them all the same. So there the server must
 * send something first. Most servers of HTTP/2 do so by themselves, but some wait for the client,
 * as servers of TLS do. So the client sends its first bytes to each. A server that stays silent
 * counts only when no other is left.
 */
#include "transport/transport_internal.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "transport/descriptors.h"

#define NEXT_ATTEMPT_NS (250 * NS_PER_MS)
#define HELLO_MAX_BYTES ((size_t)16 << 10)
#define GIVE_UP_NS (5 * NS_PER_S)
/* Longest wait for the first word of a server, in addition to twice the time that connecting
 * took. */
#define FIRST_WORD_NS (500 * NS_PER_MS)

static const char no_response[] = "it does not respond";
const char dial_wants_tls[] =
	"it closed the connection without responding: if it requires TLS, use --tls or set "
	"CHUBBY_TLS; otherwise check the address";

void socket_trouble(int error, char text[TROUBLE_BYTES])
{
	if (error == ECONNREFUSED)
		snprintf(text, TROUBLE_BYTES, "nothing listens there");
	else
		snprintf(text, TROUBLE_BYTES, "%s", strerror(error));
}

/* Makes the address of a socket in the file system, which needs no lookup. */
static void place_of(const char *path, struct names_found *found)
{
	struct sockaddr_un to = {.sun_family = AF_UNIX};

	snprintf(to.sun_path, sizeof(to.sun_path), "%s", path);
	memcpy(&found->places[0].address, &to, sizeof(to));
	found->places[0].size = sizeof(to);
	found->count = 1;
}

struct dial *dial_new(struct connection *c, int64_t now_ns)
{
	struct dial *d = mem_zalloc(sizeof(*d));
	const char *path = address_unix_path(bytes_of_text(c->address));
	const char *wrong = path == NULL ? address_parse(bytes_of_text(c->address), &d->address)
					 : NULL;

	for (uint32_t i = 0; i < DIAL_ATTEMPTS_MAX; i++)
		d->attempts[i].source = (struct source){SOURCE_ATTEMPT, -1, c};
	d->tls = path == NULL ? c->tls_directory : NULL;
	d->greeting = http2_greeting(c->http2);
	d->connection = c;
	d->place = c->place;
	d->next_ns = now_ns + NEXT_ATTEMPT_NS;
	d->end_ns = now_ns + GIVE_UP_NS;
	/* The address may come from a server, so that it can be any text. */
	snprintf(d->trouble, sizeof(d->trouble), "%s", wrong != NULL ? wrong : no_response);
	if (path != NULL)
		place_of(path, &d->found);
	else if (wrong == NULL)
		d->lookup = lookup_patient_begin(&d->address, transport_named, c->transport);
	d->began_ns = d->lookup != NULL ? now_ns : 0;
	return d;
}

static void attempt_end(struct transport *t, struct attempt *a)
{
	source_remove(t, &a->source, false);
	tls_destroy(a->tls);
	a->tls = NULL;
}

void dial_free(struct transport *t, struct dial *d)
{
	if (d == NULL)
		return;
	lookup_end(d->lookup);
	for (uint32_t i = 0; i < DIAL_ATTEMPTS_MAX; i++)
		attempt_end(t, &d->attempts[i]);
	free(d);
}

/* ---- names ---------------------------------------------------------------------------------- */

static int place_compare(const void *a, const void *b)
{
	const struct names_place *x = a, *y = b;

	if (x->size != y->size)
		return x->size < y->size ? -1 : 1;
	return memcmp(&x->address, &y->address, x->size);
}

/* Chooses one of the addresses by its number. They are sorted first, since the resolver gives
 * them in another order each time. */
static void place_choose(struct dial *d)
{
	struct names_found *f = &d->found;

	d->places = f->count;
	if (d->place == 0)
		return;
	qsort(f->places, f->count, sizeof(f->places[0]), place_compare);
	if (d->place <= f->count)
		f->places[0] = f->places[d->place - 1];
	f->count = d->place <= f->count ? 1 : 0;
	if (f->count == 0)
		d->next_ns = TIME_NEVER; /* the name does not have this address any more */
}

static void names_take(struct dial *d, int64_t now_ns)
{
	const struct names_found *f = d->lookup != NULL ? lookup_look(d->lookup) : NULL;

	if (f == NULL)
		return;
	snprintf(d->trouble, sizeof(d->trouble), "%s",
		 f->trouble[0] != '\0' ? f->trouble : no_response);
	if (f->count == 0)
		d->shortage = f->lacks_thread ? SHORTAGE_THREADS : shortage_of(f->system_error);
	if (f->count > 0) {
		d->found = *f;
		d->has_recalled |= f->trouble[0] != '\0';
		d->tried = 0;
		d->next_ns = now_ns;
		place_choose(d);
	}
	lookup_end(d->lookup);
	d->lookup = NULL;
}

/* Uses the addresses at which the host was found last, while the answer of the DNS server is
 * late. */
static void names_recall(struct dial *d, int64_t now_ns)
{
	if (d->lookup == NULL || d->found.count > 0 || now_ns < d->next_ns)
		return;
	snprintf(d->trouble, sizeof(d->trouble),
		 "its name cannot be resolved: DNS does not answer");
	d->has_recalled = names_remembered(&d->address, &d->found);
	if (d->has_recalled)
		place_choose(d);
	else
		d->next_ns = TIME_NEVER;
}

/* ---- attempts ------------------------------------------------------------------------------- */

/* Notes why an attempt could not begin. With IPv6, EADDRNOTAVAIL mostly means that this machine
 * has no such address. */
static void attempt_refused(struct dial *d, const struct names_place *p, int error)
{
	if (error == EADDRNOTAVAIL && p->address.ss_family == AF_INET)
		d->shortage = SHORTAGE_PORTS;
	else if (shortage_of(error) != SHORTAGE_NONE)
		d->shortage = shortage_of(error);
	socket_trouble(error, d->trouble);
}

static void attempt_begin(struct transport *t, struct dial *d, struct attempt *attempt,
			  int64_t now_ns)
{
	const struct names_place *p = &d->found.places[d->tried++ % d->found.count];
	int fd;

	if (d->tried == d->found.count)
		d->all_tried_ns = now_ns;
	descriptor_open_begin();
	fd = socket(p->address.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	descriptor_open_end(fd);
	if (fd < 0) {
		attempt_refused(d, p, errno);
		return;
	}
	if (connect(fd, (const struct sockaddr *)&p->address, p->size) != 0 &&
	    errno != EINPROGRESS) {
		attempt_refused(d, p, errno);
		descriptor_close(fd);
		return;
	}
	source_add(t, &attempt->source, fd, EPOLLOUT);
	attempt->place = *p;
	attempt->began_ns = now_ns;
	attempt->connected_ns = 0;
	attempt->greeted = false;
	if (d->began_ns == 0)
		d->began_ns = now_ns;
	d->under_way++;
}

static void attempt_fail(struct transport *t, struct dial *d, struct attempt *a,
			 const char *trouble)
{
	/* This is the fault to report, whatever happened at the other addresses. */
	if (!d->wants_tls)
		snprintf(d->trouble, sizeof(d->trouble), "%s", trouble);
	attempt_end(t, a);
	d->under_way--;
}

/* Sends the client's first bytes, of TLS if that is wanted. A new socket has room for these few
 * hundred bytes. False: the attempt has failed. */
static bool attempt_greet(struct transport *t, struct dial *d, struct attempt *a)
{
	struct bytes words = d->greeting;
	char trouble[TROUBLE_BYTES];
	struct buffer hello;
	ssize_t sent = -1;

	buffer_init(&hello, HELLO_MAX_BYTES);
	if (d->tls != NULL) {
		a->tls = tls_new(d->tls, d->address.host, &hello, trouble);
		words = buffer_view(&hello);
	}
	if (d->tls == NULL || a->tls != NULL) {
		errno = ENOBUFS; /* the socket took only a part */
		sent = send(a->source.fd, words.data, words.size, MSG_NOSIGNAL);
		socket_trouble(errno, trouble);
	}
	a->greeted = sent == (ssize_t)words.size;
	if (!a->greeted)
		attempt_fail(t, d, a, trouble);
	buffer_release(&hello);
	return a->source.fd >= 0;
}

/* Whether a connected attempt must wait before its handshake. Meanwhile no other begins. */
static bool attempt_postpone(struct transport *t, struct dial *d, struct attempt *a, int64_t now_ns)
{
	int64_t at_ns;

	if (d->reached_ns == 0)
		d->reached_ns = now_ns;
	at_ns = racing_handshake_at(d->connection);
	if (now_ns >= at_ns)
		return false;
	for (struct attempt *other = d->attempts; other < d->attempts + DIAL_ATTEMPTS_MAX;
	     other++) {
		if (other != a && other->source.fd >= 0 && !other->greeted)
			attempt_fail(t, d, other, no_response);
	}
	source_change(t, &a->source, 0);
	d->next_ns = at_ns;
	d->end_ns = at_ns + GIVE_UP_NS;
	return true;
}

/* Whether the attempt has succeeded. */
static bool attempt_look(struct transport *t, struct dial *d, struct attempt *a, int64_t now_ns)
{
	struct pollfd p = {.fd = a->source.fd, .events = a->connected_ns != 0 ? POLLIN : POLLOUT};
	socklen_t size = sizeof(int);
	int error = 0;
	char text[TROUBLE_BYTES], byte;
	ssize_t peeked;

	if (p.fd < 0 || poll(&p, 1, 0) != 1)
		return false;
	CHECK(getsockopt(p.fd, SOL_SOCKET, SO_ERROR, &error, &size) == 0);
	if (error != 0) {
		socket_trouble(error, text);
		attempt_fail(t, d, a, text);
		return false;
	}
	if (!a->greeted && attempt_postpone(t, d, a, now_ns))
		return false;
	if (!a->greeted && (d->tls != NULL || d->found.count > 1) && !attempt_greet(t, d, a))
		return false;
	if (d->found.count == 1)
		return true;
	if (a->connected_ns == 0) {
		a->connected_ns = now_ns;
		source_change(t, &a->source, EPOLLIN);
	}
	peeked = recv(p.fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
	if (peeked > 0)
		return true;
	if (peeked == 0 || errno != EAGAIN) {
		attempt_fail(t, d, a, d->tls == NULL ? dial_wants_tls : "it closed the connection");
		d->wants_tls = d->tls == NULL;
	}
	return false;
}

/* The time at which a connected attempt counts although its server is silent. By then every
 * address was tried, and every server had time to send something. */
static int64_t attempt_counts_at(const struct dial *d, const struct attempt *a)
{
	int64_t since_ns = a->connected_ns;

	if (a->source.fd < 0 || a->connected_ns == 0 || d->tried < d->found.count)
		return TIME_NEVER;
	if (since_ns < d->all_tried_ns)
		since_ns = d->all_tried_ns;
	return since_ns + 2 * (a->connected_ns - a->began_ns) + FIRST_WORD_NS;
}

/* Returns a connected socket, or -1. */
static int attempts_look(struct transport *t, struct dial *d, int64_t now_ns, struct tls **ret_tls)
{
	struct attempt *taken = NULL;
	int fd;

	for (uint32_t i = 0; i < DIAL_ATTEMPTS_MAX && taken == NULL; i++) {
		if (attempt_look(t, d, &d->attempts[i], now_ns))
			taken = &d->attempts[i];
	}
	for (uint32_t i = 0; i < DIAL_ATTEMPTS_MAX && taken == NULL; i++) {
		if (now_ns >= attempt_counts_at(d, &d->attempts[i]))
			taken = &d->attempts[i];
	}
	if (taken == NULL)
		return -1;
	fd = taken->source.fd;
	source_remove(t, &taken->source, true);
	*ret_tls = taken->tls;
	d->greeted = taken->greeted;
	d->reached = taken->place;
	taken->tls = NULL;
	d->under_way--;
	return fd;
}

static struct attempt *attempt_free(struct dial *d)
{
	for (uint32_t i = 0; i < DIAL_ATTEMPTS_MAX; i++) {
		if (d->attempts[i].source.fd < 0)
			return &d->attempts[i];
	}
	return NULL;
}

/* A whole fleet has challengers during an outage, so those of a large cell dial only as often as
 * the lease requires. */
static int64_t attempt_pause_ns(const struct dial *d, uint32_t round, int64_t now_ns)
{
	const struct connection *c = d->connection;
	const bool is_sparing = c->incumbent != NULL && c->pace.is_large_cell &&
				d->tried >= d->found.count;

	return reconnect_bound_ns(is_sparing || round > 4 ? GIVE_UP_NS : NEXT_ATTEMPT_NS << round,
				  c->pace.lease_end_ns, now_ns);
}

/* Begins further attempts. After an address that refuses the next one is tried at once, and
 * after a silent one a little later. When all were tried they are tried again, with longer and
 * longer pauses, since a packet may have been lost. */
static void attempts_go_on(struct transport *t, struct dial *d, int64_t now_ns)
{
	while (d->found.count > 0) {
		struct attempt *attempt = attempt_free(d);
		uint32_t round = d->tried / d->found.count;

		if (attempt == NULL || (d->under_way == 0 && round > 0)) {
			d->next_ns = TIME_NEVER;
			return;
		}
		if (d->under_way > 0 && now_ns < d->next_ns)
			return;
		attempt_begin(t, d, attempt, now_ns);
		d->next_ns = now_ns + attempt_pause_ns(d, round, now_ns);
	}
}

/* ---- both ----------------------------------------------------------------------------------- */

enum dial_state dial_step(struct transport *t, struct dial *d, int64_t now_ns, int *ret_fd,
			  struct tls **ret_tls)
{
	int fd;

	names_take(d, now_ns);
	names_recall(d, now_ns);
	fd = attempts_look(t, d, now_ns, ret_tls);
	if (fd >= 0) {
		*ret_fd = fd;
		return DIAL_CONNECTED;
	}
	if (now_ns >= d->end_ns)
		return DIAL_FAILED;
	attempts_go_on(t, d, now_ns);
	/* If the remembered addresses refuse, the next dial gets the result of a late lookup. */
	if (d->under_way > 0 || (d->lookup != NULL && d->found.count == 0))
		return DIAL_UNDER_WAY;
	return DIAL_FAILED;
}

int64_t dial_next_step(const struct dial *d)
{
	int64_t at_ns = time_earlier(d->next_ns, d->end_ns);

	for (uint32_t i = 0; i < DIAL_ATTEMPTS_MAX; i++)
		at_ns = time_earlier(at_ns, attempt_counts_at(d, &d->attempts[i]));
	return at_ns;
}

int64_t dial_began(const struct dial *d)
{
	return d->began_ns;
}
