/* Reads a command line by the rows of its command. */
#include "cli.h"

#include <getopt.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/os/complain.h"

#define TIME_WANTED "a time such as 5, 5s, 250ms, 2m or 1h30m"
/* getopt knows an option without a letter by this number plus that of its row. */
#define FIRST_ROW_ID 256

size_t options_list(struct cli *c, struct option_row ret_rows[OPTIONS_MAX])
{
	static const struct command none;
	const struct command *m = c->command != NULL ? c->command : &none;
	struct settings *s = &c->settings;
	const struct option_row common[] = {
		OPTION_TIME(
			s->timeout_ms, "timeout", 0, INT64_MAX,
			m->timeout_help != NULL
				? m->timeout_help
				: "maximum wait for the cell (default: 10s, unless stated above)"),
		OPTION_TEXT(s->servers, "servers", "LIST",
			    "HOST[:PORT] or unix:/PATH, comma-separated ($CHUBBY_SERVERS)"),
		OPTION_TEXT(s->cell, "cell", "NAME",
			    "cell to use if the path names none ($CHUBBY_CELL, or local)"),
		OPTION_TEXT(s->tls, "tls", "DIR",
			    "use TLS with DIR/tls.crt, tls.key and ca.crt ($CHUBBY_TLS)"),
		OPTION_FLAG(c->json, "json",
			    m->json_help != NULL ? m->json_help : "print the result as JSON"),
		OPTION_FLAG(c->help, "help", "this text", .letter = 'h'),
	};
	const size_t common_count = sizeof(common) / sizeof(common[0]);
	size_t count = 0;

	for (; m->options != NULL && m->options[count].name != NULL; count++) {
		CHECK(count + common_count < OPTIONS_MAX);
		ret_rows[count] = m->options[count];
	}
	memcpy(&ret_rows[count], common, sizeof(common));
	return count + common_count;
}

static bool is_within(const struct option_row *o, uint64_t n)
{
	return n >= o->least && n <= o->most;
}

static int value_refuse(const struct option_row *o, const char *text, const char *cause)
{
	if (cause != NULL)
		say("--%s %s: %s", o->name, text, cause);
	else if (o->want != NULL || o->type == TYPE_TIME)
		say("--%s %s: expected %s", o->name, text, o->want != NULL ? o->want : TIME_WANTED);
	else if (o->most == UINT64_MAX)
		say("--%s %s: expected a number from %" PRIu64, o->name, text, o->least);
	else
		say("--%s %s: expected a number from %" PRIu64 " to %" PRIu64, o->name, text,
		    o->least, o->most);
	return EXIT_USAGE;
}

/* Returns NULL if the text is a size, even one outside the option's range. */
static const char *size_cause(const char *text)
{
	uint64_t bytes;

	if (size_parse(text, UINT64_MAX, &bytes))
		return NULL;
	return "expected a whole number of bytes, or one followed by an uppercase K, M or G "
	       "(powers of 1024), such as 64M";
}

static int option_take(const struct option_row *o, const char *text)
{
	const char *remark = NULL;
	bool is_valid = true;

	switch (o->type) {
	case TYPE_FLAG:
		*o->flag = true;
		break;
	case TYPE_CHOICE:
		*o->choice = (int)o->least;
		break;
	case TYPE_TEXT:
		*o->text = text;
		break;
	case TYPE_NUMBER:
		is_valid = number_parse(text, o->number) && is_within(o, *o->number);
		break;
	case TYPE_SIZE:
		is_valid = size_parse(text, o->most, o->number) && is_within(o, *o->number);
		remark = size_cause(text);
		break;
	case TYPE_TIME:
		is_valid = duration_parse(text, o->ms) && is_within(o, (uint64_t)*o->ms);
		remark = duration_cause(text);
		break;
	case TYPE_SPAN:
		is_valid = span_parse(text, o->ms) && is_within(o, (uint64_t)*o->ms);
		remark = span_cause(text);
		break;
	case TYPE_MOMENT:
		is_valid = moment_parse(text, clock_wall_unix_ms(), o->moment, &remark);
		break;
	case TYPE_OTHER:
		return o->take(text);
	}
	if (is_valid && remark != NULL)
		say("--%s %s: %s", o->name, text, remark);
	return is_valid ? 0 : value_refuse(o, text, remark);
}

/* Returns what is wrong with an option.
 * If the value of a letter is missing, only getopt knows that there is one. */
static char *trouble_of(int answer, char *const argv[], const struct option *longs)
{
	if (answer == ':' && strncmp(argv[optind - 1], "--", 2) != 0)
		return mem_format("-%c wants a value", optopt);
	return option_trouble(argv, longs);
}

/* Says what is wrong with the option, and what would be right. `answer` is getopt's; `taken` is how
 * many arguments stood before it. */
