"""Runs programs in another root directory, and builds what goes there."""
import os
import shutil
import subprocess

from lib.cell import TOP

# The system's Python knows the packages that the code generator needs.
PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
# The words before a root directory and a command. That root then has /proc and /dev, the command
# has its own loopback network, and its processes end with it.
INSIDE = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "sh", "-ec",
          'ip link set lo up; mount -t proc proc "$0/proc"; mount --rbind /dev "$0/dev"; exec "$@"']


def run(*words, env=None, status=0):
    r = subprocess.run(words, env=env or dict(os.environ, PATH=PATH), stdin=subprocess.DEVNULL,
                       capture_output=True, text=True, timeout=1500, check=False)
    said = (r.stdout + r.stderr)[-3000:]
    assert r.returncode == status, f"status {r.returncode} of {words}\n{said}"
    return r.stdout


def write(path, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)


def static_tool(out, *options):
    return run(f"{TOP}/deploy/static-tool", "--out", out, *options).strip()


def chroot(root, *options):
    """Returns the words before a command that is to run there."""
    return [shutil.which("chroot", path=PATH), *options, root]
