"""The Kafka part of the golden data directories: writes each command, and later checks what it left."""

import tempfile

from ..node import address_of, cairn
from ..streams import path
from . import wire
from .batch import TIME_MS, Record, batch, records_of
from .member import Member
from .wire import Error

DESCRIBE_CONFIGS = wire.Api(32, 0, "resources:{kind:i8=2 name:str keys:[str]}", """
    throttle:i32 results:{error:i16 message:str kind:i8 name:str
    settings:{name:str value:str read_only:i8 default:i8 sensitive:i8}}""")
SETTINGS = {"retention.ms": "86400000", "max.message.bytes": "5000", "segment.bytes": "1048576"}
RECORDS = [Record(b"\xff", b"", ((b"h", b"1"), (b"h", None)), TIME_MS + 5),
           Record(None, b"deleted", (), TIME_MS - 5),
           Record(b"", None, (), TIME_MS)]
PRODUCER = {"producer": 1 << 62, "epoch": 3}
SKIPPER = {"producer": (1 << 62) + 1, "epoch": 0}
SESSION_MS = 1_800_000  # longer than any run


def connect(node):
    return wire.Connection(address_of(node.ports, "kafka"))


def restore_topic(node, kafka, name):
    errors = [kafka.create(name, 2, SETTINGS), kafka.produce(name, batch(*RECORDS), 1)[0],
              kafka.commit(name, 2, 1, group=name, text="saved"),
              kafka.commit(name, -2, 1, group=f"{name} earliest")]
    with tempfile.TemporaryDirectory() as target:
        cairn("-s", node.url, "backup", target, "--prefix", name, check=True)
        errors += [kafka.call(wire.DELETE_GROUPS, groups=[name]).groups[0].error,
                   kafka.call(wire.DELETE_TOPICS, names=[name]).topics[0].error]
        cairn("-s", node.url, "restore", target, "--prefix", name, check=True)
    assert not any(errors), errors


def skip_a_batch(kafka, name):
    """The producer gives up a batch that is too large, and goes on with the next number."""
    errors = [kafka.produce(name, batch(value, sequence=sequence, **SKIPPER), 1)[0]
              for sequence, value in ((0, b"first"), (1, bytes(6000)), (2, b"third"), (2, b"third"))]
    assert errors == [Error.NONE, Error.MESSAGE_TOO_LARGE, Error.NOT_ENOUGH_REPLICAS, Error.NONE], errors


def write_kafka(node, kafka, name):
    """Returns HTTP requests as write_all_commands() does, and what check_kafka() needs."""
    kafka.wait_coordinating()
    restore_topic(node, kafka, f"{name}-restored")
    gone = f"{name}-gone"
    errors = [kafka.create(name, 2, SETTINGS), kafka.create(gone, 2),
              kafka.call(wire.CREATE_PARTITIONS, topics=[{"name": name, "count": 3}]).topics[0].error,
              kafka.produce(name, batch(b"trimmed", b"kept"))[0],
              wire.only(kafka.call(wire.DELETE_RECORDS, topics=wire.one(name, offset=1))).error,
              kafka.produce(name, batch(*RECORDS, sequence=0, **PRODUCER), 2)[0],
              kafka.commit(name, 1, group=f"{name} idle", text="é"), kafka.commit(gone, 0, group=f"{name} idle"),
              kafka.commit(name, 2, group=gone), kafka.call(wire.DELETE_GROUPS, groups=[gone]).groups[0].error,
              kafka.call(wire.DELETE_TOPICS, names=[gone]).topics[0].error]
    member = Member(kafka, name, instance="static")
    errors += [member.begin_join(session_ms=SESSION_MS)().error, member.send_sync([(member, b"\xffall")])().error,
               member.commit(name, 9, partition=2, text="beyond the end"),
               kafka.commit(name, -2, group=f"{name} earliest")]
    assert not any(errors), errors
    skip_a_batch(kafka, name)
    reads = [path(stream, part) for stream in (name, f"{name}~2") for part in ("/records?from=earliest", "/cursors")]
    return ([("GET", target, None, {}) for target in reads],
            {"name": name, "id": kafka.describe(name).id.hex(), "member": member.identity,
             "negative": -2, "skipped": 1})


