"""`chubby fence`, and what its fences do in real servers."""
import concurrent.futures
import contextlib
import fcntl
import itertools
import json
import os
import random
import re
import signal
import subprocess
import sys
import tempfile

from fences import another, fails, install_older, started, storages
from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.cell import TOP

CHUBBY = cells.CHUBBY
LOCK = storages.LOCK
T = 9_007_199_254_740_992  # 16 digits; a double cannot tell T + 1 from it
SECRET = "s3cr'et/ @x"
SECRET_IN_URL = "s3cr'et%2F%20%40x"
BESIDE = concurrent.futures.ThreadPoolExecutor(8)


def fence(*arguments, status=0, stdin="", env=None, cwd=None):
    plain = {k: v for k, v in os.environ.items() if k != "CHUBBY_FENCING_TOKEN"}
    r = subprocess.run([CHUBBY, "fence", *map(str, arguments)], input=stdin, capture_output=True,
                       text=True, timeout=60, env={**plain, **(env or {})}, cwd=cwd)
    assert r.returncode == status, (arguments, r)
    assert "s3cr" not in r.stdout + r.stderr, r
    return r


def the_rule(s):
    """Checks what all fences have in common. Afterwards the largest token is T + 1."""
    s.install()
    s.write(999, 1)
    s.write(T, 2)  # it is larger, although it sorts before 999 as text
    s.write(T, 3)
    assert s.read(T + 1) == 3
    for _ in range(2):
        for old in T, 999:
            fails("too old", s.write, old, 4)
            fails("too old", s.read, old)
        s.install()
    assert s.read(T + 1) == 3


def sql_rule(s):
    s.transaction(T + 1, "DELETE FROM number")
    fails("too old", s.transaction, T, "INSERT INTO number VALUES (7)")
    s.transaction(T + 1, "INSERT INTO number VALUES (3)")
    s.run(s.begin)
    s.run(s.fence, LOCK, T + 9)
    s.run("ROLLBACK")
    assert s.read(T + 1) == 3, "a rollback takes the token back"
    s.run(s.begin)
    s.run(s.fence, LOCK.upper(), 1)  # another lock
    s.run(s.fence, LOCK + " ", 1)  # and so is this
    s.run("COMMIT")
    for bad in None, "seven":
        s.run(s.begin)
        fails("", s.run, s.fence, LOCK, bad)
        s.run("ROLLBACK")
    for name, token in ("new", 0), ("", T):
        s.run(s.begin)
        fails("the fence needs", s.run, s.fence, name, token)
        s.run("ROLLBACK")
    fails("too old", s.read, str(T))
    aliases_share_tokens(s)


def aliases_share_tokens(s):
    """A lock's name in `local` and its name in the cell reject each other's older tokens."""
    for path, cells_in_turn in ("a", ["local", "berlin"]), ("b", ["berlin", "local"]):
        names = [f"/ls/{cell}/{path}" for cell in cells_in_turn]
        for token, (name, other) in enumerate([names, names[::-1], names], 2):
            s.run(s.begin)
            s.run(s.fence, name, token)
            s.run("COMMIT")
            s.run(s.begin)
            fails("too old", s.run, s.fence, other, token - 1)
            s.run("ROLLBACK")


def newer_waits(s, waiting, levels, other_fence):
    """A newer holder waits for the older one's transaction, and then sees what it wrote. Each of
    the two takes each form of the fence."""
    forms = [(another(s), another(s)) for _ in range(2)]
    forms[0][1].begin_fenced = forms[1][1].begin_fenced = ""
    forms[0][1].fence = forms[1][1].fence = other_fence
    token = T + 10
    for old, new, (level, setting) in itertools.product(*forms, levels):
        old.run(setting)
        new.run(setting)
        token += 2
        s.write(token, 0)
        old.open(token)
        reading = BESIDE.submit(new.read, token + 1)
        cells.wait_for("the newer holder to wait", lambda: s.run(waiting))
        old.run("UPDATE number SET value = 5")
        old.run("COMMIT")
        if isinstance(s, storages.Postgresql) and level != "READ COMMITTED":
            fails("40001", reading.result)
            reading = BESIDE.submit(new.read, token + 1)
        assert reading.result() == 5, cases.violated(level)
        fails("too old", old.write, token, 6)
    return token + 1


