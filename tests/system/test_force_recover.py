"""weirctl shard force-recover while a replica is being replaced, or the controller has just changed."""
import json
import os
import shutil
import signal
from concurrent.futures import ThreadPoolExecutor, wait

import pytest

from harness import attempt, wait_for


@pytest.mark.cluster(controllers=1)
def test_a_shard_recovers_when_the_second_disk_is_lost_during_a_rebuild(own_cluster):
    def shard():
        return own_cluster.shards("s")[0]

    own_cluster.create("s", 1)
    own_cluster.run("weir", "put", "s", stdin="before\n")
    own_cluster.wait_in_sync("s")
    survivor, epoch = shard()["leader"], shard()["epoch"]
    first, second = (replica["broker"] for replica in shard()["replicas"] if replica["broker"] != survivor)
    own_cluster.local("kill", first)
    shutil.rmtree(own_cluster.groups(first)[0])
    own_cluster.local("kill", second)
    own_cluster.local("start", first)
    wait_for("the new replica joins, which needs the former majority too", 30, lambda: shard()["epoch"] > epoch)
    recover = "weirctl", "shard", "force-recover", "s", shard()["id"], "--survivor", survivor, "--accept-loss"
    assert "may come back" in own_cluster.run(*recover, check=False).stderr
    shutil.rmtree(own_cluster.groups(second)[0])
    own_cluster.local("start", second)
    wait_for("the recovery is accepted", 30, lambda: attempt(lambda: own_cluster.run(*recover), "may come back"))
    own_cluster.run("weir", "put", "s", stdin="after\n")
    assert own_cluster.run("weir", "get", "s").stdout.split() == ["before", "after"]
    wait_for("three replicas", 60, lambda: len(shard()["replicas"]) == 3)


@pytest.mark.cluster(controllers=1, controller_settings=("broker-timeout=60s",))
@pytest.mark.parametrize("source, late", [("--survivor=broker-1", (2, 3)), ("--empty", (1, 2, 3))], ids=["survivor", "empty"])
def test_a_new_controller_gives_up_no_replica_that_has_yet_to_register(own_cluster, source, late):
    own_cluster.create("s", 1)
    own_cluster.run("weir", "put", "s", stdin="kept\n")
    pids = [own_cluster.pid(f"broker-{number}") for number in late]
    own_cluster.local("kill", "controller-1")
    with ThreadPoolExecutor() as threads:
        try:
            for pid in pids:
                os.kill(pid, signal.SIGSTOP)
            before = own_cluster.log("controller-1").count(" registered: ")
            own_cluster.local("start", "controller-1")
            wait_for("the other brokers register", 30, lambda: own_cluster.log("controller-1").count(" registered: ") >= before + 3 - len(late))
            recovery = threads.submit(own_cluster.run, "weirctl", "shard", "force-recover", "s", "0", source, "--accept-loss", "--insist", check=False)
            wait([recovery], 4)
        finally:
            for pid in pids:
                os.kill(pid, signal.SIGCONT)
    assert "needs no forced recovery" in recovery.result().stderr, recovery.result()
    assert own_cluster.run("weir", "get", "s").stdout.split() == ["kept"]


@pytest.mark.cluster(controllers=1, controller_settings=("broker-timeout=60s",))
def test_health_calls_no_broker_down_that_has_yet_to_register(own_cluster):
    def health():
        return json.loads(own_cluster.run("weirctl", "health", "--json", check=False).stdout)

    def findings_with(registered):
        wait_for("the registrations", 30, lambda: own_cluster.log("controller-1").count(" registered: ") >= before + registered)
        return [(finding["code"], finding["severity"]) for finding in health()["findings"]]

    own_cluster.create("s", 1)
    pids = [own_cluster.pid(f"broker-{number}") for number in (2, 3)]
    own_cluster.local("kill", "controller-1")
    before = own_cluster.log("controller-1").count(" registered: ")
    try:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        own_cluster.local("start", "controller-1")
        assert findings_with(1) == [("brokers_awaited", "problem")]
        os.kill(pids[0], signal.SIGCONT)
        assert findings_with(2) == [("brokers_awaited", "warning")]
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)
    wait_for("no findings", 60, lambda: not health()["findings"])


@pytest.mark.cluster(controllers=1, controller_settings=("broker-timeout=60s",))
def test_a_new_controller_does_not_vouch_for_dead_brokers(own_cluster):
    def health_after_restart(*killed, registering):
        for name in "controller-1", *killed:
            own_cluster.local("kill", name)
        own_cluster.local("start", "controller-1")
        wait_for("the registrations", 30, lambda: sum(broker["session"] for broker in brokers()) == registering)
        assert own_cluster.run("weirctl", "upgrade", "check", check=False).returncode == 1
        done = own_cluster.run("weirctl", "health", "--json", check=False)
        report = json.loads(done.stdout)
        assert done.returncode == 1 and not report["healthy"]
        return report["takes_records"], {finding["code"] for finding in report["findings"]} & {"broker_down", "brokers_awaited"}

    def brokers():
        return own_cluster.json("weirctl", "cluster", "status")["brokers"]

    own_cluster.create("s", 1)
    own_cluster.local("kill", "broker-3")
    wait_for("its death", 30, lambda: not brokers()[2]["alive"])
    own_cluster.run("weir", "put", "s", stdin="taken\n")
    assert health_after_restart(registering=2) == (True, {"broker_down"})
    assert health_after_restart("broker-2", registering=1) == (None, {"broker_down", "brokers_awaited"})
    assert "records are accepted" not in own_cluster.run("weirctl", "cluster", "status").stdout
    assert [broker["awaited"] for broker in brokers()] == [False, True, False]
    for name in "broker-2", "broker-3":
        own_cluster.local("start", name)
