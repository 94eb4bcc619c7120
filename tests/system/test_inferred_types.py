"""A column has one type and one unit: in SQL and in each destination, in all shards, and after a restart."""
import contextlib
import json

import duckdb
import pytest

from delivery_trouble import Rig
from harness import unique, wait_until
from harness.iceberg import Lakehouse
from harness.postgres import Postgres

pytestmark = pytest.mark.cluster(controllers=1, deliveries=2, analysts=1)
BORN_1985_MS, BORN_1971_MS, NOW_S = 486432000000, 47260800000, 1769940000


@pytest.fixture(scope="module")
def rig(cluster):
    made = Rig(cluster)
    (made.lake / "tables").mkdir()
    made.ctl("target", "create", "directory", "--iceberg", str(made.lake / "tables"))
    return made


@pytest.fixture(scope="module")
def readers():
    with Lakehouse(None) as made:
        yield made


@pytest.fixture(scope="module")
def database(rig):
    with contextlib.closing(Postgres()) as server:
        rig.ctl("target", "create", "db", "--postgres", server.url)
        yield server


@pytest.fixture
def name(cluster):
    made = unique("t").replace("-", "_")
    cluster.create(made, 2)
    return made


def put(admin, stream, *rows, shard=0):
    for row in rows:
        admin.kinesis.put_record(StreamName=stream, Data=json.dumps(row), PartitionKey="k", ExplicitHashKey=str(shard * (2**128 - 1)))


def deliver(rig, name, target, *options):
    place = {"lake": ("--prefix", f"{name}/"), "db": ("--table", name), "directory": ("--table", f"n.{name}")}[target]
    return rig.ctl("create", name, "--stream", name, "--target", target, "--interval", "200ms", *place, *options)


def counts(rig, name, delivered, rejected=0):
    def agree():
        found = json.loads(rig.ctl("describe", name, "--json").stdout)["counts"] or {}
        return (found.get("delivered"), found.get("rejected")) == (delivered, rejected)
    wait_until(agree, 60, lambda: rig.ctl("describe", name).stdout, every=0.3)


def restart(cluster, kind):
    for worker in cluster.workers(kind):
        cluster.local("restart", worker)


def delivered_rows(request, rig, name, target):
    if target == "db":
        return request.getfixturevalue("database").rows(f"SELECT * FROM {name}")
    if target == "directory":
        return request.getfixturevalue("readers").rows(str(rig.lake / "tables" / "n" / name), "duckdb")
    return [json.loads(row) for row, in duckdb.sql(f"SELECT to_json(t) FROM read_parquet('{rig.lake / name}/**', union_by_name = true) t").fetchall()]


TARGETS = ["directory", pytest.param("lake", marks=pytest.mark.main), "db"]


@pytest.mark.parametrize("target", TARGETS)
def test_inferred_numbers_hold_fractions(request, rig, admin, name, target):
    if target == "db":
        request.getfixturevalue("database")
    put(admin, name, {"number": 1, "user_id": 7, "price": 10, "long": 2**60, "parts": [{"kg": 1}]})
    deliver(rig, name, target, *(() if target == "directory" else ("--columns", "auto")), *(() if target == "lake" else ("--unique-keys", "number")))
    counts(rig, name, 1)
    put(admin, name, {"number": 2, "user_id": 2**60 + 1, "price": 19.5, "long": 2**60 + 1, "parts": [{"kg": 0.5}], "tip": 1})
    counts(rig, name, 2)
    put(admin, name, {"number": 3, "tip": 0.25})
    counts(rig, name, 3)
    rows = sorted(delivered_rows(request, rig, name, target), key=lambda row: row["number"])
    assert [(row["user_id"], row["price"], row["long"], row["tip"]) for row in rows] == [
        (7, 10, 2**60, None), (2**60 + 1, 19.5, 2**60 + 1, 1), (None, None, None, 0.25)]
    assert rows[1]["parts"] == [{"kg": 0.5}] and not any("__" in column for column in rows[0])
    assert target == "lake" or isinstance(rows[0]["number"], int)


