/* Publishes a member as an ephemeral file, and again whenever that file is gone. */
#include "discovery/registration.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/utf8.h"
#include "discovery/service.h"
#include "support/error_report.h"

struct chubby_registration {
	struct service service;
	char *path, *value;          /* owned */
	struct chubby_handle *entry; /* owned; NULL: the member is not published */
	uint64_t after;              /* the entry was looked at after this revision */
	pthread_t thread;
	pid_t pid; /* of the process that has the thread; 0: there is none */
};

static bool is_value(const char *value)
{
	const size_t size = value != NULL ? strlen(value) : 0;
	uint32_t point;

	for (size_t at = 0, step; at < size; at += step) {
		step = utf8_read((const uint8_t *)value + at, size - at, &point);
		if (step == 0)
			return false;
	}
	return size >= 1 && size <= CHUBBY_MEMBER_VALUE_MAX_BYTES;
}

enum chubby_code chubby_registration_new(const struct chubby_config *config, const char *path,
					 const char *name, const char *value,
					 struct chubby_registration **ret_registration,
					 struct chubby_error *ret_error)
{
	const enum chubby_code code = service_check_path(path, ret_error);
	char derived[CHUBBY_NAME_MAX_BYTES + 1];
	struct chubby_registration *r;

	if (code != CHUBBY_OK)
		return code;
	if (!is_value(value))
		return error_report(ret_error, CHUBBY_INVALID_ARGUMENT,
				    "service %.100s: a member's value is 1 byte to 16 KiB of UTF-8",
				    path);
	if (name == NULL || name[0] == '\0')
		name = chubby_key_name(value, strlen(value), derived);
	if (strchr(name, '/') != NULL)
		return error_report(ret_error, CHUBBY_INVALID_PATH,
				    "service %.100s: a member's name cannot contain \"/\"", path);
	r = mem_alloc(sizeof(*r));
	*r = (struct chubby_registration){.service.config = config,
					  .path = mem_format("%s/%s", path, name),
					  .value = mem_strdup(value)};
	recipe_init(&r->service.recipe, NULL, "service", path);
	*ret_registration = r;
	return CHUBBY_OK;
}

void chubby_registration_set_log(struct chubby_registration *r, chubby_discovery_log *log,
				 void *context)
{
	r->service.log = log;
	r->service.log_context = context;
}

/* A registration must return by itself even if an operator has deleted its directories. */
static enum chubby_code directory_make(struct attempt *a, const char *child)
{
	char *path = mem_format("%.*s", (int)(strrchr(child, '/') - child), child);
	const struct chubby_op op = {.kind = CHUBBY_OP_CREATE,
				     .path = path,
				     .node_kind = CHUBBY_DIR};
	enum chubby_code code = CHUBBY_OK;

	if (strchr(path + strlen("/ls/"), '/') != NULL)
		code = step_multi(a, &op, 1);
	if (code == CHUBBY_NOT_FOUND)
		code = directory_make(a, path);
	free(path);
	return code == CHUBBY_EXISTS ? CHUBBY_OK : code;
}

/* HANDLE_STALE: the file has been deleted. BUSY: it has another value. */
static enum chubby_code entry_check(struct chubby_registration *r, struct attempt *a)
{
	struct chubby_contents file;
	struct chubby_call *call;
	struct chubby_stat s;
	enum chubby_code code = chubby_get_start(r->entry, NULL, NULL, &call, &a->error);

	if (code == CHUBBY_OK)
		code = attempt_step(a, call);
	if (code == CHUBBY_OK)
		code = chubby_get_finish(call, &file, &s, &a->error);
	if (code != CHUBBY_OK)
		return code;
	if (!s.ephemeral)
		code = attempt_fail(a, CHUBBY_EXISTS,
				    "%.200s is a persistent file: delete it, or use another name",
				    r->path);
	else if (file.size_bytes != strlen(r->value) || strcmp(file.data, r->value) != 0)
		code = attempt_fail(a, CHUBBY_BUSY,
				    "the name %.255s is registered with another value",
				    strrchr(r->path, '/') + 1);
	chubby_contents_free(&file);
	return code;
}

static void entry_close(struct chubby_registration *r)
{
	chubby_close_start(r->entry);
	r->entry = NULL;
}

/* Creates the file, or shares one that has the same value. */
static enum chubby_code entry_open(struct chubby_registration *r, struct attempt *a)
{
	const int flags = CHUBBY_READ | CHUBBY_CREATE | CHUBBY_EPHEMERAL;
	enum chubby_code code;

