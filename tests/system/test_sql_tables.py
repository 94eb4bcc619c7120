"""Tables in SQL: joins with those that change, Flink's declarations for Kinesis, and rows that fit into no output."""
import datetime
import json
import random
import subprocess

import pytest
from harness.base import wait_for, wait_until
from harness.sql import describe, expire_input, health, lines as json_lines, output, replace, rows_of

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

ORDERS = "CREATE TABLE orders (id INT, k STRING, ts TIMESTAMP(3), pt AS PROCTIME(), WATERMARK FOR ts AS ts - INTERVAL '3' SECOND);"
COLUMNS = "k STRING, rate INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '3' SECOND"
RANK = "ROW_NUMBER() OVER (PARTITION BY k ORDER BY ts DESC)"
LOG = f"CREATE TABLE rates ({COLUMNS});"
KEYED = f"CREATE TABLE rates ({COLUMNS}, PRIMARY KEY (k) NOT ENFORCED);"
LAG = 1000  # seconds, so that no record is from the future
TABLES = {
    "key": (KEYED, "rates"),
    "view of a key": (KEYED + "CREATE VIEW v AS SELECT ts, rate, k FROM rates;", "v"),
    "latest": (LOG + f"CREATE VIEW v AS SELECT k, rate, ts FROM (SELECT *, {RANK} AS n FROM rates) WHERE n = 1;", "v"),
    "qualify": (LOG, f"(SELECT * FROM rates QUALIFY {RANK} = 1)"),
}


def at(seconds):
    return (datetime.datetime(2026, 3, 1, 10) + datetime.timedelta(seconds=seconds)).isoformat(" ", "milliseconds")


def rate(arrival, time, value, k="a", **more):
    return {"at": at(LAG + arrival), "input": "rates", "key": k, "data": {"k": k, "rate": value, "ts": at(time), **more}}


def order(arrival, time, k="a"):
    return {"at": at(LAG + arrival), "input": "orders", "key": "o", "data": {"id": arrival, "k": k, "ts": at(time)}}


def joined(time, table="rates", kind="LEFT"):
    return f"FROM orders o {kind} JOIN {table} FOR SYSTEM_TIME AS OF {time} AS r ON o.k = r.k"


@pytest.fixture
def replay(bin_dir, tmp_path):
    def run(sql, *lines, options=()):
        """The values of each row, or an error's name; of code that is rejected, what is printed."""
        (tmp_path / "sql").write_text(sql)
        done = subprocess.run([f"{bin_dir}/weir", "sql", "replay", "--emit-changes", tmp_path / "sql", "-", *options], capture_output=True, text=True,
                              input="".join(json.dumps(line) + "\n" for line in lines))
        rows = [json.loads(line)["row"] for line in done.stdout.splitlines()]
        return done.stderr if done.returncode else [row.get("ERROR_NAME", tuple(row.values())) for row in rows]

    return run


@pytest.mark.main
@pytest.mark.parametrize("table", TABLES)
@pytest.mark.parametrize("time", ["o.ts", "o.pt"])
@pytest.mark.parametrize("kind", ["INNER", "LEFT"])
def test_each_row_gets_the_version_of_its_time(replay, table, time, kind):
    """Both inputs are out of order, and the table is half a minute behind."""
    pick, lines, wanted = random.Random(1).choice, [], []
    for n in range(600):
        lines.append(order(n, n - pick(range(4)), pick([*"abcd", None])) if n % 3 == 2 else rate(n, n - 30 - pick(range(4)), n, pick("abc")))
    for one in (line["data"] for line in lines[2::3]):
        versions = [line["data"] for line in lines if line["input"] == "rates" and line["key"] == one["k"]]
        versions = [v for v in versions if (v["ts"] <= one["ts"] if time == "o.ts" else v["rate"] < one["id"])]
        if time == "o.ts" or "key" not in table:
            versions.sort(key=lambda v: v["ts"])
        found = versions[-1]["rate"] if versions and versions[-1]["rate"] % 5 else None
        wanted += [(one["id"], found)] * (found is not None or kind == "LEFT")
    declared, name = TABLES[table]
    rows = replay(f"{ORDERS}{declared} SELECT o.id, r.rate {joined(time, name, kind)} AND MOD(r.rate, 5) <> 0", *lines)
    assert sorted(rows, key=str) == sorted(wanted, key=str), rows


