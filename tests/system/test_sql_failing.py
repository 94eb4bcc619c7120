"""An update of an application that fails, or has crashed, repeats no result."""
import itertools
import os
import signal
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError

from harness import wait_for, wait_until
from harness.base import FAKETIME
from harness.sql import accept_repeats, describe, feed, finish, health, lines, lose_snapshots, rows_of, stamp, start, sums_of, wait_for_hold

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

EVENTS = "CREATE TABLE e (k INT, v INT, w INT, items ARRAY<ROW<a INT, b INT>>, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);"


def minutes(count, where="TRUE", more=""):
    return f"SELECT k, COUNT(*) AS n{more} FROM e WHERE {where} GROUP BY k, TUMBLE(ts, INTERVAL '{count}' MINUTE)"


WINDOWS = f"{EVENTS} CREATE STREAM o WITH ('stream' = 'o') AS {minutes(1)};"
SESSIONS = WINDOWS.replace("TUMBLE", "SESSION")


def beside(name):
    return f"CREATE STREAM {name} WITH ('stream' = '{name}') AS {minutes(1)};"


@pytest.mark.parametrize("tasks", ["1", "1+2"])
def test_an_update_removes_a_missing_output(own_cluster, tasks):
    c = own_cluster
    start(c, WINDOWS + beside("p"), tasks)
    c.run("weirctl", "stream", "delete", "p")
    feed(c, range(90, 200))
    wait_for("the failure", 90, lambda: describe(c)["state"] == "BLOCKED")
    c.run("weirctl", "sql", "update", "a", "-", stdin=SESSIONS)
    assert not finish(c, 200)
    assert "both versions" not in c.log("analyst-1")


def crash_beyond_the_checkpoint(c):
    start(c, WINDOWS + beside("p"))
    for command in ("term", "start"):  # stores a checkpoint
        c.local(command, "analyst-1")
    feed(c, range(90, 130))
    wait_for("the second window", 60, lambda: 119 in sums_of(c, "o"))
    c.local("kill", "analyst-1")


@pytest.mark.parametrize("way", ["repair", "consent", "expiry"])
def test_an_update_waits_for_a_version_that_cannot_recover(own_cluster, monkeypatch, way):
    c, sql = own_cluster, SESSIONS + beside("q")
    crash_beyond_the_checkpoint(c)
    c.run("weirctl", "stream", "delete", "p")
    c.run("weirctl", "sql", "update", "a", "-", stdin=sql)
    c.local("start", "analyst-1")
    wait_for_hold(c, "the old version fails")
    assert sums_of(c, "o") == Counter(range(120))
    if way == "repair":
        wait_for("the finding", 120, lambda: "--accept-repeats" in health(c))
        c.create("p", 1)
    elif way == "consent":
        accept_repeats(c, sql)
    else:
        c.local("down")
        for name, value in {"LD_PRELOAD": FAKETIME, "FAKETIME": "+13h",
                            "FAKETIME_DONT_FAKE_MONOTONIC": "1", "FAKETIME_FORCE_MONOTONIC_FIX": "0"}.items():
            monkeypatch.setenv(name, value)
        c.local("up", "--bin", c.bin)
        c.load_env()
    assert finish(c, 130) <= Counter(() if way == "repair" else range(60, 120))
    assert ("both versions" in c.log("analyst-1")) == (way != "repair")


@pytest.mark.parametrize("texts", [[WINDOWS.replace("STREAM o", "STREAM renamed")], [SESSIONS, WINDOWS]], ids=["rename", "rollback"])
def test_an_output_gets_new_marks_after_a_crash(own_cluster, texts):
    c = own_cluster
    crash_beyond_the_checkpoint(c)
    for sql in texts:
        c.run("weirctl", "sql", "update", "a", "-", stdin=sql + beside("p"))
    c.local("start", "analyst-1")
    feed(c, [130, 9000])
    wait_for("the last rows", 60, lambda: 130 in sums_of(c, "o"))
    assert sums_of(c, "o") == Counter(range(131))


@pytest.mark.parametrize("event", ["crash", "scale"])
def test_the_recovery_of_a_rollback_is_interrupted(own_cluster, event):
    c = own_cluster
    crash_beyond_the_checkpoint(c)
    for sql in SESSIONS, WINDOWS:
        c.run("weirctl", "sql", "update", "a", "-", stdin=sql + beside("p"))
    c.run("weirctl", "stream", "delete", "p")
    c.local("start", "analyst-1")
    wait_for_hold(c, "the old version fails")
    c.local("kill", "analyst-1")
    c.create("p", 1)
    if event == "scale":
        c.run("weirctl", "sql", "scale", "a", "1+2")
    c.local("start", "analyst-1")
    feed(c, [130, 9000])
    wait_for("the last rows", 90, lambda: sums_of(c, "o").keys() >= set(range(131)))
    assert sums_of(c, "o") == Counter(range(131))
    wait_for("its tasks", 60, lambda: len(describe(c)["tasks"]) == (3 if event == "scale" else 1))


