"""The compose file and the Helm chart, by their schemas. The files trial_*.py run them."""

import json
import os
import subprocess
from hashlib import sha256

import jsonschema
import pytest
import yaml

from deployment import DEPLOY, Chart, compose_services, dockerfile, options_of, run
from torc_cluster import NODE, ROOT, wait_until

CHART = DEPLOY / "helm" / "torc"


@pytest.fixture(params=["default", "full"])
def chart(request):
    return Chart(request.param)


def schema_faults(objects):
    return run("node", ROOT / "tests/deploy/check_schemas.js", input=json.dumps(objects),
               env=dict(os.environ, NODE_PATH=str(ROOT / "tests/clients/node_modules")))


def as_options(words):
    options = dict(word.split("=", 1) for word in words)
    assert options.keys() <= options_of(NODE)
    return options


def test_the_rendered_chart_is_current():
    run(ROOT / "tools/render_chart.sh", "--check", limit=600)


def test_the_objects_fit_their_schemas(chart):
    assert schema_faults(chart.objects) == ""


def test_the_schemas_find_a_wrong_type_and_a_misspelt_field():
    chart = Chart("default")
    chart.container["readynessProbe"] = {}
    chart.pod["terminationGracePeriodSeconds"] = "long"
    faults = schema_faults(chart.objects)
    assert "readynessProbe is unknown" in faults and "terminationGracePeriodSeconds must be" in faults


def test_services_budget_and_spread_select_the_pods(chart):
    (budget,) = chart.all("PodDisruptionBudget")
    selectors = [budget["spec"]["selector"]["matchLabels"]]
    selectors += [rule["labelSelector"]["matchLabels"] for rule in chart.pod["topologySpreadConstraints"]]
    for service in chart.all("Service"):
        selectors.append(service["spec"]["selector"])
        assert all(chart.ports[port["targetPort"]] == port["port"] for port in service["spec"]["ports"])
    assert selectors == [chart.template["metadata"]["labels"]] * 6
    headless = chart.named("Service", chart.stateful_set["spec"]["serviceName"])
    assert headless["spec"]["publishNotReadyAddresses"]


def test_the_network_policy_keeps_the_bus_to_the_pods(chart):
    policy = chart.all("NetworkPolicy")[0]["spec"]
    pods = {"matchLabels": chart.template["metadata"]["labels"]}
    own, *others = policy["ingress"]
    assert policy["podSelector"] == pods and own == {"from": [{"podSelector": pods}]}
    for_clients = [port for name, port in chart.ports.items() if name not in ("admin", "bus", "gossip")]
    assert [[port["port"] for port in rule["ports"]] for rule in others] == [
        for_clients, [chart.ports["admin"]]]


def test_the_network_policy_admits_everyone_or_those_that_are_named():
    def peers(name):
        rules = Chart(name).all("NetworkPolicy")[0]["spec"]["ingress"][1:]
        return [[list(peer) for peer in rule.get("from", [])] for rule in rules]

    assert peers("default") == [[], []]
    assert peers("full") == [[["podSelector"], ["podSelector"]], [["namespaceSelector"], ["podSelector"]]]


def test_with_ipv6_a_pod_listens_on_every_address():
    """test_addresses.py runs such nodes."""
    assert as_options(Chart("full").arguments(0, ""))["--bind"] == "::"


def test_prometheus_scrapes_each_pod_once():
    chart = Chart("full")
    monitor = chart.all("ServiceMonitor")[0]["spec"]
    (service,) = [each for each in chart.all("Service")
                  if monitor["selector"]["matchLabels"].items() <= each["metadata"]["labels"].items()]
    assert monitor["endpoints"][0]["port"] in [port["name"] for port in service["spec"]["ports"]]


def test_a_pod_finds_the_others_its_files_and_time_to_stop(chart):
    options = as_options(chart.arguments(0, "east"))
    hosts = [chart.host(index) for index in range(chart.stateful_set["spec"]["replicas"])]
    assert options["--join"].split(",") == [f"{host}:{chart.ports['client']}" for host in hosts]
    assert (options["--announce"], options["--zone"]) == (hosts[0], "east")
    assert {value for value in options.values() if value.startswith("/")} == chart.secret_files().keys()
    wait_s = sum(map(int, chart.container["lifecycle"]["preStop"]["exec"]["command"][-2:]))
    assert chart.pod["terminationGracePeriodSeconds"] > wait_s + int(options["--leave-timeout"])
    assert dict(dockerfile())["USER"] == "{runAsUser}:{runAsGroup}".format(**chart.pod["securityContext"])


def test_volumes_are_kept_also_if_the_chart_does_not_know_of_persistence():
    def persistence(name):
        chart = Chart(name)
        return (as_options(chart.arguments(0, "")).get("--persist"),
                chart.stateful_set["spec"]["persistentVolumeClaimRetentionPolicy"]["whenScaled"])

    assert persistence("default") == (None, "Retain")
    assert persistence("full") == ("everysec", "Retain")


def test_clients_get_the_address_of_a_pod_unless_they_use_tls():
    assert as_options(Chart("default").arguments(2, ""))["--announce-client-ip"] == "10.0.0.2"
    assert "--announce-client-ip" not in as_options(Chart("full").arguments(2, ""))


def test_the_pods_may_only_read_their_number_and_addresses():
    chart = Chart("default")
    assert chart.named("Role", chart.pod["serviceAccountName"])["rules"] == [
        {"apiGroups": ["apps"], "resources": ["statefulsets/scale"], "resourceNames": ["cache-torc"],
         "verbs": ["get"]},
        {"apiGroups": [""], "resources": ["endpoints"], "resourceNames": ["cache-torc-nodes"],
         "verbs": ["get"]}]
    without = Chart("full")
    assert not without.all("Role") and without.pod["automountServiceAccountToken"] is False


