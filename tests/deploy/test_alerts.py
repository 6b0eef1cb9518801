"""The alert rules, evaluated by Prometheus's own promtool."""

import dataclasses
import json
import re

import yaml

from deployment import DEPLOY, run
from http_port import scrape
from torc_cluster import ROOT, wait_until

ALERTS = DEPLOY / "monitoring" / "alerts.yml"
(GROUP,) = yaml.safe_load(ALERTS.read_text())["groups"]
RULES = {rule["alert"]: rule for rule in GROUP["rules"]}
JOB = {}  # the labels of an alert, besides the job
NODE = {"instance": "a"}
MINUTES = 80  # of samples, one a minute
DAY = 86400
MIB = 2**20


def steady(value):
    return f"{value}+0x{MINUTES}"


def rising(per_minute):
    return f"0+{per_minute}x{MINUTES}"


def latencies(slow_of_1000):
    name = "redis_commands_latencies_usec_bucket"
    return {f'{name}{{cmd="get",le="8192"}}': rising(1000 - slow_of_1000),
            f'{name}{{cmd="get",le="16384"}}': rising(1000 - slow_of_1000),
            f'{name}{{cmd="get",le="32768"}}': rising(1000), f'{name}{{cmd="get",le="+Inf"}}': rising(1000)}


@dataclasses.dataclass
class Case:
    """With the series `bad` the alert fires at `minute`, and not two minutes before. With each of
    `harmless` in the place of some of them no alert fires."""

    minute: int
    labels: dict
    summary: str
    bad: dict
    harmless: list


