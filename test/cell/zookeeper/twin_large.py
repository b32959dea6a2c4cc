"""Random requests at the size limits for the twin test: large directories, multis and results."""
from lib.zookeeper_wire import CREATE, DELETE, GET_CHILDREN, GET_DATA, OPEN_ACL, SET_DATA
from twin_side import CHECK, COUNT_ALL, GET_CHILDREN_2, MULTI, MULTI_READ, Acl, Parts, body_of

OPEN = Acl(OPEN_ACL)
FRAME_BYTES = 1048575
OPERATIONS = 10000
HEADER_BYTES, PART_BYTES = 8, 9


def batches(parts):
    """Splits the parts into the largest multis that the limits allow."""
    batch, size = Parts(), HEADER_BYTES + PART_BYTES
    for part in parts:
        more = PART_BYTES + len(body_of(part, 0))
        if size + more > FRAME_BYTES or len(batch) == OPERATIONS:
            yield batch
            batch, size = Parts(), HEADER_BYTES + PART_BYTES
        batch.append(part)
        size += more
    yield batch


class LargeRequests:
    """Makes requests for one directory, whose listing has at least 1.2 MB."""

    def __init__(self, requests, children):
        self.requests, self.rng, self.pick = requests, requests.rng, requests.pick
        self.directory, self.blob = requests.root + "/crowd", requests.root + "/blob"
        self.paths = [f"{self.directory}/{i:0{1200000 // children}}" for i in range(children)]
        self.deck = []

    def filling(self):
        parts = [(CREATE, path, b"x", OPEN, 0) for path in (self.blob, self.directory, *self.paths)]
        return [(MULTI, batch) for batch in batches(parts)]

    def emptying(self):
        return [(MULTI, batch) for batch in batches((DELETE, path, -1) for path in self.paths)]

    def count(self):
        return self.pick([1024, 1025, self.rng.randrange(1026, OPERATIONS), OPERATIONS])

    def multi(self, _session):
        """Each group of parts leaves its node in place. A random part may make the multi fail."""
        parts, count, data = [], self.count(), self.rng.randbytes(self.pick([0, 0, 60, 900]))
        while len(parts) < count:
            path = self.pick(self.paths)
            parts += self.pick([[(SET_DATA, path, data, -1)], [(CHECK, path, -1)],
                                [(DELETE, path, -1), (CREATE, path, data, OPEN, 0)]])
        if self.requests.chance(0.4):
            parts.insert(self.rng.randrange(count), self.requests.change(False))
        batch = next(batches(parts))
        while batch[-1][0] == DELETE:
            batch.pop()
        return MULTI, batch

    def full_frame(self, _session):
        def request(size):
            return MULTI, Parts([(SET_DATA, self.blob, self.rng.randbytes(n), -1)
                                 for n in (size, 600000)])
        return request(FRAME_BYTES - HEADER_BYTES - len(body_of(request(0), 0)))

    def multi_read(self, _session):
        parts = [(GET_DATA, self.pick(self.paths), False)
                 for _ in range(self.pick([0, self.count()]))]
        parts += [(GET_CHILDREN, self.directory, False)] * self.pick([0, 1, 2])
        parts += [(GET_DATA, self.blob, False)] * self.pick([0, 2, 5])
        parts += self.requests.multi_read()[1]
        self.rng.shuffle(parts)
        return MULTI_READ, next(batches(parts))

    def listing(self, session):
        return (self.pick([GET_CHILDREN, GET_CHILDREN_2]), self.directory,
                self.requests.sets_usual_watches(session))

    def request(self, session):
        """Every kind of request is drawn before any is drawn again."""
        if not self.deck:
            self.deck = [self.multi, self.multi, self.full_frame, self.multi_read, self.multi_read,
                         self.listing, lambda _: (COUNT_ALL, self.directory)]
            self.rng.shuffle(self.deck)
        return self.deck.pop()(session)
