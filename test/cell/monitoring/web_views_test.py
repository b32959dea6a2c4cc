"""The views of the status page: the replica searches and pages its locks, sessions and quotas.

With CHUBBY_SHOTS=DIR, Chromium leaves pictures there.
"""
import json
import signal
import subprocess
import time
import urllib.error
import urllib.parse
from typing import Any

import web_scene
from lib import cases, filled, raw
from lib import cell as cells
from lib.browser import Browser, ask
from lib.bystander import Bystander
from lib.cases import case, long_case

ROWS = 25


def look_up(c: cells.Cell, view: str, **arguments: Any) -> Any:
    def answered() -> Any:
        with ask(c, 1, f"/{view}.json?{urllib.parse.urlencode(arguments)}") as answer:
            return answer.status == 200 and json.load(answer)
    return cells.wait_for(f"the answer to {view}", answered)


def all_rows(c: cells.Cell, view: str, **arguments: Any) -> list[Any]:
    rows, after = [], ""
    while after is not None:
        page = look_up(c, view, after=after, **arguments)
        assert len(page["rows"]) <= ROWS, page
        rows += page["rows"]
        after = page["next"]
    return rows


@case
def lists_are_searched_and_paged() -> None:
    """the pages of each list have every matching row once, and wrong arguments are refused"""
    with cells.Cell(1, tls=False) as c:
        master = raw.Raw(raw.master_of(c.servers))
        names = sorted(["é & +", "row", "rov", "rox", *(f"row-{i}" for i in range(49))])
        batch = web_scene.Client(master, "Batch", "chubby lock: import --password secret", 77)
        assert all(batch.lock(name) for name in names)
        queue = [web_scene.Client(master, "app", "worker", 1, owner=f"job {i}") for i in range(30)]
        assert not any(client.lock("rox") for client in queue)
        for i in range(27):
            c.chubby("mkdir", f"/ls/local/team-{i:02}")
            c.chubby("quota", f"/ls/local/team-{i:02}", "--nodes", "1")
        c.chubby("put", "/ls/local/team-26/file", "x")

        def locks(view: str = "locks", **arguments: Any) -> list[str]:
            return [row["path"][1:] for row in all_rows(c, view, **arguments)]
        assert locks() == locks(search="/l") == locks(search="bATCH") == names
        assert locks(search="/ls/local/row") == [n for n in names if n.startswith("row")]
        assert locks(search="/ls/local/é &") == ["é & +"]
        assert locks(awaited=1) == locks(search="job 3") == ["rox"]
        assert not locks(search="/ls/local/s") and not locks(search="secret")
        assert locks("session", id=batch.id) == names
        assert [waiter["session"] for part in all_rows(c, "lock", path="/ls/local/rox")
                for waiter in part["waiters"]] == [client.id for client in queue]
        for search, wanted in (("worker", queue), ("77", [batch]), (batch.id, [batch]),
                               ("secret", [])):
            assert [row["session"] for row in all_rows(c, "sessions", search=search)] == [
                client.id for client in wanted], search
        assert look_up(c, "session", id=1)["session"] is None
        assert locks("space") == [f"team-{i:02}" for i in range(27)]
        assert len(locks("space", search="/ls/local/team-1")) == 10
        (full,) = all_rows(c, "space", full=1)
        assert (full["path"], full["nodes"], full["limit_nodes"]) == ("/team-26", 1, 1), full

        for view, arguments in (("locks", {"search": "/ls/other/a"}), ("locks", {"search": "\0"}),
                                ("locks", {"after": "a" * 1101}), ("lock", {}),
                                ("lock", {"path": "a"}), ("sessions", {"after": "x"}),
                                ("lock", {"path": "/ls/local/rox", "after": 2 ** 32}),
                                ("session", {"id": 2 ** 64})):
            try:
                raise AssertionError(look_up(c, view, **arguments))
            except urllib.error.HTTPError as refusal:
                assert refusal.code == 400 and json.load(refusal)["error"], (view, arguments)


# Returns the tokens, times and durations that are spread over more than one line.
BROKEN_VALUES = r"""(() => {
    const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT), broken = [];
    while (texts.nextNode())
        for (const m of texts.currentNode.data.matchAll(/\d{12,}|[-\d]{10} [:\d]{8}|\d+ s\b/g)) {
            const range = new Range();
            range.setStart(texts.currentNode, m.index);
            range.setEnd(texts.currentNode, m.index + m[0].length);
            if (new Set([...range.getClientRects()].map((r) => r.top)).size > 1)
                broken.push(m[0]);
        }
    return broken;
})()"""


