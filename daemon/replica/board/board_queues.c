#include "replica/board/board_queues.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/formats/json.h"
#include "base/formats/recipe_nodes.h"
#include "replica/board/board_json.h"

struct cursor {
	uint8_t text[CELL_NUMBERED_PATH_BYTES];
	size_t size;
};

struct depth {
	uint64_t waiting, running, dead;
	int64_t oldest_unix_ms; /* creation time of the oldest waiting job */
};

struct queue_survey {
	struct cursor searched; /* path of the last node; empty: the search begins at the root */
	bool descends;          /* the children of that node come next */
	bool searched_all;      /* at least once */
	bool overflows, overflowed; /* a queue found no row in this round, and in the last one */

	uint32_t row_count;
	struct queue_row {
		uint64_t instance;
		bool counted;
		struct depth depth;
	} rows[BOARD_QUEUES_MAX];

	uint32_t counting;       /* index of a row */
	struct cursor part, job; /* names of the last child of that queue, and of its last child */
	uint64_t part_instance;  /* 0: the jobs of that child are counted, or it has none */
	struct depth depth;
};

struct queue_survey *queue_survey_new(void)
{
	return mem_zalloc(sizeof(struct queue_survey));
}

void queue_survey_free(struct queue_survey *s)
{
	free(s);
}

static struct bytes cursor_view(const struct cursor *c)
{
	return (struct bytes){c->text, c->size};
}

static void cursor_set(struct cursor *c, struct bytes text)
{
	CHECK(text.size <= sizeof(c->text));
	memcpy(c->text, text.data, text.size);
	c->size = text.size;
}

static bool is_numbered(const struct node *n, const char *prefix, enum node_kind kind)
{
	const struct bytes name = node_name(n);
	size_t at = strlen(prefix);

	if (n->kind != kind || name.size != at + CELL_NUMBER_DIGITS ||
	    memcmp(name.data, prefix, at) != 0)
		return false;
	while (at < name.size && name.data[at] >= '0' && name.data[at] <= '9')
		at++;
	return at == name.size;
}

/* A queue keeps its last batch even when it is empty. */
static bool is_queue(const struct cell *cell, uint64_t instance)
{
	const struct node *n = cell_child_after(cell, instance, bytes_of_text(BATCH_PREFIX));

	return n != NULL && is_numbered(n, BATCH_PREFIX, NODE_DIRECTORY);
}

/* ---- searching ------------------------------------------------------------------------------ */

static void row_add(struct queue_survey *s, uint64_t instance)
{
	for (uint32_t i = 0; i < s->row_count; i++) {
		if (s->rows[i].instance == instance)
			return;
	}
	if (s->row_count == BOARD_QUEUES_MAX)
		s->overflows = true;
	else
		s->rows[s->row_count++] = (struct queue_row){.instance = instance};
}

/* A directory without grandchildren contains no queue, so its files are skipped at no cost. */
static void visit(struct queue_survey *s, const struct cell *cell, const struct node *n)
{
	const bool may_have_queues = n->child_count > 0 && n->znode == NULL;

	cursor_set(&s->searched, n->path);
	s->descends = may_have_queues && cell_use_below(cell, n).nodes > n->child_count;
	if (may_have_queues && is_queue(cell, n->instance))
		row_add(s, n->instance);
}

/* Moves to the first child or the next sibling, or else back to the parent. */
static void advance(struct queue_survey *s, const struct cell *cell)
{
	const struct bytes path = cursor_view(&s->searched);
	const struct bytes directory = s->descends ? path : path_directory(path);
	const size_t name_at = s->descends ? path.size : directory.size + (directory.size > 1);
	const struct node *n = cell_node_at(cell, directory);

	if (n != NULL)
		n = cell_child_after(cell, n->instance,
				     (struct bytes){path.data + name_at, path.size - name_at});
	s->searched.size = directory.size;
	s->descends = false;
	if (n != NULL)
		visit(s, cell, n);
}

bool queue_survey_search(struct queue_survey *s, const struct cell *cell)
{
	const struct node *root = s->searched.size == 0 ? cell_node_at(cell, bytes_of_text("/"))
							: NULL;

	if (root != NULL)
		visit(s, cell, root);
	else if (s->searched.size > 0)
		advance(s, cell);
	if (s->searched.size > 1 || s->descends)
		return false;
	s->searched.size = 0;
	s->searched_all = true;
	s->overflowed = s->overflows;
	s->overflows = false;
	return true;
}

/* ---- counting ------------------------------------------------------------------------------- */

static bool is_at_dead_letters(const struct queue_survey *s)
{
	return bytes_equal(cursor_view(&s->part), bytes_of_text(DEAD_NAME));
}

static void next_job(struct queue_survey *s, const struct cell *cell)
{
	const struct node *n = cell_child_after(cell, s->part_instance, cursor_view(&s->job));
	struct depth *d = &s->depth;

	if (n == NULL) {
		s->part_instance = 0;
		return;
	}
	cursor_set(&s->job, node_name(n));
	if (!is_numbered(n, JOB_PREFIX, NODE_FILE))
		return;
	if (is_at_dead_letters(s))
		d->dead++;
	else if (n->lock != NULL && n->lock->holder_count > 0)
		d->running++;
	else if (d->waiting++ == 0 || n->created_unix_ms < d->oldest_unix_ms)
		d->oldest_unix_ms = n->created_unix_ms;
}

static void next_part(struct queue_survey *s, const struct cell *cell)
{
	struct queue_row *row = &s->rows[s->counting];
	const struct node *n = cell_child_after(cell, row->instance, cursor_view(&s->part));

	if (n != NULL) {
		cursor_set(&s->part, node_name(n));
		s->job.size = 0;
		if (is_numbered(n, BATCH_PREFIX, NODE_DIRECTORY) || is_at_dead_letters(s))
			s->part_instance = n->instance;
		return;
	}
	if (is_queue(cell, row->instance)) {
		row->counted = true;
		row->depth = s->depth;
		s->counting++;
	} else {
		*row = s->rows[--s->row_count];
	}
	s->depth = (struct depth){0};
	s->part.size = 0;
}

bool queue_survey_count(struct queue_survey *s, const struct cell *cell)
{
	if (s->counting == s->row_count) {
		s->counting = 0;
		return true;
	}
	if (s->part_instance != 0)
		next_job(s, cell);
	else
		next_part(s, cell);
	return false;
}

/* ---- writing -------------------------------------------------------------------------------- */

bool board_add_queues(struct buffer *b, const struct cell *cell, const struct queue_survey *s)
{
	bool fits = json_add(b, "{\"rows\":["), searching = !s->searched_all;
	uint32_t written = 0;

	for (uint32_t i = 0; fits && i < s->row_count; i++) {
		const struct node *n = cell_node(cell, s->rows[i].instance);
		const struct depth *d = &s->rows[i].depth;

		searching |= !s->rows[i].counted;
		if (n == NULL || !s->rows[i].counted)
			continue;
		fits = json_add(b,
				"%s{\"waiting\":%" PRIu64 ",\"running\":%" PRIu64
				",\"dead\":%" PRIu64 ",\"oldest\":%" PRId64,
				written++ > 0 ? "," : "", d->waiting, d->running, d->dead,
				d->oldest_unix_ms) &&
		       board_add_full_path(b, cell, n) && json_add(b, "}");
	}
	return fits && json_add(b, "],\"searching\":%s,\"more\":%s}", searching ? "true" : "false",
				s->overflows || s->overflowed ? "true" : "false");
}
