"""What the tests and benchmarks of the fan-out share: HTTP subscribers on loopback, and a cluster's topics."""
import asyncio
import collections
import json
import re
import socket
import threading
import time
import urllib.request

from cluster import expect, wait_for, wait_until
from harness.queue_load import Client, numbered

HANG = None  # in place of a status
WORKER = "delivery-1"
RAW = {"RawMessageDelivery": "true"}


def retries(count):
    return {"DeliveryPolicy": json.dumps({"healthyRetryPolicy": {"numRetries": count, "minDelayTarget": 1, "maxDelayTarget": 1}})}


class Connection(asyncio.Protocol):
    def __init__(self, subscribers):
        self.subscribers, self.data, self.transport = subscribers, b"", None

    def connection_made(self, transport):
        self.transport = transport

    def data_received(self, data):
        self.data += data
        head, found, body = self.data.partition(b"\r\n\r\n")
        if found and len(body) >= int(re.search(rb"(?i)content-length: (\d+)", head)[1]):
            self.data = b""
            status = self.subscribers.take(head.split()[1][1:].decode(), head, body.decode())
            if status is not HANG:
                response = b"HTTP/1.1 %d X\r\nContent-Length: 0\r\n\r\n" % status
                asyncio.get_running_loop().call_later(self.subscribers.delay, self.transport.write, response)


class Subscribers:
    """Each is known by the path of its URL. `status[name]` is what it responds, or a function of the body that says so."""

    def __init__(self, ports=1):
        self.status, self.tokens, self.requests = {}, {}, collections.Counter()
        self.accepted, self.accepted_at = collections.defaultdict(list), {}
        self.delay = 0  # seconds before each response
        loop = asyncio.new_event_loop()
        servers = [loop.run_until_complete(loop.create_server(lambda: Connection(self), "127.0.0.1", 0, backlog=1024))
                   for _ in range(ports)]
        self.ports = [server.sockets[0].getsockname()[1] for server in servers]
        threading.Thread(target=loop.run_forever, daemon=True).start()

    def url(self, name, number=0):
        return f"http://127.0.0.1:{self.ports[number % len(self.ports)]}/{name}"

    def take(self, name, head, body):
        if b"SubscriptionConfirmation" in head:
            self.tokens[name] = json.loads(body)["Token"]
            return 200
        self.requests[name] += 1
        status = self.status.get(name, 200)
        status = status(body) if callable(status) else status
        if status == 200:
            self.accepted[name].append(body.rstrip())
            self.accepted_at[body.rstrip()] = time.monotonic()
        return status

    def wait(self, name, bodies, seconds=90):
        """Until it has accepted these, and nothing else."""
        wanted, got = set(bodies), self.accepted[name]
        wait_until(lambda: len(got) >= len(wanted) and wanted <= set(got), seconds,
                   lambda: f"{name} lacks {len(wanted - set(got))} of {len(wanted)}: {sorted(wanted - set(got))[:3]}")
        expect(wanted == set(got), f"{name} also got {sorted(set(got) - wanted)[:3]}")


class Topics:
    """Of a cluster with a cleartext port and one worker."""

    def __init__(self, cluster, ports=1, memory="512MiB"):
        with socket.create_server(("127.0.0.1", 0)) as probe:
            self.metrics_at = f"127.0.0.1:{probe.getsockname()[1]}"
        cluster.configure(WORKER, f"metrics-listen = {self.metrics_at}\nmemory = {memory}")
        self.cluster, self.client, self.http = cluster, Client(cluster), Subscribers(ports)

    def sns(self, operation, attributes=None, **fields):
        for number, (key, value) in enumerate((attributes or {}).items(), 1):
            fields |= {f"Attributes.entry.{number}.key": key, f"Attributes.entry.{number}.value": value}
        return self.client.call(operation, "sns", **fields)

    def create(self, name):
        fifo = {"FifoTopic": "true", "ContentBasedDeduplication": "true"} if name.endswith(".fifo") else {}
        return self.sns("CreateTopic", fifo, Name=name)["TopicArn"]

    def subscribe(self, topic, protocol, endpoint, attributes):
        return self.sns("Subscribe", attributes, TopicArn=topic, Protocol=protocol, Endpoint=endpoint)["SubscriptionArn"]

    def subscribe_http(self, topic, names, attributes):
        for number, name in enumerate(names):
            self.subscribe(topic, "http", self.http.url(name, number), attributes)
        wait_for("the requests for confirmation", 60, lambda: all(name in self.http.tokens for name in names))
        return [self.sns("ConfirmSubscription", TopicArn=topic, Token=self.http.tokens[name])["SubscriptionArn"] for name in names]

    def queue(self, name, **attributes):
        self.client.call("CreateQueue", QueueName=name, Attributes=attributes | ({"FifoQueue": "true"} if name.endswith(".fifo") else {}))
        return self.client.arn(name)

    def publish(self, topic, prefix, count, size=0):
        """Returns the bodies, without the spaces that pad them to `size`."""
        bodies, step = [f"{prefix}-{number}" for number in range(count)], 10 if size < 25_000 else 1
        group = {"MessageGroupId": "g"} if topic.endswith(".fifo") else {}
        for at in range(0, count, step):
            self.sns("PublishBatch", TopicArn=topic, **{
                f"PublishBatchRequestEntries.member.{number}.{key}": value for number, body in enumerate(bodies[at:at + step], 1)
                for key, value in {"Id": number, "Message": body.ljust(size), **group}.items()})
        return bodies

    def drain(self, queue, count):
        """Waits for that many messages, and returns the bodies of all that the queue has."""
        wait_until(lambda: self.client.counts(queue)[0] >= count, 90, lambda: f"{queue} has {self.client.counts(queue)} of {count}")
        bodies = []
        while messages := self.client.call("ReceiveMessage", QueueUrl=queue, MaxNumberOfMessages=10).get("Messages"):
            bodies += [message["Body"].rstrip() for message in messages]
            self.client.call("DeleteMessageBatch", QueueUrl=queue, Entries=numbered({"ReceiptHandle": m["ReceiptHandle"]} for m in messages))
        return bodies

    def metric(self, name):
        def page():
            try:
                with urllib.request.urlopen(f"http://{self.metrics_at}/metrics", timeout=10) as response:
                    return response.read().decode()
            except OSError:
                return None

        return float(re.search(rf"^weir_topic_{name} (\S+)", wait_for("the worker's metrics", 20, page), re.M)[1])

    def wait_for_metric(self, name, value):
        wait_until(lambda: self.metric(name) == value, 90, lambda: f"weir_topic_{name} is {self.metric(name)}, not {value}")

    def restart(self, signal):
        self.cluster.local(signal, WORKER)
        self.cluster.local("start", WORKER)
