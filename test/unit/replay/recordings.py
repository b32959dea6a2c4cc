"""Reads and replays recordings, and builds the state machine of any release without meson.

logs/VERSION.tar.xz has a directory for each log. Its first file is `log` (see log.h). The other
files are named after a data format, and hold the output of the release's apply_log in that format.
"""
import shutil
import struct
import subprocess
import tarfile
from pathlib import Path
from typing import Iterator

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
LOGS = HERE / "logs"
RESULT = struct.Struct("<BBHH")
SOURCES = ["daemon", "libchubby/base", "libchubby/wire", "proto"]
CC = (["ccache"] if shutil.which("ccache") else []) + (
    "cc -O0 -w -std=c2x -D_GNU_SOURCE -DPB_ENABLE_MALLOC=1 -Ilibchubby -Idaemon -Igenerated "
    "-Itest/unit -Itest/unit/cell -I/usr/include/nanopb -ffunction-sections -fdata-sections"
).split()


def releases() -> dict[str, tuple[str, int]]:
    """Returns the commit and the data format of each release, oldest first."""
    rows = [line.split() for line in (ROOT / "deploy/releases").read_text().splitlines()
            if line.strip() and not line.startswith("#")]
    return {version: (commit, int(number)) for version, commit, number in rows}


def build_library(tree: Path) -> None:
    """Compiles the state machine and its codec into TREE/cell.a."""
    def find(*patterns: str) -> list[str]:
        return sorted(str(path.relative_to(tree)) for p in patterns for path in tree.glob(p))

    (tree / "generated").mkdir()
    subprocess.run(["protoc", "-Iproto", "--nanopb_out=generated",
                    *find("proto/chubby/**/*.proto")], cwd=tree, check=True)
    for source in find("daemon/cell/**/*.c", "daemon/codec/*.c", "daemon/znode/*.c",
                       "libchubby/base/**/*.c", "libchubby/wire/fields*.c",
                       "libchubby/wire/path.c"):
        subprocess.run([*CC, "-c", source, "-o", source.replace("/", "_") + ".o"],
                       cwd=tree, check=True)
    subprocess.run(["ar", "rcs", "cell.a", *find("*.o")], cwd=tree, check=True)


def link(tree: Path, name: str, *arguments: str | Path) -> Path:
    subprocess.run([*CC, *arguments, "cell.a", "-Wl,--gc-sections", "-lxxhash",
                    "-lprotobuf-nanopb", "-lpthread", "-o", name], cwd=tree, check=True)
    return tree / name


def apply_log(program: Path, log: bytes, data_format: int) -> bytes:
    return subprocess.run([program, str(data_format)], input=log, stdout=subprocess.PIPE,
                          check=True).stdout


def describe(recorded: bytes, actual: bytes) -> str:
    pairs = zip(RESULT.iter_unpack(recorded), RESULT.iter_unpack(actual))
    for number, (old, new) in enumerate(pairs, 1):
        for field, was, now in zip(("type", "error", "result hash", "state digest"), old, new):
            if was != now:
                return (f"entry {number} (entry_kind {old[0]}) has the {field} {now}, "
                        f"but the release computed {was}")
    return "the number of results differs"


def differences(program: Path) -> Iterator[str]:
    """Replays all recordings, the latest first, and yields the first difference in each log."""
    for path in sorted(LOGS.glob("*.tar.xz"), reverse=True):
        with tarfile.open(path, "r|xz") as archive:
            log = b""
            for member in archive:
                name, _, leaf = member.name.rpartition("/")
                file = archive.extractfile(member)
                assert file is not None
                if leaf == "log":
                    log = file.read()
                    continue
                place = f"{path.name}: {name}, up to format {leaf}"
                try:
                    recorded, actual = file.read(), apply_log(program, log, int(leaf))
                except subprocess.CalledProcessError as error:
                    yield f"{place}: {error}"
                    continue
                if actual != recorded:
                    yield f"{place}: {describe(recorded, actual)}"
            if not log:
                yield f"{path.name} contains no log"
