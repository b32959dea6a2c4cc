"""deploy/static-tool, deploy/archive and deploy/image: programs in an empty root, and the image
unpacked by umoci.
No container engine runs: the test gives the entry point what an engine would.

All of it runs in network namespaces of its own. `--arch arm64` tests that tool and that archive
under qemu.
"""
import contextlib
import json
import os
import pathlib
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


def archive_in(room, tool):
    """Returns the top of the unpacked archive, which is built once."""
    top = f"{room}/the archive"
    if not os.path.exists(top):
        packed = run(f"{cells.TOP}/deploy/archive", "--out", room, "--tool", tool,
                     *["--arch", ARCH] if ARCH else ["--daemon", cells.CHUBBYD]).strip()
        os.mkdir(top)
        run("tar", "-C", top, "--strip-components=1", "-xf", packed)
    return top


def native_archive(b):
    if ARCH:
        raise cases.Skipped("a program under qemu cannot start another one")
    return archive_in(b.room, b.tool)


def check_sbom(prefix):
    with open(f"{prefix}/share/chubby/sbom.cdx.json", encoding="utf-8") as f:
        purls = {part.get("purl", "").partition("@")[0] for part in json.load(f)["components"]}
    assert purls >= {f"pkg:deb/debian/{name}" for name in ("glibc", "openssl", "nghttp2")}, purls
    assert purls & {"pkg:deb/debian/grpc", "pkg:conda/libgrpc"}, purls


@cases.share
@contextlib.contextmanager
def built():
    cases.needs_root("change the root directory")
    cases.needs("dpkg", "busybox", "umoci", "skopeo", "qemu-aarch64-static" if ARCH else "gdb")
    # What needs downloads is built before the network is gone, and found again inside.
    if "CHUBBY_STATIC_TOOL" not in os.environ:
        os.environ["CHUBBY_STATIC_ROOM"] = room = tempfile.mkdtemp(prefix="chubby-image-")
        os.environ["CHUBBY_STATIC_TOOL"] = static_tool(room, *["--arch", ARCH] * bool(ARCH))
        if ARCH:
            archive_in(room, os.environ["CHUBBY_STATIC_TOOL"])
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
    assert named == ["glibc", "openssl", "nghttp2", "jansson", "nanopb"], named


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


def archive_root(b):
    root = tempfile.mkdtemp(dir=b.room)
    shutil.copytree(native_archive(b), f"{root}/opt", copy_function=os.link)
    for directory in "proc", "dev", "data":
        os.mkdir(f"{root}/{directory}")
    os.chmod(root, 0o755)
    os.chown(f"{root}/data", 1000, 1000)
    return root


@case
def archive(b):
    """in a root without a shell or libraries, the archive runs a cell with TLS, also by a link"""
    root = archive_root(b)
    check_sbom(f"{root}/opt")
    os.symlink("opt/bin/chubbyd", f"{root}/chubbyd")
    user = shlex.join(chroot(root, "--userspec=1000:1000"))
    assert run(*INSIDE, root, "sh", "-ec", f"""
        {user} /chubbyd dev --data /data --replicas 3 --tls &
        timeout 60 sh -ec "until [ -e {root}/data/env ]; do kill -0 $!; sleep 0.1; done"
        CHUBBY_TLS=/data/tls/administrator {user} /opt/bin/chubby lock --timeout 30s /ls/local/a \\
            -- /chubbyd --version
        {user} /chubbyd reload $(cat {root}/data/1/pid) >&2""") == run(cells.CHUBBYD, "--version")


@case
def loader_choice(b):
    """the archive uses the host's glibc unless it is old, incomplete or emulated, or lacks /proc"""
    root = archive_root(b)
    loader = root + run("patchelf", "--print-interpreter", cells.CHUBBYD).strip()
    libc = pathlib.Path(root, "lib/libc.so.6")

    def uses_host(before=(*INSIDE, root)):
        r = subprocess.run([*before, *chroot(root), "/opt/bin/chubbyd", "--version"], check=True,
                           env=dict(os.environ, LD_DEBUG="libs"), capture_output=True, text=True)
        assert r.stdout == run(cells.CHUBBYD, "--version"), r.stdout
        return not re.findall(r"calling init: (.*)/libc.so.6", r.stderr)[-1].startswith("/opt")

    shutil.copytree(f"{root}/opt/lib/chubby/glibc", f"{root}/lib")
    run("install", "-D", f"{root}/opt/lib/chubby/ld.so", loader)
    assert uses_host()
    assert uses_host([*INSIDE, root, "env", "--ignore-signal=CHLD"])
    assert not uses_host([])
    libc.write_bytes(libc.read_bytes().replace(b"GLIBC_2.34", b"GLIBC_0.00"))
    assert not uses_host()
    libc.unlink()
    assert not uses_host()
    # This stand-in for an emulation reports success for every program.
    write(f"{root}/loader.c", "void _exit(int); void start(void) { _exit(0); }\nint main;")
    run("cc", "-static", "-estart", "-o", loader, f"{root}/loader.c")
    assert not uses_host()


