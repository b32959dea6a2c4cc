"""deploy/helm/chubby and the examples of deploy/kubernetes, in the cluster of cluster.py: the life
of one cell, from empty volumes to a second installation."""
import base64
import contextlib
import functools
import glob
import json
import os
import re
import signal
import socket
import ssl
import subprocess
import time

import yaml

from lib import cases
from lib.cases import case
from lib.cell import TOP
from lib.zookeeper_wire import Client, Closed

import charts
from charts import CHART, EXAMPLES, Cell
from cluster import Refused, cluster
from issuer import ACCOUNT, API
from pods import ANONYMOUS, fetch

# One zone has two nodes, so that replicas are not spread evenly by chance.
cases.story(functools.partial(cluster, "aabc"))
APPLICATIONS = ["--set", "applications={shop,shop-2}", "--set", "minReadySeconds=1"]
ISSUER = {"kind": "ClusterIssuer", "name": "chubby-berlin"}
BEARER = "0123456789abcdef0123456789abcdef"
tokens = []


def read(path):
    with open(path, encoding="utf-8") as f:
        return f.read()


def certificate(namespace, name="client", **changes):
    return {"apiVersion": API, "kind": "Certificate",
            "metadata": {"name": name, "namespace": namespace},
            "spec": {"secretName": name, "uris": [f"spiffe://berlin/ns/{namespace}/{name}"],
                     "usages": ["digital signature", "client auth"], "issuerRef": ISSUER,
                     **changes}}


def refusal(c, thing, user=None):
    """Returns why the policy refuses the object, or None if the API server admits it."""
    try:
        c.create(thing, "?dryRun=All", user)
    except Refused as refused:
        assert "ValidatingAdmissionPolicy" in str(refused), refused
        return str(refused)
    return None


def endpoints(c, namespace, service):
    """Returns the addresses and ports to which a Service leads."""
    slices = c.all("discovery.k8s.io/v1", "EndpointSlice", namespace,
                   f"kubernetes.io/service-name={service}")
    return [(e["addresses"][0], s["ports"][0]["port"]) for s in slices
            for e in s["endpoints"] or [] if e["conditions"]["ready"]]


def scraped(c, name):
    """Returns the address, the port and the metrics of each pod of a PodMonitor."""
    def scrape(pod):
        port, = (p["containerPort"] for p in pod.containers[0].spec["ports"]
                 if p["name"] == monitor["podMetricsEndpoints"][0]["port"])
        metrics = c.wait_for("metrics", lambda: fetch(pod.address, port, "/metrics"))
        return pod.address, port, metrics

    monitor = c.get("monitoring.coreos.com/v1", "PodMonitor", "locks", name)["spec"]
    return [scrape(pod)
            for pod in c.find("locks", "app=" + monitor["selector"]["matchLabels"]["app"])]


def tokens_grow(cell):
    tokens.append(cell.token())
    assert tokens == sorted(set(tokens)), cases.violated(tokens)


@case
def sources(c):
    """the chart passes `helm lint`, has the tree's version, and what is made of it is current"""
    c.tool("helm", "lint", "--strict", CHART, *APPLICATIONS)
    c.tool(f"{TOP}/deploy/helm/render", "--check")
    version = re.search(r"version: '(.*)'", read(f"{TOP}/meson.build"))[1]
    chart = yaml.safe_load(read(f"{CHART}/Chart.yaml"))
    assert chart["version"] == chart["appVersion"] == version, chart
    for path in glob.glob(f"{EXAMPLES}/*.yaml"):
        assert set(re.findall(r"image: (.*)", read(path))) == {f"chubby:{version}"}, path
    for wrong in ("replicas=4", "replica=3", "cell=a'b", "applications={a;b}",
                  "backups.every=often", "gateway.replicas=0"):
        r = c.tool("helm", "template", CHART, "--set", wrong, check=False)
        assert r.returncode != 0 and "schema" in r.stderr, (wrong, r)


