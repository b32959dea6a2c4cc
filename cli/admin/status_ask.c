#include "admin.h"

#include <stdlib.h>

#include "base/address.h"
#include "base/check.h"
#include "base/clock.h"

#define REPLY_MAX_BYTES ((size_t)4 << 20)
/* Round trips that a question needs on a new connection, with TLS and with some to spare. */
#define QUESTION_ROUND_TRIPS 5

static void *ask(void *argument)
{
	struct asked *a = argument;
	struct request r = {.kind = MESSAGE_STATUS};

	a->began_unix_ms = clock_wall_unix_ms();
	a->answered = operator_call_server(a->o, a->server, &r, a->timeout_ns, &a->arena, &a->reply,
					   &a->error) == ERROR_OK;
	a->ended_unix_ms = clock_wall_unix_ms();
	return NULL;
}

/* Asks those that have not answered: all at once, or one after the other if the system gives no
 * threads. */
static void ask_these(struct asked asked[], uint32_t from, uint32_t to, int64_t timeout_ns)
{
	for (uint32_t i = from; i < to; i++) {
		asked[i].threaded = false;
		if (asked[i].answered)
			continue;
		asked[i].timeout_ns = timeout_ns;
		arena_release(&asked[i].arena);
		arena_init(&asked[i].arena, REPLY_MAX_BYTES);
		asked[i].threaded = pthread_create(&asked[i].thread, NULL, ask, &asked[i]) == 0;
		if (!asked[i].threaded)
			ask(&asked[i]);
	}
	for (uint32_t i = from; i < to; i++) {
		if (asked[i].threaded)
			pthread_join(asked[i].thread, NULL);
	}
}

/* Tells whether a replica was asked:
 * its answer came, from whichever address, or its address was asked. */
static bool was_asked(const struct asked asked[], uint32_t count,
		      const struct wire_replica_status *s)
{
	for (uint32_t i = 0; i < count; i++) {
		if (bytes_equal(bytes_of_text(asked[i].address), s->address))
			return true;
		if (asked[i].answered && replica_equal(asked[i].reply.status.replica, s->id))
			return true;
	}
	return false;
}

/* Adds a server. Its address comes from another process: what is none is skipped. */
static bool add(const struct cli *c, struct bytes address, struct asked *a)
{
	struct chubby_operator *o;
	struct chubby_error e;
	char *text = bytes_to_text(address);

	if (address.size == 0 || address_unix_path(address) != NULL ||
	    operator_open(text, c->settings.cell, &o, &e) != ERROR_OK) {
		free(text);
		return false;
	}
	*a = (struct asked){.o = o, .o_owned = o, .address = text};
	return true;
}

int64_t status_round_trip_ns(const struct asked asked[], uint32_t count)
{
	uint64_t longest_us = 0;

	for (uint32_t i = 0; i < count; i++) {
		const struct reply *r = &asked[i].reply;

		for (uint32_t k = 0; asked[i].answered && k < r->status.replica_count; k++) {
			if (longest_us < r->status.replicas[k].round_trip_us)
				longest_us = r->status.replicas[k].round_trip_us;
		}
	}
	/* The number comes from another process. */
	return (int64_t)(longest_us < 10000000 ? longest_us : 10000000) * NS_PER_US;
}

const struct asked *status_too_far(const struct asked asked[], uint32_t count)
{
	const struct asked *found = NULL;

	for (uint32_t i = 0; i < count; i++) {
		if (asked[i].answered &&
		    asked[i].reply.status.lease_needed_ns >
			    (found != NULL ? found->reply.status.lease_needed_ns : 0))
			found = &asked[i];
	}
	return found;
}

uint32_t status_ask(const struct cli *c, struct chubby_operator *o, int64_t timeout_ns,
		    struct asked asked[ASKED_MAX])
{
	uint32_t given = operator_server_count(o), count;
	int64_t distant_ns;

	CHECK(given <= ASKED_MAX - MEMBERS_MAX);
	for (count = 0; count < given; count++)
		asked[count] = (struct asked){
			.o = o,
			.server = count,
			.address = mem_strdup(operator_server_address(o, count)),
		};
	ask_these(asked, 0, given, timeout_ns);
	for (uint32_t i = 0; i < given; i++) {
		const struct reply *r = &asked[i].reply;

		for (uint32_t k = 0; asked[i].answered && k < r->status.replica_count; k++) {
			const struct wire_replica_status *s = &r->status.replicas[k];

			if (count < ASKED_MAX && !was_asked(asked, count, s) &&
			    add(c, s->address, &asked[count]))
				count++;
		}
	}
	ask_these(asked, given, count, timeout_ns);
	/* A silent server may only be far away. */
	distant_ns = QUESTION_ROUND_TRIPS * status_round_trip_ns(asked, count);
	if (distant_ns > timeout_ns && c->settings.timeout_ms <= 0)
		ask_these(asked, 0, count, distant_ns);
	return count;
}

void status_release(struct asked asked[], uint32_t count)
{
	for (uint32_t i = 0; i < count; i++) {
		arena_release(&asked[i].arena);
		operator_close(asked[i].o_owned);
		free(asked[i].address);
	}
}
