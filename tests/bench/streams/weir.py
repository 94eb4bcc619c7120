"""Three brokers and three controllers, by the native protocol, libweir, the Kinesis API or Kafka's protocol."""
import base64
import contextlib
import hashlib
import hmac
import itertools
import os
import re
import signal
import tempfile
import time
import urllib.parse
from pathlib import Path

from cluster import Cluster, wait_for
from harness.site import Site
from meter import NO_LIMITS

from .kafka import CompressingKafka, Kafka
from .system import KinesisApi, System


class UsersSite(Site):
    small = (), ()


@contextlib.contextmanager
def shared_site(bin_dir, systems, shape):
    """A network has room for one site, so these systems take turns on its cluster."""
    settings = [line for one in systems for line in one.settings]
    with tempfile.TemporaryDirectory(prefix="weir-site-") as directory, \
            UsersSite(bin_dir, directory, workers=0, disks=1, slow_disks="sync_ms" in shape or "mb_per_s" in shape, settings=settings) as site:
        site.shape(shape)
        for one in systems:
            one.site = site
        yield


class Weir(System):
    protocol, guarantee, has_tls, site = "weir", "synced on 2 of 3", True, None
    can_restart_all = True

    def __init__(self, name, bin_dir, settings=(), encrypted=False):
        self.name, self.bin, self.settings, self.encrypted = name, bin_dir, [*NO_LIMITS, *settings], encrypted

    def install(self):
        pass

    def __enter__(self):
        self.cluster = self.site or Cluster(self.bin, settings=self.settings, deliveries=0, analysts=0, kafka=self.protocol == "kafka").__enter__()
        self.dir = Path(self.cluster.dir)
        return self

    def __exit__(self, *failure):
        if not self.site:
            self.cluster.__exit__(*failure)

    def ports(self, key="listen-port"):
        return [re.search(rf"^{key} *=.*?(\d+)$", (self.dir / f"broker-{i}" / "config").read_text(), re.M)[1] for i in (1, 2, 3)]

    def pids(self):
        return [int(self.cluster.pid(name)) for name in self.cluster.names()]

    def kill(self, node):
        os.kill(int((self.dir / f"broker-{node + 1}" / "pid").read_text()), signal.SIGKILL)

    def restart(self, node):
        self.cluster.local("start", f"broker-{node + 1}")

    def restart_all(self, stream: str) -> None:
        """One broker after another, as in an upgrade. The leaderships then return to where they began."""
        for node in range(3):
            self.cluster.local("restart", f"broker-{node + 1}")
        self.cluster.run("weirctl", "leader", "balance")
        self.cluster.wait_in_sync(stream)

    def create(self, stream, shards):
        cluster = self.cluster
        cluster.create(stream, shards)
        if self.protocol == "kafka":
            cluster.run("weirctl", "stream", "kafka", stream, "on")
        if self.encrypted:
            cluster.run("weirctl", "stream", "encrypt", stream)
        wait_for("all shards have leaders", 60, lambda: all(shard["leader"] for shard in cluster.shards(stream)))
        return {"tls": True, **self.client_options(stream)}

    def client_options(self, stream):
        cluster = self.cluster
        return {"cert": cluster.env["WEIR_CERT"], "key": cluster.env["WEIR_KEY"],
                "cluster": cluster.json("weirctl", "cluster", "status")["cluster"].replace("-", ""),
                "stream_id": cluster.json("weirctl", "stream", "describe", stream)["id"],
                "leaders": "".join(str(int(shard["leader"].removeprefix("broker-")) - 1) for shard in cluster.shards(stream))}

    def delete(self, stream, shards):
        self.cluster.run("weirctl", "stream", "delete", stream)


class WeirLibrary(Weir):
    """libweir hashes keys, and decides on batches and connections by itself."""

    generator, saturating = "weir_bench_library", {"wait": False}
    unsupported = ("tail", "ramp", "shards", "failover", "json", "json-backlog")

    @property
    def environment(self):
        return self.cluster.env

    def saturating_with(self, record_bytes):
        return self.saturating

    def open(self, stream, shards):
        self.create(stream, shards)
        return {}


