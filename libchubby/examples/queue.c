/* Adds its arguments to a queue. Without arguments it does all jobs that are free. */
#include <chubby.h>
#include <stdio.h>
#include <string.h>

static enum chubby_code work(struct chubby_queue *queue, struct chubby_error *error)
{
	struct chubby_acquire_options options = chubby_acquire_options_default();
	struct chubby_job *job;
	enum chubby_code code;

	options.wait_ms = -1; /* a service leaves it 0, and waits for the next job */
	while ((code = chubby_queue_take(queue, &options, &job, error)) == CHUBBY_OK) {
		/* Here the job is done. Another worker may have begun it before, so give the
		 * storage chubby_token(chubby_job_handle(job)) first. */
		printf("doing %s\n", (char *)chubby_job_contents(job)->data);
		code = chubby_job_consume(job, error);
		chubby_job_free(job);
		if (code != CHUBBY_OK)
			return code;
	}
	return code == CHUBBY_BUSY ? CHUBBY_OK : code;
}

int main(int argc, char **argv)
{
	struct chubby_queue *queue = NULL;
	struct chubby *cell = NULL;
	struct chubby_error error;
	enum chubby_code code = chubby_connect(NULL, &cell, &error);

	if (code == CHUBBY_OK)
		code = chubby_queue_new(cell, "/ls/local/mail", &queue, &error);
	for (int i = 1; i < argc && code == CHUBBY_OK; i++)
		code = chubby_queue_put(queue, argv[i], strlen(argv[i]), NULL, &error);
	if (argc == 1 && code == CHUBBY_OK)
		code = work(queue, &error);
	if (code != CHUBBY_OK)
		fprintf(stderr, "queue: %s\n", error.message);
	chubby_queue_free(queue);
	chubby_disconnect(cell);
	return code == CHUBBY_OK ? 0 : 1;
}
