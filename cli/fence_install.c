/*
 * chubby fence install and show. The storage's own client program runs the script, so this tool
 * needs no driver. The script is constant. The user's text reaches the client only as the value of
 * an option that is chosen here, a password only through the environment, and no shell runs.
 */
#include "fence.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"

#define WORDS_MAX (24 + 2 * FENCE_URL_PARAMETERS_MAX)
#define POLL_MS 5
#define EXIT_CANNOT_RUN 126
#define EXIT_NO_PROGRAM 127

/* The command line of a client program. It owns its words. */
struct words {
	char *list[WORDS_MAX + 1];
	size_t count;
};

struct storage {
	const char *kind, *script;
	const char *program, *package;
	const char *password_variable; /* NULL: it has no URL, but a path */
	const char *before, *after;    /* what the client reads around the script */
	const char *use;
	/* Adds the client's arguments. Returns NULL, or what is wrong with the URL. */
	const char *(*arguments)(struct words *w, const struct fence_url *u);
};

static void add(struct words *w, const char *prefix, const char *value)
{
	CHECK(w->count < WORDS_MAX);
	w->list[w->count++] = mem_format("%s%s", prefix, value);
}

/* Adds an option unless its value is empty. An option that ends in "=" is one word with it. */
static void add_option(struct words *w, const char *option, const char *value)
{
	if (value[0] == '\0')
		return;
	if (option[strlen(option) - 1] == '=') {
		add(w, option, value);
	} else {
		add(w, option, "");
		add(w, value, "");
	}
}

/* Adds each parameter of the URL as its option. `known` has pairs of both, and ends with NULL. */
static bool add_parameters(struct words *w, const struct fence_url *u, const char *const known[])
{
	for (size_t i = 0; i < u->parameter_count; i++) {
		size_t k = 0;

		while (known[k] != NULL && strcmp(known[k], u->parameters[i].name) != 0)
			k += 2;
		if (known[k] == NULL)
			return false;
		add_option(w, known[k + 1], u->parameters[i].value);
	}
	return true;
}

/* ---- the command line of each client --------------------------------------------------------- */

/* Writes NAME='VALUE' as libpq reads it, unless the value is empty. */
static void setting_print(FILE *f, const char *name, const char *value)
{
	if (value[0] == '\0')
		return;
	fprintf(f, " %s='", name);
	for (const char *at = value; *at != '\0'; at++)
		fprintf(f, "%s%c", *at == '\'' || *at == '\\' ? "\\" : "", *at);
	fputc('\'', f);
}

static const char *postgresql_arguments(struct words *w, const struct fence_url *u)
{
	char *settings = NULL;
	size_t size = 0;
	FILE *f;

	for (size_t i = 0; i < u->parameter_count; i++) {
		const char *name = u->parameters[i].name;

		if (name[0] == '\0' || name[strspn(name, "abcdefghijklmnopqrstuvwxyz_")] != '\0')
			return "the name of a parameter has only small letters and \"_\"";
		if (strstr(name, "password") != NULL || strstr(name, "secret") != NULL)
			return "secrets other than the password belong in libpq's service file";
	}
	f = open_memstream(&settings, &size);
	CHECK(f != NULL);
	setting_print(f, "fallback_application_name", "chubby");
	setting_print(f, "user", u->user);
	setting_print(f, "host", u->host);
	setting_print(f, "port", u->port);
	setting_print(f, "dbname", u->database);
	for (size_t i = 0; i < u->parameter_count; i++)
		setting_print(f, u->parameters[i].name, u->parameters[i].value);
	CHECK(fclose(f) == 0);
	add(w, "--no-psqlrc", "");
	add(w, "--no-password", "");
	add(w, "--set=ON_ERROR_STOP=1", "");
	add(w, "--dbname=", settings);
	free(settings);
	return NULL;
}

static const char *mariadb_arguments(struct words *w, const struct fence_url *u)
{
	static const char *const known[] = {"socket",    "--socket=",  "ssl-ca",
					    "--ssl-ca=", "ssl-cert",   "--ssl-cert=",
					    "ssl-key",   "--ssl-key=", NULL};

	add(w, "--batch", "");
	add(w, "--skip-force", ""); /* an option file may say that errors do not count */
	add_option(w, "--user=", u->user);
	add_option(w, "--host=", u->host);
	add_option(w, "--port=", u->port);
	/* For "localhost" the client would ignore the port, and reach another server. */
	if (u->port[0] != '\0')
		add(w, "--protocol=tcp", "");
	add_option(w, "--database=", u->database);
	for (size_t i = 0; i < u->parameter_count; i++) {
		if (strcmp(u->parameters[i].name, "ssl-ca") == 0)
			add(w, "--ssl-verify-server-cert", "");
	}
	return add_parameters(w, u, known)
		       ? NULL
		       : "its parameters may be socket, ssl-ca, ssl-cert and ssl-key";
}

