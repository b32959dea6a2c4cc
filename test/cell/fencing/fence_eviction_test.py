"""chubby.take_fence() evicts older holders that block the fence, and nobody else. Every fence
rejects a token below 1 and an empty name, also after an upgrade from an earlier release. A caller
that ignores the fence's error cannot write, except where docs/fences.md says so."""
import concurrent.futures
import contextlib
import hashlib
import itertools
import subprocess
import threading

from fences import another, fails, install_released, started, storages
from lib import cases
from lib import cell as cells
from lib.cases import case

LOCK = storages.LOCK
ADD = "UPDATE number SET value = value + 1"
BESIDE = concurrent.futures.ThreadPoolExecutor(16)
# The lower half of these tokens wraps around after the first one.
TOKENS = itertools.count((900_000 << 31) - 1)


class Postgresql:
    kind = "postgresql"
    take = "BEGIN; CALL chubby.take_fence(%s, %s, {})"
    waiters = "SELECT count(*) FROM pg_locks WHERE NOT granted"
    wait_limit, timed_out = "SET lock_timeout = '2s'", "55P03"
    right, grant = "pg_signal_backend", "GRANT pg_signal_backend TO other"
    user = ["CREATE ROLE {} LOGIN", "GRANT USAGE ON SCHEMA chubby TO {}",
            "GRANT ALL ON number TO {}"]

    @staticmethod
    @contextlib.contextmanager
    def stalled(client):
        """The client stops reading in the middle of a result."""
        began, resume = threading.Event(), threading.Event()

        class Sink:
            def write(self, _):
                began.set()
                resume.wait()

        copying = BESIDE.submit(
            client.db.cursor().copy_expert,
            "COPY (SELECT repeat('x', 2000) FROM generate_series(1, 10000)) TO STDOUT", Sink())
        try:
            assert began.wait(60)
            yield
        finally:
            resume.set()
            copying.exception()


class Mariadb:
    kind = "mariadb"
    take = "CALL chubby.take_fence(%s, %s, {})"
    waiters = ("SELECT variable_value FROM information_schema.global_status "
               "WHERE variable_name = 'Innodb_row_lock_current_waits'")
    wait_limit, timed_out = "SET innodb_lock_wait_timeout = 2", "1205"
    right, grant = "CONNECTION ADMIN", "GRANT CONNECTION ADMIN ON *.* TO other@localhost"
    user = ["CREATE USER {}@localhost", "GRANT EXECUTE ON chubby.* TO {}@localhost",
            "GRANT ALL ON demo.* TO {}@localhost"]

    @staticmethod
    @contextlib.contextmanager
    def stalled(client):
        cursor = client.db.cursor(storages.driver("pymysql.cursors").SSCursor)
        cursor.execute("SELECT repeat('x', 2000) FROM seq_1_to_10000")
        yield
        fails("Lost connection", cursor.fetchall)
        cursor._result.unbuffered_active = False  # The driver would try to read the rest.


def taker(s, dialect, user="writer", idle_ms=0):
    """By default there is no idle timeout, so that only an eviction can free the fence."""
    client = another(s, user)
    client.begin_fenced = dialect.take.format(idle_ms)
    return client


def evicts_older(s, dialect):
    """A paused holder is evicted, with the transactions that its other threads have queued."""
    old, token = taker(s, dialect), next(TOKENS)
    old.open(token)
    old.run("UPDATE number SET value = 99")
    bystander = taker(s, dialect)
    bystander.run(bystander.begin_fenced, "/ls/local/other", 1)
    threads = [taker(s, dialect) for _ in range(6)]
    queued = [BESIDE.submit(t.open, token) for t in threads]
    cells.wait_for("the queue", lambda: int(s.run(dialect.waiters)[0][0]) == len(queued))
    with dialect.stalled(old):
        seen = BESIDE.submit(taker(s, dialect).read, next(TOKENS)).result(40)
    assert seen != 99, cases.violated("a stale write")
    fails("", old.run, "COMMIT")
    for thread, opening in zip(threads, queued):
        if opening.exception(60) is None:
            fails("", thread.run, "COMMIT")
    bystander.run("COMMIT")
    rejected = taker(s, dialect)
    fails("too old", rejected.open, token)
    BESIDE.submit(s.read, next(TOKENS)).result(40)  # The rejected transaction blocks nobody.


