/*
 * Recognizes elections, semaphores and groups of shards by their nodes (docs/recipes.md), so that
 * the status page shows each as one row. This is only for display.
 */
#ifndef CHUBBY_REPLICA_BOARD_RECIPES_H
#define CHUBBY_REPLICA_BOARD_RECIPES_H

#include "cell/cell.h"

/* Returns the directory of the recipe that uses the lock of this node; NULL: none does. */
const struct node *board_recipe_of(const struct cell *cell, const struct node *n);
/* Returns the number of nodes that board_add_recipe() looks up. */
uint32_t board_recipe_visits(const struct cell *cell, const struct node *directory);
/* Adds an object for a directory that board_recipe_of() returns. False: the buffer is full. */
bool board_add_recipe(struct buffer *b, const struct cell *cell, const struct node *directory);

#endif
