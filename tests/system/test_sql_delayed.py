"""Records expire between a change of a stopped application and its start. The first one is lost only with consent."""
import itertools

import pytest

from harness import wait_for
from harness.sql import (END, Application, await_loss, await_wait, checkpointed, control, describe, expire_input, has_tasks, lines, lose_snapshot, output,
                         restart_later, row, shift_signatures, start_late, start_later, stopped)

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

WATERMARKED = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);"
TOTALS = "SELECT k, SUM(%s) AS n FROM f GROUP BY k"
MINUTES = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, TUMBLE(ts, INTERVAL '1' MINUTE)"
SESSIONS = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, SESSION(ts, INTERVAL '12' SECOND)"
STRICT, LENIENT = output("u", "SELECT w FROM f"), output("u", "SELECT k FROM f")

RUNNING, WINDOWED = (WATERMARKED + output("s", query % "v") for query in [TOTALS, MINUTES])


CHANGES = pytest.mark.parametrize(("sql", "change", "tasks"), [
    (RUNNING, ("(v)", "(ABS(v))"), "1"), (WINDOWED, ("(v)", "(ABS(v))"), "1"), (WINDOWED, ("(v)", "(ABS(v))"), "1+2"),
    (WINDOWED, ("BY k,", "BY k, w,"), "1+2")], ids=["totals", "window", "divided", "other keys"])


@CHANGES
@pytest.mark.parametrize("returns", [True, False], ids=["old SQL", "new SQL"])
def test_an_update_waits(own_cluster, monkeypatch, sql, change, tasks, returns):
    app = stopped(own_cluster, sql, tasks)
    control(app, "update", "-", sql=sql.replace(*change))
    start_late(app, monkeypatch)
    wait_for("the wait", 30, lambda: "could lose state" in app.trouble() and describe(own_cluster)["state"] == "BLOCKED")
    control(app, "update", "-", "--accept-loss", sql=sql if returns else sql.replace(*change))
    wait_for("its end", 60, lambda: describe(own_cluster)["state"] == "RUNNING")
    app.put(row(11, v=2), *END)
    assert app.sums()[-1] == (3 if returns else 2)
    assert returns or describe(own_cluster)["state_lost_in_version"]


def test_the_old_version_reports_records_that_have_expired_unread(own_cluster, monkeypatch):
    app = stopped(own_cluster, RUNNING)
    control(app, "update", "-", sql=RUNNING.replace("(v)", "(ABS(v))"))
    own_cluster.local("term", "analyst-1")
    own_cluster.run("weir", "put", "f", stdin=lines([row(11, v=2)]))
    own_cluster.local("start", "analyst-1")
    start_late(app, monkeypatch)
    wait_for("the gap", 30, lambda: describe(own_cluster)["gaps"] and "could lose state" in app.trouble())


def test_consent_does_not_cover_a_later_update(own_cluster, monkeypatch):
    recent = output("p", "SELECT k, SUM(%s) AS n FROM g GROUP BY k")
    sql = "CREATE TABLE g (k INT, v INT);" + WATERMARKED + output("s", TOTALS) + recent
    own_cluster.create("g", 1)
    app = stopped(own_cluster, sql % ("v", "v"))
    expire_input(own_cluster, monkeypatch)
    control(app, "update", "-", "--accept-loss", sql=sql % ("ABS(v)", "v"))
    control(app, "update", "-", sql=sql % ("ABS(v)", "ABS(v)"))
    restart_later(own_cluster, monkeypatch, "+30h")
    control(app, "start")
    await_loss(app)


@pytest.mark.parametrize(("tasks", "call"), [("1", "start"), ("1+2", "start"), ("1", "restart"), ("1", "logging")])
def test_a_call_that_changes_no_state_is_no_consent(own_cluster, own_admin, monkeypatch, tasks, call):
    api, app = own_admin.client("kinesisanalyticsv2"), stopped(own_cluster, WINDOWED, tasks)
    control(app, "update", "-", sql=WINDOWED.replace("BY k,", "BY k, w,"))
    if call == "logging":
        version = api.describe_application(ApplicationName="a")["ApplicationDetail"]["ApplicationVersionId"]
        api.add_application_cloud_watch_logging_option(ApplicationName="a", CurrentApplicationVersionId=version, CloudWatchLoggingOption={
            "LogStreamARN": "arn:aws:logs:us-east-1:000000000000:log-group:g:log-stream:s"})
    expire_input(own_cluster, monkeypatch)
    shift_signatures(monkeypatch, 90)
    if call != "start":
        control(app, "start")
        await_loss(app)
        api.stop_application(ApplicationName="a")
    api.start_application(ApplicationName="a")
    wait_for("the wait", 30, lambda: "could lose state" in app.trouble() and describe(own_cluster)["state"] == "BLOCKED")
    expect_kept(app, WINDOWED)