@pytest.mark.main
def test_a_quiet_table_holds_nothing_back(replay):
    sql, orders = f"{ORDERS}{KEYED} SELECT o.id, r.rate {joined('o.ts')}", [order(1, 100), order(2, 200), {"until": at(LAG + 60)}]
    assert replay(sql, rate(0, 0, 7), *orders) == [(1, 7)]
    assert replay(sql.replace("SECOND, PRIMARY", "SECOND IDLE NONE, PRIMARY"), rate(0, 0, 7), *orders) == []
    idle = sql.replace("SECOND);", "SECOND IDLE INTERVAL '1' SECOND);")
    assert replay(idle, rate(0, 0, 7), *orders[:2], rate(9, 150, 8), orders[2]) == [(1, 7), (2, 8)]
    assert replay(sql, rate(0, 0, 7), *orders[:2], rate(60, 50, 8)) in ([(1, 7), "LATE_ROW", (2, 8)], ["LATE_ROW", (1, 7), (2, 8)])


@pytest.mark.main
def test_a_stream_waits_for_a_table_that_is_loaded_later(replay):
    sql, orders, end = f"{ORDERS}{KEYED} SELECT o.id, r.rate {joined('o.ts')}", [order(1, 100), order(2, 200)], {"until": at(LAG + 7200)}
    assert replay(sql, *orders, end) == []
    assert replay(sql, *orders, rate(3600, 0, 7), end) == [(1, 7)]
    assert replay(sql.replace("SECOND, PRIMARY", "SECOND IDLE INTERVAL '10' SECOND, PRIMARY"), *orders, end) == [(1, None)]


def test_an_empty_table_is_reported_but_one_whose_records_have_expired_is_not_awaited(own_cluster, monkeypatch):
    c = own_cluster
    tables = ORDERS + KEYED.replace("ENFORCED);", "ENFORCED) WITH ('stream' = 'f');")
    sql = tables + output("o", f"SELECT o.id, r.rate {joined('o.ts')}")
    for name in "orders", "f", "o":
        c.create(name, 1)
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql)
    c.run("weir", "put", "orders", stdin=json_lines(order(i, 100 * i)["data"] for i in (1, 2)))
    wait_for("the report", 60, lambda: "results wait for the first row of the table" in health(c))
    assert describe(c)["state"] == "BLOCKED" and rows_of(c, "o") == []
    c.run("weir", "put", "f", stdin=json_lines([rate(0, 0, 7)["data"]]))
    wait_for("the join", 60, lambda: rows_of(c, "o") == [(1, 7)] and describe(c)["state"] == "RUNNING")

    expire_input(c, monkeypatch)
    replace(c, sql.replace("r.rate", "r.rate, o.ts"))
    c.run("weir", "put", "orders", stdin=json_lines([order(3, 300)["data"]]))
    wait_for("the next join", 60, lambda: rows_of(c, "o") == [(1, 7), (2, 7, at(200))])


@pytest.mark.main
def test_a_row_is_late_only_if_its_version_is_gone(replay):
    rows = replay(f"{ORDERS}{KEYED} SELECT o.id, r.rate {joined('o.ts')}", rate(0, 0, 7), rate(0, 100, 8), rate(0, 480, 9),
                  order(30, 500), order(31, 150), order(32, 50))
    assert sorted(rows, key=str) == [(30, 9), (31, 8), "LATE_ROW"]


@pytest.mark.main
@pytest.mark.parametrize(("time", "totals"), [("o.ts", [(16,), (8,)]), ("o.pt", [(15,), (8,)]), ("PROCTIME()", [(15,), (8,)])])
def test_a_window_follows_the_join(replay, time, totals):
    sql = f"{ORDERS}{KEYED} SELECT SUM(r.rate) {joined(time)} GROUP BY TUMBLE(o.ts, INTERVAL '1' MINUTE)"
    assert replay(sql, rate(0, 0, 7), order(1, 10), rate(200, 5, 8), rate(300, 6, 8), order(301, 20), order(302, 70)) == totals


