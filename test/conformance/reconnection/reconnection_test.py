"""Holders in C, Go and Java keep their locks through the faults of table.py, with few handshakes.

Each case plays one round of the table with one client, in a small or a large cell with TLS. With
CHUBBY_TEST_LONG=1 it plays all rows, beside the clients of the previous release.

  --clients A,B   of c, go, java and etcd
  --cells A,B     of small and large
  --rows A,B      plays only these: each is ROUND or ROUND/ROW
  --beside NAME   also plays with the clients of this release or commit, and compares; or `none`
  --source DIR    takes the client from this copy of the source tree
  --margin S      shortens the interruptions; a negative time lengthens them
  --older-kernel 1, --holders N, --replicas N, --at-once N
"""
import contextlib
import functools
import itertools
import json
import os
import subprocess
import sys
import tempfile

from lib import cases, production
from lib import cell as cells
from lib.cases import option
from lib.firewall import Firewall
from lib.router import Router

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path += [os.path.dirname(HERE), f"{cells.TOP}/test/bench"]
import clients  # noqa: E402
import programs  # noqa: E402
import stage  # noqa: E402
import table  # noqa: E402
from fleet import etcd, go_programs  # noqa: E402
from scene import MASTER_LEASE_MS  # noqa: E402

CLIENTS = option("clients", "c,go,java").split(",")
SIZES = option("cells", "small,large").split(",")
ROWS = set(filter(None, option("rows", "").split(",")))
BESIDE = option("beside", "previous" if cases.LONG else "none")
SOURCE = option("source", cells.TOP)
HOLDERS = option("holders", 12 if cases.LONG else 6)
OURS = "this"
ETCD_RENEWAL_S = 4
APART_S = 0.7
# The guarantee covers a few dozen holders. In a new JVM, a handshake costs ten times the CPU time.
CASE_HOLDERS_MAX = {"c": 48, "go": 48, "java": 32 if table.MARGIN_S > 0 else 16, "etcd": 100}

assert ROWS <= {name for r in table.TABLE for row in r.rows
                for name in (r.name, f"{r.name}/{row.name}")}, "no such row"
cases.side_by_side(option("at-once", 3 if cases.LONG else 6))


@functools.cache
def commands(client):
    """Returns the holder program of each library."""
    if client == "etcd":
        go_programs.build(go_programs.BENCH_MODULE, "./etcd")
        return {OURS: go_programs.etcd_holder()}
    library = f"{cells.BUILD}/libchubby"
    if client == "c" and SOURCE != cells.TOP:
        library = os.path.dirname(clients.library_of(SOURCE))
    found = {OURS: programs.holder(client, SOURCE, library)}
    if BESIDE != "none":
        found[BESIDE] = programs.of_release(client, BESIDE)
    return found


def print_table(results):
    """Prints how many holders lost their locks, and in parentheses the mean handshakes and
    connection attempts of a holder. The other release's figures follow those of this tree."""
    columns = list(dict.fromkeys((r["client"], r["size"]) for r in results))
    print(f"{'':38}", *(f"{client}, {size}".ljust(29) for client, size in columns))
    for name in dict.fromkeys(r["row"] for r in results):
        print(f"{name:38}", *(" ".join(
            f"{r['lapses']}/{r['holders']} ({r['handshakes']:.1f}, {r['dials']:.0f})"
            for r in results if (r["row"], r["client"], r["size"]) == (name, *column)).ljust(29)
            for column in columns))


@cases.share
@contextlib.contextmanager
def prepared():
    """Builds everything first, because a build would take the CPU time that leases depend on."""
    os.environ["PATH"] += ":/usr/sbin"
    cases.needs("haproxy")
    for client in CLIENTS:
        commands(client)
    with tempfile.TemporaryDirectory() as room:
        subprocess.run(["cc", "-shared", "-fPIC", "-D_GNU_SOURCE", "-o", f"{room}/slow_port.so",
                        f"{HERE}/slow_port.c", "-ldl"], check=True)
        with open(f"{room}/results", "a+", encoding="utf-8") as results:
            try:
                yield room
            finally:
                results.seek(0)
                last = {(*r["order"], r["library"]): r for r in map(json.loads, results)}
                print_table(sorted(last.values(), key=lambda r: r["order"]))


@contextlib.contextmanager
def service(client, room, is_loaded):
    if client == "etcd":
        with etcd.EtcdCluster(is_privileged=False) as c:
            yield c
        return
    os.environ["SLOW_PORT"] = f"{room}/slow-{os.getpid()}"
    # So many replicas would starve the holders if they raised their priority.
    inside = ["nice", "-n", "1", "env", *([f"LD_PRELOAD={room}/slow_port.so"] * is_loaded)]
    with cells.Cell(table.REPLICAS, tls=True, inside=lambda _: inside,
                    lease_ms=cells.DEFAULTS if cases.LONG else MASTER_LEASE_MS) as c:
        yield c
        c.kill(*c.running)


