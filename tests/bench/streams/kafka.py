"""Kafka: three nodes that are broker and controller, three replicas, min.insync.replicas=2."""
import ssl
import struct
import subprocess

import maven
import peers
from cluster import expect
from meter import HERE

from .framing import Connection, array, properties, string
from .system import System

CREATE_TOPICS, DELETE_TOPICS, TIMEOUT_MS = 19, 20, 60_000
JAVA = ["java", "-Xms1G", "-Xmx1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-cp", f"{maven.FOLDER}/kafka-server/lib/*"]


class Kafka(System, peers.Peer):
    name, protocol, port, has_jit = "Kafka", "kafka", 15300, True
    saturating = {"batch": 500, "window": 4}  # a request costs it much; two such batches fill a follower's fetch
    trickling = {"batch": 16, "window": 2}  # like its own producer, it batches while requests are in flight
    connections = 4  # to each broker, which handles one request of a connection at a time
    guarantee = "in memory on 3 of 3"
    topic_config, tls_context = {}, None

    @staticmethod
    def install():
        maven.fetch("kafka-server", f"{HERE}/java/kafka.xml")

    def security(self):
        return {"listener.security.protocol.map": "DATA:PLAINTEXT,CONTROLLER:PLAINTEXT"}

    def start_node(self, node):
        config = {
            "process.roles": "broker,controller",
            "node.id": node,
            "controller.quorum.voters": ",".join(f"{i}@127.0.0.1:{self.port + 10 + i}" for i in self.nodes),
            "listeners": f"DATA://127.0.0.1:{self.port + node},CONTROLLER://127.0.0.1:{self.port + 10 + node}",
            "controller.listener.names": "CONTROLLER",
            "inter.broker.listener.name": "DATA",
            "log.dirs": self.dir / str(node),
            "min.insync.replicas": 2,
            "num.network.threads": 2,
            "num.io.threads": 4,
            "log.segment.delete.delay.ms": 100,
            "log.initial.task.delay.ms": 100,
            # The kernel sizes these, as for the other systems.
            "socket.send.buffer.bytes": -1,
            "socket.receive.buffer.bytes": -1,
            "replica.socket.receive.buffer.bytes": -1,
            **self.security(),
        }
        path = self.dir / f"{node}.properties"
        if not path.exists():
            path.write_text("".join(f"{key}={value}\n" for key, value in config.items()))
            subprocess.run([*JAVA, "-XX:TieredStopAtLevel=1", "kafka.tools.StorageTool", "format", "-t", "d2Vpci1iZW5jaC1rYWZrYQ", "-c", path],
                           check=True, capture_output=True)
        self.spawn(node, [*JAVA, "kafka.Kafka", path])

    def request(self, api, topic, body):
        """Version 2 of a request about one topic. Returns its error code."""
        with Connection(self.port, self.tls_context) as connection:
            connection.send(struct.pack(">hhi", api, 2, 0) + string("bench") + body)
            return struct.unpack_from(">h", connection.receive(), 12 + len(string(topic)))[0]

    def create(self, stream, shards):
        replicas = [struct.pack(">i", shard) + array([struct.pack(">i", (shard + i) % 3) for i in self.nodes]) for shard in range(shards)]
        topic = string(stream) + struct.pack(">ih", -1, -1) + array(replicas) + properties(self.topic_config)
        self.wait(lambda: self.request(CREATE_TOPICS, stream, array([topic]) + struct.pack(">i?", TIMEOUT_MS, False)) == 0)
        self.wait(lambda: len(list(self.dir.glob(f"*/{stream}-*/*.log"))) == 3 * shards)
        return {"tls": self.has_tls, "connections": self.connections}

    def delete(self, stream, shards):
        expect(self.request(DELETE_TOPICS, stream, array([string(stream)]) + struct.pack(">i", TIMEOUT_MS)) == 0, f"Kafka did not delete {stream}")


class TlsKafka(Kafka):
    """TLS 1.3 with Weir's cipher on all connections: of clients, between brokers, and of controllers."""

    name, port, has_tls = "Kafka, TLS", 15320, True

    def start(self):
        key, certificate = self.dir / "key.pem", self.dir / "certificate.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=kafka",
                        "-addext", "subjectAltName=IP:127.0.0.1,DNS:localhost", "-keyout", key, "-out", certificate], check=True, capture_output=True)
        (self.dir / "keystore.pem").write_text(key.read_text() + certificate.read_text())
        self.tls_context = ssl.create_default_context(cafile=certificate)
        super().start()

    def security(self):
        return {
            "listener.security.protocol.map": "DATA:SSL,CONTROLLER:SSL",
            "ssl.enabled.protocols": "TLSv1.3",
            "ssl.cipher.suites": "TLS_AES_128_GCM_SHA256",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": self.dir / "keystore.pem",
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self.dir / "certificate.pem",
        }


class OtherTopics(Kafka):
    """Another way to use a warm cluster."""

    has_jit = False

    def __init__(self, cluster):
        self.cluster, self.port, self.has_tls = cluster, cluster.port, cluster.has_tls

    def __enter__(self):
        self.dir, self.processes, self.tls_context = self.cluster.dir, self.cluster.processes, self.cluster.tls_context
        return self

    def __exit__(self, *_):
        pass


class SyncedKafka(OtherTopics):
    """Topics that are flushed before each acknowledgement."""

    name, topic_config = "Kafka, synced", {"flush.messages": "1"}
    guarantee = "synced on 3 of 3"
    unsupported = ("backlog", "cold", "shards", "failover")


class CompressingKafka(OtherTopics):
    """The producer compresses, and the consumer decompresses. Neither counts as the servers' CPU time."""

    name = "Kafka, TLS, lz4"

    def supports(self, workload):
        return workload in ("json", "json-backlog")

    def create(self, stream, shards):
        return {**super().create(stream, shards), "lz4": True}
