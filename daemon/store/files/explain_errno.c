/* Explains why the system refused something in a directory. Often root made the files, with
 * `chubbyd join` for example, and the user of the service cannot open them. */
#include "store/store_internal.h"

#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define USER_BYTES 64

/* Writes the user's name, or its number if it has none. */
static void user_format(uid_t user, char ret_text[USER_BYTES])
{
	char space[4096];
	struct passwd entry, *found = NULL;

	if (getpwuid_r(user, &entry, space, sizeof(space), &found) == 0 && found != NULL &&
	    strlen(entry.pw_name) < USER_BYTES)
		snprintf(ret_text, USER_BYTES, "%s", entry.pw_name);
	else
		snprintf(ret_text, USER_BYTES, "%u", (unsigned)user);
}

/* Tells whether the directory, or else what was made in it, belongs to another user. */
static bool is_foreign(const char *directory, uid_t *ret_owner)
{
	static const char *const files[] = {STORE_FILE_LOCK, STORE_FILE_LOG};
	struct stat s;

	if (stat(directory, &s) == 0 && s.st_uid != geteuid()) {
		*ret_owner = s.st_uid;
		return true;
	}
	for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
		char *path = store_path(directory, files[i]);
		bool foreign = stat(path, &s) == 0 && s.st_uid != geteuid();

		free(path);
		if (foreign) {
			*ret_owner = s.st_uid;
			return true;
		}
	}
	return false;
}

char *store_explain_errno(const char *directory, int code)
{
	char owner[USER_BYTES], own[USER_BYTES];
	uid_t user;

	if ((code != EACCES && code != EPERM) || !is_foreign(directory, &user))
		return mem_strdup(strerror(code));
	user_format(user, owner);
	user_format(geteuid(), own);
	return mem_format("%s. The files belong to user %s, and this program runs as user %s. Type "
			  "as root: chown -R %s %s",
			  strerror(code), owner, own, own, directory);
}
