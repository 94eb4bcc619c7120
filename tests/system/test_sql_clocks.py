"""A record with a wrong time costs only itself, and an update brings back an application whose event time is ahead."""
import datetime
import json
import subprocess
import time

import pytest
from old_programs import programs_of

from harness import Cluster, wait_for
from harness.sql import lines, output, rows_of

START = 1772359200
TABLE = "CREATE TABLE {} (n INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '1' SECOND{});"
COUNT = "SELECT SUM(n) AS n FROM TABLE(TUMBLE(TABLE e, DESCRIPTOR(ts), INTERVAL '2' SECOND)) GROUP BY window_start, window_end"
INPUT = """CREATE INPUT e ("n" INT, "ts" TIMESTAMP) FROM STREAM 'e' FORMAT JSON;"""
KINESIS = """SELECT STREAM SUM("n") AS n FROM ({}) s GROUP BY STEP(s.ROWTIME BY INTERVAL '2' SECOND)"""
WITHIN = KINESIS.format("""SELECT STREAM "n" FROM e ORDER BY "ts" WITHIN INTERVAL '1' SECOND""")
AS_ROWTIME = KINESIS.format("""SELECT STREAM "ts" AS ROWTIME, "n" FROM e""")
E, F = TABLE.format("e", ""), TABLE.format("f", "")
TEXTS = {
    "a window": E + COUNT,
    "IDLE": TABLE.format("e", " IDLE INTERVAL '3' SECOND") + COUNT,
    "FUTURE": TABLE.format("e", " FUTURE INTERVAL '2' HOUR") + COUNT,
    "sessions": E + "SELECT SUM(n) AS n FROM e GROUP BY SESSION(ts, INTERVAL '0.1' SECOND)",
    "a join": E + F + "SELECT e.n FROM e JOIN f ON f.ts BETWEEN e.ts AND e.ts + INTERVAL '0.1' SECOND AND e.n = f.n",
    "a table": E + F.replace("n INT", "n INT PRIMARY KEY") + "SELECT f.n FROM e JOIN f FOR SYSTEM_TIME AS OF e.ts ON e.n = f.n",
    "ksqlDB": """CREATE STREAM e (n INT) WITH (KAFKA_TOPIC = 'e', VALUE_FORMAT = 'JSON');
                 SELECT SUM(n) AS n FROM e WINDOW TUMBLING (SIZE 2 SECONDS, GRACE PERIOD 1 SECOND)""",
    "WITHIN": INPUT + WITHIN,
    "AS ROWTIME": INPUT + AS_ROWTIME,
}
HALVES = [{"hash_first": str(a << 127), "hash_last": str(((a + 1) << 127) - 1)} for a in (0, 1)]


def stamp(second):
    return datetime.datetime.fromtimestamp(second, datetime.UTC).strftime("%Y-%m-%d %H:%M:%S.%f")[:-3]


