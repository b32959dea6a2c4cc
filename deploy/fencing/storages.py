"""Each kind of storage as a private server, and a number in it that clients read and write.

deploy/demo-fencing, the tests and the benchmark share this. A server lives in a temporary
directory, listens only on a socket there, and reads no settings of the system.
"""
import contextlib
import glob
import importlib
import os
import pwd
import shutil
import signal
import sqlite3
import subprocess
import tempfile
import time
from typing import Any, Iterator, Optional

LOCK = "/ls/local/job"
START_S = 90


class Refused(Exception):
    """The fence has seen a larger token."""


class Missing(Exception):
    """A program or a driver is not installed."""


def program(name: str, package: str) -> str:
    places = [os.environ.get("PATH", os.defpath),
              *sorted(glob.glob("/usr/lib/postgresql/*/bin"), reverse=True), "/usr/sbin"]
    found = shutil.which(name, path=os.pathsep.join(places))
    if found is None:
        raise Missing(f"{name} is not installed: on Debian it is in the package {package}")
    return found


def driver(name: str) -> Any:
    try:
        return importlib.import_module(name)
    except ImportError:
        raise Missing(f"Python has no module {name}: install it with pip") from None


class Storage:
    """A client of the storage in the directory `room`. A token of None goes around the fence."""
    stop_signal = signal.SIGTERM

    def __init__(self, room: str, chubby: str) -> None:
        self.room, self.chubby = room, chubby
        self.socket = os.path.join(room, "socket")
        self.db: Any = None

    def url(self) -> Optional[str]:
        """Returns what `chubby fence install` wants, or None if there is nothing to install."""
        return None

    def commands(self) -> list[list[str]]:
        """Returns the commands that prepare the directory, and last that of the server."""
        return []

    def connect(self) -> "Storage":
        return self

    def create(self) -> None:
        """Makes the number, with the value 0."""
        self.write(None, 0)

    def read(self, token: Optional[int]) -> int:
        raise NotImplementedError

    def write(self, token: Optional[int], value: int) -> None:
        raise NotImplementedError

    def install(self) -> None:
        url = self.url()
        if url is not None:
            subprocess.run([self.chubby, "fence", "install", "--timeout", "60s", url], check=True,
                           stdout=subprocess.DEVNULL)


class Sql(Storage):
    begin = "BEGIN"
    fence = ""
    begin_fenced = ""  # This does both in one round trip, if the storage has such a form.
    begin_evicting = ""  # This also evicts older holders that block the fence.

    def run(self, statement: str, *values: Any) -> list[Any]:
        cursor = self.db.cursor()
        try:
            cursor.execute(statement, *([values] if values else []))
        except self.db.DatabaseError as e:
            if "is too old" in str(e):
                raise Refused(str(e)) from e
            raise
        return list(cursor.fetchall()) if cursor.description else []

    def open(self, token: Optional[int]) -> None:
        """Begins a transaction."""
        if token is not None and self.begin_fenced:
            self.run(self.begin_fenced, LOCK, token)
            return
        self.run(self.begin)
        if token is not None:
            self.run(self.fence, LOCK, token)

    def transaction(self, token: Optional[int], *statements: str) -> list[Any]:
        """Returns the rows of the last statement."""
        rows = []
        try:
            self.open(token)
            for statement in statements:
                rows = self.run(statement)
        except Exception:
            with contextlib.suppress(self.db.Error):  # The transaction may not have begun.
                self.run("ROLLBACK")
            raise
        self.run("COMMIT")
        return rows

    def create(self) -> None:
        self.run("CREATE TABLE number (value BIGINT NOT NULL)")
        self.run("INSERT INTO number VALUES (0)")

    def read(self, token: Optional[int]) -> int:
        return int(self.transaction(token, "SELECT value FROM number")[0][0])

    def write(self, token: Optional[int], value: int) -> None:
        self.transaction(token, f"UPDATE number SET value = {value:d}")


class Postgresql(Sql):
    fence = "CALL chubby.enter_fence(%s, %s)"
    begin_fenced = f"BEGIN; {fence}"
    begin_evicting = "BEGIN; CALL chubby.take_fence(%s, %s)"
    stop_signal = signal.SIGINT  # SIGTERM would wait for the clients

    def url(self) -> str:
        return f"postgresql://postgres@/postgres?host={self.room}&port=5432"

    def commands(self) -> list[list[str]]:
        driver("psycopg2")
        return [[program("initdb", "postgresql"), "--no-sync", "--auth=trust", "--no-locale",
                 "--encoding=UTF8", "--username=postgres", "data"],
                [program("postgres", "postgresql"), "-D", "data", "-k", self.room, "-p", "5432",
                 "-c", "listen_addresses="]]

    def connect(self, user: str = "postgres") -> "Postgresql":
        self.db = driver("psycopg2").connect(self.url(), user=user)
        self.db.autocommit = True
        return self


