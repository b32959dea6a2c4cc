/*
 * cache_library: each kind of copy, what no copy may answer, and the limit.
 */
#include "cache_library.h"

#include <sys/wait.h>

/* More names than one page of a listing has. */
#define NAMES 640

static bool stats_equal(const struct chubby_stat *a, const struct chubby_stat *b)
{
	return a->kind == b->kind && a->ephemeral == b->ephemeral && a->instance == b->instance &&
	       a->contents_generation == b->contents_generation &&
	       a->lock_generation == b->lock_generation && a->acl_generation == b->acl_generation &&
	       a->checksum == b->checksum && a->size_bytes == b->size_bytes &&
	       a->child_count == b->child_count && a->lock_mode == b->lock_mode &&
	       a->lock_holders == b->lock_holders && a->lock_waiters == b->lock_waiters &&
	       a->created_unix_ms == b->created_unix_ms &&
	       a->modified_unix_ms == b->modified_unix_ms;
}

/* Returns the metadata from a copy, which are those that the master has. */
static struct chubby_stat cached_stat(struct chubby *cell, struct chubby_handle *h)
{
	struct chubby_stat cached = {0}, asked;

	UNTIL_HIT(cell)
		WANT_OK(chubby_stat_with(h, CHUBBY_WITHOUT_LOCK_STATE, &cached, &error));
	WANT_OK(chubby_stat_with(h, CHUBBY_WITHOUT_LOCK_STATE | CHUBBY_FROM_MASTER, &asked,
				 &error));
	WANT(stats_equal(&cached, &asked));
	WANT(cached.lock_mode == CHUBBY_FREE && cached.lock_generation == 0 &&
	     cached.lock_holders == 0);
	return cached;
}

/* The file is locked, and has a copy. */
static void lock_state_is_asked(struct chubby *cell, struct chubby_handle *h)
{
	const uint64_t hits = STATISTIC(cell, HITS), misses = STATISTIC(cell, MISSES);
	struct chubby_contents contents;
	struct chubby_stat stat;

	WANT_OK(chubby_stat(h, &stat, &error));
	WANT(stat.lock_holders == 1);
	WANT_OK(chubby_get(h, &contents, &stat, &error));
	WANT(stat.lock_holders == 1);
	chubby_contents_free(&contents);
	WANT_OK(chubby_read(cell, chubby_path(h), &contents, &stat, &error));
	WANT(stat.lock_holders == 1);
	chubby_contents_free(&contents);
	WANT_OK(chubby_get_with(h, CHUBBY_FROM_MASTER, &contents, NULL, &error));
	chubby_contents_free(&contents);
	WANT(STATISTIC(cell, HITS) == hits && STATISTIC(cell, MISSES) == misses);
}

void run_files(void)
{
	struct chubby *cell = connected(NULL), *writer = connected(NULL);
	struct chubby_contents contents;
	struct chubby_stat stat = {0}, kept;
	struct chubby_handle *h;
	struct chubby_lock *lock;

	put(writer, ROOT "a", "one");
	WANT_OK(chubby_lock(writer, ROOT "a", NULL, &lock, &error));
	h = opened(cell, ROOT "a", CHUBBY_READ);
	kept = cached_stat(cell, h);
	/* The copy of the metadata has no contents. */
	WANT(kept.size_bytes == 3 && got(h, "one"));
	UNTIL_HIT(cell)
		WANT(got(h, "one"));
	UNTIL_HIT(cell) {
		WANT_OK(chubby_read_with(cell, ROOT "a", CHUBBY_WITHOUT_LOCK_STATE, &contents,
					 &stat, &error));
		chubby_contents_free(&contents);
	}
	WANT(stats_equal(&stat, &kept) && STATISTIC(cell, COPIES) == 2);
	lock_state_is_asked(cell, h);
	chubby_unlock(lock);

	put(writer, ROOT "a", "two");
	WANT(got(h, "two") && cached_stat(cell, h).contents_generation > kept.contents_generation);
	WANT(STATISTIC(cell, INVALIDATIONS) == 2);
	UNTIL_HIT(cell)
		WANT(reads(cell, ROOT "a", "two"));
	put(cell, ROOT "a", "");
	UNTIL_HIT(cell)
		WANT(reads(cell, ROOT "a", ""));
	chubby_disconnect(cell);
	chubby_disconnect(writer);
}