@case
def options(c):
    """the API server accepts what the chart makes of the values that the other cases leave alone"""
    c.namespaces("options")
    values = c.write("values.json", json.dumps({
        "replicas": 7, "image": {"pullSecrets": ["registry"]}, "storage": {"class": "fast"},
        "backups": {"enabled": False}, "spread": {"nodes": "preferred"}, "desk": {"enabled": False},
        "nodeSelector": {"disk": "fast"}, "tolerations": [{"operator": "Exists"}],
        "priorityClassName": "high", "podAnnotations": {"a": "b"},
        "settings": {"log-level": "debug"}, "gateway": {"enabled": True},
        "networkPolicy": {"metricsFrom": [], "clientsFrom": [{"podSelector": {}}]}}))
    text = c.tool("helm", "-n", "options", "template", CHART, "--values", values).stdout
    c.tool("kubectl", "create", "--dry-run=server", "--validate=strict", "-f", "-", text=text)


@case
def asked_before(c):
    """the chart is not installed while an unchecked certificate waits for its issuer"""
    c.namespaces("locks", "shop", "shop-2", "stranger")
    c.create(certificate("stranger", uris=["spiffe://berlin/administrator/early"]))
    r = Cell(c, "locks").helm("install", *APPLICATIONS, check=False)
    assert r.returncode != 0 and "stranger/client" in r.stderr, r
    c.call("DELETE", f"/apis/{API}/namespaces/stranger/certificates/client")


@case
def install(c):
    """`helm install --wait` leads from empty volumes to a lock, with a replica in each zone"""
    cell, began = Cell(c, "locks"), time.monotonic()
    cell.helm("install", *APPLICATIONS, *charts.WAIT)
    tokens_grow(cell)
    print(f"a lock after {time.monotonic() - began:.1f} s")
    cases.within(30, time.monotonic() - began, "the way to a lock")
    assert sorted(pod.node.zone for pod in cell.replicas()) == ["a", "b", "c"]
    c.tool("helm", "-n", "locks", "test", "chubby")
    assert "digest" in cell.chubby("backup", "before-upgrade.backup")


@case
def monitoring(c):
    """the PodMonitor's port has metrics but no status page; the rules are those of alerts.yml"""
    pods = scraped(c, "chubby")
    assert len(pods) == 3, pods
    for address, port, metrics in pods:
        assert "chubby_is_master" in metrics and fetch(address, port, "/status.json") is None
    with subprocess.Popen(["kubectl", "-n", "locks", "port-forward", "chubby-0", "17601:7601"],
                          env=c.env, stdout=subprocess.PIPE) as forwarder:
        forwarder.stdout.readline()
        forwarded = fetch("127.0.0.1", 17601, "/status.json")
        forwarder.terminate()
    assert json.loads(forwarded)["certificates"]["peer_left_s"] > 0
    *groups, targets = \
        c.get("monitoring.coreos.com/v1", "PrometheusRule", "locks", "chubby")["spec"]["groups"]
    assert {"groups": groups} == yaml.safe_load(read(f"{TOP}/deploy/monitoring/alerts.yml"))
    assert targets["rules"] == [{"record": "chubby:targets:expected", "expr": "vector(3)",
                                 "labels": {"job": "chubby", "cell": "berlin"}}], targets


