/* The parts of the supervision that child.h describes. They know nothing of the cell. */
#ifndef CHUBBY_CLI_CHILD_PARTS_H
#define CHUBBY_CLI_CHILD_PARTS_H

#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/signalfd.h>
#include <sys/types.h>

/* ---- signals.c ------------------------------------------------------------------------------ */

/*
 * Signals of a process that stands in for another one. It reads them one by one, in order, from a
 * file descriptor, and passes them on unchanged. The other process begins with the signals ignored
 * and blocked that were so when this one began.
 */

/* The effect of a signal on a process that does not handle it. */
enum signal_effect { SIGNAL_ENDS, SIGNAL_STOPS, SIGNAL_IS_NOTHING };

struct signals {
	int fd;                    /* a signalfd that does not block */
	sigset_t blocked;          /* when this process began */
	struct sigaction on_child; /* how SIGCHLD was handled then */
	bool pipe_ignored;         /* SIGPIPE was ignored then */
};

/* Takes every signal that can be caught and was not ignored. Call it before any thread is started.
 * `pipe_ignored`: SIGPIPE was ignored before this program ignored it. */
void signals_take(struct signals *s, bool pipe_ignored);
/* Reads the next one into `ret_info`; returns 0 if there is none. */
int signals_next(const struct signals *s, struct signalfd_siginfo *ret_info);
/* Reads all pending signals when there is no command to pass them to, and stops this process if one
 * asks for that. Returns whether one asks it to end. */
bool signals_drain(const struct signals *s);
/* Makes everything as it was before signals_take(), in a child that becomes another program. */
void signals_restore(const struct signals *s);

enum signal_effect signal_effect(int number);
/* Tells whether people, terminals and service managers use this signal to ask programs to end.
 * Others that would end a program have a meaning of their own in programs that handle them. */
bool signal_asks_to_end(int number);
/* Lets the signal do to this process what it does by default: end it, without a core file, or stop
 * it until it is continued. Returns if the kernel does not allow that (process 1). */
void signal_act_by_default(int number);

/* ---- run.c: starts the command so that it dies with this process ---------------------------- */

#define EXIT_NOT_FOUND 127
#define EXIT_NOT_EXECUTABLE 126

/* The variables and the input that a command gets. */
struct run_environment {
	const char *path;
	const char *sequencer; /* NULL: there is no lock, and the variables stay as they are */
	const char *fence_name;
	const char *within;           /* of operator_within() */
	const char *outer_sequencers; /* of nested_outer(); NULL: none */
	uint64_t fencing_token;
	int input;  /* becomes its standard input; -1: that of this process */
	int output; /* becomes its standard output; 0: that of this process */
	/* This process has no session, but stands in for the command towards a service manager. */
	bool only_wraps;
};

/* A command that was started. */
struct run {
	pid_t pid;
	int line; /* a socket: lets the command begin, and says why it could not */
	const char *name;
	uint64_t started_at; /* in the unit of /proc/PID/stat; 0 without /proc */
	bool had_siblings;   /* there were children before the command */
	bool failed;         /* run_ended() has found that it could not be run */
	bool only_wraps;     /* as in its environment */
};

/* Gives later commands a variable with a number. */
void run_set_number(const char *name, uint64_t number);
/* Returns 0, or says that there is no such program, and returns the exit status for that. */
int run_find(const char *name);
/* Makes the command's process, which waits for run_begin(): signals that come meanwhile are kept
 * for the command. Returns 0, or an exit code after a message. */
int run_start(char *const argv[], const struct run_environment *e, const struct signals *s,
	      struct run *ret_run);
void run_begin(const struct run *r);
/* Returns 0 if the command was run, or the exit code, after a message.
 * Call it when the process has ended. */
int run_ended(struct run *r);

/* ---- stop.c --------------------------------------------------------------------------------- */

/* Stops a command whose lock is lost, and everything that it started: by SIGTERM, later by SIGKILL.
 * Reports from time to time what does not end. */

struct stop {
	const struct run *command; /* borrowed */
	int64_t next_ns;           /* when SIGKILL is due, for the first time or again */
	int64_t say_at_ns;
	int64_t pause_ns; /* between one SIGKILL and the next */
	bool command_ended, over;
};

/* Sends SIGTERM now, and SIGKILL after `kill_after_ns`. `except` is a child that is not the
 * command's. The command may have ended and left something behind. */
void stop_begin(struct stop *s, const struct run *command, bool command_ended, pid_t except,
		int64_t kill_after_ns);
/* Sends what is due, and sets `over` if nothing is left.
 * Call it at `next_ns`, and whenever a child ended. */
void stop_continue(struct stop *s, pid_t except, bool command_ended);

/* ---- leftovers.c ---------------------------------------------------------------------------- */

