/* A worker of shards: its settings, its memberships, and the loop that follows the group. */
#include "recipes/shards.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "api/owner.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/utf8.h"
#include "support/error_report.h"

/* The members are listed when no event has come for a moment, so that workers which start together
 * do not pass the shards from one to the next. The moment grows with the group, since each of its
 * workers lists all others. A burst that goes on is cut when it has lasted for long. */
#define QUIET_NS (100 * NS_PER_MS)
#define QUIET_PER_MEMBER_NS NS_PER_MS
#define BURST_MAX_NS (2 * NS_PER_S)
/* A worker that has stepped aside rejoins after a backoff, which doubles each time. */
#define ASIDE_FIRST_NS (30 * NS_PER_S)
#define ASIDE_MAX_NS (480 * NS_PER_S)

/* ---- the object ----------------------------------------------------------------------------- */

/* Containers share host names and numbers of processes, so a random part follows them. */
static void name_invent(struct chubby_shards *w)
{
	/* This is the limit of Linux. HOST_NAME_MAX of musl is higher. */
	char host[64 + 1] = "";
	uint32_t random;

	(void)gethostname(host, sizeof(host) - 1);
	for (char *c = host; *c != '\0'; c++) {
		if (*c <= ' ' || *c > '~' || *c == '/')
			*c = '_';
	}
	clock_random_bytes(&random, sizeof(random));
	snprintf(w->name, sizeof(w->name), "%s-%ld-%08" PRIx32, host, (long)getpid(), random);
}

enum chubby_code chubby_shards_new(const char *path, uint32_t shards,
				   struct chubby_shards **ret_shards,
				   struct chubby_error *ret_error)
{
	struct chubby_assignment *assignment;
	enum chubby_code code = recipe_check_path("shards", path, ret_error);
	struct chubby_shards *w;

	if (code == CHUBBY_OK)
		code = chubby_assignment_new(shards, &assignment, ret_error);
	if (code != CHUBBY_OK)
		return code;
	w = mem_zalloc(sizeof(*w));
	recipe_init(&w->recipe, NULL, "shards", path);
	w->count = shards;
	w->lock_delay_ms = CHUBBY_LOCK_DELAY_DEFAULT;
	w->assignment = assignment;
	name_invent(w);
	*ret_shards = w;
	return CHUBBY_OK;
}

static bool is_name(const char *name)
{
	const size_t size = strlen(name);
	uint32_t point;

	for (size_t at = 0, step; at < size; at += step) {
		step = utf8_read((const uint8_t *)name + at, size - at, &point);
		if (step == 0 || point < ' ' || point == '/' || (point >= 0x7f && point < 0xa0))
			return false;
	}
	return size >= 1 && size <= CHUBBY_WORKER_NAME_MAX_BYTES && strcmp(name, ".") != 0 &&
	       strcmp(name, "..") != 0;
}

enum chubby_code chubby_shards_set_name(struct chubby_shards *w, const char *name,
					struct chubby_error *ret_error)
{
	if (name != NULL && !is_name(name))
		return error_report(
			ret_error, CHUBBY_INVALID_ARGUMENT,
			"a worker's name must be that of a file: 1 to %d bytes of UTF-8, "
			"without \"/\" and control characters",
			CHUBBY_WORKER_NAME_MAX_BYTES);
	if (name != NULL)
		snprintf(w->name, sizeof(w->name), "%s", name);
	else
		name_invent(w);
	return CHUBBY_OK;
}

enum chubby_code chubby_shards_set_address(struct chubby_shards *w, const char *address,
					   struct chubby_error *ret_error)
{
	enum chubby_code code = owner_check(address, ret_error);

	if (code != CHUBBY_OK)
		return code;
	w->has_address = address != NULL && address[0] != '\0';
	if (w->has_address)
		snprintf(w->recipe.owner, sizeof(w->recipe.owner), "%s", address);
	return CHUBBY_OK;
}

enum chubby_code chubby_shards_set_lock_delay(struct chubby_shards *w, int64_t lock_delay_ms,
					      struct chubby_error *ret_error)
{
	const struct chubby_acquire_options o = {.lock_delay_ms = lock_delay_ms};
	struct attempt a;
	enum chubby_code code = attempt_begin_locking(&a, &w->recipe, &o);

	if (code == CHUBBY_OK)
		w->lock_delay_ms = lock_delay_ms;
	return attempt_end(&a, code, ret_error);
}

void chubby_shards_set_log(struct chubby_shards *w, chubby_shards_log *log, void *context)
{
	w->log = log;
	w->log_context = context;
}

/* This is one step, since the run may end right after it, and the worker be freed. */
void chubby_shards_leave(struct chubby_shards *w)
{
	recipe_cancel(&w->recipe);
}