@pytest.mark.parametrize("target", TARGETS)
def test_a_delivery_keeps_the_unit_of_each_column(request, rig, cluster, admin, name, target):
    if target == "db":
        request.getfixturevalue("database").run(f"CREATE TABLE {name} (n int, born timestamptz, day date, seen timestamptz)")
    deliver(rig, name, target, "--columns", "n int, born timestamp, day date, seen timestamp")
    put(admin, name, {"n": 1, "born": BORN_1985_MS, "day": BORN_1985_MS, "seen": NOW_S})
    counts(rig, name, 1)
    restart(cluster, "delivery")
    put(admin, name, {"n": 0, "born": NOW_S}, {"n": 2, "born": BORN_1971_MS, "day": BORN_1971_MS, "seen": BORN_1971_MS // 1000},
        {"n": 0, "seen": BORN_1971_MS}, shard=1)
    counts(rig, name, 2, rejected=2)
    assert sorted([row["n"], *(str(row[column])[:7] for column in ("born", "day", "seen"))] for row in delivered_rows(request, rig, name, target)) == [
        [1, "1985-06", "1985-06", "2026-02"], [2, "1971-07", "1971-07", "1971-07"]]
    assert "--time-format" in cluster.run("weir", "rejected", "list", "--delivery", name).stdout
    rig.ctl("update", name, "--time-format", "seconds")
    cluster.run("weir", "rejected", "retry", "--delivery", name)
    wait_until(lambda: any(str(row["born"]).startswith("2026-02") for row in delivered_rows(request, rig, name, target)), 60, lambda: "no retry", every=1)


@pytest.mark.main
def test_an_application_keeps_the_unit_of_each_column(cluster, admin, name, tmp_path):
    cluster.create(f"{name}_out", 1)
    (text := tmp_path / "people.sql").write_text(f"""
        CREATE TABLE {name} (n INT, born TIMESTAMP, kin ARRAY<ROW<born DATE, seen TIMESTAMP>>);
        CREATE STREAM o WITH ('stream' = '{name}_out') AS SELECT n, born, kin FROM {name};""")

    def rows(count):
        def read():
            return [json.loads(line) for line in cluster.run("weir", "get", f"{name}_out", "--quiet").stdout.splitlines()]
        wait_until(lambda: len(read()) >= count, 60, read, every=0.5)
        return [[row["n"], row["born"][:4], *(time[:4] for time in row["kin"][0].values())] for row in read()]

    cluster.run("weirctl", "sql", "create", name, str(text))
    put(admin, name, {"n": 1, "born": BORN_1985_MS, "kin": [{"born": BORN_1985_MS, "seen": NOW_S}]})
    assert rows(1) == [[1, "1985", "1985", "2026"]]
    cluster.run("weirctl", "sql", "stop", name)
    cluster.run("weirctl", "sql", "start", name)
    put(admin, name, {"n": 0, "born": NOW_S}, {"n": 0, "kin": [{"seen": NOW_S * 1000}]},
        {"n": 2, "born": BORN_1971_MS, "kin": [{"born": BORN_1971_MS, "seen": BORN_1971_MS // 1000}]}, shard=1)
    assert rows(2)[1:] == [[2, "1971", "1971", "1971"]]
    wait_until(lambda: "in milliseconds" in cluster.run("weir", "rejected", "list", "--sql", name).stdout, 30, lambda: "it is not rejected")


def test_a_query_infers_numbers_that_hold_fractions(cluster, admin, name):
    put(admin, name, *({"price": 10, "part": {"kg": 1}} for _ in range(3)))
    proposed = cluster.run("weir", "sql", "discover", name).stdout
    put(admin, name, {"price": 0.5, "part": {"kg": 0.5}})
    done = cluster.run("weir", "sql", "--until-now", "-c", f'{proposed} SELECT STREAM "price", "part.kg" FROM "{name}"')
    assert list(json.loads(done.stdout.splitlines()[-1])["row"].values()) == [0.5, 0.5]
