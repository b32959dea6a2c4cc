"""A busy holder in any language that is paused at a random moment neither blocks its successor in
PostgreSQL nor overwrites the successor's updates.

usage: test/cell/run fence_pauses [--pauses N] [--clients NAME,...] [--seed N]

All workers use one protocol. A worker acquires $LOCK with a lease of $LEASE_MS, and prints "held".
Each input line is the size of a batch of fenced transactions, for which the worker opens a new
connection. A transaction reads a counter with $QUERY, loads $COPY_FILE if there is one, and stores
the next value in $COUNTER. The worker prints "committed VALUE" after each transaction, and ends the
batch with "done", or with "failed" at the first error.
"""
import collections
import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import random
import signal
import socket
import subprocess
import sys
import tempfile
import time
import types

import pause_workers
from lib import cell as cells
from lib import cases, ports
from lib.cases import case

sys.path.append(os.path.dirname(pause_workers.HERE))
from fences import storages  # noqa: E402

# In this order, even the short form has Go and Java evict users of the SQL call, and the reverse.
# The workers named "take" begin and commit their own transactions, as a framework would.
CLIENTS = ["c", "go", "java-take", "python", "go-take", "java", "shell"]
Workload = collections.namedtuple("Workload", "name rows row_bytes copies")
WORKLOADS = [Workload("small statements", 1, 1, False),
             Workload("large results", 2000, 16000, False),
             Workload("bulk loads", 1, 1, True)]
ROUTES = ["direct", "pgbouncer"]
Row = collections.namedtuple("Row", "holder successor workload route busy_s")
Result = collections.namedtuple("Result", "row state takeover_s")

PAUSES = cases.option("pauses", 3, release=20, nightly=60)
HOLDERS = cases.option("clients", ",".join(CLIENTS)).split(",")
AT_ONCE = 4
ATTEMPTS = 5
TAKEOVER_S = 10
HOLDER_LEASE_MS = 3000
SUCCESSOR_LEASE_MS = 60000
# The idle timeout never ends a transaction here. So a missing eviction is a hang, which CI detects
# without a time bound.
IDLE_MS = 600000

# The tables have no guard trigger, which could hide a mistake of the fence.
SCHEMA = """
CREATE TABLE counters (id int PRIMARY KEY, value bigint NOT NULL);
CREATE TABLE updates (counter int, value bigint, worker text);
CREATE INDEX ON updates (counter);
CREATE UNLOGGED TABLE bulk (line text);
CREATE PROCEDURE store(int, bigint, text) LANGUAGE sql AS $$
    UPDATE counters SET value = $2 WHERE id = $1;
    INSERT INTO updates VALUES ($1, $2, $3) $$;
CREATE ROLE worker LOGIN;
GRANT USAGE ON SCHEMA chubby TO worker;
GRANT SELECT, INSERT, UPDATE ON counters, updates, bulk TO worker"""

POOLER = """[databases]
postgres = host=127.0.0.1 port={direct} user=worker
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {pgbouncer}
unix_socket_dir =
auth_type = any
pool_mode = transaction
ignore_startup_parameters = extra_float_digits
"""


class LostUpdate(AssertionError):
    """Two committed transactions have incremented the same value."""


class StaleWrite(AssertionError):
    """A former holder has committed after its successor."""


class Postgresql(storages.Postgresql):
    """This server listens on a TCP port, which JDBC needs."""

    port = 0

    def url(self):
        return f"postgresql://postgres@127.0.0.1:{self.port}/postgres"

    def commands(self):
        prepare, server = super().commands()
        return [prepare, [*server, "-p", str(self.port), "-c", "listen_addresses=127.0.0.1"]]


def listens(port):
    with socket.socket() as s:
        return s.connect_ex(("127.0.0.1", port)) == 0


@cases.share
@contextlib.contextmanager
def servers():
    with contextlib.ExitStack() as stack:
        room = stack.enter_context(tempfile.TemporaryDirectory(prefix="chubby-pauses-"))
        commands = pause_workers.build(room)
        base = ports.free_base(len(ROUTES))
        routes = dict(zip(ROUTES, itertools.count(base + 1)))
        db = Postgresql(room, cells.CHUBBY)
        db.port = routes["direct"]
        try:
            pgbouncer = storages.program("pgbouncer", "pgbouncer")
            stack.enter_context(storages.server(db))
        except storages.Missing as e:
            raise cases.Missing(str(e)) from None
        db.install()
        db.run(SCHEMA)
        pathlib.Path(room, "rows").write_text(("x" * 8000 + "\n") * 500)
        pathlib.Path(room, "pooler.ini").write_text(POOLER.format(**routes))
        user = ["-u", "nobody"] if os.getuid() == 0 else []
        pooler = subprocess.Popen([pgbouncer, "-q", *user, f"{room}/pooler.ini"])
        stack.callback(stack.enter_context(pooler).kill)
        cells.wait_for("PgBouncer", lambda: listens(routes["pgbouncer"]))
        yield types.SimpleNamespace(cell=stack.enter_context(cells.Cell(1, name="berlin")), db=db,
                                    routes=routes, commands=commands, counters=itertools.count())


def table():
    """The list lengths are coprime, so 42 rows of a client cover every combination."""
    rng = random.Random(cases.seed())
    rows = [Row(holder, CLIENTS[(i + 1) % len(CLIENTS)], WORKLOADS[i % len(WORKLOADS)],
                ROUTES[i % len(ROUTES)], rng.uniform(0, 0.3))
            for first in range(PAUSES) for i, holder in enumerate(CLIENTS, first)]
    return [row for row in rows if row.holder in HOLDERS]