def replay(bin_dir, tmp_path, sql, records, end=()):
    """Takes (arrival, event time, n), in two shards. Returns the sum of the results, and the errors."""
    (tmp_path / "sql").write_text(sql)
    given = [{"at": stamp(START + at), "created": stamp(START + t), "input": name, **HALVES[i % 2], "data": {"n": n, "ts": stamp(START + t)}}
             for i, (at, t, n) in enumerate(records) for name in "fe" if name == "e" or "TABLE f" in sql]
    done = subprocess.run([f"{bin_dir}/weir", "sql", "replay", "--emit-changes", tmp_path / "sql", "-"],
                          input=lines([*given, *end]), capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    rows = [json.loads(line)["row"] for line in done.stdout.splitlines()]
    return sum(row.get("n", row.get("N")) or 0 for row in rows), [row["ERROR_NAME"] for row in rows if "ERROR_NAME" in row]


@pytest.mark.main
@pytest.mark.parametrize("name", TEXTS)
@pytest.mark.parametrize("place", [0, 60])
def test_a_wrong_time_costs_only_its_record(bin_dir, tmp_path, name, place):
    """Each right record takes 0.2 seconds to arrive."""
    for offset in (3, 20, 60, 300, 3599, 86400, -3600):
        is_unsorted = name == "AS ROWTIME" and 0 < offset <= 30
        if is_unsorted and place == 0:  # nothing shows that a first row is the wrong one
            continue
        records = [(i / 2 + 0.2, i / 2, 1) for i in range(140)]
        records.insert(place, (place / 2, place / 2 + offset, 1000))
        total, errors = replay(bin_dir, tmp_path, TEXTS[name], records)
        assert total % 1000 == 140 and len(errors) <= 2, (offset, total, errors)
        if 0 < offset <= 30:
            assert (total, errors) == ((140, ["INVALID_ARGUMENT"]) if is_unsorted else (1140, [])), offset
        assert total > 1000 or errors, offset


@pytest.mark.main
def test_a_time_that_is_a_little_ahead_counts_when_it_has_come(bin_dir, tmp_path):
    records = [(0, 0, 1), (11, 10, 0), (11, 20, 2), (12, 25, 4), (12, 25, 4), (20, 26, 0), (20, 26, 0)]
    for until, total in ((22.999, 1), (23, 3)):
        assert replay(bin_dir, tmp_path, TEXTS["a window"], records, [{"until": stamp(START + until)}]) == (total, [])


@pytest.mark.main
def test_as_rowtime_follows_its_only_producer(bin_dir, tmp_path):
    """Its clock is 10 seconds ahead: from the start, or from the 40th record on, which costs those of 10 seconds."""
    for first, lost in ((0, 0), (40, 19)):
        records = [(i / 2 + 0.2, i / 2 + (10 if i >= first else 0), 1) for i in range(140)]
        assert replay(bin_dir, tmp_path, TEXTS["AS ROWTIME"], records) == (140 - lost, ["INVALID_ARGUMENT"] * lost)


@pytest.mark.main
def test_future_none_trusts_every_time(bin_dir, tmp_path):
    records = [(i / 10, i * 3600, 1) for i in range(5)]
    for sql in (TABLE.format("e", " FUTURE NONE") + COUNT,
                INPUT.replace("TIMESTAMP", 'TIMESTAMP, WATERMARK FOR "ts" AS "ts" FUTURE NONE') + AS_ROWTIME):
        assert replay(bin_dir, tmp_path, sql, records) == (5, [])


def put_now(c, n, ahead=0):
    c.run("weir", "put", "e", stdin=lines([{"n": n, "ts": stamp(time.time() + ahead)}]))


def mislead(c, texts, ahead):
    c.create("e", 1)
    for name, sql in texts.items():
        c.create(name, 1)
        c.run("weirctl", "sql", "create", name, "-", "--from", "trim-horizon", stdin=sql)
    put_now(c, 1)
    put_now(c, 1000, ahead - 10)
    put_now(c, 0, ahead)
    for name in texts:
        wait_for("the first window", 20, lambda n=name: (1,) in rows_of(c, n))


def expect_results(c, *names):
    def go_on():
        put_now(c, 1000000)
        return all(any(n >= 1000000 for n, in rows_of(c, name)) for name in names)

    wait_for("new results", 20, go_on)
    for name in names:
        assert [n for n, in rows_of(c, name) if 0 < n < 1000000] == [1, 1000], name
        wait_for("it runs", 60, lambda n=name: c.json("weirctl", "sql", "describe", n)["state"] == "RUNNING")


def test_a_limit_brings_event_time_back(bin_dir):
    with Cluster(bin_dir, controllers=1, deliveries=0, analysts=1, archivists=0) as c:
        mislead(c, {"a": TABLE.format("e", " FUTURE NONE") + output("a", COUNT)}, 86400)
        c.run("weirctl", "sql", "update", "a", "-", stdin=E + output("a", COUNT))
        expect_results(c, "a")


def test_an_update_brings_back_an_application_of_1_3(bin_dir):
    kinesis = INPUT + """{}; CREATE OUTPUT FROM "SELECT" TO STREAM '{}' FORMAT JSON;"""
    texts = {"a": E + output("a", COUNT), "b": kinesis.format(WITHIN, "b"), "c": kinesis.format(AS_ROWTIME, "c")}
    with Cluster(programs_of("38eb943d6"), controllers=1, deliveries=0, analysts=1, archivists=0) as c:
        mislead(c, texts, 3590)
        c.upgrade(bin_dir)
        for name, sql in texts.items():
            wait_for("the report", 20, lambda n=name: put_now(c, 0) or "into the future" in c.json("weirctl", "sql", "describe", n).get("trouble", ""))
            c.run("weirctl", "sql", "update", name, "-", stdin=sql)
        expect_results(c, *texts)


def test_a_stored_text_keeps_its_limits(bin_dir):
    """A new text would be refused, and would reject a time that is ten minutes ahead."""
    sql = """CREATE STREAM e (n INT, ts TIMESTAMP) WITH (KAFKA_TOPIC = 'e', VALUE_FORMAT = 'JSON', TIMESTAMP = 'ts');
             CREATE TABLE a WITH (KAFKA_TOPIC = 'a') AS SELECT SUM(n) AS n FROM e /*+ OPTIONS('a' = 'b') */ WINDOW TUMBLING (SIZE 2 SECONDS);"""
    with Cluster(programs_of("38eb943d6"), controllers=1, deliveries=0, analysts=1, archivists=0) as c:
        for name in "ea":
            c.create(name, 1)
        c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql)
        put_now(c, 1)
        c.upgrade(bin_dir)
        wait_for("its correction", 20, lambda: not (found := c.json("weirctl", "sql", "describe", "a")).get("old_rules") and found["state"] == "RUNNING")
        put_now(c, 1000, 600)
        wait_for("results go on", 20, lambda: put_now(c, 2) or len(rows_of(c, "a")) > 2)
        assert rows_of(c, "a")[0] == (1,) and "future" not in c.run("weirctl", "rejected", "list", "--sql", "a").stdout
        assert "limits" in c.run(f"{programs_of('38eb943d6')}/weirctl", "sql", "scale", "a", "2", check=False).stderr
        assert "hint" in c.run("weirctl", "sql", "update", "a", "-", stdin=sql, check=False).stderr


@pytest.mark.parametrize("clause", ["", " FUTURE NONE"])
def test_tasks_for_groups_of_keys_go_on_too(bin_dir, clause):
    query = output("a", COUNT + ", n")
    with Cluster(bin_dir, controllers=1, deliveries=0, analysts=1, archivists=0) as c:
        c.create("e", 2)
        c.create("a", 1)
        c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", "--tasks", "2+2", stdin=TABLE.format("e", clause) + query)
        wait_for("four tasks", 60, lambda: len(c.json("weirctl", "sql", "describe", "a")["tasks"]) == 4)
        for ahead in [0] + [600] * 12:
            put_now(c, 0 if ahead else 1, ahead)
        if clause:
            wait_for("the first window", 60, lambda: (1,) in rows_of(c, "a"))
            c.run("weirctl", "sql", "update", "a", "-", stdin=E + query)
        wait_for("new results", 30, lambda: put_now(c, 1000) or any(n >= 1000 for n, in rows_of(c, "a")))
        assert rows_of(c, "a").count((1,)) == 1
