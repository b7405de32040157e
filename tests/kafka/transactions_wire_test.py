#!/usr/bin/env python3
"""The exact answers to the calls of transactions, and what readers see of them."""

from harness.case import Case, long, main, wait_until
from harness.kafka import wire
from harness.kafka.batch import CHECKED_HEAD, CONTROL, HEAD, Record, batch, records_of
from harness.kafka.brokers import Broker, BrokerCluster
from harness.kafka.case import WireCase
from harness.kafka.member import Member
from harness.kafka.transactions import (ADD_PARTITIONS, DESCRIBE_PRODUCERS, END, INIT, LIST_TRANSACTIONS,
                                        STABLE_OFFSETS, Transactor, partitions_of)
from harness.kafka.wire import FETCH, LATEST, PATIENCE_S, Api, Connection, Error, one, only
from harness.streams import Streams

OK, OLD_EPOCH, FENCED = Error.NONE, Error.INVALID_PRODUCER_EPOCH, Error.PRODUCER_FENCED
NOT_OPEN, UNKNOWN_ID = Error.INVALID_TXN_STATE, Error.INVALID_PRODUCER_ID_MAPPING
UNCOMMITTED, COMMITTED = 0, 1
HOUR_MS = 3_600_000
FETCH_4 = Api(1, 4, """replica:i32=-1 max_wait_ms:i32 min_bytes:i32 max_bytes:i32=9999 isolation:i8
    topics:{name:str partitions:{index:i32 offset:i64 max_bytes:i32=9999}}""", """
    throttle:i32 topics:{name:str partitions:{index:i32 error:i16 end:i64 stable:i64 aborted:[i64] records:bytes}}""")
# As kafka-go's Reader sends it.
FETCH_10 = Api(1, 10, """replica:i32=-1 max_wait_ms:i32 min_bytes:i32=1 max_bytes:i32=9999 isolation:i8 session:i32
    epoch:i32=-1 topics:{name:str partitions:{index:i32 leader_epoch:i32=-1 offset:i64 lowest:i64 max_bytes:i32=9999}}
    forgotten:[i32]""", """throttle:i32 error:i16 session:i32
    topics:{name:str partitions:{index:i32 error:i16 end:i64 stable:i64 lowest:i64 aborted:[i64] records:bytes}}""")


def made_up(partition):
    """The number of markers and empty batches."""
    data, count = partition.records, 0
    while data:
        attributes, *_, records = CHECKED_HEAD.unpack_from(data, HEAD.size)
        count += bool(attributes & CONTROL or records == 0)
        data = data[12 + HEAD.unpack_from(data)[1]:]
    return count


def by_offset(partition):
    assert (partition.error, partition.aborted) == (OK, []), partition
    return {record.offset: record.value for record in records_of(partition.records, with_gaps=True)}