/* Lists the directory, which must be as the master has it. */
static size_t listed(struct chubby *cell, const char *path)
{
	struct chubby_dir dir, asked;
	size_t count;

	WANT_OK(chubby_list(cell, path, 0, &dir, &error));
	WANT_OK(chubby_list(cell, path, CHUBBY_FROM_MASTER, &asked, &error));
	WANT(dir.count == asked.count);
	count = dir.count;
	for (size_t i = 0; i < count; i++) {
		const struct chubby_dir_entry *e = &dir.entries[i];

		WANT(strcmp(e->name, asked.entries[i].name) == 0);
		WANT(stats_equal(&e->stat, &asked.entries[i].stat));
		WANT(e->stat.instance != 0 && e->stat.created_unix_ms == 0);
	}
	chubby_dir_free(&dir);
	chubby_dir_free(&asked);
	return count;
}

static void names_make(struct chubby *writer)
{
	struct chubby_op ops[CHUBBY_MULTI_MAX_OPS];
	char paths[CHUBBY_MULTI_MAX_OPS][32];

	for (int i = 0; i < NAMES; i++) {
		const int n = i % CHUBBY_MULTI_MAX_OPS;

		snprintf(paths[n], sizeof(paths[n]), ROOT "d/%d", i);
		ops[n] = (struct chubby_op){.kind = CHUBBY_OP_CREATE, .path = paths[n]};
		if (n + 1 == CHUBBY_MULTI_MAX_OPS)
			WANT_OK(chubby_multi(writer, ops, (size_t)n + 1, NULL, NULL, &error));
	}
}

static void absence(struct chubby *cell, struct chubby *writer)
{
	struct chubby_handle *h = NULL;
	struct chubby_error first;

	WANT_CODE(chubby_open(cell, ROOT "d/new", CHUBBY_READ, NULL, 0, &h, NULL, &first),
		  CHUBBY_NOT_FOUND);
	UNTIL_HIT(cell)
		WANT_CODE(chubby_open(cell, ROOT "d/new", CHUBBY_READ, NULL, 0, &h, NULL, &error),
			  CHUBBY_NOT_FOUND);
	WANT(h == NULL && strcmp(error.message, first.message) == 0);
	WANT_CODE(read_code(cell, ROOT "d/new"), CHUBBY_NOT_FOUND);
	first = error;
	UNTIL_HIT(cell)
		WANT_CODE(read_code(cell, ROOT "d/new"), CHUBBY_NOT_FOUND);
	WANT(strcmp(error.message, first.message) == 0);
	put(writer, ROOT "d/new", "there");
	WANT(reads(cell, ROOT "d/new", "there"));
	chubby_close(opened(cell, ROOT "d/new", CHUBBY_READ));
}

void run_names(void)
{
	struct chubby *cell = connected(NULL), *writer = connected(NULL);
	struct chubby_handle *h;
	struct chubby_dir dir;
	uint64_t hits;

	make_directory(writer, ROOT "d");
	UNTIL_HIT(cell)
		WANT(listed(cell, ROOT "d") == 0);
	names_make(writer);
	h = opened(cell, ROOT "d", CHUBBY_READ);
	WANT(cached_stat(cell, h).child_count == NAMES);
	WANT_CODE(get_code(h), CHUBBY_IS_DIRECTORY);

	/* The master lets each page be kept by now. */
	hits = STATISTIC(cell, HITS);
	disturbed = cell;
	for (int i = 0; i < 5; i++)
		WANT(listed(cell, ROOT "d") == NAMES);
	disturbed = NULL;
	WANT(STATISTIC(cell, HITS) == hits && STATISTIC(cell, COPIES) == 1);
	UNTIL_HIT(cell)
		WANT(listed(cell, ROOT "d") == NAMES);

	absence(cell, writer);
	WANT(listed(cell, ROOT "d") == NAMES + 1 && cached_stat(cell, h).child_count == NAMES + 1);
	UNTIL_HIT(cell)
		WANT(listed(cell, "/ls/local") == 1);
	WANT_CODE(chubby_list(cell, "/ls/local/", 0, &dir, &error), CHUBBY_INVALID_PATH);
	WANT_CODE(chubby_list(cell, ROOT "d/new", 0, &dir, &error), CHUBBY_NOT_DIRECTORY);
	WANT_CODE(chubby_list(cell, ROOT "none", 0, &dir, &error), CHUBBY_NOT_FOUND);
	chubby_disconnect(cell);
	chubby_disconnect(writer);
}

