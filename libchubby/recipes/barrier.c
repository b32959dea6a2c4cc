/*
 * A barrier that opens for each N that have arrived.
 *
 * A participant keeps an ephemeral file "waiter-N-…". The instances of these files give the order
 * of arrival. The file "opened-N" holds an instance: all up to this one may go on. The number only
 * grows, so a participant that looks late cannot miss its opening. Whoever sees N files beyond that
 * number raises it to the last of them.
 *
 * A participant that gives up writes the file "left" when it removes its own. An opening that has
 * counted it fails by a guard on that file. So it is either counted and goes on, or neither.
 *
 * The contents of a participant's file are its name, if it has one. Equal names count once.
 * barrier_tickets.h explains how a named participant passes after a restart.
 *
 * A party of a double barrier keeps its file until it leaves, and then waits until the files of its
 * group are gone. That needs a group in which all do so, and the name of their files shows it. The
 * second number in "opened-N" says since which instance that was true of all groups. Other groups
 * meet again at the barrier "leave", as earlier versions do.
 */
#include "base/formats/recipe_nodes.h"
#include "recipes/recipe.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "recipes/barrier_tickets.h"
#include "support/error_report.h"

#define WAITER_PREFIX "waiter-"
#define RESUMED_PREFIX "resumed-"
#define STAYS_SUFFIX "-stays"
/* Pause between two looks for a cancellation, while the own file is being made. */
#define CANCEL_LOOK_MS 100

struct chubby_barrier {
	struct recipe recipe;
	uint32_t count;
	char name[CHUBBY_OWNER_MAX_BYTES + 1]; /* empty: it has none */
	bool resumes; /* an admission is valid even after the counted file is gone */
};

/* A file that holds a number. */
struct mark {
	uint64_t number, instance, generation;
	uint64_t all_stay_after; /* the second number, or else the first */
};

struct waiter {
	uint64_t instance, count, ticket;
	uint64_t name; /* the checksum of its name; 0: it has none */
	bool stays;
};

/* One stay at the barrier. */
struct stay {
	struct chubby_barrier *barrier;
	struct attempt *attempt;
	const char *path;                      /* of the directory */
	char *opened_path, *left_path;         /* owned */
	bool stays;                            /* the own file outlasts the wait */
	struct chubby_handle *directory, *own; /* owned */
	char name[80];                         /* of the own file */
	uint64_t instance;                     /* of that file; 0: not known yet */
	struct mark opened;                    /* as it was read last */
	uint64_t after;                        /* the latest known opening before the own one */
	uint64_t newest;                       /* the largest instance that was listed */
	struct chubby_dir listing;             /* owned; the latest one */
	uint64_t now_ms;                       /* the latest time that the cell has shown */
	struct ticket ticket;
	struct admissions admissions;
	bool has_admissions;      /* the present look has read them */
	struct admission resumed; /* of an earlier process with this name; all 0: there is none */
};

enum chubby_code chubby_barrier_new(struct chubby *cell, const char *path, uint32_t count,
				    struct chubby_barrier **ret_barrier,
				    struct chubby_error *ret_error)
{
	enum chubby_code code = recipe_check(cell, "barrier", path, ret_error);
	struct chubby_barrier *b;

	if (code != CHUBBY_OK)
		return code;
	if (count < 1 || count > CHUBBY_BARRIER_MAX_COUNT)
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "barrier %.100s: want 1 to %d participants, not %" PRIu32, path,
				    CHUBBY_BARRIER_MAX_COUNT, count);
	b = mem_zalloc(sizeof(*b));
	recipe_init(&b->recipe, cell, "barrier", path);
	b->count = count;
	*ret_barrier = b;
	return CHUBBY_OK;
}

enum chubby_code chubby_barrier_set_name(struct chubby_barrier *b, const char *name,
					 struct chubby_error *ret_error)
{
	if (name != NULL && strlen(name) > CHUBBY_OWNER_MAX_BYTES)
		return error_report(ret_error, CHUBBY_TOO_LARGE,
				    "barrier %.100s: a name may have at most %d bytes",
				    b->recipe.path, CHUBBY_OWNER_MAX_BYTES);
	snprintf(b->name, sizeof(b->name), "%s", name != NULL ? name : "");
	return CHUBBY_OK;
}

