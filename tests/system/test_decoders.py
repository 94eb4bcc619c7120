"""Avro's and Protobuf's own libraries write and read generated values of generated schemas. Weir must read the same."""
import base64
import datetime
import decimal
import importlib
import io
import itertools
import json
import math
import os
import pkgutil
import random
import struct
import subprocess
import uuid
import zlib

import avro.io
import avro.schema
import google.type
import pytest
from google.protobuf import descriptor_pb2, descriptor_pool, duration_pb2, json_format, message_factory
from google.protobuf import struct_pb2, timestamp_pb2, wrappers_pb2
from google.protobuf.descriptor import FieldDescriptor as Field

CONFLUENT = b"\0\0\0\0\7"
EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
decimal.getcontext().prec = 100


def glue(payload, rng):
    return b"\3\5" + bytes(16) + zlib.compress(payload) if rng.random() < 0.5 else b"\3\0" + bytes(16) + payload


@pytest.fixture(name="decode")
def fixture_decode(request):
    def run(language, texts, records):
        done = subprocess.run([os.path.join(request.config.getoption("--bin"), "weir-decode"), language, *texts],
                              input="".join(record.hex() + "\n" for record in records).encode(), capture_output=True, check=False)
        assert done.returncode == 0, (done.stderr, texts)
        answers = [json.loads(line, parse_float=decimal.Decimal) for line in done.stdout.splitlines()]
        assert len(answers) == len(records)
        assert [answer for answer in answers if "error" in answer] == [], texts
        return [answer["value"] for answer in answers]
    return run


class Like:
    """Equal to the JSON value from which `read` makes `value`."""

    def __init__(self, read, value):
        self.read, self.value = read, value

    def __eq__(self, other):
        return self.read(other) == self.value

    def __repr__(self):
        return repr(self.value)


def real(value, code):
    if not math.isfinite(value):
        return json.dumps(value)
    return Like(lambda number: struct.pack(code, float(number)), struct.pack(code, value))


def hex_literal(data):
    return f"X'{data.hex().upper()}'"


def any_integer(rng, bits, signed=True):
    low, high = (-(1 << bits - 1), (1 << bits - 1) - 1) if signed else (0, (1 << bits) - 1)
    return rng.choice([low, high, 0, rng.randint(low, high), rng.randint(low, high) >> rng.randrange(bits)])


def any_real(rng, code):
    value = rng.choice([struct.unpack(code, rng.randbytes(struct.calcsize(code)))[0], round(rng.uniform(-1000, 1000), 2),
                        rng.random() * 10.0 ** rng.randint(-12, 18), 2.0 ** rng.randint(-60, 60),
                        rng.choice([0.0, -0.0, math.inf, -math.inf, math.nan])])
    return struct.unpack(code, struct.pack(code, value))[0]


def any_text(rng):
    return "".join(rng.choices(rng.choice(["abc ", 'a"\\\n\0\x7fé€🐳']), k=rng.choice([0, 1, 5, 9, 40])))


# ---- Avro ----

LOGICAL = [("int", "date"), ("int", "time-millis"), ("long", "time-micros"), ("long", "timestamp-millis"),
           ("long", "timestamp-micros"), ("string", "uuid")]


class AvroSchemas:
    def __init__(self, rng):
        self.rng, self.names, self.numbers = rng, [], itertools.count()

    def named(self, kind, **parts):
        name = f"{self.rng.choice(['a', 'a.b'])}.T{next(self.numbers)}"
        space, _, short = name.rpartition(".")
        self.names.append(name)
        return {"type": kind, **self.rng.choice([{"name": name}, {"name": short, "namespace": space}]), **parts}

    def record(self, depth):
        schema = self.named("record")
        return schema | {"fields": [{"name": f"f{n}", "type": self.any(depth + 1)} for n in range(self.rng.randint(0, 4) if depth else 12)]}

    def any(self, depth):
        rng = self.rng
        kind = rng.choice(["plain", "plain", "logical", "decimal", "enum", "fixed", "again"] +
                          (["record", "array", "map", "union", "nullable"] if depth < 4 else []))
        precision = rng.randint(1, 38)
        makers = {
            "plain": lambda: rng.choice(["null", "boolean", "int", "long", "float", "double", "string", "bytes"]),
            "logical": lambda: dict(zip(["type", "logicalType"], rng.choice(LOGICAL))),
            "decimal": lambda: {"logicalType": "decimal", "precision": precision, "scale": rng.randint(0, precision)} |
            rng.choice([{"type": "bytes"}, {"type": "fixed", "size": rng.choice([16, 20]), "name": f"D{next(self.numbers)}"}]),
            "enum": lambda: self.named("enum", symbols=["A", "B", "C"]),
            "fixed": lambda: self.named("fixed", size=rng.randint(0, 5)),
            "again": lambda: ["null", rng.choice(self.names)],
            "record": lambda: self.record(depth),
            "array": lambda: {"type": "array", "items": self.any(depth + 1)},
            "map": lambda: {"type": "map", "values": self.any(depth + 1)},
            "union": lambda: rng.sample(["null", "string", "long", "bytes", {"type": "array", "items": "double"}], 3),
            "nullable": lambda: rng.sample(["null", {"type": "array", "items": self.any(depth + 1)}], 2),
        }
        return makers[kind]()


