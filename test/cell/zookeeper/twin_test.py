"""The same random requests go to a real ZooKeeper and to two gateways. Their errors, answers, stats
and events must be the same, and each event must come before the same answer.

--requests N   says how many to send
--children N   is the size of the large directories
--jars PATH    is the class path of another ZooKeeper than Debian's
"""
import collections
import contextlib
import random
import re
import types

from lib import cases
from lib import zookeeper_wire as wire
from lib.cases import case
from lib.cell import Cell
from lib.gateway import Gateway
from lib.zookeeper import JAR, ZooKeeper
from lib.zookeeper_wire import (AUTH, CHILDREN_CHANGED, CREATE, DELETE, EXISTS, GET_ACL,
                                GET_CHILDREN, GET_DATA, SET_ACL, SET_DATA)
from twin_large import LargeRequests
from twin_requests import SECRETS, SUPER, Requests, digest_of
from twin_side import (CHECK, COUNT_ALL, CREATE_2, CREATE_CONTAINER, MULTI, MULTI_READ,
                       REFUSED_PART, Acl, Parts, Side)

REQUESTS = cases.option("requests", 6000, nightly=100000)
CHILDREN = cases.option("children", 3000, nightly=100000)
JARS = cases.option("jars", JAR)
STEPS_IN_ROUND = 250
LARGE_ROUND_EVERY = 41  # odd, so that large rounds occur with and without ACLs
LARGE_STEP_EVERY = cases.option("large-step-every", 36, nightly=12)
CREATES = CREATE, CREATE_2, CREATE_CONTAINER
OPEN = Acl(wire.OPEN_ACL)
BAD_ARGUMENTS = -8

# All that a gateway may do in another way. A row with a request is never sent at random: it has the
# error of ZooKeeper and that of the gateway, which `stated_differences` checks.
TOLERATED = {
    "numbers": "sessions, times and zxids have other values; each part of a multi has a zxid",
    "order of names": "ZooKeeper's lists of names have the order of a hash table",
    "order at a close": "ZooKeeper deletes a session's nodes in the order of a hash table",
    "early events": "changes that are sent together are applied together, so the events of a later "
                    "one can come before the answer to an earlier one",
    "bad paths": "a change of a bad path gets -8 at once; ZooKeeper may find another error first",
    "entries of auth": "ZooKeeper expands `auth` in the order of a hash table, and may repeat an "
                       "entry",
    "pending ACL": "ZooKeeper judges the changes behind a setACL by the old ACL until it is "
                   "committed, so none is sent with it",
    "hidden parents": "a watcher hears that children have changed even if it may not read the node",
    "former connection": "when a session moves, its old connection may still read for a second",
    "first nodes": "the root and the nodes of /zookeeper have real times, zxids and counters",
    "old ZooKeeper": "a gateway follows 3.9.6 where 3.8.0 differs: `exists` and the events of "
                     "setWatches need the right to read, watches of all kinds stand side by side, "
                     "checkWatches finds only the client's own, and a multi answers create2",
    "long path": ("a path has 8,192 bytes", (CREATE, "/" + "n" * 8192, b"", OPEN, 0), 0, -8),
    "long ACL": ("an ACL has 1,024 bytes", (CREATE, "/many", b"", Acl(
        (31, "digest", f"user:{i:030}") for i in range(30)), 0), 0, -8),
    "leading zeros": ("an IPv4 address in an ACL has none",
                      (CREATE, "/range", b"", Acl([(31, "ip", "010.0.0.0/8")]), 0), 0, -114),
    "long multi": ("a read-only multi has 50,000 parts", (MULTI_READ, Parts(
        [(GET_DATA, "/no", False)] * 50001)), 0, -8),
    "empty path": ("the empty path is not the root", (GET_CHILDREN, "", False), 0, -101),
    "null path": ("it is a bad path", (CREATE, None, b"", OPEN, 0), -5, -8),
    "NUL in exists": ("all reads treat bad paths alike", (EXISTS, "/\0", False), -8, -101),
    "import's mark": ("it is reserved", (CREATE, "/zookeeper/import", b"", OPEN, 0), 0, -8),
}


