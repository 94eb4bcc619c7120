"""The stamps by which controllers recognize recent copies of brokers' disks."""
import os
import time

import pytest

from harness import wait_for, wait_until
from harness.clients import client
from test_identity import SERVERS, ask, data, each, like, snapshot, stamps, swap, wait_finding, wait_whole

pytestmark = pytest.mark.cluster(controllers=1)


@pytest.fixture
def c(own_cluster):
    own_cluster.create("kept", 1)
    own_cluster.run("weir", "put", "kept", stdin="record\n")
    wait_whole(own_cluster)
    return own_cluster


def test_health_reports_a_write_of_the_stamps_that_hangs(c):
    pipe = data(c, "controller-1") / "stamps.new"
    wait_for("no write is under way", 30, lambda: c.run("mkfifo", pipe, check=False).returncode == 0)
    c.create("change", 1)
    wait_finding(c, "stamps_not_stored")
    with open(os.open(pipe, os.O_RDWR), "rb"):
        pipe.unlink()
        wait_whole(c)


def test_health_reports_a_write_of_the_origin_that_hangs(c):
    pipe = data(c, "broker-1") / "origin.tmp"
    wait_for("no write is under way", 30, lambda: c.run("mkfifo", pipe, check=False).returncode == 0)
    c.create("change", 1)
    wait_for("health names the file", 60, lambda: "origin: the write hangs" in str(ask(c, "health")))
    with open(os.open(pipe, os.O_RDWR), "rb"):
        pipe.unlink(missing_ok=True)
        wait_whole(c)


def wait_idle(c):
    """Until broker-1 has not raised its stamp for 5 s."""
    origin = data(c, "broker-1") / "origin"
    wait_for("an idle broker leaves its stamp alone", 60, lambda: time.time() - origin.stat().st_mtime > 5)


def expect_rejected_copy(c):
    assert "lacks writes" in c.run(*like(c, "broker-1", "--data-dir", data(c, "broker-1", "copy")), check=False, timeout=30).stderr
    c.local("start", "broker-1")
    c.wait_in_sync("kept")


def test_a_copy_from_just_before_a_clean_stop_is_rejected(c):
    c.configure("broker-1", "shutdown-handover = 0ms")  # a change of the metadata would raise the stamp
    wait_idle(c)
    snapshot(c, ["broker-1"])
    c.local("term", "broker-1")
    expect_rejected_copy(c)


def test_writes_raise_the_stamp(c):
    def has_risen():
        c.run("weir", "put", "kept", stdin="more\n")
        return stamps(c)[1, 1] > before + 3

    snapshot(c, ["broker-1"])
    wait_idle(c)
    before = stamps(c)[1, 1]
    wait_until(has_risen, 25, "the stamp does not rise", every=0.5)
    c.local("kill", "broker-1")
    expect_rejected_copy(c)


def test_an_unnoticed_copy_and_a_lagging_replica_lose_no_record(c):
    c.local("term", "broker-2")
    c.run("weir", "put", "kept", stdin="copied\n")
    snapshot(c, ["broker-1"])
    c.run("weir", "put", "kept", stdin="forgotten\n")
    each(c, "kill", ["controller-1", "broker-3"])
    (data(c, "controller-1") / "stamps").unlink(missing_ok=True)
    swap(c, ["broker-1"], "true", "copy")
    each(c, "start", ["broker-2", "broker-3", "controller-1"])
    c.wait_in_sync("kept")
    assert c.run("weir", "get", "kept").stdout.split() == ["record", "copied", "forgotten"]


def raise_stamp(c, by):
    def has_risen():
        c.run("weir", "put", "busy", stdin="more\n")
        return stamps(c)[1, 1] > before + by

    before = wait_for("the disk has a stamp", 30, lambda: stamps(c).get((1, 1)))
    wait_until(has_risen, 60, "the stamp does not rise", every=0.5)


def test_health_reports_disks_that_are_newer_than_the_controllers(c):
    c.create("busy", 1)
    raise_stamp(c, 1)
    file = data(c, "controller-1") / "stamps"
    old = file.read_bytes()
    raise_stamp(c, 11)
    each(c, "kill", SERVERS)
    file.write_bytes(old)  # as in a snapshot with the same metadata
    each(c, "start", SERVERS)
    c.wait_in_sync("kept")
    wait_finding(c, "uneven_snapshots")
    c.local("term", "controller-1")
    c.local("start", "controller-1")
    wait_finding(c, "uneven_snapshots")
    c.run("weirctl", "acknowledge", "disks/snapshots")
    each(c, "kill", SERVERS)  # a power cut is not reported
    each(c, "start", SERVERS)
    c.wait_in_sync("kept")
    wait_whole(c)


def test_a_disk_that_forgets_synced_stamps_is_rejected(c):
    c.create("busy", 1)
    raise_stamp(c, 1)
    old = {file: file.read_bytes() for file in data(c, "broker-1").rglob("origin")}
    raise_stamp(c, 3)
    c.local("kill", "broker-1")
    for file, content in old.items():
        file.write_bytes(content)  # as after a power cut, if the disk lied about its syncs
    for _ in "by the controller", "by its mark":
        assert "restored from a copy" in c.run(*like(c, "broker-1"), check=False, timeout=30).stderr
    assert c.run("weir", "get", "kept").stdout == "record\n"


def test_a_frozen_controller_is_no_uneven_snapshot(c):
    kinesis = client(c, "kinesis")
    c.create("busy", 1)
    raise_stamp(c, 1)
    kinesis.put_record(StreamName="busy", PartitionKey="k", Data=b"more")
    c.local("stop", "controller-1")
    for _ in range(50):  # a dozen stamps
        kinesis.put_record(StreamName="busy", PartitionKey="k", Data=b"more")
        time.sleep(0.5)
    each(c, "kill", SERVERS)
    each(c, "start", SERVERS)
    c.wait_in_sync("kept")
    wait_whole(c)
