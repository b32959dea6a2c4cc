"""The builds of chubby that test/bench/compare measures: build directories and the archive."""
from __future__ import annotations

import json
import platform
import re
import subprocess
from pathlib import Path
from typing import NamedTuple

TOP = Path(__file__).resolve().parents[2]


class Version(NamedTuple):
    chubby: str  # with the commit, between releases
    grpc: str

    def __str__(self) -> str:
        return f"chubby {self.chubby} with gRPC {self.grpc}"


def version(build: str) -> Version:
    said = subprocess.check_output([f"{build}/daemon/chubbyd", "version", "--verbose"],
                                   stderr=subprocess.STDOUT, text=True)
    words = dict(re.findall(r"^(\w+) (\S+)", said, re.MULTILINE))
    commit = f" (commit {words['commit'][:8]})" if "commit" in words else ""
    return Version(words["chubbyd"] + commit, words["gRPC"])


def default_archive() -> str:
    """The file that deploy/archive writes for this checkout."""
    number = re.findall(r"^  version: '(.*)',$", (TOP / "meson.build").read_text("utf-8"),
                        re.MULTILINE)[0]
    return f"{TOP}/dist/chubby-{number}-linux-{platform.machine()}.tar.gz"


def unpack(archive: str, top: Path) -> str:
    """Returns a directory that has the archive's programs where a build directory has them."""
    top.mkdir()
    subprocess.run(["tar", "-xf", archive, "-C", top, "--strip-components=1"], check=True)
    for directory in "daemon", "cli":
        (top / directory).symlink_to("bin")
    return str(top)


def go_client(build: str) -> Path | None:
    """The Go client in the source tree of a build directory."""
    info = Path(build, "meson-info/meson-info.json")
    if not info.is_file():
        return None
    client = Path(json.loads(info.read_text("utf-8"))["directories"]["source"], "libchubby/go")
    return client if client.is_dir() else None
