/*
 * What a program gets wrong is told in a sentence, before anything is sent: none of this needs a
 * cell.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "chubby.h"

#define JOB "/ls/local/job"

static void wants(enum chubby_code code, const struct chubby_error *e, enum chubby_code wanted,
		  const char *words)
{
	assert_string_equal(chubby_code_name(code), chubby_code_name(wanted));
	assert_int_equal(e->code, wanted);
	if (strstr(e->message, words) == NULL)
		fail_msg("\"%s\" does not say \"%s\"", e->message, words);
}

/* Where there is no connection and no handle, no call has any to look into. */
static void null_is_refused(void **state)
{
	struct chubby_handle *h = NULL;
	struct chubby_contents contents;
	struct chubby_error e = {0};
	struct chubby_call *call;
	struct chubby_stat stat;
	struct chubby_lock *lock;
	struct chubby_dir dir;
	struct chubby_op op = {.kind = CHUBBY_GUARD_EXISTS, .path = JOB};

	(void)state;
#define REFUSES(call_made, words) wants(call_made, &e, CHUBBY_INVALID_ARGUMENT, words)
	REFUSES(chubby_connect(NULL, NULL, &e), "ret_cell");
	REFUSES(chubby_connect_start(NULL, NULL, &e), "ret_cell");
	REFUSES(chubby_open(NULL, JOB, CHUBBY_READ, NULL, 0, &h, NULL, &e), "connection");
	REFUSES(chubby_lock(NULL, JOB, NULL, &lock, &e), "connection");
	REFUSES(chubby_multi(NULL, &op, 1, NULL, NULL, &e), "connection");
	REFUSES(chubby_get(NULL, &contents, NULL, &e), "handle");
	REFUSES(chubby_stat(NULL, &stat, &e), "handle");
	REFUSES(chubby_set(NULL, "x", 1, 0, NULL, &e), "handle");
	REFUSES(chubby_delete(NULL, &e), "handle");
	REFUSES(chubby_read_dir(NULL, &dir, &e), "handle");
	REFUSES(chubby_acquire(NULL, NULL, &e), "handle");
	REFUSES(chubby_release(NULL, &e), "handle");
	REFUSES(chubby_set_sequencer(NULL, NULL, &e), "handle");
	REFUSES(chubby_acquire_start(NULL, NULL, NULL, NULL, &call, &e), "handle");
	REFUSES(chubby_set_start(NULL, "x", 1, 0, NULL, NULL, &call, &e), "handle");
	REFUSES(chubby_stat_start(NULL, NULL, NULL, &call, &e), "handle");
	wants(chubby_open(NULL, NULL, CHUBBY_READ, NULL, 0, &h, NULL, &e), &e, CHUBBY_INVALID_PATH,
	      "path");
	wants(chubby_lock(NULL, NULL, NULL, &lock, &e), &e, CHUBBY_INVALID_PATH, "path");
	chubby_close(NULL);
	chubby_close_start(NULL);
	chubby_poison(NULL);
	chubby_unlock(NULL);
	assert_null(h);
}

/* A flag that means nothing was meant to mean something. */
static void flags_and_options(void **state)
{
	struct chubby_acquire_options o = chubby_acquire_options_default();
	struct chubby_error e = {0};
	struct chubby_handle *h;

	(void)state;
	REFUSES(chubby_open(NULL, JOB, CHUBBY_WRITE | CHUBBY_EPHEMERAL, NULL, 0, &h, NULL, &e),
		"CHUBBY_CREATE");
	REFUSES(chubby_open(NULL, JOB, CHUBBY_WRITE | CHUBBY_EXCLUSIVE, NULL, 0, &h, NULL, &e),
		"CHUBBY_CREATE");
	REFUSES(chubby_open(NULL, JOB, CHUBBY_WRITE | CHUBBY_CREATE, NULL, 1, &h, NULL, &e),
		"initial is NULL");
	o.mode = (enum chubby_mode)9;
	REFUSES(chubby_acquire(NULL, &o, &e), "mode is 9");
	o.mode = CHUBBY_SHARED;
	REFUSES(chubby_acquire(NULL, &o, &e), "handle");
}

/* Whoever guards storage asks for one answer alone: does it stand? */
static void no_sequencer_is_invalid(void **state)
{
	static const char *const texts[] = {NULL, "", "nonsense", "1:2:3"};
	char longest[CHUBBY_SEQUENCER_MAX_BYTES + 2];
	struct chubby_error e = {0};
	struct chubby_call *call;

	(void)state;
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		wants(chubby_check_sequencer(NULL, texts[i], NULL, &e), &e,
		      CHUBBY_SEQUENCER_INVALID, "no sequencer");
		wants(chubby_check_sequencer_start(NULL, texts[i], NULL, NULL, &call, &e), &e,
		      CHUBBY_SEQUENCER_INVALID, "no sequencer");
	}
	memset(longest, 'x', sizeof(longest));
	longest[sizeof(longest) - 1] = '\0';
	wants(chubby_check_sequencer(NULL, longest, NULL, &e), &e, CHUBBY_SEQUENCER_INVALID,
	      "no sequencer");
}

