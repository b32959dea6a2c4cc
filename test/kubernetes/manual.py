"""The manual's commands, which the tests run as they are printed."""
import pathlib
import re
import textwrap

from lib.cell import TOP


def blocks(page: str, heading: str = "", language: str = "sh") -> list[str]:
    """Returns the examples of a page, or of one of its sections. `page` is relative to the top."""
    text = pathlib.Path(TOP, page).read_text(encoding="utf-8")
    if heading:
        text = text.split(f"# {heading}\n")[1].split("\n## ")[0]
    return [textwrap.dedent(block) for block in re.findall(rf"(?s)```{language}\n(.*?) *```", text)]


def commands(page: str, heading: str) -> list[str]:
    """Returns the lines of a section's shell examples."""
    return "".join(blocks(page, heading)).replace("\\\n", "").splitlines()
