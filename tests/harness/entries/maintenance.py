"""The procedures of membership.md, disks.md and upgrades.md in docs/operating."""
import os
import pathlib
import shutil

from ..base import expect, wait_for
from ..clients import unique
from ..kafka_load import TOPIC
from ..site import WORKER_KINDS


def _try_canaries(s):
    canaries = s.pick("broker"), s.rng.choice([name for name in s.site.names_of("controller") if name != s.site.active_controller()])
    for programs, names in (s.site.real_bin, canaries), (s.site.older, canaries[::-1]):
        for name in names:
            s.site.write(name, "programs", programs)
            s.site.restart(name)
        s.goes_on()


def upgrade(s):
    """The site has begun with the last release. A first attempt is rolled back."""
    s.ctl("controller", "backup", "--out", f"{s.site.work}/{unique('backup')}")
    _try_canaries(s)
    active = s.site.active_controller()
    for name in [*s.site.names_of("broker"), *sorted(s.site.names_of("controller"), key=active.__eq__), *s.site.names_of(WORKER_KINDS)]:
        s.site.wait_safe()
        s.site.upgrade(name)
        wait_for(f"{name} runs the new program", 20, lambda name=name: s.site.is_upgraded(name))
        if name.endswith("-1"):
            s.goes_on()
    wait_for("the upgrade is finished", 60, lambda: s.ctl("upgrade", "finish", check=False).returncode == 0)
    if "archived" in s.flows:
        s.ctl("archive", "key", "create", key := f"{s.site.work}/{unique('recovery')}")
        s.ctl("archive", "set", "--recovery-key", key, "--ca-dir", str(s.site.certs))


def restart_brokers(s):
    s.site.restart(*s.site.names_of("broker"))
    s.ctl("leader", "balance")


def move_leaders(s):
    for stream in ["archived"] * ("archived" in s.flows) + [TOPIC]:
        for shard in s.site.shards(stream):
            s.ctl("leader", "move", stream, shard["id"], s.rng.choice([replica["broker"] for replica in shard["replicas"] if not replica["leader"]]))


def move_between_groups(s):
    """Each disk is a group. Every replica of a broker that leads a partition moves to another."""
    name = s.site.shards(TOPIC)[0]["leader"]
    for disk in s.site.disks[name]:
        s.ctl("disk", "drain", name, disk)
        s.goes_on()
        s.ctl("disk", "undrain", name, disk)
    s.ctl("rebalance")


def trim_topic(s):
    """Then a new replica leads, which knows the oldest producer only from a snapshot."""
    def is_trimmed():
        s.flows["kafka-native"].may_lose.update(range(s.kafka.source.sent))
        s.kafka.fill(0, 512 << 10)
        s.catch_up()
        return s.kafka.firsts()[0] > first
    first = s.kafka.firsts()[0]
    s.kafka.history.may_trim[0] = float("inf")
    s.ctl("stream", "retention-size", TOPIC, "1MiB")
    wait_for("records expire", 180, is_trimmed)
    s.ctl("stream", "retention-size", TOPIC, "none")
    s.kafka.history.may_trim[0] = s.kafka.ends()[0]
    shard = s.site.shards(TOPIC)[0]
    s.site.kill(name := s.rng.choice([replica["broker"] for replica in shard["replicas"]]))
    s.site.wipe(name)
    s.site.start(name)
    s.settle()
    s.ctl("leader", "move", TOPIC, shard["id"], name)


def reshard(s):
    for count in ("3", "2"):
        for stream in ("plain", "encrypted", "aggregated", "archived"):
            s.ctl("stream", "reshard", stream, count)
        s.goes_on()


def add_broker(s):
    name = s.site.add_server(s.pick("broker"))
    s.ctl("rebalance")
    expect(any(broker["name"] == name and broker["replicas"] for broker in s.site.json("weirctl", "moves", "list")["brokers"]), f"{name} got no replica")


def decommission_broker(s):
    s.site.add_server(name := s.pick("broker"))
    s.ctl("broker", "drain", name)
    s.ctl("broker", "remove", name)
    s.site.forget(name)


def replace_failed_broker(s):
    s.site.kill(name := s.pick("broker"))
    s.site.add_server(name)
    s.ctl("broker", "replace", name)
    s.ctl("broker", "remove", name)
    s.site.forget(name)


def change_zone(s):
    """Of a new broker, because each zone needs one."""
    like = s.pick("broker")
    name, zone = s.site.add_server(like), s.rng.choice([zone for zone in "abc" if zone != s.site.configuration(like)["zone"]])
    s.ctl("broker", "drain", name)
    s.ctl("broker", "label", name, f"zone={zone}")
    s.site.edit(name, {"zone": zone})  # for brokers that later entries configure like it
    s.ctl("broker", "undrain", name)
    s.ctl("rebalance")


def add_and_remove_controller(s):
    old = s.site.active_controller()
    s.ctl("controller", "add", s.site.member(s.site.add_server(old)))
    s.goes_on()
    s.ctl("controller", "remove", old)
    s.site.forget(old)


def replace_failed_controller(s):
    s.site.kill(old := s.pick("controller"))
    s.ctl("controller", "replace", old, s.site.member(s.site.add_server(old)))
    s.site.forget(old)


def add_and_remove_disk(s):
    name = s.pick("broker")
    s.site.set_disks(name, [*s.site.disks[name], s.site.new_disk(name)])
    s.site.restart(name)
    s.ctl("rebalance")
    s.ctl("disk", "drain", name, s.site.disks[name][0])
    s.site.set_disks(name, s.site.disks[name][1:])
    s.site.restart(name)


def add_and_remove_groups(s):
    name = s.pick("broker")
    s.site.edit(name, {"groups-per-dir": 2, "loops": 3})
    s.site.restart(name)
    s.ctl("rebalance")
    groups = [disk for disk in s.site.json("weirctl", "disk", "list")["disks"] if disk["broker"] == name and disk["path"].endswith("group-2")]
    expect(len(groups) == len(s.site.disks[name]), f"the new groups are {groups}")
    for group in groups:
        s.ctl("disk", "drain", name, str(group["disk_gen"]))
    s.site.term(name)
    s.site.edit(name, {"groups-per-dir": 1})
    for group in groups:
        shutil.rmtree(group["path"])
    s.site.start(name)


def failed_mounts(s):
    """One broker cannot write to the bare mount point, the other can."""
    disks = {name: s.rng.choice(s.site.disks[name]) for name in s.rng.sample(s.site.names_of("broker"), 2)}
    s.site.kill(*disks)
    for disk, make in zip(disks.values(), (pathlib.Path.touch, pathlib.Path.mkdir)):
        os.rename(disk, disk + ".unmounted")
        make(pathlib.Path(disk))
    s.site.start(*disks)
    s.site.wait_serving()
    s.is_down()
    for (name, disk), hide in zip(disks.items(), (os.unlink, shutil.rmtree)):
        s.site.term(name)
        hide(disk)
        os.rename(disk + ".unmounted", disk)
        s.site.start(name)
        s.goes_on()
        wait_for("no moves", 90, lambda: not s.site.json("weirctl", "moves", "list")["moves"])


def cancel_moves(s):
    name = s.pick("broker")
    s.ctl("disk", "drain", name, s.site.disks[name][0], "--no-wait")
    s.ctl("disk", "undrain", name, s.site.disks[name][0])
    s.ctl("rebalance", "--no-wait")
    s.ctl("moves", "stop")
