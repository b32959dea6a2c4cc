"""Blank replicas, and the single steps of `chubby cell init`."""
import json
import os

from lib import cases
from lib import cell as cells
from lib import raw
from lib.raw import admin_pb, admin_rpc


class BlankCell(cells.Cell):
    """Replicas that begin with no directory."""

    def __init__(self, replicas=3, **how):
        super().__init__(replicas, by_hand=True, forwarded=True, started=False, **how)

    def make(self, *machines):
        pass

    def start_blank(self, *machines, name="local"):
        self.start(*machines or self.first_machines(), options=["--new-cell", name])

    def command(self, *machines):
        return ["cell", "init", "--json", *map(self.clients_at, machines or self.first_machines())]

    def init(self, *machines):
        return json.loads(self.chubby(*self.command(*machines), timeout=90).stdout)

    def has_store(self, i):
        return os.path.exists(self.path(str(i), "log.db"))

    def token(self):
        return int(self.chubby("lock", "/ls/local/job", "--", "sh", "-c",
                               "echo $CHUBBY_FENCING_TOKEN").stdout)


def step(c, i, which, plan=None, **more):
    """Sends one step, as a command does that is interrupted afterwards."""
    request = admin_pb.InitCellRequest(step=which, replica_id=i, address=c.clients_at(i), plan=plan,
                                       **more)
    with raw.channel(c.clients_at(i)) as channel:
        return admin_rpc.AdminStub(channel).InitCell(request, timeout=cases.HANG_S,
                                                      wait_for_ready=True)


def plan_of(c, *machines):
    answers = {i: step(c, i, "ASK") for i in machines}
    first = answers[machines[0]]
    return admin_pb.CellPlan(
        cell_id=b"id of sixteen by", handle_key=bytes(range(32)), format=first.format,
        created_unix_ms=first.now_unix_ms, members=[
            admin_pb.PlannedMember(replica_id=i, incarnation=a.incarnation, address=a.address,
                                   peer_address=a.peer_address) for i, a in answers.items()])
