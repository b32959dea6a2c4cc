/* local_host: protects loopback ports from DNS rebinding. */
#ifndef CHUBBY_WEB_LOCAL_HOST_H
#define CHUBBY_WEB_LOCAL_HOST_H

#include <stdbool.h>

/* Returns whether a Host header names localhost or a loopback address. A missing header (NULL) is
 * accepted, because browsers always send one. */
bool web_host_is_local(const char *host);

#endif
