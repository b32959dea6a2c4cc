"""The Debian packages, in clean roots: docs/install.md as it stands, from `apt-get install` to a
cell of three machines that serves; three bad nights, mended by the commands of docs/alerts.md;
an upgrade of all three under busy clients; and the removal.

The roots are Debian's minimal system, made by debootstrap. Each is a machine in a network that this
test makes; ssh and scp lead there. No systemd runs in them: systemctl is
a script that starts the daemon as the unit says, and this test listens where systemd would.

Environment: CHUBBY_PACKAGES, a directory with packages that deploy/package made; CHUBBY_ROOT, a
root that debootstrap made. Without them they are made here.
"""
import contextlib
import glob
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time

from lib import cell as cells
from lib.cases import case
from lib.cell import TOP
from lib import cases, names_world

AT = "CHUBBY_PACKAGES_WORLD"  # the directory of all this, inside
MACHINES = ("10.0.0.1", "10.0.0.2", "10.0.0.3")
DESK = "desk"
DISK_BYTES = 256 << 20  # for data
CLIENTS = 16
BUSY_S = 20
PAUSE_MOST_MS = 50

SSH = """#!/bin/sh
exec nsenter --net="/networks/${1#root@}" chroot "/machines/${1#root@}" sh -c "$2"
"""
SCP = """#!/bin/sh
for to; do :; done
to=${to#root@}
while [ $# -gt 1 ]; do
    case $1 in -*) ;; *) cp -r "$1" "/machines/${to%%:*}${to#*:}" || exit ;; esac
    shift
done
"""
# As the unit says: its user and directories, no rights, and the environment of Type=notify.
SYSTEMCTL = """#!/bin/sh
words=" $* "
# One that was killed may still be in the table of processes.
running() { [ -s /run/chubbyd.pid ] && readlink "/proc/$(cat /run/chubbyd.pid)/exe" >/run/exe; }
gone() { ! running; }
begun() { gone || [ -e /run/ready ]; }
await() {
    left=1200
    until "$1"; do
        left=$((left - 1))
        [ $left -gt 0 ] || { echo "not within a minute: $1" >&2; exit 1; }
        sleep 0.05
    done
}
stop() {
    running || return 0
    kill "$(cat /run/chubbyd.pid)"
    await gone
}
start() {
    running && return
    rm -f /run/ready
    install -d -o chubby -g chubby -m 700 /var/lib/chubby
    install -d -o chubby -g chubby -m 755 /run/chubby
    command=$(sed -n 's/^ExecStart=//p' /lib/systemd/system/chubbyd.service)
    umask 077
    NOTIFY_SOCKET=/run/notify WATCHDOG_USEC=30000000 setsid setpriv --reuid chubby --regid chubby \\
        --clear-groups --no-new-privs --bounding-set=-all $command </dev/null >>/run/log 2>&1 &
    echo $! >/run/chubbyd.pid
    case $words in *" --no-block "*) return ;; esac
    await begun
}
case $words in
*" chubby-gateway.service "*) exit 3 ;;
*" is-active "*) running ;;
*" try-restart "*) running && { stop; start; } ;;
*" stop "*) stop ;;
*" start "* | *" enable --now "*) start ;;
esac
"""


def run(*words, timeout=900, **more):
    r = subprocess.run(words, text=True, capture_output=True, timeout=timeout, check=False, **more)
    said = r.stdout[-3000:] + r.stderr[-3000:]
    assert r.returncode == 0, f"status {r.returncode} of {words}\n{said}"
    return r.stdout


def write(path, text, mode=0o755):
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)
    os.chmod(path, mode)


def prepare(at):
    """What needs packages from elsewhere: afterwards no machine has to reach anything."""
    packages = os.environ.get("CHUBBY_PACKAGES")
    if packages is None:
        packages = f"{at}/built"
        run(f"{TOP}/deploy/package", "--out", packages, timeout=2400)
    root = os.environ.get("CHUBBY_ROOT")
    if root is None:
        root = f"{at}/root"
        run("debootstrap", "--variant=minbase", "bookworm", root)
    run("cp", "-a", root, f"{at}/{DESK}")
    os.makedirs(f"{at}/{DESK}/root/packages")
    for path in glob.glob(f"{packages}/*.deb"):
        shutil.copy(path, f"{at}/{DESK}/root/packages")
    chroot = ("chroot", f"{at}/{DESK}", "sh", "-ec")
    env = dict(os.environ, DEBIAN_FRONTEND="noninteractive")
    run(*chroot, "apt-get update && apt-get install -y --no-install-recommends "
        "/root/packages/*.deb", env=env)
    # The libraries of others stay, as on a machine that has them for other programs.
    names = "chubbyd chubby libchubby0 libchubby-dev chubby-doc"
    run(*chroot, f"apt-get purge -y {names} && apt-get clean && rm -rf /var/lib/chubby", env=env)
    for machine in MACHINES:
        run("cp", "-al", f"{at}/{DESK}", f"{at}/{machine}")
        shutil.rmtree(f"{at}/{machine}/root/packages")


