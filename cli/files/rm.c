/*
 * chubby rm: removes a node, and with -r all that is below it, children first.
 *
 * Nodes are deleted in batches, each in one instant. The cell deletes no node whose lock is held,
 * however late it was granted: such a node leaves its batch and stays,
 * and so do the directories above it. An election that stays keeps its leader's address.
 */
#include "files.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "common/election.h"

#define PURGE_ARENA_BYTES ((size_t)1 << 20)

static struct {
	bool recursive, if_unused;
} options;

static const struct option_row option_rows[] = {
	OPTION_FLAG(options.recursive, "recursive",
		    "also remove all descendants, except locked nodes", .letter = 'r'),
	OPTION_FLAG(options.if_unused, "if-unused",
		    "remove only an empty lock file that is not in use"),
	{0},
};

struct removal {
	const struct cli *cli;
	struct chubby *cell;
	uint64_t removed, held; /* nodes */
	int status;             /* of the first node that has to stay */
	bool over;              /* the cell does not answer any more */
};

struct batch {
	bool stays; /* one of these nodes stays, or one of an earlier batch */
	size_t count;
	char *paths[CHUBBY_MULTI_MAX_OPS]; /* owned */
};

static void batch_drop(struct batch *b, size_t i)
{
	free(b->paths[i]);
	b->paths[i] = b->paths[--b->count];
}

/* Says why a node stays. Returns false if it does not, since somebody else removed it meanwhile. */
static bool node_stays(struct removal *r, const char *path, const struct chubby_error *e)
{
	int status = error_exit_code((enum error)e->code);

	if (e->code == CHUBBY_NOT_FOUND || e->code == CHUBBY_HANDLE_STALE)
		return false;
	if (e->code == CHUBBY_LOCK_HELD) {
		r->held++;
		say("%s stays: its lock is held or in lock-delay, or workers wait for it "
		    "(see `chubby who`)",
		    path);
	} else if (e->code == CHUBBY_WRONG_KIND) {
		say("%s stays: it is a znode, which only ZooKeeper's clients change", path);
	} else {
		say("%s stays: %s", path, chubby_code_text(e->code));
	}
	if (r->status == 0)
		r->status = status;
	return true;
}

/* Ends the removal with an error that is not about one node, and says it once. */
static void removal_end(struct removal *r, const struct chubby_error *e)
{
	if (!r->over)
		r->status = failure(e);
	r->over = true;
}

/* Deletes what can be deleted. A node that makes the batch fail leaves it, one each time. */
static void batch_remove(struct removal *r, struct batch *b)
{
	while (b->count > 0 && !r->over) {
		struct chubby_op ops[CHUBBY_MULTI_MAX_OPS] = {{.kind = 0}};
		size_t failed = CHUBBY_MULTI_NO_OP;
		struct chubby_error e;

		for (size_t i = 0; i < b->count; i++)
			ops[i] = (struct chubby_op){.kind = CHUBBY_OP_DELETE, .path = b->paths[i]};
		if (chubby_multi(r->cell, ops, b->count, NULL, &failed, &e) == CHUBBY_OK) {
			r->removed += b->count;
			break;
		}
		if (failed >= b->count) {
			removal_end(r, &e);
			b->stays = true;
			break;
		}
		b->stays |= node_stays(r, b->paths[failed], &e);
		batch_drop(b, failed);
	}
	while (b->count > 0)
		batch_drop(b, 0);
}

static void batch_add(struct removal *r, struct batch *b, char *path)
{
	b->paths[b->count++] = path;
	if (b->count == CHUBBY_MULTI_MAX_OPS)
		batch_remove(r, b);
}

/* Lists a directory. Returns false if it stays. One that is gone has no children any more. */
static bool list(struct removal *r, const char *path, struct chubby_dir *ret_dir)
{
	struct chubby_handle *h;
	struct chubby_error e;
	bool listed = false;

	if (chubby_open(r->cell, path, CHUBBY_READ, NULL, 0, &h, NULL, &e) == CHUBBY_OK) {
		listed = chubby_read_dir(h, ret_dir, &e) == CHUBBY_OK;
		chubby_close_start(h);
	}
	if (listed)
		return true;
	if (e.code != CHUBBY_SESSION_EXPIRED && e.code != CHUBBY_UNAVAILABLE)
		return !node_stays(r, path, &e);
	removal_end(r, &e);
	return false;
}

