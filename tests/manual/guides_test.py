"""The commands of every guide and runbook run as printed, and do what the page says."""

import json
import re
import shlex
import shutil
import unittest
import urllib.parse

from harness.buckets import KEY, SECRET, Minio, fetched, send, serving
from harness.case import REPOSITORY, long, main, wait_until
from harness.faults.clocks import Clocks
from harness.pages import DOCS, blocks, check_output, commands_of_alerts, steps, ten_commands, undocumented_metrics
from harness.receiver import Receiver
from reader import PATIENCE_S, Developer, Operator, commands_of, covered, covers, isolate
from two_sites import TwoSites

# These need other tools or machines.
ELSEWHERE = {"start/install": "tests/package", "start/tutorial": "tests/clients",
             "build/payment": "tests/clients", "build/testing": "tests/clients", "build/disasters": "tests/kafka",
             "operate/kubernetes": "tests/kubernetes", "operate/proxies": "tests/ui",
             "runbooks/kafka_move": "tests/copy"}


def code_in(preview):
    return {"CODE": re.search(r"--confirm (\w+)", preview)[1]}


class Contents(unittest.TestCase):
    def test_every_guide_with_commands_has_a_test(self):
        pages = {f"{path.parent.name}/{path.stem}" for path in DOCS.glob("*/*.md")
                 if path.parent.name not in ("reference", "internals")} | {"../UPGRADING"}
        self.assertEqual(set(filter(commands_of, pages)), covered | ELSEWHERE.keys())


class Build(Developer):
    @covers("build/modelling", "build/write", "build/read", "build/workers", "build/retention")
    def test_the_readme_and_the_guides_for_http(self):
        for command, shown in steps(*blocks("../README", "Cairn", "console")):
            check_output(self.sh(command.removeprefix("docker compose exec n1 ")), shown)
        self.follow("build/modelling")
        self.wait_values("credits/bob", """echo '{"amount":5}'""")
        self.wait_values("reports", """echo '"done"'""")
        self.follow("build/write")
        self.wait_values("people", """echo '{"name":"Ada","city":"London"}'""")
        self.follow("build/read")
        self.assertIn('carts/7: {"item":"tea"}', self.follow("build/workers"))
        self.wait_values("parcels/8", """echo '{"sent":true}'""")
        self.wait("curl localhost:8081/v1/subscriptions/reminders/pull -d {}\n"
                  "cairn subscriptions describe reminders -o json | jq -e '.delayed == 1'")
        self.follow("build/retention")
        self.wait("cairn streams describe logs/web -o json | jq -e '.settings.retention_ms == 7 * 86400000'")

    @long
    @covers("build/kafka", "build/grpc")
    def test_other_protocols(self):
        self.assertIn('"value":"hello"', self.follow("build/kafka"))
        self.wait("cairn read --topic orders | grep 'order 17'")
        self.follow("build/grpc")
        self.wait("cairn streams describe mails -o json | jq -e '.next_offset == 2'")
        self.wait("curl localhost:8081/metrics | grep ^cairn_kafka_group_lag_seconds")
        self.assertEqual(undocumented_metrics(self.sh("curl localhost:8081/metrics")), set())

    @long
    @covers("build/webhooks")
    def test_a_webhook(self):
        receiver = self.enterContext(Receiver().start())
        secret = re.search(r"whsec_\S+", self.follow("build/webhooks", 1, {"127.0.0.1:3000": receiver.host}))[0]
        request = wait_until(lambda: receiver.requests, PATIENCE_S, "a delivery")[0]
        self.assertEqual(request.headers["webhook-signature"], request.signature(secret))
        self.follow("build/webhooks", instead={"$TOKEN": "mine"})
        self.wait("cairn subscriptions describe notifier | grep -i authorization")
        self.assertEqual(undocumented_metrics(self.sh("curl localhost:8081/metrics")), set())

    @long
    @covers("build/browsers")
    def test_durable_streams(self):
        printed = self.follow("build/browsers", instead={"server.mjs": "server.mjs & curl localhost:3000; kill $!"})
        self.assertRegex(printed, r'(?s)data: ?\["a","b".*<script')

    @long
    def test_the_readmes_reads_find_its_records(self):
        printed = self.sh(*blocks("../README", "The command line"))
        self.assertEqual((printed.count('"sku":7'), printed.count("timeout after")), (3, 1), printed)

    @long
    def test_the_readme_kills_the_leader(self):
        self.sh(*blocks("../README", "Kill the leader"))


