"""Rebuilds, drains and new shards on small disks. Needs a mount namespace of its own."""
import os
import shutil

import pytest
from harness import wait_for

pytestmark = pytest.mark.cluster(controllers=1, settings=("segment-bytes=4MiB", "journal-files=3", "disk-reserve=40MiB"))


@pytest.fixture
def mounts(cluster, tmp_path):
    """Two further disks of broker-1, whose first is drained."""
    paths = [tmp_path / "second", tmp_path / "third"]
    for path in paths:
        path.mkdir()
        cluster.run("mount", "-t", "tmpfs", "-o", "size=160m", "none", str(path))
    first = f"{cluster.dir}/broker-1/data"
    cluster.configure("broker-1", f"data-dir = {first}, {paths[0]}/weir, {paths[1]}/weir\ngroups-per-dir = 1")
    wait_for("the disks", 30, lambda: len(disks(cluster)) == 2)
    cluster.run("weirctl", "disk", "drain", "broker-1", first)
    yield paths
    cluster.run("umount", "--lazy", *map(str, paths))


def disks(cluster):
    listed = cluster.json("weirctl", "disk", "list")["disks"]
    return [(disk["state"], disk["assigned_replicas"]) for disk in listed if disk["path"].endswith("/weir")]


def test_only_what_fits_goes_to_a_disk(cluster, admin, mounts):
    second, third = mounts
    cluster.create("large", 2)
    for i in range(160):
        admin.kinesis.put_record(StreamName="large", PartitionKey="a", ExplicitHashKey=str(i % 2 << 127), Data=os.urandom(1 << 19))

    cluster.run("fallocate", "-l", str(shutil.disk_usage(second).free - (30 << 20)), f"{second}/ballast")
    wait_for("the disk is full", 30, lambda: "is full" in cluster.run("weirctl", "events").stdout)
    cluster.create("small", 4)
    assert disks(cluster) == [("full", 1), ("ok", 5)]
    check = cluster.run("weirctl", "upgrade", "check", check=False)
    assert check.returncode == 1 and f"{second}/weir of broker-1 is full" in check.stdout
    cluster.run("fallocate", "-l", str(shutil.disk_usage(third).free - (30 << 20)), f"{third}/ballast")

    def is_rejected(*command):
        return "is full: free space" in cluster.run("weirctl", *command, check=False).stderr

    def takes_no_stream():
        cluster.run("weirctl", "stream", "delete", "probe", check=False)
        return is_rejected("stream", "create", "probe")
    wait_for("its zone is full", 30, takes_no_stream)
    assert is_rejected("shard", "split", "small", "0")
    for disk in mounts:
        (disk / "ballast").unlink()

    def large_one_waits():
        return disks(cluster)[0] == ("ok", 5) and "no room" in cluster.json("weirctl", "moves", "list")["waits_for"]
    cluster.run("weirctl", "disk", "drain", "broker-1", f"{third}/weir", "--no-wait")
    wait_for("the small ones move", 60, large_one_waits)
    shutil.rmtree(third / "weir")
    wait_for("health tells", 60, lambda: "not rebuilt yet" in cluster.run("weirctl", "health", check=False).stdout)
    wait_for("the rebuild waits too", 30, large_one_waits)
    cluster.run("mount", "-o", "remount,size=400m", str(second))
    wait_for("the rebuild", 60, lambda: disks(cluster)[0] == ("ok", 6))
    cluster.wait_in_sync("large")
