/*
 * Actions on locks. A handle that says that it holds a lock has the largest token, its writes take
 * effect in their order and before its release, and a wait that was given up leaves nothing.
 */
#include "client.h"

#include <stdio.h>
#include <string.h>

/* With its release, a holder's writes fit into the 64 changes that a session has under way. */
#define WRITES_MAX 62
/* What an acquire with a time limit may return. */
#define NOT_GRANTED (CODE(BUSY) | CODE(DEADLINE_EXCEEDED) | CODE(UNAVAILABLE))

/* A holder that begins its writes and its release, and only then waits for answers. */
struct holder {
	uint64_t lock, token;
	struct chubby_handle *handle, *file;
	size_t count;
	struct write writes[WRITES_MAX];
	struct chubby_call *calls[WRITES_MAX];
	struct chubby_call *release; /* NULL: it has closed the handle */
};

static struct chubby_acquire_options options_draw(struct worker *w)
{
	return (struct chubby_acquire_options){
		.mode = draw(w, 3) == 0 ? CHUBBY_SHARED : CHUBBY_EXCLUSIVE_MODE,
		.wait_ms = draw(w, 4) == 0 ? -1 : 1 + (int64_t)draw(w, 500),
		.lock_delay_ms = (int64_t)draw(w, 2) * 100,
	};
}

/* Returns the token; 0: the session has expired since the grant. */
static uint64_t granted(struct chubby_handle *h, uint64_t lock, uint64_t known,
			enum chubby_mode mode)
{
	const uint64_t token = chubby_token(h);

	if (token != 0)
		grant_judge(lock, known, mode, token);
	ledger->counts[COUNT_GRANTS]++;
	return token;
}

/* The ledger is read first, so a pause between the two steps does no harm. */
static void belief_judge(const struct chubby_handle *h, uint64_t lock, uint64_t token)
{
	const uint64_t largest = ledger->locks[lock].token;

	if (chubby_is_held(h) && largest > token)
		wrong("lock %" PRIu64 " has two holders, with the tokens %" PRIu64 " and %" PRIu64,
		      lock, token, largest);
}

void lock_by_path(struct worker *w)
{
	const struct chubby_acquire_options options = options_draw(w);
	const uint64_t lock = draw(w, SHARED_LOCKS), known = ledger->locks[lock].token;
	struct chubby_lock *held = NULL;
	uint64_t token;

	if (!change_ok(w, chubby_lock(w->cell, lock_path(lock).text, &options, &held, &w->error),
		       NOT_GRANTED))
		return;
	token = granted(chubby_lock_handle(held), lock, known, options.mode);
	for (uint64_t left = draw(w, 100); left > 0; left--) {
		linger(w, 2);
		belief_judge(chubby_lock_handle(held), lock, token);
	}
	chubby_unlock(held);
}

/* ---- writes under a lock -------------------------------------------------------------------- */

static void holder_send(struct worker *w, struct holder *h)
{
	for (size_t i = 0; i < h->count; i++) {
		struct write *write = &h->writes[i];

		write_prepare(WATCHED_FILES + h->lock, write);
		started(w, chubby_set_start(h->file, write->contents, write->size_bytes, 0, NULL,
					    NULL, &h->calls[i], &w->error));
	}
	h->release = NULL;
	if (draw(w, 2) == 0) {
		chubby_close_start(h->handle);
		return;
	}
	started(w, chubby_release_start(h->handle, NULL, NULL, &h->release, &w->error));
	if (chubby_is_held(h->handle))
		wrong("a handle holds its lock while it releases it");
}

/* Returns the generation of the last write that has succeeded. */
static uint64_t holder_finish(struct worker *w, struct holder *h)
{
	uint64_t last = 0;

	for (size_t i = 0; i < h->count; i++) {
		uint64_t generation = 0;
		const enum chubby_code code = chubby_set_finish(h->calls[i], &generation,
								&w->error);

		write_judge(&h->writes[i], code, generation);
		if (!change_ok(w, code, 0))
			continue;
		if (generation < last)
			wrong("write %" PRIu64 " has overtaken an earlier one", h->writes[i].id);
		last = generation;
	}
	if (h->release != NULL) {
		(void)change_ok(w, chubby_release_finish(h->release, &w->error), 0);
		chubby_close(h->handle);
	}
	return last;
}

static void successors_judge(const struct holder *h, uint64_t last_generation)
{
	for (size_t i = 0; i < TOKENS_KEPT; i++) {
		const uint64_t token = ledger->locks[h->lock].tokens[i];

		if (token > h->token && token < last_generation)
			wrong("lock %" PRIu64 " went to the next holder at revision %" PRIu64
			      ", before the former one's write at %" PRIu64,
			      h->lock, token, last_generation);
	}
}

void lock_and_write(struct worker *w)
{
	const struct chubby_acquire_options options = options_draw(w);
	struct holder h = {.lock = draw(w, SHARED_LOCKS)};
	const uint64_t known = ledger->locks[h.lock].token;

	h.count = 1 + draw(w, draw(w, 20) == 0 ? WRITES_MAX : 4);
	h.file = w->connection->files[WATCHED_FILES + h.lock];
	h.handle = node_open(w, lock_path(h.lock).text, CHUBBY_WRITE);
	if (h.handle == NULL ||
	    !change_ok(w, chubby_acquire(h.handle, &options, &w->error), NOT_GRANTED)) {
		chubby_close(h.handle);
		return;
	}
	h.token = granted(h.handle, h.lock, known, options.mode);
	holder_send(w, &h);
	successors_judge(&h, holder_finish(w, &h) * (h.token != 0));
}