@pytest.mark.parametrize("cause", ["snapshot", "former compute tasks"])
def test_an_update_of_compute_tasks_waits(own_cluster, cause):
    c, union = own_cluster, WINDOWS.replace(minutes(1), f"{minutes(1, 'k < 70')} UNION ALL {minutes('%d', 'k >= 70')}")
    start(c, union % 3 + beside("p"), "1+2")
    if cause == "snapshot":
        sql = union % 2 + beside("p")
        c.run("weirctl", "sql", "stop", "a")
        lose_snapshots(c)
        c.local("start", "analyst-1")
    else:
        sql = SESSIONS + beside("q")
        c.run("weirctl", "stream", "delete", "p")
        feed(c, range(90, 200))
        wait_for("the failure", 90, lambda: describe(c)["state"] == "BLOCKED")
    c.run("weirctl", "sql", "update", "a", "-", stdin=sql)
    c.run("weirctl", "sql", "start", "a")
    wait_for_hold(c, cause)
    assert max(sums_of(c, "o").values()) == 1
    accept_repeats(c, sql)
    feed(c, [9000])
    wait_for("every record", 90, lambda: sums_of(c, "o").keys() >= set(range(90)))


SHARED = f"""{EVENTS} CREATE TABLE x (k INT, n BIGINT); CREATE TABLE y (k INT, n BIGINT);
    INSERT INTO x {minutes(1)}; INSERT INTO y {minutes(1).replace('TUMBLE', 'SESSION')};
    CREATE STREAM p WITH ('stream' = 'p') AS SELECT k, SUM(n) AS n FROM y GROUP BY k;
    CREATE STREAM q WITH ('stream' = 'q') AS SELECT k, n FROM x;
    CREATE STREAM o WITH ('stream' = 'o') AS SELECT k, n FROM %s;"""


def update_by_api(admin, sql):
    admin.client("kinesisanalytics").update_application(ApplicationName="a", CurrentApplicationVersionId=1,
                                                        ApplicationUpdate={"ApplicationCodeUpdate": sql})


def test_an_update_before_the_first_result_needs_no_consent(own_cluster, own_admin):
    c = own_cluster
    for name in "eopq":
        c.create(name, 1)
    feed(c, range(30))
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=SHARED % "x")
    wait_for("open windows", 60, lambda: sum(task["records"] for task in describe(c)["tasks"]) == 30)
    update_by_api(own_admin, SHARED % "y")
    assert not finish(c, 30)
    assert "both versions" not in c.log("analyst-1")


def test_rows_of_other_outputs_need_no_consent(own_cluster):
    c, sql = own_cluster, SHARED + "CREATE STREAM r WITH ('stream' = 'r') AS SELECT k, 1 AS n FROM e;"
    for name in "eopqr":
        c.create(name, 1)
    feed(c, range(30))
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql % "x")
    wait_for("their rows", 60, lambda: len(rows_of(c, "r")) == 30)
    c.run("weirctl", "sql", "update", "a", "-", stdin=sql % "y")
    assert not finish(c, 30)
    assert max(sums_of(c, "r").values()) == 1 and "both versions" not in c.log("analyst-1")


ERRORS = "CREATE STREAM r WITH ('stream' = 'r') AS SELECT ERROR_NAME FROM error_stream;"
ARRIVALS = """CREATE TABLE e (k INT, ts TIMESTAMP(3), pt AS PROCTIME());
    CREATE STREAM o WITH ('stream' = 'o') AS SELECT k, COUNT(*) AS n FROM e GROUP BY k, TUMBLE(pt, INTERVAL '%s' SECOND);"""
ROWS = "CREATE STREAM r WITH ('stream' = 'r') AS SELECT k FROM e;"
RENAME = ("STREAM r ", "STREAM renamed ")
# An update that rewinds for `o`, another output, and the change that gives this one new marks.
REWINDS = {
    "short": (ARRIVALS % 50, ARRIVALS % 7, ROWS, RENAME),
    "stateless": (ARRIVALS % 50, ARRIVALS.partition("COUNT")[0] + "1 AS n FROM e;", ROWS, RENAME),
    "errors": (SHARED % "x", SHARED % "y", ERRORS, RENAME),
    "time": (ARRIVALS % 600, ARRIVALS % 180, ROWS.replace("k FROM", "ts AS ROWTIME, k FROM"), ("ts AS", "ts - INTERVAL '1' HOUR AS")),
}