def look_at_views(page: Browser, name: str, clients: list[web_scene.Client],
                  views: dict[str, tuple[str, str]]) -> None:
    """Opens each URL, and waits for its words. Every view must fit, without breaking a value."""
    for url, (selector, words) in views.items():
        for client in clients:
            client.renew()
        page.go(url)
        page.wait_text(selector, words)
        for size, width in (("wide", 1920), ("desktop", 1280), ("phone", 375)):
            page.resize(width, 700)
            assert page.fits(), (url, size)
            assert not (broken := page.value(BROKEN_VALUES)), (url, size, broken)
            page.shoot(f"{name}-{url.split('?')[0] or 'overview'}-{size}")
        assert not page.texts("img"), url


@case
def views_have_urls() -> None:
    """each view opens by its URL, also on a phone and without a quorum, and links to the others"""
    cases.needs("chromium")
    with cells.Cell(3, tls=False) as c:
        c.hold_restarts()
        own = c.wait_master()
        for team, nodes in (("billing", "5"), ("search", "1000")):
            c.chubby("mkdir", f"/ls/local/{team}")
            c.chubby("quota", f"/ls/local/{team}", "--size", "64M", "--nodes", nodes)
        c.chubby("lock", "--owner", "invoice run 41" + " of a customer with a long name" * 3,
                 "/ls/local/billing/ledger", "--", "true")
        with Browser(c, own) as page:
            master = raw.Raw(raw.master_of(c.servers))
            billing = web_scene.Client(master, "app1", "billing", 4711, owner="invoice run 42")
            report = web_scene.Client(master, "app2", "report --all", 815)
            evil = web_scene.Client(master, web_scene.EVIL, web_scene.EVIL_SCRIPT, 1)
            assert all(billing.lock(f"billing/{name}") for name in ("ledger", "eu", "us"))
            assert report.lock("search/index") and evil.lock("search/crawl")
            assert not report.lock("billing/ledger")
            look_at_views(page, "healthy", [billing, report, evil], {
                "": ("#verdict", "can tolerate 1 replica failure"),
                "locks": ("#lock-rows tr", "invoice run 42"),
                "lock?path=/ls/local/billing/ledger": ("#holds tr", "invoice run 41"),
                "sessions": ("#session-rows tr", web_scene.EVIL),
                f"session?id={report.id}": ("#session-locks tr", "/ls/local/search/index"),
                "space": ("#quota-rows td", "3 of 5 (60%)")})
            page.follow("#quota-rows a")
            page.wait_text("#lock-rows tr", "/ls/local/billing/eu")
            assert len(page.texts("#lock-rows tr")) == 3
            page.click("#locks-filter")
            cells.wait_for("the filter", lambda: len(page.texts("#lock-rows tr")) == 1)
            assert page.value("location.search") == "?search=/ls/local/billing/&awaited=1"
            page.follow("#lock-rows a.path")
            page.wait_text("#holders tr", "invoice run 42")
            page.follow("#waiters a")
            page.wait_text("#session-facts dd", "app2, pid 815, report --all")

            assert billing.lock("billing/asia") and billing.lock("billing/africa")
            assert not billing.lock("search/index")
            c.kill(*({1, 2, 3} - {own}))
            page.wait_text("#verdict.bad", "does not know of a master")
            look_at_views(page, "failing", [], {
                "": ("#circles figure", "Deadlock of 2"),
                "locks": ("#lock-rows tr", "/ls/local/billing/asia"),
                "space": ("#quota-rows .bad-text", "5 of 5 (100%)")})
        c.allow_restarts()


def start(c: cells.Cell, *words: str) -> "subprocess.Popen[bytes]":
    """Runs the tool with a long command. The end of the case stops it."""
    return subprocess.Popen([cells.CHUBBY, *words, "--", "sleep", "1000"], env=c.env,
                            stderr=subprocess.DEVNULL)


