"""Random versions of an Avro or Protobuf schema, each a few compatible steps from the one before, and their records.

A *reader* is a schema with each field that any version has had, in its widest type. The formats' own libraries read the records with it.
"""
import copy
import dataclasses
import datetime
import io
import itertools
import json
import subprocess

import fastavro
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
DEPTH_MAX = 3
BRANCHES = {"long": int, "string": str, "boolean": bool, "double": float}
SQL_TYPES = {"int": "INT", "long": "BIGINT", "float": "FLOAT", "double": "DOUBLE", "boolean": "BOOLEAN", "string": "STRING", "bytes": "BYTES",
             "enum": "STRING", "time": "TIMESTAMP"}
PROTOBUF_TYPES = {"int": "int32", "long": "int64", "boolean": "bool"}


@dataclasses.dataclass
class Type:
    kind: str  # a key of SQL_TYPES, or record, array, map or union
    names: list = None  # of a record or an enum; the last is the present one
    parts: list = None  # a record's fields, an enum's symbols, or a union's branches
    item: "Type" = None
    is_nullable: bool = False
    strays: tuple = ()  # branches that a string has gained


@dataclasses.dataclass
class Field:
    number: int  # unique in the whole schema
    names: list
    type: Type
    default: tuple = ()  # Avro's, if it has one
    is_choice: bool = False  # it is in its message's oneof


def types_in(kind, depth=0):
    yield kind, depth
    for part in [kind.item] if kind.item else [field.type for field in kind.parts] if kind.kind == "record" else []:
        yield from types_in(part, depth + 1)


def fields_in(root):
    return [field for kind, _ in types_in(root) if kind.kind == "record" for field in kind.parts]


def numbers_in(root):
    return {field.number for field in fields_in(root)}


def merged(old, new):
    """`new`, with the fields that it has lost."""
    new = dataclasses.replace(new, item=new.item and merged(old.item, new.item))
    if new.kind == "record":
        fields = {field.number: field for field in old.parts}
        for field in new.parts:
            fields[field.number] = dataclasses.replace(field, type=merged(fields.get(field.number, field).type, field.type))
        new.parts = list(fields.values())
    return new


def sql_type(kind, name_of):
    """`name_of` gives a field's name, or None to leave it out."""
    if kind.kind == "record":
        return f"ROW<{sql_columns(kind, name_of)}>"
    if kind.kind == "union":
        return "ROW<" + ", ".join(f"`{branch}` {SQL_TYPES[branch]}" for branch in kind.parts) + ">"
    if kind.item:
        return ("ARRAY<" if kind.kind == "array" else "MAP<STRING, ") + sql_type(kind.item, name_of) + ">"
    return SQL_TYPES[kind.kind]


def sql_columns(record, name_of):
    return ", ".join(f"{name_of(field)} {sql_type(field.type, name_of)}" for field in record.parts if name_of(field))


class Versions:
    """`versions` are the root records, whose field 1 is `n`, and `steps` says what has made each."""

    def __init__(self, rng, count):
        self.rng, self.numbers = rng, itertools.count(2)
        root = self.new_record(0, 6)
        root.parts.insert(0, Field(1, ["n"], Type("long")))
        self.versions, self.steps, self.reader = [root], [[]], root
        while len(self.versions) < count:
            root = copy.deepcopy(root)
            self.steps.append([self.step(root) for _ in range(rng.randint(2, 6))])
            self.versions.append(root)
            self.reader = merged(self.reader, root)

    def new_record(self, depth, count):
        return Type("record", [f"R{next(self.numbers)}"], [self.new_field(depth + 1) for _ in range(count)])

    def new_type(self, depth, is_item=False):
        nested = ["record"] * 3 + ([] if is_item and not self.NESTS_LISTS else ["array", "array", "map"])
        kind = self.rng.choice(self.SCALARS + (nested if depth < DEPTH_MAX else []))
        if kind == "record":
            return self.new_record(depth, self.rng.randint(1, 3))
        if kind == "enum":
            return Type(kind, [f"E{next(self.numbers)}"], [f"S{next(self.numbers)}" for _ in range(2)])
        if kind == "union":
            return Type(kind, parts=self.rng.sample(list(BRANCHES), 2))
        return Type(kind, item=self.new_type(depth + 1, is_item=True) if kind in ("array", "map") else None)

    def step(self, root):
        """Changes something at a random depth, and says what."""
        while True:
            record, depth = self.rng.choice([pair for pair in types_in(root) if pair[0].kind == "record"])
            field = self.rng.choice([field for field in record.parts if field.number != 1])
            kind = self.rng.choice([kind for kind in (field.type, field.type.item) if kind])
            what = self.rng.choice(["rename", "rename", "add", "add", "remove", "promote", "promote", "branch", "branch", "shuffle", "retitle"])
            if what == "rename":
                field.names.append(f"f{next(self.numbers)}")
            elif what == "add":
                record.parts.insert(self.rng.randint(0, len(record.parts)), field := self.new_field(depth + 1, is_added=True))
            elif what == "remove" and any(one.number not in (1, field.number) for one in record.parts):
                record.parts.remove(field)
            elif what == "promote" and kind.kind in self.WIDER and not kind.strays:
                kind.kind = self.WIDER[kind.kind]
            elif what == "branch" and kind.kind == "enum":
                kind.parts.append(f"S{next(self.numbers)}")
            elif what == "shuffle":
                self.rng.shuffle(record.parts)
            elif what == "retitle" and kind.names:
                kind.names.append(f"T{next(self.numbers)}")
            elif what != "branch" or not self.add_branch(record, kind, depth):
                continue
            return f"{what} {field.names[-1]}"

    def scalar(self, kind):
        rng = self.rng
        return {
            "int": lambda: rng.choice([0, -2**31, rng.randint(-999, 999)]), "long": lambda: rng.choice([0, 2**63 - 1, rng.randint(-2**40, 2**40)]),
            "float": lambda: rng.randint(-999, 999) / 8, "double": lambda: rng.uniform(-1e6, 1e6), "boolean": lambda: rng.random() < 0.5,
            "string": lambda: rng.choice(["", "A7", "7", 'Zoë "q"\n']), "bytes": lambda: rng.choice(["", "B8", "Größe"]).encode(),
            "time": lambda: EPOCH + datetime.timedelta(milliseconds=rng.randint(-10**11, 2 * 10**12)),
        }[kind]()