@pytest.mark.parametrize("case", REWINDS)
def test_a_rewind_repeats_no_row_of_another_output(own_cluster, case):
    c, (before, after, other, change) = own_cluster, REWINDS[case]

    def pass_row(k):  # and an error
        c.run("weir", "put", "e", stdin=lines({"k": key, "ts": stamp(k)} for key in (k, "bad")))
        wait_for("the row", 60, lambda: describe(c)["counts"]["read"] >= 2 * k and len(rows_of(c, "r")) >= k)

    for name in "eopqr":
        c.create(name, 1)
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=before + other)
    pass_row(1)
    c.local("term", "analyst-1")
    c.run("weirctl", "sql", "update", "a", "-", stdin=after + other.replace(*change))
    c.local("start", "analyst-1")
    pass_row(2)
    assert len(rows_of(c, "r")) == 2
    if case in ("short", "stateless"):
        wait_for("each record", 60, lambda: sums_of(c, "o").keys() == {1, 2})


def test_shared_windows_that_have_closed_need_no_consent(own_cluster):
    c, window = own_cluster, "SELECT k, COUNT(*) AS n FROM e GROUP BY k, TUMBLE(pt, INTERVAL '%d' SECOND)"
    sql = f"""CREATE TABLE e (k INT, pt AS PROCTIME()); CREATE TABLE y (k INT, n BIGINT); INSERT INTO y {window % 2};
        CREATE STREAM p WITH ('stream' = 'p') AS SELECT k, SUM(n) AS n FROM y GROUP BY k;
        CREATE STREAM o WITH ('stream' = 'o') AS {window % 1} HAVING k < 0 UNION ALL %s;"""
    for name in "eop":
        c.create(name, 1)
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql % (window % 3))
    feed(c, range(30))
    wait_for("the rows", 60, lambda: len(rows_of(c, "o")) == 30)
    time.sleep(12)  # longer than all windows of both versions
    c.run("weirctl", "sql", "update", "a", "-", stdin=sql % "SELECT k, n FROM y")
    assert finish(c, 30) <= Counter([9000])
    assert "both versions" not in c.log("analyst-1")


@pytest.mark.parametrize("sql", [WINDOWS.replace("STREAM o", "STREAM renamed"), SESSIONS], ids=["rename", "drain"])
def test_a_version_that_wrote_no_affected_row_beyond_its_checkpoint_need_not_recover(own_cluster, sql):
    c, other = own_cluster, "CREATE STREAM r WITH ('stream' = 'r') AS SELECT k, 1 AS n FROM e;"
    c.create("r", 1)
    start(c, WINDOWS + other + beside("p"))
    time.sleep(5)  # longer than the margin for the brokers' clocks
    for command in ("term", "start"):  # stores a checkpoint
        c.local(command, "analyst-1")
    feed(c, [90])
    wait_for("the unaffected row", 60, lambda: 90 in sums_of(c, "r"))
    c.local("kill", "analyst-1")
    c.run("weirctl", "stream", "delete", "p")
    c.run("weirctl", "sql", "update", "a", "-", stdin=sql + other + beside("q"))
    c.local("start", "analyst-1")
    assert not finish(c, 91)
    wait_for("the last unaffected row", 60, lambda: 9000 in sums_of(c, "r"))
    assert sums_of(c, "r") == Counter([*range(92), 9000])
    assert "both versions" not in c.log("analyst-1")


def test_one_filter_in_two_branches_leaves_their_windows_whole(own_cluster):
    c = own_cluster
    sql = f"""{EVENTS}
        CREATE STREAM o WITH ('stream' = 'o') AS {minutes(1, 'k < 70 @')} UNION ALL {minutes(3, 'k >= 70 @')};
        CREATE STREAM p WITH ('stream' = 'p') AS SELECT k, SUM(n) AS n FROM o GROUP BY k;"""
    start(c, sql.replace("@", ""))
    assert "warning" not in c.run("weirctl", "sql", "update", "a", "-", stdin=sql.replace("@", "AND k <> 500")).stderr
    assert not finish(c, 90)


