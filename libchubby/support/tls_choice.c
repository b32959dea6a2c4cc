#include "support/tls_choice.h"

#include <pthread.h>
#include <strings.h>
#include <unistd.h>

#include "base/address.h"
#include "base/check.h"
#include "support/error_report.h"
#include "transport/credentials.h"
#include "transport/descriptors.h"
#include "wire/trials.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static char *chosen; /* owned; guarded by the mutex; NULL: the environment decides */

void chubby_use_tls(const char *directory)
{
	char *former;

	pthread_mutex_lock(&mutex);
	former = chosen;
	chosen = directory != NULL ? mem_strdup(directory) : NULL;
	pthread_mutex_unlock(&mutex);
	free(former);
}

/* "none" disables TLS, unless it exists as a path: whoever keeps certificates in a directory of
 * that name must not lose encryption. */
static bool names_directory(const char *setting)
{
	return setting[0] != '\0' &&
	       (strcasecmp(setting, "none") != 0 || access(setting, X_OK) == 0);
}

char *tls_choice(const char *wanted)
{
	const char *directory;
	char *copy = NULL;

	if (wanted != NULL)
		return names_directory(wanted) ? mem_strdup(wanted) : NULL;
	pthread_mutex_lock(&mutex);
	directory = chosen != NULL ? chosen : secure_getenv("CHUBBY_TLS");
	if (directory != NULL && names_directory(directory))
		copy = mem_strdup(directory);
	pthread_mutex_unlock(&mutex);
	return copy;
}

bool tls_is_chosen(void)
{
	const char *directory = secure_getenv("CHUBBY_TLS");
	bool is_chosen;

	pthread_mutex_lock(&mutex);
	is_chosen = chosen != NULL;
	pthread_mutex_unlock(&mutex);
	return is_chosen || (directory != NULL && directory[0] != '\0');
}

void tls_choice_forked(void)
{
	pthread_mutex_init(&mutex, NULL);
}

enum error tls_choice_check(const char *tls, const struct server_list *servers,
			    struct chubby_error *ret_error)
{
	char trouble[CREDENTIALS_TROUBLE_BYTES];
	enum shortage shortage;
	bool needed = servers->count == 0; /* DNS will name them */

	for (uint32_t i = 0; i < servers->count; i++)
		needed = needed || address_unix_path(bytes_of_text(servers->addresses[i])) == NULL;
	if (tls == NULL || !needed || credentials_check(tls, trouble))
		return ERROR_OK;
	shortage = shortage_of(descriptor_open_error());
	if (shortage != SHORTAGE_NONE) {
		error_report(ret_error, CHUBBY_UNAVAILABLE, "%s", shortage_message(shortage));
		return ERROR_UNAVAILABLE;
	}
	error_report(ret_error, CHUBBY_INVALID_ARGUMENT, "tls: %s", trouble);
	return ERROR_INVALID_ARGUMENT;
}
