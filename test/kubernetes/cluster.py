"""A Kubernetes cluster in the test's own network. The API server with its etcd, the controllers,
the scheduler, kube-proxy, helm and kubectl are real. kubelet.py and issuer.py play the rest."""
import contextlib
import http.client
import json
import os
import re
import shutil
import ssl
import subprocess
import tempfile
import threading
import time

from lib import cases, names_world, processes
from lib.cell import BUILD, wait_for
from lib.names_world import run

from issuer import Issuer
from kubelet import Kubelet
from mirror import Mirror
from network import Network, endpoint

TOOLS = os.environ.get("CHUBBY_TEST_KUBERNETES", os.path.join(BUILD, "kubernetes-tools"))
HANG_S = 180
PORT, TOKEN = 6443, "of-the-test"
# That of CronJobs is left out, so that the time of day does not matter.
CONTROLLERS = ("statefulset,deployment,replicaset,job,endpointslice,garbagecollector,"
               "serviceaccount,pvc-protection,disruption,namespace,resourcequota,"
               "ttl-after-finished")
# The zones differ in size, so that replicas are not spread evenly by chance.
NODES = {f"node-{i}": zone for i, zone in enumerate("aaaaabbc")}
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

    def __init__(self, directory, ipv6=False):
        self.directory, self.local = directory, threading.local()
        self.env = {"PATH": os.environ["PATH"], "HOME": directory,
                    "KUBECONFIG": f"{directory}/kubeconfig"}
        self.network, self.mirrors = Network(ipv6), {}
        self.kubelet = Kubelet(self, NODES)
        self.stopped, self.trouble = threading.Event(), None
        self.player = threading.Thread(target=self.play, daemon=True)

    def start(self):
        d, gateway = self.directory, self.network.gateway
        server = f"https://{endpoint(gateway, PORT)}"
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
            "-nodes", "-subj", "/CN=api", "-addext", f"subjectAltName=IP:{gateway}",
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
                   f"--bind-address={gateway}", f"--advertise-address={gateway}",
                   f"--secure-port={PORT}", f"--tls-cert-file={d}/crt",
                   f"--tls-private-key-file={d}/key", f"--token-auth-file={d}/tokens",
                   "--service-account-issuer=test", f"--service-account-key-file={d}/crt",
                   f"--service-account-signing-key-file={d}/key",
                   f"--service-cluster-ip-range={self.network.services}",
                   "--disable-admission-plugins=TaintNodesByCondition")
        wait_for("the API server", self.answers, HANG_S, 0.2)
        for group, kinds in KINDS.items():
            for kind in kinds:
                self.define(group, kind)
        for name, zone in NODES.items():
            self.create({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": {
                "kubernetes.io/hostname": name, "topology.kubernetes.io/zone": zone}},
                "status": {"capacity": {"cpu": "8", "memory": "32Gi", "pods": "100"},
                           "addresses": [{"type": "InternalIP", "address": gateway}]}})
        common = [f"--kubeconfig={d}/kubeconfig", "--leader-elect=false", "--secure-port=0"]
        self.serve("kube-controller-manager", f"--kubeconfig={d}/controllers", *common[1:],
                   f"--controllers={CONTROLLERS}")
        self.serve("kube-scheduler", *common)
        # The zeros keep kube-proxy from changing settings of the machine.
        self.serve("kube-proxy", common[0], "--proxy-mode=iptables", "--hostname-override=node-0",
                   "--conntrack-max-per-core=0", "--conntrack-tcp-timeout-established=0",
                   "--conntrack-tcp-timeout-close-wait=0", "--oom-score-adj=0",
                   "--iptables-localhost-nodeports=false")
        self.namespaces("cert-manager")
        self.player.start()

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

    # ---- the API ---------------------------------------------------------------------------------

    def connect(self, timeout=HANG_S):
        return http.client.HTTPSConnection(
            self.network.gateway, PORT, timeout=timeout,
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

    def drain(self, node, *options, timeout_s=HANG_S, check=True):
        """Runs `kubectl drain`. The node stays cordoned until `kubectl uncordon`."""
        return self.tool("kubectl", "drain", node, "--delete-emptydir-data",
                         f"--timeout={timeout_s}s", *options, check=check)

    def tool(self, *command, text=None, check=True):
        """Runs helm or kubectl."""
        r = subprocess.run(command, env=self.env, input=text or "", capture_output=True, text=True,
                           timeout=2 * HANG_S, check=False)
        assert self.trouble is None, self.trouble
        assert r.returncode == 0 or not check, (command, r.stdout, r.stderr)
        return r

    # ---- the played parts ------------------------------------------------------------------------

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
                self.kubelet.step()
        except Exception as error:
            self.trouble = error
            raise

    def wait_for(self, what, condition):
        def holds():
            assert self.player.is_alive(), self.trouble
            return condition()
        return wait_for(what, holds, HANG_S, 0.2)

    def finish(self, namespace, job):
        self.wait_for(job, lambda: self.get("batch/v1", "Job", namespace, job)["status"].get(
            "succeeded"))


@contextlib.contextmanager
def cluster(ipv6=False):
    """For cases.story(). After a failure it shows the ends of the pods' logs."""
    for program in ("helm", "kubectl", "kube-apiserver", "kube-controller-manager",
                    "kube-scheduler", "kube-proxy"):
        cases.needs(f"{TOOLS}/bin/{program}")
    cases.needs("etcd", "busybox", "openssl", "nsenter", "jq", "iptables")
    cases.needs_root("give pods their users and mounts")
    with names_world.world():
        c = Cluster(tempfile.mkdtemp(prefix="chubby-kubernetes-"), ipv6)
        c.env["PATH"] = f"{TOOLS}/bin:{c.env['PATH']}"
        try:
            c.start()
            yield c
        except Exception:
            c.kubelet.show_logs()
            print(f"the cluster's directory is kept: {c.directory}")
            raise
        finally:
            c.stopped.set()
            if c.player.is_alive():
                c.player.join()
            processes.end_started()
        shutil.rmtree(c.directory)
