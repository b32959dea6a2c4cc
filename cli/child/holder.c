#include "child.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/utf8.h"
#include "support/session_file.h"

/* Stands before a command that is shown with its arguments. Earlier versions always showed them,
 * behind a colon: of those a master keeps only the program's name. */
#define FULL_COMMAND_BEGINS " -- "
/* A wait for an overloaded cell is reported after this time, which exceeds a failover. */
#define OVERLOAD_AFTER_NS (5 * NS_PER_S)
/* With --kill-after 0, the longest wait for the cell after the lease has run out. */
#define CLOSE_AFTER_LOSS_NS (250 * NS_PER_MS)

/* ---- news of the library -------------------------------------------------------------------- */

static void news_post(struct holding *h)
{
	uint64_t one = 1;

	/* The write fails only if the reader has enough news already. */
	if (write(h->news, &one, sizeof(one)) < 0)
		return;
}

static void on_session(void *context, enum chubby_session_event event, enum chubby_code reason)
{
	struct holding *h = context;

	if (event == CHUBBY_SESSION_SAFE) {
		atomic_store(&h->connected, true);
		atomic_store(&h->unsafe, false); /* jeopardy that is over is no reason */
		news_post(h);
		return;
	}
	/* If the lease ran out here, jeopardy comes first: then that is the reason. */
	if (event == CHUBBY_SESSION_EXPIRED_EVENT && !atomic_load(&h->unsafe))
		atomic_store(&h->ended, (int)reason);
	atomic_store(&h->unsafe, true);
	if (event == CHUBBY_SESSION_EXPIRED_EVENT)
		atomic_store(&h->expired, true);
	news_post(h);
}

void holder_on_done(void *context, struct chubby_call *call)
{
	(void)call;
	news_post(context);
}

/* The cell took the lock away. */
static void on_taken(void *context, struct chubby_handle *handle, const struct chubby_event *event)
{
	struct holding *h = context;

	(void)handle;
	free(atomic_exchange(&h->taken, mem_strdup(event->message)));
	news_post(h);
}

/* ---- waiting -------------------------------------------------------------------------------- */

void holder_explain_wait(struct holding *h, enum blockers_of of)
{
	if (h->options->quiet || h->blockers != BLOCKERS_OF_NOTHING)
		return;
	h->blockers = of;
	if (!holder_only_tries(h) && isatty(STDERR_FILENO))
		h->explain_at_ns = clock_now_ns() + BLOCKERS_AFTER_MS * NS_PER_MS;
}

/* Asking the session's own master avoids a wait for a silent replica. */
void holder_name_blockers(struct holding *h, bool is_waiting)
{
	char *master = operator_master_address(h->cell);
	struct chubby_operator *o;

	if (h->blockers != BLOCKERS_OF_NOTHING && master != NULL &&
	    operator_open(master, h->cli->settings.cell, &o, NULL) == ERROR_OK) {
		blockers_report(o, h->path, h->blockers, is_waiting);
		operator_close(o);
	}
	free(master);
}

/* Says once that the cell is slow to begin the session. Returns when to call this again. */
static int64_t overload_report(struct holding *h)
{
	if (h->overload_at_ns == 0 || atomic_load(&h->connected))
		return TIME_NEVER;
	if (clock_now_ns() < h->overload_at_ns)
		return h->overload_at_ns;
	if (!operator_awaits_server(h->cell))
		return clock_now_ns() + NS_PER_S;
	h->overload_at_ns = 0;
	say("%s: a replica accepted the connection, but has not responded: the cell may be "
	    "overloaded; still waiting",
	    h->path);
	return TIME_NEVER;
}

static void wait_or_explain(struct holding *h, int64_t until_ns)
{
	until_ns = time_earlier(until_ns, overload_report(h));
	if (h->explain_at_ns == 0 || h->held) {
		holding_wait(h, until_ns);
	} else if (clock_now_ns() < h->explain_at_ns) {
		holding_wait(h, time_earlier(until_ns, h->explain_at_ns));
	} else {
		h->explain_at_ns = 0;
		holder_name_blockers(h, true);
	}
}

