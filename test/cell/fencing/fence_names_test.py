"""usage: test/cell/run fence_names [--names N] [CASE...]

The fences in SQL with many names: the two names of one lock meet, different locks leave each other
alone, and an upgrade keeps the tokens of an older fence.
"""
import concurrent.futures
import contextlib
import itertools
import random
import re
import subprocess
import threading

from fences import another, fails, install_older, started, steps, storages
from lib import cases
from lib import cell as cells
from lib.cases import case

NAMES = cases.option("names", 160, nightly=10_000)
WORKERS = 16
LEVELS = "READ UNCOMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"
BESIDE = concurrent.futures.ThreadPoolExecutor(WORKERS)
PATHS = itertools.count()


@cases.share
@contextlib.contextmanager
def servers():
    with started("postgresql") as p, started("mariadb") as m, started("sqlite") as s:
        # A case that fails may leave a transaction open, which must not hang the later cases.
        p.run("ALTER ROLE postgres SET idle_in_transaction_session_timeout = '40s'")
        m.run("SET GLOBAL idle_transaction_timeout = 40")
        yield p.connect(), m.connect(), s


def new_names(*in_cells):
    path = next(PATHS)
    return [f"/ls/{cell}/é/{path}" for cell in in_cells]


def client(s, level, is_other_form=False):
    db = another(s)
    if isinstance(s, storages.Postgresql):
        db.run(f"SET default_transaction_isolation = '{level}'")
        other = "BEGIN; SELECT chubby.fence(%s, %s)"
    else:
        db.run(f"SET SESSION TRANSACTION ISOLATION LEVEL {level}")
        other = ""
    if is_other_form:
        db.begin_fenced = other
    return db


def enter(db, name, token):
    if not db.begin_fenced:
        db.run(db.begin)
    db.run(db.begin_fenced or db.fence, name, token)


def passes(db, name, token, *statements, end="COMMIT"):
    try:
        enter(db, name, token)
        for statement in statements:
            db.run(statement)
    except Exception as e:
        db.run("ROLLBACK")
        if isinstance(e, storages.Refused):
            return False
        raise
    db.run(end)
    return True


def keeps(db, names, token):
    """Checks that this is the largest token under each of the names."""
    for name in names:
        assert not passes(db, name, token - 1), (db, name, token)
        assert passes(db, name, token, end="ROLLBACK"), (db, name, token)


def wait_for_waiter(s):
    query = ("SELECT 1 FROM pg_locks WHERE NOT granted" if isinstance(s, storages.Postgresql) else
             "SHOW STATUS WHERE variable_name = 'Innodb_row_lock_current_waits' AND value > 0")
    cells.wait_for("a transaction that waits", lambda: s.run(query), 30, 0.002)


def table(s):
    return "chubby_fences" if isinstance(s, storages.Sqlite) else "chubby.fences"


def back_to_older(s):
    """Leaves an older fence without tokens."""
    if isinstance(s, storages.Sqlite):
        s.db.executescript("DROP TABLE IF EXISTS chubby_fences;"
                           "DROP TABLE IF EXISTS chubby_aliases")
    else:
        s.run("DROP SCHEMA IF EXISTS chubby" + " CASCADE" * isinstance(s, storages.Postgresql))
    install_older(s)


@case
def random_calls(all_storages):
    """random calls, rollbacks and savepoints are judged as if `local` were the first cell seen"""
    chance = random.Random(cases.seed())
    for s in all_storages:
        s.install()
        for path in "", "/", *(f"/{next(PATHS)}/local/a_%" for _ in range(30)):
            local, largest, bound = f"/ls/local{path}", {}, None
            real = [f"/ls/{cell}{path}" for cell in ("berlin", "localx", "LOCAL")]
            for turn in range(25):
                name = chance.choice([local, local, *real, f"ls/berlin{path}", f"/ls//{path}"])
                token = turn + chance.randint(1, 8)
                partner = bound or (name if name in real else None)
                key = local if name == partner else name
                end = chance.choice(["COMMIT", "COMMIT", "ROLLBACK", "ROLLBACK TO a"])
                s.run(s.begin)
                s.run("SAVEPOINT a")
                if token < largest.get(key, 0):
                    fails("too old", s.run, s.fence, name, token)
                    s.run("ROLLBACK")
                    continue
                s.run(s.fence, name, token)
                s.run(end)
                if end == "COMMIT":
                    largest[key], bound = token, partner
                elif end != "ROLLBACK":
                    s.run("COMMIT")
        # After a new cell, the manual says to delete the rows of both names.
        local, berlin, tokyo = new_names("local", "berlin", "tokyo")
        assert passes(s, berlin, 9)
        s.run(f"DELETE FROM {table(s)} WHERE {table(s)}.lock IN ('{local}', '{berlin}')")
        assert passes(s, tokyo, 5) and passes(s, berlin, 2)
        keeps(s, [local, tokyo], 5)


