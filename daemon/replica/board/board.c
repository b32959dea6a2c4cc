/* Picks the locks and sessions of a board and writes them, a little at a time. */
#include "replica/board/board.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/formats/json.h"
#include "replica/board/board_cycles.h"
#include "replica/board/board_gateways.h"
#include "replica/board/board_json.h"
#include "replica/board/board_queues.h"
#include "replica/board/board_recipes.h"

/* Locks in use among which those without waiters are picked. */
#define LOOKED_MAX 32768
/* Steps of a search after which the clock is read again. */
#define SEARCH_PIECE 64
/* Size from which on no cycle or lock is begun. One more and all sessions fit into the rest. */
#define TEXT_ENOUGH_BYTES ((size_t)2 << 20)
#define TEXT_MAX_BYTES ((size_t)5 << 20)

/* Classes of locks; the first is shown first. */
enum weight {
	TANGLED, /* a waiter also holds or awaits other locks, or is within a session */
	AWAITED,
	HELD, /* or in lock-delay */
	WEIGHTS,
};

struct board {
	/* The two surveys continue from one board to the next. */
	struct gateway_survey gateways;
	struct queue_survey *queues; /* owned */

	enum {
		GATEWAYS,
		QUEUES,
		JOBS,
		PICK_AWAITED,
		PICK_HELD,
		CYCLES,
		POSSIBLE,
		RECIPES,
		LOCKS,
		SESSIONS
	} stage;
	uint8_t after_path[CELL_PATH_MAX_BYTES]; /* of the lock that was looked at last */
	size_t after_path_size;
	uint32_t looked;             /* locks, nodes or sessions in this stage */
	uint32_t awaited_count;      /* locks with waiters that were seen */
	struct cycle_search *search; /* owned */
	bool waits;                  /* for its thread: the rest of the step would be wasted */
	uint32_t cycle_count;
	uint64_t after; /* SESSIONS: the last one */
	struct picks {
		uint32_t count, parts; /* `parts` of them belong to recipes */
		uint64_t instances[2 * BOARD_LOCKS_MAX];
	} picks[WEIGHTS], recipes;
	bool left_out;         /* a lock or a recipe that is in use is not listed */
	uint32_t parts;        /* LOCKS: those of `written` that belong to recipes */
	uint32_t weight, next; /* LOCKS: the next pick */
	uint32_t written;      /* elements of the present array */
	struct buffer text;
};

struct board *board_new(void)
{
	struct board *b = mem_zalloc(sizeof(*b));

	b->queues = queue_survey_new();
	buffer_init(&b->text, TEXT_MAX_BYTES);
	return b;
}

void board_free(struct board *b)
{
	if (b == NULL)
		return;
	board_forget(b);
	queue_survey_free(b->queues);
	free(b);
}

void board_forget(struct board *b)
{
	buffer_release(&b->text);
	cycle_search_free(b->search);
	*b = (struct board){.gateways = b->gateways, .queues = b->queues};
	buffer_init(&b->text, TEXT_MAX_BYTES);
}

/* ---- picking -------------------------------------------------------------------------------- */

/* Continues the survey of this stage. True: it has finished a round, or its share of this board. */
static bool survey(struct board *b, const struct cell *cell)
{
	bool finished = false;

	for (int i = 0; i < SEARCH_PIECE && !finished; i++, b->looked++)
		finished = b->stage == GATEWAYS ? gateway_survey_search(&b->gateways, cell)
			   : b->stage == QUEUES ? queue_survey_search(b->queues, cell)
						: queue_survey_count(b->queues, cell);
	return finished || b->looked >= BOARD_SURVEY_VISITS;
}

static enum weight weigh(const struct cell *cell, const struct lock *l)
{
	for (uint32_t i = 0; i < l->waiter_count && i < BOARD_WAITERS_SHOWN; i++) {
		const struct session *s = cell_session(cell, lock_waiter_at(l, i)->session);

		if (s != NULL && (s->lock_count > 1 || s->within.n != 0))
			return TANGLED;
	}
	return AWAITED;
}

static const struct node *next_used(struct board *b, const struct cell *cell, bool awaited)
{
	const struct node *n = cell_used_lock_after(
		cell, (struct bytes){b->after_path, b->after_path_size}, awaited);
	struct bytes alias;

	if (n == NULL)
		return NULL;
	alias = path_alias(n->path, n->instance, b->after_path);
	memmove(b->after_path, alias.data, alias.size);
	b->after_path_size = alias.size;
	b->looked++;
	return n;
}

