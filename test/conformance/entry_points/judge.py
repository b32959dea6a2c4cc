"""The table's own access to the cell, without a client library and without the proxy."""
import asyncio
import collections
import contextlib
import functools
import itertools
import json
import subprocess

import grpc

from lib import cases
from lib import cell as cells
from lib.raw import admin_pb, chubby_lock, pb

CELL = "table"  # It is not `local`, so that fence names show whether they have the real name.
DIRECTORY = None  # stands in place of the contents of a file
Rival = collections.namedtuple("Rival", "handle grant")
handle_numbers = itertools.count(1 << 40)  # Clients count from 1.


class Refused(AssertionError):
    def __init__(self, method, error):
        self.code = pb.Code.Name(error.code)
        super().__init__(f"the judge's {method} was refused: {self.code}: {error.message}")


@contextlib.contextmanager
def unless(*codes):
    try:
        yield
    except Refused as refusal:
        if refusal.code not in codes:
            raise


def fence_name(path):
    return path.replace("/ls/local/", f"/ls/{CELL}/", 1)


def local_path(name):
    return name.replace(f"/ls/{CELL}/", "/ls/local/", 1)


async def run_tool(address, env, *words):
    """Returns the exit status and the output."""
    tool = await asyncio.create_subprocess_exec(
        cells.CHUBBY, *words, env=dict(env, CHUBBY_SERVERS=address), stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    output, _ = await tool.communicate()
    return tool.returncode, output.decode()


@functools.cache
def stub_of(channel, method):
    """Returns the function of a method, and the class of its request."""
    for module, service in (pb, "Chubby"), (admin_pb, "Admin"):
        found = module.DESCRIPTOR.services_by_name[service].methods_by_name.get(method)
        if found:
            request = getattr(module, found.input_type.name)
            reply = getattr(module, found.output_type.name)
            return channel.unary_unary(f"/chubby.v1.{service}/{method}", request.SerializeToString,
                                       reply.FromString), request
    raise KeyError(method)


class Judge:
    """Has one session, whose handles are the rivals of the client."""

    def __init__(self, cell, channel):
        self.cell, self.channel = cell, channel
        self.header = None

    async def call(self, method, **fields):
        function, request = stub_of(self.channel, method)
        if "header" in request.DESCRIPTOR.fields_by_name:
            fields.setdefault("header", self.header)
        try:
            return await function(request(**fields), timeout=cases.HANG_S)
        except grpc.RpcError as failure:
            error = chubby_lock.refusal_of(failure)
            if not error or error.code in (pb.UNAVAILABLE, pb.NOT_MASTER, pb.SESSION_EXPIRED):
                raise cases.Late(f"the judge's {method} has failed: {failure.details()}") from None
            raise Refused(method, error) from None

    async def begin(self):
        reply = await self.call("CreateSession", lease_ms=60000, command="judge")
        self.header = pb.Header(session_id=reply.session_id, epoch=reply.epoch)

    async def end(self):
        with contextlib.suppress(cases.Late):
            await self.call("EndSession")

    async def tool(self, *words):
        return await run_tool(self.cell.loopback(1), self.cell.env, *words)

    # -- nodes -------------------------------------------------------------------------------

    async def open(self, path, **how):
        return await self.call("Open", path=path, handle_number=next(handle_numbers), read=True,
                               **how)

    async def multi(self, *ops):
        return await self.call("Multi", ops=ops)

    async def create(self, nodes):
        """Creates the paths of a dict with their contents, in its order."""
        await self.multi(*(pb.MultiOp(
            kind=pb.MultiOp.CREATE, path=path, contents=contents,
            node_kind=pb.NODE_DIRECTORY if contents is DIRECTORY else pb.NODE_FILE)
            for path, contents in nodes.items()))

    async def write(self, path, contents):
        await self.multi(pb.MultiOp(kind=pb.MultiOp.WRITE, path=path, contents=contents))

    async def put(self, path, contents):
        """Replaces the node, if there is one, by a new persistent file."""
        with unless("NOT_FOUND"):
            await self.delete(path)
        await self.create({path: contents})

    async def delete(self, *paths):
        await self.multi(*(pb.MultiOp(kind=pb.MultiOp.DELETE, path=path) for path in paths))

    async def read(self, path):
        """Returns the contents of a file, or None if there is no such file."""
        with unless("NOT_FOUND", "IS_DIRECTORY", "NOT_DIRECTORY"):
            return (await self.call("Read", path=path)).contents
        return None

    async def children(self, path):
        """Returns the Stat of each child by its path."""
        with unless("NOT_FOUND", "NOT_DIRECTORY", "HANDLE_STALE"):
            listing = await self.call("ReadDir", handle=(await self.open(path)).handle)
            return {f"{path}/{entry.name}": entry.stat for entry in listing.entries}
        return {}

    async def stat(self, path):
        """Does not open the node, because a handle would keep an ephemeral node alive."""
        return (await self.children(path.rpartition("/")[0])).get(path)

    async def tree(self, path):
        nodes = await self.children(path)
        for child, stat in list(nodes.items()):
            if stat.child_count:
                nodes.update(await self.tree(child))
        return nodes

    # -- locks -------------------------------------------------------------------------------

    async def lock(self, path, kind=pb.NODE_UNSPECIFIED, wait=False, **how):
        """With `wait`, it joins the queue if the lock is taken, and returns without a grant."""
        opened = await self.open(path, write=True, create=pb.OpenRequest.CREATE_MAY, kind=kind,
                                 **how)
        reply = await self.call("Acquire", handle=opened.handle, mode=pb.LOCK_EXCLUSIVE,
                                try_only=not wait, lock_delay_ms=0, **how)
        return Rival(opened.handle, reply.grant)

    async def unlock(self, locks):
        for lock in locks:
            await self.call("CloseHandle", handle=lock.handle)

    async def revoke(self, path):
        with unless("NOT_FOUND", "NOT_HELD"):
            await self.call("RevokeLock", path=path, reason="the table")

    async def locks(self, path):
        """Returns the LockStatus of each lock in use at or below the path."""
        with unless("NOT_FOUND"):
            return (await self.call("ListLocks", path=path, by_path=True)).locks
        return []

    async def holders(self, path):
        """Returns the holders at or below the path with their locks, except for the judge."""
        return [(local_path(lock.path), holder) for lock in await self.locks(path)
                for holder in lock.holders if holder.session_id != self.header.session_id]

    async def waiters(self, path):
        return [waiter for lock in await self.locks(path) for waiter in lock.waiters
                if waiter.session_id != self.header.session_id]

    async def line(self, path):
        """Returns the clients that wait for a slot or a job."""
        return [each for each in (await self.call("Contenders", path=path)).contenders
                if not each.fencing_token]

    async def who(self, path):
        status, output = await self.tool("who", "--json", path)
        assert status in (0, 1, 2), output  # held, free, and no such node
        return json.loads(output)["holders"] if status == 0 else []
