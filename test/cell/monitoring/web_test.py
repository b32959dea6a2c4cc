"""The status page and the metrics of real replicas: they tell the truth, names stay text.

Chromium looks at the page. With CHUBBY_SHOTS=DIR it leaves pictures there.
"""
import html
import json
import re
import urllib.error
import urllib.request

import web_scene
from lib import cell as cells
from lib import cases, raw
from lib.browser import PHONE, WIDE, ask, browse, metrics, seen, shoot
from lib.cases import case


def board(c, replica, locks):
    """What the page shows, as soon as it shows so many locks."""
    return cells.wait_for("a board", lambda: next(
        (s for s in [seen(c, replica)] if s["board"] and len(s["board"]["locks"]) == locks), None))


@case
def names_stay_text():
    """markup in names and in what clients say of themselves is text on the page"""
    cases.needs("chromium")
    with cells.Cell(3, tls=False) as c:
        clients = web_scene.set_up(raw.Raw(raw.master_of(c.servers)))
        board(c, 1, 5)
        cells.wait_for("the page to count all replicas", lambda: seen(c, 1)["tolerates"] == 1)
        page = browse(c, 1, "--dump-dom")
        title = re.search(r"<title>(.*?)</title>", page).group(1)
        assert title == "local/1 chubby", title
        assert "<img" not in page and page.count("<script") == 1, page
        text = html.unescape(re.sub(r"<[^>]*>", "", page))
        assert web_scene.EVIL in text and web_scene.EVIL_SCRIPT in text, text
        assert "\u202e" not in page and "/\\u202egnp.exe" in text, text
        assert "The cell works. 1 more may fail." in text, text
        assert f"Sessions {clients[0].id}, {clients[1].id} wait for each other" in text, text
        shoot(c, 1, "light", WIDE)
        shoot(c, 1, "phone-dark", PHONE, "--force-dark-mode")
        shoot(c, 1, "dark", WIDE, "--force-dark-mode")


def words_of(page: str, part: str) -> list[str]:
    """Returns the text of each picture of that kind."""
    return [html.unescape(re.sub(r"<[^>]*>", "", figure))
            for figure in re.findall(f'(?s)<figure class="{part}">(.*?)</figure>', page)]


@case
def deadlocks_are_found() -> None:
    """circles are found among many awaited locks and in a long queue, and only true ones"""
    with cells.Cell(1, tls=False) as c:
        master = raw.Raw(raw.master_of(c.servers))
        planned = web_scene.set_up_circles(master)

        def circles_are(wanted: list[list[web_scene.Client]], awaited: int) -> bool:
            b = seen(c, 1)["board"]
            return bool(b) and b["awaited_count"] == awaited and sorted(
                sorted(link["session"] for link in circle["links"]) for circle in b["circles"]
            ) == sorted(sorted(client.id for client in circle) for circle in wanted)
        cells.wait_for("the planned circles", lambda: circles_are(planned, 13))
        first, second = (web_scene.Client(master, "crowd", "crowd", pid) for pid in (1, 2))
        for i in range(400):
            assert first.lock(f"a{i}") and not second.lock(f"a{i}")
        cells.wait_for("the circles among many", lambda: circles_are(planned, 413))
        planned[0][0].end()
        cells.wait_for("the end of a circle", lambda: circles_are(planned[1:], 412))
        cells.wait_for("its hold in the history",
                       lambda: metrics(c, 1)["chubby_history_holds"] == 1)


@case
def deadlocks_are_drawn() -> None:
    """the page draws each circle, and a part of the other waits"""
    cases.needs("chromium")
    with cells.Cell(1, tls=False) as c:
        web_scene.set_up_circles(raw.Raw(raw.master_of(c.servers)))
        cells.wait_for("all waits", lambda: (seen(c, 1)["board"] or {}).get("awaited_count") == 13)
        page = browse(c, 1, "--dump-dom")
        circles, trees = words_of(page, "circle"), "\n".join(words_of(page, "tree"))
        assert "<img" not in page and "3 deadlocks among the clients" in page, page
        assert sorted(re.match(r"Deadlock of (\d) sessions, for \d+ s", text).group(1)
                      for text in circles) == ["2", "3", "5"], circles
        assert any("waits for its command" in text for text in circles), circles
        assert any(web_scene.EVIL in text for text in circles), circles
        assert "37 more wait for /queue" in trees, trees
        assert "in the queue behind writer" in trees, trees
        assert not re.search(r"(prober|threads) pid[^)]*\) waits", trees), trees
        assert "Only a part of the waits for 13 locks is drawn" in page, page
        shoot(c, 1, "circles-light", WIDE)
        shoot(c, 1, "circles-phone-dark", PHONE, "--force-dark-mode")