void chubby_barrier_set_resume(struct chubby_barrier *b, bool resume)
{
	b->resumes = resume;
}

void chubby_barrier_cancel(struct chubby_barrier *b)
{
	recipe_cancel(&b->recipe);
}

void chubby_barrier_free(struct chubby_barrier *b)
{
	if (b == NULL)
		return;
	recipe_release(&b->recipe);
	free(b);
}

/* ---- the files ------------------------------------------------------------------------------ */

static enum chubby_code removed(struct attempt *a)
{
	return attempt_fail(a, CHUBBY_HANDLE_STALE, "somebody has removed its files");
}

static enum chubby_code mark_read(struct attempt *a, const char *path, struct mark *ret_mark)
{
	struct chubby_contents file;
	struct chubby_stat s;
	const char *rest;
	enum chubby_code code = step_read(a, path, &file, &s);

	if (code != CHUBBY_OK)
		return code == CHUBBY_NOT_FOUND ? removed(a) : code;
	*ret_mark = (struct mark){.instance = s.instance, .generation = s.contents_generation};
	rest = number_behind(file.data, "", &ret_mark->number); /* an empty file stands for 0 */
	if (rest == NULL || number_behind(rest, " ", &ret_mark->all_stay_after) == NULL)
		ret_mark->all_stay_after = ret_mark->number;
	chubby_contents_free(&file);
	return CHUBBY_OK;
}

static enum chubby_code opened_read(struct stay *s)
{
	const uint64_t instance = s->opened.instance;
	enum chubby_code code = mark_read(s->attempt, s->opened_path, &s->opened);

	if (code == CHUBBY_OK && instance != 0 && instance != s->opened.instance)
		return removed(s->attempt);
	return code;
}

static enum chubby_code file_ensure(struct attempt *a, const char *path)
{
	struct chubby_handle *h = NULL;
	enum chubby_code code = step_open(a, path, CHUBBY_WRITE | CHUBBY_CREATE, NULL, &h);

	chubby_close_start(h);
	return code;
}

/* Makes the own file. Others count it as soon as it is there, so after a cancellation this still
 * waits a moment for the answer: without the handle, the participant could not leave in order. */
static enum chubby_code own_make(struct stay *s, const char *path)
{
	const int flags = CHUBBY_WRITE | CHUBBY_CREATE | CHUBBY_EXCLUSIVE | CHUBBY_EPHEMERAL;
	const char *name = s->barrier->name;
	struct attempt *a = s->attempt, last;
	bool is_cancelled = false;
	struct chubby_call *call;
	enum chubby_code code = chubby_open_start(a->recipe->cell, path, flags, name, strlen(name),
						  NULL, NULL, &call, &a->error);

	if (code != CHUBBY_OK)
		return code;
	while (!is_cancelled && clock_now_ns() < a->until_ns &&
	       !chubby_call_wait(call, CANCEL_LOOK_MS))
		is_cancelled = recipe_sleep(a->recipe, NULL, 0, 0) == CHUBBY_CANCELLED;
	attempt_begin(&last, a->recipe, 0);
	last.ignores_cancel = true;
	code = attempt_end(&last, attempt_step(&last, call), &a->error);
	if (code == CHUBBY_OK)
		return chubby_open_finish(call, &s->own, NULL, &a->error);
	return is_cancelled ? attempt_fail(a, CHUBBY_CANCELLED, "it was cancelled") : code;
}

static enum chubby_code prepare(struct stay *s)
{
	const struct chubby_barrier *b = s->barrier;
	enum chubby_code code = step_directory(s->attempt, &s->directory);

	if (code == CHUBBY_OK && s->path != b->recipe.path) {
		chubby_close_start(s->directory);
		s->directory = NULL;
		code = step_open(s->attempt, s->path,
				 CHUBBY_READ | CHUBBY_CREATE | CHUBBY_DIRECTORY, NULL,
				 &s->directory);
	}
	if (code == CHUBBY_OK)
		code = file_ensure(s->attempt, s->opened_path);
	if (code == CHUBBY_OK)
		code = file_ensure(s->attempt, s->left_path);
	if (code == CHUBBY_OK && s->stays)
		code = opened_read(s);
	s->after = s->opened.number;
	return code;
}

