"""deploy/monitoring: its rules raise the right alarms, and what it asks for is there."""
import json
import os
import re
import subprocess

from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.cell import TOP
from lib.gateway import Gateway

MONITORING = os.path.join(TOP, "deploy", "monitoring")


def read(*path):
    with open(os.path.join(TOP, *path), encoding="utf-8") as f:
        return f.read()


def alerts():
    """The rules' name, the manual's part about each, and what it says to do."""
    text = read("deploy", "monitoring", "alerts.yml")
    return [(re.search(r"alert: (\w+)", part).group(1),
             re.findall(r"runbook: docs/alerts\.md#(\S+)", part),
             re.findall(r'action: "(.+)"', part)) for part in text.split("\n      - ")[1:]]


@case
def rules():
    """promtool finds that each trouble raises its own alarm, and a healthy cell none"""
    cases.needs("promtool")
    for words in (["check", "config", "prometheus.yml"],
                  ["test", "rules", "alerts_test.yml", "alerts_days_test.yml"]):
        r = subprocess.run(["promtool", *words], cwd=MONITORING, capture_output=True, text=True,
                           timeout=200)
        assert r.returncode == 0, r.stdout + r.stderr
    tested = set(re.findall(r'alertname="(\w+)"', read("deploy", "monitoring", "alerts_test.yml")))
    assert tested == {name for name, _, _ in alerts()}, tested


@case
def manual():
    """each alert says what to do, and has a part of the manual"""
    titles = {t.lower() for t in re.findall(r"(?m)^#+ (Chubby\w+)$", read("docs", "alerts.md"))}
    for name, runbook, action in alerts():
        assert runbook == [name.lower()] and action, name
        assert name.lower() in titles, f"docs/alerts.md has nothing about {name}"
    assert len(titles) == len(alerts()), titles


@case
def tables() -> None:
    """the replica's tables in docs/metrics.md match the declarations of its metrics"""
    subprocess.run([os.path.join(MONITORING, "metric_tables"), "--check"], check=True)


@case
def cited_sections():
    """docs/operations.md leads on from what messages and the alerts of older releases cite"""
    page = read("docs", "operations.md")
    row, = re.findall(r"(?m)^.*\| \[Alert runbooks\]\(alerts.md\) \|$", page)
    # Since 0.5.0, alerts cite docs/alerts.md.
    for name in ("backupfails", "busymachine", "certificateends", "clientslimited", "clockrunsaway",
                 "clockwrong", "damagedfiles", "diskfull", "fewdescriptors", "gatewaydown",
                 "gatewayfull", "lockslost", "masterchanges", "nogateway", "nomaster",
                 "noredundancy", "replicaailing", "replicabehind", "replicadown", "slowdisk",
                 "statesdiffer"):
        assert f'<a id="chubby{name}"></a>' in row, name
    for title in ("When the majority is gone for ever", "Too many disks are lost", "Diverged logs",
                  "Replicas far apart", "An old disk is back", "The status page"):
        assert f'("{title}") | [' in page, title
    for anchor in "monitoring", "load-balancers-probes-and-grpcurl":
        assert f'<a id="{anchor}"></a>' in page, anchor
    assert "\n## Stop a replica safely\n" in page


@case
def names():
    """rules, dashboard and docs/metrics.md name what a replica or a gateway exports, and
    docs/metrics.md all"""
    with cells.Cell(3, tls=True) as c, \
            Gateway(c, "--zookeeper-tls", c.tls_of("1/client-port"), "--http", "auto") as g:
        text = c.page(1, "/metrics") + g.page("/metrics")[1]
    families = set(re.findall(r"(?m)^# TYPE (chubby_\w+) ", text))
    series = {name: set(re.findall(r'(\w+)="', labels or ""))
              for name, labels in re.findall(r"(?m)^(chubby_\w+)(\{.*\})? ", text)}
    dashboard = json.loads(read("deploy", "monitoring", "dashboard.json"))
    queries = [t["expr"] for panel in dashboard["panels"] for t in panel["targets"]]
    rule_file = read("deploy", "monitoring", "alerts.yml")
    assert read("deploy", "helm", "chubby", "files", "alerts.yml").endswith(rule_file), \
        "the chart has other alerts: run deploy/helm/render"
    asked = set(re.findall(r"\bchubby_\w+", " ".join(queries) + rule_file))
    assert len(queries) > 10 and asked <= set(series), asked - set(series)
    # `cell`, `instance` and `job` come from Prometheus.
    for panel in dashboard["panels"]:
        for target in panel["targets"]:
            known = set().union(*(series[n] for n in re.findall(r"\bchubby_\w+", target["expr"])))
            used = set(re.findall(r"{{(\w+)}}", target["legendFormat"]))
            assert used <= known | {"cell", "instance"}, (panel["title"], used)
    told = set(re.findall(r"`(chubby_\w+)", read("docs", "metrics.md")))
    assert told == families, (told ^ families)
