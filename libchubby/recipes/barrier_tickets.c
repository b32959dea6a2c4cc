/* The files with which a barrier remembers named participants across their restarts. */
#include "recipes/barrier_tickets.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/check.h"

#define TICKET_PREFIX "ticket-"
/* A line has four numbers, each followed by a separator. */
#define LINE_MAX_BYTES ((size_t)4 * (CHUBBY_NUMBER_DIGITS + 1))

char *ticket_path(const char *directory, uint32_t count, const char *name)
{
	return mem_format("%s/" TICKET_PREFIX "%" PRIu32 "-%016" PRIx64, directory, count,
			  bytes_hash(bytes_of_text(name)));
}

static enum chubby_code file_stat(struct attempt *a, const char *path, struct chubby_stat *ret_stat)
{
	struct chubby_contents file;
	const enum chubby_code code = step_read(a, path, &file, ret_stat);

	if (code == CHUBBY_OK)
		chubby_contents_free(&file);
	return code;
}

static enum chubby_code file_delete(struct attempt *a, const char *path, uint64_t generation)
{
	const struct chubby_op op = {.kind = CHUBBY_OP_DELETE, .path = path, .number = generation};

	return step_multi(a, &op, 1);
}

enum chubby_code ticket_take(struct ticket *t, struct attempt *a, const char *name)
{
	struct chubby_op op = {.path = t->path, .data = name, .size_bytes = strlen(name)};
	struct chubby_stat stat = {0};
	enum chubby_code code;

	do {
		op.kind = CHUBBY_OP_CREATE;
		code = step_multi(a, &op, 1);
		if (code == CHUBBY_NOT_FOUND)
			return code;
		t->is_new = code == CHUBBY_OK;
		/* The write protects the ticket from a sweep, and reads the cell's clock. */
		op.kind = CHUBBY_OP_WRITE;
		if (code == CHUBBY_EXISTS)
			code = step_multi(a, &op, 1);
		if (code == CHUBBY_OK)
			code = file_stat(a, t->path, &stat);
	} while (code == CHUBBY_NOT_FOUND);
	t->instance = stat.instance;
	t->generation = stat.contents_generation;
	t->taken_ms = (uint64_t)stat.modified_unix_ms;
	return code == CHUBBY_STORAGE_FULL ? CHUBBY_OK : code;
}

enum chubby_code ticket_delete(struct ticket *t, struct attempt *a)
{
	enum chubby_code code;

	if (t->instance == 0)
		return CHUBBY_OK;
	while ((code = file_delete(a, t->path, t->generation)) == CHUBBY_GENERATION_MISMATCH) {
		struct chubby_stat stat;

		code = file_stat(a, t->path, &stat);
		if (code != CHUBBY_OK || stat.instance != t->instance)
			break;
		t->generation = stat.contents_generation;
	}
	return code == CHUBBY_NOT_FOUND ? CHUBBY_OK : code;
}

void ticket_withdraw(const struct ticket *t, struct attempt *a)
{
	if (t->instance != 0 && t->is_new)
		(void)file_delete(a, t->path, t->generation);
}

uint64_t ticket_of_waiter(const char *name)
{
	const char *mark = strstr(name, "-t");
	uint64_t ticket;

	return mark != NULL && number_behind(mark, "-t", &ticket) != NULL ? ticket : 0;
}

bool ticket_has_waiter(const struct chubby_dir *dir, uint64_t ticket)
{
	for (size_t i = 0; i < dir->count; i++) {
		if (ticket_of_waiter(dir->entries[i].name) == ticket)
			return true;
	}
	return false;
}

static bool has_instance(const struct chubby_dir *dir, uint64_t instance)
{
	for (size_t i = 0; i < dir->count; i++) {
		if (dir->entries[i].stat.instance == instance)
			return true;
	}
	return false;
}

