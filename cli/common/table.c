/* Prints tables whose columns are as wide as their values need. */
#include "cli.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

void table_begin(struct table *t, const struct column columns[], size_t count)
{
	CHECK(count <= TABLE_COLUMNS_MAX);
	*t = (struct table){.count = count};
	memcpy(t->columns, columns, count * sizeof(columns[0]));
	t->rows = open_memstream(&t->text, &t->size_bytes);
	CHECK(t->rows != NULL);
	for (size_t i = 0; i < count && columns[i].heading != NULL; i++)
		fprintf(t->rows, "%s%c", columns[i].heading, i + 1 < count ? '\t' : '\n');
}

/* Widens the columns for all values, and prints these if `prints`. */
static void values_visit(struct table *t, bool prints)
{
	for (size_t at = 0, i = 0; at < t->size_bytes;) {
		const char *value = t->text + at;
		const size_t size = strcspn(value, i + 1 < t->count ? "\t\n" : "\n");
		const bool is_last = value[size] != '\t';
		const int width = (int)text_columns((struct bytes){(const uint8_t *)value, size});
		struct column *c = &t->columns[i];
		int padding = 0;

		if (c->right || !is_last) {
			c->width = width > c->width ? width : c->width;
			padding = c->width - width;
		}
		if (prints)
			printf("%*s%.*s%*s%c", c->gap + (c->right ? padding : 0), "", (int)size,
			       value, c->right ? 0 : padding, "", is_last ? '\n' : ' ');
		at += size + 1;
		i = is_last ? 0 : i + 1;
	}
}

void table_flush(struct table *t)
{
	CHECK(fflush(t->rows) == 0);
	values_visit(t, false);
	values_visit(t, true);
	rewind(t->rows);
}

void table_end(struct table *t)
{
	table_flush(t);
	fclose(t->rows);
	free(t->text);
}
