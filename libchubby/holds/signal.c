/* Tells the threads and the event loop of the application that a hold or a follower has news. */
#include "holds/holds.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include "base/clock.h"

void hold_signal_init(struct hold_signal *s)
{
	*s = (struct hold_signal){.fd = -1};
	clock_condition_init(&s->changed);
}

void hold_signal_release(struct hold_signal *s)
{
	if (s->fd >= 0)
		close(s->fd);
	pthread_cond_destroy(&s->changed);
}

int hold_signal_fd(struct hold_signal *s)
{
	if (s->fd < 0)
		s->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	return s->fd;
}

void hold_signal_set(struct hold_signal *s, bool has_news)
{
	eventfd_t count;

	if (has_news)
		pthread_cond_broadcast(&s->changed);
	if (s->fd < 0 || s->is_fd_readable == has_news)
		return;
	s->is_fd_readable = has_news;
	(void)(has_news ? eventfd_write(s->fd, 1) : eventfd_read(s->fd, &count));
}

bool hold_signal_await(struct hold_signal *s, struct chubby_client *c, int64_t wait_ms,
		       const struct timespec *until)
{
	if (wait_ms == CHUBBY_WAIT_FOREVER)
		return pthread_cond_wait(&s->changed, &c->mutex) == 0;
	return wait_ms > 0 && pthread_cond_timedwait(&s->changed, &c->mutex, until) == 0;
}