@case
def overdue_renewals_are_shown() -> None:
    """the master's page marks a frozen holder and waiter, and a follower's says that it cannot"""
    cases.needs("chromium")
    with cells.Cell(3, tls=False) as c:
        own = c.wait_master()
        master = raw.Raw(raw.master_of(c.servers))
        with Browser(c, own) as page:
            healthy = start(c, "lock", "/ls/local/healthy")
            page.go("lock?path=/ls/local/healthy")
            page.wait_text("#holders .good-text", "Holding")
            # These two do not renew their sessions.
            holder, waiter = (web_scene.Client(master, "app", "job", pid) for pid in (1, 2))
            assert holder.lock("job") and not waiter.lock("job") and not holder.lock("healthy")
            page.go("lock?path=/ls/local/job")
            page.wait_text("#holders .bad-text", "Renewal overdue by")
            page.wait_text("#waiters td", "the session expires in")
            page.wait_text("#holders td", "Waiting for /ls/local/healthy")
            assert not page.texts("#holders .good-text") and not page.texts("#master-only")[0]
            # The times change, but the row stays, and with it the reader's selection.
            page.value("window.row = document.querySelector('#holders tr')")
            before = page.texts("#holders .bad-text")
            cells.wait_for("a later time", lambda: page.texts("#holders .bad-text") != before)
            assert page.value("row.isConnected")
            for url, selector in (("locks", "#lock-rows [data-label=holders]"),
                                  ("sessions", "#session-rows td"),
                                  (f"session?id={waiter.id}", "#session-overdue")):
                page.go(url)
                page.wait_text(selector, "Renewal overdue by")
            page.go(f"http://127.0.0.1:{c.base + 200 + own % 3 + 1}/lock?path=/ls/local/healthy")
            page.wait_text("#holders td", f"pid {healthy.pid}")
            page.wait_text("#master-only", f"The master is replica {own}")
            assert not page.texts("#holders .good-text")


@case
def unheld_locks_are_explained() -> None:
    """the page shows the rest and the cause of a lock-delay, idle workers, contents and children"""
    cases.needs("chromium")
    with cells.Cell(1, tls=False) as c, Browser(c, 1) as page:
        for name, options, note in (("job", [], "in lock-delay of 60 s, "),
                                    ("pool", ["--slots", "2"], "The first lock-delay ends in")):
            path = f"/ls/local/{name}"
            holder = start(c, "lock", "--lock-delay", "60s", "--owner", "anna", *options, path)
            page.go(f"lock?path={path}")
            page.wait_text("#holders td", "anna")
            session = page.value("document.querySelector('#holders a').search").split("=")[1]
            holder.send_signal(signal.SIGSTOP)
            c.chubby("session", "end", session)
            page.wait_text("#lock-note", note)
            page.wait_text("#lock-facts", "The lock-delay began when anna")
            page.wait_text("#lock-facts", "an operator ended its session")
            before = page.texts("#lock-note")
            cells.wait_for("the countdown", lambda old=before: page.texts("#lock-note") != old)
        c.chubby("mkdir", "/ls/local/team")
        c.chubby("put", "/ls/local/team/report", "secret")
        start(c, "queue", "take", "/ls/local/emails")
        for path, selector, words in (("team/report", "#lock-facts", "The node has contents"),
                                      ("team", "#lock-facts a", "Show the locks below it"),
                                      ("emails", "#waiters td", "a job")):
            page.go(f"lock?path=/ls/local/{path}")
            page.wait_text(selector, words)
        assert "secret" not in json.dumps(look_up(c, "lock", path="/ls/local/team/report"))


@case
def protected_contents_are_not_mentioned() -> None:
    """a plaintext port does not tell whether a node with a read ACL has contents"""
    with cells.Cell(1, tls=True) as c:
        for path in ("/ls/local/public", "/ls/local/secret"):
            c.chubby("put", path, "x")
        c.chubby("acl", "set", "/ls/local/secret", "--read", "administer")
        assert look_up(c, "lock", path="/ls/local/public")["has_contents"]
        assert "has_contents" not in look_up(c, "lock", path="/ls/local/secret")


