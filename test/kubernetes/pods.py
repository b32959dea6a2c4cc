"""What a test sees of a pod: its containers, logs, volumes and web pages."""
from __future__ import annotations

import contextlib
import glob
import http.client
import os
import pathlib
import re
import ssl
import subprocess
import time
from typing import TYPE_CHECKING, Any

from lib import processes

if TYPE_CHECKING:
    from cluster import Cluster

TIMEOUT_S = 5
# This neither presents a certificate nor verifies the pod's.
ANONYMOUS = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
ANONYMOUS.check_hostname, ANONYMOUS.verify_mode = False, ssl.CERT_NONE


def fetch(address: str, port: int, path: str, tls: ssl.SSLContext | None = None) -> str | None:
    """Returns the text of a web page, or None."""
    connection = (http.client.HTTPSConnection(address, port, timeout=TIMEOUT_S, context=tls) if tls
                  else http.client.HTTPConnection(address, port, TIMEOUT_S))
    with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
        connection.request("GET", path)
        answer = connection.getresponse()
        return answer.read().decode() if answer.status == 200 else None
    return None


class Container:
    def __init__(self, pod: Pod, spec: dict[str, Any]) -> None:
        self.pod, self.spec, self.name = pod, spec, spec["name"]

    def status(self) -> dict[str, Any]:
        status = self.pod.status()
        return next((each for key in ("initContainerStatuses", "containerStatuses")
                     for each in status.get(key, []) if each["name"] == self.name), {})

    def pid(self) -> int | None:
        """Returns the host's ID of the container's first process, while that runs."""
        identity = self.status().get("containerID", "none").rpartition("/")[2]
        with contextlib.suppress(OSError):
            members = self.pod.node.cgroups["memory"] / "k8s.io" / identity / "cgroup.procs"
            return next((int(pid) for pid in members.read_text().split()
                         if re.search(r"(?m)^NSpid:.*\t1$", processes.proc(pid, "status"))), None)
        return None

    def runs(self) -> bool:
        return self.pid() is not None

    def signal(self, number: int) -> None:
        pid = self.pid()
        assert pid, f"{self.name} does not run in {self.pod}"
        os.kill(pid, number)

    def command(self, *words: str) -> list[str]:
        return ["kubectl", "-n", self.pod.namespace, "exec", "-i", self.pod.name, "-c", self.name,
                "--", *words]

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        return self.pod.cluster.tool(*self.command(*words), check=False)

    def log(self) -> str:
        """Reads the node's files, which is cheaper than `kubectl logs`. They have the last two runs
        of the container, and disappear with the pod."""
        logs, text = pathlib.Path(self.pod.node.directory, "var/log/pods"), ""
        place = logs / f"{self.pod.namespace}_{self.pod.name}_{self.pod.uid}" / self.name
        for path in sorted(glob.glob(f"{glob.escape(str(place))}/*.log"),
                           key=lambda path: (len(path), path)):
            with contextlib.suppress(FileNotFoundError):
                text += pathlib.Path(path).read_text(errors="replace")
        return re.sub(r"(?m)^\S+ std\w+ [FP] ", "", text)


class Pod:
    """Cluster.pods() returns the same object for a pod each time."""

    def __init__(self, cluster: Cluster, thing: dict[str, Any]) -> None:
        meta = thing["metadata"]
        self.cluster, self.thing, self.spec = cluster, thing, thing["spec"]
        self.name, self.namespace, self.uid = meta["name"], meta["namespace"], meta["uid"]
        self.path = f"/api/v1/namespaces/{self.namespace}/pods/{self.name}"
        self.node = cluster.nodes[self.spec["nodeName"]]
        self.containers = [Container(self, spec) for key in ("initContainers", "containers")
                           for spec in self.spec.get(key, [])]

    def __repr__(self) -> str:
        return f"{self.namespace}/{self.name} on {self.node.name}"

    def update(self, thing: dict[str, Any]) -> None:
        if thing["metadata"]["uid"] == self.uid:
            self.thing = max(self.thing, thing, key=lambda t: int(t["metadata"]["resourceVersion"]))

    def status(self) -> dict[str, Any]:
        self.update(self.cluster.mirror("v1", "Pod").get((self.namespace, self.name), self.thing))
        return dict(self.thing["status"])

    @property
    def address(self) -> str:
        return str(self.status().get("podIP", ""))

    def has_begun(self) -> bool:
        return self.status()["phase"] != "Pending"

    def volume(self, name: str) -> str:
        """Returns the directory in which the test finds a volume."""
        spec, = (volume for volume in self.spec["volumes"] if volume["name"] == name)
        if "persistentVolumeClaim" in spec:
            claim = self.cluster.get("v1", "PersistentVolumeClaim", self.namespace,
                                     spec["persistentVolumeClaim"]["claimName"])
            number = claim["spec"]["volumeName"].rpartition("-")[2]
            return f"{self.node.directory}/var/lib/volumes/{number}"
        kind = "empty-dir" if "emptyDir" in spec else "projected"
        return str(self.node.path(
            f"/var/lib/kubelet/pods/{self.uid}/volumes/kubernetes.io~{kind}/{name}"))

    def refresh_volumes(self) -> None:
        """A kubelet updates mounted Secrets within about a minute, or when their pod changes."""
        with self.cluster.racing():
            self.cluster.call("PATCH", self.path,
                              {"metadata": {"annotations": {"refreshed": str(int(time.time()))}}})

    def partition(self) -> None:
        """Drops all packets between this pod and other pods. Probes and DNS still work."""
        self.node.isolate(self.address, True)

    def heal(self) -> None:
        self.node.isolate(self.address, False)