static int not_understood(const struct command *m, char *const argv[], const struct option *longs,
			  int answer, int taken)
{
	bool may_be_value = taken > 0 && m->most > taken;
	const char *names[OPTIONS_MAX], *found[SUGGESTIONS_MAX], *word = argv[optind - 1];
	char meant[160], given[64], program[64], *trouble = trouble_of(answer, argv, longs);
	size_t count = 0;

	for (; longs[count].name != NULL; count++)
		names[count] = longs[count].name;
	snprintf(given, sizeof(given), "%.*s", (int)strcspn(word, "="), word);
	count = strncmp(given, "--", 2) == 0 ? suggest(given + 2, names, count, found) : 0;
	if (count > 0 && strcmp(found[0], given + 2) == 0) {
		count = 0; /* the value is missing, or one too many */
		may_be_value = false;
	}
	suggestions_format(found, count, "--", meant, sizeof(meant));
	snprintf(program, sizeof(program), "chubby %s", m->name);
	complain(program, "%s%s%s (chubby help %s lists the options)", trouble, meant,
		 may_be_value ? "; write -- before a value that begins with \"-\"" : "", m->name);
	free(trouble);
	return EXIT_USAGE;
}

/* The options of one command, and the tables that getopt wants for them. */
struct parser {
	struct option_row rows[OPTIONS_MAX];
	struct option longs[OPTIONS_MAX + 1];
	char letters[2 * OPTIONS_MAX + 3];
};

static void parser_init(struct parser *p, struct cli *c)
{
	/* "+" stops at each argument, and with ":" a missing value is not '?'. */
	*p = (struct parser){.letters = "+:"};
	for (size_t i = 0, used = 2, count = options_list(c, p->rows); i < count; i++) {
		const struct option_row *o = &p->rows[i];

		p->longs[i] = (struct option){
			.name = o->name,
			.has_arg = o->value != NULL ? required_argument : no_argument,
			.val = o->letter != '\0' ? o->letter : FIRST_ROW_ID + (int)i,
		};
		if (o->letter != '\0')
			p->letters[used++] = o->letter;
		if (o->letter != '\0' && o->value != NULL)
			p->letters[used++] = ':';
	}
}

/* Acts on an answer of getopt. `taken` is how many arguments stood before the option. */
static int parser_take(const struct parser *p, const struct command *m, char *const argv[],
		       int answer, int taken)
{
	for (size_t i = 0; p->longs[i].name != NULL; i++) {
		if (p->longs[i].val == answer)
			return option_take(&p->rows[i], optarg);
	}
	return not_understood(m, argv, p->longs, answer, taken);
}

/* Tells whether the word is a negative number. No option of ours is a digit: `chubby put PATH -5`
 * writes a number. */
static bool is_negative_number(const char *word)
{
	const char *digit = word + (word[0] == '-' && word[1] == '.' ? 2 : 1);

	return word[0] == '-' && *digit >= '0' && *digit <= '9';
}

/* Reads options and arguments in any order. The arguments gather at the front of argv, where there
 * is room since the words before them were read. */
int options_parse(struct cli *c, int argc, char **argv)
{
	const enum grammar grammar = c->command->grammar;
	/* So many arguments may have options behind them. */
	const int most = grammar == OPTIONS_FIRST || grammar == COMMAND_ONLY ? 0
			 : grammar == COMMAND_AFTER_PATH                     ? 1
									     : INT_MAX;
	struct parser p;
	int option, status, taken = 0;
	bool ended = false;

	c->settings.timeout_ms = -1;
	parser_init(&p, c);
	opterr = 0;
	/* GNU's getopt starts anew with 0.
	 * Without an argument to look at, this call does nothing else. */
	optind = 0;
	(void)getopt_long(1, argv, p.letters, p.longs, NULL);
	for (;;) {
		if (most != INT_MAX || optind >= argc || !is_negative_number(argv[optind])) {
			option = getopt_long(argc, argv, p.letters, p.longs, NULL);
			if (option != -1) {
				status = parser_take(&p, c->command, argv, option, taken);
				if (status != 0)
					return status;
				continue;
			}
			ended = optind > 1 && strcmp(argv[optind - 1], "--") == 0;
		}
		if (ended || taken == most || optind >= argc)
			break;
		argv[1 + taken++] = argv[optind++];
	}
	c->separated = ended && taken > 0 &&
		       (grammar == COMMAND_AFTER_PATH || grammar == COMMAND_AFTER_DASHES);
	c->separated |= ended && grammar == COMMAND_ONLY;
	c->before_separator = taken;
	/* Move the rest with the NULL behind it. */
	memmove(&argv[1 + taken], &argv[optind], (size_t)(argc - optind + 1) * sizeof(argv[0]));
	c->argument_count = taken + argc - optind;
	c->arguments = argv + 1;
	return 0;
}
