"""The statements of "Back up, move and test a fenced database" in docs/fences.md are true, and its
commands and programs work as printed."""
import contextlib
import itertools
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from fences import fails, storages
from lib import cell as cells
from lib import cases, java, ports
from lib.cases import case, nightly_case

HERE = pathlib.Path(__file__).parent
MANUAL = pathlib.Path(cells.TOP, "docs", "fences.md").read_text(encoding="utf-8")
SECTION = MANUAL.split("\n## Back up, move and test a fenced database\n")[1].split("\n## ")[0]
LOCK = "/ls/berlin/größe-🔒"
STALE, TOKEN = 41, 42
TABLE = "CREATE TABLE invoices (number bigint PRIMARY KEY)"
TRIGGER = f"""CREATE TRIGGER fenced BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON invoices
    FOR EACH STATEMENT EXECUTE FUNCTION chubby.fenced('{LOCK}')"""
UNGUARDED = "must begin with chubby.fence"
numbers = itertools.count()

SETTINGS = """
SECRET_KEY = "test"
INSTALLED_APPS = ["shop"]
DATABASES = {{"default": {{"ENGINE": "django.db.backends.postgresql", "NAME": "postgres",
                          "USER": "owner", "HOST": "127.0.0.1", "PORT": {port}}}}}
"""
MODELS = """
from django.db import models
class Invoice(models.Model):
    number = models.BigIntegerField(primary_key=True)
    class Meta:
        db_table = "invoices"
"""
MIGRATION = """
from django.db import migrations
class Migration(migrations.Migration):
    operations = [migrations.RunSQL(script) for script in {scripts!r}]
"""
# The second test has the smaller token. The last class runs after the base class has finished.
DJANGO_TESTS = """
import unittest
from django.db import DatabaseError, transaction
from shop.models import Invoice
class Writes({base}):
    def write(self, token):
        with self.assertRaisesMessage(DatabaseError, {unguarded!r}):
            Invoice.objects.create(number=1)
        with transaction.atomic():
            execute("CALL chubby.take_fence('{lock}', %d)" % token)
            Invoice.objects.create(number=1)
    def test_1(self):
        self.write(42)
    def test_2(self):
        self.write(41)
class Afterwards(unittest.TestCase):
    def test_guard(self):
        self.assertRaises(DatabaseError, execute, "DELETE FROM invoices")
"""


def block(words):
    """Returns the section's only code block that contains these words."""
    found, = (text for text in re.findall(r"```\w+\n(.*?)```", SECTION, re.S) if words in text)
    return found


def inline(start):
    """Returns the section's first piece of inline code that starts with these words."""
    return re.search(f"`({re.escape(start)}[^`]*)`", SECTION)[1]


def run(script, room, failure=None, **variables):
    """Runs a shell script, which must succeed, or else fail with the given words."""
    r = subprocess.run(["sh", "-ec", script], cwd=room, env={**os.environ, **variables}, text=True,
                       stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False, timeout=300)
    assert (r.returncode != 0 and failure in r.stdout) if failure else r.returncode == 0, r.stdout
    return r.stdout


def script_of(kind):
    return subprocess.check_output([cells.CHUBBY, "fence", "show", kind], text=True)


class Postgresql(storages.Postgresql):
    """A database on a server that has a port for JDBC, and can publish its changes."""

    port, name, user = 0, "postgres", "postgres"

    def url(self, user=None):
        return f"postgresql://{user or self.user}@127.0.0.1:{self.port}/{self.name}"

    def commands(self):
        prepare, server = super().commands()
        return [prepare, [*server, "-p", str(self.port), "-F", "--listen_addresses=127.0.0.1",
                          "--wal_level=logical", "--wal_retrieve_retry_interval=50ms"]]

    def connect(self, user=None):
        return super().connect(user or self.user)

    def database(self, user="owner"):
        """Returns a client of a new database, whose owner is not a superuser."""
        new = Postgresql(self.room, self.chubby)
        new.port, new.name, new.user = self.port, f"db{next(numbers)}", user
        self.run(f"CREATE DATABASE {new.name} OWNER owner")
        return new.connect()


