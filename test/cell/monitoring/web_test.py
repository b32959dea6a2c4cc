"""The status page and the metrics of real replicas: they tell the truth, names stay text.

Chromium looks at the page. With CHUBBY_SHOTS=DIR it leaves pictures there.
"""
import concurrent.futures
import html
import json
import os
import re
import subprocess
import urllib.error
import urllib.parse
import urllib.request

import web_scene
from lib import cell as cells
from lib import cases, raw
from lib.browser import PHONE, WIDE, Browser, ask, browse, metrics, seen, shoot
from lib.cases import case
from lib.gateway import Gateway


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
        # The search ignores waits that have only just begun.
        cells.wait_for("the deadlock", lambda: board(c, 1, 5)["board"]["circle_count"] == 1)
        cells.wait_for("the page to count all replicas", lambda: seen(c, 1)["tolerates"] == 1)
        page = browse(c, 1, "--dump-dom")
        title = re.search(r"<title>(.*?)</title>", page).group(1)
        assert title == "local/1 chubby", title
        with Browser(c, 1) as locks:
            locks.go("locks")
            locks.wait_text("#lock-rows tr", web_scene.EVIL_SCRIPT)
            page += locks.value("document.documentElement.outerHTML")
        assert "<img" not in page and page.count("<script") == page.count("<script src="), page
        text = html.unescape(re.sub(r"<[^>]*>", "", page))
        assert web_scene.EVIL in text and web_scene.EVIL_SCRIPT in text, text
        assert "\u202e" not in page and "/\\u202egnp.exe" in text, text
        assert "The cell is available and can tolerate 1 replica failure." in text, text
        assert ("nightly-billing and report --all are waiting for each other's locks: "
                "/ls/local/ledger and /ls/local/accounts.") in text, text
        assert f"chubby session end {clients[0].id}" in text, text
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
        # The search ignores waits that have only just begun.
        wanted = {"awaited_count": 13, "circle_count": 3}
        cells.wait_for("all waits and circles",
                       lambda: wanted.items() <= (seen(c, 1)["board"] or {}).items())
        page = browse(c, 1, "--dump-dom")
        circles, trees = words_of(page, "circle"), "\n".join(words_of(page, "tree"))
        assert "<img" not in page and "3 deadlocks detected" in page, page
        assert sorted(re.match(r"Deadlock of (\d) sessions, for \d+ s", text).group(1)
                      for text in circles) == ["2", "3", "5"], circles
        assert any("waits for its command" in text for text in circles), circles
        assert any(web_scene.EVIL in text for text in circles), circles
        assert "37 more sessions wait for /ls/local/queue" in trees, trees
        assert "in the queue behind writer" in trees, trees
        assert not re.search(r"(prober|threads) \([^)]*\) waits", trees), trees
        assert "Only some of the waits for 13 locks are shown" in page, page
        shoot(c, 1, "circles-light", WIDE)
        shoot(c, 1, "circles-phone-dark", PHONE, "--force-dark-mode")


def start_recipes(c):
    """Starts an election, a semaphore and shards. The end of the case stops them."""
    for words in (*(["elect", "--address", f"db{i}:5432", "/ls/local/db"] for i in (1, 2)),
                  *[["lock", "--slots", "2", "/ls/local/downloads"]] * 3,
                  ["shards", "/ls/local/orders", "4"]):
        subprocess.Popen([cells.CHUBBY, *words, "--", "sleep", "1000"], env=c.env,
                         stderr=subprocess.DEVNULL)


def take_many(master, count):
    def take(i):
        client = web_scene.Client(master, f"batch-{i}", "import", i + 1)
        for k in range(i, count, 20):
            assert client.lock(f"row-{k:04}")
            client.renew()
        return client
    with concurrent.futures.ThreadPoolExecutor(20) as pool:
        return list(pool.map(take, range(20)))


