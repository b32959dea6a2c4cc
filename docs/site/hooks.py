"""Hooks that MkDocs calls."""
from typing import Any

from mkdocs.utils import get_relative_url


def on_post_page(output: str, page: Any, **_: Any) -> str:
    """Loads the search settings before the theme's script; extra_javascript would follow it."""
    script = get_relative_url("assets/search.js", page.url)
    return output.replace("</head>", f'<script src="{script}"></script></head>', 1)
