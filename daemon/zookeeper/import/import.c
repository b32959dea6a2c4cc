#include "zookeeper/import/import.h"

#include <inttypes.h>

#include "base/check.h"
#include "zookeeper/import/target.h"

struct import {
	struct cell_link *link;
	struct source source;
	struct progress progress;
	struct target target;
	struct import_result *result;
	bool is_checking;
};

static bool fail(struct import *i, enum import_outcome outcome, enum error e, char *trouble)
{
	i->result->outcome = e == ERROR_CANCELLED ? IMPORT_INTERRUPTED : outcome;
	i->result->error = e;
	i->result->trouble = trouble;
	return false;
}

/* Takes the result of a function of the target. */
static bool target_did(struct import *i, enum error e)
{
	enum import_outcome outcome = e == ERROR_NOT_EMPTY ? IMPORT_NOT_EMPTY
				      : e == ERROR_BUSY    ? IMPORT_BUSY
							   : IMPORT_FAILED;

	return e == ERROR_OK || fail(i, outcome, e, mem_strdup(i->target.trouble));
}

static bool goes_on(void *context)
{
	struct import *i = context;
	const struct tree_figures *f = tree_figures(i->result->tree);

	channel_serve(i->target.channel, 0);
	if (i->is_checking)
		progress_count(&i->progress, f->checked, f->nodes);
	else
		progress_count(&i->progress, f->nodes, 0);
	return progress_signal() == 0;
}

/* Makes one pass over the source. False: it has failed, or the source is refused. */
static bool pass(struct import *i, const char *phase)
{
	const struct tree_figures *f = tree_figures(i->result->tree);
	uint64_t revision = channel_revision(i->target.channel);
	char *trouble;
	enum error e;

	progress_phase(&i->progress, phase);
	e = source_pass(&i->source, i->result->tree, &trouble);
	if (e != ERROR_OK)
		return fail(i, IMPORT_FAILED, e, trouble);
	if (f->zxid > revision)
		return fail(i, IMPORT_MISFIT, ERROR_GUARD_FAILED,
			    mem_format("the source's zxid %" PRIu64
				       " is above the cell's revision %" PRIu64
				       ", so tokens would go back; `chubbyd restore --above` makes "
				       "a cell with higher revisions",
				       f->zxid, revision));
	if (f->refused > f->changed)
		return fail(i, IMPORT_MISFIT, ERROR_GUARD_FAILED,
			    mem_format("%zu %s cannot be imported", f->refused - f->changed,
				       f->refused - f->changed == 1 ? "node" : "nodes"));
	if (f->changed > 0)
		return fail(i, IMPORT_CHANGED, ERROR_BUSY,
			    mem_strdup("the source has changed; stop its clients, and try again"));
	return true;
}

static bool format_suffices(struct import *i)
{
	const struct bytes path = tree_figures(i->result->tree)->large_path;
	bool fits = path.size == 0;
	const enum error e = fits ? ERROR_OK : channel_takes_large_nodes(i->target.channel, &fits);

	if (e != ERROR_OK)
		return fail(i, IMPORT_FAILED, e, mem_strdup(channel_trouble(i->target.channel)));
	if (fits)
		return true;
	return fail(
		i, IMPORT_MISFIT, ERROR_GUARD_FAILED,
		mem_format("upgrade all replicas and run `chubby upgrade finish`: the cell's data "
			   "format is too old for the path, data or children of %.*s",
			   (int)path.size, (const char *)path.data));
}

static bool copy(struct import *i)
{
	struct tree *tree = i->result->tree;
	const struct tree_node *const *nodes = tree_nodes(tree);

	if (!target_did(i, target_begin(&i->target)) || !format_suffices(i) ||
	    !target_did(i, target_write(&i->target, nodes, tree_figures(tree)->nodes)))
		return false;
	tree_check(tree);
	i->is_checking = true;
	return pass(i, "checking that the source has not changed") &&
	       target_did(i, target_finish(&i->target, nodes[0]));
}

static void undo(struct import *i)
{
	bool found;

	if (target_undo(&i->target, &found) != ERROR_OK) {
		i->result->undo_trouble = mem_strdup(i->target.trouble);
		i->target.has_remains = true;
	} else if (!found && i->target.may_be_whole) {
		i->result->undo_trouble = mem_strdup(
			"the last step may have worked; if the root is not empty, it has");
	}
}

