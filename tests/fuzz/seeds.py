#!/usr/bin/env python3
"""Writes the seeds of the HTTP, JSON, CBOR, SigV4, token, event stream, command, metadata, schema and text targets:
tests/fuzz/corpus/TARGET/NAME.

Only what is worth a start is kept; libFuzzer finds the rest. Run it again after api.def got an operation, or command.proto a
kind of command. It needs the Python of build/venv."""
import base64
import json
import os
import re
import struct
import zlib

HERE = os.path.dirname(os.path.abspath(__file__))


def write(target, name, data):
    folder = os.path.join(HERE, "corpus", target)
    os.makedirs(folder, exist_ok=True)
    with open(os.path.join(folder, name), "wb") as file:
        file.write(data)


# ---- HTTP ----

POST = (b"POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/x-amz-json-1.1\r\n"
        b"X-Amz-Target: Kinesis_20131202.ListStreams\r\n")
RESPONSES = {
    "length": b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nETag: \"a\"\r\nContent-Length: 5\r\n\r\nhello",
    "chunks": b"HTTP/1.1 404 Not Found\r\nTransfer-Encoding: chunked\r\n\r\n2;a=b\r\nhe\r\nA\r\n0123456789\r\n0\r\nSum: 1\r\n\r\n",
    "closed": b"HTTP/1.0 200 OK\r\nConnection: close\r\nDate: today\r\n\r\nhello",
    "headers": b"HTTP/1.1 304 Not Modified\r\nContent-Length: 7\r\n" + b"a:\r\n" * 128 + b"\r\n",
}
HTTP1 = {
    "length": POST + b"Content-Length: 2\r\n\r\n{}",
    "chunks": POST + b"Transfer-Encoding: chunked\r\n\r\n1\r\n{\r\n1\r\n}\r\n0\r\n\r\n",
    "continue": POST + b"Expect: 100-continue\r\nContent-Length: 2\r\n\r\n{}",
    "pipelined": (POST + b"Content-Length: 2\r\n\r\n{}") * 3,
    "both": POST + b"Content-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
    "two-lengths": POST + b"Content-Length: 2\r\nContent-Length: 3\r\n\r\n{}",
    "bare-lf": b"GET / HTTP/1.1\nHost: a\n\n",
    "old": b"GET /a?b=c HTTP/1.0\r\n\r\n",
    "folded": b"GET / HTTP/1.1\r\nHost: a\r\nX: a\r\n b\r\n\r\n",
    "close": b"OPTIONS * HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n",
}


def frame(kind, flags, stream, payload):
    return struct.pack(">I", len(payload))[1:] + bytes([kind, flags]) + struct.pack(">I", stream) + payload


def literal(name, value):
    return b"\x00" + bytes([len(name)]) + name + bytes([len(value)]) + value


HEAD = b"\x83\x86\x84" + literal(b":authority", b"localhost") + literal(b"content-length", b"2")
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, b"")
HTTP2 = {
    "request": PREFACE + frame(1, 4, 1, HEAD) + frame(0, 1, 1, b"{}"),
    "two": PREFACE + frame(1, 4, 1, HEAD) + frame(1, 4, 3, HEAD) + frame(0, 1, 3, b"{}") + frame(0, 1, 1, b"{}"),
    "continued": PREFACE + frame(1, 0, 1, HEAD[:10]) + frame(9, 4, 1, HEAD[10:]) + frame(0, 1, 1, b"{}"),
    "reset": PREFACE + frame(1, 4, 1, HEAD) + frame(3, 0, 1, b"\0\0\0\x08"),
    "ping": PREFACE + frame(6, 0, 0, b"12345678") + frame(8, 0, 0, b"\0\0\xff\xff"),
    "settings": PREFACE + frame(4, 0, 0, b"\0\x04\0\0\0\0") + frame(1, 5, 1, b"\x82\x86\x84" + literal(b":authority", b"a")),
    "padded": PREFACE + frame(1, 0xc, 1, b"\x03" + HEAD + b"\0\0\0") + frame(0, 9, 1, b"\x02{}\0\0"),
    "goodbye": PREFACE + frame(7, 0, 0, b"\0" * 8),
}

