"""What helm does with the chart at an upgrade, beside a stand-in for the API server that knows only pods."""

import http.server
import json
import os
import re
import shutil
import subprocess
import threading

import pytest
import yaml

from deployment import DEPLOY, Chart, run
from torc_cluster import PATIENCE, ROOT

CHART = DEPLOY / "helm/torc"
AS_UPGRADE = ["template", "--is-upgrade", "--dry-run=server", "--kube-version=1.35.0"]
# As Argo CD renders a chart.
AS_ON_OPENSHIFT = ["template", "--kube-version=1.35.0", "--api-versions=security.openshift.io/v1"]
CONTEXT_WITHOUT_IDS = {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}
KINDS = {"v1": ["Pod", "Secret", "Service", "ConfigMap", "ServiceAccount"],
         "apps/v1": ["StatefulSet", "Deployment"], "rbac.authorization.k8s.io/v1": ["Role", "RoleBinding"],
         "policy/v1": ["PodDisruptionBudget"], "networking.k8s.io/v1": ["NetworkPolicy"],
         "batch/v1": ["CronJob"]}
DISCOVERY = {
    "/version": {"major": "1", "minor": "35", "gitVersion": "v1.35.0"},
    "/api": {"kind": "APIVersions", "versions": ["v1"]},
    "/apis": {"kind": "APIGroupList", "apiVersion": "v1", "groups": [
        {"name": group.removesuffix("/v1"), "versions": [{"groupVersion": group, "version": "v1"}]}
        for group in KINDS if group != "v1"]},
    **{"/api/v1" if group == "v1" else f"/apis/{group}": {
        "kind": "APIResourceList", "groupVersion": group, "resources": [
            {"name": kind.lower() + "s", "kind": kind, "namespaced": True, "verbs": ["get"]}
            for kind in kinds]}
       for group, kinds in KINDS.items()},
}


def pod(state):
    conditions = [{"type": "Ready", "status": str(state != "down")},
                  {"type": "Initialized", "status": "True"}]
    return {"apiVersion": "v1", "kind": "Pod",
            "metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"} if state == "stopping" else {},
            "status": {} if state == "pending" else {"conditions": conditions}}


class Api(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        found = self.server.objects.get(self.path.partition("?")[0])
        self.send_response(200 if found else 404)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(found).encode() if found else b"")

    def log_message(self, *_):
        pass


@pytest.fixture(scope="module")
def helm():
    run(ROOT / "tools/render_chart.sh", "--check", limit=600)  # fetches helm
    program = shutil.which("helm", path=f"{os.environ['PATH']}:{ROOT}/build-helm/bin")
    assert program is not None, "Debian has no helm; install it, or micromamba"
    return program


