/* Reads chubby.conf, in which a user or a host names its default cell. See chubby(1). */
#ifndef CHUBBY_SETTINGS_FILE_H
#define CHUBBY_SETTINGS_FILE_H

#include <stdint.h>

#define SETTINGS_USER_FILE "chubby.conf" /* for ini_user_file() */
#define SETTINGS_SYSTEM_FILE "/etc/chubby/chubby.conf"

/* The settings of one file. The texts are owned, and NULL if the file does not give them. */
struct settings_file {
	char *servers;
	char *cell;
	char *tls;
	int64_t timeout_ms; /* -1: not given */
};

/* Returns NULL, or an error message that the caller frees. A missing file is not an error. A
 * missing or invalid file has no settings. */
char *settings_file_read(const char *path, struct settings_file *ret_file);
void settings_file_release(struct settings_file *f);
/* Explains why duration_parse() has refused a timeout. */
const char *settings_timeout_error(const char *text);

#endif