def test_apply_changes_nothing_if_an_update_could_repeat_results(own_cluster, tmp_path):
    c = own_cluster
    start(c, SHARED % "x")
    (tmp_path / "a.sql").write_text(SHARED % "y")
    (file := tmp_path / "weir.yaml").write_text("queues: [earlier]\nsql: {a: {file: a.sql}}")
    assert "needs --accept-repeats" in c.run("weirctl", "plan", file, check=False).stdout
    assert "needs --accept-repeats" in c.run("weirctl", "apply", file, check=False).stderr
    assert "earlier" not in c.run("weirctl", "queue", "list").stdout
    c.run("weirctl", "apply", file, "--accept-repeats")
    assert describe(c)["version"] == 2


def test_an_output_cannot_adopt_a_window_that_must_stay_full(own_cluster, own_admin):
    c, sql = own_cluster, SHARED
    start(c, sql % "x")
    assert "--accept-repeats" in c.run("weirctl", "sql", "update", "a", "-", stdin=sql % "y", check=False).stderr
    with pytest.raises(ClientError, match=r"InvalidArgumentException.*write it to a new stream"):
        update_by_api(own_admin, sql % "y")
    assert describe(c)["version"] == 1
    c.run("weirctl", "sql", "stop", "a")
    c.run("weirctl", "sql", "update", "a", "-", stdin=sql % "y")
    c.run("weirctl", "sql", "start", "a")
    wait_for_hold(c, "shares state")
    c.run("weirctl", "sql", "update", "a", "-", stdin=sql % "x")
    feed(c, [9000])
    wait_for("the last rows", 60, lambda: 89 in sums_of(c, "o"))
    assert sums_of(c, "o") == Counter(range(90))


def test_a_version_that_cannot_start_drains_nothing(own_cluster):
    c = own_cluster
    start(c, WINDOWS)
    c.local("term", "analyst-1")
    c.run("weirctl", "sql", "update", "a", "-", stdin=SESSIONS + beside("p"))
    c.run("weirctl", "stream", "delete", "p")
    c.local("start", "analyst-1")
    wait_for("the failure", 60, lambda: describe(c)["state"] == "BLOCKED")
    assert sums_of(c, "o") == Counter(range(60))
    c.run("weirctl", "sql", "update", "a", "-", stdin=SESSIONS)
    assert not finish(c, 90)


@pytest.mark.parametrize("loses", [False, True])
def test_an_output_gains_or_loses_state_after_a_crash_by_shard(own_cluster, loses):
    c, keys = own_cluster, itertools.count()
    sql = """CREATE INPUT e (k INTEGER MAPPING '$.k') FROM STREAM 'e' FORMAT JSON;
        CREATE STREAM o (k INTEGER, n BIGINT); CREATE OUTPUT FROM o TO STREAM 'o' FORMAT JSON;
        CREATE PUMP p AS INSERT INTO o SELECT STREAM k, %s FROM e;"""

    def pass_row():
        key = next(keys)
        feed(c, [key])
        wait_for("the row", 60, lambda: key in sums_of(c, "o"))

    for name in "eo":
        c.create(name, 1)
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql % "1")
    over = "COUNT(*) OVER (PARTITION BY k RANGE INTERVAL '1' SECOND PRECEDING)"
    if loses:  # it keeps the order of its first version
        c.run("weirctl", "sql", "update", "a", "-", stdin=sql % over)
    pass_row()
    for command in ("term", "start"):  # stores a checkpoint
        c.local(command, "analyst-1")
    for _ in range(5):
        pass_row()
    c.local("kill", "analyst-1")
    c.run("weirctl", "sql", "update", "a", "-", stdin=sql % ("1" if loses else over))
    c.local("start", "analyst-1")
    wait_for("the new version", 60, lambda: describe(c)["state"] == "RUNNING")
    pass_row()
    assert sums_of(c, "o") == Counter(range(7))


