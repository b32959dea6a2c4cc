"""In the cluster of cluster.py: rollouts and evictions wait while the quorum needs a replica, and
cached DNS answers do not cost a lock."""
import contextlib
import pathlib

from lib import cases
from lib.cases import case

import images
from charts import Cell
from cluster import Refused, cluster

FAST = ["--set", "minReadySeconds=1"]


@cases.story
@contextlib.contextmanager
def with_history():
    """All cases use the cell that the first one installs from the release."""
    with cluster(has_old_image=True) as c:
        yield c


def kubectl(c, *words):
    return c.tool("kubectl", "-n", "chubby", *words).stdout


def wait_for_ready(c, count):
    c.wait_for(f"{count} ready replicas", lambda: count == c.get(
        "apps/v1", "StatefulSet", "chubby", "chubby")["status"].get("readyReplicas", 0))


def wait_for_refusal(c, text):
    """Reads the controller's log, because Kubernetes limits the rate of an object's events."""
    log = pathlib.Path(c.directory, "kube-controller-manager.log")
    start = log.stat().st_size
    kubectl(c, "annotate", "--overwrite", "statefulset", "chubby", f"retry={start}")
    c.wait_for(text, lambda: text.encode() in log.read_bytes()[start:])


def eviction_status(c, pod):
    try:
        c.call("POST", f"{pod.path}/eviction?dryRun=All",
               {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod.name}})
    except Refused as refused:
        return refused.status
    return 201


@case
def first_upgrade(c):
    """a holder keeps its lock through the upgrade from the previous release, and while a replica
    loses its data"""
    cell = Cell(c, "chubby")
    c.namespaces("chubby", "shop")
    c.tool("helm", "-n", "chubby", "install", "chubby", images.released_chart(c.directory),
           "--set", "image.tag=old,applications={shop}", *FAST)
    cell.settle()
    cell.hold("chubby-administrator")
    cell.helm("upgrade", "--reuse-values", "--set", "image.tag=")
    cell.settle()
    cell.check_holder()
    with cell.losing_data(cell.replicas()[0]):
        cell.check_holder()
    cell.check_holder()


@case
def rollback(c):
    """a holder keeps its lock through a rollback to that release and a second upgrade"""
    cell = Cell(c, "chubby")
    c.tool("helm", "-n", "chubby", "rollback", "chubby", "1")
    cell.settle()
    cell.check_holder()
    cell.helm("upgrade", *FAST)
    cell.settle()
    cell.check_holder()


@case
def partitioned(c):
    """beside a partitioned replica, a rollout and an eviction wait; the rollout then resumes,
    and a holder follows it although no DNS answer is refreshed"""
    cell = Cell(c, "chubby")
    pods = cell.replicas()
    c.dns.cache(600)
    pods[0].partition()
    wait_for_ready(c, 2)
    cell.helm("upgrade", *FAST, "--set", "image.tag=next")
    wait_for_refusal(c, "the quorum may need chubby-2: waiting because 2 of 3 replicas are ready")
    c.wait_for("the budget", lambda: [eviction_status(c, pod) for pod in pods] == [201, 429, 429])
    # Each change fails another sync, until the controller's retry backoff is at its 16 minutes.
    for i in range(20):
        kubectl(c, "annotate", "--overwrite", "statefulset", "chubby", f"retry={i}")
    assert cell.replicas() == pods
    pods[0].heal()
    c.wait_for("the rollout", cell.has_rolled)
    assert not set(pods) & set(cell.replicas())
    cell.chubby("lock", "--timeout=1m", "/ls/berlin/cached", "--", "true")
    c.dns.cache(0)
    cell.settle()
    cell.check_holder()


@case
def scale(c):
    """`kubectl scale` does not remove voting members, nor does it loosen the disruption budget"""
    cell = Cell(c, "chubby")
    pods = cell.replicas()
    kubectl(c, "scale", "statefulset", "chubby", "--replicas=1")
    wait_for_refusal(c, "chubby-2 is still a voting member")
    pods[0].partition()
    wait_for_ready(c, 2)
    c.wait_for("a refused eviction", lambda: eviction_status(c, pods[1]) == 403)
    pods[0].heal()
    kubectl(c, "scale", "statefulset", "chubby", "--replicas=3")
    cell.settle()
    assert cell.replicas() == pods
    cell.check_holder()


@case
def bad_rollout(c):
    """a setting that prevents startup costs one replica, and a rollback repairs it"""
    cell = Cell(c, "chubby")
    pods = cell.replicas()
    cell.helm("upgrade", "--reuse-values", "--set", "settings.lease-ms=1")
    c.wait_for("the failing pod", lambda: "lease-ms" in "".join(
        pod.containers[0].log() for pod in cell.replicas() if pod not in pods))
    c.tool("helm", "-n", "chubby", "rollback", "chubby")
    cell.settle()
    assert cell.replicas()[:2] == pods[:2]
    cell.check_holder()


@case
def removal(c):
    """the policy allows scaling to zero and uninstalling; it guards a second installation, where
    `kubectl describe` gives its reason; it does not delay the deletion of the namespace"""
    def wait_for_no_pods():
        c.wait_for("no replicas", lambda: not c.all("v1", "Pod", "chubby", "app=chubby"))

    cell = Cell(c, "chubby")
    kubectl(c, "scale", "statefulset", "chubby", "--replicas=0")
    wait_for_no_pods()
    kubectl(c, "scale", "statefulset", "chubby", "--replicas=3")
    cell.settle()
    c.tool("helm", "-n", "chubby", "uninstall", "chubby")
    wait_for_no_pods()
    cell.helm("install", *FAST)
    cell.settle()
    cell.replicas()[0].partition()
    wait_for_ready(c, 2)
    kubectl(c, "rollout", "restart", "statefulset", "chubby")
    c.wait_for("the reason", lambda: "the quorum may need chubby-2"
               in kubectl(c, "describe", "statefulset", "chubby"))
    kubectl(c, "delete", "namespace", "chubby", "--wait=false")
    wait_for_no_pods()