def start(s, row, counter, role):
    client, load, lease_ms = {"holder": (row.holder, row.workload, HOLDER_LEASE_MS),
                              "successor": (row.successor, WORKLOADS[0], SUCCESSOR_LEASE_MS)}[role]
    env = {name: value for name, value in s.cell.env.items() if not name.startswith("PG")}
    env.update(PGHOST="127.0.0.1", PGPORT=str(s.routes[row.route]), PGDATABASE="postgres",
               PGUSER="worker", PGAPPNAME=f"{client}-{role}-{counter}", COUNTER=str(counter),
               LOCK=f"/ls/local/counter-{counter}", LEASE_MS=str(lease_ms), IDLE_MS=str(IDLE_MS),
               COPY_FILE=f"{s.db.room}/rows" if load.copies else "",
               QUERY=f"SELECT value, repeat('x', {load.row_bytes}) "
                     f"FROM counters, generate_series(1, {load.rows}) WHERE id = {counter}")
    return pause_workers.Worker(s.commands[client], env)


def check_updates(db, counter, holder, successor):
    """These properties hold at every moment, also while the workers are writing."""
    reported = {(value, w.name) for w in (holder, successor) for value, _ in list(w.commits)}
    updates = db.run("SELECT value, worker FROM updates WHERE counter = %s ORDER BY 1", counter)
    if [value for value, _ in updates] != list(range(1, len(updates) + 1)):
        raise LostUpdate(cases.violated(f"an update was lost: {updates[-10:]}"))
    missing = reported - set(updates)
    assert not missing, cases.violated(f"commits {missing} are not in {updates[-30:]}")
    writers = [name for name, _ in itertools.groupby(name for _, name in updates)]
    if holder.name in writers[1:]:
        raise StaleWrite(cases.violated(f"a former holder wrote: {writers[:10]}"))


def take_over(db, counter, holder, successor):
    """Returns the state of the paused holder's transaction, or None if it had no transaction."""
    def finish(worker, *outcomes):
        def has_finished():
            finished = len(worker.outcomes) == len(outcomes)
            check_updates(db, counter, holder, successor)
            return finished
        worker.wait("finishes its batch", has_finished)
        assert worker.outcomes == list(outcomes), (worker.name, worker.outcomes)

    assert successor.wait("gets the lock", lambda: successor.held_at)
    (state,), = db.run("SELECT min(state) FROM pg_stat_activity "
                       "WHERE application_name = %s AND backend_xid IS NOT NULL", holder.name)
    successor.start_batch(1)
    finish(successor, "done")
    # The former holder continues its batch, and then reconnects. Neither may disturb the successor.
    successor.start_batch(20)
    holder.signal(signal.SIGCONT)
    finish(holder, "failed")
    holder.start_batch(1)
    finish(holder, "failed", "failed")
    finish(successor, "done", "done")
    return state


def pause(s, row):
    """Pauses one holder of a new lock."""
    counter = next(s.counters)
    s.db.run("INSERT INTO counters VALUES (%s, 0)", counter)
    with start(s, row, counter, "holder") as holder:
        holder.start_batch(1000000)
        is_alive = holder.wait("commits", lambda: holder.commits or holder.outcomes)
        time.sleep(row.busy_s)
        holder.signal(signal.SIGSTOP)
        assert (holder.process.poll() or 0) >= 0, f"{holder.name} has crashed"
        # On a busy machine, the holder can lose its short lease.
        cases.assert_timely(is_alive and not holder.outcomes,
                            f"{holder.name} failed before the pause")
        with start(s, row, counter, "successor") as successor:
            try:
                state = take_over(s.db, counter, holder, successor)
            except AssertionError:
                print(f"counter {counter}: {row}")
                raise
            return Result(row, state, successor.commits[0][1] - successor.held_at)


def pause_all(s, rows):
    """Stops at the first failure. A safety violation takes precedence over other failures."""
    with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
        futures = [pool.submit(pause, s, row) for row in rows]
        concurrent.futures.wait(futures, return_when=concurrent.futures.FIRST_EXCEPTION)
        pool.shutdown(cancel_futures=True)
    failures = [f.exception() for f in futures if not f.cancelled() and f.exception()]
    if failures:
        raise max(failures, key=lambda e: (cases.violated("") in str(e),
                                           not isinstance(e, cases.Late)))
    return [f.result() for f in futures]


@case
def fenced(s):
    """the successor of a paused holder commits, and no update is lost"""
    rows, results = table(), []
    for _ in range(ATTEMPTS):  # Each client needs at least one pause inside a transaction.
        results += pause_all(s, rows)
        rows = [row for row in rows if row.holder not in {r.row.holder for r in results if r.state}]
    assert not rows, f"no pause fell inside a transaction: {rows}"
    for client in HOLDERS:
        own = [r for r in results if r.row.holder == client]
        print(f"{client}: {len(own)} pauses, {sum(bool(r.state) for r in own)} inside a "
              f"transaction, {sum(r.state == 'active' for r in own)} of them inside a statement; "
              f"the successor committed within {max(r.takeover_s for r in own):.2f} s")
    for r in results:
        cases.within(TAKEOVER_S, r.takeover_s, f"the successor's first commit in {r.row}")


@case
def control(s):
    """without the fence, the same pauses lose an update"""
    rng = random.Random(cases.seed())
    for count in range(1, 21):
        try:
            pause(s, Row("unfenced", "unfenced", WORKLOADS[2], "direct", rng.uniform(0, 0.3)))
        except LostUpdate:
            print(f"pause {count} lost an update, as expected")
            return
        except StaleWrite:
            pass  # The holder was paused between checking its lock and reading.
    raise AssertionError("no update was lost, so the test would not detect a broken fence")
