"""After a topic has grown, one key can be in several partitions. Its later change must win in every keyed destination."""
import collections
import contextlib
import json
import subprocess
import time

import pytest
from harness import unique
from harness.base import wait_until
from harness.flows import counts_of, crash
from harness.iceberg import PYTHON
from harness.kafka_clients import record_batch
from harness.kafka_partition import Partition
from harness.postgres import Postgres

pytestmark = pytest.mark.cluster(kafka=True, controllers=1, deliveries=2, analysts=2, controller_settings=["lease-term=3s"])
KEYS = 60
COLUMNS = ("--columns", "id bigint, v bigint", "--unique-keys", "id")


@pytest.fixture(scope="module", autouse=True)
def own_target(cluster):
    """The cluster is its own centre."""
    cluster.run("weirctl", "balance", "off", "all")
    key = cluster.json("weirctl", "key", "create", "edge", "--policy", "AdministratorAccess")
    cluster.run("weirctl", "delivery", "target", "create", "centre", "--weir", cluster.env["WEIR_BOOTSTRAP"], "--ca-file", cluster.env["WEIR_CA"],
                "--user", key["access_key_id"], env=cluster.env | {"WEIR_ENDPOINT_KEY": key["secret_access_key"]})


@pytest.fixture(scope="module")
def database(cluster):
    with contextlib.closing(Postgres()) as server:
        cluster.run("weirctl", "delivery", "target", "create", "db", "--postgres", server.url)
        yield server


class Changes:
    """A topic of rows. Each round gives every key a higher value."""

    def __init__(self, cluster, kafka, partitions=2):
        self.cluster, self.kafka, self.name, self.rounds, self.count = cluster, kafka, kafka.create_topic(partitions), 0, 0

    def write(self, partitions, deletes=()):
        """As a producer that knows of so many partitions."""
        self.rounds += 1
        for index in range(partitions):
            keys = range(index, KEYS, partitions)
            values = [None if key in deletes else json.dumps({"id": key, "v": self.rounds}).encode() for key in keys]
            Partition(self.kafka, self.name, index).produce(record_batch(values, keys=[b"%d" % key for key in keys]))
        self.count += KEYS
        time.sleep(0.002)  # arrival times have whole milliseconds

    def grow(self, fault=lambda: None):
        """Producers change over at different moments. One of the five partitions stays idle."""
        self.write(2)
        self.kafka.grow(self.name, 5)
        for partitions in 4, 2, 3:
            self.write(partitions)
        fault()
        for partitions in 2, 4, 2, 3:
            self.write(partitions)

    def deliver(self, name, *options):
        self.cluster.run("weirctl", "delivery", "create", name, "--stream", self.name, *options)
        return name

    def upsert(self, database, interval):
        database.run(f"CREATE TABLE {(table := unique('t'))} (id bigint PRIMARY KEY, v bigint)")
        return self.deliver(table, "--target", "db", "--table", table, "--interval", interval, *COLUMNS)

    def forward(self, *options):
        self.cluster.create(into := unique("into"), 2)
        self.deliver(into, "--target", "centre", "--into", into, *options)
        return into

    def await_delivery(self, name):
        def counts():
            return counts_of(self.cluster, f"delivery/{name}") or {}
        wait_until(lambda: counts().get("delivered", 0) + counts().get("filtered", 0) == self.count, 40, counts, every=1)

    def query(self, table, tasks):
        self.cluster.create(into := unique("into"), 2)
        sql = f"""CREATE TABLE changes ({table}) WITH ('stream' = '{self.name}');
            CREATE TABLE copies ({table}) PARTITIONED BY (id) WITH ('stream' = '{into}');
            INSERT INTO copies SELECT id, v FROM changes;"""
        self.cluster.run("weirctl", "sql", "create", into, "-", "--from", "trim-horizon", "--tasks", tasks, stdin=sql)
        return into

    def values_in(self, stream):
        found = collections.defaultdict(list)
        for row in map(json.loads, self.cluster.run("weir", "get", stream, "--from", "oldest", "--quiet").stdout.splitlines()):
            found[row["id"]].append(row["v"])
        return found

    def expect_in_order(self, stream):
        wait_until(lambda: sum(map(len, self.values_in(stream).values())) >= self.count, 40, lambda: self.values_in(stream), every=1)
        assert self.values_in(stream) == {key: list(range(1, self.rounds + 1)) for key in range(KEYS)}


