/*
 * ZooKeeper, through its C client with threads, and the lock recipes of its documentation: a
 * sequential ephemeral node below the lock's; who has the lowest holds the lock, everybody else
 * watches the one node before its own. Readers look for the last writer before them.
 */
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zookeeper/zookeeper.h>

#include "driver.h"

#define SESSION_DEFAULT_MS 30000
#define CONNECT_WITHIN_S 30
#define PATH_BYTES (KEY_MAX_BYTES + 64)

struct peer_world {
	const struct setup *setup;
};

struct peer_client {
	struct peer_world *world;
	zhandle_t *handle;
	bool own_handle;
	char path[KEY_MAX_BYTES + 8];
	char node[PATH_BYTES];  /* of this client in the queue for the lock */
	char ahead[PATH_BYTES]; /* the one that it watches */
	enum verb verb;
	uint64_t filled;
	size_t fill_left;
	peer_done *done;
	void *context;
	pthread_mutex_t lock; /* of the three below */
	pthread_cond_t told;
	bool connected;
	uint32_t disconnections;
};

static struct peer_world *world_open(const struct setup *setup)
{
	struct peer_world *w = calloc(1, sizeof(*w));

	zoo_set_debug_level(0);          /* nothing: our own complaints say what failed */
	zoo_deterministic_conn_order(0); /* spread over the servers */
	if (w != NULL)
		w->setup = setup;
	return w;
}

static void world_close(struct peer_world *w)
{
	free(w);
}

/* ---- connecting ----------------------------------------------------------------------------- */

static void on_session(zhandle_t *handle, int type, int state, const char *path, void *context)
{
	struct peer_client *c = context;

	(void)handle;
	(void)path;
	if (type != ZOO_SESSION_EVENT)
		return;
	pthread_mutex_lock(&c->lock);
	c->disconnections += c->connected && state != ZOO_CONNECTED_STATE;
	c->connected = state == ZOO_CONNECTED_STATE;
	pthread_cond_signal(&c->told);
	pthread_mutex_unlock(&c->lock);
}

static uint32_t client_disconnections(struct peer_client *c)
{
	uint32_t count;

	pthread_mutex_lock(&c->lock);
	count = c->disconnections;
	pthread_mutex_unlock(&c->lock);
	return count;
}

static bool wait_connected(struct peer_client *c)
{
	struct timespec until;
	int error = 0;

	clock_gettime(CLOCK_REALTIME, &until);
	until.tv_sec += CONNECT_WITHIN_S;
	pthread_mutex_lock(&c->lock);
	while (!c->connected && error != ETIMEDOUT)
		error = pthread_cond_timedwait(&c->told, &c->lock, &until);
	pthread_mutex_unlock(&c->lock);
	return error == 0;
}

static bool client_fits(struct peer_client *c, const char *what, int code)
{
	if (code == ZOK || code == ZNODEEXISTS)
		return true;
	complain("zookeeper", what, zerror(code));
	return false;
}

static void client_disconnect(struct peer_client *c)
{
	if (c->own_handle && c->handle != NULL)
		zookeeper_close(c->handle);
	free(c);
}

static bool session_open(struct peer_client *c, const struct setup *setup)
{
	int64_t ms = setup->lease_ms > 0 ? setup->lease_ms : SESSION_DEFAULT_MS;

	c->own_handle = true;
	c->connected = false;
	c->handle = zookeeper_init(setup->servers, on_session, (int)ms, NULL, c, 0);
	/* By default the library calls getaddrinfo() for every server in each iteration of its
	 * loop, which takes more processor time than the request. */
	if (c->handle != NULL && zoo_set_servers_resolution_delay(c->handle, -1) == ZOK &&
	    wait_connected(c))
		return true;
	complain("zookeeper", "connect", "no session within 30 s");
	return false;
}

struct created {
	pthread_mutex_t lock;
	pthread_cond_t told;
	bool done;
	int code;
};

static void on_made(int code, const char *value, const void *context)
{
	struct created *m = (struct created *)(uintptr_t)context;

	(void)value;
	pthread_mutex_lock(&m->lock);
	m->done = true;
	m->code = code;
	pthread_cond_signal(&m->told);
	pthread_mutex_unlock(&m->lock);
}

