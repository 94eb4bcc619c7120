#!/usr/bin/env python3
"""usage: rolling.py BIN [NAME]: all processes are restarted one after another under load of native clients and of boto3; no
request fails, nothing is lost or doubled. Prints how long it took and the longest time without an acknowledgement."""
import os
import re
import signal
import socket
import ssl
import subprocess
import sys
import time

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from cluster import LOCAL, Cluster, expect, run_all, wait_until  # noqa: E402
from harness.steady_load import Native, Sdk  # noqa: E402
from kinesis_api import with_boto3  # noqa: E402
from upgrade import wait_for_progress  # noqa: E402

BIN = sys.argv[1] if len(sys.argv) > 1 else "build/release/bin"


def boots(cluster):
    return {b["name"]: b["boot"] for b in cluster.json("weirctl", "broker", "list")["brokers"]}


def expect_handed_over(cluster):
    for name in (n for n in cluster.names() if n.startswith("broker")):
        stops = re.findall(r"server: stops, leading (\d+) shards", cluster.log(name))
        expect(stops and set(stops) == {"0"}, f"{name} has handed over all that it led when it stops: {stops}")


# ---- what a client sees of a broker that stops ----

def signed(cluster, target, body):
    """The bytes of a signed request of HTTP/1.1."""
    from botocore.auth import SigV4Auth
    from botocore.awsrequest import AWSRequest
    from botocore.credentials import Credentials
    env = cluster.env
    request = AWSRequest("POST", env["WEIR_KINESIS_ENDPOINT"] + "/", data=body, headers={
        "Content-Type": "application/x-amz-json-1.1", "X-Amz-Target": "Kinesis_20131202." + target})
    SigV4Auth(Credentials(env["AWS_ACCESS_KEY_ID"], env["AWS_SECRET_ACCESS_KEY"]), "kinesis", env["AWS_REGION"]).add_auth(request)
    head = f"POST / HTTP/1.1\r\nHost: {env['WEIR_KINESIS_ENDPOINT'].split('//')[1]}\r\nContent-Length: {len(body)}\r\n"
    head += "".join(f"{name}: {value}\r\n" for name, value in request.headers.items())
    return head.encode() + b"\r\n" + body.encode()


class Wire:
    """One connection to broker-1's port, and what comes back on it."""

    def __init__(self, cluster):
        host, port = cluster.env["WEIR_KINESIS_ENDPOINT"].split("//")[1].split(":")
        context = ssl.create_default_context(cafile=cluster.env["AWS_CA_BUNDLE"])
        self.tls = context.wrap_socket(socket.create_connection((host, int(port)), 10), server_hostname=host)

    def answer(self):
        """Status, whether the connection ends, body. (0, True, b""): it was broken off."""
        data = b""
        while b"\r\n\r\n" not in data:
            more = self.tls.recv(65536)
            if not more:
                return 0, True, b""
            data += more
        head, body = data.split(b"\r\n\r\n", 1)
        length = int(re.search(rb"(?i)content-length: *(\d+)", head).group(1))
        while len(body) < length:
            body += self.tls.recv(65536)
        return int(head.split()[1]), b"connection: close" in head.lower(), body


def port_is_closed(cluster):
    host, port = cluster.env["WEIR_KINESIS_ENDPOINT"].split("//")[1].split(":")
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) != 0


def a_broker_that_stops_answers_what_is_under_way():
    with Cluster(BIN) as c:
        c.create("orders", 3)
        c.wait_in_sync("orders")
        Sdk.wait_serving(c)
        names = signed(c, "ListStreams", "{}")
        idle, busy = Wire(c), Wire(c)
        idle.tls.sendall(names)
        status, closes, _ = idle.answer()
        expect(status == 200 and not closes, f"a broker that stays keeps its connections: {status}, {closes}")
        record = '{"StreamName": "orders", "PartitionKey": "k", "Data": "' + "QUJD" * 5000 + '"}'
        put = signed(c, "PutRecord", record)
        busy.tls.sendall(put[:-9000])

        def is_told_to_reconnect():
            idle.tls.sendall(names)
            status, closes, _ = idle.answer()
            expect(status == 200, f"a client gets its answer: {status}")
            return closes

        expect(not is_told_to_reconnect(), "the broker stays")  # and it has read the first part of the put by now
        os.kill(int(c.local("pid", "broker-1")), signal.SIGTERM)
        wait_until(is_told_to_reconnect, 10, "a client is told, with an answer, to come by another connection", every=0.02)
        new = Wire(c)
        new.tls.sendall(names)
        expect(new.answer()[0] == 200, "and may come by another one for a while")
        wait_until(lambda: port_is_closed(c), 10, "broker-1 closes its port", every=0.05)
        busy.tls.sendall(put[-9000:])
        status, closes, body = busy.answer()
        expect(status == 200 and closes and b"SequenceNumber" in body, f"the put under way is answered: {status}, {closes}, {body[:200]}")
        wait_until(lambda: subprocess.run([LOCAL, "pid", "broker-1", "--dir", c.dir], capture_output=True, check=False).returncode != 0,
                   10, "broker-1 ends")
        expect("leading 0 shards" in c.log("broker-1"), "it has handed over")
        c.local("start", "broker-1")
        c.wait_in_sync("orders")
        lines = c.run("weir", "get", "orders", "--from", "trim-horizon").stdout.split()
        expect(lines == ["ABC" * 5000], f"the record is there, once: {len(lines)}")


def every_process_is_restarted_under_load():
    with Cluster(BIN) as c:
        c.create("orders", 6)
        c.create("clicks", 6)
        c.wait_in_sync("orders")
        c.wait_in_sync("clicks")
        removed = c.local("add").strip().splitlines()[-1]
        c.run("weirctl", "broker", "drain", removed)
        c.run("weirctl", "broker", "remove", removed)
        native = Native(c, "orders", "native")
        sdk = Sdk(c, "clicks", modes=("legacy", "standard"))
        wait_for_progress([native], 200)
        before = boots(c)
        began = time.monotonic()
        said = c.local("rolling-restart")
        took = time.monotonic() - began
        expect(said.count("restarted") == 9 and f"{removed}: was removed" in said, f"six servers and three workers are restarted: {said}")
        after = boots(c)
        expect(all(after[name] > before[name] for name in before), f"every broker has started again: {before}, {after}")
        expect_handed_over(c)
        wait_for_progress([native], 100)
        sdk.stop()
        native.end()
        c.no_reports()
        return f"nine processes in {took:.1f} s\n    native client: {native.figures()}\n    {sdk.figures()}"


if __name__ == "__main__":
    with_boto3()
    tests = [every_process_is_restarted_under_load, a_broker_that_stops_answers_what_is_under_way]
    sys.exit(run_all([(f.__name__.replace("_", " "), f) for f in tests if len(sys.argv) < 3 or sys.argv[2] in f.__name__]))
