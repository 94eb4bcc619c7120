"""Deliveries while their Avro and Protobuf schemas change: renames, defaults, promotions and new branches, and what is reported."""
# ruff: noqa: F811 (fixtures are imported)
import json
import struct
import subprocess

import pytest

from harness import wait_until
from harness.registry import avro, avro_record
from test_evolution import PYTHON, READ_FILES, by_id
from test_registry import database, flow, readers, rig  # noqa: F401 (fixtures)

pytestmark = pytest.mark.cluster(kafka=True, controllers=1, deliveries=1)
WORD = "__debezium_unavailable_value"
PLACES = {"iceberg": ("directory",), "postgres": ("db", "--columns", "auto"), "parquet": ("lake", "--columns", "auto"),
          "orc": ("lake", "--columns", "auto", "--columns-as", "orc")}


def record(name, /, **fields):
    """A field is its type, or its type and further attributes."""
    return {"type": "record", "name": name, "fields": [
        {"name": field, "type": kind[0], **kind[1]} if isinstance(kind, tuple) else {"name": field, "type": kind} for field, kind in fields.items()]}


def protobuf(fields):
    """By number: small integers, short strings, and dictionaries for messages."""
    data = b""
    for number, value in fields.items():
        inner = None if isinstance(value, int) else value.encode() if isinstance(value, str) else protobuf(value)
        data += bytes([number << 3, value]) if inner is None else bytes([number << 3 | 2, len(inner)]) + inner
    return data


def message(flow, text):
    return flow.registry.add('syntax = "proto3"; ' + text, "PROTOBUF") + b"\0"


@pytest.fixture
def stored(request, flow):
    """The rows of a place of PLACES, without their nulls."""
    def read(place):
        if place == "iceberg":
            return by_id(request.getfixturevalue("readers").rows(str(flow.folder), "pyiceberg"))
        if place == "postgres":
            return by_id(request.getfixturevalue("database").rows(f"SELECT * FROM {flow.name}"))
        return by_id(json.loads(subprocess.check_output([PYTHON, "-c", READ_FILES, *(flow.rig.lake / flow.name).rglob(f"*.{place}")])))
    if "postgres" in request.node.name:
        request.getfixturevalue("database")
    return read


def outdated(flow):
    report = json.loads(flow.rig.cluster.run("weirctl", "health", "--json", "--timeout", "30s", check=False).stdout)
    return " ".join(one["what"] for one in report["findings"] if one["code"] == "table_rows_outdated" and flow.name in one["what"])


def reports(flow, text):
    wait_until(lambda: text in outdated(flow), 40, lambda: outdated(flow), every=1)
    return outdated(flow)


@pytest.mark.parametrize("place", PLACES)
def test_avro_keeps_its_columns_through_aliases_promotions_and_branches(flow, stored, place):
    def order(name, zip_name, number, coupon, **more):
        def renamed(old, new):
            return {new[-1]: (old, {"aliases": new[-2:-1]})}
        item = record("Item", **renamed("string", zip_name), n=number, **more)
        return flow.registry.add(record("Order", id="long", **renamed("string", name), items={"type": "array", "items": item}, coupon=coupon))
    first = order(["who"], ["zip"], "int", ["null", "string"])
    second = order(["who", "buyer"], ["zip", "postcode"], "long", ["null", "long", "string"])
    third = order(["buyer", "customer"], ["postcode", "plz"], "long", ["null", "long", "string"], land=("string", {"default": "DE"}))
    flow.put(first + avro(1, "a", 1, "z1", 1, 0, 1, "A7"))
    flow.deliver(*PLACES[place])
    flow.counts(1)
    flow.put(second + avro(2, "b", 1, "z2", 2**40, 0, 2, "A8"))
    flow.counts(2)
    flow.rig.kill_worker()
    flow.put(third + avro(3, "c", 1, "z3", 3, "AT", 0, 1, 9))
    flow.counts(3)
    assert stored(place) == [{"id": 1, "who": "a", "items": [{"zip": "z1", "n": 1}], "coupon": "A7"},
                             {"id": 2, "who": "b", "items": [{"zip": "z2", "n": 2**40}], "coupon": "A8"},
                             {"id": 3, "who": "c", "items": [{"zip": "z3", "n": 3, "land": "AT"}], "coupon": "9"}]
    if place == "iceberg":
        assert "renamed" not in reports(flow, "column items.land was added with a default")
        flow.put(first + avro(4, "d", 1, "z4", 4, 0, 0))
        flow.counts(4)
        assert stored(place)[3] == {"id": 4, "who": "d", "items": [{"zip": "z4", "n": 4, "land": "DE"}]}


