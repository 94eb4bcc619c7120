#!/usr/bin/env python3
"""Who may do what while a broker is cut off: it does not go on with rights that were taken away, and nobody else notices. Elections
and controllers that are away refuse nobody. The network is that of partition.py.

usage: cut_off.py --bin DIR"""
import concurrent.futures
import ctypes
import json
import pathlib
import re
import subprocess
import sys
import time
import uuid

from cluster import arguments_of, expect, need_program, own_hub, run_all, wait_for, wait_until
from harness.base import expect_throughout
from harness.bridged import bridged_cluster, setting
from harness.load import Load
from harness.network import HUB, address
from wire import READ, Wire, field

ORDERS = "orders"
ORDERS_SHARD = 1 << 32  # of the cluster's first stream


class World:
    def __init__(self, cluster, network):
        self.cluster, self.network = cluster, network
        ports = [int(url.rsplit(":", 1)[1]) for url in cluster.env["WEIR_KINESIS_ENDPOINTS"].split(",")]
        self.urls = [f"https://{address(broker)}:{port}/" for broker, port in zip((1, 2, 3), ports)]
        said = cluster.run("weirctl", "key", "create", "--name", "ann", "--no-policy", "--json")
        key = json.loads(said.stdout)
        self.user = f"{key['access_key_id']}:{key['secret_access_key']}"

    def call(self, broker, service, *arguments, seconds=10):
        """The response's body. Asked from the network of another broker, which reaches all."""
        holder = self.network.holders["broker-2" if broker == 1 else "broker-1"].pid
        result = subprocess.run(
            ["nsenter", f"--net=/proc/{holder}/ns/net", "curl", "--silent", "--insecure", "--max-time", str(seconds), "--noproxy", "*",
             "--aws-sigv4", f"aws:amz:{self.cluster.env['AWS_REGION']}:{service}", "--user", self.user, *arguments, self.urls[broker - 1]],
            capture_output=True, text=True, check=False)
        expect(result.returncode == 0, f"curl ends with {result.returncode}: {result.stderr}")
        return result.stdout

    def put(self, broker, seconds=10):
        """The error's name, or "" for a record that was put."""
        body = self.call(broker, "kinesis", "--header", "Content-Type: application/x-amz-json-1.1", "--header",
                         "X-Amz-Target: Kinesis_20131202.PutRecord", "--data-binary",
                         json.dumps({"StreamName": ORDERS, "Data": "eA==", "PartitionKey": "a"}), seconds=seconds)
        if '"SequenceNumber"' in body:
            return ""
        return re.search(r'"__type":\s*"([^"]*)"', body)[1].split("#")[-1]

    def read_as_administrator(self):
        """The reply of broker-1. Asked by a thread in the network of broker-2."""
        def read():
            with open(f"/proc/{self.network.holders['broker-2'].pid}/ns/net", "rb") as namespace:
                expect(ctypes.CDLL(None).setns(namespace.fileno(), 0) == 0, "cannot enter the network of broker-2")
            facts = pathlib.Path(self.cluster.dir, "cluster").read_text(encoding="utf-8")
            wire = Wire(int(setting(self.cluster, "broker-1", "listen-port")), self.cluster.env, host=address(1),
                        cluster=uuid.UUID(re.search("uuid=(.*)", facts)[1]).bytes)
            reply = wire.call(READ, field(1, ORDERS_SHARD), number=2)[1]
            wire.close()
            return reply
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            return pool.submit(read).result()

    def wait_put(self, broker, wanted, seconds=20):
        wait_until(lambda: self.put(broker) == wanted, seconds, lambda: f"broker-{broker} says {self.put(broker)!r}, not {wanted!r}")

    def allow(self):
        self.cluster.run("weirctl", "iam", "allow", "ann", "put", ORDERS)

    def forbid(self):
        begin = time.monotonic()
        self.cluster.run("weirctl", "iam", "detach", "ann", f"put-{ORDERS}")
        return time.monotonic() - begin


