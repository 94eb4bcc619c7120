"""A rebuild that does not end with the old version's rows is found out, and each good record of key 1 counts once."""
import itertools
import os

import pytest

from harness import wait_for
from harness.base import FAKETIME, expect_throughout
from harness.sql import END, Application, bad, checkpointed, consent, describe, drains, expect_wait, expire_input, lines, lose_snapshots, output, replace, row

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

TABLE = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3));"
IN_ORDER = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3)); CREATE VIEW t AS SELECT ts AS ROWTIME, k, v, x FROM f;"
WATERMARKED = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);"
TOTALS = "SELECT k, SUM(%s) AS n FROM f GROUP BY k"
MINUTES = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, TUMBLE(ts, INTERVAL '1' MINUTE)"
ROW_MINUTES = "SELECT k, SUM(%s) AS n FROM t GROUP BY k, TUMBLE(ROWTIME, INTERVAL '1' MINUTE)"
SESSIONS = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, SESSION(ts, INTERVAL '12' SECOND)"
ROW_SESSIONS = "SELECT k, SUM(%s) AS n FROM t GROUP BY k, SESSION(ROWTIME, INTERVAL '12' SECOND)"
RISING = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, MONOTONIC(x)"
STAGGERED = "SELECT k, SUM(%s) AS n FROM f WINDOWED BY STAGGER (PARTITION BY k RANGE INTERVAL '20' SECOND)"
SHARED_TOTALS = "SELECT k, SUM(n) AS n FROM z GROUP BY k"
STRICT, LENIENT = output("u", "SELECT w FROM f"), output("u", "SELECT k FROM f")
both_ways = pytest.mark.parametrize(("before", "after"), [(STRICT, LENIENT), (LENIENT, STRICT)], ids=["accepts", "rejects"])

OVER_SESSIONS = f"SELECT k, SUM(n) AS n FROM ({SESSIONS}) AS s GROUP BY k, STEP(s.ROWTIME BY INTERVAL '1' MINUTE)"
OUTER_JOIN = """SELECT a.k, a.v FROM (SELECT * FROM f WHERE w = 1) AS a LEFT JOIN (SELECT * FROM f WHERE w = 2) AS b
    ON a.k = b.k AND b.v > %d AND b.ts BETWEEN a.ts AND a.ts + INTERVAL '1' MINUTE"""
SHARED_SESSIONS = WATERMARKED + f"CREATE TABLE z (k INT, n BIGINT); INSERT INTO z {SESSIONS % 'v'};"
OVER_SHARED = SHARED_SESSIONS + output("s", SHARED_TOTALS + ", STEP(z.ROWTIME BY INTERVAL '1' MINUTE)") + output("p", SHARED_TOTALS)
MOVING_SESSION = [row(10, k=2), row(45), row(55, v=0), row(80, k=2)]  # without v = 0, it ends in the first minute
BRANCHES = " UNION ALL ".join(ROW_MINUTES.replace("GROUP", f"WHERE k {sign} 1 GROUP") % "{0}" for sign in ["=", "<>"])


@pytest.mark.parametrize("update", [Application.update, Application.update_after_crash], ids=["running", "crashed"])
def test_a_window_with_other_keys_is_drained(own_cluster, update):
    sql = TABLE + output("s", RISING % "v")
    app = Application(own_cluster, sql + STRICT, row(70))
    app.put(bad(130))
    update(app, sql.replace("BY k,", "BY k, v,") + LENIENT, *END)
    assert app.sums() == [1] and drains(app)


def test_an_output_that_moves_is_drained_into_its_former_stream(own_cluster):
    app = Application(own_cluster, TABLE + output("s", RISING % "v") + STRICT, row(70), bad(130))
    app.update(TABLE + output("p", RISING % "v * v") + LENIENT, row(80, v=2), *END)
    assert sum(app.sums() + app.sums("p")) == 5


def test_an_output_that_moves_from_a_deleted_stream_rewinds(own_cluster):
    app = Application(own_cluster, WATERMARKED + output("s", STAGGERED % "v") + STRICT, row(1, v=0, w="bad"), row(20), row(31, k=2))
    own_cluster.run("weirctl", "stream", "delete", "s")
    app.update(WATERMARKED + output("s", STAGGERED % "v * v").replace("'s'", "'p'") + LENIENT, row(60, v=2), *END)
    assert app.sums("p") == [1, 4] and drains(app) and not app.trouble()


