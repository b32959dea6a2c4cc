/* Translates the URLs of drivers and frameworks into the words of each storage's own client. */
#include "fence.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

/* A parameter `name`, with any value or only with `value`, becomes `new_name`, with its own value
 * or with `new_value`. Without a new name it is dropped. The first row that fits counts. */
struct translation {
	const char *kind, *name, *value, *new_name, *new_value;
};

/* No row asks for less security than the driver would. */
static const struct translation translations[] = {
	{"postgresql", "ssl", "true", "sslmode", "require"},
	{"postgresql", "ssl", "false", NULL, NULL},
	{"postgresql", "ssl", NULL, "sslmode", NULL},
	{"postgresql", "sslmode", "no-verify", "sslmode", "require"},
	{"postgresql", "sslmode", NULL, "sslmode", NULL},
	{"postgresql", "applicationname", NULL, "application_name", NULL},
	{"postgresql", "channelbinding", NULL, "channel_binding", NULL},

	{"mariadb", "unixsocket", NULL, "socket", NULL},
	{"mariadb", "localsocket", NULL, "socket", NULL},
	{"mariadb", "socketpath", NULL, "socket", NULL},
	{"mariadb", "sslca", NULL, "ssl-ca", NULL},
	{"mariadb", "sslcert", NULL, "ssl-cert", NULL},
	{"mariadb", "sslkey", NULL, "ssl-key", NULL},
	/* The client insists on TLS only if it also verifies the server. */
	{"mariadb", "ssl", "false", NULL, NULL},
	{"mariadb", "ssl", NULL, "ssl-verify-server-cert", "1"},
	{"mariadb", "usessl", "false", NULL, NULL},
	{"mariadb", "usessl", NULL, "ssl-verify-server-cert", "1"},
	{"mariadb", "tls", "false", NULL, NULL},
	{"mariadb", "tls", "preferred", NULL, NULL},
	{"mariadb", "tls", NULL, "ssl-verify-server-cert", "1"},
	{"mariadb", "requiressl", "false", NULL, NULL},
	{"mariadb", "requiressl", NULL, "ssl-verify-server-cert", "1"},
	{"mariadb", "verifyservercertificate", "false", NULL, NULL},
	{"mariadb", "verifyservercertificate", NULL, "ssl-verify-server-cert", "1"},
	{"mariadb", "sslverifycert", "false", NULL, NULL},
	{"mariadb", "sslverifycert", NULL, "ssl-verify-server-cert", "1"},
	{"mariadb", "sslverifyidentity", "false", NULL, NULL},
	{"mariadb", "sslverifyidentity", NULL, "ssl-verify-server-cert", "1"},
	{"mariadb", "sslcheckhostname", "false", NULL, NULL},
	{"mariadb", "sslcheckhostname", NULL, "ssl-verify-server-cert", "1"},
	{"mariadb", "ssldisabled", NULL, NULL, NULL},
	{"mariadb", "trustservercertificate", NULL, NULL, NULL},
	{"mariadb", "sslmode", "false", NULL, NULL},
	{"mariadb", "sslmode", "none", NULL, NULL},
	{"mariadb", "sslmode", "disable", NULL, NULL},
	{"mariadb", "sslmode", "disabled", NULL, NULL},
	{"mariadb", "sslmode", "preferred", NULL, NULL},
	{"mariadb", "sslmode", NULL, "ssl-verify-server-cert", "1"},

	{"redis", "db", NULL, NULL, NULL},
	{"redis", "protocol", NULL, NULL, NULL},
	{"redis", "ssl", "true", "tls", ""},
	{"redis", "ssl", "false", NULL, NULL},
	{"redis", "tls", "true", "tls", ""},
	{"redis", "tls", "false", NULL, NULL},
	{"redis", "sslcheckhostname", "false", NULL, NULL},
	{"redis", "sslcacerts", NULL, "cacert", NULL},
	{"redis", "sslcertfile", NULL, "cert", NULL},
	{"redis", "sslkeyfile", NULL, "key", NULL},
	{"redis", "sslcertreqs", "none", "insecure", ""},
	{"redis", "sslcertreqs", "certnone", "insecure", ""},
	{"redis", "sslcertreqs", NULL, NULL, NULL},
};

/* These tune a driver, and change neither which server is reached nor how safely. */
static const char *const irrelevant[] = {
	"allowcleartextpasswords",
	"allowloadlocalinfile",
	"allowlocalinfile",
	"allownativepasswords",
	"allowoldpasswords",
	"allowpublickeyretrieval",
	"allowuservariables",
	"assumeminserverversion",
	"autocommit",
	"autoreconnect",
	"buffered",
	"cacheserverconfiguration",
	"characterencoding",
	"charset",
	"collation",
	"compress",
	"connectionlimit",
	"connecttimeout",
	"connmaxage",
	"createdatabaseifnotexist",
	"currentschema",
	"datestyle",
	"debug",
	"decoderesponses",
	"encoding",
	"family",
	"healthcheckinterval",
	"hostrecheckseconds",
	"jit",
	"loadbalancehosts",
	"loc",
	"localinfile",
	"maxconnections",
	"nulldatabasemeanscurrent",
	"parsetime",
	"pgbouncer",
	"pool",
	"poolmaxconns",
	"poolsize",
	"pooltimeout",
	"prepare",
	"preparedstatementcachesize",
	"preparedstatements",
	"preparethreshold",
	"readonly",
	"readtimeout",
	"reconnect",
	"retryontimeout",
	"rewritebatchedinserts",
	"rewritebatchedstatements",
	"schema",
	"searchpath",
	"servertimezone",
	"serverversion",
	"socketconnecttimeout",
	"socketkeepalive",
	"sockettimeout",
	"statementcachesize",
	"strict",
	"stringtype",
	"supportbignumbers",
	"targetservertype",
	"tcpkeepalive",
	"timeout",
	"timezone",
	"usereadaheadinput",
	"useserverprepstmts",
	"useunicode",
	"virtualhost",
	"writetimeout",
};

