"""The queues of RabbitMQ and NATS, for tests/bench/queues."""
import asyncio
import contextlib

import peers
from cluster import Failed
from queue_clients import Amqp, JetStream


class RabbitMq(peers.RabbitMq):
    def create(self, queue):
        async def declare():
            (await self.client(0, queue)).close()

        before = self.replicas()
        asyncio.run(declare())
        self.wait(lambda: self.replicas() == before + 3)

    def replicas(self):
        return len(list(self.dir.glob("*/*/quorum/*/*/config")))

    def client(self, node, queue):
        return Amqp().open(self.port + node, queue)


class Nats(peers.Nats):
    def create(self, queue):
        async def attempt():
            with contextlib.suppress(Failed, OSError), contextlib.closing(await self.client(0, queue)) as client:
                await asyncio.wait_for(client.create(), 5)
                return True

        self.wait(lambda: asyncio.run(attempt()))

    def client(self, node, queue):
        return JetStream().open(self.port + node, queue)