def spares_others(s, dialect):
    """Equal and newer tokens are not evicted, and the older calls take no part in evictions."""
    former = taker(s, dialect)
    former.read(next(TOKENS))
    for inside, newcomers in ((taker(s, dialect), [(taker(s, dialect), 0), (taker(s, dialect), -1),
                                                   (another(s, "writer"), 1)]),
                              (another(s, "writer"), [(taker(s, dialect), 1)])):
        token = next(TOKENS)
        inside.open(token)
        for newcomer, lead in newcomers:
            newcomer.run(dialect.wait_limit)
            fails(dialect.timed_out, newcomer.read, token + lead)
        inside.run("COMMIT")
        inside.run("SELECT 1")
        former.run("SELECT 1")


def needs_rights(s, dialect):
    """The installer is a superuser, whose rights the call must not use."""
    old = taker(s, dialect)
    old.open(next(TOKENS))
    fails(dialect.right, taker(s, dialect, "other").read, next(TOKENS))
    old.run("SELECT 1")
    s.run(dialect.grant)
    taker(s, dialect, "other").read(next(TOKENS))
    fails("", old.run, "COMMIT")


def times_out(s, dialect):
    """The idle timeout frees the fence for a successor that does not evict."""
    old = taker(s, dialect, idle_ms=1000)
    old.open(next(TOKENS))
    BESIDE.submit(s.read, next(TOKENS)).result(40)
    fails("", old.run, "COMMIT")


@contextlib.contextmanager
def checked(dialect):
    with started(dialect.kind) as s:
        s.install()
        for user, statement in itertools.product(("writer", "other"), dialect.user):
            s.run(statement.format(user))
        # The second round finds a committed row in the fence's table.
        for check in evicts_older, evicts_older, spares_others, needs_rights, times_out:
            check(s, dialect)
        yield s


def postgresql_longer_timeouts(s):
    """Only the connection's own timeout limits a call, even within one transaction."""
    for own, longer in ("0", "10min"), ("5min", "5min"):
        client, token = another(s, "writer"), next(TOKENS)
        client.run(f"SET idle_in_transaction_session_timeout = '{own}'")
        client.run("BEGIN")
        for idle, wanted in ("", "12s"), (", 600000", longer), ("", "12s"), (", 0", own):
            client.run(f"CALL chubby.take_fence(%s, %s{idle})", LOCK, token)
            assert client.run("SHOW idle_in_transaction_session_timeout") == [(wanted,)], idle
        client.run("COMMIT")


def postgresql_ignored_errors(s):
    """The aborted transaction stops later writes. Without one, only the guard trigger does."""
    token = next(TOKENS)
    call = f"CALL chubby.take_fence('{LOCK}', {token - 1}); {ADD};"
    for is_guarded in False, True:
        for script, option, is_aborted in ((f"BEGIN; {call} COMMIT;", "off", True),
                                           (f"BEGIN; {call} COMMIT;", "on", False),
                                           (call, "off", False)):
            s.write(token, 0)
            subprocess.run(["psql", "-X", f"-vON_ERROR_ROLLBACK={option}", s.url()],
                           input=script, text=True, capture_output=True, check=True)
            assert s.read(token) == (0 if is_aborted or is_guarded else 1), (script, option)
        s.run("CREATE OR REPLACE TRIGGER fenced BEFORE UPDATE ON number "
              f"FOR EACH STATEMENT EXECUTE FUNCTION chubby.fenced('{LOCK}')")


