#include "master/access/acl_index.h"

#include "base/table.h"
#include "wire/message.h"
#include "wire/path.h"

#include <string.h>

#define VERDICTS_MAX 8
#define HASH_START UINT64_C(0xcbf29ce484222325)

enum line_kind { LINE_NONE, LINE_NAME, LINE_PREFIX, LINE_INCLUDE };

/* A line without its comment, its spaces, and its `*` or `@`. */
struct line {
	uint16_t offset, size;
	uint16_t lines_before;
	uint16_t kind;
};

_Static_assert(ACCESS_FILE_MAX_BYTES - 1 <= UINT16_MAX, "a line fits its fields");

/* A text of at most 256 bytes. */
struct short_text {
	size_t size;
	uint8_t data[CELL_TEXT_MAX_BYTES];
};

struct acl_file {
	uint64_t instance; /* key */
	uint64_t generation;
	const uint8_t *text; /* the contents of the node */
	bool is_text;
	uint32_t include_count;
	struct acl_include includes[ACCESS_FILES_MAX + 1];
	uint64_t prefix_sizes[WIRE_TEXT_MAX_BYTES / 64 + 1]; /* a bit for each size that occurs */
	/* The latest search. One request may check many ACLs that include the same files. */
	struct short_text searched;
	uint32_t found_line;
	UT_hash_handle hh;
	uint32_t mask;
	struct line lines[]; /* open addressing; of equal lines only the first */
};

struct acl_index {
	struct acl_file *files; /* owned; by instance */
	uint64_t reads;
	uint64_t include_count;   /* of all files */
	struct revision revision; /* of the verdicts */
	struct short_text principal;
	uint32_t verdict_count; /* the oldest ones are overwritten */
	struct {
		struct short_text acl;
		bool has_it;
	} verdicts[VERDICTS_MAX];
};

static bool is_same(const struct short_text *kept, struct bytes text)
{
	return bytes_equal((struct bytes){kept->data, kept->size}, text);
}

static void keep(struct short_text *kept, struct bytes text)
{
	kept->size = text.size;
	memcpy(kept->data, text.data, text.size);
}

/* ---- the table of a file -------------------------------------------------------------------- */

/* FNV-1a, since it gives the hashes of all prefixes of a principal in one pass. */
static uint64_t hash_add(uint64_t hash, uint8_t byte)
{
	return (hash ^ byte) * UINT64_C(0x100000001b3);
}

/* Returns the position of that line, or of the gap where it would be. */
static uint32_t position_of(const struct acl_file *f, enum line_kind kind, struct bytes text,
			    uint64_t hash)
{
	uint32_t at = (uint32_t)((hash + kind) * UINT64_C(0x9e3779b97f4a7c15) >> 40) & f->mask;

	for (;; at = (at + 1) & f->mask) {
		const struct line *l = &f->lines[at];

		if (l->kind == LINE_NONE ||
		    (l->kind == kind && l->size == text.size &&
		     memcmp(f->text + l->offset, text.data, text.size) == 0))
			return at;
	}
}

static void line_add(struct acl_file *f, enum line_kind kind, struct bytes text, uint32_t number)
{
	uint64_t hash = HASH_START;
	struct line *l;

	/* No principal is so long. */
	if (kind == LINE_INCLUDE ? f->include_count > ACCESS_FILES_MAX
				 : text.size > WIRE_TEXT_MAX_BYTES)
		return;
	for (size_t i = 0; i < text.size; i++)
		hash = hash_add(hash, text.data[i]);
	l = &f->lines[position_of(f, kind, text, hash)];
	if (l->kind != LINE_NONE)
		return;
	*l = (struct line){(uint16_t)(text.data - f->text), (uint16_t)text.size,
			   (uint16_t)(number - 1), (uint16_t)kind};
	if (kind == LINE_PREFIX)
		f->prefix_sizes[text.size / 64] |= UINT64_C(1) << text.size % 64;
	if (kind == LINE_INCLUDE)
		f->includes[f->include_count++] = (struct acl_include){text, bytes_hash(text),
								       number};
}

static uint32_t earlier_line(const struct acl_file *f, uint32_t found, enum line_kind kind,
			     struct bytes text, uint64_t hash)
{
	const struct line *l = &f->lines[position_of(f, kind, text, hash)];

	return l->kind != LINE_NONE && (found == 0 || l->lines_before < found)
		       ? l->lines_before + 1u
		       : found;
}

static uint32_t line_search(const struct acl_file *f, struct bytes principal)
{
	uint64_t hash = HASH_START;
	uint32_t found = 0;

	for (size_t size = 0;; size++) {
		if ((f->prefix_sizes[size / 64] >> size % 64 & 1) != 0)
			found = earlier_line(f, found, LINE_PREFIX,
					     (struct bytes){principal.data, size}, hash);
		if (size == principal.size)
			return earlier_line(f, found, LINE_NAME, principal, hash);
		hash = hash_add(hash, principal.data[size]);
	}
}

uint32_t acl_file_line_of(struct acl_file *f, struct bytes principal)
{
	CHECK(principal.size > 0 && principal.size <= WIRE_TEXT_MAX_BYTES);
	if (principal.size > sizeof(f->searched.data))
		return line_search(f, principal);
	if (!is_same(&f->searched, principal)) {
		keep(&f->searched, principal);
		f->found_line = line_search(f, principal);
	}
	return f->found_line;
}

const struct acl_include *acl_file_includes(const struct acl_file *f, uint32_t *ret_count)
{
	*ret_count = f->include_count;
	return f->includes;
}

bool acl_file_is_text(const struct acl_file *f)
{
	return f->is_text;
}

/* ---- reading a file ------------------------------------------------------------------------- */

