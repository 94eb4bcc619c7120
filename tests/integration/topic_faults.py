#!/usr/bin/env python3
"""Topics under the faults of queue_faults.py, and with workers that are killed and frozen. Each of five queues must get each matching
message once, FIFO groups in order; each of three HTTP subscribers at least once; and nobody anything else.

Meanwhile the queues change their layouts, the topics move between streams, and these are resharded. One HTTP subscriber is away
during a part of the faults. Needs root.

usage: topic_faults.py --bin DIR [--faults N]"""
import contextlib
import itertools
import random
import sys
import time

from cluster import expect, wait_for, wait_until
from harness import Subscriber
from harness.campaigns import FaultCampaign
from harness.network import address
from queue_faults import main, set_parts
from harness.queue_history import Send
from harness.queue_load import Client, QueueLoad, body_of, key_of

RAW, RED = {"RawMessageDelivery": "true"}, {"FilterPolicy": '{"colour": ["red"]}'}
# name: topic, attributes of its subscription
QUEUES = {"all": ("news", RAW), "red": ("news", RED), "all.fifo": ("orders.fifo", RAW), "red.fifo": ("orders.fifo", RED),
          "unordered": ("orders.fifo", RAW)}
PATHS = {"/all": RAW, "/red": RED, "/away": RAW}  # of the topic news
WORKERS = ("delivery-1", "delivery-2")
LEASE_TERM = 3


def entries_of(attributes):
    return {f"Attributes.entry.{i + 1}.{part}": text for i, pair in enumerate(attributes.items()) for part, text in zip(("key", "value"), pair)}