@pytest.mark.main
def test_rows_are_deleted(replay):
    lines = [rate(0, 0, 7), order(1, 1), rate(2, 2, 7, __deleted="true"), order(3, 3), rate(4, 4, 8), order(5, 5)]
    for time in ("o.ts", "PROCTIME()"):
        assert replay(f"{ORDERS}{KEYED} SELECT r.rate {joined(time)}", *lines) == [(7,), (None,), (8,)]
    assert replay(f"{KEYED} SELECT COUNT(*), MAX(rate) FROM rates", *lines[::2], rate(6, 6, 1)) == [(1, 7), (0, None), (1, 8), (1, 1)]
    assert replay(f"{ORDERS}{KEYED} SELECT r.rate {joined('o.pt', '(SELECT * FROM rates WHERE rate < 8)')}", *lines[:2], *lines[4:]) == [(7,), (None,)]


@pytest.mark.main
def test_a_deletion_needs_only_its_key(replay):
    lines = [rate(0, 0, 7), order(1, 1), {**rate(2, 2, 7), "data": ""}, order(3, 3)]
    strict = KEYED.replace("STRING", "STRING NOT NULL").replace("INT,", "INT NOT NULL,")
    assert replay(f"{ORDERS}{strict} SELECT r.ts {joined('o.pt')}", *lines) == [(at(0),), (None,)]
    assert replay(f"{ORDERS}{strict} SELECT r.ts {joined('o.pt')}", rate(0, 0, None)) == ["COERCION"]
    assert replay(f"{ORDERS}{KEYED} SELECT r.ts {joined('o.ts')}", lines[2]) == ["INVALID_ARGUMENT"]
    assert replay(f"{ORDERS}{KEYED.replace('(k)', '(k, rate)')} SELECT id {joined('o.pt')} AND r.rate = id", lines[2]) == ["INVALID_ARGUMENT"]


@pytest.mark.main
def test_a_deleted_key_stays_deleted(replay):
    rows = replay(f"{ORDERS}{KEYED} SELECT o.id, r.rate {joined('o.ts')}", rate(0, 0, 7), rate(1, 100, 7, __deleted=True),
                  order(20, 500), order(40, 50), rate(41, 60, 9))
    assert sorted(rows, key=str) == [(20, None), "LATE_ROW"]


@pytest.mark.main
def test_tables_of_ksqldb(replay):
    stream = "CREATE STREAM orders (id INT, k STRING) WITH (KAFKA_TOPIC = 'orders');"
    table = "CREATE TABLE rates (n INT PRIMARY KEY, rate INT) WITH (KAFKA_TOPIC = 'rates');"
    changes = [{"at": at(0), "input": "rates", "key": key, "data": data} for key, data in (("1", {"rate": 7}), ("2", {"rate": 8}), ("2", ""))]
    assert replay(f"{stream}{table} SELECT r.* FROM orders o JOIN rates r ON o.id = r.n EMIT CHANGES", *changes, order(1, 0), order(2, 0)) == [(1, 7)]
    totals = f"{stream}{LOG} CREATE TABLE t AS SELECT k, SUM(rate) AS total FROM rates GROUP BY k; SELECT total FROM orders JOIN t ON orders.k = t.k"
    assert replay(totals, rate(0, 0, 7), order(1, 0), rate(2, 0, 8), order(3, 0)) == [(7,), (15,)]


