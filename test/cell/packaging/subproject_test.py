"""The library alone, by docs/building.md, from a git repository of this tree: as a part of another
project, built by meson on a machine that has neither gRPC nor what else the daemon needs; and in
another directory than the last installation."""
import glob
import os
import re
import shutil
import subprocess
import tempfile

from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.cell import TOP

DAEMON_ALONE = ["libgrpc-dev", "libsqlite3-dev", "libjansson-dev", "libmicrohttpd-dev",
                "libbsd-dev", "libcmocka-dev", "protobuf-compiler-grpc"]
# Debian's files of these packages are gone for the command, and for nobody else.
WITHOUT = ["unshare", "--mount", "sh", "-ec", """
mount -t tmpfs tmpfs "$0"
mkdir "$0/upper" "$0/work"
mount -t overlay -o "lowerdir=/usr,upperdir=$0/upper,workdir=$0/work" overlay /usr
rm -f $1
shift
exec "$@"
"""]
JOB = """#include <chubby.h>
#include <stdio.h>

int main(void)
{
	struct chubby_error error;
	struct chubby_lock *lock;
	struct chubby *cell;

	if (chubby_connect(NULL, &cell, &error) != CHUBBY_OK ||
	    chubby_lock(cell, "/ls/local/job", NULL, &lock, &error) != CHUBBY_OK) {
		fprintf(stderr, "%s\\n", error.message);
		return 1;
	}
	puts("alone");
	chubby_unlock(lock);
	chubby_disconnect(cell);
	return 0;
}
"""
HOLD_USERS = """add_languages('cpp', native: false)
foreach name : ['c', 'cc']
  executable(name, 'hold_user.' + name, dependencies: dependency('libchubby'))
endforeach
"""
QUICK = ["-Doptimization=0"]  # what is tested is whether it builds, not how well


def run(*words: str, at: str | None = None, **more: str) -> str:
    env = dict(os.environ, LC_ALL="C.UTF-8", **more)
    r = subprocess.run(words, cwd=at, env=env, capture_output=True, text=True, timeout=300,
                       check=False)
    assert r.returncode == 0, f"{' '.join(words)[:200]}\n{(r.stdout + r.stderr)[-3000:]}"
    return r.stdout


def write(path: str, text: str) -> None:
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)


def page(section: str, language: str) -> str:
    """The first block in this language of a section of docs/building.md."""
    with open(os.path.join(TOP, "docs", "building.md"), encoding="utf-8") as f:
        text = f.read().split(f"## {section}\n", 1)[1]
    return re.search(rf"(?ms)^```{language}\n(.*?)^```", text)[1]


def repository(at: str) -> str:
    """This tree as it stands, committed; returns the commit."""
    shutil.copytree(TOP, at, symlinks=True, ignore=lambda place, names: [
        name for name in names if name in (".git", "__pycache__", ".cache")
        or (place == TOP and (name.startswith("build") or name == "dist"))])
    git = ["git", "-c", "user.name=test", "-c", "user.email=test@chubby.example", "-C", at]
    run(*git, "init", "--quiet")
    run(*git, "add", "--all", "--force")
    run(*git, "commit", "--quiet", "--message=test")
    return run(*git, "rev-parse", "HEAD").strip()


def files_to_hide() -> str:
    """Of the packages that only the daemon needs."""
    cases.needs("dpkg-query")
    with tempfile.TemporaryDirectory() as layer:
        cases.needs_permission(*WITHOUT, layer, "/nothing")
    installed = [package for package in DAEMON_ALONE if subprocess.run(
        ["dpkg-query", "-L", package], capture_output=True, check=False).returncode == 0]
    assert "libgrpc-dev" in installed
    files = run("dpkg-query", "-L", *installed).split()
    return " ".join(file for file in files if file.startswith("/usr/") and not os.path.isdir(file))


@case
def subproject() -> None:
    """a project of a few lines takes the library from a git URL, and needs no gRPC for it"""
    with tempfile.TemporaryDirectory() as room, cells.Cell(replicas=1) as c:
        commit = repository(f"{room}/chubby")
        wrap = page("In a meson project", "ini")
        assert "url = URL\n" in wrap and "revision = COMMIT\n" in wrap, wrap
        write(f"{room}/job/subprojects/chubby.wrap",
              wrap.replace("URL", f"file://{room}/chubby").replace("COMMIT", commit))
        write(f"{room}/job/meson.build", page("In a meson project", "meson") + HOLD_USERS)
        for name in "hold_user.c", "hold_user.cc":
            shutil.copy(os.path.join(os.path.dirname(__file__), name), f"{room}/job")
        write(f"{room}/job/job.c", JOB)
        hidden = files_to_hide()
        os.mkdir(f"{room}/layer")
        without = [] if hidden is None else [*WITHOUT, f"{room}/layer", hidden]
        if without:
            gone = subprocess.run([*without, "test", "-e", "/usr/include/grpc/grpc.h"], check=False)
            assert gone.returncode == 1, "gRPC is still there"
        # Although a library may be installed here.
        run(*without, "meson", "setup", "build", "--wrap-mode=forcefallback", *QUICK,
            at=f"{room}/job")
        run(*without, "ninja", "-C", "build", "job", "c", "cc", at=f"{room}/job")
        assert run("build/job", at=f"{room}/job", CHUBBY_SERVERS=c.servers) == "alone\n"
        for name in "c", "cc":
            assert run(f"build/{name}", at=f"{room}/job", CHUBBY_SERVERS=c.servers) == "held\n"


@cases.nightly_case
def another_directory() -> None:
    """the commands for another directory install there, although the project was built before"""
    with tempfile.TemporaryDirectory() as room:
        repository(f"{room}/chubby")
        run("meson", "setup", "build", "-Dparts=library", *QUICK, at=f"{room}/chubby")
        commands = page("In another directory", "sh")
        assert "DIR" in commands, commands
        run("sh", "-ec", commands.replace("DIR", f"{room}/there"), at=f"{room}/chubby")
        found = {os.path.basename(path) for path in glob.glob(f"{room}/there/**", recursive=True)}
        assert {"chubby.h", "libchubby.so", "libchubby.pc", "chubby_lock.3"} <= found, found
        config, = glob.glob(f"{room}/there/**/pkgconfig", recursive=True)
        flags = run("pkg-config", "--cflags", "libchubby", PKG_CONFIG_PATH=config)
        assert f"{room}/there/include" in flags, flags
