"""The four libraries and the tool agree on key names, share semaphores, and discover each other.

  --clients A,B    rows of clients.py
  --tls 1          all cases use TLS
  --members N      in the large service; half of them are separate processes of the tool
  --watchers N     likewise
"""
import contextlib
import hashlib
import itertools
import os
import signal
import time

from clients import CLIENTS
from lib import cases
from lib import cell as cells
from lib.cases import case, long_case, option
from scene import ANSWER_S, OUTCOMES, PATH, Program, Scene, never

NAMES = option("clients", "c,python,go,java").split(",")
TLS = bool(option("tls", 0, nightly=1))
MEMBERS = option("members", 24, nightly=1000)
WATCHERS = option("watchers", 8, nightly=100)
# A relay needs four threads for each connection. Further members connect directly, and are paused
# instead of being cut off.
RELAYED_PROCESSES = 12
SERVICE = "/ls/local/services/web"
ids = (f"n{n}" for n in itertools.count())


def hashed(prefix, escaped):
    return f"{prefix}%%{hashlib.sha256(escaped.encode()).hexdigest().upper()}"


KEYS = {
    "order:42": "order:42", "": "%", ".": "%.", "..": "%..", "...": "...", "-x": "-x",
    "https://example.org/a b?c=%20": "https:%2F%2Fexample.org%2Fa%20b?c=%2520",
    "/+8=": "%2F+8=", "\t\n\x7f\x85\x9f": "%09%0A%7F%85%9F", "a\0b": "a%00b",
    "\ufeff\u00e9\u00a0\ufffd\U0001f600": "\ufeff\u00e9\u00a0\ufffd\U0001f600",
    "x" * 255: "x" * 255, "x" * 256: hashed("x" * 40, "x" * 256),
    "/" * 85: "%2F" * 85, "/" * 86: hashed("%2F" * 13 + "%", "%2F" * 86),
    "\U0001f600" * 64: hashed("\U0001f600" * 40, "\U0001f600" * 64),
}
BINARY_KEYS = {b"\x85\xff": "%x85%xFF", b"a\xed\xa0\x80": "a%xED%xA0%x80"}


@cases.share
@contextlib.contextmanager
def built():
    yield {name: CLIENTS[name].command(cells.TOP) for name in NAMES}


def start(s, commands, **variables):
    drivers = {name: s.start_driver(command, **variables) for name, command in commands.items()}
    for d in drivers.values():
        d.expect("-", "ready")
    return drivers


@contextlib.contextmanager
def playing(commands, lease_s=60, replicas=1, **cell):
    with Scene(replicas, TLS, lease_s, **cell).playing() as s:
        yield s, start(s, commands)
        for d in s.drivers:
            d.end()
        for d in s.drivers:
            assert d.process.wait(ANSWER_S) == 0, f"{d.process.args} has failed"


@case
def key_names(commands):
    """all compute the specified names, and locking those leaves no node behind"""
    with playing(commands) as (s, drivers):
        s.tool("mkdir", PATH)
        keys = {**{key.encode(): name for key, name in KEYS.items()}, **BINARY_KEYS}
        for key, name in keys.items():
            for client, d in drivers.items():
                if client != "java" or key not in BINARY_KEYS:  # Its keys are strings.
                    d.send("key", "k", "x" + key.hex())
                    assert d.expect("k", "name") == name, (client, key)
            if b"\0" not in key:
                assert s.tool("key-name", "--", os.fsdecode(key)).stdout == name + "\n", key
            s.tool("lock", "--ephemeral", f"{PATH}/{name}", "--", "true")
        cells.wait_for("no node", lambda: not s.tool("ls", PATH).stdout)


# ---- semaphores ----------------------------------------------------------------------------------

def slot(d, slots=2, *words):
    name = next(ids)
    d.send("slot", name, PATH, slots, *words)
    return name


def holders(s):
    return sorted(holder["owner"] for n in range(1, 4)
                  for holder in s.who(f"{PATH}/slot-{n}")["holders"])


