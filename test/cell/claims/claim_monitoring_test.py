"""Claims in a replica's metrics and on its status page."""
import json
import re

from lib import cases
from lib import cell as cells
from lib.browser import Browser, metrics, seen
from lib.cases import case, long_case


@case
def counted():
    """metrics count claims, each grant once, and expirations apart from lost locks"""
    with cells.Cell(1, tls=False) as c:
        c.chubby("claim", "/ls/local/job", "--for", "1s", "--id", "secret-first")
        for _ in range(2):
            c.chubby("claim", "/ls/local/job", "--for", "1h", "--id", "secret-second")
        c.settle()
        m = metrics(c, 1)
        assert [m[f"chubby_{name}"] for name in (
            "claims", "claims_expired_total", "lock_grants_total", "locks_lost_total",
            "sessions_expired_total")] == [1, 1, 2, 0, 0], m
        assert 3000 < m["chubby_claim_next_expiry_seconds"] <= 3601, m
        lock, = cells.wait_for("a board", lambda: seen(c, 1)["board"])["locks"]
        assert 3000_000 < lock["holders"][0]["claim_left_ms"] <= 3601_000, lock
        text = json.dumps(seen(c, 1))
        assert "a claim expired on the lock /ls/local/job" in text and "secret-" not in text, text
        c.chubby("revoke", "--yes", "/ls/local/job")
        c.settle()
        m = metrics(c, 1)
        assert [m[f"chubby_{name}"] for name in (
            "claims", "claim_next_expiry_seconds", "locks_lost_total")] == [0, 0, 1], m


@long_case
def status_page():
    """the page shows a claim's remaining time, follows an extension, and names an expiry"""
    def shows(selector, pattern):
        cells.wait_for(pattern, lambda: re.search(pattern, " ".join(page.texts(selector))))

    cases.needs("chromium")
    with cells.Cell(1, tls=False) as c:
        c.chubby("claim", "/ls/local/job", "--for", "1s", "--id", "first")
        c.chubby("claim", "/ls/local/job", "--for", "5h", "--id", "second", "--owner", "release 7")
        with Browser(c, 1) as page:
            shows("#figures", r"(?i)claims\s+1")
            page.go("locks")
            shows("#lock-rows li", "release 7.*claim with 5 h left")
            c.chubby("extend", "/ls/local/job", "--for", "9h", "--id", "second")
            shows("#lock-rows li", "claim with 9 h left")
            page.shoot("claims")
            page.follow("#lock-rows a.path")
            shows("#holders tr, #holds tr", "(?s)Claim until.*its claim expired")
