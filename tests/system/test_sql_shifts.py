"""Rebuilds that close stagger windows or sessions at other times. Each retained record of key 1 is counted."""
import pytest
from harness.sql import (END, Application, await_wait, consent, drains, expect_wait, expire_input, lose_snapshot, lose_snapshots, output, replace,
                         restart_later, row)

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

THROUGH_TABLE = "CREATE TABLE z (k INT, n BIGINT); INSERT INTO z %s; CREATE STREAM s WITH ('stream' = 's') AS SELECT k, n FROM z;"
TABLE = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3));"
WATERMARKED = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);"
SHARED_TOTALS = "SELECT k, SUM(n) AS n FROM z GROUP BY k"
SHARED_MINUTES = "SELECT k, SUM(n) AS n FROM z GROUP BY k, STEP(z.ROWTIME BY INTERVAL '5' MINUTE)"
SESSIONS = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, SESSION(ts, INTERVAL '12' SECOND)"
STAGGERED = "SELECT k, SUM(%s) AS n FROM f WINDOWED BY STAGGER (PARTITION BY k RANGE INTERVAL '20' SECOND)"
MINUTES = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, TUMBLE(ts, INTERVAL '1' MINUTE)"


def with_copy(sql, query):
    return sql.replace("FROM z", f"FROM ({query}) AS z")


OVER_SESSIONS = f"SELECT k, SUM(n) AS n FROM ({SESSIONS}) AS s GROUP BY k, STEP(s.ROWTIME BY INTERVAL '1' MINUTE)"
STRICT, LENIENT = output("u", "SELECT w FROM f"), output("u", "SELECT k FROM f")


@pytest.fixture
def aged(own_cluster, monkeypatch):
    def start(sql, *expired):
        app = Application(own_cluster, sql, *expired)
        expire_input(own_cluster, monkeypatch)
        return app
    return start


OVER_STAGGER = with_copy(SHARED_MINUTES.replace("'5'", "'1'"), STAGGERED % "v")
CHAINED = WATERMARKED + THROUGH_TABLE % OVER_STAGGER
CHANGED = CHAINED.replace("SUM(n)", "SUM(ABS(n))")
ALONE = WATERMARKED + output("s", STAGGERED % "v")


@pytest.fixture
def shifted(aged):
    """The old window has ended in the first minute, and a rebuild's ends in the second."""
    app = aged(CHAINED, row(35, v=0))
    app.put(row(45), row(80, k=2))
    return app


def test_a_changed_window_over_a_closed_stagger_window_is_drained(shifted):
    replace(shifted.cluster, CHANGED, "--accept-loss")
    shifted.put(row(200, v=4), *END)
    assert shifted.sums() == [1, 4] and drains(shifted)


def test_totals_behind_such_a_window_need_their_own_copy(shifted):
    expect_wait(shifted, CHAINED + output("p", SHARED_TOTALS), "their own copy")
    shifted.update(CHAINED + output("p", with_copy(SHARED_TOTALS, OVER_STAGGER)), row(200, v=4), *END)
    assert (shifted.sums(), shifted.sums("p")[-1], shifted.trouble()) == ([1, 4], 5, "")


@pytest.mark.parametrize("event", ["changed", "added", "lost"])
def test_a_pause_of_the_key_ends_the_doubt(shifted, monkeypatch, event):
    restart_later(shifted.cluster, monkeypatch, "+91m")
    shifted.put(row(305, v=2), row(335, k=2))
    if event == "lost":
        lose_snapshot(shifted)
    else:
        replace(shifted.cluster, CHANGED if event == "changed" else CHAINED + output("p", SHARED_TOTALS), "--accept-loss")
    shifted.put(row(336, v=4), *END)
    assert (shifted.sums(), shifted.sums("p")[-1:]) == ([1, 6], [7] if event == "added" else [])
    assert "may lack records" in shifted.trouble() if event == "lost" else not shifted.trouble()


@pytest.mark.parametrize("last", [ALONE, ALONE.replace("SUM(v)", "SUM(ABS(v))"), ALONE + LENIENT], ids=["same", "changed", "added"])
def test_a_lost_snapshot_loses_no_record_of_a_stagger_window(aged, last):
    """The snapshot had the record of second 22, whose window a rebuild closes."""
    app = aged(ALONE, row(0, v=0))
    app.put(row(10), row(22, v=2), row(38, k=2))
    lose_snapshots(app.cluster)
    app.cluster.run("weirctl", "sql", "update", "a", "-", "--accept-loss", stdin=last)
    app.cluster.local("start", "analyst-1")
    await_wait(app)
    app.cluster.run("weirctl", "sql", "update", "a", "-", "--accept-loss", "--accept-repeats", stdin=last)
    app.put(row(40, v=4), *END)
    assert app.sums() == [1, 3, 4] and "both versions" in app.trouble()


def test_totals_behind_a_window_count_a_session_that_a_rejected_record_moves(own_cluster):
    sql = WATERMARKED + THROUGH_TABLE % (OVER_SESSIONS % "v")
    app = Application(own_cluster, sql + STRICT, row(10, k=2), row(45), row(55, v=0, w="bad"), row(80, k=2))
    new = sql + LENIENT + output("p", SHARED_TOTALS)
    expect_wait(app, new, "shared window")
    consent(app, new)
    app.put(row(200, v=4), *END)
    assert app.sums("p")[-1] == 5


def test_a_drain_is_not_replayed_once_later_records_have_expired(own_cluster, monkeypatch):
    app = Application(own_cluster, WATERMARKED + output("s", MINUTES % "v"), row(0, k=7))
    app.update(ALONE, row(100, v=0))
    expire_input(own_cluster, monkeypatch)
    app.put(row(110), row(122, v=2), row(138, k=2))
    lose_snapshot(app)
    await_wait(app)
    consent(app, ALONE)
    app.put(row(140, v=4), *END)
    assert app.sums() == [1, 3, 4]


def test_the_drain_of_another_output_is_replayed(own_cluster):
    app = Application(own_cluster, ALONE + output("p", MINUTES % "v"), row(0), row(30, v=2), row(38, k=2))
    app.update(ALONE + output("p", STAGGERED.replace("'20'", "'7'") % "v"), row(39, k=2))
    lose_snapshot(app)
    app.put(row(40, v=4), *END)
    assert (app.sums(), app.trouble()) == ([1, 6], "")


def test_silence_before_the_first_reread_record_is_a_pause(own_cluster, monkeypatch):
    app = Application(own_cluster, TABLE + output("s", STAGGERED.replace("'20' SECOND", "'10' MINUTE") % "v"), row(0, k=7))
    own_cluster.run("weirctl", "stream", "retention", "f", "168h")
    restart_later(own_cluster, monkeypatch, "+30h")
    app.put(row(1, v=2))
    lose_snapshot(app)
    app.put(row(2, v=4))
    restart_later(own_cluster, monkeypatch, "+31h")
    app.put(*END)
    assert (app.sums(), app.trouble()) == ([6], "")
