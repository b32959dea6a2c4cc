/* Notes the holds that end, and keeps the history within its limits. history.h has the design. */
#include "cell/history.h"
#include "cell/locks.h"
#include "cell/space/space.h"

#include "base/check.h"

#include <string.h>
#include <xxhash.h>

/* Pages that are removed at most. The first number makes room for the largest new page even if all
 * old ones are small, so the history never grows beyond its size. */
#define PAGES_FOR_A_HOLD 32
#define PAGES_FOR_AN_ENTRY 4
#define PAGES_FOR_THE_LIMITS 1024
/* One-off names get at most a quarter of the size. In a full history they yield to other paths, but
 * keep a small part, so that their latest holds can still be looked up. */
#define CROWDS_MAX_DIVISOR 4
#define CROWDS_MIN_DIVISOR 32
/* In a full history, retained holds keep a quarter of the size. */
#define RETAINED_DIVISOR 4

/* ---- limits -------------------------------------------------------------------------------- */

struct history_limits cell_history_limits(const struct cell *c)
{
	const struct history_limits defaults = {HISTORY_HOLDS_DEFAULT, HISTORY_AGE_DEFAULT_MS,
						HISTORY_SIZE_DEFAULT_BYTES};

	return c->meta.history.limits.age_ms != 0 ? c->meta.history.limits : defaults;
}

bool history_is_kept(const struct cell *c)
{
	return c->meta.format >= CELL_FORMAT_HISTORY && cell_history_limits(c).holds > 0;
}

bool history_limits_are_sound(const struct history_limits *limits)
{
	return limits->holds <= HISTORY_HOLDS_MAX &&
	       (limits->age_ms == 0 ||
		(limits->age_ms >= HISTORY_AGE_MIN_MS && limits->age_ms <= HISTORY_AGE_MAX_MS)) &&
	       (limits->size_bytes == 0 || (limits->size_bytes >= HISTORY_SIZE_MIN_BYTES &&
					    limits->size_bytes <= HISTORY_SIZE_MAX_BYTES));
}

bool history_meta_is_sound(const struct cell_meta *m)
{
	const struct history_limits *limits = &m->history.limits;

	return history_limits_are_sound(limits) && m->history.last_number <= INT64_MAX &&
	       (limits->age_ms == 0) == (limits->size_bytes == 0);
}

struct history_totals cell_history_totals(const struct cell *c)
{
	const uint64_t for_crowds = c->history->crowds_size_bytes * CROWDS_MAX_DIVISOR;
	struct history_totals totals = c->history->totals;

	totals.needed_bytes = for_crowds > totals.size_bytes ? for_crowds : totals.size_bytes;
	return totals;
}

bool cell_history_has_excess(const struct cell *c, int64_t wall_unix_ms)
{
	const struct page_entry *oldest = page_oldest(c);
	const struct history_limits limits = cell_history_limits(c);

	return oldest != NULL &&
	       (limits.holds == 0 || c->history->totals.size_bytes > space_for_history(c) ||
		c->history->crowds_size_bytes > space_for_history(c) / CROWDS_MAX_DIVISOR ||
		(wall_unix_ms > limits.age_ms &&
		 oldest->last.ended_unix_ms < wall_unix_ms - limits.age_ms));
}

/* Returns NULL if no page has to go for lack of space. */
static struct page_entry *page_to_yield(struct cell *c)
{
	struct history *h = c->history;
	const uint64_t limit_bytes = space_for_history(c);
	const bool is_full = h->totals.size_bytes > limit_bytes;

	if (is_full && h->retained_size_bytes > limit_bytes / RETAINED_DIVISOR)
		return largest_share_oldest_page(&h->retained_by_size);
	if (h->crowds_size_bytes >
	    limit_bytes / (is_full ? CROWDS_MIN_DIVISOR : CROWDS_MAX_DIVISOR))
		return largest_share_oldest_page(&h->crowds_by_size);
	if (c->meta.format >= CELL_FORMAT_SHARES && is_full)
		return largest_share_oldest_page(&h->shares_by_size);
	return NULL;
}

static void remove_excess(struct cell *c, int32_t pages)
{
	while (pages > 0 && cell_history_has_excess(c, c->meta.wall_unix_ms)) {
		struct page_entry *p = page_to_yield(c);

		if (p != NULL) {
			pages -= series_yield(c, p);
		} else {
			page_remove(c, page_oldest(c));
			pages--;
		}
	}
}

/* Retaining holds frees no space, so a run of abnormal ones could keep the history too large. */
static void enforce_size(struct cell *c)
{
	for (int i = 0; i < PAGES_FOR_A_HOLD && c->meta.format >= CELL_FORMAT_SERIES &&
			c->history->totals.size_bytes > space_for_history(c);
	     i++)
		page_remove(c, page_to_yield(c));
}

