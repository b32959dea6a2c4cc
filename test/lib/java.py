"""Builds the Java library below the build directory, and starts the programs of its tests."""
from __future__ import annotations

import contextlib
import fcntl
import functools
import glob
import hashlib
import os
import subprocess
from typing import Iterator

from . import cases
from .cell import BUILD, TOP

# Most of these JVMs live for seconds, so compiling and collecting with care would not pay.
FLAGS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"]
# Tests have a build directory of their own; this is for one that must not be written.
ROOM = os.environ.get("CHUBBY_JAVA_BUILD", os.path.join(BUILD, "test", "java"))
# The client's jar contains these, so its tests must pass without the originals.
BUNDLED = ("/io/grpc/", "/io/perfmark/", "/com/google/")


@contextlib.contextmanager
def alone() -> Iterator[None]:
    """Tests run side by side, and two Mavens must not fill one repository."""
    cases.needs("java", "mvn")
    os.makedirs(ROOM, exist_ok=True)
    with open(os.path.join(ROOM, "lock"), "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def maven(top: str, output: str, *words: str) -> None:
    options = " ".join([*FLAGS, os.environ.get("MAVEN_OPTS", "")])
    r = subprocess.run(["mvn", "-B", "-q", f"-Dchubby.build={output}", *words],
                       cwd=f"{top}/libchubby/java", capture_output=True, text=True, check=False,
                       env=dict(os.environ, MAVEN_OPTS=options), timeout=900)
    assert r.returncode == 0, r.stdout[-8000:] + r.stderr[-2000:]


def digest(top: str) -> str:
    sources = hashlib.sha256()
    for pattern in "libchubby/java/**/pom.xml", "libchubby/java/*/src/**", "proto/*/v1/*o":
        paths = glob.glob(f"{glob.escape(top)}/{pattern}", recursive=True)
        for path in sorted(filter(os.path.isfile, paths)):
            with open(path, "rb") as f:
                sources.update(path.encode() + f.read())
    return sources.hexdigest()


@functools.lru_cache(maxsize=None)
def built(top: str = TOP) -> str:
    """Returns the directory of the build."""
    # A copy of the sources with a planted bug is built inside that copy.
    output = os.path.join(ROOM if top == TOP else top, "modules")
    stamp = os.path.join(output, "sources")
    with alone():
        wanted = digest(top)
        with contextlib.suppress(FileNotFoundError), open(stamp, encoding="utf-8") as f:
            if f.read() == wanted:
                return output
        with contextlib.suppress(FileNotFoundError):
            os.remove(stamp)
        maven(top, output, "-Prelocate-tests", "-DskipTests", "-Dmaven.compiler.failOnWarning=true",
              "package", "dependency:build-classpath", "-DexcludeTypes=pom",
              "-Dmdep.outputFile=${project.build.directory}/classpath")
        with open(stamp, "w", encoding="utf-8") as f:
            f.write(wanted)
    return output


def class_path(module: str = "client", top: str = TOP) -> list[str]:
    """Returns the module's tests, its jar, and the jars that these need."""
    directory = os.path.join(built(top), f"chubby-{module}")
    jar = max(glob.glob(f"{glob.escape(directory)}/*.jar"), key=os.path.getmtime)
    with open(f"{directory}/classpath", encoding="utf-8") as f:
        needed = f.read().strip().split(":")
    if module != "client":
        return [f"{directory}/test-classes", jar, *needed]
    return [f"{directory}/tests/relocated.jar", jar,
            *(path for path in needed if not any(group in path for group in BUNDLED))]


def command(main: str, module: str = "client", top: str = TOP) -> list[str]:
    return ["java", *FLAGS, "-cp", ":".join(class_path(module, top)), main]


def fleet_holder(top: str = TOP) -> list[str]:
    """Returns the command of FleetHolder, without its arguments PATH_PREFIX and COUNT."""
    jar = class_path(top=top)[1]
    source = os.path.join(TOP, "test", "java", "bench", "FleetHolder.java")
    classes = os.path.join(ROOM, "fleet")
    compiled = os.path.join(classes, "FleetHolder.class")
    with alone():
        if not os.path.exists(compiled) or os.path.getmtime(compiled) < os.path.getmtime(source):
            subprocess.run(["javac", *(f"-J{flag}" for flag in FLAGS), "-proc:none", "-cp", jar,
                            "-d", classes, source], check=True)
    return ["java", *FLAGS, "-cp", f"{classes}:{jar}", "FleetHolder"]