/* Blocks until the node is there. */
static bool node_make(struct peer_client *c)
{
	struct created m = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, false, ZOK};

	if (!client_fits(c, "create",
			 zoo_acreate(c->handle, c->path, contents(), CONTENTS_BYTES,
				     &ZOO_OPEN_ACL_UNSAFE, 0, on_made, &m)))
		return false;
	pthread_mutex_lock(&m.lock);
	while (!m.done)
		pthread_cond_wait(&m.told, &m.lock);
	pthread_mutex_unlock(&m.lock);
	return client_fits(c, "create", m.code);
}

static struct peer_client *client_connect(struct peer_world *w, uint32_t number, const char *key,
					  struct peer_client *share)
{
	struct peer_client *c = calloc(1, sizeof(*c));

	(void)number;
	if (c == NULL)
		return NULL;
	c->world = w;
	pthread_mutex_init(&c->lock, NULL);
	pthread_cond_init(&c->told, NULL);
	snprintf(c->path, sizeof(c->path), "/%s", key);
	if (share != NULL)
		c->handle = share->handle;
	if ((share != NULL || session_open(c, w->setup)) && node_make(c))
		return c;
	client_disconnect(c);
	return NULL;
}

/* ---- the end of a call ---------------------------------------------------------------------- */

static void end(struct peer_client *c, const char *what, int code)
{
	if (code != ZOK && !c->world->setup->all_servers)
		complain("zookeeper", what, zerror(code));
	c->done(c->context, code == ZOK);
}

/* Ends the call if what was to go on could not begin. */
static void went_on(struct peer_client *c, const char *what, int code)
{
	if (code != ZOK)
		end(c, what, code);
}

static struct peer_client *client_of(const void *context)
{
	return (struct peer_client *)(uintptr_t)context;
}

static void on_void(int code, const void *context)
{
	end(client_of(context), "delete", code);
}

static void on_stat(int code, const struct Stat *stat, const void *context)
{
	(void)stat;
	end(client_of(context), "set", code);
}

static void on_data(int code, const char *value, int length, const struct Stat *stat,
		    const void *context)
{
	(void)value;
	(void)length;
	(void)stat;
	end(client_of(context), "get", code);
}

/* ---- the lock ------------------------------------------------------------------------------- */

/* The number that the server appended. */
static const char *sequence_of(const char *name)
{
	const char *dash = strrchr(name, '-');

	return dash != NULL ? dash + 1 : name;
}

static void look(struct peer_client *c);

static void on_gone(zhandle_t *handle, int type, int state, const char *path, void *context)
{
	(void)handle;
	(void)state;
	(void)path;
	if (type != ZOO_SESSION_EVENT)
		look(context);
}

/* The node before ours: is it still there? If not, no watch is set, unlike with exists. */
static void on_ahead(int code, const char *value, int length, const struct Stat *stat,
		     const void *context)
{
	struct peer_client *c = client_of(context);

	(void)value;
	(void)length;
	(void)stat;
	if (code == ZNONODE)
		look(c);
	else if (code != ZOK)
		end(c, "watch", code);
}

/* The last one before ours that keeps us waiting; NULL: we hold the lock. */
static const char *ahead_of(const struct peer_client *c, const struct String_vector *names)
{
	const char *own = sequence_of(c->node), *found = NULL;

	for (int i = 0; i < names->count; i++) {
		const char *name = names->data[i];

		if (c->verb == VERB_ACQUIRE_SHARED && strncmp(name, "read-", 5) == 0)
			continue;
		if (strcmp(sequence_of(name), own) < 0 &&
		    (found == NULL || strcmp(sequence_of(name), sequence_of(found)) > 0))
			found = name;
	}
	return found;
}

static void on_children(int code, const struct String_vector *names, const void *context)
{
	struct peer_client *c = client_of(context);
	const char *found;

	if (code != ZOK) {
		end(c, "children", code);
		return;
	}
	found = ahead_of(c, names);
	if (found == NULL) {
		end(c, "acquire", ZOK);
		return;
	}
	snprintf(c->ahead, sizeof(c->ahead), "%s/%.40s", c->path, found);
	went_on(c, "watch", zoo_awget(c->handle, c->ahead, on_gone, c, on_ahead, c));
}

