"""Senders and consumers of queues that keep a history (queue_history.py), over a client that is cheap and retries as SDKs do."""
import base64
import contextlib
import http.client
import itertools
import json
import random
import re
import time
import urllib.parse
import uuid

from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from .base import Failed, expect, patient, wait_until
from .bridged import setting
from .load import Load
from .queue_history import Receipt, Send, violations
from .retries import DEFECT, says_unavailable

PROTOCOLS = {"sqs": ("AmazonSQS", "1.0"), "kinesis": ("Kinesis_20131202", "1.1")}
COUNTS = ["ApproximateNumberOfMessages" + kind for kind in ("", "NotVisible", "Delayed")]


class Rejected(Failed):
    """A response that is not 200."""

    def __init__(self, operation, status, text):
        super().__init__(f"{operation}: {status} {text}")
        self.status, self.text = status, text


@contextlib.contextmanager
def tolerating(*named):
    """Suppresses a rejection that contains one of the texts."""
    try:
        yield
    except Rejected as problem:
        if not any(text in problem.text for text in named):
            raise


def metric(cluster, family):
    """All samples of a family, of the brokers that respond."""
    pages = [cluster.run("weirctl", "metrics", f"broker-{b + 1}", check=False).stdout for b in range(cluster.brokers)]
    return [float(value) for value in re.findall(rf"^{family}(?:{{.*}})? (\S+)$", "".join(pages), re.M)]


class Client:
    """Of one thread. `began` is when the last attempt was sent, `attempts` how many the last call took."""

    def __init__(self, cluster, host=lambda broker: "127.0.0.1", timeout=30):
        self.env, self.timeout = cluster.env, timeout
        self.fronts = [f"{host(b)}:{setting(cluster, f'broker-{b}', 'kinesis-cleartext-port')}" for b in range(1, cluster.brokers + 1)]
        self.credentials = Credentials(self.env["AWS_ACCESS_KEY_ID"], self.env["AWS_SECRET_ACCESS_KEY"])
        self.began, self.attempts, self.connection = 0, 0, None
        self.move()

    def move(self, front=None):
        if self.connection:
            self.connection.close()
        self.front = front or random.choice(self.fronts)
        self.connection = http.client.HTTPConnection(self.front, timeout=patient(self.timeout))

    def once(self, operation, service="sqs", headers=None, **body):
        if service == "sns":
            data, own = urllib.parse.urlencode({"Action": operation, **body}), {"content-type": "application/x-www-form-urlencoded"}
        else:
            target, version = PROTOCOLS[service]
            data, own = json.dumps(body), {"x-amz-target": f"{target}.{operation}", "content-type": f"application/x-amz-json-{version}"}
        request = AWSRequest("POST", f"http://{self.front}/", data=data.encode(), headers={**own, **(headers or {})})
        SigV4Auth(self.credentials, service, self.env["AWS_REGION"]).add_auth(request)
        self.began = time.monotonic()
        self.connection.request("POST", "/", request.data, dict(request.headers))
        response = self.connection.getresponse()
        text = response.read().decode()
        if response.status != 200:
            raise Rejected(operation, response.status, text)
        if service == "sns":  # the last text of each element
            fields = dict(re.findall(r"<(\w+)>([^<]+)</", text))
            return {**fields, "Failed": [{"SenderFault": fault == "true"} for fault in re.findall(r"<SenderFault>(\w+)", text)]}
        return json.loads(text or "{}")

    def call(self, operation, service="sqs", **body):
        """Repeats the whole call, at any broker, while the cluster is unavailable or throttles it, or a part of it."""
        invocation, end = str(uuid.uuid4()), time.monotonic() + patient(120)
        for attempt in itertools.count(1):
            self.attempts = attempt
            try:
                headers = {"amz-sdk-invocation-id": invocation, "amz-sdk-request": f"attempt={attempt}"}
                last = self.once(operation, service, headers, **body)
                if all(entry.get("SenderFault", True) for entry in last.get("Failed", [])) and not last.get("FailedRecordCount"):
                    return last
                expect(not DEFECT.search(str(last)), f"{operation}: {last}")
            except Rejected as problem:
                if not says_unavailable(problem.status, problem.text) and "Throttl" not in problem.text:
                    raise
                last = problem
            except (OSError, http.client.HTTPException) as problem:
                last = problem
            expect(time.monotonic() < end, f"{operation} {str(body)[:80]} still fails: {last}")
            self.move()
            time.sleep(min(0.05 * attempt, 1))

    def counts(self, queue):
        attributes = self.call("GetQueueAttributes", QueueUrl=queue, AttributeNames=COUNTS)["Attributes"]
        return [int(attributes[name]) for name in COUNTS]

    def arn(self, queue):
        return self.call("GetQueueAttributes", QueueUrl=queue, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]


def numbered(entries):
    return [{"Id": str(i), **entry} for i, entry in enumerate(entries)]