class Mariadb(Sql):
    fence = "CALL chubby.fence(%s, %s)"
    begin_fenced = "CALL chubby.begin_fenced(%s, %s)"
    begin_evicting = "CALL chubby.take_fence(%s, %s, 12000)"

    def url(self) -> str:
        return f"mariadb://root@localhost/demo?socket={self.socket}"

    def commands(self) -> list[list[str]]:
        driver("pymysql")
        common = ["--no-defaults", f"--datadir={self.room}/data", f"--tmpdir={self.room}",
                  "--innodb-log-file-size=8M"]
        return [[program("mariadb-install-db", "mariadb-server"), *common, "--skip-test-db",
                 "--skip-name-resolve", "--auth-root-authentication-method=normal"],
                [program("mariadbd", "mariadb-server"), *common, "--skip-networking",
                 f"--socket={self.socket}"]]

    def connect(self, user: str = "root", password: str = "") -> "Mariadb":
        self.db = driver("pymysql").connect(unix_socket=self.socket, user=user, password=password,
                                            autocommit=True)
        if user == "root":
            self.run("CREATE DATABASE IF NOT EXISTS demo")
        self.run("USE demo")
        return self


class Sqlite(Sql):
    begin = "BEGIN IMMEDIATE"
    fence = "INSERT INTO chubby_fence VALUES (?, ?)"

    def url(self) -> str:
        return f"sqlite:{self.room}/demo.db"

    def connect(self) -> "Sqlite":
        self.db = sqlite3.connect(f"{self.room}/demo.db", timeout=60, isolation_level=None,
                                  check_same_thread=False)
        return self

    def create(self) -> None:
        self.run("PRAGMA journal_mode = WAL")
        super().create()


class Redis(Storage):
    def url(self) -> str:
        return f"redis://?socket={self.socket}"

    def commands(self) -> list[list[str]]:
        driver("redis")
        return [[program("redis-server", "redis-server"), "--port", "0", "--unixsocket",
                 self.socket, "--save", "", "--appendonly", "yes"]]

    def connect(self) -> "Redis":
        self.db = driver("redis").Redis(unix_socket_path=self.socket)
        self.db.ping()
        return self

    def run(self, *words: Any) -> Any:
        try:
            return self.db.execute_command(*words)
        except driver("redis").ResponseError as e:
            if str(e).startswith("FENCED"):
                raise Refused(str(e)) from e
            raise

    def command(self, token: Optional[int], name: str, key: str, *more: Any) -> Any:
        fence = () if token is None else ("FCALL", "chubby_fenced", 2, "{job}fence", key, token)
        return self.run(*fence, name, key, *more)

    def read(self, token: Optional[int]) -> int:
        return int(self.command(token, "GET", "{job}number"))

    def write(self, token: Optional[int], value: int) -> None:
        self.command(token, "SET", "{job}number", value)


class File(Storage):
    def fenced(self, verb: str, token: int, contents: str = "") -> str:
        r = subprocess.run([self.chubby, "fence", verb, f"{self.room}/number", "--timeout", "60s",
                            "--token", str(token)], input=contents, capture_output=True, text=True,
                           check=False)
        if r.returncode != 0:
            raise (Refused if r.returncode == 3 else OSError)(r.stderr)
        return r.stdout

    def read(self, token: Optional[int]) -> int:
        if token is not None:
            return int(self.fenced("read", token))
        with open(f"{self.room}/number", encoding="ascii") as f:
            return int(f.read())

    def write(self, token: Optional[int], value: int) -> None:
        if token is not None:
            self.fenced("write", token, f"{value}\n")
            return
        part = f"{self.room}/number.{os.getpid()}"
        with open(part, "w", encoding="ascii") as f:
            f.write(f"{value}\n")
        os.rename(part, f"{self.room}/number")


KINDS = {"postgresql": Postgresql, "mariadb": Mariadb, "redis": Redis, "sqlite": Sqlite,
         "file": File}


@contextlib.contextmanager
def server(storage: Storage) -> Iterator[None]:
    """Runs the storage's server, if it has one, and connects to it."""
    commands = storage.commands()
    if not commands:
        storage.connect()
        yield
        return
    with open(os.path.join(storage.room, "server.log"), "a+", errors="replace") as log:
        how: dict[str, Any] = {"cwd": storage.room, "stdin": subprocess.DEVNULL, "stdout": log,
                               "stderr": log}
        if os.getuid() == 0:  # the databases refuse to run as root
            nobody = pwd.getpwnam("nobody")
            os.chown(storage.room, nobody.pw_uid, nobody.pw_gid)
            how.update(user=nobody.pw_uid, group=nobody.pw_gid, extra_groups=[])

        def failure(command: list[str]) -> OSError:
            log.seek(0)
            return OSError(f"{command[0]} failed:\n{log.read()}")

        for command in commands[:-1]:
            if subprocess.run(command, check=False, **how).returncode != 0:
                raise failure(command)
        with subprocess.Popen(commands[-1], **how) as process:
            try:
                end = time.monotonic() + START_S
                while True:
                    try:
                        storage.connect()
                        break
                    except Exception as e:  # each driver has its own for "not yet"
                        if process.poll() is not None or time.monotonic() > end:
                            raise failure(commands[-1]) from e
                        time.sleep(0.05)
                yield
            finally:
                process.send_signal(storage.stop_signal)
                try:
                    process.wait(START_S)
                except subprocess.TimeoutExpired:
                    process.kill()


@contextlib.contextmanager
def started(kind: str, chubby: str) -> Iterator[Any]:
    """Yields a client of new storage, which has the number 0 and no fence yet."""
    with tempfile.TemporaryDirectory(prefix="chubby-fence-") as room:
        storage = KINDS[kind](room, os.path.abspath(chubby))
        with server(storage):
            storage.create()
            yield storage
