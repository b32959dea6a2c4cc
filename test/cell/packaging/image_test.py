"""deploy/static-tool, deploy/archive and deploy/image: programs in an empty root, and the image
unpacked by umoci.
No container engine runs: the test gives the entry point what an engine would.

All of it runs in network namespaces of its own. `--arch arm64` tests that tool, under qemu.
"""
import contextlib
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import tempfile
import types

from lib import cases, names_world, processes
from lib import cell as cells
from lib.cases import case
from roots import INSIDE, chroot, run, static_tool, write

ARCH = cases.option("arch", "")
EMULATOR = ["/qemu"] if ARCH else []
# As an engine does with --read-only: the image, a volume, and the kernel's file systems.
MOUNTS = """
mount --make-rprivate /
mount --bind "$0" "$0"
mount -o remount,bind,ro "$0"
mount --bind "$0/../volume" "$0/var/lib/chubby"
mount -t proc proc "$0/proc"
mount --rbind /dev "$0/dev"
exec "$@"
"""


@cases.share
@contextlib.contextmanager
def built():
    cases.needs_root("change the root directory")
    cases.needs("dpkg", "busybox", "umoci", "skopeo", *["qemu-aarch64-static"] * bool(ARCH))
    # The tool is built before the network is gone, and found again inside.
    if "CHUBBY_STATIC_TOOL" not in os.environ:
        os.environ["CHUBBY_STATIC_ROOM"] = room = tempfile.mkdtemp(prefix="chubby-image-")
        os.environ["CHUBBY_STATIC_TOOL"] = static_tool(room, *["--arch", ARCH] * bool(ARCH))
    with names_world.world_with_names():
        room = os.environ.get("CHUBBY_STATIC_ROOM") or tempfile.mkdtemp(prefix="chubby-image-")
        try:
            yield types.SimpleNamespace(room=room, tool=os.environ["CHUBBY_STATIC_TOOL"])
        finally:
            shutil.rmtree(room)


def empty_root(b):
    root = tempfile.mkdtemp(dir=b.room)
    shutil.copy(b.tool, f"{root}/chubby")
    if ARCH:
        shutil.copy(shutil.which("qemu-aarch64-static"), f"{root}/qemu")
    return root


@case
def one_file(b):
    """the tool has at most 10 MB, is hardened, and comes with the licences of what is in it"""
    assert os.path.getsize(b.tool) <= 10_000_000, os.path.getsize(b.tool)
    headers = run("readelf", "--wide", "--program-headers", "--dynamic", b.tool)
    assert "INTERP" not in headers and "NEEDED" not in headers, headers
    assert "Position-Independent" in headers and "GNU_RELRO" in headers, headers
    with open(f"{b.tool}.notices", encoding="utf-8") as f:
        named = re.findall(r"(?m)^==== (\S+) \S+, of Debian$", f.read())
    assert named == ["glibc", "openssl", "nghttp2", "libsodium", "jansson", "nanopb"], named


@case
def alone_in_root(b):
    """with nothing but its certificate it takes a lock over TLS, by address, hosts file and DNS"""
    root, names = empty_root(b), names_world.names()
    tool = [*EMULATOR, "/chubby"]
    names.hosts({"lock1.test": "127.0.0.1"})

    def lock(status=0, **env):
        return run(*chroot(root), *tool, "lock", "--timeout", "30s" if status == 0 else "2s",
                   "/ls/local/a", "--", *tool, "--version", status=status,
                   env={"CHUBBY_TLS": "/tls", **env})

    with cells.Cell(1, tls=True, by_hand=True, started=False) as c:
        shutil.rmtree(c.tls_of(1))
        c.certificate(1, "replica", "1", "127.0.0.1,lock1.test,lock2.test")
        c.start()
        shutil.copytree(c.certificate("job"), f"{root}/tls")
        version, port = c.chubby("--version").stdout, c.base + 1
        assert lock(CHUBBY_SERVERS=c.servers) == version

        lock(69, CHUBBY_SERVERS=f"lock1.test:{port}")
        write(f"{root}/etc/hosts", "127.0.0.1 lock1.test\n")
        assert lock(CHUBBY_SERVERS=f"lock1.test:{port}") == version

        # What the host has set up for its own libraries would make the static ones load modules.
        write(f"{root}/etc/nsswitch.conf", "hosts: resolve myhostname\n")
        write(f"{root}/usr/lib/ssl/openssl.cnf", "openssl_conf = a\n[a]\nproviders = b\n"
              "[b]\nfips = c\nbase = d\n[c]\nactivate = 1\n[d]\nactivate = 1\n")
        write(f"{root}/etc/resolv.conf", "nameserver 127.0.0.1\nsearch test\n")
        names.dns["lock2.test"] = "127.0.0.1"
        assert lock(CHUBBY_SERVERS=f"lock2.test:{port}") == version


@case
def signals_once(b):
    """without a dynamic linker, too, the command gets each signal once"""
    if ARCH:
        raise cases.Skipped("a program under qemu cannot start itself")
    build = tempfile.mkdtemp(dir=b.room)
    for name in set(os.listdir(cells.BUILD)) - {"cli"}:
        os.symlink(f"{cells.BUILD}/{name}", f"{build}/{name}")
    os.mkdir(f"{build}/cli")
    shutil.copy(b.tool, f"{build}/cli/chubby")
    run(f"{cells.TOP}/test/cell/run", "signals", "time_out", "without_terminal",
        env=dict(os.environ, CHUBBY_BUILD=build))


