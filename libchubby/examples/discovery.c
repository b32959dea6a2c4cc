/*
 * Registers an address, and prints the members of the service after each change.
 *
 *   discovery /ls/local/web 10.0.0.7:8080
 */
#include <chubby.h>
#include <stdio.h>

int main(int argc, char **argv)
{
	struct chubby_registration *registration = NULL;
	struct chubby_members *members = NULL;
	struct chubby_error error;
	enum chubby_code code;

	if (argc != 3)
		return 64;
	/* A server registers only after it has begun to accept connections. */
	code = chubby_registration_new(NULL, argv[1], NULL, argv[2], &registration, &error);
	if (code == CHUBBY_OK)
		code = chubby_registration_publish(registration, -1, &error);
	if (code == CHUBBY_OK)
		code = chubby_members_new(NULL, argv[1], &members, &error);
	while (code == CHUBBY_OK && chubby_members_next(members, -1, &error) == CHUBBY_OK) {
		printf("members:");
		for (size_t i = 0; i < chubby_members_count(members); i++)
			printf(" %s", chubby_members_value(members, i));
		printf("\n");
		fflush(stdout);
	}
	fprintf(stderr, "discovery: %s\n", error.message);
	chubby_members_free(members);
	chubby_registration_free(registration);
	/* A server keeps serving here until its clients have the new list. */
	return 1;
}
