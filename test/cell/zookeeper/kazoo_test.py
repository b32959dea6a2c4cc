"""kazoo's own tests, unchanged from Debian's package, with gateways in place of ZooKeeper."""
import contextlib
import logging
import os
import signal
import sys

from lib import cases
from lib.cases import case
from lib.cell import Cell
from lib.gateway import Gateway

# Another copy of kazoo, such as the unpacked sources of its newest release.
KAZOO = cases.option("kazoo", "")
HANG_S = 120
# A gateway has neither `reconfig` nor a read-only mode, and these gateways have no certificates.
LEFT_OUT = "Reconfig", "ReadOnly", "SSL"

cases.side_by_side(5)


@cases.share
@contextlib.contextmanager
def cell():
    with Cell(3) as c:
        yield c


class Server:
    """A gateway, as kazoo's harness stops and starts its servers."""

    def __init__(self, gateway):
        self.gateway, self.running = gateway, True
        self.address = self.secure_address = gateway.address

    def stop(self):
        self.gateway.kill()
        self.running = False

    def run(self):
        if not self.running:
            self.gateway.start()
        self.running = True


class Cluster(list):
    def start(self):
        for server in self:
            server.run()

    def terminate(self):
        """The gateways go on for the next class of tests."""

    def get_logs(self):
        return []


class Plugin:
    """Chooses tests for pytest, ends those that hang, and notes the outcomes."""

    def __init__(self, is_wanted):
        self.is_wanted, self.passed, self.failed = is_wanted, set(), set()

    def pytest_collection_modifyitems(self, items):
        from kazoo.testing import KazooTestHarness
        # The others need no server, and some of them connect to ports that are not ours.
        items[:] = [item for item in items if item.cls and issubclass(item.cls, KazooTestHarness)
                    and not any(word in item.nodeid for word in LEFT_OUT)
                    and self.is_wanted(item.nodeid)]

    def pytest_runtest_logstart(self):
        signal.alarm(HANG_S)

    def pytest_runtest_logreport(self, report):
        if report.failed:
            self.failed.add(report.nodeid)
        elif report.passed and report.when == "call":
            self.passed.add(report.nodeid)


def on_hang(*_):
    raise TimeoutError(f"the test has taken {HANG_S} s")


def run_tests(c, modules, least, is_wanted=lambda name: True):
    """At least so many tests must pass, so that none is lost to a skip."""
    sys.path[:0] = [KAZOO] if KAZOO else []
    # Without these, the tests skip what they take for too new.
    os.environ.update(CI="1", TRAVIS="1", ZOOKEEPER_VERSION="3.8.0",
                      PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    try:
        import pytest
        from kazoo.testing import harness
    except ImportError as e:
        raise cases.Missing(f"Python has no module {e.name}") from None
    logging.getLogger("kazoo").addHandler(logging.NullHandler())  # Tests leave clients behind.
    signal.signal(signal.SIGALRM, on_hang)
    with contextlib.ExitStack() as stack:
        cluster = Cluster(Server(stack.enter_context(Gateway(c))) for _ in range(3))
        harness.get_global_cluster = lambda: cluster
        plugin = Plugin(is_wanted)
        status = pytest.main(["-qq", "--color=no", "--tb=short", "-c", os.devnull, "-W", "ignore",
                              "-p", "no:cacheprovider", "-p", "no:faulthandler", "--pyargs",
                              *(f"kazoo.tests.test_{m}" for m in modules.split())],
                             plugins=[plugin])
        signal.alarm(0)
        print(f"{len(plugin.passed)} tests have passed")
        assert status == 0 and len(plugin.passed) >= least, sorted(plugin.failed)


@case
def client(c):
    """kazoo's tests of nodes, watches and versions pass"""
    run_tests(c, "client", 60, lambda name: "::TestClient::" in name)


@case
def sessions(c):
    """kazoo's tests of connections, sessions, rights and transactions pass"""
    run_tests(c, "client connection interrupt", 45, lambda name: "::TestClient::" not in name)


@case
def locks(c):
    """kazoo's tests of locks and semaphores pass"""
    run_tests(c, "lock", 25)


@cases.nightly_case
def watchers(c):
    """kazoo's tests of watchers and of its cache pass"""
    run_tests(c, "watchers cache", 35)


@case
def recipes(c):
    """kazoo's tests of its other recipes pass"""
    run_tests(c, "barrier counter election lease partitioner party queue", 45)


@cases.nightly_case
def greenlets(c):
    """kazoo's tests pass with gevent and eventlet too"""
    run_tests(c, "gevent_handler eventlet_handler", 1)
