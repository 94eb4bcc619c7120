#!/usr/bin/env python3
"""Writes vectors.txt, and the seeds of the fuzz target `kafka`, with kafka-python's encoder.

Run it with the Python of build/venv after messages.def got a request or a version. Each field's value follows from its name, so
wire_test.c knows what to expect. A line has a request as hexadecimal digits, and the checksum of its response. Each version has
two: in the second, all that may be null is."""
import os
import re
import sys
import uuid

import crc32c

HERE = os.path.dirname(os.path.abspath(__file__))
TESTS = os.path.normpath(os.path.join(HERE, "../../../.."))
sys.path.insert(0, TESTS)
from harness.kafka_clients import message_type  # noqa: E402


def value_of(field, version, has_nulls):
    name, kind = field.name, field.type_str
    if has_nulls and field.nullable_for_version_q(version):
        return None
    if field.is_struct_array():
        return [filled(field.data_class, version, has_nulls) for _ in range(1 if has_nulls else 2)]
    number = crc32c.crc32c(b"operations" if kind == "bitfield" else name.encode())  # kafka-python renames those
    signed = {f"int{bits}": int.from_bytes((number * 0x100000001).to_bytes(8, "big")[-bits // 8:], "big", signed=True) for bits in (8, 16, 32, 64)}
    simple = {"bool": number % 2 == 1, "string": name[:5], "bytes": name[:5].encode(), "records": name[:5].encode(),
              "uuid": uuid.UUID(bytes=name.encode().ljust(16, b"\0")[:16]), **signed,
              "bitfield": {bit for bit in range(32) if number >> bit & 1}}
    return [simple[kind[2:]]] * 2 if field.is_array() else simple[kind]


def filled(kind, version, has_nulls, /, **options):
    return kind(**options, **{name: value_of(field, version, has_nulls) for name, field in kind.fields.items()
                              if field.for_version_q(version) and field.tag is None})


def main():
    with open(os.path.join(TESTS, "../broker/kafka/wire/messages.def"), encoding="utf-8") as file:
        apis = re.findall(r'^API\(\w+, \w+, "(\w+)", \d+, (\d+), (\d+),', file.read(), re.M)
    corpus = os.path.join(TESTS, "fuzz/corpus/kafka")
    os.makedirs(corpus, exist_ok=True)
    with open(os.path.join(HERE, "vectors.txt"), "w", encoding="utf-8") as vectors:
        for api, lowest, highest in apis:
            for version in range(int(lowest), int(highest) + 1):
                for has_nulls in False, True:
                    request, response = (filled(message_type(api + half), version, has_nulls, version=version) for half in ("Request", "Response"))
                    request.with_header(7, "c")
                    response.with_header(7)
                    frame = bytes(request.encode(header=True, framed=False))
                    print(frame.hex(), f"{crc32c.crc32c(bytes(response.encode(header=True, framed=True))):08x}", file=vectors)
                    if not has_nulls and str(version) in (lowest, highest):
                        with open(os.path.join(corpus, f"{api}-{version}"), "wb") as seed:
                            seed.write(frame)


if __name__ == "__main__":
    main()