def stopped_holder_is_ended(s, token, setting):
    old = another(s)
    old.run(setting)
    old.run("BEGIN")
    old.run(old.fence, LOCK, token)
    old.run("UPDATE number SET value = 99")
    assert BESIDE.submit(s.read, token + 1).result(30) != 99, cases.violated("a stale write")
    fails("", old.run, "COMMIT")


LEVELS = "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"


@case
def postgresql():
    """PostgreSQL: the rule, isolation levels, rights, the seat belt, and an earlier fence"""
    with started("postgresql") as s:
        s.run("CREATE SCHEMA chubby; CREATE TABLE chubby.fences (lock text PRIMARY KEY, "
              "token bigint NOT NULL); INSERT INTO chubby.fences VALUES ('earlier', 50);"
              "CREATE FUNCTION chubby.fence(lock text, token bigint) RETURNS void "
              "LANGUAGE plpgsql AS 'BEGIN END'")
        list(BESIDE.map(lambda _: s.install(), range(4)))
        fails("too old", s.run, s.fence, "earlier", 49)
        the_rule(s)
        sql_rule(s)
        fails("CHF01", s.db.cursor().execute, s.fence, (LOCK, 1))
        token = newer_waits(s, "SELECT 1 FROM pg_locks WHERE NOT granted", [
            (x, f"SET default_transaction_isolation = '{x}'") for x in LEVELS],
            "SELECT chubby.fence(%s, %s)")
        stopped_holder_is_ended(s, token, "SET idle_in_transaction_session_timeout = '1s'")
        token += 1
        s.run("CREATE ROLE writer LOGIN; GRANT USAGE ON SCHEMA chubby TO writer;"
              "GRANT ALL ON number TO writer;"
              "CREATE TRIGGER fenced BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON number "
              f"FOR EACH STATEMENT EXECUTE FUNCTION chubby.fenced('{LOCK}')")
        s.run(fence("show", "postgresql").stdout)
        w = another(s, "writer")
        update, call = "UPDATE number SET value = 8", f"SELECT chubby.fence('{LOCK}', {token})"
        fails("CHF02", w.run, update)
        w.transaction(token, "TRUNCATE number", "INSERT INTO number VALUES (1)", update)
        fails("permission denied", w.run, "UPDATE chubby.fences SET token = 0")
        w.run(call)  # autocommit
        fails("CHF02", w.run, update)
        fails("CHF02", w.run, "TRUNCATE number")
        fails("CHF02", w.transaction, None, "SAVEPOINT a", call, "ROLLBACK TO a", update)
        fails("CHF02", w.transaction, None, "SELECT chubby.fence('other', 1)", update)
        fails("CHF02", w.run, f"WITH f AS ({call}) {update}")
        w.transaction(token, "CALL chubby.enter_fence('other', 1)", update)
        fails("CHF02", w.transaction, None, "CALL chubby.enter_fence('other', 1)", update)
        w.run(w.fence, LOCK, token)  # autocommit
        fails("CHF02", w.run, update)
        s.run("CREATE SCHEMA own; GRANT USAGE ON SCHEMA own TO writer;"
              "CREATE FUNCTION own.yes(bigint, bigint) RETURNS bool RETURN true;"
              "CREATE OPERATOR own.= (FUNCTION = own.yes, LEFTARG = bigint, RIGHTARG = bigint)")
        w.run("SET search_path = own, pg_catalog, public")  # The fence must ignore this path.
        fails("too old", w.write, token - 1, 0)
        s.run("CREATE TABLE t (v int); CREATE TRIGGER fenced BEFORE INSERT ON t "
              f"FOR EACH ROW EXECUTE FUNCTION chubby.fenced('{LOCK}')")
        fails("FOR EACH STATEMENT", s.transaction, token, "INSERT INTO t VALUES (1)")
        s.run("DROP SCHEMA chubby CASCADE; CREATE SCHEMA chubby AUTHORIZATION writer")
        fence("install", s.url().replace("postgres@", "writer@"))  # It may not create schemas.
        w.write(token, 1)
        s.run("CREATE ROLE owner LOGIN PASSWORD %s", SECRET)
        s.run("""CREATE DATABASE "it's host=x" OWNER owner""")
        with open(f"{s.room}/data/pg_hba.conf", "w") as f:
            f.write("local all all scram-sha-256\n")
        s.run("SELECT pg_reload_conf()")
        cells.wait_for("the demand for passwords", lambda: BESIDE.submit(another, s).exception())
        rest = f"@/it's%20host=x?host={s.room}&port=5432"
        fence("install", f"postgres://owner:{SECRET_IN_URL}{rest}")
        fence("install", f"postgres://owner{rest}", env={"PGPASSWORD": SECRET})
        assert "authentication" in fence("install", f"postgres://owner:s3cr{rest}", status=1).stderr
        with open(f"{s.room}/services", "w") as f:
            f.write(f"[shop]\nhost={s.room}\npassword=another\ndbname=it's host=x\n")
        fence("install", f"postgres://owner:{SECRET_IN_URL}@?service=shop",
              env={"PGSERVICEFILE": f"{s.room}/services"})
        away, there = (x.replace("/", "%2F") for x in (f"{s.room}/away", s.room))
        fence("install", f"postgresql+psycopg2://owner:{SECRET_IN_URL}@{away}:1,{there}:5432"
              "/it's%20host=x")