static void look(struct peer_client *c)
{
	went_on(c, "children", zoo_aget_children(c->handle, c->path, 0, on_children, c));
}

static void on_queued(int code, const char *name, const void *context)
{
	struct peer_client *c = client_of(context);

	if (code != ZOK) {
		end(c, "create", code);
		return;
	}
	snprintf(c->node, sizeof(c->node), "%s", name);
	look(c);
}

static int queue(struct peer_client *c)
{
	char path[PATH_BYTES];

	/* A gateway knows a lock by the name `lock-`, and then does the work to show it. */
	snprintf(path, sizeof(path), "%s/%s-", c->path,
		 c->verb == VERB_ACQUIRE_SHARED ? "read" : "lock");
	return zoo_acreate(c->handle, path, "", 0, &ZOO_OPEN_ACL_UNSAFE, ZOO_EPHEMERAL_SEQUENTIAL,
			   on_queued, c);
}

/* ---- calls ---------------------------------------------------------------------------------- */

/* What is linearizable is a sync and a read when that was answered. (Both sent at once would be
 * faster, but was seen to stay unanswered now and then.) */
static void on_synced(int code, const char *value, const void *context)
{
	struct peer_client *c = client_of(context);

	(void)value;
	went_on(c, "sync", code != ZOK ? code : zoo_aget(c->handle, c->path, 0, on_data, c));
}

static int fill_one(struct peer_client *c);

static void on_filled(int code, const char *name, const void *context)
{
	struct peer_client *c = client_of(context);

	(void)name;
	if (code == ZOK && --c->fill_left > 0)
		went_on(c, "fill", fill_one(c));
	else
		end(c, "fill", code);
}

static int fill_one(struct peer_client *c)
{
	char path[PATH_BYTES];

	snprintf(path, sizeof(path), "%s-%llu", c->path, (unsigned long long)c->filled++);
	return zoo_acreate(c->handle, path, contents(), FILL_CONTENTS_BYTES, &ZOO_OPEN_ACL_UNSAFE,
			   0, on_filled, c);
}

static int begin(struct peer_client *c, size_t size)
{
	switch (c->verb) {
	case VERB_ACQUIRE:
	case VERB_ACQUIRE_SHARED:
		return queue(c);
	case VERB_RELEASE:
		return zoo_adelete(c->handle, c->node, -1, on_void, c);
	case VERB_READ:
		return zoo_async(c->handle, c->path, on_synced, c);
	case VERB_READ_LOCAL:
		return zoo_aget(c->handle, c->path, 0, on_data, c);
	case VERB_WRITE:
		return zoo_aset(c->handle, c->path, contents(), (int)size, -1, on_stat, c);
	case VERB_FILL:
		c->fill_left = size;
		return fill_one(c);
	case VERB_COUNT:
		break;
	}
	return ZUNIMPLEMENTED;
}

/* A session that the servers ended never comes back: an application opens another one. Not on a
 * thread of the library, so only where calls are begun on another one. */
static bool session_stands(struct peer_client *c)
{
	if (!c->world->setup->all_servers ||
	    (c->handle != NULL && is_unrecoverable(c->handle) == ZOK))
		return true;
	complain("zookeeper", "session", "ended; another one is opened");
	if (c->handle != NULL)
		zookeeper_close(c->handle);
	c->handle = NULL;
	return session_open(c, c->world->setup);
}

static void client_start(struct peer_client *c, enum verb verb, size_t size, peer_done *done,
			 void *context)
{
	if (!session_stands(c)) {
		done(context, false);
		return;
	}
	c->verb = verb;
	c->done = done;
	c->context = context;
	went_on(c, "call", begin(c, size));
}

const struct peer peer_zookeeper = {
	.name = "zookeeper",
	.can = {[VERB_ACQUIRE] = true,
		[VERB_ACQUIRE_SHARED] = true,
		[VERB_RELEASE] = true,
		[VERB_READ] = true,
		[VERB_READ_LOCAL] = true,
		[VERB_WRITE] = true,
		[VERB_FILL] = true},
	.open = world_open,
	.close = world_close,
	.connect = client_connect,
	.disconnect = client_disconnect,
	.start = client_start,
	.disconnections = client_disconnections,
};