def mariadb_longer_timeouts(s):
    """Only the connection's own timeouts limit a call, also if they change between calls."""
    client = another(s, "writer")
    for setting, idle_ms, wanted in (
            ("", 12000, (12, 12, 12)), ("", 600000, (600, 30, 60)), ("", 20000, (20, 20, 20)),
            ("", 0, (0, 30, 60)), ("idle_transaction_timeout = 40", 600000, (40, 30, 60)),
            ("idle_write_transaction_timeout = 25, net_read_timeout = 15", 12000, (12, 12, 12)),
            ("", 600000, (25, 15, 60))):
        if setting:
            client.run(f"SET {setting}")
        client.begin_fenced = Mariadb.take.format(idle_ms)
        assert client.transaction(next(TOKENS), "SELECT @@idle_write_transaction_timeout, "
                                  "@@net_read_timeout, @@net_write_timeout") == [wanted], idle_ms


def mariadb_read_only(client):
    for write in ADD, "INSERT INTO plain VALUES (1)":
        fails("READ ONLY", client.run, write)


def mariadb_ignored_errors(s, call, autocommit):
    """Writes fail after each error, until the transaction ends or a fence is passed."""
    client, token = another(s, "writer"), next(TOKENS)
    client.run(f"SET autocommit = {autocommit}")
    s.write(token, 0)
    for name, bad in ((LOCK, None), (LOCK, ""), (LOCK, -1), (LOCK, f"{token}x"), (LOCK, 1e30),
                      (None, token), ("", token), ("x" * 70000, token)):
        client.run("ROLLBACK")
        fails("the fence needs", client.run, call, name, bad)
        mariadb_read_only(client)
    for end, value in ("ROLLBACK", 0), ("COMMIT", 1):  # The caller decides about its own work.
        client.run("BEGIN")
        client.run(ADD)
        fails("open already", client.run, call, LOCK, token)
        client.run(end)
        assert s.read(token) == value
    s.write(token, 0)
    for count, again in enumerate([(call, LOCK, token), (s.fence, LOCK, token), ("COMMIT",),
                                   ("ROLLBACK",)]):
        fails("too old", client.run, call, LOCK, token - 1)
        mariadb_read_only(client)
        assert s.read(token) == count, cases.violated("a rejected holder has written")
        client.run(*again)
        client.run(ADD)
        client.run("COMMIT")
    s.open(token)
    client.run("SET innodb_lock_wait_timeout = 0")
    fails("1205", client.run, call, LOCK, token)
    mariadb_read_only(client)
    client.run("SET innodb_lock_wait_timeout = 50")
    waiting = BESIDE.submit(client.run, call, LOCK, token)
    cells.wait_for("the wait", lambda: int(s.run(Mariadb.waiters)[0][0]))
    s.run(f"KILL QUERY {client.db.thread_id()}")
    fails("interrupted", waiting.result)
    mariadb_read_only(client)
    s.run("COMMIT")
    client.run("START TRANSACTION READ ONLY")  # The fence must not replace the caller's own.
    fails("READ ONLY", client.run, s.fence, LOCK, token)
    client.db.close()


@case
def postgresql():
    """PostgreSQL: eviction, rights, the caller's own settings, and the keys of Go and Java"""
    with checked(Postgresql) as s:
        show = "SHOW idle_in_transaction_session_timeout"
        for before, idle_ms, during in (("0", 30000, "30s"), ("20s", 30000, "20s"),
                                        ("1d", 30000, "30s"), ("1min", 0, "1min")):
            client = taker(s, Postgresql, idle_ms=idle_ms)
            client.run(f"SET idle_in_transaction_session_timeout = '{before}'")
            assert client.transaction(next(TOKENS), show) == [(during,)]
            assert client.run(show) == [(before,)]
        for name, value in (("lock_timeout", "700ms"), ("statement_timeout", "1s"),
                            ("default_transaction_isolation", "serializable")):
            old, new = taker(s, Postgresql), taker(s, Postgresql)
            old.open(next(TOKENS))
            new.run(f"SET {name} = '{value}'")
            cells.wait_for("the eviction", lambda: not BESIDE.submit(
                new.transaction, next(TOKENS)).exception())
            assert new.transaction(next(TOKENS), f"SHOW {name}") == [(value,)]
        name, token = "/ls/berlin/jöb\\'", (1 << 63) - 2
        digest = hashlib.sha256(name.encode()).digest()
        gate, high, low = (int.from_bytes(part, "big") >> 1
                           for part in (digest[:8], digest[8:12], digest[12:16]))
        for call in s.begin_evicting, Postgresql.take.format(12000):
            s.run(call, name, token)
            held = s.run("SELECT classid, objid FROM pg_locks WHERE locktype = 'advisory'")
            assert set(held) == {divmod(gate, 1 << 32), (high | 1, token >> 31),
                                 (low & ~1, token % (1 << 31))}
            assert s.run(show) == [("12s",)]
            s.run("COMMIT")
        postgresql_longer_timeouts(s)
        postgresql_ignored_errors(s)