class Rules(WireCase):
    partitions = 2

    def setUp(self):
        super().setUp()
        self.kafka.wait_coordinating()
        self.ada = self.producer()

    def producer(self, suffix="", **fields):
        made = Transactor(self.kafka, self.name + suffix)
        self.ok(made.init(**fields))
        return made

    def ok(self, *errors):
        self.assertEqual(errors, (OK,) * len(errors))

    def read(self, isolation=COMMITTED, **fields):
        return by_offset(self.kafka.fetch(self.name, isolation=isolation, **fields))

    def ends(self):
        """The stable offset and the next one, on which Fetch and ListOffsets agree."""
        listed = [only(self.kafka.call(wire.LIST_OFFSETS, isolation=level, topics=one(self.name, time=LATEST))).offset
                  for level in (COMMITTED, UNCOMMITTED)]
        for level in (COMMITTED, UNCOMMITTED):
            fetched = self.kafka.fetch(self.name, isolation=level)
            self.assertEqual([fetched.last_stable, fetched.high_watermark], listed)
        return listed

    def offset(self, **fields):
        found = only(self.kafka.call(STABLE_OFFSETS, group=self.name, **{"topics": partitions_of(self.name)} | fields))
        return found.error, found.offset

    def steps_of(self, producer, version):
        return [producer.add(self.name, version=version), producer.add_group(self.name, version),
                producer.produce(self.name, b"%d" % version),
                producer.send_offset(self.name, version, version, group=self.name), producer.commit(version)]

    def test_every_version_commits_records_and_offsets(self):
        for version in range(4):
            self.ok(self.ada.init(version), *self.steps_of(self.ada, version))
            self.assertEqual((self.ada.epoch, self.offset()), (version + 1, (OK, version)))
        self.assertEqual(self.kafka.values(self.name), [b"0", b"1", b"2", b"3"])

    def test_a_cluster_setting_caps_the_timeout(self):
        def cap(ms):
            Streams(self.node).call("PATCH", "/v1/settings", {"transaction_timeout_max_ms": ms}, 200)
        self.addCleanup(cap, None)
        self.ok(self.ada.write(self.name, b"begun"))
        cap(60_000)
        self.assertEqual(self.ada.init(timeout_ms=60_001), Error.INVALID_TRANSACTION_TIMEOUT)
        self.ok(self.ada.write(self.name, b"not fenced"), self.ada.commit())
        self.assertEqual(self.ada.add(self.name), Error.INVALID_TRANSACTION_TIMEOUT)
        self.ok(self.ada.init(timeout_ms=60_000), self.ada.add(self.name))
        cap(None)
        self.ok(self.ada.init(timeout_ms=24 * HOUR_MS))

    def test_committed_readers_wait_at_the_first_open_record(self):
        self.store(batch(b"before"))
        self.ok(self.ada.write(self.name, b"a"), self.ada.write(self.name, b"b", partition=1))
        self.store(batch(b"after"))
        self.assertEqual([self.read(), self.read(partition=1), self.read(offset=2)], [{0: b"before"}, {}, {}])
        self.assertEqual(self.read(UNCOMMITTED), {0: b"before", 1: b"a", 2: b"after"})
        self.assertEqual(Streams(self.node).values(self.name), ["before"])
        self.assertEqual(self.ends(), [1, 3])
        self.assertEqual(self.kafka.fetch(self.name, 4, isolation=COMMITTED).error, Error.OFFSET_OUT_OF_RANGE)
        waiting = self.connect().send(FETCH, topics=one(self.name, offset=2), isolation=COMMITTED, max_wait_ms=60_000)
        self.ok(self.ada.commit())
        self.assertEqual(by_offset(only(waiting())), {2: b"after"})
        self.assertEqual([self.read(offset=1), self.read(partition=1)], [{1: b"a", 2: b"after"}, {0: b"b"}])
        self.assertEqual(self.ends(), [3, 3])

    def test_nobody_gets_aborted_records(self):
        bob = self.producer("-bob")
        for _ in range(2):
            self.ok(self.ada.write(self.name, b"no", b"no"), bob.write(self.name, b"yes"))
        self.ok(self.ada.abort())
        self.assertEqual([self.read(), self.read(UNCOMMITTED), self.ends()], [{}, {2: b"yes", 5: b"yes"}, [2, 6]])
        self.ok(bob.commit(), self.ada.write(self.name, b"next"), self.ada.commit())
        self.assertEqual(self.read(offset=1), {2: b"yes", 5: b"yes", 6: b"next"})
        self.assertEqual(self.read(offset=3, max_bytes=1), {5: b"yes"})

    def test_a_made_up_batch_leads_over_a_gap_at_the_end(self):
        def shape(response):
            data = only(response).records
            self.assertEqual(by_offset(only(response)), {})
            attributes, last_delta, _, _, *rest = CHECKED_HEAD.unpack_from(data, HEAD.size)
            return HEAD.unpack_from(data)[0], last_delta, attributes, *rest
        self.ok(self.ada.write(self.name, b"a", b"b", b"c"))
        topics, marker, empty = one(self.name, offset=1), (2, 0, 0x30, 0, 0, -1, 1), (1, 1, 0, -1, -1, -1, 0)
        waiting = self.connect().send(FETCH, topics=topics, isolation=COMMITTED, max_wait_ms=60_000)
        self.ok(self.ada.abort())
        self.assertEqual(shape(waiting()), marker)
        self.assertEqual([shape(self.kafka.call(api, topics=topics, isolation=level, max_bytes=1))
                          for api in (FETCH, FETCH_4) for level in (COMMITTED, UNCOMMITTED)], [marker] * 3 + [empty])
        self.assertEqual(self.kafka.fetch(self.name, 3).records, b"")

    def check_nothing_is_made_up(self, topic, live):
        for start in (0, 1, live[2], live[2] + 1):
            for max_bytes in range(1, 2000, 90):
                got = self.kafka.fetch(topic, start, max_bytes=max_bytes)
                offsets = list(by_offset(got))
                self.assertEqual(made_up(got), 0, (start, max_bytes))
                self.assertEqual(offsets, [offset for offset in live if offset >= start][:len(offsets) or 1])

    def test_nothing_is_made_up_for_a_gap_that_a_record_follows(self):
        table, live = f"{self.name}.table", {}
        self.ok(self.kafka.create(table, settings={"cleanup.policy": "compact", "max.compaction.lag.ms": "1000"}))
        for offset in range(200):
            key = b"%d" % (offset % 9 == 0 and offset)
            self.ok(self.kafka.produce(table, batch(Record(bytes(300), key)))[0])
            live[key] = offset
        wait_until(lambda: 197 not in by_offset(self.kafka.fetch(table, 197)), PATIENCE_S, "a round")
        self.check_nothing_is_made_up(table, sorted(live.values()))

    def test_nothing_is_made_up_between_aborted_transactions(self):
        bob = self.producer("-bob")
        live = [self.store(batch(b"first"))]
        self.ok(self.ada.add(self.name), bob.add(self.name))
        for count in (1, 3, 600):  # one read looks at 1024 ranges
            for _ in range(count):
                self.ok(self.ada.produce(self.name, b"no"), bob.produce(self.name, b"no"))
            live.append(self.store(batch(b"yes")))
        self.ok(self.ada.abort(), bob.abort())
        self.check_nothing_is_made_up(self.name, live)

    def test_kafka_go_waits_at_a_gap_at_the_end(self):
        def fetch(offset, wait_ms=0, **fields):
            return self.connect().send(FETCH_10, topics=one(self.name, offset=offset, **fields), max_wait_ms=wait_ms)
        self.store(batch(b"first"))
        self.ok(self.ada.write(self.name, b"a", b"b"), self.ada.abort())
        waiting = fetch(1, 60_000)
        answers = [only(answer()) for answer in (fetch(0), fetch(1), fetch(1, lowest=-1))]
        self.store(batch(b"next"))
        self.assertEqual([(by_offset(got), made_up(got)) for got in (*answers, only(waiting()))],
                         [({0: b"first"}, 0), ({}, 0), ({}, 1), ({3: b"next"}, 0)])

    def test_only_a_producer_that_may_wait_for_a_former_coordinator_is_disconnected(self):
        new, busy, stalled = (Transactor(self.connect(), **self.ada.identity) for _ in range(3))
        new.identity["transaction"] += "-new"
        self.ok(new.init(), new.add_group(self.name), busy.add_group(self.name),
                busy.send_offset(self.name, 0, group=self.name), stalled.add_group(self.name))
        self.assertTrue(stalled.kafka.is_closed())
        self.ok(new.commit(), busy.commit())

    def test_a_fenced_producer_gets_the_code_that_its_version_knows(self):
        self.ok(self.ada.write(self.name, b"old"))
        heir = self.producer()
        self.assertEqual((heir.id, heir.epoch), (self.ada.id, 1))
        self.ok(heir.add(self.name), heir.add_group(self.name))
        for version, code in enumerate((OLD_EPOCH, OLD_EPOCH, FENCED, FENCED)):
            self.assertEqual(self.steps_of(self.ada, version), [code, code, OLD_EPOCH, OLD_EPOCH, code])
        self.assertEqual([self.ada.init(version, id=heir.id, epoch=0) for version in (3, 4)], [OLD_EPOCH, FENCED])
        self.ok(heir.produce(self.name, b"new"), heir.commit())
        self.assertEqual([self.read(), self.offset()], [{1: b"new"}, (OK, -1)])

    def test_an_unknown_id_or_another_producer_is_refused(self):
        for name, number in ((f"{self.name}-absent", self.ada.id), (self.name, self.ada.id ^ 1)):
            self.assertEqual(self.steps_of(Transactor(self.kafka, name, id=number, epoch=0), 3), [UNKNOWN_ID] * 5)

    def test_init_with_the_current_epoch_raises_it_and_can_be_repeated(self):
        for named, given in ((0, 1), (0, 1), (1, 2)):
            self.assertEqual((self.ada.init(id=self.ada.id, epoch=named), self.ada.epoch), (OK, given))
        self.assertEqual([self.ada.init(id=self.ada.id, epoch=named) for named in (0, 3)], [FENCED] * 2)

    def test_init_with_another_producer_id_is_fenced(self):
        self.assertEqual([self.ada.init(version, id=self.ada.id ^ 1, epoch=0) for version in (3, 4)],
                         [OLD_EPOCH, FENCED])

    def test_a_bad_init_changes_nothing(self):
        self.ok(self.ada.add(self.name))
        self.assertEqual({self.ada.init(timeout_ms=ms) for ms in (-1, 0, 24 * HOUR_MS + 1)},
                         {Error.INVALID_TRANSACTION_TIMEOUT})
        self.assertEqual({self.ada.init(id=self.ada.id), self.ada.init(epoch=0), Transactor(self.kafka, "").init(),
                          Transactor(self.kafka, "x" * 501).init()}, {Error.INVALID_REQUEST})
        self.ok(self.ada.commit())

    def test_partitions_are_added_all_or_none(self):
        for bad in (partitions_of(self.name, 2), partitions_of(self.name, -1), partitions_of("no name")):
            answer = self.kafka.call(ADD_PARTITIONS[0], topics=partitions_of(self.name) + bad, **self.ada.identity)
            self.assertEqual([topic.partitions[0].error for topic in answer.topics],
                             [Error.OPERATION_NOT_ATTEMPTED, Error.UNKNOWN_TOPIC_OR_PARTITION])
        self.assertEqual(self.ada.describe().state, "Empty")

    def test_only_what_was_added_can_be_written(self):
        self.ok(self.ada.add(self.name, 1))
        self.assertEqual([self.ada.produce(self.name, b"a"), self.ada.send_offset(self.name, 1, group=self.name)],
                         [NOT_OPEN] * 2)
        self.ok(self.ada.write(self.name, b"b"), self.ada.commit())
        self.assertEqual([self.ada.produce(self.name, b"late"), self.ends()], [NOT_OPEN, [1, 1]])

    def test_a_repeated_batch_is_stored_once(self):
        for _ in range(2):
            self.ada.sequences.clear()
            self.ok(self.ada.write(self.name, b"a"))
        self.ok(self.ada.commit())
        self.assertEqual(self.read(), {0: b"a"})

    def test_an_end_can_be_repeated_but_not_changed(self):
        self.assertEqual([self.ada.commit(), self.ada.abort()], [NOT_OPEN] * 2)
        for end, other in ((self.ada.commit, self.ada.abort), (self.ada.abort, self.ada.commit)):
            self.assertEqual([self.ada.add(self.name), end(), end(), other(), end()], [OK, OK, OK, NOT_OPEN, OK])

    def test_a_transaction_that_never_ends_is_aborted(self):
        slow = self.producer("-slow", timeout_ms=200)
        self.assertIn(slow.write(self.name, b"never"), (OK, OLD_EPOCH))
        offset = self.store(batch(b"plain"))
        wait_until(lambda: slow.describe().state == "CompleteAbort", PATIENCE_S, slow.describe)
        self.assertEqual([slow.commit(), self.read()], [FENCED, {offset: b"plain"}])

    def test_a_topic_that_is_deleted_inside_a_transaction_is_skipped(self):
        other = f"{self.name}.other"
        self.ok(self.kafka.create(other))
        for end in (self.ada.commit, self.ada.abort):
            self.ok(self.ada.init(), self.ada.write(self.name, b"a"), self.ada.write(other, b"gone"),
                    self.ada.add_group(self.name), self.ada.send_offset(other, 1, group=self.name))
            self.kafka.call(wire.DELETE_TOPICS, names=[other])
            self.assertEqual(self.ada.produce(other, b"b"), Error.UNKNOWN_TOPIC_OR_PARTITION)
            self.ok(self.kafka.create(other), self.kafka.produce(other, batch(b"new"))[0], end())
            self.assertEqual([self.read(), self.kafka.values(other), self.kafka.committed(self.name, other)],
                             [{0: b"a"}, [b"new"], (OK, -1)])

    def test_a_compacted_topic_needs_keys(self):
        table = f"{self.name}.table"
        self.ok(self.kafka.create(table, settings={"cleanup.policy": "compact"}))
        self.assertEqual(self.ada.write(table, Record(b"a", b"key"), b"no key"), Error.INVALID_RECORD)
        self.ok(self.ada.write(table, Record(b"b", b"")), self.ada.commit())
        self.assertEqual(self.kafka.values(table), [b"b"])

    def test_a_pending_offset_is_unstable(self):
        for end, old, sent in ((self.ada.commit, -1, 5), (self.ada.abort, 5, 9)):
            self.ok(self.ada.add_group(self.name), self.ada.send_offset(self.name, sent, group=self.name))
            self.assertEqual([self.offset(), self.offset(topics=None)], [(Error.UNSTABLE_OFFSET_COMMIT, -1000)] * 2)
            self.assertEqual(self.offset(needs_stable=False), (OK, old))
            self.assertEqual(self.offset(topics=partitions_of(self.name, 1)), (OK, -1))
            self.assertEqual([end(), self.offset()], [OK, (OK, 5)])

    def test_the_member_is_checked_when_it_sends_offsets_and_not_at_the_end(self):
        def send(**changes):
            return self.ada.send_offset(self.name, 7, **member.identity | changes)
        member = Member(self.kafka, self.name, "static")
        self.ok(self.ada.add_group(self.name), member.begin_join()().error)
        self.ok(send(), member.send_sync([(member, b"all")])().error, send())
        self.assertEqual([send(generation=9), send(member="other", instance=None), send(member="other")],
                         [Error.ILLEGAL_GENERATION, Error.UNKNOWN_MEMBER_ID, Error.FENCED_INSTANCE_ID])
        self.ok(send(generation=-1, member="", instance=None), send(), member.leave(), self.ada.commit())
        self.assertEqual(self.offset(), (OK, 7))

    def test_what_an_operator_sees(self):
        self.store(batch(b"plain"))
        self.ok(self.ada.write(self.name, b"a", b"b", b"c"), self.ada.add(self.name, 1))
        found = self.ada.describe()
        self.assertEqual((found.state, found.timeout_ms, found.id, found.epoch, *map(vars, found.topics)),
                         ("Ongoing", 900_000, self.ada.id, 0, {"name": self.name, "partitions": [0, 1]}))
        self.assertEqual(Transactor(self.kafka, "absent").describe().error, Error.TRANSACTIONAL_ID_NOT_FOUND)
        (topic,) = self.kafka.call(DESCRIBE_PRODUCERS, topics=partitions_of(self.name, 0, 1, 2)).topics
        self.assertEqual([(each.error, [(row.id, row.last_sequence, row.first_offset) for row in each.producers])
                          for each in topic.partitions],
                         [(OK, [(self.ada.id, 2, 1)]), (OK, []), (Error.UNKNOWN_TOPIC_OR_PARTITION, [])])
        self.ok(self.ada.commit())
        for states, names in ((["Odd", "PrepareCommit", "Ongoing"], []), (["Odd", "CompleteCommit"], [self.name])):
            listed = self.kafka.call(LIST_TRANSACTIONS, states=states, ids=[self.ada.id])
            self.assertEqual((listed.unknown, [each.name for each in listed.found]), (["Odd"], names))

    def test_producers_without_open_records_are_described_until_the_topic_is_deleted(self):
        def described():
            found = only(self.kafka.call(DESCRIBE_PRODUCERS, topics=partitions_of(self.name))).producers
            self.assertTrue(all(row.last_ms > 0 for row in found))
            return [(row.id, row.epoch, row.last_sequence, row.first_offset) for row in found]
        bob, other = self.producer("-bob"), self.producer("-eu")
        self.ok(self.ada.write(self.name, b"a", b"b"), self.ada.commit(), bob.write(self.name, b"c"), bob.abort(),
                other.write(self.name, b"d", partition=1))
        self.store(batch(b"e", producer=7, epoch=3, sequence=0))
        self.assertCountEqual(described(), [(self.ada.id, 0, 1, -1), (bob.id, 0, 0, -1), (7, 3, 0, -1)])
        # Flink aborts what this finds, if the name starts with its own.
        ids = [row[0] for row in described()]
        self.assertEqual(self.kafka.call(LIST_TRANSACTIONS, states=["Ongoing"], ids=ids).found, [])
        self.kafka.call(wire.DELETE_TOPICS, names=[self.name])
        self.ok(self.kafka.create(self.name), other.commit())
        self.assertEqual(described(), [])

    def test_the_calls_of_flinks_sink(self):
        # Each checkpoint has an id. The job dies with three open, and starts again from the first.
        sinks = [self.producer(f"-0-{checkpoint}", timeout_ms=HOUR_MS) for checkpoint in range(3)]
        self.ok(*(sink.write(self.name, b"%d" % checkpoint) for checkpoint, sink in enumerate(sinks)))
        for _ in range(2):
            self.ok(Transactor(self.connect(), **sinks[0].identity).commit())
        # It finds the others by listing them, or by taking ids until one has epoch 0.
        writers = only(self.kafka.call(DESCRIBE_PRODUCERS, topics=partitions_of(self.name))).producers
        listed = self.kafka.call(LIST_TRANSACTIONS, states=["Ongoing"], ids=[writer.id for writer in writers])
        self.assertCountEqual([each.name for each in listed.found], [f"{self.name}-0-1", f"{self.name}-0-2"])
        self.assertEqual([self.producer(f"-0-{checkpoint}").epoch for checkpoint in (1, 2, 3)], [1, 1, 0])
        self.assertEqual([self.read(), self.ends(), sinks[1].commit()], [{0: b"0"}, [3, 3], FENCED])

    @long
    def test_a_million_ids_replace_the_oldest_finished_ones(self):
        idle, connections = self.producer("-idle"), [self.connect() for _ in range(500)]
        self.ok(self.ada.write(self.name, b"a"))
        frame = INIT[0].frame(INIT[0].body(transaction="NUMBERED"))
        for first in range(0, 1_000_000, len(connections)):
            for number, kafka in enumerate(connections, first):
                kafka.write(frame.replace(b"NUMBERED", b"%08d" % number))
            self.assertEqual({kafka.read_frame()[8:10] for kafka in connections}, {bytes(2)})
        self.assertEqual(len(self.kafka.call(LIST_TRANSACTIONS, states=["Empty"]).found), 200_000)
        self.assertEqual([idle.add(self.name), self.ada.commit(), self.read()], [UNKNOWN_ID, OK, {0: b"a"}])
        self.ok(idle.init(id=idle.id, epoch=0), idle.add(self.name))


