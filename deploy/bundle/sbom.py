"""Prints a software bill of materials (SBOM) as CycloneDX JSON.

usage: python3 sbom.py VERSION NOTICES     for the bundle that has this file of licence notices
       python3 sbom.py VERSION DIRECTORY   for the release artifacts in this directory

The libraries come from the headings of the licence notices, so the two lists always agree.
"""
from __future__ import annotations

import hashlib
import json
import platform
import re
import sys
import tarfile
import zipfile
from pathlib import Path
from typing import IO, Any
from urllib.parse import quote

Component = dict[str, Any]

NOTICES = "THIRD-PARTY-NOTICES"
SYSTEM = platform.freedesktop_os_release()
SYSTEM_VERSION = SYSTEM.get("VERSION_ID", "unstable")
# conda-forge has no advisory database, so scanners need the CPE of the upstream project. Debian's
# packages get none, because a match by CPE would report flaws whose fixes Debian has backported.
CPE_PRODUCTS = {
    "c-ares": "c-ares:c-ares",
    "libabseil": "abseil:common_libraries",
    "libgcc": "gnu:gcc",
    "libgrpc": "grpc:grpc",
    "libnghttp2": "nghttp2:nghttp2",
    "libprotobuf": "google:protobuf",
    "libre2-11": "google:re2",
    "libsqlite": "sqlite:sqlite",
    "libstdcxx": "gnu:gcc",
    "libzlib": "zlib:zlib",
    "openssl": "openssl:openssl",
}


def library(name: str, version: str, purl: str) -> Component:
    return {"type": "library", "bom-ref": purl, "name": name, "version": version, "purl": purl}


def debian_library(name: str, version: str) -> Component:
    """Debian's advisories name source packages, as the notices do."""
    version = re.sub(r"cross\d+$", "", version)
    return library(name, version, f"pkg:deb/{SYSTEM['ID']}/{quote(name)}@{quote(version)}"
                   f"?arch=source&distro={SYSTEM['ID']}-{SYSTEM_VERSION}")


def conda_library(name: str, version: str) -> Component:
    component = library(name, version, f"pkg:conda/{name}@{quote(version)}?channel=conda-forge")
    if name in CPE_PRODUCTS:
        # Advisories call libprotobuf 7.35.1 protobuf 35.1.
        upstream = version.partition(".")[2] if name == "libprotobuf" else version
        component["cpe"] = f"cpe:2.3:a:{CPE_PRODUCTS[name]}:{upstream}:*:*:*:*:*:*:*"
    return component


def libraries_in(notices: bytes) -> list[Component]:
    headings = re.findall(r"(?m)^==== (\S+) (\S+), of (Debian|conda-forge)$", notices.decode())
    if not headings:
        raise ValueError("the licence notices name no library")
    return [(debian_library if origin == "Debian" else conda_library)(name, version)
            for name, version, origin in headings]


def member(archive: tarfile.TarFile, name: str) -> IO[bytes]:
    file = archive.extractfile(name)
    if file is None:
        raise ValueError(f"{name} is not a file")
    return file


def libraries_of(artifact: Path) -> list[Component]:
    """Source archives and Debian packages do not bundle libraries."""
    if artifact.match("chubby-*-linux-*.tar.gz"):
        with tarfile.open(artifact) as archive:
            top = artifact.name.removesuffix(".tar.gz")
            return libraries_in(member(archive, f"{top}/{NOTICES}").read())
    if artifact.match("*.oci.tar"):
        with tarfile.open(artifact) as image:
            name, = json.load(member(image, "manifest.json"))[0]["Layers"]
            with tarfile.open(fileobj=member(image, name)) as layer:
                return libraries_in(member(layer, "./usr/share/doc/chubby/libraries").read())
    if artifact.suffix == ".whl":
        with zipfile.ZipFile(artifact) as wheel:
            return libraries_in(b"".join(wheel.read(name) for name in wheel.namelist()
                                         if name.endswith(NOTICES)))
    if (notices := Path(f"{artifact}.notices")).exists():
        return libraries_in(notices.read_bytes())
    if (shaded := Path(f"{artifact}.libraries")).exists():
        return [{**library(name, version, f"pkg:maven/{group}/{name}@{version}"), "group": group}
                for group, name, _, version in (r.split(":") for r in shaded.read_text().split())]
    return []


def main(version: str, path: Path) -> None:
    contents: dict[str, list[Component]] = {"chubby": []}
    if path.is_file():
        contents["chubby"] = libraries_in(path.read_bytes())
    for file in sorted(filter(Path.is_file, path.rglob("*"))):
        name, digest = str(file.relative_to(path)), hashlib.sha256(file.read_bytes()).hexdigest()
        contents["chubby"].append({"type": "file", "bom-ref": name, "name": name,
                                   "hashes": [{"alg": "SHA-256", "content": digest}]})
        try:
            contents[name] = libraries_of(file)
        except (ValueError, KeyError, EOFError, tarfile.TarError, zipfile.BadZipFile) as error:
            sys.exit(f"sbom.py: cannot list the libraries of {file}: {error}")
    components = {part["bom-ref"]: part for parts in contents.values() for part in parts}
    # Scanners choose Debian's advisories by this component.
    system = {"type": "operating-system", "bom-ref": "system", "name": SYSTEM["ID"],
              "version": SYSTEM_VERSION}
    print(json.dumps({
        "bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1,
        "metadata": {"component": {
            "type": "application", "bom-ref": "chubby", "name": "chubby", "version": version,
            "purl": f"pkg:generic/chubby@{quote(version)}",
            "licenses": [{"license": {"id": "Apache-2.0"}}]}},
        "components": [system, *components.values()],
        "dependencies": [{"ref": name, "dependsOn": sorted({part["bom-ref"] for part in parts})}
                         for name, parts in contents.items() if parts],
    }, indent=2))


if __name__ == "__main__":
    if len(sys.argv) != 3 or not Path(sys.argv[2]).exists():
        sys.exit(__doc__)
    main(sys.argv[1], Path(sys.argv[2]))