# ---- bodies ----

STREAM = {"StreamName": "orders", "StreamARN": "arn:aws:kinesis:us-east-1:000000000000:stream/orders"}
BODIES = {
    "PutRecord": dict(STREAM, Data="aGVsbG8=", PartitionKey="key \u00e9 \U0001f40b", ExplicitHashKey="123"),
    "PutRecords": dict(STREAM, Records=[{"Data": "AA==", "PartitionKey": "a"}, {"Data": "", "PartitionKey": "b"}]),
    "GetShardIterator": dict(STREAM, ShardId="shardId-000000000000", ShardIteratorType="AT_TIMESTAMP", Timestamp=1700000000.25),
    "GetRecords": {"ShardIterator": "AAAA", "Limit": 10000, "DryRun": False},
    "CreateStream": {"StreamName": "s", "ShardCount": 4, "Tags": {"a": "b", "c": ""},
                     "StreamModeDetails": {"StreamMode": "PROVISIONED"}},
    "ListShards": dict(STREAM, MaxResults=10, ShardFilter={"Type": "AT_TIMESTAMP", "Timestamp": 1.5e9}),
    "SubscribeToShard": {"ConsumerARN": STREAM["StreamARN"] + "/consumer/c:1700000000", "ShardId": "shardId-000000000001",
                         "StartingPosition": {"Type": "AFTER_SEQUENCE_NUMBER", "SequenceNumber": "495" * 18}},
    "TagResource": {"ResourceARN": STREAM["StreamARN"], "Tags": {"k": "v"}},
    "UpdateShardCount": dict(STREAM, TargetShardCount=9007199254740993, ScalingType="UNIFORM_SCALING"),
    "EnableEnhancedMonitoring": dict(STREAM, ShardLevelMetrics=["ALL", None], Unknown={"a": [1, {"b": None}]}),
}


def operations():
    """Names in the order of api.def, which is that of their numbers."""
    with open(os.path.join(HERE, "..", "..", "lib", "aws", "api.def"), encoding="utf-8") as file:
        return [m[1] for m in re.finditer(r"^OPERATION\((\w+),", file.read(), re.M)]


def cbor_head(major, value):
    for size, code, form in ((24, value, ""), (1 << 8, 24, "B"), (1 << 16, 25, "H"), (1 << 32, 26, "I"), (1 << 64, 27, "Q")):
        if value < size:
            return bytes([major << 5 | (value if not form else code)]) + (struct.pack(">" + form, value) if form else b"")
    raise ValueError(value)


def cbor(value, name=""):
    if value is None or isinstance(value, bool):
        return bytes([{None: 0xf6, False: 0xf4, True: 0xf5}[value]])
    if name == "Timestamp":
        return cbor_head(6, 1) + cbor_head(0, int(value * 1000))
    if name == "Data":
        data = base64.b64decode(value)
        return cbor_head(2, len(data)) + data
    if isinstance(value, str):
        text = value.encode()
        return cbor_head(3, len(text)) + text
    if isinstance(value, int):
        return cbor_head(0, value)
    if isinstance(value, list):
        return cbor_head(4, len(value)) + b"".join(cbor(v) for v in value)
    return cbor_head(5, len(value)) + b"".join(cbor(k) + cbor(v, k) for k, v in value.items())


# ---- event streams ----

def message(headers, payload):
    head = b"".join(bytes([len(n)]) + n + b"\x07" + struct.pack(">H", len(v)) + v for n, v in headers)
    front = struct.pack(">II", 16 + len(head) + len(payload), len(head))
    front += struct.pack(">I", zlib.crc32(front)) + head + payload
    return front + struct.pack(">I", zlib.crc32(front))


# ---- protobuf: messages of proto/schema with something in every field ----

