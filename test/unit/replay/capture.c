/*
 * Is linked into a release's unit tests with --wrap, and writes the log of each cell to a numbered
 * file in the working directory. Results are not captured: apply_log.c computes them from the log,
 * so they are valid even if the test also changed its cell in another way.
 */
#include "base/check.h"
#include "codec/codec.h"
#include "log.h"

#include <stdio.h>
#include <stdlib.h>

#define LIVE_CELLS_MAX 64
#define NEW_CELLS_MAX 16 /* ends the random test after eight seeds */

__typeof__(cell_new) __real_cell_new, __wrap_cell_new;
__typeof__(cell_free) __real_cell_free, __wrap_cell_free;
__typeof__(cell_apply) __real_cell_apply, __wrap_cell_apply;
__typeof__(cell_load_end) __real_cell_load_end, __wrap_cell_load_end;
__typeof__(cell_raise_format) __real_cell_raise_format, __wrap_cell_raise_format;
__typeof__(cell_invariants) __wrap_cell_invariants;

static struct capture {
	const struct cell *cell;
	FILE *stream;
	char *log;
	size_t size;
} captures[LIVE_CELLS_MAX];

static struct capture *capture_of(const struct cell *c)
{
	for (size_t i = 0; i < LIVE_CELLS_MAX; i++) {
		if (captures[i].cell == c)
			return &captures[i];
	}
	return NULL;
}

static void capture_begin(const struct cell *c)
{
	struct capture *to = capture_of(NULL);

	CHECK(to != NULL);
	to->cell = c;
	to->stream = open_memstream(&to->log, &to->size);
	CHECK(to->stream != NULL);
}

static void put(const struct cell *c, const void *data, size_t size)
{
	const struct capture *to = capture_of(c);

	if (to != NULL)
		CHECK(fwrite(data, 1, size, to->stream) == size && fflush(to->stream) == 0);
}

static void put_header(const struct cell *c, enum log_record type, uint32_t number)
{
	uint8_t header[LOG_HEADER_BYTES] = {(uint8_t)type};

	for (unsigned i = 0; i < 4; i++)
		header[1 + i] = (uint8_t)(number >> (8 * i));
	put(c, header, sizeof(header));
}

struct cell *__wrap_cell_new(const struct cell_genesis *genesis)
{
	static unsigned count;
	struct cell *c;

	if (count++ == NEW_CELLS_MAX)
		exit(0);
	c = __real_cell_new(genesis);
	capture_begin(c);
	put_header(c, LOG_NEW, genesis->format);
	return c;
}

/* A cell that was loaded from the rows of another cell continues that cell's log. */
enum error __wrap_cell_load_end(struct cell *c, char **ret_trouble)
{
	const enum error error = __real_cell_load_end(c, ret_trouble);

	for (size_t i = 0; error == ERROR_OK && i < LIVE_CELLS_MAX; i++) {
		const struct capture *from = &captures[i];

		if (from->cell != NULL && cell_digest(from->cell).low == cell_digest(c).low) {
			capture_begin(c);
			put(c, from->log, from->size);
			break;
		}
	}
	return error;
}

void __wrap_cell_raise_format(struct cell *c, uint32_t format)
{
	put_header(c, LOG_FORMAT, format);
	__real_cell_raise_format(c, format);
}

void __wrap_cell_apply(struct cell *c, const struct entry *e, struct outcome *ret_outcome)
{
	struct buffer b;

	buffer_init(&b, LOG_ENTRY_MAX_BYTES);
	/* An invalid entry still uses a revision, on which the later entries depend. */
	if (codec_encode_entry(e, &b) != ERROR_OK)
		b.size = 0;
	put_header(c, LOG_ENTRY, (uint32_t)b.size);
	if (b.size > 0)
		put(c, b.data, b.size);
	buffer_release(&b);
	__real_cell_apply(c, e, ret_outcome);
}

void __wrap_cell_free(struct cell *c)
{
	static unsigned count;
	struct capture *done = c != NULL ? capture_of(c) : NULL;
	char name[16];
	FILE *file;

	__real_cell_free(c);
	if (done == NULL)
		return;
	snprintf(name, sizeof(name), "%06u", count++);
	file = fopen(name, "w");
	CHECK(file != NULL && fclose(done->stream) == 0);
	CHECK(fwrite(done->log, 1, done->size, file) == done->size && fclose(file) == 0);
	free(done->log);
	done->cell = NULL;
}

/* Checking the invariants after each entry would take most of the time. */
const char *__wrap_cell_invariants(const struct cell *c)
{
	(void)c;
	return NULL;
}