@pytest.mark.parametrize("place", ["iceberg", "postgres", "parquet"])
def test_protobuf_keeps_its_columns_by_their_numbers_after_a_restart(flow, stored, place):
    first = message(flow, "message Order { int64 id = 1; int32 amount = 2; Ship ship = 3; string old = 4; } message Ship { string zip = 1; }")
    second = message(flow, "message Order { int64 id = 1; int64 cents = 2; To to = 3; string note = 5; } message To { string postcode = 1; }")
    flow.put(first + protobuf({1: 1, 2: 10, 3: {1: "z1"}, 4: "x"}))
    flow.deliver(*PLACES[place])
    flow.counts(1)
    flow.rig.kill_worker()
    flow.put(second + protobuf({1: 2, 2: 20, 3: {1: "z2"}, 5: "new"}))
    flow.counts(2)
    assert [{name: value for name, value in row.items() if value != ""} for row in stored(place)] == [
        {"id": 1, "amount": 10, "ship": {"zip": "z1"}, "old": "x"}, {"id": 2, "amount": 20, "ship": {"zip": "z2"}, "note": "new"}]
    assert not outdated(flow)


@pytest.mark.parametrize("place", ["iceberg", "postgres"])
def test_versions_in_one_sample_give_one_column(flow, stored, place):
    first = flow.registry.add(record("Order", id="long", zip="string", rate="float"))
    second = flow.registry.add(record("Order", id="long", postcode=("string", {"aliases": ["zip"]}), rate="double"))
    flow.put((b"k1", first + avro(1, "z1") + struct.pack("<f", 0.1)), (b"k2", second + avro(2, "z2", 0.1)))
    flow.deliver(*PLACES[place], "--metadata", "k=key", "--unique-keys", "id")
    flow.counts(2)
    assert stored(place) == [{"id": 1, "zip": "z1", "rate": 0.10000000149011612, "k": "k1"}, {"id": 2, "zip": "z2", "rate": 0.1, "k": "k2"}]


@pytest.mark.main
def test_only_what_cannot_be_matched_is_reported(flow):
    def put(*values, **fields):
        flow.put(flow.registry.add(record("Order", id="long", ship=record("Ship", **fields))) + avro(*values))
    optional = ["null", "string"], {"default": None}
    put(1, 0, 0, zip=optional, note=optional)
    flow.deliver("directory")
    flow.counts(1)
    put(2, 0, zip=optional)
    flow.counts(2)
    put(3, 0, 0, zip=optional, city=optional)
    flow.counts(3)
    put(4, 0, 1, "z", city=optional, postcode=optional)
    assert "city" not in reports(flow, "column ship.zip may have been renamed to ship.postcode")


def test_a_declared_column_without_a_field_is_reported(flow, stored):
    flow.put(message(flow, "message Order { int64 id = 1; int32 amount = 2; }") + protobuf({1: 1, 2: 10}))
    flow.deliver("lake", "--columns", "id bigint, amuont int")
    reports(flow, "column amuont may have been renamed to amount, which has no column")


