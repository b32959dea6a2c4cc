/* `chubby member` and `chubby upgrade`: show and change who belongs to the cell. */
#include "admin.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/address.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/os/place.h"

#define REPLY_MAX_BYTES ((size_t)1 << 20)
/* Pause before asking again. The master answers when a change is complete, but another one may be
 * under way before. */
#define AGAIN_NS (200 * NS_PER_MS)
#define LOOKUP_TIMEOUT_S 1
/* Time for a replica to report its version. */
#define VERSION_TIMEOUT_NS (3 * NS_PER_S)

static struct {
	bool learner, wait, standbys;
} options;

static const struct option_row option_rows[] = {
	OPTION_FLAG(options.learner, "learner",
		    "add the replica as a non-voter until it is promoted"),
	OPTION_FLAG(options.wait, "wait", "can-stop: wait until the answer is yes"),
	OPTION_FLAG(options.standbys, "standbys",
		    "can-stop: allow time for all standby connections"),
	{0},
};

/* One verb of `chubby member`. */
struct verb {
	const char *name;
	const char *arguments;
	int least, most;
	int (*run)(const struct cli *c, struct chubby_operator *o);
};

/* ---- asking the master ---------------------------------------------------------------------- */

/* Explains that a replica has this address already. Mostly the token of an admitted replica got
 * lost, and the master does not say what helps. */
static bool explain_known_address(const struct request *r, const char *why)
{
	static const char before[] = "replica ", after[] = " has this address";
	size_t size = strlen(why), around = sizeof(before) + sizeof(after) - 2;

	if (r->change_member.change != WIRE_MEMBER_ADD || size <= around ||
	    strncmp(why, before, sizeof(before) - 1) != 0 ||
	    strcmp(why + size - (sizeof(after) - 1), after) != 0)
		return false;
	say("%s; if it has not joined yet, `chubby member replace %.*s` prints a new token", why,
	    (int)(size - around), why + sizeof(before) - 1);
	return true;
}

/* Prints a refusal without the general text of its code, which would only confuse: a refusal
 * explains itself. */
static int refused(const struct request *r, const struct chubby_error *e)
{
	const char *general = error_text((enum error)e->code), *why = e->message;
	size_t size = strlen(general);

	if (e->code == CHUBBY_UNIMPLEMENTED) {
		say("the master still runs an older version, which knows no changes of members: "
		    "upgrade every replica, then say `chubby upgrade finish`");
		return error_exit_code((enum error)e->code);
	}
	if (explain_known_address(r, why))
		return error_exit_code((enum error)e->code);
	if (strncmp(why, general, size) == 0 && strncmp(why + size, ": ", 2) == 0)
		why += size + 2;
	else if (e->code != CHUBBY_BUSY) /* nobody holds a lock here */
		return failure(e);
	say("%s", why);
	return error_exit_code((enum error)e->code);
}

static int change(const struct cli *c, struct chubby_operator *o, const struct request *r,
		  struct replica_id *ret_replica)
{
	int64_t until_ns = clock_now_ns() + timeout_ms(c) * NS_PER_MS;
	struct reply reply = {0};
	struct chubby_error why;
	struct arena arena;
	enum error e;

	arena_init(&arena, REPLY_MAX_BYTES);
	for (;;) {
		const struct timespec pause = {.tv_nsec = AGAIN_NS};
		int64_t began_ns = clock_now_ns(), left_ns = until_ns - began_ns, took_ns;

		e = operator_call(o, r, false, left_ns > 0 ? left_ns : 1, &arena, &reply, &why);
		/* A further attempt that runs out of time would hide this refusal. */
		took_ns = clock_now_ns() - began_ns;
		if (e != ERROR_BUSY || left_ns - took_ns <= AGAIN_NS + took_ns)
			break;
		nanosleep(&pause, NULL);
		arena_release(&arena);
	}
	arena_release(&arena);
	if (e != ERROR_OK)
		return refused(r, &why);
	*ret_replica = reply.change_member.replica;
	return 0;
}

static int parse_replica(const char *text, struct replica_id *ret_replica)
{
	uint64_t n;

	if (!number_parse(text, &n) || n < 1 || n > REPLICA_ID_MAX) {
		say("\"%s\" is not a replica number; see `chubby member list`", text);
		return EXIT_USAGE;
	}
	ret_replica->n = (uint32_t)n;
	return 0;
}

