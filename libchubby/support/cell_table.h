/*
 * Reads the table of cells, which gives names of cells their servers, certificates and ids.
 * libchubby/man/chubby-cells.5 states its format, for the clients in other languages too:
 *
 *   domain = example.com
 *   [berlin]
 *   servers = a:7401, b:7401, c:7401
 *   tls = /etc/chubby/berlin
 *   id = 5f0c6d1e9a7b4c3d8e2f1a0b9c8d7e6f
 */
#ifndef CHUBBY_CELL_TABLE_H
#define CHUBBY_CELL_TABLE_H

#include "chubby.h"
#include "wire/message.h"
#include "wire/path.h"

#define CELL_TABLE_MAX 256 /* cells in one file */
/* With the longest name of a cell, _chubby._tcp.CELL.DOMAIN has the 253 bytes that DNS allows. */
#define CELL_DOMAIN_MAX_BYTES 176

struct cell_entry {
	char name[PATH_CELL_MAX_BYTES + 1];
	char *servers; /* owned; NULL: DNS names them */
	char *tls;     /* owned; a directory; empty: no TLS; NULL: as for other connections */
	bool has_id;
	uint8_t id[WIRE_CELL_ID_BYTES];
};

/* The files that the environment selects. They are recorded because the library thread must not
 * read the environment, which the application may be changing. */
struct cell_files {
	char *named; /* owned; $CHUBBY_CELLS, or NULL for the user's file and the system's */
	char *own;   /* owned; the user's file, or NULL */
};

/* Zero is the empty table. */
struct cell_table {
	uint32_t count;
	struct cell_entry *entries; /* owned */
	char *domain;               /* owned; NULL: DNS is not asked */
	char *file;                 /* owned; the first one that was read, for messages */
};

/* Reads $CHUBBY_CELLS, or else the user's file and the system's. INVALID_ARGUMENT names the file,
 * the line and the cause. */
MUST_USE enum chubby_code cell_table_read(struct cell_table *ret_table,
					  struct chubby_error *ret_error);
MUST_USE enum chubby_code cell_table_read_files(const struct cell_files *files,
						struct cell_table *ret_table,
						struct chubby_error *ret_error);
struct cell_files cell_files_of_environment(void);
/* Selects the files as if $CHUBBY_CELLS and $XDG_CONFIG_HOME had these values, or were NULL. */
struct cell_files cell_files_of(const char *named, const char *directory);
void cell_files_release(struct cell_files *files);
/* Reads the table again. False: it is invalid, or is a pipe or a device, which could block. */
bool cell_table_reread(const struct cell_files *files, struct cell_table *ret_table);
/* Adds what the table does not have yet from the text of one file. Returns NULL, or a message that
 * the caller frees. */
char *cell_table_add_text(struct cell_table *t, const char *file, struct bytes text);
/* NULL: the table has no such entry. */
const struct cell_entry *cell_table_find(const struct cell_table *t, const char *name);
void cell_table_release(struct cell_table *t);

#endif
