#!/usr/bin/env python3
"""Queues under faults: brokers and controllers are killed, frozen and cut off while clients send, receive and delete at all brokers.
No message may be lost, stored twice, early, at two consumers, out of its group's order, or back after its delete.

Segments are tiny and some messages stay for long, so that snapshots, carries and trims never stop. Meanwhile messages become dead
letters and are redriven, layouts change, and the stream under a queue is resharded. Every broker has a network namespace of its
own, as in partition.py, which needs root.

usage: queue_faults.py --bin DIR [--faults N]"""
import collections
import sys

from cluster import arguments_of, expect, own_hub, run_all, wait_for, wait_until, with_modules
from harness.bridged import BROKERS, bridged_cluster
from harness.campaigns import FaultCampaign
from harness.network import address
from harness.queue_history import unnoticed
from harness.retries import attempt

with_modules(["botocore"], ["boto3"])
from harness.queue_load import Client, QueueLoad, metric, tolerating  # noqa: E402

SETTINGS = ["segment-bytes=128KiB", "ring-bytes=4MiB", "block-bytes=128KiB", "journal-file-bytes=4MiB", "cache-bytes=0",
            "queue-cache-bytes=1MiB", "slow-factor=0"]
# name: options. Queues with different --keep lie in different ledgers.
QUEUES = {"dead": "--keep 1s", "dead.fifo": "--keep 1s", "bounced": "--keep 1s", "redriven": "--keep 0s", "parked": "--keep 0s",
          "work": "--keep 0s --dead-letter dead --receives 3", "work.fifo": "--keep 0s --dead-letter dead.fifo --receives 3",
          "bounce": "--keep 0s --dead-letter bounced --receives 1", "split": "--keep 0s", "split.fifo": "--keep 0s"}
CHANGING = ("split.fifo", "dead", "split", "dead.fifo")  # their layouts
LAYOUTS_EACH = 10  # closed parts stay for a day, and a queue has 64 at most


def set_parts(cluster, queue, turn):
    command = ["weirctl", "queue", "parts", queue, str((2, 1, 4, 1)[turn % 4])]
    wait_for(" ".join(command), 60, lambda: attempt(lambda: cluster.run(*command), "needs a new ledger"))