void holder_await_session(struct holding *h)
{
	while (h->ended_by == 0 && !atomic_load(&h->connected) && !atomic_load(&h->expired)) {
		holding_wait(h, overload_report(h));
		holding_take_signals(h);
	}
}

bool holder_await_until(struct holding *h, const struct chubby_call *call, int64_t until_ns)
{
	for (;;) {
		holding_take_signals(h);
		if (h->ended_by != 0 || chubby_call_is_done(call) || clock_now_ns() >= until_ns)
			return h->ended_by == 0;
		wait_or_explain(h, until_ns);
	}
}

bool holder_await(struct holding *h, const struct chubby_call *call)
{
	return holder_await_until(h, call, TIME_NEVER);
}

struct running {
	struct holding *holding;
	const struct blocking *call;
	struct chubby_error *error;
	enum chubby_code code;
	atomic_bool done;
};

static void *blocking_run(void *running)
{
	struct running *r = running;

	r->code = r->call->run(r->call->context, r->error);
	atomic_store(&r->done, true);
	news_post(r->holding);
	return NULL;
}

enum chubby_code holder_call(struct holding *h, const struct blocking *call,
			     struct chubby_error *ret_error)
{
	struct running r = {.holding = h, .call = call, .error = ret_error};
	pthread_t thread;
	int error = pthread_create(&thread, NULL, blocking_run, &r);

	if (error != 0) {
		ret_error->code = CHUBBY_RESOURCE_EXHAUSTED;
		snprintf(ret_error->message, sizeof(ret_error->message),
			 "no thread can be started: %s", strerror(error));
		return ret_error->code;
	}
	while (h->ended_by == 0 && !atomic_load(&r.done)) {
		wait_or_explain(h, TIME_NEVER);
		holding_take_signals(h);
	}
	if (!atomic_load(&r.done))
		call->cancel(call->context);
	pthread_join(thread, NULL);
	return r.code;
}

bool holder_only_tries(const struct holding *h)
{
	return h->options->try_only ||
	       (h->cli->command->holds_lock && h->cli->settings.timeout_ms == 0);
}

int64_t holder_connect_ms(const struct holding *h)
{
	const int64_t connect_ms = cell_options(h->cli).connect_ms;

	if (holder_only_tries(h) && h->cli->settings.timeout_ms <= 0)
		return TIMEOUT_TRY_MS;
	return h->cli->command->holds_lock ? time_later(connect_ms, TIMEOUT_TRY_MS) : connect_ms;
}

int64_t holder_wait_until_ns(struct holding *h)
{
	const int64_t wait_ms = holder_only_tries(h) ? 0 : h->cli->settings.timeout_ms;

	if (h->wait_until_ns == 0)
		h->wait_until_ns = wait_ms > 0 ? clock_now_ns() + wait_ms * NS_PER_MS : TIME_NEVER;
	return h->wait_until_ns;
}

int64_t holder_wait_left_ms(struct holding *h)
{
	const int64_t until_ns = holder_wait_until_ns(h), left_ns = until_ns - clock_now_ns();

	if (until_ns == TIME_NEVER)
		return 0;
	return left_ns > NS_PER_MS ? (left_ns + NS_PER_MS - 1) / NS_PER_MS : 1;
}

struct chubby_acquire_options holder_acquire_options(struct holding *h)
{
	struct chubby_acquire_options o = chubby_acquire_options_default();

	o.lock_delay_ms = h->options->lock_delay_ms;
	o.wait_ms = holder_only_tries(h) ? -1 : holder_wait_left_ms(h);
	return o;
}

