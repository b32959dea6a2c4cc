"""The fence calls of the C library, and the C programs of docs/fencing.md."""
import contextlib
import os
import pathlib
import signal
import subprocess
import sys
import tempfile

import page
from lib import cases
from lib import cell as cells
from lib.cases import case

sys.path.append(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
import fences  # noqa: E402

PROGRAM = f"{cells.BUILD}/test/cell/fence_calls"
DATABASES = "postgresql", "mariadb", "sqlite", "unknown"
# In Shift JIS and GBK, the last byte of this character would swallow the backslash that follows it.
NAME = "/ls/local/x'); DROP TABLE number; -- ぁ\\' \"%s ? $1 é😀\\"


@cases.share
def cell():
    return cells.Cell(replicas=1)


@case
def files():
    """the file calls keep their contract, also in threads, and leave no temporary file"""
    with tempfile.TemporaryDirectory() as room:
        r = subprocess.run([PROGRAM, "files"], cwd=room, capture_output=True, timeout=200)
        assert (r.returncode, r.stdout, r.stderr) == (0, b"", b""), r
        assert not [name for name in os.listdir(room) if ".part-" in name or name[0] == "b"]


@case
def grants():
    """shared holders get the same token, and a fence name has the real name of the cell"""
    with cells.Cell(replicas=1, name="berlin") as c:
        lock = "lock", "--shared", "/ls/local/job", "--", "sh", "-ec"
        show = 'echo "$CHUBBY_FENCE_NAME $CHUBBY_FENCING_TOKEN"; "$@"'
        first, second = c.chubby(*lock, show, "sh", cells.CHUBBY, *lock, show).stdout.splitlines()
        assert first == second and first.startswith("/ls/berlin/job "), (first, second)
        count = pathlib.Path(c.data, "count")
        subprocess.run([page.compiled("file", c.data), count], env=c.env, input=b"\n",
                       capture_output=True, check=True)
        name = count.with_suffix(".fence-name").read_text()
        assert name.startswith("/ls/berlin/"), name


def check_sql(c, s, execute, table, stale="is too old"):
    """Runs the texts of two new holds as they are, and checks the fence's table."""
    lines = subprocess.check_output([PROGRAM, "sql", NAME], env=c.env).decode().splitlines()
    no_hold, waiting, first, second = lines[DATABASES.index(type(s).__name__.lower())::4]

    def transaction(text):
        try:
            execute(text)
            s.run("COMMIT")
        except Exception:
            with contextlib.suppress(s.db.Error):
                s.run("ROLLBACK")
            raise

    for text in no_hold, waiting:
        fences.fails("the fence needs a lock name", transaction, text)
    fences.fails("syntax", transaction, lines[-1])
    for text in first, first, second:
        transaction(text)
    fences.fails(stale, transaction, first)
    assert [name for name, in s.run(table)] == [NAME.encode().hex()]
    assert s.run("SELECT count(*) FROM number") == [(1,)]


@case
def sqlite(c):
    """SQLite gets the lock's name as it is, in databases of each encoding"""
    for encoding in "UTF-8", "UTF-16le", "UTF-16be":
        with tempfile.TemporaryDirectory() as room:
            s = fences.storages.Sqlite(room, cells.CHUBBY).connect()
            s.run(f"PRAGMA encoding = '{encoding}'")
            s.create()
            s.install()
            s.db.create_function("utf8", 1, lambda name: name.encode().hex())
            check_sql(c, s, s.db.executescript, "SELECT utf8(lock) FROM chubby_fences")


@case
def postgresql(c):
    """so does PostgreSQL, with any client encoding and either syntax of strings"""
    with fences.started("postgresql") as s:
        s.install()
        for encoding, standard in ("UTF8", "on"), ("SJIS", "off"), ("LATIN1", "off"), ("GBK", "on"):
            s.run(f"SET client_encoding = {encoding}; SET standard_conforming_strings = {standard}")
            # The message of a rejection has the name, which only UTF-8 can express.
            check_sql(c, s, s.run,
                      "SELECT encode(convert_to(lock, 'UTF8'), 'hex') FROM chubby.fences",
                      "is too old" if encoding == "UTF8" else "22P05")


@case
def mariadb(c):
    """so does MariaDB, with any character set and SQL mode"""
    with fences.started("mariadb") as s:
        s.install()
        for names, mode in (("utf8mb4", "DEFAULT"), ("gbk", "'NO_BACKSLASH_ESCAPES,ANSI_QUOTES'"),
                            ("sjis", "'ORACLE'"), ("latin1", "'EMPTY_STRING_IS_NULL'")):
            s.run(f"SET NAMES {names}, sql_mode = {mode}")
            check_sql(c, s, s.db.query,
                      "SELECT LOWER(HEX(`lock`)) FROM chubby.fences WHERE token > 0")


def paused_copy_is_rejected(c, name, place, words):
    def start():
        p = subprocess.Popen([program, place], env=c.env, stdin=subprocess.PIPE, text=True,
                             stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        return p, int(p.stderr.readline().split()[1].rstrip(";"))

    def finishes(p, value):
        assert p.communicate("\n", cases.HANG_S) == (f"wrote {value}\n", "") and p.returncode == 0

    program = page.compiled(name, c.data)
    finishes(start()[0], 1)
    paused, _ = start()
    paused.send_signal(signal.SIGSTOP)
    c.chubby("revoke", "--yes", "/ls/local/counter")
    successor, _ = start()
    paused.send_signal(signal.SIGCONT)
    out, err = paused.communicate("\n", cases.HANG_S)
    assert paused.returncode == 1 and not out and words in err, cases.violated((out, err))
    finishes(successor, 2)
    finishes(start()[0], 3)


@case
def manual(c):
    """the programs of the manual count, and each storage rejects a paused copy"""
    count, directory = pathlib.Path(c.data, "count"), pathlib.Path(c.data, "directory")
    directory.mkdir()
    successors = directory / f"{2**63 - 1:020}-{0:010}"
    successors.touch()
    paused_copy_is_rejected(c, "directory", directory, "was lost")
    assert successors.exists(), cases.violated("a file with a larger token was deleted")
    successors.unlink()
    assert [file.read_text() for file in directory.iterdir()] == ["3\n"]
    paused_copy_is_rejected(c, "file", count, "is too old")
    subprocess.run([f"{cells.BUILD}/libchubby/examples/example_fenced_file", count], env=c.env,
                   check=True)
    assert count.read_text() == "4\n"
    with fences.started("postgresql") as s:
        s.install()
        s.run("CREATE TABLE counter AS SELECT 0 AS value")
        paused_copy_is_rejected(c, "postgresql", s.url(), "is too old")