@pytest.mark.parametrize("place", ["iceberg", "postgres", "parquet"])
def test_another_shape_and_a_damaged_record_are_rejected(flow, stored, place):
    card = record("Card", last4="string")
    first = flow.registry.add(record("Order", id="long", pay=["null", card], note="string"))
    second = flow.registry.add(record("Order", id="long", pay=["null", "long", card], note=["string", record("Text", words="string")]))
    flow.put(first + avro(1, 1, "1111", "a"))
    flow.deliver(*PLACES[place], "--backup", "lake")
    flow.counts(1)
    flow.put(second + avro(2, 2, "2222", 0, "b"), nested := second + avro(3, 0, 1, "c"), cut := first + avro(4, 1))
    flow.counts(2, rejected=2)
    assert stored(place) == [{"id": 1, "pay": {"last4": "1111"}, "note": "a"}, {"id": 2, "pay": {"last4": "2222"}, "note": "b"}]
    assert "field note has the type Text" in flow.errors()[nested] and "is cut off" in flow.errors()[cut]


@pytest.mark.parametrize("place", ["iceberg", "postgres"])
def test_a_placeholder_overwrites_nothing_and_a_marker_deletes(flow, stored, place):
    row = flow.registry.add(avro_record("Value", id="long", body="string", data="bytes", counts={"type": "array", "items": "int"}, __deleted="string"))
    flow.put(*(row + avro(number, "long", b"", 0, "false") for number in (1, 2)))
    flow.deliver(*PLACES[place], "--unique-keys", "id")
    flow.counts(2)
    flow.put(row + avro(1, WORD, b"", 0, "false"), row + avro(1, "", WORD, 0, "false"), row + avro(1, "", b"", len(WORD), *WORD.encode(), 0, "false"),
             message(flow, "message Value { int64 id = 1; string body = 2; }") + protobuf({1: 1, 2: WORD}), row + avro(2, WORD, b"", 0, "true"))
    flow.counts(3, rejected=4)
    assert [(one["id"], one["body"]) for one in stored(place)] == [(1, "long")]


def test_events_wait_for_a_corrected_table_and_keep_their_columns(flow, database):
    def events(**fields):
        return flow.registry.add(avro_record("Envelope", before=["null", record("Value", id="long", **fields)], after=["null", "Value"], op="string"))
    first, second = events(zip="string"), events(postcode=("string", {"aliases": ["zip"]}))
    flow.put(first + avro(0, 1, 1, "z1", "c"), first + avro(0, 1, 2, "z2", "c"), second + avro(0, 1, 3, "z3", "c"), second + avro(1, 2, "z2", 0, "d"))
    flow.deliver("db", "--columns", "id bigint, zip string", "--unique-keys", "id", "--input-format", "debezium-json")
    flow.waits("does not exist")
    database.run(f"CREATE TABLE {flow.name}_right (id bigint PRIMARY KEY, zip text)")
    flow.ctl("update", "--table", f"{flow.name}_right")
    flow.counts(4)
    assert by_id(database.rows(f"SELECT * FROM {flow.name}_right")) == [{"id": 1, "zip": "z1"}, {"id": 3, "zip": "z3"}]


def test_partitions_and_a_retry_keep_a_renamed_column(flow, stored):
    first, second = (message(flow, f"message Order {{ int64 id = 1; string land = 2; string {name} = 3; }}") for name in ("zip", "postcode"))
    flow.put(first + protobuf({1: 1, 2: "de", 3: "1"}), second + protobuf({1: 2, 2: "at", 3: "x"}))
    flow.rig.ctl("create", flow.name, "--stream", flow.name, "--target", "lake", "--interval", "200ms", "--registry", flow.name, "--columns",
                 "id bigint, zip int", "--partition", "land=.land",
                 "--prefix", flow.name + "/!{partitionKeyFromQuery:land}/", "--error-prefix", f"{flow.name}-errors/")
    flow.counts(1, rejected=1)
    assert stored("parquet") == [{"id": 1, "zip": 1}]
    for file in (flow.rig.lake / flow.name / "de").rglob("*.parquet"):
        file.unlink()
    flow.ctl("update", "--columns", "id bigint, zip string")
    flow.rig.cluster.run("weir", "rejected", "retry", "--delivery", flow.name)
    wait_until(lambda: list((flow.rig.lake / flow.name).glob("at/**/*.parquet")), 40, "the record is retried")
    assert stored("parquet") == [{"id": 2, "zip": "x"}]


