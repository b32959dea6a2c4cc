/* The names and contents of the nodes of semaphores and queues: a name, a line break, contents. */
#include "fuzz.h"

#include "base/formats/recipe_nodes.h"

#define WRITTEN_MS INT64_C(1800000000000)

static void check_schedule(struct bytes name, struct bytes contents, const struct retries *r)
{
	struct tries t = {0};
	struct job_schedule s;

	if (!tries_note_record(&t, name, contents.size, WRITTEN_MS)) {
		CHECK(!t.has_file && !t.has_failed);
		return;
	}
	CHECK(job_of_name(name) == 0 && t.has_file != t.has_failed);
	CHECK(!t.has_failed || t.count > 0);
	if (t.has_file)
		tries_note_contents(&t, contents);
	s = job_schedule(job_of_record(name), 1, WRITTEN_MS, &t, r);
	CHECK(s.pause_ms >= 0 && s.pause_ms <= RETRIES_PAUSE_MAX_MS);
	CHECK(job_backoff_left_ms(&s, WRITTEN_MS) == s.pause_ms);
	CHECK(job_backoff_left_ms(&s, WRITTEN_MS + s.pause_ms) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const uint8_t *end = size > 0 ? memchr(data, '\n', size) : NULL;
	const struct bytes name = {data, end != NULL ? (size_t)(end - data) : size};
	const struct bytes contents = end != NULL ? (struct bytes){end + 1, size - name.size - 1}
						  : BYTES_NONE;
	struct retries retries = {.pause_ms = RETRIES_PAUSE_DEFAULT};
	struct slot_count count;

	CHECK(slot_of_name(name) <= SLOTS_MAX);
	CHECK((slot_of_name(name) != 0) + (batch_of_name(name) != 0) + (job_of_record(name) != 0) <=
	      1);
	CHECK(job_of_name(name) == 0 || job_of_name(name) == job_of_record(name));
	if (slot_count_parse(contents, &count))
		CHECK(count.slots >= 1 && count.slots <= SLOTS_MAX);
	if (!retries_parse(contents, &retries))
		CHECK(retries.max_tries == 0 && retries.pause_ms == RETRIES_PAUSE_DEFAULT);
	if (job_of_record(name) != 0)
		check_schedule(name, contents, &retries);
	return 0;
}
