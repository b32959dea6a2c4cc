"""deploy/Containerfile, without a container engine: its steps in clean roots that debootstrap made,
and then a replica and the tool as the image would run them.

Environment: CHUBBY_ROOT, a root that debootstrap made; without it one is made here.
"""
import json
import os
import re
import shutil
import subprocess
import tempfile

from lib import cases, ports
from lib.cases import case
from lib.cell import TOP

FILE = f"{TOP}/deploy/Containerfile"
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
HOST_CAS = "/usr/local/share/ca-certificates/host.crt"


def run(*words, **more):
    r = subprocess.run(words, text=True, capture_output=True, timeout=3000, check=False, **more)
    said = r.stdout[-3000:] + r.stderr[-3000:]
    assert r.returncode == 0, f"status {r.returncode} of {words}\n{said}"
    return r.stdout


def instructions():
    """(word, arguments) in their order."""
    with open(FILE, encoding="utf-8") as f:
        text = re.sub(r"(?m)^#.*\n", "", f.read()).replace("\\\n", "")
    return [line.split(None, 1) for line in text.splitlines() if line.strip()]


class Image:
    """What the instructions make: a root for each stage, and how the last one is run."""

    def __init__(self, at):
        self.at = at
        self.roots = {}  # by the name of the stage
        self.root = self.user = None
        self.words = {}
        self.base = os.environ.get("CHUBBY_ROOT")
        if self.base is None:
            self.base = f"{at}/base"
            run("debootstrap", "--variant=minbase", "bookworm", self.base)
        run("git", "clone", "--quiet", "--no-local", TOP, f"{at}/context")
        for word, arguments in instructions():
            getattr(self, f"do_{word.lower()}")(arguments)

    def env(self):
        passed = {k: v for k, v in os.environ.items() if k.lower().endswith("_proxy")}
        return dict(passed, PATH=PATH, HOME="/")

    def inside(self, *words):
        """As in a container: with /proc and /dev, which are gone with the command."""
        user = [f"--userspec={self.user}"] if self.user else []
        return ["unshare", "--mount", "sh", "-ec", 'mount -t proc proc "$0/proc"; '
                'mount --rbind /dev "$0/dev"; exec chroot "$@"',
                self.root, *user, self.root, *words]

    def do_from(self, arguments):
        image, *name = arguments.split(" AS ")
        assert image in ("docker.io/library/debian:bookworm-slim", "scratch"), image
        self.root = f"{self.at}/{len(self.roots)}"
        self.roots[name[0] if name else self.root] = self.root
        self.user = None
        if image == "scratch":
            os.mkdir(self.root)
        else:
            run("cp", "-a", self.base, self.root)

    def do_copy(self, arguments):
        *options, source, target = arguments.split()
        if options == ["--from=docker.io/mambaorg/micromamba:2"]:
            # No registry is needed: this machine's program stands in, with the CAs that it trusts.
            run("cp", shutil.which("micromamba"), f"{self.root}{target}")
            run("install", "-D", "/etc/ssl/certs/ca-certificates.crt", self.root + HOST_CAS)
            return
        stage = self.roots[options[0].split("=")[1]] if options else f"{self.at}/context"
        run("cp", "-a", f"{stage}/{source}", f"{self.root}{target}")

    def do_run(self, arguments):
        run(*self.inside("sh", "-c", arguments), env=self.env())

    def do_env(self, arguments):
        assert arguments == f"PATH={PATH}", arguments

    def do_user(self, arguments):
        self.user = arguments

    def do_volume(self, path):
        """An engine gives a new volume the owner that the directory has in the image."""
        assert os.path.isdir(f"{self.root}{path}"), path

    def do_expose(self, _):
        pass

    def do_entrypoint(self, arguments):
        self.words["entrypoint"] = json.loads(arguments)

    def do_cmd(self, arguments):
        self.words["cmd"] = json.loads(arguments)


@case
def steps():
    """every step of deploy/Containerfile works; the image serves a lock, and not as root"""
    cases.needs_root("make roots")
    cases.needs("debootstrap", "micromamba")
    at = tempfile.mkdtemp(prefix="chubby-container-")
    base = ports.free_base(1)
    try:
        image = Image(at)
        assert image.user and not image.user.startswith("0"), image.user
        start = image.inside(*image.words["entrypoint"])
        assert "\ngRPC 1.83" in run(*start, "version", "--verbose", env=image.env())
        sbom = run("cat", f"{image.root}/usr/share/chubby/sbom.cdx.json")
        assert "cpe:2.3:a:grpc:grpc:1.83" in sbom and "cpe:2.3:a:openssl:openssl:3" in sbom, sbom
        # Without data it says what to do.
        r = subprocess.run([*start, *image.words["cmd"]], capture_output=True, text=True,
                           env=image.env(), timeout=30, check=False)
        assert r.returncode == 1 and "holds no replica" in r.stderr, r
        run(*start, "init", "--cell", "c", "--out", "/var/lib/chubby/new", "--replica",
            f"1=127.0.0.1:{base + 1},127.0.0.1:{base + 101}", env=image.env())
        with subprocess.Popen([*start, "run", "--data", "/var/lib/chubby/new/1", "--listen-unix",
                               "/run/chubby/socket"], env=image.env()) as p:
            try:
                said = run(*image.inside("chubby", "lock", "--timeout", "30s", "/ls/c/a", "--",
                                         "echo", "alone"),
                           env=dict(image.env(), CHUBBY_CELL="c",
                                    CHUBBY_SERVERS="unix:/run/chubby/socket"))
                assert said == "alone\n", said
                assert os.stat(f"/proc/{p.pid}").st_uid == int(image.user.split(":")[0])
            finally:
                p.terminate()
            assert p.wait(30) == 0
    finally:
        ports.release_base(base)
        shutil.rmtree(at)
