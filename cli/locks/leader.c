/* chubby leader: prints the address of an election's leader. */
#include "common/election.h"
#include "wire/path.h"
#include "locks.h"

static struct {
	bool follow;
} options;

static const struct option_row option_rows[] = {
	OPTION_FLAG(options.follow, "follow",
		    "print a line for each leader change, until interrupted"),
	{0},
};

/* Prints the address, and frees it. `is_unannounced`: the election is held without an address. */
static int leader_print(const struct cli *c, struct chubby_contents *address, uint64_t token,
			bool is_unannounced)
{
	const struct bytes text = {address->data, address->size_bytes};
	int status = 0;

	if (c->json) {
		json_t *j = json_pack("{s:o, s:o, s:o}", "path",
				      json_of_bytes(bytes_of_text(c->arguments[0])), "address",
				      json_null(), "token",
				      token != 0 ? json_integer((json_int_t)token) : json_null());

		/* An address is meant to be text, and then needs no second form. */
		if (token != 0 && text_valid(text))
			json_object_set_new(j, "address", json_of_bytes(text));
		else if (token != 0)
			json_set_exact(j, "address", text);
		if (is_unannounced)
			json_object_set_new(j, "held_without_address", json_true());
		status = options.follow ? print_json_line(j) : print_json(j);
	} else if (token != 0 || options.follow) {
		/* An empty line means that nobody leads. */
		print_bytes(token != 0 && text.size == 0 && options.follow ? bytes_of_text("-")
									   : text);
		putchar('\n');
		status = fflush(stdout) != 0 ? output_failed() : 0;
	} else if (is_unannounced) {
		say("%s: the election is held, but its leader has no published address; if this "
		    "persists, restart the leader that `chubby who` shows",
		    c->arguments[0]);
	} else {
		say("%s: nobody leads", c->arguments[0]);
	}
	chubby_contents_free(address);
	return status;
}

/* The leader that is known, or the next one. */
struct following {
	struct chubby_election *election; /* owned */
	struct chubby_contents address;
	uint64_t token;
};

static enum chubby_code leader_await(void *following, struct chubby_error *ret_error)
{
	struct following *f = following;

	return chubby_election_next_leader(f->election, f->token, -1, &f->address, &f->token,
					   ret_error);
}

static void leader_cancel(void *following)
{
	chubby_election_cancel(((struct following *)following)->election);
}

static int leaders_show(struct holding *h, struct following *f)
{
	const struct blocking next = {leader_await, leader_cancel, f};
	struct chubby_error e;
	bool complained = false;
	int status;

	if (chubby_election_new(h->cell, h->path, &f->election, &e) != CHUBBY_OK)
		return failure(&e);
	if (chubby_election_get_leader(f->election, &f->address, &f->token, &e) != CHUBBY_OK)
		return holder_failure(h, &e);
	status = leader_print(h->cli, &f->address, f->token, false);
	while (status == 0) {
		enum chubby_code code = holder_call(h, &next, &e);

		if (code == CHUBBY_OK)
			status = leader_print(h->cli, &f->address, f->token, false);
		else if (h->is_unread)
			status = 1;
		/* This session has no handle, so it outlasts any time without a master. */
		else if (code != CHUBBY_UNAVAILABLE)
			status = failure(&e);
		else if (!complained)
			say("%s; still following", e.message);
		complained = code != CHUBBY_OK;
	}
	return status;
}

static int follow(const struct cli *c)
{
	static const struct holder_options defaults = HOLDER_DEFAULTS;
	static char *const no_command[] = {NULL};
	struct following f = {0};
	struct holding h;
	int status = holder_begin(&h, c, &defaults, c->arguments[0], no_command, false);

	h.needs_reader = true;
	if (status == 0)
		status = leaders_show(&h, &f);
	chubby_election_free(f.election);
	return holder_end(&h, status);
}

static int leader_main(const struct cli *c)
{
	struct following f = {0};
	struct chubby_error e;
	struct chubby *cell;
	struct chubby_options o = cell_options(c);
	int status;

	if (options.follow)
		return follow(c);
	o.command = "chubby leader";
	status = cell_connect_with(&o, &cell);
	if (status != 0)
		return status;
	if (chubby_election_new(cell, c->arguments[0], &f.election, &e) != CHUBBY_OK ||
	    chubby_election_get_leader(f.election, &f.address, &f.token, &e) != CHUBBY_OK) {
		status = failure(&e);
	} else {
		status = leader_print(c, &f.address, f.token,
				      f.token == 0 &&
					      election_lacks_address(cell, c->arguments[0]));
		if (f.token == 0)
			status = EXIT_NOBODY;
	}
	chubby_election_free(f.election);
	chubby_disconnect(cell);
	return status;
}

const struct command command_leader = {
	.name = "leader",
	.group = "Recipes",
	.synopsis = "PATH",
	.summary = "print the address of an election's leader",
	.details = "The exit status is 1 if there is no leader. With --follow, an empty line\n"
		   "means that there is no leader.\n",
	.options = option_rows,
	.json_help = "print JSON; with --follow, one object on each line",
	.least = 1,
	.most = 1,
	.completes = {ARGUMENT_PATH},
	.run = leader_main,
};
