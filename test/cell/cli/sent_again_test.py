"""An operator's command takes effect once, although the tool sends its request again.

The tool speaks with a real cell through a proxy, which loses the answer to the first request that
changes something.
"""
import concurrent.futures
import json
import subprocess

import grpc

from lib import cell as cells
from lib import ports, raw
from lib.cases import case

PATH = "/ls/local/job"


class LosesAnAnswer(grpc.GenericRpcHandler):
    """Passes calls on to a cell of one replica. After the first call of `method` that succeeds it
    runs `meanwhile`, and answers as a connection does that broke."""

    def __init__(self, c, method, meanwhile):
        self.method, self.meanwhile = method, meanwhile
        self.channel = raw.channel(c.servers)
        self.server = grpc.server(concurrent.futures.ThreadPoolExecutor(1), [self])
        self.address = f"127.0.0.1:{self.server.add_insecure_port('127.0.0.1:0')}"

    def __enter__(self):
        self.server.start()
        return self

    def __exit__(self, kind, *_):
        self.server.stop(None).wait()
        self.channel.close()
        assert kind or self.meanwhile is None, "no answer was lost"

    def service(self, details):
        def pass_on(request, context):
            try:
                answer = self.channel.unary_unary(details.method)(request, raw.DEADLINE_S)
            except grpc.RpcError as refusal:
                context.set_trailing_metadata(refusal.trailing_metadata())
                context.abort(refusal.code(), refusal.details())
            if self.meanwhile is not None and details.method.endswith("/" + self.method):
                meanwhile, self.meanwhile = self.meanwhile, None
                meanwhile()
                context.abort(grpc.StatusCode.UNAVAILABLE, "the answer was lost")
            return answer
        return grpc.unary_unary_rpc_method_handler(pass_on)


def revoked_once(*modes):
    """Revokes a lock with holders of these modes, behind which one more client waits."""
    with cells.Cell(replicas=1, tls=False) as c:
        def parties():
            return [p for lock in c.locks(PATH) for p in lock["holders"] + lock["waiters"]]

        jobs = []
        try:
            for mode in *modes, []:
                jobs.append(subprocess.Popen(
                    [cells.CHUBBY, "lock", "--lock-delay", "0", *mode, PATH, "--", "sleep", "600"],
                    env=c.env, stderr=subprocess.DEVNULL))
                cells.wait_for("the job to ask", lambda: len(parties()) == len(jobs))
            with LosesAnAnswer(c, "RevokeLock", lambda: None) as proxy:
                said = c.chubby("revoke", "--yes", "--json", "--servers", proxy.address, PATH)
            assert json.loads(said.stdout)["revoked"] == len(modes), said.stdout
            assert json.loads(said.stdout)["lease_left_ms"] == 60000, "the lease is not known"
            assert [p["pid"] for p in parties()] == [jobs[-1].pid], parties()
        finally:
            for job in jobs:
                job.terminate()
                job.wait(60)


@case
def revoke():
    """the waiter that has got a revoked lock keeps it, and the tool reports who has lost it"""
    revoked_once([])
    revoked_once(["--shared"], ["--shared"])


@case
def member_remove():
    """a new member that has got the number of a removed one stays"""
    with cells.Cell(replicas=1, tls=False) as c:
        def add(port):
            c.chubby("member", "add", "--learner", f"127.0.0.1:{port}", f"127.0.0.1:{port + 100}")

        base = ports.free_base(2)
        add(base + 1)
        with LosesAnAnswer(c, "ChangeMember", lambda: add(base + 2)) as proxy:
            said = c.chubby("member", "remove", "2", "--servers", proxy.address, check=False)
        assert "a new member has got its number" in said.stderr, said
        assert [m["address"] for m in c.members()[1:]] == [f"127.0.0.1:{base + 2}"], c.members()


@case
def the_others():
    """adding a member, ending a session and setting the history's limits succeed when repeated"""
    with cells.Cell(replicas=1, tls=False) as c:
        base, holder = ports.free_base(1), c.hold_lock(PATH)
        try:
            for method, *words in (
                    ("ChangeMember", "member", "add", "--learner", f"127.0.0.1:{base + 1}",
                     f"127.0.0.1:{base + 101}"),
                    ("ChangeMember", "member", "remove", "2"),
                    ("ChangeMember", "upgrade", "finish"),
                    ("EndSessionOf", "session", "end",
                     str(c.locks(PATH)[0]["holders"][0]["session"])),
                    ("SetHistoryLimits", "history-limits", "--yes", "--holds", "0")):
                with LosesAnAnswer(c, method, lambda: None) as proxy:
                    c.chubby(*words, "--servers", proxy.address)
            assert len(c.members()) == 1, c.members()
        finally:
            holder.terminate()
            holder.communicate(timeout=60)
