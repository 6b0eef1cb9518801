"""The findings that torc-ring status and the dashboard show, each as (kind, text and step)."""

import json
from typing import Any

from ring_tool import run_at
from torc_cluster import parse_info, wait_until

Findings = list[tuple[str, str]]


def _read(text: str) -> Findings:
    return [(each["kind"], f"{each['text']}. {each['step']}") for each in json.loads(text)["findings"]]


def of_status(server: str, *options: Any) -> Findings:
    return _read(run_at(server, *options, "status", "--json")[1])


def of_dashboard(figures: bytes) -> Findings:
    """From the body of /dashboard/figures."""
    return _read(parse_info(figures)["diagnosis"])


def wait_first(ask: Any, kind: str) -> str:
    """Waits until the first finding of ask() has this kind, and returns its text."""
    seen: Findings = []

    def is_first() -> bool:
        seen[:] = ask()
        return bool(seen) and seen[0][0] == kind

    try:
        wait_until(is_first, 40)
    except AssertionError as error:
        raise AssertionError(f"the first finding is not '{kind}': {seen}") from error
    return seen[0][1]