@pytest.mark.parametrize("way", ["consent", "new stream", "old SQL"])
def test_a_possible_mismatch_in_shared_state_waits(own_cluster, way):
    old = OVER_SHARED
    new = old.replace("FROM f", "FROM f WHERE v > 0")
    app = Application(own_cluster, old, *MOVING_SESSION)
    assert "shares state" in own_cluster.run("weirctl", "sql", "update", "a", "-", stdin=new, check=False).stderr
    new = old.replace("SUM(v)", "SUM(1 / v)")  # only the rebuild shows that a row fails
    expect_wait(app, new, "shares state")
    if way == "consent":
        consent(app, new)
    else:
        replace(own_cluster, old if way == "old SQL" else new.replace("'s'", "'u'"))
    app.put(*END)
    assert app.sums() + app.sums("u") == [1]


@pytest.mark.parametrize("rows", [MOVING_SESSION, MOVING_SESSION[1:]], ids=["consent", "empty"])
def test_a_mismatch_whose_drain_fails_loses_no_record(own_cluster, rows):
    """The drain also needs the deleted stream of an output that moves."""
    old = WATERMARKED + output("s", OVER_SESSIONS % "v") + output("p", SESSIONS % "2 * v")
    new = WATERMARKED + output("s", OVER_SESSIONS % "1 / v") + output("p", SESSIONS.replace("BY k", "BY k, v") % "2 * v").replace("'p'", "'u'")
    app = Application(own_cluster, old, *rows)
    own_cluster.run("weirctl", "stream", "delete", "p")
    if rows == MOVING_SESSION:
        expect_wait(app, new, "the old version fails")
        consent(app, new)
    else:
        replace(own_cluster, new)
    app.put(*END)
    assert app.sums() == [1] and "may lack or" not in app.trouble()


def test_running_results_wait_for_a_window_of_their_own(own_cluster):
    shared = TABLE + f"CREATE TABLE z (k INT, n BIGINT); INSERT INTO z {RISING % 'v'};" + output("s", "SELECT k, n FROM z")
    totals = output("p", SHARED_TOTALS.replace("SUM(n)", "SUM(n * n)"))
    app = Application(own_cluster, shared + output("p", SHARED_TOTALS) + LENIENT, row(70), bad(130))
    expect_wait(app, shared + totals + STRICT, "running results")
    app.update(shared + totals.replace("FROM z", f"FROM ({RISING % 'v'})") + STRICT, row(200, v=2), *END)
    assert (app.sums(), app.sums("p")[-1], "may lack" in app.trouble()) == ([1, 2], 5, False)


def test_a_planned_drain_is_not_repeated(own_cluster):
    sql = WATERMARKED + output("s", STAGGERED % "v") + output("p", SESSIONS % "v")
    app = Application(own_cluster, sql + STRICT, row(1, w="bad"), row(20), row(25, k=2), row(31, k=2))
    app.update(sql.replace("SUM(v)", "SUM(v * v)").replace("BY k,", "BY k, v,") + LENIENT, *END)
    assert (app.sums(), app.sums("p")) == ([1], [1])


@both_ways
def test_a_stagger_window_that_such_a_record_opens_is_written_once(own_cluster, before, after):
    sql = WATERMARKED + output("s", STAGGERED)
    app = Application(own_cluster, sql % "v" + before, row(1, v=0, w="bad"), row(20), row(31, k=2))
    app.update(sql % "v * v" + after, *END)
    assert app.sums() == [1]


@pytest.mark.parametrize(("old", "new"), [("SUM(v)", "SUM(1 / v)"), ("FROM f", "FROM f WHERE v > 0")], ids=["error", "filter"])
@pytest.mark.parametrize("target", "sp")
def test_a_session_that_would_move_into_a_closed_window_is_written(own_cluster, old, new, target):
    sql = WATERMARKED + output("s", OVER_SESSIONS % "v")
    app = Application(own_cluster, sql, *MOVING_SESSION)
    app.update(sql.replace(old, new).replace("'s'", f"'{target}'"), *END)
    assert app.sums() + app.sums("p") == [1]


