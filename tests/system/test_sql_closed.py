"""Closed results stay closed through an update, and a sorted file stays sorted through a reshard."""
import itertools
import json
import random
import re
import subprocess
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import wait_for
from harness.sql import describe, lines, lose_snapshots, rows_of, stamp, sums_of

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

EVENTS = "CREATE TABLE e (k INT, v INT, w INT, items ARRAY<ROW<a INT, b INT>>, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);"
SESSION = "SELECT k, COUNT(*) AS n FROM e WHERE v > 0 GROUP BY k, SESSION(ts, INTERVAL '30' SECOND);"
HOP = "SELECT k, COUNT(*) AS n FROM e WHERE v > 0 GROUP BY k, HOP(ts, INTERVAL '1' MINUTE, INTERVAL '2' MINUTE);"
ITEMS = "SELECT e.k, i.a FROM e CROSS JOIN UNNEST(items) AS i LEFT JOIN t FOR SYSTEM_TIME AS OF e.ts ON e.k = t.k;"
OUTER = "SELECT x.k FROM e x LEFT JOIN e y ON x.k = y.k + 1000 AND y.ts BETWEEN x.ts AND x.ts + INTERVAL '15' MINUTE;"
OVER = "SELECT k, SUM(v) OVER (PARTITION BY k ORDER BY ts) AS n FROM e;"
TABLES = f"""{EVENTS}
CREATE TABLE f (k INT, at TIMESTAMP(3), WATERMARK FOR at AS at);
CREATE TABLE t (k INT PRIMARY KEY, since TIMESTAMP(3), WATERMARK FOR since AS since);
"""
SECOND_INPUT = {"-- more": "CREATE STREAM p WITH ('stream' = 'more') AS SELECT COUNT(*) AS n FROM f GROUP BY TUMBLE(at, INTERVAL '1' MINUTE);"}
# The query, what the update replaces, and the rows of each key.
UPDATES = {
    "filter": (SESSION, {"v > 0": "v > 0 AND v < 9"}, 1),
    "column": (SESSION, {"v > 0": "w > 0"}, 1),
    "gap": (SESSION, {"'30' SECOND": "'25' MINUTE"}, 1),
    "delay": (SESSION, {"'5' SECOND": "'25' MINUTE", "COUNT(*)": "SUM(w)"}, 1),
    "input": (SESSION, SECOND_INPUT, 1),
    "hop": (HOP, {"v > 0": "w > 0"}, 2),
    "field": (ITEMS, {"b INT>": "b INT, c INT>", "i.a": "i.a, i.c"}, 1),
    "shorter": (OUTER, {"'15' MINUTE": "'1' MINUTE"}, 1),
    "longer": (OUTER, {"'15' MINUTE": "'35' MINUTE"}, 1),
    "over": (OVER, SECOND_INPUT, 1),
}


@pytest.mark.parametrize(("tasks", "is_killed"), [("1", False), ("1+2", False), ("1", True), ("1+2", True)])
def test_an_update_writes_each_result_once(own_cluster, tasks, is_killed):
    run = own_cluster.run

    def text(name, changes):
        sql = f"{TABLES}CREATE STREAM o WITH ('stream' = '{name}') AS {UPDATES[name][0]} -- more"
        for old, new in changes.items():
            sql = sql.replace(old, new)
        return sql

    def keys(name):
        return sorted(json.loads(line)["k"] for line in run("weir", "get", name).stdout.splitlines())

    def feed(first, end):
        run("weir", "put", "e", stdin=lines({"k": k, "v": 1, "w": 1, "items": [{"a": 1}], "ts": stamp(600 * k)} for k in range(first, end)))
        run("weir", "put", "t", stdin=lines([{"k": 0, "since": stamp(600 * (end - 1))}]))
        if first > 0:
            run("weir", "put", "f", stdin=lines([{"k": 0, "at": stamp(600 * end)}]))
        for name in UPDATES:
            wait_for(f"the rows of {name}", 90, lambda name=name: set(keys(name)) >= set(range(end - 5)))

    for name in ("e", "f", "t", "more", *UPDATES):
        own_cluster.create(name, 1)
    for name in UPDATES:
        run("weirctl", "sql", "create", name, "-", "--from", "trim-horizon", "--tasks", tasks, stdin=text(name, {}))
    feed(0, 20)
    if is_killed:
        own_cluster.local("kill", "analyst-1")
    with ThreadPoolExecutor(len(UPDATES)) as pool:  # each waits for a worker
        for result in pool.map(lambda name: run("weirctl", "sql", "update", name, "-", stdin=text(name, UPDATES[name][1])), UPDATES):
            assert "both versions" not in result.stderr and "drains" not in result.stderr, result.args
    if is_killed:
        own_cluster.local("start", "analyst-1")
    feed(20, 30)
    for command in ("term", "start"):
        own_cluster.local(command, "analyst-1")
    feed(30, 40)
    assert {name: [k for k in keys(name) if k < 34] for name in UPDATES} == {name: sorted([*range(34)] * rows) for name, (_, _, rows) in UPDATES.items()}
    assert "both versions" not in own_cluster.log("analyst-1")