static const char *redis_arguments(struct words *w, const struct fence_url *u)
{
	static const char *const known[] = {"socket", "-s",  "cacert", "--cacert", "cert",
					    "--cert", "key", "--key",  NULL};

	/* The number of the database does not matter: functions belong to the whole server. */
	add(w, "-e", "");
	add_option(w, "--user", u->user);
	add_option(w, "-h", u->host);
	add_option(w, "-p", u->port);
	if (!add_parameters(w, u, known))
		return "its parameters may be socket, cacert, cert and key";
	add(w, "-x", "");
	add(w, "FUNCTION", "");
	add(w, "LOAD", "");
	add(w, "REPLACE", "");
	return NULL;
}

static const char *sqlite_arguments(struct words *w, const struct fence_url *u)
{
	if (u->database[0] == '\0')
		return "the path of the database is missing";
	add(w, "-bail", "");
	add(w, "-batch", "");
	add_option(w, "-init", "/dev/null");
	/* Behind "./", a name is neither an option nor a URI nor ":memory:". */
	add(w, u->database[0] == '/' ? "" : "./", u->database);
	return NULL;
}

static const struct storage postgresql = {
	.kind = "postgresql",
	.script = fence_script_postgresql,
	.program = "psql",
	.package = "postgresql-client",
	.password_variable = "PGPASSWORD",
	.before = "BEGIN;\nSET LOCAL client_min_messages = warning;\n",
	.after = "COMMIT;\n",
	.use = "Begin each transaction with\n"
	       "  BEGIN; CALL chubby.enter_fence('/ls/local/job', TOKEN);",
	.arguments = postgresql_arguments,
};

static const struct storage mariadb = {
	.kind = "mariadb",
	.script = fence_script_mariadb,
	.program = "mariadb",
	.package = "mariadb-client",
	.password_variable = "MYSQL_PWD",
	.before = "",
	.after = "",
	.use = "Begin each transaction with\n  CALL chubby.begin_fenced('/ls/local/job', TOKEN);",
	.arguments = mariadb_arguments,
};

static const struct storage sqlite = {
	.kind = "sqlite",
	.script = fence_script_sqlite,
	.program = "sqlite3",
	.package = "sqlite3",
	.before = ".timeout 2000000000\nBEGIN IMMEDIATE;\n", /* --timeout ends the wait */
	.after = "COMMIT;\n",
	.use = "Begin each transaction with\n"
	       "  BEGIN IMMEDIATE; INSERT INTO chubby_fence VALUES ('/ls/local/job', TOKEN);",
	.arguments = sqlite_arguments,
};

static const struct storage redis = {
	.kind = "redis",
	.script = fence_script_redis,
	.program = "redis-cli",
	.package = "redis-tools",
	.password_variable = "REDISCLI_AUTH",
	.before = "",
	.after = "",
	.use = "Keep maxmemory-policy at noeviction. Read and write with\n"
	       "  FCALL chubby_fenced 2 {job}fence {job}result TOKEN GET {job}result",
	.arguments = redis_arguments,
};

static const struct scheme {
	const char *name;
	const struct storage *storage;
	const char *option; /* that the client gets for this scheme, or NULL */
} schemes[] = {
	{"postgresql", &postgresql, NULL}, {"postgres", &postgresql, NULL},
	{"mariadb", &mariadb, NULL},       {"mysql", &mariadb, NULL},
	{"sqlite", &sqlite, NULL},         {"redis", &redis, NULL},
	{"rediss", &redis, "--tls"},
};

static const struct scheme *scheme_find(const char *name, size_t size)
{
	for (size_t i = 0; i < sizeof(schemes) / sizeof(schemes[0]); i++) {
		if (strlen(schemes[i].name) == size && strncmp(schemes[i].name, name, size) == 0)
			return &schemes[i];
	}
	return NULL;
}

/* ---- running the client ---------------------------------------------------------------------- */

