"""test/run on a small project of its own: records, --resume, repetitions and safety violations."""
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

RUNNER = ["test/run", "test/plan", "test/results", "test/timed", "test/runner/records.py",
          "test/runner/released.py", "test/runner/defined.py", "test/runner/inputs.py",
          "deploy/packages.sh", "deploy/dependencies.sh", "meson_options.txt"]
# Each test notes that it ran, and then does what the untracked file NAME.sh says.
MESON = """project('small')
foreach name, row : {TESTS}
  test(name, find_program('sh'), workdir: meson.project_source_root(), suite: row[0].split(),
    timeout: row[2], args: ['-c', 'echo $0 >>ran; . ./$0.sh', name, '--seed', '7', files(row[1])])
endforeach
"""
UNIT = ["unit", "test/unit/cell/a_test.c", 30]
# Each test has its suites, its file and its timeout.
GATE = {"unit": ["tidy", *UNIT[1:]],
        "lock": ["cell", "test/cell/locks/lock_test.py", 30],
        "storm": ["cell nightly", "test/cell/locks/storm_test.py", 30],
        "backup": ["cell nightly", "test/cell/storage/backup_test.py", 900],
        "seeds": ["nightly", "test/sim/soak", 900],
        "chart": ["kubernetes cell nightly", "test/kubernetes/chart_test.py", 900]}
RACE, LIBRARY, PAGE = "libchubby/transport/race.c", "test/lib/cell.py", "docs/backup.md"
LATE = "echo 'not ok 1 case: too slow [late]'; exit 1"
LATE_ONCE = f'[ "$(grep -c $0 ran)" = 2 ] || {{ {LATE}; }}'

cases.side_by_side(2)


class Project:
    def __init__(self, top, tests):
        self.top, self.names, self.order = top, list(tests), []
        for name in *RUNNER, RACE, LIBRARY, PAGE, "README.md", *(row[1] for row in tests.values()):
            (top / name).parent.mkdir(parents=True, exist_ok=True)
            if name in RUNNER:
                shutil.copy(f"{TOP}/{name}", top / name)
            else:
                (top / name).write_text(PAGE if "backup_test" in name else "")
        (top / "meson.build").write_text(MESON.replace("{TESTS}", repr(tests)))
        self.git("init", "-q")
        self.git("add", ".")
        self.commit()

    def git(self, *words):
        return subprocess.check_output(
            ["git", "-c", "user.name=test", "-c", "user.email=test@example.org",
             "-c", "commit.gpgsign=false", *words], cwd=self.top, text=True).strip()

    def commit(self, *changed):
        for name in changed:
            with open(self.top / name, "a", encoding="utf-8") as f:
                f.write("\n")
        self.git("commit", "-qam", "change", "--allow-empty", "--no-verify")

    def run(self, *options, ci="", **scripts):
        """Returns the exit status, the tests that ran, and the output."""
        for name in self.names:
            (self.top / f"{name}.sh").write_text(scripts.get(name, ":"))
        (self.top / "ran").write_text("")
        r = subprocess.run(["sh", "-c", 'echo $$ >group; exec test/run --no-install "$@"', "sh",
                            *options], cwd=self.top, text=True,
                           env={"PATH": os.environ["PATH"], "CI": ci},
                           start_new_session=True, stdout=subprocess.PIPE,
                           stderr=subprocess.STDOUT, check=False)
        print(r.stdout.replace("VIOLATED", "violated").replace("Sanitizer", " sanitizer")
              .replace("[late]", "(late)"))
        self.order = (self.top / "ran").read_text().split()
        return r.returncode, sorted(self.order), r.stdout

    def gate(self, **scripts):
        return self.run("--release", "--resume", **scripts)[:2]


@contextlib.contextmanager
def project(names=("first", "second"), tests=None):
    cases.needs("git")
    with tempfile.TemporaryDirectory(prefix="small project ") as top:
        yield Project(pathlib.Path(top), tests or dict.fromkeys(names, UNIT))


@case
def failure():
    """a failure is repeated only by --resume, which lists it, and a change invalidates CI"""
    with project() as p:
        status, ran, said = p.run(second="exit 1")
        assert (status, ran) == (1, ["first", "second"])
        assert said.endswith("\n1 passed, 1 failed, 0 skipped\n")
        head = p.git("rev-parse", "HEAD")
        lines = (p.top / f"build/test-results/{head}.jsonl").read_text().splitlines()
        records = [json.loads(line) for line in lines]
        assert sorted((r["name"], r["result"]) for r in records) == [
            ("first", "OK"), ("second", "FAIL")]
        assert all(r["commit"] == head and r["seed"] == "7" and r["wall_s"] > 0 for r in records)
        assert p.run("--part", "fir")[:2] == (0, ["first"])
        assert p.run("--resume", second="exit 1")[:2] == (1, ["second"])
        status, ran, said = p.run("--resume")
        assert (status, ran) == (0, ["second"]) and said.count("repeated: build: second") == 2
        p.commit("README.md")
        assert p.run("--resume")[:2] == (0, ["first", "second"])


@case
def changed_inputs():
    """the gate repeats a test only if its inputs have changed, and CI after every change"""
    everything = ["backup", "lock", "seeds", "storm", "unit"]
    with project(tests=GATE) as p:
        assert p.gate() == (0, everything)
        assert p.gate() == (0, [])
        for changed, repeated in ((RACE, everything),
                                  (GATE["storm"][1], ["lock", "storm", "unit"]),
                                  (GATE["seeds"][1], ["lock", "seeds", "unit"]),
                                  (LIBRARY, ["backup", "lock", "storm", "unit"]),
                                  (PAGE, ["backup", "lock", "unit"]),
                                  ("README.md", ["lock", "unit"])):
            p.commit(changed)
            assert p.gate() == (0, repeated), changed


