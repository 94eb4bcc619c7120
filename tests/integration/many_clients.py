#!/usr/bin/env python3
"""Thousands of clients that all have one address, as behind a NAT, a load balancer or Kubernetes: nobody is refused, also while
others ask for TLS handshakes without end. And a load balancer in front that looks at /serving while a broker is away.

It runs in a network namespace that has only loopback, with nginx, HAProxy and the AWS SDK for JavaScript.

usage: many_clients.py --bin DIR [--only NAME]"""
import concurrent.futures
import contextlib
import datetime
import hashlib
import hmac
import http.client
import json
import os
import resource
import signal
import socket
import ssl
import subprocess
import sys
import threading
import time
import uuid

import npm
from cluster import Cluster, alone, arguments_of, expect, run_all, wait_until
from harness.load import Load
from tools import tool
from wire import Wire

HERE = os.path.dirname(os.path.abspath(__file__))
SDK = os.environ.get("KDS_JS_DIR") or npm.FOLDER
AT_ONCE, AT_ONCE_BY_TLS, KEPT, NATIVE = 4000, 400, 2000, 300


def signed(env, host, operation, body):
    """The headers of a call, with Signature Version 4."""
    now = datetime.datetime.now(datetime.timezone.utc)
    stamp, day, region = now.strftime("%Y%m%dT%H%M%SZ"), now.strftime("%Y%m%d"), env["AWS_REGION"]
    headers = {"host": host, "x-amz-date": stamp, "x-amz-target": f"Kinesis_20131202.{operation}"}
    names, scope = ";".join(headers), f"{day}/{region}/kinesis/aws4_request"
    request = "POST\n/\n\n" + "".join(f"{n}:{v}\n" for n, v in headers.items()) + f"\n{names}\n{hashlib.sha256(body).hexdigest()}"
    key = ("AWS4" + env["AWS_SECRET_ACCESS_KEY"]).encode()
    for part in (day, region, "kinesis", "aws4_request"):
        key = hmac.new(key, part.encode(), hashlib.sha256).digest()
    text = f"AWS4-HMAC-SHA256\n{stamp}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}"
    signature = hmac.new(key, text.encode(), hashlib.sha256).hexdigest()
    return {**headers, "content-type": "application/x-amz-json-1.1", "authorization":
            f"AWS4-HMAC-SHA256 Credential={env['AWS_ACCESS_KEY_ID']}/{scope}, SignedHeaders={names}, Signature={signature}"}


class Client:
    """Puts records into a stream by an endpoint, signed for `host`."""

    def __init__(self, env, port, stream, tls=False):
        self.env, self.port, self.stream = env, port, stream
        self.context = ssl.create_default_context(cafile=env["AWS_CA_BUNDLE"]) if tls else None

    def connect(self):
        if self.context is None:
            return http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)
        return http.client.HTTPSConnection("127.0.0.1", self.port, timeout=30, context=self.context)

    def put(self, connection, number):
        """None, or what went wrong."""
        body = json.dumps({"StreamName": self.stream, "PartitionKey": str(number), "Data": "YQ=="}).encode()
        try:
            connection.request("POST", "/", body, signed(self.env, f"127.0.0.1:{self.port}", "PutRecord", body))
            answer = connection.getresponse()
            text = answer.read()
            return None if answer.status == 200 else f"{answer.status} {text[:200]}"
        except (OSError, http.client.HTTPException) as problem:
            return f"{type(problem).__name__}: {problem}"

    def put_alone(self, number):
        """On a connection of its own."""
        with contextlib.closing(self.connect()) as connection:
            return self.put(connection, number)

    def put_many(self, count):
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            wrong = [said for said in pool.map(self.put_alone, range(count)) if said]
        expect(not wrong, f"{len(wrong)} of {count} puts failed, first: {wrong[:1]}")