@case
def names(c):
    """a namespace gets a certificate only if it is listed, and only for a client of its own"""
    c.wait_for("the policy", lambda: refusal(c, certificate("stranger")))
    assert not refusal(c, certificate("shop"))
    assert not refusal(c, certificate("stranger", issuerRef={"name": "chubby-berlin"}))
    own = "spiffe://berlin/ns/shop/a"
    for uris in (["spiffe://berlin/administrator/a"], ["spiffe://berlin/replica/1"], [],
                 ["spiffe://berlin/client/a"], ["spiffe://berlin/ns/shop-2/a"],
                 ["spiffe://tokyo/ns/shop/a"], [own + "/../../shop-2/a"], [own + "\n"],
                 [own, "spiffe://berlin/administrator/a"]):
        assert "uris must be" in refusal(c, certificate("shop", uris=uris)), uris
    for change in ({"isCA": True}, {"dnsNames": ["chubby-0.replicas.locks.svc"]},
                   {"commonName": "a"}, {"usages": ["client auth", "server auth"]}, {"usages": []}):
        assert refusal(c, certificate("shop", **change)), change
    request = dict(certificate("shop"), kind="CertificateRequest", spec={"issuerRef": ISSUER})
    assert "only cert-manager" in refusal(c, request) and not refusal(c, request, ACCOUNT)
    text = c.tool("openssl", "req", "-new", "-key", f"{c.directory}/key", "-subj", "/CN=a").stdout
    assert "only cert-manager" in refusal(c, {
        "apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest",
        "metadata": {"name": "a"},
        "spec": {"signerName": "clusterissuers.cert-manager.io/chubby-berlin",
                 "usages": ["client auth"], "request": charts.encoded(text.encode())}})
    c.create(certificate("shop"))
    r = c.tool("kubectl", "-n", "shop", "patch", "certificate", "client", "--type=merge", "-p",
               json.dumps({"spec": {"uris": ["spiffe://berlin/administrator/a"]}}), check=False)
    assert r.returncode != 0 and "uris must be" in r.stderr, r


@case
def rights(c):
    """a namespace's certificate opens its own directory, but no other node, and no method of an
    administrator"""
    cell, root = Cell(c, "locks"), "/ls/berlin"
    c.create(certificate("shop-2"))
    pods = [cell.client(namespace, "client", "client", "sleep", "infinity")
            for namespace in ("shop", "shop-2")]
    shop, other = (pod.containers[0] for pod in pods)
    for client, own in (shop, f"{root}/ns/shop/file"), (other, f"{root}/ns/shop-2/file"):
        r = client.run("sh", "-ec", f"chubby put {own} text; chubby lock {own} -- chubby cat {own}")
        assert r.returncode == 0 and "text" in r.stdout, r
    theirs = f"{root}/ns/shop-2"
    for words in (f"cat {theirs}/file", f"put {theirs}/file x", f"lock --try {theirs}/file -- true",
                  f"rm {theirs}/file", f"put {theirs}/new x", f"ls {theirs}", f"who {theirs}/file",
                  f"mkdir {root}/ns/next", f"put {root}/new x", f"put {root}/acl/ns-shop-2 x",
                  f"put {root}/acl/administer spiffe://berlin/ns/shop/client",
                  *(f"acl set {root}{path} --write ns-shop"
                    for path in ("", "/acl", "/acl/ns-shop-2", "/ns", "/ns/shop-2")),
                  "backup /tmp/backup", "sessions", "member remove 3", "handover"):
        r = shop.run("chubby", *words.split())
        assert r.returncode == charts.NO_PERMISSION, (words, r.returncode, r.stdout, r.stderr)


def check_http(c, files):
    """Claims a lock at one gateway behind the Service `claims`, and releases it at the other."""
    def status(end, method, target, secret=BEARER):
        return subprocess.check_output(
            ["curl", "-sS", "--noproxy", "*", "-o", os.devnull, "-w", "%{http_code}", "-X", method,
             "--cacert", f"{files}/ca.crt", "--connect-to", f"::{end[0]}:{end[1]}", "--retry", "5",
             "--oauth2-bearer", secret, f"https://claims.locks.svc:7480/v1/claims{target}"],
            text=True, timeout=2 * cases.HANG_S)

    first, second = c.wait_for("two HTTP gateways", lambda: (
        len(ends := endpoints(c, "locks", "claims")) == 2 and ends))
    path = "/ls/berlin/claims/deploy"
    assert status(first, "PUT", f"{path}?id=1&for=1h", secret="0" * 32) == "401"
    assert status(first, "PUT", "/ls/berlin/gateway/deploy?id=1&for=1h") == "403"
    assert status(first, "PUT", f"{path}?id=1&for=1h") == "200"
    assert status(second, "PUT", f"{path}?id=2&for=1h") == "409"
    assert status(second, "DELETE", f"{path}?id=1") == "200"
    assert status(first, "PATCH", f"{path}?id=1&for=1h") == "410"


