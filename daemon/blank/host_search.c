#include "blank/host_search.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "admin/operator.h"
#include "base/check.h"
#include "support/log.h"

#define ASK_NS (2 * NS_PER_S)
#define PAUSE_NS (50 * NS_PER_MS)
#define PAUSES_OF_A_SERVER 10
#define REPLY_MAX_BYTES ((size_t)1 << 20)

struct cell_search {
	const char *servers, *cell, *peer_address;
	pthread_t thread;
	atomic_bool ends, is_unlisted;
	pthread_mutex_t mutex; /* guards what follows */
	bool is_found;
	uint8_t id[WIRE_CELL_ID_BYTES];
};

/* Finds out whether this replica is among the members. False: the server did not answer. */
static bool ask_members(struct cell_search *s, struct chubby_operator *o, uint32_t server,
			struct arena *arena)
{
	const struct request status = {.kind = MESSAGE_STATUS};
	struct chubby_error why = {0};
	struct reply reply = {0};
	bool is_listed = false;

	if (s->peer_address == NULL)
		return true;
	if (operator_call_server(o, server, &status, ASK_NS, arena, &reply, &why) != ERROR_OK)
		return false;
	for (uint32_t i = 0; i < reply.status.replica_count; i++)
		is_listed |= bytes_equal(reply.status.replicas[i].peer_address,
					 bytes_of_text(s->peer_address));
	if (!is_listed && !s->is_unlisted)
		log_warning("the cell %s is running, but has no member at %s: waiting for "
			    "`chubby cell resize` to add this replica",
			    s->cell, s->peer_address);
	s->is_unlisted = !is_listed;
	return true;
}

/* Asks one server, over a connection that ends at once: a new replica would take an open one for
 * that of a former cell's client. False: the servers cannot be used. */
static bool ask(struct cell_search *s, uint32_t turn)
{
	const struct request find = {.kind = MESSAGE_FIND_MASTER};
	struct chubby_operator *o = NULL;
	struct chubby_error why = {0};
	struct reply reply = {0};
	struct arena arena;

	if (operator_open(s->servers, s->cell, &o, &why) != ERROR_OK) {
		log_warning("join: %s", why.message);
		return false;
	}
	arena_init(&arena, REPLY_MAX_BYTES);
	if (operator_call_server(o, turn % operator_server_count(o), &find, ASK_NS, &arena, &reply,
				 &why) == ERROR_OK &&
	    reply.cell_id.size == sizeof(s->id) &&
	    ask_members(s, o, turn % operator_server_count(o), &arena)) {
		pthread_mutex_lock(&s->mutex);
		memcpy(s->id, reply.cell_id.data, sizeof(s->id));
		s->is_found = true;
		pthread_mutex_unlock(&s->mutex);
	}
	arena_release(&arena);
	operator_close(o);
	return true;
}

static void *search_main(void *argument)
{
	const struct timespec pause = {.tv_nsec = PAUSE_NS};
	struct cell_search *s = argument;

	for (uint32_t turn = 0; !s->ends && ask(s, turn); turn++) {
		for (int i = 0; i < PAUSES_OF_A_SERVER && !s->ends; i++)
			nanosleep(&pause, NULL);
	}
	return NULL;
}

struct cell_search *cell_search_begin(const char *servers, const char *cell,
				      const char *peer_address)
{
	struct cell_search *s = mem_zalloc(sizeof(*s));

	s->servers = servers;
	s->cell = cell;
	s->peer_address = peer_address;
	pthread_mutex_init(&s->mutex, NULL);
	CHECK(pthread_create(&s->thread, NULL, search_main, s) == 0);
	return s;
}

bool cell_search_found(struct cell_search *s, uint8_t ret_id[WIRE_CELL_ID_BYTES])
{
	bool is_found;

	if (s == NULL)
		return false;
	pthread_mutex_lock(&s->mutex);
	is_found = s->is_found;
	if (is_found)
		memcpy(ret_id, s->id, sizeof(s->id));
	pthread_mutex_unlock(&s->mutex);
	return is_found;
}

bool cell_search_is_unlisted(const struct cell_search *s)
{
	return s->is_unlisted;
}

void cell_search_end(struct cell_search *s)
{
	if (s == NULL)
		return;
	s->ends = true;
	pthread_join(s->thread, NULL);
	pthread_mutex_destroy(&s->mutex);
	free(s);
}
