#include "base/formats/recipe_nodes.h"

#include <string.h>

#include "base/units.h"

/* By default a job that fails now and then is not delayed, and one that always fails lets the
 * others pass. */
#define TRIES_WITHOUT_PAUSE 3
#define PAUSE_FIRST_MS 1000
#define PAUSE_LAST_MS 60000
/* One return is a deployment. A job that is returned again may be what stops its workers. */
#define RETURNS_IN_PLACE 1
/* A failure that is further in the future shows that the cell's clock has gone back. */
#define CLOCK_SLACK_MS 5000

/* Consumes a prefix and a decimal number, or nothing. */
static bool number_take(struct bytes *text, const char *prefix, uint64_t *ret_number)
{
	const size_t size = strlen(prefix);
	size_t digits;

	if (text->size <= size || memcmp(text->data, prefix, size) != 0)
		return false;
	digits = number_scan((struct bytes){text->data + size, text->size - size}, UINT64_MAX,
			     ret_number);
	if (digits > 0)
		*text = (struct bytes){text->data + size + digits, text->size - size - digits};
	return digits > 0;
}

bool slot_count_parse(struct bytes contents, struct slot_count *ret_count)
{
	uint64_t slots = 0;
	const bool is_closed = number_take(&contents, SLOTS_CLOSED_PREFIX, &slots);

	if ((!is_closed && !number_take(&contents, "", &slots)) || slots < 1 || slots > SLOTS_MAX)
		return false;
	*ret_count = (struct slot_count){(uint32_t)slots, is_closed};
	return true;
}

uint32_t slot_of_name(struct bytes name)
{
	uint64_t slot = 0;

	return number_take(&name, SLOT_PREFIX, &slot) && name.size == 0 && slot <= SLOTS_MAX
		       ? (uint32_t)slot
		       : 0;
}

static uint64_t number_after(struct bytes name, const char *prefix)
{
	struct bytes rest = name;
	uint64_t number = 0;

	return number_take(&rest, prefix, &number) &&
			       name.size - rest.size == strlen(prefix) + JOB_DIGITS
		       ? number
		       : 0;
}

uint64_t batch_of_name(struct bytes name)
{
	return name.size == strlen(BATCH_PREFIX) + JOB_DIGITS ? number_after(name, BATCH_PREFIX)
							      : 0;
}

uint64_t job_of_name(struct bytes name)
{
	return name.size == JOB_NAME_BYTES ? job_of_record(name) : 0;
}

uint64_t job_of_record(struct bytes name)
{
	return number_after(name, JOB_PREFIX);
}

bool retries_parse(struct bytes contents, struct retries *ret_retries)
{
	uint64_t max_tries = 0, pause_ms = 0;
	bool has_pause;

	if (!number_take(&contents, "", &max_tries))
		return false;
	has_pause = number_take(&contents, " ", &pause_ms);
	if ((contents.size > 0 && contents.data[0] != '\n') || max_tries > UINT32_MAX ||
	    pause_ms > RETRIES_PAUSE_MAX_MS)
		return false;
	ret_retries->max_tries = (uint32_t)max_tries;
	ret_retries->pause_ms = has_pause ? (int64_t)pause_ms : RETRIES_PAUSE_DEFAULT;
	return true;
}

bool retries_are_used_up(const struct retries *r, uint64_t count)
{
	return r->max_tries != 0 && count >= r->max_tries;
}

int64_t retries_pause_ms(const struct retries *r, uint64_t count)
{
	int64_t pause_ms = PAUSE_FIRST_MS;

	if (r->pause_ms != RETRIES_PAUSE_DEFAULT)
		return r->pause_ms;
	if (count < TRIES_WITHOUT_PAUSE)
		return 0;
	for (; count > TRIES_WITHOUT_PAUSE && pause_ms < PAUSE_LAST_MS; count--)
		pause_ms *= 2;
	return pause_ms < PAUSE_LAST_MS ? pause_ms : PAUSE_LAST_MS;
}

bool tries_note_record(struct tries *t, struct bytes name, size_t size_bytes,
		       int64_t modified_unix_ms)
{
	struct bytes suffix = {name.data + JOB_NAME_BYTES, name.size - JOB_NAME_BYTES};
	uint64_t count = 0;

	if (bytes_equal(suffix, bytes_of_text(TRIES_SUFFIX))) {
		t->has_file = true;
		t->written_unix_ms = modified_unix_ms;
		return true;
	}
	if (!number_take(&suffix, FAILED_SUFFIX, &count) || suffix.size > 0 ||
	    name.data[JOB_NAME_BYTES + strlen(FAILED_SUFFIX)] == '0')
		return false;
	t->has_failed = true;
	t->was_returned = size_bytes > 0;
	t->count = count;
	t->failed_unix_ms = modified_unix_ms;
	return true;
}

void tries_note_contents(struct tries *t, struct bytes contents)
{
	uint64_t count = 0;

	t->returns = 0;
	if (number_take(&contents, "", &count))
		(void)number_take(&contents, " ", &t->returns);
	if (!t->has_failed)
		t->count = count;
}

struct job_schedule job_schedule(uint64_t number, uint64_t instance, int64_t created_unix_ms,
				 const struct tries *t, const struct retries *r)
{
	const struct job_schedule in_place = {.due_ms = created_unix_ms};
	const struct job_schedule last_written = {true, t->written_unix_ms, 0};
	const int64_t pause_ms = retries_pause_ms(r, t->count);

	if (retries_are_used_up(r, t->count))
		return in_place;
	if ((t->was_returned || t->count == 0) && t->returns > RETURNS_IN_PLACE)
		return last_written;
	if (t->was_returned)
		return in_place;
	/* Even without a backoff, a job that keeps failing must let the others pass. */
	if (t->count >= TRIES_WITHOUT_PAUSE || (t->count > 0 && pause_ms > 0)) {
		if (t->has_failed)
			return (struct job_schedule){true, t->failed_unix_ms + pause_ms, pause_ms};
		/* After a crash, the backoff starts when the next worker records the failure. */
		return pause_ms > 0 ? in_place : last_written;
	}
	/* A new job's instance is its number, or the next one if its batch was created with it. A
	 * larger one shows that the job was restored from the dead-letter list. */
	return (struct job_schedule){instance - 1 > number, created_unix_ms, 0};
}

int64_t job_backoff_left_ms(const struct job_schedule *s, int64_t now_unix_ms)
{
	const int64_t left_ms = s->due_ms - now_unix_ms;

	return s->pause_ms > 0 && left_ms > 0 && left_ms <= s->pause_ms + CLOCK_SLACK_MS ? left_ms
											 : 0;
}
