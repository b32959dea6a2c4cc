"""Builds and controls the load generators of test/bench/compare.

They are go/load, java/Load.java, driver_semaphore.c and floor/load.c. All read the same commands
from standard input, and answer each line with a line of numbers. Times are in nanoseconds.

  connect SERVER N    Closes all clients, opens N new ones, and writes one key with each.
                      HTTP clients do not write, and support only the lock workloads.
                      C clients do not write, and support only the semaphore workloads.
                      The floor's clients do not write, and support only the work `lock`.
  WORK WORKERS CONNECTIONS DURATION
                      The workers repeat an operation on the first CONNECTIONS clients. Answers with
                      the number of operations and the time until the last one ended, then their
                      median latency, and the 99th percentile. A failed operation ends the program.
                      The works `semaphore` and `semaphore-check` fail if more than four workers
                      are inside. The second one holds each slot for 100 ms.
  hold SERVER N       Opens N further clients, and acquires a lock with each. Only chubby's Go
                      client supports this.
  release             Ends `hold` by closing its clients. Fails if one of them has lost its lock.
  outage              Opens a client for all servers, answers, and starts a write every 10 ms.
  signalled           Ends `outage` as soon as a write that started after this line has succeeded.
                      Answers with the longest interval between two successful writes.
"""
from __future__ import annotations

import importlib
import os
import re
import select
import shutil
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
ANSWER_WITHIN_S = 120
GO_CLIENT = "chubby.invalid/chubby.git/libchubby/go"


class Failed(Exception):
    pass


def build_go(build: str) -> str:
    """Returns the directory of the programs `load` and `etcd`."""
    output = f"{build}/test/bench/go/"
    subprocess.run(["go", "build", "-buildvcs=false", "-o", output, "./..."], cwd=HERE / "go",
                   check=True)
    return output


def build_go_with(client: Path, build: str) -> str:
    """Returns the program `load`, built with another Go client and otherwise the same modules."""
    output = Path(build, "test/bench/go-baseline")
    output.mkdir(parents=True, exist_ok=True)
    for name in "go.mod", "go.sum":
        shutil.copy(HERE / "go" / name, output)
    modules = f"-modfile={output}/go.mod"
    for words in (["mod", "edit", modules, f"-replace={GO_CLIENT}={client}"],
                  ["build", modules, "-buildvcs=false", "-o", f"{output}/load", "./load"]):
        subprocess.run(["go", *words], cwd=HERE / "go", check=True)
    return f"{output}/load"


def build_java(build: str) -> tuple[str, str]:
    """Returns the class paths of the generator and of ZooKeeper's server."""
    os.environ.update(CHUBBY_BUILD=build)
    sys.path.append(str(HERE.parent))
    java = importlib.import_module("lib.java")
    output = Path(build, "test/bench/java")
    pom, source = HERE / "java/pom.xml", HERE / "java/Load.java"
    ours = java.class_path()[1:]
    if is_outdated(output / "jars", pom):
        java.maven(str(HERE.parent.parent), str(output), "-f", str(pom),
                   f"-Dmdep.outputFile={output}/jars", "-Dmdep.regenerateFile=true",
                   "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath")
    theirs = (output / "jars").read_text(encoding="utf-8").strip()
    jars = ":".join([*ours, theirs, str(output)])
    if is_outdated(output / "Load.class", source, pom, Path(ours[0])):
        subprocess.run(["javac", "-cp", jars, "-d", output, source], check=True)
    return jars, theirs


def is_outdated(target: Path, *sources: Path) -> bool:
    return not target.exists() or any(target.stat().st_mtime < s.stat().st_mtime for s in sources)


def versions(language: str) -> str:
    """Names the versions of the other system and of the language's runtime."""
    if language != "Java":
        etcd = re.findall(r"etcd/server/v3 v(\S+)", (HERE / "go/go.mod").read_text("utf-8"))[0]
        go = subprocess.check_output(["go", "env", "GOVERSION"], cwd=HERE / "go", text=True)
        return f"etcd {etcd}, Go {go.strip().removeprefix('go')}"
    jars = dict(re.findall(r"([\w-]+)</artifactId>\s*<version>([^<]+)",
                           (HERE / "java/pom.xml").read_text("utf-8")))
    java = subprocess.check_output(["java", "--version"], text=True).split()[1]
    return f"ZooKeeper {jars['zookeeper']}, Curator {jars['curator-recipes']}, Java {java}"


class Generator:
    """One process for the whole run, so that a JVM stays warm."""

    def __init__(self, command: list[str], log: Path) -> None:
        self.log = log
        with log.open("w", encoding="utf-8") as errors:
            self.process = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, text=True,
                env={k: v for k, v in os.environ.items() if not k.startswith("CHUBBY_")})

    def ask(self, *words: object, seconds: float = 0) -> list[int]:
        assert self.process.stdin and self.process.stdout
        print(*words, file=self.process.stdin, flush=True)
        if select.select([self.process.stdout], [], [], seconds + ANSWER_WITHIN_S)[0]:
            if line := self.process.stdout.readline():
                return [int(word) for word in line.split()]
        raise Failed(f"the load generator of {self.log.stem} did not answer `{words[0]}`:\n" +
                     self.log.read_text(encoding="utf-8")[-3000:])

    def close(self) -> None:
        self.process.kill()
        self.process.communicate()
