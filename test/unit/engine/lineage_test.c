/* engine/lineage: two states are found to contradict exactly if their logs differ. */
#include "engine/lineage.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define SLOTS 6
#define KINDS 3 /* a slot holds commands, or one of two entries that begin an epoch */

struct log {
	uint32_t length;
	uint8_t kinds[SLOTS];
};

static void mark(struct buffer *lineage, uint64_t slot, uint64_t checksum)
{
	struct buffer longer;

	buffer_init(&longer, CELL_LINEAGE_MAX_BYTES);
	lineage_add(buffer_view(lineage), (struct slot){slot}, checksum, &longer);
	buffer_release(lineage);
	*lineage = longer;
}

static struct buffer lineage_of(const struct log *log)
{
	struct buffer lineage;

	buffer_init(&lineage, CELL_LINEAGE_MAX_BYTES);
	for (uint32_t i = 0; i < log->length; i++) {
		if (log->kinds[i] != 0)
			mark(&lineage, i + 1, log->kinds[i]);
	}
	return lineage;
}

/* Makes the log of that number. Each begins with an epoch. Returns false after the last one. */
static bool log_of(uint32_t number, struct log *ret_log)
{
	*ret_log = (struct log){.length = 1, .kinds = {1}};
	for (; number > 0 && ret_log->length < SLOTS; number = (number - 1) / KINDS)
		ret_log->kinds[ret_log->length++] = (uint8_t)((number - 1) % KINDS);
	return number == 0;
}

static uint64_t judged(const struct buffer *own, uint64_t own_slot, const struct buffer *other,
		       uint64_t other_slot)
{
	struct codec_position p = lineage_position(buffer_view(other), (struct slot){other_slot});

	return lineage_contradiction(buffer_view(own), (struct slot){own_slot}, &p).n;
}

/* The model of the rule: all pairs of short logs. A second history may also repeat the first one
 * after it has left it, which no real one does. */
static void compare(const struct log *a, const struct log *b)
{
	struct buffer of_a = lineage_of(a), of_b = lineage_of(b);
	uint64_t by_a = judged(&of_a, a->length, &of_b, b->length);
	uint64_t by_b = judged(&of_b, b->length, &of_a, a->length);
	bool differ = false, repeats = false;

	for (uint32_t i = 0; i < a->length && i < b->length; i++) {
		repeats = repeats || (differ && a->kinds[i] != 0 && a->kinds[i] == b->kinds[i]);
		differ = differ || a->kinds[i] != b->kinds[i];
	}
	if (!differ)
		assert_true(by_a == 0 && by_b == 0);
	/* The replica that would send the snapshot finds it by itself. */
	if (differ && !repeats && a->length >= b->length) {
		assert_in_range(by_a, 1, b->length);
		assert_int_not_equal(a->kinds[by_a - 1], b->kinds[by_a - 1]);
	}
	buffer_release(&of_a);
	buffer_release(&of_b);
}

static void all_pairs_of_short_logs(void **state)
{
	struct log a, b;

	for (uint32_t i = 0; log_of(i, &a); i++) {
		for (uint32_t k = 0; log_of(k, &b); k++)
			compare(&a, &b);
	}
}

static void marks_reach_back_so_many_elections(void **state)
{
	struct buffer own = lineage_of(&(struct log){1, {1}}),
		      away = lineage_of(&(struct log){1, {1}});

	for (uint64_t i = 0; i < LINEAGE_MARKS_MAX; i++) {
		mark(&own, 10 + i, 7);
		assert_int_equal(judged(&own, 1000, &away, 9), 0);
		assert_int_equal(judged(&own, 1000, &away, 10), 10);
	}
	mark(&own, 999, 7);
	assert_int_equal(judged(&own, 1000, &away, 10), 0);
	buffer_release(&own);
	buffer_release(&away);
}

static void a_flipped_bit_accuses_nobody(void **state)
{
	const struct log log = {3, {1, 0, 2}};
	struct buffer whole = lineage_of(&log), damaged = lineage_of(&log);

	for (size_t bit = 0; bit < damaged.size * 8; bit++) {
		damaged.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
		assert_int_equal(judged(&whole, 3, &damaged, 3), 0);
		assert_int_equal(judged(&damaged, 3, &whole, 3), 0);
		damaged.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
	}
	/* The next mark does not make the damaged ones count again. */
	damaged.data[0] ^= 2;
	mark(&damaged, 4, 9);
	assert_int_equal(judged(&damaged, 4, &whole, 3), 0);
	buffer_release(&whole);
	buffer_release(&damaged);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(all_pairs_of_short_logs),
		cmocka_unit_test(marks_reach_back_so_many_elections),
		cmocka_unit_test(a_flipped_bit_accuses_nobody),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