class Topics(FaultCampaign):
    def __init__(self, cluster, network):
        super().__init__(cluster, network)
        for at, kind in zip(range(0, 18, 3), itertools.cycle([self.kill_worker, self.freeze_worker, self.kill_workers_and_broker])):
            self.kinds.insert(at, kind)
        self.tokens, self.keys, self.away = {}, {path: [] for path in PATHS}, None
        self.subscribers = Subscriber(self.respond)
        self.publishers = QueueLoad(lambda: Client(cluster, address, timeout=4))
        self.loads = {queue: QueueLoad(self.publishers.new_client) for queue in QUEUES}
        self.client = self.publishers.new_client()
        self.topics = {name: self.sns("CreateTopic", Name=name, **entries_of(attributes))["TopicArn"]
                       for name, attributes in (("news", {}), ("orders.fifo", {"FifoTopic": "true"}))}
        for queue, (topic, attributes) in QUEUES.items():
            fifo = {"FifoQueue": "true", "DeduplicationScope": "messageGroup"} if queue.endswith(".fifo") else {}
            self.client.call("CreateQueue", QueueName=queue, Attributes=fifo)
            self.sns("Subscribe", TopicArn=self.topics[topic], Protocol="sqs", Endpoint=self.client.arn(queue), **entries_of(attributes))
        retries = {"DeliveryPolicy": '{"healthyRetryPolicy": {"numRetries": 100, "minDelayTarget": 1, "maxDelayTarget": 1}}'}
        for path, attributes in PATHS.items():
            self.sns("Subscribe", TopicArn=self.topics["news"], Protocol="http",
                     Endpoint=f"http://127.0.0.1:{self.subscribers.server_port}{path}", **entries_of({**attributes, **retries}))
            token = wait_for(f"{path} is asked to confirm", 60, lambda path=path: self.tokens.get(path))
            self.sns("ConfirmSubscription", TopicArn=self.topics["news"], Token=token)

    def kill_worker(self, _):
        return self.hit("kill", "start", random.choice(WORKERS))

    def kill_workers_and_broker(self, victim):
        return self.hit("kill", "start", *WORKERS, f"broker-{victim}")

    def freeze_worker(self, _):
        """It loses its leases, and then goes on where it was."""
        for _ in self.hit("stop", "cont", random.choice(WORKERS)):
            time.sleep(LEASE_TERM)
            yield

    def respond(self, request):
        if request.path == self.away:
            return 503
        if request.headers["x-amz-sns-message-type"] == "SubscriptionConfirmation":
            self.tokens[request.path] = request.json()["Token"]
        else:
            self.keys[request.path].append(key_of(request.body.decode()))
        return 200

    def sns(self, operation, **fields):
        return self.client.call(operation, "sns", **fields)

    def publish(self, client, topic):
        begin, is_fifo, fields = time.monotonic(), topic.endswith(".fifo"), {}
        messages = [(f"m-{next(self.publishers.numbers)}", random.choice(("red", "blue")), f"g{random.randrange(10)}") for _ in range(5)]
        for i, (key, colour, group) in enumerate(messages):
            entry = {"Id": i, "Message": body_of(key, 300), "MessageAttributes.entry.1.Name": "colour",
                     "MessageAttributes.entry.1.Value.DataType": "String", "MessageAttributes.entry.1.Value.StringValue": colour,
                     **({"MessageGroupId": group, "MessageDeduplicationId": key} if is_fifo else {})}
            fields.update({f"PublishBatchRequestEntries.member.{i + 1}.{name}": value for name, value in entry.items()})
        response = client.call("PublishBatch", "sns", TopicArn=self.topics[topic], **fields)
        expect(not response["Failed"], f"publishes to {topic} failed: {response}")
        for (key, colour, group), (queue, load) in itertools.product(messages, self.loads.items()):
            if QUEUES[queue][0] == topic and (colour == "red" or QUEUES[queue][1] is not RED):
                send = Send(queue, key, begin, may_repeat=not is_fifo and client.attempts > 1)  # the topic may have moved
                if queue.endswith(".fifo"):
                    send.after, load.last_of_group[group] = load.last_of_group.get(group, ""), key
                load.sends.append(send)

    def change(self, number):
        turn, what = divmod(number, 4)
        if what < 2:
            set_parts(self.cluster, ("all.fifo", "all")[what], turn)
            self.seen["layout changes"] += 1
        elif what == 2:
            stream = self.cluster.json("weirctl", "topic", "streams")["streams"][0]["stream"]
            done = self.cluster.run("weirctl", "stream", "reshard", stream, str((8, 4)[turn % 2]), check=False)
            self.seen["reshardings"] += done.returncode == 0
        else:
            self.sns("SetTopicAttributes", TopicArn=self.topics["orders.fifo"], AttributeName="ArchivePolicy",
                     AttributeValue=('{"MessageRetentionPeriod": "30"}', "{}")[turn % 2])
            self.seen["moves of a topic"] += 1

    def wait_for_progress(self, after):
        """Until every queue has a message that was published after the fault."""
        for queue, load, sent, received in [(q, load, len(load.sends), len(load.receipts)) for q, load in self.loads.items()]:
            def goes_on(load=load, sent=sent, received=received):
                self.publishers.check_clients()
                load.check_clients()
                return {s.key for s in load.sends[sent:]} & {r.key for r in load.receipts[received:]}
            wait_until(goes_on, 90, f"{queue} gets nothing after {after}")

    def check_subscribers(self):
        for path, keys in self.keys.items():
            wanted = {send.key for send in self.loads["red" if PATHS[path] is RED else "all"].sends}
            wait_until(lambda wanted=wanted, keys=keys: wanted <= set(keys), 180,
                       lambda path=path, wanted=wanted, keys=keys: f"{path} lacks {len(wanted - set(keys))}: {sorted(wanted - set(keys))[:5]}")
            expect(wanted == set(keys), f"{path} got what does not match: {sorted(set(keys) - wanted)[:5]}")
            self.seen["HTTP deliveries"] += len(keys)

    def run(self, count):
        with self.publishers, contextlib.ExitStack() as stack:
            for topic in self.topics:
                self.publishers.repeat("send", 0.15, self.publish, topic)
            for queue, load in self.loads.items():
                stack.enter_context(load).repeat("consume", 0.01, load.consume, queue)
            for index, fault in enumerate(self.inflict(count, min(count // 2, 32), self.change)):
                self.away = "/away" if 2 <= index % 20 < 8 else None
                self.wait_for_progress(fault)
            self.away = None
            self.publishers.stop("send")
            self.check_subscribers()
            for queue, load in self.loads.items():
                load.finish([queue])
                load.check_history()
                self.seen["copies in queues"] += len(load.sends)
        return self.verdict()


if __name__ == "__main__":
    sys.exit(main(__doc__, Topics, 19, deliveries=len(WORKERS), controller_settings=[f"lease-term={LEASE_TERM}s"]))
