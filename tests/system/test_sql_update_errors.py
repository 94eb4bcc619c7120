"""Across an update, the outputs of error_stream get each error once, or the application waits for consent."""
import itertools
import os
import signal
import time
from collections import Counter

import pytest

from harness import wait_for, wait_until
from harness.sql import accept_repeats, checkpointed, delete_snapshots, describe, finish, lines, replace, rows_of, stamp, sums_of, wait_for_hold

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

EVENTS = "CREATE TABLE e (k INT, v INT, w INT, items ARRAY<ROW<a INT, b INT>>, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);"
REMOVED_INPUT = "CREATE TABLE g (k INT); CREATE STREAM u WITH ('stream' = 'u') AS SELECT k FROM g;"
ERRORS = "CREATE STREAM r WITH ('stream' = 'r') AS SELECT ERROR_NAME FROM error_stream;"
COUNTED_ERRORS = "CREATE STREAM c WITH ('stream' = 'c') AS SELECT ERROR_NAME, COUNT(*) AS n FROM error_stream GROUP BY ERROR_NAME;"


def minutes(count, where="TRUE", more=""):
    return f"SELECT k, COUNT(*) AS n{more} FROM e WHERE {where} GROUP BY k, TUMBLE(ts, INTERVAL '{count}' MINUTE)"


SHARED = f"""{EVENTS} CREATE TABLE x (k INT, n BIGINT); CREATE TABLE y (k INT, n BIGINT);
    INSERT INTO x {minutes(1)}; INSERT INTO y {minutes(1).replace('TUMBLE', 'SESSION')};
    CREATE STREAM p WITH ('stream' = 'p') AS SELECT k, SUM(n) AS n FROM y GROUP BY k;
    CREATE STREAM q WITH ('stream' = 'q') AS SELECT k, n FROM x;
    CREATE STREAM o WITH ('stream' = 'o') AS SELECT k, n FROM %s;"""

SORTED = """CREATE TABLE f (k INT, ts TIMESTAMP(3), us TIMESTAMP(3));
    CREATE STREAM s WITH ('stream' = 's') AS SELECT k FROM f ORDER BY %s WITHIN INTERVAL '20' SECOND;"""


def expect_no_report(cluster):
    assert "both versions" not in cluster.log("analyst-1") and "may lack" not in cluster.log("analyst-1")
    wait_for("its state", 60, lambda: describe(cluster)["state"] == "RUNNING")


def put_times(cluster, *rows):
    cluster.run("weir", "put", "f", stdin=lines({"k": k, "ts": stamp(ts), "us": stamp(us)} for k, ts, us in rows))


@pytest.mark.parametrize("removed", ["", REMOVED_INPUT], ids=["same", "removed"])
@pytest.mark.parametrize("keeps_state", [False, True], ids=["rebuilt", "kept"])
def test_an_update_without_a_drain_repeats_no_error(own_cluster, keeps_state, removed):
    c = own_cluster
    sql = SHARED + ERRORS + SORTED
    for name in "efgopqrsu":
        c.create(name, 1)
    c.run("weir", "put", "e", stdin=lines({"k": k, "ts": stamp(1)} for k in [0, "bad", 1]))
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql % ("x", "ts") + removed)
    wait_for("open windows", 60, lambda: checkpointed(c) == 3 and len(rows_of(c, "r")) == 1)
    sql = sql if keeps_state else sql.replace("'5' SECOND", "'6' SECOND")
    assert "may be late for the new one" in c.run("weirctl", "sql", "update", "a", "-", stdin=sql % ("y", "us")).stderr
    assert not finish(c, 2)
    assert rows_of(c, "r") == [("COERCION",)]
    expect_no_report(c)