def measure(client, size, this_round, rows, libraries, room, waves, network):
    waves.prepare()
    with service(client, room, bool(this_round.load)) as c:
        s = stage.Stage(c, *network)
        s.groups = [stage.Group(s, row, library, commands(client)[library])
                    for row in rows for library in libraries]
        count = this_round.load or min(HOLDERS, max(2, CASE_HOLDERS_MAX[client] // len(s.groups)))
        if size == "large":
            s.fill()
        with waves.start(is_alone=client == "java"):
            s.start_holders(count, client == "java",
                            ETCD_RENEWAL_S if client == "etcd" else stage.RENEWAL_S)
        if size == "large":
            s.wait_for_standbys()
        waves.play()
        figures = s.play(this_round.event, this_round.seconds,
                         APART_S if this_round.event is table.nothing else 0)
        print(f"the router was up to {s.router.late_s:.2f} s late")
        return {(g.row.name, g.library): own for g, own in zip(s.groups, figures)}


def faults_of(row, size, ours, theirs):
    """Yields what is wrong with a row. One run has few holders, so only a clear difference from the
    other release counts."""
    limit = getattr(row.cost, size)
    if ours["lapses"] and row.is_promised:
        yield f"{ours['lapses']} of {ours['holders']} leases ran out"
    if ours["handshakes"] > limit:
        yield f"{ours['handshakes']:.1f} handshakes for each holder, of at most {limit:g}"
    if size == "large" and ours["dials"] > row.cost.dials:
        yield f"{ours['dials']:.0f} connection attempts for each holder"
    # Even in the smallest group, losing every lease is clearly worse than losing none.
    by_chance = min(2 * ours["holders"] ** 0.5, max(ours["holders"] - 1, 1))
    if theirs and ours["lapses"] - theirs["lapses"] > by_chance:
        yield f"{ours['lapses']} leases ran out, and {theirs['lapses']} with {BESIDE}"
    # Behind a round-robin balancer, chance decides how many attempts reach other replicas.
    if (theirs and not theirs["lapses"] and row.balancer != "all" and
            ours["handshakes"] > 1.5 * theirs["handshakes"] + 2):
        yield (f"{ours['handshakes']:.1f} handshakes for each holder, and "
               f"{theirs['handshakes']:.1f} with {BESIDE}")


def attempt(client, size, this_round, rows, room, network, is_alone):
    libraries, figures, faults = list(commands(client)), {}, []
    with contextlib.closing(stage.Waves(room, is_alone)) as waves:
        for together in [[name] for name in libraries] if this_round.load else [libraries]:
            figures |= measure(client, size, this_round, rows, together, room, waves, network)
    for row in rows:
        order = [table.TABLE.index(this_round), this_round.rows.index(row), CLIENTS.index(client),
                 SIZES.index(size)]
        with open(f"{room}/results", "a", encoding="utf-8") as results:
            results.writelines(json.dumps({
                "row": f"{this_round.name}/{row.name}", "client": client, "size": size,
                "order": order, "library": name, **figures[row.name, name]}) + "\n"
                for name in libraries)
        faults += [f"{row.name}: {fault}" for fault in faults_of(
            row, size, figures[row.name, OURS], figures.get((row.name, BESIDE)))]
    cases.assert_timely(not faults or client == "etcd", "; ".join(faults))


def play(client, size, this_round, rows, room):
    """A case that fails by time is repeated once, alone, as test/run would repeat the whole test.
    The second failure is final."""
    firewall = Firewall()
    if table.IS_OLDER_KERNEL:
        production.imitate_older_kernel()
    with contextlib.closing(Router()) as router:
        run = functools.partial(attempt, client, size, this_round, rows, room, (firewall, router))
        try:
            run(is_alone=this_round.is_heavy)
            return
        except cases.Late as late:
            print(f"repeated alone, after: {late}")
        try:
            run(is_alone=True)
        except cases.Late as late:
            raise AssertionError(f"also when it ran alone: {late}") from late


def is_chosen(case_name, this_round, row):
    if ROWS:
        return bool(ROWS & {this_round.name, f"{this_round.name}/{row.name}"})
    return cases.LONG or (row.in_ci is not None and row.in_ci in case_name)


def add_case(this_round, size, client):
    name = f"{client}_{size}_{this_round.name}"
    rows = [row for row in this_round.rows if is_chosen(name, this_round, row)]
    if client == "etcd":
        if size == "large" or this_round.load or this_round.event is table.handover:
            return
        rows = [row for row in rows
                if not row.balancer and not row.call_ms and row.lease_s == table.LEASE_S]

    def check(room):
        play(client, size, this_round, rows, room)

    check.__doc__ = ", ".join(row.name for row in rows)
    if rows:
        globals()[name] = cases.case(check)


# In this order, the cases that run side by side have different clients.
for words in itertools.product(table.TABLE, SIZES, CLIENTS):
    add_case(*words)