def minutes(count, where="TRUE", more=""):
    return f"SELECT k, COUNT(*) AS n{more} FROM e WHERE {where} GROUP BY k, TUMBLE(ts, INTERVAL '{count}' MINUTE)"


OTHER_TIME = {"ts TIMESTAMP(3),": "us TIMESTAMP(3), ts AS us,"}
FIRST_WINDOW = "SELECT k, COUNT(*) AS n, TUMBLE_ROWTIME(ts, INTERVAL '1' MINUTE) AS at FROM e WHERE TRUE GROUP BY k, TUMBLE(ts, INTERVAL '1' MINUTE)"
# The query, and what the update replaces.
DRAINS = {
    "clock": (SESSION[:-1], OTHER_TIME),
    "minutes": (minutes(1), OTHER_TIME),
    "keys": (SESSION[:-1], {"BY k,": "BY k, w,"}),
    "kind": (minutes(1), {"TUMBLE": "SESSION"}),
    "united": (f"{minutes(1, 'w = 0')} UNION ALL {minutes(3, 'w = 1')}", {"'3'": "'2'"}),
    "chained": (f"SELECT k, SUM(n) AS n FROM ({FIRST_WINDOW}) GROUP BY k, TUMBLE(at, INTERVAL '3' MINUTE)", {"'3'": "'7'"}),
}


@pytest.mark.parametrize(("tasks", "is_killed"), [("1", False), ("1+2", False), ("1", True), ("1+2", True)])
def test_a_drain_counts_each_record_once(own_cluster, tasks, is_killed):
    c, rng = own_cluster, random.Random(f"{tasks}{is_killed}")
    names = list(DRAINS) if tasks == "1" else ["minutes", "united"]
    records = [{"k": rng.randrange(9), "v": 1, "w": rng.randrange(2), "ts": stamp(4 * i + rng.randrange(5)), "us": stamp(3 * i - 9000)} for i in range(600)]

    def text(name, changes):
        sql = f"""{EVENTS} CREATE STREAM o WITH ('stream' = '{name}') AS {DRAINS[name][0]};
            CREATE STREAM p WITH ('stream' = '{name}-beside') AS {minutes(60)};"""
        for old, new in changes.items():
            sql = sql.replace(old, new)
        return sql

    for name in ("e", *names, *(f"{name}-beside" for name in names)):
        c.create(name, 1)
    for name in names:
        c.run("weirctl", "sql", "create", name, "-", "--from", "trim-horizon", "--tasks", tasks, stdin=text(name, {}))
    if tasks != "1":
        wait_for("two compute tasks", 60, lambda: all(f"{name}, task {i} of 3" in c.log("analyst-1") for name in names for i in (2, 3)))
    c.run("weir", "put", "e", stdin=lines(records[:310]))
    wait_for("closed windows", 90, lambda: all(rows_of(c, name) for name in names))
    if is_killed:
        c.local("kill", "analyst-1")
    with ThreadPoolExecutor(len(names)) as pool:
        for result in pool.map(lambda name: c.run("weirctl", "sql", "update", name, "-", stdin=text(name, DRAINS[name][1])), names):
            assert "drains" in result.stderr and "both versions" not in result.stderr, result.args
    if is_killed:
        c.local("start", "analyst-1")
    wait_for("the drained rows", 90, lambda: sums_of(c, "minutes").total() >= 310)
    for command in ("kill", "start") if is_killed else ():
        c.local(command, "analyst-1")
    wait_for("the migrations", 90, lambda: all(re.search(f" {name}[:,].*the update keeps", c.log("analyst-1")) for name in names))
    c.run("weir", "put", "e", stdin=lines([*records[310:], {**records[0], "ts": stamp(90000), "us": stamp(90000)}]))
    for name in (*names, *(f"{name}-beside" for name in names)):
        wait_for(f"the rows of {name}", 90, lambda name=name: sums_of(c, name).total() >= len(records))
        assert sums_of(c, name) == Counter(record["k"] for record in records), name
    assert len(rows_of(c, "united-beside")) == 9, "an unchanged window was split"
    assert not [name for name in names if "both versions" in c.json("weirctl", "sql", "describe", name)["trouble"]]
    if tasks != "1":
        hours = itertools.count(30)

        def is_divided_again():
            at = stamp(3600 * next(hours))
            c.run("weir", "put", "e", stdin=lines([{**records[0], "ts": at, "us": at}]))
            return len(c.json("weirctl", "sql", "describe", "minutes")["tasks"]) == 3

        wait_for("two compute tasks", 60, is_divided_again)