@pytest.mark.parametrize(("drain", "counted", "removed"), [
    *itertools.product(["skipped", "unplanned"], ["", COUNTED_ERRORS], [""]), ("unplanned", "", REMOVED_INPUT),
], ids=["skipped", "skipped-counted", "unplanned", "unplanned-counted", "unplanned-removed"])
def test_a_buffered_row_that_becomes_late_beside_kept_state_is_an_error(own_cluster, drain, counted, removed):
    c, sql = own_cluster, SHARED + ERRORS + SORTED + counted
    earlier = [("COERCION",), ("LATE_ROW",)]

    if drain == "unplanned":  # running results are not drained
        sql = sql.replace("STREAM s WITH ('stream' = 's')", "VIEW v")
        sql += "CREATE STREAM s WITH ('stream' = 's') AS SELECT k, COUNT(*) AS n FROM v GROUP BY k;"
    for name in "cefgopqrsu":
        c.create(name, 1)
    put_times(c, (0, 0, 0), ("bad", 0, 0), (3, -100, -100), (1, 11, 100), (2, 12, 10))  # 3 is late in both versions, and 2 in the new one
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql % ("x", "ts") + removed)
    wait_for("buffered rows", 60, lambda: checkpointed(c) == 5 and rows_of(c, "r") == earlier)
    c.run("weirctl", "sql", "update", "a", "-", stdin=sql % ("y" if drain == "skipped" else "x", "us"))
    wait_for("the migration", 90, lambda: "the update keeps" in c.log("analyst-1"))
    put_times(c, (4, 900, 900), ("bad", 900, 900))
    wait_for("the last rows", 60, lambda: rows_of(c, "r")[-1] == ("COERCION",) and 1 in (row[0] for row in rows_of(c, "s")))
    if counted:
        wait_for("the last count", 60, lambda: ("COERCION", 2) in rows_of(c, "c"))
        assert rows_of(c, "c") == [("COERCION", 1), ("LATE_ROW", 1), ("LATE_ROW", 2), ("COERCION", 2)]
    assert rows_of(c, "r") == [*earlier, ("LATE_ROW",), ("COERCION",)]
    expect_no_report(c)


@pytest.mark.parametrize("way", ["in-order", "by-shard", "tasks"])
def test_errors_from_a_reference_table_are_known_at_an_update(own_cluster, tmp_path, way):
    c, path = own_cluster, tmp_path / "a.sql"
    lookup = f"""{SORTED.splitlines()[0]} {ERRORS} CREATE TABLE t (k INT, n INT) WITH ('path' = 't.csv', 'format' = 'csv');
        CREATE STREAM u WITH ('stream' = 'u') AS SELECT f.k, 1 / t.n AS n FROM f JOIN t ON f.k = t.k;"""
    sql = lookup + COUNTED_ERRORS + """CREATE VIEW v AS SELECT k FROM f ORDER BY %s WITHIN INTERVAL '20' SECOND;
        CREATE STREAM s WITH ('stream' = 's') AS SELECT k, COUNT(*) AS n FROM v GROUP BY k;"""

    def deploy(command, text, *options):
        path.write_text(text)
        c.run("weirctl", "sql", command, "a", str(path), *options)

    (tmp_path / "t.csv").write_text("1,0\n")
    for name in "cfrsu":
        c.create(name, 1)
    deploy("create", lookup if way == "by-shard" else sql % "ts", "--from", "trim-horizon", "--tasks", "1+1" if way == "tasks" else "1")
    if way == "by-shard":  # the update keeps that mode
        deploy("update", sql % "ts")
    wait_for("its tasks", 60, lambda: len(describe(c)["tasks"]) == 1 + (way == "tasks"))
    put_times(c, (0, 0, 0), (1, 11, 100), (2, 12, 10))
    wait_for("buffered rows", 60, lambda: checkpointed(c) == 3 and rows_of(c, "c"))
    deploy("update", sql % "us")
    wait_for("the new error", 90, lambda: ("LATE_ROW",) in rows_of(c, "r"))
    put_times(c, ("bad", 900, 900))
    wait_for("the last rows", 60, lambda: ("COERCION", 1) in rows_of(c, "c") and ("COERCION",) in rows_of(c, "r"))
    assert rows_of(c, "r") == [("DIVIDE_BY_ZERO",), ("LATE_ROW",), ("COERCION",)]
    assert dict(rows_of(c, "c")) == {"DIVIDE_BY_ZERO": 1, "LATE_ROW": 1, "COERCION": 1}
    expect_no_report(c)


