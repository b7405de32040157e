"""Kafka's record batches, right or wrong. The codecs are written out, so that a test can shape their output."""

import io
import struct
import zlib
from typing import NamedTuple

GZIP, SNAPPY, LZ4, ZSTD = 1, 2, 3, 4
LOG_APPEND_TIME, TRANSACTIONAL, CONTROL = 8, 16, 32
MIB = 1 << 20
TIME_MS = 1_700_000_000_000
HEAD = struct.Struct(">qiibI")
CHECKED_HEAD = struct.Struct(">hiqqqhii")
XERIAL_HEAD = b"\x82SNAPPY\0" + struct.pack(">ii", 1, 1)


class Record(NamedTuple):
    value: bytes | None
    key: bytes | None = None
    headers: tuple = ()  # of (name, value)
    time: int = TIME_MS
    offset: int = 0


def crc_of_byte(crc):
    for _ in range(8):
        crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc


CRC_TABLE = [crc_of_byte(byte) for byte in range(256)]


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc = CRC_TABLE[crc & 255 ^ byte] ^ crc >> 8
    return crc ^ 0xFFFFFFFF


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def zigzag(number):
    return varint(number << 1 ^ number >> 63)


def read_varint(source):
    (byte,) = source.read(1)
    return byte if byte < 128 else byte & 127 | read_varint(source) << 7


def read_zigzag(source):
    number = read_varint(source)
    return number >> 1 ^ -(number & 1)


def field(data):
    return zigzag(-1) if data is None else zigzag(len(data)) + data


def read_field(source):
    size = read_zigzag(source)
    return None if size == -1 else source.read(size)


def encode(record, offset_delta=0):
    headers = zigzag(len(record.headers)) + b"".join(field(name) + field(value) for name, value in record.headers)
    return field(b"\0" + zigzag(record.time - TIME_MS) + zigzag(offset_delta) + field(record.key) +
                 field(record.value) + headers)


def encode_all(records):
    return b"".join(encode(record, delta) for delta, record in enumerate(records))


def wrap(payload, count=1, attributes=0, producer=-1, epoch=-1, sequence=-1, last_delta=None, magic=2, latest=TIME_MS):
    """A batch with a right checksum around any payload."""
    checked = CHECKED_HEAD.pack(attributes, count - 1 if last_delta is None else last_delta, TIME_MS, latest,
                                producer, epoch, sequence, count) + payload
    return HEAD.pack(0, len(checked) + 9, -1, magic, crc32c(checked)) + checked


def batch(*records, attributes=0, **head):
    """A record may be given as its value."""
    records = [record if isinstance(record, Record) else Record(record) for record in records]
    return wrap(CODECS[attributes & 7](encode_all(records)), len(records), attributes,
                latest=max(record.time for record in records), **head)


def records_of(data, with_gaps=False):
    """Decodes and checks the uncompressed batches of a Fetch response."""
    source, found = io.BytesIO(data), []
    while head := source.read(HEAD.size):
        base, size, _, magic, crc = HEAD.unpack(head)
        checked = source.read(size - 9)
        assert (magic, len(checked), crc) == (2, size - 9, crc32c(checked))
        attributes, last_delta, first_time, latest, *_, count = CHECKED_HEAD.unpack_from(checked)
        rest = io.BytesIO(checked[CHECKED_HEAD.size:])
        if with_gaps and (attributes & CONTROL or count == 0):
            assert rest.read() == encode(Record(bytes(6), b"\0\0\0\1")) * count
            continue
        assert attributes & ~LOG_APPEND_TIME == 0 and count > 0 and (with_gaps or last_delta == count - 1)
        for _ in range(count):
            one = io.BytesIO(read_field(rest)[1:])
            time, offset = first_time + read_zigzag(one), base + read_zigzag(one)
            key, value = read_field(one), read_field(one)
            headers = tuple((read_field(one), read_field(one)) for _ in range(read_zigzag(one)))
            found.append(Record(value, key, headers, latest if attributes else time, offset))
            assert not one.read()
        assert not rest.read() and latest == max(record.time for record in found[-count:])
        assert found[-1].offset == base + last_delta
    return found


# Each codec compresses `data` followed by `zero_mib` MiB of zeros. Only the zeros become smaller.

def gzip(data, zero_mib=0):
    def deflate(part):
        packer = zlib.compressobj(wbits=-15)
        return packer.compress(part) + packer.flush(zlib.Z_FULL_FLUSH)
    crc, zeros = zlib.crc32(data), bytes(MIB if zero_mib else 0)
    for _ in range(zero_mib):
        crc = zlib.crc32(zeros, crc)
    return (b"\x1f\x8b\x08" + bytes(7) + deflate(data) + deflate(zeros) * zero_mib + b"\x03\0" +
            struct.pack("<II", crc, len(data) + zero_mib * MIB))


def snappy(data, zero_mib=0):
    data += bytes(64 if zero_mib else 0)
    copies = max(0, zero_mib * MIB // 64 - 1)
    return varint(len(data) + 64 * copies) + b"\xfc" + struct.pack("<I", len(data) - 1) + data + b"\xfe\x01\0" * copies


def xerial(blocks):
    return XERIAL_HEAD + b"".join(struct.pack(">i", len(block)) + block for block in blocks)


def lz4(data, zero_mib=0):
    # One zero, a match of it, and the five literals that must end a block.
    full, rest = divmod(MIB - 1 - 19 - 5, 255)
    zeros = b"\x1f\0\x01\0" + b"\xff" * full + bytes([rest]) + b"\x50" + bytes(5)
    return (b"\x04\x22\x4d\x18\x60\x70\x73" + struct.pack("<I", len(data) | 1 << 31) + data +
            (struct.pack("<I", len(zeros)) + zeros) * zero_mib + bytes(4))


def zstd(data, zero_mib=0, window_log=17):
    """The frame does not state its size."""
    def block(kind, size, last=0):
        return (size << 3 | kind << 1 | last).to_bytes(3, "little")
    return (b"\x28\xb5\x2f\xfd\0" + bytes([window_log - 10 << 3]) + block(0, len(data)) + data +
            (block(1, MIB // 8) + b"\0") * 8 * zero_mib + block(0, 0, last=1))


CODECS = {0: bytes, GZIP: gzip, SNAPPY: snappy, LZ4: lz4, ZSTD: zstd}


def start_of_zeros(zero_mib):
    """With that many zeros behind it, this is one record. The last zero is its number of headers."""
    head = bytes(3) + field(None) + zigzag(zero_mib * MIB - 1)
    return zigzag(len(head) + zero_mib * MIB) + head
