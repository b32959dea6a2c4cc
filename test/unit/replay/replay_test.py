"""This build computes the same results and digests from a log as the release that recorded it.

usage: replay_test.py APPLY_LOG
"""
import sys
from pathlib import Path

from recordings import LOGS, differences, releases

MAX_TOTAL_BYTES = 2_000_000
ADVICE = """
This build applies a log differently from an earlier release, so replicas would diverge during a
rolling upgrade. Keep the old behaviour in the released data formats, and enable the new behaviour
in a new one. Do not change the recordings. See "Replay of earlier releases" in CONTRIBUTING.md."""


def main() -> None:
    latest = list(releases())[-1]
    if not (LOGS / f"{latest}.tar.xz").exists():
        sys.exit(f"release {latest} has no recorded log: run test/unit/replay/record {latest}")
    if sum(path.stat().st_size for path in LOGS.iterdir()) > MAX_TOTAL_BYTES:
        sys.exit(f"{LOGS} exceeds {MAX_TOTAL_BYTES} bytes: delete a recording whose data formats "
                 "the others cover, or else the oldest. The release gate then makes it itself")
    found = list(differences(Path(sys.argv[1]).resolve()))
    if found:
        sys.exit("\n".join([f"{len(found)} replays differ, including:", *found[:10], ADVICE]))


if __name__ == "__main__":
    main()
