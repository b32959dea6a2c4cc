"""fenced_transaction() reports the true outcome on real databases, and the examples of
docs/python-fencing.md work. pg8000 and mysqlclient are tested too if they are installed."""
import asyncio
import contextlib
import datetime
import functools
import importlib
import importlib.util
import os
import re
import sqlite3
import subprocess
import sys
import types
from contextlib import closing
from unittest import mock

import world
from world import raises

import chubby
import chubby.testing
from chubby import fenced_transaction

from lib import cases
from lib.cases import case
from lib.cell import CHUBBY

sys.path.append(os.path.join(world.ROOT, "deploy", "fencing"))
storages = importlib.import_module("storages")

ADD = "UPDATE number SET value = value + 1"
IDLE = "SHOW idle_in_transaction_session_timeout"
DJANGO_PROJECT = """
import sys, types, django, django.conf, django.db.models as models
django.conf.settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.postgresql",
    "NAME": "postgres", "USER": "postgres", "HOST": sys.argv[1], "PORT": 5432}})
django.setup()
class Counter(models.Model):
    value = models.BigIntegerField()
    class Meta:
        app_label, db_table = "shop", "counter"
sys.modules["shop.models"] = types.SimpleNamespace(Counter=Counter)
"""
servers = {}


@cases.share
@contextlib.contextmanager
def databases():
    with world.running(replicas=1), contextlib.ExitStack() as stack:
        try:
            for name in ("psycopg", "asyncpg", "sqlalchemy", "django"):
                storages.driver(name)
            for kind in ("postgresql", "mariadb", "sqlite"):
                servers[kind] = stack.enter_context(storages.started(kind, CHUBBY))
                servers[kind].install()
        except storages.Missing as e:
            raise cases.Missing(str(e)) from None
        yield


def connectors(kind, is_varied):
    """Yields a function for each driver. Varied connections have autocommit and named columns."""
    s, driver, partial = servers[kind], storages.driver, functools.partial

    def connect(module, *arguments, **options):
        db = driver(module).connect(*arguments, **options)
        db.autocommit = is_varied
        return db

    if kind == "postgresql":
        yield partial(connect, "psycopg2", s.url(), cursor_factory=(
            driver("psycopg2.extras").RealDictCursor if is_varied else None))
        yield partial(connect, "psycopg", s.url(), row_factory=(
            driver("psycopg.rows").dict_row if is_varied else None))
        for name in ("pg8000", "pg8000.dbapi") if importlib.util.find_spec("pg8000") else ():
            yield partial(connect, name, "postgres", unix_sock=f"{s.room}/.s.PGSQL.5432")
    elif kind == "mariadb":
        for name in filter(importlib.util.find_spec, ("pymysql", "MySQLdb")):
            cursors = driver(f"{name}.cursors")
            yield partial(driver(name).connect, unix_socket=s.socket, user="root", database="demo",
                          autocommit=is_varied,
                          cursorclass=cursors.SSDictCursor if is_varied else cursors.Cursor)
    else:
        path = f"{s.room}/demo.db"
        yield partial(sqlite3.connect, path, isolation_level=None if is_varied else "")
        yield partial(sqlite3.connect, path, autocommit=is_varied)


def connections(*kinds):
    """Yields the storage, whose number is 0, and a new connection of each driver and mode."""
    for kind in kinds or servers:
        for connect in (*connectors(kind, False), *connectors(kind, True)):
            servers[kind].write(None, 0)
            db = connect()
            try:
                yield servers[kind], db
            except GeneratorExit:
                print("the failure was with", connect)
                raise
            finally:
                with contextlib.suppress(Exception):
                    db.close()


def held(token=5, name=None):
    return types.SimpleNamespace(token=token, fence_name=world.path() if name is None else name)


def add(db, hold, **options):
    with fenced_transaction(db, hold, **options) as sql:
        sql.execute(ADD)


def row(sql, query):
    sql.execute(query)
    found, = sql.fetchall()
    return list(found.values() if isinstance(found, dict) else found)


