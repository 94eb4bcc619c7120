"""Tables that follow their source: where types come from, new fields, wider values, and what health says when a table is wrong."""
import base64
import contextlib
import json
import pathlib
import re
import shlex
import subprocess

import pytest

from delivery_trouble import Rig
from harness.base import TREE, wait_for, wait_until
from harness.clients import unique
from harness.postgres import Postgres

pytestmark = pytest.mark.cluster(controllers=1, deliveries=2, analysts=1)
PYTHON = pathlib.Path(TREE, "build/venv/bin/python")
READ_FILES = """import json, sys, pyarrow.orc, pyarrow.parquet
tables = [(pyarrow.orc if name.endswith(".orc") else pyarrow.parquet).read_table(name) for name in sys.argv[1:]]
print(json.dumps(pyarrow.concat_tables(tables, promote_options="permissive").to_pylist(), default=str))"""


@pytest.fixture(scope="module")
def rig(cluster):
    made = Rig(cluster)
    (made.lake / "tables").mkdir()
    made.ctl("target", "create", "directory", "--iceberg", str(made.lake / "tables"))
    return made


@pytest.fixture(scope="module")
def catalog(cluster, lakehouse):
    lakehouse.define(cluster)
    return lakehouse


@pytest.fixture(scope="module")
def database(rig):
    with contextlib.closing(Postgres()) as server:
        rig.ctl("target", "create", "db", "--postgres", server.url)
        yield server


class Delivery:
    """A stream, a delivery and a table of one name."""

    def __init__(self, rig):
        self.rig, self.name, self.sent = rig, unique("t").replace("-", "_"), 0
        self.folder = rig.lake / "tables" / "n" / self.name

    def start(self, target, records, *options, shards=1):
        place = {"lake": ("--prefix", f"{self.name}/"), "db": ("--table", self.name)}.get(target, ("--table", f"n.{self.name}"))
        self.rig.cluster.create(self.name, shards=shards)
        self.rig.put(self.name, records)
        self.sent = len(records)
        return self.ctl("create", "--stream", self.name, "--target", target, "--interval", "200ms", "--error-prefix", f"{self.name}-errors/",
                        *place, *options)

    def ctl(self, verb, *words, check=True):
        return self.rig.ctl(verb, self.name, *words, check=check)

    def put(self, *records):
        """Returns the number of rejected records, when all so far are counted."""
        if records:
            self.rig.put(self.name, records)
        self.sent += len(records)

        def counts():
            found = json.loads(self.ctl("describe", "--json").stdout)["counts"]
            return found and found["delivered"] + found["rejected"] == self.sent and found
        wait_until(counts, 60, lambda: self.ctl("describe").stdout, every=0.5)
        return counts()["rejected"]

    def types(self):
        """Of a table in the directory."""
        folder = self.folder / "metadata"
        table = json.loads((folder / f"v{int((folder / 'version-hint.text').read_text())}.metadata.json").read_text())
        schema, = (one for one in table["schemas"] if one["schema-id"] == table["current-schema-id"])
        return {field["name"]: field["type"] for field in schema["fields"]}

    def findings(self):
        report = json.loads(self.rig.cluster.run("weirctl", "health", "--json", "--timeout", "30s", check=False).stdout)
        return {found["code"]: found for found in report["findings"] if self.name in found["what"] and found["code"].startswith("table_")}

    def finding(self, code):
        wait_until(lambda: code in self.findings(), 40, f"health lacks {code}", every=1)
        return self.findings()[code]

    def follow(self, finding):
        """Runs the commands that it names."""
        for command in re.findall(r"weirctl [^;]+", finding["what_to_do"]):
            self.rig.cluster.run(*shlex.split(command))


@pytest.fixture
def delivery(rig):
    yield (made := Delivery(rig))
    made.ctl("delete", check=False)  # health shows the findings of only 16 deliveries


