"""Minimal clients of SQS, Kinesis, AMQP 0-9-1 and JetStream for tests/bench/queues. They share two cores with the servers, so they do
as little as each protocol allows. Each has one call in flight:

    await client.send(bodies)   returns when the server has confirmed all
    await client.take(count)    receives and acknowledges up to `count` messages, and returns their bodies"""
import asyncio
import hashlib
import hmac
import json
import re
import ssl
import struct
import time
import uuid

from cluster import expect


class Connection:
    async def connect(self, port, tls=None):
        self.reader, self.writer = await asyncio.open_connection("127.0.0.1", port, ssl=tls, limit=1 << 20)

    def close(self):
        self.writer.transport.abort()


class Aws(Connection):
    PROTOCOLS = {"sqs": ("AmazonSQS", "1.0"), "kinesis": ("Kinesis_20131202", "1.1")}

    async def open(self, env, port, service, queue=""):
        self.env, self.service, self.queue, self.host, self.day, self.sent = env, service, queue, f"127.0.0.1:{port}", None, 0
        await self.connect(port, ssl.create_default_context(cafile=env["AWS_CA_BUNDLE"]))
        return self

    def sign(self, now, body):
        scope = f"{now[:8]}/{self.env['AWS_REGION']}/{self.service}/aws4_request"
        if self.day != now[:8]:
            self.day, self.key = now[:8], f"AWS4{self.env['AWS_SECRET_ACCESS_KEY']}".encode()
            for word in scope.split("/"):
                self.key = hmac.digest(self.key, word.encode(), "sha256")
        names = "host;x-amz-date;x-amz-target"
        request = f"POST\n/\n\nhost:{self.host}\nx-amz-date:{now}\nx-amz-target:{self.target}\n\n{names}\n{hashlib.sha256(body).hexdigest()}"
        text = f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}"
        return (f"AWS4-HMAC-SHA256 Credential={self.env['AWS_ACCESS_KEY_ID']}/{scope}, SignedHeaders={names}, "
                f"Signature={hmac.digest(self.key, text.encode(), 'sha256').hex()}")

    async def call(self, operation, **fields):
        prefix, version = self.PROTOCOLS[self.service]
        self.target, body, now = f"{prefix}.{operation}", json.dumps(fields).encode(), time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        self.writer.write(f"POST / HTTP/1.1\r\nhost: {self.host}\r\nx-amz-date: {now}\r\nx-amz-target: {self.target}\r\n"
                          f"content-type: application/x-amz-json-{version}\r\namz-sdk-invocation-id: {uuid.uuid4()}\r\n"
                          f"authorization: {self.sign(now, body)}\r\ncontent-length: {len(body)}\r\n\r\n".encode() + body)
        head = await self.reader.readuntil(b"\r\n\r\n")
        text = await self.reader.readexactly(int(re.search(rb"(?i)content-length: (\d+)", head)[1]))
        reply = json.loads(text or b"{}")
        if head[9:12] != b"200" or reply.get("Failed") or reply.get("FailedRecordCount"):
            expect(False, f"{operation}: {text[:300]}")
        return reply

    async def for_all(self, operation, entries):
        if len(entries) == 1:
            await self.call(operation, QueueUrl=self.queue, **entries[0])
        elif entries:
            await self.call(operation + "Batch", QueueUrl=self.queue, Entries=[dict(entry, Id=str(i)) for i, entry in enumerate(entries)])

    async def send(self, bodies):
        entries = [{"MessageBody": body} for body in bodies]
        for entry in entries if self.queue.endswith(".fifo") else ():
            self.sent += 1
            entry.update(MessageGroupId=str((id(self) + self.sent) % 1000), MessageDeduplicationId=f"{id(self)}-{time.monotonic_ns()}")
        await self.for_all("SendMessage", entries)

    async def take(self, count):
        messages = (await self.call("ReceiveMessage", QueueUrl=self.queue, MaxNumberOfMessages=count, WaitTimeSeconds=20)).get("Messages", [])
        await self.for_all("DeleteMessage", [{"ReceiptHandle": message["ReceiptHandle"]} for message in messages])
        return [message["Body"] for message in messages]


def short(text):
    return bytes([len(text)]) + text.encode()


def long(data):
    return struct.pack(">I", len(data)) + data