@case
def outcomes():
    """a block commits, unless it raises, its token is stale or its lock is lost"""
    for s, db in connections():
        hold, autocommit = held(2**62), getattr(db, "autocommit", None)
        add(db, hold)
        assert s.read(None) == 1
        with raises(chubby.StaleToken, hold.fence_name):
            add(db, held(2**62 - 1, hold.fence_name))
        for kind in (KeyError, KeyboardInterrupt):
            with raises(kind), fenced_transaction(db, hold) as sql:
                sql.execute(ADD)
                raise kind
        lock = chubby.testing.TestLock(world.path())
        lock.acquire()
        with raises(chubby.LockLost), fenced_transaction(db, lock) as sql:
            sql.execute(ADD)
            lock.lose()
            lock.acquire()  # A later hold must not count for the transaction.
        lock.lose()
        with raises(chubby.LockLost), fenced_transaction(db, lock):
            raise AssertionError("the body has run")
        add(db, hold)
        assert s.read(None) == 2 and getattr(db, "autocommit", None) == autocommit


@case
def ended_early():
    """a body that ends the transaction gets CommitUnknown, whatever it does next"""
    for s, db in connections():
        ddl = ["DROP TABLE IF EXISTS absent"] if s is servers["mariadb"] else []
        for end in ("COMMIT", "ROLLBACK", *ddl):
            for then in ("SELECT 1", "BEGIN", ADD, "SELECT * FROM absent"):
                with raises(chubby.CommitUnknown), fenced_transaction(db, held()) as sql:
                    sql.execute(end)
                    sql.execute(then)


@case
def ignored_error():
    """an ignored error is not reported as a commit, but a savepoint can undo the error"""
    for s, db in connections("postgresql"):
        with raises(Exception, "transaction is aborted"), fenced_transaction(db, held()) as sql:
            sql.execute(ADD)
            with raises(Exception, "zero"):
                sql.execute("SELECT 1 / 0")
        with fenced_transaction(db, held()) as sql:
            sql.execute(ADD)
            sql.execute("SAVEPOINT own")
            with raises(Exception, "zero"):
                sql.execute("SELECT 1 / 0")
            sql.execute("ROLLBACK TO own")
        assert s.read(None) == 1


@case
def failed_commit():
    """only a disconnection during COMMIT is unknown; an earlier one or a refusal is not"""
    servers["postgresql"].run("""
        CREATE TABLE late (statement text);
        CREATE FUNCTION late() RETURNS trigger LANGUAGE plpgsql AS
            'BEGIN EXECUTE NEW.statement; RETURN NULL; END';
        CREATE CONSTRAINT TRIGGER late AFTER INSERT ON late INITIALLY DEFERRED
            FOR EACH ROW EXECUTE FUNCTION late()""")
    kill = "SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(30)"
    for kind, statement, is_unknown in (
            ("postgresql", "INSERT INTO late VALUES ('SELECT 1 / 0')", False),
            ("postgresql", f"INSERT INTO late VALUES ('{kill}')", True),
            ("postgresql", kill, False), ("mariadb", "KILL CONNECTION_ID()", False)):
        for s, db in connections(kind):
            try:
                with fenced_transaction(db, held()) as sql:
                    sql.execute(ADD)
                    sql.execute(statement)
            except Exception as error:
                assert (isinstance(error, chubby.CommitUnknown) if is_unknown
                        else not isinstance(error, chubby.ChubbyError)), repr(error)
            else:
                raise AssertionError(f"{statement} was reported as committed")
            assert s.read(None) == 0


@case
def eviction():
    """a successor evicts a holder that stays in its transaction, which then gets LockLost"""
    s = servers["postgresql"]
    s.write(None, 0)
    old, new, *_ = connectors("postgresql", False)
    with closing(old()) as db, closing(new()) as successor:
        hold = held()
        with raises(chubby.LockLost), fenced_transaction(db, hold, idle_timeout=0) as sql:
            sql.execute(ADD)
            hold.is_held = False
            add(successor, held(6, hold.fence_name))
            sql.execute(ADD)
    assert s.read(None) == 1


