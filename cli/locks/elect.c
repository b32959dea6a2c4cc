/* chubby elect and chubby leader: the two sides of an election. */
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "child/holder.h"
#include "child/outer_locks.h"

/* ---- candidates ----------------------------------------------------------------------------- */

struct candidate {
	struct chubby_election *election; /* owned */
	const char *address;
	struct chubby_acquire_options options;
};

static enum chubby_code lead_await(void *candidate, struct chubby_error *ret_error)
{
	struct candidate *c = candidate;

	return chubby_election_await(c->election, c->address, &c->options, ret_error);
}

static void lead_cancel(void *candidate)
{
	chubby_election_cancel(((struct candidate *)candidate)->election);
}

static int lead_obtain(struct holding *h, void *candidate)
{
	const struct blocking wait = {lead_await, lead_cancel, candidate};
	struct candidate *c = candidate;
	struct chubby_error e;
	int status = outer_locks_check(h);

	if (status != 0)
		return status;
	if (chubby_election_new(h->cell, h->path, &c->election, &e) != CHUBBY_OK)
		return failure(&e);
	status = holder_wait_for(h, &wait);
	h->handle = chubby_election_handle(c->election);
	return status;
}

static void lead_release(void *candidate)
{
	chubby_election_free(((struct candidate *)candidate)->election);
}

int command_elect(const struct cli *c)
{
	static const struct holder lead = {.obtain = lead_obtain, .release = lead_release};
	struct candidate candidate = {.address = c->address, .options = holder_options(c)};
	char host[HOST_NAME_MAX + 1] = "";

	if (c->address == NULL) {
		(void)gethostname(host, sizeof(host) - 1);
		candidate.address = host;
	}
	/* `chubby leader --follow` prints an empty line if nobody leads. */
	if (candidate.address[0] == '\0' || strlen(candidate.address) > CHUBBY_ADDRESS_MAX_BYTES) {
		say("--address: want a text of 1 to %d bytes", CHUBBY_ADDRESS_MAX_BYTES);
		return EXIT_USAGE;
	}
	return holder_run(c, c->arguments[0], &c->arguments[1], &lead, &candidate);
}

/* ---- followers ------------------------------------------------------------------------------ */

/* Prints the address, and frees it. */
static int leader_print(const struct cli *c, struct chubby_contents *address, uint64_t token)
{
	const struct bytes text = {address->data, address->size_bytes};
	int status = 0;

	if (c->json) {
		json_t *j = json_pack("{s:o, s:o, s:o}", "path",
				      json_of_bytes(bytes_of_text(c->arguments[0])), "address",
				      token != 0 ? json_of_bytes(text) : json_null(), "token",
				      token != 0 ? json_integer((json_int_t)token) : json_null());

		status = c->follow ? print_json_line(j) : print_json(j);
	} else if (token != 0 || c->follow) {
		/* An empty line means that nobody leads. */
		print_bytes(token != 0 && text.size == 0 && c->follow ? bytes_of_text("-") : text);
		putchar('\n');
		status = fflush(stdout) != 0 ? output_failed() : 0;
	} else {
		say("%s: nobody leads", c->arguments[0]);
	}
	chubby_contents_free(address);
	return status;
}

static int leader_show(const struct cli *c, struct chubby_election *election)
{
	struct chubby_contents address;
	struct chubby_error e;
	bool complained = false;
	uint64_t token;
	int status;

	if (chubby_election_get_leader(election, &address, &token, &e) != CHUBBY_OK)
		return failure(&e);
	status = leader_print(c, &address, token);
	if (!c->follow)
		return token == 0 ? EXIT_NOBODY : status;
	while (status == 0) {
		enum chubby_code code = chubby_election_next_leader(election, token, -1, &address,
								    &token, &e);

		/* This session has no handle, so it outlasts any time without a master. */
		if (code == CHUBBY_OK)
			status = leader_print(c, &address, token);
		else if (code != CHUBBY_UNAVAILABLE)
			status = failure(&e);
		else if (!complained)
			say("%s; still following", e.message);
		complained = code != CHUBBY_OK;
	}
	return status;
}

int command_leader(const struct cli *c)
{
	struct chubby_election *election = NULL;
	struct chubby_error e;
	struct chubby *cell;
	int status = cell_connect(c, "chubby leader", NULL, NULL, &cell);

	if (status != 0)
		return status;
	if (chubby_election_new(cell, c->arguments[0], &election, &e) == CHUBBY_OK)
		status = leader_show(c, election);
	else
		status = failure(&e);
	chubby_election_free(election);
	chubby_disconnect(cell);
	return status;
}