void chubby_shards_free(struct chubby_shards *w)
{
	if (w == NULL)
		return;
	chubby_assignment_free(w->assignment);
	recipe_release(&w->recipe);
	free(w);
}

/* ---- news ----------------------------------------------------------------------------------- */

void shards_on_done(void *worker, struct chubby_call *call)
{
	struct chubby_shards *w = worker;

	(void)call;
	pthread_mutex_lock(&w->recipe.mutex);
	w->has_news = true;
	pthread_cond_broadcast(&w->recipe.changed);
	pthread_mutex_unlock(&w->recipe.mutex);
}

bool shards_await(struct chubby_shards *w, int64_t until_ns)
{
	pthread_mutex_lock(&w->recipe.mutex);
	while (!w->has_news && w->recipe.cancelled == w->is_leaving && clock_now_ns() < until_ns)
		condition_await(&w->recipe.changed, &w->recipe.mutex, until_ns);
	w->has_news = false;
	w->is_leaving = w->recipe.cancelled;
	pthread_mutex_unlock(&w->recipe.mutex);
	return !w->is_leaving;
}

void shards_log(const struct chubby_shards *w, const char *format, ...)
{
	va_list arguments;
	char *what, *message;

	if (w->log == NULL)
		return;
	va_start(arguments, format);
	what = mem_vformat(format, arguments);
	va_end(arguments);
	message = mem_format("shards %s: %s", w->recipe.path, what);
	w->log(w->log_context, message);
	free(message);
	free(what);
}

bool shards_may_retry(enum chubby_code code)
{
	switch (code) {
	case CHUBBY_ALREADY_HELD:
	case CHUBBY_BUSY:
	case CHUBBY_CANCELLED:
	case CHUBBY_DEADLINE_EXCEEDED:
	case CHUBBY_HANDLE_STALE:
	case CHUBBY_LOCK_LOST:
	case CHUBBY_OUTCOME_UNKNOWN:
	case CHUBBY_RESOURCE_EXHAUSTED:
	case CHUBBY_SEQUENCER_INVALID:
	case CHUBBY_SESSION_EXPIRED:
	case CHUBBY_UNAVAILABLE:
		return true;
	default:
		return false;
	}
}

/* ---- following the group -------------------------------------------------------------------- */

struct chubby_call *shards_call_take(struct chubby_call **call)
{
	struct chubby_call *taken = *call;

	if (taken == NULL || !chubby_call_is_done(taken))
		return NULL;
	*call = NULL;
	return taken;
}

static bool read_is_due(struct followed *f, int64_t now_ns)
{
	if (f->call != NULL || now_ns < f->due_ns)
		return false;
	f->due_ns = TIME_NEVER;
	return true;
}

/* The work goes on if a read fails for a while. */
static enum chubby_code read_judge(struct followed *f, enum chubby_code code, int64_t now_ns,
				   int64_t *wake_ns)
{
	if (shards_may_retry(code))
		f->due_ns = now_ns + SHARDS_RETRY_NS;
	if (f->call == NULL)
		*wake_ns = time_earlier(*wake_ns, f->due_ns);
	return shards_may_retry(code) ? CHUBBY_OK : code;
}

/* Nobody should write the number. If somebody does, workers with two numbers must not go on. */
static enum chubby_code number_follow(struct membership *m, int64_t now_ns, int64_t *wake_ns)
{
	struct chubby_error *error = &m->attempt->error;
	struct followed *f = &m->number;
	struct chubby_call *call = shards_call_take(&f->call);
	struct chubby_contents file = {0};
	enum chubby_code code = CHUBBY_OK;

	if (call != NULL && (code = chubby_get_finish(call, &file, NULL, error)) == CHUBBY_OK)
		code = membership_check_number(m, file.data);
	chubby_contents_free(&file);
	if (atomic_exchange(&f->has_changed, false))
		f->due_ns = now_ns;
	if (code == CHUBBY_OK && read_is_due(f, now_ns))
		code = chubby_get_start(f->handle, shards_on_done, m->worker, &f->call, error);
	return read_judge(f, code, now_ns, wake_ns);
}

static enum chubby_code shards_choose(struct membership *m, struct chubby_dir *listing)
{
	const char *names[CHUBBY_SHARDS_MAX_WORKERS];
	uint32_t members[CHUBBY_SHARDS_MAX_COUNT];
	const struct chubby_shards *w = m->worker;
	enum chubby_code code;

	m->member_count = shards_members(listing, names);
	if (m->member_count == 0)
		return CHUBBY_OK; /* the worker is about to hear that its own file is gone */
	code = chubby_assignment_compute(w->assignment, names, m->member_count, members,
					 &m->attempt->error);
	for (uint32_t k = 0; code == CHUBBY_OK && k < w->count; k++)
		m->shards[k].is_wanted = strcmp(names[members[k]], w->name) == 0;
	return code;
}

