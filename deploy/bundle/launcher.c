/*
 * bin/chubbyd of the relocatable archive. It starts the real server through the bundled dynamic
 * loader, so that the host needs no library and no shell. A program cannot name its loader by a
 * relative path, which is why this static launcher exists.
 */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

#define BUNDLE "/../lib/chubby/"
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

int main(int argc, char **argv)
{
	/* Unlike /proc/self/exe, this also works where /proc is not mounted. */
	const char *started_as = (const char *)getauxval(AT_EXECFN);
	char self[PATH_MAX], loader[PATH_MAX + 32], server[PATH_MAX + 32];
	char argv0[] = "--argv0", library_path[] = "--library-path", origin[] = "$ORIGIN";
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
	words = calloc(first_count + (size_t)argc, sizeof(*words));
	if (words == NULL)
		return fail(server);
	memcpy(words, first, sizeof(first));
	memcpy(words + first_count, argv + 1, (size_t)argc * sizeof(*words));
	execv(loader, words);
	free(words);
	return fail(loader);
}
