"""Gives the tool, curl, the libraries and session locks one interface for a single lock.

claim() waits, and returns the fencing token. extend() returns False if the lock is lost. Every
other failure is an AssertionError with the client's message.
"""
import json
import os
import subprocess
import sys
import time

from lib import cases
from lib import cell as cells

sys.path.append(os.path.join(cells.TOP, "test", "conformance"))
from clients import CLIENTS  # noqa: E402
from scene import OUTCOMES, Program  # noqa: E402

PATH = "/ls/local/counter"
WAIT_S = 4 * cases.HANG_S
LIBRARIES = cases.option("libraries", "c,python", nightly="c,python,go,java").split(",")
# These are curl's exit statuses for a refused or broken connection.
CONNECTION_FAILED = 7, 18, 52, 55, 56


def build_drivers():
    cells.needs_plain_build("the runtimes of the libraries cannot load")
    return {name: CLIENTS[name].command(cells.TOP) for name in LIBRARIES}


class Tool:
    def __init__(self, c):
        self.c = c

    def run(self, command, name, *options, statuses=(0,)):
        r = self.c.chubby(command, PATH, "--id", name, *options, check=False, timeout=WAIT_S,
                          servers=self.c.servers)
        assert r.returncode in statuses, r
        return r

    def claim(self, name, life_s):
        return int(self.run("claim", name, "--for", f"{life_s}s").stdout)

    def extend(self, name, life_s, token):
        return self.run("extend", name, "--for", f"{life_s}s", "--token", str(token),
                        statuses=(0, 76)).returncode == 0

    def release(self, name):
        self.run("release", name)


class Curl:
    """Repeats a request at the next gateway if its connection fails, like a load balancer."""

    def __init__(self, *gateways):
        cases.needs("curl")
        self.gateways, self.moves = gateways, 0

    def gateway(self):
        return self.gateways[self.moves % len(self.gateways)]

    def request(self, method, query, statuses=("200",)):
        def attempt():
            began = time.monotonic()
            r = subprocess.run(["curl", "-sS", "--noproxy", "*", "-w", "%{http_code}", "-X", method,
                                f"{self.gateway().url(PATH)}?{query}"], capture_output=True,
                               text=True, timeout=WAIT_S, check=False)
            if r.returncode in CONNECTION_FAILED:
                self.moves += 1
                return None
            body, status = r.stdout[:-3], r.stdout[-3:]
            # The gateway must hide a failover, but may give up during a long outage.
            if status == "503" and time.monotonic() - began > 5:
                return None
            assert r.returncode == 0 and status in statuses, r
            return json.loads(body)
        return cells.wait_for(f"a response to {method}", attempt, WAIT_S)

    def claim(self, name, life_s):
        return int(self.request("PUT", f"id={name}&for={life_s}s&wait=60s")["token"])

    def extend(self, name, life_s, token):
        return "token" in self.request("PATCH", f"id={name}&for={life_s}s&token={token}",
                                       ("200", "410"))

    def release(self, name):
        self.request("DELETE", f"id={name}")


class Library:
    """Controls a driver of the conformance suite."""

    def __init__(self, c, command):
        self.driver = Program(command, dict(c.env, LEASE_MS="60000"))
        self.driver.expect("-", "ready")
        self.calls = 0

    def call(self, command, *words, outcomes):
        self.calls += 1
        self.driver.send(command, self.calls, PATH, *words)
        _, *answer = self.driver.take(str(self.calls), *OUTCOMES, "lost", "released",
                                      seconds=WAIT_S)
        assert answer[0] in outcomes, f"{command}: {answer}"
        return answer

    def claim(self, name, life_s):
        return int(self.call("claim", name, life_s * 1000, -1, outcomes=["granted"])[1])

    def extend(self, name, life_s, token):
        return self.call("extend", name, life_s * 1000, token,
                         outcomes=["granted", "lost"])[0] == "granted"

    def release(self, name):
        self.call("release", name, outcomes=["released"])


class SessionLock:
    """Holds an ordinary lock with `chubby lock`, which has no time to live."""

    def __init__(self, c, tool=cells.CHUBBY):
        self.c, self.tool, self.process = c, tool, None

    def claim(self, *_):
        self.process = subprocess.Popen(
            [self.tool, "lock", "--lease", "60", "--timeout", f"{WAIT_S:g}", PATH, "--", "sh", "-c",
             "echo $CHUBBY_FENCING_TOKEN; exec cat"], env=self.c.env, text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        token = self.process.stdout.readline()
        assert token, self.process.communicate()
        return int(token)

    def extend(self, *_):
        return self.process.poll() is None

    def release(self, *_):
        output = self.process.communicate(timeout=WAIT_S)
        assert self.process.returncode == 0, output