/* The file of a resumed party names its group, and no opening counts it. */
static enum chubby_code arrive(struct stay *s)
{
	const uint32_t count = s->barrier->count;
	char ticket[24] = "", *path;
	enum chubby_code code;
	uint64_t unique;

	clock_random_bytes(&unique, sizeof(unique));
	if (s->ticket.instance != 0)
		snprintf(ticket, sizeof(ticket), "-t%" PRIu64, s->ticket.instance);
	if (s->resumed.ticket != 0)
		snprintf(s->name, sizeof(s->name),
			 RESUMED_PREFIX "%" PRIu32 "-%" PRIu64 "-%016" PRIx64, count,
			 s->resumed.until, unique);
	else
		snprintf(s->name, sizeof(s->name), WAITER_PREFIX "%" PRIu32 "-%016" PRIx64 "%s%s",
			 count, unique, ticket, s->stays ? STAYS_SUFFIX : "");
	path = mem_format("%s/%s", s->path, s->name);
	code = own_make(s, path);
	free(path);
	return code;
}

static bool has_passed(const struct stay *s)
{
	return s->resumed.ticket != 0 || (s->instance != 0 && s->instance <= s->opened.number);
}

/* ---- counting ------------------------------------------------------------------------------- */

static int by_arrival(const void *a, const void *b)
{
	const struct waiter *x = a, *y = b;

	return x->instance < y->instance ? -1 : x->instance > y->instance;
}

/* Returns false if the entry is something else. */
static bool waiter_of(const struct chubby_dir_entry *e, struct waiter *ret_waiter)
{
	struct waiter w = {.instance = e->stat.instance,
			   .name = e->stat.size_bytes > 0 ? e->stat.checksum : 0};

	if (number_behind(e->name, WAITER_PREFIX, &w.count) == NULL)
		return false;
	w.stays = strcmp(strrchr(e->name, '-'), STAYS_SUFFIX) == 0;
	w.ticket = ticket_of_waiter(e->name);
	*ret_waiter = w;
	return true;
}

/* Lists the participants in the order of their arrival, and finds the own one among them. */
static enum chubby_code waiters_list(struct stay *s, struct waiter **ret_waiters, size_t *ret_count)
{
	struct waiter *all;
	struct chubby_dir dir;
	bool is_there = false;
	size_t count = 0;
	enum chubby_code code = step_list(s->attempt, s->directory, &dir);

	if (code != CHUBBY_OK)
		return code;
	all = mem_zalloc((dir.count + 1) * sizeof(*all));
	for (size_t i = 0; i < dir.count; i++) {
		const struct chubby_dir_entry *e = &dir.entries[i];

		if (!waiter_of(e, &all[count]))
			continue;
		count++;
		if (s->now_ms < (uint64_t)e->stat.created_unix_ms)
			s->now_ms = (uint64_t)e->stat.created_unix_ms;
		if (strcmp(e->name, s->name) == 0) {
			s->instance = e->stat.instance;
			is_there = true;
		}
	}
	chubby_dir_free(&s->listing);
	s->listing = dir;
	if (s->own != NULL && !is_there) {
		free(all);
		return removed(s->attempt);
	}
	qsort(all, count, sizeof(*all), by_arrival);
	*ret_waiters = all;
	*ret_count = count;
	return CHUBBY_OK;
}

/* Refuses this participant if the one that has waited longest names another number. */
static enum chubby_code agree(struct stay *s, const struct waiter *all, size_t count)
{
	const struct chubby_barrier *b = s->barrier;
	struct mark opened = s->opened;
	uint64_t opened_of = b->count;