@case
def mariadb():
    """MariaDB: eviction, rights, the caller's own settings, and the named lock of Go and Java"""
    with checked(Mariadb) as s:
        old, new, token = another(s, "writer"), taker(s, Mariadb, idle_ms=25000), next(TOKENS)
        digest = hashlib.sha256(LOCK.encode()).hexdigest()
        old.run("DO GET_LOCK(%s, 0)", f"chubby {digest[:32]} {token}")
        old.open(token)
        new.run("SET idle_transaction_timeout = 20, autocommit = 0")
        assert new.transaction(next(TOKENS), "SELECT @@idle_write_transaction_timeout, "
                               "@@net_write_timeout, @@innodb_lock_wait_timeout") == [(20, 25, 50)]
        fails("", old.run, "COMMIT")
        for setting in "completion_type = CHAIN", "max_statement_time = 1":
            old, other, token = taker(s, Mariadb), taker(s, Mariadb), next(TOKENS)
            old.open(token)
            old.run(old.fence, LOCK, token)  # A second call does not hide the occupant.
            other.run(f"SET {setting}")
            cells.wait_for("the eviction", lambda: not BESIDE.submit(
                other.read, next(TOKENS)).exception())
        new.run("UPDATE number SET value = 77")
        fails("open already", new.open, next(TOKENS))
        assert s.read(None) != 77
        mariadb_longer_timeouts(s)


@case
def mariadb_errors():
    """MariaDB: a caller that ignores an error cannot write, also after an upgrade from 0.7.0"""
    with started("mariadb") as s:
        install_released(s, "79e5a7a5")
        s.run("CREATE TABLE plain (n int) ENGINE=MyISAM")
        s.run("CREATE USER writer@localhost")
        s.run("GRANT ALL ON demo.* TO writer@localhost")
        for name in "take_fence", "occupy", "find_occupant", "begin_fenced", "fence":
            s.run(f"GRANT EXECUTE ON PROCEDURE chubby.{name} TO writer@localhost")
        s.write(50, 1)
        s.install()
        fails("too old", s.read, 49)
        for call, autocommit in itertools.product((s.begin_fenced, s.begin_evicting), (0, 1)):
            mariadb_ignored_errors(s, call, autocommit)


def present(s, call, name, token):
    if isinstance(s, storages.Redis):
        s.run("FCALL", "chubby_fence", 1, name, token)
        return
    if call == s.fence:
        s.run(s.begin)
    try:
        s.run(call, name, token)
    finally:
        s.run("COMMIT")


@case
def invalid_arguments():
    """an upgraded fence of 0.6.0 keeps its tokens, and rejects what an expired holder presents"""
    invalid = [("(null)", 0), ("/ls/berlin/a", 0), ("b", -1), ("c", "0"), ("", 7)]
    for kind in "postgresql", "mariadb", "sqlite", "redis":
        with started(kind) as s:
            calls = [None] if kind == "redis" else [
                call for call in (s.fence, s.begin_fenced, s.begin_evicting) if call]
            install_released(s, "0079a632")
            s.write(50, 1)
            for name, token in invalid:
                with contextlib.suppress(Exception):  # Some of the older fences store these.
                    present(s, calls[0], name, token)
            s.install()
            for call, (name, token) in itertools.product(calls, [*invalid, ("new", 0)]):
                fails("token" if kind == "redis" or token == -1 else "the fence needs",
                      present, s, call, name, token)
            fails("too old", s.read, 49)
            fails({"mariadb": "the fence needs", "redis": "no token"}.get(kind, "too old"),
                  s.read, 0)
            assert s.read(50) == 1
