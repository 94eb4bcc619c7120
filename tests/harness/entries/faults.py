"""Failures of processes, networks, power, disks and clocks: docs/operating/failures.md."""
import contextlib
import os
import shutil
import signal
import time

from ..base import FAKETIME, expect, not_installed, wait_for
from ..retries import DISK_FULL
from ..site import WORKER_KINDS

OF_WORKERS = "stream-function", "queue-function", "topic-function", "subscriber", "from-news", "from-prices.fifo", "sql", "archive", "archived"
CLOCK_ERRORS = "Signature expired", "Signature not yet current"


def _workers(s):
    """Two sets with one worker of each kind, so that whichever has the work is hit."""
    return [[f"{kind}-{i}" for kind in WORKER_KINDS] for i in s.rng.sample((1, 2), 2)]


def _kill(s, *names):
    s.site.kill(*names)
    s.goes_on()
    s.site.start(*names)


def _freeze(s, *names):
    s.site.signal(signal.SIGSTOP, *names)
    s.goes_on()
    s.site.signal(signal.SIGCONT, *names)


def _isolate(s, *names):
    for name in names:
        s.site.network.isolate(name)
    s.goes_on()
    s.site.network.heal()


def kill_broker(s):
    _kill(s, s.pick("broker"))


def kill_zone(s):
    zone = s.site.configuration(s.pick("broker"))["zone"]
    _kill(s, *(name for name in s.site.names_of("broker") if s.site.configuration(name)["zone"] == zone), s.pick("controller"), *_workers(s)[0])


def kill_controller(s):
    _kill(s, s.site.active_controller())


def kill_workers(s):
    for names in _workers(s):
        _kill(s, *names)


def kill_all_workers(s):
    names = s.site.names_of(WORKER_KINDS)
    s.site.kill(*names)
    s.stands_still(*s.deliveries(), *OF_WORKERS)
    s.site.start(*names)


def kill_all_controllers(s):
    names = s.site.names_of("controller")
    s.site.kill(*names)
    s.is_down()
    s.goes_on(but=s.flows.keys() - {"jobs", "steps.fifo", "stream-queue", "kafka"})  # the others start clients or renew leases
    s.site.start(*names)


def freeze_broker(s):
    _freeze(s, s.pick("broker"))


def freeze_controller(s):
    _freeze(s, s.site.active_controller())


def freeze_workers(s):
    for names in _workers(s):
        _freeze(s, *names)


def isolate_broker(s):
    _isolate(s, s.pick("broker"))


def isolate_controller(s):
    _isolate(s, s.site.active_controller())


def partition_workers_from_controllers(s):
    """They lose their leases, and can still write to brokers and destinations."""
    for names in _workers(s):
        s.site.network.split(names, s.site.names_of("controller"))
        until = time.monotonic() + 25  # a task of SQL misses them only at its next snapshot
        while time.monotonic() < until:
            s.goes_on()
        wait_for("a coordinator that reports", 60, lambda: not s.is_named("sql", s.health()))
        s.site.network.heal()


def partition_controller_from_brokers(s):
    name = s.site.active_controller()
    s.site.network.split([name], s.site.names_of("broker"))
    wait_for("another controller takes over", 60, lambda: s.site.active_controller() != name)
    s.goes_on()
    s.site.network.heal()


def partition_broker_from_brokers(s):
    name = s.pick("broker")
    s.site.network.split([name], [other for other in s.site.names_of("broker") if other != name])
    s.goes_on()
    s.site.network.heal()


def _restart_with(s, names, prepare):
    s.site.kill(*names)
    for name in names:
        prepare(name)
    s.site.start(*names)
    s.goes_on()


def power_cut(s):
    """Everywhere, with torn writes."""
    servers = s.site.names_of(("controller", "broker"))
    _restart_with(s, servers, s.site.bad_disk)
    s.site.kill(*s.site.all_names)
    s.note(s.site.power_cut(s.rng.random(), True, *servers))
    for name in servers:
        s.site.environment(name)
    s.site.start(*s.rng.sample(s.site.all_names, len(s.site.all_names)))


def _wait_disk(s, name, state):
    wait_for(f"a disk of {name} is {state}", 60,
             lambda: any(disk["broker"] == name and disk["state"] == state for disk in s.site.json("weirctl", "disk", "list")["disks"]))
    expect(s.health()["findings"], f"a disk is {state}, and health finds nothing")


def full_disks(s):
    s.tolerated.update(DISK_FULL)
    name = s.pick("broker")
    _restart_with(s, [name], lambda _: s.site.small_disk(name, sum(map(os.path.getsize, s.site.files(name, "**"))) + (100 << 20)))
    with open(os.path.join(s.site.data(name), "filler"), "wb") as filler:
        os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(filler.name).free - (24 << 20))
    _wait_disk(s, name, "full")
    s.goes_on()
    os.unlink(filler.name)
    s.settle()
    _restart_with(s, [name], s.site.large_disk)


def lost_disk(s):
    """It disappears under the running broker. Then disks.md, "Replace a failed disk"."""
    name = s.pick("broker")
    disk = s.rng.choice(s.site.disks[name])
    os.rename(disk, disk + ".lost")
    _wait_disk(s, name, "out")
    s.goes_on()
    s.site.term(name)
    shutil.rmtree(disk + ".lost")
    os.mkdir(disk)
    s.site.start(name)
    s.site.wait_serving()
    s.ctl("rebalance")


@contextlib.contextmanager
def _own_clocks(s, names):
    expect(os.path.exists(FAKETIME), not_installed("libfaketime", "--tests"))
    _restart_with(s, names, s.site.own_clock)
    yield
    for name in names:
        s.site.environment(name)


def _jump(s, names):
    for offset in ("+2d", "+0", "-2d", "+0"):
        s.note(f"the clocks of {names}: {offset}")
        for name in names:
            s.site.set_clock(name, offset)
        s.goes_on()


def clock_of_broker(s):
    s.tolerated.update(CLOCK_ERRORS)
    with _own_clocks(s, s.site.names_of("broker")):
        _jump(s, [s.pick("broker")])


def clock_of_controller(s):
    s.tolerated.update(CLOCK_ERRORS)
    with _own_clocks(s, s.site.names_of("controller")):
        _jump(s, [s.site.active_controller()])


def clocks_of_workers(s):
    with _own_clocks(s, names := s.site.names_of(WORKER_KINDS)):
        _jump(s, names)
