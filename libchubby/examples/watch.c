/*
 * Shows a file, and shows it again after each change, until it is deleted.
 *
 *   watch /ls/local/settings
 */
#include <chubby.h>
#include <stdio.h>

static enum chubby_code show(struct chubby_handle *h, struct chubby_error *error)
{
	struct chubby_contents contents;
	enum chubby_code code = chubby_get(h, &contents, NULL, error);

	if (code != CHUBBY_OK)
		return code;
	printf("%s\n", (char *)contents.data);
	fflush(stdout);
	chubby_contents_free(&contents);
	return CHUBBY_OK;
}

static enum chubby_code follow(struct chubby_handle *h, struct chubby_error *error)
{
	/* The watch begins before the first read, so that no change falls between the two. */
	enum chubby_code code = chubby_watch(h, 0, NULL, NULL, error);
	struct chubby_event *event;

	/* Each kind of event means "read again" here, also CHUBBY_EVENT_LOST. */
	while (code == CHUBBY_OK && (code = show(h, error)) == CHUBBY_OK &&
	       (code = chubby_next_event(h, -1, &event, error)) == CHUBBY_OK)
		chubby_event_free(event);
	return code;
}

int main(int argc, char **argv)
{
	const char *path = argc > 1 ? argv[1] : "/ls/local/settings";
	struct chubby_error error;
	struct chubby_handle *h;
	struct chubby *cell;
	int status = 0;

	if (chubby_connect(NULL, &cell, &error) != CHUBBY_OK) {
		fprintf(stderr, "watch: %s\n", error.message);
		return 1;
	}
	if (chubby_open(cell, path, CHUBBY_READ, NULL, 0, &h, NULL, &error) != CHUBBY_OK ||
	    follow(h, &error) != CHUBBY_HANDLE_STALE) {
		fprintf(stderr, "watch: %s\n", error.message);
		status = 1;
	}
	chubby_disconnect(cell);
	return status;
}
