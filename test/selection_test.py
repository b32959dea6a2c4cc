"""Which tests each level of test/run selects, and which files test/lint selects."""
import collections
import functools
import json
import os
import pathlib
import re
import runpy
import shutil
import subprocess
import sys
import tempfile

from lib import cases
from lib.cases import case
from lib.cell import BUILD, TOP
from runner import inputs

PLAN = runpy.run_path(f"{TOP}/test/plan")
SANITIZERS = {"build-asan": ["-Db_sanitize=address,undefined"],
              "build-tsan": ["-Db_sanitize=thread", "-Db_lundef=false"]}
ROOM = tempfile.TemporaryDirectory()


def lines(*words):
    return subprocess.check_output(words, text=True).splitlines()


@functools.lru_cache(maxsize=None)
def directory_of(build):
    """Builds with sanitizers have tests of their own. They are configured here, but not built."""
    if build == "build":
        return BUILD
    lines("meson", "setup", f"{ROOM.name}/{build}", TOP, *SANITIZERS[build])
    return f"{ROOM.name}/{build}"


@functools.lru_cache(maxsize=None)
def defined(build):
    tests = json.loads(
        pathlib.Path(directory_of(build), "meson-info/intro-tests.json").read_bytes())
    return [(test["name"], {suite.partition(":")[2] for suite in test["suite"]})
            for test in tests]


def selected(level, part="", shard="1/1"):
    return [(phase.build, name) for stage in (PLAN["STAGES"] if level == "release" else [""])
            for title, phase in PLAN["PHASES"].items() for name in
            PLAN["tests_of"](level, title, directory_of(phase.build), part, shard, stage)]


@case
def gate_and_soak():
    """the gate and the soak tests together contain every test, and the gate contains CI"""
    gate, soak = set(selected("release")), set(selected("soak"))
    kubernetes = set(selected("release", "kubernetes"))
    assert ("build", "podman") in kubernetes and kubernetes & gate == {("build", "kubernetes")}
    assert {("build", f"{name}-long") for name in PLAN["SHORTENED"]} < gate
    gate |= kubernetes | {("build", name) for name in PLAN["SHORTENED"]}
    for build in "build", *SANITIZERS:
        names = [name for name, _ in defined(build)]
        assert len(names) == len(set(names)), {name for name in names if names.count(name) > 1}
    everything = {("build", name) for name, _ in defined("build")}
    everything |= {(build, name) for build in SANITIZERS for name, suites in defined(build)
                   if "checked" in suites}
    assert not everything - gate - soak, everything - gate - soak
    assert set(selected("all")) < gate
    assert {path.name.removesuffix("_test.c") for path in pathlib.Path(TOP).glob("test/**/*_test.c")
            if b"assert_in_time(" in path.read_bytes()} == PLAN["BOUNDED"]


@case
def inputs_of_tests():
    """every folder that other tests import is listed as shared, and each test knows its folders"""
    os.chdir(TOP)
    sources = {str(path): path.read_bytes() for path in pathlib.Path("test").rglob("*")
               if path.is_file() and (path.suffix == ".py" or os.access(path, os.X_OK))}
    homes = collections.defaultdict(set)
    for path in map(pathlib.Path, sources):
        for module in (path.stem, path.parent.name) if path.suffix == ".py" else ():
            homes[module].add(inputs.folder_of(str(path)))
    for path, text in sources.items():
        for module in map(bytes.decode, re.findall(rb"(?m)^\s*(?:from|import) (\w+)", text)):
            assert (module in {*sys.stdlib_module_names, "runner"} or not homes[module] or
                    homes[module] & {inputs.folder_of(path), *inputs.SHARED}), (path, module)
        # That check misses a private folder inside a shared one.
        assert not re.search(rb"(?m)^\s*(?:from|import|sys\.path)\b.*reconnection", text), path
    folders = {name: inputs.own_folders(test) for name, test in inputs.defined.tests(BUILD).items()}
    assert folders["fence_nfs"] == {"test/cell/fencing"}
    assert "test/conformance/reconnection" in folders["conformance-reconnection"]
    assert folders["upgrade-0.4.0"] >= {"test/cell/replication", "test/cell/locks"}
    assert folders["spec-log-new-seeds"] == {"test/spec", "test/sim"}
    assert inputs.folder_of("libchubby/go/standby_test.go") in folders["go"]
    assert not inputs.is_product("libchubby/go/standby_test.go")
    assert inputs.is_product("libchubby/go/standby.go")
    assert inputs.is_product("libchubby/go/export_test.go")
    assert inputs.is_product("libchubby/go/chubbytest/chubbytest.go")
    assert "test/java" in folders["conformance-java-planted"] - folders["conformance-go-planted"]
    assert {"test/cell/storage", "test/unit"} <= folders["conformance-server-planted"]
    own = {name for name, suites in defined("build") if "nightly" in suites}
    assert all(map(folders.get, own)), [name for name in own if not folders[name]]


