/* Shows the shard of a key, and which of three workers should have it. It needs no cell. */
#include <chubby.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define SHARDS 64

int main(void)
{
	const char *const workers[] = {"anna", "bert", "carl"}, *key = "order-4711";
	struct chubby_assignment *assignment = NULL;
	uint32_t shard, worker_of[SHARDS];
	struct chubby_error error;
	enum chubby_code code = chubby_shard_of(key, strlen(key), SHARDS, &shard, &error);

	if (code == CHUBBY_OK)
		code = chubby_assignment_new(SHARDS, &assignment, &error);
	if (code == CHUBBY_OK)
		code = chubby_assignment_compute(assignment, workers, 3, worker_of, &error);
	if (code == CHUBBY_OK)
		printf("shard %" PRIu32 " should go to %s\n", shard, workers[worker_of[shard]]);
	else
		fprintf(stderr, "shard_of: %s\n", error.message);
	chubby_assignment_free(assignment);
	return code == CHUBBY_OK ? 0 : 1;
}
