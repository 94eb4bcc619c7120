"""Resources as context managers: entering creates one, and leaving checks the items that it has carried and deletes it."""
import contextlib
import json
import pathlib
import shutil

from .base import expect, patient, wait_until
from .checkers import KEYS, Flow, Source, key_of, wrong_totals
from .clients import ACCOUNT, Caller, client, policy
from .retries import attempt, is_tolerated
from .running import Running
from .subscriber import Subscriber
from .workloads import AT_LEAST_ONCE, ONCE, ORDERED, TOTALS, arn, batch, successful

WAIT_S = 120
TIMEOUT = "--timeout", f"{patient(50):.0f}s"
THROTTLED = "Throttl", "ProvisionedThroughputExceeded"
# What a change is told if an earlier attempt of it took effect without a response.
DONE_BEFORE = "already", "exists", "there is no", "EntityAlreadyExists", "NoSuchEntity", "NotFound", "NonExistentQueue", "QueueDoesNotExist"


def persist(call, *words, **arguments):
    """Repeats a call while the cluster is unavailable. None: an earlier attempt had taken effect."""
    def once():
        try:
            return [call(*words, **arguments)]
        except Exception as problem:
            if is_tolerated(problem, *THROTTLED):
                problems.append(problem)
                return None
            if problems and is_tolerated(problem, "not ACTIVE"):  # the earlier attempt is still at work
                return None
            if problems and is_tolerated(problem, *DONE_BEFORE):
                return [None]
            raise
    problems = []
    return wait_until(once, WAIT_S, lambda: f"still unavailable: {problems[-1]}", every=1)[0]


def produce(*sources):
    """Each sends new items until it has one of each key acknowledged."""
    def send(source):
        source.sent += KEYS
        items = {n: source.body(n) for n in range(source.sent - KEYS, source.sent)}
        acknowledged = attempt(lambda: source.send(items), *THROTTLED) or []
        source.acknowledged.update(acknowledged)
        return len(acknowledged) == KEYS
    for source in sources:
        wait_until(lambda source=source: send(source), WAIT_S, f"{source.name} takes no items", every=1)


def check(flow, read, *tolerated):
    """Calls read(), which fills the flow, until all acknowledged items have arrived."""
    def is_complete():
        attempt(read, *THROTTLED, *tolerated)
        return not flow.missing(flow.source.sent)

    def describe():
        return f"{flow.name}: {flow.violations(flow.source.sent)}"[:1000]
    expect(flow.source.acknowledged, f"{flow.name} was not used")
    wait_until(is_complete, WAIT_S, describe, every=0.5)
    expect(not flow.violations(flow.source.sent), describe())


