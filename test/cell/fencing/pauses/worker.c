/* The C worker of fence_pauses_test.py, which describes the protocol. It never checks its lock. */
#include <chubby.h>
#include <err.h>
#include <inttypes.h>
#include <postgresql/libpq-fe.h>
#include <stdio.h>
#include <stdlib.h>

static const char *setting(const char *name)
{
	const char *value = getenv(name);

	return value != NULL ? value : "";
}

/* Frees the result. */
static bool succeeded(PGresult *result)
{
	ExecStatusType status = PQresultStatus(result);

	PQclear(result);
	return status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK || status == PGRES_COPY_IN;
}

static bool take_fence(PGconn *db, const struct chubby_lock *lock)
{
	char token[24];
	const char *values[] = {chubby_lock_fence_name(lock), token, setting("IDLE_MS")};

	if (values[0] == NULL)
		errx(1, "the lock no longer has a fence name");
	snprintf(token, sizeof(token), "%" PRIu64, chubby_lock_token(lock));
	return succeeded(PQexecParams(db, "CALL chubby.take_fence($1, $2, $3)", 3, NULL, values,
				      NULL, NULL, 0));
}

static bool load(PGconn *db, const char *path)
{
	FILE *file = fopen(path, "re");
	bool ok = succeeded(PQexec(db, "COPY bulk FROM STDIN"));
	char data[8192];
	size_t size;

	if (file == NULL)
		err(1, "%s", path);
	while (ok && (size = fread(data, 1, sizeof(data), file)) > 0)
		ok = PQputCopyData(db, data, (int)size) == 1;
	fclose(file);
	return ok && PQputCopyEnd(db, NULL) == 1 && succeeded(PQgetResult(db));
}

static bool increment(PGconn *db, const struct chubby_lock *lock)
{
	const char *path = setting("COPY_FILE");
	char store[128];
	PGresult *result;
	long value = 0;

	if (!succeeded(PQexec(db, "BEGIN")) || !take_fence(db, lock))
		return false;
	result = PQexec(db, setting("QUERY"));
	if (PQntuples(result) > 0)
		value = strtol(PQgetvalue(result, 0, 0), NULL, 10) + 1;
	snprintf(store, sizeof(store), "CALL store(%s, %ld, '%s')", setting("COUNTER"), value,
		 setting("PGAPPNAME"));
	if (!succeeded(result) || (path[0] != '\0' && !load(db, path)) ||
	    !succeeded(PQexec(db, store)) || !succeeded(PQexec(db, "COMMIT")))
		return false;
	printf("committed %ld\n", value);
	return true;
}

int main(void)
{
	struct chubby_options options = chubby_options_default();
	struct chubby_acquire_options acquire = chubby_acquire_options_default();
	struct chubby_error error;
	struct chubby_lock *lock;
	struct chubby *cell;
	char line[32];

	setvbuf(stdout, NULL, _IOLBF, 0);
	options.lease_ms = strtol(setting("LEASE_MS"), NULL, 10);
	acquire.lock_delay_ms = 0;
	if (chubby_connect(&options, &cell, &error) != CHUBBY_OK ||
	    chubby_lock(cell, setting("LOCK"), &acquire, &lock, &error) != CHUBBY_OK)
		errx(1, "%s", error.message);
	puts("held");
	while (fgets(line, sizeof(line), stdin) != NULL) {
		PGconn *db = PQconnectdb("");
		long left = strtol(line, NULL, 10);

		while (left > 0 && increment(db, lock))
			left--;
		fputs(PQerrorMessage(db), stderr);
		PQfinish(db);
		puts(left == 0 ? "done" : "failed");
	}
	chubby_unlock(lock);
	chubby_disconnect(cell);
	return 0;
}