def cases_of(path):
    """Returns the decorator of each case by the case's name, in the order of the file."""
    return dict((name, kind) for kind, name in re.findall(
        r"(?m)^@(?:cases\.)?(case|long_case|nightly_case)\ndef (\w+)", path.read_text()))


@case
def every_case():
    """every file of cases belongs to a test, each of its cases runs, and no test in CI is empty"""
    files = {path: cases_of(path) for path in pathlib.Path(TOP, "test").glob("**/*_test.py")}
    missed = {(path, name) for path in files for name in files[path] or [""]}
    for test in json.loads(pathlib.Path(BUILD, "meson-info/intro-tests.json").read_bytes()):
        words = [word for word in test["cmd"][1:] if word != "-B"]
        if words and words[0].endswith("cell/run"):
            words.pop(0)
        for path in files:
            if not words or not (path.samefile(pathlib.Path(BUILD, words[0]))
                                 if words[0].endswith("_test.py") else
                                 "cell" in path.parts and path.stem == words[0] + "_test"):
                continue
            named = set(words[1:]) & set(files[path])
            kinds = {"case"} | ({"long_case"} if test["env"].get("CHUBBY_TEST_LONG") else set())
            assert (named or not files[path] or kinds & set(files[path].values()) or
                    "chubby:nightly" in test["suite"]), f"{test['name']} runs no case in CI"
            kinds.add("nightly_case")
            named = named or {name for name, kind in files[path].items() if kind in kinds}
            missed -= {(path, name) for name in named | {""}}
    assert not missed, sorted(missed)


@case
def ci():
    """CI runs the linters, the sanitizers, the simulator and an upgrade from the last release"""
    required = {("build", name) for name in ("lint", "go-staticcheck", "sim-chaos", "chaos",
                                             "upgrade-previous", "releases")}
    required |= {("build-asan", "sim-chaos"), ("build-asan", "checked-failover"),
                 ("build-tsan", "net_peer"), ("build-tsan", "checked-failover")}
    assert not required - set(selected("all")), required - set(selected("all"))
    basic = {("build", name) for name, suites in defined("build") if "basic" in suites}
    assert basic and basic < set(selected("plain"))


@case
def since_release():
    """a file counts as unchanged only if the last release has it with the same contents"""
    cases.needs("git")
    with tempfile.TemporaryDirectory() as top:
        def write(**files):
            for name, text in files.items():
                pathlib.Path(top, name).write_text(text)

        def git(*words):
            return lines("git", "-C", top, "-c", "user.name=test", "-c", "user.email=t@example.org",
                         "-c", "commit.gpgsign=false", *words)

        def unchanged():
            found = runpy.run_path(f"{top}/test/runner/released.py")["unchanged_files"]()
            return sorted(path.name for path in found)

        for folder in "test/runner", "deploy":
            pathlib.Path(top, folder).mkdir(parents=True)
        shutil.copy(f"{TOP}/test/runner/released.py", f"{top}/test/runner")
        write(same="", committed="", edited="")
        git("init", "-q")
        git("add", "same", "committed", "edited")
        git("commit", "-qm", "release")
        write(**{"deploy/releases": f"# table\n0.1.0 {git('rev-parse', 'HEAD')[0]} 1\n"})
        write(committed="new")
        git("commit", "-qam", "change")
        write(edited="new", untracked="")
        assert unchanged() == ["same"]
        shutil.rmtree(f"{top}/.git")
        assert unchanged() == []


@case
def parts_and_shards():
    """each test is in exactly one shard, and a part is a name, a suite or a phase"""
    shards = [selected("soak", shard=f"{k}/8") for k in range(1, 9)]
    assert all(shards) and sorted(sum(shards, [])) == sorted(selected("soak"))
    assert selected("all", "selec") == [("build", "selection")]
    assert ("build", "sim-chaos") in selected("all", "slow")
    assert ("build", "sim-new-seeds-long") in selected("soak", "before-release")
    assert {build for build, _ in selected("all", "tsan")} == {"build-tsan"}


@case
def linted_files():
    """without git, new files are found by language in any folder, and exempt files are not"""
    wanted = {"c test/new.c": "", "c docs/a b.c": "", "javascript daemon/a.js": "",
              "lua deploy/a.lua": "", "proto proto/a.proto": "", "python cli/a.py": "",
              "python proto/tool": "#!/usr/bin/env python3\n", "shell .ci/a": "#!/bin/sh -e\n"}
    others = {"test/old.c": "", "build/generated.c": "", "cli/a.md": "#!/bin/sh\n",
              "test/lint.exempt": "test/old.c\ntest/lint\n"}
    with tempfile.TemporaryDirectory() as top:
        for name, text in ({row.split(" ", 1)[1]: wanted[row] for row in wanted} | others).items():
            pathlib.Path(top, name).parent.mkdir(exist_ok=True)
            pathlib.Path(top, name).write_text(text)
        assert set(lines(shutil.copy(f"{TOP}/test/lint", f"{top}/test"), "--list")) == set(wanted)