	for (size_t i = 0; i < count && all[i].instance < s->instance; i++) {
		if (all[i].count != opened_of) {
			char *path = mem_format("%s/" BARRIER_OPENED_PREFIX "%" PRIu64, s->path,
						all[i].count);
			enum chubby_code code = mark_read(s->attempt, path, &opened);

			free(path);
			if (code != CHUBBY_OK)
				return code;
			opened_of = all[i].count;
		}
		if (all[i].instance <= opened.number)
			continue; /* it has passed, and its file will be gone soon */
		if (all[i].count == b->count)
			break;
		return attempt_fail(s->attempt, CHUBBY_INVALID_ARGUMENT,
				    "others wait here for %" PRIu64 " participants, not %" PRIu32
				    ": all must name the same number",
				    all[i].count, b->count);
	}
	return CHUBBY_OK;
}

static bool is_waiting(const struct stay *s, const struct waiter *w)
{
	return w->count == s->barrier->count && w->instance > s->opened.number &&
	       admissions_find(&s->admissions, w->ticket) == NULL;
}

/* Admits the tickets of the listed files up to the instance `until`. */
static void admit(struct stay *s, uint64_t after, uint64_t until)
{
	for (size_t i = 0; i < s->listing.count; i++) {
		struct waiter w;

		if (waiter_of(&s->listing.entries[i], &w) && w.count == s->barrier->count &&
		    w.instance <= until)
			admissions_add(&s->admissions,
				       (struct admission){w.ticket, after, until, s->now_ms});
	}
}

/* Reads the admissions, and looks for that of an earlier process with this name. */
static enum chubby_code admissions_load(struct stay *s)
{
	const enum chubby_code code = admissions_read(&s->admissions, s->attempt);
	const struct admission *own;

	if (code != CHUBBY_OK)
		return code;
	/* Earlier releases record no admissions, but the files that they counted may remain. */
	admit(s, 0, s->opened.number);
	own = admissions_find(&s->admissions, s->ticket.instance);
	if (own != NULL && (s->instance == 0 || s->instance > own->until))
		s->resumed = *own;
	return CHUBBY_OK;
}

/* They matter if the barrier may open now, or has opened since the own ticket was created. */
static bool needs_admissions(const struct stay *s, const struct waiter *all, size_t count)
{
	for (size_t i = 0; count >= s->barrier->count && i < count; i++) {
		if (all[i].ticket != 0)
			return true;
	}
	return s->ticket.instance != 0 && s->ticket.instance < s->opened.number;
}

/* Tells whether an earlier participant waits under the name of all[i]. */
static bool has_come_again(const struct stay *s, const struct waiter *all, size_t i)
{
	for (size_t k = 0; all[i].name != 0 && k < i; k++) {
		if (all[k].name == all[i].name && is_waiting(s, &all[k]))
			return true;
	}
	return false;
}

static enum chubby_code open_until(struct stay *s, uint64_t instance, bool all_stay,
				   const struct mark *left)
{
	char text[48], *admitted;
	enum chubby_code code;
	struct chubby_op ops[] = {
		{.kind = CHUBBY_GUARD_GENERATION, .path = s->left_path, .number = left->generation},
		{.kind = CHUBBY_GUARD_GENERATION,
		 .path = s->opened_path,
		 .number = s->opened.generation},
		{.kind = CHUBBY_OP_WRITE, .path = s->opened_path, .data = text},
		{.kind = s->admissions.exists ? CHUBBY_OP_WRITE : CHUBBY_OP_CREATE,
		 .path = s->admissions.path},
	};

	if (all_stay)
		snprintf(text, sizeof(text), "%" PRIu64 " %" PRIu64 "\n", instance,
			 s->opened.all_stay_after);
	else
		snprintf(text, sizeof(text), "%" PRIu64 "\n", instance);
	ops[2].size_bytes = strlen(text);
	if (!s->has_admissions)
		return step_multi(s->attempt, ops, 3);
	admissions_trim(&s->admissions, &s->listing, s->now_ms);
	admit(s, s->opened.number, instance);
	ops[3].data = admitted = admissions_format(&s->admissions);
	ops[3].size_bytes = strlen(admitted);
	code = step_multi(s->attempt, ops, 4);
	free(admitted);
	if (code == CHUBBY_STORAGE_FULL)
		code = step_multi(s->attempt, ops, 3);
	if (code == CHUBBY_OK)
		tickets_sweep(&s->admissions, s->attempt, s->barrier->count, &s->listing,
			      s->now_ms);
	return code;
}

