"""The procedures of failures.md and archive.md in docs/operating. Each allows the losses and repetitions that its page states."""
import os
import re

from ..base import expect, wait_for, wait_until
from ..clients import client, unique
from ..lost_site import RECEIVERS
from ..site import WORKER_KINDS
from .archive import _fetch_command, _fetch_state, _line, _wait_restored, _wait_uploaded


def _start_controllers_from(s, keys):
    names = s.site.names_of("controller")
    for name in names:
        s.site.wipe(name)
        s.site.edit(name, {"join": None, **keys})
    s.site.start(*names)


def _finish_restore(s):
    _wait_restored(s.site)
    for name in s.site.names_of("controller"):
        s.site.edit(name, {"restore-file": None, "restore-from-archive": None})


def empty_broker(s):
    s.site.kill(name := s.pick("broker"))
    s.site.wipe(name)
    s.site.start(name)


def restore_controllers(s, on_backup=lambda: None, on_loss=lambda: None):
    backup, table = f"{s.site.work}/{unique('backup')}", s.flows["table"]
    checkpointed = s.catch_up()
    s.catch_up()  # a delivery checkpoints a window before it stores the next
    saved = table.source.acknowledged.copy()
    s.ctl("controller", "backup", "--out", backup)
    on_backup()
    s.catch_up()
    s.site.kill(*s.site.names_of("controller"))
    on_loss()
    table.may_lose.update(set(range(table.source.sent)) - saved)
    s.may_deliver_again(checkpointed)
    _start_controllers_from(s, {"restore-file": backup})
    s.site.wait_serving()
    _finish_restore(s)
    s.ctl("archive", "adopt", "--accept-loss")


def restore_controllers_from_the_store(s):
    line, checkpointed = _line(s.site), s.catch_up()
    uploaded = _wait_uploaded(s)
    s.site.kill(*s.site.names_of("controller"))
    s.flows["table"].may_lose.update(s.since(uploaded, "table"))
    s.may_deliver_again(checkpointed)
    s.is_down()
    _start_controllers_from(s, {"restore-file": _fetch_state(s, line)})
    s.site.wait_serving()
    _finish_restore(s)
    s.ctl("archive", "adopt")


def restore_controllers_without_escrow(s):
    def on_backup():
        sqs.send_message(QueueUrl=sqs.create_queue(QueueName=queue)["QueueUrl"], MessageBody="kept")

    def on_loss():
        s.site.kill(*s.site.names_of("broker"))
        for name in s.site.names_of("broker"):
            for path in s.site.paths(name, "**/escrow"):
                os.unlink(path)
        s.site.start(*s.site.names_of("broker"))
    sqs, queue = client(s.site, "sqs", attempts=10), unique("newer")
    for _ in s.site.names_of("broker") * 2:  # only the backup's ledgers can be adopted, and a new queue may get a new one
        sqs.create_queue(QueueName=unique("older"))
    restore_controllers(s, on_backup, on_loss)
    wait_for(f"{queue} is adopted", 60, lambda: queue in s.ctl("queue", "adopt", check=False).stdout)
    messages = sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=20).get("Messages", [])
    expect([message["Body"] for message in messages] == ["kept"], f"{queue} has {messages}")
    sqs.delete_queue(QueueUrl=queue)


def _lose_all_but_the_archive(s, names):
    uploaded = _wait_uploaded(s)
    s.tolerated.add("ReceiptHandleIsInvalid")
    s.paused.add("all")
    s.site.kill(*names)
    s.restart_clients()
    for name, flow in s.flows.items():
        for allowed in (flow.may_lose, flow.may_repeat) if name in RECEIVERS else (flow.may_lose,):
            allowed.update(s.since(uploaded, name))
    if s.kafka:
        s.kafka.history.forget_producers()
    delivery = s.flows["delivery"]
    delivery.may_lose.difference_update(delivery.numbers(line for body in s.store.bodies("lake") for line in body.splitlines()))
    for name in s.deliveries():
        s.flows[name].may_lose.difference_update(s.flows[name].arrived)
    for name in s.deliveries():
        s.flows[name].may_repeat.update(range(s.flows[name].source.sent))


