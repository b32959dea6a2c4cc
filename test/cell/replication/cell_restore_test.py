"""`chubby cell init --from-backup` restores a backup onto blank replicas."""
import json
import os
import pathlib
import shutil
import subprocess

from lib import cases
from lib import cell as cells
from lib.cases import case

from blank_cell import BlankCell, plan_of, step

cases.side_by_side(3)
PIECE = 256 << 10


class RestoredCell(BlankCell):
    def begin(self):
        """Creates a cell whose backup has more than two pieces."""
        self.start_blank()
        self.init()
        for n in range(5):
            self.chubby("put", f"/ls/local/large{n}", stdin=str(n) * 250000)

    def back_up(self, value, *name):
        path = pathlib.Path(self.path(*name or (value,)))
        path.parent.mkdir(exist_ok=True)
        self.chubby("put", "/ls/local/value", value)
        self.chubby("backup", "--timeout", "30s", str(path))
        return path

    def lose_all(self, name="local"):
        self.lose_disk(1, 2, 3)
        for i in 1, 2, 3:
            self.start(i, options=["--new-cell", name, "--backup-directory", self.path(f"b{i}")])

    def restoring(self, source, *more):
        return [*self.command(), "--from-backup", str(source), "--lock-wait", "0", *more]

    def check(self, value, token):
        self.settle()
        assert self.chubby("cat", "/ls/local/value").stdout.strip() == value, \
            cases.violated("a write was lost")
        assert self.chubby("cat", "/ls/local/large4").stdout.strip() == "4" * 250000
        assert self.token() > token, cases.violated("the token did not grow")
        assert not list(pathlib.Path(self.data).glob("?/new-cell*"))


def damage(path):
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)


@case
def from_file():
    """unusable backups reserve nothing; concurrent commands restore one cell, with larger tokens"""
    with RestoredCell(tls=True) as c:
        c.begin()
        other, good = c.back_up("other"), c.back_up("good")
        c.refuses(1, "restored nothing", *c.restoring(good))
        c.refuses(1, "restored nothing", *c.restoring("latest"))
        token, old_id = c.token(), c.status()["cell_id"]
        c.lose_all()
        damage(other)
        c.refuses(1, "checksum is wrong", *c.restoring(other))
        c.refuses(1, "is empty", *c.restoring("-"), stdin="")
        c.refuses(1, "not a backup", *c.restoring("-"), stdin="text\n" * 10)
        c.refuses(1, "cannot read", *c.restoring(c.path("missing")))
        c.refuses(1, "intact backup", *c.restoring("latest"))
        c.refuses(64, "cannot begin above", *c.restoring(good, "--above", str(2**53 - 1)))
        c.refuses(64, "either", *c.restoring(good, "--empty"))
        c.refuses(77, "administrator", *c.restoring(good), tls=c.certificate("client"))
        assert not any(map(c.has_store, (1, 2, 3)))

        first = subprocess.Popen([cells.CHUBBY, *c.restoring(good)], env=c.env,
                                 stdout=subprocess.PIPE)
        second = subprocess.run([cells.CHUBBY, "cell", "init", "--json", "--from-backup", "-",
                                 "--lock-wait", "0"],
                                env=c.env, input=good.read_bytes(), stdout=subprocess.PIPE,
                                timeout=90, check=True)
        said = json.loads(first.communicate(timeout=90)[0])
        assert said["cell_id"] == json.loads(second.stdout)["cell_id"] != old_id
        c.check("good", token)
        assert json.loads(c.chubby(*c.restoring(good)).stdout) == dict(said, made=False)
        c.refuses(1, "restored nothing", *c.restoring(other))
        c.refuses(1, "restored nothing", *c.restoring(good, "--above", "5"))


