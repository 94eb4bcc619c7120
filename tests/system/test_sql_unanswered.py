"""Requests of a worker get no response (tests/support/failing_requests.c). That changes no result."""
import pathlib

import pytest

from harness import wait_for
from harness.sql import (END, Application, await_loss, await_wait, consent, control, expire_input, lose_snapshot, lose_snapshots, output, restart_later, row,
                         start_late, stopped)

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

WATERMARKED = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);"
TOTALS = "SELECT k, SUM(%s) AS n FROM f GROUP BY k"
MINUTES = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, TUMBLE(ts, INTERVAL '1' MINUTE)"
STAGGERED = "SELECT k, SUM(%s) AS n FROM f WINDOWED BY STAGGER (PARTITION BY k RANGE INTERVAL '20' SECOND)"
SESSIONS = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, SESSION(ts, INTERVAL '12' SECOND)"
RUNNING, WINDOWED = (WATERMARKED + output("s", query % "v") for query in [TOTALS, MINUTES])
CHANGES = pytest.mark.parametrize(("sql", "change", "tasks"), [
    (RUNNING, ("(v)", "(ABS(v))"), "1"), (WINDOWED, ("(v)", "(ABS(v))"), "1"), (WINDOWED, ("(v)", "(ABS(v))"), "1+2"),
    (WINDOWED, ("BY k,", "BY k, w,"), "1+2")], ids=["totals", "window", "divided", "other keys"])
ALONE = WATERMARKED + output("s", STAGGERED % "v")
STRICT, LENIENT = output("u", "SELECT w FROM f"), output("u", "SELECT k FROM f")


@pytest.fixture(scope="module")
def bin_dir(bin_dir, tmp_path_factory):
    links, programs = tmp_path_factory.mktemp("bin"), pathlib.Path(bin_dir)
    for program in programs.iterdir():
        (links / program.name).symlink_to(programs.parent / "tests/failing/weir-analyst" if program.name == "weir-analyst" else program)
    return str(links)


@pytest.fixture
def fail(own_cluster, monkeypatch):
    """From now on, each worker that starts fails these requests."""
    def restart(requests):
        monkeypatch.setenv("WEIR_FAIL", requests)
        own_cluster.local("restart", "analyst-1")
    yield restart
    assert "failing a request" in own_cluster.log("analyst-1")


def stop_without_snapshot(app):
    control(app, "stop")
    lose_snapshots(app.cluster)
    app.cluster.local("start", "analyst-1")


def expire_and_extend(cluster, monkeypatch):
    """Then only the shard's leader knows that records have expired."""
    expire_input(cluster, monkeypatch)
    wait_for("the deletion", 90, lambda: cluster.shards("f")[0]["log_start"] > 0)
    cluster.run("weirctl", "stream", "retention", "f", "24h")


@pytest.mark.parametrize("requests", ["status", "leaders", "describe,read,definition"])
def test_a_drain_is_replayed(own_cluster, monkeypatch, fail, requests):
    app = Application(own_cluster, ALONE + output("p", MINUTES % "v"), row(0), row(30, v=2), row(38, k=2))
    app.update(ALONE + output("p", STAGGERED.replace("'20'", "'7'") % "v"), row(39, k=2))
    restart_later(own_cluster, monkeypatch, "+2h")
    stop_without_snapshot(app)
    fail(requests)
    control(app, "start")
    app.put(row(40, v=4), *END)
    assert (app.sums(), sum(app.sums("p")), app.trouble()) == ([1, 6], 7, "")


@pytest.mark.parametrize("requests", ["status", "leaders", "leaders,always"])
def test_a_rebuild_with_expired_records_is_reported(own_cluster, monkeypatch, fail, requests):
    app = Application(own_cluster, RUNNING, row(1))
    expire_and_extend(own_cluster, monkeypatch)
    stop_without_snapshot(app)
    fail(requests)
    control(app, "start")
    wait_for("the warning", 60, lambda: "may lack records" in app.trouble())


