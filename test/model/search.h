/*
 * search: visits every state of a model, breadth first, and prints one of the shortest traces that
 * lead to a violation. A state is a struct without padding, which is compared by its hash.
 */
#ifndef CHUBBY_TEST_MODEL_SEARCH_H
#define CHUBBY_TEST_MODEL_SEARCH_H

#include <stddef.h>

/* A number that the command line may set by NAME=NUMBER. */
struct search_option {
	const char *name;
	int *value;
	int most;
};

struct search_model {
	const struct search_option *options; /* the last one has no name */
	size_t state_bytes;                  /* the first state has only zeros */
	/* Calls search_visit() for each state that may follow this one. */
	void (*expand)(const void *state);
	/* Gives states that mean the same the same bytes. It may be NULL. */
	void (*normalize)(void *state);
};

/* Adds a state that follows the one that is being expanded. The text describes the step. */
__attribute__((format(printf, 2, 3))) void search_visit(const void *state, const char *format, ...);
/* Ends the search, since the step that was visited last is a violation. */
void search_violation(const char *what);
/* Returns the exit status: 0 without a violation, 1 with one, 2 if the states do not fit into the
 * number that the option `millions` allows, and 64 for wrong options. */
int search_main(const struct search_model *model, int argc, char **argv);

#endif
