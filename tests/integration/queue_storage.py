#!/usr/bin/env python3
"""Queues and what lies under them: old messages, full disks, damaged segments, keys, memory, and controllers that are down.

usage: queue_storage.py --bin DIR [--only NAME] [--main]"""
import contextlib
import functools
import os
import struct
import subprocess
import sys
import tempfile
import time

from cluster import Cluster, Skipped, alone, arguments_of, expect, run_all, wait_for, wait_until, with_modules
from harness.queue_history import violations

with_modules(["botocore"], ["boto3"])
from harness.queue_load import Client, QueueLoad, Rejected, metric, numbered, tolerating  # noqa: E402

MIB = 1 << 20
SEGMENT = MIB
SETTINGS = ["segment-bytes=1MiB", "ring-bytes=4MiB", "block-bytes=256KiB", "journal-file-bytes=4MiB", "journal-files=4",
            "cache-bytes=0", "queue-cache-bytes=1MiB", "scrub-period=0ms", "slow-factor=0"]
BROKERS = ["broker-1", "broker-2", "broker-3"]


class Queues(Cluster):
    """A cluster with a client, whose history is checked at the end. Queues of one `keep` share a ledger."""

    def __init__(self, bin_dir, *settings, directory=None):
        super().__init__(bin_dir, controllers=1, deliveries=0, analysts=0, cleartext=True, settings=[*SETTINGS, *settings],
                         directory=directory)
        self.load = QueueLoad(lambda: Client(self), visibility=600)

    @functools.cached_property
    def client(self):
        return Client(self)

    def queue(self, name, *options, keep="0s"):
        self.run("weir", "queue", "create", name, "--keep", keep, *options)

    def send(self, queue, calls, **options):
        for _ in range(calls):
            self.load.send(self.client, queue, **options)

    def drain(self, queue, **options):
        def is_empty():
            left = sum(self.client.counts(queue))
            for _ in range(min((left + 9) // 10, 50)):
                self.load.consume(self.client, queue, **options)
            return left == 0
        wait_until(is_empty, 120, f"{queue} cannot be emptied", every=0)

    def rejection(self, operation, **body):
        """Why one attempt fails; empty if it does not."""
        try:
            return str(self.client.once(operation, **body).get("Failed") or "")
        except Rejected as problem:
            return problem.text

    def segments(self, broker):
        return self.paths(broker, "shards/*/*.log")

    @contextlib.contextmanager
    def brokers_down(self, how):
        for name in BROKERS:
            self.local(how, name)
        yield
        for name in BROKERS:
            self.local("start", name)
        self.client.move()

    def check(self):
        found = violations(self.load.sends, self.load.receipts)
        expect(not found, f"{ {what: (len(cases), cases[0]) for what, cases in found.items()} }")
        self.no_reports()


def old_messages_do_not_keep_the_log(bin_dir):
    with Queues(bin_dir) as c:
        c.queue("busy")
        c.queue("idle")
        c.send("idle", 1)
        c.client.call("SendMessage", QueueUrl="busy", MessageBody="old")
        old = c.client.call("ReceiveMessage", QueueUrl="busy", VisibilityTimeout=3600)["Messages"][0]
        for _ in range(128):
            c.send("busy", 1, size=SEGMENT // 40)
            c.load.consume(c.client, "busy")
        wait_for("all replicas are trimmed", 60, lambda: all(len(c.segments(name)) <= 4 for name in BROKERS))
        size, carried = sum(metric(c, "weir_ledger_bytes")), sum(metric(c, "weir_ledger_carried_bytes_total"))
        expect(0 < size <= 4 * SEGMENT and 0 < carried < SEGMENT / 4, f"the ledger has {size} bytes, and {carried} were carried")
        with c.brokers_down("kill"):
            pass
        expect(c.client.counts("busy") == [0, 1, 0], "the old message is not in flight any more")
        expect(sum(metric(c, "weir_ledger_load_bytes")) < SEGMENT, "the load did not begin at the last snapshot")
        c.client.call("ChangeMessageVisibility", QueueUrl="busy", ReceiptHandle=old["ReceiptHandle"], VisibilityTimeout=0)
        again = c.client.call("ReceiveMessage", QueueUrl="busy", WaitTimeSeconds=10)["Messages"][0]
        expect((again["MessageId"], again["Body"]) == (old["MessageId"], "old"), f"it came back as {again}")
        c.drain("idle")
        c.check()
        return f"32 MiB passed, {size / MIB:.1f} MiB are left, {carried:.0f} bytes were carried"


@contextlib.contextmanager
def small_disks(sizes):
    with tempfile.TemporaryDirectory(prefix="weir-full-") as directory, contextlib.ExitStack() as mounts:
        for name, size in zip(BROKERS, sizes):
            path = os.path.join(directory, name)
            os.mkdir(path)
            if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}m", "tmpfs", path], capture_output=True, check=False).returncode:
                raise Skipped("needs root to mount a small file system")
            mounts.callback(subprocess.run, ["umount", "-l", path], check=False)
        yield directory


def fill_and_empty(bin_dir, sizes):
    with small_disks(sizes) as directory, Queues(bin_dir, "disk-reserve=96MiB", directory=directory) as c:
        c.queue("flood", keep="2h")
        c.queue("idle", keep="2h")
        c.send("idle", 1)
        ledger = c.json("weirctl", "queue", "ledgers")["ledgers"][0]["name"]
        c.run("weirctl", "leader", "move", ledger, "0", "broker-1")
        entries, stored = numbered([{"MessageBody": "x" * 25000}] * 10), 0
        while not (why := c.rejection("SendMessageBatch", QueueUrl="flood", Entries=entries)):
            stored += 10
            time.sleep(0.01)  # a broker looks at its disk once a second
        expect("disk is full" in why, f"after {stored} messages: {why}")
        with c.brokers_down("kill"):
            pass
        expect(c.client.counts("flood") == [stored, 0, 0], f"{stored} were acknowledged, and it counts {c.client.counts('flood')}")
        wait_for("a metric says that keep is ignored", 30, lambda: metric(c, "weir_ledger_keep_ignored") == [1])
        while messages := c.client.call("ReceiveMessage", QueueUrl="flood", MaxNumberOfMessages=10).get("Messages"):
            c.client.call("DeleteMessageBatch", QueueUrl="flood", Entries=numbered({"ReceiptHandle": m["ReceiptHandle"]} for m in messages))
        expect(c.client.counts("flood") == [0, 0, 0], "the queue cannot be emptied")
        wait_for("no disk is full", 60, lambda: metric(c, "weir_disk_full") == [0, 0, 0])
        c.send("idle", 1)
        c.drain("idle")
        c.check()
        return f"{stored * 25000 // MIB} MiB"


def consumers_empty_full_disks(bin_dir):
    return fill_and_empty(bin_dir, (150, 150, 150))


def consumers_empty_the_full_disks_of_followers(bin_dir):
    return fill_and_empty(bin_dir, (600, 150, 150))


def flip(path, at):
    with open(path, "r+b") as file:
        byte = os.pread(file.fileno(), 1, at)[0]
        os.pwrite(file.fileno(), bytes([byte ^ 0x41]), at)


def batches(path):
    """(where its payload begins, its size) for each batch of a segment."""
    with open(path, "rb") as file:
        data, at = file.read(), 0
    while data[at:at + 4] == b"WBAT":
        size = struct.unpack_from("<I", data, at + 12)[0]
        yield at + 128, size
        at += 128 + size


def damaged_pages_and_bodies_wait_for_their_repair(bin_dir):
    with Queues(bin_dir) as c:
        c.queue("long")
        c.queue("other")
        c.send("long", 220, size=100)  # one page
        c.send("long", 10, size=30000)  # the last snapshot is far behind it
        with c.brokers_down("term"):
            # Batches are encrypted. The large ones are the page and old snapshots.
            found = list(batches(c.segments("broker-1")[0]))
            places = [at + size // 2 for at, size in found if 16000 < size < 200000] + [found[20][0]]
            expect(len(places) > 1, f"no page in {found}")
            for name in BROKERS:
                for at in places:
                    flip(c.segments(name)[0], at)
        c.send("other", 3)
        with contextlib.suppress(Rejected):
            got = c.client.once("ReceiveMessage", QueueUrl="long")
            expect(not got.get("Messages"), f"with its first page damaged on all replicas, the queue gave {str(got)[:200]}")
        c.drain("other")
        for number, at in enumerate(places):  # no replica is whole, but each piece is somewhere
            flip(c.segments(BROKERS[number % 3])[0], at)

        def is_drained():
            try:
                c.drain("long")
            except Rejected as problem:  # until the next attempt at a repair
                expect(problem.status == 503 and "fail their check" in problem.text, str(problem))
                return False
            return True
        wait_until(is_drained, 120, "the damage is not repaired")
        order = [[event.key for event in events if event.queue == "long"] for events in (c.load.sends, c.load.receipts)]
        expect(sorted(order[0]) == sorted(order[1]), "messages were skipped")
        expect(sum(metric(c, "weir_damage_found_total")) > 0, "no damage was found")
        c.check()


def queues_work_while_the_controllers_are_down(bin_dir):
    with Queues(bin_dir) as c:
        c.queue("dead", keep="1s")
        c.queue("work", "--dead-letter", "dead", "--receives", "1")
        c.queue("unused.fifo")
        for front in c.client.fronts:  # each has the access key, and both ledgers have leaders
            c.client.move(front)
            expect(c.client.counts("work") == c.client.counts("dead") == [0, 0, 0], "new queues are not empty")
        c.local("kill", "controller-1")
        for front in c.client.fronts:
            c.client.move(front)
            c.send("work", 2, poison=0.5)
            c.send("unused.fifo", 2, groups=2)
        c.drain("work", picky=True)
        c.drain("dead")
        c.drain("unused.fifo")
        c.check()


def a_disabled_key_stops_only_its_queues(bin_dir):
    with Queues(bin_dir) as c:
        c.run("weirctl", "keyring", "create", "--alias", "mine")
        c.queue("secret", "--key", "alias/mine")
        c.queue("plain")
        c.send("secret", 2)
        c.run("weirctl", "keyring", "disable", "alias/mine")
        wait_for("its ledger stops", 30, lambda: 0 in metric(c, "weir_ledger_serving"))
        for why in (c.rejection("ReceiveMessage", QueueUrl="secret"), c.rejection("SendMessage", QueueUrl="secret", MessageBody="x")):
            expect("KmsDisabled" in why, f"with a disabled key: {why or 'it works'}")
        c.send("plain", 2)
        c.drain("plain")
        c.run("weirctl", "keyring", "enable", "alias/mine")
        wait_for("its ledger serves again", 30, lambda: metric(c, "weir_ledger_serving") == [1, 1])
        c.drain("secret")
        c.check()
        for text in ("m-1 m-1 m-1", "m-21 m-21 m-21"):
            found = c.run("grep", "-rl", text, *(f"{c.dir}/{name}/data" for name in BROKERS), check=False)
            expect(found.returncode == 1, f"bodies are stored in clear: {found}")


def queue_memory_throttles_the_largest_queue(bin_dir):
    with Queues(bin_dir, "queue-memory=1MiB") as c:
        c.queue("large")
        c.queue("small")
        handles = []

        def is_throttled():
            if why := c.rejection("SendMessageBatch", QueueUrl="large", Entries=numbered([{"MessageBody": "x"}] * 10)):
                return why
            with tolerating("Throttled", "OverLimit"):
                got = c.client.once("ReceiveMessage", QueueUrl="large", MaxNumberOfMessages=10, VisibilityTimeout=600)
                handles.append([{"ReceiptHandle": m["ReceiptHandle"]} for m in got.get("Messages", [])])
            return ""

        why = wait_until(is_throttled, 120, "nothing is throttled", every=0)
        expect("Throttled" in why and metric(c, "weir_ledger_memory_low") == [1], why)
        c.send("small", 1)
        c.drain("small")
        for entries in filter(None, handles):
            expect(not c.rejection("DeleteMessageBatch", QueueUrl="large", Entries=numbered(entries)), "deletes are throttled")
        wait_for("sends are taken again", 30, lambda: not is_throttled())
        c.check()
        return f"at {10 * len(handles)} messages in flight"


def main():
    alone()
    cases = [old_messages_do_not_keep_the_log, queues_work_while_the_controllers_are_down, consumers_empty_full_disks,
             consumers_empty_the_full_disks_of_followers, damaged_pages_and_bodies_wait_for_their_repair,
             a_disabled_key_stops_only_its_queues, queue_memory_throttles_the_largest_queue]
    arguments = arguments_of(__doc__, "--only", main=cases[:2])
    return run_all([(case.__name__, functools.partial(case, arguments.bin)) for case in cases], arguments.only)


if __name__ == "__main__":
    sys.exit(main())
