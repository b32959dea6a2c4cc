"""Builds and controls the workers of fence_pauses_test.py."""
import contextlib
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time

from lib import cell as cells
from lib import cases, go, java, processes

HERE = os.path.dirname(os.path.abspath(__file__))
LIBRARY = os.path.join(cells.BUILD, "libchubby")
HANG_S = 90


def build(directory):
    """Returns the command of each client's worker."""
    cells.needs_plain_build("Python cannot load")
    cases.needs("cc", "javac", "psql")
    if not os.path.exists("/usr/include/postgresql/libpq-fe.h"):
        raise cases.Missing("libpq-dev is not installed")
    subprocess.run(["cc", "-Wall", "-Werror", f"-I{cells.TOP}/libchubby", f"-I{LIBRARY}",
                    f"{HERE}/worker.c", f"-L{LIBRARY}", f"-Wl,-rpath,{LIBRARY}", "-lchubby", "-lpq",
                    "-o", f"{directory}/c"], check=True)
    go.run("go", "build", "-o", f"{directory}/go", f"{HERE}/worker.go",
           cwd=f"{cells.TOP}/test/go/user")
    jars = ":".join(java.class_path())
    subprocess.run(["javac", *(f"-J{flag}" for flag in java.FLAGS), "-proc:none", "-cp", jars,
                    "-d", directory, f"{HERE}/Worker.java"], check=True)
    python = ["env", f"PYTHONPATH={cells.TOP}/libchubby/python",
              f"CHUBBY_LIBRARY={LIBRARY}/libchubby.so", sys.executable, "-B", f"{HERE}/worker.py"]
    in_go = ["env", "GORACE=halt_on_error=1", f"{directory}/go"]
    in_java = ["java", *java.FLAGS, "-cp", f"{directory}:{jars}", "Worker"]
    return {"c": [f"{directory}/c"],
            "go": in_go,
            "go-take": [*in_go, "--take"],
            "java": in_java,
            "java-take": [*in_java, "--take"],
            "python": python,
            "shell": ["env", f"PATH={os.path.dirname(cells.CHUBBY)}:{os.environ['PATH']}",
                      "sh", f"{HERE}/worker.sh"],
            "unfenced": [*python, "--no-fence"]}


class Worker:
    """A running worker, and what it has reported so far."""

    def __init__(self, command, env):
        self.name = env["PGAPPNAME"]
        self.held_at = None
        self.commits = []  # Each has the value that was written, and the time of the report.
        self.outcomes = []  # Each finished batch adds "done" or "failed".
        self.log = tempfile.TemporaryFile("a+", errors="replace")
        self.process = subprocess.Popen(command, env=env, stdin=subprocess.PIPE, text=True,
                                        stdout=subprocess.PIPE, stderr=self.log,
                                        start_new_session=True)
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        with self.process, self.log:
            self.signal(signal.SIGKILL)
            self.reader.join()
            if kind is not None:
                self.log.seek(0)
                print(f"{self.name}: {len(self.commits)} commits, {self.outcomes}\n"
                      f"{self.log.read()[-4000:]}")

    def read(self):
        for line in self.process.stdout:
            if line == "held\n":
                self.held_at = time.monotonic()
            elif line.startswith("committed "):
                self.commits.append((int(line.split()[1]), time.monotonic()))
            elif line in ("done\n", "failed\n"):
                self.outcomes.append(line.strip())

    def signal(self, number):
        """Signals whole process groups, which includes a child that is just being started."""
        groups = [self.process.pid]
        for pid in processes.descendants(self.process.pid):
            with contextlib.suppress(ProcessLookupError):
                groups.append(os.getpgid(pid))
        for group in dict.fromkeys(groups):
            with contextlib.suppress(ProcessLookupError):
                os.killpg(group, number)

    def start_batch(self, count):
        os.write(self.process.stdin.fileno(), b"%d\n" % count)

    def wait(self, what, condition):
        """Returns False if the worker exits before the condition holds."""
        cells.wait_for(f"{self.name} {what}", lambda: condition() or not self.reader.is_alive(),
                       HANG_S)
        return bool(condition())