DIVIDING = f"""{EVENTS} {ERRORS} {COUNTED_ERRORS}
    CREATE STREAM o WITH ('stream' = 'o') AS SELECT k, 1 / (COUNT(*) - 1) AS n FROM e GROUP BY k, SESSION(ts, INTERVAL '1' MINUTE);"""
COPIED = "CREATE STREAM p WITH ('stream' = 'p') AS SELECT k FROM e;"


def put_keys(cluster, *rows):
    cluster.run("weir", "put", "e", stdin=lines({"k": k, "ts": stamp(ts)} for k, ts in rows))


def begin_drain_with_an_error(c, sql):
    for name in "ceoprw":
        c.create(name, 1)
    put_keys(c, (0, 0), (0, 1), (1, 2), (2, 70), (0, 100), (0, 100))  # a key with one row fails: 1 at once, and 2 in the drain
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql.replace("SESSION", "TUMBLE"))
    wait_for("a closed window", 60, lambda: rows_of(c, "o") and rows_of(c, "c"))
    assert "drains" in c.run("weirctl", "sql", "update", "a", "-", stdin=sql).stderr


def drain_with_an_error(c, sql):
    begin_drain_with_an_error(c, sql)
    wait_for("the migration", 90, lambda: "the update keeps" in c.log("analyst-1"))


def crash_after_the_error(c):
    wait_for("the error", 60, lambda: ("DIVIDE_BY_ZERO", 2) in rows_of(c, "c"))
    put_keys(c, (5, 101), (5, 101))
    wait_for("a later checkpoint", 60, lambda: checkpointed(c) == 8)
    c.local("kill", "analyst-1")


@pytest.mark.parametrize("is_updated_again", [False, True])
def test_kept_state_counts_the_errors_of_a_drain(own_cluster, is_updated_again):
    c = own_cluster
    drain_with_an_error(c, DIVIDING)
    if is_updated_again:
        crash_after_the_error(c)
        c.run("weirctl", "sql", "update", "a", "-", stdin=DIVIDING + COPIED)
        c.local("start", "analyst-1")
        wait_for("the second migration", 90, lambda: c.log("analyst-1").count("the update keeps") > 1)
    put_keys(c, (3, 200), (4, 900), ("bad", 900))
    wait_for("the last rows", 60, lambda: ("COERCION", 1) in rows_of(c, "c") and ("COERCION",) in rows_of(c, "r"))
    assert rows_of(c, "c") == [*(("DIVIDE_BY_ZERO", n) for n in (1, 2, 3)), ("COERCION", 1)]
    assert rows_of(c, "r") == [("DIVIDE_BY_ZERO",)] * 3 + [("COERCION",)]
    expect_no_report(c)


STATELESS = EVENTS + ERRORS + COPIED


def restart_without_the_snapshot(c, cause):
    if cause == "lost":
        delete_snapshots(c)
    else:
        c.run("weirctl", "sql", "update", "a", "-", stdin=STATELESS)
    c.local("start", "analyst-1")
    put_keys(c, ("bad", 101))


@pytest.mark.parametrize("cause", ["lost", "dropped"])
def test_errors_that_are_written_need_no_snapshot(own_cluster, cause):
    c = own_cluster
    drain_with_an_error(c, DIVIDING)
    crash_after_the_error(c)
    restart_without_the_snapshot(c, cause)
    wait_for("the last error", 90, lambda: ("COERCION",) in rows_of(c, "r"))
    assert rows_of(c, "r") == [("DIVIDE_BY_ZERO",)] * 2 + [("COERCION",)]
    expect_no_report(c)


