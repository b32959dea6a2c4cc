"""The result of test/bench/run as a table."""
import statistics


def idle_rows(workload, title):
    return [
        (workload, "grown_mb", f"{title}: growth of all servers", "MB"),
        (workload, "leader_grown_mb", f"{title}: growth of the leader", "MB"),
        (workload, "cpu_percent", f"{title}: CPU of all servers", "% of a core"),
        (workload, "leader_cpu_percent", f"{title}: CPU of the leader", "% of a core"),
        (workload, "client_kb_a_session", f"{title}: client's memory, one session", "kB"),
        (workload, "client_cpu_percent", f"{title}: CPU of the clients", "% of a core"),
        (workload, "connect_s", f"{title}: time to connect all", "s"),
    ]


# Workload, value, title, unit.
ROWS = [
    ("latency", "first_p50_us", "one client: acquire, p50", "us"),
    ("latency", "first_p99_us", "one client: acquire, p99", "us"),
    ("latency", "second_p50_us", "one client: release, p50", "us"),
    ("latency", "second_p99_us", "one client: release, p99", "us"),
    ("latency", "samples", "one client: samples of a round", ""),
    ("own", "rate", "64 clients, own locks", "pairs/s"),
    ("own", "first_p50_us", "64 clients: acquire, p50", "us"),
    ("own", "first_p99_us", "64 clients: acquire, p99", "us"),
    ("own", "cpu_ms_per_1000", "64 clients: CPU of all servers, 1,000 pairs", "ms"),
    ("own", "driver_cpu_ms_per_1000", "64 clients: CPU of the driver, 1,000 pairs", "ms"),
    ("own", "written_bytes_per_op", "64 clients: bytes written, one pair", "B"),
    ("latency", "log_rows_per_call", "one client: log writes of a replica, one call", ""),
    ("own", "log_rows_per_call", "64 clients: log writes of a replica, one call", ""),
    ("own", "commits_per_call", "64 clients: SQLite commits of a replica, one call", ""),
    ("contend8", "rate", "one lock, 8 clients", "handoffs/s"),
    ("contend8", "first_p50_us", "8 clients: wait, p50", "us"),
    ("contend8", "first_p99_us", "8 clients: wait, p99", "us"),
    ("contend8", "grants_max_to_min", "8 clients: most grants to fewest", ""),
    ("contend32", "rate", "one lock, 32 clients", "handoffs/s"),
    ("contend32", "first_p50_us", "32 clients: wait, p50", "us"),
    ("contend32", "first_p99_us", "32 clients: wait, p99", "us"),
    ("contend32", "grants_max_to_min", "32 clients: most grants to fewest", ""),
    ("waiters", "rate_1000", "one lock, 1,000 waiters", "handoffs/s"),
    ("waiters", "rate_50000", "one lock, 50,000 waiters", "handoffs/s"),
    ("waiters", "rate_share_percent", "50,000 waiters: share of the rate with 1,000", "%"),
    ("shared64", "rate", "one shared lock, 64 clients", "pairs/s"),
    ("shared64", "first_p99_us", "shared, 64 clients: acquire, p99", "us"),
    ("read1", "rate", "linearizable reads, 1 client", "reads/s"),
    ("read1", "first_p50_us", "linearizable read, 1 client, p50", "us"),
    ("read64", "rate", "linearizable reads, 64 clients", "reads/s"),
    ("read64", "cpu_ms_per_1000", "64 clients: CPU of all servers, 1,000 reads", "ms"),
    ("readcached1", "rate", "linearizable reads from the cache, 1 client", "reads/s"),
    ("readcached64", "rate", "linearizable reads from the cache, 64 clients", "reads/s"),
    ("write1", "rate", "writes of 100 B, 1 client", "writes/s"),
    ("write100", "rate", "writes of 100 B, 64 clients", "writes/s"),
    ("write100", "written_bytes_per_op", "100 B, 64 clients: bytes written, one write", "B"),
    ("write100k", "rate", "writes of 100 KiB, 8 clients", "writes/s"),
    ("write100k", "written_bytes_per_op", "100 KiB: bytes written, one write", "B"),
    ("memory", "resident_mb", "memory of all servers, fresh and idle", "MB"),
    ("own", "resident_mb", "memory of all servers after 64 clients", "MB"),
    ("replicas", "rate_1", "one replica, 64 clients, own locks", "pairs/s"),
    ("replicas", "rate_3", "three replicas, 64 clients, own locks", "pairs/s"),
    ("replicas", "p50_us_1", "one replica, one client: acquire, p50", "us"),
    ("replicas", "p50_us_3", "three replicas, one client: acquire, p50", "us"),
    *idle_rows("idle1000", "1,000 idle sessions"),
    *idle_rows("idle10000", "10,000 idle sessions"),
    *idle_rows("idle10000s", "10,000 idle sessions of 20 processes"),
    ("mixed", "cpu_percent", "mixed load: CPU of all servers", "% of a core"),
    ("mixed", "reads_p50_us", "mixed load: read, p50", "us"),
    ("mixed", "reads_p99_us", "mixed load: read, p99", "us"),
    ("mixed", "creates_p50_us", "mixed load: a session made and ended, p50", "us"),
    ("failover", "median_ms", "leader killed: time without writes, median", "ms"),
    ("failover", "max_ms", "leader killed: time without writes, longest", "ms"),
    *[row for count in (1000, 4000) for row in (
        (f"crowd{count}", "median_ms", f"leader killed under {count:,} clients: time without "
         "writes, median", "ms"),
        (f"crowd{count}", "max_ms", f"leader killed under {count:,} clients: time without writes, "
         "longest", "ms"))],
    ("crash", "median_s", "holder killed: time to the next holder, median", "s"),
    ("crash", "max_s", "holder killed: time to the next holder, longest", "s"),
    ("stop", "median_ms", "leader stopped: time without writes, median", "ms"),
    ("stop", "max_ms", "leader stopped: time without writes, longest", "ms"),
    ("handover", "median_ms", "leader shut down: time without writes, median", "ms"),
    ("handover", "max_ms", "leader shut down: time without writes, longest", "ms"),
    *[row for count in (1000, 10000, 100000, 1000000) for row in (
        ("nodes", f"rate_{count}", f"{count:,} nodes: 64 clients, own locks", "pairs/s"),
        ("nodes", f"bytes_a_node_{count}", f"{count:,} nodes: memory of the largest server, "
         "one node", "B"))
      # What a server takes for itself weighs more than a thousand nodes.
      if (count, row[1][:5]) != (1000, "bytes")],
    ("nodes", "rate_share_percent", "most nodes: share of the rate with 1,000", "%"),
    ("nodes", "restart_s", "most nodes: restart of one replica", "s"),
    ("elections", "count", "elections under load", ""),
]


