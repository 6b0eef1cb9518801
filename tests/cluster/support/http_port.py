"""Reads the HTTP port of a node."""

import urllib.request

from prometheus_client.parser import text_string_to_metric_families

from torc_cluster import PATIENCE, encode


def fetch(node, path):
    with urllib.request.urlopen(f"http://127.0.0.1:{node.http_port}{path}", timeout=10 * PATIENCE) as answer:
        return answer.read().decode()


class Metrics:
    """A page of metrics, as Prometheus's own Python client parses it."""

    def __init__(self, text):
        self.families = list(text_string_to_metric_families(text))
        self.samples = [sample for family in self.families for sample in family.samples]
        self.names = {item.name for item in self.families + self.samples}

    def all(self, name, **labels):
        return [sample for sample in self.samples
                if sample.name == name and labels.items() <= sample.labels.items()]

    def value(self, name, **labels):
        (sample,) = self.all(name, **labels)
        return sample.value


def scrape(node):
    return Metrics(fetch(node, "/metrics"))


def repeat(node, count, *words):
    """Sends a command many times. Returns the bytes of all requests."""
    requests = encode(*words) * count
    with node.raw() as raw:
        raw.send(requests)
        for _ in range(count):
            raw.reply()
    return len(requests)