@case
def settings():
    """the idle timeout applies only inside the block, and the isolation level is kept"""
    maria = ("SELECT @@idle_write_transaction_timeout, @@net_read_timeout, @@net_write_timeout, "
             "@@autocommit")
    for kind, query, inside in (("postgresql", IDLE, "20s"), ("mariadb", maria, 20)):
        for _, db in connections(kind):
            before, hold = row(db.cursor(), query), held()
            db.rollback()
            with fenced_transaction(db, hold, idle_timeout=datetime.timedelta(seconds=20)) as sql:
                assert row(sql, query)[0] == inside
            with raises(chubby.StaleToken):
                add(db, held(1, hold.fence_name))
            with fenced_transaction(db, hold, idle_timeout=0) as sql:
                assert row(sql, query)[0] == before[0]
            assert row(db.cursor(), query) == before
    for s, db in connections("postgresql"):
        if hasattr(db, "isolation_level"):
            db.isolation_level = "SERIALIZABLE" if hasattr(db, "set_session") else 4
            for count in (1, 2):
                with fenced_transaction(db, held()) as sql:
                    assert row(sql, "SHOW transaction_isolation") == ["serializable"]
                    sql.execute(ADD)
                assert s.read(None) == count


@case
def shared_connection():
    """in MariaDB, blocks and direct calls of the fence do not limit each other"""
    take, idle = "CALL chubby.take_fence(%s, %s, %s)", "SELECT @@idle_write_transaction_timeout"
    for s, db in connections("mariadb"):
        hold = held()
        with raises(db.Error, "the fence needs"):
            db.cursor().execute(take, (hold.fence_name, 0, 30000))
        with fenced_transaction(db, hold, idle_timeout=600) as sql:
            assert row(sql, idle) == [600]
            sql.execute(ADD)
        with raises(chubby.StaleToken):
            add(db, held(1, hold.fence_name))
        db.cursor().execute(ADD)  # The rejected block has left the connection writable.
        db.commit()
        db.cursor().execute(take, (hold.fence_name, hold.token, 90000))
        assert row(db.cursor(), idle) == [90] and s.read(None) == 2


@case
def holds():
    """every kind of hold passes the fence, with its client's lease as the idle timeout"""
    def idle(hold):
        with fenced_transaction(servers["postgresql"].db, hold) as sql:
            return row(sql, IDLE)[0]

    def work(shard):
        shards.leave()
        found.append(idle(shard))

    with chubby.Client(lease=9) as client:
        jobs, shards = client.queue(world.path()), client.shards(world.path(), 1)
        jobs.put(b"")
        found = [client.election(world.path()).run(idle)]
        shards.run(work)
        for lock in (client.lock(world.path()), client.semaphore(world.path(), 2), jobs.take()):
            with lock as hold:
                found.append(idle(hold))
        assert found == ["9s"] * 5, found
        assert idle(client.claim(world.path(), 60)) == "12s"


@case
def lost_holds():
    """a hold keeps its token and name after a loss, and take() never returns a job without them"""
    with chubby.Client() as client:
        jobs, lock = client.queue(world.path()), client.lock(world.path())
        jobs.put(b"")
        # The C library reports these facts if the lock has ended just after its grant.
        lost, facts = [(0, None, None)], chubby._grant._facts
        with mock.patch("chubby._grant._facts", lambda h: lost.pop() if lost else facts(h)):
            job = jobs.take(timeout=world.PATIENCE_S)
        assert not lost and job.token > 0 and job.fence_name
        lock.acquire()
        before = [(hold.token, hold.fence_name) for hold in (job, lock)]
        world.revoke(lock.path)
        world.wait_for("the loss", lambda: not lock.is_held)
    assert [(hold.token, hold.fence_name) for hold in (job, lock)] == before