/* Opens the barrier for the first N, if there are so many. GUARD_FAILED: the list is out of date,
 * or may be incomplete. */
static enum chubby_code open_if_full(struct stay *s, const struct waiter *all, size_t count,
				     const struct mark *left)
{
	/* Up to here all files are older than the listing, so its pages have missed none. */
	const uint64_t complete = s->newest > s->instance ? s->newest : s->instance;
	bool all_stay = true;
	uint32_t arrived = 0;

	if (count > 0)
		s->newest = all[count - 1].instance;
	for (size_t i = 0; i < count; i++) {
		if (!is_waiting(s, &all[i]))
			continue;
		all_stay = all_stay && all[i].stays;
		if (has_come_again(s, all, i) || ++arrived < s->barrier->count)
			continue;
		return all[i].instance <= complete ? open_until(s, all[i].instance, all_stay, left)
						   : CHUBBY_GUARD_FAILED;
	}
	return CHUBBY_OK;
}

static enum chubby_code look(struct stay *s)
{
	const bool is_first = s->instance == 0;
	struct waiter *all = NULL;
	struct mark left;
	size_t count = 0;
	enum chubby_code code = mark_read(s->attempt, s->left_path, &left);

	if (code == CHUBBY_OK)
		code = waiters_list(s, &all, &count);
	s->has_admissions = code == CHUBBY_OK && !has_passed(s) && needs_admissions(s, all, count);
	if (s->has_admissions)
		code = admissions_load(s);
	if (code == CHUBBY_OK && is_first && !has_passed(s))
		code = agree(s, all, count);
	if (code == CHUBBY_OK && !has_passed(s))
		code = open_if_full(s, all, count, &left);
	free(all);
	return code;
}

/* ---- waiting -------------------------------------------------------------------------------- */

static enum chubby_code await_opening(struct stay *s)
{
	uint64_t looked_at = 0, after = 0;
	enum chubby_code code;

	while ((code = opened_read(s)) == CHUBBY_OK && !has_passed(s)) {
		if (s->instance != 0)
			s->after = s->opened.number;
		/* Each later arrival counts for itself, so one look for each opening is enough. */
		if (looked_at != s->opened.generation) {
			code = look(s);
			looked_at = code == CHUBBY_OK ? s->opened.generation : 0;
		} else {
			after = after > looked_at ? after : looked_at;
			code = wait_change_in_session(s->attempt, s->opened_path, &after);
		}
		if (code != CHUBBY_OK && code != CHUBBY_GUARD_FAILED)
			break;
	}
	return code;
}

/* Gives up. Returns true if that is too late, because the barrier has opened for this one. */
static bool give_up(struct stay *s)
{
	struct attempt *outer = s->attempt, a;
	enum chubby_code code = CHUBBY_OK;
	struct waiter *all = NULL;
	size_t count;

	attempt_begin(&a, outer->recipe, 0);
	a.ignores_cancel = true;
	s->attempt = &a;
	if (s->instance == 0)
		code = waiters_list(s, &all, &count);
	free(all);
	while (code == CHUBBY_OK && opened_read(s) == CHUBBY_OK && !has_passed(s)) {
		const struct chubby_op ops[] = {
			{.kind = CHUBBY_GUARD_GENERATION,
			 .path = s->opened_path,
			 .number = s->opened.generation},
			{.kind = CHUBBY_OP_DELETE, .handle = s->own},
			{.kind = CHUBBY_OP_WRITE, .path = s->left_path},
		};
		const enum chubby_code outcome = step_multi(&a, ops, 3);

		if (outcome == CHUBBY_OK)
			ticket_withdraw(&s->ticket, &a);
		if (outcome != CHUBBY_GUARD_FAILED)
			break;
	}
	s->attempt = outer;
	(void)attempt_end(&a, CHUBBY_OK, NULL);
	return has_passed(s);
}

/* Without the earlier file, a restart looks like a new run, which must wait for the others. */
static bool may_resume(const struct stay *s)
{
	return s->now_ms <= s->resumed.opened_ms + ADMISSION_MS &&
	       (s->barrier->resumes || ticket_has_waiter(&s->listing, s->resumed.ticket));
}

