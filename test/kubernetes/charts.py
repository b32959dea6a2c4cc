"""A cell in a namespace of the cluster, as its administrator sees it."""
import base64
import contextlib
import glob
import json
import os
import shutil
import signal
import subprocess

from lib.cell import CHUBBYD, TOP, is_whole

import images
import manual
from cluster import HANG_S

CHART = f"{TOP}/deploy/helm/chubby"
EXAMPLES = f"{TOP}/deploy/kubernetes/examples"
WAIT = ["--wait", "--wait-for-jobs", f"--timeout={HANG_S}s"]
NO_PERMISSION = 77


def encoded(data):
    return base64.b64encode(data).decode()


class Cell:
    def __init__(self, cluster, namespace, name="berlin", size=3):
        self.cluster, self.namespace, self.name, self.size = cluster, namespace, name, size

    def helm(self, verb, *options, check=True):
        return self.cluster.tool("helm", "-n", self.namespace, verb, "chubby", CHART, *options,
                                 check=check)

    def replicas(self):
        return self.cluster.find(self.namespace, "app=chubby")

    def desk(self, *words):
        pods = self.cluster.wait_for("the desk", lambda: [
            pod for pod in self.cluster.find(self.namespace, "app=chubby-desk")
            if pod.containers[0].runs()])
        return pods[0].containers[0].run(*words)

    def chubby(self, *words):
        r = self.desk("chubby", *words)
        assert r.returncode == 0, (words, r.returncode, r.stdout, r.stderr)
        return r.stdout

    def token(self):
        return int(self.chubby("lock", "--timeout", "2m", f"/ls/{self.name}/counted", "--",
                               "sh", "-c", "echo $CHUBBY_FENCING_TOKEN"))

    def lock(self, path):
        return json.loads(self.chubby("who", "--json", f"/ls/{self.name}/{path}"))

    def peer_addresses(self):
        return [m["peer_address"] for m in json.loads(self.chubby("member", "--json"))]

    def refusal_to_stop(self, pod):
        """Returns why the StatefulSet controller may not delete the pod now, or None."""
        r = self.cluster.tool(
            "kubectl", "-n", self.namespace, "delete", "pod", pod.name, "--dry-run=server",
            "--as=system:serviceaccount:kube-system:statefulset-controller", check=False)
        return r.stderr if r.returncode != 0 else None

    def drain(self, node, timeout_s=HANG_S, check=True):
        """Runs the manual's command. The node stays cordoned until `kubectl uncordon`."""
        command, *_ = manual.commands("docs/kubernetes/rollouts.md", "Drain a node")
        return self.cluster.tool(*command.replace("NODE", node).split(), f"--timeout={timeout_s}s",
                                 check=check)

    def crash(self, pod):
        """Kills a replica and deletes its pod. Its node is cordoned, so the next pod, which needs
        the same local volumes, stays Pending until `kubectl uncordon`."""
        c, pid = self.cluster, pod.containers[0].pid()
        c.tool("kubectl", "cordon", pod.node.name)
        os.kill(pid, signal.SIGSTOP)
        c.call("DELETE", pod.path, {"gracePeriodSeconds": 0})
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
        c.wait_for("the crash", lambda: not pod.containers[0].runs())

    @contextlib.contextmanager
    def losing_data(self, pod):
        """The replica crashes, and afterwards gets a new pod with an empty data volume."""
        c, data = self.cluster, f"{pod.volume('data')}/data"
        self.crash(pod)
        shutil.rmtree(data)
        yield
        c.tool("kubectl", "uncordon", pod.node.name)
        c.wait_for("a new pod", lambda: pod.name in [p.name for p in self.replicas()])
        self.settle()

    def has_rolled(self):
        thing = self.cluster.get("apps/v1", "StatefulSet", self.namespace, "chubby")
        status = thing["status"]
        return status.get("observedGeneration") == thing["metadata"]["generation"] and \
            status.get("updatedReplicas") == status.get("readyReplicas") == self.size and \
            status["currentRevision"] == status["updateRevision"]

    def settle(self):
        """Waits until the rollout and the jobs have finished, and all replicas vote."""
        def all_vote():
            r = self.desk("chubby", "status", "--json")
            return r.returncode == 0 and is_whole(json.loads(r.stdout), self.size)
        c = self.cluster
        c.wait_for("the rollout", self.has_rolled)
        c.wait_for("the setup", lambda: all(job["status"].get("succeeded")
                                            for job in c.all("batch/v1", "Job", self.namespace)))
        c.wait_for("all votes", all_vote)

    def client(self, namespace, name, secret, *command):
        """Starts a pod with the certificate of this secret, and returns it."""
        c = self.cluster
        servers = ",".join(f"chubby-{i}.replicas.{self.namespace}.svc:7401"
                           for i in range(self.size))
        env = {"CHUBBY_CELL": self.name, "CHUBBY_SERVERS": servers, "CHUBBY_TLS": "/tls"}
        c.create({"apiVersion": "v1", "kind": "Pod",
                  "metadata": {"name": name, "namespace": namespace, "labels": {"run": name}},
                  "spec": {
                      "restartPolicy": "Never", "automountServiceAccountToken": False,
                      "securityContext": {"runAsNonRoot": True, "runAsUser": 1, "runAsGroup": 1,
                                          "fsGroup": 1,
                                          "seccompProfile": {"type": "RuntimeDefault"}},
                      "volumes": [{"name": "tls", "projected": {"sources": [
                                      {"secret": {"name": secret}},
                                      {"secret": {"name": f"chubby-{self.name}-clients-trust",
                                                  "optional": True}}]}},
                                  {"name": "tmp", "emptyDir": {}}],
                      "containers": [{
                          "name": name, "image": images.CURRENT, "command": command,
                          "resources": {"requests": {"cpu": "100m"}},
                          "env": [{"name": key, "value": value} for key, value in env.items()],
                          "securityContext": {"allowPrivilegeEscalation": False,
                                              "capabilities": {"drop": ["ALL"]}},
                          "volumeMounts": [{"name": "tls", "mountPath": "/tls"},
                                           {"name": "tmp", "mountPath": "/tmp"}]}]}})
        return c.wait_for(name, lambda: c.find(namespace, f"run={name}"))[0]

    def hold(self, secret):
        pod = self.client(self.namespace, "holder", secret, "chubby", "lock", "--timeout", "2m",
                          "--lease", "30s", f"/ls/{self.name}/held", "--", "sh", "-c",
                          'echo "$CHUBBY_SEQUENCER" >/tmp/new; mv /tmp/new /tmp/held; sleep 9999')
        self.cluster.wait_for("the holder", lambda: os.path.exists(f"{pod.volume('tmp')}/held"))

    def check_holder(self):
        holder = self.cluster.find(self.namespace, "run=holder")[0].containers[0]
        r = holder.run("sh", "-c", 'chubby check "$(cat /tmp/held)"')
        assert r.returncode == 0 and holder.runs(), (r.stdout, r.stderr, holder.log())

    def check_backup(self, *directories):
        """Waits for a backup in one of these."""
        found = self.cluster.wait_for(
            "a backup", lambda: [path for d in directories for path in glob.glob(f"{d}/*.backup")])
        subprocess.run([CHUBBYD, "verify", found[0]], capture_output=True, check=True)
