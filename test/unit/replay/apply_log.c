/*
 * usage: apply_log FORMAT <LOG >RESULTS
 *
 * Applies a recorded log to a cell whose data format does not rise above FORMAT. Writes six bytes
 * for each entry: its type, its error, and 16 bits each of a hash of the result and of the state
 * digest. Hashes cannot be compressed, and short ones suffice because many entries are compared.
 */
#include "base/check.h"
#include "codec/codec.h"
#include "log.h"

#include <stdio.h>
#include <stdlib.h>

static uint16_t result_hash(const struct outcome *o)
{
	const struct result *r = &o->result;
	/* In a refusal, this is a hint for the local master. The digest covers stored results. */
	const uint64_t session = r->error == ERROR_OK ? r->session.n : 0;
	const uint64_t fields[] = {
		r->revision.n,       r->instance,    r->generation, session,
		r->grant.revision.n, r->grant.index, r->token.n,    r->lock_generation,
		r->ticket.n,         r->created,     r->kind,       o->repeated};
	uint64_t hash = 0;

	for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++)
		hash = (hash ^ (hash >> 32) ^ fields[i]) * UINT64_C(0x9e3779b97f4a7c15);
	return (uint16_t)(hash >> 48);
}

static void put_u16(uint16_t n)
{
	putchar(n & 0xff);
	putchar(n >> 8);
}

static void apply_entry(struct cell *c, uint32_t size)
{
	static uint8_t data[LOG_ENTRY_MAX_BYTES];
	struct outcome outcome;
	struct arena arena;
	struct entry e;

	CHECK(size <= sizeof(data) && fread(data, 1, size, stdin) == size);
	arena_init(&arena, LOG_ENTRY_MAX_BYTES);
	if (codec_decode_entry((struct bytes){data, size}, &arena, &e) != ERROR_OK)
		e = (struct entry){0};
	cell_apply(c, &e, &outcome);
	putchar((int)e.kind);
	putchar((int)outcome.result.error);
	put_u16(result_hash(&outcome));
	put_u16((uint16_t)cell_digest(c).low);
	arena_release(&arena);
}

int main(int argc, char **argv)
{
	struct cell_genesis genesis = {.cell_id_high = 7,
				       .cell_id_low = 11,
				       .name = bytes_of_text("test"),
				       .handle_key = {1, 2, 3},
				       .wall_unix_ms = 1000};
	uint8_t header[LOG_HEADER_BYTES];
	struct cell *c = NULL;
	uint32_t format_max;

	CHECK(argc == 2);
	format_max = (uint32_t)strtoul(argv[1], NULL, 10);
	while (fread(header, sizeof(header), 1, stdin) == 1) {
		uint32_t number = 0;

		for (unsigned i = 0; i < 4; i++)
			number |= (uint32_t)header[1 + i] << (8 * i);
		CHECK((c == NULL) == (header[0] == LOG_NEW));
		if (header[0] == LOG_ENTRY) {
			apply_entry(c, number);
			continue;
		}
		genesis.format = number < format_max ? number : format_max;
		if (header[0] == LOG_NEW)
			c = cell_new(&genesis);
		else
			cell_raise_format(c, genesis.format);
	}
	CHECK(c != NULL);
	cell_free(c);
	return fflush(stdout) != 0;
}