class World:
    """The machines, and who listens there in the place of systemd."""

    def __init__(self, at):
        self.at = at
        self.told = {machine: [] for machine in MACHINES}
        self.env = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
                    "HOME": "/root", "LANG": "C.UTF-8", "DEBIAN_FRONTEND": "noninteractive"}
        names_world.run("mount", "-t", "tmpfs", "tmpfs", "/run")
        names_world.run("ip", "link", "add", "cell", "type", "bridge")
        names_world.run("ip", "address", "add", "10.0.0.4/24", "dev", "cell")
        names_world.run("ip", "link", "set", "cell", "up")
        for i, machine in enumerate(MACHINES):
            names_world.run("ip", "netns", "add", machine)
            names_world.run("ip", "link", "add", f"v{i}", "type", "veth", "peer", "name", "eth0",
                            "netns", machine)
            names_world.run("ip", "link", "set", f"v{i}", "master", "cell", "up")
            for words in (("link", "set", "lo", "up"), ("link", "set", "eth0", "up"),
                          ("address", "add", f"{machine}/24", "dev", "eth0")):
                names_world.run("ip", "-n", machine, *words)
        # Machines have disks of their own: what apt writes on one delays no other.
        for machine in MACHINES:
            os.makedirs(f"{at}/{machine}/var/lib/chubby", exist_ok=True)
            names_world.run("mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "tmpfs",
                            f"{at}/{machine}/var/lib/chubby")
        for machine in DESK, *MACHINES:
            names_world.run("mount", "-t", "proc", "proc", f"{at}/{machine}/proc")
            names_world.run("mount", "--rbind", "/dev", f"{at}/{machine}/dev")
            names_world.run("mount", "-t", "tmpfs", "tmpfs", f"{at}/{machine}/run")
        os.mkdir(f"{at}/{DESK}/networks")
        names_world.run("mount", "--rbind", "/run/netns", f"{at}/{DESK}/networks")
        os.makedirs(f"{at}/{DESK}/machines")
        for name, text in ("ssh", SSH), ("scp", SCP):
            write(f"{at}/{DESK}/usr/local/bin/{name}", text)
        for machine in MACHINES:
            os.mkdir(f"{at}/{DESK}/machines/{machine}")
            names_world.run("mount", "--rbind", f"{at}/{machine}",
                            f"{at}/{DESK}/machines/{machine}")
            # By it the scripts of packages see that systemd runs.
            os.makedirs(f"{at}/{machine}/run/systemd/system")
            # In the place of systemd's own, since apt looks nowhere else. The roots share files.
            os.unlink(f"{at}/{machine}/usr/bin/systemctl")
            write(f"{at}/{machine}/usr/bin/systemctl", SYSTEMCTL)
            s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
            s.bind(f"{at}/{machine}/run/notify")
            os.chmod(f"{at}/{machine}/run/notify", 0o777)
            threading.Thread(target=self.listen, args=(machine, s), daemon=True).start()

    def listen(self, machine, s):
        while True:
            lines = s.recv(4096).decode().splitlines()
            self.told[machine] += lines
            if "READY=1" in lines:
                write(f"{self.at}/{machine}/run/ready", "")

    def on(self, machine, script):
        """Settings of one script are there for the next, as in a terminal."""
        there = () if machine == DESK else ("nsenter", f"--net=/run/netns/{machine}")
        out = run(*there, "chroot", f"{self.at}/{machine}", "sh", "-ec",
                  f"cd /root\n{script}\nexport -p >/run/settings", env=self.env)
        with open(f"{self.at}/{machine}/run/settings", encoding="utf-8") as f:
            self.env.update(re.findall(r"(?m)^export (CHUBBY_\w+)='(.*)'$", f.read()))
        return out

    def pid(self, machine):
        with open(f"{self.at}/{machine}/run/chubbyd.pid", encoding="ascii") as f:
            return int(f.read())

    def status(self, machine):
        return [line[7:] for line in self.told[machine] if line.startswith("STATUS=")][-1]

    def end(self):
        for machine in MACHINES:
            if os.path.exists(f"{self.at}/{machine}/run/chubbyd.pid"):
                try:
                    os.kill(self.pid(machine), signal.SIGKILL)
                except ProcessLookupError:
                    pass
            if os.path.exists(f"{self.at}/{machine}/run/log"):
                with open(f"{self.at}/{machine}/run/log", encoding="utf-8") as f:
                    print(f"-- {machine}\n{f.read()[-3000:]}", file=sys.stderr)


