"""Routine operations do not cost a lock: an upgrade, node drains, resizes and a CA rotation, with
holders in four languages and a 30-second DNS cache.

The leases have their default lengths, so the test needs the machine for itself.

  --deploy helm|apply           `helm upgrade`, or `helm template | kubectl apply`
  --fault none|down|partition   what happens to the master just before each operation
"""
import concurrent.futures
import contextlib
import json
import re
import time

from lib import cases
from lib.cases import case

import holders
import images
from charts import CHART, Cell
from cluster import cluster
from rotation import rotate

USES_HELM = {"helm": True, "apply": False}[cases.option("deploy", "helm")]
FAULT = cases.option("fault", "none")
assert FAULT in ("none", "down", "partition"), "--fault must be none, down or partition"
# A blocked operation is observed for this long, so that a lost quorum would expire the leases.
OBSERVE_S = holders.DEFAULT_LEASE_MS / 1000 + 1
# A replica logs this if it is told to stop before the probes have detected the fault.
DELAYED_STOP = "It stops in at most"


class Site:
    """A cell, the values that it was last deployed with, and its holders."""

    def __init__(self, c):
        self.c, self.cell, self.held = c, Cell(c, "chubby"), None
        self.values = {"applications": ["shop"], "image": {"tag": images.VERSION}}

    def kubectl(self, *words):
        return self.c.tool("kubectl", "-n", "chubby", *words).stdout

    def values_file(self):
        return self.c.write("values.json", json.dumps(self.values))

    def deploy(self, *options):
        words = ["-n", "chubby", "chubby", CHART, "--values", self.values_file(), *options]
        if USES_HELM:
            self.c.tool("helm", "upgrade", "--install", "--reuse-values", *words)
        else:
            text = self.c.tool("helm", "template", *words).stdout
            self.c.tool("kubectl", "apply", "-f", "-", text=text)

    def wait_for(self, what, condition):
        return self.c.wait_for(what, lambda: self.held.check_no_loss() or condition())

    def logs(self, prefix):
        """Returns the logs of the running pods with such a name, including terminating ones."""
        return "".join(pod.containers[0].log() for pod in self.c.pods()
                       if pod.name.startswith(prefix) and pod.containers[0].runs())

    def settle(self):
        self.wait_for("the rollout", self.cell.has_rolled)
        self.kubectl("rollout", "status", "deployment")
        self.cell.settle()
        self.held.check()

    def make_master(self, replica):
        self.cell.chubby("handover", "to", str(replica), "--timeout=1m")

    @contextlib.contextmanager
    def fault(self):
        """Makes chubby-0, which a rollout replaces last, the master, and injects the fault there.
        The other replicas must keep running until the fault ends. Yields their pods."""
        self.held.check_no_loss()
        victim, *others = self.cell.replicas()
        if FAULT == "none":
            yield others
            return
        self.make_master(1)
        running = {pod.name: pod.containers[0].pid() for pod in others}
        with contextlib.ExitStack() as repair:
            if FAULT == "down":
                self.cell.crash(victim)
                repair.callback(self.kubectl, "uncordon", victim.node.name)
            else:
                victim.partition()
                repair.callback(victim.heal)
            yield others
            self.held.check()
            stopped = [pod for pod in others if pod.containers[0].pid() != running[pod.name]]
            assert not stopped, f"{stopped} stopped while {victim.name} was unavailable"

    def expect_wait(self, pattern, read):
        """Expects a reason in the text that read() returns, and then lets a lease pass."""
        found = self.wait_for(f"the reason '{pattern}'",
                              lambda: re.search(f".*({pattern}).*", read()))
        print("waits:", " ".join(found[0].split()))
        time.sleep(OBSERVE_S)

    def resize(self, size):
        self.values["replicas"] = self.cell.size = size
        self.deploy()

    def wait_resized(self):
        size = self.cell.size
        self.wait_for("the resize", lambda: f"the cell has {size} replicas" in self.logs("resize"))
        self.wait_for(f"{size} pods",
                      lambda: len(self.c.all("v1", "Pod", "chubby", "app=chubby")) == size)

    def check_members(self):
        assert self.cell.peer_addresses() == [f"chubby-{i}.chubby.svc:7501"
                                              for i in range(self.cell.size)]


@cases.story
@contextlib.contextmanager
def site():
    holders.prepare()
    with cluster() as c:
        yield Site(c)


@case
def install(s):
    """applications in all languages acquire locks in a new cell"""
    s.c.namespaces("chubby", "shop")
    # Without the default pause, a rollout is faster than the DNS caches.
    s.values["minReadySeconds"] = 1
    s.deploy()
    s.cell.settle()
    s.held = holders.Holders(s.cell, f"chubby:{images.VERSION}")
    s.held.check()


@case
def upgrade(s):
    """an upgrade replaces every replica; during a fault it waits, says why, and then resumes"""
    before = s.cell.replicas()
    s.values["image"]["tag"] = "next"
    s.c.dns.cache(30)
    with concurrent.futures.ThreadPoolExecutor() as pool, s.fault():
        deployment = pool.submit(s.deploy)
        if FAULT != "none":
            deployment.result()
            s.expect_wait(f"the quorum may need|{DELAYED_STOP}", lambda: s.logs("chubby-2")
                          + s.kubectl("describe", "statefulset", "chubby"))
    deployment.result()
    s.settle()
    assert not set(before) & set(s.cell.replicas())
    s.check_members()


@case
def drains(s):
    """all nodes are drained without a pause; during a fault a drain waits and says why"""
    before = s.cell.replicas()
    s.c.dns.cache(30)
    if FAULT != "none":
        with s.fault() as (needed, _):
            node = needed.node.name
            r = s.cell.drain(node, timeout_s=8, check=False)
            assert r.returncode != 0, r
            s.expect_wait(f"disruption budget|{DELAYED_STOP}",
                          lambda: r.stderr + s.logs(needed.name))
        s.kubectl("uncordon", node)
    for node in (pod.node.name for pod in before):
        s.cell.drain(node)
        s.kubectl("uncordon", node)
        s.held.check_no_loss()
    s.settle()
    assert not set(before) & set(s.cell.replicas())


@case
def grow(s):
    """the cell grows to five replicas even during a fault, and the holders follow a master that is
    not in their configuration"""
    s.c.add_nodes("ab")
    with s.fault():
        s.resize(5)
        s.wait_resized()
    s.settle()
    s.check_members()
    s.make_master(5)
    s.held.check()


@case
def shrink(s):
    """the cell shrinks to three replicas; during a fault it waits, says why, and then resumes"""
    with s.fault():
        s.resize(3)
        if FAULT != "none":
            s.expect_wait("replica 1 .* is down or lagging", lambda: s.logs("resize"))
    s.wait_resized()
    s.settle()
    s.check_members()


@case
def rotation(s):
    """both CAs are replaced even during a fault; the holders reconnect after each step, and a
    replica that missed the rotation rejoins"""
    def reconnect():
        s.cell.chubby("handover", "--timeout=1m")
        s.held.check()

    with s.fault():
        rotate(s.cell, s.deploy, reconnect)
    s.settle()
    s.make_master(1)
    s.held.check()


@case
def outage(s):
    """as a control, every holder reports a loss when the quorum is really gone"""
    s.held.check()
    for pod in s.cell.replicas()[:2]:
        pod.partition()
    s.c.wait_for("all losses", lambda: len(s.held.losses()) == 1 + len(holders.LANGUAGES))
