"""A table's second month: real Debezium follows a PostgreSQL table into Iceberg and into another database, without declared columns."""
import contextlib
import decimal
import json

import pytest
from harness import wait_for
from harness.base import wait_until
from harness.debezium import Debezium
from harness.postgres import Postgres

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1)


@pytest.fixture(scope="module")
def source():
    with contextlib.closing(Postgres(settings=["wal_level=logical"])) as server:
        yield server


@pytest.fixture(scope="module")
def replica(cluster, lakehouse):
    with contextlib.closing(Postgres()) as server:
        lakehouse.define(cluster)
        cluster.run("weirctl", "delivery", "target", "create", "replica", "--postgres", server.url)
        yield server


def exact(database, query):
    return json.loads(database.ask(f"SET TimeZone = 'UTC'; SELECT json_agg(result) FROM ({query}) result").removeprefix("SET\n") or "[]",
                      parse_float=decimal.Decimal)


class Pipeline:
    """The table, its stream and its two copies have one name."""

    def __init__(self, name, admin, lakehouse, source, replica, properties=None):
        self.name, self.cluster, self.lakehouse, self.source, self.replica = name, admin.cluster, lakehouse, source, replica
        self.cluster.create(name, 3)
        self.debezium = Debezium(lakehouse, source, admin.kinesis, name, properties)
        self.deliveries = f"{name}-lake", f"{name}-replica"

    def start(self, key, *options):
        self.debezium.start()
        self.debezium.catch_up()
        for delivery, more in zip(self.deliveries, (f"--target catalog --table shop.{self.name}", f"--target replica --table {self.name} --columns auto")):
            self.cluster.run("weirctl", "delivery", "create", delivery, "--stream", self.name, "--unique-keys", key, "--interval", "1s",
                             *more.split(), *options)
        self.agrees()

    def source_as_iceberg(self, types):
        """With the values that harness/iceberg.py gives."""
        forms = {"bytea": "encode({}, 'hex')", "timestamp": """to_char({}, 'YYYY-MM-DD"T"HH24:MI:SS.US')"""}
        forms["timestamptz"] = forms["timestamp"]
        columns = ", ".join(forms.get(kind, "{}").format(f'"{name}"') + f' AS "{name}"' for name, kind in types.items())
        return exact(self.source, f"SELECT {columns} FROM {self.name}")

    def differences(self):
        """A value is in its column or in one sibling, a column that has only had nulls may be missing, and names are in lower case."""
        types = dict(line.split("|") for line in self.source.ask(
            f"SELECT column_name, udt_name FROM information_schema.columns WHERE table_name = '{self.name}'").splitlines())

        def canonical(row):
            values = [(name.partition("__")[0].lower(), value) for name, value in row.items() if value is not None]
            return json.dumps(sorted((name, f"{decimal.Decimal(str(value)).normalize(decimal.Context(60)):f}"
                                      if types.get(name) in ("numeric", "float8", "int4", "int8") else value) for name, value in values), default=str)

        def compare(copy, original):
            have, want = sorted(map(canonical, copy)), sorted(map(canonical, original))
            return have != want and (len(have), len(want), sorted(set(have) - set(want))[:1], sorted(set(want) - set(have))[:1])

        is_there = self.replica.ask(f"SELECT to_regclass('{self.name}')")
        return (compare(exact(self.replica, f"TABLE {self.name}") if is_there else [], exact(self.source, f"TABLE {self.name}")),
                compare(self.lakehouse.rows(f"shop.{self.name}"), self.source_as_iceberg(types)))

    def agrees(self):
        def counts(delivery):
            return self.cluster.json("weirctl", "delivery", "describe", delivery)["counts"]

        with contextlib.suppress(Exception):  # the assertion says more
            wait_for("both copies", 40, lambda: not any(self.differences()))
        assert self.differences() == (False, False), self.cluster.run("weirctl", "delivery", "list").stdout
        assert [counts(delivery)["rejected"] for delivery in self.deliveries] == [0, 0]

    def change(self, statements):
        for statement in statements.split(";"):
            self.source.run(statement)
        self.debezium.catch_up()

    def end(self, has_sibling=True):
        self.agrees()
        self.debezium.kill()
        rows = self.lakehouse.rows(f"shop.{self.name}")
        for reader in "duckdb", "pyiceberg":  # ClickHouse has no type for bytes
            assert self.lakehouse.rows(f"shop.{self.name}", reader) == rows, reader

        def findings():
            found = json.loads(self.cluster.run("weirctl", "health", "--json", check=False).stdout)["findings"]
            return {(finding["code"], finding["subject"]["name"]) for finding in found}

        # Iceberg cannot give a column more decimal places.
        wanted = {("table_has_sibling", f"{self.name}-lake")} if has_sibling else set()
        wait_until(lambda: findings() == wanted, 60, lambda: f"health has {findings()}", every=1)
        self.cluster.run("weirctl", "acknowledge", "all")
        wait_for("health", 60, lambda: self.cluster.run("weirctl", "health", check=False).returncode == 0)


