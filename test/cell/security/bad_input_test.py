"""Bad input to every method of a cell, made from the descriptors of the protocol."""
import zlib

import mutants
from bench import bench_case
from lib.raw import User, admin_pb, pb

SERVICES = {"Chubby": pb, "Admin": admin_pb}


# -- good requests, of which the bad ones are made ----------------------------------------------

def waiting(u):
    """A handle in the queue of a lock, and its ticket."""
    u.acquire(u.fresh())
    name = f"/ls/local/s{u.id}-{u.names}"
    second = u.open(name)
    return second, u.acquire(second).ticket


def held(u):
    handle = u.fresh()
    u.acquire(handle)
    return handle


def directory(u):
    u.names += 1
    return u.open(f"/ls/local/d{u.id}-{u.names}", kind=pb.NODE_DIRECTORY)


def wait_request(u):
    # The holder's own question is answered at once.
    return pb.WaitRequest(header=u.header(), handle=held(u), wait_ms=100)


def cancel_request(u):
    handle, ticket = waiting(u)
    return pb.CancelRequest(header=u.header(True), handle=handle, ticket=ticket)


def numbered(request, handle, **more):
    """A request that changes something. The handle comes first: to open it took a number too."""
    return lambda u: (lambda h: request(header=u.header(True), handle=h, **more))(handle(u))


def open_request(u):
    u.names += 1
    return u.open_request(f"/ls/local/o{u.id}-{u.names}", kind=pb.NODE_FILE, contents=b"1")


def in_session_of_its_own(u):
    """A session that may be lost."""
    return pb.Header(session_id=User(u.raw, 1000).id)


def change_request(u):
    root, guest = u.visit()
    return pb.ChangeRequest(
        header=u.header(), handle=root, guest=guest, ordinal=1, identities=b"\0\3a:b",
        ops=[pb.ZnodeOp(kind=pb.ZnodeOp.ZNODE_CREATE, path="/n-", numbered=True, contents=b"x")])


def renew_request(u):
    root, guest = u.visit()
    return pb.RenewRequest(header=u.header(), handle=root, guests=[guest])


def offer_request(u):
    """The semaphore has so many free slots that no mutant of this request has to wait."""
    u.names += 1
    path = f"/ls/local/q{u.id}-{u.names}"
    u.raw.good("Open", u.open_request(path, kind=pb.NODE_DIRECTORY))
    u.raw.good("Open", u.open_request(f"{path}/slots", kind=pb.NODE_FILE, contents=b"256"))
    return pb.OfferRequest(header=u.header(), path=path, slots=256, owner="o", waited_ms=1,
                           take_ms=1, waiter=1)


def claim_request(u):
    u.names += 1
    return pb.ClaimRequest(
        header=pb.Header(cell="local"), path=f"/ls/local/c{u.id}-{u.names}", id="id",
        life_ms=600000, mode=pb.LOCK_SHARED, wait_ms=1, owner="o", host="h", pid=1, command="c")


def claimed(u):
    """Creates a claim, and returns the fields that identify it."""
    request = claim_request(u)
    assert u.raw.bytes("/chubby.v1.Chubby/Claim", request.SerializeToString()).code == "OK"
    return {"header": request.header, "path": request.path, "id": request.id}


