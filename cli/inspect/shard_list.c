/* chubby shards PATH, and chubby shard-of: who holds which shard. */
#include "inspect.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "recipes/shards.h"

/* Reads how many shards the group has. Returns 0, or an exit code after a message. */
static int count_read(struct chubby *cell, const char *path, uint32_t *ret_count)
{
	char *file = mem_format("%s/" SHARDS_NUMBER_FILE, path);
	struct chubby_contents contents = {0};
	struct chubby_error e;
	enum chubby_code code = chubby_read(cell, file, &contents, NULL, &e);

	if (code == CHUBBY_OK && (*ret_count = shards_number_parse(contents.data)) == 0) {
		code = CHUBBY_WRONG_KIND;
		say("%s does not contain a shard count from 1 to %d", file,
		    CHUBBY_SHARDS_MAX_COUNT);
	} else if (code == CHUBBY_NOT_FOUND) {
		say("there is no group of shards at %s; `chubby shards PATH N -- COMMAND` "
		    "creates one",
		    path);
	} else if (code != CHUBBY_OK) {
		(void)failure(&e);
	}
	chubby_contents_free(&contents);
	free(file);
	return error_exit_code((enum error)code);
}

/* Returns NULL if nobody may work on the shard. */
static const struct wire_lock_party *holder_of(const struct wire_lock_status *l)
{
	return l->holder_count > 0 ? &l->holders[0] : NULL;
}

static const char *state_of(const struct wire_lock_status *l)
{
	if (holder_of(l) != NULL)
		return l->waiter_count > 0 ? "moving" : "held";
	return l->lock_delay_ns > 0 ? "lock-delay" : "free";
}

static json_t *json_of_shard(uint32_t shard, const struct whole_lock *lock)
{
	const struct wire_lock_party *p = holder_of(&lock->status);

	return json_pack("{s:I, s:s, s:o, s:o, s:o}", "shard", (json_int_t)shard, "state",
			 state_of(&lock->status), "address",
			 p != NULL ? json_of_bytes(p->owner) : json_null(), "token",
			 p != NULL ? json_integer((json_int_t)p->fencing_token) : json_null(),
			 "holder",
			 p != NULL ? json_of_party(p, lock->now_unix_ms, true) : json_null());
}

/* ---- the whole group ------------------------------------------------------------------------ */

struct group {
	const struct cli *cli;
	struct chubby_operator *operator;
	struct arena arena;
	uint32_t count, unheld;
	struct chubby_dir listing, failing;
	struct whole_lock gate;
	size_t member_count;
	const char *names[CHUBBY_SHARDS_MAX_WORKERS]; /* they point into the listing */
	uint32_t members[CHUBBY_SHARDS_MAX_COUNT];
	struct whole_lock locks[CHUBBY_SHARDS_MAX_COUNT]; /* they point into the arena */
};

static int members_read(struct group *g, struct chubby *cell)
{
	char *path = mem_format("%s/" SHARDS_MEMBERS, g->cli->arguments[0]);
	struct chubby_assignment *assignment = NULL;
	struct chubby_handle *h;
	struct chubby_error e;
	enum chubby_code code = chubby_open(cell, path, CHUBBY_READ, NULL, 0, &h, NULL, &e);

	free(path);
	if (code == CHUBBY_OK)
		code = chubby_read_dir(h, &g->listing, &e);
	g->member_count = shards_members(&g->listing, g->names);
	if (g->member_count > 0)
		code = chubby_assignment_new(g->count, &assignment, &e);
	if (assignment != NULL)
		code = chubby_assignment_compute(assignment, g->names, g->member_count, g->members,
						 &e);
	chubby_assignment_free(assignment);
	return code == CHUBBY_OK || code == CHUBBY_NOT_FOUND ? 0 : failure(&e);
}

static int failing_read(struct group *g, struct chubby *cell)
{
	char *path = mem_format("%s/" SHARDS_FAILING, g->cli->arguments[0]);
	struct chubby_handle *h;
	struct chubby_error e;
	enum chubby_code code = chubby_open(cell, path, CHUBBY_READ, NULL, 0, &h, NULL, &e);

	free(path);
	if (code == CHUBBY_OK)
		code = chubby_read_dir(h, &g->failing, &e);
	/* Workers also continue if the directory is missing or unusable. */
	return shards_may_retry(code) ? failure(&e) : 0;
}

