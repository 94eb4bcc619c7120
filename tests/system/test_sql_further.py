"""What follows a drain: further updates, and the counts."""
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import wait_for
from harness.sql import (accept_repeats, checkpointed, describe, feed, health, lines, lose_snapshots, stamp, start, sums_of, update, wait_for_hold,
                         wait_for_migration)

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

EVENTS = "CREATE TABLE e (k INT, v INT, w INT, items ARRAY<ROW<a INT, b INT>>, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);"
SESSION = "SELECT k, COUNT(*) AS n FROM e WHERE v > 0 GROUP BY k, SESSION(ts, INTERVAL '30' SECOND);"
FIRST_WINDOW = "SELECT k, COUNT(*) AS n, TUMBLE_ROWTIME(ts, INTERVAL '1' MINUTE) AS at FROM e WHERE TRUE GROUP BY k, TUMBLE(ts, INTERVAL '1' MINUTE)"
OTHER_TIME = {"ts TIMESTAMP(3),": "us TIMESTAMP(3), ts AS us,"}


def minutes(count, where="TRUE", more=""):
    return f"SELECT k, COUNT(*) AS n{more} FROM e WHERE {where} GROUP BY k, TUMBLE(ts, INTERVAL '{count}' MINUTE)"


DRAINS = {
    "clock": (SESSION[:-1], OTHER_TIME),
    "minutes": (minutes(1), OTHER_TIME),
    "keys": (SESSION[:-1], {"BY k,": "BY k, w,"}),
    "kind": (minutes(1), {"TUMBLE": "SESSION"}),
    "united": (f"{minutes(1, 'w = 0')} UNION ALL {minutes(3, 'w = 1')}", {"'3'": "'2'"}),
    "chained": (f"SELECT k, SUM(n) AS n FROM ({FIRST_WINDOW}) GROUP BY k, TUMBLE(at, INTERVAL '3' MINUTE)", {"'3'": "'7'"}),
}
WINDOWS = f"{EVENTS} CREATE STREAM o WITH ('stream' = 'o') AS {minutes(1)};"


def beside(name):
    return f"CREATE STREAM {name} WITH ('stream' = '{name}') AS {minutes(1)};"


def expect_each_once(cluster, names, end):
    feed(cluster, [end, 9000])
    for name in names:
        wait_for(f"the rows of {name}", 90, lambda name=name: sums_of(cluster, name).keys() >= set(range(end + 1)))
        assert sums_of(cluster, name) - Counter([9000]) == Counter(range(end + 1)), name
    assert "both versions" not in cluster.log("analyst-1")


def test_a_further_window_skips_the_drained_rows_of_a_shared_watermark(own_cluster):
    c = own_cluster
    sql = f"""{EVENTS} CREATE STREAM p WITH ('stream' = 'p') AS SELECT k, SUM(n) AS n FROM ({minutes(1)}) GROUP BY k;
        CREATE STREAM o WITH ('stream' = 'o') AS %s;"""
    for name in "eop":
        c.create(name, 1)
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql % "SELECT MIN(k) AS id, COUNT(*) AS n FROM e GROUP BY MONOTONIC(k)")
    feed(c, range(200))
    wait_for("closed windows", 60, lambda: 198 in sums_of(c, "o"))
    for length in (2, 3):
        update(c, sql % minutes(length))
    expect_each_once(c, "op", 200)


def test_a_further_update_removes_a_drained_window(own_cluster):
    start(own_cluster, WINDOWS.replace(minutes(1), f"{minutes(1, 'k < 70')} UNION ALL {minutes(3, 'k >= 70')}"))
    drain(own_cluster, WINDOWS)
    update(own_cluster, WINDOWS.replace(minutes(1), "SELECT k, COUNT(*) OVER (PARTITION BY k ORDER BY ts) AS n FROM e"))
    expect_each_once(own_cluster, "o", 90)


def drain_by_key(cluster):
    """Returns the new text, whose two compute tasks have open drained windows."""
    sql = WINDOWS.replace(minutes(1), f"{minutes(1, 'k < 70')} UNION ALL {minutes(3, 'k >= 70')}") + beside("p")
    start(cluster, sql, "1+2")
    sql = sql.replace("'3'", "'2'")
    assert "drains" in update(cluster, sql)
    wait_for("the drained rows", 60, lambda: sums_of(cluster, "o").keys() >= set(range(70, 80)))
    assert len(describe(cluster)["tasks"]) == 3
    return sql


def test_compute_tasks_stay_for_a_further_update_that_keeps_no_state(own_cluster):
    update(own_cluster, drain_by_key(own_cluster).replace("'5' SECOND", "'6' SECOND").replace("MINUTE", "HOUR"))
    expect_each_once(own_cluster, "op", 90)


