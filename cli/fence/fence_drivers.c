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
	{"mariadb", "sslmode", "disable", NULL, NULL},
	{"mariadb", "sslmode", "disabled", NULL, NULL},
	{"mariadb", "sslmode", "preferred", NULL, NULL},
	{"mariadb", "sslmode", NULL, "ssl-verify-server-cert", "1"},

	{"redis", "db", NULL, NULL, NULL},
	{"redis", "protocol", NULL, NULL, NULL},
	{"redis", "ssl", "true", "tls", ""},
	{"redis", "ssl", "false", NULL, NULL},
	{"redis", "sslcacerts", NULL, "cacert", NULL},
	{"redis", "sslcertfile", NULL, "cert", NULL},
	{"redis", "sslkeyfile", NULL, "key", NULL},
	{"redis", "sslcertreqs", "none", "insecure", ""},
	{"redis", "sslcertreqs", "certnone", "insecure", ""},
	{"redis", "sslcertreqs", NULL, NULL, NULL},
};

/* These tune a driver, and change neither which server is reached nor how safely. */
static const char *const irrelevant[] = {
	"allowpublickeyretrieval",
	"autocommit",
	"autoreconnect",
	"characterencoding",
	"charset",
	"collation",
	"connectionlimit",
	"connecttimeout",
	"connmaxage",
	"currentschema",
	"decoderesponses",
	"encoding",
	"healthcheckinterval",
	"loadbalancehosts",
	"loc",
	"maxconnections",
	"parsetime",
	"pgbouncer",
	"pool",
	"poolmaxconns",
	"poolsize",
	"pooltimeout",
	"preparedstatementcachesize",
	"preparedstatements",
	"preparethreshold",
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
	"stringtype",
	"targetservertype",
	"tcpkeepalive",
	"timeout",
	"timezone",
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

/* Returns false if the parameter is dropped. */
static bool translate(const char *kind, struct fence_parameter *p)
{
	/* This one is libpq's own. */
	if (strcmp(kind, "postgresql") == 0 && strcmp(p->name, "connect_timeout") == 0)
		return true;
	for (size_t i = 0; i < sizeof(irrelevant) / sizeof(irrelevant[0]); i++) {
		if (spelled_alike(p->name, irrelevant[i]))
			return false;
	}
	for (size_t i = 0; i < sizeof(translations) / sizeof(translations[0]); i++) {
		const struct translation *t = &translations[i];

		if (strcmp(t->kind, kind) != 0 || !spelled_alike(p->name, t->name) ||
		    (t->value != NULL && !spelled_alike(p->value, t->value)))
			continue;
		p->name = t->new_name;
		p->value = t->new_value != NULL ? t->new_value : p->value;
		return p->name != NULL;
	}
	return true;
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
			if (u->style == FENCE_URL_JDBC && strcasecmp(p.value, "true") == 0)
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
