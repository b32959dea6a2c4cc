"""The many small processes of a rehearsal: a fleet of lock holders, and registered services.

They do no work, but each has its own TLS connections and its own session, which every failover
must carry over.
"""
from __future__ import annotations

import contextlib
import subprocess

import chubby
from fleet.holders import Fleet
from lib import cell as cells

from deployment import Deployment
from timeline import PATIENCE_S, Timeline

HOLDERS, MEMBERS = 300, 20
SERVICE = "/ls/local/web"


class Crowd:
    def __init__(self, c: Deployment, timeline: Timeline) -> None:
        self.c, self.timeline = c, timeline
        self.env = c.client_env("fleet")
        self.path = c.path
        self.fleet = Fleet(self)
        self.addresses = {f"web-{n}": f"192.0.2.{n}:443" for n in range(1, MEMBERS + 1)}
        self.members: list[subprocess.Popen[bytes]] = []
        self.watcher = contextlib.ExitStack()
        self.watched: dict[str, str] = {}  # This is the watcher's latest list.

    def start(self) -> None:
        self.fleet.start(HOLDERS)
        with open(self.path("members.log"), "wb") as log:
            self.members = [
                subprocess.Popen([cells.CHUBBY, "register", "--name", name, SERVICE, address],
                                 env=self.env, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
                for name, address in self.addresses.items()]
        self.client = self.watcher.enter_context(
            chubby.Client(self.c.servers, tls=self.env["CHUBBY_TLS"]))
        cells.wait_for("the members to register",
                       lambda: self.client.members(SERVICE) == self.addresses, PATIENCE_S, 0.2)
        self.client.members_watch(SERVICE)(self.note_members)

    def note_members(self, members: dict[str, str]) -> None:
        self.watched = members
        if lost := self.addresses.items() - members.items():
            self.timeline.fail(f"the service has lost the members {sorted(lost)}")

    def check_running(self) -> None:
        seen = self.fleet.seen()
        assert seen == {"held": HOLDERS}, f"the fleet has lost locks: {dict(seen)}"
        for process in *self.fleet.processes, *self.members:
            assert process.poll() is None, f"{process.args!r} has exited with {process.returncode}"

    def check_holders(self) -> str:
        self.check_running()
        held = sum(lock["path"].rpartition("/")[2].startswith("fleet-") and bool(lock["holders"])
                   for lock in self.c.locks())
        assert held == HOLDERS, f"the cell lists only {held} of the fleet's {HOLDERS} locks"
        return f"{HOLDERS} processes kept their locks, and no lease ran out"

    def check_services(self) -> str:
        """Stops one member, because a watcher that has died would not have reported any loss."""
        with self.watcher:
            self.addresses.popitem()
            self.members.pop().terminate()
            cells.wait_for("the watcher to see a member leave",
                           lambda: self.watched == self.addresses, PATIENCE_S)
        return f"{MEMBERS} members stayed registered, and the watcher still works"
