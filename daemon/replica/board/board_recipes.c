#include "replica/board/board_recipes.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/formats/json.h"
#include "base/formats/recipe_nodes.h"
#include "base/units.h"
#include "replica/board/board_json.h"

#define WAITERS_SHOWN 3

/* The recipes that have numbered parts, and a file with their number that all users lock. */
static const struct kind {
	const char *name, *file, *prefix;
	uint32_t first, most;
	const char *other_lock; /* a further file that the recipe locks, or NULL */
} kinds[] = {
	{"semaphore", SLOTS_NAME, SLOT_PREFIX, 1, SLOTS_MAX, NULL},
	{"shards", SHARDS_NUMBER_FILE, SHARD_PREFIX, 0, BOARD_PARTS_MAX, SHARDS_GATE},
};

struct recipe {
	const struct kind *kind; /* NULL: an election */
	uint32_t size;
	const struct lock *users; /* of the file with the number */
};

static const struct node *child(const struct cell *cell, const struct node *directory,
				const char *name)
{
	char path[CELL_NUMBERED_PATH_BYTES + 32];

	snprintf(path, sizeof(path), "%.*s/%s", (int)directory->path.size,
		 (const char *)directory->path.data, name);
	return cell_node_at(cell, bytes_of_text(path));
}

/* Reads a text that is the prefix and a number without leading zeros. */
static bool number_after(struct bytes text, const char *prefix, uint64_t *ret_number)
{
	const size_t skip = strlen(prefix);
	char digits[8] = "";

	if (text.size <= skip || text.size - skip >= sizeof(digits) ||
	    memcmp(text.data, prefix, skip) != 0)
		return false;
	memcpy(digits, text.data + skip, text.size - skip);
	digits[strcspn(digits, "\n")] = '\0';
	return (digits[0] != '0' || digits[1] == '\0') && number_parse(digits, ret_number);
}

static bool recognize(const struct cell *cell, const struct node *directory, struct recipe *ret)
{
	const struct node *n;

	if (directory == NULL || directory->kind != NODE_DIRECTORY || directory->parent == 0)
		return false;
	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
		uint64_t size;

		n = child(cell, directory, kinds[i].file);
		if (n == NULL || n->lock == NULL || n->lock->holder_count == 0 ||
		    n->lock->mode != LOCK_SHARED ||
		    !(number_after(n->contents, "", &size) ||
		      number_after(n->contents, SLOTS_CLOSED_PREFIX, &size)) ||
		    size == 0 || size > kinds[i].most)
			continue;
		*ret = (struct recipe){&kinds[i], (uint32_t)size, n->lock};
		return true;
	}
	if (!cell_is_election(cell, directory))
		return false;
	*ret = (struct recipe){0};
	return true;
}

struct board_parts board_parts_of(const struct cell *cell, const struct node *directory)
{
	if (directory == NULL || directory->kind != NODE_DIRECTORY || directory->parent == 0 ||
	    directory->znode != NULL)
		return (struct board_parts){0};
	for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++) {
		const struct kind *k = &kinds[i];
		const struct node *n = child(cell, directory, k->file);

		if (n != NULL && n->kind == NODE_FILE && n->lock != NULL &&
		    n->lock->mode != LOCK_EXCLUSIVE)
			return (struct board_parts){.directory = directory,
						    .file = n,
						    .prefix = k->prefix,
						    .first = k->first,
						    .count = k->most,
						    .is_semaphore = k->most == SLOTS_MAX};
	}
	return (struct board_parts){0};
}

struct bytes board_part_path(const struct board_parts *parts, uint32_t index,
			     char ret_text[BOARD_PART_PATH_BYTES])
{
	const struct bytes path = parts->directory->path;

	(void)snprintf(ret_text, BOARD_PART_PATH_BYTES, "%.*s/%s%" PRIu32, (int)path.size,
		       (const char *)path.data, parts->prefix, parts->first + index);
	return bytes_of_text(ret_text);
}

const struct node *board_recipe_of(const struct cell *cell, const struct node *n)
{
	const struct node *directory = n->kind == NODE_DIRECTORY ? n : cell_node(cell, n->parent);
	struct recipe r;
	uint64_t part;

	if (!recognize(cell, directory, &r))
		return NULL;
	if (n == directory)
		return directory;
	if (r.kind == NULL)
		return NULL;
	if (bytes_equal(node_name(n), bytes_of_text(r.kind->file)))
		return directory;
	if (r.kind->other_lock != NULL &&
	    bytes_equal(node_name(n), bytes_of_text(r.kind->other_lock)))
		return directory;
	return number_after(node_name(n), r.kind->prefix, &part) && part >= r.kind->first &&
			       part < r.kind->first + r.kind->most
		       ? directory
		       : NULL;
}

