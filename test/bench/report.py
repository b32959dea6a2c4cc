"""The systems and rows of test/bench/compare, and its results as tables and a bar chart."""
from __future__ import annotations

import re
from pathlib import Path
from statistics import median
from typing import Callable, Iterator, NamedTuple
from xml.sax.saxutils import escape

from table import two_digits


class System(NamedTuple):
    label: str
    group: str  # names its table: the client's language, "TLS", "HTTP", "Semaphore" or "Builds"
    warm_s: float
    colour: str
    is_baseline: bool = False
    is_reference: bool = False  # runs only the work "lock", and is shown in separate tables


class Row(NamedTuple):
    name: str  # for --rows
    titles: tuple[str, ...]  # one for each value of a sample
    unit: str
    work: str = ""  # the generator's command
    workers: int = 0
    connections: int = 0


OTHER_BUILD = "other-build"  # the gateway and replicas of --against
BUILDS = "this-build", "baseline"  # the systems of --baseline
# Only ZooKeeper has JVMs as servers, so it needs the longest warm-up.
SYSTEMS = {
    "chubby-tls": System("chubby", "TLS", 3, "#1b6ca8"),
    "etcd-tls": System("etcd", "TLS", 3, "#d9822b", True),
    "chubby-debian": System("Debian's gRPC", "TLS", 3, "#7fb2d9", True, True),
    "floor": System("floor", "TLS", 1, "#888888", True, True),
    "chubby": System("chubby", "Go", 3, "#1b6ca8"),
    "etcd": System("etcd", "Go", 3, "#d9822b", True),
    "chubby-http": System("chubby", "HTTP", 3, "#1b6ca8"),
    "etcd-http": System("etcd", "HTTP", 3, "#d9822b", True),
    "chubby-java": System("chubby", "Java", 30, "#1b6ca8"),
    "gateway": System("gateway", "Java", 20, "#7fb2d9"),
    "zookeeper": System("ZooKeeper", "Java", 110, "#7a9a3a", True),
    OTHER_BUILD: System("other build", "Java", 20, "#888888", True),
    "chubby-semaphore": System("chubby", "Semaphore", 3, "#1b6ca8"),
    "zookeeper-semaphore": System("ZooKeeper", "Semaphore", 110, "#7a9a3a", True),
    BUILDS[0]: System("this build", "Builds", 6, "#1b6ca8"),
    BUILDS[1]: System("baseline", "Builds", 6, "#888888", True),
}
ZOOKEEPER_GROUPS = "Java", "Semaphore"
# By group: the labels of the systems that lack the feature which the group measures.
NOT_APPLICABLE = {"Semaphore": ["etcd"]}
SEMAPHORE = Row("semaphore", ("Semaphore with 4 slots for 16 workers",), "cycles/s", "semaphore",
                16, 16)
IDLE = Row("idle", ("Master's CPU time for each of 500 idle holders",), "µs per second",
           connections=500)
ROWS = [
    Row("latency", ("Lock cycle, one worker, median", "Lock cycle, one worker, 99th percentile"),
        "ms", "lock", 1, 1),
    Row("new-names-1", ("New lock name every time, one worker",), "cycles/s", "new-name", 1, 1),
    *(Row(name, (title,), unit, work, 64, connections) for name, title, unit, work in (
        ("locks", "One lock per worker", "cycles/s", "lock"),
        ("new-names", "New lock name every time", "cycles/s", "new-name"),
        ("writes", "Writes", "ops/s", "write"),
        ("reads", "Up-to-date reads", "ops/s", "read")) for connections in (1, 64)),
    Row("stale-reads", ("Reads, stale data allowed",), "ops/s", "stale-read", 64, 64),
    Row("contended", ("One lock for 8 workers",), "cycles/s", "contend", 8, 8),
    SEMAPHORE,
    IDLE,
    Row("failover", ("Write outage, leader killed",), "ms"),
    Row("shutdown", ("Write outage, leader shut down",), "ms"),
    Row("memory", ("Memory of all servers at startup",), "MB"),
]
# By row and system: the values of each round.
Samples = dict[Row, dict[str, list[list[float]]]]
# By name and connections.
TLS_ROWS = (("latency", 1), ("locks", 1), ("locks", 64), ("writes", 64), ("reads", 64),
            ("failover", 0), ("shutdown", 0), ("memory", 0))