@case
def over_old_archive(b):
    """the glibc that an earlier archive has left in the same directory is not loaded"""
    top = f"{archive_root(b)}/opt"
    shutil.copytree(f"{top}/lib/chubby/glibc", f"{top}/lib/chubby", dirs_exist_ok=True)
    for bundled in "01":
        r = subprocess.run([f"{top}/bin/chubbyd", "--version"], check=True, capture_output=True,
                           env={"LD_DEBUG": "libs", "CHUBBYD_BUNDLED_GLIBC": bundled}, text=True)
        loaded = re.findall(r"calling init: (.*)/libc.so.6", r.stderr)[-1]
        assert not os.path.samefile(loaded, f"{top}/lib/chubby"), bundled


@case
def preloaded_library(b):
    """a preloaded library gets the host's glibc, the bundled libstdc++ and the same environment"""
    top, room = native_archive(b), tempfile.mkdtemp(dir=b.room)
    write(f"{room}/agent.c", """#include <stdlib.h>
        __attribute__((constructor)) static void report(void)
        { unsetenv("LD_PRELOAD"); system("cat /proc/$PPID/maps; env"); }""")
    # The agent's RUNPATH leads to a libstdc++ that is useless for gRPC.
    run("cc", "-shared", "-o", f"{room}/libstdc++.so.6", "-xc", os.devnull)
    run("cc", "-shared", "-fPIC", "-o", f"{room}/agent.so", f"{room}/agent.c", f"-L{room}",
        f"-Wl,--no-as-needed,--enable-new-dtags,-rpath,{room}", "-l:libstdc++.so.6")
    said = run(f"{top}/bin/chubbyd", "--version", env={"LD_PRELOAD": f"{room}/agent.so"})
    assert f"{top}/lib/chubby/other/libstdc++" in said, said
    assert f"{top}/lib/chubby/glibc" not in said, said
    assert "\nLD_" not in said, said


@case
def backtrace(b):
    """with either loader, gdb names the functions of the archive's server, also from a core file"""
    top = native_archive(b)
    assert " main\n" in run("nm", f"{top}/bin/chubby")
    for bundled, words in (("0", "lib/chubby/chubbyd"),
                           ("1", "lib/chubby/ld.so -x share/chubby/bundled-loader.gdb")):
        with cells.Cell(1, by_hand=True, started=False) as c:
            c.programs[1] = f"{top}/bin/chubbyd"
            # One arena keeps the core file small.
            c.start(1, env=dict(os.environ, CHUBBYD_BUNDLED_GLIBC=bundled, MALLOC_ARENA_MAX="1"))
            c.settle()
            run(c.programs[1], "reload", str(c.pid(1)))
            for target in (["-p", str(c.pid(1)), "-ex", f"gcore {c.path('core')}"],
                           ["-c", c.path("core")]):
                said = run("env", "-C", top, "DEBUGINFOD_URLS=", "gdb", "-nx", "-batch",
                           *words.split(), *target, "-ex", "thread apply all backtrace")
                assert re.search(r"(?m)^#.* command_run ", said), said


@case
def mixed_cell(b):
    """an arm64 replica joins two of this machine over TLS, and reaches the same digest"""
    if not ARCH:
        raise cases.Skipped("this needs --arch arm64")
    top = archive_in(b.room, b.tool)
    check_sbom(top)
    # Under qemu, a program cannot execute another arm64 program, so a script wraps the loader. It
    # also replaces the value of --argv0, with which the replica restarts to install a snapshot.
    loader, server = f"{top}/lib/chubby/ld.so", f"{b.room}/chubbyd"
    os.rename(loader, f"{loader}.real")
    write(loader, f'#!/bin/sh\nshift 2\nexec qemu-aarch64-static "$0.real" --argv0 {server} "$@"')
    write(server, f'#!/bin/sh\nexec qemu-aarch64-static "{top}/bin/chubbyd" "$@"')
    run("chmod", "+x", loader, server)
    with cells.Cell(3, tls=True, joining=True, lease_ms=cells.DEFAULTS) as c:
        c.chubby("lock", "/ls/local/before", "true")
        c.lose_disk(3)
        c.programs[3] = server
        c.start(3)
        c.settle()
        # Now every write needs the arm64 replica.
        c.stop(1)
        c.wait_master()
        c.chubby("lock", "/ls/local/after", "true")
        c.start(1)
        digests = [row["digest"] for row in c.settle()]
        assert digests == digests[:1] * 3, digests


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
    check_sbom(f"{root}/usr")
    run("cmp", f"{root}/usr/bin/chubbyd", f"{native_archive(b)}/lib/chubby/chubbyd")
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