@pytest.mark.parametrize(("old", "new"), [("> 5", "> 0"), ("w = 2", "w > 1")], ids=["condition", "filter"])
def test_a_waiting_row_of_an_output_that_moves_is_written(own_cluster, old, new):
    app = Application(own_cluster, WATERMARKED + output("s", OUTER_JOIN % 5), row(1), row(2, w=2), row(3, w=3, v=9), row(20, k=3))
    app.update(WATERMARKED + output("s", OUTER_JOIN % 5).replace(old, new).replace("'s'", "'p'"), *END)
    assert app.sums() + app.sums("p") == [1]


@pytest.mark.parametrize("target", "uq")
def test_the_drain_of_an_output_that_moves_leaves_other_windows_whole(own_cluster, target):
    own_cluster.create("q", 1)
    moving, other = WATERMARKED + output("s", OVER_SESSIONS % "v"), output("u", MINUTES % "v")
    app = Application(own_cluster, moving + other, row(10), row(12), row(20, k=2))
    app.update(moving.replace("'s'", "'p'").replace("FROM f", "FROM f WHERE w > 0") + other.replace("'u'", f"'{target}'"), row(30), *END)
    assert (sum(app.sums() + app.sums("p")), app.sums(target)) == (3, [3])


def test_a_worker_that_takes_over_a_drain_reports_the_other_output(own_cluster):
    c, drained, shared = own_cluster, output("u", RISING % "v"), OVER_SHARED
    app = Application(c, shared + drained, row(61), row(62), bad(130), row(140, k=2, x=1), row(141, x=1), row(150, k=3, x=1))
    c.local("term", "analyst-1")
    sql = shared.replace("FROM f", "FROM f WHERE k <> 77") + drained.replace("(v)", "(v * w)").replace("BY k", "BY k, v")
    consent(app, sql)
    c.local("start", "analyst-1")
    wait_for("the drain", 90, lambda: "draining the old version" in c.log("analyst-1"))
    for command in ("kill", "start"):
        c.local(command, "analyst-1")
    app.put(*END)
    assert sum(app.sums("u")) == 3 and "both versions" in app.trouble()


def test_earlier_errors_reject_an_update_of_shared_state_that_would_wait(own_cluster):
    app = Application(own_cluster, OVER_SHARED, {"k": "bad"}, *MOVING_SESSION)
    result = own_cluster.run("weirctl", "sql", "update", "a", "-", stdin=OVER_SHARED.replace("SUM(v)", "SUM(v * w)"), check=False)
    assert result.returncode != 0 and "shares state" in result.stderr and not app.trouble()


def without_second_input(c, sql, query):
    """The application has lost its snapshot too."""
    c.create("q", 1)
    app = Application(c, sql + "CREATE TABLE q (k INT);" + output("u", query), *MOVING_SESSION)
    lose_snapshots(c)
    c.run("weirctl", "stream", "delete", "q")
    c.local("start", "analyst-1")
    return app


def test_a_rebuild_that_cannot_be_checked_waits_and_loses_no_record(own_cluster):
    sql = WATERMARKED + output("s", OVER_SESSIONS)
    app = without_second_input(own_cluster, sql % "v", "SELECT k, COUNT(*) AS n FROM q GROUP BY k")
    expect_wait(app, sql % "1 / v", "the old version fails", "--accept-loss")
    consent(app, sql % "1 / v")
    app.put(*END)
    assert app.sums() == [1]


def test_an_output_that_keeps_its_marks_for_an_added_input_is_rewritten(own_cluster):
    old = WATERMARKED + output("s", OVER_SESSIONS % "v")
    app = without_second_input(own_cluster, old, "SELECT k, COUNT(*) AS n FROM q GROUP BY k")
    new = old.replace("SUM(v)", "SUM(1 / v)") + WATERMARKED.replace("f (", "p (") + output("u", MINUTES.replace("FROM f", "FROM p") % "v").replace("'u'", "'r'")
    own_cluster.create("r", 1)
    expect_wait(app, new, "the old version fails", "--accept-loss")
    consent(app, new)
    for name in "fp":
        own_cluster.run("weir", "put", name, stdin=lines(END))
    assert wait_for("the row", 60, app.sums) == [1]