@case
def nothing_else_is_served():
    """no action, no page for other sites, and a policy that allows nothing from elsewhere"""
    with cells.Cell(1, tls=False) as c:
        with ask(c, 1, "/") as answer:
            policy = answer.headers["Content-Security-Policy"]
        assert policy.startswith("default-src 'none'") and "unsafe" not in policy, policy
        for path, headers, data, code in (
                ("/status.json", {"Host": "rebound.example"}, None, 403),
                ("/status.json", {"Host": "127.0.0.1.rebound.example"}, None, 403),
                ("/status.json", {}, b"x", 405), ("/", {}, b"x", 405),
                ("/page.jsx", {}, None, 404)):
            request = urllib.request.Request(f"http://127.0.0.1:{c.base + 201}{path}", data=data,
                                             headers=headers)
            try:
                with cells.DIRECT.open(request, timeout=30):
                    raise AssertionError(f"{path} {headers} {data} was answered")
            except urllib.error.HTTPError as refusal:
                assert refusal.code == code, (path, headers, refusal.code)
        with ask(c, 1, Host="localhost:1") as answer:
            assert json.load(answer)["cell"] == "local"


@case
def metrics_alone():
    """`web-pages metrics` leaves the metrics and the health checks, which name no lock"""
    with cells.Cell(1, tls=False, options=["--web-pages", "metrics"]) as c:
        assert web_scene.Client(raw.Raw(raw.master_of(c.servers)), "host", "job", 1).lock("secret")
        cells.wait_for("the lock to be counted", lambda: metrics(c, 1)["chubby_locks_held"] == 1)
        for path in ("/metrics", "/healthz", "/livez"):
            with ask(c, 1, path) as answer:
                assert b"secret" not in answer.read(), path
        for path in ("/", "/status.json", "/page.js", "/page.css", "/history.json?path=/secret"):
            try:
                with ask(c, 1, path):
                    raise AssertionError(f"{path} was answered")
            except urllib.error.HTTPError as refusal:
                assert refusal.code == 404 and b"web-pages = metrics" in refusal.read(), path


@case
def truth_in_trouble():
    """locks, a failover and a lost majority are seen as they are"""
    with cells.Cell(3, tls=False) as c:
        c.hold_restarts()
        master = c.wait_master()
        clients = web_scene.set_up(raw.Raw(raw.master_of(c.servers)))
        for i in (1, 2, 3):
            cells.wait_for("the locks to be counted", lambda at=i: (
                lambda m: m["chubby_locks_held"] == 5 and m["chubby_lock_waiters"] == 4)(
                    metrics(c, at)))
        m = metrics(c, master)
        assert m["chubby_lock_grants_total"] == 5 and m["chubby_commit_seconds_count"] > 10, m
        clients[1].end()  # the first and the third wait for what it held: the first gets it
        m = cells.wait_for("the grant", lambda: (lambda m: m if m["chubby_lock_grants_total"] == 6
                                                 else None)(metrics(c, master)))
        assert m["chubby_lock_wait_seconds_count"] == 1 and m["chubby_locks_lost_total"] == 0, m

        c.kill(master)
        after = c.wait_master(other_than=master)
        s = cells.wait_for("the page to tell", lambda: next(
            (s for s in [seen(c, after)] if s["master"] == after and s["tolerates"] == 0), None))
        assert s["events"][0]["text"].startswith(f"replica {after} became master"), s["events"]
        dead = next(r for r in s["replicas"] if r["id"] == master)
        assert not dead["takes_part"], s["replicas"]
        shoot(c, after, "one-down", WIDE)
        m = metrics(c, after)
        assert m["chubby_failures_tolerated"] == 0 and m["chubby_is_master"] == 1, m
        assert m[f'chubby_peer_up{{peer="{master}"}}'] == 0, m

        last = ({1, 2, 3} - {master, after}).pop()
        # Its page may still show the time without a master that followed the first kill.
        cells.wait_for("the last one's page to tell", lambda: seen(c, last)["master"] == after)
        c.kill(after)
        s = cells.wait_for("the lost majority", lambda: next(
            (s for s in [seen(c, last)] if s["master"] == 0), None))
        assert metrics(c, last)["chubby_is_master"] == 0
        assert "nobody else is yet" in s["events"][0]["text"], s["events"]
        shoot(c, last, "lost-majority", PHONE)
        c.allow_restarts()