PLOTTED_GROUPS = "Go", "Java"
PLOTTED_ROWS = "locks", "new-names", "contended"
COLUMN_WIDTH, LABEL_WIDTH, BAR_WIDTH, LINE_HEIGHT = 380, 76, 220, 18


class Comparison(NamedTuple):
    group: str
    systems: list[str]
    samples: Samples
    caption: str


def systems_of(group: str) -> list[str]:
    """The columns of the group's published table."""
    return [name for name in SYSTEMS if SYSTEMS[name].group == group and name != OTHER_BUILD]


def rows_of(group: str) -> list[Row]:
    if group == "Semaphore":
        return [SEMAPHORE]
    if group == "TLS":
        return [row for row in ROWS if (row.name, row.connections) in TLS_ROWS]
    if group == "Builds":
        return [row for row in ROWS if row != SEMAPHORE]
    # The HTTP API only locks, and an HTTP/1.1 connection carries one request at a time.
    return [row for row in ROWS if row not in (SEMAPHORE, IDLE) and (group != "HTTP" or (
        row.work in ("lock", "new-name", "contend") and row.workers == row.connections))]


def rows_for(name: str) -> list[Row]:
    """The rows that are measured on one system."""
    system = SYSTEMS[name]
    return [row for row in rows_of(system.group) if row.work == "lock" or not system.is_reference]


def ratio(row: Row, ours: list[float], theirs: list[float], show: Callable[[float], str]) -> str:
    """The ratio of the medians, and the range of per-round ratios. Above 1, ours is better."""
    above, below = (ours, theirs) if row.unit.endswith("/s") else (theirs, ours)
    overall, *each = (a / b for a, b in [(median(above), median(below)), *zip(above, below)])
    spread = f" ({show(min(each))}–{show(max(each))})" if len(each) > 1 else ""
    return show(overall) + spread


def cpu_row(row: Row) -> Row:
    """The row for the CPU time that all servers together spend on one operation of a workload."""
    return row._replace(titles=(row.titles[0].removesuffix(", median"),), unit="µs")


def table(result: Comparison, subject: str, rows: list[Row]) -> str:
    # Two builds may differ by only a few per cent.
    show = "{:.2f}".format if result.group == "Builds" else two_digits
    baselines = [name for name in result.systems if SYSTEMS[name].is_baseline]
    pairs = [(ours, theirs) for theirs in baselines
             for ours in result.systems if ours not in baselines]
    lacking = NOT_APPLICABLE.get(result.group, [])
    head = [subject, "Connections", *(SYSTEMS[name].label for name in result.systems), *lacking,
            *("Ratio" + f", {SYSTEMS[ours].label}" * (len(pairs) > len(baselines)) +
              f" to {SYSTEMS[theirs].label}" * (len(baselines) > 1) for ours, theirs in pairs)]
    lines = [head, ["---", *["---:"] * (len(head) - 1)]]
    for row in rows:
        for i, title in enumerate(row.titles):
            values = {name: [r[i] for r in rounds] for name, rounds in result.samples[row].items()}
            lines.append([f"{title} ({row.unit})", str(row.connections or "–"),
                          *(two_digits(median(values[name])) for name in result.systems),
                          *["n/a"] * len(lacking),
                          *(ratio(row, values[ours], values[theirs], show)
                            for ours, theirs in pairs)])
    return "".join(f"| {' | '.join(line)} |\n" for line in lines)