@pytest.mark.parametrize("has_state", [False, True])
def test_a_check_waits_only_for_an_input_with_state(own_cluster, has_state):
    new = OVER_SHARED.replace("SUM(v)", "SUM(v * w)")
    app = without_second_input(own_cluster, OVER_SHARED, "SELECT k, COUNT(*) AS n FROM q GROUP BY k" if has_state else "SELECT k FROM q")
    if has_state:
        expect_wait(app, new, "the old version fails", "--accept-loss")
        own_cluster.create("q", 1)
    else:
        replace(own_cluster, new)
    app.put(*END)
    assert (app.sums(), app.trouble()) == ([1], "")


def test_compute_tasks_that_cannot_be_checked_rewind_into_an_empty_stream(own_cluster):
    """One of several cannot recover the old version."""
    join = "SELECT f.k FROM f LEFT JOIN u ON f.k = u.k AND u.v > %d AND u.ROWTIME BETWEEN f.ROWTIME AND f.ROWTIME + INTERVAL '9' MINUTE"
    counts = f"SELECT k, COUNT(*) AS n FROM ({join}) AS t GROUP BY k, STEP(t.ROWTIME BY INTERVAL '5' SECOND)"
    kept = output("p", TOTALS % "v" + ", STEP(f.ROWTIME BY INTERVAL '9' MINUTE)")
    c, sql = own_cluster, TABLE + TABLE.replace("f (", "u (") + output("s", counts) + kept
    app = Application(c, sql % 5, row(1, k=0), tasks="1+2")
    wait_for("its tasks", 60, lambda: len(describe(c)["tasks"]) >= 3)
    c.run("weir", "put", "f", stdin=lines([row(2, k=k) for k in range(9)]))
    c.run("weir", "put", "u", stdin=lines([row(2)]))
    wait_for("a checkpoint", 60, lambda: checkpointed(c) == 11)
    expect_throughout(8, lambda: not app.sums(), "the old version has a pair")
    c.run("weirctl", "sql", "stop", "a")
    wait_for("the stop", 60, lambda: describe(c)["state"] == "STOPPED")
    lose_snapshots(c)
    c.run("weirctl", "sql", "update", "a", "-", stdin=sql % 0)
    c.local("start", "analyst-1")
    c.run("weirctl", "sql", "start", "a")
    assert wait_for("the pair", 30, app.sums) == [1]
    expect_throughout(3, lambda: not app.trouble(), app.trouble)


@pytest.mark.parametrize("tasks", ["1", "1+2"], ids=["one task", "by key"])
def test_a_waiting_row_whose_partner_is_from_before_the_update_is_written(own_cluster, tasks):
    sql = WATERMARKED + output("s", OUTER_JOIN)
    app = Application(own_cluster, sql % 5, row(1), row(2, w=2), *(row(20, k=k) for k in range(2, 9)), tasks=tasks)
    app.update(sql % 0, *END)
    assert app.sums() == [1]


@pytest.mark.parametrize(("window", "bound"), [("", 1), ("", 4), (", STEP(j.ROWTIME BY INTERVAL '10' MINUTE)", 1)], ids=["total", "longer", "window"])
def test_rebuilt_state_gets_the_unmatched_rows_of_a_join(own_cluster, window, bound):
    sql = WATERMARKED + output("s", f"SELECT k, SUM(%s) AS n FROM ({OUTER_JOIN % 5}) AS j GROUP BY k{window}")
    app = Application(own_cluster, sql % "v", row(1), row(200, v=2), row(210, k=3))
    app.update(sql.replace("'1' MINUTE", f"'{bound}' MINUTE") % "v * v", *END)
    assert app.sums()[-1] == 5


def test_a_join_without_snapshots_keeps_its_waiting_row(own_cluster):
    sql = TABLE + output("s", (OUTER_JOIN % 0).replace("w =", "x =").replace(".ts", ".ROWTIME").replace("'1' MINUTE", "'12' SECOND"))
    app = Application(own_cluster, sql + STRICT, row(1, x=1), row(1, x=2, w="bad"))
    app.update(sql + LENIENT, *END)
    wait_for("the row", 20, app.sums)
    assert app.sums() == [1]