int holder_failure(struct holding *h, struct chubby_error *e)
{
	const char *why = operator_trouble(h->cell);

	if (holder_waits_again(h))
		return error_exit_code(ERROR_SESSION_EXPIRED);
	/* If there is no session, the node is not to blame. The callback that tells of a new
	 * session runs on another thread, and may be later than a refusal. */
	if (!atomic_load(&h->connected) && chubby_session_id(h->cell) == 0 && why != NULL)
		snprintf(e->message, sizeof(e->message), "%s", why);
	h->lacks_parents = e->code == CHUBBY_NOT_FOUND && h->options->parents && h->is_obtaining &&
			   h->parents_tries++ < PARENTS_TRIES_MAX;
	if (h->lacks_parents)
		return error_exit_code(ERROR_NOT_FOUND);
	return h->options->offers_parents && !h->options->parents
		       ? failure_without_parents(e, h->path)
		       : failure_at(e, h->path, CHUBBY_CREATE);
}

int holder_wait_for(struct holding *h, const struct blocking *call)
{
	struct chubby_error e;
	enum chubby_code code = holder_call(h, call, &e);

	if (h->ended_by != 0)
		return 128 + h->ended_by;
	h->held = code == CHUBBY_OK;
	if (code != CHUBBY_BUSY && code != CHUBBY_DEADLINE_EXCEEDED)
		return code == CHUBBY_OK ? 0 : holder_failure(h, &e);
	/* If the cell fell silent, nothing is known about the lock. */
	if (code == CHUBBY_DEADLINE_EXCEEDED && chubby_session_lease_left_ms(h->cell) <= 0)
		return holder_failure(h, &e);
	if (!h->options->quiet)
		say_wrapped(e.message);
	holder_name_blockers(h, false);
	return (int)h->options->conflict_status;
}

/* ---- the session ---------------------------------------------------------------------------- */

/* Replaces bytes that are no UTF-8. A text that has some, or that ends within a letter, would not
 * be shown at all. */
static void mend_text(char *text)
{
	size_t left = strlen(text), step;
	uint32_t point;

	for (; left > 0; text += step, left -= step) {
		step = utf8_read((const uint8_t *)text, left, &point);
		if (step == 0) {
			*text = '?';
			step = 1;
		}
	}
}

void command_describe(const struct cli *c, const struct holder_options *o, char *const command[],
		      char *text, size_t size_bytes)
{
	const char *slash = command[0] != NULL ? strrchr(command[0], '/') : NULL;
	size_t used = (size_t)snprintf(text, size_bytes, "chubby %s",
				       o->shown_as != NULL ? o->shown_as : c->command->name);

	if (o->full_command) {
		for (size_t i = 0; command[i] != NULL && used < size_bytes; i++)
			used += (size_t)snprintf(text + used, size_bytes - used, "%s%s",
						 i == 0 ? FULL_COMMAND_BEGINS : " ", command[i]);
	} else if (command[0] != NULL) {
		snprintf(text + used, size_bytes - used, ": %s",
			 slash != NULL && slash[1] != '\0' ? slash + 1 : command[0]);
	}
	mend_text(text);
}

static int session_open(struct holding *h, int64_t connect_ms)
{
	struct chubby_options session = cell_options(h->cli);
	struct chubby_error e;

	session.command = h->shown;
	session.connect_ms = connect_ms;
	session.lease_ms = h->options->lease_ms;
	session.grace_ms = h->options->grace_ms;
	/* Waiting for a lock has a limit of its own, and a session survives what it can. */
	session.call_ms = 0;
	session.on_session = on_session;
	session.context = h;
	if (!h->options->quiet && connect_ms > OVERLOAD_AFTER_NS / NS_PER_MS)
		h->overload_at_ns = clock_now_ns() + OVERLOAD_AFTER_NS;
	return chubby_connect_start(&session, &h->cell, &e) == CHUBBY_OK ? 0 : failure(&e);
}