def schema():
    """{message: [(name, number, type, repeated)]}; nested messages by their own names, which are unique enough."""
    messages, open_ones = {}, []
    folder = os.path.join(HERE, "..", "..", "proto", "schema")
    for file in sorted(os.listdir(folder)):
        if not file.endswith(".proto"):
            continue
        with open(os.path.join(folder, file), encoding="utf-8") as lines:
            for line in lines:
                line = line.split("//")[0].strip()
                begin = re.match(r"(message|oneof|enum) (\w+)", line)
                if begin:
                    open_ones.append((begin[1], ".".join([o[1] for o in open_ones if o[0] == "message"] + [begin[2]])))
                    if begin[1] == "message":
                        messages[open_ones[-1][1]] = []
                field = re.match(r"(repeated )?([\w.]+) (\w+) = (\d+);", line)
                if field and open_ones and open_ones[-1][0] != "enum":
                    owner = [o[1] for o in open_ones if o[0] == "message"][-1]
                    messages[owner].append((field[3], int(field[4]), field[2], bool(field[1])))
                if "}" in line:
                    open_ones.pop()
    return messages


TEXTS = {"name": "orders", "stream": "orders", "zone": "a", "host": "localhost", "application": "app", "worker": "w"}
NUMBERS = {"shard": 1 << 32, "shards": 1 << 32, "stream": 1, "version": 1, "epoch": 2, "broker": 1, "port": 7001, "count": 2}


def varint(value):
    out = b""
    while value > 127:
        out, value = out + bytes([value & 127 | 128]), value >> 7
    return out + bytes([value])


def filled(messages, owner, only=None, depth=0):
    """`only`: of the fields of a oneof, these."""
    out = b""
    for name, number, kind, _ in messages[owner]:
        inner = kind if kind in messages else owner + "." + kind
        if only is not None and name not in only:
            continue
        if inner in messages:
            data = filled(messages, inner, depth=depth + 1) if depth < 5 else b""
        elif kind == "string":
            data = TEXTS.get(name, "a").encode()
        elif kind == "bytes":
            data = bytes([1]) + bytes(15)
        else:  # numbers and enums
            out += varint(number << 3) + varint(NUMBERS.get(name, 1))
            continue
        out += varint(number << 3 | 2) + varint(len(data)) + data
    return out


def write_messages():
    messages = schema()
    for name, *_ in messages["Command"]:
        if name not in ("time_ms", "request"):
            command = filled(messages, "Command", (name, "time_ms"))
            write("command", name, b"\x0a" + varint(len(command)) + command)
    image = filled(messages, "MetadataUpdate")
    write("metadata", "image", struct.pack("<H", len(image)) + image)
    write("metadata", "twice", 2 * (struct.pack("<H", len(image)) + image))


# ---- small texts: the first byte says which reader of text.c gets them ----

TEXT = {
    "endpoints": (0, b"localhost:7001, [::1]:7002,host.example:65535"),
    "servers": (1, b"1=localhost:7001,2=10.0.0.2:7002,3=[::1]:7003"),
    "hash-key": (2, b"340282366920938463463374607431768211455"),
    "sequence": (2, b"49681265023396669487332541693264962404775072057136250882"),
    "time": (2, b"2026-03-01T12:00:00.123Z"),
    "backup": (3, b"weir controllers backup 1\ncluster 01234567-89ab-cdef-0123-456789abcdef\nindex 7\nterm 2\nbytes 4096\nsha256 " +
               b"ab" * 32 + b"\ntime 1700000000000\nsoftware weir 0.1.0\n"),
    "status": (4, b'{"action":"status","responseFor":"processRecords"}'),
    "checkpoint": (4, b'{"action":"checkpoint","sequenceNumber":"4958","subSequenceNumber":3,"error":null}'),
    "metrics": (5, b'# TYPE weir_a counter\nweir_a{shard="1/2",b="c\\"d"} 3.5\nweir_a 1e3\n'),
    "starts": (6, b"1 7 00000000deadbeef\n2 3 0123456789abcdef\n"),
    "options": (7, b"stream\ncreate\norders\n--shards\n4\n--json"),
    "page": (8, b"GET /metrics?a=b HTTP/1.1\r\nHost: localhost:9100\r\nAccept: */*\r\n\r\n"),
}


# ---- Iceberg ----

def avro(*values):
    """Numbers that are not negative, and bytes."""
    out = b""
    for value in values:
        number, tail = (2 * len(value), value) if isinstance(value, bytes) else (2 * value, b"")
        while number > 127:
            out, number = out + bytes([number & 127 | 128]), number >> 7
        out += bytes([number]) + tail
    return out