@pytest.fixture
def upgrade(helm, tmp_path):
    """upgrade("up down up", ARGUMENT...) renders an upgrade while the pods are in these states."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Api) as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        (tmp_path / "config").write_text(yaml.safe_dump({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {"server": f"http://127.0.0.1:{server.server_port}"}}],
            "contexts": [{"name": "test", "context": {"cluster": "test"}}]}))

        def render(states, *arguments, verb=AS_UPGRADE, chart=CHART):
            server.objects = DISCOVERY | {
                f"/api/v1/namespaces/shop/pods/cache-torc-{index}": pod(state)
                for index, state in enumerate(states.split()) if state != "missing"}
            return subprocess.run(
                [helm, *verb, "cache", chart, "--namespace=shop",
                 "--disable-openapi-validation", "--set=image.repository=torc", *arguments],
                env={"HOME": str(tmp_path), "KUBECONFIG": str(tmp_path / "config")},
                capture_output=True, text=True, timeout=60 * PATIENCE, check=False)

        yield render
        server.shutdown()


@pytest.mark.parametrize("states, named", [
    ("down up up", 0), ("up stopping up", 1), ("missing up down", 0), ("up pending up", 1)])
def test_an_upgrade_that_could_stop_a_second_node_is_refused(upgrade, states, named):
    done = upgrade(states)
    assert done.returncode != 0 and f"not ready: cache-torc-{named}. " in done.stderr, done.stderr


@pytest.mark.parametrize("states, values", [
    ("up up up", "replicas=3"), ("up up up", "replicas=5"), ("up up up down", "replicas=3"),
    ("up up down", "replicas=3"), ("down down down", "replicas=3"),
    ("down up up", "upgrade.whilePodsAreDown=true"),
    ("up up up", "upgrade=null,networkPolicy=null,ipv6=null"),
    ("up up up", "replicas=0")])
def test_other_upgrades_go_ahead(upgrade, states, values):
    done = upgrade(states, f"--set={values}")
    assert done.returncode == 0, done.stderr


def test_the_values_of_the_released_chart_get_the_new_defaults(upgrade):
    """helm upgrade --reuse-values takes no value from the new chart."""
    def objects(*arguments):
        return [each for each in yaml.safe_load_all(upgrade("up up up", *arguments).stdout)
                if each["kind"] != "Secret"]

    without_new = objects("--set=announce=null,rbac=null,healthPod=null,shutdown.removeSeconds=null",
                          "--set=flash=null,backup=null,service.preferSameZone=null,podSecurityContext=null")
    assert without_new == objects() != []


def security_contexts(rendered):
    specs = {each["kind"]: each.get("spec") for each in yaml.safe_load_all(rendered)}
    return [spec["template"]["spec"]["securityContext"]
            for spec in (specs["StatefulSet"], specs["Deployment"], specs["CronJob"]["jobTemplate"]["spec"])]


@pytest.mark.parametrize("on_openshift", [False, True])
@pytest.mark.parametrize("reuses_values", [False, True])
@pytest.mark.parametrize("given", [
    {}, {"runAsUser": None, "runAsGroup": None, "fsGroup": None}, {"runAsGroup": None},
    {"runAsUser": 1000660000, "runAsGroup": 0, "fsGroup": 2000},
    {"fsGroup": 10001, "fsGroupChangePolicy": "OnRootMismatch"},
], ids=["defaults", "drop-all", "drop-one", "replace", "add"])
def test_each_id_of_the_pods_is_replaced_or_dropped(upgrade, tmp_path, given, reuses_values, on_openshift):
    chart = shutil.copytree(CHART, tmp_path / "torc")
    if reuses_values:  # of a release that had no podSecurityContext
        defaults = yaml.safe_load((chart / "values.yaml").read_text())
        del defaults["podSecurityContext"]
        (chart / "values.yaml").write_text(yaml.safe_dump(defaults))
    values = {"backup": {"enabled": True, "existingClaim": "own"}}
    if given:
        values["podSecurityContext"] = given
    (tmp_path / "own.yaml").write_text(yaml.safe_dump(values))
    done = upgrade("up up up", "--values", tmp_path / "own.yaml", chart=chart,
                   verb=AS_ON_OPENSHIFT if on_openshift else AS_UPGRADE)
    assert done.returncode == 0, done.stderr
    ids = {} if on_openshift else {"runAsUser": 10001, "runAsGroup": 10001, "fsGroup": 10001}
    wanted = CONTEXT_WITHOUT_IDS | ids | given
    assert security_contexts(done.stdout) == 3 * [{field: value for field, value in wanted.items()
                                                   if value is not None}]


@pytest.mark.parametrize("given", [{}, {"runAsUser": None, "runAsGroup": None, "fsGroup": None}],
                         ids=["defaults", "drop-all"])
def test_a_subchart_on_openshift_has_no_ids(upgrade, tmp_path, given):
    """Some versions of helm lose a null in the values of a parent chart."""
    parent = tmp_path / "parent"
    shutil.copytree(CHART, parent / "charts/torc")
    (parent / "Chart.yaml").write_text("{apiVersion: v2, name: shop, version: 1.0.0}")
    (parent / "values.yaml").write_text(yaml.safe_dump({"torc": {
        "image": {"repository": "torc"}, "backup": {"enabled": True, "existingClaim": "own"},
        "podSecurityContext": given}}))
    done = upgrade("", chart=parent, verb=AS_ON_OPENSHIFT)
    assert done.returncode == 0, done.stderr
    assert security_contexts(done.stdout) == 3 * [CONTEXT_WITHOUT_IDS]


@pytest.mark.parametrize("values, threads", [
    ("replicas=3", ["1"]), ("resources.requests.cpu=2500m", ["3"]), ("resources.requests.cpu=3000m", ["3"]),
    ("resources.requests.cpu=4", ["4"]), ("resources.requests.cpu=1.5", ["2"]),
    ("resources.requests.cpu=40", ["16"]), ("options.threads=6", ["6"]), ("resources.limits.cpu=2", []),
    ("resources=null", [])])
def test_without_a_cpu_limit_the_workers_follow_the_request(upgrade, values, threads):
    done = upgrade("up up up", f"--set={values}")
    assert done.returncode == 0 and re.findall(r"--threads=(\d+)", done.stdout) == threads, done.stderr


@pytest.mark.parametrize("values, prefers", [
    ("replicas=3", False), ("options.replica-reads=yes", True), ("options.replica-reads=no", False),
    ("service.preferSameZone=true", True), ("options.replica-reads=yes,service.preferSameZone=false", False)])
def test_clients_stay_in_their_zone_only_where_that_saves_traffic(upgrade, values, prefers):
    done = upgrade("up up up", f"--set={values}")
    assert done.returncode == 0 and ("trafficDistribution" in done.stdout) == prefers, done.stderr


@pytest.mark.parametrize("values, missing", [
    ("replicas=3", "backup.existingClaim"),
    ("backup.existingClaim=own,auth.usersSecret=users", "backup.existingSecret")])
def test_a_backup_that_could_not_work_is_refused(upgrade, values, missing):
    done = upgrade("up up up", f"--set=backup.enabled=true,{values}")
    assert done.returncode != 0 and f"set {missing}" in done.stderr


@pytest.mark.parametrize("class_name, kind", [("", "emptyDir"), ("nvme", "ephemeral")])
def test_flash_gets_a_volume_that_holds_its_file(upgrade, class_name, kind):
    done = upgrade("up up up", f"--set=flash.size=10Gi,flash.writeRate=12Mi,flash.className={class_name}")
    assert done.returncode == 0, done.stderr
    (pod,) = [each["spec"]["template"]["spec"] for each in yaml.safe_load_all(done.stdout)
              if each["kind"] == "StatefulSet"]
    (node,) = pod["containers"]
    assert [word for word in node["args"] if "flash" in word] == [
        "--flash-dir=/var/cache/torc", f"--flash-size={9 << 30}", "--flash-write-rate=12Mi"]
    assert {"name": "flash", "mountPath": "/var/cache/torc"} in node["volumeMounts"]
    assert "10Gi" in str(pod["volumes"][0][kind])
    storage = {"ephemeral-storage": "10Gi"} if kind == "emptyDir" else {}
    assert node["resources"]["requests"] == {"cpu": "500m", "memory": "1Gi"} | storage


def test_a_kept_flash_volume_is_a_claim_of_the_stateful_set(upgrade):
    done = upgrade("up up up", "--set=flash.size=10Gi,flash.className=nvme,flash.keep=true")
    assert done.returncode == 0, done.stderr
    (spec,) = [each["spec"] for each in yaml.safe_load_all(done.stdout) if each["kind"] == "StatefulSet"]
    claims = {claim["metadata"]["name"]: claim["spec"] for claim in spec["volumeClaimTemplates"]}
    assert claims["flash"]["storageClassName"] == "nvme"
    assert claims["flash"]["resources"] == {"requests": {"storage": "10Gi"}}
    assert "flash" not in [volume["name"] for volume in spec["template"]["spec"]["volumes"]]


def test_flash_is_refused_with_persistence(upgrade):
    done = upgrade("up up up", "--set=flash.size=10Gi,persist=everysec")
    assert done.returncode != 0 and "cannot be used with persist" in done.stderr


@pytest.mark.parametrize("persist, size, memory, warns", [
    ("everysec", "1Gi", "256Mi", False), ("everysec", "2Gi", "8Gi", True), ("always", "1Gi", "1Gi", True),
    ("always", "4G", "1Gi", True), ("always", "0.5Ti", "128Gi", False), ("", "1Gi", "8Gi", False)])
def test_the_notes_warn_of_a_volume_that_is_too_small(upgrade, persist, size, memory, warns):
    done = upgrade("", f"--set=persist={persist},storage.size={size},resources.limits.memory={memory}",
                   verb=["install", "--dry-run=client"])
    assert "NOTES:" in done.stdout and ("Warning: storage.size" in done.stdout) == warns, done.stderr


def test_the_fields_that_kubernetes_cannot_change_are_those_of_the_released_chart():
    released = (ROOT / "tools/released_commits.txt").read_text().split()[-1]
    text = run("git", "-C", ROOT, "show", f"{released}:tests/deploy/chart/default.rendered.yaml")
    (old,) = [each for each in yaml.safe_load_all(text) if each and each["kind"] == "StatefulSet"]
    for field in ("serviceName", "selector", "podManagementPolicy", "volumeClaimTemplates"):
        assert Chart("default").stateful_set["spec"][field] == old["spec"][field]