class Mariadb(storages.Mariadb):
    port = 0

    def commands(self):
        prepare, server = super().commands()
        server.remove("--skip-networking")
        return [prepare, [*server, f"--port={self.port}", "--bind-address=127.0.0.1"]]

    def shell(self, script):
        run(script.replace(" ", f" --no-defaults --user=root --socket={self.socket} ", 1),
            self.room)


@contextlib.contextmanager
def server(kind):
    with tempfile.TemporaryDirectory(prefix="chubby-backup-") as room:
        s, base = kind(room, cells.CHUBBY), ports.free_base(ports.PER_BASE)
        s.port = base + 1
        try:
            with storages.server(s):
                yield s
        except storages.Missing as e:
            raise cases.Missing(str(e)) from None
        finally:
            ports.release_base(base)


@cases.share
@contextlib.contextmanager
def postgresql():
    cases.needs("pg_dump", "pg_restore", "psql")
    with server(Postgresql) as s:
        s.run("CREATE ROLE owner LOGIN CREATEDB; CREATE ROLE writer LOGIN")
        yield s


def enter(s, token, *statements):
    try:
        s.run(s.begin_evicting, LOCK, token)
        for statement in statements:
            s.run(statement)
        s.run("COMMIT")
    finally:
        s.run("ROLLBACK")


def guarded(s, user="owner"):
    """Returns a new database with the fence and an empty, guarded table."""
    db = s.database(user)
    db.run(f"{script_of('postgresql')}; {TABLE}; {TRIGGER}")
    return db


def written(s, user="owner"):
    db = guarded(s, user)
    enter(db, TOKEN, "INSERT INTO invoices VALUES (1)")
    return db


def assert_complete(db):
    """The copy has the data and the token, and in PostgreSQL the guard trigger."""
    assert db.run("SELECT number FROM invoices") == [(1,)]
    fails("is too old", enter, db, STALE)
    enter(db, TOKEN, "UPDATE invoices SET number = 1")
    if isinstance(db, Postgresql):
        fails("CHF02", db.run, "DELETE FROM invoices")


def assert_lacks_token(db):
    assert db.run("SELECT number FROM invoices") == [(1,)]
    enter(db, STALE, "UPDATE invoices SET number = 1")
    enter(db, TOKEN)
    fails("is too old", enter, db, STALE)


def dump(s, source_url, options="", failure=None):
    command = block("pg_dump").splitlines()[0]
    run(command.replace(" ", f" {options} ", 1), s.room, failure, SOURCE_URL=source_url)


def restore(target, options="", failure=None, user=None):
    command = block("pg_dump").splitlines()[1]
    run(command.replace(" ", f" {options} ", 1), target.room, failure, TARGET_URL=target.url(user))


@case
def dumps(s):
    """a whole dump keeps the tokens, and a dump of some schemas only if chubby is among them"""
    source, whole, both, public = written(s), s.database(), s.database(), s.database()
    run(block("pg_dump"), s.room, SOURCE_URL=source.url(), TARGET_URL=whole.url())
    assert_complete(whole)
    dump(s, source.url(), f"{inline('--schema=public')} {inline('--schema=chubby')}")
    restore(both, inline("--clean"))
    assert_complete(both)
    dump(s, source.url(), inline("--schema=public"))
    public.install()
    restore(public, inline("--clean"))
    assert_lacks_token(public)


@case
def dump_as_writer(s):
    """a writer can dump the database only after the grant, which does not let it change tokens"""
    source, target = written(s), s.database()
    source.run("GRANT USAGE ON SCHEMA chubby TO writer; GRANT ALL ON invoices TO writer")
    dump(s, source.url("writer"), failure=inline("permission denied"))
    source.run(inline("GRANT SELECT"))
    dump(s, source.url("writer"))
    restore(target)
    assert_complete(target)
    run(f"psql {source.url('writer')} -c 'DELETE FROM chubby.fences'", s.room, "permission denied")