def test_rows_of_many_partitions_with_ids_in_headers(flow, stored):
    """So many columns leave room for 20 open files, and the other rows are read twice. The record with the key 0 is empty."""
    more = " ".join(f"optional int32 c{number} = {number};" for number in range(3, 400))
    first, second = (message(flow, f"message Order {{ int64 id = 1; optional string {name} = 2; {more} }}") for name in ("zip", "postcode"))
    flow.put((None, b"", {"__value_schema_id": first}),
             *((None, protobuf({1: number, 2: f"z{number}"}), {"__value_schema_id": second}) for number in range(1, 25)))
    flow.deliver("directory", "--unique-keys", "id", "--partition-by", "id")
    flow.counts(25)
    assert stored("iceberg") == [{"id": 0}, *({"id": number, "zip": f"z{number}"} for number in range(1, 25))]


def test_a_table_that_becomes_a_folder_gets_json(flow):
    flow.rig.ctl("target", "create", place := f"{flow.name}-place", "--postgres", "postgresql://nobody@127.0.0.1:1/none")
    flow.put(flow.registry.add(avro_record("Note", id="long")) + avro(1))
    flow.ctl("create", "--stream", flow.name, "--target", place, "--table", "t", "--interval", "200ms", "--registry", flow.name)
    flow.waits("127.0.0.1")
    flow.rig.ctl("target", "delete", place)
    (flow.rig.lake / flow.name).mkdir()
    flow.rig.ctl("target", "create", place, "--folder", str(flow.rig.lake / flow.name))
    flow.counts(1)
    assert flow.lines() == [{"id": 1}]


def test_another_type_of_record_is_no_rename(flow, stored):
    placed, shipped = flow.registry.add(record("Placed", id="long", who="string")), flow.registry.add(record("Shipped", id="long", carrier="string"))
    flow.put(placed + avro(1, "a"))
    flow.deliver("directory")
    flow.counts(1)
    flow.put(shipped + avro(2, "b"))
    flow.counts(2)
    assert stored("iceberg") == [{"id": 1, "who": "a"}, {"id": 2, "carrier": "b"}]
    assert outdated(flow) == ""


def test_a_database_gets_typed_values_beside_those_that_need_json(flow, database):
    """`at` is a plain long, `extra` has no column, and the schema lacks `land`. The table refuses the second row."""
    database.run(f"CREATE TABLE {flow.name} (id bigint PRIMARY KEY, n int CHECK (n > 0), price numeric, rate float8, at timestamptz, "
                 "note text DEFAULT 'none', land text DEFAULT 'DE', k text, _rest jsonb)")
    row = flow.registry.add(record("Order", id="long", n="int", price={"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2},
                                   rate="double", at="long", note=["null", "string"], k="string", extra="string"))
    flow.put(*((b"key", row + avro(number, n, b"\x07\xcf", 0.1, 1769940000250, 0, "own", "x")) for number, n in ((1, 5), (2, -5))))
    flow.deliver("db", "--columns", "id bigint, n int, price decimal(9,2), rate double, at timestamp, note string, land string, k string, _rest string",
                 "--metadata", "k=key", "--unique-keys", "id", "--backup", "lake")
    flow.counts(1, rejected=1)
    assert database.rows(f"SELECT id, n, price::text, rate, at = '2026-02-01 10:00:00.25Z' AS at, note, land, k, _rest FROM {flow.name}") == [
        {"id": 1, "n": 5, "price": "19.99", "rate": 0.1, "at": True, "note": None, "land": "DE", "k": "key", "_rest": {"extra": "x"}}]
    assert [json.loads(data) for data in flow.errors()] == [
        {"id": 2, "n": -5, "price": 19.99, "rate": 0.1, "at": 1769940000250, "note": None, "extra": "x", "k": "key"}]
