"""Reads the frames on a replica's disk without using Cairn's own code (docs/internals/formats/segment.md)."""

import ctypes
import hashlib
import itertools
import os
import struct
from dataclasses import dataclass, field
from pathlib import Path

XXH3 = ctypes.CFUNCTYPE(ctypes.c_uint64, ctypes.c_char_p, ctypes.c_size_t, ctypes.c_uint64)(
    ("XXH3_64bits_withSeed", ctypes.CDLL("libxxhash.so.0")))
FILE_HEADER_BYTES = 64
# Skips the header checksum and the durable position, which differ between nodes.
FRAME = struct.Struct("<8xIIQQQQQ4xBB2x")


@dataclass(frozen=True)
class Frame:
    """The parts of a frame that must be the same on every replica."""

    index: int
    term: int
    kind: int
    codec: int
    base_offset: int
    count: int
    timestamp: int
    stated_checksum: int
    content: bytes  # a digest of the payload, calculated here
    size: int = field(default=0, compare=False)
    position: int = field(default=0, compare=False)

    @property
    def next_offset(self):
        return self.base_offset + self.count


def frames_of(log_directory):
    """The frames of a stopped node's log, without gaps in index and offset."""
    frames = []
    for path in sorted(log_directory.glob("*.store")):
        data = path.read_bytes()
        if data[:8] != b"CAIRNSTO":
            raise AssertionError(f"{path} is not a store file")
        base_index, base_offset = struct.unpack_from("<QQ", data, 24)
        if frames and (base_index, base_offset) != (frames[-1].index + 1, frames[-1].next_offset):
            raise AssertionError(f"{path} begins with frame {base_index} at offset {base_offset} after {frames[-1]}")
        frames += frames_in(data, base_index, base_offset)
    return frames


def frames_in(data, index, offset):
    """Reads frames up to the first zeros, or old data from an earlier use of the file."""
    at = FILE_HEADER_BYTES
    while at + 64 <= len(data):
        size, count, checksum, term, frame_index, base, timestamp, kind, codec = FRAME.unpack_from(data, at)
        if (frame_index, base) != (index, offset) or at + 64 + size > len(data) or kind == 0:
            return
        content = hashlib.blake2b(memoryview(data)[at + 64:at + 64 + size], digest_size=16).digest()
        yield Frame(index, term, kind, codec, base, count, timestamp, checksum, content, 64 + size, at)
        index, offset = index + 1, offset + count
        at = (at + 64 + size + 7) // 8 * 8


@dataclass(frozen=True)
class Place:
    """Where a frame with records is on one disk."""

    path: Path
    position: int
    size: int  # of header and payload
    offset: int  # of its first record

    def content(self):
        """The bytes that all replicas share, if the header checksum is valid. None if the segment is gone."""
        try:
            data = self.path.read_bytes()
        except FileNotFoundError:
            return None
        frame = data[self.position:self.position + self.size]
        identity, = struct.unpack_from("<Q", data, 16)
        intact = XXH3(frame[8:64], 56, identity) == int.from_bytes(frame[:8], "little")
        return intact and frame[8:56] + frame[60:]

    def flip(self, byte):
        with open(self.path, "r+b") as file:
            old = os.pread(file.fileno(), 1, self.position + byte)
            os.pwrite(file.fileno(), bytes([old[0] ^ 0x55]), self.position + byte)
            os.fdatasync(file.fileno())


def places_in(path):
    try:
        data = path.read_bytes()
    except FileNotFoundError:
        return []  # just cleaned
    frames = frames_in(data, *struct.unpack_from("<QQ", data, 24))
    return [Place(path, frame.position, frame.size, frame.base_offset) for frame in frames if frame.count]


def stores_of(node):
    return sorted(node.directory.rglob("*.store"))


def places_of(node):
    """By the offset of the frame's first record."""
    return {place.offset: place for path in stores_of(node) for place in places_in(path)}


def differences(replicas, end):
    """Describes the differences between the logs in {name: frames}, up to offset `end`.

    Later frames may differ: each node that stops transfers leadership, and the next leader starts its term with an
    entry that the others may not receive.
    """
    found = []
    committed = {}
    for name, frames in replicas.items():
        with_records = [frame.index for frame in frames if frame.count and frame.next_offset <= end]
        last = max(with_records, default=0)
        committed[name] = {frame.index: frame for frame in frames if frame.index <= last}
        have = frames[last - frames[0].index].next_offset if with_records else 0
        if frames and frames[0].base_offset >= end:  # it is all in cleaned segments, or in the bucket
            del committed[name]
        elif have != end and frames:
            found.append(f"{name} holds records up to {have} of {end}")
    for first_name, name in itertools.combinations(committed, 2):
        here, there = committed[first_name], committed[name]
        # A log may start later than the others, but must not end earlier.
        for index in range(max(min(here, default=0), min(there, default=0)), max([*here, *there], default=0) + 1):
            if here.get(index) != there.get(index):
                found.append(f"frame {index}: {first_name} holds {here.get(index)}, {name} {there.get(index)}")
                break
    return found