def test_each_join_of_a_union_is_checked(own_cluster):
    join = (OUTER_JOIN % 0).replace("w = 2", "w = 2 AND v > {0}")
    sql = WATERMARKED + output("s", f"{join} UNION ALL " + join.replace("w = 1", "w = 3").replace("w = 2", "w = 4"))
    app = Application(own_cluster, sql.format(5), row(1), row(2, w=2), row(20, k=3))
    app.update(sql.format(0), *END)
    assert app.sums() == [1]


def test_a_row_that_loses_its_partner_does_not_hide_one_that_gains_one(own_cluster):
    sql = WATERMARKED + output("s", OUTER_JOIN % 5)
    app = Application(own_cluster, sql, row(1), row(1, k=2), row(2, w=2), row(2, k=2, w=2, v=9), row(20, k=3))
    app.update(sql.replace("> 5", "< 5"), *END)
    assert app.sums() == [1]


@both_ways
def test_running_results_count_a_kept_window_once(own_cluster, before, after):
    sql = TABLE + output("s", f"SELECT k, SUM(%s) AS n FROM ({RISING % 'v'}) GROUP BY k")
    app = Application(own_cluster, sql % "n" + before, row(70), bad(130))
    app.update(sql % "n * n" + after, row(200, v=2), *END)
    assert app.sums()[-1] == 5


@pytest.mark.skipif(not os.path.exists(FAKETIME), reason="libfaketime is not installed")
@pytest.mark.parametrize("is_open", [True, False], ids=["open", "closed"])
def test_an_update_after_a_longer_delay_knows_whether_a_window_has_expired_records(own_cluster, monkeypatch, is_open):
    c, later = own_cluster, WATERMARKED.replace("'5'", "'9'") + output("s", MINUTES)
    app, seconds = Application(c, WATERMARKED + output("s", MINUTES % "v"), row(1)), itertools.count(2, 0 if is_open else 100)

    def loses(sql):
        app.put(row(next(seconds)))
        result = c.run("weirctl", "sql", "update", "a", "-", "--dry-run", stdin=sql % "v * v", check=False)
        return "lost" in result.stdout + result.stderr

    expire_input(c, monkeypatch)
    wait_for("the verdict", 60, lambda: loses(later) == is_open)
    app.update(later % "v", row(next(seconds)))
    assert loses(later) == is_open


@pytest.mark.skipif(not os.path.exists(FAKETIME), reason="libfaketime is not installed")
@pytest.mark.parametrize("errors", [[], [{"k": "bad"}]], ids=["clean", "error"])
def test_running_results_keep_a_window_whose_records_have_expired(own_cluster, monkeypatch, errors):
    c, sql = own_cluster, IN_ORDER + output("s", f"SELECT k, SUM(%s) AS n FROM ({STAGGERED.replace('FROM f', 'FROM t') % 'v'}) GROUP BY k")
    app = Application(c, sql % "n", *errors, row(1))
    expire_input(c, monkeypatch)
    app.put(row(2, v=2))
    c.run("weirctl", "sql", "update", "a", "-", "--accept-loss", stdin=sql % "n * n")
    wait_for("the migration", 90, lambda: "the update keeps" in c.log("analyst-1"))
    app.put(*END)
    assert app.sums()[-1] == 9


@pytest.mark.parametrize("query", [RISING, STAGGERED, OVER_SESSIONS], ids=["monotonic", "stagger", "chain"])
def test_windows_stay_whole_without_errors(own_cluster, query):
    sql = WATERMARKED + output("s", query)
    app = Application(own_cluster, sql % "v", row(1, k=2), row(61), row(70, v=2))
    app.update(sql % "v * v", row(71, v=3), *END)
    assert app.sums() == [14] and not drains(app)


def test_a_corrected_session_gets_its_first_row(own_cluster):
    sql = IN_ORDER + output("s", ROW_SESSIONS)
    app = Application(own_cluster, sql % "v / x", row(1, x=0), row(2, x=1, v=10))
    app.update(sql % "v + 0 * x", *END)
    assert app.sums() == [11]