@case
def refusals():
    """wrong arguments are explained, and an open transaction stays as it is"""
    for s, db in connections():
        if s is not servers["sqlite"] or not db.in_transaction:
            db.cursor().execute("BEGIN")
            db.cursor().execute(ADD)
            with raises(ValueError, "open transaction"):
                add(db, held())
            assert row(db.cursor(), "SELECT value FROM number") == [1]
            assert s.run("SELECT value FROM number") == [(0,)]
    s = servers["postgresql"]
    for kind, hold in ((ValueError, held(0)), (ValueError, held(2**63)), (ValueError, held(1, "")),
                       (TypeError, held(None)), (TypeError, held(True)), (TypeError, 5)):
        with raises(kind, "token"):
            add(s.db, hold)
    for timeout in (-1, float("inf"), float("nan")):
        with raises(ValueError, "idle_timeout"):
            add(s.db, held(), idle_timeout=timeout)
    for db in (None, mock.Mock(spec=["cursor"])):
        with raises(TypeError, "DB-API"):
            add(db, held())
    psycopg = storages.driver("psycopg")
    with psycopg.connect(s.url()) as db, db.pipeline(), raises(ValueError, "Pipeline"):
        add(db, held())

    async def refuse_async():
        for module in (storages.driver("asyncpg"), psycopg.AsyncConnection):
            db = await module.connect(s.url())
            with raises(TypeError, "async connection"):
                add(db, held())
            await db.close()

    asyncio.run(refuse_async())


@case
def missing_fence():
    """the error for a missing or outdated fence names the command that installs it"""
    older = "DROP PROCEDURE chubby.take_fence"
    for kind, *statements in (("postgresql", f"{older}(text, bigint, bigint)",
                               "DROP SCHEMA chubby CASCADE"),
                              ("mariadb", older, "DROP DATABASE chubby"),
                              ("sqlite", "DROP VIEW chubby_fence")):
        try:
            for statement in statements:
                servers[kind].run(statement)
                for _, db in connections(kind):
                    with raises(chubby.ChubbyError, "chubby fence install"):
                        add(db, held())
        finally:
            servers[kind].install()


@case
def pools():
    """SQLAlchemy's connection proxy works, and so does PgBouncer in transaction mode"""
    for s, db in connections():
        with closing(storages.driver("sqlalchemy.pool").QueuePool(lambda: db).connect()) as proxy:
            add(proxy, held())
        assert s.read(None) == 1
    cases.needs("/usr/sbin/pgbouncer")
    s = servers["postgresql"]
    s.write(None, 0)
    with open(f"{s.room}/pooler.ini", "w", encoding="utf-8") as f:
        f.write(f"[databases]\npostgres = host={s.room} port=5432 user=postgres\n[pgbouncer]\n"
                f"unix_socket_dir = {s.room}\nlisten_port = 6432\nauth_type = any\n"
                "pool_mode = transaction\ndefault_pool_size = 1\n")
    user = ["-u", "nobody"] if os.getuid() == 0 else []
    url = s.url().replace("port=5432", "port=6432")
    with subprocess.Popen(["/usr/sbin/pgbouncer", "-q", *user, f.name]) as pooler:
        try:
            world.wait_for("PgBouncer", lambda: subprocess.call(["pg_isready", "-qd", url]) == 0)
            # By default, psycopg prepares repeated statements under names that would collide.
            for name in ("psycopg2", "psycopg", "psycopg"):
                with closing(storages.driver(name).connect(url)) as db:
                    for i in range(10):
                        with fenced_transaction(db, held()) as sql:
                            sql.execute(f"{ADD} -- {i}")
        finally:
            pooler.kill()
    assert s.read(None) == 30


@case
def examples():
    """each example of the manual commits, and recognizes a stale token"""
    s = servers["postgresql"]
    with open(f"{world.ROOT}/docs/python-fencing.md", encoding="utf-8") as f:
        setup, *programs = re.findall(r"(?ms)^```\w+\n(.*?)^```", f.read())
    os.environ["DATABASE_URL"] = s.url()
    subprocess.run(["sh", "-ec", setup], check=True, stdout=subprocess.DEVNULL,
                   env=dict(os.environ, PATH=f"{os.path.dirname(CHUBBY)}:{os.environ['PATH']}"))
    for expected in ("", "a newer holder has taken over\n"):
        running = [world.python((DJANGO_PROJECT if "django" in program else "") + program, s.room)
                   for program in programs]
        for program, process in zip(programs, running):
            output = world.ended(process)
            assert output == (expected, ""), (program, output)
        assert s.run("SELECT value FROM counter") == [(5,)]
        s.run("SELECT chubby.fence('/ls/local/counter', %s)", 2**62)