@pytest.mark.parametrize("stop, tasks, order", [("kill", "1", "ts, k"), ("term", "2", "ts, k"), ("kill", "2", "ts WITHIN INTERVAL '20' SECOND")])
def test_rows_by_shard_begin_to_wait_for_a_sort(own_cluster, stop, tasks, order):
    c = own_cluster
    watermark = "" if "WITHIN" in order else ", WATERMARK FOR ts AS ts - INTERVAL '20' SECOND"
    sql = f"CREATE TABLE e (k INT, ts TIMESTAMP(3){watermark}); CREATE STREAM o WITH ('stream' = 'o') AS SELECT k, ts FROM e %s;"

    def written():
        return sorted(row[0] for row in rows_of(c, "o") if row[0] < 9000)

    c.create("e", 2)
    c.create("o", 1)
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", "--tasks", tasks, stdin=sql % "")
    wait_for("its tasks", 60, lambda: len(describe(c)["tasks"]) == int(tasks))
    feed(c, range(10))
    wait_for("the first rows", 60, lambda: len(written()) == 10)
    c.local(stop, "analyst-1")
    feed(c, range(10, 15))
    c.run("weirctl", "sql", "update", "a", "-", stdin=sql % f"ORDER BY {order}")
    c.local("start", "analyst-1")
    wait_for("the migration", 60, lambda: "the update keeps" in c.log("analyst-1"))
    feed(c, [15])
    feed(c, range(9000, 9020))
    wait_for("the last rows", 60, lambda: 15 in written())
    assert written() == list(range(16))


@pytest.mark.parametrize("tasks", ["1", "2"])
def test_a_crash_before_the_first_checkpoint(own_cluster, tasks):
    c = own_cluster
    sql = "CREATE TABLE e (k INT, ts TIMESTAMP(3)); CREATE STREAM o WITH ('stream' = 'o') AS SELECT k, 1 AS n FROM e %s;"
    c.create("e", 2)
    c.create("o", 1)
    feed(c, range(10))
    with ThreadPoolExecutor(1) as pool:
        pool.submit(c.run, "weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", "--tasks", tasks, stdin=sql % "")
        wait_until(lambda: rows_of(c, "o"), 60, "no row is written", every=0.001)
        os.kill(c.pid("analyst-1"), signal.SIGSTOP)  # the next heartbeat would store a checkpoint
    c.local("kill", "analyst-1")
    c.run("weirctl", "sql", "update", "a", "-", stdin=sql % "ORDER BY ts WITHIN INTERVAL '20' SECOND")
    c.local("start", "analyst-1")
    wait_for("the new version", 60, lambda: describe(c)["counts"]["read"] >= 10)
    feed(c, [10])
    feed(c, [9000])
    wait_for("the last row", 60, lambda: 10 in sums_of(c, "o"))
    assert sorted(k for k, _ in rows_of(c, "o") if k < 9000) == list(range(11))


def test_rows_begin_to_wait_for_a_temporal_join(own_cluster):
    c = own_cluster
    time = "ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '20' SECOND"
    sql = f"CREATE TABLE e (k INT, {time}); CREATE STREAM o WITH ('stream' = 'o') AS SELECT e.k, %s;"
    table = f"CREATE TABLE r (k INT, n INT, {time}, PRIMARY KEY (k) NOT ENFORCED);"
    for name in "ero":
        c.create(name, 1)
    c.run("weir", "put", "r", stdin=lines({"k": k, "n": 1, "ts": stamp(0)} for k in range(91)))
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql % "1 AS n FROM e")
    feed(c, range(90))
    wait_for("the first rows", 60, lambda: len(rows_of(c, "o")) == 90)
    c.run("weirctl", "sql", "update", "a", "-", stdin=table + sql % "n FROM e JOIN r FOR SYSTEM_TIME AS OF e.ts ON e.k = r.k")
    c.run("weir", "put", "r", stdin=lines([{"k": -1, "n": 1, "ts": stamp(9000)}]))
    assert not finish(c, 90)


def test_a_drain_keeps_the_versions_of_a_table(own_cluster):
    c = own_cluster
    time = "ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' MINUTE"
    sql = f"CREATE TABLE e (k INT, {time}); CREATE STREAM o WITH ('stream' = 'o') AS SELECT e.k, %s;"
    table = f"CREATE TABLE r (k INT, n INT, {time}, PRIMARY KEY (k) NOT ENFORCED);"
    for name in "ero":
        c.create(name, 1)
    c.run("weir", "put", "r", stdin=lines([{"k": 50, "n": 1, "ts": stamp(0)}, {"k": 50, "n": 2, "ts": stamp(100)}]))
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql % "1 AS n FROM e")
    feed(c, [*range(50), 300])
    wait_for("the first rows", 60, lambda: len(rows_of(c, "o")) == 51)
    c.run("weirctl", "sql", "update", "a", "-", stdin=table + sql % "n FROM e JOIN r FOR SYSTEM_TIME AS OF e.ts ON e.k = r.k")
    wait_for("the migration", 90, lambda: "the update keeps" in c.log("analyst-1"))
    c.run("weir", "put", "r", stdin=lines([{"k": -1, "n": 1, "ts": stamp(9000)}]))
    assert finish(c, 50) == {300: 1}
