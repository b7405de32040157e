#!/usr/bin/env python3
"""What operators see of subscriptions: metrics, alerts, the sentences of explain, and events."""

import json
import re
import subprocess

from metrics_test import metrics, program, samples
from harness.case import REPOSITORY
from harness.cluster import Cluster
from harness.cluster_case import Case, main, wait_until
from harness.node import cairn

WAIT_S = 120
ROWS_MAX = 100_000


def call(node, method, path, body=None, content_type="application/json"):
    with node.client(WAIT_S) as client:
        data = body if isinstance(body, bytes) or body is None else json.dumps(body).encode()
        answer = client.request(method, path, {"Content-Type": content_type, "Accept": "application/json"}, data)
        assert answer.status < 300, answer
        return answer.json() if answer.body else None


def append(node, stream, count=1):
    call(node, "POST", f"/v1/streams/{stream}/records", b"{}\n" * count, "application/x-ndjson")


def pull(node, name, leases=1):
    return call(node, "POST", f"/v1/subscriptions/{name}/pull", {"leases": leases, "wait_ms": 20_000})["leases"]


def ack(node, name, leases, **how):
    call(node, "POST", f"/v1/subscriptions/{name}/ack", {"acks": [{"lease": one["lease"], **how} for one in leases]})


def series(node, subscription):
    """{"lag_records": 3, "rows parked": 1, ...}"""
    return {" ".join([name.removeprefix("cairn_subscription_"), *(v for k, v in labels if k != "subscription")]): value
            for (name, labels), value in samples(metrics(node)).items() if ("subscription", subscription) in labels}


def sentences(node):
    return [one["text"] for one in call(node, "GET", "/v1/explain")["findings"] if one["topic"] == "subscriptions"]