def wait_in_line(s, name):
    cells.wait_for(f"{name} to wait", lambda: f'"{name}"' in s.tool(
        "who", "--json", PATH, check=False).stdout, ANSWER_S)


def take_turns(s, drivers, is_ordered):
    order = [*drivers.values()] * 2
    inside = []
    for d in order[:2]:
        inside.append((d, slot(d)))
        d.granted(inside[-1][1])
    for d in drivers.values():
        d.expect(slot(d, 2, "try"), "busy")
        assert "not 3" in d.expect(slot(d, 3), "failed")
    waiting = []
    for d in order:
        quitter = slot(d)
        waiting.append((d, slot(d)))
        if is_ordered:
            wait_in_line(s, quitter)
            wait_in_line(s, waiting[-1][1])
        d.send("cancel", quitter)
        d.expect(quitter, "failed")
    while waiting:
        never(holders(s) != sorted(name for _, name in inside), "others hold the slots")
        d, name = inside.pop(0)
        d.unlock(name)
        [winner] = cells.wait_for("a grant", lambda: [
            (d, name) for d, name in waiting if d.said(name, "granted")])
        assert winner == waiting[0] or not is_ordered, "a waiter was overtaken"
        waiting.remove(winner)
        inside.append(winner)
    for d, name in inside:
        d.unlock(name)
    s.wait_free(f"{PATH}/slots")
    assert s.tool("ls", PATH).stdout.split() == ["slot-1", "slot-2", "slots"]


@case
def semaphore(commands):
    """all share two slots in the order of arrival, refuse another count, and can stop waiting"""
    with playing(commands) as (s, drivers):
        take_turns(s, drivers, is_ordered=True)


def reduce_after_offer(s, d):
    """The master offers the first slot, and the reduction overtakes the request that locks it."""
    relay = s.relays[1]
    relay.stall_at(b"/slot-1")
    late = slot(d, 2, "try")
    cells.wait_for("the request for the slot", lambda: not relay.open.is_set())
    s.tool("semaphore", PATH, "1")
    relay.open.set()
    never(d.take(late, *OUTCOMES)[1] == "granted", "two are inside")


@case
def reduced_semaphore(commands):
    """after a reduction, nobody enters until the holders fit, even if the first slot is free"""
    with playing(commands) as (s, drivers):
        for d in drivers.values():
            s.tool("semaphore", PATH, "2")
            first = slot(d)
            d.granted(first)
            second = slot(d)
            d.granted(second)
            d.unlock(first)
            s.wait_free(f"{PATH}/slot-1")
            if TLS:  # The relay cannot recognize an encrypted request.
                s.tool("semaphore", PATH, "1")
            else:
                reduce_after_offer(s, d)
            never(d.take(slot(d, 2, "try"), "busy", "granted")[1] != "busy", "two are inside")
            third = slot(d)
            d.unlock(second)
            d.granted(third)
            assert s.tool("cat", f"{PATH}/slots").stdout == "1\n"
            d.unlock(third)
            s.wait_free(f"{PATH}/slot-1")


# ---- discovery -----------------------------------------------------------------------------------

class Watcher:
    """Keeps the latest list of a watch in a driver."""

    def __init__(self, d):
        self.driver, self.name, self.list, self.at = d, next(ids), None, 0
        self.must_have = set()
        self.missed = set()
        d.listeners[self.name] = self.take
        d.send("members", self.name, SERVICE)

    def take(self, what, rest):
        self.at = time.monotonic()
        self.list = set(rest.split()) if what == "members" else {f"failed {rest}"}
        self.missed |= self.must_have - self.list

    def stop(self):
        self.driver.listeners[self.name] = lambda *_: None


class ToolWatcher(Watcher, Program):
    def __init__(self, s):
        self.list, self.at, self.must_have, self.missed = None, 0, set(), set()
        Program.__init__(self, [cells.CHUBBY, "members", "--servers", s.direct(), "--timeout", "60",
                                "--watch", SERVICE], s.cell.env)

    def stop(self):
        self.process.kill()

    def read(self):
        lines = []
        for line in self.process.stdout:
            if line == "\n":
                self.take("members", "".join(lines).replace("\t", "="))
                lines.clear()
            else:
                lines.append(line)


