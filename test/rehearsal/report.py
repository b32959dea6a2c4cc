"""Draws the timeline of a rehearsal as SVG, and writes the self-contained HTML report."""
from __future__ import annotations

import itertools
import math
from html import escape
from typing import Callable, Iterable

from gauges import Series
from script import KINDS
from timeline import Timeline

WIDTH, LEFT, RIGHT = 960, 150, 944
ROW, PANEL, COLUMN = 13, 90, 2  # in pixels; a column shows the largest of its samples
# This is the palette of Okabe and Ito, which remains distinct with colour blindness.
COLOURS = "#d55e00", "#0072b2", "#cc79a7", "#009e73", "#e69f00", "#56b4e9", "#000000", "#999999"
STYLE = """body { font: 15px/1.5 sans-serif; max-width: 960px; margin: 2em auto; padding: 0 1em }
table { border-collapse: collapse; width: 100% } svg { max-width: 100%; height: auto }
td, th { border-top: 1px solid #ddd; padding: .3em .6em; text-align: left; vertical-align: top }
td { white-space: pre-wrap } td:first-child { white-space: nowrap }"""


class Chart:
    def __init__(self, timeline: Timeline, ended: float) -> None:
        self.timeline, self.ended = timeline, ended
        self.parts: list[str] = []
        self.y = 0

    def x(self, at: float) -> float:
        share = (at - self.timeline.began) / (self.ended - self.timeline.began)
        return LEFT + (RIGHT - LEFT) * min(1.0, max(0.0, share))

    def text(self, x: float, y: float, text: str, more: str = 'text-anchor="end"') -> None:
        self.parts.append(f'<text x="{x:.0f}" y="{y:.0f}" {more}>{escape(text)}</text>')

    def heading(self, text: str) -> None:
        self.text(LEFT, self.y + 22, text, 'font-weight="bold"')
        self.y += 30

    def spans(self) -> None:
        self.heading("Faults, operations and the bad neighbour")
        for kinds, colour in zip(KINDS.values(), COLOURS):
            for kind in kinds:
                self.text(LEFT - 8, self.y + 9, kind)
                bars = "".join(f"M{self.x(s.began):.1f} {self.y + 5}"
                               f"h{max(1.5, self.x(s.ended) - self.x(s.began)):.1f}"
                               for s in self.timeline.spans if s.kind == kind)
                self.parts.append(f'<path d="{bars}" stroke="{colour}" stroke-width="9"/>')
                self.y += ROW
            self.y += 4

    def panel(self, title: str, lines: Iterable[tuple[str, Series]], ticks: list[float],
              scale: Callable[[float], float] = float) -> None:
        def y(value: float) -> float:
            low, high = scale(ticks[0]), scale(ticks[-1])
            share = (scale(min(max(value, ticks[0]), ticks[-1])) - low) / (high - low)
            return self.y + PANEL * (1 - share)
        self.heading(title)
        for tick in ticks:
            self.parts.append(f'<path d="M{LEFT} {y(tick):.0f}H{RIGHT}" stroke="#ddd"/>')
            self.text(LEFT - 8, y(tick) + 4, f"{tick:g}")
        for colour, series in lines:
            path, previous = "", -math.inf
            for column, group in itertools.groupby(series, lambda s: int(self.x(s[0]) / COLUMN)):
                times, values = zip(*group)
                # A machine that is out of service leaves a gap.
                path += f"{'L' if times[0] - previous < 30 else 'M'}{column * COLUMN} "
                path += f"{y(max(values)):.0f}"
                previous = times[-1]
            self.parts.append(f'<path d="{path}" fill="none" stroke="{colour}"/>')
        self.y += PANEL

    def axis(self) -> None:
        minutes = (self.ended - self.timeline.began) / 60
        for minute in range(0, int(minutes) + 1, max(1, round(minutes / 12))):
            x = self.x(self.timeline.began + 60 * minute)
            self.parts.insert(0, f'<path d="M{x:.0f} 28V{self.y + 4}" stroke="#eee"/>')
            self.text(x, self.y + 18, str(minute), 'text-anchor="middle"')
        self.text(LEFT - 20, self.y + 18, "minutes")
        for at, _ in self.timeline.failures:
            self.parts.append(f'<path d="M{self.x(at):.0f} 28V{self.y}" stroke="red"/>')
        self.y += 40


def draw(timeline: Timeline, ended: float, latency: Series,
         gauges: dict[str, dict[str, Series]]) -> str:
    chart = Chart(timeline, ended)
    chart.spans()
    chart.panel("Slowest acquire and release of the bystander (seconds)", [("#333", latency)],
                [0.001, 0.01, 0.1, 2, 20], math.log)
    names = {name for daemons in gauges.values() for name in daemons}
    colours = dict(zip(sorted(names, key=lambda name: ("gateway" in name, name)), COLOURS))
    for title, daemons in gauges.items():
        peak = max((value for series in daemons.values() for _, value in series), default=1)
        top = 20 * math.ceil(peak / 20)
        chart.panel(title, [(colours[name], series) for name, series in daemons.items()],
                    [0, top / 2, top])
    chart.axis()
    for n, (name, colour) in enumerate(colours.items()):
        chart.parts.append(f'<path d="M{LEFT + 100 * n} {chart.y - 4}h14" stroke="{colour}" '
                           'stroke-width="3"/>')
        chart.text(LEFT + 100 * n + 18, chart.y, name, "")
    height = chart.y + 14
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" '
        f'viewBox="0 0 {WIDTH} {height}" font-family="sans-serif" font-size="11" role="img">',
        "<title>Timeline of the rehearsal</title>",
        '<rect width="100%" height="100%" fill="white"/>', *chart.parts, "</svg>\n"])


def table(headings: Iterable[str], rows: Iterable[Iterable[str]]) -> str:
    def row(tag: str, texts: Iterable[str]) -> str:
        return "<tr>" + "".join(f"<{tag}>{escape(text)}</{tag}>" for text in texts) + "</tr>\n"
    return f"<table>{row('th', headings)}{''.join(row('td', texts) for texts in rows)}</table>"


def page(timeline: Timeline, description: str, results: dict[str, str], chart: str) -> str:
    title = f"The rehearsal {'failed' if timeline.failures else 'passed'}"
    failures = [(timeline.clock(at), text) for at, text in timeline.failures]
    events = ((timeline.clock(s.began), f"{s.ended - s.began:.1f}", s.track, f"{s.kind} {s.detail}")
              for s in timeline.spans)
    return f"""<!DOCTYPE html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>{title}</title><style>{STYLE}</style>
<h1>{title}</h1><p>{escape(description)}</p>
{table(("Time", "Failure"), failures) if failures else ""}
<h2>Timeline</h2>{chart}
<h2>Checks</h2>{table(("Check", "Result"), results.items())}
<h2>Events</h2>{table(("Time", "Seconds", "Track", "Event"), events)}
</html>
"""
