#include "ordinary.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

bool file_is_ordinary(const char *path)
{
	static const char descriptors[] = "/proc/";
	char to[sizeof(descriptors)] = "";
	struct stat s;

	if (stat(path, &s) == 0 && !S_ISREG(s.st_mode))
		return false;
	return readlink(path, to, sizeof(to) - 1) < 0 || strcmp(to, descriptors) != 0;
}