def steps():
    """The commands of the page, from the packages to the first lock."""
    with open(f"{TOP}/docs/install.md", encoding="utf-8") as f:
        text = f.read()
    section = re.search(r"(?ms)^## Set up a three-replica cell\n(.*?)^##", text).group(1)
    return [re.sub(r"(?m)^    ", "", block)
            for block in re.findall(r"(?ms)^    ```sh\n(.*?)^    ```", section)]


def newer(world):
    """The same packages under a higher version."""
    new = f"{world.at}/{DESK}/root/newer"
    os.mkdir(new)
    for name in "chubby", "chubbyd":
        old, = glob.glob(f"{world.at}/{DESK}/root/packages/{name}_*.deb")
        run("dpkg-deb", "-R", old, f"{new}/tree")
        with open(f"{new}/tree/DEBIAN/control", encoding="utf-8") as f:
            control = f.read()
        write(f"{new}/tree/DEBIAN/control", re.sub(r"(?m)^(Version: .*)$", r"\1.1", control), 0o644)
        if name == "chubbyd":
            # It explains more than the one that was changed on each machine.
            with open(f"{new}/tree/etc/chubby/chubbyd.conf", "a", encoding="utf-8") as f:
                f.write("\n# More.\n")
        run("dpkg-deb", "--root-owner-group", "-b", f"{new}/tree", f"{new}/{name}_new.deb")
        shutil.rmtree(f"{new}/tree")


def keeps_settings():
    """The option for that, which the page names."""
    with open(f"{TOP}/docs/packages.md", encoding="utf-8") as f:
        return re.search(r"(?m)^apt-get install -y (-o \S+) \./chubby_VERSION", f.read()).group(1)


@case
def page():
    """the page leads from packages to a cell that serves; nothing starts before there are data"""
    install, make, bring, lock = steps()
    said = WORLD.on(DESK, install)
    assert said.count("chubbyd is installed, and not started") == 4, said
    for machine in MACHINES:
        assert not os.path.exists(f"{WORLD.at}/{machine}/run/chubbyd.pid")
        told = WORLD.on(machine, "setpriv --reuid chubby --regid chubby --clear-groups "
                        "chubbyd run --config /etc/chubby/chubbyd.conf 2>&1 || echo status $?")
        assert "holds no replica" in told and told.endswith("status 1\n"), told
    WORLD.on(MACHINES[0], "systemd-analyze verify --man=no /lib/systemd/system/chubbyd.service")
    WORLD.on(DESK, make)
    WORLD.on(DESK, bring)
    said = WORLD.on(DESK, lock)
    assert "alone\n" in said, said
    cells.wait_for("all replicas to take part",
                   lambda: "tolerates 1 more failure" in WORLD.on(DESK, "chubby status"))
    cells.wait_for("every replica to tell whom it follows", lambda: sorted(
        WORLD.status(m).split(" ", 5)[5].split()[0] for m in MACHINES) == ["follows"] * 2 + ["is"])


def runbook(alert):
    """What the manual says to type."""
    with open(f"{TOP}/docs/alerts.md", encoding="utf-8") as f:
        section = re.search(rf"(?ms)^### {alert}\n(.*?)^##", f.read()).group(1)
    return re.search(r"(?ms)^\*\*Run\*\* (.*?)\n\n", section).group(1)


def replicas():
    """By their numbers, as `chubby status` shows them."""
    return {r["id"]: r for r in json.loads(WORLD.on(DESK, "chubby status --json"))["replicas"]}


def log(machine):
    with open(f"{WORLD.at}/{machine}/run/log", encoding="utf-8") as f:
        return f.read()


def takes_part(number):
    return replicas()[number]["state"] in ("master", "follower")


@case
def killed():
    """a replica that was killed: the alert's entry leads to one that takes part"""
    os.kill(WORLD.pid(MACHINES[1]), signal.SIGKILL)
    cells.wait_for("the others to miss it", lambda: not takes_part(2), 30, 0.5)
    assert "`systemctl start chubbyd`" in runbook("ChubbyReplicaDown")
    WORLD.on(MACHINES[1], "systemctl start chubbyd")
    cells.wait_for("the replica to take part again", lambda: takes_part(2), 30, 0.5)


