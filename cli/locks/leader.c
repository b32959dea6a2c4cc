/* chubby leader: prints the address of an election's leader. */
#include "locks.h"

static struct {
	bool follow;
} options;

static const struct option_row option_rows[] = {
	OPTION_FLAG(options.follow, "follow",
		    "print a line for each change of the leader, until interrupted"),
	{0},
};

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

		status = options.follow ? print_json_line(j) : print_json(j);
	} else if (token != 0 || options.follow) {
		/* An empty line means that nobody leads. */
		print_bytes(token != 0 && text.size == 0 && options.follow ? bytes_of_text("-")
									   : text);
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
	if (!options.follow)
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

static int leader_main(const struct cli *c)
{
	struct chubby_election *election = NULL;
	struct chubby_error e;
	struct chubby *cell;
	struct chubby_options o = cell_options(c);
	int status;

	o.command = "chubby leader";
	if (options.follow)
		o.call_ms = 0;
	status = cell_connect_with(&o, &cell);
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

const struct command command_leader = {
	.name = "leader",
	.group = "Recipes",
	.synopsis = "PATH",
	.summary = "print the address of an election's leader",
	.details = "Exit status 1 if nobody leads. With --follow an empty line says that.\n",
	.options = option_rows,
	.json_help = "a JSON object; with --follow one on each line",
	.least = 1,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = leader_main,
};