@pytest.mark.parametrize("cause", ["lost", "dropped"])
def test_an_error_that_waits_in_the_snapshot_is_not_given_up(own_cluster, cause):
    c = own_cluster
    begin_drain_with_an_error(c, DIVIDING)
    wait_until(lambda: c.log("analyst-1").partition("the update keeps")[2].count("resuming") > 1, 90, "it does not resume", every=0.001)
    os.kill(c.pid("analyst-1"), signal.SIGSTOP)  # usually before the new version has emitted the error
    c.local("kill", "analyst-1")
    restart_without_the_snapshot(c, cause)
    wait_for("a decision", 90, lambda: describe(c)["state"] == "BLOCKED" or ("COERCION",) in rows_of(c, "r"))
    if describe(c)["state"] == "BLOCKED":
        wait_for_hold(c, "snapshot" if cause == "lost" else "before it had finished its rebuild")
    else:
        assert rows_of(c, "r") == [("DIVIDE_BY_ZERO",)] * 2 + [("COERCION",)]


def window_of_errors(kind, seconds, count="COUNT(*)"):
    return f"""CREATE STREAM w WITH ('stream' = 'w') AS
        SELECT ERROR_NAME, {count} AS n FROM error_stream GROUP BY ERROR_NAME, {kind}(ROWTIME, INTERVAL '{seconds}' SECOND);"""


EACH_ERROR = "CREATE STREAM w WITH ('stream' = 'w') AS SELECT ERROR_NAME, 1 AS n FROM error_stream;"
ERROR_QUERIES = {
    "kept": (window_of_errors("TUMBLE", 1),) * 2,
    "rebuilt": (window_of_errors("TUMBLE", 1), window_of_errors("TUMBLE", 1, "COUNT(MESSAGE)")),
    "gap": (window_of_errors("SESSION", 1), window_of_errors("SESSION", 2)),
    "drained": (window_of_errors("TUMBLE", 1), window_of_errors("SESSION", 1)),
    "drained-counted": (window_of_errors("TUMBLE", 1) + COUNTED_ERRORS, window_of_errors("SESSION", 1) + COUNTED_ERRORS),
    "removed": (window_of_errors("TUMBLE", 1), EACH_ERROR),
    "plain": (EACH_ERROR,) * 2,
}
WATERMARKED = "CREATE TABLE f (k INT, ts TIMESTAMP(3), us TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);"
FAILING = WATERMARKED + """CREATE STREAM s WITH ('stream' = 's') AS
    SELECT k, 1 / (COUNT(*) - 1) AS n FROM f GROUP BY k, %s(ts, INTERVAL '%d' SECOND);"""
RUNNING = SORTED.splitlines()[0] + """CREATE VIEW v AS SELECT k FROM f ORDER BY %s WITHIN INTERVAL '20' SECOND;
    CREATE STREAM s WITH ('stream' = 's') AS SELECT k, COUNT(*) AS n FROM v GROUP BY k;"""
SINGLE_ROWS = [(1, 0, 0), (0, 1, 0), (0, 1, 0), (2, 61, 0), (0, 100, 0), (0, 100, 0)]
LATE_ROWS = [(0, 0, 0), (3, -100, -100), (1, 11, 100), (2, 12, 10)]
# The two versions, and records for which the old one raises this error once, and the update once more.
UPDATES = {
    "drain": (FAILING % ("TUMBLE", 60), FAILING % ("SESSION", 60), SINGLE_ROWS, "DIVIDE_BY_ZERO"),
    "stateless": (FAILING % ("TUMBLE", 60), WATERMARKED + "CREATE STREAM s WITH ('stream' = 's') AS SELECT k FROM f;",
                  SINGLE_ROWS, "DIVIDE_BY_ZERO"),
    "window": (FAILING % ("TUMBLE", 60), FAILING % ("TUMBLE", 10), SINGLE_ROWS, "DIVIDE_BY_ZERO"),
    "session": (FAILING % ("SESSION", 60), FAILING % ("SESSION", 10), SINGLE_ROWS, "DIVIDE_BY_ZERO"),
    "time": (RUNNING % "ts", RUNNING % "us", LATE_ROWS, "LATE_ROW"),
    "renamed": (RUNNING % "ts", (RUNNING % "us").replace(" v ", " renamed "), LATE_ROWS, "LATE_ROW"),
}


