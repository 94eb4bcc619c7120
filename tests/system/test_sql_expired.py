"""Updates of an application that is older than the retention of its input. Each retained record of key 1 counts once."""

import pytest

from harness import wait_for
from harness.sql import (END, Application, await_wait, bad, checkpointed, consent, expect_wait, expire_input, lines, lose_snapshot, output, replace,
                         restart_later, row)

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

TABLE = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3));"
THROUGH_TABLE = "CREATE TABLE z (k INT, n BIGINT); INSERT INTO z %s; CREATE STREAM s WITH ('stream' = 's') AS SELECT k, n FROM z;"
IN_ORDER = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3)); CREATE VIEW t AS SELECT ts AS ROWTIME, k, v, x FROM f;"
WATERMARKED = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);"
TOTALS = "SELECT k, SUM(%s) AS n FROM f GROUP BY k"
RISING = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, MONOTONIC(x)"
SHARED_TOTALS = "SELECT k, SUM(n) AS n FROM z GROUP BY k"
STAGGERED = "SELECT k, SUM(%s) AS n FROM f WINDOWED BY STAGGER (PARTITION BY k RANGE INTERVAL '20' SECOND)"
MINUTES = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, TUMBLE(ts, INTERVAL '1' MINUTE)"
ROW_MINUTES = "SELECT k, SUM(%s) AS n FROM t GROUP BY k, TUMBLE(ROWTIME, INTERVAL '1' MINUTE)"
SESSIONS = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, SESSION(ts, INTERVAL '12' SECOND)"
SHARED_MINUTES = "SELECT k, SUM(n) AS n FROM z GROUP BY k, STEP(z.ROWTIME BY INTERVAL '5' MINUTE)"
BY_ARRIVAL = TABLE + THROUGH_TABLE % (TOTALS % "v" + ", STEP(f.ROWTIME BY INTERVAL '1' DAY)")
STRICT, LENIENT = output("u", "SELECT w FROM f"), output("u", "SELECT k FROM f")
SORTED = IN_ORDER.replace("FROM f", "FROM f ORDER BY ts WITHIN INTERVAL '5' SECOND")


@pytest.fixture
def aged(own_cluster, monkeypatch):
    def start(sql, *expired):
        app = Application(own_cluster, sql, *expired)
        expire_input(own_cluster, monkeypatch)
        return app
    return start


def with_copy(sql, query):
    return sql.replace("FROM z", f"FROM ({query}) AS z")


STAGGER_SECONDS = with_copy(SHARED_MINUTES.replace("'5' MINUTE", "'1' SECOND"), STAGGERED % "v")


def test_a_new_window_waits_until_the_watermark_has_passed_a_drain(aged):
    sql = WATERMARKED + THROUGH_TABLE % (MINUTES % "v")
    new = sql + output("p", MINUTES.replace("'1'", "'2'") % "v")
    app = aged(BY_ARRIVAL.replace("'1' DAY", "'10' MINUTE"), row(0, k=7))
    app.put(row(1), row(60, v=2), row(68, v=8))
    app.update(sql, row(69, v=4))
    expect_wait(app, new, "input may have expired", "--accept-repeats")
    app.update(sql, row(80, k=2))
    app.update(new, *END)
    assert (sum(app.sums()), app.sums("p"), app.trouble()) == (15, [15], "")


@pytest.mark.parametrize("window", [SESSIONS, MINUTES], ids=["sessions", "minutes"])
def test_running_results_with_their_own_window_count_drained_records(aged, window):
    sql, query = WATERMARKED + THROUGH_TABLE, window % "v"
    app = aged(sql % (STAGGERED % "v"), row(0, k=7))
    app.put(row(1), row(60, v=2), row(68, k=3))
    replace(app.cluster, sql % query, "--accept-loss")
    app.put(row(69, v=4), row(76, k=3))
    app.update(sql % query + output("p", with_copy(SHARED_TOTALS, query)), *END)
    assert (sum(app.sums()), app.sums("p")[-1], app.trouble()) == (7, 7, "")


@pytest.mark.parametrize(("table", "source"), [(WATERMARKED, "f"), (IN_ORDER, "t"), (SORTED, "t")], ids=["watermark", "in order", "sorted"])
@pytest.mark.parametrize("until", [25, 33], ids=["reopened", "closed"])
def test_added_outputs_count_a_stagger_window_that_an_expired_record_has_placed(aged, table, source, until):
    """The old version's windows begin at 0 and 22, and a rebuild's at 10."""
    query = STAGGERED.replace("FROM f", f"FROM {source}") % "v"
    sql = table + THROUGH_TABLE % query
    app = aged(sql, row(0, v=0))
    app.cluster.create("q", 1)
    app.put(row(10), row(22, v=2), row(until - 1, k=2), row(until + (0 if table == IN_ORDER else 5), k=2))
    app.update(sql + output("p", SHARED_TOTALS) + output("u", SHARED_MINUTES) + output("q", with_copy(SHARED_TOTALS, query)),
               row(40, v=4), *END, row(990, k=9))
    assert (app.sums(), app.sums("p")[-1], app.sums("u"), app.sums("q")[-1], app.trouble()) == ([1, 6], 7, [7], 7, "")


