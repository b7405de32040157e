"""What HTTP, event streams, gRPC and Durable Streams show of compacted streams and of Kafka's transactions."""

import json
from itertools import islice

from harness import rpc
from harness.case import long, main, wait_until
from harness.http import EventStream
from harness.kafka.clients import LIMIT_S, ClientCase, confluent_kafka

NDJSON = {"Accept": "application/x-ndjson"}


def offsets(records):
    return [record["offset"] if isinstance(record, dict) else record.offset for record in records]


class Readers(ClientCase, rpc.RpcCase):
    def setUp(self):
        super().setUp()
        self.http = self.enterContext(self.node.client())
        self.grpc = self.connect(self.node)
        self.stream = f"/v1/streams/{self.name}"
        self.durable = f"/v1/stream/{self.name}"
        self.log = f"/v1/log/records?prefix={self.name}"

    def get(self, target, headers=None, status=200):
        answer = self.http.get(target, headers)
        self.assertEqual(answer.status, status, answer)
        return answer

    def send(self, method, target, body, kind="application/json"):
        answer = self.http.request(method, target, {"Content-Type": kind}, json.dumps(body).encode())
        self.assertIn(answer.status, (200, 201), answer)

    def append(self, keys, value=1):
        """A key in capitals is a tombstone."""
        records = [{"key": key.lower(), **({"tombstone": True} if key.isupper() else {"value": value})} for key in keys]
        self.send("POST", self.stream + "/records", {"records": records}, "application/vnd.cairn.records+json")

    def compact(self, field, offset, **settings):
        self.send("PATCH", self.stream, {"compact": True, "compact_within_ms": 1000, **settings})
        wait_until(lambda: self.get(self.stream).json().get(field) == offset, LIMIT_S, f"{field} {offset}")

    def events(self, target, **options):
        return self.enterContext(EventStream(self.http.address, target, LIMIT_S, **options)).records()

    def follow(self, call, request):
        pages = call(request, LIMIT_S)
        self.addCleanup(pages.cancel)
        return pages

    def check_from(self, start, live, end):
        """`live` are the offsets from `start` on that have a record."""
        target = f"{self.stream}/records?from={start}&limit=2"
        page, lines = self.get(target).json(), self.get(target, NDJSON)
        message = self.grpc.read(stream=self.name, offset=start, limit=2)
        for records, resume, reach in (
                (page["records"], page["next_offset"], page["end_offset"]),
                (lines.lines(), int(lines.headers["cairn-resume-offset"]), int(lines.headers["cairn-next-offset"])),
                (message.records, message.next_offset, message.end_offset)):
            self.assertEqual(offsets(records), [offset for offset in live if offset < resume])
            self.assertEqual((bool(records), reach), (bool(live), end))
            self.assertGreater(resume, start)
        self.assertEqual((offsets(page["records"]), offsets(lines.lines())), (live[:2], live[:2]))

        consume = (rpc.log.ConsumeRequest(offset=start), LIMIT_S, [("cairn-stream", self.name)])
        if start in live:
            self.assertEqual(self.get(f"{self.stream}/records/{start}").json()["offset"], start)
            self.assertEqual(self.grpc.log.Consume(*consume).record.offset, start)
            return
        for problem in (self.get(f"{self.stream}/records/{start}", status=410).json(),
                        self.refused("OUT_OF_RANGE", self.grpc.log.Consume, *consume)):
            self.assertEqual((problem["code"], int(problem["offset"])), ("offset-removed", start))
            self.assertIn(int(problem["resume_offset"]), range(start + 1, [*live, end][0] + 1))

    def check(self, live, end, step=1):
        """Every reader gets the records at the offsets `live`, and stops at `end`."""
        for start in range(0, end, step):
            self.check_from(start, [offset for offset in live if offset >= start], end)
        self.assertEqual(self.get(f"{self.stream}/records/{end}", status=404).json()["code"], "offset-not-written")
        self.assertEqual(self.get(self.stream).json()["lowest_offset"], 0)
        durable = self.get(self.durable)
        self.assertEqual(int(durable.headers["stream-next-offset"].split("_")[1]), end)
        self.assertEqual(durable.headers["stream-up-to-date"], "true")
        for records in (durable.json(), self.records(self.name),
                        self.get(self.stream + "/records?limit=all", NDJSON).lines(),
                        self.get(self.log + "&limit=all", NDJSON).lines()):
            self.assertEqual(offsets(records), live)

        consumed = self.grpc.log.ConsumeStream(rpc.log.ConsumeRequest(), LIMIT_S, [("cairn-stream", self.name)])
        tails = (self.follow(self.grpc.cairn.Tail, rpc.api.ReadRequest(stream=self.name)),
                 self.follow(self.grpc.cairn.TailLog, rpc.api.ReadLogRequest(prefix=self.name)))
        for records in (self.events(self.stream + "/records"), self.events(self.log),
                        (message.record for message in consumed),
                        *((record for page in tail for record in page.records) for tail in tails)):
            self.assertEqual(offsets(islice(records, len(live))), live)
        consumed.cancel()
        for records in (self.get(f"/v1/log/last?prefix={self.name}").json()["records"],
                        self.grpc.cairn.ReadLast(rpc.api.ReadLastRequest(prefix=self.name), LIMIT_S).records):
            self.assertEqual(offsets(records), live[-1:])

    def durable_events(self):
        """The offsets up to the first event that says `upToDate`."""
        text = b""
        with EventStream(self.http.address, self.durable + "?offset=-1&live=sse", LIMIT_S) as events:
            pieces = events.bytes()
            while b"upToDate" not in text:
                text += next(pieces)
        return offsets(record for line in text.splitlines() if line.startswith(b"data:[")
                       for record in json.loads(line[5:]))

    def test_compaction_leaves_gaps_for_every_reader(self):
        for keys in ("ab", "axbya", "b", "cCa", "b"):
            self.append(keys)
        tag = self.get(self.durable).headers["etag"]
        self.compact("compacted_offset", 12)
        self.check([3, 5, 9, 10, 11], 12)
        self.compact("purged_offset", 11, tombstone_ms=0)
        self.check([3, 5, 10, 11], 12)
        self.assertEqual(self.durable_events(), [3, 5, 10, 11])
        self.assertEqual(next(self.events(self.stream + "/records", last_event_id=5))["offset"], 10)
        end = self.get(self.durable, {"If-None-Match": tag}).headers["stream-next-offset"]
        polled = self.get(f"{self.durable}?offset={end[:-2]}00&live=long-poll")
        self.assertEqual(offsets(polled.json())[0], 3)
        self.assertEqual(polled.headers["cache-control"], "public, no-cache")

    def test_only_committed_records_are_read(self):
        self.rd.create(self.name)
        producer = confluent_kafka.Producer(self.rd.config(transactional_id=self.name, transaction_timeout_ms=900_000))
        producer.list_topics(self.name, timeout=LIMIT_S)
        producer.init_transactions(LIMIT_S)

        def begin_with_two():
            producer.begin_transaction()
            for _ in range(2):
                producer.produce(self.name, b"1")
            self.assertEqual(producer.flush(LIMIT_S), 0)

        begin_with_two()
        self.check([], 0)
        producer.abort_transaction(LIMIT_S)
        self.check([], 2)
        self.append("a")
        begin_with_two()
        self.append("b")
        self.check([2], 3)
        tails = [self.events(self.stream + "/records?from=latest"), self.events(self.log + "&from=latest")]
        now = self.get(self.durable + "?offset=now").headers["stream-next-offset"]
        waited = self.get(self.stream + "/records?from=4&wait_ms=1").json()
        self.assertEqual((waited["records"], waited["next_offset"], waited["end_offset"]), ([], 4, 4))
        producer.commit_transaction(LIMIT_S)
        for records in (*tails, self.get(f"{self.durable}?offset={now}").json()):
            self.assertEqual(offsets(islice(records, 3)), [3, 4, 5])
        begin_with_two()
        producer.abort_transaction(LIMIT_S)
        self.check([2, 3, 4, 5], 8)
        self.assertEqual(self.durable_events(), [2, 3, 4, 5])

    @long
    def test_responses_of_many_pieces_pass_gaps(self):
        keys = [f"k{number}" if number % 7 in (2, 3) and number // 300 % 3 else "hot" for number in range(6000)]
        for first in range(0, len(keys), 100):
            self.append(keys[first:first + 100], "v" * 2000)
        self.compact("compacted_offset", len(keys))
        live = sorted({key: offset for offset, key in enumerate(keys)}.values())
        self.check(live, len(keys), step=97)
        self.assertEqual(self.durable_events(), live)
        page = self.get(self.stream + "/records?limit=400", NDJSON)
        self.assertEqual(offsets(page.lines()), live[:400])
        self.assertEqual(offsets(self.get(page.headers["link"][1:].split(">")[0]).json()["records"]), live[400:800])


if __name__ == "__main__":
    main()