def mariadb_mistakes(s, token):
    """Bad arguments change nothing in any sql_mode, and an open transaction is not committed.
    A caller that ignores a rejection cannot write."""
    s.run("SET sql_mode = ''")
    for call in s.fence, s.begin_fenced:
        for lock, bad in ((LOCK, 1e30), (LOCK, "1e30"), (LOCK, 1 << 63), ("new", "seven"),
                          ("new", -1), ("new", None), (None, 1), ("x" * 800, 1)):
            if call == s.fence:
                s.run("BEGIN")
            fails("the fence needs", s.run, call, lock, bad)
            s.run("COMMIT")
    s.write(token, 1)
    for call in s.begin_fenced, s.begin_evicting:
        fails("too old", s.run, call, LOCK, token - 1)
        fails("READ ONLY", s.run, "UPDATE number SET value = 2")
        s.run("ROLLBACK")
    s.run("BEGIN")
    s.run("UPDATE number SET value = 2")
    fails("open already", s.open, token)
    s.run("ROLLBACK")
    s.run("SET autocommit = 0")
    assert s.read(token) == 1


@case
def mariadb():
    """MariaDB: the rule, isolation levels, autocommit, rights, and an earlier fence"""
    with started("mariadb") as s:
        s.run("CREATE TABLE fences AS SELECT 50 AS token")
        s.run("CREATE PROCEDURE fence() SELECT token FROM fences")
        the_rule(s)
        assert s.run("CALL fence()") == [(50,)]
        sql_rule(s)
        fails("outside a transaction", s.run, s.fence, LOCK, T + 1)
        token = newer_waits(
            s, "SHOW STATUS WHERE variable_name = 'Innodb_row_lock_current_waits' AND value > 0",
            [(x, f"SET SESSION TRANSACTION ISOLATION LEVEL {x}") for x in LEVELS], s.fence)
        stopped_holder_is_ended(s, token, "SET idle_transaction_timeout = 1")
        token += 1
        mariadb_mistakes(another(s), token)
        early = another(s)
        early.run("SET innodb_snapshot_isolation = ON")
        early.run("BEGIN")
        early.run("SELECT * FROM number")
        s.write(token, 1)
        fails("1020", early.run, s.fence, LOCK, token + 1)
        early.run("ROLLBACK")
        s.run("CREATE USER writer@localhost IDENTIFIED BY %s", SECRET)
        s.run("GRANT ALL ON demo.* TO writer@localhost")
        s.run("GRANT EXECUTE ON PROCEDURE chubby.fence TO writer@localhost")
        s.install()  # the grant stays
        w = another(s, "writer", SECRET)
        w.transaction(None, f"CALL chubby.fence('{LOCK}', {token})")
        s.run("GRANT EXECUTE ON chubby.* TO writer@localhost")
        w.write(token, 2)
        fails("denied", w.run, "UPDATE chubby.fences SET token = 0")
        url = f"mysql://writer:{SECRET_IN_URL}@localhost?socket={s.socket}"
        assert "denied" in fence("install", url, status=1).stderr
        s.run("GRANT ALL ON chubby.* TO writer@localhost")
        fence("install", url)
        s.run("CREATE OR REPLACE DATABASE chubby CHARACTER SET latin1")
        fence("install", url)  # An administrator has created the database.
        w.transaction(None, "CALL chubby.fence('/ls/local/日本', 2)")
        fails("too old", w.run, s.begin_evicting, "/ls/local/日本", 1)
        # The option file still names the socket, but the password of the URL wins.
        with open(f"{s.room}/.my.cnf", "w") as f:
            f.write(f"[client]\nsocket={s.socket}\npassword=a\n[mariadb-client]\npassword=b\n")
        s.run("ALTER USER writer@localhost IDENTIFIED BY %s", ' s3cr"#\\n\n\' ')
        fence("install", "mysql+pymysql://writer:%20s3cr%22%23%5Cn%0A'%20@localhost?charset=utf8",
              env={"HOME": s.room, "MYSQL_UNIX_PORT": f"{s.room}/none"})