def test_a_start_can_give_consent(own_cluster, own_admin, monkeypatch):
    app = stopped(own_cluster, RUNNING)
    control(app, "update", "-", sql=RUNNING.replace("(v)", "(ABS(v))"))
    expire_input(own_cluster, monkeypatch)
    shift_signatures(monkeypatch, 90)
    own_admin.client("kinesisanalyticsv2").start_application(
        ApplicationName="a", RunConfiguration={"FlinkRunConfiguration": {"AllowNonRestoredState": True}})
    app.put(row(11, v=2))
    assert app.sums() == [1, 2]


def test_an_update_that_only_removes_a_query_continues(own_cluster, monkeypatch):
    app = stopped(own_cluster, RUNNING + output("p", TOTALS % "w"))
    control(app, "update", "-", sql=RUNNING)
    start_late(app, monkeypatch)
    app.put(row(11, v=2))
    assert (app.sums(), app.trouble()) == ([1, 3], "")


def test_scaling_behind_an_update_that_is_taken_back_keeps_the_window(own_cluster, monkeypatch):
    app = stopped(own_cluster, WINDOWED, "1+2")
    control(app, "scale", "1+3")
    control(app, "update", "-", sql=WINDOWED.replace("BY k,", "BY k, w,"))
    start_late(app, monkeypatch)
    await_loss(app)
    control(app, "update", "-", "--accept-loss", sql=WINDOWED)
    wait_for("the other tasks", 60, lambda: has_tasks(app, "1+3"))
    app.put(row(11, v=2), *END)
    assert app.sums() == [3]


@pytest.mark.parametrize("added", ["", output("p", TOTALS % "w"), output("p", "SELECT k, v FROM f")], ids=["alone", "new totals", "new copy"])
def test_a_lost_snapshot_with_expired_records_is_reported(own_cluster, monkeypatch, added):
    app = Application(own_cluster, RUNNING, row(1))
    expire_input(own_cluster, monkeypatch)
    control(app, "stop")
    lose_snapshot(app)
    if added:
        control(app, "update", "-", sql=RUNNING + added)
    control(app, "start")
    app.put(row(2))
    wait_for("the warning", 30, lambda: "may lack records" in own_cluster.run("weirctl", "health", check=False).stdout)


def expect_kept(app, sql):
    control(app, "update", "-", "--accept-loss", sql=sql)
    app.put(row(11, v=2), *END)
    assert app.sums()[-1] == 3


@CHANGES
def test_scaling_gives_no_consent_to_an_update(own_cluster, monkeypatch, sql, change, tasks):
    app = stopped(own_cluster, sql, tasks)
    control(app, "update", "-", sql=sql.replace(*change))
    expire_input(own_cluster, monkeypatch)
    control(app, "scale", "1+3", "--accept-loss")
    control(app, "start")
    await_loss(app)
    expect_kept(app, sql)


@pytest.mark.parametrize("tasks", ["1+2", "1"], ids=["restart", "scale"])
def test_compute_tasks_are_joined_when_the_retention_becomes_too_short(own_cluster, monkeypatch, tasks):
    app = stopped(own_cluster, WINDOWED.replace("'1' MINUTE", "'1' HOUR"), "1+2")
    control(app, "scale", tasks)
    start_late(app, monkeypatch)
    wait_for("one compute task", 60, lambda: has_tasks(app, tasks.replace("2", "1")))
    app.put(row(11, v=2), row(9000, k=9))
    assert app.sums() == [3]


@CHANGES
def test_an_update_waits_although_the_old_text_is_forgotten(own_cluster, monkeypatch, sql, change, tasks):
    app = stopped(own_cluster, sql, tasks)
    for _ in range(102):
        control(app, "update", "-", sql=sql.replace(*change))
    start_late(app, monkeypatch)
    await_loss(app)
    expect_kept(app, sql)


@CHANGES
def test_a_loss_that_was_accepted_in_advance_is_reported(own_cluster, monkeypatch, sql, change, tasks):
    app = stopped(own_cluster, sql, tasks)
    control(app, "update", "-", "--accept-loss", sql=sql.replace(*change))
    start_late(app, monkeypatch)
    wait_for("the warning", 30, lambda: "have expired" in app.trouble())
    app.put(row(11, v=2), *END)
    assert app.sums()[-1] == 2


@pytest.mark.parametrize(("has_snapshot", "is_updated"), list(itertools.product([True, False], repeat=2)))
def test_expired_records_that_no_snapshot_has_are_reported(own_cluster, monkeypatch, has_snapshot, is_updated):
    for name in "fps":
        own_cluster.create(name, 1)
    own_cluster.configure("analyst-1", "snapshot-interval = 1h")
    own_cluster.run("weirctl", "sql", "create", "a", "-", "--from", "latest", stdin=RUNNING)
    for count in range(1, 2 + has_snapshot):
        own_cluster.local("restart", "analyst-1")
        own_cluster.run("weir", "put", "f", stdin=lines([row(count)]))
        wait_for("a checkpoint", 60, lambda count=count: checkpointed(own_cluster) == count)
    own_cluster.local("kill", "analyst-1")
    if is_updated:
        own_cluster.run("weirctl", "sql", "update", "a", "-", stdin=RUNNING + output("p", "SELECT k, v FROM f"))
    own_cluster.run("weirctl", "stream", "retention", "f", "1h")
    start_later(own_cluster, monkeypatch, "+90m")
    wait_for("the warning", 30, lambda: "may lack records" in describe(own_cluster)["trouble"])