def avro_value(rng, schema, depth=0):
    logical = getattr(schema, "logical_type", None)
    moment = EPOCH + datetime.timedelta(microseconds=rng.randint(-62135596800 * 10**6, 253402300799 * 10**6))
    count = rng.randint(0, 3) if depth < 6 else 0
    if schema.type == "union":
        nulls = [branch for branch in schema.schemas if branch.type == "null"]
        return avro_value(rng, rng.choice(nulls if depth > 4 and nulls else schema.schemas), depth + 1)
    makers = {
        "decimal": lambda: decimal.Decimal(rng.randint(1 - 10**schema.precision, 10**schema.precision - 1)).scaleb(-schema.scale),
        "date": moment.date, "time-millis": moment.time, "time-micros": moment.time,
        "timestamp-millis": lambda: moment, "timestamp-micros": lambda: moment,
        "uuid": lambda: str(uuid.UUID(bytes=rng.randbytes(16), version=4)),
        "null": lambda: None, "boolean": lambda: rng.random() < 0.5,
        "int": lambda: any_integer(rng, 32), "long": lambda: any_integer(rng, 64),
        "float": lambda: any_real(rng, "f"), "double": lambda: any_real(rng, "d"),
        "string": lambda: any_text(rng), "bytes": lambda: rng.randbytes(count), "fixed": lambda: rng.randbytes(schema.size),
        "enum": lambda: rng.choice(schema.symbols),
        "array": lambda: [avro_value(rng, schema.items, depth + 1) for _ in range(count)],
        "map": lambda: {"k" + any_text(rng): avro_value(rng, schema.values, depth + 1) for _ in range(count)},
        "record": lambda: {field.name: avro_value(rng, field.type, depth + 1) for field in schema.fields},
    }
    return makers[logical or schema.type]()


def avro_expected(schema, value):
    if schema.type == "union" and value is not None:
        branches = [branch for branch in schema.schemas if branch.type != "null"]
        if len(branches) == 1:
            return avro_expected(branches[0], value)
        branch, = (branch for branch in branches if avro.io.validate(branch, value))
        return {branch.type: avro_expected(branch, value)}
    if schema.type == "record":
        return {field.name: avro_expected(field.type, value[field.name]) for field in schema.fields}
    if schema.type == "map":
        return {key: avro_expected(schema.values, item) for key, item in value.items()}
    if schema.type == "array":
        return [avro_expected(schema.items, item) for item in value]
    if isinstance(value, (datetime.date, datetime.time)):
        return Like(type(value).fromisoformat, value)
    return real(value, schema.type[0]) if isinstance(value, float) else hex_literal(value) if isinstance(value, bytes) else value


@pytest.mark.parametrize("seed", range(4))
def test_avro_is_read_as_its_library_reads_it(decode, seed):
    rng = random.Random(seed)
    for _ in range(25):
        text = json.dumps(AvroSchemas(rng).record(0))
        schema, records, expected = avro.schema.parse(text), [], []
        for _ in range(15):
            file = io.BytesIO()
            avro.io.DatumWriter(schema).write(avro_value(rng, schema), avro.io.BinaryEncoder(file))
            payload = file.getvalue()
            records.append(rng.choice([CONFLUENT + payload, glue(payload, rng)]))
            expected.append(avro_expected(schema, avro.io.DatumReader(schema).read(avro.io.BinaryDecoder(io.BytesIO(payload)))))
        for ours, theirs in zip(decode("AVRO", [text], records), expected):
            assert ours == theirs, text