@case
def data_only(s):
    """the guard trigger fails a restore of the data alone, and both remedies work"""
    dump(s, written(s).url())
    first, second = guarded(s), guarded(s)
    restore(first, "--data-only", UNGUARDED)
    restore(first, f"--data-only {inline('--disable-triggers')}", user="postgres")
    assert_complete(first)
    enter(second, STALE)
    run(block("--data-only"), s.room, "fences_pkey", TARGET_URL=second.url())
    second.run("DELETE FROM chubby.fences")
    run(block("--data-only"), s.room, TARGET_URL=second.url())
    assert_complete(second)


@contextlib.contextmanager
def subscribed(s, publication):
    """Yields a publisher, and a subscriber that has its data."""
    source, target = written(s, "postgres"), guarded(s, "postgres")
    source.run(publication)
    # A subscription would wait for itself if it created its slot on the same server.
    source.run("SELECT pg_create_logical_replication_slot(%s, 'pgoutput')", target.name)
    target.run(f"CREATE SUBSCRIPTION shop CONNECTION '{source.url()}' PUBLICATION shop "
               f"WITH (create_slot = false, slot_name = {target.name})")
    await_copy(target)
    yield source, target
    target.run("DROP SUBSCRIPTION shop")


def await_copy(target):
    cells.wait_for("the first copy", lambda: not target.run(
        "SELECT 1 FROM pg_subscription_rel WHERE srsubstate NOT IN ('s', 'r')"))


@case
def publications(s):
    """a subscriber rejects a stale token only if the tokens are published too"""
    with subscribed(s, block("CREATE PUBLICATION")) as (source, target):
        assert_complete(target)
        enter(source, TOKEN + 1, "INSERT INTO invoices VALUES (2)")
        cells.wait_for("the change", lambda: len(target.run("SELECT * FROM invoices")) == 2)
        cells.wait_for("its token", lambda: target.run(
            "SELECT 1 FROM chubby.fences WHERE token > %s", TOKEN))
        fails("is too old", enter, target, TOKEN)
        enter(target, TOKEN + 2)
        enter(source, TOKEN + 1)  # The publisher does not know the subscriber's holder.
    public = "CREATE PUBLICATION shop FOR TABLES IN SCHEMA public"
    with subscribed(s, public) as (source, target):
        assert_lacks_token(target)
    with subscribed(s, public) as (source, target):
        source.run(inline("ALTER PUBLICATION"))
        target.run(inline("ALTER SUBSCRIPTION"))
        await_copy(target)
        assert_complete(target)


@case
def mariadb():
    """MariaDB's dump has the tokens only if it names chubby, the procedures only with --routines,
    and no accounts"""
    cases.needs("mariadb", "mariadb-dump")
    command = block("mariadb-dump")
    with server(Mariadb) as s:
        def load(name):
            s.run("DROP DATABASE shop")
            s.run("DROP DATABASE chubby")
            s.shell(f"mariadb <{name}.sql")
            s.run("USE shop")

        def create_installer():
            s.run("CREATE USER installer@localhost")
            s.run("GRANT ALL ON chubby.* TO installer@localhost")

        create_installer()
        run(f"'{cells.CHUBBY}' fence install 'mariadb://installer@localhost?socket={s.socket}'",
            s.room)
        for statement in "CREATE DATABASE shop", "USE shop", TABLE:
            s.run(statement)
        enter(s, TOKEN, "INSERT INTO invoices VALUES (1)")
        s.shell(command)
        s.shell(command.replace(" --routines", "").replace("shop.sql", "tables.sql"))
        s.shell(command.replace(" chubby", "").replace("shop.sql", "data.sql"))

        s.run("DROP USER installer@localhost")
        load("shop")
        fails("definer", enter, s, TOKEN)
        create_installer()
        assert_complete(s)
        s.run("CREATE USER writer@localhost")
        s.run("GRANT ALL ON demo.* TO writer@localhost")
        fails("denied", enter, Mariadb(s.room, s.chubby).connect("writer"), TOKEN)
        s.run(f"{inline('GRANT EXECUTE')} TO writer@localhost")
        enter(Mariadb(s.room, s.chubby).connect("writer"), TOKEN)

        load("tables")
        fails("does not exist", enter, s, TOKEN)
        s.install()
        assert_complete(s)
        load("data")
        s.install()
        assert_lacks_token(s)


