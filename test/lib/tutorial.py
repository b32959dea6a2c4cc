"""Types docs/tutorial.md into an interactive shell. A test cell replaces step 1, the quickstart."""
from __future__ import annotations

import os
import pty
import re
import select
import shutil
import subprocess
from pathlib import Path

from . import cases
from . import cell as cells

PAGE = Path(cells.TOP, "docs", "tutorial.md")
BUILD_S = 600


def section(heading: str) -> str:
    text = PAGE.read_text(encoding="utf-8")
    return text.split(f"# {heading}\n")[1].split("\n##")[0]


def blocks(language: str, text: str) -> list[str]:
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```", text)


class Terminal:
    """A shell with job control. Its prompt shows the exit status of the last command."""

    def __init__(self, env: dict[str, str]) -> None:
        self.fd, other = pty.openpty()
        self.unread = ""
        self.shell = subprocess.Popen(
            ["env", "--default-signal", "setsid", "--ctty", "bash", "--norc", "--noediting", "-i"],
            stdin=other, stdout=other, stderr=other,
            env=dict(env, PS1="<status $?>", TERM="dumb", HISTFILE=""))
        os.close(other)
        self.expect_status(0)

    def type(self, keys: str) -> None:
        os.write(self.fd, keys.encode())

    def expect(self, pattern: str, seconds: float = 3 * cases.HANG_S) -> re.Match[str]:
        while not (found := re.search(pattern, self.unread)):
            has_exited = re.search(r"<status \d+>", self.unread)
            assert not has_exited and select.select([self.fd], [], [], seconds)[0], \
                f"expected {pattern!r}, but got:\n{self.unread}"
            self.unread += os.read(self.fd, 65536).decode(errors="replace").replace("\r", "")
        self.unread = self.unread[found.end():]
        return found

    def expect_status(self, status: int) -> None:
        self.expect(f"<status {status}>", BUILD_S)

    def run(self, script: str) -> None:
        for command in re.split(r"(?<!\\)\n", script.strip()):
            self.type(command + "\n")
            self.expect_status(0)

    def replay(self, transcript: str) -> list[int]:
        """Types commands and keys, expects all other lines, and returns the printed tokens."""
        tokens: list[int] = []
        for step in re.split(r"(?m)^\$ ", transcript)[1:]:
            command, *lines = step.splitlines()
            self.type(command + "\n")
            for line in lines:
                if line in ("", "^Z"):
                    self.type("\x1a" if line else "\n")
                else:
                    pattern = re.sub(r"\d{16}", r"(\\d+)", re.escape(line))
                    tokens += map(int, self.expect(f"(?m)^{pattern}\n").groups())
            self.expect_status(148 if "^Z" in lines else 0)
        return tokens


def follow(language: str, jars: list[str] | None = None, **variables: str) -> None:
    """With `jars`, the Java library is not built again: they replace the page's Maven command."""
    cases.needs("sqlite3")
    text = section(language)
    with cells.Cell(replicas=1) as c:
        repo = Path(c.path("repo"))
        repo.mkdir()
        (repo / "build").symlink_to(cells.BUILD)
        for name in "libchubby", "proto", "LICENSE":
            (repo / name).symlink_to(Path(cells.TOP, name))
        terminal = Terminal(dict(c.env, REPO=str(repo), TMPDIR=c.data, PYTHONDONTWRITEBYTECODE="1",
                                 PATH=f"{repo}/build/cli:{os.environ['PATH']}", **variables))
        terminal.run(*blocks("sh", section("2. Create the database")))
        directory = Path(f"/proc/{terminal.shell.pid}/cwd")
        name, = re.findall(r"Save this as `(.*?)`", text)
        program, = blocks(language.lower(), text)
        (directory / name).write_text(program, encoding="utf-8")
        if language == "Go":  # Pinned checksums spare the test a query of the checksum database.
            shutil.copy(Path(cells.TOP, "test/go/user/go.sum"), directory)
        for script in blocks("sh", text):
            if jars and script.startswith("mvn "):
                (directory / "lib").mkdir()
                for number, jar in enumerate(jars):
                    (directory / "lib" / f"{number}.jar").symlink_to(jar)
            else:
                terminal.run(script)
        first, second, third = terminal.replay(
            "".join(blocks("console", PAGE.read_text(encoding="utf-8"))))
        assert first < second < third, cases.violated((first, second, third))
        os.close(terminal.fd)