@pytest.mark.parametrize("until", [30, 38], ids=["reopened", "closed"])
def test_running_results_need_their_own_copy_of_a_window_over_such_stagger_windows(aged, until):
    sql = WATERMARKED + THROUGH_TABLE % STAGGER_SECONDS
    app = aged(sql, row(0, v=0))
    app.put(row(10), row(22, v=2), row(until, k=2))
    expect_wait(app, sql + output("p", SHARED_TOTALS), "their own copy")
    app.update(sql + output("p", with_copy(SHARED_TOTALS, STAGGER_SECONDS)), row(40, v=4), *END)
    assert (app.sums(), app.sums("p")[-1], app.trouble()) == ([1, 6], 7, "")


@pytest.mark.parametrize("window", [SESSIONS, STAGGERED, RISING], ids=["sessions", "stagger", "monotonic"])
def test_a_shared_window_with_expired_records_causes_no_wait(aged, window):
    sql = WATERMARKED + THROUGH_TABLE % (window % "v")
    app = aged(sql, {"k": "bad"}, row(1), row(7, k=2))
    app.update(sql + output("p", SHARED_TOTALS), row(8, v=2), *END)
    assert (app.sums(), app.sums("p")[-1], app.trouble()) == ([3], 3, "")


def test_a_rewrite_loses_no_retained_record(aged):
    sql = TABLE + output("s", RISING % "v")
    app = aged(sql + STRICT, row(1))
    app.put(row(70, v=2))
    app.put(bad(130))
    replace(app.cluster, sql + LENIENT)
    app.put(row(71, v=3))
    lose_snapshot(app)
    await_wait(app)
    consent(app, sql + LENIENT)
    app.put(*END)
    assert app.sums() == [1, 2, 3]


def test_a_window_that_is_older_than_the_input_hides_where_stagger_windows_begin(aged):
    sql = WATERMARKED + THROUGH_TABLE % with_copy(SHARED_MINUTES, STAGGERED % "v")
    app = aged(sql, {"k": "bad"}, row(0, v=8))
    app.put(row(10), row(22, v=2), row(30, k=2))
    app.update(sql + output("p", SHARED_TOTALS), row(40, v=4), *END)
    assert (app.sums(), app.sums("p"), app.trouble()) == ([15], [15], "")


@pytest.mark.parametrize("way", ["old SQL", "other gap"])
def test_a_session_with_expired_records_is_not_replaced(aged, way):
    sessions = with_copy(SHARED_TOTALS + ", SESSION(z.ROWTIME, INTERVAL '60' SECOND)", STAGGERED % "v")
    app = aged(WATERMARKED + output("s", sessions), row(0, v=100), row(30, k=3), row(40, k=4))
    app.put(row(41, k=2), *(row(seconds, k=k) for seconds in range(50, 151, 10) for k in (1, 4)))
    expect_wait(app, WATERMARKED + output("p", with_copy(SHARED_TOTALS, sessions)), "input may have expired")
    last = output("s", sessions) if way == "old SQL" else output("p", with_copy(SHARED_TOTALS, sessions.replace("'60'", "'61'")))
    replace(app.cluster, WATERMARKED + last, "--accept-loss")
    app.put(*END)
    assert (app.sums(), app.sums("p")) == (([111], []) if way == "old SQL" else ([], [11]))


def test_a_stagger_window_keeps_its_expired_records_if_that_of_another_key_differs(aged):
    query = STAGGERED.replace("FROM f", "FROM t") % "v"
    app = aged(IN_ORDER + output("s", query), row(0, k=2), row(15, v=2))
    app.put(row(16, k=2), row(25, k=3))
    app.update(IN_ORDER + output("p", with_copy(SHARED_TOTALS, query)), row(26, v=4), *END)
    assert app.sums("p") == [6]


def test_a_copy_that_has_only_a_late_record_replaces_no_window(aged):
    old, new = IN_ORDER + output("s", ROW_MINUTES % "v"), IN_ORDER + output("p", with_copy(SHARED_TOTALS, ROW_MINUTES % "v"))
    app = aged(old, row(70, v=2))
    app.put(row(2, k=2))
    expect_wait(app, new, "input may have expired")
    replace(app.cluster, old, "--accept-loss")
    app.put(row(71, v=4))
    app.update(new, *END)
    assert app.sums("p") == [6]


