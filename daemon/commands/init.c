/*
 * Genesis: `chubbyd init` writes the cell's id, its members and their first incarnations, once.
 */
#include <errno.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/address.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/os/complain.h"
#include "replica/common/clock_watch.h"
#include "commands/commands.h"
#include "config/config.h"
#include "wire/path.h"

static const char init_text[] =
	"usage: chubbyd init --cell NAME --replica ID=CLIENT,PEER[,WEB] ... --out DIR\n"
	"\n"
	"Creates a data directory DIR/<id> for each replica of a new cell. Move each directory\n"
	"to its machine and start `chubbyd run` there. Run init only once: each run creates a\n"
	"different cell. Never replace a used data directory with a new one.\n"
	"\n"
	"  --cell NAME            cell name: 1 to 63 characters from a-z, 0-9, '-', '.', '_'\n"
	"  --replica 1=host:port,host:port[,host:port]\n"
	"                         a replica's ID (1 to 255) and its client, peer and web\n"
	"                         addresses. Repeat for each replica. The count must be odd:\n"
	"                         usually three or five, one for testing, at most nine\n"
	"  --out DIR              output directory, created if necessary\n";

void init_identity(const char *cell_name, uint32_t member_count, const struct store_member *members,
		   struct store_identity *ret_identity)
{
	struct store_identity id = {
		.member_count = member_count,
		.format = STORE_SCHEMA_VERSION,
	};

	CHECK(member_count >= 1 && member_count <= MEMBERS_MAX);
	snprintf(id.cell_name, sizeof(id.cell_name), "%s", cell_name);
	clock_random_bytes(&id.cell_id_high, sizeof(id.cell_id_high));
	clock_random_bytes(&id.cell_id_low, sizeof(id.cell_id_low));
	clock_random_bytes(id.handle_key, sizeof(id.handle_key));
	id.created_unix_ms = clock_wall_unix_ms();
	for (uint32_t i = 0; i < member_count; i++) {
		id.members[i] = members[i];
		clock_random_bytes(&id.members[i].incarnation, sizeof(struct incarnation));
	}
	*ret_identity = id;
}

static char *directory_of(const char *parent, const struct store_identity *identity, uint32_t i)
{
	return mem_format("%s/%u", parent, identity->members[i].replica.n);
}

static enum error find_free(const char *parent, const struct store_identity *identity,
			    char **ret_trouble)
{
	struct stat st;

	for (uint32_t i = 0; i < identity->member_count; i++) {
		char *directory = directory_of(parent, identity, i);
		bool there = stat(directory, &st) == 0;

		if (there)
			*ret_trouble = mem_format("%s is there already: a cell is made once",
						  directory);
		free(directory);
		if (there)
			return ERROR_EXISTS;
	}
	return ERROR_OK;
}

/* Makes all directories, or none:
 * what is left of half a cell would be in the way of the next try. */
static enum error make_all(const char *parent, const struct store_identity *identity,
			   char **ret_trouble)
{
	enum error e = ERROR_OK;
	uint32_t made = 0;

	while (e == ERROR_OK && made < identity->member_count) {
		struct store_identity own = *identity;
		char *directory = directory_of(parent, identity, made);

		own.self = identity->members[made].replica;
		own.incarnation = identity->members[made].incarnation;
		e = store_genesis_by_clock(directory, &own, ret_trouble);
		free(directory);
		made++;
	}
	/* The last one may belong to another process, which was faster. */
	if (e == ERROR_EXISTS || e == ERROR_BUSY)
		made--;
	while (e != ERROR_OK && made > 0) {
		char *directory = directory_of(parent, identity, --made);

		store_genesis_undo(directory);
		free(directory);
	}
	return e;
}

enum error init_directories(const char *parent, const struct store_identity *identity,
			    char **ret_trouble)
{
	bool is_new;
	enum error e;

	*ret_trouble = clock_start_trouble(0);
	if (*ret_trouble != NULL)
		return ERROR_INTERNAL;
	is_new = mkdir(parent, 0700) == 0;
	if (!is_new && errno != EEXIST) {
		*ret_trouble = mem_format("cannot make %s: %s", parent, strerror(errno));
		return ERROR_STORAGE_IO;
	}
	e = find_free(parent, identity, ret_trouble);
	if (e == ERROR_OK)
		e = make_all(parent, identity, ret_trouble);
	if (e != ERROR_OK && is_new)
		rmdir(parent);
	return e;
}

static int wrong_of(const char *program, const char *what)
{
	complain(program, "%s", what);
	return EXIT_USAGE;
}

static int wrong(const char *what)
{
	return wrong_of("chubbyd init", what);
}

static int not_understood(char *trouble)
{
	complain("chubbyd init", "%s; see --help", trouble);
	free(trouble);
	return EXIT_USAGE;
}

/* Copies an address. Refuses now what `run` would refuse later, when the cell cannot be made again.
 * `called` says that clients or other replicas connect to this address. */
static int copy_address(const char *program, char to[STORE_TEXT_MAX_BYTES], const char *whose,
			bool called, struct bytes from)
{
	struct address a;
	const char *trouble = from.size < STORE_TEXT_MAX_BYTES ? address_parse(from, &a)
							       : "it is longer than 255 bytes";

	if (trouble == NULL && called)
		trouble = address_call_trouble(&a);
	if (trouble != NULL) {
		complain(program, "the address for %s, \"%.*s\": %s", whose, (int)from.size,
			 (const char *)from.data, trouble);
		return EXIT_USAGE;
	}
	memcpy(to, from.data, from.size);
	to[from.size] = '\0';
	return 0;
}