@case
def sqlite():
    """SQLite: the rule, a busy database, odd names of files, and an earlier fence"""
    with started("sqlite") as s:
        s.db.executescript("CREATE TABLE fences AS SELECT 50 AS token;"
                           "CREATE VIEW fence AS SELECT * FROM fences")
        the_rule(s)
        assert s.run("SELECT * FROM fence") == [(50,)]
        sql_rule(s)
        for conflict in "IGNORE", "REPLACE":
            insert = f"INSERT OR {conflict} INTO chubby_fence VALUES (?, ?)"
            fails("too old", s.run, insert, LOCK, T)
            fails("needs a lock and a token", s.run, insert, LOCK, None)
            fails("needs a lock and a token", s.run, insert, None, T)
        old = another(s)
        old.run("BEGIN")
        old.run("SELECT * FROM number")
        s.write(T + 1, 4)
        fails("locked", old.run, s.fence, LOCK, T + 2)  # it read before its fence
        old.run("ROLLBACK")
        old.run("BEGIN IMMEDIATE")
        fence("install", s.url(), "--timeout", "200ms", status=75)
        old.run("ROLLBACK")
        for name in "-version", ":memory:", "file:a?mode=ro", "a b'; $(c)":
            open(os.path.join(s.room, name), "w").close()
            said = json.loads(fence("install", f"sqlite:{name}", "--json", cwd=s.room).stdout)
            assert said == {"storage": "sqlite", "installed": True}
            assert os.path.getsize(os.path.join(s.room, name)) > 0
        fence("install", f"sqlite:{s.room}/no/such.db", status=1)


@case
def redis():
    """Redis: the rule, the fence alone, what is no token, and passwords"""
    with started("redis") as s:
        s.run("FUNCTION", "LOAD", "#!lua name=chubby\n"
              "redis.register_function('chubby_fenced', function() end)")
        the_rule(s)
        alone = "FCALL", "chubby_fence", 1, "{job}fence"
        assert s.run(*alone, T + 2) == b"OK"
        fails("FENCED", s.run, *alone, T + 1)
        fails("FENCED", s.write, T + 1, 9)
        for bad in "", "0", f"0{T}", "-1", "1e30", "9" * 21:
            fails("no token", s.write, bad, 9)
        fails("needs a key and a token", s.run, *alone)
        fails("needs a key and a token", s.run, "FCALL", "chubby_fence", 1, "", T)
        for data in b"ready", b"a text that is longer than a token":
            s.run("SET", "{job}data", data)  # the caller forgets the key of the fence
            fails("holds no token", s.run, "FCALL", "chubby_fence", 1, "{job}data", T + 2)
            assert s.run("GET", "{job}data") == data
        assert s.command(T + 2, "GET", "{job}nothing") is None
        assert s.read(T + 2) == 3
        fence("install", f"redis://default@?socket={s.socket}")  # it needs no password yet
        s.db.config_set("requirepass", SECRET)
        fence("install", s.url(), status=1)
        fence("install", f"redis://:s3cr@?socket={s.socket}", status=1)
        fence("install", f"redis://default:{SECRET_IN_URL}@/0?socket={s.socket}")
        fence("install", f"redis+socket://{SECRET_IN_URL}@{s.socket}")