/* Has the master delete all znodes below a root, batch by batch. */
static bool znodes_purge(struct removal *r, struct chubby_operator *o, const char *path,
			 struct chubby_error *ret_error)
{
	const struct request q = {.kind = MESSAGE_PRUNE,
				  .prune = {.path = bytes_of_text(path), .znodes = true}};
	enum error error;
	uint32_t count;

	do {
		struct arena arena;
		struct reply reply;

		arena_init(&arena, PURGE_ARENA_BYTES);
		error = operator_call(o, &q, false, timeout_ms(r->cli) * NS_PER_MS, &arena, &reply,
				      ret_error);
		count = error == ERROR_OK ? reply.prune.batch.counts[PRUNE_REMOVED] : 0;
		r->removed += count;
		arena_release(&arena);
	} while (count > 0);
	return error == ERROR_OK;
}

/* The text of BUSY is about locks, and the master may name the lesser role that pruning needs. */
static const char *purge_reason(const struct chubby_error *e)
{
	const char *detail = strstr(e->message, ": ");

	if (e->code == CHUBBY_PERMISSION_DENIED)
		return "it is a znode, and removing a root of znodes needs the role administer";
	return e->code == CHUBBY_BUSY && detail != NULL ? detail + 2 : e->message;
}

/* Removes a root of znodes that is no longer used. Returns false if the znode stays. */
static bool znodes_remove(struct removal *r, const char *path)
{
	struct chubby_operator *o;
	struct chubby_handle *h;
	struct chubby_error e;
	const int status = operator_connect(r->cli, &o);
	bool is_removed = false;

	if (status != 0) {
		r->status = status;
		return false;
	}
	if (znodes_purge(r, o, path, &e) &&
	    chubby_open(r->cell, path, CHUBBY_WRITE, NULL, 0, &h, NULL, &e) == CHUBBY_OK) {
		is_removed = chubby_delete(h, &e) == CHUBBY_OK;
		chubby_close_start(h);
	}
	operator_close(o);
	r->removed += is_removed;
	if (is_removed || e.code == CHUBBY_NOT_FOUND)
		return true;
	if (e.code == CHUBBY_UNAVAILABLE || e.code == CHUBBY_SESSION_EXPIRED) {
		removal_end(r, &e);
		return false;
	}
	if (e.code == CHUBBY_WRONG_KIND)
		return !node_stays(r, path, &e);
	say("%s stays: %s", path, purge_reason(&e));
	if (r->status == 0)
		r->status = error_exit_code(ERROR_WRONG_KIND);
	return false;
}

/* Deletes a leader's address only together with the directory, which the cell refuses while the
 * election is held. Returns false if they stay. */
static bool election_remove(struct removal *r, const char *path, const char *address)
{
	const struct chubby_op ops[] = {{.kind = CHUBBY_OP_DELETE, .path = address},
					{.kind = CHUBBY_OP_DELETE, .path = path}};
	size_t failed = CHUBBY_MULTI_NO_OP;
	struct chubby_error e;

	if (chubby_multi(r->cell, ops, 2, NULL, &failed, &e) == CHUBBY_OK) {
		r->removed += 2;
		return true;
	}
	if (failed < 2)
		return !node_stays(r, ops[failed].path, &e);
	removal_end(r, &e);
	return false;
}

/* Removes what is in a directory. Returns false if something stays. Paths are at most 128 names
 * deep, and so is this recursion. */
static bool empty(struct removal *r, const char *path)
{
	struct batch *b = mem_zalloc(sizeof(*b));
	struct chubby_dir dir = {0};
	char *address = NULL;
	bool all;

	b->stays = !list(r, path, &dir);

	for (size_t i = 0; i < dir.count && !r->over; i++) {
		char *child = mem_format("%s/%s", path, dir.entries[i].name);

		if (dir.entries[i].stat.kind == CHUBBY_ZNODE) {
			b->stays |= !znodes_remove(r, child);
			free(child);
			continue;
		}
		if (dir.entries[i].stat.kind == CHUBBY_DIR && !empty(r, child)) {
			free(child);
			b->stays = true;
			continue;
		}
		if (dir.entries[i].stat.ephemeral &&
		    strcmp(dir.entries[i].name, ELECTION_ADDRESS_NAME) == 0)
			address = child;
		else
			batch_add(r, b, child);
	}
	batch_remove(r, b);
	all = !b->stays && !r->over && (address == NULL || election_remove(r, path, address));
	free(address);
	chubby_dir_free(&dir);
	free(b);
	return all;
}