@case
def from_latest():
    """beside backups the operator must choose; `latest` is the newest intact one of any replica"""
    with RestoredCell() as c:
        c.begin()
        c.back_up("old", "b3", "local-3-9.backup")
        good = c.back_up("good", "b2", "local-2-1.backup")
        damage(c.back_up("damaged", "b2", "local-2-2.backup"))
        token = c.token()
        c.lose_all()
        assert "--empty" in c.refuses(1, "--from-backup latest", *c.command())
        assert "--from-backup" in step(c, 2, "ASK").misfit, "an older tool would continue"
        said = c.chubby(*c.restoring("latest")).stderr
        assert "local-2-2.backup is damaged" in said and said.count("--lock-wait 27s") == 1, said
        c.check("good", token)

        c.lose_all()
        c.chubby(*c.command(), "--empty")
        assert "value" not in c.chubby("ls", "/ls/local").stdout and good.exists()
        c.back_up("empty", "b3", "local-3-10.backup")
        c.lose_all()
        assert f"restore {c.path('b3')}/local-3-" in c.chubby(*c.restoring("latest")).stderr

        c.lose_all("paris")
        c.refuses(1, "intact backup", *c.restoring("latest"))
        c.refuses(64, "--rename", *c.restoring(good))
        c.chubby(*c.restoring(good, "--rename", "--above", str(2 * token)))
        c.check("good", 2 * token)


@cases.nightly_case
def interrupted():
    """uploads and reservations survive interruptions, and never yield a cell with other contents"""
    with RestoredCell(joining=True) as c:
        c.begin()
        other, good = c.back_up("other"), c.back_up("good")
        token, data = c.token(), good.read_bytes()
        c.lose_all()
        plan = plan_of(c, 1, 2, 3)
        plan.restore_format, plan.format, plan.backup_digest = plan.format, 0, int(data[-17:], 16)

        def upload(i, *offsets):
            return [step(c, i, "STAGE", plan, offset=at, total_bytes=len(data),
                         data=data[at:at + PIECE]) for at in offsets][-1]

        assert upload(1, 0, 0, 2 * PIECE).received_bytes == PIECE
        assert not step(c, 1, "RESERVE", plan).plan.members
        for i in 1, 2, 3:
            assert upload(i, *range(0, len(data), PIECE)).staged_digest == plan.backup_digest
        assert step(c, 2, "RESERVE", plan).plan.format == 0, "an older tool would adopt the plan"
        c.kill(1, 2, 3)
        # A crash in the middle of creating the store leaves these files.
        os.mkdir(c.path("2", "new-cell.store"))
        for name in "log.db.new", "state.db", "new-cell.store/promise":
            shutil.copy(other, c.path("2", name))
        c.start_blank()
        c.refuses(1, "Repeat that command", *c.restoring(other))
        c.refuses(1, "Repeat that command", *c.command(), "--empty")
        assert c.init()["cell_id"] == plan.cell_id.hex()
        c.check("good", token)

        c.lose_disk(3)
        c.start_blank(3)
        assert not c.init()["made"]
        c.check("good", token)


@case
def from_survivor():
    """a replica that has restarted without a quorum supplies the backup"""
    with RestoredCell(joining=True) as c:
        c.begin()
        c.chubby("put", "/ls/local/value", "good")
        token = c.token()
        c.settle()
        c.kill(1)
        c.lose_disk(2, 3)
        c.start_blank()
        c.refuses(1, "--from-backup", *c.command())
        c.chubby("backup", "--timeout", "30s", c.path("survivor"))
        c.refuses(1, "restored nothing", *c.restoring(c.path("survivor")))
        c.lose_disk(1)
        c.start_blank(1)
        c.chubby(*c.restoring(c.path("survivor")))
        c.check("good", token)


@case
def certified_ids():
    """a restore takes the replica IDs from the certificates, and locks wait by default"""
    with RestoredCell(tls=True) as c:
        c.begin()
        good = c.back_up("good")
        c.lose_disk(1, 2, 3)
        c.certify_replica(4)
        shutil.copytree(c.tls_of(4), c.tls_of(5))
        c.start_blank(1, 3, 4, 5)
        c.refuses(1, "both be replica 4", *c.command(1, 4, 5), "--from-backup", str(good))
        c.stop(5)
        c.refuses(64, "requires --from-backup", *c.command(1, 3, 4), "--lock-wait", "0")
        c.refuses(64, "24h", *c.restoring(good, "--lock-wait", "25h"))
        said = c.chubby(*c.command(4, 1, 3), "--from-backup", str(good)).stderr
        assert "no locks in its first 27 s" in said, said
        c.refuses(75, "was restored", "lock", "--try", "/ls/local/job", "--", "true")
        assert {m["replica"]: m["address"] for m in c.members()} == {
            i: c.clients_at(i) for i in (1, 3, 4)}
        assert c.chubby("cat", "/ls/local/value").stdout.strip() == "good"