def start_with(c, sql, rows, errors):
    for name in "cefgoprsuw":
        c.create(name, 1)
    put_times(c, *rows)
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql)
    wait_for("the first errors", 60, lambda: checkpointed(c) == len(rows) and sums_of(c, "w") == Counter(errors))


def final_errors(c):
    """Adds a COERCION, which comes after all earlier errors."""
    put_times(c, ("bad", 0, 0))
    wait_for("the last error", 90, lambda: "COERCION" in sums_of(c, "w"))
    return sums_of(c, "w")


@pytest.mark.parametrize(("update", "query"), [
    *itertools.product(["drain", "window", "time"], ERROR_QUERIES), ("session", "plain"), ("session", "kept"), ("renamed", "plain"),
    ("stateless", "removed")])
def test_each_error_counts_once(own_cluster, update, query):
    c, (before, after, rows, name) = own_cluster, UPDATES[update]
    start_with(c, before + ERROR_QUERIES[query][0], rows, [name])
    replace(c, after + ERROR_QUERIES[query][1])
    assert final_errors(c) == {name: 2, "COERCION": 1}
    assert "counted" not in query or dict(rows_of(c, "c"))[name] == 2
    expect_no_report(c)


HOURLY = "CREATE STREAM p WITH ('stream' = 'p') AS SELECT %s AS n FROM %s GROUP BY %s, TUMBLE(ROWTIME, INTERVAL '1' HOUR);"
ALWAYS_FAILING = HOURLY % ("1 / (COUNT(*) - COUNT(MESSAGE))", "error_stream", "ERROR_NAME")


@pytest.mark.parametrize(("before", "after", "divisions"), [
    (ALWAYS_FAILING, ALWAYS_FAILING, 0), ("", "CREATE STREAM p WITH ('stream' = 'p') AS SELECT 1 / k AS n FROM f;", 1),
    (HOURLY % ("SUM(k)", "f", "k"), HOURLY % ("SUM(1 / k)", "f", "k"), 1),
], ids=["errors", "added", "refilled"])
def test_another_query_fails_while_event_time_moves(own_cluster, before, after, divisions):
    c = own_cluster
    wait_for("enough of this hour", 180, lambda: time.time() % 3600 < 3480)
    start_with(c, RUNNING % "ts" + EACH_ERROR + before, LATE_ROWS, ["LATE_ROW"])
    replace(c, RUNNING % "us" + EACH_ERROR + after)
    assert final_errors(c) == Counter(LATE_ROW=2, COERCION=1, DIVIDE_BY_ZERO=divisions)


INVERSES = "CREATE STREAM p WITH ('stream' = 'p') AS SELECT 1 / (k - 2) AS n FROM f;"
SHARED_INVERSES = """CREATE STREAM v (n INT); INSERT INTO v SELECT 1 / (k - 2) FROM f;
    CREATE STREAM p WITH ('stream' = 'p') AS SELECT n FROM v; CREATE STREAM u WITH ('stream' = 'u') AS SELECT n FROM v;"""


@pytest.mark.parametrize(("before", "after", "divisions"), [
    ("", INVERSES, 3), (INVERSES, INVERSES.replace("p", "u"), 3), (INVERSES, SHARED_INVERSES, 3),
    (INVERSES, INVERSES + INVERSES.replace("p", "u"), 4),
], ids=["added", "renamed", "shared", "second"])
def test_an_added_output_reports_its_errors_beside_a_shorter_window(own_cluster, before, after, divisions):
    c = own_cluster
    start_with(c, FAILING % ("TUMBLE", 60) + EACH_ERROR + before, SINGLE_ROWS, ["DIVIDE_BY_ZERO"] * (2 if before else 1))
    replace(c, FAILING % ("TUMBLE", 10) + EACH_ERROR + after)
    assert final_errors(c) == {"DIVIDE_BY_ZERO": divisions, "COERCION": 1}


