"""One cluster carries all workloads and meets each entry: alone, and in random sequences. See tests/harness/README.md."""
import contextlib
import os
import random
import shutil
import tempfile

import pytest

from harness import Failed, wait_for, workloads
from harness.careless import Operator, Slip
from harness.entries import ENTRIES
from harness.lost_site import lose_site, use_minio
from harness.network import number
from harness.site import Site, enter_namespaces
from harness.system import System
from old_programs import programs_of, releases

FIRST_SEED = int(os.environ.get("WEIR_TEST_SEED", 1))
SHAPE = os.environ.get("WEIR_TEST_SITE", "")
SEQUENCES, SEQUENCE_ENTRIES = 20, 10
# For the default tier, which lacks their servers.
WITHOUT_TABLES = [load for load in workloads.WORKLOADS if load not in (workloads.postgres, workloads.iceberg)]
# With Kafka's clients alone, a cluster meets more of these in the same time.
KAFKA_ENTRIES = ("kill_broker", "kill_controller", "freeze_broker", "freeze_controller", "isolate_broker", "isolate_controller", "power_cut",
                 "partition_controller_from_brokers", "partition_broker_from_brokers", "full_disks", "lost_disk", "empty_broker", "restart_brokers",
                 "move_leaders", "move_between_groups", "decommission_broker", "trim_topic", "clock_of_broker")
SLIPS = 3  # in a sequence of the careless operator, which has a plain stream and one of these:
LIGHT_LOADS = ([workloads.encrypted, workloads.consumer], [workloads.queues], [workloads.topics], [workloads.aggregated, workloads.table],
               [workloads.archived, workloads.delivery, workloads.sql], [workloads.kafka])


@contextlib.contextmanager
def running(bin_dir, seed=FIRST_SEED, older=None, loads=workloads.WORKLOADS, shape=SHAPE):
    if not enter_namespaces():
        pytest.skip("needs root to make network namespaces")
    directory = tempfile.mkdtemp(prefix="weir-system-")
    try:
        workers = 2 if workloads.functions in loads else 1
        with Site(bin_dir, directory, older, workers, slow_disks=bool(shape), kafka=workloads.kafka in loads) as site, System(site, seed) as system:
            site.shape(shape)
            system.note(f"seed {seed}, in {directory}")
            system.start(loads)
            yield system
    finally:
        if not os.environ.get("WEIR_TEST_KEEP"):
            shutil.rmtree(directory, ignore_errors=True)


def meet(bin_dir, names, seed=FIRST_SEED, loads=workloads.WORKLOADS):
    names = sorted(names, key="upgrade".__ne__)  # the other entries are not to test the old release
    print(f"WEIR_TEST_SEED={seed} WEIR_TEST_ENTRIES={','.join(names)}")
    older = programs_of(releases()[-1]) if "upgrade" in names else None
    with running(bin_dir, seed, older, loads) as system:
        for name in names:
            system.note(f"ENTRY {name}")
            ENTRIES[name](system)
            system.settle()


def test_selection(bin_dir):
    if entries := os.environ.get("WEIR_TEST_ENTRIES"):
        meet(bin_dir, entries.split(","))
    else:
        meet(bin_dir, ["kill_broker", "kill_controller"], loads=WITHOUT_TABLES)


@pytest.mark.parametrize("name", ENTRIES, ids=lambda name: f"{ENTRIES[name].__module__.rpartition('.')[2]}-{name}")
def test_entry(bin_dir, name):
    meet(bin_dir, [name])


@pytest.mark.parametrize("index", range(SEQUENCES), ids="{:02}".format)
def test_sequence(bin_dir, index):
    seed = FIRST_SEED + index
    meet(bin_dir, random.Random(seed).sample(sorted(ENTRIES), SEQUENCE_ENTRIES), seed)


@pytest.mark.parametrize("index", range(2))
def test_kafka_alone(bin_dir, index):
    seed, entries = FIRST_SEED + index, os.environ.get("WEIR_TEST_ENTRIES")
    meet(bin_dir, entries.split(",") if entries else random.Random(seed).sample(KAFKA_ENTRIES, len(KAFKA_ENTRIES)), seed, [workloads.kafka])


