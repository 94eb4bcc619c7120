"""The internal streams with the results of functions, beside quotas, keys, the archive, restores and time."""
import os
import shutil

import pytest
from test_late_keys import PARTITIONED, RECORDS, Delivery

from delivery_trouble import Rig
from harness import unique, wait_for
from harness.results import result_streams
from harness.base import FAKETIME, expect_throughout

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, archivists=1)


@pytest.fixture(scope="module")
def rig(cluster):
    return Rig(cluster)


@pytest.fixture
def delivery(rig, subscribers):
    made = Delivery(rig, subscribers)
    made.stuck = None
    rig.deliver(made.name, [], *made.options, "--prefix", "data/")
    yield made
    rig.ctl("delete", made.name)
    wait_for("its streams go", 60, lambda: not result_streams(rig.cluster))


def deliver_one(delivery):
    count = len(delivery.ids()) + 1
    delivery.rig.put(delivery.name, RECORDS[:1])
    wait_for("the object", 50, lambda: len(delivery.ids()) == count)
    delivery.rig.wait(delivery.name, delivery.counted, count)


def wait_for_generations(cluster, *wanted):
    wait_for(f"generations {wanted}", 30, lambda: tuple(int(name.split("_")[-1]) for name in result_streams(cluster)) == wanted)


def test_they_use_no_quota(delivery, rig, cluster):
    deliver_one(delivery)
    kinesis = rig.client("kinesis")
    shards = len(kinesis.list_streams()["StreamNames"])
    cluster.run("weirctl", "cluster", "limits", "--open-shards", str(shards + 1))
    kinesis.create_stream(StreamName="last", ShardCount=1)
    with pytest.raises(kinesis.exceptions.LimitExceededException):
        kinesis.create_stream(StreamName="beyond", ShardCount=1)
    assert kinesis.describe_limits()["OpenShardCount"] == shards + 1


def test_they_follow_the_key_and_hold_on_to_none(delivery, cluster):
    deliver_one(delivery)
    cluster.run("weirctl", "keyring", "create", "--alias", "alias/source")
    cluster.run("weirctl", "stream", "encrypt", delivery.name, "--key", "alias/source")
    deliver_one(delivery)
    deliver_one(delivery)
    wait_for_generations(cluster, 2)
    uses = cluster.run("weirctl", "keyring", "describe", "alias/source").stdout
    assert delivery.name in uses and "_weir_results_" not in uses


def test_old_ones_are_replaced_and_unused_ones_deleted(delivery, rig, cluster, monkeypatch):
    def restart_at(offset):
        with monkeypatch.context() as patch:
            for key, value in {"LD_PRELOAD": FAKETIME, "FAKETIME": offset, "FAKETIME_DONT_FAKE_MONOTONIC": "1"}.items():
                patch.setenv(key, value)
            cluster.local("restart", "delivery-1")

    if not os.path.exists(FAKETIME):
        pytest.skip("libfaketime is not installed")
    deliver_one(delivery)
    try:
        restart_at("+2d")
        deliver_one(delivery)
        wait_for_generations(cluster, 2)
        rig.ctl("update", delivery.name, "--through", "")
        restart_at("+15d")
        wait_for_generations(cluster)
    finally:
        cluster.local("restart", "delivery-1")


def test_one_that_a_restore_brings_back_is_replaced(delivery, cluster):
    deliver_one(delivery)
    [results] = result_streams(cluster)
    cluster.wait_in_sync(results)
    cluster.local("term", "delivery-1")
    cluster.run("weirctl", "controller", "backup", "--out", f"{cluster.dir}/backup")
    cluster.run("weirctl", "stream", "delete", results)
    wait_for_generations(cluster)
    cluster.local("term", "controller-1")
    shutil.rmtree(f"{cluster.dir}/controller-1/data")
    with open(f"{cluster.dir}/controller-1/config", "a", encoding="utf-8") as file:
        file.write(f"restore-file = {cluster.dir}/backup\n")
    cluster.local("start", "controller-1")
    cluster.local("start", "delivery-1")
    deliver_one(delivery)
    wait_for_generations(cluster, 2)


def test_a_source_that_is_kept_forever(delivery, cluster):
    cluster.run("weirctl", "archive", "set", "--target", "lake")
    cluster.run("weirctl", "stream", "archive", delivery.name, "--local", "6h", "--allow-clear")
    cluster.run("weirctl", "stream", "retention", delivery.name, "forever")
    deliver_one(delivery)
    wait_for_generations(cluster, 1)


def kill_broker(cluster, name):
    cluster.local("kill", name)
    wait_for("the failover", 60,
             lambda: "2 are alive" in cluster.run("weirctl", "stream", "create", unique("probe"), "--timeout", "2s", check=False).stderr)


def test_a_delivery_starts_with_two_brokers(delivery, rig, cluster):
    """The third gets the results when it is back, so that another one can fail."""
    rig.ctl("delete", delivery.name)
    wait_for_generations(cluster)
    cluster.run("weirctl", "keyring", "create", "--alias", "alias/two")
    cluster.run("weirctl", "stream", "encrypt", delivery.name, "--key", "alias/two")
    cluster.wait_in_sync(delivery.name)
    try:
        kill_broker(cluster, "broker-3")
        delivery.stuck = "raw/data/"
        rig.put(delivery.name, RECORDS)
        rig.ctl("create", delivery.name, "--stream", delivery.name, "--interval", "500ms", "--error-prefix", "errors/",
                *delivery.options, *PARTITIONED)
        wait_for("an upload", 90, delivery.ids)
    finally:
        cluster.local("start", "broker-3")
    for name in delivery.name, *result_streams(cluster):
        cluster.wait_in_sync(name)
    try:
        kill_broker(cluster, "broker-1")
        delivery.keys[1] = "c"
        delivery.repeat()
        assert delivery.ids() == [1, 2]
    finally:
        cluster.local("start", "broker-1")
    cluster.wait_in_sync(delivery.name)


def test_only_exact_targets_get_one_in_advance(delivery, rig, cluster, subscribers):
    name = unique("http")
    wait_for_generations(cluster, 1)
    rig.ctl("target", "create", name, "--http", subscribers(delivery.respond).url)
    rig.deliver(name, [], "--target", name, "--through", f"{delivery.name}-f", "--backup", "lake")
    try:
        expect_throughout(10, lambda: len(result_streams(cluster)) == 1, "an idle shard has a stream")
    finally:
        rig.ctl("delete", name)


def test_full_disks_hold_a_batch_for_half_of_its_retention(delivery, rig, cluster, monkeypatch):
    def reserve(size):
        for number in 1, 2, 3:
            cluster.configure(f"broker-{number}", f"disk-reserve = {size}")

    deliver_one(delivery)
    cluster.local("term", "delivery-1")
    rig.put(delivery.name, RECORDS[1:])
    try:
        reserve("1000TiB")
        cluster.local("start", "delivery-1")
        delivery.health_says("cannot store the function's results")
        expect_throughout(75, lambda: delivery.ids() == [1], "the batch does not wait")
        with monkeypatch.context() as patch:
            for key, value in {"LD_PRELOAD": FAKETIME, "FAKETIME": "+13h", "FAKETIME_DONT_FAKE_MONOTONIC": "1", "FAKETIME_FORCE_MONOTONIC_FIX": "0"}.items():
                patch.setenv(key, value)
            rig.kill_worker()
        wait_for("the batch goes on", 150, lambda: delivery.ids() == [1, 2])
    finally:
        reserve("64MiB")
        cluster.local("restart", "delivery-1")
