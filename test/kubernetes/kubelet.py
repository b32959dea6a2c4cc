"""Plays the kubelets, the storage and the DNS of a cluster.

Each pod gets a network namespace with a new address. Each container is process 1 of its own, with
its pod's user, in a root that has only the build's programs, BusyBox, this machine's libraries, and
its volumes. Of the probes only readiness is played, and no NetworkPolicy is enforced.
"""
import contextlib
import http.client
import itertools
import os
import re
import shlex
import shutil
import signal
import subprocess
import time

from lib import processes
from lib.cell import CHUBBY, CHUBBYD, wait_for
from lib.names_world import Names, run

from issuer import files_of

GATEWAY = "10.77.0.1"
RESTART_S = 1


def fetch(address, port, path):
    """Returns the text of a web page, or None."""
    with contextlib.closing(http.client.HTTPConnection(address, port, timeout=5)) as connection:
        with contextlib.suppress(OSError, http.client.HTTPException):
            connection.request("GET", path)
            answer = connection.getresponse()
            return answer.read().decode() if answer.status == 200 else None
    return None


class Container:
    def __init__(self, pod, spec, is_init):
        self.pod, self.spec, self.is_init = pod, spec, is_init
        self.is_sidecar = spec.get("restartPolicy") == "Always"
        self.root = f"{pod.directory}/{spec['name']}"
        self.process, self.started_at, self.terminated, self.env = None, 0, False, {}

    def command(self, words):
        """Returns the command that runs these words in a container like this one."""
        pod, root, user = self.pod, self.root, self.pod.spec["securityContext"]
        mounts = [(f"{pod.kubelet.image}/bin", "/usr/bin", "ro"), ("/usr/lib", "/usr/lib", "ro"),
                  ("/usr/lib64", "/usr/lib64", "ro"), (f"{pod.kubelet.image}/etc", "/etc", "ro"),
                  ("/dev", "/dev", "ro")]
        for mount in self.spec.get("volumeMounts", []):
            source = os.path.join(pod.volumes[mount["name"]], mount.get("subPath", ""))
            if not os.path.exists(source):
                os.mkdir(source)
                os.chmod(source, os.stat(pod.volumes[mount["name"]]).st_mode)
            mounts.append((source, mount["mountPath"], "ro" if mount.get("readOnly") else "rw"))
        mounts = [mount for mount in mounts if os.path.exists(mount[0])]
        for place in ["/proc", *(mount[1] for mount in mounts)]:
            os.makedirs(root + place, exist_ok=True)
        for name in "bin", "lib", "lib64":
            with contextlib.suppress(FileExistsError):
                os.symlink(f"usr/{name}", f"{root}/{name}")
        script = [["mount", "-o", f"bind,{mode}", source, root + place]
                  for source, place, mode in mounts]
        script.append(["exec", "chroot", f"--userspec={user['runAsUser']}:{user['runAsGroup']}",
                       f"--groups={user['fsGroup']}", root, "/usr/bin/env", "-i", "PATH=/usr/bin",
                       *(f"{name}={value}" for name, value in self.env.items()), *words])
        return ["nsenter", f"--net=/proc/{pod.network.pid}/ns/net", "unshare", "--pid", "--fork",
                "--kill-child", f"--mount-proc={root}/proc", "sh", "-ec",
                "\n".join(map(shlex.join, script))]

    def start(self):
        pod, spec = self.pod, self.spec
        for source in spec.get("envFrom", []):
            self.env.update(pod.kubelet.cluster.get("v1", "ConfigMap", pod.namespace,
                                                    source["configMapRef"]["name"])["data"])
        fields = {"metadata.name": pod.name, "status.podIP": pod.address}
        for variable in spec.get("env", []):
            self.env[variable["name"]] = variable.get("value") or \
                fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]
        words = [re.sub(r"\$\$|\$\((\w+)\)",
                        lambda m: self.env.get(m[1], m[0]) if m[1] else "$", word)
                 for word in spec.get("command", ["chubbyd"]) + spec.get("args", [])]
        command = self.command(words)
        with open(f"{self.root}.log", "ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log,
                                            stderr=log)
        self.started_at = time.monotonic()

    def run(self, *words):
        """Is like kubectl exec."""
        return subprocess.run(self.command(words), stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=180, check=False)

    def log(self):
        with contextlib.suppress(FileNotFoundError):
            with open(f"{self.root}.log", errors="replace") as f:
                return f.read()
        return ""

    def runs(self):
        return self.process is not None and self.process.poll() is None

    def signal(self, number):
        for pid in processes.children(self.process.pid) if self.runs() else []:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def keep_running(self):
        policy = "Always" if self.is_sidecar else self.pod.spec["restartPolicy"]
        if self.process is None:
            self.start()
        elif not self.runs() and time.monotonic() > self.started_at + RESTART_S and (
                policy == "Always" and (self.is_sidecar or not self.is_init)
                or policy != "Never" and self.process.returncode != 0):
            self.start()

    def is_ready(self):
        probe = self.spec.get("readinessProbe", {}).get("httpGet")
        if not self.runs() or not probe:
            return self.runs()
        ports = {port["name"]: port["containerPort"] for port in self.spec.get("ports", [])}
        port = ports.get(probe["port"], probe["port"])
        return fetch(self.pod.address, port, probe["path"]) is not None


