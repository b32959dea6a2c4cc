"""One side of the twin test: sessions at some servers, and their answers in a form that is the same
for all servers that behave alike."""
import bisect
import struct
import time

from lib import zookeeper_wire as wire
from lib.zookeeper_wire import (ADD_WATCH, AUTH, CLOSE, CREATE, EXISTS, GET_ACL, GET_CHILDREN,
                                GET_DATA, SET_ACL, SET_DATA, SYNC, WHO_AM_I)

GET_CHILDREN_2, CHECK, MULTI, CREATE_2, RECONFIG, CHECK_WATCHES, REMOVE_WATCHES = range(12, 19)
CREATE_CONTAINER, CREATE_TTL, MULTI_READ, SASL = 19, 21, 22, 102
GET_EPHEMERALS, COUNT_ALL, SET_WATCHES_2 = 103, 104, 105
REFUSED_PART = -1
CLOCKS_DIFFER_MS = 60000
# A request is a tuple of its opcode and its fields. The side puts its last zxid in place of this.
LAST_ZXID = Ellipsis


class Acl(list):
    """A field with entries of bits, scheme and id."""


class Parts(list):
    """A field with requests."""


def encode(field, zxid):
    if field is LAST_ZXID:
        return struct.pack(">q", zxid)
    if isinstance(field, Parts):
        return b"".join(struct.pack(">i?i", part[0], False, -1) + body_of(part, zxid)
                        for part in field) + struct.pack(">i?i", -1, True, -1)
    if isinstance(field, list):
        return wire.acl(field) if isinstance(field, Acl) else wire.texts(field)
    if isinstance(field, int):
        return bytes([field]) if isinstance(field, bool) else wire.number(field)
    return wire.number(-1) if field is None else wire.text(field)


def body_of(request, zxid):
    return b"".join(encode(field, zxid) for field in request[1:])


class Side:
    """Each session has a list of secrets. The connections go to the addresses in turn."""

    def __init__(self, addresses, secrets):
        self.addresses, self.secrets, self.connections = addresses, secrets, 0
        self.owners = {0: None}  # for each session, how many began before it
        self.zxids = []          # after each step
        self.began_ms = time.time() * 1000
        self.clients = [self.connect(i) for i in range(len(secrets))]
        self.end_step()

    def connect(self, i, resumes=None):
        self.connections += 1
        c = wire.Client(self.addresses[self.connections % len(self.addresses)], resumes=resumes)
        assert c.timeout_ms == 40000
        self.owners.setdefault(c.session, len(self.owners))
        zxid = c.zxid
        for secret in self.secrets[i]:
            c.call(AUTH, wire.number(0) + wire.text("digest") + wire.text(secret))
        c.zxid = zxid
        return c

    def drop(self, i):
        self.clients[i].socket.close()

    def resume(self, i):
        self.clients[i] = self.connect(i, self.clients[i])

    def replace(self, i):
        """Closes the session, and begins another one. Returns the events of the old one."""
        old = self.clients[i]
        old.close()
        self.clients[i] = self.connect(i)
        return list(old.events)

    def close(self):
        for c in self.clients:
            c.call(CLOSE)
            c.socket.close()

    def ask(self, i, requests):
        """Sends them at once. Returns their errors and answers, and for each of them how many
        events have come before it."""
        c, answers, events_before = self.clients[i], [], []
        c.send(b"".join(c.request(r[0], body_of(r, c.zxid)) for r in requests))
        for request in requests:
            while (got := c.take_frame()) is None:
                pass
            error, r = got
            answers.append((error, None if error else self.answer(request[0], r, c.zxid)))
            assert r.at == len(r.data), f"the answer to {request} has more bytes: {r.data}"
            events_before.append(len(c.events))
        return answers, events_before

    def end_step(self):
        """Returns the events of each session. All of them come before the answer to a sync."""
        for c in self.clients:
            c.send(c.request(SYNC, wire.text("/")))
        events = []
        for c in self.clients:
            c.answer()
            events.append(list(c.events))
            c.events.clear()
        self.zxids.append(max(c.zxid for c in self.clients))
        return events

    def answer(self, opcode, r, zxid):
        def several(one):
            return [one() for _ in range(r.number())]

        def names():
            return sorted(several(r.text))

        def data():
            size = r.number()
            return None if size == -1 else r.take(f"{size}s")[0]

        def acl():
            return several(lambda: (r.number(), r.text(), r.text()))

        def identities():
            return sorted(several(lambda: (r.text(), r.text())))

        def stat():
            return self.plain_stat(r.stat(), zxid)

        def parts():
            found = []
            while not (head := r.take("i?i"))[1]:
                found.append((head[0], head[2], self.answer(head[0], r, zxid)))
            assert head == (-1, True, -1)
            return found

        return [read() for read in {
            CREATE: [r.text], CREATE_2: [r.text, stat], CREATE_CONTAINER: [r.text, stat],
            EXISTS: [stat], GET_DATA: [data, stat], SET_DATA: [stat], GET_ACL: [acl, stat],
            SET_ACL: [stat], GET_CHILDREN: [names], GET_CHILDREN_2: [names, stat], SYNC: [r.text],
            MULTI: [parts], MULTI_READ: [parts], REFUSED_PART: [r.number], GET_EPHEMERALS: [names],
            COUNT_ALL: [r.number], ADD_WATCH: [r.number], WHO_AM_I: [identities],
        }.get(opcode, [])]

    def plain_stat(self, s, zxid):
        """A zxid becomes the number of the step that made it."""
        assert max(s.czxid, s.mzxid, s.pzxid) <= zxid, f"{s} is later than its answer, {zxid}"
        assert all(abs(t - min(max(t, self.began_ms), time.time() * 1000)) < CLOCKS_DIFFER_MS
                   for t in (s.ctime, s.mtime)), s
        steps = {name: bisect.bisect_left(self.zxids, getattr(s, name))
                 for name in ("czxid", "mzxid", "pzxid")}
        return s._replace(ctime=0, mtime=0, owner=self.owners[s.owner], **steps)
