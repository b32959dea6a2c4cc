"""Random requests for the twin test. They use few paths, so that they often meet."""
import base64
import hashlib

from lib.zookeeper_wire import (ADD_WATCH, AUTH, CREATE, DELETE, EXISTS, GET_ACL, GET_CHILDREN,
                                GET_DATA, NUMBERED, OPEN_ACL, PING, SET_ACL, SET_DATA, SET_WATCHES,
                                SYNC, WHO_AM_I)
from twin_side import (CHECK, CHECK_WATCHES, COUNT_ALL, CREATE_2, CREATE_CONTAINER, GET_CHILDREN_2,
                       GET_EPHEMERALS, LAST_ZXID, MULTI, MULTI_READ, REMOVE_WATCHES, SET_WATCHES_2,
                       Acl, Parts)

ANNA, BERT, SUPER = "anna:one", "bért:t:wo", "super:three"
SECRETS = [[ANNA], [BERT, ANNA], [], [BERT], [SUPER]]  # of each session
CONTAINER = 4
PERSISTENT, RECURSIVE = 0, 1
ODD_NAMES = ["é ü", "...", ".a", "%2F", "a\\b:*?", "\u4e2d\uf900", "n" * 240]
ODD_NAMES += ["n" * 256, "n" * 2048, "n" * 2047 + "m", "\u4e2d" * 2600]
BAD_ENDS = ["/", "//a", "/.", "/..", "/../a", "/a/./b", "/\x01", "/a\0", "/\x7f", "/\x85",
            "/\ue000", "/\ufff0", "/\U0001f600"]


def digest_of(secret):
    hashed = base64.b64encode(hashlib.sha1(secret.encode()).digest()).decode()
    return f"{secret.partition(':')[0]}:{hashed}"


GOOD_IDS = [("world", "anyone"), ("auth", ""), ("auth", "ignored"), ("digest", digest_of(ANNA)),
            ("digest", digest_of(BERT)), ("digest", "anna:wrong"), ("ip", "127.0.0.1"),
            ("ip", "127.0.0.2"), ("ip", "127.0.0.9/28"), ("ip", "127.0.0.9/29")]
BAD_IDS = [("world", "nobody"), ("digest", "anna"), ("digest", "a:b:c"), ("digest", "a:"),
           ("ip", "localhost"), ("ip", "1.2.3.256"), ("super", ""), ("unknown", "x"), ("", "")]


