"""Run the last step of the demo again, and draw its output as the picture in the README.

Run: make recording
"""

import subprocess
import sys
import time
from collections.abc import Sequence
from html import escape
from pathlib import Path

from figures import machine, warn_if_busy

PICTURE = Path(__file__).parents[1] / "docs" / "pictures" / "demo.svg"
_CHARACTER_WIDTH, _LINE_HEIGHT, _MARGIN = 8.5, 19, 16  # pixels
# Each line lights up at its time. All can be read before that, and in a viewer without animations.
_STYLE = """
text { font: 14px ui-monospace, Menlo, Consolas, "DejaVu Sans Mono", monospace; fill: #e6edf3; white-space: pre; }
.cut { fill: #ff7b72; }
.result { fill: #7ee787; font-weight: bold; }
@media (prefers-reduced-motion: no-preference) { text { animation: appear 0.2s backwards; } }
@keyframes appear { from { opacity: 0.55; } }
"""
Line = tuple[float, str]  # when it was printed, and its text


def record() -> list[Line]:
    """Run the demo of a failover, and return each line of its output with the time at which it was printed.

    The times are in seconds of the monotonic clock. Exits with an error if the demo fails.
    """
    with subprocess.Popen([sys.executable, "-u", "-m", "demo.failover"], stdout=subprocess.PIPE, text=True) as demo:
        lines = [(time.monotonic(), line.rstrip()) for line in demo.stdout or ()]
    if demo.returncode:
        sys.exit("recording: the demo has failed, so the picture was not changed")
    return lines


def choose_class(text: str) -> str:
    """Return the CSS class for a line of the demo: ``cut`` for the outage, ``result`` for the outcome, or ``plain``."""
    if text.startswith("---") or text.endswith("none"):
        return "cut"
    return "result" if text.startswith("Writes") or text.endswith("missing.") else "plain"


def draw(lines: Sequence[Line], description: str) -> str:
    """Return an SVG picture of a terminal in which each of these lines lights up at the time that it was printed.

    ``description`` becomes the picture's element ``desc``.
    """
    width = round(max(len(text) for _time, text in lines) * _CHARACTER_WIDTH) + 2 * _MARGIN
    height = len(lines) * _LINE_HEIGHT + 2 * _MARGIN
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}">',
        f"<desc>{escape(description)}</desc>",
        f"<style>{_STYLE}</style>",
        '<rect width="100%" height="100%" rx="8" fill="#161b22"/>',
    ]
    for number, (printed, text) in enumerate(lines, 1):
        place = f'x="{_MARGIN}" y="{_MARGIN + number * _LINE_HEIGHT - 5}"'
        delay = f"animation-delay: {printed - lines[0][0]:.1f}s"
        parts.append(f'<text {place} class="{choose_class(text)}" style="{delay}">{escape(text)}</text>')
    return "\n".join([*parts, "</svg>", ""])


def main() -> None:
    """Run the demo of a failover in the lab, and write its output as a picture to ``docs/pictures/demo.svg``."""
    warn_if_busy()
    PICTURE.write_text(draw(record(), f"A run of make demo. {machine()}"))


if __name__ == "__main__":
    main()
