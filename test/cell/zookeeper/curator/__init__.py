"""Builds the Java programs of this folder below the build directory."""
from __future__ import annotations

import functools
import glob
import hashlib
import os
import pathlib
import subprocess

from lib import java
from lib.cell import TOP

HERE = os.path.dirname(os.path.abspath(__file__))


@functools.lru_cache(maxsize=None)
def class_path() -> str:
    pom, sources = f"{HERE}/pom.xml", sorted(glob.glob(f"{glob.escape(HERE)}/*.java"))
    room = pathlib.Path(java.ROOM, "curator")

    def digest(*paths: str) -> str:
        return hashlib.sha256(b"".join(pathlib.Path(p).read_bytes() for p in paths)).hexdigest()
    jars, classes = room / f"jars-{digest(pom)[:16]}", room / digest(pom, *sources)[:16]
    with java.alone():
        if not jars.exists():
            java.maven(TOP, str(room), "-f", pom, f"-Dmdep.outputFile={jars}",
                       "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:build-classpath")
        path = jars.read_text(encoding="utf-8").strip()
        if not classes.exists():
            subprocess.run(["javac", *(f"-J{flag}" for flag in java.FLAGS), "-proc:none", "-cp",
                            path, "-d", room / "new", *sources], check=True)
            (room / "new").rename(classes)
    return f"{classes}:{path}"


def command(main: str) -> list[str]:
    return ["java", *java.FLAGS, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
            "-Dorg.slf4j.simpleLogger.showDateTime=true", "-cp", class_path(), main]
