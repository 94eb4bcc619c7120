"""NATS JetStream: a file stream with three replicas for each shard."""
import asyncio
import contextlib
import json

import peers
from queue_clients import JetStream

from .system import System


class Nats(System, peers.Nats):
    protocol = "nats"

    @property
    def guarantee(self):
        return "synced on 2 of 3" if self.syncs else "in memory on 2 of 3"

    @property
    def unsupported(self):
        return ("backlog", "cold", "shards", "failover") if self.syncs else ()

    def request(self, subject, body=None):
        """The response, or nothing after an error."""
        async def exchange():
            with contextlib.closing(await JetStream().open(self.port, "")) as client:
                client.writer.write(client.request(f"$JS.API.{subject}", json.dumps(body) if body else "").encode())
                return json.loads((await asyncio.wait_for(client.read(), 10))[1])

        with contextlib.suppress(OSError, ValueError):
            return asyncio.run(exchange())
        return {}

    def create_shard(self, name):
        config = {"name": name, "subjects": [name], "storage": "file", "num_replicas": 3}
        return self.wait(lambda: self.request(f"STREAM.CREATE.{name}", config).get("cluster", {}).get("leader")).removeprefix("node")

    def create(self, stream, shards):
        return {"leaders": "".join(self.create_shard(f"{stream}-{shard}") for shard in range(shards))}

    def delete(self, stream, shards):
        for shard in range(shards):
            self.request(f"STREAM.DELETE.{stream}-{shard}")
