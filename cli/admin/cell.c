/* `chubby cell init`: makes a cell of blank replicas. admin/cell_init.h decides each step. */
#include "admin.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "admin/cell_init.h"
#include "base/address.h"
#include "support/server_list.h"
#include "base/check.h"
#include "base/clock.h"

#define REPLY_MAX_BYTES ((size_t)1 << 20)
#define INIT_TIMEOUT_DEFAULT_MS 60000
#define TRY_NS (5 * NS_PER_S)
#define AGAIN_NS (200 * NS_PER_MS)
/* Time without an answer after which the user is told what the command waits for. */
#define TELL_AFTER_NS (2 * NS_PER_S)

static struct {
	bool single;
} options;

static const struct option_row option_rows[] = {
	OPTION_FLAG(options.single, "single", "allow a single-replica cell"),
	{0},
};

struct making {
	const struct cli *cli;
	int64_t until_ns;
	uint32_t count;
	char names[MEMBERS_MAX][WIRE_ADDRESS_MAX_BYTES];
	struct cell_init init;
};

static int address_add(struct making *m, struct bytes name)
{
	struct address a;
	const char *trouble = name.size < WIRE_ADDRESS_MAX_BYTES ? address_parse(name, &a)
								 : "it is longer than 255 bytes";

	if (trouble == NULL)
		trouble = address_call_trouble(&a);
	if (trouble != NULL) {
		say("the address \"%.*s\": %s", (int)name.size, (const char *)name.data, trouble);
		return EXIT_USAGE;
	}
	if (m->count == MEMBERS_MAX) {
		say("a cell has at most %d replicas", MEMBERS_MAX);
		return EXIT_USAGE;
	}
	memcpy(m->names[m->count++], name.data, name.size);
	return 0;
}

static int name_add(struct making *m, struct bytes name)
{
	char *address = server_with_port(name);
	const int status = address_add(m, bytes_of_text(address));

	free(address);
	return status;
}

/* Reads the addresses. An argument may have several, as $CHUBBY_SERVERS does. */
static int names_read(struct making *m)
{
	for (int i = 1; i < m->cli->argument_count; i++) {
		for (const char *at = m->cli->arguments[i]; *at != '\0';) {
			const size_t size = strcspn(at, ", ");

			if (size > 0 && name_add(m, (struct bytes){(const uint8_t *)at, size}) != 0)
				return EXIT_USAGE;
			at += size > 0 ? size : 1;
		}
	}
	/* Typed on each machine, that would make several cells with one name. */
	if (m->count == 1 && !options.single) {
		say("name all replicas in one command; for a cell of one, which survives no "
		    "failure, add --single");
		return EXIT_USAGE;
	}
	if (m->count % 2 == 1)
		return 0;
	say("%s", m->count == 0 ? "name each replica: chubby cell init HOST:PORT…"
				: "an even number of replicas survives no more failures than the "
				  "odd one below it: name three or five");
	return EXIT_USAGE;
}

/* Sends a request once, over a connection that ends at once: a new replica would take an open one
 * for that of a former cell's client, and wait for it. */
static enum error send_once(const struct making *m, const char *name, const struct request *r,
			    struct arena *arena, struct reply *ret_reply,
			    struct chubby_error *ret_why)
{
	const int64_t left_ns = m->until_ns - clock_now_ns();
	struct chubby_operator *o = NULL;
	enum error e = operator_open(name, m->cli->settings.cell, &o, ret_why);

	if (e == ERROR_OK)
		e = operator_call_server(o, 0, r,
					 left_ns > NS_PER_S ? time_earlier(left_ns, TRY_NS)
							    : NS_PER_S,
					 arena, ret_reply, ret_why);
	operator_close(o);
	return e;
}

/* Sends a request until it is answered, or the time is over. Returns 0, or the exit status. */
static int send_request(const struct making *m, const char *name, const struct request *r,
			struct arena *arena, struct reply *ret_reply)
{
	const struct timespec pause = {.tv_nsec = AGAIN_NS};
	int64_t tell_ns = clock_now_ns() + TELL_AFTER_NS;
	struct chubby_error why = {0};
	enum error e;

	for (;; arena_release(arena)) {
		e = send_once(m, name, r, arena, ret_reply, &why);
		if ((e != ERROR_UNAVAILABLE && e != ERROR_NOT_MASTER && e != ERROR_CANCELLED) ||
		    clock_now_ns() >= m->until_ns)
			break;
		if (clock_now_ns() >= tell_ns) {
			say("waiting for %s: %s", name, why.message);
			tell_ns = TIME_NEVER;
		}
		nanosleep(&pause, NULL);
	}
	if (e == ERROR_OK)
		return 0;
	if (e == ERROR_UNIMPLEMENTED)
		say("%s runs an older version, so it is a member of a cell already", name);
	else if (e != ERROR_UNAVAILABLE)
		say("%s: %s", name, why.message);
	else if (r->kind == MESSAGE_INIT_CELL)
		say("%s: %s. Start it with the setting new-cell, and repeat the command", name,
		    why.message);
	else
		say("the cell is made, but has no master yet: the logs of the replicas say why "
		    "they do not reach each other");
	return error_exit_code(e);
}