@CHANGES
@pytest.mark.parametrize("has_expired", [True, False], ids=["expired", "retained"])
def test_a_delayed_update_waits_only_if_records_have_expired(own_cluster, monkeypatch, fail, sql, change, tasks, has_expired):
    app = stopped(own_cluster, sql, tasks)
    control(app, "update", "-", sql=sql.replace(*change))
    if has_expired:
        expire_and_extend(own_cluster, monkeypatch)
    else:
        restart_later(own_cluster, monkeypatch, "+13h")
    fail("status,leaders")
    control(app, "start")
    if has_expired:
        await_loss(app)
        control(app, "update", "-", "--accept-loss", sql=sql)
    app.put(row(11, v=2), *END)
    assert app.sums()[-1] == 3


SHARED = WATERMARKED + f"CREATE TABLE t (k INT, n BIGINT); INSERT INTO t {MINUTES % 'v'};" + output("s", "SELECT k, n FROM t")


@pytest.mark.parametrize(("other", "drained", "total"), [
    (RUNNING, MINUTES % "v", "v"), (RUNNING, MINUTES % "v", "ABS(v)"), (SHARED, "SELECT k, n FROM t", "ABS(v)")], ids=["kept", "rebuilt", "shared"])
def test_records_expire_during_a_drain(own_cluster, monkeypatch, fail, other, drained, total):
    sql = other + output("p", drained)
    app = stopped(own_cluster, sql)
    control(app, "update", "-", sql=other.replace("(v)", f"({total})") + output("p", SESSIONS % "v"))
    fail("describe,read,definition")
    control(app, "start")
    wait_for("the drain", 60, lambda: "draining the old" in own_cluster.log("analyst-1"))
    monkeypatch.delenv("WEIR_FAIL")
    expire_input(own_cluster, monkeypatch)
    if total != "v":
        await_loss(app)
        control(app, "update", "-", "--accept-loss", "--accept-repeats", sql=sql)
    app.put(row(11, v=2), *END)
    assert app.sums()[-1] == 3 and (total != "v" or app.sums("p") == [1, 2])


@pytest.mark.parametrize("stops_application", [True, False], ids=["application", "worker"])
def test_the_snapshot_of_a_stop_is_retried(own_cluster, monkeypatch, fail, stops_application):
    fail("describe")
    app = Application(own_cluster, RUNNING, row(1))
    app.put(row(2, v=2))
    if stops_application:
        control(app, "stop")
    start_late(app, monkeypatch)
    app.put(row(3, v=4))
    assert app.sums() == [1, 3, 7]


def test_a_rewrite_stores_no_position_without_its_snapshot(own_cluster, fail):
    """The rebuild ends the first session before the one that was written, and closes it only after a crash."""
    fail("describe")
    sql = WATERMARKED + output("s", SESSIONS % "v")
    app = Application(own_cluster, sql + LENIENT, row(1, v=4), row(3, k=3), row(12, w="bad"), row(21, w="bad"))
    app.update(sql + STRICT, row(17, k=5))
    lose_snapshot(app)
    await_wait(app)
    consent(app, sql + STRICT)
    app.put(row(17, k=5))
    for command in ("kill", "start"):
        own_cluster.local(command, "analyst-1")
    app.put(*END)
    assert app.sums() == [4]


@pytest.mark.parametrize("requests", ["status", "leaders"])
def test_an_empty_output_needs_no_consent(own_cluster, fail, requests):
    app = stopped(own_cluster, WINDOWED)
    own_cluster.run("weirctl", "stream", "delete", "s")
    control(app, "update", "-", sql=WATERMARKED + output("s", SESSIONS % "v").replace("'s'", "'p'"))
    fail(requests)
    control(app, "start")
    app.put(*END)
    assert app.sums("p") == [1] and "it waits" not in own_cluster.log("analyst-1")


def test_update_names_a_shard_that_does_not_respond(own_cluster, monkeypatch):
    stopped(own_cluster, WINDOWED)
    expire_and_extend(own_cluster, monkeypatch)
    for number in 1, 2, 3:
        own_cluster.local("kill", f"broker-{number}")
    result = own_cluster.run("weirctl", "sql", "update", "a", "-", stdin=WINDOWED.replace("(v)", "(ABS(v))"), check=False)
    assert result.returncode != 0 and "shard 0 of f does not respond" in result.stderr
    own_cluster.run("weirctl", "sql", "update", "a", "-", "--dry-run", stdin=WINDOWED)
