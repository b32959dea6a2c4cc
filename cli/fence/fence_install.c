/*
 * chubby fence install and show. The storage's own client program runs the script, so this tool
 * needs no driver. The script is constant. The user's text reaches the client only as the value of
 * an option that is chosen here, a password never as an argument, and no shell runs.
 */
#include "fence.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/check.h"

#define WORDS_MAX (24 + 2 * FENCE_URL_PARAMETERS_MAX)
#define POLL_MS 5
#define PASSWORD_MAX_BYTES 2000 /* for MariaDB, which reads lines of 4096 bytes */
#define NO_OPTION_FILE                                                                             \
	"its password cannot be passed on: there is no memory or file descriptor left"
#define EXIT_CANNOT_RUN 126
#define EXIT_NO_PROGRAM 127

/* The command line of a client program. It owns its words. */
struct words {
	char *list[WORDS_MAX + 1];
	size_t count;
};

struct storage {
	const char *kind, *script;
	const char *client_script; /* the form for the client program; NULL: `script` */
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

/* Adds each parameter of the URL as its option. `known` has pairs of both, and ends with NULL. An
 * empty option stands for a parameter without a value, which the caller handles. */
static bool add_parameters(struct words *w, const struct fence_url *u, const char *const known[])
{
	for (size_t i = 0; i < u->parameter_count; i++) {
		size_t k = 0;

		while (known[k] != NULL && strcmp(known[k], u->parameters[i].name) != 0)
			k += 2;
		if (known[k] == NULL ||
		    (known[k + 1][0] == '\0' && u->parameters[i].value[0] != '\0'))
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
	const char *hosts = fence_url_parameter(u, "host");
	char *settings = NULL;
	size_t size = 0;
	FILE *f;

	for (size_t i = 0; i < u->parameter_count; i++) {
		const char *name = u->parameters[i].name;

		if (name[0] == '\0' || name[strspn(name, "abcdefghijklmnopqrstuvwxyz_")] != '\0')
			return "a parameter is not one of libpq: leave out those of your driver";
		if (strstr(name, "password") != NULL || strstr(name, "secret") != NULL)
			return "secrets other than the password belong in libpq's service file";
	}
	if (u->password[0] != '\0' &&
	    (fence_url_parameter(u, "service") != NULL || getenv("PGSERVICE") != NULL) &&
	    !fence_postgresql_services_hide())
		return NO_OPTION_FILE;
	f = open_memstream(&settings, &size);
	CHECK(f != NULL);
	setting_print(f, "fallback_application_name", "chubby");
	setting_print(f, "user", u->user);
	setting_print(f, "host", u->host);
	setting_print(f, "port", u->port);
	setting_print(f, "dbname", u->database);
	for (size_t i = 0; i < u->parameter_count; i++)
		setting_print(f, u->parameters[i].name, u->parameters[i].value);
	/* The first host that answers may be a standby. */
	if (strchr(hosts != NULL ? hosts : u->host, ',') != NULL)
		setting_print(f, "target_session_attrs", "read-write");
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
	static const char *const known[] = {"socket",
					    "--socket=",
					    "ssl-ca",
					    "--ssl-ca=",
					    "ssl-cert",
					    "--ssl-cert=",
					    "ssl-key",
					    "--ssl-key=",
					    "ssl-verify-server-cert",
					    "--ssl-verify-server-cert=",
					    NULL};
	const char *socket = fence_url_parameter(u, "socket");

	/* An administrator may write to a replica too, so trying each host would be a guess. */
	if (strchr(u->host, ',') != NULL)
		return "it has several hosts: name only the primary";
	if (strlen(u->password) > PASSWORD_MAX_BYTES)
		return "its password has more than 2000 bytes";
	if (u->password[0] != '\0') {
		char *options = fence_mariadb_options(u->password);

		if (options == NULL)
			return NO_OPTION_FILE;
		add(w, "--defaults-file=", options); /* it must be the first option */
		free(options);
	}
	add(w, "--batch", "");
	add(w, "--skip-force", ""); /* an option file may say that errors do not count */
	add_option(w, "--user=", u->user);
	add_option(w, "--host=", u->host);
	/* A host in an option file would win against the socket. */
	if (socket != NULL && socket[0] != '\0' && u->host[0] == '\0')
		add(w, "--host=localhost", "");
	add_option(w, "--port=", u->port);
	/* For "localhost" the client would ignore the port, and reach another server. */
	if (u->port[0] != '\0')
		add(w, "--protocol=tcp", "");
	add_option(w, "--database=", u->database);
	if (fence_url_parameter(u, "ssl-ca") != NULL)
		add(w, "--ssl-verify-server-cert", "");
	return add_parameters(w, u, known)
		       ? NULL
		       : "its parameters may be socket, ssl-ca, ssl-cert and ssl-key";
}

static const char *redis_arguments(struct words *w, const struct fence_url *u)
{
	static const char *const known[] = {"socket",   "-s",  "cacert", "--cacert", "cert",
					    "--cert",   "key", "--key",  "tls",      "",
					    "insecure", "",    NULL};

	if (strchr(u->host, ',') != NULL)
		return "it has several hosts: install the fence on each primary by itself";
	/* The number of the database does not matter: functions belong to the whole server. */
	add(w, "-e", "");
	add_option(w, "--user", u->user);
	add_option(w, "-h", u->host);
	add_option(w, "-p", u->port);
	if (fence_url_parameter(u, "tls") != NULL)
		add(w, "--tls", "");
	if (fence_url_parameter(u, "insecure") != NULL)
		add(w, "--insecure", "");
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
	char *path = NULL;
	const char *trouble = fence_sqlite_find(u->database, &path);

	if (trouble != NULL)
		return trouble;
	if (access(path, F_OK) != 0 && errno == ENOENT)
		say("%s does not exist yet, so the fence goes into a new database", path);
	add(w, "-bail", "");
	add(w, "-batch", "");
	add_option(w, "-init", "/dev/null");
	/* Behind "./", a name is neither an option nor a URI nor ":memory:". */
	add(w, path[0] == '/' ? "" : "./", path);
	free(path);
	return NULL;
}

static const struct storage postgresql = {
	.kind = "postgresql",
	.script = fence_script_postgresql,
	.program = "psql",
	.package = "postgresql-client",
	.password_variable = "PGPASSWORD",
	.before =
		"BEGIN ISOLATION LEVEL READ COMMITTED;\nSET LOCAL client_min_messages = warning;\n",
	.after = "COMMIT;\n",
	.use = "Begin each transaction with\n"
	       "  BEGIN; CALL chubby.take_fence('/ls/CELL/job', TOKEN);",
	.arguments = postgresql_arguments,
};

static const struct storage mariadb = {
	.kind = "mariadb",
	.script = fence_script_mariadb,
	.client_script = fence_script_mariadb_client,
	.program = "mariadb",
	.package = "mariadb-client",
	.password_variable = "MYSQL_PWD",
	.before = "",
	.after = "",
	.use = "Begin each transaction with\n"
	       "  CALL chubby.take_fence('/ls/CELL/job', TOKEN, 12000);",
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
	       "  BEGIN IMMEDIATE; INSERT INTO chubby_fence VALUES ('/ls/CELL/job', TOKEN);",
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
	bool is_socket;     /* the path of the URL is that of a socket */
} schemes[] = {
	{"postgresql", &postgresql, NULL, false}, {"postgres", &postgresql, NULL, false},
	{"postgis", &postgresql, NULL, false},    {"pgsql", &postgresql, NULL, false},
	{"mariadb", &mariadb, NULL, false},       {"mysql", &mariadb, NULL, false},
	{"mysql2", &mariadb, NULL, false},        {"sqlite", &sqlite, NULL, false},
	{"sqlite3", &sqlite, NULL, false},        {"redis", &redis, NULL, false},
	{"rediss", &redis, "--tls", false},       {"redis+socket", &redis, NULL, true},
	{"redis+unix", &redis, NULL, true},       {"unix", &redis, NULL, true},
};

static const struct scheme *scheme_find(const char *name, size_t size)
{
	for (size_t i = 0; i < sizeof(schemes) / sizeof(schemes[0]); i++) {
		if (strlen(schemes[i].name) == size &&
		    strncasecmp(schemes[i].name, name, size) == 0)
			return &schemes[i];
	}
	return NULL;
}

/* Reads "[jdbc:]SCHEME[+DRIVER]:". Returns NULL after a message. */
static const struct scheme *scheme_read(char *url, enum fence_url_style *ret_style, char **ret_rest)
{
	const bool is_jdbc = strncasecmp(url, "jdbc:", 5) == 0;
	char *name = is_jdbc ? url + 5 : url;
	const size_t size = strcspn(name, ":"), plus = strcspn(name, "+:");
	const struct scheme *whole = scheme_find(name, size), *first = scheme_find(name, plus);

	if (name[size] != ':' || first == NULL) {
		say("fence install needs postgresql://…, mariadb://…, redis://… or sqlite:PATH; "
		    "files need no installation (chubby help fence)");
		return NULL;
	}
	if (whole == NULL && !fence_driver_is_known(name + plus + 1, size - plus - 1)) {
		say("the driver behind \"+\" is unknown: give the server's own address, as %s://…",
		    first->name);
		return NULL;
	}
	*ret_style = is_jdbc ? FENCE_URL_JDBC : whole == NULL ? FENCE_URL_DRIVER : FENCE_URL_PLAIN;
	*ret_rest = name + size + 1;
	return whole != NULL ? whole : first;
}

/* ---- running the client ---------------------------------------------------------------------- */

/* Starts the client with the script as its input. Returns 0, or a number of errno. */
static int client_start(const struct storage *s, const struct words *w, pid_t *ret_pid)
{
	const char *script = s->client_script != NULL ? s->client_script : s->script;
	int input = memfd_create("fence", 0), error;
	posix_spawn_file_actions_t actions;

	if (input < 0)
		return errno;
	if (dprintf(input, "%s%s%s", s->before, script, s->after) < 0 ||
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
	say("%s could not install the fence: check the URL and that its user owns the database "
	    "or the schema chubby; it is safe to try again",
	    s->program);
	return 1;
}

/* For `redis-cli -u`, one word before "@" is the password. It is the user only if there is another
 * password. */
static void redis_login_read(struct fence_url *u)
{
	const char *other = getenv(redis.password_variable);

	if (u->has_one_word && u->password[0] == '\0' &&
	    (other == NULL || other[0] == '\0' || strcmp(other, u->user) == 0)) {
		u->password = u->user;
		u->user = "";
	}
}

/* Makes the client's command line from what follows the scheme's colon, and puts the password into
 * the environment. Returns NULL, or what is wrong. */
static const char *client_prepare(const struct scheme *scheme, enum fence_url_style style,
				  char *rest, struct words *w)
{
	const struct storage *s = scheme->storage;
	const char *trouble;
	struct fence_url u;

	if (rest[0] != '\0' && strchr("\r\n", rest[strlen(rest) - 1]) != NULL)
		return "it ends with a line break";
	if (s->password_variable == NULL)
		return s->arguments(w, &(struct fence_url){.database = rest});
	if (strncmp(rest, "//", 2) != 0)
		return "\"//\" must follow the colon";
	trouble = fence_url_init(&u, rest + 2, style);
	/* Other users can read the arguments of this process for as long as it runs. */
	memset(rest + 2, '*', strlen(rest + 2));
	if (trouble == NULL && scheme->is_socket) {
		if (u.host[0] != '\0' || u.database[0] == '\0')
			trouble = "the absolute path of the socket must follow \"//\"";
		add(w, "-s", "");
		add(w, "/", u.database);
	}
	if (trouble == NULL) {
		if (s == &redis)
			redis_login_read(&u);
		fence_parameters_translate(&u, s->kind);
		trouble = s->arguments(w, &u);
	}
	if (trouble == NULL && u.password[0] != '\0')
		CHECK(setenv(s->password_variable, u.password, 1) == 0);
	fence_url_release(&u);
	return trouble;
}

int fence_install(const struct cli *c)
{
	enum fence_url_style style = FENCE_URL_PLAIN;
	char *rest = NULL;
	const struct scheme *scheme = scheme_read(c->arguments[1], &style, &rest);
	const struct storage *s;
	struct words w = {0};
	const char *trouble;
	int status;

	if (scheme == NULL)
		return EXIT_USAGE;
	s = scheme->storage;
	add(&w, s->program, "");
	if (scheme->option != NULL)
		add(&w, scheme->option, "");
	trouble = client_prepare(scheme, style, rest, &w);
	if (trouble != NULL)
		say("the URL cannot be used: %s (chubby help fence)", trouble);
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
		say("fence show needs postgresql, mariadb, sqlite or redis; files need no script");
		return EXIT_USAGE;
	}
	if (c->json)
		return print_json(json_pack("{s:s, s:s}", "storage", scheme->storage->kind,
					    "script", scheme->storage->script));
	fputs(scheme->storage->script, stdout);
	return 0;
}