def restore_cluster(s, state=None):
    line = _line(s.site)
    _lose_all_but_the_archive(s, s.site.all_names)
    _start_controllers_from(s, {"restore-file": _fetch_state(s, line, *(["--state", state] if state else [])), "restore-from-archive": "true"})
    for name in s.site.names_of("broker"):
        s.site.wipe(name)
        s.site.start(name)
    s.site.wait_serving()
    s.site.start(*s.site.names_of(WORKER_KINDS))
    _finish_restore(s)
    s.paused.clear()
    for row in s.site.json("weirctl", "delivery", "list")["deliveries"]:
        s.ctl("delivery", "resume", row["name"])
    s.ctl("sql", "start", "totals")
    s.ctl("archive", "adopt", *(["--accept-loss"] if state else []))


def restore_older_state(s):
    marks = _wait_uploaded(s)
    state = s.site.json(*_fetch_command(s, _line(s.site)), "--list")["states"][0]["state"]
    s.ctl("delivery", "target", "create", mistake := unique("mistake"), *s.store_options)
    restore_cluster(s, state)
    s.flows["table"].may_lose.update(range(marks["table"], max(s.flows["table"].may_lose)))
    for name in s.flows.keys() & {*RECEIVERS, "kafka-group"}:  # queues and commits are as of that state
        s.flows[name].may_repeat.update(range(marks[name], max(s.flows[name].may_lose)))
    expect(mistake not in s.ctl("delivery", "target", "list").stdout, "a later change is not undone")


def force_recovery(s):
    """Two brokers lose all their disks. What was sent or deleted last may have been only there."""
    streams = {row["name"] for row in s.site.json("weirctl", "stream", "list", "--all")["streams"]}
    streams |= {row["name"] for row in s.site.json("weirctl", "queue", "ledgers")["ledgers"]}
    streams |= {row["stream"] for row in s.site.json("weirctl", "topic", "streams")["streams"]}
    replicated = s.catch_up()
    s.site.wait_safe()
    lost = s.rng.sample([replica["broker"] for replica in s.site.shards("archived")[-1]["replicas"]], 2)
    survivors = {(stream, shard["id"]): [replica["broker"] for replica in shard["replicas"] if replica["broker"] not in lost]
                 for stream in sorted(streams) for shard in s.site.shards(stream)}
    s.site.kill(*lost)
    for name, flow in s.flows.items():
        for allowed in (flow.may_lose, flow.may_repeat) if name != "table" else ():
            allowed.update(s.since(replicated, name))
    for name in lost:
        s.site.wipe(name)
    s.site.start(*lost)
    s.is_down()
    s.site.wait_serving()
    for (stream, shard), brokers in survivors.items():
        if len(brokers) == 1:
            s.ctl("shard", "force-recover", stream, shard, "--survivor", brokers[0], "--accept-loss")


def lose_all_disks(s):
    """The controllers and workers live on. The operator recovers what health names."""
    def follow_advice():
        text = " ".join(s.ctl("health", check=False).stdout.split())
        for command in (advice := re.findall(r"weirctl (shard force-recover \S+ \d+ --\S+) --dry-run", text)):
            s.note(f"advised: {command}")
            s.ctl(*command.split(), "--dry-run")
            s.ctl(*command.split(), "--accept-loss")
        return not advice and s.ctl("upgrade", "check", check=False).returncode == 0
    _lose_all_but_the_archive(s, brokers := s.site.names_of("broker"))
    for name in brokers:
        s.site.wipe(name)
    s.site.start(*brokers)
    s.is_down()
    s.site.wait_serving()
    wait_until(follow_advice, 120, lambda: s.ctl("health", check=False).stdout, every=1)
    s.paused.clear()


def consent_to_failover(s):
    def held():
        return [broker["name"] for broker in s.site.json("weirctl", "broker", "list")["brokers"] if broker["held"]]
    names = [name for name in s.site.names_of("broker") if s.site.configuration(name)["zone"] != "c"]
    for name in names:
        s.site.network.isolate(name)
    wait_for("a failover is held", 60, held)
    s.is_down()
    wait_for("none is held", 60, lambda: s.ctl("cluster", "consent-failover") and not held())
    s.is_down()
    s.site.network.heal()
