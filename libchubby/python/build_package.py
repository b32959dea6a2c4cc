"""The build backend of the Python package: it makes the wheel and the sdist (PEP 517 and 660).

usage: python3 build_package.py DIR
           writes the sdist, and a wheel without the C library, into DIR, and prints their paths
       python3 build_package.py --library FILE --notices FILE DIR
           writes only a wheel, which contains this libchubby and these licence notices

Under pip, the wheel gets a newly compiled C library even if the machine already provides one,
because pip caches the wheel and installs it again in other environments.

It uses the standard library alone, because pip would have to download any other backend. The same
sources give the same bytes: no time, owner or file mode of this machine gets into an archive.
"""
from __future__ import annotations

import argparse
import base64
import calendar
import csv
import gzip
import hashlib
import io
import re
import sys
import sysconfig
import tarfile
import zipfile
from pathlib import Path
from typing import Dict, NoReturn

import build_library

# In the public index of Python packages, the name `chubby` belongs to another project.
NAME = "chubby-lock"
HERE = Path(__file__).resolve().parent
# An unpacked sdist stands alone. In the repository the version and the licence are at the top.
IN_SDIST = (HERE / "PKG-INFO").exists()
TOP = HERE if IN_SDIST else HERE.parent.parent
C_TOP = HERE / "source" if IN_SDIST else TOP
FILE_TIME = (2020, 1, 1, 0, 0, 0)

METADATA = """\
Metadata-Version: 2.1
Name: {name}
Version: {version}
Summary: Distributed locks with fencing tokens, elections and watches, from a Chubby cell
License: Apache-2.0
Classifier: License :: OSI Approved :: Apache Software License
Classifier: Operating System :: POSIX :: Linux
Classifier: Programming Language :: Python :: 3
Classifier: Typing :: Typed
Requires-Python: >=3.8
Description-Content-Type: text/markdown

The client of chubby, a distributed lock service. Programs use it with `import chubby`.

It needs Linux and the C library `libchubby.so.0`. The manylinux wheel contains that library, and an
installation from source compiles it. `CHUBBY_LIBRARY` selects another copy.
"""
WHEEL = "Wheel-Version: 1.0\nGenerator: build_package\nRoot-Is-Purelib: {pure}\nTag: {tag}\n"
ENTRY_POINTS = b"[pytest11]\nchubby_lock = pytest_chubby\n"
# chubby/_library.py reads these two files.
LIBRARY, BUILD_FAILURE = f"chubby/{build_library.SONAME}", "chubby/build-failure.txt"

Files = Dict[str, bytes]  # The keys are paths in an archive.


def _version() -> str:
    if IN_SDIST:
        path, pattern = TOP / "PKG-INFO", r"(?m)^Version: (\S+)$"
    else:
        path, pattern = TOP / "meson.build", r"(?m)^  version: '([^']+)',$"
    found = re.search(pattern, path.read_text(encoding="utf-8")) if path.exists() else None
    if found is None:
        raise RuntimeError(f"cannot read the version from {path}: build the package in a whole "
                           "checkout of chubby, or from its sdist")
    return found.group(1)


def _stem() -> str:
    return f"{NAME.replace('-', '_')}-{_version()}"


def _metadata() -> bytes:
    return METADATA.format(name=NAME, version=_version()).encode()


def _sources() -> Files:
    package = HERE / "chubby"
    # Type checkers ignore the annotations of a package that lacks py.typed, so it must be there.
    paths = [*package.rglob("*.py"), *package.rglob("*.pyi"), package / "py.typed",
             HERE / "pytest_chubby.py"]
    return {path.relative_to(HERE).as_posix(): path.read_bytes() for path in sorted(paths)}


def _record(files: Files, own_path: str) -> bytes:
    """The list by which installers check a wheel, and remove its files later."""
    text = io.StringIO()
    rows = csv.writer(text, lineterminator="\n")
    for path, data in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
        rows.writerow((path, f"sha256={digest}", len(data)))
    rows.writerow((own_path, "", ""))
    return text.getvalue().encode()


