/*
 * chubby doctor: searches for elections that are held, but have no address.
 *
 * The cell recognizes an election only by its address file. Without that file, the remaining sign
 * is a locked directory whose holder has an owner label, where candidates put their address.
 */
#include "doctor.h"

#include <stdlib.h>
#include <string.h>

#include "admin/admin.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/time.h"
#include "common/cli.h"
#include "common/election.h"

#define REPLY_MAX_BYTES ((size_t)16 << 20)
/* A new leader publishes its address within this time, even during a failover. */
#define ANNOUNCE_MS 3000

static const char advice[] =
	"if it is an election, restart its leader, and the next one publishes its address; ignore "
	"this for an ordinary lock";

struct search {
	struct chubby_operator *master;
	struct chubby_options options;
	struct chubby *cell; /* owned; NULL until a node has to be read */
	int64_t until_ns;
};

static bool ask(const struct search *s, const struct request *r, struct arena *arena,
		struct reply *ret_reply)
{
	const int64_t left_ns = s->until_ns - clock_now_ns();

	return left_ns > 0 &&
	       operator_call(s->master, r, false, left_ns, arena, ret_reply, NULL) == ERROR_OK;
}

static bool may_be_leader(const struct wire_lock_party *p)
{
	static const char plain[] = "chubby lock";

	return p->owner.size > 0 && !p->claim &&
	       (p->command.size < strlen(plain) ||
		memcmp(p->command.data, plain, strlen(plain)) != 0);
}

/* The listings exclude most locks, so a healthy cell rarely needs a session for this. */
static bool lacks_address(struct search *s, const struct wire_lock_summary *row, const char *path)
{
	const struct request r = {.kind = MESSAGE_LIST_LOCKS,
				  .list_locks = {.path = row->path, .one = true}};
	struct arena arena;
	struct reply reply;
	bool is_suspect;

	if (!row->directory || row->election || row->holders != 1 ||
	    row->longest_hold_ms < ANNOUNCE_MS)
		return false;
	arena_init(&arena, REPLY_MAX_BYTES);
	is_suspect = ask(s, &r, &arena, &reply) && reply.list_locks.count == 1 &&
		     reply.list_locks.locks[0].holder_count == 1 &&
		     may_be_leader(reply.list_locks.locks[0].holders);
	arena_release(&arena);
	return is_suspect &&
	       (s->cell != NULL || chubby_connect(&s->options, &s->cell, NULL) == CHUBBY_OK) &&
	       election_lacks_address(s->cell, path);
}

void doctor_elections(const struct asked *master, int64_t timeout_ns, doctor_reporter *report,
		      void *context)
{
	char *name = bytes_to_text(master->reply.status.cell), *root = mem_format("/ls/%s", name);
	struct search s = {master->o, chubby_options_default(), NULL, clock_now_ns() + timeout_ns};
	struct request r = {.kind = MESSAGE_LIST_LOCKS,
			    .list_locks = {.path = bytes_of_text(root),
					   .summary = true,
					   .since_unix_ms = clock_wall_unix_ms()}};
	uint8_t cursor[WIRE_CURSOR_MAX_BYTES];

	s.options.servers = master->address;
	s.options.cell = name;
	s.options.connect_ms = s.options.call_ms = timeout_ns / NS_PER_MS;
	do {
		struct reply page;
		struct arena arena;

		arena_init(&arena, REPLY_MAX_BYTES);
		if (!ask(&s, &r, &arena, &page))
			page = (struct reply){0};
		for (uint32_t i = 0; i < page.list_locks.summary_count; i++) {
			char *path = bytes_to_text(page.list_locks.summaries[i].path);

			if (lacks_address(&s, &page.list_locks.summaries[i], path))
				report(context, "elections", advice,
				       mem_format(
					       "%s is held like an election, but has no address, "
					       "so clients cannot find its leader",
					       path));
			free(path);
		}
		r.list_locks.cursor = (struct bytes){cursor, page.list_locks.next_cursor.size};
		if (r.list_locks.cursor.size > 0)
			memcpy(cursor, page.list_locks.next_cursor.data, r.list_locks.cursor.size);
		arena_release(&arena);
	} while (r.list_locks.cursor.size > 0);
	if (s.cell != NULL)
		chubby_disconnect(s.cell);
	free(root);
	free(name);
}