def test_events_with_their_schema(admin, lakehouse, source, replica):
    source.run("""CREATE TABLE orders (id int PRIMARY KEY, "customerName" varchar(20), total numeric(9,2), quantity int, weight numeric,
                                       placed timestamptz, shipped timestamp, receipt bytea, note text);
        ALTER TABLE orders REPLICA IDENTITY FULL;
        INSERT INTO orders SELECT n, 'customer ' || n, n, n % 7, n, '2026-01-01 00:00+02'::timestamptz + n * '1.000001 s'::interval
            FROM generate_series(1, 300) n""")
    pipeline = Pipeline("orders", admin, lakehouse, source, replica)
    pipeline.start("id", "--input-format", "debezium-json")

    # Columns that were null get values, and whole numbers get fractions. A large value is stored apart from its row.
    pipeline.change("""UPDATE orders SET shipped = '2026-02-03 04:05:06.789012', receipt = '\\x00ff10', total = total + 0.5, weight = 0.125 WHERE id % 3 = 0;
        UPDATE orders SET note = (SELECT string_agg(md5(n::text), '') FROM generate_series(1, 500) n) WHERE id = 5;
        UPDATE orders SET quantity = 9 WHERE id = 5;
        DELETE FROM orders WHERE id % 10 = 1;
        UPDATE orders SET id = 1002 WHERE id = 2""")
    pipeline.agrees()

    pipeline.change("""ALTER TABLE orders ADD coupon text, ADD due date, ADD tags text[], ADD is_paid boolean;
        UPDATE orders SET coupon = E'FRÜH\\t"10"', due = '2026-03-01', tags = '{a,"b c"}', is_paid = id % 8 = 0 WHERE id % 4 = 0;
        ALTER TABLE orders ALTER id TYPE bigint, ALTER quantity TYPE bigint, ALTER total TYPE numeric(20,2), ALTER "customerName" TYPE text;
        INSERT INTO orders (id, "customerName", total, quantity) VALUES (5000000000, repeat('long ', 20), 123456789012345678.91, 9007199254740993);
        DELETE FROM orders WHERE id % 10 = 4""")
    pipeline.agrees()

    # The worker and Debezium are killed with changes on their way, and the table changes while they are down.
    pipeline.change("UPDATE orders SET quantity = quantity + 1 WHERE id < 200; DELETE FROM orders WHERE id % 10 = 7")
    admin.cluster.local("kill", "delivery-1")
    pipeline.debezium.kill()
    source.run("ALTER TABLE orders ALTER total TYPE numeric(24,4), ADD rating float8")
    source.run("UPDATE orders SET total = 1234567890123456.7891, rating = 4.5 WHERE id % 5 = 0; INSERT INTO orders (id) VALUES (7), (11)")
    pipeline.debezium.start()
    admin.cluster.local("start", "delivery-1")
    pipeline.change("DELETE FROM orders WHERE id IN (5000000000, 1002, 10); UPDATE orders SET total = 1, coupon = NULL WHERE id = 20")
    pipeline.end()
    assert replica.ask("SELECT pg_typeof(id), pg_typeof(total), pg_typeof(shipped), pg_typeof(receipt) FROM orders LIMIT 1") == \
        "bigint|numeric|timestamp without time zone|bytea"


@pytest.mark.parametrize("name, properties", [
    ("members", {"value.converter.schemas.enable": "false", "decimal.handling.mode": "double"}), ("typed_members", {})])
def test_flattened_events_and_tombstones(admin, lakehouse, source, replica, name, properties):
    source.run(f"""CREATE TABLE {name} (email text PRIMARY KEY, points int, balance numeric(9,2));
        INSERT INTO {name} SELECT n || '@shop.example', n, n FROM generate_series(1, 100) n""")
    pipeline = Pipeline(name, admin, lakehouse, source, replica, {
        "transforms": "flat", "transforms.flat.type": "io.debezium.transforms.ExtractNewRecordState", **properties})
    pipeline.start("email")
    pipeline.change(f"""DELETE FROM {name} WHERE points % 3 = 0;
        ALTER TABLE {name} ADD city text, ALTER points TYPE numeric(12,1);
        UPDATE {name} SET city = 'Oslo', points = points + 0.5, balance = 10.25 WHERE points < 20;
        UPDATE {name} SET email = 'new@shop.example' WHERE email = '50@shop.example'""")
    pipeline.end(has_sibling=name == "typed_members")  # an inferred column takes fractions too
