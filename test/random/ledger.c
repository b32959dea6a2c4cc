#include "ledger.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define ID_DIGITS 12

struct ledger *ledger;

void fail(const char *format, ...)
{
	va_list arguments;

	flockfile(stderr);
	va_start(arguments, format);
	vfprintf(stderr, format, arguments);
	va_end(arguments);
	fputc('\n', stderr);
	_exit(1);
}

void ledger_open(const char *path)
{
	const int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

	if (fd < 0 || ftruncate(fd, sizeof(*ledger)) != 0)
		fail("%s cannot be made", path);
	ledger = mmap(NULL, sizeof(*ledger), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (ledger == MAP_FAILED)
		fail("%s cannot be mapped", path);
	close(fd);
}

uint64_t ledger_raise(_Atomic uint64_t *number, uint64_t value)
{
	uint64_t before = *number;

	while (before < value && !atomic_compare_exchange_weak(number, &before, value))
		continue;
	return before;
}

/* ---- files ---------------------------------------------------------------------------------- */

static size_t contents_make(uint64_t id, char contents[CONTENTS_MAX_BYTES])
{
	const size_t size_bytes = ID_DIGITS + 1 + id * 37 % (id % 16 == 0 ? 2000 : 40);

	snprintf(contents, CONTENTS_MAX_BYTES, "%0*" PRIu64, ID_DIGITS, id);
	for (size_t i = ID_DIGITS; i < size_bytes; i++)
		contents[i] = (char)('a' + (id + i) % 26);
	return size_bytes;
}

void write_prepare(uint64_t file, struct write *ret_write)
{
	const uint64_t id = ++ledger->last_write;
	struct ledger_write *noted = &ledger->writes[id % WRITES_KEPT];

	noted->generation = 0;
	noted->file = file;
	noted->id = id;
	ret_write->id = id;
	ret_write->file = file;
	ret_write->known = ledger->generations[file];
	ret_write->size_bytes = contents_make(id, ret_write->contents);
}

/* A write takes effect once at most, and not at all if its caller was told so. */
static void write_settle(uint64_t id, uint64_t generation)
{
	uint64_t noted = 0;

	if (atomic_compare_exchange_strong(&ledger->writes[id % WRITES_KEPT].generation, &noted,
					   generation) ||
	    noted == generation)
		return;
	if (noted == NEVER || generation == NEVER)
		wrong("write %" PRIu64 " was refused, and has taken effect", id);
	wrong("write %" PRIu64 " has made the generations %" PRIu64 " and %" PRIu64, id, noted,
	      generation);
}

void generation_judge(uint64_t file, uint64_t known, uint64_t generation)
{
	if (generation < known)
		wrong("file %" PRIu64 " shows generation %" PRIu64 ", but %" PRIu64
		      " was known before the call",
		      file, generation, known);
	(void)ledger_raise(&ledger->generations[file], generation);
}

void write_judge(const struct write *w, enum chubby_code code, uint64_t generation)
{
	if (code == CHUBBY_OUTCOME_UNKNOWN || code == CHUBBY_CANCELLED)
		return;
	write_settle(w->id, code == CHUBBY_OK ? generation : NEVER);
	if (code == CHUBBY_OK)
		generation_judge(w->file, w->known + 1, generation);
}

void read_judge(uint64_t file, uint64_t known, struct chubby_contents *contents,
		const struct chubby_stat *stat)
{
	const uint64_t id = strtoull(contents->data, NULL, 10);
	const struct ledger_write *noted = &ledger->writes[id % WRITES_KEPT];
	char expected[CONTENTS_MAX_BYTES];
	uint64_t generation;

	if (id == 0 || noted->id != id || noted->file != file ||
	    contents_make(id, expected) != contents->size_bytes ||
	    memcmp(expected, contents->data, contents->size_bytes) != 0 ||
	    (stat != NULL && stat->size_bytes != contents->size_bytes))
		wrong("file %" PRIu64 " has contents that nobody wrote there: %.40s", file,
		      (const char *)contents->data);
	chubby_contents_free(contents);
	if (stat != NULL)
		write_settle(id, stat->contents_generation);
	generation = noted->generation;
	if (generation == NEVER)
		wrong("write %" PRIu64 " was refused, and is read", id);
	/* Without metadata the generation is known only when the writer has its answer. */
	if (generation != 0)
		generation_judge(file, known, generation);
}

/* ---- locks ---------------------------------------------------------------------------------- */

void grant_judge(uint64_t lock, uint64_t known, enum chubby_mode mode, uint64_t token)
{
	struct ledger_lock *l = &ledger->locks[lock];
	const uint64_t largest = ledger_raise(&l->token, token);

	if (token < known || (mode != CHUBBY_SHARED && (token == known || token == largest)))
		wrong("lock %" PRIu64 " is granted with token %" PRIu64 ", but %" PRIu64
		      " was given before",
		      lock, token, largest);
	l->tokens[l->grants++ % TOKENS_KEPT] = token;
}