void holder_prepare(struct holding *h, const struct cli *c, const struct holder_options *o,
		    const char *path, char *const command[], bool takes_signals)
{
	*h = (struct holding){.cli = c,
			      .options = o,
			      .path = path,
			      .signals = {.fd = -1},
			      .parent = {.fd = -1},
			      .leftovers = {.say_at_ns = TIME_NEVER}};
	if (takes_signals)
		signals_take(&h->signals, c->pipe_ignored);
	h->news = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	h->timer = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
	CHECK(h->news >= 0 && h->timer >= 0);
	if (o->parent == PARENT_DIE_WITH ||
	    (o->parent == PARENT_AS_STARTED && c->command->holds_lock && command[0] == NULL &&
	     !parent_is_to_be_outlived()))
		parent_watch(&h->parent);
}

int holder_begin(struct holding *h, const struct cli *c, const struct holder_options *o,
		 const char *path, char *const command[], bool takes_signals)
{
	holder_prepare(h, c, o, path, command, takes_signals);
	if (c->command->holds_lock && command[0] != NULL)
		session_files_set_mode(SESSION_FILES_INHERITED);
	command_describe(c, o, command, h->shown, sizeof(h->shown));
	return session_open(h, holder_connect_ms(h));
}

int holder_end(struct holding *h, int status)
{
	/* This ends the session, and the lock with it. With --kill-after 0, the caller wants to
	 * learn of a loss from our exit, so a silent cell must not delay that. */
	if (h->lost && h->options->kill_after_ms == 0 && !chubby_session_is_safe(h->cell))
		disconnect_within(h->cell, CLOSE_AFTER_LOSS_NS);
	else if (h->cell != NULL && !operator_disconnect(h->cell) && h->held && !h->lost)
		say("%s: the cell did not confirm that the lock is free; if the request did not "
		    "arrive, the lock is released when the session expires, and the history "
		    "shows this hold as lost",
		    h->path);
	if (h->held && h->command_ended && !h->lost)
		leftovers_report(h->path, &h->command);
	free(atomic_load(&h->taken));
	parent_forget(&h->parent);
	close(h->news);
	close(h->timer);
	/* A shell looks at how its child ended: Ctrl-C ends a loop if it ended the command. */
	if (h->is_unread)
		status = 1; /* as after a write that has failed */
	else if (h->ended_by != 0 && fflush(stdout) == 0)
		signal_act_by_default(h->ended_by);
	if (h->signals.fd >= 0)
		close(h->signals.fd);
	return status;
}

/* ---- a wait that outlasts its session ------------------------------------------------------- */

bool holder_waits_again(struct holding *h)
{
	bool has_cause;

	if (!h->is_obtaining || !chubby_session_is_expired(h->cell))
		return false;
	/* The callback that tells the reason runs on another thread, and may be late. */
	while (h->ended_by == 0 && !atomic_load(&h->expired)) {
		holding_wait(h, TIME_NEVER);
		holding_take_signals(h);
	}
	/* The lease seems to run here if an operator has ended the session, and then the wait must
	 * end. But it also does if the clock stood still with its virtual machine. Only the first
	 * comes with a cause from the cell. */
	has_cause = strcmp(operator_trouble(h->cell), chubby_code_text(CHUBBY_SESSION_EXPIRED)) !=
		    0;
	h->waits_again = atomic_load(&h->connected) &&
			 (atomic_load(&h->ended) == CHUBBY_OK || !has_cause);
	return h->waits_again;
}

/* A process that was paused may read a grant whose lease has run out. Only the cell knows whether
 * it still stands. */
static void grant_confirm(struct holding *h)
{
	while (h->ended_by == 0 && !chubby_session_is_safe(h->cell) && !atomic_load(&h->expired)) {
		holding_wait(h, TIME_NEVER);
		holding_take_signals(h);
	}
	if (h->ended_by != 0 || holder_waits_again(h))
		h->held = false;
}