static bool is_picked(const struct picks *p, uint64_t instance)
{
	for (uint32_t i = 0; i < p->count; i++) {
		if (p->instances[i] == instance)
			return true;
	}
	return false;
}

/* The locks of recipes have their own room, so that a group of shards displaces no other lock. */
static void pick(struct board *b, struct picks *p, const struct cell *cell, const struct node *n)
{
	const struct node *recipe = board_recipe_of(cell, n);

	if (recipe != NULL && !is_picked(&b->recipes, recipe->instance)) {
		if (b->recipes.count < BOARD_LOCKS_MAX)
			b->recipes.instances[b->recipes.count++] = recipe->instance;
		else
			b->left_out = true;
	}
	if ((recipe != NULL ? p->parts : p->count - p->parts) < BOARD_LOCKS_MAX) {
		p->instances[p->count++] = n->instance;
		p->parts += recipe != NULL;
	}
}

/* Looks at the next lock with waiters. True: there is no further one, or no room for it. */
static bool pick_awaited(struct board *b, const struct cell *cell, int64_t now_unix_ms)
{
	const struct node *n = next_used(b, cell, true);

	if (b->search == NULL)
		b->search = cycle_search_new(now_unix_ms);
	if (n == NULL)
		return true;
	pick(b, &b->picks[weigh(cell, n->lock)], cell, n);
	return !cycle_search_add(b->search, cell, n->lock) || b->looked == BOARD_PARTIES_MAX;
}

/* Fills the board with the first locks that are in use. True: it is full, or there are no more. */
static bool pick_held(struct board *b, const struct cell *cell)
{
	const struct node *n = next_used(b, cell, false);
	struct picks *p = &b->picks[HELD];
	bool full;

	if (n == NULL)
		return true;
	if (!is_picked(&b->picks[TANGLED], n->instance) &&
	    !is_picked(&b->picks[AWAITED], n->instance))
		pick(b, p, cell, n);
	full = p->count - p->parts == BOARD_LOCKS_MAX || b->looked == LOOKED_MAX;
	b->left_out |= full && next_used(b, cell, false) != NULL;
	return full;
}

/* ---- writing -------------------------------------------------------------------------------- */

/* Takes an element back that does not fit, and returns false. */
static bool add_element(struct board *b, size_t before, bool fits)
{
	if (!fits)
		b->text.size = before;
	else
		b->written++;
	return fits;
}

static bool add_cycle(struct buffer *b, const struct cell *cell, const struct board_cycle *c)
{
	bool fits = json_add(b, "{\"length\":%u,\"since\":%" PRId64 ",\"links\":[", c->length,
			     c->since_unix_ms);

	for (uint32_t i = 0; fits && i < c->length && i < BOARD_LINKS_MAX; i++) {
		const struct board_link *link = &c->links[i];
		const struct node *n = link->instance != 0 ? cell_node(cell, link->instance) : NULL;

		fits = json_add(b, i > 0 ? "," : "") && board_add_session(b, cell, link->session) &&
		       board_add_owner(b, (struct bytes){link->owner, link->owner_size});
		if (fits && link->instance != 0)
			fits = json_add(b, ",\"queued\":%s,\"path\":",
					link->queued ? "true" : "false") &&
			       board_add_path(b, n);
		if (fits && n != NULL)
			fits = board_add_full_path(b, cell, n);
		fits = fits && json_add(b, "}");
	}
	return fits && json_add(b, "]}");
}

/* Searches for a while, and writes a cycle that it finds. True: there is no further one. */
static bool next_cycle(struct board *b, const struct cell *cell)
{
	const size_t before = b->text.size;
	enum cycle_step step = CYCLE_GOES_ON;
	struct board_cycle cycle;

	for (int i = 0; i < SEARCH_PIECE && step == CYCLE_GOES_ON; i++)
		step = cycle_search_step(b->search, cell, &cycle);
	b->waits = step == CYCLE_WAITS;
	if (step != CYCLE_FOUND)
		return step == CYCLE_NO_MORE;
	b->cycle_count += b->stage == CYCLES;
	if (b->written < BOARD_CYCLES_MAX && before < TEXT_ENOUGH_BYTES)
		add_element(b, before,
			    json_add(&b->text, b->written > 0 ? "," : "") &&
				    add_cycle(&b->text, cell, &cycle));
	return false;
}

/* Writes the next recipe. True: there is no further one. */
static bool next_recipe(struct board *b, const struct cell *cell)
{
	const size_t before = b->text.size;
	const struct node *n;

	if (b->next == b->recipes.count || before > TEXT_ENOUGH_BYTES / 2) {
		b->left_out |= b->next < b->recipes.count;
		b->next = 0;
		return true;
	}
	n = cell_node(cell, b->recipes.instances[b->next++]);
	if (n != NULL)
		add_element(b, before,
			    json_add(&b->text, b->written > 0 ? "," : "") &&
				    board_add_recipe(&b->text, cell, NULL, n));
	return false;
}

