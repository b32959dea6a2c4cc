/*
 * Finds out where the other replicas are, when this one knows no master. All of them may have moved
 * at once, or the members may have been told addresses at which nobody is.
 *
 * So this replica asks others on their ports for clients: at the addresses in --join, where the
 * members are by now, and where they were when this disk joined the cell. Each server answers with
 * its number, and with where it listens for replicas. That is only a hint: the server there must
 * show in its hello that it is the replica that is meant. So a wrong hint leads to nobody, and
 * never to another cell.
 *
 * A thread asks, and nothing waits for it: the last of the two to let go frees what both use.
 */
#include "replica/replica_internal.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/address.h"
#include "admin/operator.h"

/* Time without a master after which the others are asked. An election takes half a second. */
#define ASK_AFTER_NS (2 * NS_PER_S)
/* Pause between two rounds, which grows. */
#define PAUSE_FIRST_NS (1 * NS_PER_S)
#define PAUSE_MOST_NS (10 * NS_PER_S)
/* Timeout of one question: enough for a new connection with TLS to another continent. */
#define ASK_NS (3 * NS_PER_S)
#define REPLY_MAX_BYTES ((size_t)1 << 20)
#define FOUND_MAX 32

struct discovery_job {
	atomic_bool done; /* one of the two has let go */
	bool first;       /* the first since there is no master: failures are logged */
	char *from, *cell;
	uint8_t cell_id[WIRE_CELL_ID_BYTES];
	atomic_uint found_count; /* grows when the next one is written */
	struct found {
		struct replica_id replica;
		char address[WIRE_ADDRESS_MAX_BYTES + 1];
	} found[FOUND_MAX];
};

static void unref(struct discovery_job *s)
{
	if (!atomic_exchange(&s->done, true))
		return;
	free(s->from);
	free(s->cell);
	free(s);
}

/* ---- whom to ask ---------------------------------------------------------------------------- */

static bool is_listed(const char *list, const char *address)
{
	size_t size = strlen(address);

	for (const char *at = list; (at = strstr(at, address)) != NULL; at += size) {
		if ((at == list || at[-1] == ',') && (at[size] == ',' || at[size] == '\0'))
			return true;
	}
	return false;
}

static void list_add(char **list, const char *address)
{
	char *longer;

	if (address[0] == '\0' || is_listed(*list, address))
		return;
	longer = mem_format("%s%s%s", *list, (*list)[0] != '\0' ? "," : "", address);
	free(*list);
	*list = longer;
}

char *replica_other_addresses(const struct replica *r)
{
	uint32_t count;
	const struct engine_member *members = engine_members(r->engine, &count);
	char *list = mem_strdup(r->config->join != NULL ? r->config->join : "");

	for (uint32_t i = 0; i < count; i++) {
		if (!replica_equal(members[i].replica, r->identity->self))
			list_add(&list, members[i].address);
	}
	for (uint32_t i = 0; i < r->identity->member_count; i++) {
		if (!replica_equal(r->identity->members[i].replica, r->identity->self))
			list_add(&list, r->identity->members[i].address);
	}
	return list;
}

/* ---- the thread ----------------------------------------------------------------------------- */

/* Keeps what a server says of itself. A server of another cell may have taken the place of a
 * replica, and does not count. */
static void take(struct discovery_job *s, const struct reply *r)
{
	uint32_t count = atomic_load(&s->found_count);
	struct bytes address = r->status.listens_at;
	struct found *f = &s->found[count];

	if (count == FOUND_MAX || address.size == 0 ||
	    !bytes_equal(r->cell_id, (struct bytes){s->cell_id, sizeof(s->cell_id)}))
		return;
	f->replica = r->status.replica;
	snprintf(f->address, sizeof(f->address), "%.*s", (int)address.size,
		 (const char *)address.data);
	atomic_store(&s->found_count, count + 1);
}

static void *discovery_main(void *job)
{
	const struct request question = {.kind = MESSAGE_STATUS};
	struct discovery_job *s = job;
	struct chubby_operator *o = NULL;
	struct chubby_error why;
	struct arena arena;

	if (operator_open(s->from, s->cell, &o, &why) != ERROR_OK) {
		log_write(s->first ? LOG_LEVEL_WARNING : LOG_LEVEL_DEBUG,
			  "the other replicas cannot be asked where they are: %s", why.message);
		unref(s);
		return NULL;
	}
	arena_init(&arena, REPLY_MAX_BYTES);
	for (uint32_t i = 0; i < operator_server_count(o) && !atomic_load(&s->done); i++) {
		struct reply reply = {0};

		if (operator_call_server(o, i, &question, ASK_NS, &arena, &reply, &why) == ERROR_OK)
			take(s, &reply);
		else
			log_debug("%s does not say where it is: %s", operator_server_address(o, i),
				  why.message);
		arena_release(&arena);
	}
	operator_close(o);
	unref(s);
	return NULL;
}

/* ---- the loop's side ------------------------------------------------------------------------ */

static struct discovery_job *begin(const struct replica *r)
{
	const struct cell_meta own = {.cell_id_high = r->identity->cell_id_high,
				      .cell_id_low = r->identity->cell_id_low};
	struct discovery_job *s = mem_zalloc(sizeof(*s));

	s->from = replica_other_addresses(r);
	s->cell = mem_strdup(r->identity->cell_name);
	s->first = r->discovery.pause_ns == 0;
	master_cell_id(&own, s->cell_id);
	if (s->from[0] == '\0' || !thread_begin(discovery_main, s, NULL))
		atomic_store(&s->done, true);
	return s;
}

/* Passes a hint on. It may come from a replica that is no member here, and knows newer members. */
static void use_hint(struct replica *r, const struct found *f)
{
	struct bytes address = bytes_of_text(f->address);

	if (replica_equal(f->replica, r->identity->self) ||
	    net_peer_hint(r->net, f->replica, address))
		return;
	engine_peer_found_at(r->engine, replica_time(), f->replica, address);
	replica_answer(r);
}

void discovery_turn(struct replica *r, int64_t now_ns)
{
	struct discovery *d = &r->discovery;

	if (d->job != NULL) {
		/* Read this before the count, so that the last results are not missed. */
		bool over = atomic_load(&d->job->done);

		while (d->taken < atomic_load(&d->job->found_count))
			use_hint(r, &d->job->found[d->taken++]);
		if (!over)
			return;
		discovery_end(r);
		d->next_ns = now_ns + PAUSE_FIRST_NS + d->pause_ns;
		d->pause_ns = time_earlier(PAUSE_FIRST_NS + 2 * d->pause_ns, PAUSE_MOST_NS);
	}
	if (r->master_changes.master.n != 0 || r->storage_failed) {
		d->pause_ns = 0;
		d->next_ns = 0;
	} else if (now_ns >= r->master_changes.since_ns + ASK_AFTER_NS && now_ns >= d->next_ns) {
		d->taken = 0;
		d->job = begin(r);
	}
}

void discovery_end(struct replica *r)
{
	if (r->discovery.job != NULL)
		unref(r->discovery.job);
	r->discovery.job = NULL;
}