@case
def two_holders(all_storages):
    """a second holder waits for the first under either name, also if the names are new, and is
    then judged by what the first has committed"""
    for s, level in itertools.product(all_storages[:2], LEVELS[1:]):
        s.install()
        clients = itertools.cycle([client(s, level, form) for form in (False, True, False)])
        for known, one, two, end, token in itertools.product(
                ([], [0], [0, 1]), (0, 1), (0, 1), ("COMMIT", "ROLLBACK"), (4, 6)):
            names, first, second = new_names("local", "berlin"), next(clients), next(clients)
            for i in known:
                assert passes(s, names[i], 4)
            s.run("UPDATE number SET value = 0")
            enter(first, names[one], 5)
            late = names[two], token, "UPDATE number SET value = value + 1"
            result = BESIDE.submit(passes, second, *late)
            wait_for_waiter(s)
            first.run("UPDATE number SET value = 10")
            first.run(end)
            if getattr(result.exception(), "pgcode", "") == "40001":
                assert end == "COMMIT" and level != "READ COMMITTED"
                result = BESIDE.submit(passes, second, *late)
            is_stale = end == "COMMIT" and token == 4
            schedule = s, level, known, one, two, end, token
            assert result.result() != is_stale, cases.violated(schedule)
            assert s.read(None) == 10 * (end == "COMMIT") + (not is_stale), cases.violated(schedule)
            keeps(s, names, 5 if is_stale else token)


@case
def early_snapshot(all_storages):
    """a snapshot from before a write under the lock's other name does not pass the fence"""
    for s, error in zip(all_storages, ("40001", "1020")):
        s.install()
        early = client(s, "REPEATABLE READ")
        if error == "1020":
            early.run("SET innodb_snapshot_isolation = ON")
        for is_known, step in itertools.product((False, True), (1, -1)):
            names = new_names("local", "berlin")[::step]
            assert not is_known or all(passes(s, name, 5) for name in names)
            early.run("BEGIN")
            early.run("SELECT * FROM number")
            assert passes(s, names[0], 5)
            fails(error, early.run, s.fence, names[1], 6)
            early.run("ROLLBACK")


@case
def different_locks(all_storages):
    """transactions under different locks neither wait for each other nor fail"""
    def work(db, names, barrier):
        try:
            for i, name in enumerate(names):
                # The name is new; for some the token is then known, and then larger.
                for token in (5, 5, 6) if i % 8 < 2 else (5,):
                    enter(db, name, token)
                    barrier.wait(cases.HANG_S)  # All are behind their fences at the same time.
                    db.run("INSERT INTO results VALUES (1)")
                    db.run("COMMIT")
        except Exception:
            barrier.abort()
            db.db.close()
            raise

    for s in all_storages[:2]:
        s.install()
        s.run("CREATE TABLE results (value INTEGER)")
        for level in LEVELS:
            # Two cells have the same path. Only its first use concerns both.
            twins = new_names("berlin", "tokyo")
            assert all(passes(s, name, 1) for name in twins)
            if isinstance(s, storages.Postgresql):
                s.run("ANALYZE chubby.fences")
            names = [twins[i] if i < 2 else new_names(("local", "berlin", "tokyo")[i % 3])[0]
                     for i in range(NAMES - NAMES % -WORKERS)]
            barrier = threading.Barrier(WORKERS)
            clients = [client(s, level, i % 4 == 0) for i in range(WORKERS)]
            results = [BESIDE.submit(work, db, names[i::WORKERS], barrier)
                       for i, db in enumerate(clients)]
            errors = [r.exception() for r in results]
            assert not any(errors), (s, level, errors)
            for db in clients:
                db.db.close()


@case
def first_of_a_page(all_storages):
    """MariaDB: a new name does not wait for its neighbour, wherever the pages of the index end"""
    s = all_storages[1]
    s.install()
    other = another(s)
    other.run("SET innodb_lock_wait_timeout = 0")
    # Few of these names fit on a page.
    names = [f"/ls/berlin/{'x' * 600}/{i:03}{'5é😀'[i % 3]}" for i in range(120)]
    for cell, token, last in ("berlin", 5, "1"), ("berlin", 5, "2"), ("local", 6, "4"):
        for name in names:
            enter(s, name.replace("berlin", cell), token)
            assert passes(other, name[:-1] + last, 1, end="ROLLBACK")
            s.run("COMMIT")