@pytest.mark.parametrize("is_rollback", [False, True])
def test_a_further_update_repeats_no_drained_record(own_cluster, is_rollback):
    c = own_cluster
    first = f"{EVENTS} CREATE STREAM o WITH ('stream' = 'o') AS {minutes(1, 'v > 0')};"
    second = first.replace("ts TIMESTAMP(3),", "us TIMESTAMP(3), ts AS us,")

    def feed(seconds):
        c.run("weir", "put", "e", stdin=lines({"k": i, "v": 1, "w": 1, "ts": stamp(i), "us": stamp(i + 1)} for i in seconds))

    for name in "eo":
        c.create(name, 1)
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=first)
    feed(range(90))
    wait_for("a closed window", 60, lambda: rows_of(c, "o"))
    with ThreadPoolExecutor(1) as pool:
        update = pool.submit(c.run, "weirctl", "sql", "update", "a", "-", stdin=second)
        wait_for("the drain", 60, lambda: "draining the old version" in c.log("analyst-1"))
        if is_rollback:
            c.local("kill", "analyst-1")
        update.result()
    feed(range(90, 93))
    third = first if is_rollback else second.replace("v > 0", "w > 0")
    wait_for("the warning", 60, lambda: "drains" in c.run("weirctl", "sql", "update", "a", "-", "--dry-run", stdin=third).stderr)
    c.run("weirctl", "sql", "update", "a", "-", stdin=third)
    if is_rollback:
        c.local("start", "analyst-1")
    wait_for("both migrations", 60, lambda: c.log("analyst-1").count("the update keeps") >= 2 and describe(c)["state"] == "RUNNING")
    feed([*range(93, 130), 900])
    wait_for("the last window", 60, lambda: sums_of(c, "o").keys() >= set(range(130)))
    assert sums_of(c, "o") == Counter(range(130))


def test_short_windows_of_several_tasks_are_drained(own_cluster):
    c = own_cluster
    pump = "INSERT INTO o SELECT STREAM k, COUNT(*) FROM e WHERE v = %d GROUP BY k, STEP(e.ROWTIME BY INTERVAL '%d' SECOND);"
    sql = f"""CREATE INPUT e (k INTEGER MAPPING '$.k', v INTEGER MAPPING '$.v') FROM STREAM 'e' FORMAT JSON;
        CREATE STREAM o (k INTEGER, n BIGINT); CREATE OUTPUT FROM o TO STREAM 'o' FORMAT JSON;
        CREATE PUMP p AS {pump % (0, 1)} CREATE PUMP q AS {pump % (1, 9)}"""
    keys = []

    def feed():
        keys.append(len(keys))
        c.run("weir", "put", "e", stdin=lines({"k": keys[-1], "v": v} for v in (0, 1)))
        return describe(c)

    for name in "eo":
        c.create(name, 1)
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", "--tasks", "1+2", stdin=sql)
    wait_for("two compute tasks", 60, lambda: len(feed()["tasks"]) == 3 and rows_of(c, "o"))
    assert "drains" in c.run("weirctl", "sql", "update", "a", "-", stdin=sql.replace("'9'", "'7'")).stderr
    wait_for("the drain", 60, lambda: feed() and "draining the old" in c.log("analyst-1"))
    wait_for("two compute tasks", 60, lambda: len(feed()["tasks"]) == 3)
    wait_for("the last window", 60, lambda: sums_of(c, "o") >= Counter(keys * 2))
    assert sums_of(c, "o") == Counter(keys * 2)