@case
def disk_full():
    """a full disk: the replica says so, and goes on by itself when there is room"""
    WORLD.on(MACHINES[0], "dd if=/dev/zero of=/var/lib/chubby/video bs=1M 2>&1 || true")
    beside = subprocess.Popen(["chroot", f"{WORLD.at}/{DESK}", "sh", "-c",
                               "while :; do chubby put /ls/berlin/full x; done"], env=WORLD.env,
                              stderr=subprocess.DEVNULL, start_new_session=True)
    try:
        cells.wait_for("the replica to say that its disk is full", lambda: re.search(
            "full|space", replicas()[1].get("trouble") or ""), 60, 0.5)
    finally:
        os.killpg(beside.pid, signal.SIGTERM)
        beside.wait(30)
    assert "`df -h /var/lib/chubby`" in runbook("ChubbyDiskFull")
    assert "100%" in WORLD.on(MACHINES[0], "df -h /var/lib/chubby")
    WORLD.on(MACHINES[0], "rm /var/lib/chubby/video")
    cells.wait_for("the replica to take part again",
                   lambda: takes_part(1) and not replicas()[1].get("trouble"), 60, 0.5)


@case
def certificate_ended():
    """a certificate that has ended: the others refuse the replica until it is renewed"""
    at = f"{WORLD.at}/{DESK}/root"
    own = f"{at}/tls/3/peer-port"
    run("openssl", "x509", "-x509toreq", "-copy_extensions", "copyall", "-in", f"{own}/tls.crt",
        "-signkey", f"{own}/tls.key", "-out", f"{at}/request")
    run("openssl", "x509", "-req", "-copy_extensions", "copyall", "-in", f"{at}/request", "-CA",
        f"{at}/ca/peers-ca.crt", "-CAkey", f"{at}/ca/peers-ca.key", "-days", "0", "-out",
        f"{own}/tls.crt")
    # While it runs a replica would keep the one that is good.
    WORLD.on(MACHINES[2], "systemctl stop chubbyd")
    WORLD.on(DESK, "scp -qr tls/3/* root@10.0.0.3:/etc/chubby/tls")
    WORLD.on(MACHINES[2], "chown -R chubby: /etc/chubby/tls; systemctl start --no-block chubbyd")
    cells.wait_for("the others to refuse it", lambda: not takes_part(3) and re.search(
        "to the port for peers: .*expired", log(MACHINES[0]) + log(MACHINES[1])), 30, 0.5)
    assert "`chubby pki renew`" in runbook("ChubbyCertificateEnds")
    WORLD.on(DESK, "chubby pki renew tls/3 --pki ca && "
             "scp -qr tls/3/* root@10.0.0.3:/etc/chubby/tls")
    WORLD.on(MACHINES[2], "chown -R chubby: /etc/chubby/tls")
    cells.wait_for("the replica to take part again", lambda: takes_part(3), 60, 0.5)


def token(locks):
    """Of the lock that is held."""
    return re.search(r'"token": *"?(\d+)', locks).group(1)


class Busy:
    """Clients that take and give back a lock each, all the time."""

    def __init__(self):
        self.began = time.monotonic()
        self.process = subprocess.Popen(
            [os.path.join(cells.BUILD, "test", "bench", "driver"), "load", "--peer", "chubby",
             "--servers", WORLD.env["CHUBBY_SERVERS"], "--work", "pair", "--clients", str(CLIENTS),
             "--prefix", "busy", "--warm", "1", "--seconds", str(BUSY_S)],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
            env=dict(WORLD.env, CHUBBY_TLS=f"{WORLD.at}/{DESK}{WORLD.env['CHUBBY_TLS']}"))

    def end(self, what):
        took = time.monotonic() - self.began
        out, err = self.process.communicate(timeout=BUSY_S + 60)
        assert self.process.returncode == 0, err
        found = json.loads(out)
        pause_ms = found["longest_gap_us"] / 1000
        print(f"     {what}: {took:.1f} s; {CLIENTS} clients took {found['count']} locks, none "
              f"failed, and the longest pause of all was {pause_ms:.0f} ms", flush=True)
        assert took < BUSY_S, "it took longer than the clients were there"
        assert found["failed"] == 0 and pause_ms < PAUSE_MOST_MS