/*
 * Leftovers of a command: processes that it started and that still run when it has ended, in any
 * process group or session. They may still change what the lock protects.
 *
 * A command that was stopped or killed did not choose to leave them: the lock is kept until they
 * have ended. One that ended by itself may have started a service: the lock is given back, and what
 * still runs is named.
 */

struct leftovers {
	int64_t say_at_ns; /* when to say what is waited for; TIME_NEVER: nothing is yet */
};

/* Tells whether the status of waitpid() shows a signal: one that ended the command, or a process
 * which it ran, as shells and timeout(1) report it. */
bool status_tells_of_signal(int status);
/* Does the same for the signals that ask programs to end. */
bool status_tells_of_stop(int status);
/* Tells whether it is the status of timeout(1) when its time is up. */
bool status_tells_of_time_limit(int status);
/* Tells whether something is left, apart from `except`.
 * Says so after a moment, and then from time to time. */
bool leftovers_remain(struct leftovers *l, const char *path, const struct run *command,
		      pid_t except);
/* Names what is left, after the lock was given back. */
void leftovers_report(const char *path, const struct run *command);

/* ---- signal_witness.c ----------------------------------------------------------------------- */

/*
 * The signal witness: tells which signals were sent not only to the wrapper, but also to the
 * command beside it.
 *
 * The wrapper and its command are in one process group, as the command would be without the
 * wrapper. A terminal and `kill -- -PGID` send a signal to both; `kill PID` only to the wrapper;
 * systemd and pkill to one after the other. The kernel does not say which it was. So a third
 * process stands beside them, blocks every signal, and remembers when each came: what reached it
 * has reached the command.
 *
 * It runs through the dynamic linker, under a name of its own. So `pkill chubby` and
 * `start-stop-daemon --exec`, which look for this program, do not find it:
 * they do not mean the command. The static tool has no linker, and can hide the witness's file only
 * from processes that may not trace it.
 */

#define WITNESS_SIGNALS 65

/* When each signal last reached the witness, by its number; 0: never. */
struct signals_seen {
	int64_t at_ns[WITNESS_SIGNALS];
};

struct signal_witness {
	pid_t pid; /* 0: there is none */
	int line;  /* a socket */
	bool late; /* it has not answered the last question */
};

/* Starts the witness. There may be none, as when the linker was started by hand. It shows
 * `command`, the words of the command, as its own:
 * so `pkill -f`, which looks for these, signals it as well. */
void signal_witness_start(struct signal_witness *w, char *const command[]);
/* Returns false if there is no witness, or if it does not answer. */
bool signal_witness_ask(struct signal_witness *w, struct signals_seen *ret_seen);
void signal_witness_end(struct signal_witness *w);

/* Returns the path of this program as another process finds it, which may be in `text`. */
const char *program_path(char *text, size_t size_bytes);

/* Runs as the witness itself: `chubby .witness`. */
int signal_witness_run(void);
#define WITNESS_NAME ".witness"
#define WITNESS_SHOWN "signal-witness" /* in lists of processes */

/* ---- forward.c ------------------------------------------------------------------------------ */

/*
 * Passes on to the command what was sent to the wrapper alone, so that each signal reaches the
 * command once.
 *
 * A command may end and leave processes behind. Then they get the signals that ask programs to end,
 * if they are still in the wrapper's process group or in the command's. A process with a group of
 * its own was set apart on purpose.
 */

/* Signals that wait here; more of them stay with the kernel until these are done. */
#define FORWARD_MAX 64

struct forward {
	const struct run *command; /* borrowed */
	pid_t group;               /* the command's process group while it lived */
	bool command_ended;
	bool reaches_all;      /* signals go to the leftovers in every process group */
	int passed_on;         /* the last signal by which we asked the command to end; 0: none */
	int early_stop;        /* a request to end that forward_begin() has passed on; 0: none */
	bool passed_on_to_all; /* others in our process group got it too */
	struct signal_witness witness;
	struct forwarded {
		struct signalfd_siginfo info;
		int64_t after_ns, due_ns; /* when it came at the earliest; when to pass it on */
	} waiting[FORWARD_MAX];           /* in the order of arrival */
	uint32_t count;
	int64_t quiet_at_ns;  /* when there was no signal to take */
	int64_t last_stop_ns; /* when the last signal came that stopped the whole group */

	/* The first SIGTERM, SIGINT or SIGQUIT waits for forward_release(), or for a second one. */
	bool defers;
	bool is_terminating;              /* one of these signals has arrived */
	struct signalfd_siginfo deferred; /* its number is 0 if none waits */
	bool group_got_deferred;
	bool deferred_is_own; /* it came from forward_now(), and a real signal replaces it */
};