@case
def gateways(c):
    """the Service `zookeeper` leads to two gateways, which need a certificate; an application
    reaches the znodes only through them; a session outlasts a rollout to plaintext; they also
    serve the HTTP API"""
    def deploy(values):
        cell.helm("upgrade", *APPLICATIONS, "--set", f"gateway.enabled=true,{values}", *charts.WAIT)
        return c.wait_for("two gateways behind the Service", serving)

    def serving():
        pods = c.find("locks", "app=chubby-gateway")
        ends = endpoints(c, "locks", "zookeeper")
        return len(ends) == 2 and {a for a, _ in ends} == {pod.address for pod in pods} and \
            [f"{address}:{port}" for address, port in ends]

    cell, files = Cell(c, "locks"), c.find("shop", "run=client")[0].volume("tls")
    assert not c.all("v1", "Pod", "locks", "app=chubby-gateway")
    c.tool("kubectl", "-n", "locks", "create", "secret", "generic", "http-secrets",
           f"--from-literal=secrets=ci /ls/berlin/claims {BEARER}")
    first, second = deploy("gateway.settings.max-session-timeout=2m,"
                           "gateway.httpSecret=http-secrets")
    check_http(c, files)
    tls = ssl.create_default_context(cafile=f"{files}/ca.crt")
    tls.check_hostname = False  # The test connects to each pod by its address.
    with contextlib.suppress(Closed, ssl.SSLError), Client(first, tls=tls):
        raise AssertionError("a client without a certificate was served")
    tls.load_cert_chain(f"{files}/tls.crt", f"{files}/tls.key")
    with Client(first, 120000, tls=tls) as owner, Client(second, tls=tls) as reader:
        assert ("DNS", "zookeeper.locks.svc") in owner.socket.getpeercert()["subjectAltName"]
        assert ("DNS", "zookeeper.locks.svc.cluster.local") in \
            owner.socket.getpeercert()["subjectAltName"]
        assert owner.timeout_ms == 120000
        owner.create("/owner", b"shop", flags=1)
        assert reader.get("/owner")[0] == b"shop"
    path = "/ls/berlin/gateway/zookeeper/owner"
    assert cell.chubby("cat", path) == "shop"
    r = c.find("shop", "run=client")[0].containers[0].run("chubby", "cat", path)
    assert r.returncode == charts.NO_PERMISSION, r
    assert "chubby_gateway_ready 1" in scraped(c, "chubby-gateway")[0][2]

    first, _ = deploy("gateway.tls=false")
    with Client(first, resumes=owner) as again:
        assert again.get("/owner")[1].owner == owner.session


@case
def cronjob(c):
    """of three jobs of the example's CronJob, two of them at once, one runs the command"""
    c.tool("kubectl", "apply", "-f", f"{EXAMPLES}/cronjob.yaml", "-f", f"{EXAMPLES}/leader.yaml")
    template = c.get("batch/v1", "CronJob", "shop", "report")["spec"]["jobTemplate"]
    logs = ""
    for jobs in ["first", "second"], ["third"]:
        for name in jobs:
            c.create({"apiVersion": "batch/v1", "kind": "Job", "spec": template["spec"],
                      "metadata": {"name": name, "namespace": "shop"}})
        for name in jobs:
            c.finish("shop", name)
            logs += c.find("shop", f"job-name={name}")[0].containers[-1].log()
    runs = len(re.findall(r"(?m)^reporting with token \d+$", logs))
    assert runs <= 1, cases.violated(logs)
    assert runs == 1, logs