class Operate(Operator):
    def wait_status(self, status):
        """Of an append with the token of the guide, on every node."""
        for number in (1, 2, 3):
            self.wait('curl -q -s -o /dev/null -w "%{http_code}" -H "Authorization: Bearer $(cat invoicer.token)" -d 1 '
                      f"--cacert certs/ca.crt https://10.0.0.{number}:8080/v1/streams/billing.x/records | "
                      f"grep {status}")

    @covers("operate/deploy", "operate/backup", "operate/consoles", "runbooks/disk_full", "runbooks/deletion")
    def test_a_stream_is_found_deleted_and_restored(self):
        self.follow("operate/consoles")
        self.follow("operate/backup")
        self.sh("cairn subscriptions create mailer --stream orders")
        self.wait("cairn streams list | grep orders")
        self.assertRegex(self.follow("runbooks/disk_full"), r"(?ms)^orders .*^default ")
        self.wait("cairn backup verify machines/10.0.0.1/var/backups/cairn")  # the scheduled one
        self.wait("cairn backup machines/10.0.0.1/var/backups/cairn")
        self.assertEqual(self.sh("cairn work mailer --until-empty -- cat"), self.sh("seq 100"))
        self.sh("cairn streams delete orders")
        self.follow("runbooks/deletion")
        self.wait_values("orders", "seq 100")
        self.wait_values("old/orders", "seq 100")
        self.assertEqual(self.sh("cairn work mailer --until-empty -- cat"), "")

    @long
    @covers("operate/access", "operate/certificates", "runbooks/noisy_client", "runbooks/leaked_token")
    def test_a_token_is_issued_blocked_and_revoked(self):
        self.follow("operate/access")
        self.wait_status(201)
        self.assertIn("BYTES/S", self.follow("runbooks/noisy_client"))
        self.wait_status(403)
        token_id = re.search(r"\b[0-9a-f]{24}\b", self.follow("runbooks/leaked_token", 1))[0]
        self.follow("runbooks/leaked_token", instead={"TOKEN_ID": token_id})
        self.wait_status(401)
        self.follow("operate/certificates")
        self.wait("openssl s_client -connect 10.0.0.2:8080 | openssl x509 | cmp - <(openssl x509 -in certs/n2.crt)")

    @long
    @covers("operate/monitor")
    def test_prometheus_scrapes_the_secure_cluster_for_the_dashboard(self):
        # Doctor may find real problems of this machine.
        findings = self.follow("operate/monitor", 1, {"   #": " || [ $? = 1 ] #"})
        self.assertIn("The certificate of n2 expires", findings)
        self.follow("operate/monitor")
        for command in commands_of_alerts():
            self.sh(command)
        self.give_every_panel_data()
        (self.dir / "prometheus.yml").write_text(*blocks("operate/monitor", language="yaml"))
        for file in (DOCS / "alerts.yml", self.dir / "certs/ca.crt"):
            shutil.copy(file, self.dir)
        port = self.enterContext(serving(lambda port: [
            fetched("prometheus", "prometheus"), f"--config.file={self.dir}/prometheus.yml",
            f"--storage.tsdb.path={self.dir}/tsdb", f"--web.listen-address=127.0.0.1:{port}"], self.dir / "log"))

        def series(query):
            status, _, body = send(port, "GET", "/api/v1/query?query=" + urllib.parse.quote(query))
            return json.loads(body)["data"]["result"] if status == 200 else []
        wait_until(lambda: len(series('up{job="cairn"} == 1')) == 3, PATIENCE_S, "three targets are up")
        wait_until(lambda: series(*blocks("operate/monitor", language="promql")), PATIENCE_S, "the page's query")
        dashboard = json.loads((REPOSITORY / "deploy/helm/cairn/files/dashboard.json").read_text())
        values = {one["name"]: one.get("allValue") for one in dashboard["templating"]["list"]}
        values.update({"job": "cairn", "__rate_interval": "1m"})
        for target in (target for panel in dashboard["panels"] for target in panel["targets"]):
            query = re.sub(r"\$(\w+)", lambda name: values[name[1]], target["expr"])
            found = wait_until(lambda query=query: series(query), PATIENCE_S, query)
            self.assertIn(target["legendFormat"].strip("{}"), found[0]["metric"], query)
        self.assertEqual(undocumented_metrics(self.sh(
            "curl --cacert $CAIRN_CA --cert $CAIRN_CERT --key $CAIRN_KEY https://10.0.0.1:8080/metrics")), set())

    def give_every_panel_data(self):
        """A subscription, a refused write, and a Kafka group that logs in as its guide says."""
        self.sh("""echo 'kafka = "10.0.0.3:9092"' | ssh 10.0.0.3 'cat >> /etc/cairn/cairn.toml'
                   ssh 10.0.0.3 systemctl restart cairn""")
        self.wait_in_sync(3)
        [settings] = blocks("build/kafka", language="properties")
        (self.dir / "kcat").write_text(settings.replace("TOKEN", self.sh("cairn tokens create --subject admin")))
        self.sh("""kcat -F kcat -b 10.0.0.3:9092 -G billing -X auto.offset.reset=earliest -c 1 orders
                   cairn subscriptions create mailer --stream orders
                   ! cairn subscriptions create mailer --stream default""")

    @long
    @covers("runbooks/node_down", "../UPGRADING", "operate/members", "runbooks/majority_lost")
    def test_nodes_are_replaced_upgraded_and_lost(self):
        self.power_off(2)
        self.follow("runbooks/node_down")
        self.wait_in_sync(1, 2, 3)
        self.assertNotIn("STOPPED", self.follow("../UPGRADING"))
        ten = ten_commands()
        self.sh("\n".join([*ten[3:7], ten[8]]).replace("in 1 2 3", "in 4"))
        self.follow("operate/members")
        self.wait("cairn cluster members | awk '/alive/ { printf $1 }' | grep -x n1n2n4")
        self.power_off(2, 4)
        self.addCleanup(self.power_off, 5, 6)
        self.sh("\n".join(ten[3:7]).replace("in 1 2 3", "in 5 6"))
        self.follow("runbooks/majority_lost", instead=code_in(self.follow("runbooks/majority_lost", 2)))
        self.wait("cairn cluster members | awk '/alive/ { printf $1 }' | grep -x n1n5n6")
        self.sh("echo 101 | cairn --retry 60 append --stream orders")
        self.wait_values("orders", "seq 101")
        self.wait("for i in 1 2; do ssh 10.0.0.1 cairn backup verify /var/backups/cairn/$i; done")
        self.assertIn("/var/backups/cairn/2", self.attempt("cairn restore machines/10.0.0.1/var/backups/cairn").stderr)

    @long
    @covers("runbooks/other_cluster")
    def test_a_node_that_has_made_its_own_cluster_joins(self):
        self.sh("""cairn cluster remove n3
                   ssh 10.0.0.3 'systemctl stop cairn; rm -r /var/lib/cairn/* /var/backups/cairn/*
                                 sed -i /^join/d /etc/cairn/cairn.toml; systemctl start cairn'
                   echo 7 | cairn -s 10.0.0.3 --retry 60 append --stream astray
                   ssh 10.0.0.1 systemctl restart cairn""")
        self.follow("runbooks/other_cluster")
        self.wait("cairn -s 10.0.0.3 read --stream orders --format raw | cmp - <(seq 100)")
        self.sh("cairn restore other-backups --prefix astray")
        self.wait_values("astray", "echo 7")

    @long
    @covers("runbooks/clock")
    def test_a_wrong_clock_is_found(self):
        clocks = Clocks(self.dir)
        (self.machines / "10.0.0.2/etc/cairn/env").write_text(
            "".join(f"{name}={value}\n" for name, value in clocks.environment("n2").items()))
        self.sh("ssh 10.0.0.2 systemctl restart cairn")
        for offset in ("+5m", "+0s"):
            clocks.write("n2", offset)
            self.follow("runbooks/clock", 1)

    @long
    @covers("operate/erase")
    def test_an_erasure(self):
        self.sh("""echo '"a secret"' | cairn append --stream users/ada; cairn backup ./backups""")
        search = "grep -rl 'a secret' backups machines/*/var/lib"
        self.assertRegex(self.attempt(search).stdout, "(?s)^backups.*machines")
        self.follow("operate/erase", instead={"30d": "3s"})
        self.assertEqual(self.attempt(search).stdout, "")

    @long
    @covers("runbooks/damage")
    def test_a_loss_is_accepted(self):
        self.sh("""echo '"rotten"' | cairn append --stream orders; echo 102 | cairn append --stream orders
                   cairn cluster remove n3; cairn cluster remove n2""")
        [store] = (self.machines / "10.0.0.1/var/lib").rglob("*.store")
        with store.open("r+b") as file:
            file.seek(file.read().index(b"rotten"))
            file.write(b"broken")
        self.wait("! cairn -s 10.0.0.1 read --stream orders")
        self.follow("runbooks/damage", instead=code_in(self.follow("runbooks/damage", 2)))
        self.wait("cairn -s 10.0.0.1 read --stream orders --from 101 --format raw | grep -x 102")
        self.sh("cairn -s 10.0.0.1 backup new-backups")

    @long
    @covers("operate/bucket", "runbooks/bucket", "runbooks/site_lost")
    def test_a_site_is_restored_from_a_backup_and_from_its_bucket(self):
        (self.dir / "minio").mkdir()
        minio = self.enterContext(Minio(self.dir / "minio", "us-east-1"))
        minio.call("PUT", "/history")
        [variables] = blocks("operate/bucket", language="properties")
        variables = re.sub("https:.*", minio.url, variables).replace("...", KEY, 1).replace("...", SECRET)
        for file in self.machines.glob("*/etc/cairn/env"):
            file.write_text(variables)
        self.follow("operate/bucket", instead={"6h": "1s"})
        self.exports += "\nexport " + shlex.join(variables.split())
        self.wait("cairn cluster log -o json | jq -e '.history.local_from > 100'")
        secrets = self.machines / "10.0.0.3/etc/cairn/env"
        for secret in ("mistyped", SECRET):
            secrets.write_text(variables.replace(SECRET, secret))
            self.sh("ssh 10.0.0.3 systemctl restart cairn; echo 1 | cairn append")
            self.follow("runbooks/bucket", 1)
        self.follow("runbooks/bucket")  # the takeover writes a catalog
        self.sh("cairn backup old-backups")
        self.lose_the_site()
        self.follow("runbooks/site_lost", 3)
        self.wait_values("orders", "seq 100")
        self.assertGreater(int(re.search(r"(?m)^\d+$", self.follow("runbooks/site_lost", 1))[0]), 2**35)
        self.lose_the_site()
        self.follow("runbooks/site_lost")
        self.wait_values("orders", "seq 100")