static enum chubby_code members_follow(struct membership *m, int64_t now_ns, int64_t *wake_ns)
{
	const int64_t quiet_ns = QUIET_NS + (int64_t)m->member_count * QUIET_PER_MEMBER_NS;
	struct chubby_error *error = &m->attempt->error;
	struct followed *f = &m->members;
	struct chubby_call *call = shards_call_take(&f->call);
	enum chubby_code code = CHUBBY_OK;
	struct chubby_dir listing;

	if (call != NULL && (code = chubby_read_dir_finish(call, &listing, error)) == CHUBBY_OK) {
		code = shards_choose(m, &listing);
		chubby_dir_free(&m->listing);
		m->listing = listing;
	}
	if (atomic_exchange(&f->has_changed, false)) {
		if (f->due_ns == TIME_NEVER)
			m->burst_began_ns = now_ns;
		f->due_ns = time_earlier(now_ns, m->burst_began_ns + BURST_MAX_NS) + quiet_ns;
	}
	if (code == CHUBBY_OK && read_is_due(f, now_ns))
		code = chubby_read_dir_start(f->handle, shards_on_done, m->worker, &f->call, error);
	return read_judge(f, code, now_ns, wake_ns);
}

/* Fails if the worker is no member any more. */
static enum chubby_code membership_check(struct membership *m)
{
	const struct chubby *cell = m->worker->recipe.cell;
	const bool is_safe = chubby_session_is_safe(cell);

	if (chubby_session_is_expired(cell))
		return attempt_fail(m->attempt, CHUBBY_SESSION_EXPIRED, "the session has ended");
	if (atomic_load(&m->number.is_lost))
		return attempt_fail(m->attempt, CHUBBY_LOCK_LOST,
				    "the lock of its file \"" SHARDS_NUMBER_FILE "\" was revoked");
	if (m->health.steps_aside)
		return CHUBBY_OK;
	if (atomic_load(&m->own_file.is_lost))
		return attempt_fail(m->attempt, CHUBBY_HANDLE_STALE,
				    "this worker's file in \"" SHARDS_MEMBERS "\" was removed");
	if (!is_safe && !m->is_in_jeopardy)
		shards_log(m->worker,
			   "the session's lease expired before the cell answered, so the "
			   "shards may be lost; stopping their work");
	m->is_in_jeopardy = !is_safe;
	return CHUBBY_OK;
}

/* Returns when the lease ends unless the cell renews it. The library would report that, but may be
 * late after the machine was suspended. */
static int64_t lease_end_ns(const struct membership *m)
{
	const struct chubby *cell = m->worker->recipe.cell;

	if (!chubby_session_is_safe(cell))
		return TIME_NEVER;
	return clock_now_ns() + (chubby_session_lease_left_ms(cell) + 1) * NS_PER_MS;
}

/* Works until the membership ends, and returns why. CANCELLED: the worker is to leave.
 * OK: it steps aside. */
static enum chubby_code membership_work(struct membership *m)
{
	enum chubby_code code = CHUBBY_OK;
	int64_t wake_ns = 0;

	atomic_store(&m->members.has_changed, true);
	while (code == CHUBBY_OK && shards_await(m->worker, wake_ns)) {
		const int64_t now_ns = clock_now_ns();

		wake_ns = lease_end_ns(m);
		gate_advance(&m->gate);
		code = membership_check(m);
		if (code == CHUBBY_OK)
			code = number_follow(m, now_ns, &wake_ns);
		if (code == CHUBBY_OK)
			code = members_follow(m, now_ns, &wake_ns);
		for (uint32_t k = 0; code == CHUBBY_OK && k < m->worker->count; k++)
			code = shard_advance(&m->shards[k], now_ns, &wake_ns);
		if (code == CHUBBY_OK)
			health_advance(m);
		if (m->health.steps_aside)
			return CHUBBY_OK;
	}
	return code == CHUBBY_OK ? CHUBBY_CANCELLED : code;
}

/* Stops all work, and releases each shard when its function has returned. The file goes first, so
 * that the others ask for the shards meanwhile. The call ends with the session. */
static void membership_leave(struct membership *m)
{
	struct chubby_call *deletion;
	bool is_working = true;

	(void)!chubby_delete_start(m->own_file.handle, NULL, NULL, &deletion, NULL);
	gate_close(&m->gate);
	m->is_ending = true;
	while (is_working) {
		int64_t wake_ns = lease_end_ns(m);

		is_working = false;
		for (uint32_t k = 0; k < m->worker->count; k++) {
			m->shards[k].is_wanted = false;
			CHECK(shard_advance(&m->shards[k], clock_now_ns(), &wake_ns) == CHUBBY_OK);
			is_working |= m->shards[k].phase != SHARD_IDLE;
		}
		if (is_working)
			(void)shards_await(m->worker, wake_ns);
	}
}

