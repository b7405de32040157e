"""A consumer that looks only at the heads of batches, to measure what fetching costs a node."""

from collections.abc import Iterator
from pathlib import Path

from .batch import CHECKED_HEAD, HEAD, MIB
from .wire import FETCH, Connection, Error


def bytes_read_by(pid: int) -> int:
    """From files, whether they were in the page cache or not."""
    return int(Path(f"/proc/{pid}/io").read_text().split("rchar:")[1].split()[0])


def drain(kafka: Connection, topic: str, partitions: int, each: int = MIB, total: int = 50 * MIB) -> Iterator[int]:
    """Fetches a topic without gaps to its end, with these limits. Yields the bytes of each response's batches."""
    places = [{"index": index, "offset": 0, "max_bytes": each} for index in range(partitions)]
    while True:
        response = kafka.call(FETCH, topics=[{"name": topic, "partitions": places}], max_bytes=total)
        answers = response.topics[0].partitions
        for answer in answers:
            assert answer.error == Error.NONE, answer
            at = 0
            while at < len(answer.records):
                base, size, *_ = HEAD.unpack_from(answer.records, at)
                assert base == places[answer.index]["offset"]
                places[answer.index]["offset"] += CHECKED_HEAD.unpack_from(answer.records, at + HEAD.size)[-1]
                at += 12 + size
        delivered = sum(len(answer.records) for answer in answers)
        assert delivered > 0, "a response is empty, although records are left"
        yield delivered
        if all(places[answer.index]["offset"] == answer.high_watermark for answer in answers):
            return