def test_no_service_and_no_budget_counts_the_health_pod(chart):
    (deployment,) = chart.all("Deployment")
    labels = deployment["spec"]["template"]["metadata"]["labels"]
    assert not chart.template["metadata"]["labels"].items() <= labels.items()


def test_options_reach_the_node_as_they_were_written():
    assert Chart("full").arguments(0, "")[-5:] == [
        '--cluster-name=a"$(POD_NAME)', "--latency-tracking=no", "--replica-reads=yes",
        "--tracking-table-max-keys=2000000", "--weight=1.5"]


def test_backups_are_off_by_default_and_their_pod_reaches_the_nodes():
    assert Chart("default").all("CronJob") == []
    chart = Chart("full")
    template = chart.all("CronJob")[0]["spec"]["jobTemplate"]["spec"]["template"]
    labels = template["metadata"]["labels"]
    assert not chart.template["metadata"]["labels"].items() <= labels.items()
    clients = chart.all("NetworkPolicy")[0]["spec"]["ingress"][1]["from"]
    assert {"podSelector": {"matchLabels": labels}} in clients
    _, folder, count, *options = template["spec"]["containers"][0]["command"]
    assert (folder, count) == ("/backups", "3")
    sources = template["spec"]["volumes"][1]["projected"]["sources"]
    assert {word.split("=")[1] for word in options if "=/" in word} == {
        f"/etc/torc/secrets/{item['path']}" for source in sources for item in source["secret"]["items"]}


def test_a_node_sets_the_tenants_of_the_values(new_cluster, tmp_path):
    chart = Chart("full")
    name, key = chart.secret_files()[as_options(chart.arguments(0, ""))["--config"]]
    lines = chart.named("ConfigMap", name)["data"][key]
    assert chart.template["metadata"]["annotations"]["checksum/tenants"] == sha256(lines.encode()).hexdigest()
    (tmp_path / key).write_text(lines)
    node = new_cluster(1, ["--config", tmp_path / key])[0]
    wait_until(lambda: len(node.ask("TORC.TENANT", "LIST")) == 2)
    pages, sessions = (each[1:10:2] for each in node.ask("TORC.TENANT", "LIST"))
    assert pages[:3] == [b"pages", 1, []]
    assert sessions == [b"sessions", 0, [b"session:", b"{a}$(b)#"], b"never", 1 << 20]


@pytest.mark.parametrize("values", [
    {"tenants": {"a": {"limit": "1gb"}}}, {"tenants": {"a": {"db": 0, "evict": "never"}}},
    {"tenants": {"a": {"prefixes": ["a b"]}}}, {"tenants": {"a": {"db": 0, "limit": "1 gb"}}},
    {"replicas": -1}, {"replicaCount": 3}, {"options": {"port": 6379}}, {"options": {"--copies": 3}},
    {"tls": {"clients": "yes"}}, {"persist": True}, {"options": {"persist": "always"}},
    {"options": {"memcached-port": 11211}}, {"memcachedUser": "$(POD_NAME)"}, {"backup": {"keep": 0}},
    {"podSecurityContext": {"runAsUser": "torc"}}, {"podSecurityContext": {"fsGroup": -1}},
], ids=str)
def test_wrong_values_are_refused(values):
    with pytest.raises(jsonschema.ValidationError):
        jsonschema.validate(values, json.loads((CHART / "values.schema.json").read_text()))


def test_the_compose_file_fits_its_schema_and_the_node():
    run("docker-compose", "-f", DEPLOY / "compose.yaml", "config", "--quiet")
    nodes = {name: each for name, each in compose_services().items() if "ports" in each}
    assert len(nodes) == 3
    for name, service in nodes.items():
        options = as_options(service["entrypoint"][1:] + service["command"])
        assert options["--join"].split(",") == [f"{each}:7001" for each in nodes]
        assert options["--announce"] == name and f"{name}:{options['--state-dir']}" in service["volumes"]


def test_the_nodes_of_the_chart_and_the_compose_file_evict(chart, new_cluster, tmp_path):
    """Only these two options have a say in the policy."""
    service = compose_services()["torc-1"]
    for words in chart.arguments(0, ""), service["entrypoint"][1:] + service["command"]:
        options = as_options(words)
        chosen = ["--eviction", options["--eviction"]] if "--eviction" in options else []
        if "--config" in options:
            name, key = chart.secret_files()[options["--config"]]
            (tmp_path / key).write_text(chart.named("ConfigMap", name)["data"][key])
            chosen += ["--config", tmp_path / key]
        assert new_cluster(1, chosen)[0].ask("CONFIG", "GET", "eviction")[1] == b"s3fifo"


def test_chart_and_compose_file_name_this_version():
    version = run(NODE, "--version").split()[1]
    assert yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"] == version
    assert {service["image"] for service in compose_services().values()} == {f"torc:{version}"}


def test_the_probe_fails_with_the_reason_unless_the_node_answers_200(new_cluster):
    port = str(new_cluster(1)[0].http_port)
    assert run(DEPLOY / "torc-probe", "/healthz", port) == "ok\n"
    done = subprocess.run([DEPLOY / "torc-probe", "/safe-to-stop", port], capture_output=True, check=False)
    assert done.returncode == 1 and b"no other node" in done.stdout