/* Begins for a command that does not run yet. Until forward_end() there is a witness. */
void forward_begin(struct forward *f, const struct run *command, char *const words[],
		   const struct signals *s);
/* Returns signals_next(), and remembers when there was none. */
int forward_next(struct forward *f, const struct signals *s, struct signalfd_siginfo *ret_info);
/* Puts a signal into the queue, which must have room. */
void forward_add(struct forward *f, const struct signalfd_siginfo *info);
/* Passes a signal on without the queue, whichever processes got it too. */
void forward_now(struct forward *f, const struct signalfd_siginfo *info);
/* Passes on the deferred signal, if there is one, and stops deferring. */
void forward_release(struct forward *f);
/* Passes on the signals that are due. */
void forward_run(struct forward *f);
/* Returns when the next one is due; TIME_NEVER if none is. */
int64_t forward_due_ns(const struct forward *f);
/* Notes that a child ended and was collected: it may have been the witness. */
void forward_reaped(struct forward *f, pid_t pid);
/* Notes that the command has ended. What it left behind gets the signal that ended it, and those
 * that come from now on. timeout(1) moves its work to another process group, so after its status
 * they go to all leftovers. */
void forward_command_ended(struct forward *f, int status);
/* Tells whether the whole group was stopped a moment ago, and not the command alone, and whether it
 * has not been continued since. Each signal to the group counts once. */
bool forward_group_stops(struct forward *f, int stop_signal);
/* Drops the signals that are left: no process is there that they are for. */
void forward_end(struct forward *f);

/* Sends a signal to the command now, whichever processes got it too;
 * says so if that is not permitted. */
void forward_send(pid_t command, const struct signalfd_siginfo *info);

/* ---- supervisor.c: one of several commands -------------------------------------------------- */

/*
 * A process can tell what a command has started only if it has no other command. So each command of
 * `chubby shards` runs below a process of its own, which is this program again, with run.c and
 * stop.c. It has no session. It stops the command when it is asked to, and also whatever a command
 * leaves behind. If the thread that has started it dies, it kills all of that at once. It exits
 * when nothing is left: with the result of run_start() or run_ended() if that is not 0, with 1 if
 * the command has failed without being asked to stop, and otherwise with 0.
 */

struct supervised {
	char *const *command;
	char *const *variables;             /* "NAME=value"; the list ends with NULL */
	struct run_environment environment; /* its input and its outer sequencers are not used */
	int64_t kill_after_ms;
	bool pipe_ignored;
	bool is_job; /* the input is used after all, and the exit status is an enum job_outcome */
};

/* The supervisor of a job exits with one of these, or with the result of run_ended(). */
enum job_outcome {
	JOB_SUCCEEDED = 100,
	JOB_FAILED,
	JOB_EXITED_126,
	JOB_EXITED_127,
	JOB_TERMINATED,  /* a request to end has reached the command, but not the supervisor */
	JOB_INTERRUPTED, /* by supervisor_stop() or a signal to the group, whatever its status */
	JOB_NOT_STARTED, /* no process could be created */
};

/* Any thread may call this, and must collect the process. Returns false after a message. */
bool supervisor_start(const struct supervised *what, pid_t *ret_pid);
void supervisor_stop(pid_t pid);
/* Forwards a signal to each supervised command that has not received it from the same sender. */
void supervisors_forward(const struct signalfd_siginfo *info);
/* Collects a supervisor that has ended, and returns its exit status. If it was killed, this kills
 * what it has left behind, waits until that is gone, and returns 0. */
int supervisor_collect(pid_t pid, const char *path);

/* Runs as the supervisor itself: `chubby .supervisor COMMAND…`. */
int supervisor_run(char *const command[], bool pipe_ignored);
#define SUPERVISOR_NAME ".supervisor"
#define SUPERVISOR_SHOWN "supervisor" /* in lists of processes */

/* ---- parent.c: must this process exit with its parent, and has that exited? ----------------- */

struct parent {
	pid_t pid; /* 0: none is watched */
	int fd;    /* a pidfd, readable when it has ended; -1: the kernel has none */
};

/* Tells whether this process looks as if it was started to outlive its parent: hangups are ignored
 * (nohup), it leads a session of its own (setsid, systemd), or the parent is gone already. */
bool parent_is_to_be_outlived(void);
void parent_watch(struct parent *p);
bool parent_is_gone(const struct parent *p);
void parent_forget(struct parent *p);

/* ---- processes.c: the processes of this machine, as /proc shows them ------------------------ */

#define PROCESSES_MAX ((size_t)1 << 18)

