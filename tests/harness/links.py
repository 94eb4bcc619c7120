"""Delay, loss and limited bandwidth between the machines of a Network."""
import json
import os
import subprocess
import sys

from . import shaper
from .base import expect
from .network import HUB, address, number

CLIENT = 0  # the machine of the test and its clients


class Links:
    """Machine N is the processes with the number N. Links without a shape run at the kernel's speed."""

    MACHINES = range(1, 10)

    def __init__(self, network):
        self.network, self.shapes, self.process = network, {}, None

    def shape(self, some, others, rtt_ms=0, loss=0, mbit=0):
        """Replaces the shape of the links between these machines, in both directions and also for open connections."""
        for link in (link for a in some for b in others if a != b for link in ((a, b), (b, a))):
            self.shapes[link] = rtt_ms / 2000, loss, mbit * 125000
        self.apply()

    def carried(self, sender, receiver):
        """The bytes that have passed while the link had a shape."""
        return sum(size for *link, size in self.tell() if link == [sender, receiver])

    def hosts(self):
        """{address: (machine, namespace)}"""
        return {HUB: (CLIENT, "/proc/thread-self/ns/net"),  # first, since the shaper then leaves that namespace
                **{address(name): (number(name), f"/proc/{holder.pid}/ns/net") for name, holder in self.network.holders.items()}}

    def tell(self):
        self.process = self.process or subprocess.Popen([sys.executable, "-I", os.path.abspath(shaper.__file__)], stdin=subprocess.PIPE,
                                                        stdout=subprocess.PIPE, text=True)
        hosts = self.hosts()
        print(json.dumps({"namespaces": [namespace for _, namespace in hosts.values()], "machines": {host: hosts[host][0] for host in hosts},
                          "links": [[*link, *shape] for link, shape in self.shapes.items()]}), file=self.process.stdin, flush=True)
        response = self.process.stdout.readline()
        expect(response, "the shaper has ended")
        return json.loads(response)

    def apply(self):
        """Sends the shaped links' packets to the shaper, where they arrive. Network's faults use another table."""
        if not self.shapes:
            return
        self.tell()
        hosts = self.hosts()
        for receiver, namespace in hosts.values():
            shapes = {host: self.shapes.get((sender, receiver), (0, 0, 0)) for host, (sender, _) in hosts.items()}
            rules = [f"-A INPUT -s {host} -j NFQUEUE --queue-num {shaper.SPLIT if loss or rate else shaper.WHOLE} --queue-bypass"
                     for host, (delay, loss, rate) in shapes.items() if delay or loss or rate]
            subprocess.run(["nsenter", f"--net={namespace}", "iptables-restore", "-w"], input="\n".join(["*mangle", *rules, "COMMIT", ""]),
                           text=True, check=True)

    def close(self):
        if self.process:
            self.process.communicate()
            self.process = None