def test_a_branch_that_closes_after_the_update_is_not_hidden_by_the_other(own_cluster):
    sql = IN_ORDER + output("s", BRANCHES)
    app = Application(own_cluster, sql.format("v") + LENIENT, row(1), bad(2), row(3, k=3), row(70, k=3))
    app.update(sql.format("v * v") + STRICT, row(80, v=2), row(200), *END)
    assert app.sums() == [1, 4]


def test_a_correction_brings_rows_back_after_the_report_has_ended(own_cluster):
    sql = WATERMARKED + output("s", MINUTES) + "CREATE TABLE u (k INT, v INT);" + output("p", TOTALS.replace("FROM f", "FROM u"))
    app = Application(own_cluster, sql % ("v", "v"), row(1), row(10, w="bad"), row(11, w="bad"), row(12))
    app.update(sql % ("v * w", "v"), row(12, k=9))
    app.update(sql % ("v * w", "v * v"), row(12, k=9))
    assert not app.trouble()
    app.update(sql % ("v", "v * v"), *END)
    assert app.sums() == [4]


@pytest.mark.parametrize("loss", ["division", "snapshot"])
@pytest.mark.parametrize(("before", "after", "delay"), [("v", "v + 0", "'59'"), ("v", "v * w", "'5'"), ("v * w", "v + 0 * x", "'5'")],
                         ids=["delay", "rejects", "accepts"])
def test_a_later_rebuild_continues_at_the_event_time_of_the_update(own_cluster, before, after, delay, loss):
    c = own_cluster
    app = Application(c, WATERMARKED + output("s", MINUTES % before), row(1, v=4), bad(70))
    app.update(WATERMARKED.replace("'5'", delay) + output("s", MINUTES % after), row(61, k=5))
    if loss == "snapshot":
        lose_snapshots(c)
        c.local("start", "analyst-1")
    else:
        c.run("weirctl", "sql", "scale", "a", "1+2")
        wait_for("the division", 60, lambda: len(describe(c)["tasks"]) == 3)
    app.put(*END)
    assert app.sums() == [4]


def test_windows_stay_whole_in_an_update_that_follows_a_longer_delay(own_cluster):
    later = WATERMARKED.replace("'5'", "'59'") + output("s", MINUTES)
    app = Application(own_cluster, WATERMARKED + output("s", MINUTES % "v"), row(1, v=4), row(61), row(70))
    app.update(later % "v", row(71))
    assert "drains" not in own_cluster.run("weirctl", "sql", "update", "a", "-", "--dry-run", stdin=later % "2 * v").stderr
    app.update(later % "2 * v", row(72), *END)
    assert app.sums() == [4, 8]


def test_a_snapshot_that_is_lost_after_a_longer_gap_needs_consent(own_cluster):
    sql = WATERMARKED + output("s", SESSIONS % "v")
    app = Application(own_cluster, sql, row(61), row(100, v=2))
    app.update(sql.replace("'12'", "'50'"), row(101, k=5))
    lose_snapshots(own_cluster)
    own_cluster.local("start", "analyst-1")
    wait_for("the wait", 30, lambda: "could reopen" in app.trouble())
    assert app.sums() == [1]
    consent(app, sql.replace("'12'", "'50'"))
    app.put(*END)
    assert app.sums() == [1, 3] and "both versions" in app.trouble()


def test_a_failed_update_after_a_longer_delay_is_rolled_back_without_consent(own_cluster):
    c, sql = own_cluster, WATERMARKED + output("s", MINUTES % "v") + output("u", "SELECT k, v FROM f")
    app, later = Application(c, sql, row(1, v=4), row(70)), sql.replace("'5'", "'9'")
    app.update(later, row(71, v=2))
    c.local("kill", "analyst-1")
    c.run("weir", "put", "u", stdin=lines([{"k": 0, "v": 0}]))  # as if the worker had been ahead
    c.run("weirctl", "sql", "update", "a", "-", stdin=later + output("p", "SELECT k FROM f"))
    c.run("weirctl", "stream", "delete", "p")
    c.local("start", "analyst-1")
    wait_for("the failure", 60, lambda: "no stream" in app.trouble())
    app.update(later, *END)
    assert (app.sums(), app.sums("u")) == ([4, 3], [4, 1, 2])