class Flood(Load):
    """Strangers who ask for TLS handshakes and go away, as fast as they can."""

    def __init__(self, port, source, threads=4):
        self.port, self.asked = port, 0
        into, out = ssl.MemoryBIO(), ssl.MemoryBIO()
        context = ssl.create_default_context()
        with contextlib.suppress(ssl.SSLWantReadError):
            context.wrap_bio(into, out, server_hostname="localhost").do_handshake()
        self.hello = out.read()
        super().__init__(self.ask, [source] * threads)

    def ask(self, source, _):
        with contextlib.suppress(OSError), socket.socket() as one:
            one.settimeout(5)
            one.bind((source, 0))
            one.connect(("127.0.0.1", self.port))
            one.sendall(self.hello)
            answered = bool(one.recv(100))
            self.asked += answered


def listens(port):
    with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), 1):
        return True
    return False


@contextlib.contextmanager
def daemon(command, port):
    """A program that listens on a port."""
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            wait_until(lambda: process.poll() is not None or listens(port), 20, f"{command[0]} does not listen on port {port}")
            expect(process.poll() is None, f"{command[0]} has ended")
            yield
        finally:
            process.terminate()


class Tests:
    def __init__(self, cluster):
        self.cluster, self.env = cluster, cluster.env
        with open(os.path.join(cluster.dir, "cluster"), encoding="ascii") as file:
            facts = dict(line.strip().split("=", 1) for line in file)
        self.uuid, self.base = uuid.UUID(facts["uuid"]), int(facts["base_port"])
        self.tls, self.clear, self.pages, self.free = self.base + 31, self.base + 61, self.base + 81, self.base + 95
        cluster.create("crowd", 16)

    def metric(self, name):
        connection = http.client.HTTPConnection("127.0.0.1", self.pages, timeout=5)
        connection.request("GET", "/metrics")
        return next(float(line.split()[-1]) for line in connection.getresponse().read().decode().splitlines() if line.startswith(name + " "))

    def nobody_was_refused(self):
        for name in ("weir_http_connections_turned_away_total", "weir_connections_turned_away_total"):
            expect(self.metric(name) == 0, f"{name} is {self.metric(name)}")

    def puts_at_once(self):
        """Each opens an HTTP/2 connection of its own."""
        npm.prepare(SDK, os.path.join(HERE, "js", "burst.mjs"))
        for endpoint, count in (("WEIR_KINESIS_CLEARTEXT_ENDPOINT", AT_ONCE), ("WEIR_KINESIS_ENDPOINT", AT_ONCE_BY_TLS)):
            env = dict(self.env, ENDPOINT_URL=self.env[endpoint], NODE_EXTRA_CA_CERTS=self.env["AWS_CA_BUNDLE"], COUNT=str(count),
                       STREAM="crowd")
            said = json.loads(self.cluster.run("node", os.path.join(SDK, "burst.mjs"), env=env).stdout)
            expect(said["failed"] == 0, f"{endpoint}: {said['failed']} of {count} puts failed, first: {said['first']}")
        self.nobody_was_refused()

    def a_busy_broker(self):
        """One whose loop did not get to its sockets for a while, as in a burst, does not take itself for cut off."""
        client, wrong, going = Client(self.env, self.clear, "crowd"), [], threading.Event()

        def put_on(number):
            with contextlib.closing(client.connect()) as connection:
                while going.is_set():
                    number += 32
                    wrong.append(client.put(connection, number))

        self.cluster.wait_in_sync("crowd")
        going.set()
        with concurrent.futures.ThreadPoolExecutor(32) as pool:
            putting = pool.map(put_on, range(32))
            try:
                time.sleep(0.5)
                os.kill(self.cluster.pid("broker-1"), signal.SIGSTOP)
                time.sleep(1.6)
            finally:
                os.kill(self.cluster.pid("broker-1"), signal.SIGCONT)
                time.sleep(0.5)
                going.clear()
            list(putting)
        failed = [said for said in wrong if said]
        expect(not failed, f"{len(failed)} of {len(wrong)} puts failed, first: {failed[:1]}")

    def kept_connections(self):
        clients = Client(self.env, self.clear, "crowd"), Client(self.env, self.tls, "crowd", tls=True)
        with contextlib.ExitStack() as stack:
            for number in range(KEPT):
                client = clients[number % 10 == 0]
                connection = stack.enter_context(contextlib.closing(client.connect()))
                wrong = client.put(connection, number)
                expect(wrong is None, f"connection {number + 1}: {wrong}")
            expect(self.metric("weir_http_connections") >= KEPT, "some have been closed")
        self.nobody_was_refused()

    def native_connections(self):
        with contextlib.ExitStack() as stack:
            for _ in range(NATIVE):
                stack.enter_context(contextlib.closing(Wire(self.base + 11, self.env, cluster=self.uuid.bytes)))
        self.nobody_was_refused()

    def handshakes_without_end(self):
        """From another address, and from the same one."""
        client = Client(self.env, self.tls, "crowd", tls=True)
        slowest = 0.0
        for source in ("127.0.0.2", "127.0.0.1"):
            with Flood(self.tls, source) as https, Flood(self.base + 11, source) as native:
                for number in range(50):
                    began = time.monotonic()
                    wrong = client.put_alone(number)
                    expect(wrong is None, f"with handshakes from {source}: {wrong}")
                    slowest = max(slowest, time.monotonic() - began)
                self.cluster.run("weir", "put", "crowd", stdin="a line\n" * 1000)
            expect(https.asked > 100 and native.asked > 100, f"{https.asked} and {native.asked} handshakes are no flood")
        return f"the slowest put took {slowest * 1000:.0f} ms beside {https.asked} handshakes"

    def nginx(self):
        """It opens a connection for each request unless it is told to keep them."""
        path = os.path.join(self.cluster.dir, "nginx.conf")
        with open(path, "w", encoding="ascii") as file:
            file.write(f"""daemon off; pid {path}.pid; error_log {path}.log; user root;
events {{ worker_connections 4000; }}
http {{ access_log off; client_body_temp_path {path}.body; proxy_temp_path {path}.proxy; fastcgi_temp_path {path}.f;
  uwsgi_temp_path {path}.u; scgi_temp_path {path}.s;
  server {{ listen 127.0.0.1:{self.free}; location / {{ proxy_pass http://127.0.0.1:{self.clear}; proxy_set_header Host $http_host; }} }} }}
""")
        with daemon([tool("nginx"), "-e", path + ".log", "-c", path], self.free):
            Client(self.env, self.free, "crowd").put_many(3000)
        self.nobody_was_refused()

    def haproxy(self):
        """As docs/operating/install.md sets it up: it goes on while a broker is away."""
        path = os.path.join(self.cluster.dir, "haproxy.cfg")
        servers = "".join(f"    server b{i} 127.0.0.1:{self.clear + i} check port {self.pages + i} inter 200ms\n" for i in range(3))
        with open(path, "w", encoding="ascii") as file:
            file.write(f"""defaults
    mode tcp
    timeout connect 1s
    timeout client 10s
    timeout server 10s
listen kinesis
    bind 127.0.0.1:{self.free + 1}
    option httpchk HEAD /serving
{servers}""")
        client = Client(self.env, self.free + 1, "crowd")
        with daemon([tool("haproxy"), "-f", path], self.free + 1):
            client.put_many(500)
            self.cluster.local("kill", "broker-3")
            try:
                time.sleep(1.5)  # for the balancer to see it, and what it might see wrongly of the others
                client.put_many(100)
            finally:
                self.cluster.local("start", "broker-3")
        self.nobody_was_refused()


def main():
    alone()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    arguments = arguments_of(__doc__, "--only")
    with Cluster(arguments.bin, cleartext=True) as cluster:
        tests = Tests(cluster)
        chosen = [(name, getattr(tests, name)) for name in ("puts_at_once", "kept_connections", "native_connections", "nginx",
                  "handshakes_without_end", "haproxy", "a_busy_broker") if arguments.only in name]
        result = run_all(chosen)
        cluster.no_reports()
    return result


if __name__ == "__main__":
    sys.exit(main())