/* The holders of a recipe's parts. Only the first sessions are named. */
struct usage {
	uint32_t taken, delayed, awaited, named;
	struct user {
		const struct lock_holder *holder; /* of its first part */
		uint32_t first, count;
	} users[BOARD_HOLDERS_SHOWN];
	struct session_id inside[SLOTS_MAX]; /* of the first parts that are taken */
};

static void count_part(struct usage *u, const struct lock *l, uint32_t part)
{
	uint32_t i = 0;

	u->awaited += l->waiter_count > 0;
	if (l->holder_count == 0) {
		u->delayed += l->delay_ns > 0;
		return;
	}
	if (u->taken < SLOTS_MAX)
		u->inside[u->taken] = l->holders[0].session;
	u->taken++;
	while (i < u->named && u->users[i].holder->session.n != l->holders[0].session.n)
		i++;
	if (i == BOARD_HOLDERS_SHOWN)
		return;
	if (i == u->named)
		u->users[u->named++] = (struct user){&l->holders[0], part, 0};
	u->users[i].count++;
}

/* The users of a semaphore that have no slot wait for one. */
static bool add_waiters(struct buffer *b, const struct cell *cell, const struct master *master,
			const struct lock *users, struct usage *u)
{
	bool fits = json_add(b, ",\"waiters\":[");
	uint32_t shown = 0;

	for (uint32_t i = 0; fits && i < users->holder_count && shown < WAITERS_SHOWN; i++) {
		const struct lock_holder *h = lock_holder_at(users, i);
		uint32_t k = 0;

		while (k < u->taken && u->inside[k].n != h->session.n)
			k++;
		if (k < u->taken)
			u->inside[k].n = 0;
		else
			fits = json_add(b, shown++ > 0 ? "," : "") &&
			       board_add_party(b, cell, master, h->session, h->owner) &&
			       json_add(b, ",\"since\":%" PRId64 "}", h->since_unix_ms);
	}
	return fits && json_add(b, "]");
}

static bool add_parts(struct buffer *b, const struct cell *cell, const struct master *master,
		      const struct node *directory, const struct recipe *r)
{
	struct usage u = {0};
	bool fits;

	/* After a semaphore has shrunk, slots beyond its size may still be taken. */
	for (uint32_t i = r->kind->first; i < r->kind->first + r->kind->most; i++) {
		const struct node *n;
		char name[24];

		snprintf(name, sizeof(name), "%s%" PRIu32, r->kind->prefix, i);
		n = child(cell, directory, name);
		if (n != NULL && n->lock != NULL)
			count_part(&u, n->lock, i);
	}
	fits = json_add(b,
			",\"size\":%u,\"user_count\":%u,\"taken\":%u,\"delayed\":%u,\"awaited\":%u,"
			"\"holders\":[",
			r->size, r->users->holder_count, u.taken, u.delayed, u.awaited);
	for (uint32_t i = 0; fits && i < u.named; i++) {
		const struct user *user = &u.users[i];

		fits = json_add(b, i > 0 ? "," : "") &&
		       board_add_party(b, cell, master, user->holder->session,
				       user->holder->owner) &&
		       json_add(b, ",\"first_part\":%u,\"part_count\":%u,\"since\":%" PRId64 "}",
				user->first, user->count, user->holder->since_unix_ms);
	}
	return fits && json_add(b, "]") &&
	       (r->kind->most != SLOTS_MAX || add_waiters(b, cell, master, r->users, &u));
}

uint32_t board_recipe_visits(const struct cell *cell, const struct node *directory)
{
	struct recipe r;

	return recognize(cell, directory, &r) && r.kind != NULL ? r.kind->most : 1;
}

bool board_add_recipe(struct buffer *b, const struct cell *cell, struct master *master,
		      const struct node *directory)
{
	struct recipe r;

	if (!recognize(cell, directory, &r) ||
	    !json_add(b, "{\"kind\":\"%s\"", r.kind != NULL ? r.kind->name : "election") ||
	    !board_add_full_path(b, cell, directory) ||
	    (r.kind != NULL && !add_parts(b, cell, master, directory, &r)))
		return false;
	if (directory->lock == NULL)
		return json_add(b, ",\"lock\":null}");
	return json_add(b, ",\"lock\":") && board_add_recipe_lock(b, cell, master, directory) &&
	       json_add(b, "}");
}