def register(d, name, value):
    own = next(ids)
    d.send("register", own, SERVICE, name, value)
    return own


def tool_member(s, stack, value, *options):
    member = Program([cells.CHUBBY, "register", "--lease", str(s.lease_s), "--timeout", "120",
                      *options, SERVICE, value], s.cell.env)
    stack.callback(member.process.wait)
    stack.callback(member.process.kill)
    return member


def all_see(watchers, wanted, seconds=ANSWER_S):
    wanted = set(wanted)
    try:
        cells.wait_for("the lists", lambda: all(w.list == wanted for w in watchers), seconds)
    except AssertionError as error:
        differences = {" ".join(sorted((w.list or set()) ^ wanted)[:5]) for w in watchers}
        raise type(error)(f"{error}; they differ in {differences}") from None


@case
def entries(commands):
    """members come and go, share an equal entry, wait for a taken name, and survive a deletion"""
    with playing(commands) as (s, drivers):
        watchers = [Watcher(d) for d in drivers.values()]
        all_see(watchers, [])
        s.tool("mkdir", "-p", f"{SERVICE}/directory")
        s.tool("put", f"{SERVICE}/static", "x")
        order = [*drivers.values()]
        for d, other in zip(order, order[1:] + order[:1]):
            d.lock("empty", f"{SERVICE}/lock", "ephemeral")
            assert "persistent" in d.expect(register(d, "static", "y"), "failed")
            assert '"/"' in d.expect(register(d, "a/b", "y"), "failed")
            first = register(d, "-", "http://a")
            d.expect(first, "written")
            twin = register(other, "http:%2F%2Fa", "http://a")
            other.expect(twin, "written")
            rival = register(d, "http:%2F%2Fa", "http://b")
            all_see(watchers, ["http:%2F%2Fa=http://a"])
            d.send("cancel", first)
            d.expect(first, "released")
            assert s.tool("members", SERVICE).stdout == "http:%2F%2Fa\thttp://a\n"
            never(d.said(rival, "written"), "two values have one name")
            other.send("cancel", twin)
            d.expect(rival, "written")
            all_see(watchers, ["http:%2F%2Fa=http://b"])
            s.tool("rm", f"{SERVICE}/http:%2F%2Fa")
            cells.wait_for("the entry to return", lambda: s.tool("members", SERVICE).stdout)
            d.send("cancel", rival)
            d.unlock("empty")
            all_see(watchers, [])


@case
def unreadable_entry_warning(commands):
    """Python and Java warn about a member that they may list but not read"""
    with Scene(1, True, 60).playing() as s, contextlib.ExitStack() as stack:
        tool_member(s, stack, "hidden")
        cells.wait_for("the member", lambda: s.tool("members", SERVICE).stdout, ANSWER_S)
        s.tool("acl", "set", f"{SERVICE}/hidden", "--read", "administer")
        s.cell.certificate("team", "client", "team")
        for client in commands.keys() & {"python", "java"}:
            d = start(s, {client: commands[client]}, CHUBBY_TLS=s.cell.tls_of("team"))[client]
            all_see([Watcher(d)], [])
            assert b"read permission" in os.pread(d.errors.fileno(), 65536, 0), client
            d.end()
            assert d.process.wait(ANSWER_S) == 0, client


@long_case
def long_outage(commands):
    """no member disappears if the cell returns just after the grace period of C and Python"""
    with playing(commands, 12) as (s, drivers):
        members = []
        for (client, d), n in itertools.product(drivers.items(), range(8)):
            d.expect(register(d, "-", f"{client}{n}"), "written")
            members.append(f"{client}{n}={client}{n}")
        watchers = [Watcher(d) for d in drivers.values()]
        all_see(watchers, members)
        for w in watchers:
            w.must_have = set(members)
        s.cell.kill(1)
        time.sleep(60)  # The outage is the fault: it outlasts the lease and the grace period.
        s.cell.start(1)
        time.sleep(2 * s.lease_s)  # The abandoned sessions expire meanwhile.
        check_one_change(drivers[NAMES[0]], watchers, members)
        assert not any(w.missed for w in watchers), [w.missed for w in watchers]