@pytest.mark.main
def test_another_cluster_and_sql_get_each_key_in_order(cluster, kafka):
    changes = Changes(cluster, kafka)
    streams = [changes.forward("--interval", "2s"), changes.query("id BIGINT, v BIGINT", "1")]
    changes.grow()
    for stream in *streams, changes.forward("--interval", "2s"), changes.query("id BIGINT, v BIGINT", "2"):
        changes.expect_in_order(stream)


def test_divided_tasks_are_joined_and_workers_are_killed(cluster, kafka):
    changes = Changes(cluster, kafka)
    streams = [changes.forward("--interval", "3s"), changes.query("id BIGINT, v BIGINT", "2")]
    changes.write(2)
    for stream in streams:
        changes.expect_in_order(stream)
    assert len(cluster.json("weirctl", "sql", "describe", streams[1])["tasks"]) == 2
    changes.grow(lambda: crash(cluster, "delivery-1", "analyst-2"))
    crash(cluster, "delivery-2", "analyst-1")
    changes.write(5)
    for stream in streams:
        changes.expect_in_order(stream)


def test_a_keyed_table_of_sql(cluster, kafka):
    changes = Changes(cluster, kafka)
    table = "id BIGINT, v BIGINT, PRIMARY KEY (id) NOT ENFORCED"
    running = changes.query(table, "2")
    changes.grow()
    for stream in running, changes.query(table, "2"):
        wait_until(lambda stream=stream: [values[-1] for values in changes.values_in(stream).values()] == [changes.rounds] * KEYS, 40,
                   lambda stream=stream: changes.values_in(stream), every=1)
        assert all(values == sorted(values) for values in changes.values_in(stream).values())


def test_tables_end_with_the_last_changes(cluster, kafka, database, tmp_path):
    cluster.run("weirctl", "delivery", "target", "create", "lake", "--iceberg", str(tmp_path))
    changes = Changes(cluster, kafka)

    def deliver():
        name = unique("t")
        return changes.upsert(database, "5s"), changes.deliver(name, "--target", "lake", "--table", f"n.{name}", "--interval", "5s", *COLUMNS)

    def rows(in_database, in_lake):
        for name in in_database, in_lake:
            changes.await_delivery(name)
        program = "import json, sys, pyiceberg.table as t; print(json.dumps(t.StaticTable.from_metadata(sys.argv[1]).scan().to_arrow().to_pylist()))"
        tables = database.rows(f"TABLE {in_database}"), json.loads(subprocess.check_output([PYTHON, "-c", program, tmp_path / "n" / in_lake]))
        return [sorted((row["id"], row["v"]) for row in table) for table in tables]
    running = deliver()
    changes.grow(lambda: crash(cluster, "delivery-1"))
    changes.write(4, deletes=range(20))
    assert rows(*running) == rows(*deliver()) == [[(key, changes.rounds) for key in range(20, KEYS)]] * 2


def test_a_rewind_keeps_the_order_and_a_long_interval_holds_up_no_other_shard(cluster, kafka, database):
    changes = Changes(cluster, kafka)
    changes.grow()
    name = changes.upsert(database, "15m")

    def await_round(number):
        wait_until(lambda: len(database.rows(f"SELECT id FROM {name} WHERE v >= {number}")) == KEYS, 30, lambda: database.rows(f"TABLE {name}"), every=0.5)
    await_round(changes.rounds - 3)
    cluster.run("weirctl", "delivery", "update", name, "--interval", "1s")
    await_round(changes.rounds)
    database.run(f"DELETE FROM {name}")
    cluster.run("weirctl", "delivery", "rewind", name, "--from", "trim-horizon", "--yes")
    changes.write(2)
    await_round(changes.rounds)
    assert sorted((row["id"], row["v"]) for row in database.rows(f"TABLE {name}")) == [(key, changes.rounds) for key in range(KEYS)]


def test_a_hot_key_alternates_among_many_partitions(cluster, kafka):
    """Each change waits for a commit in another shard, and more shards wait than a consumer usually has threads."""
    changes = Changes(cluster, kafka)
    kafka.grow(changes.name, 16)
    partitions = [Partition(kafka, changes.name, index) for index in range(16)]
    for number in range(100):
        partitions[number * 7 % 16].produce(record_batch([json.dumps({"id": 0, "v": number}).encode()], keys=[b"0"]))
        time.sleep(0.002)
    stream = changes.forward("--interval", "1s")
    wait_until(lambda: len(changes.values_in(stream)[0]) >= 100, 40, lambda: changes.values_in(stream), every=1)
    assert changes.values_in(stream) == {0: list(range(100))}
