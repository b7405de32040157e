"""Other programs that speak Kafka's protocol: KafkaJS and rsyslog."""

import subprocess
from pathlib import Path

from harness.kafka.clients import ENVIRONMENT, LIMIT_S, ClientCase

from harness.case import cache_dir, main, wait_until
from harness.node import have
from harness.streams import path

HERE = Path(__file__).resolve().parent


class Programs(ClientCase):
    def test_kafkajs(self):
        if not (have("node") and (HERE / "node_modules/kafkajs").exists()):
            self.skipTest("KafkaJS is missing: scripts/test fetches it")
        done = subprocess.run(["node", HERE / "kafkajs_session.mjs", self.node.bootstrap, self.name], text=True,
                              capture_output=True, timeout=LIMIT_S)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual([(record["offset"], record["key"]) for record in self.records(self.name)], [(1, "b")])
        self.assertEqual(self.api.values(f"{self.name}~1"), ["three"])

    def test_rsyslog_with_nothing_but_a_broker_and_a_topic(self):
        root = cache_dir() / "rsyslog"
        if not (root / "usr/sbin/rsyslogd").exists():
            self.skipTest("rsyslog is missing: scripts/test fetches it")
        messages = ["Accepted publickey for ada", '{"level":"warn"}', "café"]
        (self.dir / "messages").write_text("".join(message + "\n" for message in messages))
        (self.dir / "rsyslog.conf").write_text(f"""
            global(workDirectory="{self.dir}" processInternalMessages="on")
            module(load="imfile")
            module(load="omkafka")
            input(type="imfile" file="{self.dir}/messages" tag="app:" ruleset="ship")
            ruleset(name="ship") {{ action(type="omkafka" broker="{self.node.bootstrap}" topic="{self.name}") }}
            action(type="omfile" file="{self.dir}/rsyslog.log")""")
        (modules,) = root.glob("usr/lib/*-linux-*/rsyslog")
        log = self.dir / "rsyslog.log"
        shipper = self.enterContext(subprocess.Popen(
            [root / "usr/sbin/rsyslogd", "-n", "-iNONE", "-f", self.dir / "rsyslog.conf", "-M", modules],
            stderr=self.enterContext(log.open("ab")), env={**ENVIRONMENT, "LD_LIBRARY_PATH": str(modules.parent)}))
        self.addCleanup(shipper.kill)
        wait_until(lambda: self.api.call("GET", path(self.name)).json().get("next_offset", 0) >= len(messages), LIMIT_S,
                   log.read_text)
        self.assertEqual([value.partition(" app: ")[2] for value in self.api.values(self.name)],
                         [message + "\n" for message in messages])


if __name__ == "__main__":
    main()