/* Takes the ticket, and finds out whether an opening has already counted this name. That precedes
 * the arrival, because an earlier release would count the new file for the next group. */
static enum chubby_code check_in(struct stay *s)
{
	const struct chubby_barrier *b = s->barrier;
	struct waiter *all = NULL;
	enum chubby_code code;
	size_t count;

	s->ticket.path = ticket_path(s->path, b->count, b->name);
	code = ticket_take(&s->ticket, s->attempt, b->name);
	if (code != CHUBBY_OK || s->ticket.is_new || s->ticket.instance == 0)
		return code;
	s->now_ms = s->ticket.taken_ms;
	code = opened_read(s);
	if (code == CHUBBY_OK)
		code = waiters_list(s, &all, &count);
	free(all);
	if (code == CHUBBY_OK)
		code = admissions_load(s);
	if (code != CHUBBY_OK || !has_passed(s) || may_resume(s))
		return code;
	s->resumed = (struct admission){0};
	code = ticket_delete(&s->ticket, s->attempt);
	return code == CHUBBY_OK ? ticket_take(&s->ticket, s->attempt, b->name) : code;
}

/* Uses up the ticket of a participant that passes. A cancellation only shortens the wait. */
static enum chubby_code check_out(struct stay *s)
{
	const enum chubby_code code = ticket_delete(&s->ticket, s->attempt);
	struct attempt last;

	if (code != CHUBBY_CANCELLED)
		return code;
	attempt_begin(&last, s->attempt->recipe, 0);
	last.ignores_cancel = true;
	return attempt_end(&last, ticket_delete(&s->ticket, &last), &s->attempt->error);
}

/* Puts a resumed party of a double barrier inside the group that counted it. */
static enum chubby_code rejoin(struct stay *s)
{
	const enum chubby_code code = opened_read(s);

	chubby_close_start(s->own);
	s->own = NULL;
	s->after = s->resumed.after;
	s->instance = s->opened.number = s->resumed.until;
	return code == CHUBBY_OK ? arrive(s) : code;
}

/* Waits at the barrier in the directory `path`. Stays inside if `ret_party` is not NULL. */
static enum chubby_code meet(struct chubby_barrier *b, struct attempt *a, const char *path,
			     struct chubby_party *ret_party)
{
	struct stay s = {.barrier = b,
			 .attempt = a,
			 .path = path,
			 .opened_path = mem_format("%s/" BARRIER_OPENED_PREFIX "%" PRIu32, path,
						   b->count),
			 .left_path = mem_format("%s/" BARRIER_LEFT_NAME, path),
			 .admissions.path = mem_format("%s/admitted-%" PRIu32, path, b->count),
			 .stays = ret_party != NULL};
	enum chubby_code code = prepare(&s);

	/* A restarted party begins by entering, so it could not use a ticket for leaving. */
	if (code == CHUBBY_OK && b->name[0] != '\0' && path == b->recipe.path)
		code = check_in(&s);
	if (code == CHUBBY_OK && !has_passed(&s))
		code = arrive(&s);
	if (code == CHUBBY_OK)
		code = await_opening(&s);
	/* Others may count the own file, whatever has gone wrong here. */
	if (s.own != NULL && code != CHUBBY_OK && code != CHUBBY_HANDLE_STALE && give_up(&s))
		code = CHUBBY_OK;
	if (code == CHUBBY_OK && s.stays && s.resumed.ticket != 0)
		code = rejoin(&s);
	if (code == CHUBBY_OK)
		code = check_out(&s);
	if (code == CHUBBY_DEADLINE_EXCEEDED)
		(void)attempt_fail(a, code,
				   "fewer than %" PRIu32 " participants have arrived in time",
				   b->count);
	if (code == CHUBBY_OK && ret_party != NULL) {
		*ret_party = (struct chubby_party){0};
		if (s.instance > s.opened.all_stay_after) {
			*ret_party = (struct chubby_party){s.own, s.after, s.opened.number};
			s.own = NULL;
		}
	}
	chubby_close_start(s.own);
	chubby_close_start(s.directory);
	free(s.opened_path);
	free(s.left_path);
	free(s.ticket.path);
	free(s.admissions.path);
	free(s.admissions.all);
	chubby_dir_free(&s.listing);
	return code;
}