/* Writes the next lock. True: there is no further one. */
static bool next_lock(struct board *b, const struct cell *cell)
{
	size_t before = b->text.size;
	const struct picks *p = &b->picks[b->weight];
	const struct node *n;
	bool is_part;

	if (b->next == p->count) {
		b->next = 0;
		return ++b->weight == WEIGHTS;
	}
	n = cell_node(cell, p->instances[b->next++]);
	if (n == NULL || n->lock == NULL ||
	    (n->lock->holder_count + n->lock->waiter_count == 0 && n->lock->delay_ns == 0))
		return false;
	is_part = board_recipe_of(cell, n) != NULL;
	if ((is_part ? b->parts : b->written - b->parts) == BOARD_LOCKS_MAX) {
		b->left_out |= !is_part;
		return false;
	}
	b->parts += is_part;
	if (add_element(b, before,
			json_add(&b->text, b->written > 0 ? "," : "") &&
				board_add_lock(&b->text, cell, n, is_part)) &&
	    b->text.size <= TEXT_ENOUGH_BYTES)
		return false;
	b->left_out = true;
	return true;
}

static bool next_session(struct board *b, const struct cell *cell)
{
	size_t before = b->text.size;
	const struct session *s = cell_session_after(cell, (struct session_id){b->after});

	if (s == NULL || b->written == BOARD_SESSIONS_MAX)
		return true;
	b->after = s->id.n;
	return !add_element(b, before,
			    json_add(&b->text, b->written > 0 ? "," : "") &&
				    board_add_session_row(&b->text, cell, NULL, s) &&
				    json_add(&b->text, "}"));
}

static void next_stage(struct board *b)
{
	b->stage++;
	b->after_path_size = 0;
	b->looked = b->written = 0;
}

static void begin_text(struct board *b, const struct cell *cell)
{
	CHECK(json_add(&b->text, "{\"gateways\":") &&
	      board_add_gateways(&b->text, cell, &b->gateways));
	CHECK(json_add(&b->text, ",\"queues\":") && board_add_queues(&b->text, cell, b->queues));
	CHECK(json_add(&b->text, ",\"circles\":["));
}

static void end_cycles(struct board *b)
{
	const bool whole = cycle_search_is_whole(b->search) && b->awaited_count < BOARD_PARTIES_MAX;

	CHECK(json_add(
		&b->text,
		"],\"circle_count\":%u,\"awaited_count\":%u,\"searched_all\":%s,\"recipes\":[",
		b->cycle_count, b->awaited_count, whole ? "true" : "false"));
	cycle_search_free(b->search);
	b->search = NULL;
}

bool board_step(struct board *b, const struct cell *cell, int64_t now_unix_ms,
		int64_t (*clock_ns)(void), struct buffer *ret_text)
{
	int64_t until_ns = clock_ns() + BOARD_STEP_NS;

	do {
		if (b->stage < PICK_AWAITED && survey(b, cell)) {
			next_stage(b);
		} else if (b->stage == PICK_AWAITED && pick_awaited(b, cell, now_unix_ms)) {
			b->awaited_count = b->looked;
			next_stage(b);
		} else if (b->stage == PICK_HELD && pick_held(b, cell)) {
			begin_text(b, cell);
			next_stage(b);
		} else if (b->stage == CYCLES && next_cycle(b, cell)) {
			CHECK(json_add(&b->text, "],\"possible\":["));
			cycle_search_turn_to_own(b->search);
			next_stage(b);
		} else if (b->stage == POSSIBLE && next_cycle(b, cell)) {
			end_cycles(b);
			next_stage(b);
		} else if (b->stage == RECIPES && next_recipe(b, cell)) {
			CHECK(json_add(&b->text, "],\"locks\":["));
			next_stage(b);
		} else if (b->stage == LOCKS && next_lock(b, cell)) {
			CHECK(json_add(&b->text, "],\"listed_all\":%s,\"sessions\":[",
				       b->left_out ? "false" : "true"));
			next_stage(b);
		} else if (b->stage == SESSIONS && next_session(b, cell)) {
			CHECK(json_add(&b->text, "]}"));
			*ret_text = b->text;
			buffer_init(&b->text, TEXT_MAX_BYTES);
			board_forget(b);
			return true;
		}
	} while (!b->waits && clock_ns() < until_ns);
	return false;
}
