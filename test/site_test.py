"""docs/site/build: the manual builds, and each kind of broken reference fails the build."""
import contextlib
import json
import os
import re
import shutil
import subprocess
import tempfile
import urllib.request
from pathlib import Path

from lib import cases
from lib.cases import case
from lib.cell import TOP

MAN = ".Dd January 1, 2026\n.Dt CHUBBY 1\n.Os\n.Sh NAME\n.Nm chubby\n.Nd tool\n.Sh DESCRIPTION\n"
GOOD = {
    "docs/README.md": "# Home\n\n[a](tour.md#first-lock) [b](../cli/chubby.1) [c](../cli/a.c)\n"
                      "[d](../cli) [e](tour.md#old) `[code](no-link.md)`\n",
    "docs/tour.md": '# Tour\n\n<a id="old"></a>\n\n## First `lock`\n',
    "cli/chubby.1": MAN + ".Pa docs/tour.md#first\\-lock\n",
    "cli/a.c": 'puts("<b>``` docs/tour.md#first-"\n\t"lock");\n',
}


@contextlib.contextmanager
def project(files, more_pages=""):
    """A small repository with the real generator."""
    cases.needs("mkdocs")
    with tempfile.TemporaryDirectory() as room:
        root = Path(room)
        shutil.copytree(f"{TOP}/docs/site", root / "docs/site")
        settings = root / "docs/site/mkdocs.yml"
        settings.write_text(settings.read_text().split("\nnav:")[0] +
                            f"\nnav: [docs/README.md, docs/tour.md, cli/chubby.1, {more_pages}]")
        for name, text in files.items():
            (root / name).parent.mkdir(exist_ok=True)
            (root / name).write_text(text)
        yield root


def build(root, *options, **environment):
    return subprocess.run([f"{root}/docs/site/build", *options], capture_output=True, text=True,
                          env=os.environ | environment, check=False)


@case
def manual():
    """the real manual has no broken link, and its search index covers every reference"""
    for program in "mkdocs", "go", "javadoc":
        cases.needs(program)
    with tempfile.TemporaryDirectory() as out:
        result = build(TOP, "--require-all", "--out", out)
        assert result.returncode == 0, result.stderr
        index = json.loads(Path(out, "search/search_index.json").read_text())
    texts = {entry["location"]: entry["text"] for entry in index["docs"]}
    assert "500" in texts["man/chubbyd.8.html#slow-ms"]
    assert "children_count" in texts["api/python.html#Stat"]
    assert "NOT_FOUND" in texts["api/python.html#Code"]
    for location in ("man/chubby_lock.3.html#chubby_unlock", "api/python.html#Lock.acquire",
                     "api/python-aio.html#Client.lock", "api/go.html#Client.Lock",
                     "api/javadoc/chubby/ChubbyClient.html", "api/protocol.html#Chubby.KeepAlive"):
        assert texts[location].strip(), location


@case
def broken():
    """each broken link, anchor and citation is reported with its file, and nothing else is"""
    faults = [
        ("docs/tour.md", "[a](gone.md)", "broken link: gone.md"),
        ("docs/tour.md", "![a](gone.svg)", "broken link: gone.svg"),
        ("docs/tour.md", "[a](../cli/gone.c)", "broken link: ../cli/gone.c"),
        ("docs/tour.md", '<a href="gone.html">a</a>', "broken link: gone.html"),
        ("docs/tour.md", "[a](#gone)", "broken anchor: docs/tour.md#gone"),
        ("docs/tour.md", "[a](../cli/chubby.1#gone)", "broken anchor: cli/chubby.1#gone"),
        ("docs/tour.md", "![a](https://chubby.invalid/a.png)", "loads from the network"),
        ("docs/cache.md", "# Cache", "not in the navigation"),
        ("cli/a.c", '"docs/tour.md#gone"', "broken citation: docs/tour.md#gone"),
        ("deploy/alerts.yml", "runbook: docs/design.md", "broken citation: docs/design.md"),
        ("cli/chubby.1", ".Xr chubby_gone 3", "broken link: chubby_gone(3)"),
        ("cli/chubby.1", ".Pa docs/tour.md#old\\-x", "broken citation: docs/tour.md#old-x"),
        ("cli/chubby.1", "", "broken anchor: docs/tour.md#old-x"),
    ]
    files = dict(GOOD)
    for name, text, _ in faults:
        files[name] = f"{files.get(name, '')}\n{text}\n"
    with project(files) as root:
        result = build(root)
    assert result.returncode == 1, result
    for name, _, message in faults:
        assert f"{name}: {message}" in result.stderr, (message, result.stderr)
    assert len(re.findall(r"(?m)^\w+/\S+: ", result.stderr)) == len(faults), result.stderr


@case
def served():
    """--serve serves the site, with source files as text"""
    with project(GOOD) as root, subprocess.Popen([root / "docs/site/build", "--serve", "0"],
                                                 stdout=subprocess.PIPE, text=True) as server:
        try:
            url = next(line for line in server.stdout if line.startswith("Serving")).split()[1]
            client = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            assert b"&lt;b&gt;```" in client.open(f"{url}source/cli/a.c.html").read()
        finally:
            server.terminate()


@case
def without_go_and_java():
    """a notice replaces the reference of a missing toolchain, unless --require-all is given"""
    with project(GOOD, "Go: api/go.md, Java: api/java.md") as root:
        for program in "mandoc", "protoc":
            (root / program).symlink_to(shutil.which(program))
        result = build(root, PATH=str(root))
        assert result.returncode == 0 and "default-jdk-headless" in result.stderr, result
        assert "golang-go" in (root / "build-site/api/go.html").read_text()
        assert build(root, "--require-all", PATH=str(root)).returncode == 1


@case
def foreign_directory():
    """an output directory with other files is refused, and keeps them"""
    with project(GOOD) as root:
        result = build(root, "--out", root / "cli")
        assert result.returncode == 2 and (root / "cli/a.c").exists(), result


@case
def interrupted():
    """a run that dies with half of its output written does not block the next one"""
    with project(GOOD) as root:
        (root / "sitecustomize.py").write_text(
            "import os, sys\n"
            "sys.addaudithook(lambda event, args: event == 'open' and\n"
            "    str(args[0]).endswith('build-site/assets/chubby-site.css') and os._exit(9))\n")
        assert build(root, PYTHONPATH=str(root)).returncode == 9
        result = build(root)
        assert result.returncode == 0, result.stderr
        assert not list(root.glob("build-site/.*"))
