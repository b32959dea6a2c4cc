"""The commands of docs/containers.md on real Podman, with the release image."""
import contextlib
import json
import os
import re
import resource
import signal
import subprocess

from lib import cases, processes
from lib.cases import case
from lib.cell import CHUBBY, is_whole, wait_for
from lib.names_world import run

import images
import machines
import manual
from machines import HANG_S, ROOM, Machine

PAGE = "docs/containers.md"
# These machines have no systemd, and may not raise their limits.
SETTINGS = """
[containers]
default_ulimits = ["nofile={0}:{0}", "nproc={1}:{1}"]
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "runc"
[network]
network_backend = "netavark"
network_config_dir = "/var/lib/networks"
""".format(*(resource.getrlimit(kind)[1] for kind in (resource.RLIMIT_NOFILE,
                                                      resource.RLIMIT_NPROC)))


@cases.share
@contextlib.contextmanager
def three_machines():
    """They have the addresses of the installation guide, and the test is its fourth machine."""
    machines.needs("podman")
    cases.needs("runc", "conmon", "/usr/lib/podman/netavark", "iptables")
    image = images.current()
    with machines.world():
        machines.start_switch("10.0.0.4/24")
        hosts = [Machine(f"machine-{i}") for i in (1, 2, 3)]
        for i, host in enumerate(hosts, 1):
            host.boot()
            host.plug_in(f"10.0.0.{i}/24")
            host.path("/run/containers.conf").write_text(SETTINGS)
            host.env["CONTAINERS_CONF"] = "/run/containers.conf"
            host.run("podman", "load", "-i", image.archive)
        yield hosts


def administrate(script):
    """Runs commands on the fourth machine."""
    return run("env", "-C", ROOM, f"PATH={os.path.dirname(CHUBBY)}:{os.environ['PATH']}",
               "bash", "-ec", script)


@contextlib.contextmanager
def holder(*words):
    """Runs `chubby lock` with these words, and expects it to keep its lock."""
    with subprocess.Popen([*words, "--", "sh", "-c", "echo holding; read -r line"], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as p:
        assert p.stdout.readline() == "holding\n"
        yield
        p.communicate("\n", HANG_S)
        assert p.returncode == 0, "the holder has lost its lock"


@case
def development(hosts):
    """the development cell serves locks in its container and at a published port, and keeps a lock
    through a restart"""
    host = hosts[0]
    start, = manual.commands(PAGE, "A development cell")
    host.shell(start.replace("podman run", "podman run -d"))
    lock = [CHUBBY, "lock", "--servers=127.0.0.1:7401", "--timeout=2m", "--lease=1m"]
    with holder(*host.command(*lock, "/ls/local/held")):
        assert host.shell(*manual.commands(PAGE, "On macOS and Windows")) == "alone\n"
        for port in 7601, 7480, 2181:
            host.shell(f": </dev/tcp/127.0.0.1/{port}")
        host.run("podman", "restart", "chubby")
        host.run(*lock, "/ls/local/later", "--", "true")
        who = host.run("podman", "exec", "chubby", "chubby", "who", "--json", "/ls/local/held")
        assert len(json.loads(who.stdout)["holders"]) == 1, who
    host.run("podman", "rm", "--force", "--volumes", "chubby")


@case
def read_only_root(hosts):
    """the image's default settings work with a read-only root, and have the UNIX socket if its
    directory is writable"""
    host = hosts[0]
    for i, (server, *options) in enumerate([
            ("127.0.0.1:7401", "--read-only-tmpfs=false"),
            ("unix:/run/chubby/socket", "--read-only-tmpfs=false", "--volume=socket:/run/chubby"),
            ("unix:/run/chubby/socket", "--read-only-tmpfs=true")]):
        start = ["podman", "run", "--read-only", *options, f"--volume=data-{i}:/var/lib/chubby"]
        host.run(*start, "--rm", "--entrypoint=sh", images.CURRENT, "-ec",
                 "cd /var/lib/chubby; chubbyd init --cell local --out new "
                 "--replica 1=127.0.0.1:7401,127.0.0.1:7501; mv new/1/* .; rm -r new")
        host.run(*start, "-d", "--name=default", images.CURRENT)
        r = host.run("podman", "exec", "default", "chubby", "lock", "--timeout=1m",
                     f"--servers={server}", "/ls/local/a", "--", "true", check=False)
        assert r.returncode == 0, (r, host.run("podman", "logs", "default"))
        host.run("podman", "rm", "--force", "--volumes", "default")


@case
def production(hosts):
    """the recipe creates a cell with TLS; a holder keeps its lock while the master is killed and
    restarted by Podman, and while the master is stopped"""
    def master():
        r = subprocess.run([*tool, "status", "--json"], capture_output=True, check=False)
        status = r.returncode == 0 and json.loads(r.stdout)
        return status and is_whole(status, 3) and next(
            hosts[replica["id"] - 1] for replica in status["replicas"]
            if replica["state"] == "master")

    _, authorities, replicas, initialization = manual.blocks(
        "docs/install.md", "Set up a three-replica cell")
    issue, = re.findall("chubby pki issue .*", replicas)
    administrate(authorities)
    for i, host in enumerate(hosts, 1):
        administrate(f"i={i}; {issue}; cp -r tls/$i {host.directory}/srv/tls")
        host.shell(*manual.blocks(PAGE, "A production cell"))
    assert administrate(initialization).endswith("alone\n")

    tool = ["env", f"CHUBBY_TLS={ROOM}/anna", "CHUBBY_CELL=berlin",
            "CHUBBY_SERVERS=10.0.0.1:7401,10.0.0.2:7401,10.0.0.3:7401", CHUBBY]
    with holder(*tool, "lock", "--timeout=1m", "/ls/berlin/held"):
        host = wait_for("all replicas", master, HANG_S)
        pid, = (int(pid) for members in host.cgroups["memory"].rglob("cgroup.procs")
                for pid in members.read_text().split() if processes.name_of(pid) == "chubbyd")
        assert os.stat(f"{host.directory}/srv/chubby/state.db").st_uid == 7401
        os.kill(pid, signal.SIGKILL)
        wait_for("the crash", lambda: processes.has_ended(pid))
        host = wait_for("the restart", master, HANG_S)
        host.run("podman", "stop", "--latest")
        assert host.shell("podman inspect --latest --format {{.State.ExitCode}}") == "0\n"
        assert len(json.loads(run(*tool, "who", "--json", "--timeout=1m",
                                  "/ls/berlin/held"))["holders"]) == 1
