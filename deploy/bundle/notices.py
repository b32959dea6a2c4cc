"""Prints the versions and licences of bundled files that came from Debian or conda-forge.

usage: python3 notices.py FILE...

sbom.py reads the headings of the form `==== NAME VERSION, of ORIGIN`.
"""
from __future__ import annotations

import json
import re
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

COMMON_LICENCES = Path("/usr/share/common-licenses")
SOURCE_FIELDS = "${source:Package} ${source:Version}"


class Package(NamedTuple):
    name: str
    version: str
    origin: str
    licence: str
    text: str


def conda_package(file: Path) -> Package | None:
    prefix = next((top for top in file.parents if (top / "conda-meta").is_dir()), None)
    if prefix is None:
        return None
    for record in sorted(prefix.glob("conda-meta/*.json")):
        found = json.loads(record.read_bytes())
        if str(file.relative_to(prefix)) in found["files"]:
            # Some packages install their licence, and the others keep it in the package cache.
            paths = [*sorted(Path(found["extracted_package_dir"], "info/licenses").rglob("*")),
                     *(prefix / name for name in found["files"] if "share/licenses/" in name)]
            text = "\n".join(path.read_text(errors="replace") for path in paths if path.is_file())
            return Package(found["name"], found["version"], "conda-forge", found["license"], text)
    return None


def dpkg_query(*arguments: str) -> str:
    return subprocess.run(["dpkg-query", *arguments], capture_output=True, text=True,
                          check=False).stdout


def debian_package(file: Path) -> Package | None:
    # dpkg knows some files without the /usr before their path.
    found = re.search(r"(?m)^(\S+): ", dpkg_query("--search", str(file),
                                                  str(file).removeprefix("/usr")))
    if found is None:
        return None
    name, version = dpkg_query("--show", "--showformat", SOURCE_FIELDS, found[1]).split()
    text = Path("/usr/share/doc", found[1].partition(":")[0], "copyright").read_text()
    return Package(name, version, "Debian", "see its notice", text)


def cross_package(file: Path) -> Package | None:
    """Finds a file among the Debian packages that deploy/cross.sh has unpacked."""
    top = next((top for top in file.parents if (top / "cross.ini").is_file()), None)
    if top is None:
        return None
    for listing in sorted(top.glob("packages/*.list")):
        if f"./{file.relative_to(top / 'root')}" in listing.read_text().splitlines():
            binary, name, version = subprocess.check_output(
                ["dpkg-deb", "--show", "--showformat", "${Package} " + SOURCE_FIELDS,
                 str(listing.with_suffix(".deb"))], text=True).split()
            text = (top / "root/usr/share/doc" / binary / "copyright").read_text()
            return Package(name, version, "Debian", "see its notice", text)
    return None


def package_of(file: Path) -> Package:
    package = conda_package(file) or cross_package(file) or debian_package(file)
    if package is None or not package.text:
        sys.exit(f"notices.py: cannot find the licence of {file}: bundle only files from Debian's "
                 "or conda-forge's packages")
    return package


def main(files: list[str]) -> None:
    packages = sorted({package[:3]: package for package in
                       (package_of(Path(file).resolve()) for file in files)}.values())
    print("These libraries are bundled as separate files, which you may replace. Their source is "
          "available\nfrom Debian and conda-forge under the names and versions below.\n")
    for package in packages:
        print(f"  {package.name:<18} {package.version:<26} {package.origin:<12} {package.licence}")
    for package in packages:
        print(f"\n==== {package.name} {package.version}, of {package.origin}\n\n{package.text}")
    # Debian's notices refer to these texts instead of quoting them.
    cited = re.findall(rf"{COMMON_LICENCES}/([\w.-]*\w)", "".join(p.text for p in packages))
    for name in sorted(set(cited)):
        if (COMMON_LICENCES / name).is_file():
            print(f"\n==== {name}\n\n{(COMMON_LICENCES / name).read_text()}")


if __name__ == "__main__":
    main(sys.argv[1:])
