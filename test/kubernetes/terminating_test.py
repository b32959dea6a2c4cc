"""`kubectl delete pod` bypasses the disruption budget and the rollout policy, but not stop-wait."""
from lib import cases
from lib.cases import case

from charts import WAIT, Cell
from cluster import cluster

cases.story(cluster)


@case
def deleted_pods(c):
    """of two deleted pods, one serves until the other is replaced"""
    c.namespaces("chubby")
    cell = Cell(c, "chubby")
    cell.helm("install", *WAIT)
    cell.settle()
    cell.hold("chubby-administrator")
    deleted = cell.replicas()[:2]
    nodes = c.tool("kubectl", "get", "nodes", "-o", "name").stdout.split()
    c.tool("kubectl", "cordon", *nodes)
    c.tool("kubectl", "-n", "chubby", "delete", "pod", "--wait=false", *(p.name for p in deleted))
    c.wait_for("one pod to stop", lambda: not all(p.containers[0].runs() for p in deleted))
    c.wait_for("the reason", lambda: "shutdown is delayed" in cell.desk("chubby", "status").stdout)
    assert cell.token() > 0 and any(p.containers[0].runs() for p in deleted)
    c.tool("kubectl", "uncordon", *nodes)
    c.wait_for("the other pod to stop", lambda: not any(p.containers[0].runs() for p in deleted))
    cell.settle()
    cell.check_holder()


@case
def uninstall(c):
    """an uninstall does not wait for the grace period"""
    pods = Cell(c, "chubby").replicas()
    c.tool("helm", "-n", "chubby", "uninstall", "chubby")
    c.wait_for("all replicas to stop", lambda: not any(p.containers[0].runs() for p in pods))