@case
def redis_commands():
    """Redis: an upgrade, a forgotten key, large integers, long commands, and a full server"""
    with started("redis") as s:
        install_older(s)
        s.write(T, 100)
        s.install()
        fails("FENCED", s.write, T - 1, 0)
        for keys in ["{job}number"], ["{job}number", "{job}fence"]:
            fails("the command uses it", s.run, "FCALL", "chubby_fenced", len(keys), *keys, T,
                  "MGET", "{job}other", "{job}number")
        fails("a command", s.run, "FCALL", "chubby_fenced", 1, "{job}number", T)
        assert s.read(T) == 100
        s.command(T, "SET", "{job}name", "{job}fence")  # This is a value, and no key.

        for start in T - 4, 4 - T, 1 << 62:
            s.run("MSET", "{job}id", start, "plain", start)
            for name, *by in (["incr"], ["INCRBY", 6], ["DECR"], ["DECRBY", 13]):
                plain, reply = s.run(name, "plain", *by), s.command(T, name, "{job}id", *by)
                assert reply == (plain if abs(plain) < T else b"%d" % plain), (name, reply)
        assert int(s.command(T, "HINCRBY", "{job}ids", "a", T + 1)) == T + 1
        fails("has run", s.command, T, "BITFIELD", "{job}bits", "INCRBY", "i64", 0, T + 1)

        for count in 6997, 6998, 7029, 7030, 8000, 99_998:
            items = [b"%d" % i for i in range(count)]
            assert s.command(T, "RPUSH", "{job}list", *items) == count
            assert s.run("LPOP", "{job}list", count) == items
        fails("at most 100000", s.command, T, "RPUSH", "{job}list", *range(99_999))

        s.run("RPUSH", "{job}work", *[b"x" * 10000] * 500)
        s.db.config_set("maxmemory", s.db.info("memory")["used_memory"] - 2_000_000)
        assert s.read(T + 1) == 100, "a new holder passes the fence of a full server"
        assert s.run("FCALL", "chubby_fence", 1, "{job}fence", T + 1) == b"OK"
        assert all(s.read(T + 1) == 100 for _ in range(100))
        fails("maxmemory", s.write, T + 1, 0)
        fails("maxmemory", s.command, T + 1, "XGROUP", "CREATE", "{job}s", "g", "$", "MKSTREAM")
        fails("FENCED", s.command, T, "DEL", "{job}work")
        assert s.command(T + 1, "LPOP", "{job}work")
        assert s.command(T + 1, "DEL", "{job}work") == 1
        s.write(T + 1, 101)
        s.run("ACL", "SETUSER", "default", "-info", "-command")
        s.write(T + 1, 102)
        fails("the command uses it", s.run, "FCALL", "chubby_fenced", 1, "{job}number", T, "GET",
              "{job}number")


@case
def postgresql_crash():
    """PostgreSQL: a crash forgets no token, although commits are asynchronous"""
    with started("postgresql") as s:
        s.install()
        s.run("ALTER ROLE postgres SET synchronous_commit = off")
        # A stopped WAL writer leaves every asynchronous commit in memory.
        find = "SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'"
        (writer,), = cells.wait_for("the WAL writer", lambda: s.run(find))
        s.connect()
        setting = "SHOW synchronous_commit"
        for name in "job", "/ls/berlin/job", LOCK, LOCK:
            token = T + s.run("SELECT txid_current()")[0][0]
            for wanted in "on", "off":
                assert s.transaction(None, f"CALL chubby.enter_fence('{name}', {token})",
                                     setting) == [(wanted,)], name
        s.run("CHECKPOINT")
        os.kill(writer, signal.SIGSTOP)
        try:
            s.read(token + 1)
        finally:
            os.kill(writer, signal.SIGKILL)
        cells.wait_for("the crash", lambda: BESIDE.submit(s.run, "SELECT 1").exception())
        cells.wait_for("the recovery", lambda: not BESIDE.submit(s.connect).exception())
        fails("too old", s.write, token, 1)


