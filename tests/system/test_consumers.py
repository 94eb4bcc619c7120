"""Consumers whose surroundings change: starting points, deleted streams, expiry and outages."""
import contextlib
import re
import signal
import subprocess
import time

import pytest
from harness import unique, wait_for
from harness.base import FAKETIME
from harness.consumers import consume, leases, put, reading

pytestmark = pytest.mark.cluster(controllers=1, controller_settings=("lease-term=3s",))


def stream_of(cluster, shards=1):
    name = unique("s")
    cluster.create(name, shards)
    return name


def restart_later(cluster, monkeypatch, hours):
    cluster.local("down")
    with monkeypatch.context() as later:
        for name, value in {"LD_PRELOAD": FAKETIME, "FAKETIME": f"+{hours}h", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}.items():
            later.setenv(name, value)
        cluster.local("up")


@contextlib.contextmanager
def blocking_worker(cluster, stream, log, *options):
    """Its callbacks for records never return. Yields a function that counts those that have begun."""
    log.touch()
    with subprocess.Popen(["weir-consume-worker", stream, stream, log, "block", *options], env=cluster.env) as process:
        try:
            yield lambda: log.read_text().count(" W ")
        finally:
            process.kill()


def test_blocked_callbacks_delay_no_shard_that_has_a_thread(cluster, tmp_path):
    stream = stream_of(cluster, 8)
    put(cluster, stream, range(400))
    with blocking_worker(cluster, stream, tmp_path / "log", "threads", "4096") as blocked:
        wait_for("a callback of each shard", 30, lambda: blocked() == 8)


def test_lag_in_seconds_outlasts_the_controller_and_the_brokers(cluster):
    def lags():
        page = cluster.run("weirctl", "metrics", "controller-1", check=False).stdout
        return [float(value) for value in re.findall(rf'^weir_application_behind_seconds{{application="{stream}"}} (\S+)', page, re.M)]
    stream = stream_of(cluster)
    put(cluster, stream, ["read"])
    cluster.run("weir", "consume", stream, stream, "--count", "1")
    put(cluster, stream, ["old"])
    stored = time.monotonic()
    wait_for("the record has waited", 30, lambda: sum(lags()) >= 8)
    put(cluster, stream, ["new"])
    cluster.local("term", "controller-1")
    cluster.local("start", "controller-1")
    wait_for("the leader has reported", 30, lambda: any(lags()))
    age = time.monotonic() - stored
    assert sum(lags()) >= age - 3
    for verb in "term", "start":
        for name in cluster.names():
            cluster.local(verb, name)
    wait_for("the leader has read its log", 30, lambda: time.monotonic() - stored - 3 <= sum(lags()))


def test_a_start_in_the_future_is_waited_for_over_a_split(cluster):
    stream, start = stream_of(cluster), int(time.time()) + 8
    with consume(cluster, stream, stream, "--from", "at-timestamp", str(start)) as worker:
        wait_for("it has a lease", 30, lambda: leases(cluster, stream))
        put(cluster, stream, ["parent"])
        cluster.run("weirctl", "stream", "reshard", stream, "2")
        put(cluster, stream, ["child"])
        wait_for("the start", 30, lambda: time.time() > start)
        put(cluster, stream, ["late"])
        expected = cluster.run("weir", "get", stream, "--from", "at-timestamp", str(start)).stdout.split()
        wait_for("the records since the start", 30, lambda: set(expected) <= set(worker.records()))
        assert sorted(worker.records()) == sorted(expected) and "late" in expected


def test_latest_gets_all_of_a_stream_that_is_created_again(cluster):
    stream = stream_of(cluster)
    with consume(cluster, stream, stream, "--from", "latest") as worker:
        wait_for("it has a lease", 30, lambda: leases(cluster, stream))
        worker.process.send_signal(signal.SIGSTOP)
        cluster.run("weirctl", "stream", "delete", stream)
        cluster.create(stream, 1)
        put(cluster, stream, ["first"])
        worker.process.send_signal(signal.SIGCONT)
        wait_for("the record", 30, lambda: worker.records() == ["first"])


