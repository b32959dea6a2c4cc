/* The commands in one table, and what --help says about them. */
#include "common/cli.h"

#include <string.h>

/* Columns that a synopsis may take in the overview, beside its summary. */
#define SYNOPSIS_COLUMNS 26u
#define NAME_COLUMNS 8

#define WHEN_DETAILS                                                                               \
	"WHEN is 03:12 (the last such local time), 03:12:45.250, 2026-11-21T04:05\n"               \
	"with or without a zone, @UNIXSECONDS, or 2h for two hours ago.\n"

static int command_help(const struct cli *c);

static const struct command commands[] = {
	{
		.name = "lock",
		.group = "Locks",
		.synopsis = "PATH [-- COMMAND…]",
		.summary = "run a command under a lock, or hold it until interrupted",
		.details =
			"Creates the node if there is none. The command finds CHUBBY_LOCK_PATH,\n"
			"CHUBBY_SEQUENCER, CHUBBY_FENCE_NAME and CHUBBY_FENCING_TOKEN; it gets\n"
			"every signal that this process gets, and its exit status is passed on\n"
			"(if a signal killed it, this process dies by the same one). If the lock\n"
			"may be lost, the command and what it started get SIGTERM, later\n"
			"SIGKILL, and the status is 76. If the command was stopped, the lock is\n"
			"kept until all that it started has exited. There is no limit to the wait\n"
			"for the lock, and one of ten seconds for the cell; --timeout sets both.\n"
			"Without a command the lock is released when the process that started\n"
			"this one exits, unless nohup, setsid or --outlive-parent keeps it.\n"
			"With --slots PATH is a directory with N locks, and the command gets one\n"
			"of them: CHUBBY_SLOT is its number. All users must name the same N.\n",
		.takes = TAKES_TRY | TAKES_SHARED | TAKES_SLOTS | TAKES_OWNER | TAKES_LOCK_DELAY |
			 TAKES_LEASE | TAKES_KILL_AFTER | TAKES_ONCE | TAKES_NO_DEADLOCK |
			 TAKES_COMMAND,
		.least = 1,
		.most = -1,
		.first = ARGUMENT_PATH,
		.then = ARGUMENT_COMMAND_LINE,
		.run = command_lock,
	},
	{
		.name = "locks",
		.group = "Locks",
		.synopsis = "[PATH]",
		.summary = "who holds which lock, and who waits",
		.details = "With PATH only that node and what is below it; exit status 2 if there\n"
			   "is no such node.\n",
		.takes = TAKES_ALL,
		.least = 0,
		.most = 1,
		.first = ARGUMENT_PATH,
		.run = command_locks,
	},
	{
		.name = "who",
		.group = "Locks",
		.synopsis = "PATH",
		.summary = "who holds this one lock, and who waits for it",
		.details =
			"Exit status 0 if somebody holds it, 1 if nobody does, 2 if there is no\n"
			"such node, 69 if the cell does not answer. With --at: all who held it\n"
			"at that time, or else the holder before; 03:12 is a whole minute. Then\n"
			"the status is 4 if the history does not reach back so far.\n" WHEN_DETAILS,
		.takes = TAKES_AT,
		.least = 1,
		.most = 1,
		.first = ARGUMENT_PATH,
		.run = command_who,
	},
	{
		.name = "history",
		.group = "Locks",
		.synopsis = "PATH",
		.summary = "who has held this lock, and how each hold ended",
		.details =
			"The latest hold comes first. The node may be gone. A message says how\n"
			"far the history reaches back. Exit status 2 if neither the cell nor its\n"
			"history knows the path, 4 before `chubby upgrade finish`.\n" WHEN_DETAILS,
		.takes = TAKES_SINCE,
		.least = 1,
		.most = 1,
		.first = ARGUMENT_PATH,
		.run = command_history,
	},
	{
		.name = "deadlocks",
		.group = "Locks",
		.synopsis = "",
		.summary = "which sessions wait for each other in a cycle",
		.details =
			"Names their hosts, processes and locks, and says what to do. Exit status\n"
			"0 if there is no deadlock, 1 if there is one. `chubby locks --graph`\n"
			"shows all waits.\n",
		.least = 0,
		.most = 0,
		.run = command_deadlocks,
	},
	{
		.name = "revoke",
		.group = "Locks",
		.synopsis = "PATH",
		.summary = "take this lock away from who holds it",
		.details =
			"Shows the holders and asks before. The holder is notified at once, with\n"
			"the reason; `chubby lock` stops its command. Others get the lock after\n"
			"the lock-delay, so that what the holder still sends can arrive. Exit\n"
			"status 1 if nobody holds it, or you said no.\n",
		.takes = TAKES_REVOKE,
		.least = 1,
		.most = 1,
		.first = ARGUMENT_PATH,
		.run = command_revoke,
	},
	{
		.name = "check",
		.group = "Locks",
		.synopsis = "SEQUENCER",
		.summary = "is the sequencer's lock still held?",
		.details = "Exit status 0 if it is, 3 if it is not.\n",
		.least = 1,
		.most = 1,
		.run = command_check,
	},
	{
		.name = "fence",
		.group = "Locks",
		.synopsis = "install|show|read|write …",
		.summary = "make storage refuse a holder that lost its lock",
		.details =
			"  install URL  put the fence into a database; safe to repeat\n"
			"  show KIND    print its script: postgresql, mariadb, sqlite or redis\n"
			"  read FILE    show the token to the file's fence, then print the file\n"
			"  write FILE   the same, then replace the file with standard input\n"
			"\n"
			"URL is postgresql://USER@HOST:PORT/DATABASE, mariadb://…, redis://… or\n"
			"sqlite:PATH. The database's own client does the work, and finds the\n"
			"password as always: PGPASSWORD, MYSQL_PWD, REDISCLI_AUTH. FILE.fence\n"
			"keeps the largest token; exit status 3 if yours is smaller. A file\n"
			"remembers its lock, and takes only the token of that one. The rule:\n"
			"first the fence, then read, then write. No cell needs to run.\n",
		.takes = TAKES_TOKEN,
		.least = 2,
		.most = 2,
		.first = ARGUMENT_FENCE,
		.then = ARGUMENT_FENCE,
		.run = command_fence,
	},
	{
		.name = "ls",
		.group = "Nodes",
		.synopsis = "[PATH]",
		.summary = "list a directory",
		.details = "Without PATH: the cell's root. Directories end with \"/\".\n",
		.takes = TAKES_LONG,
		.least = 0,
		.most = 1,
		.first = ARGUMENT_PATH,
		.run = command_ls,
	},
	{
		.name = "watch",
		.group = "Nodes",
		.synopsis = "PATH… [-- COMMAND…]",
		.summary = "show each change, or run a command for it",
		.details =
			"Prints a line for each file or directory that is created, written or\n"
			"deleted at PATH, or directly in it, with the new contents if they fit on\n"
			"a line. PATH need not exist yet. With COMMAND it runs that instead, with\n"
			"the new contents on its standard input, and CHUBBY_EVENT, CHUBBY_PATH,\n"
			"CHUBBY_REVISION and CHUBBY_MISSED in its environment. Changes that were\n"
			"overwritten before they could be read are counted as missed. Goes on\n"
			"when the master changes, until it is interrupted. With --now and a\n"
			"command it is configuration that reloads by itself.\n",
		.takes = TAKES_WATCH,
		.least = 1,
		.most = -1,
		.first = ARGUMENT_PATH,
		.then = ARGUMENT_PATH,
		.run = command_watch,
	},
	{
		.name = "cat",
		.group = "Nodes",
		.synopsis = "PATH",
		.summary = "print a file's contents",
		.details = "",
		.least = 1,
		.most = 1,
		.first = ARGUMENT_PATH,
		.run = command_cat,
	},
	{
		.name = "put",
		.group = "Nodes",
		.synopsis = "PATH [VALUE|-]",
		.summary = "write a file, making it if there is none",
		.details = "With \"-\", or without a value, the contents come from standard input\n"
			   "(at most 256 KiB). Put a variable between quotation marks: without a\n"
			   "value, and with nothing to read, the contents stay. Write -- before a\n"
			   "value that begins with \"-\" and is no number: chubby put PATH -- -x\n",
		.takes = TAKES_GENERATION,
		.least = 1,
		.most = 2,
		.first = ARGUMENT_PATH,
		.run = command_put,
	},
	{
		.name = "mkdir",
		.group = "Nodes",
		.synopsis = "PATH",
		.summary = "make a directory",
		.details = "",
		.takes = TAKES_PARENTS,
		.least = 1,
		.most = 1,
		.first = ARGUMENT_PATH,
		.run = command_mkdir,
	},
	{
		.name = "rm",
		.group = "Nodes",
		.synopsis = "PATH",
		.summary = "remove a file, or an empty directory",
		.details =
			"With -r nodes are removed in batches, children first. A node whose lock\n"
			"is held stays, with the directories above it: then the status is 1.\n",
		.takes = TAKES_RECURSIVE,
		.least = 1,
		.most = 1,
		.first = ARGUMENT_PATH,
		.run = command_rm,
	},
	{
		.name = "stat",
		.group = "Nodes",
		.synopsis = "PATH",
		.summary = "show a node's metadata",
		.details = "",
		.least = 1,
		.most = 1,
		.first = ARGUMENT_PATH,
		.run = command_stat,
	},
	{
		.name = "acl",
		.group = "Nodes",
		.synopsis = "get|set|check PATH",
		.summary = "who may read and write a node, and why",
		.details = "  get PATH                the names of its ACLs\n"
			   "  set PATH --write ACL    change some of them; the others stay\n"
			   "  check PATH [PRINCIPAL]  what you may do with it, or somebody else\n"
			   "\n"
			   "An ACL is a file in /ls/CELL/acl, with a principal on each line.\n",
		.takes = TAKES_ACL,
		.least = 2,
		.most = 3,
		.first = ARGUMENT_ACL_VERB,
		.then = ARGUMENT_PATH,
		.run = command_acl,
	},
	{
		.name = "multi",
		.group = "Nodes",
		.synopsis = "GUARD… [--] OPERATION… | -",
		.summary = "conditions and changes in one instant: all or nothing",
		.details = "Guards\n"
			   "  exists PATH            there is such a node\n"
			   "  absent PATH            there is none\n"
			   "  generation PATH N      of its contents, as `chubby stat` shows it\n"
			   "  holder PATH SESSION    that session holds the lock\n"
			   "  token PATH N           the lock is held with this fencing token\n"
			   "Operations\n"
			   "  create PATH CONTENTS   a new file\n"
			   "  create-numbered PREFIX CONTENTS\n"
			   "                         the same, with a number behind PREFIX that\n"
			   "                         is larger than all before; prints the path\n"
			   "  mkdir PATH             a new directory\n"
			   "  write PATH CONTENTS    of a file that is there\n"
			   "  delete PATH            a file, or an empty directory\n"
			   "\n"
			   "At most 64, guards first. With \"-\" they come from standard input,\n"
			   "one in each line, words quoted if need be: 'literally', or with\n"
			   "escapes, \"\\n \\t \\\" \\\\ \\xHH\". Lines that begin with # are\n"
			   "ignored. CONTENTS of \"-\" on the command line is standard input.\n"
			   "If one fails, nothing is done, and a message names it; the status is\n"
			   "1 for a guard or a conflict, 2 if a node is not found.\n",
		.takes = TAKES_WORDS,
		.least = 1,
		.most = -1,
		.first = ARGUMENT_MULTI,
		.then = ARGUMENT_MULTI,
		.run = command_multi,
	},
	{
		.name = "elect",
		.group = "Recipes",
		.synopsis = "PATH [-- COMMAND…]",
		.summary = "wait to be the leader, then run a command",
		.details =
			"Candidates lead one after the other, in the order in which they came.\n"
			"While this one leads, `chubby leader PATH` shows its address. The leader\n"
			"holds the lock of the directory PATH, and all else is as with `chubby\n"
			"lock`: signals, the command's environment, and status 76 if the lead is\n"
			"lost. Without a command it leads until it is interrupted.\n",
		.takes = TAKES_TRY | TAKES_ADDRESS | TAKES_LOCK_DELAY | TAKES_LEASE |
			 TAKES_KILL_AFTER | TAKES_COMMAND,
		.least = 1,
		.most = -1,
		.first = ARGUMENT_PATH,
		.then = ARGUMENT_COMMAND_LINE,
		.run = command_elect,
	},
	{
		.name = "leader",
		.group = "Recipes",
		.synopsis = "PATH",
		.summary = "print the address of an election's leader",
		.details =
			"Exit status 1 if nobody leads. With --follow an empty line says that.\n",
		.takes = TAKES_FOLLOW,
		.least = 1,
		.most = 1,
		.first = ARGUMENT_PATH,
		.run = command_leader,
	},
	{
		.name = "queue",
		.group = "Recipes",
		.synopsis = "put|take|list PATH …",
		.summary = "jobs that stay until a worker has finished them",
		.details =
			"  put PATH VALUE|-      add a job, up to 256 KiB; \"-\": standard input\n"
			"  take PATH -- COMMAND  wait for the oldest free job; run the command\n"
			"  take PATH             the same, but print the job and remove it\n"
			"  list PATH             the jobs, oldest first\n"
			"\n"
			"The command gets the job on its standard input, and runs under the\n"
			"job's lock, as with `chubby lock`. If it exits with status 0, the job is\n"
			"removed. If it fails, or the worker dies or gets a stop signal, the job\n"
			"goes back to the queue. Status 75: no job came in time. Status 76: the\n"
			"lock was lost, and another worker may do the job again. Only `take` has\n"
			"lock options.\n",
		.takes = TAKES_TRY | TAKES_LOCK_DELAY | TAKES_LEASE | TAKES_KILL_AFTER |
			 TAKES_COMMAND | TAKES_VERB,
		.least = 2,
		.most = -1,
		.first = ARGUMENT_QUEUE_VERB,
		.then = ARGUMENT_PATH,
		.run = command_queue,
	},
	{
		.name = "barrier",
		.group = "Recipes",
		.synopsis = "PATH N",
		.summary = "wait until N participants have arrived",
		.details =
			"Then these N exit with status 0, and the barrier is closed for the next\n"
			"ones. N is 1 to 1000, and the same for all who wait together. A\n"
			"participant that was interrupted does not count, nor does a dead one\n"
			"after its lease. Exit status 75 if too few came within --timeout.\n",
		.takes = TAKES_LEASE | TAKES_WAIT,
		.least = 2,
		.most = 2,
		.first = ARGUMENT_PATH,
		.run = command_barrier,
	},
	{
		.name = "status",
		.group = "Cell",
		.synopsis = "",
		.summary = "replicas, master, and how many more may fail",
		.details =
			"Asks every server of the list, then the replicas that the answers name;\n"
			"each has 1.5 seconds to answer, or --timeout. Exit status 69 if there\n"
			"is no master.\n",
		.least = 0,
		.most = 0,
		.run = command_status,
	},
	{
		.name = "doctor",
		.group = "Cell",
		.synopsis = "",
		.summary = "what is wrong, or soon will be, and what to do",
		.details =
			"Looks at redundancy, versions, clocks, disks, open files, certificates,\n"
			"names and damaged files of all replicas, and at this machine's clock.\n"
			"Exit status 0 if nothing is wrong, 1 if something is, 69 if no replica\n"
			"answers.\n",
		.least = 0,
		.most = 0,
		.run = command_doctor,
	},
	{
		.name = "sessions",
		.group = "Cell",
		.synopsis = "",
		.summary = "list the sessions of the cell",
		.details = "LEFT is the rest of the lease, if the client is not heard again.\n",
		.least = 0,
		.most = 0,
		.run = command_sessions,
	},
	{
		.name = "session",
		.group = "Cell",
		.synopsis = "end ID",
		.summary = "end a session; its locks are free after their lock-delay",
		.details =
			"Its waiting calls end, and its ephemeral nodes are removed. Exit status\n"
			"2 if there is no such session.\n",
		.least = 2,
		.most = 2,
		.first = ARGUMENT_SESSION_VERB,
		.then = ARGUMENT_SESSION_ID,
		.run = command_session,
	},
	{
		.name = "history-limits",
		.group = "Cell",
		.synopsis = "",
		.summary = "show or set how much history of locks the cell keeps",
		.details =
			"Limits that are not named stay as they are. A lower limit erases holds\n"
			"for ever, so the command asks before. Exit status 1 if you said no.\n",
		.takes = TAKES_LIMITS,
		.least = 0,
		.most = 0,
		.run = command_history_limits,
	},
	{
		.name = "member",
		.group = "Cell",
		.synopsis = "[VERB …]",
		.summary = "who belongs to the cell; replicas come, move and leave",
		.details =
			"  list                          the same as without a verb\n"
			"  add CLIENTS PEERS             admit a new replica; prints how it joins\n"
			"  promote REPLICA               give it a vote\n"
			"  remove REPLICA                take it out\n"
			"  replace REPLICA CLIENTS PEERS a new machine replaces it\n"
			"  replace REPLICA               the same machine with a new disk\n"
			"  address REPLICA CLIENTS PEERS where it is from now on\n"
			"\n"
			"CLIENTS and PEERS are HOST:PORT: where clients and where the other\n"
			"replicas reach it; with `address`, \"-\" keeps one. A change that would\n"
			"leave the cell without a working majority is refused.\n",
		.takes = TAKES_LEARNER,
		.least = 0,
		.most = 4,
		.first = ARGUMENT_MEMBER_VERB,
		.run = command_member,
	},
	{
		.name = "upgrade",
		.group = "Cell",
		.synopsis = "finish [REPLICA]",
		.summary = "use new formats, once every replica runs the new version",
		.details =
			"Until then each replica may go back to the version before. Afterwards\n"
			"older versions refuse its directory. The command is refused while a\n"
			"replica runs an older version, or does not answer. REPLICA is one that\n"
			"is gone for ever.\n",
		.least = 1,
		.most = 2,
		.first = ARGUMENT_UPGRADE_VERB,
		.run = command_upgrade,
	},
	{
		.name = "backup",
		.group = "Cell",
		.synopsis = "FILE",
		.summary = "save all nodes, locks and sessions in a file",
		.details =
			"Any replica can give it, also while there is no master. The file appears\n"
			"when complete. Only its owner may read it: it has the contents of all\n"
			"files, also of those that few may read in the cell. `chubbyd verify\n"
			"FILE` reads it again, and prints the same digest if no byte has changed.\n"
			"`chubbyd restore` makes a new cell of it. --timeout is how long a\n"
			"replica may be silent (60s).\n",
		.takes = TAKES_FORCE,
		.least = 1,
		.most = 1,
		.first = ARGUMENT_FILE,
		.run = command_backup,
	},
	{
		.name = "pki",
		.group = "Cell",
		.synopsis = "init | issue | renew …",
		.summary = "certificates, for cells without an authority of their own",
		.details =
			"  init DIR --cell NAME          make the cell's two authorities in DIR\n"
			"  issue replica N HOST[,HOST…]  for both ports of replica N, which is\n"
			"                                reached by these names and addresses\n"
			"  issue client NAME             for a user of the cell\n"
			"  issue administrator NAME      for one who may do everything in it\n"
			"  renew OUT                     new key and certificate, same names\n"
			"\n"
			"`issue` and `renew` want --pki DIR, and `issue` --out OUT, which is new.\n"
			"Each says what to do next. No cell needs to run. Keep DIR away from the\n"
			"machines of the cell: whoever has it can pretend to be anybody.\n",
		.takes = TAKES_PKI,
		.least = 2,
		.most = 4,
		.first = ARGUMENT_PKI,
		.then = ARGUMENT_PKI,
		.run = command_pki,
	},
	{
		.name = "bench",
		.group = "Cell",
		.synopsis = "",
		.summary = "measure this cell, for a few seconds",
		.details =
			"Loads the cell while it runs, and does not ask before. Shows the latency\n"
			"of one client, then the rates of several: each with its own lock, all\n"
			"with one lock, writes of 100 bytes, and reads. The clients are threads\n"
			"of this process. Its nodes are ephemeral, below /ls/CELL/bench-SESSION,\n"
			"and are gone when it exits.\n",
		.takes = TAKES_SIZE,
		.least = 0,
		.most = 0,
		.run = command_bench,
	},
	{
		.name = "version",
		.group = "Cell",
		.synopsis = "",
		.summary = "print the version",
		.details = "",
		.least = 0,
		.most = 0,
		.run = command_version,
	},
	{
		.name = "help",
		.group = "Cell",
		.synopsis = "[COMMAND]",
		.summary = "explain a command",
		.details = "",
		.least = 0,
		.most = 1,
		.first = ARGUMENT_COMMAND_NAME,
		.run = command_help,
	},
};