@case
def files():
    """files: the rule, modes, missing and damaged files, and a fence that stays locked"""
    with started("file") as s:
        the_rule(s)
        path = f"{s.room}/a"
        fence("read", path, "--token", 6, status=2)
        fence("write", path, "--token", 5, status=3)
        fence("write", path, env={"CHUBBY_FENCING_TOKEN": "6"})
        os.chmod(path, 0o640)
        large = "é\0\n" * 100_000
        said = fence("write", path, "--token", T + 1, "--json", stdin=large).stdout
        assert json.loads(said) == {"file": path, "fencing_token": T + 1}
        assert os.stat(path).st_mode & 0o777 == 0o640
        assert fence("read", path, "--token", T + 1).stdout == large
        said = fence("read", path, "--token", T + 1, "--json").stdout
        assert json.loads(said)["contents"] == large
        fence("write", path, status=64)
        for bad in "", "0", "-1", "1x", 1 << 63:
            fence("write", path, f"--token={bad}", status=64)
        os.symlink(path, f"{s.room}/link")
        for odd in f"{s.room}/link", s.room, f"{s.room}/no/such":
            fence("write", odd, "--token", 1, status=1)
        with open(f"{path}.fence", "r+") as f:
            fcntl.flock(f, fcntl.LOCK_EX)
            fence("write", path, "--token", T + 2, "--timeout", "100ms", status=75)
            f.truncate(7)
        assert "damaged" in fence("write", path, "--token", T + 2, status=1).stderr
        assert os.path.getsize(path) == len(large.encode())
        assert sorted(os.listdir(s.room)) == ["a", "a.fence", "link", "number", "number.fence"]


@case
def closed_outputs():
    """a refusal leaves the token alone, also in a process without standard output and error"""
    with tempfile.TemporaryDirectory() as room:
        path = f"{room}/a"
        fence("write", path, "--token", 9, stdin="new")
        for verb in "read", "write":
            for closed in "2>&-", ">&- 2>&-":
                r = subprocess.run(["sh", "-c", f'exec "$@" {closed}', "sh", CHUBBY, "fence", verb,
                                    path, "--token", "5"], input=b"old", timeout=60)
                assert r.returncode == 3, (verb, closed, r)
                assert fence("read", path, "--token", 9).stdout == "new"