@case
def archive(b):
    """in a root without a shell or libraries, the archive runs a cell with TLS, also by a link"""
    if ARCH:
        raise cases.Skipped("the archive is for this machine's processor")
    root = tempfile.mkdtemp(dir=b.room)
    for directory in "proc", "dev", "opt", "data":
        os.mkdir(f"{root}/{directory}")
    os.chmod(root, 0o755)
    os.chown(f"{root}/data", 1000, 1000)
    run("tar", "-C", f"{root}/opt", "--strip-components=1", "-xf", run(
        f"{cells.TOP}/deploy/archive", "--out", b.room, "--daemon", cells.CHUBBYD,
        "--tool", b.tool).strip())
    os.symlink("opt/bin/chubbyd", f"{root}/chubbyd")
    user = shlex.join(chroot(root, "--userspec=1000:1000"))
    assert run(*INSIDE, root, "sh", "-ec", f"""
        {user} /chubbyd dev --data /data --replicas 3 --tls &
        timeout 60 sh -ec "until [ -e {root}/data/env ]; do kill -0 $!; sleep 0.1; done"
        CHUBBY_TLS=/data/tls/administrator {user} /opt/bin/chubby lock --timeout 30s /ls/local/a \\
            -- /chubbyd --version
        {user} /chubbyd reload $(cat {root}/data/1/pid) >&2""") == run(cells.CHUBBYD, "--version")


def laptop_command():
    """Returns the published port and the arguments of the entry point, as the manual has them."""
    with open(f"{cells.TOP}/docs/containers.md", encoding="utf-8") as f:
        line = re.search(r"(?m)^podman run .* dev .*", f.read().replace("\\\n", ""))[0]
    words = shlex.split(line, comments=True)
    return words[words.index("-p") + 1].split(":")[-1], words[words.index("dev"):]


def unpacked(b):
    """Returns the image's root, and how a runtime is to start its process."""
    archive = run(f"{cells.TOP}/deploy/image", "--out", b.room, "--daemon", cells.CHUBBYD,
                  "--tool", b.tool).strip()
    version = run(cells.CHUBBY, "--version").split()[1]
    listed = json.loads(run("skopeo", "list-tags", f"docker-archive:{archive}"))
    assert listed["Tags"] == [f"chubby:{version}"], listed
    run("skopeo", "--insecure-policy", "copy", f"oci-archive:{archive}:{version}",
        f"oci:{b.room}/layout:copy")
    run("umoci", "unpack", "--image", f"{b.room}/layout:copy", f"{b.room}/bundle")
    run("cp", "-a", f"{b.room}/bundle/rootfs/var/lib/chubby", f"{b.room}/bundle/volume")
    with open(f"{b.room}/bundle/config.json", encoding="utf-8") as f:
        return f"{b.room}/bundle/rootfs", json.load(f)["process"]


def publish(pid, inside, outside):
    """Connects the namespace of the process, and forwards a port to it. Returns that address."""
    there = ["nsenter", f"--net=/proc/{pid}/ns/net"]
    run("ip", "link", "add", "host", "type", "veth", "peer", "name", "eth0", "netns", str(pid))
    for words, device, address in ([], "host", "192.0.2.1"), (there, "eth0", "192.0.2.2"):
        run(*words, "ip", "address", "add", f"{address}/24", "dev", device)
        run(*words, "ip", "link", "set", device, "up")
    run("iptables", "-w", "-t", "nat", "-A", "OUTPUT", "-p", "tcp", "-d", "192.0.2.1", "--dport",
        outside, "-j", "DNAT", "--to-destination", f"192.0.2.2:{inside}")
    return f"192.0.2.1:{outside}"


@case
def image(b):
    """the manual's command for a laptop serves locks through a published port, as user 7401"""
    if ARCH:
        raise cases.Skipped("the image is for this machine's processor")
    root, process = unpacked(b)
    assert (process["user"]["uid"], process["user"]["gid"]) == (7401, 7401), process
    assert process["args"] == ["chubbyd", "run", "--config", "/etc/chubby/chubbyd.conf"], process
    env = dict(variable.split("=", 1) for variable in process["env"])
    inside = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-ec", MOUNTS, root,
              *chroot(root, "--userspec=7401:7401")]
    run(*inside, "/bin/sh", "-ec", "cd /var/lib/chubby; mkdir a; cp /usr/bin/chubby a; mv a b; "
        "sleep 0; cat /etc/chubby/chubbyd.conf; b/chubby --version; rm -r b; ! touch /tmp/a",
        env=env)

    port, words = laptop_command()
    with subprocess.Popen(["unshare", "--net", "sh", "-ec", 'ip link set lo up; echo; exec "$@"',
                           "sh", *inside, "chubbyd", *words], env=env,
                          stdout=subprocess.PIPE) as p:
        try:
            assert p.stdout.readline()
            outside = {"CHUBBY_SERVERS": publish(p.pid, port, "17401"), "PATH": env["PATH"]}
            assert run(cells.CHUBBY, "lock", "--timeout", "60s", "/ls/local/a", "--", "echo",
                       "alone", env=outside) == "alone\n"
            status = json.loads(run(cells.CHUBBY, "status", "--json", env=outside))
            assert [r["state"] for r in status["replicas"]] == ["master"], status
            run(cells.CHUBBY, "locks", env=outside)
            # The image's own tool, beside nothing but BusyBox.
            assert run(*inside, "chubby", "lock", "/ls/local/a", "--", "echo", "too",
                       env=outside) == "too\n"
            first, = processes.children(p.pid)
            os.kill(first, signal.SIGTERM)
            assert p.wait(cases.HANG_S) == 0
        finally:
            p.kill()
