/*
 * Tells how the last run of this replica ended, and whether these are still the files that it
 * wrote.
 *
 * While a replica runs, log.db says on which boot of the machine, and when the file itself was
 * made. The last write says that the replica stopped in order. So the next start notices
 *
 *   a copy            the file was made at another time than it says: somebody copied the
 *                     directory, or put an older one back. What this replica has said since is
 *                     not in it
 *   a power failure   the machine booted anew, and this replica had not stopped. A disk may have
 *                     lost what it had reported as durable
 *
 * A copy that was made below the file system, as of a whole virtual disk, is not noticed.
 */
#include "store/store_internal.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/units.h"

#define LIFE_KEY "life"
#define BOOT_BYTES 37
#define LIFE_BYTES 128

/* Reads the id of the machine's boot; empty if the system does not tell it. */
static void read_boot(char boot[BOOT_BYTES])
{
	FILE *f = fopen("/proc/sys/kernel/random/boot_id", "re");

	boot[0] = '\0';
	if (f == NULL)
		return;
	if (fgets(boot, BOOT_BYTES, f) == NULL)
		boot[0] = '\0';
	fclose(f);
	boot[strcspn(boot, "\n ")] = '\0';
}

/* Returns when log.db was made, in nanoseconds; 0 if the file system does not tell. */
static int64_t read_birth(const char *directory)
{
	char *path = store_path(directory, STORE_FILE_LOG);
	struct statx about;
	int result = statx(AT_FDCWD, path, 0, STATX_BTIME, &about);

	free(path);
	if (result != 0 || (about.stx_mask & STATX_BTIME) == 0)
		return 0;
	return about.stx_btime.tv_sec * INT64_C(1000000000) + about.stx_btime.tv_nsec;
}

struct run {
	char boot[BOOT_BYTES];
	int64_t birth;
	bool ended;
};

static struct run run_now(const struct store *s)
{
	struct run now = {.birth = read_birth(s->directory)};

	read_boot(now.boot);
	return now;
}

static int run_put(struct store *s, const struct run *run)
{
	char text[LIFE_BYTES];

	(void)snprintf(text, sizeof(text), "%s %" PRId64 " %s", run->boot[0] ? run->boot : "-",
		       run->birth, run->ended ? "ended" : "runs");
	return meta_put(s->log.put_meta, &s->identity, LIFE_KEY, bytes_of_text(text));
}

static bool run_parse(struct bytes b, struct run *ret_run)
{
	char text[LIFE_BYTES], word[8];

	if (b.size >= sizeof(text))
		return false;
	memcpy(text, b.data, b.size);
	text[b.size] = '\0';
	if (sscanf(text, "%36s %" SCNd64 " %7s", ret_run->boot, &ret_run->birth, word) != 3)
		return false;
	ret_run->ended = strcmp(word, "ended") == 0;
	return true;
}

/* Reads the row. NOT_FOUND: no replica has run here yet,
 * or only an older program that did not write the row. */
static enum error run_get(struct store *s, struct run *ret_run, char **ret_trouble)
{
	struct buffer record;
	enum error e;

	buffer_init(&record, RECORD_MAX_BYTES);
	e = meta_get(s->log.db, STORE_FILE_LOG, &s->identity, LIFE_KEY, &record, ret_trouble);
	if (e == ERROR_OK && !run_parse(buffer_view(&record), ret_run)) {
		*ret_trouble = mem_format("log.db: what it says of the last start cannot be read");
		e = ERROR_STORAGE_CORRUPT;
	}
	buffer_release(&record);
	return e;
}

static char *copied(const struct store *s, int64_t birth)
{
	char text[UTC_TEXT_BYTES];

	utc_format(birth / 1000000, UTC_ISO, text, sizeof(text));
	return mem_format("%s is a copy, made at %s: it may lack what this replica has promised "
			  "and accepted since",
			  s->directory, text);
}

enum error last_run_check(struct store *s, char **ret_why, char **ret_trouble)
{
	struct run last, now = run_now(s);
	char *trouble = NULL;
	enum error e = run_get(s, &last, &trouble);

	if (e == ERROR_NOT_FOUND) {
		s->untouched = true;
		free(trouble);
		return ERROR_OK;
	}
	if (e != ERROR_OK) {
		*ret_trouble = trouble;
		return e;
	}
	if (s->options.distrust_copies && last.birth != 0 && now.birth != 0 &&
	    last.birth != now.birth)
		*ret_why = copied(s, now.birth);
	else if (s->options.distrust_disk && !last.ended && strcmp(last.boot, now.boot) != 0)
		*ret_why = mem_format("this machine stopped while the replica ran: its disk may "
				      "have lost what it had reported as durable");
	return ERROR_OK;
}

enum error last_run_note_start(struct store *s, char **ret_trouble)
{
	struct run now = run_now(s);
	int rc = run_put(s, &now);

	return rc == SQLITE_OK ? ERROR_OK : db_error(rc, STORE_FILE_LOG, ret_trouble);
}

void last_run_note_end(struct store *s)
{
	struct run now = run_now(s);

	now.ended = true;
	/* If this write fails, the next start is only more careful than it need be. */
	(void)!run_put(s, &now);
}
