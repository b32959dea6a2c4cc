"""A limit that a client reaches is counted each time, and logged once."""
import pathlib
import re

from lib import cell as cells
from lib.cases import case
from lib.raw import Raw, User, pb

MANUAL = pathlib.Path(__file__).resolve().parents[3] / "docs/limits.md"


def reached(c):
    return {name: int(count) for name, count in re.findall(
        r'(?m)^chubby_limit_reached_total\{limit="(\w+)"\} (\d+)$', c.page(1, "/metrics"))}


def expect_report(c, limit, count, pattern):
    cells.wait_for("the metric", lambda: reached(c)[limit] == count)
    c.wait_logged(1, f"`{limit}`")
    [line] = [line for line in c.log(1).splitlines() if f"`{limit}`" in line]
    assert re.search(pattern, line), line


@case
def handles_of_a_session():
    """the master's limits reach the log and the metric, and the manual lists every limit"""
    with cells.Cell(1, tls=False) as c:
        documented = re.findall(r"(?m)^\| `(\w+)` .* (?:info|warning) \|$",
                                MANUAL.read_text(encoding="utf-8"))
        assert list(reached(c)) == documented
        user = User(Raw(c.clients_at(1)))
        for i in range(10000):
            user.open("/ls/local/file")
            if i % 500 == 0:
                user.raw.good("KeepAlive",
                              pb.KeepAliveRequest(header=user.header(), immediate=True))
        for _ in range(3):
            refusal = user.raw.call("Open", user.open_request("/ls/local/file"))
            assert refusal.code == "RESOURCE_EXHAUSTED", refusal
        expect_report(c, "session_handles", 3, r"127\.\S+ reached .*10000 .*: close unused handles")