class WeirKinesis(KinesisApi, Weir):
    def __init__(self, name, bin_dir, settings=(), is_cbor=False):
        super().__init__(name, bin_dir, ["limit-subscription-bytes=0", *settings])
        self.is_cbor, self.consumer_numbers = is_cbor, itertools.count()
        if is_cbor:  # its events are JSON too
            self.unsupported = (*self.unsupported, "fan-out")

    def subscribing(self, stream):
        """Each load gets a new consumer, since one may subscribe to a shard only once in five seconds."""
        def active():
            consumers = self.cluster.json("weirctl", "consumer", "list", "--stream", stream)["consumers"]
            return [one for one in consumers if one["name"] == name and one["active"]]

        name = f"c{next(self.consumer_numbers)}"
        self.cluster.run("weirctl", "consumer", "register", stream, name)
        (consumer,) = wait_for("the consumer is active", 60, active)
        return {"consumer_arn": f"arn:aws:kinesis:us-east-1:000000000000:stream/{stream}/consumer/{name}:{consumer['created_ms'] // 1000}"}

    def ports(self, key="kinesis-listen-port"):
        return super().ports(key)

    def client_options(self, stream):
        return {"access_key": self.cluster.env["AWS_ACCESS_KEY_ID"], "secret_key": self.cluster.env["AWS_SECRET_ACCESS_KEY"],
                "leaders": balanced(super().client_options(stream)["leaders"])}


def balanced(leaders):
    """The node that gets each shard's requests. As behind a load balancer, two in three are not the shard's leader."""
    ranks = [sum(other < leader for other in leaders) + leaders[:shard].count(leader) for shard, leader in enumerate(leaders)]
    return "".join(str((int(leader) + rank) % 3) for leader, rank in zip(leaders, ranks, strict=True))


def msk_token(key_id, secret):
    """What AWS's signers for MSK make: a presigned URL that is valid for 15 minutes."""
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    host, scope = "kafka.us-east-1.amazonaws.com", f"{now[:8]}/us-east-1/kafka-cluster/aws4_request"
    query = urllib.parse.urlencode({"Action": "kafka-cluster:Connect", "X-Amz-Algorithm": "AWS4-HMAC-SHA256", "X-Amz-Credential": f"{key_id}/{scope}",
                                    "X-Amz-Date": now, "X-Amz-Expires": 900, "X-Amz-SignedHeaders": "host"})
    request = hashlib.sha256(f"GET\n/\n{query}\nhost:{host}\n\nhost\n{hashlib.sha256().hexdigest()}".encode()).hexdigest()
    signature = f"AWS4{secret}".encode()
    for text in *scope.split("/"), f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{request}":
        signature = hmac.digest(signature, text.encode(), "sha256")
    return base64.urlsafe_b64encode(f"https://{host}/?{query}&X-Amz-Signature={signature.hex()}".encode()).decode().rstrip("=")


class WeirKafka(Weir):
    """It gets the requests that Kafka gets, on as many connections."""

    protocol, saturating, trickling = "kafka", Kafka.saturating, Kafka.trickling

    def ports(self, key="kafka-listen-port"):
        return super().ports(key)

    def client_options(self, stream):
        token = msk_token(self.cluster.env["AWS_ACCESS_KEY_ID"], self.cluster.env["AWS_SECRET_ACCESS_KEY"])
        return {"token": token, "connections": Kafka.connections, "leaders": super().client_options(stream)["leaders"]}


class CompressingWeirKafka(WeirKafka):
    """It gets the requests of Kafka's producer that compresses."""

    supports = CompressingKafka.supports

    def client_options(self, stream: str) -> dict[str, object]:
        return {**super().client_options(stream), "lz4": True}
