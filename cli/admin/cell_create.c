#include "cell_create.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "admin/cell_init.h"
#include "base/check.h"
#include "base/clock.h"
#include "cell_upload.h"

#define ELECTION_POLL_NS (500 * NS_PER_MS)

struct creation {
	struct cell_calls *calls;
	const struct create_options *options;
	struct cell_init init;
	struct upload_source backup;
	bool has_warned[MEMBERS_MAX];
	char *wait_warning; /* owned; all replicas derive the same one from the backup */
};

static enum wire_init_source source_kind(const struct create_options *o)
{
	if (o->from_backup == NULL)
		return o->empty ? WIRE_SOURCE_EMPTY : WIRE_SOURCE_DEFAULT;
	return strcmp(o->from_backup, "latest") == 0 ? WIRE_SOURCE_LATEST : WIRE_SOURCE_FILE;
}

static void use_latest(struct creation *m)
{
	const struct wire_stored_backup *b = &m->init.latest;
	char taken[UTC_TEXT_BYTES];

	if (m->backup.digest != b->digest)
		say("restoring the backup of %s (revision %" PRIu64 ") from %s",
		    utc_format(b->taken_unix_ms, UTC_ISO, taken, sizeof(taken)), b->revision,
		    m->calls->names[m->init.supplier]);
	m->backup = (struct upload_source){-1, m->init.supplier, b->digest, b->total_bytes};
}

static int step_run(struct creation *m, uint32_t position, struct request r)
{
	struct reply reply = {0};
	struct arena arena;
	int status;

	arena_init(&arena, CELL_REPLY_MAX_BYTES);
	if (r.init_cell.step == WIRE_INIT_STAGE) {
		if (m->init.source.kind == WIRE_SOURCE_LATEST)
			use_latest(m);
		r.init_cell.rename = m->options->rename;
		status = upload_run(m->calls, &m->backup, position, r, &arena, &reply);
	} else {
		status = cell_call(m->calls, position, &r, &arena, &reply);
	}
	if (status == 0 && reply.init_cell.backup_warning.size > 0 &&
	    r.init_cell.step == WIRE_INIT_STAGE) {
		free(m->wait_warning);
		m->wait_warning = bytes_to_text(reply.init_cell.backup_warning);
	} else if (status == 0 && reply.init_cell.backup_warning.size > 0 &&
		   !m->has_warned[position]) {
		say("warning: %s: %.*s", m->calls->names[position],
		    (int)reply.init_cell.backup_warning.size,
		    (const char *)reply.init_cell.backup_warning.data);
		m->has_warned[position] = true;
	}
	if (status == 0)
		cell_init_answer(&m->init, &reply, clock_wall_unix_ms());
	arena_release(&arena);
	return status;
}

/* If most replicas are members and the others will join, only an election can be missing. */
static bool await_quorum(struct creation *m)
{
	const struct timespec pause = {.tv_nsec = ELECTION_POLL_NS};
	uint32_t members = 0, joining = 0;

	for (uint32_t i = 0; i < m->init.count; i++) {
		const struct cell_init_replica *r = &m->init.replicas[i];

		members += r->state == WIRE_INIT_MEMBER;
		joining += r->state == WIRE_INIT_BLANK && r->will_join;
	}
	while (!cell_serves(m->calls)) {
		if (joining == 0 || joining > members || members + joining < m->init.count ||
		    clock_now_ns() >= m->calls->until_ns)
			return false;
		nanosleep(&pause, NULL);
	}
	return true;
}

static int conclude(struct creation *m)
{
	const enum cell_init_result result = m->init.result;
	struct cell_calls *c = m->calls;

	if (result == CELL_INIT_MADE || result == CELL_INIT_EXISTED) {
		memcpy(c->cell, m->init.replicas[0].cell, sizeof(c->cell));
		memcpy(c->cell_id, m->init.replicas[0].cell_id, sizeof(c->cell_id));
		return cell_await_master(c);
	}
	if (result == CELL_INIT_BESIDE_CELL && c->accepts_quorum && await_quorum(m))
		return CELL_SERVES;
	say("%s", m->init.why);
	if (result == CELL_INIT_CHANGED)
		return error_exit_code(ERROR_BUSY);
	return result == CELL_INIT_TWICE ? EXIT_USAGE : 1;
}

