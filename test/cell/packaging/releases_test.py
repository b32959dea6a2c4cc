"""The table of releases, and the versions, tags and source archives that are derived from it."""
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

from lib import cases, release
from lib.cases import case
from lib.cell import CHUBBY, CHUBBYD, TOP

COPIED = (".gitattributes", "deploy/version", "deploy/tarball", "deploy/tag-releases",
          "deploy/third-party-notices.txt")


def run(*words, status=0, **env):
    r = subprocess.run(words, env=dict(os.environ, GIT_CONFIG_GLOBAL=os.devnull, **env),
                       capture_output=True, text=True, check=False)
    assert r.returncode == status, r
    return (r.stderr if status else r.stdout).strip()


class Project:
    """A small repository with the real scripts."""

    def __init__(self, room):
        self.room, self.top, self.time = room, room / "a project", 1_700_000_000
        self.write("deploy/archive-commit", "$Format:%H %ct$\n")
        self.write("daemon/cell/cell.h", "#define CELL_FORMAT 3\n")
        for name in COPIED:
            shutil.copy(f"{TOP}/{name}", self.top / name)
        self.git("init")
        self.git("config", "user.name", "Test")
        self.git("config", "user.email", "test@chubby.example")

    def write(self, name, text):
        (self.top / name).parent.mkdir(parents=True, exist_ok=True)
        (self.top / name).write_text(text)

    def git(self, *words):
        return run("git", "-C", self.top, *words, GIT_COMMITTER_DATE=f"{self.time} +0000")

    def commit(self, version):
        self.time += 1
        self.write("meson.build", f"  version: '{version}',\n")
        self.git("add", ".")
        self.git("commit", "--allow-empty", "-m", version)
        return self.git("rev-parse", "HEAD")

    def script(self, name, *words, **more):
        return run(self.top / "deploy" / name, *words, **more)


@contextlib.contextmanager
def project():
    cases.needs("git")
    with tempfile.TemporaryDirectory() as room:
        yield Project(pathlib.Path(room))


@case
def table():
    """the table agrees with the history and with the changelog"""
    release.needs_history(release.TABLE[0].commit)
    run(f"{TOP}/deploy/tag-releases", "--check")
    lines = pathlib.Path(TOP, "CHANGELOG.md").read_text(encoding="utf-8").splitlines()
    logged = {x[4:].split("]")[0] for x in lines if x.startswith("## [") and x[4].isdigit()}
    listed = {r.version for r in release.TABLE if "+" not in r.version}
    # A release commit cannot list itself.
    assert listed <= logged <= listed | {run(CHUBBY, "--version").split()[1]}, (listed, logged)


@case
def order():
    """versions sort in the order of their commits, also in a shallow clone without tags"""
    cases.needs("dpkg")
    with project() as p:
        commits = [p.commit("0.9.0"), p.commit("0.9.0")]
        p.write("deploy/releases", f"0.9.0 {commits[1]} 3\n")
        commits += [p.commit("0.9.0"), p.commit("0.9.0")]
        p.git("clone", "--depth=1", p.top.as_uri(), p.room / "shallow")
        commits.append(p.commit("0.10.0"))
        p.git("clone", ".", p.room / "full")
        versions = []
        for commit in commits:
            p.git("-C", p.room / "full", "checkout", commit)
            versions.append(p.script("version", p.room / "full"))
        assert versions[1] == "0.9.0" and versions[3] == run(p.room / "shallow/deploy/version")
        for earlier, later in zip(versions, versions[1:] + ["0.10.0"]):
            run("dpkg", "--compare-versions", earlier, "lt", later)


@case
def tags():
    """each release is tagged once, and a wrong row or tag prevents all new tags"""
    with project() as p:
        first = p.commit("0.1.0")
        p.write("libchubby/go/go.mod", "")
        second, third = p.commit("0.2.0"), p.commit("0.2.0")
        for row, reason in ((f"0.2.0 {second} 4", "format 3"), (f"0.3.0 {second} 3", "meson.build"),
                            (f"0.2.0 {'1' * 40} 3", "fetch"), ("0.2.0 HEAD 3", "full commit"),
                            (f"0.1.0 {first} 3", "twice")):
            p.write("deploy/releases", f"0.1.0 {first} 3\n{row}\n")
            assert reason in p.script("tag-releases", status=1) and p.git("tag") == ""
        p.write("deploy/releases", f"0.1.0 {first} 3\n0.2.0 {second} 3\n0.2.0+abc {third} 3\n")
        assert p.script("tag-releases", "--check") == p.git("tag") == ""
        p.script("tag-releases")
        assert p.git("tag", "--format=%(refname:short) %(*objectname)").splitlines() == [
            f"libchubby/go/v0.2.0 {second}", f"v0.1.0 {first}", f"v0.2.0 {second}"]
        assert p.script("tag-releases") == ""
        p.git("tag", "--force", "v0.2.0", third)
        assert "v0.2.0 points to" in p.script("tag-releases", status=1)


@case
def archives():
    """a source archive keeps its version and files without git, or inside another repository"""
    for is_release in False, True:
        with project() as p:
            commit = p.commit("0.1.0")
            if is_release:
                p.git("tag", "v0.1.0")
            first = pathlib.Path(p.script("tarball", "--out", p.room))
            assert (first.name == "chubby-0.1.0.tar.gz") == is_release, first
            assert first.read_bytes() == pathlib.Path(p.script("tarball")).read_bytes()
            p.commit("0.2.0")
            run("tar", "-C", p.top, "-xf", first)
            tree = p.top / first.name.removesuffix(".tar.gz")
            assert run(tree / "deploy/version", "--commit") == ("" if is_release else commit[:12])
            p.write(tree / "objects/build.ninja", "")
            p.write(tree / "packages/chubby.deb", "")
            for stray in "pki/ca.key", "deploy/tls.key", "deploy/my notes", ".env":
                p.write(tree / stray, "secret")
            (p.room / "git").symlink_to(shutil.which("false"))
            for source in [], [first]:
                again = run(tree / "deploy/tarball", *source, PATH=f"{p.room}:{os.environ['PATH']}")
                assert os.path.basename(again) == first.name, again
                files = [sorted(run("tar", "-tf", x).split()) for x in (first, again)]
                assert files[0] == files[1], files
            assert "source archive" in p.script("tarball", tree / "meson.build", status=1)
            (tree / ".manifest").unlink()
            packed = run("tar", "-tf", run(tree / "deploy/tarball"))
            assert "cell.h" in packed and ".key" not in packed and ".env" not in packed, packed


@case
def programs():
    """`version` reports the commit on standard error and in JSON, and `--version` does not"""
    answer = json.loads(run(CHUBBY, "version", "--json"))
    assert answer.get("commit", "") == run(f"{TOP}/deploy/version", "--commit"), answer
    commit_line = f"commit {answer['commit']}\n" if "commit" in answer else ""
    for program in CHUBBY, CHUBBYD:
        for word, stderr in ("version", commit_line), ("--version", ""):
            r = subprocess.run([program, word], capture_output=True, text=True, check=True)
            assert r.stdout == f"{os.path.basename(program)} {answer['version']}\n", r
            assert r.stderr == stderr, r


@case
def earlier():
    """the release that --release names can be built, and has the version in the table

    The upgrade tests reuse this build, so in CI no compiler runs beside their cells."""
    said = run(f"{release.built()}/daemon/chubbyd", "--version")
    assert said == f"chubbyd {release.LISTED.version.split('+')[0]}", said
