/*
 * Ours, through libchubby's public calls that do not wait. Only those that wait use the cache.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chubby.h"
#include "driver.h"

#define FLAGS (CHUBBY_READ | CHUBBY_WRITE | CHUBBY_CREATE)
#define CACHE_FILL_NS INT64_C(30000000000)

struct peer_world {
	const struct setup *setup;
};

struct peer_client {
	struct chubby *cell;
	bool own_cell;
	struct chubby_handle *handle;
	uint64_t filled; /* keys made so far */
	enum verb verb;
	peer_done *done;
	void *context;
};

static struct peer_world *world_open(const struct setup *setup)
{
	struct peer_world *w = calloc(1, sizeof(*w));

	chubby_share_connections(!setup->own_connections);
	if (w != NULL)
		w->setup = setup;
	return w;
}

static void world_close(struct peer_world *w)
{
	free(w);
}

static void client_disconnect(struct peer_client *c)
{
	chubby_close(c->handle);
	if (c->own_cell)
		chubby_disconnect(c->cell);
	free(c);
}

static struct peer_client *client_connect(struct peer_world *w, uint32_t number, const char *key,
					  struct peer_client *share)
{
	struct chubby_options options = chubby_options_default();
	struct peer_client *c = calloc(1, sizeof(*c));
	struct chubby_error e = {0};
	const char *cell = getenv("CHUBBY_CELL");
	char path[KEY_MAX_BYTES + 300];

	if (c == NULL)
		return NULL;
	options.servers = w->setup->servers;
	if (w->setup->lease_ms > 0)
		options.lease_ms = w->setup->lease_ms;
	options.connect_ms = 30000;
	options.command = "bench";
	c->own_cell = share == NULL;
	snprintf(path, sizeof(path), "/ls/%.256s/%s", cell != NULL ? cell : "local", key);
	if (share != NULL)
		c->cell = share->cell;
	else if (chubby_connect(&options, &c->cell, &e) != CHUBBY_OK)
		goto failed;
	if (chubby_open(c->cell, path, FLAGS, contents(), CONTENTS_BYTES, &c->handle, NULL, &e) ==
	    CHUBBY_OK)
		return c;
failed:
	complain("chubby", "connect", e.message);
	client_disconnect(c);
	return NULL;
}

static enum chubby_code finish(struct peer_client *c, struct chubby_call *call,
			       struct chubby_error *e)
{
	struct chubby_contents read = {0};
	enum chubby_code code = CHUBBY_INTERNAL;

	switch (c->verb) {
	case VERB_ACQUIRE:
	case VERB_ACQUIRE_SHARED:
		return chubby_acquire_finish(call, e);
	case VERB_RELEASE:
		return chubby_release_finish(call, e);
	case VERB_READ:
		code = chubby_get_finish(call, &read, NULL, e);
		chubby_contents_free(&read);
		return code;
	case VERB_WRITE:
		return chubby_set_finish(call, NULL, e);
	case VERB_FILL:
		return chubby_multi_finish(call, NULL, NULL, e);
	case VERB_COUNT:
		break;
	}
	return code;
}

static void on_done(void *context, struct chubby_call *call)
{
	struct peer_client *c = context;
	struct chubby_error e = {0};
	enum chubby_code code = finish(c, call, &e);

	if (code != CHUBBY_OK)
		complain("chubby", chubby_code_name(code), e.message);
	c->done(c->context, code == CHUBBY_OK);
}

/* All in one directory, the root. */
static enum chubby_code fill_start(struct peer_client *c, size_t count, struct chubby_call **call,
				   struct chubby_error *e)
{
	struct chubby_op ops[CHUBBY_MULTI_MAX_OPS] = {{0}};
	char paths[CHUBBY_MULTI_MAX_OPS][KEY_MAX_BYTES + 40];

	if (count > CHUBBY_MULTI_MAX_OPS)
		return CHUBBY_INVALID_ARGUMENT;
	for (size_t i = 0; i < count; i++) {
		snprintf(paths[i], sizeof(paths[i]), "%s-%llu", chubby_path(c->handle),
			 (unsigned long long)c->filled++);
		ops[i] = (struct chubby_op){.kind = CHUBBY_OP_CREATE,
					    .path = paths[i],
					    .data = contents(),
					    .size_bytes = FILL_CONTENTS_BYTES};
	}
	return chubby_multi_start(c->cell, ops, count, on_done, c, call, e);
}

static enum chubby_code begin(struct peer_client *c, enum verb verb, size_t size,
			      struct chubby_error *e)
{
	struct chubby_acquire_options shared = chubby_acquire_options_default();
	struct chubby_call *call;

	shared.mode = CHUBBY_SHARED;
	switch (verb) {
	case VERB_ACQUIRE:
		return chubby_acquire_start(c->handle, NULL, on_done, c, &call, e);
	case VERB_ACQUIRE_SHARED:
		return chubby_acquire_start(c->handle, &shared, on_done, c, &call, e);
	case VERB_RELEASE:
		return chubby_release_start(c->handle, on_done, c, &call, e);
	case VERB_READ:
		return chubby_get_start(c->handle, on_done, c, &call, e);
	case VERB_WRITE:
		return chubby_set_start(c->handle, contents(), size, 0, on_done, c, &call, e);
	case VERB_FILL:
		return fill_start(c, size, &call, e);
	case VERB_COUNT:
		break;
	}
	return CHUBBY_UNIMPLEMENTED;
}

static void client_start(struct peer_client *c, enum verb verb, size_t size, peer_done *done,
			 void *context)
{
	struct chubby_error e = {0};
	enum chubby_code code;

	c->verb = verb;
	c->done = done;
	c->context = context;
	code = begin(c, verb, size, &e);
	if (code == CHUBBY_OK)
		return;
	complain("chubby", chubby_code_name(code), e.message);
	done(context, false);
}

static bool read_cached(struct peer_client *c)
{
	struct chubby_contents read;
	struct chubby_error e;

	if (chubby_get(c->handle, &read, NULL, &e) != CHUBBY_OK) {
		complain("chubby", chubby_code_name(e.code), e.message);
		return false;
	}
	chubby_contents_free(&read);
	return true;
}

static bool cache_fill(struct peer_client *c)
{
	const uint64_t hits = chubby_cache_statistic(c->cell, CHUBBY_CACHE_HITS);
	const int64_t until_ns = now_ns() + CACHE_FILL_NS;

	while (chubby_cache_statistic(c->cell, CHUBBY_CACHE_HITS) == hits) {
		if (now_ns() > until_ns) {
			complain("chubby", "cache", "no read comes from it");
			return false;
		}
		if (!read_cached(c))
			return false;
	}
	return true;
}

const struct peer peer_chubby = {
	.name = "chubby",
	.open = world_open,
	.close = world_close,
	.connect = client_connect,
	.disconnect = client_disconnect,
	.start = client_start,
	.read_cached = read_cached,
	.cache_fill = cache_fill,
};
