/* The URL of `chubby fence install`. Its parts, written as a URL again, give the same parts. */
#include "fuzz.h"

#include <stdlib.h>
#include <string.h>

#include "fence/fence.h"

static void part_print(FILE *f, const char *before, const char *part)
{
	fputs(before, f);
	for (const char *at = part; *at != '\0'; at++)
		fprintf(f, "%%%02x", (unsigned char)*at);
}

/* Both are lists with commas. */
static void hosts_print(FILE *f, const char *host, const char *port)
{
	for (;; host++) {
		for (; *host != '\0' && *host != ','; host++)
			fprintf(f, "%%%02x", (unsigned char)*host);
		fprintf(f, ":%.*s", (int)strcspn(port, ","), port);
		port += strcspn(port, ",");
		if (*host == '\0')
			return;
		port += *port == ',';
		fputc(',', f);
	}
}

/* The caller frees the text. */
static char *url_of(const struct fence_url *u)
{
	char *text = NULL;
	size_t size = 0;
	FILE *f = open_memstream(&text, &size);

	CHECK(f != NULL);
	part_print(f, "", u->user);
	part_print(f, ":", u->password);
	fputc('@', f);
	hosts_print(f, u->host, u->port);
	part_print(f, "/", u->database);
	for (size_t i = 0; i < u->parameter_count; i++) {
		part_print(f, i == 0 ? "?" : "&", u->parameters[i].name);
		part_print(f, "=", u->parameters[i].value);
	}
	CHECK(fclose(f) == 0);
	return text;
}

static void check_parts(const struct fence_url *u)
{
	char *text = url_of(u), *text_again;
	struct fence_url again;
	const char *trouble = fence_url_init(&again, text, FENCE_URL_PLAIN);

	CHECK(trouble == NULL);
	text_again = url_of(&again);
	CHECK(strcmp(text, text_again) == 0);
	CHECK(u->port[strspn(u->port, "0123456789,")] == '\0');
	CHECK(u->parameter_count <= FENCE_URL_PARAMETERS_MAX);
	/* Parameters become arguments of a program, which other users can read. */
	for (size_t i = 0; i < u->parameter_count; i++)
		CHECK(strcmp(u->parameters[i].name, "password") != 0);
	fence_url_release(&again);
	free(text_again);
	free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = bytes_to_text((struct bytes){data, size});
	struct fence_url u;
	const char *trouble = fence_url_init(&u, text, (enum fence_url_style)(size % 3));

	free(text); /* the parts must not point into it */
	if (trouble == NULL)
		check_parts(&u);
	fence_url_release(&u);
	return 0;
}
