/*
 * Actions on files and names. No read may show less than the ledger had before it began.
 */
#include "client.h"

#include <stdio.h>
#include <stdlib.h>

/* The other files are written so rarely that they can be cached. */
#define BUSY_FILES 3
#define CLOSED_HANDLES 24

static struct path name_path(uint64_t number)
{
	struct path p;

	snprintf(p.text, sizeof(p.text), NAMES_DIRECTORY "/%" PRIu64, number);
	return p;
}

static void node_make(struct worker *w, const char *path, int flags, const struct write *first)
{
	struct chubby_handle *h = NULL;

	started(w, chubby_open(w->cell, path, CHUBBY_CREATE | CHUBBY_READ | flags,
			       first != NULL ? first->contents : NULL,
			       first != NULL ? first->size_bytes : 0, &h, NULL, &w->error));
}

void nodes_make(struct worker *w)
{
	struct write first;

	node_make(w, WATCHED_DIRECTORY, CHUBBY_DIRECTORY, NULL);
	node_make(w, NAMES_DIRECTORY, CHUBBY_DIRECTORY, NULL);
	node_make(w, name_path(0).text, 0, NULL);
	for (uint64_t file = 0; file < FILES; file++) {
		write_prepare(file, &first);
		node_make(w, file_path(file).text, 0, &first);
	}
	for (uint64_t lock = 0; lock < LOCKS; lock++)
		node_make(w, lock_path(lock).text, 0, NULL);
}

/* ---- reads ---------------------------------------------------------------------------------- */

/* Reads by the handle; NULL: by the path. Most of these reads may use the cache. */
static void read_somehow(struct worker *w, uint64_t file, struct chubby_handle *h)
{
	const int flags = draw(w, 50) == 0 ? CHUBBY_FROM_MASTER : CHUBBY_WITHOUT_LOCK_STATE;
	const uint64_t known = ledger->generations[file];
	struct chubby_stat stat, *wanted = draw(w, 4) != 0 ? &stat : NULL;
	struct chubby_contents contents;
	enum chubby_code code;

	if (h != NULL && draw(w, 4) == 0) {
		if (read_ok(w, chubby_stat_with(h, flags, &stat, &w->error), 0))
			generation_judge(file, known, stat.contents_generation);
		return;
	}
	code = h != NULL ? chubby_get_with(h, flags, &contents, wanted, &w->error)
			 : chubby_read_with(w->cell, file_path(file).text, flags, &contents, wanted,
					    &w->error);
	if (read_ok(w, code, 0))
		read_judge(file, known, &contents, wanted);
}

void read_by_path(struct worker *w)
{
	read_somehow(w, draw(w, WATCHED_FILES + SHARED_LOCKS), NULL);
}

void read_by_handle(struct worker *w)
{
	const uint64_t file = draw(w, WATCHED_FILES);

	read_somehow(w, file, w->connection->files[file]);
}

/* The thread rarely waits for the master, so a pause often ends just before it reads a copy. */
void read_quiet_file(struct worker *w)
{
	read_somehow(w, BUSY_FILES + draw(w, WATCHED_FILES - BUSY_FILES), NULL);
}

/* The library keeps such handles for the next open. */
void read_by_new_handle(struct worker *w)
{
	const uint64_t file = draw(w, WATCHED_FILES);
	struct chubby_handle *h = node_open(w, file_path(file).text, CHUBBY_READ);

	if (h != NULL)
		read_somehow(w, file, h);
	chubby_close(h);
}

struct started_read {
	uint64_t file, known;
	struct chubby_call *call;
};

static struct started_read read_start(struct worker *w)
{
	struct started_read r = {.file = draw(w, WATCHED_FILES)};

	r.known = ledger->generations[r.file];
	started(w,
		chubby_read_start(w->cell, file_path(r.file).text, NULL, NULL, &r.call, &w->error));
	return r;
}

static void read_finish(struct worker *w, struct started_read r, uint64_t allowed)
{
	struct chubby_contents contents;
	struct chubby_stat stat;

	if (read_ok(w, chubby_read_finish(r.call, &contents, &stat, &w->error), allowed))
		read_judge(r.file, r.known, &contents, &stat);
}

void read_in_background(struct worker *w)
{
	const struct started_read r = read_start(w);

	linger(w, 2);
	if (draw(w, 2) == 0) {
		chubby_call_discard(r.call);
		return;
	}
	chubby_call_cancel(r.call);
	read_finish(w, r, CODE(CANCELLED));
}

/* A close gives up after two seconds, perhaps just when the answer to the read is there. */
void read_beside_close(struct worker *w)
{
	struct chubby_handle *handles[CLOSED_HANDLES];
	size_t count = 0;

	while (count < CLOSED_HANDLES &&
	       (handles[count] = node_open(w, file_path(0).text, CHUBBY_WRITE)) != NULL)
		count++;
	while (count > 0) {
		const struct started_read r = read_start(w);

		chubby_close(handles[--count]);
		read_finish(w, r, 0);
		linger(w, 30);
	}
}