	do {
		code = step_open(a, r->path, flags, r->value, &r->entry);
		if (code == CHUBBY_OK)
			code = entry_check(r, a);
		if (code != CHUBBY_OK)
			entry_close(r);
	} while (code == CHUBBY_HANDLE_STALE ||
		 (code == CHUBBY_NOT_FOUND && (code = directory_make(a, r->path)) == CHUBBY_OK));
	return code;
}

static enum chubby_code publish(struct chubby_registration *r, struct attempt *a)
{
	enum chubby_code code = service_connect(&r->service, a);

	if (code == CHUBBY_OK)
		code = step_revision(a, r->path, &r->after);
	for (bool has_waited = false; code == CHUBBY_OK; has_waited = true) {
		code = entry_open(r, a);
		if (code != CHUBBY_BUSY || clock_now_ns() >= a->until_ns)
			break;
		if (!has_waited) {
			char *message = mem_format("%s; waiting until that entry is gone",
						   a->error.message);

			service_log(&r->service, message);
			free(message);
		}
		code = wait_change(a, r->path, &r->after);
		if (code == CHUBBY_DEADLINE_EXCEEDED)
			code = CHUBBY_OK; /* One more look gives the reason. */
	}
	return code;
}

/* Returns why the entry may be gone. */
static enum chubby_code entry_follow(struct chubby_registration *r, struct attempt *a)
{
	enum chubby_code code;

	do {
		code = wait_change(a, r->path, &r->after);
		if (code == CHUBBY_OK)
			code = entry_check(r, a);
		if (code == CHUBBY_OK)
			r->service.is_failing = false;
	} while (code == CHUBBY_OK || code == CHUBBY_BUSY);
	return code;
}

static void session_drop_if_expired(struct chubby_registration *r)
{
	if (service_is_expired(&r->service)) {
		entry_close(r);
		service_disconnect(&r->service);
	}
}

static void *keep(void *registration)
{
	struct chubby_registration *r = registration;
	enum chubby_code code;
	struct attempt a;

	attempt_begin(&a, &r->service.recipe, -1);
	do {
		if (r->entry == NULL) {
			code = publish(r, &a);
			r->service.is_failing &= code != CHUBBY_OK;
		} else if ((code = service_connect(&r->service, &a)) == CHUBBY_OK) {
			code = entry_follow(r, &a);
		}
		if (code == CHUBBY_HANDLE_STALE) {
			code = attempt_fail(&a, code, "the member's entry was deleted");
			entry_close(r);
		}
		if (code != CHUBBY_OK && code != CHUBBY_CANCELLED)
			service_note_failure(&r->service, &a);
		session_drop_if_expired(r);
	} while (code != CHUBBY_CANCELLED);
	(void)attempt_end(&a, CHUBBY_OK, NULL);
	return NULL;
}

/* The thread blocks all signals, so that it never gets one that is meant for the application. */
static enum chubby_code thread_start(struct chubby_registration *r, struct attempt *a)
{
	sigset_t all, before;
	int error;

	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	error = pthread_create(&r->thread, NULL, keep, r);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	if (error != 0)
		return attempt_fail(a, CHUBBY_RESOURCE_EXHAUSTED, "no thread can be started: %s",
				    strerror(error));
	r->pid = getpid();
	return CHUBBY_OK;
}

enum chubby_code chubby_registration_publish(struct chubby_registration *r, int64_t wait_ms,
					     struct chubby_error *ret_error)
{
	enum chubby_code code;
	struct attempt a;

	if (r->pid != 0)
		return CHUBBY_OK;
	attempt_begin(&a, &r->service.recipe, wait_ms);
	code = publish(r, &a);
	if (code == CHUBBY_OK)
		code = thread_start(r, &a);
	if (code != CHUBBY_OK) {
		entry_close(r);
		service_disconnect(&r->service);
	}
	return attempt_end(&a, code, ret_error);
}

void registration_cancel(struct chubby_registration *r)
{
	recipe_cancel(&r->service.recipe);
}

void chubby_registration_free(struct chubby_registration *r)
{
	int cancel_state;

	if (r == NULL || (r->pid != 0 && r->pid != getpid()))
		return;
	pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
	recipe_cancel(&r->service.recipe);
	if (r->pid != 0)
		pthread_join(r->thread, NULL);
	service_disconnect(&r->service);
	recipe_release(&r->service.recipe);
	free(r->path);
	free(r->value);
	free(r);
	pthread_setcancelstate(cancel_state, NULL);
}
