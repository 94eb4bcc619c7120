"""Clients of every kind that name two sites, and keep running while the primary changes.

Each sends numbers. A Trail has when each was acknowledged, and when it arrived at the end of its way."""
import collections
import contextlib
import importlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time

import confluent_kafka
from botocore.exceptions import BotoCoreError, ClientError

from .base import expect, need_program, wait_until
from .clients import Administrator, administrator, client
from .feeder import Feeder
from .kafka_clients import Kafka
from .load import Load, Tail
from .postgres import free_port
from .subscriber import Subscriber

ROOT = pathlib.Path(__file__).parents[2]
PAUSE_S = 0.2  # between two calls of a client
POISON = 5  # every such message of the queue becomes a dead letter
COPY = """CREATE INPUT i ("n" INTEGER) FROM STREAM 'lines' FORMAT JSON; CREATE STREAM o ("n" INTEGER);
    CREATE PUMP p AS INSERT INTO o SELECT STREAM "n" FROM i; CREATE OUTPUT FROM o TO STREAM 'rows' FORMAT JSON;"""
HAPROXY = """defaults
    timeout connect 3s
    timeout client 6m
    timeout server 6m
listen weir
    mode tcp
    bind 127.0.0.1:{port}
    option httpchk HEAD /serving
    default-server inter 1s rise 1 fall 8 on-marked-down shutdown-sessions
"""


def import_weir(bin_dir, directory):
    """The package for Python, with the extension module of this build."""
    if "weir" not in sys.modules:
        shutil.copytree(ROOT / "client/python/weir", f"{directory}/python/weir")
        shutil.copy(f"{bin_dir}/../lib/_native.abi3.so", f"{directory}/python/weir")
        sys.path.insert(0, f"{directory}/python")
    return importlib.import_module("weir")


def numbers_in(text):
    return [int(number) for number in re.findall(r'"n": ?(\d+)', text)]


class Trail:
    def __init__(self, acknowledged):
        self.acknowledged, self.arrived = acknowledged, []  # {number: time}; [(number, time)]

    def add(self, text):
        self.arrived += [(number, time.monotonic()) for number in numbers_in(text)]

    def missing(self):
        return self.acknowledged.copy().keys() - {number for number, _ in self.arrived.copy()}

    def repeated(self):
        return [number for number, count in collections.Counter(number for number, _ in self.arrived.copy()).items() if count > 1]


