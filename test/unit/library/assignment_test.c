/*
 * The shard of a key and the assignment of shards are those of shard_vectors.txt. Loads differ by
 * one at most, and a join moves few shards.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chubby.h"

static uint32_t number_next(char **rest, const char *separators)
{
	return (uint32_t)strtoul(strsep(rest, separators), NULL, 10);
}

static void key_check(uint32_t shards, char *rest)
{
	const char *hex = strsep(&rest, " ");
	const size_t size = strlen(hex) / 2;
	uint8_t key[256];
	uint32_t shard;

	assert_true(size <= sizeof(key));
	for (size_t i = 0; i < size; i++)
		key[i] = (uint8_t)strtoul((char[]){hex[2 * i], hex[2 * i + 1], '\0'}, NULL, 16);
	assert_int_equal(chubby_shard_of(size > 0 ? key : NULL, size, shards, &shard, NULL),
			 CHUBBY_OK);
	assert_int_equal(shard, number_next(&rest, "\n"));
}

static void assign_check(struct chubby_assignment *a, uint32_t shards, char *rest)
{
	const char *names[CHUBBY_SHARDS_MAX_WORKERS];
	uint32_t members[CHUBBY_SHARDS_MAX_COUNT];
	char *list = strsep(&rest, " ");
	size_t count = 0;

	while (list != NULL)
		names[count++] = strsep(&list, ",");
	assert_int_equal(chubby_assignment_compute(a, names, count, members, NULL), CHUBBY_OK);
	for (uint32_t shard = 0; shard < shards; shard++)
		assert_int_equal(members[shard], number_next(&rest, ","));
	assert_null(rest);
}

/* Lines with the same N share an object, so what it keeps of earlier members is tested too. */
static void vectors(void **state)
{
	struct chubby_assignment *objects[CHUBBY_SHARDS_MAX_COUNT + 1] = {NULL};
	FILE *file = fopen(SHARD_VECTORS, "r");
	size_t size = 0, keys = 0, assignments = 0;
	char *line = NULL;

	(void)state;
	assert_non_null(file);
	while (getline(&line, &size, file) > 0) {
		char *rest = line;
		const char *kind = strsep(&rest, " ");
		const uint32_t shards = kind[0] == '#' ? 0 : number_next(&rest, " ");

		if (strcmp(kind, "key") == 0) {
			key_check(shards, rest);
			keys++;
		} else if (strcmp(kind, "assign") == 0) {
			if (objects[shards] == NULL)
				assert_int_equal(chubby_assignment_new(shards, &objects[shards],
								       NULL),
						 CHUBBY_OK);
			assign_check(objects[shards], shards, rest);
			assignments++;
		}
	}
	assert_true(keys >= 38 && assignments >= 15);
	for (size_t i = 0; i <= CHUBBY_SHARDS_MAX_COUNT; i++)
		chubby_assignment_free(objects[i]);
	free(line);
	fclose(file);
}

/* A ninth worker moves at most 12 of 64 shards, on average over 100 groups of names. */
static void ninth_worker(void **state)
{
	struct chubby_assignment *a;
	unsigned moved = 0;

	(void)state;
	assert_int_equal(chubby_assignment_new(64, &a, NULL), CHUBBY_OK);
	for (int group = 0; group < 100; group++) {
		uint32_t before[64], after[64], loads[9] = {0};
		const char *names[9];
		char texts[9][32];

		for (int i = 0; i < 9; i++) {
			snprintf(texts[i], sizeof(texts[i]), "host%d-%d", group, i);
			names[i] = texts[i];
		}
		assert_int_equal(chubby_assignment_compute(a, names, 8, before, NULL), CHUBBY_OK);
		assert_int_equal(chubby_assignment_compute(a, names, 9, after, NULL), CHUBBY_OK);
		for (int shard = 0; shard < 64; shard++) {
			moved += before[shard] != after[shard];
			loads[after[shard]]++;
		}
		for (int i = 0; i < 9; i++)
			assert_in_range(loads[i], 7, 8);
	}
	print_message("%u shards moved in 100 groups\n", moved);
	assert_in_range(moved, 700, 1200);
	chubby_assignment_free(a);
}

static void limits(void **state)
{
	static const char *many[CHUBBY_SHARDS_MAX_WORKERS + 1];
	char longest[257] = {0};
	struct chubby_assignment *a;
	struct chubby_error e;
	uint32_t result = 7;

	(void)state;
	assert_int_equal(chubby_shard_of("a", 1, 0, &result, NULL), CHUBBY_INVALID_ARGUMENT);
	assert_int_equal(chubby_shard_of("a", 1, 1025, &result, NULL), CHUBBY_INVALID_ARGUMENT);
	assert_int_equal(chubby_assignment_new(0, &a, NULL), CHUBBY_INVALID_ARGUMENT);
	assert_int_equal(chubby_assignment_new(1025, &a, &e), CHUBBY_INVALID_ARGUMENT);
	assert_non_null(strstr(e.message, "1 to 1024 shards"));
	assert_int_equal(chubby_assignment_new(1, &a, NULL), CHUBBY_OK);
	assert_int_equal(chubby_assignment_compute(a, many, 0, &result, NULL),
			 CHUBBY_INVALID_ARGUMENT);
	assert_int_equal(chubby_assignment_compute(a, many, 1025, &result, NULL),
			 CHUBBY_INVALID_ARGUMENT);
	assert_int_equal(chubby_assignment_compute(a, (const char *[]){"a", "b", "a"}, 3, &result,
						   &e),
			 CHUBBY_INVALID_ARGUMENT);
	assert_string_equal(e.message, "two members have the name a");
	many[0] = longest;
	assert_int_equal(chubby_assignment_compute(a, many, 1, &result, NULL),
			 CHUBBY_INVALID_ARGUMENT);
	memset(longest, 'x', 256);
	assert_int_equal(chubby_assignment_compute(a, many, 1, &result, NULL),
			 CHUBBY_INVALID_ARGUMENT);
	assert_int_equal(result, 7);
	longest[255] = '\0';
	assert_int_equal(chubby_assignment_compute(a, many, 1, &result, NULL), CHUBBY_OK);
	assert_int_equal(result, 0);
	chubby_assignment_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(vectors),
		cmocka_unit_test(ninth_worker),
		cmocka_unit_test(limits),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