struct process {
	pid_t pid, parent;
	uint64_t started_at; /* in a unit that only serves to compare */
	uint32_t threads;
	uint64_t handled; /* bit N - 1: it catches, ignores or blocks the ordinary signal N */
	char state;       /* the letter that ps shows */
	bool ended;       /* its parent has not collected it yet */
	bool only_forked; /* it still runs the program of its parent */
	char name[17];
	uint32_t depth; /* for the user of the list; 0 at first */
};

/* Fewer processes than this start in one tick of the start times. When the pids wrap around, they
 * fall by more, because the kernel's default limit is at least 32,768. */
#define PIDS_PER_TICK_MAX 4096

/* Tells whether the process started before the command. Within one tick, the pids decide. */
static inline bool process_is_older(const struct process *p, pid_t command, uint64_t started_at)
{
	if (p->started_at != started_at)
		return p->started_at < started_at;
	return p->pid < command && command - p->pid < PIDS_PER_TICK_MAX;
}

/* Reads one process. False if there is no such process, or no /proc. */
bool process_read(pid_t pid, struct process *ret_process);

struct processes {
	struct process *list; /* owned, by number */
	size_t count;
};

/* Reads all processes; none without /proc, or with that of another process namespace. */
void processes_read(struct processes *ret_processes);
/* Reads at least those below this one. Where the kernel names the children of a process, the cost
 * does not depend on what else runs on the machine. */
void processes_read_below(struct processes *ret_processes);
void processes_release(struct processes *p);
/* Returns NULL if the process is not in the list. */
const struct process *process_find(const struct processes *p, pid_t pid);

/* Tells whether /proc is there, and shows the processes as this one sees them. */
bool processes_can_be_found(void);

/* ---- descendants.c: finds what the command started, and signals it -------------------------- */

#define DESCENDANTS_LISTED 8

/* Processes that were found and have not ended. */
struct descendants {
	uint32_t count;
	uint32_t refused; /* of these: this process may not signal them */
	pid_t pid;     /* one of them, a refused one if there is any; 0: not known, without /proc */
	char name[17]; /* its name */
	pid_t listed[DESCENDANTS_LISTED]; /* the first of them; 0 behind the last */
};

/* Tells whether this process has a child. Every process below it is below one. */
bool has_child(void);
/* Tells whether there are processes although descendants_signal() finds none, since there is no
 * /proc, or it hides the processes of other users. Returns false if this process had children
 * before the command: then nobody can tell. */
bool descendants_are_hidden(bool had_siblings);

#define GROUP_ANY (-1)
#define GROUP_OTHERS (-2) /* any but that of this process */

/* Sends a signal, or none if it is 0, to every process below this one that is not older than the
 * command, which started at `started_at`; except to `except`. `group`: only to processes of this
 * group. It may be 0, if its leader is outside of our process namespace.
 * Finds nothing without /proc. */
struct descendants descendants_signal(pid_t command, uint64_t started_at, pid_t except, pid_t group,
				      int signal_number);

/* The same choice of processes, with several exceptions and up to two process groups. */
struct selection {
	pid_t command;
	uint64_t started_at;
	const pid_t *except; /* borrowed; children that are left out, with their descendants */
	size_t except_count;
	pid_t groups[2]; /* they may be equal */
};

/* Reads the processes, and sets `depth` in those that are selected. */
void descendants_select(const struct selection *which, struct processes *ret_all);
/* Signals the selected processes while they are frozen; freeze.h explains why. */
struct descendants selection_signal(const struct selection *which, int signal_number);

/* Writes "process 12 (sleep) and 2 more":
 * one process with its name, and how many others there are. */
void descendants_format(const struct descendants *d, uint32_t count, char *text, size_t size_bytes);

/* ---- nested.c ------------------------------------------------------------------------------- */

/*
 * Notices a lock that is taken again below itself: it would wait for itself.
 *
 * CHUBBY_SEQUENCER names the lock that the command was started under, and the lines of
 * CHUBBY_OUTER_SEQUENCERS those around it, the innermost first. The master knows whether they are
 * still held: the process that started this one may have given them back since.
 */

#define OUTER_VARIABLE "CHUBBY_OUTER_SEQUENCERS"

struct nested {
	char *sequencer; /* owned */
	size_t depth;    /* how many `chubby lock` are between this process and that one */
};

/* Finds the first lock of the node `path`, from `*from` on, that keeps this process from taking it.
 * Returns false if there is none. *from is where to go on; 0 at the beginning. */
bool nested_next(const char *path, bool shared, size_t *from, struct nested *ret_nested);
void nested_release(struct nested *n);
/* Tells whether it is certain that no process between this one and that `chubby lock` goes on
 * before this one has ended. */
bool nested_waits_for_us(const struct nested *n);
/* Returns the sequencers of all locks that this process is under, one in each line, for the
 * environment of a command. NULL if there are none; the caller frees it. */
char *nested_outer(void);

#endif