def test_a_worker_rejoins_although_one_stream_is_deleted(cluster):
    kept, deleted = stream_of(cluster), stream_of(cluster)
    with consume(cluster, kept, f"{kept},{deleted}") as worker:
        wait_for("it has both leases", 30, lambda: len(leases(cluster, kept)) == 2)
        cluster.run("weirctl", "stream", "delete", deleted)
        worker.process.send_signal(signal.SIGSTOP)
        wait_for("it has expired", 30, lambda: not leases(cluster, kept))
        put(cluster, kept, ["later"])
        worker.process.send_signal(signal.SIGCONT)
        wait_for("the record", 30, lambda: worker.records() == ["later"])


def test_an_outage_of_all_brokers_is_reported(own_cluster):
    stream = stream_of(own_cluster)
    put(own_cluster, stream, ["before"])
    with consume(own_cluster, "polls", stream) as polls, consume(own_cluster, "pushed", stream, "--push") as pushed, \
            reading(own_cluster, "get", stream, "--follow") as follows:
        wait_for("the first record", 30, lambda: polls.records() and pushed.records() and follows.records())
        for number in 1, 2, 3:
            own_cluster.local("kill", f"broker-{number}")
        wait_for("the reports", 60, lambda: all("no broker" in worker.errors() for worker in (polls, pushed, follows)))
        own_cluster.local("up")
        put(own_cluster, stream, ["after"])
        wait_for("the second record", 60, lambda: "after" in polls.records() and "after" in pushed.records())


def test_records_that_expire_around_a_split_are_reported(own_cluster, monkeypatch):
    for stream in "none", "parent", "child":
        own_cluster.run("weirctl", "stream", "create", stream, "--shards", "1", "--retention", "1h")
        put(own_cluster, stream, ["read"])
        own_cluster.run("weir", "consume", stream, stream, "--count", "1")
        put(own_cluster, stream, ["unread"] * 40 * (stream == "parent"))
        own_cluster.run("weirctl", "stream", "reshard", stream, "2")
        put(own_cluster, stream, ["unread"] * 40 * (stream == "child"))
    restart_later(own_cluster, monkeypatch, hours=2)
    for stream in "parent", "child", "none":
        put(own_cluster, stream, ["new"] * 40)
        if stream == "none":  # A drop between a reader's start and its first read is reported, even if the segment had no records.
            wait_for("the drops", 60, lambda: all(any(f"shard none/{shard}: records below" in own_cluster.log(name)
                                                      for name in own_cluster.names()) for shard in (1, 2)))
        done = own_cluster.run("weir", "consume", stream, stream, "--count", "40")
        assert done.stdout.split() == ["new"] * 40
        assert ("retention" in done.stderr or "expired" in done.stderr) == (stream != "none"), done.stderr


def test_records_that_expire_before_the_first_checkpoint_are_reported(own_cluster, monkeypatch, tmp_path):
    def begin_without_checkpoint(stream):
        with blocking_worker(own_cluster, stream, tmp_path / stream) as blocked:
            wait_for("a callback", 30, blocked)
        wait_for("the worker has expired", 30, lambda: not leases(own_cluster, stream))
        assert "TRIM_HORIZON" in own_cluster.run("weirctl", "app", "describe", stream, "--json").stdout

    for stream in "early", "late":
        own_cluster.run("weirctl", "stream", "create", stream, "--shards", "1", "--retention", "1h")
        put(own_cluster, stream, ["unread"] * 40)
    begin_without_checkpoint("early")
    restart_later(own_cluster, monkeypatch, hours=2)
    for stream in "early", "late":
        put(own_cluster, stream, ["new"])
    begin_without_checkpoint("late")  # what expired before its start is no loss
    for stream in "early", "late":
        done = own_cluster.run("weir", "consume", stream, stream, "--count", "1")
        assert done.stdout.split() == ["new"]
        assert ("retention" in done.stderr) == (stream == "early"), done.stderr
