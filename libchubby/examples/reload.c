/* Keeps its configuration up to date, until standard input ends. */
#include <chubby.h>
#include <stdio.h>

/* A real program builds its new settings here, and swaps them in under a mutex. */
static void on_data(void *context, const struct chubby_contents *contents,
		    const struct chubby_stat *stat, const struct chubby_error *error)
{
	(void)context;
	(void)stat;
	if (error != NULL)
		fprintf(stderr, "reload: the settings stay as they are: %s\n", error->message);
	else
		printf("using %s\n", contents != NULL ? (char *)contents->data : "the defaults");
	fflush(stdout);
}

int main(void)
{
	struct chubby_data_watch *watch = NULL;
	struct chubby *cell = NULL;
	struct chubby_error error;
	enum chubby_code code = chubby_connect(NULL, &cell, &error);

	if (code == CHUBBY_OK)
		code = chubby_data_watch_new(cell, "/ls/local/settings", on_data, NULL, &watch,
					     &error);
	if (code != CHUBBY_OK)
		fprintf(stderr, "reload: %s\n", error.message);
	while (code == CHUBBY_OK && getchar() != EOF)
		; /* Here the program works. It has its first settings already. */
	chubby_data_watch_free(watch);
	chubby_disconnect(cell);
	return code == CHUBBY_OK ? 0 : 1;
}