class Amqp(Connection):
    """A quorum queue, with publisher confirms and a prefetch of one call. The server does not confirm acknowledgements."""
    START_OK, TUNE_OK, OPEN, CHANNEL, DECLARE, CONFIRM = (10, 11), (10, 31), (10, 40), (20, 10), (50, 10), (85, 10)
    QOS, CONSUME, PUBLISH, DELIVER, ACK = (60, 10), (60, 20), (60, 40), (60, 60), (60, 80)
    METHOD, HEADER, BODY = 1, 2, 3

    def frame(self, kind, payload, channel=1):
        return struct.pack(">BH", kind, channel) + long(payload) + b"\xce"

    def method(self, name, arguments):
        return self.frame(self.METHOD, struct.pack(">HH", *name) + arguments, channel=int(name[0] != 10))

    async def read(self, method=None):
        size, = struct.unpack(">3xI", await self.reader.readexactly(7))
        payload = (await self.reader.readexactly(size + 1))[:-1]
        expect(method in (None, struct.unpack_from(">HH", payload)), payload)
        return payload

    async def call(self, name, arguments):
        self.writer.write(self.method(name, arguments))
        await self.read((name[0], name[1] + 1))

    async def open(self, port, queue):
        await self.connect(port)
        self.queue, self.published, self.consumer, self.delivered = short(queue), 0, None, asyncio.Queue()
        self.writer.write(b"AMQP\0\0\x09\x01")
        await self.read()
        self.writer.write(self.method(self.START_OK, long(b"") + short("PLAIN") + long(b"\0guest\0guest") + short("en_US")))
        self.writer.write(self.method(self.TUNE_OK, (await self.read())[4:10] + b"\0\0"))  # no heartbeats
        await self.call(self.OPEN, short("/") + b"\0\0")
        await self.call(self.CHANNEL, b"\0")
        await self.call(self.DECLARE, b"\0\0" + self.queue + b"\x02" + long(short("x-queue-type") + b"S" + long(b"quorum")))
        await self.call(self.CONFIRM, b"\0")
        return self

    async def send(self, bodies):
        publish = self.method(self.PUBLISH, b"\0\0\0" + self.queue + b"\0")
        self.writer.write(b"".join(publish + self.frame(self.HEADER, struct.pack(">HHQHB", 60, 0, len(body), 0x1000, 2)) +  # persistent
                                   self.frame(self.BODY, body.encode()) for body in bodies))
        self.published += len(bodies)
        while struct.unpack_from(">Q", await self.read(self.ACK), 4)[0] < self.published:
            pass

    async def consume(self):
        while True:
            deliver = await self.read(self.DELIVER)
            await self.read()
            self.delivered.put_nowait((deliver[5 + deliver[4]:][:8], await self.read()))

    async def take(self, count):
        if not self.consumer:
            await self.call(self.QOS, struct.pack(">IHB", 0, count, 0))
            await self.call(self.CONSUME, b"\0\0" + self.queue + b"\0\0" + long(b""))
            self.consumer = asyncio.create_task(self.consume())
        taken = [await self.delivered.get()]
        taken += [self.delivered.get_nowait() for _ in range(self.delivered.qsize())]
        self.writer.write(self.method(self.ACK, taken[-1][0] + b"\x01"))  # and all before it
        return [body for _, body in taken]

    def close(self):
        if self.consumer:
            self.consumer.cancel()
        super().close()


class JetStream(Connection):
    """A work queue with a pull consumer. The last acknowledgement of each call is awaited."""

    async def open(self, port, queue):
        await self.connect(port)
        self.queue, self.inbox = queue, uuid.uuid4().hex
        self.writer.write(f'CONNECT {{"verbose": false, "headers": true, "no_responders": true}}\r\nSUB {self.inbox} 1\r\n'.encode())
        return self

    def request(self, subject, body):
        return f"PUB {subject} {self.inbox} {len(body)}\r\n{body}\r\n"

    async def read(self):
        """The subject for a message's acknowledgement, or None, and its payload."""
        while True:
            words = (await self.reader.readuntil(b"\r\n")).split()
            if words[0] == b"PING":
                self.writer.write(b"PONG\r\n")
            elif words[0] in (b"MSG", b"HMSG"):
                return words[3].decode() if words[3].startswith(b"$JS.ACK") else None, (await self.reader.readexactly(int(words[-1]) + 2))[:-2]

    async def requests(self, subject, bodies):
        self.writer.write("".join(self.request(subject, body) for body in bodies).encode())
        for _ in bodies:
            _, reply = await self.read()
            expect(reply.startswith(b"{") and b'"error"' not in reply, reply)

    async def create(self):
        stream = {"name": self.queue, "subjects": [self.queue], "retention": "workqueue", "storage": "file", "num_replicas": 3}
        consumer = {"stream_name": self.queue, "config": {"durable_name": "all", "ack_policy": "explicit"}}
        await self.requests(f"$JS.API.STREAM.CREATE.{self.queue}", [json.dumps(stream)])
        await self.requests(f"$JS.API.CONSUMER.DURABLE.CREATE.{self.queue}.all", [json.dumps(consumer)])

    async def send(self, bodies):
        await self.requests(self.queue, bodies)

    async def take(self, count):
        self.writer.write(self.request(f"$JS.API.CONSUMER.MSG.NEXT.{self.queue}.all", json.dumps({"batch": count, "expires": 500_000_000})).encode())
        taken = []
        while len(taken) < count and (message := await self.read())[0]:
            taken.append(message)
        if taken:
            self.writer.write(("".join(f"PUB {subject} 0\r\n\r\n" for subject, _ in taken[:-1]) + self.request(taken[-1][0], "")).encode())
            await self.read()
        return [body for _, body in taken]
