"""Groups the tests into parts, for `test/run --nightly=PART` and for shards, which are whole parts.

Divide a part when it approaches an hour.
"""
import fnmatch
import re
from typing import NamedTuple


class Part(NamedTuple):
    minutes: int  # An estimate for two cores and the soak workloads. It only balances the shards.
    patterns: str


# A test belongs to the first part with a pattern that matches KIND/NAME; part_of() defines the
# kinds. Each kind ends with a pattern for all its other tests, so a new test always has a part.
PARTS = {
    "lint": Part(20, "plain/lint"),
    "unit": Part(10, "plain/* long/limits long/sim-crowd long/sim-gray-bites-* long/store-flips "
                     "long/store-failures"),
    "cells-timed": Part(
        19, "cell/claim_crowd cell/shards long/kubernetes-chart cell/zookeeper-neighbours"),
    "zookeeper": Part(45, "cell/zookeeper-* cell/gateway*"),
    "zookeeper-long": Part(12, "long/zookeeper-* long/gateway* long/bad_clients-*"),
    "python-versions": Part(25, "long/python-versions"),
    "clients": Part(6, "cell/python* cell/go* cell/java* cell/conformance-*"),
    "cells": Part(45, "cell/*"),
    "simulator": Part(8, "long/sim-gray-*"),
    "model-cache": Part(4, "long/model-cache-*"),
    "model-membership": Part(6, "long/model-membership-*"),
    "models": Part(3, "long/model-* long/sim-init-*"),
    "simulator-planted": Part(20, "long/sim-mutants"),
    "simulator-claims": Part(8, "long/sim-claims-*"),
    "simulator-deaths": Part(12, "long/sim-*"),
    "storage-failures": Part(25, "long/store-failures-all"),
    "storage": Part(30, "long/store-* long/limits-* long/one_off-*"),
    "gray-failures": Part(12, "long/slow_disks-* long/slow_handshakes-* long/bad_master-*"),
    "chaos": Part(20, "long/chaos-long long/thin_links-* long/distance-* long/cache-*"),
    "upgrades": Part(
        18, "long/upgrade* long/old_tool long/chaos-upgrade long/releases-* long/mixed_recipes"),
    "clients-long": Part(25, "long/python-* long/go-* long/java-*"),
    "conformance": Part(14, "long/conformance-*"),
    "packages": Part(7, "long/packages long/container long/kubernetes"),
    "debian-12": Part(25, "long/machines-12 long/machines-user long/portable"),
    "debian-13": Part(15, "long/machines-13"),
    "kubernetes-operations": Part(20, "long/kubernetes-operations-*"),
    "kubernetes": Part(6, "long/kubernetes-*"),
    "ports": Part(13, "long/ports* long/image* long/pip long/subproject"),
    "grpc-versions": Part(9, "long/grpc_versions-*"),
    "rehearsal": Part(62, "long/rehearsal"),
    "rehearsal-short": Part(22, "long/rehearsal-short long/rehearsal-tenant"),
    "rehearsal-planted": Part(7, "long/rehearsal-*"),
    "endurance": Part(35, "long/bounded-long long/living_holders-* long/queue_deploy-*"),
    "load": Part(10, "long/full_cell-* long/watch-* long/openapi-*"),
    "crowds": Part(9, "long/recipes-* long/claim_crowd-* long/reap_tool-* long/names-*"),
    "cells-long": Part(12, "long/*"),
    "random": Part(32, "asan/random-*"),
    "asan": Part(20, "asan/*"),
    "tsan": Part(15, "tsan/*"),
}


def part_of(build: str, name: str, suites: set[str]) -> str:
    if build != "build":
        kind = build.removeprefix("build-")
    elif "nightly" in suites:
        kind = "long"
    else:
        kind = "cell" if suites & {"cell", "basic", "chaos"} else "plain"
    return next(title for title, part in PARTS.items()
                if any(fnmatch.fnmatchcase(f"{kind}/{name}", p) for p in part.patterns.split()))


def builds_of(titles: list[str]) -> set[str]:
    """Returns the build directories in which these parts have tests."""
    kinds = {PARTS[title].patterns.partition("/")[0] for title in titles}
    return {f"build-{kind}" if kind in ("asan", "tsan") else "build" for kind in kinds}


def shards(count: int) -> list[list[str]]:
    """Adds each part, the longest first, to the shard that is shortest so far."""
    result: list[list[str]] = [[] for _ in range(count)]
    for title in sorted(PARTS, key=lambda title: -PARTS[title].minutes):
        min(result, key=lambda shard: sum(PARTS[t].minutes for t in shard)).append(title)
    return result


def choose(part: str, shard: str) -> list[str]:
    """Returns the named part, the parts of the shard "K/N", or all parts if both are empty."""
    if part and part not in PARTS:
        raise ValueError(f"there is no nightly part '{part}'; choose from: {' '.join(PARTS)}")
    if not shard:
        return [part] if part else list(PARTS)
    numbers = re.fullmatch(r"([0-9]{1,9})/([0-9]{1,9})", shard)
    if not numbers or not 1 <= int(numbers[1]) <= int(numbers[2]) <= len(PARTS):
        raise ValueError(f"a shard is K/N with 1 <= K <= N <= {len(PARTS)}, such as 2/8")
    return shards(int(numbers[2]))[int(numbers[1]) - 1]