static int session_renew(struct holding *h)
{
	const int64_t left_ms = holder_wait_left_ms(h);

	if (clock_now_ns() >= holder_wait_until_ns(h)) {
		say("%s: the session has expired during the wait, and the wait timed out", h->path);
		return error_exit_code(ERROR_DEADLINE_EXCEEDED);
	}
	if (!h->options->quiet)
		say("%s: the session has expired during the wait; still waiting, in a new one",
		    h->path);
	(void)operator_disconnect(h->cell);
	h->cell = NULL;
	h->handle = NULL;
	atomic_store(&h->connected, false);
	atomic_store(&h->unsafe, false);
	atomic_store(&h->expired, false);
	atomic_store(&h->ended, CHUBBY_OK);
	/* The cell has answered before, so the settings are right, and it is worth waiting for. */
	return session_open(h, holder_only_tries(h) ? holder_connect_ms(h)
			       : left_ms > 0        ? left_ms
						    : DURATION_MAX_MS);
}

/* No lock is held yet, so a signal may end the process at once. */
static int parents_provide(struct holding *h)
{
	sigset_t taken;
	int status;

	holding_let_signals_act(h, &taken);
	status = parents_create(h->cli, h->path);
	pthread_sigmask(SIG_SETMASK, &taken, NULL);
	return status;
}

int holder_obtain(struct holding *h, const struct holder *kind, void *context)
{
	int status;

	h->is_obtaining = true;
	do {
		h->waits_again = h->lacks_parents = false;
		status = kind->obtain(h, context);
		if (h->held)
			grant_confirm(h);
		if (h->ended_by != 0 || !(h->waits_again || h->lacks_parents))
			break;
		if (kind->release != NULL)
			kind->release(context);
		status = h->waits_again ? session_renew(h) : parents_provide(h);
	} while (status == 0);
	h->is_obtaining = false;
	return h->ended_by != 0 ? 128 + h->ended_by : status;
}

/* ---- from the wait to the end --------------------------------------------------------------- */

static int use(struct holding *h, char *const command[], const struct holder *kind, void *context)
{
	struct chubby_call *watch;
	struct chubby_error e;
	int status = 0;

	say_without_waiting();
	/* Nothing has to be waited for: the call ends with the connection. */
	if (chubby_watch_start(h->handle, CHUBBY_WATCH_LOST, on_taken, h, NULL, NULL, &watch, &e) !=
	    CHUBBY_OK)
		say("%s", e.message);
	/* If the sequencer is still there afterwards, the name was there too. */
	h->fence_name = chubby_fence_name(h->handle);
	h->sequencer = chubby_sequencer(h->handle);
	if (h->sequencer == NULL || !chubby_is_held(h->handle))
		lock_mark_lost(h); /* the lock was lost just now */
	else if (kind->use != NULL)
		status = kind->use(h, context, command);
	else
		status = command[0] == NULL ? hold_alone(h) : hold_for_command(h, command, -1);
	if (!h->lost)
		return status;
	h->ended_by = 0;
	return error_exit_code(ERROR_LOCK_LOST);
}

/* Tells the lock history how the hold has ended. The cell knows of a lock that it took away. */
static void outcome_report(const struct holding *h)
{
	struct hold_report report = h->outcome;

	report.lost = h->lost && atomic_load(&h->taken) == NULL;
	if (h->cell != NULL)
		operator_report(h->cell, report);
}

int holder_run(const struct cli *c, const struct holder_options *o, const char *path,
	       char *const command[], const struct holder *kind, void *context)
{
	char *lock_path = NULL;
	struct holding h;
	int status = holder_begin(&h, c, o, path, command, true);

	if (status == 0)
		status = holder_obtain(&h, kind, context);
	if (h.held) {
		/* The lock of a slot or a job is below the path. Messages outlive its handle. */
		h.path = lock_path = mem_strdup(chubby_path(h.handle));
		status = use(&h, command, kind, context);
	}
	outcome_report(&h);
	if (kind->release != NULL)
		kind->release(context);
	status = holder_end(&h, status);
	free(lock_path);
	return status;
}
