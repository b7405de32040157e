"""A load whose live data stays the same, while streams, topics, groups, producers and tokens come and go.

It runs in the caller's thread, one step at a time. So the caller can move the clocks between two steps, when no lease
or transaction is open. Each step reads back what it has written, and raises an exception if that differs.
"""

import contextlib
import random
import time
from types import SimpleNamespace

from .http import NotSent, Unknown
from .kafka import wire
from .kafka.batch import Record, batch, records_of
from .kafka.member import Member
from .kafka.transactions import Transactor
from .kafka.wire import Error
from .stream_load import StreamLoad
from .streams import Streams, path
from .subscriptions import Subscription, result

PATIENCE_S = 300
DAY_MS = 86_400_000
KEPT = 200  # records of each stream that lasts
BULK_KEPT = 6
RETRIABLE = {Error.LEADER_NOT_AVAILABLE, Error.NOT_LEADER_OR_FOLLOWER, Error.REQUEST_TIMED_OUT, Error.NOT_COORDINATOR,
             Error.COORDINATOR_LOAD_IN_PROGRESS, Error.COORDINATOR_NOT_AVAILABLE, Error.NOT_ENOUGH_REPLICAS,
             Error.KAFKA_STORAGE_ERROR}


def attempts(what):
    """Loops with pauses, and fails with what() when the patience ends."""
    deadline = time.monotonic() + PATIENCE_S
    while time.monotonic() < deadline:
        yield
        time.sleep(0.5)
    raise AssertionError(f"not within {PATIENCE_S} s: {what()}")


def expect(found, *allowed):
    assert found in allowed, f"found {found!r}, expected {' or '.join(map(repr, allowed))}"


class PatientStreams(Streams):
    """Repeats each request until its outcome is known."""

    def call(self, method, target, body=None, status=None, **headers):
        response = None
        for _ in attempts(lambda: f"{method} {target}: {response}"):  # noqa: B023 (it must show the last response)
            with contextlib.suppress(NotSent, Unknown):
                response = super().call(method, target, body, **headers)
                if response.status not in (429, 503, 504):
                    break
        if status is None:
            return response
        assert response.status == status, f"{method} {target}: expected {status}, got {response}"
        return response.json() if response.body else None


def is_retriable(part):
    if isinstance(part, SimpleNamespace):
        return getattr(part, "error", None) in RETRIABLE or is_retriable(list(vars(part).values()))
    return isinstance(part, list) and any(map(is_retriable, part))


class PatientKafka(wire.Connection):
    """Follows the leader, and repeats each request as a Kafka client does."""

    def __init__(self, cluster, tls):
        self.cluster, self.tls = cluster, tls
        self.connect()

    def connect(self):
        super().__init__(self.cluster.wait_leader(timeout_s=PATIENCE_S).kafka_address, self.tls)

    def send(self, api, **fields):
        response = None
        for _ in attempts(lambda: f"Kafka request {api.key}: {response}"):  # noqa: B023 (as above)
            with contextlib.suppress(OSError, wire.Closed):
                response = super().send(api, **fields)()
                if not is_retriable(response):
                    break
            self.socket.close()
            with contextlib.suppress(OSError):
                self.connect()
        return lambda: response