/* Returns the names of the failing workers that are still members, or of those that are not. */
static json_t *failing_names(const struct group *g, bool are_members)
{
	json_t *names = json_array();

	for (size_t i = 0; i < g->failing.count; i++) {
		const struct chubby_dir_entry *e = &g->failing.entries[i];

		if (e->stat.ephemeral && shards_is_listed(&g->listing, e->name) == are_members)
			json_array_append_new(names, json_of_bytes(bytes_of_text(e->name)));
	}
	return names;
}

static json_t *waiting_names(const struct group *g)
{
	const struct wire_lock_status *l = &g->gate.status;
	json_t *names = json_array();

	for (size_t i = 0; i < l->waiter_count; i++) {
		char *name = bytes_to_text(l->waiters[i].owner);

		if (!shards_is_listed(&g->listing, name))
			json_array_append_new(names, json_of_bytes(l->waiters[i].owner));
		free(name);
	}
	return names;
}

/* Prints one line for each name, and frees the array. */
static void names_print(json_t *names, const char *state)
{
	for (size_t i = 0; i < json_array_size(names); i++) {
		printf("worker ");
		print_bytes(bytes_of_text(json_string_value(json_array_get(names, i))));
		printf(" %s\n", state);
	}
	json_decref(names);
}

static int lock_note(const struct lock_walk *w, const struct wire_lock_status *l)
{
	char *path = bytes_to_text(l->path);
	const char *slash = strrchr(path, '/');
	const uint32_t shard = slash != NULL ? shard_name_parse(slash + 1) : UINT32_MAX;
	struct group *g = w->context;
	struct whole_lock *lock = shard < g->count ? &g->locks[shard] : NULL;
	int status = 0;

	if (slash != NULL && strcmp(slash + 1, SHARDS_GATE) == 0)
		lock = &g->gate;
	if (lock != NULL && same_node((struct bytes){l->path.data, (size_t)(slash - path)},
				      bytes_of_text(w->path))) {
		status = lock_complete(g->cli, g->operator, l, &g->arena, lock);
		lock->now_unix_ms = w->now_unix_ms;
	}
	free(path);
	return status;
}

static int group_read(struct group *g)
{
	struct lock_walk walk = {.path = g->cli->arguments[0], .visit = lock_note, .context = g};
	struct chubby *cell;
	int status = cell_connect(g->cli, &cell);

	if (status != 0)
		return status;
	status = count_read(cell, walk.path, &g->count);
	if (status == 0)
		status = members_read(g, cell);
	if (status == 0)
		status = failing_read(g, cell);
	chubby_disconnect(cell);
	if (status == 0)
		status = operator_connect(g->cli, &g->operator);
	if (status != 0)
		return status;
	status = locks_walk(g->cli, g->operator, & walk);
	operator_close(g->operator);
	for (uint32_t k = 0; k < g->count; k++)
		g->unheld += holder_of(&g->locks[k].status) == NULL;
	return status;
}

static int group_print_json(const struct group *g)
{
	json_t *workers = json_array(), *shards = json_array();

	for (size_t i = 0; i < g->member_count; i++)
		json_array_append_new(workers, json_of_bytes(bytes_of_text(g->names[i])));
	for (uint32_t k = 0; k < g->count; k++) {
		json_t *j = json_of_shard(k, &g->locks[k]);

		json_object_set(j, "assigned",
				g->member_count > 0 ? json_array_get(workers, g->members[k])
						    : json_null());
		json_array_append_new(shards, j);
	}
	return print_json(json_pack("{s:o, s:I, s:I, s:o, s:o, s:o, s:o, s:o}", "path",
				    json_of_bytes(bytes_of_text(g->cli->arguments[0])), "count",
				    (json_int_t)g->count, "unheld", (json_int_t)g->unheld,
				    "workers", workers, "shards", shards, "waiting",
				    waiting_names(g), "failing", failing_names(g, true), "aside",
				    failing_names(g, false)));
}