/* The file "a" has a copy. */
static void wrong_arguments(struct chubby *cell, struct chubby_handle *h)
{
	struct chubby_contents contents;
	struct chubby_stat stat;
	struct chubby_dir dir;

	WANT_CODE(read_code(cell, "/ls/another/a"), CHUBBY_WRONG_CELL);
	WANT_CODE(read_code(cell, "/ls//a"), CHUBBY_INVALID_PATH);
	WANT_CODE(read_code(cell, ROOT "a/"), CHUBBY_INVALID_PATH);
	WANT_CODE(read_code(cell, "/a"), CHUBBY_INVALID_PATH);
	WANT_CODE(read_code(cell, NULL), CHUBBY_INVALID_PATH);
	WANT_CODE(read_code(NULL, ROOT "a"), CHUBBY_INVALID_ARGUMENT);
	WANT_CODE(get_code(NULL), CHUBBY_INVALID_ARGUMENT);
	WANT_CODE(chubby_get_with(h, 4, &contents, NULL, &error), CHUBBY_INVALID_ARGUMENT);
	WANT_CODE(chubby_stat_with(h, -1, &stat, &error), CHUBBY_INVALID_ARGUMENT);
	WANT_CODE(chubby_list(NULL, ROOT "a", 0, &dir, &error), CHUBBY_INVALID_ARGUMENT);
	WANT(chubby_cache_statistic(cell, (enum chubby_cache_statistic)99) == 0);
	WANT(STATISTIC(NULL, HITS) == 0);
}

/* _Fork() runs no handlers, like a bare clone(). */
static void child_is_refused(pid_t (*begin)(void), struct chubby *cell, struct chubby_handle *h)
{
	pid_t child;
	int status;

	UNTIL_HIT(cell)
		WANT_OK(get_code(h));
	child = begin();
	if (child == 0)
		_exit(get_code(h) != CHUBBY_INTERNAL ||
		      read_code(cell, ROOT "a") != CHUBBY_INTERNAL);
	WANT(waitpid(child, &status, 0) == child && status == 0);
}

void run_refusals(void)
{
	struct chubby *cell = connected(NULL), *writer = connected(NULL);
	struct chubby_handle *h, *other;
	struct chubby_lock *lock;

	put(writer, ROOT "a", "one");
	h = opened(cell, ROOT "a", CHUBBY_READ);
	child_is_refused(fork, cell, h);
	child_is_refused(_Fork, cell, h);
	wrong_arguments(cell, h);
	WANT_CODE(get_code(opened(cell, ROOT "a", CHUBBY_WRITE)), CHUBBY_PERMISSION_DENIED);
	other = opened(cell, ROOT "a", CHUBBY_READ);
	chubby_poison(other);
	WANT_CODE(get_code(other), CHUBBY_CANCELLED);

	WANT_OK(chubby_lock(writer, ROOT "lock", NULL, &lock, &error));
	WANT_OK(chubby_set_sequencer(h, chubby_lock_sequencer(lock), &error));
	WANT(got(h, "one") && got(h, "one"));
	chubby_unlock(lock);
	WANT_CODE(get_code(h), CHUBBY_SEQUENCER_INVALID);
	WANT_OK(chubby_set_sequencer(h, NULL, &error));
	UNTIL_HIT(cell)
		WANT(got(h, "one"));

	delete_node(writer, ROOT "a");
	UNTIL_HIT(cell)
		WANT_CODE(read_code(cell, ROOT "a"), CHUBBY_NOT_FOUND);
	WANT_CODE(get_code(h), CHUBBY_HANDLE_STALE);
	put(writer, ROOT "a", "another");
	UNTIL_HIT(cell)
		WANT(reads(cell, ROOT "a", "another"));
	WANT_CODE(get_code(h), CHUBBY_HANDLE_STALE);
	chubby_disconnect(cell);
	chubby_disconnect(writer);
}

void run_named(void)
{
	struct chubby *cell = connected(NULL);

	put(cell, ROOT "a", "one");
	UNTIL_HIT(cell)
		WANT(reads(cell, ROOT "a", "one"));
	put(cell, ROOT "a", "two");
	WANT(reads(cell, ROOT "a", "two"));
	reopen_until_silent(cell, "/ls/tree/a", "two");
	reopen_until_silent(cell, ROOT "a", "two");
	UNTIL_HIT(cell)
		WANT(reads(cell, "/ls/tree/a", "two"));
	WANT(STATISTIC(cell, COPIES) == 1);
	WANT_CODE(read_code(cell, "/ls/tre/a"), CHUBBY_WRONG_CELL);
	put(cell, ROOT "a", "three");
	WANT(reads(cell, "/ls/tree/a", "three"));
	chubby_disconnect(cell);
}