static int remove_all(struct removal *r, const char *path)
{
	struct batch *b = mem_zalloc(sizeof(*b));
	struct chubby_handle *h;
	struct chubby_error e;
	struct chubby_stat s;

	/* Only for the named node it is an error if it is not there. */
	if (chubby_open(r->cell, path, CHUBBY_READ, NULL, 0, &h, NULL, &e) != CHUBBY_OK ||
	    chubby_stat(h, &s, &e) != CHUBBY_OK) {
		r->status = failure(&e);
	} else {
		chubby_close_start(h);
		if (s.kind == CHUBBY_ZNODE) {
			(void)znodes_remove(r, path);
		} else if (s.kind != CHUBBY_DIR || empty(r, path)) {
			batch_add(r, b, mem_strdup(path));
			batch_remove(r, b);
		}
	}
	free(b);
	return r->status;
}

/* Tells whether the path is "/ls/CELL". The root stays, and nobody means to empty it. */
static bool is_root(const char *path)
{
	size_t size;

	if (strncmp(path, "/ls/", 4) != 0)
		return false;
	size = 4 + strcspn(path + 4, "/");
	return path[size] == '\0' || path[size + 1] == '\0';
}

static int remove_tree(const struct cli *c, const char *path)
{
	struct removal r = {.cli = c};
	int status;

	if (is_root(path)) {
		say("%s: the cell's root stays; name what to remove", path);
		return EXIT_USAGE;
	}
	status = cell_connect(c, &r.cell);
	if (status != 0)
		return status;
	status = remove_all(&r, path);
	chubby_disconnect(r.cell);
	if (c->json && (status == 0 || r.removed > 0 || r.held > 0) &&
	    print_json(json_pack("{s:s, s:I, s:I}", "path", path, "removed", (json_int_t)r.removed,
				 "held", (json_int_t)r.held)) != 0)
		return 1;
	return status;
}

static bool is_job(const char *path)
{
	const char *batch = strrchr(path, '/');
	int end = 0;

	while (batch > path && *--batch != '/')
		;
	(void)sscanf(batch, "/batch-%*20[0-9]/job-%*20[0-9]%n", &end);
	return end > 0 && batch[end] == '\0';
}

/* Workers take a failed job again at once, so its lock is hardly ever free. But they only try that
 * lock, and who waits for it comes before them. */
static enum chubby_code job_delete(const struct cli *c, struct chubby_handle *h,
				   struct chubby_error *ret_error)
{
	const struct chubby_acquire_options o = {.wait_ms = timeout_ms(c)};
	enum chubby_code code = chubby_acquire(h, &o, ret_error);

	/* After the timeout the cell says that the lock is held. */
	return code == CHUBBY_OK || code == CHUBBY_DEADLINE_EXCEEDED ? chubby_delete(h, ret_error)
								     : code;
}

static int removed(const struct cli *c, struct chubby_handle *h, const void *context)
{
	struct chubby_error e;
	enum chubby_code code = options.if_unused ? chubby_delete_if_unused(h, &e)
						  : chubby_delete(h, &e);

	if (code == CHUBBY_LOCK_HELD && !options.if_unused && is_job(chubby_path(h)) &&
	    timeout_ms(c) > 0)
		code = job_delete(c, h, &e);
	if (code != CHUBBY_OK)
		return node_refused(&e);
	return c->json ? print_json(json_pack("{s:s}", "path", chubby_path(h))) : 0;
}

static int rm_main(const struct cli *c)
{
	if (options.recursive && options.if_unused) {
		say("--if-unused takes a single file; for a directory, use `chubby prune`");
		return EXIT_USAGE;
	}
	if (options.recursive)
		return remove_tree(c, c->arguments[0]);
	return with_handle(c, c->arguments[0], CHUBBY_WRITE, NULL, removed);
}

const struct command command_rm = {
	.name = "rm",
	.group = "Nodes",
	.synopsis = "PATH",
	.summary = "remove a file or an empty directory",
	.details = "With -r, nodes are removed in batches, children first. Locked nodes and\n"
		   "their parent directories are kept, and the exit status is then 1.\n"
		   "An election that is kept also keeps its leader's address.\n"
		   "For an administrator, -r also removes unused ZooKeeper roots.\n"
		   "Without -r, removing a queue job that a worker is processing waits up to\n"
		   "--timeout for that attempt to end.\n",
	.options = option_rows,
	.least = 1,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = rm_main,
};
