/* A leader and a shard worker that write a checkpoint when SIGTERM stops them. */
#include "c_service.h"

#include <chubby.h>

#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static sigset_t ending;
static const char *checkpoint_path;

static void must(enum chubby_code code)
{
	if (code == CHUBBY_OK)
		return;
	printf("work failed %s\n", chubby_code_name(code));
	exit(1);
}

static void finish_work(struct chubby *cell)
{
	char text[64];
	struct chubby_op op = {.kind = CHUBBY_OP_WRITE, .path = checkpoint_path, .data = text};

	puts("work stopping");
	if (scanf("%63s", text) != 1)
		abort();
	op.size_bytes = strlen(text);
	must(chubby_multi(cell, &op, 1, NULL, NULL, NULL));
	puts("work written");
}

static void lead(const struct chubby_config *config, const char *path)
{
	const struct chubby_acquire_options options = {.lock_delay_ms = 0};
	struct chubby_election *election;
	struct chubby *cell;
	int number;

	must(chubby_config_connect(config, NULL, NULL, &cell, NULL));
	must(chubby_election_new(cell, path, &election, NULL));
	must(chubby_election_await(election, "driver", &options, NULL));
	printf("work granted %" PRIu64 "\n", chubby_token(chubby_election_handle(election)));
	sigwait(&ending, &number);
	finish_work(cell);
	chubby_election_resign(election);
}

static void work_on_shard(void *context, struct chubby_shard *shard)
{
	(void)context;
	printf("work granted %" PRIu64 "\n", shard->token);
	(void)chubby_shard_wait(shard, -1);
	finish_work(shard->cell);
}

static void *leave_on_signal(void *worker)
{
	int number;

	sigwait(&ending, &number);
	chubby_shards_leave(worker);
	return NULL;
}

static void run_shards(const struct chubby_config *config, const char *path)
{
	struct chubby_shards *worker;
	pthread_t thread;

	must(chubby_shards_new(path, 1, &worker, NULL));
	must(chubby_shards_set_lock_delay(worker, 0, NULL));
	if (pthread_create(&thread, NULL, leave_on_signal, worker) != 0)
		abort();
	must(chubby_shards_run(worker, config, work_on_shard, NULL, NULL));
	pthread_join(thread, NULL);
}

int service_run(const char *recipe, const char *path, const char *checkpoint)
{
	struct chubby_config *config = chubby_config_new();
	const char *lease_ms = getenv("LEASE_MS");
	char lease[32];

	checkpoint_path = checkpoint;
	sigemptyset(&ending);
	sigaddset(&ending, SIGTERM);
	pthread_sigmask(SIG_BLOCK, &ending, NULL);
	snprintf(lease, sizeof(lease), "%sms", lease_ms != NULL ? lease_ms : "12000");
	must(chubby_config_set(config, "lease", lease, NULL));
	must(chubby_config_set(config, "connect", "45s", NULL));
	if (strcmp(recipe, "shards") == 0)
		run_shards(config, path);
	else
		lead(config, path);
	chubby_config_free(config);
	return 0;
}
