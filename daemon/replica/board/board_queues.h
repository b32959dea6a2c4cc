/*
 * Finds job queues by their nodes (docs/recipes/node-layouts.md), and counts their jobs.
 *
 * The cell has no index of queues, and a queue without workers uses no lock. Two cursors therefore
 * move a limited distance for each board, and continue with the next one: the first searches the
 * tree, and the second counts the known queues in turn. In a large cell the figures are older, but
 * a board costs no more. The cursors are paths and names, so nodes may be deleted meanwhile.
 */
#ifndef CHUBBY_REPLICA_BOARD_QUEUES_H
#define CHUBBY_REPLICA_BOARD_QUEUES_H

#include "cell/cell.h"

#define BOARD_QUEUES_MAX 100

struct queue_survey;

struct queue_survey *queue_survey_new(void);
void queue_survey_free(struct queue_survey *s);
/* Each of these visits one node. True: a round is complete, and the next call begins another. */
bool queue_survey_search(struct queue_survey *s, const struct cell *cell);
bool queue_survey_count(struct queue_survey *s, const struct cell *cell);
/* Adds an object with the latest results. False: the buffer is full. */
bool board_add_queues(struct buffer *b, const struct cell *cell, const struct queue_survey *s);

#endif
