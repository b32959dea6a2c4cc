/*
 * acl_index: the files of the ACLs as hash tables, so that a check of rights reads no text.
 *
 * One check may concern 32 files of 64 KiB, and one request may need hundreds of checks. access.h
 * says what a file means. The index is derived from the cell, and is in RAM only.
 */
#ifndef CHUBBY_MASTER_ACL_INDEX_H
#define CHUBBY_MASTER_ACL_INDEX_H

#include "cell/cell.h"

#define ACCESS_FILE_MAX_BYTES ((size_t)64 << 10)
#define ACCESS_FILES_MAX 32 /* files that one check reads: an ACL, and those that it includes */

/* A line "@NAME". */
struct acl_include {
	struct bytes name; /* borrowed from the node */
	uint64_t hash;     /* bytes_hash() of the name */
	uint32_t line;
};

struct acl_file;
struct acl_index;

struct acl_index *acl_index_new(void);
void acl_index_free(struct acl_index *x);
/* Returns the table of a file of at most ACCESS_FILE_MAX_BYTES, and makes it if the file is new or
 * has changed. Valid until the next cell_apply(). */
struct acl_file *acl_index_file(struct acl_index *x, const struct node *n);
void acl_index_forget(struct acl_index *x, uint64_t instance);
/* Returns how often a file was asked for. Each time costs a few microseconds. */
uint64_t acl_index_reads(const struct acl_index *x);
/* Returns how many files the search of one ACL can read at most. */
uint32_t acl_index_reads_of_a_search(const struct acl_index *x);

/* Note and recall whether an ACL has a principal, with all that it includes. The index keeps a few
 * such verdicts, for one principal and one revision: the nodes of one request mostly share them. */
void acl_index_remember(struct acl_index *x, struct revision revision, struct bytes principal,
			struct bytes acl, bool has_it);
bool acl_index_recall(const struct acl_index *x, struct revision revision, struct bytes principal,
		      struct bytes acl, bool *ret_has_it);

/* Returns the first line that names the principal, from 1; 0: none does. */
uint32_t acl_file_line_of(struct acl_file *f, struct bytes principal);
/* Returns the first different includes, in their order: one more than a check can read, at most. */
const struct acl_include *acl_file_includes(const struct acl_file *f, uint32_t *ret_count);
bool acl_file_is_text(const struct acl_file *f);

#endif
