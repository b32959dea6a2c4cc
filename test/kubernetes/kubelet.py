"""Plays the kubelets, the storage and the DNS of a cluster.

Each pod gets a network namespace with a new address. Each container is process 1 of its own, with
its pod's user, in a root that has only the build's programs, BusyBox, this machine's libraries, and
its volumes. Probes, preStop hooks and grace periods apply. No NetworkPolicy is enforced.

Tests inject faults with the attributes of Kubelet, Pod.partition() and ClusterNames.cache().
"""
import contextlib
import itertools
import os
import re
import shlex
import shutil
import signal
import subprocess
import time

from lib import processes
from lib.cell import CHUBBY, CHUBBYD
from lib.names_world import run

from network import ClusterNames
from probes import Probe, fetch, perform, workers
from volumes import Projection, data_of

__all__ = ["Kubelet", "Pod", "fetch"]
# The backoff between restarts is shorter than the real one, which grows from 10 s to 5 minutes.
RESTART_S, RESTART_MAX_S = 1, 8
IMAGE_USER = {"runAsUser": 7401, "runAsGroup": 7401}


class Container:
    def __init__(self, pod, spec, is_init):
        self.pod, self.spec, self.is_init = pod, spec, is_init
        self.is_sidecar = spec.get("restartPolicy") == "Always"
        self.root = f"{pod.directory}/{spec['name']}"
        self.process, self.started_at, self.terminated, self.env = None, 0, False, {}
        self.starts, self.probes, self.hook, self.kill_at = 0, {}, None, None

    def command(self, words):
        """Returns the command that runs these words in a container like this one."""
        pod, root, user = self.pod, self.root, self.pod.user
        programs = pod.kubelet.images.get(self.spec["image"], f"{pod.kubelet.image}/bin")
        mounts = [(programs, "/usr/bin", "ro"), ("/usr/lib", "/usr/lib", "ro"),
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
                       f"--groups={user.get('fsGroup', '')}", root,
                       "/usr/bin/sh", "-c", 'cd "$0" && exec "$@"',
                       self.spec.get("workingDir", "/"), "/usr/bin/env", "-i", "PATH=/usr/bin",
                       *(f"{name}={value}" for name, value in self.env.items()), *words])
        return [*pod.launcher(), "unshare", "--pid", "--fork",
                "--kill-child", f"--mount-proc={root}/proc", "sh", "-ec",
                "\n".join(map(shlex.join, script))]

    def environment(self):
        """Returns the variables, or None while a required ConfigMap or key is missing."""
        def config(reference):
            return data_of(pod.kubelet.cluster, "ConfigMap", pod.namespace, reference["name"]) or {}

        pod, env = self.pod, {}
        for reference in (source["configMapRef"] for source in self.spec.get("envFrom", [])):
            if not config(reference) and not reference.get("optional"):
                return None
            env.update({key: value.decode() for key, value in config(reference).items()})
        fields = {"metadata.name": pod.name, "metadata.namespace": pod.namespace,
                  "status.podIP": pod.address, "spec.nodeName": pod.spec["nodeName"],
                  **{f"metadata.labels['{key}']": value for key, value in pod.labels.items()}}
        for variable in self.spec.get("env", []):
            name, source = variable["name"], variable.get("valueFrom")
            if not source:
                env[name] = variable.get("value", "")
            elif "fieldRef" in source:
                env[name] = fields[source["fieldRef"]["fieldPath"]]
            elif (reference := source["configMapKeyRef"])["key"] in config(reference):
                env[name] = config(reference)[reference["key"]].decode()
            elif not reference.get("optional"):
                return None
        return env

    def start(self):
        spec, env = self.spec, self.environment()
        if env is None:
            return
        self.env, self.terminated, self.hook, self.kill_at = env, False, None, None
        self.probes = {kind: Probe(self, kind) for kind in ("startup", "readiness", "liveness")}
        words = [re.sub(r"\$\$|\$\((\w+)\)",
                        lambda m: self.env.get(m[1], m[0]) if m[1] else "$", word)
                 for word in spec.get("command", ["chubbyd"]) + spec.get("args", [])]
        command = self.command(words)
        with open(f"{self.root}.log", "ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log,
                                            stderr=log)
        self.started_at, self.starts = time.monotonic(), self.starts + 1

    def run(self, *words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE):
        """Is like kubectl exec."""
        return subprocess.run(self.command(words), stdin=stdin, stdout=stdout,
                              stderr=subprocess.PIPE, text=True, timeout=180, check=False)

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
        backoff_s = min(RESTART_S * self.starts, RESTART_MAX_S)
        if self.process is None:
            self.start()
        elif self.runs():
            kind = "liveness" if self.has_started() else "startup"
            if self.kill_at or self.probes[kind].step() is False:
                spec = {**self.pod.spec, **self.spec.get(f"{kind}Probe", {})}
                self.stop(spec["terminationGracePeriodSeconds"])
        elif time.monotonic() > self.started_at + backoff_s and (
                policy == "Always" and (self.is_sidecar or not self.is_init)
                or policy != "Never" and self.process.returncode != 0):
            self.start()

    def stop(self, grace_s):
        """Takes the next step of: the preStop hook, SIGTERM, and SIGKILL after the grace period."""
        self.kill_at = min(self.kill_at or float("inf"), time.monotonic() + grace_s)
        action = self.spec.get("lifecycle", {}).get("preStop")
        if time.monotonic() >= self.kill_at:
            self.signal(signal.SIGKILL)
        elif action and not self.hook:
            self.hook = workers.submit(perform, self, action)
        elif not self.terminated and (not action or self.hook.done()):
            self.terminated = True
            self.signal(signal.SIGTERM)

    def exit_code(self):
        return self.process and self.process.poll()

    def has_started(self):
        return self.runs() and bool(self.probes["startup"].verdict)

    def is_ready(self):
        return self.has_started() and bool(self.probes["readiness"].step())


