/* Leads, saves a checkpoint, reloads its configuration, and reports who leads. */
#include <chubby_hold.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#define CONFIG "/ls/local/app/config"
#define ELECTION "/ls/local/app/election"
#define CHECKPOINT "/ls/local/app/checkpoint"

static struct chubby_client *client;

static void on_signal(int number)
{
	(void)number;
	chubby_client_cancel(client); /* NOLINT(bugprone-signal-handler,cert-sig30-c) */
}

static void report(struct chubby_follower *follower, const char *name)
{
	struct chubby_contents value;

	if (chubby_follower_next(follower, 0, &value, NULL, NULL) == CHUBBY_OK)
		fprintf(stderr, "%s: %s\n", name, (char *)value.data);
	chubby_contents_free(&value);
}

static void work(struct chubby_hold *hold)
{
	struct chubby_contents saved;
	const enum chubby_code code = chubby_client_read(client, CHECKPOINT, 0, &saved, NULL);
	const long done = code == CHUBBY_OK ? strtol(saved.data, NULL, 10) : 0;
	char text[24];
	const size_t size = (size_t)snprintf(text, sizeof(text), "%ld", done + 1);

	if ((code == CHUBBY_OK || code == CHUBBY_NOT_FOUND) &&
	    chubby_hold_write(hold, CHECKPOINT, text, size, 0, NULL) == CHUBBY_OK)
		fprintf(stderr, "checkpoint: %s\n", text);
	chubby_contents_free(&saved);
}

int main(int argc, char **argv)
{
	const struct chubby_hold_options o = {.address = argv[argc - 1], .background = true};
	struct chubby_follower *config, *leader;
	struct chubby_error error;
	struct chubby_hold *hold;

	client = chubby_client_new(NULL);
	signal(SIGTERM, on_signal);
	if (chubby_follower_new(client, CHUBBY_FOLLOW_FILE, CONFIG, &config, NULL) != CHUBBY_OK ||
	    chubby_follower_new(client, CHUBBY_FOLLOW_LEADER, ELECTION, &leader, NULL) != CHUBBY_OK)
		return 1;
	while (chubby_hold_acquire(client, ELECTION, -1, &o, &hold, &error) == CHUBBY_OK) {
		while (chubby_hold_wait(hold, 500, &error) <= CHUBBY_HOLD_HELD) {
			report(config, "config");
			report(leader, "leader");
			if (chubby_hold_is_held(hold))
				work(hold);
		}
		chubby_hold_free(hold);
		if (error.code != CHUBBY_LOCK_LOST)
			break;
	}
	fprintf(stderr, "exiting: %s\n", error.message);
	signal(SIGTERM, SIG_IGN); /* The handler must not use a freed client. */
	chubby_follower_free(config);
	chubby_follower_free(leader);
	chubby_client_free(client);
	return error.code == CHUBBY_CANCELLED ? 0 : 1;
}