def write_iceberg():
    def record(name, fields):
        return {"type": "record", "name": name, "fields": [{"field-id": number, "type": kind} for number, kind in fields.items()]}
    schema = record("m", {500: "string", **dict.fromkeys((501, 502, 503, 504, 505, 506, 512, 513, 514), "long"),
                          507: ["null", {"type": "array", "items": record("r", {510: "bytes"})}], 9: {"type": "map", "values": "r"}})
    plain = avro(b"m.avro", *range(9), 1, 1, b"low", 0, 1, b"key", b"value", 0)
    blocks = {"null": plain, "deflate": zlib.compress(plain)[2:-4],
              "snappy": bytes([len(plain), len(plain) - 1 << 2]) + plain + struct.pack(">I", zlib.crc32(plain)),
              "zstandard": struct.pack("<IBBHB", 0xFD2FB528, 0x20, len(plain), len(plain) << 3 | 1, 0) + plain}
    for codec, block in blocks.items():
        head = avro(2, b"avro.schema", json.dumps(schema).encode(), b"avro.codec", codec.encode(), 0)
        write("iceberg", codec, b"Obj\1" + head + bytes(16) + avro(1, block) + bytes(16))
    columns = {"a": ("string", "truncate[2]", "äöü"), "b": ("decimal(20,2)", "truncate[7]", -1.5), "c": ("time", "bucket[3]", "10:00:00"),
               "d": ("timestamp", "month", "2026-01-02 03:04:05"), "e": ("fixed[2]", "identity", "ab"),
               "f": ({"type": "map", "key-id": 8, "key": "int", "value-id": 9, "value": "uuid"}, None, {"1": None})}
    fields = [{"id": ord(name), "name": name, "type": kind, "required": name < "c"} for name, (kind, _, _) in columns.items()]
    spec = [{"source-id": ord(name), "field-id": 1000 + ord(name), "transform": how} for name, (_, how, _) in columns.items() if how]
    table = {"format-version": 2, "table-uuid": "u", "location": "/t", "last-sequence-number": 1, "current-schema-id": 0,
             "default-spec-id": 0, "schemas": [{"fields": fields}], "current-snapshot-id": 1, "snapshots": [{"snapshot-id": 1}],
             "partition-specs": [{"spec-id": 0, "fields": spec}, {"spec-id": 1, "fields": []}]}
    rows = [{name: value for name, (_, _, value) in columns.items()}, {"a": "x", "__deleted": True}]
    write("iceberg", "table", "\n".join(map(json.dumps, [table, *rows])).encode())


def write_parquet():
    import pyarrow.parquet
    table = pyarrow.table({"b": [True, None, False], "i": pyarrow.array([-1, None, 70000], "int32"), "s": ["key 1", "", "key 10"],
                           "c": pyarrow.array([-1, 10**20, None], pyarrow.decimal128(30, 2)), "l": [["a", None, "a" * 600], [], None]})
    deltas = {"b": "RLE", "i": "DELTA_BINARY_PACKED", **dict.fromkeys(("s", "c", "l.list.element"), "DELTA_BYTE_ARRAY")}
    for name, options in {
            "dictionary": {"use_dictionary": True}, "groups": {"compression": "snappy", "row_group_size": 2},
            "version-2": {"compression": "lz4", "data_page_version": "2.0"}, "deltas": {"data_page_version": "2.0", "column_encoding": deltas},
            "lengths": {"compression": "zstd", "column_encoding": {"s": "DELTA_LENGTH_BYTE_ARRAY"}}}.items():
        file = pyarrow.BufferOutputStream()
        pyarrow.parquet.write_table(table, file, store_schema=False, write_statistics=False, **{"compression": "none", "use_dictionary": False} | options)
        write("parquet", name, file.getvalue().to_pybytes())