@case
def guard_trigger(all_storages):
    """PostgreSQL: a guard trigger of an older fence accepts both names, and no other cell"""
    s = all_storages[0]
    back_to_older(s)
    guarded = [new_names("local", "berlin", "tokyo") for _ in range(2)]
    for i, names in enumerate(guarded):
        s.run(f"CREATE TABLE guarded{i} (value int); CREATE TRIGGER fenced BEFORE INSERT ON "
              f"guarded{i} FOR EACH STATEMENT EXECUTE FUNCTION chubby.fenced('{names[i]}')")
        assert passes(s, names[i], 5)
    s.install()
    for db in s, client(s, "READ COMMITTED", True):
        for i, (local, berlin, tokyo) in enumerate(guarded):
            insert = f"INSERT INTO guarded{i} VALUES (1)"
            for name in local, berlin, berlin, local:
                assert passes(db, name, 5, insert)
            for name in tokyo, tokyo, f"x{local}", f"{berlin}x":
                fails("CHF02", passes, db, name, 5, insert)


@case
def guard_for_several_locks(all_storages):
    """PostgreSQL: a guard accepts any of its locks and directories, and explains a rejection"""
    s = all_storages[0]
    s.install()
    trigger = "CREATE OR REPLACE TRIGGER fenced BEFORE INSERT ON parts EXECUTE FUNCTION "
    s.run("CREATE TABLE parts (value int); CREATE ROLE clerk LOGIN; GRANT ALL ON parts TO clerk;"
          f"{trigger} chubby.fenced('/ls/prod/a', '/ls/local/b', '/ls/local/x_y/', '/ls/prod/q/')")
    db, insert = another(s, "clerk"), "INSERT INTO parts VALUES (1)"
    fails("CHF02", db.run, insert)
    s.run("GRANT USAGE ON SCHEMA chubby TO clerk")
    for name in ("a", "b", "x_y/shard-0", "x_y/shard-1", "q/jobs/1") * 2:
        assert passes(db, f"/ls/prod/{name}", 5, insert)
        assert not passes(db, f"/ls/prod/{name}", 4, insert)
    fails("has passed: none", db.run, insert)
    for name in "a/1", "bb", "x_y", "x_yz/1", "x-y/1", "z/ls/prod/q/1":
        for words in "CHF02", f"has passed: /ls/prod/{name}":
            fails(words, passes, db, f"/ls/prod/{name}", 5, insert)
    for name in "b", "x_y/shard-0":
        for words in "CHF02", f"bound to /ls/prod/{name}", "with /ls/staging in place":
            fails(words, passes, db, f"/ls/staging/{name}", 1, insert)
    s.run(f"{trigger} chubby.fenced('/ls/staging/b')")
    assert passes(db, "/ls/staging/b", 1, insert)
    s.run(f"{trigger} chubby.fenced()")
    fails("CHF02", passes, db, "/ls/staging/b", 1, insert)


def fill_older(s):
    """Stores tokens in an older fence. Returns what each name refuses before and after the
    upgrade."""
    back_to_older(s)
    before, after = {}, {}
    for local, berlin in (50, None), (None, 50), (50, 60), (60, 50):
        names = new_names("local", "berlin")
        before.update({name: token for name, token in zip(names, (local, berlin)) if token})
        after.update(dict.fromkeys(names, max(local or 0, berlin or 0)))
    apart = dict(zip(["job", *new_names("berlin", "tokyo")], (30, 20, 10)))
    for name, token in {**before, **apart}.items():
        assert passes(s, name, token)
    return {**before, **apart}, {**after, **apart}


def keeps_all(s, tokens):
    for name, token in tokens.items():
        keeps(s, [name], token)


@case
def upgrade(all_storages):
    """an upgrade keeps each token under both names, while writers run, and after a downgrade"""
    def write(db, cell, running, end):
        name, = new_names(cell)
        for token in itertools.count(2):
            assert passes(db, name, token) and not passes(db, name, token - 1)
            running.set()
            if end.wait(0.005):  # The pause lets the others have SQLite's only lock.
                return name, token

    for s in all_storages:
        _, after = fill_older(s)
        end, running = threading.Event(), [threading.Event() for _ in range(4)]
        writers = [BESIDE.submit(write, another(s), cell, event, end)
                   for cell, event in zip(["local", "berlin"] * 2, running)]
        try:
            cases.assert_timely(all(event.wait(cases.HANG_S) for event in running), "no writes")
            s.install()
        finally:
            end.set()
        for name, token in (w.result() for w in writers):
            after.update({name.replace("berlin", "local"): token,
                          name.replace("local", "berlin"): token})
        keeps_all(s, after)
        for step in 1, -1:
            names = new_names("local", "berlin")[::step]
            assert all(passes(s, name, 5) for name in names)
            install_older(s)
            assert passes(s, names[0], 7)
            s.install()
            keeps(s, names, 7)