def test_an_added_input_reports_its_errors_beside_a_shorter_window(own_cluster):
    c = own_cluster
    start_with(c, FAILING % ("TUMBLE", 60) + EACH_ERROR, SINGLE_ROWS, ["DIVIDE_BY_ZERO"])
    c.run("weir", "put", "g", stdin='{"k": \n{"k": 1}\n')
    put_times(c, (0, 100, 0))
    wait_for("a later checkpoint", 60, lambda: checkpointed(c) > len(SINGLE_ROWS))
    replace(c, FAILING % ("TUMBLE", 10) + EACH_ERROR + REMOVED_INPUT)
    assert final_errors(c) == {"DIVIDE_BY_ZERO": 2, "MALFORMED_RECORD": 1, "COERCION": 1}
    assert rows_of(c, "u") == [(1,)]


def test_a_drain_whose_errors_cannot_be_computed_waits(own_cluster, tmp_path):
    c, path = own_cluster, tmp_path / "a.sql"
    sql = DIVIDING + """CREATE TABLE t (k INT, name STRING) WITH ('path' = 't.csv', 'format' = 'csv');
        CREATE STREAM p WITH ('stream' = 'p') AS SELECT t.name FROM e JOIN t ON e.k = t.k;"""
    (tmp_path / "t.csv").write_text("".join(f"{k},{'x' * 1000}\n" for k in range(8000)))
    c.configure("analyst-1", "total-memory = 28MiB")  # for the table of one version
    for name in "ceopr":
        c.create(name, 1)
    put_keys(c, (1, 2), (0, 100))
    path.write_text(sql.replace("SESSION", "TUMBLE"))
    c.run("weirctl", "sql", "create", "a", str(path), "--from", "trim-horizon")
    wait_for("a closed window", 60, lambda: rows_of(c, "c"))
    path.write_text(sql)
    c.run("weirctl", "sql", "update", "a", str(path))
    wait_for_hold(c, "errors of the drain")
    c.run("weirctl", "sql", "update", "a", str(path), "--accept-repeats")
    put_keys(c, ("bad", 101))
    wait_for("the last error", 90, lambda: ("COERCION", 1) in rows_of(c, "c") and "may lack" in describe(c)["trouble"])


@pytest.mark.parametrize("held", [[], [(0, 121, 0)] * 2], ids=["empty", "open"])
def test_windows_that_failed_after_the_last_row_stay_closed(own_cluster, held):
    c, rows = own_cluster, [(0, -9, 0), (0, -9, 0), (1, 1, 0), (1, 119, 0), *held, (0, 170, 0)]
    start_with(c, FAILING % ("TUMBLE", 60) + EACH_ERROR, rows, ["DIVIDE_BY_ZERO"] * 2)
    replace(c, FAILING % ("TUMBLE", 10) + EACH_ERROR)
    assert final_errors(c) == {"DIVIDE_BY_ZERO": 2, "COERCION": 1}


def test_errors_beyond_the_limit_of_a_second_are_counted(own_cluster):
    c = own_cluster
    start_with(c, FAILING % ("TUMBLE", 60) + EACH_ERROR, [*((k, 1, 0) for k in range(1500)), (0, 50, 0)], [])
    time.sleep(1)
    replace(c, FAILING % ("TUMBLE", 10) + EACH_ERROR)
    assert final_errors(c) == {"DIVIDE_BY_ZERO": 1000 + 1, "COERCION": 1}