/* Reads an address; "-" keeps what is there. */
static int parse_address(const char *text, struct bytes *ret_address)
{
	struct address a;
	const char *trouble;

	*ret_address = BYTES_NONE;
	if (strcmp(text, "-") == 0)
		return 0;
	trouble = address_parse(bytes_of_text(text), &a);
	if (trouble == NULL && a.port[strspn(a.port, "0")] == '\0')
		trouble = "a port is a number from 1 to 65535";
	if (trouble == NULL)
		trouble = address_call_trouble(&a);
	if (trouble != NULL) {
		say("the address \"%s\": %s", text, trouble);
		return EXIT_USAGE;
	}
	*ret_address = bytes_of_text(text);
	return 0;
}

static int parse_addresses(char **arguments, struct request *r)
{
	int status = parse_address(arguments[0], &r->change_member.address);
	struct address clients, peers;

	if (status == 0)
		status = parse_address(arguments[1], &r->change_member.peer_address);
	if (status != 0 || address_parse(r->change_member.address, &clients) != NULL ||
	    address_parse(r->change_member.peer_address, &peers) != NULL ||
	    !address_equal(&clients, &peers))
		return status;
	say("clients and the other replicas need a port each, and both are %s", arguments[0]);
	return EXIT_USAGE;
}

static int done(const struct cli *c, struct replica_id replica, const char *what)
{
	if (c->json)
		return print_json(
			json_pack("{s:i, s:s}", "replica", (int)replica.n, "change", what));
	printf("replica %u is %s\n", replica.n, what);
	return 0;
}

/* ---- list ----------------------------------------------------------------------------------- */

static const char *state_of(const struct wire_replica_status *s)
{
	static const char *const names[] = {
		[WIRE_REPLICA_UNKNOWN] = "silent",    [WIRE_REPLICA_STARTING] = "starting",
		[WIRE_REPLICA_FOLLOWER] = "follower", [WIRE_REPLICA_CANDIDATE] = "candidate",
		[WIRE_REPLICA_MASTER] = "master",     [WIRE_REPLICA_LOST] = "lost",
		[WIRE_REPLICA_FAILED] = "failed",
	};

	return (size_t)s->state < sizeof(names) / sizeof(names[0]) ? names[s->state] : "unknown";
}

static uint64_t behind(const struct reply *r, const struct wire_replica_status *s)
{
	uint64_t newest = 0;

	for (uint32_t i = 0; i < r->status.replica_count; i++) {
		if (r->status.replicas[i].chosen_slot > newest)
			newest = r->status.replicas[i].chosen_slot;
	}
	return newest - s->chosen_slot;
}

static json_t *json_of_members(const struct reply *r)
{
	json_t *list = json_array();

	for (uint32_t i = 0; i < r->status.replica_count; i++) {
		const struct wire_replica_status *s = &r->status.replicas[i];

		json_array_append_new(list,
				      json_pack("{s:i, s:b, s:s, s:o, s:o, s:I}", "replica",
						(int)s->id.n, "voting", s->voting, "state",
						state_of(s), "address", json_of_bytes(s->address),
						"peer_address", json_of_bytes(s->peer_address),
						"slots_behind", (json_int_t)behind(r, s)));
	}
	return list;
}

static const struct column columns[] = {
	{"REPLICA", 7, true, 0}, {"VOTES", 5, false, 1},   {"STATE", 9, false, 1},
	{"BEHIND", 6, true, 1},  {"CLIENTS", 0, false, 1}, {"PEERS", 0, false, 1},
};

static void print_members(const struct reply *r)
{
	struct table table;

	table_begin(&table, columns, sizeof(columns) / sizeof(columns[0]));
	for (uint32_t i = 0; i < r->status.replica_count; i++) {
		const struct wire_replica_status *s = &r->status.replicas[i];

		fprintf(table.rows, "%u\t%s\t%s\t%" PRIu64 "\t", s->id.n, s->voting ? "yes" : "no",
			state_of(s), behind(r, s));
		fprint_bytes(table.rows, s->address);
		fputc('\t', table.rows);
		fprint_bytes(table.rows, s->peer_address);
		fputc('\n', table.rows);
	}
	table_end(&table);
}

