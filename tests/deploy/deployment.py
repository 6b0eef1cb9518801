"""The files under deploy/, read as the tools that use them would read them."""

import re
import subprocess

import yaml

from torc_cluster import PATIENCE, ROOT

DEPLOY = ROOT / "deploy"


def run(*command, limit=120, **options):
    """What the command prints. It must succeed."""
    options.setdefault("input", "")
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True,
                          timeout=limit * PATIENCE, check=False, **options)
    assert done.returncode == 0, f"{command}:\n{done.stdout[-3000:]}\n{done.stderr[-3000:]}"
    return done.stdout


def options_of(program):
    """Every long option that --help names above its examples."""
    usage = run(program, "--help").split("Examples:")[0]
    return set(re.findall(r"(?<= )--[a-z][a-z-]*", usage)) - {"--name"}


def commands_in(page, heading):
    """The indented lines in a section of the manual, as a script."""
    section = (ROOT / "docs" / page).read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return "\n".join(re.findall(r"^    (.*)", section, re.MULTILINE))


def dockerfile():
    """[(instruction, its text)]"""
    text = re.sub(r"(?m)^#.*\n|\\\n", "", (DEPLOY / "Dockerfile").read_text())
    return [tuple(line.split(" ", 1)) for line in text.splitlines() if line]


def compose_services():
    return yaml.safe_load((DEPLOY / "compose.yaml").read_text().replace("$$", "$"))["services"]


class Chart:
    """The objects that tools/render_chart.sh has rendered from one file of values."""

    def __init__(self, name):
        text = (ROOT / f"tests/deploy/chart/{name}.rendered.yaml").read_text()
        self.objects = list(filter(None, yaml.safe_load_all(text)))
        (self.stateful_set,) = self.all("StatefulSet")
        self.template = self.stateful_set["spec"]["template"]
        self.pod = self.template["spec"]
        (self.container,) = self.pod["containers"]
        self.ports = {port["name"]: port["containerPort"] for port in self.container["ports"]}

    def all(self, kind):
        return [each for each in self.objects if each["kind"] == kind]

    def named(self, kind, name):
        (found,) = [each for each in self.all(kind) if each["metadata"]["name"] == name]
        return found

    def pod_name(self, index):
        return f"{self.stateful_set['metadata']['name']}-{index}"

    def host(self, index):
        """The name that Kubernetes gives a pod in DNS."""
        return ".".join([self.pod_name(index), self.stateful_set["spec"]["serviceName"],
                         self.stateful_set["metadata"]["namespace"], "svc.cluster.local"])

    def arguments(self, index, zone):
        """Of one pod, with its variables expanded."""
        fields = {"metadata.name": self.pod_name(index), "status.podIP": f"10.0.0.{index}",
                  "metadata.labels['topology.kubernetes.io/zone']": zone}
        values = {"$$": "$"}
        for variable in self.container["env"]:
            ((kind, source),) = variable["valueFrom"].items()
            values[f"$({variable['name']})"] = (
                fields[source["fieldPath"]] if kind == "fieldRef"
                else self.named("ConfigMap", source["name"])["data"][source["key"]])
        return [re.sub(r"\$\$|\$\(\w+\)", lambda match: values[match[0]], word)
                for word in self.container["args"]]

    def secret_files(self):
        """{path in the container: (name of the Secret or ConfigMap, key)}"""
        (volume,) = self.pod["volumes"]
        (mount,) = [each for each in self.container["volumeMounts"] if each["name"] == volume["name"]]
        return {f"{mount['mountPath']}/{item['path']}": (source["name"], item["key"])
                for each in volume["projected"]["sources"] for source in each.values()
                for item in source["items"]}
