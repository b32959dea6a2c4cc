/* Warns about NFS mounts on which the fence of a file can lose updates. */
#include "fence.h"

#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>

#include "base/check.h"

/* Takes the mount's options between two commas. Returns NULL if the mount is safe. */
static const char *remedy_of(const char *options)
{
	if (strstr(options, ",local_lock=all,") != NULL ||
	    strstr(options, ",local_lock=flock,") != NULL)
		return "without nolock and local_lock";
	if (strstr(options, ",nocto,") != NULL)
		return "without nocto";
	if (strstr(options, ",vers=4") == NULL && strstr(options, ",lookupcache=none,") == NULL)
		return "with lookupcache=none or vers=4.2";
	return NULL;
}

/* A line is "ID PARENT MAJOR:MINOR ROOT PLACE FLAGS [TAG…] - TYPE SOURCE OPTIONS", and the fields
 * have no spaces. Returns false if it is that of another device. */
static bool line_examine(char *line, const char *device, const char **ret_remedy)
{
	const char *type = strstr(line, " - ");
	char *rest = line, *options;

	for (int i = 0; i < 2; i++)
		(void)strsep(&rest, " ");
	if (type == NULL || rest == NULL || strncmp(rest, device, strlen(device)) != 0)
		return false;
	if (strncmp(type, " - nfs ", 7) != 0 && strncmp(type, " - nfs4 ", 8) != 0)
		return true;
	rest[strcspn(rest, "\n")] = '\0';
	options = mem_format(",%s,", strrchr(rest, ' ') + 1);
	*ret_remedy = remedy_of(options);
	free(options);
	return true;
}

void fence_mount_warn(const struct file_fence *f)
{
	const char *remedy = NULL;
	char *line = NULL, *device;
	size_t capacity = 0;
	struct stat directory;
	FILE *mounts;

	if (!f->is_network || stat(f->directory, &directory) != 0)
		return;
	mounts = fopen("/proc/self/mountinfo", "re");
	if (mounts == NULL)
		return;
	device = mem_format("%u:%u ", major(directory.st_dev), minor(directory.st_dev));
	while (getline(&line, &capacity, mounts) > 0 && !line_examine(line, device, &remedy))
		continue;
	if (remedy != NULL)
		say("warning: %s can lose updates on this NFS mount: mount it %s, or use the "
		    "recipe \"A directory of files\" in the manual",
		    f->path, remedy);
	free(device);
	free(line);
	(void)fclose(mounts);
}
