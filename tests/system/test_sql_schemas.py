"""SQL resolves each version of a schema against its columns."""
import json
import struct

import pytest
from test_sql_topics import TEN, Sql, flink, ksqldb

from harness import wait_for
from harness.registry import Registry, avro, avro_record
from harness.sql import health

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, analysts=1, kafka=True)
AVRO, PROTOBUF = "'format' = 'avro-confluent'", "'format' = 'protobuf'"
ALERTS = "CREATE STREAM o WITH ('stream' = 'OUT') AS SELECT id FROM t WHERE amount > 100;"


@pytest.fixture
def sql(cluster, kafka):
    return Sql(cluster, kafka)


@pytest.fixture(scope="module")
def registry(cluster):
    with Registry() as server:
        server.define(cluster)
        yield server


def proto(registry, text):
    return registry.add('syntax = "proto3"; ' + text, "PROTOBUF") + b"\0"


def field(name, kind, **more):
    return {"name": name, "type": kind, **more}


def order_of(*fields):
    return {"type": "record", "name": "Order", "fields": list(fields)}


def finding(sql, name):
    return "".join(line for line in health(sql.cluster).splitlines() if name in line)


@pytest.mark.main
def test_a_renamed_field_is_read_after_a_restart(sql, registry):
    """The topic is empty at first, and the new worker reads no record of the first version."""
    first = proto(registry, "message Order { int64 id = 1; int32 amount = 2; }")
    second = proto(registry, "message Order { int64 id = 1; int64 cents = 2; string note = 3; }")
    topic = sql.topic()
    name = sql.start(flink(topic, "id BIGINT, amount BIGINT", PROTOBUF) + ALERTS)
    sql.produce(topic, ("k", first + b"\x08\1\x10\x70"))
    sql.written(name, 1)
    sql.cluster.local("term", "analyst-1")
    sql.produce(topic, ("k", second + b"\x08\2\x10\x70"), ("k", second + b"\x08\3\x10\1"), ("k", second + b"\x08\4\x10\x70"))
    sql.cluster.local("start", "analyst-1")
    assert sql.written(name, 3) == [{"id": 1}, {"id": 2}, {"id": 4}]
    assert "no field" not in json.dumps(sql.cluster.json("weirctl", "sql", "describe", name))


def test_an_update_knows_a_name_whose_records_are_gone(sql, registry):
    first = proto(registry, "message Order { int64 id = 1; int32 amount = 2; }")
    second = proto(registry, "message Order { int64 id = 1; int64 cents = 2; }")
    topic = sql.topic()
    table = flink(topic, "id BIGINT, amount BIGINT", PROTOBUF)
    name = sql.start(table + ALERTS)
    sql.produce(topic, ("k", first + b"\x08\1\x10\x70"))
    sql.written(name, 1)
    sql.cluster.run("weirctl", "sql", "stop", name)
    sql.cluster.run("weirctl", "stream", "delete", topic, "--yes")
    wait_for("the topic is gone", 60, lambda: sql.run("weirctl", "stream", "describe", topic).returncode != 0)
    Sql(sql.cluster, sql.kafka).produce(sql.kafka.create_topic(2, name=topic), ("k", second + b"\x08\2\x10\x70"))
    assert 'has the column "amount"' in sql.refusal(table + "SELECT * FROM t")
    sql.cluster.run("weirctl", "sql", "update", name, "-", "--from", "trim-horizon",
                    stdin=table + ALERTS.replace("'OUT'", f"'{name}'").replace("100", "101"))
    sql.cluster.run("weirctl", "sql", "start", name)
    assert sql.written(name, 2)[-1] == {"id": 2}


@pytest.mark.main
def test_a_column_that_no_version_has_is_refused(sql, registry):
    old = registry.add(avro_record("Order", id="long", ship=avro_record("Address", zip="string")))
    new = registry.add(order_of(field("id", "long"), field("ship", avro_record("Address", zip="string")), field("amount", "int", default=7)))
    topic = sql.topic(*[("k", old + avro(1, "z" * 10_000))] * 100, ("k", new + avro(2, "z", 5)))
    assert sql.rows(flink(topic, "id BIGINT, amount INT", AVRO) + "SELECT SUM(amount) FROM t")[-1] == (705,)
    assert 'has the column "amuont"; no column takes ship, amount' in sql.refusal(flink(topic, "id BIGINT, amuont INT", AVRO) + "SELECT id FROM t")
    done = sql.run("weirctl", "sql", "create", "misspelt", "-", stdin=flink(topic, "id BIGINT, amount INT, ship ROW<zpi STRING>", AVRO)
                   + ALERTS.replace("'OUT'", f"'{sql.topic()}'"))
    assert done.returncode != 0 and 'has the column "ship.zpi"' in done.stderr, done.stderr


