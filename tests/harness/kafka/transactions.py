"""The calls of transactions, by version, and a producer that takes each step when it is told to."""

from collections import Counter

from .batch import TRANSACTIONAL, batch
from .wire import Api, Error, one, only

SENDER = "transaction:str id:i64 epoch:i16"
ERROR, ERRORS = "throttle:i32 error:i16", "throttle:i32 topics:{name:str partitions:{index:i32 error:i16}}"
TOPICS = "topics:{name:str partitions:[i32]}"
INIT = [Api(22, n, "transaction:str timeout_ms:i32=900000" + " id:i64=-1 epoch:i16=-1" * (n >= 3),
            f"{ERROR} id:i64 epoch:i16", n >= 2) for n in range(5)]
ADD_PARTITIONS = [Api(24, n, f"{SENDER} {TOPICS}", ERRORS, n == 3) for n in range(4)]
ADD_OFFSETS = [Api(25, n, f"{SENDER} group:str", ERROR, n == 3) for n in range(4)]
END = [Api(26, n, f"{SENDER} commits:i8", ERROR, n == 3) for n in range(4)]
COMMIT_OFFSETS = [Api(28, n, f"""
    transaction:str group:str id:i64 epoch:i16 {"generation:i32=-1 member:str instance:str=null" * (n == 3)}
    topics:{{name:str partitions:{{index:i32 offset:i64 {"leader_epoch:i32=-1" * (n >= 2)} text:str}}}}""",
                      ERRORS, n == 3) for n in range(4)]
STABLE_OFFSETS = Api(9, 7, f"group:str {TOPICS} needs_stable:i8=1", """
    throttle:i32 topics:{name:str partitions:{index:i32 offset:i64 leader_epoch:i32 text:str error:i16}} error:i16""",
                     True)
DESCRIBE_PRODUCERS = Api(61, 0, TOPICS, """
    throttle:i32 topics:{name:str partitions:{index:i32 error:i16 message:str
    producers:{id:i64 epoch:i32 last_sequence:i32 last_ms:i64 coordinator_epoch:i32 first_offset:i64}}}""", True)
DESCRIBE_TRANSACTIONS = Api(65, 0, "names:[str]", f"""
    throttle:i32 found:{{error:i16 name:str state:str timeout_ms:i32 start_ms:i64 id:i64 epoch:i16 {TOPICS}}}""", True)
LIST_TRANSACTIONS = Api(66, 0, "states:[str] ids:[i64]", f"{ERROR} unknown:[str] found:{{name:str id:i64 state:str}}",
                        True)


def partitions_of(topic, *indexes):
    return [{"name": topic, "partitions": indexes or [0]}]


class Transactor:
    """Each step returns its error."""

    def __init__(self, kafka, transaction, **numbers):
        self.kafka = kafka
        self.identity = {"transaction": transaction, "id": -1, "epoch": -1, **numbers}
        self.sequences = Counter()

    @property
    def id(self):
        return self.identity["id"]

    @property
    def epoch(self):
        return self.identity["epoch"]

    def init(self, version=4, **fields):
        answer = self.kafka.call(INIT[version], transaction=self.identity["transaction"], **fields)
        if answer.error == Error.NONE:
            self.identity.update(id=answer.id, epoch=answer.epoch)
            self.sequences.clear()
        return answer.error

    def add(self, topic, partition=0, version=3):
        topics = partitions_of(topic, partition)
        return only(self.kafka.call(ADD_PARTITIONS[version], topics=topics, **self.identity)).error

    def produce(self, topic, *records, partition=0):
        data = batch(*records, attributes=TRANSACTIONAL, producer=self.id, epoch=self.epoch,
                     sequence=self.sequences[topic, partition])
        error, _ = self.kafka.produce(topic, data, partition, transaction=self.identity["transaction"])
        if error == Error.NONE:
            self.sequences[topic, partition] += len(records)
        return error

    def write(self, topic, *records, partition=0):
        return self.add(topic, partition) or self.produce(topic, *records, partition=partition)

    def add_group(self, group, version=3):
        return self.kafka.call(ADD_OFFSETS[version], group=group, **self.identity).error

    def send_offset(self, topic, offset, version=3, **member):
        topics = one(topic, offset=offset)
        return only(self.kafka.call(COMMIT_OFFSETS[version], topics=topics, **self.identity, **member)).error

    def commit(self, version=3):
        return self.kafka.call(END[version], commits=True, **self.identity).error

    def abort(self):
        return self.kafka.call(END[3], commits=False, **self.identity).error

    def describe(self):
        return self.kafka.call(DESCRIBE_TRANSACTIONS, names=[self.identity["transaction"]]).found[0]
