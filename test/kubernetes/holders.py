"""Applications in C, Python, Go and Java that hold locks while a test operates the cell.

    holders.prepare()                 # before cluster(), which has no access to package registries
    held = holders.Holders(cell)      # the chart must list the namespace `shop` in `applications`
    ...
    held.check()

They run in one pod, on an additional node that nothing else uses. One container holds a lock with
`chubby lock`. The other runs the conformance drivers, with this machine's language runtimes. All
use the default lease.
"""
import functools
import itertools
import json
import os
import sys

from conformance.clients import CLIENTS
from conformance.scene import Program
from lib.cell import BUILD, TOP

import images
from issuer import API

LANGUAGES = "c", "python", "go", "java"
DEFAULT_LEASE_MS = 12000
NAMESPACE, TAINT = "shop", "holders"


@functools.cache
def prepare():
    """Builds the drivers, and returns their commands."""
    return {language: CLIENTS[language].command(TOP) for language in LANGUAGES}


class Holders:
    def __init__(self, cell, image=images.CURRENT):
        self.cell, self.attempts, self.drivers, self.tokens = cell, itertools.count(), {}, {}
        c = cell.cluster
        node, = c.add_nodes("a", TAINT)
        c.create({"apiVersion": API, "kind": "Certificate",
                  "metadata": {"name": "holder", "namespace": NAMESPACE},
                  "spec": {"secretName": "holder", "usages": ["digital signature", "client auth"],
                           "uris": [f"spiffe://{cell.name}/ns/{NAMESPACE}/holder"],
                           "issuerRef": {"kind": "ClusterIssuer", "name": f"chubby-{cell.name}"}}})
        # The level `restricted` forbids the volumes with the runtimes.
        c.tool("kubectl", "label", "namespace", NAMESPACE, "pod-security.kubernetes.io/enforce-")
        c.create(self.manifest(node.name, image))
        pod, = c.wait_for("the holders' pod", lambda: c.find(NAMESPACE, "app=holders"))
        self.tool, runtimes = pod.containers
        c.wait_for("the tool's lock", lambda: "holding" in self.tool.log() or not self.tool.runs())
        assert self.tool.runs(), self.tool.log()
        for language, command in prepare().items():
            driver = self.drivers[language] = Program(runtimes.command(*command), c.env)
            driver.expect("-", "ready")
            self.tokens[language] = driver.lock("kept", self.path(language))

    def path(self, name):
        return f"/ls/{self.cell.name}/ns/{NAMESPACE}/{name}"

    def manifest(self, node, image):
        shared = {f"host-{i}": path for i, path in enumerate(sorted(
            {"/usr", "/etc", sys.prefix, TOP, BUILD, os.path.expanduser("~/.m2")}))}
        tls = {"name": "tls", "mountPath": "/tls"}
        common = {"envFrom": [{"configMapRef": {"name": f"chubby-{self.cell.name}"}}],
                  "env": [{"name": "CHUBBY_TLS", "value": "/tls"},
                          {"name": "LEASE_MS", "value": str(DEFAULT_LEASE_MS)}],
                  "resources": {"requests": {"cpu": "250m"}}}
        return {
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": "holders", "namespace": NAMESPACE, "labels": {"app": "holders"}},
            "spec": {
                "nodeName": node, "restartPolicy": "Never", "automountServiceAccountToken": False,
                "volumes": [
                    {"name": "tls", "projected": {"sources": [
                        {"secret": {"name": "holder"}},
                        {"secret": {"name": f"chubby-{self.cell.name}-clients-trust",
                                    "optional": True}}]}},
                    *({"name": name, "hostPath": {"path": path}} for name, path in shared.items())],
                "containers": [
                    {**common, "name": "tool", "image": image, "volumeMounts": [tls],
                     "command": ["chubby", "lock", "--timeout", "2m", self.path("tool"), "--",
                                 "sh", "-c", "echo holding; exec sleep infinity"]},
                    {**common, "name": "runtimes", "image": images.CURRENT,
                     "command": ["sleep", "infinity"], "securityContext": {"runAsUser": 0},
                     "volumeMounts": [tls, *({"name": name, "mountPath": path, "readOnly": True}
                                             for name, path in shared.items())]}]}}

    def losses(self):
        """Describes each loss that a holder has reported. This does not send requests."""
        return [*([] if self.tool.runs() else [f"the tool: {self.tool.log()}"]),
                *(language for language, driver in self.drivers.items()
                  if driver.said("kept", "lost") or driver.has_ended)]

    def check_no_loss(self):
        lost = self.losses()
        for language in self.drivers.keys() & lost:
            self.drivers[language].show()
        assert not lost, f"these holders have lost their locks: {lost}"

    def check_sessions(self):
        """Checks that each driver still reaches the cell, and believes that it has its lock."""
        self.check_no_loss()
        for language, driver in self.drivers.items():
            attempt = f"attempt-{next(self.attempts)}"
            driver.lock(attempt, self.path("shared"))
            driver.unlock(attempt)
            assert driver.holds("kept"), language

    def check(self):
        """Also checks that the cell agrees. This starts new clients, which need DNS."""
        self.check_sessions()
        for language, token in self.tokens.items():
            r = self.tool.run("chubby", "who", "--json", "--timeout=1m", self.path(language))
            assert r.returncode == 0, (language, r.stderr)
            found = json.loads(r.stdout)["holders"]
            assert [h["token"] for h in found] == [token], (language, found)
        self.check_no_loss()