@case
def interrupted_upgrade(all_storages):
    """an upgrade that ends early weakens nothing, and the next one completes it"""
    for s in all_storages:
        before, after = fill_older(s)
        holder, names = another(s), new_names("berlin", "local")
        enter(holder, names[0], 5)
        r = subprocess.run([cells.CHUBBY, "fence", "install", "--timeout", "300ms", s.url()],
                           capture_output=True)
        holder.run("COMMIT")
        assert r.returncode == 75, r
        assert not any(passes(s, name, token - 1) for name, token in before.items())
        s.install()
        keeps_all(s, {**after, **dict.fromkeys(names, 5)})
        if not isinstance(s, storages.Sqlite):
            enter(holder, names[0], 6)
            s.install()  # With nothing to upgrade, it waits for no writer.
            holder.run("COMMIT")
    s = all_storages[1]
    script = subprocess.check_output([cells.CHUBBY, "fence", "show", "mariadb"], text=True)
    for count in range(3, len(steps(s, script))):
        before, after = fill_older(s)
        for step in steps(another(s), script)[:count]:
            step()
        for db in s, client(s, "REPEATABLE READ", True):
            assert not any(passes(db, name, token - 1) for name, token in before.items()), count
            assert passes(db, new_names("berlin")[0], 1)
        s.install()
        keeps_all(s, after)


@case
def migration_tools(all_storages):
    """the printed script upgrades a fence through a driver, and through the database's client"""
    s, m, _ = all_storages
    script = subprocess.check_output([cells.CHUBBY, "fence", "show", "postgresql"], text=True)
    for level in LEVELS:
        _, after = fill_older(s)
        tool, names = client(s, level), new_names("berlin", "local")
        tool.run("BEGIN; SELECT 1")
        assert passes(s, names[0], 9)  # The tool's snapshot does not have this token.
        tool.run(script + "; COMMIT")
        keeps(s, names[::-1], 9)
        keeps_all(s, after)
    script = subprocess.check_output([cells.CHUBBY, "fence", "show", "mariadb"], text=True)
    _, after = fill_older(m)
    pymysql = storages.driver("pymysql")
    with pymysql.connect(unix_socket=m.socket, user="root", sql_mode="ANSI",
                         client_flag=pymysql.constants.CLIENT.MULTI_STATEMENTS) as db:
        with db.cursor() as sql:
            sql.execute(script)
    keeps_all(m, after)
    _, after = fill_older(m)
    subprocess.run(["mariadb", "--no-defaults", "--user=root", f"--socket={m.socket}"],
                   input=script, text=True, check=True)
    keeps_all(m, after)


def per_key_script(words):
    with open(f"{cells.TOP}/docs/cleanup.md", encoding="utf-8") as page:
        script, = (block for block in re.findall(r"(?s)```sql\n(.*?)```", page.read())
                   if words in block)
    return script


def remove_below(s, minimum):
    words = {storages.Postgresql: "plpgsql", storages.Mariadb: "SIGNAL", storages.Sqlite: "GLOB"}
    script = per_key_script(words[type(s)]).replace(":minimum", str(minimum))
    if isinstance(s, storages.Sqlite):
        s.db.executescript(script)
        return
    for step in steps(another(s), script):
        step()


@case
def one_off_rows(all_storages):
    """the manual's scripts remove the rows of old tokens, which stay rejected"""
    for s in all_storages:
        s.install()
        db = another(s)
        table = "chubby_fences" if isinstance(s, storages.Sqlite) else "chubby.fences"
        old, reused, local = ([f"/ls/{cell}/orders/{key}" for cell in ("prod", "local")]
                              for key in ("old", "reused", "local"))
        for name, token in ((old[0], 10), (reused[1], 11), (reused[0], 30), (local[1], 12),
                            ("/ls/prod/orders-report", 5)):
            assert passes(db, name, token)
        remove_below(db, 20)
        for name in old + local:
            assert not db.run(f"SELECT 1 FROM {table} f WHERE f.lock = '{name}'"), (s, name)
        s.install()
        keeps(db, old + local, 20)
        keeps(db, reused, 30)
        keeps(db, ["/ls/prod/orders-report"], 5)
        remove_below(db, 40)
        assert not db.run(f"SELECT 1 FROM {table} f WHERE f.lock LIKE '%/orders/%'"), s
        keeps(db, reused, 40)


@case
def token_in_the_row(all_storages):
    """the manual's fence without a table rejects an older token, and a missing row"""
    for db in map(another, all_storages):
        db.run("CREATE TABLE orders (id INT PRIMARY KEY, token BIGINT NOT NULL DEFAULT 0)")
        db.run("INSERT INTO orders (id) VALUES (1)")
        for key, token, expected in (1, 6, True), (1, 6, True), (1, 5, False), (2, 7, False):
            update, query = per_key_script("UPDATE orders").replace(":id", str(key)).replace(
                ":token", str(token)).splitlines()
            assert (db.transaction(None, update, query) == [(True,)]) == expected, (db, key, token)
