"""A fenced counter under the servers in which Python programs run, while masters are killed."""
import contextlib
import gc
import importlib.util
import os
import socket
import subprocess
import sys
import tempfile
import threading
import time

import world
import chubby
from world import LONG, PATIENCE_S, Behind, path, wait_for

from lib import cases, ports
from lib.cases import case

SECONDS = cases.option("seconds", 60 if LONG else 0)
KILLS = 3 if LONG else 1
HERE = os.path.dirname(os.path.abspath(__file__))
cases.share(lambda: world.running(world.cells.SHORT_LEASE_MS))
client = chubby.Client()


def needs_modules(*names):
    for name in names:
        if not importlib.util.find_spec(name):
            raise cases.Missing(f"Python's {name} is not installed")


class Site:
    def __init__(self, stack):
        self.stack, self.top = stack, path()
        self.room = stack.enter_context(tempfile.TemporaryDirectory())
        self.log = stack.enter_context(open(f"{self.room}/log", "a+", encoding="utf-8"))
        stack.push(self.show_log)
        client.create(f"{self.top}/setting", b"old", makepath=True)
        with open(f"{self.room}/count", "w", encoding="utf-8") as f:
            f.write("0")

    def show_log(self, kind, *_):
        self.log.seek(0)
        text = self.log.read()
        if kind is not None:
            print(text[-4000:])
        assert kind is not None or "Traceback" not in text, text[-4000:]

    def start(self, *command, fds=(), **more):
        environment = dict(os.environ, ROOM=self.room, TOP=self.top, **more)
        server = subprocess.Popen(command, env=environment, cwd=HERE, pass_fds=fds,
                                  stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log)
        self.stack.callback(server.wait, PATIENCE_S)
        self.stack.callback(server.terminate)

    def serve_http(self, *command):
        """Returns the function that makes a request."""
        listener = self.stack.enter_context(socket.create_server(("127.0.0.1", 0), backlog=64))
        self.start(*(word.replace("FD", str(listener.fileno())) for word in command),
                   fds=[listener.fileno()])

        def ask(what):
            with socket.create_connection(listener.getsockname(), PATIENCE_S) as connection:
                connection.sendall(b"GET /%s HTTP/1.0\r\n\r\n" % what.encode())
                head, _, body = connection.makefile("rb").read().partition(b"\r\n\r\n")
            assert b" 200 " in head, head
            return body.decode()

        return ask

    def count(self, ask, askers=6):
        """Every addition is answered, each with another number, and none is lost."""
        numbers, stop = [], threading.Event()

        def add():
            while not stop.is_set():
                numbers.append(int(ask("add")))

        def go_on(until):
            goal = len(numbers) + 20
            wait_for("more additions", lambda: any(worker.error for worker in workers) or (
                len(numbers) >= goal and time.monotonic() >= until), PATIENCE_S + SECONDS)

        assert ask("setting") == "old"
        client.set(f"{self.top}/setting", b"new")
        wait_for("the new setting", lambda: all(ask("setting") == "new" for _ in range(10)))
        workers, began = [Behind(add) for _ in range(askers)], time.monotonic()
        try:
            for kill in range(KILLS):
                go_on(began + SECONDS * (kill + 1) / (KILLS + 1))
                world.cell.kill(world.cell.wait_whole())
            go_on(began + SECONDS)
        finally:
            stop.set()
        for worker in workers:
            worker.result()
        print(f"{len(numbers)} additions in {time.monotonic() - began:.0f} s, {KILLS} kills")
        assert sorted(numbers) == list(range(1, len(numbers) + 1)), \
            cases.violated("an update was lost")


def gunicorn(site, *options):
    needs_modules("gunicorn")
    return site.serve_http(sys.executable, "-m", "gunicorn", "--bind", "fd://FD", *options,
                           "served")


@case
def gunicorn_preload():
    """the workers of gunicorn --preload lose no update, and their watch goes on"""
    with contextlib.ExitStack() as stack:
        site = Site(stack)
        site.count(gunicorn(site, "--preload", "--workers", "3"))


@case
def gunicorn_gevent():
    """a worker with gevent loses no update, and serves others while a request waits"""
    needs_modules("gevent")
    with contextlib.ExitStack() as stack:
        site = Site(stack)
        ask = gunicorn(site, "--worker-class", "gevent", "--preload")
        site.count(ask)
        with client.lock(f"{site.top}/lock") as hold:
            waiter = Behind(ask, "add")
            wait_for("the waiter", lambda: len(hold.contenders()) == 2)
            assert ask("setting") == "new" and waiter.is_alive()
        waiter.result()


@case
def uwsgi():
    """the threads of uWSGI, which forks without Python's hooks, lose no update"""
    with contextlib.ExitStack() as stack:
        site = Site(stack)
        # Debian's uWSGI contains Debian's Python. pip compiles one, too slowly for every test run.
        subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--ignore-installed",
                        "--prefix", site.room, "uwsgi"], check=True)
        site.count(site.serve_http(f"{site.room}/bin/uwsgi", "--http-socket", "fd://FD", "--master",
                                   "--processes", "2", "--threads", "3", "--die-on-term",
                                   "--disable-logging", "--wsgi-file", "served.py"))


@case
def celery_prefork():
    """the forked workers of Celery lose no update"""
    needs_modules("celery", "redis")
    cases.needs("redis-server")
    celery, redis = (importlib.import_module(name) for name in ("celery", "redis"))
    with contextlib.ExitStack() as stack:
        site, port = Site(stack), ports.free_base(1) + 1
        site.start("redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", "",
                   "--dir", site.room)
        wait_for("Redis", lambda: answers(redis, port))
        stack.callback(gc.collect)  # A result that is collected talks to Redis.
        broker, apps = f"redis://127.0.0.1:{port}", threading.local()
        site.start(sys.executable, "-m", "celery", "--app", "served", "worker", "--pool", "prefork",
                   "--concurrency", "3", "--without-mingle", "--without-gossip", BROKER=broker,
                   C_FORCE_ROOT="1")

        def ask(what):
            if not hasattr(apps, "app"):
                apps.app = celery.Celery(broker=broker, backend=broker, set_as_current=False)
            return apps.app.send_task("answer", [what]).get(PATIENCE_S)

        site.count(ask, askers=4)


def answers(redis, port):
    with contextlib.suppress(redis.ConnectionError):
        return redis.Redis("127.0.0.1", port).ping()