def write_kafka_batches():
    """As kafka-python builds them, and with Snappy as librdkafka frames it."""
    import snappy
    from kafka.record.default_records import DefaultRecordBatchBuilder
    for codec, name in enumerate(("none", "gzip", "xerial", "lz4", "zstd")):
        builder = DefaultRecordBatchBuilder(2, codec, False, 7, 0, 3, 1 << 20)
        for i, (key, value) in enumerate(((b"key", b"value" * 30), (None, None), (b"\xff" * 190, b""), (b"\xfe", b"v"))):
            builder.append(i, 1000 - i, key, value, [("a", b"b"), ("c", None)][:i])
        batch = bytes(builder.build())
        write("kafka_batch", name, batch)
        if name == "none":
            write("kafka_batch", "snappy", batch[:22] + b"\x02" + batch[23:61] + snappy.compress(batch[61:]))


def write_producers():
    """Snapshots, as broker/stream/shard/producer_snapshot.c describes them."""
    native = struct.pack("<QQI", 7, 1000, 2) + b"".join(struct.pack("<QQIHH", 3 * i, 1000, 3 * i, 1, 3) for i in range(2))
    kafka = struct.pack("<QQI", 7, 2000, 16) + b"".join(
        struct.pack("<QQIHIQ", 6 + 70_000 * i, 2000, (2**31 - 100_000 + 70_000 * i) % 2**31, 0, 70_000, 70_000 * i) for i in range(16))
    version_3, no_tokens = struct.pack("<IQ", 0x7f000003, 5), struct.pack("<I", 0)
    write("producers", "native", struct.pack("<I", 1) + native + no_tokens)
    write("producers", "kafka", version_3 + struct.pack("<I", 2) + b"\0" + native + b"\1" + kafka + no_tokens)
    write("producers", "forgotten", version_3 + struct.pack("<I", 0) + no_tokens)


# ---- a registry's schemas ----

def serde_seeds():
    def record(name, **fields):
        return {"type": "record", "name": name, "fields": [{"name": field, "type": kind, "default": 1} for field, kind in fields.items()]}

    def seed(name, language, schema, reference, payload, header=b"\0\0\0\0\7"):
        texts = [text if isinstance(text, str) else json.dumps(text, separators=(",", ":")) for text in (schema, reference)]
        write("serde", name, (language + "\0".join(texts) + "\0").encode() + header + payload)

    seed("proto-descriptor", "P", "EgFwIiQKAU0SCQoBYRgBKAVIABIPCgFlGAIgAygOMgQucC5FGgMKAU4qCgoBRRIFCgFYEABiBnByb3RvMw==", "", b"\0\x08\x01\x10\0")

    decimal = {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}
    seed("avro-scalars", "A", record("a.R", b="boolean", f="float", d="double", m=decimal, t={"type": "long", "logicalType": "timestamp-micros"},
                                     e={"type": "enum", "name": "E", "symbols": ["X"]},
                                     p={"type": "fixed", "name": "P", "size": 12, "logicalType": "duration"}),
         "", b"\1" + struct.pack("<fd", 1.5, 0.1) + b"\4\4\xd2\x7f\0" + bytes(12))
    seed("avro-envelope", "A", record("E", before=["null", "V"], after=["null", "V"], op="string"),
         record("V", next=["null", "V", "int"], tags={"type": "map", "values": {"type": "array", "items": "null"}}), b"\0\2\4\2\2\2k\4\0\0\2c")
    seed("avro-glue", "A", record("V", scale="int", value="bytes") | {"connect.name": "io.debezium.data.VariableScaleDecimal"}, "",
         zlib.compress(b"\4\2\7"), b"\3\5" + bytes(16))
    seed("proto3", "P", 'syntax="proto3";package p;message M{repeated sint32 a=1;map<int32,M> b=2;oneof o{E c=3;double d=4;}message N{}}',
         "package p;enum E{A=0;B=-1;}", b"\0\x0a\2\1\2\x12\6\x08\1\x12\2\x18\0\x21" + struct.pack("<d", 2.5))
    seed("proto2", "P", "message M{message N{repeated group G=1{optional fixed32 n=2[default=1];}}/**/reserved 5;}", "",
         b"\4\0\0\x0b\x15abcd\x0c")
    seed("proto-known", "P", 'package google.protobuf;message M{Timestamp t=1;Struct s=2;type.Date d=3;Duration u=5;type.TimeOfDay o=6;'
         'confluent.type.Decimal m=4[(f)={params:[{key:"scale",value:"2"}]}];}', "",
         b"\0\x0a\4\x08\1\x10\1\x12\x09\x0a\7\x0a\1k\x12\2\x20\1\x1a\0\x22\5\x0a\1\7\x18\2\x2a\0\x32\0", b"\3\0" + bytes(16))
    seed("json", "J", {"allOf": [{"$ref": "r#/d"}], "properties": {
        "a": {"type": "array", "items": {"oneOf": [{"type": "null"}, {"type": "integer", "title": "io.debezium.time.Date"}]}},
        "m": {"type": "object", "additionalProperties": {"$ref": "#"}}}},
         {"d": {"properties": {"b": {"type": ["string"], "connect.type": "bytes"}}}}, b'{"a":[1,null],"m":{"k":{"b":"Pw=="}}}')


