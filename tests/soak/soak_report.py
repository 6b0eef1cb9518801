"""What a soak has seen, as a few lines and as one page that needs no other file. Pure."""

import collections
import dataclasses
from html import escape

from trends import MEASURES, SAMPLES_MIN, Measure, judge

WIDTH, HEIGHT, LEFT, TOP, BOTTOM = 400, 170, 56, 8, 22
COLOURS = ("#0b62a4", "#b36b00")
STYLE = """body { font: 15px/1.4 system-ui, sans-serif; margin: 2em; color: #222; background: #fff }
main { display: grid; grid-template-columns: repeat(auto-fill, minmax(320px, 1fr)); gap: 1em }
figure { margin: 0; padding: .5em; border: 1px solid #ccc } figure.bad { border: 3px solid #c00 }
svg text { font-size: 12px; fill: #555 } td, th { padding: 0 1em 0 0; text-align: left }
pre { white-space: pre-wrap }"""

Sample = dict[tuple[str, str], float]  # (measure, of whom) -> value


@dataclasses.dataclass
class Round:
    hours: float  # at its end
    fault: str
    sample: Sample


@dataclasses.dataclass
class Report:
    repeat: str  # the command
    hours: float = 0
    requests: int = 0
    faults: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    rounds: list[Round] = dataclasses.field(default_factory=list)
    problems: list[tuple[str, str]] = dataclasses.field(default_factory=list)  # (check, what it saw)

    def series(self, measure: Measure) -> dict[str, list[float]]:
        found = collections.defaultdict(list)
        for each in self.rounds:
            for (name, whose), value in each.sample.items():
                if name == measure.name:
                    found[whose].append(value)
        return found

    def findings(self) -> list[tuple[str, str]]:
        return self.problems + [
            (measure.name, f"{whose}: {verdict} ({measure.unit})") for measure in MEASURES
            for whose, values in self.series(measure).items() if (verdict := judge(measure, values))]

    def details(self) -> str:
        return "".join(f"{check}: {text}\n" for check, text in self.findings())

    def summary(self) -> str:
        lines = []
        if len(self.rounds) < SAMPLES_MIN:
            lines.append(f"Trends were NOT judged: that takes {SAMPLES_MIN} rounds, not {len(self.rounds)}.")
        kinds = ", ".join(f"{name} {count}" for name, count in sorted(self.faults.items()))
        return "\n".join([*lines, f"to repeat: {self.repeat}", f"hours:     {self.hours:.2f}",
                          f"requests:  {self.requests}", f"faults:    {self.faults.total()} ({kinds})",
                          f"findings:  {len(self.findings())}"])

    def chart(self, measure: Measure, bad: bool) -> str:
        series = self.series(measure)
        most = max(max(values) for values in series.values()) * 1.1 or 1
        last = self.rounds[-1].hours

        def y(value: float) -> float:
            return TOP + (HEIGHT - TOP - BOTTOM) * (1 - value / most)

        parts = [f'<path d="M{LEFT} {y(value):.1f}H{WIDTH}" stroke="#ddd"/><text x="{LEFT - 4}" '
                 f'y="{y(value) + 4:.1f}" text-anchor="end">{value:.{0 if most > 20 else 1}f}</text>'
                 for value in (0, most / 2, most)]
        parts.append(f'<text x="{LEFT}" y="{HEIGHT - 4}">0</text>'
                     f'<text x="{WIDTH}" y="{HEIGHT - 4}" text-anchor="end">{last:.2f} hours</text>')
        legend = []
        for colour, (whose, values) in zip(COLOURS, series.items()):
            points = " ".join(f"{LEFT + (WIDTH - LEFT) * each.hours / last:.1f},{y(value):.1f}"
                              for each, value in zip(self.rounds, values))
            parts.append(f'<polyline points="{points}" fill="none" stroke="{colour}" stroke-width="1.5"/>')
            legend.append(f'<small style="color: {colour}">&#9632; {escape(whose)}</small>')
        return (f'<figure class="{"bad" if bad else "good"}"><figcaption><b>{measure.name}</b>, '
                f'{escape(measure.unit)}{": <b>has a finding</b>" if bad else ""}<br>{" ".join(legend)}'
                f'</figcaption><svg viewBox="0 0 {WIDTH} {HEIGHT}">{"".join(parts)}</svg></figure>')

    def page(self) -> str:
        fired = {check for check, _ in self.findings()}
        charts = [self.chart(measure, measure.name in fired) for measure in MEASURES if self.rounds]
        rows = [f"<tr><td>{number}<td>{each.hours:.3f}<td>{escape(each.fault)}"
                for number, each in enumerate(self.rounds, 1)]
        return "\n".join([
            '<!doctype html><html lang="en"><meta charset="utf-8"><title>Torc soak</title>',
            f"<style>{STYLE}</style><h1>Torc soak</h1><pre>{escape(self.summary())}</pre><main>", *charts,
            f"</main><h2>Findings</h2><pre>{escape(self.details()) or 'none'}</pre>",
            "<h2>Rounds</h2><table><tr><th>round<th>hours<th>fault", *rows, "</table></html>"])
