"""A PUT creates the missing parent directories of its lock, where its caller may create them."""
import contextlib
import pathlib
import types

from lib import cases
from lib.cases import case
from lib.cell import Cell
from lib.http_gateway import HttpGateway, response_of

SECRET, ORPHAN = "secret-0123456789", "secret-9876543210"


@cases.share
@contextlib.contextmanager
def served():
    with Cell(1, tls=True, name="prod") as c, HttpGateway(c) as g:
        yield types.SimpleNamespace(cell=c, gateway=g)


def put(g, path, secret=None, **query):
    headers = {"Authorization": f"Bearer {secret}"} if secret else None
    return g.call("PUT", "/ls/local/" + path, headers, **{"id": "a", "life": "1h", **query})


def exists(c, path):
    return c.chubby("stat", "/ls/local/" + path, check=False).returncode == 0


def crowd(g, top):
    """Sends requests whose new parents overlap in part, without waiting for the responses."""
    return [g.send("PUT", f"/ls/local/{top}/a/b{i % 3}/{'c/' * (i % 4)}lock{i}", id=i, life="1h")
            for i in range(60)]


def assert_newly_held(requests):
    for status, body in map(response_of, requests):
        assert status == 200 and not body["already_held"], body


@case
def created(s):
    """only PUT creates parents, and they outlast an ephemeral lock"""
    g, path = s.gateway, "/ls/local/new/a/b/lock"
    assert g.call("GET", path)[0] == 200 and g.call("DELETE", path, id="a")[0] == 200
    assert g.call("PATCH", path, id="a", life=5)[0] == 410
    assert not exists(s.cell, "new")
    grants = [put(g, "new/a/b/lock", ephemeral=True, wait=5)[1] for _ in range(2)]
    assert [grant["already_held"] for grant in grants] == [False, True]
    assert g.call("DELETE", path, id="a")[1]["released"]
    assert exists(s.cell, "new/a/b")


@case
def escaped(s):
    """an encoded slash creates a directory, and one that is encoded twice does not"""
    assert put(s.gateway, "once%2Fx")[0] == 200 and exists(s.cell, "once")
    assert put(s.gateway, "twice%252Fx")[1]["fence_name"] == "/ls/prod/twice%2Fx"
    assert not exists(s.cell, "twice")


@case
def concurrent(s):
    """requests that race for the same new parents all succeed"""
    assert_newly_held(crowd(s.gateway, "race"))


@case
def file_as_parent(s):
    """a file at any depth of the path is a conflict"""
    assert put(s.gateway, "file")[0] == 200
    for path in "file/x", "file/a/x", "file/a/b/x":
        status, body = put(s.gateway, path)
        assert (status, body["error"]) == (409, "NOT_DIRECTORY"), body


@case
def deep(s):
    """a request creates at most 16 directories, and none if it needs more"""
    for depth in 17, 127:
        status, body = put(s.gateway, "d/" * depth + "x")
        assert status == 404 and "more than 16" in body["message"], body
    assert put(s.gateway, "d/" * 128 + "x")[0] == 400
    assert not exists(s.cell, "d")
    for depth in 16, 32:
        assert put(s.gateway, "d/" * depth + "x")[0] == 200


@case
def secrets(s):
    """a caller creates neither its secret's directory nor the ancestors of that directory"""
    c, file = s.cell, pathlib.Path(s.cell.path("secrets"))
    file.write_text(f"ci /ls/prod/ci/ {SECRET}\norphan /ls/local/no/such {ORPHAN}\n", "ascii")
    with HttpGateway(c, "--http-secrets", str(file)) as g:
        for path, secret in [("ci/x", SECRET), ("ci/a/b/x", SECRET), ("no/such", ORPHAN),
                             ("no/such/a/x", ORPHAN)]:
            status, body = put(g, path, secret)
            assert status == 404 and "chubby mkdir -p" in body["message"], (path, body)
        assert not exists(c, "ci") and not exists(c, "no")
        c.chubby("mkdir", "/ls/local/ci")
        assert put(g, "ci/a/b/x", SECRET)[0] == 200


@case
def acls(s):
    """the nearest existing directory decides, whatever the ACLs above it say"""
    c = s.cell
    c.chubby("mkdir", "-p", "/ls/local/closed/open")
    c.chubby("acl", "set", "/ls/local/closed", "--write", "administer")
    with HttpGateway(c, "--tls", c.certificate("gateway", "client", "gateway")) as g:
        assert put(g, "closed/a/b/x")[0] == 403 and not exists(c, "closed/a")
        assert put(g, "closed/open/a/b/x")[0] == 200


@case
def quota(s):
    """directories that exceed a quota get 429, and none of them is created"""
    s.cell.chubby("mkdir", "/ls/local/small")
    s.cell.chubby("quota", "/ls/local/small", "--nodes", "3")
    status, body = put(s.gateway, "small/a/b/c/d/x")
    assert status == 429 and "quota" in body["message"], body
    assert not exists(s.cell, "small/a")
    assert put(s.gateway, "small/a/b/x")[0] == 200


@case
def failover(_):
    """requests that create parents succeed across a failover, in a cell without ACLs"""
    with Cell(3, by_hand=True, tls=False) as c, HttpGateway(c) as g:
        master = c.wait_master()
        first, *others = crowd(g, "before")
        assert_newly_held([first])  # The deeper paths need more steps, and are still under way.
        c.kill(master)
        later = crowd(g, "after")
        # The first master may have granted a claim whose response it could not send.
        for status, body in map(response_of, others):
            assert status == 200, body
        assert_newly_held(later)