/* ---- writes --------------------------------------------------------------------------------- */

static uint64_t file_to_write(struct worker *w)
{
	return draw(w, draw(w, 10) == 0 ? WATCHED_FILES : BUSY_FILES);
}

static bool file_write(struct worker *w, uint64_t file)
{
	struct chubby_op op = {.kind = CHUBBY_OP_WRITE, .handle = w->connection->files[file]};
	uint64_t generation = 0;
	enum chubby_code code;
	struct write write;

	write_prepare(file, &write);
	op.data = write.contents;
	op.size_bytes = write.size_bytes;
	code = draw(w, 2) == 0
		       ? chubby_multi(w->cell, &op, 1, &generation, NULL, &w->error)
		       : chubby_set(op.handle, op.data, op.size_bytes, 0, &generation, &w->error);
	write_judge(&write, code, generation);
	return change_ok(w, code, 0);
}

void write_at_once(struct worker *w)
{
	(void)file_write(w, file_to_write(w));
}

bool write_succeeds(struct worker *w)
{
	return file_write(w, draw(w, BUSY_FILES));
}

void write_if_unchanged(struct worker *w)
{
	const uint64_t file = file_to_write(w), expected = ledger->generations[file];
	struct chubby_handle *h = w->connection->files[file];
	uint64_t generation = 0;
	struct chubby_stat stat;
	enum chubby_code code;
	struct write write;

	linger(w, 20);
	write_prepare(file, &write);
	code = chubby_set(h, write.contents, write.size_bytes, expected, &generation, &w->error);
	write_judge(&write, code, generation);
	if (change_ok(w, code, CODE(GENERATION_MISMATCH)) && expected != 0)
		generation_judge(file, write.known, expected);
	if (code == CHUBBY_GENERATION_MISMATCH &&
	    read_ok(w, chubby_stat_with(h, CHUBBY_WITHOUT_LOCK_STATE, &stat, &w->error), 0))
		generation_judge(file, expected + 1, stat.contents_generation);
}

void write_and_cancel(struct worker *w)
{
	struct chubby_call *call = NULL;
	uint64_t generation = 0;
	enum chubby_code code;
	struct write write;

	write_prepare(file_to_write(w), &write);
	started(w, chubby_set_start(w->connection->files[write.file], write.contents,
				    write.size_bytes, 0, NULL, NULL, &call, &w->error));
	(void)chubby_call_wait(call, (int64_t)draw(w, 10));
	chubby_call_cancel(call);
	code = chubby_set_finish(call, &generation, &w->error);
	write_judge(&write, code, generation);
	(void)change_ok(w, code, CODE(CANCELLED));
}

/* ---- names ---------------------------------------------------------------------------------- */

static void name_judge(uint64_t known, uint64_t number)
{
	if (number < known || number > ledger->name_sent)
		wrong("the name %" PRIu64 " is there, although %" PRIu64 " was known", number,
		      known);
	(void)ledger_raise(&ledger->name_known, number);
}

static void names_list(struct worker *w)
{
	const uint64_t known = ledger->name_known;
	struct chubby_dir dir;

	if (!read_ok(w, chubby_list(w->cell, NAMES_DIRECTORY, 0, &dir, &w->error), 0))
		return;
	if (dir.count != 1)
		wrong("the directory has %zu names", dir.count);
	name_judge(known, strtoull(dir.entries[0].name, NULL, 10));
	chubby_dir_free(&dir);
}

/* Asks for the former, the present or the next name, so that absence is cached too. */
void name_read(struct worker *w)
{
	const uint64_t known = ledger->name_known, number = known + draw(w, 3) - (known > 0);
	struct chubby_contents contents;
	enum chubby_code code;

	if (draw(w, 2) == 0) {
		names_list(w);
		return;
	}
	code = chubby_read(w->cell, name_path(number).text, &contents, NULL, &w->error);
	if (read_ok(w, code, CODE(NOT_FOUND))) {
		chubby_contents_free(&contents);
		name_judge(known, number);
	}
	if (code == CHUBBY_NOT_FOUND && number == known && ledger->name_sent == known)
		wrong("the name %" PRIu64 " is missing, and nobody has deleted it", number);
}

void name_raise(struct worker *w)
{
	const uint64_t known = ledger->name_known;
	const struct path old = name_path(known), new = name_path(known + 1);
	const struct chubby_op ops[] = {{.kind = CHUBBY_OP_DELETE, .path = old.text},
					{.kind = CHUBBY_OP_CREATE, .path = new.text}};

	/* A directory that changes often is not cached. */
	if (draw(w, 40) != 0)
		return;
	(void)ledger_raise(&ledger->name_sent, known + 1);
	if (change_ok(w, chubby_multi(w->cell, ops, 2, NULL, NULL, &w->error), CODE(NOT_FOUND)))
		(void)ledger_raise(&ledger->name_known, known + 1);
}
