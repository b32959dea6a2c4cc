/* invoices DATABASE LOCK LEASE GRACE: a service that writes consecutive invoice numbers while it
 * holds the lock, until SIGTERM. It prints each change of its state. */
#include <inttypes.h>
#include <libpq-fe.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "chubby_hold.h"
#include "want.h"

static _Atomic(struct chubby_client *) client;
static _Atomic bool wants_pause;

static void on_signal(int number)
{
	if (number == SIGUSR1)
		wants_pause = true;
	else
		chubby_client_cancel(client);
}

static bool execute(PGconn *db, const char *statement, int count, const char *const *values)
{
	PGresult *result = PQexecParams(db, statement, count, NULL, values, NULL, NULL, 0);
	const bool ok = PQresultStatus(result) == PGRES_COMMAND_OK;

	PQclear(result);
	return ok;
}

/* After SIGUSR1, the process stops at the worst moment: between reading and writing. */
static bool invoice_write(PGconn *db, struct chubby_hold *hold)
{
	char token[24], pid[24];
	const char *values[] = {NULL, token, pid};
	PGresult *next = PQexec(db, chubby_hold_fence_sql(hold, CHUBBY_POSTGRESQL));
	bool ok = PQresultStatus(next) == PGRES_COMMAND_OK;

	snprintf(token, sizeof(token), "%" PRIu64, chubby_hold_token(hold));
	snprintf(pid, sizeof(pid), "%d", getpid());
	PQclear(next);
	if (!ok)
		return false;
	next = PQexec(db, "SELECT coalesce(max(number), 0) + 1 FROM invoices");
	if (wants_pause) {
		wants_pause = false;
		raise(SIGSTOP);
	}
	ok = PQntuples(next) == 1;
	values[0] = ok ? PQgetvalue(next, 0, 0) : NULL;
	ok = ok && execute(db, "INSERT INTO invoices VALUES ($1, $2, $3)", 3, values) &&
	     execute(db, "COMMIT", 0, NULL);
	PQclear(next);
	return ok;
}

int main(int argc, char **argv)
{
	const struct sigaction action = {.sa_handler = on_signal, .sa_flags = SA_RESTART};
	const struct chubby_hold_options options = {.lock_delay_ms = CHUBBY_NO_LOCK_DELAY};
	struct chubby_config *config = chubby_config_new();
	struct chubby_hold *hold;

	WANT(argc == 5);
	setvbuf(stdout, NULL, _IOLBF, 0);
	WANT_OK(chubby_config_set(config, "lease", argv[3], &error));
	WANT_OK(chubby_config_set(config, "grace", argv[4], &error));
	client = chubby_client_new(config);
	chubby_config_free(config);
	WANT(sigaction(SIGTERM, &action, NULL) == 0 && sigaction(SIGUSR1, &action, NULL) == 0);
	puts("waiting");
	while (chubby_hold_acquire(client, argv[2], CHUBBY_WAIT_FOREVER, &options, &hold, &error) ==
	       CHUBBY_OK) {
		PGconn *db = PQconnectdb(argv[1]);

		puts("leading");
		while (chubby_hold_wait(hold, 20, NULL) == CHUBBY_HOLD_HELD &&
		       invoice_write(db, hold))
			continue;
		PQfinish(db);
		chubby_hold_free(hold);
		puts("waiting");
	}
	WANT_CODE(error.code, CHUBBY_CANCELLED);
	chubby_client_free(client);
	return 0;
}