@cases.share
@contextlib.contextmanager
def servers():
    with ZooKeeper([f"DigestAuthenticationProvider.superDigest={digest_of(SUPER)}"], JARS) as z, \
            Cell(1) as c:
        with open(c.path("gateway.conf"), "w", encoding="utf-8") as f:
            f.write(f"[gateway]\nsuper-digest = {digest_of(SUPER)}\n")
        flags = "--config", c.path("gateway.conf")
        with Gateway(c, *flags) as first, Gateway(c, *flags) as second:
            version = re.search(r"(\d+)\.(\d+)\.(\d+)", wire.word(z.address, "srvr"))
            print(f"ZooKeeper {version[0]}")
            yield types.SimpleNamespace(addresses=([z.address], [first.address, second.address]),
                                        is_new=tuple(map(int, version.groups())) >= (3, 9, 6))


def tolerates(name):
    return name in TOLERATED


def shortly(value):
    return re.sub(r"(b'[^']{40})[^']{40,}'", r"\1...'", repr(value))[:3000]


class Round:
    """New sessions work below a new node, on both sides."""

    def __init__(self, servers, name, has_acls, seen):
        self.rng = random.Random(name)
        self.requests = Requests(self.rng, f"/{name}", has_acls, servers.is_new)
        self.sides = [Side(addresses, SECRETS) for addresses in servers.addresses]
        self.seen, self.story = seen, collections.deque(maxlen=6)

    def assert_same(self, what, theirs, ours):
        assert theirs == ours, "\n".join([
            f"{what} differ below {self.requests.root}, in the last of these steps:",
            *map(shortly, self.story), f"ZooKeeper: {shortly(theirs)}",
            f"gateway:   {shortly(ours)}"])

    def plain(self, request, error, answer):
        if request[0] in (*CREATES, DELETE, SET_DATA, SET_ACL, CHECK) and error and \
                request[1] in self.requests.bad_paths and tolerates("bad paths"):
            return BAD_ARGUMENTS, None
        if request[0] == GET_ACL and not error and tolerates("entries of auth"):
            return error, [sorted(set(answer[0])), answer[1]]
        if request[0] == MULTI and not error:
            assert len(answer[0]) == len(request[1]), answer
            assert all(rest == [e] for opcode, e, rest in answer[0] if opcode == REFUSED_PART)
            return error, [(opcode, *self.plain(part, e, rest))
                           for part, (opcode, e, rest) in zip(request[1], answer[0])]
        return error, answer

    def ask(self, session, requests):
        """Returns on each side how many events came before each answer."""
        if tolerates("pending ACL"):
            requests = requests[:[*(r[0] for r in requests), SET_ACL].index(SET_ACL) + 1]
        self.story.append((f"session {session}", requests))
        (theirs, their_events), (ours, our_events) = (s.ask(session, requests) for s in self.sides)
        for request, their, our in zip(requests, theirs, ours):
            self.assert_same(f"the answers to {shortly(request)}", self.plain(request, *their),
                             self.plain(request, *our))
            self.seen.update(["requests", ("error", our[0])])
            if our[0] == 0 and request[0] in CREATES:
                self.requests.made.append(our[1][0])
        return their_events, our_events

    def compare_events(self, theirs, ours):
        for session, (their, our) in enumerate(zip(theirs, ours)):
            if self.requests.has_acls and tolerates("hidden parents"):
                left = collections.deque(their)
                our = [left.popleft() if left and e == left[0] else e for e in our
                       if e[0] != CHILDREN_CHANGED or (left and e == left[0])]
            self.assert_same(f"the events of session {session}", their, our)
            self.seen.update(("event", kind) for kind, _ in our)

    def step(self, session, requests):
        theirs, ours = self.ask(session, requests)
        events = [s.end_step() for s in self.sides]
        self.compare_events(*events)
        if events[0][session] == events[1][session]:
            if len(requests) > 1 and tolerates("early events"):
                ours = [*map(min, theirs, ours)]
            self.assert_same("the numbers of events before each answer", theirs, ours)

    def close(self, session):
        self.story.append(f"session {session} closes")
        assert tolerates("order at a close")
        events = [[s.replace(session), *s.end_step()] for s in self.sides]
        self.compare_events(*([sorted(each) for each in side] for side in events))

    def reconnect(self, session):
        self.story.append(f"session {session} is away")
        for s in self.sides:
            s.drop(session)
        self.ask(session - 1, self.requests.some(self.requests.change, 1, 4, 8))
        for s in self.sides:
            s.resume(session)
        self.step(session, [self.requests.set_watches(session)])

    def run(self, is_large):
        large = LargeRequests(self.requests, CHILDREN) if is_large else None
        self.step(0, [(CREATE, self.requests.root, b"", OPEN, 0)])
        for request in large.filling() if large else []:
            self.step(0, [request])
        for i in range(STEPS_IN_ROUND):
            session, dice = self.rng.randrange(len(SECRETS)), self.rng.random()
            if large and i % LARGE_STEP_EVERY == 0:
                self.seen["large requests"] += 1
                self.step(session, [large.request(session), self.requests.request(session)])
            elif dice < 0.02:
                self.close(session)
            elif dice < 0.07:
                self.reconnect(session)
            elif dice < 0.08:
                self.step(session, [self.requests.auth()])
            else:
                self.step(session, self.requests.some(lambda: self.requests.request(session),
                                                      1, 1, 1, 2, 6, 12))
        for request in large.emptying() if large else []:
            self.step(0, [request])
        for s in self.sides:
            s.close()