class AvroVersions(Versions):
    FORMAT, NESTS_LISTS = "AVRO", True
    WIDER = {"int": "long", "float": "double", "string": "bytes"}
    SCALARS = ["int", "int", "long", "float", "double", "boolean", "string", "string", "bytes", "enum", "time", "union"]

    def new_field(self, depth, is_added=False):
        number, kind = next(self.numbers), self.new_type(depth)
        kind.is_nullable = self.rng.random() < 0.4 or kind.kind == "union"
        field = Field(number, [f"f{number}"], kind)
        if is_added or self.rng.random() < 0.4:
            kind.is_nullable |= kind.kind == "record"
            field.default = (None if kind.is_nullable else self.default(kind),)
        return field

    def default(self, kind):
        if kind.item:
            items = [] if kind.item.kind in ("record", "union") else [self.default(kind.item)]
            return items if kind.kind == "array" else dict(zip("k", items))
        return (kind.parts[0] if kind.kind == "enum" else self.rng.randint(0, 10**12) if kind.kind == "time" else
                "D9" if kind.kind in ("string", "bytes") else self.scalar(kind.kind))

    def add_branch(self, record, kind, depth):
        present = kind.parts if kind.kind == "union" else [*kind.strays, "string", "double"] if kind.kind == "string" else BRANCHES
        missing = [branch for branch in BRANCHES if branch not in present]
        if not kind.is_nullable and (not missing or self.rng.random() < 0.5):
            kind.is_nullable = True
        elif missing and kind.kind == "union":
            kind.parts.insert(self.rng.randint(0, len(kind.parts)), self.rng.choice(missing))
        elif missing:
            kind.strays += (self.rng.choice(missing),)
        else:
            return False
        return True

    def schema(self, kind, is_reader=False, default=()):
        """A reader takes null wherever a field has no default."""
        if kind.kind == "record":
            fields = [{"name": field.names[-1], "aliases": field.names[:-1], **({"default": field.default[0]} if field.default else {}),
                       "type": self.schema(field.type, is_reader, field.default)} for field in kind.parts]
            for field in fields if is_reader else []:
                if "default" not in field:
                    branches = field["type"] if isinstance(field["type"], list) else [field["type"]]
                    field |= {"default": None, "type": ["null", *(branch for branch in branches if branch != "null")]}
            own = {"type": "record", "name": kind.names[-1], "aliases": kind.names[:-1], "fields": fields}
        elif kind.kind == "enum":
            own = {"type": "enum", "name": kind.names[-1], "aliases": kind.names[:-1], "symbols": kind.parts}
        elif kind.item:
            own = {"type": kind.kind, "items" if kind.kind == "array" else "values": self.schema(kind.item, is_reader)}
        else:
            own = {"type": "long", "logicalType": "timestamp-millis"} if kind.kind == "time" else kind.kind
        branches = [*kind.parts] if kind.kind == "union" else [own, *kind.strays]
        if kind.is_nullable:
            branches.insert(0 if default == (None,) else len(branches), "null")
        return branches if len(branches) > 1 else own

    def text(self, root):
        return json.dumps(self.schema(root))

    def value(self, kind):
        if kind.is_nullable and self.rng.random() < 0.2:
            return None
        if kind.kind == "record":
            return {field.names[-1]: self.value(field.type) for field in kind.parts}
        if kind.item:
            items = [self.value(kind.item) for _ in range(self.rng.randint(0, 2))]
            return items if kind.kind == "array" else dict(zip("ab", items))
        if kind.kind == "enum":
            return self.rng.choice(kind.parts)
        return self.scalar(self.rng.choice(kind.parts if kind.kind == "union" else [kind.kind, *kind.strays]))

    def record(self, root, n):
        """Its payload, and what the library reads there with the reader."""
        writer, out = self.schema(root), io.BytesIO()
        fastavro.schemaless_writer(out, writer, self.value(root) | {"n": n})
        return out.getvalue(), fastavro.schemaless_reader(io.BytesIO(out.getvalue()), writer, self.schema(self.reader, is_reader=True))