/* Drivers spell one name as ssl_ca, ssl-ca and sslCa. */
static bool spelled_alike(const char *a, const char *b)
{
	for (;; a++, b++) {
		a += strspn(a, "-_");
		b += strspn(b, "-_");
		if (tolower((unsigned char)*a) != tolower((unsigned char)*b))
			return false;
		if (*a == '\0')
			return true;
	}
}

/* Drivers also spell Boolean values in several ways. */
static bool value_is(const char *value, const char *wanted)
{
	static const char *const booleans[][2] = {
		{"1", "true"},  {"yes", "true"}, {"on", "true"},
		{"0", "false"}, {"no", "false"}, {"off", "false"},
	};

	for (size_t i = 0; i < sizeof(booleans) / sizeof(booleans[0]); i++) {
		if (strcasecmp(value, booleans[i][0]) == 0)
			return strcmp(wanted, booleans[i][1]) == 0;
	}
	return spelled_alike(value, wanted);
}

/* Tells whether the name consists of several words, as lock_timeout and maxRows do. */
static bool is_compound(const char *name)
{
	bool found = false;

	for (const unsigned char *at = (const unsigned char *)name; *at != '\0'; at++) {
		if (!isalnum(*at) && strchr("_-.", *at) == NULL)
			return false;
		found |= !isalnum(*at) || (!isupper(*at) && isupper(at[1]));
	}
	return found;
}

/* Drivers have hundreds of settings, and many pass any other name on as a session variable, so no
 * list is complete. An unknown setting is ignored unless its name suggests that it selects the
 * server, the account or the security. A single word is kept too: it may be a misspelled "host". */
static bool is_tuning(const char *name)
{
	static const char *const significant[] = {
		"addr",     "auth",     "binding",  "catalog", "cert",     "cluster", "credential",
		"crypt",    "database", "db",       "dsn",     "endpoint", "file",    "group",
		"gss",      "host",     "instance", "jaas",    "kerberos", "key",     "krb",
		"login",    "master",   "pass",     "peer",    "pipe",     "plugin",  "port",
		"proxy",    "pwd",      "require",  "role",    "sasl",     "secret",  "secur",
		"sentinel", "server",   "service",  "sock",    "ssh",      "ssl",     "tls",
		"token",    "trust",    "tunnel",   "url",     "user",     "verif",   NULL,
	};

	if (!is_compound(name))
		return false;
	if (strcasestr(name, "timeout") != NULL)
		return true;
	for (const char *const *word = significant; *word != NULL; word++) {
		if (strcasestr(name, *word) != NULL)
			return false;
	}
	return true;
}

/* Returns false if the parameter is dropped. */
static bool translate(const char *kind, struct fence_parameter *p)
{
	/* These look like the settings of a driver, but are libpq's own. */
	static const char *const of_libpq[] = {
		"client_encoding",
		"connect_timeout",
		"fallback_application_name",
		"keepalives_count",
		"keepalives_idle",
		"keepalives_interval",
		"max_protocol_version",
		"min_protocol_version",
		"target_session_attrs",
		"tcp_user_timeout",
		NULL,
	};

	for (const char *const *name = of_libpq; *name != NULL; name++) {
		if (strcmp(kind, "postgresql") == 0 && strcmp(p->name, *name) == 0)
			return true;
	}
	for (size_t i = 0; i < sizeof(irrelevant) / sizeof(irrelevant[0]); i++) {
		if (spelled_alike(p->name, irrelevant[i]))
			return false;
	}
	for (size_t i = 0; i < sizeof(translations) / sizeof(translations[0]); i++) {
		const struct translation *t = &translations[i];

		if (strcmp(t->kind, kind) != 0 || !spelled_alike(p->name, t->name) ||
		    (t->value != NULL && !value_is(p->value, t->value)))
			continue;
		p->name = t->new_name;
		p->value = t->new_value != NULL ? t->new_value : p->value;
		return p->name != NULL;
	}
	return !is_tuning(p->name);
}

void fence_parameters_translate(struct fence_url *u, const char *kind)
{
	bool has_mode = false;
	size_t kept = 0;

	for (size_t i = 0; i < u->parameter_count; i++)
		has_mode = has_mode || spelled_alike(u->parameters[i].name, "sslmode");
	for (size_t i = 0; i < u->parameter_count; i++) {
		struct fence_parameter p = u->parameters[i];

		if (strcmp(kind, "postgresql") == 0 && spelled_alike(p.name, "ssl")) {
			if (has_mode)
				continue;
			/* For JDBC "true" means more than for libpq. */
			if (u->style == FENCE_URL_JDBC && value_is(p.value, "true"))
				p.value = "verify-full";
		}
		if (translate(kind, &p))
			u->parameters[kept++] = p;
	}
	u->parameter_count = kept;
}

bool fence_driver_is_known(const char *name, size_t size)
{
	/* Other words behind "+" may ask for another protocol, as "sentinel" and "ssl" do. */
	static const char *const drivers[] = {
		"aiomysql",         "aiosqlite",      "asyncmy",       "asyncpg", "cymysql",
		"mariadbconnector", "mysqlconnector", "mysqldb",       "pg8000",  "psycopg",
		"psycopg2",         "psycopg2cffi",   "psycopg_async", "pymysql", "pysqlite",
	};

	for (size_t i = 0; i < sizeof(drivers) / sizeof(drivers[0]); i++) {
		if (strlen(drivers[i]) == size && strncasecmp(drivers[i], name, size) == 0)
			return true;
	}
	return false;
}