class Subscriptions(Case):
    def start(self, *args):
        return self.enterContext(Cluster(self.dir, 1, args)).start().wait_leader()

    def test_metrics_follow_a_subscription_until_it_is_deleted(self):
        node = self.start("--retention-ms", "2h")
        self.assertNotIn("cairn_subscription_", metrics(node))
        call(node, "PUT", "/v1/streams/secret-0", {"retention_ms": 3_600_000})
        call(node, "PUT", "/v1/subscriptions/mailer", {"prefix": "secret-", "lease_ms": 3_600_000})
        for n in range(5):
            append(node, f"secret-{n}")
        held = {}
        while len(held) < 5:
            held |= {one["stream"]: [one] for one in pull(node, "mailer", 5)}
        ack(node, "mailer", held["secret-0"] + held["secret-1"], action="dead", error="secret error")
        call(node, "POST", "/v1/subscriptions/mailer/resume", {"stream": "secret-1", "skip": True})
        ack(node, "mailer", held["secret-2"], action="retry", delay_ms=3_600_000)
        ack(node, "mailer", held["secret-3"])
        call(node, "PATCH", "/v1/subscriptions/mailer", {"paused": True})

        def settled():
            now = series(node, "mailer")
            return now.pop("lag_seconds", 0) > 0 and now == {
                "retention_seconds": 3600, "lag_records": 3, "blocked": 0, "paused": 1, "rows leased": 1,
                "rows delayed": 1, "rows parked": 1, "records_total done": 1, "records_total dead": 0,
                "records_total skipped": 1, "records_total expired": 0, "schedule_full": 0}
        wait_until(settled, WAIT_S, lambda: series(node, "mailer"))
        wait_until(lambda: sentences(node) == ["Subscription mailer has given up on 1 parked record."], WAIT_S,
                   lambda: sentences(node))
        page = metrics(node)
        self.assertNotIn("secret", page + json.dumps(call(node, "GET", "/v1/explain")))
        documented = (REPOSITORY / "docs/reference/metrics.md").read_text()
        self.assertCountEqual(re.findall(r"^# TYPE (cairn_subscription_\w+)", page, re.M),
                              re.findall(r"^\| `(cairn_subscription_\w+)", documented, re.M))

        # The stream of the oldest record now keeps it for longer than the node does.
        call(node, "PATCH", "/v1/streams/secret-0", {"retention_ms": 86_400_000})
        wait_until(lambda: series(node, "mailer")["retention_seconds"] == 7200, WAIT_S, "the node's retention")

        with node.client() as client:
            late = {"acks": [{"lease": held["secret-3"][0]["lease"]}],
                    "appends": [{"stream": "out", "records": [{"value": 1}]}]}
            answer = client.request("POST", "/v1/subscriptions/mailer/ack", {"Content-Type": "application/json"},
                                    json.dumps(late).encode())
            self.assertEqual(answer.status, 409, answer)
        for code, count in ("lease-lost", 1), ("internal", 0):
            node.wait_metric(f'cairn_log_append_failures_total{{log="default",code="{code}"}}', count)

        call(node, "DELETE", "/v1/subscriptions/mailer")
        self.assertNotIn("cairn_subscription_", metrics(node))
        wait_until(lambda: not sentences(node), WAIT_S, lambda: sentences(node))
        checked = subprocess.run([program("promtool"), "check", "metrics"], input=page, capture_output=True, text=True,
                                 timeout=60, check=False)
        self.assertEqual((checked.returncode, checked.stdout + checked.stderr), (0, ""))

    def test_explain_names_a_few_whose_lag_nears_the_retention(self):
        # The records stay, because the node does not check its retention again during the test.
        node = self.start("--retention-ms", "1s", "--retention-check-ms", "1h")
        for n in range(5):
            call(node, "PUT", f"/v1/subscriptions/slow-{n}", {"stream": "jobs"})
        call(node, "PUT", "/v1/subscriptions/idle", {"stream": "other"})
        append(node, "jobs")
        wait_until(lambda: sentences(node)[3:] == ["The same is true of 2 other subscriptions."], WAIT_S,
                   lambda: sentences(node))
        for text in sentences(node)[:3]:
            self.assertRegex(text, r"^Subscription slow-\d may lose records")
        self.assertEqual(call(node, "GET", "/v1/explain")["retention_ms"], 1000)
        said = cairn("console", "--node", node.ports["peer"], "-c", "explain", text=True).stdout
        self.assertIn("A subscription needs attention", said)
        self.assertIn("may lose records", said)

    def test_the_limit_of_rows_is_an_event(self):
        node = self.start()
        call(node, "PUT", "/v1/subscriptions/queue", {"stream": "jobs", "order": "none", "lease_ms": 3_600_000})
        for _ in range(ROWS_MAX // 1000):
            append(node, "jobs", 1000)
        held = []
        while len(held) < ROWS_MAX:
            held += pull(node, "queue", 1000)
        append(node, "jobs")

        def states():
            events = call(node, "GET", "/v1/events?kind=subscription")["events"]
            return [(one["fields"]["subscription"], one["fields"]["state"]) for one in events]
        wait_until(lambda: states() == [("queue", "blocked")], WAIT_S, states)
        self.assertEqual(series(node, "queue")["blocked"], 1)
        self.assertRegex("".join(sentences(node)), "queue has reached the limit of unfinished rows")
        ack(node, "queue", held[:10])
        wait_until(lambda: states() == [("queue", "blocked"), ("queue", "unblocked")], WAIT_S, states)

    def test_the_alerts_believe_only_the_leader(self):
        """`bad` has each problem on the leader. `stale` has them only on a follower, and `fine` has none."""
        inputs = [('cairn_raft_leads{job="cairn",instance="n1",log="default"}', "1x10"),
                  ('cairn_raft_leads{job="cairn",instance="n2",log="default"}', "0x10")]
        for name, instance, wrong in ("bad", "n1", 1), ("stale", "n2", 1), ("fine", "n1", 0):
            of = f'job="cairn",instance="{instance}",subscription="{name}"'
            inputs += [(f"cairn_subscription_lag_seconds{{{of}}}", f"{79 + 2 * wrong}x10"),
                       (f"cairn_subscription_retention_seconds{{{of}}}", "100x10"),
                       (f"cairn_subscription_blocked{{{of}}}", f"{wrong}x10"),
                       (f'cairn_subscription_rows{{{of},state="parked"}}', f"{wrong}x10"),
                       (f'cairn_subscription_rows{{{of},state="leased"}}', "5x10"),
                       (f'cairn_subscription_records_total{{{of},outcome="expired"}}', f"3+{wrong}x10")]
        inputs += [(f'cairn_subscription_{name}{{job="cairn",instance="n1",subscription="full"}}', "1x10")
                   for name in ("blocked", "schedule_full")]
        inputs += [('cairn_log_cursors_expired{job="cairn",instance="n1"}', "1x10")]
        others = ('{alertname="CairnSubscriptionScheduleFull",subscription="full"}',
                  '{alertname="CairnLogCursorExpired"}')
        (self.dir / "test.yml").write_text(json.dumps({
            "rule_files": [str(REPOSITORY / "docs/alerts.yml")],
            "tests": [{"interval": "1m", "input_series": [{"series": s, "values": v} for s, v in inputs],
                       "promql_expr_test": [{
                           "expr": 'count by (alertname, subscription) (ALERTS{alertstate="firing"})',
                           "eval_time": "9m",
                           "exp_samples": [{"labels": labels, "value": 1} for labels in others] + [
                               {"labels": f'{{alertname="CairnSubscription{alert}",subscription="bad"}}', "value": 1}
                               for alert in ("NearRetention", "MissedRecords", "Blocked", "Parked")]}]}]}))
        done = subprocess.run([program("promtool"), "test", "rules", str(self.dir / "test.yml")], capture_output=True,
                              text=True, timeout=60, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


if __name__ == "__main__":
    main()
