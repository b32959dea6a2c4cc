"""Builds Java programs that use only third-party jars, below the build directory."""
from __future__ import annotations

import functools
import hashlib
import pathlib
import subprocess

from . import java
from .cell import TOP


def digest(*paths: pathlib.Path) -> str:
    return hashlib.sha256(b"".join(path.read_bytes() for path in paths)).hexdigest()[:16]


@functools.lru_cache(maxsize=None)
def class_path(folder: pathlib.Path, *more: pathlib.Path) -> str:
    """Compiles the folder's sources, and `more`, against the jars that its pom.xml names."""
    pom, sources = folder / "pom.xml", [*sorted(folder.glob("*.java")), *more]
    room = pathlib.Path(java.ROOM, folder.name)
    jars, classes = room / f"jars-{digest(pom)}", room / digest(pom, *sources)
    with java.alone():
        if not jars.exists():
            java.maven(TOP, str(room), "-f", str(pom), f"-Dmdep.outputFile={jars}",
                       "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath")
        path = jars.read_text(encoding="utf-8").strip()
        if not classes.exists():
            subprocess.run(["javac", *(f"-J{flag}" for flag in java.FLAGS), "-proc:none",
                            "-Xlint:all,-path,-classfile,-try", "-Werror", "-cp", path,
                            "-d", room / "new", *sources], check=True)
            (room / "new").rename(classes)
    return f"{classes}:{path}"


def launcher(folder: pathlib.Path, *more: pathlib.Path) -> list[str]:
    """Returns the command for a program of the folder, without its main class."""
    return ["java", *java.FLAGS, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
            "-Dorg.slf4j.simpleLogger.showDateTime=true", "-cp", class_path(folder, *more)]
