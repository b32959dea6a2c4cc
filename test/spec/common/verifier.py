"""Compiles a layer's Promela files with Spin, and reads its checks.toml."""
from __future__ import annotations

import os
import pathlib
import re
import shutil
import subprocess
import sys
import tomllib
from typing import Any

SPEC = pathlib.Path(__file__).resolve().parent.parent
LAYERS = sorted(path.parent.name for path in SPEC.glob("*/checks.toml"))
# A model is one process, so partial order reduction has nothing to remove.
PAN_OPTIONS = ["-w", "-DSAFETY", "-DNOREDUCE", "-DNOFAIR", "-DMEMLIM=3000"]


def checks_of(layer: str) -> dict[str, Any]:
    return tomllib.loads((SPEC / layer / "checks.toml").read_text())


def names_in(macro: str, *paths: pathlib.Path) -> list[str]:
    """Returns the first argument of each use of a macro, once, in the order of the files."""
    text = "".join(path.read_text() for path in paths)
    return list(dict.fromkeys(re.findall(rf"\b{macro}\((\w+)", text)))


def build(model: pathlib.Path, bounds: list[str], options: list[str], directory: str) -> str:
    """Returns the path of the model's verifier."""
    if shutil.which("spin") is None:
        print("spin is not installed: install Debian's package spin", file=sys.stderr)
        sys.exit(69)
    spin = ["spin", *(f"-D{bound}" for bound in bounds), "-a", str(model)]
    for command in (spin, ["cc", *PAN_OPTIONS, *options, "-o", "pan", "pan.c"]):
        done = subprocess.run(command, cwd=directory, capture_output=True, text=True)
        if done.returncode != 0 or "Error" in done.stdout:
            sys.exit(f"{' '.join(command)} failed:\n{done.stdout}{done.stderr}")
    return os.path.join(directory, "pan")


def run(pan: str, options: list[str], steps: str = "", **variables: str) -> str:
    environment = {k: v for k, v in os.environ.items() if k not in ("MISTAKE", "INVARIANT")}
    return subprocess.run([pan, "-n", *options], cwd=os.path.dirname(pan), input=steps, text=True,
                          env=environment | variables, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT).stdout


def found_nothing(output: str) -> bool:
    """A search that ran out of depth or memory also reports no errors."""
    return "errors: 0" in output and not re.search(
        "too small|out of memory|MEMLIM|Search not completed", output)


def verdict(passed: bool, text: str) -> bool:
    print("passed:" if passed else "FAILED:", text, flush=True)
    return passed


def finish(results: list[bool]) -> None:
    print(f"{results.count(True)} passed, {results.count(False)} failed, "
          f"{sum(os.times()[:4]):.0f} s of CPU time")
    sys.exit(0 if results and all(results) else 1)