GOOD = {
    "FindMaster": lambda u: pb.FindMasterRequest(wait_ms=100, cell="local"),
    "CreateSession": lambda u: pb.CreateSessionRequest(
        cell="local", lease_ms=1000, host="h", pid=1, command="c"),
    "KeepAlive": lambda u: pb.KeepAliveRequest(
        header=in_session_of_its_own(u), immediate=True, acked_invalidations=[1]),
    "EndSession": lambda u: pb.EndSessionRequest(header=in_session_of_its_own(u)),
    "Open": open_request,
    "CloseHandle": lambda u: pb.CloseRequest(header=u.header(), handle=u.fresh()),
    "GetContentsAndStat": lambda u: pb.GetContentsAndStatRequest(
        header=u.header(), handle=u.fresh()),
    "GetStat": lambda u: pb.GetStatRequest(header=u.header(), handle=u.fresh()),
    "ReadDir": lambda u: pb.ReadDirRequest(
        header=u.header(), handle=directory(u), after="a", limit=5),
    "SetContents": numbered(pb.SetContentsRequest, User.fresh, contents=b"x"),
    "SetAcl": numbered(pb.SetAclRequest, User.fresh, acl=["look"]),
    "Delete": numbered(pb.DeleteRequest, User.fresh),
    "Acquire": numbered(pb.AcquireRequest, User.fresh, mode=pb.LOCK_EXCLUSIVE, wait_ms=100,
                        lock_delay_ms=0),
    "Wait": wait_request,
    "Cancel": cancel_request,
    "Release": numbered(pb.ReleaseRequest, held),
    "CheckSequencer": lambda u: pb.CheckSequencerRequest(
        sequencer=u.acquire(u.fresh()).grant.sequencer, cell="local"),
    "Contenders": lambda u: pb.ContendersRequest(header=u.header(), handle=held(u)),
    "Offer": offer_request,
    "ReportDeath": lambda u: pb.ReportDeathRequest(
        cell="local", cell_id=u.raw.good("FindMaster", pb.FindMasterRequest()).cell_id,
        session_id=User(u.raw, 1000).id, skip_lock_delay=True),
    "Claim": claim_request,
    "Extend": lambda u: pb.ExtendRequest(**claimed(u), life_ms=1000),
    "Unclaim": lambda u: pb.UnclaimRequest(**claimed(u)),
    "Multi": lambda u: pb.MultiRequest(header=u.header(True), ops=[
        pb.MultiOp(kind=pb.MultiOp.GUARD_EXISTS, path="/ls/local")]),
    "Visit": lambda u: pb.VisitRequest(header=u.header(), handle=u.root(), password=bytes(16),
                                       lease_ms=5000, host="h", command="c"),
    "Renew": renew_request,
    "Change": change_request,
    "Look": lambda u: pb.LookRequest(header=u.header(), handle=u.root(), room_bytes=100000,
                                     items=[pb.LookItem(path="/", contents=True)]),
    "Read": lambda u: (u.fresh(), pb.ReadRequest(
        header=u.header(), path=f"/ls/local/s{u.id}-{u.names}"))[1],
    # Without a path it is answered at once; one that lost its `wait_ms` would be held for a minute.
    # bad_input_cases.py has those with paths and handles.
    "Watch": lambda u: pb.WatchRequest(header=u.header(), below=True, after=1, wait_ms=1,
                                       events=[pb.EVENT_CHILD_ADDED]),
    "Status": lambda u: admin_pb.StatusRequest(cell="local"),
    "ListLocks": lambda u: admin_pb.ListLocksRequest(cell="local", path="/ls/local", limit=1),
    "ListSessions": lambda u: admin_pb.ListSessionsRequest(cell="local", limit=1),
    "EndSessionOf": lambda u: admin_pb.EndSessionOfRequest(
        cell="local", session_id=User(u.raw, 1000).id),
    "RevokeLock": lambda u: (held(u), admin_pb.RevokeLockRequest(
        cell="local", path=f"/ls/local/s{u.id}-{u.names}"))[1],
    "Prune": lambda u: admin_pb.PruneRequest(cell="local", path="/ls/local", dry_run=True),
    "CheckAccess": lambda u: admin_pb.CheckAccessRequest(cell="local", path="/ls/local"),
    "History": lambda u: admin_pb.HistoryRequest(cell="local", path="/ls/local"),
    "SetHistoryLimits": lambda u: admin_pb.SetHistoryLimitsRequest(cell="local", holds=1000),
    "Usage": lambda u: admin_pb.UsageRequest(cell="local", path="/ls/local", children=True),
    "SetCapacity": lambda u: admin_pb.SetCapacityRequest(cell="local"),
    "SetQuota": lambda u: admin_pb.SetQuotaRequest(cell="local", path="/ls/local/none"),
    "Backup": lambda u: admin_pb.BackupRequest(cell="local"),
    # Of these even the good ones must name another cell: they would move what the test rests on.
    "TransferMaster": lambda u: admin_pb.TransferMasterRequest(cell="other"),
    "ChangeMember": lambda u: admin_pb.ChangeMemberRequest(cell="other"),
    "Join": lambda u: admin_pb.JoinRequest(cell="other"),
    "InitCell": lambda u: admin_pb.InitCellRequest(cell="local"),
}
NEVER_GOOD = {"TransferMaster", "ChangeMember", "Join"}

