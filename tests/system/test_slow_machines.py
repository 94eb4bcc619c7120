"""A machine whose disk is slow loses its leaderships and is named, and one that stops hands them over: docs/operating/failures.md."""
import json
import re
import subprocess
import tempfile

import pytest

from harness import Administrator, attempt, patient, wait_for, wait_until
from harness.base import expect_throughout
from harness.load import Load
from harness.network import number

pytestmark = pytest.mark.site(settings=["limit-write-bytes=0", "limit-write-records=0"])
LINE = "x" * 9999 + "\n"


def leaders(site):
    return [shard["leader"] for shard in attempt(lambda: site.shards("orders")) or [{"leader": None}]]


def active(site):
    return wait_for("an active controller", 60, lambda: attempt(site.active_controller))


def health(site):
    return json.loads(site.ctl("health", "--json", "--timeout", "10s", check=False).stdout or '{"findings": []}')["findings"]


def wait_named(site, name, code):
    wait_until(lambda: any(finding["code"] == code and name in finding["what"] for finding in health(site)), 40, lambda: str(health(site)), every=1)


def wait_left(site, name, meanwhile=lambda: None):
    def has_left():
        meanwhile()
        return not {name, None} & set(leaders(site))
    wait_until(has_left, 60, f"{name} still leads", every=1)


def checkpointer(site):
    tables = Administrator(site).dynamodb
    tables.create_table(TableName="leases", KeySchema=[{"AttributeName": "key", "KeyType": "HASH"}],
                        AttributeDefinitions=[{"AttributeName": "key", "AttributeType": "S"}], BillingMode="PAY_PER_REQUEST")
    return lambda: tables.put_item(TableName="leases", Item={"key": {"S": "shard"}})


@pytest.mark.parametrize("pace", [{"ms": 10 ** 9}, {"ms": 0, "mb_per_s": 0.3}], ids=["hangs", "crawls"])
def test_a_disk_that_stops_the_only_producer(site, pace):
    """Its other shards get nothing either, so the other brokers have no writes to compare with."""
    site.create("orders", 6)
    slow, lines = f"broker-{number(active(site)) % 3 + 1}", 15000
    site.sync(pace["ms"], slow, mb_per_s=pace.get("mb_per_s", 0))
    with tempfile.TemporaryFile("w+") as file:
        file.write(LINE * lines)
        file.seek(0)
        with subprocess.Popen(["weir", "put", "orders", "--quiet"], stdin=file, env=site.env) as producer:
            try:
                wait_left(site, slow)
                assert producer.wait(patient(60)) == 0
            finally:
                producer.kill()
    wait_named(site, slow, "broker_unfit")
    assert site.run("sh", "-c", "weir get orders | wc -l").stdout.strip() == str(lines)


def test_the_disk_of_the_active_machine_hangs_after_one_put(site):
    site.create("orders", 6)
    machine = number(active(site))
    site.hang(machine)
    site.run("weir", "put", "orders", stdin="one\n")
    wait_left(site, f"broker-{machine}")
    assert active(site) != f"controller-{machine}"
    wait_named(site, f"broker-{machine}", "broker_unfit")
    assert site.run("weir", "get", "orders").stdout == "one\n"


def test_a_disk_hangs_soon_after_another_has_recovered(site):
    site.create("orders", 6)
    for name in "broker-1", "broker-2":
        site.sync(0)
        site.wait_in_sync("orders")
        site.hang(name)
        site.run("weir", "put", "orders", stdin=LINE * 12)
        wait_left(site, name)
        wait_named(site, name, "broker_unfit")


def test_a_slow_controller_hands_over_and_is_named(site):
    checkpoint, first = checkpointer(site), active(site)
    site.sync(500, first)
    wait_for("another controller takes over", 60, lambda: checkpoint() and active(site) != first)
    wait_named(site, first, "controller_disk_slow")
    assert "this disk is slow and others are not" in site.log(first)
    site.sync(0)
    wait_for("health is green", 60, lambda: checkpoint() and not health(site))

    second = active(site)
    follower = next(name for name in site.names_of("controller") if name not in (first, second))
    site.sync(500, follower)
    with Load(lambda *_: checkpoint(), [1], 0.05):
        wait_named(site, follower, "controller_disk_slow")
    assert active(site) == second


def test_nothing_moves_if_all_are_equally_slow(site):
    def state():
        return active(site), [(shard["leader"], shard["epoch"]) for shard in site.shards("orders")]

    site.create("orders", 6)
    site.wait_in_sync("orders")
    checkpoint, before = checkpointer(site), state()
    site.sync(600)
    with Load(lambda call, _: call(), [checkpoint, lambda: site.run("weir", "put", "orders", stdin=LINE * 12)]):
        expect_throughout(25, lambda: state() == before, "a leadership has moved")
    assert not [finding for finding in health(site) if "slow" in finding["what"]]


@pytest.mark.parametrize("rtt_ms", [0, 20])
def test_a_reboot_of_the_active_machine_hands_everything_over(site, rtt_ms):
    site.zones(rtt_ms)
    site.sync(5)
    site.create("orders", 12)
    for _ in range(3):
        machine = number(active(site))
        broker, names = f"broker-{machine}", [f"controller-{machine}", f"broker-{machine}"]
        wait_for(f"{broker} leads", 60, lambda broker=broker: site.ctl("leader", "balance", check=False) and broker in leaders(site))
        site.wait_in_sync("orders")
        site.term(*names)
        assert re.findall(r"stops, leading (\d+)", site.log(broker))[-1] == "0"
        site.start(*names)
        site.wait_safe()


@pytest.mark.main
@pytest.mark.site(slow_disks=False)
def test_a_command_moves_the_active_controller(site):
    def refusal(name):
        result = site.ctl("controller", "activate", name, check=False)
        return result.returncode != 0 and result.stderr

    for name in ("controller-2", "controller-3", "controller-3", "1"):
        assert site.json("weirctl", "controller", "activate", name) == {"active": int(name[-1])}
        assert active(site) == f"controller-{name[-1]}"
    assert "there is no controller-7" in refusal("7")
    assert "is named like" in refusal("broker-2")
    site.kill("controller-2")
    wait_named(site, "controller-2", "controller_down")
    assert "controller-2 cannot take over: it does not respond" in refusal("2")
    assert active(site) == "controller-1"