/* Asks the master, which knows most about the others. Only a master answers the first question. The
 * second goes to the server that answered it,
 * whose address need not be the one that the cell has. */
static int ask_members(const struct cli *c, struct chubby_operator *o, struct arena *arena,
		       struct reply *ret_reply)
{
	struct request find = {.kind = MESSAGE_LIST_SESSIONS}, status = {.kind = MESSAGE_STATUS};
	int result;

	find.list_sessions.limit = 1;
	result = operator_ask(c, o, &find, arena, ret_reply);
	if (result != 0)
		return result;
	arena_release(arena);
	return operator_ask(c, o, &status, arena, ret_reply);
}

static int list(const struct cli *c, struct chubby_operator *o)
{
	struct reply reply = {0};
	struct arena arena;
	int status = ask_members(c, o, &arena, &reply);

	if (status == 0 && c->json)
		status = print_json(json_of_members(&reply));
	else if (status == 0)
		print_members(&reply);
	arena_release(&arena);
	return status;
}

/* ---- one replica under two names ------------------------------------------------------------ */

/* Looks an address up. One that is not found now has no places. */
static void places_of(struct bytes address, struct names_found *ret_found)
{
	struct address a;

	ret_found->count = 0;
	if (address_parse(address, &a) == NULL)
		places_find(&a, LOOKUP_TIMEOUT_S, ret_found);
	for (uint32_t i = 0; i < ret_found->count; i++)
		place_unmap(&ret_found->places[i]);
}

static bool share_a_place(const struct names_found *a, const struct names_found *b)
{
	char one[PLACE_TEXT_BYTES], other[PLACE_TEXT_BYTES];

	for (uint32_t i = 0; i < a->count; i++) {
		place_format(&a->places[i], one);
		for (uint32_t k = 0; k < b->count; k++) {
			place_format(&b->places[k], other);
			if (strcmp(one, other) == 0)
				return true;
		}
	}
	return false;
}

/* Refuses a new address that is another name for one of this member. The master refuses the same
 * spelling, but looks up no names. */
static int refuse_alias_of(const struct wire_replica_status *s, const struct bytes wanted[2],
			   const struct names_found found[2])
{
	const struct bytes known[] = {s->address, s->peer_address};

	for (int k = 0; k < 2; k++) {
		struct names_found member;

		places_of(known[k], &member);
		for (int i = 0; i < 2; i++) {
			if (bytes_equal(wanted[i], known[k]) || !share_a_place(&found[i], &member))
				continue;
			say("%.*s is another name for %.*s, which replica %u has",
			    (int)wanted[i].size, (const char *)wanted[i].data, (int)known[k].size,
			    (const char *)known[k].data, s->id.n);
			return EXIT_USAGE;
		}
	}
	return 0;
}

static int refuse_aliases(const struct cli *c, struct chubby_operator *o, const struct request *r)
{
	const struct bytes wanted[] = {r->change_member.address, r->change_member.peer_address};
	struct names_found found[2];
	struct reply members = {0};
	struct arena arena;
	int status;

	places_of(wanted[0], &found[0]);
	places_of(wanted[1], &found[1]);
	if (found[0].count + found[1].count == 0)
		return 0;
	if (share_a_place(&found[0], &found[1])) {
		say("clients and the other replicas need a port each, and both addresses are one");
		return EXIT_USAGE;
	}
	status = ask_members(c, o, &arena, &members);
	for (uint32_t i = 0; status == 0 && i < members.status.replica_count; i++) {
		const struct wire_replica_status *s = &members.status.replicas[i];

		if (!replica_equal(s->id, r->change_member.replica))
			status = refuse_alias_of(s, wanted, found);
	}
	arena_release(&arena);
	return status;
}

/* ---- add, replace --------------------------------------------------------------------------- */

static void token_format(const uint8_t token[WIRE_INCARNATION_BYTES], char ret_text[33])
{
	static const char digits[] = "0123456789abcdef";

	for (size_t i = 0; i < WIRE_INCARNATION_BYTES; i++) {
		ret_text[2 * i] = digits[token[i] >> 4];
		ret_text[2 * i + 1] = digits[token[i] & 15];
	}
	ret_text[2 * (size_t)WIRE_INCARNATION_BYTES] = '\0';
}