@case
def a_busy_cell_is_usable():
    """among 5,000 locks, also on a phone: recipes, copied paths, histories, and a deadlock's end"""
    cases.needs("chromium")
    odd = "/ls/local/it's  a+b&c"
    with cells.Cell(1, tls=False) as c, Browser(c, 1) as page:
        master = raw.Raw(raw.master_of(c.servers))
        start_recipes(c)
        c.chubby("lock", "--owner", web_scene.EVIL, odd, "--", "true")
        clients = take_many(master, 5000)
        ship = web_scene.Client(master, "app1", "worker", 1, owner="order 4711")
        restock = web_scene.Client(master, "app2", "worker", 2, owner="restock")
        clients += [ship, restock]
        assert ship.lock(odd[10:]) and restock.lock("stock")
        assert not ship.lock("stock") and not restock.lock(odd[10:])

        def wait_text(selector, words):
            def shown():
                for client in clients:
                    client.renew()
                return any(words in text for text in page.texts(selector))
            cells.wait_for(f"{words} in {selector}", shown)
        wait_text("#knot-verdict",
                  "order 4711 and restock are waiting for each other's locks: /ls/local/stock")
        wait_text("#circles svg text", "order 4711")
        (end_deadlock,) = page.texts("#circles code")
        page.resize(1100, 2400)
        page.go("locks")
        for selector, words in (("td", "2 of 2 slots held"),
                                ("td", "4 of 4 shards held, 1 worker"),
                                ("td[data-label=standbys]", ":5432"),
                                ("td[data-label=waiters]", "sleep")):
            wait_text(f"#lock-rows {selector}", words)
        assert page.texts("#lock-rows code") == [
            "/ls/local/db", "/ls/local/downloads", odd, "/ls/local/orders",
            *(f"/ls/local/row-{i:04}" for i in range(21))]
        assert not page.texts("#lock-rows td > .warn-text") and not page.texts("#trees figure")
        page.shoot("busy")
        page.resize(390, 1500)
        page.shoot("busy-phone")
        assert page.fits()
        page.follow("#locks-pager a[rel=next]")
        wait_text("#lock-rows tr:first-child", "/ls/local/row-0021")

        page.click("#locks-filter")
        page.enter("#locks-search", "it's")
        wait_text("#lock-rows tr:only-child", "order 4711")
        page.click("#lock-rows .copy")
        assert "order 4711" in c.chubby("who", page.enter("#locks-search")).stdout
        wait_text("#lock-rows tr:only-child", "order 4711")
        page.follow("#lock-rows a.path")
        wait_text("#holds tr:only-child", web_scene.EVIL)
        wait_text("#waiters tr:only-child", "restock")
        assert page.fits() and not page.texts("img")
        page.shoot("history-phone")
        (command,) = page.texts("#history-command code")
        assert "order 4711" in subprocess.check_output(
            ["sh", "-c", '"$0"' + command.removeprefix("chubby"), cells.CHUBBY],
            env=c.env, text=True)
        page.go("locks?search=/ls/local/row-4999")
        wait_text("#lock-rows tr:only-child", "batch-19")
        page.enter("#locks-search", "downloads")
        wait_text("#lock-rows tr:only-child", "semaphore")
        page.follow("#lock-rows a.path")
        wait_text("#lock-rows tr:first-child", "/ls/local/downloads/slot-1")

        page.go("")
        c.chubby(*end_deadlock.split()[1:])
        clients.remove(ship)
        assert c.chubby("deadlocks").stdout == "no deadlock\n"
        wait_text("#events li", f"lost the lock {odd}"[:26])


@case
def operations_at_a_glance():
    """a follower's page shows certificates, its backup, gateways, queues and graphs"""
    cases.needs("chromium")
    queue = "/ls/local/" + web_scene.EVIL
    with cells.Cell(3, tls=True, by_hand=True) as c:
        follower = c.wait_master() % 3 + 1
        assert seen(c, follower)["backup"] is None
        os.mkdir(c.path("backups"))
        c.stop(follower)
        c.start(follower, options=["--backup-directory", c.path("backups"), "--backup-every", "2s"])
        c.wait_whole()
        for i in range(5):
            c.chubby("queue", "put", queue, str(i))
        c.chubby("queue", "configure", queue, "--max-tries", "1")
        c.chubby("queue", "take", queue, "--", "false", check=False)
        subprocess.Popen([cells.CHUBBY, "queue", "take", queue, "--", "sleep", "1000"], env=c.env,
                         stderr=subprocess.DEVNULL)
        with Browser(c, follower) as page:
            def wait_text(selector, pattern):
                cells.wait_for(f"{pattern} in {selector}",
                               lambda: re.search(pattern, "|".join(page.texts(selector))))

            def has_measured():
                c.chubby("put", "/ls/local/load", "1")
                return any(p["commit"] and p["requests"] and p["entries"]
                           for p in seen(c, c.wait_master())["trends"])
            page.resize(1100, 1500)
            with Gateway(c):
                page.go("locks")
                wait_text("#queue-rows td", re.escape(queue) + r" copy\|3\|1\|1\|\d+ ")
                assert not page.texts("img")
                page.go("")
                wait_text("#gateway-rows td", r"pid \d+\|. has a session")
                wait_text("#upkeep dd", r"(expires in \d+ days\|on [-\d]+\|){2}\d+ s ago\|.*KiB")
                cells.wait_for("the master's latency", has_measured)
                wait_text("#trends figure", r"Writes applied\s+\S+/s peak")
                assert not page.texts("img")
                page.shoot("operations")
                page.resize(390, 2000)
                page.shoot("operations-phone")
                assert page.value("(e => e.scrollWidth <= e.clientWidth)(document.documentElement)")
                os.rename(c.path("backups"), c.path("unmounted"))
            wait_text("#upkeep .bad-text", "the latest attempt failed")
            wait_text("#gateways-note", "No gateway is connected")


