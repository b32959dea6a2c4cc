/*
 * What other threads post: a list under a mutex, and an empty batch on a call that leads nowhere to
 * wake the replica's thread. There is one wake-up for all that is posted until that thread looks.
 */
#include "net/queue/queue.h"

#include <pthread.h>

#define POSTED_MAX ((size_t)1 << 20)

struct posts {
	pthread_mutex_t lock; /* guards the next two */
	struct post_list {
		void **items; /* owned */
		size_t count, capacity;
	} posted;
	bool waking;

	/* The rest belongs to the replica's thread. */
	struct post_list taken;
	size_t next; /* of `taken` */
	struct op wake;
	void (*woken)(struct net *n);
	grpc_channel *lame;
	grpc_call *wake_call;
};

static void posts_woken(struct net *n, struct op *op, bool ok)
{
	struct posts *p = n->posts;
	struct post_list taken = p->taken;

	CHECK(p->next == p->taken.count);
	taken.count = 0;
	pthread_mutex_lock(&p->lock);
	p->taken = p->posted;
	p->posted = taken;
	p->waking = false;
	pthread_mutex_unlock(&p->lock);
	p->next = 0;
	p->woken(n);
}

struct posts *posts_new(struct net *n, void (*woken)(struct net *n))
{
	struct posts *p = mem_zalloc(sizeof(*p));

	CHECK(pthread_mutex_init(&p->lock, NULL) == 0);
	p->wake.done = posts_woken;
	p->woken = woken;
	p->lame = grpc_lame_client_channel_create("posts", GRPC_STATUS_UNAVAILABLE, "posts");
	p->wake_call = grpc_channel_create_call(p->lame, NULL, GRPC_PROPAGATE_DEFAULTS, n->queue,
						grpc_slice_from_static_string("/post"), NULL,
						gpr_inf_future(GPR_CLOCK_REALTIME), NULL);
	return p;
}

void posts_free(struct posts *p)
{
	grpc_call_unref(p->wake_call);
	grpc_channel_destroy(p->lame);
	pthread_mutex_destroy(&p->lock);
	free(p->posted.items);
	free(p->taken.items);
	free(p);
}

static void unlock_and_wake(struct posts *p)
{
	bool wake = !p->waking;

	p->waking = true;
	pthread_mutex_unlock(&p->lock);
	if (wake)
		CHECK(grpc_call_start_batch(p->wake_call, NULL, 0, &p->wake, NULL) == GRPC_CALL_OK);
}

static void lock_and_append(struct posts *p, void *item)
{
	pthread_mutex_lock(&p->lock);
	CHECK(p->posted.count < POSTED_MAX);
	GROW(p->posted.items, p->posted.count, p->posted.capacity);
	p->posted.items[p->posted.count++] = item;
}

void net_post(struct net *n, void *item)
{
	lock_and_append(n->posts, item);
	unlock_and_wake(n->posts);
}

void net_post_quietly(struct net *n, void *item)
{
	lock_and_append(n->posts, item);
	pthread_mutex_unlock(&n->posts->lock);
}

void net_wake(struct net *n)
{
	pthread_mutex_lock(&n->posts->lock);
	unlock_and_wake(n->posts);
}

bool posts_own(const struct posts *p, const struct op *op)
{
	return op == &p->wake;
}

bool posts_emit(struct net *n)
{
	struct posts *p = n->posts;

	if (p->next == p->taken.count)
		return false;
	net_emit(n, NET_POSTED)->item = p->taken.items[p->next++];
	return true;
}

bool posts_drop(struct net *n)
{
	struct posts *p = n->posts;
	bool waking;

	p->next = p->taken.count;
	pthread_mutex_lock(&p->lock);
	waking = p->waking;
	pthread_mutex_unlock(&p->lock);
	return waking;
}
