"""RabbitMQ: a stream with three replicas for each shard. Streams are never synced."""
import struct

import peers
from cluster import expect

from .framing import Connection, properties, string
from .system import System

CREATE, DELETE, PEER_PROPERTIES, SASL_HANDSHAKE, SASL_AUTHENTICATE, OPEN = 13, 14, 17, 18, 19, 21


class Session(Connection):
    def __init__(self, port):
        super().__init__(port)
        self.request(PEER_PROPERTIES, properties({}))
        self.request(SASL_HANDSHAKE, b"")
        self.request(SASL_AUTHENTICATE, string("PLAIN") + struct.pack(">i", 12) + b"\0guest\0guest")
        self.send(self.receive()[:-4] + bytes(4))  # the server's tuning, without heartbeats
        self.request(OPEN, string("/"))

    def request(self, command, body):
        self.send(struct.pack(">HHI", command, 1, 0) + body)
        code, = struct.unpack_from(">H", self.receive(), 8)
        expect(code == 1, f"RabbitMQ rejected command {command} with code {code}")


class RabbitMq(System, peers.RabbitMq):
    protocol, saturating = "rabbitmq", {"batch": 64, "window": 16}
    guarantee = "in memory on 2 of 3"
    plugins, listeners = "rabbitmq_stream", "listeners.tcp = none\nstream.listeners.tcp.1 = 127.0.0.1:{port}"

    def create(self, stream, shards):
        arguments = properties({"initial-cluster-size": "3", "queue-leader-locator": "client-local"})
        for node in self.nodes:
            with Session(self.port + node) as session:
                for shard in range(node, shards, 3):
                    session.request(CREATE, string(f"{stream}-{shard}") + arguments)
        self.wait(lambda: len(list(self.dir.glob(f"*/*/stream/__{stream}-*"))) == 3 * shards)
        return {"connections": 1 if shards < 256 else 4}  # a connection has at most 255 publishers

    def delete(self, stream, shards):
        with Session(self.port) as session:
            for shard in range(shards):
                session.request(DELETE, string(f"{stream}-{shard}"))