@case
def events_name_programs():
    """an event names the program that lost a lock or its session, although the session is gone"""
    with cells.Cell(1, tls=False) as c:
        master = raw.Raw(raw.master_of(c.servers))
        billing = web_scene.Client(master, "app1", "billing", 4711)
        assert billing.lock("a") and billing.lock("b") and billing.lock("c")
        c.chubby("revoke", "--yes", "/ls/local/a")
        c.chubby("session", "end", str(billing.id))
        c.chubby("session", "end", str(web_scene.Client(master, "", "", 0).id))
        master.good("CreateSession", raw.pb.CreateSessionRequest(
            lease_ms=1000, host="app2", command="chubby lock: report --password secret", pid=7))
        wanted = {"billing (app1 pid 4711) lost the lock /ls/local/a: an operator revoked it",
                  "billing (app1 pid 4711) lost the lock /ls/local/b and others: "
                  "an operator ended its session",
                  "an unnamed client (unknown host): an operator ended its session",
                  "chubby lock: report (app2 pid 7): its session expired"}
        cells.wait_for("the events", lambda: wanted <= {e["text"] for e in seen(c, 1)["events"]})


@case
def local_page_checks_the_host():
    """`web-pages local` on an exposed port serves loopback, but not under another site's name"""
    with cells.Cell(1, tls=False, by_hand=True, started=False) as c:
        c.start(options=["--listen-web", f"0.0.0.0:{c.base + 201}", "--web-pages", "local",
                         "--plaintext-web-beyond-loopback", "yes"])
        c.wait_master()
        assert seen(c, 1)["certificates"] is None
        with ask(c, 1, "/metrics", Host="lock1.example") as answer:
            assert answer.status == 200
        try:
            with ask(c, 1, Host="rebound.example"):
                raise AssertionError("the page was served")
        except urllib.error.HTTPError as refusal:
            assert refusal.code == 403, refusal


def history(c, path):
    def answered():
        with ask(c, 1, "/history.json?path=" + urllib.parse.quote(path)) as answer:
            return answer.status == 200 and json.load(answer)
    return cells.wait_for("the history", answered)["holds"]


@case
def histories_respect_certificates():
    """with certificates, the page tells no past that an ACL protects, and other machines none"""
    with cells.Cell(1, tls=True, by_hand=True) as c:
        for path in ("/ls/local/public", "/ls/local/secret", "/ls/local/gone"):
            c.chubby("lock", "--owner", "anna", path, "--", "true")
        c.chubby("acl", "set", "/ls/local/secret", "--read", "administer")
        c.chubby("rm", "/ls/local/gone")
        assert [hold["owner"] for hold in history(c, "/ls/local/public")] == ["anna"]
        assert history(c, "/ls/local/secret") is None and history(c, "/ls/local/gone") is None
        c.stop()
        c.start(options=["--listen-web", f"0.0.0.0:{c.base + 201}",
                         "--plaintext-web-beyond-loopback", "yes"])
        assert history(c, "/ls/local/public") is None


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
                ("/history.json?path=/ls/local/a", {"Host": "rebound.example"}, None, 403),
                ("/locks.json", {"Host": "rebound.example"}, None, 403),
                ("/locks", {"Host": "rebound.example"}, None, 403),
                ("/history.json", {}, None, 400),
                ("/history.json?path=" + "a" * 2000, {}, None, 400),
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
        for path in ("/metrics", "/healthz", "/livez", "/master"):
            with ask(c, 1, path) as answer:
                assert b"secret" not in answer.read(), path
        for path in ("/", "/status.json", "/page.js", "/page.css", "/history.json?path=/secret",
                     "/locks", "/locks.json", "/sessions.json", "/space.json"):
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
        assert "no new master is known" in s["events"][0]["text"], s["events"]
        shoot(c, last, "lost-majority", PHONE)
        c.allow_restarts()
