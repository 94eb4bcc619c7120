"""Random changes pass through a stream and two SQL applications into PostgreSQL and Iceberg, whose tables must equal DuckDB's results.

WEIR_TEST_SEED chooses the changes and the order of the faults, but not their timing."""
import contextlib
import json
import os
import pathlib
import random
import threading
import time
import typing
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import attempt, wait_for, wait_until
from harness.iceberg import in_order
from harness.postgres import Postgres

pytestmark = pytest.mark.cluster(deliveries=2, analysts=2)
FIRST_SEED = int(os.environ.get("WEIR_TEST_SEED", 1))


class Table(typing.NamedTuple):
    columns: str
    key: str
    query: str = ""  # for both Weir and DuckDB. The update changes {least}
    partitions: str = ""


TABLES = {
    "orders": Table("id bigint, customer varchar(9), status varchar(9), amount bigint, note varchar(20)", "id", partitions="status"),
    "unpaid": Table("id bigint, cents bigint, note varchar(20)", "id",
                    "SELECT id, amount * 100 AS cents, note FROM orders WHERE status = 'open' AND amount >= {least}"),
    "totals": Table("customer varchar(9), n bigint, total bigint, largest bigint", "customer",
                    "SELECT customer, COUNT(*) AS n, SUM(amount) AS total, MAX(amount) AS largest FROM orders GROUP BY customer "
                    "HAVING SUM(amount) >= 3 * {least}"),
    "best": Table("customer varchar(9), place bigint, id bigint", "customer,place",
                  "SELECT customer, place, id FROM (SELECT customer, id, ROW_NUMBER() OVER (PARTITION BY customer ORDER BY amount DESC, id) AS place "
                  "FROM orders) WHERE place <= 2"),
    "sizes": Table("n bigint, customers bigint, total bigint", "n", "SELECT n, COUNT(*) AS customers, SUM(total) AS total FROM totals GROUP BY n"),
}
APPLICATIONS = {"shop": ("orders", "unpaid", "totals", "best"), "report": ("totals", "sizes")}  # the input, then the outputs


def random_changes(rng):
    """The keys drift, so that no later change repairs a wrong row."""
    first = 0
    while True:
        first += rng.random() < 0.2
        key = first + rng.randrange(30)
        row = {"id": key, "customer": f"c{key // 4 + rng.randrange(3)}", "status": rng.choice(["open", "open", "paid"]), "amount": rng.randrange(100),
               "note": rng.choice([None, "", "NULL", 'a\t"b"\\\n', "größer"])}
        yield row if rng.random() < 0.75 else rng.choice([row, {"id": key}]) | {"__deleted": True}


