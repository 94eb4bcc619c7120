"""Kafka's listeners: negotiation, Metadata, bad requests, limits of a connection, and weir dev."""
import contextlib
import json
import select
import socket
import socketserver
import ssl
import struct
import subprocess
import threading
import urllib.request
import uuid

import pytest

from harness import patient, policy, unique, wait_for
from harness.kafka_clients import Kafka, dev_kafka, record_batch, records_in

pytestmark = pytest.mark.cluster(kafka=True, cleartext=True, settings=["loops=2", "groups-per-dir=2"])

UNKNOWN_TOPIC, LEADER_NOT_AVAILABLE, INVALID_TOPIC, TOPIC_DENIED, UNSUPPORTED_VERSION = 3, 5, 17, 29, 35
LISTENER_NOT_FOUND, UNKNOWN_TOPIC_ID = 72, 100
METADATA, API_VERSIONS = 3, 18


def header(key, version, correlation_id=1):
    return struct.pack(">hhih", key, version, correlation_id, -1)


def framed(data):
    return struct.pack(">i", len(data)) + data


def metric(cluster, broker, name):
    with urllib.request.urlopen(cluster.env["WEIR_METRICS"].split(",")[cluster.controllers + broker - 1], timeout=patient(10)) as page:
        return sum(float(line.split()[-1]) for line in page.read().decode().splitlines() if line.startswith(name))


def brokers_of(connection):
    return {b.node_id: (b.host, b.port) for b in connection.call("Metadata", topics=[]).brokers}


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


def start_fetch(connection, topic, wait_ms, offset=0):
    wanted = {"partition": 0, "fetch_offset": offset, "partition_max_bytes": 1 << 20}
    return connection.send("Fetch", max_wait_ms=wait_ms, min_bytes=1, topics=[{"topic": topic, "partitions": [wanted]}])


def start_produce(connection, topic, value, acks=-1):
    return connection.send("Produce", acks=acks, timeout_ms=60000, topic_data=[{"name": topic, "partition_data": [{"records": record_batch([value])}]}])


@pytest.mark.main
def test_versions_are_negotiated(kafka):
    connection = kafka.connect(log_in=False)
    assert (connection.versions[0], connection.versions[METADATA]) == (range(10), range(13))  # older librdkafka looks for Produce 0
    for version in range(4):
        rows = connection.call("ApiVersions", version, client_software_name="test", client_software_version="1").api_keys
        assert {row.api_key: range(row.min_version, row.max_version + 1) for row in rows} == connection.versions
    connection.send_frame(header(API_VERSIONS, 1000, 77) + b"what a later client sends")
    response = connection.receive_frame()
    assert struct.unpack_from(">ih", response) == (77, UNSUPPORTED_VERSION)
    assert (API_VERSIONS, 0, 3) in struct.iter_unpack(">hhh", response[10:])
    assert connection.log_in(kafka.key).error_code == 0


@pytest.mark.main
def test_metadata_agree_with_the_shards(kafka, cluster):
    topic, plain = kafka.create_topic(5), unique("plain")
    cluster.create(plain, 1)
    connection = kafka.connect(2)

    def agree():
        shards = sorted(cluster.shards(topic), key=lambda shard: int(shard["hash_first"]))
        return [(p.partition_index, f"broker-{p.leader_id}", p.leader_epoch, sorted(p.replica_nodes), sorted(p.isr_nodes))
                for p in connection.topic(topic).partitions] == [(i, s["leader"], s["epoch"], [1, 2, 3], [1, 2, 3]) for i, s in enumerate(shards)]
    wait_for("Metadata has the leaders and epochs of the shards", 30, agree)
    for version in range(13):
        everything = connection.call("Metadata", version, topics=None if version else [])
        assert [(b.host, b.port) for b in everything.brokers] == kafka.addresses()
        assert {t.name: len(t.partitions) for t in everything.topics if t.name in (topic, plain)} == {topic: 5}
    nothing = connection.call("Metadata", topics=[])
    described = connection.call("DescribeCluster")
    assert (nothing.topics, described.cluster_id, described.controller_id, len(nothing.cluster_id)) == ([], nothing.cluster_id, 2, 22)
    assert [(b.broker_id, b.port, b.rack) for b in described.brokers] == [(b.node_id, b.port, b.rack) for b in nothing.brokers]
    assert len({b.rack for b in nothing.brokers}) == 3
    asked = connection.call("Metadata", topics=[{"name": name} for name in (topic, plain, "absent", "no name", topic)]).topics
    assert sorted((t.name, t.error_code) for t in asked) == sorted(
        [(topic, 0), (plain, UNKNOWN_TOPIC), ("absent", UNKNOWN_TOPIC), ("no name", INVALID_TOPIC)])
    ids = [{"topic_id": topic_id, "name": None} for topic_id in (connection.topic(topic).topic_id, uuid.uuid4())]
    assert {t.name: t.error_code for t in connection.call("Metadata", topics=ids).topics} == {topic: 0, None: UNKNOWN_TOPIC_ID}
    assert f'topic "{topic}" with 5 partitions' in kafka.kcat("-L").stdout