# Fields without which a request is none. Every other one may be left out.
NEEDED = {
    "header": "refused", "handle": "HANDLE_INVALID", "Open.path": "INVALID_PATH",
    "Open.create": "NOT_FOUND",  # a question then
    "Open.handle_number": "INVALID_ARGUMENT", "CheckSequencer.sequencer": "INVALID_ARGUMENT",
    "Multi.ops": "INVALID_ARGUMENT",
    "Visit.password": "INVALID_ARGUMENT", "Visit.lease_ms": "INVALID_ARGUMENT",
    "Change.guest": "OUTCOME_UNKNOWN", "Change.ordinal": "OUTCOME_UNKNOWN",
    "Change.ops": "INVALID_ARGUMENT", "Look.room_bytes": "TOO_LARGE",
    "Read.header": "OK", "Read.path": "INVALID_PATH",  # it needs no session
    "Watch.handle": "OK",
    "Claim.header": "OK", "Claim.path": "INVALID_PATH", "Claim.id": "INVALID_ARGUMENT",
    "Extend.header": "OK", "Extend.path": "INVALID_PATH", "Extend.id": "INVALID_ARGUMENT",
    "Unclaim.header": "OK", "Unclaim.path": "INVALID_PATH", "Unclaim.id": "INVALID_ARGUMENT",
    "Claim.life_ms": "INVALID_ARGUMENT", "Extend.life_ms": "INVALID_ARGUMENT",
    "SetQuota.path": "INVALID_PATH", "Prune.path": "INVALID_PATH", "Offer.path": "INVALID_PATH",
    "Acquire.mode": "INVALID_ARGUMENT", "RevokeLock.path": "INVALID_PATH",
    "CheckAccess.path": "INVALID_PATH",
    "EndSessionOf.session_id": "NOT_FOUND",
    "ReportDeath.cell_id": "INVALID_ARGUMENT", "ReportDeath.session_id": "INVALID_ARGUMENT",
}


def every_method(b):
    for service, module in SERVICES.items():
        for method in module.DESCRIPTOR.services_by_name[service].methods:
            if not method.client_streaming:
                yield service, method


def call(b, service, method, data):
    path = f"/chubby.v1.{service}/{method.name}"
    if not method.server_streaming:
        return b.raw.bytes(path, data)
    return b.raw.streamed(path, data)


def implemented(b, service, method):
    """The good request works, or the whole method is not there yet, and says so."""
    outcome = call(b, service, method, GOOD[method.name](b.user).SerializeToString())
    if method.name in NEVER_GOOD:
        b.judge(f"{method.name} to another cell", outcome, "WRONG_CELL UNIMPLEMENTED")
        return False
    if outcome.code == "UNIMPLEMENTED":
        b.judge(method.name, outcome, "UNIMPLEMENTED")
        return False
    b.judge(f"{method.name}, a good one", outcome, "OK")
    return True


@bench_case
def generated(b):
    """every field of every method's request: too large, out of range, of a wrong type, cut off"""
    for service, method in every_method(b):
        b.user.end()
        b.user = User(b.raw)
        there = implemented(b, service, method)
        seed = zlib.crc32(method.name.encode())
        good = GOOD[method.name](b.user)
        for label, data, expected in [*mutants.of_fields(good), *mutants.of_bytes(good, seed)]:
            if expected == "same":
                data = data[len(good.SerializeToString()):]
                data = GOOD[method.name](b.user).SerializeToString() + data
                expected = "OK"
            if not there:
                expected = "refused"
            b.judge(f"{method.name}: {label}", call(b, service, method, data), expected)


@bench_case
def missing(b):
    """every field missing, one at a time and all of them: refused where it is needed, only there"""
    for service, method in every_method(b):
        if method.name == "TransferMaster":
            continue  # It needs no field, and would move the master: see transfer_test.py.
        there = implemented(b, service, method)
        for field in GOOD[method.name](b.user).DESCRIPTOR.fields:
            good = GOOD[method.name](b.user)
            good.ClearField(field.name)
            needed = NEEDED.get(f"{method.name}.{field.name}") or NEEDED.get(field.name)
            if not there:
                needed = "refused"
            b.judge(f"{method.name} without {field.name}",
                    call(b, service, method, good.SerializeToString()), needed or "OK")
        fields = method.input_type.fields_by_name
        needs = any(f in NEEDED or f"{method.name}.{f}" in NEEDED for f in fields)
        b.judge(f"{method.name}, empty", call(b, service, method, b""),
                "refused" if needs or not there else "OK")