ABSENT = "_"
# A Redis server in the same Prometheus has the metrics redis_*, and none of Torc.
REDIS = {"torc_node_info": ABSENT, "torc_view_epoch": ABSENT}
CASES = {
    "TorcNodeUnreachable": Case(
        3, NODE, "Prometheus cannot scrape a.", {"up": "1 " + steady(0), "torc_node_info": "1 stale"},
        [{"up": steady(1)}, {"up": "1 0 0 " + steady(1)}, REDIS]),
    "TorcNodeDown": Case(
        2, JOB, "Nodes down in JOB: 1.", {"torc_cluster_nodes_down": steady(1)},
        [{"torc_cluster_nodes_down": "1 1 " + steady(0)}]),
    "TorcNodeInTrouble": Case(
        3, {"address": "b:1", "kind": "slow"}, "Node b:1 of JOB is in trouble: slow.",
        {'torc_cluster_node_trouble{address="b:1",kind="slow"}': "_ _ 2 " + steady(3)},
        [{'torc_cluster_node_trouble{address="b:1",kind="slow"}': "2 stale"}]),
    "TorcNoLease": Case(
        1, NODE, "a has no lease and serves nothing.", {"torc_lease_remaining_seconds": steady(0)},
        [{"torc_lease_remaining_seconds": "0 " + steady(0.1)}]),
    "TorcSlotsUnserved": Case(
        1, JOB, "384 slots of JOB have no primary.", {"redis_cluster_slots_assigned": steady(16000)},
        [{"redis_cluster_slots_assigned": steady(16384)}, {"torc_view_epoch": steady(0)}, REDIS]),
    "TorcSlotsBelowCopies": Case(
        15, JOB, "7 slots of JOB have too few copies.", {"torc_cluster_slots_below_copies": steady(7)},
        [{"torc_cluster_slots_below_copies": "7+0x14 " + steady(0)}]),
    "TorcNoMemoryForCopies": Case(
        1, JOB, "Slots of JOB cannot move or get new copies: a node lacks 3MiB.",
        {"torc_cluster_memory_lacking_bytes": steady(3 * MIB)},
        [{"torc_cluster_memory_lacking_bytes": steady(0)}]),
    "TorcSlotsHeld": Case(
        6, NODE, "Requests wait for 2 slots at a.",
        {"torc_slots_held": steady(2), "torc_transactions_committed_total": steady(50)},
        [{"torc_slots_held": steady(0)}, {"torc_transactions_committed_total": rising(1)}]),
    "TorcViewsFlapping": Case(
        26, JOB, "The view of JOB keeps changing.",
        {"torc_view_epoch": rising(1), "torc_cluster_ring_changing": steady(0)},
        [{"torc_view_epoch": "0+1x9 " + steady(10)}, {"torc_cluster_ring_changing": steady(1)}]),
    "TorcMigrationStalled": Case(
        21, JOB, "90 slots of JOB wait to move, and none has for 20 minutes.",
        {"torc_cluster_slots_to_move": "0 " + steady(90)},
        [{"torc_cluster_slots_to_move": f"90-1x{MINUTES}"}, {"torc_cluster_slots_to_move": steady(0)}]),
    "TorcReplicationLag": Case(
        5, {**NODE, "replica": "b"}, "Replica b is 17MiB behind a.",
        {'torc_replication_lag_bytes{replica="b"}': steady(17 * MIB)},
        [{'torc_replication_lag_bytes{replica="b"}': steady(16 * MIB)}]),
    "TorcClockOff": Case(
        2, NODE, "The clock of a is 3s off the other nodes'.", {"torc_clock_offset_seconds": steady(-3)},
        [{"torc_clock_offset_seconds": steady(0.9)}, {"torc_clock_offset_seconds": "3 3 " + steady(0)}]),
    "TorcCopiesDiffer": Case(
        2, NODE, "A check found copies at a that differ from their primary.",
        {"torc_check_ranges_differing_total": "0 0 " + steady(1)},
        [{"torc_check_ranges_differing_total": "4 4 " + steady(0)}]),  # a restart
    "TorcDiskFailing": Case(
        3, NODE, "a cannot write to its disk.", {"torc_disk_failing": steady(1)},
        [{"torc_disk_failing": "1 " + steady(0)}]),
    "TorcDiskSlow": Case(
        6, NODE, "A sync at a takes 2s.",
        {"torc_disk_sync_seconds_total": rising(60), "torc_disk_syncs_total": rising(30),
         "torc_disk_busy_seconds": steady(1)},
        [{"torc_disk_syncs_total": rising(6000)},
         {"torc_disk_sync_seconds_total": steady(0), "torc_disk_syncs_total": steady(0)}]),
    "TorcFlashReadsFail": Case(
        2, NODE, "Reads of the flash file at a have failed.",
        {"torc_flash_failed_reads_total": "0 0 " + steady(1)},
        [{"torc_flash_failed_reads_total": "4 4 " + steady(0)}]),  # a restart
    "TorcFlashWriteFailed": Case(
        2, NODE, "a moves no more values to flash, because a write has failed.",
        {"torc_flash_write_failed": steady(1)}, [{"torc_flash_write_failed": steady(0)}]),
    "TorcFilesBehind": Case(
        5, JOB, "The files of JOB are older than its mode allows.",
        {"torc_cluster_persist_overdue_seconds": steady(60)},
        [{"torc_cluster_persist_overdue_seconds": "60 60 " + steady(0)}]),
    "TorcBackupOld": Case(  # the node restarts, and forgets the backup
        60 * 26 + 2, JOB, "The last backup of JOB is 1d 2h 1m 0s old.",
        {"torc_last_backup_timestamp_seconds": "0 60 " + steady(0)},
        [{"torc_last_backup_timestamp_seconds": steady(0)}]),
    "TorcLogLinesDropped": Case(
        3, NODE, "The reader of the log of a does not keep up.",
        {"torc_log_lines_dropped_total": "0 0 0 " + steady(9)},
        [{"torc_log_lines_dropped_total": steady(9)}]),
    "TorcFilesDamaged": Case(
        3, NODE, "Damaged or missing data files at a: 2.", {"torc_disk_damaged_files": "0 0 0 " + steady(2)},
        [{"torc_disk_damaged_files": steady(0)}]),
    "TorcRecoveryWaits": Case(
        2, JOB, "9 slots of JOB cannot be loaded.",
        {"torc_recovery_waiting_slots": steady(0), "torc_recovery_stuck_slots": steady(9)},
        [{"torc_recovery_waiting_slots": "5 " + steady(0), "torc_recovery_stuck_slots": steady(0)}]),
    "TorcWritesRefusedForMemory": Case(
        4, {**NODE, "err": "OOM"}, "a refuses writes for lack of memory.",
        {'redis_errors_total{err="OOM"}': rising(1)},
        [{'redis_errors_total{err="OOM"}': steady(9), 'redis_errors_total{err="ERR"}': rising(9)}, REDIS]),
    "TorcKeptKeysFillNode": Case(
        5, NODE, "Kept keys take 85% of their limit at a, in the node or in one slot.",
        {"torc_kept_ratio": steady(0.85)}, [{"torc_kept_ratio": steady(0.7)}]),
    "TorcKeptKeysFillTenant": Case(
        5, {"tenant": "t"}, "The tenant t of JOB uses 90% of its limit.",
        {'torc_tenant_bytes{tenant="t"}': steady(90), 'torc_tenant_limit_bytes{tenant="t"}': steady(100),
         'torc_tenant_kept{tenant="t"}': steady(1)},
        [{'torc_tenant_bytes{tenant="t"}': steady(70)}, {'torc_tenant_kept{tenant="t"}': steady(0)},
         {'torc_tenant_limit_bytes{tenant="t"}': steady(0)}]),
    "TorcTenantOverLimit": Case(
        8, {"tenant": "t"},
        "The tenant t of JOB uses 300% of its limit. Look for scripts that delete before they add.",
        {'torc_tenant_bytes{tenant="t"}': "0 0 0 0 0 0 " + steady(300),
         'torc_tenant_limit_bytes{tenant="t"}': steady(100), 'torc_tenant_kept{tenant="t"}': steady(1)},
        [{'torc_tenant_bytes{tenant="t"}': "120 120 120 120 " + steady(70)},
         {'torc_tenant_kept{tenant="t"}': steady(0)}]),
    "TorcQueuesEvicted": Case(
        3, NODE, "a has evicted lists or streams that have no expiry.",
        {"torc_evicted_queues_total": "0 0 0 " + steady(1)}, [{"torc_evicted_queues_total": steady(5)}]),
    "TorcClientsNearLimit": Case(
        5, NODE, "a uses 95% of its client connections.",
        {"redis_connected_clients": steady(95), "redis_max_clients": steady(100)},
        [{"redis_connected_clients": steady(90)}, REDIS]),
    "TorcWorkersBusy": Case(
        20, NODE, "The workers of a are busy for 90% of the time.",
        {"torc_workers_busy_seconds_total": rising(216), "torc_threads": steady(4)},
        [{"torc_threads": steady(5)}, {"torc_workers_busy_seconds_total": "0+216x10 " + steady(2160)}]),
    "TorcOverloaded": Case(
        4, NODE, "Commands at a wait for 100ms in the mean.",
        {"torc_command_wait_seconds_total": rising(6000), "redis_commands_processed_total": rising(40000),
         "torc_commands_from_peers_total": rising(20000)},
        [{"torc_commands_from_peers_total": rising(6000000)},
         {"torc_command_wait_seconds_total": rising(120), "redis_commands_processed_total": rising(2),
          "torc_commands_from_peers_total": steady(0)}]),
    "TorcSlowCommands": Case(
        11, NODE, "More than 1% of the commands at a take over 10 ms.",
        latencies(20), [latencies(5), REDIS]),
    "TorcHotKey": Case(
        10, NODE, "One key at a gets 60k commands a second.",
        {"torc_hottest_key_calls_per_second": steady(60000)},
        [{"torc_hottest_key_calls_per_second": steady(50000)}]),
    "TorcBigKey": Case(
        60, NODE, "One key at a uses 600MiB.", {"torc_biggest_key_bytes": steady(600 * MIB)},
        [{"torc_biggest_key_bytes": steady(512 * MIB)}]),
    "TorcCertificateExpiring": Case(
        10, NODE, "The certificate of a has less than 14 days left.",
        {"torc_tls_certificate_expiry_timestamp_seconds": steady(13 * DAY)},
        [{"torc_tls_certificate_expiry_timestamp_seconds": steady(15 * DAY)}]),
    "TorcAuthorityExpiring": Case(
        10, NODE, "A root or intermediate certificate of a has less than 14 days left.",
        {"torc_tls_authority_expiry_timestamp_seconds": steady(DAY)},
        [{"torc_tls_authority_expiry_timestamp_seconds": steady(15 * DAY)}]),
    "TorcReloadFailed": Case(
        5, NODE, "a could not reload its certificate or its cluster secret.",
        {"torc_tls_reload_failed": "1 1 1 " + steady(0), "torc_secret_reload_failed": "0 0 0 " + steady(1)},
        [{"torc_secret_reload_failed": steady(0)}]),
    "TorcBusOpen": Case(
        60, NODE, "a restricts its clients, but its bus port is open to anybody.",
        {"torc_bus_unprotected": steady(1)}, [{"torc_bus_unprotected": "1+0x50 " + steady(0)}]),
    "TorcSecretNotRequired": Case(
        60, NODE, "The bus port of a is open to anybody: secret-mode is still accept.",
        {"torc_secret_optional": steady(1)}, [{"torc_secret_optional": "1+0x50 " + steady(0)}]),
    "TorcFailedLogins": Case(
        13, NODE, "Logins keep failing at a.", {"redis_acl_access_denied_auth_total": rising(12)},
        [{"redis_acl_access_denied_auth_total": rising(5)}, REDIS]),
    "TorcRateLimited": Case(
        17, NODE, "Rate limits refuse 3 commands a second at a.",
        {"torc_rate_limited_commands_total": rising(180)},
        [{"torc_rate_limited_commands_total": rising(50)}]),
}