@pytest.mark.main
def test_metadata_show_a_user_what_it_may_use(kafka, admin):
    mine, other = kafka.create_topic(), kafka.create_topic()
    reader = kafka.as_user(admin.user(policy("kinesis:GetRecords", f"arn:aws:kinesis:*:*:stream/{mine}"))).connect()
    (shown,) = reader.call("Metadata", topics=None, include_topic_authorized_operations=True).topics
    assert (shown.name, shown.authorized_operations) == (mine, {3, 8})  # READ and DESCRIBE
    (hidden,) = reader.call("Metadata", topics=[{"topic_id": kafka.connect().topic(other).topic_id, "name": None}]).topics
    assert (hidden.error_code, hidden.name, reader.topic(other).error_code) == (TOPIC_DENIED, None, TOPIC_DENIED)


@pytest.mark.main
def test_each_listener_names_its_own_addresses(kafka):
    plaintext = [(host, port + 50) for host, port in kafka.addresses()]
    with Kafka(",".join(f"{host}:{port}" for host, port in plaintext), key=kafka.key) as clients:
        assert list(brokers_of(clients.connect(3)).values()) == plaintext
        with pytest.raises(ConnectionError):
            clients.connect(log_in=False).call("Metadata", topics=[])


@pytest.mark.main
def test_responses_keep_the_order_of_their_requests(kafka):
    topic = kafka.create_topic()
    connection = kafka.leader(topic)
    waiting = start_fetch(connection, topic, 300)
    produced = [start_produce(connection, topic, b"%d" % i) for i in range(100)]
    start_produce(connection, topic, b"100", acks=0)
    versions, last = connection.send("ApiVersions", 0), start_produce(connection, topic, b"101")
    fetched = start_fetch(connection, topic, 30000, 101)
    assert records_in(waiting().responses[0].partitions[0].records) == []
    assert [response().responses[0].partition_responses[0].base_offset for response in produced] == list(range(100))
    assert (versions().error_code, last().responses[0].partition_responses[0].base_offset) == (0, 101)
    assert [record.value for record in records_in(fetched().responses[0].partitions[0].records)] == [b"101"]
    for byte in framed(header(API_VERSIONS, 0, 5)) * 2:
        connection.socket.sendall(bytes([byte]))
    assert connection.receive_frame() == connection.receive_frame()


@pytest.mark.main
@pytest.mark.parametrize("is_known, sent, reason", [
    (True, framed(header(24, 0)), "requests with key 24 are not supported: Weir has no transactions"),
    (True, framed(header(-5, 0)), "requests with key -5 are not supported"),
    (True, framed(header(METADATA, 13)), "version 13 of Metadata is not supported, only 0 to 12"),
    (True, framed(header(METADATA, 1) + b"\x7f\xff\xff\xff"), "version 1 of Metadata is malformed at topics"),
    (True, struct.pack(">i", -1) + header(0, 9), "a request has 4294967295 bytes, and may have 8 to 104857600"),
    (True, struct.pack(">i", 0) + header(METADATA, 9), "a request has 0 bytes"),
    (False, struct.pack(">i", 65537) + header(36, 1), "a request has 65537 bytes, and may have 8 to 65536"),
    (False, struct.pack(">i", 1 << 20) + header(0, 9), "the client sent Produce without authenticating"),
], ids=range(8))
def test_a_bad_request_closes_its_connection_after_earlier_responses(kafka, cluster, is_known, sent, reason):
    connection = kafka.connect(3, log_in=is_known)
    connection.socket.sendall(framed(header(API_VERSIONS, 0, 9)) + sent + framed(header(API_VERSIONS, 0, 10)))
    assert connection.receive_frame()[:4] == struct.pack(">i", 9)
    assert connection.is_closed()
    wait_for("the log has the reason", 10, lambda: reason in cluster.log("broker-3"))


