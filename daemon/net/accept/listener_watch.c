#include "net/accept/listener_watch.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"

/* The answer is there within microseconds, or when the listener gets a processor. */
#define LOOK_AFTER_NS (20 * NS_PER_MS)
/* If the loop looks later than this, the listener did not get to its work either. */
#define LATE_NS (100 * NS_PER_MS)

void listener_watch_init(struct listener_watch *w, const struct sockaddr *address, socklen_t size,
			 bool tls)
{
	CHECK(size <= sizeof(w->address));
	*w = (struct listener_watch){.address_size = size, .tls = tls, .fd = -1};
	memcpy(&w->address, address, size);
}

void listener_watch_release(struct listener_watch *w)
{
	if (w->address_size > 0 && w->fd >= 0)
		close(w->fd);
	*w = (struct listener_watch){.fd = -1};
}

static bool of_scarcity(int code)
{
	return code == EMFILE || code == ENFILE || code == ENOBUFS || code == ENOMEM;
}

static void hang_up(struct listener_watch *w)
{
	close(w->fd);
	w->fd = -1;
}

static void answered(struct listener_watch *w, int64_t now_ns)
{
	hang_up(w);
	w->unanswered = 0;
	w->scarce = false;
	w->next_ns = now_ns + WATCH_EVERY_NS;
}

static int64_t timeout_ns(const struct listener_watch *w)
{
	return w->scarce ? WATCH_SCARCE_TIMEOUT_NS : WATCH_TIMEOUT_NS;
}

static void in_vain(struct listener_watch *w, int64_t now_ns)
{
	hang_up(w);
	w->unanswered++;
	w->failed = w->unanswered >=
		    (w->scarce ? WATCH_SCARCE_UNANSWERED_MAX : WATCH_UNANSWERED_MAX);
	w->next_ns = now_ns;
}

static void call(struct listener_watch *w, int64_t now_ns)
{
	w->fd = socket(w->address.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (w->fd < 0) {
		w->scarce = w->scarce || of_scarcity(errno);
		w->next_ns = now_ns + WATCH_SCARCE_EVERY_NS;
		return;
	}
	w->since_ns = now_ns;
	w->next_ns = now_ns + LOOK_AFTER_NS;
	/* Whether it succeeded shows when bytes are read. */
	(void)connect(w->fd, (const struct sockaddr *)&w->address, w->address_size);
}

static void look(struct listener_watch *w, int64_t now_ns)
{
	char byte;
	ssize_t n;

	if (now_ns - w->next_ns > LATE_NS)
		w->since_ns += now_ns - w->next_ns;
	if (w->tls)
		(void)shutdown(w->fd, SHUT_WR);
	n = recv(w->fd, &byte, 1, MSG_DONTWAIT);

	if (n >= 0 || errno == ECONNRESET)
		answered(w, now_ns);
	else if (now_ns - w->since_ns >= timeout_ns(w))
		in_vain(w, now_ns);
	else
		w->next_ns = now_ns + (w->scarce ? LOOK_AFTER_NS : LOOK_AFTER_NS * 5);
}

int64_t listener_watch_tick(struct listener_watch *w, int64_t now_ns)
{
	if (w->address_size == 0 || w->failed)
		return TIME_NEVER;
	if (now_ns < w->next_ns)
		return w->next_ns;
	if (w->fd >= 0)
		look(w, now_ns);
	if (w->fd < 0 && !w->failed && now_ns >= w->next_ns)
		call(w, now_ns);
	return w->failed ? TIME_NEVER : w->next_ns;
}