class Pipeline:
    def __init__(self, cluster, database, lakehouse, seed):
        self.cluster, self.database, self.lakehouse, self.namespace = cluster, database, lakehouse, f"seed{seed}"
        self.rng, self.changes, self.sent, self.least = random.Random(seed), random_changes(random.Random(seed)), [], 20
        self.ctl("delivery", "target", "create", "postgres", "--postgres", database.url)
        lakehouse.define(cluster, "iceberg")
        for name, table in TABLES.items():
            cluster.create(name, 2)
            database.run(f"CREATE TABLE {name} ({table.columns}, PRIMARY KEY ({table.key}))")
            options = "--stream", name, "--columns", table.columns, "--unique-keys", table.key
            self.ctl("delivery", "create", f"postgres-{name}", *options, "--target", "postgres", "--table", name, "--interval", "300ms")
            self.ctl("delivery", "create", f"iceberg-{name}", *options, "--target", "iceberg", "--table", f"{self.namespace}.{name}", "--interval", "3s",
                     *(("--partition-by", table.partitions) if table.partitions else ()))
        for name in APPLICATIONS:
            self.ctl("sql", "create", name, self.script(name), "--from", "trim-horizon")

    def ctl(self, *words):
        return self.cluster.run("weirctl", *words).stdout

    def script(self, application):
        path, names, lines = pathlib.Path(self.cluster.dir, f"{application}.sql"), APPLICATIONS[application], []
        for name in names:
            deletions = "" if name == names[0] else ", 'deletions' = 'true'"
            lines.append(f"CREATE TABLE {name} ({TABLES[name].columns}, PRIMARY KEY ({TABLES[name].key}) NOT ENFORCED) WITH ('stream' = '{name}'{deletions});")
        path.write_text("\n".join(lines + [f"INSERT INTO {name} {TABLES[name].query.format(least=self.least)};" for name in names[1:]]))
        return str(path)

    def meet(self, faults):
        """While changes are put."""
        def feed():
            while not over.wait(0.3):
                batch = [next(self.changes) for _ in range(40)]
                self.cluster.run("weir", "put", "orders", "--key-field", "id", stdin="".join(json.dumps(change) + "\n" for change in batch))
                self.sent += batch

        def wait_for_more():
            wanted = len(self.sent) + self.rng.randrange(100, 300)
            wait_for("more changes are put", 90, lambda: feeder.done() or len(self.sent) >= wanted)
        over = threading.Event()
        with ThreadPoolExecutor(1) as pool:
            feeder = pool.submit(feed)
            try:
                for fault, *arguments in self.rng.sample(faults, len(faults)):
                    wait_for_more()
                    print(time.strftime("%X"), f"after {len(self.sent)} changes:", fault.__name__, *arguments, flush=True)
                    fault(*arguments)
                wait_for_more()
            finally:
                over.set()
            feeder.result()

    def kill(self, *names):
        for verb in ("kill", "start"):
            for name in names:
                self.cluster.local(verb, name)
        self.cluster.wait_in_sync("orders")

    def reshard(self, stream):
        self.ctl("stream", "reshard", stream, self.rng.choice("134"))

    def update(self):
        self.least = self.rng.choice([5, 40])
        self.ctl("sql", "update", "shop", self.script("shop"))
        for target in ("postgres", "iceberg"):
            self.ctl("delivery", "update", f"{target}-totals", "--interval", "2s")

    def expected(self):
        import duckdb
        log = pathlib.Path(self.cluster.dir, "changes.json")
        log.write_text(json.dumps([{"seq": number, "__deleted": False} | change for number, change in enumerate(self.sent)]))
        latest = f"SELECT * EXCLUDE (seq, __deleted) FROM read_json('{log}') QUALIFY seq = max(seq) OVER (PARTITION BY id) AND NOT __deleted"
        with duckdb.connect(config={"autoinstall_known_extensions": False}) as oracle:
            for name, table in TABLES.items():
                oracle.execute(f"CREATE TABLE {name} AS {table.query.format(least=self.least) or latest}")
                result = oracle.table(name)
                yield name, in_order(dict(zip(result.columns, row)) for row in result.fetchall())

    def check_table(self, name, expected):
        def is_right():
            records = len(self.cluster.run("weir", "get", name, "--deaggregate", "--quiet").stdout.splitlines())
            for target in ("postgres", "iceberg"):
                counts = self.cluster.json("weirctl", "delivery", "describe", f"{target}-{name}")["counts"]
                assert not (counts["rejected"] or counts["filtered"] or counts["given_up"]), counts
                if counts["delivered"] != records or counts["pending"]:
                    problems.append(f"the stream has {records} records, and {target} counts {counts}")
                    return False
            rows = in_order(self.database.rows(f"TABLE {name}"))
            problems.append(f"PostgreSQL lacks {[row for row in expected if row not in rows][:5]}, and has {[row for row in rows if row not in expected][:5]}")
            return rows == expected
        problems = []
        assert expected
        wait_until(lambda: attempt(is_right), 60, lambda: f"{name}: {problems[-1:]}\n{self.ctl('delivery', 'list')}{self.ctl('sql', 'list')}", every=1)

    def check(self):
        tables = dict(self.expected())
        for name, expected in tables.items():
            self.check_table(name, expected)
        for name, expected in tables.items():
            assert self.lakehouse.agreed_rows(f"{self.namespace}.{name}") == expected, name
        print(time.strftime("%X"), f"right after {len(self.sent)} changes:", {name: len(rows) for name, rows in tables.items()}, flush=True)


@pytest.mark.parametrize("index", range(2))
def test_random_pipeline(own_cluster, lakehouse, index):
    print(f"WEIR_TEST_SEED={FIRST_SEED + index}")
    with contextlib.closing(Postgres()) as database:
        p = Pipeline(own_cluster, database, lakehouse, FIRST_SEED + index)
        kills = [(p.kill, "delivery-1"), (p.kill, "delivery-2"), (p.kill, "analyst-1", "analyst-2")]
        p.meet([*kills, (p.kill, f"broker-{p.rng.randint(1, 3)}"), (p.reshard, "orders"), (p.reshard, "totals")])
        p.check()  # before the update writes all rows again
        p.meet([*kills, (p.kill, own_cluster.active_controller()), (p.reshard, p.rng.choice(["unpaid", "best"])), (p.update,)])
        p.check()
        wait_until(lambda: own_cluster.run("weirctl", "health", check=False).returncode == 0, 90,
                   lambda: own_cluster.run("weirctl", "health", check=False).stdout, every=2)