@case
def leader(c):
    """the example's Service leads to the one pod whose program leads; a warm standby takes over
    with a larger token, and only a request in progress fails; a broken version leaves the leader
    alone; a rollout replaces all pods; a killed leader is reported dead; a program learns that its
    lead is lost"""
    def pods():
        return c.find("shop", "app=billing")

    def leading(old=()):
        answers = {fetch(*end, "/") for end in [service, *endpoints(c, "shop", "billing")]}
        for pod in pods():
            said = re.findall(r"leading with token (\d+)\n", pod.containers[-1].log())
            if said and pod not in old and answers == {f"billing in {pod.name}\n"}:
                assert [p for p in pods() if fetch(p.address, 4040, "/token")] == [pod]
                return pod, int(said[-1])
        return None

    def deploy(script):
        c.tool("kubectl", "-n", "shop", "patch", "deployment", "billing", "-p", json.dumps({
            "spec": {"template": {"spec": {
                "containers": [{"name": "billing", "args": [script]}]}}}}))

    def standbys(leader):
        c.wait_for("standbys", lambda: sum("standing by" in pod.containers[-1].log()
                                           for pod in pods() if pod is not leader) == 2)
        c.wait_for("candidates", lambda: len(cell.lock("ns/shop/billing")["waiters"]) == 2)
        return {pod: pod.containers[-1].pid() for pod in pods()}

    def failures_until_stopped(pod):
        answers, slowest_s = [], 0
        while any(container.runs() for container in pod.containers):
            began = time.monotonic()
            answers.append(fetch(*service, "/"))
            slowest_s = max(slowest_s, time.monotonic() - began)
            time.sleep(0.05)
        print(f"{answers.count(None)} of {len(answers)} requests failed while the leader stopped; "
              f"the slowest took {slowest_s:.2f} s")
        assert answers
        return answers.count(None)

    cell = Cell(c, "locks")
    service = c.get("v1", "Service", "shop", "billing")["spec"]["clusterIP"], 80
    first, token = c.wait_for("a leader", leading)
    warm = standbys(first)
    c.call("DELETE", first.path)
    failures = failures_until_stopped(first)
    second, later = c.wait_for("the next leader", lambda: leading([first]))
    assert later > token, cases.violated((token, later))
    cases.assert_timely(failures <= 1, f"{failures} requests failed while the leader stopped")
    assert warm[second] == second.containers[-1].pid()

    old = standbys(second)
    program = second.containers[-1].spec["args"][0]
    deploy("exit 1")
    c.wait_for("restarts", lambda: 3 == sum(
        pod.containers[-1].status()["restartCount"] > 1 for pod in pods()))
    assert set(old) < set(pods()) and c.wait_for("the leader", leading) == (second, later)
    deploy(f"{program}# The next version.")
    c.tool("kubectl", "-n", "shop", "rollout", "status", "deployment/billing")
    third, last = c.wait_for("a leader after the rollout", lambda: leading(old))
    assert last > later, cases.violated((later, last))
    assert not set(old) & set(pods())

    standbys(third)
    killed_ms = time.time() * 1000
    next(each for each in third.containers if each.name == "elect").signal(signal.SIGKILL)
    fourth, newest = c.wait_for("a leader after the crash", lambda: leading([third]))
    history = json.loads(cell.chubby("history", "--json", "/ls/berlin/ns/shop/billing"))
    holds = {int(hold["token"]): hold for hold in history["holds"]}
    assert newest > last, cases.violated(history)
    assert holds[last]["end"] == "died", history
    took_ms = holds[newest]["since_unix_ms"] - killed_ms
    print(f"the next leader was elected {took_ms:.0f} ms after the kill")
    cases.within(1, took_ms / 1000, "the takeover")

    cell.chubby("revoke", "--yes", "/ls/berlin/ns/shop/billing")
    c.wait_for("the end of the lead", lambda: fourth.containers[-1].log().endswith("standing by\n"))
    c.call("DELETE", "/apis/apps/v1/namespaces/shop/deployments/billing")


