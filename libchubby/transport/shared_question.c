/*
 * Shares questions between the sessions of a process.
 *
 * A process may have thousands of sessions. When their master fails, all of them ask for the new
 * master. So one session asks for all that have the same question for the same server at that
 * moment. A session that asks a little later gets the same answer, if that names a newer master
 * than the lost one.
 */
#include "transport/transport_internal.h"

#include <stdio.h>
#include <utlist.h>

#include "base/clock.h"

/* Time for which an answer counts for others. A later session asks again, since it may have lost
 * its master after that answer. On a silent connection it does not, because the questions would
 * pile up for as long as the silence lasts. */
#define TOGETHER_NS (1 * NS_PER_S)
#define TOLD_NS (1 * NS_PER_S)
/* Larger than any shared request or answer. */
#define SHARED_MAX_BYTES ((size_t)64 << 10)

static void keep(struct buffer *b, struct bytes bytes)
{
	buffer_release(b);
	buffer_init(b, SHARED_MAX_BYTES);
	if (!buffer_append(b, bytes))
		buffer_clear(b);
}

void told_release(struct told *t)
{
	buffer_release(&t->asked);
	buffer_release(&t->answer);
}

static void follow(struct question *q, struct question *asker)
{
	q->asker = asker;
	DL_APPEND2(asker->followers, q, previous_follower, next_follower);
}

static void stop_following(struct question *q, struct question *asker)
{
	DL_DELETE2(asker->followers, q, previous_follower, next_follower);
	q->asker = NULL;
}

bool question_joins(struct question *q, struct connection *c, const struct request *r,
		    struct bytes request)
{
	struct question *other;

	if (r->kind != MESSAGE_FIND_MASTER || q->user->pool == NULL || c->failed)
		return false;
	if (c->told.answer.size > 0 && q->asked_ns - c->told.at_ns < TOLD_NS &&
	    bytes_equal(request, buffer_view(&c->told.asked))) {
		keep(&q->answer, buffer_view(&c->told.answer));
		q->places = c->places;
		question_over(q);
		return true;
	}
	DL_FOREACH2(c->questions, other, next)
	{
		if (other->over || other->asked.size == 0 ||
		    (q->asked_ns - other->asked_ns >= TOGETHER_NS && !c->race.is_silent) ||
		    !bytes_equal(request, buffer_view(&other->asked)))
			continue;
		follow(q, other);
		return true;
	}
	keep(&q->asked, request);
	q->lost = r->find_master.lost;
	return false;
}

uint32_t question_places(const struct question *q)
{
	return q->connection != NULL ? q->connection->places : q->places;
}

void question_share(struct question *q, struct bytes message)
{
	while (q->followers != NULL) {
		struct question *f = q->followers;

		stop_following(f, q);
		if (message.size > 0) {
			keep(&f->answer, message);
		} else {
			/* The server refused, or could not be asked. */
			f->call.status = q->call.status;
			keep(&f->call.details, buffer_view(&q->call.details));
			snprintf(f->trouble, sizeof(f->trouble), "%s", q->trouble);
		}
		f->places = question_places(q);
		f->cause = q->cause;
		f->shortage = q->shortage;
		question_over(f);
	}
}

void question_remember(struct question *q, struct bytes message, const struct reply *r)
{
	struct connection *c = q->connection;

	if (q->asked.size == 0 || c == NULL || q->lost.n == 0 || r->epoch.n <= q->lost.n)
		return;
	keep(&c->told.asked, buffer_view(&q->asked));
	keep(&c->told.answer, message);
	c->told.at_ns = clock_now_ns();
}

/* Lets the next session ask, since the session that asked for the others has ended. */
static void pass_on(struct question *q)
{
	struct question *heir = q->followers, *f;
	struct buffer message;

	stop_following(heir, q);
	while ((f = q->followers) != NULL) {
		stop_following(f, q);
		follow(f, heir);
	}
	buffer_init(&message, SHARED_MAX_BYTES);
	CHECK(buffer_extend(&message, HTTP2_PREFIX_BYTES) != NULL);
	CHECK(buffer_append(&message, buffer_view(&q->asked)));
	keep(&heir->asked, buffer_view(&q->asked));
	heir->lost = q->lost;
	question_send(heir, q->connection, &message, q->timer.at_ns - heir->asked_ns);
	buffer_release(&message);
}

void question_leave(struct question *q)
{
	struct bytes message;

	if (q->asker != NULL)
		stop_following(q, q->asker);
	if (q->followers != NULL && !q->over)
		pass_on(q);
	/* The session of this question has ended, but its answer has arrived. */
	if (q->followers != NULL && q->call.status == 0 && http2_call_take(&q->call, &message))
		question_share(q, message);
	question_share(q, BYTES_NONE);
	buffer_release(&q->asked);
	buffer_release(&q->answer);
}