/* Starts the client with the script as its input. Returns 0, or a number of errno. */
static int client_start(const struct storage *s, const struct words *w, pid_t *ret_pid)
{
	int input = memfd_create("fence", 0), error;
	posix_spawn_file_actions_t actions;

	if (input < 0)
		return errno;
	if (dprintf(input, "%s%s%s", s->before, s->script, s->after) < 0 ||
	    lseek(input, 0, SEEK_SET) != 0) {
		error = errno;
		close(input);
		return error;
	}
	CHECK(posix_spawn_file_actions_init(&actions) == 0);
	CHECK(posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO) == 0);
	CHECK(posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, "/dev/null", O_WRONLY, 0) ==
	      0);
	signal(SIGCHLD, SIG_DFL); /* if it were ignored, the client's status would be lost */
	error = posix_spawnp(ret_pid, s->program, &actions, NULL, w->list, environ);
	posix_spawn_file_actions_destroy(&actions);
	close(input);
	return error;
}

static int client_run(const struct cli *c, const struct storage *s, const struct words *w)
{
	int64_t left_ms = timeout_ms(c);
	pid_t pid = 0, ended;
	int status = 0, error = client_start(s, w, &pid);

	if (error == ENOENT) {
		say("%s is not installed: on Debian it is in the package %s", s->program,
		    s->package);
		return EXIT_NO_PROGRAM;
	}
	if (error != 0) {
		say("cannot run %s: %s", s->program, strerror(error));
		return EXIT_CANNOT_RUN;
	}
	for (; (ended = waitpid(pid, &status, WNOHANG)) == 0 && left_ms > 0; left_ms -= POLL_MS)
		poll(NULL, 0, POLL_MS);
	if (ended == 0) {
		kill(pid, SIGKILL);
		waitpid(pid, NULL, 0);
		say("%s did not finish in time: try again, perhaps with a longer --timeout",
		    s->program);
		return error_exit_code(ERROR_BUSY);
	}
	if (ended == pid && WIFEXITED(status) && WEXITSTATUS(status) == 0)
		return 0;
	say("%s could not install the fence; it is safe to try again", s->program);
	return 1;
}

/* Makes the client's command line from what follows the scheme's colon, and puts the password into
 * the environment. Returns NULL, or what is wrong. */
static const char *client_prepare(const struct storage *s, char *rest, struct words *w)
{
	const char *trouble;
	struct fence_url u;

	if (s->password_variable == NULL)
		return s->arguments(w, &(struct fence_url){.database = rest});
	if (strncmp(rest, "//", 2) != 0)
		return "\"//\" must follow the colon";
	trouble = fence_url_init(&u, rest + 2);
	/* Other users can read the arguments of this process for as long as it runs. */
	memset(rest + 2, '*', strlen(rest + 2));
	if (trouble == NULL)
		trouble = s->arguments(w, &u);
	if (trouble == NULL && u.password[0] != '\0')
		CHECK(setenv(s->password_variable, u.password, 1) == 0);
	fence_url_release(&u);
	return trouble;
}

int fence_install(const struct cli *c)
{
	char *url = c->arguments[1], *colon = strchr(url, ':');
	const struct scheme *scheme = colon != NULL ? scheme_find(url, (size_t)(colon - url))
						    : NULL;
	const struct storage *s;
	struct words w = {0};
	const char *trouble;
	int status;

	if (scheme == NULL) {
		say("fence install wants postgresql://…, mariadb://…, redis://… or sqlite:PATH; "
		    "files need no installation (chubby help fence)");
		return EXIT_USAGE;
	}
	s = scheme->storage;
	add(&w, s->program, "");
	if (scheme->option != NULL)
		add(&w, scheme->option, "");
	trouble = client_prepare(s, colon + 1, &w);
	if (trouble != NULL)
		say("the URL is malformed: %s (chubby help fence)", trouble);
	status = trouble != NULL ? EXIT_USAGE : client_run(c, s, &w);
	for (size_t i = 0; i < w.count; i++)
		free(w.list[i]);
	if (status != 0)
		return status;
	if (c->json)
		return print_json(json_pack("{s:s, s:b}", "storage", s->kind, "installed", 1));
	printf("The fence is installed. %s\n", s->use);
	return 0;
}

int fence_show(const struct cli *c)
{
	const struct scheme *scheme = scheme_find(c->arguments[1], strlen(c->arguments[1]));

	if (scheme == NULL) {
		say("fence show wants postgresql, mariadb, sqlite or redis; files need no script");
		return EXIT_USAGE;
	}
	if (c->json)
		return print_json(json_pack("{s:s, s:s}", "storage", scheme->storage->kind,
					    "script", scheme->storage->script));
	fputs(scheme->storage->script, stdout);
	return 0;
}