@pytest.mark.main
@pytest.mark.parametrize(("sql", "reason"), [
    (f"{LOG} SELECT id {joined('o.ts')}", "one row for each key"),
    (f"{KEYED} SELECT id {joined('o.ts', '(SELECT * FROM rates WHERE rate > 0)')}", "one row for each key"),
    (f"{KEYED.replace('(k)', '(k, rate)')} SELECT id {joined('o.ts')}", "whole key"),
    (f"{KEYED} SELECT id {joined('o.ts', kind='FULL')}", "stream on its left"),
    (f"CREATE TABLE rates (k STRING PRIMARY KEY); SELECT id {joined('o.ts')}", "event time of the table"),
    (f"{LOG} SELECT id {joined('o.pt', TABLES['qualify'][1].replace('ts DESC', 'ROWTIME DESC'))}", "wait for event time"),
], ids=["no key", "filter", "half a key", "full", "no time", "waits"])
def test_a_join_that_would_be_wrong_is_rejected(replay, sql, reason):
    assert reason in replay(ORDERS + sql)


@pytest.mark.parametrize("changes", [1, 20000], ids=["quiet", "busy"])
def test_state_does_not_grow(replay, changes):
    key = "k" * 200
    lines = [line for n in range(20000) for line in [rate(n, n, n, key)] * (n < changes) + [order(n, n, key)]]
    rows = replay(f"{ORDERS}{KEYED} SELECT r.rate {joined('o.ts')}", *lines, options=("--memory", "1", "--disk", "0"))
    assert rows == [(min(n, changes - 1),) for n in range(20000)]


def test_a_row_whose_text_adds_up_is_one_error(replay):
    views = "".join(f"CREATE VIEW v{i + 1} AS SELECT id, '-' || k || '-' AS k FROM v{i};" for i in range(30))
    sql = f"{ORDERS} CREATE VIEW v0 AS SELECT * FROM orders; {views} SELECT id FROM v30 WHERE k <> ''"
    assert sorted(replay(sql, order(1, 1), order(2, 2, "x" * 9000000), order(3, 3)), key=str) == [(1,), (3,), "OVERFLOW"]


def put(cluster, stream, *records):
    cluster.run("weir", "put", stream, "--key", "k", stdin="".join(json.dumps(record) + "\n" for record in records))


def stored(cluster, stream, count):
    lines = cluster.run("weir", "get", stream, "--json", "--follow", "--count", str(count)).stdout.splitlines()
    return [(record["partition_key"], *json.loads(record["data"]).values()) for record in map(json.loads, lines)]


def test_an_application_reads_the_whole_table(cluster):
    for stream, shards in (("rates", 4), ("orders", 1), ("priced", 1)):
        cluster.create(stream, shards)
    put(cluster, "rates", rate(0, 0, 7)["data"])
    put(cluster, "orders", order(0, 5)["data"])
    sql = f"{ORDERS}{KEYED} CREATE STREAM priced WITH ('stream' = 'priced') AS SELECT o.id, r.rate {joined('o.ts')}"
    cluster.run("weirctl", "sql", "create", "prices", "-", "--from", "latest", stdin=sql)
    put(cluster, "orders", order(1, 10)["data"], order(2, 30)["data"])
    assert stored(cluster, "priced", 1) == [("k", 1, 7)]
    cluster.run("weirctl", "sql", "scale", "prices", "3")
    wait_until(lambda: len(cluster.json("weirctl", "sql", "describe", "prices")["tasks"]) > 1, 60, "it is not divided")
    cluster.local("kill", "analyst-1")
    put(cluster, "rates", rate(0, 35, 8)["data"])
    put(cluster, "orders", order(3, 40)["data"], order(4, 50)["data"])
    cluster.local("start", "analyst-1")
    assert stored(cluster, "priced", 3) == [("k", 1, 7), ("k", 2, 7), ("k", 3, 8)]