def drain_to_other_time(cluster, sql):
    """Drains after the keys 0 to 89, one for each second. Returns the new text, and a function that puts further keys."""
    def feed(seconds):
        cluster.run("weir", "put", "e", stdin=lines({"k": i, "v": 1, "w": 1, "ts": stamp(i), "us": stamp(i)} for i in seconds))

    for name in "eo":
        cluster.create(name, 1)
    cluster.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", "--tasks", "1", stdin=sql)
    feed(range(90))
    wait_for("a closed window", 60, lambda: rows_of(cluster, "o"))
    sql = sql.replace("ts TIMESTAMP(3),", "us TIMESTAMP(3), ts AS us,")
    assert "drains" in cluster.run("weirctl", "sql", "update", "a", "-", stdin=sql).stderr
    wait_for("the drained rows", 60, lambda: 89 in sums_of(cluster, "o"))
    return sql, feed


def test_scaling_before_the_watermark_has_passed_the_drained_rows(own_cluster):
    c, seconds = own_cluster, itertools.count(90)
    table = EVENTS.replace("'5'", "'59'")
    _, feed = drain_to_other_time(c, f"{table} CREATE STREAM o WITH ('stream' = 'o') AS {minutes(2).replace('MINUTE', 'SECOND')};")
    c.run("weirctl", "sql", "scale", "a", "1+2")
    wait_for("two compute tasks", 60, lambda: len(describe(c)["tasks"]) == 3)
    feed(itertools.islice(seconds, 20))
    end = next(seconds)
    feed([end + 900])
    wait_for("the last window", 60, lambda: sums_of(c, "o").keys() >= set(range(end)))
    assert sums_of(c, "o") == Counter(range(end))


def test_updates_are_exact_again_once_the_drained_sessions_have_closed(own_cluster):
    c, seconds = own_cluster, itertools.count(90)
    sql, feed = drain_to_other_time(c, f"{EVENTS} CREATE STREAM o WITH ('stream' = 'o') AS {SESSION}")

    def drains(*options):
        return "drains" in c.run("weirctl", "sql", "update", "a", "-", *options, stdin=sql.replace("v > 0", "w > 0")).stderr

    wait_for("the warning", 60, lambda: drains("--dry-run"))
    wait_for("the end of the drain", 60, lambda: feed(itertools.islice(seconds, 10)) or not drains("--dry-run"))
    assert not drains()
    wait_for("both migrations", 60, lambda: c.log("analyst-1").count("the update keeps") >= 2)
    end = next(seconds)
    feed([end + 900])
    wait_for("the last session", 60, lambda: end - 1 in sums_of(c, "o"))
    assert sums_of(c, "o") == Counter(range(end))
    assert c.log("analyst-1").count("draining the old version") == 1


@pytest.mark.parametrize("is_swap", [True, False])
def test_an_output_takes_over_the_window_of_another(own_cluster, is_swap):
    """Each operator could keep its state."""
    c = own_cluster

    def text(**sources):
        outputs = "".join(f"CREATE STREAM {name} WITH ('stream' = '{name}') AS SELECT k, n FROM {source};" for name, source in sources.items())
        return f"""{EVENTS} CREATE TABLE x (k INT, n BIGINT); CREATE TABLE y (k INT, n BIGINT);
            INSERT INTO x {minutes(1)}; INSERT INTO y {SESSION.replace('30', '10')} {outputs}"""

    def feed(seconds):
        c.run("weir", "put", "e", stdin=lines({"k": i, "v": 1, "ts": stamp(i)} for i in seconds))

    for name in "eopq":
        c.create(name, 1)
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=text(o="x", p="x", q="y"))
    feed(range(100))
    wait_for("closed windows", 60, lambda: 59 in sums_of(c, "o") and 80 in sums_of(c, "q"))
    warnings = c.run("weirctl", "sql", "update", "a", "-", stdin=text(o="y", p="y", q="x") if is_swap else text(o="x", p="y", q="y")).stderr
    assert "drains" in warnings and "both versions" not in warnings
    wait_for("the migration", 60, lambda: "the update keeps" in c.log("analyst-1"))
    feed([*range(100, 130), 900])
    for name in "opq":
        wait_for(f"the rows of {name}", 60, lambda name=name: sums_of(c, name).keys() >= set(range(130)))
        assert sums_of(c, name) == Counter(range(130)), name