@case
def upgrade(c):
    """an upgrade replaces each replica by one with another address, and a holder keeps its lock"""
    cell = Cell(c, "locks")
    cell.hold("chubby-administrator")
    cell.chubby("put", "/ls/berlin/acl/look", "spiffe://berlin/client/anna")
    before = {pod.address for pod in cell.replicas()}
    cell.helm("upgrade", *APPLICATIONS, "--set",
              "image.tag=next,backups.every=1m,settings.keep-slots=2000000,monitoring.tls=true")
    cell.settle()
    assert not before & {pod.address for pod in cell.replicas()}
    cell.check_holder()
    tokens_grow(cell)
    r = cell.helm("upgrade", *APPLICATIONS, "--set", "cell=rome", check=False)
    assert r.returncode != 0 and "renamed" in r.stderr, r


@case
def monitoring_with_tls(c):
    """with monitoring.tls, the metrics need the certificate that the PodMonitor names"""
    def saved(selector):
        data = c.get("v1", "Secret", "locks", selector["name"])["data"][selector["key"]]
        return c.write("monitoring-" + selector["key"], base64.b64decode(data).decode())

    cell = Cell(c, "locks")
    endpoint, = c.get("monitoring.coreos.com/v1", "PodMonitor", "locks",
                      "chubby")["spec"]["podMetricsEndpoints"]
    files = endpoint["tlsConfig"]
    context = ssl.create_default_context(cafile=saved(files["ca"]["secret"]))
    context.load_cert_chain(saved(files["cert"]["secret"]), saved(files["keySecret"]))
    assert endpoint["scheme"] == "https"
    for pod in cell.replicas():
        host, port = endpoint["relabelings"][-1]["replacement"].replace("${1}", pod.name).split(":")
        context.check_hostname = True
        context.wrap_socket(socket.create_connection((pod.address, port)),
                            server_hostname=host).close()
        context.check_hostname = False
        assert "chubby_is_master" in c.wait_for(
            "metrics", lambda at=(pod.address, port): fetch(*at, "/metrics", context))
        assert fetch(pod.address, port, "/metrics", ANONYMOUS) is None
    assert cell.chubby("cat", "/ls/berlin/acl/look").split() == [
        "spiffe://berlin/client/anna", "spiffe://berlin/monitoring/kubernetes"]


@case
def backups(c):
    """each replica has made a backup on a volume of its own"""
    cell = Cell(c, "locks")
    for pod in cell.replicas():
        cell.check_backup(pod.volume("backups"))


@case
def lost_volume(c):
    """a replica whose volume is lost comes back by itself, and the holder keeps its lock; meanwhile
    a rollout could not stop another replica"""
    cell = Cell(c, "locks")
    old = cell.replicas()[0]
    with cell.losing_data(old):
        c.wait_for("the rollout policy", lambda: "the quorum may need chubby-2"
                   in (cell.refusal_to_stop(cell.replicas()[-1]) or ""))
    assert os.listdir(old.volume("data")) == ["data"]
    cell.check_holder()
    tokens_grow(cell)


@case
def again(c):
    """`helm uninstall` keeps the data, the authorities and the policy; a second installation goes
    on with them, and leaves the root's ACLs as an administrator has set them"""
    cell = Cell(c, "locks")
    cell.chubby("acl", "set", "/ls/berlin", "--write", "administer")
    c.tool("helm", "-n", "locks", "uninstall", "chubby")
    c.wait_for("no replicas", lambda: not c.all("v1", "Pod", "locks", "app"))
    assert refusal(c, certificate("shop", "next", uris=["spiffe://berlin/administrator/a"]))
    cell.helm("install", *APPLICATIONS)
    cell.settle()
    tokens_grow(cell)
    assert json.loads(cell.chubby("acl", "get", "--json", "/ls/berlin"))["write"] == "administer"
    r = c.find("shop", "run=client")[0].containers[0].run(
        "chubby", "cat", "/ls/berlin/ns/shop/file")
    assert r.returncode == 0 and "text" in r.stdout, r