def test_a_double_has_the_digits_that_python_gives_it(decode):
    rng = random.Random(1)
    numbers = [number for number in (any_real(rng, "d") for _ in range(30000)) if 1e-300 < abs(number) < 1e300]
    for ours, number in zip(decode("AVRO", ['"double"'], [CONFLUENT + struct.pack("<d", number) for number in numbers]), numbers):
        assert float(ours) == number
        # A power of two can have one digit more.
        assert ours == decimal.Decimal(repr(number)) or abs(math.frexp(number)[0]) == 0.5


# ---- Protobuf ----

KEYS = ["int32", "int64", "uint32", "uint64", "sint32", "sint64", "fixed32", "fixed64", "sfixed32", "sfixed64", "bool", "string"]
WELL_KNOWN = ["Timestamp", "Duration", "Struct", "Value", "Int64Value", "StringValue", "DoubleValue", "BytesValue", "BoolValue"]
MODULES = [timestamp_pb2, duration_pb2, struct_pb2, wrappers_pb2]


def proto_message(rng, name, syntax, types, inner=""):
    numbers = iter(rng.sample([*range(1, 40), 2047, 2048, 536870911], 40))
    lines = [inner, "reserved 100 to 110; /* a } comment */ option deprecated = false;"]

    def field(label, kind=None, options=""):
        number = next(numbers)
        return f"{label} {kind or rng.choice(rng.choice([KEYS + ['float', 'double', 'bytes'], types]))} f{number} = {number}{options}; // {{"

    def statement(number):
        return rng.choice([
            lambda: field("optional" if syntax == "proto2" else ""),
            lambda: field("optional", options=' [json_name = "j%d;]"]' % number),
            lambda: field("repeated"),
            lambda: field("repeated", rng.choice(KEYS[:-1] + ["float", "double"]), f" [packed = {rng.choice(['true', 'false'])}]"),
            lambda: field("", f"map<{rng.choice(KEYS)}, {rng.choice(KEYS + types)}>"),
            lambda: f"oneof o{number} {{\n{field('')}\n{field('')}\n}}",
            lambda: f"{rng.choice(['optional', 'repeated'])} group G{number} = {number} {{ optional sint32 n = 1; }}" if syntax == "proto2" else "",
        ])()

    lines += [statement(next(numbers)) for _ in range(rng.randint(3, 10))]
    return f"message {name} {{\n" + "\n".join(lines) + "\n}\n"


def proto_files(rng):
    syntax = rng.choice(["proto2", "proto3"])
    head = f'syntax = "{syntax}";\n' + "".join(f'import "{module.DESCRIPTOR.name}";\n' for module in MODULES)
    shared = ["shop.common.Shared", ".shop.common.Color", "common.Color", *("google.protobuf." + name for name in rng.sample(WELL_KNOWN, 4))]
    common = head + "package shop.common;\nenum Color { option allow_alias = true; NONE = 0; RED = 0x10; BLUE = -3; SKY = -3; }\n"
    types = shared + ["Order", "Order.Line", "Empty"]
    main = (head + 'package shop.orders; import "common.proto"; option java_package = "a.b";\n' +
            proto_message(rng, "Order", syntax, types + ["Line"], proto_message(rng, "Line", syntax, types)) +
            "message Empty {}\nservice S { rpc Get (Order) returns (stream Order) { option deprecated = true; } }\n" +
            proto_message(rng, "Audit", syntax, types))
    return main, common + proto_message(rng, "Shared", syntax, shared)


