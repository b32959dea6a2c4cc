"""The result as a picture: a panel for each of the most telling rows, a bar for each system. SVG is
text, so no library draws it."""
from xml.sax.saxutils import escape

import table

# Workload, value, title, unit, what is better.
PANELS = [
    ("latency", "first_p50_us", "One client takes a free lock", "µs", "less"),
    ("own", "rate", "64 clients, own locks", "pairs/s", "more"),
    ("contend32", "rate", "One lock, 32 clients", "handoffs/s", "more"),
    ("read64", "rate", "Linearizable reads, 64 clients", "reads/s", "more"),
    ("crash", "median_s", "Holder killed, to the next holder", "s", "less"),
    ("failover", "median_ms", "Leader killed, to the next write", "ms", "less"),
]
COLOURS = {"chubby": "#1b6ca8", "etcd": "#d9822b", "zookeeper": "#7a9a3a",
           "redis-always": "#b0b0b0", "redis-everysec": "#d0d0d0"}
WIDTH, LEFT, BAR, ROW = 440, 118, 200, 20
HEAD, FOOT = 34, 14


def text(x, y, words, size=12, anchor="start", colour="#222"):
    return (f'<text x="{x}" y="{y}" font-size="{size}" text-anchor="{anchor}" '
            f'fill="{colour}">{escape(words)}</text>')


def panel(x, y, title, unit, better, bars):
    """`bars`: label, value, colour."""
    most = max(value for _, value, _ in bars) or 1
    parts = [text(x, y + 14, title, 13),
             text(x, y + 27, f"{unit}, {better} is better", 10, colour="#777")]
    for i, (label, value, colour) in enumerate(bars):
        top = y + HEAD + i * ROW
        parts.append(text(x + LEFT - 6, top + 13, label, 11, "end"))
        parts.append(f'<rect x="{x + LEFT}" y="{top + 2}" height="{ROW - 6}" '
                     f'width="{max(1, value / most * BAR):.1f}" fill="{colour}"/>')
        parts.append(text(x + LEFT + max(1, value / most * BAR) + 5, top + 13,
                          table.two_digits(value), 11))
    return "\n".join(parts)


def draw(cells, systems, caption):
    found = table.medians(cells)
    drawn = []
    for workload, name, title, unit, better in PANELS:
        bars = [(s.label + ("" if s.consensus else " *"), found[s.name, workload][name],
                 COLOURS[s.name]) for s in systems
                if name in found.get((s.name, workload), {})]
        if len(bars) > 1:
            drawn.append((title, unit, better, bars))
    height = HEAD + FOOT + len(systems) * ROW
    lines = (len(drawn) + 1) // 2
    total = lines * height + 50
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{2 * WIDTH + 20}" '
             f'height="{total}" font-family="sans-serif">',
             f'<rect width="{2 * WIDTH + 20}" height="{total}" fill="#fff"/>']
    for i, (title, unit, better, bars) in enumerate(drawn):
        parts.append(panel(20 + i % 2 * WIDTH, 12 + i // 2 * height, title, unit, better, bars))
    parts.append(text(20, total - 28, caption, 11, colour="#555"))
    if any(not s.consensus for s in systems):
        parts.append(text(20, total - 12, "* one server: no consensus, nothing is replicated", 11,
                          colour="#555"))
    return "\n".join(parts) + "\n</svg>\n"