class Clusters(Case):
    def connect(self, node):
        return self.enterContext(Connection(node.kafka_address))

    def test_producers_are_kept_from_cluster_version_11(self):
        for version, ids in (("10", []), ("11", [7])):
            node = self.enterContext(Broker(self.dir / version, ["--max-cluster-version", version])).start()
            kafka = self.connect(node)
            self.assertEqual([kafka.create("t"), kafka.produce("t", batch(b"a", producer=7, epoch=0, sequence=0))],
                             [OK, (OK, 0)])
            node.stop()
            found = only(self.connect(node.start()).call(DESCRIBE_PRODUCERS, topics=partitions_of("t")))
            self.assertEqual((found.error, [row.id for row in found.producers]), (OK, ids))

    def test_an_older_cluster_version_is_named(self):
        kafka = self.connect(self.enterContext(Broker(self.dir / "n1", ["--max-cluster-version", "8"])).start())
        kafka.wait_coordinating()
        found = kafka.call(wire.FIND_COORDINATOR, key="payments", kind=1)
        self.assertEqual((found.error, found.id), (Error.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, -1))
        self.assertIn("transactions needs cluster version 9", found.message)
        granted = kafka.call(wire.INIT_PRODUCER_ID, transaction="payments")
        self.assertEqual((granted.error, granted.id), (Error.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, -1))

    @long
    def test_a_commit_that_waits_at_a_former_leader_does_not_end_the_next_transaction(self):
        cluster = self.enterContext(BrokerCluster(self.dir)).start()
        old = cluster.wait_leader()
        kafka = self.connect(old)
        wait_until(lambda: kafka.create("t") in (OK, Error.TOPIC_ALREADY_EXISTS), PATIENCE_S, "the topic")
        ada = Transactor(kafka, "ada")
        self.assertEqual([ada.init(), ada.write("t", b"first")], [OK, OK])
        old.pause()
        late = kafka.send(END[3], commits=True, **ada.identity)
        others = [self.connect(node) for node in cluster if node is not old]

        def commits_at(connection):
            ada.kafka = connection
            return ada.commit() == OK
        wait_until(lambda: any(map(commits_at, others)), PATIENCE_S, "a new leader commits")
        self.assertEqual(ada.write("t", b"second"), OK)
        old.resume()
        self.assertIn(late().error, (Error.COORDINATOR_NOT_AVAILABLE, Error.NOT_COORDINATOR))
        self.assertEqual([each.state for at in others for each in at.call(LIST_TRANSACTIONS).found], ["Ongoing"])
        self.assertEqual([ada.abort(), by_offset(ada.kafka.fetch("t"))], [OK, {0: b"first"}])


if __name__ == "__main__":
    main()
