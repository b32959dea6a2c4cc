#include "web/web.h"

#include <string.h>
#include <strings.h>

bool web_host_is_local(const char *host)
{
	static const char *const names[] = {"localhost", "127.", "[::1]"};

	if (host == NULL)
		return true;
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		size_t size = strlen(names[i]);

		if (strncasecmp(host, names[i], size) != 0)
			continue;
		/* A name may begin with digits, too. */
		if (i == 1)
			return host[strspn(host, "0123456789.")] == ':' ||
			       host[strspn(host, "0123456789.")] == '\0';
		return host[size] == ':' || host[size] == '\0';
	}
	return false;
}