class Turnover(StreamLoad):
    def __init__(self, cluster, seed, tls):
        self.rng = random.Random(seed)
        self.apis = [PatientStreams(node, 60) for node in cluster]
        super().__init__(cluster, seed, writers=0)
        self.kafka = PatientKafka(cluster, tls)
        self.names = [self.fresh("soak/few/" if slot % 2 else "soak/all/") for slot in range(40)]
        self.table, self.bulk = {}, []
        expect(self.api.call("PUT", path("bulk"), {"retention_records": BULK_KEPT}).status, 200, 201)
        for prefix, settings in (("writer/", {"retention_records": KEPT}), ("jobs/", {"expire_ms": 2 * DAY_MS})):
            self.api.call("PUT", "/v1/defaults", {"prefix": prefix, "settings": settings}, 200)
        self.api.call("PATCH", "/v1/quotas", {"prefix": "soak/", "bytes_max": 1 << 30}, 200)
        self.create_topic("events", 1, {"retention.ms": str(3 * DAY_MS)})
        self.create_topic("table", 1, {"cleanup.policy": "compact"})
        self.subscribe("work", prefix="jobs/")
        # Each step, and after how many rounds it runs again.
        self.steps = ((self.change_streams, 1), (self.run_job, 1), (self.produce_and_consume, 2), (self.transact, 2),
                      (self.use_topic, 7), (self.use_subscription, 7), (self.use_token, 11), (self.reconnect, 13))

    @property
    def api(self):
        return self.rng.choice(self.apis)

    def insist(self, rng, method, target, body=None, **headers):
        self.requests += 1
        return self.api.call(method, target, body, **headers)

    def fresh(self, prefix=""):
        return f"{prefix}{self.rng.getrandbits(64):016x}"

    def create_topic(self, *topic):
        expect(self.kafka.create(*topic), Error.NONE, Error.TOPIC_ALREADY_EXISTS)

    def subscribe(self, name, **selector):
        settings = {"lease_ms": 120_000, "retry_ms": 1, **selector}
        expect(self.api.call("PUT", f"/v1/subscriptions/{name}", settings).status, 200, 201)

    def change_streams(self):
        names = self.rng.sample(self.names, 3)
        self.append(self.rng, 0, names)
        for name in names:
            lowest, values = self.expected[name]
            expect((name, self.api.values(name)), (name, values[lowest:]))
        self.api.call("PUT", path(names[0], "/cursors/reader"), {"offset": len(self.expected[names[0]][1])}, 200)
        if self.manage(self.rng, names[0]):
            self.names[self.names.index(names[0])] = self.fresh(names[0].rpartition("/")[0] + "/")

    def run_job(self, subscription="work", prefix="jobs/"):
        """A new producer adds a job to a new stream. A new worker must get just that job, and store one result."""
        job = self.fresh()
        self.api.append(prefix + job, job, Cairn_Producer_Id=job, Cairn_Producer_Epoch=0, Cairn_Producer_Seq=0)
        work = Subscription(None, subscription, self.api)
        for _ in attempts(work.describe):
            if leases := work.pull(wait_ms=10_000, leases=10, worker=job):
                break
        start = self.api.append("writer/results", "start", Idempotency_Key=job)["offset"]
        for lease in leases:
            [record] = lease["records"]
            work.commit(lease, result(record["value"], "writer/results"), Idempotency_Key=self.fresh())
        expect(self.api.values("writer/results", start), ["start", job])
        return prefix + job

    def use_subscription(self):
        name = self.fresh("once")
        self.subscribe(name, prefix=f"{name}/")
        for target in (path(self.run_job(name, f"{name}/")), f"/v1/subscriptions/{name}"):
            expect(self.api.call("DELETE", target).status, 204, 404)

    def produce_and_consume(self, topic="events"):
        """A new producer writes a batch, and a new group reads it. Most groups are then left to expire."""
        values = [self.fresh().encode() * 8 for _ in range(5)]
        producer = self.kafka.call(wire.INIT_PRODUCER_ID)
        error, offset = self.kafka.produce(topic, batch(*values, producer=producer.id, epoch=0, sequence=0))
        expect(error, Error.NONE)
        fetched = self.kafka.fetch(topic, offset, max_wait_ms=30_000)
        expect([record.value for record in records_of(fetched.records)], values)
        for _ in attempts(lambda: "a group that commits"):
            group = self.fresh("group")
            member = Member(self.kafka, group)
            error = (member.begin_join(rebalance_ms=1000)().error or member.send_sync([(member, b"all")])().error or
                     member.commit(topic, offset + len(values)))
            if not error:
                break
            expect(error, Error.UNKNOWN_MEMBER_ID, Error.REBALANCE_IN_PROGRESS, Error.ILLEGAL_GENERATION)
        expect(self.kafka.committed(group, topic), (Error.NONE, offset + len(values)))
        if self.rng.random() < 0.7:
            member.leave()
            if self.rng.random() < 0.3:
                self.kafka.call(wire.DELETE_GROUPS, groups=[group])

    def use_topic(self):
        topic = self.fresh("topic")
        self.create_topic(topic, 3)
        self.produce_and_consume(topic)
        expect(self.kafka.call(wire.DELETE_TOPICS, names=[topic]).topics[0].error,
               Error.NONE, Error.UNKNOWN_TOPIC_OR_PARTITION)

    def transact(self):
        """A new transactional id adds a key to the compacted topic, changes one and deletes one, or aborts all that."""
        changes = {self.fresh("k"): self.fresh("v")}
        if len(self.table) >= 20:
            changes.update(zip(self.rng.sample(list(self.table), 2), (self.fresh("v"), None), strict=True))
        records = [Record(value and value.encode(), key.encode()) for key, value in changes.items()]
        producer, commits = Transactor(self.kafka, self.fresh("transaction")), self.rng.random() < 0.7
        end = producer.commit if commits else producer.abort
        expect(producer.init() or producer.write("table", *records) or end(), Error.NONE)
        if commits:
            self.table = {key: value for key, value in (self.table | changes).items() if value}
        self.check_table(self.api)

    def check_table(self, api):
        records = api.pages(path("table", "/records?limit=10000"), "offset", "earliest")
        latest = {record["key"]: record.get("value") for record in records}
        expect({key: value for key, value in latest.items() if value}, self.table)

    def use_token(self):
        """A new subject gets a token, which gives it no permission."""
        api = self.api
        token = api.call("POST", "/v1/tokens", {"subject": self.fresh("user"), "expires_ms": DAY_MS}, 201)["token"]
        api.get(path("table"), 403, Authorization=f"Bearer {token}")

    def add_bulk(self):
        """Four calls a day fill a chain of backups with enough dead records that it starts anew each month."""
        self.bulk = [*self.bulk, self.fresh() * 10_000][-BULK_KEPT:]
        self.api.append("bulk", self.bulk[-1], Idempotency_Key=self.fresh())
        assert self.api.values("bulk") == self.bulk, "the stream 'bulk' differs"

    def reconnect(self):
        self.api.http.close()
        self.kafka.socket.close()

    def check_all(self, api):
        expect(api.log_by_stream("soak/"),
               {name: values[lowest:] for name, (lowest, values) in self.expected.items() if values[lowest:]})
        self.check_table(api)