def test_tables_for_kinesis(cluster):
    for stream in ("ticks", "keyed", "spread"):
        cluster.create(stream, 1)
    put(cluster, "ticks", {"k": "too early"})
    start = json.loads(cluster.run("weir", "get", "ticks", "--json").stdout)["arrival_ms"] + 1
    put(cluster, "ticks", {"k": "a", "n": 1, "t": "2026-03-01T10:00:00.120", "z": "2026-03-01T10:00:00Z"}, {"k": "a", "n": 2})
    cluster.run("weirctl", "sql", "create", "copy", "-", stdin=f"""%flink.ssql(type=update)
        CREATE TABLE ticks (k VARCHAR(6), n INT, t TIMESTAMP(3), z TIMESTAMP(3) WITH LOCAL TIME ZONE, pt AS PROCTIME()) PARTITIONED BY (k, n) WITH (
            'connector' = 'kinesis', 'stream.arn' = 'arn:aws:kinesis:eu-west-1:1:stream/ticks', 'aws.region' = 'eu-west-1',
            'source.init.position' = 'AT_TIMESTAMP', 'source.init.timestamp' = '{start / 1000:.3f}', 'sink.batch.max-size' = '9',
            'sink.partitioner-field-delimiter' = ';', 'format' = 'json', 'json.timestamp-format.standard' = 'ISO-8601');
        CREATE TABLE output (WATERMARK FOR t AS (t - INTERVAL '1' SECOND)) WITH ('stream' = 'keyed') LIKE ticks;
        CREATE TABLE spread (n INT) WITH ('sink.partitioner' = 'random');
        INSERT INTO output SELECT k, n, t, z FROM ticks;
        INSERT INTO spread SELECT n FROM ticks;""")
    assert stored(cluster, "keyed", 2) == [("a;1", "a", 1, "2026-03-01T10:00:00.12", "2026-03-01T10:00:00Z"), ("a;2", "a", 2, None, None)]
    assert len({key for key, _ in stored(cluster, "spread", 2)}) == 2


def test_nested_times_have_the_format_of_their_output(cluster):
    for stream in ("visits", "spans"):
        cluster.create(stream, 1)
    put(cluster, "visits", {"t": "2026-03-01 10:00:00.500"})
    cluster.run("weirctl", "sql", "create", "nest", "-", "--from", "trim-horizon", stdin="""
        CREATE TABLE visits (t TIMESTAMP(3));
        CREATE TABLE spans (r ROW<z ARRAY<TIMESTAMP_LTZ(3)>, t TIMESTAMP(3)>) WITH ('json.timestamp-format.standard' = 'ISO-8601');
        INSERT INTO spans SELECT ROW(ARRAY[t], t) FROM visits;""")
    assert stored(cluster, "spans", 1)[0][1] == {"z": ["2026-03-01T10:00:00.5Z"], "t": "2026-03-01T10:00:00.5"}


def test_a_row_that_fits_into_no_record_is_one_error(cluster):
    for stream in ("texts", "doubled"):
        cluster.create(stream, 1)
    largest = ((10 << 20) - len('k{"n":10,"s":"","t":""}')) // 2
    put(cluster, "texts", {"n": 100, "s": "x" * largest}, {"n": 1000, "s": "x" * largest}, {"n": 1})
    cluster.run("weirctl", "sql", "create", "double", "-", "--from", "trim-horizon",
                stdin="CREATE TABLE texts (n INT, s STRING); CREATE STREAM o WITH ('stream' = 'doubled') AS SELECT n, s, s AS t FROM texts")
    assert [row[1] for row in stored(cluster, "doubled", 2)] == [100, 1]
    error = cluster.json("weirctl", "sql", "errors", "double")
    assert error["record"].startswith("1000,xxx")
    assert "10485761 bytes in the stream doubled" in error["message"]


def test_an_update_adds_a_table(cluster):
    for stream in ("users", "clicks", "named"):
        cluster.create(stream, 1)
    put(cluster, "users", {"id": 1, "name": "ann"})
    sql = "CREATE TABLE clicks (id INT); CREATE TABLE users (id INT PRIMARY KEY, name STRING); CREATE STREAM o WITH ('stream' = 'named') AS SELECT "
    join = " FROM clicks JOIN users FOR SYSTEM_TIME AS OF PROCTIME() USING (id)"
    for count, query in enumerate(["id FROM clicks", "name" + join, "UPPER(name)" + join], 1):
        cluster.run("weirctl", "sql", "create" if count == 1 else "update", "names", "-", stdin=sql + query)
        put(cluster, "clicks", {"id": 1})
        assert stored(cluster, "named", count) == [("k", 1), ("k", "ann"), ("k", "ANN")][:count]