/* Returns the servers that can answer the new replica; the caller frees the text. */
static char *servers_but(const struct reply *r, struct replica_id newcomer)
{
	struct buffer text;
	char *ret;

	buffer_init(&text, REPLY_MAX_BYTES);
	for (uint32_t i = 0; i < r->status.replica_count; i++) {
		const struct wire_replica_status *s = &r->status.replicas[i];
		bool fits = true;

		if (replica_equal(s->id, newcomer) || s->state == WIRE_REPLICA_UNKNOWN)
			continue;
		if (text.size > 0)
			fits = buffer_append(&text, bytes_of_text(","));
		fits = fits && buffer_append(&text, s->address);
		CHECK(fits);
	}
	ret = bytes_to_text(buffer_view(&text));
	buffer_release(&text);
	return ret;
}

static int show_join(const struct cli *c, struct chubby_operator *o, struct replica_id newcomer,
		     const char *token)
{
	struct reply reply = {0};
	struct arena arena;
	int status = ask_members(c, o, &arena, &reply);
	char *servers, *command;

	if (status != 0) {
		arena_release(&arena);
		return status;
	}
	servers = servers_but(&reply, newcomer);
	command = mem_format("chubbyd join --data DIR --from %s --token %s", servers, token);
	if (c->json)
		status = print_json(json_pack("{s:i, s:s, s:s, s:s}", "replica", (int)newcomer.n,
					      "token", token, "from", servers, "command", command));
	else
		printf("replica %u may join. On its machine, with a directory of your choice:\n\n"
		       "  %s\n"
		       "  chubbyd run --data DIR\n\n"
		       "The token works once.%s\n",
		       newcomer.n, command,
		       options.learner ? " The replica gets no vote before `chubby member promote`."
				       : " The replica gets its vote when it has caught up.");
	free(command);
	free(servers);
	arena_release(&arena);
	return status;
}

static int admit(const struct cli *c, struct chubby_operator *o, struct request *r)
{
	uint8_t token[WIRE_INCARNATION_BYTES];
	char text[2 * WIRE_INCARNATION_BYTES + 1];
	struct replica_id replica;
	int status = refuse_aliases(c, o, r);

	if (status != 0)
		return status;
	clock_random_bytes(token, sizeof(token));
	token_format(token, text);
	r->kind = MESSAGE_CHANGE_MEMBER;
	r->change_member.change = WIRE_MEMBER_ADD;
	r->change_member.token = (struct bytes){token, sizeof(token)};
	r->change_member.stays_learner = options.learner;
	status = change(c, o, r, &replica);
	r->change_member.token = BYTES_NONE;
	return status != 0 ? status : show_join(c, o, replica, text);
}

static int add(const struct cli *c, struct chubby_operator *o)
{
	struct request r = {0};
	int status = parse_addresses(c->arguments + 1, &r);

	return status != 0 ? status : admit(c, o, &r);
}

/* Replaces a replica: with addresses by another machine,
 * without them by another disk of the same one. */
static int replace(const struct cli *c, struct chubby_operator *o)
{
	struct request r = {0};
	struct replica_id old;
	int status = parse_replica(c->arguments[1], &old);

	if (status == 0 && c->argument_count == 3) {
		say("a new machine needs two addresses: one for clients, one for the other "
		    "replicas");
		return EXIT_USAGE;
	}
	if (status == 0 && c->argument_count == 4) {
		r.change_member.replaces = old;
		status = parse_addresses(c->arguments + 2, &r);
	} else {
		r.change_member.replica = old;
	}
	return status != 0 ? status : admit(c, o, &r);
}

/* ---- the rest ------------------------------------------------------------------------------- */

static int simple(const struct cli *c, struct chubby_operator *o, enum wire_member_change which,
		  const char *what)
{
	struct request r = {.kind = MESSAGE_CHANGE_MEMBER};
	struct replica_id replica = {0};
	int status = parse_replica(c->arguments[1], &r.change_member.replica);

	r.change_member.change = which;
	if (status == 0 && which == WIRE_MEMBER_ADDRESS)
		status = parse_addresses(c->arguments + 2, &r);
	if (status == 0)
		status = refuse_aliases(c, o, &r);
	if (status == 0)
		status = change(c, o, &r, &replica);
	return status != 0 ? status : done(c, replica, what);
}

static int promote(const struct cli *c, struct chubby_operator *o)
{
	return simple(c, o, WIRE_MEMBER_PROMOTE, "a voter");
}