def without_nulls(value):
    """pyiceberg reads a null list of structs as an empty one."""
    if isinstance(value, dict):
        return {name: without_nulls(one) for name, one in value.items() if one not in (None, [])}
    return [without_nulls(one) for one in value] if isinstance(value, list) else value


def by_id(rows):
    return sorted(without_nulls(rows), key=lambda row: row["id"])


def decimal(name, precision, scale):
    return {"field": name, "type": "bytes", "name": "org.apache.kafka.connect.data.Decimal",
            "parameters": {"scale": str(scale), "connect.decimal.precision": str(precision)}}


def unscaled(number):
    return base64.b64encode(number.to_bytes(number.bit_length() // 8 + 1, "big")).decode()


def event(fields, op, **row):
    side = "before" if op == "d" else "after"
    return {"schema": {"fields": [{"field": side, "fields": fields}]}, "payload": {"op": op, side: row}}


FIRST = [{"id": 1, "price": 10, "user": {"name": "a"}, "items": [{"n": 1}]}]
LATER = [{"id": 2, "price": 10.5, "coupon": "SPRING", "user": {"name": "b", "city": "Oslo"}, "items": [{"n": 2, "sku": "x"}]},
         {"id": 3, "price": "free", "address": {"lines": ["1", "2"]}, "tags": []}, {"id": 4, "price": 11}]
STORED = [*FIRST, {"id": 2, "price": 10.5, "coupon": "SPRING", "user": {"name": "b", "city": "Oslo"}, "items": [{"n": 2, "sku": "x"}]},
          {"id": 3, "price__string": "free", "address": {"lines": ["1", "2"]}}, {"id": 4, "price": 11}]
OLD_FIELDS = [{"field": "id", "type": "int32"}, decimal("total", 6, 2), {"field": "at", "type": "int64", "name": "io.debezium.time.MicroTimestamp"},
              {"field": "data", "type": "bytes"}]
NEW_FIELDS = [{"field": "id", "type": "int64"}, decimal("total", 22, 2), *OLD_FIELDS[2:], {"field": "Uid", "type": "string", "name": "io.debezium.data.Uuid"}]
SNAPSHOT = [event(OLD_FIELDS, "r", id=id, total=unscaled(100), at=None, data=None) for id in (1, 2, 3)]
CHANGES = [event(NEW_FIELDS, "u", id=1, total=unscaled(1234567890123456789012), at=1772359200000001, data="AP8=", Uid=None),
           event(NEW_FIELDS, "d", id=2), event(NEW_FIELDS, "c", id=2**40, total=None, at=None, data=None, Uid=None)]
DEBEZIUM = "--input-format", "debezium-json", "--unique-keys", "id"


@pytest.mark.main
def test_a_table_gains_columns_and_health_names_a_rejected_change(delivery):
    delivery.start("directory", [{"id": 1, "price": 10**16}], "--unique-keys", "id", "--backup", "lake")
    delivery.put()
    assert delivery.put({"id": 2, "price": 10.5, "coupon": "SPRING"}, {"id": "three"}) == 1
    assert delivery.types() == {"id": "long", "price": "long", "price__double": "double", "coupon": "string"}
    assert delivery.finding("table_has_sibling")["what"].endswith(": price__double beside price")
    assert "Column id (bigint)" in delivery.finding("table_lacks_changes")["what"]
    delivery.rig.cluster.run("weirctl", "acknowledge", f"delivery/{delivery.name}")
    assert not delivery.findings()


@pytest.mark.parametrize("options", [(), ("--columns", "auto")])
def test_a_field_that_is_null_at_first_gets_the_type_of_its_first_value(delivery, options):
    delivery.start("directory", [{"id": 1, "discount": None, "tags": [], "user": {"age": None}}], *options)
    delivery.put()
    assert delivery.types() == {"id": "long"}
    assert delivery.put({"id": 2, "discount": 9}) == 0
    assert delivery.types() == {"id": "long", "discount": "double"} and not delivery.findings()


TYPED_SQL = """CREATE TABLE {0}_in (id INT, price DOUBLE, day STRING);
CREATE TABLE {0} (id INT, revenue DOUBLE, exact DECIMAL(10,2), day STRING, prices ARRAY<DOUBLE>, part ROW<share DOUBLE>{1});
INSERT INTO {0} SELECT id, price, CAST(price AS DECIMAL(10,2)), day, ARRAY[price], CAST(ROW(price) AS ROW<share DOUBLE>){2} FROM {0}_in;"""


@pytest.mark.parametrize("options", [(), ("--columns", "auto")])
def test_a_table_gets_the_types_of_the_sql_that_writes_its_stream(delivery, tmp_path, options):
    cluster, name, script = delivery.rig.cluster, delivery.name, tmp_path / "app.sql"

    def sell(id, price):
        delivery.rig.put(f"{name}_in", [{"id": id, "price": price, "day": "2026-02-01"}])
        delivery.sent += 1

    for stream in name, f"{name}_in":
        cluster.create(stream, shards=1)
    script.write_text(TYPED_SQL.format(name, "", ""))
    cluster.run("weirctl", "sql", "create", name, str(script), "--from", "trim-horizon")
    sell(1, 10)
    wait_for("the first result", 60, lambda: cluster.run("weir", "get", name).stdout)
    delivery.ctl("create", "--stream", name, "--target", "directory", "--table", f"n.{name}", "--interval", "200ms", *options)
    delivery.put()
    sell(2, 10.5)
    assert delivery.put() == 0
    types = delivery.types()
    assert (types.pop("prices")["element"], types.pop("part")["fields"][0]["type"]) == ("double", "double")
    assert {name: kind.replace(" ", "") for name, kind in types.items()} == {"id": "int", "revenue": "double", "exact": "decimal(10,2)", "day": "string"}

    script.write_text(TYPED_SQL.format(name, ", tax DOUBLE", ", price"))
    cluster.run("weirctl", "sql", "update", name, str(script))
    wait_for("the new column", 60, lambda: sell(3, 20) or "tax" in delivery.types())
    assert delivery.types()["tax"] == "double" and not delivery.findings()
    cluster.run("weirctl", "sql", "stop", name)


@pytest.mark.parametrize("target", ["directory", "db"])
def test_health_names_a_default_or_a_renaming_that_older_rows_lack(delivery, database, target):
    id, name, title, note = OLD_FIELDS[0], *({"field": one, "type": "string", "optional": True} for one in ("name", "title", "note"))
    active = {"field": "active", "type": "boolean", "optional": True, "default": True}
    delivery.start(target, [event([id, name], "r", id=1, name="a")], "--columns", "auto", *DEBEZIUM)
    delivery.put()
    delivery.put(event([id, name, note], "c", id=2, name="b", note="new"))
    assert not delivery.findings()
    for fields, words in ([id, name, note, active], "active was added with a default"), ([id, title, note, active], "name may have been renamed to title"):
        delivery.put(event(fields, "c", id=3, active=True))
        finding = delivery.finding("table_rows_outdated")
        assert words in finding["what"]
        delivery.follow(finding)
        delivery.put(event(fields, "c", id=4, active=False))
        assert not delivery.findings()


# ---- Iceberg ----

def table_of(delivery, target):
    return str(delivery.folder) if target == "directory" else f"n.{delivery.name}"


@pytest.mark.parametrize("target, options", [("directory", ()), ("catalog", ()), ("catalog", ("--columns", "auto", "--partition-by", "bucket(2, id)"))])
def test_iceberg_keeps_new_fields_and_wider_values(delivery, catalog, target, options):
    delivery.start(target, FIRST, *options)
    delivery.put()
    assert delivery.put(*LATER) == 0
    for reader in "java", "pyiceberg":
        assert by_id(catalog.rows(table_of(delivery, target), reader)) == STORED
    assert "price__string beside price" in delivery.finding("table_has_sibling")["what"] and len(delivery.findings()) == 1


def test_a_code_keeps_its_zeros_when_the_source_changes_int_to_text(delivery, catalog):
    before, after = ([OLD_FIELDS[0], {"field": "zip", "type": kind}] for kind in ("int32", "string"))
    delivery.start("directory", [event(before, "r", id=1, zip=69001)], *DEBEZIUM)
    delivery.put()
    assert delivery.put(event(after, "c", id=2, zip="01067")) == 0
    assert by_id(catalog.rows(str(delivery.folder))) == [{"id": 1, "zip": 69001}, {"id": 2, "zip__string": "01067"}]


def test_health_advises_no_redrive_with_unique_keys(delivery):
    def advice():
        report = json.loads(delivery.rig.cluster.run("weirctl", "health", "--json", "--timeout", "30s", check=False).stdout)
        return [found["what_to_do"] for found in report["findings"] if delivery.name in found["what"] and found["code"] == "flow_rejecting"]

    delivery.start("directory", [{"id": "one"}], "--columns", "id int", "--unique-keys", "id", "--backup", "lake")
    wait_for("the finding", 60, advice)
    assert "rewind" in advice()[0] and "redrive" not in advice()[0]


@pytest.mark.parametrize("target", ["directory", "catalog"])
def test_iceberg_follows_debeziums_schema(delivery, catalog, target):
    delivery.start(target, SNAPSHOT, *DEBEZIUM)
    delivery.put()
    assert delivery.put(*CHANGES) == 0
    table = catalog.load(table_of(delivery, target))["metadata"]
    assert [field["type"].replace(" ", "") for field in table["schemas"][-1]["fields"]] == ["long", "decimal(22,2)", "timestamp", "binary", "string"]
    assert by_id(catalog.rows(table_of(delivery, target))) == [
        {"id": 1, "total": "12345678901234567890.12", "at": "2026-03-01T10:00:00.000001", "data": "00ff"}, {"id": 3, "total": "1.00"}, {"id": 2**40}]


@pytest.mark.parametrize("target", ["directory", "catalog", "db"])
def test_each_record_counts_once_while_shards_add_columns_and_workers_die(delivery, catalog, database, target):
    cluster, sent = delivery.rig.cluster, [{"id": 0}]
    delivery.start(target, sent, "--columns", "auto", shards=4)
    delivery.put()
    for step in range(1, 9):
        rows = [{"id": 100 * step + n, f"f{step}_{n % 5}": n, f"f{step - 1}_0": "text"} for n in range(20)]
        cluster.run("weir", "put", delivery.name, "--key-field", "id", stdin="".join(json.dumps(row) + "\n" for row in rows))
        sent += rows
        if step % 3 == 0:
            cluster.local("kill", f"delivery-{step // 3}")
            cluster.local("start", f"delivery-{step // 3}")
    delivery.sent = len(sent)
    assert delivery.put() == 0
    rows = database.rows(f"TABLE {delivery.name}") if target == "db" else catalog.rows(table_of(delivery, target))
    assert [{name.removesuffix("__string"): str(value).removesuffix(".0") for name, value in row.items()} for row in by_id(rows)] == [
        {name: str(value) for name, value in row.items()} for row in sent]


@pytest.mark.parametrize("target", ["directory", "db"])
def test_each_key_has_its_last_row_while_shards_add_columns_and_workers_die(delivery, catalog, database, target):
    """The changes are those of Debezium's ExtractNewRecordState, if it rewrites deletions."""
    cluster, wanted = delivery.rig.cluster, {-1: {"id": -1, "price": 1}}
    delivery.start(target, [{"id": -1, "price": 1, "__deleted": "false"}], "--columns", "auto", "--unique-keys", "id", shards=4)
    delivery.put()
    for step in range(1, 13):
        rows = [{"id": key, "price": step, f"f{step // 2}": {"of": key}} for key in range(step, 60, step % 3 + 1)]
        wanted |= {row["id"]: row for row in rows}
        cluster.run("weir", "put", delivery.name, "--key-field", "id", stdin="\n".join(
            json.dumps(row) for row in [*(row | {"__deleted": "false"} for row in rows), rows[0] | {"__deleted": "true"}]))
        del wanted[rows[0]["id"]]
        delivery.sent += len(rows) + 1
        if step % 5 == 0:
            cluster.local("kill", f"delivery-{step // 5}")
            cluster.local("start", f"delivery-{step // 5}")
        elif step > 5:
            delivery.put()
    cluster.run("weir", "put", delivery.name, "--key", '{"id":-1}', stdin="null\n")
    delivery.sent += 1
    del wanted[-1]
    assert delivery.put() == 0
    rows = database.rows(f"TABLE {delivery.name}") if target == "db" else catalog.rows(table_of(delivery, target), "pyiceberg")
    assert by_id(rows) == by_id(list(wanted.values())) and not delivery.findings()


def test_another_table_changes_only_when_asked_and_the_advice_repairs_it(delivery, catalog):
    catalog.create(f"n.{delivery.name}", {"id": "long", "uid": "uuid"})
    row = {"id": 1, "uid": "f79c3e09-677c-4bbd-a479-3f349cb785e7"}
    delivery.start("catalog", [row | {"coupon": "SPRING"}], "--unique-keys", "id")
    delivery.put()
    assert catalog.rows(f"n.{delivery.name}") == [row]
    finding = delivery.finding("table_lacks_columns")
    assert finding["what"].endswith(": coupon")
    delivery.follow(finding)
    wait_for("the value is there", 60, lambda: catalog.rows(f"n.{delivery.name}") == [row | {"coupon": "SPRING"}])
    assert not delivery.findings()


def test_declared_columns_stay_until_an_update_changes_them(delivery, catalog):
    delivery.start("directory", [{"id": 1, "s": {"a": 1}, "extra": 1}], "--columns", "id int, s struct<a:int>")
    delivery.put()
    assert list(delivery.types()) == ["id", "s"] and not delivery.findings()
    refused = delivery.ctl("update", "--columns", "id string", check=False)
    assert refused.returncode != 0 and "column id cannot change from int to string" in refused.stderr
    assert json.loads(delivery.ctl("describe", "--json").stdout)["definition"]["columns"] == "id int, s struct<a:int>"
    delivery.ctl("update", "--columns", "id bigint, s struct<a:int,b:string>, coupon string")
    delivery.put({"id": 2**40, "s": {"b": "x"}, "coupon": "SPRING", "extra": 1})
    assert by_id(catalog.rows(str(delivery.folder))) == [{"id": 1, "s": {"a": 1}}, {"id": 2**40, "s": {"b": "x"}, "coupon": "SPRING"}]


def test_health_names_fields_beyond_the_limit(delivery):
    delivery.start("directory", [{"id": 0}])
    delivery.put()
    assert delivery.put({"id": 1} | {f"k{n}": n for n in range(1001)}, {"id": 1.5}) == 0
    assert len(delivery.types()) in (1000, 1001) and "id__double" in delivery.types()
    assert "k1000" in delivery.finding("table_lacks_columns")["what"]


def test_commands_foresee_what_inference_will_do(delivery):
    assert "--input-format debezium-json" in delivery.start("directory", SNAPSHOT).stderr
    other = Delivery(delivery.rig)
    other.start("directory", [{"ms": 1772359200000}], "--partition-by", "day(ms)")
    assert "cannot partition by 'day(ms)'" in other.ctl("test", check=False).stdout
    other.ctl("delete")


# ---- files ----

@pytest.mark.parametrize("kind", ["parquet", "orc"])
def test_files_keep_new_fields_and_wider_values(delivery, kind):
    delivery.start("lake", FIRST, "--columns", "auto", "--columns-as", kind)
    delivery.put()
    delivery.put(*LATER, {"id": 5, "weight": 1})
    assert delivery.put({"id": 6, "weight": 1.5}) == 0
    files = list((delivery.rig.lake / delivery.name).rglob(f"*.{kind}"))
    rows = json.loads(subprocess.check_output([PYTHON, "-c", READ_FILES, *files]))
    assert by_id(rows) == [*STORED, {"id": 5, "weight": 1}, {"id": 6, "weight": 1.5}]
    assert "price__string beside price" in delivery.finding("table_has_sibling")["what"] and len(delivery.findings()) == 1


@pytest.mark.parametrize("kind", ["parquet", "orc"])
def test_files_have_debeziums_timestamps_as_times(delivery, kind):
    delivery.start("lake", CHANGES[:1], "--columns", "auto", "--columns-as", kind, "--input-format", "debezium-json")
    delivery.put()
    file, = (delivery.rig.lake / delivery.name).rglob(f"*.{kind}")
    assert json.loads(subprocess.check_output([PYTHON, "-c", READ_FILES, file]))[0]["at"] == "2026-03-01 10:00:00.000001"


# ---- PostgreSQL ----

def types_in(database, table):
    return database.ask(f"SELECT string_agg(attname || ' ' || format_type(atttypid, atttypmod), ', ' ORDER BY attnum) FROM pg_attribute "
                        f"WHERE attrelid = '{table}'::regclass AND attnum > 0")


def test_postgres_creates_a_table_and_widens_it(delivery, database):
    delivery.start("db", [{"id": 1, "price": 10, "n": 1, "x": 0.30000000000000004, "day": "2026-02-01"}], "--columns", "auto", "--unique-keys", "id")
    delivery.put()
    assert delivery.ctl("test").stdout.endswith("ok\n")
    database.ask(f"ALTER TABLE {delivery.name} ADD note text DEFAULT 'mine'; UPDATE {delivery.name} SET note = 'kept'")
    delivery.put({"id": 2, "price": 10.5, "n": "many", "x": 2**53 + 1, "day": "2026-02-01T10:00:00Z", "Coupon": "SPRING", "user": {"a": 1}})
    assert types_in(database, delivery.name) == ("id bigint, price double precision, n double precision, x numeric, day timestamp with time zone, note text, "
                                                 "n__string text, coupon text, user jsonb")
    assert database.ask(f"SELECT price, n__string, x, day AT TIME ZONE 'UTC', note, coupon FROM {delivery.name} ORDER BY id").splitlines() == [
        "10||0.30000000000000004|2026-02-01 00:00:00|kept|", "10.5|many|9007199254740993|2026-02-01 10:00:00|mine|SPRING"]
    assert delivery.put({"id": 1, "day": "infinity", "price": 1e-30}, {"id": 2}) == 0
    assert database.ask(f"SELECT day, note, coupon FROM {delivery.name} ORDER BY id").splitlines() == ["infinity|kept|", "|mine|"]
    assert "__string beside" in delivery.finding("table_has_sibling")["what"] and len(delivery.findings()) == 1


def test_postgres_goes_on_when_a_view_holds_a_type(delivery, database):
    delivery.start("db", [{"id": 1, "price": 10**16, "day": "2026-02-01", "free": 10**16}], "--columns", "auto")
    delivery.put()
    database.ask(f"CREATE VIEW {delivery.name}_report AS SELECT price, day FROM {delivery.name}")
    delivery.put({"id": 2, "price": 10.5, "day": "2026-02-01T10:00:00Z", "free": 1.5})
    assert delivery.put({"id": 3, "price": 2**64 + 1}) == 0
    assert by_id(database.rows(f"SELECT id, price, price__double, price__decimal::text, (day__timestamp AT TIME ZONE 'UTC')::text AS at, free::text "
                               f"FROM {delivery.name}")) == [
        {"id": 1, "price": 10**16, "free": str(10**16)}, {"id": 2, "price__double": 10.5, "at": "2026-02-01 10:00:00", "free": "1.5"},
        {"id": 3, "price__decimal": str(2**64 + 1)}]


def test_postgres_goes_on_without_the_names_of_its_system_columns(delivery, database):
    delivery.start("db", [{"id": 1, "xmin": 1}], "--columns", "auto")
    delivery.put()
    assert delivery.put({"id": 2, "XMax": 2, "ymax": 3}) == 0
    assert types_in(database, delivery.name) == "id bigint, ymax double precision"
    assert re.search("xmin|XMax", delivery.finding("table_lacks_columns")["what"])


def test_postgres_follows_debeziums_schema(delivery, database):
    delivery.start("db", SNAPSHOT, "--columns", "auto", *DEBEZIUM)
    delivery.put()
    assert delivery.put(*CHANGES) == 0
    assert types_in(database, delivery.name) == "id bigint, total numeric(22,2), at timestamp without time zone, data bytea, uid uuid"
    assert database.ask(f"TABLE {delivery.name} ORDER BY id").splitlines() == [
        r"1|12345678901234567890.12|2026-03-01 10:00:00.000001|\x00ff|", "3|1.00|||", f"{2**40}||||"]


def test_health_names_the_position_of_an_event_without_its_large_value(delivery, database):
    delivery.start("db", [{"op": "r", "after": {"id": 1, "body": "long"}}], "--columns", "auto", "--backup", "lake", *DEBEZIUM)
    delivery.put()
    assert delivery.put({"op": "u", "after": {"id": 1, "body": "__debezium_unavailable_value"}}) == 1
    assert re.search("REPLICA IDENTITY FULL.*sequence number", delivery.finding("table_lacks_changes")["what"])


WORD = "__debezium_unavailable_value"
PLACEHOLDERS = [WORD, base64.b64encode(WORD.encode()).decode(), WORD.encode().hex(), [WORD], list(WORD.encode()), {WORD: WORD},
                {"string": WORD}, ["b68a35a7-17ad-35b3-af2a-ae46edb4545a"], json.dumps({WORD: WORD}, separators=(",", ":"))]


def test_a_flattened_placeholder_overwrites_nothing(delivery, database):
    database.run(f"CREATE TABLE {delivery.name} (id int PRIMARY KEY, body text)")
    delivery.start("db", [{"id": 1, "body": "long"}, {"id": 2, "body": "gone"}], "--columns", "id int, body string", "--unique-keys", "id")
    assert delivery.put(*({"id": 1, "body": one} for one in PLACEHOLDERS), {"id": 2, "body": WORD, "__deleted": "true"},
                        {"id": 3, "body": f"about {WORD}", "other": WORD}) == len(PLACEHOLDERS)
    assert database.ask(f"TABLE {delivery.name} ORDER BY id").splitlines() == ["1|long", f"3|about {WORD}"]
    assert "REPLICA IDENTITY FULL" in delivery.finding("table_lacks_changes")["what"]


def test_postgres_gets_debeziums_json_as_it_is(delivery, database):
    fields, texts = [OLD_FIELDS[0], {"field": "j", "type": "string", "name": "io.debezium.data.Json"}], ['{"a": 1}', "5", '"x"', "null", "true"]
    delivery.start("db", [event(fields, "r", id=id, j=text) for id, text in enumerate(texts)], "--columns", "auto", *DEBEZIUM)
    assert delivery.put() == 0
    assert database.ask(f"SELECT j FROM {delivery.name} ORDER BY id").splitlines() == texts


def test_an_update_changes_a_table_that_weir_created_in_postgres(delivery, database):
    delivery.start("db", [{"id": 1, "zip": 12345}], "--columns", "auto")
    delivery.put()
    delivery.put({"id": 2, "zip": "01234"})
    delivery.ctl("update", "--columns", "id bigint, zip string, total decimal(9,2)")
    delivery.put({"id": 3, "zip": "00501", "total": 1.5, "undeclared": 1})
    assert database.ask(f"TABLE {delivery.name} ORDER BY id").splitlines() == ["1|12345||", "2||01234|", "3|00501||1.50"]


def test_postgres_states_the_columns_of_a_table_of_its_own(delivery, database):
    database.ask(f'CREATE TABLE {delivery.name} (id bigint, "customerName" text, price numeric(9,2), at timestamptz)')
    delivery.start("db", [{"id": 1, "customerName": "A", "price": 10, "at": None}], "--columns", "auto")
    delivery.put()
    assert delivery.put({"id": "002", "at": 1772359200, "price": 10.505, "coupon": "LOST"}) == 0
    finding = delivery.finding("table_lacks_columns")
    assert finding["what"].endswith(": coupon") and "ALTER TABLE" in finding["what_to_do"]
    database.ask(f"ALTER TABLE {delivery.name} ADD coupon text")
    delivery.put({"id": 3, "coupon": "SPRING"})
    assert database.ask(f"SELECT \"customerName\", price, at AT TIME ZONE 'UTC', coupon FROM {delivery.name} ORDER BY id").splitlines() == [
        "A|10.00||", "|10.51|2026-03-01 10:00:00|", "|||SPRING"]


def test_a_rejected_change_is_a_finding_until_it_is_repaired(delivery, database):
    database.ask(f"CREATE TABLE {delivery.name} (id int PRIMARY KEY, stock int)")
    delivery.start("db", [{"id": n, "stock": 5} for n in range(100)], "--columns", "id int, stock bigint", "--unique-keys", "id", "--backup", "lake")
    delivery.put()
    assert delivery.put({"id": 7, "stock": 3000000000, "undeclared": 1}) == 1
    delivery.rig.kill_worker()
    finding = delivery.finding("table_lacks_changes")
    assert "sequence number" in finding["what"] and "3000000000" not in finding["what"]
    assert re.search(f'flow="delivery/{delivery.name}".*reason="wrong_table"', delivery.rig.cluster.run("weirctl", "metrics", "all").stdout)
    database.ask(f"ALTER TABLE {delivery.name} ALTER stock TYPE bigint")
    delivery.follow(finding)
    wait_for("the row is right", 60, lambda: database.ask(f"SELECT stock FROM {delivery.name} WHERE id = 7") == "3000000000")
    assert not delivery.findings()


def test_a_misspelt_column_is_refused_but_a_rare_one_is_not(delivery):
    usual = {"amount": 5, "userId": 1, "ship": {"city": "Bonn"}, "items": [{"price": 1}], "line1": "a", "errors": 0, "rest": 1}
    declared = "AMOUNT int, note string, line2 string, error string, _rest string"
    delivery.start("lake", [usual] * 1500 + [{"error": "rare"}], "--columns", declared)
    for columns, field in [("amout int", "amount"), ("user_id int", "userId"), ("ship struct<ctiy:string>", "city"),
                           ("items array<struct<prize:int>>", "price")]:
        done = delivery.ctl("update", "--columns", columns, check=False)
        assert done.returncode != 0 and f'is in no record, but the field "{field}" is' in done.stderr
    done = delivery.rig.ctl("create", unique("other"), "--stream", delivery.name, "--target", "lake", "--columns", "amout int", check=False)
    assert done.returncode != 0 and '"amout"' in done.stderr
    delivery.ctl("update", "--columns", "amout int, amount int")


@pytest.mark.parametrize("target", ["lake", "directory"])
def test_a_column_that_turns_out_to_be_misspelt_is_reported(delivery, target):
    columns = ("--columns", "id int, note string, amout int")
    delivery.start(target, [{"id": 1, "other": 1}], *columns)
    assert delivery.put() == 0 and not delivery.findings()
    delivery.put({"id": 2, "amount": 5})
    assert f'"amout" of "{delivery.name}" is in no record, but the field "amount" is' in delivery.finding("table_rows_outdated")["what"]
    delivery.ctl("update", *columns)  # a list that stays is not refused