@pytest.mark.main
def test_the_log_explains_tls_on_the_wrong_port(kafka, cluster):
    host, port = kafka.addresses()[1]
    with pytest.raises((ssl.SSLError, ConnectionError)):
        kafka.connect((host, port + 50))
    with Kafka(kafka.bootstrap) as plaintext, pytest.raises((ConnectionError, MemoryError)):
        plaintext.connect(2)
    wait_for("the log has both", 10, lambda: all(
        text in cluster.log("broker-2") for text in ("the client uses TLS on the plaintext port", "connections turned away")))


def test_a_client_that_reads_nothing_is_paused(kafka, cluster):
    topic = kafka.create_topic()
    leader = kafka.leader_id(topic)
    connection, count = kafka.connect(leader), 200
    assert start_produce(connection, topic, bytes(1000000))().responses[0].partition_responses[0].error_code == 0
    before = metric(cluster, leader, "weir_kafka_sent_bytes_total")
    responses = [start_fetch(connection, topic, 0) for _ in range(count)]
    sent = [-1]

    def stands_still():
        sent.append(metric(cluster, leader, "weir_kafka_sent_bytes_total") - before)
        return sent[-1] > 4e6 and sent[-5:] == sent[-1:] * 5
    wait_for("the broker stops responding", 60, stands_still)
    assert sent[-1] < count * 1e6 / 4
    assert all(len(response().responses[0].partitions[0].records) > 1e6 for response in responses)


def test_requests_end_with_their_connections(kafka, cluster):
    topic = kafka.create_topic()
    leader = kafka.leader_id(topic)
    with kafka.connect(leader) as waits, kafka.connect(leader) as breaks_off:
        start_fetch(waits, topic, 3600000)
        breaks_off.socket.sendall(struct.pack(">i", 50 << 20) + header(0, 9))
        wait_for("both hold memory", 30, lambda: metric(cluster, leader, "weir_kafka_request_memory_bytes") > 50 << 20)
    gauges = "weir_kafka_request_memory_bytes", "weir_kafka_connections ", "weir_kafka_connections{"
    wait_for("nothing is left", 30, lambda: not metric(cluster, leader, gauges))


def test_a_stopping_broker_responds_and_leaves_the_metadata(own_kafka, own_cluster):
    topic = own_kafka.create_topic()
    leader = own_kafka.leader_id(topic)
    busy, idle, other = own_kafka.connect(leader), own_kafka.connect(leader), own_kafka.connect(leader % 3 + 1)
    epoch = other.topic(topic).partitions[0].leader_epoch
    waiting = start_fetch(busy, topic, 3600000)
    own_cluster.local("term", f"broker-{leader}")
    assert records_in(waiting().responses[0].partitions[0].records) == []
    assert busy.is_closed() and idle.is_closed()
    assert "broken off" not in own_cluster.log(f"broker-{leader}")
    wait_for("the others leave it out", 60, lambda: leader not in brokers_of(other) and other.topic(topic).partitions[0].leader_id > 0)
    (partition,) = other.topic(topic).partitions
    assert (partition.offline_replicas, sorted(partition.isr_nodes + [leader])) == ([leader], [1, 2, 3])
    assert partition.leader_id in partition.isr_nodes and partition.leader_epoch > epoch


def test_endpoints_addresses_and_idle_connections(own_kafka, own_cluster, own_admin):
    port, topic = free_port(), own_kafka.create_topic(6)
    own_cluster.configure("broker-1", f"kafka-endpoints = vpce-1@vpc-7=127.0.0.1:{port}\nkafka-advertised = tls=one.example:1, vpce-1=[::1]:2\n"
                                      "kafka-idle-timeout = 2s")
    other = own_kafka.connect(2)
    wait_for("another broker has the new address", 60, lambda: brokers_of(other).get(1) == ("one.example", 1))
    own_cluster.local("kill", own_cluster.active_controller())
    inside = own_kafka.as_user(own_admin.user(policy("kinesis:*", Condition={"StringEquals": {"aws:SourceVpc": "vpc-7"}})))
    assert brokers_of(other)[1] == ("one.example", 1)
    assert inside.connect(1).topic(topic).error_code == TOPIC_DENIED
    connection = inside.connect(("127.0.0.1", port))
    assert brokers_of(connection) == {1: ("::1", 2)}
    for version, error in (5, LEADER_NOT_AVAILABLE), (6, LISTENER_NOT_FOUND):
        assert (-1, error) in {(p.leader_id, p.error_code) for p in connection.topic(topic, version).partitions}
    assert metric(own_cluster, 1, "weir_endpoint_connections") == 1
    assert connection.is_closed()


