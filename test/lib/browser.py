"""The status page of a replica: its numbers, and what a browser makes of it."""
import base64
import json
import os
import re
import select
import subprocess
import tempfile
import urllib.parse
import urllib.request

from lib.cell import DIRECT, wait_for

SHOTS = os.environ.get("CHUBBY_SHOTS")
WIDE, PHONE = "1100,1900", "390,2600"
CHROMIUM = ["chromium", "--headless=new", "--no-sandbox", "--disable-gpu", "--no-first-run",
            "--disable-background-networking", "--disable-component-update", "--disable-sync",
            "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]


def ask(c, replica, path="/status.json", **headers):
    request = urllib.request.Request(f"http://127.0.0.1:{c.base + 200 + replica}{path}",
                                     headers=headers)
    return DIRECT.open(request, timeout=30)


def seen(c, replica):
    with ask(c, replica) as answer:
        return json.load(answer)


def metrics(c, replica):
    """By name and labels, as they are written."""
    text = c.page(replica, "/metrics")
    return {name: float(value) for name, value in re.findall(r"(?m)^(chubby_\S+) (\S+)$", text)}


def browse(c, replica, *options):
    """The page as Chromium has it after a while."""
    with tempfile.TemporaryDirectory(prefix="chubby-browser-") as home:
        r = subprocess.run(
            [*CHROMIUM, f"--user-data-dir={home}", "--virtual-time-budget=5000", *options,
             f"http://127.0.0.1:{c.base + 200 + replica}/"],
            capture_output=True, text=True, timeout=120, check=True)
    return r.stdout


def shoot(c, replica, name, size, *options):
    if SHOTS:
        browse(c, replica, f"--screenshot={SHOTS}/{name}.png", f"--window-size={size}",
               "--hide-scrollbars", *options)


class Browser:
    """A Chromium that stays open at the page, and is driven by its DevTools protocol."""

    def __init__(self, c, replica, tls_home=None):
        """With `tls_home`, it uses HTTPS and the certificates imported in that home directory."""
        self.tls_home = tls_home
        self.url = f"{'https' if tls_home else 'http'}://127.0.0.1:{c.base + 200 + replica}/"
        self.number, self.rest, self.session = 0, b"", {}

    def __enter__(self):
        self.home = tempfile.TemporaryDirectory(prefix="chubby-browser-",
                                                ignore_cleanup_errors=True)
        if self.tls_home:
            self.preselect_certificate()
        self.process = subprocess.Popen(
            ["sh", "-c", 'exec "$@" 3<&0 4>&1 </dev/null >/dev/null 2>&1', "sh", *CHROMIUM,
             f"--user-data-dir={self.home.name}", "--remote-debugging-pipe"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0,
            env=dict(os.environ, HOME=self.tls_home) if self.tls_home else None)
        target = self.call("Target.createTarget", url=self.url)
        self.session = self.call("Target.attachToTarget", **target, flatten=True)
        self.call("Emulation.setFocusEmulationEnabled", enabled=True)
        self.call("Emulation.setScrollbarsHidden", hidden=True)
        return self

    def preselect_certificate(self) -> None:
        """Replaces the dialog in which a person selects the client certificate."""
        rule: dict[str, object] = {
            "auto_select_certificate": {"*,*": {"setting": {"filters": [{}]}}}}
        os.mkdir(f"{self.home.name}/Default")
        with open(f"{self.home.name}/Default/Preferences", "w", encoding="utf-8") as file:
            json.dump({"profile": {"content_settings": {"exceptions": rule}}}, file)

    def __exit__(self, *_):
        self.process.terminate()
        self.process.communicate(timeout=60)
        self.home.cleanup()

    def call(self, method, **params):
        self.number += 1
        request = {"id": self.number, "method": method, "params": params, **self.session}
        self.process.stdin.write(json.dumps(request).encode() + b"\0")
        while True:
            while b"\0" not in self.rest:
                assert select.select([self.process.stdout], [], [], 120)[0], f"{method} hangs"
                more = self.process.stdout.read(1 << 16)
                assert more, "Chromium has exited"
                self.rest += more
            text, self.rest = self.rest.split(b"\0", 1)
            answer = json.loads(text)
            if answer.get("id") == self.number:
                assert "error" not in answer, answer
                return answer["result"]

    def value(self, script):
        result = self.call("Runtime.evaluate", expression=script, returnByValue=True,
                           userGesture=True)
        assert "exceptionDetails" not in result, result
        return result["result"].get("value")

    def texts(self, selector):
        """Returns the texts of the visible elements."""
        return self.value(f"[...document.querySelectorAll({json.dumps(selector)})]"
                          ".filter((e) => e.checkVisibility())"
                          ".map((e) => e.innerText ?? e.textContent)")

    def click(self, selector):
        """Clicks in one step, since the page may replace a row between two."""
        self.value(f"document.querySelector({json.dumps(selector)}).click()")

    def wait_text(self, selector: str, words: str) -> None:
        wait_for(f"{words} in {selector}",
                 lambda: any(words in text for text in self.texts(selector)))

    def go(self, view: str) -> None:
        """Opens a URL, which may be relative to the page. Returns when the old document is gone."""
        self.call("Page.navigate", url=urllib.parse.urljoin(self.url, view))

    def follow(self, selector: str) -> None:
        """Opens the target of a link."""
        self.go(self.value(f"document.querySelector({json.dumps(selector)}).href"))

    def fits(self) -> bool:
        """Returns whether nothing has to be scrolled sideways."""
        return self.value("[document.documentElement, ...document.querySelectorAll('.scroll')]"
                          ".every((e) => e.scrollWidth <= e.clientWidth)")

    def enter(self, selector, text=None):
        """Replaces what is in a field by the text, or else by the clipboard. Returns the result."""
        field = f"document.querySelector({json.dumps(selector)})"
        self.value(f"{field}.focus(); {field}.select()")
        if text is None:
            self.call("Input.dispatchKeyEvent", type="keyDown", commands=["paste"])
        else:
            self.call("Input.insertText", text=text)
        return self.value(f"{field}.value")

    def resize(self, width, height):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height,
                  deviceScaleFactor=1, mobile=False)

    def shoot(self, name):
        if SHOTS:
            whole = self.call("Page.getLayoutMetrics")["cssContentSize"]
            picture = self.call("Page.captureScreenshot", captureBeyondViewport=True,
                                clip={**whole, "scale": 1})
            with open(f"{SHOTS}/{name}.png", "wb") as file:
                file.write(base64.b64decode(picture["data"]))