def proto_pool(folder, main, common):
    (folder / "main.proto").write_text(main)
    (folder / "common.proto").write_text(common)
    known = descriptor_pb2.FileDescriptorSet()
    for module in MODULES:
        module.DESCRIPTOR.CopyToProto(known.file.add())
    (folder / "known").write_bytes(known.SerializeToString())
    done = subprocess.run(["protoc", "-I.", "--descriptor_set_in=known", "--include_imports", "--descriptor_set_out=all", "main.proto"],
                          cwd=folder, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr
    pool = descriptor_pool.DescriptorPool()
    for file in descriptor_pb2.FileDescriptorSet.FromString((folder / "all").read_bytes()).file:
        pool.Add(file)
    return pool


def proto_scalar(rng, field):
    return {
        Field.CPPTYPE_INT32: lambda: any_integer(rng, 32), Field.CPPTYPE_INT64: lambda: any_integer(rng, 64),
        Field.CPPTYPE_UINT32: lambda: any_integer(rng, 32, False), Field.CPPTYPE_UINT64: lambda: any_integer(rng, 64, False),
        Field.CPPTYPE_FLOAT: lambda: any_real(rng, "f"), Field.CPPTYPE_DOUBLE: lambda: any_real(rng, "d"),
        Field.CPPTYPE_BOOL: lambda: rng.random() < 0.5, Field.CPPTYPE_ENUM: lambda: rng.choice(field.enum_type.values).number,
        Field.CPPTYPE_STRING: lambda: rng.randbytes(rng.randint(0, 3)) if field.type == Field.TYPE_BYTES else any_text(rng),
    }[field.cpp_type]()


def is_map(field):
    return field.message_type is not None and field.message_type.GetOptions().map_entry


def proto_fill(rng, message, depth=0):
    name = message.DESCRIPTOR.name
    message.SetInParent()
    if name in ("Timestamp", "Duration"):
        message.FromMicroseconds(rng.randint(-10**15, 10**15))
    elif name in ("Struct", "Value"):
        json_format.ParseDict({"a": [1.5, None, True, {}], any_text(rng): "x"} if name == "Struct" else rng.choice([None, 2.5, "x", [False]]), message)
    else:
        for field in message.DESCRIPTOR.fields:
            for _ in range(rng.randint(0, 2) if depth < 2 or field.message_type is None else 0):
                proto_fill_field(rng, message, field, depth + 1)


def proto_fill_field(rng, message, field, depth):
    place = getattr(message, field.name)
    if is_map(field):
        key, value = field.message_type.fields
        if value.message_type is not None:
            proto_fill(rng, place[proto_scalar(rng, key)], depth)
        else:
            place[proto_scalar(rng, key)] = proto_scalar(rng, value)
    elif field.message_type is not None:
        proto_fill(rng, place.add() if field.is_repeated else place, depth)
    elif field.is_repeated:
        place.append(proto_scalar(rng, field))
    else:
        setattr(message, field.name, proto_scalar(rng, field))


def proto_expected_item(field, value):
    if field.message_type is not None:
        return proto_expected(value)
    if field.enum_type is not None:
        return next(symbol.name for symbol in field.enum_type.values if symbol.number == value)
    if isinstance(value, float):
        return real(value, "f" if field.type == Field.TYPE_FLOAT else "d")
    return hex_literal(value) if isinstance(value, bytes) else value


def proto_expected(message):
    name, expected = message.DESCRIPTOR.name, {}
    if name in ("Timestamp", "Struct", "Value"):
        return json_format.MessageToDict(message)
    if name == "Duration":
        return Like(lambda text: decimal.Decimal(text[2:-1]) * 10**9, message.seconds * 10**9 + message.nanos)
    for field in message.DESCRIPTOR.fields:
        value = getattr(message, field.name)
        if is_map(field):
            expected[field.name] = {key if isinstance(key, str) else json.dumps(key): proto_expected_item(field.message_type.fields[1], value[key])
                                    for key in value}
        elif field.is_repeated:
            expected[field.name] = [proto_expected_item(field, item) for item in value]
        else:
            expected[field.name] = None if field.has_presence and not message.HasField(field.name) else proto_expected_item(field, value)
    return expected["value"] if name.endswith("Value") and name != "EnumValue" else expected


def message_names(messages):
    return [name for message in messages for name in (message.full_name, *message_names(message.nested_types))]


@pytest.mark.parametrize("seed", range(4))
def test_protobuf_is_read_as_its_library_reads_it(decode, tmp_path, seed):
    rng = random.Random(seed)
    unknown = b"\xa0\x06\x01" b"\xaa\x06\x02hi" b"\xb3\x06\x08\x01\xb4\x06" b"\xbd\x06abcd"
    for _ in range(15):
        texts = proto_files(rng)
        pool, records, expected = proto_pool(tmp_path, *texts), [], []
        in_glue = sorted(message_names(pool.FindFileByName("main.proto").message_types_by_name.values()))
        for _ in range(20):
            name, indexes = rng.choice([("Order", b"\0"), ("Order", b"\2\0"), ("Order.Line", b"\4\0\0"), ("Audit", b"\2\4")])
            kind = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.orders." + name))
            # Messages that follow each other are one, which repeats fields and changes the choice of oneofs.
            parts = [kind() for _ in range(rng.randint(1, 2))]
            for part in parts:
                proto_fill(rng, part)
            payload = rng.choice([b"", unknown]).join(part.SerializeToString() for part in parts)
            records.append(rng.choice([CONFLUENT + indexes + payload, glue(bytes([in_glue.index("shop.orders." + name)]) + payload, rng)]))
            expected.append(proto_expected(kind.FromString(payload)))
        descriptors = [base64.b64encode(pool.FindFileByName(name).serialized_pb).decode() for name in ("main.proto", "common.proto")]
        for schemas in texts, descriptors:
            for ours, theirs in zip(decode("PROTOBUF", schemas, records), expected):
                assert ours == theirs, texts


def test_googles_common_types_need_no_reference(decode):
    """All but those that are read as dates and times, and descriptor.proto."""
    rng = random.Random(1)
    modules = [f"google.type.{module.name}" for module in pkgutil.iter_modules(google.type.__path__)]
    modules += [f"google.protobuf.{name}_pb2" for name in ("any", "api", "empty", "field_mask", "source_context", "type")]
    assert len(modules) >= 23
    for file in (importlib.import_module(module).DESCRIPTOR for module in modules):
        for name, kind in file.enum_types_by_name.items():
            text = f'syntax = "proto3"; import "{file.name}"; message M {{ {file.package}.{name} v = 1; }}'
            records = [CONFLUENT + bytes([0, 8, symbol.number]) for symbol in kind.values]
            assert decode("PROTOBUF", [text], records) == [{"v": symbol.name} for symbol in kind.values]
        for name in set(file.message_types_by_name) - {"Date", "TimeOfDay"}:
            text = f'syntax = "proto3"; import "{file.name}"; message M {{ {file.package}.{name} v = 1; }}'
            messages = [message_factory.GetMessageClass(file.message_types_by_name[name])() for _ in range(20)]
            for message in messages:
                proto_fill(rng, message)
            records = [CONFLUENT + b"\0" + wrappers_pb2.BytesValue(value=message.SerializeToString() + b"\xa0\x06\x01").SerializeToString()
                       for message in messages]
            assert decode("PROTOBUF", [text], records) == [{"v": proto_expected(message)} for message in messages], name


def test_large_and_deep_schemas_are_read(decode):
    schema, value, text = '"int"', 1, "int32 part = 1;"
    for level in range(100):
        schema, value = f'{{"type": "record", "name": "P{level}", "fields": [{{"name": "part", "type": ["null", {schema}]}}]}}', {"part": value}
    assert decode("AVRO", [schema], [CONFLUENT + b"\2" * 101]) == [value]
    union = [{"type": "fixed", "name": f"{space}.F{number}", "size": 0} for number in range(1000) for space in "ab"[:1 + (number == 0)]]
    assert decode("AVRO", [json.dumps(union)], [CONFLUENT + b"\2", CONFLUENT + b"\xd0\x0f"]) == [{"b.F0": "X''"}, {"F999": "X''"}]
    for _ in range(100):
        text = f"message M {{ {text} }}"
    assert decode("PROTOBUF", [text], [CONFLUENT + b"\xc8\x01" + bytes(100) + b"\x08\1"]) == [{"part": 1}]


def test_exports_and_groups_of_extensions_keep_the_indexes(decode):
    exported = 'edition = "2024"; export message A { local enum E { X = 0; } E e = 1; export export = 2; } local message export {}'
    assert decode("PROTOBUF", [exported], [CONFLUENT + b"\0\x08\0"]) == [{"e": "X", "export": None}]
    extended = "message A { extensions 5 to 9; } extend A { optional group G = 5 { optional int32 g = 1; } } message B { optional int32 b = 1; }"
    assert decode("PROTOBUF", [extended], [CONFLUENT + b"\2\4\x08\7"]) == [{"b": 7}]
