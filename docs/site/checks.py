"""Checks the finished site: its links and anchors, and the citations that programs make."""
import os
import re
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote, urlsplit

import lxml.html

from pages import BUILD_PRODUCTS, MAN_PAGES, Site, page_of, url_of

PRODUCT = ("cli", "daemon", "deploy", "docs", "libchubby", "proto")
CITATION = re.compile(r"(?:\bdocs|/usr/share/doc/[\w-]*chubby[\w-]*)/([\w/-]+\.md)(#[\w-]+)?")


def product_files(root: Path) -> Iterator[str]:
    """Does not ask git, because packages are built from source archives."""
    for top in PRODUCT:
        for directory, children, names in os.walk(root / top):
            children[:] = set(children).difference(BUILD_PRODUCTS)
            yield from (os.path.relpath(f"{directory}/{name}", root) for name in names)


def navigation(site: Site, listed: set[str]) -> Iterator[str]:
    for source in {*product_files(site.root), *site.sources.values()} - listed:
        if source.endswith((".md", *MAN_PAGES)):
            yield f"{source}: not in the navigation; add it to docs/site/mkdocs.yml"


def citations(root: Path, anchors: dict[str, set[str]]) -> Iterator[str]:
    for source in product_files(root):
        text = (root / source).read_text("utf-8", "replace")
        # Join string literals that continue on the next line, and undo roff's escapes.
        text = re.sub(r'"[ \t\\]*\n\s*"|\\[&%:]|\\(?=-)|https?://\S+', "", text)
        for cited in CITATION.finditer(text) if ".md" in text else ():
            known = anchors.get(url_of(page_of(f"docs/{cited[1]}")))
            if known is None or cited[2] and cited[2][1:] not in known:
                yield f"{source}: broken citation: {cited[0]}"


def links(site: Site, out: Path) -> Iterator[str]:
    files = {str(path.relative_to(out)) for path in out.rglob("*")}
    sources = {url_of(page): source for page, source in site.sources.items()}
    anchors: dict[str, set[str]] = {}
    targets = {"search index": {entry["location"] for entry in site.search_entries}}
    for url in files:
        if not url.endswith(".html"):
            continue
        tree = lxml.html.parse(str(out / url))
        anchors[url] = set(map(str, tree.xpath("//@id | //a/@name")))
        resources = tree.xpath("//@src | //link/@href")
        targets[url] = set(map(str, tree.xpath("//a/@href") + resources))
        yield from (f"{sources.get(url, url)}: loads from the network: {resource}"
                    for resource in resources if urlsplit(resource).netloc)
    for url, found in targets.items():
        for link in map(urlsplit, found):
            if link.scheme or link.netloc:
                continue
            target = url if not link.path else os.path.normpath(
                os.path.join(os.path.dirname(url), unquote(link.path)))
            if target not in files:
                yield f"{sources.get(url, url)}: broken link: {link.path}"
            elif link.fragment and unquote(link.fragment) not in anchors.get(target, ()):
                yield (f"{sources.get(url, url)}: broken anchor: "
                       f"{sources.get(target, target)}#{link.fragment}")
    yield from citations(site.root, anchors)