static bool is_space(uint8_t c)
{
	return c == ' ' || c == '\t' || c == '\v' || c == '\f';
}

static bool is_line_end(uint8_t c)
{
	return c == '\n' || c == '\r';
}

/* Cuts off the next line; its end is a newline, a carriage return, or both. */
static struct bytes take_line(struct bytes *rest)
{
	struct bytes line = {rest->data, 0};
	size_t end;

	while (line.size < rest->size && !is_line_end(line.data[line.size]))
		line.size++;
	end = line.size;
	if (end + 1 < rest->size && rest->data[end] == '\r' && rest->data[end + 1] == '\n')
		end++;
	if (end < rest->size)
		end++;
	rest->data += end;
	rest->size -= end;
	return line;
}

/* Removes the comment and the spaces around. */
static struct bytes trim(struct bytes line)
{
	for (size_t i = 0; i < line.size; i++) {
		if (line.data[i] == '#' && (i == 0 || is_space(line.data[i - 1])))
			line.size = i;
	}
	while (line.size > 0 && is_space(line.data[line.size - 1]))
		line.size--;
	while (line.size > 0 && is_space(line.data[0])) {
		line.data++;
		line.size--;
	}
	return line;
}

/* Returns a size for the table, with which it is half full at most. */
static uint32_t capacity_for(struct bytes text)
{
	uint32_t lines = 1, capacity = 2;

	for (size_t i = 1; i < text.size; i++)
		lines += is_line_end(text.data[i - 1]) && !is_line_end(text.data[i]);
	while (capacity < 2 * lines)
		capacity *= 2;
	return capacity;
}

static struct acl_file *file_new(const struct node *n)
{
	const uint32_t capacity = capacity_for(n->contents);
	struct acl_file *f = mem_zalloc(sizeof(*f) + capacity * sizeof(f->lines[0]));
	struct bytes rest = n->contents;

	f->instance = n->instance;
	f->generation = n->contents_generation;
	f->text = rest.data;
	f->is_text = text_valid(rest);
	f->mask = capacity - 1;
	if (rest.size >= 3 && memcmp(rest.data, "\xef\xbb\xbf", 3) == 0)
		rest = (struct bytes){rest.data + 3, rest.size - 3};
	for (uint32_t number = 1; rest.size > 0; number++) {
		const struct bytes entry = trim(take_line(&rest));

		if (entry.size > 1 && entry.data[0] == '@')
			line_add(f, LINE_INCLUDE,
				 trim((struct bytes){entry.data + 1, entry.size - 1}), number);
		else if (entry.size > 0 && entry.data[entry.size - 1] == '*')
			line_add(f, LINE_PREFIX, (struct bytes){entry.data, entry.size - 1},
				 number);
		else if (entry.size > 0)
			line_add(f, LINE_NAME, entry, number);
	}
	return f;
}

/* ---- all files ------------------------------------------------------------------------------ */

struct acl_index *acl_index_new(void)
{
	return mem_zalloc(sizeof(struct acl_index));
}

void acl_index_free(struct acl_index *x)
{
	while (x != NULL && x->files != NULL)
		acl_index_forget(x, x->files->instance);
	free(x);
}

static struct acl_file *file_find(const struct acl_index *x, uint64_t instance)
{
	struct acl_file *f;

	HASH_FIND(hh, x->files, &instance, sizeof(instance), f);
	return f;
}

void acl_index_forget(struct acl_index *x, uint64_t instance)
{
	struct acl_file *f = file_find(x, instance);

	if (f == NULL)
		return;
	x->include_count -= f->include_count;
	HASH_DEL(x->files, f);
	free(f);
}

struct acl_file *acl_index_file(struct acl_index *x, const struct node *n)
{
	struct acl_file *f = file_find(x, n->instance);

	CHECK(n->contents.size <= ACCESS_FILE_MAX_BYTES);
	x->reads++;
	if (f != NULL && f->generation == n->contents_generation && f->text == n->contents.data)
		return f;
	acl_index_forget(x, n->instance);
	f = file_new(n);
	x->include_count += f->include_count;
	HASH_ADD(hh, x->files, instance, sizeof(f->instance), f);
	return f;
}

uint64_t acl_index_reads(const struct acl_index *x)
{
	return x->reads;
}

uint32_t acl_index_reads_of_a_search(const struct acl_index *x)
{
	return x->include_count < ACCESS_FILES_MAX ? (uint32_t)x->include_count + 1
						   : ACCESS_FILES_MAX;
}

/* ---- verdicts ------------------------------------------------------------------------------- */

void acl_index_remember(struct acl_index *x, struct revision revision, struct bytes principal,
			struct bytes acl, bool has_it)
{
	if (principal.size > CELL_TEXT_MAX_BYTES || acl.size > CELL_TEXT_MAX_BYTES)
		return;
	if (x->revision.n != revision.n || !is_same(&x->principal, principal)) {
		x->revision = revision;
		keep(&x->principal, principal);
		x->verdict_count = 0;
	}
	keep(&x->verdicts[x->verdict_count % VERDICTS_MAX].acl, acl);
	x->verdicts[x->verdict_count++ % VERDICTS_MAX].has_it = has_it;
}

bool acl_index_recall(const struct acl_index *x, struct revision revision, struct bytes principal,
		      struct bytes acl, bool *ret_has_it)
{
	if (x->revision.n != revision.n || !is_same(&x->principal, principal))
		return false;
	for (uint32_t i = 0; i < x->verdict_count && i < VERDICTS_MAX; i++) {
		if (is_same(&x->verdicts[i].acl, acl)) {
			*ret_has_it = x->verdicts[i].has_it;
			return true;
		}
	}
	return false;
}
