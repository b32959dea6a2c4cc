"""Applications in C, Python, Go and Java that hold locks while a test operates the cell.

    holders.prepare()                 # before cluster(), which has no access to package registries
    held = holders.Holders(cell)      # the chart must list the namespace in `applications`
    ...
    held.check()

Each language has a pod on a different node, whose container holds a lock with `chubby lock`. The
image has no language runtimes, so the language's conformance driver runs beside the container, with
the pod's network, DNS cache, environment and certificate volume. All use the default lease.
"""
import functools
import itertools
import json
import os

from conformance.clients import CLIENTS
from conformance.scene import Program
from lib.cell import TOP

from cluster import NODES
from issuer import API

LANGUAGES = "c", "python", "go", "java"
DEFAULT_LEASE_MS = 12000
# This option of `kubectl drain` leaves the holders on their nodes.
SPARED = "--pod-selector=!holder"


@functools.cache
def prepare(languages=LANGUAGES):
    """Builds the drivers, and returns their commands."""
    return {language: CLIENTS[language].command(TOP) for language in languages}


class Holders:
    def __init__(self, cell, namespace="shop", image="chubby", languages=LANGUAGES):
        self.cell, self.namespace, self.image = cell, namespace, image
        self.attempts, self.pods, self.drivers, self.tokens = itertools.count(), {}, {}, {}
        c = cell.cluster
        c.create({"apiVersion": API, "kind": "Certificate",
                  "metadata": {"name": "holder", "namespace": namespace},
                  "spec": {"secretName": "holder", "usages": ["digital signature", "client auth"],
                           "uris": [f"spiffe://{cell.name}/ns/{namespace}/holder"],
                           "issuerRef": {"kind": "ClusterIssuer", "name": f"chubby-{cell.name}"}}})
        for language, node in zip(languages, list(NODES)[::2]):
            c.create(self.manifest(language, node))
        for language, command in prepare(languages).items():
            self.start(language, command)

    def path(self, name):
        return f"/ls/{self.cell.name}/ns/{self.namespace}/{name}"

    def manifest(self, language, node):
        return {
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": f"holder-{language}", "namespace": self.namespace,
                         "labels": {"holder": language}},
            "spec": {
                "nodeName": node, "restartPolicy": "Never", "automountServiceAccountToken": False,
                "securityContext": {"runAsNonRoot": True, "runAsUser": 1, "runAsGroup": 1,
                                    "fsGroup": 1, "seccompProfile": {"type": "RuntimeDefault"}},
                "volumes": [{"name": "tls", "projected": {"defaultMode": 0o440, "sources": [
                    {"secret": {"name": "holder"}},
                    {"secret": {"name": f"chubby-{self.cell.name}-clients-trust",
                                "optional": True}}]}}],
                "containers": [{
                    "name": "tool", "image": self.image,
                    "command": ["chubby", "lock", "--timeout", "2m", self.path(f"tool-{language}"),
                                "--", "sh", "-c", "echo holding; exec sleep infinity"],
                    "envFrom": [{"configMapRef": {"name": f"chubby-{self.cell.name}"}}],
                    "env": [{"name": "CHUBBY_TLS", "value": "/tls"}],
                    "securityContext": {"allowPrivilegeEscalation": False,
                                        "capabilities": {"drop": ["ALL"]}},
                    "volumeMounts": [{"name": "tls", "mountPath": "/tls"}]}]}}

    def start(self, language, command):
        c = self.cell.cluster
        pod, = c.wait_for(f"the {language} pod",
                          lambda: c.kubelet.find(self.namespace, f"holder={language}"))
        tool, = pod.containers
        c.wait_for("the tool's lock", lambda: "holding" in tool.log() or not tool.runs())
        assert tool.runs(), tool.log()
        driver = Program([*pod.launcher(), *command],
                         {**tool.env, "PATH": os.environ["PATH"], "CHUBBY_TLS": pod.volumes["tls"],
                          "LEASE_MS": str(DEFAULT_LEASE_MS)})
        self.pods[language], self.drivers[language] = pod, driver
        driver.expect("-", "ready")
        self.tokens[language] = driver.lock("kept", self.path(language))

    def losses(self):
        """Describes each loss that a holder has reported. This does not send requests."""
        return [*(f"the tool in {pod.name}: {pod.containers[0].log()}"
                  for pod in self.pods.values() if not pod.containers[0].runs()),
                *(language for language, driver in self.drivers.items()
                  if driver.said("kept", "lost") or driver.has_ended)]

    def check_no_loss(self):
        lost = self.losses()
        for language in self.drivers.keys() & lost:
            self.drivers[language].show()
        assert not lost, f"these holders have lost their locks: {lost}"

    def check(self):
        """Checks that each client still reaches the cell, and that both agree on its first lock."""
        self.check_no_loss()
        for language, driver in self.drivers.items():
            attempt = f"attempt-{next(self.attempts)}"
            driver.lock(attempt, self.path("shared"))
            driver.unlock(attempt)
            assert driver.holds("kept"), language
            r = self.pods[language].containers[0].run(
                "chubby", "who", "--json", "--timeout=1m", self.path(language))
            assert r.returncode == 0, (language, r.stderr)
            found = json.loads(r.stdout)["holders"]
            assert [h["token"] for h in found] == [self.tokens[language]], (language, found)
        self.check_no_loss()
