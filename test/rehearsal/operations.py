"""The track of planned maintenance, which follows the procedures of the manual."""
from __future__ import annotations

import json
import os
import shutil
import subprocess
import time

from lib import cell as cells
from lib import members, production

from deployment import MACHINES, SESSION_LEASE_S, Gateway
import neighbour
from rotation import Rotation
from script import CA_ROTATION, SPARED_MACHINES, Track
from timeline import PATIENCE_S

UPGRADE_AT = 0.04  # This is a fraction of the run.
ROUND_PAUSE_S = 5  # The manual pauses for this long between the rounds of a CA rotation.


def run_chubbyd(prefix: list[str], *words: str) -> None:
    r = subprocess.run([*prefix, cells.CHUBBYD, *words], capture_output=True, text=True,
                       timeout=PATIENCE_S, check=False)
    assert r.returncode == 0, f"chubbyd {words[0]}: {r.stderr}"


class Operations(Track):
    name = "operation"
    pauses_s = 10.0, 50.0
    certificate_days = 90

    def play(self) -> None:
        if not self.timeline.over.wait(UPGRADE_AT * self.timeline.seconds):
            self.upgrade()
            if not self.script.is_harsh:
                self.ca_rotation()
            self.script.upgraded.set()
            self.deal([self.rolling_restart, self.replacement, self.renewal, self.backup] +
                      [self.ca_rotation] * (4 if self.script.is_harsh else 0))

    def restart(self, i: int) -> None:
        with self.script.reserved[i]:
            self.c.chubby("member", "can-stop", str(self.c.ids[i]), "--wait", "--timeout",
                          f"{PATIENCE_S:g}", timeout=2 * PATIENCE_S)
            process = self.c.running[i]
            self.c.stop(i)
            assert process.returncode == 0, f"machine {i} stopped with {process.returncode}"
            self.c.programs.pop(i, None)
            self.c.start(i)
            self.c.wait_serving(i)

    def restart_gateway(self, gateway: Gateway) -> None:
        with self.script.gateways, self.span("gateway restart", f"({gateway.name})"):
            self.c.expect_exit(gateway.process)
            gateway.stop()
            gateway.program = cells.CHUBBYD
            gateway.start()

    def restart_all(self, spares: bool) -> None:
        master = self.c.master_machine()
        for i in sorted(self.c.ids, key=lambda i: i == master):
            if not (spares and i in SPARED_MACHINES):
                self.restart(i)
        for gateway in self.c.gateways[1:] if spares else self.c.gateways:
            self.restart_gateway(gateway)

    def upgrade(self) -> None:
        self.backup()
        with self.span("upgrade"):
            self.restart_all(spares=False)
            # The command needs all replicas.
            with self.script.all_reserved():
                self.c.insist("upgrade", "finish")
        self.c.insist("quota", neighbour.LIMITED, "--size", str(neighbour.QUOTA_BYTES))

    def rolling_restart(self) -> None:
        with self.span("rolling restart"):
            self.restart_all(self.spares())

    def replacement(self) -> None:
        c = self.c
        new, = set(MACHINES) - set(c.ids)
        with self.victim("replacement", SPARED_MACHINES) as old:
            c.lose_disk(old)
            r = json.loads(c.insist("member", "replace", str(c.ids.pop(old)), c.clients_at(new),
                                    c.peers_at(new), "--json"))
            with self.script.busy["issuer"]:
                shutil.rmtree(c.tls_of(old))
                c.certificate(new, "replica", str(r["replica"]), production.name_of(new))
            run_chubbyd(c.inside(new), "join", "--data", c.directory(new), "--from", r["from"],
                        "--token", r["token"], "--tls", f"{c.tls_of(new)}/client-port")
            c.start(new)
            voters = dict.fromkeys([*c.ids.values(), r["replica"]], True)
            cells.wait_for(f"machine {new} to become a voter", lambda: voters == {
                n: m["voting"] for n, m in members.members(c).items()}, PATIENCE_S, 0.5)
            c.ids[new] = r["replica"]

    def renew_all(self, authority: str) -> None:
        """The lifetime alternates, so that a replica's metrics show which files it has loaded."""
        c = self.c
        self.certificate_days = days = 150 - self.certificate_days
        for name in set(os.listdir(c.tls_of(""))) - {"authority"}:
            c.pki("renew", c.tls_of(name), "--pki", authority, "--days", str(days))
            if name.isdigit():
                production.give_to(int(name), c.tls_of(name))
        for i in c.ids:
            cells.wait_for(f"machine {i} to load its new certificates",
                           lambda: c.certificate_days(i) == [days, days], PATIENCE_S, 0.5)

    def renewal(self) -> None:
        with self.script.busy["issuer"], self.span("certificate renewal"):
            self.renew_all(self.c.tls_of("authority"))

    def ca_rotation(self) -> None:
        """The third round replaces all connections at once, so an operator would not start it
        during a fault. A holder that fails to reconnect loses its lock within one lease."""
        with self.script.busy["issuer"], self.span(CA_ROTATION):
            rotation = Rotation(self.c)
            for authority in rotation.ca, rotation.next:
                self.renew_all(authority)
                time.sleep(ROUND_PAUSE_S)
            with self.script.busy["fault"]:
                rotation.check_old_accepted()
                self.timeline.say("       the old CAs are removed")
                self.renew_all(rotation.alone)
                time.sleep(SESSION_LEASE_S)
                self.script.refusals += rotation.check_old_refused()
            rotation.finish()

    def backup(self) -> None:
        file, out = self.c.path("backup"), self.c.path("restored")
        with self.span("backup"):
            self.c.insist("backup", file)
            run_chubbyd([], "restore", file, *self.c.replica_options(1), "--out", out)
            shutil.rmtree(out)
            os.remove(file)
