/* Makes the password of a URL outrank those in the option files of the clients. A client reads a
 * file in memory for that, since other users can see its arguments. */
#include "fence.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"

/* Returns a private file that a client inherits, or NULL. It gets no standard descriptor, because
 * the client's are replaced. */
static FILE *inherited_open(void)
{
	const int first = memfd_create("options", MFD_CLOEXEC);
	const int fd = first >= 0 ? fcntl(first, F_DUPFD, STDERR_FILENO + 1) : -1;
	FILE *f = fd >= 0 && fchmod(fd, 0600) == 0 ? fdopen(fd, "w") : NULL;

	if (first >= 0)
		close(first);
	if (f == NULL && fd >= 0)
		close(fd);
	return f;
}

/* Closes `f`, and returns a path of its contents that lasts until this process exits, or NULL. */
static char *inherited_finish(FILE *f)
{
	const int fd = fcntl(fileno(f), F_DUPFD, STDERR_FILENO + 1);

	return fclose(f) == 0 && fd >= 0 ? mem_format("/proc/self/fd/%d", fd) : NULL;
}

static void include(FILE *f, const char *directory, const char *name)
{
	char *path = directory != NULL ? mem_format("%s/%s", directory, name) : NULL;

	if (path != NULL && strchr(path, '\n') == NULL && access(path, R_OK) == 0)
		fprintf(f, "!include %s\n", path);
	free(path);
}

/* $MYSQL_PWD ranks below all option files, and --defaults-extra-file below ~/.my.cnf. So this file
 * replaces the usual ones, includes them in the client's order, and has the last word. */
char *fence_mariadb_options(const char *password)
{
	const char *server_home = getenv("MARIADB_HOME");
	FILE *f = inherited_open();

	if (f == NULL)
		return NULL;
	include(f, "/etc", "my.cnf");
	include(f, "/etc/mysql", "my.cnf");
	include(f, server_home != NULL ? server_home : getenv("MYSQL_HOME"), "my.cnf");
	include(f, getenv("HOME"), ".my.cnf");
	fputs("[client]\npassword=\"", f);
	for (const char *at = password; *at != '\0'; at++) {
		if (*at == '\n' || *at == '"' || *at == '\\')
			fputc('\\', f);
		fputc(*at == '\n' ? 'n' : *at, f);
	}
	fputs("\"\n", f);
	return inherited_finish(f);
}

/* $PGPASSWORD ranks below the service file, so libpq gets a copy of that without passwords. */
bool fence_postgresql_services_hide(void)
{
	const char *named = getenv("PGSERVICEFILE"), *home = getenv("HOME");
	char *path = named != NULL ? mem_strdup(named)
				   : mem_format("%s/.pg_service.conf", home != NULL ? home : "");
	FILE *services = fopen(path, "re"), *copy;
	char *line = NULL;
	size_t capacity = 0;

	free(path);
	if (services == NULL)
		return true;
	copy = inherited_open();
	while (copy != NULL && getline(&line, &capacity, services) > 0) {
		if (strncmp(line + strspn(line, " \t"), "password=", 9) != 0)
			fputs(line, copy);
	}
	free(line);
	(void)fclose(services);
	path = copy != NULL ? inherited_finish(copy) : NULL;
	if (path == NULL)
		return false;
	CHECK(setenv("PGSERVICEFILE", path, 1) == 0);
	free(path);
	return true;
}
