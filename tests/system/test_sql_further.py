"""What follows a drain: further updates, and the counts."""
from collections import Counter

import pytest
from test_sql_closed import TABLES, describe, minutes, sums_of
from test_sql_failing import WINDOWS, beside, feed, start

from harness import wait_for

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)


def update(cluster, sql):
    """Returns its warnings, once the old version has stopped."""
    def starts():
        return cluster.log("analyst-1").count(": resuming")

    before = starts()
    warnings = cluster.run("weirctl", "sql", "update", "a", "-", stdin=sql).stderr
    wait_for("the new version", 90, lambda: starts() > before and describe(cluster)["state"] == "RUNNING")
    return warnings


def expect_each_once(cluster, names, end):
    feed(cluster, [end, 9000])
    for name in names:
        wait_for(f"the rows of {name}", 90, lambda name=name: sums_of(cluster, name).keys() >= set(range(end + 1)))
        assert sums_of(cluster, name) - Counter([9000]) == Counter(range(end + 1)), name
    assert "both versions" not in cluster.log("analyst-1")


def test_a_further_window_skips_the_drained_rows_of_a_shared_watermark(own_cluster):
    c = own_cluster
    sql = f"""{TABLES.splitlines()[0]} CREATE STREAM p WITH ('stream' = 'p') AS SELECT k, SUM(n) AS n FROM ({minutes(1)}) GROUP BY k;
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
    start(own_cluster, WINDOWS)
    assert "drains" in update(own_cluster, WINDOWS.replace("TUMBLE", "SESSION"))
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
    wait_for("the counts", 90, lambda: describe(c)["counts"]["read"] == 91)
    assert describe(c)["counts"]["rejected"] == 1


def test_keys_change_only_after_the_drained_windows_have_closed(own_cluster):
    c, seconds = own_cluster, iter(range(9000, 9000000, 600))
    sql = drain_by_key(c).replace("SELECT k,", "SELECT MIN(k) AS id,").replace("BY k,", "BY v,")

    def attempt(*options):
        return c.run("weirctl", "sql", "update", "a", "-", *options, stdin=sql, check=False)

    wait_for("the refusal", 60, lambda: "changes the keys" in attempt("--dry-run").stderr)
    assert attempt().returncode != 0
    wait_for("closed windows", 90, lambda: feed(c, [next(seconds)]) or "changes the keys" not in attempt("--dry-run").stderr)
    update(c, sql)
    feed(c, [9000000, 9009000])
    wait_for("the last window", 90, lambda: 9000000 in sums_of(c, "o"))
    assert {k: n for k, n in sums_of(c, "o").items() if k < 90} == Counter(range(90))
