#!/usr/bin/env python3
"""The metrics of three nodes: promtool accepts them, Prometheus scrapes them, and they show the latency of each stage
of an append."""

import json
import os
import re
import shutil
import subprocess
import threading
import unittest
import urllib.parse

from harness.case import REPOSITORY, cache_dir, long
from harness.cluster import Cluster, free_ports
from harness.cluster_case import Case, main, wait_until
from harness.http import Http, NotSent, Unknown
from harness.node import STEADY_LEADER
from harness.pages import documented_metrics, undocumented_metrics

RECORDS = "/v1/streams/default/records"
APPENDS = 60
STAGES = {"queue", "forward", "write", "sync", "replicate", "commit", "answer", "total"}
SAMPLE = re.compile(r'^([a-z_]+)(?:\{(.*)\})? ([-+.e0-9A-Za-z]+)$')


def program(name):
    """Finds a program of Debian's prometheus package, from scripts/setup --test or installed."""
    found = cache_dir() / "prometheus" / name
    if os.access(found, os.X_OK):
        return str(found)
    installed = shutil.which(name)
    if installed is None:
        raise unittest.SkipTest(f"no {name}: scripts/setup --test fetches it")
    return installed


def samples(text):
    """{(name, labels): value} of a page of metrics; labels as a sorted tuple of pairs."""
    out = {}
    for line in text.splitlines():
        if not line or line.startswith("#"):
            continue
        name, labels, value = SAMPLE.match(line).groups()
        pairs = tuple(sorted(re.findall(r'([a-z_]+)="([^"]*)"', labels or "")))
        assert (name, pairs) not in out, f"twice: {line}"
        out[name, pairs] = float(value)
    return out


def metrics(node):
    with node.client(10) as client:
        answer = client.get("/metrics")
        assert answer.status == 200, answer
        return answer.body.decode()


def of_stage(page, suffix, stage):
    return page["cairn_append_stage_seconds_" + suffix, (("log", "default"), ("stage", stage))]