@pytest.mark.parametrize("tasks", ["1", "1+1"])
def test_a_shorter_window_without_snapshots_reports_its_error(own_cluster, tasks):
    def names():
        return Counter(row[2] for row in rows_of(c, "w"))

    c = own_cluster
    sql = """CREATE OUTPUT FROM error_stream TO STREAM 'w' FORMAT JSON;
        CREATE TABLE f (k INT, pt AS PROCTIME()); CREATE STREAM s WITH ('stream' = 's') AS
        SELECT k, 1 / (COUNT(*) - 1) AS n FROM f GROUP BY k, TUMBLE(pt, INTERVAL '%d' SECOND);"""
    for name in "fsw":
        c.create(name, 1)
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", "--tasks", tasks, stdin=sql % 50)
    wait_for("its tasks", 60, lambda: len(describe(c)["tasks"]) == sum(map(int, tasks.split("+"))))
    wait_for("the start of a window", 60, lambda: time.time() % 50 < 10)
    put_times(c, *((k, 0, 0) for k in range(8)))
    time.sleep(2)  # the new window ends before the old version's last error
    put_times(c, ("bad", 0, 0))
    wait_for("that error", 60, names)
    replace(c, sql % 1)
    wait_for("the errors", 60, lambda: names() == {"COERCION": 1, "DIVIDE_BY_ZERO": 8})


# The old version cannot run beside a new one that reads no sequence numbers.
NUMBERED = "CREATE STREAM u WITH ('stream' = 'u') AS SELECT SEQUENCE_NUMBER FROM f;"
DIVIDED = RUNNING.replace("FROM v", "FROM v WHERE 1 / k >= 0")
DRAINED = EVENTS + """CREATE STREAM o WITH ('stream' = 'o') AS
    SELECT k, COUNT(*) AS n FROM e GROUP BY k, %s(ts, INTERVAL '1' MINUTE);"""
# As UPDATES, but the new version raises the old one's error again.
DOUBTS = {
    "numbers": (RUNNING % "ts" + NUMBERED, RUNNING % "us", LATE_ROWS[:2], "LATE_ROW"),
    "drained": (RUNNING % "ts" + NUMBERED + DRAINED % "TUMBLE", RUNNING % "us" + DRAINED % "SESSION", LATE_ROWS[:2], "LATE_ROW"),
    "sorted": (DIVIDED % "ts", DIVIDED % "us", [(0, 0, 1), (1, 100, 100)], "DIVIDE_BY_ZERO"),
    "buffered": (DIVIDED % "ts", DIVIDED % "us", [(0, 0, 99), (1, 100, 100)], "DIVIDE_BY_ZERO"),
}


@pytest.mark.parametrize(("doubt", "way"), [*itertools.product(DOUBTS, ["consent"]), ("sorted", "rollback")])
def test_an_update_that_would_repeat_an_error_waits(own_cluster, doubt, way):
    c, (before, after, rows, name) = own_cluster, DOUBTS[doubt]
    start_with(c, before + EACH_ERROR, rows, [name])
    results = rows_of(c, "s")
    c.run("weirctl", "sql", "update", "a", "-", stdin=after + EACH_ERROR)
    wait_for_hold(c, "earlier errors")
    assert sums_of(c, "w") == {name: 1} and rows_of(c, "s") == results
    if way == "consent":
        accept_repeats(c, after + EACH_ERROR)
    else:
        replace(c, before + EACH_ERROR)
    put_times(c, (1, 900, 900))
    assert final_errors(c) == {name: 1 + (way == "consent"), "COERCION": 1}


@pytest.mark.parametrize(("before", "after", "rows", "name"), [
    (RUNNING % "ts" + NUMBERED, RUNNING % "us", [(0, 0, 0), (1, -100, 0)], "LATE_ROW"),
    (DIVIDED % "ts", RUNNING % "us", DOUBTS["buffered"][2], "DIVIDE_BY_ZERO"),
], ids=["numbers", "buffered"])
def test_an_update_that_ends_an_error_needs_no_consent(own_cluster, before, after, rows, name):
    c = own_cluster
    start_with(c, before + EACH_ERROR, rows, [name])
    replace(c, after + EACH_ERROR)
    assert final_errors(c) == {name: 1, "COERCION": 1}
    expect_no_report(c)
