/* The subcommands of chubbyd. Each gets its own argument list, with its name as argv[0], and
 * returns an exit code: 0, 1 for a failure, 64 for a wrong call. */
#ifndef CHUBBY_COMMANDS_H
#define CHUBBY_COMMANDS_H

#include "base/error.h"
#include "store/store.h"

#define EXIT_USAGE 64

int command_run(int argc, char **argv);
int command_reload(int argc, char **argv);
int command_init(int argc, char **argv);
int command_gateway(int argc, char **argv);
int command_dev(int argc, char **argv);
int command_restore(int argc, char **argv);
int command_verify(int argc, char **argv);
int command_version(int argc, char **argv);
int command_export_zookeeper(int argc, char **argv);
int command_import_zookeeper(int argc, char **argv);

#define INIT_EVEN_TEXT                                                                             \
	"an even number of replicas survives no more failures than the odd one below it: make "    \
	"three or five"
/* Reads "ID=CLIENT,PEER[,WEB]" into the next of `members`. Returns 0, or EXIT_USAGE after it has
 * said as `program` what is wrong. */
int init_member_add(const char *program, const char *text, struct store_member *members,
		    uint32_t *count);
int command_join(int argc, char **argv);

/* Makes the identity of a new cell: draws the cell id, the secret of the handle MACs and all
 * incarnations. `members` have their ids and addresses; *ret_identity is complete but for `self`
 * and `incarnation`. */
void init_identity(const char *cell_name, uint32_t member_count, const struct store_member *members,
		   struct store_identity *ret_identity);
/* Makes PARENT/<id> for each member. EXISTS: one of them is there already, and nothing was made. */
MUST_USE enum error init_directories(const char *parent, const struct store_identity *identity,
				     char **ret_trouble);

#endif
