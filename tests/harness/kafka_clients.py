"""Kafka's clients of a cluster: settings for real ones, and single requests that kafka-python encodes."""
import base64
import contextlib
import hashlib
import hmac
import json
import os
import secrets
import socket
import ssl
import struct
import subprocess
import time

from .base import expect, patient, wait_for
from .clients import administrator, unique

CODECS = "none", "gzip", "snappy", "lz4", "zstd"


def message_type(name):
    """kafka-python's class for a name such as "FetchRequest"."""
    from kafka.protocol import admin, consumer, metadata, producer, sasl
    return next(vars(module)[name] for module in (metadata, sasl, producer, consumer, admin) if name in vars(module))


def structured(kind, fields, **options):
    """A message, or a structure in it, from dictionaries."""
    def convert(name, value):
        if isinstance(value, list):
            return [convert(name, item) for item in value]
        return structured(kind.fields[name].data_class, value) if isinstance(value, dict) else value
    return kind(**options, **{name: convert(name, value) for name, value in fields.items()})


def record_batch(values, codec="none", producer=(-1, -1, -1), created_ms=None, keys=None):
    """Records without keys, or one of `keys` for each value. `producer` is its ID, its epoch and the first sequence."""
    from kafka.record.default_records import DefaultRecordBatchBuilder
    builder = DefaultRecordBatchBuilder(2, CODECS.index(codec), False, *producer, 2**31 - 1)
    for delta, value in enumerate(values):
        builder.append(delta, int(time.time() * 1000) if created_ms is None else created_ms, keys and keys[delta], value, [])
    return bytes(builder.build())


def batches_in(data):
    from kafka.record import MemoryRecords
    for batch in iter(MemoryRecords(bytes(data or b"")).next_batch, None):
        expect(batch.validate_crc(), "a fetched batch has a wrong checksum")
        yield batch


def records_in(data):
    """The records of a fetched partition's `records`. Each has an offset, a timestamp, a key, a value and headers."""
    return [record for batch in batches_in(data) for record in batch]


def scram_hello(key):
    return f"n,,n={key[0]},r={secrets.token_hex(12)}".encode()


def scram_proof(key, hello, challenge):
    """The client's final message of SCRAM-SHA-512."""
    nonce, salt, rounds = (attribute[2:] for attribute in challenge.split(b",")[:3])
    client_key = hmac.digest(hashlib.pbkdf2_hmac("sha512", key[1].encode(), base64.b64decode(salt), int(rounds)), b"Client Key", "sha512")
    answer = b"c=biws,r=" + nonce
    mask = hmac.digest(hashlib.sha512(client_key).digest(), b",".join((hello.removeprefix(b"n,,"), challenge, answer)), "sha512")
    proof = (int.from_bytes(client_key, "big") ^ int.from_bytes(mask, "big")).to_bytes(len(mask), "big")
    return answer + b",p=" + base64.b64encode(proof)


class Connection:
    """connection.call("Metadata", topics=None). Nothing is retried. The default version is the highest that the broker has."""

    def __init__(self, address, ca=None, timeout=None):
        self.socket = socket.create_connection(address, timeout or patient(30))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if ca:
            self.socket = ssl.create_default_context(cafile=ca).wrap_socket(self.socket, server_hostname=address[0])
        self.correlation_id = 0
        self.versions = {row.api_key: range(row.min_version, row.max_version + 1) for row in self.call("ApiVersions", 0).api_keys}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def send_frame(self, data):
        self.socket.sendall(struct.pack(">i", len(data)) + data)

    def receive(self, size):
        data = bytearray()
        while len(data) < size:
            piece = self.socket.recv(min(size - len(data), 1 << 20))
            if not piece:
                raise ConnectionError("the broker has closed the connection")
            data += piece
        return bytes(data)

    def receive_frame(self):
        return self.receive(int.from_bytes(self.receive(4), "big"))

    def is_closed(self):
        """Waits for the next byte, or for the end."""
        try:
            self.receive(1)
        except (ConnectionError, ssl.SSLError):
            return True
        return False

    def send(self, api, version=None, **fields):
        """Returns a function that waits for the response. Call those in the order of their requests."""
        kind = message_type(api + "Request")
        version = self.versions[kind.API_KEY][-1] if version is None else version
        self.correlation_id += 1
        request, correlation_id = structured(kind, fields, version=version), self.correlation_id
        request.with_header(correlation_id, "weir-test")
        self.socket.sendall(request.encode(header=True, framed=True))

        def response():
            frame = self.receive_frame()
            expect(int.from_bytes(frame[:4], "big") == correlation_id, f"the next response is not that of {api} {correlation_id}")
            return message_type(api + "Response").decode(frame, version=version, header=True)
        return response

    def call(self, api, version=None, **fields):
        return self.send(api, version, **fields)()

    def log_in(self, key):
        """By SCRAM-SHA-512. Returns the last response, which has error_code and error_message."""
        expect(self.call("SaslHandshake", mechanism="SCRAM-SHA-512").error_code == 0, "SCRAM-SHA-512 is refused")
        hello = scram_hello(key)
        challenge = self.call("SaslAuthenticate", auth_bytes=hello)
        if challenge.error_code != 0:
            return challenge
        return self.call("SaslAuthenticate", auth_bytes=scram_proof(key, hello, bytes(challenge.auth_bytes)))

    def topic(self, name, version=None):
        """Its entry in Metadata."""
        return self.call("Metadata", version, topics=[{"name": name}], allow_auto_topic_creation=False).topics[0]


