/*
 * Loads the state of one replica, when the others are gone.
 *
 * Its log may end with slots that it accepted without hearing whether a majority did. A client may
 * have had its answer for each of them. So all are taken, in order, up to the first that is
 * missing: no majority is left that could say otherwise.
 */
#include "commands/restore.h"

#include <stdlib.h>

#include "base/arena.h"
#include "base/check.h"
#include "base/os/complain.h"
#include "paxos/paxos.h"
#include "codec/codec.h"
#include "store/store.h"

#define READ_BYTES ((size_t)1 << 20)
#define ENTRY_MAX_BYTES ((size_t)4 << 20)

#define TELL(...) complain("chubbyd restore", __VA_ARGS__)

struct rescue {
	struct store *store;
	struct cell *cell;
	struct slot applied;
	struct slot chosen; /* known as chosen */
	struct slot newest; /* that the log has */
	struct arena arena;
	bool without_log;
	bool diverged;
};

static void apply(struct rescue *r, struct bytes command)
{
	struct entry entry;
	struct outcome outcome;

	/* Every replica skips what it cannot read, and counts it. */
	if (codec_decode_entry(command, &r->arena, &entry) != ERROR_OK)
		entry = (struct entry){.kind = ENTRY_KIND_END};
	cell_apply(r->cell, &entry, &outcome);
	for (uint32_t i = 0; i < outcome.effect_count; i++)
		r->diverged |= outcome.effects[i].kind == EFFECT_DIGEST_DIFFERS;
	arena_release(&r->arena);
}

/* Applies slots up to the next gap; false: there are none, or they cannot be read. */
static bool apply_some(struct rescue *r)
{
	struct slot before = r->applied;
	struct store_slots slots;

	if (store_read_log(r->store, slot_next(r->applied), r->newest, READ_BYTES, &slots) !=
	    ERROR_OK)
		return false;
	for (uint32_t i = 0; i < slots.count; i++) {
		struct bytes command;
		size_t cursor = 0;

		if (slots.entries[i].slot.n != r->applied.n + 1)
			break;
		while (value_next(slots.entries[i].value, &cursor, &command))
			apply(r, command);
		r->applied = slots.entries[i].slot;
	}
	store_slots_release(&slots);
	return r->applied.n > before.n;
}

static char *replay(struct rescue *r)
{
	while (r->applied.n < r->newest.n && apply_some(r))
		;
	if (r->applied.n < r->chosen.n)
		return mem_format("its log cannot be read from slot %llu on, though slots up to "
				  "%llu are known as chosen",
				  (unsigned long long)r->applied.n + 1,
				  (unsigned long long)r->chosen.n);
	if (r->diverged)
		return mem_strdup("its state differs from the digest in its log, so it is not the "
				  "cell's state: take another replica");
	return NULL;
}

static void tell(const struct rescue *r)
{
	TELL("this replica's state goes up to slot %llu", (unsigned long long)r->applied.n);
	if (r->applied.n > r->chosen.n)
		TELL("nobody is left who knows whether what is above slot %llu was chosen. It "
		     "is taken, since a client may have seen what it did",
		     (unsigned long long)r->chosen.n);
	if (r->newest.n > r->applied.n)
		TELL("what the log has above slot %llu is left out: slot %llu is missing",
		     (unsigned long long)r->applied.n + 1, (unsigned long long)r->applied.n + 1);
}

/* Loads the saved state alone. What was applied after it was saved is lost with the log. */
static char *load_state_alone(struct rescue *r, char *why)
{
	char *trouble = NULL;

	if (why == NULL)
		why = mem_strdup("its log is lost");
	if (!r->without_log) {
		trouble = mem_format("%s. If no other replica is left: --without-log takes its "
				     "saved state alone, which lacks the last seconds at least",
				     why);
		free(why);
		return trouble;
	}
	TELL("%s", why);
	free(why);
	if (store_load(r->store, &r->cell, &r->applied, &trouble) != ERROR_OK)
		return trouble;
	r->chosen = r->newest = r->applied;
	return NULL;
}

/* Returns NULL, or a sentence that the caller frees. */
static char *load(struct rescue *r)
{
	struct paxos_recovered recovered = {0};
	char *trouble = NULL;

	if (store_recover(r->store, &recovered, &trouble) != ERROR_OK)
		return trouble;
	store_slots_release(&(struct store_slots){recovered.tail_count, recovered.tail});
	if (recovered.memory == PAXOS_MEMORY_LOST)
		return load_state_alone(r, trouble);
	if (trouble != NULL)
		TELL("%s. The last commands may be missing", trouble);
	free(trouble);
	r->chosen = recovered.durable.chosen;
	r->newest = recovered.newest;
	if (store_load(r->store, &r->cell, &r->applied, &trouble) != ERROR_OK)
		return trouble;
	return replay(r);
}

char *rescue_load(const char *directory, bool without_log, struct cell **ret_cell)
{
	struct rescue r = {.without_log = without_log};
	char *trouble;

	if (store_open(directory, NULL, &r.store, &trouble) != ERROR_OK)
		return trouble;
	arena_init(&r.arena, ENTRY_MAX_BYTES);
	trouble = load(&r);
	arena_release(&r.arena);
	store_close(r.store);
	if (trouble != NULL) {
		cell_free(r.cell);
		return trouble;
	}
	tell(&r);
	*ret_cell = r.cell;
	return NULL;
}
