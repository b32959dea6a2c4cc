#include "support/cell_table.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/formats/ini.h"
#include "support/error_report.h"
#include "support/server_list.h"

#define FILE_NAME "chubby-cells.conf"
#define SYSTEM_FILE "/etc/chubby/" FILE_NAME
#define LABEL_MAX_BYTES 63
#define LABEL_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"

/* One file, as far as it was read. */
struct reading {
	struct cell_table table;
	unsigned section_line; /* of its last entry */
};

const struct cell_entry *cell_table_find(const struct cell_table *t, const char *name)
{
	for (uint32_t i = 0; i < t->count; i++) {
		if (strcmp(t->entries[i].name, name) == 0)
			return &t->entries[i];
	}
	return NULL;
}

void cell_table_release(struct cell_table *t)
{
	for (uint32_t i = 0; i < t->count; i++) {
		free(t->entries[i].servers);
		free(t->entries[i].tls);
	}
	free(t->entries);
	free(t->domain);
	free(t->file);
	*t = (struct cell_table){0};
}

static struct cell_entry *entry_add(struct cell_table *t)
{
	t->entries = mem_realloc_array(t->entries, t->count + 1, sizeof(t->entries[0]));
	t->entries[t->count] = (struct cell_entry){.name = ""};
	return &t->entries[t->count++];
}

/* ---- settings: each returns NULL, or what is wrong ------------------------------------------ */

static char *domain_take(struct cell_table *t, const char *value)
{
	const size_t size = strlen(value) - (value[strlen(value) - 1] == '.' ? 1 : 0);
	bool is_valid = size <= CELL_DOMAIN_MAX_BYTES;

	if (t->domain != NULL)
		return mem_strdup("domain is given twice");
	for (size_t at = 0, label; is_valid && at <= size; at += label + 1) {
		label = strspn(value + at, LABEL_CHARACTERS);
		is_valid = label > 0 && label <= LABEL_MAX_BYTES &&
			   (at + label == size || value[at + label] == '.');
	}
	if (!is_valid)
		return mem_format("domain = %.60s: want one name of at most %d bytes, such as "
				  "example.com",
				  value, CELL_DOMAIN_MAX_BYTES);
	t->domain = mem_format("%.*s", (int)size, value);
	return NULL;
}

/* Each line may name further servers, as in chubby.conf. */
static char *servers_take(struct cell_entry *e, const char *value)
{
	char *all = e->servers != NULL ? mem_format("%s,%s", e->servers, value) : mem_strdup(value);
	struct chubby_error error;
	struct server_list list;

	free(e->servers);
	e->servers = all;
	if (server_list_parse(all, &list, &error) != ERROR_OK)
		return mem_strdup(error.message);
	server_list_release(&list);
	return NULL;
}

static char *tls_take(struct cell_entry *e, const char *value)
{
	const bool is_none = strcasecmp(value, "none") == 0;

	if (e->tls != NULL)
		return mem_format("[%s] has tls twice", e->name);
	if (value[0] != '/' && !is_none)
		return mem_format("tls = %.60s: want a directory that begins with /, or none",
				  value);
	e->tls = mem_strdup(is_none ? "" : value);
	return NULL;
}

static char *id_take(struct cell_entry *e, const char *value)
{
	const size_t digits = 2 * sizeof(e->id);

	if (e->has_id)
		return mem_format("[%s] has id twice", e->name);
	if (strlen(value) != digits || strspn(value, "0123456789abcdefABCDEF") != digits)
		return mem_format("id = %.60s: want the %zu hexadecimal digits that `chubby status "
				  "--json` shows as cell_id",
				  value, digits);
	for (size_t i = 0; i < sizeof(e->id); i++)
		e->id[i] = (uint8_t)strtoul((char[]){value[2 * i], value[2 * i + 1], 0}, NULL, 16);
	e->has_id = true;
	return NULL;
}

static char *entry_begin(struct reading *r, const struct ini_setting *s)
{
	if (!path_cell_name_valid(bytes_of_text(s->section)))
		return mem_format("[%.70s] is no name of a cell: want at most %d of a-z, 0-9, '-', "
				  "'.', '_'",
				  s->section, PATH_CELL_MAX_BYTES);
	if (strcmp(s->section, "local") == 0)
		return mem_strdup("[local] cannot be listed: write the cell's own name, and set "
				  "CHUBBY_CELL to it");
	if (cell_table_find(&r->table, s->section) != NULL)
		return mem_format("[%s] is listed twice", s->section);
	if (r->table.count == CELL_TABLE_MAX)
		return mem_format("a file may list at most %d cells: let DNS name the others",
				  CELL_TABLE_MAX);
	snprintf(entry_add(&r->table)->name, PATH_CELL_MAX_BYTES + 1, "%s", s->section);
	r->section_line = s->section_line;
	return NULL;
}