static int steps_run(struct creation *m)
{
	const struct cell_init_source source = {
		.kind = source_kind(m->options),
		.digest = m->backup.digest,
		.tokens_above = m->options->above,
		.lock_wait_ms = m->options->lock_wait_ms >= 0 ? m->options->lock_wait_ms
							      : CELL_PLAN_LOCK_WAIT_DEFAULT_MS,
	};
	struct cell_calls *c = m->calls;
	uint8_t random[CELL_INIT_RANDOM_BYTES];
	const char *names[MEMBERS_MAX];
	struct request r;
	uint32_t position;
	int status = 0;

	for (uint32_t i = 0; i < c->count; i++)
		names[i] = c->names[i];
	clock_random_bytes(random, sizeof(random));
	cell_init_begin(&m->init, c->count, names, source, random);
	c->until_ns = clock_now_ns() + c->timeout_ns;
	c->is_restore = m->options->from_backup != NULL;
	c->accepts_quorum = !c->is_restore;
	while (status == 0 && cell_init_next(&m->init, &position, &r)) {
		/* A command that creates the cell confirms that every replica works. */
		c->accepts_quorum &= r.init_cell.step != WIRE_INIT_MAKE;
		status = step_run(m, position, r);
	}
	if (status == 0)
		status = conclude(m);
	return status == CELL_SERVES ? 0 : status;
}

/* Reports the wait of the plan that was carried out, which another command may have drawn. */
static void tell_lock_wait(const struct creation *m)
{
	const struct cell_plan *p = &m->init.plan;

	if (m->init.result != CELL_INIT_MADE || p->backup_digest == 0)
		return;
	if (p->format < CELL_PLAN_FORMAT_LOCK_WAIT && m->options->lock_wait_ms != 0)
		say("warning: these replicas are too old for --lock-wait, and grant locks at once");
	else if (p->format >= CELL_PLAN_FORMAT_LOCK_WAIT && p->lock_wait_ms > 0)
		say("the cell grants no locks in its first %g s, so that earlier holders can stop",
		    (double)p->lock_wait_ms / 1000);
	else if (m->options->lock_wait_ms != 0)
		say("warning: this restore was begun with --lock-wait 0, so the cell "
		    "grants locks at once");
}

static int show(const struct creation *m)
{
	const struct cell_calls *c = m->calls;
	const bool is_made = m->init.result == CELL_INIT_MADE;
	char id[2 * WIRE_CELL_ID_BYTES + 1], digest[17];

	for (size_t i = 0; i < WIRE_CELL_ID_BYTES; i++)
		snprintf(id + 2 * i, 3, "%02x", c->cell_id[i]);
	snprintf(digest, sizeof(digest), "%016" PRIx64, m->init.source.digest);
	if (c->cli->json)
		return print_json(json_pack("{s:s, s:s, s:b, s:s*}", "cell", c->cell, "cell_id", id,
					    "made", is_made, "backup_digest",
					    c->is_restore ? digest : NULL));
	fputs("the cell ", stdout);
	print_bytes(bytes_of_text(c->cell));
	if (c->is_restore)
		printf(" %s restored from the backup with digest %s",
		       is_made ? "is" : "was already", digest);
	else
		fputs(is_made ? " is made" : " exists already", stdout);
	if (is_made)
		printf(", and serves with %u replica%s\n", c->count, c->count == 1 ? "" : "s");
	else
		printf(", and serves; nothing was changed\n");
	return 0;
}

int cell_create(struct cell_calls *calls, const struct create_options *options)
{
	struct creation *m = mem_zalloc(sizeof(*m));
	int status = 0;

	m->calls = calls;
	m->options = options;
	m->backup.fd = -1;
	if (source_kind(options) == WIRE_SOURCE_FILE)
		status = upload_source_open(options->from_backup, &m->backup);
	if (status == 0)
		status = steps_run(m);
	if (status == 0)
		status = show(m);
	if (status == 0)
		tell_lock_wait(m);
	if (m->wait_warning != NULL)
		say("warning: %s", m->wait_warning);
	free(m->wait_warning);
	if (m->backup.fd >= 0)
		close(m->backup.fd);
	free(m);
	return status;
}
