/*
 * report: what the replica shows of itself and of its cell. Nothing here changes either.
 *
 *   publish.c         answers `chubby status`; figures for the web pages; a message for systemd
 *   metrics.c         declares the metrics
 *   principals.c      reads the table of principals
 *   survey.c          finds deadlocks for the metrics
 *   wait_survey.c     finds the longest waits for the metrics
 *   hold_survey.c     finds the longest holds for the metrics
 *   meters.c          counts of its own work, and the latest events
 *   audit.c           who did what, in a file
 *   master_changes.c  logs who is master
 *   health_log.c      logs a hung disk, and a cell that is not committing
 *   slow.c            logs changes that took long
 *   service.c         messages to systemd
 */
#ifndef CHUBBY_REPLICA_REPORT_H
#define CHUBBY_REPLICA_REPORT_H

#include "net/net.h"
#include "replica/report/audit.h"
#include "replica/board/board.h"
#include "replica/report/meters.h"
#include "replica/report/survey.h"
#include "replica/report/wait_survey.h"
#include "support/service.h"
#include "replica/report/disk_watch.h"

struct replica;

/* The last master that the log named. */
struct master_changes {
	struct replica_id master; /* 0: none */
	int64_t since_ns;         /* 0: not looked yet */
	int64_t log_at_ns;        /* when the log says that there is none */
};

struct stall {
	int64_t from_ns, to_ns;
};

#define LONGEST_PARTS 13

/* The longest stalls of the last minute. */
struct longest {
	struct longest_part {
		int64_t number; /* which five seconds these are */
		int64_t took_ns;
	} parts[LONGEST_PARTS];
};

/* The faults whose beginning is in the log, but not yet their end. */
struct health_log {
	bool disk_hung, not_committing;
};

/* See slow.c. */
struct slow {
	struct stall loop, disk;
	uint64_t write; /* that is under way; 0: none */
	int64_t write_ns;
	struct longest longest_write, longest_turn;
	struct disk_watch disk_watch;
	struct health_log health_log;
	int64_t turn_ended_ns;      /* the last one; 0: there was none */
	struct master_slow slowest; /* since the last log line */
	char cause[128];
	int64_t logged_ns;
};

/* ---- publish.c */
/* Sets what `status` shows of damaged files; NULL: nothing any more. */
void replica_damage_notice(struct replica *r, const char *notice);
void replica_status(struct replica *r, struct net_call call, const struct request *request);
void replica_publish(struct replica *r);
/* Goes on with the board, while somebody looks at the page. Called in each turn. */
void replica_board_turn(struct replica *r, int64_t now_ns);
/* Reports to systemd how this replica is. Called after each turn. */
void replica_notify_service(struct replica *r);

/* ---- principals.c */
void replica_publish_principals(const struct replica *r, struct web_principals *ret_principals);
/* Adds them to a status reply, which then points into `rows` and into the result. The caller frees
 * the result. */
struct principals_report *replica_status_principals(const struct replica *r, bool may_look,
						    struct wire_principal rows[WIRE_PRINCIPALS_MAX],
						    struct reply *reply);

/* ---- health_log.c: twice a second */
void replica_log_health(struct replica *r);

/* ---- master_changes.c, slow.c: in each turn of the loop */
void replica_log_master_changes(struct replica *r, int64_t now_ns);
void slow_turn(struct replica *r, int64_t now_ns);
/* Tells the engine how fast the disk is. Called twice a second. */
void slow_disk_report(struct replica *r);
/* Notes a turn of the loop, which should have begun at `due_ns` at the latest. */
void slow_loop(struct replica *r, int64_t due_ns, int64_t began_ns, int64_t ended_ns);
void slow_write_begins(struct replica *r, uint64_t number);
void slow_write_done(struct replica *r, uint64_t number);
/* Returns the longest write of the last minute; 0: there was none. */
int64_t slow_longest_write_ns(const struct replica *r);
/* Returns the longest turn of the last minute.
 * One that was woken late counts from when it should have been. */
int64_t slow_longest_turn_ns(const struct replica *r);

#endif