class SecondSite(TwoSites):
    @long
    @covers("operate/standby", "runbooks/site_move")
    def test_a_move_loses_nothing(self):
        with self.load(1, 2, 3, 4, 5, 6):
            for number in (4, 5, 6):
                self.add_standby(number)
            self.follow("runbooks/site_move")
            self.wait_transfers()
        self.wait("cairn -s 10.0.0.4 cluster members | awk 'NR > 1 { printf $1 }' | grep -x n4n5n6")
        for number in (4, 5, 6):
            self.assertLessEqual(self.acknowledged.items(), self.transfers_on(number).items())
        self.note(f"{len(self.acknowledged)} transfers")

    @long
    @covers("runbooks/site_failover")
    def test_a_lost_site_takes_only_what_the_standby_lacked(self):
        producer = self.open_transaction()
        with self.load(1, 2, 3):
            self.add_standby(4)
            self.wait_transfers()
            had = dict(enumerate(self.values_on(4, "debits")))
            self.sh("ssh 10.0.0.4 'kill -STOP $(cat pid)'")
            self.wait_transfers()
            self.assertFalse(producer.write("right", b"2") or producer.commit())
            self.power_off(1, 2, 3, 4)
        self.sh("ssh 10.0.0.4 systemctl start cairn")
        self.follow("runbooks/site_failover", instead=code_in(self.follow("runbooks/site_failover", 2)))
        kept = self.transfers_on(4)
        self.note(f"{len(kept)} of {len(self.acknowledged)} transfers are left")
        self.assertTrue(had and had.items() <= kept.items() < self.acknowledged.items())
        self.assertEqual([self.values_on(4, "left"), self.values_on(4, "right")], [[1], [1]])
        self.assertTrue(self.transfer(4, kept[0]))  # a retry
        self.assertEqual(self.transfers_on(4), kept)
        self.acknowledged = kept
        self.assertTrue(self.transfer(4, -1))
        self.wait("ssh 10.0.0.4 cairn backup verify /var/backups/cairn/2")

    @long
    @covers("runbooks/site_failback")
    def test_a_first_site_that_returns_retires_and_is_filled_again(self):
        bucket = self.dir / "history"
        bucket.mkdir()
        self.follow("operate/bucket", instead={"s3://history/cairn": str(bucket), "6h": "1s"})
        self.add_standby(4, f'history_target = "{bucket}"')
        self.wait("cairn -s 10.0.0.4 cluster log -o json | jq -e '.history.local_from > 100'")
        self.sh("ssh 10.0.0.4 systemctl stop cairn; echo 101 | cairn append --stream orders")
        self.power_off(1, 2, 3)
        self.follow("runbooks/site_failover", instead=code_in(self.follow("runbooks/site_failover", 2)))
        self.sh(*blocks("runbooks/bucket", "A takeover"))

        for number in (1, 2, 3):
            self.sh(f"ssh 10.0.0.{number} systemctl start cairn")
            self.wait(f"ssh 10.0.0.{number} test -e /var/lib/cairn/retired")
        self.assertFalse(any(self.transfer(number, -1) for number in (1, 2, 3)))
        self.assertIn(list(range(1, 102)), [self.values_on(number, "orders") for number in (1, 2, 3)])

        with self.load(4, 1, 2, 3):
            self.follow("runbooks/site_failback")
            self.wait_transfers()
        for number in (1, 2, 3, 4):
            self.assertLessEqual(self.acknowledged.items(), self.transfers_on(number).items())
            self.assertEqual(self.values_on(number, "orders"), list(range(1, 101)))
        self.assertEqual(sorted(self.sh("cairn cluster members | awk 'NR > 1 { print $3 }'").split()),
                         ["leader", "standby", "voter", "voter"])
        end = self.sh("cairn cluster log -o json | jq .next_position").strip()
        self.assertTrue(self.transfer(1, -1))
        self.wait(f"cairn -s 10.0.0.1 cluster log -o json | jq -e '.history.local_from >= {end}'")
        self.wait("ssh 10.0.0.1 cairn backup verify /var/backups/cairn/2")
        for file in self.machines.glob("10.0.0.[123]/etc/cairn/cairn.toml"):
            self.assertIn('\njoin = "10.0.0.1:7080,10.0.0.2:7080,10.0.0.3:7080"', file.read_text())


if __name__ == "__main__":
    isolate()
    main()