def _write_wheel(directory: str, contents: Files) -> str:
    info, is_pure = f"{_stem()}.dist-info", LIBRARY not in contents
    tag = "py3-none-" + ("any" if is_pure else re.sub("[-.]", "_", sysconfig.get_platform()))
    files = {**contents, f"{info}/LICENSE": (TOP / "LICENSE").read_bytes(),
             f"{info}/METADATA": _metadata(), f"{info}/entry_points.txt": ENTRY_POINTS,
             f"{info}/WHEEL": WHEEL.format(pure=str(is_pure).lower(), tag=tag).encode()}
    files[f"{info}/RECORD"] = _record(files, f"{info}/RECORD")
    name = f"{_stem()}-{tag}.whl"
    with zipfile.ZipFile(Path(directory, name), "w") as archive:
        for path, data in files.items():
            entry = zipfile.ZipInfo(path, FILE_TIME)
            entry.external_attr = 0o100644 << 16
            archive.writestr(entry, data, zipfile.ZIP_DEFLATED)
    return name


def _with_library(library: bytes, notices: Path) -> Files:
    return {**_sources(), LIBRARY: library,
            f"{_stem()}.dist-info/THIRD-PARTY-NOTICES": notices.read_bytes()}


def build_wheel(wheel_directory: str, config_settings: object = None,
                metadata_directory: str | None = None) -> str:
    """Writes the wheel, and returns the name of its file."""
    try:
        files = _with_library(build_library.build(C_TOP), C_TOP / "deploy/third-party-notices.txt")
    except (build_library.BuildError, OSError) as error:
        # The user may install libchubby or set CHUBBY_LIBRARY later, so this is not a failure yet.
        # pip shows the warning only with --verbose, so `import chubby` repeats it if necessary.
        print(f"warning: the package has no C library. {error}", file=sys.stderr)
        files = {**_sources(), BUILD_FAILURE: str(error).encode()}
    return _write_wheel(wheel_directory, files)


def build_editable(wheel_directory: str, config_settings: object = None,
                   metadata_directory: str | None = None) -> str:
    """Writes a wheel that only leads Python to this directory, for `pip install -e`."""
    return _write_wheel(wheel_directory, {"chubby_lock.pth": bytes(HERE) + b"\n"})


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    """Writes the sdist, and returns the name of its file."""
    stem = _stem()
    files = {"PKG-INFO": _metadata(), "LICENSE": (TOP / "LICENSE").read_bytes(),
             **{own: (HERE / own).read_bytes()
                for own in ("pyproject.toml", "build_package.py", "build_library.py")},
             **{f"source/{path}": data for path, data in build_library.sources(C_TOP).items()},
             **_sources()}
    tar = io.BytesIO()
    with tarfile.open(fileobj=tar, mode="w", format=tarfile.PAX_FORMAT) as archive:
        for path, data in files.items():
            entry = tarfile.TarInfo(f"{stem}/{path}")
            entry.size, entry.mode, entry.mtime = len(data), 0o644, calendar.timegm(FILE_TIME)
            archive.addfile(entry, io.BytesIO(data))
    name = f"{stem}.tar.gz"
    with gzip.GzipFile(Path(sdist_directory, name), "wb", mtime=0) as packed:
        packed.write(tar.getvalue())
    return name


class _Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        self.exit(64, f"{self.format_usage()}{message}\n")


def main() -> None:
    parser = _Parser()
    parser.add_argument("--library", type=Path, metavar="FILE", help="libchubby, for the wheel")
    parser.add_argument("--notices", type=Path, metavar="FILE", help="its licence notices",
                        default=C_TOP / "deploy/third-party-notices.txt")
    parser.add_argument("directory", metavar="DIR")
    given = parser.parse_args()
    out = Path(given.directory)
    out.mkdir(parents=True, exist_ok=True)
    if given.library:
        files = _with_library(given.library.read_bytes(), given.notices)
        print(out / _write_wheel(given.directory, files))
    else:
        print(out / _write_wheel(given.directory, _sources()))
        print(out / build_sdist(given.directory))


if __name__ == "__main__":
    main()
