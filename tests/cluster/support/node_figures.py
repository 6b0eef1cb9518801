"""Reads a node's counters from INFO, and the lines of MONITOR."""

import contextlib
import re

from torc_cluster import Raw, parse_info


def command_figures(node, section="commandstats", prefix="cmdstat_"):
    """name -> {figure: number}"""
    lines = parse_info(node.ask("INFO", section)).items()
    return {name.removeprefix(prefix): {key: float(value) for key, value in
                                        (figure.split("=") for figure in figures.split(","))}
            for name, figures in lines}


def errors(node):
    return {name: int(figures["count"])
            for name, figures in command_figures(node, "errorstats", "errorstat_").items()}


def reset(cluster):
    for node in cluster.nodes:
        assert node.ask("CONFIG", "RESETSTAT") == b"OK"


def counter(node, name):
    return int(parse_info(node.ask("INFO", "everything"))[name])


@contextlib.contextmanager
def monitor(port):
    with Raw(port) as raw:
        assert raw.command("MONITOR") == b"OK"
        yield raw


def next_line(raw):
    """(database, address, command)"""
    return re.fullmatch(r"\d{10}\.\d{6} \[(\d+) (\S+)\] (.*)", raw.reply().decode("ascii")).groups()
