"""Builds the holder programs with the client libraries of this tree, or of an earlier release."""
import fcntl
import os
import pathlib
import shutil
import subprocess

from fleet import go_programs, holders
from lib import java, release
from lib.cell import BUILD, TOP

GO_HOLDER = "libchubby/go/internal/cmd/holder/main.go"


def export(name):
    """Returns a copy of the release's sources, in which its C library has been built."""
    commit = release.find(name).commit if release.find(name) else name
    release.needs_history(commit)
    top = pathlib.Path(BUILD, "test", "conformance", f"clients-{commit[:8]}")
    top.mkdir(parents=True, exist_ok=True)
    with open(top / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (top / "built").exists():
            archive = subprocess.check_output([*release.GIT, "archive", commit])
            subprocess.run(["tar", "-x", "-C", top], input=archive, check=True)
            for words in (["meson", "setup", "build", "-Dparts=library", "-Dwerror=false"],
                          ["ninja", "-C", "build"]):
                r = subprocess.run(words, cwd=top, capture_output=True, text=True, check=False)
                assert r.returncode == 0, r.stdout[-2000:] + r.stderr[-2000:]
            (top / "built").touch()
        shutil.copy(f"{TOP}/{GO_HOLDER}", top / GO_HOLDER)
    return str(top)


def holder(client, top, library):
    """`top` has the sources of Go and Java, and `library` is the directory of libchubby."""
    if client == "c":
        return ["env", f"LD_LIBRARY_PATH={library}", *holders.C_HOLDER]
    if client == "java":
        return java.fleet_holder(top)
    return [go_programs.build(os.path.join(top, "libchubby", "go"), "./internal/cmd/holder")]


def of_release(client, name):
    top = export(name)
    return holder(client, top, f"{top}/build/libchubby")