/* Parses "1=127.0.0.1:7401,127.0.0.1:7501". */
static int parse_member(const char *program, const char *text, struct store_member *ret_member)
{
	static const char *const whose[] = {"clients", "the other replicas", "web pages"};
	struct store_member m = {0};
	char *to[3] = {m.address, m.peer_address, m.web_address};
	char *end;
	unsigned long id = strtoul(text, &end, 10);
	int part = 0;

	if (end == text || *end != '=' || id < 1 || id > REPLICA_ID_MAX)
		return wrong_of(program,
				"a replica is ID=HOST:PORT,HOST:PORT[,HOST:PORT], ID 1 to 255");
	for (const char *at = end + 1; part < 3; part++) {
		size_t size = strcspn(at, ",");
		int status = copy_address(program, to[part], whose[part], part < 2,
					  (struct bytes){(const uint8_t *)at, size});

		if (status != 0)
			return status;
		at += size;
		if (*at == '\0')
			break;
		at++;
	}
	if (part < 1 || part > 2)
		return wrong_of(program, "a replica is ID=HOST:PORT,HOST:PORT[,HOST:PORT]");
	m.replica.n = (uint32_t)id;
	*ret_member = m;
	return 0;
}

static bool is_same_place(const char *one, const char *other)
{
	struct address a, b;

	return address_parse(bytes_of_text(one), &a) == NULL &&
	       address_parse(bytes_of_text(other), &b) == NULL && address_equal(&a, &b);
}

/* Returns an address that two replicas must not share: two servers would want one port, or replicas
 * would take each other's messages. But clients may come to all replicas by one address, as behind
 * a load balancer; and the web pages of all may be at 127.0.0.1:7601, each on its machine. */
static const char *shared_address(const struct store_member *a, const struct store_member *b)
{
	const char *const ones[] = {a->address, a->peer_address, a->web_address};
	const char *const others[] = {b->address, b->peer_address, b->web_address};
	int kinds = a == b ? 3 : 2;

	for (int i = 0; i < kinds; i++) {
		for (int k = a == b ? i + 1 : 0; k < kinds; k++) {
			if ((a == b || i + k > 0) && is_same_place(ones[i], others[k]))
				return ones[i];
		}
	}
	return NULL;
}

static int refuse_shared(const char *program, const struct store_member *a,
			 const struct store_member *b, const char *address)
{
	if (a == b)
		complain(program,
			 "replica %u has the address %s twice: clients, the other replicas and "
			 "web pages need a port each",
			 a->replica.n, address);
	else
		complain(program, "replicas %u and %u have the same address, %s", b->replica.n,
			 a->replica.n, address);
	return EXIT_USAGE;
}

int init_member_add(const char *program, const char *text, struct store_member *members,
		    uint32_t *count)
{
	const char *shared;
	struct store_member m;
	int status = *count == MEMBERS_MAX ? wrong_of(program, "too many replicas")
					   : parse_member(program, text, &m);

	if (status != 0)
		return status;
	shared = shared_address(&m, &m);
	if (shared != NULL)
		return refuse_shared(program, &m, &m, shared);
	for (uint32_t i = 0; i < *count; i++) {
		if (replica_equal(members[i].replica, m.replica))
			return wrong_of(program, "two replicas have the same id");
		shared = shared_address(&m, &members[i]);
		if (shared != NULL)
			return refuse_shared(program, &m, &members[i], shared);
	}
	members[(*count)++] = m;
	return 0;
}

int command_init(int argc, char **argv)
{
	static const struct option options[] = {
		{"cell", required_argument, NULL, 'c'},
		{"replica", required_argument, NULL, 'r'},
		{"out", required_argument, NULL, 'o'},
		{"help", no_argument, NULL, 'h'},
		{NULL, 0, NULL, 0},
	};
	struct store_member members[MEMBERS_MAX];
	struct store_identity identity;
	const char *cell = NULL, *out = NULL;
	char *trouble = NULL;
	uint32_t count = 0;
	int c;

	opterr = 0;
	while ((c = getopt_long(argc, argv, "h", options, NULL)) != -1) {
		if (c == 'h') {
			fputs(init_text, stdout);
			return 0;
		}
		if (c == 'c')
			cell = optarg;
		else if (c == 'o')
			out = optarg;
		else if (c != 'r')
			return not_understood(option_trouble(argv, options));
		else if (init_member_add("chubbyd init", optarg, members, &count) != 0)
			return EXIT_USAGE;
	}
	if (cell == NULL || !path_cell_name_valid(bytes_of_text(cell)))
		return wrong("--cell NAME: 1..63 of a-z, 0-9, '-', '.', '_'");
	if (out == NULL || count == 0 || optind < argc)
		return wrong("say --replica for each replica, and --out DIR; see --help");
	if (count % 2 == 0)
		return wrong(INIT_EVEN_TEXT);
	init_identity(cell, count, members, &identity);
	if (init_directories(out, &identity, &trouble) != ERROR_OK) {
		complain("chubbyd init", "%s", trouble);
		free(trouble);
		return 1;
	}
	printf("cell %s: %u replicas in %s\n", cell, count, out);
	return 0;
}
