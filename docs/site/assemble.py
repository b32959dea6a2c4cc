"""Stages the pages that the navigation lists, runs MkDocs, and completes the search index."""
import json
import shutil
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import mkdocs.commands.build
import mkdocs.config
import yaml

import checks
import man_pages
import references
from pages import Site, slug

# For each generated page: the optional program that it needs, and its generator.
GENERATED: dict[str, tuple[str | None, Callable[[Site], Iterator[str]]]] = {
    "api/python.md": (None, lambda site: references.python(site, "chubby")),
    "api/python-aio.md": (None, lambda site: references.python(site, "chubby.aio")),
    "api/go.md": ("go", lambda site: references.go(site, "libchubby/go")),
    "api/go-test.md": ("go", lambda site: references.go(site, "libchubby/go/chubbytest")),
    "api/java.md": ("javadoc", references.java),
    "api/protocol.md": (None, references.protocol),
}
PACKAGES = {"go": "golang-go", "javadoc": "default-jdk-headless"}


def generate(site: Site, title: str, page: str, require_all: bool) -> None:
    program, generator = GENERATED[page]
    if program is None or shutil.which(program):
        site.write(page, f"# {title}", *generator(site))
        return
    notice = (f"This reference was omitted because `{program}` was not installed. "
              f"Install the package `{PACKAGES[program]}` and run `docs/site/build` again.")
    site.write(page, f"# {title}", notice)
    if require_all:
        site.errors.append(f"{title}: {notice}")
    else:
        print(f"site: warning: {title}: {notice}", file=sys.stderr)


def stage(site: Site, entries: list[Any], listed: set[str], require_all: bool) -> list[Any]:
    """Returns the navigation in terms of staged pages, and adds their sources to `listed`."""
    navigation: list[Any] = []
    for entry in entries:
        (title, target), = entry.items() if isinstance(entry, dict) else [("", entry)]
        if isinstance(target, list):
            navigation.append({title: stage(site, target, listed, require_all)})
        elif target in GENERATED:
            generate(site, title, target, require_all)
            navigation.append({title: target})
        else:
            sources = {str(path.relative_to(site.root)) for path in site.root.glob(target)}
            if not sources:
                site.errors.append(f"docs/site/mkdocs.yml: no such page: {target}")
            for page in map(site.add, sorted(sources - listed)):
                navigation.append({title: page} if title else page)
            listed |= sources
    return navigation


def complete_search(site: Site, out: Path) -> None:
    path = out / "search/search_index.json"
    index = json.loads(path.read_text("utf-8"))
    entries = {entry["location"]: entry for entry in index["docs"] + site.search_entries
               if not entry["location"].startswith("source/")}
    index["docs"] = list(entries.values())
    path.write_text(json.dumps(index))
    # A page opened from disk may neither fetch the index nor start a worker from a file.
    worker, = out.glob("assets/javascripts/workers/search*.js")
    (out / "search/offline.js").write_text(
        f"__search.index = Promise.resolve({json.dumps(index)});\n__search.worker = "
        f"URL.createObjectURL(new Blob([{json.dumps(worker.read_text('utf-8'))}]));\n")


def build(root: Path, work: Path, out: Path, require_all: bool) -> list[str]:
    """Writes the site to `out`, even if it has errors, and returns the errors."""
    site, settings = Site(root, work / "pages"), root / "docs/site/mkdocs.yml"
    listed: set[str] = set()
    nav = stage(site, yaml.safe_load(settings.read_text("utf-8"))["nav"], listed, require_all)
    man_pages.generate(site)
    config = mkdocs.config.load_config(str(settings), nav=nav, docs_dir=str(site.stage),
                                       site_dir=str(out))
    config["mdx_configs"]["toc"]["slugify"] = slug
    config["theme"].static_templates.clear()  # 404.html and the sitemap need a public address
    mkdocs.commands.build.build(config)
    shutil.rmtree(out / "assets/javascripts/lunr", ignore_errors=True)  # other languages
    (out / "sitemap.xml").unlink(missing_ok=True)  # the unused template
    complete_search(site, out)
    return [*site.errors, *checks.navigation(site, listed), *checks.links(site, out)]
