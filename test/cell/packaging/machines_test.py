"""The first commands of README.md on bare machines: `deploy/quickstart`, a lock, and then
`test/run --quick`, which install all that they need.

usage: machines_test.py [TEST...]

The machines are Debian's minimal systems, made by debootstrap. Exit status: 0, 1, or 77 if this
must be root, and is not.
"""
import os
import re
import shutil
import subprocess
import sys
import tempfile

from lib import cell as cells

TOP = os.path.abspath(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", ".."))
ENV = dict({k: v for k, v in os.environ.items() if k.lower().endswith("_proxy")},
           PATH="/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", HOME="/root",
           LANG="C.UTF-8")
# Processes of its own, which end with it: quickstart leaves a cell behind.
INSIDE = ("unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-ec",
          'mount -t proc proc "$0/proc"; mount -t tmpfs tmpfs "$0/dev/shm"; exec chroot "$0" '
          'sh -ec "cd /chubby; $1"')
QUICKSTART = """
deploy/quickstart
. ~/.local/state/chubby-quickstart/env
chubby lock /ls/local/job -- echo "alone on $(sed -n 's/^VERSION_ID=//p' /etc/os-release)"
deploy/quickstart --stop
"""


def run(*words):
    r = subprocess.run(words, text=True, capture_output=True, timeout=3000, check=False, env=ENV)
    assert r.returncode == 0, f"status {r.returncode} of {words}\n{(r.stdout + r.stderr)[-6000:]}"
    return r.stdout


def first_commands(release, version):
    root = tempfile.mkdtemp(prefix=f"chubby-{release}-")
    try:
        # What it mounts there is gone with it.
        run("unshare", "--mount", "debootstrap", "--variant=minbase", release, root)
        with open(f"{root}/etc/hosts", "w", encoding="utf-8") as f:
            f.write("127.0.0.1 localhost\n")  # as every installer leaves it
        run("git", "clone", "--quiet", "--no-local", TOP, f"{root}/chubby")
        said = run(*INSIDE, root, QUICKSTART)
        assert f'alone on "{version}"' in said, said
        said = run(*INSIDE, root, "test/run --quick")
        print(said.splitlines()[-1], flush=True)
        assert re.search(r"\n[1-9]\d* passed, 0 failed, \d+ skipped\n$", said), said[-3000:]
    finally:
        shutil.rmtree(root)


def debian_12():
    """on a bare Debian 12"""
    first_commands("bookworm", "12")


def debian_13():
    """on a bare Debian 13"""
    first_commands("trixie", "13")


if __name__ == "__main__":
    if os.geteuid() != 0:
        print("nothing was looked at: only root can make roots")
        sys.exit(77)
    cells.run(debian_12, debian_13)