def test_health_reports_a_dropped_field_and_no_new_one(sql, registry):
    fields = [field("id", "long"), field("amount", ["null", "long"], default=None)]
    old, new = registry.add(order_of(*fields)), registry.add(order_of(*fields, field("note", ["null", "string"], default=None)))
    renamed = registry.add(order_of(fields[0], field("cents", "long", default=0)))
    topic, other = sql.topic(("k", old + avro(1, 1, 500))), sql.topic()
    name = sql.start(flink(topic, "id BIGINT, amount BIGINT", AVRO) + ALERTS, "--tasks", "2")
    early = sql.start(flink(other, "id BIGINT, note STRING", AVRO) + "CREATE STREAM o WITH ('stream' = 'OUT') AS SELECT * FROM t;")
    sql.produce(other, ("k", old + avro(1, 0)), ("k", new + avro(2, 0, 1, "n")), ("k", old + avro(3, 0)))
    assert [row["note"] for row in sql.written(early, 3)] == [None, "n", None]
    sql.produce(topic, ("k", renamed + avro(2, 500)))
    wait_for("health names the column", 20, lambda: 'column "amount" of "t" has no field in schema' in finding(sql, name))
    assert "was removed" in finding(sql, name) and finding(sql, early) == ""
    assert '"amount" of "t" has no field' in sql.query(flink(topic, "amount BIGINT", AVRO) + "SELECT * FROM t")[1]
    assert "no field" not in sql.query(flink(topic, "id BIGINT, amount BIGINT", AVRO) + "SELECT id FROM t")[1]
    sql.cluster.run("weirctl", "sql", "stop", name)


@pytest.mark.main
def test_aliases_defaults_and_branches_at_every_depth(sql, registry):
    card, bank = avro_record("Card", last4="int"), avro_record("Bank", iban="string")
    item = avro_record("Item", sku="string")
    item2 = {**item, "fields": [field("code", "string", aliases=["sku"]), field("n", "int", default=1)]}
    old = registry.add(avro_record("Order", coupon=["null", "string"], pay=["null", card], items={"type": "array", "items": item}, first="Item"))
    new = registry.add(avro_record("Order", coupon=["null", "string", "long"], pay=["null", card, bank], items={"type": "array", "items": item2},
                                   first="Item"))
    topic = sql.topic(("k", old + avro(1, "A7", 1, 42, 1, "a", 0, "f")), ("k", new + avro(1, "A7", 1, 43, 1, "b", 2, 0, "g", 3)),
                      ("k", new + avro(2, 7, 2, "DE", 0, "h", 4)))
    table = flink(topic, "coupon STRING, pay ROW<last4 INT>, items ARRAY<ROW<sku STRING, n INT>>, `first` ROW<code STRING, n INT>", AVRO)
    assert sql.rows(table + "SELECT coupon, items, `first`.code, `first`.n FROM t") == [
        ("A7", [{"sku": "a", "n": 1}], "f", 1), ("A7", [{"sku": "b", "n": 2}], "g", 3), ("7", [], "h", 4)]
    rows, notes = sql.query(table + "SELECT pay.last4 FROM t")
    assert rows == [(42,), (43,)] and "has the type Bank" in notes
    paths = flink(topic, "sku STRING MAPPING '$.items[*].sku', code STRING MAPPING '$.first.code'", AVRO)
    assert sql.rows(paths + "SELECT * FROM t") == [("a", "f"), ("b", "g"), (None, "h")]
    paths = flink(topic, "whole JSON MAPPING '$', code STRING MAPPING '$.first.code'", AVRO)
    assert [(whole["first"], code) for whole, code in sql.rows(paths + "SELECT * FROM t")[:2]] == [({"sku": "f"}, "f"), ({"code": "g", "n": 3}, "g")]


