/*
 * Recognizes elections, semaphores and groups of shards by their nodes (docs/recipes.md), so that
 * the status page shows each as one row. This is only for display.
 */
#ifndef CHUBBY_REPLICA_BOARD_RECIPES_H
#define CHUBBY_REPLICA_BOARD_RECIPES_H

#include "cell/cell.h"
#include "master/master.h"

#define BOARD_PARTS_MAX 1024
#define BOARD_PART_PATH_BYTES (CELL_NUMBERED_PATH_BYTES + 32)

/* The slots or shards that a directory can have. All zeros: it is not such a recipe. */
struct board_parts {
	const struct node *directory, *file; /* the file has their number, and a lock */
	const char *prefix;
	uint32_t first, count;
	bool is_semaphore;
};

/* Also recognizes a recipe that has no users now. `directory` may be NULL. */
struct board_parts board_parts_of(const struct cell *cell, const struct node *directory);
/* `index` counts from 0. */
struct bytes board_part_path(const struct board_parts *parts, uint32_t index,
			     char ret_text[BOARD_PART_PATH_BYTES]);
/* Returns the directory of the recipe that uses the lock of this node; NULL: none does. */
const struct node *board_recipe_of(const struct cell *cell, const struct node *n);
/* Returns the number of nodes that board_add_recipe() looks up. */
uint32_t board_recipe_visits(const struct cell *cell, const struct node *directory);
/* Adds an object for a directory that board_recipe_of() returns. `master` may be NULL.
 * False: the buffer is full. */
bool board_add_recipe(struct buffer *b, const struct cell *cell, struct master *master,
		      const struct node *directory);

#endif
