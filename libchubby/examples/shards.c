/* Works on its part of four shards, until SIGINT or SIGTERM. The argument is the worker's name. */
#include <chubby.h>
#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>

static sigset_t ending;

static void work(void *context, struct chubby_shard *shard)
{
	(void)context;
	printf("shard %" PRIu32 " with token %" PRIu64 "\n", shard->number, shard->token);
	while (chubby_shard_wait(shard, 1000) == CHUBBY_SHARD_HELD)
		; /* Here a piece of the work is done, behind the fence shard->fence_name. */
	printf("shard %" PRIu32 " stops\n", shard->number);
}

static void *leave_on_signal(void *worker)
{
	int number;

	sigwait(&ending, &number);
	chubby_shards_leave(worker);
	return NULL;
}

int main(int argc, char **argv)
{
	struct chubby_shards *worker = NULL;
	struct chubby_error error;
	pthread_t thread;
	enum chubby_code code = chubby_shards_new("/ls/local/mail", 4, &worker, &error);

	setvbuf(stdout, NULL, _IOLBF, 0);
	sigemptyset(&ending);
	sigaddset(&ending, SIGINT);
	sigaddset(&ending, SIGTERM);
	pthread_sigmask(SIG_BLOCK, &ending, NULL);
	if (code == CHUBBY_OK && argc > 1)
		code = chubby_shards_set_name(worker, argv[1], &error);
	if (code == CHUBBY_OK) {
		if (pthread_create(&thread, NULL, leave_on_signal, worker) != 0)
			return 1;
		code = chubby_shards_run(worker, NULL, work, NULL, &error);
		pthread_cancel(thread);
		pthread_join(thread, NULL);
	}
	if (code != CHUBBY_OK)
		fprintf(stderr, "shards: %s\n", error.message);
	chubby_shards_free(worker);
	return code == CHUBBY_OK ? 0 : 1;
}