def test_values_are_those_of_the_same_record_in_json(sql, registry):
    decimal = {"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2}
    header = registry.add(avro_record("V", n="long", x="double", d=decimal, s="string", b="boolean",
                                      at={"type": "long", "logicalType": "timestamp-micros"}, on={"type": "int", "logicalType": "date"}, f="float"))
    values = [(7, 1.5, 1050, "12", True, TEN * 1000 + 999, 19000), (-2**40, 1e300, -5, "x", False, -1, -1), (2**62, 3.0, 99999, "", True, 0, 0)]
    binary = sql.topic(*[("k", header + avro(n, x, d.to_bytes(3, "big", signed=True), *rest) + struct.pack("<f", f))
                         for (n, x, d, *rest), f in zip(values, (0.1, -1234.567, 0.0), strict=True)])
    text = sql.topic(*[("k", line.encode()) for line in sql.cluster.run("weir", "get", binary, "--registry", "schemas").stdout.splitlines()])
    for name, types in {"n": "INT|TINYINT|DOUBLE|DECIMAL(5,1)|DECIMAL(38,2)|STRING", "x": "DOUBLE|BIGINT|DECIMAL(9,2)", "f": "FLOAT|DECIMAL(9,2)|INT",
                        "d": "DECIMAL(5,3)|DECIMAL(9,1)|DOUBLE", "s": "INT|VARCHAR(1)",
                        "b": "BOOLEAN", "at": "TIMESTAMP|DATE", "on": "DATE|TIMESTAMP"}.items():
        for kind in types.split("|"):
            rows = [sql.query(flink(topic, f"`{name}` {kind}", options) + "SELECT * FROM t")[0]
                    for topic, options in ((binary, AVRO), (text, "'format' = 'json'"))]
            assert rows[0] == rows[1] and rows[0], (name, kind)


@pytest.mark.main
def test_flinks_and_ksqldbs_numbers_for_times(sql, registry):
    millis, days = {"type": "long", "logicalType": "timestamp-millis"}, {"type": "int", "connect.name": "io.debezium.time.Date"}
    key, value = registry.add(avro_record("Key", born=days)), registry.add(avro_record("V", at=millis, all={"type": "array", "items": millis}))
    topic = sql.topic((key + avro(19000), value + avro(TEN, 1, 5, 0)))
    assert sql.rows(ksqldb(topic, "born INT KEY, `at` BIGINT, `all` ARRAY<BIGINT>", "FORMAT = 'AVRO'") + "SELECT * FROM t") == [(19000, TEN, [5])]

    header = proto(registry, "enum S { A = 0; B = 1; } message M { S s = 1; google.protobuf.Timestamp at = 2; }")
    topic = sql.topic(("k", header + b"\x08\1\x12\2\x08\5"))
    assert sql.rows(flink(topic, "s INT, `at` ROW<seconds BIGINT, nanos INT>", PROTOBUF) + "SELECT s, `at`.seconds FROM t") == [(1, 5)]
    assert sql.rows(ksqldb(topic, "`at` BIGINT", "VALUE_FORMAT = 'PROTOBUF'") + "SELECT * FROM t") == [(5000,)]

    fields = [{"field": "id", "type": "int32"}, {"field": "born", "type": "int32", "name": "io.debezium.time.Date"}]
    topic = sql.topic(("k", {"schema": {"fields": [{"field": "after", "fields": fields}]}, "payload": {"op": "c", "after": {"id": 1, "born": 19000}}}))
    for kind, born in ("INT", 19000), ("DATE", "2022-01-08"):
        assert sql.rows(flink(topic, f"id INT, born {kind}, PRIMARY KEY (id) NOT ENFORCED", "'format' = 'debezium-json'") + "SELECT * FROM t") == [(1, born)]


def test_several_types_of_records_raise_no_alarm(sql, registry):
    """The application meets the newer type first, and so does not know `amount` yet."""
    placed, shipped = registry.add(avro_record("Placed", id="long", amount="long")), registry.add(avro_record("Shipped", id="long", kg="long"))
    topic = sql.topic()
    name = sql.start(flink(topic, "id BIGINT, amount BIGINT", AVRO) + ALERTS)
    sql.produce(topic, ("k", shipped + avro(1, 500)))
    wait_for("health names the column", 20, lambda: 'column "amount"' in finding(sql, name))
    sql.produce(topic, ("k", placed + avro(2, 500)), ("k", shipped + avro(3, 500)))
    assert sql.written(name, 1) == [{"id": 2}]
    wait_for("health is content", 20, lambda: finding(sql, name) == "")
    assert "no field" not in sql.query(flink(topic, "amount BIGINT, kg BIGINT", AVRO) + "SELECT * FROM t")[1]


def test_a_renamed_field_of_a_key_still_deletes(sql, registry):
    value = registry.add(avro_record("V", v="int"))
    old, new = registry.add(avro_record("Key", id="int")), registry.add({**avro_record("Key"), "fields": [field("no", "long", aliases=["id"])]})
    topic = sql.topic((old + avro(1), value + avro(10)), (new + avro(2), value + avro(20)), (new + avro(1), None))
    formats = "'key.format' = 'avro-confluent', 'value.format' = 'avro-confluent'"
    table = flink(topic, "id BIGINT, v INT, PRIMARY KEY (id) NOT ENFORCED", formats, "upsert-kafka")
    assert sql.rows(table + "SELECT SUM(v) FROM t EMIT CHANGES") == [(10,), (30,), (20,)]


@pytest.mark.main
def test_columns_are_compared_with_a_json_schema(sql, registry):
    def version(name):
        fields = {name: {"type": "integer"}, "parts": {"type": "array", "items": {"$ref": "#"}}}
        return registry.add({"type": "object", "properties": fields}, "JSON")

    old, new = version("amount"), version("cents")
    topic = sql.topic(("k", old + b'{"amount":1}'), ("k", new + b'{"cents":2}'))
    rows, notes = sql.query(flink(topic, "amount INT", "'format' = 'registry'") + "SELECT * FROM t")
    assert rows == [(1,), (None,)] and "was removed" in notes
    rows, notes = sql.query(flink(topic, "cents INT", "'format' = 'registry'") + "SELECT * FROM t")
    assert rows == [(None,), (2,)] and "no field" not in notes
    assert 'has the column "amuont"' in sql.refusal(flink(topic, "amuont INT", "'format' = 'registry'") + "SELECT * FROM t")
