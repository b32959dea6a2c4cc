/* `chubbyd join`: makes the directory of a new member. */
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/units.h"
#include "base/address.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/os/complain.h"
#include "support/log.h"
#include "chubby.h"
#include "replica/common/clock_watch.h"
#include "commands/commands.h"
#include "config/config.h"
#include "replica/admission.h"

#define TIMEOUT_DEFAULT_S 60

static const char join_text[] =
	"usage: chubbyd join --data DIR --from HOST:PORT,... --token TOKEN [options]\n"
	"\n"
	"Creates the data directory of a replica added with `chubby member add`, which prints\n"
	"the full join command. Then start the replica with `chubbyd run`. It catches up while\n"
	"the cell stays online, and becomes a voter automatically.\n"
	"\n"
	"  --data DIR             new data directory; must not contain replica data\n"
	"  --from HOST:PORT,...   client addresses of one or more existing replicas\n"
	"  --token TOKEN          single-use token from `chubby member add`\n"
	"  --tls DIR              the new replica's client-port certificate, if the cell uses TLS\n"
	"  --cell NAME            fail unless the cell has this name\n"
	"  --address HOST:PORT    client address (default: as given to `chubby member add`)\n"
	"  --peer-address HOST:PORT   peer address (default: as given to `chubby member add`)\n"
	"  --web-address HOST:PORT    web address (default: disabled)\n"
	"  --timeout SECONDS      maximum wait for the cell (default: 60)\n";

/* ---- the command ---------------------------------------------------------------------------- */

static bool timeout_parse(const char *text, int64_t *ret_ns)
{
	int64_t n;

	if (integer_parse(text, 0, 86400, &n))
		*ret_ns = n * NS_PER_S;
	else if (duration_parse_within(text, 86400000, &n))
		*ret_ns = n * NS_PER_MS;
	else
		return false;
	return true;
}

static int wrong(const char *what)
{
	complain("chubbyd join", "%s; see --help", what);
	return EXIT_USAGE;
}

static bool token_parse(const char *text, uint8_t ret_token[16])
{
	static const char digits[] = "0123456789abcdef";

	if (strlen(text) != 32)
		return false;
	for (int i = 0; i < 32; i++) {
		const char *at = strchr(digits, text[i] | 0x20);

		if (at == NULL || text[i] == '\0')
			return false;
		ret_token[i / 2] = (uint8_t)(ret_token[i / 2] << 4 | (at - digits));
	}
	return true;
}

static int check_addresses(const struct admission_options *want)
{
	const char *const all[] = {want->address, want->peer_address, want->web_address};

	for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
		struct address a;
		const char *trouble = all[i] != NULL ? address_parse(bytes_of_text(all[i]), &a)
						     : NULL;

		/* The address of the web pages is not given to others, so it may be one that only
		 * this machine can use. */
		if (trouble == NULL && all[i] != NULL && all[i] != want->web_address)
			trouble = address_call_trouble(&a);
		if (trouble != NULL) {
			complain("chubbyd join", "the address \"%s\": %s", all[i], trouble);
			return EXIT_USAGE;
		}
	}
	return 0;
}

static int join(const char *data, const struct admission_options *want)
{
	struct admission a = {0};
	char *trouble = clock_start_trouble(0);
	const struct store_identity *id = &a.identity;
	bool good;

	log_configure(LOG_LEVEL_INFO, NULL);
	if (trouble == NULL && store_is_there(data))
		trouble = mem_format("%s holds a replica already", data);
	/* The token works once, so what would fail afterwards should fail before. */
	good = trouble == NULL && store_prepare(data, &trouble) == ERROR_OK &&
	       admission_ask(want, &a, &trouble) == ERROR_OK &&
	       admission_create_store(&a, data, want->timeout_ns, &trouble) == ERROR_OK;
	if (good) {
		printf("replica %u of cell %s is in %s; start it: chubbyd run --data %s\n",
		       id->self.n, id->cell_name, data, data);
	} else {
		complain("chubbyd join", "%s", trouble);
		free(trouble);
	}
	admission_release(&a);
	return good ? 0 : 1;
}

int command_join(int argc, char **argv)
{
	static const struct option options[] = {
		{"data", required_argument, NULL, 'd'},
		{"from", required_argument, NULL, 'f'},
		{"token", required_argument, NULL, 't'},
		{"cell", required_argument, NULL, 'c'},
		{"tls", required_argument, NULL, 'T'},
		{"address", required_argument, NULL, 'a'},
		{"peer-address", required_argument, NULL, 'p'},
		{"web-address", required_argument, NULL, 'w'},
		{"timeout", required_argument, NULL, 's'},
		{"help", no_argument, NULL, 'h'},
		{NULL, 0, NULL, 0},
	};
	struct admission_options want = {.timeout_ns = TIMEOUT_DEFAULT_S * NS_PER_S};
	uint8_t token[16] = {0};
	const char *data = NULL;
	int c;

	opterr = 0;
	while ((c = getopt_long(argc, argv, "h", options, NULL)) != -1) {
		char *trouble;

		switch (c) {
		case 'h':
			fputs(join_text, stdout);
			return 0;
		case 'd':
			data = optarg;
			break;
		case 'f':
			want.from = optarg;
			break;
		case 'T':
			chubby_use_tls(optarg);
			break;
		case 'c':
			want.cell = optarg;
			break;
		case 'a':
			want.address = optarg;
			break;
		case 'p':
			want.peer_address = optarg;
			break;
		case 'w':
			want.web_address = optarg;
			break;
		case 't':
			if (!token_parse(optarg, token))
				return wrong(
					"the token is 32 digits, as `chubby member add` printed "
					"it");
			want.token = (struct bytes){token, sizeof(token)};
			break;
		case 's':
			if (!timeout_parse(optarg, &want.timeout_ns))
				return wrong("--timeout is a number of seconds, up to 86400, or a "
					     "time such as 2m");
			break;
		default:
			trouble = option_trouble(argv, options);
			complain("chubbyd join", "%s; see --help", trouble);
			free(trouble);
			return EXIT_USAGE;
		}
	}
	if (optind < argc || data == NULL || want.from == NULL || want.token.size == 0)
		return wrong("say --data DIR, --from HOST:PORT and --token TOKEN");
	c = check_addresses(&want);
	return c != 0 ? c : join(data, &want);
}