def test_health_names_brokers_that_clients_cannot_reach(own_kafka, own_cluster):
    def findings():
        report = json.loads(own_cluster.run("weirctl", "health", "--json", check=False).stdout)
        return {(finding["code"], finding["subject"]["name"]) for finding in report["findings"] if finding["code"].startswith("kafka_")}
    own_cluster.configure("broker-3", "kafka-listen-port = 0")
    assert findings() == set()
    own_cluster.configure("broker-2", f"kafka-advertised = tls={own_kafka.bootstrap.split(',')[0]}")
    own_cluster.create("orders")
    own_cluster.run("weirctl", "stream", "kafka", "orders", "on")
    wait_for("health has both", 30, lambda: findings() == {("kafka_address_shared", "broker-2"), ("kafka_listener_missing", "broker-3")})


def test_admission_and_load_balancers(own_kafka, own_cluster):
    own_cluster.configure("broker-1", "proxy-protocol-from = 127.0.0.2\nsource-connections = 2")
    host, port = own_kafka.addresses()[0]

    def is_served(client):
        connection = own_kafka.enter_context(socket.create_connection((host, port + 50), patient(30), ("127.0.0.2", 0)))
        connection.sendall(f"PROXY TCP4 {client} {host} 1000 9092\r\n".encode() + framed(header(API_VERSIONS, 0)))
        with contextlib.suppress(ConnectionError):
            return connection.recv(4) != b""
        return False
    assert [is_served(client) for client in ("192.0.2.1", "192.0.2.1", "192.0.2.1", "192.0.2.2")] == [True, True, False, True]
    assert metric(own_cluster, 1, "weir_kafka_connections_turned_away_total") >= 1


# ---- weir dev ----

class Forward(socketserver.BaseRequestHandler):
    """As a container's published port does."""

    def handle(self):
        with contextlib.suppress(OSError), socket.create_connection(self.server.target) as inner:
            peers = {self.request: inner, inner: self.request}
            while data := (ready := select.select(list(peers), [], [])[0][0]).recv(65536):
                self.server.carried += len(data)
                peers[ready].sendall(data)


def three_free_ports():
    while True:
        first = free_port()
        with contextlib.suppress(OSError, OverflowError), socket.create_server(("", first + 1)), socket.create_server(("", first + 2)):
            return first


@pytest.mark.main
def test_dev_serves_kcat_through_mapped_ports(bin_dir):
    with contextlib.ExitStack() as stack:
        outer = three_free_ports()
        servers = [stack.enter_context(socketserver.ThreadingTCPServer(("127.0.0.1", outer + i), Forward)) for i in range(3)]
        inner = three_free_ports()
        for i, server in enumerate(servers):
            server.target, server.carried, server.daemon_threads = ("127.0.0.1", inner + i), 0, True
            threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
            stack.callback(server.shutdown)
        kafka = stack.enter_context(dev_kafka(bin_dir, "--kafka-port", str(inner), "--kafka-advertised", f"127.0.0.1:{outer}", "--stream", "orders:3"))
        assert kafka.env["KAFKA_BOOTSTRAP"] == kafka.bootstrap == ",".join(f"127.0.0.1:{outer + i}" for i in range(3))
        assert 'topic "orders" with 3 partitions' in kafka.kcat("-L").stdout
        value = "x" * 100000
        kafka.kcat("-P", "-t", "new", stdin=value + "\n")
        assert kafka.kcat("-C", "-t", "new", "-e", "-q").stdout == value + "\n"
        assert sum(server.carried for server in servers) > 2 * len(value)
        subprocess.run(["weir", "dev", "reset"], env=kafka.env, check=True)
        connection = kafka.connect()
        wait_for("only the stream of the option is left", 30, lambda: [t.name for t in connection.call("Metadata", topics=None).topics] == ["orders"])


@pytest.mark.main
@pytest.mark.parametrize("option, value", [("--kafka-port", "65535"), ("--kafka-advertised", "a:1,b:2"), ("--kafka-advertised", "h:65534")])
def test_dev_names_a_bad_option(bin_dir, option, value):
    result = subprocess.run([f"{bin_dir}/weir", "dev", "--port", "0", option, value], capture_output=True, text=True, timeout=patient(30), check=False)
    assert result.returncode != 0 and option in result.stderr