/* The request names the member's address too. It may be sent again after the removal, when a new
 * member has got the number. */
static int removal(const struct cli *c, struct chubby_operator *o)
{
	struct request r = {.kind = MESSAGE_CHANGE_MEMBER,
			    .change_member.change = WIRE_MEMBER_REMOVE};
	struct reply members = {0};
	struct replica_id replica = {0};
	struct arena arena;
	int status = parse_replica(c->arguments[1], &r.change_member.replica);

	if (status != 0)
		return status;
	status = ask_members(c, o, &arena, &members);
	for (uint32_t i = 0; status == 0 && i < members.status.replica_count; i++) {
		if (replica_equal(members.status.replicas[i].id, r.change_member.replica))
			r.change_member.peer_address = members.status.replicas[i].peer_address;
	}
	if (status == 0)
		status = change(c, o, &r, &replica);
	arena_release(&arena);
	return status != 0 ? status
			   : done(c, replica, "no member any more: it may be switched off");
}

static int move(const struct cli *c, struct chubby_operator *o)
{
	return simple(c, o, WIRE_MEMBER_ADDRESS, "expected at its new address");
}

static int ask_can_stop(const struct cli *c, struct chubby_operator *o)
{
	struct replica_id replicas[MEMBERS_MAX] = {0};
	const uint32_t count = (uint32_t)c->argument_count - 1;
	int status = 0;

	for (uint32_t i = 0; i < count && status == 0; i++)
		status = parse_replica(c->arguments[i + 1], &replicas[i]);
	return status != 0 ? status
			   : can_stop(c, o, replicas, count, options.wait, options.standbys);
}

static const struct verb verbs[] = {
	{"list", "", 1, 1, list},
	{"add", " CLIENTS PEERS", 3, 3, add},
	{"promote", " REPLICA", 2, 2, promote},
	{"remove", " REPLICA", 2, 2, removal},
	{"replace", " REPLICA [CLIENTS PEERS]", 2, 4, replace},
	{"address", " REPLICA CLIENTS PEERS", 4, 4, move},
	{"can-stop", " REPLICA…", 2, 1 + MEMBERS_MAX, ask_can_stop},
};

#define VERB_COUNT (sizeof(verbs) / sizeof(verbs[0]))

static int run(const struct cli *c, const struct verb *v)
{
	struct chubby_operator *o;
	int status = operator_connect(c, &o);

	if (status != 0)
		return status;
	status = v->run(c, o);
	operator_close(o);
	return status;
}

static int member_main(const struct cli *c)
{
	const char *word = c->argument_count > 0 ? c->arguments[0] : "list";
	const char *names[VERB_COUNT], *found[SUGGESTIONS_MAX];
	char meant[160];

	for (size_t i = 0; i < VERB_COUNT; i++) {
		const struct verb *v = &verbs[i];

		names[i] = v->name;
		if (strcmp(word, v->name) != 0)
			continue;
		if (c->argument_count > 0 &&
		    (c->argument_count < v->least || c->argument_count > v->most)) {
			say("usage: chubby member %s%s", v->name, v->arguments);
			return EXIT_USAGE;
		}
		if ((options.wait || options.standbys) && v->run != ask_can_stop) {
			say("--%s is only for can-stop", options.wait ? "wait" : "standbys");
			return EXIT_USAGE;
		}
		return run(c, v);
	}
	suggestions_format(found, suggest(word, names, VERB_COUNT, found), "", meant,
			   sizeof(meant));
	say("chubby member knows list, add, promote, remove, replace, address and can-stop, "
	    "not \"%s\"%s",
	    word, meant);
	return EXIT_USAGE;
}

/* A master checks that no replica is older than itself, but not that it is the newest. An old
 * master would therefore report success without enabling anything. Replicas that do not answer here
 * are left to the master's check. Equally old replicas are not refused, because their own upgrade
 * may still need finishing. */