class Pod:
    def __init__(self, kubelet, thing):
        self.kubelet, self.spec, self.uid = kubelet, thing["spec"], thing["metadata"]["uid"]
        self.name, self.namespace = thing["metadata"]["name"], thing["metadata"]["namespace"]
        self.number = next(kubelet.numbers)
        self.address = str(kubelet.cluster.network.pods[self.number])
        self.labels, self.created_at = thing["metadata"].get("labels", {}), time.monotonic()
        user = {**kubelet.assigned_users.get(self.namespace, {}), **self.spec["securityContext"]}
        self.user = {**({"runAsGroup": 0} if "runAsUser" in user else IMAGE_USER), **user}
        self.directory = f"{kubelet.directory}/{self.number}-{self.namespace}-{self.name}"
        self.path = f"/api/v1/namespaces/{self.namespace}/pods/{self.name}"
        self.containers = [Container(self, spec, key == "initContainers")
                           for key in ("initContainers", "containers")
                           for spec in self.spec.get(key, [])]
        self.volumes, self.network, self.status, self.kill_at = {}, None, None, None
        self.projections, self.refreshed_at = {}, 0

    def mount(self, volume):
        """Returns the directory of a volume, or None while its claim or a secret is missing."""
        c, place = self.kubelet.cluster, f"{self.directory}/volume-{volume['name']}"
        if "persistentVolumeClaim" in volume:
            claim = c.get("v1", "PersistentVolumeClaim", self.namespace,
                          volume["persistentVolumeClaim"]["claimName"])
            if not claim:
                return None
            place = self.kubelet.disk(claim)
        os.makedirs(place, exist_ok=True)
        if any(kind in volume for kind in Projection.KINDS):
            self.projections[place] = Projection(self, volume, place)
            return place if self.projections[place].refresh(0) else None
        if "emptyDir" in volume:
            os.chmod(place, 0o777)
        if "fsGroup" in self.user:
            run("sh", "-ec", 'chgrp -R "$1" "$0"; chmod -R g+rwX "$0"; chmod g+s "$0"', place,
                str(self.user["fsGroup"]))
        return place

    def connect(self):
        self.kubelet.names.node_of[self.address] = self.spec["nodeName"]
        self.network = self.kubelet.cluster.network.attach(self.number)

    def launcher(self):
        """Returns the words that run a command with this pod's network and CPU priority."""
        return ["nice", "-n", str(self.kubelet.niceness),
                "nsenter", f"--net=/proc/{self.network.pid}/ns/net"]

    def partition(self):
        """Drops all packets between this pod and other pods. Probes and DNS still work."""
        self.kubelet.cluster.network.drop(self.address, True)

    def heal(self):
        self.kubelet.cluster.network.drop(self.address, False)

    def step(self):
        kubelet, now = self.kubelet, time.monotonic()
        if self.status and self.status[0] in ("Succeeded", "Failed"):
            return
        if self.network is None:
            if (self.namespace, self.name) in kubelet.blocked or \
                    now < self.created_at + kubelet.start_delay_s:
                return
            for volume in self.spec.get("volumes", []):
                if not self.volumes.get(volume["name"]):
                    self.volumes[volume["name"]] = self.mount(volume)
            if not all(self.volumes.values()):
                return
            self.connect()
        if now > self.refreshed_at + 1:
            self.refreshed_at = now
            for projection in self.projections.values():
                projection.refresh(kubelet.refresh_delay_s)
        for container in self.containers:
            container.keep_running()
            if container.process is None or container.is_init and not self.status and not (
                    container.has_started() if container.is_sidecar
                    else container.exit_code() == 0):
                return
        codes = {c.exit_code() for c in self.containers if not c.is_init}
        policy, phase = self.spec["restartPolicy"], "Running"
        if policy != "Always" and codes == {0}:
            phase = "Succeeded"
        elif policy == "Never" and None not in codes:
            phase = "Failed"
        self.report(phase, self.is_ready())

    def is_ready(self):
        return all([c.is_ready() for c in self.containers if c.is_sidecar or not c.is_init])

    def report(self, phase, is_ready):
        if self.status != (phase, is_ready):
            c, same = self.kubelet.cluster, {"uid": self.uid}
            c.call("PATCH", f"{self.path}/status", {"metadata": same, "status": {
                "phase": phase, "podIP": self.address, "podIPs": [{"ip": self.address}],
                "conditions": [{"type": "Ready", "status": str(is_ready), "lastTransitionTime":
                                time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())}]}})
            self.status = phase, is_ready

    def stop(self, grace_s):
        """Goes on with stopping the pod, its sidecars last. Returns whether it has stopped."""
        self.kill_at = min(self.kill_at or float("inf"), time.monotonic() + grace_s)
        running = [c for c in self.containers if c.runs()]
        for container in [c for c in running if not c.is_sidecar] or running:
            container.stop(self.kill_at - time.monotonic())
        if running and self.status and grace_s:
            self.report(self.status[0], self.is_ready())
        if not running and self.network:
            self.network.kill()
            self.network.wait()
        return not running