void run_rights(void)
{
	struct chubby *cell = connected(NULL);
	struct chubby_handle *h = opened(cell, ROOT "d/a", CHUBBY_READ), *other;
	struct chubby_dir dir;

	UNTIL_HIT(cell)
		WANT(listed(cell, ROOT "d") == 1);
	reopen_until_silent(cell, ROOT "d/a", "one");
	ask("chubby acl set " ROOT "d/a --read administer");
	ask("chubby acl set " ROOT "d --read administer");
	/* A handle keeps its right, but must not bring a copy that would answer the others. */
	UNTIL_HIT(cell) {
		WANT(got(h, "one"));
		WANT_CODE(chubby_open(cell, ROOT "d/none", CHUBBY_READ, NULL, 0, &other, NULL,
				      &error),
			  CHUBBY_NOT_FOUND);
	}
	WANT_CODE(read_code(cell, ROOT "d/none"), CHUBBY_PERMISSION_DENIED);
	WANT_CODE(read_code(cell, ROOT "d/a"), CHUBBY_PERMISSION_DENIED);
	WANT_CODE(chubby_open(cell, ROOT "d/a", CHUBBY_READ, NULL, 0, &other, NULL, &error),
		  CHUBBY_PERMISSION_DENIED);
	WANT_CODE(chubby_list(cell, ROOT "d", 0, &dir, &error), CHUBBY_PERMISSION_DENIED);
	chubby_disconnect(cell);
}

void run_rarely(void)
{
	struct chubby *cell = connected(NULL), *without = connected("cache-bytes", "0", NULL);
	struct chubby_handle *h;

	put(cell, ROOT "a", "one");
	h = opened(cell, ROOT "a", CHUBBY_READ);
	WANT(got(h, "one") && reads(cell, ROOT "a", "one") && listed(cell, "/ls/local") == 1);
	ask("pause 2.1");
	WANT(got(h, "one") && reads(cell, ROOT "a", "one") && listed(cell, "/ls/local") == 1);
	for (int i = 0; i < 20; i++) {
		struct chubby_contents contents;
		struct chubby_lock *lock;
		struct chubby_call *call;
		struct chubby_stat stat;

		chubby_close(opened(cell, ROOT "a", CHUBBY_READ));
		WANT_OK(chubby_stat(h, &stat, &error));
		WANT_OK(chubby_get_start(h, NULL, NULL, &call, &error));
		WANT_OK(chubby_get_finish(call, &contents, NULL, &error));
		chubby_contents_free(&contents);
		WANT_OK(chubby_lock(cell, ROOT "lock", NULL, &lock, &error));
		chubby_unlock(lock);
		WANT(reads(without, ROOT "a", "one"));
	}
	WANT(sent.for_copies == 0 && sent.for_leases == 0);
	WANT(STATISTIC(cell, MISSES) == 6 && STATISTIC(without, MISSES) == 0);
	chubby_disconnect(cell);
	chubby_disconnect(without);
}

static void wrong_limits(void)
{
	static const char *const wrong[] = {"-1",   "MiB",       "1.5MiB",
					    "2GiB", "12 apples", "99999999999999999999999"};
	struct chubby_config *config = chubby_config_new();

	for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
		WANT_CODE(chubby_config_set(config, "cache-bytes", wrong[i], &error),
			  CHUBBY_INVALID_ARGUMENT);
	chubby_config_free(config);
}

/* The test has set the limit of 16 KiB in the environment. */
void run_limit(void)
{
	struct chubby *cell = connected(NULL), *roomy = connected("cache-bytes", "1MiB", NULL);
	static char large[20000], small[1001];
	char path[32];

	wrong_limits();
	memset(large, 'l', sizeof(large) - 1);
	memset(small, 's', sizeof(small) - 1);
	put(cell, ROOT "large", large);
	for (int i = 0; i < 20; i++)
		WANT(reads(cell, ROOT "large", large));
	WANT(sent.for_copies == 0);
	UNTIL_HIT(roomy)
		WANT(reads(roomy, ROOT "large", large));
	for (int i = 0; i < 40; i++) {
		snprintf(path, sizeof(path), ROOT "%d", i);
		put(cell, path, small);
		UNTIL_HIT(cell)
			WANT(reads(cell, path, small));
		WANT(STATISTIC(cell, BYTES) <= 16384);
	}
	WANT(STATISTIC(cell, BYTES) > 15000 && STATISTIC(cell, INVALIDATIONS) == 0);
	WANT(STATISTIC(cell, COPIES) + STATISTIC(cell, EVICTIONS) == 40);
	chubby_disconnect(cell);
	chubby_disconnect(roomy);
}
