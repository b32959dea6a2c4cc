"""The status page of a replica: its numbers, and what a browser makes of it."""
import json
import os
import re
import subprocess
import tempfile
import urllib.request

from lib.cell import DIRECT

SHOTS = os.environ.get("CHUBBY_SHOTS")
WIDE, PHONE = "1100,1900", "390,2600"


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
            ["chromium", "--headless=new", "--no-sandbox", "--disable-gpu", "--no-first-run",
             "--disable-background-networking", "--disable-component-update", "--disable-sync",
             "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
             f"--user-data-dir={home}", "--virtual-time-budget=5000", *options,
             f"http://127.0.0.1:{c.base + 200 + replica}/"],
            capture_output=True, text=True, timeout=120, check=True)
    return r.stdout


def shoot(c, replica, name, size, *options):
    if SHOTS:
        browse(c, replica, f"--screenshot={SHOTS}/{name}.png", f"--window-size={size}",
               "--hide-scrollbars", *options)