@case
def first_nodes(servers):
    """a new cell has the nodes of a new ZooKeeper, and guards them in the same way"""
    paths = "/", "/zookeeper", "/zookeeper/quota", "/zookeeper/config"
    assert tolerates("first nodes")
    found = []
    for addresses in servers.addresses:
        side = Side(addresses, [[]])
        found.append(side.ask(0, [request for p in paths for request in (
            (GET_CHILDREN, p, False), (COUNT_ALL, p), (DELETE, p, -1), (CREATE, p, b"", OPEN, 0),
            (SET_DATA, p, b"", 7))]))
        with side.clients[0] as c:
            found[-1] += tuple((c.get(p)[0], c.call(GET_ACL, wire.text(p)).data[16:-68])
                               for p in paths)
            c.close()
    assert found[0] == found[1], found


@case
def connections(servers):
    """timeouts, ended sessions, wrong passwords, clients from the future, unknown schemes and
    records that are cut short get the same treatment"""
    def outcome(act):
        try:
            return act()
        except wire.Closed:
            return "closed"
        except wire.Refused as e:
            return e.error

    def greeting(address, former, **changed):
        session = types.SimpleNamespace(**{**vars(former), **changed})
        with wire.Client(address, resumes=session) as c:
            return c.timeout_ms, c.session == former.session, c.password == former.password

    def story(address):
        for timeout_ms in -1, 0, 3999, 12345, 40001:
            with wire.Client(address, timeout_ms) as c:
                yield c.timeout_ms
        with wire.Client(address) as c:
            for changed in {}, {"password": bytes(16)}, {"password": b""}, {"zxid": 1 << 60}, {}:
                yield outcome(lambda: greeting(address, c, **changed))
            assert tolerates("former connection")
            yield outcome(lambda: c.create("/late"))
        with wire.Client(address) as c:
            for opcode in CREATE, DELETE, GET_DATA, SET_ACL, MULTI, MULTI_READ:
                yield outcome(lambda: c.call(opcode, wire.number(9) + b"/cut"))
            c.close()
            yield outcome(lambda: greeting(address, c))
        with wire.Client(address) as c:
            yield outcome(lambda: c.call(AUTH, wire.number(0) + wire.text("no") + wire.text("x")))
            yield outcome(c.ping)

    theirs, ours = (list(story(addresses[0])) for addresses in servers.addresses)
    assert theirs == ours, (theirs, ours)


@case
def stated_differences(servers):
    """each request that the table names gets the two errors that it names"""
    sides = [Side(addresses, [[]]) for addresses in servers.addresses]
    for name, row in TOLERATED.items():
        if isinstance(row, tuple):
            assert tuple(s.ask(0, [row[1]])[0][0][0] for s in sides) == row[2:], name
    for s in sides:
        s.close()


@case
def random_requests(servers):
    """five sessions get the same answers and events, with and without ACLs"""
    seen, rounds = collections.Counter(), 0
    while seen["requests"] < REQUESTS:
        Round(servers, f"{cases.seed()}-{rounds}", rounds % 2 == 1, seen).run(
            is_large=rounds % LARGE_ROUND_EVERY == 0)
        rounds += 1
    print(", ".join(f"{what}: {n}" for what, n in sorted(seen.items(), key=str)))
    for error in 0, -6, -8, -101, -102, -103, -108, -110, -111, -114, -121:
        assert seen["error", error], f"no request has met the error {error}"
    assert all(seen["event", kind] for kind in range(1, 5))
