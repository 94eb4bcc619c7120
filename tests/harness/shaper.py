"""The program that makes links slow, for links.py. It also works on kernels without `tc netem`.

The kernel keeps each packet that iptables has sent to one of QUEUES until this program accepts or drops it. Each line of the standard input
is a JSON object: {"namespaces": [PATH...], "machines": {ADDRESS: N}, "links": [[FROM, TO, SECONDS, LOSS, BYTES_PER_S]...]}. The response is a
line with [[FROM, TO, BYTES]...]: what each link has carried so far."""
import collections
import contextlib
import ctypes
import heapq
import itertools
import json
import os
import random
import select
import socket
import struct
import sys
import time

# The first queue takes up to 64 KiB of a TCP connection as one packet, which is cheap. For the second the kernel splits them.
QUEUES = WHOLE, SPLIT = 8, 9
BUFFER_S = 0.05  # a limited link drops what would have to wait longer
NETLINK_NETFILTER, SOL_NETLINK, NO_ENOBUFS, SO_RCVBUFFORCE, CLONE_NEWNET = 12, 270, 5, 33, 0x40000000
PACKET, VERDICT, CONFIG = 0x300, 0x301, 0x302  # types of messages
HEADER, PAYLOAD = 1, 10  # attributes of a packet
DROP, ACCEPT = 0, 1


def message(kind, queue, *attributes):
    body = struct.pack("!BBH", socket.AF_UNSPEC, 0, queue)
    for attribute, value in attributes:
        body += struct.pack("=HH", 4 + len(value), attribute) + value + bytes(-len(value) % 4)
    return struct.pack("=IHHII", 16 + len(body), kind, 1, 0, 0) + body


def open_queues(namespace):
    with open(namespace, "rb") as file:
        if ctypes.CDLL(None, use_errno=True).setns(file.fileno(), CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), f"cannot enter {namespace}")
    kernel = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER)
    kernel.setsockopt(SOL_NETLINK, NO_ENOBUFS, 1)
    try:
        kernel.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 16 << 20)
    except PermissionError:  # in a user namespace
        kernel.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16 << 20)
    kernel.bind((0, 0))
    for queue in QUEUES:
        bind, copy_ip_header, length = (1, struct.pack("!BBH", 1, 0, 0)), (2, struct.pack("!IB", 20, 2)), (3, struct.pack("!I", 1 << 16))
        keep_whole = [(attribute, struct.pack("!I", 4)) for attribute in (4, 5) if queue == WHOLE]  # the mask and the flags
        kernel.send(message(CONFIG, queue, bind, copy_ip_header, length, *keep_whole))
    kernel.setblocking(False)
    return kernel


def packets(kernel):
    """Yields the queue, the ID and the IP header of some packets that have arrived."""
    for _ in range(64):
        try:
            data = kernel.recv(4096)
        except BlockingIOError:
            return
        size, kind = struct.unpack_from("=IH", data)
        found, at = {}, 20
        while kind == PACKET and at < size:
            length, attribute = struct.unpack_from("=HH", data, at)
            found[attribute] = data[at + 4:at + length]
            at += (length + 3) & ~3
        if found:
            yield data[19], found[HEADER][:4], found[PAYLOAD]


class Shaper:
    def __init__(self):
        self.kernels, self.machines, self.links = {}, {}, {}
        self.busy_until, self.carried = collections.Counter(), collections.Counter()
        self.waiting, self.order = [], itertools.count()

    def configure(self, namespaces, machines, links):
        self.kernels.update({path: open_queues(path) for path in namespaces if path not in self.kernels})
        self.machines = {socket.inet_aton(address): machine for address, machine in machines.items()}
        self.links = {(sender, receiver): shape for sender, receiver, *shape in links}
        print(json.dumps([[*link, size] for link, size in self.carried.items()]), flush=True)

    def judge(self, header, now):
        """The verdict on a packet, and its time."""
        link = self.machines.get(header[12:16]), self.machines.get(header[16:20])
        delay, loss, rate = self.links.get(link, (0, 0, 0))
        size, start = int.from_bytes(header[2:4], "big") or 1 << 16, max(now, self.busy_until[link])
        if start > now + BUFFER_S or random.random() < loss:
            return DROP, now
        self.busy_until[link] = start + (size / rate if rate else 0)
        self.carried[link] += size
        return ACCEPT, self.busy_until[link] + delay

    def run(self):
        while True:
            timeout = max(0, self.waiting[0][0] - time.monotonic()) if self.waiting else None
            for source in select.select([sys.stdin, *self.kernels.values()], [], [], timeout)[0]:
                if source is sys.stdin:
                    if not (line := source.readline()):
                        return
                    self.configure(**json.loads(line))
                    continue
                for queue, packet, header in packets(source):
                    verdict, due = self.judge(header, time.monotonic())
                    heapq.heappush(self.waiting, (due, next(self.order), source, message(VERDICT, queue, (2, struct.pack("!I", verdict) + packet))))
            while self.waiting and self.waiting[0][0] <= time.monotonic():
                _, _, kernel, verdict = heapq.heappop(self.waiting)
                kernel.send(verdict)


if __name__ == "__main__":
    with contextlib.suppress(PermissionError):
        os.setpriority(os.PRIO_PROCESS, 0, -10)  # a wire does not wait for a processor
    Shaper().run()
