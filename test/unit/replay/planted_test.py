"""The recorded logs detect each of these incompatible changes to the state machine."""
import shutil
import sys
import tempfile
from pathlib import Path

from recordings import HERE, ROOT, SOURCES, build_library, differences, link

# Each row has a name, a file in daemon/cell, a text in that file, and its replacement.
CHANGES = [
    ("two fields of a claim swapped in the digest", "digest.c",
     "s->claim->realm);\n\t\tput_bytes(&i, s->claim->id);",
     "s->claim->id);\n\t\tput_bytes(&i, s->claim->realm);"),
    ("one more field of a znode in the digest", "digest.c", "put_u64(i, z->children_generation);",
     "put_u64(i, z->children_generation); put_u64(i, z->rights.size);"),
    ("CELL_FORMAT_CROWDS not checked", "history.c", "CELL_FORMAT_CROWDS", "0"),
    ("CLOCK_BACK_MS changed", "entries/apply.c", "CLOCK_BACK_MS 5000", "CLOCK_BACK_MS 6000"),
    ("CELL_FORMAT_CONTAINERS not checked", "space/admission.c", "CELL_FORMAT_CONTAINERS", "0"),
    ("CELL_FORMAT_HISTORY_KEPT not checked", "space/capacity.c", "CELL_FORMAT_HISTORY_KEPT", "0"),
    ("TIER_NEW_NAME changed", "space/admission.c", "TIER_NEW_NAME = 10", "TIER_NEW_NAME = 11"),
]


def first_difference(tree: Path, *sources: Path) -> str | None:
    """The linker prefers `sources` to their originals in the library."""
    return next(differences(link(tree, "apply_log", HERE / "apply_log.c", *sources)), None)


def main() -> int:
    missed = False
    with tempfile.TemporaryDirectory() as directory:
        tree = Path(directory)
        for part in SOURCES:
            shutil.copytree(ROOT / part, tree / part)
        build_library(tree)
        if found := first_difference(tree):
            sys.exit(f"the unchanged code differs: {found}")
        for name, file, old, new in CHANGES:
            source = tree / "daemon/cell" / file
            text = source.read_text()
            if text.count(old) != 1:
                sys.exit(f"{name}: {old!r} must occur exactly once in daemon/cell/{file}")
            planted = source.with_name("planted.c")
            planted.write_text(text.replace(old, new))
            found = first_difference(tree, planted)
            print(f"{name}: {found or 'NOT DETECTED'}", flush=True)
            missed |= found is None
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