class ProtobufVersions(Versions):
    FORMAT, NESTS_LISTS = "PROTOBUF", False
    WIDER = {"int": "long", "string": "bytes"}
    SCALARS = ["int", "int", "long", "float", "double", "boolean", "string", "string", "bytes", "enum"]

    def __init__(self, rng, count, folder):
        self.folder, self.classes = folder, {}
        super().__init__(rng, count)

    def new_field(self, depth, is_added=False):
        number, kind = next(self.numbers), self.new_type(depth)
        kind.is_nullable = not kind.item and self.rng.random() < 0.3
        return Field(number, [f"f{number}"], kind, is_choice=kind.is_nullable and self.rng.random() < 0.5)

    def add_branch(self, record, kind, depth):
        field = self.new_field(depth + 1)
        if not field.type.item:
            record.parts.append(dataclasses.replace(field, is_choice=True))
        return not field.type.item

    def declare(self, field):
        kind = field.type.item or field.type
        name = kind.names[-1] if kind.names else PROTOBUF_TYPES.get(kind.kind, kind.kind)
        label = "repeated " if field.type.kind == "array" else "optional " if kind.is_nullable and not field.is_choice else ""
        return f"{f'map<string, {name}>' if field.type.kind == 'map' else label + name} {field.names[-1]} = {field.number};"

    def text(self, root):
        lines = ['syntax = "proto3";']
        for kind, _ in types_in(root):
            if kind.kind == "enum":
                lines.append(f"enum {kind.names[-1]} {{ {' '.join(f'{symbol} = {number};' for number, symbol in enumerate(kind.parts))} }}")
            elif kind.kind == "record":
                plain, choices = (" ".join(self.declare(field) for field in kind.parts if field.is_choice == wanted) for wanted in (False, True))
                lines.append(f"message {kind.names[-1]} {{ {plain} {choices and f'oneof choice {{ {choices} }}'} }}")
        return "\n".join(lines)

    def message(self, root):
        if (text := self.text(root)) not in self.classes:
            (self.folder / "main.proto").write_text(text)
            subprocess.run(["protoc", "-I.", "--descriptor_set_out=main.pb", "main.proto"], cwd=self.folder, check=True)
            pool = descriptor_pool.DescriptorPool()
            pool.Add(descriptor_pb2.FileDescriptorSet.FromString((self.folder / "main.pb").read_bytes()).file[0])
            self.classes[text] = message_factory.GetMessageClass(pool.FindMessageTypeByName(root.names[-1]))
        return self.classes[text]()

    def value(self, kind):
        if kind.kind == "record":
            chosen = self.rng.choice([None, *(field for field in kind.parts if field.is_choice)])
            return {field.names[-1]: self.value(field.type) for field in kind.parts
                    if (field is chosen if field.is_choice else self.rng.random() < 0.85)}
        if kind.item:
            items = [self.value(kind.item) for _ in range(self.rng.randint(0, 2))]
            return items if kind.kind == "array" else dict(zip("ab", items))
        return self.rng.randrange(len(kind.parts)) if kind.kind == "enum" else self.scalar(kind.kind)

    def plain(self, kind, value):
        if kind.kind == "record":
            return {name: None if value.DESCRIPTOR.fields_by_name[name].has_presence and not value.HasField(name)
                    else self.plain(field.type, getattr(value, name)) for field in kind.parts for name in field.names[-1:]}
        if kind.item:
            return [self.plain(kind.item, item) for item in value] if kind.kind == "array" else {key: self.plain(kind.item, value[key]) for key in value}
        return kind.parts[value] if kind.kind == "enum" else value

    def record(self, root, n):
        """As for Avro."""
        data = type(self.message(root))(**self.value(root) | {"n": n}).SerializeToString()
        return b"\0" + data, self.plain(self.reader, self.message(self.reader).FromString(data))
