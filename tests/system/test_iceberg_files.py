"""The files that a delivery writes into an Iceberg table, as other programs read them: types, partitions, bounds and manifests."""
import json
import random

import pytest

from harness.base import wait_for
from harness.clients import unique
from harness.iceberg import in_order

pytestmark = pytest.mark.cluster(deliveries=1)

TIMES = ["1969-12-31T23:59:59.999999", "1970-01-01T00:00:00.000000", "2026-02-28T13:14:15.123456"]
SCALARS = {  # a column's type, and values as the readers return them
    "flag": ("boolean", [False, True]),
    "small": ("int", [-2000000001, 0, 2**31 - 1]),
    "large": ("long", [-2**62, -1, 2**63 - 1]),
    "single": ("float", [-1.5, 0.0, 2.0**20]),
    "real": ("double", [-2.0**100, 0.25, 7.0]),  # pyiceberg reads partition values with the precision of a float
    "cents": ("decimal(9,2)", ["-1.29", "0.00", "1.28", "9999999.99"]),
    "wide": ("decimal(38,10)", ["-0.0000000001", "9" * 28 + "." + "9" * 10]),
    "day": ("date", ["1969-12-31", "2024-02-29"]),
    "clock": ("time", ["00:00:00.000000", "23:59:59.999999"]),
    "local": ("timestamp", TIMES),
    "instant": ("timestamptz", TIMES),
    "text": ("string", ["", "a/b", "ä€🐋" * 20, "z" * 2000]),
    "uid": ("uuid", ["00000000-0000-4000-8000-000000000001", "f79c3e09-677c-4bbd-a479-3f349cb785e7"]),
    "three": ("fixed[3]", ["000102", "ff80ff"]),
    "blob": ("binary", ["", "80" * 50, "01" + "ff" * 300]),
}
TYPES = {name: kind for name, (kind, _) in SCALARS.items()}
EQUALITY = {"weir.delete-files": "equality"}  # test_iceberg_keys.py has position deletes


class Table:
    """An existing table, with a delivery into it. `partitions` has pairs of a transform and a column."""

    def __init__(self, cluster, lakehouse, columns, *options, partitions=(), **more):
        self.cluster, self.lakehouse, self.stream, self.sent = cluster, lakehouse, unique("t").replace("-", "_"), 0
        self.name = f"files.{self.stream}"
        fields = [{"name": f"p{at}", "transform": transform, "source-id": list(columns).index(column) + 1, "field-id": 1000 + at}
                  for at, (transform, column) in enumerate(partitions)]
        if columns:
            lakehouse.create(self.name, columns, partition_spec={"spec-id": 0, "fields": fields}, **more)
        cluster.create(self.stream, 1)
        cluster.run("weirctl", "delivery", "create", self.stream, "--stream", self.stream, "--target", "catalog", "--table", self.name,
                    "--interval", "100ms", *options)

    def put(self, rows):
        """Returns when they are committed. No key may repeat, and the last row may not be a deletion."""
        def total():
            snapshots = (self.lakehouse.load(self.name) or {"metadata": {}})["metadata"].get("snapshots", [])
            return max((int(one["summary"]["total-records"]) for one in snapshots), default=0)
        records = [row | {name: f"X'{row[name]}'" for name in ("three", "blob") if row.get(name) is not None} for row in rows]
        self.cluster.run("weir", "put", self.stream, stdin="\n".join(map(json.dumps, records)))
        self.sent += sum("__deleted" not in row for row in rows)
        wait_for("the rows are committed", 30, lambda: total() == self.sent)

    def rows(self, reader="java"):
        return self.lakehouse.rows(self.name, reader)

    def audit(self):
        return self.lakehouse.audit(self.name)


@pytest.fixture(scope="module")
def new_table(cluster, lakehouse):
    lakehouse.define(cluster)
    return lambda *arguments, **more: Table(cluster, lakehouse, *arguments, **more)


def scalar_rows(count, nulls=(None,)):
    rng = random.Random(count)
    return [{name: rng.choice([*values, *nulls]) for name, (_, values) in SCALARS.items()} for _ in range(count)]


@pytest.mark.parametrize("required", [False, True])
def test_every_type(new_table, required):
    pair = {"type": "struct", "fields": [{"id": 101, "name": "a", "type": "long", "required": required},
                                         {"id": 102, "name": "b", "type": "string", "required": False}]}
    numbers = {"type": "list", "element-id": 103, "element": "int", "element-required": required}
    columns = TYPES | {"pair": pair, "lists": {"type": "map", "key-id": 104, "key": "string", "value-id": 105, "value": numbers,
                                              "value-required": required}}
    nested = [{"pair": {"a": 1, "b": None}, "lists": {}}, {"pair": {"a": 2, "b": "x"}, "lists": {"k": [], "l": [1, 2]}}]
    nested += [] if required else [{"pair": None, "lists": None}, {"pair": {"a": None, "b": ""}, "lists": {"k": None, "l": [None]}}]
    rows = [row | nested[at % len(nested)] for at, row in enumerate(scalar_rows(200, () if required else (None,)))]
    table = new_table(columns, required=columns if required else ())
    table.put(rows)
    assert table.rows() == in_order(rows)
    assert table.rows("pyiceberg") == in_order(rows)
    table.audit()