void history_tend(struct cell *c, int64_t former_unix_ms)
{
	const int64_t made_unix_ms = c->index->root->node.created_unix_ms;
	struct history_meta *h = &c->meta.history;

	if (c->meta.format < CELL_FORMAT_HISTORY)
		return;
	if (h->began_unix_ms == 0)
		h->began_unix_ms = former_unix_ms > 0 && former_unix_ms != made_unix_ms
					   ? former_unix_ms
					   : HISTORY_SINCE_EVER;
	remove_excess(c, PAGES_FOR_AN_ENTRY);
}

enum error apply_history_limits(struct cell *c, const struct entry *e, struct result *r)
{
	const struct history_limits *wanted = &e->history_limits.limits;
	struct history_limits limits = cell_history_limits(c);

	(void)r;
	if (c->meta.format < CELL_FORMAT_HISTORY || !history_limits_are_sound(wanted))
		return ERROR_MALFORMED;
	if (e->history_limits.has_holds && limits.holds == 0 && wanted->holds > 0 &&
	    c->meta.history.began_unix_ms < c->meta.wall_unix_ms)
		c->meta.history.began_unix_ms = c->meta.wall_unix_ms;
	if (e->history_limits.has_holds)
		limits.holds = wanted->holds;
	if (wanted->age_ms != 0)
		limits.age_ms = wanted->age_ms;
	if (wanted->size_bytes != 0)
		limits.size_bytes = wanted->size_bytes;
	c->meta.history.limits = limits;
	remove_excess(c, PAGES_FOR_THE_LIMITS);
	return ERROR_OK;
}

/* ---- a hold ends --------------------------------------------------------------------------- */

/* `chubby lock --full-command` names its session "chubby lock -- PROGRAM ARGUMENTS". The arguments
 * may be passwords, so they must not outlive the session. */
static struct bytes without_arguments(struct bytes command)
{
	static const char tool[] = "chubby ", dashes[] = " -- ";
	const uint8_t *at;
	size_t size;

	if (command.size < strlen(tool) || memcmp(command.data, tool, strlen(tool)) != 0)
		return command;
	at = memmem(command.data, command.size, dashes, strlen(dashes));
	if (at == NULL)
		return command;
	size = (size_t)(at - command.data) + strlen(dashes);
	while (size < command.size && command.data[size] != ' ')
		size++;
	return (struct bytes){command.data, size};
}

struct past_hold hold_describe(const struct cell *c, const struct lock *l,
			       const struct lock_holder *h, const struct pending_drops *gaps)
{
	const struct session *s = cell_session(c, h->session);
	struct past_hold hold = {
		.mode = l->mode,
		.token = l->period,
		.since_unix_ms = h->since_unix_ms,
		.waiter_count = l->waiter_count - (gaps != NULL ? gaps->count : 0),
		.session = h->session,
		.handle = h->handle,
		.pid = s->pid,
		.is_claim = s->claim != NULL,
		.principal = s->principal,
		.host = s->host,
		.command = without_arguments(command_for_display(s->command)),
		.owner = h->owner,
	};

	/* A waiter that has left a gap still has its time. */
	if (hold.waiter_count > 0)
		hold.longest_wait_ms = waited_ms(c, &l->waiters[0]);
	return hold;
}

uint64_t entry_report(const struct cell *c, const struct entry *e)
{
	return c->meta.format >= CELL_FORMAT_REPORTS ? e->report : 0;
}

uint64_t history_acl_hash(const struct node *n)
{
	const struct bytes *acl = node_acl(n);

	return XXH3_64bits_withSeed(acl[ACL_WRITE].data, acl[ACL_WRITE].size,
				    bytes_hash(acl[ACL_READ])) |
	       1;
}

void history_add(struct cell *c, const struct node *n, struct past_hold *hold, enum hold_end end)
{
	const bool outlives_node = n->ephemeral && c->meta.format >= CELL_FORMAT_CROWDS;
	uint8_t alias[CELL_PATH_MAX_BYTES];
	struct path_history *recent;

	if (!history_is_kept(c))
		return;
	hold->number = ++c->meta.history.last_number;
	hold->end = end;
	hold->ended = c->meta.revision;
	hold->ended_unix_ms = c->meta.wall_unix_ms;
	recent = pages_append(c,
			      n->znode != NULL ? path_alias(n->path, n->instance, alias) : n->path,
			      SERIES_RECENT, outlives_node ? history_acl_hash(n) : 0, hold, false);
	series_trim(c, recent, PAGES_FOR_A_HOLD);
	remove_excess(c, PAGES_FOR_A_HOLD);
	enforce_size(c);
}

void history_note(struct cell *c, const struct node_entry *n, uint32_t position, enum hold_end end)
{
	const struct lock *l = n->node.lock;
	struct past_hold hold;

	CHECK(position < l->holder_count);
	hold = hold_describe(c, l, lock_holder_at(l, position), NULL);
	history_add(c, &n->node, &hold, end);
}