class Pod:
    def __init__(self, kubelet, thing):
        self.kubelet, self.spec, self.uid = kubelet, thing["spec"], thing["metadata"]["uid"]
        self.name, self.namespace = thing["metadata"]["name"], thing["metadata"]["namespace"]
        self.number = next(kubelet.numbers)
        self.address = f"10.77.0.{self.number}"
        self.directory = f"{kubelet.directory}/{self.number}-{self.namespace}-{self.name}"
        self.path = f"/api/v1/namespaces/{self.namespace}/pods/{self.name}"
        self.containers = [Container(self, spec, key == "initContainers")
                           for key in ("initContainers", "containers")
                           for spec in self.spec.get(key, [])]
        self.volumes, self.network, self.status, self.kill_at = {}, None, None, None

    def mount(self, volume):
        """Returns the directory of a volume, or None while one of its secrets is missing."""
        c, place = self.kubelet.cluster, f"{self.directory}/volume-{volume['name']}"
        if "persistentVolumeClaim" in volume:
            place = self.kubelet.disk(c.get("v1", "PersistentVolumeClaim", self.namespace,
                                            volume["persistentVolumeClaim"]["claimName"]))
        os.makedirs(place, exist_ok=True)
        secrets = volume.get("projected") or volume.get("secret")
        for source in secrets.get("sources", [volume]) if secrets else []:
            source = source["secret"]
            secret = c.get("v1", "Secret", self.namespace,
                           source.get("name") or source["secretName"])
            if not secret and not source.get("optional"):
                return None
            files = files_of(secret) if secret else {}
            for item in source.get("items", [{"key": key, "path": key} for key in files]):
                path = f"{place}/{item['path']}"
                os.makedirs(os.path.dirname(path), exist_ok=True)
                with open(path, "wb") as f:
                    f.write(files[item["key"]])
                os.chmod(path, secrets["defaultMode"])
        run("chgrp", "-R", str(self.spec["securityContext"]["fsGroup"]), place)
        run("chmod", "-R", "g+rX" if secrets else "g+rwX", place)
        run("chmod", "g+s", place)
        return place

    def connect(self):
        self.network = subprocess.Popen(["unshare", "--net", "sleep", "infinity"])
        pid = self.network.pid
        wait_for("a network", lambda: processes.name_of(pid) == "sleep")
        run("sh", "-ec", f"""
            ip link add pod{self.number} master pods up type veth peer name eth0 netns {pid}
            nsenter --net=/proc/{pid}/ns/net ip -batch - <<END
                link set lo up
                address add {self.address}/24 dev eth0
                link set eth0 up\nEND""")

    def step(self):
        for volume in self.spec["volumes"]:
            if not self.volumes.get(volume["name"]):
                self.volumes[volume["name"]] = self.mount(volume)
        if not all(self.volumes.values()):
            return
        if self.network is None:
            self.connect()
        for container in self.containers:
            container.keep_running()
            if container.is_init and not container.is_sidecar and container.process.poll() != 0:
                return
        codes = {c.process.poll() for c in self.containers if not c.is_init}
        policy, phase = self.spec["restartPolicy"], "Running"
        if policy != "Always" and codes == {0}:
            phase = "Succeeded"
        elif policy == "Never" and None not in codes:
            phase = "Failed"
        self.report(phase, all(c.is_ready() for c in self.containers
                               if c.is_sidecar or not c.is_init))

    def report(self, phase, is_ready):
        if self.status != (phase, is_ready):
            self.kubelet.cluster.call("PATCH", f"{self.path}/status", {"status": {
                "phase": phase, "podIP": self.address, "podIPs": [{"ip": self.address}],
                "conditions": [{"type": "Ready", "status": str(is_ready), "lastTransitionTime":
                                time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())}]}})
            self.status = phase, is_ready

    def stop(self, grace_s):
        """Goes on with stopping the pod, its sidecars last. Returns whether it has stopped."""
        self.kill_at = min(self.kill_at or float("inf"), time.monotonic() + grace_s)
        running = [c for c in self.containers if c.runs()]
        for container in [c for c in running if not c.is_sidecar] or running:
            if not container.terminated and grace_s:
                container.terminated = True
                container.signal(signal.SIGTERM)
        if time.monotonic() >= self.kill_at:
            for container in running:
                container.signal(signal.SIGKILL)
        if not running and self.network:
            self.network.kill()
            self.network.wait()
        return not running


