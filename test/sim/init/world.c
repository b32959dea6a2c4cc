/* Sets up the situation of a seed, and lets time pass. */
#include "world.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"

#define FAULT_TICKS_MAX 400

bool world_one_in(struct world *w, uint32_t n)
{
	return rng_below(&w->rng, n) == 0;
}

void world_random(struct world *w, uint8_t *ret_bytes, size_t size)
{
	for (size_t i = 0; i < size; i++)
		ret_bytes[i] = (uint8_t)rng_next(&w->rng);
}

int64_t world_unix_ms(const struct world *w)
{
	return INT64_C(1800000000000) + (int64_t)w->tick;
}

void world_trace(const struct world *w, const char *format, ...)
{
	va_list arguments;

	if (!w->traces || w->failure != NULL)
		return;
	va_start(arguments, format);
	printf("%5" PRIu64 " ", w->tick);
	vprintf(format, arguments);
	printf("\n");
	va_end(arguments);
}

bool world_require(struct world *w, bool holds, const char *otherwise)
{
	if (!holds && w->failure == NULL)
		w->failure = otherwise;
	return holds;
}

void world_tick(struct world *w)
{
	w->tick++;
	net_tick(w);
	for (uint32_t i = 0; i < w->machine_count; i++)
		machine_tick(w, i);
	for (uint32_t who = 0; who < ADMINS; who++)
		admin_tick(w, who);
}

static void shuffle(struct world *w, struct list *l)
{
	for (uint32_t i = l->count; i > 1; i--) {
		char *last = l->names[i - 1], *other = l->names[rng_below(&w->rng, i)];
		char kept[NAME_BYTES];

		memcpy(kept, last, NAME_BYTES);
		memmove(last, other, NAME_BYTES);
		memcpy(other, kept, NAME_BYTES);
	}
}

static uint32_t some_size(struct world *w, bool may_be_one)
{
	if (may_be_one && world_one_in(w, 10))
		return 1;
	return world_one_in(w, 4) ? 5 : 3;
}

/* Returns a list of any size with some machines of `l`, and maybe new ones. */
static struct list overlapping(struct world *w, struct list l)
{
	const uint32_t shared = 1 + (uint32_t)rng_below(&w->rng, l.count);

	shuffle(w, &l);
	l.count = some_size(w, true);
	for (uint32_t i = shared; i < l.count; i++)
		machine_add(w, l.names[i]);
	shuffle(w, &l);
	return l;
}

static void name_twice(struct world *w, struct list *l)
{
	(void)snprintf(l->names[0], NAME_BYTES, "alias-%u:7401", machine_of(l->names[1]));
	shuffle(w, l);
}

static void misconfigure(struct world *w, const struct list *l)
{
	const enum mistake mistake = (enum mistake)rng_between(&w->rng, 1, MISTAKES - 1);
	const uint32_t i = (uint32_t)rng_below(&w->rng, l->count);

	w->machines[i].mistake = mistake;
	if (mistake == MISTAKE_PEER_ADDRESS)
		w->machines[(i + 1) % l->count].mistake = mistake;
}

static void choose_sources(struct world *w)
{
	for (uint32_t i = 0; i < w->machine_count; i++)
		w->machines[i].stored_backup = world_one_in(w, 2) ? 1 + rng_below(&w->rng, 3) : 0;
	for (uint32_t who = 0; who < ADMINS; who++) {
		struct cell_init_source *s = &w->admins[who].source;

		s->kind = (enum wire_init_source)rng_between(&w->rng, WIRE_SOURCE_DEFAULT,
							     WIRE_SOURCE_LATEST);
		if (s->kind == WIRE_SOURCE_FILE) {
			s->digest = 1 + rng_below(&w->rng, 3);
			s->tokens_above = world_one_in(w, 3);
		}
	}
}

static void set_up(struct world *w)
{
	struct list *first = &w->admins[0].list, *second = &w->admins[1].list, cell;

	w->admins[0].source.kind = w->admins[1].source.kind = WIRE_SOURCE_DEFAULT;
	first->count = some_size(w, w->situation != TWO_NAMES && w->situation != MISCONFIGURED);
	for (uint32_t i = 0; i < first->count; i++)
		machine_add(w, first->names[i]);
	*second = cell = *first;
	if (w->situation == OTHER_ORDER) {
		shuffle(w, second);
	} else if (w->situation == OVERLAP) {
		*second = overlapping(w, cell);
	} else if (w->situation == TWO_NAMES) {
		name_twice(w, first);
		if (world_one_in(w, 2))
			*second = *first;
	} else if (w->situation == BESIDE_CELL) {
		world_require(w, admin_run(w, 0), "the command fails without any fault");
		*first = overlapping(w, cell);
		*second = overlapping(w, cell);
	} else if (w->situation == MISCONFIGURED) {
		misconfigure(w, first);
	} else if (w->situation == RESTORE) {
		choose_sources(w);
	}
}

const char *world_run(uint64_t seed, bool traces, struct counts *counts)
{
	struct world *w = mem_zalloc(sizeof(*w));
	const char *failure;

	rng_init(&w->rng, seed);
	w->counts = counts;
	w->traces = traces;
	w->situation = (enum situation)(seed % SITUATIONS);
	counts->situations[w->situation]++;
	set_up(w);
	w->has_join = world_one_in(w, 2);
	w->losses_left = world_one_in(w, 3) ? (uint32_t)rng_between(&w->rng, 1, 3) : 0;
	w->has_faults = true;
	for (uint64_t n = rng_below(&w->rng, FAULT_TICKS_MAX); n > 0 && w->failure == NULL; n--)
		world_tick(w);
	w->has_faults = false;
	world_trace(w, "the faults stop");
	advice_follow_all(w);

	failure = w->failure;
	for (uint32_t i = 0; i < w->packet_count; i++)
		buffer_release(&w->packets[i].bytes);
	for (uint32_t i = 0; i < w->machine_count; i++)
		buffer_release(&w->machines[i].record);
	free(w);
	return failure;
}
