#include "search.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

struct step {
	uint32_t from;
	char text[28];
};

static const struct search_model *model;
static int millions = 20;
static struct step *steps; /* one for each state, in the order of their discovery */
static uint8_t *states;
static uint64_t *seen;
static uint64_t seen_size;
static uint32_t count, current;
static struct step last_step; /* also if it led to a known state */
static const char *violation;

static uint64_t fingerprint(const uint8_t *bytes)
{
	uint64_t h = UINT64_C(0x9e3779b97f4a7c15), word;

	for (size_t i = 0; i < model->state_bytes; i += sizeof(word)) {
		size_t left = model->state_bytes - i;

		word = 0;
		memcpy(&word, bytes + i, left < sizeof(word) ? left : sizeof(word));
		h = (h ^ word) * UINT64_C(0xff51afd7ed558ccd);
		h ^= h >> 32;
	}
	h *= UINT64_C(0xff51afd7ed558ccd);
	return (h ^ h >> 32) | 1;
}

static bool is_new(const uint8_t *state)
{
	uint64_t h = fingerprint(state), at = h & (seen_size - 1);

	while (seen[at] != 0) {
		if (seen[at] == h)
			return false;
		at = (at + 1) & (seen_size - 1);
	}
	seen[at] = h;
	return true;
}

void search_visit(const void *state, const char *format, ...)
{
	uint8_t *next = states + (size_t)count * model->state_bytes;
	va_list values;

	if (violation != NULL)
		return;
	if (count == (uint32_t)millions * 1000000) {
		(void)fprintf(stderr, "more states than fit: raise millions\n");
		exit(2);
	}
	memcpy(next, state, model->state_bytes);
	if (model->normalize != NULL)
		model->normalize(next);
	last_step = (struct step){.from = current};
	if (!is_new(next))
		return;
	va_start(values, format);
	(void)vsnprintf(last_step.text, sizeof(last_step.text), format, values);
	va_end(values);
	steps[count++] = last_step;
}

void search_violation(const char *what)
{
	if (violation == NULL)
		violation = what;
}

static void print_trace(const struct step *last)
{
	if (last->from != 0)
		print_trace(&steps[last->from]);
	if (last->text[0] != '\0')
		printf("  %s\n", last->text);
}

static bool read_option(const struct search_option *o, const char *text)
{
	for (; o->name != NULL; o++) {
		size_t size = strlen(o->name);
		char *end;

		if (strncmp(text, o->name, size) != 0 || text[size] != '=')
			continue;
		long number = strtol(text + size + 1, &end, 10);
		*o->value = (int)number;
		return *end == '\0' && end != text + size + 1 && number >= 0 && number <= o->most;
	}
	return false;
}

/* Returns zeros that cost nothing until they are used. Under MALLOC_PERTURB_, which `meson test`
 * sets, calloc() would write gigabytes for the smallest search. */
static void *zeros(size_t elements, size_t size_bytes)
{
	void *memory = MAP_FAILED;
	size_t total;

	if (!__builtin_mul_overflow(elements, size_bytes, &total))
		memory = mmap(NULL, total, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1,
			      0);
	return memory != MAP_FAILED ? memory : NULL;
}

int search_main(const struct search_model *m, int argc, char **argv)
{
	const struct search_option own[] = {{"millions", &millions, 400}, {0}};

	model = m;
	for (int i = 1; i < argc; i++) {
		if (!read_option(m->options, argv[i]) && !read_option(own, argv[i])) {
			(void)fprintf(stderr, "no such option, or out of its bounds: %s\n",
				      argv[i]);
			return 64;
		}
	}
	for (seen_size = 1024; seen_size < (uint64_t)millions * 1500000;)
		seen_size *= 2;
	steps = zeros((size_t)millions * 1000000 + 1, sizeof(*steps));
	states = zeros((size_t)millions * 1000000 + 1, m->state_bytes);
	seen = zeros(seen_size, sizeof(*seen));
	if (steps == NULL || states == NULL || seen == NULL) {
		(void)fprintf(stderr, "not enough memory: lower millions\n");
		return 2;
	}
	search_visit(states + m->state_bytes, "%s", "");
	for (current = 0; current < count && violation == NULL; current++)
		m->expand(states + (size_t)current * m->state_bytes);
	if (violation == NULL) {
		printf("no violation: all %" PRIu32 " states\n", count);
		return 0;
	}
	printf("VIOLATION: %s\n", violation);
	print_trace(&last_step);
	return 1;
}
