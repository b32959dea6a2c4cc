/* Chooses the token for the fence of a file, among those of the locks that this process is under.
 * Tokens of two locks say nothing about each other, so a guess would let a deposed holder write. */
#include "fence.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "child/child.h"
#include "wire/sequencer.h"

/* Counts the locks of the environment that have this name and this token; NULL and 0 stand for any.
 * One lock may be there twice, and counts once. *ret_hold is the innermost one. */
static size_t holds_find(const struct fence_locks *l, const char *name, uint64_t token,
			 struct fence_hold *ret_hold)
{
	const struct fence_hold *first = NULL;
	size_t count = 0;

	for (size_t i = 0; i < l->count; i++) {
		const struct fence_hold *h = &l->holds[i];

		if ((token != 0 && h->token != token) ||
		    (name != NULL && !fence_names_match(name, h->name)))
			continue;
		if (name != NULL && strcmp(name, h->name) == 0) {
			*ret_hold = *h;
			return 1;
		}
		if (first == NULL || strcmp(first->name, h->name) != 0)
			count++;
		first = first != NULL ? first : h;
	}
	if (first != NULL)
		*ret_hold = *first;
	return count;
}

/* Reads the sequencers, which every version of `chubby lock` sets. A process that was handed only
 * the name and the token, for example in a container, is under that one lock. */
static void holds_read(struct fence_locks *l, uint64_t token)
{
	const char *name = getenv("CHUBBY_FENCE_NAME");
	char *rest = l->sequencers = nested_outer(), *line;
	size_t most = 1;

	for (const char *at = rest; at != NULL && *at != '\0'; at++)
		most += *at == '\n' ? 1 : 0;
	l->holds = mem_zalloc(most * sizeof(l->holds[0]));
	while ((line = strsep(&rest, "\n")) != NULL) {
		struct sequencer s;

		if (sequencer_parse(bytes_of_text(line), &s) == ERROR_OK && s.fencing_token != 0)
			l->holds[l->count++] = (struct fence_hold){(const char *)s.path.data,
								   s.fencing_token};
	}
	if (l->count == 0 && token != 0 && name != NULL && fence_name_is_valid(name))
		l->holds[l->count++] = (struct fence_hold){name, token};
}

static bool token_parse(const char *text, uint64_t *ret_token)
{
	uint64_t token;

	if (text == NULL || !number_parse(text, &token) || token == 0 || token > INT64_MAX)
		return false;
	*ret_token = token;
	return true;
}

static int lock_option_take(struct fence_locks *l, const char *name)
{
	struct fence_hold h;
	size_t count;

	if (!fence_name_is_valid(name)) {
		say("--lock needs the full path of a lock, such as /ls/local/job");
		return EXIT_USAGE;
	}
	count = holds_find(l, name, l->given.token, &h);
	if (count == 1) {
		l->given = h;
	} else if (l->given.token == 0) {
		say(count == 0
			    ? "this process is not under the lock %s: run it under `chubby lock`, "
			      "or give --token too"
			    : "this process is under %s of several cells: name the cell in --lock",
		    name);
		return EXIT_USAGE;
	} else if (l->given.name != NULL) {
		say("the token is that of %s, not of %s: leave out --token", l->given.name, name);
		return EXIT_USAGE;
	} else {
		l->given.name = name;
	}
	return 0;
}

int fence_locks_init(struct fence_locks *l, const char *given_token, const char *given_lock)
{
	const char *variable = getenv("CHUBBY_FENCING_TOKEN");
	const char *text = given_token != NULL ? given_token : variable;
	uint64_t token = 0, inherited = 0;
	struct fence_hold h;

	*l = (struct fence_locks){0};
	if (text == NULL) {
		say("there is no token: run this under `chubby lock`, or give --token");
		return EXIT_USAGE;
	}
	if (!token_parse(text, &token)) {
		say("\"%s\" is not a fencing token: expected a number from 1", text);
		return EXIT_USAGE;
	}
	holds_read(l, token_parse(variable, &inherited) ? inherited : 0);
	/* A script that has changed the variable has chosen its token too. */
	if (given_token != NULL || l->count == 0 || l->holds[0].token != token)
		l->given = holds_find(l, NULL, token, &h) == 1 ? h
							       : (struct fence_hold){NULL, token};
	return given_lock != NULL ? lock_option_take(l, given_lock) : 0;
}

void fence_locks_release(struct fence_locks *l)
{
	free(l->holds);
	free(l->sequencers);
}

int fence_locks_choose(const struct fence_locks *l, const char *file, const char *guard,
		       struct fence_hold *ret_hold)
{
	struct fence_hold h = l->given;
	const size_t count = h.token != 0 ? 1 : holds_find(l, guard, 0, &h);

	if (count > 1) {
		say("this process is under several locks, such as %s, and %s does not know which "
		    "one guards it: give --lock PATH",
		    h.name, file);
		return EXIT_USAGE;
	}
	*ret_hold = count == 0 ? l->holds[0] : h;
	return 0;
}
