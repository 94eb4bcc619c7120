"""A broker fits its groups to its loops and its disk. Needs a mount namespace of its own."""
import subprocess

import pytest
from test_retried_puts import read_all

from harness import Administrator, Cluster, wait_for
from harness.queue_load import metric

SETTINGS = ("loops=2", "groups-per-dir=auto", "journal-file-bytes=4MiB", "journal-files=4", "ring-bytes=4MiB", "block-bytes=512KiB", "disk-reserve=16MiB")
NO_WORKERS = {"controllers": 1, "deliveries": 0, "analysts": 0, "archivists": 0}


@pytest.fixture
def fast_disk(tmp_path):
    """Memory, which syncs at once. It is allocated only as it is written."""
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=8g", "none", tmp_path], check=True)
    yield tmp_path
    subprocess.run(["umount", "--lazy", tmp_path], check=True)


def test_new_directories_are_fitted_and_then_keep_their_groups(bin_dir, fast_disk):
    with Cluster(bin_dir, directory=str(fast_disk / "cluster"), settings=SETTINGS, **NO_WORKERS) as cluster:
        assert metric(cluster, "weir_disk_groups") == [2, 2, 2]
        cluster.create("s", 8)
        kinesis = Administrator(cluster).kinesis
        assert kinesis.put_records(StreamName="s", Records=[{"PartitionKey": str(i), "Data": b"x"} for i in range(200)])["FailedRecordCount"] == 0
        assert all(disk["assigned_replicas"] == 4 for disk in cluster.json("weirctl", "disk", "list")["disks"])
        for broker, line in ("broker-1", "loops = 4"), ("broker-2", "loops = 1"), ("broker-3", "groups-per-dir = 3"):
            cluster.configure(broker, line)
            cluster.wait_in_sync("s")
        assert metric(cluster, "weir_disk_groups") == [2, 2, 3]
        assert len(list(read_all(kinesis, "s"))) == 200

        subprocess.run(["mount", "-o", "remount,size=700m", fast_disk], check=True)
        cluster.configure("broker-1", f"data-dir = {fast_disk}/small")
        wait_for("the broker on a small disk has one group", 30, lambda: "allows 1 of 4 groups" in cluster.log("broker-1"))
        assert not list((fast_disk / "small").glob("group-*"))


@pytest.mark.cluster(settings=["loops=4"], **NO_WORKERS)
def test_without_auto_a_broker_has_one_group_and_reports_each_loop(own_cluster):
    assert metric(own_cluster, "weir_disk_groups") == [1, 1, 1]
    assert len(metric(own_cluster, "weir_loop_busy_ratio")) == 3 * 4
    wait_for("a loop has used CPU time", 60, lambda: max(metric(own_cluster, "weir_loop_busy_ratio")) > 0)