def input_series(job, series, namespace=None):
    """Of the node a, which also has what rules join with. Each case is a job: promtool is slow to begin."""
    target = f'job="{job}",instance="a"' + (f',namespace="{namespace}"' if namespace else "")
    found = []
    for name, values in {"torc_node_info": steady(1), "torc_view_epoch": steady(7), **series}.items():
        metric, _, labels = name.partition("{")
        found.append({"series": f'{metric}{{{target},{labels or "}"}', "values": values})
    return found


NONE_HAS_FIRED = [{"expr": 'count_over_time(ALERTS{alertstate="firing"}[1d])', "eval_time": f"{MINUTES}m",
                   "exp_samples": []}]


def evaluate(folder, **test):
    path = folder / "tests.yml"
    path.write_text(yaml.safe_dump({"rule_files": [str(ALERTS)], "evaluation_interval": "1m",
                                    "tests": [{"interval": "1m", **test}]}))
    assert "SUCCESS" in run(ROOT / "tools/promtool.sh", "test", "rules", path, limit=300)


def test_every_rule_fires_in_time_and_says_why(tmp_path):
    assert list(CASES) == list(RULES)
    series, checks = [], []
    for alert, case in CASES.items():
        series += input_series(alert, case.bad)
        expected = {"exp_labels": {"job": alert, **case.labels, **RULES[alert]["labels"]},
                    "exp_annotations": {"summary": case.summary.replace("JOB", alert)}}
        checks += [{"alertname": alert, "eval_time": f"{max(case.minute - 2, 0)}m", "exp_alerts": []},
                   {"alertname": alert, "eval_time": f"{case.minute}m", "exp_alerts": [expected]}]
    evaluate(tmp_path, input_series=series, alert_rule_test=checks)


