/* ZooKeeper's encoding, as its clients have it. */
#ifndef CHUBBY_TEST_SIM_JUTE_H
#define CHUBBY_TEST_SIM_JUTE_H

#include "base/bytes.h"

/* Begins a frame, whose length jute_end() fills in. The caller releases the buffer. */
void jute_begin(struct buffer *b);
void jute_end(struct buffer *b);
void jute_put_bool(struct buffer *b, bool value);
void jute_put_int(struct buffer *b, int32_t value);
void jute_put_long(struct buffer *b, uint64_t value);
void jute_put_bytes(struct buffer *b, struct bytes value);
void jute_put_text(struct buffer *b, const char *text);

/* Gives zeros beyond its end, and is then `cut_short`. */
struct jute_reader {
	struct bytes left;
	bool cut_short;
};

bool jute_bool(struct jute_reader *r);
int32_t jute_int(struct jute_reader *r);
uint64_t jute_long(struct jute_reader *r);
struct bytes jute_bytes(struct jute_reader *r);
/* Reads a stat, and returns its mzxid. */
uint64_t jute_stat(struct jute_reader *r);

#endif
