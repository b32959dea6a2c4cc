"""deploy/archive and deploy/wheel, used by an unprivileged user in a root with only Python.

  --archive FILE, --wheel FILE   test these files instead of building them
"""
import contextlib
import glob
import os
import shutil
import sys
import tempfile

from lib import cases
from lib.cases import case
from lib.cell import TOP
from roots import INSIDE, chroot, run, write

ARCHIVE, WHEEL = cases.option("archive", ""), cases.option("wheel", "")
PROGRAM = """
import os, signal, subprocess, sys, time
import ssl  # The wheel's OpenSSL must work beside Python's.
import chubby, chubby.testing

assert os.getuid() != 0
with chubby.testing.Cell(3, tls=True) as cell, cell.client().lock("/ls/local/job") as hold:
    for replica in "123":
        pid = int((cell.directory / replica / "pid").read_text())
        with open(f"/proc/{pid}/comm") as name:
            assert name.read() == "chubbyd\\n"
        os.kill(pid, signal.SIGKILL)
        cell.client(connect_timeout=60).create(f"/ls/local/{replica}")
        deadline = time.monotonic() + 60
        while int((cell.directory / replica / "pid").read_text()) == pid:
            assert time.monotonic() < deadline, f"replica {replica} was not restarted"
            time.sleep(0.05)
    who = subprocess.run(["chubby", "who", "/ls/local/job"], env={**os.environ, **cell.env},
                         check=True, capture_output=True, text=True).stdout
    assert str(hold.token) in who, who
with open("/proc/self/maps") as maps:
    assert "/home/packages/chubby/libchubby.so.0" in maps.read()
print(subprocess.check_output(["chubbyd", "version", "--verbose"], text=True))
"""


@cases.share
@contextlib.contextmanager
def artifacts():
    cases.needs_root("change the root directory")
    cases.needs("micromamba")
    env = os.environ  # Both scripts need micromamba.
    with tempfile.TemporaryDirectory(prefix="chubby-portable-") as room:
        yield (room, ARCHIVE or run(f"{TOP}/deploy/archive", "--out", room, env=env).strip(),
               WHEEL or run(f"{TOP}/deploy/wheel", "--out", room, env=env).strip())


def python_root(root):
    """Copies this Python and the libraries that it loads. The root has no shell."""
    python = os.path.realpath(sys.executable)
    library = os.path.dirname(os.path.realpath(os.__file__))
    shutil.copytree(library, root + library,
                    ignore=shutil.ignore_patterns("test", "__pycache__", "site-packages"))
    loaded = run("ldd", python, *glob.glob(f"{library}/lib-dynload/*.so")).split()
    # These are parts of glibc, and every manylinux wheel may use them.
    loaded += [f"/lib/x86_64-linux-gnu/lib{name}" for name in ("pthread.so.0", "dl.so.2",
                                                               "resolv.so.2", "rt.so.1")]
    for file in {python, *(word for word in loaded if word[0] == "/" and word[-1] != ":")}:
        os.makedirs(os.path.dirname(root + file), exist_ok=True)
        shutil.copy(file, root + file)
    for directory in "proc", "dev", "tmp", "home":
        os.makedirs(f"{root}/{directory}", exist_ok=True)
    os.chmod(f"{root}/tmp", 0o1777)
    return python


@case
def python_alone(built):
    """a TLS cell from the archive survives kills while the wheel's client holds a lock"""
    room, archive, wheel = built
    root = f"{room}/root"
    python, home = python_root(root), f"{root}/home"
    os.mkdir(f"{home}/my tools")
    run("tar", "-xf", archive, "-C", f"{home}/my tools", "--strip-components=1")
    run(sys.executable, "-m", "venv", f"{room}/venv")
    run(f"{room}/venv/bin/pip", "install", "--no-index", "--target", f"{home}/packages", wheel)
    write(f"{home}/program.py", PROGRAM)
    said = run(*INSIDE, root, *chroot(root, "--userspec=1000:1000"), "/home/my tools/bin/chubby",
               "--version")
    assert said.startswith("chubby "), said
    for bundled in "01":
        said = run(*INSIDE, root, *chroot(root, "--userspec=1000:1000"), python, "/home/program.py",
                   env={"PATH": "/home/my tools/bin:/usr/bin:/usr/sbin",
                        "PYTHONPATH": "/home/packages", "CHUBBYD_BUNDLED_GLIBC": bundled})
        assert "\ngRPC 1.83" in said, said
    with open(f"{home}/my tools/THIRD-PARTY-NOTICES", encoding="utf-8") as f:
        notices = f.read()
    assert "\n==== libgrpc 1.83" in notices and "\n==== glibc " in notices, notices[:3000]
