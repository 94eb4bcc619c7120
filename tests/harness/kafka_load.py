"""The workload of Kafka's clients in a System: four kinds of writers and three of readers on one topic. kafka_history.py judges them."""
import collections
import contextlib
import itertools
import os
import threading

import confluent_kafka
import kafka.protocol.admin  # noqa: F401 (its circular imports fail if two threads begin them at once)
from confluent_kafka import KafkaError as E

from .base import Failed, expect, patient, wait_for, wait_until
from .checkers import KEYS, Guarantee, key_of
from .clients import administrator
from .kafka_clients import Connection, Kafka, batches_in, record_batch
from .kafka_history import History

TOPIC, PARTITIONS, GROUP = "events", 3, "auditors"
CREATED_MS = 10 ** 12  # long ago, because a broker whose clock is behind refuses the present
PROBE_PAUSE_S = 0.2
RETRY = "Kafka's client would try again"
RETRIABLE = (E.NOT_LEADER_FOR_PARTITION, E.LEADER_NOT_AVAILABLE, E.REQUEST_TIMED_OUT, E.NOT_ENOUGH_REPLICAS, E.KAFKA_STORAGE_ERROR,
             E.NOT_COORDINATOR, E.COORDINATOR_LOAD_IN_PROGRESS, E.COORDINATOR_NOT_AVAILABLE)
DENIALS = [f"Kafka's error {code}:" for code in (E.SASL_AUTHENTICATION_FAILED, E.TOPIC_AUTHORIZATION_FAILED, E.GROUP_AUTHORIZATION_FAILED)]
BROKEN_SEQUENCE = E.OUT_OF_ORDER_SEQUENCE_NUMBER, E.UNKNOWN_PRODUCER_ID
WRITERS = {"to kafka", "to kafka-kinesis", "to kafka-retries", "to kafka-probes"}
AUDITED = "kafka", "kafka-kinesis"  # the flows that end in a read of the whole topic by Fetch


def check(reply):
    expect(reply.error_code not in RETRIABLE, f"{RETRY}: error {reply.error_code}")
    expect(reply.error_code == 0, f"Kafka's error {reply.error_code}: {reply}")
    return reply


def of_source(source, values):
    return [value for value in values if f'"source": "{source.name}"'.encode() in value]


class Requests(threading.local):
    """Single requests, on connections of the calling thread. After a failure it asks the next broker for the leaders."""

    def __init__(self, load):
        self.load, self.connections, self.leaders, self.turn, self.kafka = load, {}, None, 0, None

    def close(self):
        while self.connections:
            self.connections.popitem()[1].socket.close()
        self.leaders = None

    @contextlib.contextmanager
    def attempt(self):
        if self.kafka is not self.load.kafka:
            self.kafka = self.load.kafka
            self.close()
        try:
            yield
        except (OSError, Failed) as error:
            self.close()
            self.turn += 1
            raise error if isinstance(error, Failed) else Failed(f"{RETRY}: {error!r}") from None

    def connection(self, address):
        if address not in self.connections:
            self.connections[address] = Connection(address, self.kafka.ca, patient(4))
            check(self.connections[address].log_in(self.kafka.key))
        return self.connections[address]

    def any_broker(self):
        addresses = self.load.addresses()
        return self.connection(addresses[self.turn % len(addresses)])

    def leader(self, partition):
        if self.leaders is None:
            reply = self.any_broker().call("Metadata", topics=[{"name": TOPIC}], allow_auto_topic_creation=False)
            addresses = {broker.node_id: (broker.host, broker.port) for broker in reply.brokers}
            self.leaders = {row.partition_index: addresses.get(row.leader_id) for row in check(reply.topics[0]).partitions}
        expect(self.leaders[partition], f"{RETRY}: no leader")
        return self.connection(self.leaders[partition])

    def offset(self, partition, timestamp):
        wanted = {"partition_index": partition, "timestamp": timestamp, "current_leader_epoch": -1}
        return check(self.leader(partition).call("ListOffsets", replica_id=-1, topics=[{"name": TOPIC, "partitions": [wanted]}]).topics[0].partitions[0]).offset

    def records(self, partition, offset, end):
        while offset < end:
            wanted = {"partition": partition, "fetch_offset": offset, "partition_max_bytes": 1 << 20, "current_leader_epoch": -1}
            reply = self.leader(partition).call("Fetch", replica_id=-1, max_wait_ms=500, min_bytes=1, max_bytes=1 << 20,
                                                topics=[{"topic": TOPIC, "partitions": [wanted]}]).responses[0].partitions[0]
            expect(reply.error_code != E.OFFSET_OUT_OF_RANGE or offset >= self.offset(partition, -2), f"{RETRY}: {offset} has just expired")
            for batch in batches_in(check(reply).records):
                yield from ((record.offset, record.value) for record in batch if record.offset >= offset)
                offset = batch.next_offset