class Kafka(contextlib.ExitStack):
    """The clients of one caller. They are closed at the end of its block.

    `key` is an access key's ID and secret; without one there is no SASL. Without `ca` there is no TLS."""

    def __init__(self, bootstrap, ca=None, key=None):
        super().__init__()
        self.bootstrap, self.ca, self.key = bootstrap, ca, key
        self.protocol = ("SASL_" if key else "") + ("SSL" if ca else "PLAINTEXT")

    @classmethod
    def of(cls, cluster, key=None):
        """For a Cluster(kafka=True), by default as its administrator. It waits until every broker names all others."""
        with cls(cluster.env["KAFKA_BOOTSTRAP"], cluster.env["AWS_CA_BUNDLE"], administrator(cluster)) as admin:
            for address in admin.addresses():
                def knows_all(address=address):
                    with contextlib.suppress(ConnectionError), admin.connect(address) as connection:
                        return len(connection.call("Metadata", topics=[]).brokers) == cluster.brokers
                wait_for(f"{address} names all brokers", 60, knows_all)
        return cls(admin.bootstrap, admin.ca, key or admin.key)

    def as_user(self, caller):
        """The same for admin.user(...)."""
        return self.enter_context(Kafka(self.bootstrap, self.ca, caller.key))

    def addresses(self):
        return [(host, int(port)) for host, port in (entry.rsplit(":", 1) for entry in self.bootstrap.split(","))]

    # ---- real clients ----

    def librdkafka(self, more=None):
        """Settings of confluent_kafka.Producer, Consumer and AdminClient."""
        settings = {"bootstrap.servers": self.bootstrap, "security.protocol": self.protocol}
        settings |= {"ssl.ca.location": self.ca} if self.ca else {}
        settings |= {"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": self.key[0], "sasl.password": self.key[1]} if self.key else {}
        return settings | (more or {})

    def kafka_python(self, **more):
        """Arguments of kafka.KafkaProducer, KafkaConsumer and KafkaAdminClient."""
        settings = {"bootstrap_servers": self.bootstrap.split(","), "security_protocol": self.protocol}
        settings |= {"ssl_cafile": self.ca} if self.ca else {}
        if self.key:
            settings |= {"sasl_mechanism": "SCRAM-SHA-512", "sasl_plain_username": self.key[0], "sasl_plain_password": self.key[1]}
        return settings | more

    def java(self):
        """Properties of Java's client, and so of Kafka Connect, Flink and Spark."""
        settings = {"bootstrap.servers": self.bootstrap, "security.protocol": self.protocol}
        settings |= {"ssl.truststore.type": "PEM", "ssl.truststore.location": self.ca} if self.ca else {}
        if self.key:
            login = f'org.apache.kafka.common.security.scram.ScramLoginModule required username="{self.key[0]}" password="{self.key[1]}";'
            settings |= {"sasl.mechanism": "SCRAM-SHA-512", "sasl.jaas.config": login}
        return settings

    def environment(self):
        """For programs that take these settings from variables."""
        named = {"BOOTSTRAP": self.bootstrap, "CA": self.ca, **dict(zip(("USER", "PASSWORD"), self.key or ()))}
        return {f"KAFKA_{name}": value for name, value in named.items() if value}

    def kcat(self, *arguments, stdin=None, check=True):
        settings = [word for name, value in self.librdkafka().items() for word in ("-X", f"{name}={value}")]
        result = subprocess.run(["kcat", "-b", self.bootstrap, *settings, *arguments], input=stdin or "", capture_output=True, text=True,
                                timeout=patient(60), check=False)
        expect(not check or result.returncode == 0, f"kcat {' '.join(arguments)}: {result.stderr}")
        return result

    # ---- single requests ----

    def connect(self, broker=1, log_in=True):
        """`broker` is an ID or (host, port)."""
        connection = self.enter_context(Connection(self.addresses()[broker - 1] if isinstance(broker, int) else broker, self.ca))
        if self.key and log_in:
            outcome = connection.log_in(self.key)
            expect(outcome.error_code == 0, f"cannot log in: {outcome.error_message}")
        return connection

    def leader_id(self, topic, partition=0, asked=1):
        """Waits until the broker `asked` knows one."""
        with self.connect(asked) as connection:
            return wait_for(f"{topic} has a leader", 60, lambda: next(
                (p.leader_id for p in connection.topic(topic).partitions if p.partition_index == partition and p.leader_id > 0), None))

    def leader(self, topic, partition=0):
        """A new connection to it."""
        return self.connect(self.leader_id(topic, partition))

    def wait_for_topic(self, topic, partitions=1):
        """Until every broker knows a leader of each partition, of which there are at least so many."""
        for address in self.addresses():
            with self.connect(address) as connection:
                wait_for(f"{address} knows the leaders of {topic}", 60, lambda connection=connection: (
                    (found := connection.topic(topic)).error_code == 0 and len(found.partitions) >= partitions
                    and all(p.leader_id > 0 for p in found.partitions)))
        return topic

    def create_topic(self, partitions=1, settings=None, name=None):
        """By CreateTopics. Returns its name."""
        topic = {"name": name or unique("topic"), "num_partitions": partitions, "replication_factor": -1, "assignments": [],
                 "configs": [{"name": key, "value": str(value)} for key, value in (settings or {}).items()]}
        with self.connect() as connection:
            (result,) = connection.call("CreateTopics", topics=[topic], timeout_ms=int(patient(30) * 1000)).topics
        expect(result.error_code == 0, f"CreateTopics: error {result.error_code}: {result.error_message}")
        return self.wait_for_topic(topic["name"])

    def grow(self, topic, partitions):
        """By CreatePartitions. Waits until every broker knows them."""
        with self.connect() as connection:
            wanted = [{"name": topic, "count": partitions, "assignments": None}]
            (result,) = connection.call("CreatePartitions", topics=wanted, timeout_ms=int(patient(25) * 1000)).results
        expect(result.error_code == 0, f"CreatePartitions: error {result.error_code}: {result.error_message}")
        return self.wait_for_topic(topic, partitions)


@contextlib.contextmanager
def dev_kafka(bin_dir, *options):
    """A `weir dev` on free ports, as a Kafka. Its `env` is for weir, weirctl and aws."""
    weir = os.path.join(bin_dir, "weir")
    ports = [] if any(option in ("--kafka", "--kafka-port") for option in options) else ["--kafka-port", "0"]
    with subprocess.Popen([weir, "dev", "--port", "0", "--json", *ports, *options], stdout=subprocess.PIPE, text=True) as process:
        try:
            ready = json.loads(process.stdout.readline() or "{}")
            expect("kafka" in ready, "weir dev did not start")
            variables = subprocess.run([weir, "dev", "env", "--json", "--port", ready["endpoint"].rsplit(":", 1)[1]],
                                       capture_output=True, check=True).stdout
            with Kafka(ready["kafka"]) as kafka:
                kafka.env = os.environ | json.loads(variables) | {"PATH": f"{bin_dir}:{os.environ['PATH']}"}
                yield kafka
        finally:
            process.terminate()
    expect(process.returncode == 0, f"weir dev exited with {process.returncode}")