def test_the_errors_of_a_drain_count_once(own_cluster):
    c = own_cluster
    sql = WINDOWS.replace("COUNT(*)", "COUNT(*) / (MAX(k) - 70)")
    start(c, sql)
    assert "drains" in update(c, sql.replace("TUMBLE", "SESSION"))
    for command in ("kill", "start"):
        c.local(command, "analyst-1")
    feed(c, [9000])
    wait_for("the counts", 90, lambda: checkpointed(c) == 91)
    assert describe(c)["counts"]["rejected"] == 1


def drain(cluster, sql):
    offset = len(cluster.log("analyst-1"))
    assert "drains" in update(cluster, sql)
    wait_for_migration(cluster, offset, 1)


def restart_without_snapshots(cluster):
    lose_snapshots(cluster)
    cluster.local("start", "analyst-1")
    wait_for("the replay", 90, lambda: "replaying a drain" in cluster.log("analyst-1"))


@pytest.mark.parametrize("is_stopped", [False, True])
def test_keys_change_while_drained_windows_are_open(own_cluster, is_stopped):
    c = own_cluster
    sql = drain_by_key(c).replace("BY k,", "BY k + 0,").replace("SELECT k,", "SELECT MIN(k) AS id,")
    wait_for_migration(c, 0, 2)
    if is_stopped:
        c.run("weirctl", "sql", "stop", "a")
    c.run("weirctl", "sql", "update", "a", "-", stdin=sql)
    if is_stopped:
        c.run("weirctl", "sql", "start", "a")
    wait_for("the replay", 90, lambda: "replaying a drain" in c.log("analyst-1"))
    expect_each_once(c, "op", 90)


def test_compute_tasks_lose_their_snapshots_after_a_drain(own_cluster):
    drain_by_key(own_cluster)
    wait_for_migration(own_cluster, 0, 2)
    restart_without_snapshots(own_cluster)
    expect_each_once(own_cluster, "op", 90)


@pytest.mark.parametrize("drains", [1, 2])
def test_a_snapshot_is_lost_after_drains(own_cluster, drains):
    c, sql = own_cluster, WINDOWS + beside("p").replace(minutes(1), minutes(3))
    start(c, sql)
    for i in range(drains):
        drain(c, sql.replace("TUMBLE", "SESSION", i + 1))
        feed(c, [90 + i])
    restart_without_snapshots(c)
    expect_each_once(c, "op", 90 + drains)


@pytest.mark.parametrize("delays", [(40, 1), (5, 50), (40, 40, 1), (5, 5, 50)], ids=str)
def test_a_replay_restores_the_watermark_of_another_delay(own_cluster, delays):
    c, sql = own_cluster, WINDOWS.replace("'5' SECOND", "'%d' SECOND") + beside("p") + beside("q").replace(minutes(1), minutes(9))
    for name in "eopq":
        c.create(name, 1)
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", "--tasks", "1", stdin=sql % delays[0])
    end = 0
    for delay in delays[1:]:
        feed(c, [i ^ 3 for i in range(end, end + 128)])  # a delay of one second would make some late
        end += 128
        wait_for("the records", 60, lambda end=end: checkpointed(c) == end)
        (drain if end == 128 else update)(c, sql.replace("TUMBLE", "SESSION", 1) % delay)
    restart_without_snapshots(c)
    expect_each_once(c, "opq", end)


def test_too_many_drains_for_a_replay_need_consent_and_are_reported_across_restarts(own_cluster):
    c, names = own_cluster, "opqrs"
    sql = EVENTS + "".join(beside(name).replace(minutes(1), minutes(i + 1)) for i, name in enumerate(names))
    for name in "rs":
        c.create(name, 1)
    start(c, sql)
    for i in range(len(names)):
        sql = sql.replace("TUMBLE", "SESSION", 1)
        drain(c, sql)
        feed(c, [90 + i])
        wait_for("the record", 60, lambda i=i: checkpointed(c) == 91 + i)
    lose_snapshots(c)
    c.local("start", "analyst-1")
    wait_for_hold(c, "for lack of a snapshot")
    accept_repeats(c, sql)
    c.local("term", "analyst-1")
    reports = c.log("analyst-1").count("could not continue exactly")
    c.local("start", "analyst-1")
    wait_for("the next task's report", 60, lambda: c.log("analyst-1").count("could not continue exactly") > reports)
    wait_for("the finding", 120, lambda: "both versions" in health(c))
    feed(c, [9000])
    wait_for("every record", 90, lambda: sums_of(c, "o").keys() >= set(range(90)))


def window_starts(count, where="TRUE"):
    step = f"STEP(s.ROWTIME BY INTERVAL '{count}' MINUTE)"
    return f"SELECT {step} AS ROWTIME, k, COUNT(*) AS n FROM (SELECT ts AS ROWTIME, k, w FROM e) s WHERE {where} GROUP BY k, {step}"


