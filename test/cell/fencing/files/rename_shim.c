/* Preloaded into a writer, this stops the process just before it renames a file to "state". */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

__attribute__((visibility("default"))) int rename(const char *old, const char *new)
{
	const char *slash = strrchr(new, '/');

	if (strcmp(slash != NULL ? slash + 1 : new, "state") == 0)
		(void)raise(SIGSTOP);
	return renameat(AT_FDCWD, old, AT_FDCWD, new);
}
