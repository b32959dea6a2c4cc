"""The commands of README.md and docs/tour.md, typed into one shell. What they print must have the
form that the page shows."""
import json
import os
import queue
import re
import shlex
import socket
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

from lib import cases
from lib import cell as cells
from lib.cases import case
from lib.cell import TOP

STATE = "~/.local/state/chubby-quickstart"


def steps(page):
    """Yields each command of the page's console blocks, with the lines of its output."""
    with open(os.path.join(TOP, page), encoding="utf-8") as f:
        blocks = re.findall(r"```console\n(.*?)```", f.read(), re.S)
    for block in blocks:
        for step in re.split(r"(?m)^\$ ", block)[1:]:
            command, _, output = step.partition("\nEND\n" if "<<'END'" in step else "\n")
            yield command + ("\nEND" if "<<'END'" in step else ""), output.splitlines()


def form(line):
    """Leaves out what differs between runs: numbers, digests, the host and the home directory."""
    line = line.replace(f" at {socket.gethostname()},", " at web3,")
    line = re.sub(r"/\S+/result", "result", line)
    line = re.sub(r"\b[KMG]iB\b", "MiB", line)  # the capacity depends on the machine
    return " ".join(re.sub(r"\b[0-9a-f]{8,16}\b|\d+", "0", line).split())


class Shell:
    def __init__(self, env, cwd=TOP):
        statuses, writer = os.pipe()
        self.process = subprocess.Popen(["bash"], env=env, cwd=cwd, text=True, pass_fds=[writer],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=subprocess.STDOUT)
        os.close(writer)
        self.status_fd = writer
        self.lines, self.statuses = self.read(self.process.stdout), self.read(open(statuses))

    @staticmethod
    def read(file):
        lines = queue.Queue()
        threading.Thread(target=lambda: [lines.put(line) for line in file], daemon=True).start()
        return lines

    def type(self, command, count):
        """Returns the status and so many lines. Further lines fail the next command."""
        self.process.stdin.write(f"{{ {command}\n}} </dev/null; echo $? >&{self.status_fd}\n")
        self.process.stdin.flush()
        said = []
        try:
            status = int(self.statuses.get(timeout=2 * cases.HANG_S))
            while len(said) < count:
                said.append(self.lines.get(timeout=cases.HANG_S))
        except queue.Empty:
            raise AssertionError(f"$ {command}\nprinted only: {said}") from None
        return status, said


def follow(page, at_least, cwd=TOP, adapt=lambda command: command):
    commands = list(steps(page))
    assert len(commands) >= at_least, commands
    with cells.Cell() as c:
        examples = os.path.join(cells.BUILD, "libchubby", "examples")
        shell = Shell(dict(c.env, TZ="UTC", PATH=f"{examples}:{os.environ['PATH']}"), cwd)
        tokens = {}  # those of this cell, by those of the page
        for command, shown in [*commands, ("echo end", ["end"])]:
            if command.startswith("python3") and cells.has_sanitizers():
                continue  # Python cannot load such a library.
            if command.startswith("python3") and sys.version_info < (3, 15):
                continue  # test/run says that it skips the Python client.
            if "chubby status" in command:
                c.settle()
            typed = command.replace(STATE, shlex.quote(c.data))
            typed = typed.replace("$PWD/build", shlex.quote(cells.BUILD))
            typed = re.sub(r"\d{16}", lambda token: tokens[token[0]], typed)
            status, said = shell.type(adapt(typed), len(shown))
            # Which replica is master differs between runs.
            order = sorted if command == "chubby status" else list
            assert status == 0 and order(map(form, said)) == order(map(form, shown)), \
                f"$ {command}\nstatus {status}\n{''.join(said)}"
            tokens.update((ours.split()[1], theirs.split()[1])
                          for ours, theirs in zip(shown, said) if ours.startswith("token "))


def as_reader(command):
    """Adds what the README's reader does between its commands, and stricter checks."""
    if command.startswith("cc "):
        options = json.loads(Path(cells.BUILD, "meson-info/intro-buildoptions.json").read_bytes())
        names, = (option["value"] for option in options if option["name"] == "b_sanitize")
        if cells.has_sanitizers():
            command += " -fsanitize=" + (names if isinstance(names, str) else ",".join(names))
        return f"{command} -Wall -Wextra -Werror"
    if command == "./job":  # It runs in its own terminal.
        return "exec {keyboard}> >(./job); job=$!"
    if command.endswith("echo new"):  # The reader presses Enter there.
        return f"echo >&$keyboard && wait $job && {command}"
    if command.endswith("echo stale"):
        return f"{command}; test $? = 3"
    return command


@case
def readme():
    """the README's C program and commands work, and print what it shows"""
    program, = re.findall(r"```c\n(.*?)```", Path(TOP, "README.md").read_text("utf-8"), re.S)
    with tempfile.TemporaryDirectory() as clone:
        Path(clone, "job.c").write_text(program, "utf-8")
        Path(clone, "libchubby").symlink_to(Path(TOP, "libchubby").resolve())
        Path(clone, "build").symlink_to(Path(cells.BUILD).resolve())
        follow("README.md", 12, clone, as_reader)


@case
def tour():
    """the commands of the tour succeed, and print what it shows"""
    follow("docs/tour.md", 30)


@case
def guarantees():
    """the example of the consistency model prints what the page shows"""
    follow("docs/semantics.md", 3)


@case
def killed_command():
    """as the tour says, there is no lock-delay if only the command is killed"""
    with cells.Cell(1) as c:
        killed = subprocess.run([cells.CHUBBY, "lock", "--lock-delay", "60", "/ls/local/job", "--",
                                 "sh", "-c", "kill -9 $$"], env=c.env, timeout=cases.HANG_S,
                                check=False)
        assert killed.returncode == -9, killed
        assert c.chubby("lock", "--try", "/ls/local/job", "--", "echo", "free").stdout == "free\n"