def a_right_that_is_taken_away(world):
    """The change is answered while a broker is still cut off, and by then that broker refuses already."""
    world.allow()
    for broker in (1, 2, 3):
        world.wait_put(broker, "")
    try:
        world.network.cut(1, HUB)
        world.network.cut(HUB, 1)
        expect_throughout(1, lambda: world.put(1) == "", "a broker that is cut off refuses before anything has changed")
        expect(b"who may do what" not in world.read_as_administrator(), "an administrator is refused before anything has changed")
        took = world.forbid()
        said = world.put(1)
        expect(said == "ServiceUnavailableException", f"broker-1 is behind, and says {said!r}")
        expect(b"who may do what" in world.read_as_administrator(), "broker-1 may have missed a revocation, and serves an administrator")
        expect({world.put(broker) for broker in (2, 3)} == {"AccessDeniedException"}, "others go by old rights")
    finally:
        world.network.heal()
    world.wait_put(1, "AccessDeniedException")
    return f"answered after {took:.2f} s"


def a_new_subscription(world):
    """A broker that has missed it does not publish, since its messages would not reach the subscriber."""
    def sns(broker, form):
        return world.call(broker, "sns", "--data-binary", form)

    def publish(broker):
        return sns(broker, f"Action=Publish&TopicArn={topic}&Message=x")

    world.cluster.run("weirctl", "iam", "attach", "ann", "WeirFullAccess")
    topic = re.search("<TopicArn>(.*)</TopicArn>", sns(2, "Action=CreateTopic&Name=news"))[1]
    wait_for("broker-1 publishes", 30, lambda: "MessageId" in publish(1))
    try:
        world.network.cut(1, HUB)
        world.network.cut(HUB, 1)
        expect("MessageId" in publish(1), "a broker that is cut off does not publish, although nothing has changed")
        reply = sns(2, f"Action=Subscribe&TopicArn={topic}&Protocol=sqs&Endpoint={topic.replace(':sns:', ':sqs:')}")
        expect("SubscriptionArn" in reply, reply)
        expect("may have missed a change" in publish(1), "broker-1 publishes with an old revision")
        wait_for("broker-2 publishes", 30, lambda: "MessageId" in publish(2))
    finally:
        world.network.heal()
    wait_for("broker-1 publishes again", 60, lambda: "MessageId" in publish(1))
    world.cluster.run("weirctl", "iam", "detach", "ann", "WeirFullAccess")


def steady_puts(world):
    """At every broker, one after the other; none may fail."""
    def put(broker, turn):
        said = world.put(broker, seconds=30)
        expect(not said, f"broker-{broker} refused a put: {said}")
        return turn
    return Load(put, (1, 2, 3))


def activations(cluster):
    return sum(cluster.log(name).count("controller: active in term") for name in cluster.names())


def an_election(world):
    world.allow()
    with steady_puts(world) as steady:
        active, earlier = world.cluster.active_controller(), activations(world.cluster)
        world.cluster.local("kill", active)
        wait_for("another controller is active", 60, lambda: activations(world.cluster) > earlier)
        steady.wait_for_more(31)
        world.cluster.local("start", active)
    return f"{len(steady.results)} puts"


def no_controllers(world):
    controllers = [name for name in world.cluster.names() if name.startswith("controller")]
    with steady_puts(world) as steady:
        for name in controllers:
            world.cluster.local("kill", name)
        # Longer than the periods of lib/iam/rights/doubt.h.
        expect_throughout(7, lambda: not steady.problems, lambda: f"without controllers: {steady.problems}")
        steady.wait_for_more(21)
    try:
        for other in (2, 3):
            world.network.cut(1, other)
        for other in (3, HUB):
            world.network.cut(other, 1)
        wait_until(lambda: "no controller and no majority of brokers is reachable" in world.cluster.log("broker-1"), 20,
                   "broker-1 hears nobody, and goes on")
    finally:
        world.network.heal()
        for name in controllers:
            world.cluster.local("start", name)
    world.wait_put(1, "", seconds=40)
    return f"{len(steady.results)} puts without controllers"


def main():
    options = arguments_of(__doc__)
    need_program("curl", "--tests")
    own_hub("a broker that is cut off")
    with bridged_cluster(options.bin) as (cluster, network):
        cluster.create(ORDERS, 1)
        cluster.wait_in_sync(ORDERS)
        world = World(cluster, network)
        return run_all([("a right that is taken away ends at a broker that is cut off, too", lambda: a_right_that_is_taken_away(world)),
                        ("a broker that has missed a subscription does not publish", lambda: a_new_subscription(world)),
                        ("an election refuses nobody", lambda: an_election(world)),
                        ("brokers go on without controllers, and none goes on alone", lambda: no_controllers(world)),
                        ("no process found a fault in itself", cluster.no_reports)])


if __name__ == "__main__":
    sys.exit(main())