BY_KEY = "SELECT MIN(k) AS id, COUNT(*) AS n FROM e GROUP BY MONOTONIC(k)"
REPLAYS = {
    **DRAINS,
    "join": ("SELECT x.k, 1 AS n FROM e x LEFT JOIN e y ON x.k = y.k + 10000 AND y.ts BETWEEN x.ts AND x.ts + INTERVAL '1' MINUTE", OTHER_TIME),
    "skips": (f"{BY_KEY}; CREATE STREAM p WITH ('stream' = 'p') AS SELECT k, SUM(n) AS n FROM ({minutes(1)}) GROUP BY k", {BY_KEY: minutes(2)}),
    "starts": (window_starts(4), {"'4'": "'3'"}),
    "united-starts": (f"{window_starts(1, 'w = 0')} UNION ALL {window_starts(4, 'w = 1')}", {"'4'": "'3'"}),
}


def test_each_kind_of_drain_is_replayed(own_cluster):
    c = own_cluster

    def text(name, changes):
        sql = f"{EVENTS} CREATE STREAM o WITH ('stream' = '{name}') AS {REPLAYS[name][0]};"
        for old, new in changes.items():
            sql = sql.replace(old, new)
        return sql

    def put(seconds):
        c.run("weir", "put", "e", stdin=lines({"k": i, "v": 1, "w": i % 2, "ts": stamp(i), "us": stamp(i + 1)} for i in seconds))

    def has_migrated(name):
        return c.log("analyst-1").partition(f" {name}: the update keeps")[2].count(f" {name}: restoring a snapshot") >= 2

    for name in ("e", "p", *REPLAYS):
        c.create(name, 1)
    put(range(250))
    for name in REPLAYS:
        c.run("weirctl", "sql", "create", name, "-", "--from", "trim-horizon", "--tasks", "1", stdin=text(name, {}))
    for name in REPLAYS:
        wait_for(f"the first rows of {name}", 90, lambda name=name: sums_of(c, name))
    with ThreadPoolExecutor(len(REPLAYS)) as pool:
        for result in pool.map(lambda name: c.run("weirctl", "sql", "update", name, "-", stdin=text(name, REPLAYS[name][1])), REPLAYS):
            assert "drains" in result.stderr and "both versions" not in result.stderr, result.args
    wait_for("the migrations", 90, lambda: all(map(has_migrated, REPLAYS)))
    put(range(250, 253))
    restart_without_snapshots(c)
    put([*range(253, 500), 9000, 9001, 18000, 18001, 27000])
    for name in REPLAYS:
        wait_for(f"the last rows of {name}", 90, lambda name=name: sums_of(c, name).keys() >= {498, 499})
    sums = {name: sums_of(c, name) for name in REPLAYS}
    assert not [(name, k, sums[name][k]) for name in REPLAYS for k in range(500) if sums[name][k] != 1]
    assert "both versions" not in c.log("analyst-1")


@pytest.mark.parametrize("length", [4, 5])  # with 5, the windows swap their lengths
def test_a_replay_hides_no_window_that_starts_before_the_last_row_of_the_old_version(own_cluster, length):
    def text(inner, outer):
        step = f"STEP(s.ROWTIME BY INTERVAL '{outer}' MINUTE)"
        return WINDOWS.replace(minutes(1), f"SELECT {step} AS ROWTIME, k, SUM(n) AS n FROM ({minutes(inner)}) s GROUP BY k, {step}")

    c = own_cluster
    for name in "eo":
        c.create(name, 1)
    feed(c, range(370))
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", "--tasks", "1", stdin=text(5, 1))
    wait_for("closed windows", 60, lambda: sums_of(c, "o"))
    drain(c, text(1, length))
    restart_without_snapshots(c)
    feed(c, [*range(370, 700), 9000])
    wait_for("the last window", 60, lambda: 699 in sums_of(c, "o"))
    assert sums_of(c, "o") == Counter(range(700))


def test_the_windows_of_a_union_swap_their_lengths(own_cluster):
    sql = WINDOWS.replace(minutes(1), f"{minutes('%d', 'k < 60')} UNION ALL {minutes('%d', 'k >= 60')}")
    start(own_cluster, sql % (1, 3))
    drain(own_cluster, sql % (3, 1))
    expect_each_once(own_cluster, "o", 90)


def test_keys_change_after_a_drain_in_which_a_compute_task_had_no_records(own_cluster):
    c, window = own_cluster, "SELECT k, COUNT(*) AS n FROM e WHERE {} GROUP BY k, TUMBLE(pt, INTERVAL {})"
    sql = f"""CREATE TABLE e (k INT, pt AS PROCTIME());
        CREATE STREAM o WITH ('stream' = 'o') AS {window.format("k < 0", "'10' MINUTE")} UNION ALL {window.format("k >= 0", "%s")};"""
    for name in "eo":
        c.create(name, 1)
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", "--tasks", "1+2", stdin=sql % "'60' MINUTE")
    wait_for("its tasks", 60, lambda: len(describe(c)["tasks"]) == 3)
    feed(c, [0])
    wait_for("the record", 60, lambda: checkpointed(c) == 1)
    drain(c, sql % "'40' MINUTE")
    update(c, sql.replace("BY k,", "BY k + 0,").replace("SELECT k,", "SELECT MIN(k) AS id,") % "'1' SECOND")
    expect_each_once(c, "o", 1)