#define COMMAND_COUNT (sizeof(commands) / sizeof(commands[0]))

const struct command *commands_all(size_t *ret_count)
{
	*ret_count = COMMAND_COUNT;
	return commands;
}

const struct command *command_find(const char *name)
{
	for (size_t i = 0; i < COMMAND_COUNT; i++) {
		if (strcmp(commands[i].name, name) == 0)
			return &commands[i];
	}
	return NULL;
}

int command_unknown(const char *name)
{
	const char *names[COMMAND_COUNT], *found[SUGGESTIONS_MAX];
	char meant[160];

	for (size_t i = 0; i < COMMAND_COUNT; i++)
		names[i] = commands[i].name;
	suggestions_format(found, suggest(name, names, COMMAND_COUNT, found), "", meant,
			   sizeof(meant));
	say("there is no command \"%s\"%s (`chubby help` lists them)", name, meant);
	return EXIT_USAGE;
}

void print_overview(FILE *f)
{
	const char *group = "";
	size_t columns;

	fputs("usage: chubby COMMAND [OPTION…] [ARGUMENT…]\n", f);
	for (size_t i = 0; i < COMMAND_COUNT; i++) {
		if (strcmp(group, commands[i].group) != 0)
			fprintf(f, "\n%s\n", commands[i].group);
		group = commands[i].group;
		columns = text_columns(bytes_of_text(commands[i].synopsis));
		if (strlen(commands[i].name) > NAME_COLUMNS)
			columns += strlen(commands[i].name) - NAME_COLUMNS;
		fprintf(f, "  %-*s %s%*s %s\n", NAME_COLUMNS, commands[i].name,
			commands[i].synopsis,
			columns < SYNOPSIS_COLUMNS ? (int)(SYNOPSIS_COLUMNS - columns) : 0, "",
			commands[i].summary);
	}
	fputs("\nEvery command takes --servers, --cell, --timeout, --json and --help.\n"
	      "Paths are /ls/CELL/NAME/…; `chubby help COMMAND` says more, chubby(1) all.\n",
	      f);
}

