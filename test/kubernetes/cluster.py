"""A real Kubernetes cluster in the test's own network. Only cert-manager's controller is imitated,
by issuer.py. The control plane runs beside the test, and nodes.py describes the nodes."""
import concurrent.futures
import contextlib
import http.client
import json
import os
import re
import ssl
import subprocess
import threading
import time

from lib import cases
from lib.cell import TOP, wait_for
from lib.names_world import run

import images
import machines
from cluster_dns import Dns
from issuer import Issuer
from machines import HANG_S, TOOLS
from mirror import Mirror
from nodes import CNI, Network, Node, endpoint
from pods import Pod

PORT, TOKEN = 6443, "of-the-test"
# That of CronJobs is left out, so that the time of day does not matter.
CONTROLLERS = "*,-cronjob-controller"
# These definitions have no schemas. test/kubernetes/check has those of cert-manager.
KINDS = {"cert-manager.io": ["Certificate", "CertificateRequest", "Issuer", "ClusterIssuer"],
         "monitoring.coreos.com": ["PodMonitor", "PrometheusRule"]}


class Refused(Exception):
    def __init__(self, status, message):
        super().__init__(f"{status}: {message}")
        self.status = status


def path_of(api_version, kind, namespace=None):
    plural = kind.lower()
    plural = re.sub("y$", "ie", plural) + ("es" if plural.endswith("s") else "s")
    return (f"/{'apis' if '/' in api_version else 'api'}/{api_version}"
            + (f"/namespaces/{namespace}" if namespace else "") + f"/{plural}")