/* Servers and files that cannot lead anywhere are refused before anybody is asked. */
static void nowhere_to_go(void **state)
{
	struct chubby_options o = chubby_options_default();
	struct chubby_error e = {0};
	struct chubby *cell = NULL;

	(void)state;
	o.servers = "lock1:7401, unix:here";
	REFUSES(chubby_connect(&o, &cell, &e), "want unix:/path");
	o.servers = "unix:/nowhere,7402";
	REFUSES(chubby_connect_start(&o, &cell, &e), "not a host name");
	o.servers = "127.0.0.1:1";
	chubby_use_tls("/nowhere");
	REFUSES(chubby_connect(&o, &cell, &e), "tls: /nowhere/tls.crt: No such file");
	/* Nobody needs them there. */
	o.servers = "unix:/nowhere";
	o.connect_ms = 50;
	wants(chubby_connect(&o, &cell, &e), &e, CHUBBY_UNAVAILABLE, "No such file");
	chubby_use_tls("");
	o.servers = "unix:/nowhere";
	wants(chubby_connect(&o, &cell, &e), &e, CHUBBY_UNAVAILABLE, "No such file");
	assert_null(cell);
}

/* A setting has the forms that it has in a settings file. What cannot be meant is refused with what
 * would be right, and changes nothing. */
static void settings(void **state)
{
	static const struct {
		const char *name, *value;
		const char *refused; /* NULL: it is taken */
	} rows[] = {
		{"lease", "5s", NULL},
		{"  Lease\t", "\u00a05s ", NULL},
		{"LEASE", "1000ms", NULL},
		{"lease", "60", NULL},
		{"lease", "", NULL},
		{"lease", NULL, NULL},
		{"lease", "61s", "from 1s to 60s"},
		{"lease", "0", "from 1s to 60s"},
		{"lease", "5 x", "lease = 5 x: expected"},
		{"lease", "1,5s", "lease = 1,5s: a comma"},
		{"timeout", "1.5m", NULL},
		{"timeout", "soon", "timeout = soon: expected a time"},
		{"connect", "250ms", NULL},
		{"connect", "0", "from 1ms to 8760h"},
		{"call", "1h", NULL},
		{"call", "-1", "expected a time"},
		{"grace", "8761h", "expected a time"},
		{"servers", "lock1:7401, [::1]:7402;unix:/run/x", NULL},
		{"servers", "lock1:7401,7402", "not a host name"},
		{"servers", "lock1, 10.0.0.1, [::1]", NULL},
		{"servers", ",", "empty"},
		{"cell", "berlin", NULL},
		{"cell", "Berlin", "no name of a cell"},
		{"tls", "/nowhere", NULL},
		{"command", "a program", NULL},
		{"leash", "5s", "\"leash\"; known are servers, cell,"},
		{"lease_ms", "5000", "\"lease-ms\""},
		{"", "5s", "known are"},
		{NULL, "5s", "name of the setting"},
	};
	struct chubby_config *config = chubby_config_new();
	struct chubby_error e = {0};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		enum chubby_code code = chubby_config_set(config, rows[i].name, rows[i].value, &e);

		if (rows[i].refused != NULL)
			wants(code, &e, CHUBBY_INVALID_ARGUMENT, rows[i].refused);
		else if (code != CHUBBY_OK)
			fail_msg("%s = %s: %s", rows[i].name, rows[i].value, e.message);
	}
	REFUSES(chubby_config_set(NULL, "lease", "5s", &e), "chubby_config_new()");
	chubby_config_free(config);
	chubby_config_free(NULL);
}

/* A connection is made with the settings, and a refused value leaves the one before. */
static void settings_count(void **state)
{
	struct chubby_config *config = chubby_config_new();
	struct chubby_error e = {0};
	struct chubby *cell = NULL;

	(void)state;
	REFUSES(chubby_config_connect(config, NULL, NULL, NULL, &e), "ret_cell");
	REFUSES(chubby_config_connect_start(NULL, NULL, NULL, NULL, &e), "ret_cell");
	assert_int_equal(chubby_config_set(config, "servers", "127.0.0.1:1", &e), CHUBBY_OK);
	REFUSES(chubby_config_set(config, "servers", "127.0.0.1:", &e), "port");
	assert_int_equal(chubby_config_set(config, "tls", "/nowhere", &e), CHUBBY_OK);
	REFUSES(chubby_config_connect(config, NULL, NULL, &cell, &e),
		"tls: /nowhere/tls.crt: No such file");
	REFUSES(chubby_config_connect_start(config, NULL, NULL, &cell, &e),
		"tls: /nowhere/tls.crt: No such file");
	assert_int_equal(chubby_config_set(config, "tls", NULL, &e), CHUBBY_OK);
	assert_int_equal(chubby_config_set(config, "timeout", "50ms", &e), CHUBBY_OK);
	wants(chubby_config_connect(config, NULL, NULL, &cell, &e), &e, CHUBBY_UNAVAILABLE,
	      "127.0.0.1:1");
	assert_null(cell);
	chubby_config_free(config);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(null_is_refused),
		cmocka_unit_test(flags_and_options),
		cmocka_unit_test(no_sequencer_is_invalid),
		cmocka_unit_test(nowhere_to_go),
		cmocka_unit_test(settings),
		cmocka_unit_test(settings_count),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