def medians(cells):
    """By (system, workload): by value, the median over rounds, and how many rounds there were."""
    found = {}
    for cell in cells:
        if cell["values"] is None:
            continue
        place = found.setdefault((cell["system"], cell["workload"]), {})
        for name, value in cell["values"].items():
            if value is not None:
                place.setdefault(name, []).append(value)
    return {place: {name: statistics.median(values) for name, values in names.items()}
            for place, names in found.items()}


def number(value):
    if value is None:
        return "–"
    if value == 0:
        return "0"
    size = abs(value)
    if size >= 100:
        return f"{value:,.0f}"
    return f"{value:.1f}" if size >= 10 else f"{value:.2f}" if size >= 1 else f"{value:.3f}"


def two_digits(value):
    """Runs differ by a tenth, so a third digit would say nothing."""
    if not value:
        return number(value)
    value = float(f"{value:.2g}")
    return f"{value:,.0f}" if value >= 10 else f"{value:#.2g}"


def ratio(value, ours):
    """How many times the first column's value another is."""
    return "" if not ours or value is None else f"{number(value / ours)} ×"


def rows(cells, systems, wanted):
    """Those of `wanted` that were measured, each: title with unit, values by system."""
    found = medians(cells)
    for workload, name, title, unit in wanted:
        values = {s.name: found.get((s.name, workload), {}).get(name) for s in systems}
        if any(v is not None for v in values.values()):
            yield f"{title}, {unit}" if unit else title, values


def lines_of(cells, systems, wanted):
    """The heading, then a line for each row."""
    yield ["", *(s.label for s in systems)]
    for title, values in rows(cells, systems, wanted):
        ours = values.get("chubby")
        yield [title, *(number(values[s.name]) +
                        (f" ({ratio(values[s.name], ours)})" if ours and
                         s.name != "chubby" and values[s.name] is not None else "")
                        for s in systems)]


def plain(cells, systems):
    """All rows, with columns that line up."""
    lines = list(lines_of(cells, systems, ROWS))
    widths = [max(map(len, column)) for column in zip(*lines)]
    return "\n".join("  ".join(
        cell.rjust(width) if i else cell.ljust(width)
        for i, (cell, width) in enumerate(zip(line, widths))).rstrip() for line in lines) + "\n"


def beside_before(cells):
    """How many times as fast as the other build each steady workload is: of each round, since the
    machine is another from minute to minute; then the median, the least and the most."""
    rates = {(c["system"], c["workload"], c["round"]): c["values"]["rate"] for c in cells
             if c["values"] and "rate" in c["values"]}
    shares = {}
    for (system, workload, number_), rate in rates.items():
        other = rates.get(("before", workload, number_))
        if system == "chubby" and other:
            shares.setdefault(workload, []).append(rate / other)
    return "".join(f"{workload:12} {statistics.median(s):.3f} times as fast as the other build "
                   f"({min(s):.2f} to {max(s):.2f} in {len(s)} rounds)\n"
                   for workload, s in shares.items())