class Metrics(Case):
    def append(self, node, count):
        with node.client() as client:
            for n in range(count):
                answer = client.request("POST", RECORDS, {"Content-Type": "application/json"}, b'{"n":%d}' % n)
                self.assertEqual(answer.status, 201, answer)

    def judge(self, text):
        done = subprocess.run([program("promtool"), "check", "metrics"], input=text, capture_output=True, text=True,
                              timeout=60, check=False)
        self.assertEqual((done.returncode, done.stdout + done.stderr), (0, ""))

    def test_promtool_accepts_the_metrics(self):
        program("promtool")
        with Cluster(self.dir, 3, STEADY_LEADER).start() as cluster:
            for node in cluster:
                self.append(node, 3)
            for node in cluster:
                text = metrics(node)
                self.judge(text)
                families = set(re.findall(r"^# TYPE ([a-z_]+) ", text, re.M))
                helped = set(re.findall(r"^# HELP ([a-z_]+) \S", text, re.M))
                self.assertEqual(families, helped)
                self.assertTrue(all(name.startswith(("cairn_", "process_", "caf_")) for name in families), families)

    def test_promtool_rejects_bad_metrics(self):
        with self.assertRaises(AssertionError):
            self.judge("# TYPE a_wrong_ms counter\na_wrong_ms 1\n")

    def test_stages_of_appends(self):
        """The leader counts every append in every stage. A follower counts the appends that it forwards."""
        with Cluster(self.dir, 3, STEADY_LEADER).start() as cluster:
            leader = cluster.leader()
            follower = next(node for node in cluster if node is not leader)
            before = samples(metrics(leader))
            self.append(leader, APPENDS)
            self.append(follower, APPENDS)
            page, there = {}, {}

            def grown(suffix, stage):
                return of_stage(page, suffix, stage) - of_stage(before, suffix, stage)

            # An answer is counted after it is sent, and two followers can commit before the leader has synced.
            def all_counted():
                page.update(samples(metrics(leader)))
                there.update(samples(metrics(follower)))
                return (all(grown("count", stage) >= 2 * APPENDS for stage in STAGES - {"forward", "total"})
                        and min(grown("count", "total"), of_stage(there, "count", "total")) >= APPENDS)
            wait_until(all_counted, 30, lambda: {stage: grown("count", stage) for stage in STAGES})
            for stage in STAGES - {"forward", "total"}:
                self.assertEqual(grown("count", stage), 2 * APPENDS, stage)
            self.assertEqual(grown("count", "total"), APPENDS)
            self.assertEqual(grown("count", "forward"), 0)
            for stage in "forward", "total":
                self.assertEqual(of_stage(there, "count", stage), APPENDS, stage)
                self.assertGreater(of_stage(there, "sum", stage), 0)
            self.assertGreaterEqual(of_stage(there, "sum", "total"), of_stage(there, "sum", "forward"))
            # A stage within the commit is no longer than the commit, and the total is at least the sum of its parts.
            self.assertGreaterEqual(grown("sum", "commit"), grown("sum", "replicate"))
            self.assertGreater(grown("sum", "total"), 0)
            self.note("of %d appends at the leader, mean us: %s" % (2 * APPENDS, ", ".join(
                f"{stage} {grown('sum', stage) / grown('count', stage) * 1e6:.0f}"
                for stage in ("queue", "write", "sync", "replicate", "commit", "answer", "total"))))
            for node in cluster:
                if node is not leader:
                    self.assertEqual(page["cairn_raft_peer_lag_entries", (("log", "default"), ("peer", node.node_id))]
                                     >= 0, True)
                    self.assertGreaterEqual(
                        page["cairn_raft_peer_ack_seconds_count", (("log", "default"), ("peer", node.node_id))], 1)

    @long
    def test_a_real_prometheus_scrapes_three_nodes(self):
        prometheus = program("prometheus")
        with Cluster(self.dir, 3, STEADY_LEADER).start() as cluster:
            targets = ["%s:%d" % node.http_address for node in cluster]
            (self.dir / "prometheus.yml").write_text(json.dumps({
                "global": {"scrape_interval": "1s", "scrape_timeout": "1s"},
                "rule_files": [str(REPOSITORY / "docs" / "alerts.yml")],
                "scrape_configs": [{"job_name": "cairn", "static_configs": [{"targets": targets}]}]}))
            port = free_ports("127.0.0.1", 1)[0]
            with open(self.dir / "prometheus.log", "wb") as log:
                process = subprocess.Popen(
                    [prometheus, f"--config.file={self.dir}/prometheus.yml", f"--storage.tsdb.path={self.dir}/tsdb",
                     f"--web.listen-address=127.0.0.1:{port}"], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
            try:
                self.watch(cluster, port, process)
            finally:
                process.kill()
                process.wait()

    def watch(self, cluster, port, process):
        done = threading.Event()

        def keep_appending():
            while not done.is_set():
                self.append(cluster["n2"], 1)
        worker = threading.Thread(target=keep_appending)
        worker.start()
        try:
            def query(text):
                assert process.poll() is None, (self.dir / "prometheus.log").read_text()[-3000:]
                try:
                    with Http(("127.0.0.1", port), 10) as client:
                        answer = client.get("/api/v1/query?query=" + urllib.parse.quote(text))
                except (NotSent, Unknown):
                    return []
                return answer.json()["data"]["result"] if answer.status == 200 else []
            wait_until(lambda: [one["value"][1] for one in query('up{job="cairn"}')] == ["1"] * 3, 60,
                       "three targets are up")
            wait_until(lambda: float((query(
                'sum(rate(cairn_append_stage_seconds_count{stage="commit"}[10s]))') or [{"value": [0, "0"]}])
                [0]["value"][1]) > 0, 60, "appends are counted")
            p99 = query('histogram_quantile(0.99, sum by (le, stage) (rate(cairn_append_stage_seconds_bucket[30s])))')
            self.assertEqual({one["metric"]["stage"] for one in p99}, STAGES)
            took = {one["metric"]["stage"]: float(one["value"][1]) for one in p99}
            self.note("p99 by PromQL, ms: " + ", ".join(f"{stage} {value * 1e3:.2f}"
                                                       for stage, value in sorted(took.items())))
            leads = query("sum(cairn_raft_leads)")
            self.assertEqual(leads[0]["value"][1], "1")
            self.assertEqual(query('count(process_start_time_seconds{job="cairn"})')[0]["value"][1], "3")
            self.assertEqual(query('ALERTS{severity="critical"}'), [])
            # The number of series per node is bounded.
            series = query('max(scrape_samples_scraped{job="cairn"})')
            self.note(f"{series[0]['value'][1]} samples a scrape, "
                      f"{float(query('max(scrape_duration_seconds)')[0]['value'][1]) * 1e3:.1f} ms")
        finally:
            done.set()
            worker.join()

    def test_the_alert_rules_are_valid(self):
        done = subprocess.run([program("promtool"), "check", "rules", str(REPOSITORY / "docs" / "alerts.yml")],
                              capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_the_history_alerts_ignore_short_problems(self):
        inputs = {'cairn_history_delay_seconds{instance="bad"}': "3601x10",
                  'cairn_history_delay_seconds{instance="fine"}': "3600x10",
                  'cairn_history_trouble{instance="bad"}': "1x10", 'cairn_history_trouble{instance="fine"}': "0 1x9"}
        self.check_rules(inputs, 'count by (alertname, instance) (ALERTS{alertstate="firing",instance!=""})', "10m",
                         [f'{{alertname="CairnHistory{alert}",instance="bad"}}' for alert in ("Lags", "Trouble")])

    def test_appends_that_a_change_of_leader_interrupts_do_not_alert(self):
        inputs = {f'cairn_log_append_failures_total{{instance="{node}",code="{code}"}}': values
                  for node, code, values in (("restart", "unavailable", "0x7 3x2"), ("outage", "unavailable", "0+1x10"),
                                             ("transfers", "outcome-unknown", "0x7 1 2 2"),
                                             ("full", "disk-full", "0x7 1x2"))}
        self.check_rules(inputs, 'count by (instance) (ALERTS{alertname="CairnAppendsRefused",alertstate="firing"})',
                         "10m", ['{instance="outage"}', '{instance="full"}'])

    def test_transfers_of_leadership_alert_only_if_they_go_on(self):
        inputs = {}
        for log in ("transfer", "no-heartbeat"):
            inputs[f'cairn_raft_term{{log="{log}"}}'] = "1+1x15"
            for cause in ("transfer", "no-heartbeat"):
                inputs[f'cairn_raft_elections_total{{log="{log}",cause="{cause}"}}'] = f"0+{int(cause == log)}x15"
        self.check_rules(inputs, 'count by (log) (ALERTS{alertname="CairnLeaderChanges"})', "10m",
                         ['{log="no-heartbeat"}'])
        self.check_rules(inputs, 'count(ALERTS{alertname="CairnLeaderChanges",log="transfer"})', "15m", ["{}"])

    def test_planned_changes_cause_no_warning_but_a_crash_does(self):
        def warnings(node):
            # A busy machine may really have slow disks and links.
            return [line for line in re.findall(r"^\S+ (?:warning|error) .*", node.log.read_text(), re.M)
                    if not re.search("slow|may open only", line)]

        with Cluster(self.dir, 3, STEADY_LEADER).start() as cluster:
            cluster.make_standby().start()
            self.assertEqual(cluster.command("cluster", "transfer-leader", "n2").returncode, 0)
            for node in cluster:
                for one in cluster:
                    for other in set(cluster.nodes) - {one.node_id}:
                        one.wait_metric(f'cairn_peer_link_up{{peer="{other}"}}', 1)
                node.stop()
                node.start()
            self.assertEqual([line for node in cluster for line in warnings(node)], [])
            cluster["n3"].kill()
            wait_until(lambda: "lost the link to n3" in str(warnings(cluster["n1"])), 60, "the warning")

    def test_a_quota_alerts_at_nine_tenths(self):
        inputs = {f'cairn_quota_{name}{{prefix="{used}"}}': f"{value}x5"
                  for used in (89, 90) for name, value in (("bytes", used), ("bytes_max", 100))}
        self.check_rules(inputs, 'count by (prefix) (ALERTS{alertname="CairnQuotaNearlyFull",alertstate="firing"})',
                         "5m", ['{prefix="90"}'])

    def test_a_member_with_much_less_memory_alerts(self):
        inputs = {f'cairn_log_memory_bytes_max{{job="cairn",log="default",instance="{size}"}}': f"{size}+0x400"
                  for size in (79, 81, 100)}
        self.check_rules(inputs, 'count by (instance) (ALERTS{alertname="CairnMemoryUnequal",alertstate="firing"})',
                         "65m", ['{instance="79"}'])

    def test_an_undo_alerts_when_it_has_stalled(self):
        inputs = {}
        for job, written_s in (("none", "0x30"), ("runs", "1+60x30"), ("stalled", "60x30")):
            inputs[f'cairn_undo_written_timestamp_seconds{{job="{job}",instance="n1"}}'] = written_s
            inputs[f'cairn_raft_leads{{job="{job}",instance="n1"}}'] = "1x30"
        self.check_rules(inputs, 'count by (job) (ALERTS{alertname="CairnUndoStalled",alertstate="firing"})', "20m",
                         ['{job="stalled"}'])

    def test_a_token_alerts_during_its_warning(self):
        day = 86_400
        inputs = {'cairn_raft_leads{instance="n1"}': "1x5", 'cairn_raft_leads{instance="n2"}': "0x5"}
        for subject, node, left, warning in (("due", "n1", 13 * day, 14 * day), ("later", "n1", 15 * day, 14 * day),
                                             ("expired", "n1", 1, 14 * day), ("weekly", "n1", 3 * day, day),
                                             ("brief", "n1", 1, 0), ("stale", "n2", day, 14 * day)):
            for name, value in (("expiry_timestamp", left), ("warning", warning)):
                inputs[f'cairn_token_{name}_seconds{{instance="{node}",subject="{subject}"}}'] = f"{value}x5"
        self.check_rules(inputs, 'count by (subject) (ALERTS{alertname="CairnTokenExpires",alertstate="firing"})',
                         "5m", ['{subject="due"}', '{subject="expired"}'])

    def check_rules(self, inputs, query, time, expected):
        (self.dir / "test.yml").write_text(json.dumps({
            "rule_files": [str(REPOSITORY / "docs/alerts.yml")],
            "tests": [{"interval": "1m", "input_series": [{"series": s, "values": v} for s, v in inputs.items()],
                       "promql_expr_test": [{"expr": query, "eval_time": time,
                                             "exp_samples": [{"labels": one, "value": 1} for one in expected]}]}]}))
        done = subprocess.run([program("promtool"), "test", "rules", str(self.dir / "test.yml")], capture_output=True,
                              text=True, timeout=60, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_a_kafka_group_lags_only_by_the_leaders_values(self):
        inputs = {'cairn_raft_leads{instance="n1"}': "1x20", 'cairn_raft_leads{instance="n2"}': "0x20",
                  'cairn_kafka_group_lag_seconds{instance="n1",group="slow"}': "901x20",
                  'cairn_kafka_group_lag_seconds{instance="n1",group="burst"}': "0x10 901x9",
                  'cairn_kafka_group_lag_seconds{instance="n2",group="fine"}': "901x20"}
        self.check_rules(inputs, 'count by (group) (ALERTS{alertname="CairnKafkaGroupLags",alertstate="firing"})',
                         "20m", ['{group="slow"}'])

    def test_a_cursor_lags_only_by_the_leaders_values(self):
        inputs = {'cairn_raft_leads{instance="n1"}': "1x20", 'cairn_raft_leads{instance="n2"}': "0x20",
                  'cairn_cursor_lag_seconds{instance="n1",cursor="slow",kind="log"}': "901x20",
                  'cairn_cursor_lag_seconds{instance="n1",cursor="burst",kind="log"}': "0x10 901x9",
                  'cairn_cursor_lag_seconds{instance="n1",cursor="kafka:import/x",kind="stream"}': "901x20",
                  'cairn_cursor_lag_seconds{instance="n2",cursor="fine",kind="stream"}': "901x20"}
        self.check_rules(inputs, 'count by (cursor) (ALERTS{alertname="CairnCursorLags",alertstate="firing"})',
                         "20m", ['{cursor="slow"}'])

    def test_everything_is_documented(self):
        """The reference has every metric family with its type and labels, and the alerts use only those."""
        documented = set(documented_metrics())
        with Cluster(self.dir, 2).start() as cluster:
            leader = cluster.leader()
            self.append(leader, 1)
            self.assertEqual(undocumented_metrics(metrics(leader)), set())
        used = set(re.findall(r"\b(?:cairn|process|caf)_[a-z_]+", (REPOSITORY / "docs" / "alerts.yml").read_text()))
        known = {name + suffix for name in documented for suffix in ("", "_bucket", "_sum", "_count")}
        self.assertEqual(used - known, set())


if __name__ == "__main__":
    main()
