/* users_file: the file that the setting sasl-users names. */
#ifndef CHUBBY_GATEWAY_USERS_FILE_H
#define CHUBBY_GATEWAY_USERS_FILE_H

#include "zookeeper/sasl/sasl.h"

/* Replaces `users` with those of the file. Returns NULL, or a message that the caller frees; the
 * users are then unchanged. With a NULL path, both functions do nothing. */
char *users_file_read(const char *path, struct sasl_users *users);
/* Reads the file again, and logs the result. */
void users_file_reload(const char *path, struct sasl_users *users);

#endif
