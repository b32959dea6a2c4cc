"""Converts the man pages with mandoc, links them, and indexes each option and function."""
import html
import re
from typing import Any

import lxml.html

from checks import CITATION
from pages import MAN_PAGES, Site, page_of, run, slug, url_of


def text_of(element: Any) -> str:
    return " ".join(element.text_content().split())


def index_terms(site: Site, url: str, tree: Any) -> None:
    """Gives every command, option and setting an anchor and a search entry."""
    used = set(tree.xpath("//@id"))
    for term in tree.xpath("//dt[following-sibling::dd]"):
        if not term.get("id"):
            anchor = slug(text_of(term)).strip("-") or "item"
            while anchor in used:
                anchor += "_"
            used.add(anchor)
            term.set("id", anchor)
        site.index(f"{url}#{term.get('id')}", text_of(term), text_of(term.getnext()))


def index_names(site: Site, url: str, section: str, tree: Any) -> dict[str, str]:
    """Returns the URL of each name that a page documents, such as chubby_unlock(3)."""
    urls = {}
    for name in map(text_of, tree.xpath("//section[*[@id='NAME']]//code[@class='Nm']")):
        urls[f"{name}({section})"] = url
        found = (tree.xpath("//*[@id=$name]", name=name)
                 or tree.xpath("//code[@class='Fn'][not(@id)][.=$name]", name=name))
        if found and section == "3":
            found[0].set("id", name)
            urls[f"{name}(3)"] = f"{url}#{name}"
            paragraph = found[0].xpath("ancestor-or-self::*[self::p or self::dd or self::section]")
            site.index(f"{url}#{name}", f"{name}()", text_of(paragraph[-1]))
    return urls


def blocks_of(section: Any, level: int) -> list[str]:
    """Headings become Markdown, from which MkDocs builds the contents; the rest stays HTML."""
    heading, *children = section
    title = text_of(heading).capitalize() if level == 2 else text_of(heading)
    body = html.escape(heading.tail or "") + "".join(
        lxml.html.tostring(child, encoding="unicode")
        for child in children if child.tag != "section")
    body = CITATION.sub(lambda cited: f'<a href="../{url_of(page_of("docs/" + cited[1]))}'
                        f'{cited[2] or ""}">{cited[0]}</a>', body)
    blocks = [f'{"#" * level} {html.escape(title, False)} {{: id="{heading.get("id")}" }}',
              f'<div class="man">{body}</div>']
    for child in section.findall("section"):
        blocks += blocks_of(child, level + 1)
    return blocks


def generate(site: Site) -> None:
    trees = {page: lxml.html.fromstring(run("mandoc", "-Thtml", source, cwd=site.root))
             for page, source in site.sources.items() if source.endswith(MAN_PAGES)}
    titles = {page: re.sub(r"man/(.*)\.(\d)\.md", r"\1(\2)", page) for page in trees}
    urls = {title: url_of(page) for page, title in titles.items()}
    for page, tree in trees.items():
        urls |= index_names(site, url_of(page), site.sources[page][-1], tree)
        index_terms(site, url_of(page), tree)
    for page, tree in trees.items():
        # mandoc turns the hyphens of a cross-reference into underscores, but not those of a term.
        for link in tree.xpath("//a[@class='Sx']"):
            if tree.xpath("//dt[@id=$name]", name=text_of(link)):
                link.set("href", f"#{text_of(link)}")
        for link in tree.xpath("//a[not(@href)]"):
            name = text_of(link)
            if name in urls:
                link.set("href", f"../{urls[name]}")
            elif link.get("class") == "Xr" and name.startswith("chubby"):
                site.errors.append(f"{site.sources[page]}: broken link: {name}")
            else:
                link.tag = "span"
        site.write(page, f"# {titles[page]}", *(
            block for section in tree.xpath("//section[@class='Sh']")
            for block in blocks_of(section, 2)))