class Requests:
    """Makes requests for the nodes below `root`. Without `is_new` it leaves out what ZooKeeper
    3.8.0 does in another way than 3.9.6."""

    def __init__(self, rng, root, has_acls, is_new):
        self.rng, self.root, self.has_acls, self.is_new = rng, root, has_acls, is_new
        self.pick = rng.choice
        self.made = []  # the paths that servers have returned
        self.bad_paths = ["", "a", "a/b", *(root + end for end in BAD_ENDS)]

    def chance(self, share):
        return self.rng.random() < share

    def some(self, make, *counts):
        return [make() for _ in range(self.pick(counts))]

    # -- fields ------------------------------------------------------------------------------

    def parent(self):
        return self.root + "".join(self.some(lambda: "/" + self.pick("abc"), 0, 0, 0, 1, 1, 2))

    def path(self):
        if self.made and self.chance(0.3):
            return self.pick(self.made[-8:])
        return f"{self.parent()}/{self.pick(ODD_NAMES if self.chance(0.05) else 'abc')}"

    def path_to_read(self):
        return self.root if self.chance(0.1) else self.path()

    def path_to_change(self):
        return self.pick(self.bad_paths) if self.chance(0.02) else self.path()

    def data(self):
        if self.chance(0.02):
            return self.rng.randbytes(self.pick([300, 40000]))
        return self.pick([None, b"", b"\0", b"one", b"\xff\xfe"])

    def version(self):
        return self.pick([-1, -1, -1, -1, 0, 0, 1, 2, -2])

    def acl(self):
        if not self.has_acls or self.chance(0.5):
            return Acl(OPEN_ACL)
        return Acl(self.some(lambda: (self.pick([31, 31, 31, self.rng.randrange(32)]),
                                      *self.pick(BAD_IDS if self.chance(0.04) else GOOD_IDS)),
                             0, 1, 1, 1, 1, 1, 2, 2, 2, 3, 3, 4))

    # -- changes -----------------------------------------------------------------------------

    def create(self, is_alone):
        opcode = self.pick([CREATE, CREATE_2]) if is_alone or self.is_new else CREATE
        path, flags = self.path_to_change(), self.pick([0, 0, 0, 0, 0, 1, 1, 2, 3])
        if flags & NUMBERED:
            path = self.parent() + self.pick(["/", "/n-", "/lock-", "/x__rlock__"])
        if self.chance(0.05):  # No path leads below a container, so none is ever reaped.
            opcode, path, flags = CREATE_CONTAINER, self.parent() + "/box", CONTAINER
        if is_alone and self.chance(0.04):
            opcode = self.pick([CREATE, CREATE_2, CREATE_CONTAINER])
            path, flags = self.parent() + "/box", self.pick([-1, *range(9), 1 << 20])
        return opcode, path, self.data(), self.acl(), flags

    def change(self, is_alone=True):
        dice = self.rng.random()
        if dice < 0.45:
            return self.create(is_alone)
        if dice < 0.7:
            return DELETE, self.path_to_change(), self.version()
        if dice < 0.9:
            return SET_DATA, self.path_to_change(), self.data(), self.version()
        if is_alone:
            return SET_ACL, self.path_to_change(), self.acl(), self.version()
        return CHECK, self.path_to_change(), self.version()

    def multi(self):
        if self.chance(0.6):
            return MULTI, Parts(self.some(lambda: self.change(False), 0, 1, 1, 2, 2, 3, 5))
        # Parts that are chosen one by one seldom all succeed.
        path = self.parent() + "/m"
        parts = [(CREATE, path, self.data(), self.acl(), 0), (SET_DATA, path, self.data(), 0),
                 (CREATE, path + "/", None, self.acl(), self.pick([2, 3])), (CHECK, path, 1),
                 (DELETE, path + "/0000000000", 0), (DELETE, path, 1),
                 self.change(False)]
        return MULTI, Parts(parts if self.chance(0.7) else parts[:2] + parts[-2:])

    # -- reads and watches -------------------------------------------------------------------

    def lasting_modes(self, session):
        """The watches that the session may add. None of them means that it sets the usual ones."""
        return [PERSISTENT, RECURSIVE] if self.is_new else {3: [PERSISTENT], 4: [RECURSIVE]}.get(
            session, [])

    def sets_usual_watches(self, session):
        return self.is_new or not self.lasting_modes(session)

    def read(self, session):
        opcodes = [GET_DATA, GET_CHILDREN, GET_CHILDREN_2]
        opcodes += [EXISTS, EXISTS] if self.is_new or not self.has_acls else []
        path = self.path_to_read()
        if self.chance(0.02):
            path = self.root + self.pick([end for end in BAD_ENDS if "\0" not in end])
        return self.pick(opcodes), path, self.sets_usual_watches(session) and self.chance(0.6)

    def multi_read(self):
        return MULTI_READ, Parts(self.some(
            lambda: (self.pick([GET_DATA, GET_CHILDREN]), self.path_to_read(), self.chance(0.2)),
            0, 1, 2, 3, 8))

    def about_watches(self, session):
        modes = self.lasting_modes(session)
        if modes and self.chance(0.3):
            return ADD_WATCH, self.path_to_read(), self.pick(modes)
        types = [1, 2, 3, 4, 5] if self.is_new else [3] if modes else [1, 2, 3]
        opcode = CHECK_WATCHES if self.is_new and self.chance(0.5) else REMOVE_WATCHES
        return opcode, self.path_to_read(), self.pick(types)

    def set_watches(self, session):
        def paths(are_allowed):
            return self.some(self.path_to_read, 0, 1, 2, 4) if are_allowed else []
        has_usual = self.sets_usual_watches(session) and (self.is_new or not self.has_acls)
        usual = [paths(has_usual) for _ in range(3)]
        lasting = [paths(mode in self.lasting_modes(session)) for mode in (PERSISTENT, RECURSIVE)]
        if any(lasting) or self.chance(0.2):
            return SET_WATCHES_2, LAST_ZXID, *usual, *lasting
        return SET_WATCHES, LAST_ZXID, *usual

    def other(self):
        return self.pick([
            (GET_ACL, self.path_to_read()), (GET_ACL, self.path()), (SYNC, self.path()), (PING,),
            (COUNT_ALL, self.path_to_read()), (WHO_AM_I,), (SET_DATA, self.root, self.data(), -1),
            (GET_EPHEMERALS, self.pick([None, "", "/", self.parent(), self.root + "/lo"])),
        ])

    def request(self, session):
        makers = [self.change, self.multi, lambda: self.read(session), self.multi_read,
                  lambda: self.about_watches(session), self.other]
        return self.rng.choices(makers, [35, 12, 25, 4, 12, 12])[0]()

    def auth(self):
        """ZooKeeper answers this before earlier requests, so it is sent alone."""
        return AUTH, 0, *self.pick([("digest", ANNA), ("digest", "no colon"), ("digest", ""),
                                    ("ip", "ignored")])