enum chubby_code chubby_barrier_wait(struct chubby_barrier *b, int64_t wait_ms,
				     struct chubby_error *ret_error)
{
	struct attempt a;

	attempt_begin(&a, &b->recipe, wait_ms);
	return attempt_end(&a, meet(b, &a, b->recipe.path, NULL), ret_error);
}

/* ---- a double barrier ----------------------------------------------------------------------- */

enum chubby_code chubby_barrier_enter(struct chubby_barrier *b, int64_t wait_ms,
				      struct chubby_party *ret_party,
				      struct chubby_error *ret_error)
{
	struct attempt a;

	attempt_begin(&a, &b->recipe, wait_ms);
	return attempt_end(&a, meet(b, &a, b->recipe.path, ret_party), ret_error);
}

/* Returns false unless the entry is a party's file. A resumed party is the last of its group. */
static bool party_of(const struct chubby_dir_entry *e, struct waiter *w)
{
	const char *rest = number_behind(e->name, RESUMED_PREFIX, &w->count);

	if (rest != NULL)
		return number_behind(rest, "-", &w->instance) != NULL;
	return waiter_of(e, w) && w->stays;
}

/* Finds the file of the group's latest party that is still inside; NULL if there is none. Only a
 * party that has crashed adds a file to a group, so the pages of the listing hide no other. */
static enum chubby_code inside_find(struct chubby_barrier *b, struct attempt *a,
				    const struct chubby_party *party, char **ret_path)
{
	struct chubby_dir dir = {0};
	enum chubby_code code = step_list_path(a, b->recipe.path, &dir);
	uint64_t latest = party->after;
	const char *name = NULL;

	/* The first one that has left may remove the barrier. */
	if (code != CHUBBY_OK && code != CHUBBY_NOT_FOUND)
		return code;
	for (size_t i = 0; i < dir.count; i++) {
		struct waiter w;

		if (party_of(&dir.entries[i], &w) && w.count == b->count && w.instance > latest &&
		    w.instance <= party->until) {
			latest = w.instance;
			name = dir.entries[i].name;
		}
	}
	*ret_path = name != NULL ? mem_format("%s/%s", b->recipe.path, name) : NULL;
	chubby_dir_free(&dir);
	return CHUBBY_OK;
}

/* Deletes the own file, and waits for that: a leave that does not wait must not find it. */
static enum chubby_code own_delete(struct attempt *a, struct chubby_party *party)
{
	const struct chubby_op op = {.kind = CHUBBY_OP_DELETE, .handle = party->handle};
	enum chubby_code code = party->handle != NULL ? step_multi(a, &op, 1) : CHUBBY_OK;

	chubby_close_start(party->handle);
	party->handle = NULL;
	return code == CHUBBY_HANDLE_STALE || code == CHUBBY_NOT_FOUND ? CHUBBY_OK : code;
}

static enum chubby_code await_group(struct chubby_barrier *b, struct attempt *a,
				    struct chubby_party *party)
{
	enum chubby_code code = own_delete(a, party);
	uint64_t after = party->until;
	char *path = NULL;

	while (code == CHUBBY_OK && (code = inside_find(b, a, party, &path)) == CHUBBY_OK &&
	       path != NULL) {
		code = wait_change_in_session(a, path, &after);
		free(path);
	}
	if (code == CHUBBY_DEADLINE_EXCEEDED)
		return attempt_fail(a, code, "not all parties have left in time");
	return code;
}

enum chubby_code chubby_barrier_leave(struct chubby_barrier *b, struct chubby_party *party,
				      int64_t wait_ms, struct chubby_error *ret_error)
{
	char *second = mem_format("%s/leave", b->recipe.path);
	enum chubby_code code;
	struct attempt a;

	attempt_begin(&a, &b->recipe, wait_ms);
	code = party->until != 0 ? await_group(b, &a, party) : meet(b, &a, second, NULL);
	free(second);
	return attempt_end(&a, code, ret_error);
}
