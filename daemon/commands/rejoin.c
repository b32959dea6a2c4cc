#include "commands/rejoin.h"

#include <signal.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/os/fatal_signal.h"
#include "blank/volume.h"
#include "replica/admission.h"
#include "replica/disk_wait.h"
#include "support/service.h"

/* Time to wait for a volume. Those of a cloud or a file server are mounted up to half a minute
 * after the machine started. */
#define VOLUME_WAIT_NS (60 * NS_PER_S)

/* Logs the admission. Only the settings and the lost disk had the address of the web pages, so the
 * cell cannot tell it. */
static void log_admitted(const struct config *config, const struct admission *a)
{
	log_info("admitted as replica %u with a new disk", a->identity.self.n);
	if (config->listen_web == NULL)
		log_warning("this replica serves no web pages and no metrics, since neither its "
			    "settings nor its new data directory name an address for them: set "
			    "listen-web, and restart it");
}

/* Lets SIGTERM and SIGINT end the process at once, since there is nothing yet to be left in order.
 * The caller has blocked them. */
static void unblock_signals(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	pthread_sigmask(SIG_UNBLOCK, &set, NULL);
}

static void log_volume(enum volume v, const char *data, const char *place)
{
	if (v == VOLUME_MISSING)
		log_error("%s holds no replica, and the volume that " VOLUME_FSTAB
			  " mounts at %s is not there: waiting for it. If there is none any more, "
			  "remove the line",
			  data, place);
	else if (v == VOLUME_MAYBE_MISSING)
		log_warning("%s holds no replica: if no volume is mounted there within %d seconds, "
			    "the disk counts as lost",
			    data, (int)(VOLUME_WAIT_NS / NS_PER_S));
	if (v != VOLUME_LOST)
		service_wait("Has an empty directory, and waits for its volume.");
}

/* Waits as long as a volume may still be mounted. False: a store is there by now. */
static bool disk_is_lost(const char *data)
{
	int64_t until_ns = clock_now_ns() + VOLUME_WAIT_NS;
	enum volume told = VOLUME_LOST;

	while (!store_is_there(data)) {
		char *place = NULL;
		enum volume v = volume_check(data, VOLUME_FSTAB, &place);

		if (v != told)
			log_volume(v, data, place);
		told = v;
		free(place);
		if (v == VOLUME_LOST || (v == VOLUME_MAYBE_MISSING && clock_now_ns() >= until_ns))
			return true;
		if (disk_wait())
			fatal_signal_die(SIGTERM);
	}
	return false;
}

/* Tests the disk first. The others admit a member without its disk once an hour, so what would fail
 * afterwards should fail before. False: the reason is in the log. */
static bool prepare_disk(const char *data)
{
	bool told = false;

	for (;; told = true) {
		char *trouble = NULL;
		enum error e = store_prepare(data, &trouble);

		if (e == ERROR_OK)
			return true;
		if (!told)
			log_error("%s%s", trouble,
				  e == ERROR_STORAGE_FULL ? ": this replica asks for admission "
							    "when there is room"
							  : "");
		free(trouble);
		if (e != ERROR_STORAGE_FULL)
			return false;
		service_wait("The disk is full: waits for room.");
		if (disk_wait())
			fatal_signal_die(SIGTERM);
	}
}

bool rejoin_cell(const struct config *config)
{
	struct admission_options want = {
		.from = config->join,
		.cell = config->new_cell,
		.address = config->advertise,
		.peer_address = config->advertise_peer != NULL ? config->advertise_peer
							       : config->listen_peer,
		.web_address = config->listen_web,
		.data = config->data,
		.timeout_ns = ADMISSION_FOR_EVER_NS,
	};
	struct admission a = {0};
	char *trouble = NULL;
	enum error e;
	bool good;

	if (config->join == NULL || store_is_there(config->data))
		return true;
	unblock_signals();
	if (want.peer_address == NULL) {
		log_error("%s holds no store, and --join does not know which member this is: say "
			  "--advertise-peer or --listen-peer",
			  config->data);
		return false;
	}
	if (!disk_is_lost(config->data))
		return true;
	if (!prepare_disk(config->data))
		return false;
	log_warning("%s holds no store: asking to be admitted again as the member at %s",
		    config->data, want.peer_address);
	service_wait("Has an empty disk, and asks the other replicas to admit it.");
	e = admission_ask(&want, &a, &trouble);
	good = e == ERROR_EXISTS ||
	       (e == ERROR_OK && admission_create_store(&a, config->data, ADMISSION_FOR_EVER_NS,
							&trouble) == ERROR_OK);
	if (e == ERROR_EXISTS)
		log_info("going on: %s", trouble);
	else if (good)
		log_admitted(config, &a);
	else
		log_error("not admitted: %s", trouble);
	free(trouble);
	admission_release(&a);
	return good;
}