static enum error root_inspect(struct import *i, const char *root)
{
	free(i->result->root);
	i->target.root = i->result->root = mem_strdup(root);
	i->target.is_open = i->target.has_remains = false;
	return target_inspect(&i->target);
}

/* Inspects the default root. If the gateways use a single other root that can take the import, that
 * one replaces it. */
static enum error root_choose(struct import *i, const struct import_settings *s)
{
	enum error e = root_inspect(i, s->root);
	const bool exists = i->target.is_open;
	struct served_roots served;
	char *trouble;

	if (!s->has_default_root || i->target.has_remains ||
	    (e != ERROR_OK && e != ERROR_NOT_EMPTY && e != ERROR_PERMISSION_DENIED))
		return e;
	if (served_roots_find(i->link, s->root, &served, &trouble) != ERROR_OK) {
		i->result->root_note = mem_format("cannot check that the gateways serve %s: %s",
						  s->root, trouble);
		free(trouble);
		return e;
	}
	if (served.count == 0 || served.includes_wanted) {
		free(served.first);
		return e;
	}
	/* A default root that has nodes must stay an error, or a repeated import would succeed. */
	if (served.count == 1 && (!exists || e == ERROR_OK) &&
	    root_inspect(i, served.first) == ERROR_OK) {
		i->result->root_note = mem_format("using %s, the root of the cell's gateways",
						  served.first);
		e = ERROR_OK;
	} else {
		i->result->root_note = mem_format(
			"warning: the cell's gateways use %s%s, and their clients "
			"do not see %s; --zookeeper-root chooses the root",
			served.first, served.count > 1 ? " and other roots" : "", s->root);
		e = root_inspect(i, s->root);
	}
	free(served.first);
	return e;
}

static void room_inspect(struct import *i)
{
	char *trouble;
	const enum error e = room_check(i->link, i->target.root, i->result->tree,
					channel_acl_bytes(i->target.channel), i->target.has_remains,
					&trouble);

	if (e == ERROR_STORAGE_FULL) {
		(void)fail(i, IMPORT_MISFIT, ERROR_GUARD_FAILED, trouble);
	} else if (e != ERROR_OK) {
		i->result->room_note = mem_format("cannot check the capacity and the quotas: %s",
						  trouble);
		free(trouble);
	}
}

static void import(struct import *i, const struct import_settings *s)
{
	if (!target_did(i, root_choose(i, s)))
		return;
	i->result->tree = tree_new(path_in_cell(bytes_of_text(i->target.root)), s->source.subtree);
	if (s->is_dry_run)
		tree_allow_changes(i->result->tree);
	if (!pass(i, "reading the source"))
		return;
	i->result->outcome = s->is_dry_run ? IMPORT_FITS : IMPORT_DONE;
	if (s->is_dry_run) {
		room_inspect(i);
		return;
	}
	progress_catch_signals();
	if (!copy(i) && i->target.has_begun)
		undo(i);
}

static void remove_remains(struct import *i, const struct import_settings *s)
{
	enum error e = root_choose(i, s);
	bool found = false;

	if (e == ERROR_OK || e == ERROR_NOT_EMPTY)
		e = i->target.has_remains ? target_undo(&i->target, &found) : ERROR_OK;
	if (target_did(i, e))
		i->result->outcome = found ? IMPORT_REMOVED : IMPORT_NO_REMAINS;
}

void import_run(const struct import_settings *s, struct import_result *ret_result)
{
	struct import i = {.source = s->source, .result = ret_result};
	struct cell_link *link;
	char *trouble;
	enum error e = cell_link_open(&s->cell, &link, &trouble);

	*ret_result = (struct import_result){.root = mem_strdup(s->root)};
	if (e != ERROR_OK) {
		(void)fail(&i, IMPORT_FAILED, e, trouble);
		return;
	}
	i.source.goes_on = goes_on;
	i.source.context = &i;
	i.progress.program = IMPORT_PROGRAM;
	i.progress.is_quiet = s->is_quiet;
	i.target.channel = channel_new(link, s->source.timeout_ns);
	i.target.progress = &i.progress;
	i.link = link;
	if (s->only_removes)
		remove_remains(&i, s);
	else
		import(&i, s);
	ret_result->has_remains = i.target.has_remains;
	free(i.target.trouble);
	channel_free(i.target.channel);
	cell_link_free(link);
}