class Cluster:
    credentials = {"Authorization": f"Bearer {TOKEN}"}

    def __init__(self, archives, ipv6):
        self.directory, self.local = machines.ROOM, threading.local()
        self.env = {"PATH": os.environ["PATH"], "HOME": self.directory,
                    "KUBECONFIG": f"{self.directory}/kubeconfig"}
        self.network, self.dns, self.images = Network(ipv6), Dns(self), archives
        self.nodes, self.mirrors, self.known_pods = {}, {}, {}
        self.stopped, self.trouble = threading.Event(), None
        self.player = threading.Thread(target=self.play, daemon=True)

    def start(self, zones):
        os.symlink(f"{TOP}/deploy", f"{self.directory}/deploy")
        self.network.start_router()
        self.start_control_plane()
        self.images = [*self.images, images.pause(self.directory),
                       images.of_program("dns", f"{TOOLS}/bin/coredns", self.directory)]
        self.create({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
                     "metadata": {"name": "local", "annotations": {
                         "storageclass.kubernetes.io/is-default-class": "true"}},
                     "provisioner": "kubernetes.io/no-provisioner", "allowVolumeExpansion": True,
                     "volumeBindingMode": "WaitForFirstConsumer"})
        first, *_ = self.add_nodes(zones)
        # The test reaches Services through the first node.
        run("ip", "route", "add", str(self.network.services), "via", first.address)
        self.namespaces("cert-manager")
        self.player.start()
        self.dns.start()

    def start_control_plane(self):
        d, router = self.directory, self.network.router
        server = f"https://{endpoint(router, PORT)}"
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
            "-nodes", "-subj", "/CN=api",
            "-addext", f"subjectAltName=IP:{router},IP:{self.network.services[1]}",
            "-keyout", f"{d}/key", "-out", f"{d}/crt")
        self.write("tokens", f"{TOKEN},test,1,system:masters\n"
                   "controllers,system:kube-controller-manager,2,system:masters\n")
        for name, token in ("kubeconfig", TOKEN), ("controllers", "controllers"):
            self.write(name, json.dumps({
                "apiVersion": "v1", "kind": "Config", "current-context": "test",
                "clusters": [{"name": "test", "cluster": {"server": server,
                                                          "certificate-authority": f"{d}/crt"}}],
                "users": [{"name": "test", "user": {"token": token}}],
                "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
        self.serve("etcd", f"--data-dir={d}/etcd", "--unsafe-no-fsync",
                   "--listen-client-urls=http://127.0.0.1:2379",
                   "--advertise-client-urls=http://127.0.0.1:2379")
        self.serve("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379",
                   f"--bind-address={router}", f"--advertise-address={router}",
                   f"--secure-port={PORT}", f"--tls-cert-file={d}/crt",
                   f"--tls-private-key-file={d}/key", f"--token-auth-file={d}/tokens",
                   "--service-account-issuer=test", f"--service-account-key-file={d}/crt",
                   f"--service-account-signing-key-file={d}/key",
                   f"--service-cluster-ip-range={self.network.services}",
                   "--kubelet-preferred-address-types=InternalIP",
                   "--feature-gates=MutatingAdmissionPolicy=true",
                   "--runtime-config=admissionregistration.k8s.io/v1beta1=true")
        wait_for("the API server", self.answers, HANG_S, 0.2)
        for group, kinds in KINDS.items():
            for kind in kinds:
                self.define(group, kind)
        common = ["--leader-elect=false", "--secure-port=0"]
        self.serve("kube-controller-manager", f"--kubeconfig={d}/controllers", *common,
                   f"--controllers={CONTROLLERS}", "--use-service-account-credentials",
                   f"--root-ca-file={d}/crt", f"--service-account-private-key-file={d}/key",
                   f"--flex-volume-plugin-dir={d}/flex")
        self.serve("kube-scheduler", f"--kubeconfig={d}/kubeconfig", *common)

    def add_nodes(self, zones, taint=""):
        """Adds a node for each letter, which names its zone. Returns them when they are ready."""
        added = [Node(self, number, zone, taint)
                 for number, zone in enumerate(zones, len(self.nodes))]
        self.nodes.update({node.name: node for node in added})
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(Node.boot, added))
        for node in added:
            for volume in node.volumes():
                self.create(volume)

        def is_usable(node):
            thing = self.get("v1", "Node", None, node.name)
            return thing and all(t["key"] == taint for t in thing["spec"].get("taints", []))
        wait_for("the nodes", lambda: all(map(is_usable, added)), HANG_S, 0.2)
        return added

    def write(self, name, text):
        with open(os.open(f"{self.directory}/{name}", os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600),
                  "w", encoding="utf-8") as f:
            f.write(text)
        return f"{self.directory}/{name}"

    def serve(self, *command):
        with open(f"{self.directory}/{command[0]}.log", "wb") as log:
            subprocess.Popen(command, env={**self.env, "GOGC": "200"}, stdout=log, stderr=log)

    def answers(self):
        with contextlib.suppress(OSError, Refused):
            return self.call("GET", "/readyz")
        self.local.connection = None

    def define(self, group, kind):
        plural = kind.lower() + "s"
        self.create({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": f"{plural}.{group}"},
            "spec": {"group": group, "names": {"kind": kind, "plural": plural},
                     "scope": "Cluster" if kind == "ClusterIssuer" else "Namespaced",
                     "versions": [{"name": "v1", "served": True, "storage": True, "schema": {
                         "openAPIV3Schema": {"type": "object",
                                             "x-kubernetes-preserve-unknown-fields": True}}}]}})

        def is_served():
            with contextlib.suppress(Refused):
                return self.call("GET", f"/apis/{group}/v1/{plural}")
        wait_for(kind, is_served, HANG_S)

    def namespaces(self, *names):
        """Makes them. They admit only pods of the security level `restricted`."""
        for name in names:
            self.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {
                "name": name, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
            wait_for("its account", lambda: self.get("v1", "ServiceAccount", name, "default"),
                     HANG_S)

    # ---- the API ---------------------------------------------------------------------------------

    def connect(self, timeout=HANG_S):
        return http.client.HTTPSConnection(
            self.network.router, PORT, timeout=timeout,
            context=ssl.create_default_context(cafile=f"{self.directory}/crt"))

    def call(self, method, path, body=None, user=None):
        headers = {**self.credentials, "Content-Type":
                   "application/merge-patch+json" if method == "PATCH" else "application/json"}
        if user:
            headers["Impersonate-User"] = user
        for is_last in False, True:  # The server closes connections that are idle.
            if not getattr(self.local, "connection", None):
                self.local.connection = self.connect()
            try:
                self.local.connection.request(method, path, body and json.dumps(body), headers)
                answer = self.local.connection.getresponse()
                break
            except (ConnectionError, ssl.SSLEOFError, ssl.SSLZeroReturnError):
                self.local.connection = None
                if is_last:
                    raise
        text = answer.read().decode()
        if answer.status >= 300:
            raise Refused(answer.status, text)
        return json.loads(text) if text.startswith("{") else text

    def create(self, thing, query="", user=None):
        path = path_of(thing["apiVersion"], thing["kind"], thing["metadata"].get("namespace"))
        return self.call("POST", path + query, thing, user)

    def all(self, api_version, kind, namespace=None, label=""):
        path = path_of(api_version, kind, namespace)
        return self.call("GET", f"{path}?labelSelector={label}")["items"]

    def get(self, api_version, kind, namespace, name):
        """Returns None if there is no such object."""
        try:
            return self.call("GET", f"{path_of(api_version, kind, namespace)}/{name}")
        except Refused as refusal:
            if refusal.status != 404:
                raise
            return None

    def mirror(self, api_version, kind):
        """Returns all objects by namespace and name, without a request. They can be a little old,
        and must not be modified."""
        if kind not in self.mirrors:
            self.mirrors[kind] = Mirror(self, path_of(api_version, kind))
        return self.mirrors[kind].things

    @staticmethod
    @contextlib.contextmanager
    def racing():
        """Ignores a refusal that means that an object has changed meanwhile."""
        try:
            yield
        except Refused as refusal:
            if refusal.status not in (404, 409) and not re.search(
                    "metadata.uid|NamespaceTerminating", str(refusal)):
                raise

    def tool(self, *command, text=None, check=True):
        """Runs a command, such as helm or kubectl, as the cluster's administrator."""
        r = subprocess.run(command, env=self.env, input=text or "", capture_output=True, text=True,
                           timeout=2 * HANG_S, check=False)
        assert self.trouble is None, self.trouble
        assert r.returncode == 0 or not check, (command, r.stdout, r.stderr)
        return r

    def shell(self, script):
        """Runs commands of the manual, in a scratch directory that has the tree's `deploy`."""
        return self.tool("env", "-C", self.directory, "sh", "-ec", script)

    # ---- pods ------------------------------------------------------------------------------------

    def pods(self, namespace=None, label=""):
        """Returns the pods that have a node, including those that are starting or terminating."""
        found = []
        for thing in self.all("v1", "Pod", namespace, label):
            if "nodeName" in thing["spec"]:
                found.append(self.known_pods.setdefault(thing["metadata"]["uid"], Pod(self, thing)))
                found[-1].update(thing)
        return found

    def find(self, namespace, label):
        """Returns the pods with this label that have begun to run, and are not being deleted."""
        return [pod for pod in self.pods(namespace, label)
                if pod.has_begun() and "deletionTimestamp" not in pod.thing["metadata"]]

    def show(self):
        """Prints what is needed to understand a failure."""
        for words in "get nodes,pods -A -o wide", "events -A --types=Warning":
            r = subprocess.run(["kubectl", "--request-timeout=30s", *words.split()], env=self.env,
                               capture_output=True, text=True, check=False)
            print(*(r.stdout + r.stderr).splitlines()[-40:], sep="\n")
        with contextlib.suppress(OSError, Refused):
            for container in (each for pod in self.pods() for each in pod.containers):
                print(f"---- {container.pod}: {container.name}",
                      *container.log().splitlines()[-10:], sep="\n")
        print(run("find", self.directory, "-maxdepth", "2", "-name", "*.log",
                  "-exec", "tail", "-n", "2", "{}", "+"))

    # ---- cert-manager, and waiting ---------------------------------------------------------------

    def play(self):
        issuer, seen, due = Issuer(self), None, 0
        try:
            while not self.stopped.wait(0.1):
                # The issuer sends requests, so it runs seldom while its objects do not change.
                now = self.mirror("cert-manager.io/v1", "Certificate"), self.mirror("v1", "Secret")
                if now != seen or time.monotonic() > due:
                    with self.racing():
                        issuer.step()
                    seen, due = now, time.monotonic() + 2
        except Exception as error:
            self.trouble = error
            raise

    def wait_for(self, what, condition, interval_s=0.5):
        def holds():
            assert self.player.is_alive(), self.trouble
            return condition()
        return wait_for(what, holds, HANG_S, interval_s)

    def finish(self, namespace, job):
        self.wait_for(job, lambda: self.get("batch/v1", "Job", namespace, job)["status"].get(
            "succeeded"))


@contextlib.contextmanager
def cluster(zones="abc", ipv6=False, has_old_image=False):
    """For cases.story(). Each letter of `zones` is a node in that zone. The nodes have the image of
    this tree, and on request that of an earlier release; see images.py."""
    machines.needs("helm", "kubectl", "kube-apiserver", "kube-controller-manager", "kube-scheduler",
                   "kube-proxy", "kubelet", "containerd", "coredns")
    cases.needs("etcd", "runc", f"{CNI}/bridge", "openssl", "jq", "iptables")
    if not os.path.exists("/proc/sys/net/bridge"):
        raise cases.Missing("kube-proxy needs a kernel module: run `modprobe br_netfilter`")
    # The current image is imported last, because both may have the same version.
    archives = [*([images.released()] if has_old_image else []), images.current()]
    with machines.world():
        c, began = Cluster(archives, ipv6), time.monotonic()
        try:
            c.start(zones)
            print(f"the cluster is ready after {time.monotonic() - began:.0f} s")
            yield c
        except Exception:
            c.show()
            raise
        finally:
            c.stopped.set()
            if c.player.is_alive():
                c.player.join()
