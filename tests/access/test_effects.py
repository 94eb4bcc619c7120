"""Everybody sends every call to marked resources. Only the effect counts: what the response shows, and what is gone.

It takes the requests of calls.py, which test_complete.py keeps complete, and ignores their rules."""
import contextlib
import copy

import pytest

from .calls import cases
from .entries import OK, Frame
from .people import MARKS, create_people, data_key, marked, marks_in
from .resources import ITEM, KINDS, Scene, read, value
from .site import CLUSTER

pytestmark = pytest.mark.cluster(**CLUSTER)

# Calls that must show or delete this for somebody, or the test would be blind.
CONTROLS = {"kinesis_GetRecords": "records", "weir get {stream}": "records", "GET /streams/{stream}/records": "records", "sqs_ReceiveMessage": "messages",
            "dynamodb_Scan": "items", "kms_Decrypt": "plaintext", "kinesis_DeleteStream": "-records", "weirctl stream retention {stream} 24h": "-records",
            "sqs_PurgeQueue": "-messages", "dynamodb_DeleteItem": "-items", "kms_ScheduleKeyDeletion": "-keys"}


class MarkedScene(Scene):
    record = value(lambda self: self.put(self.stream))
    message = value(lambda self: self.send(self.queue))
    ciphertext = value(lambda self: self.admin.kms.encrypt(KeyId=self.key.arn, Plaintext=marked("plaintext"))["CiphertextBlob"])

    def __init__(self, site):
        super().__init__(site)
        self.amounts = {}  # by resource: (what it holds, a function that measures it, its result at first)

    def run(self, line):
        secrets = dict.fromkeys(["AWS_SECRET_ACCESS_KEY", "WEIR_ENDPOINT_KEY"], MARKS["credentials"])
        return self.site.cluster.run(*self.fill(line).split(), env=self.site.cluster.env | secrets).stdout

    def put(self, stream):
        return self.admin.kinesis.put_record(StreamName=stream.name, PartitionKey="k", ExplicitHashKey="0",
                                             Data=marked("records" if stream.key else "clear"))["SequenceNumber"]

    def send(self, queue):
        return self.admin.sqs.send_message(QueueUrl=queue.url, MessageBody=marked("messages"))["MessageId"]

    def mark_stream(self, stream):
        def measure():
            found = self.settled(stream)
            return found[0]["StreamDescriptionSummary"]["RetentionPeriodHours"] * len(self.records(stream.name)) if found else 0
        self.put(stream)
        return "-records", measure

    def mark_queue(self, queue):
        def measure():
            found = read(self.admin.sqs.get_queue_attributes, QueueUrl=queue.url, AttributeNames=["All"])
            return sum(int(count) for name, count in found[0]["Attributes"].items() if name.startswith("ApproximateNumber")) if found else 0
        if "message" not in vars(self) or queue is not self.queue:  # its key may have been removed since
            self.send(queue)
        is_drained = {"queue_delivery", "move_task"} & vars(self).keys()  # as the administrator has ordered
        return "-messages", int if is_drained else measure

    def mark_topic(self, topic):
        if not {"subscription", "subscribed"} & vars(self).keys():  # else the mark rightly reaches a queue or stream
            self.admin.sns.publish(TopicArn=topic.arn, Message=marked("news"))
        return "", int

    def mark_table(self, table):
        item = {"TableName": table.name, "Key": ITEM}
        self.admin.dynamodb.update_item(**item, UpdateExpression="SET mark = :m", ExpressionAttributeValues={":m": {"S": marked("items")}})
        return "-items", lambda: len(marks_in(str(read(self.admin.dynamodb.get_item, **item))))

    def mark_kms(self, key):
        return "-keys", lambda: self.admin.kms.describe_key(KeyId=key.arn)["KeyMetadata"]["Enabled"]

    def mark(self):
        """All that exists and holds data. A Firehose stream's own is left to test_lending.py."""
        for name, item in list(vars(self).items()):
            mark_one = getattr(self, f"mark_{KINDS.get(name, '').lower()}", None)
            if mark_one and item.tag and name not in self.amounts and not name.startswith("new_"):
                what, measure = mark_one(item)
                self.amounts[name] = what, measure, measure()

    def losses(self):
        return {what for what, measure, before in self.amounts.values() if measure() < before}


@pytest.fixture(scope="module")
def people(site):
    key = data_key(site.admin)
    site.key = lambda _: key
    site.shared = MarkedScene(site)
    return list(create_people(site.admin))


def send_as(user, site, call, request):
    as_user = copy.copy(site)
    as_user.user = user
    return call.send(as_user, request)


# Frames are incomplete requests, which have no effect. Commands send the same methods.
@cases(lambda call: not isinstance(call, Frame), group=lambda call: call.what in ("kms_Decrypt", "weir get {stream}", "sqs_PurgeQueue") and call.what)
def test_effects(site, people, call):
    waiting, effects = list(people), set()
    while waiting:  # a call that has changed its resources gets new ones
        with contextlib.nullcontext(site.shared) if call.changes is False else MarkedScene(site) as scene:
            request = call.prepare(scene)
            scene.mark()
            senders, has_changed = [], False
            while waiting and not has_changed:
                senders.append(user := waiting.pop(0))
                outcome, text = send_as(user, site, call, request)
                assert marks_in(text) <= user.may - {"credentials"}, f"{user.name} has seen {text[:600]}"
                effects |= marks_in(text)
                has_changed = outcome == OK and call.changes is not False
            effects |= (lost := scene.losses())
            assert lost <= (user.may if has_changed else set()), f"after the calls of {[sender.name for sender in senders]}"
    assert call.what not in CONTROLS or CONTROLS[call.what] in effects
