"""test/run on a small project of its own: records, --resume, flaky tests and safety violations."""
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

from lib import cases
from lib.cases import case
from lib.cell import TOP

RUNNER = ["test/run", "test/plan", "test/results", "test/timed", "test/runner/parts.py",
          "test/runner/records.py", "test/runner/released.py", "deploy/packages.sh",
          "deploy/dependencies.sh", "meson_options.txt"]
# Each test notes that it ran, and then does what the untracked file NAME.sh says.
MESON = """project('small')
foreach name : ['first', 'second']
  test(name, find_program('sh'), workdir: meson.project_source_root(), suite: 'unit',
    args: ['-c', 'echo $0 >>ran; . ./$0.sh', name, '--seed', '7'])
endforeach
"""

cases.side_by_side(2)


class Project:
    def __init__(self, top):
        self.top = top
        for name in RUNNER:
            (top / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(f"{TOP}/{name}", top / name)
        (top / "meson.build").write_text(MESON)
        self.git("init", "-q")
        self.git("add", ".")
        self.commit()

    def git(self, *words):
        return subprocess.check_output(
            ["git", "-c", "user.name=test", "-c", "user.email=test@example.org",
             "-c", "commit.gpgsign=false", *words], cwd=self.top, text=True).strip()

    def commit(self):
        self.git("commit", "-qam", "change", "--allow-empty", "--no-verify")

    def run(self, *options, first=":", second=":"):
        """Returns the exit status, the tests that ran, and the output."""
        for name, text in {"first.sh": first, "second.sh": second, "ran": ""}.items():
            (self.top / name).write_text(text)
        r = subprocess.run(["sh", "-c", 'echo $$ >group; exec test/run --no-install "$@"', "sh",
                            *options], cwd=self.top, env={"PATH": os.environ["PATH"]}, text=True,
                           start_new_session=True, stdout=subprocess.PIPE,
                           stderr=subprocess.STDOUT, check=False)
        print(r.stdout.replace("VIOLATED", "violated").replace("Sanitizer", " sanitizer"))
        return r.returncode, sorted((self.top / "ran").read_text().split()), r.stdout


@contextlib.contextmanager
def project():
    cases.needs("git")
    with tempfile.TemporaryDirectory(prefix="small project ") as top:
        yield Project(pathlib.Path(top))


@case
def flaky():
    """--resume repeats only what failed, lists it as flaky, and starts over on a new commit"""
    with project() as p:
        status, ran, said = p.run(second="exit 1")
        assert (status, ran) == (1, ["first", "second"])
        assert said.endswith("\n1 passed, 1 failed, 0 skipped\n")
        status, ran, said = p.run("--resume")
        assert (status, ran) == (0, ["second"])
        assert "flaky: build: second (FAIL, seed 7)" in said
        assert said.endswith("\n2 passed, 0 failed, 0 skipped\n")
        assert p.run("--resume")[:2] == (0, [])
        head = p.git("rev-parse", "HEAD")
        lines = (p.top / f"build/test-results/{head}.jsonl").read_text().splitlines()
        records = [json.loads(line) for line in lines]
        assert sorted((r["name"], r["result"]) for r in records) == [
            ("first", "OK"), ("second", "FAIL"), ("second", "OK")]
        assert all(r["commit"] == head and r["seed"] == "7" and r["wall_s"] > 0 for r in records)
        p.commit()
        assert p.run("--resume")[:2] == (0, ["first", "second"])


@case
def unsafe():
    """a safety violation fails every later run on its commit, and so does a sanitizer report"""
    for fault in "echo VIOLATED two holders; exit 1", "echo ERROR: Address''Sanitizer: overflow":
        with project() as p:
            assert p.run(first=fault)[0] == 1
            status, _, said = p.run("--resume")
            assert status == 1 and said.endswith("\n1 passed, 1 failed, 0 skipped\n")
            assert p.run()[0] == 1
            p.commit()
            assert p.run()[0] == 0


@case
def unanswered():
    """a failure is not excused by a later skip, and survives the death of the whole run"""
    with project() as p:
        assert p.run(first="exit 1")[0] == 1
        assert p.run("--resume", first="exit 77")[:2] == (1, ["first"])
        p.commit()
        # The run is killed once the violation is in Meson's log, or at the deadline.
        logged = "until grep -qs VIOLATED build/meson-logs/run.*.json; do sleep 0.1; done"
        killer = f"timeout 20 sh -c '{logged}'; kill -9 -$(cat group)"
        assert p.run(first="echo VIOLATED two holders; exit 1", second=killer)[0] == -9
        status, _, said = p.run("--resume")
        assert status == 1 and "fails every run on this commit" in said


@case
def modified_tree():
    """results of a modified tree never count for its commit, also if it changes during a run"""
    with project() as p:
        assert p.run(first="echo '# changed' >>meson.build")[0] == 0
        status, ran, said = p.run("--resume")
        assert (status, ran) == (64, []) and "commit or stash" in said
        p.git("checkout", "meson.build")
        assert p.run("--resume")[:2] == (0, ["first", "second"])
