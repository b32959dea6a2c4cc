/* The C driver's commands claim, extend, release and left: see ../driver.md. */
#ifndef CHUBBY_TEST_C_CLAIMS_H
#define CHUBBY_TEST_C_CLAIMS_H

#include <chubby.h>

struct claim_command {
	char verb[16], path[1100], id[256], ttl_ms[24];
	char number[24]; /* the wait of a claim, or the token of an extend */
	char options[64];
};

/* Returns false if the line has another command. */
bool claim_command_parse(struct claim_command *c, const char *line);
enum chubby_code claim_command_start(const struct claim_command *c, struct chubby *cell,
				     struct chubby_call **ret_call, struct chubby_error *ret_error);
/* Prints the answer and returns CHUBBY_OK, unless the answer would be "failed". */
enum chubby_code claim_command_finish(const struct claim_command *c, const char *name,
				      struct chubby_call *call, struct chubby_error *ret_error);
/* Answers the command left. It must not run concurrently with claim_command_finish(). */
void claim_left_print(const char *name);

#endif
