"""The first commands of README.md on bare machines: `deploy/quickstart`, a lock, and then
`test/run`, which install all that they need. On Debian 12, `test/run` then also passes for
another user.

The machines are Debian's minimal systems, made by debootstrap.
"""
import contextlib
import os
import re
import shlex
import shutil
import subprocess
import tempfile
import time

from lib import cases
from lib.cases import case
from lib.cell import TOP

ENV = dict({k: v for k, v in os.environ.items() if k.lower().endswith("_proxy")},
           PATH="/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", HOME="/root",
           LANG="C.UTF-8")
# Processes of its own, which end with it: quickstart leaves a cell behind.
INSIDE = ("unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-ec",
          'mount -t proc proc "$0/proc"; mount -t tmpfs tmpfs "$0/dev/shm"; '
          'mount -t devpts -o newinstance,ptmxmode=666 devpts "$0/dev/pts"; '
          'exec chroot "$0" sh -ec "cd /chubby; $1"')
QUICKSTART = """
deploy/quickstart
. ~/.local/state/chubby-quickstart/env
chubby lock /ls/local/job -- echo "alone on $(sed -n 's/^VERSION_ID=//p' /etc/os-release)"
deploy/quickstart --stop
"""
AS_USER = """
useradd --create-home anna
git clone --quiet --no-local . /home/anna/chubby
chown -R anna: /home/anna/chubby
su - anna -c 'cd chubby && test/run'
"""
WITH_USER = """
apt-get -qq update
apt-get -qq install -y --no-install-recommends ca-certificates
useradd --create-home anna
chown -R anna: .
"""


def run(*words):
    r = subprocess.run(words, text=True, capture_output=True, timeout=3000, check=False, env=ENV)
    assert r.returncode == 0, f"status {r.returncode} of {words}\n{(r.stdout + r.stderr)[-6000:]}"
    return r.stdout


@contextlib.contextmanager
def machine(release):
    cases.needs_root("make roots")
    cases.needs("debootstrap")
    root = tempfile.mkdtemp(prefix=f"chubby-{release}-")
    try:
        os.chmod(root, 0o755)
        # What it mounts there is gone with it.
        run("unshare", "--mount", "debootstrap", "--variant=minbase", release, root)
        with open(f"{root}/etc/hosts", "w", encoding="utf-8") as f:
            f.write("127.0.0.1 localhost\n")  # as every installer leaves it
        run("git", "clone", "--quiet", "--no-local", TOP, f"{root}/chubby")
        yield root
    finally:
        shutil.rmtree(root)


def first_commands(release, version, *further):
    with machine(release) as root:
        began = time.monotonic()
        said = run(*INSIDE, root, QUICKSTART)
        print(f"the first lock after {time.monotonic() - began:.0f} s", flush=True)
        assert f'alone on "{version}"' in said, said
        for script in "test/run", *further:
            began = time.monotonic()
            said = run(*INSIDE, root, script)
            took_s = time.monotonic() - began
            print(f"{said.splitlines()[-1]} in {took_s:.0f} s", flush=True)
            assert re.search(r"\n[1-9]\d* passed, 0 failed, \d+ skipped\n$", said), said[-3000:]
            assert "skip those of the Python client" in said, said[:3000]
        cases.within(600, took_s, "the last test/run")


@case
def debian_12():
    """on a bare Debian 12"""
    first_commands("bookworm", "12", AS_USER)


@case
def debian_13():
    """on a bare Debian 13"""
    first_commands("trixie", "13")


@case
def without_root():
    """for a user who has only micromamba"""
    cases.needs("micromamba")
    with machine("bookworm") as root:
        run(*INSIDE, root, WITH_USER)
        shutil.copy(shutil.which("micromamba"), f"{root}/usr/local/bin")
        shutil.copy("/etc/ssl/certs/ca-certificates.crt", f"{root}/etc/ssl/certs")
        said = run(*INSIDE, root, f"su anna -c {shlex.quote(QUICKSTART + 'test/run')}")
        assert 'alone on "12"' in said, said[-3000:]
        assert re.search(r"\n[1-9]\d* passed, 0 failed, \d+ skipped\n$", said), said[-3000:]