class Kubelet:
    def __init__(self, cluster):
        self.cluster, self.pods, self.stopped = cluster, {}, set()
        self.directory, self.image = f"{cluster.directory}/pods", f"{cluster.directory}/image"
        self.numbers = itertools.count(2)
        os.umask(0o022)
        run("ip", "link", "add", "pods", "address", "02:00:00:00:00:01", "up", "type", "bridge")
        run("ip", "address", "add", f"{GATEWAY}/24", "dev", "pods")
        self.names = Names(GATEWAY)
        os.makedirs(f"{self.image}/bin")
        shutil.copytree(self.names.at, f"{self.image}/etc")
        os.chmod(f"{self.image}/etc", 0o755)
        for program in CHUBBY, CHUBBYD, shutil.which("busybox"):
            shutil.copy(program, f"{self.image}/bin")
        for applet in set(run("busybox", "--list").split()) - {"busybox"}:
            os.symlink("busybox", f"{self.image}/bin/{applet}")

    def disk(self, claim):
        return f"{self.directory}/disk-{claim['metadata']['uid']}"

    def bind(self, claim):
        meta = claim["metadata"]
        self.cluster.create({
            "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": meta["uid"]},
            "spec": {"accessModes": claim["spec"]["accessModes"],
                     "capacity": claim["spec"]["resources"]["requests"],
                     "hostPath": {"path": self.disk(claim)}}})
        path = f"/api/v1/namespaces/{meta['namespace']}/persistentvolumeclaims/{meta['name']}"
        self.cluster.call("PATCH", path, {
            "metadata": {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}},
            "spec": {"volumeName": meta["uid"]}})
        self.cluster.call("PATCH", f"{path}/status", {"status": {"phase": "Bound"}})

    def step(self):
        c = self.cluster
        for claim in c.all("v1", "PersistentVolumeClaim"):
            if "volumeName" not in claim["spec"]:
                self.bind(claim)
        self.names.dns = {
            f"{e['hostname']}.{s['metadata']['labels']['kubernetes.io/service-name']}."
            f"{s['metadata']['namespace']}.svc": e["addresses"][0]
            for s in c.all("discovery.k8s.io/v1", "EndpointSlice") for e in s["endpoints"] or []
            if "hostname" in e and e["conditions"]["ready"]}
        things = {t["metadata"]["uid"]: t for t in c.all("v1", "Pod") if "nodeName" in t["spec"]}
        for uid in things.keys() - self.pods.keys():
            self.pods[uid] = Pod(self, things[uid])
        for uid in self.pods.keys() - self.stopped:
            pod, meta = self.pods[uid], things.get(uid, {}).get("metadata")
            if meta and "deletionTimestamp" not in meta:
                pod.step()
            elif pod.stop(meta["deletionGracePeriodSeconds"] if meta else 0):
                self.stopped.add(uid)
                if meta:
                    pod.report("Succeeded", False)
                    c.call("DELETE", pod.path,
                           {"gracePeriodSeconds": 0, "preconditions": {"uid": uid}})

    def find(self, namespace, label):
        """Returns the pods with this label that have begun to run, and are not being deleted."""
        found = [self.pods.get(thing["metadata"]["uid"])
                 for thing in self.cluster.all("v1", "Pod", namespace, label)
                 if "deletionTimestamp" not in thing["metadata"]]
        return [pod for pod in found if pod and pod.status]

    def show_logs(self):
        for pod in list(self.pods.values()):
            for container in pod.containers:
                print(f"---- {container.root}.log", *container.log().splitlines()[-6:], sep="\n")