def tables(result: Comparison, systems: list[str]) -> Iterator[str]:
    """The results and the CPU time of these systems, in the rows that all of them have."""
    result = result._replace(systems=systems)
    rows = [row for row in ROWS if set(systems) <= set(result.samples.get(row, ()))]
    yield table(result, "Workload", rows)
    if loads := [cpu_row(row) for row in rows if row.work]:
        yield table(result, "Server CPU time per operation", loads)


def markdown(result: Comparison) -> str:
    references = [name for name in result.systems if SYSTEMS[name].is_reference]
    others = [name for name in result.systems if name not in references]
    parts = list(tables(result, others)) if others else []
    if references:
        ours = [name for name in others if not SYSTEMS[name].is_baseline]
        parts += tables(result, ours + references)
    return "\n".join([*parts, f"{result.caption}\n"])


def text(x: float, y: float, words: str, attributes: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}"{attributes}>{escape(words)}</text>'


def published(contents: str, group: str, row: Row) -> dict[str, float]:
    """Each system's value in a row of the page. Is empty if the group's table lacks the row."""
    start = f"| {row.titles[0]} ({row.unit}) | {row.connections} |"
    for line in between_marks(group).findall(contents)[0].splitlines():
        if line.startswith(start):
            return {name: float(cell.replace(",", ""))
                    for name, cell in zip(systems_of(group), line.removeprefix(start).split("|"))}
    return {}


def bars(x: int, y: int, row: Row, values: dict[str, float]) -> Iterator[str]:
    yield text(x, y, f"{row.titles[0]}, {row.connections} connection{'s' * (row.connections > 1)}",
               ' font-size="13"')
    for name, value in values.items():
        y += LINE_HEIGHT
        width = BAR_WIDTH * value / max(values.values())
        yield text(x + LABEL_WIDTH - 6, y, SYSTEMS[name].label, ' text-anchor="end"')
        yield (f'<rect x="{x + LABEL_WIDTH}" y="{y - 11}" width="{width:.1f}" height="14" '
               f'fill="{SYSTEMS[name].colour}"/>')
        yield text(x + LABEL_WIDTH + width + 5, y, two_digits(value))


def chart(contents: str) -> str:
    """Plots the tables of the page, because they may come from different runs."""
    rows = [row for row in ROWS if row.name in PLOTTED_ROWS]
    panel = (max(len(systems_of(group)) for group in PLOTTED_GROUPS) + 2) * LINE_HEIGHT
    width, height = len(PLOTTED_GROUPS) * COLUMN_WIDTH, len(rows) * panel + 68
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
             f'viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="11" fill="#222">',
             f'<rect width="{width}" height="{height}" fill="#fff"/>']
    for column, group in enumerate(PLOTTED_GROUPS):
        x = 16 + column * COLUMN_WIDTH
        parts.append(text(x, 26, f"{group} clients", ' font-size="15" font-weight="bold"'))
        for i, row in enumerate(rows):
            parts += bars(x, 54 + i * panel, row, published(contents, group, row))
    parts.append(text(16, height - 14, "Lock cycles (acquire and release) per second; longer is "
                      "better. Each group of bars has its own scale."))
    return "\n".join([*parts, "</svg>\n"])


def between_marks(group: str) -> re.Pattern[str]:
    return re.compile(f"(?<=<!-- {group}: written by test/bench/compare -->\n).*?"
                      f"(?=<!-- /{group} -->)", re.DOTALL)


def has_marks(page: Path) -> bool:
    return page.is_file() and all(between_marks(system.group).search(page.read_text("utf-8"))
                                  for name, system in SYSTEMS.items() if name not in BUILDS)


def publish(page: Path, result: Comparison) -> None:
    """Replaces the tables of one group, and redraws the chart if it shows that group."""
    contents = between_marks(result.group).sub(f"\n{markdown(result)}\n", page.read_text("utf-8"))
    page.write_text(contents, "utf-8")
    if result.group in PLOTTED_GROUPS:
        page.with_suffix(".svg").write_text(chart(contents), "utf-8")