def test_no_rule_fires_for_what_is_harmless(tmp_path):
    series = [each for alert, case in CASES.items() for number, harmless in enumerate(case.harmless)
              for each in input_series(f"{alert}-{number}", {**case.bad, **harmless})]
    evaluate(tmp_path, input_series=series, promql_expr_test=NONE_HAS_FIRED)


def test_a_cluster_of_the_same_job_in_another_namespace_changes_no_alert(tmp_path):
    """As when the chart is installed under one name in two namespaces."""
    series, checks = [], []
    for alert, case in CASES.items():
        series += input_series(alert, case.bad, "shop")
        for number, harmless in enumerate(case.harmless):
            series += input_series(alert, {**case.bad, **harmless}, f"other-{number}")
        labels = {"namespace": "shop", "job": alert, **case.labels, **RULES[alert]["labels"]}
        expected = {"exp_labels": labels,
                    "exp_annotations": {"summary": case.summary.replace("JOB", f"shop/{alert}")}}
        checks.append({"alertname": alert, "eval_time": f"{case.minute}m", "exp_alerts": [expected]})
    evaluate(tmp_path, input_series=series, alert_rule_test=checks)


def test_each_query_of_the_dashboard_selects_one_cluster():
    dashboard = json.loads((DEPLOY / "monitoring" / "grafana.json").read_text())
    assert "namespace" in [variable["name"] for variable in dashboard["templating"]["list"]]
    queries = [target["expr"] for panel in dashboard["panels"] for target in panel.get("targets", [])]
    selectors = re.findall(r"\b(?:torc|redis)_\w+(\{.*?\})?", " ".join(queries))
    assert selectors and all('namespace="$namespace", job="$job"' in selector for selector in selectors)


