"""Requests of a worker get no response (tests/support/failing_requests.c). That changes no result."""
import pytest
import test_sql_expired
from test_sql_closed import lose_snapshots
from test_sql_delayed import CHANGES, RUNNING, WINDOWED, await_loss, control, stopped
from test_sql_mismatches import STAGGERED, expire_input, restart_later
from test_sql_shifts import ALONE
from test_sql_update_inputs import END, MINUTES, SESSIONS, Application, output, row

from harness import wait_for

pytestmark = test_sql_expired.pytestmark


@pytest.fixture
def start_failing(own_cluster, monkeypatch):
    """Restarts the worker of a stopped application, and starts that."""
    def start(app, requests):
        monkeypatch.setenv("WEIR_FAIL", requests)
        own_cluster.local("restart", "analyst-1", "--bin", f"{own_cluster.bin}/../tests/failing")
        control(app, "start")
    yield start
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
def test_a_drain_is_replayed(own_cluster, monkeypatch, start_failing, requests):
    app = Application(own_cluster, ALONE + output("p", MINUTES % "v"), row(0), row(30, v=2), row(38, k=2))
    app.update(ALONE + output("p", STAGGERED.replace("'20'", "'7'") % "v"), row(39, k=2))
    restart_later(own_cluster, monkeypatch, "+2h")
    stop_without_snapshot(app)
    start_failing(app, requests)
    app.put(row(40, v=4), *END)
    assert (app.sums(), sum(app.sums("p")), app.trouble()) == ([1, 6], 7, "")


@pytest.mark.parametrize("requests", ["status", "leaders"])
def test_a_rebuild_with_expired_records_is_reported(own_cluster, monkeypatch, start_failing, requests):
    app = Application(own_cluster, RUNNING, row(1))
    expire_and_extend(own_cluster, monkeypatch)
    stop_without_snapshot(app)
    start_failing(app, requests)
    wait_for("the warning", 30, lambda: "may lack records" in app.trouble())


@CHANGES
@pytest.mark.parametrize("has_expired", [True, False], ids=["expired", "retained"])
def test_a_delayed_update_waits_only_if_records_have_expired(own_cluster, monkeypatch, start_failing, sql, change, tasks, has_expired):
    app = stopped(own_cluster, sql, tasks)
    control(app, "update", "-", sql=sql.replace(*change))
    if has_expired:
        expire_and_extend(own_cluster, monkeypatch)
    else:
        restart_later(own_cluster, monkeypatch, "+13h")
    start_failing(app, "status,leaders")
    if has_expired:
        await_loss(app)
        control(app, "update", "-", "--accept-loss", sql=sql)
    app.put(row(11, v=2), *END)
    assert app.sums()[-1] == 3


def test_an_update_waits_if_records_expire_during_its_drain(own_cluster, monkeypatch, start_failing):
    sql = RUNNING + output("p", MINUTES % "v")
    app = stopped(own_cluster, sql)
    control(app, "update", "-", sql=RUNNING.replace("(v)", "(ABS(v))") + output("p", SESSIONS % "v"))
    start_failing(app, "describe,read,definition")
    wait_for("the drain", 60, lambda: "draining the old" in own_cluster.log("analyst-1"))
    expire_input(own_cluster, monkeypatch)
    await_loss(app)
    control(app, "update", "-", "--accept-loss", "--accept-repeats", sql=sql)
    app.put(row(11, v=2), *END)
    assert app.sums()[-1] == 3


def test_update_names_a_shard_that_does_not_respond(own_cluster, monkeypatch):
    stopped(own_cluster, WINDOWED)
    expire_and_extend(own_cluster, monkeypatch)
    for number in 1, 2, 3:
        own_cluster.local("kill", f"broker-{number}")
    for command in ("update", "a", "-"), ("scale", "a", "1+2"):
        result = own_cluster.run("weirctl", "sql", *command, stdin=WINDOWED.replace("(v)", "(ABS(v))"), check=False)
        assert result.returncode != 0 and "shard 0 of f does not respond" in result.stderr
    own_cluster.run("weirctl", "sql", "update", "a", "-", "--dry-run", stdin=WINDOWED)
