"""An exactly-once program moves to Cairn and back by the runbook, while commands and leaders are killed."""

import itertools
import shlex
import subprocess

from harness.kafka.moving import Side

from confluent_kafka import Producer
from harness.case import Case, bin_dir, long, main, wait_until
from harness.kafka.brokers import BrokerCluster
from harness.kafka.clients import LIMIT_S
from harness.node import STEADY_LEADER, clean_environment
from harness.pages import all_blocks, check_output

PARTITIONS, INPUTS, BULK = 2, 300, 800


class RoundTrip(Case):
    def start(self, name):
        (self.dir / name).mkdir()
        return self.enterContext(BrokerCluster(self.dir / name, 3, STEADY_LEADER)).start()

    def side(self, cluster):
        return Side(self, cluster.wait_leader())

    def feed(self, cluster, turn):
        side = self.side(cluster)
        for partition in range(PARTITIONS):
            side.put("in", *range(turn * INPUTS, (turn + 1) * INPUTS), partition=partition)

    def add_bulk(self, cluster):
        """Makes a command last long enough to be killed."""
        records = [{"key": b"x" * 20_000, "value": b"%d" % next(self.numbers)} for _ in range(BULK)]
        self.side(cluster).rd.produce("bulk", records, enable_idempotence=True)

    def process(self, cluster, count):
        """Copies so many inputs. Each transaction is aborted once before it is committed."""
        rd = self.side(cluster).rd
        producer = Producer(rd.config(transactional_id="program"))
        producer.init_transactions(LIMIT_S)
        consumer = rd.consumer("program", enable_auto_commit=False, auto_offset_reset="earliest")
        consumer.subscribe(["in"])
        for _ in range(count // 100):
            inputs = [consumer.poll(LIMIT_S) for _ in range(100)]
            for end in (producer.abort_transaction, producer.commit_transaction):
                producer.begin_transaction()
                for each in inputs:
                    producer.produce("out", each.value(), partition=each.partition())
                producer.flush(LIMIT_S)
                producer.send_offsets_to_transaction(consumer.position(consumer.assignment()),
                                                     consumer.consumer_group_metadata(), LIMIT_S)
                end(LIMIT_S)
        consumer.close()

    def spawn(self, line):
        words = shlex.split(line.replace("kafka1:9093", self.kafka.bootstrap), comments=True)
        servers = ",".join(node.url for node in self.cairn)
        process = self.enterContext(subprocess.Popen(
            [bin_dir().resolve() / words[0], *words[1:]], cwd=self.dir, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, text=True, env={**clean_environment(), "CAIRN_SERVER": servers}))
        self.addCleanup(process.kill)
        return process

    def run_line(self, line):
        process = self.spawn(line)
        printed, _ = process.communicate(timeout=2 * LIMIT_S)
        self.assertEqual(process.returncode, 0, printed)
        return printed

    def follow(self, block):
        check_output(self.run_line(block.text), f"...{block.output}...")

    def disturb(self, line, source, copied):
        """Kills the command, and then each leader under it, as soon as copied() has grown."""
        for cluster in (None, self.cairn, self.kafka):
            self.add_bulk(source)
            before, process = copied(), self.spawn(line)
            wait_until(lambda old=before, it=process: copied() != old or it.poll() is not None, LIMIT_S, "progress")
            victim = cluster.wait_leader() if cluster else process
            victim.kill()
            if cluster:
                cluster.restart(victim)
            printed, _ = process.communicate(timeout=2 * LIMIT_S)
            self.note(f"exit code {process.returncode}")
            if cluster:  # it may give up, but not crash
                self.assertIn(process.returncode, (0, 1), printed)

    def test_each_input_has_one_output_in_order(self):
        self.kafka, self.cairn = self.start("kafka"), self.start("cairn")
        self.numbers = itertools.count()
        (self.dir / "kafka.properties").write_text("security.protocol=PLAINTEXT\n")
        look, copy_in, finish_in, check, copy_out, finish_out = [
            block for block in all_blocks("runbooks/kafka_move") if block.language == "sh"]
        for topic, partitions in (("in", PARTITIONS), ("out", PARTITIONS), ("bulk", 1)):
            self.side(self.kafka).create(topic, partitions)
        self.feed(self.kafka, 0)
        self.process(self.kafka, 200)
        self.follow(look)
        self.disturb(copy_in.text, self.kafka,
                     lambda: (self.cairn.wait_leader().ask("/v1/streams/bulk") or {}).get("next_offset", 0))
        self.process(self.kafka, 200)
        self.follow(finish_in)
        self.follow(check)

        self.feed(self.cairn, 1)
        self.process(self.cairn, 300)
        self.disturb(copy_out.text, self.cairn, lambda: self.side(self.kafka).bounds("bulk"))
        self.process(self.cairn, 300)
        self.follow(finish_out)

        self.process(self.kafka, 200)
        kafka = self.side(self.kafka)
        self.assertEqual(kafka.numbers("bulk"), list(range(6 * BULK)))
        for partition in range(PARTITIONS):
            self.assertEqual(kafka.numbers("out", partition), list(range(2 * INPUTS)))
            self.assertEqual(kafka.numbers("in", partition, "program"), [])

    @long
    def test_an_import_outlasts_a_broker_that_stays_down(self):
        self.kafka, self.cairn = self.start("kafka"), self.start("cairn")
        self.side(self.kafka).create("t")
        self.side(self.kafka).commit("g", "t", 0)
        self.kafka.followers()[0].kill()
        self.run_line("cairn --retry 90 kafka import --from kafka1:9093 --finish")
        self.assertEqual(self.side(self.cairn).committed("g", "t"), (0, ""))


if __name__ == "__main__":
    main()