class Lifetimes:
    """Calls AWS's APIs at one broker, as the administrator. After a failure, the resources stay."""

    def __init__(self, cluster, broker):
        self.cluster, self.broker = cluster, broker
        self.kinesis, self.sqs, self.sns, self.iam = (client(cluster, name, broker=broker, attempts=1, read_timeout=patient(50))
                                                      for name in ("kinesis", "sqs", "sns", "iam"))

    def ctl(self, *words):
        persist(self.cluster.run, "weirctl", *words, *TIMEOUT, stdin="")

    # -- streams and their readers ----------------------------------------------------------------------

    @contextlib.contextmanager
    def stream(self, name):
        def send(items):
            results = self.kinesis.put_records(StreamName=name, Records=[{"PartitionKey": key_of(n), "Data": body} for n, body in items.items()])
            return [n for n, result in zip(items, results["Records"]) if "SequenceNumber" in result]
        self.ctl("stream", "create", name, "--shards", "1", "--retention", "1h")
        yield Source(name, send)
        self.ctl("stream", "delete", name)

    @contextlib.contextmanager
    def worker(self, stream):
        """Of a consumer application. Yields a function that returns the records so far."""
        def records():
            expect(running.poll() is None, f"the consumer of {stream} has exited: {running.printed[-3:]}")
            return ["{" + rest for rest in running.lines("{")]
        with Running(self.cluster.env, "weir", "consume", f"of-{stream}", stream, "--quiet", *TIMEOUT) as running:
            yield records
            running.stop()
        self.ctl("app", "delete", f"of-{stream}", "--force")

    @contextlib.contextmanager
    def consumer(self, stream):
        flow = Flow(f"the consumer of {stream.name}", stream, ORDERED)
        with self.worker(stream.name) as records:
            yield
            check(flow, lambda: flow.replace(records()))

    @contextlib.contextmanager
    def fan_out(self, stream):
        """For a stream with one shard."""
        def read():
            consumer = self.kinesis.describe_stream_consumer(**names)["ConsumerDescription"]["ConsumerARN"]
            response = self.kinesis.subscribe_to_shard(ConsumerARN=consumer, ShardId="shardId-000000000000", StartingPosition={"Type": "TRIM_HORIZON"})
            flow.replace([])
            with contextlib.closing(response["EventStream"]) as events:
                for event in events:
                    flow.add(record["Data"] for record in event["SubscribeToShardEvent"]["Records"])
                    if not flow.missing(stream.sent):
                        break
        flow = Flow(f"the fan-out consumer of {stream.name}", stream, ONCE | ORDERED)
        names = {"StreamARN": arn("kinesis", f"stream/{stream.name}"), "ConsumerName": f"pushed-{stream.name}"}
        persist(self.kinesis.register_stream_consumer, **names)
        yield
        check(flow, read, "ResourceInUseException")  # not active yet, or subscribed within five seconds
        persist(self.kinesis.deregister_stream_consumer, **names)

    @contextlib.contextmanager
    def user(self, stream):
        name, flow = f"of-{stream.name}", Flow(f"the user of {stream.name}", stream, ONCE | ORDERED)
        managed = f"arn:aws:iam::{ACCOUNT}:policy/{name}"
        persist(self.iam.create_user, UserName=name)
        persist(self.iam.create_policy, PolicyName=name, PolicyDocument=policy("kinesis:*", arn("kinesis", f"stream/{stream.name}")))
        persist(self.iam.attach_user_policy, UserName=name, PolicyArn=managed)
        persist(self.iam.put_user_policy, UserName=name, PolicyName=name, PolicyDocument=policy("kinesis:ListStreams"))
        key = persist(self.iam.create_access_key, UserName=name)["AccessKey"]
        caller = Caller(self.cluster, name, (key["AccessKeyId"], key["SecretAccessKey"]))
        yield
        check(flow, lambda: flow.replace(caller.run("weir", "get", stream.name, "--quiet").stdout.splitlines()))
        with contextlib.closing(caller.client("kinesis", broker=self.broker)) as kinesis:
            persist(kinesis.list_streams)
        for listed in persist(self.iam.list_access_keys, UserName=name)["AccessKeyMetadata"]:
            persist(self.iam.delete_access_key, UserName=name, AccessKeyId=listed["AccessKeyId"])
        persist(self.iam.delete_user_policy, UserName=name, PolicyName=name)
        persist(self.iam.detach_user_policy, UserName=name, PolicyArn=managed)
        persist(self.iam.delete_policy, PolicyArn=managed)
        persist(self.iam.delete_user, UserName=name)

    @contextlib.contextmanager
    def delivery(self, stream):
        name, flow = stream.name, Flow(f"the delivery of {stream.name}", stream, ONCE)
        lake = pathlib.Path(self.cluster.dir, "lakes", name)
        lake.mkdir(parents=True)
        self.ctl("delivery", "target", "create", name, "--folder", str(lake))
        self.ctl("delivery", "create", name, "--stream", name, "--target", name, "--interval", "3s")
        yield
        check(flow, lambda: flow.replace(line for file in lake.rglob(f"{name}-*") if file.is_file() for line in file.read_text().splitlines()))
        self.ctl("delivery", "delete", name)
        self.ctl("delivery", "target", "delete", name)
        shutil.rmtree(lake, ignore_errors=True)  # the worker may not have stopped yet

    @contextlib.contextmanager
    def sql(self, stream):
        def read():
            rows = [(row["n"], row["total"]) for row in map(json.loads, records())]
            flow.wrong = set(wrong_totals(dict(rows), rows))
            flow.replace(stream.body(n) for n, _ in rows)
        name, flow = f"totals-{stream.name}", Flow(f"the totals of {stream.name}", stream, AT_LEAST_ONCE)  # a consumer reads them
        code = pathlib.Path(self.cluster.dir, "totals.sql")
        code.write_text(TOTALS.replace("'archived'", f"'{stream.name}'").replace("'totals'", f"'{name}'"))
        with self.stream(name), self.worker(name) as records:
            self.ctl("sql", "create", name, str(code), "--from", "trim-horizon")
            yield
            check(flow, read)
            self.ctl("sql", "delete", name)

    # -- queues and topics, which are FIFO if their names say so ------------------------------------------

    def receive(self, flow):
        """From the queue that has the flow's name."""
        messages = persist(self.sqs.receive_message, QueueUrl=flow.name, MaxNumberOfMessages=10, WaitTimeSeconds=1).get("Messages", [])
        flow.add(message["Body"] for message in messages)
        if entries := [{"Id": str(i), "ReceiptHandle": message["ReceiptHandle"]} for i, message in enumerate(messages)]:
            persist(self.sqs.delete_message_batch, QueueUrl=flow.name, Entries=entries)

    @contextlib.contextmanager
    def queue(self, name, source=None):
        """Yields its flow."""
        is_fifo = name.endswith(".fifo")
        source = source or Source(name, lambda items: successful(self.sqs.send_message_batch(QueueUrl=name, Entries=batch(name, "MessageBody", items))))
        flow = Flow(name, source, ORDERED if is_fifo else AT_LEAST_ONCE)
        persist(self.sqs.create_queue, QueueName=name, Attributes={"VisibilityTimeout": "20", **({"FifoQueue": "true"} if is_fifo else {})})
        yield flow
        check(flow, lambda: self.receive(flow))
        persist(self.sqs.delete_queue, QueueUrl=name)

    @contextlib.contextmanager
    def topic(self, name):
        """Yields the flow into a subscribed queue."""
        topic = persist(self.sns.create_topic, Name=name, **({"Attributes": {"FifoTopic": "true"}} if name.endswith(".fifo") else {}))["TopicArn"]
        source = Source(name, lambda items: successful(self.sns.publish_batch(TopicArn=topic, PublishBatchRequestEntries=batch(name, "Message", items))))
        with self.queue(f"from-{name}", source) as flow:
            made = persist(self.sns.subscribe, TopicArn=topic, Protocol="sqs", Endpoint=arn("sqs", flow.name), Attributes={"RawMessageDelivery": "true"})
            yield flow
        persist(self.sns.unsubscribe, SubscriptionArn=made["SubscriptionArn"])
        persist(self.sns.delete_topic, TopicArn=topic)

    @contextlib.contextmanager
    def subscriber(self, topic):
        """An HTTP server. Its subscription is left to be deleted with the topic."""
        flow = Flow(f"the subscriber of {topic.name}", topic, AT_LEAST_ONCE)
        with Subscriber() as server:
            persist(server.subscribe, self.sns, arn("sns", topic.name), RawMessageDelivery="true")
            yield
            check(flow, lambda: flow.replace(request.body for request in server.accepted() if request.headers["x-amz-sns-message-type"] == "Notification"))