@case
def upgrade():
    """an upgrade restarts one replica after the other; a lock stays held, nothing is lost, and
    busy clients hardly notice"""
    newer(WORLD)
    holder = subprocess.Popen(
        ["chroot", f"{WORLD.at}/{DESK}", "chubby", "lock", "/ls/berlin/held", "--", "sleep", "600"],
        env=WORLD.env)
    try:
        cells.wait_for("the lock to be held",
                       lambda: "held" in WORLD.on(DESK, "chubby locks"), interval=0.5)
        held = WORLD.on(DESK, "chubby locks --json")
        for number, machine in enumerate(MACHINES):
            WORLD.on(DESK, f"chubby put /ls/berlin/f{number} {number}")
            before = WORLD.pid(machine)
            busy = Busy()
            WORLD.on(DESK, f"scp newer/*.deb root@{machine}:/tmp\n"
                     f"ssh root@{machine} 'apt-get install -y {keeps_settings()} /tmp/*_new.deb'"
                     " </dev/null")
            busy.end(f"the upgrade of machine {number + 1}")
            assert WORLD.pid(machine) != before
            assert "STOPPING=1" in WORLD.told[machine] and "READY=1" in WORLD.told[machine]
        assert holder.poll() is None
        assert token(WORLD.on(DESK, "chubby locks --json")) == token(held)
        for number in range(len(MACHINES)):
            assert WORLD.on(DESK, f"chubby cat /ls/berlin/f{number}").strip() == str(number)
    finally:
        holder.terminate()
        holder.wait(30)


@case
def contents():
    """each package has its own things, and what a shell or a compiler looks for is found"""
    WORLD.on(DESK, "apt-get install -y ./packages/*.deb")
    for package, paths in {
            "chubby": ["/usr/bin/chubby", "/usr/share/man/man1/chubby.1.gz",
                       "/usr/share/doc/chubby/examples/billing.service",
                       "/usr/share/bash-completion/completions/chubby",
                       "/usr/share/zsh/vendor-completions/_chubby",
                       "/usr/share/fish/vendor_completions.d/chubby.fish"],
            "chubbyd": ["/usr/bin/chubbyd", "/usr/share/man/man8/chubbyd.8.gz",
                        "/lib/systemd/system/chubbyd.service", "/usr/lib/sysusers.d/chubbyd.conf",
                        "/etc/chubby/chubbyd.conf", "/etc/chubby/chubby-gateway.conf",
                        "/lib/systemd/system/chubby-gateway.service"],
            "chubby-doc": ["/usr/share/doc/chubby-doc/html/index.html",
                           "/usr/share/doc/chubby-doc/html/search/search_index.json"],
            "libchubby-dev": ["/usr/include/chubby.h", "/usr/share/man/man3/chubby_lock.3.gz",
                              "/usr/share/chubby/proto/chubby/v1/chubby.proto",
                              "/usr/share/doc/libchubby-dev/examples/chubby_lock.py",
                              "/usr/share/doc/libchubby-dev/examples/refusal.proto",
                              "/usr/share/doc/libchubby-dev/examples/lock.c"]}.items():
        have = WORLD.on(DESK, f"dpkg -L {package}").split("\n")
        assert not set(paths) - set(have), (package, set(paths) - set(have))


@case
def again():
    """after a removal, which takes the empty directory along, it is made anew for the daemon"""
    WORLD.on(DESK, "apt-get remove -y chubbyd")
    assert not os.path.exists(f"{WORLD.at}/{DESK}/var/lib/chubby")
    WORLD.on(DESK, "apt-get install -y ./packages/chubbyd_*.deb")
    said = WORLD.on(DESK, "stat -c '%U %a' /var/lib/chubby")
    assert said == "chubby 700\n", said


@case
def removal():
    """what is removed has stopped, and its data stay"""
    machine = MACHINES[2]
    said = WORLD.on(machine, "apt-get purge -y chubbyd")
    assert "/var/lib/chubby stays" in said, said
    assert os.path.exists(f"{WORLD.at}/{machine}/var/lib/chubby/log.db")
    cells.wait_for("the end of the replica",
                   lambda: not os.path.exists(f"/proc/{WORLD.pid(machine)}/exe"), 10)


def outside():
    cases.needs_root("make roots")
    cases.needs("debootstrap")
    at = tempfile.mkdtemp(prefix="chubby-packages-")
    try:
        prepare(at)
        return cases.run_again(**{AT: at})
    finally:
        # The machines have this one's /dev, in a world that ends with them.
        with open("/proc/self/mountinfo", encoding="utf-8") as f:
            assert at not in f.read(), f"something is mounted in {at}"
        shutil.rmtree(at)


@cases.story
@contextlib.contextmanager
def machines():
    global WORLD
    if AT not in os.environ:
        sys.exit(outside())
    with names_world.world():
        WORLD = World(os.environ[AT])
        try:
            yield
        finally:
            WORLD.end()