class KafkaLoad:
    def __init__(self, s):
        self.s, self.history, self.numbers, self.probes = s, History(), itertools.count(), itertools.count()
        self.renew()
        self.requests, self.clients = Requests(self), {}
        self.batches, self.dormant = {}, {}  # of produce_and_repeat(), by partition: its last two batches, and the silent producer's
        self.acknowledged_at = collections.defaultdict(int)  # the moment of each producer's last acknowledgement
        self.uncommitted = {}  # by consumer: {partition: offset}
        s.tolerated.add(RETRY)
        self.source = s.source("kafka", self.produce)
        s.flow("kafka", self.source, Guarantee.ONCE | Guarantee.ORDERED)
        s.flow("kafka-kinesis", s.source("kafka-kinesis", self.put_records), Guarantee.ONCE | Guarantee.ORDERED)
        s.flow("kafka-group", self.source, Guarantee.ORDERED)
        s.repeat("to kafka-retries", self.produce_and_repeat)
        s.repeat("to kafka-probes", self.probe)
        s.repeat("kafka", lambda: any(map(s.is_worth_reading, AUDITED)) and self.audit())
        s.repeat("kafka-positions", lambda: self.committed() and None)
        for name in "kafka-group", "kafka-group-2":
            s.repeat(name, lambda name=name: self.consume(name))

    def addresses(self):
        return Kafka(self.s.site.kafka_bootstrap).addresses()

    def renew(self):
        """Every client starts again, with the site's present key and authority."""
        self.kafka = Kafka(self.s.site.kafka_bootstrap, self.s.site.env["AWS_CA_BUNDLE"], administrator(self.s.site))

    def wait_renewed(self):
        """librdkafka waits forever for a commit if it can no longer log in."""
        wait_for("Kafka's clients start again", 90, lambda: [kafka for kafka, _ in self.clients.copy().values()] == [self.kafka] * 3)

    def moment(self):
        return max(self.source.sent - 1, 0)

    def new_value(self, kind):
        self.history.sent.add(value := f"{kind} {next(self.numbers)}".encode())
        return value

    # ---- librdkafka ----

    def client(self, name, kind, settings):
        def on_error(error):
            self.s.errors[name] = error.str()
        if name in self.clients and self.clients[name][0] is not self.kafka:
            self.close(name)
        if name not in self.clients:
            limit_ms = int(patient(4000))
            common = {"socket.timeout.ms": limit_ms, "socket.connection.setup.timeout.ms": limit_ms, "reconnect.backoff.max.ms": 1000,
                      "topic.metadata.refresh.interval.ms": 3000, "log_level": 0, "error_cb": on_error}
            self.clients[name] = self.kafka, kind(self.kafka.librdkafka(common | settings))
        return self.clients[name][1]

    def close(self, *names):
        for name in names or list(self.clients):
            client = self.clients.pop(name)[1]
            if isinstance(client, confluent_kafka.Consumer):
                client.close()
            else:
                client.purge()
                client.flush(0)

    def produce(self, items):
        """It retries forever, so an item may be acknowledged in a later call."""
        def on_delivery(error, message, n):
            if not error:
                self.history.acknowledged.append(((message.partition(), message.offset()), message.value(), n))
                self.source.acknowledged.add(n)
                self.acknowledged_at["kafka"] = n
            elif error.code() not in (E._PURGE_QUEUE, E._PURGE_INFLIGHT):
                self.history.forgotten.append((self.acknowledged_at["kafka"], error.str()))
        producer = self.client("to kafka", confluent_kafka.Producer, {"enable.idempotence": True, "message.timeout.ms": 0, "batch.num.messages": 1,
                                                                      "request.timeout.ms": 3000, "compression.type": "lz4"})
        try:
            for n, body in items.items():
                self.history.sent.add(body.encode())
                producer.produce(TOPIC, body, key_of(n), n % KEYS % PARTITIONS, lambda *outcome, n=n: on_delivery(*outcome, n), timestamp=CREATED_MS)
            producer.flush(patient(2))
        except (confluent_kafka.KafkaException, SystemError) as error:  # a fatal error, which only a loss explains
            self.history.forgotten.append((self.acknowledged_at["kafka"], str(error.__cause__ or error)))
            del self.clients["to kafka"]
        return [n for n in items if n in self.source.acknowledged]

    def consume(self, name):
        """It commits what it has polled, and tries again in the next call if it still has the partition."""
        is_new = name not in self.clients or self.clients[name][0] is not self.kafka
        consumer = self.client(name, confluent_kafka.Consumer, {
            "group.id": GROUP, "auto.offset.reset": "earliest", "enable.auto.commit": False, "check.crcs": True,
            "session.timeout.ms": int(patient(10_000)), "heartbeat.interval.ms": 1000})
        if is_new:
            self.uncommitted[name] = ends = {}
            consumer.subscribe([TOPIC], on_revoke=lambda *_: ends.clear())
        ends, flow = self.uncommitted[name], self.s.flows["kafka-group"]
        for message in consumer.consume(10_000, 0.2):
            if message.error():
                self.s.errors[name] = message.error().str()
                continue
            place = message.partition(), message.offset()
            self.history.read.add((place, message.value()))
            self.history.consumed.add(place)
            flow.add(of_source(self.source, [message.value()]))
            ends[message.partition()] = message.offset() + 1
        ends = {row.partition: ends[row.partition] for row in consumer.assignment() if row.partition in ends}
        commits = {partition: self.history.begin_commit(partition, end, self.moment()) for partition, end in ends.items()}
        try:
            offsets = [confluent_kafka.TopicPartition(TOPIC, *row) for row in ends.items()]
            for row in consumer.commit(offsets=offsets, asynchronous=False) if offsets else ():
                if not row.error:
                    commits[row.partition].is_acknowledged = True
                    self.uncommitted[name].pop(row.partition, None)
        except confluent_kafka.KafkaException as error:
            self.s.errors[name] = str(error)

    # ---- other writers ----

    def put_records(self, items):
        self.history.sent.update(body.encode() for body in items.values())
        results = self.s.aws("kinesis").put_records(StreamName=TOPIC, Records=[{"PartitionKey": key_of(n), "Data": body} for n, body in items.items()])
        return [n for n, result in zip(items, results["Records"]) if "SequenceNumber" in result]

    def send(self, connection, partition, values, batch):
        """Returns a function that waits for the partition's result."""
        def result():
            reply = response().responses[0].partition_responses[0]
            if reply.error_code == 0:
                self.history.acknowledged.extend([((partition, reply.base_offset + i), value, moment) for i, value in enumerate(values)])
            return reply
        moment = self.moment()
        response = connection.send("Produce", transactional_id=None, acks=-1, timeout_ms=3000,
                                   topic_data=[{"name": TOPIC, "partition_data": [{"index": partition, "records": batch}]}])
        return result

    def new_batch(self, producer=None, sequence=0):
        """(values, bytes, producer ID, the next sequence)"""
        if producer is None:
            producer = check(self.requests.any_broker().call("InitProducerId", transactional_id=None, transaction_timeout_ms=60_000)).producer_id
        values = [self.new_value("repeated") for _ in range(2)]
        return values, record_batch(values, producer=(producer, 0, sequence), created_ms=CREATED_MS), producer, sequence + len(values)

    def produce_and_repeat(self):
        """A fault seldom falls between an append and its response. So this sends each batch again as if the response had been lost,
        and also the only batch of a producer that has been silent since the start."""
        with self.requests.attempt():
            for partition in range(PARTITIONS):
                if partition not in self.batches:
                    self.dormant[partition], self.batches[partition] = self.new_batch(), [self.new_batch()]
                for values, batch, *_ in self.dormant[partition], *self.batches[partition]:
                    moment, reply = self.moment(), self.send(self.requests.leader(partition), partition, values, batch)()
                    if reply.error_code in BROKEN_SEQUENCE:
                        self.history.forgotten.append((self.acknowledged_at[partition], reply.error_message))
                        self.batches[partition] = [self.new_batch()]
                        return
                    check(reply)
                last, self.acknowledged_at[partition] = self.batches[partition][-1], moment
                self.batches[partition] = [last, self.new_batch(*last[2:])]

    def probe(self):
        """Two pipelined batches without a producer ID, which are never sent again. Some go to a broker that may not be the leader."""
        with self.requests.attempt():
            turn = next(self.probes)
            partition, values = turn % PARTITIONS, [self.new_value("probe") for _ in range(2)]
            connection = self.requests.leader(partition) if turn % 10 else self.requests.any_broker()
            results = [self.send(connection, partition, [value], record_batch([value], created_ms=CREATED_MS)) for value in values]
            replies = [result() for result in results]
            self.history.refused.update(value for value, reply in zip(values, replies) if reply.error_code not in (0, E.REQUEST_TIMED_OUT))
            for reply in replies:
                if turn % 10 or reply.error_code != E.NOT_LEADER_FOR_PARTITION:
                    check(reply)
        return not self.s.over.wait(PROBE_PAUSE_S)

    # ---- other readers ----

    def audit(self):
        acknowledgements, records, firsts = len(self.history.acknowledged), {}, {}
        with self.requests.attempt():
            for partition in range(PARTITIONS):
                firsts[partition] = self.requests.offset(partition, -2)
                for offset, value in self.requests.records(partition, firsts[partition], self.requests.offset(partition, -1)):
                    expect((partition, offset) not in records, f"a Fetch has returned offset {offset} twice")
                    records[partition, offset] = value
        self.history.set_log(records, firsts, acknowledgements)
        for name in AUDITED:
            self.s.flows[name].replace(of_source(self.s.flows[name].source, self.history.audit[0].values()))

    def committed(self):
        before = [self.history.acknowledged_commits(partition) for partition in range(PARTITIONS)]
        with self.requests.attempt():
            reply = self.requests.any_broker().call("OffsetFetch", group_id=GROUP, topics=[{"name": TOPIC, "partition_indexes": list(range(PARTITIONS))}])
            offsets = {row.partition_index: check(row).committed_offset for row in check(reply).topics[0].partitions}
        self.history.positions.extend([(partition, offset, before[partition]) for partition, offset in offsets.items()])
        return offsets

    # ---- for the System and its entries ----

    def retried(self, what, call):
        """Until call() is true."""
        def once():
            try:
                with self.requests.attempt():
                    return call()
            except Failed as error:
                expect(self.s.is_explained(error), str(error))
                return None
        return wait_for(what, 90, once)

    def firsts(self):
        return self.retried("the partitions' beginnings", lambda: {partition: self.requests.offset(partition, -2) for partition in range(PARTITIONS)})

    def ends(self):
        return self.retried("the partitions' ends", lambda: {partition: self.requests.offset(partition, -1) for partition in range(PARTITIONS)})

    def fill(self, partition, size):
        self.history.sent.add(value := os.urandom(size // 2).hex().encode())
        self.retried("a large record", lambda: self.requests.leader(partition))
        with contextlib.suppress(OSError):
            self.send(self.requests.leader(partition), partition, [value], record_batch([value], created_ms=CREATED_MS))()

    def violations(self):
        group = self.s.flows["kafka-group"]
        return self.history.violations(self.s.flows["kafka"].may_lose, group.may_lose | group.may_repeat)

    @contextlib.contextmanager
    def idle(self):
        """The writers pause for the block. After it, the group's lag must be 0."""
        def has_no_lag():
            state[:] = self.retried("the group's offsets", self.committed), self.ends()
            return not WRITERS & self.s.calling and state[0] == state[1]
        state = []
        self.s.paused |= WRITERS
        yield
        wait_until(has_no_lag, 90, lambda: f"the idle group has committed {state[0]} of {state[1]}; last errors: {self.s.errors}", every=0.3)
        self.s.paused -= WRITERS
        self.s.note(f"the group has no lag at {state[1]}; {len(self.history.refused)} records were refused")