@case
def stages():
    """the gate's own tests come first, CI's results count, and Kubernetes has its own verdict"""
    bounds = '[ "$CHUBBY_TEST_RELEASE" = 1 ]'
    with project(tests=GATE) as p:
        assert p.run("--release", lock=bounds, storm=bounds, unit=f"! {bounds}")[0] == 0
        assert p.order == ["storm", "seeds", "backup", "lock", "unit"], p.order
        p.commit(RACE)
        assert p.run("--all")[:2] == (0, ["lock", "unit"])
        assert p.gate(lock="exit 1") == (1, ["backup", "lock", "seeds", "storm"])
        assert p.run("--all")[0] == 0
        assert p.run("--release", "--part", "kubernetes", chart="exit 1")[:2] == (1, ["chart"])
        assert p.gate() == (0, ["lock"])
        assert p.run("--all", lock="exit 1")[0] == 1
        assert p.gate(lock=bounds) == (1, ["lock"])


@case
def lasting_failure():
    """a failed test runs again with its seed after any commit, until it passes"""
    note = "echo $CHUBBY_TEST_FIRST_SEED >>seeds; "
    with project(tests=GATE) as p:
        assert p.gate(seeds=note + "exit 1")[0] == 1
        p.commit("README.md")
        assert p.gate(seeds=note + "exit 1") == (1, ["lock", "seeds", "unit"])
        (p.top / RACE).write_text("an uncommitted fix")
        assert p.run("--release", "--part", "seeds", seeds=note + ":")[0] == 0
        p.commit(RACE)
        assert p.gate(seeds=note + ":")[0] == 0
        p.commit(RACE)
        assert p.gate(seeds=note + ":")[0] == 0
        *kept, new = (p.top / "seeds").read_text().split()
        assert kept == 4 * [kept[0]] and new != kept[0]


@case
def failure_on_modified_tree():
    """a failure on a modified tree outweighs an earlier pass, so its test runs again"""
    with project(tests=GATE) as p:
        assert p.gate()[0] == 0
        (p.top / "README.md").write_text("an uncommitted change")
        assert p.run("--release", "--part", "storm", storm="exit 1")[:2] == (1, ["storm"])
        p.commit()
        status, ran, said = p.run("--release", "--resume", "--part", "short")
        assert (status, ran) == (0, ["storm"]) and "repeated: build: storm" in said


@case
def earlier_runs():
    """CI runs what an earlier run has skipped, and records in an earlier format do no harm"""
    with project() as p:
        assert p.run(second="exit 77")[0] == 0
        assert p.run("--resume", ci="true")[:2] == (0, ["second"])
        for records in (p.top / "build/test-results").iterdir():
            records.write_text(records.read_text().replace('"late"', '"repeated"'))
        p.commit()
        assert p.run()[0] == 0
        status, _, said = p.run("--part", "third")
        assert status == 1 and "no test of this level is in that part" in said


@case
def by_time():
    """a failure by time is repeated once and listed, unless more than five tests have one"""
    names = [f"test{number}" for number in range(6)]
    with project(names) as p:
        status, ran, said = p.run(**dict.fromkeys(names[1:], LATE_ONCE))
        assert (status, ran) == (0, sorted(names + names[1:]))
        assert "repeated: build: test1 (FAIL, seed 7)\n    not ok 1 case: too slow" in said
        assert said.endswith("Repeated tests: 5.\n\n6 passed, 0 failed, 0 skipped\n")
        assert p.run(**dict.fromkeys(names, LATE_ONCE))[:2] == (1, names)
        assert p.run(test0=LATE)[:2] == (1, ["test0", *names])
        assert p.run("--resume", test0=LATE)[:2] == (1, ["test0", "test0"])


@case
def unsafe():
    """a safety violation or a sanitizer report fails every run until its inputs change"""
    for fault in "echo VIOLATED two holders; exit 1", "echo ERROR: Address''Sanitizer: overflow":
        with project() as p:
            assert p.run(first=fault)[0] == 1
            status, _, said = p.run("--resume")
            assert status == 1 and said.endswith("\n1 passed, 1 failed, 0 skipped\n")
            assert p.run()[0] == 1
            p.commit("README.md")
            assert p.run()[0] == 1
            p.commit(RACE)
            assert p.run()[0] == 0


@case
def killed():
    """--resume runs what a killed run left, and a violation survives the death of the run"""
    with project() as p:
        logged = "until grep -qs $0 build/meson-logs/run.*.json; do sleep 0.1; done"
        killer = f"timeout 20 sh -c '{logged}' late; kill -9 -$(cat group)"
        assert p.run(first=LATE, second=killer)[0] == -9
        assert p.run("--resume")[:2] == (0, ["first", "second"])
        p.commit(RACE)
        killer = killer.replace("late", "VIOLATED")
        assert p.run(first="echo VIOLATED two holders; exit 1", second=killer)[0] == -9
        status, _, said = p.run("--resume")
        assert status == 1 and "fails every run until" in said


@case
def modified_tree():
    """results of a modified tree never count for its commit, also if it changes during a run"""
    with project() as p:
        assert p.run(first="echo '# changed' >>meson.build")[0] == 0
        status, ran, said = p.run("--resume")
        assert (status, ran) == (64, []) and "commit or stash" in said
        p.git("checkout", "meson.build")
        assert p.run("--resume")[:2] == (0, ["first", "second"])