def check_one_change(d, watchers, members):
    """Returns the longest delay."""
    began, name = time.monotonic(), register(d, "-", "new")
    all_see(watchers, {*members, "new=new"})
    delay_s = max(w.at for w in watchers) - began
    d.send("cancel", name)
    all_see(watchers, members)
    return delay_s


@case
def cost_of_a_change(commands):
    """a watcher receives as little for one change among 300 members as among none"""
    with playing(commands) as (s, drivers):
        outside = start(s, {"last": commands[NAMES[-1]]}, CHUBBY_SERVERS=s.direct())["last"]
        costs = []
        watchers = [Watcher(d) for d in drivers.values()]
        for count in 0, 300:
            for name in [register(outside, "-", f"m{n}") for n in range(count)]:
                outside.expect(name, "written")
            members = [f"m{n}=m{n}" for n in range(count)]
            all_see(watchers, members)
            samples = []
            for _ in range(3):  # A renewal of a lease may fall into one of them.
                before = s.relays[1].returned
                check_one_change(outside, watchers, members)
                samples.append(s.relays[1].returned - before)
            costs.append(min(samples))
        print("bytes to", len(watchers), "watchers for one arrival and departure:", *costs)
        assert 0 < costs[1] < 1.5 * costs[0], costs


@case
def large_service(commands):
    """a failover removes no member, changes reach all watchers, and a partition heals by itself"""
    lease_s = 12 if cases.NIGHTLY else 8
    with playing(commands, lease_s, replicas=3) as (s, drivers), contextlib.ExitStack() as stack:
        turns, members, unrelayed = itertools.cycle(drivers.values()), set(), []
        for n in range(MEMBERS // 2):
            d = next(turns)
            d.expect(register(d, f"m{n}", f"10.0.0.1:{n}"), "written")
            if n < RELAYED_PROCESSES:
                tool_member(s, stack, f"10.0.0.2:{n}")
            else:
                unrelayed.append(tool_member(s, stack, f"10.0.0.2:{n}", "--servers", s.direct()))
            members |= {f"m{n}=10.0.0.1:{n}", f"10.0.0.2:{n}=10.0.0.2:{n}"}
        outside = itertools.cycle(start(s, commands, CHUBBY_SERVERS=s.direct()).values())
        watchers = [Watcher(next(outside)) for _ in range(WATCHERS // 2)]
        for _ in range(WATCHERS // 2):
            watchers.append(ToolWatcher(s))
            stack.callback(watchers[-1].process.kill)
        relayed = [Watcher(d) for d in drivers.values()]
        all_see(watchers + relayed, members, 4 * ANSWER_S)
        for w in watchers + relayed:
            w.must_have = members
        with s.without_master():
            s.cell.fail_over()
        time.sleep(lease_s + 3)  # Every session that the failover has harmed is over by now.
        delays = [check_one_change(next(outside), watchers + relayed, members) for _ in range(5)]
        assert not any(w.missed for w in watchers + relayed), "a living member was missing"
        print(f"{len(members)} members, {len(watchers)} watchers: one change takes",
              *(f"{delay:.3f}" for delay in delays), "s")
        # Parsing a thousand lists from each watcher would starve the relays of this process.
        for w in watchers[len(drivers):-1]:
            w.stop()
        watchers[len(drivers):-1] = []
        s.cut_off()
        for member in unrelayed:
            member.process.send_signal(signal.SIGSTOP)
        all_see(watchers, [], 2 * lease_s + ANSWER_S)
        assert not any(w.missed for w in relayed), "a watcher dropped its list in the outage"
        s.mend()
        for member in unrelayed:
            member.resume()
        began = time.monotonic()
        all_see(watchers + relayed, members, 2 * ANSWER_S)
        print(f"all members returned {time.monotonic() - began:.1f} s after the partition")