@pytest.mark.parametrize("has_totals", [False, True])
def test_an_output_starts_to_share_a_watermark(own_cluster, has_totals):
    """Totals must stay right, so beside them the watermark keeps its records."""
    c = own_cluster
    beside = f"SELECT k, SUM(n) AS n FROM ({minutes(1)}) GROUP BY k" if has_totals else minutes(1)
    sql = f"""{EVENTS}
        CREATE STREAM p WITH ('stream' = 'p') AS {beside}; CREATE STREAM o WITH ('stream' = 'o') AS %s;"""

    def feed(seconds):
        c.run("weir", "put", "e", stdin=lines({"k": i, "ts": stamp(i)} for i in seconds))

    for name in "eop":
        c.create(name, 1)
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql % "SELECT MIN(k) AS id, COUNT(*) AS n FROM e GROUP BY MONOTONIC(k)")
    feed(range(200))
    wait_for("closed windows", 60, lambda: 198 in sums_of(c, "o"))
    warnings = c.run("weirctl", "sql", "update", "a", "-", stdin=sql % minutes(2)).stderr
    assert "drains" in warnings and "both versions" not in warnings
    wait_for("the migration", 60, lambda: "the update keeps" in c.log("analyst-1"))
    feed([*range(200, 230), 900])
    wait_for("the last windows", 60, lambda: all(sums_of(c, name).keys() >= set(range(230)) for name in "op"))
    assert sums_of(c, "p") == Counter(range(230))
    assert sums_of(c, "o") == Counter(range(230))


def test_a_snapshot_that_is_lost_before_an_update_is_rebuilt(own_cluster):
    c = own_cluster
    sql = f"{EVENTS} CREATE STREAM o WITH ('stream' = 'o') AS {SESSION}"
    records = [{"k": i, "v": 1, "w": 1, "ts": stamp(i)} for i in (*range(90), 900)]
    for name in "eo":
        c.create(name, 1)
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql)
    c.run("weir", "put", "e", stdin=lines(records[:90]))
    wait_for("closed sessions", 60, lambda: 50 in sums_of(c, "o"))
    lose_snapshots(c)
    c.run("weirctl", "sql", "update", "a", "-", stdin=sql.replace("v > 0", "w > 0"))
    c.local("start", "analyst-1")
    wait_for("the loss", 60, lambda: "snapshot is lost" in c.log("analyst-1"))
    c.run("weir", "put", "e", stdin=lines(records[90:]))
    wait_for("the last session", 60, lambda: 89 in sums_of(c, "o"))
    assert sums_of(c, "o") == Counter(range(90))
    assert "both versions" not in c.log("analyst-1")


