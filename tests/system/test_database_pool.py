"""All shards and deliveries of a worker share a few connections to a real PostgreSQL."""
import contextlib
import subprocess

import pytest
from harness import unique, wait_for
from harness.base import expect_throughout
from harness.postgres import Postgres

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1)
SHARDS, RECORDS = 12, 200


@pytest.fixture(scope="module")
def database(cluster):
    cluster.create("orders", SHARDS)
    cluster.run("weir", "put", "orders", "--key-field", "id", stdin="".join(f'{{"id": {n}}}\n' for n in range(RECORDS)))
    with contextlib.closing(Postgres()) as server:
        yield server


class Loader:
    """A role, its schema and its target, all of one name."""

    def __init__(self, cluster, database):
        self.cluster, self.database, self.name, self.tables = cluster, database, unique("loader"), []
        database.run(f"CREATE ROLE {self.name} LOGIN IN ROLE pg_read_all_data, pg_write_all_data; CREATE SCHEMA {self.name} AUTHORIZATION {self.name};"
                     f"CREATE TABLE {self.name}.weir_delivery (id varchar(160) PRIMARY KEY, next_offset bigint, next_part bigint)")

    def ctl(self, *words):
        return self.cluster.run("weirctl", "delivery", *words).stdout

    def define(self, *options, query=""):
        self.ctl("target", "create", self.name, "--postgres", self.database.url.replace("weir@", f"{self.name}@") + query, *options)

    def create(self, column="id int"):
        self.tables.append(table := f"{self.name}_{len(self.tables)}")
        self.database.run(f"CREATE TABLE {self.name}.{table} ({column})")
        return table

    def deliver(self, table, *options):
        self.ctl("create", table, "--stream", "orders", "--target", self.name, "--table", table, "--columns", "id int", "--interval", "1s", *options)
        return table

    def fills(self, table, count=RECORDS):
        query = f"SELECT count(*), count(DISTINCT id) FROM {self.name}.{table}"
        wait_for(f"{table} has {count} rows", 60, lambda: self.database.ask(query) == f"{count}|{count}")

    def sessions(self, condition="true"):
        return int(self.database.ask(f"SELECT count(*) FROM pg_stat_activity WHERE usename = '{self.name}' AND {condition}"))

    def failures(self):
        return [line for line in self.cluster.log("delivery-1").splitlines() if self.name in line and "postgresql://" in line]


@pytest.fixture
def loader(cluster, database):
    made = Loader(cluster, database)
    yield made
    for table in made.tables:
        made.ctl("delete", table)


@pytest.mark.parametrize(("limit", "options"), [(8, ()), (1, ("--max-connections", "1"))])
def test_the_server_never_sees_more_than_the_limit(loader, database, limit, options):
    database.run(f"ALTER ROLE {loader.name} CONNECTION LIMIT {limit}")
    loader.define(*options)
    for table in [loader.deliver(loader.create()) for _ in range(4)]:
        loader.fills(table)
    assert 1 <= loader.sessions() <= limit and not loader.failures()

    database.run(f"SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = '{loader.name}'")
    loader.fills(loader.deliver(loader.create()))
    assert not loader.failures(), "a connection that the server has closed is lent"


def test_a_locked_table_leaves_connections_to_others(loader, database):
    loader.define()
    locked = loader.create()
    with subprocess.Popen(["psql", "-Xq", database.url], stdin=subprocess.PIPE, text=True) as session:
        print(f"BEGIN; LOCK {loader.name}.{locked};", file=session.stdin, flush=True)
        wait_for("the lock", 30, lambda: database.ask(f"SELECT 1 FROM pg_locks WHERE relation = '{loader.name}.{locked}'::regclass"))
        loader.deliver(locked)
        wait_for("six shards wait", 60, lambda: loader.sessions("wait_event_type = 'Lock'") == 6)
        expect_throughout(2, lambda: loader.sessions("wait_event_type = 'Lock'") <= 6, "a further shard has a connection")
        loader.fills(loader.deliver(loader.create()))
    loader.fills(locked)


def test_a_transaction_that_waits_for_its_backup_gives_way(loader, tmp_path):
    (backup := tmp_path / "backup").touch()
    loader.define("--max-connections", "1")
    loader.ctl("target", "create", "backup", "--folder", str(backup))
    picky = loader.deliver(loader.create("id int CHECK (id % 2 = 0)"), "--backup", "backup")
    wait_for("the backup fails", 60, lambda: "cannot create" in loader.ctl("describe", picky))
    loader.fills(loader.deliver(loader.create()))
    backup.unlink()
    backup.mkdir()
    loader.fills(picky, RECORDS // 2)
    assert sum(len(path.read_text().splitlines()) for path in backup.rglob(f"{picky}-*")) == RECORDS // 2


def test_the_url_passes_options_and_channel_binding(loader, database, cluster):
    table = loader.create()
    database.run(f"CREATE SCHEMA sales AUTHORIZATION {loader.name}; ALTER TABLE {loader.name}.{table} SET SCHEMA sales")
    loader.define(query="?options=-c%20search_path%3Dsales&channel_binding=prefer")
    loader.deliver(table)
    wait_for("the rows", 60, lambda: database.ask(f"SELECT count(*) FROM sales.{table}") == str(RECORDS))
    loader.ctl("target", "update", loader.name, "--postgres", database.url + "?channel_binding=require")
    assert "channel binding required" in cluster.run("weirctl", "delivery", "test", table, check=False).stdout