static int refuse_mixed_versions(const struct cli *c, struct chubby_operator *o, bool *ret_all_old)
{
	struct asked asked[ASKED_MAX];
	const uint32_t count = status_ask(c, o, VERSION_TIMEOUT_NS, asked);
	struct version_range range;

	(void)status_members(asked, count);
	range = status_versions(asked, count);
	if (range.oldest != range.newest)
		say("replica %u still runs an older version (%.*s) than replica %u (%.*s): upgrade "
		    "it, then run `chubby upgrade finish` again",
		    range.oldest->id.n, (int)range.oldest->version.size,
		    (const char *)range.oldest->version.data, range.newest->id.n,
		    (int)range.newest->version.size, (const char *)range.newest->version.data);
	*ret_all_old = range.newest != NULL && status_is_older_than_tool(range.newest);
	status_release(asked, count);
	return range.oldest != range.newest ? error_exit_code(ERROR_GUARD_FAILED) : 0;
}

static int finish_upgrade(const struct cli *c, struct chubby_operator *o)
{
	struct request r = {.kind = MESSAGE_CHANGE_MEMBER};
	struct replica_id nobody;
	bool all_old = false;
	int status = 0;

	r.change_member.change = WIRE_MEMBER_FINISH_UPGRADE;
	if (c->argument_count == 2)
		status = parse_replica(c->arguments[1], &r.change_member.replica);
	if (status == 0)
		status = refuse_mixed_versions(c, o, &all_old);
	if (status == 0)
		status = change(c, o, &r, &nobody);
	if (status == 0 && all_old)
		say("the replicas run an older version than this tool: to enable newer features, "
		    "upgrade them, then run `chubby upgrade finish` again");
	if (status == 0 && c->json)
		return print_json(json_pack("{s:b}", "finished", 1));
	if (status == 0)
		printf("the upgrade is finished: the cell uses all features of the version that "
		       "its replicas run, and older versions refuse its directories\n");
	return status;
}

static int upgrade_main(const struct cli *c)
{
	static const struct verb finish = {"finish", " [REPLICA]", 1, 2, finish_upgrade};

	if (strcmp(c->arguments[0], finish.name) == 0)
		return run(c, &finish);
	say("chubby upgrade knows \"finish\" only, not \"%s\"", c->arguments[0]);
	return EXIT_USAGE;
}

static const struct word verb_words[] = {
	{.name = "list", .help = "list the cell's replicas"},
	{.name = "add", .help = "add a replica"},
	{.name = "promote", .help = "give a replica its vote"},
	{.name = "remove", .help = "take a replica out of the cell"},
	{.name = "replace", .help = "replace a replica's machine or disk"},
	{.name = "address", .help = "say where a replica is now"},
	{.name = "can-stop", .help = "check whether replicas can stop safely"},
	{0},
};

const struct command command_member = {
	.name = "member",
	.group = "Cell",
	.synopsis = "[VERB …]",
	.summary = "list, add, replace or remove replicas",
	.details = "  list                          list the replicas (default)\n"
		   "  add CLIENTS PEERS             add a replica; print its join command\n"
		   "  promote REPLICA               make a learner a voting member\n"
		   "  remove REPLICA                remove a replica from the cell\n"
		   "  replace REPLICA CLIENTS PEERS replace a replica with a new machine\n"
		   "  replace REPLICA               readmit a machine that has a new disk\n"
		   "  address REPLICA CLIENTS PEERS change a replica's addresses\n"
		   "  can-stop REPLICA…             exit with 0 if stopping them is safe\n"
		   "\n"
		   "CLIENTS and PEERS are the HOST:PORT addresses that clients and other\n"
		   "replicas connect to. With `address`, \"-\" leaves an address unchanged. A\n"
		   "change that would leave the cell without a quorum is rejected.\n"
		   "\n"
		   "For the instances of a registered service, see `chubby members`.\n",
	.options = option_rows,
	.most = 1 + MEMBERS_MAX,
	.verbs = verb_words,
	.run = member_main,
};

static const struct word upgrade_words[] = {
	{.name = "finish", .help = "use new formats: there is no way back"},
	{0},
};

const struct command command_upgrade = {
	.name = "upgrade",
	.group = "Cell",
	.synopsis = "finish [REPLICA]",
	.summary = "finalize a rolling upgrade and enable new features",
	.details = "Until you run this command, any replica can be downgraded. Afterwards,\n"
		   "older versions cannot open the data directories. The command fails if a\n"
		   "replica runs an older version or is unreachable. To skip a replica that\n"
		   "is permanently lost, specify it as REPLICA.\n",
	.least = 1,
	.most = 2,
	.verbs = upgrade_words,
	.run = upgrade_main,
};