@pytest.mark.parametrize("new", ["k, COUNT(*) FROM e GROUP BY k, STEP(e.ROWTIME BY INTERVAL '1' SECOND)", "k, 1 FROM e"])
def test_a_union_without_snapshots_is_drained(own_cluster, new):
    c = own_cluster
    sql = """CREATE INPUT e (k INTEGER MAPPING '$.k') FROM STREAM 'e' FORMAT JSON;
        CREATE STREAM o (k INTEGER, n BIGINT); CREATE OUTPUT FROM o TO STREAM 'o' FORMAT JSON;
        CREATE PUMP p AS INSERT INTO o SELECT STREAM k, 0 FROM e;
        CREATE PUMP q AS INSERT INTO o SELECT STREAM %s;"""
    for name in "eo":
        c.create(name, 1)
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql % "k, COUNT(*) FROM e GROUP BY k, STEP(e.ROWTIME BY INTERVAL '25' SECOND)")
    c.run("weir", "put", "e", stdin=lines({"k": k} for k in range(9)))
    wait_for("the first rows", 60, lambda: (8, 0) in rows_of(c, "o"))
    assert "drains" in c.run("weirctl", "sql", "update", "a", "-", "--dry-run", stdin=sql % new).stderr
    c.run("weirctl", "sql", "update", "a", "-", stdin=sql % new)
    wait_for("the drain", 60, lambda: "draining the old version" in c.log("analyst-1"))
    c.run("weir", "put", "e", stdin=lines([{"k": 9}]))
    wait_for("the last rows", 60, lambda: {(9, 0), (9, 1)} <= set(rows_of(c, "o")))
    assert sorted(rows_of(c, "o")) == [(k, n) for k in range(10) for n in (0, 1)]


@pytest.mark.parametrize("is_by_shard", [False, True])
def test_a_monotonic_window_is_updated_after_a_crash(own_cluster, is_by_shard):
    c = own_cluster
    sql = """CREATE INPUT e (k INTEGER MAPPING '$.k', v INTEGER MAPPING '$.v') FROM STREAM 'e' FORMAT JSON;
        CREATE STREAM o (k INTEGER, n BIGINT); CREATE OUTPUT FROM o TO STREAM 'o' FORMAT JSON;
        CREATE PUMP p AS INSERT INTO o SELECT STREAM MIN(k), COUNT(*) FROM e WHERE v > 0 GROUP BY MONOTONIC(k);"""

    def feed(first, end):
        c.run("weir", "put", "e", stdin=lines({"k": k, "v": v} for k in range(first, end) for v in (1, 2)))
        wait_for("the windows", 60, lambda: end - 2 in dict(rows_of(c, "o")))

    for name in "eo":
        c.create(name, 1)
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql[:sql.index("MIN(k)")] + "k, v FROM e;" if is_by_shard else sql)
    if is_by_shard:  # it keeps the order of its first version
        c.run("weirctl", "sql", "update", "a", "-", stdin=sql)
    feed(0, 10)
    c.local("kill", "analyst-1")
    assert "both versions" not in c.run("weirctl", "sql", "update", "a", "-", stdin=sql.replace("v > 0", "v > 1")).stderr
    c.local("start", "analyst-1")
    wait_for("the new version", 60, lambda: c.json("weirctl", "sql", "describe", "a")["state"] == "RUNNING")
    feed(10, 20)
    assert rows_of(c, "o") == [(k, 2 if k < 9 else 1) for k in range(19)]


@pytest.mark.parametrize(("before", "after"), [(2, 1), (3, 5), (7, 4)])
def test_a_child_of_several_shards_gets_records_in_the_order_of_their_puts(cluster, before, after):
    name, count = f"sorted{before}", 9000
    cluster.create(name, before)
    with subprocess.Popen([f"{cluster.bin}/weir", "put", name, "--quiet", "--key-field", "id", "--gather", "20s"],
                          env=cluster.env, stdin=subprocess.PIPE, text=True) as producer:
        producer.stdin.write(lines({"id": i, "ts": stamp(i)} for i in range(count)))  # more than a pipe holds
        producer.stdin.flush()
        cluster.run("weirctl", "stream", "reshard", name, str(after))
    assert producer.returncode == 0
    shards = [[json.loads(line)["id"] for line in cluster.run("weir", "get", name, "--shard", str(i)).stdout.splitlines()]
              for i in range(len(cluster.shards(name)))]
    assert any(shards[before:])
    assert all(ids == sorted(ids) for ids in shards)
    windows = cluster.run("weir", "sql", "--until-now", "-c", f"""CREATE TABLE {name} (ts TIMESTAMP, WATERMARK FOR ts AS ts - INTERVAL '1' SECOND);
        SELECT COUNT(*) AS n FROM {name} GROUP BY TUMBLE(ts, INTERVAL '1' MINUTE)""").stdout
    assert [json.loads(line)["row"]["n"] for line in windows.splitlines()] == [60] * (count // 60)