class SiteLoad(contextlib.ExitStack):
    """`sites` are two Clusters with Kafka's ports and all workers. The first is the primary, and archives everything."""

    def __init__(self, *sites):
        super().__init__()
        self.sites, self.dir = sites, pathlib.Path(sites[0].dir, "load")
        self.dir.mkdir()
        self.env = sites[0].env | {name: ",".join(site.env[name] for site in sites) for name in ("WEIR_BOOTSTRAP", "KAFKA_BOOTSTRAP")}
        self.sent = {name: {} for name in ("libweir", "python", "kafka", "kinesis", "sqs", "sns")}
        self.trails = {name: Trail(self.sent[source]) for name, source in {
            "libweir": "libweir", "delivery": "libweir", "sql": "libweir", "python": "python", "kafka": "kafka", "kinesis": "kinesis",
            "sqs": "sqs", "subscriber": "sns", "subscribed queue": "sns"}.items()}
        self.offsets, self.troubles = collections.defaultdict(list), []  # of Kafka's partitions; what clients have reported
        self.writers, self.readers = Load(), Load()

    def __enter__(self):
        try:
            self.create(Administrator(self.sites[0]))
            for start in self.start_libweir, self.start_python, self.start_kafka, self.start_aws:
                start()
            self.goes_on()
        except BaseException:
            self.__exit__(None, None, None)
            raise
        return self

    def __exit__(self, *problem):
        for load in self.writers, self.readers:
            load.over.set()
        self.writers.stop()
        super().__exit__(*problem)
        self.readers.stop()

    def create(self, admin):
        site = self.sites[0]
        for stream in "lines", "rows", "items", "puts":
            site.create(stream, 2)
        (self.dir / "delivered").mkdir()
        (self.dir / "copy.sql").write_text(COPY)
        site.run("weirctl", "delivery", "target", "create", "delivered", "--folder", str(self.dir / "delivered"))
        site.run("weirctl", "delivery", "create", "raw", "--stream", "lines", "--target", "delivered", "--interval", "1s", "--from", "trim-horizon")
        site.run("weirctl", "sql", "create", "copy", str(self.dir / "copy.sql"), "--from", "trim-horizon")
        with Kafka.of(site) as kafka:
            kafka.create_topic(2, name="events")
        self.queues = {name: admin.sqs.create_queue(QueueName=name, Attributes={"VisibilityTimeout": "20"})["QueueUrl"]
                       for name in ("jobs", "dead", "news")}
        arns = {name: admin.sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
                for name, url in self.queues.items()}
        admin.sqs.set_queue_attributes(QueueUrl=self.queues["jobs"], Attributes={
            "RedrivePolicy": json.dumps({"deadLetterTargetArn": arns["dead"], "maxReceiveCount": 2})})
        self.topic = admin.sns.create_topic(Name="news")["TopicArn"]
        admin.sqs.set_queue_attributes(QueueUrl=self.queues["news"], Attributes={"Policy": json.dumps({"Statement": [
            {"Effect": "Allow", "Principal": {"Service": "sns.amazonaws.com"}, "Action": "sqs:SendMessage", "Resource": arns["news"]}]})})
        admin.sns.subscribe(TopicArn=self.topic, Protocol="sqs", Endpoint=arns["news"], Attributes={"RawMessageDelivery": "true"})
        subscriber = self.enter_context(Subscriber(lambda request: self.trails["subscriber"].add(request.body.decode()) or 204))
        subscriber.subscribe(admin.sns, self.topic, RawMessageDelivery="true")

    # ---- clients ----

    def follow(self, trail, stream):
        tail = self.enter_context(Tail(self.dir / f"{stream}.read", lambda lines, _: self.trails[trail].add("\n".join(lines))))
        with open(tail.path, "a", encoding="ascii") as out:
            reader = subprocess.Popen(["weir", "get", stream, "--follow"], env=self.env, stdout=out)
        self.callback(reader.wait)
        self.callback(reader.kill)

    def start_libweir(self):
        def take(acks, now):
            self.sent["libweir"].update({int(ack.split()[0]) - 1: now for ack in acks})
        acks = self.enter_context(Tail(self.dir / "acks", take))
        self.feeder = Feeder(self.sites[0], "lines", 20, '{{"n":{}}}'.format, "--ack-log", str(acks.path), "--give-up", "10m",
                             pause=PAUSE_S, env=self.env)
        self.callback(self.feeder.kill)
        for trail, stream in ("libweir", "lines"), ("sql", "rows"), ("kinesis", "puts"):
            self.follow(trail, stream)

    def start_python(self):
        def put(number):
            def note(future):
                if future.exception():
                    self.troubles.append(f"python: {future.exception()}")
                else:
                    self.sent["python"][number] = time.monotonic()
            producer.put(f'{{"n":{number}}}').add_done_callback(note)

        def close():
            with contextlib.suppress(weir.DeliveryError):  # note() has already seen each record that failed
                producer.close()
        weir = import_weir(self.sites[0].bin, self.dir)
        handle = self.enter_context(weir.Client(self.env["WEIR_BOOTSTRAP"], ca_file=self.env["WEIR_CA"],
                                                credentials=weir.Credentials(*administrator(self.sites[0]))))
        producer, consumer = handle.producer("items", delivery_timeout=600), handle.consumer("items", application="billing", start="trim-horizon")
        self.callback(close)
        self.writers.repeat(PAUSE_S, put)
        self.readers.spawn(consumer.run, lambda batch: [self.trails["python"].add(record.data.decode()) for record in batch])
        self.callback(consumer.stop)

    def start_kafka(self):
        def produce(number):
            def note(error, _):
                if error:
                    self.troubles.append(f"kafka: {error}")
                else:
                    self.sent["kafka"][number] = time.monotonic()
            producer.produce("events", f'{{"n":{number}}}', partition=number % 2, on_delivery=note)

        def consume(_):
            producer.poll(0)
            for message in consumer.consume(100, PAUSE_S):
                if not message.error():
                    self.offsets[message.partition()].append(message.offset())
                    self.trails["kafka"].add(message.value().decode())
        kafka = Kafka(self.env["KAFKA_BOOTSTRAP"], self.env["AWS_CA_BUNDLE"], administrator(self.sites[0]))
        settings = {"reconnect.backoff.max.ms": 1000, "log_level": 2}
        producer = confluent_kafka.Producer(kafka.librdkafka(settings | {"enable.idempotence": True, "message.timeout.ms": 600000}))
        consumer = confluent_kafka.Consumer(kafka.librdkafka(settings | {"group.id": "readers", "auto.offset.reset": "earliest"}))
        consumer.subscribe(["events"])
        self.writers.repeat(PAUSE_S, produce)
        self.readers.repeat(0, consume)

    def start_haproxy(self):
        """Returns its endpoint."""
        port, lines = free_port(), []
        for site in self.sites:
            for number, endpoint in enumerate(site.env["WEIR_KINESIS_ENDPOINTS"].split(","), 1):
                checked = re.search(r"metrics-listen *= *\S*:(\d+)", pathlib.Path(site.dir, f"broker-{number}", "config").read_text())[1]
                lines.append(f"    server broker-{len(lines)} 127.0.0.1:{endpoint.rpartition(':')[2]} check port {checked}\n")
        (self.dir / "haproxy.conf").write_text(HAPROXY.format(port=port) + "".join(lines))
        proxy = subprocess.Popen([need_program("haproxy"), "-db", "-q", "-f", self.dir / "haproxy.conf"])
        self.callback(proxy.wait)
        self.callback(proxy.kill)
        return f"https://127.0.0.1:{port}"

    def start_aws(self):
        """A call that has failed is repeated as a new one, so only a clean refusal keeps it from being stored twice."""
        def insist(call, **arguments):
            while not self.readers.over.is_set():
                with contextlib.suppress(BotoCoreError, ClientError):
                    return call(**arguments)
                time.sleep(PAUSE_S)
            return {}

        def send(name, call, field, arguments, number):
            insist(call, **arguments, **{field: f'{{"n":{number}}}'})
            self.sent[name][number] = time.monotonic()

        def receive(queue, trail, _):
            url = self.queues[queue]
            for message in insist(sqs.receive_message, QueueUrl=url, WaitTimeSeconds=1, MaxNumberOfMessages=10).get("Messages", []):
                receipt = {"QueueUrl": url, "ReceiptHandle": message["ReceiptHandle"]}
                if queue == "jobs" and numbers_in(message["Body"])[0] % POISON == 0:
                    with contextlib.suppress(BotoCoreError, ClientError):
                        sqs.change_message_visibility(**receipt, VisibilityTimeout=0)
                    continue
                with contextlib.suppress(BotoCoreError, ClientError):  # otherwise it comes again
                    sqs.delete_message(**receipt)
                    self.trails[trail].add(message["Body"])
        balanced = collections.namedtuple("Balanced", "env")(self.env | {"WEIR_KINESIS_ENDPOINTS": self.start_haproxy()})
        kinesis, sqs, sns = (client(balanced, service, attempts=1, read_timeout=120) for service in ("kinesis", "sqs", "sns"))
        self.writers.repeat(PAUSE_S, send, "kinesis", kinesis.put_record, "Data", {"StreamName": "puts", "PartitionKey": "k"})
        self.writers.repeat(PAUSE_S, send, "sqs", sqs.send_message, "MessageBody", {"QueueUrl": self.queues["jobs"]})
        self.writers.repeat(PAUSE_S, send, "sns", sns.publish, "Message", {"TopicArn": self.topic})
        for queue, trail in ("jobs", "sqs"), ("dead", "sqs"), ("news", "subscribed queue"):
            self.readers.repeat(PAUSE_S, receive, queue, trail)

    # ---- checks ----

    def wait(self, what, problem_of, seconds=120):
        def problems():
            self.writers.check_clients()
            self.readers.check_clients()
            delivered = Trail(self.sent["libweir"])
            for folder, _, names in os.walk(self.dir / "delivered"):
                for name in names:
                    with contextlib.suppress(FileNotFoundError):
                        delivered.add("" if name.endswith(".part") else pathlib.Path(folder, name).read_text())
            self.trails["delivery"] = delivered
            return {name: problem for name, trail in self.trails.items() if (problem := problem_of(trail))}
        wait_until(lambda: not problems(), seconds, lambda: f"{what}: {str(problems()):.1000}; {self.troubles[-3:]}", every=0.5)

    def goes_on(self):
        """Something that is acknowledged from now on arrives on every way."""
        now = time.monotonic()
        self.wait("no new numbers", lambda trail: not any(trail.acknowledged.get(number, 0) > now for number, _ in trail.arrived.copy()))

    def catch_up(self, may_be_lost=lambda acknowledged: False):
        """All that is acknowledged so far arrives, unless may_be_lost(the time of its acknowledgement)."""
        now = time.monotonic()
        self.wait("missing", lambda trail: sorted(n for n in trail.missing() if trail.acknowledged[n] < now and not may_be_lost(trail.acknowledged[n])))

    def pauses(self, since):
        """By writer, the most seconds between two acknowledgements."""
        def longest(times):
            return round(max(later - earlier for earlier, later in zip(times, times[1:]) if later > since), 1)
        return {name: longest(sorted(sent.copy().values())) for name, sent in self.sent.items()}

    def expect_exactly_once(self):
        self.catch_up()
        repeated = {name: trail.repeated() for name, trail in self.trails.items() if trail.repeated()}
        expect(not repeated and not self.troubles, f"repeated: {repeated}; {self.troubles[:3]}")
        for partition, offsets in self.offsets.items():
            seen = offsets.copy()
            expect(seen == list(range(len(seen))), f"the offsets of partition {partition} are not dense: {seen}")
