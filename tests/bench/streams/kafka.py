"""Kafka: three nodes that are broker and controller, three replicas, min.insync.replicas=2."""
import struct
import subprocess

import maven
import peers
from cluster import expect
from meter import HERE

from .framing import Connection, array, properties, string
from .system import System

CREATE_TOPICS, DELETE_TOPICS, TIMEOUT_MS = 19, 20, 60_000
JAVA = ["java", "-Xms1G", "-Xmx1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-cp", f"{maven.FOLDER}/kafka/lib/*"]


class Kafka(System, peers.Peer):
    name, protocol, port, has_jit = "Kafka", "kafka", 15300, True
    trickling = {"batch": 16, "window": 2}  # like its own producer, it batches while requests are in flight
    topic_config = {}

    @staticmethod
    def install():
        maven.fetch("kafka", f"{HERE}/java/kafka.xml")

    def start_node(self, node):
        config = {
            "process.roles": "broker,controller",
            "node.id": node,
            "controller.quorum.voters": ",".join(f"{i}@127.0.0.1:{self.port + 10 + i}" for i in self.nodes),
            "listeners": f"PLAINTEXT://127.0.0.1:{self.port + node},CONTROLLER://127.0.0.1:{self.port + 10 + node}",
            "controller.listener.names": "CONTROLLER",
            "log.dirs": self.dir / str(node),
            "min.insync.replicas": 2,
            "num.network.threads": 2,
            "num.io.threads": 4,
            "log.segment.delete.delay.ms": 100,
            "log.initial.task.delay.ms": 100,
        }
        path = self.dir / f"{node}.properties"
        if not path.exists():
            path.write_text("".join(f"{key}={value}\n" for key, value in config.items()))
            subprocess.run([*JAVA, "kafka.tools.StorageTool", "format", "-t", "d2Vpci1iZW5jaC1rYWZrYQ", "-c", path], check=True, capture_output=True)
        self.spawn(node, [*JAVA, "kafka.Kafka", path])

    def request(self, api, topic, body):
        """Version 2 of a request about one topic. Returns its error code."""
        with Connection(self.port) as connection:
            connection.send(struct.pack(">hhi", api, 2, 0) + string("bench") + body)
            return struct.unpack_from(">h", connection.receive(), 12 + len(string(topic)))[0]

    def create(self, stream, shards):
        replicas = [struct.pack(">i", shard) + array([struct.pack(">i", (shard + i) % 3) for i in self.nodes]) for shard in range(shards)]
        topic = string(stream) + struct.pack(">ih", -1, -1) + array(replicas) + properties(self.topic_config)
        self.wait(lambda: self.request(CREATE_TOPICS, stream, array([topic]) + struct.pack(">i?", TIMEOUT_MS, False)) == 0)
        self.wait(lambda: len(list(self.dir.glob(f"*/{stream}-*/*.log"))) == 3 * shards)
        return {"connections": 4}  # a broker handles one request of a connection at a time

    def delete(self, stream, shards):
        expect(self.request(DELETE_TOPICS, stream, array([string(stream)]) + struct.pack(">i", TIMEOUT_MS)) == 0, f"Kafka did not delete {stream}")


class SyncedKafka(Kafka):
    """Topics that are flushed before each acknowledgement, on the same warm cluster."""

    name, topic_config, has_jit = "Kafka, synced", {"flush.messages": "1"}, False
    unsupported = ("backlog", "cold", "shards", "failover")

    def __init__(self, cluster):
        self.cluster = cluster

    def __enter__(self):
        self.dir, self.processes = self.cluster.dir, self.cluster.processes
        return self

    def __exit__(self, *_):
        pass
