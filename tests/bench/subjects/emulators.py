"""What test suites run in place of AWS: `weir dev`, moto and ElasticMQ, each on loopback."""
import functools
import os
import subprocess
import sys
import urllib.request

import maven
from cluster import Failed, expect
from peers import TOOLS, Peer

from harness.retries import sdk_client

MOTO_VERSION, ELASTICMQ_VERSION = "5.2.7", "1.7.1"
MOTO = TOOLS / f"moto-{MOTO_VERSION}"
ELASTICMQ = "elasticmq", "one.xml", "-Dgroup=org.elasticmq", "-Dartifact=elasticmq-server_2.13", f"-Dwanted={ELASTICMQ_VERSION}"


class Emulator(Peer):
    nodes = range(1)

    @functools.cache  # noqa: B019
    def client(self, service):
        return sdk_client(service, endpoint_url=f"http://127.0.0.1:{self.port}", region_name="us-east-1", aws_access_key_id="test",
                          aws_secret_access_key="test")

    def reset(self):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(urllib.request.Request(f"http://127.0.0.1:{self.port}{self.reset_path}", method="POST")) as response:
            expect(response.status == 200, f"the reset of {self.name} has the status {response.status}")


class WeirDev(Emulator):
    name, port, reset_path = "weir dev", 15400, "/_weir/reset"

    def __init__(self, bin_dir):
        self.program = os.path.join(bin_dir, "weir")

    def start_node(self, node):
        self.spawn(node, [self.program, "dev", "--port", str(self.port), "--dir", self.dir / "data"])

    def is_up(self):
        return "Ready." in (self.dir / "log").read_text()


class Moto(Emulator):
    name, port, reset_path = "moto", 15410, "/moto-api/reset"

    @staticmethod
    def is_installed():
        return (MOTO / "moto").exists()

    @staticmethod
    def install():
        subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--no-warn-conflicts", "--target", MOTO, f"moto[server]=={MOTO_VERSION}"],
                       check=True)

    def start_node(self, node):
        self.spawn(node, [sys.executable, "-m", "moto.server", "-H", "127.0.0.1", "-p", str(self.port)], dict(os.environ, PYTHONPATH=str(MOTO)))


class ElasticMq(Emulator):
    name, port = "ElasticMQ", 15420

    @staticmethod
    def is_installed():
        return maven.is_fetched(*ELASTICMQ)

    @staticmethod
    def install():
        maven.fetch(*ELASTICMQ)

    def start_node(self, node):
        settings = {"rest-sqs.bind-hostname": "127.0.0.1", "rest-sqs.bind-port": self.port, "node-address.host": "127.0.0.1",
                    "node-address.port": self.port, "rest-stats.enabled": "false"}
        self.spawn(node, [maven.java("elasticmq"), *(f"-D{name}={value}" for name, value in settings.items()), "-cp",
                          os.path.join(maven.FOLDER, "elasticmq", "lib", "*"), "org.elasticmq.server.Main"])


PEERS = Moto, ElasticMq


def install():
    for peer in PEERS:
        try:
            if not peer.is_installed():
                peer.install()
        except (Failed, subprocess.CalledProcessError) as problem:
            print(f"note: {peer.name} cannot be installed: {problem}", flush=True)
