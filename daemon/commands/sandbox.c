#include "commands/sandbox.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "commands/access_timeout.h"

static const struct {
	const char *place;
	const char *way_out; /* the line of the unit that opens it */
} closed[] = {
	{"/home/", "ProtectHome=no"},     {"/root/", "ProtectHome=no"},
	{"/run/user/", "ProtectHome=no"}, {"/tmp/", "PrivateTmp=no"},
	{"/var/tmp/", "PrivateTmp=no"},   {"/etc/", "ReadWritePaths=/etc"},
	{"/usr/", "ReadWritePaths=/usr"}, {"/boot/", "ReadWritePaths=/boot"},
	{"/efi/", "ReadWritePaths=/efi"},
};

static char *judge(const char *path)
{
	for (size_t i = 0; i < sizeof(closed) / sizeof(closed[0]); i++) {
		if (strncmp(path, closed[i].place, strlen(closed[i].place)) == 0)
			return mem_format("the sandbox of the service keeps it from writing to %s: "
					  "choose another path, or type `systemctl edit chubbyd`, "
					  "and there [Service] and %s",
					  path, closed[i].way_out);
	}
	return NULL;
}

char *sandbox_trouble(const char *path)
{
	char *trouble, *target;

	if (access("/run/systemd/system", F_OK) != 0)
		return NULL;
	trouble = judge(path);
	if (trouble != NULL || access_with_timeout(path, F_OK) != 0)
		return trouble;
	/* A link may lead to such a place. */
	target = realpath(path, NULL);
	trouble = target != NULL ? judge(target) : NULL;
	free(target);
	return trouble;
}
