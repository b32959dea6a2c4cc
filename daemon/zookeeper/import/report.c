/* The result of an import. Failures go to standard error, also beside JSON. */
#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "base/formats/json.h"
#include "base/os/complain.h"
#include "base/units.h"
#include "zookeeper/import/import.h"
#include "zookeeper/import/progress.h"
#include "zookeeper/import/tree_report.h"

static const char *const outcome_names[] = {
	[IMPORT_DONE] = "imported",           [IMPORT_FITS] = "fits",
	[IMPORT_REMOVED] = "removed",         [IMPORT_NO_REMAINS] = "no_remains",
	[IMPORT_MISFIT] = "does_not_fit",     [IMPORT_CHANGED] = "changed",
	[IMPORT_NOT_EMPTY] = "not_empty",     [IMPORT_BUSY] = "busy",
	[IMPORT_INTERRUPTED] = "interrupted", [IMPORT_FAILED] = "failed",
};

static void complain_of(const struct import_result *r)
{
	if (r->tree != NULL)
		tree_complain(r->tree, IMPORT_PROGRAM);
	if (r->outcome == IMPORT_FITS && tree_figures(r->tree)->large_path.size > 0)
		complain(IMPORT_PROGRAM,
			 "long paths, large nodes or large directories in this source need data "
			 "format 8: finish any upgrade of the cell before the import");
	if (r->root_note != NULL)
		complain(IMPORT_PROGRAM, "%s", r->root_note);
	if (r->room_note != NULL)
		complain(IMPORT_PROGRAM, "%s", r->room_note);
	if (r->trouble != NULL)
		complain(IMPORT_PROGRAM, "%s", r->trouble);
	if (r->undo_trouble != NULL)
		complain(IMPORT_PROGRAM, "could not undo the import: %s", r->undo_trouble);
	if (r->has_remains && r->outcome != IMPORT_BUSY)
		complain(IMPORT_PROGRAM,
			 "gateways serve nobody while %s has an unfinished import; the next import "
			 "removes it, and so does --remove-remains",
			 r->root);
}

static void show(const struct import_result *r)
{
	const struct tree_figures *f;
	char size[32];

	if (r->outcome == IMPORT_REMOVED)
		printf("removed an unfinished import from %s\n", r->root);
	if (r->outcome == IMPORT_NO_REMAINS)
		printf("%s has no unfinished import\n", r->root);
	if (r->outcome != IMPORT_DONE && r->outcome != IMPORT_FITS)
		return;
	f = tree_figures(r->tree);
	size_format(f->contents_bytes, size, sizeof(size));
	printf("%s %zu %s with %s of contents into %s, at zxid 0x%" PRIx64 "\n",
	       r->outcome == IMPORT_DONE ? "imported" : "would import", f->nodes,
	       f->nodes == 1 ? "node" : "nodes", size, r->root, f->zxid);
}

static void show_json(const struct import_result *r)
{
	struct buffer b;
	bool ok;

	buffer_init(&b, TREE_JSON_MAX_BYTES);
	ok = json_add(&b, "{\"outcome\": \"%s\", \"root\": ", outcome_names[r->outcome]) &&
	     json_text(&b, bytes_of_text(r->root)) &&
	     json_add(&b, ", \"remains\": %s", r->has_remains ? "true" : "false");
	if (r->trouble != NULL)
		ok = ok && json_add(&b, ", \"message\": ") &&
		     json_text(&b, bytes_of_text(r->trouble));
	ok = ok && (r->tree == NULL || tree_json(r->tree, &b)) && json_add(&b, "}\n");
	CHECK(ok);
	fwrite(b.data, 1, b.size, stdout);
	buffer_release(&b);
}

int import_report(const struct import_result *r, bool json)
{
	complain_of(r);
	if (json)
		show_json(r);
	else
		show(r);
	if (fflush(stdout) != 0 && r->error == ERROR_OK)
		return 1;
	/* The code of a lost lock would mean nothing here. */
	return error_exit_code(r->error == ERROR_SESSION_EXPIRED ? ERROR_UNAVAILABLE : r->error);
}