static void group_print(const struct group *g)
{
	static const struct column columns[] = {
		{.heading = "shard", .right = true}, {.heading = "state", .gap = 1},
		{.heading = "holder", .gap = 1},     {.heading = "for", .right = true, .gap = 1},
		{.heading = "token", .gap = 1},      {.heading = "assigned to", .gap = 1},
	};
	struct table t;

	print_bytes(bytes_of_text(g->cli->arguments[0]));
	printf(": %" PRIu32 " shard%s, %zu worker%s; %" PRIu32 " without a holder\n", g->count,
	       g->count == 1 ? "" : "s", g->member_count, g->member_count == 1 ? "" : "s",
	       g->unheld);
	table_begin(&t, columns, sizeof(columns) / sizeof(columns[0]));
	for (uint32_t k = 0; k < g->count; k++) {
		const struct wire_lock_party *p = holder_of(&g->locks[k].status);
		char age[32];

		fprintf(t.rows, "%" PRIu32 "\t%s\t", k, state_of(&g->locks[k].status));
		if (p != NULL) {
			age_format(g->locks[k].now_unix_ms - p->since_unix_ms, age, sizeof(age));
			fprint_bytes(t.rows, p->owner);
			fprintf(t.rows, "\t%s\t%" PRIu64 "\t", age, p->fencing_token);
		} else {
			fprintf(t.rows, "-\t-\t-\t");
		}
		fprint_bytes(t.rows,
			     bytes_of_text(g->member_count > 0 ? g->names[g->members[k]] : "-"));
		fputc('\n', t.rows);
	}
	table_end(&t);
	names_print(failing_names(g, true), "keeps failing; see its log");
	names_print(failing_names(g, false),
		    "has stepped aside because it keeps failing; see its log");
	names_print(waiting_names(g), "is waiting to join");
}

int shards_show(const struct cli *c)
{
	struct group *g = mem_zalloc(sizeof(*g));
	int status;

	g->cli = c;
	lock_arena_init(&g->arena);
	status = group_read(g);
	if (status == 0 && c->json)
		status = group_print_json(g);
	else if (status == 0)
		group_print(g);
	if (status == 0 && g->unheld > 0)
		status = EXIT_NOBODY;
	chubby_dir_free(&g->listing);
	chubby_dir_free(&g->failing);
	arena_release(&g->arena);
	free(g);
	return status;
}

/* ---- one key -------------------------------------------------------------------------------- */

static int shard_print(const struct cli *c, uint32_t shard, const struct whole_lock *lock)
{
	const struct wire_lock_party *p = holder_of(&lock->status);

	if (c->json) {
		json_t *j = json_of_shard(shard, lock);

		json_object_set_new(j, "path", json_of_bytes(bytes_of_text(c->arguments[0])));
		return print_json(j) != 0 ? 1 : p != NULL ? 0 : EXIT_NOBODY;
	}
	printf("%" PRIu32 "%s", shard, p != NULL ? " " : "");
	if (p != NULL)
		print_bytes(p->owner);
	putchar('\n');
	if (p != NULL)
		return 0;
	(void)fflush(stdout); /* the message is to stand behind the answer */
	say("%s: nobody holds shard %" PRIu32, c->arguments[0], shard);
	return EXIT_NOBODY;
}

static int shard_show(const struct cli *c, uint32_t shard)
{
	struct chubby_operator *o;
	struct whole_lock lock;
	struct arena arena;
	int status = operator_connect(c, &o);
	char *path;

	if (status != 0)
		return status;
	path = mem_format("%s/" SHARD_PREFIX "%" PRIu32, c->arguments[0], shard);
	lock_arena_init(&arena);
	status = lock_fetch(c, o, bytes_of_text(path), &arena, &lock);
	operator_close(o);
	if (status == 0)
		status = shard_print(c, shard, &lock);
	arena_release(&arena);
	free(path);
	return status;
}

static int shard_of_main(const struct cli *c)
{
	const char *key = c->arguments[1];
	uint32_t count = 0, shard;
	struct chubby *cell;
	int status = cell_connect(c, &cell);

	if (status != 0)
		return status;
	status = count_read(cell, c->arguments[0], &count);
	chubby_disconnect(cell);
	if (status != 0)
		return status;
	CHECK(chubby_shard_of(key, strlen(key), count, &shard, NULL) == CHUBBY_OK);
	return shard_show(c, shard);
}

const struct command command_shard_of = {
	.name = "shard-of",
	.group = "Recipes",
	.synopsis = "PATH KEY",
	.summary = "print a key's shard and its holder's address",
	.details = "If the shard has no holder, prints only its number and exits with 1.\n",
	.least = 2,
	.most = 2,
	.completes = {ARGUMENT_PATH},
	.run = shard_of_main,
};
