"""A node that is short of room: in its write queue, and on its disk."""

import time

from harness.case import Case, main
from harness.kafka.batch import batch
from harness.kafka.brokers import Broker
from harness.kafka.transactions import Transactor
from harness.kafka.wire import LATEST, PRODUCE, Connection, Error, one, only
from harness.mounts import keep_private, tmpfs


class Pressure(Case):
    def test_producers_wait_for_the_write_queue_and_are_not_refused(self):
        node = self.enterContext(Broker(self.dir / "n1", ["--queued-bytes-max", "2MiB"]).start())
        clients = [self.enterContext(Connection(node.kafka_address)) for _ in range(30)]
        self.assertEqual(clients[0].create("t"), Error.NONE)
        records = one("t", records=batch(bytes(100_000)))
        answers = [client.send(PRODUCE, topics=records) for _ in range(10) for client in clients]
        self.assertEqual({only(answer()).error for answer in answers}, {Error.NONE})
        self.assertEqual(clients[0].offset_at("t", LATEST), (Error.NONE, 300))

    def test_a_group_and_a_transaction_can_commit_on_a_full_disk(self):
        disk = self.enterContext(tmpfs(self.dir / "disk", 64))
        (disk / "ballast").write_bytes(b"1" * (24 << 20))
        node = self.enterContext(Broker(disk / "n1", ["--segment-bytes", "4MiB"], log=self.dir / "log").start())
        kafka = self.enterContext(Connection(node.kafka_address))
        self.assertEqual(kafka.create("t"), Error.NONE)
        kafka.wait_coordinating()
        ada = Transactor(kafka, "ada")
        self.assertEqual({ada.init(), ada.write("t", b"a"), ada.add_group("h"), ada.send_offset("t", 1, group="h")},
                         {Error.NONE})
        deadline = time.monotonic() + 120
        for size in (100_000, 2000, 1):
            records = batch(bytes(size))
            while (error := kafka.produce("t", records)[0]) == Error.NONE:
                self.assertLess(time.monotonic(), deadline)
            self.assertEqual(error, Error.KAFKA_STORAGE_ERROR)
        self.assertEqual(kafka.commit("t", 5, group="g"), Error.NONE)
        self.assertEqual([ada.commit(), ada.commit()], [Error.NONE] * 2)
        self.assertEqual(kafka.committed("h", "t"), (Error.NONE, 1))


if __name__ == "__main__":
    keep_private()
    main()
