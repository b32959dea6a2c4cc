"""The cluster's DNS: two pods of CoreDNS on different nodes, behind one Service."""
from __future__ import annotations

import os
import signal
import socket
import struct
from typing import TYPE_CHECKING

from pods import Pod

if TYPE_CHECKING:
    from cluster import Cluster

LABELS = {"app": "dns"}
COREFILE = """
cluster.local:53 {
    kubernetes cluster.local {
        ttl 30
    }
    %s
}
.:53 {
    template ANY ANY {
        rcode NXDOMAIN
    }
}
"""
# Like NodeLocal DNSCache, this remembers for five seconds that a name does not exist.
CACHE = "cache {\n success 9984 %d %d\n denial 9984 5\n }"


def resolve(server: str, name: str) -> str | None:
    """Returns a name's address in the family of the server's own."""
    family, kind, size = (socket.AF_INET6, 28, 16) if ":" in server else (socket.AF_INET, 1, 4)
    with socket.socket(family, socket.SOCK_DGRAM) as s:
        s.settimeout(30)
        s.sendto(struct.pack(">6H", 1, 0x100, 1, 0, 0, 0) + b"".join(
            bytes([len(label)]) + label.encode() for label in f"{name}.cluster.local.".split("."))
            + struct.pack(">2H", kind, 1), (server, 53))
        answer = s.recv(512)
    return socket.inet_ntop(family, answer[-size:]) if answer[7] else None


class Dns:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.directory = cluster, f"{cluster.directory}/dns"

    def start(self) -> None:
        c, meta = self.cluster, {"name": "dns", "namespace": "kube-system"}
        os.mkdir(self.directory)
        c.write("dns/Corefile", COREFILE % "")
        c.create({"apiVersion": "v1", "kind": "Service", "metadata": meta, "spec": {
            "clusterIP": c.network.name_server, "selector": LABELS,
            "ports": [{"port": 53, "protocol": "UDP"}]}})
        c.create({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": meta, "spec": {
            "replicas": 2, "selector": {"matchLabels": LABELS},
            "template": {"metadata": {"labels": LABELS}, "spec": {
                "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [
                    {"topologyKey": "kubernetes.io/hostname",
                     "labelSelector": {"matchLabels": LABELS}}]}},
                "volumes": [{"name": "settings", "hostPath": {"path": self.directory}}],
                "containers": [{
                    "name": "dns", "image": "dns:local", "args": ["-conf", "/settings/Corefile"],
                    "volumeMounts": [{"name": "settings", "mountPath": "/settings"}],
                    "resources": {"requests": {"cpu": "100m"}},
                    "readinessProbe": {"tcpSocket": {"port": 53}, "periodSeconds": 2}}]}}}})
        self.settle()

    def settle(self) -> list[Pod]:
        """Waits until all pods are ready, and returns them."""
        c = self.cluster
        c.tool("kubectl", "-n", "kube-system", "rollout", "status", "deployment/dns")
        # After a power failure, the status in the API server is stale.
        c.wait_for("the DNS pods", lambda: all(
            pod.containers[0].runs() for pod in c.find("kube-system", "app=dns")))
        return c.find("kube-system", "app=dns")

    def cache(self, seconds: int) -> None:
        """Makes the servers keep each answer for this long, and fills their caches with the current
        addresses of all replicas. 0 seconds removes the caches."""
        c = self.cluster
        c.write("dns/Corefile", COREFILE % (CACHE % (seconds, seconds) if seconds else ""))
        for pod in self.settle():
            server, = pod.containers
            before = server.log().count("Reloading complete")
            server.signal(signal.SIGUSR1)
            c.wait_for("CoreDNS to reload",
                       lambda: server.log().count("Reloading complete") > before)
            for replica in c.find(None, "app=chubby") if seconds else []:
                for domain in "", ".replicas":
                    resolve(pod.address, f"{replica.name}{domain}.{replica.namespace}.svc")