def commits_of(kafka, group):
    response = kafka.call(wire.OFFSET_FETCH, group=group, topics=None)
    assert response.error == Error.NONE, response
    return [(topic.name, one.index, one.offset, one.text) for topic in response.topics for one in topic.partitions]


def check_negative_commits(case, kafka, written):
    if "negative" in written:  # from cluster version 15
        for topic, partition in ((written["name"], 0), (f"{written['name']}-restored", 1)):
            case.assertEqual(commits_of(kafka, f"{topic} earliest"), [(topic, partition, written["negative"], "")])


def check_kafka(case, kafka, written):
    """Changes no record, topic or commit."""
    name = written["name"]
    restored = f"{name}-restored"
    kafka.wait_coordinating()
    topic = kafka.describe(name)
    case.assertEqual((topic.id.hex(), len(topic.partitions)), (written["id"], 3))
    case.assertEqual(kafka.describe(f"{name}-gone").error, Error.UNKNOWN_TOPIC_OR_PARTITION)
    for each in (name, restored):
        [described] = kafka.call(DESCRIBE_CONFIGS, resources=[{"name": each, "keys": list(SETTINGS)}]).results
        case.assertEqual({one.name: one.value for one in described.settings}, SETTINGS)

    case.assertEqual(kafka.offset_at(name, wire.EARLIEST), (Error.NONE, 1))
    case.assertEqual([one.value for one in records_of(kafka.fetch(name, 1).records)], [b"kept"])
    case.assertEqual(kafka.produce(name, batch(*RECORDS, sequence=0, **PRODUCER), 2), (Error.NONE, 0))
    case.assertEqual(kafka.produce(name, batch(b"gap", sequence=4, **PRODUCER), 2)[0],
                     Error.OUT_OF_ORDER_SEQUENCE_NUMBER)
    stored = [one._replace(offset=offset) for offset, one in enumerate(RECORDS)]
    case.assertEqual((kafka.records(name, 2), kafka.records(restored, 1)), (stored, stored))

    case.assertEqual(commits_of(kafka, name), [(name, 2, 9, "beyond the end")])
    case.assertEqual(commits_of(kafka, f"{name} idle"), [(name, 0, 1, "é")])
    case.assertEqual(commits_of(kafka, restored), [(restored, 1, 2, "saved")])
    case.assertEqual(commits_of(kafka, f"{name}-gone"), [])
    check_negative_commits(case, kafka, written)
    if "skipped" in written:
        repeated = batch(b"third", sequence=written["skipped"] + 1, **SKIPPER)
        case.assertEqual(kafka.produce(name, repeated, 1), (Error.NONE, 1))
        case.assertEqual(kafka.values(name, 1), [b"first", b"third"])
    member = Member(kafka, name)
    member.identity = written["member"]
    case.assertEqual((member.heartbeat(), member.send_sync()().assignment), (Error.NONE, b"\xffall"))


def check_kafka_goes_on(case, kafka, written):
    """A new member of the idle group reads on from its commit. This also holds after a restore."""
    name = written["name"]
    kafka.wait_coordinating()
    case.assertEqual(len(kafka.describe(name).partitions), 3)
    check_negative_commits(case, kafka, written)
    case.assertEqual(kafka.produce(name, batch(b"new")), (Error.NONE, 2))
    member = Member(kafka, f"{name} idle")
    case.assertEqual((member.begin_join()().error, member.send_sync([(member, b"")])().error), (Error.NONE, Error.NONE))
    case.assertEqual(commits_of(kafka, f"{name} idle"), [(name, 0, 1, "é")])
    for offset, value in ((1, b"kept"), (2, b"new")):
        case.assertEqual(records_of(kafka.fetch(name, offset, max_wait_ms=30_000).records)[0].value, value)
    case.assertEqual(member.commit(name, 3), Error.NONE)
    case.assertEqual(commits_of(kafka, f"{name} idle"), [(name, 0, 3, "")])