@case
def killed_writers():
    """a file is never torn and never goes back, although its writers race and are killed"""
    with tempfile.TemporaryDirectory() as room:
        path, largest, chance = f"{room}/a", 0, random.Random(cases.seed())
        fence("write", path, "--token", T, stdin=f"{T}\n" * 2000)
        for turn in range(40):
            writers = []
            for token in chance.sample(range(T + turn, T + turn + 6), 4):
                w = subprocess.Popen([CHUBBY, "fence", "write", path, "--token", str(token)],
                                     stdin=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
                w.stdin.write(f"{token}\n" * 2000)
                writers.append((w, token))
            for w, _ in writers:
                w.stdin.close()
            with contextlib.suppress(subprocess.TimeoutExpired):
                writers[0][0].wait(chance.uniform(0, 0.003))
            writers[0][0].kill()
            assert all(w.wait() in (0, 3, -signal.SIGKILL) for w, _ in writers)
            largest = max([largest] + [token for w, token in writers if w.returncode == 0])
            with open(path) as f, open(f"{path}.fence") as g:
                lines = f.read().split()
                assert lines == lines[:1] * 2000 and largest <= int(lines[0]) <= int(g.read()), \
                    cases.violated("the file is torn, or has gone back")
            largest = int(lines[0])


@case
def command_lines():
    """a password reaches the client only in the environment, and a URL never becomes an option"""
    with tempfile.TemporaryDirectory() as room:
        only = {"PATH": room}
        for url, package in (("postgresql://h", "postgresql-client"), ("redis://h", "redis-tools"),
                             ("mysql://h", "mariadb-client"), ("sqlite:a", "sqlite3")):
            assert f"package {package}" in fence("install", url, env=only, status=127).stderr
        for name in "psql", "mariadb", "redis-cli":
            with open(f"{room}/{name}", "w") as f:
                f.write(f"#!{sys.executable}\nimport json, os, sys\n"
                        "parent = open(f'/proc/{os.getppid()}/cmdline').read()\n"
                        "json.dump([sys.argv[1:], dict(os.environ), parent], "
                        f"open('{room}/got', 'w'))")
            os.chmod(f"{room}/{name}", 0o755)
        login = f"-u:{SECRET_IN_URL}@[::1]:7"
        for url, variable, wanted in (
                (f"postgresql://{login}/d'b", "PGPASSWORD",
                 "user='-u' host='::1' port='7' dbname='d\\'b'"),
                (f"postgresql://h?password={SECRET_IN_URL}", "PGPASSWORD", "host='h'"),
                (f"mariadb://{login}/-e", "MYSQL_PWD",
                 "--user=-u --host=::1 --port=7 --protocol=tcp --database=-e"),
                (f"rediss://{login}", "REDISCLI_AUTH", "--tls -e --user -u -h ::1 -p 7 -x")):
            fence("install", url, env=only)
            with open(f"{room}/got") as f:
                arguments, environment, parent = json.load(f)
            assert wanted in " ".join(arguments) and environment[variable] == SECRET, arguments
            assert "s3cr" not in " ".join(arguments) + parent
        for url in ("", "s3cr", "http://u:s3cr@h", "sqlite:", "redis:s3cr", "redis://u:s3cr",
                    "redis://h:0", "redis://[::1", "redis://h?eval=s3cr", "mysql://u:1/s3cr@h",
                    "mysql://h?execute=s3cr", "mysql://h?s3cr", "postgres://u:s3cr%@h",
                    "postgres://h/%00", "postgres://h?a%20b=c", "postgres://h?sslpassword=s3cr",
                    "postgres://h?" + "a=b&" * 65):
            fence("install", url, env=only, status=64)
        fence("postgres://u:s3cr@h", "install", status=64)
        fence("show", "file", status=64)
        fence("show", "redis", "--token", 1, status=64)
    for name in "postgresql.sql", "mariadb.sql", "sqlite.sql", "redis.lua":
        with open(os.path.join(TOP, "deploy", "fencing", name)) as f:
            kind, script = name.split(".")[0], f.read()
        assert fence("show", kind).stdout == script
        assert json.loads(fence("show", kind, "--json").stdout)["script"] == script


@contextlib.contextmanager
def pooler(s):
    """Runs PgBouncer in transaction mode, and yields its URL."""
    cases.needs("/usr/sbin/pgbouncer")
    with open(f"{s.room}/pooler.ini", "w") as f:
        f.write(f"[databases]\npostgres = host={s.room} port=5432 user=postgres\n[pgbouncer]\n"
                f"unix_socket_dir = {s.room}\nlisten_port = 6432\nauth_type = any\n"
                "pool_mode = transaction\n")
    user = ["-u", "nobody"] if os.getuid() == 0 else []
    with subprocess.Popen(["/usr/sbin/pgbouncer", "-q", *user, f"{s.room}/pooler.ini"]) as process:
        try:
            url = s.url().replace("port=5432", "port=6432")
            connect = storages.driver("psycopg2").connect
            cells.wait_for("the pooler", lambda: not BESIDE.submit(connect, url).exception())
            yield url
        finally:
            process.kill()


@case
def worker_of_the_page():
    """the Python worker of docs/fencing.md is short, works through a pooler, and counts on after
    its leader was stopped"""
    with open(os.path.join(TOP, "docs", "fencing.md"), encoding="utf-8") as f:
        section = f.read().split("\n## A worker in Python\n", 1)[1]
    setup, program = (re.search(rf"(?ms)^```{x}\n(.*?)^```", section)[1] for x in ("sh", "python"))
    assert len(program.splitlines()) <= 25
    # With the default times each change of the leader would take half a minute.
    program = program.replace("Client()", "Client(lease=3)")
    program = program.replace("(LOCK)", "(LOCK, lock_delay=0)")
    with cells.Cell(replicas=1) as c, started("postgresql") as s, pooler(s) as url:
        env = dict(c.env, DATABASE_URL=url, PYTHONPATH=os.path.join(TOP, "libchubby", "python"),
                   CHUBBY_LIBRARY=os.path.abspath(f"{cells.BUILD}/libchubby/libchubby.so"),
                   PATH=f"{os.path.dirname(CHUBBY)}:{os.environ['PATH']}")
        subprocess.run(["sh", "-ec", setup], env=env, check=True, stdout=subprocess.DEVNULL)

        def tokens():
            return [token for token, in s.run("SELECT token FROM invoices ORDER BY number")]

        def start():
            return subprocess.Popen([sys.executable, "-c", program], env=env)

        workers = [start()]
        try:
            cells.wait_for("the first leader's write", tokens)
            workers[0].send_signal(signal.SIGSTOP)
            workers.append(start())
            cells.wait_for("the second leader's write", lambda: len(set(tokens())) == 2, 90, 0.2)
            workers[0].send_signal(signal.SIGCONT)
            workers[1].kill()
            cells.wait_for("the first one to lead again", lambda: len(set(tokens())) == 3, 90, 0.2)
            # The storage has seen a newer holder, and the leader does not know it.
            before = tokens()[-1]
            s.run(s.fence, "/ls/local/invoices", before + 1)
            cells.wait_for("a new term after the refusal", lambda: tokens()[-1] > before, 60, 0.2)
            assert tokens() == sorted(tokens()), cases.violated("a stale write")
            assert workers[0].poll() is None
        finally:
            for w in workers:
                w.kill()
                w.wait()


@case
def script_and_threads_of_the_page():
    """the shell script of docs/fencing.md writes only under the lock, and per-key locks do not
    wait for each other's fences"""
    with open(os.path.join(TOP, "docs", "fencing.md"), encoding="utf-8") as f:
        blocks = re.findall(r"(?ms)^```\w+\n(.*?)^```", f.read())
    script, = (block for block in blocks if ":'lock'" in block)
    deposit, = (block for block in blocks if "def deposit" in block)
    with cells.Cell(replicas=1) as c, started("postgresql") as s:
        s.install()
        s.run("CREATE TABLE invoices (number bigint, token bigint);"
              "CREATE TABLE accounts AS SELECT generate_series(1, 2) AS id, 0 AS total")
        env = dict(c.env, DATABASE_URL=s.url(), PYTHONPATH=os.path.join(TOP, "libchubby", "python"),
                   CHUBBY_LIBRARY=os.path.abspath(f"{cells.BUILD}/libchubby/libchubby.so"))
        for under in [CHUBBY, "lock", "/ls/local/it's", "--"], []:
            r = subprocess.run([*under, "sh", "-c", script], env=env, capture_output=True)
            assert (r.returncode == 0) == bool(under), r
        assert s.run("SELECT number FROM invoices") == [(1,)]

        def start(account):
            program = (f"import chubby, psycopg2\n{deposit}\n"
                       f"deposit(chubby.Client(), psycopg2.connect({s.url()!r}), {account}, 5)")
            return BESIDE.submit(subprocess.run, [sys.executable, "-c", program], env=env,
                                 check=True, timeout=120)

        s.run("BEGIN; SELECT FROM accounts WHERE id = 1 FOR UPDATE")
        blocked = start(1)
        cells.wait_for("the deposit", lambda: s.run("SELECT 1 FROM pg_locks WHERE NOT granted"))
        start(2).result()
        s.run("COMMIT")
        blocked.result()
        assert s.run("SELECT total FROM accounts") == [(5,), (5,)]