static int steps_run(struct making *m)
{
	const char *names[MEMBERS_MAX];
	uint8_t random[CELL_INIT_RANDOM_BYTES];
	struct request r;
	uint32_t position;
	int status = 0;

	for (uint32_t i = 0; i < m->count; i++)
		names[i] = m->names[i];
	clock_random_bytes(random, sizeof(random));
	cell_init_begin(&m->init, m->count, names, random);
	while (status == 0 && cell_init_next(&m->init, &position, &r)) {
		struct reply reply = {0};
		struct arena arena;

		arena_init(&arena, REPLY_MAX_BYTES);
		status = send_request(m, names[position], &r, &arena, &reply);
		if (status == 0)
			cell_init_answer(&m->init, &reply, clock_wall_unix_ms());
		arena_release(&arena);
	}
	if (status != 0 || m->init.result == CELL_INIT_MADE || m->init.result == CELL_INIT_EXISTED)
		return status;
	say("%s", m->init.why);
	if (m->init.result == CELL_INIT_CHANGED)
		return error_exit_code(ERROR_BUSY);
	return m->init.result == CELL_INIT_TWICE ? EXIT_USAGE : 1;
}

/* Waits until each replica knows a master. */
static int await_master(const struct making *m)
{
	const struct request find = {.kind = MESSAGE_FIND_MASTER, .find_master.wait_ns = AGAIN_NS};
	int status = 0;

	for (uint32_t i = 0; status == 0 && i < m->count; i++) {
		struct reply reply = {0};
		struct arena arena;

		arena_init(&arena, REPLY_MAX_BYTES);
		status = send_request(m, m->names[i], &find, &arena, &reply);
		arena_release(&arena);
	}
	return status;
}

static int show(const struct making *m)
{
	const struct cell_init_replica *first = &m->init.replicas[0];
	const bool is_made = m->init.result == CELL_INIT_MADE;
	char id[2 * WIRE_CELL_ID_BYTES + 1];

	for (size_t i = 0; i < WIRE_CELL_ID_BYTES; i++)
		snprintf(id + 2 * i, 3, "%02x", first->cell_id[i]);
	if (m->cli->json)
		return print_json(json_pack("{s:s, s:s, s:b}", "cell", first->cell, "cell_id", id,
					    "made", is_made));
	fputs("the cell ", stdout);
	print_bytes(bytes_of_text(first->cell));
	if (is_made)
		printf(" is made, and serves with %u replica%s\n", m->count,
		       m->count == 1 ? "" : "s");
	else
		printf(" exists already, and serves; nothing was changed\n");
	return 0;
}

static int cell_main(const struct cli *c)
{
	const int64_t given_ms = c->settings.timeout_ms;
	struct making *m;
	int status;

	if (strcmp(c->arguments[0], "init") != 0) {
		say("chubby cell knows \"init\" only, not \"%s\"", c->arguments[0]);
		return EXIT_USAGE;
	}
	m = mem_zalloc(sizeof(*m));
	m->cli = c;
	m->until_ns = clock_now_ns() +
		      (given_ms >= 0 ? given_ms : INIT_TIMEOUT_DEFAULT_MS) * NS_PER_MS;
	status = names_read(m);
	if (status == 0)
		status = steps_run(m);
	if (status == 0)
		status = await_master(m);
	if (status == 0)
		status = show(m);
	free(m);
	return status;
}

static const struct word verb_words[] = {
	{.name = "init", .help = "make a cell of blank replicas"},
	{0},
};

const struct command command_cell = {
	.name = "cell",
	.group = "Cell",
	.synopsis = "init HOST:PORT…",
	.summary = "create a cell from uninitialized replicas",
	.details = "Start each replica with the setting new-cell = NAME, then list all their\n"
		   "client addresses here. The first becomes replica 1. All replicas must be\n"
		   "uninitialized and agree on the cell name, data format and time. It is\n"
		   "safe to interrupt, repeat or run the command concurrently. If the cell\n"
		   "already exists, the command does nothing.\n",
	.options = option_rows,
	.timeout_help = "maximum wait for the replicas (default: 1m)",
	.least = 1,
	.most = -1,
	.verbs = verb_words,
	.run = cell_main,
};
