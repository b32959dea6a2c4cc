"""Maps repository files to site pages, and stages those pages for MkDocs.

A *source* is a path in the repository. A *page* is a path in the staging directory. Links are
written for a repository browser, so staging rewrites each one, and adds its target to the site.
"""
import os
import re
import shutil
import subprocess
from pathlib import Path
from urllib.parse import quote, unquote

PICTURES = (".svg", ".png", ".jpg", ".gif")
MAN_PAGES = (".1", ".3", ".5", ".7", ".8")
BUILD_PRODUCTS = ("__pycache__", "target", "node_modules", "subprojects")
LANGUAGES = {".c": "c", ".h": "c", ".py": "python", ".go": "go", ".java": "java", ".sh": "sh",
             ".mjs": "js", ".sql": "sql", ".proto": "proto", ".yaml": "yaml", ".yml": "yaml"}
# Code is matched first, so that text in it is never taken for a link.
CODE_OR_LINK = re.compile(r"(?<!`)(`+)(?!`).*?(?<!`)\1(?!`)"
                          r"|(?P<before>\]\(|^\[[^]\n]+\]: +)(?P<target>[^)\s]+)", re.S | re.M)


def run(*command: str | Path, cwd: Path, **environment: str) -> str:
    return subprocess.run(command, cwd=cwd, env=os.environ | environment, check=True,
                          capture_output=True, encoding="utf-8").stdout


def slug(heading: str, separator: str = "-") -> str:
    """Returns the anchor that repository browsers give a heading."""
    return re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", separator)


def code_block(text: str, language: str) -> str:
    fence = "```" + max(re.findall("`+", text), key=len, default="")
    return f"{fence}{language}\n{text.rstrip()}\n{fence}"


def page_of(source: str) -> str:
    if source.endswith(MAN_PAGES):
        return f"man/{os.path.basename(source)}.md"
    visible = re.sub(r"(^|/)\.", r"\1dot-", source)  # MkDocs skips hidden files
    if not source.endswith((".md", *PICTURES)):
        return f"source/{visible}.md"
    page = visible.removeprefix("docs/") if source.startswith("docs/") else f"project/{visible}"
    return re.sub(r"(^|/)README\.md$", r"\1index.md", page)


def url_of(page: str) -> str:
    return re.sub(r"\.md$", ".html", page)


class Site:
    def __init__(self, root: Path, stage: Path) -> None:
        self.root = root
        self.stage = stage
        self.sources: dict[str, str] = {}  # by page
        self.errors: list[str] = []
        self.search_entries: list[dict[str, str]] = []

    def write(self, page: str, *blocks: str) -> None:
        path = self.stage / page
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("\n\n".join(blocks) + "\n", encoding="utf-8")

    def index(self, url: str, title: str, text: str) -> None:
        """Makes something searchable that has no heading of its own."""
        self.search_entries.append({"location": url, "title": " ".join(title.split()),
                                    "text": " ".join(text.split())})

    def add(self, source: str) -> str:
        """Stages a file or directory and everything that it links to. Returns its page."""
        path, page = self.root / source, page_of(source)
        if (path / "README.md").exists():
            return self.add(os.path.normpath(f"{source}/README.md"))
        if page in self.sources:
            return page
        self.sources[page] = source
        if path.is_dir():
            self.write(page, f"# `{source}/`", self._rewrite(source, self._listing(path)))
        elif source.endswith(PICTURES):
            (self.stage / page).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(path, self.stage / page)
        elif source.endswith(".md"):
            self.write(page, self._rewrite(source, path.read_text("utf-8")))
        elif not source.endswith(MAN_PAGES):  # man_pages.py converts these together
            # Highlighting the many linked tests would double the build time.
            language = "" if source.startswith("test/") else LANGUAGES.get(path.suffix, "")
            self.write(page, f"# `{source}`",
                       code_block(path.read_text("utf-8", "replace"), language))
        return page

    def _listing(self, directory: Path) -> str:
        """Lists a directory. Files that users copy are linked; other code is only named."""
        linked = {"docs", "deploy", "examples", "man", "proto"}.intersection(
            directory.relative_to(self.root).parts)
        names = sorted(set(os.listdir(directory)).difference(BUILD_PRODUCTS))
        return "\n".join(f"- [`{name}`]({quote(f'{directory.name}/{name}')})" if linked
                         else f"- `{name}`" for name in names)

    def _rewrite(self, source: str, text: str) -> str:
        def replace(match: re.Match[str]) -> str:
            if not match["target"] or re.match(r"#|[a-z]+:", match["target"]):
                return match[0]
            name, mark, anchor = match["target"].partition("#")
            target = os.path.normpath(os.path.join(os.path.dirname(source), unquote(name)))
            if target.startswith(("..", "/")) or not (self.root / target).exists():
                self.errors.append(f"{source}: broken link: {match['target']}")
                return match["before"] + "#"
            page = os.path.relpath(self.add(target), os.path.dirname(page_of(source)) or ".")
            return match["before"] + quote(page) + mark + anchor

        return CODE_OR_LINK.sub(replace, text)