void print_command(FILE *f, const struct command *m)
{
	const struct option_row *rows;
	size_t count;

	fprintf(f, "usage: chubby %s [OPTION…]%s%s\n\n%c%s%s\n%s\nOptions\n", m->name,
		m->synopsis[0] != '\0' ? " " : "", m->synopsis,
		m->summary[0] - (m->summary[0] >= 'a' && m->summary[0] <= 'z' ? 'a' - 'A' : 0),
		m->summary + 1, m->summary[strlen(m->summary) - 1] == '?' ? "" : ".", m->details);
	rows = options_all(&count);
	for (size_t i = 0; i < count; i++) {
		char left[40], letter[8] = "";

		if (!option_belongs(&rows[i], m))
			continue;
		if (rows[i].id < 256)
			snprintf(letter, sizeof(letter), "-%c, ", rows[i].id);
		snprintf(left, sizeof(left), "%s--%s%s%s", letter, rows[i].name,
			 rows[i].value != NULL ? " " : "",
			 rows[i].value != NULL ? rows[i].value : "");
		fprintf(f, "  %-20s %s\n", left, rows[i].help);
	}
	fputs("A TIME is 5, 5s, 250ms or 2m.\n", f);
}

static int command_help(const struct cli *c)
{
	const struct command *m;

	if (c->argument_count == 0) {
		print_overview(stdout);
		return 0;
	}
	m = command_find(c->arguments[0]);
	if (m == NULL)
		return command_unknown(c->arguments[0]);
	print_command(stdout, m);
	return 0;
}

int command_version(const struct cli *c)
{
	if (c->json)
		return print_json(json_pack("{s:s}", "version", chubby_version()));
	printf("chubby %s\n", chubby_version());
	return 0;
}
