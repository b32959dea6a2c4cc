/*
 * ACL files, against a reading of their rules that does not care what it costs. The input is a
 * principal and three files, `a`, `b` and `c`, with a zero byte between them.
 */
#include "fuzz.h"

#include "master/access/access.h"
#include "wire/path.h"

#define FILES 3

static void make(struct cell *cell, const char *path, struct bytes contents, enum node_kind kind)
{
	struct entry e = {
		.kind = ENTRY_NODE_CREATE,
		.node_create = {.path = bytes_of_text(path), .kind = kind, .contents = contents},
	};
	struct outcome o;

	cell_apply(cell, &e, &o);
	CHECK(o.result.error == ERROR_OK);
}

/* Cuts up to the next of the bytes in `ends`. */
static struct bytes cut(struct bytes *rest, const char *ends, size_t end_count)
{
	struct bytes part = {rest->data, 0};

	while (part.size < rest->size && memchr(ends, rest->data[part.size], end_count) == NULL)
		part.size++;
	rest->data += part.size + (part.size < rest->size ? 1 : 0);
	rest->size -= part.size + (part.size < rest->size ? 1 : 0);
	return part;
}

static bool is_blank(uint8_t c)
{
	return c == ' ' || c == '\t' || c == '\v' || c == '\f';
}

static struct bytes bare(struct bytes line)
{
	while (line.size > 0 && is_blank(line.data[0]))
		line = (struct bytes){line.data + 1, line.size - 1};
	for (size_t i = 0; i < line.size; i++) {
		if (line.data[i] == '#' && (i == 0 || is_blank(line.data[i - 1])))
			line.size = i;
	}
	while (line.size > 0 && is_blank(line.data[line.size - 1]))
		line.size--;
	return line;
}

/* Whether the file names him itself; `ret_also` gets a bit for each file that it includes. */
static bool names(struct bytes file, struct bytes principal, unsigned *ret_also)
{
	bool named = false;

	*ret_also = 0;
	if (file.size >= 3 && memcmp(file.data, "\xef\xbb\xbf", 3) == 0)
		file = (struct bytes){file.data + 3, file.size - 3};
	while (file.size > 0) {
		struct bytes line = bare(cut(&file, "\r\n", 2));
		size_t begun = line.size > 0 ? line.size - 1 : 0;

		if (line.size > 1 && line.data[0] == '@') {
			line = bare((struct bytes){line.data + 1, line.size - 1});
			if (line.size == 1 && line.data[0] >= 'a' && line.data[0] < 'a' + FILES)
				*ret_also |= 1u << (line.data[0] - 'a');
		} else if (line.size > 0 && line.data[begun] == '*') {
			named = named || (principal.size >= begun &&
					  memcmp(principal.data, line.data, begun) == 0);
		} else {
			named = named || (line.size > 0 && bytes_equal(line, principal));
		}
	}
	return named;
}

static bool expected(const struct bytes files[FILES], struct bytes principal)
{
	unsigned reached = 1, also;
	bool named = false;

	for (int round = 0; round < FILES; round++) {
		for (int i = 0; i < FILES; i++) {
			if ((reached & 1u << i) == 0)
				continue;
			named = names(files[i], principal, &also) || named;
			reached |= also;
		}
	}
	return named;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct cell_genesis g = {.cell_id_high = 1,
				 .name = bytes_of_text("local"),
				 .format = CELL_FORMAT};
	struct bytes rest = {data, size}, principal, files[FILES];
	struct bytes acl[CELL_ACL_NAMES] = {bytes_of_text("a"), bytes_of_text("a"), BYTES_NONE};
	struct access a = {.config = {.own_uid = 7}};
	struct access_why why;
	struct cell *cell;
	bool may;

	principal = cut(&rest, "\0", 1);
	/* Others are not let in. */
	if (size > 4096 || principal.size > WIRE_TEXT_MAX_BYTES || !text_valid(principal))
		return 0;
	cell = cell_new(&g);
	a.cell = cell;
	a.index = acl_index_new();
	make(cell, "/acl", BYTES_NONE, NODE_DIRECTORY);
	for (int i = 0; i < FILES; i++) {
		char path[] = "/acl/a";

		path[5] = (char)('a' + i);
		files[i] = cut(&rest, "\0", 1);
		make(cell, path, files[i], NODE_FILE);
	}
	may = access_may(&a, principal, bytes_of_text("/x"), acl, ACL_READ, &why);
	CHECK(may == access_may(&a, principal, bytes_of_text("/x"), acl, ACL_WRITE, NULL));
	CHECK(why.text[0] != '\0' && text_valid(bytes_of_text(why.text)));
	if (access_role(&a, principal, &why) != ROLE_ADMINISTER)
		CHECK(may == (principal.size > 0 && expected(files, principal)));
	else
		CHECK(may);
	acl_index_free(a.index);
	cell_free(cell);
	return 0;
}