/* Waits outside the group. Returns BUSY, with the reason, when it is time to join again. */
static enum chubby_code aside_wait(struct membership *m, int64_t member_for_ns)
{
	struct chubby_shards *w = m->worker;
	enum chubby_code code = CHUBBY_OK;
	int64_t wake_ns = 0, until_ns;

	if (w->aside_ns == 0 || member_for_ns > ASIDE_MAX_NS)
		w->aside_ns = ASIDE_FIRST_NS;
	else if (w->aside_ns < ASIDE_MAX_NS)
		w->aside_ns *= 2;
	until_ns = clock_now_ns() + w->aside_ns;
	shards_log(w, "the work keeps failing on this worker; stepping aside for %" PRId64 " s",
		   w->aside_ns / NS_PER_S);
	while (code == CHUBBY_OK && shards_await(w, wake_ns)) {
		wake_ns = until_ns;
		code = membership_check(m);
		if (code == CHUBBY_OK)
			code = members_follow(m, clock_now_ns(), &wake_ns);
		if (code == CHUBBY_OK && m->member_count == 0)
			code = attempt_fail(m->attempt, CHUBBY_BUSY, "no other worker is left");
		if (code == CHUBBY_OK && clock_now_ns() >= until_ns)
			code = attempt_fail(m->attempt, CHUBBY_BUSY, "the backoff has ended");
	}
	return code == CHUBBY_OK ? CHUBBY_CANCELLED : code;
}

/* ---- one membership after the other --------------------------------------------------------- */

static enum chubby_code membership_run(struct membership *m)
{
	const uint32_t count = m->worker->count;
	const int64_t joined_ns = clock_now_ns();
	enum chubby_code code;

	m->shards = mem_realloc_array(NULL, count, sizeof(*m->shards));
	for (uint32_t k = 0; k < count; k++)
		shard_init(&m->shards[k], m, k);
	code = membership_work(m);
	membership_leave(m);
	if (code == CHUBBY_OK)
		code = aside_wait(m, clock_now_ns() - joined_ns);
	chubby_dir_free(&m->listing);
	for (uint32_t k = 0; k < count; k++)
		shard_release(&m->shards[k]);
	free(m->shards);
	return code;
}

/* Returns OK if the worker is to join again, or else why it cannot. Until the cell has answered
 * once, the settings may be wrong, and so every failure is returned. */
static enum chubby_code take_part(struct chubby_shards *w, struct attempt *a,
				  const struct chubby_config *config, bool *was_answered)
{
	struct membership m = {.worker = w, .attempt = a, .gate.worker = w};
	enum chubby_code code = membership_connect(&m, config);
	/* Other workers may still be stopping, if the file with the number was removed. */
	const bool waits_for_others = *was_answered;

	if (code == CHUBBY_OK)
		code = membership_join(&m);
	if (code == CHUBBY_OK)
		code = membership_run(&m);
	*was_answered |= m.number.handle != NULL;
	chubby_disconnect(w->recipe.cell);
	w->recipe.cell = NULL;
	if (code == CHUBBY_LOCK_HELD && waits_for_others)
		return CHUBBY_OK;
	return *was_answered && !m.is_refused && shards_may_retry(code) ? CHUBBY_OK : code;
}

static void retry_log(const struct chubby_shards *w, const struct attempt *a)
{
	char *message = mem_format("%s; joining again", a->error.message);

	if (w->log != NULL)
		w->log(w->log_context, message);
	free(message);
}

enum chubby_code chubby_shards_run(struct chubby_shards *w, const struct chubby_config *config,
				   chubby_shard_work *work, void *context,
				   struct chubby_error *ret_error)
{
	enum chubby_code code = CHUBBY_OK;
	bool was_answered = false;
	int64_t next_ns = 0;
	struct attempt a;

	attempt_begin(&a, &w->recipe, -1);
	a.lock_delay_ms = w->lock_delay_ms;
	w->work = work;
	w->work_context = context;
	if (!w->has_address)
		snprintf(w->recipe.owner, sizeof(w->recipe.owner), "%s", w->name);
	while (code == CHUBBY_OK &&
	       recipe_sleep(&w->recipe, NULL, 0, next_ns) != CHUBBY_CANCELLED) {
		if (next_ns != 0)
			retry_log(w, &a);
		next_ns = clock_now_ns() + SHARDS_RETRY_NS;
		code = take_part(w, &a, config, &was_answered);
	}
	/* Only chubby_shards_leave() cancels a step. */
	return attempt_end(&a, code == CHUBBY_CANCELLED ? CHUBBY_OK : code, ret_error);
}