def body_of(key, size):
    return (key + " ") * (size // (len(key) + 1) + 1)


def key_of(body):
    body = json.loads(body)["Message"] if body.startswith("{") else body  # a topic's envelope
    key = body[:body.index(" ")]
    expect(body == body_of(key, len(body) - 1), f"the body of {key} has changed")
    return key


class QueueLoad:
    """with QueueLoad(a function that makes a Client) as load: load.repeat(...)"""

    def __init__(self, new_client, visibility=3):
        self.new_client, self.visibility = new_client, visibility
        self.sends, self.receipts, self.roles = [], [], {"send": Load(), "consume": Load()}
        self.numbers, self.last_of_group = itertools.count(), {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for load in self.roles.values():
            load.stop(0)

    def repeat(self, role, pause, step, *arguments, **options):
        def call(client, _):
            step(client, *arguments, **options)
            if random.random() < 0.05:
                client.move()

        self.roles[role].repeat(pause, call, self.new_client())

    def check_clients(self):
        for load in self.roles.values():
            load.check_clients()

    def stop(self, role):
        self.roles[role].finish(150)

    def check_history(self):
        found = violations(self.sends, self.receipts)
        expect(not found, "\n".join(f"{len(cases)} messages {what}, such as {cases[0]}" for what, cases in found.items()))

    def send(self, client, queue, size=1000, groups=0, delays=(0,), poison=0, layout_changes=False):
        """Ten messages. A FIFO queue takes one sender. Consumers with `picky` never delete the share `poison`."""
        sends, entries = [], []
        for _ in range(10):
            key = f"{'poison' if random.random() < poison else 'm'}-{next(self.numbers)}"
            send, entry = Send(queue, key, time.monotonic()), {"MessageBody": body_of(key, size)}
            if groups:
                entry["MessageGroupId"] = group = f"g{random.randrange(groups)}"
            if queue.endswith(".fifo"):
                entry["MessageDeduplicationId"] = key
                send.after, self.last_of_group[queue, group] = self.last_of_group.get((queue, group), ""), key
            else:
                entry["DelaySeconds"] = send.delay = random.choice(delays)
            sends.append(send)
            entries.append(entry)
        response = client.call("SendMessageBatch", QueueUrl=queue, Entries=numbered(entries))
        expect(len(response.get("Successful", [])) == len(sends), f"sends to {queue} failed: {response}")
        for result in response["Successful"]:
            send = sends[int(result["Id"])]
            send.message_id, send.may_repeat = result["MessageId"], layout_changes and client.attempts > 1
        self.sends += sends

    def note(self, client, queue, messages):
        """`messages`: (body, id, receive count) of the response that has just come."""
        keys, now = [key_of(body) for body, _, _ in messages], time.monotonic()
        receipts = [Receipt(queue, keys[i], client.began, now, client.began + self.visibility, message_id, int(count), tuple(keys[:i]))
                    for i, (_, message_id, count) in enumerate(messages)]
        self.receipts += receipts
        return receipts

    def consume(self, client, queue, picky=False, forgets=0.0):
        """One receive. It lets the share `forgets` of them time out, and releases as many."""
        messages = client.call("ReceiveMessage", QueueUrl=queue, MaxNumberOfMessages=10, WaitTimeSeconds=1, AttributeNames=["All"],
                               VisibilityTimeout=self.visibility).get("Messages", [])
        receipts = self.note(client, queue, [(m["Body"], m["MessageId"], m["Attributes"]["ApproximateReceiveCount"]) for m in messages])
        if random.random() < forgets:
            return
        deletes, releases, releases_rest = [], [], random.random() < forgets
        for entry, receipt in zip(numbered({"ReceiptHandle": m["ReceiptHandle"]} for m in messages), receipts):
            if releases_rest or (picky and receipt.key.startswith("poison")):
                releases_rest = releases_rest or queue.endswith(".fifo")
                receipt.held_until = min(receipt.held_until, time.monotonic())
                releases.append({**entry, "VisibilityTimeout": 0})
            else:
                receipt.delete_begin = time.monotonic()
                deletes.append(entry)
        if deletes:
            for result in client.call("DeleteMessageBatch", QueueUrl=queue, Entries=deletes).get("Successful", []):
                receipts[int(result["Id"])].delete_end = time.monotonic()
        if releases:
            client.call("ChangeMessageVisibilityBatch", QueueUrl=queue, Entries=releases)

    def put(self, client, stream, queue_arn):
        send = Send(queue_arn, f"m-{next(self.numbers)}", time.monotonic())
        data = base64.b64encode(body_of(send.key, 100).encode()).decode()
        client.call("PutRecord", "kinesis", StreamName=stream, PartitionKey=send.key, Data=data)
        send.may_repeat = client.attempts > 1  # the stream is resharded
        self.sends.append(send)

    def consume_records(self, client, queue_arn, forgets=0.0):
        records = client.call("ReceiveQueueRecords", "kinesis", QueueARN=queue_arn, WaitTimeSeconds=1,
                              VisibilityTimeoutSeconds=self.visibility)["QueueRecords"]
        receipts = self.note(client, queue_arn, [(base64.b64decode(r["Data"]).decode(), r["RecordId"], r["ReceiveCount"]) for r in records])
        if not records or random.random() < forgets:
            return
        by_handle = {record["ReceiptHandle"]: receipt for record, receipt in zip(records, receipts)}
        for receipt in receipts:
            receipt.delete_begin = time.monotonic()
        entries = [{"ReceiptHandle": handle} for handle in by_handle]
        for result in client.call("AcknowledgeQueueRecords", "kinesis", QueueARN=queue_arn, Entries=entries)["Successful"]:
            by_handle[result["ReceiptHandle"]].delete_end = time.monotonic()

    def finish(self, queues, seconds=120):
        """Stops the senders, and the consumers once they have deleted everything and `queues` count no message."""
        self.stop("send")
        client, left = self.new_client(), {}

        def is_empty():
            self.check_clients()
            deleted = {r.key for r in list(self.receipts) if r.delete_begin < time.monotonic()}
            left["not deleted"] = [(send.queue, send.key) for send in self.sends if send.key not in deleted][:5]
            left.update({queue: client.counts(queue) for queue in queues})
            return not any(any(value) for value in left.values())

        wait_until(is_empty, seconds, lambda: f"messages are stuck or lost: { {k: v for k, v in left.items() if any(v)} }", every=0.5)
        self.stop("consume")