/* ---- waits that are given up ---------------------------------------------------------------- */

/* A later change shows that the close has taken effect. */
static void absence_judge(struct worker *w, uint64_t lock, const char *owner)
{
	struct chubby_handle *h = write_succeeds(w)
					  ? node_open(w, lock_path(lock).text, CHUBBY_READ)
					  : NULL;
	struct chubby_contenders all;

	if (h != NULL && read_ok(w, chubby_contenders(h, &all, &w->error), 0)) {
		for (size_t i = 0; i < all.count; i++) {
			if (strcmp(all.items[i]->owner, owner) == 0)
				wrong("a closed handle holds or awaits lock %" PRIu64, lock);
		}
		chubby_contenders_free(&all);
	}
	chubby_close(h);
}

/* Ends the call in one of the ways that leave the handle usable. A release then waits until the
 * library has given back whatever the call got. */
static void acquire_give_up(struct worker *w, struct chubby_handle *h, struct chubby_call *call)
{
	bool holds = false;
	enum chubby_code code;

	if (draw(w, 2) == 0) {
		chubby_call_discard(call);
	} else {
		chubby_call_cancel(call);
		holds = change_ok(w, chubby_acquire_finish(call, &w->error), CODE(CANCELLED));
	}
	if (!holds && chubby_token(h) != 0)
		wrong("a handle has a token although its acquire was given up");
	code = chubby_release(h, &w->error);
	if (change_ok(w, code, holds ? 0 : CODE(NOT_HELD)) && !holds)
		wrong("a lock stayed held after its acquire was given up");
	chubby_close(h);
}

void lock_and_give_up(struct worker *w)
{
	struct chubby_acquire_options options = options_draw(w);
	const uint64_t lock = draw(w, SHARED_LOCKS), how = draw(w, 4);
	struct chubby_handle *h = node_open(w, lock_path(lock).text, CHUBBY_WRITE);
	struct chubby_call *call = NULL;
	char owner[24];

	if (h == NULL)
		return;
	options.wait_ms = 0;
	snprintf(owner, sizeof(owner), "%" PRIu64, rng_next(&w->rng));
	started(w, chubby_set_owner(h, owner, &w->error));
	started(w, chubby_acquire_start(h, &options, NULL, NULL, &call, &w->error));
	(void)chubby_call_wait(call, (int64_t)draw(w, draw(w, 2) == 0 ? 3 : 50));
	if (how < 2) {
		acquire_give_up(w, h, call);
	} else {
		if (how == 2)
			chubby_poison(h);
		chubby_close(h);
		if (change_ok(w, chubby_acquire_finish(call, &w->error),
			      CODE(CANCELLED) | CODE(HANDLE_CLOSED)))
			wrong("a closed handle has got a lock");
	}
	absence_judge(w, lock, owner);
}

/* ---- more changes than the master has room for ---------------------------------------------- */

static struct burster {
	struct chubby *cell;
	struct holder holder;
	struct chubby_handle *successor;
	struct chubby_call *wait;
} bursters[BURST_LOCKS];

static void burster_prepare(struct worker *w, struct burster *b, uint64_t lock)
{
	struct chubby_options options = chubby_options_default();
	struct holder *h = &b->holder;
	const uint64_t known = ledger->locks[lock].token;

	options.lease_ms = options.connect_ms = 30000;
	h->lock = lock;
	h->count = WRITES_MAX;
	started(w, chubby_connect(&options, &b->cell, &w->error));
	started(w, chubby_open(b->cell, file_path(WATCHED_FILES + lock).text, CHUBBY_WRITE, NULL, 0,
			       &h->file, NULL, &w->error));
	started(w, chubby_open(b->cell, lock_path(lock).text, CHUBBY_WRITE, NULL, 0, &h->handle,
			       NULL, &w->error));
	started(w, chubby_acquire(h->handle, NULL, &w->error));
	h->token = granted(h->handle, lock, known, CHUBBY_EXCLUSIVE_MODE);
	b->successor = node_open(w, lock_path(lock).text, CHUBBY_WRITE);
	started(w, chubby_acquire_start(b->successor, NULL, NULL, NULL, &b->wait, &w->error));
}

static void say(const char *line)
{
	puts(line);
	fflush(stdout);
}

void burst(struct worker *w)
{
	w->action = "burst";
	for (uint64_t i = 0; i < BURST_LOCKS; i++)
		burster_prepare(w, &bursters[i], SHARED_LOCKS + i);
	say("ready");
	(void)getchar();
	for (uint64_t i = 0; i < BURST_LOCKS; i++)
		holder_send(w, &bursters[i].holder);
	say("sent");
	for (struct burster *b = bursters; b < bursters + BURST_LOCKS; b++) {
		const uint64_t last = holder_finish(w, &b->holder);

		if (change_ok(w, chubby_acquire_finish(b->wait, &w->error), 0))
			(void)granted(b->successor, b->holder.lock, b->holder.token,
				      CHUBBY_EXCLUSIVE_MODE);
		successors_judge(&b->holder, last);
		ledger->counts[COUNT_BURST_WRITES] += last != 0 ? b->holder.count : 0;
	}
	for (struct burster *b = bursters; b < bursters + BURST_LOCKS; b++)
		chubby_disconnect(b->cell);
}