def main():
    serde_seeds()
    write_producers()
    write_kafka_batches()
    write_iceberg()
    write_parquet()
    write_messages()
    for name, (reader, text) in TEXT.items():
        write("text", name, bytes([reader]) + text)
    for name, data in HTTP1.items():
        write("http1", name, data)
        write("front", "h1-" + name, b"\0" + data)
    for name, data in RESPONSES.items():
        write("response", name, data)
    for name, data in HTTP2.items():
        write("front", "h2-" + name, b"\0" + data)
        write("front", "h2-cut-" + name, b"\3" + data)
    names = operations()
    for name, body in BODIES.items():
        number = bytes([names.index(name)])
        write("json", name, number + json.dumps(body, ensure_ascii=False).encode())
        write("cbor", name, number + cbor(body))
    write("json", "escapes", bytes([names.index("PutRecord")]) + rb' { "PartitionKey" : "\u00e9\ud83d\udc0b\n\"" , "Data":"aGk=" }')
    write("cbor", "indefinite", bytes([names.index("PutRecord")]) + b"\xbf\x64Data\x5f\x41a\x41b\xff\x6cPartitionKey\x7f\x61k\xff\xff")
    credential = b"AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/20150830/us-east-1/kinesis/aws4_request, SignedHeaders=host;x-amz-date"
    for vector in range(6):
        for part in range(4):
            write("sigv4", "%d-%d" % (vector, part), bytes([vector, part, 77 * part & 255, vector]) + credential +
                  b", Signature=" + b"0" * 64)
    item = b'{"leaseKey":{"S":"shardId-0"},"leaseCounter":{"N":"7.0E-6"},"s":{"SS":["a","b"]},"m":{"M":{"l":{"L":[{"BOOL":true}]}}}}'
    values = b'{":n":{"N":"7"},":s":{"SS":["b","c"]},":l":{"L":[{"NULL":true}]},":b":{"B":"AAEC"}}'
    for name, condition, changes in (
            ("renew", b"leaseCounter = :n AND attribute_not_exists(owner)", b"SET leaseCounter = leaseCounter + :n, owner = :b"),
            ("sets", b"contains(s, :b) OR NOT size(m.l) BETWEEN :n AND :n", b"ADD s :s, c :n DELETE t :s REMOVE m.l[0]"),
            ("lists", b"(m.l[0] IN (:n, :b)) AND begins_with(leaseKey, :b)",
             b"SET m.l = list_append(m.l, :l), x = if_not_exists(y, :n) - :n")):
        write("tables", name, b"\n".join((b"t", item, values, condition, changes)))
    write("tables", "program", b"p\x00\x01\x02s\x01\x00\x01b\x03")
    write("iterator", "numbers", bytes(range(40)))
    write("iterator", "text", b'"AAAAAAAAAAHkAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=="')
    event = [(b":message-type", b"event"), (b":event-type", b"SubscribeToShardEvent")]
    write("eventstream", "initial", message([(b":message-type", b"event"), (b":event-type", b"initial-response")], b"{}"))
    write("eventstream", "event", message(event, b'{"Records":[]}') * 2)
    write("eventstream", "bare", message([], b""))
    write("eventstream", "parts", b"\x03\x05nameworldand a payload")


if __name__ == "__main__":
    main()