/* Nothing is skipped: a misspelt or empty id would silently check nothing. */
static char *setting_taken(void *context, const struct ini_setting *s)
{
	struct reading *r = context;
	struct cell_entry *e;
	char *trouble;

	if (s->value[0] == '\0')
		return mem_format("%.60s has no value: give one, or remove the line", s->name);
	if (s->section_line == 0 && strcmp(s->name, "domain") == 0)
		return domain_take(&r->table, s->value);
	if (s->section_line == 0)
		return mem_format("\"%.60s\" stands above the first [CELL], where only domain may",
				  s->name);
	trouble = s->section_line != r->section_line ? entry_begin(r, s) : NULL;
	if (trouble != NULL)
		return trouble;
	e = &r->table.entries[r->table.count - 1];
	if (strcmp(s->name, "servers") == 0)
		return servers_take(e, s->value);
	if (strcmp(s->name, "tls") == 0)
		return tls_take(e, s->value);
	if (strcmp(s->name, "id") == 0)
		return id_take(e, s->value);
	return mem_format("a cell has no setting \"%.60s\"; known are servers, tls and id, and "
			  "domain above the first [CELL]",
			  s->name);
}

/* ---- files ---------------------------------------------------------------------------------- */

/* Moves to `t` what it does not have yet, unless there is `trouble`, which is returned. */
static char *reading_end(struct reading *r, struct cell_table *t, const char *file, char *trouble)
{
	for (uint32_t i = 0; trouble == NULL && i < r->table.count; i++) {
		struct cell_entry *e = &r->table.entries[i];

		if (cell_table_find(t, e->name) != NULL)
			continue;
		*entry_add(t) = *e;
		e->servers = e->tls = NULL;
	}
	if (trouble == NULL && t->domain == NULL && r->table.domain != NULL)
		t->domain = mem_strdup(r->table.domain);
	if (t->file == NULL)
		t->file = mem_strdup(file);
	cell_table_release(&r->table);
	return trouble;
}

char *cell_table_add_text(struct cell_table *t, const char *file, struct bytes text)
{
	struct reading r = {0};

	return reading_end(&r, t, file, ini_read_text(file, text, NULL, setting_taken, &r));
}

static char *file_add(struct cell_table *t, const char *file)
{
	struct reading r = {0};

	return reading_end(&r, t, file, ini_read_file(file, NULL, setting_taken, &r));
}

static char *files_add(struct cell_table *t, const struct cell_files *files)
{
	char *trouble = NULL;

	if (files->named != NULL)
		return file_add(t, files->named);
	/* As for chubby.conf, a file in a directory that this user may not enter is missing. */
	if (files->own != NULL && access(files->own, F_OK) == 0)
		trouble = file_add(t, files->own);
	if (trouble == NULL && access(SYSTEM_FILE, F_OK) == 0)
		trouble = file_add(t, SYSTEM_FILE);
	return trouble;
}

struct cell_files cell_files_of_environment(void)
{
	const char *named = secure_getenv("CHUBBY_CELLS");

	if (named != NULL && named[0] != '\0')
		return (struct cell_files){.named = mem_strdup(named)};
	return (struct cell_files){.own = ini_user_file(FILE_NAME)};
}

struct cell_files cell_files_of(const char *named, const char *directory)
{
	if (named != NULL)
		return (struct cell_files){.named = mem_strdup(named)};
	return (struct cell_files){.own = directory != NULL ? mem_format("%s/" FILE_NAME, directory)
							    : NULL};
}

void cell_files_release(struct cell_files *files)
{
	free(files->named);
	free(files->own);
	*files = (struct cell_files){0};
}

static bool is_special_file(const char *path)
{
	struct stat status;

	return path != NULL && stat(path, &status) == 0 && !S_ISREG(status.st_mode);
}

bool cell_table_reread(const struct cell_files *files, struct cell_table *ret_table)
{
	struct cell_table t = {0};
	char *trouble;

	if (is_special_file(files->own) ||
	    is_special_file(files->named != NULL ? files->named : SYSTEM_FILE))
		return false;
	trouble = files_add(&t, files);
	if (trouble == NULL) {
		*ret_table = t;
		return true;
	}
	free(trouble);
	cell_table_release(&t);
	return false;
}

enum chubby_code cell_table_read(struct cell_table *ret_table, struct chubby_error *ret_error)
{
	struct cell_files files = cell_files_of_environment();
	const enum chubby_code code = cell_table_read_files(&files, ret_table, ret_error);

	cell_files_release(&files);
	return code;
}

enum chubby_code cell_table_read_files(const struct cell_files *files, struct cell_table *ret_table,
				       struct chubby_error *ret_error)
{
	struct cell_table t = {0};
	char *trouble = files_add(&t, files);

	if (trouble == NULL) {
		*ret_table = t;
		return CHUBBY_OK;
	}
	error_report(ret_error, CHUBBY_INVALID_ARGUMENT, "the table of cells: %s", trouble);
	free(trouble);
	cell_table_release(&t);
	return CHUBBY_INVALID_ARGUMENT;
}