class Kubelet:
    def __init__(self, cluster, nodes):
        self.cluster, self.pods, self.stopped = cluster, {}, set()
        self.directory, self.image = f"{cluster.directory}/pods", f"{cluster.directory}/image"
        self.numbers = itertools.count(2)
        # New pods with these pairs of a namespace and a name stay Pending.
        self.blocked = set()
        # A new pod needs this long for its image and its volumes.
        self.start_delay_s = 0
        # A changed Secret or ConfigMap reaches running pods this late. Real kubelets need a minute.
        self.refresh_delay_s = 0
        # The platform gives the pods of these namespaces a default runAsUser and fsGroup.
        self.assigned_users = {}
        # A negative value gives new containers precedence over the control plane.
        self.niceness = 0
        self.images = {}
        os.umask(0o022)
        self.names = ClusterNames(cluster.network.gateway, nodes)
        self.install(f"{self.image}/bin", CHUBBY, CHUBBYD)
        shutil.copytree(self.names.at, f"{self.image}/etc")
        os.chmod(f"{self.image}/etc", 0o755)

    @staticmethod
    def install(directory, *programs):
        os.makedirs(directory)
        for program in *programs, shutil.which("busybox"):
            shutil.copy(program, directory)
        for applet in set(run("busybox", "--list").split()) - set(os.listdir(directory)):
            os.symlink("busybox", f"{directory}/{applet}")

    def add_image(self, name, *programs):
        """Gives an image, such as "chubby:old", these programs instead of those of the build."""
        directory = f"{self.image}/bin-{next(self.numbers)}"
        self.install(directory, *programs)
        self.images[name] = directory

    def disk(self, claim):
        return f"{self.directory}/disk-{claim['metadata']['uid']}"

    def provide(self, claim):
        """Binds a new claim to a volume, and grants a larger size at once."""
        c, meta, size = self.cluster, claim["metadata"], claim["spec"]["resources"]["requests"]
        path = f"/api/v1/namespaces/{meta['namespace']}/persistentvolumeclaims/{meta['name']}"
        if "volumeName" not in claim["spec"]:
            c.create({
                "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": meta["uid"]},
                "spec": {"accessModes": claim["spec"]["accessModes"], "capacity": size,
                         "hostPath": {"path": self.disk(claim)}}})
            c.call("PATCH", path, {
                "metadata": {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}},
                "spec": {"volumeName": meta["uid"]}})
        if claim["status"].get("capacity") != size:
            c.call("PATCH", f"{path}/status", {"status": {"phase": "Bound", "capacity": size}})

    def step(self):
        c = self.cluster
        for claim in c.mirror("v1", "PersistentVolumeClaim").values():
            with c.racing():
                self.provide(claim)
        self.names.update(c.mirror("v1", "Service"),
                          c.mirror("discovery.k8s.io/v1", "EndpointSlice"))
        things = {t["metadata"]["uid"]: t for t in c.mirror("v1", "Pod").values()
                  if "nodeName" in t["spec"]}
        for uid in things.keys() - self.pods.keys():
            self.pods[uid] = Pod(self, things[uid])
        for uid in self.pods.keys() - self.stopped:
            with c.racing():
                self.reconcile(self.pods[uid], things.get(uid, {}).get("metadata"))

    def reconcile(self, pod, meta):
        if meta and "deletionTimestamp" not in meta:
            pod.step()
        elif pod.stop(meta["deletionGracePeriodSeconds"] if meta else 0):
            if meta:
                codes = {c.exit_code() for c in pod.containers if not c.is_init}
                pod.report("Succeeded" if codes == {0} else "Failed", False)
                self.cluster.call("DELETE", pod.path,
                                  {"gracePeriodSeconds": 0, "preconditions": {"uid": pod.uid}})
            self.stopped.add(pod.uid)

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