@case
def outcomes_are_worded() -> None:
    """the history marks a lost hold as abnormal, but not a failed command"""
    cases.needs("chromium")
    with cells.Cell(1, tls=False) as c, Browser(c, 1) as page:
        for script in ("true", "exit 3", "kill -9 $$"):
            c.chubby("lock", "/ls/local/job", "--", "sh", "-c", script, check=False)
        client = web_scene.Client(raw.Raw(raw.master_of(c.servers)), "app", "job", 1)
        assert client.lock("job")
        client.raw.good("EndSession", raw.pb.EndSessionRequest(
            header=client.header(), report={"lost": True, "exit_status": 0}))
        page.go("lock?path=/ls/local/job")
        page.wait_text("#holds tr", "lost")
        lost = "lost: the holder could not renew its lease in time"
        assert page.texts("#holds td:last-child") == [
            f"{lost}\nthe command exited with status 0",
            "released\nthe command was killed by signal 9",
            "released\nthe command failed with status 3", "released\nthe command succeeded"]
        assert page.texts("#holds .warn-text") == [lost]
        page.shoot("outcomes")


@case
def recent_failover_is_mentioned() -> None:
    """after a failover, the page says that an overdue renewal may not show yet"""
    cases.needs("chromium")
    with cells.Cell(3, tls=False) as c:
        first = c.wait_master()
        start(c, "lock", "--lease", "60s", "/ls/local/job")
        cells.wait_for("the holder", lambda: look_up(c, "lock", path="/ls/local/job")["rows"])
        with Browser(c, first % 3 + 1) as page:
            c.chubby("handover", "to", str(first % 3 + 1))
            page.go("lock?path=/ls/local/job")
            page.wait_text("#lock-facts", "an overdue renewal may not show yet")


# Measures in the browser, from the input to the frame that shows its result.
STOPWATCH = """
let typedAt, searchTook;
document.addEventListener("input", (event) => [typedAt, searchTook] = [event.timeStamp, undefined]);
new MutationObserver(() => requestAnimationFrame(() => {
    if (document.querySelector("#lock-rows code")?.textContent === argument("search"))
        searchTook ??= performance.now() - typedAt;
})).observe(document.getElementById("lock-rows"), {childList: true});
"""


@long_case
def one_lock_among_100000() -> None:
    """a browser finds one of 100,000 held locks within a second, and a bystander is not delayed"""
    cases.needs("chromium")
    count = 100000
    with cells.Cell(3, tls=False) as c, filled.locks(c, "/ls/local/many", count, count):
        bystander = Bystander(c, every_ms=20)
        with Browser(c, c.wait_master()) as page:
            began = time.monotonic()
            cells.wait_for("undisturbed calls", lambda: len(bystander.waits(began)) >= 200)
            before, began, took = bystander.longest_wait(began), time.monotonic(), []
            page.go("locks")
            page.wait_text("#locks-count", "100,00")
            page.value(STOPWATCH)
            for number in range(count - 1, 10000, -9000):
                path = f"/ls/local/many/{number // 5000}/{number}"
                page.enter("#locks-search", path)
                took.append(cells.wait_for(path, lambda: page.value("searchTook")) / 1000)
                assert page.texts("#lock-rows code") == [path]
            # This is the most expensive search, because it uses all of its visits.
            page.enter("#locks-search", "nobody")
            page.wait_text("#locks-note", "The next page continues the search")
            during = bystander.longest_wait(began)
        bystander.check()
        print(f"searches took {min(took):.2f} to {max(took):.2f} s; the bystander's longest call "
              f"took {before:.3f} s before them and {during:.3f} s meanwhile")
        cases.within(1, max(took), "a search")
        cases.within(before + 0.1, during, "the bystander's longest call")


@case
def restore_wait_has_a_banner() -> None:
    """the page of a restored cell says that no locks are granted"""
    cases.needs("chromium")
    with cells.Cell(1, by_hand=True) as c:
        c.chubby("backup", c.path("backup"))
        c.restore(c.path("backup"), "6h")
        with Browser(c, 1) as page:
            page.wait_text("#verdict.bad", "from a backup, and does not grant locks")


@case
def principals_are_listed() -> None:
    """the overview lists an expiring principal if the operator has opted in"""
    cases.needs("chromium")
    with cells.Cell(1, ["--web-principals", "yes"], tls=True) as c:
        c.chubby("ls", "/ls/local", tls=c.certificate("app", "client", "app", "--days", "1"))
        with Browser(c, 1) as page:
            page.wait_text("#principal-rows", "spiffe://local/client/app")
            page.wait_text("#principals-note.warn-text", "1 with an expiring certificate")
