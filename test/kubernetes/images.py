"""The container images of the tests, as archives. They are kept in the build directory."""
from __future__ import annotations

import contextlib
import fcntl
import glob
import hashlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
from typing import Iterator, NamedTuple

from lib import release
from lib.cell import BUILD, CHUBBY, CHUBBYD, TOP
from lib.names_world import run

STORE = pathlib.Path(BUILD, "test", "images")
VERSION = re.findall(r"(?m)^  version: '(.*)'", pathlib.Path(TOP, "meson.build").read_text())[0]
CURRENT = f"chubby:{VERSION}"


class Image(NamedTuple):
    """A node imports the archive, which contains the image `name`, and adds the name `alias`."""

    archive: str
    name: str
    alias: str = ""


@contextlib.contextmanager
def place_of(name: str) -> Iterator[pathlib.Path]:
    """Several tests may want the same image."""
    place = STORE / name
    place.mkdir(parents=True, exist_ok=True)
    with open(place / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield place


def build(source: str, archive: pathlib.Path, work: str) -> None:
    r = subprocess.run([f"{source}/deploy/image", "--out", work], stdout=subprocess.PIPE,
                       env=dict(os.environ, CHUBBY_WORK=work), text=True, check=True)
    os.rename(r.stdout.strip(), archive)


def current() -> Image:
    """Returns the release image of this tree. Upgrades use its second name, chubby:next. The
    programs of the ordinary build tell whether the sources have changed."""
    inputs = [CHUBBY, CHUBBYD, *sorted(glob.glob(f"{glob.escape(TOP)}/deploy/bundle/*.*")),
              *(f"{TOP}/deploy/{name}"
                for name in ("image", "static-tool", "Containerfile", "chubbyd.conf"))]
    digests = run("sha256sum", *inputs)
    with place_of("current") as place:
        archive, stamp = place / "image.tar", place / "inputs"
        if not stamp.exists() or stamp.read_text() != digests:
            build(TOP, archive, f"{place}/work")
            stamp.write_text(digests)
    return Image(str(archive), CURRENT, "chubby:next")


def released() -> Image:
    """Returns the image of the release that --release names, as chubby:old. That release's own
    deploy/image builds it."""
    release.needs_history(release.COMMIT)
    with place_of(release.COMMIT) as place:
        archive = place / "image.tar"
        if not archive.exists():
            source = place / "source"
            source.mkdir(exist_ok=True)
            run(*release.GIT, "archive", f"--output={source}/tar", release.COMMIT)
            run("tar", "-C", str(source), "-xf", f"{source}/tar")
            build(str(source), archive, f"{source}/work")
            shutil.rmtree(source)
    name, = json.loads(run("tar", "-xOf", str(archive), "manifest.json"))[0]["RepoTags"]
    return Image(str(archive), name, "chubby:old")


def released_chart(directory: str) -> str:
    run(*release.GIT, "archive", f"--output={directory}/released.tgz", "--prefix=chubby/",
        f"{release.COMMIT}:deploy/helm/chubby")
    return f"{directory}/released.tgz"


def of_program(name: str, program: str, directory: str) -> Image:
    """Returns the image NAME:local, which has only this static program."""
    archive = f"{directory}/{name}.tar"
    with tempfile.TemporaryDirectory(dir=directory) as work:
        shutil.copy(program, f"{work}/program")
        run("tar", "-C", work, "-cf", f"{work}/layer", "program")
        digest = hashlib.sha256(pathlib.Path(work, "layer").read_bytes()).hexdigest()
        pathlib.Path(work, "config").write_text(json.dumps({
            "architecture": run("dpkg", "--print-architecture").strip(), "os": "linux",
            "config": {"Entrypoint": ["/program"]},
            "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]}}))
        pathlib.Path(work, "manifest.json").write_text(json.dumps(
            [{"Config": "config", "RepoTags": [f"{name}:local"], "Layers": ["layer"]}]))
        run("tar", "-C", work, "-cf", archive, "layer", "config", "manifest.json")
    return Image(archive, f"{name}:local")


def pause(directory: str) -> Image:
    """Returns the image of the container that holds a pod's namespaces."""
    subprocess.run(["cc", "-static", "-xc", "-o", f"{directory}/pause", "-"], check=True,
                   input=b"int pause(void); int main(void) { for (;;) pause(); }")
    return of_program("pause", f"{directory}/pause", directory)
