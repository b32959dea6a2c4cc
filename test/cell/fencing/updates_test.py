"""The rule of fencing, on the fence for SQLite with tokens of a real cell: who writes its
token before it reads loses no update, and who sends it only with its writes does.

A process may stand still anywhere, for longer than its lease: the lock goes to the next one, and
the first one works on as if nothing had happened. Here the pauses are drawn from a seed. An
operator revokes the lock, so that nobody has to wait for the end of a lease.

usage: test/cell/run updates [--stories N] [CASE...]
"""
import collections
import os
import random
import re
import sqlite3
import subprocess
import tempfile
from collections.abc import Iterator

from lib import cell as cells
from lib.cases import case
from lib.cell import TOP
from lib import cases, raw

PATH = "/ls/local/counter"
SEED = 28
STORIES = cases.option("stories", 200)
# A session that sends no KeepAlive has a minute.
STORIES_PER_SESSION = 100
RULES = "token before the first read", "token with each write"


class Storage:
    """A counter for each rule. Each process has a connection of its own."""

    def __init__(self, file: str) -> None:
        self.file = file
        db = self.connect()
        with open(os.path.join(TOP, "deploy", "fencing", "sqlite.sql"), encoding="utf-8") as f:
            db.executescript(f.read())
        db.execute("CREATE TABLE counter (rule TEXT PRIMARY KEY, value INTEGER NOT NULL)")
        db.close()

    def connect(self) -> sqlite3.Connection:
        db = sqlite3.connect(self.file, isolation_level=None)
        db.execute("PRAGMA synchronous = OFF")  # no power fails here
        return db

    def clear(self) -> None:
        db = self.connect()
        for rule in RULES:
            db.execute("INSERT OR REPLACE INTO counter VALUES (?, 0)", (rule,))
        db.close()

    def values(self) -> dict[str, int]:
        db = self.connect()
        found = dict(db.execute("SELECT rule, value FROM counter"))
        db.close()
        return found


def shown(db: sqlite3.Connection, rule: str, token: int) -> bool:
    """Shows the token to the storage; false if that has seen a larger one."""
    lock = f"{PATH} ({rule})"  # each rule has a fence of its own
    try:
        db.execute("INSERT INTO chubby_fence VALUES (?, ?)", (lock, token))
    except sqlite3.IntegrityError:
        return False
    return True


def increment(storage: Storage, token: int, written: collections.Counter) -> Iterator[None]:
    """Adds 1 by either rule, and may stand still at each `yield`."""
    db = storage.connect()
    try:
        yield
        refused = {rule for rule in RULES[:1] if not shown(db, rule, token)}
        yield
        read = dict(db.execute("SELECT rule, value FROM counter"))
        yield
        for rule in RULES:
            db.execute("BEGIN IMMEDIATE")
            if rule not in refused and shown(db, rule, token):
                db.execute("UPDATE counter SET value = ? WHERE rule = ?", (read[rule] + 1, rule))
                written[rule] += 1
            db.execute("COMMIT")
    finally:
        db.close()


class Lock:
    """The lock, and those who take it in turns. Another one has it when this one loses it."""

    def __init__(self, cell: cells.Cell) -> None:
        self.raw = raw.Raw(raw.master_of(cell.servers))
        self.users = [raw.User(self.raw) for _ in range(3)]
        self.handles = [user.open(PATH) for user in self.users]

    def take(self, number: int) -> int:
        reply = self.raw.good("Acquire", raw.pb.AcquireRequest(
            header=self.users[number].header(True), handle=self.handles[number],
            mode=raw.pb.LOCK_EXCLUSIVE, lock_delay_ms=0))
        assert reply.HasField("grant"), "it is not free"
        return reply.grant.fencing_token

    def release(self, number: int) -> None:
        self.raw.good("Release", raw.pb.ReleaseRequest(
            header=self.users[number].header(True), handle=self.handles[number]))

    def lose(self) -> None:
        reply = self.raw.good("RevokeLock", raw.admin_pb.RevokeLockRequest(path=PATH), "Admin")
        assert reply.revoked == 1

    def close(self) -> None:
        for user in self.users:
            user.end()
        self.raw.close()


def tell(lock: Lock, storage: Storage, chance: random.Random) -> collections.Counter:
    """Two or three processes add 1 each; the increments that the storage took, by rule."""
    written: collections.Counter = collections.Counter()
    storage.clear()
    working = []
    for number in range(chance.choice((2, 3))):
        holder = increment(storage, lock.take(number), written)
        working.append(holder)
        stands_still = chance.randrange(6)  # behind so many steps; it takes four
        while holder in working and stands_still > 0:
            process = chance.choice(working)  # it, or one that has woken up
            stands_still -= process is holder
            if next(process, "over") == "over":
                working.remove(process)
        if holder in working:
            lock.lose()
        else:
            lock.release(number)
    while working:
        process = chance.choice(working)
        if next(process, "over") == "over":
            working.remove(process)
    return written


@case
def no_update_is_lost() -> None:
    """stories of paused processes: only the token before the first read loses no update"""
    lost: collections.Counter = collections.Counter()
    refused = 0
    chance = random.Random(SEED)
    with cells.Cell(replicas=1) as c, tempfile.TemporaryDirectory() as room:
        storage = Storage(os.path.join(room, "counters.db"))
        for first in range(0, STORIES, STORIES_PER_SESSION):
            lock = Lock(c)
            for _ in range(first, first + STORIES_PER_SESSION):
                written = tell(lock, storage, chance)
                for rule, value in storage.values().items():
                    lost[rule] += written[rule] - value
                refused += written[RULES[0]] < written[RULES[1]]
            lock.close()
    print(f"     {STORIES} stories; updates lost: {dict(lost)}; "
          f"in {refused} stories the first rule refused more")
    assert lost[RULES[0]] == 0, cases.violated(lost)
    assert lost[RULES[1]] > 0, "the story of the paused process did not happen"


@case
def scripts_stop() -> None:
    """what docs/fences.md has for SQLite stops a script whose token is too old"""
    cases.needs("sqlite3")
    with open(os.path.join(TOP, "docs", "fences.md"), encoding="utf-8") as f:
        section = f.read().split("\n## SQLite\n", 1)[1]
    with open(os.path.join(TOP, "deploy", "fencing", "sqlite.sql"), encoding="utf-8") as f:
        forms = f.read()
    begins = re.search(r"(?m)^BEGIN IMMEDIATE; INSERT .*;$", section)[0]
    with tempfile.TemporaryDirectory() as room:
        file = os.path.join(room, "job.db")

        def script(text: str) -> subprocess.CompletedProcess:
            return subprocess.run(["sqlite3", "-bail", file], input=text, capture_output=True,
                                  text=True, check=False)

        made = script(forms + "CREATE TABLE result (value); INSERT INTO result VALUES ('none');")
        assert made.returncode == 0, made.stderr
        for token, taken in (42, True), (42, True), (43, True), (42, False), (44, True):
            r = script(f"{begins.replace('42', str(token))}\n"
                       f"UPDATE result SET value = {token};\nCOMMIT;\n")
            assert (r.returncode == 0) == taken and ("too old" in r.stderr) != taken, (token, r)
            value = script("SELECT value FROM result;").stdout.strip()
            assert (value == str(token)) == taken, (token, value)
