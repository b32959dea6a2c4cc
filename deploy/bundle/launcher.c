/*
 * bin/chubbyd of the relocatable archive: a static program that starts the real server.
 *
 * It prefers the host's glibc, because preloaded libraries and name service modules are built for
 * that version, and debuggers then see an ordinary process. Where that glibc is too old, incomplete
 * or missing, it uses the bundled dynamic loader, which a program cannot name by a relative path.
 * It never changes the environment, so child processes do not inherit the bundled libraries.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define BUNDLE "/../lib/chubby/"
#ifdef __aarch64__
#define HOST_LOADER "/lib/ld-linux-aarch64.so.1"
#else
#define HOST_LOADER "/lib64/ld-linux-x86-64.so.2"
#endif
/* The names of a loader's symbol versions are within this distance from the start of its file. */
#define LOADER_HEAD_BYTES 65536
/* A shell exits with this status if it cannot run a command. */
#define EXIT_CANNOT_RUN 127

static int fail(const char *path)
{
	fprintf(stderr, "chubbyd: cannot run %s: %s\n", path, strerror(errno));
	fputs("Keep the archive's directories bin and lib together. To have chubbyd elsewhere, "
	      "create a symbolic link to it instead of a copy.\n",
	      stderr);
	return EXIT_CANNOT_RUN;
}

/* Hosts with musl may have an emulation of glibc under the name of its loader. */
static bool host_has_glibc(void)
{
	static const char mark[] = "GLIBC_PRIVATE";
	static char head[LOADER_HEAD_BYTES];
	const int fd = open(HOST_LOADER, O_RDONLY | O_CLOEXEC);
	ssize_t size;

	if (fd < 0)
		return false;
	size = read(fd, head, sizeof(head));
	close(fd);
	return size > 0 && memmem(head, (size_t)size, mark, sizeof(mark)) != NULL;
}

/* Runs `chubbyd --version` silently, and without LD_PRELOAD, so that agents start only once. */
static _Noreturn void run_trial(const char *server)
{
	const struct rlimit none = {0, 0};
	const int null = open("/dev/null", O_WRONLY);

	if (null >= 0 && dup2(null, STDOUT_FILENO) >= 0 && dup2(null, STDERR_FILENO) >= 0 &&
	    setrlimit(RLIMIT_CORE, &none) == 0 && unsetenv("LD_PRELOAD") == 0)
		execl(server, server, "--version", (char *)NULL);
	_exit(EXIT_CANNOT_RUN);
}

/* Lets the host's loader check that it has every library and symbol version for the server. */
static bool host_can_load(const char *server)
{
	/* If SIGCHLD were ignored, the exit status would be lost. */
	const sighandler_t inherited = signal(SIGCHLD, SIG_DFL);
	const pid_t pid = fork();
	int status;
	bool is_loaded;

	if (pid == 0)
		run_trial(server);
	is_loaded = pid > 0 && waitpid(pid, &status, 0) == pid && status == 0;
	signal(SIGCHLD, inherited);
	return is_loaded;
}

static bool prefers_host(const char *server)
{
	const char *bundled = getenv("CHUBBYD_BUNDLED_GLIBC");

	if (bundled != NULL && strcmp(bundled, "1") == 0)
		return false;
	/* Without /proc, the host's loader cannot find the server's directory. */
	return access("/proc/self/exe", F_OK) == 0 && host_has_glibc() && host_can_load(server);
}

int main(int argc, char **argv)
{
	/* Unlike /proc/self/exe, this also works where /proc is not mounted. */
	const char *started_as = (const char *)getauxval(AT_EXECFN);
	char self[PATH_MAX], loader[PATH_MAX + 32], server[PATH_MAX + 32];
	char argv0[] = "--argv0", library_path[] = "--library-path";
	char origin[] = "$ORIGIN/glibc:$ORIGIN/other";
	/* The server restarts itself by its argv[0], and `chubbyd reload` skips these words. */
	char *const first[] = {loader, argv0, self, library_path, origin, server};
	const size_t first_count = sizeof(first) / sizeof(first[0]);
	char **words;
	int length;

	if (argc < 1 || realpath(started_as, self) == NULL)
		return fail(started_as);
	length = (int)(strrchr(self, '/') - self);
	snprintf(loader, sizeof(loader), "%.*s" BUNDLE "ld.so", length, self);
	snprintf(server, sizeof(server), "%.*s" BUNDLE "chubbyd", length, self);
	if (prefers_host(server)) {
		argv[0] = self;
		execv(server, argv);
	}
	words = calloc(first_count + (size_t)argc, sizeof(*words));
	if (words == NULL)
		return fail(server);
	memcpy(words, first, sizeof(first));
	memcpy(words + first_count, argv + 1, (size_t)argc * sizeof(*words));
	execv(loader, words);
	free(words);
	return fail(loader);
}