void tickets_sweep(const struct admissions *admissions, struct attempt *a, uint32_t count,
		   const struct chubby_dir *dir, uint64_t now_ms)
{
	struct chubby_op ops[CHUBBY_MULTI_MAX_OPS];
	char *paths[CHUBBY_MULTI_MAX_OPS];
	size_t found = 0;

	for (size_t i = 0; i < dir->count && found < CHUBBY_MULTI_MAX_OPS; i++) {
		const struct chubby_dir_entry *e = &dir->entries[i];
		uint64_t its_count;

		if (number_behind(e->name, TICKET_PREFIX, &its_count) == NULL ||
		    its_count != count ||
		    now_ms <= (uint64_t)e->stat.modified_unix_ms + ADMISSION_MS ||
		    admissions_find(admissions, e->stat.instance) != NULL ||
		    ticket_has_waiter(dir, e->stat.instance))
			continue;
		paths[found] = mem_format("%s/%s", a->recipe->path, e->name);
		ops[found] = (struct chubby_op){.kind = CHUBBY_OP_DELETE,
						.path = paths[found],
						.number = e->stat.contents_generation};
		found++;
	}
	/* After a failure, the next opening tries again. */
	if (found > 0)
		(void)!step_multi(a, ops, found);
	while (found > 0)
		free(paths[--found]);
}

/* Returns the next line, or NULL if this one is malformed or missing. */
static const char *line_parse(const char *text, struct admission *admission)
{
	uint64_t *const numbers[] = {&admission->ticket, &admission->after, &admission->until,
				     &admission->opened_ms};

	for (size_t i = 0; i < 4 && text != NULL; i++)
		text = number_behind(text, i == 0 ? "" : " ", numbers[i]);
	return text != NULL && *text == '\n' ? text + 1 : NULL;
}

enum chubby_code admissions_read(struct admissions *list, struct attempt *a)
{
	struct admission admission = {0};
	struct chubby_contents file;
	const enum chubby_code code = step_read(a, list->path, &file, NULL);

	list->count = 0;
	list->exists = code == CHUBBY_OK;
	if (code != CHUBBY_OK)
		return code == CHUBBY_NOT_FOUND ? CHUBBY_OK : code;
	for (const char *rest = file.data; (rest = line_parse(rest, &admission)) != NULL;)
		admissions_add(list, admission);
	chubby_contents_free(&file);
	return CHUBBY_OK;
}

const struct admission *admissions_find(const struct admissions *list, uint64_t ticket)
{
	for (size_t i = 0; i < list->count; i++) {
		if (list->all[i].ticket == ticket)
			return &list->all[i];
	}
	return NULL;
}

void admissions_add(struct admissions *list, struct admission admission)
{
	if (admission.ticket == 0 || admissions_find(list, admission.ticket) != NULL)
		return;
	if (list->all == NULL)
		list->all = mem_alloc(ADMISSIONS_MAX * sizeof(*list->all));
	if (list->count == ADMISSIONS_MAX)
		memmove(list->all, list->all + 1, --list->count * sizeof(*list->all));
	list->all[list->count++] = admission;
}

void admissions_trim(struct admissions *list, const struct chubby_dir *dir, uint64_t now_ms)
{
	size_t kept = 0;

	for (size_t i = 0; i < list->count; i++) {
		const struct admission each = list->all[i];

		if ((now_ms <= each.opened_ms + ADMISSION_MS && has_instance(dir, each.ticket)) ||
		    ticket_has_waiter(dir, each.ticket))
			list->all[kept++] = each;
	}
	list->count = kept;
}

char *admissions_format(const struct admissions *list)
{
	char *text = mem_zalloc(list->count * LINE_MAX_BYTES + 1), *end = text;

	for (size_t i = 0; i < list->count; i++) {
		const struct admission *each = &list->all[i];

		end += snprintf(end, LINE_MAX_BYTES + 1,
				"%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", each->ticket,
				each->after, each->until, each->opened_ms);
	}
	return text;
}