def django_test(s, base, trigger, failure=None):
    with tempfile.TemporaryDirectory() as room:
        files = {"settings.py": SETTINGS.format(port=s.port), "shop/__init__.py": "",
                 "shop/models.py": MODELS, "shop/migrations/__init__.py": "",
                 "shop/migrations/0001_initial.py": MIGRATION.format(
                     scripts=[script_of("postgresql"), TABLE, trigger]),
                 "shop/tests.py": block("FencedTestCase") + DJANGO_TESTS.format(
                     base=base, lock=LOCK, unguarded=UNGUARDED)}
        pathlib.Path(room, "shop", "migrations").mkdir(parents=True)
        for name, text in files.items():
            pathlib.Path(room, name).write_text(text, encoding="utf-8")
        return run(f"'{sys.executable}' -m django test --noinput --settings settings", room,
                   failure)


@case
def django(s):
    """the guard trigger fails the teardown of TransactionTestCase, and both remedies work"""
    storages.driver("django")
    assert UNGUARDED in django_test(s, "TransactionTestCase", TRIGGER, "couldn't be flushed")
    assert "Ran 3 tests" in django_test(s, "FencedTestCase", TRIGGER)
    # The teardown succeeds, so the only error is that the first test's token has remained.
    said = django_test(s, "TransactionTestCase", TRIGGER.replace(f" {inline('OR TRUNCATE')}", ""),
                       "is too old")
    assert "FAILED (errors=1)" in said and "flushed" not in said, said


@nightly_case
def liquibase(s):
    """Liquibase installs and upgrades each fence with the manual's settings, and needs them"""
    with tempfile.TemporaryDirectory() as room, server(Mariadb) as maria:
        with java.alone():
            java.maven(cells.TOP, room, "-f", str(HERE / "liquibase" / "pom.xml"),
                       f"-Dmdep.outputFile={room}/jars",
                       "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath")

        def update(url, script, changelog=block("databaseChangeLog"), failure=None):
            pathlib.Path(room, "fence.sql").write_text(script, encoding="utf-8")
            pathlib.Path(room, "changelog.yaml").write_text(changelog, encoding="utf-8")
            run(f'java {" ".join(java.FLAGS)} -cp "$(cat jars)" '
                "liquibase.integration.commandline.LiquibaseCommandLine update "
                f"--changelog-file=changelog.yaml --url='{url}'", room, failure,
                LIQUIBASE_ANALYTICS_ENABLED="false")

        pg = s.database()
        pg_url = f"jdbc:postgresql://127.0.0.1:{s.port}/{pg.name}?user=owner"
        maria_url = f"jdbc:mariadb://127.0.0.1:{maria.port}/demo?user=root&sslMode=disable"
        splitting = re.sub(" *splitStatements.*\n", "", block("databaseChangeLog"))
        update(pg_url, script_of("postgresql"), splitting, "Unterminated dollar quote")
        update(maria_url, script_of("mariadb"), failure="error in your SQL syntax")
        for db, url, script in (
                (pg, pg_url, script_of("postgresql")),
                (maria, f"{maria_url}&{inline('allowMultiQueries')}", script_of("mariadb"))):
            update(url, script)
            db.run(TABLE)
            if db is pg:
                db.run(TRIGGER)
            enter(db, TOKEN, "INSERT INTO invoices VALUES (1)")
            assert_complete(db)
            update(url, f"{script}\nCREATE TABLE upgraded (n int);\n")
            db.run("SELECT * FROM upgraded")
            assert_complete(db)