def test_far_zones(bin_dir):
    """Distance, loss and syncs that take time raise no alarm, and the cluster gets over its faults as on loopback."""
    with running(bin_dir, shape=SHAPE or "rtt_ms=4,loss=0.001,mbit=200,sync_ms=3") as system:
        site = system.site
        for name in ("kill_zone", "isolate_broker"):
            system.note(f"ENTRY {name}")
            ENTRIES[name](system)
            system.settle()
        machine = number(site.active_controller())
        system.note(f"the disk of machine {machine} hangs")
        site.hang(machine)
        wait_for("health names the broker", 60, lambda: f"broker-{machine} leads nothing: slow disk" in str(system.health()))
        system.goes_on()
        site.sync(3)
        names = [name for name in site.all_names if number(name) == machine]
        site.term(*names)
        system.goes_on()
        site.start(*names)
        system.settle()


def test_lost_site(bin_dir):
    """With WEIR_TEST_STORE=minio, the archive is in that server."""
    def everything(system):
        system.ctl("archive", "set", "--all", "--allow-clear")

    first = [use_minio] * (os.environ.get("WEIR_TEST_STORE") == "minio")
    with running(bin_dir, loads=[*first, *(load for load in WITHOUT_TABLES if load is not workloads.kafka), everything]) as system:
        lose_site(system)


def test_planted_losses(bin_dir, monkeypatch):
    """Each source counts a batch as acknowledged that the cluster never got. Every flow must miss exactly its part of that."""
    def swallow(source):
        def once(items):
            source.send, swallowed[source.name] = send, list(items)
            return items
        send, source.send = source.send, once

    swallowed = {}
    with running(bin_dir) as system:
        for source in system.sources.values():
            swallow(source)
        wait_for("a batch of each source", 30, lambda: len(swallowed) == len(system.sources))
        marks = system.marks()
        lost = {name: list(filter(flow.carries, swallowed[flow.source.name])) for name, flow in system.flows.items()}
        system.goes_on()
        system.watch(system.flows, lambda flow: flow.violations(marks[flow.name]) != {"lost": lost[flow.name]}, 60, "a loss is not found")
        monkeypatch.setattr("harness.system.RECOVERY_S", 0)
        with pytest.raises(Failed, match="missing"):
            system.settle()


def slip_up(bin_dir, slips, seed, loads):
    print(f"WEIR_TEST_SEED={seed} WEIR_TEST_SLIPS={','.join(map(str, slips))}")
    with running(bin_dir, seed, loads=loads) as system:
        operator = Operator(system)
        for slip in slips:
            system.note(f"SLIP {slip}")
            operator.make(slip)
            system.settle()


def slips_of(text):
    return [Slip(*words.split("-")) for words in text.split(",") if words]


@pytest.mark.parametrize("index", range(SEQUENCES), ids="{:02}".format)
def test_careless(bin_dir, index):
    rng = random.Random(seed := FIRST_SEED + index)
    slips = slips_of(os.environ.get("WEIR_TEST_SLIPS", "")) or [Slip.draw(rng) for _ in range(SLIPS)]
    slip_up(bin_dir, slips, seed, [workloads.plain, *LIGHT_LOADS[seed % len(LIGHT_LOADS)]])


def test_slips_under_all_workloads(bin_dir):
    slips = os.environ.get("WEIR_TEST_SLIPS") or ("empty-machine-each-lost-probe,empty-controller-all-unmounted-health,old-broker-all-unmounted-readyz,"
                                                  "recent-machine-all-running-upgrade,old-machine-all-unmounted-health")
    slip_up(bin_dir, slips_of(slips), FIRST_SEED, workloads.WORKLOADS)


def test_planted_green_signal(bin_dir, monkeypatch):
    """If a broker were ready before it is rebuilt, the operator would lose records, and the test must say so."""
    monkeypatch.setattr(Operator, "is_ready", lambda *_: True)
    with pytest.raises(Failed, match="has lost its record"):
        slip_up(bin_dir, slips_of("empty-broker-each-lost-readyz"), FIRST_SEED, [workloads.plain])