class Queues(FaultCampaign):
    def __init__(self, cluster, network):
        super().__init__(cluster, network)
        self.load = QueueLoad(lambda: Client(cluster, address, timeout=4))
        self.client = self.load.new_client()
        for name, options in QUEUES.items():
            cluster.run("weir", "queue", "create", name, *options.split())
        for name in ("split.fifo", "dead.fifo"):
            self.client.call("SetQueueAttributes", QueueUrl=name, Attributes={"DeduplicationScope": "messageGroup"})
        self.arns = {name: self.client.arn(name) for name in ("bounced", "redriven")}
        cluster.create("events", 2)
        stream = self.client.call("DescribeStreamSummary", "kinesis", StreamName="events")["StreamDescriptionSummary"]
        self.over_stream = self.client.call(
            "CreateQueue", "kinesis", QueueName="tasks", StreamConfigurationList=[{"StreamARN": stream["StreamARN"]}],
            QueueAttributes={"DeadLetterConfiguration": {"TargetType": "NONE"}})["QueueDescription"]["QueueARN"]

    def redrive(self, client):
        with tolerating("is already running"):
            client.call("StartMessageMoveTask", SourceArn=self.arns["bounced"], DestinationArn=self.arns["redriven"])

    def send_work(self, client, front):
        if client.front != front:
            client.move(front)
        self.load.send(client, "work", size=3000, groups=3, delays=(0, 0, 0, 2, 6), poison=0.05)

    def start_clients(self):
        load = self.load
        for _ in range(220):  # more than a page
            load.send(self.client, "parked", size=10)
        for front in self.client.fronts:
            load.repeat("send", 0.3, self.send_work, front)
        load.repeat("send", 0.3, load.send, "work.fifo", groups=20, poison=0.03)
        load.repeat("send", 0.2, load.send, "split", delays=(0, 0, 5), layout_changes=True)
        load.repeat("send", 0.2, load.send, "split.fifo", groups=30)
        load.repeat("send", 0.4, load.send, "bounce", poison=1)
        load.repeat("send", 0.05, load.put, "events", self.over_stream)
        for queue in ("work", "work.fifo", "split", "split.fifo") * 2 + ("bounce", "dead", "dead.fifo", "redriven"):
            load.repeat("consume", 0.03, load.consume, queue, picky="--dead-letter" in QUEUES[queue], forgets=0.03)
        for _ in range(2):
            load.repeat("consume", 0.1, load.consume_records, self.over_stream, forgets=0.03)
        load.repeat("consume", 1, self.redrive)

    def change_layout(self, change):
        turn, index = divmod(change, len(CHANGING))
        set_parts(self.cluster, CHANGING[index], turn)
        self.seen["layout changes"] += 1
        if index == 0:
            with tolerating("ResourceInUse"):  # the last change is still under way
                self.client.call("UpdateShardCount", "kinesis", StreamName="events", TargetShardCount=(4, 2)[turn % 2],
                                 ScalingType="UNIFORM_SCALING")
                self.seen["reshardings"] += 1

    def wait_for_progress(self, after):
        """Until every queue with a sender has taken and delivered messages again."""
        load, sent, received = self.load, len(self.load.sends), len(self.load.receipts)
        for queue in ("work", "work.fifo", "split", "split.fifo", self.over_stream):
            def goes_on(queue=queue):
                load.check_clients()
                self.cluster.no_reports()
                return any(s.queue == queue for s in load.sends[sent:]) and any(r.queue == queue for r in load.receipts[received:])
            wait_until(goes_on, 60, f"{queue} stands still after {after}", every=0.5)

    def has_carried(self):
        """Remembers it, because a restart resets a broker's counter."""
        self.seen["carried bytes"] = self.seen["carried bytes"] or int(sum(metric(self.cluster, "weir_ledger_carried_bytes_total")))
        return self.seen["carried bytes"]

    def run(self, count):
        with self.load as load:
            self.start_clients()
            for fault in self.inflict(count, LAYOUTS_EACH * len(CHANGING), self.change_layout):
                self.wait_for_progress(fault)
                self.has_carried()
            wait_for("messages are carried", 60, self.has_carried)
            load.repeat("consume", 0, load.consume, "parked")
            load.finish(QUEUES)
        load.check_history()
        logs = "".join(self.cluster.log(f"broker-{b}") for b in BROKERS)
        by_queue = collections.Counter(queue for queue, _ in {(r.queue, r.key) for r in self.load.receipts})
        self.seen.update({"messages": len(self.load.sends), "receipts": len(self.load.receipts), "loads": logs.count(": loaded "),
                          "dead letters": by_queue["dead"] + by_queue["dead.fifo"], "redriven": by_queue["redriven"]})
        return self.verdict()


def run_campaign(kind, bin_dir, count, **options):
    with bridged_cluster(bin_dir, settings=SETTINGS, cleartext=True, analysts=0, **options) as (cluster, network):
        return kind(cluster, network).run(count)


def main(text, kind, faults, **options):
    """Runs this program again in a network namespace for the bridge, and there a campaign of this kind."""
    arguments = arguments_of(text, "--faults")
    own_hub("faults")
    count = int(arguments.faults or faults)
    return run_all([("the checker finds each kind of violation", lambda: expect(not unnoticed(), f"not found: {unnoticed()}")),
                    (f"{count} faults", lambda: run_campaign(kind, arguments.bin, count, **options))])


if __name__ == "__main__":
    sys.exit(main(__doc__, Queues, 13, deliveries=0))