def test_the_disk_alerts_cover_the_state_directory(tmp_path):
    failing, seconds = "torc_state_directory_failing", "torc_state_directory_write_seconds"
    series = (input_series("full", {failing: steady(1)}) + input_series("slow", {seconds: steady(0.4)})
              + input_series("well", {failing: steady(0), seconds: steady(0.1)}))

    def fires(alert, job, summary):
        expected = {"exp_labels": {"job": job, **NODE, **RULES[alert]["labels"]},
                    "exp_annotations": {"summary": summary}}
        return {"alertname": alert, "eval_time": "6m", "exp_alerts": [expected]}

    evaluate(tmp_path, input_series=series,
             alert_rule_test=[fires("TorcDiskFailing", "full", "a cannot write to its disk."),
                              fires("TorcDiskSlow", "slow", "A sync at a takes 200ms.")])


def test_a_cluster_without_backups_or_with_a_new_one_has_no_old_backup(tmp_path):
    name = "torc_last_backup_timestamp_seconds"
    series = input_series("never", {name: steady(0)}) + input_series("new", {name: f"60 {20 * 3600}"})
    evaluate(tmp_path, input_series=series,
             alert_rule_test=[{"alertname": "TorcBackupOld", "eval_time": "27h", "exp_alerts": []}])


def test_flash_that_failed_before_the_first_scrape_or_for_good_fires(tmp_path):
    early = {"torc_flash_failed_reads_total": steady(8), "redis_uptime_in_seconds": rising(60)}
    series = input_series("early", early)
    series += input_series("given-up", {**early, "torc_flash_failed": steady(1)})

    def firing(time, *jobs):
        return {"expr": 'count by (job) (ALERTS{alertname="TorcFlashReadsFail"})', "eval_time": time,
                "exp_samples": [{"labels": f'{{job="{job}"}}', "value": 1} for job in jobs]}

    evaluate(tmp_path, input_series=series,
             promql_expr_test=[firing("1m", "early", "given-up"), firing("70m", "given-up")])


def test_a_real_node_has_the_series_of_the_cases(new_cluster):
    """With the same labels. Only a node with TLS has a certificate: see test_metrics.py."""
    node = new_cluster(2)[0]
    node.ask("no-such-command")
    wait_until(lambda: node.ask("TORC.TENANT", "SET", "t", "DB", 1) == b"OK")
    made = {(name.partition("{")[0], frozenset(re.findall(r'(\w+)="', name)))
            for case in CASES.values() for name in case.bad if name not in ("up", "torc_node_info")}
    made.remove(("torc_cluster_node_trouble", frozenset({"address", "kind"})))  # see test_ring_links.py
    made = {series for series in made if "_flash_" not in series[0]}  # see flash/test_seen.py
    made.remove(("torc_tls_authority_expiry_timestamp_seconds", frozenset()))
    made.remove(("torc_tls_certificate_expiry_timestamp_seconds", frozenset()))

    def has_all():
        for key in range(20):
            node.ask("SET", key, "value")
        return made <= {(sample.name, frozenset(sample.labels)) for sample in scrape(node).samples}

    wait_until(has_all)