@pytest.mark.parametrize("has_paused", [True, False], ids=["paused", "active"])
def test_the_old_version_continues_before_unread_records_expire(aged, monkeypatch, has_paused):
    sql = WATERMARKED + THROUGH_TABLE % STAGGER_SECONDS
    app = aged(sql, row(0, v=0))
    app.put(row(10), row(22, v=2), row(38, k=2))
    expect_wait(app, sql + output("p", SHARED_TOTALS), "input may have expired")
    unread = [row(40, v=4), row(200 if has_paused else 50, k=2)]
    app.cluster.run("weir", "put", "f", stdin=lines(unread))
    app.records += len(unread)
    restart_later(app.cluster, monkeypatch, "+125m")
    wait_for("the old version", 60, lambda: checkpointed(app.cluster) == app.records)
    assert app.sums() == [1, 6]
    await_wait(app)
    if has_paused:
        replace(app.cluster, sql, "--accept-loss")
        replace(app.cluster, sql + output("p", SHARED_TOTALS))
    else:
        replace(app.cluster, sql + output("p", with_copy(SHARED_TOTALS, STAGGER_SECONDS)))
    app.put(row(300, v=8), *END)
    assert (app.sums(), app.sums("p")[-1], app.trouble()) == ([1, 6, 8], 15, "")


def test_an_old_version_that_cannot_continue_says_why(aged, monkeypatch):
    sql = WATERMARKED + THROUGH_TABLE % STAGGER_SECONDS
    app = aged(sql + LENIENT, row(0, v=0))
    app.put(row(10), row(22, v=2), row(38, k=2))
    expect_wait(app, sql + output("p", SHARED_TOTALS), "input may have expired")
    app.cluster.run("weirctl", "stream", "delete", "u")
    restart_later(app.cluster, monkeypatch, "+125m")
    wait_for("the cause", 30, lambda: "the old version fails" in app.trouble())
    app.cluster.create("u", 1)
    wait_for("the old version", 30, lambda: "their own copy" in app.trouble())


def test_a_rewind_after_a_failed_drain_is_checked_before_it_writes(aged):
    sql = WATERMARKED + THROUGH_TABLE.replace("FROM z", "FROM z WHERE n > 99") % STAGGER_SECONDS
    app = aged(sql + output("u", SESSIONS % "v") + output("p", SESSIONS % "-v" + " HAVING k = 99"), row(0, v=0))
    app.put(row(10), row(22, v=2), row(38, k=2))
    for name in "qr":
        app.cluster.create(name, 1)
    app.cluster.run("weirctl", "stream", "delete", "u")
    sql += output("u", "SELECT k, n FROM z").replace("'u'", "'q'") + output("r", SHARED_MINUTES) + output("p", MINUTES.replace("MINUTE", "SECOND") % "v")
    expect_wait(app, sql, "the old version fails", "--accept-loss")
    app.cluster.create("u", 1)
    app.put(row(40, v=4), *END)
    assert (app.sums("u"), app.sums("q"), app.trouble()) == ([3], [4], "")


def test_a_stagger_window_that_returns_needs_consent(aged):
    sql = WATERMARKED + output("s", STAGGERED % "v")
    app = aged(sql, row(0))
    app.put(row(10), row(27, k=2))
    replace(app.cluster, WATERMARKED + LENIENT, "--accept-loss")
    app.put(row(28, k=2))
    assert "added again" in app.cluster.run("weirctl", "sql", "update", "a", "-", stdin=sql, check=False).stderr


@pytest.mark.parametrize("table", [IN_ORDER, SORTED], ids=["in order", "sorted"])
def test_a_record_that_an_expired_one_made_late_reopens_no_window(aged, table):
    sql = table + output("s", ROW_MINUTES)
    app = aged(sql % "v", row(1), row(70, k=2), row(80, k=2))
    app.put(row(2, v=2))
    replace(app.cluster, sql % "ABS(v)", "--accept-loss")
    app.put(row(81, v=4), *END)
    assert app.sums() == [1, 4]


@pytest.mark.parametrize("old", [WATERMARKED + output("s", MINUTES % "v"), BY_ARRIVAL], ids=["event time", "arrival time"])
def test_an_update_warns_of_a_window_that_is_longer_than_the_retention(aged, old):
    sql = old.replace("'1' MINUTE", "%s").replace("'1' DAY", "%s")
    app = aged(sql % "'1' SECOND", row(1))
    for length, warns in [("'5' MINUTE", False), ("'1' DAY", True)]:
        result = app.cluster.run("weirctl", "sql", "update", "a", "-", "--dry-run", "--accept-loss", stdin=sql % length)
        assert ("longer than this input is retained" in result.stderr) == warns
