/* The table of cells, and the answer of DNS: what is accepted names usable servers. */
#include "fuzz.h"

#include "support/cell_route.h"
#include "support/server_list.h"

static void servers_check(const char *text)
{
	struct server_list list;

	CHECK(text[0] != '\0' && server_list_parse(text, &list, NULL) == ERROR_OK);
	server_list_release(&list);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct cell_table t = {0};
	struct service_found found;
	char *trouble = cell_table_add_text(&t, "file", (struct bytes){data, size});

	CHECK(t.count <= (trouble == NULL ? CELL_TABLE_MAX : 0));
	for (uint32_t i = 0; i < t.count; i++) {
		CHECK(cell_table_find(&t, t.entries[i].name) == &t.entries[i]);
		CHECK(path_cell_name_valid(bytes_of_text(t.entries[i].name)));
		if (t.entries[i].servers != NULL)
			servers_check(t.entries[i].servers);
	}
	free(trouble);
	cell_table_release(&t);
	service_parse((struct bytes){data, size}, &found);
	CHECK((found.result == SERVICE_FOUND) == (found.servers[0] != '\0'));
	return 0;
}