def lose_broker(cluster):
    cluster.local("kill", "broker-2")
    names = (f"probe-{number}" for number in itertools.count())
    wait_for("its absence", 60, lambda: "need 3 brokers" in cluster.run("weirctl", "stream", "create", next(names), check=False).stderr)


def await_failing_snapshots(cluster):
    """Their stream cannot be created while a broker is down."""
    wait_for("the warning", 90, lambda: "its snapshots fail" in cluster.run("weirctl", "health", check=False).stdout)


@pytest.mark.parametrize(("stops", "interval"), [(False, "1s"), (True, "1m")], ids=["running", "stopped"])
def test_snapshots_that_fail_are_reported_and_retried(own_cluster, monkeypatch, stops, interval):
    app = Application(own_cluster, WATERMARKED + output("s", "SELECT k, v FROM f"), row(1))
    own_cluster.configure("analyst-1", f"snapshot-interval = {interval}")
    own_cluster.local("restart", "analyst-1")
    lose_broker(own_cluster)
    control(app, "update", "-", "--from", "trim-horizon", sql=RUNNING)
    wait_for("the total", 60, lambda: app.sums() == [1, 1])
    if stops:
        control(app, "stop")
    await_failing_snapshots(own_cluster)
    own_cluster.local("start", "broker-2")
    wait_for("its end", 90, lambda: not app.trouble())
    start_late(app, monkeypatch)
    own_cluster.run("weir", "put", "f", stdin=lines([row(2, v=2)]))
    wait_for("the next total", 60, lambda: app.sums() == [1, 1, 3])


def test_a_rewrite_waits_for_its_snapshot(own_cluster):
    sql = WATERMARKED + output("s", SESSIONS % "v")
    app = Application(own_cluster, sql + LENIENT, row(1, v=4), row(3, k=3), row(12, w="bad"), row(21, w="bad"))
    app.update(sql + STRICT, row(17, k=5))
    lose_snapshot(app)
    await_wait(app)
    lose_broker(own_cluster)
    control(app, "update", "-", "--accept-repeats", sql=sql + STRICT)
    await_failing_snapshots(own_cluster)
    own_cluster.run("weir", "put", "f", stdin=lines([row(100, v=10), row(200, v=20), *END]))
    for command, name in ("kill", "analyst-1"), ("start", "broker-2"), ("start", "analyst-1"):
        own_cluster.local(command, name)
    wait_for("a checkpoint", 90, lambda: checkpointed(own_cluster) == app.records + 4)
    assert app.sums() == [4, 10, 20]


def test_a_new_application_is_divided_although_its_input_is_old(own_cluster, monkeypatch):
    """It reads as one task until the broker is back."""
    app = Application(own_cluster, WINDOWED, row(1))
    expire_input(own_cluster, monkeypatch)
    app.put(row(2, v=2))
    lose_broker(own_cluster)
    control(app, "update", "-", "--from", "trim-horizon", "--tasks", "1+2", sql=WINDOWED)
    wait_for("the record", 30, lambda: describe(own_cluster)["records"] == 1)
    own_cluster.local("start", "broker-2")
    wait_for("the tasks", 60, lambda: has_tasks(app, "1+2"))
    own_cluster.run("weir", "put", "f", stdin=lines(END))
    wait_for("the result", 60, lambda: app.sums() == [2])
    assert not app.trouble()


def test_a_stop_without_a_snapshot_is_reported_until_there_is_one(own_cluster, monkeypatch):
    own_cluster.configure("analyst-1", "snapshot-interval = 1h")
    app = Application(own_cluster, RUNNING, row(1))
    own_cluster.local("restart", "analyst-1")
    app.put(row(2, v=2))
    own_cluster.local("kill", "analyst-1")
    control(app, "stop")
    own_cluster.local("start", "analyst-1")
    wait_for("the warning", 60, lambda: "is not saved" in own_cluster.run("weirctl", "health", check=False).stdout)
    assert "retries by itself" not in own_cluster.run("weirctl", "health", check=False).stdout
    control(app, "start")
    started = describe(own_cluster)
    assert started["state"] == "STARTING" or started["tasks"]
    app.put(row(3, k=2))
    control(app, "stop")
    expire_input(own_cluster, monkeypatch)
    assert not app.trouble()
    control(app, "start")
    app.put(row(4, v=4))
    assert app.sums() == [1, 3, 7]