@pytest.mark.parametrize("transform, sources", [
    ("identity", [name for name in SCALARS if name not in ("uid", "three")]),
    ("identity", ["uid"]),
    ("bucket[7]", [name for name in SCALARS if name not in ("flag", "single", "real")]),
    ("truncate[2]", ["small", "large", "cents", "wide", "text", "blob"]),
    *((period, ["day", "local", "instant"]) for period in ("year", "month", "day")),
    ("hour", ["local", "instant"]),
    ("void", ["text"])])
def test_every_transform(new_table, transform, sources):
    table, rows = new_table(TYPES, partitions=[(transform, source) for source in sources]), scalar_rows(25)
    table.put(rows)
    table.audit()
    assert table.rows() == in_order(rows)


@pytest.mark.parametrize("keys", ["text,instant,local,clock,day,wide,cents,large,small,flag", "uid,small", "blob,small"])
def test_keys_of_every_type(new_table, keys):
    table = new_table(TYPES, "--unique-keys", keys, properties=EQUALITY)
    rows = list({tuple(row[key] for key in keys.split(",")): row for row in scalar_rows(20, ())}.values())
    changed = [row | {"real": 0.1} for row in rows[1:]]
    table.put(rows)
    table.put(changed)
    assert table.rows() == in_order(changed + rows[:1])


@pytest.mark.parametrize("partition, readers", [(("identity", "round"), ["java"]), (("bucket[2]", "id"), ["java", "clickhouse"])])
def test_changes_in_partitions_while_manifests_merge(new_table, partition, readers):
    table = new_table({"round": "int", "id": "long"}, "--unique-keys", "id", partitions=[partition], properties=EQUALITY)
    rng, wanted = random.Random(1), {}
    for number in range(12):  # Java reads every delete file again for each data file
        deleted, *keys = rng.sample(range(30), 4)
        changes = {key: {"round": number, "id": key} for key in keys}
        table.put([{"id": deleted, "__deleted": True}, *changes.values()])
        wanted.pop(deleted, None)
        wanted |= changes
    for reader in readers:
        assert table.rows(reader) == in_order(wanted.values()), reader
    files, manifests = table.audit()
    assert files >= 24 and manifests <= 20


def test_a_key_is_replaced_after_the_schema_and_the_partitions_changed(new_table, lakehouse):
    table = new_table({"id": "int", "old": "string"}, "--unique-keys", "id", partitions=[("bucket[2]", "id")], properties=EQUALITY)
    table.put([{"id": key, "old": "first"} for key in range(10)])
    fields = [{"id": 2, "name": "new", "type": "string", "required": False}, {"id": 1, "name": "id", "type": "long", "required": False}]
    lakehouse.rest("POST", f"namespaces/files/tables/{table.stream}", {"requirements": [], "updates": [
        {"action": "add-schema", "schema": {"type": "struct", "fields": fields}}, {"action": "set-current-schema", "schema-id": -1},
        {"action": "add-spec", "spec": {"spec-id": 1, "fields": [{"name": "q", "transform": "truncate[4]", "source-id": 1, "field-id": 1001}]}},
        {"action": "set-default-spec", "spec-id": -1}]})
    table.put([{"id": key, "new": "second"} for key in range(5)])
    assert table.rows() == in_order({"id": key, "new": "second" if key < 5 else "first"} for key in range(10))


def test_partitions_by_a_fixed_column(new_table):
    """Iceberg's Java library 1.10 misreads such manifests."""
    table = new_table(TYPES, partitions=[("identity", "three")])
    table.put(scalar_rows(25))
    table.audit()


def test_files_go_where_the_properties_say(new_table, lakehouse):
    table = new_table({"n": "long"}, properties={"write.data.path": "s3://lake/chosen/d/", "write.metadata.path": "s3://lake/chosen/m"})
    table.put([{"n": 1}])
    assert table.rows() == [{"n": 1}]
    keys = [one["Key"] for one in lakehouse.s3.list_objects_v2(Bucket="lake", Prefix="chosen/")["Contents"]]
    assert {(key.rpartition("/")[0], key.rpartition(".")[2]) for key in keys} == {("chosen/d", "parquet"), ("chosen/m", "avro"), ("chosen/m", "json")}


def test_names_that_avro_does_not_allow(new_table, lakehouse):
    table = new_table({}, "--columns", '"Order ID" bigint, "größe (cm)" int, u struct<"1st":string>', "--partition-by", "größe (cm), truncate(1, u.1st)")
    rows = [{"Order ID": number, "größe (cm)": number % 2, "u": {"1st": "abc"[number:] if number else None}} for number in range(4)]
    table.put(rows)
    assert table.rows() == table.rows("pyiceberg") == table.rows("clickhouse") == in_order(rows)
    table.audit()


@pytest.mark.parametrize("codec", ["null", "gzip", "zstd"])
def test_the_manifest_list_of_another_writer(new_table, lakehouse, codec):
    table = new_table({"n": "long"}, partitions=[("identity", "n")], properties={"write.avro.compression-codec": codec})
    assert lakehouse.append(table.name, [{"n": 1}])
    table.sent += 1
    table.put([{"n": 2}])
    assert table.rows("pyiceberg") == [{"n": 1}, {"n": 2}]
    assert table.audit() == [2, 2]
